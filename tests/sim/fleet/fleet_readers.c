/* The phases of the feature "readers" (readers.h). */
#include <assert.h>
#include <stdlib.h>

#include "tests/sim/fleet/fleet_bank.h"
#include "tests/sim/fleet/fleet_caller.h"
#include "tests/sim/oracle/oracle_check.h"
#include "tests/sim/workload/readers.h"

#define MEMBERS 2
#define FAULTS 4
#define LIMIT_NS (90 * SIM_S) /* a writer may leave its last transaction open until it times out */
#define TEXT(text) ((char *)(uintptr_t)(text))

static void add_topic(struct fleet *c, const char *name)
{
    const struct metadata_topic *t = fleet_await_topic(c, name);
    struct readers *all = c->readers;

    for (uint32_t i = 0; i < t->n_partitions; i++) {
        assert(all->n_parts < READERS_PARTS_MAX);
        all->parts[all->n_parts++] = (struct readers_part){
            .topic = name, .id = t->id, .partition = i, .group = t->partitions[i].group, .counted_from = INT64_MAX};
    }
}

static void create_topic(struct fleet *c, const char *name)
{
    static const char *const settings[][2] = {{"errors.deadletterqueue.group.enable", "true"}};

    caller_create_topic(c->readers->caller, name, settings, 1);
    add_topic(c, name);
}

static void start(struct fleet *c)
{
    static const char *const configs[][2] = {{"retries.enable", "true"},
                                             {"share.delivery.count.limit", "3"}, /* READERS_ATTEMPTS */
                                             {"retry.backoff.ms", "20"},
                                             {"share.auto.offset.reset", "earliest"},
                                             {"share.isolation.level", "read_committed"},
                                             {"share.record.lock.duration.ms", "500"},
                                             {"share.heartbeat.interval.ms", "300"},
                                             {"share.session.timeout.ms", "1000"},
                                             {"consumer.heartbeat.interval.ms", "300"},
                                             {"consumer.session.timeout.ms", "1000"}};
    struct readers *all = c->readers = calloc(1, sizeof *all);

    assert(all != NULL);
    all->oracle = c->oracle;
    all->is_share_group = fleet_choice(c, "readers share", 2) == 0;
    all->caller = caller_start(c, "lag");
    create_topic(c, READERS_GROUP ".failed");
    create_topic(c, "dlq." READERS_GROUP);
    create_topic(c, READERS_GROUP ".retry");
    for (size_t i = 0; i < sizeof configs / sizeof *configs; i++) {
        caller_set_group_config(all->caller, READERS_GROUP, configs[i][0], configs[i][1]);
    }
    readers_position_stored(all, &all->parts[READERS_FAILED]);
    readers_position_stored(all, &all->parts[READERS_DEAD]);
    fleet_each_readable_topic(c, add_topic);
    all->coordinator = caller_find_coordinator(all->caller, READERS_GROUP);
    (void)fleet_clients_start(c, "readers", &client_reader, MEMBERS);
}

static void strike(struct fleet *c)
{
    const struct readers *all = c->readers;

    for (unsigned i = 0; i < FAULTS; i++) {
        uint64_t dice = fleet_draw(c, 0, all->n_parts);
        c->bank.group = dice < all->n_parts ? all->parts[dice].group : all->coordinator;
        bank_fault(c, NULL);
    }
}

static void verify(struct fleet *c)
{
    Cairn__Native__GroupLagRequest request = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;
    uint64_t end_ns = sim_world_now(c->world) + LIMIT_NS;
    struct readers *all = c->readers;
    char why[ERRMSG_SIZE] = "the group has no account";
    bool is_done = false;

    request.groups = &(char *){TEXT(READERS_GROUP)};
    request.n_groups = 1;
    while (!is_done && sim_world_now(c->world) < end_ns) {
        sim_world_run_for(c->world, 200 * SIM_MS);
        const Cairn__Native__GroupLagResponse *r =
            caller_ask(all->caller, &(struct caller_request){.group = all->coordinator, .message = &request});
        is_done = r->groups[0]->account != NULL && readers_are_done(all, r->groups[0]->account, why);
    }
    ORACLE_CHECK(c->oracle, is_done, "readers: at the end, %s", why);
    oracle_trace(c->oracle, "readers: %s", why);
}

static void free_readers(struct fleet *c)
{
    for (unsigned i = 0; i < c->readers->n_parts; i++) {
        free(c->readers->parts[i].records);
    }
    free(c->readers);
}

static bool has_read(const struct fleet *c, const struct metadata_partition *p)
{
    for (unsigned i = READERS_RETRY; c->readers != NULL && i < c->readers->n_parts; i++) {
        if (c->readers->parts[i].group == p->group) {
            return c->readers->parts[i].counted_from != INT64_MAX;
        }
    }
    return false;
}

const struct fleet_feature feature_readers = {
    .start = start, .strike = strike, .verify = verify, .free = free_readers, .acts_on = has_read};
