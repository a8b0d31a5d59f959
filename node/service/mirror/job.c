#include "node/service/mirror/job.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/service/mirror/mirror_secrets.h"
#include "node/service/service_internal.h"

#define ROUND_MAX_BYTES (256u << 20) /* enough for five million group offsets */
#define REQUEST_TIMEOUT_MS 15000

/* ---- notes ---- */

void job_note(struct job *job, const char *code, const char *topic, int32_t partition, const char *format, ...)
{
    struct job_notes *notes = &job->draft;
    bool wanted = code != NULL && notes->n < JOB_NOTES_MAX;
    struct job_note *items = wanted ? realloc(notes->items, (notes->n + 1) * sizeof *items) : NULL;
    struct job_note *note;
    va_list args;

    if (items == NULL) {
        return;
    }
    notes->items = items;
    note = &items[notes->n++];
    note->code = code;
    note->partition = partition;
    snprintf(note->topic, sizeof note->topic, "%s", topic == NULL ? "" : topic);
    va_start(args, format);
    vsnprintf(note->text, sizeof note->text, format, args);
    va_end(args);
}

void job_show_notes(struct job *job)
{
    free(job->notes.items);
    job->notes = job->draft;
    job->draft = (struct job_notes){0};
}

/* ---- memory ---- */

void *job_alloc(struct job *job, size_t count, size_t size)
{
    void *memory = NULL;
    int rv = arena_alloc(&job->arena, count > 0 ? count : 1, size, &memory);

    if (rv != 0) {
        job_fail(job, NULL, -1, "%s", rv == ERR_TOO_BIG ? "the source has too many group offsets" : err_text(rv));
        job_end(job);
        return NULL;
    }
    return memset(memory, 0, count * size);
}

char *job_text(struct job *job, struct kafka_string text)
{
    size_t length = text.length > 0 ? (size_t)text.length : 0;
    char *copy = job_alloc(job, length + 1, 1);

    return copy != NULL && length > 0 ? memcpy(copy, text.data, length) : copy;
}

/* ---- topics ---- */

const struct metadata_mirror *job_mirror(const struct job *job)
{
    return metadata_fsm_mirror(service_metadata(job->service), job->mirror);
}

static int by_name(const void *left, const void *right)
{
    return strcmp(((const struct job_topic *)left)->name, ((const struct job_topic *)right)->name);
}

const struct job_topic *job_find_topic(const struct job *job, struct kafka_string name)
{
    char text[METADATA_NAME_MAX + 1];

    if (name.length <= 0 || name.length > METADATA_NAME_MAX) {
        return NULL;
    }
    snprintf(text, sizeof text, "%.*s", (int)name.length, name.data);
    return bsearch(&(struct job_topic){.name = text}, job->round.topics, job->round.n_topics, sizeof(struct job_topic),
                   by_name);
}

static bool is_selected(const struct job *job, const struct metadata_topic *t, int64_t wall_ms)
{
    return job->kind->selects != NULL && t->mirroring.mirror != NULL && t->mirroring.mirror->id == job->mirror &&
           job->kind->selects(t, wall_ms);
}

static void list_partitions(struct job *job, struct job_topic *topic)
{
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(job->service), &topic->id);
    struct job_round *round = &job->round;

    topic->partitions = &round->partitions[round->n_partitions];
    for (uint32_t i = 0; i < topic->n_partitions; i++) {
        round->partitions[round->n_partitions++] = (struct job_partition){.topic = topic,
                                                                          .number = (int32_t)i,
                                                                          .group = t->partitions[i].group,
                                                                          .source_leader = -1,
                                                                          .source_end = -1};
    }
}

/* The round works on a copy, because the metadata changes meanwhile. */
static void list_topics(struct job *job)
{
    const struct list *all = metadata_fsm_topics(service_metadata(job->service));
    int64_t wall_ms = service_wall_ms(job->service);
    struct job_round *round = &job->round;
    size_t n_topics = 0;
    size_t n_partitions = 0;

    list_for_each (pos, all) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (is_selected(job, t, wall_ms)) {
            n_topics++;
            n_partitions += t->n_partitions;
        }
    }
    round->topics = job_alloc(job, n_topics, sizeof *round->topics);
    round->partitions = job_alloc(job, n_partitions, sizeof *round->partitions);
    list_for_each (pos, all) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (!job->ended && is_selected(job, t, wall_ms)) {
            round->topics[round->n_topics] = (struct job_topic){.name = job_text(job, kafka_string(t->name)),
                                                                .id = t->id,
                                                                .mirroring = t->mirroring,
                                                                .n_partitions = t->n_partitions};
            round->topics[round->n_topics++].mirroring.mirror = NULL;
        }
    }
    if (!job->ended) {
        qsort(round->topics, round->n_topics, sizeof *round->topics, by_name);
    }
    for (uint32_t i = 0; !job->ended && i < round->n_topics; i++) {
        list_partitions(job, &round->topics[i]);
    }
}

