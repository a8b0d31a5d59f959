/* Lists, redrives and discards dead letters, by calling the leaders of their partitions. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/name_history.h"
#include "node/service/queue/service_queue_internal.h"
#include "node/service/service_audit.h"
#include "node/service/service_view.h"
#include "proto/native/merge.h"

#define LETTERS_TIMEOUT_MS 3000
#define LATE_REPORT_MS 3600000 /* a member may report a failure so long after its topic was replaced */
#define NOT_COMPARED                                                                                                   \
    "these records may have other letters or retries, which deliver them too: a partition did not answer, or its "     \
    "leader runs a release before 0.6.0"
#define OTHERS_STAY_OPEN                                                                                               \
    "other letters with the same origin, key and value were open. A redrive delivers those records unless these "      \
    "letters are discarded too: see \"cairn dead list\""
#define MERGED_IN_COPY                                                                                                 \
    "letters with the same origin, key and value count as one record. Their topic came from a mirror, so they can be " \
    "different ones if the source had an earlier topic of that name, or a forced promotion lost records"

/* A page of a redrive delivers each record once, in these steps:
 * 1. Describe the group's queues, and list the page in a dry run.
 * 2. Find out since when each origin names one record, and which records wait for a retry.
 * 3. Redrive the page. Its leader closes the letters that a retry or another letter serves.
 * 4. Close the same records' letters in other partitions. If that fails, a record may come twice, but is not lost.
 * A discard only counts those other letters, for a warning. */
struct searching {
    const struct service_context *ctx;
    uint32_t next_partition; /* 0: this is the last one */
    bool changes;
    bool has_mirrored_origin;
    service_letters_cb done;
    void *data;
    Cairn__Native__QueueAsk *ask;
    struct task_op op;
    struct other_queue {
        Cairn__Native__QueueAsk ask;
        bool is_earlier; /* "cairn dead redrive" comes to its letters first */
    } *others;
    size_t n_others;
    Cairn__Native__QueueCountRequest origins; /* see enum queue_origin_state */
    Cairn__Native__QueueAnswer *listed;
    Cairn__Native__QueueAnswer *taken; /* NULL: before step 3 */
    int64_t *since_ms;                 /* for each listed letter that is the first from its partition */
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

/* Where the time for @l's partition is. NULL: no listed letter came from there. */
static int64_t *since_of(const struct searching *search, const Cairn__Native__DeadLetter *l)
{
    for (size_t i = 0; search->listed != NULL && i < search->listed->letters->n_letters; i++) {
        const Cairn__Native__DeadLetter *other = search->listed->letters->letters[i];
        if (other->original_partition == l->original_partition &&
            strcmp(other->original_topic, l->original_topic) == 0) {
            return &search->since_ms[i];
        }
    }
    return NULL;
}

/* Makes a row for each letter of @m, sorted by hash. False: out of memory. */
static bool set_origins(struct task *t, const Cairn__Native__QueueAnswer *m)
{
    struct searching *search = t->state;
    Cairn__Native__QueueCountRequest *rows = &search->origins;
    size_t n = m->letter_states != NULL ? MIN(m->letter_states->n_open, m->letters->n_letters) : 0;

    rows->partitions = task_alloc(t, 3 * n + 1, sizeof *rows->partitions);
    if (rows->partitions == NULL) {
        return false;
    }
    rows->begins = (int64_t *)rows->partitions + n;
    rows->ends = rows->begins + n;
    rows->n_partitions = rows->n_begins = rows->n_ends = n;
    search->warning = n == 0 ? NOT_COMPARED : search->warning;
    for (size_t i = 0; i < n; i++) {
        const int64_t *since_ms = since_of(search, m->letters->letters[i]);
        uint64_t hash = (uint64_t)m->letter_states->open[i];
        size_t at = i;
        for (; at > 0 && rows->partitions[at - 1] > hash; at--) {
            rows->partitions[at] = rows->partitions[at - 1];
            rows->begins[at] = rows->begins[at - 1];
        }
        rows->partitions[at] = hash;
        /* A letter that may be from another topic must not close those of the present one. */
        bool is_known =
            since_ms != NULL && (m != search->taken || m->letters->letters[i]->first_failure_ms >= *since_ms);
        rows->begins[at] = is_known ? *since_ms : INT64_MAX;
    }
    return true;
}

static void match_received(struct task *t, struct peer_response *response)
{
    const Cairn__Native__QueueAnswer *m = response->message;
    const Cairn__Native__LetterStates *found = response->error == 0 ? m->letter_states : NULL;
    struct other_queue *other = response->data;
    struct searching *search = t->state;
    int64_t state = other->ask.kind == QUEUE_DEAD ? ORIGIN_LISTED : ORIGIN_RETRYING;
    size_t n = search->origins.n_ends;

    if (found == NULL || found->n_open != n + 1) {
        search->warning = NOT_COMPARED;
        return;
    }
    for (size_t i = 0; i < n; i++) {
        if (search->taken != NULL) {
            search->taken->letters->duplicates += (uint32_t)found->open[i];
        } else if (found->open[i] > 0) {
            search->origins.ends[i] = MAX(search->origins.ends[i], state);
        }
    }
    if (found->open[n] > 0) {
        search->warning = search->listed != NULL ? QUEUE_CANNOT_TELL : OTHERS_STAY_OPEN;
    }
    if (found->end > 0) {
        other->ask.offset = found->end;
        queue_call_leader(t, &other->ask, search->deadline_ms, match_received, other);
    }
}

static void page_done(struct task *t)
{
    struct searching *search = t->state;
    const Cairn__Native__DeadLettersResponse *page = search->taken->letters;

    if (search->has_mirrored_origin && page->duplicates > 0 && search->warning == NULL && page->warning[0] == '\0') {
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
            other->ask.letters = search->changes ? search->ask->letters : NULL;
            queue_call_leader(t, &other->ask, search->deadline_ms, match_received, other);
        }
    }
    task_when_idle(t, page_done);
}

