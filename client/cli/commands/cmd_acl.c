/* Access rules: who may do what. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/missing_acls.h"
#include "client/cli/cluster/rule_change.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/revocation.h"
#include "client/cli/output/json.h"
#include "proto/auth/acl_text.h"

#define RULES_MAX (ACL_OPERATION_END * ARG_LIST_MAX)
#define RESOURCES                                                                                                      \
    "A RESOURCE is the name of a topic, or topic:NAME, group:NAME, transactional-id:NAME, subject:NAME, or the word "  \
    "cluster. A * at the end of a name matches any suffix. The user * matches all users, and ANONYMOUS is a client "   \
    "that has not authenticated. In literal:TYPE:NAME and prefixed:TYPE:NAME, a * is an ordinary character, as in "    \
    "Kafka's tools."

struct acl_args {
    struct arg_list resources[ACL_OPERATION_END];
    const char *host;
    const char *user;
    const char *role;
    struct arg_list token_roles;
    bool deny;
    bool require_all;
};

#define OPERATION(name, NAME, help)                                                                                    \
    {                                                                                                                  \
        name, 0, ARG_LIST, offsetof(struct acl_args, resources[ACL_##NAME]), "RESOURCE", help, ARG_DANGEROUS           \
    }

/* Without its first two rows, it is the table of allow and deny. */
static const struct arg rule_table[] = {
    {"deny", 0, ARG_FLAG, offsetof(struct acl_args, deny), NULL, "revoke deny rules instead of allow rules",
     ARG_DANGEROUS},
    {"require-all", 0, ARG_FLAG, offsetof(struct acl_args, require_all), NULL, REVOCATION_REQUIRE_ALL},
    {"role", 0, ARG_TEXT, offsetof(struct acl_args, role), "NAME", "instead of USER: everybody who has this role"},
    OPERATION("read", READ, "consume from a topic, be a member of a group, read the schemas of a subject"),
    OPERATION("write", WRITE, "produce to a topic, use a transactional id, register schemas"),
    OPERATION("create", CREATE, "create a topic; on the cluster: any topic"),
    OPERATION("delete", DELETE, "delete it, or its records or offsets"),
    OPERATION("alter", ALTER, "add partitions to a topic; on the cluster: change nodes, users and rules"),
    OPERATION("describe", DESCRIBE, "describe it; implied by read, write, delete and alter"),
    OPERATION("describe-configs", DESCRIBE_CONFIGS, "read its configs; on the cluster: also quotas"),
    OPERATION("alter-configs", ALTER_CONFIGS,
              "change its configs; on the cluster: also quotas, and the authorization mode"),
    OPERATION("idempotent-write", IDEMPOTENT_WRITE, "on the cluster: get a producer id; implied by write on any topic"),
    OPERATION("cluster-action", CLUSTER_ACTION,
              "on the cluster: accepted for Kafka compatibility; no request needs it"),
    OPERATION("all", ALL, "all of these"),
    {"host", 0, ARG_TEXT, offsetof(struct acl_args, host), "ADDRESS",
     "only for clients at this address or network (10.0.0.0/8)"},
    {0},
};

static const struct arg list_table[] = {
    {"user", 'u', ARG_TEXT, offsetof(struct acl_args, user), "NAME",
     "only the rules for this user and for all users (*)"},
    {"role", 0, ARG_TEXT, offsetof(struct acl_args, role), "NAME", "only the rules for this role and for all users"},
    {0},
};

static const struct arg check_table[] = {
    {"host", 0, ARG_TEXT, offsetof(struct acl_args, host), "ADDRESS",
     "the client's address; without it, rules with a host are ignored"},
    {"role", 0, ARG_LIST, offsetof(struct acl_args, token_roles), "NAME",
     "a role in the user's token; with it, USER may be left out"},
    {0},
};

/* ---- rules as words ---------------------------------------------------------------------------------------------- */

