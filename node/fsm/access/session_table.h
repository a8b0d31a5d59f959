/* Login sessions of the console, by the digest of their token. The metadata has the table that all nodes share. Each
 * node has another one, for the sessions that it could not store there.
 *
 * What the functions return is valid until the table changes. */
#ifndef CAIRN_FSM_SESSION_TABLE_H
#define CAIRN_FSM_SESSION_TABLE_H

#include "node/fsm/snapshot.h"
#include "proto/native/command.pb-c.h"

#define SESSION_DIGEST_SIZE 32
/* At each of these limits, a new session replaces the oldest ones. */
#define SESSIONS_MAX_COUNT 4096U
#define SESSIONS_MAX_BYTES (16U << 20) /* the roles of one session may have 16 KiB */
#define SESSIONS_USER_MAX_COUNT 32U

typedef Cairn__Command__ConsoleSession ConsoleSession;

/* Zero: empty. */
struct session_table {
    struct session_item *items; /* its order of iteration is oldest first */
    size_t size_bytes;
};

/* NULL: there is none. It may have expired. */
const ConsoleSession *session_table_find(const struct session_table *t, const uint8_t digest[SESSION_DIGEST_SIZE]);
/* Add a copy of @session, and remove the sessions that have expired at @now_ms or exceed a limit.
 * Errors: ERR_INVALID it is NULL, malformed or in the table already, and nothing has changed; ERR_NOMEM. */
int session_table_add(struct session_table *t, const ConsoleSession *session, int64_t now_ms) MUST_USE;
/* False: there was none. */
bool session_table_remove(struct session_table *t, const uint8_t digest[SESSION_DIGEST_SIZE]);
/* Returns how many sessions it has removed. */
unsigned session_table_remove_if(struct session_table *t, bool (*matches)(const ConsoleSession *s, const void *data),
                                 const void *data);
void session_table_close(struct session_table *t);

uint32_t session_table_digest(const struct session_table *t, uint32_t crc);
/* Encode the next session; *done if there is none. s->at and s->i begin as zero. Errors: ERR_NOMEM. */
int session_table_encode(const struct session_table *t, struct snapshot *s, bool *done) MUST_USE;

#endif
