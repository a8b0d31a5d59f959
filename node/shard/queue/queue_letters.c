/* Lists, redrives and discards dead letters. The topic itself never changes: the group's queue in it says which letters
 * are still open.
 *
 * A record that fails again in a replay has several letters. A redrive delivers one of them, and closes the others in
 * the same command. For that it first admits all letters of the partition, and reads their origins.
 *
 * The hub first makes a dry run, and sends the redrive with what it has found out about the listed letters' origins
 * (enum queue_origin_state; node/service/queue/service_letters.c). */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#include "node/fsm/partition/erasure.h"
#include "node/shard/queue/queue_office.h"
#include "proto/base/arena.h"
#include "proto/base/mutant.h"

#define LETTERS_MAX 1000u
#define VALUE_MAX_BYTES (512u << 10)
#define FIELD_MAX_BYTES 1024u
#define HEADERS_MAX 64
#define ANSWER_BYTES (256u << 10) /* with one more letter of the largest size, it still fits in a frame */
#define CHOSEN_SLOTS 2048u         /* twice LETTERS_MAX */
#define PREPARE_MS 1000            /* then a redrive answers without letters, before its request times out */
#define ORIGIN_NONE 1              /* the record is gone */
#define NAME_BITS UINT64_C(0x3ff) /* of a record's hash; see MatchRequest. The next bit is always set */
static_assert(LETTERS_MAX <= MATCH_ROWS_MAX, "each letter of a page has a row");

/* A letter's original record; see MatchRequest. */
struct origin {
    uint64_t hash;
    uint32_t topic_hash;
};

/* The rows of a request. */
struct matching {
    const struct topic_origins *topics;
    Cairn__Native__MatchRequest rows; /* none: the hub has not looked at the origins */
};

struct search {
    const struct queue *queue;
    const struct partition_erasure *erasure;
    const Cairn__Native__DeadLettersRequest *request;
    struct matching known;
    Cairn__Native__DeadLettersResponse response;
    uint64_t record_hashes[LETTERS_MAX]; /* these two: of its letters, for a redrive or discard */
    uint32_t topic_hashes[LETTERS_MAX];
    bool stopped; /* at a letter that the hub does not know yet */
    struct queue_change change;
    struct arena arena;
    bool failed; /* out of memory */
    struct chosen {
        struct origin origin; /* hash 0: this slot is free */
        int64_t offset;
    } chosen[CHOSEN_SLOTS]; /* a hash table of the letters that a redrive delivers */
};

/* A copy with a NUL after it. */
static void *keep(struct search *s, const void *data, size_t size)
{
    void *copy;

    if (arena_alloc(&s->arena, size + 1, 1, &copy) != 0) {
        s->failed = true;
        return NULL;
    }
    ((char *)copy)[size] = '\0';
    return size > 0 ? memcpy(copy, data, size) : copy;
}

static ProtobufCBinaryData keep_bytes(struct search *s, const uint8_t *data, int32_t length, size_t most)
{
    size_t size = length <= 0 ? 0 : (size_t)length < most ? (size_t)length : most;
    return (ProtobufCBinaryData){size, keep(s, data, size)};
}

static void describe(struct search *s, struct record record, const struct letter *l)
{
    uint32_t value_max = s->request->max_value_bytes;
    Cairn__Native__DeadLetter out = CAIRN__NATIVE__DEAD_LETTER__INIT;
    Cairn__Native__DeadLetterHeader *headers[HEADERS_MAX] = {0};
    struct record_header h;

    out.partition = s->queue->partition;
    out.offset = record.offset;
    out.key = keep_bytes(s, record.key, record.key_length, FIELD_MAX_BYTES);
    out.value =
        keep_bytes(s, record.value, record.value_length, value_max < VALUE_MAX_BYTES ? value_max : VALUE_MAX_BYTES);
    out.value_size = record.value_length;
    out.reason = keep(s, l->reason, strlen(l->reason));
    out.original_topic = keep(s, l->original.topic, strlen(l->original.topic));
    out.original_partition = l->original.partition;
    out.original_offset = l->original.offset;
    out.attempts = l->attempts;
    out.first_failure_ms = l->first_ms;
    out.last_failure_ms = l->last_ms;
    while (value_max > 0 && out.n_headers < HEADERS_MAX && record_header_next(&record, &h)) {
        Cairn__Native__DeadLetterHeader header = CAIRN__NATIVE__DEAD_LETTER_HEADER__INIT;
        header.name = keep_bytes(s, h.key, h.key_length, FIELD_MAX_BYTES);
        header.value = keep_bytes(s, h.value, h.value_length, FIELD_MAX_BYTES);
        headers[out.n_headers++] = keep(s, &header, sizeof header);
    }
    out.headers = keep(s, headers, out.n_headers * sizeof headers[0]);
    s->response.letters[s->response.n_letters++] = keep(s, &out, sizeof out);
}