/* @word is a part of the command line, and is cut into the rule's texts. */
static int parse_resource(const struct command *command, const char *word, struct cairn_acl *rule)
{
    bool is_literal = strncmp(word, ACL_LITERAL_WORD, strlen(ACL_LITERAL_WORD)) == 0;
    bool is_prefixed = strncmp(word, ACL_PREFIXED_WORD, strlen(ACL_PREFIXED_WORD)) == 0;
    char *name = (char *)(uintptr_t)(is_literal || is_prefixed ? strchr(word, ':') + 1 : word);
    uint32_t operation = access_number_of(acl_operation_name, rule->operation);
    uint32_t resource;
    size_t length;

    rule->resource = strchr(name, ':') != NULL ? strsep(&name, ":") : strcmp(name, "cluster") == 0 ? name : "topic";
    resource = access_number_of(acl_resource_name, rule->resource);
    length = strlen(name);
    if (resource == 0) {
        return cli_usage(command, "\"%s\" is not a resource type: use topic, group, transactional-id or subject",
                         rule->resource);
    }
    if (command != &command_acl_revoke && operation != ACL_ALL && (acl_operations_of(resource) >> operation & 1) == 0) {
        return cli_usage(command, "a %s has no operation \"%s\"", rule->resource, rule->operation);
    }
    if (is_literal || is_prefixed) {
        rule->prefixed = is_prefixed;
    } else if (strcspn(name, "*") + 1 < length) {
        return cli_usage(command, "\"%s\": a * is allowed only at the end of a name", name);
    } else {
        rule->prefixed = length > 1 && name[length - 1] == '*';
        name[length - rule->prefixed] = '\0';
    }
    rule->name = resource == ACL_CLUSTER ? ACL_CLUSTER_NAME : name;
    return EXIT_OK;
}

/* Refuses spellings with which a rule would not be about the user who is meant. */
int acl_check_user(const struct command *command, const char *user)
{
    size_t length = strlen(user);

    if (strncmp(user, "User:", strlen("User:")) == 0) {
        return cli_usage(command, "\"%s\": give the name without \"User:\", which only Kafka's tools need", user);
    }
    if (length > 1 && user[length - 1] == '*') {
        return cli_usage(command, "\"%s\": give the whole name of a user, or * alone for all users", user);
    }
    if (strncasecmp(user, ACL_ROLE_PREFIX, strlen(ACL_ROLE_PREFIX)) == 0 || strncasecmp(user, "role:", 5) == 0) {
        fprintf(stderr, "cairn: warning: \"%s\" means a single user with this name. For everybody who has the role, ",
                escaped(user));
        fprintf(stderr, "write %s--role %s\n", command == &command_role_add ? "rules with " : "",
                escaped(strchr(user, ':') + 1));
    }
    return EXIT_OK;
}

int acl_check_role(const struct command *command, const char *role)
{
    if (strncmp(role, ACL_ROLE_PREFIX, strlen(ACL_ROLE_PREFIX)) == 0) {
        return cli_usage(command, "\"%s\": give the name without \"Group:\", which only Kafka's tools need", role);
    }
    if (role[0] == '\0' || role[strlen(role) - 1] == '*') {
        return cli_usage(command, "\"%s\": give the whole name of a role", role);
    }
    return EXIT_OK;
}

static const char *resource_text(const struct cairn_acl *rule, char out[ACL_RESOURCE_TEXT_SIZE])
{
    return acl_resource_text(rule->resource, rule->name, rule->prefixed, out);
}

static void warn_of_false_wildcard(const struct cairn_acl *rule, const char *role)
{
    Acl acl = acl_make(rule->user, ACL_NOTHING, ACL_TOPIC, rule->name, rule->host);
    char text[ERRMSG_SIZE];

    acl.role = (char *)(uintptr_t)role;
    acl.prefixed = rule->prefixed;
    if (acl_has_false_wildcard(&acl, text)) {
        (void)fprintf(stderr, "cairn: warning: %s\n", escaped(text));
    }
}

