#include "client/src/producer_replay.h"

#include <sys/param.h>

#include "client/src/producer.h"

void producer_keep_zero_timestamps(struct cairn_producer *p)
{
    p->keeps_zero_timestamps = true;
}

static void set_batches(struct cairn_producer *p, uint32_t size_bytes, uint8_t codec)
{
    uv_mutex_lock(&p->mutex);
    p->field_max_bytes = MAX(size_bytes, RECORD_BATCH_SIZE_MAX);
    p->engine->accum.config.batch_size_bytes = size_bytes;
    if (p->engine->config.codec != codec) { /* the loop thread reads it without the lock */
        p->engine->config.codec = codec;
    }
    uv_mutex_unlock(&p->mutex);
}

void producer_limit_batches(struct cairn_producer *p, uint32_t max_bytes)
{
    set_batches(p, MIN(max_bytes, p->config.accum.batch_size_bytes), p->config.codec);
}

void producer_allow_large_batches(struct cairn_producer *p, uint8_t codec)
{
    set_batches(p, (uint32_t)MIN(CODEC_DECOMPRESSED_MAX, p->config.accum.buffer_max_bytes), codec);
}
