/* The inside of the scripted source. */
#ifndef CAIRN_SIM_SOURCE_INTERNAL_H
#define CAIRN_SIM_SOURCE_INTERNAL_H

#include "proto/kafka/kafka_header.h"
#include "proto/kafka/messages/fetch.h"
#include "tests/sim/source/source.h"

/* A partition of a fetch session, and what the client was last told about it. */
struct session_part {
    struct source_topic *topic; /* NULL: the request has named an unknown one */
    struct uuid topic_id;
    char name[64];
    struct kafka_fetch_request_partition asked;
    int64_t told_end;
    int64_t told_start;
};

/* A fetch session belongs to its connection here, so a client that reconnects must open a new one. */
struct source_session {
    int32_t id;
    int32_t epoch;
    struct session_part *parts;
    size_t n_parts;
};

void *source_grow(void *items, size_t count, size_t size);
void *source_alloc(struct arena *arena, size_t count, size_t size); /* zeroed */
void source_changed(struct source *s);                              /* wakes the fetches that wait */
void source_free_topics(struct source *s);

/* Metadata, ListOffsets, OffsetForLeaderEpoch, DescribeConfigs, FindCoordinator. Others stay as they are. */
void source_answer(struct source *s, struct source_call *call);
/* 0, or why @broker does not serve the partition to a client that knows @epoch. */
int16_t source_check_leader(const struct source_topic *t, int32_t index, int32_t broker, int32_t epoch);

/* Returns the error code of the response. */
int16_t source_fetch_begin(struct source *s, struct source_session *session, const struct source_call *call);
/* False: there is nothing new, and the fetch may wait. */
bool source_fetch_answer(struct source *s, struct source_session *session, struct source_call *call, bool may_wait);

#endif
