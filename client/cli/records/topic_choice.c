#include "client/cli/records/topic_choice.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/records/name_pattern.h"

/* Takes over @description. */
static int add(struct topic_choice *choice, const char *name, uint32_t partition_count,
               struct cairn_topic_info *description)
{
    for (size_t i = 0; i < choice->count; i++) {
        if (strcmp(choice->names[i], name) == 0) {
            cairn_topic_info_free(description);
            return EXIT_OK;
        }
    }
    char **names = (char **)reallocarray((void *)choice->names, choice->count + 1, sizeof *names);
    choice->names = names != NULL ? names : choice->names;
    uint32_t *counts = reallocarray(choice->partition_counts, choice->count + 1, sizeof *counts);
    choice->partition_counts = counts != NULL ? counts : choice->partition_counts;
    struct cairn_topic_info **descriptions =
        (struct cairn_topic_info **)reallocarray((void *)choice->descriptions, choice->count + 1, sizeof(void *));
    choice->descriptions = descriptions != NULL ? descriptions : choice->descriptions;
    char *copy = names != NULL && counts != NULL && descriptions != NULL ? strdup(name) : NULL;
    if (copy == NULL) {
        cairn_topic_info_free(description);
        fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    names[choice->count] = copy;
    descriptions[choice->count] = description;
    counts[choice->count++] = partition_count;
    return EXIT_OK;
}

static int add_named(struct topic_choice *choice, struct cli *cli, const char *name)
{
    struct cairn_topic_info *info;
    struct cairn_error error;

    if (cairn_admin_describe_topic(cli->client, name, cli_left_ms(cli), &info, &error) != 0) {
        return cli_fail(&error);
    }
    return add(choice, name, info->partition_count, info);
}

/* @regex: @pattern compiled; NULL: @pattern has wildcards. */
static int add_matching(struct topic_choice *choice, struct cli *cli, const char *pattern,
                        const struct name_pattern *regex)
{
    struct cairn_topic_list *all;
    struct cairn_error error;
    bool found = false;
    int rv = EXIT_OK;

    if (cairn_admin_list_topics(cli->client, cli_left_ms(cli), &all, &error) != 0) {
        return cli_fail(&error);
    }
    for (size_t i = 0; i < all->count && rv == EXIT_OK; i++) {
        const char *name = all->topics[i].name;
        if (regex != NULL ? name_pattern_matches(regex, name) : fnmatch(pattern, name, 0) == 0) {
            found = true;
            rv = add(choice, name, all->topics[i].partition_count, NULL);
        }
    }
    cairn_topic_list_free(all);
    if (!found) {
        const char *hint = choice->offers_regex ? "; for a regular expression, use --include" : "";
        fprintf(stderr, "cairn: no topic matches \"%s\"%s\n", escaped(pattern), regex == NULL ? hint : " as a whole");
        return EXIT_FAILED;
    }
    return rv;
}

int topic_choice_add(struct topic_choice *choice, struct cli *cli, const char *name)
{
    return strpbrk(name, "*?[") != NULL ? add_matching(choice, cli, name, NULL) : add_named(choice, cli, name);
}

int topic_choice_open(struct topic_choice *choice, struct cli *cli, const struct arg_list *names, const char *regex)
{
    struct name_pattern compiled;
    int rv = EXIT_OK;

    *choice = (struct topic_choice){.offers_regex = true};
    if (regex != NULL) {
        if (!name_pattern_open(&compiled, regex)) {
            return cli_usage(
                cli->command,
                "--include: \"%s\" is not a regular expression in the syntax of RE2, which has no lookahead", regex);
        }
        rv = add_matching(choice, cli, regex, &compiled);
        name_pattern_close(&compiled);
    }
    for (size_t i = 0; i < names->count && rv == EXIT_OK; i++) {
        rv = topic_choice_add(choice, cli, names->items[i]);
    }
    return rv;
}

void topic_choice_close(struct topic_choice *choice)
{
    for (size_t i = 0; i < choice->count; i++) {
        free(choice->names[i]);
        cairn_topic_info_free(choice->descriptions[i]);
    }
    free((void *)choice->descriptions);
    free((void *)choice->names);
    free(choice->partition_counts);
}
