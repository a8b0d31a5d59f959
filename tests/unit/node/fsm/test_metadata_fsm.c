/* The cluster's state machine: founding, nodes, topics, ids. */
#include <setjmp.h>
#include <malloc.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/fsm/access/access_admins.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_check.h"
#include "node/fsm/metadata/metadata_state.h"
#include "tests/unit/node/fsm/snapshot_check.h"

struct fixture {
    struct metadata_fsm *fsm;
    uint64_t index;
    struct metadata_reply reply;
};

static uint8_t ids[256][16]; /* made-up uuids, by number */

static ProtobufCBinaryData id_bytes(unsigned n)
{
    memset(ids[n], (int)n + 1, sizeof ids[n]);
    return (ProtobufCBinaryData){.len = 16, .data = ids[n]};
}

static int propose(struct fixture *w, Cairn__Command__MetadataCommand *command)
{
    struct entry *entry = metadata_command_entry(command);
    int rv;
    assert_non_null(entry);
    entry->index = ++w->index;
    rv = metadata_fsm_apply(w->fsm, entry, &w->reply);
    entry_release(entry);
    check_invariants(&metadata_fsm_kind, w->fsm);
    return rv;
}

static char listener_name[] = "client";
static char addresses[16][32];

static Cairn__Command__RegisterNode registration(unsigned node, unsigned disk, Cairn__Command__Setting *listener,
                                                 Cairn__Command__Setting **listeners)
{
    Cairn__Command__RegisterNode r = CAIRN__COMMAND__REGISTER_NODE__INIT;
    snprintf(addresses[node], sizeof addresses[node], "127.0.0.1:%u", 7000 + node);
    cairn__command__setting__init(listener);
    listener->key = listener_name;
    listener->value = addresses[node];
    listeners[0] = listener;
    r.node = node;
    r.disk_id = id_bytes(disk);
    r.peer_address = addresses[node];
    r.n_listeners = 1;
    r.listeners = listeners;
    r.version_max = 1;
    return r;
}

static int register_version(struct fixture *w, unsigned node, unsigned disk, uint32_t version_max)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__Setting listener;
    Cairn__Command__Setting *listeners[1];
    Cairn__Command__RegisterNode r = registration(node, disk, &listener, listeners);
    r.version_max = version_max;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_NODE;
    command.register_node = &r;
    return propose(w, &command);
}

static int register_node(struct fixture *w, unsigned node, unsigned disk)
{
    return register_version(w, node, disk, 1);
}

static void found(struct fixture *w)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__FoundCluster f = CAIRN__COMMAND__FOUND_CLUSTER__INIT;
    Cairn__Command__Setting listener[3];
    Cairn__Command__Setting *listeners[3][1];
    Cairn__Command__RegisterNode nodes[3];
    Cairn__Command__RegisterNode *pointers[3];
    for (unsigned i = 0; i < 3; i++) {
        nodes[i] = registration(i + 1, i + 1, &listener[i], listeners[i]);
        pointers[i] = &nodes[i];
    }
    f.cluster_id = id_bytes(60);
    f.n_founders = 3;
    f.founders = pointers;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_FOUND_CLUSTER;
    command.found_cluster = &f;
    assert_int_equal(propose(w, &command), 0);
}

static int setup(void **state)
{
    struct fixture *w = test_calloc(1, sizeof *w);
    w->fsm = metadata_fsm_new();
    found(w);
    assert_int_equal(w->reply.error, 0);
    *state = w;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *w = *state;
    metadata_fsm_free(check_snapshot(&metadata_fsm_kind, w->fsm));
    metadata_fsm_free(w->fsm);
    test_free(w);
    return 0;
}

/* Creates a topic with a command of @version. 0: the oldest version that has the command. */
static int create_as(struct fixture *w, uint32_t version, const char *name, unsigned id, unsigned partitions,
                     const char *config_value)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__CreateTopic c = CAIRN__COMMAND__CREATE_TOPIC__INIT;
    Cairn__Command__PartitionPlacement placements[8];
    Cairn__Command__PartitionPlacement *pointers[8];
    Cairn__Command__Setting config = CAIRN__COMMAND__SETTING__INIT;
    Cairn__Command__Setting *configs[1] = {&config};
    static uint32_t nodes[8][3];
    char key[] = "max.message.bytes";
    char value[32];
    char topic[300];

    for (unsigned i = 0; i < partitions; i++) {
        for (unsigned r = 0; r < 3; r++) {
            nodes[i][r] = (i + r) % 3 + 1;
        }
        cairn__command__partition_placement__init(&placements[i]);
        placements[i].n_nodes = 3;
        placements[i].nodes = nodes[i];
        pointers[i] = &placements[i];
    }
    snprintf(topic, sizeof topic, "%s", name);
    c.name = topic;
    c.topic_id = id_bytes(id);
    c.n_partitions = partitions;
    c.partitions = pointers;
    if (config_value != NULL) {
        snprintf(value, sizeof value, "%s", config_value);
        config.key = key;
        config.value = value;
        c.n_configs = 1;
        c.configs = configs;
    }
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_TOPIC;
    command.create_topic = &c;
    command.version = version;
    return propose(w, &command);
}

static int create(struct fixture *w, const char *name, unsigned id, unsigned partitions, const char *config_value)
{
    return create_as(w, 0, name, id, partitions, config_value);
}

static void delete_topic(struct fixture *w, unsigned id)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__DeleteTopic d = CAIRN__COMMAND__DELETE_TOPIC__INIT;
    d.topic_id = id_bytes(id);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_TOPIC;
    command.delete_topic = &d;
    assert_int_equal(propose(w, &command), 0);
}

static void founders_have_their_rank_and_a_cluster_is_founded_once(void **state)
{
    struct fixture *w = *state;
    uint64_t revision = metadata_fsm_revision(w->fsm);
    assert_int_equal(metadata_fsm_nodes(w->fsm), 3);
    assert_int_equal(metadata_fsm_node(w->fsm, 2)->metadata_replica, 2);
    assert_string_equal(metadata_node_listener(metadata_fsm_node(w->fsm, 3), "client"), "127.0.0.1:7003");
    assert_null(metadata_node_listener(metadata_fsm_node(w->fsm, 3), "kafka"));
    found(w);
    assert_int_equal(w->reply.error, ERR_EXISTS);
    assert_int_equal(metadata_fsm_revision(w->fsm), revision);
    assert_int_equal(metadata_fsm_index(w->fsm), w->index);
}

static void a_wiped_disk_under_a_known_id_is_refused(void **state)
{
    struct fixture *w = *state;
    assert_int_equal(register_node(w, 2, 40), 0);
    assert_int_equal(w->reply.error, ERR_DISK_WIPED);
    assert_int_equal(register_node(w, 2, 2), 0);
    assert_int_equal(w->reply.error, 0);
    assert_int_equal(metadata_fsm_node(w->fsm, 2)->metadata_replica, 2); /* a new registration does not change it */
}

