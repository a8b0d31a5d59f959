/* How far the erasure has got, and whether it will meet its deadline. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/cluster_features.h"
#include "node/service/backup/backup_bucket.h"
#include "node/service/erase/erase_internal.h"
#include "node/service/mirror/mirror_readiness.h"
#include "proto/native/merge.h"

#define MARGIN_PART 20 /* an erasure is late if less than this part of the deadline would be left */

void erase_items_add(struct erase_items *list, const char *kind, uint32_t node, const char *name, const char *format,
                     ...)
{
    va_list args;

    if (list->n == ERASE_ITEMS_MAX) {
        list->omitted++;
        return;
    }
    struct erase_item *item = &list->items[list->n];
    (void)snprintf(item->kind, sizeof item->kind, "%s", kind);
    (void)snprintf(item->name, sizeof item->name, "%s", name);
    va_start(args, format);
    (void)vsnprintf(item->text, sizeof item->text, format, args);
    va_end(args);
    cairn__native__erasure_item__init(&item->message);
    item->message.kind = item->kind;
    item->message.node = node;
    item->message.name = item->name;
    item->message.text = item->text;
    list->list[list->n++] = &item->message;
}

const char *erase_topic_name(const struct service *s, uint64_t group)
{
    const struct metadata_partition *p = metadata_fsm_stored_partition(service_metadata(s), group);

    return p != NULL ? p->topic->name : "(purged)";
}

const char *erase_group_name(const struct service *s, uint64_t group, char out[METADATA_NAME_MAX + 16])
{
    const struct metadata_partition *p = metadata_fsm_stored_partition(service_metadata(s), group);

    if (p != NULL) {
        (void)snprintf(out, METADATA_NAME_MAX + 16, "%s/%" PRIu32, p->topic->name, p->partition);
    } else {
        (void)snprintf(out, METADATA_NAME_MAX + 16, "%s", "a purged topic");
    }
    return out;
}

/* When the bucket can next advance. */
static int64_t bucket_expected_ms(const struct metadata_erasure *e, const Cairn__Native__EraseResponse *status)
{
    for (const ErasureRound *r = e->rounds; r < e->rounds + e->n_rounds; r++) {
        if (r->id > e->bucket.id && r->renewed_point != 0) {
            return MAX(status->now_ms, r->renewed_ms + status->bucket_wait_ms);
        }
    }
    return status->now_ms + status->bucket_wait_ms;
}

/* INT64_MAX: nothing is due in that place. */
static void set_due_times(const struct metadata_erasure *e, int64_t disks_due_ms, int64_t bucket_due_ms,
                          Cairn__Native__EraseResponse *r)
{
    int64_t margin_ms = r->deadline_ms / MARGIN_PART;
    int64_t due_ms = r->has_bucket ? MIN(disks_due_ms, bucket_due_ms) : disks_due_ms;

    r->due_ms = due_ms != INT64_MAX ? due_ms : 0;
    r->late =
        r->now_ms + margin_ms > disks_due_ms || (r->has_bucket && bucket_expected_ms(e, r) + margin_ms > bucket_due_ms);
}

static void set_default_deadline(const struct service *s, Cairn__Native__EraseResponse *r)
{
    const struct metadata_erasure *e = erase_state(s);
    int64_t disks_since_ms = erase_default_since_ms(s, &e->disks);
    int64_t bucket_since_ms = erase_default_since_ms(s, &e->bucket);

    r->deadline_is_default = true;
    r->deadline_ms = erase_default_deadline_ms(s);
    r->next_round_ms = erase_default_round_ms(s);
    set_due_times(e, disks_since_ms != 0 ? disks_since_ms + r->deadline_ms : INT64_MAX,
                  bucket_since_ms != 0 ? bucket_since_ms + erase_default_bucket_deadline_ms(s) : INT64_MAX, r);
}

