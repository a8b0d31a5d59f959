#include "client/cli/topics/existing_topic.h"

#include <stdlib.h>
#include <string.h>

#include "client/cli/topics/topic_configs.h"
#include "proto/base/units.h"

/* Prints each difference, and writes the commands that remove them to @commands. */
static void compare_counts(const struct cairn_topic_info *topic, const struct cairn_topic_spec *spec, FILE *commands)
{
    if (topic->partition_count < spec->partitions) {
        (void)fprintf(stderr, "cairn: topic %s exists, but has %u of %u partitions\n", topic->name,
                      topic->partition_count, spec->partitions);
        (void)fprintf(commands, "  cairn topic alter %s --partitions %u\n", topic->name, spec->partitions);
    }
    if (topic->replication < spec->replication) {
        (void)fprintf(stderr, "cairn: topic %s exists, but has %u of %u replicas\n", topic->name, topic->replication,
                      spec->replication);
        (void)fprintf(commands, "  cairn topic alter %s --replicas %u\n", topic->name, spec->replication);
    }
}

/* Likewise. Returns false if the topic cannot be altered to match. */
static bool compare_configs(const struct cairn_topic_info *topic, const struct cairn_topic_spec *spec, FILE *commands)
{
    bool can_alter = true;
    size_t differences = 0;

    for (const struct cairn_setting *s = spec->configs; s < spec->configs + spec->config_count; s++) {
        const char *actual = topic_config_effective(topic, s->name);
        char plain[UNITS_NUMBER_SIZE];
        const char *wanted = units_setting(s->name, s->value, plain) ? plain : s->value;

        if (wanted[0] == '\0' || topic_config_equals(actual, wanted)) {
            continue;
        }
        (void)fprintf(stderr, "cairn: topic %s exists, but its %s is ", topic->name, escaped(s->name));
        if (actual == NULL) {
            (void)fprintf(stderr, "unknown, or hidden because you lack describe-configs on it\n");
        } else {
            (void)fprintf(stderr, "\"%s\" instead of ", escaped(actual));
            (void)fprintf(stderr, "\"%s\"\n", escaped(wanted));
        }
        if (differences++ == 0) {
            (void)fprintf(commands, "  cairn topic alter %s", topic->name);
        }
        (void)fprintf(commands, " --config '%s=%s'", s->name, wanted);
        can_alter &= actual == NULL || strcmp(s->name, "schedule.target") != 0;
    }
    (void)fputs(differences > 0 ? "\n" : "", commands);
    return can_alter;
}

static void tell_replacement(const struct cairn_topic_info *topic)
{
    const char *name = topic->name;
    const char *target = topic_config_effective(topic, "schedule.target");

    if (target[0] != '\0') {
        (void)fprintf(stderr, "As long as this topic exists, its target is %s. Give the new one another name.\n",
                      escaped(target));
        return;
    }
    (void)fprintf(stderr,
                  "It is not a schedule topic, and cannot become one. To replace it, stop its producers, and run:\n"
                  "  cairn consume --topic %s --json > %s.jsonl && cairn topic delete %s\n"
                  "Then repeat this command, and put the records back:\n"
                  "  cairn produce --topic %s --input json %s.jsonl\n",
                  name, name, name, name, name);
}

int existing_topic_check(struct cli *cli, const struct cairn_topic_spec *spec)
{
    struct cairn_topic_info *topic;
    struct cairn_error error;
    char *text = NULL;
    size_t size = 0;

    if (spec->config_count == 0 && spec->partitions == 0 && spec->replication == 0) {
        return EXIT_OK;
    }
    if (cairn_admin_describe_topic(cli->client, spec->name, cli_left_ms(cli), &topic, &error) != 0) {
        return cli_fail(&error);
    }
    FILE *commands = open_memstream(&text, &size);
    if (commands == NULL) {
        cairn_topic_info_free(topic);
        return EXIT_FAILED;
    }
    compare_counts(topic, spec, commands); /* first, because once.by fixes the number of partitions */
    bool can_alter = compare_configs(topic, spec, commands);
    bool is_equal = fclose(commands) == 0 && size == 0;
    if (!can_alter) {
        tell_replacement(topic);
    } else if (size > 0) {
        (void)fprintf(stderr, "To change the topic, run:\n%s", text);
    }
    free(text);
    cairn_topic_info_free(topic);
    return is_equal ? EXIT_OK : EXIT_FAILED;
}

static bool keeps_limit(const struct cairn_topic_info *topic, const struct cairn_setting *wanted)
{
    const char *value = topic_config_effective(topic, wanted->name);

    for (size_t i = 0; i < topic->config_count; i++) {
        if (strcmp(topic->configs[i].name, wanted->name) == 0) {
            return true;
        }
    }
    /* As an unsigned number, -1 for "no limit" is the highest. A value that the user cannot see might be -1. */
    return value == NULL || strtoull(value, NULL, 10) > strtoull(wanted->value, NULL, 10);
}

int existing_topic_adopt(struct cli *cli, const struct cairn_topic_spec *spec, struct cairn_error *error)
{
    struct cairn_setting changes[ARG_LIST_MAX] = {spec->configs[0]};
    struct cairn_topic_info *topic;
    size_t count = 1;
    int rv = cairn_admin_describe_topic(cli->client, spec->name, cli->timeout_ms, &topic, error);

    if (rv != 0) {
        return rv;
    }
    for (size_t i = 1; i < spec->config_count; i++) {
        if (!keeps_limit(topic, &spec->configs[i])) {
            changes[count++] = spec->configs[i];
        }
    }
    cairn_topic_info_free(topic);
    return cairn_admin_alter_topic(cli->client, spec->name, changes, count, cli->timeout_ms, error);
}
