#include "node/shard/queue/queue_match_compat.h"

#include <assert.h>
#include <sys/param.h>

Cairn__Native__QueueCountRequest match_request_to_old(const Cairn__Native__MatchRequest *m,
                                                      int64_t room[MATCH_ROWS_MAX])
{
    Cairn__Native__QueueCountRequest old = CAIRN__NATIVE__QUEUE_COUNT_REQUEST__INIT;

    assert(m->n_states <= MATCH_ROWS_MAX);
    old.n_partition_hashes = old.n_begins = old.n_ends = m->n_states;
    old.partition_hashes = m->record_hashes;
    old.begins = room; /* the time from which failures are compared */
    old.ends = m->states;
    for (size_t i = 0; i < m->n_states; i++) {
        room[i] = m->topic_hashes[i] == MATCH_BY_NAME ? 0 : INT64_MAX;
    }
    return old;
}

Cairn__Native__MatchRequest match_request_from_old(const Cairn__Native__QueueCountRequest *old,
                                                   uint32_t room[MATCH_ROWS_MAX])
{
    Cairn__Native__MatchRequest m = CAIRN__NATIVE__MATCH_REQUEST__INIT;

    m.record_hashes = old->partition_hashes;
    m.n_record_hashes = old->n_partition_hashes;
    m.topic_hashes = room;
    m.n_topic_hashes = MIN(old->n_begins, MATCH_ROWS_MAX);
    m.states = old->ends;
    m.n_states = old->n_ends;
    for (size_t i = 0; i < m.n_topic_hashes; i++) {
        room[i] = old->begins[i] != INT64_MAX ? MATCH_BY_NAME : 0;
    }
    return m;
}

Cairn__Native__LetterStates match_response_to_old(const Cairn__Native__MatchResponse *m)
{
    Cairn__Native__LetterStates old = CAIRN__NATIVE__LETTER_STATES__INIT;

    if (m->counts != NULL) {
        old.end = m->next_offset;
        old.open = m->counts;
        old.open[m->n_counts] = m->uncertain;
        old.n_open = m->n_counts + 1;
    } else {
        old.end = m->end_offset;
        old.open = (int64_t *)m->record_hashes;
        old.n_open = m->n_record_hashes;
    }
    return old;
}

Cairn__Native__MatchResponse match_response_from_old(const Cairn__Native__LetterStates *old)
{
    Cairn__Native__MatchResponse m = CAIRN__NATIVE__MATCH_RESPONSE__INIT;

    if (old != NULL && old->n_open > 0) {
        m.end_offset = m.next_offset = old->end;
        m.record_hashes = (uint64_t *)old->open;
        m.n_record_hashes = old->n_open;
        m.counts = old->open;
        m.n_counts = old->n_open - 1;
        m.uncertain = old->open[m.n_counts];
    }
    return m;
}
