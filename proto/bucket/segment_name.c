#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/cursor.h"
#include "proto/bucket/segment.h"

const char *segment_prefix_format(const struct uuid *cluster, uint64_t group, char out[SEGMENT_NAME_SIZE])
{
    size_t n = strlen(object_folder_format(cluster, OBJECT_FULL, out));

    snprintf(out + n, SEGMENT_NAME_SIZE - n, "%020" PRIu64 "/seg-", group);
    return out;
}

const char *segment_name_format(const struct uuid *cluster, uint64_t group, const struct segment_name *name,
                                char out[SEGMENT_NAME_SIZE])
{
    size_t n = strlen(segment_prefix_format(cluster, group, out));

    /* An offset has at most 19 digits. */
    snprintf(out + n, SEGMENT_NAME_SIZE - n, "%019" PRId64 "-%019" PRId64 "-%016" PRIx64, name->begin, name->end - 1,
             name->id);
    return out;
}

/* Skips @skip characters. The caller formats the result again and compares, which checks them too. */
static uint64_t take_number(const char **text, size_t skip, int base)
{
    char *end;
    uint64_t value = strtoull(*text + strnlen(*text, skip), &end, base);

    *text = end;
    return value;
}

bool segment_name_parse(const char *text, struct uuid *cluster, uint64_t *group, struct segment_name *name)
{
    char again[SEGMENT_NAME_SIZE];
    const char *at = text;
    uint64_t first;
    uint64_t last;

    if (!object_cluster_parse(text, cluster)) {
        return false;
    }
    *group = take_number(&at, strlen(object_folder_format(cluster, OBJECT_FULL, again)), 10);
    first = take_number(&at, strlen("/seg-"), 10);
    last = take_number(&at, 1, 10);
    if (first > last || last >= INT64_MAX) {
        return false;
    }
    *name = (struct segment_name){.begin = (int64_t)first, .end = (int64_t)last + 1, .id = take_number(&at, 1, 16)};
    return strcmp(segment_name_format(cluster, *group, name, again), text) == 0;
}

uint64_t segment_home(const struct uuid *cluster, uint64_t group)
{
    struct cursor c;

    cursor_init(&c, cluster->bytes, sizeof cluster->bytes);
    return (cursor_u64(&c) ^ group) | UINT64_C(1) << 63;
}
