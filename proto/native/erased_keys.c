#include "proto/native/erased_keys.h"

#include <inttypes.h>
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

int64_t erased_keys_newest_ms(const ErasedKeys *keys)
{
    size_t n = erased_keys_count(keys);

    return n > 0 ? keys->accepted_ms[n - 1] : 0;
}

#define REQUESTS_NAMED_MAX 5

bool erased_keys_unapplied(const char *topic, const ErasedKeys *keys, char text[ERASED_KEYS_TEXT_SIZE])
{
    const Cairn__Native__UnappliedErasures *u = keys != NULL ? keys->unapplied : NULL;
    size_t n = 0;

    if (u == NULL) {
        return false;
    }
    size_t size =
        (size_t)snprintf(text, ERASED_KEYS_TEXT_SIZE,
                         "restored topic %.249s may have erased records, because the restore could not apply", topic);
    for (size_t i = 0; i < u->n_requests; i++) {
        if (i > 0 && u->requests[i] == u->requests[i - 1]) {
            continue;
        }
        n++;
        if (n <= REQUESTS_NAMED_MAX && u->requests[i] == 0) {
            size += (size_t)snprintf(text + size, ERASED_KEYS_TEXT_SIZE - size, "%s unknown later requests",
                                     n > 1 ? "," : "");
        } else if (n <= REQUESTS_NAMED_MAX) {
            size += (size_t)snprintf(text + size, ERASED_KEYS_TEXT_SIZE - size, "%s request %" PRIu64, n > 1 ? "," : "",
                                     u->requests[i]);
        }
    }
    if (n > REQUESTS_NAMED_MAX) {
        (void)snprintf(text + size, ERASED_KEYS_TEXT_SIZE - size, " and %zu more", n - REQUESTS_NAMED_MAX);
    }
    return true;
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

struct erasure {
    int64_t accepted_ms; /* INT64_MIN: there is none */
    uint32_t flags;
};

/* The newest of the first @n erasures that has @checksum. */
static struct erasure newest(const ErasedKeys *keys, size_t n, uint16_t checksum)
{
    while (n > 0 && (uint16_t)keys->checksums[n - 1] != checksum) {
        n--;
    }
    return n > 0 ? (struct erasure){keys->accepted_ms[n - 1], keys->checksums[n - 1]} : (struct erasure){INT64_MIN, 0};
}

/* Whether @other lacks the erasure at @i, which is the newest one of its key. @is_surplus: @other has erased that
 * checksum less often. Counting also keeps two keys with one checksum apart. */
static bool lacks(const ErasedKeys *keys, size_t i, struct erased_keys_side other, bool is_surplus)
{
    uint16_t checksum = (uint16_t)keys->checksums[i];
    struct erasure theirs = newest(other.keys, erased_keys_count(other.keys), checksum);

    /* A reversal has copied the records again since @other erased them. */
    if ((theirs.flags & ERASED_KEYS_UNDONE) != 0 && other.reversed_ms != 0 &&
        (keys->erased_ms[i] == 0 || keys->erased_ms[i] >= other.reversed_ms) && !MUTANT(ERASED_KEYS_SURVIVE_REVERSAL)) {
        return true;
    }
    if (theirs.accepted_ms >= keys->accepted_ms[i] ||
        (theirs.accepted_ms != INT64_MIN && MUTANT(ERASED_KEYS_NOT_COUNTED))) {
        return false;
    }
    /* A standby's first erasure after the primary's is the repetition of that one, whatever came before. */
    if ((keys->checksums[i] & ERASED_KEYS_ON_COPY) != 0) {
        return is_surplus && theirs.accepted_ms <= newest(keys, i, checksum).accepted_ms;
    }
    /* An erasure ends at the offset at which it was accepted. So a standby that was first keeps what it has copied
     * between the two commands. The lists have no offsets that could tell whether there was anything. */
    bool has_copied = (theirs.flags & ERASED_KEYS_ON_COPY) != 0 ||
                      (other.reversed_ms != 0 && keys->accepted_ms[i] >= other.reversed_ms);
    return is_surplus || (has_copied && concerns(keys, i, other.keys));
}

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
        if (surplus[checksum] != INT16_MIN && lacks(keys, i, other, surplus[checksum] > 0)) {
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
