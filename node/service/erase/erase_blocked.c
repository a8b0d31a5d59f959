/* Partitions that cannot proceed. The nodes report them, and the job ends the round without their topics. */
#include "node/service/erase/erase_internal.h"
#include "node/shard/erase/erase.h"

#define BLOCKED_AFTER_MS 5000

/* ---- on each node ---- */

/* Waits that the configs bound, such as that for tombstones, never block. While other replicas are being copied, they
 * may have the room that this one lacks. */
static bool blocks(enum erase_reason reason, bool others_work, bool is_overdue)
{
    return reason == ERASE_STOPPED || reason == ERASE_UNREADABLE || reason == ERASE_COPY_FAILED ||
           reason == ERASE_FROZEN || (reason == ERASE_FULL && !others_work) ||
           (is_overdue && (reason == ERASE_TRANSACTION || reason == ERASE_UPLOADS || reason == ERASE_BEHIND ||
                           reason == ERASE_COUNTING));
}

static bool add_once(struct erase_items *list, uint64_t topic, uint32_t node, const char *name, const char *text)
{
    for (size_t i = 0; i < list->n; i++) {
        if (list->list[i]->topic == topic) {
            return false;
        }
    }
    if (list->n == ERASURE_EXCEPTED_MAX) {
        return false;
    }
    erase_items_add(list, "blocked", node, name, "%s", text);
    list->list[list->n - 1]->topic = topic;
    return true;
}

void erase_note_blocked_log(struct erase_items *blocked, const struct erase_hold *hold)
{
    if (hold->group == 0 && hold->reason <= ERASE_FILE_FAILED) {
        (void)add_once(blocked, 0, 0, "", erase_reason_text(hold->reason));
    }
}

/* After its round has ended, a topic counts as blocked until it is clean. */
void erase_find_blocked(const struct service *s, const struct erase_poll *poll, bool is_overdue,
                        struct erase_items *blocked)
{
    bool has_ended = poll->rounds.clean == poll->rounds.newest;
    char name[METADATA_NAME_MAX + 16];
    bool others_work = false;

    for (size_t i = 0; i < poll->n_groups; i++) {
        enum erase_reason reason = poll->groups[i].reason;
        others_work = others_work || reason == ERASE_COPYING || reason == ERASE_CUTTING || reason == ERASE_BACKUP;
    }
    for (const struct erase_group *g = poll->groups; g < poll->groups + poll->n_groups; g++) {
        if (g->reason != ERASE_NOT_HELD && (has_ended || blocks(g->reason, others_work, is_overdue))) {
            (void)add_once(blocked, g->topic, 0, erase_group_name(s, g->group, name), erase_reason_text(g->reason));
        }
    }
}

/* ---- in the job ---- */

static void add_to_report(struct task *t, uint64_t topic, uint32_t node, const char *name, const char *text)
{
    const struct erase_report *before = ((const struct erase_leader *)job_state(t))->report;
    struct erase_report *report = ((struct erase_pass *)t->state)->report;
    uint64_t *since_ms = &report->since_ms[report->blocked.n];

    if (!add_once(&report->blocked, topic, node, name, text)) {
        return;
    }
    *since_ms = env_now_ms(t->service->env);
    for (size_t k = 0; before != NULL && k < before->blocked.n; k++) {
        *since_ms = before->blocked.list[k]->topic == topic ? before->since_ms[k] : *since_ms;
    }
}

void erase_take_blocked(struct task *t, uint32_t node, const ErasurePeerResponse *response)
{
    for (size_t i = 0; i < response->n_blocked; i++) {
        add_to_report(t, response->blocked[i]->topic, node, response->blocked[i]->name, response->blocked[i]->text);
    }
}

void erase_take_blocked_keys(struct task *t, uint32_t node, const ErasurePeerResponse *response)
{
    char name[METADATA_NAME_MAX + 16];
    bool others_work = false;

    for (size_t i = 0; i < response->n_replicas; i++) {
        others_work = others_work || response->replicas[i]->reason == ERASE_COPYING;
    }
    for (size_t i = 0; i < response->n_replicas && !others_work; i++) {
        uint64_t group = response->replicas[i]->group;
        const struct metadata_partition *p = metadata_fsm_stored_partition(service_metadata(t->service), group);
        if (p != NULL && response->replicas[i]->reason == ERASE_FULL) {
            add_to_report(t, p->topic->partitions[0].group, node, erase_group_name(t->service, group, name),
                          erase_reason_text(ERASE_FULL));
        }
    }
}

size_t erase_list_blocked(const struct erase_report *report, const Cairn__Native__ErasureItem **items)
{
    size_t n = 0;

    for (size_t i = 0; report != NULL && i < report->blocked.n; i++) {
        if (report->since_ms[i] + BLOCKED_AFTER_MS <= report->polled_ms) {
            items[n++] = report->blocked.list[i];
        }
    }
    return n;
}

void erase_choose_excepted(struct task *t)
{
    const Cairn__Native__ErasureItem *items[ERASURE_EXCEPTED_MAX];
    size_t n = erase_list_blocked(((const struct erase_leader *)job_state(t))->report, items);
    struct erase_pass *pass = t->state;

    for (size_t i = 0; i < n; i++) {
        if (items[i]->topic != 0) {
            pass->excepted[pass->n_excepted++] = items[i]->topic;
        }
    }
}

bool erase_has_recovered(const struct metadata_erasure *e, const struct erase_items *blocked)
{
    size_t n_clean = 0;

    for (uint32_t i = 0; i < e->n_held; i++) {
        n_clean += e->held_rounds[i] == e->clean_round;
    }
    for (size_t i = 0; i < blocked->n; i++) {
        n_clean -= metadata_erasure_holds(e, blocked->list[i]->topic);
    }
    return n_clean > 0;
}
