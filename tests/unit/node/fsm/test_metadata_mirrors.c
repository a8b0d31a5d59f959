/* Mirrors in the cluster's state machine. Every accepted command is followed by a check of the snapshot. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/metadata_fsm.h"
#include "proto/native/erased_keys.h"
#include "tests/unit/node/fsm/snapshot_check.h"

#define TEXT(literal) ((char *)(uintptr_t)(literal))

struct fixture {
    struct metadata_fsm *fsm;
    uint64_t index;
    struct metadata_reply reply;
    char *address;
    Cairn__Native__MirrorSource source;
    Cairn__Native__MirrorSpec spec;
    uint64_t mirror;
    bool is_large; /* too large for check_snapshot(), which takes quadratic time */
};

/* Returns the error of the reply. */
static int propose(struct fixture *f, Cairn__Command__MetadataCommand *command)
{
    struct entry *entry = metadata_command_entry(command);

    assert_non_null(entry);
    entry->index = ++f->index;
    assert_int_equal(metadata_fsm_apply(f->fsm, entry, &f->reply), 0);
    entry_release(entry);
    if (f->reply.error == 0 && !f->is_large) {
        metadata_fsm_free(check_snapshot(&metadata_fsm_kind, f->fsm));
    }
    return f->reply.error;
}

static int set_mirror(struct fixture *f, uint64_t id, uint64_t spec_revision, bool reopen)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__SetMirror set = CAIRN__NATIVE__SET_MIRROR__INIT;

    set.id = id;
    set.spec_revision = spec_revision;
    set.spec = &f->spec;
    set.reopen = reopen;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_MIRROR;
    command.set_mirror = &set;
    return propose(f, &command);
}

static const struct metadata_mirror *mirror_of(const struct fixture *f)
{
    return metadata_fsm_mirror(f->fsm, f->mirror);
}

static const struct topic_mirroring *mirroring_of(const struct fixture *f, const char *name)
{
    return &metadata_fsm_topic_named(f->fsm, name)->mirroring;
}

static ProtobufCBinaryData id_of(const struct fixture *f, const char *name)
{
    return (ProtobufCBinaryData){16, (uint8_t *)(uintptr_t)metadata_fsm_topic_named(f->fsm, name)->id.bytes};
}

static int create_topic(struct fixture *f, const char *name, uint64_t mirror)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__CreateTopic create = CAIRN__COMMAND__CREATE_TOPIC__INIT;
    Cairn__Command__PartitionPlacement placement = CAIRN__COMMAND__PARTITION_PLACEMENT__INIT;
    Cairn__Command__PartitionPlacement *placements[] = {&placement};
    Cairn__Native__MirroredTopic mirrored = CAIRN__NATIVE__MIRRORED_TOPIC__INIT;
    uint8_t id[16] = {1, (uint8_t)f->index};
    uint8_t source_id[16] = {7};
    uint32_t node = 1;
    int rv;

    placement.nodes = &node;
    placement.n_nodes = 1;
    mirrored.mirror = mirror;
    mirrored.source_topic_id = (ProtobufCBinaryData){sizeof source_id, source_id};
    create.name = TEXT(name);
    create.topic_id = (ProtobufCBinaryData){sizeof id, id};
    create.partitions = placements;
    create.n_partitions = 1;
    create.mirrored = mirror == 0 ? NULL : &mirrored;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_TOPIC;
    command.create_topic = &create;
    rv = propose(f, &command);
    assert_int_equal(command.version, mirror == 0 ? 1 : MIRROR_VERSION);
    return rv;
}

static int delete_topic(struct fixture *f, const char *name)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__DeleteTopic del = CAIRN__COMMAND__DELETE_TOPIC__INIT;

    del.topic_id = id_of(f, name);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_TOPIC;
    command.delete_topic = &del;
    return propose(f, &command);
}

/* @topic NULL: the whole mirror. */
static int change(struct fixture *f, const char *topic, enum mirror_state state, uint64_t topics_revision)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__ChangeMirrorTopics c = CAIRN__NATIVE__CHANGE_MIRROR_TOPICS__INIT;
    ProtobufCBinaryData id;

    if (topic != NULL) {
        id = id_of(f, topic);
        c.topic_ids = &id;
        c.n_topic_ids = 1;
    }
    c.id = f->mirror;
    c.state = state;
    c.topics_revision = topics_revision;
    c.time_ms = 1000;
    c.forced = topics_revision == 0; /* only the promotion's job gives a revision */
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_MIRROR_TOPICS;
    command.change_mirror_topics = &c;
    return propose(f, &command);
}

