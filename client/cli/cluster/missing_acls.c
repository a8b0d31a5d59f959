#include "client/cli/cluster/missing_acls.h"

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

/* Kafka clients are stopped at a first step, before the node learns what they are going to do. */
static const char *advice_for(const struct cairn_acl *rule)
{
    bool describes = strcmp(rule->operation, "describe") == 0;

    if (describes && strcmp(rule->resource, "topic") == 0) {
        return "; a producer needs --write instead, and a consumer --read";
    }
    if (describes && strcmp(rule->resource, "group") == 0) {
        return "; a consumer needs --read instead";
    }
    if (describes && strcmp(rule->resource, "transactional-id") == 0) {
        return "; a producer needs --write instead";
    }
    if (strcmp(rule->operation, "idempotent-write") == 0) {
        return "; --write on the producer's topic includes this";
    }
    return "";
}

void missing_acls_print(FILE *out, const struct cairn_access *missing)
{
    char text[ACL_RESOURCE_TEXT_SIZE];

    for (size_t i = 0; i < missing->acl_count; i++) {
        const struct cairn_acl *rule = &missing->acls[i];

        if (is_implied(missing, rule)) {
            continue;
        }
        (void)fprintf(out, "%scairn acl allow", comment_for(rule));
        print_quoted(out, rule->user);
        (void)fprintf(out, " --%s", rule->operation);
        print_quoted(out, acl_resource_text(rule->resource, rule->name, rule->prefixed, text));
        (void)fprintf(out, "  # from %s%s\n", rule->host, rule->deny ? "" : advice_for(rule));
    }
}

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
    missing_acls_print(stderr, missing);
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
