/* The job that copies the source's ACLs. It does so once for each request, and then clears spec.copy_acls. If it went
 * on, it would also copy the rule with which an operator stops the source's producers before a promotion. It only adds
 * rules. */
#include <sys/param.h>

#include "node/service/access/service_access.h"
#include "node/service/mirror/mirror_job.h"
#include "node/service/service_internal.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/describe_acls.h"

#define PAUSE_MS 5000
#define RULES_AT_ONCE 300 /* the longest ones still fit into a command */
#define DONE_TIMEOUT_MS 10000
#define USER_PREFIX "User:"

/* Kafka's numbers. */
enum { FILTER_ANY = 1 };
enum { PATTERN_LITERAL = 3, PATTERN_PREFIXED };
enum { PERMISSION_DENY = 2, PERMISSION_ALLOW };

/* Only @job outlasts a round. */
struct acl_copy {
    struct mirror_job job;
    uint64_t spec_revision;
    ProtobufCMessage **rules; /* in the round's memory */
    size_t n_rules;
    size_t n_stored;
    size_t n_skipped;
    struct service_access access;
    struct task_op storing;
};

static void acl_copy_check(const struct task *t)
{
    const struct acl_copy *c = t->state;

    assert(c->n_stored <= c->n_rules && (c->n_rules == 0 || c->rules != NULL));
}

/* ---- reading ---- */

static void take_rule(struct mirror_round *round, const struct kafka_describe_acls_response_resource *resource,
                      const char *name, const struct kafka_describe_acls_response_acl *from)
{
    struct acl_copy *c = round->state;
    const char *principal = round_text(round, from->principal);
    const char *host = round_text(round, from->host);
    Acl *rule = round_alloc(round, 1, sizeof *rule);
    char why[ERRMSG_SIZE] = "only literal or prefixed rules for \"" USER_PREFIX "\" principals are supported";
    bool is_user;

    if (round->job->ended) {
        return;
    }
    is_user = strncmp(principal, USER_PREFIX, strlen(USER_PREFIX)) == 0;
    *rule =
        acl_make(is_user ? principal + strlen(USER_PREFIX) : "", from->operation, resource->resource_type, name, host);
    rule->prefixed = resource->pattern_type == PATTERN_PREFIXED;
    rule->deny = from->permission_type == PERMISSION_DENY;
    if (is_user && (rule->prefixed || resource->pattern_type == PATTERN_LITERAL) &&
        (rule->deny || from->permission_type == PERMISSION_ALLOW) && access_check(ACCESS_ACLS, &rule->base, why) == 0) {
        c->rules[c->n_rules++] = &rule->base;
        return;
    }
    c->n_skipped++;
    round_note(round, round->code, NULL, -1, "the ACL that %s \"%.100s\" access to \"%.100s\" was skipped: %s",
               rule->deny ? "denies" : "allows", principal, name, why);
}

static void rules_received(struct task *task, struct mirror_request *request)
{
    struct mirror_round *round = task->state;
    const struct kafka_describe_acls_response *m = request->response;
    struct acl_copy *c = round->state;
    size_t n = 0;

    if (request->error == 0 && m->error_code == KAFKA_ERROR_SECURITY_DISABLED) {
        round_note(round, round->code, NULL, -1, "the source has no ACLs, because it runs without an authorizer");
        return;
    }
    if (request->error != 0 || m->error_code != 0) {
        round_fail(round, NULL, -1, "cannot read the source's ACLs: %s",
                   request->error != 0 ? request->text : kafka_error_name(m->error_code));
        job_end_round(round->task);
        return;
    }
    for (int32_t i = 0; i < m->resources_count; i++) {
        n += (size_t)m->resources[i].acls_count;
    }
    c->rules = (ProtobufCMessage **)round_alloc(round, n, sizeof(ProtobufCMessage *));
    for (int32_t i = 0; i < m->resources_count; i++) {
        const char *name = round_text(round, m->resources[i].resource_name);
        for (int32_t k = 0; k < m->resources[i].acls_count; k++) {
            take_rule(round, &m->resources[i], name, &m->resources[i].acls[k]);
        }
    }
}

