/* What the hub does for the queues on its shards: it gives them the rules, and carries questions and moves between
 * nodes. A question to this node takes the same way, without the network. */
#include <stdlib.h>
#include <string.h>

#include "node/service/queue/service_queue_internal.h"

#define RETRY_MS 50
#define CARRYING_MAX_BYTES (4u << 20) /* pieces share a link with heartbeats, and must not fill it */

void *queue_task_new(struct service *s, size_t size, void (*close)(void *task))
{
    struct queue_task *task = calloc(1, size);

    if (task != NULL) {
        task->service = s;
        task->close = close;
        list_push_back(&s->queues->tasks, &task->link);
    }
    return task;
}

void queue_task_free(void *memory)
{
    struct queue_task *task = memory;

    list_remove(&task->link);
    if (task->close != NULL) {
        task->close(task);
    }
    free(task);
}

/* ---- asking ------------------------------------------------------------------------------------------------------ */

struct asking {
    struct queue_task task;
    uint32_t node;
    uint64_t raft_group;
    uint64_t deadline_ms;
    bool changes;     /* an operator asks for a change, ... */
    bool may_be_done; /* ... and an attempt has ended without a definite answer */
    queue_call_cb done;
    void *data;
    struct cluster_ask ask;
    struct service_wait pause;
    size_t size;
    uint8_t bytes[];
};

void queue_answer_free(Cairn__Native__QueueAnswer *answer)
{
    cairn__native__queue_answer__free_unpacked(answer, NULL);
}

static void answered(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size)
{
    struct asking *a = container_of(ask, struct asking, ask);
    struct service *s = a->task.service;
    Cairn__Native__QueueAnswer *m = error == 0 ? cairn__native__queue_answer__unpack(NULL, size, bytes) : NULL;

    if (a->changes && ask->node != 0 &&
        (m == NULL || s->ending || m->error == ERR_UNKNOWN_OUTCOME || m->error == ERR_SHUTDOWN)) {
        a->may_be_done = true;
    }
    error = s->ending ? ERR_SHUTDOWN : error != 0 ? error : m == NULL ? ERR_NOMEM : (int)m->error;
    if (error != 0) {
        queue_answer_free(m);
        m = NULL;
        if (err_retriable(error) && env_now_ms(s->env) < a->deadline_ms && service_await(s, &a->pause, RETRY_MS)) {
            return;
        }
    }
    if (error != 0 && error != ERR_NOT_FOUND && a->may_be_done) {
        error = ERR_UNKNOWN_OUTCOME; /* the refusal of a later attempt says nothing of the earlier one (I4) */
    }
    a->done(a->data, error, m);
    queue_task_free(a);
}

static void attempt(struct service_wait *pause, int error)
{
    struct asking *a = container_of(pause, struct asking, pause);
    struct service *s = a->task.service;

    a->ask.node = s->ending ? 0 : a->node != 0 ? a->node : cluster_leader_of(s->cluster, a->raft_group, NULL);
    if (!s->ending && a->node == 0 && metadata_fsm_group_deleted(service_metadata(s), a->raft_group)) {
        answered(&a->ask, ERR_NOT_FOUND, NULL, 0);
    } else if (a->ask.node == 0) {
        answered(&a->ask, ERR_LEADER_NOT_READY, NULL, 0);
    } else {
        cluster_ask(s->cluster, &a->ask, a->bytes, a->size);
    }
}

void queue_call(struct service *s, uint32_t node, const Cairn__Native__QueueAsk *ask, uint64_t deadline_ms,
                queue_call_cb done, void *data)
{
    struct asking *a = queue_task_new(s, sizeof *a + cairn__native__queue_ask__get_packed_size(ask), NULL);

    if (a == NULL) {
        done(data, ERR_NOMEM, NULL);
        return;
    }
    a->size = cairn__native__queue_ask__pack(ask, a->bytes);
    a->node = node;
    a->raft_group = ask->raft_group;
    a->deadline_ms = deadline_ms;
    a->changes = ask->verb == QUEUE_RESET || ask->verb == QUEUE_REMOVE ||
                 (ask->letters != NULL && ask->letters->action != LETTERS_LIST && !ask->letters->dry_run);
    a->done = done;
    a->data = data;
    a->ask = (struct cluster_ask){.subject = CLUSTER_ASK_QUEUES, .done = answered};
    a->pause = (struct service_wait){.holds = service_never, .done = attempt};
    attempt(&a->pause, 0);
}

/* ---- answering --------------------------------------------------------------------------------------------------- */