static void take_page(struct task *t)
{
    struct searching *search = t->state;
    Cairn__Native__QueueAsk ask = *search->ask;

    if (search->origins.n_partitions > 0) {
        ask.count = &search->origins;
        ask.offset = search->listed->letter_states->end;
    }
    queue_call_leader(t, &ask, service_deadline_ms(t->service, LETTERS_TIMEOUT_MS), close_other_letters, NULL);
}

static void find_retries(struct task *t)
{
    struct searching *search = t->state;

    if (!set_origins(t, search->listed)) {
        return;
    }
    search->deadline_ms = service_deadline_ms(t->service, LETTERS_TIMEOUT_MS);
    for (size_t i = 0; i < search->n_others; i++) {
        struct other_queue *other = &search->others[i];
        if (other->ask.kind != QUEUE_DEAD || (other->is_earlier && !search->changes)) {
            queue_call_leader(t, &other->ask, search->deadline_ms, match_received, other);
        }
    }
    task_when_idle(t, take_page);
}

/* *since_ms has the margin. A partition without records cannot tell its age. */
static void beginning_received(struct task *t, struct peer_response *response)
{
    const Cairn__Native__QueueAnswer *m = response->message;
    int64_t *since_ms = response->data;

    *since_ms = response->error == 0 && m->began_ms > 0 ? m->began_ms + *since_ms : INT64_MAX;
}

