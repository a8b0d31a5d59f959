/* The teller: a transactional producer, and a reader of what is committed, that speak Kafka's protocol.
 * client_teller.c writes, teller_reader.c reads and judges, teller_channel.c has the connections. */
#ifndef CAIRN_SIM_TELLER_H
#define CAIRN_SIM_TELLER_H

#include "proto/kafka/kafka_api.h"
#include "proto/kafka/kafka_error.h"
#include "tests/sim/workload/client.h"
#include "tests/sim/workload/transfers.h"

#define TELLER_ID "teller"
#define TELLER_REQUEST_MAX 512
#define TELLER_RESPONSE_MAX (64u << 10)

struct teller;
typedef void (*channel_answer_cb)(struct teller *t, const void *response); /* NULL: nobody knows what became of it */

/* One connection at a time, with one request. */
struct channel {
    struct teller *teller;
    bool unreliable; /* until healing, it loses some answers, and delivers some requests late */
    unsigned node;   /* of the last request; 0: none */
    struct env_conn *socket;
    struct dialing *dialing; /* NULL: no attempt to connect is under way */
    bool greeted;            /* ApiVersions was answered */
    bool busy;
    int16_t key;
    int16_t version;
    uint64_t deadline_ns;
    uint64_t wait_ns;
    channel_answer_cb answered;
    size_t out_size;
    size_t in_size;
    uint8_t out[TELLER_REQUEST_MAX];
    uint8_t *in;
};

enum { TO_COORDINATOR, TO_LEADER, TO_GROUP, OF_ZOMBIE, FOR_RECORDS, FOR_OFFSETS, FOR_TOPIC, TELLER_CHANNELS };
enum step { STEP_INIT, STEP_BEGIN, STEP_ADD, STEP_FIRST, STEP_SECOND, STEP_ADD_GROUP, STEP_OFFSETS, STEP_END };

struct identity {
    int64_t id; /* -1: none */
    int16_t epoch;
    int32_t sequence[TRANSFERS_ACCOUNTS];
};

struct teller {
    struct env *env;
    struct workload *w;
    const char *topic; /* that teller_look() finds */
    struct client_tick tick;
    struct channel channels[TELLER_CHANNELS];
    struct list writes;
    struct list dials;
    struct list late; /* requests in abandoned connections */
    unsigned trouble_percent;
    uint32_t request_ms;
    /* where things are; node 0: not known */
    bool exists;
    unsigned leaders[TRANSFERS_ACCOUNTS];
    unsigned read_nodes[TRANSFERS_ACCOUNTS]; /* followers that the leaders have named; 0: none */
    int32_t fetch_session;                   /* of the last response */
    bool reads_in_rack;                      /* the last fetch stated a rack */
    unsigned coordinator_node;
    unsigned former_node; /* the coordinator before */
    unsigned last_node;   /* the coordinator that answered last */
    unsigned group_node;
    char group[32];
    /* the producer */
    const struct habit *habit;
    enum step step;
    struct identity self;
    struct identity zombie; /* the producer before, which does not know that it was replaced */
    struct transfers transfers;
    bool commit;
    bool unresolved;  /* a batch of this transaction has no answer */
    uint64_t rest_ns; /* it does nothing until then; 0: it does not rest */
    bool fresh;       /* a transaction was committed that had begun after healing */
    /* the reader */
    unsigned account; /* its next partition */
    uint64_t groups[TRANSFERS_ACCOUNTS]; /* in a mix; 0: not known yet */
    int64_t offset[TRANSFERS_ACCOUNTS];
    bool at_end[TRANSFERS_ACCOUNTS];
    int64_t offset_least; /* that the answer to OffsetFetch may have */
    bool offsets_at_end;
};

static inline uint64_t teller_random(struct teller *t, uint64_t below)
{
    return env_random(t->env) % below;
}

/* After the faults it goes through the nodes in turn, and stays with one that answers, as real clients do. Some nodes
 * are gone for good. */
static inline unsigned teller_any_node(struct teller *t, const struct channel *c)
{
    if (t->w->healed_ns != 0) {
        return c->socket != NULL ? c->node : c->node % t->w->n_nodes + 1;
    }
    return 1 + (unsigned)teller_random(t, t->w->n_nodes);
}

/* Something goes wrong on purpose now. */
static inline bool teller_has_trouble(struct teller *t)
{
    return t->w->healed_ns == 0 && teller_random(t, 100) < t->trouble_percent;
}

/* teller_channel.c */
void channels_open(struct teller *t);
void channels_abandon(struct teller *t);
/* Whether the channel may send now. A request whose time is over is given up, and its connection abandoned. */
bool channel_is_free(struct channel *c);
/* Sends a request, on a new connection if there is none to @node. */
void channel_ask(struct channel *c, unsigned node, int16_t key, int16_t version, const void *request,
                 channel_answer_cb answered);
void channel_back_off(struct channel *c);
/* The producer has made a step, so some late requests arrive now; or @all of them. */
void channels_deliver_late(struct teller *t, bool all);

/* teller_reader.c */
void teller_look(struct teller *t); /* creates the topic; finds its leaders and the group's coordinator */
void teller_read(struct teller *t);

#endif
