/* The teller's reader. It must see both records of a committed transaction and none of an aborted one, and the
 * group's offset must agree with the records. Transaction n commits the offset n. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "proto/kafka/messages/create_topics.h"
#include "proto/kafka/messages/fetch.h"
#include "proto/kafka/messages/find_coordinator.h"
#include "proto/kafka/messages/metadata.h"
#include "proto/kafka/messages/offset_fetch.h"
#include "tests/sim/fleet/fleet_topics.h"
#include "tests/sim/oracle/abort_filter.h"
#include "tests/sim/workload/removed.h"
#include "tests/sim/workload/teller.h"

/* ---- the topic --------------------------------------------------------------------------------------------------- */

static void on_created(struct teller *t, const void *response)
{
    const struct kafka_create_topics_response *r = response;
    channel_back_off(&t->channels[FOR_TOPIC]);
    t->exists =
        r != NULL && (r->topics[0].error_code == 0 || r->topics[0].error_code == KAFKA_ERROR_TOPIC_ALREADY_EXISTS);
}

static void on_metadata(struct teller *t, const void *response)
{
    const struct kafka_metadata_response *r = response;
    channel_back_off(&t->channels[FOR_TOPIC]);
    for (int32_t i = 0; r != NULL && r->topics_count == 1 && i < r->topics[0].partitions_count; i++) {
        int32_t p = r->topics[0].partitions[i].partition_index;
        if (r->topics[0].partitions[i].leader_id > 0 && p < TRANSFERS_ACCOUNTS) {
            t->leaders[p] = (unsigned)r->topics[0].partitions[i].leader_id;
        }
    }
}

static void look(struct teller *t)
{
    /* clocks may be wrong by days */
    struct kafka_create_topics_request_config configs[] = {
        {kafka_string("retention.ms"), kafka_string("-1")},
        {kafka_string("message.timestamp.after.max.ms"), kafka_string("9223372036854775807")},
    };
    struct kafka_create_topics_request create;
    struct kafka_create_topics_request_topic topic;
    struct kafka_metadata_request m;
    struct kafka_metadata_request_topic named;
    struct channel *c = &t->channels[FOR_TOPIC];
    bool lost = false;

    for (int i = 0; i < TRANSFERS_ACCOUNTS; i++) {
        lost |= t->leaders[i] == 0;
    }
    if (!lost || !channel_is_free(c)) {
        return;
    }
    if (!t->exists) {
        kafka_create_topics_request_init(&create);
        kafka_create_topics_request_topic_init(&topic);
        topic.name = kafka_string(TRANSFERS_TOPIC);
        topic.num_partitions = TRANSFERS_ACCOUNTS;
        topic.replication_factor = (int16_t)t->w->replication;
        topic.configs = configs;
        topic.configs_count = 2;
        create.topics = &topic;
        create.topics_count = 1;
        create.timeout_ms = 2000;
        channel_ask(c, teller_any_node(t, c), KAFKA_API_CREATE_TOPICS, 2, &create, on_created);
        return;
    }
    kafka_metadata_request_init(&m);
    kafka_metadata_request_topic_init(&named);
    named.name = kafka_string(t->topic);
    m.topics = &named;
    m.topics_count = 1;
    channel_ask(c, teller_any_node(t, c), KAFKA_API_METADATA, 4, &m, on_metadata);
}

static void on_group_found(struct teller *t, const void *response)
{
    const struct kafka_find_coordinator_response *r = response;
    channel_back_off(&t->channels[FOR_OFFSETS]);
    t->group_node = r != NULL && r->error_code == 0 ? (unsigned)r->node_id : 0;
}

void teller_look(struct teller *t)
{
    struct channel *c = &t->channels[FOR_OFFSETS];
    struct kafka_find_coordinator_request m;

    look(t);
    if (t->exists && channel_is_free(c) && t->group_node == 0) {
        kafka_find_coordinator_request_init(&m);
        m.key = kafka_string(t->group);
        channel_ask(c, teller_any_node(t, c), KAFKA_API_FIND_COORDINATOR, 2, &m, on_group_found);
    }
}

/* ---- records ----------------------------------------------------------------------------------------------------- */

/* The reader goes on to @end. What it has not got before that must have been removed, or its transfer is torn. */
static void pass_over(struct teller *t, int64_t end)
{
    int64_t *offset = &t->offset[t->account];
    struct record r;

    for (; removed_find(t->w->oracle, t->groups[t->account], *offset, end, &r); *offset = r.offset + 1) {
        transfers_removed(&t->transfers, &r);
    }
    *offset = end > *offset ? end : *offset;
}

static void read_batches(struct teller *t, const struct kafka_fetch_response_partition *p)
{
    const uint8_t *at = p->records.data;
    size_t left = p->records.length > 0 ? (size_t)p->records.length : 0;
    struct abort_filter filter = {.response = p};
    struct record_batch_header h;

    while (left > 0 && record_batch_peek(at, left, &h) == 0) {
        bool is_hidden = abort_filter_hides(&filter, at, &h);
        struct record_iter it;
        struct record record;
        if (record_batch_offset_next(&h) > p->last_stable_offset) {
            oracle_violation(t->w->oracle,
                             "teller: account %u: read up to %" PRId64 ", the last stable offset is %" PRId64,
                             t->account, record_batch_offset_next(&h), p->last_stable_offset);
        }
        if (h.base_offset >= t->offset[t->account] && !is_hidden) {
            int rv = record_iter_init(&it, at, h.size, NULL);
            assert(rv == 0);
            while (record_iter_next(&it, &record)) {
                transfers_read(&t->transfers, t->w->oracle, t->account, &record);
            }
        }
        pass_over(t, record_batch_offset_next(&h));
        at += h.size;
        left -= h.size;
    }
}

