#include "node/fsm/tier/tier_rules.h"

#include <string.h>

#include "proto/base/crc32c.h"

uint32_t tier_bucket_id(const char *url, uint64_t key_fingerprint)
{
    return crc32c(0, url, strlen(url)) ^ (uint32_t)key_fingerprint;
}
