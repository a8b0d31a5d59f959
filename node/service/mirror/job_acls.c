/* The job that copies the source's ACLs. It does so once for each request, and then clears spec.copy_acls. If it went
 * on, it would also copy the rule with which an operator stops the source's producers before a promotion. It only adds
 * rules. */
#include <sys/param.h>

#include "node/service/access/service_access.h"
#include "node/service/mirror/job.h"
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

struct acl_copy {
    struct job *job;
    uint64_t spec_revision;
    ProtobufCMessage **rules; /* in the round's memory */
    size_t n_rules;
    size_t n_stored;
    size_t n_skipped;
    struct service_access access;
    struct cluster_proposal done;
};

/* ---- reading ---- */

static void take_rule(struct acl_copy *c, const struct kafka_describe_acls_response_resource *resource,
                      const char *name, const struct kafka_describe_acls_response_acl *from)
{
    struct job *job = c->job;
    const char *principal = job_text(job, from->principal);
    const char *host = job_text(job, from->host);
    Acl *rule = job_alloc(job, 1, sizeof *rule);
    char why[ERRMSG_SIZE] = "only literal or prefixed rules for \"" USER_PREFIX "\" principals are supported";
    bool is_user;

    if (job->ended) {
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
    job_note(job, job->kind->code, NULL, -1, "the ACL that %s \"%.100s\" access to \"%.100s\" was skipped: %s",
             rule->deny ? "denies" : "allows", principal, name, why);
}

static void described(struct job_request *r)
{
    const struct kafka_describe_acls_response *m = r->request.response;
    struct job *job = r->job;
    struct acl_copy *c = job->state;
    size_t n = 0;

    if (r->request.error == 0 && m->error_code == KAFKA_ERROR_SECURITY_DISABLED) {
        job_note(job, job->kind->code, NULL, -1, "the source has no ACLs, because it runs without an authorizer");
        return;
    }
    if (r->request.error != 0 || m->error_code != 0) {
        job_fail(job, NULL, -1, "cannot read the source's ACLs: %s",
                 r->request.error != 0 ? r->request.text : kafka_error_name(m->error_code));
        job_end(job);
        return;
    }
    for (int32_t i = 0; i < m->resources_count; i++) {
        n += (size_t)m->resources[i].acls_count;
    }
    c->rules = (ProtobufCMessage **)job_alloc(job, n, sizeof(ProtobufCMessage *));
    for (int32_t i = 0; i < m->resources_count; i++) {
        const char *name = job_text(job, m->resources[i].resource_name);
        for (int32_t k = 0; k < m->resources[i].acls_count; k++) {
            take_rule(c, &m->resources[i], name, &m->resources[i].acls[k]);
        }
    }
}

static void read_rules(struct job *job)
{
    static const struct kafka_describe_acls_request all = {
        .resource_type_filter = FILTER_ANY,
        .resource_name_filter = {NULL, -1},
        .pattern_type_filter = FILTER_ANY,
        .principal_filter = {NULL, -1},
        .host_filter = {NULL, -1},
        .operation = FILTER_ANY,
        .permission_type = FILTER_ANY,
    };
    struct job_request *r = job_alloc(job, 1, sizeof *r);

    *(struct acl_copy *)job->state = (struct acl_copy){.job = job, .spec_revision = job_mirror(job)->spec_revision};
    if (r != NULL) {
        r->request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_ACLS, .body = &all};
        r->answered = described;
        job_send(job, r);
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
    struct job *job = container_of(a, struct acl_copy, access)->job;

    if (a->error != 0) {
        job_fail(job, NULL, -1, "cannot store the source's ACLs: %s", a->text);
        job_end(job);
    }
    job_release(job);
}

/* Rules that deny come first, so that nobody has more rights in between than at the source. */
static void put_denials_first(struct job *job)
{
    struct acl_copy *c = job->state;
    size_t n = 0;

    for (size_t i = 0; i < c->n_rules; i++) {
        ProtobufCMessage *rule = c->rules[i];
        if (((const Acl *)rule)->deny) {
            c->rules[i] = c->rules[n];
            c->rules[n++] = rule;
        }
    }
}

static void store_rules(struct job *job)
{
    static const struct service_context own = {
        .who = &service_identity_node, .listener = "", .client = "mirror", .address = ""};
    struct acl_copy *c = job->state;

    if (c->n_stored < c->n_rules) {
        c->access = (struct service_access){.tables = 1u << ACCESS_ACLS, .change = put_rules, .done = rules_stored};
        job_hold(job);
        job_go_back(job, 0, 0);
        service_access(job->service, &own, &c->access);
    }
}

static void request_cleared(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    job_release(container_of(proposal, struct acl_copy, done)->job); /* after an error, the next round copies again */
}

static void clear_request(struct job *job)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__SetMirror set = CAIRN__NATIVE__SET_MIRROR__INIT;
    Cairn__Native__MirrorSpec spec = *job_mirror(job)->spec;
    struct acl_copy *c = job->state;

    log_event(job->service->env->logger, c->n_skipped > 0 ? LOG_WARN : LOG_INFO, "mirror_acls_copied",
              "mirror=%s copied=%zu skipped=%zu", spec.name, c->n_stored, c->n_skipped);
    spec.copy_acls = false;
    set.id = job->mirror;
    set.spec_revision = c->spec_revision;
    set.spec = &spec;
    set.time_ms = service_wall_ms(job->service);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_MIRROR;
    command.set_mirror = &set;
    c->done = (struct cluster_proposal){.done = request_cleared, .timeout_ms = DONE_TIMEOUT_MS};
    job_hold(job);
    cluster_propose(job->service->cluster, &command, &c->done);
}

static bool is_requested(const struct metadata_mirror *mirror, uint32_t n_topics)
{
    return mirror->spec->copy_acls;
}

static job_step *const steps[] = {read_rules, put_denials_first, store_rules, clear_request, NULL};

const struct job_kind job_copy_acls = {
    .code = "acls_not_copied",
    .wanted = is_requested,
    .steps = steps,
    .pause_ms = PAUSE_MS,
    .keeps_notes = true,
    .state_size = sizeof(struct acl_copy),
};
