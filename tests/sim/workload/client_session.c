#include "tests/sim/workload/client_session.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* A partition with records waits for each of the others at most once. The rest allows for reads that found no memory,
 * or no share of the disk. */
#define PASSED_OVER_EXTRA 8

static struct client_session_part *find(struct client_session *s, const ProtobufCBinaryData *id, uint32_t partition)
{
    for (unsigned i = 0; i < s->n && id->len == sizeof(struct uuid); i++) {
        if (s->parts[i].partition == partition && memcmp(&s->parts[i].topic_id, id->data, id->len) == 0) {
            return &s->parts[i];
        }
    }
    return NULL;
}

void client_session_failed(struct client_session *s)
{
    s->busy = false;
    s->epoch = 0;
    s->n = 0;
}

int client_session_fetch(struct client_session *s, struct client_net *net, unsigned node,
                         const Cairn__Native__FetchRequest *m, uint32_t timeout_ms,
                         void (*on_answer)(void *data, int status, const struct frame *frame), void *data)
{
    Cairn__Native__FetchSession session = CAIRN__NATIVE__FETCH_SESSION__INIT;
    Cairn__Native__FetchPartition gone[SESSION_PARTS_MAX];
    Cairn__Native__FetchPartition *forgotten[SESSION_PARTS_MAX];
    Cairn__Native__FetchPartition *named[SESSION_PARTS_MAX];
    Cairn__Native__FetchRequest shorter = *m;
    struct client_session before = *s;
    int rv;

    shorter.partitions = named;
    shorter.n_partitions = 0;
    shorter.session = &session;
    s->n = (unsigned)m->n_partitions;
    for (unsigned i = 0; i < s->n; i++) {
        Cairn__Native__FetchPartition *in = m->partitions[i];
        const struct client_session_part *old = find(&before, &in->topic_id, in->partition);
        struct client_session_part *part = &s->parts[i];

        if (old != NULL && old->offset == in->offset) {
            *part = *old;
            part->named = false;
            in->max_bytes = old->max_bytes;
            continue;
        }
        *part = (struct client_session_part){
            .partition = in->partition, .offset = in->offset, .max_bytes = in->max_bytes, .named = true};
        memcpy(&part->topic_id, in->topic_id.data, sizeof part->topic_id);
        named[shorter.n_partitions++] = in;
    }
    session.id = s->id;
    session.epoch = s->epoch;
    session.forgotten = forgotten;
    for (unsigned i = 0; i < before.n; i++) {
        cairn__native__fetch_partition__init(&gone[i]);
        gone[i].topic_id = (ProtobufCBinaryData){sizeof(struct uuid), before.parts[i].topic_id.bytes};
        gone[i].partition = before.parts[i].partition;
        if (find(s, &gone[i].topic_id, gone[i].partition) == NULL) {
            forgotten[session.n_forgotten++] = &gone[i];
        }
    }
    s->busy = true;
    rv = client_request(net, node, CALL_FETCH, &shorter.base, NULL, 0, timeout_ms, on_answer, data);
    if (rv != 0) {
        client_session_failed(s);
    }
    return rv;
}

static void check_part(const struct client_session *s, struct oracle *o, struct client_session_part *part,
                       bool answered, bool others_served)
{
    const Cairn__Native__FetchPartitionResult *r = &part->last;

    if (!answered && (part->named || r->error != 0)) {
        oracle_violation(o, "a fetch session leaves out partition %u, which was named or had an error",
                         part->partition);
    }
    if (r->error != 0 || r->size > 0 || r->high_watermark <= part->offset) {
        part->passed_over = 0;
    } else if (others_served) {
        part->passed_over++;
    }
    if (part->passed_over > s->n + PASSED_OVER_EXTRA) {
        oracle_violation(o, "partition %u starves in a fetch session of %u: %u responses had only records of others",
                         part->partition, s->n, part->passed_over);
    }
}

uint8_t *client_session_answered(struct client_session *s, struct oracle *o, const Cairn__Native__FetchResponse *m,
                                 const struct frame *frame, Cairn__Native__FetchPartitionResult **results)
{
    const uint8_t *records[SESSION_PARTS_MAX] = {0};
    bool answered[SESSION_PARTS_MAX] = {0};
    uint32_t size = frame->header.payload_length;
    uint8_t *payload = malloc((size_t)size + 1);
    uint32_t position = 0;

    assert(payload != NULL);
    for (size_t i = 0; i < m->n_partitions; i++) {
        const Cairn__Native__FetchPartitionResult *r = m->partitions[i];
        struct client_session_part *part = find(s, &r->topic_id, r->partition);

        if (part == NULL || answered[part - s->parts] || r->size > size - position) {
            oracle_violation(o, "a fetch session answers for partition %u, which it should not have, or twice",
                             r->partition);
        }
        answered[part - s->parts] = true;
        records[part - s->parts] = r->size == 0 ? NULL : frame->payload + position;
        part->last = *r;
        position += r->size;
    }
    position = 0;
    for (unsigned i = 0; i < s->n; i++) {
        results[i] = &s->parts[i].last;
        if (records[i] == NULL) {
            results[i]->size = 0;
        } else {
            memcpy(payload + position, records[i], results[i]->size);
            position += results[i]->size;
        }
        check_part(s, o, &s->parts[i], answered[i], size > 0);
    }
    s->busy = false;
    s->id = m->session_id;
    s->epoch++;
    if (s->id == 0) {
        client_session_failed(s);
    }
    return payload;
}
