#include "proto/native/trace.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/native/merge.h"

int trace_by_place(const void *a, const void *b)
{
    const TracedRecord *x = a;
    const TracedRecord *y = b;

    if (x->partition != y->partition) {
        return x->partition < y->partition ? -1 : 1;
    }
    return (x->offset > y->offset) - (x->offset < y->offset);
}

static int compare_item(const void *wanted, const void *item)
{
    return trace_by_place(wanted, *(void *const *)item);
}

TracedRecord *trace_find(TracedRecord *const *records, size_t n, uint32_t partition, int64_t offset)
{
    const TracedRecord wanted = {.partition = partition, .offset = offset};
    void *const *found =
        n > 0 ? (void *const *)bsearch(&wanted, (const void *)records, n, sizeof(void *), compare_item) : NULL;

    return found != NULL ? *found : NULL;
}

bool trace_key_fits(const TracedRecord *r, ProtobufCBinaryData key)
{
    size_t n = MIN(key.len, TRACE_KEY_MAX_BYTES);

    return n == 0 || r->key.len == 0 ||
           (MIN(r->key.len, TRACE_KEY_MAX_BYTES) == n && memcmp(r->key.data, key.data, n) == 0);
}

bool trace_set_key(ProtobufCBinaryData *to, ProtobufCBinaryData key)
{
    uint8_t *copy = key.len > 0 ? malloc(key.len) : NULL;

    if (copy != NULL) {
        *to = (ProtobufCBinaryData){key.len, memcpy(copy, key.data, key.len)};
    }
    return key.len == 0 || copy != NULL;
}

bool trace_set_text(char **to, const char *text)
{
    *to = strdup(text);
    return *to != NULL;
}

TracedRecord *trace_add_record(TraceResponse *m, const char *topic, uint32_t partition, int64_t offset,
                               ProtobufCBinaryData key)
{
    TracedRecord *r = message_add(m, "records");

    if (r == NULL || !trace_set_text(&r->topic, topic) || !trace_set_key(&r->key, key)) {
        return NULL;
    }
    r->partition = partition;
    r->offset = offset;
    return r;
}

TracedGroup *trace_add_group(TracedRecord *r, const char *group)
{
    TracedGroup *g = r != NULL ? message_add(r, "groups") : NULL;

    if (g == NULL || !trace_set_text(&g->group, group)) {
        return NULL;
    }
    g->last_failure_ms = g->next_attempt_ms = -1;
    return g;
}

bool trace_add_text(TraceResponse *m, const char *list, const char *text)
{
    const struct message_list texts = message_list(&m->base, list);

    for (size_t i = 0; i < *texts.n; i++) {
        if (strcmp((*texts.array)[i], text) == 0) {
            return true;
        }
    }
    void **grown = (void **)reallocarray((void *)*texts.array, *texts.n + 1, sizeof *grown);
    if (grown == NULL) {
        return false;
    }
    *texts.array = grown;
    return trace_set_text((char **)&grown[(*texts.n)++], text);
}
