/* Produce: compare the batch with the applied state and the batches in flight, propose it, and answer when it is
 * applied. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/producer_memory.h"
#include "proto/base/mutant.h"
#include "raft/group/election/resign.h"
#include "raft/wal/wal.h"

#define FROM(stage) (1u << PRODUCE_##stage)

void partition_produce_enter(struct partition_produce *produce, enum produce_stage stage)
{
    static const unsigned allowed[] = {
        [PRODUCE_INSPECTING] = FROM(ARRIVED),
        [PRODUCE_INSPECTED] = FROM(ARRIVED) | FROM(INSPECTING),
        [PRODUCE_WAITING] = FROM(INSPECTED) | FROM(JUDGING),
        [PRODUCE_JUDGING] = FROM(INSPECTED) | FROM(WAITING) | FROM(HELD) | FROM(VERIFYING) | FROM(CONFIRMING),
        [PRODUCE_HELD] = FROM(JUDGING),
        [PRODUCE_VERIFYING] = FROM(JUDGING),
        [PRODUCE_CONFIRMING] = FROM(JUDGING),
        [PRODUCE_DUPLICATE] = FROM(JUDGING),
        [PRODUCE_COMPARING] = FROM(JUDGING) | FROM(DUPLICATE),
        [PRODUCE_PROPOSED] = FROM(JUDGING),
        [PRODUCE_ENDED] = ~(FROM(INSPECTING) | FROM(ENDED)), /* never while the worker reads its bytes */
    };

    assert((allowed[stage] & (1u << produce->stage)) != 0);
    assert(list_empty(&produce->link) || stage == PRODUCE_INSPECTED);
    produce->stage = stage;
}

/* Whether the producer caused the refusal: its sequence numbers are wrong, or another producer has replaced it. */
static bool is_producers_fault(int error)
{
    return error == ERR_OUT_OF_ORDER_SEQUENCE || error == ERR_PRODUCER_FENCED;
}

static void finish(struct partition_produce *produce, int error)
{
    struct partition *p = partition_find(produce->op.shard, produce->group);
    struct record_batch_header batch;

    partition_produce_enter(produce, PRODUCE_ENDED);
    if (p != NULL && error != 0 && !is_producers_fault(error) &&
        record_batch_peek(produce->data, produce->size, &batch) == 0) {
        partition_fsm_refused(p->fsm, &batch); /* the producer's next batches will find a gap */
    }
    produce->error = error;
    produce->base_offset = error == 0 ? produce->base_offset : -1;
    FEATURES_TELL(finish, produce);
    partition_fill_end(p, &produce->where, error, produce->term);
    buf_release(produce->buf);
    buf_release(produce->inspection.recoded);
    produce->buf = NULL;
    produce->inspection.recoded = NULL;
    shard_op_complete(&produce->op);
}

/* ---- batches that wait for room ---------------------------------------------------------------------------------- */

static void wait_begins(struct env_message *message)
{
    struct partition_produce *produce = container_of(message, struct partition_produce, wait_begins);
    produce->waits(produce, true);
}

static void wait_ends(struct env_message *message)
{
    struct partition_produce *produce = container_of(message, struct partition_produce, wait_ends);
    produce->waits(produce, false);
}

/* Messages from one loop arrive in order. So these arrive before the one that completes the op. */
static void tell_submitter(struct partition_produce *produce, struct env_message *message,
                           void (*run)(struct env_message *message))
{
    if (produce->waits == NULL) {
        return;
    }
    if (shard_op_home(&produce->op) == produce->op.shard->env) {
        run(message);
        return;
    }
    message->run = run;
    env_post(shard_op_home(&produce->op), message);
}

static void wait_for_room(struct partition *p, struct partition_produce *produce)
{
    partition_produce_enter(produce, PRODUCE_WAITING);
    list_push_back(&p->waiting, &produce->link);
    p->replica.shard->stats.produces_waited++;
    tell_submitter(produce, &produce->wait_begins, wait_begins);
}

