/* Keeps one reference-counted copy of equal, immutable bytes for the whole process. Any thread. */
#ifndef CAIRN_BASE_INTERN_H
#define CAIRN_BASE_INTERN_H

#include <stddef.h>

/* Returns a reference to a copy of @bytes, aligned for 64-bit numbers. Do not change it. NULL: out of memory. */
void *intern_new(const void *bytes, size_t size);
void intern_acquire(void *copy);
void intern_release(void *copy);

#endif