static bool changes(const Cairn__Native__DeadLettersRequest *m)
{
    return m->action != LETTERS_LIST && !m->dry_run;
}

/* The name in a letter selects it too, unless that name and the letter now belong to two existing topics. */
static bool is_of_topic(const struct topic_origins *topics, const struct letter *l, const char *name)
{
    const struct name_period *named = topic_origins_named(topics, name);
    bool exists = named != NULL && named->topic != NULL && strcmp(named->topic, name) == 0;
    const char *present = letter_topic(topics, l, l->last_ms).name;

    return strcmp(exists && present != NULL ? present : l->original.topic, name) == 0;
}

/* A letter without its record is not redriven: the group would get an empty one. */
static bool matches(const struct search *s, const struct record *record, const struct letter *l)
{
    const Cairn__Native__DeadLettersRequest *m = s->request;

    return record->offset >= m->from->offset && strstr(l->reason, m->reason) != NULL && l->last_ms >= m->since_ms &&
           (m->until_ms == 0 || l->last_ms < m->until_ms) && !(l->bare && m->action == LETTERS_REDRIVE) &&
           (m->topic[0] == '\0' || is_of_topic(s->known.topics, l, m->topic)) &&
           (m->key.len == 0 ||
            (record->key_length == (int32_t)m->key.len && memcmp(record->key, m->key.data, m->key.len) == 0));
}

/* False: the request is malformed. */
static bool begin_matching(const struct queue_desk *d, const Cairn__Native__QueueAsk *ask, struct matching *out)
{
    *out = (struct matching){.topics = office_origins(d->office)};
    if (ask->match != NULL) {
        out->rows = *ask->match;
    }
    size_t n = out->rows.n_states;
    return n <= MATCH_ROWS_MAX && out->rows.n_record_hashes == n && out->rows.n_topic_hashes == n;
}

static struct origin origin_of(const struct matching *known, const struct letter *l, const struct record *record)
{
    uint64_t hash = letter_record_hash(l, record, "");
    struct origin origin = {.hash = (hash & ~NAME_BITS) | (NAME_BITS + 1)};
    struct letter_topic topic = letter_topic(known->topics, l, l->last_ms);

    origin.hash |= letter_partition_id(l->original.topic, 0) & NAME_BITS;
    if (topic.is_certain) {
        size_t size = MUTANT(REPLAY_MERGES_TOPICS) ? 0 : sizeof topic.origin_id;
        origin.topic_hash = (uint32_t)XXH3_64bits(&topic.origin_id, size) | 1;
    }
    return origin;
}

static struct origin stored_origin(const struct queue_item *item)
{
    return (struct origin){item->record_hash, item->topic_hash};
}

static bool is_same_record(struct origin a, struct origin b)
{
    return (a.hash | NAME_BITS) == (b.hash | NAME_BITS) && a.topic_hash == b.topic_hash && a.topic_hash != 0;
}

static bool cannot_tell(struct origin a, struct origin b)
{
    return a.hash == b.hash && (a.topic_hash == 0 || b.topic_hash == 0);
}

/* The row that is about the record of this letter or retry, or one of these. */
enum { ROW_NONE = -1, ROW_UNCERTAIN = -2 };
static ptrdiff_t find_record(const struct matching *known, struct origin origin)
{
    const Cairn__Native__MatchRequest *rows = &known->rows;
    ptrdiff_t found = ROW_NONE;
    size_t at = 0;

    for (size_t end = rows->n_states; at < end;) {
        size_t middle = at + (end - at) / 2;
        if (rows->record_hashes[middle] < (origin.hash & ~NAME_BITS)) {
            at = middle + 1;
        } else {
            end = middle;
        }
    }
    for (; at < rows->n_states && rows->record_hashes[at] <= (origin.hash | NAME_BITS); at++) {
        struct origin row = {rows->record_hashes[at], rows->topic_hashes[at]};
        if (is_same_record(row, origin)) {
            return (ptrdiff_t)at;
        }
        if (cannot_tell(row, origin)) {
            found = ROW_UNCERTAIN;
        }
    }
    return found;
}