static void nodes_stay_sorted_and_get_replica_ids_from_1024(void **state)
{
    struct fixture *w = *state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__IssueMetadataReplica issue = CAIRN__COMMAND__ISSUE_METADATA_REPLICA__INIT;
    assert_int_equal(register_node(w, 9, 9), 0);
    assert_int_equal(register_node(w, 5, 5), 0);
    assert_int_equal(metadata_fsm_node_at(w->fsm, 3)->node, 5);
    assert_int_equal(metadata_fsm_node_at(w->fsm, 4)->node, 9);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_ISSUE_METADATA_REPLICA;
    command.issue_metadata_replica = &issue;
    issue.node = 9;
    assert_int_equal(propose(w, &command), 0);
    assert_int_equal(w->reply.value, METADATA_ID_FIRST);
    assert_int_equal(propose(w, &command), 0);
    assert_int_equal(w->reply.value, METADATA_ID_FIRST); /* once a node */
    issue.node = 77;
    assert_int_equal(propose(w, &command), 0);
    assert_int_equal(w->reply.error, ERR_NOT_FOUND);
}

static void a_topic_gets_groups_and_replicas_that_are_never_issued_again(void **state)
{
    struct fixture *w = *state;
    const struct metadata_topic *t;
    uint64_t group;

    assert_int_equal(create(w, "orders", 10, 6, NULL), 0);
    assert_int_equal(w->reply.error, 0);
    t = metadata_fsm_topic_named(w->fsm, "orders");
    assert_non_null(t);
    assert_ptr_equal(t, metadata_fsm_topic(w->fsm, &w->reply.topic_id));
    assert_int_equal(metadata_fsm_partition_count(w->fsm), 6);
    for (uint32_t i = 0; i < 6; i++) {
        const struct metadata_partition *p = &t->partitions[i];
        assert_int_equal(p->group, METADATA_ID_FIRST + i);
        assert_int_equal(p->preferred_node, i % 3 + 1);
        assert_ptr_equal(metadata_fsm_partition_of_group(w->fsm, p->group), p);
        for (uint32_t r = 0; r < 3; r++) {
            assert_int_equal(p->replicas[r].replica, METADATA_ID_FIRST + i * 3 + r);
            assert_true(p->replicas[r].founder);
        }
    }
    group = t->partitions[0].group;
    delete_topic(w, 10);
    assert_null(metadata_fsm_topic_named(w->fsm, "orders"));
    assert_null(metadata_fsm_partition_of_group(w->fsm, group));
    assert_true(metadata_fsm_group_deleted(w->fsm, group));
    assert_false(metadata_fsm_group_deleted(w->fsm, group + 100));
    assert_int_equal(metadata_fsm_partition_count(w->fsm), 0);

    assert_int_equal(create(w, "orders", 11, 1, NULL), 0);
    t = metadata_fsm_topic_named(w->fsm, "orders");
    assert_int_equal(t->partitions[0].group, METADATA_ID_FIRST + 6);
    assert_int_equal(t->partitions[0].replicas[0].replica, METADATA_ID_FIRST + 18);
    delete_topic(w, 10);
    assert_int_equal(w->reply.error, ERR_UNKNOWN_TOPIC);
}

static void refused_topics_change_nothing(void **state)
{
    struct fixture *w = *state;
    char long_name[METADATA_NAME_MAX + 2];
    uint64_t revision;

    assert_int_equal(create(w, "a", 10, 1, NULL), 0);
    revision = metadata_fsm_revision(w->fsm);
    memset(long_name, 'x', sizeof long_name);
    long_name[sizeof long_name - 1] = '\0';
    assert_int_equal(create(w, "a", 11, 1, NULL), 0);
    assert_int_equal(w->reply.error, ERR_TOPIC_EXISTS);
    assert_int_equal(create(w, "b", 10, 1, NULL), 0);
    assert_int_equal(w->reply.error, ERR_INVALID);
    assert_int_equal(create(w, "..", 11, 1, NULL), 0);
    assert_int_equal(w->reply.error, ERR_INVALID_TOPIC);
    assert_int_equal(create(w, "a b", 11, 1, NULL), 0);
    assert_int_equal(w->reply.error, ERR_INVALID_TOPIC);
    assert_int_equal(create(w, long_name, 11, 1, NULL), 0);
    assert_int_equal(w->reply.error, ERR_INVALID_TOPIC);
    assert_int_equal(create(w, "b", 11, 0, NULL), 0);
    assert_int_equal(w->reply.error, ERR_INVALID_PARTITIONS);
    assert_int_equal(create(w, "b", 11, 1, "12"), 0);
    assert_int_equal(w->reply.error, ERR_INVALID_CONFIG);
    assert_true(w->reply.text[0] != '\0');
    assert_int_equal(metadata_fsm_topic_count(w->fsm), 1);
    assert_int_equal(metadata_fsm_revision(w->fsm), revision);
    assert_int_equal(metadata_fsm_index(w->fsm), w->index);
    assert_int_equal(create(w, "b", 11, 1, "4096"), 0);
    assert_int_equal(w->reply.error, 0);
    assert_string_equal(metadata_topic_config(metadata_fsm_topic_named(w->fsm, "b"), "max.message.bytes"), "4096");
    assert_string_equal(metadata_topic_config(metadata_fsm_topic_named(w->fsm, "a"), "max.message.bytes"), "1048588");
    assert_null(metadata_topic_config(metadata_fsm_topic_named(w->fsm, "a"), "no.such.key"));
}

static void producer_id_blocks_never_overlap(void **state)
{
    struct fixture *w = *state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__AllocateProducerIds a = CAIRN__COMMAND__ALLOCATE_PRODUCER_IDS__INIT;
    int64_t first;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_ALLOCATE_PRODUCER_IDS;
    command.allocate_producer_ids = &a;
    a.node = 1;
    a.count = 1000;
    assert_int_equal(propose(w, &command), 0);
    first = w->reply.value;
    a.node = 2;
    assert_int_equal(propose(w, &command), 0);
    assert_int_equal(w->reply.value, first + 1000);
    a.count = METADATA_PRODUCER_BLOCK_MAX + 1;
    assert_int_equal(propose(w, &command), 0);
    assert_int_equal(w->reply.error, ERR_INVALID);
}

static void garbage_and_newer_commands_stop_the_replica(void **state)
{
    struct fixture *w = *state;
    struct buf *buf = buf_new(NULL, 8);
    struct entry *entry;
    memset(buf->data, 0xff, 8);
    entry = entry_new(ENTRY_COMMAND, buf, buf->data, 8);
    entry->index = ++w->index;
    assert_int_equal(metadata_fsm_apply(w->fsm, entry, &w->reply), ERR_MALFORMED);
    entry_release(entry);
    buf->data[0] = 0x08; /* version = 2, nothing else */
    buf->data[1] = 0x02;
    entry = entry_new(ENTRY_COMMAND, buf, buf->data, 2);
    entry->index = w->index;
    assert_int_equal(metadata_fsm_apply(w->fsm, entry, &w->reply), ERR_VERSION);
    entry_release(entry);
    buf_release(buf);
}

