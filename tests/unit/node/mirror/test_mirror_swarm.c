/* A mirror under random changes of its source and random faults on both sides, with the oracle for I14.
 * Usage: test_mirror_swarm [FIRST_SEED [SEEDS]]; without arguments the seeds begin at CAIRN_SIM_SEED. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/param.h>

#include <cmocka.h>

#include "proto/kafka/messages/list_offsets.h"
#include "tests/unit/node/fixture/mirror_world.h"

#define SEEDS 3
#define STEPS 500
#define NODES 3
#define PRODUCERS 3
#define KEYS 12

enum kind {
    TRIMMED,   /* the source deletes records, sometimes before they are copied */
    COMPACTED, /* on both sides */
    UNCLEAN,   /* the source truncates */
    KINDS
};

struct workload {
    struct source_partition *p;
    enum kind kind;
    bool open[PRODUCERS];
    int32_t sequences[PRODUCERS];
    enum mirror_cause may_stop; /* the source has done something that justifies this stop */
};

static struct mirror_world w;
static struct workload parts[2 * KINDS];
static uint64_t first_seed = 1;
static uint64_t seeds = SEEDS;

/* Nobody frees what a killed node was working on. */
const char *__lsan_default_options(void); /* NOLINT(bugprone-reserved-identifier) */
const char *__lsan_default_options(void)  /* NOLINT(bugprone-reserved-identifier) */
{
    return "detect_leaks=0";
}

static uint32_t below(uint64_t n)
{
    return (uint32_t)(sim_world_random(w.door.world) % n);
}

/* What every future leader of the copy has. */
static int64_t copied_end(const struct workload *part)
{
    const struct mirror_partition_status *status = mirror_world_status(&w, part->p);

    return status != NULL ? MAX(status->end, 0) : 0;
}

/* ---- the source -------------------------------------------------------------------------------------------------- */

static void write_something(struct workload *part)
{
    uint32_t producer = below(PRODUCERS);
    struct source_write write = {.records = (int32_t)below(5) + 1,
                                 .value_bytes = below(300),
                                 .key = below(KEYS),
                                 .tombstones = below(6) == 0,
                                 .codec = (uint8_t)below(5),
                                 .transactional = part->kind != UNCLEAN && below(2) == 0,
                                 .producer = producer,
                                 .sequence = part->sequences[producer]};

    if (part->open[producer] && below(3) == 0) {
        source_end_transaction(part->p, producer, below(3) != 0);
        part->open[producer] = false;
        return;
    }
    source_append(part->p, &write);
    part->open[producer] = part->open[producer] || write.transactional;
    part->sequences[producer] += write.transactional ? write.records : 0;
}

static void remove_something(struct workload *part)
{
    struct source_partition *p = part->p;
    int64_t safe = copied_end(part);

    if (part->kind == COMPACTED) {
        source_skip(p, source_last_stable(p) == p->end ? below(2) : 0); /* its end may have no batch */
        source_compact(p, safe == p->end);                              /* as if delete.retention.ms were long enough */
    } else if (part->kind == TRIMMED) {
        int64_t offset = below((uint64_t)(below(8) == 0 ? p->end : safe) + 1);
        source_delete_records(p, offset);
    } else if (below(3) == 0) {
        int64_t lost = below(12);
        source_truncate(p, MAX(p->end - lost, 0));
        source_elect(p, (int32_t)below(SOURCE_BROKERS) + 1);
        part->may_stop = MIRROR_CAUSE_TRUNCATED;
    }
}

/* ---- faults ------------------------------------------------------------------------------------------------------ */

static void heal(void)
{
    sim_net_heal(w.door.world);
    for (unsigned id = 1; id <= NODES; id++) {
        if (!sim_node_running(w.door.nodes[id - 1].machine)) {
            door_start(&w.door, id);
        } else if (sim_node_paused(w.door.nodes[id - 1].machine)) {
            sim_node_resume(w.door.nodes[id - 1].machine);
        }
    }
    for (int32_t id = 1; id <= SOURCE_BROKERS; id++) {
        if (!sim_node_running(w.source.brokers[id - 1].machine)) {
            source_start(&w.source, id);
        }
    }
    door_run(&w.door, 10);
}

