#include "client/cli/mirror/reversal.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/cli/mirror/field_keys.h"
#include "client/cli/mirror/save_file.h"
#include "client/cli/mirror/schemas.h"
#include "proto/native/merge.h"

#define FIRST_POLL_US 5000
#define SLOWEST_POLL_US 500000

const MirrorStatus *reversal_mirror(const struct reversal *r)
{
    for (size_t i = 0; i < r->here->n_mirrors; i++) {
        if (strcmp(r->here->mirrors[i]->name, r->name) == 0) {
            return r->here->mirrors[i];
        }
    }
    return NULL;
}

/* NULL: the new mirror has no such topic. */
static const MirrorTopic *new_topic(const struct reversal *r, const char *name)
{
    return mirrors_find_topic(reversal_mirror(r), name);
}

bool reversal_has_topics_in(const struct reversal *r, enum mirror_promotion promotion)
{
    const MirrorStatus *m = reversal_mirror(r);

    for (size_t i = 0; m != NULL && i < m->n_topics; i++) {
        if (mirror_promotion_of(m->topics[i]->promotion) == promotion) {
            return true;
        }
    }
    return false;
}

static int describe_here(struct reversal *r)
{
    message_free(r->here);
    return mirrors_describe(r->cli, NULL, &r->here);
}

int reversal_describe(struct reversal *r)
{
    int rv;

    r->old = NULL;
    message_free(r->there);
    r->there = NULL;
    rv = r->source.client != NULL ? mirrors_describe(&r->source, NULL, &r->there) : EXIT_OK;
    return rv == EXIT_OK ? describe_here(r) : rv;
}

/* ---- checks, which change nothing ---- */

int reversal_check_source(struct reversal *r, const char *found)
{
    char id[37];
    int rv = mirrors_cluster_id(&r->source, id);

    if (rv == EXIT_OK && strcmp(id, found) != 0) {
        return mirrors_fail("mirror \"%s\" would follow another cluster than %s", escaped(r->name),
                            r->source.bootstrap);
    }
    return rv;
}

static int list_topic(struct reversal *r, const MirrorTopic *copy)
{
    struct reversed_topic *t = &r->topics[r->n_topics];
    struct cairn_topic_info *info;
    struct cairn_error error;
    TopicDescription *here;
    char id[37];

    if (mirrors_describe_topic(r->cli, copy->name, &here, &error) != 0) {
        return error.code == CAIRN_ERR_UNKNOWN_TOPIC ? EXIT_OK : cli_fail(&error); /* the mirror creates it */
    }
    memcpy(t->id, here->topic->topic_id.data, MIN(here->topic->topic_id.len, sizeof t->id));
    uint32_t partitions = (uint32_t)here->topic->n_partitions;
    t->is_protected = strcmp(mirrors_topic_config(here, "deletion.protection"), "true") == 0;
    message_free(here);
    if (partitions > copy->n_partitions) {
        return mirrors_fail(
            "topic %s has %u partitions here, and only %zu in the promoted cluster: add the others there", copy->name,
            partitions, copy->n_partitions);
    }
    if (cairn_admin_describe_topic(r->source.client, copy->name, r->cli->timeout_ms, &info, &error) != 0) {
        return cli_fail(&error);
    }
    memcpy(t->copy_id, info->id, sizeof t->copy_id);
    cairn_topic_info_free(info);
    id_text(t->id, id);
    t->copy = copy;
    t->recreated = strcmp(id, copy->source_topic_id) != 0;
    t->replaced = calloc(copy->n_partitions, sizeof *t->replaced);
    r->n_topics++;
    return t->replaced != NULL ? EXIT_OK : mirrors_fail("out of memory");
}

static bool is_copied_already(const struct reversal *r, const char *name)
{
    const MirrorTopic *known = new_topic(r, name);

    return known != NULL && mirror_promotion_of(known->promotion) != PROMOTION_REVERSING && !mirrors_is_promoted(known);
}

