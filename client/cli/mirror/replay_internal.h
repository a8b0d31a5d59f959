/* What the parts of a replay share: replay_lines.c reads the file, replay.c compares and writes, and replay_report.c
 * explains the verdicts. */
#ifndef CAIRN_CLI_MIRROR_REPLAY_INTERNAL_H
#define CAIRN_CLI_MIRROR_REPLAY_INTERNAL_H

#include <string.h>

#define XXH_INLINE_ALL /* the command does not link the library */
#include <xxhash.h>

#include "client/cli/mirror/mirrors.h"
#include "client/cli/mirror/replay.h"

#define NEVER INT64_MAX /* as an offset "since" */
#define HASH_NAME_SIZE 17

struct replay_item {
    uint64_t number; /* in its file */
    char *text;
    size_t size;
    json_t *range;              /* of its partition */
    json_t *key_range;          /* where a later record of its key would outdate it; NULL: none would */
    int64_t since;              /* the target must have its records from here on; NEVER: it need not */
    enum replay_verdict reason; /* for which it is held, unless it is included */
    uint32_t limit_bytes;       /* of a batch in its topic */
    size_t alone_bytes;         /* of a batch with only this record and @codec; 0: it fits into an ordinary batch */
    uint8_t codec;
    const json_t *delivered_here; /* of a delivery: its item of the replay's @deliveries */
    bool is_tombstone;
    bool needs_warning;   /* writing it can bring back an erased key */
    bool may_be_erased;   /* it is held for that, unless --include-erased names its topic */
    bool may_be_outdated; /* by a tombstone that has expired */
};

static inline const char *text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text != NULL ? text : "";
}

static inline int64_t number_of(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

static inline bool is_named(const struct arg_list *names, const char *topic)
{
    for (size_t i = 0; i < names->count; i++) {
        if (strcmp(names->items[i], topic) == 0) {
            return true;
        }
    }
    return false;
}

static inline bool drops_repeats(const json_t *configs)
{
    return strcmp(text_of(configs, "once.by"), "none") != 0 && strcmp(text_of(configs, "once.repeat"), "drop") == 0;
}

static inline uint64_t mix(uint64_t hash, const void *bytes, size_t size)
{
    return XXH3_64bits_withSeed(bytes, size, hash + (bytes == NULL));
}

static inline uint64_t key_hash(const char *topic, int32_t partition, const void *key, size_t size)
{
    return mix(mix((uint64_t)partition, topic, strlen(topic)), key, size);
}

static inline const char *hash_name(uint64_t hash, char name[HASH_NAME_SIZE])
{
    (void)snprintf(name, HASH_NAME_SIZE, "%llx", (unsigned long long)hash);
    return name;
}

/* With and without the timestamp. Headers are left out, because a replay may add some. */
static inline void content_hashes(uint64_t key, const void *value, size_t size, int64_t timestamp_ms, uint64_t out[2])
{
    out[1] = mix(key, value, size);
    out[0] = mix(out[1], &timestamp_ms, sizeof timestamp_ms);
}

/* *@configs is empty if the user may not see them, or if the topic is missing and that is no error. */
int replay_describe(struct replay *r, const char *topic, bool required, const json_t **configs);
/* Notes that a partition must be read from @since on. NULL: out of memory. */
json_t *replay_extend_range(struct replay *r, const char *topic, int32_t partition, int64_t since);
void replay_warn_of_erasures(const struct replay *r, const char *topic); /* once for each topic */

#endif
