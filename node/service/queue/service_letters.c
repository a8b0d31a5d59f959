/* Lists, redrives and discards dead letters, by calling the leaders of their partitions. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/queue/service_queue_internal.h"
#include "node/service/service_audit.h"
#include "node/service/service_view.h"
#include "proto/native/merge.h"

#define LETTERS_TIMEOUT_MS 3000
#define NOT_COMPARED                                                                                                   \
    "these records may have other letters or retries, which deliver them too: a partition did not answer"
#define OTHERS_STAY_OPEN                                                                                               \
    "other letters with the same origin, key and value were open. A redrive delivers those records unless these "      \
    "letters are discarded too: see \"cairn dead list\""
#define MERGED_IN_COPY                                                                                                 \
    "letters with the same origin, key and value count as one record. Their topic came from a mirror or a backup, so " \
    "they can be different ones if a forced promotion or the restore lost records, or if a release before 0.7.0 "      \
    "wrote some for an earlier topic of that name"

/* A page of a redrive delivers each record once, in these steps:
 * 1. Describe the group's queues, and list the page in a dry run.
 * 2. Find out which records wait for a retry.
 * 3. Redrive the page. Its leader closes the letters that a retry or another letter serves.
 * 4. Close the same records' letters in other partitions. If that fails, a record may come twice, but is not lost.
 * A discard only counts those other letters, for a warning. */
struct searching {
    const struct service_context *ctx;
    uint32_t next_partition; /* 0: this is the last one */
    bool changes;
    bool has_copied_origin;
    service_letters_cb done;
    void *data;
    Cairn__Native__QueueAsk *ask;
    struct task_op op;
    struct other_queue {
        Cairn__Native__QueueAsk ask;
        bool is_earlier; /* "cairn dead redrive" comes to its letters first */
    } *others;
    size_t n_others;
    Cairn__Native__MatchRequest origins;
    Cairn__Native__QueueAnswer *listed; /* NULL in a discard */
    Cairn__Native__QueueAnswer *taken;  /* NULL: before step 3 */
    uint64_t deadline_ms;
    const char *warning;
};

static void respond_with_letters(struct task *t, int error, const Cairn__Native__QueueAnswer *m)
{
    Cairn__Native__DeadLettersResponse letters = CAIRN__NATIVE__DEAD_LETTERS_RESPONSE__INIT;
    Cairn__Native__DeadLetterCursor next = CAIRN__NATIVE__DEAD_LETTER_CURSOR__INIT;
    struct searching *search = t->state;

    if (error == 0 && m->letters != NULL) {
        letters = *m->letters;
    }
    letters.warning = search->warning != NULL ? (char *)(uintptr_t)search->warning : letters.warning;
    next.partition = search->next_partition;
    if (letters.next == NULL && next.partition != 0) {
        letters.next = &next;
    }
    /* The client must not look for another node: this one finds the leader. */
    error = error == ERR_NOT_LEADER || error == ERR_UNKNOWN_TOPIC ? ERR_LEADER_NOT_READY : error;
    task_finish(t);
    search->done(search->data, error,
                 error == ERR_TOO_BIG ? "a million older letters are open: redrive or discard those first" : "",
                 &letters);
}

static void letters_received(struct task *t, struct peer_response *response)
{
    respond_with_letters(t, response->error, response->message);
}

/* NULL: the request has ended, because of an error or because there are no letters to compare. */
static Cairn__Native__QueueAnswer *keep_page(struct task *t, struct peer_response *response)
{
    Cairn__Native__QueueAnswer *m = response->message;

    ((struct searching *)t->state)->deadline_ms = service_deadline_ms(t->service, LETTERS_TIMEOUT_MS);
    if (response->error != 0 || m->letters == NULL || m->letters->n_letters == 0) {
        letters_received(t, response);
        return NULL;
    }
    response->message = NULL;
    return task_own(t, m, message_free);
}

/* Sends @ask with the present rows. */
static void send_origins(struct task *t, Cairn__Native__QueueAsk ask, uint64_t deadline_ms, peer_response_cb *cb,
                         void *data)
{
    ask.match = &((struct searching *)t->state)->origins;
    queue_call_leader(t, &ask, deadline_ms, cb, data);
}

static Cairn__Native__MatchResponse match_of(const Cairn__Native__QueueAnswer *m)
{
    return m->match != NULL ? *m->match : (Cairn__Native__MatchResponse)CAIRN__NATIVE__MATCH_RESPONSE__INIT;
}

