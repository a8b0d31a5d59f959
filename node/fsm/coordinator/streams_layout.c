/* How many partitions the internal topics of a topology need, and how many tasks it has. The rules are Kafka's, so an
 * application can keep the topics that it made there, or with the classic protocol. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/coordinator/streams_topology.h"

#define NAMES_SHOWN 3u

/* The first problem is the one that is reported. */
__attribute__((format(printf, 3, 4))) static void report(struct streams_layout *l, enum streams_status status,
                                                         const char *format, ...)
{
    va_list arguments;

    if (l->status == STREAMS_READY) {
        l->status = status;
        va_start(arguments, format);
        (void)vsnprintf(l->detail, sizeof l->detail, format, arguments);
        va_end(arguments);
    }
}

static uint32_t largest_input(const struct streams_subtopology *s, const uint32_t *counts)
{
    uint32_t largest = 0;

    for (uint32_t i = 0; i < s->n_inputs; i++) {
        largest = MAX(largest, counts[s->inputs[i]]);
    }
    return largest;
}

/* 0: the application has left the number to the coordinator. */
static uint32_t fixed_count(const struct streams_topic *topic)
{
    return topic->role == STREAMS_REPARTITION ? (uint32_t)MAX(topic->internal->partitions, 0) : 0;
}

bool streams_count_repartitions(const struct streams_topology *t, uint32_t *counts)
{
    bool progress = true;
    bool complete = true;

    for (uint32_t i = 0; i < t->n_topics; i++) {
        counts[i] = MAX(counts[i], fixed_count(&t->topics[i]));
    }
    while (progress) {
        progress = false;
        for (uint32_t i = 0; i < t->n_subtopologies; i++) {
            const struct streams_subtopology *s = &t->subtopologies[i];
            uint32_t count = largest_input(s, counts);
            for (int32_t k = 0; count > 0 && k < s->message->repartition_sink_topics_count; k++) {
                if (counts[s->sinks[k]] == 0 && t->topics[s->sinks[k]].role == STREAMS_REPARTITION) {
                    counts[s->sinks[k]] = count;
                    progress = true;
                }
            }
        }
    }
    for (uint32_t i = 0; i < t->n_topics; i++) {
        complete = complete && (counts[i] > 0 || t->topics[i].role != STREAMS_REPARTITION);
    }
    return complete;
}

static uint32_t copartitioned_topic(const struct streams_subtopology *s,
                                    const struct kafka_streams_group_heartbeat_request_copartition *g, int32_t i)
{
    if (i < g->source_topics_count) {
        return s->inputs[g->source_topics[i]];
    }
    return s->inputs[s->message->source_topics_count + g->repartition_source_topics[i - g->source_topics_count]];
}

/* Topics whose number of partitions is given must agree. The others get that number, or else the largest of them. */
static void copartition(const struct streams_topology *t, const struct streams_subtopology *s,
                        const struct kafka_streams_group_heartbeat_request_copartition *g, struct streams_layout *l)
{
    int32_t n = g->source_topics_count + g->repartition_source_topics_count;
    uint32_t given = STREAMS_NONE;
    uint32_t count = 0;

    for (int32_t i = 0; i < n; i++) {
        uint32_t topic = copartitioned_topic(s, g, i);
        count = MAX(count, l->counts[topic]);
        if (t->topics[topic].role != STREAMS_SOURCE && fixed_count(&t->topics[topic]) == 0) {
            continue;
        }
        if (given != STREAMS_NONE && l->counts[given] != l->counts[topic]) {
            report(l, STREAMS_INCORRECTLY_PARTITIONED,
                   "Topics %s and %s must be copartitioned, but have %u and %u partitions.", t->topics[given].name,
                   t->topics[topic].name, l->counts[given], l->counts[topic]);
            return;
        }
        given = topic;
    }
    count = given != STREAMS_NONE ? l->counts[given] : count;
    for (int32_t i = 0; i < n; i++) {
        l->counts[copartitioned_topic(s, g, i)] = count;
    }
}

