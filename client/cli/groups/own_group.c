#include "client/cli/groups/own_group.h"

#include <fnmatch.h>
#include <string.h>

#include "client/src/admin/admin_reset.h"
#include "client/src/admin_call.h"
#include "proto/native/merge.h"

static bool has_own_offsets(const Cairn__Native__FetchOffsetsResponse *answer)
{
    bool has_mark = false;

    for (size_t i = 0; i < answer->n_offsets; i++) {
        const ProtobufCBinaryData *metadata = &answer->offsets[i]->metadata;

        if (metadata->len == strlen(OWN_GROUP_MARK) && memcmp(metadata->data, OWN_GROUP_MARK, metadata->len) == 0) {
            has_mark = true;
        } else if (answer->offsets[i]->offset > 0) { /* the nodes give empty partitions an offset by themselves */
            return false;
        }
    }
    return has_mark || answer->n_offsets == 0;
}

static int check_members(struct cli *cli, const char *group, bool *is_own, struct cairn_error *error)
{
    struct cairn_group_description *description;
    int rv = cairn_admin_describe_group(cli->client, group, cli_left_ms(cli), &description, error);

    if (rv != 0) {
        return rv == CAIRN_ERR_GROUP_NOT_FOUND ? 0 : rv;
    }
    for (size_t i = 0; i < description->member_count; i++) {
        *is_own &= fnmatch("*/" OWN_GROUP_MARK, description->members[i].client_id, 0) == 0; /* SOFTWARE/VERSION/ID */
    }
    cairn_group_description_free(description);
    return 0;
}

int own_group_claim(struct cli *cli, const char *group, bool *is_own, struct cairn_error *error)
{
    Cairn__Native__FetchOffsetsRequest request = CAIRN__NATIVE__FETCH_OFFSETS_REQUEST__INIT;
    Cairn__Native__FetchOffsetsResponse *answer = NULL;
    char what[160];

    (void)snprintf(what, sizeof what, "offsets of group %.100s", group);
    request.group = admin_borrow(group);
    request.long_answer = true;
    int rv = admin_ask(cli->client, &request, cli_left_ms(cli), what, (void *)&answer, error);
    *is_own = rv == 0 && has_own_offsets(answer);
    message_free(answer);
    if (*is_own) {
        rv = check_members(cli, group, is_own, error);
    }
    if (rv == 0 && *is_own) {
        admin_set_offset_metadata(cli->client, OWN_GROUP_MARK);
    }
    return rv;
}