/* Makes a row for each letter of @m, sorted by hash. False: out of memory. */
static bool set_origins(struct task *t, const Cairn__Native__QueueAnswer *m)
{
    struct searching *search = t->state;
    Cairn__Native__MatchRequest *rows = &search->origins;
    const Cairn__Native__MatchResponse found = match_of(m);
    size_t n = MIN(MIN(found.n_record_hashes, found.n_topic_hashes), MATCH_ROWS_MAX);

    rows->record_hashes = task_alloc(t, n + 1, sizeof *rows->record_hashes);
    rows->topic_hashes = task_alloc(t, n + 1, sizeof *rows->topic_hashes);
    rows->states = task_alloc(t, n + 1, sizeof *rows->states);
    if (rows->record_hashes == NULL || rows->topic_hashes == NULL || rows->states == NULL) {
        return false;
    }
    rows->n_record_hashes = rows->n_topic_hashes = rows->n_states = n;
    search->warning = n == 0 ? NOT_COMPARED : search->warning;
    for (size_t i = 0; i < n; i++) {
        size_t at = i;
        for (; at > 0 && rows->record_hashes[at - 1] > found.record_hashes[i]; at--) {
            rows->record_hashes[at] = rows->record_hashes[at - 1];
            rows->topic_hashes[at] = rows->topic_hashes[at - 1];
        }
        rows->record_hashes[at] = found.record_hashes[i];
        rows->topic_hashes[at] = found.topic_hashes[i];
    }
    return true;
}

static void match_received(struct task *t, struct peer_response *response)
{
    Cairn__Native__MatchResponse found = CAIRN__NATIVE__MATCH_RESPONSE__INIT;
    struct other_queue *other = response->data;
    struct searching *search = t->state;
    int64_t state = other->ask.kind == QUEUE_DEAD ? ORIGIN_LISTED : ORIGIN_RETRYING;

    if (response->error == 0) {
        found = match_of(response->message);
    }
    if (found.n_counts != search->origins.n_states) {
        search->warning = NOT_COMPARED;
        return;
    }
    for (size_t i = 0; i < found.n_counts; i++) {
        if (found.counts[i] == 0) {
            continue;
        }
        if (search->listed == NULL) {
            search->warning = OTHERS_STAY_OPEN;
        } else if (search->taken != NULL) {
            search->taken->letters->duplicates += (uint32_t)found.counts[i];
        } else {
            search->origins.states[i] = MAX(search->origins.states[i], state);
        }
    }
    if (found.uncertain > 0) {
        search->warning = search->listed != NULL ? QUEUE_CANNOT_TELL : OTHERS_STAY_OPEN;
    }
    if (found.next_offset > 0) {
        other->ask.offset = found.next_offset;
        send_origins(t, other->ask, search->deadline_ms, match_received, other);
    }
}

static void page_done(struct task *t)
{
    struct searching *search = t->state;
    const Cairn__Native__DeadLettersResponse *page = search->taken->letters;

    if (search->has_copied_origin && page->duplicates > 0 && search->warning == NULL && page->warning[0] == '\0') {
        search->warning = MERGED_IN_COPY;
    }
    respond_with_letters(t, 0, search->taken);
}

static void close_other_letters(struct task *t, struct peer_response *response)
{
    struct searching *search = t->state;

    search->taken = keep_page(t, response);
    if (search->taken == NULL || !set_origins(t, search->taken)) {
        return;
    }
    for (size_t i = 0; i < search->n_others; i++) {
        struct other_queue *other = &search->others[i];
        if (other->ask.kind == QUEUE_DEAD) {
            other->ask.letters = search->changes && search->listed != NULL ? search->ask->letters : NULL;
            send_origins(t, other->ask, search->deadline_ms, match_received, other);
        }
    }
    task_when_idle(t, page_done);
}

static void take_page(struct task *t)
{
    struct searching *search = t->state;
    Cairn__Native__QueueAsk ask = *search->ask;

    if (search->listed != NULL) {
        ask.offset = match_of(search->listed).end_offset;
    }
    send_origins(t, ask, service_deadline_ms(t->service, LETTERS_TIMEOUT_MS), close_other_letters, NULL);
}

static void page_listed(struct task *t, struct peer_response *response)
{
    struct searching *search = t->state;

    search->listed = keep_page(t, response);
    if (search->listed == NULL || !set_origins(t, search->listed)) {
        return;
    }
    for (size_t i = 0; i < search->listed->letters->n_letters; i++) {
        const char *name = search->listed->letters->letters[i]->original_topic;
        const struct metadata_topic *topic = metadata_fsm_topic_named(service_metadata(t->service), name);
        search->has_copied_origin |=
            topic != NULL && (topic->mirroring.state != MIRROR_NONE || topic->restored_by != 0);
    }
    for (size_t i = 0; i < search->n_others; i++) {
        struct other_queue *other = &search->others[i];
        if (other->ask.kind != QUEUE_DEAD || (other->is_earlier && !search->changes)) {
            send_origins(t, other->ask, search->deadline_ms, match_received, other);
        }
    }
    task_when_idle(t, take_page);
}

