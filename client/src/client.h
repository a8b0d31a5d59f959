/* Shared by the files of the public API. */
#ifndef CAIRN_CLIENT_SRC_CLIENT_H
#define CAIRN_CLIENT_SRC_CLIENT_H

#include <stdatomic.h>

#include <cairn/cairn.h>

#include "client/src/driver_uv.h"
#include "client/src/fork_guard.h"

/* The last answer that an administrative call got about the leaders of a topic. A program that asks for the offsets of
 * one partition after the other needs it for each of them (admin_offsets.c). */
struct leaders {
    uv_mutex_t mutex;
    char topic[CLIENT_TOPIC_NAME_MAX + 1];
    void *answer; /* NULL: none */
    uint64_t answered_ns;
};

struct cairn_client {
    struct login *login; /* NULL: it has no credentials */
    struct driver driver;
    struct driver_tls *tls; /* NULL: plaintext */
    struct fork_guard fork;
    struct leaders leaders;
    uint32_t request_timeout_ms;
    bool admin_socket; /* it is connected to admin.sock, and so to one node only */
    _Atomic unsigned users;                                       /* open producers and consumers */
    void (*on_event)(void *arg, const struct cairn_event *event); /* belongs to the background thread, like its
                                                                     argument */
    void *on_event_arg;
};

/* Fills @error (may be NULL) and returns @code, a code of proto/base/err.h. The public codes have the same numbers. */
int error_set(struct cairn_error *error, int code, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* Called by the driver, on the background thread: passes an event to the program. */
void client_event(struct driver *d, const struct engine_event *e);

/* The client of a producer or consumer. @owner may be NULL. */
#define CLIENT_OF(owner) ((owner) != NULL ? (owner)->client : NULL)

/* Every public call begins with one of these two. They return ERR_INVALID if @client is NULL or belongs to the
 * parent of this process. client_check_waits() does so too if a callback on the background thread makes a call that
 * would wait for this thread. @what names the call in the error text. */
int client_check(const struct cairn_client *client, const char *what, struct cairn_error *error);
int client_check_waits(struct cairn_client *client, const char *what, struct cairn_error *error);

/* Returns ERR_CLUSTER_MISMATCH if the bootstrap addresses have turned out to name two clusters. */
int client_check_cluster(const struct cairn_client *client, struct cairn_error *error);

/* An argument of a public call that must not be NULL. */
struct argument {
    const char *name; /* as the public header calls it */
    const void *value;
};

/* ERR_INVALID, naming the first of the arguments that is NULL. The last one has no name. */
int arguments_check(const char *what, const struct argument *arguments, struct cairn_error *error);

/* ARGUMENTS("poll", error, {"records", records}) */
#define ARGUMENTS(what, error, ...) arguments_check(what, (const struct argument[]){__VA_ARGS__, {NULL, NULL}}, error)

/* Where the options of one scope go. */
struct option_field {
    const char *name;
    enum { OPTION_U32, OPTION_U64, OPTION_CHOICE, OPTION_TEXT } kind;
    void *target; /* uint32_t, uint64_t, int (index of the choice), const char * (borrowed from the options) */
    uint64_t min;
    uint64_t max;
    const char *choices; /* "none|zstd" */
};

/* Writes the values of @options (may be NULL) to @fields. Errors: ERR_CONFIG. */
int options_apply(const struct cairn_options *options, const struct option_field *fields, size_t count,
                  struct cairn_error *error) MUST_USE;
/* The same, but copies the options that are not in @fields to *@rest. The caller frees that, also after an error. */
int options_apply_known(const struct cairn_options *options, const struct option_field *fields, size_t count,
                        struct cairn_options **rest, struct cairn_error *error) MUST_USE;

#endif
