/* What cairn mirror reverse and cairn mirror switchover check before they change anything. A right that is missed only
 * later would leave the topics read-only, or the new mirror unable to follow. */
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/cli/cluster/own_rights.h"
#include "client/cli/mirror/reversal.h"
#include "client/cli/schemas/registry.h"
#include "proto/api/mirror_merge.h"
#include "proto/auth/acl_text.h"
#include "proto/native/merge.h"

#define LISTED_MAX 20
#define POLL_US 250000
#define ITEM_SIZE 4096

/* ---- open transactions ---- */

/* Names the open transactions in a partition that the user may see. */
static int explain_transactions(const struct reversal *r, const char *topic, size_t partition)
{
    struct cairn_transaction_list *list = NULL;
    char place[REVERSAL_PATH_SIZE];
    char limit[HUMAN_SIZE];

    (void)snprintf(place, sizeof place, "%s/%zu", topic, partition);
    (void)mirrors_fail("%s has an open transaction, which must end first: let its producer finish it, wait for its "
                       "timeout, or abort it. Listing and aborting it needs the right to write to its transactional-id",
                       place);
    (void)cairn_admin_list_transactions(r->cli->client, NULL, r->cli->timeout_ms, &list, NULL);
    for (size_t i = 0; list != NULL && i < list->count; i++) {
        const struct cairn_transaction_info *t = &list->transactions[i];

        for (size_t k = 0; t->open_ms >= 0 && k < t->partition_count; k++) {
            if (strcmp(t->partitions[k], place) == 0) {
                (void)mirrors_fail("transaction \"%s\" times out in %s. To abort it: cairn txn abort ID",
                                   escaped(t->id),
                                   human_time((double)MAX(t->timeout_ms - t->open_ms, 0) / 1000, limit));
            }
        }
    }
    cairn_transaction_list_free(list);
    return EXIT_FAILED;
}

/* A partition with an open transaction that began before it had the end in @first. -1: there is none. */
static ssize_t find_transaction(const TopicDescription *now, const TopicDescription *first)
{
    for (size_t i = 0; i < MIN(now->topic->n_partitions, first->topic->n_partitions); i++) {
        const Cairn__Native__KeptRecords *kept = now->topic->partitions[i]->kept;
        const Cairn__Native__KeptRecords *then = first->topic->partitions[i]->kept;

        if (kept != NULL && then != NULL && kept->unstable_records > 0 &&
            kept->high_watermark - kept->unstable_records < then->high_watermark) {
            return (ssize_t)i;
        }
    }
    return -1;
}

/* Waits until the transactions that are open in @topic have ended. The caller reports a topic that cannot be described.
 */
static int await_transactions(const struct reversal *r, const char *topic, uint64_t deadline_ns)
{
    TopicDescription *first;
    ssize_t open = mirrors_describe_topic(r->cli, topic, &first, NULL) == 0 ? find_transaction(first, first) : -1;

    while (open >= 0 && clock_ns() < deadline_ns) {
        TopicDescription *now;

        (void)usleep(POLL_US);
        open = mirrors_describe_topic(r->cli, topic, &now, NULL) == 0 ? find_transaction(now, first) : open;
        message_free(now);
    }
    message_free(first);
    return open >= 0 ? explain_transactions(r, topic, (size_t)open) : EXIT_OK;
}

int prerequisites_explain_wait(const struct reversal *r, const char *topic)
{
    if (await_transactions(r, topic, 0) == EXIT_OK) {
        (void)mirrors_fail("a partition of topic %s has no leader, or a transaction has not finished: see \"cairn "
                           "cluster check\" and \"cairn txn list\"",
                           topic);
    }
    return EXIT_FAILED;
}

/* ---- the rights of the command's user ---- */

struct rights {
    struct cli *cli;
    bool unlimited;
    size_t n_missing;
    int status; /* of a request that has failed for another reason */
};

static struct rights rights_in(struct cli *cli)
{
    cli_limit(0); /* each call has its own time limit */
    return (struct rights){.cli = cli, .unlimited = own_rights_unlimited(cli, cli->timeout_ms)};
}