/* A dry run has passed the previous dead-letter topics only if it names its own. They come by name, and before the
 * present one. */
static bool is_earlier(const struct service *s, const Cairn__Native__QueueAsk *own, const Cairn__Native__QueueStatus *q)
{
    const char *present = service_queue_rules(s, own->group)->dead.name;

    if (strcmp(q->topic, own->topic) == 0) {
        return q->partition < own->partition;
    }
    return own->letters->dead_topic[0] != '\0' && strcmp(q->topic, present) != 0 &&
           (strcmp(own->topic, present) == 0 || strcmp(q->topic, own->topic) < 0);
}

static void queues_described(void *data, int error, Cairn__Native__QueueStatus **queues, size_t n)
{
    struct searching *search = data;
    struct task *t = search->op.task;

    if (!task_op_end(&search->op)) {
        return;
    }
    if (error != 0) {
        respond_with_letters(t, error, NULL);
        return;
    }
    bool redrives = search->ask->letters->action == LETTERS_REDRIVE;
    search->others = task_alloc(t, n + 1, sizeof *search->others);
    if (search->others == NULL) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        const Cairn__Native__QueueStatus *q = queues[i];
        const struct metadata_partition *p =
            metadata_fsm_partition_of_group(service_metadata(t->service), q->raft_group);
        bool is_dead = q->kind == QUEUE_DEAD;
        if (p == NULL || (redrives && p->group == search->ask->raft_group) || (is_dead ? q->lag : q->retrying) == 0 ||
            (is_dead && !service_may(t->service, search->ctx, ACL_READ, ACL_TOPIC, q->topic))) {
            continue;
        }
        struct other_queue *other = &search->others[search->n_others++];
        queue_request_init(&other->ask, QUEUE_MATCH, search->ask->group, p);
        other->ask.topic = search->ask->topic; /* unused, and the metadata's may be freed */
        other->ask.kind = q->kind;
        other->ask.offset = is_dead ? q->end_offset : 0; /* a later letter may come from this very redrive */
        other->is_earlier = is_earlier(t->service, search->ask, q);
    }
    if (!redrives) {
        take_page(t);
        return;
    }
    Cairn__Native__DeadLettersRequest dry_run = *search->ask->letters;
    Cairn__Native__QueueAsk ask = *search->ask;
    dry_run.dry_run = true;
    ask.letters = &dry_run;
    send_origins(t, ask, service_deadline_ms(t->service, LETTERS_TIMEOUT_MS), page_listed, NULL);
}

static void letters_cancelled(struct task *t)
{
    struct searching *search = t->state;

    search->done(search->data, search->changes ? ERR_UNKNOWN_OUTCOME : task_new_error(t->service), "", NULL);
}

static int check_topic(struct service *s, const struct service_context *ctx, const char *name,
                       enum acl_operation operation, char *text)
{
    int rv = service_authorize_as(s, ctx, operation, ACL_TOPIC, name);

    if (rv != 0 || queue_usable_topic(service_metadata(s), name) != NULL) {
        return rv;
    }
    snprintf(text, ERRMSG_SIZE, QUEUE_TOPIC_UNUSABLE, name);
    return ERR_NOT_FOUND;
}

const char *service_letters_topic(const struct service *s, const Cairn__Native__DeadLettersRequest *m)
{
    const struct queue_rules *rules = service_queue_rules(s, m->group);

    if (m->dead_topic[0] != '\0') {
        return m->dead_topic;
    }
    return rules->dead.name[0] == '\0' && rules->n_external > 0 ? rules->external[0].name : rules->dead.name;
}

static int check_external(struct service *s, const struct service_context *ctx,
                          const Cairn__Native__DeadLettersRequest *m, char *text)
{
    const char *name = service_letters_topic(s, m);
    int rv = service_authorize_as(s, ctx, ACL_READ, ACL_TOPIC, name);

    if (rv == 0 && metadata_fsm_topic_named(service_metadata(s), name) == NULL) {
        snprintf(text, ERRMSG_SIZE, "the declared dead-letter topic \"%.150s\" does not exist", name);
        return ERR_NOT_FOUND;
    }
    if (rv == 0 && m->action == LETTERS_REDRIVE && service_queue_rules(s, m->group)->retry.n == 0) {
        snprintf(text, ERRMSG_SIZE, "a redrive needs a retry topic: run \"cairn group retries %.128s on\"", m->group);
        return ERR_NOT_FOUND;
    }
    return rv;
}

