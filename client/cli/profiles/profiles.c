#include "client/cli/profiles/profiles.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/output/errors.h"
#include "client/cli/output/escape.h"

const char *profiles_variable(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

bool profiles_name_valid(const char *name)
{
    size_t length = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");

    return length > 0 && length <= PROFILE_NAME_MAX && name[length] == '\0' && name[0] != '.' && name[0] != '-';
}

const char *profiles_path(const char *folder, const char *name, char out[PATH_MAX])
{
    const char *home = profiles_variable("HOME");

    snprintf(out, PATH_MAX, "%s/.config/cairn/%s%s", home != NULL ? home : "", folder, name);
    return out;
}

void profiles_make_folders(char *path)
{
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(path, 0700);
        *slash = '/';
    }
}

const char *profiles_current(void)
{
    static char target[PATH_MAX];
    char path[PATH_MAX];
    ssize_t length = readlink(profiles_path("", PROFILES_CURRENT, path), target, sizeof target - 1);

    if (length <= 0) {
        return NULL;
    }
    target[length] = '\0';
    return strrchr(target, '/') != NULL ? strrchr(target, '/') + 1 : target;
}

static int is_profile(const struct dirent *entry)
{
    return profiles_name_valid(entry->d_name);
}

int profiles_list(struct dirent ***names)
{
    char path[PATH_MAX];
    int n = scandir(profiles_path(PROFILES_FOLDER, "", path), names, is_profile, alphasort);

    if (n < 0) {
        *names = NULL;
        return 0;
    }
    return n;
}

/* @given is the name of a profile or of a file. */
static int resolve(const char *given, char path[PATH_MAX])
{
    bool is_name = profiles_name_valid(given);
    struct stat named;
    struct stat file;
    bool has_file = stat(given, &file) == 0 && !S_ISDIR(file.st_mode);

    if (is_name && stat(profiles_path(PROFILES_FOLDER, given, path), &named) == 0) {
        if (has_file && (file.st_ino != named.st_ino || file.st_dev != named.st_dev)) {
            fprintf(stderr, "cairn: \"%s\" is both a profile and a file here: write ./%s or %s\n", given, given,
                    escaped(path));
            return EXIT_USAGE;
        }
        return EXIT_OK;
    }
    if (is_name && !has_file) {
        fprintf(stderr, "cairn: profile %s: No such file or profile. To see the profiles: cairn profile list\n", given);
        return EXIT_USAGE;
    }
    snprintf(path, PATH_MAX, "%s", given);
    return EXIT_OK;
}

int profiles_choose(struct cli *cli, char path[PATH_MAX])
{
    cli->profile_used = cli->profile != NULL ? cli->profile : profiles_variable("CAIRN_PROFILE");
    if (cli->profile_used != NULL && cli->profile_used[0] == '\0') {
        return cli_usage(cli->command, "--profile is empty");
    }
    if (cli->profile_used != NULL) {
        return resolve(cli->profile_used, path);
    }
    cli->profile_used = profiles_current();
    if (cli->profile_used != NULL) {
        profiles_path(PROFILES_FOLDER, cli->profile_used, path);
    } else if (access(profiles_path("", "profile", path), F_OK) == 0) {
        cli->profile_used = "~/.config/cairn/profile";
    } else {
        path[0] = '\0';
    }
    return EXIT_OK;
}

/* A flag beats the environment, and the environment beats the files. */
void profiles_choose_cluster(struct cli *cli)
{
    const char *variable = profiles_variable("CAIRN_BOOTSTRAP");
    bool profile_wins = cli->profile_bootstrap[0] != '\0' && (cli->profile != NULL || variable == NULL);

    if (cli->bootstrap != NULL) {
        snprintf(cli->cluster, sizeof cli->cluster, "%.200s", cli->bootstrap);
    } else if (profile_wins) {
        cli->bootstrap = cli->profile_bootstrap;
        snprintf(cli->cluster, sizeof cli->cluster, "%.200s (profile %.200s)", cli->bootstrap, cli->profile_used);
    } else {
        if (variable != NULL && profiles_variable("CAIRN_PROFILE") != NULL && cli->profile_bootstrap[0] != '\0' &&
            strcmp(variable, cli->profile_bootstrap) != 0) {
            (void)fprintf(stderr, "cairn: warning: CAIRN_BOOTSTRAP overrides the other addresses of CAIRN_PROFILE\n");
        }
        cli->bootstrap = variable != NULL ? variable : CLI_BOOTSTRAP_DEFAULT;
        snprintf(cli->cluster, sizeof cli->cluster, "%.200s (%s)", cli->bootstrap,
                 variable != NULL ? "CAIRN_BOOTSTRAP" : "the default address");
    }
}
