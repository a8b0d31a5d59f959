#include "node/fsm/schema/registry_keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/schema/registry.h"
#include "proto/base/crc32c.h"

const char *const dek_algorithm_names[DEK_ALGORITHM_END] = {"", "AES128_GCM", "AES256_GCM", "AES256_SIV"};

RegistryKey registry_key_id(const char *kek, const char *subject, uint32_t algorithm, uint32_t version)
{
    RegistryKey id = CAIRN__COMMAND__REGISTRY_KEY__INIT;

    id.kek = (char *)(uintptr_t)kek;
    id.subject = (char *)(uintptr_t)subject;
    id.algorithm = algorithm;
    id.version = version;
    return id;
}

static int compare_without_version(const RegistryKey *a, const RegistryKey *b)
{
    int order = strcmp(a->kek, b->kek);

    if (order == 0) {
        order = strcmp(a->subject, b->subject);
    }
    return order != 0 ? order : (a->algorithm > b->algorithm) - (a->algorithm < b->algorithm);
}

static int compare(const RegistryKey *a, const RegistryKey *b)
{
    int order = compare_without_version(a, b);

    return order != 0 ? order : (a->version > b->version) - (a->version < b->version);
}

size_t registry_keys_seek(const struct registry_keys *all, const RegistryKey *id)
{
    size_t begin = 0;
    size_t end = all->n;

    while (begin < end) {
        size_t middle = begin + (end - begin) / 2;
        if (compare(all->items[middle], id) < 0) {
            begin = middle + 1;
        } else {
            end = middle;
        }
    }
    return begin;
}

const RegistryKey *registry_keys_find(const struct registry_keys *all, const RegistryKey *id)
{
    if (id->version == 0) {
        const RegistryKey after = registry_key_id(id->kek, id->subject, id->algorithm, UINT32_MAX);
        size_t end = registry_keys_seek(all, &after);
        return end > 0 && compare_without_version(all->items[end - 1], id) == 0 ? all->items[end - 1] : NULL;
    }
    size_t at = registry_keys_seek(all, id);
    return at < all->n && compare(all->items[at], id) == 0 ? all->items[at] : NULL;
}

bool registry_keys_conflict(const struct registry_keys *all, const RegistryKey *key)
{
    const RegistryKey *here = registry_keys_find(all, key);

    return here != NULL && (strcmp(here->material, key->material) != 0 || strcmp(here->kms_type, key->kms_type) != 0 ||
                            strcmp(here->kms_key_id, key->kms_key_id) != 0);
}

const char *registry_key_name(const RegistryKey *key, char out[REGISTRY_KEY_NAME_SIZE])
{
    if (registry_key_is_kek(key)) {
        (void)snprintf(out, REGISTRY_KEY_NAME_SIZE, "KEK \"%.64s\"", key->kek);
    } else {
        (void)snprintf(out, REGISTRY_KEY_NAME_SIZE, "DEK %u of subject \"%.128s\" (KEK \"%.64s\", %.10s)", key->version,
                       key->subject, key->kek, dek_algorithm_names[key->algorithm]);
    }
    return out;
}

static bool is_valid(const RegistryKey *key, size_t size_bytes)
{
    if (key->kek[0] == '\0' || strlen(key->kek) > REGISTRY_KEK_NAME_MAX || size_bytes > REGISTRY_KEY_MAX_BYTES) {
        return false;
    }
    if (registry_key_is_kek(key)) {
        return key->algorithm == DEK_NO_ALGORITHM && key->version == 0 && key->kms_key_id[0] != '\0';
    }
    return strlen(key->subject) <= REGISTRY_SUBJECT_MAX && key->algorithm != DEK_NO_ALGORITHM &&
           key->algorithm < DEK_ALGORITHM_END && key->version > 0 && key->version <= INT32_MAX &&
           key->material[0] != '\0';
}

static int insert(struct registry_keys *all, const RegistryKey *key)
{
    uint8_t packed[REGISTRY_KEY_MAX_BYTES];
    size_t size_bytes = cairn__command__registry_key__pack(key, packed);
    size_t at = registry_keys_seek(all, key);

    if ((all->n & (all->n - 1)) == 0) { /* room for the next power of two */
        RegistryKey **items = (RegistryKey **)realloc((void *)all->items, (2 * all->n + 1) * sizeof *items);
        if (items == NULL) {
            return ERR_NOMEM;
        }
        all->items = items;
    }
    RegistryKey *copy = cairn__command__registry_key__unpack(NULL, size_bytes, packed);
    if (copy == NULL) {
        return ERR_NOMEM;
    }
    memmove((void *)&all->items[at + 1], (void *)&all->items[at], (all->n - at) * sizeof *all->items);
    all->items[at] = copy;
    all->n++;
    all->size_bytes += size_bytes;
    return 0;
}

int registry_keys_add(struct registry_keys *all, const RegistryKey *key, char *text)
{
    const RegistryKey kek = registry_key_id(key->kek, "", DEK_NO_ALGORITHM, 0);
    size_t size_bytes = cairn__command__registry_key__get_packed_size(key);
    char name[REGISTRY_KEY_NAME_SIZE];

    if (!is_valid(key, size_bytes)) {
        (void)snprintf(text, ERRMSG_SIZE, "a part of the key is missing, or it has more than %u bytes",
                       REGISTRY_KEY_MAX_BYTES);
        return ERR_INVALID;
    }
    if (registry_keys_conflict(all, key)) {
        (void)snprintf(text, ERRMSG_SIZE, "%.220s already exists with another value", registry_key_name(key, name));
        return ERR_EXISTS;
    }
    if (registry_keys_find(all, key) != NULL) {
        return 0;
    }
    if (!registry_key_is_kek(key) && registry_keys_find(all, &kek) == NULL) {
        (void)snprintf(text, ERRMSG_SIZE, "%.220s does not exist", registry_key_name(&kek, name));
        return ERR_NOT_FOUND;
    }
    if (all->n == REGISTRY_KEYS_MAX || all->size_bytes + size_bytes > REGISTRY_KEYS_MAX_BYTES) {
        (void)snprintf(text, ERRMSG_SIZE, "the DEK registry has reached its limit of %u keys or %u MiB",
                       REGISTRY_KEYS_MAX, REGISTRY_KEYS_MAX_BYTES >> 20);
        return ERR_TOO_BIG;
    }
    return insert(all, key);
}

void registry_keys_free(struct registry_keys *all)
{
    for (size_t i = 0; i < all->n; i++) {
        cairn__command__registry_key__free_unpacked(all->items[i], NULL);
    }
    free((void *)all->items);
}

uint32_t registry_keys_digest(const struct registry_keys *all, uint32_t crc)
{
    uint8_t packed[REGISTRY_KEY_MAX_BYTES];

    for (size_t i = 0; i < all->n; i++) {
        crc = crc32c(crc, packed, cairn__command__registry_key__pack(all->items[i], packed));
    }
    return crc;
}

int registry_keys_encode(const struct registry_keys *all, struct snapshot *s, bool *done)
{
    Cairn__State__MetadataItem item = CAIRN__STATE__METADATA_ITEM__INIT;

    *done = s->i == all->n;
    if (*done) {
        return 0;
    }
    item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_REGISTRY_KEY;
    item.registry_key = all->items[s->i];
    int rv = snapshot_put(s, &item.base);
    s->i += rv == 0;
    return rv;
}
