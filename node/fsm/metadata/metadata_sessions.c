/* The commands that open and end the console's sessions. */
#include "node/fsm/metadata/metadata_sessions.h"

#include <string.h>

#include "node/fsm/metadata/metadata_state.h"
#include "proto/base/mutant.h"

const struct session_table *metadata_fsm_sessions(const struct metadata_fsm *m)
{
    return &m->sessions;
}

int metadata_apply_open_session(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                                struct metadata_reply *reply)
{
    const Cairn__Command__OpenSession *c = command->open_session;

    /* Otherwise a client that keeps exchanging its session for a new one could outlast the deletion of its user. */
    if (c->parent.len > 0 &&
        (c->parent.len != SESSION_DIGEST_SIZE || session_table_find(&m->sessions, c->parent.data) == NULL)) {
        metadata_refuse(reply, ERR_AUTHENTICATION, "the session has ended: log in again");
        return 0;
    }
    int rv = session_table_add(&m->sessions, c->session, c->now_ms);
    if (rv == ERR_INVALID) {
        metadata_refuse(reply, rv, "the session is malformed, or exists already");
        return 0;
    }
    return rv;
}

int metadata_apply_close_session(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                                 struct metadata_reply *reply)
{
    const ProtobufCBinaryData *digest = &command->close_session->digest;

    if (digest->len != SESSION_DIGEST_SIZE || !session_table_remove(&m->sessions, digest->data)) {
        metadata_refuse(reply, ERR_NOT_FOUND, "there is no such session");
    }
    return 0;
}

static bool is_of_user(const ConsoleSession *session, const void *user)
{
    return strcmp(session->user, user) == 0;
}

void metadata_end_sessions(struct metadata_fsm *m, const AccessItems *remove, struct metadata_reply *reply)
{
    for (size_t i = 0; remove != NULL && i < remove->n_admins && !MUTANT(DELETED_USER_KEEPS_SESSION); i++) {
        const char *user = remove->admins[i]->user;

        /* A user who has all its rights from a token has nothing else that could be removed. */
        if (access_deletes_user(remove, user) && session_table_remove_if(&m->sessions, is_of_user, user) > 0 &&
            reply->value == 0) {
            reply->value = 1;
        }
    }
}
