/* cairn profile create|list|use|delete: named profiles (contexts), one for each cluster. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/login/token_sources.h"
#include "client/cli/output/json.h"
#include "client/cli/profiles/profiles.h"
#include "client/src/client_tokens.h"

static int file_failed(const char *path)
{
    fprintf(stderr, "cairn: %s: %s\n", escaped(path), strerror(errno));
    return EXIT_FAILED;
}

/* Checks the one operand, and finds its file. */
static int name_read(const struct command *command, int count, char **operands, char path[PATH_MAX])
{
    if (count != 1) {
        return cli_usage(command, count == 0 ? "which profile? NAME is missing" : "one profile at a time");
    }
    if (!profiles_name_valid(operands[0])) {
        return cli_usage(command, "\"%s\" is not allowed: a name has at most %d letters, digits, '.', '_' and '-'",
                         operands[0], PROFILE_NAME_MAX);
    }
    if (profiles_variable("HOME") == NULL) {
        return cli_usage(command, "HOME is not set, so there is no place for profiles");
    }
    profiles_path(PROFILES_FOLDER, operands[0], path);
    return EXIT_OK;
}

static int expect_profile(const char *name, const char *path)
{
    if (access(path, F_OK) != 0) {
        fprintf(stderr, "cairn: there is no profile \"%s\". To see the profiles: cairn profile list\n", name);
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

/* ---- create ------------------------------------------------------------------------------------------------------ */

static const struct arg create_table[] = {
    {"option", 'X', ARG_LIST, 0, "NAME=VALUE",
     "an option of the client, such as user or tls_ca_file, or confirm=true; may be repeated"},
    {0},
};

/* Paths become absolute, because the profile is used in other directories. */
static int line_add(struct cli *cli, const char *item, FILE *text, struct cairn_options *options)
{
    int length = (int)strcspn(item, "=");
    const char *value = item + length + 1;
    char path[PATH_MAX];
    char name[64];
    const char *wrong;

    if (item[length] != '=' || strpbrk(item, "\r\n") != NULL) {
        return cli_usage(cli->command, "--option takes NAME=VALUE, on one line");
    }
    snprintf(name, sizeof name, "%.*s", length, item);
    if (length > 5 && strncmp(item + length - 5, "_file", 5) == 0 && value[0] != '/') {
        char folder[PATH_MAX];
        if (getcwd(folder, sizeof folder) == NULL) {
            return file_failed(".");
        }
        snprintf(path, sizeof path, "%s/%s", folder, value);
        value = path;
    }
    /* The reader removes one pair of quotes, so a value that begins with a quote needs another pair. */
    fprintf(text, value[0] == '"' || value[0] == '\'' ? "%s = \"%s\"\n" : "%s = %s\n", name, value);
    wrong = profile_set(cli, name, value, options);
    return wrong == NULL ? EXIT_OK : cli_usage(cli->command, "--option %s: %s", name, wrong);
}

/* Writes the profile to @text. Opening a client checks the addresses and the options, and connects to nothing. */
static int profile_compose(struct cli *cli, const struct arg_list *items, FILE *text)
{
    const char *bootstrap = cli->bootstrap != NULL ? cli->bootstrap : CLI_BOOTSTRAP_DEFAULT;
    struct cairn_options *options = cairn_options_new();
    struct cairn_client *client = NULL;
    struct cairn_error error;
    int rv = EXIT_OK;

    fprintf(text, "bootstrap = %s\n", bootstrap);
    for (size_t i = 0; i < items->count && rv == EXIT_OK; i++) {
        rv = line_add(cli, items->items[i], text, options);
    }
    char *token_command = options_take(options, TOKEN_COMMAND_OPTION); /* it is not run here */
    const char *own = token_sources_own_credentials(options);
    if (rv == EXIT_OK && token_command != NULL && own != NULL) {
        rv = cli_usage(cli->command, "give either token_command or %s", own);
    }
    if (token_command != NULL) {
        (void)cairn_options_set(options, "token", "placeholder");
    }
    free(token_command);
    if (rv == EXIT_OK && cairn_client_open(bootstrap, options, &client, &error) != 0) {
        rv = cli_fail(&error);
    }
    cairn_client_close(client);
    cairn_options_free(options);
    return rv;
}

/* Only the user can read the file, because it may hold a password. */
static int profile_write(char *path, const char *text, size_t size)
{
    bool written;
    int fd;

    profiles_make_folders(path);
    fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return file_failed(path);
    }
    errno = ENOSPC; /* if the write is short */
    written = write(fd, text, size) == (ssize_t)size;
    if (close(fd) != 0 || !written) {
        int rv = file_failed(path);
        unlink(path);
        return rv;
    }
    return EXIT_OK;
}

static int run_create(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct arg_list items = {0};
    char path[PATH_MAX];
    char *text = NULL;
    size_t size = 0;
    FILE *stream;
    int first;
    int rv = cli_parse(cli, command, argc, argv, &items, &first);

    if (rv >= 0) {
        return rv;
    }
    if (name_read(command, argc - first, argv + first, path) != EXIT_OK) {
        return EXIT_USAGE;
    }
    stream = open_memstream(&text, &size);
    if (stream == NULL) {
        return file_failed(path);
    }
    rv = profile_compose(cli, &items, stream);
    if (fclose(stream) != 0) {
        rv = file_failed(path);
    }
    if (rv == EXIT_OK) {
        rv = profile_write(path, text, size);
    }
    free(text);
    return rv == EXIT_OK ? cli_done(cli, "profile", argv[first], "created") : rv;
}

/* ---- list, use, delete ------------------------------------------------------------------------------------------- */

/* The addresses are "" if the profile names none, or cannot be read. */
static int bootstrap_read(struct cli *cli, const char *path)
{
    struct cairn_options *options = cairn_options_new();
    int rv;

    cli->profile = path;
    cli->profile_bootstrap[0] = '\0';
    rv = profile_read(cli, options);
    cli->profile = NULL;
    cairn_options_free(options);
    return rv;
}

static int run_list(struct cli *cli, const struct command *command, int argc, char **argv)
{
    static const char *const titles[] = {"CURRENT", "PROFILE", "BOOTSTRAP", "FILE"};
    const char *current = profiles_current();
    struct dirent **names;
    struct table *table;
    json_t *list;
    int count;
    int rv = cli_parse(cli, command, argc, argv, NULL, &count);

    if (rv >= 0) {
        return rv;
    }
    rv = EXIT_OK;
    count = profiles_list(&names);
    table = table_new(titles, "llll");
    list = json_array();
    for (int i = 0; i < count; i++) {
        bool is_current = current != NULL && strcmp(current, names[i]->d_name) == 0;
        json_t *item = json_pack("{s:s, s:b}", "name", names[i]->d_name, "current", is_current);
        char path[PATH_MAX];

        if (bootstrap_read(cli, profiles_path(PROFILES_FOLDER, names[i]->d_name, path)) != EXIT_OK) {
            rv = EXIT_FAILED;
        }
        table_add(table, is_current ? "*" : "", names[i]->d_name, cli->profile_bootstrap, path);
        json_text_set(item, "bootstrap", cli->profile_bootstrap);
        json_text_set(item, "file", path);
        json_array_append_new(list, item);
        free(names[i]);
    }
    if (cli->json) {
        json_print(json_pack("{s:O}", "profiles", list));
    } else if (count == 0) {
        printf("No profiles yet. Create one: cairn profile create NAME --bootstrap HOST:PORT\n");
    } else {
        table_print(table, cli);
    }
    json_decref(list);
    table_free(table);
    free((void *)names);
    return rv;
}

static const struct arg use_table[] = {
    {"none", 0, ARG_FLAG, 0, NULL, "have no current profile"},
    {0},
};

/* The link is replaced in one step: a command that runs meanwhile must not fall back to another cluster. @name NULL
 * removes it. */
static int current_set(const char *name)
{
    char target[sizeof PROFILES_FOLDER + PROFILE_NAME_MAX];
    char link[PATH_MAX];
    char next[PATH_MAX];

    profiles_path("", PROFILES_CURRENT, link);
    if (name == NULL) {
        return unlink(link) == 0 || errno == ENOENT ? EXIT_OK : file_failed(link);
    }
    snprintf(target, sizeof target, PROFILES_FOLDER "%s", name);
    (void)unlink(profiles_path("", PROFILES_CURRENT ".new", next));
    return symlink(target, next) == 0 && rename(next, link) == 0 ? EXIT_OK : file_failed(link);
}

static int run_use(struct cli *cli, const struct command *command, int argc, char **argv)
{
    static const char *const stronger[] = {"CAIRN_PROFILE", "CAIRN_BOOTSTRAP"};
    const char *name = NULL;
    char path[PATH_MAX];
    bool none = false;
    int first;
    int rv = cli_parse(cli, command, argc, argv, &none, &first);

    if (rv >= 0) {
        return rv;
    }
    if (none && first < argc) {
        return cli_usage(command, "--none takes no name");
    }
    if (!none) {
        if (name_read(command, argc - first, argv + first, path) != EXIT_OK) {
            return EXIT_USAGE;
        }
        name = argv[first];
    }
    if ((name != NULL && expect_profile(name, path) != EXIT_OK) || current_set(name) != EXIT_OK) {
        return EXIT_FAILED;
    }
    for (size_t i = 0; name != NULL && i < sizeof stronger / sizeof stronger[0]; i++) {
        if (profiles_variable(stronger[i]) != NULL) {
            fprintf(stderr, "cairn: warning: %s overrides the current profile; unset it\n", stronger[i]);
        }
    }
    if (cli->json) {
        json_print(json_pack("{s:s?}", "current", name));
    } else if (name != NULL) {
        printf("The current profile is %s.\n", name);
    } else {
        printf("There is no current profile.\n");
    }
    return EXIT_OK;
}

static int run_delete(struct cli *cli, const struct command *command, int argc, char **argv)
{
    const char *current = profiles_current();
    char path[PATH_MAX];
    int first;
    int rv = cli_parse(cli, command, argc, argv, NULL, &first);

    if (rv >= 0) {
        return rv;
    }
    if (name_read(command, argc - first, argv + first, path) != EXIT_OK) {
        return EXIT_USAGE;
    }
    if (expect_profile(argv[first], path) != EXIT_OK) {
        return EXIT_FAILED;
    }
    if (unlink(path) != 0) {
        return file_failed(path);
    }
    if (current != NULL && strcmp(current, argv[first]) == 0) {
        fprintf(stderr, "cairn: warning: there is no current profile now\n");
        if (current_set(NULL) != EXIT_OK) {
            return EXIT_FAILED;
        }
    }
    return cli_done(cli, "profile", argv[first], "deleted");
}

const struct command command_profile_create = {
    .name = "profile create",
    .summary = "Save a cluster's addresses and credentials as a named profile (context)",
    .operands = "NAME",
    .examples = "  cairn profile create staging --bootstrap node1:7400,node2:7400\n"
                "  cairn profile create production -b node7:9092 -X confirm=true -X token_file=token\n",
    .notes = "The profile is the file ~/.config/cairn/profiles/NAME. Edit it to change the profile, or to add user and "
             "password without showing them on a command line. With confirm=true, commands that delete or "
             "reset something ask first on a terminal. token_command is a shell command that prints a token; it "
             "runs again after half of the token's lifetime.",
    .args = create_table,
    .run = run_create,
};

const struct command command_profile_list = {
    .name = "profile list",
    .summary = "List the profiles, and show the current one",
    .examples = "  cairn profile list\n",
    .run = run_list,
};

const struct command command_profile_use = {
    .name = "profile use",
    .summary = "Choose the profile for commands without --profile",
    .operands = "NAME | --none",
    .examples = "  cairn profile use staging\n  cairn profile use --none\n",
    .notes = "The environment variables CAIRN_PROFILE and CAIRN_BOOTSTRAP override the current profile.",
    .args = use_table,
    .run = run_use,
};

const struct command command_profile_delete = {
    .name = "profile delete",
    .dangerous = true,
    .summary = "Delete a profile; the cluster is not changed",
    .operands = "NAME",
    .examples = "  cairn profile delete staging\n",
    .run = run_delete,
};
