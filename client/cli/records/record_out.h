/* Writes records to standard output, and counts those that were written completely. So a command that is stopped can
 * say how far it came. */
#ifndef CAIRN_CLI_RECORD_OUT_H
#define CAIRN_CLI_RECORD_OUT_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

struct cli;

struct record_mark {
    size_t end; /* of the record's text */
    int32_t partition;
    int64_t offset;
};

struct record_out {
    struct cli *cli;
    FILE *stream; /* print a record here, then call record_out_mark() */
    char *text;   /* what was printed and not written yet */
    size_t size;
    struct record_mark *marks; /* of the records in it */
    size_t count;
    size_t capacity;
    uint64_t settled; /* @records when record_out_was_taken() was last true */
    bool awaits_reader; /* see record_out_confirm_reading() */
    bool ended; /* a write has failed, or a signal came: nothing is written any more */
    /* What was written; also read when a signal comes. */
    _Atomic uint64_t records;
    _Atomic int32_t last_partition;
    _Atomic int64_t last_offset;
};

/* False: out of memory. */
bool record_out_init(struct record_out *out, struct cli *cli);
void record_out_close(struct record_out *out);

/* The text of one record is complete. False: it could not be written. */
bool record_out_mark(struct record_out *out, int32_t partition, int64_t offset);
/* Write the printed text, in whole records. False: an error, which output_end() will print, or a signal came. Then
 * @marks has the records that were not written. */
bool record_out_flush(struct record_out *out);
/* A reader such as head takes more from a pipe than it uses, and then leaves. One that comes back for more has used what
 * it had. So after this call, each flush writes its last record to a pipe only when the reader has taken the others. */
void record_out_confirm_reading(struct record_out *out);
/* Whether the written records have reached their reader. It waits until that has taken the last one, or has left. */
bool record_out_was_taken(struct record_out *out);

#endif