static int delete_mirror(struct fixture *f)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__DeleteMirror del = CAIRN__NATIVE__DELETE_MIRROR__INIT;

    del.id = f->mirror;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_MIRROR;
    command.delete_mirror = &del;
    return propose(f, &command);
}

static int setup(void **state)
{
    static struct fixture f;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__RegisterNode node = CAIRN__COMMAND__REGISTER_NODE__INIT;
    uint8_t disk_id[16] = {1};

    f = (struct fixture){.fsm = metadata_fsm_new(), .address = TEXT("kafka1:9092")};
    node.node = 1;
    node.disk_id = (ProtobufCBinaryData){sizeof disk_id, disk_id};
    node.peer_address = TEXT("127.0.0.1:7001");
    node.version_max = METADATA_COMMAND_VERSION;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_NODE;
    command.register_node = &node;
    assert_int_equal(propose(&f, &command), 0);
    cairn__native__mirror_source__init(&f.source);
    f.source.bootstrap = &f.address;
    f.source.n_bootstrap = 1;
    cairn__native__mirror_spec__init(&f.spec);
    f.spec.name = TEXT("old");
    f.spec.source = &f.source;
    assert_int_equal(set_mirror(&f, 0, 0, false), 0);
    f.mirror = (uint64_t)f.reply.value;
    *state = &f;
    return 0;
}

static int teardown(void **state)
{
    metadata_fsm_free(((struct fixture *)*state)->fsm);
    return 0;
}

static void a_spec_is_checked_and_never_overwritten_unseen(void **state)
{
    struct fixture *f = *state;
    uint64_t revision = mirror_of(f)->spec_revision;

    assert_int_equal(set_mirror(f, 0, 0, false), ERR_EXISTS);
    f->spec.paused = true;
    assert_int_equal(set_mirror(f, f->mirror, revision, false), 0);
    assert_true(metadata_fsm_mirror_named(f->fsm, "old")->spec->paused);
    assert_int_equal(create_topic(f, "orders", f->mirror), ERR_REFUSED);
    assert_int_equal(set_mirror(f, f->mirror, revision, false), ERR_BUSY);
    f->spec.source_cluster_id = TEXT("another");
    assert_int_equal(set_mirror(f, f->mirror, mirror_of(f)->spec_revision, false), ERR_INVALID);
    f->spec.name = TEXT("a/b");
    assert_int_equal(set_mirror(f, 0, 0, false), ERR_INVALID);
    f->spec.name = TEXT("second");
    f->spec.source = NULL;
    assert_int_equal(set_mirror(f, 0, 0, false), ERR_INVALID);
}

static void a_topic_that_exists_is_not_taken_over(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(create_topic(f, "local", 0), 0);
    assert_int_equal(create_topic(f, "local", f->mirror), ERR_TOPIC_EXISTS);
    assert_int_equal(mirroring_of(f, "local")->state, MIRROR_NONE);
    assert_int_equal(change(f, "local", MIRROR_PROMOTED, 0), ERR_UNKNOWN_TOPIC);
    assert_int_equal(create_topic(f, "orders", f->mirror + 100), ERR_NOT_FOUND);
    assert_int_equal(create_topic(f, "orders", f->mirror), 0);
    assert_ptr_equal(mirroring_of(f, "orders")->mirror, mirror_of(f));
    assert_int_equal(mirroring_of(f, "orders")->state, MIRROR_FOLLOWING);
    assert_int_equal(mirroring_of(f, "orders")->source_id.bytes[0], 7);
}

