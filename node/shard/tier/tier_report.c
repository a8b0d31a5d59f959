#include "node/shard/tier/tier_report.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_lag.h"
#include "node/shard/partition/partition_tiered.h"
#include "node/shard/tier/tier.h"
#include "node/shard/tier/tier_keys.h"

#define OFFSETS_NAMED 16 /* partitions of a node. Each is a finding of its own, and must not crowd out the others */

static bool is_tiered(const struct partition *p)
{
    return p->settings.tier.enabled || partition_fsm_tier(p->fsm)->n > 0;
}

void tier_describe(const struct partition *p, struct partition_size *size)
{
    struct tier_status status;

    if (!is_tiered(p)) {
        return;
    }
    tier_status(p, &status);
    int64_t since_ms = status.usage.lag_since_ms;
    size->tier = (struct tier_figures){
        .tiered = true,
        .local_start = partition_fsm_local_start(p->fsm),
        .stored_end = partition_fsm_stored_end(p->fsm),
        .remote_bytes = status.usage.remote_bytes,
        .total_bytes = status.usage.total_bytes,
        .lag_bytes = status.usage.lag_bytes,
        .lag_ms = since_ms < 0 ? 0 : MAX(0, group_entry_time(p->replica.group) - since_ms),
        .overdue_ms = status.overdue ? MAX(1, status.overdue_ms) : 0,
    };
}

/* The array grows in powers of two. */
static void add_problem(struct tier_report *r, const struct partition *p, enum tier_problem_kind kind, const char *text)
{
    if ((r->n_problems & (r->n_problems - 1)) == 0) {
        struct tier_problem *problems = realloc(r->problems, (2 * r->n_problems + 1) * sizeof *problems);
        if (problems == NULL) {
            return;
        }
        r->problems = problems;
    }
    struct tier_problem *problem = &r->problems[r->n_problems++];
    problem->group = p->replica.id;
    problem->kind = kind;
    snprintf(problem->text, sizeof problem->text, "%s", text);
}

static void find_problems(const struct partition *p, struct tier_report *r, uint32_t *named)
{
    const struct segment_cache *cache = shard_segment_cache(p->replica.shard);
    const char *damage = r->reads.errors == 0 ? NULL : segment_cache_damage(cache, p->replica.id);
    char errmsg[TIER_PROBLEM_SIZE];
    struct tier_status status;

    tier_status(p, &status);
    if (status.overdue) {
        add_problem(r, p, status.error[0] != '\0' ? TIER_UPLOADS_FAIL : TIER_UPLOADS_BEHIND, status.error);
    }
    if (status.refuses) {
        add_problem(r, p, TIER_REFUSES_RECORDS, "");
    }
    if (tier_lacks_key(p, errmsg)) {
        if (p->replica.ready && *named < MAX(1, OFFSETS_NAMED / p->replica.shard->set->count)) {
            tier_keys_append_offsets(p, errmsg, sizeof errmsg);
            (*named)++;
        }
        add_problem(r, p, TIER_LACKS_KEY, errmsg);
    }
    if (damage != NULL) {
        add_problem(r, p, TIER_UNREADABLE, damage);
    }
}

void tier_report(struct shard *shard, struct tier_report *out)
{
    const struct bucket_stats *uploads = tier_upload_stats(shard);
    uint32_t named = 0;

    *out = (struct tier_report){.reads = segment_cache_stats(shard_segment_cache(shard))};
    if (uploads != NULL) {
        out->puts = uploads->requests[BUCKET_PUT];
        out->upload_errors = uploads->errors[BUCKET_PUT] + uploads->errors[BUCKET_GET]; /* footers are read back */
        out->uploaded_bytes = uploads->bytes_written;
    }
    partitions_for_each (p, shard) {
        if (is_tiered(p)) {
            find_problems(p, out, &named);
        }
    }
}
