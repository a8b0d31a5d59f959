/* I/O threads that submit operations to the shards themselves, without the hub. Such a thread is a *caller*.
 *
 * To route a request, a caller reads what the hub owns: the metadata, the table of leaders and the shard map. The
 * *routing lock* protects these three. Callers share it, and the hub takes it alone in ROUTING_WRITE(). Each side keeps
 * it until the ENV_PHASE_SEND of its turn, so pointers into the metadata are valid in a callback as they are on the
 * hub, and many changes in one turn wait for the callers only once.
 *
 * A caller sends its operations before it unlocks. So an operation that was routed before a change reaches its shard
 * before any that the hub submits after the change. */
#ifndef CAIRN_SHARD_CALLER_H
#define CAIRN_SHARD_CALLER_H

#include "node/shard/shard.h"

#define SHARD_CALLERS_MAX 64

/* On the hub. @env is the caller's loop. The caller is freed with the shards, after its last operation has returned.
 * When shards_close() begins, the hub must have posted whatever keeps it from submitting more. NULL: out of memory. */
struct shard_caller *shard_caller_new(struct shards *set, struct env *env) MUST_USE;

/* On the caller's thread. */
void shard_caller_lock(struct shard_caller *caller);
bool shard_caller_has_lock(const struct shard_caller *caller);
/* With the lock. Like shards_submit_to(), but op->done runs on the caller's thread, with the lock, and never inside the
 * call. */
void shard_caller_submit(struct shard_caller *caller, uint32_t shard, struct shard_op *op);

/* Declare a struct member that the routing lock protects: a value, or a pointer and the object that it points to. The
 * member is const, so code that changes it without ROUTING_WRITE() does not compile. */
#define ROUTING_VALUE(type, name)                                                                                      \
    union {                                                                                                            \
        type const name;                                                                                               \
        type name##_writable;                                                                                          \
    }
#define ROUTING_OBJECT(type, name)                                                                                     \
    union {                                                                                                            \
        const type *const name;                                                                                        \
        type *name##_writable;                                                                                         \
    }
/* On the hub: take the lock, and give such a member without const, as in `ROUTING_WRITE(set, l->term) = term`. It waits
 * for the callers that are handling requests. @set may be NULL. */
#define ROUTING_WRITE(set, member) (*(shards_lock_routing(set), &member##_writable))
void shards_lock_routing(struct shards *set); /* only for ROUTING_WRITE() */

/* A mutex for the little state that both the hub and the callers change. Take no other lock while you have it. */
void shards_lock_shared(struct shards *set);
void shards_unlock_shared(struct shards *set);

#endif
