/* import_offsets() for callers that are not tasks. */
#ifndef CAIRN_SERVICE_OFFSET_IMPORT_H
#define CAIRN_SERVICE_OFFSET_IMPORT_H

#include "node/service/consumer/offset_import.h"

/* The caller keeps it until @done, which runs once, perhaps inside the call. */
struct service_import {
    const char *group;
    uint64_t round;
    const struct imported_offset *offsets;
    size_t n;
    bool share;
    void (*done)(struct service_import *import, int error);
};
void service_import_offsets(struct service *s, struct service_import *import);

#endif
