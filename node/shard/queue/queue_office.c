#include "node/shard/queue/queue_office.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mutant.h"

static void partition_queues_resign(struct partition *p); /* forget all that only a leader knows */

void office_wake_at(struct queue_office *o, uint64_t ms)
{
    o->wake_ms = ms < o->wake_ms ? ms : o->wake_ms;
}

/* Not the time of entries: that stands still after a clock was set back. */
int64_t queue_wall_ms(const struct shard *shard, uint64_t now_ms)
{
    const struct group_clock *clock = shard->set->clock;
    return clock == NULL ? env_wall_ms(shard->env) : clock->ahead_ms + (int64_t)now_ms;
}

int64_t office_wall_ms(const struct queue_office *o)
{
    return queue_wall_ms(o->shard, o->now_ms);
}

/* ---- answers ----------------------------------------------------------------------------------------------------- */

uint8_t *queue_op_extend(struct queue_op *op, size_t size)
{
    uint8_t *grown = realloc(op->bytes, op->size + size + 1);

    if (grown == NULL) {
        return NULL;
    }
    op->bytes = grown;
    op->size += size;
    return grown + op->size - size;
}

int queue_op_answer(struct queue_op *op, const Cairn__Native__QueueAnswer *answer)
{
    uint8_t *room = queue_op_extend(op, cairn__native__queue_answer__get_packed_size(answer));

    if (room == NULL) {
        return ERR_NOMEM;
    }
    cairn__native__queue_answer__pack(answer, room);
    return 0;
}

void queue_op_release(struct queue_op *op)
{
    queue_op_drop_records(op);
    free(op->not_held);
    op->not_held = NULL;
    op->n_not_held = 0;
}

void queue_op_drop_records(struct queue_op *op)
{
    free(op->bytes);
    free(op->taken);
    op->bytes = NULL;
    op->taken = NULL;
    op->size = op->n_taken = 0;
}

/* With @error 0, the op keeps the error that it has. */
static void finish(struct partition *p, struct queue_op *op, int error)
{
    op->error = error != 0 ? error : op->error;
    if (p != NULL) {
        partition_fill_where(p, &op->where);
    }
    shard_op_complete(&op->op);
}

static void finish_all(struct partition *p, struct list *ops, int error)
{
    struct list *pos;
    while ((pos = list_pop_front(ops)) != NULL) {
        finish(p, list_entry(pos, struct queue_op, link), error);
    }
}

static void partition_queues_end(struct partition *p, int error)
{
    if (office_of(p) != NULL) {
        finish_all(p, &office_of(p)->ops, error);
    }
}

/* ---- proposals --------------------------------------------------------------------------------------------------- */

struct write {
    struct group_proposal proposal;
    struct list link;
    struct queue_office *office;
    struct queue_op *op;
    uint64_t epoch; /* of its queue; 0: none */
    enum queue_job job;
    bool reshapes;
};

/* The member gets the records of a stored lock only now. If it went away earlier, they have lost no attempt. */
static void mark_delivered(struct queue *q, const struct queue_op *op)
{
    for (uint32_t k = 0; k < op->n_taken; k++) {
        uint32_t i = queue_seek(q, op->taken[k].offset);
        if (i < q->n && q->items[i].offset == op->taken[k].offset && q->items[i].lock == op->lock) {
            q->items[i].begun = op->taken[k].isolation == 0;
        }
    }
}

static void written(struct group_proposal *proposal, int status)
{
    struct write *w = container_of(proposal, struct write, proposal);
    struct partition *p = w->office->partition;

    assert(!list_empty(&w->link));
    queues_for_each (q, partition_fsm_queues(p->fsm)) {
        if (q->epoch == w->epoch && q->desk != NULL) {
            q->desk->busy[w->job] = false;
            if (status == 0 && w->op != NULL && w->op->lock != 0) {
                mark_delivered(q, w->op);
            }
        }
    }
    if (status != 0) {
        partition_queues_resign(p); /* all proposals fail together */
    }
    w->office->reshaping = w->office->reshaping && !w->reshapes;
    list_remove(&w->link);
    replica_mark_dirty(&p->replica);
    if (w->op != NULL) {
        finish(p, w->op, status);
    }
    free(w);
}

