#include "node/fsm/partition/erasure.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/partition/partition_state.h"
#include "proto/base/crc32c.h"
#include "proto/base/intern.h"
#include "proto/base/mutant.h"
#include "proto/record/record_iter.h"

#define COMMAND_VERSION 7
#define COUNTS_COMMAND_VERSION 8
#define SPARING_COMMAND_VERSION 9
#define RESTORED_COMMAND_VERSION 10
/* The metadata limits numbered requests. A partition has room for their parts and repetitions too. */
#define PARTS_MAX (8 * ERASE_PENDING_REQUESTS_MAX)
#define HASHES_MAX (4 * ERASE_PENDING_SPELLINGS_MAX)

const struct partition_erasure *partition_fsm_erasure(const struct partition_fsm *p)
{
    return &p->erasure;
}

/* ---- keys -------------------------------------------------------------------------------------------------------- */

const struct erase_request *erasure_find(const struct partition_erasure *e, const struct erase_keys *keys)
{
    for (uint32_t i = 0; i < e->n_requests; i++) {
        if (memcmp(e->requests[i].keys.secret, keys->secret, sizeof keys->secret) == 0) {
            return &e->requests[i];
        }
    }
    return NULL;
}

bool erasure_has_room(const struct partition_erasure *e, const struct erase_keys *keys)
{
    if (keys->request != 0) {
        return e->n_requests < PARTS_MAX && e->n_keys + keys->n <= HASHES_MAX;
    }
    return e->n_requests < ERASE_PENDING_REQUESTS_MAX && e->n_keys + keys->n <= ERASE_PENDING_KEYS_MAX;
}

static bool covers(const struct erase_request *r, const struct record *record)
{
    return (record->offset < r->end || MUTANT(ERASE_IGNORES_END)) && erase_keys_match_record(&r->keys, record);
}

bool erasure_covers(const struct partition_erasure *e, const struct record *record)
{
    for (uint32_t i = 0; i < e->n_requests; i++) {
        if (covers(&e->requests[i], record)) {
            return true;
        }
    }
    return false;
}

bool erasure_has_key(const struct partition_erasure *e, const struct record *record)
{
    struct record first = *record;

    first.offset = -1;
    return erasure_covers(e, &first);
}

/* Readers of a compacted topic need the tombstone, so the round waits until it expires. Only a round or a count tells
 * whether the topic is compacted. A round says nothing about later requests: the topic may have changed since. */
bool erasure_removes(const struct partition_erasure *e, const struct record *record)
{
    for (uint32_t i = 0; i < e->n_requests; i++) {
        const struct erase_request *r = &e->requests[i];
        bool has_round = MUTANT(ERASE_TAKES_LATER_TOMBSTONES) ? erasure_has_active_keys(e) : r->round != 0;
        bool takes_tombstones = r->state == ERASE_COUNTED || r->state == ERASE_RESTORED || (has_round && !e->compacts);
        if ((r->state != ERASE_UNCOUNTED || MUTANT(ERASE_BEFORE_COUNT)) &&
            (record->value_length >= 0 || takes_tombstones) && covers(r, record)) {
            return true;
        }
    }
    return false;
}

/* All partitions of the request's topics get the same @hashes, so a node keeps them once. */
int erasure_add(struct partition_erasure *e, struct erase_request request, const void *hashes)
{
    struct erase_request *requests = realloc(e->requests, (e->n_requests + 1) * sizeof *requests);

    if (requests == NULL) {
        return ERR_NOMEM;
    }
    e->requests = requests;
    request.keys.hashes = intern_new(hashes, request.keys.n * sizeof *request.keys.hashes);
    if (request.keys.hashes == NULL) {
        return ERR_NOMEM;
    }
    e->requests[e->n_requests++] = request;
    e->n_keys += request.keys.n;
    if (request.state >= ERASE_RESTORED) {
        uint64_t words[] = {e->restored_mark, (uint64_t)request.end, request.state};
        e->restored_mark = erase_keys_hash(request.keys.secret, words, sizeof words).words[0] | 1;
        e->restored_end = MAX(e->restored_end, request.end);
    }
    return 0;
}

