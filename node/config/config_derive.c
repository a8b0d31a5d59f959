/* The values that follow the machine or other keys: derived defaults and "auto". */
#include <inttypes.h>
#include <malloc.h>

#include "node/cluster/log_limits.h"
#include "node/config/config_internal.h"
#include "node/shard/partition/replay.h"

#define MIB (UINT64_C(1) << 20)
#define MEMORY_DEFAULT_BYTES (1024 * MIB) /* not more, because several nodes may share a machine */
#define CONNECTIONS_DEFAULT 10000
#define CONNECTION_MEMORY_BYTES (MIB / 4)   /* of a cgroup's limit, for each connection */
#define SOCKET_BUFFER_SHARE 8192            /* a socket buffer gets this part of a cgroup's limit, ... */
#define SOCKET_LIMIT_MAX_BYTES (4096 * MIB) /* ... if that is at most this */
#define SPARE_MEMORY_BYTES (1024 * MIB)     /* with less beyond memory.max.bytes, malloc must not keep freed ... */
#define MALLOC_LARGE_BYTES (MIB / 8)        /* ... blocks of this size or more */
#define CORES_PER_SHARD 4
#define POOL_THREADS_MIN 2
#define POOL_THREADS_MAX 8
#define IO_THREADS_MIN_CORES 4 /* with fewer, passing bytes between threads costs more than it gains */
#define IO_THREADS_DEFAULT_MAX 16
#define HINT_FACTOR 10 /* a default gets a hint if "auto" would be this many times as much */

static uint64_t clamp(uint64_t value, uint64_t low, uint64_t high)
{
    if (value < low) {
        return low;
    }
    return value > high ? high : value;
}

static bool is_default(const struct config *c, enum config_place place)
{
    return c->origin[place].source == CONFIG_DEFAULT;
}

/* @bytes in whole MiB, and within the range of the key. */
static uint64_t size_for(enum config_place place, uint64_t bytes)
{
    return clamp(bytes / MIB * MIB, config_keys[place].min, config_keys[place].max);
}

/* The other half is for connections, partitions, the kernel's socket buffers and the page cache. */
static uint64_t memory_auto(const struct config *c)
{
    return size_for(CONFIG_PLACE_memory_max_bytes, c->machine.memory_bytes / 2);
}

/* From the size of the file system, not from its free space, which changes. 0: the size is unknown. */
static uint64_t usable_bytes(const char *dir)
{
    return machine_file_system_bytes(dir) * LOG_AUTO_PERCENT / 100;
}

uint64_t config_dir_auto_bytes(const struct config *c, uint32_t i)
{
    return usable_bytes(c->log_dirs.items[i].path) / config_dirs_on_file_system(c, i) / MIB * MIB;
}

static uint64_t log_auto(const struct config *c)
{
    uint64_t bytes = c->n_log_dirs == 0 ? usable_bytes(c->data_dir) : 0;

    for (uint32_t i = 0; i < c->n_log_dirs; i++) {
        bytes += config_dir_auto_bytes(c, i);
    }
    return bytes == 0 ? 0 : size_for(CONFIG_PLACE_log_max_bytes, bytes);
}

/* Each directory gets the same number, so that the disks fill evenly. */
uint32_t config_shards_auto(const struct config *c)
{
    uint32_t dirs = c->log_dirs.n > 0 ? c->log_dirs.n : 1;

    return (uint32_t)clamp(c->machine.cores / CORES_PER_SHARD, dirs, SHARDS_MAX) / dirs * dirs;
}

static void derive_memory(struct config *c)
{
    if (c->origin[CONFIG_PLACE_memory_max_bytes].automatic) {
        c->memory_max_bytes = memory_auto(c);
    } else if (is_default(c, CONFIG_PLACE_memory_max_bytes)) {
        /* A cache.bytes that fits into the usual default must not keep the node from starting on a small machine. */
        uint64_t wanted = memory_auto(c) > 2 * c->cache_bytes ? memory_auto(c) : 2 * c->cache_bytes;
        c->memory_max_bytes = clamp(wanted, 0, MEMORY_DEFAULT_BYTES);
    }
    if (is_default(c, CONFIG_PLACE_cache_bytes)) {
        c->cache_bytes = c->memory_max_bytes / 4;
    }
    if (is_default(c, CONFIG_PLACE_bucket_cache_bytes)) {
        c->bucket_cache_bytes = c->memory_max_bytes / 4;
    }
}

/* A connection's TLS session and socket buffers are outside memory.max.bytes, but count against a cgroup's limit. */
static void derive_connections(struct config *c)
{
    uint64_t limit = c->machine.cgroup_memory_bytes;

    if (is_default(c, CONFIG_PLACE_connections_max)) {
        c->connections_max = (uint32_t)clamp(limit / CONNECTION_MEMORY_BYTES, 1, CONNECTIONS_DEFAULT);
    }
    if (is_default(c, CONFIG_PLACE_socket_buffer_bytes) && limit <= SOCKET_LIMIT_MAX_BYTES) {
        c->socket_buffer_bytes = limit / SOCKET_BUFFER_SHARE;
    }
}

