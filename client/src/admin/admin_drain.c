#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/admin/admin_result.h"
#include "proto/native/native.pb-c.h"

static struct cairn_drain_info *info_build(const Cairn__Native__DrainNodeResponse *in)
{
    size_t size = ADMIN_ROUND(sizeof(struct cairn_drain_info)) + ADMIN_ROUND(in->n_names * sizeof(char *));
    struct admin_memory m;
    struct cairn_drain_info *info;
    const char **names;

    for (size_t i = 0; i < in->n_names; i++) {
        size += ADMIN_ROUND(strlen(in->names[i]) + 1);
    }
    size += ADMIN_ROUND(strlen(in->single_names) + 1);
    if (!admin_memory_init(&m, size)) {
        return NULL;
    }
    info = admin_memory_take(&m, sizeof *info); /* first: freeing it frees all */
    names = admin_memory_take(&m, in->n_names * sizeof *names);
    for (size_t i = 0; i < in->n_names; i++) {
        names[i] = admin_memory_text(&m, in->names[i]);
    }
    *info = (struct cairn_drain_info){.drained = in->drained,
                                      .replicas = in->replicas,
                                      .leading = in->leading,
                                      .behind = in->behind,
                                      .stopping = in->stopping,
                                      .single = in->single,
                                      .single_names = admin_memory_text(&m, in->single_names),
                                      .names = names,
                                      .name_count = in->n_names};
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
    cairn__native__drain_node_response__free_unpacked(answer, NULL);
    return *info != NULL ? 0 : error_set(error, ERR_NOMEM, "%s: out of memory", what);
}

void cairn_drain_info_free(struct cairn_drain_info *info)
{
    free(info);
}
