/* Reports rules that have no effect, in "cairn cluster check" and in the log. They are notes, because scripts depend on
 * the exit status of the check. */
#include <stdio.h>

#include "node/service/access/rule_warnings.h"
#include "node/service/health/health_internal.h"
#include "node/service/health/service_check.h"
#include "node/service/service_guard.h"

#define LOG_CHECK_MS 1000

static bool has_logins_without_rules(struct service *s)
{
    for (unsigned i = 0; i < PORT_PEERS; i++) {
        const struct cluster_port *port = cluster_port(service_cluster(s), i);
        if (port->exposed && guard_authentication(s, port->name) == AUTHENTICATION_REQUIRED &&
            guard_authorization(s, port->name) != AUTHORIZATION_ENFORCE) {
            return true;
        }
    }
    return false;
}

void check_rules(struct check *c)
{
    struct not_enforced open;
    char fix[sizeof open.fix + sizeof " --dry-run"];
    char text[ERRMSG_SIZE];
    size_t n = rules_with_false_wildcards(c->service, text);

    if ((rules_exist(c->service) || has_logins_without_rules(c->service)) && rules_not_enforced(c->service, &open)) {
        (void)snprintf(fix, sizeof fix, "%s --dry-run", open.fix);
        check_add(c, CHECK_NOTE, "rules_off", fix, "%s", open.problem);
    }
    if (n > 0) {
        check_add(c, CHECK_NOTE, "acl_false_wildcard", "cairn acl list", "%zu ACL%s probably no effect: %s", n,
                  n == 1 ? " has" : "s have", text);
    }
    if (rules_lack_logins(c->service, NULL, 0, &open)) {
        (void)snprintf(fix, sizeof fix, "%s --dry-run", open.fix);
        check_add(c, CHECK_NOTE, "rules_without_logins", fix, "%s", open.problem);
    }
    if (rules_of_access_name_services(c->service, service_access_state(c->service), text)) {
        check_add(c, CHECK_NOTE, "service_names_unreserved", "cairn acl list", "%s", text);
    }
    if (rules_get_wrong_names(c->service, text)) {
        check_add(c, CHECK_NOTE, "user_claims_wrong",
                  "set console.oidc.user.claim and sasl.oauthbearer.sub.claim.name to the same claim, one that names "
                  "the person",
                  "%s", text);
    }
}

void log_rule_warnings(struct service *s)
{
    struct rule_log *logged = &s->health->rule_log;
    uint64_t revision = metadata_fsm_revision(service_metadata(s));
    struct not_enforced open;
    char quoted[2 * sizeof open.warning];
    char text[ERRMSG_SIZE];

    if (!service_is_current(s) || revision == logged->revision || env_now_ms(s->env) < logged->next_ms) {
        return;
    }
    const struct rule_log now = {.revision = revision,
                                 .next_ms = env_now_ms(s->env) + LOG_CHECK_MS,
                                 .not_enforced = rules_exist(s) && rules_not_enforced(s, &open),
                                 .false_wildcards = rules_with_false_wildcards(s, text)};
    if (now.not_enforced && !logged->not_enforced) {
        log_event(s->env->logger, LOG_WARN, "rules_not_enforced", "text=%s",
                  log_quote(quoted, sizeof quoted, open.warning));
    }
    if (now.false_wildcards > logged->false_wildcards) {
        log_event(s->env->logger, LOG_WARN, "acl_false_wildcard", "acls=%zu text=%s", now.false_wildcards,
                  log_quote(quoted, sizeof quoted, text));
    }
    if (logged->revision == 0 && rules_get_wrong_names(s, text)) {
        log_event(s->env->logger, LOG_WARN, "user_claims_wrong", "text=%s", log_quote(quoted, sizeof quoted, text));
    }
    *logged = now;
}
