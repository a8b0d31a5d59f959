/* The schema registry: schemas with their ids, subjects with their versions, and the rules for new schemas. It is part
 * of the metadata group, so every node has all of it in memory.
 *
 * It never parses a schema. The node that proposes one has judged it, against the subject's revision. If the subject
 * has changed meanwhile, the command is refused, and the proposer judges again. So the versions of a parser cannot make
 * replicas differ.
 *
 * A subject named ":.NAME:subject" is in the context NAME, and ":.NAME:" itself holds the rules of that context. An id
 * is unique within a context. New ids come from one counter, so only imports make an id repeat in another context. */
#ifndef CAIRN_FSM_REGISTRY_H
#define CAIRN_FSM_REGISTRY_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "node/fsm/schema/registry_index.h"
#include "node/fsm/schema/registry_keys.h"
#include "node/fsm/snapshot.h"
#include "proto/base/sha256.h"
#include "proto/native/command.pb-c.h"
#include "proto/native/state.pb-c.h"

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

#define REGISTRY_BYTES_MAX (512u << 20) /* of all schemas, compressed, with what they take beside their text */
#define REGISTRY_ITEM_BYTES 200u        /* what a schema, a version or a reference counts beside its text */
#define REGISTRY_SUBJECT_MAX 512u       /* bytes of a subject's name */
#define REGISTRY_EXTRAS_MAX (64u << 10) /* bytes of "metadata" and "ruleSet" */
#define REGISTRY_REFERENCES_MAX 1000u   /* of one schema */
#define REGISTRY_VERSIONS_MAX 100000u   /* of one subject */
/* The limits before REGISTRY_CONTEXTS_VERSION. */
#define REGISTRY_BYTES_MAX_V7 (64u << 20)
#define REGISTRY_REFERENCES_MAX_V7 100u
#define REGISTRY_VERSIONS_MAX_V7 10000u
#define REGISTRY_GUID_SIZE 16 /* a schema's GUID is the start of its identity */

/* What a new schema must fulfil. The numbers are replicated. X(name, number) */
#define REGISTRY_LEVELS(X)                                                                                             \
    X(NONE, 1)                                                                                                         \
    X(BACKWARD, 2)                                                                                                     \
    X(BACKWARD_TRANSITIVE, 3)                                                                                          \
    X(FORWARD, 4)                                                                                                      \
    X(FORWARD_TRANSITIVE, 5)                                                                                           \
    X(FULL, 6)                                                                                                         \
    X(FULL_TRANSITIVE, 7)

/* Who may change a subject: everybody; nobody; only an import, which brings ids and versions along; nobody, whatever
 * mode the subject has itself. */
#define REGISTRY_MODES(X)                                                                                              \
    X(READWRITE, 1)                                                                                                    \
    X(READONLY, 2)                                                                                                     \
    X(IMPORT, 3)                                                                                                       \
    X(READONLY_OVERRIDE, 4)

enum registry_level {
    REGISTRY_LEVEL_NOT_SET,
#define X(name, number) REGISTRY_##name = number,
    REGISTRY_LEVELS(X)
#undef X
        REGISTRY_LEVEL_END
};

enum registry_mode {
    REGISTRY_MODE_NOT_SET,
#define X(name, number) REGISTRY_##name = number,
    REGISTRY_MODES(X)
#undef X
        REGISTRY_MODE_END
};

enum registry_normalize {
    REGISTRY_NORMALIZE_NOT_SET,
    REGISTRY_NORMALIZE_OFF,
    REGISTRY_NORMALIZE_ON,
    REGISTRY_NORMALIZE_END
};

/* The settings of a subject, of a context or of the whole registry. 0: not set. */
struct registry_rules {
    uint32_t level;
    uint32_t mode;
    uint32_t normalize;
};

struct registry_reference {
    char *name;
    char *subject;
    uint32_t version;
    struct registry_link link; /* in registry.by_reference */
};

/* A version, as its schema lists it. The order of that list differs between replicas. */
struct registry_use {
    const struct registry_subject *subject;
    uint32_t version;
    struct registry_use *prev;
    struct registry_use *next;
};

/* A schema does not change. Workers may hold it longer than the registry does, but @uses and the links belong to the
 * registry. */
struct registry_schema {
    _Atomic uint32_t holders; /* registry_schema_acquire() */
    uint32_t id;
    uint32_t format;
    uint8_t identity[SHA256_SIZE];
    uint8_t *text;
    uint32_t size_bytes; /* of the text as it is kept; if it is text_bytes, it is not compressed */
    uint32_t text_bytes;
    char *extras; /* "" : none */
    struct registry_reference *references;
    uint32_t n_references;
    uint32_t uses; /* versions that have it */
    struct registry_use *users;
    struct registry_link by_id;
    struct registry_link by_guid;
    struct registry_schema *prev;
    struct registry_schema *next;
};

struct registry_version {
    uint32_t version;
    bool deleted;
    struct registry_schema *schema;
    struct registry_use *use;
};

