/* A set of numbers below 128, one bit for each: the nodes of a cluster, by their position in a list. The bitwise
 * operators combine such sets. */
#ifndef CAIRN_BASE_SET128_H
#define CAIRN_BASE_SET128_H

#include <stdbool.h>
#include <stdint.h>

#define SET128_SIZE 128

typedef unsigned __int128 set128;

static inline set128 set128_of(uint32_t number)
{
    return (set128)1 << number;
}

static inline bool set128_has(set128 set, uint32_t number)
{
    return (set >> number & 1) != 0;
}

static inline int set128_count(set128 set)
{
    return __builtin_popcountll((uint64_t)set) + __builtin_popcountll((uint64_t)(set >> 64));
}

/* The lowest number in @set, which must not be empty. */
static inline uint32_t set128_first(set128 set)
{
    uint64_t low = (uint64_t)set;
    return (uint32_t)(low != 0 ? __builtin_ctzll(low) : 64 + __builtin_ctzll((uint64_t)(set >> 64)));
}

/* SET128_SIZE if @set is empty. Otherwise removes its lowest number, and returns it. */
static inline uint32_t set128_pop(set128 *set)
{
    if (*set == 0) {
        return SET128_SIZE;
    }
    uint32_t number = set128_first(*set);
    *set &= *set - 1;
    return number;
}

/* Evaluates @set once. The outer loop only declares what is left of it, so `break` and `continue` work as usual. */
#define set128_for_each(number, set)                                                                                   \
    for (set128 number##_left = (set); number##_left != 0; number##_left = 0)                                          \
        for (uint32_t number = set128_pop(&number##_left); (number) < SET128_SIZE;                                     \
             (number) = set128_pop(&number##_left))

#endif
