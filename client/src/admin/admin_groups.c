/* Calls that show, change and delete consumer groups. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/src/admin/admin_answer.h"
#include "client/src/admin/admin_lag.h"
#include "client/src/admin/admin_reset.h"
#include "client/src/admin/admin_result.h"
#include "client/src/engine/membership_wire.h"
#include "proto/native/merge.h"

#define RETRY_MS 50

static int answer_malformed(const char *what, struct cairn_error *error)
{
    return error_set(error, ERR_MALFORMED, "%s: the node's answer cannot be read", what);
}

static int answer_nomem(const char *what, struct cairn_error *error)
{
    return error_set(error, ERR_NOMEM, "%s: out of memory", what);
}

/* ---- list -------------------------------------------------------------------------------------------------------- */

static struct cairn_group_list *list_build(const struct admin_part *parts, size_t count)
{
    Cairn__Native__ListGroupsResponse *all = message_new(&cairn__native__list_groups_response__descriptor);
    struct merge_coverage coverage = {0};
    struct cairn_group_list *list;
    struct cairn_group_info *groups;

    for (size_t i = 0; all != NULL && i < count; i++) {
        if (!merge_groups(all, &coverage, parts[i].node, (void *)parts[i].answer)) {
            message_free(all);
            return NULL;
        }
    }
    list = all != NULL ? admin_result_new(&all->base, sizeof *list + all->n_groups * sizeof *groups) : NULL;
    if (list == NULL) {
        return NULL;
    }
    groups = (void *)(list + 1);
    for (size_t i = 0; i < all->n_groups; i++) {
        const Cairn__Native__GroupSummary *in = all->groups[i];
        groups[i] = (struct cairn_group_info){.name = in->group,
                                              .state = in->state,
                                              .protocol_type = in->protocol_type,
                                              .coordinator_node = in->coordinator,
                                              .managed = in->managed};
    }
    *list = (struct cairn_group_list){.groups = groups, .count = all->n_groups, .nodes_silent = all->nodes_silent};
    return list;
}

int cairn_admin_list_groups(struct cairn_client *client, uint32_t timeout_ms, struct cairn_group_list **list,
                            struct cairn_error *error)
{
    Cairn__Native__ListGroupsRequest m = CAIRN__NATIVE__LIST_GROUPS_REQUEST__INIT;
    struct admin_part *parts;
    size_t count;
    int rv = ARGUMENTS("list groups", error, {"list", list});

    m.long_answer = true;
    rv = rv == 0 ? admin_ask_nodes(client, &m, timeout_ms, "list groups", &parts, &count, error) : rv;
    if (rv != 0) {
        return rv;
    }
    *list = list_build(parts, count);
    admin_parts_free(parts, count);
    return *list != NULL ? 0 : answer_nomem("list groups", error);
}

/* ---- describe ---------------------------------------------------------------------------------------------------- */

/* Returns the partitions in a member's assignment, if it can be decoded. */
static void assignment_parse(const Cairn__Native__DescribedMember *in, struct arena *arena,
                             struct kafka_consumer_assignment *out)
{
    struct kafka_bytes bytes = {.data = in->assignment.data, .length = (int32_t)in->assignment.len};

    if (kafka_consumer_assignment_parse(bytes, arena, out) != 0) {
        kafka_consumer_assignment_init(out);
    }
}

static size_t member_size(const struct kafka_consumer_assignment *a)
{
    size_t size = 0;
    size_t partitions = 0;

    for (int32_t i = 0; i < a->assigned_partitions_count; i++) {
        partitions += (size_t)a->assigned_partitions[i].partitions_count;
        size += ADMIN_ROUND((size_t)a->assigned_partitions[i].topic.length + 1);
    }
    return size + ADMIN_ROUND(partitions * sizeof(struct cairn_topic_partition));
}

static void member_build(struct admin_memory *m, const Cairn__Native__DescribedMember *in,
                         const struct kafka_consumer_assignment *a, struct cairn_group_member *out)
{
    struct cairn_topic_partition *partitions;
    size_t count = 0;

    out->id = in->member;
    out->instance = in->instance;
    out->client_id = in->client_id;
    out->client_host = in->client_host;
    for (int32_t i = 0; i < a->assigned_partitions_count; i++) {
        count += (size_t)a->assigned_partitions[i].partitions_count;
    }
    partitions = admin_memory_take(m, count * sizeof *partitions);
    out->partitions = partitions;
    for (int32_t i = 0; i < a->assigned_partitions_count; i++) {
        const struct kafka_consumer_assignment_topic *t = &a->assigned_partitions[i];
        char *name = admin_memory_take(m, (size_t)t->topic.length + 1);

        memcpy(name, t->topic.data, (size_t)t->topic.length);
        for (int32_t k = 0; k < t->partitions_count; k++) {
            partitions[out->partition_count++] =
                (struct cairn_topic_partition){.topic = name, .partition = t->partitions[k], .offset = -1};
        }
    }
}

