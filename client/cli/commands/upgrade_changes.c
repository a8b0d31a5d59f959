#include "client/cli/commands/upgrade_changes.h"

#include "client/cli/apply/live.h"
#include "client/cli/mirror/mirrors.h"
#include "proto/api/mirror_merge.h"
#include "proto/native/erase.pb-c.h"

#define RELEASE_CLUSTER_VERSION 15 /* of release 0.9.0 */
#define INTERNAL_REPLICAS 3        /* that internal topics get from then on */
#define INCOMPLETE "the list of changes may be incomplete: "

struct found {
    struct item *names;
    struct item *commands; /* that keep the old behavior */
};

static bool answered(int rv, const struct cairn_error *error)
{
    if (rv != 0) {
        cli_warnf(INCOMPLETE "%s", error->text);
    }
    cli_limit(0); /* each call has its own time limit */
    return rv == 0;
}

static void add(struct item **set, const char *text)
{
    if (item_find(*set, text) == NULL) {
        item_add(set, apply_format("%s", text), NULL);
    }
}

/* The name of a topic needs no quotes, but it may look like an option. */
static void add_topic(struct found *f, const char *name, const char *options)
{
    add(&f->names, name);
    add(&f->commands, name[0] == '-' ? apply_format("cairn topic alter %s -- %s", options, name)
                                     : apply_format("cairn topic alter %s %s", name, options));
}

/* NULL: it is not set. */
static const char *cluster_value(const struct live *l, const char *key)
{
    const struct live_config *config = item_value(l->configs, key);

    return config != NULL && config->value[0] != '\0' ? config->value : NULL;
}

static const char *group_value(const struct live *l, const char *group, const char *key)
{
    return cluster_value(l, apply_format("group.%s.%s", group, key));
}

/* Only the nodes know which ports require logins, and they say it by refusing to finalize. */
static void find_users_without_acls(struct live *l, struct found *f)
{
    struct cairn_upgrade_preview *preview = NULL;
    struct cairn_access *missing = NULL;
    struct cairn_error error;

    if (cluster_value(l, "authorization") != NULL) {
        return;
    }
    int rv = cairn_admin_preview_upgrade(l->cli->client, l->cli->timeout_ms, &preview, &error);
    cairn_upgrade_preview_free(preview);
    if (rv == CAIRN_ERR_REFUSED) {
        add(&f->commands, "cairn config alter authorization=off");
        rv = cairn_admin_missing_acls(l->cli->client, l->cli->timeout_ms, &missing, &error);
    }
    if (answered(rv, &error) && missing != NULL) {
        for (size_t i = 0; i < missing->acl_count; i++) {
            add(&f->names, missing->acls[i].user);
        }
        cairn_access_free(missing);
    }
}

/* Deduplicating topics, schedule topics and their targets have always used it: see schedule_partitioner_of(). */
static void find_unused_partitioners(struct live *l, struct found *f)
{
    item_for_each (item, l->topics) {
        const Topic *t = item->value;
        const char *hash = topic_config(t, "once.partitioner");
        bool is_used = topic_config(t, "once.by") != NULL || topic_config(t, "schedule.target") != NULL;

        if (hash == NULL || text_is(hash, "murmur2") || t->partitions == 1 || t->mirrored) {
            continue;
        }
        item_for_each (other, l->topics) {
            is_used |= text_is(topic_config(other->value, "schedule.target"), t->name);
        }
        if (!is_used) {
            add_topic(f, t->name, "--config once.partitioner=murmur2 --yes");
        }
    }
}

static void find_deleted_topics(struct live *l, struct found *f)
{
    Cairn__Native__EraseRequest request = CAIRN__NATIVE__ERASE_REQUEST__INIT;
    Cairn__Native__EraseResponse *status = NULL;
    struct cairn_error error;

    if (cluster_value(l, "erase.deadline.ms") != NULL) {
        return;
    }
    f->names = live_deleted_topics(l);
    request.dry_run = true; /* the status then lists a copy if any topic was ever purged */
    int rv = admin_ask(l->cli->client, &request, l->cli->timeout_ms, "describe erasure", (void *)&status, &error);
    if ((answered(rv, &error) && status->n_copies > 0) || f->names != NULL) {
        add(&f->commands, "cairn config alter erase.deadline.ms=0");
    }
    message_free(status);
}

