/* The restore job in the metadata, and what a restore changes in a partition. Every entry is followed by a check of the
 * snapshot. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/fsm/access/access_state.h"
#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_fsm.h"
#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/fsm/metadata/registry_ids.h"
#include "node/fsm/partition/partition_check.h"
#include "node/fsm/partition/partition_state.h"
#include "node/fsm/partition/restored.h"
#include "node/fsm/schema/registry.h"
#include "proto/record/record_marker.h"
#include "tests/unit/node/fsm/snapshot_check.h"

#define TEXT(literal) ((char *)(uintptr_t)(literal))
#define OLD_SOURCE 1030
#define OLD_TARGET 1031
#define NEW_SOURCE 1031 /* ids of the backup mean other partitions here */
#define NEW_TARGET 1030
#define SALT 0x5a175a17

static struct {
    struct partition_fsm *source;
    struct partition_fsm *target;
    struct metadata_fsm *metadata;
    struct metadata_reply reply;
    uint64_t index;
} t;

/* ---- partitions ---- */

static void apply(struct partition_fsm **p, struct entry *entry)
{
    assert_non_null(entry);
    entry->term = 3;
    entry->time_ms = 1000;
    entry->base_offset = partition_fsm_high_watermark(*p);
    assert_int_equal(partition_fsm_apply(*p, entry), 0);
    entry_release(entry);
    assert_null(partition_fsm_check(*p));
    struct partition_fsm *copy = check_snapshot(&partition_fsm_kind, *p);
    partition_fsm_free(*p);
    *p = copy;
}

/* It takes one offset. */
static void append_abort(struct partition_fsm **p, int64_t producer_id)
{
    struct buf *buf = buf_new(NULL, RECORD_MARKER_SIZE_MAX);
    size_t size = record_marker_build(&(struct record_marker){.producer_id = producer_id}, buf->data);

    record_batch_set_base_offset(buf->data, partition_fsm_high_watermark(*p));
    apply(p, entry_new(ENTRY_BATCH, buf, buf->data, (uint32_t)size));
    buf_release(buf);
}

static struct queue *queue(void)
{
    return queues_find(partition_fsm_queues(t.source), "g", QUEUE_SHARE);
}

static void plan_move(uint64_t target, bool opens)
{
    Cairn__Command__QueueOpen open = CAIRN__COMMAND__QUEUE_OPEN__INIT;
    struct queue_change change;

    append_abort(&t.source, 1);
    if (opens) {
        queue_change_init(&change, "g", QUEUE_SHARE);
        change.command.open = &open;
        apply(&t.source, partition_fsm_queue_entry(&change.command));
    }
    queue_change_init(&change, "g", QUEUE_SHARE);
    change.command.next = partition_fsm_high_watermark(t.source);
    change.command.target = target;
    change.command.buries = true;
    queue_change_mark(&change, change.command.next - 1, QUEUE_MOVING);
    apply(&t.source, partition_fsm_queue_entry(&change.command));
    queue_change_close(&change);
}

static void arrive(uint64_t from)
{
    Cairn__Command__QueueCommand command = CAIRN__COMMAND__QUEUE_COMMAND__INIT;
    Cairn__Command__QueueArrival arrival = CAIRN__COMMAND__QUEUE_ARRIVAL__INIT;

    arrival.source = queue_move_source(queue(), from);
    arrival.number = queue()->move;
    command.arrival = &arrival;
    apply(&t.target, partition_fsm_queue_entry(&command));
}

static bool has_arrived(uint64_t from)
{
    return queues_have_arrived(partition_fsm_queues(t.target), queue_move_source(queue(), from), queue()->move);
}

/* @target 0: it was not restored. */
static void restore(struct partition_fsm **p, uint64_t source_group, uint64_t source_target, uint64_t target,
                    bool drops_queues)
{
    Cairn__Native__PartitionRestored command = CAIRN__NATIVE__PARTITION_RESTORED__INIT;

    command.salt = SALT;
    command.source_group = source_group;
    command.drops_queues = drops_queues;
    command.source_targets = &source_target;
    command.targets = &target;
    command.n_source_targets = command.n_targets = target != 0;
    apply(p, restored_entry(&command));
}

static void restore_both(void)
{
    restore(&t.source, OLD_SOURCE, OLD_TARGET, NEW_TARGET, false);
    restore(&t.target, OLD_TARGET, 0, 0, false);
}

