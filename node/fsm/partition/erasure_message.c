#include "node/fsm/partition/erasure_message.h"

#include <string.h>

Cairn__Native__ErasureKeys erase_keys_message(struct erase_keys *keys, int64_t *ends, size_t n_ends)
{
    Cairn__Native__ErasureKeys m = CAIRN__NATIVE__ERASURE_KEYS__INIT;

    m.secret = (ProtobufCBinaryData){sizeof keys->secret, (uint8_t *)keys->secret};
    m.hashes = (ProtobufCBinaryData){keys->n * sizeof *keys->hashes, (uint8_t *)keys->hashes};
    m.request = keys->request;
    m.since = keys->since;
    m.ends = ends;
    m.n_ends = n_ends;
    return m;
}

int erasure_add_message(struct partition_erasure *e, const Cairn__Native__ErasureKeys *m, size_t at)
{
    struct erase_request r = {.keys = {.request = m->request, .since = m->since}};
    size_t n = m->hashes.len / sizeof *r.keys.hashes;

    if (m->secret.len != sizeof r.keys.secret || n == 0 || n > ERASE_KEYS_MAX) {
        return ERR_MALFORMED;
    }
    if (at >= m->n_ends || m->ends[at] < 0) {
        return 0;
    }
    memcpy(r.keys.secret, m->secret.data, sizeof r.keys.secret);
    r.keys.n = (uint32_t)n;
    r.end = m->ends[at];
    return erasure_add(e, r, m->hashes.data);
}