void queue_find_since(struct task *t, const struct metadata_topic *topic, uint32_t partition, const char *group,
                      uint64_t deadline_ms, int64_t *since_ms)
{
    Cairn__Native__QueueCountRequest flag = CAIRN__NATIVE__QUEUE_COUNT_REQUEST__INIT;
    const struct metadata_fsm *m = service_metadata(t->service);
    const struct metadata_topic *dead = metadata_fsm_topic_named(m, service_queue_rules(t->service, group)->dead.name);
    Cairn__Native__QueueAsk request;

    /* A mirror's copy has the source's records (I14). Letters that were not copied may be about diverged ones. */
    flag.reads = topic != NULL && topic->mirroring.state != MIRROR_NONE && dead != NULL &&
                 dead->mirroring.state != MIRROR_NONE && !name_history_is_reused(m, topic);
    uint64_t replaced = topic != NULL && !flag.reads ? name_history_replaced_index(m, topic) : 0;
    /* The records of an undeleted or restored topic are older than its claim to the name. */
    if (topic == NULL || partition >= topic->n_partitions ||
        (replaced != 0 && (replaced != topic->created_index || topic->restored_by != 0))) {
        *since_ms = INT64_MAX;
        return;
    }
    *since_ms = replaced != 0 ? LATE_REPORT_MS : 0;
    queue_request_init(&request, QUEUE_BEGAN, group, &topic->partitions[partition]);
    request.count = &flag;
    queue_call_leader(t, &request, deadline_ms, beginning_received, since_ms);
}

/* Whether @topic has had its name for as long as @dead has had letters. */
static bool is_older(const struct metadata_fsm *m, const struct metadata_topic *topic,
                     const struct metadata_topic *dead)
{
    return topic != NULL && dead != NULL && topic->created_index < dead->created_index && dead->restored_by == 0 &&
           dead->mirroring.state == MIRROR_NONE && metadata_fsm_version(m) >= NAME_HISTORY_VERSION &&
           name_history_replaced_index(m, topic) == 0;
}

static void page_listed(struct task *t, struct peer_response *response)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    struct searching *search = t->state;

    search->listed = keep_page(t, response);
    if (search->listed == NULL) {
        return;
    }
    search->since_ms = task_alloc(t, search->listed->letters->n_letters, sizeof *search->since_ms);
    if (search->since_ms == NULL) {
        return;
    }
    for (size_t i = 0; i < search->listed->letters->n_letters; i++) {
        const Cairn__Native__DeadLetter *l = search->listed->letters->letters[i];
        const struct metadata_topic *topic = metadata_fsm_topic_named(m, l->original_topic);
        search->has_mirrored_origin |= topic != NULL && topic->mirroring.state != MIRROR_NONE;
        if (since_of(search, l) == &search->since_ms[i] &&
            !is_older(m, topic, metadata_fsm_topic_named(m, search->ask->topic))) {
            queue_find_since(t, topic, (uint32_t)l->original_partition, search->ask->group, search->deadline_ms,
                             &search->since_ms[i]);
        }
    }
    task_when_idle(t, find_retries);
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
        other->ask.count = &search->origins;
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
    queue_call_leader(t, &ask, service_deadline_ms(t->service, LETTERS_TIMEOUT_MS), page_listed, NULL);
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
    return m->dead_topic[0] != '\0' ? m->dead_topic : service_queue_rules(s, m->group)->dead.name;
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
    rv = check_topic(s, ctx, service_letters_topic(s, m), ACL_READ, text);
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

/* The letters of a deleted topic show its name, and no other topic can select them. False: out of memory. */
static bool add_periods(struct task *t, const char *name)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    const struct metadata_topic *topic = metadata_fsm_topic_named(m, name);
    struct searching *search = t->state;
    bool is_exact = true;
    int rv = topic != NULL ? queue_add_periods(m, topic, true, search->ask, &is_exact) : 0;

    if (rv == ERR_TOO_BIG || !is_exact) {
        search->warning =
            "the topic has shared a name with another one, and Cairn cannot tell all their letters apart: "
            "check them with \"cairn dead list\", without a topic";
    }
    return rv != ERR_NOMEM;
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
        done(data, rv, text[0] != '\0' ? text : service_queue_error_text(rv), NULL);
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
    cairn__native__queue_count_request__init(&search->origins);
    search->ask = task_own(t, message_copy(&to_leader.base), message_free);
    if (search->ask != NULL && !add_periods(t, m.topic)) {
        task_cancel(t);
        return;
    }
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
