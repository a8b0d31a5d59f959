/* The table of keys, made from config_keys.def. Finds and describes a key. */
#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stddef.h>
#include <string.h>

#include "node/config/config_internal.h"
#include "raft/stream/io_threads.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)
#define TIB (UINT64_C(1) << 40)
#define LOG_FILE_BYTES_MIN (8 * MIB)
#define PATH_BYTES_MAX 400 /* leaves room in ENV_PATH_MAX for the names of files in the data directory */

static_assert(PATH_BYTES_MAX + sizeof "/shard-15." + UUID_TEXT_SIZE <= ENV_PATH_MAX - 64,
              "the paths of the files in a log are longer");

const struct config_key config_keys[] = {
#define KEY(type_, field, ...) {.type = CONFIG_##type_, .offset = offsetof(struct config, field), __VA_ARGS__},
#include "node/config/config_keys.def"
#undef KEY
};

const uint32_t config_n_keys = CONFIG_KEYS;

const struct config_key *config_key_find(const char *name, size_t length)
{
    for (uint32_t i = 0; i < config_n_keys; i++) {
        if (strlen(config_keys[i].name) == length && memcmp(config_keys[i].name, name, length) == 0) {
            return &config_keys[i];
        }
    }
    return NULL;
}

void config_key_variable(const struct config_key *key, char out[CONFIG_VARIABLE_MAX])
{
    int n = snprintf(out, CONFIG_VARIABLE_MAX, "%s%s", CONFIG_VARIABLE_PREFIX, key->name);
    for (int i = 0; i < n && i < CONFIG_VARIABLE_MAX - 1; i++) {
        out[i] = out[i] == '.' ? '_' : (char)toupper((unsigned char)out[i]);
    }
}

const char *config_key_allowed(const struct config_key *key, char out[CONFIG_WHY_SIZE])
{
    char low[CONFIG_SIZE_TEXT];
    char high[CONFIG_SIZE_TEXT];
    size_t length = strlen(key->name);
    switch (key->type) {
    case CONFIG_NUMBER:
        snprintf(out, CONFIG_WHY_SIZE, "%s from %" PRIu64 " to %" PRIu64 "%s",
                 length > 3 && strcmp(key->name + length - 3, ".ms") == 0 ? "milliseconds" : "a number", key->min,
                 key->max, key->automatic ? ", or auto" : "");
        break;
    case CONFIG_SIZE:
        config_size_format(key->min, low);
        config_size_format(key->max, high);
        snprintf(out, CONFIG_WHY_SIZE, "bytes from %s to %s (k, M, G: times 1024, 1024^2, 1024^3)%s", low, high,
                 key->automatic ? ", or auto" : "");
        break;
    case CONFIG_BOOL:
        snprintf(out, CONFIG_WHY_SIZE, "true or false");
        break;
    case CONFIG_NAME:
        snprintf(out, CONFIG_WHY_SIZE, "at most %" PRIu64 " letters, digits and . _ - /", key->max);
        break;
    case CONFIG_TEXT:
        snprintf(out, CONFIG_WHY_SIZE, "a text of at most %" PRIu64 " bytes", key->max);
        break;
    case CONFIG_PATH:
        snprintf(out, CONFIG_WHY_SIZE, "a path of at most %" PRIu64 " bytes", key->max);
        break;
    case CONFIG_DIRS:
        snprintf(out, CONFIG_WHY_SIZE, "up to %d paths of at most %" PRIu64 " bytes, separated by commas", SHARDS_MAX,
                 key->max);
        break;
    case CONFIG_ADDRESS:
        snprintf(out, CONFIG_WHY_SIZE, "host:port or [ipv6]:port, port %" PRIu64 " to 65535", key->min);
        break;
    case CONFIG_LEVEL:
    case CONFIG_SEEDS:
    case CONFIG_LISTENERS:
        snprintf(out, CONFIG_WHY_SIZE, "%s", key->allowed);
        break;
    }
    return out;
}
