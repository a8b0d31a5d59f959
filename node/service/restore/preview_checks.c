/* The reasons why a restore cannot start, and the warnings that its preview shows. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/offsets_topic.h"
#include "node/service/access/security_settings.h"
#include "node/service/admin/mirror_ownership.h"
#include "node/service/admin/topic_denials.h"
#include "node/service/restore/preview_internal.h"
#include "node/service/restore/topic_requests.h"
#include "node/service/service_audit.h"
#include "proto/native/erased_keys.h"

void preview_refuse(struct restore_preview *p, int error, const char *format, ...)
{
    size_t n = p->response.n_refusals;
    va_list args;

    if (n < PREVIEW_REASONS_MAX) {
        p->response.error = n == 0 ? (uint32_t)error : p->response.error;
        va_start(args, format);
        (void)vsnprintf(p->refusal_texts[n], sizeof p->refusal_texts[n], format, args);
        va_end(args);
        p->refusals[n] = p->refusal_texts[n];
        p->response.refusal = p->refusals[0];
        p->response.refusals = p->refusals;
        p->response.n_refusals++;
    }
}

/* ---- reasons not to start ---- */

static void check_cluster(struct restore_preview *p)
{
    const struct metadata_fsm *m = service_metadata(p->task->service);
    char text[ERRMSG_SIZE];

    if (metadata_fsm_restore_job(m) != NULL) {
        preview_refuse(p, ERR_EXISTS, "%s", restore_job_exists_text(metadata_fsm_restore_job(m)));
    }
    if (p->spec.open_early && p->spec.n_inherited == POINT_ORIGINS_MAX) {
        preview_refuse(p, ERR_REFUSED, RESTORE_ORIGINS_TEXT);
    }
    if (metadata_fsm_require(m, p->saved.point->cluster_version, "restores of this backup", text) != 0) {
        preview_refuse(p, ERR_VERSION, "%s", text);
    }
    if (p->tiered != NULL && cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL)[0] == '\0') {
        preview_refuse(
            p, ERR_REFUSED,
            "topic \"%s\" uses tiered storage, and this cluster has no bucket to copy its segments to: set one with "
            "\"cairn config alter bucket.url=URL\"",
            p->tiered);
    }
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (restore_is_whole(&p->spec) && strcmp(t->name, METADATA_AUDIT_TOPIC) != 0) {
            preview_refuse(
                p, ERR_EXISTS,
                "a whole backup can only be restored into a cluster without topics, and this one has \"%s\": "
                "use a new cluster, or choose topics with --topic",
                t->name);
            return; /* so the names of single topics do not matter */
        }
    }
    for (size_t i = 0; i < p->response.n_topics; i++) {
        const char *name = p->response.topics[i]->name;
        const struct metadata_topic *there = metadata_fsm_topic_like(m, name);
        char why[ERRMSG_SIZE];
        if (mirror_check_new_name(m, name, false, why) != 0) {
            preview_refuse(p, there != NULL ? ERR_TOPIC_EXISTS : ERR_REFUSED,
                           "%s; or restore under another name with --as", why);
        } else if (there != NULL) {
            preview_refuse(
                p, ERR_TOPIC_EXISTS,
                "topic \"%s\" exists: stop its clients, which may create it again, and delete it first, or restore "
                "under another name with --as",
                there->name);
        } else if (service_audit_owns(name) || strcmp(name, OFFSETS_TOPIC_NAME) == 0) {
            preview_refuse(p, ERR_INVALID_TOPIC, "\"%s\" is an internal topic: restore under another name with --as",
                           name);
        }
    }
}

static void refuse_for_key(struct task *t, const char *reason)
{
    preview_refuse(t->state, ERR_REFUSED, "%s", reason);
}

static void check_keys(struct restore_preview *p)
{
    const char *warning = restore_plaintext_warning(p->task->service, &p->saved, &p->spec);
    char text[RESTORE_TEXT_SIZE];

    restore_check_keys(p->task, &p->saved, &p->spec, p->keys, text, refuse_for_key);
    if (text[0] != '\0') {
        restore_warn(&p->notes, &p->response, "%s", text);
    }
    if (warning != NULL) {
        restore_warn(&p->notes, &p->response, "%s", warning);
    }
}

