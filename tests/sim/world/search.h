/* Searches of stored bytes that also see compressed records. They know nothing about the format of the log, so a bug in
 * its parser cannot hide anything: every zstd frame is decoded, wherever it begins, and as far as it is intact. */
#ifndef CAIRN_SIM_SEARCH_H
#define CAIRN_SIM_SEARCH_H

#include <stddef.h>
#include <stdint.h>

struct sim_node;

struct sim_content {
    const char *name; /* of the file or object */
    const uint8_t *bytes;
    size_t size;
    unsigned depth; /* 0: the bytes are as stored. Otherwise so many frames were around them */
};

typedef void (*sim_search_cb)(void *data, const struct sim_content *content);

/* Calls @cb with @content, and then with what each frame in it holds, at any depth. */
void sim_search(const struct sim_content *content, sim_search_cb cb, void *data);
/* The same for the file @path, or for all files below the directory @path. */
void sim_search_files(struct sim_node *node, const char *path, sim_search_cb cb, void *data);

#endif
