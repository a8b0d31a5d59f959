#include "node/service/admin/service_upgrade.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/fsm/cluster_features.h"
#include "node/service/service_internal.h"
#include "proto/native/upgrade.h"

/* Nobody has chosen the default retention. Records that it would delete so soon count as deleted by the upgrade. */
#define DEFAULT_RETENTION_NOTICE_MS (INT64_C(24) * 3600 * 1000)

static void finish(struct service_upgrade *u, int error, const char *text)
{
    const struct metadata_fsm *m = service_metadata(u->service);
    u->error = error;
    snprintf(u->text, sizeof u->text, "%s", text);
    u->version = metadata_fsm_version(m);
    u->possible = metadata_fsm_version_possible(m);
    u->done(u);
}

static void raised(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service_upgrade *u = container_of(proposal, struct service_upgrade, proposal);
    finish(u, error, reply != NULL ? reply->text : "");
}

static void raise_version(struct service_upgrade *u)
{
    u->proposal.done = raised;
    u->proposal.timeout_ms = u->timeout_ms;
    control_finalize(service_cluster(u->service), &u->proposal);
}

/* ---- what would be deleted --------------------------------------------------------------------------------------- */

static bool finalizing_reaches(const struct metadata_fsm *m, uint32_t version)
{
    return metadata_fsm_version(m) < version && version <= metadata_fsm_version_possible(m);
}

static bool starts_retention(const struct metadata_fsm *m, const struct metadata_topic *t)
{
    return finalizing_reaches(m, METADATA_RULES_VERSION) && (t->rules.retention_ms >= 0 || t->rules.retention_bytes >= 0);
}

static bool starts_compaction(const struct metadata_fsm *m, const struct metadata_topic *t)
{
    return finalizing_reaches(m, COMPACTION_METADATA_VERSION) && t->rules.compacts;
}

/* Adds the partition to the last of u->topics, or to a new one in @rows. */
static void count_partition(struct service_upgrade *u, Cairn__Native__UpgradeTopic *rows,
                            const struct cluster_log_end *end)
{
    const struct metadata_fsm *m = service_metadata(u->service);
    const struct metadata_partition *p = metadata_fsm_partition_of_group(m, end->group);
    bool known = end->error == 0 && metadata_fsm_version_possible(m) >= UPGRADE_PREVIEW_VERSION;
    int64_t records = end->high_watermark - end->log_start;
    Cairn__Native__UpgradeTopic *row;

    if (p == NULL || (known && records == 0)) {
        return;
    }
    if (u->n_topics == 0 || rows[u->n_topics - 1].topic != p->topic->name) {
        row = &rows[u->n_topics];
        cairn__native__upgrade_topic__init(row);
        row->topic = (char *)(uintptr_t)p->topic->name;
        row->retention_ms = p->topic->rules.retention_ms;
        row->retention_bytes = p->topic->rules.retention_bytes;
        u->topics[u->n_topics++] = row;
    }
    row = &rows[u->n_topics - 1];
    if (!known) {
        row->unknown_partitions++;
        return;
    }
    row->expired_records += (uint64_t)end->expired_records;
    if (starts_compaction(m, p->topic)) {
        row->compactable_records += (uint64_t)(records - end->expired_records);
    }
}

/* Returns 0 if nothing would be deleted. Otherwise the error, with its @text. */
static int check_nothing_deleted(const struct service_upgrade *u, char *text)
{
    const char *unknown = NULL;

    for (size_t i = 0; i < u->n_topics; i++) {
        const Cairn__Native__UpgradeTopic *row = u->topics[i];
        if (row->expired_records + row->compactable_records > 0) {
            snprintf(text, ERRMSG_SIZE,
                     "retention or compaction would delete records; with the command of release 0.2.0 or later, run "
                     "\"cairn cluster upgrade --finalize --dry-run\"");
            return ERR_REFUSED;
        }
        if (row->unknown_partitions > 0) {
            unknown = row->topic;
        }
    }
    if (unknown != NULL) {
        snprintf(text, ERRMSG_SIZE,
                 "records of topic \"%.40s\" might be deleted: a partition has no leader, or a node is not upgraded",
                 unknown);
        return ERR_LEADER_NOT_READY;
    }
    return 0;
}

static void leaders_answered(struct cluster_log_ends *ends)
{
    struct service_upgrade *u = container_of(ends, struct service_upgrade, ends);
    Cairn__Native__UpgradeTopic *rows = calloc(ends->n + 1, sizeof *rows);
    Cairn__Native__UpgradeTopic **topics = calloc(ends->n + 1, sizeof *topics);
    char text[ERRMSG_SIZE] = "";
    int error = rows == NULL || topics == NULL ? ERR_NOMEM : 0;

    u->topics = topics;
    for (uint32_t i = 0; error == 0 && i < ends->n; i++) {
        count_partition(u, rows, &ends->ends[i]);
    }
    free(ends->ends);
    if (error == 0 && u->finalize) {
        error = check_nothing_deleted(u, text);
    }
    if (error == 0 && u->finalize) {
        u->topics = NULL;
        u->n_topics = 0;
        raise_version(u);
    } else {
        finish(u, error, text);
    }
    free(topics);
    free(rows);
}

static void ask_leaders(struct service_upgrade *u)
{
    struct service *s = u->service;
    const struct metadata_fsm *m = service_metadata(s);
    int64_t now_ms = env_wall_ms(s->env) - service_clock_off_ms(s, service_self(s));

    u->ends.ends = calloc(metadata_fsm_partition_count(m) + 1, sizeof u->ends.ends[0]);
    if (u->ends.ends == NULL) {
        finish(u, ERR_NOMEM, "");
        return;
    }
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        struct cluster_log_end end = {.offset = INT64_MAX};

        if (starts_retention(m, t)) {
            /* Old records that were appended just now stay for RETENTION_STAY_MS, but they count too. */
            bool by_default = metadata_topic_config_set(t, "retention.ms") == NULL;
            end.preview.limits = (struct retention_limits){t->rules.retention_ms, t->rules.retention_bytes};
            end.preview.at_ms = now_ms + (by_default ? DEFAULT_RETENTION_NOTICE_MS : 2 * RETENTION_STAY_MS);
        } else if (!starts_compaction(m, t)) {
            continue;
        }
        for (uint32_t i = 0; i < t->n_partitions; i++) {
            end.group = t->partitions[i].group;
            u->ends.ends[u->ends.n++] = end;
        }
    }
    u->ends.done = leaders_answered;
    cluster_log_ends(service_cluster(s), &u->ends);
}

static void current(struct cluster_barrier *barrier, int error)
{
    struct service_upgrade *u = container_of(barrier, struct service_upgrade, barrier);
    const struct metadata_fsm *m = service_metadata(u->service);

    if (error != 0 || !(u->finalize || u->preview) || metadata_fsm_version(m) >= metadata_fsm_version_possible(m)) {
        finish(u, error, "");
    } else if (u->finalize && u->allow_deletion) {
        raise_version(u);
    } else {
        ask_leaders(u);
    }
}

void service_upgrade(struct service *s, const struct service_context *ctx, struct service_upgrade *u)
{
    service_enter(ctx);
    u->service = s;
    u->proposal.user = ctx->who->principal;
    u->barrier.done = current;
    u->barrier.timeout_ms = u->timeout_ms;
    cluster_barrier(service_cluster(s), &u->barrier);
}
