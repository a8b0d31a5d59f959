/* The world's object store. It outlives all programs, and serves every s3:// and file:// URL. An object's key is the
 * URL without its scheme, a slash, and the object's name: "backups/prod/CLUSTER/points/...". */
#ifndef CAIRN_SIM_BUCKET_H
#define CAIRN_SIM_BUCKET_H

#include "raft/env/env_bucket.h"
#include "tests/sim/world/world.h"

/* All may be changed at any time. By default there are no faults. */
struct sim_bucket_knobs {
    uint64_t latency_max_ns; /* each way */
    uint64_t down_until_ns;  /* an outage: until then requests fail, or get no answer before its end */
    bool full;               /* PUTs and COPYs fail with ERR_NO_SPACE */
    uint64_t capacity_bytes; /* the same for a PUT after which the objects would have more; 0: no limit */
    bool is_versioned;       /* DELETEs leave markers, which only count in markers_listed */
    bool refuses_copies;     /* COPYs fail with ERR_FORBIDDEN */
    bool refuses_deletes;    /* DELETEs too */
    size_t page_max;         /* listings end after this many objects; 0: no limit of its own */
    uint32_t error_ppm;      /* requests that fail without an effect, half of them by throttling */
    uint32_t lost_ppm;       /* requests that take effect, but whose answer is lost */
    uint32_t late_ppm;       /* writes that fail, and take effect up to late_max_ns later, even if the sender died */
    uint64_t late_max_ns;
    uint32_t short_ppm;   /* GETs whose body ends early */
    uint32_t damaged_ppm; /* GETs that succeed with one flipped bit; the stored object stays intact */
};

struct sim_bucket_object {
    char *key;
    uint8_t *data; /* tests may damage it */
    size_t size;
    int64_t modified_ms;
    int get_error; /* tests may set it: GETs fail with this code, as for an archived object */
};

struct sim_bucket_counts {
    uint64_t requests[BUCKET_OPS];
    uint64_t faults;
    uint64_t markers_listed; /* deleted keys that listings have stepped over */
    uint64_t replaced;       /* PUTs that changed the bytes of an existing object, which I11 forbids */
};

struct sim_bucket_knobs *sim_bucket_knobs(struct sim_world *world);
const struct sim_bucket_counts *sim_bucket_counts(struct sim_world *world);

/* The objects, in the order of their keys. Pointers are valid until the store changes. */
size_t sim_bucket_size(struct sim_world *world);
uint64_t sim_bucket_bytes(struct sim_world *world);
struct sim_bucket_object *sim_bucket_at(struct sim_world *world, size_t i);
struct sim_bucket_object *sim_bucket_find(struct sim_world *world, const char *key); /* NULL: there is none */
void sim_bucket_put(struct sim_world *world, const char *key, const uint8_t *data, size_t size);
void sim_bucket_remove(struct sim_world *world, const char *key);

/* For the world itself. */
extern const struct env_bucket_driver *const sim_bucket_drivers[];
void sim_bucket_free(struct sim_world *world);

#endif