static int propose(struct queue_office *o, struct entry *entry, struct write wanted)
{
    struct write *w = entry == NULL ? NULL : malloc(sizeof *w);
    int rv = ERR_NOMEM;

    if (w != NULL) {
        *w = wanted;
        w->office = o;
        w->proposal = (struct group_proposal){.entry = entry, .done = written};
        rv = group_propose(o->partition->replica.group, &w->proposal);
    }
    if (rv != 0) {
        entry_release(entry);
        free(w);
        office_wake_at(o, o->now_ms + QUEUE_RETRY_MS);
        return rv;
    }
    list_push_back(&o->writes, &w->link);
    return 0;
}

int office_propose(struct queue_office *o, struct entry *entry, struct queue_op *op)
{
    return propose(o, entry, (struct write){.op = op});
}

bool office_awaits(const struct queue_office *o, uint64_t source)
{
    list_for_each (pos, &o->writes) {
        const struct queue_op *op = list_entry(pos, struct write, link)->op;
        if (op != NULL && op->verb == QUEUE_ARRIVE && op->ask->piece->source == source) {
            return true;
        }
    }
    list_for_each (pos, &o->productions) {
        if (list_entry(pos, struct queue_production, link)->op->ask->piece->source == source) {
            return true;
        }
    }
    return false;
}

int desk_write(struct queue_desk *d, struct queue_change *change, enum queue_job job, struct queue_op *op)
{
    Cairn__Command__QueueCommand *c = &change->command;
    int rv = 0;

    assert(d->queue->desk == d);
    if (change->failed || c->n_runs > 0 || c->next > d->queue->next || c->target != 0 || c->moved != 0 ||
        c->acknowledged_lost > 0 || c->acknowledged_dropped > 0 || c->n_reservations > 0) {
        rv = propose(d->office, change->failed ? NULL : partition_fsm_queue_entry(c),
                     (struct write){.op = op, .epoch = d->queue->epoch, .job = job});
        rv = rv == 0 ? QUEUE_PROPOSED : rv;
    }
    if (rv == QUEUE_PROPOSED) {
        queue_change_proposed(change, d->queue);
        d->busy[job] = true;
    }
    queue_change_close(change);
    return rv;
}

/* ---- opening and removing queues --------------------------------------------------------------------------------- */

static bool open_desk(struct queue_office *o, struct queue *q)
{
    assert(q->desk == NULL);
    q->desk = calloc(1, sizeof *q->desk);
    if (q->desk == NULL) {
        return false;
    }
    q->desk->office = o;
    q->desk->queue = q;
    q->desk->least_ahead_ms = INT64_MAX;
    q->desk->rules = queue_book_find(shard_queues(o->shard)->book, q->group);
    queue_inherit_locks(q->desk);
    q->desk->step = q->move != 0 && MUTANT(MOVE_UNDER_NEW_NUMBER) ? MOVE_HOMELESS : MOVE_PACKING;
    if (q->counts[QUEUE_BEHIND] > 0 && MUTANT(KEY_FORGOTTEN_AT_FAILOVER)) {
        queue_set_all(q, QUEUE_BEHIND, QUEUE_READY);
    }
    for (uint32_t i = 0; i < q->n && MUTANT(ATTEMPTS_FORGOTTEN); i++) {
        q->items[i].attempts = 0;
    }
    return true;
}

static void close_desk(struct queue *q)
{
    if (q != NULL && q->desk != NULL) {
        queue_set_all(q, QUEUE_LOCKED, QUEUE_READY);
        queue_set_all(q, QUEUE_CHANGING, QUEUE_READY);
        free(q->desk->parcel);
        free(q->desk->origins);
        free(q->desk);
        q->desk = NULL;
    }
}