static void read_rules(struct task *task)
{
    struct mirror_round *round = task->state;
    static const struct kafka_describe_acls_request all = {
        .resource_type_filter = FILTER_ANY,
        .resource_name_filter = {NULL, -1},
        .pattern_type_filter = FILTER_ANY,
        .principal_filter = {NULL, -1},
        .host_filter = {NULL, -1},
        .operation = FILTER_ANY,
        .permission_type = FILTER_ANY,
    };
    struct source_request *r = round_alloc(round, 1, sizeof *r);
    const struct metadata_mirror *mirror = round_mirror(round);
    struct acl_copy *c = round->state;

    *c = (struct acl_copy){.job = c->job, .spec_revision = mirror->spec_revision};
    round_list_topics(round, "acls_not_copied", NULL);
    round_start(round, mirror->spec->copy_acls);
    round->keeps_notes = c->job.idle; /* they name the rules that were skipped */
    if (!round->job->ended) {
        r->request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_ACLS, .body = &all};
        round_send(round, r, rules_received);
    }
}

/* ---- storing ---- */

static int put_rules(struct service_access *a)
{
    struct acl_copy *c = container_of(a, struct acl_copy, access);
    size_t n = MIN(c->n_rules - c->n_stored, RULES_AT_ONCE);

    access_items_set(&a->put, ACCESS_ACLS, &c->rules[c->n_stored], n);
    c->n_stored += n;
    return 0;
}

static void rules_stored(struct service_access *a)
{
    struct task_op *op = &container_of(a, struct acl_copy, access)->storing;

    if (task_op_end(op) && a->error != 0) {
        round_fail(op->task->state, NULL, -1, "cannot store the source's ACLs: %s", a->text);
        job_end_round(op->task);
    }
}

/* Rules that deny come first, so that nobody has more rights in between than at the source. */
static void put_denials_first(struct task *task)
{
    struct mirror_round *round = task->state;
    struct acl_copy *c = round->state;
    size_t n = 0;

    for (size_t i = 0; i < c->n_rules; i++) {
        ProtobufCMessage *rule = c->rules[i];
        if (((const Acl *)rule)->deny) {
            c->rules[i] = c->rules[n];
            c->rules[n++] = rule;
        }
    }
}

static void store_rules(struct task *task)
{
    struct mirror_round *round = task->state;
    static const struct service_context own = {
        .who = &service_identity_node, .listener = "", .client = "mirror", .address = ""};
    struct acl_copy *c = round->state;

    if (c->n_stored < c->n_rules) {
        c->access = (struct service_access){.tables = 1u << ACCESS_ACLS, .change = put_rules, .done = rules_stored};
        task_op_begin(task, &c->storing, NULL);
        job_repeat(task, 0, 0);
        service_access(round->service, &own, &c->access);
    }
}

/* After an error, the next round copies again. */
static void clear_request(struct task *task)
{
    struct mirror_round *round = task->state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__SetMirror set = CAIRN__NATIVE__SET_MIRROR__INIT;
    Cairn__Native__MirrorSpec spec = *round_mirror(round)->spec;
    struct acl_copy *c = round->state;

    assert(c->n_stored == c->n_rules);
    log_event(round->service->env->logger, c->n_skipped > 0 ? LOG_WARN : LOG_INFO, "mirror_acls_copied",
              "mirror=%s copied=%zu skipped=%zu", spec.name, c->n_stored, c->n_skipped);
    spec.copy_acls = false;
    set.id = round->job->key;
    set.spec_revision = c->spec_revision;
    set.spec = &spec;
    set.time_ms = service_wall_ms(round->service);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_MIRROR;
    command.set_mirror = &set;
    task_propose(task, &command, DONE_TIMEOUT_MS, NULL);
}

static const struct job_step steps[] = {
    {"read_rules", read_rules},
    {"put_denials_first", put_denials_first},
    {"store_rules", store_rules},
    {"clear_request", clear_request},
    {0},
};

const struct job_kind mirror_acls_job = {
    MIRROR_JOB(struct acl_copy),      .name = "mirror_acls", .generation = mirror_job_generation,
    .tick = mirror_job_tick,          .steps = steps,        .pause_ms = PAUSE_MS,
    .instance.check = acl_copy_check,
};
