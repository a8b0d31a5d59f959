/* Decides the state of a traced record in a group, from the group's offset and from the copies in its queues. */
#include <string.h>

#include "node/service/console/trace_internal.h"

int64_t trace_committed_offset(const struct group_trace *g, const char *topic, uint32_t partition)
{
    for (size_t i = 0; i < g->lag->n_partitions; i++) {
        if (g->lag->partitions[i]->partition == partition && strcmp(g->lag->partitions[i]->topic, topic) == 0) {
            return g->lag->partitions[i]->offset;
        }
    }
    return -1;
}

static bool has_failed(const TracedGroup *result)
{
    return result->state > TRACE_STATE(COMMITTED_PAST);
}

static void forget_failure(TracedGroup *result)
{
    result->state = result->committed_past ? TRACE_STATE(COMMITTED_PAST) : TRACE_STATE(NOT_COMMITTED);
    result->attempts = 0;
    result->last_failure_ms = result->next_attempt_ms = -1;
    if (result->reason[0] != '\0') {
        result->reason[0] = '\0';
    }
}

TracedGroup *trace_result_of(struct trace *trace, TracedRecord *r)
{
    if (r->n_groups > 0 && strcmp(r->groups[r->n_groups - 1]->group, trace->group.lag->group) == 0) {
        return r->groups[r->n_groups - 1];
    }
    TracedGroup *result = trace_add_group(r, trace->group.lag->group);
    if (result != NULL) {
        result->committed_past = trace_committed_offset(&trace->group, r->topic, r->partition) > r->offset;
        forget_failure(result);
        trace->n_results++;
    }
    return result;
}

TracedRecord *trace_keep_record(const struct trace *trace, TraceResponse *out, const TracedRecord *from, bool missing)
{
    TracedRecord *r = trace_add_record(out, trace->request->topic, from->partition, from->offset, from->key);

    if (r != NULL) {
        r->timestamp_ms = missing ? -1 : from->timestamp_ms;
        r->missing = missing;
        for (size_t at = out->n_records - 1; at > 0 && trace_by_place(out->records[at - 1], r) > 0; at--) {
            out->records[at] = out->records[at - 1];
            out->records[at - 1] = r;
        }
    }
    return r;
}

static void swap(char **a, char **b)
{
    char *text = *a;

    *a = *b;
    *b = text;
}

static void take_failure(TracedGroup *result, TracedGroup *copy, Cairn__Native__TraceState state)
{
    result->state = state;
    result->attempts = copy->attempts;
    result->last_failure_ms = copy->last_failure_ms;
    result->next_attempt_ms = copy->next_attempt_ms;
    swap(&result->reason, &copy->reason);
}

/* A record can have several copies, while it moves or after a replay. The newest failure decides its state. */
static void apply_copy(const struct group_trace *g, TracedGroup *result, TracedGroup *copy)
{
    enum source source = g->steps[g->at].source;
    bool is_open = has_failed(result) && result->state != TRACE_STATE(LOST);

    if (source == SOURCE_SHARED) {
        result->committed_past = copy->committed_past;
        forget_failure(result);
    }
    if (!has_failed(copy)) {
        return;
    }
    if (!copy->finished) {
        if (!is_open || copy->last_failure_ms >= result->last_failure_ms) {
            take_failure(result, copy, copy->state);
        }
        if (copy->letter[0] != '\0') {
            swap(&result->letter, &copy->letter);
        }
    } else if (!is_open && source == SOURCE_FAILED && copy->last_failure_ms >= result->last_failure_ms) {
        take_failure(result, copy, TRACE_STATE(LOST)); /* unless its successor turns up */
        if (!(copy->state == TRACE_STATE(DEAD_LETTER) ? g->lost_letters : g->lost_retries)) {
            forget_failure(result);
        }
    } else if (!is_open && source != SOURCE_FAILED && copy->attempts == result->attempts) {
        forget_failure(result);
    }
}

bool trace_add_copy(struct trace *trace, TracedRecord *copy)
{
    const struct group_trace *g = &trace->group;
    TracedRecord *r = trace_find(trace->out->records, trace->out->n_records, copy->partition, copy->offset);
    TracedGroup *found = copy->groups[0];
    TraceResponse *out = trace->out;

    bool may_be_earlier = !trace->names_are_exact && r != NULL && found->last_failure_ms < r->timestamp_ms;
    bool is_other = r != NULL && (!trace_key_fits(r, copy->key) || may_be_earlier);
    if (copy->missing || (is_other && g->steps[g->at].source != SOURCE_SHARED)) {
        out = trace->earlier;
        r = trace_find(out->records, out->n_records, copy->partition, copy->offset);
    }
    if (found->finished && (r == NULL || r->missing)) {
        return true;
    }
    r = r != NULL ? r : trace_keep_record(trace, out, copy, true);
    TracedGroup *result = r != NULL ? trace_result_of(trace, r) : NULL;
    if (result != NULL) {
        apply_copy(g, result, found);
    }
    return result != NULL;
}
