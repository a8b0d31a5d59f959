/* First and last offset of a partition, offsets by time, and deleting records. The leader of the partition answers;
 * metadata says which node that is. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/src/admin_call.h"
#include "proto/native/native.pb-c.h"

#define RETRY_MS 50
#define LEADERS_VALID_MS 1000

struct leader {
    uint8_t topic_id[16];
    uint32_t node; /* 0: none known */
    char address[CLIENT_ADDRESS_SIZE];
};

static int leader_find(const Cairn__Native__MetadataResponse *m, const char *name, int32_t partition,
                       struct leader *out)
{
    const Cairn__Native__TopicInfo *t = NULL;

    for (size_t i = 0; i < m->n_topics && t == NULL; i++) {
        t = strcmp(m->topics[i]->name, name) == 0 ? m->topics[i] : NULL;
    }
    if (t == NULL || t->error != 0) {
        return t != NULL ? (int)t->error : ERR_UNKNOWN_TOPIC;
    }
    if (partition < 0 || (size_t)partition >= t->n_partitions || t->topic_id.len != 16) {
        return ERR_NOT_FOUND;
    }
    memcpy(out->topic_id, t->topic_id.data, 16);
    for (size_t i = 0; i < t->n_partitions; i++) { /* nodes list them in order, so the first guess is right */
        const Cairn__Native__PartitionInfo *p = t->partitions[((size_t)partition + i) % t->n_partitions];
        if (p->partition == (uint32_t)partition) {
            out->node = p->leader_node;
            break;
        }
    }
    for (size_t i = 0; i < m->n_nodes; i++) {
        if (m->nodes[i]->node == out->node) {
            snprintf(out->address, sizeof out->address, "%s", m->nodes[i]->address);
        }
    }
    return 0;
}

static void leaders_set(struct leaders *l, const char *topic, Cairn__Native__MetadataResponse *answer)
{
    void *before;

    uv_mutex_lock(&l->mutex);
    before = l->answer;
    l->answer = answer;
    l->answered_ns = driver_now_ns();
    snprintf(l->topic, sizeof l->topic, "%s", topic);
    uv_mutex_unlock(&l->mutex);
    if (before != NULL) {
        cairn__native__metadata_response__free_unpacked(before, NULL);
    }
}

/* True if a recent answer names the leader. It may be wrong by now. */
static bool leader_known(struct leaders *l, const char *name, int32_t partition, struct leader *out)
{
    bool known;

    uv_mutex_lock(&l->mutex);
    known = l->answer != NULL && strcmp(l->topic, name) == 0 &&
            driver_now_ns() - l->answered_ns < LEADERS_VALID_MS * NS_PER_MS &&
            leader_find(l->answer, name, partition, out) == 0 && out->node != 0;
    uv_mutex_unlock(&l->mutex);
    return known;
}

static int leader_ask(struct cairn_client *client, const char *name, int32_t partition, uint32_t timeout_ms,
                      const char *what, struct leader *out, struct cairn_error *error)
{
    Cairn__Native__MetadataRequest m = CAIRN__NATIVE__METADATA_REQUEST__INIT;
    Cairn__Native__MetadataResponse *answer;
    char *names[1] = {(char *)(uintptr_t)name};
    int rv;

    if (strlen(name) > CLIENT_TOPIC_NAME_MAX) {
        return error_set(error, ERR_INVALID_TOPIC, "%s: the name is too long", what);
    }
    m.topics = names;
    m.n_topics = 1;
    rv = admin_ask(client, &m, timeout_ms, what, &answer, error);
    if (rv != 0) {
        return rv;
    }
    rv = leader_find(answer, name, partition, out);
    leaders_set(&client->leaders, name, answer);
    return rv == 0 ? 0 : error_set(error, rv, "%s: %s", what, err_text(rv));
}

/* Asks for the offsets that belong to some times, or deletes the records before offsets[0]. */
struct times {
    bool deletes;
    int64_t timestamps_ms[2]; /* or CAIRN_OFFSET_EARLIEST, CAIRN_OFFSET_LATEST */
    size_t count;
    int64_t offsets[2]; /* out; -1: there is no record at or after that time */
};

