/* Moves replicas to another disk or shard of this node. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/native/native_internal.h"
#include "node/service/admin/service_disks.h"
#include "node/service/service_view.h"
#include "proto/native/operate.pb-c.h"

#define TIMEOUT_MS 10000U /* if the client names none */

struct move_request {
    struct native_request request;
    struct service_disks disks;
    struct control_move move; /* unless the request names a directory to empty */
    uint32_t targets;
};

static void move_request_free(struct native_request *request)
{
    struct move_request *r = container_of(request, struct move_request, request);

    service_disks_close(&r->disks);
    free(r);
}

static void describe(const struct service *s, struct control_move *m, Cairn__Native__ReplicaMove *out)
{
    cairn__native__replica_move__init(out);
    out->topic = (char *)(uintptr_t)m->topic;
    out->partition = m->partition;
    out->placed = m->error == ERR_EXISTS;
    if (m->error != 0 && !out->placed) {
        out->error = (uint32_t)m->error;
        out->text = m->text;
        return;
    }
    out->dir = (char *)(uintptr_t)service_log_dir(s, m->disk.shard);
    out->shard = m->disk.shard;
    out->bytes = m->disk.bytes;
    out->nodes = m->nodes;
    out->n_nodes = m->n_nodes;
}

static void stored(struct service_move *move)
{
    struct move_request *r = container_of(move, struct move_request, disks.move);
    Cairn__Native__MoveReplicasResponse response = CAIRN__NATIVE__MOVE_REPLICAS_RESPONSE__INIT;

    if (r->request.session->closed) { /* perhaps with the whole node */
        native_request_end(&r->request);
        return;
    }
    Cairn__Native__ReplicaMove *items = calloc(move->n + 1, sizeof *items);
    response.moves = (Cairn__Native__ReplicaMove **)calloc(move->n + 1, sizeof(Cairn__Native__ReplicaMove *));
    if (r->disks.error != 0 || items == NULL || response.moves == NULL) {
        native_fail(&r->request, r->disks.error != 0 ? r->disks.error : ERR_NOMEM, NULL);
    } else {
        for (uint32_t i = 0; i < move->n; i++) {
            describe(move->service, &move->moves[i], &items[i]);
            response.moves[response.n_moves++] = &items[i];
        }
        response.omitted = r->disks.omitted;
        native_answer(&r->request, 0, &response.base, NULL);
    }
    free((void *)response.moves);
    free(items);
}

/* 0: there is no such directory, and @text names those that there are. */
static uint32_t shards_in(const struct service *s, const char *dir, char text[ERRMSG_SIZE])
{
    uint32_t shards = service_disks_shards(s, dir, strlen(dir));

    if (shards != 0) {
        return shards;
    }
    snprintf(text, ERRMSG_SIZE, "node %u has no log in \"%.80s\"; its directories are", service_self(s), dir);
    for (uint32_t i = 0; i < service_shards(s); i++) {
        size_t at = strlen(text);

        if (service_log_dir_shards(s, i) != 0) {
            snprintf(text + at, ERRMSG_SIZE - at, "%s %s", i > 0 ? "," : "", service_log_dir(s, i));
        }
    }
    return 0;
}

/* Sets the sources and targets of @r. False: the request is invalid, and @text says why. */
static bool resolve(const struct service *s, const Cairn__Native__MoveReplicasRequest *m, struct move_request *r,
                    char text[ERRMSG_SIZE])
{
    bool empties = m->from_dir[0] != '\0';

    if (m->node != service_self(s)) {
        snprintf(text, ERRMSG_SIZE, "the request for node %u has reached node %u", m->node, service_self(s));
        return false;
    }
    if (m->n_nodes > METADATA_REPLICAS_MAX) {
        snprintf(text, ERRMSG_SIZE, "a partition has 1 to %d replicas", METADATA_REPLICAS_MAX);
        return false;
    }
    if (m->has_shard && m->shard >= service_shards(s)) {
        snprintf(text, ERRMSG_SIZE, "node %u has no shard %u; its last one is %u", m->node, m->shard,
                 service_shards(s) - 1);
        return false;
    }
    if (m->has_shard) {
        r->targets = 1U << m->shard;
    } else if (strcmp(m->dir, "any") == 0 && service_disks_shards(s, m->dir, strlen(m->dir)) == 0) {
        r->targets = service_disks_shards_with_room(s);
        snprintf(text, ERRMSG_SIZE, "all directories of node %u are full: enlarge a disk, or free space", m->node);
    } else {
        r->targets = empties && m->dir[0] == '\0' ? (1U << service_shards(s)) - 1 : shards_in(s, m->dir, text);
    }
    r->disks.sources = empties ? shards_in(s, m->from_dir, text) : 0;
    if (r->targets == 0 || (empties && r->disks.sources == 0)) {
        return false;
    }
    snprintf(text, ERRMSG_SIZE, "the replicas need another directory of node %u as their target: see log.dirs",
             m->node);
    return (r->targets & ~r->disks.sources) != 0;
}

int native_move_replicas(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__MoveReplicasRequest *m = native_message(call);
    struct move_request *r = native_request_new(session, call, sizeof *r);
    char text[ERRMSG_SIZE];

    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->request.free = move_request_free;
    r->request.long_answer = true;
    native_request_keep(&r->request, call);
    if (!resolve(session->service, m, r, text)) {
        native_fail(&r->request, ERR_INVALID, text);
        return 0;
    }
    if (r->disks.sources == 0) {
        r->move.topic = m->topic;
        r->move.partition = m->partition;
        for (size_t i = 0; i < m->n_nodes; i++) {
            r->move.nodes[r->move.n_nodes++] = m->nodes[i];
        }
        r->disks.move.moves = &r->move;
        r->disks.move.n = 1;
    }
    r->disks.targets = &r->targets;
    r->disks.move.timeout_ms = m->timeout_ms != 0 ? m->timeout_ms : TIMEOUT_MS;
    r->disks.move.validate_only = m->dry_run;
    r->disks.move.done = stored;
    service_disks_move(session->service, &r->request.ctx, &r->disks);
    return 0;
}
