/* The state of a preview. restore_preview.c reads the backup, preview_plan.c lists what a restore would bring, and
 * preview_checks.c adds the refusals and warnings. Hub thread. */
#ifndef CAIRN_SERVICE_PREVIEW_INTERNAL_H
#define CAIRN_SERVICE_PREVIEW_INTERNAL_H

#include "node/service/restore/restore_internal.h"
#include "raft/bucket/read/point_search.h"

#define PREVIEW_REASONS_MAX 20

struct restore_preview {
    struct list link;
    struct task *task;
    Cairn__Native__RestoreRequest *request;
    uint64_t requested_ms;
    struct source source;
    struct point_search search;
    struct restore_saved saved;
    struct restore_forecast forecast;
    struct key_survey *keys; /* NULL: the point uses none */
    bool done;
    char refusal_texts[PREVIEW_REASONS_MAX][4 * RESTORE_TEXT_SIZE];
    char *refusals[PREVIEW_REASONS_MAX];
    /* The plan. */
    Cairn__Native__RestoreResponse response;
    Cairn__Native__RestoreJob job;
    Cairn__Native__RestoreSpec spec;
    struct object_ref_message point;
    Cairn__Bucket__Origin inherited[POINT_ORIGINS_MAX];
    Cairn__Bucket__Origin *inherited_list[POINT_ORIGINS_MAX];
    bool borrows; /* a restored partition has segments in these */
    struct restore_notes notes;
    uint64_t salt[2];
    const char *tiered; /* the first topic that needs a bucket; NULL: none does */
    size_t n_gaps;      /* also those that the response has no room for */
};

static inline bool preview_is_dry_run(const struct restore_preview *p)
{
    return p->request->action == CAIRN__NATIVE__RESTORE_ACTION__RESTORE_PLAN;
}

/* ---- preview_plan.c. Both need the saved metadata ---- */

bool preview_allocate_plan(struct restore_preview *p); /* false: out of memory */
void preview_fill_plan(struct restore_preview *p);

/* ---- preview_checks.c ---- */

/* All reasons are listed. The first one decides the error code. */
__attribute__((format(printf, 3, 4))) void preview_refuse(struct restore_preview *p, int error, const char *format,
                                                          ...);
/* Whether the point has the topics that the request names. False: the preview has failed. */
bool preview_has_named_topics(struct restore_preview *p);
/* Adds the refusals and warnings to a plan that is filled. */
void preview_check_plan(struct restore_preview *p, const struct restore_forecast *forecast);

#endif