static int ask(struct cairn_client *client, const struct leader *leader, const void *request, uint32_t timeout_ms,
               const char *what, void *answer, struct cairn_error *error)
{
    struct admin_call a = {.client = client,
                           .request = request,
                           .timeout_ms = timeout_ms,
                           .target = leader->node,
                           .target_address = leader->address};

    return admin_run(&a, what, answer, error);
}

static int offsets_ask(struct cairn_client *client, const struct leader *leader, int32_t partition, uint32_t timeout_ms,
                       const char *what, struct times *t, struct cairn_error *error)
{
    Cairn__Native__ListOffsetsRequest m = CAIRN__NATIVE__LIST_OFFSETS_REQUEST__INIT;
    Cairn__Native__ListOffsetsPartition items[2];
    Cairn__Native__ListOffsetsPartition *pointers[2] = {&items[0], &items[1]};
    Cairn__Native__ListOffsetsResponse *answer;
    int rv;

    for (size_t i = 0; i < t->count; i++) {
        cairn__native__list_offsets_partition__init(&items[i]);
        items[i].topic_id.data = (uint8_t *)(uintptr_t)leader->topic_id;
        items[i].topic_id.len = sizeof leader->topic_id;
        items[i].partition = (uint32_t)partition;
        items[i].timestamp_ms = t->timestamps_ms[i];
    }
    m.n_partitions = t->count;
    m.partitions = pointers;
    rv = ask(client, leader, &m, timeout_ms, what, &answer, error);
    if (rv != 0) {
        return rv;
    }
    rv = answer->n_partitions == t->count ? 0 : ERR_MALFORMED;
    for (size_t i = 0; answer->n_partitions == t->count && i < t->count; i++) {
        rv = answer->partitions[i]->error != 0 ? (int)answer->partitions[i]->error : rv;
        t->offsets[i] = answer->partitions[i]->offset;
    }
    message_free(answer);
    return rv == 0 ? 0 : error_set(error, rv, "%s: %s", what, err_text(rv));
}

static int records_delete(struct cairn_client *client, const struct leader *leader, int32_t partition,
                          uint32_t timeout_ms, const char *what, int64_t offset, struct cairn_error *error)
{
    Cairn__Native__DeleteRecordsRequest m = CAIRN__NATIVE__DELETE_RECORDS_REQUEST__INIT;
    Cairn__Native__DeleteRecordsPartition item = CAIRN__NATIVE__DELETE_RECORDS_PARTITION__INIT;
    Cairn__Native__DeleteRecordsResponse *answer;
    int rv;

    item.topic_id = (ProtobufCBinaryData){sizeof leader->topic_id, (uint8_t *)(uintptr_t)leader->topic_id};
    item.partition = (uint32_t)partition;
    item.offset = offset;
    m.partitions = &(Cairn__Native__DeleteRecordsPartition *){&item};
    m.n_partitions = 1;
    rv = ask(client, leader, &m, timeout_ms, what, &answer, error);
    if (rv != 0) {
        return rv;
    }
    rv = answer->n_partitions == 1 ? (int)answer->partitions[0]->error : ERR_MALFORMED;
    if (rv != 0) {
        const char *text = answer->n_partitions == 1 ? answer->partitions[0]->error_text : "";
        error_set(error, rv, "%s: %s", what, text[0] != '\0' ? text : err_text(rv));
    }
    cairn__native__delete_records_response__free_unpacked(answer, NULL);
    return rv;
}

static bool is_by_time(const struct times *t)
{
    return !t->deletes && t->timestamps_ms[0] != CAIRN_OFFSET_EARLIEST && t->timestamps_ms[0] != CAIRN_OFFSET_LATEST;
}

static int timed_out(const struct times *t, const char *what, uint32_t timeout_ms, struct cairn_error *error)
{
    if (is_by_time(t)) {
        return error_set(error, ERR_TIMEOUT,
                         "%s: no result in %u ms: does it have a leader? If the topic is tiered, can its bucket be read?",
                         what, timeout_ms);
    }
    return error_set(error, ERR_TIMEOUT, "%s: no leader answered in %u ms", what, timeout_ms);
}