static void a_move_that_had_arrived_is_not_repeated(void **state)
{
    struct queue_change change;

    plan_move(OLD_TARGET, true);
    arrive(OLD_SOURCE);
    restore_both();
    assert_int_equal(queue()->target, NEW_TARGET);
    assert_true(has_arrived(NEW_SOURCE));

    restore(&t.source, NEW_SOURCE, NEW_TARGET, NEW_TARGET, false); /* from a backup of the restored cluster */
    restore(&t.target, NEW_TARGET, 0, 0, false);
    assert_true(has_arrived(NEW_SOURCE));

    queue_change_init(&change, "g", QUEUE_SHARE);
    change.command.moved = queue()->move;
    apply(&t.source, partition_fsm_queue_entry(&change.command));
    plan_move(NEW_TARGET, false);
    assert_int_equal(queue()->move_source, 0);
    assert_false(has_arrived(NEW_SOURCE));
}

static void a_move_is_not_mistaken_for_that_of_another_partition(void **state)
{
    plan_move(OLD_TARGET, true);
    arrive(NEW_SOURCE); /* in the backup, from the partition that had this id */
    restore_both();
    assert_false(has_arrived(NEW_SOURCE));
    arrive(NEW_SOURCE);
    assert_true(has_arrived(NEW_SOURCE));
}

static void a_move_to_a_topic_that_is_not_restored_is_planned_again(void **state)
{
    plan_move(OLD_TARGET, true);
    restore(&t.source, OLD_SOURCE, 0, 0, false);
    assert_int_equal(queue()->move, 0);
    assert_int_equal(queue()->counts[QUEUE_LEAVING], 1);
}

static void a_renamed_topic_has_no_queues(void **state)
{
    plan_move(OLD_TARGET, true);
    restore(&t.source, OLD_SOURCE, 0, 0, true);
    assert_null(queue());
}

static void the_rule_of_once_by_can_change_again(void **state)
{
    const struct once_rule rule = {.as_of = 900000, .window_ms = 1000, .partitions = 1};

    apply(&t.source, once_rule_entry(&rule, (const uint64_t[]){1, 2}, 16));
    restore(&t.source, OLD_SOURCE, 0, 0, false);
    assert_int_equal(once_state_of(t.source)->rule.as_of, 1);
    assert_true(once_rule_equal(&once_state_of(t.source)->rule, &rule));
}

static void aborted_transactions_outlive_the_sources_compaction(void **state)
{
    size_t n;

    apply(&t.source, partition_fsm_begin_entry(&(struct transaction){.producer_id = 7, .number = 1}));
    append_abort(&t.source, 1);
    append_abort(&t.source, 7);
    append_abort(&t.source, 1);
    struct entry *entry = partition_fsm_compact_entry(&(struct compaction_marks){.end = 3, .cleaned = 3, .expired = 3});
    assert_int_equal(restored_hold_marks(t.source, &entry), 0);
    apply(&t.source, entry);
    assert_int_equal(partition_fsm_marks(t.source)->end, 3);
    (void)transactions_aborted(partition_fsm_transactions(t.source), &n);
    assert_int_equal(n, 1);
}

static void an_abort_beyond_the_last_segment_gets_a_new_marker(void **state)
{
    struct segment_aborted aborted[] = {{7, 2, 9}, {8, 5, 10}};
    struct segment_footer footer = {.n_aborted = 2, .aborted = aborted};
    struct tier_segment segment = {.ref = {{0, 10, 1}, 1, 1, {0}}, .summary.bytes = 100};
    struct restored_history history = {.epoch = 1, .segments = &segment, .n = 1, .last_footer = &footer};

    apply(&t.source, partition_fsm_begin_entry(&(struct transaction){.producer_id = 6}));
    assert_int_equal(restored_add_history(t.source, &history), 0);
    assert_null(partition_fsm_check(t.source));
    const struct transaction *open = transactions_next(t.source->transactions, NULL);
    assert_true(open->producer_id == 8 && transactions_next(t.source->transactions, open) == NULL);
    append_abort(&t.source, 8);
    assert_true(partition_fsm_local_start(t.source) == 10 && partition_fsm_last_stable(t.source) == 11);
}

/* ---- the job ---- */

