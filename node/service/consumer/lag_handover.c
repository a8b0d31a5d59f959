/* Tells the other nodes which consumer groups are stalled or failing, so that a warning outlasts a move of its
 * coordinator. Each round of the lag monitor repeats the notice. */
#include <string.h>
#include <sys/param.h>

#include "node/service/consumer/consumer_internal.h"
#include "node/service/task/peer.h"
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
                                                    .failed_runs = in->failed_runs};
            memcpy(&g->inherited.topic, in->topic_id.data, in->topic_id.len);
        }
        g->inherited.until_ms = env_now_ms(s->env) + KEPT_MS;
        inherit_trend(g, in, (int64_t)env_now_ms(s->env));
    }
    peer_respond_bytes(t, (const uint8_t *)"", 0);
}

static void describe(const struct group_status *g, Cairn__Native__GroupStall *out)
{
    const struct failure_trend *t = &g->account.failing;

    cairn__native__group_stall__init(out);
    out->group = (char *)(uintptr_t)g->name;
    if (t->failing) {
        out->failing_topic_id = (ProtobufCBinaryData){sizeof t->topic, (uint8_t *)(uintptr_t)t->topic.bytes};
        out->failing_ms = g->account.failing_ms;
        out->read_records = t->streak.read;
        out->failed_records = MIN(t->streak.failed, t->streak.unresolved);
    }
    if ((g->verdict.alarms >> LAG_ALARM_STALLED & 1) != 0) {
        struct partition_status *p = &g->partitions[g->stalled];

        out->topic_id = (ProtobufCBinaryData){sizeof p->topic.bytes, p->topic.bytes};
        out->partition = p->partition;
        out->offset = p->history.offset;
        out->stalled_ms = p->verdict.stalled_ms;
        out->failed_runs = p->history.failed_runs.count;
    }
}

void lag_announce_stalls(struct service *s)
{
    static const struct task_kind kind = {0};
    Cairn__Native__GroupStall stalls[STALLS_MAX];
    Cairn__Native__GroupStall *pointers[STALLS_MAX];
    Cairn__Native__GroupStalls m = CAIRN__NATIVE__GROUP_STALLS__INIT;

    for (const struct group_status *g = service_next_group_status(s, NULL); g != NULL && m.n_stalls < STALLS_MAX;
         g = service_next_group_status(s, g)) {
        if (((g->verdict.alarms >> LAG_ALARM_STALLED & 1) != 0 || g->account.failing.failing) &&
            strlen(g->name) <= NAME_MAX_BYTES) {
            describe(g, &stalls[m.n_stalls]);
            pointers[m.n_stalls] = &stalls[m.n_stalls];
            m.n_stalls++;
        }
    }
    m.stalls = pointers;
    /* A task of its own, so that a slow node does not hold up the monitor. */
    struct task *t = m.n_stalls > 0 ? task_new(s, &kind) : NULL;
    if (t != NULL) {
        task_call(t, &(struct peer_call){.name = PEER_STALLS, .request = &m, .node = PEER_ALL_LIVE_NODES}, NULL);
        task_when_idle(t, task_finish);
    }
}
