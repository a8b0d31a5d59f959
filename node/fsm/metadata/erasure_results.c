#include "node/fsm/metadata/erasure_results.h"

#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_state.h"
#include "proto/base/crc32c.h"
#include "proto/native/state.pb-c.h"

bool erasure_results_share_topic(const ErasureResult *a, const ErasureResult *b)
{
    return a->topic_id.len == b->topic_id.len && memcmp(a->topic_id.data, b->topic_id.data, a->topic_id.len) == 0;
}

ErasureResult *erasure_results_find(const struct metadata_erasure *e, const ErasureResult *like)
{
    for (uint32_t i = e->n_results; i > 0; i--) {
        if (e->results[i - 1]->request == like->request && erasure_results_share_topic(e->results[i - 1], like)) {
            return e->results[i - 1];
        }
    }
    return NULL;
}

struct erasure_load erasure_results_load(const struct metadata_erasure *e, const ErasureResult *like, uint64_t round)
{
    struct erasure_load load = {0};

    for (uint32_t i = 0; i < e->n_results; i++) {
        const ErasureResult *r = e->results[i];
        if (r->index > round && erasure_results_share_topic(r, like)) {
            load = (struct erasure_load){load.requests + 1, load.keys + r->keys, load.spellings + r->spellings};
        }
    }
    return load;
}

struct erasure_load erasure_results_waiting(const struct metadata_erasure *e, const ErasureResult *like)
{
    return erasure_results_load(e, like,
                                metadata_erasure_holds(e, like->first_group) ? e->whole_disks.id : e->clean_round);
}

static bool waits(const ErasureResult *r, uint64_t round)
{
    return r->unreadable_ms == 0 || r->index > round;
}

bool erasure_results_is_first(const struct metadata_erasure *e, uint32_t i, uint64_t round)
{
    bool is_first = waits(e->results[i], round);

    for (uint32_t k = i; is_first && k > 0; k--) {
        is_first = !waits(e->results[k - 1], round) || !erasure_results_share_topic(e->results[k - 1], e->results[i]);
    }
    return is_first;
}

/* The topic's id and name follow the message. */
int erasure_results_add(struct metadata_erasure *e, const ErasureResult *from)
{
    size_t name_size = strlen(from->topic) + 1;

    if (from->topic_id.len != sizeof(struct uuid) || name_size > METADATA_NAME_MAX + 1) {
        return ERR_MALFORMED;
    }
    ErasureResult **results = (ErasureResult **)realloc((void *)e->results, (e->n_results + 1) * sizeof *results);
    e->results = results != NULL ? results : e->results;
    ErasureResult *r = results != NULL ? malloc(sizeof *r + sizeof(struct uuid) + name_size) : NULL;
    if (r == NULL) {
        return ERR_NOMEM;
    }
    *r = *from;
    r->base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&cairn__native__erasure_result__descriptor);
    r->topic_id.data = memcpy(r + 1, from->topic_id.data, sizeof(struct uuid));
    r->topic = memcpy(r->topic_id.data + sizeof(struct uuid), from->topic, name_size);
    e->results[e->n_results++] = r;
    return 0;
}

static void drop_oldest(struct metadata_erasure *e)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < e->n_results; i++) {
        if (e->results[i]->disks_ms != 0 && n + e->n_results - i > ERASURE_RESULTS_KEPT) {
            free(e->results[i]);
        } else {
            e->results[n++] = e->results[i];
        }
    }
    e->n_results = n;
}

/* A further part makes the request wait again. */
int erasure_results_accept(struct metadata_erasure *e, const ErasureResult *part, uint64_t index, int64_t time_ms)
{
    int rv = erasure_results_find(e, part) == NULL ? erasure_results_add(e, part) : 0;

    if (rv != 0) {
        return rv;
    }
    ErasureResult *r = erasure_results_find(e, part);
    r->accepted_ms = time_ms;
    r->incomplete = part->incomplete;
    r->since = r->unreadable_ms != 0 ? part->since : r->since;
    r->index = index;
    r->unreadable_ms = r->disks_ms = r->bucket_ms = 0;
    drop_oldest(e);
    return 0;
}

void erasure_results_advance(struct metadata_erasure *e, const Cairn__Native__ChangeErasure *c)
{
    for (size_t i = 0; i < c->n_results; i++) {
        ErasureResult *r = erasure_results_find(e, c->results[i]);
        if (r != NULL && r->index == c->results[i]->index && r->unreadable_ms == 0) {
            r->records = c->results[i]->records;
            r->counted_index = r->index;
            r->unreadable_ms = c->time_ms;
        }
    }
    for (uint32_t i = 0; i < e->n_results; i++) {
        ErasureResult *r = e->results[i];
        if (r->unreadable_ms != 0 && r->disks_ms == 0 && r->index <= e->disks.id &&
            metadata_erasure_covers(e, r->first_group, &e->disks)) {
            r->disks_ms = c->time_ms;
        }
        if (r->disks_ms != 0 && r->bucket_ms == 0 && r->index <= e->bucket.id &&
            metadata_erasure_covers(e, r->first_group, &e->bucket)) {
            r->bucket_ms = c->time_ms;
        }
    }
}

int erasure_results_put(ErasureResult *r, struct snapshot *s)
{
    Cairn__State__MetadataItem item = CAIRN__STATE__METADATA_ITEM__INIT;

    item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_ERASURE_RESULT;
    item.erasure_result = r;
    return snapshot_put(s, &item.base);
}

uint32_t erasure_results_digest(const struct metadata_erasure *e, uint32_t crc)
{
    uint8_t packed[(2 * sizeof(ErasureResult)) + METADATA_NAME_MAX];

    for (uint32_t i = 0; i < e->n_results; i++) {
        crc = crc32c(crc, packed, cairn__native__erasure_result__pack(e->results[i], packed));
    }
    return crc;
}

void erasure_results_free(struct metadata_erasure *e)
{
    for (uint32_t i = 0; i < e->n_results; i++) {
        free(e->results[i]);
    }
    free((void *)e->results);
}