/* The mirror of an earlier attempt is running, and may have created a missing topic while the topics were listed. */
static int drop_new_copies(struct reversal *r)
{
    size_t n = 0;
    int rv = describe_here(r);

    if (rv != EXIT_OK) {
        return rv;
    }
    for (struct reversed_topic *t = r->topics; t < r->topics + r->n_topics; t++) {
        if (is_copied_already(r, t->copy->name)) {
            free(t->replaced);
        } else {
            r->topics[n++] = *t;
        }
    }
    r->n_topics = n;
    return EXIT_OK;
}

static void free_topics(struct reversal *r)
{
    for (size_t i = 0; i < r->n_topics; i++) {
        free(r->topics[i].replaced);
    }
    free(r->topics);
    r->n_topics = 0;
}

static int list_topics(struct reversal *r)
{
    int rv = EXIT_OK;

    free_topics(r);
    r->topics = calloc(r->old->n_topics + 1, sizeof *r->topics);
    if (r->topics == NULL) {
        return mirrors_fail("out of memory");
    }
    for (size_t i = 0; i < r->old->n_topics && rv == EXIT_OK; i++) {
        if (!is_copied_already(r, r->old->topics[i]->name)) {
            rv = list_topic(r, r->old->topics[i]);
        }
    }
    return rv == EXIT_OK ? drop_new_copies(r) : rv;
}

/* ---- stopping the writers ---- */

static int find_registry(const struct reversal *r, const struct connection *connection,
                         const Cairn__Native__CheckMirrorResponse *seen, MirrorChange *request)
{
    int rv = schemas_set_named_registry(connection, seen, request);

    if (rv == EXIT_OK && request->registry == NULL) {
        return cli_usage(r->cli->command,
                         "the promoted mirror copied schemas, so new records may need those of the promoted cluster: "
                         "give its HTTP port with --registry URL%s",
                         request->switchover == NULL ? ", or run \"cairn mirror create\" first" : "");
    }
    return rv;
}

static int create_mirror(struct reversal *r, const struct connection *connection, MirrorChange *request)
{
    Cairn__Native__CheckMirrorResponse *seen;
    struct cairn_error error;
    int rv;

    if (connection->source->n_bootstrap == 0) {
        return cli_usage(r->cli->command, "give the Kafka listeners of the promoted cluster with --from HOST:PORT, or "
                                          "--source-config with bootstrap.servers");
    }
    request->action = mirror_action_name(MIRROR_CREATE);
    request->source = connection->source;
    request->secrets = connection->secrets;
    request->topics = r->old->patterns;
    request->n_topics = r->old->n_patterns;
    request->excluded = r->old->excluded;
    request->n_excluded = r->old->n_excluded;
    request->groups = r->old->groups;
    request->n_groups = r->old->n_groups;
    request->excluded_groups = r->old->excluded_groups;
    request->n_excluded_groups = r->old->n_excluded_groups;
    request->has_sync_acls = request->sync_acls = r->old->sync_acls;
    request->has_sync_quotas = request->sync_quotas = r->old->sync_quotas;
    uint32_t timeout_ms = r->cli->timeout_given ? r->cli->timeout_ms : CHECK_TIMEOUT_MS;
    if (admin_check_mirror(r->cli->client, request, timeout_ms, r->cli->command->name, &seen, &error) != 0) {
        return cli_fail(&error);
    }
    request->source_cluster = seen->source_cluster;
    rv = reversal_check_source(r, seen->source_cluster);
    if (rv == EXIT_OK) {
        rv = prerequisites_check_mirror(r, seen);
    }
    if (rv == EXIT_OK && r->old->registry[0] != '\0' && request->registry == NULL) {
        rv = find_registry(r, connection, seen, request);
    }
    if (rv == EXIT_OK) {
        rv = prerequisites_check_diverged(r);
    }
    if (rv == EXIT_OK) {
        rv = connection_add_brokers(connection, seen);
    }
    if (rv == EXIT_OK) {
        rv = mirrors_change(r->cli, request, NULL);
    }
    message_free(seen);
    return rv;
}