/* Open the queue that @op names at @start, or remove it. Only an operator's or a mirror's request ends with it.
 * A move under way loses its records, but stays until the target has its number: an erasure waits for that. */
static int reshape(struct queue_office *o, struct queue_op *op, enum queue_kind kind, int64_t start)
{
    Cairn__Command__QueueOpen open = CAIRN__COMMAND__QUEUE_OPEN__INIT;
    struct queue *old = queues_find(o->queues, op->group, kind);
    int64_t begin = partition_fsm_log_start(o->partition->fsm);
    int64_t end = partition_fsm_high_watermark(o->partition->fsm);
    bool ends = op->verb == QUEUE_RESET || op->verb == QUEUE_REMOVE || op->verb == QUEUE_IMPORT || op->verb == QUEUE_RETIRE;
    bool keeps_move = old != NULL && old->move != 0 && !follow_state_of(o->partition->fsm)->frozen &&
                      !MUTANT(ERASE_RESET_DROPS_MOVE);
    struct queue_change c;
    int rv;

    assert(!o->reshaping);
    if (old == NULL && kind == QUEUE_SHARE && op->verb != QUEUE_REMOVE && queues_count_shares(o->queues) >= QUEUES_MAX) {
        return ERR_TOO_MANY_QUEUES;
    }
    if (keeps_move && op->verb == QUEUE_REMOVE) { /* the hub repeats the request until that move has ended */
        if (old->counts[QUEUE_MOVING] == 0) {
            return ERR_LEADER_NOT_READY;
        }
        op->error = ERR_UNKNOWN_OUTCOME;
        start = queue_start(old);
    }
    queue_change_init(&c, op->group, kind);
    open.topic = (char *)(uintptr_t)op->topic;
    open.partition = op->partition;
    open.imported = op->verb == QUEUE_IMPORT;
    open.external = kind == QUEUE_DEAD && queue_is_external(queue_book_find(shard_queues(o->shard)->book, op->group), op->topic);
    if (old != NULL) {
        open.began_ms = queue_began_ms(old);
    }
    if (op->verb == QUEUE_AWAITED) {
        open.began_ms = 1; /* before every record of the topic */
    }
    if (old != NULL && op->verb == QUEUE_RESET) {
        open.keeps_counts = true;
        c.command.lost = old->desk->busy[JOB_ADMIT] ? 0 : queue_lost_unadmitted(o->partition, old);
    }
    if (op->verb == QUEUE_IMPORT && op->ask->counts != NULL) {
        c.command.lost = op->ask->counts->lost;
        c.command.acknowledged_lost = op->ask->counts->acknowledged_lost;
        c.command.dropped = op->ask->counts->dropped;
        c.command.acknowledged_dropped = op->ask->counts->acknowledged_dropped;
    }
    if (keeps_move) {
        open.move = old->move;
        open.move_source = old->move_source;
        c.command.target = old->target;
    }
    c.command.remove = op->verb == QUEUE_REMOVE && !keeps_move;
    c.command.open = c.command.remove ? NULL : &open;
    c.command.next = start < begin ? begin : start > end ? end : start;
    const Cairn__Native__LetterStates *letters = op->verb == QUEUE_IMPORT ? op->ask->letter_states : NULL;
    for (size_t i = 0; letters != NULL && i < letters->n_open; i++) {
        if (letters->open[i] >= c.end && letters->open[i] < c.command.next) { /* other offsets would be malformed */
            queue_change_mark(&c, letters->open[i], QUEUE_READY);
        }
    }
    rv = propose(o, c.failed ? NULL : partition_fsm_queue_entry(&c.command),
                 (struct write){.op = ends ? op : NULL, .reshapes = true});
    queue_change_close(&c);
    if (rv != 0) {
        return rv;
    }
    if (op->verb == QUEUE_RESET && old != NULL && queue_is_retry_topic(op->group, op->topic) &&
        start < queue_start(old)) {
        log_event(o->shard->env->logger, LOG_WARN, "retries_will_repeat",
                  "group=%s text=\"its retry topic was rewound, so it gets finished retries again\"", op->group);
    }
    close_desk(old);
    o->reshaping = true;
    return ends ? QUEUE_PROPOSED : QUEUE_LATER;
}

