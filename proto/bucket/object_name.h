/* The names of a cluster's objects in a bucket, and references to them. Names are relative to the bucket's URL:
 *
 *   CLUSTER/points/POINT-ID
 *   CLUSTER/packs/POINT-ID
 *   CLUSTER/groups/GROUP/full-POINT-ID-PART
 *
 * Numbers have a fixed width, so a listing is in the order of the numbers. */
#ifndef CAIRN_BUCKET_OBJECT_NAME_H
#define CAIRN_BUCKET_OBJECT_NAME_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/sha256.h"
#include "proto/base/uuid.h"
#include "proto/native/bucket.pb-c.h"

#define OBJECT_NAME_SIZE 128 /* with the NUL */

/* Stored: the numbers never change. */
enum object_kind { OBJECT_NONE = 0, OBJECT_POINT = 1, OBJECT_PACK = 2, OBJECT_FULL = 3 };

struct object_name {
    enum object_kind kind;
    uint32_t part;  /* of a full copy, from 0 */
    uint64_t group; /* of a full copy */
    uint64_t point; /* never 0. Of a full copy: the point that asked for it */
    uint64_t id;    /* random, so that a late PUT replaces nothing. The parts of a full copy share it */
};

/* Zeroed: no object. */
struct object_ref {
    struct object_name name;
    uint32_t footer_offset;
    uint32_t footer_size;
    uint8_t footer_sha256[SHA256_SIZE];
};

/* Both return @out. The folder of a kind ends with '/'; that of OBJECT_FULL has the folders of all groups. */
const char *object_name_format(const struct uuid *cluster, const struct object_name *name, char out[OBJECT_NAME_SIZE]);
const char *object_folder_format(const struct uuid *cluster, enum object_kind kind, char out[OBJECT_NAME_SIZE]);
/* False: object_name_format() gives no such text. */
bool object_name_parse(const char *text, struct uuid *cluster, struct object_name *name);
/* Reads the CLUSTER at the beginning of @text. */
bool object_cluster_parse(const char *text, struct uuid *cluster);
/* In the order of a listing, for names of one kind. */
int object_name_compare(const struct object_name *a, const struct object_name *b);

/* A Reference message and the memory that it points to. It must not be moved. */
struct object_ref_message {
    Cairn__Bucket__Reference reference;
    Cairn__Bucket__Name name;
    uint8_t sha256[SHA256_SIZE];
};
void object_name_encode(const struct object_name *name, Cairn__Bucket__Name *out);
/* Returns the message in @out, or NULL if @ref is zeroed. */
Cairn__Bucket__Reference *object_ref_encode(const struct object_ref *ref, struct object_ref_message *out);
/* False: @message is NULL, or is no valid name. */
bool object_name_decode(const Cairn__Bucket__Name *message, struct object_name *out);
/* NULL gives a zeroed @out. False: @message is no valid reference to an object of this @kind. */
bool object_ref_decode(const Cairn__Bucket__Reference *message, enum object_kind kind, struct object_ref *out);

#endif
