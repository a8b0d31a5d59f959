#include "tests/sim/world/bucket.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/world/impl.h"

#define KEY_MAX (BUCKET_URL_MAX + BUCKET_NAME_MAX)
#define HALF_PPM 500000

struct sim_bucket {
    struct sim_bucket_knobs knobs;
    struct sim_bucket_counts counts;
    struct sim_bucket_object *objects;
    size_t n_objects;
    char **markers; /* the keys that DELETEs have named, if it is versioned */
    size_t n_markers;
    struct list requests;
};

struct store {
    struct env *env;
    struct sim_node *node;
    uint64_t incarnation;
    char location[BUCKET_URL_MAX];
    int server_length; /* of the endpoint and region in @location */
};

/* A request in the network. It has its own copy of what a write needs, so that it can arrive after its sender died. */
struct request {
    struct list link;
    unsigned events;              /* that refer to it */
    struct store *store;          /* NULL: closed */
    struct env_bucket_call *call; /* NULL: answered or closed */
    enum bucket_op op;
    char key[KEY_MAX];
    char source[KEY_MAX];
    size_t size;
    uint8_t body[];
};

static struct sim_bucket *bucket_of(struct sim_world *world)
{
    if (world->bucket == NULL) {
        world->bucket = calloc(1, sizeof *world->bucket);
        assert(world->bucket != NULL);
        world->bucket->knobs.latency_max_ns = 2 * SIM_MS;
        list_init(&world->bucket->requests);
    }
    return world->bucket;
}

/* ---- objects ---- */

