/* The state of "cairn erase key", and the steps that commands/cmd_erase_key.c takes. None of them prints a valid key.
 * Those that return an int return EXIT_OK, or the exit code after they have printed the error. */
#ifndef CAIRN_CLI_ERASURE_H
#define CAIRN_CLI_ERASURE_H

#include "client/cli/cli.h"
#include "client/cli/topics/key_scan.h"
#include "proto/native/erase.pb-c.h"

#define KEYS_MAX 200000 /* a partition keeps no more until a round has erased them */

struct erase_args {
    struct arg_list topics;
    const char *file;
    struct key_args key;
    bool dry_run;
    bool skip_scan;
    bool no_wait;
    bool yes;
};

/* One of the byte strings that a key stands for. */
struct form {
    ProtobufCBinaryData bytes;
    int key; /* its place among the keys */
};

struct erasure {
    struct cli *cli;
    struct erase_args args;
    char *file_text;
    char *keys[KEYS_MAX];
    unsigned places[KEYS_MAX]; /* the line in the file, or the number among the keys */
    int n_keys;
    struct key_forms *encoded; /* for each key */
    struct form *forms;        /* sorted */
    size_t n_forms;
    const char *lagging;                 /* a topic that is behind its mirror's source */
    Cairn__Native__EraseResponse *check; /* what the node said before it got the keys; NULL: it refuses them */
    struct key_scan scan;                /* with the results of the last reading */
    uint64_t request;                    /* its number */
    bool other_checksums[UINT16_MAX + 1];
    bool has_records[KEYS_MAX];
    bool is_marked[KEYS_MAX]; /* for erasure_warn_of_marked() */
};

/* ---- erasure_keys.c: what the user has given ---- */

int erasure_read_keys(struct erasure *e, char **words, int count);
/* Keys that probably match nothing. A cluster that does not list its topics fails the request itself. */
void erasure_warn_of_keys(struct erasure *e);
/* Names the marked keys by their places, and clears the marks. */
void erasure_warn_of_marked(struct erasure *e, const char *problem);

/* ---- erasure_scan.c: what the topics have ---- */

struct erasure_totals {
    int64_t n_named;  /* records of the keys in the named topics, ... */
    int64_t n_copies; /* ... and their copies in others */
    int64_t n_left;
    bool is_named_unread;
    const char *unread; /* a topic that was not read to its end */
};

/* The named topics, and all that may have copies of their records. */
int erasure_choose_topics(struct erasure *e);
struct erasure_totals erasure_scan(struct erasure *e, bool warns);
struct erasure_totals erasure_totals(const struct key_scan *scan);
void erasure_report_counts(struct erasure *e, json_t *document);
/* The JSON has all places that may have copies. The text has only those that the command does not read. */
void erasure_report_copies(const struct erasure *e, const Cairn__Native__EraseResponse *r, json_t *document);
/* Whether the last scan has found nothing that stays. If not, it says why. */
bool erasure_leaves_nothing(const struct erasure *e);

/* ---- erasure_mirrors.c: on a standby ---- */

/* Records that a mirror copies after the request would stay, so wait for it, for at most --timeout. */
void erasure_await_mirrors(struct erasure *e, const Cairn__Native__EraseResponse *r);

/* ---- erasure_request.c: what the cluster is asked ---- */

/* Whether the command waits until the records are unreadable. */
bool erasure_waits(const struct erasure *e);
int erasure_sort_forms(struct erasure *e);
Cairn__Native__EraseRequest erasure_request_without_keys(const struct erasure *e);
/* Like admin_ask(): it prints nothing, and returns 0 or an error code. */
int erasure_ask(const struct erasure *e, const Cairn__Native__EraseRequest *request,
                Cairn__Native__EraseResponse **response, struct cairn_error *error);
/* Asks with a dry run whether the keys can be erased from the topics that have copies. */
int erasure_check_copy_topics(const struct erasure *e);
/* Sends the keys. A repetition, in which *@response is not NULL, is a further part of the same request. */
int erasure_submit(struct erasure *e, Cairn__Native__EraseResponse **response);
/* Ends the finding erasure_not_restored for the keys that were erased from @topic again. The finding has only their
 * checksums, so it stays where another key in the topic may be the one that it means. */
int erasure_confirm_repetition(const struct erasure *e, const char *topic);

#endif
