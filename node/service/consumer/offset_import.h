/* Stores a group's offsets that come from a mirror's source or from a backup, wherever the group's coordinator is
 * (ImportOffsets in proto/native/command.proto).
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_CONSUMER_OFFSET_IMPORT_H
#define CAIRN_SERVICE_CONSUMER_OFFSET_IMPORT_H

#include "node/fsm/consumer/consumer_loss.h"
#include "node/service/task/task.h"

struct imported_offset {
    struct uuid topic;
    int32_t partition;
    uint32_t metadata_size;
    const void *metadata;
    int64_t offset;
    const int64_t *counts; /* of a queue, as in describe_share_group_offsets.txt; NULL: not known */
};
#define IMPORTED_COUNTS 4

/* The last two leave a group alone that has members. */
enum import_action { IMPORT_STORE, IMPORT_DELETE_OFFSETS, IMPORT_DELETE_GROUP };

struct offset_import {
    enum import_action action;
    const char *group;
    uint64_t round; /* above 0; offsets of a higher round are not replaced */
    const struct imported_offset *offsets;
    size_t n;
    const struct consumer_loss *losses; /* stored after the offsets */
    size_t n_losses;
    bool share; /* only create a share group of this name, whose offsets are in its partitions */
    void *data;
    /* The result: an error of struct coordinator_import. After a retriable one, some offsets may be stored: import them
     * again. That is normal at first, because the first import in a cluster begins to create the coordinators. */
    int error;
    size_t sent; /* private */
};
/* An operation of @t. @import is copied, and what it points at is borrowed. @done gets the copy. */
void import_offsets(struct task *t, const struct offset_import *import, task_cb *done);

#endif