static void strike(void)
{
    struct fleet_node *node = &w.door.nodes[below(NODES)];
    struct source_broker *broker = &w.source.brokers[below(SOURCE_BROKERS)];

    heal();
    switch (below(7)) {
    case 0:
        sim_node_kill(node->machine, below(2) == 0 ? SIM_END_KILL : SIM_END_POWER);
        break;
    case 1:
        door_stop(&w.door, node->id);
        while (!node->stopped || sim_node_running(node->machine)) {
            door_run(&w.door, 10);
        }
        break;
    case 2:
        sim_node_pause(node->machine);
        break;
    case 3: /* it still reaches the source, so it fetches as a deposed leader */
        for (unsigned i = 0; i < NODES; i++) {
            sim_net_block(w.door.world, node->machine, w.door.nodes[i].machine, i + 1 != node->id);
            sim_net_block(w.door.world, w.door.nodes[i].machine, node->machine, i + 1 != node->id);
        }
        break;
    case 4:
        source_kill(&w.source, broker->id);
        break;
    case 5:
        sim_net_reset(w.door.world, node->machine, broker->machine);
        break;
    default:
        break;
    }
}

/* ---- a run ------------------------------------------------------------------------------------------------------- */

static void open_world(uint64_t seed)
{
    static const char *const names[] = {[TRIMMED] = "trimmed", [COMPACTED] = "compacted", [UNCLEAN] = "unclean"};

    door_defaults(&w.door);
    w.door.seed = seed;
    w.door.shards = 1 + seed % 2;
    mirror_world_open(&w, NODES);
    w.source.fetch_version_max = below(3) == 0 ? 12 : 0;
    w.source.older_api = KAFKA_API_LIST_OFFSETS; /* like Redpanda, whose compacted logs may end without a batch */
    w.source.older_version_max = 6;
    w.source.without_sessions = below(4) == 0;
    w.source.without_fencing = below(4) == 0;
    w.source.partition_max_bytes = below(2) * 1500;
    for (size_t kind = 0; kind < KINDS; kind++) {
        struct source_topic *t = source_create(&w.source, names[kind], 2);
        parts[2 * kind] = (struct workload){.p = t->partitions[0], .kind = (enum kind)kind};
        parts[2 * kind + 1] = (struct workload){.p = t->partitions[1], .kind = (enum kind)kind};
    }
    source_set_config(parts[2 * (size_t)COMPACTED].p->topic, "cleanup.policy", "compact");
    source_set_config(parts[2 * (size_t)COMPACTED].p->topic, "segment.bytes", "1000");
}

static void step(bool with_faults)
{
    struct workload *part = &parts[below(2 * (uint64_t)KINDS)];
    uint32_t dice = below(100);

    if (dice < 8) {
        remove_something(part);
    } else if (dice < 12) {
        source_elect(part->p, (int32_t)below(SOURCE_BROKERS) + 1);
    } else if (dice < 16 && with_faults) {
        strike();
    } else if (dice < 18 && with_faults) {
        heal();
        (void)(mirror_world_leader(&w, part->p, NULL) != 0 && mirror_oracle_check(&w, part->p));
    } else {
        for (uint32_t n = below(4); n < 4; n++) {
            write_something(part);
        }
    }
    door_run(&w.door, below(2) == 0 ? below(3) : below(250));
}

static void check_end(const struct workload *part)
{
    const struct mirror_partition_status *status;

    for (unsigned s = 0; part->may_stop != MIRROR_CAUSE_NONE && s < MIRROR_PATIENCE_MS / 1000; s++) {
        status = mirror_world_status(&w, part->p);
        if (status != NULL && status->state == MIRROR_COPY_STOPPED) {
            mirror_await_cause(&w, part->p, part->may_stop);
            return;
        }
        if (status != NULL && status->state == MIRROR_COPY_FOLLOWING && status->lag_ms == 0) {
            break;
        }
        door_run(&w.door, 1000);
    }
    mirror_await_copied(&w, part->p);
}

static void the_copy_equals_the_source_or_says_why_it_stopped(void **state)
{
    for (uint64_t seed = first_seed; seed < first_seed + seeds; seed++) {
        print_message("seed %" PRIu64 "\n", seed);
        open_world(seed);
        for (uint32_t i = below(2) * STEPS / 5; i > 0; i--) {
            step(false);
        }
        mirror_world_save(&w);
        for (uint32_t i = 0; i < STEPS; i++) {
            step(true);
        }
        heal();
        door_run(&w.door, 3000);
        for (size_t i = 0; i < 2 * (size_t)KINDS; i++) {
            check_end(&parts[i]);
        }
        mirror_world_close(&w);
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_copy_equals_the_source_or_says_why_it_stopped)};
    const char *first = argc > 1 ? argv[1] : getenv("CAIRN_SIM_SEED");

    first_seed = first != NULL ? strtoull(first, NULL, 10) : first_seed;
    seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : seeds;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
