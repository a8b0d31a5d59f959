#include "node/fsm/metadata/producer_ids.h"

#include "node/fsm/metadata/metadata_state.h"
#include "proto/base/cursor.h"
#include "proto/base/mutant.h"

static int64_t base_of(const struct metadata_fsm *m)
{
    struct cursor c;

    cursor_init(&c, m->cluster_id.bytes, sizeof m->cluster_id.bytes);
    return PRODUCER_ID_BASE_MIN + (int64_t)(cursor_u64(&c) % (uint64_t)(PRODUCER_ID_BASE_MAX - PRODUCER_ID_BASE_MIN));
}

bool producer_ids_outdated(const struct metadata_fsm *m, int64_t id)
{
    return m->cluster_version >= FOLLOW_METADATA_VERSION && id < PRODUCER_ID_BASE_MIN && !MUTANT(PRODUCER_IDS_FROM_ONE);
}

int64_t producer_ids_issue(struct metadata_fsm *m, uint32_t count)
{
    if (producer_ids_outdated(m, m->producer_id_next)) {
        m->producer_id_low_end = m->producer_id_next;
        m->producer_id_next = base_of(m);
    }
    m->producer_id_next += count;
    return m->producer_id_next - count;
}

struct producer_id_ranges producer_ids_issued(const struct metadata_fsm *m)
{
    if (m->producer_id_low_end == 0) {
        return (struct producer_id_ranges){{{1, m->producer_id_next}}};
    }
    return (struct producer_id_ranges){{{1, m->producer_id_low_end}, {base_of(m), m->producer_id_next}}};
}
