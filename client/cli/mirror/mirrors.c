/* Requests about mirrors. */
#include "client/cli/mirror/mirrors.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/admin_call.h"
#include "proto/api/mirror_merge.h"
#include "proto/base/text.h"
#include "proto/native/merge.h"

int mirrors_fail(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)fputs("cairn: ", stderr);
    (void)vfprintf(stderr, format, args);
    (void)fputc('\n', stderr);
    va_end(args);
    return EXIT_FAILED;
}

int mirrors_describe(struct cli *cli, const char *name, Cairn__Native__DescribeMirrorsResponse **all)
{
    Cairn__Native__DescribeMirrorsResponse **answers;
    struct cairn_error error;
    size_t count;

    *all = NULL;
    cli_limit(0); /* each node has a time limit of its own */
    if (admin_describe_mirrors(cli->client, name, cli->timeout_ms, &answers, &count, &error) != 0) {
        return cli_fail(&error);
    }
    *all = mirror_merge(answers, count);
    for (size_t i = 0; i < count; i++) {
        message_free(answers[i] != *all ? answers[i] : NULL);
    }
    free((void *)answers);
    if (*all == NULL) {
        return mirrors_fail("out of memory");
    }
    if (name != NULL && ((*all)->n_mirrors == 0 || name[0] == '\0')) {
        fprintf(stderr, "cairn: mirror \"%s\" does not exist\n", escaped(name));
        message_free(*all);
        *all = NULL;
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

MirrorChange *mirrors_request(const char *name, enum mirror_action action)
{
    MirrorChange *request = message_new(&cairn__native__change_mirror_request__descriptor);

    if (request != NULL) {
        request->name = strdup(name);
        request->action = strdup(mirror_action_name(action));
    }
    if (request == NULL || request->name == NULL || request->action == NULL) {
        message_free(request);
        mirrors_fail("out of memory");
        return NULL;
    }
    return request;
}

/* Up to the next comma that is not a part of the expression, as that of a{1,3} is. */
static size_t pattern_length(const char *text)
{
    int depth = 0;
    size_t i = 0;

    for (; text[i] != '\0' && (text[i] != ',' || depth > 0); i++) {
        if (text[i] == '\\' && text[i + 1] != '\0') {
            i++;
        } else if (strchr("([{", text[i]) != NULL) {
            depth++;
        } else if (strchr(")]}", text[i]) != NULL) {
            depth--;
        }
    }
    return i;
}

static bool add_pattern(const char *text, size_t length, char ***patterns, size_t *count)
{
    char **grown = (char **)realloc((void *)*patterns, (*count + 1) * sizeof *grown);
    char *pattern;
    char *trimmed;

    if (grown == NULL) {
        return false;
    }
    *patterns = grown;
    pattern = strndup(text, length);
    if (pattern == NULL) {
        return false;
    }
    trimmed = text_trim(pattern);
    grown[(*count)++] = memmove(pattern, trimmed, strlen(trimmed) + 1);
    return true;
}

int mirrors_patterns(const struct command *command, const struct arg_list *values, char ***patterns, size_t *count)
{
    for (size_t i = 0; i < values->count; i++) {
        const char *rest = values->items[i];

        do {
            size_t length = pattern_length(rest);

            if (!add_pattern(rest, length, patterns, count)) {
                return mirrors_fail("out of memory");
            }
            if ((*patterns)[*count - 1][0] == '\0') {
                return cli_usage(command, "\"%s\" has an empty topic pattern or list item", values->items[i]);
            }
            rest += length + (rest[length] == ',');
        } while (*rest != '\0');
    }
    return EXIT_OK;
}

int mirrors_change(struct cli *cli, MirrorChange *request, Cairn__Native__ChangeMirrorResponse **answer)
{
    Cairn__Native__ChangeMirrorResponse *response;
    struct cairn_error error;

    cli_answered(cli);
    request->timeout_ms = cli->timeout_ms;
    if (admin_change_mirror(cli->client, request, &response, &error) != 0) {
        return cli_fail(&error);
    }
    if (answer != NULL) {
        *answer = response;
    } else {
        message_free(response);
    }
    return EXIT_OK;
}

int mirrors_act(struct cli *cli, const char *name, enum mirror_action action)
{
    MirrorChange *request = mirrors_request(name, action);
    int rv = request != NULL ? mirrors_change(cli, request, NULL) : EXIT_FAILED;

    message_free(request);
    return rv;
}

int mirrors_describe_topic(struct cli *cli, const char *topic, TopicDescription **out, struct cairn_error *error)
{
    Cairn__Native__DescribeTopicRequest request = CAIRN__NATIVE__DESCRIBE_TOPIC_REQUEST__INIT;
    char what[ERRMSG_SIZE];

    *out = NULL;
    request.name = (char *)(uintptr_t)topic;
    request.long_answer = request.with_erased_keys = true;
    (void)snprintf(what, sizeof what, "describe topic %.100s", topic);
    int rv = admin_ask(cli->client, &request, cli->timeout_ms, what, (void *)out, error);
    if (rv == 0 && (*out)->topic == NULL) {
        message_free(*out);
        *out = NULL;
        return error_set(error, ERR_MALFORMED, "%s: the node's answer cannot be read", what);
    }
    return rv;
}

const char *mirrors_topic_config(const TopicDescription *topic, const char *key)
{
    bool is_hidden = topic->topic->n_effective_configs == 0;
    Cairn__Native__EffectiveConfig **configs = is_hidden ? topic->reversal_configs : topic->topic->effective_configs;

    for (size_t i = 0; i < (is_hidden ? topic->n_reversal_configs : topic->topic->n_effective_configs); i++) {
        if (strcmp(configs[i]->key, key) == 0) {
            return configs[i]->value;
        }
    }
    return "";
}