static enum queue_origin_state state_of(const struct search *s, struct origin origin)
{
    ptrdiff_t row = find_record(&s->known, origin);

    return row >= 0 ? (enum queue_origin_state)s->known.rows.states[row] : ORIGIN_UNSERVED;
}

static void list_origin(struct search *s, struct origin origin)
{
    s->record_hashes[s->response.n_letters] = origin.hash;
    s->topic_hashes[s->response.n_letters] = origin.topic_hash;
}

static struct chosen *find_chosen(struct search *s, struct origin origin, int64_t offset)
{
    uint32_t at = (uint32_t)(origin.hash >> 32) % CHOSEN_SLOTS;

    while (s->chosen[at].origin.hash != 0 && s->chosen[at].offset != offset &&
           !is_same_record(s->chosen[at].origin, origin)) {
        if (cannot_tell(s->chosen[at].origin, origin)) {
            s->response.warning = (char *)(uintptr_t)QUEUE_CANNOT_TELL;
        }
        at = (at + 1) % CHOSEN_SLOTS;
    }
    return &s->chosen[at];
}

static void choose(struct search *s, const struct record *record, const struct letter *l)
{
    const struct queue *q = s->queue;
    uint32_t i = queue_seek(q, record->offset);
    bool is_admitted = i < q->n && q->items[i].offset == record->offset; /* then mark_chosen() must get the same */
    struct origin origin = is_admitted ? stored_origin(&q->items[i]) : origin_of(&s->known, l, record);

    if (erasure_covers(s->erasure, record)) { /* no move would take it */
        s->response.warning = (char *)(uintptr_t)"dead letters whose key is being erased are not redriven";
        return;
    }
    struct chosen *c = find_chosen(s, origin, record->offset);
    s->stopped = s->known.rows.n_states > 0 && find_record(&s->known, origin) == ROW_NONE;
    if (c->origin.hash == 0 && !s->stopped) {
        list_origin(s, origin);
        describe(s, *record, l);
        *c = (struct chosen){origin, record->offset};
    }
}

static void visit(struct search *s, const struct record *record)
{
    struct letter letter;

    letter_read(s->queue, record, &letter);
    if (!letter.ours) {
        return; /* groups may share the topic */
    }
    if (s->request->action == LETTERS_REDRIVE) {
        if (matches(s, record, &letter)) {
            choose(s, record, &letter);
        }
    } else if (matches(s, record, &letter)) {
        if (s->request->action == LETTERS_DISCARD) {
            list_origin(s, origin_of(&s->known, &letter, record));
        }
        describe(s, *record, &letter);
        queue_change_mark(&s->change, record->offset, QUEUE_DONE);
    } else if (record->offset >= s->queue->next) {
        queue_change_mark(&s->change, record->offset, QUEUE_READY);
    }
}

/* The first offset from @at on that may have an open letter. */
static int64_t next_open(const struct queue *q, int64_t at)
{
    uint32_t i = queue_next(q, QUEUE_READY, queue_seek(q, at));
    return i < q->n ? q->items[i].offset : at > q->next ? at : q->next;
}

/* Returns where it has stopped. */
static int64_t scan(struct queue_desk *d, struct search *s, int64_t at, int64_t end)
{
    uint32_t most = s->request->max_letters - 1 < LETTERS_MAX ? s->request->max_letters : LETTERS_MAX;
    struct queue_reader reader = {.office = d->office};

    for (uint32_t seen = 0; at < end && seen < QUEUE_STEP_RECORDS && s->response.n_letters < most &&
                            s->arena.size < ANSWER_BYTES && queue_read(&reader, at);
         seen++) {
        if (reader.found && !reader.aborted) {
            visit(s, &reader.record);
        }
        if (s->stopped) {
            break;
        }
        at = next_open(s->queue, reader.next);
    }
    return at;
}

