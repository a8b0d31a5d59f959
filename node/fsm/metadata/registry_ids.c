#include "node/fsm/metadata/registry_ids.h"

#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_state.h"
#include "proto/base/crc32c.h"

/* REGISTRY_OWN_RANGES or more: @id is in none. */
static uint32_t range_of(uint32_t id)
{
    return id < REGISTRY_OWN_IDS_BEGIN ? REGISTRY_OWN_RANGES : (id - REGISTRY_OWN_IDS_BEGIN) / REGISTRY_OWN_RANGE_IDS;
}

static uint32_t preferred_range(const char *cluster_id)
{
    return crc32c(0, cluster_id, strlen(cluster_id)) % REGISTRY_OWN_RANGES;
}

static void choose_range(struct metadata_fsm *m)
{
    struct registry *r = &m->registry;
    bool taken[REGISTRY_OWN_RANGES + 1] = {false};
    char self[UUID_TEXT_SIZE];

    if (r->own_id_next != 0 || metadata_fsm_version(m) < MIRROR_SYNC_VERSION) {
        return;
    }
    uint32_t range = preferred_range(uuid_format(&m->cluster_id, self));
    for (uint32_t i = 0; i < m->n_mirrors; i++) {
        const char *source = m->mirrors[i]->spec->source_cluster_id;
        /* If both prefer the same range, the cluster with the lower id gets it. */
        taken[preferred_range(source)] |= preferred_range(source) != range || strcmp(source, self) < 0;
    }
    taken[MIN(range_of(r->id_next - 1), REGISTRY_OWN_RANGES)] = true;
    for (const struct registry_schema *s = r->schemas; s != NULL; s = s->next) {
        taken[MIN(range_of(s->id), REGISTRY_OWN_RANGES)] = true;
    }
    for (uint32_t i = 0; i < REGISTRY_OWN_RANGES && taken[range]; i++) {
        range = (range + 1) % REGISTRY_OWN_RANGES;
    }
    r->own_id_next = REGISTRY_OWN_IDS_BEGIN + range * REGISTRY_OWN_RANGE_IDS;
    r->id_next = MAX(r->id_next, 1);
}

void registry_ids_reserve(struct metadata_fsm *m)
{
    if (m->n_mirrors > 0) {
        choose_range(m);
    }
}

void registry_ids_restore(struct metadata_fsm *m, uint32_t last)
{
    m->registry.id_next = MAX(m->registry.id_next, last + 1);
    if (range_of(last) < REGISTRY_OWN_RANGES) {
        choose_range(m);
    }
}

uint32_t registry_ids_next(const struct registry *r)
{
    uint32_t id = r->own_id_next;

    if (id == 0) {
        return MAX(r->id_next, 1);
    }
    while (registry_with_id(r, id) != NULL) { /* the range is used up, and the next one has imported schemas */
        id++;
    }
    return id;
}

void registry_ids_use(struct registry *r, uint32_t id)
{
    if (r->own_id_next != 0 && id >= r->own_id_next && range_of(id) == range_of(r->own_id_next)) {
        r->own_id_next = id + 1;
    }
    r->id_next = MAX(r->id_next, id + 1);
}
