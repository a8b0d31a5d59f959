/* cairn whoami */
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/src/admin_call.h"
#include "proto/native/access.pb-c.h"

typedef Cairn__Native__WhoamiResponse Whoami;

static void add_role(json_t *roles, const char *name, const char *source, bool deny_only)
{
    json_t *role = json_object();

    json_text_set(role, "role", name);
    json_object_set_new(role, "source", json_string(source));
    json_object_set_new(role, "deny_only", json_boolean(deny_only));
    json_array_append_new(roles, role);
}

static const char *source_of(const Cairn__Native__RoleMember *member)
{
    if (member->mirror != 0) {
        return "mirror";
    }
    return member->managed_by[0] != '\0' ? "cairn apply" : "cairn role add";
}

/* NULL: the client has no token, or a fixed one. */
static const char *token_origin(const struct cli *cli, const Whoami *who)
{
    const struct login *login = cli->client->login;

    return login != NULL && login->tokens != NULL && strcmp(who->method, "OAUTHBEARER") == 0 ? login->tokens->origin
                                                                                             : NULL;
}

static void print_json(const struct cli *cli, const Whoami *who)
{
    json_t *document = json_object();
    json_t *roles = json_array();

    for (size_t i = 0; i < who->n_token_roles; i++) {
        add_role(roles, who->token_roles[i], "token", false);
    }
    for (size_t i = 0; i < who->n_memberships; i++) {
        add_role(roles, who->memberships[i]->role, source_of(who->memberships[i]), who->memberships[i]->deny_only);
    }
    json_text_set(document, "user", who->user);
    json_text_set(document, "method", who->method);
    json_object_set_new(document, "token_from", json_pack("s?", token_origin(cli, who)));
    json_object_set_new(document, "admin", json_boolean(who->admin));
    json_text_set(document, "admin_role", who->admin_role);
    json_object_set_new(document, "roles", roles);
    json_text_set(document, "listener", who->listener);
    json_object_set_new(document, "acls_enforced", json_boolean(who->enforces));
    json_print(document);
}

static void print_roles(const struct cli *cli, const Whoami *who)
{
    static const char *const titles[] = {"ROLE", "FROM"};

    if (who->n_token_roles + who->n_memberships == 0) {
        printf("Roles: none\n");
        return;
    }
    struct table *table = table_new(titles, "lt");
    for (size_t i = 0; i < who->n_token_roles; i++) {
        table_add(table, who->token_roles[i], "token");
    }
    for (size_t i = 0; i < who->n_memberships; i++) {
        const Cairn__Native__RoleMember *member = who->memberships[i];

        table_add(table, member->role, member->deny_only ? "a deleted user: only deny rules apply" : source_of(member));
    }
    printf("\n");
    table_print(table, cli);
    table_free(table);
}

static void print_text(const struct cli *cli, const Whoami *who)
{
    const char *origin = token_origin(cli, who);
    bool is_local = strcmp(who->method, "local") == 0;

    printf("User: %s\n", escaped(who->user));
    printf("Authentication: %s%s%s\n", is_local ? "the admin socket" : escaped(who->method),
           origin != NULL ? ", with a token from " : "", origin != NULL ? origin : "");
    printf("Administrator: %s%s%s\n", who->admin ? "yes" : "no", who->admin_role[0] != '\0' ? ", by the role " : "",
           escaped(who->admin_role));
    if (!is_local) {
        printf("ACLs: %s on the listener \"%s\"\n", who->enforces ? "enforced" : "not enforced",
               escaped(who->listener));
    }
    print_roles(cli, who);
}

static int run_whoami(struct cli *cli, const struct command *command, int argc, char **argv)
{
    Cairn__Native__WhoamiRequest request = CAIRN__NATIVE__WHOAMI_REQUEST__INIT;
    struct cairn_error error;
    Whoami *who;
    int rv = cli_begin(cli, command, argc, argv, NULL, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    if (admin_ask(cli->client, &request, cli_left_ms(cli), "whoami", (void *)&who, &error) != 0) {
        return cli_fail(&error);
    }
    rv = EXIT_OK;
    if (who->must_authenticate) {
        (void)error_set(&error, ERR_AUTHENTICATION, "not logged in to %.150s: %s", cli->cluster,
                        who->login_client_id[0] != '\0' ? "run \"cairn login\"" : "add credentials to a profile");
        rv = cli_fail(&error);
    } else if (cli->json) {
        print_json(cli, who);
    } else {
        print_text(cli, who);
    }
    message_free(who);
    return rv;
}

const struct command command_whoami = {
    .name = "whoami",
    .summary = "Show who you are to the cluster, your roles, and where they come from",
    .examples = "  cairn whoami\n  cairn whoami --profile production --json\n",
    .notes = "It needs no permission. The exit status is 1 if the listener requires a login and you have none.",
    .run = run_whoami,
};
