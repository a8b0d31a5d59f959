#include "node/fsm/metadata/metadata_changes.h"

#include "node/fsm/metadata/metadata_state.h"

uint64_t metadata_changes_next(const struct metadata_fsm *m)
{
    return m->changes.next;
}

const struct metadata_change *metadata_change_at(const struct metadata_fsm *m, uint64_t number)
{
    const struct metadata_changes *c = &m->changes;

    return number >= c->first && number < c->next ? &c->ring[number % METADATA_CHANGES_KEPT] : NULL;
}

static void add(struct metadata_changes *c, uint64_t begin, uint64_t end)
{
    c->ring[c->next++ % METADATA_CHANGES_KEPT] = (struct metadata_change){begin, end};
    if (c->next - c->first > METADATA_CHANGES_KEPT) {
        c->first++;
    }
}

void metadata_changes_add_topic(struct metadata_fsm *m, const struct metadata_topic *t)
{
    uint32_t first = 0;

    for (uint32_t i = 0; i < t->n_partitions; i++) { /* partitions that were created together have consecutive groups */
        if (i + 1 == t->n_partitions || t->partitions[i + 1].group != t->partitions[i].group + 1) {
            add(&m->changes, t->partitions[first].group, t->partitions[i].group + 1);
            first = i + 1;
        }
    }
}

void metadata_changes_after(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command)
{
    switch (command->kind_case) {
    /* These report their groups themselves, ... */
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_TOPIC:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_PARTITIONS:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_RELEASE_PARTITIONS:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_COORDINATORS:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_ALTER_TOPIC:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_TOPIC:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_UNDELETE_TOPIC:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_PURGE_TOPICS:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_MOVE_PARTITIONS:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_FINISH_MOVE:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_REPLACE_REPLICA:
    /* ... and these change none. */
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_ALLOCATE_PRODUCER_IDS:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_ACCESS:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_OPEN_SESSION:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_CLOSE_SESSION:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_NODE:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_SCHEMA:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_SCHEMA:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_SCHEMA_RULES:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_KEY:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_POINT_TAKEN:
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_ERASURE:
        break;
    default: /* any group may have changed */
        m->changes.next++;
        m->changes.first = m->changes.next;
    }
}

/* ---- replicas per node ---- */

/* n_loads: @node has no replicas. */
static uint32_t find_load(const struct metadata_changes *c, uint32_t node)
{
    uint32_t i = 0;

    while (i < c->n_loads && c->loads[i].node != node) {
        i++;
    }
    return i;
}

struct metadata_node_load metadata_node_load(const struct metadata_fsm *m, uint32_t node)
{
    uint32_t i = find_load(&m->changes, node);

    return i < m->changes.n_loads ? m->changes.loads[i] : (struct metadata_node_load){.node = node};
}

/* @step: 1 or -1. */
static void count(struct metadata_changes *c, const struct metadata_partition *p, int step)
{
    for (uint32_t r = 0; r < p->n_replicas && p->topic->deleted_ms == 0; r++) {
        uint32_t node = p->replicas[r].node;
        uint32_t i = find_load(c, node);

        if (i == METADATA_NODES_MAX) {
            continue; /* only a malformed snapshot names more nodes */
        }
        if (i == c->n_loads) {
            c->loads[c->n_loads++] = (struct metadata_node_load){.node = node};
        }
        c->loads[i].replicas += (uint32_t)step;
        c->loads[i].leaders += node == p->preferred_node ? (uint32_t)step : 0;
        if (c->loads[i].replicas == 0) {
            c->loads[i] = c->loads[--c->n_loads];
        }
    }
}

void metadata_partition_changing(struct metadata_fsm *m, const struct metadata_partition *p)
{
    count(&m->changes, p, -1);
}

void metadata_partition_changed(struct metadata_fsm *m, const struct metadata_partition *p)
{
    count(&m->changes, p, 1);
    add(&m->changes, p->group, p->group + 1);
}

void metadata_topic_changing(struct metadata_fsm *m, const struct metadata_topic *t)
{
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        count(&m->changes, &t->partitions[i], -1);
    }
}

void metadata_topic_changed(struct metadata_fsm *m, const struct metadata_topic *t)
{
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        count(&m->changes, &t->partitions[i], 1);
    }
    metadata_changes_add_topic(m, t);
}
