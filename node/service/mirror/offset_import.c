#include "node/service/mirror/offset_import.h"

#include <stdlib.h>

#include "node/service/consumer/service_group.h"
#include "node/service/service_internal.h"
#include "node/shard/coordinator/coordinator_import.h"
#include "proto/native/merge.h"
#include "proto/native/mirror_peer.pb-c.h"

/* Of one message between nodes. It shares a link with heartbeats. */
#define SLICE_OFFSETS_MAX 2000
#define SLICE_METADATA_MAX_BYTES (64u << 10)

struct offset_imports {
    struct list serving;
};

/* ---- on the coordinator's node ---- */

struct serving {
    struct list link;
    struct service *service;
    uint32_t node;
    uint64_t id;
    Cairn__Cluster__ImportAsk *ask;
    struct coordinator_import op;
    struct service_groups *share;
};

static void serving_free(struct serving *v)
{
    list_remove(&v->link);
    service_groups_free(v->share);
    message_free(v->ask);
    free(v);
}

static void answer(struct serving *v, int error)
{
    Cairn__Cluster__ImportAnswer m = CAIRN__CLUSTER__IMPORT_ANSWER__INIT;
    uint8_t bytes[16];

    m.error = (uint32_t)error;
    cluster_answer(v->service->cluster, v->node, v->id, bytes, cairn__cluster__import_answer__pack(&m, bytes));
    serving_free(v);
}

static void stored(struct shard_op *op)
{
    struct serving *v = container_of(op, struct serving, op.op);

    answer(v, v->op.error);
}

static void share_created(struct service_groups *g)
{
    int error = g->calls[0].op.u.request.error;

    answer(g->data, error == ERR_NON_EMPTY_GROUP ? 0 : error);
}

static void create_share(struct serving *v)
{
    static const struct service_context own = {
        .who = &service_identity_node, .listener = "", .client = "mirror", .address = ""};

    v->share = service_groups_new(1);
    if (v->share == NULL) {
        answer(v, ERR_NOMEM);
        return;
    }
    v->share->calls[0].op.verb = COORDINATOR_BEAT;
    v->share->calls[0].op.u.beat =
        (struct coordinator_beat){.group = v->ask->offsets->group, .epoch = -1, .share = SHARE_MAKE_EMPTY};
    v->share->data = v;
    v->share->done = share_created;
    service_groups(v->service, &own, v->share);
}

/* A question that is dropped times out. */
static void serve(void *data, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size)
{
    struct service *s = data;
    struct serving *v = s->ending ? NULL : calloc(1, sizeof *v);

    if (v == NULL) {
        return;
    }
    *v = (struct serving){.service = s, .node = node, .id = id};
    list_push_back(&s->offset_imports->serving, &v->link);
    v->ask = cairn__cluster__import_ask__unpack(NULL, size, bytes);
    if (v->ask == NULL || v->ask->offsets == NULL) {
        answer(v, ERR_MALFORMED);
        return;
    }
    v->op = (struct coordinator_import){.op = {.run = coordinator_import_run, .done = stored},
                                        .group = service_internal_group(s, v->ask->offsets->group),
                                        .offsets = v->ask->offsets};
    if (v->op.group == 0) {
        answer(v, ERR_NOT_COORDINATOR);
    } else if (v->ask->share) {
        create_share(v);
    } else {
        shards_submit(cluster_shards(s->cluster), v->op.group, &v->op.op);
    }
}

/* ---- on the asking node ---- */

/* The next offsets, from import->sent on. NULL: out of memory. */
static uint8_t *pack_slice(struct service_import *import, size_t *size)
{
    Cairn__Cluster__ImportAsk ask = CAIRN__CLUSTER__IMPORT_ASK__INIT;
    Cairn__Command__ImportOffsets command = CAIRN__COMMAND__IMPORT_OFFSETS__INIT;
    struct {
        Cairn__Command__CommittedOffset items[SLICE_OFFSETS_MAX];
        Cairn__Command__CommittedOffset *pointers[SLICE_OFFSETS_MAX];
    } *slice = malloc(sizeof *slice);
    size_t metadata_bytes = 0;
    uint8_t *bytes;

    if (slice == NULL) {
        return NULL;
    }
    while (import->sent < import->n && command.n_offsets < SLICE_OFFSETS_MAX &&
           metadata_bytes < SLICE_METADATA_MAX_BYTES) {
        const struct imported_offset *from = &import->offsets[import->sent++];
        Cairn__Command__CommittedOffset *to = &slice->items[command.n_offsets];
        cairn__command__committed_offset__init(to);
        to->topic_id = (ProtobufCBinaryData){sizeof from->topic.bytes, (uint8_t *)(uintptr_t)from->topic.bytes};
        to->partition = from->partition;
        to->offset = from->offset;
        to->metadata = (ProtobufCBinaryData){from->metadata_size, (uint8_t *)(uintptr_t)from->metadata};
        metadata_bytes += from->metadata_size;
        slice->pointers[command.n_offsets++] = to;
    }
    command.group = (char *)(uintptr_t)import->group;
    command.round = import->round;
    command.offsets = slice->pointers;
    ask.offsets = &command;
    ask.share = import->share;
    bytes = message_pack(&ask, size);
    free(slice);
    return bytes;
}

static void answered(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size);

static void send_slice(struct service_import *import)
{
    struct service *s = import->service;
    uint8_t *bytes;
    size_t size;

    import->ask = (struct cluster_ask){
        .node = service_coordinator_of(s, import->group), .subject = CLUSTER_ASK_IMPORT, .done = answered};
    if (s->ending || import->ask.node == 0) {
        import->done(import, s->ending ? ERR_SHUTDOWN : ERR_LEADER_NOT_READY);
        return;
    }
    bytes = pack_slice(import, &size);
    if (bytes == NULL) {
        import->done(import, ERR_NOMEM);
        return;
    }
    cluster_ask(s->cluster, &import->ask, bytes, size);
    free(bytes);
}

static void answered(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size)
{
    struct service_import *import = container_of(ask, struct service_import, ask);

    if (error == 0) {
        Cairn__Cluster__ImportAnswer *m = cairn__cluster__import_answer__unpack(NULL, size, bytes);
        error = m == NULL ? ERR_NOMEM : (int)m->error;
        message_free(m);
    }
    if (error == 0 && import->sent < import->n) {
        send_slice(import);
    } else {
        import->done(import, error);
    }
}

void service_import_offsets(struct service *s, struct service_import *import)
{
    import->service = s;
    import->sent = 0;
    if (import->n == 0 && !import->share) {
        import->done(import, 0);
        return;
    }
    if (metadata_fsm_coordinators(service_metadata(s)) == NULL) {
        service_create_offsets_topic(s);
    }
    send_slice(import);
}

/* ---- life ---- */

int service_init_offset_imports(struct service *s)
{
    s->offset_imports = calloc(1, sizeof *s->offset_imports);
    if (s->offset_imports == NULL) {
        return ERR_NOMEM;
    }
    list_init(&s->offset_imports->serving);
    cluster_on_ask(s->cluster, CLUSTER_ASK_IMPORT, serve, s);
    return 0;
}

void service_free_offset_imports(struct service *s)
{
    list_for_each_safe (pos, &s->offset_imports->serving) {
        serving_free(list_entry(pos, struct serving, link));
    }
}