/* Also true after an error, which is then in @r->status. */
static bool has_right(struct rights *r, const char *operation, const char *resource, const char *name)
{
    struct cairn_error error;
    bool allowed;

    if (r->unlimited || r->status != EXIT_OK) {
        return true;
    }
    int rv = own_right_ask(r->cli, operation, resource, name, &allowed, &error);
    if (rv != 0 && rv != CAIRN_ERR_FORBIDDEN && rv != CAIRN_ERR_TOPIC_FORBIDDEN && rv != CAIRN_ERR_GROUP_FORBIDDEN) {
        r->status = cli_fail(&error);
    }
    return allowed || r->status != EXIT_OK;
}

/* @name is NULL for the cluster. */
static void require(struct rights *r, const char *operation, const char *resource, const char *name)
{
    if (has_right(r, operation, resource, name)) {
        return;
    }
    r->n_missing++;
    if (r->n_missing <= LISTED_MAX) {
        (void)fprintf(stderr, "cairn: in %s, ", escaped(r->cli->bootstrap));
        (void)fprintf(stderr, "you need the right to %s %s%s%s\n", operation, name != NULL ? resource : "the cluster",
                      name != NULL ? " " : "", name != NULL ? escaped(name) : "");
    }
}

/* The offsets of each group are compared at the end. */
static void require_groups(struct rights *here, struct rights *there)
{
    struct cairn_group_list *list = NULL;
    struct cairn_error error;

    if ((here->unlimited && there->unlimited) || here->status != EXIT_OK) {
        return;
    }
    if (cairn_admin_list_groups(here->cli->client, here->cli->timeout_ms, &list, &error) != 0) {
        here->status = cli_fail(&error);
    }
    for (size_t i = 0; list != NULL && i < list->count; i++) {
        require(here, "describe", "group", list->groups[i].name);
        require(there, "describe", "group", list->groups[i].name);
    }
    cairn_group_list_free(list);
}

/* Whether this cluster has records of @copy that were never copied. It may get more until it is fenced. */
static bool has_diverged_already(const struct reversal *r, const MirrorTopic *copy)
{
    for (size_t i = 0; i < copy->n_partitions; i++) {
        struct cairn_offsets here;
        if (cairn_admin_offsets(r->cli->client, copy->name, (int32_t)i, r->cli->timeout_ms, &here, NULL) == 0 &&
            here.high_watermark > copy->partitions[i]->end) {
            return true;
        }
    }
    return false;
}

int prerequisites_check_rights(struct reversal *r, const MirrorSwitchover *switchover)
{
    struct rights here = rights_in(r->cli);
    struct rights there = rights_in(&r->source);
    /* This user could not end a transaction that holds up the fence. A switchover has --max-pause for that. */
    bool awaits = switchover == NULL && !own_right_on_all(r->cli, "write", "transactional-id");
    uint64_t deadline_ns = clock_ns() + (r->cli->timeout_ms * 1000000ull);

    require(&here, "alter", "cluster", NULL);
    require(&there, "alter", "cluster", NULL);
    for (size_t i = 0; i < r->old->n_topics; i++) {
        const MirrorTopic *copy = r->old->topics[i];

        require(&here, "describe", "topic", copy->name);
        require(&there, "describe", "topic", copy->name);
        if (awaits && await_transactions(r, copy->name, deadline_ns) != EXIT_OK) {
            return mirrors_fail("nothing was changed");
        }
        if (switchover == NULL && !has_right(&here, "read", "topic", copy->name) && has_diverged_already(r, copy)) {
            require(&here, "read", "topic", copy->name); /* to save the records */
        }
    }
    require_groups(&here, &there);
    for (size_t i = 0; switchover != NULL && i < switchover->n_schedules; i++) { /* to pause and to resume them */
        require(&here, "alter-configs", "topic", switchover->schedules[i]);
        require(&there, "alter-configs", "topic", switchover->schedules[i]);
    }
    if (here.status != EXIT_OK || there.status != EXIT_OK) {
        return here.status != EXIT_OK ? here.status : there.status;
    }
    if (here.n_missing + there.n_missing > 0) {
        return mirrors_fail("nothing was changed. Missing rights: %zu; see \"cairn acl allow\"",
                            here.n_missing + there.n_missing);
    }
    return EXIT_OK;
}