/* False: the batch must wait for the cleaner, so that the log does not fill up. partition_wake_waiting() follows. */
static bool log_space_admits(struct partition *p, uint32_t size)
{
    struct shard *shard = p->replica.shard;

    if (!log_space_awaits_cleaner(shard, size)) {
        return true;
    }
    if (list_empty(&p->held_link)) {
        list_push_back(&shard_partitions(shard)->held_for_cleaner, &p->held_link);
        shard->stats.cleaner_holds++;
        shard->log_wait.held_ms = env_now_ms(shard->env);
    }
    return false;
}

void partition_wake_held(struct shard *shard)
{
    struct list *held = &shard_partitions(shard)->held_for_cleaner;

    while (!list_empty(held) && !log_space_awaits_cleaner(shard, 0)) {
        partition_wake_waiting(list_entry(list_pop_front(held), struct partition, held_link));
    }
}

/* Producers must not outrun the work that frees space. */
static bool may_go_on(struct partition *p, const struct partition_produce *produce)
{
    int held = 0;

    FEATURES_ASK(held, admit, p);
    return held == 0 && log_space_admits(p, produce->size) && compactor_admits(p, produce->size);
}

static struct partition_produce *first_waiting(const struct partition *p)
{
    return list_entry(p->waiting.next, struct partition_produce, link);
}

static void end_wait(struct partition_produce *produce)
{
    assert(produce->stage == PRODUCE_WAITING);
    list_remove(&produce->link);
    tell_submitter(produce, &produce->wait_ends, wait_ends);
}

void partition_end_waiting(struct partition *p, int error)
{
    while (!list_empty(&p->waiting)) {
        struct partition_produce *produce = first_waiting(p);
        end_wait(produce);
        finish(produce, error);
    }
}

/* ---- judging and proposing --------------------------------------------------------------------------------------- */

static void judged(struct partition *p, struct partition_produce *produce, bool confirmed);

/* This replica still led when the barrier was applied. So the refusal is final if the batch is judged in the same way
 * again. */
static void barrier_done(struct group_barrier *barrier, int status)
{
    struct partition_produce *produce = container_of(barrier, struct partition_produce, barrier);
    struct partition *p = partition_find(produce->op.shard, produce->group);
    assert(produce->stage == PRODUCE_CONFIRMING);
    if (status != 0 || p == NULL) {
        finish(produce, status == ERR_UNKNOWN_OUTCOME || status == 0 ? ERR_NOT_LEADER : status);
        return;
    }
    judged(p, produce, true);
}

static void proposal_done(struct group_proposal *proposal, int status)
{
    struct partition_produce *produce = container_of(proposal, struct partition_produce, proposal);
    struct partition *p = status == 0 ? partition_find(produce->op.shard, produce->group) : NULL;
    assert(produce->stage == PRODUCE_PROPOSED);
    if (p != NULL) {
        assert(partition_fsm_high_watermark(p->fsm) != produce->base_offset); /* I1: it is applied */
        p->produced_bytes += produce->size;
        p->produced_records += (uint64_t)produce->inspection.batch.count;
        replay_committed(p, (shard_turn_ns(produce->op.shard) - produce->proposed_ns) / 1000);
    }
    produce->op.shard->stats.produced_batches += status == 0;
    produce->op.shard->stats.produced_bytes += status == 0 ? produce->size : 0;
    finish(produce, status);
}