int office_open_share(struct queue_office *o, struct queue_op *op, int64_t start)
{
    return reshape(o, op, QUEUE_SHARE, start);
}

static void open_home(struct queue_office *o)
{
    const struct queue_home *home = queue_unopened_home(o->partition, NULL);

    while (home != NULL && !queue_home_is_used(o, home)) {
        home = queue_unopened_home(o->partition, home);
    }
    if (home != NULL) {
        struct queue_op own = {
            .verb = QUEUE_TAKE, .group = home->group, .topic = home->topic, .partition = home->partition};
        (void)reshape(o, &own, home->kind, 0); /* the next wake looks again */
    }
}

/* ---- a turn ------------------------------------------------------------------------------------------------------ */

/* An admission that is in flight has not cleared q->imported yet. No member has its records, so they may be dropped. */
static bool needs_import(const struct queue_office *o, const struct queue *q, const Cairn__Native__QueueAsk *ask)
{
    const struct follow_state *f = follow_state_of(o->partition->fsm);

    if (ask->letter_states != NULL) {
        return f->mode == FOLLOW_COPYING; /* a late import must not reopen what was finished after the promotion */
    }
    if (q != NULL && f->mode == FOLLOW_COPYING && q->epoch <= f->queue_serial) {
        return true; /* it is from before the topic was reversed, and the group has gone on at the source */
    }
    const Cairn__Native__QueueStatus *c = f->mode == FOLLOW_COPYING ? ask->counts : NULL;
    bool counts_differ = q != NULL && c != NULL &&
                         (c->lost != q->lost || c->acknowledged_lost != q->acknowledged_lost ||
                          c->dropped != q->dropped || c->acknowledged_dropped != q->acknowledged_dropped);
    return q == NULL || ((q->imported || MUTANT(IMPORT_REPLACES_COMMIT)) && (q->next != ask->offset || counts_differ));
}

/* A mirror also imports the states of a group's dead letters, and where its pending retries begin. */
static enum queue_kind kind_of(const struct queue_op *op)
{
    size_t length = strlen(op->group);

    if (op->verb == QUEUE_ACKNOWLEDGE || op->verb == QUEUE_MATCH) {
        return op->ask->kind == QUEUE_SCHEDULED ? QUEUE_SHARE : (enum queue_kind)op->ask->kind;
    }
    if (op->verb == QUEUE_LETTER_STATES || (op->verb == QUEUE_IMPORT && op->ask->letter_states != NULL)) {
        return QUEUE_DEAD;
    }
    if (op->verb == QUEUE_IMPORT && strncmp(op->topic, op->group, length) == 0 &&
        strcmp(op->topic + length, QUEUE_FAILED_SUFFIX) == 0) {
        return QUEUE_FAILED;
    }
    if (op->verb == QUEUE_RESUMED) {
        return QUEUE_FAILED;
    }
    return op->verb == QUEUE_LETTERS ? QUEUE_DEAD : QUEUE_SHARE;
}

/* Only dead letters name their group. It may have got another dead-letter topic while they were on their way, and then
 * nothing else would open the queue that counts them (I18). */
static bool lacks_queue_for_letters(const struct queue_office *o, const struct queue_op *op)
{
    return op->group[0] != '\0' && queues_find(o->queues, op->group, QUEUE_DEAD) == NULL &&
           queue_check_writer(o->partition) == 0 && !MUTANT(LETTERS_ARRIVE_WITHOUT_QUEUE);
}

