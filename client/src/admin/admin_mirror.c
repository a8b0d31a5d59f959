/* The calls for mirrors. Only the cairn command uses them, so they take and return the protocol's messages. */
#include "client/src/admin/admin_mirror.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/admin/admin_result.h"
#include "client/src/consumer.h"

#define WHAT_SIZE 128

int admin_describe_mirrors(struct cairn_client *client, const char *name, uint32_t timeout_ms,
                           Cairn__Native__DescribeMirrorsResponse ***answers, size_t *count, struct cairn_error *error)
{
    Cairn__Native__DescribeMirrorsRequest m = CAIRN__NATIVE__DESCRIBE_MIRRORS_REQUEST__INIT;
    struct admin_part *parts;
    size_t n;
    int rv;

    m.name = admin_borrow(name);
    error->code = 0;
    rv = admin_ask_nodes(client, &m, timeout_ms, "describe mirrors", &parts, &n, error);
    if (rv != 0) {
        return rv;
    }
    *count = 0;
    *answers = (Cairn__Native__DescribeMirrorsResponse **)calloc(n + 1, sizeof **answers);
    for (size_t i = 0; *answers != NULL && i < n; i++) {
        if (parts[i].answer != NULL) {
            (*answers)[(*count)++] = (void *)parts[i].answer;
            parts[i].answer = NULL;
        }
    }
    admin_parts_free(parts, n);
    if (*answers == NULL) {
        return error_set(error, ERR_NOMEM, "describe mirrors: out of memory");
    }
    if (*count == 0) { /* @error is that of the last node */
        free((void *)*answers);
        return error->code != 0 ? error->code : error_set(error, ERR_TIMEOUT, "describe mirrors: no node answers");
    }
    return 0;
}

int admin_change_mirror(struct cairn_client *client, const Cairn__Native__ChangeMirrorRequest *request,
                        Cairn__Native__ChangeMirrorResponse **answer, struct cairn_error *error)
{
    char what[WHAT_SIZE];

    snprintf(what, sizeof what, "change mirror %s", request->name);
    return admin_ask(client, request, request->timeout_ms, what, (void *)answer, error);
}

int admin_check_mirror(struct cairn_client *client, Cairn__Native__ChangeMirrorRequest *change, uint32_t timeout_ms,
                       const char *what, Cairn__Native__CheckMirrorResponse **answer, struct cairn_error *error)
{
    Cairn__Native__CheckMirrorRequest m = CAIRN__NATIVE__CHECK_MIRROR_REQUEST__INIT;

    m.change = change;
    return admin_ask(client, &m, timeout_ms, what, (void *)answer, error);
}

int64_t admin_transactional_producer(const struct cairn_records *records)
{
    return record_batch_is_transactional(&records->iter.batch) ? records->iter.batch.producer_id : -1;
}
