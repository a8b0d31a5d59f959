#include "proto/bucket/object_name.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "proto/bucket/object.h"

#define NUMBER_DIGITS 20
#define ID_DIGITS 16
#define PART_DIGITS 10

static const char *const folders[] = {[OBJECT_POINT] = "points", [OBJECT_PACK] = "packs", [OBJECT_FULL] = "groups"};

const char *object_folder_format(const struct uuid *cluster, enum object_kind kind, char out[OBJECT_NAME_SIZE])
{
    char id[UUID_TEXT_SIZE];

    assert(kind >= OBJECT_POINT && kind <= OBJECT_FULL);
    snprintf(out, OBJECT_NAME_SIZE, "%s/%s/", uuid_format(cluster, id), folders[kind]);
    return out;
}

const char *object_name_format(const struct uuid *cluster, const struct object_name *name, char out[OBJECT_NAME_SIZE])
{
    size_t n = strlen(object_folder_format(cluster, name->kind, out));

    if (name->kind == OBJECT_FULL) {
        snprintf(out + n, OBJECT_NAME_SIZE - n, "%020" PRIu64 "/full-%020" PRIu64 "-%016" PRIx64 "-%010" PRIu32,
                 name->group, name->point, name->id, name->part);
    } else {
        snprintf(out + n, OBJECT_NAME_SIZE - n, "%020" PRIu64 "-%016" PRIx64, name->point, name->id);
    }
    return out;
}

/* The parser only collects digits. Its caller formats the result again and compares, which checks everything else. */
static uint64_t take_number(const char **text, size_t skip, size_t digits, unsigned base)
{
    uint64_t value = 0;

    *text += strnlen(*text, skip);
    for (size_t i = 0; i < digits && **text != '\0'; i++) {
        unsigned char c = (unsigned char)*(*text)++;
        value = value * base + (uint64_t)(c >= 'a' ? c - 'a' + 10 : c - '0');
    }
    return value;
}

bool object_cluster_parse(const char *text, struct uuid *cluster)
{
    char again[UUID_TEXT_SIZE];
    const char *at = text;

    for (size_t i = 0; i < sizeof cluster->bytes; i++) {
        cluster->bytes[i] = (uint8_t)take_number(&at, *at == '-' ? 1 : 0, 2, 16);
    }
    return strncmp(uuid_format(cluster, again), text, UUID_TEXT_SIZE - 1) == 0;
}

bool object_name_parse(const char *text, struct uuid *cluster, struct object_name *name)
{
    char again[OBJECT_NAME_SIZE];

    if (!object_cluster_parse(text, cluster)) {
        return false;
    }
    for (enum object_kind kind = OBJECT_POINT; kind <= OBJECT_FULL; kind++) {
        size_t n = strlen(object_folder_format(cluster, kind, again));
        const char *at;
        if (strncmp(again, text, n) != 0) {
            continue;
        }
        at = text + n;
        *name = (struct object_name){.kind = kind};
        if (kind == OBJECT_FULL) {
            name->group = take_number(&at, 0, NUMBER_DIGITS, 10);
        }
        name->point = take_number(&at, kind == OBJECT_FULL ? strlen("/full-") : 0, NUMBER_DIGITS, 10);
        name->id = take_number(&at, 1, ID_DIGITS, 16);
        name->part = (uint32_t)take_number(&at, 1, PART_DIGITS, 10);
        return name->point != 0 && strcmp(object_name_format(cluster, name, again), text) == 0;
    }
    return false;
}

int object_name_compare(const struct object_name *a, const struct object_name *b)
{
    const uint64_t left[] = {a->kind, a->group, a->point, a->id, a->part};
    const uint64_t right[] = {b->kind, b->group, b->point, b->id, b->part};

    for (size_t i = 0; i < sizeof left / sizeof *left; i++) {
        if (left[i] != right[i]) {
            return left[i] < right[i] ? -1 : 1;
        }
    }
    return 0;
}

void object_name_encode(const struct object_name *name, Cairn__Bucket__Name *out)
{
    cairn__bucket__name__init(out);
    out->kind = name->kind;
    out->group = name->group;
    out->point = name->point;
    out->id = name->id;
    out->part = name->part;
}

Cairn__Bucket__Reference *object_ref_encode(const struct object_ref *ref, struct object_ref_message *out)
{
    if (ref->name.kind == OBJECT_NONE) {
        return NULL;
    }
    cairn__bucket__reference__init(&out->reference);
    object_name_encode(&ref->name, &out->name);
    memcpy(out->sha256, ref->footer_sha256, SHA256_SIZE);
    out->reference.name = &out->name;
    out->reference.footer_offset = ref->footer_offset;
    out->reference.footer_size = ref->footer_size;
    out->reference.footer_sha256 = (ProtobufCBinaryData){SHA256_SIZE, out->sha256};
    return &out->reference;
}

bool object_name_decode(const Cairn__Bucket__Name *message, struct object_name *out)
{
    if (message == NULL || message->kind < OBJECT_POINT || message->kind > OBJECT_FULL || message->point == 0) {
        return false;
    }
    *out = (struct object_name){
        .kind = (enum object_kind)message->kind,
        .part = message->part,
        .group = message->group,
        .point = message->point,
        .id = message->id,
    };
    return out->kind == OBJECT_FULL || (out->group == 0 && out->part == 0);
}

bool object_ref_decode(const Cairn__Bucket__Reference *message, enum object_kind kind, struct object_ref *out)
{
    *out = (struct object_ref){0};
    if (message == NULL) {
        return true;
    }
    if (!object_name_decode(message->name, &out->name) || out->name.kind != kind ||
        message->footer_sha256.len != SHA256_SIZE || message->footer_size == 0 ||
        (uint64_t)message->footer_offset + message->footer_size + OBJECT_TRAILER_SIZE > OBJECT_SIZE_MAX) {
        return false;
    }
    out->footer_offset = message->footer_offset;
    out->footer_size = message->footer_size;
    memcpy(out->footer_sha256, message->footer_sha256.data, SHA256_SIZE);
    return true;
}