static void equal_commands_give_equal_digests(void **state)
{
    struct fixture *w = *state;
    struct fixture other = {.fsm = metadata_fsm_new()};
    found(&other);
    assert_int_equal(create(w, "a", 10, 3, "4096"), 0);
    assert_int_equal(create(&other, "a", 10, 3, "4096"), 0);
    assert_int_equal(metadata_fsm_digest(w->fsm), metadata_fsm_digest(other.fsm));
    assert_int_equal(register_node(w, 4, 4), 0);
    assert_int_equal(register_node(&other, 4, 5), 0);
    assert_int_not_equal(metadata_fsm_digest(w->fsm), metadata_fsm_digest(other.fsm));
    metadata_fsm_free(other.fsm);
}

static int create_coordinators(struct fixture *w, uint32_t first_node, unsigned count)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__CreateCoordinators c = CAIRN__COMMAND__CREATE_COORDINATORS__INIT;
    Cairn__Command__PartitionPlacement placement = CAIRN__COMMAND__PARTITION_PLACEMENT__INIT;
    Cairn__Command__PartitionPlacement *pointers[METADATA_COORDINATORS_MAX + 1];
    uint32_t nodes[2] = {first_node, 2};
    placement.n_nodes = 2;
    placement.nodes = nodes;
    for (unsigned i = 0; i < count; i++) {
        pointers[i] = &placement;
    }
    c.n_groups = count;
    c.groups = pointers;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_COORDINATORS;
    command.create_coordinators = &c;
    assert_int_equal(propose(w, &command), 0);
    return w->reply.error;
}

static void coordinators_are_made_once_under_fixed_group_ids(void **state)
{
    struct fixture *w = *state;
    const struct metadata_topic *t;
    uint32_t digest = metadata_fsm_digest(w->fsm);

    assert_null(metadata_fsm_coordinators(w->fsm));
    assert_int_equal(create_coordinators(w, 9, 16), ERR_INVALID_REPLICAS); /* no such node */
    assert_int_equal(create_coordinators(w, 2, 16), ERR_INVALID_REPLICAS); /* twice the same */
    assert_int_equal(create_coordinators(w, 1, 0), ERR_INVALID_PARTITIONS);
    assert_int_equal(create_coordinators(w, 1, METADATA_COORDINATORS_MAX + 1), ERR_INVALID_PARTITIONS);
    assert_null(metadata_fsm_coordinators(w->fsm));
    assert_int_equal(create_coordinators(w, 1, 16), 0);
    t = metadata_fsm_coordinators(w->fsm);
    assert_int_equal(t->n_partitions, 16);
    for (uint32_t i = 0; i < 16; i++) {
        assert_int_equal(t->partitions[i].group, METADATA_COORDINATOR_GROUP_FIRST + i);
        assert_true(metadata_is_coordinator(t->partitions[i].group));
        assert_int_equal(t->partitions[i].replicas[0].replica, 1024 + 2 * i);
        assert_ptr_equal(metadata_fsm_partition_of_group(w->fsm, t->partitions[i].group), &t->partitions[i]);
    }
    assert_false(metadata_is_coordinator(METADATA_GROUP));
    assert_false(metadata_is_coordinator(METADATA_ID_FIRST));
    assert_int_equal(metadata_fsm_topic_count(w->fsm), 0); /* it is not shown as a topic */
    assert_true(list_empty(metadata_fsm_topics(w->fsm)));
    assert_int_not_equal(metadata_fsm_digest(w->fsm), digest);
    assert_int_equal(create_coordinators(w, 1, 16), ERR_EXISTS);
}

/* During an upgrade, members may run an older program. Commands that they know must carry a version that they know. */
static void commands_carry_the_oldest_version_that_has_them(void **state)
{
    struct fixture *w = *state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__CreateCoordinators c = CAIRN__COMMAND__CREATE_COORDINATORS__INIT;
    Cairn__Command__AllocateProducerIds a = CAIRN__COMMAND__ALLOCATE_PRODUCER_IDS__INIT;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_ALLOCATE_PRODUCER_IDS;
    command.allocate_producer_ids = &a;
    entry_release(metadata_command_entry(&command));
    assert_int_equal(command.version, 1);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_COORDINATORS;
    command.create_coordinators = &c;
    entry_release(metadata_command_entry(&command));
    assert_int_equal(command.version, 2);
    assert_int_equal(metadata_fsm_version(w->fsm), 1); /* as the nodes here have registered */
}

static int set_version(struct fixture *w, uint32_t version)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetClusterVersion c = CAIRN__COMMAND__SET_CLUSTER_VERSION__INIT;
    c.version = version;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CLUSTER_VERSION;
    command.set_cluster_version = &c;
    return propose(w, &command);
}

static void a_new_cluster_begins_with_what_all_founders_know(void **state)
{
    struct fixture *w = *state;
    for (unsigned node = 1; node <= 3; node++) {
        assert_int_equal(metadata_fsm_version(w->fsm), 1);
        assert_int_equal(register_version(w, node, node, METADATA_COMMAND_VERSION), 0);
    }
    assert_int_equal(metadata_fsm_version(w->fsm), METADATA_COMMAND_VERSION);
}

/* Older programs raised the version to 2 automatically. An operator must raise it to any later version. */
static void after_an_upgrade_only_an_operator_raises_the_version(void **state)
{
    struct fixture *w = *state;
    for (unsigned node = 1; node <= 3; node++) {
        assert_int_equal(register_version(w, node, node, 2), 0);
    }
    assert_int_equal(metadata_fsm_version(w->fsm), 2);
    assert_int_equal(register_version(w, 1, 1, 3), 0);
    assert_int_equal(register_version(w, 2, 2, 3), 0);
    assert_int_equal(set_version(w, 3), 0);
    assert_int_equal(w->reply.error, ERR_VERSION);
    assert_non_null(strstr(w->reply.text, "node 3"));
    assert_int_equal(register_version(w, 2, 2, 2), 0); /* back to the older program */
    assert_int_equal(w->reply.error, 0);
    assert_int_equal(register_version(w, 2, 2, 3), 0);
    assert_int_equal(register_version(w, 3, 3, 3), 0);
    assert_int_equal(metadata_fsm_version(w->fsm), 2);
    assert_int_equal(metadata_fsm_version_possible(w->fsm), 3);
    assert_int_equal(set_version(w, 3), 0);
    assert_int_equal(w->reply.error, 0);
    assert_int_equal(metadata_fsm_version(w->fsm), 3);
    assert_int_equal(register_version(w, 2, 2, 2), 0); /* too late */
    assert_int_equal(w->reply.error, ERR_VERSION);
    assert_int_equal(metadata_fsm_node(w->fsm, 2)->version_max, 3);
    assert_int_equal(set_version(w, 2), 0); /* it never falls */
    assert_int_equal(metadata_fsm_version(w->fsm), 3);
}