/* The position of the first object whose key is not less than @key. */
static size_t position(const struct sim_bucket *b, const char *key)
{
    size_t low = 0;
    size_t high = b->n_objects;

    while (low < high) {
        size_t middle = (low + high) / 2;
        if (strcmp(b->objects[middle].key, key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct sim_bucket_object *sim_bucket_find(struct sim_world *world, const char *key)
{
    struct sim_bucket *b = bucket_of(world);
    size_t i = position(b, key);

    return i < b->n_objects && strcmp(b->objects[i].key, key) == 0 ? &b->objects[i] : NULL;
}

void sim_bucket_remove(struct sim_world *world, const char *key)
{
    struct sim_bucket *b = bucket_of(world);
    struct sim_bucket_object *object = sim_bucket_find(world, key);

    if (object != NULL) {
        free(object->key);
        free(object->data);
        b->n_objects--;
        memmove(object, object + 1, (b->n_objects - (size_t)(object - b->objects)) * sizeof *object);
    }
}

uint64_t sim_bucket_bytes(struct sim_world *world)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < sim_bucket_size(world); i++) {
        bytes += sim_bucket_at(world, i)->size;
    }
    return bytes;
}

void sim_bucket_put(struct sim_world *world, const char *key, const uint8_t *data, size_t size)
{
    struct sim_bucket *b = bucket_of(world);
    const struct sim_bucket_object *old = sim_bucket_find(world, key);
    struct sim_bucket_object object = {strdup(key), malloc(size + 1), size, sim_world_wall_ms(world), 0};

    assert(object.key != NULL && object.data != NULL);
    memcpy(object.data, data, size);
    b->counts.replaced += old != NULL && (old->size != size || memcmp(old->data, data, size) != 0);
    sim_bucket_remove(world, key);
    size_t i = position(b, key);
    struct sim_bucket_object *objects = realloc(b->objects, (b->n_objects + 1) * sizeof object);
    assert(objects != NULL);
    b->objects = objects;
    memmove(&objects[i + 1], &objects[i], (b->n_objects - i) * sizeof object);
    objects[i] = object;
    b->n_objects++;
}

static void add_marker(struct sim_bucket *b, const char *key)
{
    char **markers = (char **)realloc((void *)b->markers, (b->n_markers + 1) * sizeof *markers);

    assert(markers != NULL);
    b->markers = markers;
    b->markers[b->n_markers++] = strdup(key);
}

/* False: the source of a COPY does not exist. */
static bool apply_write(struct sim_world *world, const struct request *r)
{
    if (r->op == BUCKET_PUT) {
        sim_bucket_put(world, r->key, r->body, r->size);
    } else if (r->op == BUCKET_DELETE) {
        sim_bucket_remove(world, r->key);
        if (world->bucket->knobs.is_versioned) {
            add_marker(world->bucket, r->key);
        }
    } else if (r->op == BUCKET_COPY) {
        const struct sim_bucket_object *source = sim_bucket_find(world, r->source);
        if (source == NULL) {
            return false;
        }
        sim_bucket_put(world, r->key, source->data, source->size);
    }
    return true;
}

static bool fault(struct sim_world *world, uint32_t ppm)
{
    bool happens = sim_rng_chance(&world->rng, ppm);

    world->bucket->counts.faults += happens;
    return happens;
}

static void get(struct sim_world *world, const char *key, struct env_bucket_call *call)
{
    const struct sim_bucket_knobs *knobs = &world->bucket->knobs;
    const struct sim_bucket_object *object = sim_bucket_find(world, key);

    if (object == NULL) {
        env_bucket_call_fail(call, ERR_NOT_FOUND, false, "the object does not exist");
    } else if (object->get_error != 0) {
        env_bucket_call_fail(call, object->get_error, false, "the store refuses to return it");
    } else if (call->offset + call->size > object->size) {
        env_bucket_call_fail(call, ERR_TORN, false, "the object has only %zu bytes", object->size);
    } else if (fault(world, knobs->short_ppm)) {
        env_bucket_call_fail(call, ERR_IO, true, "the response ended early");
    } else {
        memcpy(call->data, object->data + call->offset, call->size);
        if (fault(world, knobs->damaged_ppm)) {
            call->data[sim_rng_below(&world->rng, call->size)] ^= 0x10;
        }
    }
}

static void list(struct sim_bucket *b, const char *prefix, struct env_bucket_call *call)
{
    size_t length = strlen(prefix);
    size_t skip = length - strlen(call->name);
    size_t limit = b->knobs.page_max != 0 && b->knobs.page_max < call->limit ? b->knobs.page_max : call->limit;

    for (size_t i = 0; i < b->n_markers; i++) {
        b->counts.markers_listed +=
            strncmp(b->markers[i], prefix, length) == 0 && strcmp(b->markers[i] + skip, call->other) > 0;
    }
    for (size_t i = position(b, prefix); i < b->n_objects && strncmp(b->objects[i].key, prefix, length) == 0; i++) {
        const struct sim_bucket_object *stored = &b->objects[i];
        const char *slash = call->folders ? strchr(stored->key + length, '/') : NULL;
        struct bucket_object object = {0};
        if (slash != NULL) {
            (void)snprintf(object.name, sizeof object.name, "%.*s", (int)(slash + 1 - stored->key - skip),
                           stored->key + skip);
        } else {
            (void)snprintf(object.name, sizeof object.name, "%s", stored->key + skip);
            object.size = stored->size;
            object.modified_ms = stored->modified_ms;
        }
        if (strcmp(object.name, call->n_objects > 0 ? call->objects[call->n_objects - 1].name : call->other) <= 0) {
            continue;
        }
        if (call->n_objects == limit) {
            call->more = true;
            return;
        }
        call->objects[call->n_objects++] = object;
    }
}

/* ---- requests ---- */

static void schedule(struct sim_world *world, struct request *r, uint64_t delay_ns,
                     void (*fn)(struct sim_world *world, void *data))
{
    r->events++;
    sim_world_at(world, sim_here_ns(world) + delay_ns, fn, r);
}

static void event_done(struct request *r)
{
    r->events--;
    if (r->events == 0) {
        list_remove(&r->link);
        free(r);
    }
}

static void on_answer(struct sim_world *world, void *data)
{
    struct request *r = data;

    /* A program that is killed while it stops has not closed its buckets. */
    if (r->call != NULL && r->store->node->running && r->store->node->incarnation == r->store->incarnation) {
        env_post(r->store->env, &r->call->finished);
    }
    r->call = NULL;
    event_done(r);
}

static void on_late_arrival(struct sim_world *world, void *data)
{
    (void)apply_write(world, data);
    event_done(data);
}

static void serve(struct sim_world *world, struct request *r, struct env_bucket_call *call)
{
    const struct sim_bucket_knobs *knobs = &world->bucket->knobs;
    bool stores = r->op == BUCKET_PUT || r->op == BUCKET_COPY;
    bool fits = !stores || knobs->capacity_bytes == 0 || sim_bucket_bytes(world) + r->size <= knobs->capacity_bytes;

    if (fault(world, knobs->error_ppm)) {
        call->throttled = sim_rng_chance(&world->rng, HALF_PPM);
        env_bucket_call_fail(call, ERR_IO, true, "HTTP status %d", call->throttled ? 503 : 500);
    } else if ((r->op == BUCKET_COPY && knobs->refuses_copies) || (r->op == BUCKET_DELETE && knobs->refuses_deletes)) {
        env_bucket_call_fail(call, ERR_FORBIDDEN, false, "access is denied");
    } else if (stores && (knobs->full || !fits)) {
        env_bucket_call_fail(call, ERR_NO_SPACE, false, "the bucket is full");
    } else if ((stores || r->op == BUCKET_DELETE) && fault(world, knobs->late_ppm)) {
        schedule(world, r, sim_draw_ns(world, knobs->late_max_ns), on_late_arrival);
        env_bucket_call_fail(call, ERR_TIMEOUT, true, "the connection timed out");
    } else if (!apply_write(world, r)) {
        env_bucket_call_fail(call, ERR_NOT_FOUND, false, "the object does not exist");
    } else if (fault(world, knobs->lost_ppm)) {
        env_bucket_call_fail(call, ERR_IO, true, "the connection was reset");
    } else if (r->op == BUCKET_GET && r->call != NULL) {
        get(world, r->key, call);
    } else if (r->op == BUCKET_LIST && r->call != NULL) {
        list(world->bucket, r->key, call);
    }
}

static void on_arrival(struct sim_world *world, void *data)
{
    const struct sim_bucket_knobs *knobs = &world->bucket->knobs;
    struct request *r = data;
    struct env_bucket_call unheard = {0};
    struct env_bucket_call *call = r->call != NULL ? r->call : &unheard;
    uint64_t delay_ns = sim_draw_ns(world, knobs->latency_max_ns);

    if (world->now >= knobs->down_until_ns) {
        serve(world, r, call);
    } else {
        env_bucket_call_fail(call, ERR_IO, true, "cannot connect");
        uint64_t rest_ns = knobs->down_until_ns - world->now;
        if (sim_rng_chance(&world->rng, HALF_PPM)) {
            delay_ns += rest_ns < ENV_CONNECT_TIMEOUT_MS * SIM_MS ? rest_ns : ENV_CONNECT_TIMEOUT_MS * SIM_MS;
        }
    }
    schedule(world, r, delay_ns, on_answer);
    event_done(r);
}

/* ---- the driver ---- */

/* Each endpoint and region has its own objects: their keys begin with these two. */
static int store_open(struct env *env, const struct env_bucket_config *config, void **out, char *errmsg)
{
    struct store *store = calloc(1, sizeof *store);

    assert(store != NULL);
    store->env = env;
    store->node = sim_loop_of(env)->node;
    store->incarnation = store->node->incarnation;
    (void)snprintf(store->location, sizeof store->location, "%s%s%s", config->endpoint, config->region,
                   config->location);
    store->server_length = (int)(strlen(config->endpoint) + strlen(config->region));
    *out = store;
    return 0;
}

static void store_start(void *data, struct env_bucket_call *call)
{
    struct store *store = data;
    struct sim_world *world = store->node->world;
    struct sim_bucket *b = bucket_of(world);
    size_t size = call->op == BUCKET_PUT ? call->size : 0;
    struct request *r = calloc(1, sizeof *r + size);

    assert(r != NULL);
    r->store = store;
    r->call = call;
    r->op = call->op;
    r->size = size;
    (void)snprintf(r->key, sizeof r->key, "%s/%s", store->location, call->name);
    (void)snprintf(r->source, sizeof r->source, "%.*s%s/%s", store->server_length, store->location, call->from,
                   call->other);
    if (size > 0) {
        memcpy(r->body, call->data, size);
    }
    list_push_back(&b->requests, &r->link);
    b->counts.requests[call->op]++;
    schedule(world, r, sim_draw_ns(world, b->knobs.latency_max_ns), on_arrival);
}

static void store_close(void *data)
{
    struct store *store = data;

    list_for_each (link, &bucket_of(store->node->world)->requests) {
        struct request *r = list_entry(link, struct request, link);
        if (r->store == store) {
            if (r->call != NULL) {
                env_bucket_call_free(r->call);
            }
            r->call = NULL;
            r->store = NULL;
        }
    }
    free(store);
}

static const struct env_bucket_driver s3 = {"s3", store_open, store_start, store_close};
static const struct env_bucket_driver file = {"file", store_open, store_start, store_close};
const struct env_bucket_driver *const sim_bucket_drivers[] = {&s3, &file, NULL};

/* ---- for tests ---- */

struct sim_bucket_knobs *sim_bucket_knobs(struct sim_world *world)
{
    return &bucket_of(world)->knobs;
}

const struct sim_bucket_counts *sim_bucket_counts(struct sim_world *world)
{
    return &bucket_of(world)->counts;
}

size_t sim_bucket_size(struct sim_world *world)
{
    return bucket_of(world)->n_objects;
}

struct sim_bucket_object *sim_bucket_at(struct sim_world *world, size_t i)
{
    assert(i < sim_bucket_size(world));
    return &world->bucket->objects[i];
}

void sim_bucket_free(struct sim_world *world)
{
    struct sim_bucket *b = world->bucket;

    if (b == NULL) {
        return;
    }
    list_for_each_safe (link, &b->requests) {
        free(list_entry(link, struct request, link));
    }
    for (size_t i = 0; i < b->n_objects; i++) {
        free(b->objects[i].key);
        free(b->objects[i].data);
    }
    while (b->n_markers > 0) {
        free(b->markers[--b->n_markers]);
    }
    free((void *)b->markers);
    free(b->objects);
    free(b);
}