/* @rules have just been added. Prints nothing if the cluster does not answer. */
static void warn_of_denied_admin(struct cli *cli, const struct acl_args *a, const struct cairn_access *rules)
{
    const struct cairn_acl asked = {.user = a->role != NULL ? ACL_EVERY : a->user,
                                    .operation = "alter",
                                    .resource = "cluster",
                                    .name = ACL_CLUSTER_NAME};
    const char *role = a->role;
    struct cairn_access *verdict;
    struct cairn_error error;
    bool ends_admin_role = false; /* perhaps only at some hosts */

    cli_answered(cli);
    if (cairn_admin_check_access_with_roles(cli->client, &asked, &role, role != NULL ? 1 : 0, cli_left_ms(cli) / 2,
                                            &verdict, &error) != 0) {
        return;
    }
    for (const struct cairn_acl *r = rules->acls; r < rules->acls + rules->acl_count; r++) {
        ends_admin_role |= strcmp(r->resource, "cluster") == 0 &&
                           (strcmp(r->operation, "alter") == 0 || strcmp(r->operation, "all") == 0);
    }
    const char *admin_role = cairn_access_admin_role(verdict, 0);
    if (admin_role != NULL && !ends_admin_role) {
        (void)fprintf(stderr,
                      "cairn: warning: deny rules have no effect on administrators, and role \"%s\" makes "
                      "administrators. To end that, also deny --alter cluster\n",
                      escaped(admin_role));
    } else if (admin_role == NULL && verdict->user_count > 0) {
        (void)fprintf(stderr,
                      "cairn: warning: deny rules have no effect on administrators, and %s is one. See: cairn user "
                      "alter --no-admin\n",
                      escaped(a->user));
    }
    cairn_access_free(verdict);
}

static json_t *rule_json(const struct cairn_acl *rule, const char *role)
{
    json_t *out = json_object();

    json_text_set(out, "user", rule->user);
    json_text_set(out, "permission", rule->deny ? "deny" : "allow");
    json_text_set(out, "operation", rule->operation);
    json_text_set(out, "resource", rule->resource);
    json_text_set(out, "name", rule->name);
    json_object_set_new(out, "prefixed", json_boolean(rule->prefixed));
    json_text_set(out, "host", rule->host);
    json_text_set(out, "role", role);
    if (rule->count > 0) {
        json_object_set_new(out, "count", json_integer((json_int_t)rule->count));
    }
    return out;
}

static bool is_selected(const struct acl_args *filter, const char *user, const char *role)
{
    return filter == NULL || (filter->user == NULL && filter->role == NULL) || strcmp(user, ACL_EVERY) == 0 ||
           (role[0] == '\0' ? filter->user != NULL && strcmp(user, filter->user) == 0
                            : filter->role != NULL && strcmp(role, filter->role) == 0);
}

/* @role: that of all the rules, or ""; NULL: @all is from libcairn, which knows it for each. @filter may be NULL. */
static void print_rules(const struct cli *cli, const struct cairn_access *all, const char *role,
                        const struct acl_args *filter)
{
    const char *titles[] = {"USER", "PERMISSION", "OPERATION", "RESOURCE", "HOST", NULL, NULL};
    json_t *list = json_array();
    char text[ACL_RESOURCE_TEXT_SIZE];

    if (all->acl_count > 0 && all->acls[0].user[0] == '\0') { /* the rules of roles come first */
        titles[5] = "ROLE";
    }
    struct table *table = table_new(titles, titles[5] != NULL ? "llllll" : "lllll");
    for (size_t i = 0; i < all->acl_count; i++) {
        const struct cairn_acl *r = &all->acls[i];
        const char *its_role = role != NULL ? role : cairn_access_acl_role(all, i);
        if (!is_selected(filter, r->user, its_role)) {
            continue;
        }
        if (cli->json) {
            json_array_append_new(list, rule_json(r, its_role));
        } else {
            table_add(table, its_role[0] != '\0' ? "-" : r->user, r->deny ? "deny" : "allow", r->operation,
                      resource_text(r, text), r->host, its_role[0] != '\0' ? its_role : "-");
        }
    }
    if (cli->json) {
        json_print(json_pack("{s:O}", "acls", list));
    } else {
        table_print(table, cli);
    }
    json_decref(list);
    table_free(table);
}