static int serve(struct queue_office *o, struct queue_op *op)
{
    struct queue *q = queues_find(o->queues, op->group, kind_of(op));

    if (q != NULL && q->desk == NULL) {
        return ERR_NOMEM;
    }
    switch (op->verb) {
    case QUEUE_TAKE:
        return q == NULL ? queue_start_share(o, op) : queue_take(q->desk, op);
    case QUEUE_BEGAN:
        return queue_tell_began(q, op);
    case QUEUE_IMPORT:
        return needs_import(o, q, op->ask) ? reshape(o, op, kind_of(op), op->ask->offset) : 0;
    case QUEUE_LETTER_STATES:
        return queue_tell_letter_states(q, op);
    case QUEUE_ACKNOWLEDGE:
        return q == NULL ? 0 : queue_acknowledge(q->desk, op);
    case QUEUE_RETIRE:
        return reshape(o, op, QUEUE_RETIRED, op->ask->offset);
    case QUEUE_AWAITED:
        return q == NULL ? office_open_share(o, op, 0) : 0;
    case QUEUE_OPEN:
        o->lookup_until_ms = 0;
        return q == NULL ? office_open_share(o, op, op->ask->offset) : 0;
    case QUEUE_ACK:
        op->n_not_held = 0; /* of an earlier run of this step */
        return q == NULL ? ERR_RECORD_NOT_HELD : queue_ack(q->desk, op);
    case QUEUE_LET_GO:
        return q == NULL ? 0 : queue_let_go(q->desk, op);
    case QUEUE_LETTERS:
        if (q == NULL && op->ask->letters != NULL && op->ask->letters->dead_topic[0] != '\0') {
            return 0; /* the group has no letters in this partition of a previous dead-letter topic */
        }
        return q == NULL ? reshape(o, op, QUEUE_DEAD, 0) : queue_letters(q->desk, op);
    case QUEUE_RESUMED:
        return q == NULL ? 0 : queue_resumed(q->desk, op);
    case QUEUE_RESERVE:
        return queue_reserve(q, op);
    case QUEUE_FINISHED:
        return queue_tell_finished(q, op);
    case QUEUE_EXCHANGED:
        if (q != NULL) {
            queue_exchanged(q->desk, op);
        }
        return 0;
    case QUEUE_COUNT:
        return queue_count(o, op);
    case QUEUE_MATCH:
        return q == NULL ? 0 : queue_match(q->desk, op);
    case QUEUE_ARRIVE:
        return lacks_queue_for_letters(o, op) ? reshape(o, op, QUEUE_DEAD, 0) : queue_arrive(o, op);
    default:
        return reshape(o, op, QUEUE_SHARE, op->ask->offset);
    }
}

static void serve_all(struct queue_office *o, struct list *ended)
{
    list_for_each_safe (pos, &o->ops) {
        struct queue_op *op = list_entry(pos, struct queue_op, link);
        int rv = op->dropped ? 0 : o->reshaping ? QUEUE_LATER : serve(o, op);
        if (rv == QUEUE_LATER && op->hurried && o->now_ms < op->grace_end_ms) {
            office_wake_at(o, op->grace_end_ms);
            continue;
        }
        /* Kafka's clients do not repeat acknowledgements, so these wait for room in the log. */
        if ((rv == QUEUE_LATER && !op->hurried) || (rv == ERR_BUSY && op->verb >= QUEUE_ACK)) {
            continue;
        }
        list_remove(pos);
        if (rv != QUEUE_PROPOSED) {
            op->error = rv > 0 ? rv : op->error;
            list_push_back(ended, pos);
        }
    }
}

static void work(struct queue_office *o, struct list *ended)
{
    const struct queue_book *book = shard_queues(o->shard)->book;

    assert(o->partition->replica.ready);
    if (!o->reshaping) {
        open_home(o);
    }
    queues_for_each (q, o->queues) {
        if (!o->reshaping && q->kind != QUEUE_SCHEDULED && (q->desk != NULL || open_desk(o, q))) {
            q->desk->rules = queue_book_find(book, q->group);
            queue_tend(q->desk);
        }
    }
    serve_all(o, ended);
    queues_for_each (q, o->queues) {
        if (!o->reshaping && q->desk != NULL) {
            queue_admit(q->desk);
            queue_move(q->desk);
            queue_blame(q->desk);
            office_wake_at(o, q->desk->sweep_ms);
        }
    }
    queue_reads_tidy(o, false);
    queue_deliveries_expire(o);
}