static int answer(struct search *s, struct queue_op *op, int64_t at, int64_t end)
{
    Cairn__Native__DeadLetterCursor next = CAIRN__NATIVE__DEAD_LETTER_CURSOR__INIT;
    Cairn__Native__QueueAnswer m = CAIRN__NATIVE__QUEUE_ANSWER__INIT;
    Cairn__Native__MatchResponse origins = CAIRN__NATIVE__MATCH_RESPONSE__INIT;
    Cairn__Native__DeadLettersResponse response = s->response;

    next.partition = op->partition;
    next.offset = at;
    next.end_offset = end;
    response.next = at < end ? &next : NULL;
    origins.end_offset = op->awaited_end;
    origins.record_hashes = s->record_hashes;
    origins.topic_hashes = s->topic_hashes;
    origins.n_record_hashes = origins.n_topic_hashes = response.n_letters;
    m.letters = &response;
    m.match = s->request->action != LETTERS_LIST ? &origins : NULL;
    return s->failed ? ERR_NOMEM : queue_op_answer(op, &m);
}

/* ---- each origin once -------------------------------------------------------------------------------------------- */

static bool is_full(const struct queue *q)
{
    return queue_unfinished(q) + QUEUE_STEP_RECORDS > QUEUE_ITEMS_MAX;
}

/* One step towards a queue that has all letters before @end, with their origins. True: that is reached. */
static bool read_origins(struct queue_desk *d, const struct matching *known, int64_t end, bool *advanced)
{
    struct queue *q = d->queue;
    struct queue_reader reader = {.office = d->office};
    struct queue_change change;
    struct letter letter;

    for (uint32_t i = 0; !d->has_hashes && i < q->n; i++) {
        q->items[i].record_hash = 0;
    }
    d->has_hashes = true;
    queue_for_each (i, q, QUEUE_READY) {
        if (q->items[i].record_hash != 0) {
            continue;
        }
        if (!queue_read(&reader, q->items[i].offset)) {
            return false;
        }
        q->items[i].record_hash = ORIGIN_NONE;
        if (reader.found) {
            letter_read(q, &reader.record, &letter);
            struct origin origin = origin_of(known, &letter, &reader.record);
            q->items[i].record_hash = origin.hash;
            q->items[i].topic_hash = origin.topic_hash;
        }
        *advanced = true;
    }
    if (q->next >= end || is_full(q)) {
        return true;
    }
    int64_t at = q->next;
    queue_change_init(&change, q->group, QUEUE_DEAD);
    for (uint32_t seen = 0; at < end && seen < QUEUE_STEP_RECORDS && queue_read(&reader, at); seen++) {
        if (reader.found && !reader.aborted) {
            letter_read(q, &reader.record, &letter);
            if (letter.ours) {
                queue_change_mark(&change, at, QUEUE_READY);
            }
        }
        at = reader.next;
    }
    change.command.next = at;
    *advanced |= desk_write(d, &change, JOB_ADMIT, NULL) == QUEUE_PROPOSED;
    return false;
}

static bool names_one_letter(const Cairn__Native__DeadLettersRequest *m)
{
    return m->from->end_offset == m->from->offset + 1;
}

static void unlist(struct search *s, int64_t offset)
{
    size_t n = 0;

    for (size_t i = 0; i < s->response.n_letters; i++) {
        if (s->response.letters[i] != NULL && s->response.letters[i]->offset != offset) {
            s->record_hashes[n] = s->record_hashes[i];
            s->topic_hashes[n] = s->topic_hashes[i];
            s->response.letters[n++] = s->response.letters[i];
        }
    }
    s->response.n_letters = n;
}