/* ---- the records that a reversal must save ---- */

static bool can_create(const char *path)
{
    char folder[REVERSAL_PATH_SIZE];
    const char *slash = strrchr(path, '/');

    (void)snprintf(folder, sizeof folder, "%.*s.", slash != NULL ? (int)(slash + 1 - path) : 0, path);
    return access(path, W_OK) == 0 || access(folder, W_OK | X_OK) == 0;
}

int prerequisites_check_diverged(const struct reversal *r)
{
    bool can_save = can_create(r->path);
    int rv = EXIT_OK;

    for (const struct reversed_topic *t = r->topics; t < r->topics + r->n_topics; t++) {
        if ((can_save && !t->is_protected) || !has_diverged_already(r, t->copy)) {
            continue;
        }
        if (!can_save) {
            return mirrors_fail("cannot save records in %s, and topic %s has diverged: give another --save",
                                escaped(r->path), t->copy->name);
        }
        rv = reversal_refuse_protected(t);
    }
    return rv;
}

/* ---- the rights of the new mirror's user ---- */

int prerequisites_check_mirror(const struct reversal *r, const Cairn__Native__CheckMirrorResponse *seen)
{
    json_t *visible = json_object();
    size_t n = 0;

    for (size_t i = 0; i < seen->n_topics; i++) {
        (void)json_object_set_new(visible, seen->topics[i]->name, json_true());
    }
    for (size_t i = 0; i < seen->n_notes; i++) {
        (void)json_object_set_new(visible, seen->notes[i]->topic, json_true()); /* it exists here, too */
        if (strcmp(seen->notes[i]->code, "not_authorized") == 0) {
            mirrors_print_notes(r->cli, stderr, &seen->notes[i], 1, CAIRN_SEVERITY_NOTE);
            n += seen->notes[i]->severity >= CAIRN_SEVERITY_ERROR;
        }
    }
    for (size_t i = 0; i < r->old->n_topics && seen->n_notes < MIRROR_CHECK_NOTES_MAX; i++) {
        const char *name = r->old->topics[i]->name;
        if (json_object_get(visible, name) == NULL && mirrors_selects(r->old, name)) {
            (void)fprintf(stderr, "cairn: the new mirror's user may not describe topic %s\n", name);
            n++;
        }
    }
    json_decref(visible);
    if (n > 0) {
        (void)fprintf(stderr,
                      "cairn: nothing was changed, because this cluster could not follow %s. Give the user of "
                      "--source-config these rights there\n",
                      escaped(r->source.bootstrap));
    }
    return n > 0 ? EXIT_FAILED : EXIT_OK;
}

/* ---- what the standby lacks ---- */

/* By the default TopicNameStrategy. */
static bool belongs_to_mirror(const MirrorStatus *m, const char *subject)
{
    const char *dash = strrchr(subject, '-');
    char topic[REVERSAL_PATH_SIZE];

    if (dash == NULL || (strcmp(dash, "-key") != 0 && strcmp(dash, "-value") != 0)) {
        return false;
    }
    (void)snprintf(topic, sizeof topic, "%.*s", (int)(dash - subject), subject);
    return mirrors_find_topic(m, topic) != NULL;
}

/* Adds the subjects to @items, each with its name as the value. If no mirror copies schemas, they may differ under the
 * same name, so each one is listed. */
static int list_schemas(struct cli *cli, bool by_subject, json_t *items)
{
    char text[ITEM_SIZE];
    json_t *all = NULL;

    cli_answered(cli); /* the command may have waited for long */
    cli_limit(0);
    int rv = by_subject ? registry_ask(cli, "GET", NULL, false, &all, "/subjects") : registry_list(cli, true, &all);
    for (size_t i = 0; rv == EXIT_OK && i < json_array_size(all); i++) {
        json_t *item = json_array_get(all, i);
        json_t *subject = by_subject ? item : json_object_get(item, "subject");

        if (by_subject) {
            (void)snprintf(text, sizeof text, "the schemas of subject %s", json_string_value(subject));
        } else {
            (void)snprintf(text, sizeof text, "schema %lld (%s) of subject %s",
                           (long long)json_integer_value(json_object_get(item, "id")),
                           json_string_value(json_object_get(item, "guid")), json_string_value(subject));
        }
        (void)json_object_set_nocheck(items, text, subject);
    }
    json_decref(rv == EXIT_OK ? all : NULL);
    return rv;
}

