/* Whole clusters in one process, one thread and virtual time. One seed is exactly one run.
 *
 * A world has machines (`struct sim_node`). Each has clocks and a disk, which survives crashes. While its program
 * runs, it also has loops (`struct env`). The code under test runs on these loops and cannot tell them from real
 * ones.
 *
 * Death. env_fatal(), sim_node_kill() and power cuts end a program: none of its code runs any more. A fatal call
 * leaves the code with longjmp, so local variables of the functions in between are not freed. Then the program's
 * `ended` callback runs once. It frees the memory of the code under test, without waiting for anything (it calls
 * wal_abandon and similar functions). During this callback the environment still exists, but is dead. Closing,
 * stopping and cancelling do no harm, work and messages are ignored, and the disk is read-only (ERR_IO). After it,
 * the world closes everything that the program had open. Messages that were still in a mailbox are dropped with the
 * memory that they point to (leak checkers are told about it). */
#ifndef CAIRN_SIM_WORLD_H
#define CAIRN_SIM_WORLD_H

#include <stdbool.h>
#include <stdint.h>

#include "raft/env/env.h"
#include "tests/sim/world/rng.h"

#define SIM_US 1000ull
#define SIM_MS 1000000ull
#define SIM_S 1000000000ull
#define SIM_NODES_MAX 144
#define SIM_MASK_NODES 64 /* a mask has bits for the first so many nodes */
#define SIM_HOST_MAX 32

struct sim_world;
struct sim_node;

/* How a program ends. */
enum sim_end {
    SIM_END_NONE,
    SIM_END_EXIT,  /* env_loop_stop() of its first loop */
    SIM_END_FATAL, /* env_fatal(); the machine and its page cache stay */
    SIM_END_KILL,  /* like SIGKILL; the machine and its page cache stay */
    SIM_END_POWER  /* the machine is off: unsynced data may be lost, and peers see nothing */
};

/* ---- what can be turned; all may be changed at any time -------------------------------------- */

struct sim_net_knobs {
    uint64_t latency_min_ns;   /* one way */
    uint64_t latency_max_ns;
    uint32_t spike_ppm; /* segments that arrive up to spike_max_ns later, like a lost packet that is sent
                           again */
    uint64_t spike_max_ns;
    uint64_t bytes_per_s;  /* for one direction of one connection */
    uint32_t buffer_bytes; /* for one direction, sender and receiver together */
    uint32_t split_ppm;    /* segments that are cut in two at a random byte */
    uint32_t reset_ppm;    /* when such a segment arrives, the connection is reset and the rest of it is lost */
    uint32_t move_error_ppm; /* detaching or adopting a connection fails */
    uint32_t late_ppm;     /* connections that end with bytes under way, which then arrive up to late_max_ns
                              later. The next connection may have overtaken them by then */
    uint64_t late_max_ns;
    uint64_t stall_timeout_ns; /* if bytes are unacknowledged for this long, the sender's connection times out */
    uint64_t connect_timeout_ns;
    uint64_t port_late_max_ns; /* the ports of a killed program close up to this much later than its connections */
    uint32_t backlog_ppm;      /* attempts to connect that find a full queue: the next one is a second later */
};

struct sim_disk_knobs {
    uint64_t sync_min_ns; /* a sync or durable write, without the time for its bytes */
    uint64_t sync_max_ns;
    uint64_t call_ns;     /* any other call */
    uint64_t bytes_per_s; /* written to the platter */
    uint32_t slow_factor; /* 1: as above; times this */
    uint32_t sync_error_ppm;  /* a sync fails with ERR_IO, and dirty data may be lost for ever */
    uint32_t write_error_ppm; /* ERR_IO */
    uint32_t read_error_ppm;  /* ERR_IO */
    uint32_t flip_ppm;        /* a read finds a flipped bit, which stays on the platter */
};

struct sim_loop_knobs {
    uint64_t wake_max_ns;  /* the longest time from an event to the turn that handles it */
    uint64_t event_ns;     /* a callback's cost */
    uint64_t post_max_ns;  /* a message's way */
    uint64_t work_max_ns;  /* from a free worker to run, and from the end of run to done */
    uint32_t batch_cut_ppm; /* turns that leave some ready events for the next one */
};

