/* Stores a group's offsets that come from a mirror's source or from a backup, wherever the group's coordinator is
 * (ImportOffsets in proto/native/command.proto). The cluster must have FOLLOW_METADATA_VERSION.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_OFFSET_IMPORT_H
#define CAIRN_SERVICE_OFFSET_IMPORT_H

#include "node/service/service.h"

struct imported_offset {
    struct uuid topic;
    int32_t partition;
    uint32_t metadata_size;
    const void *metadata;
    int64_t offset;
};

/* The caller sets the first part, and keeps everything until @done. That runs once, perhaps inside the call.
 * Errors: those of struct coordinator_import. After a retriable one, some offsets may be stored: call it again. It is
 * normal at first, because the first call in a cluster begins to create the coordinators. */
struct service_import {
    const char *group;
    uint64_t round; /* above 0; offsets of a higher round are not replaced */
    const struct imported_offset *offsets;
    size_t n;
    bool share; /* only create a share group of this name, whose offsets are in its partitions */
    void (*done)(struct service_import *import, int error);
    /* used by the service */
    struct service *service;
    struct cluster_ask ask;
    size_t sent;
};
void service_import_offsets(struct service *s, struct service_import *import);

#endif
