#include "client/cli/schemas/topic_rules.h"

#include "client/cli/schemas/registry.h"

/* The node decides, because the user may not be allowed to read a subject or a schedule topic's target. */
bool topic_rules_allow(struct cli *cli, const struct topic_rules_query *q)
{
    json_t *answer = NULL;

    cli_answered(cli);
    int rv = registry_ask(cli, "GET", NULL, false, &answer, "/subjects/%s/versions/%u/encodable?deleted=true&%s=%s",
                          q->subject, q->version, q->is_key ? "keyOf" : "valueOf", q->topic);
    const char *warning = json_string_value(json_object_get(answer, "warning"));
    if (warning != NULL && json_object_get(q->warned, warning) == NULL) {
        (void)fprintf(stderr, "cairn: warning: %s\n", escaped(warning));
        (void)json_object_set_new_nocheck(q->warned, warning, json_true());
    }
    json_decref(answer);
    cli_limit(0);
    return rv == EXIT_OK;
}
