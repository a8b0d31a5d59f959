/* This node's part of the status of mirrors. The native call, the findings and the metrics all read it from here. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/mirror/mirror_admin.h"
#include "node/service/mirror/mirror_progress.h"
#include "node/service/mirror/mirror_readiness.h"
#include "node/service/mirror/mirror_remedies.h"
#include "node/service/mirror/mirror_run.h"
#include "node/service/mirror/mirror_sync.h"
#include "node/service/service_internal.h"
#include "node/shard/partition/partition_lag.h"
#include "proto/base/url_secrets.h"
#include "proto/native/erased_keys.h"
#include "proto/native/merge.h"

typedef Cairn__Native__MirrorTopic Topic;
typedef Cairn__Native__MirrorPartition Partition;

struct description {
    struct service *service;
    const struct metadata_mirror *mirror;
    mirror_led_cb led;
    const void *data;
    Cairn__Native__MirrorStatus *out;
    bool failed; /* out of memory */
};

Cairn__Native__MirrorNote *mirror_add_note(void *message, enum mirror_severity severity, const char *code,
                                           const char *topic, const char *format, ...)
{
    Cairn__Native__MirrorNote *note = message_add(message, "notes");
    char text[5 * ERRMSG_SIZE];
    va_list args;

    if (note == NULL) {
        return NULL;
    }
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    url_secrets_hide(text, strlen(text));
    note->severity = severity;
    note->partition = -1;
    note->code = strdup(code);
    note->topic = strdup(topic != NULL ? topic : "");
    note->text = strdup(text);
    return note->code != NULL && note->topic != NULL && note->text != NULL ? note : NULL;
}

static char *copy(struct description *d, const char *text)
{
    char *out = strdup(text);

    d->failed |= out == NULL;
    return out;
}

static void *add(struct description *d, void *message, const char *list)
{
    void *item = message_add(message, list);

    d->failed |= item == NULL;
    return item;
}

/* ---- topics and partitions ---- */

static enum mirror_promotion promotion_of(const struct topic_mirroring *t)
{
    if (t->state == MIRROR_PROMOTED) {
        return t->forced ? PROMOTION_FORCED : PROMOTION_DONE;
    }
    if (t->state == MIRROR_REVERSING) {
        return PROMOTION_REVERSING;
    }
    return t->state == MIRROR_PROMOTING ? PROMOTION_WAITING : PROMOTION_NONE;
}

static void add_promoted(struct description *d, Topic *topic, uint32_t partition, const struct partition_size *size)
{
    bool open = size->follow.mode == FOLLOW_OPENED;
    Partition *p = add(d, topic, "partitions");

    if (p == NULL) {
        return;
    }
    p->partition = partition;
    p->leader = service_self(d->service);
    p->state = copy(d, mirror_copy_state_name(open ? MIRROR_COPY_PROMOTED : MIRROR_COPY_OPENING));
    p->first_copy_done = true;
    p->end = open ? size->follow.copied_end : -1;
    p->source_end = -1;
    p->promoted_at = open ? size->follow.opened_at : -1;
    p->source_truncated = size->follow.stop_cause == MIRROR_CAUSE_TRUNCATED;
    for (uint32_t i = 0; i < size->n_aborted; i++) {
        Cairn__Native__MirrorAbortedTransaction *aborted = add(d, p, "aborted");
        if (aborted != NULL) {
            aborted->producer_id = size->aborted[i].producer_id;
            aborted->first_offset = size->aborted[i].first_offset;
        }
    }
}

static void add_reversing(struct description *d, Topic *topic, const struct metadata_partition *from,
                          const struct partition_size *size)
{
    Partition *p = add(d, topic, "partitions");

    if (p == NULL) {
        return;
    }
    p->partition = from->partition;
    p->leader = service_self(d->service);
    p->state = copy(d, mirror_copy_state_name(MIRROR_COPY_REVERSING));
    p->end = size->follow.reversal == from->topic->mirroring.reversal ? size->high_watermark : -1;
    p->source_end = p->lag_records = p->lag_ms = p->promoted_at = -1;
    if (from->partition == 0 && d->mirror->spec->switchover == NULL) {
        d->failed |= mirror_add_note(d->out, MIRROR_WARNING, "reversal_unfinished", from->topic->name,
                                     MIRROR_NOT_REVERSED ": " MIRROR_REVERSAL_REMEDY) == NULL;
    }
}

