#include "node/service/mirror/mirror_sync.h"

#include <jansson.h>
#include <stdio.h>

#include "node/service/admin/mirror_ownership.h"
#include "node/service/mirror/mirror_rules.h"
#include "node/service/service_view.h"

void mirror_json_release(void *json)
{
    json_decref(json);
}

const bool *round_select_groups(struct mirror_round *round, const char *const *names, uint32_t n)
{
    bool *selected = round_alloc(round, n, sizeof *selected);

    if (round->job->ended) {
        return NULL;
    }
    int rv = mirror_select_groups(round_mirror(round)->spec, names, n, selected);
    if (rv != 0) {
        round_fail(round, NULL, -1, "the patterns for groups cannot be used: %s", err_text(rv));
        job_end_round(round->task);
        return NULL;
    }
    return selected;
}

bool mirror_misses_schemas(const struct service *s, const struct metadata_mirror *mirror, struct mirror_note *note)
{
    const struct metadata_fsm *m = service_metadata(s);
    bool needed = false;

    if (mirror->spec->registry != NULL || mirror_source_is_cairn(mirror->spec)) {
        return false;
    }
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        needed = needed || (t->mirroring.mirror == mirror && (t->rules.key_validation != VALIDATION_NONE ||
                                                              t->rules.value_validation != VALIDATION_NONE));
    }
    *note = (struct mirror_note){.code = MIRROR_SYNC_OFF, .partition = -1};
    (void)snprintf(note->text, sizeof note->text,
                   "the mirror does not copy schemas, so records that were written with one may be unreadable here. If "
                   "there are any, run \"cairn mirror alter %s --registry URL\"",
                   mirror->spec->name);
    return needed;
}
