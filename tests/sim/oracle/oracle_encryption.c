#include "tests/sim/oracle/oracle_encryption.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/service/keyring/service_keyring.h"
#include "proto/base/cursor.h"
#include "tests/sim/oracle/oracle_check.h"
#include "tests/sim/oracle/oracle_internal.h"

const struct keyring *oracle_keyring(void)
{
    static struct keyring ring;

    for (; ring.n < ORACLE_BUCKET_KEYS; ring.n++) {
        char name[] = {'k', (char)('0' + ring.n), '\0'};
        int rv = key_make(name, (uint8_t[BUCKET_KEY_BYTES]){(uint8_t)ring.n}, &ring.keys[ring.n]);
        assert(rv == 0);
    }
    return &ring;
}

void oracle_give_keys(struct node *node, bool has_keys)
{
    struct keyring *ring = service_keyring(node_service(node));

    if ((ring->n > 0) != has_keys) {
        memcpy(ring->keys, oracle_keyring()->keys, ORACLE_BUCKET_KEYS * sizeof *ring->keys);
        ring->n = has_keys ? ORACLE_BUCKET_KEYS : 0;
        ring->revision++;
    }
}

void oracle_key_settings(size_t i, Cairn__Command__Setting *settings, Cairn__Command__Setting **pointers)
{
    static char fingerprints[ORACLE_BUCKET_KEYS][17];
    const struct key_id *id = &oracle_keyring()->keys[i].id;
    const char *const pairs[][2] = {{"bucket.key", id->name}, {"bucket.key.fingerprint", fingerprints[i]}};

    (void)snprintf(fingerprints[i], sizeof fingerprints[i], "%016" PRIx64, id->fingerprint);
    for (size_t k = 0; k < ORACLE_KEY_SETTINGS; k++) {
        cairn__command__setting__init(&settings[k]);
        settings[k].key = (char *)(uintptr_t)pairs[k][0];
        settings[k].value = (char *)(uintptr_t)pairs[k][1];
        pointers[k] = &settings[k];
    }
}

struct cipher oracle_cipher(struct oracle *o, const struct encryption *encryption, const uint8_t *footer, size_t size)
{
    char errmsg[ERRMSG_SIZE] = "its HMAC is wrong";
    struct cipher cipher = {0};

    if (encryption_is_on(encryption)) {
        bool is_authentic = cipher_find(oracle_keyring(), encryption, &cipher, errmsg) == 0 &&
                            cipher_authenticate(&cipher, footer, size) == 0;
        ORACLE_CHECK(o, is_authentic, "encryption: an object is not authentic: %s", errmsg);
    }
    return cipher;
}

void oracle_encryption_check_stored(struct oracle *o, const struct sim_bucket_object *object)
{
    struct cursor c;

    if (strstr(object->key, "/reserve/") != NULL) {
        return;
    }
    assert(object->size >= OBJECT_TRAILER_SIZE);
    cursor_init(&c, object->data + object->size - strlen(OBJECT_MAGIC) - sizeof(uint32_t), sizeof(uint32_t));
    uint32_t version = cursor_u32(&c);
    ORACLE_CHECK(o, version != OBJECT_VERSION_PLAINTEXT, "encryption: %s was uploaded in plaintext", object->key);
}

void oracle_encryption_check_new_object(struct oracle *o, const struct point *point,
                                        const struct encryption *encryption)
{
    ORACLE_CHECK(o, encryption->key.fingerprint == point->encryption.key.fingerprint,
                 "encryption: point %" PRIu64 " adds an object with another key", point->self.name.point);
    if (encryption_is_on(encryption)) {
        ORACLE_CHECK(o, memcmp(encryption->salt, point->encryption.salt, BUCKET_KEY_BYTES) != 0,
                     "encryption: point %" PRIu64 " adds an object with the same salt", point->self.name.point);
    }
}

void oracle_encryption_check_listed(struct oracle *o, const struct point *point, const struct point_row *row,
                                    const struct key_id *key)
{
    const struct key_use *use = key_uses_find(&point->keys, key->fingerprint);

    ORACLE_CHECK(o, use != NULL && use->needed == point->self.name.point && point_row_needs_key(row, use),
                 "encryption: point %" PRIu64 " does not say that group %" PRIu64 " needs key %s",
                 point->self.name.point, row->group, key->name);
}
