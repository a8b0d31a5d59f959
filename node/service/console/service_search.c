/* One step of a search: ask the leaders where the records are, have those ranges scanned that come next by time, and
 * merge what they have found. A record is given out only when no other range can have one that comes before it. The
 * others stay in their ranges, and a later step finds them again. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/service/console/console_internal.h"
#include "node/service/console/search_cursor.h"
#include "node/service/console/search_warnings.h"

#define STEPS_MAX 32 /* under way on this node */
#define STEPS_OF_CLIENT_MAX 8
#define PARTS_MAX 64       /* scans in a step, if they are small, ... */
#define LARGE_PARTS_MAX 12 /* ... and if each has ... */
#define LARGE_OFFSETS 2048 /* ... so many records to look through */
#define IDLE_MS 250        /* before the answer of a step that could do nothing */

struct step_part {
    struct task_op op;
    struct service_pass pass;
    SearchRange *range; /* NULL while the partitions are located */
    size_t given;       /* of its records */
};

/* The state of a task. */
struct step {
    struct task *task;
    struct service_question *q;
    struct list link;
    SearchRequest search; /* borrows from the request */
    struct field_filter *filter;
    SearchCursor *cursor;
    struct place {
        uint32_t leader;       /* 0: the partition cannot be read now */
        SearchRange *locating; /* its leader is being asked about this range */
    } * places;
    uint32_t n_places;
    const SearchRange *horizon; /* the first range that this step does not scan; NULL: none of the same rank */
    bool moved;
    bool samples; /* the parts look for the ambiguous words of the filter */
    int error;
    void (*then)(struct step *s); /* when all parts have answered */
    uint32_t n_parts;
    struct step_part parts[PARTS_MAX];
};

static void drop_parts(struct step *s)
{
    while (s->n_parts > 0) {
        message_free(s->parts[--s->n_parts].pass.answer);
    }
}

static void finish(struct step *s, int error)
{
    task_finish(s->task);
    s->q->done(s->q, error);
}

static void step_stop(struct task *t)
{
    list_remove(&((struct step *)t->state)->link);
}

static void step_cancelled(struct task *t)
{
    finish(t->state, task_new_error(t->service));
}

static void step_free(struct task *t)
{
    struct step *s = t->state;

    drop_parts(s);
    message_free(s->cursor);
    field_filter_free(s->filter);
    free(s->places);
}

/* ---- asking leaders ---- */

static void parts_done(struct task *t)
{
    struct step *s = t->state;

    if (s->error != 0) {
        finish(s, s->error);
    } else {
        s->then(s);
    }
}

static void part_done(struct task *t, void *pass)
{
    const struct service_pass *p = pass;
    struct step *s = t->state;

    if (s->samples) { /* the scans that follow report any error */
        return;
    }
    if (service_is_refusal(p->error) || p->error == ERR_INVALID) {
        s->error = p->error;
        snprintf(s->q->text, sizeof s->q->text, "%s", p->text);
    }
}

static void pass_done(struct service_pass *p)
{
    task_op_complete(&container_of(p, struct step_part, pass)->op, part_done, p);
}

static void ask(struct step *s, uint32_t node, Cairn__Native__ScanRequest *m, uint32_t limit)
{
    struct step_part *part = &s->parts[s->n_parts++];
    SearchRequest search = m->search != NULL ? *m->search : s->search;
    SearchRequest *given = m->search;

    search.cursor = NULL;
    search.n_partition = 0;
    search.limit = limit;
    m->search = &search;
    m->topic_id = s->cursor->topic_id;
    *part = (struct step_part){.range = m->range};
    part->pass = (struct service_pass){
        .node = node, .call = CALL_SCAN, .kind = &cairn__native__scan_response__descriptor, .done = pass_done};
    task_op_begin(s->task, &part->op, NULL);
    service_pass(s->q->service, s->q->ctx, &part->pass, m);
    m->search = given;
}

static bool is_ready(const struct step *s, const SearchRange *r)
{
    return r->begin < r->end && s->places[r->partition].leader != 0;
}