/* Takes over @answer. */
static struct cairn_group_description *description_build(Cairn__Native__DescribeGroupsResponse *answer)
{
    const Cairn__Native__GroupDescription *in = answer->groups[0];
    struct kafka_consumer_assignment *assignments = calloc(in->n_members + 1, sizeof *assignments);
    size_t size = ADMIN_ROUND(sizeof(struct cairn_group_description)) +
                  ADMIN_ROUND(in->n_members * sizeof(struct cairn_group_member));
    struct cairn_group_description *d = NULL;
    struct cairn_group_member *members;
    struct arena arena;
    struct admin_memory m;

    arena_init(&arena, MEMBERSHIP_WIRE_ARENA_MAX);
    for (size_t i = 0; assignments != NULL && i < in->n_members; i++) {
        assignment_parse(in->members[i], &arena, &assignments[i]);
        size += member_size(&assignments[i]);
    }
    if (assignments == NULL) {
        message_free(answer);
    } else if (admin_result_memory(&m, &answer->base, size)) {
        d = admin_memory_take(&m, sizeof *d);
        d->name = in->group;
        d->state = in->state;
        d->protocol_type = in->protocol_type;
        d->protocol = in->protocol;
        d->leader = in->leader;
        d->generation = in->generation;
        d->managed = in->managed;
        d->coordinator_node = in->coordinator_node;
        members = admin_memory_take(&m, in->n_members * sizeof *members);
        for (size_t i = 0; i < in->n_members; i++) {
            member_build(&m, in->members[i], &assignments[i], &members[i]);
            d->classic_count += !in->members[i]->managed;
        }
        d->members = members;
        d->member_count = in->n_members;
    }
    arena_close(&arena);
    free(assignments);
    return d;
}

/* A call about one group. It is repeated as long as the error of this group, or of one of its offsets, may pass. Free
 * *@answer also after an error. */
static int group_run(struct cairn_client *client, const void *request, uint32_t timeout_ms, const char *what,
                     ProtobufCMessage **answer, struct cairn_error *error)
{
    uint64_t deadline_ns = driver_now_ns() + timeout_ms * NS_PER_MS;

    for (;;) {
        int rv = admin_ask(client, request, timeout_ms, what, answer, error);

        if (rv != 0) {
            return rv;
        }
        bool lists_groups = (call_row_for(request).flags & CALL_FLAG_GROUPS) != 0;
        rv = lists_groups && *message_list(*answer, "groups").n != 1 ? ERR_MALFORMED : message_first_error(*answer);
        if (rv == 0) {
            return 0;
        }
        if (!err_retriable(rv) || driver_now_ns() >= deadline_ns) {
            return rv == ERR_MALFORMED ? answer_malformed(what, error)
                                       : error_set(error, rv, "%s: %s", what, err_text(rv));
        }
        message_free(*answer);
        *answer = NULL;
        nanosleep(&(struct timespec){.tv_nsec = RETRY_MS * 1000000}, NULL);
    }
}

int cairn_admin_describe_group(struct cairn_client *client, const char *group, uint32_t timeout_ms,
                               struct cairn_group_description **description, struct cairn_error *error)
{
    Cairn__Native__DescribeGroupsRequest m = CAIRN__NATIVE__DESCRIBE_GROUPS_REQUEST__INIT;
    char *names[1] = {admin_borrow(group)};
    ProtobufCMessage *answer = NULL;
    char what[160];
    int rv = ARGUMENTS("describe group", error, {"group", group}, {"description", description});

    if (rv != 0) {
        return rv;
    }
    snprintf(what, sizeof what, "describe group %.100s", group);
    m.long_answer = true;
    m.groups = names;
    m.n_groups = 1;
    rv = group_run(client, &m, timeout_ms, what, &answer, error);
    if (rv != 0) {
        message_free(answer);
        return rv;
    }
    *description = description_build((void *)answer);
    return *description != NULL ? 0 : answer_nomem(what, error);
}

/* ---- delete ------------------------------------------------------------------------------------------------------ */