static int propose(struct partition *p, struct partition_produce *produce, const struct record_batch_header *batch)
{
    struct entry *entry;
    assert(p->replica.ready && produce->term == p->replica.term);
    /* Check the space only for new batches. The retry of a committed batch is acknowledged even if the log is full. */
    int rv = log_space_reserve(p->replica.shard, produce->size, produce->text);
    uint32_t full = rv == 0 ? group_full_voter(p->replica.group) : 0;

    if (full != 0) {
        snprintf(produce->text, ERRMSG_SIZE,
                 "the log of node %" PRIu32
                 " is full (and too few other replicas are up and have room): the partition takes no records until "
                 "old ones are deleted; see cairn cluster check",
                 full);
        rv = ERR_NO_SPACE;
    }
    if (rv == 0 && produce->announce == NULL) {
        rv = producer_memory_admits(p, batch->producer_id, produce->text);
    }
    FEATURES_ASK(rv, has_space, p, produce->text);
    FEATURES_ASK(rv, accept, p, produce);
    if (rv != 0) {
        return rv;
    }
    if (produce->rules.append_time) {
        produce->append_time_ms = group_entry_time(p->replica.group);
        record_batch_set_append_time(produce->data, produce->size, produce->append_time_ms);
    }
    record_batch_set_base_offset(produce->data, produce->base_offset);
    record_batch_set_leader_epoch(produce->data, (int32_t)p->replica.term);
    entry = entry_new(ENTRY_BATCH, produce->buf, produce->data, produce->size);
    if (entry == NULL) {
        return ERR_NOMEM;
    }
    entry->base_offset = produce->base_offset;
    produce->proposal.entry = entry;
    produce->proposal.done = proposal_done;
    produce->proposed_ns = shard_turn_ns(p->replica.shard);
    rv = produce->announce != NULL ? produce->announce(produce, entry) : 0;
    if (rv == 0) {
        rv = group_propose(p->replica.group, &produce->proposal);
    }
    if (rv != 0) {
        entry_release(entry);
        return rv;
    }
    partition_produce_enter(produce, PRODUCE_PROPOSED);
    rv = partition_fsm_inflight(p->fsm, batch, produce->base_offset);
    FEATURES_ASK(rv, proposed, p, produce);
    if (rv != 0) {
        /* The batch is proposed, but not recorded as in flight. The next batch would get the same offsets. */
        group_fail(p->replica.group, rv, "out of memory for in-flight producer state");
    }
    return 0;
}

/* A new batch belongs to the transaction that its producer has open, or begins one. True: it waits until the
 * transaction's coordinator has confirmed that. */
static bool must_verify(struct partition *p, struct partition_produce *produce, const struct record_batch_header *batch,
                        int *error)
{
    struct transaction open;
    bool is_open = batch->producer_id >= 0 && partition_fsm_transaction(p->fsm, batch->producer_id, &open);

    *error = 0;
    if (!record_batch_is_transactional(batch)) {
        *error = is_open ? ERR_TRANSACTION_STATE : 0;
        return false;
    }
    if (produce->transaction == NULL) { /* then nobody has checked the right to use it */
        *error = ERR_TRANSACTION_STATE;
        return false;
    }
    if (is_open && open.epoch == batch->producer_epoch) {
        return false;
    }
    /* In version 2 each transaction begins with sequence number 0, so a forgotten producer is no excuse for a gap. */
    if (produce->adds && batch->base_sequence != 0 && !partition_fsm_knows_producer(p->fsm, batch->producer_id)) {
        *error = ERR_OUT_OF_ORDER_SEQUENCE;
        return false;
    }
    *error = partition_verify(p, produce);
    return *error == 0;
}

uint32_t partition_message_max_bytes(const struct partition *p)
{
    return p->settings.message_max_bytes != 0 ? p->settings.message_max_bytes : PARTITION_MESSAGE_MAX_BYTES_DEFAULT;
}

uint32_t partition_produce_max_bytes(const struct partition *p, const struct partition_produce *produce)
{
    return produce->announce != NULL ? RECORD_BATCH_SIZE_MAX : partition_message_max_bytes(p);
}

/* Producers stop on @error, so a deposed leader must not send it. */
static void refuse(struct partition *p, struct partition_produce *produce, int error, bool confirmed)
{
    if (!confirmed) {
        partition_produce_enter(produce, PRODUCE_CONFIRMING);
        produce->barrier.done = barrier_done;
        error = group_barrier(p->replica.group, &produce->barrier);
    }
    if (error != 0) {
        finish(produce, error);
    }
}

