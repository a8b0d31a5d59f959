#include "client/cli/cluster/throttle.h"

#include <string.h>

/* Findings cost the nodes more than a poll does, and short moves need no warning. */
#define FIRST_POLL 4
#define EVERY_POLLS 20
#define SURVEY_MS 5000

json_t *throttle_stays(uint64_t bytes_per_s)
{
    char rate[HUMAN_SIZE];

    return json_sprintf("The throttle of %s/s stays after the moves, and also limits repairs. To lift it: cairn config "
                        "alter copy.max.bytes.per.second=",
                        human_bytes((double)bytes_per_s, rate));
}

json_t *throttle_warnings(const struct cairn_survey *s)
{
    json_t *warnings = json_array();

    for (const struct cairn_finding *f = s->findings; f < s->findings + s->finding_count; f++) {
        if (strcmp(f->code, "copy_throttled") == 0) {
            json_array_append_new(warnings, json_sprintf("%s. To lift it: %s", f->text, f->fix));
        }
    }
    return warnings;
}

bool throttle_warn(struct cli *cli, struct progress *progress)
{
    struct cairn_survey *s;
    struct cairn_error error;

    if (cli_interrupted(cli)) {
        return false;
    }
    cli_limit(0); /* each node has a time limit of its own */
    if (cairn_admin_survey(cli->client, CAIRN_SURVEY_FINDINGS, SURVEY_MS, &s, &error) != 0) {
        return false; /* the command's own requests report such a failure */
    }
    json_t *warnings = throttle_warnings(s);
    bool any = json_array_size(warnings) > 0;
    if (any && progress != NULL) {
        progress_end(progress);
    }
    warnings_print(warnings);
    json_decref(warnings);
    cairn_survey_free(s);
    return any;
}

void throttle_watch(struct throttle_watch *w, struct cli *cli, struct progress *progress)
{
    w->polls++;
    if (!w->has_warned && w->polls % EVERY_POLLS == FIRST_POLL) {
        w->has_warned = throttle_warn(cli, progress);
    }
}
