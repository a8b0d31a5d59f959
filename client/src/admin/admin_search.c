#include "client/src/admin/admin_answer.h"
#include "client/src/admin/admin_result.h"
#include "proto/native/merge.h"

int admin_search(struct cairn_client *client, const Cairn__Native__SearchRequest *request, uint32_t timeout_ms,
                 Cairn__Native__SearchResponse **answer, struct cairn_error *error)
{
    int rv = admin_ask(client, request, timeout_ms, "search", answer, error);

    if (rv == 0 && (*answer)->progress == NULL) {
        message_free(*answer);
        return error_set(error, ERR_MALFORMED, "search: the node's answer cannot be read");
    }
    return rv;
}