/* Older programs refuse such an item, so accepting it earlier would make the replicas differ. */
static void long_user_names_wait_for_their_cluster_version(void **state)
{
    struct fixture *w = *state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__AccessChange change = CAIRN__NATIVE__ACCESS_CHANGE__INIT;
    AccessItems items = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    char longest[ACCESS_PRINCIPAL_SIZE] = "";
    Acl rule = acl_make(longest, ACL_READ, ACL_TOPIC, longest, "*");
    Acl *rules = &rule;

    memset(longest, 'x', sizeof longest - 1);
    items.acls = &rules;
    items.n_acls = 1;
    change.put = &items;
    change.secret = (ProtobufCBinaryData){ACCESS_SECRET_SIZE, (uint8_t *)longest};
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_ACCESS;
    command.change_access = &change;
    for (uint32_t version = ACCESS_LONG_USERS_VERSION - 1; version <= ACCESS_LONG_USERS_VERSION; version++) {
        for (unsigned node = 1; node <= 3; node++) {
            assert_int_equal(register_version(w, node, node, version), 0);
        }
        assert_int_equal(set_version(w, version), 0);
        assert_int_equal(propose(w, &command), 0);
        assert_int_equal(w->reply.error, version < ACCESS_LONG_USERS_VERSION ? ERR_VERSION : 0);
        assert_int_equal(metadata_fsm_access(w->fsm)->tables[ACCESS_ACLS].n, version == ACCESS_LONG_USERS_VERSION);
    }
}

/* @logins is NULL for a change through admin.sock. */
static int change_admin(struct fixture *w, const char *user, bool removes, AdminLogins *logins)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__AccessChange change = CAIRN__NATIVE__ACCESS_CHANGE__INIT;
    AccessItems items = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    uint8_t secret[ACCESS_SECRET_SIZE] = {};
    Admin admin = CAIRN__NATIVE__ADMIN__INIT;
    Admin *admins = &admin;

    admin.user = (char *)(uintptr_t)user;
    items.admins = &admins;
    items.n_admins = 1;
    change.remove = removes ? &items : NULL;
    change.put = removes ? NULL : &items;
    change.secret = (ProtobufCBinaryData){sizeof secret, secret};
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_ACCESS;
    command.change_access = &change;
    command.keeps_admin = logins;
    assert_int_equal(propose(w, &command), 0);
    return w->reply.error;
}

/* Each proposer has seen two administrators. */
static void concurrent_demotions_leave_one_administrator(void **state)
{
    struct fixture *w = *state;
    const struct access_list *admins = &metadata_fsm_access(w->fsm)->tables[ACCESS_ADMINS];
    AdminLogins logins = CAIRN__COMMAND__ADMIN_LOGINS__INIT;
    char first_admin[] = "root";

    for (unsigned node = 1; node <= 3; node++) {
        assert_int_equal(register_version(w, node, node, SAFE_DEFAULTS_VERSION), 0);
    }
    assert_int_equal(set_version(w, SAFE_DEFAULTS_VERSION), 0);
    assert_int_equal(change_admin(w, "alice", false, &logins), 0);
    assert_int_equal(change_admin(w, "bob", false, &logins), 0);
    assert_int_equal(change_admin(w, "alice", true, &logins), 0);
    assert_int_equal(change_admin(w, "bob", true, &logins), ERR_REFUSED);
    assert_string_equal(w->reply.text, ACCESS_LAST_ADMIN);
    assert_int_equal(admins->n, 1);

    assert_int_equal(change_admin(w, "bob", true, NULL), 0);
    assert_int_equal(change_admin(w, "bob", false, NULL), 0);
    logins.first_admin = first_admin;
    assert_int_equal(change_admin(w, "bob", true, &logins), 0);
    assert_int_equal(admins->n, 0);
}

static void a_missing_version_is_final_only_if_it_needs_an_operator(void **state)
{
    struct fixture *w = *state;
    char text[ERRMSG_SIZE];

    assert_int_equal(metadata_fsm_require(w->fsm, 3, "tea", text), ERR_NOT_FORMED);
    assert_non_null(strstr(text, "seed node"));
    assert_int_equal(register_version(w, 1, 1, 3), 0);
    assert_int_equal(metadata_fsm_require(w->fsm, 3, NULL, NULL), ERR_NOT_FORMED);
    assert_int_equal(register_version(w, 2, 2, 3), 0);
    assert_int_equal(register_version(w, 3, 3, 3), 0);
    assert_int_equal(metadata_fsm_require(w->fsm, 3, NULL, NULL), 0);
    assert_int_equal(metadata_fsm_require(w->fsm, 4, "tea", text), ERR_VERSION);
    assert_non_null(strstr(text, "--finalize"));
}

static void an_empty_config_is_left_where_it_is(void **state)
{
    static const char empty[1] = "";
    (void)state;
    metadata_tidy_config("retention.ms", (char *)(uintptr_t)empty);
    metadata_tidy_config("cleanup.policy", (char *)(uintptr_t)empty);
    metadata_tidy_config("no.such.key", (char *)(uintptr_t)empty);
}

static void deleted_topics_stay_known(void **state)
{
    struct fixture *w = *state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__DeleteTopic del = CAIRN__COMMAND__DELETE_TOPIC__INIT;
    struct uuid id;
    struct uuid other;
    create(w, "a", 10, 1, NULL);
    create(w, "b", 11, 1, NULL);
    memcpy(other.bytes, id_bytes(11).data, 16);
    del.topic_id = id_bytes(10);
    memcpy(id.bytes, del.topic_id.data, 16);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_TOPIC;
    command.delete_topic = &del;
    assert_int_equal(metadata_fsm_deleted_topics(w->fsm), 0);
    assert_false(metadata_fsm_topic_deleted(w->fsm, &id));
    assert_int_equal(propose(w, &command), 0);
    assert_true(metadata_fsm_topic_deleted(w->fsm, &id));
    assert_false(metadata_fsm_topic_deleted(w->fsm, &other));
    assert_int_equal(metadata_fsm_deleted_topics(w->fsm), 1);
}

