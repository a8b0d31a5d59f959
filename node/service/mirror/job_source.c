/* Steps that read the source's topics and their start and end offsets. */
#include "node/service/mirror/mirror_job.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/list_offsets.h"
#include "proto/kafka/messages/metadata.h"

#define OFFSETS_TOPIC "__consumer_offsets"
#define METADATA_VERSION_MIN 4 /* older requests create the topics that they ask for */
#define LATEST_TIMESTAMP (-1)
#define EARLIEST_TIMESTAMP (-2)
#define LIST_OFFSETS_TIMEOUT_MS 10000

/* ---- topics ---- */

static void take_topic(struct mirror_round *round, struct job_topic *t,
                       const struct kafka_metadata_response_topic *from)
{
    const struct uuid *id = &t->mirroring.source_id;

    if (from->error_code == KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION ||
        (!uuid_is_nil(id) && !uuid_is_nil(&from->topic_id) && !uuid_equal(id, &from->topic_id))) {
        t->source = JOB_SOURCE_GONE;
        t->recreated = from->error_code != KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
        return;
    }
    if (from->error_code != 0) {
        round_fail(round, t->name, -1, "the source does not describe topic \"%s\": %s", t->name,
                   kafka_error_name(from->error_code));
        return;
    }
    t->source = JOB_SOURCE_SAME;
    t->n_source_partitions = (uint32_t)from->partitions_count;
    for (int32_t i = 0; i < from->partitions_count; i++) {
        if ((uint32_t)from->partitions[i].partition_index < t->n_partitions) {
            t->partitions[from->partitions[i].partition_index].source_leader = from->partitions[i].leader_id;
        }
    }
}

/* No broker lists the groups of a coordinator that is offline, and none reports an error for them. */
static void check_coordinators(struct mirror_round *round, const struct kafka_metadata_response_topic *from)
{
    for (int32_t i = 0; i < from->partitions_count; i++) {
        if (from->partitions[i].leader_id < 0) {
            round_fail(round, NULL, -1,
                       "some groups cannot be read: partition %d of " OFFSETS_TOPIC " has no leader at the source",
                       (int)from->partitions[i].partition_index);
            return;
        }
    }
}

static void topics_received(struct task *task, struct mirror_request *request)
{
    struct mirror_round *round = task->state;
    const struct kafka_metadata_response *m = request->response;

    if (request->error != 0) {
        round_fail(round, NULL, -1, "cannot read the source's topics: %s", request->text);
        job_end_round(round->task);
        return;
    }
    round->brokers = round_alloc(round, (size_t)m->brokers_count, sizeof *round->brokers);
    for (int32_t i = 0; round->brokers != NULL && i < m->brokers_count; i++) {
        round->brokers[round->n_brokers++] = m->brokers[i].node_id;
    }
    for (int32_t i = 0; i < m->topics_count; i++) {
        const struct job_topic *t = round_find_topic(round, m->topics[i].name);
        if (t != NULL) {
            take_topic(round, &round->topics[t - round->topics], &m->topics[i]);
        } else if (kafka_string_equal(m->topics[i].name, kafka_string(OFFSETS_TOPIC))) {
            check_coordinators(round, &m->topics[i]);
        }
    }
}

void job_read_topics(struct task *task)
{
    struct mirror_round *round = task->state;
    struct source_request *r = round_alloc(round, 1, sizeof *r);
    struct kafka_metadata_request *m = round_alloc(round, 1, sizeof *m);
    struct kafka_metadata_request_topic *topics = round_alloc(round, round->n_topics + 1, sizeof *topics);

    if (r == NULL || m == NULL || topics == NULL) {
        return;
    }
    for (uint32_t i = 0; i < round->n_topics; i++) {
        assert(round->topics[i].source == JOB_SOURCE_UNKNOWN);
        topics[i].name = kafka_string(round->topics[i].name);
    }
    topics[round->n_topics].name = kafka_string(OFFSETS_TOPIC);
    m->topics = topics;
    m->topics_count = (int32_t)round->n_topics + 1;
    r->request = (struct mirror_request){.api = KAFKA_API_METADATA, .version_min = METADATA_VERSION_MIN, .body = m};
    round_send(round, r, topics_received);
}