/* A batch that waited for its timeout would hold up the responses for all other partitions on its connection. */
static int check_commits(const struct partition *p, char *text)
{
    uint32_t node = group_stalled_voter(p->replica.group);

    if (node == 0) {
        return 0;
    }
    snprintf(text, ERRMSG_SIZE, "the partition cannot commit without node %" PRIu32 ", whose links or disk fail", node);
    return ERR_LEADER_NOT_READY;
}

/* I4: a reversal stops producers that are running. If the retry of a written batch failed, the application would send
 * its records again to the other cluster. */
static bool is_retry_after_reversal(const struct partition *p, const struct partition_produce *produce,
                                    const struct record_batch_header *batch)
{
    bool reversed = produce->rules.follow_goal == FOLLOW_GOAL_FENCE || p->settings.reversal != 0 ||
                    follow_state_of(p->fsm)->reversal != 0;
    int64_t offset;
    enum partition_verdict verdict = partition_fsm_judge(p->fsm, batch, &offset);
    bool maybe_written =
        verdict == PARTITION_DUPLICATE || verdict == PARTITION_DUPLICATE_INFLIGHT || verdict == PARTITION_SEQUENCE_USED;

    return reversed && maybe_written && !MUTANT(REVERSE_REFUSES_RETRY);
}

static void judged(struct partition *p, struct partition_produce *produce, bool confirmed)
{
    struct record_batch_header batch;
    enum partition_verdict verdict;
    int rv = partition_check_leading(p);

    partition_produce_enter(produce, PRODUCE_JUDGING);
    if (rv == 0) {
        rv = check_commits(p, produce->text);
    }
    if (rv == 0) {
        produce->term = p->replica.term;
        rv = record_batch_peek(produce->data, produce->size, &batch);
    }
    if (rv == 0) {
        rv = follow_check_writer(p->fsm, produce->rules.follow_goal);
    }
    if (rv == ERR_READ_ONLY && is_retry_after_reversal(p, produce, &batch)) {
        rv = 0;
    }
    if (rv == ERR_READ_ONLY) {
        refuse(p, produce, rv, confirmed);
        return;
    }
    FEATURES_ASK(rv, hold, p, produce, confirmed);
    if (rv == FEATURE_HOLDS) {
        partition_produce_enter(produce, PRODUCE_HELD);
        return;
    }
    if (rv != 0) {
        finish(produce, rv);
        return;
    }
    if (partition_awaits_verification(p, produce)) {
        return;
    }
    partition_fsm_undeleted(p->fsm, produce->undeleted_index);
    verdict = partition_fsm_judge(p->fsm, &batch, &produce->base_offset);
    switch (verdict) {
    case PARTITION_APPEND:
        if (!group_has_room(p->replica.group, produce->size)) {
            wait_for_room(p, produce);
            return;
        }
        if (must_verify(p, produce, &batch, &rv)) {
            return;
        }
        FEATURES_ASK(rv, rewrite, p, produce, &batch);
        rv = rv != 0 ? rv : propose(p, produce, &batch);
        if (rv != 0) {
            finish(produce, rv);
        }
        return;
    case PARTITION_EARLIER_MISSING:
        snprintf(produce->text, sizeof produce->text,
                 "batches of this producer before sequence number %d are missing: send them first",
                 batch.base_sequence);
        finish(produce, ERR_LEADER_NOT_READY);
        return;
    case PARTITION_DUPLICATE:
        p->replica.shard->stats.duplicates++;
        partition_answer_retry(p, produce);
        return;
    case PARTITION_DUPLICATE_INFLIGHT:
        p->replica.shard->stats.duplicates++;
        if (MUTANT(ACK_DUPLICATE_IN_FLIGHT)) {
            finish(produce, 0);
            return;
        }
        partition_produce_enter(produce, PRODUCE_DUPLICATE);
        list_push_back(&p->duplicates, &produce->link);
        return;
    case PARTITION_OUT_OF_ORDER:
        refuse(p, produce, ERR_OUT_OF_ORDER_SEQUENCE, confirmed);
        return;
    case PARTITION_FENCED:
        refuse(p, produce, ERR_PRODUCER_FENCED, confirmed);
        return;
    case PARTITION_SEQUENCE_USED:
    default:
        /* I4: clients take ERR_DUPLICATE_SEQUENCE for success, and Sarama gives used numbers to new records. */
        refuse(p, produce, MUTANT(UNWRITTEN_CALLED_DUPLICATE) ? ERR_DUPLICATE_SEQUENCE : ERR_OUT_OF_ORDER_SEQUENCE,
               confirmed);
        return;
    }
}

