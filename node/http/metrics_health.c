/* The metrics that wake somebody, and those of moves. A node counts the partitions that it leads, so the sum over all
 * nodes is the cluster's number. */
#include <stdlib.h>
#include <string.h>

#include "node/http/metrics.h"
#include "node/service/balance/service_balance.h"
#include "node/service/health/check_limits.h"
#include "node/service/service_joined.h"
#include "node/service/service_view.h"

struct totals {
    int64_t under_replicated;
    int64_t at_risk;
    int64_t moves[SURVEY_MOVES];
    int64_t stalled;
    int64_t left_bytes;
};

static void partition_families(struct metrics *m, bool leads_metadata)
{
    struct metrics_text *t = &m->text;
    struct survey_partition part;
    struct totals sum = {0};

    metadata_for_each_partition (p, service_metadata(m->service)) {
        survey_partition(&m->survey, p, &part);
        if (part.size != NULL || (leads_metadata && service_leader_of(m->service, p->group, NULL) == 0)) {
            sum.under_replicated += part.under_replicated;
            sum.at_risk += part.at_risk;
            sum.moves[part.move]++;
            sum.stalled += part.move >= SURVEY_MOVE_STALLED;
            sum.left_bytes += (int64_t)part.left_bytes;
        }
    }
    metrics_value(t, "cairn_partitions_at_risk", METRICS_GAUGE,
                  "Partitions led here that lack replicas, so that the next failure stops them.", sum.at_risk);
    metrics_value(t, "cairn_partitions_under_replicated", METRICS_GAUGE,
                  "Partitions led here with a replica that is down or behind.", sum.under_replicated);
    metrics_value(t, "cairn_moves_stalled", METRICS_GAUGE, "Moves of partitions led here that get no further.",
                  sum.stalled);
    metrics_family(t, "cairn_moves", METRICS_GAUGE, "Moves of partitions led here, by their state.");
    for (enum survey_move state = SURVEY_MOVE_QUEUED; state < SURVEY_MOVES; state++) {
        metrics_sample(t, "cairn_moves", &(struct metrics_label){"state", survey_move_words[state]}, 1,
                       sum.moves[state]);
    }
    metrics_value(t, "cairn_moves_left_bytes", METRICS_GAUGE, "What this node still has to send to new replicas.",
                  sum.left_bytes);
    metrics_value(t, "cairn_copy_throttle_bytes_per_second", METRICS_GAUGE,
                  "Limit of this node's bulk copies; 0: none.", (int64_t)m->survey.throttle_bytes_per_s);
}

static void finding_family(struct metrics *m, bool whole)
{
    static const char *const severities[] = {
        [CHECK_NOTE] = "note", [CHECK_WARNING] = "warning", [CHECK_ERROR] = "error"};
    struct check *c = malloc(sizeof *c);

    if (c == NULL) {
        return;
    }
    service_check(&m->survey, whole, c);
    metrics_family(
        &m->text, "cairn_check_finding", METRICS_GAUGE,
        "1 for each kind of finding of cairn cluster check. The metadata leader has those about the whole cluster; "
        "while there is none, every node has them.");
    for (const struct check_finding *f = c->findings; f < c->findings + c->n; f++) {
        const struct metrics_label labels[] = {{"severity", severities[f->severity]}, {"code", f->code}};
        const struct check_finding *first = c->findings;
        while (first->severity != f->severity || strcmp(first->code, f->code) != 0) {
            first++;
        }
        if (first == f) {
            metrics_sample(&m->text, "cairn_check_finding", labels, 2, 1);
        }
    }
    free(c);
}

static void limit_samples(struct metrics_text *t, const char *name, const struct limit_report *report, bool max)
{
    for (enum limit_kind kind = 0; kind < LIMIT_KINDS; kind++) {
        const struct limit_use *use = &report->uses[kind];
        if (use->max != 0) {
            metrics_sample(t, name, &(struct metrics_label){"limit", limit_name(kind)}, 1,
                           (int64_t)(max ? use->max : use->used));
        }
    }
}

static void limit_families(struct metrics *m)
{
    struct limit_report report;

    limits_measure(&m->survey, &report);
    metrics_family(&m->text, "cairn_limit_used", METRICS_GAUGE,
                   "Use of a limit by the cluster, this node, or the fullest partition or group led here.");
    limit_samples(&m->text, "cairn_limit_used", &report, false);
    metrics_family(&m->text, "cairn_limit_max", METRICS_GAUGE, "The limit that belongs to cairn_limit_used.");
    limit_samples(&m->text, "cairn_limit_max", &report, true);
}

void metrics_health(struct metrics *m)
{
    const struct metadata_fsm *metadata = service_metadata(m->service);
    bool leads_metadata = service_controller(m->service, NULL) == service_self(m->service);
    struct metrics_text *t = &m->text;
    uint32_t missing = 0;

    for (uint32_t i = 0; i < metadata_fsm_nodes(metadata); i++) {
        missing += !service_node_presumed_alive(m->service, metadata_fsm_node_at(metadata, i)->node);
    }
    metrics_value(t, "cairn_nodes", METRICS_GAUGE, "Nodes of the cluster.", metadata_fsm_nodes(metadata));
    metrics_value(t, "cairn_nodes_missing", METRICS_GAUGE, "Nodes of the cluster that this node does not hear.",
                  missing);
    metrics_value(t, "cairn_cluster_version", METRICS_GAUGE, "The version of the commands and formats in use.",
                  metadata_fsm_version(metadata));
    metrics_value(t, "cairn_upgrade_not_finalized", METRICS_GAUGE,
                  "1 if all nodes know a newer cluster version than the one in use.",
                  metadata_fsm_version(metadata) < metadata_fsm_version_possible(metadata));
    metrics_value(t, "cairn_node_loss_missing_bytes", METRICS_GAUGE,
                  "The most room that self-healing would lack after the loss of one node. 0 except on the metadata "
                  "leader.",
                  service_balance_headroom(m->service).missing_bytes);
    partition_families(m, leads_metadata);
    limit_families(m);
    /* Without a metadata leader, no other node would report on the cluster. */
    m->survey.stale = service_has_joined(m->service) && service_controller(m->service, NULL) == 0;
    finding_family(m, leads_metadata || m->survey.stale);
}