struct serving {
    struct queue_task task;
    uint32_t node;
    uint64_t id;
    uint32_t shard; /* of a survey: the next one */
    Cairn__Native__QueueAsk *ask;
    struct queue_op op;
};

static void serving_close(void *task)
{
    struct serving *v = task;

    queue_op_release(&v->op);
    cairn__native__queue_ask__free_unpacked(v->ask, NULL);
}

static void served(struct shard_op *op)
{
    struct serving *v = container_of(op, struct serving, op.op);
    Cairn__Native__QueueAnswer failure = CAIRN__NATIVE__QUEUE_ANSWER__INIT;
    struct service *s = v->task.service;
    uint8_t bytes[16];

    failure.error = (uint32_t)(s->ending ? ERR_SHUTDOWN : v->op.error);
    if (failure.error != 0) {
        cluster_answer(s->cluster, v->node, v->id, bytes, cairn__native__queue_answer__pack(&failure, bytes));
    } else if (v->op.verb == QUEUE_SURVEY && v->shard < service_shards(s)) {
        service_ask_shard(s, v->shard++, op);
        return;
    } else {
        cluster_answer(s->cluster, v->node, v->id, v->op.bytes, v->op.size);
    }
    queue_task_free(v);
}

static void serve(void *data, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size)
{
    struct service *s = data;
    struct serving *v = queue_task_new(s, sizeof *v, serving_close);
    const Cairn__Native__QueueAsk *m;

    if (v == NULL) {
        return; /* the question times out */
    }
    v->node = node;
    v->id = id;
    m = v->ask = cairn__native__queue_ask__unpack(NULL, size, bytes);
    v->op.error = ERR_MALFORMED;
    if (m != NULL && m->verb <= QUEUE_IMPORT && strlen(m->group) < QUEUE_NAME_SIZE &&
        strlen(m->topic) < QUEUE_NAME_SIZE) {
        v->op = (struct queue_op){
            .op = {.run = m->verb == QUEUE_SURVEY ? queue_survey_run : queue_op_run, .done = served},
            .verb = (enum queue_verb)m->verb,
            .raft_group = m->raft_group,
            .group = m->group,
            .topic = m->topic,
            .partition = m->partition,
            .ask = m,
            .error = m->verb == QUEUE_SURVEY ? 0 : service_queues_ready(s),
        };
    }
    if (v->op.error != 0 || v->op.verb == QUEUE_SURVEY) {
        served(&v->op.op);
    } else {
        shards_submit(cluster_shards(s->cluster), v->op.raft_group, &v->op.op);
    }
}

/* ---- moves ------------------------------------------------------------------------------------------------------- */

struct carrying {
    struct queue_task task;
    struct queue_parcel *parcel;
    size_t at;
    size_t piece_bytes;
};

static void carrying_close(void *task)
{
    free(((struct carrying *)task)->parcel);
}

static void parcel_returned(struct shard_op *op)
{
    struct queue_parcel *parcel = container_of(op, struct queue_parcel, op);

    if (parcel->owner != NULL) {
        queue_task_free(parcel->owner);
    } else {
        free(parcel);
    }
}

static void return_parcel(struct service *s, struct queue_parcel *parcel, int error)
{
    parcel->error = error == ERR_EXISTS ? 0 : error;
    parcel->op.done = parcel_returned;
    if (s->ending) {
        parcel_returned(&parcel->op);
    } else {
        shards_submit(cluster_shards(s->cluster), parcel->from, &parcel->op);
    }
}

static void send_piece(void *data, int error, Cairn__Native__QueueAnswer *answer)
{
    Cairn__Native__QueueAsk ask = CAIRN__NATIVE__QUEUE_ASK__INIT;
    Cairn__Native__QueuePiece piece = CAIRN__NATIVE__QUEUE_PIECE__INIT;
    struct carrying *c = data;
    struct service *s = c->task.service;
    struct queue_parcel *parcel = c->parcel;

    queue_answer_free(answer);
    s->queues->carrying_bytes -= c->piece_bytes;
    c->at += c->piece_bytes;
    if (error != 0 || c->at == parcel->size) {
        return_parcel(s, parcel, error);
        return;
    }
    c->piece_bytes = parcel->size - c->at < QUEUE_PIECE_BYTES ? parcel->size - c->at : QUEUE_PIECE_BYTES;
    s->queues->carrying_bytes += c->piece_bytes;
    piece.source = parcel->source;
    piece.number = parcel->number;
    piece.size = (uint32_t)parcel->size;
    piece.at = (uint32_t)c->at;
    piece.data = (ProtobufCBinaryData){c->piece_bytes, parcel->batch + c->at};
    ask.verb = QUEUE_ARRIVE;
    ask.raft_group = parcel->to;
    ask.piece = &piece;
    queue_call(s, 0, &ask, 0, send_piece, c);
}

