/* What the hub does for the queues on its shards: it gives them their groups' rules, executes the requests of other
 * nodes, and sends failed records to the leaders of the retry and dead-letter topics. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/schedule_routes.h"
#include "node/service/queue/service_queue_internal.h"
#include "node/shard/once/once.h"
#include "proto/base/mutant.h"

#define MOVING_MAX_BYTES (4u << 20) /* the pieces share a link with heartbeats, and must not fill it */

/* ---- calls between nodes ----------------------------------------------------------------------------------------- */

bool queue_request_changes(const Cairn__Native__QueueAsk *request)
{
    const Cairn__Native__DeadLettersRequest *letters = request->letters;

    return request->verb == QUEUE_RESET || request->verb == QUEUE_REMOVE ||
           (letters != NULL && letters->action != LETTERS_LIST && !letters->dry_run);
}

/* A second attempt would take the next letters, and so more than the limit. */
static bool takes_some_letters(const Cairn__Native__QueueAsk *request)
{
    return request->verb == QUEUE_LETTERS && queue_request_changes(request) && request->letters->max_letters > 0 &&
           !MUTANT(LIMITED_DISCARD_REPEATED);
}

void queue_call_leader(struct task *t, const Cairn__Native__QueueAsk *request, uint64_t deadline_ms,
                       peer_response_cb *cb, void *data)
{
    const struct peer_call call = {.name = PEER_QUEUES,
                                   .request = request,
                                   .group = request->raft_group,
                                   .deadline_ms = deadline_ms,
                                   .changes = queue_request_changes(request),
                                   .once = takes_some_letters(request),
                                   .data = data};

    task_call(t, &call, cb);
}

static void release_op(void *op)
{
    queue_op_release(op);
}

/* It holds nothing any more, unless the shard has stopped without ending it. */
static void release_production(void *data)
{
    struct partition_produce *produce = &((struct queue_production *)data)->produce;

    buf_release(produce->buf);
    buf_release(produce->inspection.recoded);
    once_finish(produce);
}

/* False: the request has ended. */
static bool prepare_production(struct task *t, struct queue_op *op)
{
    const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(t->service), op->raft_group);

    if (p == NULL) {
        peer_respond_error(t, ERR_UNKNOWN_TOPIC);
        return false;
    }
    op->production = task_own(t, task_alloc(t, 1, sizeof *op->production), release_production);
    if (op->production == NULL) {
        return false;
    }
    op->production->produce.rules = metadata_fsm_rules(service_metadata(t->service), p->topic);
    op->production->produce.partition = (uint32_t)(p - p->topic->partitions);
    return true;
}

static void respond_if_failed(struct task *t, void *shard_op)
{
    const struct queue_op *op = container_of(shard_op, struct queue_op, op);

    if (op->error != 0) {
        peer_respond_error(t, op->error);
    }
}

static void respond(struct task *t, void *shard_op)
{
    const struct queue_op *op = container_of(shard_op, struct queue_op, op);

    if (op->error != 0) {
        peer_respond_error(t, op->error);
    } else {
        peer_respond_bytes(t, op->bytes, op->size);
    }
}

void queue_handle_request(struct task *t, void *request)
{
    const Cairn__Native__QueueAsk *m = request;
    int rv = ERR_MALFORMED;

    if (m->verb < QUEUE_OPEN && strlen(m->group) < QUEUE_NAME_SIZE && strlen(m->topic) < QUEUE_NAME_SIZE) {
        rv = m->verb == QUEUE_SURVEY ? 0 : service_queues_ready(t->service);
    }
    if (rv != 0) {
        peer_respond_error(t, rv);
        return;
    }
    struct queue_op *op = task_own(t, task_alloc(t, 1, sizeof *op), release_op);
    if (op == NULL) {
        return;
    }
    *op = (struct queue_op){.op.run = m->verb == QUEUE_SURVEY ? queue_survey_run : queue_op_run,
                            .verb = (enum queue_verb)m->verb,
                            .raft_group = m->raft_group,
                            .group = m->group,
                            .topic = m->topic,
                            .partition = m->partition,
                            .ask = m};
    if (m->piece != NULL && !prepare_production(t, op)) {
        return;
    }
    if (m->verb == QUEUE_SURVEY) {
        task_on_each_shard(t, &op->op, respond_if_failed, respond);
    } else {
        task_on_shard(t, m->raft_group, &op->op, respond);
    }
}

/* ---- moves to retry and dead-letter topics ----------------------------------------------------------------------- */

