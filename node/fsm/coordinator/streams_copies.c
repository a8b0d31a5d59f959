#include "node/fsm/coordinator/streams_copies.h"

#include <stdlib.h>
#include <sys/param.h>

#define OFFSET_LATEST (-2) /* Kafka Streams' value for a task that is up to date */
#define FIXED_ONE ((int64_t)1 << 22)

/* An item of a member's task_offsets and task_ends. */
struct task_offset {
    uint32_t subtopology;
    uint32_t partition;
    int64_t offset;
};

/* The active tasks that a process had when the first of its members left. It keeps its id across a restart. */
struct streams_departure {
    struct streams_departure *next;
    struct blob *process;
    struct blob *tasks;
    uint32_t threads;
    bool returned; /* the assignor has seen it with all its threads again */
    uint64_t at_ms;
};

/* ---- hints, which are left out if memory is short ---------------------------------------------------------------- */

void streams_note_offsets(const struct live_group *g, const streams_offset_message *from, int32_t n, struct blob **to)
{
    size_t count = (size_t)MIN(MAX(n, 0), (int32_t)STREAMS_TASKS_MAX);
    struct task_offset *offsets = n < 0 ? NULL : calloc(count + 1, sizeof *offsets);

    if (offsets == NULL) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        offsets[i] = (struct task_offset){streams_find_subtopology(g->streams.topology, from[i].subtopology_id),
                                          (uint32_t)from[i].partition, from[i].offset};
    }
    blob_release(*to);
    *to = blob_new(offsets, count * sizeof *offsets);
    free(offsets);
}

void streams_forget_departures(struct live_streams *s, uint64_t now_ms)
{
    struct streams_departure **at = &s->departures;

    for (uint32_t kept = 0; *at != NULL;) {
        struct streams_departure *d = *at;
        if (now_ms < d->at_ms + STREAMS_RETURN_MS && kept < STREAMS_DEPARTURES_MAX) {
            at = &d->next;
            kept++;
            continue;
        }
        *at = d->next;
        blob_release(d->process);
        blob_release(d->tasks);
        free(d);
    }
}

static struct streams_departure *find_departure(const struct live_streams *s, const struct blob *process)
{
    struct streams_departure *d = s->departures;

    while (d != NULL && !blob_equal(d->process, process)) {
        d = d->next;
    }
    return d;
}

void streams_note_departure(const struct live_member *leaving, uint64_t now_ms)
{
    struct live_streams *s = &leaving->group->streams;
    struct blob *process = leaving->info.managed.process;
    struct streams_departure *earlier = find_departure(s, process);
    size_t n = 0;

    if (s->topology == NULL) {
        return;
    }
    if (earlier != NULL && now_ms < earlier->at_ms + STREAMS_RETURN_MS &&
        (!earlier->returned || leaving->heard_ms <= earlier->at_ms)) { /* this member is part of it */
        earlier->returned = false;
        return;
    }
    struct streams_departure *d = calloc(1, sizeof *d);
    struct part *tasks = malloc(STREAMS_TASKS_MAX * sizeof *tasks);
    for (const struct live_member *m = leaving->group->table; d != NULL && tasks != NULL && m != NULL; m = m->hh.next) {
        /* After a crash, the new members of the process join before the sessions of the old ones end. */
        if (blob_equal(m->info.managed.process, process) && m->joined_ms <= leaving->heard_ms) {
            d->threads++;
            for (uint32_t i = 0; i < part_set_count(m->info.managed.assigned) && n < STREAMS_TASKS_MAX; i++) {
                tasks[n++] = *part_set_at(m->info.managed.assigned, i);
            }
        }
    }
    if (n > 0 && part_set_new(tasks, n, &d->tasks) == 0) {
        d->next = s->departures;
        d->process = blob_acquire(process);
        d->at_ms = now_ms;
        s->departures = d;
        streams_forget_departures(s, now_ms);
    } else {
        free(d);
    }
    free(tasks);
}

/* ---- copies ------------------------------------------------------------------------------------------------------ */

/* NULL: there is no such task. */
static struct known_task *find_task(const struct streams_copies *k, uint32_t subtopology, uint32_t partition)
{
    if (subtopology >= k->n_subtopologies ||
        partition >= k->first_tasks[subtopology + 1] - k->first_tasks[subtopology]) {
        return NULL;
    }
    return &k->tasks[k->first_tasks[subtopology] + partition];
}

static struct known_task *find_part(const struct streams_copies *k, const struct part *id)
{
    return find_task(k, streams_subtopology_of(id), (uint32_t)part_number(id));
}

