#include "tests/unit/node/access_calls.h"

#include <assert.h>
#include <string.h>

#include "proto/native/operate.pb-c.h"

#define LIMIT_MS 40000

static const char *const passwords[1 + ACCESS_PASSWORDS] = {"none", "one", "two", "three"};

/* All users have the same salt, so that each password is hashed once. */
static struct scram_keys keys_of(unsigned password)
{
    static struct scram_keys keys[1 + ACCESS_PASSWORDS];
    struct scram_keys *k = &keys[password];

    if (k->verifier.hash == 0) {
        int rv;
        scram_verifier_init(&k->verifier, SCRAM_SHA_256, (uint8_t[SCRAM_RANDOM_SIZE]){1});
        rv = scram_derive(&k->verifier, passwords[password], k->client_key);
        assert(rv == 0);
    }
    return *k;
}

int access_wait(struct door_conn *c, uint32_t correlation)
{
    struct door_answer *a = door_wait(c, correlation, LIMIT_MS);
    int status = a == NULL ? -1 : a->header.status;

    if (a != NULL) {
        door_answer_free(a);
    }
    return status;
}

int access_call(struct door_conn *c, uint16_t call, const ProtobufCMessage *m)
{
    return access_wait(c, door_send(c, call, m, NULL, 0));
}

uint32_t access_send_item(struct door_conn *c, enum access_table table, ProtobufCMessage *item, bool put)
{
    Cairn__Native__AlterAccessRequest m = CAIRN__NATIVE__ALTER_ACCESS_REQUEST__INIT;
    AccessItems items = CAIRN__NATIVE__ACCESS_ITEMS__INIT;

    access_items_set(&items, table, &item, 1);
    *(put ? &m.put : &m.remove) = &items;
    return door_send(c, CALL_ALTER_ACCESS, &m.base, NULL, 0);
}

uint32_t access_send_user(struct door_conn *c, const char *user, unsigned password)
{
    struct scram_keys keys = keys_of(password);
    Credential credential = scram_to_credential(user, &keys.verifier);

    return access_send_item(c, ACCESS_CREDENTIALS, &credential.base, password != 0);
}

uint32_t access_send_config(struct door_conn *c, const char *key, const char *value)
{
    Cairn__Native__ClusterConfigRequest m = CAIRN__NATIVE__CLUSTER_CONFIG_REQUEST__INIT;
    Cairn__Native__KeyValue change = CAIRN__NATIVE__KEY_VALUE__INIT;
    Cairn__Native__KeyValue *changes = &change;

    change.key = (char *)(uintptr_t)key;
    change.value = (char *)(uintptr_t)value;
    m.changes = &changes;
    m.n_changes = 1;
    m.force = true;
    return door_send(c, CALL_CLUSTER_CONFIG, &m.base, NULL, 0);
}

void access_offer_logins(struct door *d)
{
    struct door_conn *c = door_connect_admin(d, 1);
    int rv = access_wait(c, access_send_user(c, "u", 1));

    rv = rv != 0 ? rv : access_wait(c, access_send_config(c, "authentication", "optional"));
    assert(rv == 0);
    door_disconnect(c);
}

int access_login(struct door_conn *c, const char *user, unsigned password)
{
    Cairn__Native__AuthenticateRequest m = CAIRN__NATIVE__AUTHENTICATE_REQUEST__INIT;
    Cairn__Native__AuthenticateResponse *r;
    struct scram_keys keys = keys_of(password);
    char data[SCRAM_MESSAGE_SIZE];
    struct door_answer *a;
    struct scram scram;
    int rv;

    scram_client_first(&scram, user, (uint8_t[SCRAM_RANDOM_SIZE]){0}, data);
    m.mechanism = (char *)(uintptr_t) "SCRAM-SHA-256";
    m.data = (ProtobufCBinaryData){strlen(data), (uint8_t *)data};
    a = door_wait(c, door_send(c, CALL_AUTHENTICATE, &m.base, NULL, 0), LIMIT_MS);
    if (a == NULL) {
        return -1;
    }
    rv = a->header.status;
    if (rv == 0) {
        r = cairn__native__authenticate_response__unpack(NULL, a->header.message_length, a->message);
        rv = r->not_needed ? ERR_NOT_FOUND
                           : scram_client_final(&scram, SCRAM_SHA_256, passwords[password], &keys, r->data.data,
                                                r->data.len, data);
        cairn__native__authenticate_response__free_unpacked(r, NULL);
    }
    door_answer_free(a);
    m.mechanism = NULL;
    m.data.len = strlen(data);
    return rv != 0 ? rv : access_call(c, CALL_AUTHENTICATE, &m.base);
}
