/* Reads a record from a line of JSON, as record_print_json writes it. */
#ifndef CAIRN_CLI_RECORD_READ_H
#define CAIRN_CLI_RECORD_READ_H

#include <cairn/producer.h>

#define RECORD_HEADERS_MAX 1024
/* The last line of a "cairn consume --json" that has failed. */
#define RECORDS_INCOMPLETE_LINE "{\"error\":\"INCOMPLETE\",\"text\":\"cairn consume did not read all records\"}"

struct record_read {
    void *object;   /* memory to which the message points */
    void **decoded; /* as do these */
    size_t decoded_count;
    struct cairn_header *headers;
    const char *topic; /* that the line names; NULL: none */
    int32_t partition; /* likewise; -1: none */
    char error[160]; /* the error in the line */
};

/* Whether @line is meant as a record: a JSON object with a value, and either with a key or an offset, or with no field
 * that records do not have. */
bool record_is_json(const char *line, size_t size);

/* Whether @line is RECORDS_INCOMPLETE_LINE. */
bool record_is_incomplete_line(const char *line, size_t size);

/* Sets key, value, headers and time of @message. They are valid until record_read_close, which must always be
 * called. */
bool record_read_json(struct record_read *r, const char *line, size_t size, struct cairn_message *message);
void record_read_close(struct record_read *r);

/* Where the records so far came from. Zero it first. */
struct record_origins {
    char first_topic[256];
    bool warned_of_topics;
    bool warned_of_partitions;
};
/* Warns once if the input looks like an export that belongs in its own topics and partitions, and @message goes
 * elsewhere. A copy of one topic to another gets no warning. */
void record_origins_warn(struct record_origins *o, const struct record_read *r, const struct cairn_message *message);

#endif