static void a_promotion_covers_topics_that_appear_while_it_waits(void **state)
{
    struct fixture *f = *state;
    uint64_t revision;

    assert_int_equal(create_topic(f, "orders", f->mirror), 0);
    assert_int_equal(change(f, NULL, MIRROR_PROMOTING, 0), 0);
    revision = mirror_of(f)->topics_revision;
    assert_int_equal(create_topic(f, "late", f->mirror), 0);
    assert_int_equal(mirroring_of(f, "late")->state, MIRROR_PROMOTING);
    assert_int_equal(change(f, NULL, MIRROR_PROMOTED, revision), ERR_BUSY);
    assert_int_equal(change(f, NULL, MIRROR_PROMOTED, mirror_of(f)->topics_revision), 0);
    assert_int_equal(change(f, NULL, MIRROR_FOLLOWING, 0), 0);
    assert_int_equal(mirroring_of(f, "late")->state, MIRROR_PROMOTED);
    assert_int_equal(create_topic(f, "later", f->mirror), ERR_REFUSED);
    assert_int_equal(set_mirror(f, f->mirror, mirror_of(f)->spec_revision, true), 0);
    assert_int_equal(create_topic(f, "later", f->mirror), 0);
}

static void a_deleted_topic_is_copied_again_unless_it_was_promoted(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(create_topic(f, "orders", f->mirror), 0);
    assert_int_equal(delete_topic(f, "orders"), 0);
    assert_int_equal(create_topic(f, "orders", f->mirror), 0);
    assert_int_equal(change(f, "orders", MIRROR_PROMOTED, 0), 0);
    assert_int_equal(delete_topic(f, "orders"), 0);
    assert_int_equal(create_topic(f, "orders", f->mirror), ERR_REFUSED);
    assert_int_equal(create_topic(f, "orders", 0), 0);
}

static void the_name_of_a_deleted_copy_is_reserved_from_version_9(void **state)
{
    struct fixture *f = *state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetClusterVersion finalize = CAIRN__COMMAND__SET_CLUSTER_VERSION__INIT;

    assert_int_equal(create_topic(f, "orders", f->mirror), 0);
    assert_int_equal(delete_topic(f, "orders"), 0);
    assert_false(metadata_mirror_reserves(mirror_of(f), "orders"));

    finalize.version = MIRROR_READINESS_VERSION;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CLUSTER_VERSION;
    command.set_cluster_version = &finalize;
    assert_int_equal(propose(f, &command), 0);
    assert_int_equal(create_topic(f, "orders", f->mirror), 0);
    assert_int_equal(delete_topic(f, "orders"), 0);
    assert_true(metadata_mirror_reserves(mirror_of(f), "orders"));
    assert_int_equal(create_topic(f, "orders", f->mirror), 0);
    assert_false(metadata_mirror_reserves(mirror_of(f), "orders"));
}

/* Returns how many removals the mirror has then. */
static size_t set_muted(struct fixture *f, const char *value)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetConfigs configs = CAIRN__COMMAND__SET_CONFIGS__INIT;
    Cairn__Command__Setting setting = CAIRN__COMMAND__SETTING__INIT;

    setting.key = TEXT("group.g.lag.muted");
    setting.value = TEXT(value);
    configs.set = &(Cairn__Command__Setting *){&setting};
    configs.n_set = 1;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS;
    command.set_configs = &configs;
    assert_int_equal(propose(f, &command), 0);
    return mirror_of(f)->removals != NULL ? mirror_of(f)->removals->n_group_configs : 0;
}

static void removals_after_a_promotion_are_recorded_from_version_10(void **state)
{
    struct fixture *f = *state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetClusterVersion finalize = CAIRN__COMMAND__SET_CLUSTER_VERSION__INIT;

    assert_int_equal(change(f, NULL, MIRROR_PROMOTED, 0), 0);
    assert_int_equal(set_muted(f, ""), 0);
    finalize.version = MIRROR_REMOVALS_VERSION;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CLUSTER_VERSION;
    command.set_cluster_version = &finalize;
    assert_int_equal(propose(f, &command), 0);
    assert_int_equal(set_muted(f, ""), 1);
    assert_int_equal(set_muted(f, "true"), 0);
}

/* Erases the keys from @first to before @end. */
static void erase(struct fixture *f, const char *topic, uint32_t first, uint32_t end)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__ChangeErasure step = CAIRN__NATIVE__CHANGE_ERASURE__INIT;
    Cairn__Native__KeyChecksums checksums = CAIRN__NATIVE__KEY_CHECKSUMS__INIT;
    uint32_t values[ERASED_KEYS_COMPARED];

    checksums.values = values;
    checksums.topics = (char *[]){TEXT(topic)};
    checksums.n_topics = 1;
    for (uint32_t key = first; key < end; key++) {
        erased_keys_sample(&checksums, &key, sizeof key);
    }
    step.step = CAIRN__NATIVE__ERASURE_STEP__ERASURE_KEYS;
    step.time_ms = (int64_t)f->index;
    step.checksums = &checksums;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_ERASURE;
    command.change_erasure = &step;
    assert_int_equal(propose(f, &command), 0);
}

