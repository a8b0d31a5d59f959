#include <stdio.h>

#include "client/src/admin/admin_result.h"
#include "proto/native/native.pb-c.h"

/* Takes over @in. */
static struct cairn_drain_info *info_build(Cairn__Native__DrainNodeResponse *in)
{
    struct cairn_drain_info *info = admin_result_new(&in->base, sizeof *info);

    if (info != NULL) {
        *info = (struct cairn_drain_info){.drained = in->drained,
                                          .replicas = in->replicas,
                                          .leading = in->leading,
                                          .behind = in->behind,
                                          .stopping = in->stopping,
                                          .single = in->single,
                                          .single_names = in->single_names,
                                          .names = (const char *const *)in->names,
                                          .name_count = in->n_names};
    }
    return info;
}

int cairn_admin_drain_node(struct cairn_client *client, uint32_t node, enum cairn_drain change, uint32_t timeout_ms,
                           struct cairn_drain_info **info, struct cairn_error *error)
{
    Cairn__Native__DrainNodeRequest m = CAIRN__NATIVE__DRAIN_NODE_REQUEST__INIT;
    Cairn__Native__DrainNodeResponse *answer;
    char what[64];
    int rv = ARGUMENTS("drain node", error, {"info", info});

    if (rv != 0) {
        return rv;
    }
    const char *verb = change == CAIRN_DRAIN_END ? "undrain" : "drain";

    snprintf(what, sizeof what, "%s node %u", change == CAIRN_DRAIN_TELL ? "get the state of" : verb, node);
    m.node = node;
    m.unless_blocked = change == CAIRN_DRAIN_BEGIN_IF_SAFE;
    m.change = (uint32_t)(m.unless_blocked ? CAIRN_DRAIN_BEGIN : change);
    m.timeout_ms = timeout_ms;
    /* A node may wait several seconds for a silent peer, and a repeated request would begin that wait again. */
    struct admin_call call = {.client = client, .request = &m, .timeout_ms = timeout_ms, .tolerates_repeats = true};

    rv = admin_run(&call, what, &answer, error);
    if (rv != 0) {
        return rv;
    }
    *info = info_build(answer);
    return *info != NULL ? 0 : error_set(error, ERR_NOMEM, "%s: out of memory", what);
}

void cairn_drain_info_free(struct cairn_drain_info *info)
{
    admin_result_free(info);
}
