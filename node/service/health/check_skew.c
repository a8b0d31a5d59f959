/* Topics of which one partition gets far more than its share of the traffic. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/health/service_check.h"
#include "node/service/service_internal.h"
#include "proto/native/native.pb-c.h"

#define HOT_FACTOR 2.5 /* times the mean, ... */
#define HOT_SHARE 0.9  /* ... or this much of a topic that has too few partitions for that */
/* What the partition must have got lately. Producers fill one partition after the other with records that have no key,
 * so without heavy keys it takes much more. */
#define KEYED_RECORDS_MIN 5000
#define BYTES_MIN (64u << 20)
#define KEYED_SHARE 0.5 /* of the partition: its heaviest keys explain the skew */

static bool is_measurable(const struct service *s, const struct metadata_topic *t)
{
    bool measurable = t->n_partitions > 1 && strncmp(t->name, "__", 2) != 0;

    for (uint32_t i = 0; measurable && i < t->n_partitions; i++) {
        uint32_t leader = service_leader_of(s, t->partitions[i].group, NULL);
        measurable = leader != 0 && service_node_presumed_alive(s, leader); /* a check must not wait for a dead node */
    }
    return measurable;
}

bool check_skew_prepare(const struct service *s, struct cluster_log_ends *ask)
{
    const struct metadata_fsm *m = service_metadata(s);

    ask->traffic = true;
    ask->ends = calloc(metadata_fsm_partition_count(m) + 1, sizeof *ask->ends);
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        uint32_t n = ask->ends != NULL && is_measurable(s, t) ? t->n_partitions : 0;
        for (uint32_t i = 0; i < n; i++) {
            ask->ends[ask->n++] = (struct cluster_log_end){.group = t->partitions[i].group, .offset = INT64_MAX};
        }
    }
    return ask->n > 0;
}

static void report(struct check *c, const struct metadata_partition *p, const Cairn__Native__PartitionTraffic *hot,
                   double share, bool keyed)
{
    const struct metadata_topic *t = p->topic;
    char cause[ERRMSG_SIZE] = "";
    char fix[2 * ERRMSG_SIZE];

    if (keyed) { /* findings go into support bundles, so only "cairn topic describe" shows the key */
        snprintf(cause, sizeof cause, "; %.0f %% of that has one key", 100.0 * hot->keys[0]->share);
    }
    snprintf(fix, sizeof fix, "%s: cairn topic describe %s",
             keyed ? "produce with a key that has more values" : "check how producers choose partitions", t->name);
    check_concerns(check_add(c, CHECK_NOTE, "partition_skew", fix,
                             "Topic \"%s\" is skewed: partition %u of its %u gets %.0f %% of the bytes%s", t->name,
                             p->partition, t->n_partitions, 100 * share, cause),
                   p);
}

/* @ends: of all partitions of @t. */
static void check_topic(struct check *c, const struct metadata_topic *t, const struct cluster_log_end *ends)
{
    const Cairn__Native__PartitionTraffic *hot;
    uint32_t hottest = 0;
    double keyed_share = 0;
    double total = 0;
    double share;
    bool keyed;

    for (uint32_t i = 0; i < t->n_partitions; i++) {
        if (ends[i].group != t->partitions[i].group || ends[i].traffic == NULL) {
            return;
        }
        total += (double)ends[i].traffic->bytes_in_per_s;
        hottest = ends[i].traffic->bytes_in_per_s > ends[hottest].traffic->bytes_in_per_s ? i : hottest;
    }
    hot = ends[hottest].traffic;
    for (size_t i = 0; i < hot->n_keys; i++) {
        keyed_share += hot->keys[i]->share;
    }
    keyed = keyed_share >= KEYED_SHARE;
    share = total > 0 ? (double)hot->bytes_in_per_s / total : 0;
    if (share >= MIN(HOT_FACTOR / t->n_partitions, HOT_SHARE) &&
        (hot->bytes >= BYTES_MIN || (keyed && hot->records >= KEYED_RECORDS_MIN))) {
        report(c, &t->partitions[hottest], hot, share, keyed);
    }
}

void check_skew(struct check *c)
{
    const struct cluster_log_ends *asked = &c->survey->traffic;

    for (uint32_t i = 0; i < asked->n; i++) {
        const struct metadata_partition *p =
            metadata_fsm_partition_of_group(service_metadata(c->service), asked->ends[i].group);
        if (p != NULL && p->partition == 0 && p->topic->n_partitions <= asked->n - i) {
            check_topic(c, p->topic, &asked->ends[i]);
        }
    }
}