/* A task that sends one batch in pieces, and then returns it to its shard with the result. */
struct move {
    struct queue_parcel *batch; /* NULL: return_untracked() has it */
    size_t sent_bytes;
    size_t piece_bytes; /* of the piece that is under way; part of moving_bytes */
};

static void free_batch(struct shard_op *op)
{
    free(container_of(op, struct queue_parcel, op));
}

/* Without memory for a task or an operation. The shard must get its batch back all the same. */
static void return_untracked(struct service *s, struct queue_parcel *batch)
{
    batch->error = ERR_BUSY;
    batch->op.done = free_batch;
    shards_submit(cluster_shards(service_cluster(s)), batch->from, &batch->op);
}

static void batch_returned(struct task *t, void *op)
{
    task_finish(t);
}

static void return_batch(struct task *t, int error)
{
    struct queue_parcel *batch = ((struct move *)t->state)->batch;
    bool accepts_nothing = error == ERR_NOT_FOUND || error == ERR_READ_ONLY; /* not an earlier attempt either */

    batch->error = error == ERR_EXISTS || (batch->size == 0 && accepts_nothing) ? 0 : error;
    task_on_shard(t, batch->from, &batch->op, batch_returned);
}

static void piece_ended(struct task *t)
{
    struct move *move = t->state;

    assert(t->service->queues->moving_bytes >= move->piece_bytes);
    t->service->queues->moving_bytes -= move->piece_bytes;
    move->sent_bytes += move->piece_bytes;
    move->piece_bytes = 0;
}

static void send_piece(struct task *t);

static void send_piece_done(struct task *t, struct peer_response *response)
{
    struct move *move = t->state;

    piece_ended(t);
    if (response->error != 0 || move->sent_bytes == move->batch->size) {
        return_batch(t, response->error);
    } else {
        send_piece(t);
    }
}

static void send_piece(struct task *t)
{
    Cairn__Native__QueueAsk request = CAIRN__NATIVE__QUEUE_ASK__INIT;
    Cairn__Native__QueuePiece piece = CAIRN__NATIVE__QUEUE_PIECE__INIT;
    struct move *move = t->state;
    struct queue_parcel *batch = move->batch;
    const struct metadata_partition *target = metadata_fsm_stored_partition(service_metadata(t->service), batch->to);

    move->piece_bytes = MIN(batch->size - move->sent_bytes, QUEUE_PIECE_BYTES);
    t->service->queues->moving_bytes += move->piece_bytes;
    piece.source = batch->source;
    piece.number = batch->number;
    piece.scheduled = batch->scheduled;
    piece.size = (uint32_t)batch->size;
    piece.at = (uint32_t)move->sent_bytes;
    piece.data = (ProtobufCBinaryData){move->piece_bytes, batch->batch + move->sent_bytes};
    if (target != NULL && batch->dead_of[0] != '\0') {
        queue_request_init(&request, QUEUE_ARRIVE, batch->dead_of, target);
    }
    request.verb = QUEUE_ARRIVE;
    request.raft_group = batch->to;
    request.piece = &piece;
    queue_call_leader(t, &request, 0, send_piece_done, NULL);
}

static void move_drained(struct task *t)
{
    struct move *move = t->state;

    if (t->status == TASK_CANCELLED) {
        return_untracked(t->service, move->batch);
        move->batch = NULL;
    }
}

static void move_free(struct task *t)
{
    free(((struct move *)t->state)->batch);
}

static void move_check(const struct task *t)
{
    const struct move *move = t->state;

    assert(move->sent_bytes + move->piece_bytes <= move->batch->size);
    assert(move->piece_bytes <= t->service->queues->moving_bytes);
}

/* Scheduled records wait for a target that can be undeleted, unless another topic has taken its name. */
static int check_target(const struct metadata_fsm *m, const struct queue_parcel *batch)
{
    const struct metadata_partition *p = batch->scheduled ? metadata_fsm_stored_partition(m, batch->to) : NULL;

    if (p == NULL || p->topic->deleted_ms == 0) {
        return 0;
    }
    return metadata_fsm_topic_named(m, p->topic->name) != NULL ? ERR_NOT_FOUND : ERR_UNKNOWN_TOPIC;
}