static bool comes_before(const struct step *s, int64_t time_ms, int64_t other_ms)
{
    return s->search.oldest_first ? time_ms < other_ms : time_ms > other_ms;
}

static int by_turn(const void *a, const void *b, void *step)
{
    const SearchRange *x = *(SearchRange *const *)a, *y = *(SearchRange *const *)b;
    int order = is_ready(step, y) - is_ready(step, x);

    order = order != 0 ? order : (int)x->rank - (int)y->rank;
    order =
        order != 0 ? order : comes_before(step, y->time_ms, x->time_ms) - comes_before(step, x->time_ms, y->time_ms);
    return order != 0 ? order : (int)x->partition - (int)y->partition;
}

/* ---- the answer ---- */

static void waited(struct task *t, void *step)
{
    finish(step, 0);
}

static void tell_ranges(struct step *s, Cairn__Native__SearchProgress *p)
{
    SearchRange *next = NULL;

    for (size_t i = 0; i < s->cursor->n_ranges; i++) {
        SearchRange *r = s->cursor->ranges[i];
        struct place *place = &s->places[r->partition];

        if (is_ready(s, r) && (next == NULL || by_turn(&r, &next, s) < 0)) {
            next = r;
        }
        if (place->leader == 0 && place->locating == NULL && (r->begin < r->end || !r->located || s->search.follow)) {
            place->locating = r; /* so that it is named once */
            p->unreachable[p->n_unreachable++] = r->partition;
        }
    }
    p->time_ms = next != NULL && next->rank <= RANK_USUAL && next->time_ms > 0 ? next->time_ms : -1;
    p->key_partition = next != NULL && next->rank == RANK_OF_KEY;
    p->stalled = p->n_unreachable > 0 && !s->moved && (next == NULL || next->rank == RANK_FAILED);
}

static void answer(struct step *s)
{
    Cairn__Native__SearchResponse *out = s->q->answer;
    Cairn__Native__SearchProgress *p = out->progress = message_new(&cairn__native__search_progress__descriptor);
    const char *mirror = record_decoder_mirror_without_schemas(s->q->service, s->search.topic);

    if (p == NULL || (p->unreachable = calloc(s->n_places, sizeof *p->unreachable)) == NULL) {
        finish(s, ERR_NOMEM);
        return;
    }
    tell_ranges(s, p);
    if (!search_cursor_tell(s->cursor, &s->search, p) ||
        !search_warnings_tell(s->cursor, &s->search, s->filter, mirror, p)) {
        finish(s, ERR_NOMEM);
    } else if (s->moved || p->done || s->search.cursor[0] == '\0') {
        finish(s, 0);
    } else {
        task_sleep(s->task, IDLE_MS, waited, s);
    }
}

/* ---- scanning ---- */

static Cairn__Native__FoundRecord *next_of(const struct step_part *part)
{
    const Cairn__Native__ScanResponse *found = part->pass.answer;

    return found != NULL && part->given < found->n_records ? found->records[part->given] : NULL;
}

/* Move the part's range up to the first record that was found and not given out. */
static void advance(struct step *s, struct step_part *part)
{
    const Cairn__Native__ScanResponse *found = part->pass.answer;
    const Cairn__Native__FoundRecord *next = next_of(part);
    SearchRange *r = part->range;
    int64_t *edge = s->search.oldest_first ? &r->begin : &r->end;
    int64_t position = next != NULL ? next->offset + !s->search.oldest_first : found->position;

    *edge = MAX(r->begin, MIN(position, r->end));
    r->time_ms = next != NULL ? next->timestamp_ms : found->time_ms;
    r->sparse = found->n_records == 0;
    s->moved = true;
}

/* The part whose record comes next. NULL: a range must be scanned first. */
static struct step_part *choose(struct step *s)
{
    const SearchRange *unseen = s->horizon;
    struct step_part *best = NULL;

