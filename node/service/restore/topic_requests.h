/* The requests to erase keys that concern one restored topic. Decides which of them the restore point may lack, and
 * which the restore cannot apply. No I/O. */
#ifndef CAIRN_SERVICE_TOPIC_REQUESTS_H
#define CAIRN_SERVICE_TOPIC_REQUESTS_H

#include "node/fsm/metadata/metadata_erasure.h"
#include "node/service/restore/restore_erased_keys.h"

struct topic_request {
    ErasureResult result; /* without its topic */
    enum {
        REQUEST_OF_POINT, /* the import finds it, unless the backup no longer has its records */
        REQUEST_LATER,    /* the point may lack it */
        REQUEST_FOREIGN   /* it came later too, but for another copy of the topic, whose offsets may differ */
    } kind;
    uint32_t *checksums; /* of its keys. They tell when an operator has repeated it */
    size_t n_checksums;
};

struct topic_requests {
    const struct restore_saved *saved;
    struct restore_key_search search;
    uint32_t n_partitions;       /* search.topic may be freed before this struct is closed */
    struct topic_request *items; /* oldest first, for each cluster */
    size_t n;
    bool is_behind;   /* a partition ends before the point */
    bool has_unknown; /* there may be later requests that no metadata lists */
};

/* @topic belongs to @saved, which is borrowed. @job is NULL in a dry run.
 * Errors: ERR_NOMEM. Close @q in any case. */
int topic_requests_open(struct topic_requests *q, const struct restore_job *job, const struct restore_saved *saved,
                        const struct metadata_topic *topic) MUST_USE;
void topic_requests_close(struct topic_requests *q); /* it may be zeroed, and is afterwards */
/* Adds the requests that @m lists. @is_source: its cluster has made the backup. Errors: ERR_NOMEM. */
int topic_requests_add(struct topic_requests *q, const struct metadata_fsm *m, bool is_source) MUST_USE;

/* The oldest request of the kind REQUEST_FOREIGN or REQUEST_LATER. NULL: there is none. */
const struct topic_request *topic_requests_first(const struct topic_requests *q, bool is_foreign);
/* Whether the restore needs the hashes of @r, and has not found them for all partitions yet. */
bool topic_requests_lacks_keys(const struct topic_requests *q, const struct topic_request *r);
/* Updates the result of @r for the restored topic, and returns it. NULL: the restore cannot apply @r. */
ErasureResult *topic_requests_result(const struct topic_requests *q, struct topic_request *r, int64_t now_ms);
/* Lists what an operator must repeat. The caller frees both arrays of @out in any case. Errors: ERR_NOMEM. */
int topic_requests_unapplied(const struct topic_requests *q, Cairn__Native__UnappliedErasures *out) MUST_USE;

#endif
