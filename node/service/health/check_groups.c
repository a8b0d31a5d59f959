/* Consumer groups that this node coordinates, and that are behind or whose account needs attention. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/health/group_remedy.h"
#include "node/service/health/service_check.h"
#include "node/service/service_internal.h"

#define NAMED_MAX 5 /* groups for each code, so that many groups do not push other findings out */
#define QUOTED_SIZE 128
#define WORDS_SIZE 32
#define FIX_TRANSACTION "cairn txn list; wait for its timeout, or if its producer is gone: cairn txn abort ID"

static const char *duration(int64_t ms, char out[WORDS_SIZE])
{
    long long s = ms / 1000;

    if (s < 120) {
        (void)snprintf(out, WORDS_SIZE, "%lld s", s);
    } else if (s < 7200) {
        (void)snprintf(out, WORDS_SIZE, "%lld min", s / 60);
    } else {
        (void)snprintf(out, WORDS_SIZE, "%lld h", s / 3600);
    }
    return out;
}

static const char *plural(int64_t n)
{
    return n == 1 ? "" : "s";
}

static const char *topic_name(const struct service *s, const struct uuid *id)
{
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(s), id);

    return t != NULL ? t->name : "";
}

static void describe_wait(const struct service *s, const char *what, const struct account_wait *w, char *out,
                          size_t size)
{
    char time[WORDS_SIZE];

    (void)snprintf(out, size, "%s: %lld record%s waited in \"%.120s\" for up to %s", what, (long long)w->records,
                   w->records == 1 ? " has" : "s have", topic_name(s, &w->topic), duration(w->age_ms, time));
}

static void describe_failing(const struct service *s, const struct group_status *g, char *out, size_t size)
{
    const struct group_account *a = &g->account;
    const char *topic = topic_name(s, &a->failing.topic);
    char time[WORDS_SIZE];
    int n;

    if (g->failed_max >= 0 && a->retrying + a->dead_letters + a->dropped > g->failed_max) {
        n = snprintf(out, size, "tolerates %lld failed record%s, but has %lld", (long long)g->failed_max,
                     plural(g->failed_max), (long long)a->retrying + a->dead_letters + a->dropped);
    } else {
        n = snprintf(out, size, "has been failing on its recent records%s%.80s for %s", topic[0] != '\0' ? " in " : "",
                     topic, duration(a->failing_ms, time));
    }
    (void)snprintf(out + n, size - (size_t)n, ": %lld wait for another attempt, and it has %lld open dead letter%s",
                   (long long)a->retrying, (long long)a->dead_letters, plural(a->dead_letters));
}

static void describe_account(const struct service *s, const struct group_status *g, enum lag_alarm alarm, char *out,
                             size_t size)
{
    const struct group_account *a = &g->account;
    char time[WORDS_SIZE];

    switch (alarm) {
    case LAG_ALARM_FAILING:
        describe_failing(s, g, out, size);
        break;
    case LAG_ALARM_RETRIES_UNREAD:
        describe_wait(s, g->missing ? "does not exist, so nobody reads its retries" : "does not read its retries",
                      &a->unread_retries, out, size);
        break;
    case LAG_ALARM_RETRIES_STOPPED:
        describe_wait(s,
                      g->waits_for_transaction
                          ? "gets no retries or dead letters, because an open transaction holds back its failed records"
                          : "has failed records that are neither retried nor moved to a dead-letter topic",
                      &a->unmoved, out, size);
        break;
    case LAG_ALARM_TOPIC_UNREAD:
        describe_wait(s, "has consumers, but they no longer read one of its topics, probably for lack of permission",
                      &a->unread_topic, out, size);
        break;
    case LAG_ALARM_DROPPED:
        (void)snprintf(out, size, "dropped %lld %s record%s, because it has no dead-letter topic",
                       (long long)a->dropped, a->dropped > a->rejected ? "failed" : "rejected", plural(a->dropped));
        break;
    case LAG_ALARM_LETTERS_EXPIRING:
        (void)snprintf(out, size,
                       "has %lld open dead letter%s, and retention may delete the oldest from \"%.120s\" in %s",
                       (long long)a->dead_letters, plural(a->dead_letters), topic_name(s, &a->letter_topic),
                       duration(a->letter_loss_in_ms, time));
        break;
    default:
        (void)snprintf(out, size,
                       "lost %lld dead letter%s that had been neither redriven nor discarded before deletion",
                       (long long)a->lost_letters, plural(a->lost_letters));
        break;
    }
}