    for (struct step_part *p = s->parts; p < s->parts + s->n_parts; p++) {
        if (next_of(p) != NULL) {
            best = best == NULL || comes_before(s, p->range->time_ms, best->range->time_ms) ? p : best;
        } else if (is_ready(s, p->range) && (unseen == NULL || comes_before(s, p->range->time_ms, unseen->time_ms))) {
            unseen = p->range;
        }
    }
    return best != NULL && unseen != NULL && comes_before(s, unseen->time_ms, best->range->time_ms) ? NULL : best;
}

static void scanned(struct step *s)
{
    Cairn__Native__SearchResponse *out = s->q->answer;
    struct step_part *p;

    out->records = calloc(s->search.limit, sizeof *out->records);
    if (out->records == NULL) {
        finish(s, ERR_NOMEM);
        return;
    }
    for (p = s->parts; p < s->parts + s->n_parts; p++) {
        if (p->pass.error == 0) {
            advance(s, p);
        } else if (p->pass.error != ERR_BUSY) {
            p->range->rank = RANK_FAILED;
            s->places[p->range->partition].leader = 0;
        }
    }
    while (out->n_records < s->search.limit && (p = choose(s)) != NULL) {
        out->records[out->n_records++] = next_of(p);
        ((Cairn__Native__ScanResponse *)p->pass.answer)->records[p->given++] = NULL;
        advance(s, p);
    }
    for (p = s->parts; p < s->parts + s->n_parts; p++) {
        if (p->pass.error == 0) {
            search_warnings_add(s->cursor, p->pass.answer, next_of(p));
        }
    }
    answer(s);
}

static void scan(struct step *s)
{
    Cairn__Native__ScanRequest m = CAIRN__NATIVE__SCAN_REQUEST__INIT;
    SearchRange **ranges = s->cursor->ranges;
    int64_t offsets = 0;
    uint32_t n = 0;

    if (s->cursor->n_ranges > 0) {
        qsort_r(ranges, s->cursor->n_ranges, sizeof *ranges, by_turn, s);
    }
    for (; n < s->cursor->n_ranges && is_ready(s, ranges[n]) && ranges[n]->rank == ranges[0]->rank; n++) {
        if (n == PARTS_MAX || offsets >= LARGE_PARTS_MAX * LARGE_OFFSETS) {
            s->horizon = ranges[n];
            break;
        }
        if (ranges[n]->sparse || search_conditions(&s->search) > 0) {
            offsets += MIN(ranges[n]->end - ranges[n]->begin, LARGE_OFFSETS);
        }
    }
    m.present_words = s->cursor->present_words;
    s->then = scanned;
    for (uint32_t i = 0; i < n; i++) { /* The first range may have all the next records. The others get a share. */
        m.range = ranges[i];
        m.large = i == 0;
        ask(s, s->places[ranges[i]->partition].leader, &m, i == 0 ? s->search.limit : 2 * s->search.limit / n + 1);
    }
    task_when_idle(s->task, parts_done);
}

/* ---- ambiguous words in the filter ---- */

static void sampled(struct step *s)
{
    const char *const *words;
    uint64_t present = 0;

    for (const struct step_part *p = s->parts; p < s->parts + s->n_parts; p++) {
        present |= p->pass.error == 0 ? ((Cairn__Native__ScanResponse *)p->pass.answer)->fields_seen : 0;
    }
    present &= (1u << field_filter_ambiguous_words(s->filter, &words)) - 1;
    drop_parts(s);
    s->samples = false;
    s->cursor->present_words = present;
    if (field_filter_resolve(&s->filter, present) != 0 || field_filter_compile(s->filter, s->q->text) != 0) {
        finish(s, s->q->text[0] != '\0' ? ERR_INVALID : ERR_NOMEM);
    } else {
        scan(s);
    }
}

/* Find out which of the words are fields of the newest records. This is done once, and without regard to the order
 * or the other conditions of the search, so that all records are judged by one reading of the filter. */
