/* The route that lists restore points. This node reads them from the bucket. */
#include <stdlib.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/http/api_internal.h"
#include "node/service/restore/restore_points.h"
#include "node/service/service_rights.h"
#include "node/service/service_view.h"

#define POINTS_DEFAULT 20

static void points_listed(void *data, int error, const char *text, const struct point_search *found)
{
    struct api_call *c = data;
    Cairn__Native__RestorePointList *list = c->parts[0].answer;

    if (error != 0) {
        api_fail(c, error, "%s", text);
    } else {
        list->total = (uint32_t)found->n_points;
    }
    for (size_t i = 0; c->error == 0 && i < found->n_summaries; i++) {
        const struct point_summary *from = &found->summaries[i];
        Cairn__Native__RestorePointDocument *point = message_add(list, "points");

        if (point == NULL) {
            c->error = ERR_NOMEM;
        } else {
            point->number = from->ref.name.point;
            point->time_ms = from->time_ms;
            point->complete = from->complete;
            point->bytes = from->bytes > 0 ? (int64_t)from->bytes : -1;
        }
    }
    api_release(c);
}

void api_ask_restore_points(struct api_call *c)
{
    const Cairn__Native__RestorePointQuery *m = c->request;

    c->error = service_authorize_as(c->service, c->ctx, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME);
    if (c->error != 0) {
        return;
    }
    if (m->time_ms < 0 || m->limit > RESTORE_POINTS_LISTED_MAX) {
        api_fail(c, ERR_INVALID, "\"time_ms\" must not be negative, and \"limit\" not above %u",
                 RESTORE_POINTS_LISTED_MAX);
        return;
    }
    c->parts[c->n_parts++] = (struct service_pass){.answer = message_new(c->route->response)};
    if (c->parts[0].answer == NULL) {
        c->error = ERR_NOMEM;
    } else if (cluster_config_text(service_metadata(c->service), CLUSTER_CONFIG_BUCKET_URL)[0] != '\0') {
        c->pending++;
        service_list_restore_points(c->service, m->time_ms, m->limit != 0 ? m->limit : POINTS_DEFAULT, points_listed,
                                    c);
    }
}
