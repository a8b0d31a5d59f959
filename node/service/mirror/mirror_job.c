#include "node/service/mirror/mirror_job.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/service/service_view.h"

#define ROUND_MAX_BYTES (256u << 20) /* enough for five million group offsets */
#define NOTES_MAX 50

/* ---- notes ---- */

static struct mirror_note *new_note(struct mirror_round *round)
{
    struct mirror_notes *notes = &round->notes;
    struct mirror_note *items =
        notes->n < round->notes_max ? realloc(notes->items, (notes->n + 1) * sizeof *items) : NULL;

    if (items == NULL) {
        return NULL;
    }
    notes->items = items;
    return &items[notes->n++];
}

static __attribute__((format(printf, 6, 0))) struct mirror_note *add_note(struct mirror_round *round, bool blocks,
                                                                          const char *code, const char *topic,
                                                                          int32_t partition, const char *format,
                                                                          va_list args)
{
    struct mirror_note *note = code != NULL ? new_note(round) : NULL;

    if (note != NULL) {
        *note = (struct mirror_note){.code = code, .partition = partition, .blocks = blocks};
        (void)snprintf(note->topic, sizeof note->topic, "%s", topic == NULL ? "" : topic);
        (void)vsnprintf(note->text, sizeof note->text, format, args);
    }
    return note;
}

struct mirror_note *round_note(struct mirror_round *round, const char *code, const char *topic, int32_t partition,
                               const char *format, ...)
{
    va_list args;

    va_start(args, format);
    struct mirror_note *note = add_note(round, false, code, topic, partition, format, args);
    va_end(args);
    return note;
}

struct mirror_note *round_block(struct mirror_round *round, const char *code, const char *topic, int32_t partition,
                                const char *format, ...)
{
    va_list args;

    round->incomplete = true;
    va_start(args, format);
    struct mirror_note *note = add_note(round, true, code, topic, partition, format, args);
    va_end(args);
    return note;
}

void round_copy_note(struct mirror_round *round, const struct mirror_note *note)
{
    struct mirror_note *copy = new_note(round);

    round->incomplete = round->incomplete || note->blocks;
    if (copy != NULL) {
        *copy = *note;
    }
}

void round_keep_notes(struct mirror_round *round, const char *code)
{
    const struct mirror_notes *last = &((const struct mirror_job *)round->state)->notes;

    for (uint32_t i = 0; !round->job->ended && i < last->n && round->notes.n < round->notes_max / 2; i++) {
        const struct mirror_note *note = &last->items[i];
        bool applies = note->topic[0] == '\0' || round_find_topic(round, kafka_string(note->topic)) != NULL;
        struct mirror_note *copy = applies && strcmp(note->code, code) == 0 ? new_note(round) : NULL;
        if (copy != NULL) {
            *copy = *note;
        }
    }
}

void round_drop_notes(struct mirror_round *round, const char *code, const char *topic)
{
    struct mirror_notes *notes = &round->notes;

    for (uint32_t i = notes->n; i-- > 0;) {
        if (strcmp(notes->items[i].code, code) == 0 && (topic == NULL || strcmp(notes->items[i].topic, topic) == 0)) {
            notes->n--;
            memmove(notes->items + i, notes->items + i + 1, (notes->n - i) * sizeof *notes->items);
        }
    }
}

void mirror_note_set_remedy(struct mirror_note *note, const char *format, ...)
{
    va_list args;

    if (note != NULL) {
        va_start(args, format);
        (void)vsnprintf(note->remedy, sizeof note->remedy, format, args);
        va_end(args);
    }
}

void mirror_note_needs_operator(struct mirror_note *note)
{
    if (note != NULL) {
        note->needs_operator = true;
    }
}

void round_fail(struct mirror_round *round, const char *topic, int32_t partition, const char *format, ...)
{
    char text[2 * ERRMSG_SIZE];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    round_wait(round, topic, partition, "%s", text);
    if (round->code != NULL) {
        job_fail(round->task, "%s", text);
    }
}

void round_show_notes(struct mirror_round *round)
{
    struct mirror_job *job = round->state;

    free(job->notes.items);
    job->notes = round->notes;
    job->notes.incomplete = round->incomplete;
    round->notes = (struct mirror_notes){0};
}

/* ---- memory ---- */

