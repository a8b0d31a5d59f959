/* Users: who has a password, and who is an administrator. */
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/rule_change.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/revocation.h"
#include "client/cli/output/json.h"
#include "client/cli/records/lines.h"
#include "proto/auth/access.h"

#define PASSWORD_SIZE 2048 /* more than is allowed, so that a long one is refused and not cut */

struct user_args {
    bool admin;
    bool no_admin;
    bool password;
    bool no_password;
    bool require_all;
};

static const struct arg create_table[] = {
    {"admin", 0, ARG_FLAG, offsetof(struct user_args, admin), NULL,
     "make the user an administrator, with all permissions", ARG_DANGEROUS},
    {"no-password", 0, ARG_FLAG, offsetof(struct user_args, no_password), NULL,
     "with --admin: for a user who authenticates with a certificate or a token", ARG_DANGEROUS},
    {0},
};

static const struct arg alter_table[] = {
    {"password", 0, ARG_FLAG, offsetof(struct user_args, password), NULL, "read a new password"},
    {"admin", 0, ARG_FLAG, offsetof(struct user_args, admin), NULL,
     "make the user an administrator, with all permissions", ARG_DANGEROUS},
    {"no-admin", 0, ARG_FLAG, offsetof(struct user_args, no_admin), NULL, "limit the user to what ACL rules allow"},
    {0},
};

static const struct arg delete_table[] = {
    {"require-all", 0, ARG_FLAG, offsetof(struct user_args, require_all), NULL, REVOCATION_REQUIRE_ALL},
    {0},
};

/* ---- passwords --------------------------------------------------------------------------------------------------- */

/* False: there is no usable line, and the reason was printed. */
static bool read_line(struct lines *input, const char *prompt, char out[PASSWORD_SIZE])
{
    enum lines_result result;
    const char *line = "";
    size_t size = 0;

    fputs(prompt, stderr);
    do {
        result = lines_next(input, &line, &size);
    } while (result == LINES_WAIT && lines_read(input) == LINES_OK);
    if (result == LINES_WAIT) {
        fprintf(stderr, "cairn: standard input: %s\n", input->error);
        return false;
    }
    if (size >= PASSWORD_SIZE || memchr(line, '\0', size) != NULL) {
        fprintf(stderr, "cairn: a password is text of at most %d bytes\n", PASSWORD_SIZE - 1);
        return false;
    }
    memcpy(out, line, size);
    out[size] = '\0';
    return true;
}

/* A password may begin with "#" and have quotes, so a file with a comment or with quotes cannot be corrected. */
static void warn_if_doubtful(struct lines *input, const char *password)
{
    size_t length = strlen(password);
    bool more = false;

    for (size_t i = input->begin; i < input->end; i++) {
        more = more || strchr(" \t\r\n", input->buffer[i]) == NULL;
    }
    if (more) {
        fprintf(stderr, "cairn: warning: the first line is the password, even if it is empty or looks like a comment; "
                        "the other lines are ignored\n");
    } else if (length >= 2 && strchr("\"'", password[0]) != NULL && password[length - 1] == password[0]) {
        fprintf(stderr, "cairn: warning: the quotes are part of the password\n");
    }
}

static void restore_terminal(void *settings)
{
    (void)tcsetattr(STDIN_FILENO, TCSANOW, settings);
}