static void on_timer(struct timer *timer)
{
    replica_mark_dirty(&container_of(timer, struct queue_office, timer)->partition->replica);
}

/* NULL: out of memory. */
static struct queue_office *open_office(struct partition *p)
{
    struct queue_office *o = office_of(p) != NULL ? NULL : calloc(1, sizeof *o);

    if (o != NULL) {
        o->partition = p;
        o->shard = p->replica.shard;
        list_init(&o->ops);
        list_init(&o->writes);
        list_init(&o->reads);
        list_init(&o->deliveries);
        list_init(&o->productions);
        timer_init(&o->timer, on_timer);
        p->features[FEATURE_QUEUES] = o;
    }
    return office_of(p);
}

static bool needs_office(const struct partition *p)
{
    return office_of(p) != NULL || partition_fsm_queues(p->fsm)->n > 0 || queue_unopened_home(p, NULL) != NULL;
}

static void partition_queues_wake(struct partition *p)
{
    int rv = partition_check_leading(p);
    struct queue_office *o;
    struct list ended;

    if (rv != 0) {
        partition_queues_end(p, rv);
        return;
    }
    o = shard_queues(p->replica.shard) != NULL && needs_office(p) ? open_office(p) : NULL;
    if (o == NULL) {
        return;
    }
    if (o->shard->paused && !MUTANT(POINT_QUEUES_NOT_PAUSED)) {
        p->replica.awaits_resume = true;
        return;
    }
    o->queues = partition_fsm_queues(p->fsm);
    o->now_ms = env_now_ms(o->shard->env);
    o->wake_ms = UINT64_MAX;
    list_init(&ended);
    work(o, &ended);
    env_timer_stop(o->shard->env, &o->timer);
    if (o->wake_ms != UINT64_MAX) {
        env_timer_start(o->shard->env, &o->timer, o->wake_ms > o->now_ms ? o->wake_ms - o->now_ms : 1);
    }
    finish_all(p, &ended, 0); /* last, because their callers may submit the next ones */
}

static int partition_queues_applied(struct partition *p, const struct entry *entry)
{
    if (office_of(p) != NULL && p->replica.ready) {
        replica_mark_dirty(&p->replica);
    }
    return 0;
}