static void describe_stall(const struct service *s, const struct group_status *g, char *out, size_t size)
{
    const struct partition_status *p = &g->partitions[g->stalled];
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(s), &p->topic);
    char member[QUOTED_SIZE];
    char host[QUOTED_SIZE];
    char time[WORDS_SIZE];
    char where[2 * WORDS_SIZE] = "without a commit in";

    if (p->sample.committed) {
        (void)snprintf(where, sizeof where, "at offset %lld of", (long long)p->history.offset);
    }
    int n = snprintf(out, size, "has been stalled for %s %s %.80s/%d", duration(p->verdict.stalled_ms, time), where,
                     t != NULL ? t->name : "", p->partition);

    if (p->sample.offset > p->sample.end_offset) {
        (void)snprintf(out + n, size - (size_t)n, ": that is beyond the end, %lld, so reset it",
                       (long long)p->sample.end_offset);
        return;
    }
    if (p->history.failed_runs.count > 1) {
        (void)snprintf(out + n, size - (size_t)n, ": its members have left %u times without advancing it",
                       p->history.failed_runs.count);
        return;
    }
    if (p->history.rewinds.count > 1) {
        (void)snprintf(out + n, size - (size_t)n, ": its commits go back and forth, and do not pass offset %lld",
                       (long long)p->history.peak);
        return;
    }
    if (g->stalled_member == NULL || g->stalled_host == NULL) {
        (void)snprintf(out + n, size - (size_t)n, ", which is assigned to no member");
        return;
    }
    (void)snprintf(out + n, size - (size_t)n, ", which member %s on host %s reads",
                   log_quote(member, sizeof member, g->stalled_member->data),
                   log_quote(host, sizeof host, g->stalled_host->data + (g->stalled_host->data[0] == '/')));
}

/* Why a watched group is late in the partition where it is furthest behind. */
struct cause {
    const struct partition_status *at;
    const char *text;
    const char *fix;
};

static struct cause cause_of(const struct group_status *g)
{
    const struct partition_status *p = g->partitions;

    assert(g->n_partitions > 0);
    for (uint32_t i = 1; i < g->n_partitions; i++) {
        if (g->partitions[i].verdict.behind_ms > p->verdict.behind_ms) {
            p = &g->partitions[i];
        }
    }
    if (!p->sample.subscribed) {
        return (struct cause){p, "no member subscribes to",
                              "cairn group lag GROUP; start the topic's consumers, or if the group no longer needs it: "
                              "cairn group delete-offsets GROUP --topic TOPIC"};
    }
    if (p->sample.blocked) {
        return (struct cause){p, "an open transaction holds back", FIX_TRANSACTION};
    }
    if (!g->history.running) {
        return (struct cause){p, "no consumer is running to read", "cairn group lag GROUP; start its consumers"};
    }
    if (p->sample.held_by_key) {
        return (struct cause){p, "records wait behind a failed one in",
                              "cairn group describe GROUP; find the cause in the logs of its consumers"};
    }
    if (!p->sample.committed) {
        return (struct cause){p, "it has never committed in", "cairn group lag GROUP"};
    }
    return (struct cause){
        p, p->sample.one_short ? "it has not committed past the last record of" : "its oldest unread record is in",
        "cairn group lag GROUP"};
}

