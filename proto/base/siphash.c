#include "proto/base/siphash.h"

#include "proto/base/cursor.h"

static inline uint64_t rotate(uint64_t word, unsigned bits)
{
    return word << bits | word >> (64 - bits);
}

static inline void mix(uint64_t v[4], unsigned rounds)
{
    while (rounds-- > 0) {
        v[0] += v[1];
        v[2] += v[3];
        v[1] = rotate(v[1], 13) ^ v[0];
        v[3] = rotate(v[3], 16) ^ v[2];
        v[0] = rotate(v[0], 32) + v[3];
        v[2] += v[1];
        v[1] = rotate(v[1], 17) ^ v[2];
        v[3] = rotate(v[3], 21) ^ v[0];
        v[2] = rotate(v[2], 32);
    }
}

static inline void absorb(uint64_t v[4], uint64_t word)
{
    v[3] ^= word;
    mix(v, 2);
    v[0] ^= word;
}

void siphash128(const uint64_t key[2], const void *data, size_t size, uint64_t out[2])
{
    uint64_t v[4] = {key[0] ^ 0x736f6d6570736575, key[1] ^ 0x646f72616e646f6d ^ 0xee, key[0] ^ 0x6c7967656e657261,
                     key[1] ^ 0x7465646279746573};
    uint64_t last = (uint64_t)size << 56;
    struct cursor c;

    cursor_init(&c, data, size);
    while (cursor_left(&c) >= sizeof last) {
        absorb(v, cursor_u64(&c));
    }
    for (unsigned shift = 0; cursor_left(&c) > 0; shift += 8) {
        last |= (uint64_t)cursor_u8(&c) << shift;
    }
    absorb(v, last);
    v[2] ^= 0xee;
    mix(v, 4);
    out[0] = v[0] ^ v[1] ^ v[2] ^ v[3];
    v[1] ^= 0xdd;
    mix(v, 4);
    out[1] = v[0] ^ v[1] ^ v[2] ^ v[3];
}
