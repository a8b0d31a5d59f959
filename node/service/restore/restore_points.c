#include "node/service/restore/restore_points.h"

#include <sys/param.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/restore/restore_internal.h"

#define LISTINGS_MAX 2 /* at the same time */

struct listing {
    struct task *task;
    struct source source;
    struct point_search search;
    char cluster[UUID_TEXT_SIZE];
    restore_points_cb *done;
    void *data;
};

static void listing_stop(struct task *t)
{
    struct listing *l = t->state;

    point_search_close(&l->search);
    source_close(&l->source);
}

static void listing_cancelled(struct task *t)
{
    struct listing *l = t->state;

    l->done(l->data, task_new_error(t->service), "", NULL);
}

static void listing_free(struct task *t)
{
    source_release(&((struct listing *)t->state)->source);
}

static void finish_listing(struct task *t, void *data)
{
    task_finish(t);
}

static void ignore_result(void *data, int error, const char *text, const struct point_search *found)
{
}

/* The bucket cannot be closed inside its own callback, so the task ends in the next turn of the loop. */
static void points_found(struct point_search *search, int status)
{
    struct listing *l = container_of(search, struct listing, search);
    restore_points_cb *done = l->done;

    l->done = ignore_result;
    task_sleep(l->task, 0, finish_listing, NULL);
    done(l->data, status == ERR_FORBIDDEN ? ERR_REFUSED : status, search->errmsg, search);
}

void service_list_restore_points(struct service *s, int64_t time_ms, uint32_t limit, restore_points_cb *done,
                                 void *data)
{
    static const struct task_kind kind = {
        .size = sizeof(struct listing), .stop = listing_stop, .cancelled = listing_cancelled, .free = listing_free};
    static const struct bucket_params limits = {.attempts = 2, .timeout_ms = 5000}; /* a person is waiting */
    Cairn__Native__RestoreSpec spec = CAIRN__NATIVE__RESTORE_SPEC__INIT;
    char errmsg[ERRMSG_SIZE];

    if (task_count(s, &kind) >= LISTINGS_MAX) {
        done(data, ERR_BUSY, "this node is already listing restore points: try again", NULL);
        return;
    }
    struct task *t = task_new(s, &kind);
    if (t == NULL) {
        done(data, task_new_error(s), "", NULL);
        return;
    }
    struct listing *l = t->state;
    *l = (struct listing){.task = t, .done = done, .data = data};
    spec.url = (char *)(uintptr_t)cluster_config_text(service_metadata(s), CLUSTER_CONFIG_BUCKET_URL);
    int rv = restore_source_open(t, &spec, limits, &l->source, errmsg);
    if (rv != 0) {
        task_finish(t);
        done(data, rv, errmsg, NULL);
        return;
    }
    l->search.cluster = uuid_format(cluster_uuid(service_cluster(s)), l->cluster);
    l->search.time_ms = time_ms != 0 ? time_ms : INT64_MAX;
    l->search.summaries_max = MIN(limit, RESTORE_POINTS_LISTED_MAX);
    l->search.done = points_found;
    point_search_start(&l->search, &l->source);
}