static void describe(const struct service *s, const struct group_status *g, enum lag_alarm alarm, char *out,
                     size_t size)
{
    const struct lag_verdict *v = &g->verdict;
    int64_t lost = v->lost - g->account.lost_letters;
    char behind[WORDS_SIZE];
    char other[WORDS_SIZE];
    struct cause cause;

    if ((g->account.uncounted >> alarm & 1) != 0) {
        (void)snprintf(out, size,
                       "may have lost %s, because their topic was purged while in use (%lld at the last count)",
                       alarm == LAG_ALARM_LOST ? "retries" : "open dead letters",
                       (long long)(alarm == LAG_ALARM_LOST ? lost : g->account.lost_letters));
        return;
    }
    (void)duration(v->behind_ms, behind);
    switch (alarm) {
    case LAG_ALARM_LOST:
        (void)snprintf(out, size, "lost %lld record%s%s that had not been committed before deletion%s", (long long)lost,
                       plural(lost), v->lost_at_least ? " or more" : "",
                       v->lost_at_least ? ", or were skipped after it" : "");
        break;
    case LAG_ALARM_AT_RISK:
        (void)snprintf(out, size, "is %s behind, and retention may delete unread records in %s", behind,
                       duration(v->loss_in_ms, other));
        break;
    case LAG_ALARM_STALLED:
        describe_stall(s, g, out, size);
        break;
    case LAG_ALARM_STOPPED:
        (void)snprintf(out, size, "has no members any more, and is %s behind", behind);
        break;
    case LAG_ALARM_FALLING_BEHIND:
        (void)snprintf(out, size, "reads more slowly than records arrive, and is %s behind", behind);
        break;
    case LAG_ALARM_MISSING:
        (void)snprintf(out, size, "has a lag objective, but neither members nor offsets");
        break;
    case LAG_ALARM_OBJECTIVE:
        cause = cause_of(g);
        (void)snprintf(out, size, "is %s behind, but its lag objective is %s: %s %.80s/%d", behind,
                       duration(g->objective_ms, other), cause.text, topic_name(s, &cause.at->topic),
                       cause.at->partition);
        break;
    default:
        describe_account(s, g, alarm, out, size);
        break;
    }
}

/* With GROUP in place of the group's name. */
static const char *fix_of(const struct group_status *g, enum lag_alarm alarm)
{
    if ((g->account.uncounted >> alarm & 1) != 0) {
        return g->missing ? "look for the records in the application's logs; then: cairn group retries GROUP off"
                          : "look for the records in the application's logs; then: cairn group lag GROUP --acknowledge";
    }
    switch (alarm) {
    case LAG_ALARM_AT_RISK:
    case LAG_ALARM_STOPPED:
        return g->verdict.status == LAG_STOPPED ? "cairn group lag GROUP; start its consumers, or if nobody needs the "
                                                  "group: cairn group delete GROUP"
                                                : "cairn group lag GROUP";
    case LAG_ALARM_MISSING:
        return "start its consumers, or if nobody needs it: cairn config alter group.GROUP.lag.objective.seconds=";
    case LAG_ALARM_OBJECTIVE:
        return cause_of(g).fix;
    case LAG_ALARM_FAILING:
        return "cairn group describe GROUP; find the cause in the logs of its consumers";
    case LAG_ALARM_RETRIES_UNREAD:
        return "run consumers that subscribe to GROUP.retry, and have the permission Read on it";
    case LAG_ALARM_RETRIES_STOPPED:
        return g->waits_for_transaction
                   ? FIX_TRANSACTION
                   : "cairn group retries GROUP on; if they still wait, this says why: cairn group describe GROUP";
    case LAG_ALARM_TOPIC_UNREAD:
        return "allow its consumers to read the topic, and revoke deny rules";
    case LAG_ALARM_DROPPED:
        return "to keep further ones: cairn group retries GROUP on; to clear the count: cairn group lag GROUP "
               "--acknowledge";
    case LAG_ALARM_LETTERS_EXPIRING:
        return "cairn dead list GROUP; then redrive or discard them, or raise the topic's retention.ms";
    case LAG_ALARM_LETTERS_LOST:
        return "clear the count with cairn group lag GROUP --acknowledge";
    default:
        return "cairn group lag GROUP";
    }
}

static const char *name_in_fix(const char *fix, const char *group, char out[2 * ERRMSG_SIZE])
{
    const char *name = remedy_name(group, "NAME");
    int n = 0;

    for (const char *at = strstr(fix, "GROUP"); at != NULL; at = strstr(fix, "GROUP")) {
        n += snprintf(out + n, 2 * ERRMSG_SIZE - (size_t)n, "%.*s%s", (int)(at - fix), fix, name);
        fix = at + strlen("GROUP");
    }
    (void)snprintf(out + n, 2 * ERRMSG_SIZE - (size_t)n, "%s", fix);
    return out;
}

static const char *kind_of(const struct group_status *g)
{
    return g->share ? "Share" : "Consumer";
}

static unsigned findings_of(const struct lag_verdict *v, enum check_severity severity)
{
    return severity == CHECK_NOTE ? v->notes & ~v->alarms : v->alarms;
}

