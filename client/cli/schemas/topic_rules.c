#include "client/cli/schemas/topic_rules.h"

#include <string.h>

#include "client/cli/schemas/registry.h"
#include "client/src/admin/admin_answer.h"
#include "proto/native/merge.h"
#include "proto/schema/write_rules.h"

#define SUBJECT_SIZE 1024 /* a name that is cut off is too long to exist */

/* For nodes before 0.4.0. It reads the topic's own subjects; newer nodes search further (destination_rules.c). */
struct search {
    struct cli *cli;
    const struct topic_rules_query *query;
    enum topic_rules result;
};

static void warn_once(const struct topic_rules_query *q, const char *text)
{
    if (text != NULL && json_object_get(q->warned, text) == NULL) {
        (void)fprintf(stderr, "cairn: warning: %s\n", escaped(text));
        (void)json_object_set_new_nocheck(q->warned, text, json_true());
    }
}

static void judge_subject(struct search *s, const char *subject, const json_t *latest)
{
    char rule[WRITE_RULES_WHY_SIZE] = "";
    char text[SUBJECT_SIZE + 2 * WRITE_RULES_WHY_SIZE];
    enum write_rules rules = write_rules_in_version(latest, rule);

    (void)snprintf(text, sizeof text, "subject \"%s\" has %s", subject, rule);
    if (rules == WRITE_RULES_TRANSFORM) {
        (void)fprintf(stderr, "cairn: %s\n", escaped(text));
        s->result = TOPIC_RULES_REFUSE;
    } else if (rules == WRITE_RULES_CONDITION) {
        warn_once(s->query, text);
    }
}

static void check_subject(struct search *s, const char *subject)
{
    json_t *latest = NULL;
    bool forbidden = false;

    if (s->result == TOPIC_RULES_REFUSE) {
        return;
    }
    if (registry_get_if_allowed(s->cli, &forbidden, &latest, "/subjects/%s/versions/latest", subject) != EXIT_OK) {
        s->result = TOPIC_RULES_REFUSE;
    } else if (forbidden) {
        s->result = TOPIC_RULES_HIDDEN;
    } else {
        judge_subject(s, subject, latest);
    }
    json_decref(latest);
}

/* The subject TOPIC-@suffix, in the default context and in that of the chosen subject. */
static void check_suffix(struct search *s, const char *topic, const char *suffix)
{
    const char *chosen = s->query->subject;
    const char *context_end = strncmp(chosen, ":.", 2) == 0 ? strchr(chosen + 2, ':') : NULL;
    char subject[SUBJECT_SIZE];

    (void)snprintf(subject, sizeof subject, "%s-%s", topic, suffix);
    check_subject(s, subject);
    if (context_end != NULL) {
        (void)snprintf(subject, sizeof subject, "%.*s%s-%s", (int)(context_end + 1 - chosen), chosen, topic, suffix);
        check_subject(s, subject);
    }
}

static void check_topic(struct search *s, const char *topic)
{
    check_suffix(s, topic, s->query->is_key ? "key" : "value");
    if (s->query->record_name != NULL) {
        check_suffix(s, topic, s->query->record_name);
    }
}

static void check_target(struct search *s)
{
    struct cairn_topic_info *info;
    struct cairn_error error;
    int code = cairn_admin_describe_topic(s->cli->client, s->query->topic, cli_left_ms(s->cli), &info, &error);

    if (code != 0) {
        if (code != CAIRN_ERR_UNKNOWN_TOPIC) { /* the producer reports that */
            (void)cli_fail(&error);
            s->result = TOPIC_RULES_REFUSE;
        }
        return;
    }
    if (((Cairn__Native__DescribeTopicResponse *)admin_answer_of(info))->topic->n_effective_configs == 0) {
        s->result = TOPIC_RULES_HIDDEN;
    }
    for (size_t i = 0; i < info->config_count; i++) {
        if (strcmp(info->configs[i].name, "schedule.target") == 0) {
            check_topic(s, info->configs[i].value);
        }
    }
    cairn_topic_info_free(info);
}

/* If it can, the node decides, because the user may not be allowed to read a subject or a schedule topic's target. */
enum topic_rules topic_rules_check(struct cli *cli, const struct topic_rules_query *q)
{
    struct search s = {.cli = cli, .query = q, .result = TOPIC_RULES_NONE};
    json_t *answer = NULL;

    cli_answered(cli);
    if (registry_ask(cli, "GET", NULL, true, &answer, "/subjects/%s/versions/%u/encodable?deleted=true&%s=%s",
                     q->subject, q->version, q->is_key ? "keyOf" : "valueOf", q->topic) != EXIT_OK) {
        s.result = TOPIC_RULES_REFUSE;
    } else if (answer == NULL) {
        check_target(&s);
        check_subject(&s, q->subject);
        check_topic(&s, q->topic);
    } else {
        warn_once(q, json_string_value(json_object_get(answer, "warning")));
    }
    json_decref(answer);
    cli_limit(0);
    return s.result;
}