/* Returns the error of the reply. */
static int propose(Cairn__Command__MetadataCommand *command)
{
    struct entry *entry = metadata_command_entry(command);

    assert_non_null(entry);
    entry->index = ++t.index;
    assert_int_equal(metadata_fsm_apply(t.metadata, entry, &t.reply), 0);
    entry_release(entry);
    struct metadata_fsm *copy = check_snapshot(&metadata_fsm_kind, t.metadata);
    metadata_fsm_free(t.metadata);
    t.metadata = copy;
    return t.reply.error;
}

static const struct restore_job *job(void)
{
    return metadata_fsm_restore_job(t.metadata);
}

static int change_job(Cairn__Native__ChangeRestore change)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;

    change.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&cairn__native__change_restore__descriptor);
    change.id = job() != NULL ? job()->id : 0;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_RESTORE;
    command.change_restore = &change;
    return propose(&command);
}
#define CHANGE(CASE, field, value)                                                                                     \
    change_job(                                                                                                        \
        (Cairn__Native__ChangeRestore){.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_##CASE, .field = (value)})

static int start(void)
{
    Cairn__Native__RestoreSpec spec = CAIRN__NATIVE__RESTORE_SPEC__INIT;
    Cairn__Bucket__Reference point = CAIRN__BUCKET__REFERENCE__INIT;
    Cairn__Bucket__Name name = CAIRN__BUCKET__NAME__INIT;
    uint8_t bytes[16] = {1};

    point.name = &name;
    spec.point = &point;
    spec.cluster = spec.salt = (ProtobufCBinaryData){sizeof bytes, bytes};
    spec.undoable = spec.resumable = true;
    return CHANGE(START, start, &spec);
}

static int set_phase(enum restore_phase from, enum restore_phase to)
{
    Cairn__Native__RestorePhase phase = CAIRN__NATIVE__RESTORE_PHASE__INIT;

    phase.from = from;
    phase.to = to;
    return CHANGE(PHASE, phase, &phase);
}

/* @restored_by 0: an ordinary topic. */
static int create_topic(const char *name, uint64_t restored_by)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__CreateTopic create = CAIRN__COMMAND__CREATE_TOPIC__INIT;
    Cairn__Command__PartitionPlacement placement = CAIRN__COMMAND__PARTITION_PLACEMENT__INIT;
    Cairn__Native__RestoredTopic restored = CAIRN__NATIVE__RESTORED_TOPIC__INIT;
    Cairn__Command__Setting protection = CAIRN__COMMAND__SETTING__INIT;
    uint8_t id[16] = {1, (uint8_t)t.index};

    placement.nodes = (uint32_t[]){1};
    placement.n_nodes = 1;
    restored.job = restored_by;
    restored.source_groups = (uint64_t[]){OLD_SOURCE};
    restored.n_source_groups = 1;
    protection.key = TEXT("deletion.protection");
    protection.value = TEXT("true");
    create.name = TEXT(name);
    create.topic_id = (ProtobufCBinaryData){sizeof id, id};
    create.partitions = (Cairn__Command__PartitionPlacement *[]){&placement};
    create.n_partitions = 1;
    create.configs = (Cairn__Command__Setting *[]){&protection};
    create.n_configs = restored_by != 0;
    create.restored = restored_by != 0 ? &restored : NULL;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_TOPIC;
    command.create_topic = &create;
    return propose(&command);
}

static const struct metadata_topic *topic(const char *name)
{
    return metadata_fsm_topic_named(t.metadata, name);
}

static void a_job_goes_through_its_phases(void **state)
{
    assert_int_equal(CHANGE(FINISH, finish, true), ERR_NOT_FOUND);
    assert_int_equal(start(), 0);
    assert_int_equal(start(), ERR_EXISTS);
    assert_int_equal(create_topic("a", job()->id), 0);
    assert_true(restore_job_imports(t.metadata, topic("a")->partitions[0].group));
    assert_int_equal(metadata_fsm_rules(t.metadata, topic("a")).follow_goal, FOLLOW_GOAL_COPY);
    assert_int_equal(set_phase(RESTORE_PREPARING, RESTORE_READY), ERR_INVALID);
    assert_int_equal(set_phase(RESTORE_PREPARING, RESTORE_COPYING), 0);

    /* from a leader that was deposed */
    assert_int_equal(create_topic("b", job()->id), ERR_BUSY);
    assert_int_equal(set_phase(RESTORE_PREPARING, RESTORE_FAILED), ERR_BUSY);

    assert_int_equal(CHANGE(FINISH, finish, true), ERR_REFUSED);
    assert_int_equal(set_phase(RESTORE_COPYING, RESTORE_READY), 0);
    assert_false(restore_job_imports(t.metadata, topic("a")->partitions[0].group));
    assert_false(topic("a")->partitions[0].replicas[0].founder);
    assert_int_equal(CHANGE(FINISH, finish, true), 0);
    assert_null(job());
    assert_int_equal(metadata_fsm_rules(t.metadata, topic("a")).follow_goal, FOLLOW_GOAL_OPEN);
}

static int report_cut(uint32_t first_cut, uint64_t group, bool is_last)
{
    Cairn__Native__RestoreLosses losses = CAIRN__NATIVE__RESTORE_LOSSES__INIT;
    Cairn__Native__RestoreLoss cut = CAIRN__NATIVE__RESTORE_LOSS__INIT;

    cut.group = group;
    losses.losses = (Cairn__Native__RestoreLoss *[]){&cut};
    losses.n_losses = 1;
    losses.first_cut = first_cut;
    losses.has_all_cuts = is_last;
    return CHANGE(LOSSES, losses, &losses);
}

static void cuts_are_replaced_by_a_new_leader_until_they_are_complete(void **state)
{
    assert_int_equal(start(), 0);
    assert_int_equal(report_cut(0, METADATA_GROUP, false), 0);
    assert_int_equal(report_cut(1, 7, false), 0);
    assert_int_equal(report_cut(0, 8, false), 0);
    assert_int_equal(report_cut(2, 9, true), ERR_BUSY);
    assert_int_equal(report_cut(1, 8, true), ERR_BUSY);
    assert_int_equal(report_cut(1, 9, true), 0);
    assert_int_equal(report_cut(0, 7, true), ERR_BUSY);
    assert_null(restore_job_cut(job(), 7));
    assert_true(restore_job_cut(job(), 8) != NULL && restore_job_cut(job(), 9) != NULL);
}

static void a_resumed_job_refuses_the_results_of_its_earlier_attempt(void **state)
{
    Cairn__Native__RestoreResume resume = CAIRN__NATIVE__RESTORE_RESUME__INIT;

    assert_int_equal(start(), 0);
    assert_int_equal(set_phase(RESTORE_PREPARING, RESTORE_COPYING), 0);
    assert_int_equal(set_phase(RESTORE_COPYING, RESTORE_FAILED), 0);
    assert_int_equal(CHANGE(RESUME, resume, &resume), 0);
    assert_int_equal(job()->phase, RESTORE_COPYING);
    assert_int_equal(set_phase(RESTORE_COPYING, RESTORE_FAILED), ERR_BUSY);
}

static void cancelling_deletes_only_the_jobs_topics(void **state)
{
    assert_int_equal(create_topic("other", 0), 0);
    assert_int_equal(start(), 0);
    uint64_t id = job()->id;
    assert_int_equal(create_topic("a", id), 0);
    uint64_t group = topic("a")->partitions[0].group;
    assert_int_equal(CHANGE(CANCEL, cancel, true), 0);
    assert_null(topic("a"));
    assert_true(metadata_fsm_group_deleted(t.metadata, group));
    assert_non_null(topic("other"));
    assert_int_equal(start(), 0);
    assert_int_equal(create_topic("late", id), ERR_BUSY);
}

static int merge_version(const char *name, uint32_t version, uint32_t id, uint8_t text)
{
    Cairn__Native__RestoredSubject subject = CAIRN__NATIVE__RESTORED_SUBJECT__INIT;
    Cairn__Native__RestoredVersion v = CAIRN__NATIVE__RESTORED_VERSION__INIT;
    Cairn__Command__SchemaContent content = CAIRN__COMMAND__SCHEMA_CONTENT__INIT;
    uint8_t identity[SHA256_SIZE] = {text};
    uint8_t packed[128];

    content.format = 1;
    content.text = (ProtobufCBinaryData){1, &text};
    content.text_bytes = 1;
    content.identity = (ProtobufCBinaryData){sizeof identity, identity};
    v.version = version;
    v.id = id;
    v.deleted = version == 1;
    v.content = (ProtobufCBinaryData){cairn__command__schema_content__pack(&content, packed), packed};
    subject.name = TEXT(name);
    subject.last = 5;
    subject.versions = (Cairn__Native__RestoredVersion *[]){&v};
    subject.n_versions = 1;
    return CHANGE(SUBJECT, subject, &subject);
}

static void schemas_keep_their_ids_and_can_be_restored_again(void **state)
{
    assert_int_equal(start(), 0);
    assert_int_equal(merge_version("s", 2, 40, 'a'), 0);
    assert_int_equal(merge_version("s", 2, 40, 'a'), 0);
    assert_int_equal(merge_version("s", 1, 7, 'b'), 0);
    assert_int_equal(merge_version("other", 3, 40, 'a'), 0);
    assert_int_equal(merge_version("other", 4, 40, 'c'), ERR_EXISTS);
    assert_int_equal(merge_version("s", 2, 41, 'c'), ERR_EXISTS);
    const struct registry *registry = metadata_fsm_registry(t.metadata);
    const struct registry_subject *s = registry_subject_named(registry, "s");
    assert_int_equal(s->n, 2);
    assert_true(s->versions[0].deleted && !s->versions[1].deleted);
    assert_int_equal(s->versions[1].schema->id, 40);
    assert_int_equal(s->version_last, 5);
    assert_int_equal(registry->id_next, 41);
}

static uint32_t next_id_after_restoring(uint32_t last)
{
    Cairn__Native__RestoredSubject all = CAIRN__NATIVE__RESTORED_SUBJECT__INIT;

    all.last = last;
    assert_int_equal(CHANGE(SUBJECT, subject, &all), 0);
    return registry_ids_next(metadata_fsm_registry(t.metadata));
}

static void a_restored_standby_gets_its_own_schema_ids(void **state)
{
    const uint32_t saved = REGISTRY_OWN_IDS_BEGIN + 404 * REGISTRY_OWN_RANGE_IDS;

    assert_int_equal(start(), 0);
    assert_int_equal(next_id_after_restoring(7), 8);
    uint32_t own = next_id_after_restoring(saved);
    assert_true(own >= REGISTRY_OWN_IDS_BEGIN && own / REGISTRY_OWN_RANGE_IDS != saved / REGISTRY_OWN_RANGE_IDS);
    assert_int_equal(next_id_after_restoring(saved), own);
}

/* ---- cancelling undoes the settings ---- */

/* @restore 0: an operator does it. */
static int put_access(uint64_t restore, const char *admin_name, double rate)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__AccessChange change = CAIRN__NATIVE__ACCESS_CHANGE__INIT;
    AccessItems items = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    Admin admin = CAIRN__NATIVE__ADMIN__INIT;
    Quota quota = CAIRN__NATIVE__QUOTA__INIT;
    uint8_t secret[ACCESS_SECRET_SIZE] = {0};

    admin.user = quota.user = TEXT(admin_name);
    quota.kind = 1;
    quota.value = rate;
    items.admins = (Admin *[]){&admin};
    items.quotas = (Quota *[]){&quota};
    items.n_admins = items.n_quotas = 1;
    change.put = &items;
    change.secret = (ProtobufCBinaryData){sizeof secret, secret};
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_ACCESS;
    command.change_access = &change;
    command.restore_job = restore;
    return propose(&command);
}

