/* A node's review says whether a change deletes records. This file has the partitions' leaders count them, and asks
 * for the confirmation. */
#include "client/cli/apply/config_loss.h"

#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/cli/apply/plan.h"
#include "client/cli/output/json.h"
#include "client/cli/topics/topic_configs.h"
#include "client/src/admin_call.h"
#include "proto/base/units.h"

struct count {
    const ConfigLoss *loss;
    json_int_t records;
    json_int_t bytes;
    bool has_records; /* the topic, now */
    const char *why;  /* some partition is missing from them; NULL: none is */
};

/* @topic "": none. @count NULL: there is none. */
static void add_loss(json_t *losses, const char *topic, const char *text, const struct count *count, bool destructive)
{
    json_t *records = count != NULL ? json_integer(count->records) : json_null();
    json_t *bytes = count != NULL ? json_integer(count->bytes) : json_null();
    json_t *loss =
        json_pack("{s:s?, s:o, s:o, s:b, s:b}", "topic", topic[0] != '\0' ? topic : NULL, "records", records, "bytes",
                  bytes, "counted", count != NULL && count->why == NULL, "destructive", destructive);

    json_text_set(loss, "text", text);
    json_array_append_new(losses, loss);
}

const char *config_loss_unknown(const char *topic, const char *why)
{
    return apply_format("cannot tell whether this change deletes records%s%s: %s", topic[0] != '\0' ? " of topic " : "",
                        topic, why);
}

static void add_unknown(json_t *losses, const char *topic, const char *why)
{
    add_loss(losses, topic, config_loss_unknown(topic, why), NULL, true);
}

static void count_partitions(const Cairn__Native__TopicInfo *t, struct count *c)
{
    for (size_t i = 0; i < t->n_partitions; i++) {
        const Cairn__Native__KeptRecords *kept = t->partitions[i]->kept;

        if (kept == NULL) {
            c->why = apply_format("the leader of partition %u has not answered", t->partitions[i]->partition);
            continue;
        }
        c->has_records |= kept->log_start < kept->high_watermark;
        if (c->loss->retention_bytes >= 0) {
            int64_t bytes = kept->tiered != NULL ? kept->tiered->total_bytes : kept->bytes;
            c->bytes += MAX(0, bytes - c->loss->retention_bytes);
        }
    }
    if (t->preview != NULL) {
        c->records = t->preview->records;
    } else if (c->has_records) {
        c->why = "the node runs an older release";
    }
}

static void count_topic(struct cli *cli, const char *topic, struct count *c)
{
    Cairn__Native__DescribeTopicRequest m = CAIRN__NATIVE__DESCRIBE_TOPIC_REQUEST__INIT;
    Cairn__Native__DescribeTopicResponse *response = NULL;
    struct cairn_error error;

    m.name = admin_borrow(topic);
    m.long_answer = true;
    m.preview = true;
    m.retention_ms = c->loss->retention_ms;
    m.retention_bytes = c->loss->retention_bytes;
    m.tiered = c->loss->tiered;
    m.by_timestamp = c->loss->by_timestamp;
    if (cli_left_ms(cli) <= 1) {
        c->why = "counting needs a longer --timeout";
    } else if (admin_ask(cli->client, &m, cli_left_ms(cli), "count records", (void *)&response, &error) != 0) {
        c->why = apply_format("%s", error.text);
    } else if (response->topic == NULL || response->topic->error != 0) {
        c->why = "the node cannot describe the topic";
    } else {
        count_partitions(response->topic, c);
    }
    message_free(response);
}

static const char *amount_text(json_int_t records)
{
    return apply_format("%lld record%s", (long long)records, records == 1 ? "" : "s");
}

/* Adds @loss, with its count appended to @text. Returns whether anything may be lost now. */
static bool add_counted(struct cli *cli, const ConfigLoss *loss, const char *text, json_t *losses)
{
    struct count c = {.loss = loss};

    count_topic(cli, loss->topic, &c);
    bool destructive = loss->even_if_empty || (loss->deletes && (c.records > 0 || c.why != NULL)) ||
                       (loss->compacts && (c.has_records || c.why != NULL));
    if (c.why == NULL && (loss->compacts || loss->compacts_sooner)) {
        c.why = "what compaction removes cannot be counted";
    }
    const char *amount = amount_text(c.records);
    if (c.why == NULL) {
        text = apply_format("%s (%s%s now)", text, c.records > 0 ? "up to " : "", amount);
    } else {
        text = apply_format("%s. The count is incomplete (%s so far): %s", text, amount, c.why);
    }
    add_loss(losses, loss->topic, text, &c, destructive);
    return destructive;
}

static bool concerns_records(const ConfigLoss *loss)
{
    return loss->deletes || loss->compacts || loss->compacts_sooner;
}

/* @loss may be NULL. */
static void add_reviewed(struct cli *cli, const ConfigLoss *loss, json_t *losses)
{
    if (loss == NULL) {
        return;
    }
    const char *where = loss->topic[0] != '\0' ? apply_format("topic %s: ", loss->topic) : "";
    const char *text = apply_format("%sthis change %s", where, loss->text);
    if (loss->unknown[0] != '\0') {
        add_loss(losses, loss->topic, config_loss_unknown(loss->topic, loss->unknown), NULL, loss->even_if_empty);
    } else if (concerns_records(loss)) {
        (void)add_counted(cli, loss, text, losses);
    } else if (loss->topic[0] != '\0') { /* it moves keys, or discards deduplication ids */
        add_loss(losses, loss->topic, text, &(struct count){}, loss->even_if_empty);
    } else {
        add_loss(losses, loss->topic, text, NULL, loss->even_if_empty);
    }
}

