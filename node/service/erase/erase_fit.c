/* Whether a node has room to erase keys from its replicas, each of which must be copied. */
#include <inttypes.h>
#include <stdio.h>

#include "node/service/erase/erase_internal.h"
#include "node/shard/erase/erase.h"

#define MIB (UINT64_C(1) << 20)

static void shards_measured(struct task *t, void *data)
{
    ErasurePeerResponse response = CAIRN__NATIVE__ERASURE_PEER_RESPONSE__INIT;
    const struct erase_fit *fit = data;
    char name[METADATA_NAME_MAX + 16];
    char text[ERRMSG_SIZE];

    if (fit->group != 0) {
        (void)snprintf(text, sizeof text,
                       "%.70s: erasing keys needs %" PRIu64 " MiB for a copy, but node %" PRIu32
                       " has room for %s%" PRIu64 " MiB. %s",
                       erase_group_name(t->service, fit->group, name), (fit->bytes + MIB - 1) / MIB,
                       service_self(t->service), fit->never_fits ? "at most " : "", fit->room_bytes / MIB,
                       fit->never_fits ? "First delete its oldest records, or enlarge log.max.bytes or the disk"
                                       : "The records stay until retention or an operator has freed enough space");
        response.text = text;
        response.error = fit->never_fits ? ERR_REFUSED : 0;
    }
    peer_respond(t, &response);
}

void erase_handle_fit(struct task *t, void *data)
{
    const ErasurePeerRequest *request = data;
    struct erase_fit *fit = task_alloc(t, 1, sizeof *fit);

    if (fit != NULL) {
        *fit = (struct erase_fit){
            .op.run = erase_fit_run, .groups = request->groups_to_copy, .n_groups = request->n_groups_to_copy};
        task_on_each_shard(t, &fit->op, NULL, shards_measured);
    }
}
