#include "client/cli/cluster/missing_acls.h"

#include <jansson.h>
#include <string.h>
#include <sys/param.h>

#include "client/src/admin/admin_access.h"
#include "proto/auth/acl_text.h"

#define ASK_TIMEOUT_MS 2000u
#define WORDS_MAX 16 /* of a command, that are tried as names */

/* Clients choose these names, and somebody may feed the lines to a shell. */
static void print_quoted(FILE *out, const char *text)
{
    bool plain = text[strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.:@")] == '\0';

    (void)fputs(plain ? " " : " '", out);
    for (text = escaped(text); *text != '\0'; text++) {
        if (*text == '\'') {
            (void)fputs("'\\''", out);
        } else {
            (void)fputc(*text, out);
        }
    }
    (void)fputs(plain ? "" : "'", out);
}

/* Describing and producer ids come with other rights. */
static bool is_implied(const struct cairn_access *all, const struct cairn_acl *rule)
{
    uint32_t operation = access_number_of(acl_operation_name, rule->operation);

    for (size_t i = 0; i < all->acl_count && !rule->deny; i++) {
        const struct cairn_acl *other = &all->acls[i];
        if (other == rule || other->deny || strcmp(other->user, rule->user) != 0) {
            continue;
        }
        if (operation == ACL_IDEMPOTENT_WRITE
                ? strcmp(other->operation, "write") == 0 && strcmp(other->resource, "topic") == 0
                : strcmp(other->name, rule->name) == 0 && strcmp(other->resource, rule->resource) == 0 &&
                      acl_covers_operation(&(Acl){.operation = access_number_of(acl_operation_name, other->operation)},
                                           operation)) {
            return true;
        }
    }
    return false;
}

/* Anybody can put a line here, by trying. So dangerous ones are comments. */
static const char *comment_for(const struct cairn_acl *rule)
{
    if (rule->deny) {
        return "# a rule denies: ";
    }
    if (strchr(rule->name, '*') != NULL || rule->user[0] == '-') {
        return "# odd name: ";
    }
    if (strcmp(rule->resource, "cluster") == 0 && strncmp(rule->operation, "alter", strlen("alter")) == 0) {
        return "# makes an administrator: ";
    }
    return "";
}

static void print_right(FILE *out, const char *operation, const char *resource, const char *name, bool prefixed)
{
    char text[ACL_RESOURCE_TEXT_SIZE];

    (void)fprintf(out, " --%s", operation);
    print_quoted(out, acl_resource_text(resource, name, prefixed, text));
}

static void print_rules(FILE *out, const struct cairn_access *missing)
{
    for (const struct cairn_acl *rule = missing->acls; rule < missing->acls + missing->acl_count; rule++) {
        if (!is_implied(missing, rule)) {
            (void)fprintf(out, "%scairn acl allow", comment_for(rule));
            print_quoted(out, rule->user);
            print_right(out, rule->operation, rule->resource, rule->name, rule->prefixed);
            (void)fprintf(out, "  # from %s\n", rule->host);
        }
    }
}

/* ---- whole grants ---- */

/* Whether a client was stopped before the node could learn what it is going to do. */
static bool is_first_step(const struct cairn_access *missing, const struct cairn_acl *rule)
{
    bool describes = strcmp(rule->operation, "describe") == 0 && strcmp(rule->resource, "cluster") != 0 &&
                     strcmp(rule->resource, "subject") != 0;

    return (describes || strcmp(rule->operation, "idempotent-write") == 0) && comment_for(rule)[0] == '\0' &&
           !is_implied(missing, rule);
}

/* Prints @operation for each @resource on which @user may need it. If there is none, @placeholder stands in, unless
 * it is NULL. Returns the last name that it has printed. */
static const char *print_rights(FILE *out, const struct cairn_access *missing, const char *user, const char *operation,
                                const char *resource, const char *placeholder)
{
    const char *last = NULL;

    for (const struct cairn_acl *rule = missing->acls; rule < missing->acls + missing->acl_count; rule++) {
        if (strcmp(rule->user, user) != 0 || strcmp(rule->resource, resource) != 0 || comment_for(rule)[0] != '\0') {
            continue;
        }
        if (strcmp(rule->operation, operation) == 0 || is_first_step(missing, rule)) {
            last = rule->name;
            print_right(out, operation, resource, last, false);
        }
    }
    if (last == NULL && placeholder != NULL) {
        last = placeholder;
        print_right(out, operation, resource, last, false);
    }
    return last;
}

static void begin_grant(FILE *out, const char *application, const char *user)
{
    (void)fprintf(out, "\n#   %-14s cairn acl allow", application);
    print_quoted(out, user);
}

static void print_grants(FILE *out, const struct cairn_access *missing, const char *user)
{
    char prefix[ACL_RESOURCE_TEXT_SIZE];

    (void)fputs("# Kafka clients are denied one step at a time. If", out);
    print_quoted(out, user);
    (void)fputs(" is an application, use its whole grant instead:", out);
    begin_grant(out, "producer:", user);
    (void)print_rights(out, missing, user, "write", "topic", "TOPIC");
    (void)print_rights(out, missing, user, "write", "transactional-id", NULL);
    begin_grant(out, "consumer:", user);
    (void)print_rights(out, missing, user, "read", "topic", "TOPIC");
    (void)print_rights(out, missing, user, "read", "group", "GROUP");
    begin_grant(out, "Kafka Streams:", user);
    (void)print_rights(out, missing, user, "read", "topic", "INPUT");
    print_right(out, "write", "topic", "OUTPUT", false);
    (void)snprintf(prefix, sizeof prefix, "%s-", print_rights(out, missing, user, "read", "group", "APPLICATION_ID"));
    print_right(out, "all", "topic", prefix, true);
    print_right(out, "write", "transactional-id", prefix, true);
    (void)fputc('\n', out);
}

void missing_acls_print(FILE *out, const struct cairn_access *missing)
{
    json_t *users = json_object();

    print_rules(out, missing);
    for (const struct cairn_acl *rule = missing->acls; rule < missing->acls + missing->acl_count; rule++) {
        if (json_object_get(users, rule->user) == NULL && is_first_step(missing, rule)) {
            (void)json_object_set_new_nocheck(users, rule->user, json_null());
            print_grants(out, missing, rule->user);
        }
    }
    json_decref(users);
}

/* ---- a command's own denial ---- */

/* Prints what the user has lacked on @name, and sets *found if there is something. False: the cluster cannot tell. */
static bool print_own(struct cli *cli, const char *name, bool *found)
{
    struct cairn_access *missing;

    if (admin_own_missing_acls(cli->client, name, MIN(cli->timeout_ms, ASK_TIMEOUT_MS), &missing, NULL) != 0) {
        return false;
    }
    if (missing->acl_count > 0 && !*found) {
        (void)fputs("Ask an administrator for these rights:\n", stderr);
        *found = true;
    }
    print_rules(stderr, missing);
    cairn_access_free(missing);
    return true;
}

void missing_acls_explain(struct cli *cli, int n_words, char **words)
{
    bool found = false;
    bool answers = true;

    cli_limit(0); /* each call has its own time limit */
    for (int i = 0; answers && i < MIN(n_words, WORDS_MAX); i++) {
        const char *name = words[i];

        if (name[0] == '-') { /* only --topic=NAME has a name */
            name = strchr(name, '=') != NULL ? strchr(name, '=') + 1 : "";
        }
        if (name[0] != '\0') {
            answers = print_own(cli, name, &found);
        }
    }
    if (answers && !found) {
        (void)print_own(cli, ACL_CLUSTER_NAME, &found);
    }
    if (!found) {
        (void)fputs("An administrator can list the missing rights with: cairn acl missing\n", stderr);
    }
}
