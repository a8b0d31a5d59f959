#include "client/cli/groups/queue_print.h"

#include <inttypes.h>
#include <string.h>

const char *printable(const void *bytes, size_t size, char out[PRINTABLE_SIZE])
{
    const uint8_t *in = bytes;
    char *end = out;
    size_t i = 0;

    for (; i < size && end < out + PRINTABLE_SIZE - 8; i++) {
        end += snprintf(end, 5, in[i] < ' ' || in[i] > '~' ? "\\x%02x" : "%c", in[i]);
    }
    strcpy(end, i < size ? "..." : "");
    return out;
}

enum group_type group_type_of(const struct cairn_group_description *d)
{
    if (d == NULL || strcmp(d->state, "Dead") == 0) {
        return GROUP_UNKNOWN;
    }
    return strcmp(d->protocol_type, "share") == 0 ? GROUP_SHARE : GROUP_CONSUMER;
}

bool has_share_queue(const Cairn__Native__DescribeQueuesResponse *m)
{
    for (size_t i = 0; i < m->n_queues; i++) {
        if (m->queues[i]->kind == SHARE_QUEUE) {
            return true;
        }
    }
    return false;
}

void retries_print(const Cairn__Native__DescribeQueuesResponse *m, enum group_type type)
{
    printf("Retries are %s: ", m->retries ? "on" : "off");
    if (!m->retries && !has_share_queue(m)) { /* the group may not exist yet */
        printf("a consumer group's failed records are not retried. A share group has ");
    }
    printf("%u attempts, ", m->attempts);
    if (m->backoff_ms > 0) {
        uint32_t first_ms = m->backoff_ms < m->backoff_max_ms ? m->backoff_ms : m->backoff_max_ms;
        printf("with delays from %g s to %g s, ", first_ms / 1000.0, m->backoff_max_ms / 1000.0);
    }
    printf("then %s%s.", m->dead_topic[0] != '\0' ? "a dead letter in " : "the record is dropped", m->dead_topic);
    if (m->ordered && type == GROUP_CONSUMER) {
        printf(" " ORDER_HAS_NO_EFFECT ".");
    } else if (m->ordered) {
        printf(" The records of a %s are in order%s.", m->ordered_by_partition ? "partition" : "key",
               type == GROUP_SHARE || has_share_queue(m) ? "" : " if it is a share group");
    }
    printf("\n");
}

static void print_notes(const Cairn__Native__QueueStatus *q)
{
    char text[PRINTABLE_SIZE];

    if (q->leader_epoch == 0 || q->problem[0] != '\0') {
        printf("%s/%u: %s.\n", q->topic, q->partition,
                   q->leader_epoch == 0 ? "no leader has answered" : escaped(q->problem));
    }
    if (q->full) {
        printf("%s/%u is full: it takes no new records while %u are unfinished.\n", q->topic, q->partition,
               q->unfinished);
    }
    for (size_t i = 0; i < q->n_keys; i++) {
        const Cairn__Native__QueueKey *k = q->keys[i];
        printf("%s/%u: key \"%s\" has %u unfinished records. The first is offset %" PRId64 "; failed attempts: %u.\n",
               q->topic, q->partition, printable(k->key.data, k->key.len, text), k->records, k->offset, k->attempts);
    }
}

void queues_print(const struct cli *cli, const Cairn__Native__DescribeQueuesResponse *m, enum group_type type)
{
    static const char *const titles[] = {"QUEUE",   "PARTITION",  "START",   "LAG",  "LOCKED",
                                         "DELAYED", "BEHIND-KEY", "LEAVING", "DEAD", "LOST"};
    struct table *t;

    if (!document_has_queues(m)) {
        return;
    }
    retries_print(m, type);
    t = table_new(titles, "lrrrrrrrrr");
    for (size_t i = 0; i < m->n_queues; i++) {
        const Cairn__Native__QueueStatus *q = m->queues[i];
        const uint64_t numbers[] = {q->partition,     (uint64_t)q->start_offset,
                                    (uint64_t)q->lag, q->locked,
                                    q->delayed,       q->behind,
                                    q->leaving,       q->dead,
                                    q->lost};
        char c[sizeof numbers / sizeof numbers[0]][24];
        for (size_t k = 0; k < sizeof numbers / sizeof numbers[0]; k++) {
            snprintf(c[k], sizeof c[k], "%" PRIu64, numbers[k]);
        }
        table_add(t, q->topic, c[0], c[1], c[2], c[3], c[4], c[5], c[6], c[7], c[8]);
    }
    table_print(t, cli);
    table_free(t);
    for (size_t i = 0; i < m->n_queues; i++) {
        print_notes(m->queues[i]);
    }
}