static void check_field_keys(struct restore_preview *p)
{
    char text[RESTORE_TEXT_SIZE];

    if (restore_field_keys_conflict(p->task->service, &p->saved, &p->spec, text)) {
        preview_refuse(p, ERR_EXISTS, "%s", text);
    }
}

static void check_protection(struct restore_preview *p)
{
    char text[RESTORE_TEXT_SIZE];

    if (!restore_is_whole(&p->spec) && restore_exposes_topics(p->task->service, &p->spec, text)) {
        preview_refuse(p, ERR_REFUSED, "%s", text);
    }
}

/* The ACLs in this cluster's own backup are out of date. Those of another cluster matter where ACLs are enforced. */
static void check_denials(struct restore_preview *p)
{
    const struct service *s = p->task->service;
    const char *name = p->spec.new_name;
    char text[ERRMSG_SIZE];

    if (name[0] == '\0') {
        return;
    }
    bool heeds_source = !restore_is_from_here(s, &p->spec) && (security_protection(s) & PROTECTION_SOME_ACLS) != 0;
    if (topic_loses_denial(s, metadata_fsm_access(service_metadata(s)), p->spec.topics[0], name, text) ||
        (heeds_source &&
         topic_loses_denial(s, metadata_fsm_access(p->saved.metadata), p->spec.topics[0], name, text))) {
        preview_refuse(p, ERR_REFUSED, "%s", text);
    }
}

static void check_gaps(struct restore_preview *p)
{
    const struct point_expiry *expiry = &p->saved.point->expiry;
    char earlier[POINT_TIME_SIZE + 96] = "";
    char time[POINT_TIME_SIZE];

    if (p->n_gaps == 0 || p->request->allow_partial || p->request->skips_damaged) {
        return;
    }
    if (expiry->complete.name.kind != OBJECT_NONE) {
        (void)snprintf(earlier, sizeof earlier, ", or use the last complete point, from %s, with --point %llu",
                       point_time_format(expiry->complete_ms, time), (unsigned long long)expiry->complete.name.point);
    }
    preview_refuse(p, ERR_REFUSED,
                   "the restore point is incomplete: %s/%u is %s (%zu %s in all). Add --allow-partial to accept that "
                   "transactions may be torn and offsets may not match%s",
                   p->response.gaps[0]->topic, p->response.gaps[0]->partition,
                   p->response.gaps[0]->time_ms == 0 ? "missing" : "out of date", p->n_gaps,
                   p->n_gaps == 1 ? "partition" : "partitions", earlier);
}

bool preview_has_named_topics(struct restore_preview *p)
{
    char time[POINT_TIME_SIZE];

    for (size_t i = 0; i < p->spec.n_topics; i++) {
        const struct metadata_topic *t = metadata_fsm_topic_named(p->saved.metadata, p->spec.topics[i]);
        if (t == NULL || !restore_saved_has(&p->saved, t)) {
            const char *why = t == NULL ? "did not exist" : "was not backed up (backup.enable=false)";
            if (t == NULL ? p->saved.damaged[0].kind != OBJECT_NONE : restore_saved_dropped(&p->saved, t)) {
                why = "cannot be found, because the backup of the metadata is damaged";
            }
            preview_refuse(p, ERR_NOT_FOUND, "topic \"%.249s\" %s at %s; --time chooses another restore point",
                           p->spec.topics[i], why, point_time_format(p->saved.point->time_ms, time));
        }
    }
    for (size_t i = 0; i < p->spec.n_excluded; i++) {
        if (metadata_fsm_topic_named(p->saved.metadata, p->spec.excluded[i]) == NULL) {
            preview_refuse(p, ERR_NOT_FOUND, "topic \"%.249s\" cannot be excluded, because it did not exist at %s",
                           p->spec.excluded[i], point_time_format(p->saved.point->time_ms, time));
        }
    }
    p->done = p->response.error != 0;
    return !p->done;
}

/* ---- warnings ---- */

