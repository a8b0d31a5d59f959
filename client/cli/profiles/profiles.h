/* Named profiles, one for each cluster: the files of ~/.config/cairn/profiles. The symbolic link
 * ~/.config/cairn/current points to the one that "cairn profile use" has chosen. */
#ifndef CAIRN_CLI_PROFILES_H
#define CAIRN_CLI_PROFILES_H

#include <dirent.h>
#include <limits.h>

#include "client/cli/base/context.h"

#define PROFILES_FOLDER "profiles/"
#define PROFILES_CURRENT "current"
#define PROFILE_NAME_MAX 64

/* The value of an environment variable. NULL: it is unset or empty. */
const char *profiles_variable(const char *name);
bool profiles_name_valid(const char *name);
/* ~/.config/cairn/@folder@name */
const char *profiles_path(const char *folder, const char *name, char out[PATH_MAX]);
/* Creates the missing folders of the file @path, for this user only. Opening the file reports what has failed. */
void profiles_make_folders(char *path);
/* The name of the chosen profile. NULL: there is none. */
const char *profiles_current(void);
/* Like scandir(): the names, sorted. Returns 0 if there are none. */
int profiles_list(struct dirent ***names);
/* Finds the profile of this run, and sets cli->profile_used. @path becomes "" if there is none. Returns EXIT_OK, or
 * EXIT_USAGE after it has printed the error. */
int profiles_choose(struct cli *cli, char path[PATH_MAX]);
/* Sets cli->bootstrap and cli->cluster, once the profile is read. */
void profiles_choose_cluster(struct cli *cli);
/* Adds the lines of the profile to @options. Returns EXIT_OK, or EXIT_USAGE after it has printed the error. */
int profile_read(struct cli *cli, struct cairn_options *options);
/* Takes one setting of a profile. Returns what is wrong with it, or NULL. */
const char *profile_set(struct cli *cli, const char *name, const char *value, struct cairn_options *options);

#endif