static int create_partitions(struct fixture *w, unsigned id, unsigned first, unsigned more, unsigned replicas)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__CreatePartitions c = CAIRN__COMMAND__CREATE_PARTITIONS__INIT;
    Cairn__Command__PartitionPlacement placement = CAIRN__COMMAND__PARTITION_PLACEMENT__INIT;
    Cairn__Command__PartitionPlacement *pointers[8];
    uint32_t nodes[3] = {2, 3, 1};

    placement.n_nodes = replicas;
    placement.nodes = nodes;
    for (unsigned i = 0; i < more; i++) {
        pointers[i] = &placement;
    }
    c.topic_id = id_bytes(id);
    c.first = first;
    c.n_partitions = more;
    c.partitions = pointers;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_PARTITIONS;
    command.create_partitions = &c;
    return propose(w, &command);
}

static void a_topic_gets_more_partitions_behind_those_it_has(void **state)
{
    struct fixture *w = *state;
    const struct metadata_topic *t;
    uint64_t groups[4];

    assert_int_equal(create(w, "a", 10, 2, NULL), 0);
    assert_int_equal(create(w, "b", 11, 1, NULL), 0);
    t = metadata_fsm_topic_named(w->fsm, "a");
    groups[0] = t->partitions[0].group;
    groups[1] = t->partitions[1].group;

    assert_int_equal(create_partitions(w, 10, 1, 2, 3), 0); /* the command was proposed when the topic still had one */
    assert_int_equal(w->reply.error, ERR_INVALID_PARTITIONS);
    assert_int_equal(create_partitions(w, 10, 2, 0, 3), 0);
    assert_int_equal(w->reply.error, ERR_INVALID_PARTITIONS);
    assert_int_equal(create_partitions(w, 10, 2, 2, 2), 0); /* fewer replicas than the topic has */
    assert_int_equal(w->reply.error, ERR_INVALID_REPLICAS);
    assert_int_equal(create_partitions(w, 12, 2, 2, 3), 0);
    assert_int_equal(w->reply.error, ERR_UNKNOWN_TOPIC);
    assert_int_equal(metadata_fsm_partition_count(w->fsm), 3);

    assert_int_equal(create_partitions(w, 10, 2, 2, 3), 0);
    assert_int_equal(w->reply.error, 0);
    t = metadata_fsm_topic_named(w->fsm, "a");
    assert_int_equal(t->n_partitions, 4);
    assert_int_equal(metadata_fsm_partition_count(w->fsm), 5);
    assert_int_equal(t->partitions[0].group, groups[0]);
    assert_int_equal(t->partitions[1].group, groups[1]);
    assert_true(t->partitions[2].group > metadata_fsm_topic_named(w->fsm, "b")->partitions[0].group);
    for (unsigned i = 0; i < 4; i++) {
        assert_int_equal(t->partitions[i].partition, i);
        assert_ptr_equal(t->partitions[i].topic, t);
        assert_ptr_equal(metadata_fsm_partition_of_group(w->fsm, t->partitions[i].group), &t->partitions[i]);
    }
    assert_int_equal(t->partitions[3].preferred_node, 2);
    groups[2] = t->partitions[2].group;
    delete_topic(w, 10);
    assert_true(metadata_fsm_group_deleted(w->fsm, groups[2]));
    assert_int_equal(metadata_fsm_partition_count(w->fsm), 1);
}

static void configs_are_kafkas_and_what_we_do_not_keep_is_refused(void **state)
{
    static const struct {
        const char *key;
        const char *value;
        int error;
    } cases[] = {
        {"retention.ms", "-1", 0},
        {"retention.ms", "-2", ERR_INVALID_CONFIG},
        {"retention.ms", "5m", ERR_INVALID_CONFIG},
        {"retention.ms", "", ERR_INVALID_CONFIG},
        {"retention.ms", "99999999999999999999", ERR_INVALID_CONFIG},
        {"cleanup.policy", "compact,delete", 0},
        {"cleanup.policy", "compact,", ERR_INVALID_CONFIG},
        {"cleanup.policy", "none", 0},
        {"cleanup.policy", "none,delete", ERR_INVALID_CONFIG},
        {"cleanup.policy", "shred", ERR_INVALID_CONFIG},
        {"compression.type", "zstd", 0},
        {"compression.type", "zstd,lz4", ERR_INVALID_CONFIG},
        {"min.cleanable.dirty.ratio", "0.25", 0},
        {"min.cleanable.dirty.ratio", "1.5", ERR_INVALID_CONFIG},
        {"preallocate", "true", 0},
        {"preallocate", "yes", ERR_INVALID_CONFIG},
        {"unclean.leader.election.enable", "false", 0},
        {"unclean.leader.election.enable", "true", ERR_INVALID_CONFIG},
        {"message.timestamp.type", "LogAppendTime", 0},
        {"message.timestamp.type", "Now", ERR_INVALID_CONFIG},
        {"max.message.bytes", "12", ERR_INVALID_CONFIG},
        {"no.such.key", "1", ERR_INVALID_CONFIG},
    };
    char text[ERRMSG_SIZE];
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(metadata_check_config(cases[i].key, cases[i].value, text), cases[i].error);
    }
    assert_int_equal(metadata_config_version("max.message.bytes", "4096"), 1);
    assert_int_equal(metadata_config_version("retention.ms", "1"), 2);
    assert_int_equal(metadata_config_version("compression.gzip.level", "1"), 3);
    assert_int_equal(metadata_config_version("message.timestamp.type", "CreateTime"), 2);
    assert_int_equal(metadata_config_version("message.timestamp.type", "LogAppendTime"), 4);
    assert_int_equal(metadata_config_version("cleanup.policy", "none"), 7);
}

static void alter(struct fixture *w, uint32_t version, unsigned id, const char *key, const char *value)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__AlterTopic c = CAIRN__COMMAND__ALTER_TOPIC__INIT;
    Cairn__Command__Setting setting = CAIRN__COMMAND__SETTING__INIT;
    Cairn__Command__Setting *settings[1] = {&setting};
    char memory[2][64];
    snprintf(memory[0], sizeof memory[0], "%s", key);
    snprintf(memory[1], sizeof memory[1], "%s", value);
    setting.key = memory[0];
    setting.value = memory[1];
    c.topic_id = id_bytes(id);
    c.n_set = 1;
    c.set = settings;
    command.version = version;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_ALTER_TOPIC;
    command.alter_topic = &c;
    assert_int_equal(propose(w, &command), 0);
}

/* All nodes must come to the same result: what older nodes refuse must be refused, and what the newer ones accepted
 * must be stored unchanged. */