/* The requests of a restore are the oldest, and have the same round. So they are forgotten first, and all at once. */
static void forget_requests(struct partition_erasure *e, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        e->n_keys -= e->requests[i].keys.n;
        intern_release(e->requests[i].keys.hashes);
    }
    e->n_requests -= n;
    if (n > 0) {
        memmove(e->requests, e->requests + n, e->n_requests * sizeof *e->requests);
        e->restored_mark = 0;
        e->restored_end = 0;
    }
}

void erasure_remember(struct partition_fsm *p, struct partition_erasure *forgotten)
{
    p->forgotten = forgotten;
}

/* A request is forgotten only when its tombstones are gone too. */
static int remember_requests(struct partition_fsm *p, uint32_t n)
{
    int rv = 0;

    for (uint32_t i = 0; i < n && rv == 0 && !MUTANT(RESTORE_FORGETS_ERASURES); i++) {
        struct erase_request r = p->erasure.requests[i];
        r.state = erasure_matches_nothing(p, &r) ? ERASE_COUNTED : ERASE_RESTORED;
        rv = erasure_add(p->forgotten, r, r.keys.hashes);
    }
    return rv;
}

int erasure_copy(struct partition_erasure *to, const struct partition_erasure *from)
{
    *to = *from;
    to->requests = malloc((from->n_requests + 1) * sizeof *to->requests);
    to->n_requests = to->requests != NULL ? from->n_requests : 0;
    for (uint32_t i = 0; i < to->n_requests; i++) {
        to->requests[i] = from->requests[i];
        intern_acquire(to->requests[i].keys.hashes);
    }
    return to->requests != NULL ? 0 : ERR_NOMEM;
}

void erasure_close(struct partition_erasure *e)
{
    forget_requests(e, e->n_requests);
    free(e->requests);
}

int erasure_take_keys(struct partition_fsm *p, const Cairn__Command__PartitionEraseKeys *m, bool is_command)
{
    bool is_new = is_command && !m->restored;
    struct erase_request request = {.keys.n = (uint32_t)(m->hashes.len / sizeof(struct erase_hash)),
                                    .keys.request = m->request,
                                    .keys.since = m->since,
                                    .state = (enum erase_state)m->state,
                                    .records = m->records,
                                    .end = is_new ? p->high_watermark : m->end,
                                    .round = is_command ? 0 : m->round};

    if (m->secret.len != sizeof request.keys.secret || m->hashes.len % sizeof(struct erase_hash) != 0 ||
        request.keys.n == 0 || request.keys.n > ERASE_KEYS_MAX || request.end > p->high_watermark ||
        m->state > ERASE_RESTORED_COMPACTED) {
        return ERR_MALFORMED;
    }
    memcpy(request.keys.secret, m->secret.data, sizeof request.keys.secret);
    if (is_new && (erasure_find(&p->erasure, &request.keys) != NULL || !erasure_has_room(&p->erasure, &request.keys))) {
        return 0;
    }
    return erasure_add(&p->erasure, request, m->hashes.data);
}

Cairn__Command__PartitionEraseKeys erasure_keys_message(const struct erase_request *request)
{
    Cairn__Command__PartitionEraseKeys m = CAIRN__COMMAND__PARTITION_ERASE_KEYS__INIT;
    const struct erase_keys *keys = &request->keys;

    m.secret = (ProtobufCBinaryData){sizeof keys->secret, (uint8_t *)(uintptr_t)keys->secret};
    m.hashes = (ProtobufCBinaryData){keys->n * sizeof *keys->hashes, (uint8_t *)keys->hashes};
    m.end = request->end;
    m.round = request->round;
    m.request = keys->request;
    m.since = keys->since;
    m.state = request->state;
    m.records = request->records;
    return m;
}

struct entry *erasure_keys_entry(const struct erase_keys *keys)
{
    Cairn__Command__PartitionCommand c = CAIRN__COMMAND__PARTITION_COMMAND__INIT;
    struct erase_request request = {.keys = *keys, .state = keys->request != 0 ? ERASE_UNCOUNTED : ERASE_UNNUMBERED};
    Cairn__Command__PartitionEraseKeys m = erasure_keys_message(&request);

