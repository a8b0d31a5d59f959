#include "node/fsm/access/session_table.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/auth/access.h"
#include "proto/auth/role_list.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "proto/native/state.pb-c.h"

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

#define PACKED_MAX_BYTES ((size_t)2 * ROLE_LIST_MAX_BYTES)

struct session_item {
    ConsoleSession *session;
    size_t size_bytes; /* of the packed session */
    uint32_t crc;      /* likewise */
    UT_hash_handle hh;
};

static struct session_item *find_item(const struct session_table *t, const uint8_t *digest)
{
    struct session_item *item;

    HASH_FIND(hh, t->items, digest, SESSION_DIGEST_SIZE, item);
    return item;
}

const ConsoleSession *session_table_find(const struct session_table *t, const uint8_t digest[SESSION_DIGEST_SIZE])
{
    const struct session_item *item = find_item(t, digest);

    return item != NULL ? item->session : NULL;
}

static void item_free(struct session_item *item)
{
    cairn__command__console_session__free_unpacked(item->session, NULL);
    free(item);
}

static void drop(struct session_table *t, struct session_item *item)
{
    assert(t->items != NULL);
    assert(t->size_bytes >= item->size_bytes);
    t->size_bytes -= item->size_bytes;
    HASH_DEL(t->items, item);
    item_free(item);
}

bool session_table_remove(struct session_table *t, const uint8_t digest[SESSION_DIGEST_SIZE])
{
    struct session_item *item = find_item(t, digest);

    if (item == NULL) {
        return false;
    }
    drop(t, item);
    return true;
}

unsigned session_table_remove_if(struct session_table *t, bool (*matches)(const ConsoleSession *s, const void *data),
                                 const void *data)
{
    unsigned removed = 0;

    for (struct session_item *item = t->items, *next; item != NULL; item = next) {
        next = item->hh.next;
        if (matches(item->session, data)) {
            drop(t, item);
            removed++;
        }
    }
    return removed;
}

void session_table_close(struct session_table *t)
{
    while (t->items != NULL) {
        drop(t, t->items);
    }
}

static bool has_expired(const ConsoleSession *session, const void *now_ms)
{
    return session->expires_ms <= *(const int64_t *)now_ms;
}

static void make_room(struct session_table *t, const struct session_item *added)
{
    struct session_item *oldest = NULL;
    unsigned own = 0;

    for (struct session_item *item = t->items; item != NULL; item = item->hh.next) {
        if (strcmp(item->session->user, added->session->user) == 0) {
            oldest = own == 0 ? item : oldest;
            own++;
        }
    }
    if (own >= SESSIONS_USER_MAX_COUNT) {
        drop(t, oldest);
    }
    while (t->items != NULL &&
           (HASH_COUNT(t->items) >= SESSIONS_MAX_COUNT || t->size_bytes + added->size_bytes > SESSIONS_MAX_BYTES)) {
        drop(t, t->items);
    }
}

static bool is_well_formed(const ConsoleSession *s)
{
    bool has_password = s->mechanism == SCRAM_SHA_256 || s->mechanism == SCRAM_SHA_512;

    return s->digest.len == SESSION_DIGEST_SIZE && access_principal_valid(s->user) && s->expires_ms > 0 &&
           (has_password ? s->verifier_digest.len == SESSION_DIGEST_SIZE : s->mechanism == 0 && !s->first_admin) &&
           cairn__command__console_session__get_packed_size(s) <= PACKED_MAX_BYTES;
}

int session_table_add(struct session_table *t, const ConsoleSession *session, int64_t now_ms)
{
    uint8_t bytes[PACKED_MAX_BYTES];

    if (session == NULL || !is_well_formed(session) || find_item(t, session->digest.data) != NULL) {
        return ERR_INVALID;
    }
    struct session_item *item = calloc(1, sizeof *item);
    if (item == NULL) {
        return ERR_NOMEM;
    }
    item->size_bytes = cairn__command__console_session__pack(session, bytes);
    item->crc = crc32c(0, bytes, item->size_bytes);
    item->session = cairn__command__console_session__unpack(NULL, item->size_bytes, bytes);
    if (item->session != NULL) {
        (void)session_table_remove_if(t, has_expired, &now_ms);
        make_room(t, item);
        HASH_ADD_KEYPTR(hh, t->items, item->session->digest.data, SESSION_DIGEST_SIZE, item);
    }
    if (item->hh.tbl == NULL) {
        item_free(item);
        return ERR_NOMEM;
    }
    t->size_bytes += item->size_bytes;
    return 0;
}

uint32_t session_table_digest(const struct session_table *t, uint32_t crc)
{
    for (const struct session_item *item = t->items; item != NULL; item = item->hh.next) {
        crc = crc32c(crc, &item->crc, sizeof item->crc);
    }
    return crc;
}

int session_table_encode(const struct session_table *t, struct snapshot *s, bool *done)
{
    Cairn__State__MetadataItem out = CAIRN__STATE__METADATA_ITEM__INIT;
    const struct session_item *item = s->i == 0 ? t->items : s->at;

    *done = item == NULL || MUTANT(SNAPSHOT_LOSES_SESSIONS);
    if (*done) {
        return 0;
    }
    out.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_SESSION;
    out.session = item->session;
    int rv = snapshot_put(s, &out.base);
    if (rv == 0) {
        s->at = item->hh.next;
        s->i++;
    }
    return rv;
}