int cairn_admin_delete_group(struct cairn_client *client, const char *group, uint32_t timeout_ms,
                             struct cairn_error *error)
{
    Cairn__Native__DeleteGroupsRequest m = CAIRN__NATIVE__DELETE_GROUPS_REQUEST__INIT;
    char *names[1] = {admin_borrow(group)};
    ProtobufCMessage *answer = NULL;
    char what[160];
    int rv = ARGUMENTS("delete group", error, {"group", group});

    if (rv != 0) {
        return rv;
    }
    snprintf(what, sizeof what, "delete group %.100s", group);
    m.groups = names;
    m.n_groups = 1;
    rv = group_run(client, &m, timeout_ms, what, &answer, error);
    message_free(answer);
    return rv;
}

/* ---- lag --------------------------------------------------------------------------------------------------------- */

/* Takes over @answer. */
static struct cairn_group_lag *lag_build(Cairn__Native__GroupLagResponse *answer)
{
    Cairn__Native__GroupLag *in = answer->groups[0];
    size_t size = ADMIN_ROUND(sizeof(struct cairn_group_lag)) +
                  ADMIN_ROUND(in->n_partitions * sizeof(struct cairn_partition_lag));
    struct cairn_partition_lag *partitions;
    struct cairn_group_lag *lag;
    struct admin_memory m;

    merge_sort_lag(in);
    if (!admin_result_memory(&m, &answer->base, size)) {
        return NULL;
    }
    lag = admin_memory_take(&m, sizeof *lag);
    lag->name = in->group;
    partitions = admin_memory_take(&m, in->n_partitions * sizeof *partitions);
    for (size_t i = 0; i < in->n_partitions; i++) {
        const Cairn__Native__PartitionLag *p = in->partitions[i];
        partitions[i] = (struct cairn_partition_lag){.topic = p->topic,
                                                     .partition = (int32_t)p->partition,
                                                     .offset = p->offset,
                                                     .end_offset = p->end_offset,
                                                     .lag = p->lag,
                                                     .lag_ms = p->lag_ms,
                                                     .code = (int)p->error};
    }
    lag->partitions = partitions;
    lag->count = in->n_partitions;
    return lag;
}

int admin_group_lag(struct cairn_client *client, const char *group, bool acknowledge, uint32_t timeout_ms,
                    struct cairn_group_lag **lag, struct cairn_error *error)
{
    Cairn__Native__GroupLagRequest m = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;
    char *names[1] = {admin_borrow(group)};
    ProtobufCMessage *answer = NULL;
    char what[160];
    int rv = ARGUMENTS("lag of a group", error, {"group", group}, {"lag", lag});

    if (rv != 0) {
        return rv;
    }
    snprintf(what, sizeof what, "lag of group %.100s", group);
    m.long_answer = true;
    m.groups = names;
    m.n_groups = 1;
    m.acknowledge = acknowledge;
    rv = group_run(client, &m, timeout_ms, what, &answer, error);
    if (rv != 0) {
        message_free(answer);
        return rv;
    }
    *lag = lag_build((void *)answer);
    return *lag != NULL ? 0 : answer_nomem(what, error);
}

int cairn_admin_group_lag(struct cairn_client *client, const char *group, uint32_t timeout_ms,
                          struct cairn_group_lag **lag, struct cairn_error *error)
{
    return admin_group_lag(client, group, false, timeout_ms, lag, error);
}

/* ---- offsets ----------------------------------------------------------------------------------------------------- */

static int offset_compare(const void *a, const void *b)
{
    const struct cairn_topic_partition *x = a;
    const struct cairn_topic_partition *y = b;
    int n = strcmp(x->topic, y->topic);

    return n != 0 ? n : (x->partition > y->partition) - (x->partition < y->partition);
}

static struct cairn_group_offsets *offsets_build(const Cairn__Native__FetchOffsetsResponse *in)
{
    size_t size = ADMIN_ROUND(sizeof(struct cairn_group_offsets)) +
                  ADMIN_ROUND(in->n_offsets * sizeof(struct cairn_topic_partition));
    struct cairn_topic_partition *partitions;
    struct cairn_group_offsets *out;
    struct admin_memory m;

    for (size_t i = 0; i < in->n_offsets; i++) {
        size += ADMIN_ROUND(strlen(in->offsets[i]->topic) + 1);
    }
    if (!admin_memory_init(&m, size)) {
        return NULL;
    }
    out = admin_memory_take(&m, sizeof *out);
    partitions = admin_memory_take(&m, in->n_offsets * sizeof *partitions);
    for (size_t i = 0; i < in->n_offsets; i++) {
        const Cairn__Native__FetchedOffset *o = in->offsets[i];
        if (o->error == 0 && o->offset >= 0) {
            partitions[out->count++] = (struct cairn_topic_partition){
                .topic = admin_memory_text(&m, o->topic), .partition = (int32_t)o->partition, .offset = o->offset};
        }
    }
    qsort(partitions, out->count, sizeof *partitions, offset_compare);
    out->partitions = partitions;
    return out;
}

