/* Nodes lose one of their two logs, and return with an empty one. The log of shard 0 has the metadata. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/cluster_internal.h"
#include "node/shard/shard_map.h"
#include "proto/native/operate.pb-c.h"
#include "proto/native/recover.pb-c.h"
#include "tests/unit/node/fixture/queue_calls.h"

static struct cluster *member(unsigned id)
{
    return node_cluster(d.nodes[id - 1].node);
}

static void remove_log(struct env *env, void *path)
{
    char lost[64];

    (void)snprintf(lost, sizeof lost, "/var/lost-%llu", (unsigned long long)env_random(env));
    assert_int_equal(env_path_rename(env, path, lost), 0);
    assert_int_equal(env_dir_sync(env, "/var/cairn"), 0);
}

static void lose_log(unsigned id, unsigned shard)
{
    char path[32];

    (void)snprintf(path, sizeof path, "/var/cairn/shard-%u", shard);
    door_kill(&d, id);
    sim_node_start(d.nodes[id - 1].machine, &(struct sim_program){.start = remove_log, .data = path});
    door_run(&d, 50);
    door_kill(&d, id);
    fleet_node_rots(&d.nodes[id - 1]);
}

/* As "cairn node replace" does, through node 3. */
static void replace(unsigned id)
{
    Cairn__Native__ChangeNodeRequest m = CAIRN__NATIVE__CHANGE_NODE_REQUEST__INIT;

    m.node = id;
    m.change = METADATA_NODE_NEW_DISK;
    m.timeout_ms = 10000;
    protobuf_c_message_free_unpacked(
        ask_node(3, CALL_CHANGE_NODE, &m, &cairn__native__change_node_response__descriptor), NULL);
}

static void create_topic(uint32_t replicas)
{
    assert_int_equal(door_create_topic(&d, "u", 12, replicas, &topic), 0);
    door_run(&d, 10000);
}

/* How many partitions the check of node @id names in findings whose fix begins with @fix. */
static uint32_t advised(unsigned id, const char *fix)
{
    Cairn__Native__SurveyRequest m = CAIRN__NATIVE__SURVEY_REQUEST__INIT;
    uint32_t n = 0;

    m.whole = m.findings = true;
    Cairn__Native__SurveyResponse *r = ask_node(id, CALL_SURVEY, &m, &cairn__native__survey_response__descriptor);
    for (size_t i = 0; i < r->n_findings; i++) {
        n += strncmp(r->findings[i]->fix, fix, strlen(fix)) == 0 ? MAX(r->findings[i]->partitions, 1) : 0;
    }
    cairn__native__survey_response__free_unpacked(r, NULL);
    return n;
}

/* Returns the number of partitions that only a recovery helps. */
static uint32_t same_advice(void)
{
    door_run(&d, 10000);
    uint32_t lost = advised(1, "cairn partition recover");
    for (unsigned id = 1; id <= 3; id++) {
        assert_int_equal(advised(id, "cairn partition recover"), lost);
        assert_int_equal(advised(id, "wait for the election"), 0);
    }
    return lost;
}

/* Node 1 gets successors while the replicas of node 2 still seem to be there. These can never become voters. */
static void two_nodes_keep_their_votes_and_wait(void **state)
{
    create_topic(3);
    lose_log(1, 1);
    lose_log(2, 1);
    door_start(&d, 1);
    door_start(&d, 2);
    for (unsigned id = 1; id <= 2; id++) {
        door_run(&d, 20000);
        assert_int_equal(d.nodes[id - 1].refusal, 0);
        assert_false(cluster_is_current(member(id)));
        assert_false(uuid_equal(&member(id)->id.wal_uuids[1], &member(id)->id.wals_found[1]));
        assert_int_equal(shard_map_load(member(id)->shards, 1).partitions, 0);
        assert_int_equal(advised(3, "if the old disk is lost for good: cairn node replace"), 3 - id);
        replace(id);
    }
    assert_true(same_advice() > 0);
    assert_int_equal(member(1)->id.metadata_replica, 1);
    assert_int_equal(member(2)->id.metadata_replica, 2);
}