static void add_unexplained_holes(struct description *d, const struct metadata_partition *p, int64_t at_ms)
{
    const struct metadata_topic *t = p->topic;
    bool can_copy = topic_follows(&t->mirroring);
    bool warns = can_copy && service_wall_ms(d->service) - at_ms < MIRROR_GAP_WARNING_MS;
    Cairn__Native__MirrorNote *note =
        mirror_add_note(d->out, warns ? MIRROR_WARNING : MIRROR_NOTE, "records_removed", t->name,
                        "the source removed records of %s before they were copied. If that was no erasure, the topic "
                        "was compacted for a while, and this copy may still have keys that were deleted there",
                        t->name);

    if (note == NULL) {
        d->failed = true;
        return;
    }
    note->partition = (int32_t)p->partition;
    if (can_copy) {
        note->remedy = copy(d, "repeat the erasure here, if there was one. Otherwise " MIRROR_COPY_AGAIN);
    }
}

/* A note stays for as long as a partition has records from before the holes. */
static void add_holes(struct description *d, const struct metadata_topic *t)
{
    bool has_normal_holes = false;

    for (uint32_t i = 0; i < t->n_partitions; i++) {
        const struct partition_size *size = d->led(d->data, t->partitions[i].group);
        if (size == NULL || size->log_start >= size->follow.holes.end) {
            continue;
        }
        int64_t at_ms = size->follow.holes.at_ms;
        if (at_ms == MIRROR_HOLES_NORMAL || erased_keys_newest_ms(t->erased_keys) >= at_ms) {
            has_normal_holes = true;
        } else {
            add_unexplained_holes(d, &t->partitions[i], at_ms);
        }
    }
    if (has_normal_holes &&
        mirror_add_note(d->out, MIRROR_NOTE, "records_compacted", t->name,
                        "the source compacted, deduplicated or erased records while the mirror was behind. That is "
                        "normal. But if its delete.retention.ms or cleanup.policy was changed and changed back at that "
                        "time, the copy may still have keys that were deleted there, so compare the two topics") ==
            NULL) {
        d->failed = true;
    }
}

static void add_topic(struct description *d, const struct metadata_topic *t)
{
    Topic *topic = add(d, d->out, "topics");
    char id[UUID_TEXT_SIZE];

    if (topic == NULL) {
        return;
    }
    topic->name = copy(d, t->name);
    topic->promotion = copy(d, mirror_promotion_name(promotion_of(&t->mirroring)));
    topic->source_topic_id =
        copy(d, uuid_is_nil(&t->mirroring.source_id) ? "" : uuid_format(&t->mirroring.source_id, id));
    topic->totals = message_new(&cairn__native__mirror_totals__descriptor);
    if (topic->totals == NULL) {
        d->failed = true;
        return;
    }
    topic->totals->partition_count = t->n_partitions;
    topic->promoted_ms = t->mirroring.state == MIRROR_PROMOTED ? t->mirroring.since_ms : 0;
    add_holes(d, t);
    for (uint32_t i = 0; !topic_follows(&t->mirroring) && i < t->n_partitions; i++) {
        const struct partition_size *size = d->led(d->data, t->partitions[i].group);
        if (size != NULL && t->mirroring.state == MIRROR_REVERSING) {
            add_reversing(d, topic, &t->partitions[i], size);
        } else if (size != NULL) {
            add_promoted(d, topic, i, size);
        }
    }
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const Topic *)a)->name, ((const Topic *)b)->name);
}

static int has_name(const void *name, const void *topic)
{
    return strcmp(name, (*(Topic *const *)topic)->name);
}