/* Finds or adds the copy of the process that is being read. NULL: @task is NULL, or memory is short. */
static struct task_copy *copy_of(struct streams_copies *k, struct known_task *task)
{
    if (task == NULL) {
        return NULL;
    }
    if (task->first_copy == STREAMS_NONE || k->copies[task->first_copy].process != k->n_processes) {
        if (k->n_copies == k->copies_capacity) {
            uint32_t capacity = (2 * k->copies_capacity) + k->n_tasks;
            struct task_copy *larger = realloc(k->copies, capacity * sizeof *larger);
            if (larger == NULL) {
                k->error = ERR_NOMEM;
                return NULL;
            }
            k->copies = larger;
            k->copies_capacity = capacity;
        }
        k->copies[k->n_copies] =
            (struct task_copy){(uint32_t)(task - k->tasks), k->n_processes, STREAMS_NONE, task->first_copy, 0, -1};
        task->first_copy = k->n_copies++;
    }
    return &k->copies[task->first_copy];
}

static void mark(struct streams_copies *k, const struct blob *set, uint32_t member, unsigned flag)
{
    for (uint32_t i = 0; i < part_set_count(set); i++) {
        struct task_copy *copy = copy_of(k, find_part(k, part_set_at(set, i)));
        if (copy != NULL) {
            copy->member = (copy->flags & (COPY_ACTIVE_TARGET | COPY_STANDBY_TARGET)) != 0 ? copy->member : member;
            copy->flags |= flag;
        }
    }
}

static void read_offsets(struct streams_copies *k, const struct blob *report, bool are_ends)
{
    for (size_t at = 0; report != NULL && at < report->size; at += sizeof(struct task_offset)) {
        struct task_offset o;
        memcpy(&o, report->data + at, sizeof o);
        struct known_task *task = find_task(k, o.subtopology, o.partition);
        struct task_copy *copy = copy_of(k, task);
        if (copy == NULL || (are_ends && o.offset == INT64_MAX)) { /* that end offset means "not known" */
            continue;
        }
        task->end = MAX(task->end, o.offset);
        if (!are_ends) {
            copy->offset = o.offset == OFFSET_LATEST ? INT64_MAX : MAX(copy->offset, o.offset);
        } else if (copy->offset >= 0 && copy->offset < o.offset) {
            copy->flags |= COPY_RESTORING;
        }
    }
}

static void read_member(struct streams_copies *k, uint32_t member)
{
    const struct live_member *live = k->members[member].live;
    const struct managed_member *m = &live->info.managed;

    mark(k, m->assigned, member, COPY_ACTIVE);
    mark(k, m->revoking, member, COPY_ACTIVE);
    mark(k, m->standby_assigned, member, COPY_STANDBY);
    mark(k, m->standby_revoking, member, COPY_STANDBY);
    mark(k, m->target, member, COPY_ACTIVE_TARGET);
    mark(k, m->standby_target, member, COPY_STANDBY_TARGET);
    read_offsets(k, live->task_offsets, false);
    read_offsets(k, live->task_ends, true);
}

uint32_t streams_stateless_share(const struct streams_copies *k, uint32_t process)
{
    return (uint32_t)howmany(k->stateless_per_thread * (k->first_members[process + 1] - k->first_members[process]),
                             FIXED_ONE);
}

/* Stateless tasks move for free, so a new process would get only those, and the old ones would keep all the state.
 * Instead, a process keeps its share of the stateless ones, evenly chosen. */
static void keep_stateless(struct streams_copies *k)
{
    bool running = false;

    for (uint32_t i = 0; i < k->n_copies; i++) {
        struct task_copy *c = &k->copies[i];
        c->flags |= (c->flags & COPY_ACTIVE_TARGET) != 0 && !k->tasks[c->task].stateful ? COPY_KEPT : 0;
        running |= (c->flags & (COPY_KEPT | COPY_ACTIVE)) == (COPY_KEPT | COPY_ACTIVE);
    }
    for (int64_t step = FIXED_ONE << 14; running && step > 0; step /= 2) {
        uint64_t sum = 0;
        k->stateless_per_thread += step;
        for (uint32_t process = 0; process < k->n_processes; process++) {
            sum += streams_stateless_share(k, process);
        }
        k->stateless_per_thread -= sum > k->n_stateless ? step : 0;
    }
    for (uint32_t i = 0, end = 0; i < k->n_copies;) {
        uint32_t share = streams_stateless_share(k, k->copies[i].process);
        uint32_t n = 0;
        for (; end < k->n_copies && k->copies[end].process == k->copies[i].process; end++) {
            n += (k->copies[end].flags & COPY_KEPT) != 0;
        }
        for (uint32_t seen = 0; i < end; i++) {
            if ((k->copies[i].flags & COPY_KEPT) != 0 && n > share && seen++ * share % n >= share) {
                k->copies[i].flags &= ~(unsigned)COPY_KEPT;
            }
        }
    }
}

static void read_departure(struct streams_copies *k, struct streams_departure *d, uint32_t threads)
{
    for (uint32_t i = 0; d != NULL && i < part_set_count(d->tasks); i++) {
        struct task_copy *copy = copy_of(k, find_part(k, part_set_at(d->tasks, i)));
        /* Once the process has returned, this only protects the tasks that are still on their way to it. */
        if (copy != NULL &&
            (!d->returned || (copy->flags & (COPY_ACTIVE_TARGET | COPY_ACTIVE)) == COPY_ACTIVE_TARGET)) {
            copy->flags |= COPY_BEFORE_RESTART;
        }
    }
    if (d != NULL && threads >= d->threads) {
        d->returned = true;
    }
}