/* I6 */
static void a_lost_vote_makes_no_majority(void **state)
{
    door_run(&d, 5000);
    lose_log(1, 0);
    door_kill(&d, 2);
    door_start(&d, 1);
    door_run(&d, 20000);
    assert_null(cluster_metadata_group(member(1)));
    assert_false(cluster_leads_metadata(member(3)));
}

static void two_lost_votes_need_a_recovery(void **state)
{
    create_topic(3);
    lose_log(1, 0);
    lose_log(2, 0);
    door_start(&d, 1);
    door_run(&d, 20000);
    assert_int_equal(advised(3, "wait for the election"), 0);
    door_start(&d, 2);
    door_run(&d, 20000);
    for (unsigned id = 1; id <= 3; id++) {
        assert_int_equal(advised(id, "if most nodes have no usable copy, send this to one that has"), 1);
        assert_int_equal(advised(id, "wait for the election"), 0);
    }
}

/* The registration is committed after about 80 operations on the disk. */
static void power_fails_during_the_return(void **state)
{
    create_topic(3);
    for (uint64_t op = 1; op < 150; op += 3) {
        lose_log(1, 1);
        door_run(&d, 3000);
        replace(1);
        door_start(&d, 1);
        sim_node_kill_at_op(d.nodes[0].machine, op, SIM_END_POWER);
        door_run(&d, 5000);
        door_start(&d, 1);
        door_run(&d, 15000);
        assert_true(d.nodes[0].node != NULL && cluster_is_current(member(1)));
        assert_int_equal(member(1)->id.metadata_replica, 1);
        assert_int_equal(member(1)->id.wals_lost, 0);
    }
    assert_int_equal(same_advice(), 0);
}

/* The leaders never miss the node, and the lost replicas had all that is committed. */
static void a_quick_return_does_not_hide_the_loss(void **state)
{
    uint32_t lost = 0;

    create_topic(2);
    metadata_for_each_partition (p, cluster_metadata(member(2))) {
        lost +=
            p->n_replicas == 2 && metadata_replica_on(p, 2) != NULL && shard_map_find(member(2)->shards, p->group) == 1;
    }
    lose_log(2, 1);
    replace(2);
    door_start(&d, 2);
    assert_true(lost > 0);
    assert_int_equal(same_advice(), lost);
}

static void recover(const char *name, uint32_t partition)
{
    Cairn__Native__RecoverPartitionRequest m = CAIRN__NATIVE__RECOVER_PARTITION_REQUEST__INIT;

    m.topic = TEXT(name);
    m.partition = partition;
    m.accept_data_loss = true;
    m.timeout_ms = 10000;
    protobuf_c_message_free_unpacked(
        ask_node(3, CALL_RECOVER_PARTITION, &m, &cairn__native__recover_partition_response__descriptor), NULL);
    door_run(&d, 5000);
}

/* The recovery plans replicas on nodes that are away. After their return, these may have been in the lost logs. */
static void a_recovery_gets_its_replicas_on_nodes_with_new_logs(void **state)
{
    d.sim->oracles_off = FLEET_ORACLE_HISTORY; /* a recovery gives up committed entries */
    write_records(&topic, 0, 10);
    lose_log(1, 1);
    lose_log(2, 1);
    door_run(&d, 10000);
    recover("__cluster_metadata", 0);
    recover("t", 0);
    assert_true(has_finding("at_risk", "Recovered partitions", "stop no node"));
    for (unsigned id = 1; id <= 2; id++) {
        replace(id);
        door_start(&d, id);
    }
    door_run(&d, 30000);

    const struct metadata_partition *p = metadata_fsm_topic(cluster_metadata(member(3)), &topic)->partitions;
    assert_false(p->moves);
    assert_int_equal(p->n_replicas, 3);
    assert_false(has_finding("at_risk", "Recovered partitions", ""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(two_nodes_keep_their_votes_and_wait, setup, teardown),
        cmocka_unit_test_setup_teardown(a_lost_vote_makes_no_majority, setup, teardown),
        cmocka_unit_test_setup_teardown(two_lost_votes_need_a_recovery, setup, teardown),
        cmocka_unit_test_setup_teardown(power_fails_during_the_return, setup, teardown),
        cmocka_unit_test_setup_teardown(a_quick_return_does_not_hide_the_loss, setup, teardown),
        cmocka_unit_test_setup_teardown(a_recovery_gets_its_replicas_on_nodes_with_new_logs, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