static void carry(void *data, struct queue_parcel *parcel)
{
    struct service *s = data;
    bool waits = s->queues->carrying_bytes >= CARRYING_MAX_BYTES ||
                 metadata_fsm_group_restorable(service_metadata(s), parcel->from); /* nothing leaves a deleted topic */
    struct carrying *c = waits ? NULL : queue_task_new(s, sizeof *c, carrying_close);

    parcel->owner = c;
    if (c == NULL) {
        return_parcel(s, parcel, ERR_BUSY);
        return;
    }
    c->parcel = parcel;
    send_piece(c, 0, NULL);
}

/* ---- the rules --------------------------------------------------------------------------------------------------- */

struct telling {
    struct queue_task task;
    struct queue_configure configure;
};

static void telling_close(void *task)
{
    queue_book_release(((struct telling *)task)->configure.book);
}

static void told(struct shard_op *op)
{
    queue_task_free(container_of(op, struct telling, configure.op));
}

static int publish(struct service *s)
{
    struct queue_book *book = queue_book_new(service_metadata(s), s->queues->book);

    for (uint32_t i = 0; i < service_shards(s); i++) {
        struct telling *t = book == NULL ? NULL : queue_task_new(s, sizeof *t, telling_close);
        if (t == NULL) {
            queue_book_release(book);
            return ERR_NOMEM;
        }
        t->configure = (struct queue_configure){
            {.run = queue_configure_run, .done = told}, queue_book_acquire(book), {carry, queue_look_up_start, s}};
        service_ask_shard(s, i, &t->configure.op);
    }
    queue_book_release(s->queues->book);
    s->queues->book = book;
    return 0;
}

int service_queues_ready(struct service *s)
{
    const struct metadata_fsm *m;

    if (s->ending || !service_is_current(s)) {
        return s->ending ? ERR_SHUTDOWN : ERR_LEADER_NOT_READY;
    }
    m = service_metadata(s);
    if (metadata_fsm_version(m) < QUEUE_METADATA_VERSION) {
        return metadata_fsm_require(m, QUEUE_METADATA_VERSION, NULL, NULL) == ERR_NOT_FORMED ? ERR_LEADER_NOT_READY
                                                                                             : ERR_VERSION;
    }
    return s->queues->book != NULL && s->queues->book->revision == metadata_fsm_revision(m) ? 0 : publish(s);
}

const char *service_queue_error_text(int error)
{
    return error == ERR_VERSION ? "queues need an upgraded cluster: run \"cairn cluster upgrade --finalize\""
                                : err_text(error);
}

const struct queue_rules *service_queue_rules(const struct service *s, const char *group)
{
    return queue_book_find(s->queues->book, group);
}

bool service_has_retries(const struct service *s, const char *group)
{
    return s->queues->book != NULL && service_queue_rules(s, group)->retries;
}

int queue_admit_group(struct service *s, const struct service_context *ctx, const char *group)
{
    int rv = s->ending ? ERR_SHUTDOWN : service_authorize(s, ctx, ACL_GROUP, group);

    service_enter(ctx);
    rv = rv != 0 ? rv : service_queues_ready(s);
    return rv == 0 && (group[0] == '\0' || strlen(group) >= QUEUE_NAME_SIZE) ? ERR_INVALID_GROUP : rv;
}

/* Without a config or a request, the shards never hear of queues. */
void service_queues_tick(struct service *s)
{
    uint64_t revision = metadata_fsm_revision(service_metadata(s));
    const struct metadata_setting *set = cluster_config_first(service_metadata(s));
    bool used = s->queues->book != NULL;

    for (; set != NULL && !used && revision != s->queues->revision; set = cluster_config_next(set)) {
        used = queue_is_config(cluster_config_find(set->key, NULL));
    }
    if (!used || service_queues_ready(s) == 0) {
        s->queues->revision = revision;
    }
}

int service_init_queues(struct service *s)
{
    s->queues = calloc(1, sizeof *s->queues);
    if (s->queues == NULL) {
        return ERR_NOMEM;
    }
    list_init(&s->queues->tasks);
    cluster_on_ask(s->cluster, CLUSTER_ASK_QUEUES, serve, s);
    return 0;
}

void service_free_queues(struct service *s)
{
    while (!list_empty(&s->queues->tasks)) {
        queue_task_free(list_entry(s->queues->tasks.next, struct queue_task, link));
    }
    share_sessions_free(s);
    queue_book_release(s->queues->book);
}
