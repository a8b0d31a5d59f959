#include "client/cli/topics/topic_configs.h"

#include <string.h>

#include "client/cli/output/ui.h"
#include "client/src/admin/admin_answer.h"
#include "proto/base/units.h"
#include "proto/native/merge.h"

void cli_warn_review(const ChangeReview *review, const struct cairn_setting *settings, size_t n)
{
    char plain[UNITS_NUMBER_SIZE];

    for (size_t i = 0; review != NULL && i < review->n_warnings; i++) {
        cli_warn_on_stderr(review->warnings[i]);
    }
    for (size_t i = 0; review == NULL && i < n; i++) {
        const struct cairn_setting *s = &settings[i];
        cli_warn_on_stderr(warning_of_config(s->name, units_setting(s->name, s->value, plain) ? plain : s->value));
    }
}

int topic_create(struct cli *cli, const struct cairn_topic_spec *spec, struct cairn_error *error)
{
    ProtobufCMessage *answer = NULL;
    int rv = admin_create_topic(cli->client, spec, cli_left_ms(cli), &answer, error);

    if (rv == 0) {
        const ChangeReview *review = ((const Cairn__Native__CreateTopicResponse *)answer)->review;
        cli_warn_review(review, spec->configs, spec->config_count);
        cli_warn_on_stderr(review == NULL ? warning_of_replicas(spec->replication) : NULL);
    }
    message_free(answer);
    return rv;
}

int topic_configs_parse(const struct command *command, const struct arg_list *list, struct cairn_setting *settings,
                        char (*names)[TOPIC_CONFIG_NAME_SIZE])
{
    for (size_t i = 0; i < list->count; i++) {
        const char *equals = strchr(list->items[i], '=');

        if (equals == NULL || (size_t)(equals - list->items[i]) >= sizeof names[0]) {
            return cli_usage(command, "--config: \"%s\" is not NAME=VALUE with a name of up to %zu bytes",
                             list->items[i], sizeof names[0] - 1);
        }
        (void)snprintf(names[i], sizeof names[i], "%.*s", (int)(equals - list->items[i]), list->items[i]);
        settings[i] = (struct cairn_setting){.name = names[i], .value = equals + 1};
    }
    return EXIT_OK;
}

const char *topic_config_effective(const struct cairn_topic_info *topic, const char *name)
{
    const Cairn__Native__DescribeTopicResponse *answer = admin_answer_of(topic);

    for (size_t i = 0; i < answer->topic->n_effective_configs; i++) {
        if (strcmp(answer->topic->effective_configs[i]->key, name) == 0) {
            return answer->topic->effective_configs[i]->value;
        }
    }
    return NULL;
}

/* Nodes remove the blanks in lists, and write booleans in lower case. */
bool topic_config_equals(const char *stored, const char *wanted)
{
    if (stored == NULL || strcmp(stored, wanted) == 0) {
        return stored != NULL;
    }
    if (strcmp(stored, "true") == 0 || strcmp(stored, "false") == 0) {
        return strcasecmp(stored, wanted) == 0;
    }
    for (const char *at = wanted; *at != '\0'; at++) {
        size_t blanks = strspn(at, " \t");
        if (blanks > 0 && (at[blanks] == ',' || (at > wanted && at[-1] == ','))) {
            at += blanks - 1;
        } else if (*stored++ != *at) {
            return false;
        }
    }
    return *stored == '\0';
}
