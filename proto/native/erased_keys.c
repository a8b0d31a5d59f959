#include "proto/native/erased_keys.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"

uint32_t erased_keys_checksum(const void *key, size_t size)
{
    return (uint16_t)crc32c(0, key, size);
}

void erased_keys_sample(Cairn__Native__KeyChecksums *sample, const void *key, size_t size)
{
    uint32_t checksum = erased_keys_checksum(key, size);
    size_t at = sample->n_values;

    while (at > 0 && sample->values[at - 1] > checksum) {
        at--;
    }
    if (at < ERASED_KEYS_COMPARED && (at == 0 || sample->values[at - 1] != checksum)) {
        sample->n_values = MIN(sample->n_values + 1, ERASED_KEYS_COMPARED);
        memmove(sample->values + at + 1, sample->values + at, (sample->n_values - at - 1) * sizeof checksum);
        sample->values[at] = checksum;
    }
}

size_t erased_keys_count(const ErasedKeys *keys)
{
    return keys != NULL ? MIN(MIN(keys->n_checksums, ERASED_KEYS_KEPT), MIN(keys->n_accepted_ms, keys->n_erased_ms))
                        : 0;
}

/* A copy that began after an erasure was complete never had its records. And a full list may have lost it. */
static bool concerns(const ErasedKeys *keys, size_t i, const ErasedKeys *other)
{
    if (erased_keys_count(other) == ERASED_KEYS_KEPT && keys->accepted_ms[i] < other->accepted_ms[0]) {
        return false;
    }
    return other == NULL || (keys->erased_ms[i] == 0 && !MUTANT(ERASED_KEYS_PENDING_IGNORED)) ||
           keys->erased_ms[i] >= other->copied_ms;
}

static bool has_since(const ErasedKeys *keys, uint32_t checksum, int64_t since_ms)
{
    for (size_t i = erased_keys_count(keys); i > 0; i--) {
        if ((uint16_t)keys->checksums[i - 1] == checksum &&
            (keys->accepted_ms[i - 1] >= since_ms || MUTANT(ERASED_KEYS_NOT_COUNTED))) {
            return true;
        }
    }
    return false;
}

/* Whether @other has erased the key only before a reversal, which has copied its records from @keys' cluster again. */
static bool is_undone(const ErasedKeys *keys, size_t i, struct erased_keys_side other)
{
    size_t k = erased_keys_count(other.keys);

    while (k > 0 && (uint16_t)other.keys->checksums[k - 1] != (uint16_t)keys->checksums[i]) {
        k--;
    }
    return k > 0 && (other.keys->checksums[k - 1] & ERASED_KEYS_UNDONE) != 0 && other.reversed_ms != 0 &&
           (keys->erased_ms[i] == 0 || keys->erased_ms[i] >= other.reversed_ms) &&
           !MUTANT(ERASED_KEYS_SURVIVE_REVERSAL);
}

/* Either cluster may get a command first, and a key may be erased again. So an erasure is missing if the other cluster
 * has erased that checksum less often, and not since. Counting also keeps two keys with one checksum apart. */
bool erased_keys_missing(const char *topic, struct erased_keys_side one, struct erased_keys_side other,
                         char text[ERASED_KEYS_TEXT_SIZE])
{
    const ErasedKeys *keys = one.keys;
    size_t n = erased_keys_count(keys);
    size_t n_missing = 0;
    time_t first = 0;

    if (n == 0) {
        return false;
    }
    int16_t surplus[UINT16_MAX + 1] = {0};
    for (size_t i = 0; i < n; i++) {
        surplus[(uint16_t)keys->checksums[i]] += concerns(keys, i, other.keys);
    }
    for (size_t i = 0; i < erased_keys_count(other.keys); i++) {
        surplus[(uint16_t)other.keys->checksums[i]]--;
    }
    for (size_t i = n; i-- > n - MIN(n, ERASED_KEYS_COMPARED);) {
        uint16_t checksum = (uint16_t)keys->checksums[i];
        if ((surplus[checksum] > 0 && !has_since(other.keys, checksum, keys->accepted_ms[i])) ||
            (surplus[checksum] != INT16_MIN && is_undone(keys, i, other))) {
            n_missing++;
            first = keys->accepted_ms[i] / 1000;
        }
        surplus[checksum] = INT16_MIN; /* each key counts once */
    }
    char since[32] = "";
    struct tm utc = {0};
    (void)gmtime_r(&first, &utc);
    (void)strftime(since, sizeof since, "%F %T UTC", &utc);
    (void)snprintf(text, ERASED_KEYS_TEXT_SIZE, "%s lacks the erasure of %s%zu key%s from %s, which %s got since %s",
                   other.cluster, n_missing == ERASED_KEYS_COMPARED ? "at least " : "", n_missing,
                   n_missing == 1 ? "" : "s", topic, one.cluster, since);
    return n_missing > 0;
}