int cairn_admin_group_offsets(struct cairn_client *client, const char *group, uint32_t timeout_ms,
                              struct cairn_group_offsets **offsets, struct cairn_error *error)
{
    Cairn__Native__FetchOffsetsRequest m = CAIRN__NATIVE__FETCH_OFFSETS_REQUEST__INIT;
    Cairn__Native__FetchOffsetsResponse *answer;
    char what[160];
    int rv = ARGUMENTS("offsets of a group", error, {"group", group}, {"offsets", offsets});

    if (rv != 0) {
        return rv;
    }
    snprintf(what, sizeof what, "offsets of group %.100s", group);
    m.long_answer = true;
    m.group = admin_borrow(group);
    rv = admin_ask(client, &m, timeout_ms, what, &answer, error);
    if (rv != 0) {
        return rv;
    }
    *offsets = offsets_build(answer);
    message_free(answer);
    return *offsets != NULL ? 0 : answer_nomem(what, error);
}

/* ---- set offsets ------------------------------------------------------------------------------------------------- */

/* Finds the id of @offsets[i]'s topic. If it is the same topic as before, the id is known; if not, a node is asked. */
static int commit_topic(struct cairn_client *client, const struct cairn_topic_partition *offsets, size_t i,
                        uint8_t (*ids)[CAIRN_ID_SIZE], uint32_t timeout_ms, struct cairn_error *error)
{
    struct cairn_topic_info *info;
    int rv;

    if (i > 0 && strcmp(offsets[i].topic, offsets[i - 1].topic) == 0) {
        memcpy(ids[i], ids[i - 1], CAIRN_ID_SIZE);
        return 0;
    }
    rv = cairn_admin_describe_topic(client, offsets[i].topic, timeout_ms, &info, error);
    if (rv == 0) {
        memcpy(ids[i], info->id, CAIRN_ID_SIZE);
        cairn_topic_info_free(info);
    }
    return rv;
}

/* @share and @starts: see CommitOffsetsRequest. */
static int set_offsets(struct cairn_client *client, const char *group, bool share, bool starts,
                       const struct cairn_topic_partition *offsets, size_t count, int *codes, uint32_t timeout_ms,
                       struct cairn_error *error)
{
    Cairn__Native__CommitOffsetsRequest m = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    ProtobufCMessage *answer = NULL;
    Cairn__Native__CommitOffset *items;
    Cairn__Native__CommitOffset **pointers;
    uint8_t(*ids)[CAIRN_ID_SIZE];
    char what[160];
    int rv = ARGUMENTS("set offsets of a group", error, {"group", group});

    rv = rv == 0 && count > 0 ? ARGUMENTS("set offsets of a group", error, {"offsets", offsets}) : rv;
    for (size_t i = 0; i < count && rv == 0; i++) {
        rv = ARGUMENTS("set offsets of a group", error, {"offsets[].topic", offsets[i].topic});
    }
    if (rv != 0) {
        return rv;
    }
    items = calloc(count + 1, sizeof *items);
    pointers = calloc(count + 1, sizeof *pointers);
    ids = calloc(count + 1, sizeof *ids);
    snprintf(what, sizeof what, "set offsets of group %.100s", group);
    if (items == NULL || pointers == NULL || ids == NULL) {
        rv = answer_nomem(what, error);
    }
    for (size_t i = 0; i < count && rv == 0; i++) {
        rv = commit_topic(client, offsets, i, ids, timeout_ms, error);
        cairn__native__commit_offset__init(&items[i]);
        items[i].topic_id.data = ids[i];
        items[i].topic_id.len = CAIRN_ID_SIZE;
        items[i].partition = (uint32_t)offsets[i].partition;
        items[i].offset = offsets[i].offset;
        char *metadata = admin_borrow(client->driver.engine.offset_metadata);
        items[i].metadata = (ProtobufCBinaryData){strlen(metadata), (uint8_t *)metadata};
        pointers[i] = &items[i];
    }
    m.group = admin_borrow(group);
    m.generation = -1;
    m.reset = true;
    m.share = share;
    m.starts = starts;
    m.offsets = pointers;
    m.n_offsets = count;
    rv = rv == 0 ? group_run(client, &m, timeout_ms, what, &answer, error) : rv;
    const Cairn__Native__CommitOffsetsResponse *results = (void *)answer;
    for (size_t i = 0; codes != NULL && results != NULL && i < count && i < results->n_offsets; i++) {
        codes[i] = (int)results->offsets[i]->error;
    }
    message_free(answer);
    if (share && (rv == ERR_UNKNOWN_MEMBER || rv == ERR_GROUP_NOT_FOUND)) {
        error_set(error, rv, "%s: the share group was deleted", what);
    } else if (rv == ERR_UNKNOWN_MEMBER || rv == ERR_NON_EMPTY_GROUP) {
        error_set(error, rv, "%s: the group has members: stop them, then try again", what);
    }
    free(items);
    free(pointers);
    free(ids);
    return rv;
}