    c.version = keys->request != 0 ? COUNTS_COMMAND_VERSION : COMMAND_VERSION;
    c.kind_case = CAIRN__COMMAND__PARTITION_COMMAND__KIND_ERASE_KEYS;
    c.erase_keys = &m;
    return partition_command_entry(&c);
}

/* Its number and its round were those of another topic. */
struct entry *erasure_restored_entry(const struct erase_request *request)
{
    Cairn__Command__PartitionCommand c = CAIRN__COMMAND__PARTITION_COMMAND__INIT;
    Cairn__Command__PartitionEraseKeys m = erasure_keys_message(request);

    m.round = m.request = m.since = m.records = 0;
    m.restored = true;
    c.version = RESTORED_COMMAND_VERSION;
    c.kind_case = CAIRN__COMMAND__PARTITION_COMMAND__KIND_ERASE_KEYS;
    c.erase_keys = &m;
    return partition_command_entry(&c);
}

/* ---- counts ------------------------------------------------------------------------------------------------------ */

const struct erase_request *erasure_to_count(const struct partition_erasure *e, uint64_t due_index)
{
    for (uint32_t i = 0; i < e->n_requests; i++) {
        const struct erase_request *r = &e->requests[i];
        if (r->state == ERASE_UNCOUNTED && (r->round != 0 || r->keys.since < due_index)) {
            return r;
        }
    }
    return NULL;
}

/* Parts of a request can have the same key, if one was repeated. Only the first of them counts its records. */
void erasure_count(struct partition_erasure *e, const struct record *record)
{
    for (uint32_t i = 0; i < e->n_requests && (record->value_length >= 0 || !e->compacts); i++) {
        struct erase_request *r = &e->requests[i];
        bool is_new = r->state == ERASE_UNCOUNTED && covers(r, record);
        for (const struct erase_request *earlier = e->requests; is_new && earlier < r; earlier++) {
            is_new = earlier->keys.request != r->keys.request || !covers(earlier, record);
        }
        r->records += is_new;
    }
}

struct entry *erasure_counts_entry(const struct partition_erasure *counted)
{
    Cairn__Command__PartitionCommand c = CAIRN__COMMAND__PARTITION_COMMAND__INIT;
    Cairn__Command__PartitionEraseCounts m = CAIRN__COMMAND__PARTITION_ERASE_COUNTS__INIT;

    m.secrets = calloc(2 * (size_t)counted->n_requests, sizeof *m.secrets);
    if (m.secrets == NULL) {
        return NULL;
    }
    m.records = m.secrets + counted->n_requests;
    for (uint32_t i = 0; i < counted->n_requests; i++) {
        if (counted->requests[i].state == ERASE_UNCOUNTED) {
            m.secrets[m.n_secrets++] = counted->requests[i].keys.secret[0];
            m.records[m.n_records++] = counted->requests[i].records;
        }
    }
    m.compacts = counted->compacts;
    c.version = COUNTS_COMMAND_VERSION;
    c.kind_case = CAIRN__COMMAND__PARTITION_COMMAND__KIND_ERASE_COUNTS;
    c.erase_counts = &m;
    struct entry *entry = partition_command_entry(&c);
    free(m.secrets);
    return entry;
}

/* The first count is the right one, because passes may have run since. */
int erasure_apply_counts(struct partition_erasure *e, const Cairn__Command__PartitionEraseCounts *c)
{
    if (c->n_secrets != c->n_records) {
        return ERR_MALFORMED;
    }
    for (size_t k = 0; k < c->n_secrets; k++) {
        for (uint32_t i = 0; i < e->n_requests; i++) {
            struct erase_request *r = &e->requests[i];
            if (r->state == ERASE_UNCOUNTED && r->keys.secret[0] == c->secrets[k]) {
                r->state = c->compacts ? ERASE_COUNTED_COMPACTED : ERASE_COUNTED;
                r->records = c->records[k];
            }
        }
    }
    return 0;
}

/* Unless compaction has left them with different records, no replica has what the leader has not found. */
bool erasure_matches_nothing(const struct partition_fsm *p, const struct erase_request *r)
{
    return r->state == ERASE_COUNTED && r->records == 0 && p->marks.end == 0;
}