/* A mirror that exists already gets the local configs too. Otherwise a shorter retention in the promoted cluster would
 * delete this cluster's history. */
static int ensure_mirror(struct reversal *r, MirrorSwitchover *begins)
{
    MirrorChange request = CAIRN__NATIVE__CHANGE_MIRROR_REQUEST__INIT;
    struct connection connection = {0};
    int rv = connection_read(r->cli->command, &r->args.connection, &connection);

    request.name = (char *)(uintptr_t)r->name;
    request.action = mirror_action_name(MIRROR_UPDATE);
    request.switchover = begins;
    request.local_configs = r->old->local_configs;
    request.n_local_configs = r->old->n_local_configs;
    if (rv == EXIT_OK && schemas_warn_of_own_registry(r->cli, &connection.registry) &&
        (begins != NULL || (reversal_mirror(r) != NULL && reversal_mirror(r)->switchover != NULL))) {
        rv = cli_usage(r->cli->command, "--registry must be the standby's HTTP port");
    }
    if (rv == EXIT_OK && connection.registry.url != NULL) {
        rv = schemas_set_registry(&connection.registry, &request);
    }
    if (rv == EXIT_OK && reversal_mirror(r) == NULL) {
        rv = create_mirror(r, &connection, &request);
    } else if (rv == EXIT_OK) {
        rv = reversal_check_source(r, reversal_mirror(r)->source_cluster);
        rv = rv == EXIT_OK ? prerequisites_check_diverged(r) : rv;
        rv = rv == EXIT_OK ? mirrors_change(r->cli, &request, NULL) : rv;
    }
    message_free(request.registry);
    message_free(request.registry_secrets);
    connection_close(&connection);
    return rv;
}

static int reverse_topics(struct reversal *r, bool finish)
{
    MirrorChange request = CAIRN__NATIVE__CHANGE_MIRROR_REQUEST__INIT;
    Cairn__Native__ReverseTopic reverse = CAIRN__NATIVE__REVERSE_TOPIC__INIT;
    int rv = EXIT_OK;

    request.name = (char *)(uintptr_t)r->name;
    request.action = mirror_action_name(MIRROR_REVERSE);
    request.reverse = &reverse;
    reverse.finish = finish;
    for (struct reversed_topic *t = r->topics; t < r->topics + r->n_topics && rv == EXIT_OK; t++) {
        reverse.topic_id = (ProtobufCBinaryData){sizeof t->id, t->id};
        reverse.source_topic_id = (ProtobufCBinaryData){sizeof t->copy_id, t->copy_id};
        reverse.diverged = t->replaced;
        reverse.n_diverged = t->n_replaced;
        reverse.promoted_ms = t->copy->promoted_ms;
        rv = mirrors_change(r->cli, &request, NULL);
        r->copies = r->copies || (finish && rv == EXIT_OK);
    }
    return rv;
}

bool reversal_is_fenced(const MirrorTopic *here)
{
    for (size_t i = 0; i < here->n_partitions; i++) {
        if (mirror_copy_state_of(here->partitions[i]->state) != MIRROR_COPY_REVERSING || here->partitions[i]->end < 0) {
            return false;
        }
    }
    return mirror_promotion_of(here->promotion) == PROMOTION_REVERSING;
}

/* The name of a topic whose ends can still move. NULL: there is none. */
static const char *find_unfenced(const struct reversal *r)
{
    for (const struct reversed_topic *t = r->topics; t < r->topics + r->n_topics; t++) {
        const MirrorTopic *here = new_topic(r, t->copy->name);

        if (here == NULL || !reversal_is_fenced(here) || here->n_partitions > t->copy->n_partitions) {
            return t->copy->name;
        }
    }
    return NULL;
}