/* The topics "east" and "west" stand for one topic in two clusters. */
static void assert_lacking(const struct fixture *f, bool east, bool west)
{
    const struct erased_keys_side sides[] = {{"east", metadata_fsm_topic_named(f->fsm, "east")->erased_keys, 1},
                                             {"west", metadata_fsm_topic_named(f->fsm, "west")->erased_keys, 0}};
    char text[ERASED_KEYS_TEXT_SIZE];

    assert_int_equal(erased_keys_missing("orders", sides[1], sides[0], text), east);
    assert_int_equal(erased_keys_missing("orders", sides[0], sides[1], text), west);
}

static int reverse(struct fixture *f, const char *name, bool finish, int diverged);

static void erased_keys_are_compared_from_version_12(void **state)
{
    struct fixture *f = *state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetClusterVersion finalize = CAIRN__COMMAND__SET_CLUSTER_VERSION__INIT;

    assert_int_equal(create_topic(f, "east", 0), 0);
    assert_int_equal(create_topic(f, "west", f->mirror), 0);
    erase(f, "east", 0, 1);
    assert_lacking(f, false, false);
    finalize.version = ERASED_KEYS_VERSION;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CLUSTER_VERSION;
    command.set_cluster_version = &finalize;
    assert_int_equal(propose(f, &command), 0);
    erase(f, "east", 0, 1);
    erase(f, "east", 0, 1); /* one later command covers both */
    erase(f, "west", 1, 2);
    assert_lacking(f, true, true);
    erase(f, "west", 0, 1);
    erase(f, "east", 1, 2);
    assert_lacking(f, false, true); /* the standby was first, and may have copied a record since */
    erase(f, "west", 1, 2);
    assert_lacking(f, false, false);
    erase(f, "west", 1, 2); /* the customer has returned, and left again */
    assert_lacking(f, true, false);
    erase(f, "east", 1, 2);
    erase(f, "west", 1, 2);
    f->is_large = true;
    for (uint32_t first = 0; first < 4 * ERASED_KEYS_KEPT; first += 1500) { /* old keys leave the lists */
        erase(f, "east", first, first + 1500);
        assert_lacking(f, false, true);
        erase(f, "west", first, first + 1500);
        assert_lacking(f, false, false);
    }
    assert_int_equal(erased_keys_count(metadata_fsm_topic_named(f->fsm, "east")->erased_keys), ERASED_KEYS_KEPT);
    assert_int_equal(reverse(f, "east", false, -1), 0);
    assert_int_equal(reverse(f, "east", true, 0), 0); /* it copies the records that west has not erased yet */
    assert_lacking(f, true, false);
    erase(f, "west", 0, 1500);
    erase(f, "east", 0, 1500);
    assert_lacking(f, false, false);
}

static void only_a_mirror_without_following_topics_is_deleted(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(create_topic(f, "orders", f->mirror), 0);
    assert_int_equal(delete_mirror(f), ERR_REFUSED);
    assert_int_equal(change(f, "orders", MIRROR_PROMOTED, 0), 0);
    assert_int_equal(delete_mirror(f), 0);
    assert_int_equal(metadata_fsm_mirrors(f->fsm), 0);
    assert_null(mirroring_of(f, "orders")->mirror);
    assert_int_equal(mirroring_of(f, "orders")->state, MIRROR_PROMOTED);
}

/* @diverged -1: no partition has. */
static int reverse(struct fixture *f, const char *name, bool finish, int diverged)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__ReverseTopic c = CAIRN__NATIVE__REVERSE_TOPIC__INIT;
    uint8_t new_id[16] = {2, (uint8_t)f->index};
    uint8_t source_id[16] = {7};
    uint32_t partition = (uint32_t)diverged;

    c.mirror = f->mirror;
    c.topic_id = id_of(f, name);
    c.source_topic_id = (ProtobufCBinaryData){sizeof source_id, source_id};
    c.new_topic_id = (ProtobufCBinaryData){sizeof new_id, new_id};
    c.finish = finish;
    c.diverged = &partition;
    c.n_diverged = diverged >= 0;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REVERSE_TOPIC;
    command.reverse_topic = &c;
    return propose(f, &command);
}