/* Requests are counted oldest first, so the newest counted one stands for all before it. */
uint64_t erasure_mark(const struct partition_erasure *e)
{
    for (uint32_t i = e->n_requests; i > 0; i--) {
        if (e->requests[i - 1].state >= ERASE_COUNTED) {
            return e->id ^ e->requests[i - 1].keys.secret[0];
        }
    }
    return e->id;
}

uint32_t erasure_n_removed(const struct partition_erasure *e, uint64_t mark)
{
    uint32_t n = e->n_requests;

    while (n > 0 && mark != (e->id ^ e->requests[n - 1].keys.secret[0])) {
        n--;
    }
    bool knows_id = n > 0 || mark == e->id;
    while (knows_id && n < e->n_requests && e->requests[n].state == ERASE_UNNUMBERED && e->requests[n].round != 0) {
        n++;
    }
    return n;
}

/* ---- rounds ------------------------------------------------------------------------------------------------------ */

struct entry *erasure_round_entry(const struct erase_order *order)
{
    Cairn__Command__PartitionCommand c = CAIRN__COMMAND__PARTITION_COMMAND__INIT;
    Cairn__Command__PartitionErase m = CAIRN__COMMAND__PARTITION_ERASE__INIT;

    m.round = order->round;
    m.clean_round = order->clean_round;
    m.id = order->id;
    m.start = order->start;
    m.index = order->index;
    m.once_ms = order->once_ms;
    m.compacts = order->compacts;
    m.spares_unmatched = order->spares_unmatched;
    c.version = order->spares_unmatched ? SPARING_COMMAND_VERSION : COMMAND_VERSION;
    c.kind_case = CAIRN__COMMAND__PARTITION_COMMAND__KIND_ERASE;
    c.erase = &m;
    return partition_command_entry(&c);
}

/* Returns whether there are new ones for which the log must be cut. It may also have the hashes of earlier ones. */
static bool activate_requests(struct partition_fsm *p, const Cairn__Command__PartitionErase *c)
{
    struct partition_erasure *e = &p->erasure;
    bool may_spare = c->spares_unmatched && (e->id == 0 || MUTANT(ERASE_PUTS_OFF_HASHES));
    bool must_cut = false;

    for (uint32_t i = 0; i < e->n_requests; i++) {
        if (e->requests[i].round == 0) {
            e->requests[i].round = c->round;
            e->id = c->id;
            must_cut = must_cut || !may_spare || !erasure_matches_nothing(p, &e->requests[i]);
        }
    }
    return must_cut;
}

/* Returns whether snapshots may have hashes of deleted records that once.by no longer needs. */
static bool follow_once(struct partition_fsm *p, const Cairn__Command__PartitionErase *c, bool has_deleted)
{
    struct partition_erasure *e = &p->erasure;
    uint64_t floor = p->once == NULL ? UINT64_MAX : p->once->floor;

    if (has_deleted && p->once != NULL) {
        e->once_end = p->once->recent.end;
    }
    e->once_ms = floor >= e->once_end ? INT64_MAX : c->once_ms;
    if (e->once_floor >= MIN(floor, e->once_end)) {
        return false;
    }
    e->once_floor = MIN(floor, e->once_end);
    return !MUTANT(ERASE_KEEPS_ONCE_SNAPSHOT);
}

/* A partition in which nothing was deleted since the last round keeps its goal, so its replicas stay clean. */
static void begin_round(struct partition_fsm *p, const Cairn__Command__PartitionErase *c, uint64_t index)
{
    struct partition_erasure *e = &p->erasure;
    bool has_new_keys = c->round > e->round && activate_requests(p, c);
    bool has_old_hashes = e->id != 0 && !erasure_has_active_keys(e);
    int64_t compacted = c->compacts ? p->high_watermark : p->marks.end;
    bool is_compacted = compacted > MAX(e->compacted, c->start);
    bool has_old_values = follow_once(p, c, has_new_keys || is_compacted || c->start > e->start);
    uint64_t goal = c->start > e->start ? MIN(c->index, index) : 0;

    if (has_new_keys || has_old_hashes || is_compacted || has_old_values) {
        goal = index;
    }
    if (goal > e->index) {
        e->index = goal;
        e->border_index = index;
        e->border = p->high_watermark;
    }
    if (e->compacts && !c->compacts && erasure_has_active_keys(e)) {
        e->id = c->id; /* the keys' tombstones will not expire any more, so another pass must erase them */
    }
    e->round = c->round;
    e->compacts = c->compacts;
    e->start = MAX(e->start, c->start);
    e->compacted = compacted;
    e->expired = c->compacts ? p->high_watermark : p->marks.expired;
    e->id = has_old_hashes ? 0 : e->id;
}

