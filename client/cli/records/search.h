/* The search of cairn consume. The nodes look through the records; this file asks for step after step. */
#ifndef CAIRN_CLI_SEARCH_H
#define CAIRN_CLI_SEARCH_H

#include "client/cli/cli.h"
#include "client/cli/records/record_out.h"
#include "proto/native/console.pb-c.h"

struct search_args {
    struct arg_list keys;
    struct arg_list key_parts;
    struct arg_list value_parts;
    struct arg_list headers;
    struct arg_list fields;
    const char *since;
    const char *until;
    const char *before;
    const char *cursor_file;
    bool newest_first;
};

struct search {
    struct cli *cli;
    const struct search_args *args;
    Cairn__Native__SearchRequest request; /* with all that is not in @args */
    ProtobufCBinaryData *keys;            /* in place of those in @args, with --key-format */
    size_t n_keys;
    uint64_t count;                       /* records that are still wanted */
    bool names_topic;                     /* in warnings, because several are searched */
    struct record_out *out;
    bool (*print)(void *data, int32_t partition, struct cairn_record *record); /* to @out. False: stop */
    void *data;
    ProtobufCBinaryData texts[4][ARG_LIST_MAX]; /* private: the request points here */
    struct field_filter *filter;
    struct coded *coded; /* for what the nodes have not decoded; NULL: records are shown as they are */
    bool since_zero, until_zero; /* 0 means any time in the request, so it asks for 1 ms more */
    bool warned;
    bool guess_told; /* AVRO_BYTES_WARNING */
};

bool search_wanted(const struct search_args *a);
int search_run(struct search *s); /* returns the exit code, after it has printed any error */

#endif