Cairn__Native__EraseResponse service_erase_status(const struct service *s)
{
    Cairn__Native__EraseResponse r = CAIRN__NATIVE__ERASE_RESPONSE__INIT;
    const struct metadata_erasure *e = erase_state(s);
    const ErasureRound *disks = e->n_held > 0 ? &e->whole_disks : &e->disks;
    const ErasureRound *bucket = e->n_held > 0 ? &e->whole_bucket : &e->bucket;
    Cairn__Backup__Location location = backup_location(s);

    r.now_ms = service_wall_ms(s);
    r.deadline_ms = erase_deadline_ms(s);
    r.has_bucket = location.url[0] != '\0';
    r.disks_round = disks->id;
    r.disks_ms = disks->time_ms;
    r.once_ms = disks->once_ms;
    r.other_disks_ms = e->disks.time_ms;
    r.other_once_ms = e->disks.once_ms;
    if (r.has_bucket) {
        bool is_same = e->location == backup_location_checksum(&location);
        r.bucket_round = is_same ? bucket->id : 0;
        r.bucket_ms = is_same ? bucket->time_ms : 0;
        r.once_ms = is_same ? MIN(r.once_ms, bucket->once_ms) : 0;
        r.other_bucket_ms = is_same ? e->bucket.time_ms : 0;
        r.other_once_ms = is_same ? MIN(r.other_once_ms, e->bucket.once_ms) : 0;
        r.bucket_wait_ms = metadata_erasure_bucket_wait_ms(service_metadata(s), NULL, 0);
    }
    r.round = e->newest.id;
    r.round_began_ms = e->newest.began_ms;
    r.keys_pending = e->keys_index > disks->id;
    r.has_version_15 = metadata_fsm_version(service_metadata(s)) >= SAFE_DEFAULTS_VERSION;
    if (e->deadline_since_ms != 0) {
        r.next_round_ms = e->newest.began_ms + r.deadline_ms / 2;
        set_due_times(e, MAX(disks->time_ms, e->deadline_since_ms) + r.deadline_ms,
                      MAX(bucket->time_ms, e->deadline_since_ms) + r.deadline_ms, &r);
    } else if (erase_default_deadline_ms(s) != 0) {
        set_default_deadline(s, &r);
    }
    if (e->wanted_ms != 0) {
        r.next_round_ms = MIN(e->wanted_ms, r.now_ms);
    }
    return r;
}

static const struct erase_report *report_of_job(const struct service *s)
{
    const struct job *job = job_find(s, &erasure_job, 0);

    return job != NULL ? ((const struct erase_leader *)job->instance->state)->report : NULL;
}

const Cairn__Native__ErasureItem *service_erase_first_hold(const struct service *s)
{
    const struct erase_report *report = report_of_job(s);

    return report != NULL && report->holds.n > 0 ? report->holds.list[0] : NULL;
}

size_t service_erase_blocked(const struct service *s, const Cairn__Native__ErasureItem **items)
{
    return erase_list_blocked(report_of_job(s), items);
}

void erase_name_held(const struct service *s, Cairn__Native__EraseResponse *status, char *names[ERASURE_HELD_MAX])
{
    const struct metadata_erasure *e = erase_state(s);

    status->held_topics = names;
    for (uint32_t i = 0; i < e->n_held; i++) {
        names[status->n_held_topics++] = (char *)(uintptr_t)erase_topic_name(s, e->held_topics[i]);
    }
}

void erase_list_requests(const struct service *s, uint64_t request, ErasureResult *list[ERASE_LISTED_MAX],
                         Cairn__Native__EraseResponse *status)
{
    const struct metadata_erasure *e = erase_state(s);
    /* Keys from before version 12 have no result. Only a round that leaves out no topic tells that they are gone. */
    uint64_t unnumbered = e->n_results > 0 ? e->unnumbered_index : e->keys_index;
    uint64_t whole = e->n_held > 0 ? e->whole_disks.id : e->disks.id;
    uint64_t index_max = request == 0 && unnumbered > whole ? whole : UINT64_MAX;
    size_t first = ERASE_LISTED_MAX;

    status->keys_index = request == 0 ? e->keys_index : 0;
    status->unreadable_index = MIN(index_max, e->n_results > 0 ? metadata_fsm_index(service_metadata(s)) : e->disks.id);
    status->disks_index = MIN(index_max, e->disks.id);
    for (uint32_t i = e->n_results; i > 0; i--) {
        ErasureResult *r = e->results[i - 1];
        if (request != 0 && r->request != request) {
            continue;
        }
        status->keys_index = MAX(status->keys_index, r->index);
        status->unreadable_index = MIN(status->unreadable_index, r->unreadable_ms == 0 ? r->index - 1 : UINT64_MAX);
        status->disks_index = MIN(status->disks_index, r->disks_ms == 0 ? r->index - 1 : UINT64_MAX);
        if (first > 0) {
            list[--first] = r;
        } else {
            status->requests_omitted++;
        }
    }
    status->requests = list + first;
    status->n_requests = ERASE_LISTED_MAX - first;
}