struct sim_params {
    struct sim_net_knobs net;
    struct sim_loop_knobs loop;
    struct sim_disk_knobs disk;     /* the settings of a new node */
    uint64_t disk_size_bytes;       /* of a new node */
    uint32_t mono_drift_max_ppm;    /* how much faster or slower a machine's monotonic clock runs; drawn at power on */
    uint64_t uptime_ns;             /* monotonic clocks show this much more than the world's, and up to 1 s; 0: any */
    unsigned pool_threads;
    enum log_level log_level; /* 0: no log. Lines go to log_write; if that is NULL, to stderr */
    void (*log_write)(void *data, struct sim_node *node, const char *line, size_t length);
    void *log_data;
};

void sim_params_default(struct sim_params *params);

/* X(name): what the world did to the code under test. */
#define SIM_WORLD_COUNTS(X)                                                                                            \
    X(net_spikes)      /* segments that were lost and sent again */                                                    \
    X(net_torn_frames) /* resets between the parts of one write */                                                     \
    X(net_half_open)   /* connections that only one side knew as ended */                                              \
    X(net_late)        /* segments that a newer connection had overtaken */                                            \
    X(net_timeouts)    /* connections that ended because nothing arrived for too long */                               \
    X(net_late_ports)  /* connections to a port whose program was dead */                                              \
    X(net_backlogs)    /* attempts to connect that a full queue has dropped */                                         \
    X(pages_kept)      /* unsynced pages, at a power cut */                                                            \
    X(pages_dropped)                                                                                                   \
    X(pages_torn)                                                                                                      \
    X(names_kept)                                                                                                      \
    X(names_dropped)                                                                                                   \
    X(syncs_failed)                                                                                                    \
    X(pages_given_up) /* by a failed sync: readers still see them, but they are never written */                       \
    X(write_errors)                                                                                                    \
    X(read_errors)                                                                                                     \
    X(disk_full)     /* calls that found no space */                                                                   \
    X(stalled_calls) /* calls that waited for a stalled disk */                                                        \
    X(writes_lost)   /* writes that the disk reported as durable */                                                    \
    X(writes_astray) /* ... and that damaged other data */                                                             \
    X(bits_rotten)                                                                                                     \
    X(lies_undone) /* pages, because nothing after them could prove the damage */

struct sim_world_counts {
#define X(name) uint64_t name;
    SIM_WORLD_COUNTS(X)
#undef X
};

/* ---- the world ------------------------------------------------------------------------------- */

/* @params may be NULL. Never fails: if memory runs out, the test program ends, here and everywhere in tests/sim. */
struct sim_world *sim_world_new(uint64_t seed, const struct sim_params *params);
/* Kills the programs that still run (SIM_END_KILL) and frees everything. */
void sim_world_free(struct sim_world *world);

struct sim_params *sim_world_knobs(struct sim_world *world);
uint64_t sim_world_now(const struct sim_world *world);    /* virtual ns since the beginning */
uint64_t sim_world_hash(const struct sim_world *world);   /* covers every event, byte written and byte delivered so
                                                             far */
uint64_t sim_world_events(const struct sim_world *world); /* handled so far */
uint64_t sim_world_random(struct sim_world *world);       /* for the harness; its numbers are part of the run */
const struct sim_world_counts *sim_world_counts(const struct sim_world *world);

/* Runs one event. Returns false if there is nothing left to do. None of these functions may be called in a callback. */
bool sim_world_step(struct sim_world *world);
void sim_world_run_until(struct sim_world *world, uint64_t time_ns);
static inline void sim_world_run_for(struct sim_world *world, uint64_t ns)
{
    sim_world_run_until(world, sim_world_now(world) + ns);
}
/* Runs until @holds returns true, but at most @limit_ns. It is called after every event. Returns whether it was
 * true. */
bool sim_world_run_until_true(struct sim_world *world, bool (*holds)(void *data), void *data, uint64_t limit_ns);

/* An event of the harness: calls @fn at @time_ns (now, if that time has passed), outside of any node. */
void sim_world_at(struct sim_world *world, uint64_t time_ns, void (*fn)(struct sim_world *world, void *data),
                  void *data);

/* ---- machines -------------------------------------------------------------------------------- */

struct sim_node *sim_node_new(struct sim_world *world, const char *host); /* "n1": its name in addresses */
size_t sim_world_n_nodes(const struct sim_world *world);
struct sim_node *sim_world_node(struct sim_world *world, size_t i);

