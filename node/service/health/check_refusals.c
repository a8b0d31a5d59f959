/* Producers whose records a topic refuses. librdkafka shows them only the error code, so the node reports the reason.
 */
#include <stdio.h>
#include <string.h>

#include "node/fsm/schedule/schedule_record.h"
#include "node/service/health/health_internal.h"
#include "node/service/health/service_check.h"

#define REPORTED_MS 300000
#define LOG_PAUSE_MS 1000              /* between two lines about a client */
#define SCHEMA_FAULT " of the batch: " /* in the text of schema/service_validate.c */

static const char *const partitioner_fixes[ONCE_PARTITIONERS] = {
    [ONCE_MURMUR2] = "in that producer, set partitioner=murmur2 (librdkafka, confluent-kafka), or use the default "
                     "partitioner (Java, franz-go, kafka-python)",
    [ONCE_CRC32] = "in that producer, set partitioner=consistent_random (librdkafka, confluent-kafka), or partition by "
                   "the CRC-32 of the key",
    [ONCE_FNV1A] = "in that producer, set partitioner=fnv1a (librdkafka, confluent-kafka), or use the default "
                   "partitioner (Sarama)",
};

static bool is_same(const struct refusal *a, const struct refusal *b)
{
    return uuid_equal(&a->topic_id, &b->topic_id) && a->wrong_partition == b->wrong_partition &&
           a->too_large == b->too_large && strcmp(a->sender.client, b->sender.client) == 0 &&
           strcmp(a->sender.address, b->sender.address) == 0;
}

static void note_refusal(struct refusal table[REFUSALS_MAX], struct refusal refusal)
{
    struct refusal *place = table;
    char *port = strrchr(refusal.sender.address, ':');

    if (port != NULL) {
        *port = '\0'; /* so all nodes report the same text, and it is shown once */
    }
    for (struct refusal *r = table; r < table + REFUSALS_MAX; r++) {
        if (is_same(r, &refusal)) {
            place = r;
            break;
        }
        if (r->until_ms < place->until_ms) {
            place = r;
        }
    }
    *place = refusal;
}

/* Without the details, which can quote a record, and differ from node to node. Only the producer gets them. */
static const char *cause_of(const struct produce_refusal *r, char out[ERRMSG_SIZE])
{
    const char *details = strstr(r->text, SCHEDULE_DETAILS);

    if (r->text[0] == '\0') {
        return err_text(r->error);
    }
    if (strstr(r->text, SCHEMA_FAULT) != NULL) {
        return "a record does not match its schema; the producer's error has the details";
    }
    (void)snprintf(out, ERRMSG_SIZE, "%.*s", details != NULL ? (int)(details - r->text) : ERRMSG_SIZE - 1, r->text);
    return out;
}

static void report_sender(struct service *s, const struct produce_refusal *r, const char *event)
{
    const struct metadata_topic *t = s->ending ? NULL : metadata_fsm_topic(service_metadata(s), &r->topic_id);
    struct health_feature *h = s->health;
    uint64_t *next_ms = &h->refusal_logged_ms[r->client % (sizeof h->refusal_logged_ms / sizeof *next_ms)];
    const struct produce_sender *sender = &r->sender;

    if (t == NULL) {
        return;
    }
    struct refusal refusal = {t->id, *sender, r->wrong_partition, r->too_large, env_now_ms(s->env) + REPORTED_MS, ""};
    char cause[ERRMSG_SIZE];

    (void)log_quote(refusal.reason, sizeof refusal.reason, cause_of(r, cause));
    note_refusal(h->refusals, refusal);
    if (env_now_ms(s->env) >= *next_ms) {
        *next_ms = env_now_ms(s->env) + LOG_PAUSE_MS;
        log_event(s->env->logger, LOG_WARN, event, "topic=%s partition=%u client=%s address=%s text=%s", t->name,
                  r->partition, sender->client, sender->address, refusal.reason);
    }
}

void service_report_batch_sender(struct service *s, const struct produce_refusal *r)
{
    report_sender(s, r, r->too_large ? "large_batch_refused" : "once_record_refused");
}

