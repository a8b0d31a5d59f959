/* Operations on topics that are deleted but still restorable. Hub thread; @topic.done may run inside the call. */
#ifndef CAIRN_SERVICE_UNDELETE_H
#define CAIRN_SERVICE_UNDELETE_H

#include "node/service/admin/service_topic.h"

struct service_undelete {
    struct service_topic topic; /* .name: the name that it had */
    const char *id;             /* chooses among deleted topics of that name; "": there must be only one */
    const char *new_name;       /* undelete; "": the name that it had */
    bool replace;               /* undelete: delete the topic that has that name now */
    /* Results of an undelete. */
    bool follows_other; /* another topic had the name last */
    bool deleted_other; /* ... and @replace has deleted it */
};

/* Ends like service_create_topic(). Errors: ERR_UNKNOWN_TOPIC, ERR_TOPIC_EXISTS, ERR_INVALID the choice is ambiguous.
 */
void service_undelete_topic(struct service *s, const struct service_context *ctx, struct service_undelete *u);
/* Errors: ERR_UNKNOWN_TOPIC, ERR_INVALID. */
void service_purge_topic(struct service *s, const struct service_context *ctx, struct service_undelete *u);
/* When the restorable topic @t is purged at the latest, in ms since 1970. */
int64_t service_purge_time_ms(const struct service *s, const struct metadata_topic *t);

#endif