static int check_letters(struct service *s, const struct service_context *ctx,
                         const Cairn__Native__DeadLettersRequest *m, char *text)
{
    const struct queue_rules *rules = service_queue_rules(s, m->group);
    const struct metadata_topic *dead = metadata_fsm_topic_named(service_metadata(s), service_letters_topic(s, m));
    int rv;

    if (service_letters_topic(s, m)[0] == '\0' || (m->action == LETTERS_REDRIVE && rules->group[0] == '\0')) {
        snprintf(text, ERRMSG_SIZE, "the group keeps no dead letters: run \"cairn group retries %.128s on\"", m->group);
        return ERR_NOT_FOUND;
    }
    if (!queue_is_external(rules, service_letters_topic(s, m))) {
        rv = check_topic(s, ctx, service_letters_topic(s, m), ACL_READ, text);
    } else {
        rv = check_external(s, ctx, m, text);
    }
    rv = rv == 0 && m->action == LETTERS_REDRIVE ? check_topic(s, ctx, rules->retry.name, ACL_WRITE, text) : rv;
    const struct metadata_topic *retry = metadata_fsm_topic_named(service_metadata(s), rules->retry.name);
    if (rv == 0 && m->action == LETTERS_REDRIVE && !m->dry_run && retry != NULL &&
        retry->mirroring.state == MIRROR_REVERSING) { /* the letter would never arrive */
        service_explain_read_only(s, &retry->id, text);
        return ERR_REFUSED;
    }
    if (rv == 0 && (m->action > LETTERS_DISCARD || m->from->partition >= dead->n_partitions || m->from->offset < 0 ||
                    cairn__native__dead_letters_request__get_packed_size(m) > QUEUE_PIECE_BYTES)) {
        snprintf(text, ERRMSG_SIZE, "no such action, partition or offset, or the filter is too long");
        return ERR_INVALID;
    }
    return rv;
}

/* The letters of a deleted topic show its name, and no other topic can select them. */
static void warn_of_shared_name(struct task *t, const char *name)
{
    const struct metadata_topic *topic = metadata_fsm_topic_named(service_metadata(t->service), name);
    struct searching *search = t->state;

    if (topic != NULL && queue_has_shared_name(t->service, topic, NULL)) {
        search->warning =
            "the topic has shared a name with another one, and Cairn cannot tell all their letters apart: "
            "check them with \"cairn dead list\", without a topic";
    }
}

void service_dead_letters(struct service *s, const struct service_context *ctx,
                          const Cairn__Native__DeadLettersRequest *request, service_letters_cb done, void *data)
{
    static const struct task_kind kind = {.size = sizeof(struct searching),
                                          .init = queue_listing_init,
                                          .stop = queue_listing_stop,
                                          .cancelled = letters_cancelled};
    Cairn__Native__DeadLetterCursor beginning = CAIRN__NATIVE__DEAD_LETTER_CURSOR__INIT;
    Cairn__Native__DeadLettersRequest m = *request;
    Cairn__Native__QueueAsk to_leader;
    char text[ERRMSG_SIZE] = "";
    int rv = queue_admit_group(s, ctx, m.group);

    m.from = m.from != NULL ? m.from : &beginning;
    rv = rv != 0 ? rv : check_letters(s, ctx, &m, text);
    struct task *t = rv == 0 && s->queues->listings < QUEUE_LISTINGS_MAX ? task_new(s, &kind) : NULL;
    if (t == NULL) {
        rv = rv != 0 ? rv : ERR_BUSY;
        done(data, rv, text[0] != '\0' ? text : err_text(rv), NULL);
        return;
    }
    const struct metadata_topic *topic = metadata_fsm_topic_named(service_metadata(s), service_letters_topic(s, &m));
    service_audit_fetch(s, ctx, topic);
    queue_request_init(&to_leader, QUEUE_LETTERS, m.group, &topic->partitions[m.from->partition]);
    to_leader.letters = &m;
    struct searching *search = t->state;
    search->next_partition = (m.from->partition + 1) % topic->n_partitions;
    search->changes = queue_request_changes(&to_leader);
    search->done = done;
    search->data = data;
    search->ctx = ctx;
    cairn__native__match_request__init(&search->origins);
    search->ask = task_own(t, message_copy(&to_leader.base), message_free);
    warn_of_shared_name(t, m.topic);
    /* All letters of a record have the same key and topic, so those two filters leave none of them behind. */
    bool takes_all = m.reason[0] == '\0' && m.since_ms == 0 && m.until_ms == 0 && m.max_letters == 0 &&
                     m.from->end_offset != m.from->offset + 1;
    if (search->ask != NULL && (m.action == LETTERS_REDRIVE || (search->changes && !takes_all))) {
        task_op_begin(t, &search->op, NULL);
        service_describe_queues(s, ctx, m.group, queues_described, search);
    } else if (search->ask != NULL) {
        queue_call_leader(t, search->ask, service_deadline_ms(s, LETTERS_TIMEOUT_MS), letters_received, NULL);
    }
}
