/* Roles: who has them without a token, and which of them make administrators. */
#include "client/cli/cli.h"
#include "client/cli/cluster/rule_change.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/revocation.h"
#include "client/cli/output/json.h"

struct role_args {
    bool admin;
    bool require_all;
};

static const struct arg add_table[] = {
    {"admin", 0, ARG_FLAG, offsetof(struct role_args, admin), NULL, "make everybody who has the role an administrator",
     ARG_DANGEROUS},
    {0},
};

static const struct arg revoke_table[] = {
    {"admin", 0, ARG_FLAG, offsetof(struct role_args, admin), NULL, "limit the role to what ACL rules allow",
     ARG_DANGEROUS},
    {"require-all", 0, ARG_FLAG, offsetof(struct role_args, require_all), NULL, REVOCATION_REQUIRE_ALL},
    {0},
};

static int remove_from_role(struct cli *cli, const struct cairn_role *role, bool require_all)
{
    size_t wanted = role->member_count + role->admin;
    struct revocation done;
    int rv = revocation_run(cli, (struct access_side){.role = role}, role->name, &done);

    if (rv != EXIT_OK) {
        return rv;
    }
    if (done.removed < wanted) {
        (void)fprintf(stderr, "cairn: only %zu of these %zu entries existed: see cairn role list%s\n", done.removed,
                      wanted, role->member_count > 0 ? ". Roles from tokens are not in it: ask their issuer" : "");
        rv = EXIT_FAILED;
    } else if (cli->json) {
        json_t *out = json_pack("{s:b, s:O}", "altered", true, "unconfirmed_nodes", done.unconfirmed_nodes);
        json_text_set(out, "role", role->name);
        json_print(out);
    } else {
        rv = cli_done(cli, "role", role->name, "altered");
    }
    json_decref(done.unconfirmed_nodes);
    return require_all && !done.is_confirmed ? EXIT_FAILED : rv;
}

static int run_change(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct role_args a = {0};
    int at;
    int rv = cli_parse(cli, command, argc, argv, &a, &at);

    if (rv >= 0) {
        return rv;
    }
    if (argc - at < (a.admin ? 1 : 2)) {
        return cli_usage(command, "give a role, and then users or --admin");
    }
    for (int i = at; command == &command_role_add && i < argc; i++) {
        rv = i == at ? acl_check_role(command, argv[i]) : acl_check_user(command, argv[i]);
        if (rv != EXIT_OK) {
            return rv;
        }
    }
    const char *const *words = (const char *const *)argv + at;
    const struct cairn_role role = {
        .name = words[0], .members = words + 1, .member_count = (size_t)(argc - at - 1), .admin = a.admin};
    rv = cli_begin_parsed(cli, command, 1, words, NULL, NULL);
    if (rv >= 0) {
        return rv;
    }
    if (command == &command_role_revoke) {
        return remove_from_role(cli, &role, a.require_all);
    }
    rv = rule_change(cli, (struct access_side){0}, (struct access_side){.role = &role});
    return rv != EXIT_OK ? rv : cli_done(cli, "role", role.name, "altered");
}

static void print_json(const struct cairn_access *all)
{
    json_t *list = json_array();
    json_t *admins = json_array();
    size_t n;
    const struct cairn_role_member *members = cairn_access_members(all, &n);

    for (size_t i = 0; i < n; i++) {
        json_t *one = json_pack("{s:b}", "deny_only", members[i].deny_only);
        json_text_set(one, "role", members[i].role);
        json_text_set(one, "user", members[i].user);
        json_array_append_new(list, one);
    }
    for (size_t i = 0; cairn_access_admin_role(all, i) != NULL; i++) {
        json_array_append_new(admins, json_string(escaped(cairn_access_admin_role(all, i))));
    }
    json_print(json_pack("{s:o, s:o}", "members", list, "admin_roles", admins));
}

static void print_table(const struct cli *cli, const struct cairn_access *all)
{
    static const char *const titles[] = {"ROLE", "USER", "NOTE", NULL};
    struct table *table = table_new(titles, "llt");
    size_t n;
    const struct cairn_role_member *members = cairn_access_members(all, &n);

    for (size_t i = 0; cairn_access_admin_role(all, i) != NULL; i++) {
        table_add(table, cairn_access_admin_role(all, i), "-", "makes administrators");
    }
    for (size_t i = 0; i < n; i++) {
        table_add(table, members[i].role, members[i].user,
                  members[i].deny_only ? "deleted user: only deny rules" : "-");
    }
    table_print(table, cli);
    table_free(table);
}

static int run_list(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cairn_access *all;
    struct cairn_error error;
    int rv = cli_begin(cli, command, argc, argv, NULL, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    if (cairn_admin_list_access(cli->client, CAIRN_ACCESS_ROLES, cli_left_ms(cli), &all, &error) != 0) {
        return cli_fail(&error);
    }
    if (cli->json) {
        print_json(all);
    } else {
        print_table(cli, all);
    }
    cairn_access_free(all);
    return EXIT_OK;
}

const struct command command_role_add = {
    .name = "role add",
    .dangerous = true,
    .summary = "Give a role to users, or make its members administrators",
    .operands = "ROLE [USER...]",
    .examples = "  cairn role add developers alice bob\n  cairn role add operators --admin\n",
    .notes = "The users have the role with a password, a certificate or a token. A token can give more roles: see "
             "oauth.roles.claim. A role gets its rights from \"cairn acl allow --role\".",
    .args = add_table,
    .run = run_change,
};

const struct command command_role_revoke = {
    .name = "role revoke",
    .summary = "Take a role from users, also on their open connections",
    .operands = "ROLE [USER...]",
    .examples = "  cairn role revoke developers bob\n  cairn role revoke operators --admin\n",
    .notes = "The role's deny rules no longer apply to them either. A user keeps a role that its token gives it. Exits "
             "with 1 if a user did not have the role.",
    .args = revoke_table,
    .confirm = "Revoke role",
    .run = run_change,
};

const struct command command_role_list = {
    .name = "role list",
    .summary = "List the members of roles, and the roles that make administrators",
    .examples = "  cairn role list\n",
    .notes = "Roles that come from tokens are not listed.",
    .run = run_list,
};