/* Not the rules of the mirror's own user, those for topics that stay here, and those that a mirror never copies. */
static bool is_needed(const MirrorStatus *m, const struct cairn_acl *rule)
{
    bool of_topic = strcmp(rule->resource, "topic") == 0;
    bool covers = !of_topic || (!rule->prefixed && (strcmp(rule->name, "*") == 0 || mirrors_selects(m, rule->name)));

    for (size_t i = 0; !covers && rule->prefixed && i < m->n_topics; i++) {
        covers = strncmp(m->topics[i]->name, rule->name, strlen(rule->name)) == 0;
    }
    return covers && (m->user[0] == '\0' || strcmp(rule->user, m->user) != 0) &&
           !(of_topic && rule->deny && strcmp(rule->operation, "write") == 0 && strcmp(rule->user, "*") == 0);
}

/* Adds the ACLs and the members of roles to @items. */
static int list_access(struct cli *cli, const MirrorStatus *m, json_t *items)
{
    char resource[ACL_RESOURCE_TEXT_SIZE];
    char text[ITEM_SIZE];
    struct cairn_access *all;
    struct cairn_error error;
    size_t n;

    if (cairn_admin_list_access(cli->client, CAIRN_ACCESS_ACLS | CAIRN_ACCESS_ROLES, cli->timeout_ms, &all, &error) !=
        0) {
        return cli_fail(&error);
    }
    for (size_t i = 0; i < all->acl_count; i++) {
        const struct cairn_acl *a = &all->acls[i];

        if (is_needed(m, a)) {
            (void)snprintf(text, sizeof text, "the ACL that %s %s%s to %s %s from host %s",
                           a->deny ? "forbids" : "allows", a->user[0] != '\0' ? a->user : "role ",
                           cairn_access_acl_role(all, i), a->operation,
                           acl_resource_text(a->resource, a->name, a->prefixed, resource), a->host);
            (void)json_object_set_nocheck(items, text, json_null());
        }
    }
    const struct cairn_role_member *members = cairn_access_members(all, &n);
    for (size_t i = 0; i < n; i++) {
        if (!members[i].deny_only && strcmp(members[i].user, m->user) != 0) {
            (void)snprintf(text, sizeof text, "the member %s of role %s", members[i].user, members[i].role);
            (void)json_object_set_nocheck(items, text, json_null());
        }
    }
    cairn_access_free(all);
    return EXIT_OK;
}

int prerequisites_find_missing(struct reversal *r, json_t *missing)
{
    struct rights rights = rights_in(&r->source);
    bool copies = r->old->registry[0] != '\0';
    json_t *items[] = {json_object(), json_object()};
    int rv = EXIT_OK;
    const char *text;
    json_t *value;

    for (size_t i = 0; i < 2 && rv == EXIT_OK; i++) {
        rv = list_schemas(i == 0 ? r->cli : &r->source, copies, items[i]);
        rv = rv == EXIT_OK ? list_access(i == 0 ? r->cli : &r->source, r->old, items[i]) : rv;
    }
    json_object_foreach (items[0], text, value) {
        const char *subject = json_string_value(value);

        if (rv == EXIT_OK && json_object_get(items[1], text) == NULL &&
            (subject == NULL || !copies || has_right(&rights, "describe", "subject", subject))) {
            bool refuses = subject == NULL || belongs_to_mirror(r->old, subject);
            (void)json_object_set_nocheck(missing, text, json_boolean(refuses));
        }
    }
    if (!copies && !own_right_on_all(r->cli, "read", "subject")) {
        (void)json_object_set(missing, "any schemas that you may not read here, unless they were imported",
                              json_false());
    }
    json_decref(items[0]);
    json_decref(items[1]);
    return rv != EXIT_OK ? rv : rights.status;
}