/* ---- commands ---------------------------------------------------------------------------------------------------- */

static int revoke_rules(struct cli *cli, const struct cairn_access *rules, const struct cairn_role *role,
                        const struct acl_args *a)
{
    bool of_role = a->role != NULL;
    const char *name = of_role ? a->role : a->user;
    struct revocation done;
    int rv = revocation_run(cli, (struct access_side){rules, of_role ? role : NULL}, name, &done);

    if (rv != EXIT_OK) {
        return rv;
    }
    if (done.removed < rules->acl_count) {
        fprintf(stderr, "cairn: only %zu of these %zu rules existed: see cairn acl list --%s %s\n", done.removed,
                rules->acl_count, of_role ? "role" : "user", escaped(name));
        rv = EXIT_FAILED;
    } else if (cli->json) {
        json_t *list = json_array();
        for (size_t i = 0; i < rules->acl_count; i++) {
            json_array_append_new(list, rule_json(&rules->acls[i], role->name));
        }
        json_print(json_pack("{s:o, s:O}", "acls", list, "unconfirmed_nodes", done.unconfirmed_nodes));
    } else {
        puts("Removed:");
        print_rules(cli, rules, role->name, NULL);
    }
    json_decref(done.unconfirmed_nodes);
    return a->require_all && !done.is_confirmed ? EXIT_FAILED : rv;
}

/* Like cli_begin(), with --role in place of the operand. */
static int begin_change(struct cli *cli, const struct command *command, int argc, char **argv, struct acl_args *a)
{
    struct command for_role = *command;
    int at;
    int rv = cli_parse(cli, command, argc, argv, a, &at);

    if (rv >= 0) {
        return rv;
    }
    if (a->role == NULL) {
        return cli_begin_parsed(cli, command, argc - at, (const char *const *)argv + at, "user", &a->user);
    }
    if (at < argc) {
        return cli_usage(command, "give a user or --role, not both");
    }
    a->user = "";
    for_role.confirm = command->confirm != NULL ? "Revoke these rules of role" : NULL;
    return cli_begin_parsed(cli, &for_role, 1, &a->role, NULL, NULL);
}

static int run_change(struct cli *cli, const struct command *command, int argc, char **argv)
{
    const bool revokes = command == &command_acl_revoke;
    struct acl_args a = {.host = ACL_EVERY, .deny = command == &command_acl_deny};
    struct cairn_acl rules[RULES_MAX];
    struct cairn_access change = {.acls = rules};
    int rv = begin_change(cli, command, argc, argv, &a);

    if (rv >= 0 ||
        (!revokes &&
         (rv = a.role != NULL ? acl_check_role(command, a.role) : acl_check_user(command, a.user)) != EXIT_OK)) {
        return rv;
    }
    for (uint32_t operation = ACL_ALL; operation < ACL_OPERATION_END; operation++) {
        for (size_t i = 0; i < a.resources[operation].count; i++) {
            struct cairn_acl *rule = &rules[change.acl_count++];
            *rule = (struct cairn_acl){
                .user = a.user, .operation = acl_operation_name(operation), .host = a.host, .deny = a.deny};
            if (parse_resource(command, a.resources[operation].items[i], rule) != EXIT_OK) {
                return EXIT_USAGE;
            }
        }
    }
    if (change.acl_count == 0) {
        return cli_usage(command, "which rule? Give an operation and a resource, such as --read orders");
    }
    const struct cairn_role role = {.name = a.role != NULL ? a.role : "", .acls = rules, .acl_count = change.acl_count};
    if (revokes) {
        return revoke_rules(cli, &change, &role, &a);
    }
    rv = rule_change(cli, (struct access_side){0},
                     a.role != NULL ? (struct access_side){.role = &role} : (struct access_side){.access = &change});
    if (rv != EXIT_OK) {
        return rv;
    }
    for (size_t i = 0; i < change.acl_count; i++) {
        warn_of_false_wildcard(&rules[i], role.name);
    }
    if (a.deny) {
        warn_of_denied_admin(cli, &a, &change);
    }
    if (!cli->json) {
        puts("Added:");
    }
    print_rules(cli, &change, role.name, NULL);
    return EXIT_OK;
}

