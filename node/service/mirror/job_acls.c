/* The job that copies the source's ACLs. From Cairn, the members of roles come with them.
 *
 * With spec.sync_acls, each round adds and removes rules. With spec.copy_acls, one round adds rules and clears the
 * request; later rounds only report the rules that cannot be copied. With neither, a round every minute warns if the
 * source has rules. Rules of a Cairn source that this cluster lacks always stop a promotion. */
#include <stdio.h>

#include "node/service/access/rule_warnings.h"
#include "node/service/admin/mirror_ownership.h"
#include "node/service/mirror/access_copy.h"
#include "node/service/mirror/source_roles.h"
#include "node/service/service_guard.h"
#include "proto/auth/acl_text.h"
#include "proto/kafka/kafka_error.h"

#define COUNT_PAUSE_MS 60000
#define USER_PREFIX "User:"

/* Kafka's numbers. */
enum { FILTER_ANY = 1 };
enum { PATTERN_LITERAL = 3, PATTERN_PREFIXED };
enum { PERMISSION_DENY = 2, PERMISSION_ALLOW };

/* What an operator must do before a rule for a "Group:" principal is copied. NULL: nothing. */
static const char *role_remedy(const struct mirror_round *round, const Acl *rule)
{
    const struct access_copy *c = round->state;

    /* Another product's groups may have other members than the roles here, so an operator must ask for their rules. */
    if (c->members.items == NULL && !round_mirror(round)->spec->role_acls) {
        return "copy such rules as those of roles with \"cairn mirror alter --role-acls\"";
    }
    /* The only copy may have skipped it for one of the reasons above. */
    if (rule->deny && !c->syncs && !c->once && !c->counts && round_find_access(round, ACCESS_ACLS, rule) == NULL) {
        return "copy the ACLs again with \"cairn mirror alter --acls\"";
    }
    return NULL;
}

static void take_rule(struct mirror_round *round, const struct kafka_describe_acls_response_resource *resource,
                      const char *name, const struct kafka_describe_acls_response_acl *from)
{
    struct access_copy *c = round->state;
    const char *principal = access_copy_name(round, from->principal);
    const char *host = access_copy_name(round, from->host);
    Acl *rule = round_alloc(round, 1, sizeof *rule);
    char why[ERRMSG_SIZE] =
        "only literal or prefixed rules for \"" USER_PREFIX "\" and \"" ACL_ROLE_PREFIX "\" principals can be copied";

    if (round->job->ended) {
        return;
    }
    bool is_user = strncmp(principal, USER_PREFIX, strlen(USER_PREFIX)) == 0;
    *rule =
        acl_make(is_user ? principal + strlen(USER_PREFIX) : "", from->operation, resource->resource_type, name, host);
    bool is_role = strncmp(principal, ACL_ROLE_PREFIX, strlen(ACL_ROLE_PREFIX)) == 0;
    rule->role = is_role ? (char *)(uintptr_t)principal + strlen(ACL_ROLE_PREFIX) : rule->role;
    rule->prefixed = resource->pattern_type == PATTERN_PREFIXED;
    rule->deny = from->permission_type == PERMISSION_DENY;
    bool valid = (is_user || is_role) && (rule->prefixed || resource->pattern_type == PATTERN_LITERAL) &&
                 (rule->deny || from->permission_type == PERMISSION_ALLOW) &&
                 access_check(ACCESS_ACLS, &rule->base, why) == 0;
    const char *remedy = valid && is_role ? role_remedy(round, rule) : NULL;
    if (remedy != NULL) {
        (void)snprintf(why, sizeof why, "it is for a role");
    }
    valid = valid && remedy == NULL;
    c->n_skipped += !valid;
    if (valid && c->syncs && metadata_mirror_skips_rule(rule)) {
        round_note(round, MIRROR_SYNC_DIFFERS, NULL, -1,
                   "the ACL that denies all users to write to \"%.100s\" is not copied, so that producers can move "
                   "here; add it after the promotion if it is meant to stay",
                   name);
    } else if (valid) {
        c->source.items[c->source.n++] = &rule->base;
        if (!c->counts && acl_has_false_wildcard(rule, why)) {
            round_note(round, MIRROR_FALSE_WILDCARD, NULL, -1, "as at the source, %s", why);
        }
    } else if (!c->counts) {
        struct mirror_note *note = (rule->deny ? round_block : round_note)(
            round, round->code, NULL, -1, "the ACL that %s \"%.100s\" access to \"%.100s\" was skipped: %s",
            rule->deny ? "denies" : "allows", principal, name, why);
        mirror_note_needs_operator(rule->deny ? note : NULL);
        mirror_note_set_remedy(note, "%s", remedy != NULL ? remedy : "");
    }
}