static void find_small_internal_topics(struct live *l, struct found *f)
{
    struct cairn_survey *s = NULL;
    struct cairn_error error;

    int rv = cairn_admin_survey(l->cli->client, CAIRN_SURVEY_PARTITIONS, l->cli->timeout_ms, &s, &error);
    if (!answered(rv, &error)) {
        return;
    }
    for (const struct cairn_survey_partition *p = s->partitions; p < s->partitions + s->partition_count; p++) {
        bool is_internal = text_is(p->topic, "__consumer_offsets") || text_is(p->topic, "__cairn_audit");

        if (is_internal && p->replicas.count < INTERNAL_REPLICAS && s->node_count >= INTERNAL_REPLICAS) {
            add_topic(f, p->topic, apply_format("--replicas %zu", p->replicas.count));
        }
    }
    cairn_survey_free(s);
}

static void find_kept_letters(struct live *l, struct found *f)
{
    item_for_each (item, l->topics) {
        const Topic *t = item->value;
        bool never_expires =
            text_is(topic_config(t, "retention.ms"), "-1") && topic_config(t, "retention.bytes") == NULL;

        if (text_is(topic_config(t, "errors.deadletterqueue.group.enable"), "true") && !never_expires && !t->mirrored) {
            add_topic(f, t->name, "--config retention.hold.unfinished=false --yes");
        }
    }
}

static void find_ordered_letters(struct live *l, struct found *f)
{
    item_for_each (topic, l->topics) {
        if (!text_ends(topic->key, ".retry")) {
            continue;
        }
        const char *group = apply_copy(topic->key, strlen(topic->key) - strlen(".retry"));
        const char *order = group_value(l, group, "share.order");
        bool has_letters = text_is(group_value(l, group, "retries.enable"), "true") ||
                           group_value(l, group, "errors.deadletterqueue.topic.name") != NULL;

        if (has_letters && order != NULL && !text_is(order, "none")) {
            add(&f->names, group);
        }
    }
}

static void find_unlimited_deliveries(struct live *l, struct found *f)
{
    struct cairn_group_list *list = NULL;
    struct cairn_error error;

    if (cluster_value(l, "group.share.delivery.count.limit") != NULL ||
        !answered(cairn_admin_list_groups(l->cli->client, l->cli->timeout_ms, &list, &error), &error)) {
        return;
    }
    cli_warn(list->nodes_silent > 0 ? INCOMPLETE "a coordinator of groups does not answer" : NULL);
    for (const struct cairn_group_info *g = list->groups; g < list->groups + list->count; g++) {
        if (text_is(g->protocol_type, "share") && group_value(l, g->name, "share.delivery.count.limit") == NULL &&
            group_value(l, g->name, "retries.enable") == NULL &&
            group_value(l, g->name, "errors.deadletterqueue.topic.name") == NULL) {
            add(&f->names, g->name);
            add(&f->commands, "cairn config alter group.share.delivery.count.limit=5");
        }
    }
    cairn_group_list_free(list);
}

static void add_if_blocked(struct found *f, const MirrorStatus *mirror)
{
    const MirrorReadiness *report = mirror->readiness;

    if (report->age_ms < 0) {
        cli_warnf(INCOMPLETE "mirror \"%s\" has not been compared with its source yet", mirror->name);
    }
    for (size_t i = 0; i < report->n_notes; i++) {
        const char *code = report->notes[i]->code;

        if (report->notes[i]->blocks_promotion && (text_is(code, "not_synced") || text_is(code, "less_protected"))) {
            add(&f->names, mirror->name);
        }
    }
}

static void find_blocked_mirrors(struct live *l, struct found *f)
{
    Cairn__Native__DescribeMirrorsResponse **answers = NULL;
    struct cairn_error error;
    size_t count = 0;

    if (!answered(admin_describe_mirrors(l->cli->client, NULL, l->cli->timeout_ms, &answers, &count, &error), &error)) {
        return;
    }
    const Cairn__Native__DescribeMirrorsResponse *all = mirror_merge(answers, count);
    cli_warn(all == NULL ? INCOMPLETE "out of memory" : NULL);
    for (size_t i = 0; all != NULL && i < all->n_mirrors; i++) {
        if (all->mirrors[i]->readiness != NULL) { /* a promoted mirror has none */
            add_if_blocked(f, all->mirrors[i]);
        }
    }
    for (size_t i = 0; i < count; i++) {
        message_free(answers[i]);
    }
    free((void *)answers);
}