static void start_move(void *service, struct queue_parcel *batch)
{
    static const struct task_kind kind = {.size = sizeof(struct move),
                                          .stop = piece_ended,
                                          .drained = move_drained,
                                          .free = move_free,
                                          .check = move_check};
    struct service *s = service;
    struct task *t = task_new(s, &kind);

    if (t == NULL && task_new_error(s) == ERR_SHUTDOWN) {
        free(batch);
        return;
    }
    if (t == NULL) {
        return_untracked(s, batch);
        return;
    }
    ((struct move *)t->state)->batch = batch;
    int rv = check_target(service_metadata(s), batch);
    if (batch->size == 0 && MUTANT(ERASE_ALLOWS_LATE_MOVE)) {
        return_batch(t, 0);
    } else if (s->queues->moving_bytes >= MOVING_MAX_BYTES ||
               metadata_fsm_group_restorable(service_metadata(s), batch->from)) { /* nothing leaves a deleted topic */
        return_batch(t, ERR_BUSY);
    } else if (rv != 0) {
        return_batch(t, rv);
    } else if (batch->revision != 0 && batch->revision != metadata_fsm_revision(service_metadata(s))) {
        service_queues_publish(s); /* a topic may have got its name since the last tick */
        batch->is_outdated = true;
        return_batch(t, ERR_BUSY);
    } else {
        send_piece(t);
    }
}

/* ---- the rules --------------------------------------------------------------------------------------------------- */

static void release_book(void *book)
{
    queue_book_release(book);
}

static void publish_cancelled(struct task *t)
{
    t->service->queues->publish_failed = true;
}

/* The operations are submitted at once, so they reach each shard before any request that needs the new rules. */
static int publish_rules(struct service *s)
{
    static const struct task_kind kind = {.cancelled = publish_cancelled};
    struct task *t = task_new(s, &kind);

    if (t == NULL) {
        return task_new_error(s);
    }
    struct queue_book *book = task_own(t, queue_book_new(service_metadata(s), s->queues->book), release_book);
    struct queue_configure *ops = task_alloc(t, service_shards(s), sizeof *ops);
    if (book == NULL || ops == NULL) {
        return ERR_NOMEM;
    }
    queue_book_release(s->queues->book);
    s->queues->book = queue_book_acquire(book);
    s->queues->publish_failed = false;
    for (uint32_t i = 0; i < service_shards(s); i++) {
        ops[i] = (struct queue_configure){.op.run = queue_configure_run,
                                          .book = book,
                                          .carrier = {start_move, queue_look_up_start, queue_find_resume,
                                                      queue_send_exchange, s}};
        task_on_shard_at(t, i, &ops[i].op, NULL);
    }
    task_when_idle(t, task_finish);
    return 0;
}

int service_queues_ready(struct service *s)
{
    const struct metadata_fsm *m;

    if (s->ending || !service_is_current(s)) {
        return s->ending ? ERR_SHUTDOWN : ERR_LEADER_NOT_READY;
    }
    m = service_metadata(s);
    bool published = s->queues->book != NULL && !s->queues->publish_failed;
    return published && s->queues->book->revision == metadata_fsm_revision(m) ? 0 : publish_rules(s);
}

const struct queue_rules *service_queue_rules(const struct service *s, const char *group)
{
    return queue_book_find(s->queues->book, group);
}

const struct queue_book *service_queue_book(const struct service *s)
{
    return s->queues->book;
}

struct queue_book *service_acquire_queue_book(struct service *s)
{
    return s->queues->book != NULL ? queue_book_acquire(s->queues->book) : NULL;
}

int queue_admit_group(struct service *s, const struct service_context *ctx, const char *group)
{
    int rv = s->ending ? ERR_SHUTDOWN : service_authorize(s, ctx, ACL_GROUP, group);

    service_enter(ctx);
    rv = rv != 0 ? rv : service_queues_ready(s);
    return rv == 0 && (group[0] == '\0' || strlen(group) >= QUEUE_NAME_SIZE) ? ERR_INVALID_GROUP : rv;
}

/* Without a config, a schedule topic, a GROUP.failed or a request, the shards never hear of queues. */
void service_queues_tick(struct service *s)
{
    service_queues_publish(s);
}

void service_queues_publish(struct service *s)
{
    uint64_t revision = metadata_fsm_revision(service_metadata(s));
    const struct metadata_setting *set = cluster_config_first(service_metadata(s));
    bool used = s->queues->book != NULL ||
                (revision != s->queues->revision && (schedule_count_partitions(service_metadata(s)) > 0 ||
                                                     queue_next_failed_topic(service_metadata(s), NULL) != NULL));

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
    list_init(&s->queues->runs);
    return 0;
}

void service_free_queues(struct service *s)
{
    share_sessions_free(s);
    queue_book_release(s->queues->book);
}