static void count_tasks(const struct streams_topology *t, struct streams_layout *l)
{
    uint64_t total = 0;
    uint64_t partitions = 0; /* of each input, however often the topology names it */

    for (uint32_t i = 0; i < t->n_subtopologies; i++) {
        const struct streams_subtopology *s = &t->subtopologies[i];
        uint32_t tasks = largest_input(s, l->counts);
        l->counts[t->n_topics + i] = tasks;
        total += tasks;
        for (uint32_t k = 0; k < s->n_inputs; k++) {
            partitions += l->counts[s->inputs[k]];
        }
        for (int32_t k = 0; k < s->message->state_changelog_topics_count; k++) {
            if (t->topics[s->changelogs[k]].role == STREAMS_CHANGELOG) { /* a source topic can serve as one */
                l->counts[s->changelogs[k]] = MAX(l->counts[s->changelogs[k]], tasks);
            }
        }
    }
    if (total > STREAMS_TASKS_MAX) {
        report(l, STREAMS_INCORRECTLY_PARTITIONED, "The topology would have %llu tasks, and the limit is %u.",
               (unsigned long long)total, STREAMS_TASKS_MAX);
    } else if (partitions > CONSUMER_PARTITIONS_MAX) {
        report(l, STREAMS_INCORRECTLY_PARTITIONED, "The topology would read %llu partitions, and the limit is %u.",
               (unsigned long long)partitions, CONSUMER_PARTITIONS_MAX);
    }
}

static void report_missing(const struct streams_topology *t, const uint32_t *existing, bool internal,
                           struct streams_layout *l)
{
    char names[NAMES_SHOWN * (CONSUMER_SHORT_NAME_MAX + 2) + 32] = "";
    size_t size = 0;
    uint32_t n = 0;

    for (uint32_t i = 0; i < t->n_topics; i++) {
        bool needed = internal ? t->topics[i].internal != NULL : t->topics[i].role == STREAMS_SOURCE;
        if (needed && existing[i] == 0 && n < NAMES_SHOWN) {
            size += (size_t)snprintf(names + size, sizeof names - size, "%s%s", n > 0 ? ", " : "", t->topics[i].name);
        }
        n += needed && existing[i] == 0;
    }
    if (n > NAMES_SHOWN) {
        (void)snprintf(names + size, sizeof names - size, " and %u more", n - NAMES_SHOWN);
    }
    if (n > 0) {
        report(l, internal ? STREAMS_MISSING_INTERNAL_TOPICS : STREAMS_MISSING_SOURCE_TOPICS,
               internal ? "Internal topics are missing: %s" : "Source topics %s are missing.", names);
    }
}

static void compute(const struct streams_topology *t, const uint32_t *existing, struct streams_layout *l)
{
    report_missing(t, existing, false, l);
    if (l->status != STREAMS_READY) {
        return;
    }
    (void)streams_count_repartitions(t, l->counts); /* the decoder has checked that it succeeds */
    for (uint32_t i = 0; i < t->n_subtopologies; i++) {
        const struct streams_subtopology *s = &t->subtopologies[i];
        for (int32_t k = 0; k < s->message->copartition_groups_count; k++) {
            copartition(t, s, &s->message->copartition_groups[k], l);
        }
    }
    count_tasks(t, l);
    for (uint32_t i = 0; i < t->n_topics; i++) {
        if (t->topics[i].internal != NULL && existing[i] != 0 && existing[i] != l->counts[i]) {
            report(l, STREAMS_INCORRECTLY_PARTITIONED,
                   "Internal topic %s has %u partitions, but the topology needs %u. Adding partitions would separate "
                   "keys from their state: reset the application with kafka-streams-groups --reset-offsets "
                   "--delete-all-internal-topics.",
                   t->topics[i].name, existing[i], l->counts[i]);
        }
    }
    report_missing(t, existing, true, l);
}

struct blob *streams_layout_new(const struct streams_topology *t,
                                uint32_t (*partitions_of)(const void *data, const char *name), const void *data)
{
    size_t size = sizeof(struct streams_layout) + ((size_t)t->n_topics + t->n_subtopologies) * sizeof(uint32_t);
    struct streams_layout *l = calloc(1, size);
    uint32_t *existing = calloc((size_t)t->n_topics + 1, sizeof *existing);
    struct blob *layout = NULL;

    if (l != NULL && existing != NULL) {
        l->status = STREAMS_READY;
        for (uint32_t i = 0; i < t->n_topics; i++) {
            existing[i] = partitions_of(data, t->topics[i].name);
            l->counts[i] = t->topics[i].role == STREAMS_SOURCE ? existing[i] : 0;
        }
        compute(t, existing, l);
        layout = blob_new(l, size);
    }
    free(l);
    free(existing);
    return layout;
}