void *round_alloc(struct mirror_round *round, size_t count, size_t size)
{
    void *memory = NULL;
    int rv = arena_alloc(&round->arena, count > 0 ? count : 1, size, &memory);

    if (rv != 0) {
        round_fail(round, NULL, -1, "%s", rv == ERR_TOO_BIG ? "the source has too many group offsets" : err_text(rv));
        job_end_round(round->task);
        return NULL;
    }
    return memset(memory, 0, count * size);
}

char *round_text(struct mirror_round *round, struct kafka_string text)
{
    size_t length = text.length > 0 ? (size_t)text.length : 0;
    char *copy = round_alloc(round, length + 1, 1);

    return copy != NULL && length > 0 ? memcpy(copy, text.data, length) : copy;
}

/* ---- topics ---- */

const struct metadata_mirror *round_mirror(const struct mirror_round *round)
{
    return metadata_fsm_mirror(service_metadata(round->service), round->job->key);
}

static int by_name(const void *left, const void *right)
{
    return strcmp(((const struct job_topic *)left)->name, ((const struct job_topic *)right)->name);
}

const struct job_topic *round_find_topic(const struct mirror_round *round, struct kafka_string name)
{
    char text[METADATA_NAME_MAX + 1];

    if (name.length <= 0 || name.length > METADATA_NAME_MAX) {
        return NULL;
    }
    (void)snprintf(text, sizeof text, "%.*s", (int)name.length, name.data);
    return bsearch(&(struct job_topic){.name = text}, round->topics, round->n_topics, sizeof(struct job_topic),
                   by_name);
}

const struct job_partition *round_find_partition(const struct mirror_round *round, uint64_t group)
{
    const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(round->service), group);
    const struct job_topic *t = p == NULL ? NULL : round_find_topic(round, kafka_string(p->topic->name));

    return t != NULL && p->partition < t->n_partitions && t->partitions[p->partition].group == group
               ? &t->partitions[p->partition]
               : NULL;
}

static uint64_t revision_of(const struct metadata_mirror *mirror)
{
    return MAX(mirror->spec_revision, mirror->topics_revision);
}

static void list_partitions(struct mirror_round *round, struct job_topic *topic)
{
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(round->service), &topic->id);

    topic->partitions = &round->partitions[round->n_partitions];
    for (uint32_t i = 0; i < topic->n_partitions; i++) {
        round->partitions[round->n_partitions++] = (struct job_partition){.topic = topic,
                                                                          .number = (int32_t)i,
                                                                          .group = t->partitions[i].group,
                                                                          .source_leader = -1,
                                                                          .source_start = -1,
                                                                          .source_end = -1};
    }
}

/* The round works on a copy, because the metadata changes meanwhile. */
void round_list_topics(struct mirror_round *round, const char *code,
                       bool (*selects)(const struct metadata_topic *t, int64_t wall_ms))
{
    const struct metadata_mirror *mirror = round_mirror(round);
    const struct list *all = metadata_fsm_topics(service_metadata(round->service));
    int64_t wall_ms = service_wall_ms(round->service);
    size_t n_topics = 0;
    size_t n_partitions = 0;

    assert(round->topics == NULL);
    round->code = code;
    round->topics_revision = mirror->topics_revision;
    ((struct mirror_job *)round->state)->revision = revision_of(mirror);
    list_for_each (pos, all) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (selects != NULL && t->mirroring.mirror == mirror && selects(t, wall_ms)) {
            n_topics++;
            n_partitions += t->n_partitions;
        }
    }
    round->topics = round_alloc(round, n_topics, sizeof *round->topics);
    round->partitions = round_alloc(round, n_partitions, sizeof *round->partitions);
    list_for_each (pos, all) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (!round->job->ended && selects != NULL && t->mirroring.mirror == mirror && selects(t, wall_ms)) {
            round->topics[round->n_topics] = (struct job_topic){.name = round_text(round, kafka_string(t->name)),
                                                                .id = t->id,
                                                                .mirroring = t->mirroring,
                                                                .n_partitions = t->n_partitions};
            round->topics[round->n_topics++].mirroring.mirror = NULL;
        }
    }
    if (!round->job->ended) {
        qsort(round->topics, round->n_topics, sizeof *round->topics, by_name);
    }
    for (uint32_t i = 0; !round->job->ended && i < round->n_topics; i++) {
        list_partitions(round, &round->topics[i]);
    }
}

/* ---- the connection ---- */

int round_connect(struct mirror_round *round, char *errmsg)
{
    const Cairn__Native__MirrorSpec *spec = round_mirror(round)->spec;
    struct mirror_job *job = round->state;
    uint64_t version = mirror_source_connection_version(round->service, spec);

    if (version != job->client_version) {
        mirror_source_disconnect(round->task, &job->client);
    }
    job->client_version = version;
    return job->client != NULL ? 0 : mirror_source_connect(round->service, spec, NULL, NULL, &job->client, errmsg);
}

