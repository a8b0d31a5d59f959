/* A run is a kind of cluster and some rows of features.def. fleet_driver.c takes them all through the same phases. */
#ifndef CAIRN_SIM_FLEET_FEATURES_H
#define CAIRN_SIM_FLEET_FEATURES_H

#include "tests/sim/fleet/fleet_internal.h"

typedef void (*fleet_phase)(struct fleet *c);

/* Each hook may be NULL. From @start to @verify they may let time pass, and the clients of all features go on
 * meanwhile. In a mix, only the driver may set workload.stop. */
struct fleet_feature {
    fleet_phase configure; /* changes c->config and c->workload; no node runs yet */
    fleet_phase start;     /* starts its clients */
    fleet_phase strike;    /* causes its own faults */
    fleet_phase heal;      /* the faults are over: awaits progress */
    fleet_phase stop;      /* ends the workload */
    fleet_phase verify;
    fleet_phase free;     /* all nodes are down */
    const char *readable; /* a topic that it writes and never deletes, for "readers"; NULL: none */
    /* Where it is active, for counting pairs: in the @topics with these names (separated by commas), or where @acts_on
     * says so. With neither, on every partition. */
    const char *topics;
    bool (*acts_on)(const struct fleet *c, const struct metadata_partition *p);
};

#define FEATURE(name, role, help) extern const struct fleet_feature feature_##name;
#include "tests/sim/fleet/features.def"

/* Its hooks run before those of the features, and its stop and verify after theirs. */
struct fleet_cluster {
    void (*draw)(struct fleet *c, struct sim_params *sim); /* c->n, c->config, c->workload and the world */
    struct fleet_feature hooks;
};

extern const struct fleet_cluster cluster_random;  /* fleet.c */
extern const struct fleet_cluster cluster_short;   /* fleet_bank.c */
extern const struct fleet_cluster cluster_partial; /* fleet_partial.c */
extern const struct fleet_feature fleet_mixed;     /* fleet_topics.c: what every mix has beside its features */
/* It has no row, because a new row changes what every seed of --mix draws. */
extern const struct fleet_feature fleet_background;
unsigned fleet_background_nodes(const struct fleet *c); /* how many it needs; 0: any number */

void fleet_each_readable_topic(struct fleet *c, void (*visit)(struct fleet *c, const char *topic));
/* Note which features are active on which partitions now. */
void fleet_note_pairs(struct fleet *c, const struct metadata_fsm *m);

#endif
