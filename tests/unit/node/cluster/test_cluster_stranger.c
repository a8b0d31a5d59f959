/* A program that is not a member connects to the peer port. Whatever it sends, the cluster keeps working, and its state
 * does not change. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/node/fixture/node_fleet.h"

#define LIMIT_MS 20000

/* The first is the highest term that exists, so no term can follow. The second could come from a member, so it is
 * refused only because of its sender. */
static const uint64_t terms[] = {INT32_MAX, 500000};

/* A machine that uses the peer protocol correctly, but sends false messages. */
struct stranger {
    struct fleet *fleet;
    struct sim_node *machine;
    struct transport *transport;
    struct transport_identity claims;
    struct buf_pool *pool;
    struct timer again;
    unsigned said;
};

static int s_admit(void *data, const struct transport_identity *peer, char *text)
{
    return 0;
}

static void s_link(void *data, uint32_t node, bool up)
{
}

static void s_message(void *data, uint32_t node, uint64_t group, const uint8_t *header, size_t size,
                      struct entry **entries, size_t n)
{
}

static void s_control(void *data, uint32_t node, uint16_t call, const uint8_t *message, size_t size)
{
}

static const struct transport_ops ops = {.admit = s_admit, .link = s_link, .message = s_message, .control = s_control};

static void say(struct stranger *s, uint32_t node, const struct core_message *m)
{
    uint8_t bytes[CORE_MESSAGE_ENCODED_MAX];
    size_t size;

    assert_int_equal(core_message_encode(m, bytes, sizeof bytes, &size), 0);
    s->said += transport_send(s->transport, node, TRANSPORT_URGENT, METADATA_GROUP, bytes, size, NULL, 0) == 0;
}

/* Replica i of the metadata group is on node i, which is easy to guess. */
static void say_term(struct stranger *s, uint32_t node, uint64_t term)
{
    const uint64_t senders[] = {node % 3 + 1, 900 + node};
    for (size_t i = 0; i < 2; i++) {
        struct core_message vote = {.type = CORE_VOTE, .version = 2, .from = senders[i], .to = node, .term = term};
        struct core_message heartbeat = {
            .type = CORE_APPEND, .version = 2, .from = senders[i], .to = node, .term = term};
        vote.vote.candidate = senders[i];
        vote.vote.last_index = 1u << 30;
        vote.vote.last_term = term;
        vote.vote.disrupt = true;
        say(s, node, &vote);
        say(s, node, &heartbeat);
    }
}

static void s_again(struct timer *timer)
{
    struct stranger *s = container_of(timer, struct stranger, again);
    for (uint32_t node = 1; node <= 3; node++) {
        say_term(s, node, terms[0]);
        say_term(s, node, terms[1]);
    }
    env_timer_start(sim_node_env(s->machine), &s->again, 100);
}

static void s_start(struct env *env, void *data)
{
    struct stranger *s = data;
    struct transport_params params = {
        .env = env, .pool = s->pool, .self = &s->claims, .receive_max_bytes = 1u << 20, .ops = &ops, .data = s};
    char errmsg[ERRMSG_SIZE];
    char address[ENV_ADDRESS_MAX];

    assert_int_equal(env_bind(env, "evil:9000", &params.listener, errmsg), 0);
    assert_int_equal(transport_open(&params, &s->transport, errmsg), 0);
    assert_int_equal(transport_listen(s->transport, errmsg), 0);
    for (uint32_t node = 1; node <= 3; node++) {
        if (node != s->claims.node) {
            snprintf(address, sizeof address, "n%u:%d", node, FLEET_PEER_PORT);
            assert_int_equal(transport_peer_set(s->transport, node, address), 0);
        }
    }
    timer_init(&s->again, s_again);
    env_timer_start(env, &s->again, 100);
}

static void s_ended(struct sim_node *machine, enum sim_end how, void *data)
{
    struct stranger *s = data;
    transport_abandon(s->transport);
}

static void stranger_comes(struct stranger *s, struct fleet *cl)
{
    struct sim_program program = {s_start, s_ended, s};
    s->fleet = cl;
    s->pool = buf_pool_new(1u << 20);
    s->machine = sim_node_new(cl->world, "evil");
    strcpy(s->claims.peer_address, "evil:9000");
    sim_node_start(s->machine, &program);
}

static void three_up(struct fleet *cl, uint64_t seed)
{
    fleet_init(cl, seed, 3);
    for (uint32_t i = 1; i <= 3; i++) {
        fleet_start(cl, i);
    }
    assert_true(fleet_run_until(cl, fleet_settled, NULL, LIMIT_MS));
}

/* The cluster elects a leader, is restarted and elects again. The terms must stay low. */
static void assert_goes_on(struct fleet *cl, struct stranger *s, bool stays)
{
    struct group_info info;

    if (!stays) {
        sim_node_kill(s->machine, SIM_END_KILL);
    }
    for (int round = 0; round < 2; round++) {
        for (uint32_t i = 1; i <= 3; i++) {
            fleet_kill(cl, i, SIM_END_KILL);
            fleet_start(cl, i);
            fleet_run(cl, round * 1000);
        }
        fleet_run(cl, 2000);
        assert_true(fleet_run_until(cl, fleet_settled, NULL, LIMIT_MS));
    }
    group_info(fleet_metadata_leader(cl)->control->cluster->metadata.group, &info);
    assert_true(info.term < 1000);
    if (stays) {
        sim_node_kill(s->machine, SIM_END_KILL);
    }
    fleet_close(cl);
    buf_pool_free(s->pool);
}

static void who_knows_nothing_raises_no_term(void **state)
{
    struct stranger s = {.claims = {.node = 77, .boot = 1}};
    struct fleet cl;
    (void)state;
    three_up(&cl, 21);
    s.claims.disk_id = uuid_from_random(1, 2);
    stranger_comes(&s, &cl);
    fleet_run(&cl, 3000);
    assert_true(s.said > 0);
    assert_goes_on(&cl, &s, true);
}

/* Every node tells the ids of node, disk and cluster to everybody who asks. Here the real node is running. If it were
 * down, only authentication between peers could find out that another machine uses its ids. */
static void who_claims_to_be_a_member_raises_no_term_and_no_start_number(void **state)
{
    static const uint64_t boots[] = {1, 2, 1000, UINT64_C(1) << 60};
    (void)state;
    for (size_t i = 0; i < sizeof boots / sizeof boots[0]; i++) {
        struct stranger s = {.claims = {.node = 2, .boot = boots[i]}};
        struct fleet cl;
        three_up(&cl, 22 + i);
        s.claims.disk_id = fleet_node(&cl, 2)->control->cluster->id.disk_id;
        s.claims.cluster_id = fleet_node(&cl, 2)->control->cluster->id.cluster_id;
        stranger_comes(&s, &cl);
        fleet_run(&cl, 3000);
        assert_goes_on(&cl, &s, false);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_knows_nothing_raises_no_term),
        cmocka_unit_test(who_claims_to_be_a_member_raises_no_term_and_no_start_number),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