/* Only what the producer or an operator must correct. A change of the leader, for example, passes by itself. */
void service_report_schedule_sender(struct service *s, const struct produce_refusal *r)
{
    int error = r->error;

    if (error == ERR_INVALID_RECORD || error == ERR_INVALID_TIMESTAMP || error == ERR_BATCH_TOO_BIG ||
        error == ERR_QUEUE_FULL || service_is_refusal(error)) {
        report_sender(s, r, "schedule_record_refused");
    }
}

void service_report_old_client(struct service *s, const struct service_context *ctx, const char *what)
{
    struct refusal refusal = {.until_ms = env_now_ms(s->env) + REPORTED_MS};

    if (s->hub == NULL && !s->ending) {
        (void)log_quote(refusal.sender.client, sizeof refusal.sender.client, ctx->client);
        (void)snprintf(refusal.sender.address, sizeof refusal.sender.address, "%s", ctx->address);
        (void)snprintf(refusal.reason, sizeof refusal.reason, "%s", what);
        note_refusal(s->health->old_clients, refusal);
    }
}

/* The reason can name the target. */
static void report_schedule(struct check *c, const struct refusal *r, const struct metadata_topic *t)
{
    bool sees_reason = service_may(c->service, c->survey->ctx, ACL_READ, ACL_TOPIC, t->name);

    check_add(c, CHECK_WARNING, "schedule_records_refused", "remove the cause, and send the refused records again",
              "Schedule topic \"%.100s\" refuses batches of client %s at %s: %s", t->name, r->sender.client,
              r->sender.address, sees_reason ? r->reason : "to see the reason, you need permission to read the topic");
}

static void report_once(struct check *c, const struct refusal *r, const struct metadata_topic *t)
{
    const struct once_rule *rule = &t->rules.once;
    char fix[ERRMSG_SIZE] = "in that producer, give each record a key";

    if (r->wrong_partition) {
        check_add(c, CHECK_WARNING, "once_records_refused", partitioner_fixes[rule->partitioner],
                  "Topic \"%s\" refuses batches of client %s at %s: it does not partition keys by %s, as once.by needs",
                  t->name, r->sender.client, r->sender.address, once_partitioner_names[rule->partitioner]);
        return;
    }
    if (rule->header[0] != '\0') {
        snprintf(fix, sizeof fix, "in that producer, give each record a key and exactly one header \"%s\"",
                 rule->header);
    }
    check_add(c, CHECK_WARNING, "once_records_refused", fix,
              "Topic \"%s\" refuses batches of client %s at %s: records lack the key or header that once.by needs",
              t->name, r->sender.client, r->sender.address);
}

void check_refusals(struct check *c)
{
    const struct service *s = c->service;

    /* A note, because anybody who can connect can cause it. */
    for (const struct refusal *r = s->health->old_clients; r < s->health->old_clients + REFUSALS_MAX; r++) {
        if (env_now_ms(s->env) < r->until_ms) {
            check_add(c, CHECK_NOTE, "client_too_old",
                      "upgrade that client, or set its Kafka version to 2.1 or later (Telegraf: kafka_version)",
                      "Client %s at %s is refused because it is too old: it uses %s", r->sender.client,
                      r->sender.address, r->reason);
        }
    }
    for (const struct refusal *r = s->health->refusals; r < s->health->refusals + REFUSALS_MAX; r++) {
        const struct metadata_topic *t = metadata_fsm_topic(service_metadata(s), &r->topic_id);
        if (t == NULL || env_now_ms(s->env) >= r->until_ms) {
            continue;
        }
        if (r->too_large) {
            check_add(c, CHECK_WARNING, "large_batches_refused", "in that producer, limit batches to 16 MiB",
                      "Topic \"%s\" refuses batches of client %s at %s: they fit its max.message.bytes, but exceed "
                      "Cairn's limit of 16 MiB",
                      t->name, r->sender.client, r->sender.address);
        } else if (t->rules.schedule.enabled) {
            report_schedule(c, r, t);
        } else if (t->rules.once.window_ms != 0) {
            report_once(c, r, t);
        }
    }
}