static void a_command_is_judged_by_the_rules_of_its_version(void **state)
{
    struct fixture *w = *state;
    const struct metadata_topic *t;

    create(w, "a.b", 10, 1, NULL);
    t = metadata_fsm_topic_named(w->fsm, "a.b");
    alter(w, 0, 10, "compression.gzip.level", "5"); /* version 2 does not know it */
    assert_int_equal(w->reply.error, ERR_INVALID_CONFIG);
    alter(w, 0, 10, "retention.ms", "often");
    assert_int_equal(w->reply.error, ERR_INVALID_CONFIG);
    alter(w, 0, 10, "retention.ms", "5");
    assert_int_equal(w->reply.error, 0);
    alter(w, METADATA_CONFIGS_TRUSTED_VERSION, 10, "compression.gzip.level", "5");
    alter(w, METADATA_CONFIGS_TRUSTED_VERSION, 10, "of.a.later.version", "7");
    assert_int_equal(w->reply.error, 0);
    assert_string_equal(metadata_topic_config_set(t, "compression.gzip.level"), "5");
    assert_string_equal(metadata_topic_config_set(t, "of.a.later.version"), "7");

    create_as(w, METADATA_CONFIGS_TRUSTED_VERSION, "a_b", 11, 1, NULL);
    assert_int_equal(w->reply.error, ERR_INVALID_TOPIC);
    assert_non_null(strstr(w->reply.text, "collides"));
    create(w, "a_b", 11, 1, NULL); /* older nodes allow it */
    assert_int_equal(w->reply.error, 0);
    delete_topic(w, 10);
    assert_string_equal(metadata_fsm_topic_like(w->fsm, "a.b")->name, "a_b");
    delete_topic(w, 11);
    assert_null(metadata_fsm_topic_like(w->fsm, "a.b"));
}

/* An upgrade must not delete records before an operator has finalized it. */
static void an_older_cluster_keeps_what_it_has(void **state)
{
    struct fixture *w = *state;
    const struct metadata_topic *t;

    create(w, "t", 10, 1, NULL);
    t = metadata_fsm_topic_named(w->fsm, "t");
    for (unsigned node = 1; node <= 3; node++) {
        assert_int_equal(register_version(w, node, node, 3), 0);
    }
    for (unsigned node = 1; node <= 3; node++) {
        assert_int_equal(register_version(w, node, node, METADATA_RULES_VERSION), 0);
    }
    assert_int_equal(metadata_fsm_rules(w->fsm, t).retention_ms, -1);
    assert_true(metadata_fsm_rules(w->fsm, t).timestamp_after_max_ms == INT64_MAX);
    assert_int_equal(set_version(w, METADATA_RULES_VERSION), 0);
    assert_int_equal(metadata_fsm_rules(w->fsm, t).retention_ms, 604800000);
    assert_int_equal(metadata_fsm_rules(w->fsm, t).timestamp_after_max_ms, 3600000);
}

static void rules_follow_the_configs(void **state)
{
    struct fixture *w = *state;
    const struct metadata_topic *t;

    create(w, "a", 10, 1, NULL);
    t = metadata_fsm_topic_named(w->fsm, "a");
    assert_true(t->rules.deletes && !t->rules.compacts);
    alter(w, 0, 10, "cleanup.policy", "compact");
    assert_true(!t->rules.deletes && t->rules.compacts);
    alter(w, 0, 10, "cleanup.policy", "delete,compact");
    assert_true(t->rules.deletes && t->rules.compacts);
    alter(w, 0, 10, "cleanup.policy", "none"); /* older nodes judge such a command, and refuse it */
    assert_true(t->rules.deletes && t->rules.compacts);
    alter(w, METADATA_CONFIGS_TRUSTED_VERSION, 10, "cleanup.policy", "none");
    assert_true(!t->rules.deletes && !t->rules.compacts);
    alter(w, 0, 10, "cleanup.policy", "");
    assert_true(t->rules.deletes && !t->rules.compacts);
}

/* Of a deleted topic only the id is kept. For its partitions it is enough that group ids are never given out again. */
static void deleted_partitions_take_no_memory(void **state)
{
    struct fixture *w = *state;
    size_t before = 0;
    for (unsigned i = 0; i < 240; i++) {
        if (i == 40) {
            before = mallinfo2().uordblks;
        }
        assert_int_equal(create(w, "t", 10 + i, 8, NULL), 0);
        assert_int_equal(w->reply.error, 0);
        delete_topic(w, 10 + i);
    }
    assert_in_range(mallinfo2().uordblks, 0, before + 200u * 8 * 30); /* 24 KB of ids and their table */
}

static int move(struct fixture *w, uint64_t group, uint64_t revision, uint32_t *nodes, size_t n)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__MovePartitions moves = CAIRN__COMMAND__MOVE_PARTITIONS__INIT;
    Cairn__Command__PartitionMove one = CAIRN__COMMAND__PARTITION_MOVE__INIT;
    Cairn__Command__PartitionMove *all[1] = {&one};
    one.group = group;
    one.revision = revision;
    one.nodes = nodes;
    one.n_nodes = n;
    moves.moves = all;
    moves.n_moves = 1;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_MOVE_PARTITIONS;
    command.move_partitions = &moves;
    assert_int_equal(propose(w, &command), 0);
    return w->reply.error;
}

static int finish_move(struct fixture *w, uint64_t group, uint64_t revision)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__FinishMove end = CAIRN__COMMAND__FINISH_MOVE__INIT;
    end.group = group;
    end.revision = revision;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_FINISH_MOVE;
    command.finish_move = &end;
    assert_int_equal(propose(w, &command), 0);
    return w->reply.error;
}

/* Its node deletes the data of a replica that is not listed. */
static void an_old_replica_stays_listed_until_the_move_is_over(void **state)
{
    struct fixture *w = *state;
    uint32_t nodes[3] = {4, 2, 3};
    uint32_t strange[1] = {9};
    uint32_t old[METADATA_REPLICAS_MAX];
    const struct metadata_partition *p;
    uint64_t first;

    assert_int_equal(register_node(w, 4, 4), 0);
    assert_int_equal(create(w, "t", 10, 1, NULL), 0);
    p = &metadata_fsm_topic_named(w->fsm, "t")->partitions[0];
    assert_int_equal(move(w, p->group, 0, strange, 1), ERR_INVALID_REPLICAS);
    assert_false(p->moves);
    first = p->replicas[0].replica;
    assert_int_equal(move(w, p->group, 0, nodes, 3), 0);
    assert_int_equal(move(w, p->group, 0, nodes, 3), ERR_BUSY); /* made from what was there before */
    assert_int_equal(p->n_replicas, 4);
    assert_true(p->replicas[0].adding && p->replicas[0].node == 4);
    assert_true(p->replicas[3].removing && p->replicas[3].replica == first);
    assert_int_equal(p->preferred_node, 1);
    assert_int_equal(metadata_partition_origin(p, old), 3);
    assert_true(old[0] == 1 && old[1] == 2 && old[2] == 3);
    assert_int_equal(finish_move(w, p->group, 0), ERR_BUSY);
    assert_int_equal(finish_move(w, p->group, p->revision), 0);
    assert_true(!p->moves && p->n_replicas == 3 && p->preferred_node == 4);
    assert_int_equal(move(w, p->group, p->revision, strange, 0), ERR_INVALID_REPLICAS);
    nodes[0] = 1;
    assert_int_equal(move(w, p->group, p->revision, nodes, 3), 0); /* snapshots have moves, too: teardown() */
    assert_int_not_equal(p->replicas[0].replica, first);
}

