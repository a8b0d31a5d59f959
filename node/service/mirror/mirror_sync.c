#include "node/service/mirror/mirror_sync.h"

#include <jansson.h>

#include "node/service/mirror/mirror_rules.h"

void mirror_json_release(void *json)
{
    json_decref(json);
}

const bool *round_select_groups(struct mirror_round *round, const char *const *names, uint32_t n)
{
    bool *selected = round_alloc(round, n, sizeof *selected);
    const struct metadata_mirror *mirror = round_mirror(round);

    if (round->job->ended || mirror == NULL) {
        job_end_round(round->task);
        return NULL;
    }
    int rv = mirror_select_groups(mirror->spec, names, n, selected);
    if (rv != 0) {
        round_fail(round, NULL, -1, "the patterns for groups cannot be used: %s", err_text(rv));
        job_end_round(round->task);
        return NULL;
    }
    return selected;
}
