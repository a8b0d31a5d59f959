/* SipHash-2-4 with 128 bits of output (Aumasson and Bernstein, 2012). Who does not know the key can neither make two
 * inputs collide, nor make hashes crowd together. */
#ifndef CAIRN_BASE_SIPHASH_H
#define CAIRN_BASE_SIPHASH_H

#include <stddef.h>
#include <stdint.h>

void siphash128(const uint64_t key[2], const void *data, size_t size, uint64_t out[2]);

#endif