/* ---- start and end offsets ---- */

static void take_offsets(struct mirror_round *round, const struct kafka_list_offsets_response_topic *from, bool starts)
{
    const struct job_topic *t = round_find_topic(round, from->name);

    for (int32_t i = 0; t != NULL && i < from->partitions_count; i++) {
        const struct kafka_list_offsets_response_partition *p = &from->partitions[i];
        if (p->error_code != 0) {
            round_fail(round, t->name, p->partition_index, "the source does not tell where %s-%d %s: %s", t->name,
                       (int)p->partition_index, starts ? "begins" : "ends", kafka_error_name(p->error_code));
        } else if ((uint32_t)p->partition_index < t->n_partitions && starts) {
            t->partitions[p->partition_index].source_start = p->offset;
        } else if ((uint32_t)p->partition_index < t->n_partitions) {
            t->partitions[p->partition_index].source_end = p->offset;
        }
    }
}

static void offsets_received(struct task *task, struct mirror_request *request)
{
    struct mirror_round *round = task->state;
    const struct kafka_list_offsets_response *m = request->response;
    const struct kafka_list_offsets_request *sent = request->body;
    bool starts = sent->topics->partitions->timestamp == EARLIEST_TIMESTAMP;

    if (request->error != 0) {
        round_fail(round, NULL, -1, "cannot read the source's %s offsets: %s", starts ? "start" : "end", request->text);
        return;
    }
    for (int32_t i = 0; i < m->topics_count; i++) {
        take_offsets(round, &m->topics[i], starts);
    }
}

static void request_offsets(struct mirror_round *round, int32_t broker, int64_t timestamp)
{
    struct kafka_list_offsets_request_partition *partitions;
    struct kafka_list_offsets_request *m;
    const struct job_topic *last = NULL;
    struct source_request *r;
    size_t n = 0;

    for (uint32_t i = 0; i < round->n_partitions; i++) {
        n += round->partitions[i].source_leader == broker;
    }
    r = n == 0 ? NULL : round_alloc(round, 1, sizeof *r);
    m = r == NULL ? NULL : round_alloc(round, 1, sizeof *m);
    partitions = m == NULL ? NULL : round_alloc(round, n, sizeof *partitions);
    if (partitions == NULL) {
        return;
    }
    *m = (struct kafka_list_offsets_request){
        .replica_id = -1, .topics = round_alloc(round, n, sizeof *m->topics), .timeout_ms = LIST_OFFSETS_TIMEOUT_MS};
    if (m->topics == NULL) {
        return;
    }
    for (uint32_t i = 0; i < round->n_partitions; i++) {
        const struct job_partition *p = &round->partitions[i];
        if (p->source_leader != broker) {
            continue;
        }
        if (p->topic != last) {
            last = p->topic;
            m->topics[m->topics_count++] =
                (struct kafka_list_offsets_request_topic){.name = kafka_string(last->name), .partitions = partitions};
        }
        m->topics[m->topics_count - 1].partitions_count++;
        *partitions++ = (struct kafka_list_offsets_request_partition){
            .partition_index = p->number, .current_leader_epoch = -1, .timestamp = timestamp};
    }
    r->request =
        (struct mirror_request){.target = MIRROR_TO_BROKER, .broker = broker, .api = KAFKA_API_LIST_OFFSETS, .body = m};
    round_send(round, r, offsets_received);
}

void job_read_ends(struct task *task)
{
    struct mirror_round *round = task->state;

    for (uint32_t i = 0; i < round->n_brokers; i++) {
        request_offsets(round, round->brokers[i], LATEST_TIMESTAMP);
    }
}

void job_read_starts(struct task *task)
{
    struct mirror_round *round = task->state;

    for (uint32_t i = 0; i < round->n_brokers; i++) {
        request_offsets(round, round->brokers[i], EARLIEST_TIMESTAMP);
    }
}
