#include "tests/sim/world/search.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <zstd.h>

#include "tests/sim/world/world.h"

static const uint8_t frame_magic[] = {0x28, 0xb5, 0x2f, 0xfd};

/* The decoder gets one block at a time, because a call that fails returns none of its output. The caller frees dst. */
static ZSTD_outBuffer decode_frame(const uint8_t *frame, size_t size)
{
    ZSTD_DStream *decoder = ZSTD_createDStream();
    ZSTD_inBuffer in = {.src = frame};
    ZSTD_outBuffer out = {0};

    assert(decoder != NULL);
    size_t wanted = ZSTD_initDStream(decoder);
    while (wanted != 0 && !ZSTD_isError(wanted) && in.pos < size) {
        out.size = out.pos + ZSTD_DStreamOutSize();
        void *larger = realloc(out.dst, out.size);
        assert(larger != NULL);
        out.dst = larger;
        /* It asks for a block together with the next block's header, whose three bytes may be the damaged ones. */
        in.size = MIN(size, in.pos + (wanted > 3 ? wanted - 3 : wanted));
        wanted = ZSTD_decompressStream(decoder, &out, &in);
    }
    (void)ZSTD_freeDStream(decoder);
    return out;
}

void sim_search(const struct sim_content *content, sim_search_cb cb, void *data)
{
    const uint8_t *end = content->bytes + content->size;
    const uint8_t *frame = memmem(content->bytes, content->size, frame_magic, sizeof frame_magic);

    cb(data, content);
    while (frame != NULL) {
        ZSTD_outBuffer out = decode_frame(frame, (size_t)(end - frame));
        if (out.pos > 0) {
            sim_search(&(struct sim_content){content->name, out.dst, out.pos, content->depth + 1}, cb, data);
        }
        free(out.dst);
        frame = memmem(frame + 1, (size_t)(end - frame - 1), frame_magic, sizeof frame_magic);
    }
}

struct directory {
    struct sim_node *node;
    const char *path;
    sim_search_cb cb;
    void *data;
};

static void search_name(void *data, const char *name)
{
    const struct directory *dir = data;
    char path[ENV_PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/%s", strcmp(dir->path, "/") == 0 ? "" : dir->path, name);
    sim_search_files(dir->node, path, dir->cb, dir->data);
}

void sim_search_files(struct sim_node *node, const char *path, sim_search_cb cb, void *data)
{
    uint64_t size = sim_node_file_size(node, path);

    if (size == UINT64_MAX) {
        bool exists = sim_node_list(node, path, search_name, &(struct directory){node, path, cb, data});
        assert(exists);
        return;
    }
    uint8_t *bytes = malloc(size + 1);
    assert(bytes != NULL);
    size = sim_node_file_peek(node, path, 0, bytes, size);
    sim_search(&(struct sim_content){.name = path, .bytes = bytes, .size = size}, cb, data);
    free(bytes);
}
