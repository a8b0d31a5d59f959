/* Small blocks of memory that are allocated and freed for every request.
 *
 * A turn of an event loop allocates hundreds of them, and a later turn frees them all. glibc caches only seven blocks
 * of a size for each thread, and merges and splits the others again and again. So a thread may keep freed blocks in
 * lists of its own. On other threads, these functions are malloc() and free(). */
#ifndef CAIRN_BASE_BLOCK_H
#define CAIRN_BASE_BLOCK_H

#include <stddef.h>

#include "proto/base/err.h"

#define BLOCK_SIZE_MAX_BYTES 4096U      /* larger blocks are not kept */
#define BLOCK_KEPT_MAX_BYTES (1U << 20) /* for each size class and thread */

void *block_new(size_t size) MUST_USE; /* NULL: out of memory */
void *block_new_zeroed(size_t size) MUST_USE;
/* @size is the size that the block was allocated with. Any thread; @block may be NULL. */
void block_free(void *block, size_t size);

/* The calling thread keeps freed blocks between these calls. Not with AddressSanitizer, which must see each free(). */
void block_cache_start(void);
void block_cache_stop(void);
size_t block_cache_bytes(void); /* that the calling thread keeps */

#endif
