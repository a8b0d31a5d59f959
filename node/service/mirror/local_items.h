/* Reports the items that only this cluster has, each with the command that removes it.
 *
 * A mirror removes only what it knows to be its copy. Any other item may be the operator's own, or one that the source
 * has removed earlier. After a reversal the second is likely, so the notes are warnings then.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_LOCAL_ITEMS_H
#define CAIRN_SERVICE_LOCAL_ITEMS_H

#include "node/service/mirror/mirror_job.h"
#include "proto/auth/access.h"

#define LOCAL_ITEM_NAME_SIZE 4096

struct local_items {
    struct mirror_round *round;
    const char *what; /* in the plural */
    bool reversed;    /* the mirror has a topic that was reversed */
    bool shared;      /* without a reversal: another mirror copies into this cluster too */
    size_t n;
};

struct local_items local_items_begin(struct mirror_round *round, const char *what);
void local_items_add_access(struct local_items *l, enum access_table table, const ProtobufCMessage *item);
/* These two do not record which mirror has copied them, so they are left out if @l->shared. */
void local_items_add_config(struct local_items *l, const char *key);
void local_items_add_schema(struct local_items *l, const char *subject, uint32_t version);
void local_items_end(const struct local_items *l); /* counts those that were not named */

/* An ACL or a quota, in words for a note. Returns @out. */
const char *local_item_name(enum access_table table, const ProtobufCMessage *item, char out[LOCAL_ITEM_NAME_SIZE]);

#endif