static double rate_of(const char *user)
{
    const Quota *quota = access_quota(metadata_fsm_access(t.metadata), user, "", "", 1);

    return quota != NULL ? quota->value : 0;
}

static int set_config(uint64_t restore, const char *key, const char *value)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetConfigs set = CAIRN__COMMAND__SET_CONFIGS__INIT;
    Cairn__Command__Setting setting = CAIRN__COMMAND__SETTING__INIT;

    setting.key = TEXT(key);
    setting.value = TEXT(value);
    set.set = (Cairn__Command__Setting *[]){&setting};
    set.n_set = 1;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS;
    command.set_configs = &set;
    command.restore_job = restore;
    return propose(&command);
}

static void cancelling_removes_only_what_the_job_has_added(void **state)
{
    assert_int_equal(put_access(0, "own", 1000), 0);
    assert_int_equal(set_config(0, "group.own.retry.backoff.ms", "1"), 0);
    assert_int_equal(start(), 0);
    uint64_t id = job()->id;
    for (const char *const *name = (const char *[]){"own", "intruder", "changed", NULL}; *name != NULL; name++) {
        char key[64];
        (void)snprintf(key, sizeof key, "group.%s.retry.backoff.ms", *name);
        assert_int_equal(put_access(id, *name, 2000), 0);
        assert_int_equal(set_config(id, key, "2"), 0);
    }
    assert_int_equal(put_access(0, "changed", 3000), 0);
    assert_int_equal(set_config(0, "group.changed.retry.backoff.ms", "3"), 0);
    assert_true(restore_job_added_user(t.metadata, "intruder") && !restore_job_added_user(t.metadata, "own"));

    assert_int_equal(CHANGE(CANCEL, cancel, true), 0);
    assert_int_equal(put_access(id, "intruder", 2000), ERR_BUSY); /* from a leader that was deposed */
    assert_null(access_admin(metadata_fsm_access(t.metadata), "intruder"));
    assert_non_null(access_admin(metadata_fsm_access(t.metadata), "own"));
    assert_true(rate_of("own") == 1000 && rate_of("intruder") == 0 && rate_of("changed") == 3000);
    assert_string_equal(cluster_config_of_key(t.metadata, "group.own.retry.backoff.ms"), "1");
    assert_null(cluster_config_of_key(t.metadata, "group.intruder.retry.backoff.ms"));
    assert_string_equal(cluster_config_of_key(t.metadata, "group.changed.retry.backoff.ms"), "3");
}