/* Kafka Streams reports no offset for a running task, so such a task counts as one of the largest. Even an empty store
 * counts for something, so that a standby is preferred to no copy. */
static void estimate_sizes(struct streams_copies *k)
{
    int64_t largest = 0;

    for (uint32_t i = 0; i < k->n_tasks; i++) {
        largest = MAX(largest, k->tasks[i].end);
    }
    for (struct known_task *t = k->tasks; t < k->tasks + k->n_tasks; t++) {
        int64_t size = t->end;
        for (uint32_t i = t->first_copy; i != STREAMS_NONE; i = k->copies[i].next) {
            size = (k->copies[i].flags & COPY_ACTIVE) != 0 && k->copies[i].offset < 0 ? largest : size;
        }
        t->size = t->stateful ? MIN(size, STREAMS_RECORDS_MAX) + 2 : 0;
        k->largest_size = MAX(k->largest_size, t->size);
    }
}

int64_t streams_copy_lag(const struct known_task *task, const struct task_copy *copy)
{
    if (!task->stateful || (copy->flags & (COPY_ACTIVE | COPY_RESTORING)) == COPY_ACTIVE) {
        return 0; /* whatever a running task has reported is out of date */
    }
    if (copy->offset >= 0) {
        return MIN(task->end - MIN(copy->offset, task->end), STREAMS_RECORDS_MAX);
    }
    return task->size - ((copy->flags & COPY_STANDBY) != 0);
}

/* ---- the group --------------------------------------------------------------------------------------------------- */

static struct blob *process_of(const struct known_member *m)
{
    return m->live->info.managed.process;
}

/* By the id of the process, so the order in which processes join decides nothing. */
static int compare_members(const void *left, const void *right)
{
    const struct known_member *a = left;
    const struct known_member *b = right;
    const struct blob *x = process_of(a);
    const struct blob *y = process_of(b);

    if (blob_equal(x, y)) {
        return (a->position > b->position) - (a->position < b->position);
    }
    if (x == NULL || y == NULL) {
        return x == NULL ? -1 : 1;
    }
    return x->size != y->size ? (x->size > y->size) - (x->size < y->size) : memcmp(x->data, y->data, x->size);
}

int streams_copies_open(struct streams_copies *k, struct live_group *g, uint64_t now_ms)
{
    struct live_streams *s = &g->streams;
    uint32_t n_subtopologies = streams_layout_of(s->layout)->status == STREAMS_READY ? s->topology->n_subtopologies : 0;
    size_t n_tasks = 0;

    for (uint32_t i = 0; i < n_subtopologies; i++) {
        n_tasks += streams_task_count(s->topology, s->layout, i);
    }
    *k = (struct streams_copies){
        .members = calloc(g->n_members, sizeof *k->members),
        .first_members = calloc(g->n_members + 1, sizeof *k->first_members),
        .tasks = calloc(n_tasks + 1, sizeof *k->tasks),
        .first_tasks = calloc(n_subtopologies + 1, sizeof *k->first_tasks),
        .n_subtopologies = n_subtopologies,
    };
    if (k->members == NULL || k->first_members == NULL || k->tasks == NULL || k->first_tasks == NULL) {
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; i < k->n_subtopologies; i++) {
        bool stateful = s->topology->subtopologies[i].message->state_changelog_topics_count > 0;
        for (uint32_t partition = 0; partition < streams_task_count(s->topology, s->layout, i); partition++) {
            k->tasks[k->n_tasks++] =
                (struct known_task){streams_task(i, (int32_t)partition), i, stateful, STREAMS_NONE, 0, 0};
        }
        k->first_tasks[i + 1] = k->n_tasks;
        k->n_stateless += stateful ? 0 : k->n_tasks - k->first_tasks[i];
    }
    list_for_each (pos, &g->members) {
        k->members[k->n_members] = (struct known_member){list_entry(pos, struct live_member, link), k->n_members};
        k->n_members++;
    }
    qsort(k->members, k->n_members, sizeof *k->members, compare_members);
    streams_forget_departures(s, now_ms);
    for (uint32_t end = 0; end < k->n_members; k->first_members[++k->n_processes] = end) {
        const struct blob *process = process_of(&k->members[end]);
        for (; end < k->n_members && blob_equal(process_of(&k->members[end]), process); end++) {
            read_member(k, end);
        }
        read_departure(k, find_departure(s, process), end - k->first_members[k->n_processes]);
    }
    keep_stateless(k);
    estimate_sizes(k);
    return k->error;
}

void streams_copies_close(struct streams_copies *k)
{
    free(k->members);
    free(k->first_members);
    free(k->tasks);
    free(k->first_tasks);
    free(k->copies);
}
