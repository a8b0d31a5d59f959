#include "node/fsm/metadata/topic_erasures.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_state.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "proto/native/erased_keys.h"
#include "proto/native/merge.h"

static int replace(struct metadata_topic *t, const ErasedKeys *keys)
{
    ErasedKeys *copy = message_copy(keys);

    if (copy == NULL) {
        return ERR_NOMEM;
    }
    message_free(t->erased_keys);
    t->erased_keys = copy;
    return 0;
}

int topic_erasures_begin(const struct metadata_fsm *m, struct metadata_topic *t, int64_t copied_ms)
{
    ErasedKeys keys = CAIRN__NATIVE__ERASED_KEYS__INIT;

    keys.copied_ms = copied_ms;
    return metadata_fsm_version(m) >= ERASED_KEYS_VERSION && copied_ms > 0 ? replace(t, &keys) : 0;
}

static bool has_item(const Cairn__Native__UnappliedErasures *u, size_t n, uint64_t request, uint32_t checksum)
{
    for (size_t i = 0; i < n; i++) {
        if (u->requests[i] == request && u->checksums[i] == checksum) {
            return true;
        }
    }
    return false;
}

int topic_erasures_add_unapplied(struct metadata_topic *t, const Cairn__Native__UnappliedErasures *more)
{
    Cairn__Native__UnappliedErasures all = CAIRN__NATIVE__UNAPPLIED_ERASURES__INIT;
    ErasedKeys keys = t->erased_keys != NULL ? *t->erased_keys : (ErasedKeys)CAIRN__NATIVE__ERASED_KEYS__INIT;
    const Cairn__Native__UnappliedErasures *old = keys.unapplied;
    size_t n_old = old != NULL ? MIN(old->n_requests, old->n_checksums) : 0;
    int rv = ERR_NOMEM;

    if (more == NULL || more->n_requests == 0) {
        return 0;
    }
    if (more->n_requests != more->n_checksums) {
        return ERR_MALFORMED;
    }
    all.requests = calloc(n_old + more->n_requests, sizeof *all.requests);
    all.checksums = calloc(n_old + more->n_requests, sizeof *all.checksums);
    if (all.requests != NULL && all.checksums != NULL) {
        for (size_t i = 0; i < n_old; i++) {
            all.requests[all.n_requests++] = old->requests[i];
            all.checksums[all.n_checksums++] = old->checksums[i];
        }
        for (size_t i = 0; i < more->n_requests; i++) {
            if (!has_item(&all, n_old, more->requests[i], more->checksums[i])) {
                all.requests[all.n_requests++] = more->requests[i];
                all.checksums[all.n_checksums++] = more->checksums[i];
            }
        }
        keys.unapplied = &all;
        rv = replace(t, &keys);
    }
    free(all.requests);
    free(all.checksums);
    return rv;
}

static void keep_first_unapplied(struct metadata_topic *t, size_t n)
{
    Cairn__Native__UnappliedErasures *u = t->erased_keys->unapplied;

    u->n_requests = u->n_checksums = n;
    if (n == 0) {
        message_free(u);
        t->erased_keys->unapplied = NULL;
    }
}

void topic_erasures_drop_unapplied(struct metadata_topic *t, uint64_t request, bool only_unknown)
{
    Cairn__Native__UnappliedErasures *u = t->erased_keys != NULL ? t->erased_keys->unapplied : NULL;
    size_t n = 0;

    if (u == NULL) {
        return;
    }
    for (size_t i = 0; i < MIN(u->n_requests, u->n_checksums); i++) {
        if (u->requests[i] != request || (only_unknown && u->checksums[i] != ERASED_KEYS_UNKNOWN)) {
            u->requests[n] = u->requests[i];
            u->checksums[n++] = u->checksums[i];
        }
    }
    keep_first_unapplied(t, n);
}

/* Whether @c names the item at @i. */
static bool settles(const Cairn__Native__ChangeErasure *c, const Cairn__Native__UnappliedErasures *u, size_t i)
{
    if (c->step == CAIRN__NATIVE__ERASURE_STEP__ERASURE_CONFIRM && c->checksums == NULL) {
        return c->request == 0 || c->request == u->requests[i];
    }
    for (size_t k = 0; k < c->checksums->n_values; k++) {
        if ((uint16_t)c->checksums->values[k] == u->checksums[i]) {
            return true;
        }
    }
    return false;
}

