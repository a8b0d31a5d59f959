/* The assignor of streams groups. It places the active tasks and then the standbys, each first in a process and then in
 * one of its threads. placement.h has the goals; the price of a process is the records that it must restore. */
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/coordinator/placement.h"
#include "node/fsm/coordinator/streams_copies.h"

#define STANDBYS_MAX 2 /* of a task: streams.num.standby.replicas */
#define MOVE_DIVISOR 8
/* It outweighs PLACEMENT_SHARE_DISCOUNT, and that outweighs any number of records. */
#define RESTART_DISCOUNT (4 * STREAMS_RECORDS_MAX)

/* The active tasks, or the standbys. */
struct role {
    const struct streams_copies *known;
    const struct role *actives; /* NULL: this is their role */
    uint32_t per_task;          /* the items of one task are neighbours */
    uint32_t n;
    uint32_t *tasks; /* these three: for each item */
    struct placement_item *in_process;
    struct placement_item *in_thread;
};

static void fill(struct placement_price *prices, const struct placement_item *item, int64_t amount)
{
    for (uint32_t bin = item->begin; bin < item->end; bin++) {
        prices[bin] = (struct placement_price){.amount = amount};
    }
}

static void price_active(const void *data, uint32_t item, struct placement_price *prices)
{
    const struct role *r = data;
    const struct known_task *task = &r->known->tasks[r->tasks[item]];

    fill(prices, &r->in_process[item], task->size);
    for (uint32_t i = task->first_copy; i != STREAMS_NONE; i = r->known->copies[i].next) {
        const struct task_copy *copy = &r->known->copies[i];
        int64_t amount = streams_copy_lag(task, copy);
        if ((copy->flags & COPY_ACTIVE) != 0) { /* a move interrupts the task, which a small saving is not worth */
            amount -= r->known->largest_size / MOVE_DIVISOR;
        }
        if ((copy->flags & COPY_BEFORE_RESTART) != 0) {
            amount -= RESTART_DISCOUNT;
        } else if ((copy->flags & COPY_KEPT) != 0) {
            amount -= PLACEMENT_SHARE_DISCOUNT;
        }
        prices[copy->process] = (struct placement_price){amount, (copy->flags & COPY_ACTIVE_TARGET) != 0};
    }
}

/* Tasks of nearly the same size count as equal, or their sizes would leave no choice for spreading the standbys. */
static int64_t rounded_size(const struct streams_copies *k, const struct known_task *task)
{
    int64_t size = k->largest_size;

    while (size - (size / 4) - 1 >= task->size) {
        size -= (size / 4) + 1;
    }
    return size;
}

static void price_standby(const void *data, uint32_t item, struct placement_price *prices)
{
    const struct role *r = data;
    const struct known_task *task = &r->known->tasks[r->tasks[item]];
    int64_t rounding = rounded_size(r->known, task) - task->size;
    uint32_t first = item - (item % r->per_task);

    fill(prices, &r->in_process[item], task->size + rounding);
    for (uint32_t i = task->first_copy; i != STREAMS_NONE; i = r->known->copies[i].next) {
        const struct task_copy *copy = &r->known->copies[i];
        int64_t lag = streams_copy_lag(task, copy);
        /* If a member reports offsets but none for its standby, that is new, and may still move. */
        if (lag >= task->size - 1) {
            bool reports = copy->member != STREAMS_NONE && r->known->members[copy->member].live->task_offsets != NULL;
            lag = (reports && copy->offset < 0 ? task->size : lag) + rounding;
        }
        prices[copy->process] = (struct placement_price){lag, (copy->flags & COPY_STANDBY_TARGET) != 0};
    }
    prices[r->actives->in_process[r->tasks[item]].bin].amount = PLACEMENT_FORBIDDEN;
    for (uint32_t other = first; other < first + r->per_task; other++) {
        if (r->in_process[other].bin != PLACEMENT_NONE) {
            prices[r->in_process[other].bin].amount = PLACEMENT_FORBIDDEN;
        }
    }
}

/* The threads of a process share its state, but a task that changes its thread is closed and opened again. */
static void price_thread(const void *data, uint32_t item, struct placement_price *prices)
{
    const struct role *r = data;

    fill(prices, &r->in_thread[item], 1);
    for (uint32_t i = r->known->tasks[r->tasks[item]].first_copy; i != STREAMS_NONE; i = r->known->copies[i].next) {
        const struct task_copy *copy = &r->known->copies[i];
        if (copy->process == r->in_process[item].bin && copy->member != STREAMS_NONE) {
            prices[copy->member] = (struct placement_price){0, true};
        }
    }
}

/* Active tasks are spread by subtopology, because these differ in cost. Standbys are spread by the process of their
 * active task, so that all others share its work if it fails. @bins has the processes, and then the threads. */
