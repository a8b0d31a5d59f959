/* Tells the other nodes which consumer groups are stalled or failing, so that a warning outlasts a move of its
 * coordinator. It also tells how long the other groups have made no progress, or repeated moves would put off their
 * warnings for ever. Each round of the lag monitor repeats the notice. */
#include <string.h>
#include <sys/param.h>

#include "node/service/consumer/consumer_internal.h"
#include "node/service/task/peer.h"
#include "proto/base/mutant.h"
#include "proto/native/console.pb-c.h"

#define STALLS_MAX 100 /* of one node */
#define NAME_MAX_BYTES 1024
#define KEPT_MS 60000 /* long enough for the next round and an election */

static void inherit_trend(struct group_status *g, const Cairn__Native__GroupStall *in, int64_t now_ms)
{
    struct uuid topic = {0};

    if (in->failing_topic_id.len == sizeof topic) {
        memcpy(&topic, in->failing_topic_id.data, sizeof topic);
    }
    g->trends.n = 0;
    struct failure_trend *t = in->failed_records > 0 ? account_trend_of(&g->trends, &topic) : NULL;
    if (t != NULL) {
        t->failing = true;
        t->streak =
            (struct failure_counts){in->read_records, in->failed_records, in->failed_records, in->failed_records};
        t->since_ms = now_ms - in->failing_ms;
        t->failed_ms = now_ms;
    }
}

void consumer_handle_stalls(struct task *t, void *data)
{
    const Cairn__Native__GroupStalls *m = data;
    struct service *s = t->service;

    for (size_t i = 0; i < m->n_stalls; i++) {
        const Cairn__Native__GroupStall *in = m->stalls[i];
        bool is_wanted = service_coordinator_of(s, in->group) != service_self(s);
        struct group_status *g = is_wanted ? lag_status_of(s, in->group) : NULL;

        if (g == NULL) {
            continue;
        }
        if (in->topic_id.len == sizeof(struct uuid)) {
            g->inherited = (struct inherited_stall){.partition = in->partition,
                                                    .offset = in->offset,
                                                    .stalled_ms = in->stalled_ms,
                                                    .failed_runs = in->failed_runs,
                                                    .only_waits = in->only_waits,
                                                    .told_ms = (int64_t)env_now_ms(s->env)};
            memcpy(&g->inherited.topic, in->topic_id.data, in->topic_id.len);
        }
        g->inherited.until_ms = env_now_ms(s->env) + KEPT_MS;
        inherit_trend(g, in, (int64_t)env_now_ms(s->env));
    }
    peer_respond_bytes(t, (const uint8_t *)"", 0);
}

static bool is_stalled(const struct group_status *g)
{
    return (g->verdict.alarms >> LAG_ALARM_STALLED & 1) != 0;
}

static int64_t waited_ms(const struct partition_status *p)
{
    return lag_waited_ms(&p->history, p->measured_ms);
}

/* NULL: the group has made progress in all partitions since the last round. */
static struct partition_status *longest_wait(const struct group_status *g)
{
    struct partition_status *longest = NULL;

    for (size_t i = 0; i < g->n_partitions; i++) {
        struct partition_status *p = &g->partitions[i];
        if (waited_ms(p) >= LAG_MONITOR_MS / 2 && (longest == NULL || waited_ms(p) > waited_ms(longest))) {
            longest = p;
        }
    }
    return MUTANT(DEADLINE_RESTARTS_STALL) ? NULL : longest;
}

static void describe(const struct service *s, const struct group_status *g, Cairn__Native__GroupStall *out)
{
    const struct failure_trend *t = &g->account.failing;
    struct partition_status *p = is_stalled(g) ? &g->partitions[g->stalled] : longest_wait(g);

    cairn__native__group_stall__init(out);
    out->group = (char *)(uintptr_t)g->name;
    if (t->failing) {
        out->failing_topic_id = (ProtobufCBinaryData){sizeof t->topic, (uint8_t *)(uintptr_t)t->topic.bytes};
        out->failing_ms = g->account.failing_ms;
        out->read_records = t->streak.read;
        out->failed_records = MIN(t->streak.failed, t->streak.unresolved);
    }
    if (p != NULL) {
        out->topic_id = (ProtobufCBinaryData){sizeof p->topic.bytes, p->topic.bytes};
        out->partition = p->partition;
        out->offset = p->history.offset;
        out->only_waits = !is_stalled(g);
        out->stalled_ms = out->only_waits ? waited_ms(p) : p->verdict.stalled_ms;
        out->failed_runs = p->history.failed_runs.count;
    }
}

static void add_notices(struct service *s, Cairn__Native__GroupStalls *m, Cairn__Native__GroupStall *room,
                        bool warnings)
{
    for (const struct group_status *g = service_next_group_status(s, NULL); g != NULL && m->n_stalls < STALLS_MAX;
         g = service_next_group_status(s, g)) {
        bool warns = is_stalled(g) || g->account.failing.failing;
        bool is_wanted = warnings ? warns : !warns && longest_wait(g) != NULL;

        if (is_wanted && strlen(g->name) <= NAME_MAX_BYTES) {
            describe(s, g, &room[m->n_stalls]);
            m->stalls[m->n_stalls] = &room[m->n_stalls];
            m->n_stalls++;
        }
    }
}

void lag_announce_stalls(struct service *s)
{
    static const struct task_kind kind = {0};
    Cairn__Native__GroupStall stalls[STALLS_MAX];
    Cairn__Native__GroupStall *pointers[STALLS_MAX];
    Cairn__Native__GroupStalls m = CAIRN__NATIVE__GROUP_STALLS__INIT;

    m.stalls = pointers;
    add_notices(s, &m, stalls, true);
    add_notices(s, &m, stalls, false);
    /* A task of its own, so that a slow node does not hold up the monitor. */
    struct task *t = m.n_stalls > 0 ? task_new(s, &kind) : NULL;
    if (t != NULL) {
        task_call(t, &(struct peer_call){.name = PEER_STALLS, .request = &m, .node = PEER_ALL_LIVE_NODES}, NULL);
        task_when_idle(t, task_finish);
    }
}