/* A round covers only what was deleted in this cluster. These notes of its mirrors tell what else may be there. */
static int list_not_covered(struct service *s, struct erase_items *items)
{
    static const char *const codes[] = {"records_kept",  "erasure_missing",    "erasures_not_compared",
                                        "mirror_paused", "source_unreachable", "comparison_failed"};
    const struct metadata_fsm *m = service_metadata(s);
    int rv = 0;

    for (uint32_t i = 0; rv == 0 && i < metadata_fsm_mirrors(m); i++) {
        const struct metadata_mirror *mirror = metadata_fsm_mirror_at(m, i);
        Cairn__Native__MirrorReadiness *report;
        rv = mirror_readiness_report(s, mirror, &report);
        for (size_t k = 0; rv == 0 && report != NULL && k < report->n_notes; k++) {
            for (size_t c = 0; c < sizeof codes / sizeof *codes; c++) {
                if (strcmp(report->notes[k]->code, codes[c]) == 0) {
                    erase_items_add(items, codes[c], 0, mirror->spec->name, "%s", report->notes[k]->text);
                }
            }
        }
        if (rv == 0 && report != NULL && report->age_ms < 0) {
            erase_items_add(items, "not_compared", 0, mirror->spec->name, "the clusters have not been compared yet");
        }
        message_free(report);
    }
    return rv;
}

static void respond_with_status(struct task *t, uint64_t request)
{
    ErasureResult *list[ERASE_LISTED_MAX];
    ErasurePeerResponse response = CAIRN__NATIVE__ERASURE_PEER_RESPONSE__INIT;
    Cairn__Native__EraseResponse status = service_erase_status(t->service);
    const struct erase_report *report = report_of_job(t->service);
    char *names[ERASURE_HELD_MAX];

    if (!cluster_leads_metadata(service_cluster(t->service))) {
        peer_respond_error(t, ERR_NOT_LEADER);
        return;
    }
    struct erase_items *not_covered = task_alloc(t, 1, sizeof *not_covered);
    if (not_covered == NULL) {
        return;
    }
    if (list_not_covered(t->service, not_covered) != 0) {
        peer_respond_error(t, ERR_NOMEM);
        return;
    }
    status.copies = not_covered->list;
    status.n_copies = not_covered->n;
    status.copies_omitted = not_covered->omitted;
    erase_name_held(t->service, &status, names);
    if (report != NULL) {
        const struct erase_items *holds = &report->holds;
        status.holds = (Cairn__Native__ErasureItem **)(uintptr_t)holds->list;
        status.n_holds = holds->n;
        status.holds_omitted = holds->omitted;
        status.left_bytes = holds->left_bytes;
    }
    erase_list_requests(t->service, request, list, &status);
    response.status = &status;
    peer_respond(t, &response);
}

void erase_handle_request(struct task *t, void *data)
{
    const ErasurePeerRequest *request = data;

    if (request->round != 0) {
        erase_handle_round(t, data);
    } else if (request->lists_keys) {
        erase_handle_list(t, data);
    } else if (request->group != 0) {
        erase_handle_keys(t, data);
    } else if (request->n_groups_to_copy > 0) {
        erase_handle_fit(t, data);
    } else if (request->n_groups > 0) {
        erase_handle_replicas(t, data);
    } else {
        respond_with_status(t, request->request);
    }
}
