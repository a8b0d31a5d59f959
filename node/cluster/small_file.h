/* Small files of the data directory that are replaced as a whole at every change, so that a crash leaves the old or the
 * new one: 16 bytes of magic, version, length and crc32c, then a protobuf message. */
#ifndef CAIRN_CLUSTER_SMALL_FILE_H
#define CAIRN_CLUSTER_SMALL_FILE_H

#include <protobuf-c/protobuf-c.h>

#include "raft/env/env.h"

#define SMALL_FILE_MAX_BYTES (1u << 20)

/* All have the same format. The later ones are of identities, and have fields that must not be ignored. */
enum small_file_version {
    SMALL_FILE_FIRST = 1,
    SMALL_FILE_LOG_DIRS = 2, /* the logs may be outside the data directory */
    SMALL_FILE_GROWTH = 3,   /* the number of shards may have changed */
};

/* The bytes of the file. The caller frees *data. Errors: ERR_NOMEM. */
int small_file_encode(uint32_t magic, const ProtobufCMessage *m, uint8_t **data, size_t *size) MUST_USE;
/* Mark encoded bytes with a later @version. */
void small_file_raise_version(uint8_t *data, enum small_file_version version);
/* Worker, or loop during start-up. The file is durable when the function returns 0. Errors: those of env's files. */
int small_file_replace(struct env *env, const char *dir, const char *name, const uint8_t *data, size_t size) MUST_USE;
/* The same for a file that only its owner may read. */
int small_file_replace_private(struct env *env, const char *dir, const char *name, const uint8_t *data,
                               size_t size) MUST_USE;
/* The same in place, which needs no free space. A crash may leave the file damaged. */
int small_file_overwrite(struct env *env, const char *dir, const char *name, const uint8_t *data, size_t size) MUST_USE;
/* The caller frees *out. Errors: ERR_NOT_FOUND there is no such file, ERR_CORRUPT, ERR_VERSION a newer program wrote
 * it, ERR_NOMEM, and those of env's files. */
int small_file_load(struct env *env, const char *dir, const char *name, uint32_t magic,
                    const ProtobufCMessageDescriptor *kind, ProtobufCMessage **out) MUST_USE;

#endif
