/* Reads topics for "cairn erase key". The cluster erases by bytes, and only the records tell in which encodings a key
 * is stored. Each record for which "cairn consume" can show one of the keys either gets an exact form, or a warning. */
#ifndef CAIRN_CLI_KEY_SCAN_H
#define CAIRN_CLI_KEY_SCAN_H

#include "client/cli/schedules/key_forms.h"

struct key_scan {
    struct cli *cli;
    const struct arg_list *topics;
    const struct key_args *args;
    struct key_forms *keys; /* they get the forms that are found */
    int n_keys;
    uint64_t deadline_ns;            /* by clock_ns(); 0: none */
    bool is_forbidden[ARG_LIST_MAX]; /* these topics are left out, so that the audit log gets no refusal */
    /* Results. Aborted records count, because they are erased too. */
    bool *has_records; /* the caller's, for each key */
    int64_t n_records[ARG_LIST_MAX];
    int64_t n_left[ARG_LIST_MAX]; /* by topic too: those of the warnings */
};

/* Returns EXIT_OK, or the exit code after it has printed why not all records were read. */
int key_scan_run(struct key_scan *scan);

#endif