/* ---- operations ---- */

void job_hold(struct job *job)
{
    job->pending++;
}

/* The timer keeps steps from nesting when an operation ends inside its call. */
void job_release(struct job *job)
{
    job->pending--;
    if (job->pending == 0 && !job->service->ending) {
        env_timer_start(job->service->env, &job->timer, job->ended ? 0 : job->delay_ms);
    }
}

static void request_done(struct mirror_request *request)
{
    struct job_request *r = container_of(request, struct job_request, request);

    list_remove(&r->link);
    if (!r->job->ended) {
        r->answered(r);
    }
    if (!mirror_request_active(request)) {
        mirror_request_release(request);
    }
    job_release(r->job);
}

void job_send(struct job *job, struct job_request *r)
{
    r->job = job;
    r->request.done = request_done;
    r->request.timeout_ms = REQUEST_TIMEOUT_MS;
    list_push_back(&job->requests, &r->link);
    job_hold(job);
    mirror_send(job->client, &r->request);
}

void job_go_back(struct job *job, uint32_t back, uint32_t delay_ms)
{
    job->step -= back + 1;
    job->delay_ms = delay_ms;
}

void job_end(struct job *job)
{
    job->ended = true;
}

/* ---- rounds ---- */

static void finish_round(struct job *job)
{
    uint32_t pause_ms = job->round.pause_ms != 0 ? job->round.pause_ms : job->kind->pause_ms;

    job_show_notes(job);
    arena_reset(&job->arena);
    job->round = (struct job_round){0};
    job->running = false;
    job->next_ms = env_now_ms(job->service->env) + pause_ms;
}

static void next_step(struct timer *timer)
{
    struct job *job = container_of(timer, struct job, timer);

    if (job->ended || job->kind->steps[job->step] == NULL || job_mirror(job) == NULL) {
        finish_round(job);
        return;
    }
    job->delay_ms = 0;
    job_hold(job);
    job->kind->steps[job->step++](job);
    job_release(job);
}

static void disconnect(struct job *job)
{
    mirror_client_close(job->client);
    job->client = NULL;
}

static void connect_source(struct job *job, const struct metadata_mirror *mirror)
{
    uint64_t version = service_mirror_connection_version(job->service, mirror->spec);
    char errmsg[ERRMSG_SIZE];

    if (version != job->client_version) {
        disconnect(job);
    }
    job->client_version = version;
    if (job->client == NULL &&
        service_mirror_connect(job->service, mirror->spec, NULL, NULL, &job->client, errmsg) != 0) {
        job_fail(job, NULL, -1, "cannot connect to the source: %s", errmsg);
        job_end(job);
    }
}

void job_start(struct job *job, const struct metadata_mirror *mirror, uint64_t number)
{
    const struct job_kind *kind = job->kind;

    job->round = (struct job_round){
        .number = number, .began_ms = env_now_ms(job->service->env), .topics_revision = mirror->topics_revision};
    job->ended = false;
    list_topics(job);
    if (!job->ended && !kind->wanted(mirror, job->round.n_topics)) {
        arena_reset(&job->arena);
        job->round = (struct job_round){0};
        disconnect(job);
        job->next_ms = UINT64_MAX; /* until the mirror changes */
        if (!kind->keeps_notes) {
            job_show_notes(job);
        }
        return;
    }
    job->running = true;
    job->step = 0;
    connect_source(job, mirror);
    next_step(&job->timer);
}

void job_stop(struct job *job, bool abandon)
{
    struct list *pos;

    job_end(job);
    env_timer_stop(job->service->env, &job->timer);
    while ((pos = list_pop_front(&job->requests)) != NULL) {
        mirror_request_release(&list_entry(pos, struct job_request, link)->request);
        job->pending--;
    }
    if (abandon) {
        mirror_client_abandon(job->client);
        job->client = NULL;
    }
    disconnect(job);
    if (job->running && job->pending == 0) {
        finish_round(job);
    }
}

struct job *job_new(struct service *s, const struct job_kind *kind, uint64_t mirror)
{
    struct job *job = calloc(1, sizeof *job + kind->state_size);

    if (job == NULL) {
        return NULL;
    }
    *job = (struct job){.service = s, .kind = kind, .mirror = mirror, .state = job + 1};
    list_init(&job->link);
    list_init(&job->requests);
    arena_init(&job->arena, ROUND_MAX_BYTES);
    timer_init(&job->timer, next_step);
    return job;
}

void job_free(struct job *job)
{
    job_stop(job, false);
    if (job->kind->free_state != NULL) {
        job->kind->free_state(job->state);
    }
    list_remove(&job->link);
    arena_close(&job->arena);
    free(job->notes.items);
    free(job->draft.items);
    free(job);
}
