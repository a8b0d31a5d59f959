/* cairn-sim --backup, beside any other kind of run: the cluster is backed up to a bucket that fails in many ways.
 * Points follow each other quickly, and expire within seconds. */
#ifndef CAIRN_SIM_FLEET_BACKUP_H
#define CAIRN_SIM_FLEET_BACKUP_H

#include "tests/sim/fleet/drill.h"
#include "tests/sim/fleet/fleet_internal.h"
#include "tests/sim/fleet/fleet_tier.h"
#include "tests/sim/oracle/oracle_backup.h"

#define FLEET_BACKUP_CONFIGS 10

struct fleet_backup {
    struct fleet *fleet;
    struct sim_rng rng;
    struct oracle_backup oracle;
    struct drill_points drill;
    struct fleet_tier tier; /* with --tier */
    bool healed;            /* the bucket has no more faults */
    bool on;                /* whether points are to be taken */
    bool paused;            /* no points are taken for now, but the bucket stays */
    bool over;
    bool dense;
    bool has_chosen_encryption;
    size_t key;        /* of oracle_keyring(), if the backup is encrypted: the one that is to be bucket.key */
    uint64_t keyless;  /* a bit for each node whose keyring is empty now */
    uint64_t fault_ns; /* when the bucket's faults change next */
    char values[FLEET_BACKUP_CONFIGS][32];
    struct fleet_proposer {
        struct cluster_proposal proposal;
        struct fleet_backup *backup;
        const struct fleet_node *node;
        uint64_t life_ns; /* begun_ns of the node's life in which the proposal is under way; UINT64_MAX: none is */
    } proposers[ORACLE_NODES_MAX];
};

#endif