static void cancelling_frees_schema_ids_and_versions_for_another_backup(void **state)
{
    assert_int_equal(start(), 0);
    assert_int_equal(merge_version("own", 2, 7, 'a'), 0);
    assert_int_equal(change_job((Cairn__Native__ChangeRestore){
                         .change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_CANCEL, .keep_settings = true}),
                     0);
    assert_int_equal(start(), 0);
    assert_int_equal(merge_version("own", 2, 7, 'a'), 0);
    assert_int_equal(merge_version("own", 3, 8, 'b'), 0);
    assert_int_equal(merge_version("new", 1, 7, 'a'), 0);
    assert_int_equal(merge_version("new", 2, 9, 'c'), 0);
    assert_int_equal(CHANGE(CANCEL, cancel, true), 0);

    const struct registry *registry = metadata_fsm_registry(t.metadata);
    assert_null(registry_subject_named(registry, "new"));
    assert_int_equal(registry_subject_named(registry, "own")->n, 1);
    assert_int_equal(registry_subject_named(registry, "own")->version_last, 5);
    assert_int_equal(registry->id_next, 10);
    assert_int_equal(start(), 0);
    assert_int_equal(merge_version("new", 2, 9, 'd'), 0);
}

static int set_up(void **state)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__FoundCluster found = CAIRN__COMMAND__FOUND_CLUSTER__INIT;
    Cairn__Command__RegisterNode node = CAIRN__COMMAND__REGISTER_NODE__INIT;
    uint8_t id[16] = {9};

    memset(&t, 0, sizeof t);
    t.source = partition_fsm_new();
    t.target = partition_fsm_new();
    t.metadata = metadata_fsm_new();
    node.node = 1;
    node.disk_id = found.cluster_id = (ProtobufCBinaryData){sizeof id, id};
    node.peer_address = TEXT("n1:7500");
    node.version_max = METADATA_COMMAND_VERSION;
    found.founders = (Cairn__Command__RegisterNode *[]){&node};
    found.n_founders = 1;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_FOUND_CLUSTER;
    command.found_cluster = &found;
    assert_int_equal(propose(&command), 0);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_NODE;
    command.register_node = &node;
    assert_int_equal(propose(&command), 0);
    assert_int_equal(metadata_fsm_version(t.metadata), METADATA_COMMAND_VERSION);
    return 0;
}

static int tear_down(void **state)
{
    partition_fsm_free(t.source);
    partition_fsm_free(t.target);
    metadata_fsm_free(t.metadata);
    return 0;
}

#define T(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(a_move_that_had_arrived_is_not_repeated),
        T(a_move_is_not_mistaken_for_that_of_another_partition),
        T(a_move_to_a_topic_that_is_not_restored_is_planned_again),
        T(a_renamed_topic_has_no_queues),
        T(the_rule_of_once_by_can_change_again),
        T(aborted_transactions_outlive_the_sources_compaction),
        T(an_abort_beyond_the_last_segment_gets_a_new_marker),
        T(a_job_goes_through_its_phases),
        T(cuts_are_replaced_by_a_new_leader_until_they_are_complete),
        T(a_resumed_job_refuses_the_results_of_its_earlier_attempt),
        T(cancelling_deletes_only_the_jobs_topics),
        T(schemas_keep_their_ids_and_can_be_restored_again),
        T(a_restored_standby_gets_its_own_schema_ids),
        T(cancelling_removes_only_what_the_job_has_added),
        T(cancelling_frees_schema_ids_and_versions_for_another_backup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
