/* The reversal of a topic on three simulated nodes. The topic is a promoted copy, so its records are those of the
 * scripted source, which it then follows again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/fsm/queue/queue.h"
#include "node/service/service_view.h"
#include "node/shard/partition/partition_internal.h"
#include "tests/unit/node/fixture/promotion_calls.h"

#define NODES 3
#define RECORDS 10

static int set_up(void **state)
{
    scene_open(7, 0);
    return 0;
}

static int tear_down(void **state)
{
    scene_close();
    return 0;
}

static void append_to_all(void)
{
    for (int32_t i = 0; i < PARTITIONS; i++) {
        (void)source_append(input->partitions[i], &(struct source_write){.records = RECORDS});
    }
}

static void copy_and_promote(void)
{
    append_to_all();
    set_mirror(false);
    AWAIT(is_caught_up(input));
    change_topics("in", MIRROR_PROMOTED);
    AWAIT(is_open("in"));
}

/* With @finish, partition 1 has diverged. */
static void reverse(bool finish)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__ReverseTopic c = CAIRN__NATIVE__REVERSE_TOPIC__INIT;
    struct uuid ids[] = {topic_here("in")->id, topic_here("in")->mirroring.source_id, {{9}}};
    uint32_t diverged = 1;

    c.mirror = topic_here("in")->mirroring.mirror->id;
    c.topic_id = (ProtobufCBinaryData){sizeof(struct uuid), ids[0].bytes};
    c.source_topic_id = (ProtobufCBinaryData){sizeof(struct uuid), ids[1].bytes};
    c.new_topic_id = (ProtobufCBinaryData){sizeof(struct uuid), ids[2].bytes};
    c.finish = finish;
    c.diverged = &diverged;
    c.n_diverged = finish;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REVERSE_TOPIC;
    command.reverse_topic = &c;
    commit_command(&command);
}

static bool is_fenced(int32_t partition)
{
    const struct follow_state *f = follow_state_of(partition_here("in", partition));

    return f->mode == FOLLOW_COPYING && f->reversal != 0;
}

static int64_t share_start(void)
{
    const struct queue *q = queues_find(partition_fsm_queues(partition_here("in", 0)), "workers", QUEUE_SHARE);

    return q == NULL ? -1 : queue_start(q);
}

static void only_the_diverged_partition_is_copied_again(void **state)
{
    static struct member m;
    uint64_t kept;
    uint64_t replaced;

    source_group(&groups, "workers")->share = true;
    source_offset(source_group(&groups, "workers"), "in", 0)->offset = 2;
    append_to_all();
    set_mirror(false);
    AWAIT(is_caught_up(input) && share_start() == 2);
    copy_and_promote();
    topic = topic_here("in")->id;
    member_open(&m, "workers", 0);
    AWAIT(member_poll(&m) == 0 && share_start() == 2 * RECORDS);
    member_close(&m);
    assert_int_equal(produce_here("in", 1, new_producer_id(), 0, NULL, NULL), 0);
    kept = topic_here("in")->partitions[0].group;
    replaced = topic_here("in")->partitions[1].group;

    reverse(false);
    AWAIT(is_fenced(0) && is_fenced(1));
    assert_int_equal(produce_here("in", 0, new_producer_id(), 0, NULL, NULL), ERR_READ_ONLY);
    append_to_all();
    door_run(&d, 3000);
    assert_int_equal(partition_fsm_high_watermark(partition_here("in", 0)), 2 * RECORDS);

    reverse(true);
    source_offset(source_group(&groups, "workers"), "in", 0)->offset = 3 * RECORDS;
    AWAIT(is_caught_up(input) && share_start() == 3 * RECORDS);
    assert_int_equal(topic_here("in")->partitions[0].group, kept);
    assert_int_not_equal(topic_here("in")->partitions[1].group, replaced);
    assert_int_equal(partition_fsm_producers(partition_here("in", 1)), 0);
    change_topics("in", MIRROR_PROMOTED);
    AWAIT(is_open("in"));
    assert_int_equal(produce_here("in", 0, new_producer_id(), 0, NULL, NULL), 0);
}

static void assert_retry_is_duplicate(int64_t producer, int64_t first)
{
    int64_t end = partition_fsm_high_watermark(partition_here("in", 0));
    int64_t offset;

    assert_int_equal(produce_here("in", 0, producer, 0, &offset, NULL), 0);
    assert_int_equal(offset, first);
    assert_int_equal(partition_fsm_high_watermark(partition_here("in", 0)), end);
}

/* I4, at each stage of a switchover and of the way back. */
static void a_retry_is_a_duplicate_across_a_reversal(void **state)
{
    int64_t first;

    copy_and_promote();
    int64_t producer = new_producer_id();
    assert_int_equal(produce_here("in", 0, producer, 0, &first, NULL), 0);
    reverse(false);
    AWAIT(is_fenced(0) && is_fenced(1));
    assert_retry_is_duplicate(producer, first);
    assert_int_equal(produce_here("in", 0, producer, 1, NULL, NULL), ERR_READ_ONLY);
    (void)source_append(input->partitions[0], &(struct source_write){.records = 1}); /* its copy of that batch */
    append_to_all();
    reverse(true);
    AWAIT(is_caught_up(input));
    assert_retry_is_duplicate(producer, first);
    change_topics("in", MIRROR_PROMOTED);
    AWAIT(is_open("in"));
    assert_retry_is_duplicate(producer, first);
}

static void a_cancelled_switchover_opens_its_reversed_topics(void **state)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__MirrorSwitchover switchover = CAIRN__NATIVE__MIRROR_SWITCHOVER__INIT;
    Cairn__Native__MirrorSpec spec = CAIRN__NATIVE__MIRROR_SPEC__INIT;
    Cairn__Native__DeleteMirror del = CAIRN__NATIVE__DELETE_MIRROR__INIT;

    copy_and_promote();
    spec.paused = true;
    spec.switchover = &switchover;
    set_mirror_to(spec);
    reverse(false);
    AWAIT(is_fenced(0) && is_fenced(1));
    reverse(true);
    del.id = topic_here("in")->mirroring.mirror->id;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_MIRROR;
    command.delete_mirror = &del;
    commit_command(&command);
    AWAIT(is_open("in"));
}

static void forget_reversal(struct node *node)
{
    uint64_t group = topic_here("in")->partitions[0].group;
    struct partition *p = partition_find(shards_of_group(cluster_shards(node_cluster(node)), group), group);

    p->settings.follow_goal = FOLLOW_GOAL_OPEN;
    p->settings.reversal = 0;
    replica_mark_dirty(&p->replica);
}

static void a_leader_with_old_metadata_does_not_open_the_partition(void **state)
{
    copy_and_promote();
    reverse(false);
    AWAIT(is_fenced(0));
    door_run(&d, 1000);
    for (unsigned i = 0; i < NODES; i++) {
        forget_reversal(d.nodes[i].node);
    }
    door_run(&d, 5000);
    assert_true(is_fenced(0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_the_diverged_partition_is_copied_again, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_retry_is_a_duplicate_across_a_reversal, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_cancelled_switchover_opens_its_reversed_topics, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_leader_with_old_metadata_does_not_open_the_partition, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
