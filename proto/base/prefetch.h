/* Asks the processor for memory that is about to be used. With thousands of partitions, the state of each is far from
 * the processor when its turn comes. Waiting for many pieces at once takes little longer than waiting for one. */
#ifndef CAIRN_BASE_PREFETCH_H
#define CAIRN_BASE_PREFETCH_H

#include <stddef.h>
#include <stdint.h>

#define PREFETCH_LINE_BYTES 64

/* @memory may be NULL, or shorter than @size: nothing is read. */
static inline void prefetch(const void *memory, size_t size)
{
    for (size_t at = 0; at < size; at += PREFETCH_LINE_BYTES) {
        __builtin_prefetch((const void *)((uintptr_t)memory + at));
    }
    __asm__ volatile(""); /* else gcc takes the callers for functions without effect, and drops them */
}

/* The same for memory that may begin anywhere in a line. */
static inline void prefetch_object(const void *memory, size_t size)
{
    prefetch(memory, size);
    prefetch((const void *)((uintptr_t)memory + size - 1), 1);
}

#endif