static int times_run(struct cairn_client *client, const char *name, int32_t partition, uint32_t timeout_ms,
                     struct times *t, struct cairn_error *error)
{
    uint64_t deadline_ns = driver_now_ns() + timeout_ms * NS_PER_MS;
    bool first = true;
    char what[160];
    int rv;

    snprintf(what, sizeof what, "%s of %.100s partition %d", t->deletes ? "delete records" : "offsets", name, partition);
    rv = client_check_waits(client, what, error);
    if (rv != 0) {
        return rv;
    }
    for (;; first = false) {
        struct leader leader = {.node = 0};
        bool known;
        uint64_t now_ns = driver_now_ns();
        uint32_t left_ms = now_ns < deadline_ns ? (uint32_t)((deadline_ns - now_ns) / NS_PER_MS) + 1 : 0;

        if (left_ms == 0) {
            return timed_out(t, what, timeout_ms, error);
        }
        known = first && leader_known(&client->leaders, name, partition, &leader);
        rv = known ? 0 : leader_ask(client, name, partition, left_ms, what, &leader, error);
        if (rv != 0) {
            return rv == ERR_TIMEOUT && !first && is_by_time(t) ? timed_out(t, what, timeout_ms, error) : rv;
        }
        if (leader.node != 0) {
            rv = t->deletes ? records_delete(client, &leader, partition, left_ms, what, t->offsets[0], error)
                            : offsets_ask(client, &leader, partition, left_ms, what, t, error);
            if (rv == 0 || (!known && !err_retriable(rv)) || rv == ERR_TIMEOUT) {
                return rv == ERR_TIMEOUT && is_by_time(t) ? timed_out(t, what, timeout_ms, error) : rv;
            }
        }
        if (known) {
            continue; /* the leader may be another one, or the topic */
        }
        nanosleep(&(struct timespec){.tv_nsec = RETRY_MS * 1000000}, NULL);
    }
}

int cairn_admin_offsets(struct cairn_client *client, const char *name, int32_t partition, uint32_t timeout_ms,
                        struct cairn_offsets *offsets, struct cairn_error *error)
{
    struct times t = {.timestamps_ms = {CAIRN_OFFSET_EARLIEST, CAIRN_OFFSET_LATEST}, .count = 2};
    int rv = ARGUMENTS("offsets", error, {"name", name}, {"offsets", offsets});

    rv = rv == 0 ? times_run(client, name, partition, timeout_ms, &t, error) : rv;
    if (rv == 0) {
        offsets->log_start = t.offsets[0];
        offsets->high_watermark = t.offsets[1];
    }
    return rv;
}

int cairn_admin_offset_at(struct cairn_client *client, const char *name, int32_t partition, int64_t timestamp_ms,
                          uint32_t timeout_ms, int64_t *offset, struct cairn_error *error)
{
    struct times t = {.timestamps_ms = {timestamp_ms}, .count = 1};
    int rv = ARGUMENTS("offset at a time", error, {"name", name}, {"offset", offset});

    if (rv != 0) {
        return rv;
    }
    if (timestamp_ms < 0 && timestamp_ms >= -6) { /* Kafka's special times */
        return error_set(error, ERR_INVALID, "offset at a time: %lld is not a time", (long long)timestamp_ms);
    }
    rv = times_run(client, name, partition, timeout_ms, &t, error);
    if (rv == 0) {
        *offset = t.offsets[0];
    }
    return rv;
}

int cairn_admin_delete_records(struct cairn_client *client, const char *name, int32_t partition, int64_t before_offset,
                               uint32_t timeout_ms, struct cairn_error *error)
{
    struct times t = {.deletes = true, .offsets = {before_offset}};
    int rv = ARGUMENTS("delete records", error, {"name", name});

    if (rv != 0) {
        return rv;
    }
    if (before_offset < 0) { /* "to the end" could not be repeated safely */
        return error_set(error, ERR_INVALID, "delete records: %lld is not an offset", (long long)before_offset);
    }
    return times_run(client, name, partition, timeout_ms, &t, error);
}