static void add_following(void *data, const struct mirror_partition_status *status)
{
    struct description *d = data;
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(d->service), &status->topic);
    Partition *p = NULL;

    if (t != NULL && t->mirroring.mirror == d->mirror && topic_follows(&t->mirroring)) {
        p = add(d, *(Topic **)bsearch(t->name, (void *)d->out->topics, d->out->n_topics, sizeof(Topic *), has_name),
                "partitions");
    }
    if (p == NULL) {
        return;
    }
    p->partition = status->partition;
    p->leader = service_self(d->service);
    p->state = copy(d, mirror_copy_state_name(status->state));
    p->cause = copy(d, mirror_cause_name(status->cause));
    p->reason = copy(d, status->reason);
    p->first_copy_done = status->first_copy_done;
    p->end = status->end;
    p->source_end = status->source_end;
    p->lag_records = status->lag_records;
    p->lag_ms = status->lag_ms;
    p->records_per_s = status->records_per_s;
    p->bytes_per_s = status->bytes_per_s;
    p->promoted_at = -1;
}

/* ---- the mirror ---- */

static enum mirror_severity severity_of(const char *code)
{
    if (strcmp(code, "source_still_written") == 0) {
        return MIRROR_ERROR;
    }
    if (strcmp(code, "promotion_waits") == 0 || strcmp(code, "config_not_copied") == 0 ||
        strcmp(code, "topic_not_copied") == 0 || strcmp(code, MIRROR_OFFSETS_WAIT) == 0 || strcmp(code, "gap") == 0 ||
        strcmp(code, "partition_stalled") == 0 || strcmp(code, MIRROR_SYNC_DIFFERS) == 0 ||
        strcmp(code, MIRROR_SYNC_LOCAL) == 0 || strcmp(code, MIRROR_SYNC_OFF) == 0 ||
        strcmp(code, MIRROR_RECORDS_WILL_EXPIRE) == 0 || strcmp(code, "records_missing") == 0 ||
        strcmp(code, "source_not_watched") == 0 || strcmp(code, MIRROR_FALSE_WILDCARD) == 0) {
        return MIRROR_NOTE;
    }
    return MIRROR_WARNING;
}

static void add_note(void *data, const char *code, const char *topic, int32_t partition, const char *text)
{
    struct description *d = data;

    if (topic != NULL && mirror_note_is_outdated(d->service, d->mirror, code, topic)) {
        return;
    }
    Cairn__Native__MirrorNote *note = mirror_add_note(d->out, severity_of(code), code, topic, "%s", text);
    if (note == NULL) {
        d->failed = true;
    } else {
        note->partition = partition;
    }
}

static void add_denied_write(void *data, const struct mirror_note *from)
{
    struct description *d = data;
    Cairn__Native__MirrorNote *note = mirror_add_note(d->out, MIRROR_NOTE, from->code, from->topic, "%s", from->text);

    if (note == NULL) {
        d->failed = true;
    } else {
        note->remedy = copy(d, from->remedy);
    }
}

static char **copy_list(struct description *d, char *const *texts, size_t n, size_t *count)
{
    char **out = (char **)calloc(n + 1, sizeof *out);

    d->failed |= out == NULL;
    for (*count = 0; out != NULL && *count < n; (*count)++) {
        out[*count] = copy(d, texts[*count]);
    }
    return out;
}