static int place(struct role *r, struct placement_bin *bins, uint32_t n_standbys, uint64_t *work)
{
    const struct streams_copies *k = r->known;
    bool standby = r->actives != NULL;
    size_t capacity = ((size_t)k->n_tasks * r->per_task) + 1;

    r->tasks = calloc(capacity, sizeof *r->tasks);
    r->in_process = calloc(capacity, sizeof *r->in_process);
    r->in_thread = calloc(capacity, sizeof *r->in_thread);
    if (r->tasks == NULL || r->in_process == NULL || r->in_thread == NULL) {
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; i < k->n_tasks; i++) {
        const struct known_task *task = &k->tasks[i];
        uint32_t group = standby ? r->actives->in_process[i].bin : task->subtopology;
        for (uint32_t copy = 0; copy < r->per_task && (task->stateful || !standby); copy++) {
            r->tasks[r->n] = i;
            r->in_process[r->n++] = (struct placement_item){0, k->n_processes, group, PLACEMENT_NONE, !task->stateful};
        }
    }
    struct placement processes = {.bins = bins,
                                  .n_bins = k->n_processes,
                                  .items = r->in_process,
                                  .n_items = r->n,
                                  .n_groups = standby ? k->n_processes : k->n_subtopologies,
                                  .n_standbys = n_standbys,
                                  .spread_first = standby,
                                  .price = standby ? price_standby : price_active,
                                  .data = r};
    int rv = placement_solve(&processes, work);
    if (rv != 0) {
        return rv;
    }
    for (uint32_t i = 0; i < r->n; i++) {
        const uint32_t *first = &k->first_members[r->in_process[i].bin];
        r->in_thread[i] = (struct placement_item){first[0], first[1], r->in_process[i].group, PLACEMENT_NONE, false};
    }
    struct placement threads = processes;
    threads.bins = bins + k->n_processes;
    threads.n_bins = k->n_members;
    threads.n_standbys = 0;
    threads.items = r->in_thread;
    threads.price = price_thread;
    return placement_solve(&threads, work);
}

static int collect(const struct role *r, uint32_t member, struct part *scratch, struct blob **out)
{
    size_t n = 0;

    for (uint32_t i = 0; i < r->n; i++) {
        if (r->in_thread[i].bin == member) {
            scratch[n++] = r->known->tasks[r->tasks[i]].id;
        }
    }
    return part_set_new(scratch, n, out);
}

static void role_close(struct role *r)
{
    free(r->tasks);
    free(r->in_process);
    free(r->in_thread);
}

static int assign(struct live_group *g, const struct streams_copies *k, struct target *targets, uint64_t *work)
{
    struct role actives = {.known = k, .per_task = 1};
    struct role standbys = {
        .known = k, .actives = &actives, .per_task = MIN(MIN(g->streams.standbys, STANDBYS_MAX), k->n_processes - 1)};
    struct placement_bin *bins = calloc(k->n_processes + k->n_members, sizeof *bins);
    struct blob **sets = (struct blob **)calloc(k->n_members, sizeof *sets);
    struct part *scratch = calloc(k->n_tasks + 1, sizeof *scratch);
    int rv = bins == NULL || sets == NULL || scratch == NULL ? ERR_NOMEM : 0;

    for (uint32_t i = 0; rv == 0 && i < k->n_processes + k->n_members; i++) {
        bins[i].threads = i < k->n_processes ? k->first_members[i + 1] - k->first_members[i] : 1;
        bins[i].share = i < k->n_processes ? streams_stateless_share(k, i) : 0;
    }
    for (uint32_t i = 0; rv == 0 && i < k->n_copies; i++) { /* only for new processes: the others have COPY_KEPT */
        bins[k->copies[i].process].share *= (k->copies[i].flags & COPY_ACTIVE) == 0;
    }
    rv = rv == 0 ? place(&actives, bins, standbys.per_task * (k->n_tasks - k->n_stateless), work) : rv;
    rv = rv == 0 ? place(&standbys, bins, 0, work) : rv;
    for (uint32_t i = 0; rv == 0 && i < k->n_members; i++) {
        rv = collect(&actives, i, scratch, &targets[k->members[i].position].after);
        rv = rv == 0 ? collect(&standbys, i, scratch, &sets[i]) : rv;
    }
    for (uint32_t i = 0; sets != NULL && i < k->n_members; i++) {
        struct live_member *m = k->members[i].live;
        if (rv == 0) {
            g->members_changed |= !blob_equal(m->info.managed.standby_target, sets[i]);
            managed_replace(m, &m->info.managed.standby_target, sets[i]);
            g->revision = MAX(g->revision, g->streams.topics.revision);
        }
        blob_release(sets[i]);
    }
    role_close(&actives);
    role_close(&standbys);
    free(bins);
    free(scratch);
    free((void *)sets);
    return rv;
}

int streams_plan(struct live_group *g, uint64_t now_ms, struct target *targets, uint64_t *work)
{
    struct streams_copies known;
    int rv = streams_copies_open(&known, g, now_ms);

    if (rv == 0) {
        rv = assign(g, &known, targets, work);
    }
    streams_copies_close(&known);
    return rv;
}