static int run_list(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct acl_args a = {0};
    struct cairn_access *all;
    struct cairn_error error;
    int rv = cli_begin(cli, command, argc, argv, &a, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    unsigned parts = CAIRN_ACCESS_ACLS | (a.user != NULL ? CAIRN_ACCESS_ROLES : 0);
    if (cairn_admin_list_access(cli->client, parts, cli_left_ms(cli), &all, &error) != 0) {
        return cli_fail(&error);
    }
    print_rules(cli, all, NULL, &a);
    for (size_t i = 0; i < all->acl_count; i++) {
        if (is_selected(&a, all->acls[i].user, cairn_access_acl_role(all, i))) {
            warn_of_false_wildcard(&all->acls[i], cairn_access_acl_role(all, i));
        }
    }
    rules_warn(admin_access_not_enforced(all));
    size_t n;
    const struct cairn_role_member *members = cairn_access_members(all, &n);
    for (size_t i = 0; a.user != NULL && i < n; i++) {
        if (strcmp(members[i].user, a.user) == 0 && !is_selected(&a, "", members[i].role)) {
            fprintf(stderr, "cairn: the user has a role too: see cairn acl list --role %s\n", escaped(members[i].role));
        }
    }
    cairn_access_free(all);
    return EXIT_OK;
}

static void print_verdict(const struct cli *cli, const struct cairn_access *verdict)
{
    const char *admin_role = cairn_access_admin_role(verdict, 0);
    const char *role = admin_role != NULL ? admin_role : cairn_access_acl_role(verdict, 0);

    if (cli->json) {
        json_t *out = json_pack("{s:b, s:b, s:o}", "allowed", verdict->allowed, "admin", verdict->user_count > 0,
                                "rule", verdict->acl_count > 0 ? rule_json(verdict->acls, role) : json_null());
        json_text_set(out, "role", role);
        json_print(out);
    } else if (verdict->acl_count > 0) {
        printf("%s, because of this rule%s%s:\n", verdict->allowed ? "yes" : "no", role[0] != '\0' ? " of role " : "",
               escaped(role));
        print_rules(cli, verdict, NULL, NULL);
    } else if (admin_role != NULL) {
        printf("yes, because role %s makes the user an administrator\n", escaped(role));
    } else {
        puts(verdict->user_count > 0 ? "yes, because the user is an administrator"
             : verdict->allowed      ? "yes, because the user may write to a topic"
                                     : "no, because no rule allows it");
    }
}

static int run_check(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct acl_args a = {0};
    struct cairn_access *verdict;
    struct cairn_error error;
    struct cairn_acl asked;
    int at;
    int rv = cli_parse(cli, command, argc, argv, &a, &at);

    if (rv >= 0) {
        return rv;
    }
    bool has_user = argc - at == 3;
    if (!has_user && (argc - at != 2 || a.token_roles.count == 0)) {
        return cli_usage(command, "give a user, an operation and a resource");
    }
    asked = (struct cairn_acl){.user = has_user ? argv[at] : ACL_EVERY, .operation = argv[argc - 2], .host = a.host};
    if (strchr(argv[argc - 1], '*') != NULL || strcasecmp(asked.operation, "all") == 0) {
        return cli_usage(command, "ask for one operation and one name");
    }
    if ((rv = acl_check_user(command, asked.user)) != EXIT_OK ||
        (rv = parse_resource(command, argv[argc - 1], &asked)) != EXIT_OK || (rv = cli_open(cli)) != EXIT_OK) {
        return rv;
    }
    cli_answered(cli);
    if (cairn_admin_check_access_with_roles(cli->client, &asked, a.token_roles.items, a.token_roles.count,
                                            cli_left_ms(cli), &verdict, &error) != 0) {
        return cli_fail(&error);
    }
    print_verdict(cli, verdict);
    rules_warn(admin_access_not_enforced(verdict));
    rv = verdict->allowed ? EXIT_OK : EXIT_FAILED;
    cairn_access_free(verdict);
    return rv;
}

static int run_missing(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cairn_access *all;
    struct cairn_error error;
    int rv = cli_begin(cli, command, argc, argv, NULL, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    if (cairn_admin_missing_acls(cli->client, cli_left_ms(cli), &all, &error) != 0) {
        return cli_fail(&error);
    }
    if (cli->json) {
        print_rules(cli, all, NULL, NULL);
    } else if (all->acl_count == 0) {
        puts("# No request was missing a rule. Nodes check only with authorization = report or enforce.");
    } else {
        missing_acls_print(stdout, all);
    }
    if (all->incomplete) {
        fprintf(stderr, "cairn: the list may be incomplete: a node did not answer, or reached its limit of entries\n");
    }
    rv = all->incomplete ? EXIT_FAILED : EXIT_OK;
    cairn_access_free(all);
    return rv;
}

const struct command command_acl_allow = {
    .name = "acl allow",
    .dangerous = true,
    .summary = "Add ACL rules that allow operations to a user or a role",
    .operands = "USER",
    .examples = "  cairn acl allow billing --read 'payments-*' --read group:billing\n"
                "  cairn acl allow shop --write orders --write subject:orders-value --host 10.0.0.0/8\n"
                "  cairn acl allow prometheus --describe cluster\n"
                "  cairn acl allow --role developers --all 'dev-*'\n",
    .notes = RESOURCES " To enforce the rules: cairn config alter authentication=required",
    .args = rule_table + 2,
    .run = run_change,
};

const struct command command_acl_deny = {
    .name = "acl deny",
    .dangerous = true,
    .summary = "Add ACL rules that deny operations to a user or a role; they override allow rules",
    .operands = "USER",
    .examples = "  cairn acl deny billing --all payments-cards\n"
                "  cairn acl deny --role contractors --read 'payments-*'\n",
    .notes = RESOURCES " Rules do not apply to administrators. However, a user who is an administrator only "
                       "through a role loses that status if you deny them --alter or --all on the cluster.",
    .args = rule_table + 2,
    .run = run_change,
};

const struct command command_acl_revoke = {
    .name = "acl revoke",
    .summary = "Remove ACL rules, specified as when they were added",
    .operands = "USER",
    .examples =
        "  cairn acl revoke billing --read 'payments-*'\n  cairn acl revoke billing --deny --all payments-cards\n",
    .notes = "Give each resource as \"cairn acl list\" shows it, such as literal:topic:pii-* for a * that is no wildcard. "
             "Exits with 1 if one of the rules did not exist. A node that is cut off cannot learn of the change; the "
             "command names such nodes.",
    .args = rule_table,
    .confirm = "Revoke these rules of user",
    .run = run_change,
};

const struct command command_acl_list = {
    .name = "acl list",
    .summary = "List the ACL rules",
    .examples = "  cairn acl list\n  cairn acl list --user billing\n",
    .args = list_table,
    .run = run_list,
};

const struct command command_acl_check = {
    .name = "acl check",
    .summary = "Check whether a user may perform an operation, and show the deciding rule",
    .operands = "USER OPERATION RESOURCE",
    .examples = "  cairn acl check billing read payments-eu\n  cairn acl check shop write orders --host 10.1.2.3\n"
                "  cairn acl check alice read payments-eu --role developers --role contractors\n",
    .notes = "It answers as if the rules were enforced, and exits with 1 if the answer is no. The roles from "
             "\"cairn role add\" count without --role. The cluster does not know those of a token: give them with "
             "--role.",
    .args = check_table,
    .run = run_check,
};

const struct command command_acl_missing = {
    .name = "acl missing",
    .summary = "Print the ACL rules that requests were missing, as commands",
    .examples = "  cairn acl missing\n",
    .notes = "Set authorization=report, run all your applications, and review these commands before you run them. A "
             "restart clears a node's list.",
    .run = run_missing,
};