/* Not the rules of the mirror's own user, and not those for topics that stay at the source. */
static bool is_needed(const struct mirror_round *round, const Acl *rule)
{
    const char *own_user = round_mirror(round)->spec->source->sasl_user;
    bool applies = rule->resource != ACL_TOPIC;

    for (uint32_t i = 0; i < round->n_topics && !applies; i++) {
        applies = acl_covers_name(rule, round->topics[i].name);
    }
    return applies && !metadata_mirror_skips_rule(rule) && (own_user[0] == '\0' || strcmp(rule->user, own_user) != 0);
}

static void block_if_lacking(struct mirror_round *round)
{
    const struct access_copy *c = round->state;
    size_t n = 0;

    for (size_t i = 0; i < c->source.n; i++) {
        const Acl *rule = (const Acl *)c->source.items[i];
        n += round_find_access(round, ACCESS_ACLS, rule) == NULL && is_needed(round, rule);
    }
    for (size_t i = 0; i < c->members.n; i++) {
        n += round_find_access(round, ACCESS_MEMBERS, c->members.items[i]) == NULL;
    }
    if (n > 0) {
        struct mirror_note *note = round_block(round, MIRROR_SYNC_OFF, NULL, -1,
                                               "the standby lacks %zu of the primary's ACLs and role members", n);
        mirror_note_needs_operator(note);
        mirror_note_set_remedy(note, "run \"cairn mirror alter %s --sync-acls\"", round_mirror(round)->spec->name);
    }
}

/* The job rests between two counts, so that no promotion waits for them. */
static void finish_count(struct mirror_round *round)
{
    const struct access_copy *c = round->state;
    size_t n = c->n_skipped;

    for (size_t i = 0; i < c->source.n; i++) {
        const Acl *rule = (const Acl *)c->source.items[i];
        n += !metadata_mirror_skips_rule(rule) && round_find_access(round, ACCESS_ACLS, rule) == NULL;
    }
    if (n > 0) {
        round_note(round, MIRROR_SYNC_OFF, NULL, -1,
                   "ACLs of the source that this cluster lacks: %zu. To copy them, run \"cairn mirror alter %s "
                   "--sync-acls\"",
                   n, round_mirror(round)->spec->name);
    }
    round_start(round, false);
    job_schedule(round->job, c->count_pause_ms);
}

static void note_service_names(struct mirror_round *round)
{
    const struct access_copy *c = round->state;
    char text[ERRMSG_SIZE];

    if (!round->job->ended &&
        (rules_name_services(round->service, ACCESS_ACLS, c->source.items, c->source.n, text) ||
         rules_name_services(round->service, ACCESS_MEMBERS, c->members.items, c->members.n, text))) {
        round_note(round, MIRROR_SYNC_LOCAL, NULL, -1, "%s", text);
    }
}

static void rules_received(struct task *task, struct mirror_request *request)
{
    struct mirror_round *round = task->state;
    const struct kafka_describe_acls_response *m = request->response;
    struct access_copy *c = round->state;
    int16_t error_code = request->error == 0 ? m->error_code : 0;
    size_t n = 0;

    bool is_cairn = mirror_source_is_cairn(round_mirror(round)->spec);
    if (c->counts && is_cairn && request->error != 0) {
        round_keep_notes(round, MIRROR_SYNC_OFF);
    } else if (c->counts && (request->error != 0 || error_code != 0)) {
        c->count_pause_ms = error_code != 0 ? JOB_NEVER : COUNT_PAUSE_MS; /* a broker logs each refusal */
        return;
    }
    if (error_code == KAFKA_ERROR_SECURITY_DISABLED) {
        round_note(round, round->code, NULL, -1, "the source has no ACLs, because it runs without an authorizer");
        return;
    }
    if (!access_copy_was_read(round, request, error_code)) {
        return;
    }
    for (int32_t i = 0; i < m->resources_count; i++) {
        n += (size_t)m->resources[i].acls_count;
    }
    c->removes = access_copy_make_list(round, &c->source, n) && c->syncs;
    c->with_subjects = m->with_subjects;
    if (m->roles_claim.length >= 0 && access_copy_make_list(round, &c->members, (size_t)m->members_count)) {
        c->members.n = source_roles_take_members(round, m, c->members.items);
    }
    for (int32_t i = 0; i < m->resources_count; i++) {
        const char *name = access_copy_name(round, m->resources[i].resource_name);
        for (int32_t k = 0; k < m->resources[i].acls_count; k++) {
            take_rule(round, &m->resources[i], name, &m->resources[i].acls[k]);
        }
    }
    if (!c->counts) {
        source_roles_compare(round, m, c->source.items, c->source.n);
        note_service_names(round);
    }
}