static void settle_unapplied(struct metadata_topic *t, const Cairn__Native__ChangeErasure *c)
{
    Cairn__Native__UnappliedErasures *u = t->erased_keys != NULL ? t->erased_keys->unapplied : NULL;
    size_t n = 0;

    if (u == NULL) {
        return;
    }
    for (size_t i = 0; i < MIN(u->n_requests, u->n_checksums); i++) {
        if (!settles(c, u, i)) {
            u->requests[n] = u->requests[i];
            u->checksums[n++] = u->checksums[i];
        }
    }
    keep_first_unapplied(t, n);
}

void topic_erasures_confirm(struct metadata_fsm *m, const Cairn__Native__ChangeErasure *c)
{
    list_for_each (pos, &m->topics) {
        struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        for (size_t i = 0; i < c->n_topics; i++) {
            if (strcmp(c->topics[i], t->name) == 0) {
                settle_unapplied(t, c);
            }
        }
    }
}

static int add_keys(struct metadata_topic *t, const Cairn__Native__ChangeErasure *c, uint64_t index)
{
    const ErasedKeys *old = t->erased_keys;
    ErasedKeys keys = CAIRN__NATIVE__ERASED_KEYS__INIT;
    uint32_t checksums[ERASED_KEYS_KEPT];
    int64_t accepted_ms[ERASED_KEYS_KEPT];
    int64_t erased_ms[ERASED_KEYS_KEPT];
    size_t n_old = erased_keys_count(old);
    size_t end = n_old + MIN(c->checksums->n_values, ERASED_KEYS_COMPARED);
    uint32_t flags = topic_follows(&t->mirroring) ? ERASED_KEYS_ON_COPY : 0;
    size_t n = 0;

    for (size_t i = end - MIN(end, ERASED_KEYS_KEPT); i < end; i++, n++) {
        checksums[n] = i < n_old ? old->checksums[i] : (uint16_t)c->checksums->values[i - n_old] | flags;
        accepted_ms[n] = i < n_old ? old->accepted_ms[i] : c->time_ms;
        erased_ms[n] = i < n_old ? old->erased_ms[i] : 0;
    }
    keys.copied_ms = old != NULL ? old->copied_ms : 0;
    keys.unapplied = old != NULL ? old->unapplied : NULL;
    keys.index = index;
    keys.checksums = checksums;
    keys.accepted_ms = accepted_ms;
    keys.erased_ms = erased_ms;
    keys.n_checksums = keys.n_accepted_ms = keys.n_erased_ms = n;
    return replace(t, &keys);
}

int topic_erasures_update(struct metadata_fsm *m, const Cairn__Native__ChangeErasure *c, uint64_t index)
{
    bool has_keys = c->checksums != NULL && metadata_fsm_version(m) >= ERASED_KEYS_VERSION;
    /* Many keys share a checksum. So now the client confirms them, after it has found no other such key in the topic.
     */
    bool keys_settle = metadata_fsm_version(m) < SAFE_DEFAULTS_VERSION || MUTANT(ERASURE_SETTLED_BY_CHECKSUM);
    int rv = 0;

    list_for_each (pos, &m->topics) {
        struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        ErasedKeys *keys = t->erased_keys;
        bool is_erased = keys != NULL && keys->index < m->erasure.disks.id &&
                         metadata_erasure_covers(&m->erasure, t->partitions[0].group, &m->erasure.disks);

        for (size_t i = erased_keys_count(keys); is_erased && i > 0 && keys->erased_ms[i - 1] == 0; i--) {
            keys->erased_ms[i - 1] = c->time_ms;
        }
        for (size_t i = 0; has_keys && rv == 0 && i < c->checksums->n_topics; i++) {
            if (strcmp(c->checksums->topics[i], t->name) == 0) {
                if (keys_settle) {
                    settle_unapplied(t, c);
                }
                rv = add_keys(t, c, index);
                break;
            }
        }
    }
    return rv;
}

uint32_t topic_erasures_digest(const struct metadata_topic *t, uint32_t crc)
{
    const ErasedKeys *keys = t->erased_keys;

    for (size_t i = 0; i < erased_keys_count(keys); i++) {
        int64_t words[] = {keys->checksums[i], keys->accepted_ms[i], keys->erased_ms[i], (int64_t)keys->index};
        crc = crc32c(crc, words, sizeof words);
    }
    if (keys != NULL && keys->unapplied != NULL) {
        crc = crc32c(crc, keys->unapplied->requests, keys->unapplied->n_requests * sizeof(uint64_t));
        crc = crc32c(crc, keys->unapplied->checksums, keys->unapplied->n_checksums * sizeof(uint32_t));
    }
    return keys != NULL ? crc32c(crc, &keys->copied_ms, sizeof keys->copied_ms) : crc;
}