struct registry_subject {
    char *name;
    uint64_t revision; /* index of the entry that changed it last */
    uint32_t version_last;
    struct registry_rules rules;
    struct registry_version *versions; /* ascending */
    uint32_t n;
    uint32_t capacity;
    struct registry_link by_name;
    UT_hash_handle hh;
};

struct registry {
    uint32_t id_next; /* 0: the registry was never used */
    uint32_t own_id_next; /* not 0: new schemas count on from here instead; see registry_ids.c */
    uint64_t revision;
    struct registry_rules rules;
    uint64_t bytes;
    struct registry_schema *schemas; /* in the order of creation */
    struct registry_index *by_id;
    struct registry_index *by_guid;
    struct registry_index *by_reference;
    struct registry_index *by_name; /* subjects, by their names without the context; the links have no schema */
    struct registry_subject *subjects;
    struct registry_keys keys;
};

void registry_free(struct registry *r); /* its content */
uint32_t registry_digest(const struct registry *r, uint32_t crc);

/* Any thread. */
const struct registry_schema *registry_schema_acquire(const struct registry_schema *s);
void registry_schema_release(const struct registry_schema *s); /* NULL is allowed */

/* Bytes of the prefix ":.NAME:" of a subject's name. 0: it is in the default context. */
size_t registry_context_size(const char *subject);
bool registry_is_context(const char *subject); /* the name is such a prefix and no more */
bool registry_same_context(const char *subject, const char *other);
/* For the subjects TOPIC-key and TOPIC-value of any context: writes TOPIC, and returns the suffix. Otherwise NULL. */
const char *registry_topic_of(const char *subject, char *topic, size_t size);
/* Whether a version in the context of @subject has the schema. */
bool registry_schema_is_in(const struct registry_schema *s, const char *subject);

/* The schema with this id in the context of @subject (NULL: the oldest in any context). NULL: there is none. */
const struct registry_schema *registry_schema_of(const struct registry *r, uint32_t id, const char *subject);
/* The schema with this id and identity, in any context. NULL: there is none. */
const struct registry_schema *registry_schema_exactly(const struct registry *r, uint32_t id,
                                                      const uint8_t identity[SHA256_SIZE]);
/* The oldest schema with this identity; @subject as above. */
const struct registry_schema *registry_schema_like(const struct registry *r, const uint8_t identity[SHA256_SIZE],
                                                   const char *subject);
/* Lists of schemas. NULL: empty. */
const struct registry_link *registry_with_id(const struct registry *r, uint32_t id);
const struct registry_link *registry_with_guid(const struct registry *r, const uint8_t guid[REGISTRY_GUID_SIZE]);
const struct registry_link *registry_referrers(const struct registry *r, const char *subject, uint32_t version);

const struct registry_subject *registry_subject_named(const struct registry *r, const char *name);
/* @version 0: the latest one that is not deleted. NULL: there is none; NULL is allowed for @s. */
const struct registry_version *registry_version_of(const struct registry_subject *s, uint32_t version);
uint32_t registry_versions_alive(const struct registry_subject *s); /* how many are not deleted */
/* Changes with everything that a verdict on a schema for this subject depends on, but its references. */
uint64_t registry_revision(const struct registry *r, const char *subject);
/* What counts for a subject: its own rule, that of its context, the one for all, or the default. */
struct registry_rules registry_rules_of(const struct registry *r, const char *subject);
bool registry_rules_are_set(const struct registry_rules *rules);
bool registry_use_is_deleted(const struct registry_use *use);
/* Whether references keep @deletion from deleting @version, one of the versions that it names. */
bool registry_is_referenced(const struct registry *r, const Cairn__Command__DeleteSchema *deletion, uint32_t version,
                            uint32_t cluster_version);

/* ---- snapshots -------------------------------------------------------------------------------------------------- */

/* Encode the next item; *done if there is none. Errors: ERR_NOMEM. */
int registry_encode(const struct registry *r, struct snapshot *s, bool *done) MUST_USE;
/* A SchemaContent message. The caller frees out->data. Errors: ERR_NOMEM. */
int registry_pack_content(const struct registry_schema *schema, ProtobufCBinaryData *out) MUST_USE;
/* Errors: ERR_MALFORMED, ERR_NOMEM. */
int registry_restore(struct registry *r, const Cairn__State__MetadataItem *item) MUST_USE;

/* For registry_apply.c and registry_snapshot.c. Errors: ERR_NOMEM; nothing was added. */
int registry_add_schema(struct registry *r, uint32_t id, const Cairn__Command__SchemaContent *content,
                        struct registry_schema **out) MUST_USE;
void registry_remove_schema(struct registry *r, struct registry_schema *s);
int registry_add_subject(struct registry *r, const char *name, struct registry_subject **out) MUST_USE;
void registry_remove_subject(struct registry *r, struct registry_subject *s);
int registry_add_version(struct registry *r, struct registry_subject *s, uint32_t version,
                         struct registry_schema *schema) MUST_USE;
/* Undo registry_add_version() for @v, which the caller then takes out of its subject. */
void registry_release_version(struct registry *r, const struct registry_version *v);
bool registry_content_fits(const Cairn__Command__SchemaContent *content);

#endif
