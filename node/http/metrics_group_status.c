/* The status of the consumer groups and share groups that this node coordinates. */
#include <stdio.h>

#include "node/http/metrics.h"
#include "node/service/consumer/lag_status.h"

static void sample(struct metrics *m, const char *name, const struct group_status *g, int64_t value)
{
    metrics_sample(&m->text, name, &(struct metrics_label){"group", g->name}, 1, value);
}

static void sample_seconds(struct metrics *m, const char *name, const struct group_status *g, int64_t ms)
{
    if (ms >= 0) {
        metrics_sample_seconds(&m->text, name, &(struct metrics_label){"group", g->name}, 1, (uint64_t)ms, 1000);
    }
}

static const char *topic_of(const struct metrics *m, const struct partition_status *p)
{
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(m->service), &p->topic);
    return t != NULL ? t->name : "";
}

static void write_status(struct metrics *m, const char *name, const struct group_status *g)
{
    const struct metrics_label labels[] = {{"group", g->name}, {"status", lag_status_words[g->verdict.status]}};
    metrics_sample(&m->text, name, labels, 2, 1);
}

static void write_partitions(struct metrics *m, const char *name, const struct group_status *g)
{
    for (const struct partition_status *p = g->partitions; p != NULL && p < g->partitions + g->n_partitions; p++) {
        char number[16];
        const struct metrics_label labels[] = {{"group", g->name},
                                               {"topic", topic_of(m, p)},
                                               {"partition", number},
                                               {"status", lag_status_words[p->verdict.status]}};

        if (m->lag_per_partition || metrics_by_partition(m, labels[1].value)) {
            (void)snprintf(number, sizeof number, "%d", p->partition);
            metrics_sample(&m->text, name, labels, 4, 1);
        }
    }
}

static void write_alarms(struct metrics *m, const char *name, const struct group_status *g)
{
    unsigned alarms = service_group_alarms(m->service, g, &g->verdict);

    for (enum lag_alarm alarm = 0; alarm < LAG_ALARM_COUNT; alarm++) {
        const struct metrics_label labels[] = {{"group", g->name}, {"code", lag_alarm_codes[alarm]}};

        if ((alarms >> alarm & 1) != 0) {
            metrics_sample(&m->text, name, labels, 2, 1);
        }
    }
}

static void write_stall(struct metrics *m, const char *name, const struct group_status *g)
{
    if (g->verdict.status == LAG_STALLED) {
        const struct partition_status *p = &g->partitions[g->stalled];
        const char *host = g->stalled_host != NULL ? g->stalled_host->data : "";
        char number[16];
        const struct metrics_label labels[] = {{"group", g->name},
                                               {"topic", topic_of(m, p)},
                                               {"partition", number},
                                               {"member", g->stalled_member != NULL ? g->stalled_member->data : ""},
                                               {"host", host + (host[0] == '/')}};

        (void)snprintf(number, sizeof number, "%d", p->partition);
        metrics_sample(&m->text, name, labels, 5, p->sample.committed ? p->history.offset : -1);
    }
}

static void write_catch_up(struct metrics *m, const char *name, const struct group_status *g)
{
    sample_seconds(m, name, g, lag_catch_up_ms(&g->verdict));
}

static void write_loss_in(struct metrics *m, const char *name, const struct group_status *g)
{
    sample_seconds(m, name, g, g->verdict.loss_in_ms);
}

static void write_objective(struct metrics *m, const char *name, const struct group_status *g)
{
    sample_seconds(m, name, g, g->objective_ms > 0 ? g->objective_ms : -1);
}

static void write_lost(struct metrics *m, const char *name, const struct group_status *g)
{
    sample(m, name, g, g->verdict.lost);
}