void loss_count(struct plan *p, json_t *change, const ConfigLoss *loss)
{
    if (p->done == NULL && loss != NULL && concerns_records(loss)) {
        json_t *losses = apply_keep_json(json_array());
        const char *all = member_text(change, "data_loss"); /* the change may also add partitions */
        bool destructive = add_counted(p->live.cli, loss, all, losses);
        p->n_harmless += !destructive && text_is(all, loss->text);
        json_object_set(change, "loss", json_array_get(losses, 0));
    }
}

/* @value as a node stores it. */
static const char *plain_value(const struct cairn_setting *change)
{
    char number[UNITS_NUMBER_SIZE];

    return units_setting(change->name, change->value, number) ? apply_format("%s", number) : change->value;
}

json_t *config_loss_find(struct cli *cli, const char *topic, const struct cairn_setting *changes, size_t n)
{
    uint32_t timeout_ms = cli->timeout_ms;
    uint64_t deadline_ns = cli->deadline_ns;
    json_t *losses = json_array();
    bool may_lose = false;
    bool may_warn = false;
    const char *why;
    Topic plain = {0};

    for (const struct cairn_setting *c = changes; c < changes + n; c++) {
        topic_set_config(&plain, c->name, plain_value(c));
        may_lose |= loss_depends_on(c->name);
        may_warn |= warning_of_config(c->name, plain_value(c)) != NULL;
    }
    if (!may_lose && !may_warn) { /* a trial is a record in the audit log */
        apply_release();
        return losses;
    }
    cli->timeout_ms = timeout_ms / 3 + 1;
    const ChangeReview *review = live_review(cli, topic, plain, &why);
    cli->timeout_ms = review != NULL ? timeout_ms / 2 + 1 : cli->timeout_ms;
    cli_answered(cli);
    cli_limit(0);
    cli_warn_review(review, changes, n);
    for (size_t i = 0; review != NULL && i < review->n_losses; i++) {
        add_reviewed(cli, review->losses[i], losses);
    }
    if (review == NULL && may_lose) {
        add_unknown(losses, topic != NULL ? topic : "", why);
    }
    cli->timeout_ms = timeout_ms;
    cli_answered(cli);
    if (review == NULL) { /* without a cluster, the command ends after one --timeout */
        cli->deadline_ns = deadline_ns;
    }
    apply_release();
    return losses;
}

static void review_mirrored(const struct arg_list *keys, bool local, json_t *losses)
{
    for (size_t i = 0; i < keys->count; i++) {
        for (char *rest = apply_format("%s", keys->items[i]); rest != NULL;) {
            const char *key = strsep(&rest, ",");
            if (local && text_listed("retention.ms retention.bytes", key)) {
                add_unknown(losses, "", apply_format("the mirrored topics apply their own %s at once", key));
            } else if (!local && loss_depends_on(key)) {
                const char *why = apply_format("the mirrored topics get the source's %s", key);
                add_loss(losses, "", config_loss_unknown("", why), NULL, loss_rule_of(key) != LOSS_COMPACTS_SOONER);
            }
        }
    }
}

json_t *config_loss_of_mirror(const struct arg_list *copied, const struct arg_list *local)
{
    json_t *losses = json_array();

    review_mirrored(copied, false, losses);
    review_mirrored(local, true, losses);
    apply_release();
    return losses;
}

void config_loss_warn(const json_t *losses)
{
    json_int_t records = 0;
    size_t uncounted = 0;
    size_t n = json_array_size(losses);

    for (size_t i = 0; i < n; i++) {
        const json_t *loss = json_array_get(losses, i);
        if (i < CLI_REPEATED_LINES_MAX) {
            (void)fprintf(stderr, "cairn: warning: %s\n", escaped(member_text(loss, "text")));
        }
        records += json_integer_value(json_object_get(loss, "records"));
        uncounted += !json_is_true(json_object_get(loss, "counted"));
    }
    if (n > 1 && (n > uncounted || n > CLI_REPEATED_LINES_MAX)) {
        (void)fprintf(stderr, "cairn: warning: %zu warnings in all%s: up to %s now%s\n", n,
                      n > CLI_REPEATED_LINES_MAX ? ", which --dry-run --json lists" : "", amount_text(records),
                      uncounted > 0 ? ", plus what was not counted" : "");
        apply_release();
    }
}

bool config_loss_needs_confirmation(const struct cli *cli, const json_t *losses)
{
    bool always_asks = cli->profile_confirm && isatty(STDIN_FILENO) && cli->terminal_err;

    for (size_t i = 0; i < json_array_size(losses); i++) {
        const json_t *loss = json_array_get(losses, i);
        bool keeps_records =
            json_is_true(json_object_get(loss, "counted")) && json_integer_value(json_object_get(loss, "records")) == 0;

        if (json_is_true(json_object_get(loss, "destructive")) && (always_asks || !keeps_records)) {
            return true;
        }
    }
    return false;
}

int config_loss_confirm(struct cli *cli, bool yes, json_t *losses)
{
    if (yes || !config_loss_needs_confirmation(cli, losses)) {
        return EXIT_OK;
    }
    config_loss_warn(losses);
    (void)json_array_clear(losses);
    return cli_confirm(cli, false, "Change the configs?");
}