static void report(struct check *c, const struct group_status *g, enum lag_alarm alarm, enum check_severity severity)
{
    struct check_finding *f;
    char quoted[QUOTED_SIZE];
    char text[2 * ERRMSG_SIZE];
    char general[REMEDY_SIZE];
    char specific[REMEDY_SIZE];
    const char *fix = group_remedy(c->service, g, alarm, name_in_fix(fix_of(g, alarm), g->name, general), specific);

    describe(c->service, g, alarm, text, sizeof text);
    f = check_add(c, severity, lag_alarm_codes[alarm], fix, "%s group %s %s", kind_of(g),
                  log_quote(quoted, sizeof quoted, g->name), text);
    for (const struct partition_status *p = g->partitions; p != NULL && p < g->partitions + g->n_partitions; p++) {
        const struct metadata_partition *at = metadata_topic_partition(
            metadata_fsm_topic(service_metadata(c->service), &p->topic), (uint32_t)p->partition);

        if (at != NULL && (findings_of(&p->verdict, severity) >> alarm & 1) != 0) {
            check_concerns(f, at);
        }
    }
}

static void report_letters(struct check *c, const struct group_status *g)
{
    const struct group_account *a = &g->account;
    char quoted[QUOTED_SIZE];
    char fix[2 * ERRMSG_SIZE];
    char time[WORDS_SIZE];

    check_add(c, CHECK_NOTE, "group_dead_letters",
              name_in_fix("cairn dead list GROUP; then redrive or discard them", g->name, fix),
              "%s group %s has %lld open dead letter%s; the oldest is %s old", kind_of(g),
              log_quote(quoted, sizeof quoted, g->name), (long long)a->dead_letters, plural(a->dead_letters),
              duration(MAX(a->letter_age_ms, 0), time));
}

static void report_unknown_retries(struct check *c, const struct group_status *g)
{
    char quoted[QUOTED_SIZE];
    char fix[2 * ERRMSG_SIZE];

    check_add(c, CHECK_NOTE, lag_alarm_codes[LAG_ALARM_RETRIES_UNREAD],
              name_in_fix("if it had finished them: cairn group retries GROUP off", g->name, fix),
              "Consumer group %s does not exist, and it is not known whether it had read the %lld record%s in its "
              "retry topic",
              log_quote(quoted, sizeof quoted, g->name), (long long)g->unknown_retries, plural(g->unknown_retries));
}

/* The groups with one finding. */
struct ranking {
    uint32_t count;
    struct ranked {
        const struct group_status *group;
        int64_t weight;
    } worst[NAMED_MAX]; /* in descending order */
};

static void rank(struct ranking *r, const struct group_status *g, int64_t weight)
{
    uint32_t at = MIN(r->count, NAMED_MAX);

    for (; at > 0 && r->worst[at - 1].weight < weight; at--) {
        if (at < NAMED_MAX) {
            r->worst[at] = r->worst[at - 1];
        }
    }
    if (at < NAMED_MAX) {
        r->worst[at] = (struct ranked){g, weight};
    }
    r->count++;
}

static int64_t weight_of(const struct group_status *g, enum lag_alarm alarm)
{
    const struct group_account *a = &g->account;

    switch (alarm) {
    case LAG_ALARM_LOST:
        return g->verdict.lost - a->lost_letters;
    case LAG_ALARM_AT_RISK:
        return -g->verdict.loss_in_ms;
    case LAG_ALARM_FAILING:
        return a->retrying + a->dead_letters;
    case LAG_ALARM_RETRIES_UNREAD:
        return a->unread_retries.records;
    case LAG_ALARM_RETRIES_STOPPED:
        return a->unmoved.records;
    case LAG_ALARM_TOPIC_UNREAD:
        return a->unread_topic.records;
    case LAG_ALARM_DROPPED:
        return a->dropped;
    case LAG_ALARM_LETTERS_EXPIRING:
        return -a->letter_loss_in_ms;
    case LAG_ALARM_LETTERS_LOST:
        return a->lost_letters;
    default:
        return g->verdict.behind_ms;
    }
}