struct sim_program {
    /* The first call on the first loop, in a turn of its own. */
    void (*start)(struct env *env, void *data);
    /* See "Death" above. May be NULL. It must not start the node again; do that later with sim_world_at(). */
    void (*ended)(struct sim_node *node, enum sim_end how, void *data);
    void *data;
};

/* Turns the power on if necessary and starts a program on the same disk. The node must not be running. */
void sim_node_start(struct sim_node *node, const struct sim_program *program);

bool sim_node_running(const struct sim_node *node);
bool sim_node_paused(const struct sim_node *node);
struct env *sim_node_env(struct sim_node *node); /* the first loop; NULL if the node is not running */
const char *sim_node_host(const struct sim_node *node);
size_t sim_node_id(const struct sim_node *node); /* 0, 1, ... in the order of creation */
uint64_t sim_node_incarnation(const struct sim_node *node);
enum sim_end sim_node_end(const struct sim_node *node);           /* of the last program */
const char *sim_node_fatal_reason(const struct sim_node *node); /* of the last SIM_END_FATAL */
struct sim_world *sim_node_world(struct sim_node *node);

/* Runs @fn now, as a turn of the node's first loop. Returns whether the node still runs afterwards. Code under test
 * can also be called directly from outside, but then env_fatal() aborts the test. */
bool sim_node_call(struct sim_node *node, void (*fn)(struct env *env, void *data), void *data);

/* @how: SIM_END_KILL or SIM_END_POWER. Work on workers may be carried out in part. In a callback of the node itself,
 * the node ends after this callback. If the node does not run, only SIM_END_POWER has an effect. */
void sim_node_kill(struct sim_node *node, enum sim_end how);
/* Kills the node at its @ops-th operation that changes the disk, counted from now (0: the next one). This can hit
 * the middle of a start, or of a worker's work. Valid until the program ends. */
void sim_node_kill_at_op(struct sim_node *node, uint64_t ops, enum sim_end how);
void sim_world_power_cut(struct sim_world *world); /* all nodes at once */
static inline bool sim_mask_has(uint64_t mask, size_t node)
{
    return node < SIM_MASK_NODES && (mask >> node & 1) != 0;
}

/* The nodes in @mask lose power within @within_ns, each during one of its next disk operations if it has any. */
void sim_world_power_fails(struct sim_world *world, uint64_t mask, uint64_t within_ns);

void sim_node_pause(struct sim_node *node); /* like SIGSTOP: the program stops, but its kernel continues */
void sim_node_resume(struct sim_node *node);
/* The machine has too little CPU time: half of the turns of each loop take up to @turn_max_ns longer, in steps of at
 * most a quarter of a second. 0 ends it. */
void sim_node_starve(struct sim_node *node, uint64_t turn_max_ns);
void sim_loop_stall(struct env *env, uint64_t ns); /* this one thread does not run for so long */

int64_t sim_world_wall_ms(const struct sim_world *world); /* what a right clock shows */
/* Wall clock = the world's (1,700,000,000 s at 0) + @offset_ms + drift from now on. */
void sim_node_set_clock(struct sim_node *node, int64_t offset_ms, int32_t drift_ppm);
int64_t sim_node_clock_offset_ms(const struct sim_node *node); /* how far its wall clock is ahead of a right one now */
/* Both clocks go on at this rate: the monotonic one until the power fails. */
void sim_node_set_clock_rate(struct sim_node *node, uint32_t percent);
uint64_t sim_node_clock_gain_ns(const struct sim_node *node); /* what rates above 100 % have added so far */
bool sim_world_had_fast_clock(const struct sim_world *world); /* such a rate was above 100 % at some time */
bool sim_world_had_slow_clock(const struct sim_world *world);

/* ---- disks ----------------------------------------------------------------------------------- */