void admin_set_offset_metadata(struct cairn_client *client, const char *metadata)
{
    client->driver.engine.offset_metadata = admin_borrow(metadata);
}

int admin_reset_partitions(struct cairn_client *client, const char *group, bool share,
                           const struct cairn_topic_partition *offsets, size_t count, int *codes, uint32_t timeout_ms,
                           struct cairn_error *error)
{
    return set_offsets(client, group, share, false, offsets, count, codes, timeout_ms, error);
}

int admin_start_share_group(struct cairn_client *client, const char *group, const struct cairn_topic_partition *offsets,
                            size_t count, uint32_t timeout_ms, struct cairn_error *error)
{
    return set_offsets(client, group, true, true, offsets, count, NULL, timeout_ms, error);
}

int admin_reset_offsets(struct cairn_client *client, const char *group, bool share,
                        const struct cairn_topic_partition *offsets, size_t count, uint32_t timeout_ms,
                        struct cairn_error *error)
{
    return admin_reset_partitions(client, group, share, offsets, count, NULL, timeout_ms, error);
}

int cairn_admin_commit_group(struct cairn_client *client, const char *group,
                             const struct cairn_topic_partition *offsets, size_t count, uint32_t timeout_ms,
                             struct cairn_error *error)
{
    return admin_reset_offsets(client, group, false, offsets, count, timeout_ms, error);
}

/* ---- delete offsets ---------------------------------------------------------------------------------------------- */

int admin_delete_offsets(struct cairn_client *client, const char *group, const struct cairn_topic_partition *offsets,
                         size_t count, bool share, int *codes, uint32_t timeout_ms, struct cairn_error *error)
{
    Cairn__Native__DeleteOffsetsRequest m = CAIRN__NATIVE__DELETE_OFFSETS_REQUEST__INIT;
    Cairn__Native__DeleteOffsetsResponse *answer = NULL;
    Cairn__Native__GroupPartition *items = calloc(count + 1, sizeof *items);
    Cairn__Native__GroupPartition **pointers = calloc(count + 1, sizeof *pointers);
    uint8_t(*ids)[CAIRN_ID_SIZE] = calloc(count + 1, sizeof *ids);
    char what[160];
    int rv = 0;

    snprintf(what, sizeof what, "delete offsets of group %.100s", group);
    if (items == NULL || pointers == NULL || ids == NULL) {
        rv = answer_nomem(what, error);
    }
    for (size_t i = 0; i < count && rv == 0; i++) {
        rv = commit_topic(client, offsets, i, ids, timeout_ms, error);
        cairn__native__group_partition__init(&items[i]);
        items[i].topic_id = (ProtobufCBinaryData){CAIRN_ID_SIZE, ids[i]};
        items[i].partition = (uint32_t)offsets[i].partition;
        pointers[i] = &items[i];
    }
    m.group = admin_borrow(group);
    m.share = share;
    m.partitions = pointers;
    m.n_partitions = count;
    if (rv == 0) {
        rv = admin_ask(client, &m, timeout_ms, what, &answer, error);
    }
    if (rv == 0 && answer->n_offsets != count) {
        rv = answer_malformed(what, error);
    }
    for (size_t i = 0; i < count && rv == 0; i++) {
        codes[i] = (int)answer->offsets[i]->error;
    }
    message_free(answer);
    free(items);
    free(pointers);
    free(ids);
    return rv;
}

void cairn_group_offsets_free(struct cairn_group_offsets *offsets)
{
    free(offsets);
}

void cairn_group_list_free(struct cairn_group_list *list)
{
    admin_result_free(list);
}

void cairn_group_description_free(struct cairn_group_description *description)
{
    admin_result_free(description);
}

void cairn_group_lag_free(struct cairn_group_lag *lag)
{
    admin_result_free(lag);
}
