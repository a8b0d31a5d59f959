#include "node/cluster/small_file.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/crc32c.h"
#include "proto/base/cursor.h"
#include "proto/base/mutant.h"

#define HEADER_SIZE 16 /* u32 magic | u32 version | u32 length | u32 crc32c of the message */
#define PATH_MAX_BYTES (ENV_PATH_MAX + 32)

int small_file_encode(uint32_t magic, const ProtobufCMessage *m, uint8_t **data, size_t *size)
{
    size_t length = protobuf_c_message_get_packed_size(m);
    uint8_t *bytes = malloc(HEADER_SIZE + length);
    struct writer w;

    assert(HEADER_SIZE + length <= SMALL_FILE_MAX_BYTES);
    if (bytes == NULL) {
        return ERR_NOMEM;
    }
    protobuf_c_message_pack(m, bytes + HEADER_SIZE);
    writer_init(&w, bytes, HEADER_SIZE);
    writer_u32(&w, magic);
    writer_u32(&w, SMALL_FILE_FIRST);
    writer_u32(&w, (uint32_t)length);
    writer_u32(&w, crc32c(0, bytes + HEADER_SIZE, length));
    *data = bytes;
    *size = HEADER_SIZE + length;
    return 0;
}

void small_file_raise_version(uint8_t *data, enum small_file_version version)
{
    struct writer w;

    writer_init(&w, data + sizeof(uint32_t), sizeof(uint32_t));
    writer_u32(&w, version);
}

static int replace(struct env *env, const char *dir, const char *name, unsigned flags, const uint8_t *data, size_t size)
{
    struct iovec iov = {.iov_base = (void *)(uintptr_t)data, .iov_len = size};
    char path[PATH_MAX_BYTES];
    char temporary[PATH_MAX_BYTES];
    struct env_file *file;
    int rv;

    snprintf(path, sizeof path, "%s/%s", dir, name);
    snprintf(temporary, sizeof temporary, "%s/%s.new", dir, name);
    rv = env_file_open(env, temporary, ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_TRUNCATE | flags, &file);
    if (rv != 0) {
        return rv;
    }
    rv = env_file_write(env, file, &iov, 1, 0, ENV_SYNC_NONE);
    if (rv == 0 && !MUTANT(IDENTITY_NOT_SYNCED)) {
        rv = env_file_sync(env, file);
    }
    env_file_close(env, file);
    if (rv == 0) {
        rv = env_path_rename(env, temporary, path);
    }
    return rv != 0 ? rv : env_dir_sync(env, dir);
}

int small_file_replace(struct env *env, const char *dir, const char *name, const uint8_t *data, size_t size)
{
    return replace(env, dir, name, 0, data, size);
}

int small_file_replace_private(struct env *env, const char *dir, const char *name, const uint8_t *data, size_t size)
{
    return replace(env, dir, name, ENV_OPEN_PRIVATE, data, size);
}

int small_file_overwrite(struct env *env, const char *dir, const char *name, const uint8_t *data, size_t size)
{
    struct iovec iov = {.iov_base = (void *)(uintptr_t)data, .iov_len = size};
    char path[PATH_MAX_BYTES];
    struct env_file *file;
    int rv;

    snprintf(path, sizeof path, "%s/%s", dir, name);
    rv = env_file_open(env, path, ENV_OPEN_WRITE, &file);
    if (rv != 0) {
        return rv;
    }
    rv = env_file_write(env, file, &iov, 1, 0, ENV_SYNC_NONE);
    rv = rv != 0 ? rv : env_file_truncate(env, file, size);
    rv = rv != 0 ? rv : env_file_sync(env, file);
    env_file_close(env, file);
    return rv != 0 ? rv : env_dir_sync(env, dir); /* a crash of the process may have left its name unsynced */
}

static int parse(const uint8_t *data, size_t size, uint32_t magic, const ProtobufCMessageDescriptor *kind,
                 ProtobufCMessage **out)
{
    ProtobufCMessage *m;
    const uint8_t *message;
    struct cursor c;
    uint32_t version;
    uint32_t length;
    uint32_t crc;

    cursor_init(&c, data, size);
    if (cursor_u32(&c) != magic) {
        return ERR_CORRUPT;
    }
    version = cursor_u32(&c);
    length = cursor_u32(&c);
    crc = cursor_u32(&c);
    if (!cursor_failed(&c) && (version < SMALL_FILE_FIRST || version > SMALL_FILE_GROWTH)) {
        return ERR_VERSION;
    }
    message = cursor_bytes(&c, length);
    if (cursor_failed(&c) || cursor_left(&c) != 0 || crc32c(0, message, length) != crc) {
        return ERR_CORRUPT;
    }
    m = protobuf_c_message_unpack(kind, NULL, length, message);
    if (m == NULL) {
        return ERR_CORRUPT;
    }
    *out = m;
    return 0;
}

int small_file_load(struct env *env, const char *dir, const char *name, uint32_t magic,
                    const ProtobufCMessageDescriptor *kind, ProtobufCMessage **out)
{
    char path[PATH_MAX_BYTES];
    struct env_file *file;
    uint8_t *data;
    uint64_t size;
    size_t n = 0;
    int rv;

    snprintf(path, sizeof path, "%s/%s", dir, name);
    rv = env_file_open(env, path, ENV_OPEN_READ, &file);
    if (rv != 0) {
        return rv;
    }
    rv = env_file_size(env, file, &size);
    if (rv != 0) {
        goto out;
    }
    if (size > SMALL_FILE_MAX_BYTES) {
        rv = ERR_CORRUPT;
        goto out;
    }
    data = malloc(size + 1);
    if (data == NULL) {
        rv = ERR_NOMEM;
        goto out;
    }
    rv = env_file_read(env, file, data, size, 0, &n);
    if (rv == 0) {
        rv = parse(data, n, magic, kind, out);
    }
    free(data);
out:
    env_file_close(env, file);
    return rv;
}
