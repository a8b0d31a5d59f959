/* Builds a fetcher's requests. They point only into the fetcher's arena, because a partition may go away before its
 * request is sent. Neighbours of the same topic share an entry; a topic may have several. */
#include <assert.h>
#include <sys/param.h>

#include "node/mirror/copier_internal.h"

#define FETCH_WAIT_MS 250             /* also how long a partition may wait to join the fetch under way */
#define PARTITION_LEAST_BYTES 1048576 /* so that a response has few partitions with much data each */
#define CONSUMER_REPLICA_ID (-1)
#define NO_SESSION_EPOCH (-1)

static void *take(struct fetcher *f, size_t count, size_t size)
{
    void *memory;

    return arena_alloc(&f->arena, MAX(count, 1), size, &memory) == 0 ? memory : NULL;
}

static size_t length_of(const struct list *list)
{
    size_t n = 0;

    list_for_each (pos, list) {
        n++;
    }
    return n;
}

/* False: out of memory. */
static bool name_topic(struct fetcher *f, const struct copy_topic *t, struct kafka_string *out)
{
    size_t size = strlen(t->name) + 1;
    char *name = take(f, size, 1);

    *out = kafka_string(name != NULL ? memcpy(name, t->name, size) : NULL);
    return name != NULL;
}

int fetcher_build_check(struct fetcher *f)
{
    struct kafka_offset_for_leader_epoch_request *m = &f->body.check;
    size_t n = length_of(&f->checking);
    struct kafka_offset_for_leader_epoch_request_partition *out = take(f, n, sizeof *out);
    const struct copy_topic *last = NULL;

    *m = (struct kafka_offset_for_leader_epoch_request){.replica_id = CONSUMER_REPLICA_ID,
                                                        .topics = take(f, n, sizeof *m->topics)};
    if (out == NULL || m->topics == NULL) {
        return ERR_NOMEM;
    }
    list_for_each (pos, &f->checking) {
        struct copy_partition *p = list_entry(pos, struct copy_partition, link);
        if (p->topic != last) {
            last = p->topic;
            m->topics[m->topics_count] = (struct kafka_offset_for_leader_epoch_request_topic){.partitions = out};
            if (!name_topic(f, last, &m->topics[m->topics_count++].topic)) {
                return ERR_NOMEM;
            }
        }
        *out++ = (struct kafka_offset_for_leader_epoch_request_partition){.partition = (int32_t)p->index,
                                                                          .current_leader_epoch = p->leader_epoch,
                                                                          .leader_epoch = p->follow.source_epoch};
        m->topics[m->topics_count - 1].partitions_count++;
        p->asked = true;
    }
    return 0;
}

int fetcher_build_start(struct fetcher *f)
{
    struct kafka_list_offsets_request *m = &f->body.start;
    size_t n = length_of(&f->starting);
    struct kafka_list_offsets_request_partition *out = take(f, n, sizeof *out);
    const struct copy_topic *last = NULL;

    *m = (struct kafka_list_offsets_request){.replica_id = CONSUMER_REPLICA_ID,
                                             .topics = take(f, n, sizeof *m->topics),
                                             .timeout_ms = MIRROR_REQUEST_TIMEOUT_MS};
    if (out == NULL || m->topics == NULL) {
        return ERR_NOMEM;
    }
    list_for_each (pos, &f->starting) {
        struct copy_partition *p = list_entry(pos, struct copy_partition, link);
        if (p->topic != last) {
            last = p->topic;
            m->topics[m->topics_count] = (struct kafka_list_offsets_request_topic){.partitions = out};
            if (!name_topic(f, last, &m->topics[m->topics_count++].name)) {
                return ERR_NOMEM;
            }
        }
        *out++ = (struct kafka_list_offsets_request_partition){
            .partition_index = (int32_t)p->index, .current_leader_epoch = p->leader_epoch, .timestamp = p->listed};
        m->topics[m->topics_count - 1].partitions_count++;
        p->asked = true;
    }
    return 0;
}

/* A full Fetch names all partitions, and replaces the session (KIP-227). An incremental one names those that changed.
 * The default isolation level is read_uncommitted. */
int fetcher_build_fetch(struct fetcher *f, uint32_t max_bytes)
{
    struct kafka_fetch_request *m = &f->body.fetch;
    struct copy_partition *solo = fetcher_is_solo(f) ? fetcher_next_solo(f) : NULL;
    struct kafka_fetch_request_partition *out;
    const struct copy_topic *last = NULL;
    size_t n;

    if (solo != NULL) {
        f->session_epoch = NO_SESSION_EPOCH;
        list_for_each (pos, &f->fetching) {
            list_entry(pos, struct copy_partition, link)->asked = false;
            list_remove(&list_entry(pos, struct copy_partition, link)->changed_link);
        }
        copier_must_ask(solo);
    } else if (f->session_id == 0 || f->session_outdated) {
        f->session_epoch = 0;
        f->session_outdated = false;
        list_for_each (pos, &f->fetching) {
            copier_must_ask(list_entry(pos, struct copy_partition, link));
        }
    }
    n = length_of(&f->changed);
    kafka_fetch_request_init(m);
    m->max_wait_ms = FETCH_WAIT_MS;
    m->min_bytes = 1;
    m->max_bytes = (int32_t)max_bytes;
    m->session_id = f->session_id;
    m->session_epoch = f->session_epoch;
    m->topics = take(f, n, sizeof *m->topics);
    out = take(f, n, sizeof *out);
    if (out == NULL || m->topics == NULL) {
        return ERR_NOMEM;
    }
    while (!list_empty(&f->changed)) {
        struct copy_partition *p = list_entry(list_pop_front(&f->changed), struct copy_partition, changed_link);
        assert(p->topic != NULL);
        if (p->topic != last) {
            last = p->topic;
            m->topics[m->topics_count] =
                (struct kafka_fetch_request_topic){.topic_id = last->source_id, .partitions = out};
            if (!name_topic(f, last, &m->topics[m->topics_count++].topic)) {
                return ERR_NOMEM;
            }
        }
        kafka_fetch_request_partition_init(out);
        out->partition = (int32_t)p->index;
        out->current_leader_epoch = p->leader_epoch;
        out->fetch_offset = copier_fetch_offset(p);
        if (p->topic->complete_ms != 0 && p->source_end < 0) {
            m->max_wait_ms = 0; /* a reversed partition may have everything, and only needs to learn that */
        }
        out->partition_max_bytes = (int32_t)MAX(max_bytes / f->n_partitions, PARTITION_LEAST_BYTES);
        out++;
        m->topics[m->topics_count - 1].partitions_count++;
        p->asked = true;
    }
    if (solo != NULL && solo->wanted_outcomes != 0) {
        copier_adapt_outcomes_fetch(solo, m);
    } else if (solo != NULL) {
        copier_adapt_solo_fetch(solo, m);
    }
    return 0;
}