static void sample(struct step *s, const char *const *words, unsigned n)
{
    const char *fields[FIELD_FILTER_WORDS_MAX + 1];
    SearchRequest search = CAIRN__NATIVE__SEARCH_REQUEST__INIT;
    Cairn__Native__ScanRequest m = CAIRN__NATIVE__SCAN_REQUEST__INIT;
    int64_t offsets = 0;

    for (unsigned i = 0; i < n; i++) {
        fields[i] = words[i];
    }
    fields[n] = "!$"; /* no record matches, so the whole window is scanned */
    search.field = (char **)(uintptr_t)fields;
    search.n_field = n + 1;
    search.uncommitted = s->search.uncommitted;
    m.search = &search;
    s->samples = true;
    s->then = sampled;
    for (size_t i = 0; i < s->cursor->n_ranges && s->n_parts < PARTS_MAX; i++) {
        SearchRange range = *s->cursor->ranges[i];

        range.begin = 0;
        m.range = &range;
        if (is_ready(s, &range) && offsets < LARGE_PARTS_MAX * LARGE_OFFSETS) {
            offsets += MIN(range.end, LARGE_OFFSETS);
            ask(s, s->places[range.partition].leader, &m, 1);
        }
    }
    task_when_idle(s->task, parts_done);
}

/* ---- locating ---- */

static void located(struct step *s)
{
    const char *const *words;
    unsigned n_words = field_filter_ambiguous_words(s->filter, &words);
    bool has_end = !s->search.follow && s->search.from_offset >= 0; /* so it never reaches what transactions hide */

    for (const struct step_part *p = s->parts; p < s->parts + s->n_parts; p++) {
        const Cairn__Native__ScanResponse *told = p->pass.answer;

        if (told != NULL && has_end) {
            search_warnings_add(s->cursor, told, NULL);
        }
        for (size_t i = 0; told != NULL && i < told->n_located; i++) {
            uint32_t partition = told->located[i]->partition;

            if (partition >= s->n_places || s->places[partition].locating == NULL) {
                continue;
            }
            if (!search_cursor_locate(s->cursor, &s->search, s->places[partition].locating, told->located[i])) {
                finish(s, ERR_NOMEM);
                return;
            }
            s->places[partition].locating = NULL;
        }
    }
    for (struct place *place = s->places; place < s->places + s->n_places; place++) {
        if (place->locating != NULL && !place->locating->located && s->search.from_offset < 0) {
            /* Its end at a later time would leave out what was written until then. */
            snprintf(s->q->text, sizeof s->q->text,
                     "the end of partition %u is not known now: try again, or name the other partitions",
                     place->locating->partition);
            finish(s, ERR_LEADER_NOT_READY);
            return;
        }
        if (place->locating != NULL) {
            *place = (struct place){0};
        }
    }
    drop_parts(s);
    if (n_words > 0 && s->search.cursor[0] == '\0') {
        sample(s, words, n_words);
    } else {
        scan(s);
    }
}

/* A search that follows asks for the new ends when it has reached the old ones. */
static void locate(struct step *s)
{
    const struct metadata_fsm *metadata = service_metadata(s->q->service);
    Cairn__Native__ScanRequest m = CAIRN__NATIVE__SCAN_REQUEST__INIT;
    SearchRange **ranges = s->cursor->ranges;
    bool all = s->search.follow;

    for (size_t i = 0; i < s->cursor->n_ranges; i++) {
        all &= !is_ready(s, ranges[i]) || ranges[i]->rank == RANK_FAILED;
    }
    for (size_t i = 0; i < s->cursor->n_ranges; i++) {
        s->places[ranges[i]->partition].locating = all || !ranges[i]->located ? ranges[i] : NULL;
    }
    s->then = located;
    m.locate = calloc(s->n_places, sizeof *m.locate);
    for (uint32_t i = 0; m.locate != NULL && i < metadata_fsm_nodes(metadata) && s->n_parts < PARTS_MAX; i++) {
        uint32_t node = metadata_fsm_node_at(metadata, i)->node;

        m.n_locate = 0;
        for (uint32_t k = 0; k < s->n_places; k++) {
            if (s->places[k].locating != NULL && s->places[k].leader == node) {
                m.locate[m.n_locate++] = k;
            }
        }
        if (m.n_locate > 0) {
            ask(s, node, &m, 0);
        }
    }
    free(m.locate);
    task_when_idle(s->task, parts_done);
}