static const struct change {
    const char *code;
    const char *subjects;  /* what its names are */
    bool after_finalizing; /* its commands do not work before that */
    void (*find)(struct live *l, struct found *f);
    const char *text;
} changes[] = {
    {"acls_enforced", "users", false, find_users_without_acls,
     "Required logins will enforce ACLs, so you must set authorization first. To enforce them, grant what "
     "\"cairn acl missing\" lists, and set it to enforce."},
    {"partitioner_applies", "topics", false, find_unused_partitioners,
     "libcairn and the HTTP APIs will obey once.partitioner, so their keys will move to other partitions."},
    {"deleted_topics_erased", "topics", false, find_deleted_topics,
     "Topics have been deleted. Within 30 days of finalizing, or of a later purge, the nodes will rewrite their data."},
    {"internal_replicas_added", "topics", true, find_small_internal_topics, "Internal topics will get three replicas."},
    {"letters_kept", "topics", true, find_kept_letters,
     "Open dead letters and unread retries no longer expire. The old behavior deletes the overdue ones at once."},
    {"letters_ordered", "groups", false, find_ordered_letters,
     "A redriven dead letter will wait until no other record of its key is in progress. This cannot be switched off."},
    {"deliveries_unlimited", "groups", false, find_unlimited_deliveries,
     "Share groups without a delivery limit no longer drop a record after five deliveries."},
    {"promotions_blocked", "mirrors", false, find_blocked_mirrors,
     "A promotion now waits until the standby has the primary's ACLs, schemas and protection. Fix what "
     "\"cairn mirror check\" reports. A promotion with --force does not wait for uncopied records either."},
};

static void print_change(const struct change *c, const struct found *f)
{
    printf("%s\n", c->text);
    if (f->names != NULL) {
        printf("  Affected %s:", c->subjects);
    }
    item_for_each (name, f->names) {
        printf(" %s%c", escaped(name->key), name->hh.next != NULL ? ',' : '\n');
    }
    if (f->commands != NULL) {
        printf("  To keep the old behavior, run %s finalizing:\n", c->after_finalizing ? "after" : "before");
    }
    item_for_each (command, f->commands) {
        printf("    %s\n", command->key);
    }
    printf("\n");
}

static json_t *set_json(struct item *set)
{
    json_t *array = json_array();

    item_for_each (item, set) {
        json_array_append_new(array, json_string(escaped(item->key)));
    }
    return array;
}

json_t *upgrade_changes_list(struct cli *cli, uint32_t version, uint32_t possible)
{
    struct live l = {.cli = cli, .quiet = true};
    json_t *list = json_array();

    if (version >= RELEASE_CLUSTER_VERSION || possible < RELEASE_CLUSTER_VERSION) {
        return list;
    }
    bool is_read = live_read_configs(&l) && live_read_topics(&l);
    bool is_hidden = is_read && l.definitions->some_hidden;
    item_for_each (topic, l.topics) {
        is_hidden |= ((const Topic *)topic->value)->configs_hidden;
    }
    for (const struct change *c = changes; is_read && c < changes + (sizeof changes / sizeof *changes); c++) {
        struct found f = {};

        c->find(&l, &f);
        if (f.names == NULL && f.commands == NULL) {
            continue;
        }
        if (!cli->json) {
            print_change(c, &f);
        }
        json_array_append_new(list, json_pack("{s:s, s:s, s:o, s:o, s:b}", "code", c->code, "text", c->text,
                                              c->subjects, set_json(f.names), "commands", set_json(f.commands),
                                              "after_finalizing", c->after_finalizing));
    }
    if (l.status != EXIT_OK || is_hidden) {
        cli_warnf(INCOMPLETE "%s", is_hidden ? "you may not read the configs of all topics" : l.why);
    }
    (void)fflush(stdout); /* a question may follow */
    apply_release();
    cli_answered(cli);
    return list;
}
