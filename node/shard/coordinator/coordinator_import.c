#include "node/shard/coordinator/coordinator_import.h"

#include "node/shard/coordinator/txn_coordinator.h"
#include "node/shard/shard_internal.h"

static void stored(struct group_proposal *proposal, int status)
{
    struct coordinator_import *import = container_of(proposal, struct coordinator_import, proposal);

    if (status != 0) {
        import->error = ERR_NOT_COORDINATOR;
    }
    shard_op_complete(&import->op);
}

void coordinator_import_applied(struct group_proposal *own, const struct consumer_groups_reply *reply)
{
    if (own->done == stored) {
        container_of(own, struct coordinator_import, proposal)->error = reply->error;
    }
}

static int propose(struct shard *shard, struct coordinator_import *import)
{
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    struct entry *entry;
    int rv;

    if (import->offsets->n_offsets > CONSUMER_COMMIT_OFFSETS_MAX) {
        return ERR_TOO_BIG;
    }
    command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_IMPORT_OFFSETS;
    command.import_offsets = import->offsets;
    entry = consumer_groups_entry(&command);
    if (entry == NULL) {
        return ERR_NOMEM;
    }
    entry->base_offset = -1;
    import->proposal = (struct group_proposal){.entry = entry, .done = stored};
    rv = group_propose(group_host_find(shard_host(shard), import->group), &import->proposal);
    if (rv != 0) {
        entry_release(entry);
    }
    return rv == ERR_NOT_LEADER ? ERR_NOT_COORDINATOR : rv;
}

void coordinator_import_run(struct shard *shard, struct shard_op *op)
{
    struct coordinator_import *import = container_of(op, struct coordinator_import, op);

    import->error = coordinator_replica_check(coordinator_replica_find(shard, import->group));
    if (import->error == 0) {
        import->error = propose(shard, import);
    }
    if (import->error != 0) {
        shard_op_complete(op);
    }
}
