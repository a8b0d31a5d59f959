#include "node/shard/keys/key_sketch.h"

#include <stdlib.h>

#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_lag.h"

#define SAMPLES_MIN 12 /* before any key is reported, ... */
#define HITS_MIN 4     /* ... and of that key */
#define SHARE_MIN 0.05
#define IDLE_BYTES 1 /* all weights together have faded to less: the sketch is freed */

static void fade(struct key_sketch *s, int64_t now_ms)
{
    int64_t seconds = (now_ms - s->at_ms) / 1000;
    double factor;

    if (seconds <= 0) {
        return;
    }
    factor = traffic_fade(seconds);
    s->at_ms += seconds * 1000;
    s->total *= factor;
    s->squares *= factor * factor;
    for (uint32_t i = 0; i < KEY_SKETCH_SLOTS; i++) {
        s->weights[i] *= (float)factor;
        s->inherited[i] *= (float)factor;
    }
}

void key_sketch_add(struct key_sketch *s, int64_t now_ms, const struct sampled_key *key, float weight)
{
    uint32_t first = key->hash % (KEY_SKETCH_SLOTS / KEY_SKETCH_WAYS) * KEY_SKETCH_WAYS;
    uint32_t lightest = first;

    fade(s, now_ms);
    s->total += weight;
    s->squares += (double)weight * weight;
    if (key->size < 0) {
        return;
    }
    for (uint32_t i = first; i < first + KEY_SKETCH_WAYS; i++) {
        if (s->hashes[i] == key->hash && s->weights[i] > 0) {
            s->weights[i] += weight;
            return;
        }
        lightest = s->weights[i] < s->weights[lightest] ? i : lightest;
    }
    s->hashes[lightest] = key->hash;
    s->inherited[lightest] = s->weights[lightest];
    s->weights[lightest] += weight;
    s->keys[lightest] = *key;
}

uint32_t key_sketch_top(struct key_sketch *s, int64_t now_ms, struct heavy_key top[HEAVY_KEYS])
{
    double samples;
    uint32_t n = 0;

    fade(s, now_ms);
    samples = s->total < IDLE_BYTES ? 0 : s->total * s->total / s->squares; /* Kish's effective sample size */
    for (uint32_t i = 0; i < KEY_SKETCH_SLOTS && samples >= SAMPLES_MIN; i++) {
        double share = (s->weights[i] - s->inherited[i]) / s->total;
        uint32_t at;

        if (share < SHARE_MIN || share * samples < HITS_MIN || (n == HEAVY_KEYS && share <= top[n - 1].share)) {
            continue;
        }
        if (n < HEAVY_KEYS) {
            n++;
        }
        for (at = n - 1; at > 0 && top[at - 1].share < share; at--) {
            top[at] = top[at - 1];
        }
        top[at] = (struct heavy_key){s->keys[i], share < 1 ? (float)share : 1};
    }
    return n;
}

/* ---- as a feature of the partition's leader ---------------------------------------------------------------------- */

static int64_t now_of(const struct partition *p)
{
    return (int64_t)env_now_ms(p->replica.shard->env);
}

static void keys_free(struct partition *p)
{
    free(p->features[FEATURE_KEYS]);
    p->features[FEATURE_KEYS] = NULL;
}

static int keys_proposed(struct partition *p, const struct partition_produce *produce)
{
    const struct inspection *seen = &produce->inspection;

    if (p->features[FEATURE_KEYS] == NULL) {
        p->features[FEATURE_KEYS] = calloc(1, sizeof(struct key_sketch)); /* without memory, no keys are reported */
    }
    for (uint32_t i = 0; i < seen->n_keys && p->features[FEATURE_KEYS] != NULL; i++) {
        key_sketch_add(p->features[FEATURE_KEYS], (int64_t)(produce->proposed_ns / 1000000), &seen->keys[i],
                       (float)produce->size / (float)seen->n_keys);
    }
    return 0;
}

static void keys_leadership(struct partition *p, const struct replica_leadership *before)
{
    if (!p->replica.leading) {
        keys_free(p);
    }
}

/* Its keys may be those of records that a round erases. */
static int keys_applied(struct partition *p, const struct entry *entry)
{
    if (entry->index == p->index.border_index) {
        keys_free(p);
    }
    return 0;
}

/* Retention wakes each leader every few minutes. */
static void keys_wake(struct partition *p)
{
    struct key_sketch *s = p->features[FEATURE_KEYS];

    if (s != NULL) {
        fade(s, now_of(p));
        if (s->total < IDLE_BYTES) {
            keys_free(p);
        }
    }
}

static void keys_describe(const struct partition *p, struct partition_size *size)
{
    struct heavy_key own[HEAVY_KEYS];
    struct heavy_key *top = size->keys != NULL ? size->keys : own;

    if (p->features[FEATURE_KEYS] != NULL) {
        size->n_keys = key_sketch_top(p->features[FEATURE_KEYS], now_of(p), top);
        size->top_key_share = size->n_keys > 0 ? top[0].share : 0;
    }
}

const struct partition_feature keys_feature = {
    .applied = keys_applied,
    .leadership = keys_leadership,
    .wake = keys_wake,
    .describe = keys_describe,
    .free = keys_free,
    .proposed = keys_proposed,
};