static int await_fences(struct reversal *r)
{
    uint64_t deadline_ns = clock_ns() + r->cli->timeout_ms * 1000000ull;

    for (unsigned pause_us = FIRST_POLL_US;; pause_us *= pause_us < SLOWEST_POLL_US ? 2 : 1) {
        int rv = describe_here(r);

        if (rv != EXIT_OK || find_unfenced(r) == NULL) {
            return rv;
        }
        if (clock_ns() > deadline_ns) {
            return prerequisites_explain_wait(r, find_unfenced(r));
        }
        usleep(pause_us);
    }
}

/* ---- diverged partitions ---- */

static bool has_own_retention(const MirrorStatus *m)
{
    for (size_t i = 0; i < m->n_local_configs; i++) {
        if (strcmp(m->local_configs[i], "retention.ms") == 0 || strcmp(m->local_configs[i], "retention.bytes") == 0) {
            return true;
        }
    }
    return false;
}

bool reversal_has_diverged(const struct reversal *r, const struct reversed_topic *t, uint32_t partition)
{
    const MirrorPartition *copy = t->copy->partitions[partition];

    return t->recreated || new_topic(r, t->copy->name)->partitions[partition]->end != copy->end ||
           copy->promoted_at != copy->end || copy->source_truncated;
}

/* A mirror only appends, so a partition that lacks older records would never get them. */
static int choose_replaced(struct reversal *r, struct reversed_topic *t)
{
    const MirrorTopic *here = new_topic(r, t->copy->name);
    bool *lacks = calloc(here->n_partitions + 1, sizeof *lacks);
    int rv = EXIT_OK;

    if (lacks == NULL) {
        return mirrors_fail("out of memory");
    }
    if (!t->recreated && !has_own_retention(reversal_mirror(r))) {
        rv = missing_records_find(&r->source, r->cli, here->name, lacks, here->n_partitions);
    }
    for (uint32_t i = 0; rv == EXIT_OK && i < here->n_partitions; i++) {
        if (reversal_has_diverged(r, t, i)) {
            t->replaced[t->n_replaced++] = i;
            r->n_diverged++;
        } else if (lacks[i]) {
            fprintf(stderr, "warning: %s/%u lacks older records that the promoted cluster has, %s\n", here->name, i,
                    t->is_protected ? "but is protected, so it is not copied again" : "so it is copied again");
            t->replaced[t->n_replaced] = i;
            t->n_replaced += !t->is_protected;
            r->n_lacking += !t->is_protected;
        }
    }
    r->n_kept += here->n_partitions - t->n_replaced;
    free(lacks);
    return rv;
}

int reversal_refuse_protected(const struct reversed_topic *t)
{
    return mirrors_fail(
        "topic %s has diverged and must be copied again, but it is protected: run \"cairn topic alter %s "
        "--config deletion.protection=false\" here",
        t->copy->name, t->copy->name);
}

/* Before the first topic is replaced, while the reversal can still be given up. */
static int check_protection(const struct reversal *r)
{
    int rv = EXIT_OK;

    for (const struct reversed_topic *t = r->topics; t < r->topics + r->n_topics; t++) {
        if (t->n_replaced > 0 && t->is_protected) {
            rv = reversal_refuse_protected(t);
        }
    }
    return rv;
}

static int save_diverged(struct reversal *r)
{
    struct exporter e = {.reader = r->cli, .from_source = true, .mirror = r->old};
    struct save_file file;
    int rv = save_file_open(&file, r->path);

    for (const struct reversed_topic *t = r->topics; t < r->topics + r->n_topics; t++) {
        for (size_t i = 0; i < t->n_replaced && rv == EXIT_OK; i++) {
            rv = save_file_add_diverged(&file, &e, t->copy->name, (int32_t)t->replaced[i],
                                        t->recreated ? NULL : t->copy->partitions[t->replaced[i]]);
        }
    }
    rv = save_file_close(&file, rv);
    r->incomplete = e.incomplete;
    if (rv == EXIT_OK) { /* now, because a later step may fail */
        r->n_saved = file.records;
        fprintf(stderr, "Saved %llu record%s in %s.\n", r->n_saved, r->n_saved == 1 ? "" : "s", escaped(r->path));
    }
    exporter_close(&e);
    return rv;
}