struct sim_disk_knobs *sim_node_disk_knobs(struct sim_node *node);
void sim_node_set_disk_size(struct sim_node *node, uint64_t bytes);
/* How many calls of the node's present or last program returned ERR_IO or ERR_NO_SPACE. */
uint64_t sim_node_disk_errors(const struct sim_node *node);
/* The disk lies (disk.h): it loses the next synced write, writes it to another place, or flips a bit. */
enum sim_lie { SIM_LIE_NONE, SIM_LIE_LOST, SIM_LIE_ASTRAY, SIM_LIE_ROT };
void sim_node_lie(struct sim_node *node, enum sim_lie lie);
uint64_t sim_node_lies(const struct sim_node *node); /* told so far */
uint64_t sim_node_reads_failed(const struct sim_node *node); /* so far */
/* Until then, nothing is written to the platter or read from it. */
void sim_node_stall_disk(struct sim_node *node, uint64_t until_ns);
void sim_loop_stall_files(struct env *env, uint64_t until_ns); /* the same for the files that one loop has opened */
/* When the last operation ends for which the disk has taken over 200 ms. 0: none has. */
uint64_t sim_node_last_stall_ns(const struct sim_node *node);
uint64_t sim_node_disk_size(const struct sim_node *node);
uint64_t sim_node_disk_used(const struct sim_node *node);
void sim_node_make_dirs(struct sim_node *node, const char *path); /* durable, all parts of it */
/* Give the directory @path a capacity of its own, within that of the disk. The first call creates it, so it must not
 * exist yet. A wiped disk and a copy have no such capacities. */
void sim_node_set_dir_size(struct sim_node *node, const char *path, uint64_t bytes);
uint64_t sim_node_dir_peak(struct sim_node *node, const char *path); /* the most that such a directory has ever held */
void sim_node_wipe_disk(struct sim_node *node);                   /* not while running */
/* Keep a copy of the disk. Of a running node, it is a snapshot that includes the page cache. */
void sim_node_copy_disk(struct sim_node *node);
/* The copy and the disk change places. Not while running. */
void sim_node_put_back_copy(struct sim_node *node);
/* Flip one bit of a stored byte, for good. False: no such byte. */
bool sim_node_flip_bit(struct sim_node *node, const char *path, uint64_t offset, unsigned bit);
/* Any file's size, or UINT64_MAX. */
uint64_t sim_node_file_size(struct sim_node *node, const char *path);
/* Reads a file from outside the program, as its readers would see it. Returns the number of bytes. */
size_t sim_node_file_peek(struct sim_node *node, const char *path, uint64_t offset, void *data, size_t size);
/* Lists a directory from outside the program. False: there is no such directory. */
bool sim_node_list(struct sim_node *node, const char *path, void (*each)(void *data, const char *name), void *data);

/* ---- network --------------------------------------------------------------------------------- */

/* Bytes from @from to @to are delayed until the link heals, unless the connection times out first. */
void sim_net_block(struct sim_world *world, struct sim_node *from, struct sim_node *to, bool blocked);
void sim_net_partition(struct sim_world *world, uint64_t side_mask); /* bit i: node i; blocks both directions between
                                                                        the sides */
void sim_net_partition_one_way(struct sim_world *world, uint64_t side_mask); /* the others do not hear this side */
void sim_net_heal(struct sim_world *world);                          /* all blocks */
uint64_t sim_net_last_reset_ns(const struct sim_world *world); /* by reset_ppm, which healing does not end; 0: none */
/* Extra one-way latency. */
void sim_net_slow(struct sim_world *world, struct sim_node *from, struct sim_node *to, uint64_t extra_ns);
/* Bytes per second for each connection; 0: as in the knobs. */
void sim_net_narrow(struct sim_world *world, struct sim_node *from, struct sim_node *to, uint64_t bytes_per_s);
/* Writes of more than @bytes never arrive, and hold up those behind them, as with a wrong MTU. 0 ends it. */
void sim_net_limit_mtu(struct sim_world *world, struct sim_node *from, struct sim_node *to, uint32_t bytes);
/* So many segments are lost, and sent again after a timeout. */
void sim_net_lose(struct sim_world *world, struct sim_node *from, struct sim_node *to, uint32_t ppm);
/* A firewall forgets the connection that has carried the most from @from to @to. New ones work. */
void sim_net_forget(struct sim_world *world, struct sim_node *from, struct sim_node *to);
/* A firewall drops all packets to this port of @node, and forgets the open connections for good. @port 0 ends that. */
void sim_net_block_port(struct sim_world *world, struct sim_node *node, unsigned port);
void sim_net_pass_firewalls(struct sim_node *node); /* blocked ports do not affect its connections from now on */
/* Resets all connections between the two nodes, whatever is under way. */
void sim_net_reset(struct sim_world *world, struct sim_node *a, struct sim_node *b);
/* @a sees its connections with @b as reset; @b does not notice. Bytes that were under way to @b arrive @late_ns
 * later. */
void sim_net_half_open(struct sim_world *world, struct sim_node *a, struct sim_node *b, uint64_t late_ns);

#endif
