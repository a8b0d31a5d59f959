#include "client/cli/schedules/schedule_replay.h"

#include <inttypes.h>
#include <string.h>

#define XXH_INLINE_ALL /* the command does not link the library */
#include <xxhash.h>

#include "client/cli/mirror/range_reader.h"

#define HASH_SIZE 33
#define NAMED_KEYS_MAX 10
#define NAMED_KEY_SIZE 100

/* The keys that a partition of a schedule topic has. */
struct written_keys {
    struct read_range range;
    json_t *offsets;
    bool out_of_memory;
};

static int out_of_memory(void)
{
    (void)fprintf(stderr, "cairn: out of memory\n");
    return EXIT_FAILED;
}

static const char *hash_of(const struct read_range *partition, const void *key, size_t size, char out[HASH_SIZE])
{
    uint64_t seed = XXH3_64bits_withSeed(partition->topic, strlen(partition->topic), (uint64_t)partition->partition);
    XXH128_hash_t hash = XXH3_128bits_withSeed(key, size, seed);

    (void)snprintf(out, HASH_SIZE, "%016" PRIx64 "%016" PRIx64, hash.high64, hash.low64);
    return out;
}

static bool note_key(void *data, const struct cairn_record *record, int64_t producer)
{
    struct written_keys *w = data;
    char hash[HASH_SIZE];
    const json_t *known = json_object_get(w->offsets, hash_of(&w->range, record->key, record->key_size, hash));

    if (known == NULL || json_integer_value(known) < record->offset) {
        w->out_of_memory = json_object_set_new(w->offsets, hash, json_integer(record->offset)) != 0;
    }
    return !w->out_of_memory;
}

/* Extends r->written back to the beginning of @range. */
static int read_keys(struct schedule_replay *r, const struct read_range *range)
{
    char id[HASH_SIZE];
    const json_t *begin = json_object_get(r->written, hash_of(range, "", 0, id)); /* no key is empty */
    struct written_keys w = {.range = *range, .offsets = r->written};

    if (begin != NULL && json_integer_value(begin) <= range->begin) {
        return EXIT_OK;
    }
    w.range.end = begin != NULL ? json_integer_value(begin) : -1;
    w.range.record = note_key;
    w.range.data = &w;
    int rv = range_read_stored(r->cli, w.range);
    if (rv == EXIT_OK && (w.out_of_memory || json_object_set_new(r->written, id, json_integer(range->begin)) != 0)) {
        return out_of_memory();
    }
    return rv;
}

static void skip(struct schedule_replay *r, const char *topic, const struct cairn_message *m)
{
    char key[NAMED_KEY_SIZE];

    r->n_skipped++;
    if (r->n_skipped <= NAMED_KEYS_MAX) {
        (void)snprintf(key, sizeof key, "%.*s", (int)m->key_size, (const char *)m->key);
        (void)fprintf(stderr, "Skipped key \"%s\" in %s.\n", escaped(key), escaped(topic));
    }
}

int schedule_replay_take(struct schedule_replay *r, const char *line, size_t size, const struct record_read *record,
                         const struct cairn_message *m, bool *send)
{
    json_t *field = json_object_get(record->object, "schedule");
    struct read_range range = {0};
    char hash[HASH_SIZE];
    json_int_t since;

    *send = field == NULL || m->key_size == 0;
    if (*send) {
        return EXIT_OK;
    }
    if (json_unpack(field, "{s:s, s:i, s:I}", "topic", &range.topic, "partition", &range.partition, "since", &since) !=
        0) {
        (void)fprintf(stderr, "cairn: \"schedule\" needs a \"topic\", a \"partition\" and an offset \"since\"\n");
        return EXIT_FAILED;
    }
    r->held = r->held != NULL ? r->held : json_object();
    r->written = r->written != NULL ? r->written : json_object();
    (void)hash_of(&range, m->key, m->key_size, hash);
    if (!r->is_flushing && strcmp(range.topic, record->topic) == 0) {
        r->n_replaced += json_object_get(r->held, hash) != NULL;
        return json_object_set_new(r->held, hash, json_stringn_nocheck(line, size)) == 0 ? EXIT_OK : out_of_memory();
    }
    range.begin = since;
    int rv = since >= 0 ? read_keys(r, &range) : EXIT_OK;
    if (rv != EXIT_OK) {
        return rv;
    }
    const json_t *last = json_object_get(r->written, hash);
    *send = since < 0 || last == NULL || json_integer_value(last) < since;
    if (!*send) {
        skip(r, record->topic, m);
    }
    return EXIT_OK;
}

/* They come last, or the keys of this replay would count as written, and its deliveries would be skipped. */
bool schedule_replay_flush(struct schedule_replay *r, bool (*take)(void *data, const char *line, size_t size),
                           void *data)
{
    const char *hash;
    json_t *line;
    void *next;

    r->is_flushing = true;
    (void)json_object_clear(r->written); /* the input may have taken long */
    json_object_foreach_safe (r->held, next, hash, line) {
        if (!take(data, json_string_value(line), json_string_length(line))) {
            return false;
        }
        (void)json_object_del(r->held, hash);
    }
    return true;
}

void schedule_replay_close(struct schedule_replay *r)
{
    if (r->n_replaced > 0) {
        (void)fprintf(stderr, "Scheduled records left out, because a later line has the same key: %llu.\n",
                      r->n_replaced);
    }
    if (r->n_skipped > 0) {
        (void)fprintf(stderr,
                      "Scheduled records and deliveries skipped, because this cluster has delivered, cancelled or "
                      "rescheduled their keys since the promotion: %llu. To write one anyway, remove its field "
                      "\"schedule\".\n",
                      r->n_skipped);
    }
    if (json_object_size(r->held) > 0) {
        (void)fprintf(stderr,
                      "cairn: the records of schedule topics are written last, and %zu were not reached: replay all "
                      "lines of these topics again\n",
                      json_object_size(r->held));
    }
    json_decref(r->held);
    json_decref(r->written);
}
