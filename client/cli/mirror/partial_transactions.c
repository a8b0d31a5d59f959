#include "client/cli/mirror/partial_transactions.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/cli/mirror/range_reader.h"
#include "proto/record/record_marker.h"

#define MARKERS_APART_MS 100      /* how much earlier another partition may get its marker, by its leader's clock */
#define TRANSACTION_MAX_MS 900000 /* records may have any timestamps, but no transaction is open for longer */
#define FIRST_WINDOW_OFFSETS 1024

struct missing_transaction {
    const char *topic;
    int32_t partition;
    int64_t producer_id;
    int64_t first_offset;
    int64_t began_ms;
    bool ended;
    const char *present_topic; /* NULL: no other partition is known to have it */
    int32_t present_partition;
};

static struct missing_transaction *find(const struct missing_transactions *all, const char *topic, int32_t partition,
                                        int64_t producer_id)
{
    for (size_t i = all->n; i > 0 && all->items[i - 1].topic == topic && all->items[i - 1].partition == partition;
         i--) {
        if (all->items[i - 1].producer_id == producer_id) {
            return &all->items[i - 1];
        }
    }
    return NULL;
}

static void append(struct missing_transactions *all, const struct missing_transaction *t)
{
    if (all->n == all->capacity) {
        struct missing_transaction *grown = realloc(all->items, (2 * all->n + 1) * sizeof *grown);
        if (grown == NULL) {
            all->out_of_memory = true;
            return;
        }
        all->items = grown;
        all->capacity = 2 * all->n + 1;
    }
    all->items[all->n++] = *t;
}

void missing_transactions_add(struct missing_transactions *all, const char *topic, int32_t partition,
                              const struct record_batch_header *h)
{
    struct missing_transaction *t;

    if (!record_batch_is_transactional(h)) {
        return;
    }
    t = find(all, topic, partition, h->producer_id);
    if (t == NULL && !record_batch_is_control(h) && h->count > 0) {
        append(all, &(struct missing_transaction){.topic = topic,
                                                  .partition = partition,
                                                  .producer_id = h->producer_id,
                                                  .first_offset = h->base_offset,
                                                  .began_ms = h->base_timestamp});
    } else if (t != NULL && record_batch_is_control(h) && !t->ended) {
        t->ended = true;
        t->began_ms = MAX(MIN(t->began_ms, h->max_timestamp - MARKERS_APART_MS), h->max_timestamp - TRANSACTION_MAX_MS);
    }
}

void missing_transactions_free(struct missing_transactions *all)
{
    free(all->items);
}

/* ---- the search in the copies ---- */

struct marker_search {
    struct missing_transactions *all;
    struct cli *cli;
    struct cairn_consumer *consumer;
    int64_t since_ms; /* when the earliest of the transactions began */
    struct read_range range;
    bool far_enough; /* the range has a batch from before @since_ms */
};

static void match_marker(void *data, const struct record_batch_header *h, const uint8_t *bytes)
{
    struct marker_search *s = data;
    struct record_marker marker;

    s->far_enough |= h->max_timestamp < s->since_ms;
    if (!record_batch_is_control(h) || record_marker_read(bytes, h->size, &marker) != 0 || !marker.commit) {
        return;
    }
    for (struct missing_transaction *t = s->all->items; t < s->all->items + s->all->n; t++) {
        if (t->producer_id == marker.producer_id && h->max_timestamp >= t->began_ms &&
            (t->partition != s->range.partition || strcmp(t->topic, s->range.topic) != 0)) {
            t->present_topic = s->range.topic;
            t->present_partition = s->range.partition;
        }
    }
}

/* Goes back from the end of the copy, in ranges that double. */
static int search_partition(struct marker_search *s, const char *topic, const MirrorPartition *p)
{
    struct cairn_offsets offsets;
    struct cairn_error error;
    int rv = EXIT_OK;

    if (cairn_admin_offsets(s->cli->client, topic, (int32_t)p->partition, s->cli->timeout_ms, &offsets, &error) != 0) {
        return cli_fail(&error);
    }
    s->range = (struct read_range){
        .topic = topic, .partition = (int32_t)p->partition, .begin = p->end, .data = s, .batch = match_marker};
    s->far_enough = false;
    for (int64_t size = FIRST_WINDOW_OFFSETS; rv == EXIT_OK && !s->far_enough && s->range.begin > offsets.log_start;
         size *= 2) {
        s->range.end = s->range.begin;
        s->range.begin = MAX(s->range.end - size, offsets.log_start);
        rv = range_read(s->cli, s->consumer, &s->range);
    }
    return rv;
}

int partial_transactions_report(struct missing_transactions *all, struct cli *promoted, const MirrorStatus *mirror)
{
    struct marker_search s = {.all = all, .cli = promoted, .since_ms = INT64_MAX};
    struct cairn_error error;
    int rv = EXIT_OK;

    if (all->out_of_memory) {
        fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    if (all->n == 0) {
        return EXIT_OK;
    }
    if (cairn_consumer_open(promoted->client, NULL, &s.consumer, &error) != 0) {
        return cli_fail(&error);
    }
    for (size_t i = 0; i < all->n; i++) {
        s.since_ms = MIN(s.since_ms, all->items[i].began_ms);
    }
    for (size_t i = 0; i < mirror->n_topics; i++) {
        const MirrorTopic *topic = mirror->topics[i];
        for (size_t k = 0; k < topic->n_partitions && rv == EXIT_OK; k++) {
            if (topic->partitions[k]->promoted_at >= 0) {
                rv = search_partition(&s, topic->name, topic->partitions[k]);
            }
        }
    }
    (void)cairn_consumer_close(s.consumer);
    for (const struct missing_transaction *t = all->items; t < all->items + all->n; t++) {
        if (t->present_topic != NULL) {
            fprintf(stderr,
                    "cairn: warning: a transaction of producer %lld may have been copied for only some partitions: the "
                    "promoted cluster lacks its records in %s/%d from offset %lld on, but has a commit of the same "
                    "time or later in %s/%d\n",
                    (long long)t->producer_id, t->topic, t->partition, (long long)t->first_offset, t->present_topic,
                    t->present_partition);
        }
    }
    return rv;
}