static int partition_queues_accept(const struct partition *p, struct partition_produce *produce)
{
    if (office_of(p) == NULL || produce->announce != NULL) { /* moved records were accepted before */
        return 0;
    }
    queues_for_each (q, partition_fsm_queues(p->fsm)) {
        if (q->kind == QUEUE_FAILED &&
            queue_unfinished(q) >= queue_book_find(shard_queues(p->replica.shard)->book, q->group)->unfinished_max) {
            snprintf(produce->text, ERRMSG_SIZE, "%u failed records of group %.100s wait already: try again later",
                     queue_unfinished(q), q->group);
            return ERR_QUEUE_FULL;
        }
    }
    return 0;
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

void queue_op_run(struct shard *shard, struct shard_op *shard_op)
{
    struct queue_op *op = container_of(shard_op, struct queue_op, op);
    struct partition *p = partition_find(shard, op->raft_group);
    int rv = p == NULL ? ERR_UNKNOWN_TOPIC : partition_check_leading(p);

    op->error = 0;
    if (rv != 0 || shard_queues(shard) == NULL || open_office(p) == NULL) {
        finish(p, op, rv != 0 ? rv : ERR_NOMEM);
        return;
    }
    if (op->held) {
        partition_assume_held(p);
    }
    if (op->verb == QUEUE_LET_GO) {
        list_for_each (pos, &office_of(p)->ops) {
            struct queue_op *other = list_entry(pos, struct queue_op, link);
            other->dropped = other->dropped || (other->verb == QUEUE_TAKE && other->holder == op->holder);
        }
    }
    list_push_back(&office_of(p)->ops, &op->link);
    replica_mark_dirty(&p->replica);
}

void queue_hurry_run(struct shard *shard, struct shard_op *hurry)
{
    struct queue_op *op = container_of(hurry, struct queue_op, hurry);
    struct partition *p = partition_find(shard, op->raft_group);

    op->hurried = true;
    if (p != NULL) {
        replica_mark_dirty(&p->replica);
    }
    shard_op_complete(hurry);
}

/* @old NULL: the shard had no rules. */
static bool has_new_rules(const struct partition *p, const struct queue_book *old)
{
    const struct queue_book *book = shard_queues(p->replica.shard)->book;

    queues_for_each (q, partition_fsm_queues(p->fsm)) {
        if (old == NULL || !queue_rules_equal(queue_book_find(old, q->group), queue_book_find(book, q->group))) {
            return true;
        }
    }
    return queue_unopened_home(p, NULL) != NULL;
}

/* Each change of the metadata brings a new book, but few change a rule. Only the partitions concerned are woken. */
void queue_configure_run(struct shard *shard, struct shard_op *op)
{
    struct queue_configure *configure = container_of(op, struct queue_configure, op);
    struct shard_queues *queues = shard_queues(shard);
    struct queue_book *old;

    if (queues == NULL) {
        queues = calloc(1, sizeof *queues);
        if (queues == NULL) {
            shard_op_complete(op);
            return;
        }
        record_filter_init(&queues->filter);
        list_init(&queues->orphans);
        shard_partitions(shard)->features[FEATURE_QUEUES] = queues;
    }
    old = queues->book;
    queues->book = queue_book_acquire(configure->book);
    queues->carrier = configure->carrier;
    if (old == NULL || !queue_book_equal(old, configure->book)) {
        partitions_for_each (p, shard) {
            if (p->replica.ready && has_new_rules(p, old)) {
                replica_mark_dirty(&p->replica);
            }
        }
    }
    queue_book_release(old);
    shard_op_complete(op);
}

/* ---- ends -------------------------------------------------------------------------------------------------------- */

static void partition_queues_resign(struct partition *p)
{
    if (office_of(p) == NULL) {
        return;
    }
    queues_for_each (q, partition_fsm_queues(p->fsm)) {
        close_desk(q);
    }
    office_of(p)->lookup_until_ms = 0;
    queue_reads_tidy(office_of(p), true);
    queue_deliveries_free(office_of(p));
    env_timer_stop(office_of(p)->shard->env, &office_of(p)->timer);
}

static void partition_queues_leadership(struct partition *p, const struct replica_leadership *before)
{
    if (!p->replica.leading || before->term != p->replica.term) {
        partition_queues_resign(p);
    }
}

static void partition_queues_free(struct partition *p)
{
    partition_queues_resign(p);
    while (office_of(p) != NULL && !list_empty(&office_of(p)->writes)) { /* after a crash (simulation) */
        free(list_entry(list_pop_front(&office_of(p)->writes), struct write, link));
    }
    while (office_of(p) != NULL && !list_empty(&office_of(p)->productions)) { /* a worker still has them */
        list_remove(office_of(p)->productions.next);
    }
    free(office_of(p));
}

static void shard_queues_free(struct shard *shard)
{
    if (shard_queues(shard) != NULL) {
        queue_reads_free(&shard_queues(shard)->orphans);
        record_filter_close(&shard_queues(shard)->filter);
        queue_book_release(shard_queues(shard)->book);
        free(shard_queues(shard));
    }
}

const struct partition_feature queue_feature = {
    .applied = partition_queues_applied,
    .replacing = partition_queues_resign,
    .leadership = partition_queues_leadership,
    .serve = partition_queues_wake,
    .end_waiting = partition_queues_end,
    .retain = queue_retain,
    .free = partition_queues_free,
    .free_shard = shard_queues_free,
    .accept = partition_queues_accept,
};