/* The records that were copied, and that only this cluster's longer retention has kept. They are not for a replay. */
static int save_history(struct reversal *r)
{
    struct save_file file;
    int rv = save_file_open(&file, r->history_path);

    for (const struct reversed_topic *t = r->topics; t < r->topics + r->n_topics; t++) {
        for (size_t i = 0; i < t->n_replaced && !t->recreated && rv == EXIT_OK; i++) {
            int32_t partition = (int32_t)t->replaced[i];
            int64_t end =
                MIN(t->copy->partitions[partition]->end, new_topic(r, t->copy->name)->partitions[partition]->end);
            struct cairn_offsets there;
            struct cairn_error error;

            if (cairn_admin_offsets(r->source.client, t->copy->name, partition, r->cli->timeout_ms, &there, &error) !=
                0) {
                rv = cli_fail(&error);
            } else {
                rv = save_file_add_range(&file, r->cli, t->copy->name, partition, 0, MIN(there.log_start, end));
            }
        }
    }
    rv = save_file_close(&file, rv);
    r->n_history = file.records;
    if (rv == EXIT_OK && r->n_history == 0) {
        (void)unlink(r->history_path);
    } else if (rv == EXIT_OK) {
        fprintf(stderr, "Saved %llu older record%s, which the promoted cluster has deleted, in %s.\n", r->n_history,
                r->n_history == 1 ? "" : "s", escaped(r->history_path));
    }
    return rv;
}

static int warn_of_offsets(struct reversal *r)
{
    json_t *topics = json_object();
    int rv;

    for (size_t i = 0; i < r->n_topics; i++) {
        (void)json_object_set_new(topics, r->topics[i].copy->name, json_true());
    }
    rv = mirrors_warn_of_source_offsets(r->cli, &r->source, topics);
    json_decref(topics);
    return rv;
}

static int warn_of_erasures(struct reversal *r, const char *topic)
{
    TopicDescription *here = NULL;
    TopicDescription *there = NULL;
    struct cairn_error error;
    char text[ERASED_KEYS_TEXT_SIZE];

    if (mirrors_describe_topic(r->cli, topic, &here, &error) != 0 ||
        mirrors_describe_topic(&r->source, topic, &there, &error) != 0) {
        message_free(here);
        return cli_fail(&error);
    }
    const ErasedKeys *keys[] = {here->erased_keys, there->erased_keys};
    const struct erased_keys_side sides[] = {{"the old primary", keys[0], 0}, {"the promoted cluster", keys[1], 0}};
    for (size_t i = 0; i < 2; i++) {
        if (erased_keys_missing(topic, sides[i], sides[1 - i], text)) {
            (void)fprintf(stderr, "warning: %s: after the reversal, repeat \"cairn erase key\" on %s with those keys\n",
                          text, i == 0 ? "the promoted cluster and then here" : sides[0].cluster);
        }
    }
    if (erased_keys_count(keys[0]) >= ERASED_KEYS_COMPARED || erased_keys_count(keys[1]) >= ERASED_KEYS_COMPARED) {
        (void)fprintf(stderr, "warning: only the newest %d erased keys of %s were compared\n", ERASED_KEYS_COMPARED,
                      topic);
    }
    message_free(here);
    message_free(there);
    return EXIT_OK;
}

/* ---- the steps ---- */

