#include "node/shard/shard_bucket.h"

#include "node/shard/shard_internal.h"
#include "proto/base/mutant.h"

int64_t shard_bucket_time_ms(const struct shard *shard)
{
    const struct group_clock *clock = shard->set->clock;

    return clock == NULL ? env_wall_ms(shard->env) : clock->ahead_ms + (int64_t)env_now_ms(shard->env);
}

static int64_t clock_ms(void *shard)
{
    return shard_bucket_time_ms(shard);
}

int shard_bucket_open(struct shard *shard, const Cairn__Backup__Location *location, struct bucket_params params,
                      struct bucket **out, char *errmsg)
{
    params.url = location->url;
    params.endpoint = location->endpoint;
    params.region = location->region;
    params.uploads = (struct bucket_uploads){location->storage_class, location->sse, location->kms_key_id};
    params.clock_ms = clock_ms;
    params.clock_data = shard;
    return bucket_open(shard->env, &params, out, errmsg);
}

int shard_draw_cipher(struct env *env, const struct bucket_key *key, struct cipher *out)
{
    uint8_t salt[BUCKET_KEY_BYTES] = {0};

    if (key->id.fingerprint != 0 && !MUTANT(SALT_REPEATS)) {
        env_secure_random(env, salt, sizeof salt);
    }
    return cipher_make(key, salt, out);
}

Cairn__Backup__Location shard_origin_location(struct point_origin *origin)
{
    Cairn__Backup__Location location = CAIRN__BACKUP__LOCATION__INIT;

    location.url = origin->url;
    location.endpoint = origin->endpoint;
    location.region = origin->region;
    return location;
}