/* Only a group that has more than unread records gets the other states, so that plain groups add one series each. */
static void write_account(struct metrics *m, const char *name, const struct group_status *g)
{
    const struct group_account *a = &g->account;
    const struct {
        const char *state;
        int64_t records;
    } rows[] = {{"unread", a->unread},
                {"retrying", a->retrying},
                {"dead_letter", a->dead_letters},
                {"dropped", a->dropped},
                {"lost", a->lost}};
    bool is_plain = a->retrying + a->dead_letters + a->dropped + a->lost == 0 && !a->has_queues;

    for (size_t i = 0; g->has_account && i < (is_plain ? 1 : sizeof rows / sizeof rows[0]); i++) {
        const struct metrics_label labels[] = {{"group", g->name}, {"state", rows[i].state}};
        metrics_sample(&m->text, name, labels, 2, rows[i].records);
    }
}

static void write_letter_age(struct metrics *m, const char *name, const struct group_status *g)
{
    sample_seconds(m, name, g, g->has_account ? g->account.letter_age_ms : -1);
}

static void write_letter_loss_in(struct metrics *m, const char *name, const struct group_status *g)
{
    sample_seconds(m, name, g, g->has_account ? g->account.letter_loss_in_ms : -1);
}

static void write_muted(struct metrics *m, const char *name, const struct group_status *g)
{
    if (service_group_is_muted(m->service, g->name)) {
        sample(m, name, g, 1);
    }
}

static void write_inactive(struct metrics *m, const char *name, const struct group_status *g)
{
    if (g->objective_ms == 0 && !g->history.running) {
        sample(m, name, g, 1);
    }
}

static void write_missing(struct metrics *m, const char *name, const struct group_status *g)
{
    if (g->awaited && !service_group_is_muted(m->service, g->name)) {
        sample_seconds(m, name, g, g->evaluated_ms - g->awaited_since_ms);
    }
}

static const struct family {
    const char *name;
    void (*write)(struct metrics *m, const char *name, const struct group_status *g);
    const char *help;
} families[] = {
    {"cairn_group_alarm", write_alarms,
     "1 for each warning that cairn cluster check has about the group. Muted groups have none."},
    {"cairn_group_account_records", write_account,
     "The group's records that are unread, retrying, an open dead_letter, dropped or lost. Up to 10 s old. A consumer "
     "group without retries has only unread, until it loses records."},
    {"cairn_group_dead_letter_age_seconds", write_letter_age, "Age of the group's oldest open dead letter."},
    {"cairn_group_dead_letter_loss_in_seconds", write_letter_loss_in,
     "Time until retention may delete an open dead letter of the group."},
    {"cairn_group_status", write_status, "Always 1. The label has the worst status of the group's partitions."},
    {"cairn_group_lost_records", write_lost,
     "Records that were deleted unread, or skipped after that, until they are acknowledged. It is a lower bound."},
    {"cairn_group_loss_in_seconds", write_loss_in, "Time until retention may delete a record that is unread now."},
    {"cairn_group_catch_up_seconds", write_catch_up, "Expected time until a group that is catching up has no lag."},
    {"cairn_group_stalled_offset", write_stall,
     "The offset of the group's partition that has been stalled longest, or -1 if nothing is committed there."},
    {"cairn_group_lag_objective_seconds", write_objective, "The group's lag.objective.seconds, if it is set."},
    {"cairn_group_muted", write_muted, "1 for a group that lag.muted mutes now."},
    {"cairn_group_inactive", write_inactive, "1 for a group that is not running, and has no lag objective."},
    {"cairn_group_missing_seconds", write_missing,
     "For how long a group with a lag objective of its own has had neither members nor offsets."},
    {"cairn_group_partition_status", write_partitions, "Always 1. The label has the group's status in the partition."},
};

void metrics_group_status(struct metrics *m)
{
    for (const struct family *f = families; f < families + sizeof families / sizeof *families; f++) {
        metrics_family(&m->text, f->name, METRICS_GAUGE, f->help);
        for (const struct group_status *g = service_next_group_status(m->service, NULL); g != NULL;
             g = service_next_group_status(m->service, g)) {
            f->write(m, f->name, g);
        }
    }
}