void partition_produce_finish(struct partition_produce *produce, int error)
{
    finish(produce, error);
}

void partition_produce_again(struct partition *p, struct partition_produce *produce, int error, bool confirmed)
{
    if (error != 0) {
        finish(produce, error);
    } else {
        judged(p, produce, confirmed);
    }
}

/* ---- checking the records -------------------------------------------------------------------------------------- */

/* The records are valid. Correct the newest time in the header, because lookups by time rely on it. */
static void correct_header(struct partition_produce *produce)
{
    int64_t timestamp_max = produce->inspection.facts.timestamp_max;
    if (!produce->rules.append_time && produce->inspection.batch.max_timestamp != timestamp_max) {
        record_batch_set_max_timestamp(produce->data, produce->size, timestamp_max);
    }
}

/* A producer whose clock is wrong should notice it. But nothing is refused because of the node's own clock: it counts
 * only once most nodes have agreed on the time. */
static struct record_rules rules_for(struct partition *p, struct partition_produce *produce)
{
    const struct metadata_topic_rules *topic = &produce->rules;
    bool compressed = record_batch_codec(&produce->inspection.batch) != CODEC_NONE;

    if (produce->announce != NULL) {
        return (struct record_rules){0};
    }
    if (topic->schedule.enabled) {
        produce->schedule.rules = &topic->schedule;
        produce->schedule.partition = produce->partition;
        produce->schedule.now_ms = shard_knows_time(p->replica.shard) ? group_entry_time(p->replica.group) : 0;
        produce->schedule.n_values = 0;
    }
    return (struct record_rules){
        .schedule = topic->schedule.enabled ? &produce->schedule : NULL,
        .needs_key = topic->compacts,
        .size_max_bytes = compressed ? topic->record_max_bytes : 0,
        .checks_time = !topic->append_time && shard_knows_time(p->replica.shard),
        .now_ms = group_entry_time(p->replica.group),
        .before_max_ms = topic->timestamp_before_max_ms,
        .after_max_ms = topic->timestamp_after_max_ms,
    };
}

/* The topic wants another codec than the producer: continue with the new batch. */
static int take_recoded(const struct partition *p, struct partition_produce *produce)
{
    struct inspection *inspection = &produce->inspection;
    uint32_t size_max = partition_produce_max_bytes(p, produce);

    if (inspection->recoded == NULL) {
        return 0;
    }
    buf_release(produce->buf);
    produce->buf = inspection->recoded;
    produce->data = inspection->recoded->data;
    produce->size = inspection->recoded_size;
    inspection->recoded = NULL;
    if (produce->size > size_max) {
        snprintf(produce->text, sizeof produce->text,
                 "with the topic's compression.type the batch has %u bytes; %s is %u", produce->size,
                 size_max < RECORD_BATCH_SIZE_MAX ? "max.message.bytes" : "Cairn's limit", size_max);
        return ERR_BATCH_TOO_BIG;
    }
    return record_batch_peek(produce->data, produce->size, &inspection->batch);
}