/* The first line of standard input. A terminal asks twice, and shows nothing. */
static int read_password(char out[PASSWORD_SIZE])
{
    struct termios settings;
    char again[PASSWORD_SIZE];
    struct lines input;
    bool equal = true;
    bool ok;

    lines_init(&input, STDIN_FILENO, false);
    if (tcgetattr(STDIN_FILENO, &settings) == 0) {
        struct termios silent = settings;
        silent.c_lflag = (silent.c_lflag & ~(tcflag_t)ECHO) | ECHONL;
        cli_on_stop(1, restore_terminal, &settings);
        restore_terminal(&silent);
        ok = read_line(&input, "Password: ", out) && read_line(&input, "Again: ", again);
        restore_terminal(&settings);
        cli_on_stop(1, NULL, NULL);
        equal = ok && strcmp(out, again) == 0;
    } else {
        ok = read_line(&input, "", out);
        if (ok) {
            warn_if_doubtful(&input, out);
        }
    }
    lines_close(&input);
    if (!ok) {
        return EXIT_FAILED;
    }
    if (!equal || out[0] == '\0') {
        fprintf(stderr, "cairn: %s\n", equal ? "there is no password on standard input" : "the two passwords differ");
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

static int run_verifier(struct cli *cli, const struct command *command, int argc, char **argv)
{
    char password[PASSWORD_SIZE];
    char verifier[CAIRN_VERIFIER_SIZE];
    struct cairn_error error;
    int operands;
    int rv = cli_parse(cli, command, argc, argv, NULL, &operands);

    if (rv >= 0 || (rv = read_password(password)) != EXIT_OK) {
        return rv;
    }
    if (cairn_make_verifier(password, verifier, &error) != 0) {
        return cli_fail(&error);
    }
    if (cli->json) {
        json_print(json_pack("{s:s}", "verifier", verifier));
    } else {
        puts(verifier);
    }
    return EXIT_OK;
}

/* ---- changes ----------------------------------------------------------------------------------------------------- */

static int compare_user(const void *name, const void *user)
{
    return strcmp(name, ((const struct cairn_user *)user)->name);
}

static bool has_user(const struct cairn_access *all, const char *name)
{
    return all->user_count > 0 && bsearch(name, all->users, all->user_count, sizeof *all->users, compare_user) != NULL;
}

static int expect_user(struct cli *cli, const char *name, bool wanted)
{
    struct cairn_access *all;
    struct cairn_error error;

    if (cairn_admin_list_access(cli->client, CAIRN_ACCESS_USERS, cli_left_ms(cli), &all, &error) != 0) {
        return cli_fail(&error);
    }
    bool exists = has_user(all, name);
    cairn_access_free(all);
    if (exists != wanted) {
        fprintf(stderr,
                exists ? "cairn: user %s exists already: see cairn user alter\n" : "cairn: there is no user %s\n",
                escaped(name));
    }
    return exists == wanted ? EXIT_OK : EXIT_FAILED;
}

static int run_put(struct cli *cli, const struct command *command, int argc, char **argv)
{
    const bool creates = command == &command_user_create;
    char password[PASSWORD_SIZE];
    struct cairn_user put = {.password = password};
    struct cairn_user remove;
    struct user_args a = {0};
    int rv = cli_begin(cli, command, argc, argv, &a, "user", &put.name);

    if (rv >= 0) {
        return rv;
    }
    a.password = creates ? !a.no_password : a.password;
    if (a.admin == a.no_admin && (a.admin || !a.password)) {
        return cli_usage(command, creates ? "a user with a certificate or a token needs only rules: see cairn acl allow"
                                          : "give --password, or one of --admin and --no-admin");
    }
    rv = expect_user(cli, put.name, !creates);
    if (rv == EXIT_OK && a.password) {
        cli_limit(0); /* a person may be typing */
        rv = read_password(password);
        cli_answered(cli);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    put.scram_sha_256 = put.scram_sha_512 = a.password;
    put.admin = a.admin;
    remove = (struct cairn_user){.name = put.name, .admin = a.no_admin};
    rv = rule_change(cli, (struct access_side){.access = &(struct cairn_access){.users = &remove, .user_count = 1}},
                     (struct access_side){.access = &(struct cairn_access){.users = &put, .user_count = 1}});
    return rv != EXIT_OK ? rv : cli_done(cli, "user", put.name, creates ? "created" : "altered");
}

static bool is_member(const struct cairn_access *all, const char *user)
{
    size_t n;
    const struct cairn_role_member *members = cairn_access_members(all, &n);
    bool found = false;

    for (size_t i = 0; i < n; i++) {
        found = found || (!members[i].deny_only && strcmp(members[i].user, user) == 0);
    }
    return found;
}

static bool has_password(const struct cairn_access *all, const char *name)
{
    for (const struct cairn_user *u = all->users; u < all->users + all->user_count; u++) {
        if (strcmp(u->name, name) == 0) {
            return u->scram_sha_256 || u->scram_sha_512;
        }
    }
    return false;
}

static void explain_other_logins(const char *name)
{
    (void)fputs(
        "cairn: a token or a certificate with this name still logs in, with the roles of the token and the rules "
        "for all users. To block it: cairn acl deny '",
        stderr);
    for (const char *c = escaped(name); *c != '\0'; c++) {
        (void)(*c == '\'' ? fputs("'\\''", stderr) : fputc(*c, stderr));
    }
    (void)fputs("' --all cluster --all '*' --all 'group:*' --all 'transactional-id:*' --all 'subject:*'\n", stderr);
}

/* Rules that deny stay: the name can still come in with a certificate or a token, and rules for everybody count then. */
static int run_delete(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cairn_user user = {.scram_sha_256 = true, .scram_sha_512 = true, .admin = true};
    struct cairn_access remove = {.users = &user, .user_count = 1};
    struct cairn_access *all;
    struct cairn_acl *allows;
    struct cairn_error error;
    struct user_args a = {0};
    struct revocation done = {0};
    bool denied = false;
    int rv = cli_begin(cli, command, argc, argv, &a, "user", &user.name);

    if (rv >= 0) {
        return rv;
    }
    if (cairn_admin_list_access(cli->client, CAIRN_ACCESS_USERS | CAIRN_ACCESS_ACLS | CAIRN_ACCESS_ROLES,
                                cli_left_ms(cli), &all, &error) != 0) {
        return cli_fail(&error);
    }
    allows = calloc(all->acl_count + 1, sizeof *allows);
    if (allows == NULL) {
        cairn_access_free(all);
        fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    for (size_t i = 0; i < all->acl_count; i++) {
        bool own = user.name[0] != '\0' && strcmp(all->acls[i].user, user.name) == 0;
        denied = denied || (own && all->acls[i].deny);
        if (own && !all->acls[i].deny) {
            allows[remove.acl_count++] = all->acls[i];
        }
    }
    remove.acls = allows;
    bool has_role = is_member(all, user.name);
    /* A user who comes with a certificate or a token has nothing but its rules and roles. If a token gives it the roles,
     * it has only sessions, which cannot be listed. */
    bool is_listed = remove.acl_count > 0 || has_role || has_user(all, user.name);
    bool may_have_rights = is_listed || all->acl_count > 0 || cairn_access_admin_role(all, 0) != NULL;
    if (may_have_rights) {
        rv = revocation_run(cli, (struct access_side){.access = &remove}, user.name, &done);
    } else {
        rv = EXIT_OK;
    }
    bool logs_in_otherwise = rv == EXIT_OK && may_have_rights && !has_password(all, user.name);
    if (rv == EXIT_OK && !is_listed && done.removed == 0) {
        json_decref(done.unconfirmed_nodes);
        fprintf(stderr, "cairn: there is no user %s\n", escaped(user.name));
        rv = EXIT_FAILED;
    }
    if (logs_in_otherwise) {
        explain_other_logins(user.name);
    }
    free(allows);
    cairn_access_free(all);
    if (rv != EXIT_OK) {
        return rv;
    }
    if (has_role) {
        fprintf(stderr, "cairn: the deny rules of its roles still apply to the name: see cairn role list\n");
    }
    if (denied) {
        fprintf(stderr, "cairn: the deny rules remain: see cairn acl list --user %s\n", escaped(user.name));
    }
    if (cli->json) {
        json_t *out = json_object();
        json_text_set(out, "user", user.name);
        json_object_set_new(out, "deleted", json_true());
        json_object_set(out, "unconfirmed_nodes", done.unconfirmed_nodes);
        json_print(out);
    } else {
        (void)cli_done(cli, "user", user.name, "deleted");
    }
    json_decref(done.unconfirmed_nodes);
    return a.require_all && !done.is_confirmed ? EXIT_FAILED : EXIT_OK;
}

/* ---- list -------------------------------------------------------------------------------------------------------- */

/* Maps each member of an administrator role to the first such role, or to null if a deny rule may override it. */
static json_t *find_candidates(const struct cairn_access *all)
{
    json_t *roles = json_object();
    json_t *denied = json_object(); /* "" and "*": the rule is for a role, or for everybody */
    json_t *users = json_object();
    size_t n;
    const struct cairn_role_member *members = cairn_access_members(all, &n); /* sorted by user, and then by role */

    for (size_t i = 0; cairn_access_admin_role(all, i) != NULL; i++) {
        json_object_set_new_nocheck(roles, cairn_access_admin_role(all, i), json_true());
    }
    for (const struct cairn_acl *rule = all->acls; rule != NULL && rule < all->acls + all->acl_count; rule++) {
        if (rule->deny && strcmp(rule->resource, "cluster") == 0) {
            json_object_set_new_nocheck(denied, rule->user, json_true());
        }
    }
    bool doubts_all = json_object_get(denied, "") != NULL || json_object_get(denied, ACL_EVERY) != NULL;
    for (size_t i = 0; i < n; i++) {
        const char *user = members[i].user;
        if (!members[i].deny_only && json_object_get(roles, members[i].role) != NULL &&
            json_object_get(users, user) == NULL) {
            bool is_in_doubt = doubts_all || json_object_get(denied, user) != NULL;
            json_object_set_new_nocheck(users, user, is_in_doubt ? json_null() : json_string_nocheck(members[i].role));
        }
    }
    for (size_t i = 0; i < all->user_count; i++) {
        if (all->users[i].admin) {
            json_object_del(users, all->users[i].name);
        }
    }
    json_decref(denied);
    json_decref(roles);
    return users;
}

/* The role that makes @user an administrator, or "". The cluster decides whether a deny rule overrides it. */
static int find_admin_role(struct cli *cli, const json_t *candidates, const char *user,
                           char role[ACCESS_PRINCIPAL_SIZE], struct cairn_error *error)
{
    const struct cairn_acl asked = {.user = user, .operation = "alter", .resource = "cluster",
                                    .name = ACL_CLUSTER_NAME};
    const json_t *known = json_object_get(candidates, user);
    const char *found = json_string_value(known);
    struct cairn_access *verdict = NULL;
    int rv = 0;

    if (json_is_null(known)) {
        cli_answered(cli);
        rv = cairn_admin_check_access(cli->client, &asked, cli_left_ms(cli), &verdict, error);
        found = cairn_access_admin_role(verdict, 0);
    }
    snprintf(role, ACCESS_PRINCIPAL_SIZE, "%s", found != NULL ? found : "");
    cairn_access_free(verdict);
    return rv;
}

/* Appends {name, admin_role} for each administrator by role who is no user, and so has a certificate or a token. */
static int list_role_admins(struct cli *cli, const struct cairn_access *all, const json_t *candidates, json_t *list,
                            struct cairn_error *error)
{
    size_t n;
    const struct cairn_role_member *members = cairn_access_members(all, &n); /* sorted by user */
    int rv = 0;

    for (size_t i = 0; rv == 0 && i < n; i++) {
        const char *name = members[i].user;
        char role[ACCESS_PRINCIPAL_SIZE];

        if ((i > 0 && strcmp(name, members[i - 1].user) == 0) || has_user(all, name)) {
            continue;
        }
        rv = find_admin_role(cli, candidates, name, role, error);
        if (role[0] == '\0') {
            continue;
        }
        json_t *one = json_object();
        json_text_set(one, "name", name);
        json_text_set(one, "admin_role", role);
        json_array_append_new(list, one);
        if (!cli->json) {
            fprintf(stderr, "cairn: \"%s\" has no password, and is an administrator", escaped(name));
            fprintf(stderr, " by the role \"%s\"\n", escaped(role));
        }
    }
    return rv;
}

static int run_list(struct cli *cli, const struct command *command, int argc, char **argv)
{
    static const char *const titles[] = {"USER", "ADMIN", "PASSWORD FOR", NULL};
    static const char *const mechanisms[] = {"-", "SCRAM-SHA-256, PLAIN", "SCRAM-SHA-512, PLAIN",
                                             "SCRAM-SHA-256, SCRAM-SHA-512, PLAIN"};
    struct cairn_access *all;
    struct cairn_error error;
    int rv = cli_begin(cli, command, argc, argv, NULL, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    if (cairn_admin_list_access(cli->client, CAIRN_ACCESS_USERS | CAIRN_ACCESS_ACLS | CAIRN_ACCESS_ROLES,
                                cli_left_ms(cli), &all, &error) != 0) {
        return cli_fail(&error);
    }
    struct table *table = table_new(titles, "ltt");
    json_t *list = json_array();
    json_t *admin_roles = json_array();
    json_t *role_admins = json_array();
    json_t *candidates = find_candidates(all);
    rv = 0;
    for (size_t i = 0; rv == 0 && i < all->user_count; i++) {
        const struct cairn_user *u = &all->users[i];
        char role[ACCESS_PRINCIPAL_SIZE];

        rv = find_admin_role(cli, candidates, u->name, role, &error);
        json_t *one = json_pack("{s:b, s:b, s:b}", "admin", u->admin, "scram_sha_256", u->scram_sha_256,
                                "scram_sha_512", u->scram_sha_512);
        json_text_set(one, "name", u->name);
        json_text_set(one, "admin_role", role);
        json_array_append_new(list, one);
        table_add(table, u->name, u->admin ? "yes" : role[0] != '\0' ? "by role" : "no",
                  mechanisms[u->scram_sha_256 + 2 * u->scram_sha_512]);
    }
    if (rv == 0 && !cli->json) {
        table_print(table, cli);
    }
    if (rv == 0) {
        rv = list_role_admins(cli, all, candidates, role_admins, &error);
    }
    for (size_t i = 0; rv == 0 && cairn_access_admin_role(all, i) != NULL; i++) {
        const char *role = escaped(cairn_access_admin_role(all, i));
        json_array_append_new(admin_roles, json_string(role));
        if (!cli->json) {
            fprintf(stderr, "cairn: everybody whose token has the role \"%s\" is an administrator too\n", role);
        }
    }
    if (rv == 0 && cli->json) {
        json_print(json_pack("{s:O, s:O, s:O}", "users", list, "admin_roles", admin_roles, "role_admins", role_admins));
    }
    json_decref(candidates);
    json_decref(role_admins);
    json_decref(admin_roles);
    json_decref(list);
    table_free(table);
    cairn_access_free(all);
    return rv == 0 ? EXIT_OK : cli_fail(&error);
}

const struct command command_user_create = {
    .name = "user create",
    .summary = "Create a user with a password",
    .operands = "NAME",
    .examples = "  cairn user create billing < password.txt\n"
                "  cairn user create alice --admin --bootstrap unix:/var/lib/cairn/admin.sock\n",
    .notes = "The password is the first line of standard input; on a terminal, the command prompts for it. Only salted "
             "verifiers are sent to the cluster.",
    .args = create_table,
    .run = run_put,
};

const struct command command_user_alter = {
    .name = "user alter",
    .summary = "Give a user a new password, or make it an administrator",
    .operands = "NAME",
    .examples = "  cairn user alter billing --password < password.txt\n  cairn user alter alice --no-admin\n",
    .notes = "A new password closes the connections that used the old one.",
    .args = alter_table,
    .run = run_put,
};

const struct command command_user_delete = {
    .name = "user delete",
    .summary = "Delete a user and its allow rules, and end its connections and console sessions",
    .operands = "NAME",
    .examples = "  cairn user delete billing\n",
    .notes = "Deny rules remain, also those of its roles, because a certificate or a token can have the same name. "
             "A node that is cut off cannot learn of the change; the command names such nodes.",
    .args = delete_table,
    .confirm = "Delete user",
    .run = run_delete,
};

const struct command command_user_list = {
    .name = "user list",
    .summary = "List the users who have a password or are administrators",
    .examples = "  cairn user list\n",
    .notes = "Those who are administrators through a role but have no password are named on standard error, and in "
             "the JSON field role_admins.",
    .run = run_list,
};

const struct command command_user_verifier = {
    .name = "user verifier",
    .summary = "Hash a password for admin.verifier in cairnd.conf",
    .examples = "  cairn user verifier < password.txt\n",
    .notes = "It needs no cluster. The verifier is for SCRAM-SHA-256 and PLAIN.",
    .run = run_verifier,
};