int erasure_apply(struct partition_fsm *p, const Cairn__Command__PartitionErase *c, uint64_t index)
{
    struct partition_erasure *e = &p->erasure;
    uint64_t clean_round = MUTANT(ERASE_FORGETS_KEYS_EARLY) ? c->round : c->clean_round;
    uint32_t n = 0;

    if (c->id == 0 || c->start < 0 || c->start > p->log_start) {
        return ERR_MALFORMED;
    }
    while (n < e->n_requests && e->requests[n].round != 0 && e->requests[n].round <= clean_round) {
        n++;
    }
    if (p->forgotten != NULL && remember_requests(p, n) != 0) {
        return ERR_NOMEM;
    }
    forget_requests(e, n);
    if (c->round > e->round || (c->round == e->round && e->compacts && !c->compacts)) {
        begin_round(p, c, index);
    }
    return 0;
}

/* The rounds and the numbers of another cluster mean nothing here, and the log may have been cut elsewhere. */
void erasure_restored(struct partition_erasure *e)
{
    *e = (struct partition_erasure){
        .id = e->id, .requests = e->requests, .n_requests = e->n_requests, .n_keys = e->n_keys};
    for (uint32_t i = 0; i < e->n_requests; i++) {
        e->requests[i].round = 0;
        e->requests[i].state = ERASE_UNNUMBERED;
        e->requests[i].keys.request = 0;
    }
}

/* ---- snapshots --------------------------------------------------------------------------------------------------- */

Cairn__Command__PartitionErase erasure_message(const struct partition_erasure *e)
{
    Cairn__Command__PartitionErase m = CAIRN__COMMAND__PARTITION_ERASE__INIT;

    m.round = e->round;
    m.compacts = e->compacts;
    m.index = e->index;
    m.border_index = e->border_index;
    m.border = e->border;
    m.start = e->start;
    m.compacted = e->compacted;
    m.expired = e->expired;
    m.id = e->id;
    m.once_end = e->once_end;
    m.once_floor = e->once_floor;
    m.once_ms = e->once_ms;
    return m;
}

int erasure_restore(struct partition_fsm *p, const Cairn__Command__PartitionErase *m)
{
    if (m->index > m->border_index || m->border > p->high_watermark || m->start > p->log_start ||
        m->compacted > p->high_watermark || m->expired > m->compacted) {
        return ERR_MALFORMED;
    }
    p->erasure = (struct partition_erasure){.round = m->round,
                                            .compacts = m->compacts,
                                            .index = m->index,
                                            .border_index = m->border_index,
                                            .border = m->border,
                                            .start = m->start,
                                            .compacted = m->compacted,
                                            .expired = m->expired,
                                            .id = m->id,
                                            .once_end = m->once_end,
                                            .once_floor = m->once_floor,
                                            .once_ms = m->once_ms};
    return 0;
}

uint32_t erasure_digest(const struct partition_erasure *e, uint32_t crc)
{
    uint64_t words[] = {e->round,
                        e->compacts,
                        e->index,
                        e->border_index,
                        (uint64_t)e->border,
                        e->id,
                        (uint64_t)e->start,
                        (uint64_t)e->compacted,
                        (uint64_t)e->expired,
                        e->once_end,
                        e->once_floor,
                        (uint64_t)e->once_ms};

    crc = e->round == 0 ? crc : crc32c(crc, words, sizeof words);
    for (uint32_t i = 0; i < e->n_requests; i++) {
        const struct erase_request *r = &e->requests[i];
        uint64_t more[] = {r->keys.secret[0], r->keys.n, (uint64_t)r->end, r->round};
        uint64_t count[] = {r->keys.request, r->keys.since, r->state, r->records};
        crc = crc32c(crc, more, sizeof more);
        crc = r->keys.request == 0 ? crc : crc32c(crc, count, sizeof count);
    }
    return crc;
}
