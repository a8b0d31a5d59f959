/* The current configuration, and the CHANGE entries in the log above the snapshot. */
#include <stdlib.h>
#include <string.h>

#include "raft/core/core_internal.h"

static_assert((int)CORE_VOTER == (int)RAFT_VOTER && (int)CORE_LEARNER == (int)RAFT_STANDBY, "roles are libraft's");

int core_config_to_raft(const struct core_config *config, struct raft_configuration *out)
{
    raft_configuration_init(out);
    for (uint32_t i = 0; i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        if (raft_configuration_add(out, m->id, m->address, m->role) != 0) {
            raft_configuration_close(out);
            return ERR_NOMEM;
        }
    }
    return 0;
}

int core_members_reserve(struct core *core, uint32_t n)
{
    if (n <= CORE_MEMBERS_INLINE || core->many != NULL) {
        return 0;
    }
    core->many = calloc(1, sizeof *core->many);
    if (core->many == NULL) {
        return ERR_NOMEM;
    }
    core_config_copy(&core->many->config, core->config);
    memcpy(core->many->sent, core->sent_inline, sizeof core->sent_inline);
    core->config = &core->many->config;
    core->sent = core->many->sent;
    return 0;
}

int core_config_refresh(struct core *core)
{
    const struct raft_configuration *from = &core->raft.configuration;

    if (!core->config_stale && core->config_seen[0] == core->raft.configuration_committed_index &&
        core->config_seen[1] == core->raft.configuration_uncommitted_index) {
        return 0;
    }
    if (core_members_reserve(core, from->n) != 0) {
        return ERR_NOMEM;
    }
    core->config_stale = false;
    core->config_seen[0] = core->raft.configuration_committed_index;
    core->config_seen[1] = core->raft.configuration_uncommitted_index;
    core->config->n = 0;
    for (unsigned i = 0; i < from->n; i++) {
        int rv = core_config_add(core->config, from->servers[i].id, (enum core_member_role)from->servers[i].role,
                                 from->servers[i].address);
        assert(rv == 0); /* libraft only has configurations that passed our decoder */
        (void)rv;
    }
    return 0;
}

bool core_self_votes(const struct core *core)
{
    const struct core_member *self = core_config_find(core->config, core->raft.id);
    return self != NULL && self->role == CORE_VOTER;
}

bool core_votes_alone(const struct core *core)
{
    return core_config_voters(core->config) == 1 && core_self_votes(core);
}

int core_changes_record(struct core *core, const struct entry *entry)
{
    struct core_change_record *record;
    struct core_config config;

    assert(core->changes_n == 0 || core->changes[core->changes_n - 1].index < entry->index);
    if (core->changes_n == core->changes_size) {
        uint32_t size = core->changes_size == 0 ? 1 : core->changes_size * 2;
        struct core_change_record *changes = realloc(core->changes, size * sizeof *changes);
        if (changes == NULL) {
            return ERR_NOMEM;
        }
        core->changes = changes;
        core->changes_size = size;
    }
    record = &core->changes[core->changes_n];
    record->index = entry->index;
    if (core_config_decode(entry->data, entry->length, &config) != 0) {
        return ERR_MALFORMED;
    }
    record->config = malloc(sizeof config - core_config_unused_bytes(&config));
    if (record->config == NULL) {
        return ERR_NOMEM;
    }
    core_config_copy(record->config, &config);
    core->changes_n++;
    core->config_stale = true;
    return 0;
}

void core_changes_truncate(struct core *core, uint64_t first)
{
    while (core->changes_n > 0 && core->changes[core->changes_n - 1].index >= first) {
        core->changes_n--;
        free(core->changes[core->changes_n].config);
        core->config_stale = true;
    }
}

void core_changes_forget(struct core *core, uint64_t index)
{
    uint32_t n = 0;
    while (n < core->changes_n && core->changes[n].index <= index) {
        free(core->changes[n].config);
        n++;
    }
    if (n > 0) {
        core->changes_n -= n;
        memmove(core->changes, core->changes + n, core->changes_n * sizeof *core->changes);
    }
}
