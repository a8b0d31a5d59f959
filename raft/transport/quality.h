/* How well the links to each peer work, and what the peers report about themselves. Small pings pass on links that
 * lose large packets or are too narrow, so a peer that lives may still be unable to replicate.
 *
 * Times are ticks in which both nodes ran. So a pause or a lack of CPU time on either side accuses no link. */
#ifndef CAIRN_TRANSPORT_QUALITY_H
#define CAIRN_TRANSPORT_QUALITY_H

#include <stdbool.h>
#include <stdint.h>

struct transport;

#define TRANSPORT_STUCK_MS                                                                                             \
    3000                         /* a lane that delivers nothing for so long is stuck, and stalls again after as long  \
                                  */
#define TRANSPORT_CALM_MS 10000  /* a link's stalls are forgotten after so long without one */
#define TRANSPORT_PROBE_MS 2000  /* a probe must reach its rate over this time */
#define TRANSPORT_REPORT_MS 3000 /* a report counts for so long */

/* Part of each ping and pong. Only @degraded means anything to raft/. See PeerClock in cluster.proto. */
struct transport_report {
    bool degraded;
    uint32_t condition;
    uint32_t flush_ms;
    uint64_t revision;
    uint64_t access_index;
};
void transport_set_report(struct transport *t, const struct transport_report *report);
/* NULL: none has come lately. Valid until the end of the turn. */
const struct transport_report *transport_peer_report(const struct transport *t, uint32_t node);

enum transport_probe {
    TRANSPORT_PROBE_NONE, /* also: it was given up, because the peer fell silent, paused the lane or lost it */
    TRANSPORT_PROBE_RUNNING,
    TRANSPORT_PROBE_PASSED,
    TRANSPORT_PROBE_FAILED
};

struct transport_quality {
    bool is_heard;            /* its pings or its answers arrive on the urgent lane; the data lanes may be down */
    bool is_lossy;            /* the urgent lane has lost 5 % of its segments, twice for 10 s */
    bool is_lossless;         /* it has lately lost less than 1 % of its packets */
    bool is_stopped;          /* its port refuses connections, and nothing suggests that a firewall does that */
    bool has_accepted;        /* its port has lately accepted a new connection, so its process exists */
    bool flaps;               /* it has repeatedly been silent for a moment, also lately */
    bool sees_flapping;       /* it reports that of this node */
    uint32_t last_condition;  /* of its last report, however old */
    uint64_t steady_ms;       /* since the last such silence; UINT64_MAX: there was none lately */
    uint32_t stalls_out;      /* of the lanes to the peer; 0: they are not stuck */
    uint32_t stalls_in;       /* of the lanes from the peer, as it reports */
    uint64_t delivered_bytes; /* that the peer has read from the data lane */
    uint64_t lost_segments;   /* of the urgent lane */
    uint64_t round_trip_ns;   /* of the last ping there */
    enum transport_probe probe;
};
struct transport_quality transport_peer_quality(const struct transport *t, uint32_t node); /* unknown peer: zeros */
/* Milliseconds since a node was refused because its release is too old; UINT64_MAX if none ever was. */
uint64_t transport_old_peer_silent_ms(const struct transport *t);

/* Find out whether the data lane to @node can deliver @bytes_per_s. Padding fills what entries leave of that rate, but
 * at most half a second of it waits at a time. False: a probe is running there, or the peer cannot report its result.
 */
bool transport_probe(struct transport *t, uint32_t node, uint64_t bytes_per_s);

#endif