/* ---- the request ---- */

static bool has_place(const struct service_question *q)
{
    unsigned all = 0, own = 0;

    list_for_each (pos, &q->service->console->searches) {
        all++;
        own += question_client(list_entry(pos, struct step, link)->q) == question_client(q);
    }
    return all < STEPS_MAX && own < STEPS_OF_CLIENT_MAX;
}

/* The leaders compile the regular expressions. Here that is done only in the first step, to refuse invalid ones. */
static int parse_filter(struct step *s)
{
    int rv = field_filter_parse((const char *const *)s->search.field, s->search.n_field, &s->filter, s->q->text);

    if (rv == 0) {
        rv = field_filter_resolve(&s->filter, s->cursor->present_words);
    }
    return rv == 0 && s->search.cursor[0] == '\0' ? field_filter_compile(s->filter, s->q->text) : rv;
}

static void begin(struct service_question *q, const struct metadata_topic *t)
{
    static const struct task_kind kind = {
        .size = sizeof(struct step), .stop = step_stop, .cancelled = step_cancelled, .free = step_free};
    struct task *task = task_new(q->service, &kind);
    int rv;

    if (task == NULL) {
        q->done(q, task_new_error(q->service));
        return;
    }
    struct step *s = task->state;
    list_push_back(&q->service->console->searches, &s->link);
    s->task = task;
    s->q = q;
    s->search = *(const SearchRequest *)q->request;
    s->search.oldest_first |= s->search.follow;
    s->search.limit = s->search.limit == 0 ? SEARCH_LIMIT_MAX : MIN(s->search.limit, SEARCH_LIMIT_MAX);
    s->places = calloc(t->n_partitions, sizeof *s->places);
    rv = s->places == NULL ? ERR_NOMEM : search_cursor_open(&s->search, &t->id, t->n_partitions, &s->cursor);
    if (rv == ERR_INVALID) {
        snprintf(q->text, sizeof q->text, "the cursor is damaged, or belongs to another search: begin without it");
    } else if (rv == ERR_INVALID_PARTITIONS) {
        snprintf(q->text, sizeof q->text, "the topic has only the partitions 0 to %u", t->n_partitions - 1);
    } else if (rv == 0) {
        rv = parse_filter(s);
    }
    if (rv != 0) {
        finish(s, rv);
        return;
    }
    for (; s->n_places < t->n_partitions; s->n_places++) {
        s->places[s->n_places].leader = service_leader_of(q->service, t->partitions[s->n_places].group, NULL);
    }
    locate(s);
}

void service_search(struct service_question *q)
{
    const SearchRequest *m = q->request;
    const struct metadata_topic *t;
    enum avro_bytes form;
    int rv;

    if (!question_begin(q)) {
        return;
    }
    rv = service_authorize(q->service, q->ctx, ACL_TOPIC, m->topic);
    t = metadata_fsm_topic_named(service_metadata(q->service), m->topic);
    if (rv != 0 || t == NULL) {
        q->done(q, rv != 0 ? rv : ERR_UNKNOWN_TOPIC);
    } else if (search_fault(m) != NULL) {
        question_fail(q, ERR_INVALID, "%s", search_fault(m));
    } else if (!avro_bytes_named(m->avro_bytes, &form)) {
        question_fail(q, ERR_INVALID, "avro_bytes is " AVRO_BYTES_CHOICES);
    } else if (!has_place(q)) {
        question_fail(q, ERR_BUSY,
                      "too many searches run on this node (%u, or %u of one client): stop one, or try again later",
                      STEPS_MAX, STEPS_OF_CLIENT_MAX);
    } else {
        begin(q, t);
    }
}
