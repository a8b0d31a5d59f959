#include "node/shard/shard_caller.h"

#include <assert.h>
#include <stdlib.h>

#include "node/shard/shard_internal.h"
#include "proto/base/mutant.h"
#include "proto/base/prefetch.h"

#define PREFETCH_BYTES 2048 /* a produce operation, which another core has just written */
#define PREFETCH_OWNER_BYTES 384

struct shard_caller {
    struct env *env;
    struct shards *set;
    uint32_t index;
    struct env_message sync; /* to the caller's loop, and back */

    /* the caller's thread */
    struct env_hook unlock; /* added while it has the lock */
    struct op_queue calls[SHARDS_MAX];
};

/* ---- operations travel as one message per turn and receiver, because waking a thread costs more than one does ---- */

static void queue_push(struct op_queue *queue, struct shard_op *op)
{
    op->next = NULL;
    if (queue->first == NULL) {
        queue->first = op;
    } else {
        queue->last->next = op;
    }
    queue->last = op;
}

static void queue_send(struct op_queue *queue, struct env *to, void (*run)(struct env_message *message))
{
    struct shard_op *first = queue->first;

    if (first != NULL) {
        queue->first = NULL;
        first->message.run = run;
        env_post(to, &first->message);
    }
}

/* Call it before @op runs or ends, which may free it or send it again. */
static struct shard_op *next_of(const struct shard_op *op)
{
    if (op->next != NULL && op->next->next != NULL) {
        prefetch(op->next->next, PREFETCH_BYTES);
    }
    return op->next;
}

static void run_calls(struct env_message *message)
{
    struct shard_op *op = container_of(message, struct shard_op, message);
    struct shard *shard = op->shard;

    if (shard_is_hub(shard)) {
        shard->set->hub_calls--;
    }
    while (op != NULL) {
        struct shard_op *next = next_of(op);
        op->run(shard, op);
        op = next;
    }
}

static void send_calls(struct op_queue *queue, struct shard *shard)
{
    if (queue->first != NULL && shard_is_hub(shard)) {
        shard->set->hub_calls++;
    }
    queue_send(queue, shard->env, run_calls);
}

bool shard_queue_behind_callers(struct shard *shard, struct shard_op *op)
{
    struct op_queue queue = {0};

    if (shard->set->hub_calls == 0 || MUTANT(HUB_OVERTAKES_CALLERS)) {
        return false;
    }
    queue_push(&queue, op);
    send_calls(&queue, shard);
    return true;
}

static void run_replies(struct env_message *message)
{
    struct shard_op *op = container_of(message, struct shard_op, message);

    shard_caller_lock(op->caller);
    while (op != NULL) {
        struct shard_op *next = next_of(op);
        if (next != NULL && next->owner != NULL) {
            prefetch(next->owner, PREFETCH_OWNER_BYTES);
        }
        op->done(op);
        op = next;
    }
}

void shard_send_replies(struct shard *shard)
{
    env_hook_remove(&shard->reply_hook);
    for (; shard->replying != 0; shard->replying &= shard->replying - 1) {
        struct op_queue *queue = &shard->replies[__builtin_ctzll(shard->replying)];
        queue_send(queue, queue->first->caller->env, run_replies);
    }
}

static void on_reply_hook(struct env_hook *hook)
{
    shard_send_replies(container_of(hook, struct shard, reply_hook));
}

/* A hook that is added after its phase runs next, so the replies leave in this turn in any case. */
void shard_reply_to_caller(struct shard_op *op)
{
    struct shard *shard = op->shard;

    if (shard->replying == 0) {
        shard->reply_hook.run = on_reply_hook;
        env_hook_add_at(shard->env, &shard->reply_hook, ENV_PHASE_SEND);
    }
    shard->replying |= UINT64_C(1) << op->caller->index;
    queue_push(&shard->replies[op->caller->index], op);
}

struct env *shard_op_home(const struct shard_op *op)
{
    return op->caller != NULL ? op->caller->env : op->shard->set->env;
}