static void warn_about_damage(struct restore_preview *p, const struct restore_forecast *forecast)
{
    if (forecast->error == 0 && forecast->text[0] != '\0') {
        restore_warn(&p->notes, &p->response, "the backup is damaged, so records may be lost: %s", forecast->text);
    }
    if (forecast->given_up[0] != '\0') {
        restore_warn(&p->notes, &p->response,
                     "records are lost: %s. If the point is from before that, the loss must be accepted again",
                     forecast->given_up);
    }
    if (forecast->chain_damage[0] != '\0') {
        restore_warn(&p->notes, &p->response,
                     "an older restore point cannot be read, so its packs and earlier ones are found by listing, and "
                     "are checked only by their own %s: %s",
                     p->spec.refuses_plaintext ? "HMACs" : "checksums", forecast->chain_damage);
    }
}

/* Whether the restore points after a request must have its keys, unless the partitions still have them. */
static bool is_still_backed_up(const struct metadata_fsm *own, const struct metadata_topic *saved)
{
    const struct metadata_partition *first = metadata_fsm_partition_of_group(own, saved->partitions[0].group);

    return first != NULL && cluster_config_text(own, CLUSTER_CONFIG_BUCKET_URL)[0] != '\0' &&
           strcmp(metadata_topic_config(first->topic, "backup.enable"), "false") != 0;
}

/* False: @t needs no warning. Only the restore itself searches the later points, so some requests remain in doubt. */
static bool describe_unapplied(struct restore_preview *p, const struct metadata_topic *t,
                               char text[ERASED_KEYS_TEXT_SIZE])
{
    const struct metadata_fsm *own = service_metadata(p->task->service);
    bool is_own = restore_is_from_here(p->task->service, &p->spec);
    const char *name = restore_name(&p->spec, t);
    const struct topic_request *r = NULL;
    struct topic_requests q;

    if (topic_requests_open(&q, NULL, &p->saved, t) == 0 && topic_requests_add(&q, own, is_own) == 0) {
        r = topic_requests_first(&q, true);
        r = r != NULL || !is_own || is_still_backed_up(own, t) ? r : topic_requests_first(&q, false);
    }
    if (r != NULL) {
        (void)snprintf(text, ERASED_KEYS_TEXT_SIZE,
                       "restored topic %.249s may have erased records, because the restore %s apply request %" PRIu64,
                       name, r->kind == REQUEST_FOREIGN ? "cannot" : "may be unable to", r->result.request);
    }
    bool found = r != NULL || erased_keys_unapplied(name, t->erased_keys, text);
    topic_requests_close(&q);
    return found;
}

static void warn_about_unapplied_erasures(struct restore_preview *p)
{
    char first[ERASED_KEYS_TEXT_SIZE];
    char other[ERASED_KEYS_TEXT_SIZE];
    size_t n = 0;

    list_for_each (pos, metadata_fsm_topics(p->saved.metadata)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        n += restore_selects(&p->saved, &p->spec, t) && describe_unapplied(p, t, n == 0 ? first : other);
    }
    if (n > 0 && p->response.n_warnings < RESTORE_WARNINGS_MAX) {
        (void)snprintf(other, sizeof other, " (%zu topics in all)", n);
        restore_warn(&p->notes, &p->response, "the %s%s. The restore will name each request that you must repeat",
                     first, n > 1 ? other : "");
    }
}

/* The forecast is an estimate, and space can be added in time. So it stops only a dry run. */
static void foresee(struct restore_preview *p, int error, const char *text)
{
    if (error != 0 && preview_is_dry_run(p)) {
        preview_refuse(p, error == ERR_FORBIDDEN ? ERR_REFUSED : error, "%s", text);
    } else if (error != 0) {
        restore_warn(&p->notes, &p->response, "the restore will probably fail: %s", text);
    }
}

void preview_check_plan(struct restore_preview *p, const struct restore_forecast *forecast)
{
    restore_note_omitted(p->task->service, &p->spec, &p->notes, &p->response);
    check_cluster(p);
    check_keys(p);
    check_gaps(p);
    check_field_keys(p);
    check_protection(p);
    check_denials(p);
    warn_about_damage(p, forecast);
    restore_note_left_out(p->task->service, &p->saved, &p->spec, &p->notes, &p->response);
    if (p->spec.topic_count == 0) {
        restore_warn(&p->notes, &p->response, "no topic is restored: check --from, --cluster and --time");
    }
    foresee(p, forecast->space.error, forecast->space.text);
    foresee(p, forecast->schemas.error, forecast->schemas.text);
    foresee(p, forecast->error, forecast->text);
    if (preview_is_dry_run(p)) {
        warn_about_unapplied_erasures(p);
    }
}
