/* 128-bit identifiers. The owner creates them with env's random source; this file only compares and prints them. */
#ifndef CAIRN_BASE_UUID_H
#define CAIRN_BASE_UUID_H

#include <stdbool.h>
#include <stdint.h>

struct uuid {
    uint8_t bytes[16];
};

#define UUID_TEXT_SIZE 37 /* 36 characters and the NUL */

/* A random (version 4) uuid from two random words. */
struct uuid uuid_from_random(uint64_t high, uint64_t low);
bool uuid_equal(const struct uuid *a, const struct uuid *b);
bool uuid_is_nil(const struct uuid *u);
const char *uuid_format(const struct uuid *u, char out[UUID_TEXT_SIZE]); /* returns @out */
struct uuid uuid_from_text(const char *text); /* the inverse; nil for any other text */

#endif