static void on_fetched(struct teller *t, const void *response)
{
    const struct kafka_fetch_response *r = response;
    const struct kafka_fetch_response_partition *p = r == NULL ? NULL : &r->responses[0].partitions[0];

    t->fetch_session = r == NULL ? 0 : r->session_id;
    if (p != NULL && p->error_code == KAFKA_ERROR_OFFSET_OUT_OF_RANGE) {
        int64_t start = removed_log_start(t->w->oracle, t->groups[t->account]);
        if (start <= t->offset[t->account]) {
            oracle_violation(t->w->oracle, "teller: account %u would reset its offset %" PRId64, t->account,
                             t->offset[t->account]);
        }
        pass_over(t, start);
        return;
    }
    if (p == NULL || p->error_code != 0) {
        t->leaders[t->account] = 0;
        t->read_nodes[t->account] = 0;
        channel_back_off(&t->channels[FOR_RECORDS]);
        return;
    }
    if (p->preferred_read_replica > 0) {
        t->read_nodes[t->account] = (unsigned)p->preferred_read_replica;
        return;
    }
    oracle_counts(t->w->oracle)->follower_txn_reads += t->read_nodes[t->account] != 0 && p->records.length > 0;
    read_batches(t, p);
    oracle_trace(t->w->oracle, "teller: account %u read to %" PRId64 ", stable %" PRId64 ", end %" PRId64, t->account,
                 t->offset[t->account], p->last_stable_offset, p->high_watermark);
    t->at_end[t->account] = t->offset[t->account] == p->high_watermark && !t->reads_in_rack;
    /* Another account may need another connection, and that may take a second. So in the end it reads one by one. */
    if (!t->w->stop || t->offset[t->account] >= p->last_stable_offset) {
        t->account = (t->account + 1) % TRANSFERS_ACCOUNTS;
    }
}

static void read_on(struct teller *t)
{
    struct kafka_fetch_request m;
    struct kafka_fetch_request_topic topic;
    struct kafka_fetch_request_partition p;
    unsigned node;

    if (!channel_is_free(&t->channels[FOR_RECORDS]) || t->leaders[t->account] == 0) {
        return;
    }
    if (t->w->mixed && t->groups[t->account] == 0) {
        t->groups[t->account] = fleet_group(fleet_of(t->w), TRANSFERS_TOPIC, t->account);
    }
    kafka_fetch_request_init(&m);
    kafka_fetch_request_topic_init(&topic);
    kafka_fetch_request_partition_init(&p);
    p.partition = (int32_t)t->account;
    p.fetch_offset = t->offset[t->account];
    p.partition_max_bytes = 4096;
    topic.topic = kafka_string(TRANSFERS_TOPIC);
    topic.partitions = &p;
    topic.partitions_count = 1;
    m.max_wait_ms = t->w->on_step != NULL ? 0 : 20;
    m.min_bytes = 1;
    m.max_bytes = 4096;
    m.isolation_level = 1;
    m.topics = &topic;
    m.topics_count = 1;
    if (t->w->io_threads) { /* each fetch replaces the session, so its response is complete */
        m.session_id = t->fetch_session;
        m.session_epoch = 0;
    }
    /* Only the leader knows where the end is. */
    t->reads_in_rack = t->w->racks[0] != NULL && !t->w->stop;
    if (t->reads_in_rack) {
        m.rack_id = kafka_string(t->w->racks[0]);
    } else {
        t->read_nodes[t->account] = 0;
    }
    node = t->read_nodes[t->account] != 0 ? t->read_nodes[t->account] : t->leaders[t->account];
    channel_ask(&t->channels[FOR_RECORDS], node, KAFKA_API_FETCH, 11, &m, on_fetched);
}

/* ---- offsets ----------------------------------------------------------------------------------------------------- */

static void on_offset(struct teller *t, const void *response)
{
    const struct kafka_offset_fetch_response *r = response;
    const struct kafka_offset_fetch_response_partition *p =
        r == NULL || r->error_code != 0 ? NULL : &r->topics[0].partitions[0];

    if (p == NULL) {
        t->group_node = 0;
    } else if (p->error_code == 0 && p->committed_offset < t->offset_least) {
        oracle_violation(t->w->oracle, "teller: the group's offset is %" PRId64 " after %" PRId64 " was committed",
                         p->committed_offset, t->offset_least);
    } else if (p->error_code == 0) {
        transfers_offset_read(&t->transfers, t->w->oracle, p->committed_offset);
        t->offsets_at_end = t->offset_least == transfers_offset(&t->transfers);
    }
}

static void read_offset(struct teller *t)
{
    int32_t partition = 0;
    struct kafka_offset_fetch_request_topic topic = {kafka_string(TRANSFERS_TOPIC), &partition, 1};
    struct kafka_offset_fetch_request m;

    if (!channel_is_free(&t->channels[FOR_OFFSETS]) || t->group_node == 0 || t->offsets_at_end) {
        return;
    }
    kafka_offset_fetch_request_init(&m);
    m.group_id = kafka_string(t->group);
    m.topics = &topic;
    m.topics_count = 1;
    m.require_stable = true;
    t->offset_least = transfers_offset(&t->transfers);
    channel_ask(&t->channels[FOR_OFFSETS], t->group_node, KAFKA_API_OFFSET_FETCH, 7, &m, on_offset);
}

void teller_read(struct teller *t)
{
    read_on(t);
    read_offset(t);
}