static bool follows(const struct metadata_topic *t, int64_t wall_ms)
{
    return topic_follows(&t->mirroring);
}

static void read_rules(struct task *task)
{
    static const struct kafka_describe_acls_request standard = {
        .resource_type_filter = FILTER_ANY,
        .resource_name_filter = {NULL, -1},
        .pattern_type_filter = FILTER_ANY,
        .principal_filter = {NULL, -1},
        .host_filter = {NULL, -1},
        .operation = FILTER_ANY,
        .permission_type = FILTER_ANY,
    };
    struct mirror_round *round = task->state;
    struct kafka_describe_acls_request *all = round_alloc(round, 1, sizeof *all);
    struct source_request *r = round_alloc(round, 1, sizeof *r);
    const struct metadata_mirror *mirror = round_mirror(round);
    struct access_copy *c = round->state;

    *c = (struct access_copy){.job = c->job,
                              .local = c->local,
                              .table = ACCESS_ACLS,
                              .what = "ACLs",
                              .syncs = mirror->spec->sync_acls && mirror_syncs(mirror),
                              .once = mirror->spec->copy_acls,
                              .count_pause_ms = COUNT_PAUSE_MS,
                              .spec_revision = mirror->spec_revision};
    c->counts = !c->syncs && !c->once && mirror_syncs(mirror) &&
                (!mirror->spec->acls_copied || mirror_source_is_cairn(mirror->spec));
    round_list_topics(round, "acls_not_copied", c->counts ? follows : NULL);
    round_start(round, c->syncs || c->once || c->counts || (mirror->spec->acls_copied && mirror_syncs(mirror)));
    if (!round->job->ended) {
        *all = standard;
        all->with_subjects = mirror_source_is_cairn(mirror->spec);
        all->with_roles = all->with_subjects;
        r->request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_ACLS, .body = all};
        round_send(round, r, rules_received);
    }
}

static void compare_rules(struct task *task)
{
    struct mirror_round *round = task->state;
    const struct access_copy *c = round->state;

    if (!c->counts) {
        access_copy_compare(task);
    } else if (c->source.items != NULL && mirror_source_is_cairn(round_mirror(round)->spec)) {
        block_if_lacking(round);
        job_end_round(task);
    } else {
        finish_count(round);
    }
}

/* After an error, the next round copies again. */
static void clear_request(struct task *task)
{
    struct mirror_round *round = task->state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__SetMirror set = CAIRN__NATIVE__SET_MIRROR__INIT;
    Cairn__Native__MirrorSpec spec = *round_mirror(round)->spec;
    const struct access_copy *c = round->state;

    if (!c->once) {
        return;
    }
    log_event(round->service->env->logger, c->n_skipped > 0 ? LOG_WARN : LOG_INFO, "mirror_acls_copied",
              "mirror=%s copied=%zu skipped=%zu", spec.name, c->source.n, c->n_skipped);
    spec.copy_acls = false;
    spec.acls_copied = true;
    set.id = round->job->key;
    set.spec_revision = c->spec_revision;
    set.spec = &spec;
    set.time_ms = service_wall_ms(round->service);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_MIRROR;
    command.set_mirror = &set;
    task_propose(task, &command, MIRROR_SYNC_TIMEOUT_MS, NULL);
}

static const struct job_step acl_steps[] = {
    {"read_rules", read_rules},       {"compare", compare_rules},       {"store", access_copy_store},
    {"log_changes", access_copy_log}, {"clear_request", clear_request}, {0},
};

const struct job_kind mirror_acls_job = {
    MIRROR_SYNC_JOB(struct access_copy), .name = "mirror_acls", .steps = acl_steps, .instance.free = access_copy_free,
    .instance.check = access_copy_check,
};