int config_derive(struct config *c, char *errmsg)
{
    config_derive_dirs(c);
    derive_memory(c);
    derive_connections(c);
    if (c->origin[CONFIG_PLACE_log_replay_bytes_per_s].automatic) {
        c->log_replay_bytes_per_s = REPLAY_AUTO_MIN_BYTES_PER_S;
    }
    if (is_default(c, CONFIG_PLACE_threads_pool)) {
        c->threads_pool = (uint32_t)clamp(c->machine.cores / 4, POOL_THREADS_MIN, POOL_THREADS_MAX);
    }
    if (is_default(c, CONFIG_PLACE_io_threads) && c->machine.cores >= IO_THREADS_MIN_CORES) {
        c->io_threads = (uint32_t)clamp(c->machine.cores / 2, 0, IO_THREADS_DEFAULT_MAX);
    }
    if (c->origin[CONFIG_PLACE_log_max_bytes].automatic) {
        c->log_max_bytes = log_auto(c);
        if (c->log_max_bytes == 0 && c->n_log_dirs == 0) {
            snprintf(errmsg, CONFIG_ERRMSG_SIZE,
                     "log.max.bytes = auto: the size of the file system of data.dir (%s) is unknown; set a size",
                     c->data_dir);
            return ERR_CONFIG;
        }
    }
    return 0;
}

bool config_memory_warning(const struct config *c, char out[CONFIG_WARNING_SIZE])
{
    char value[CONFIG_SIZE_TEXT];
    char available[CONFIG_SIZE_TEXT];
    char fitting[CONFIG_SIZE_TEXT];
    char advice[CONFIG_WARNING_SIZE / 2];
    uint64_t least = 2 * config_keys[CONFIG_PLACE_memory_max_bytes].min;

    if (c->memory_max_bytes <= c->machine.memory_bytes / 3 * 2 && c->machine.memory_bytes >= least) {
        return false;
    }
    config_size_format(c->memory_max_bytes, value);
    config_size_format(c->machine.memory_bytes / MIB * MIB, available);
    if (c->machine.memory_bytes < least) {
        config_size_format(least, fitting);
        snprintf(advice, sizeof advice, "A node needs at least %s", fitting);
    } else {
        config_size_format(memory_auto(c), fitting);
        snprintf(advice, sizeof advice, "Set memory.max.bytes = auto (%s)%s, or give the node more memory", fitting,
                 is_default(c, CONFIG_PLACE_cache_bytes) ? "" : " and remove cache.bytes");
    }
    snprintf(out, CONFIG_WARNING_SIZE,
             "memory.max.bytes is %s, but %s only %s, so the kernel may kill the node under load. %s", value,
             c->machine.memory_bytes == c->machine.cgroup_memory_bytes ? "the memory limit of the cgroup is"
                                                                       : "the machine's RAM is",
             available, advice);
    return true;
}

static void hint(const struct config *c, struct logger *logger, enum config_place place, uint64_t bytes,
                 uint64_t auto_bytes)
{
    if (is_default(c, place) && bytes < auto_bytes / HINT_FACTOR) {
        log_event(logger, LOG_INFO, "default_limit_low",
                  "key=%s bytes=%" PRIu64 " auto_bytes=%" PRIu64
                  " text=\"if this node has the machine to itself, set %s = auto\"",
                  config_keys[place].name, bytes, auto_bytes, config_keys[place].name);
    }
}

void config_log_limits(const struct config *c, struct logger *logger)
{
    char warning[CONFIG_WARNING_SIZE];
    char quoted[2 * CONFIG_WARNING_SIZE];

    log_event(logger, LOG_INFO, "node_limits",
              "cores=%" PRIu32 " usable_memory_bytes=%" PRIu64 " memory_max_bytes=%" PRIu64 " cache_bytes=%" PRIu64
              " log_max_bytes=%" PRIu64 " pool_threads=%" PRIu32 " io_threads=%" PRIu32,
              c->machine.cores, c->machine.memory_bytes, c->memory_max_bytes, c->cache_bytes, c->log_max_bytes,
              c->threads_pool, c->io_threads);
    if (config_memory_warning(c, warning)) {
        log_event(logger, LOG_WARN, "memory_overcommitted", "text=%s", log_quote(quoted, sizeof quoted, warning));
    }
    config_log_shared_dirs(c, logger);
    hint(c, logger, CONFIG_PLACE_memory_max_bytes, c->memory_max_bytes, memory_auto(c));
    hint(c, logger, CONFIG_PLACE_log_max_bytes, c->log_max_bytes, log_auto(c));
}

/* By default glibc learns to keep freed blocks of up to 32 MiB, in a separate heap for each thread. Under overload
 * they add up to more than 100 MiB. */
void config_tune_malloc(const struct config *c)
{
    if (c->machine.memory_bytes < c->memory_max_bytes + SPARE_MEMORY_BYTES) {
        (void)mallopt(M_MMAP_THRESHOLD, MALLOC_LARGE_BYTES);
    }
}
