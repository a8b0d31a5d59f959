/* Tells which of two clusters lacks an erasure. A topic keeps a 16-bit checksum of each key that was erased from it:
 * enough to see that a command was not repeated, and shared by one in 65,536 of all keys. Pure; any thread. */
#ifndef CAIRN_NATIVE_ERASED_KEYS_H
#define CAIRN_NATIVE_ERASED_KEYS_H

#include <stdbool.h>

#include "proto/native/erased_keys.pb-c.h"

#define ERASED_KEYS_COMPARED 1000 /* the newest ones of a topic; also the most that one command adds */
/* The other cluster may have got the same keys in another order. */
#define ERASED_KEYS_KEPT (2 * (size_t)ERASED_KEYS_COMPARED)
#define ERASED_KEYS_UNDONE 0x10000U  /* added to a checksum: a reversal has since copied partitions again */
#define ERASED_KEYS_ON_COPY 0x20000U /* likewise: the topic followed a mirror's source when the key was accepted */
#define ERASED_KEYS_UNKNOWN 0x40000U /* in place of a checksum */
#define ERASED_KEYS_TEXT_SIZE 512

typedef Cairn__Native__ErasedKeys ErasedKeys;

uint32_t erased_keys_checksum(const void *key, size_t size);
/* Adds a key to @sample, whose values have room for ERASED_KEYS_COMPARED. It keeps the lowest checksums, so the order
 * of the keys does not matter. */
void erased_keys_sample(Cairn__Native__KeyChecksums *sample, const void *key, size_t size);
size_t erased_keys_count(const ErasedKeys *keys); /* NULL has none */
/* When the last key was accepted; 0: there is none. */
int64_t erased_keys_newest_ms(const ErasedKeys *keys);

/* Whether the restore of @topic has left requests that an operator must repeat. Then @text names them. */
bool erased_keys_unapplied(const char *topic, const ErasedKeys *keys, char text[ERASED_KEYS_TEXT_SIZE]);

/* One cluster's copy of a topic. */
struct erased_keys_side {
    const char *cluster;    /* for people, such as "the standby" */
    const ErasedKeys *keys; /* may be NULL */
    int64_t reversed_ms;    /* it was reversed, and copies what the other cluster has had since then; 0: not known */
};
/* Whether @other lacks erasures that @one has. Then @text says which. */
bool erased_keys_missing(const char *topic, struct erased_keys_side one, struct erased_keys_side other,
                         char text[ERASED_KEYS_TEXT_SIZE]);

#endif