static void the_offsets_topic_has_as_many_replicas_as_the_coordinators(void **state)
{
    struct fixture *w = *state;

    assert_int_equal(create_coordinators(w, 1, 16), 0);
    assert_int_equal(move(w, METADATA_COORDINATOR_GROUP_FIRST, 0, (uint32_t[]){1, 2, 3}, 3), 0);
    assert_int_equal(finish_move(w, METADATA_COORDINATOR_GROUP_FIRST, w->index), 0);
    assert_int_equal(w->fsm->offsets_topic.replication, 3);
}

#define EXPECT_BROKEN(field, value, words) EXPECT_BROKEN_IN(metadata_fsm_check(m), field, value, words)

static void broken_metadata_is_found(void **state)
{
    struct fixture *w = *state;
    struct metadata_fsm *m = w->fsm;

    assert_int_equal(create(w, "t", 10, 2, NULL), 0);
    assert_int_equal(create_coordinators(w, 1, 1), 0);
    struct metadata_topic *t = &m->topics_by_id->topic;
    struct metadata_partition *p = &t->partitions[0];

    EXPECT_BROKEN(m->revision, m->index + 1, "revision");
    EXPECT_BROKEN(m->nodes[0]->node, 2, "out of order");
    EXPECT_BROKEN(m->cluster_version, 5, "cluster's version");
    EXPECT_BROKEN(m->configs.texts[0], "stale", "neither the value");
    EXPECT_BROKEN(m->configs.size_bytes, 1, "size of the cluster configs");
    EXPECT_BROKEN(m->registry.bytes, 1, "size of the registry");
    EXPECT_BROKEN(m->n_partitions, 3, "count of topics or partitions");
    EXPECT_BROKEN(m->changes.loads[0].leaders, 0, "preferred leaders");
    EXPECT_BROKEN(m->offsets_topic.replication, 3, "__consumer_offsets");
    EXPECT_BROKEN(m->group_next, p->group, "not issued");
    EXPECT_BROKEN(m->replica_next, p->replicas[0].replica, "not issued");
    EXPECT_BROKEN(t->name[0], 'u', "cannot be found");
    EXPECT_BROKEN(t->deleted_ms, 1, "wrong list");
    EXPECT_BROKEN(t->mirroring.state, MIRROR_FOLLOWING, "mirror");
    EXPECT_BROKEN(t->rules.retention_ms, 1, "rules");
    EXPECT_BROKEN(p->partition, 1, "not in its place");
    EXPECT_BROKEN(p->group, t->partitions[1].group, "by its group id");
    EXPECT_BROKEN(p->preferred_node, 4, "preferred node");
    EXPECT_BROKEN(p->replicas[1].node, 4, "not part of the cluster");
    EXPECT_BROKEN(p->replicas[1], p->replicas[0], "two replicas on one node");
    struct metadata_replica adding = p->replicas[1];
    adding.adding = true;
    EXPECT_BROKEN(p->replicas[1], adding, "without a move");
    EXPECT_BROKEN(p->replicas[1].replica, t->partitions[1].replicas[0].replica, "used twice");
}

static void a_drained_node_stays_drained_when_it_registers_again(void **state)
{
    struct fixture *w = *state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__DrainNode drain = CAIRN__COMMAND__DRAIN_NODE__INIT;

    drain.node = 2;
    drain.drained = true;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DRAIN_NODE;
    command.drain_node = &drain;
    assert_int_equal(propose(w, &command), 0);
    assert_int_equal(w->reply.error, 0);
    assert_int_equal(register_node(w, 2, 2), 0);
    assert_true(metadata_fsm_node(w->fsm, 2)->drained);
    drain.node = 9;
    assert_int_equal(propose(w, &command), 0);
    assert_int_equal(w->reply.error, ERR_NOT_FOUND);
}

/* An older program drops the address, so no replica may store it yet. teardown() checks the snapshot. */
static void the_http_address_is_stored_once_all_nodes_know_it(void **state)
{
    static char address[] = "node3:9404";
    struct fixture *w = *state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__Setting listener;
    Cairn__Command__Setting *listeners[1];
    Cairn__Command__RegisterNode r = registration(3, 3, &listener, listeners);

    r.http_address = address;
    r.version_max = HTTP_ADDRESS_VERSION;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_NODE;
    command.register_node = &r;
    assert_int_equal(propose(w, &command), 0);
    assert_string_equal(metadata_fsm_node(w->fsm, 3)->http_address, "");
    assert_int_equal(register_version(w, 1, 1, HTTP_ADDRESS_VERSION), 0);
    assert_int_equal(register_version(w, 2, 2, HTTP_ADDRESS_VERSION), 0);
    assert_int_equal(propose(w, &command), 0);
    assert_string_equal(metadata_fsm_node(w->fsm, 3)->http_address, address);
}

static int set_config(struct fixture *w, const char *key, const char *value)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetConfigs body = CAIRN__COMMAND__SET_CONFIGS__INIT;
    Cairn__Command__Setting setting = CAIRN__COMMAND__SETTING__INIT;
    Cairn__Command__Setting *settings[] = {&setting};

    setting.key = (char *)(uintptr_t)key;
    setting.value = (char *)(uintptr_t)value;
    body.set = settings;
    body.n_set = 1;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS;
    command.set_configs = &body;
    assert_int_equal(propose(w, &command), 0);
    return w->reply.error;
}

/* Snapshots have them, too: teardown(). */
static void cluster_configs_are_stored_even_if_this_program_does_not_know_them(void **state)
{
    struct fixture *w = *state;
    int64_t usual = cluster_config_number(w->fsm, CLUSTER_CONFIG_MOVES_CONCURRENCY);
    char key[32];

    assert_int_equal(set_config(w, "moves.concurrency", "7"), 0);
    for (int i = 1; i < CLUSTER_CONFIG_OLD_SET_MAX; i++) {
        snprintf(key, sizeof key, "newer.%d", i);
        assert_int_equal(set_config(w, key, "x"), 0);
    }
    assert_int_equal(set_config(w, "one.more", "x"), ERR_INVALID_CONFIG);
    assert_int_equal(cluster_config_number(w->fsm, CLUSTER_CONFIG_MOVES_CONCURRENCY), 7);
    assert_int_equal(set_config(w, "moves.concurrency", ""), 0);
    assert_int_equal(cluster_config_number(w->fsm, CLUSTER_CONFIG_MOVES_CONCURRENCY), usual);
}

