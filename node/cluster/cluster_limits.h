/* Every limit of node/cluster, with its unit. */
#ifndef CAIRN_CLUSTER_LIMITS_H
#define CAIRN_CLUSTER_LIMITS_H

#define CLUSTER_TICK_MS 100
#define CLUSTER_ALIVE_MS 3000            /* a peer counts as alive for this long after it was last heard from */
#define CLUSTER_CLOCK_TOLERANCE_MS 10000 /* clocks that differ by less agree */
#define CLUSTER_CLOCK_OFF_MS 3000        /* a clock is off for so long before the log says so */
#define CLUSTER_CLOCK_TELL_MS 60000      /* and this often again */
#define CLUSTER_MISSED_MS 1000           /* how often peers are told which nodes are not heard */
#define CLUSTER_LINK_CUT_MS 4000         /* a link is cut when peers have reported it for so long, */
#define CLUSTER_LINK_CUT_GAP_MS 1500     /* without such a pause: two short breaks must not count as one */
#define CLUSTER_NOTE_MS 1000             /* how often a node notes how far its peers' metadata is */
#define CLUSTER_FENCE_MS 7000            /* it is fenced if it lacks a change of access for so long after such a note, */
#define CLUSTER_BEHIND_MS 10000          /* and behind if it lacks any change for so long. */
#define CLUSTER_OUTDATED_FAULT_MS 8000   /* After so much longer, a sick metadata leader cannot be the cause (I5) */
#define CLUSTER_RECOVERY_MS 30000        /* after a fault has ended, a node gets no leadership back for so long, */
#define CLUSTER_RECOVERY_MAX_MS 600000   /* and twice as long after each relapse within this time, up to this time */
#define CLUSTER_GUESTS_MAX 128           /* nodes that may be joining at the same time, before they are registered */
#define CLUSTER_GUEST_MS 60000           /* how long they are remembered */
#define CLUSTER_STARTS_RETRY_MS 10000    /* the disk had no room for the file of known starts */
#define CLUSTER_PROGRESS_MS 1000         /* how often that file is written while the logs of peers grow */
#define CLUSTER_PROBATION_MS 600000      /* after its bootstrap, a call from another cluster stops a node for so long */
#define CLUSTER_LISTEN_MS 1200           /* a lone seed waits so long for such calls; members redial within a second */
#define CLUSTER_MISMATCH_MS 10000        /* a mismatch of clusters counts as present for so long after it was seen */
#define CLUSTER_FORM_TELL_MS 500         /* how often an unformed node repeats its state to the other seeds */
#define CLUSTER_FORM_LOG_MS 10000        /* how often it logs what it waits for */
#define CLUSTER_JOIN_TIMEOUT_MS 5000
#define CLUSTER_JOIN_RETRY_MS 500
#define CLUSTER_JOINS_MAX 16   /* joins served at the same time */
#define CLUSTER_CALLS_MAX 1024 /* proposals and barriers under way, from this node and from peers */
#define CLUSTER_CALL_RETRY_MS 100
#define CLUSTER_SPREAD_TIMEOUT_MS 2000         /* longest wait until the other nodes have applied a command */
#define CLUSTER_ENFORCE_TIMEOUT_MS 1000        /* longest wait until the shards of a node have applied a change */
#define CLUSTER_CALL_TIMEOUT_MS 10000          /* if the caller gave no time limit */
#define CLUSTER_METADATA_RETRY_MS 500          /* how often founding, registering and confirming are tried */
#define CLUSTER_COMMAND_MAX_BYTES (900u << 10) /* per encoded command; it must fit in a frame's message */
#define CLUSTER_LEADERS_MAX (1u << 20)         /* groups whose leader is remembered */
#define CLUSTER_FULL_EXCEPTIONS_MAX 4096       /* per message */
#define CLUSTER_HINTS_MAX 2000                 /* per message */
/* how often all leaders are announced again, because messages may have been lost */
#define CLUSTER_LEADERS_ALL_MS 60000
#define CLUSTER_LOG_ENDS_MAX 1000      /* partitions per message to one node */
#define CLUSTER_LOG_ENDS_AT_ONCE 8     /* partitions of a message that are looked up at the same time */
#define CLUSTER_LOG_ENDS_SERVED_MAX 256 /* messages of peers, two of each, that are served at once; more get no answer */
#define CLUSTER_LOG_ENDS_TIMEOUT_MS 3000
#define CLUSTER_ASK_MAX_BYTES (8u << 20)     /* of a question or an answer; half of what a link queues */
#define CLUSTER_ASK_TIMEOUT_MS 5000 /* questions between nodes */

#endif
