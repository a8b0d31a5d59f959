/* The real client in the simulation: the engine of libcairn (client/src/engine) with a driver for the simulated
 * environment. Programs send, read, seek, flush, close and open as an application would. They know only what the
 * library tells them. Its own oracles (real_client_oracle.c) check that, together with the readers of
 * client_consumer.c. */
#ifndef CAIRN_SIM_REAL_CLIENT_H
#define CAIRN_SIM_REAL_CLIENT_H

#include "client/src/engine/engine.h"
#include "proto/base/set128.h"
#include "tests/sim/workload/client.h"

/* ---- the driver (real_client_driver.c): what driver_uv.c is with libuv --------------------------------------------- */

struct real_driver {
    struct client_io io;
    struct engine engine;
    struct env *env;
    struct env_hook hook;
    struct timer timer;
    uint64_t deadline_ns; /* when the engine wants its next turn */
    uint64_t armed_ns;    /* when the timer will fire; UINT64_MAX: never */
    bool dead;            /* the machine is dead: do not touch the environment */
    unsigned drops;       /* connections that ended */
    set128 lost;          /* the nodes that the program knows as lost, as bits */
    bool cluster_lost;    /* ... and whether it knows that all are lost */
    uint64_t frozen_ns;   /* until then the process is stopped, so the engine takes no turn */
    struct list links;    /* connections */
    void (*after_turn)(struct real_driver *d);
};

/* The engine takes a turn at the end of each of the loop's turns. @config is copied. */
void real_driver_start(struct real_driver *d, struct env *env, const struct engine_config *config,
                       void (*after_turn)(struct real_driver *d));
/* The same with the default settings. */
void real_driver_start_plain(struct real_driver *d, struct env *env, const char *client_id, unsigned n_nodes,
                             void (*after_turn)(struct real_driver *d));
/* Where nodes have racks, puts the started client into one of them, so that its consumers read from followers. */
void real_driver_draw_rack(struct real_driver *d, const struct workload *w);
/* The machine died. Producers and consumers are closed already. Frees the rest. */
void real_driver_abandon(struct real_driver *d);
void real_driver_describe(const struct real_driver *d, char *out, size_t size);

/* ---- producers and consumers (real_client_producer.c, real_client_consumer.c) -------------------------------------- */

struct real_producer;
struct real_consumer;

struct real_producer *real_producer_new(struct real_driver *d, struct workload *w);
void real_producer_tick(struct real_producer *p);
void real_producer_abandon(struct real_producer *p);
/* Called after each turn of the engine. It reads the topics' ids and what was acknowledged at once, because an
 * answer is about the topic that had the name at that time. */
void real_producer_after_turn(struct real_producer *p);
bool real_producer_fresh(const struct real_producer *p);
bool real_producer_idle(const struct real_producer *p);
size_t real_producer_describe(const struct real_producer *p, char *out, size_t size);

struct real_consumer *real_consumer_new(struct real_driver *d, struct workload *w);
void real_consumer_tick(struct real_consumer *c);
void real_consumer_abandon(struct real_consumer *c);
/* True if each partition has returned new records since the first call after healing, and again since the first one
 * after the workload; or if there are none left. */
bool real_consumer_moves(struct real_consumer *c);
size_t real_consumer_describe(const struct real_consumer *c, char *out, size_t size);

static inline uint64_t real_draw(struct env *env, uint64_t low, uint64_t high)
{
    return low + (uint64_t)(((unsigned __int128)env_random(env) * (high - low + 1)) >> 64);
}

/* ---- oracles ------------------------------------------------------------------------------------------------------- */

/* Everything that one producer sends to one topic name, numbered 0, 1, ... in the order of the calls. It covers all
 * partitions, and all topics that have had the name. */
struct real_stream;

/* @topic_goes: the topic may be deleted and created again. */
struct real_stream *real_stream_new(struct oracle *o, unsigned topic, bool topic_goes);
uint32_t real_stream_id(const struct real_stream *s); /* as it is in the values: oracle_value() */
uint32_t real_stream_next(const struct real_stream *s);
/* The library has accepted the next record. */
void real_stream_sent(struct real_stream *s);
/* The result for record @seq. @part: the partition that it went to; NULL: not certain which topic it was. @offset
 * -1: the record is there, but nobody knows where. */
void real_stream_acked(struct oracle *o, struct real_stream *s, uint32_t seq, struct oracle_part *part, int64_t offset);
void real_stream_unknown(struct oracle *o, struct real_stream *s, uint32_t seq);
/* The library reported "failed": the record is not in the log, and never will be. */
void real_stream_failed(struct oracle *o, struct real_stream *s, uint32_t seq, int error);

/* The library returned whole batches from offset @begin on. @end: where they end, as it says. */
void real_reader_got(struct oracle *o, struct oracle_reader *r, const uint8_t *bytes, size_t size, int64_t begin, int64_t end);

#endif