int reversal_finish(struct reversal *r)
{
    int rv = reverse_topics(r, false);

    if (rv == EXIT_OK) {
        rv = await_fences(r);
    }
    for (size_t i = 0; i < r->n_topics && rv == EXIT_OK; i++) {
        rv = choose_replaced(r, &r->topics[i]);
    }
    if (rv == EXIT_OK) {
        rv = check_protection(r);
    }
    if (rv == EXIT_OK && r->n_diverged > 0) {
        rv = save_diverged(r);
    }
    if (rv == EXIT_OK && r->n_diverged > 0 && has_own_retention(reversal_mirror(r))) {
        rv = save_history(r);
    }
    if (rv == EXIT_OK) {
        rv = warn_of_offsets(r);
    }
    if (rv == EXIT_OK) {
        rv = reverse_topics(r, true);
    }
    if (rv == EXIT_OK) {
        rv = mirrors_repeat_removals(r->cli, reversal_mirror(r), &r->source, r->old->name);
    }
    if (rv == EXIT_OK) { /* it would report the copied records as writes of a forgotten producer */
        rv = mirrors_act(&r->source, r->old->name, MIRROR_DELETE);
    }
    return rv;
}

/* All attempts after one promotion have the same default. */
static int choose_files(struct reversal *r)
{
    int64_t promoted_ms = 0;

    for (size_t i = 0; i < r->old->n_topics; i++) {
        promoted_ms = MAX(promoted_ms, r->old->topics[i]->promoted_ms);
    }
    if (r->args.save != NULL) {
        snprintf(r->path, sizeof r->path, "%s", r->args.save);
    } else {
        snprintf(r->path, sizeof r->path, "%s-diverged-%lld.jsonl", r->name, (long long)promoted_ms);
    }
    snprintf(r->history_path, sizeof r->history_path, "%s" HISTORY_SUFFIX, r->path);
    if (r->args.save != NULL && reversal_mirror(r) == NULL && access(r->path, F_OK) == 0) {
        return mirrors_fail("%s exists, and no reversal is under way: give another --save FILE", escaped(r->path));
    }
    return EXIT_OK;
}

/* The first step that changes something. Registries that no mirror connects may differ. */
static int ensure_mirror_and_keys(struct reversal *r, MirrorSwitchover *begins)
{
    bool has_registry = r->old->registry[0] != '\0' || r->args.connection.registry != NULL ||
                        (reversal_mirror(r) != NULL && reversal_mirror(r)->registry[0] != '\0');
    struct field_keys keys = {0};
    int rv = has_registry ? field_keys_compare(&keys, r->cli, &r->source) : EXIT_OK;

    if (rv == EXIT_OK) {
        rv = field_keys_check(&keys, r->args.keep_both_keys);
    }
    if (rv == EXIT_OK) {
        rv = ensure_mirror(r, begins);
    }
    if (rv == EXIT_OK && begins == NULL) { /* until its promotion, the old mirror copies them */
        rv = field_keys_copy(&keys);
    }
    field_keys_free(&keys);
    return rv;
}

int reversal_begin_switchover(struct reversal *r, MirrorSwitchover *switchover)
{
    int rv = choose_files(r);

    return rv == EXIT_OK ? ensure_mirror_and_keys(r, switchover) : rv;
}

int reversal_fence(struct reversal *r)
{
    int rv = list_topics(r);

    return rv == EXIT_OK ? reverse_topics(r, false) : rv;
}

int reversal_prepare(struct reversal *r, json_t *left_out)
{
    int rv = choose_files(r);

    rv = rv == EXIT_OK ? list_topics(r) : rv;
    rv = rv == EXIT_OK ? ensure_mirror_and_keys(r, NULL) : rv;
    for (size_t i = 0; i < r->n_topics && rv == EXIT_OK; i++) {
        rv = warn_of_erasures(r, r->topics[i].copy->name);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    return mirrors_warn_of_source_topics(r->cli, r->old,
                                         "They stay here as they are, and accept producers. Save their records with "
                                         "\"cairn consume --json\" before you delete them:",
                                         left_out);
}

int reversal_open_source(struct reversal *r)
{
    r->source = (struct cli){.bootstrap = r->args.source,
                             .profile = r->args.source_profile,
                             .timeout_ms = r->cli->timeout_ms,
                             .command = r->cli->command};
    return cli_open(&r->source);
}

void reversal_close(struct reversal *r)
{
    free_topics(r);
    message_free(r->here);
    message_free(r->there);
    if (r->source.client != NULL) {
        cairn_client_close(r->source.client);
    }
}
