/* Share groups whose locks keep expiring, and groups whose topics for failed records cannot be used, or are
 * read by the group itself. */
#include <stdio.h>
#include <sys/param.h>

#include "node/service/consumer/lag_status.h"
#include "node/service/health/group_remedy.h"
#include "node/service/health/service_check.h"
#include "node/service/queue/service_queue.h"
#include "node/service/service_internal.h"
#include "node/shard/queue/queue_op.h"

static void report_expiring(struct check *c, const struct queue_expiring *e)
{
    const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(c->service), e->raft_group);
    int64_t longest_ms = cluster_config_rows[CLUSTER_CONFIG_QUEUE_LOCK_MS].rule.max;
    char quoted[ERRMSG_SIZE];
    char fix[2 * ERRMSG_SIZE];
    /* Clients choose the name, and operators paste the command into a shell. */
    bool plain_name = metadata_check_topic_name(e->group, quoted) == 0;

    snprintf(fix, sizeof fix, "cairn config alter group.%s.share.record.lock.duration.ms=%lld",
             plain_name ? e->group : "NAME", (long long)MIN(4 * (int64_t)e->lock_ms, longest_ms));
    if (p != NULL) {
        check_concerns(check_add(c, CHECK_WARNING, "share_locks_expire", fix,
                                 "Record locks of share group %s keep expiring: connected members do not acknowledge "
                                 "within %u ms, so records are processed repeatedly",
                                 log_quote(quoted, sizeof quoted, e->group), e->lock_ms),
                       p);
    }
}

static void check_subscriptions(struct check *c)
{
    const struct service *s = c->service;
    char quoted[ERRMSG_SIZE];

    for (const struct group_status *g = service_next_group_status(s, NULL); g != NULL;
         g = service_next_group_status(s, g)) {
        const struct metadata_topic *t = metadata_fsm_topic(service_metadata(s), &g->own_failures);
        if (t != NULL && !service_group_is_muted(s, g->name)) {
            check_add(c, CHECK_WARNING, "group_reads_own_failures",
                      "remove the topic from the subscription, or narrow its pattern",
                      "The group %s processes its failed records twice, because it subscribes to \"%.120s\"",
                      log_quote(quoted, sizeof quoted, g->name), t->name);
        }
    }
}

void check_queues(struct check *c)
{
    check_subscriptions(c);
    for (uint32_t i = 0; i < c->survey->n_shards; i++) {
        const struct survey_shard *shard = &c->survey->shards[i];
        for (uint32_t k = 0; k < shard->n_expiring; k++) {
            report_expiring(c, &shard->expiring[k]);
        }
    }
}

static void report_if_unusable(struct check *c, const struct queue_rules *rules, const struct queue_topic *topic)
{
    char general[REMEDY_SIZE];
    char specific[REMEDY_SIZE];

    if (topic->name[0] == '\0' || queue_usable_topic(service_metadata(c->service), topic->name) != NULL) {
        return;
    }
    bool exists = metadata_fsm_topic_named(service_metadata(c->service), topic->name) != NULL;
    /* Such a topic acknowledges failed records that nothing reads. In the other cases, records wait or are refused. */
    bool accepts_records = exists && topic == &rules->failed;

    (void)snprintf(general, sizeof general, "cairn group retries %s on", remedy_name(rules->group, "NAME"));
    const char *fix = retry_topic_remedy(c->service, topic->name, general, specific);
    check_add(c, accepts_records ? CHECK_WARNING : CHECK_NOTE, "retry_topic_unusable", fix,
              "Topic \"%.120s\" is needed for retries, but %s", topic->name,
              exists ? "does not have errors.deadletterqueue.group.enable=true" : "does not exist");
}

void check_retry_topics(struct check *c)
{
    const struct queue_book *book = service_queue_book(c->service);

    for (uint32_t i = 0; book != NULL && i < book->n; i++) {
        const struct queue_rules *rules = book->rules[i];

        for (uint32_t k = 0; k < rules->n_external; k++) {
            if (rules->external[k].n == 0) {
                check_add(c, CHECK_NOTE, "retry_topic_unusable",
                          "create it, or correct errors.deadletterqueue.external.topics",
                          "Topic \"%.120s\" is declared for dead letters, but does not exist", rules->external[k].name);
            }
        }
        if (rules->retries) {
            report_if_unusable(c, rules, &rules->failed);
            report_if_unusable(c, rules, &rules->retry);
            report_if_unusable(c, rules, &rules->dead);
        }
    }
}