/* A retry serves only the letters before @end, because a later one may be its own. */
static void mark_chosen(struct search *s, int64_t end)
{
    const Cairn__Native__DeadLettersRequest *m = s->request;
    const struct queue *q = s->queue;
    /* A dry run closes nothing. With these filters, an earlier page has listed the first letter of the same record. */
    bool is_listed = m->dry_run && s->known.rows.n_states > 0 && !names_one_letter(m) && m->reason[0] == '\0' &&
                     m->since_ms == 0 && m->until_ms == 0;

    queue_for_each (i, q, QUEUE_READY) {
        int64_t offset = q->items[i].offset;
        struct chosen *c = find_chosen(s, stored_origin(&q->items[i]), offset);
        if (c->origin.hash == 0 || c->offset < 0) {
            continue;
        }
        enum queue_origin_state state = state_of(s, c->origin);
        if (is_listed && (offset < c->offset || state == ORIGIN_LISTED)) {
            unlist(s, c->offset);
            c->offset = -1;
        } else if (state == ORIGIN_RETRYING) {
            unlist(s, offset);
            if (offset < end) {
                queue_change_mark(&s->change, offset, QUEUE_DONE);
                s->response.duplicates++;
            }
        } else if (offset == c->offset || MUTANT(REPLAY_REDRIVEN_TWICE)) {
            queue_change_mark(&s->change, offset, QUEUE_LEAVING);
        } else {
            queue_change_mark(&s->change, offset, QUEUE_DONE);
            s->response.duplicates++;
        }
    }
}

