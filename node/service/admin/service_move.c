#include "node/service/admin/service_move.h"

#include <stdio.h>

#include "node/service/service_internal.h"

/* End with @error for every move that has none of its own. */
static void finish(struct service_move *m, int error, const char *text)
{
    for (uint32_t i = 0; i < m->n; i++) {
        if (error != 0 && m->moves[i].error == 0) {
            m->moves[i].error = error;
            snprintf(m->moves[i].text, sizeof m->moves[i].text, "%s",
                     text != NULL && text[0] != '\0' ? text : err_text(error));
        }
    }
    m->done(m);
}

static void stored(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    finish(container_of(proposal, struct service_move, proposal), error, reply == NULL ? NULL : reply->text);
}

static void current(struct cluster_barrier *barrier, int error)
{
    struct service_move *m = container_of(barrier, struct service_move, barrier);
    Cairn__Command__MetadataCommand *command = NULL;

    if (m->prepare != NULL) {
        m->prepare(m);
    }
    if (error != 0) {
        finish(m, error, SERVICE_NO_QUORUM);
        return;
    }
    if (m->n > SERVICE_MOVES_MAX) {
        error = ERR_TOO_BIG;
    }
    if (error == 0) {
        error = control_move(service_control(m->service), m->moves, m->n, &command);
    }
    if (error != 0 || m->validate_only || command->move_partitions->n_moves == 0) {
        finish(m, error, NULL);
    } else {
        m->proposal.done = stored;
        m->proposal.timeout_ms = m->timeout_ms;
        cluster_propose(service_cluster(m->service), command, &m->proposal);
    }
    if (command != NULL) {
        cairn__command__metadata_command__free_unpacked(command, NULL);
    }
}

void service_move(struct service *s, const struct service_context *ctx, struct service_move *m)
{
    service_enter(ctx);
    m->service = s;
    m->proposal.user = ctx->who->principal;
    m->barrier.done = current;
    m->barrier.timeout_ms = m->timeout_ms;
    cluster_barrier(service_cluster(s), &m->barrier);
}
