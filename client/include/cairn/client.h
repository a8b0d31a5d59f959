/* The connection to a cluster. Producers, consumers and admin calls share it. It has one background thread, so the
 * program needs no event loop.
 *
 *     #include <cairn/cairn.h>
 *     #include <stdio.h>
 *
 *     static void on_event(void *arg, const struct cairn_event *event)
 *     {
 *         (void)arg;
 *         fprintf(stderr, "%s %s%s: %s\n", cairn_event_name(event->kind), event->address, event->group, event->text);
 *     }
 *
 *     int main(void)
 *     {
 *         struct cairn_client *client;
 *         struct cairn_error error;
 *
 *         if (cairn_client_open("127.0.0.1:7400", NULL, &client, &error) != 0) {
 *             fprintf(stderr, "%s\n", error.text);
 *             return 1;
 *         }
 *         cairn_client_on_event(client, on_event, NULL);
 *         // Open producers and consumers here, and close them before the client.
 *         return cairn_client_close(client) == 0 ? 0 : 1;
 *     }
 *
 * Threads: any thread may call these functions, unless a header says otherwise. A callback "on the background thread"
 * must not block. If it makes a call that would have to wait for this thread, the call returns CAIRN_ERR_INVALID.
 *
 * Arguments: a call with a NULL pointer where none is allowed returns CAIRN_ERR_INVALID, and the error's text names the
 * argument. Calls that return no code do nothing.
 *
 * Signals: the background thread blocks all signals except those for its own faults (such as SIGSEGV). So signal
 * handlers run in the program's threads, and sigwait() works.
 *
 * fork(): a client works only in the process that opened it. In a child process, calls with this client, its producers
 * and its consumers do nothing; those that return a code return CAIRN_ERR_INVALID. The child must open its own client.
 * It can still read the records of the parent's last poll with cairn_records_next. exec() closes the inherited
 * descriptors. */
#ifndef CAIRN_CLIENT_H
#define CAIRN_CLIENT_H

#include <stddef.h>
#include <stdint.h>

#include <cairn/error.h>
#include <cairn/export.h>
#include <cairn/options.h>
#include <cairn/version.h>

#ifdef __cplusplus
extern "C" {
#endif

struct cairn_client;

/* @bootstrap: HOST:PORT[,HOST:PORT...], one or more nodes of the cluster. The client asks them for the other nodes.
 * @options may be NULL. The client connects in the background: if the cluster cannot be reached, later calls report
 * this. It tries all addresses at once, and if they answer for different clusters, those calls return
 * CAIRN_ERR_CLUSTER_MISMATCH. Errors: CAIRN_ERR_INVALID (@bootstrap), CAIRN_ERR_CONFIG (an option), CAIRN_ERR_NOMEM,
 * CAIRN_ERR_IO. */
CAIRN_API int cairn_client_open(const char *bootstrap, const struct cairn_options *options, struct cairn_client **out,
                                struct cairn_error *error);

/* Like cairn_client_open, for a program that gets its OAuth tokens itself. @callback is called before each login: for
 * every new connection, and again before a session expires. It writes a current token, with a NUL, into the @size
 * bytes at @token, and returns 0. It runs on the background thread and must not use the client. All I/O waits for it,
 * so keep the token in memory and renew it on another thread.
 *
 * Without a token, it writes the reason to error->text. If it returns CAIRN_ERR_AUTHENTICATION, calls fail as after a
 * refused login. After any other code they keep waiting, and the client reconnects and asks again. */
CAIRN_API int cairn_client_open_with_token_callback(const char *bootstrap, const struct cairn_options *options,
                                                    int (*callback)(void *arg, char *token, size_t size,
                                                                    struct cairn_error *error),
                                                    void *arg, struct cairn_client **out, struct cairn_error *error);

/* NULL is allowed. If this returns an error, nothing was closed: CAIRN_ERR_BUSY (a producer or a consumer of the
 * client is still open), CAIRN_ERR_INVALID (called on the background thread, or after fork()). */
CAIRN_API int cairn_client_close(struct cairn_client *client);

/* Events report what no call returns. For example, a poll that returns no records does not show whether the topic is
 * quiet or the cluster cannot be reached. Later versions may add more kinds. */
enum cairn_event_kind {
    CAIRN_EVENT_NODE_LOST = 1,        /* @node cannot be reached or does not answer; others may lead its partitions */
    CAIRN_EVENT_NODE_BACK = 2,        /* @node can be reached again */
    CAIRN_EVENT_CLUSTER_LOST = 3,     /* no node can be reached */
    CAIRN_EVENT_CLUSTER_BACK = 4,     /* a node can be reached again */
    CAIRN_EVENT_METADATA_REFUSED = 5, /* the cluster refuses to say which nodes lead the partitions of @topic */
    CAIRN_EVENT_GROUP_TROUBLE = 6,    /* a consumer cannot join @group, stay in it or commit to it. It tries again if
                                         that can help; if not, cairn_consumer_poll also returns the error */
    CAIRN_EVENT_TOPIC_MISSING = 7,    /* a consumer of a group has subscribed to @topic, which does not exist: it was
                                         deleted, or not created yet. It is read as soon as it exists */
    CAIRN_EVENT_JOB_TROUBLE = 8       /* something has stopped or failed a job of a worker of @group. The text has the
                                         job's topic, partition and offset, and the cause */
};

/* Valid only during the callback. Texts are never NULL. A field that does not apply to the kind is "" or 0. */
struct cairn_event {
    enum cairn_event_kind kind;
    int code; /* the reason, an enum cairn_code */
    const char *text;
    uint32_t node;
    const char *address; /* of the node */
    const char *topic;
    const char *group;
};

/* Calls @callback for each event, on the background thread. From then on the client keeps a connection to the cluster,
 * so an idle program is also told when the cluster is lost. If a node or the cluster is lost already, the callback
 * is called for that at once. A later call replaces the callback; NULL removes it. Errors: CAIRN_ERR_INVALID (after
 * fork()). */
CAIRN_API int cairn_client_on_event(struct cairn_client *client,
                                    void (*callback)(void *arg, const struct cairn_event *event), void *arg);

/* The kind's name ("NODE_LOST"), in static storage. */
CAIRN_API const char *cairn_event_name(enum cairn_event_kind kind);

CAIRN_API const char *cairn_version(void);

#ifdef __cplusplus
}
#endif

#endif