void shard_caller_submit(struct shard_caller *caller, uint32_t shard, struct shard_op *op)
{
    assert(shard_caller_has_lock(caller));
    op->shard = shards_at(caller->set, shard);
    op->caller = caller;
    queue_push(&caller->calls[shard], op);
}

/* ---- the routing lock ---- */

static void unlock(struct shards *set, struct env_hook *hook)
{
    env_hook_remove(hook);
    int rv = pthread_rwlock_unlock(&set->routing);
    assert(rv == 0);
}

static void caller_unlock(struct env_hook *hook)
{
    struct shard_caller *caller = container_of(hook, struct shard_caller, unlock);

    for (uint32_t i = 0; i < caller->set->count; i++) {
        send_calls(&caller->calls[i], caller->set->shards[i]);
    }
    unlock(caller->set, hook);
}

bool shard_caller_has_lock(const struct shard_caller *caller)
{
    return !list_empty(&caller->unlock.link);
}

void shard_caller_lock(struct shard_caller *caller)
{
    if (!shard_caller_has_lock(caller)) {
        int rv = pthread_rwlock_rdlock(&caller->set->routing);
        assert(rv == 0);
        env_hook_add_at(caller->env, &caller->unlock, ENV_PHASE_SEND);
    }
}

static void hub_unlock(struct env_hook *hook)
{
    unlock(container_of(hook, struct shards, unlock), hook);
}

void shards_lock_routing(struct shards *set)
{
    if (set != NULL && set->n_callers > 0 && list_empty(&set->unlock.link)) {
        int rv = pthread_rwlock_wrlock(&set->routing);
        assert(rv == 0);
        env_hook_add_at(set->env, &set->unlock, ENV_PHASE_SEND);
        env_wake(set->env);
    }
}

void shards_lock_shared(struct shards *set)
{
    int rv = pthread_mutex_lock(&set->shared);
    assert(rv == 0);
}

void shards_unlock_shared(struct shards *set)
{
    int rv = pthread_mutex_unlock(&set->shared);
    assert(rv == 0);
}

/* ---- life ---- */

void shard_callers_init(struct shards *set)
{
    /* Busy callers overlap without a gap, so the hub must be preferred. */
    set->routing = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
    set->shared = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    set->unlock.run = hub_unlock;
    list_init(&set->unlock.link);
}

struct shard_caller *shard_caller_new(struct shards *set, struct env *env)
{
    struct shard_caller *caller = calloc(1, sizeof *caller);

    assert(set->n_callers < SHARD_CALLERS_MAX);
    if (caller != NULL) {
        *caller = (struct shard_caller){.env = env, .set = set, .index = set->n_callers, .unlock.run = caller_unlock};
        list_init(&caller->unlock.link);
        set->callers[set->n_callers++] = caller;
    }
    return caller;
}

static void caller_synced(struct env_message *message)
{
    struct shards *set = container_of(message, struct shard_caller, sync)->set;

    if (--set->syncing == 0) {
        set->synced(set);
    }
}

static void caller_sync(struct env_message *message)
{
    struct shard_caller *caller = container_of(message, struct shard_caller, sync);

    if (shard_caller_has_lock(caller)) {
        caller_unlock(&caller->unlock);
    }
    message->run = caller_synced;
    env_post(caller->set->env, message);
}

void shard_callers_sync(struct shards *set, void (*done)(struct shards *set))
{
    set->syncing = set->n_callers;
    set->synced = done;
    for (uint32_t i = 0; i < set->n_callers; i++) {
        set->callers[i]->sync.run = caller_sync;
        env_post(set->callers[i]->env, &set->callers[i]->sync);
    }
    if (set->n_callers == 0) {
        done(set);
    }
}

void shard_callers_free(struct shards *set)
{
    if (!list_empty(&set->unlock.link)) {
        hub_unlock(&set->unlock);
    }
    while (set->n_callers > 0) {
        struct shard_caller *caller = set->callers[--set->n_callers];
        env_hook_remove(&caller->unlock); /* it has the lock only if a simulated machine died in its turn */
        free(caller);
    }
}
