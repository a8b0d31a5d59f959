/* The profile: a file with the options of the client, so that no password stands on a command line. Each line is
 * "name = value", with a name of <cairn/options.h>, "bootstrap", "confirm" or "token_command". A line that begins with
 * '#' or ';' is a comment. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>
#include <wordexp.h>

#include "client/cli/profiles/profiles.h"
#include "proto/base/text.h"

#define PROFILE_MAX_BYTES (1u << 20)

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789_."
#define UPPER_CASE "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

const char *profile_set(struct cli *cli, const char *name, const char *value, struct cairn_options *options)
{
    if (name[0] == '\0' || name[strspn(name, NAME_CHARACTERS UPPER_CASE)] != '\0') {
        return "this is not NAME = VALUE: a name consists of letters, digits, '_' and '.'";
    }
    if (strpbrk(name, UPPER_CASE) != NULL) {
        return "the name must be in lower case";
    }
    if (strcmp(name, "bootstrap") == 0) {
        if (strlen(value) >= sizeof cli->profile_bootstrap) {
            return "bootstrap has at most 128 addresses, with 40000 bytes in all";
        }
        snprintf(cli->profile_bootstrap, sizeof cli->profile_bootstrap, "%s", value);
        return NULL;
    }
    if (strcmp(name, "confirm") == 0) {
        cli->profile_confirm = strcasecmp(value, "true") == 0;
        return cli->profile_confirm || strcasecmp(value, "false") == 0 ? NULL : "confirm must be true or false";
    }
    return cairn_options_set(options, name, value) == 0 ? NULL : "out of memory";
}

static bool is_program(const char *word)
{
    wordexp_t words;

    if (strchr(word, '/') == NULL || wordexp(word, &words, WRDE_NOCMD) != 0) {
        return false;
    }
    bool found = words.we_wordc == 1 && access(words.we_wordv[0], X_OK) == 0;
    wordfree(&words);
    return found;
}

/* Like any value, a shell command may be in quotes as a whole. But if the first quote belongs to the command's first
 * word, as in `"/my tools/token" --audience "cairn"`, all quotes are for the shell. */
static char *unquote_command(char *value)
{
    char *command = text_trim(value);
    const char *second = command[0] == '"' || command[0] == '\'' ? strchr(command + 1, command[0]) : NULL;

    if (second == NULL || command[1] == '"' || command[1] == '\'') {
        return text_unquote(command);
    }
    bool ends_word = strchr(" \t=\\", second[-1]) == NULL && strchr(" \t/;|&<>", second[1]) != NULL;
    return (second[1] == '\0' ? is_program(command) : ends_word) ? command : text_unquote(command);
}

/* Returns what is wrong, or NULL. The line itself is never shown, because it may be a password. */
static const char *take_line(struct cli *cli, char *line, mode_t mode, struct cairn_options *options)
{
    char *value = line;
    const char *name = text_trim(strsep(&value, "="));

    if (name[0] == '#' || name[0] == ';' || (name[0] == '\0' && value == NULL)) {
        return NULL;
    }
    if (value == NULL) {
        return name[0] == '[' ? "a profile has no sections, only lines of NAME = VALUE" : "this is not NAME = VALUE";
    }
    bool is_command = strcmp(name, "token_command") == 0;
    if ((mode & (S_IWGRP | S_IWOTH)) != 0 && is_command) {
        return "others can change this command: run chmod 600 on the file";
    }
    if ((mode & (S_IRGRP | S_IROTH)) != 0 && (strcmp(name, "password") == 0 || strcmp(name, "token") == 0)) {
        return "others can read this secret: run chmod 600 on the file";
    }
    return profile_set(cli, name, is_command ? unquote_command(value) : text_unquote(value), options);
}

int profile_read(struct cli *cli, struct cairn_options *options)
{
    const char *wrong = NULL;
    char path[PATH_MAX];
    char errmsg[ERRMSG_SIZE];
    char *text;
    size_t size;
    unsigned number = 0;
    struct stat status;

    if (profiles_choose(cli, path) != EXIT_OK) {
        return EXIT_USAGE;
    }
    if (path[0] == '\0') {
        return EXIT_OK;
    }
    if (text_read_file(path, PROFILE_MAX_BYTES, &text, errmsg) != 0) {
        fprintf(stderr, "cairn: profile %s: %s\n", path, errmsg);
        return EXIT_USAGE;
    }
    size = strlen(text);
    mode_t mode = stat(path, &status) == 0 ? status.st_mode : S_IRWXO;
    for (char *rest = text; wrong == NULL && rest != NULL; number++) {
        wrong = take_line(cli, strsep(&rest, "\n"), mode, options);
    }
    explicit_bzero(text, size);
    free(text);
    if (wrong != NULL) {
        fprintf(stderr, "cairn: profile %s, line %u: %s\n", path, number, wrong);
    }
    return wrong == NULL ? EXIT_OK : EXIT_USAGE;
}