static void inspected(struct partition *p, struct partition_produce *produce)
{
    int rv = produce->inspection.error;

    assert(produce->stage == PRODUCE_INSPECTED);
    if (rv == 0) {
        rv = take_recoded(p, produce);
    }

    if (rv != 0) {
        finish(produce, rv);
        return;
    }
    correct_header(produce);
    if (list_empty(&p->waiting) && may_go_on(p, produce)) {
        judged(p, produce, false);
    } else {
        wait_for_room(p, produce); /* after the others, to keep the order */
    }
}

/* Batches of one client in one partition. A worker has the first one, and the others wait behind it, because they are
 * judged in the order in which they arrived. Other clients do not wait. */
struct inspected_batches {
    struct inspected_key {
        uint64_t group;
        uint64_t client;
    } key;
    struct list batches; /* struct partition_produce */
    UT_hash_handle hh;
};

static struct inspected_batches *find_inspected(const struct shard *shard, const struct partition_produce *produce)
{
    struct inspected_key key = {produce->group, produce->inspection.client};
    struct inspected_batches *found;
    HASH_FIND(hh, shard_partitions(shard)->inspected, &key, sizeof key, found);
    return found;
}

/* NULL: out of memory. */
static struct inspected_batches *add_inspected(struct shard *shard, const struct partition_produce *produce)
{
    struct inspected_batches *added = calloc(1, sizeof *added);
    if (added == NULL) {
        return NULL;
    }
    added->key = (struct inspected_key){produce->group, produce->inspection.client};
    list_init(&added->batches);
    HASH_ADD(hh, shard_partitions(shard)->inspected, key, sizeof added->key, added);
    if (added->hh.tbl == NULL) {
        free(added);
        return NULL;
    }
    return added;
}

static void remove_inspected(struct shard *shard, struct inspected_batches *batches)
{
    HASH_DEL(shard_partitions(shard)->inspected, batches);
    free(batches);
}

/* A worker has checked the batch. Continue with it and with those after it, up to the next one that a worker has. */
static void inspection_done(struct inspection *inspection)
{
    struct partition_produce *produce = container_of(inspection, struct partition_produce, inspection);
    struct partition *p = partition_find(produce->op.shard, produce->group);
    struct shard *shard = produce->op.shard;
    struct inspected_batches *batches;

    partition_produce_enter(produce, PRODUCE_INSPECTED);
    if (list_empty(&produce->link)) { /* partition_end_inspected() has removed it, or there was no memory */
        finish(produce, ERR_NOT_LEADER);
        return;
    }
    while ((batches = find_inspected(shard, produce)) != NULL) {
        struct partition_produce *next = list_entry(batches->batches.next, struct partition_produce, link);
        if (next->stage == PRODUCE_INSPECTING) {
            return;
        }
        list_remove(&next->link);
        if (list_empty(&batches->batches)) {
            remove_inspected(shard, batches);
            inspected(p, next);
            return;
        }
        inspected(p, next);
    }
}

static void inspect(struct partition *p, struct partition_produce *produce)
{
    struct shard *shard = p->replica.shard;
    struct inspected_batches *batches = find_inspected(shard, produce);
    bool done;

    produce->inspection.bytes = produce->data;
    produce->inspection.text = produce->text;
    produce->inspection.done = inspection_done;
    produce->inspection.codec = produce->rules.codec;
    produce->inspection.rules = rules_for(p, produce);
    produce->inspection.codec_level = produce->rules.codec_level;
    produce->inspection.recoded = NULL;
    done = inspect_begin(&shard->inspect, &produce->inspection);
    partition_produce_enter(produce, done ? PRODUCE_INSPECTED : PRODUCE_INSPECTING);
    if (!done && batches == NULL) {
        batches = add_inspected(shard, produce);
    }
    if (batches != NULL) {
        list_push_back(&batches->batches, &produce->link);
    } else if (done) {
        inspected(p, produce);
    }
}