/* Those that the snapshot's head has no room for are restored, too: teardown(). */
static void more_cluster_configs_fit_after_the_upgrade(void **state)
{
    struct fixture *w = *state;
    char key[64];

    for (unsigned node = 1; node <= 3; node++) {
        assert_int_equal(register_version(w, node, node, CLUSTER_CONFIG_MANY_VERSION), 0);
    }
    assert_int_equal(set_config(w, "group.a.share.order", "key"), 0);
    for (int i = 0; i < CLUSTER_CONFIG_OLD_SET_MAX; i++) {
        snprintf(key, sizeof key, "%d", i);
        assert_int_equal(set_config(w, key, "x"), 0);
    }
    assert_int_equal(set_config(w, "group.b.share.order", "key"), 0);
    assert_int_equal(set_config(w, "moves.concurrency", "7"), 0);
    assert_int_equal(set_config(w, "group.a.share.order", ""), 0);
    assert_int_equal(cluster_config_count(w->fsm), CLUSTER_CONFIG_OLD_SET_MAX + 2);
    assert_null(cluster_config_named(w->fsm, CLUSTER_CONFIG_QUEUE_ORDER, "a"));
    assert_string_equal(cluster_config_named(w->fsm, CLUSTER_CONFIG_QUEUE_ORDER, "b"), "key");
}

/* The metadata group has no room for more. Without an answer they would wait for ever. */
static void a_seventeenth_node_is_refused(void **state)
{
    struct fixture *w = *state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__Setting listener;
    Cairn__Command__Setting *listeners[1];
    Cairn__Command__RegisterNode r = registration(15, 17, &listener, listeners);

    for (unsigned node = 4; node <= 15; node++) {
        assert_int_equal(register_node(w, node, node), 0);
    }
    r = registration(15, 17, &listener, listeners);
    r.node = 16;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_NODE;
    command.register_node = &r;
    command.version = METADATA_MOVES_VERSION;
    assert_int_equal(propose(w, &command), 0);
    assert_int_equal(w->reply.error, 0);
    r.node = 17;
    r.disk_id = id_bytes(18);
    assert_int_equal(propose(w, &command), 0);
    assert_int_equal(w->reply.error, ERR_REFUSED);
    assert_non_null(strstr(w->reply.text, "its limit is 16"));
    r.node = 16;
    r.disk_id = id_bytes(17);
    assert_int_equal(propose(w, &command), 0);
    assert_int_equal(w->reply.error, 0); /* who is there may change its addresses */
}

static int register_in_version(struct fixture *w, uint32_t node, uint32_t version)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__Setting listener;
    Cairn__Command__Setting *listeners[1];
    Cairn__Command__RegisterNode r = registration(15, 17, &listener, listeners);

    r.node = node;
    r.disk_id.data[0] = (uint8_t)node;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_NODE;
    command.register_node = &r;
    command.version = version;
    assert_int_equal(propose(w, &command), 0);
    return w->reply.error;
}

static void the_version_of_a_registration_decides_how_many_nodes_fit(void **state)
{
    struct fixture *w = *state;

    for (uint32_t node = 4; node <= 16; node++) {
        assert_int_equal(register_in_version(w, node, 7), 0);
    }
    assert_int_equal(register_in_version(w, 17, 7), ERR_REFUSED);
    assert_non_null(strstr(w->reply.text, "cairn cluster upgrade --finalize"));
    for (uint32_t node = 17; node <= 128; node++) {
        assert_int_equal(register_in_version(w, node, 7), ERR_REFUSED);
        assert_int_equal(register_in_version(w, node, 8), 0);
    }
    assert_int_equal(register_in_version(w, 129, 8), ERR_REFUSED);
    assert_string_equal(w->reply.text, "node 129 cannot join: the cluster has 128 nodes, its limit is 128");
    assert_int_equal(metadata_fsm_nodes(w->fsm), 128);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(founders_have_their_rank_and_a_cluster_is_founded_once, setup, teardown),
        cmocka_unit_test_setup_teardown(the_http_address_is_stored_once_all_nodes_know_it, setup, teardown),
        cmocka_unit_test_setup_teardown(more_cluster_configs_fit_after_the_upgrade, setup, teardown),
        cmocka_unit_test_setup_teardown(cluster_configs_are_stored_even_if_this_program_does_not_know_them, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_wiped_disk_under_a_known_id_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(nodes_stay_sorted_and_get_replica_ids_from_1024, setup, teardown),
        cmocka_unit_test_setup_teardown(a_topic_gets_groups_and_replicas_that_are_never_issued_again, setup, teardown),
        cmocka_unit_test_setup_teardown(deleted_partitions_take_no_memory, setup, teardown),
        cmocka_unit_test_setup_teardown(refused_topics_change_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(producer_id_blocks_never_overlap, setup, teardown),
        cmocka_unit_test_setup_teardown(garbage_and_newer_commands_stop_the_replica, setup, teardown),
        cmocka_unit_test_setup_teardown(equal_commands_give_equal_digests, setup, teardown),
        cmocka_unit_test_setup_teardown(coordinators_are_made_once_under_fixed_group_ids, setup, teardown),
        cmocka_unit_test_setup_teardown(commands_carry_the_oldest_version_that_has_them, setup, teardown),
        cmocka_unit_test_setup_teardown(an_empty_config_is_left_where_it_is, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_cluster_begins_with_what_all_founders_know, setup, teardown),
        cmocka_unit_test_setup_teardown(after_an_upgrade_only_an_operator_raises_the_version, setup, teardown),
        cmocka_unit_test_setup_teardown(long_user_names_wait_for_their_cluster_version, setup, teardown),
        cmocka_unit_test_setup_teardown(a_missing_version_is_final_only_if_it_needs_an_operator, setup, teardown),
        cmocka_unit_test_setup_teardown(a_topic_gets_more_partitions_behind_those_it_has, setup, teardown),
        cmocka_unit_test_setup_teardown(configs_are_kafkas_and_what_we_do_not_keep_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(deleted_topics_stay_known, setup, teardown),
        cmocka_unit_test_setup_teardown(a_command_is_judged_by_the_rules_of_its_version, setup, teardown),
        cmocka_unit_test_setup_teardown(rules_follow_the_configs, setup, teardown),
        cmocka_unit_test_setup_teardown(an_older_cluster_keeps_what_it_has, setup, teardown),
        cmocka_unit_test_setup_teardown(a_seventeenth_node_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(the_version_of_a_registration_decides_how_many_nodes_fit, setup, teardown),
        cmocka_unit_test_setup_teardown(a_drained_node_stays_drained_when_it_registers_again, setup, teardown),
        cmocka_unit_test_setup_teardown(an_old_replica_stays_listed_until_the_move_is_over, setup, teardown),
        cmocka_unit_test_setup_teardown(the_offsets_topic_has_as_many_replicas_as_the_coordinators, setup, teardown),
        cmocka_unit_test_setup_teardown(concurrent_demotions_leave_one_administrator, setup, teardown),
        cmocka_unit_test_setup_teardown(broken_metadata_is_found, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