static void check_alarms(struct check *c, enum check_severity severity)
{
    const struct service *s = c->service;
    struct ranking rankings[LAG_ALARM_COUNT] = {0};

    for (const struct group_status *g = service_next_group_status(s, NULL); g != NULL;
         g = service_next_group_status(s, g)) {
        unsigned alarms = findings_of(&g->verdict, severity);

        if (alarms == 0 || service_group_is_muted(s, g->name)) {
            continue;
        }
        for (enum lag_alarm alarm = 0; alarm < LAG_ALARM_COUNT; alarm++) {
            if ((alarms >> alarm & 1) != 0) {
                rank(&rankings[alarm], g, weight_of(g, alarm));
            }
        }
    }
    for (enum lag_alarm alarm = 0; alarm < LAG_ALARM_COUNT; alarm++) {
        const struct ranking *r = &rankings[alarm];

        for (uint32_t i = 0; i < MIN(r->count, NAMED_MAX); i++) {
            report(c, r->worst[i].group, alarm, severity);
        }
        if (r->count > NAMED_MAX) {
            check_add(c, severity, lag_alarm_codes[alarm],
                      severity == CHECK_NOTE ? "cairn group list" : "see the metric cairn_group_alarm for their names",
                      "Node %u coordinates %u more consumer groups with the finding %s", service_self(s),
                      r->count - NAMED_MAX, lag_alarm_codes[alarm]);
        }
    }
}

static void check_notes(struct check *c)
{
    const struct service *s = c->service;
    struct ranking letters = {0};
    struct ranking unknown = {0};

    for (const struct group_status *g = service_next_group_status(s, NULL); g != NULL;
         g = service_next_group_status(s, g)) {
        bool has_letters = g->account.dead_letters > g->account.letters_on_standby &&
                           ((g->verdict.alarms | g->verdict.notes) >> LAG_ALARM_LETTERS_EXPIRING & 1) == 0;

        if (!(has_letters || g->unknown_retries > 0) || service_group_is_muted(s, g->name)) {
            continue;
        }
        if (has_letters) {
            rank(&letters, g, g->account.dead_letters);
        }
        if (g->unknown_retries > 0) {
            rank(&unknown, g, g->unknown_retries);
        }
    }
    for (uint32_t i = 0; i < MIN(unknown.count, NAMED_MAX); i++) {
        report_unknown_retries(c, unknown.worst[i].group);
    }
    for (uint32_t i = 0; i < MIN(letters.count, NAMED_MAX); i++) {
        report_letters(c, letters.worst[i].group);
    }
    if (letters.count > NAMED_MAX) {
        check_add(c, CHECK_NOTE, "group_dead_letters", "see the metric cairn_group_account_records for their names",
                  "Node %u coordinates %u more consumer groups with open dead letters", service_self(s),
                  letters.count - NAMED_MAX);
    }
}

/* Such a group pages nobody, and nothing reminds its team of that. */
static void check_mutes(struct check *c)
{
    const struct service *s = c->service;
    struct ranking muted = {0};
    char quoted[QUOTED_SIZE];
    char fix[2 * ERRMSG_SIZE];

    for (const struct group_status *g = service_next_group_status(s, NULL); g != NULL;
         g = service_next_group_status(s, g)) {
        if (g->objective_ms > 0 && service_group_muted_until_ms(s, g->name) == LAG_MUTED_FOREVER) {
            rank(&muted, g, g->verdict.behind_ms);
        }
    }
    for (uint32_t i = 0; i < MIN(muted.count, NAMED_MAX); i++) {
        const struct group_status *g = muted.worst[i].group;

        check_add(c, CHECK_NOTE, "group_muted",
                  name_in_fix("cairn config alter group.GROUP.lag.muted=false, or give the mute an end, such as 2h",
                              g->name, fix),
                  "%s group %s has a lag objective, but is muted without an end, so it raises no alert", kind_of(g),
                  log_quote(quoted, sizeof quoted, g->name));
    }
    if (muted.count > NAMED_MAX) {
        check_add(c, CHECK_NOTE, "group_muted", "cairn group list",
                  "Node %u coordinates %u more watched groups that are muted without an end", service_self(s),
                  muted.count - NAMED_MAX);
    }
}

void check_groups(struct check *c)
{
    check_alarms(c, CHECK_WARNING);
    check_alarms(c, CHECK_NOTE);
    check_notes(c);
    check_mutes(c);
}
