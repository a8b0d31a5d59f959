#include "node/fsm/metadata/partition_additions.h"

#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_state.h"

const struct partition_addition *partition_additions(const struct metadata_fsm *m, uint32_t *n)
{
    *n = m->n_additions;
    return m->additions;
}

int partition_additions_append(struct metadata_fsm *m, const struct partition_addition *added)
{
    if (m->n_additions == PARTITION_ADDITIONS_MAX) {
        m->n_additions--;
        memmove(m->additions, m->additions + 1, m->n_additions * sizeof *added);
    }
    struct partition_addition *grown = realloc(m->additions, (m->n_additions + 1) * sizeof *added);
    if (grown == NULL) {
        return ERR_NOMEM;
    }
    m->additions = grown;
    m->additions[m->n_additions++] = *added;
    return 0;
}
