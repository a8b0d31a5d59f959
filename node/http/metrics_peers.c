/* The links to each peer, and this node's own condition. */
#include <stdio.h>

#include "node/http/metrics.h"
#include "node/service/service_rights.h"
#include "node/service/service_view.h"
#include "raft/transport/quality.h"

struct peer_row {
    uint64_t round_trip_ns;
    uint64_t delivered_bytes;
    uint64_t lost_segments;
    uint32_t stuck;
};

#define PEER_ROW(name, type, unit, field, help) {name, type, unit, offsetof(struct peer_row, field), help}

static const struct metrics_row peer_rows[] = {
    PEER_ROW("cairn_link_round_trip_seconds", METRICS_GAUGE, METRICS_NANOSECONDS_U64, round_trip_ns,
             "Time until a peer answered the last ping."),
    PEER_ROW("cairn_link_delivered_bytes_total", METRICS_COUNTER, METRICS_NUMBER_U64, delivered_bytes,
             "Bytes that a peer has read from the connection that carries this node's records."),
    PEER_ROW("cairn_link_retransmissions_total", METRICS_COUNTER, METRICS_NUMBER_U64, lost_segments,
             "TCP segments with pings and heartbeats for a peer that were lost and sent again."),
    PEER_ROW("cairn_link_stuck", METRICS_GAUGE, METRICS_NUMBER_U32, stuck,
             "1 if a connection to a running peer has lately delivered nothing for 3 s."),
};

static void peer_family(struct metrics *m, const struct metrics_row *family)
{
    const struct metadata_fsm *metadata = service_metadata(m->service);

    metrics_family(&m->text, family->name, family->type, family->help);
    for (uint32_t i = 0; i < metadata_fsm_nodes(metadata); i++) {
        uint32_t node = metadata_fsm_node_at(metadata, i)->node;
        struct transport_quality q = service_peer_quality(m->service, node);
        struct peer_row row = {.round_trip_ns = q.round_trip_ns,
                               .delivered_bytes = q.delivered_bytes,
                               .lost_segments = q.lost_segments,
                               .stuck = q.stalls_out > 0};
        char peer[16];
        if (node != service_self(m->service)) {
            (void)snprintf(peer, sizeof peer, "%u", node);
            metrics_row_sample(&m->text, family, &row, &(struct metrics_label){"peer", peer}, 1);
        }
    }
}

void metrics_peers(struct metrics *m)
{
    for (size_t i = 0; i < sizeof peer_rows / sizeof peer_rows[0]; i++) {
        peer_family(m, &peer_rows[i]);
    }
    metrics_value(&m->text, "cairn_node_degraded", METRICS_GAUGE,
                  "1 while this node gives up leaderships, for a fault of its links, disks, metadata or listeners.",
                  service_has_fault(m->service));
    metrics_value(&m->text, "cairn_node_unreachable", METRICS_GAUGE,
                  "1 while clients cannot connect, because a listener is unreachable or the certificate is not valid.",
                  service_is_unreachable(m->service));
    metrics_value(&m->text, "cairn_node_fenced", METRICS_GAUGE,
                  "1 while this node refuses clients, because it lacks a change of access or a shard is blocked.",
                  service_is_fenced(m->service, NULL));
}