/* End the batches that are or were being checked. Those that a worker has end when it returns them. */
void partition_end_inspected(struct partition *p, int error)
{
    struct shard *shard = p->replica.shard;
    struct inspected_batches *batches;
    struct inspected_batches *next;
    struct list ended;
    struct list *pos;

    list_init(&ended);
    HASH_ITER (hh, shard_partitions(shard)->inspected, batches, next) {
        if (batches->key.group == p->replica.id) {
            list_splice_back(&ended, &batches->batches);
            remove_inspected(shard, batches);
        }
    }
    while ((pos = list_pop_front(&ended)) != NULL) {
        struct partition_produce *produce = list_entry(pos, struct partition_produce, link);
        if (produce->stage == PRODUCE_INSPECTED) {
            finish(produce, error);
        }
    }
}

void partition_drop_inspected(struct shard *shard)
{
    struct inspected_batches *batches;
    struct inspected_batches *next;

    HASH_ITER (hh, shard_partitions(shard)->inspected, batches, next) {
        remove_inspected(shard, batches);
    }
}

void partition_produce_run(struct shard *shard, struct shard_op *op)
{
    struct partition_produce *produce = container_of(op, struct partition_produce, op);
    struct partition *p = partition_find(shard, produce->group);
    struct record_batch_limits limits;
    int rv;

    produce->stage = PRODUCE_ARRIVED;
    list_init(&produce->link);
    produce->text[0] = '\0';
    produce->base_offset = -1;
    produce->append_time_ms = -1;
    produce->inspection.recoded = NULL;
    if (p == NULL) {
        finish(produce, ERR_UNKNOWN_TOPIC);
        return;
    }
    rv = partition_check_leading(p);
    if (rv == 0 && p->settings.message_max_bytes == 0 && produce->size > PARTITION_MESSAGE_MAX_BYTES_DEFAULT) {
        /* after a start, the topic's limit may not be known here yet, so the error must be retriable */
        rv = ERR_LEADER_NOT_READY;
    }
    if (rv == 0) {
        limits.size_max = partition_produce_max_bytes(p, produce);
        rv = record_batch_validate_header(produce->data, produce->size, &limits, &produce->inspection.batch,
                                          produce->text);
    }
    if (rv != 0) {
        finish(produce, rv);
        return;
    }
    traffic_count(&p->traffic.out, (int64_t)(shard_turn_ns(shard) / 1000000), 0, 1);
    inspect(p, produce);
}

/* Propose the batches for which there is room now; the others wait on. A batch whose client got UNKNOWN_OUTCOME
 * meanwhile is not written, because the client has sent it again or has given up. */
void partition_wake_waiting(struct partition *p)
{
    int rv = partition_check_leading(p);

    if (rv != 0) {
        partition_end_waiting(p, rv);
        return;
    }
    while (!list_empty(&p->waiting)) {
        struct partition_produce *produce = first_waiting(p);
        bool late = produce->deadline_ms != 0 && env_now_ms(p->replica.shard->env) >= produce->deadline_ms;
        if (!late && !(group_has_room(p->replica.group, produce->size) && may_go_on(p, produce))) {
            return;
        }
        end_wait(produce);
        if (late) {
            finish(produce, ERR_UNKNOWN_OUTCOME);
        } else {
            judged(p, produce, false);
        }
    }
}

/* Retries of batches that were in flight: answer them when the original is committed, or with ERR_UNKNOWN_OUTCOME if
 * the leadership ends first. */
void partition_wake_duplicates(struct partition *p)
{
    list_for_each_safe (pos, &p->duplicates) {
        struct partition_produce *produce = list_entry(pos, struct partition_produce, link);
        assert(produce->stage == PRODUCE_DUPLICATE);
        if (partition_check_leading(p) != 0 || p->replica.term != produce->term) {
            list_remove(pos);
            finish(produce, ERR_UNKNOWN_OUTCOME);
        } else if (partition_fsm_high_watermark(p->fsm) > produce->base_offset) {
            list_remove(pos);
            partition_answer_retry(p, produce);
        }
    }
}