/* Returns 0 if the redrive can choose its letters, or if *@waits is set and it answers without any. */
static int prepare_redrive(struct queue_desk *d, const struct matching *known, struct queue_op *op, bool *waits)
{
    const Cairn__Native__DeadLettersRequest *m = op->ask->letters;
    bool advanced = false;

    if (op->awaited_end == 0) {
        op->awaited_end = op->ask->offset > 0 ? op->ask->offset : partition_fsm_last_stable(d->office->partition->fsm);
        op->grace_end_ms = d->office->now_ms + PREPARE_MS;
    }
    *waits = !read_origins(d, known, op->awaited_end, &advanced);
    if (*waits) {
        return advanced && d->office->now_ms >= op->grace_end_ms && !names_one_letter(m) ? 0 : QUEUE_LATER;
    }
    if (changes(m) && d->queue->next < op->awaited_end && next_open(d->queue, m->from->offset) >= d->queue->next) {
        return d->queue->counts[QUEUE_LEAVING] > 0 ? ERR_BUSY : ERR_TOO_BIG;
    }
    return 0;
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

int queue_letters(struct queue_desk *d, struct queue_op *op)
{
    const Cairn__Native__DeadLettersRequest *m = op->ask->letters;
    const struct queue *q = d->queue;
    struct search s = {.queue = q, .request = m, .response = CAIRN__NATIVE__DEAD_LETTERS_RESPONSE__INIT};
    int64_t end = partition_fsm_last_stable(d->office->partition->fsm);
    Cairn__Native__DeadLetter *letters[LETTERS_MAX];
    int64_t begin, at;
    int rv;

    s.erasure = partition_fsm_erasure(d->office->partition->fsm);
    if (m == NULL || m->from == NULL || !begin_matching(d, op->ask, &s.known)) {
        return ERR_MALFORMED;
    }
    if (d->busy[JOB_ADMIT]) {
        return QUEUE_LATER;
    }
    end = m->from->end_offset > 0 && m->from->end_offset < end ? m->from->end_offset : end;
    if (m->action == LETTERS_REDRIVE) {
        bool waits;
        rv = prepare_redrive(d, &s.known, op, &waits);
        if (rv != 0 || waits) {
            return rv != 0 ? rv : answer(&s, op, m->from->offset, end);
        }
        end = MIN(end, op->awaited_end);
    }
    /* Before a letter can be marked, all letters before it must be in the queue. */
    begin = next_open(q, changes(m) && m->from->offset > q->next ? q->next : m->from->offset);
    s.response.letters = letters;
    arena_init(&s.arena, SIZE_MAX / 2);
    queue_change_init(&s.change, q->group, QUEUE_DEAD);
    if (m->action == LETTERS_REDRIVE) {
        at = scan(d, &s, begin, changes(m) ? MIN(end, q->next) : end);
        mark_chosen(&s, op->awaited_end);
    } else {
        s.change.command.next = at = scan(d, &s, begin, end);
    }
    rv = at < end && !s.stopped && (at == begin || at <= m->from->offset) ? QUEUE_LATER : answer(&s, op, at, end);
    arena_close(&s.arena);
    if (changes(m) && s.change.command.next > q->next && is_full(q)) {
        rv = q->counts[QUEUE_LEAVING] > 0 ? ERR_BUSY : ERR_TOO_BIG;
    }
    if (!changes(m) || rv > 0) {
        queue_change_close(&s.change);
        return rv;
    }
    if (rv == QUEUE_LATER) {
        desk_write(d, &s.change, JOB_ADMIT, NULL);
        return rv;
    }
    return desk_write(d, &s.change, JOB_ADMIT, op);
}

/* Returns the offset at which it must go on, 0 at the end, or QUEUE_LATER. */
static int64_t match_retries(struct queue_desk *d, const struct matching *known, const struct queue_op *op,
                             int64_t *counts)
{
    struct queue_reader reader = {.office = d->office};
    const struct queue *q = d->queue;
    struct letter letter;

    for (uint32_t i = queue_seek(q, op->ask->offset); i < q->n; i++) {
        if (!queue_is_open(q->states[i]) || q->items[i].attempts == 0) {
            continue;
        }
        if (!queue_read(&reader, q->items[i].offset)) {
            return q->items[i].offset > op->ask->offset ? q->items[i].offset : QUEUE_LATER;
        }
        if (reader.found) {
            queue_read_letter(d, i, &reader.record, &letter);
            ptrdiff_t row = find_record(known, origin_of(known, &letter, &reader.record));
            counts[MAX(row, 0)] += row >= 0;
        }
    }
    return 0;
}

int queue_match(struct queue_desk *d, struct queue_op *op)
{
    Cairn__Native__MatchResponse found = CAIRN__NATIVE__MATCH_RESPONSE__INIT;
    Cairn__Native__QueueAnswer m = CAIRN__NATIVE__QUEUE_ANSWER__INIT;
    const struct queue *q = d->queue;
    int64_t counts[MATCH_ROWS_MAX] = {0};
    int64_t end = MIN(op->ask->offset, queue_readable_end(d));
    struct queue_change change;
    struct matching known;
    bool advanced = false;

    if (!begin_matching(d, op->ask, &known)) {
        return ERR_MALFORMED;
    }
    if (q->kind != QUEUE_DEAD) {
        found.next_offset = match_retries(d, &known, op, counts);
    }
    if (found.next_offset < 0 ||
        (q->kind == QUEUE_DEAD && (d->busy[JOB_ADMIT] || !read_origins(d, &known, end, &advanced)))) {
        return QUEUE_LATER;
    }
    queue_change_init(&change, q->group, q->kind);
    queue_for_each (i, q, QUEUE_READY) {
        if (q->kind != QUEUE_DEAD || q->items[i].offset >= end) {
            break;
        }
        ptrdiff_t row = find_record(&known, stored_origin(&q->items[i]));
        found.uncertain += row == ROW_UNCERTAIN;
        if (row >= 0) {
            counts[row]++;
            queue_change_mark(&change, q->items[i].offset, QUEUE_DONE);
        }
    }
    found.counts = counts;
    found.n_counts = known.rows.n_states;
    m.match = &found;
    int rv = queue_op_answer(op, &m);
    if (rv != 0 || op->ask->letters == NULL) {
        queue_change_close(&change);
        return rv;
    }
    return desk_write(d, &change, JOB_ADMIT, op);
}

/* A letter that is being redriven counts as open, because it may not have arrived. */
int queue_tell_letter_states(const struct queue *q, struct queue_op *op)
{
    Cairn__Native__LetterStates states = CAIRN__NATIVE__LETTER_STATES__INIT;
    Cairn__Native__QueueAnswer m = CAIRN__NATIVE__QUEUE_ANSWER__INIT;

    states.end = q != NULL ? q->next : 0;
    states.open = calloc(q != NULL ? (size_t)q->n + 1 : 1, sizeof *states.open);
    if (states.open == NULL) {
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; q != NULL && i < q->n && q->items[i].offset < states.end; i++) {
        if (q->states[i] != QUEUE_DONE && states.n_open == QUEUE_OPEN_LETTERS_MAX) {
            states.end = q->items[i].offset;
        } else if (q->states[i] != QUEUE_DONE) {
            states.open[states.n_open++] = q->items[i].offset;
        }
    }
    m.letter_states = &states;
    int rv = queue_op_answer(op, &m);
    free(states.open);
    return rv;
}
