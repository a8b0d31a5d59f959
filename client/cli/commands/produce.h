/* What the parts of "cairn produce" share. A function that returns false has left the reason in struct produce. */
#ifndef CAIRN_CLI_PRODUCE_H
#define CAIRN_CLI_PRODUCE_H

#include <stdatomic.h>

#include "client/cli/cli.h"
#include "client/cli/mirror/replay.h"
#include "client/cli/records/partition_choice.h"
#include "client/cli/records/record_read.h"
#include "proto/base/list.h"

#define DELIMITER_MAX 64

struct produce_args {
    const char *topic;
    const char *fixed_key;
    const char *delimiter;
    bool key_optional;
    bool replay;
    struct arg_list included_erased;
    const char *input;
    const char *partition;
    bool keep_partitions;
    const char *compression;
    const char *ack_log;
    uint32_t delivery_timeout_ms;
    const char *deliver_after;
    const char *deliver_at;
    const char *schema;
    const char *key_schema;
    bool raw_avro;
    struct arg_list headers;
    struct arg_list options;
};

struct produce {
    struct cli *cli;
    const struct produce_args *args;
    int32_t partition;
    uint32_t delivery_timeout_ms; /* 0: the default */
    int64_t due_ms;               /* --deliver-at, or the delay of --deliver-after */
    bool json;                    /* lines are JSON */
    bool json_assumed;            /* only because of --json: the first line with content decides */
    struct list held;             /* of struct held_line, until then */
    size_t held_bytes;
    bool exact;                                                     /* --input raw or file */
    bool whole;                                                     /* --input file */
    struct cairn_header headers[ARG_LIST_MAX + RECORD_HEADERS_MAX]; /* those of --header, then a record's own */
    char delimiter[DELIMITER_MAX];
    size_t delimiter_size;
    struct cairn_producer *producer;
    struct coded *coded; /* NULL: values are written as they are */
    struct progress progress;
    struct record_origins origins;
    struct partition_choice choice; /* zeroed if the options decide */
    struct replay *replay;
    int compare_status; /* the exit code of the last call of @replay */
    bool compared;      /* the lines come from @replay */
    FILE *ack_log;
    uint64_t bytes;           /* read */
    _Atomic uint64_t records; /* taken by the producer */
    uint64_t begin_ns;
    struct cairn_error error;
    char refusal[2 * CAIRN_ERROR_TEXT_SIZE]; /* why a line is not a record; empty: see @error */
    /* The present position. A signal handler reads it, too. */
    const char *_Atomic name;
    _Atomic uint64_t line;
    _Atomic uint64_t line_taken; /* the last one that the producer took */
    /* Written by the delivery callback's thread. */
    _Atomic uint64_t acknowledged;
    _Atomic uint64_t failed;
    _Atomic bool is_refused; /* its login, so further records would fail too */
};

/* In ack-log mode, the tag of a record: its key, which is printed when the record is acknowledged. */
struct produce_tag {
    size_t size;
    char key[];
};

/* produce_input.c */

int produce_inputs(struct produce *p, int count, char **names);

/* produce_record.c */

/* The line cannot be made into a record: print why. */
bool produce_refuse(struct produce *p, const char *why);
bool produce_record(struct produce *p, const char *line, size_t size);
/* Writes the lines that have waited for the end of the input. @ok: it was reached. */
bool produce_compared(struct produce *p, bool ok);

/* produce_delivery.c */

bool produce_has_keys(const struct produce *p);
int produce_open(struct produce *p, const struct command *command);
int produce_end(struct produce *p, bool ok);

#endif