void round_start(struct mirror_round *round, bool wanted)
{
    struct mirror_job *job = round->state;
    char errmsg[ERRMSG_SIZE];

    job->idle = !wanted && !round->job->ended;
    if (job->idle) {
        mirror_source_disconnect(round->task, &job->client);
        job_schedule(round->job, JOB_NEVER);
        job_end_round(round->task);
    } else if (round_connect(round, errmsg) != 0) {
        round_fail(round, NULL, -1, "cannot connect to the source: %s", errmsg);
        job_end_round(round->task);
    }
}

void round_send(struct mirror_round *round, struct source_request *r, source_response_cb *cb)
{
    mirror_source_send(round->task, ((struct mirror_job *)round->state)->client, r, cb);
}

/* ---- the hooks ---- */

void mirror_round_init(struct task *t)
{
    struct mirror_round *round = t->state;

    *round = (struct mirror_round){.task = t,
                                   .service = t->service,
                                   .job = job_of(t),
                                   .state = job_state(t),
                                   .began_ms = env_now_ms(service_env(t->service)),
                                   .rounds_before = job_of(t)->status.rounds,
                                   .notes_max = NOTES_MAX};
    arena_init(&round->arena, ROUND_MAX_BYTES);
}

void mirror_round_stop(struct task *t)
{
    struct mirror_round *round = t->state;

    if (t->status == TASK_FINISHED) { /* job_restart_round() also finishes it, but does not count it */
        round_show_notes(round);
        bool reached_end = round->job->status.rounds > round->rounds_before;
        ((struct mirror_job *)round->state)->compared_ms = reached_end ? MAX(round->began_ms, 1) : 0;
    }
}

void mirror_round_free(struct task *t)
{
    struct mirror_round *round = t->state;

    arena_close(&round->arena);
    free(round->notes.items);
}

bool mirror_round_is_obsolete(const struct task *t)
{
    return round_mirror(t->state) == NULL;
}

void mirror_round_check(const struct task *t)
{
    const struct mirror_round *round = t->state;
    const struct mirror_job *job = round->state;
    uint32_t n_partitions = 0;

    assert(round->notes.n <= round->notes_max && (!job->idle || job->client == NULL));
    for (uint32_t i = 0; !round->job->ended && i < round->n_topics; i++) {
        const struct job_topic *topic = &round->topics[i];
        assert(i == 0 || by_name(topic - 1, topic) < 0);
        assert(topic->partitions == round->partitions + n_partitions);
        assert(!topic->recreated || topic->source != JOB_SOURCE_UNKNOWN);
        n_partitions += topic->n_partitions;
    }
    assert(round->job->ended || n_partitions == round->n_partitions);
}

void mirror_job_stop(struct task *t)
{
    struct mirror_job *job = t->state;

    mirror_source_disconnect(t, &job->client);
    free(job->notes.items);
}

const char *mirror_job_key_at(const struct service *s, uint32_t i, uint64_t *key)
{
    const struct metadata_fsm *m = service_metadata(s);

    if (i >= metadata_fsm_mirrors(m)) {
        return NULL;
    }
    *key = metadata_fsm_mirror_at(m, i)->id;
    return metadata_fsm_mirror_at(m, i)->spec->name;
}

/* New connection settings restart only the round, so that the status still shows the job's last success. */
uint64_t mirror_job_generation(struct service *s, uint64_t key)
{
    return metadata_fsm_mirror(service_metadata(s), key) != NULL;
}

void mirror_job_tick(struct job *job)
{
    struct service *s = job->instance->service;
    const struct metadata_mirror *mirror = metadata_fsm_mirror(service_metadata(s), job->key);
    struct mirror_job *state = job->instance->state;

    if (state->client != NULL && state->client_version != mirror_source_connection_version(s, mirror->spec)) {
        job_restart_round(job);
        mirror_source_disconnect(job->instance, &state->client);
    } else if (job->round == NULL && state->revision != revision_of(mirror)) {
        job_schedule(job, 0);
    }
}

void *mirror_job_state(const struct service *s, const struct job_kind *kind, const struct metadata_mirror *mirror)
{
    const struct job *job = mirror != NULL ? job_find(s, kind, mirror->id) : NULL;

    return job != NULL ? job->instance->state : NULL;
}