static void a_reversed_topic_gets_a_new_id_and_new_groups_where_it_has_diverged(void **state)
{
    struct fixture *f = *state;

    for (int diverged = -1; diverged <= 0; diverged++) {
        const char *name = diverged < 0 ? "same" : "diverged";

        assert_int_equal(create_topic(f, name, 0), 0);
        const struct metadata_topic *t = metadata_fsm_topic_named(f->fsm, name);
        struct uuid id = t->id;
        uint64_t group = t->partitions[0].group;

        assert_int_equal(reverse(f, name, true, diverged), ERR_REFUSED);
        assert_int_equal(reverse(f, name, false, -1), 0);
        assert_int_equal(reverse(f, name, false, -1), 0);
        assert_int_equal(metadata_fsm_rules(f->fsm, t).follow_goal, FOLLOW_GOAL_FENCE);
        assert_int_equal(reverse(f, name, true, 1), ERR_INVALID);
        assert_int_equal(reverse(f, name, true, diverged), 0);
        assert_int_equal(metadata_fsm_rules(f->fsm, t).follow_goal, FOLLOW_GOAL_COPY);
        assert_true(metadata_fsm_topic_deleted(f->fsm, &id));
        assert_int_equal(metadata_fsm_group_deleted(f->fsm, group), diverged == 0);
        assert_ptr_equal(metadata_fsm_partition_of_group(f->fsm, t->partitions[0].group)->topic, t);
        assert_int_equal(reverse(f, name, false, -1), ERR_REFUSED);
    }
}

static void a_deletion_or_from_version_10_force_gives_up_a_reversal(void **state)
{
    struct fixture *f = *state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetClusterVersion finalize = CAIRN__COMMAND__SET_CLUSTER_VERSION__INIT;

    assert_int_equal(create_topic(f, "orders", 0), 0);
    assert_int_equal(reverse(f, "orders", false, -1), 0);
    assert_int_equal(change(f, NULL, MIRROR_PROMOTED, 0), ERR_REFUSED);
    assert_int_equal(change(f, NULL, MIRROR_FOLLOWING, 0), 0);
    finalize.version = MIRROR_SWITCHOVER_VERSION;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CLUSTER_VERSION;
    command.set_cluster_version = &finalize;
    assert_int_equal(propose(f, &command), 0);
    assert_int_equal(create_topic(f, "follows", f->mirror), 0);
    assert_int_equal(change(f, "follows", MIRROR_PROMOTED, 0), 0);
    assert_int_equal(mirroring_of(f, "orders")->state, MIRROR_REVERSING);
    assert_int_equal(delete_mirror(f), 0);
    assert_int_equal(mirroring_of(f, "orders")->state, MIRROR_PROMOTED);
    assert_null(mirroring_of(f, "orders")->mirror);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_spec_is_checked_and_never_overwritten_unseen, setup, teardown),
        cmocka_unit_test_setup_teardown(a_topic_that_exists_is_not_taken_over, setup, teardown),
        cmocka_unit_test_setup_teardown(a_promotion_covers_topics_that_appear_while_it_waits, setup, teardown),
        cmocka_unit_test_setup_teardown(a_deleted_topic_is_copied_again_unless_it_was_promoted, setup, teardown),
        cmocka_unit_test_setup_teardown(the_name_of_a_deleted_copy_is_reserved_from_version_9, setup, teardown),
        cmocka_unit_test_setup_teardown(removals_after_a_promotion_are_recorded_from_version_10, setup, teardown),
        cmocka_unit_test_setup_teardown(erased_keys_are_compared_from_version_12, setup, teardown),
        cmocka_unit_test_setup_teardown(only_a_mirror_without_following_topics_is_deleted, setup, teardown),
        cmocka_unit_test_setup_teardown(a_reversed_topic_gets_a_new_id_and_new_groups_where_it_has_diverged, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_deletion_or_from_version_10_force_gives_up_a_reversal, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