static void describe_settings(struct description *d)
{
    static const char *const protocols[2][2] = {{"PLAINTEXT", "SSL"}, {"SASL_PLAINTEXT", "SASL_SSL"}};
    const Cairn__Native__MirrorSpec *spec = d->mirror->spec;
    Cairn__Native__MirrorStatus *out = d->out;

    out->name = copy(d, spec->name);
    out->paused = spec->paused;
    out->topics_revision = d->mirror->topics_revision;
    out->promotion = copy(d, mirror_promotion_name(promotion_of(&(struct topic_mirroring){.state = d->mirror->state})));
    out->source = copy_list(d, spec->source->bootstrap, spec->source->n_bootstrap, &out->n_source);
    out->source_cluster = copy(d, spec->source_cluster_id);
    out->security_protocol = copy(d, protocols[spec->source->sasl_mechanism[0] != '\0'][spec->source->tls != 0]);
    out->user = copy(d, spec->source->sasl_user);
    out->patterns = copy_list(d, spec->topics, spec->n_topics, &out->n_patterns);
    out->excluded = copy_list(d, spec->excluded, spec->n_excluded, &out->n_excluded);
    out->rate_limit = spec->bytes_per_second;
    out->copy_acls = spec->copy_acls;
    out->registry = copy(d, spec->registry != NULL ? spec->registry->url : "");
    out->sync_acls = spec->sync_acls;
    out->role_acls = spec->role_acls;
    out->sync_quotas = spec->sync_quotas;
    if (d->mirror->removals != NULL) {
        out->removals = message_copy(d->mirror->removals);
        d->failed |= out->removals == NULL;
    }
    out->groups = copy_list(d, spec->groups, spec->n_groups, &out->n_groups);
    out->excluded_groups = copy_list(d, spec->excluded_groups, spec->n_excluded_groups, &out->n_excluded_groups);
    out->local_configs = copy_list(d, spec->local_configs, spec->n_local_configs, &out->n_local_configs);
}

static void describe_switchover(struct description *d)
{
    const Cairn__Native__MirrorSwitchover *switchover = d->mirror->spec->switchover;

    d->out->switchover = message_copy(switchover);
    d->failed |= d->out->switchover == NULL ||
                 mirror_add_note(d->out, MIRROR_WARNING, "switchover_unfinished", NULL,
                                 "a switchover is not finished. If its command has ended, resume it: cairn mirror "
                                 "switchover %s %s%s",
                                 d->mirror->spec->name, switchover->standby_option,
                                 switchover->cancelling ? " --cancel" : "") == NULL;
}

static void describe(struct description *d)
{
    struct service *s = d->service;

    describe_settings(d);
    list_for_each (pos, metadata_fsm_topics(service_metadata(s))) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (t->mirroring.mirror == d->mirror) {
            add_topic(d, t);
        }
    }
    if (d->failed) {
        return;
    }
    message_sort(d->out, "topics", by_name, false);
    service_mirror_partitions(s, d->mirror->spec->name, add_following, d);
    service_mirror_notes(s, d->mirror->spec->name, add_note, d);
    service_mirror_job_notes(s, d->mirror, add_note, d);
    if (cluster_leads_metadata(service_cluster(s))) {
        mirror_list_denied_writes(s, d->mirror, true, add_denied_write, d);
    }
    if (d->mirror->spec->switchover != NULL) {
        describe_switchover(d);
    } else {
        d->failed |= mirror_readiness_report(s, d->mirror, &d->out->readiness) != 0;
    }
    d->out->offsets_age_ms = service_mirror_offsets_age_ms(s, d->mirror);
}

Cairn__Native__DescribeMirrorsResponse *service_mirror_describe(struct service *s, const char *name, mirror_led_cb led,
                                                                const void *data)
{
    Cairn__Native__DescribeMirrorsResponse *response =
        message_new(&cairn__native__describe_mirrors_response__descriptor);
    const struct metadata_fsm *m = service_metadata(s);
    struct description d = {.service = s, .led = led, .data = data, .failed = response == NULL};

    for (uint32_t i = 0; i < metadata_fsm_mirrors(m) && !d.failed; i++) {
        d.mirror = metadata_fsm_mirror_at(m, i);
        d.out = name[0] == '\0' || strcmp(name, d.mirror->spec->name) == 0 ? add(&d, response, "mirrors") : NULL;
        if (d.out != NULL) {
            describe(&d);
        }
    }
    if (d.failed) {
        message_free(response);
        return NULL;
    }
    response->revision = metadata_fsm_revision(m);
    return response;
}
