/* Internals of node/registry, shared by its files. */
#ifndef CAIRN_REST_INTERNAL_H
#define CAIRN_REST_INTERNAL_H

#include "node/registry/rest.h"
#include "node/service/service_audit.h"
#include "node/service/schema/schema_sources.h"
#include "node/service/schema/service_schema.h"
#include "proto/record/codec.h"
#include "proto/schema/json_printer.h"
#include "proto/schema/schema.h"

#define REST_CONFIRM_MS 5000u
#define REST_PROPOSE_MS 10000u
#define REST_ATTEMPTS_MAX 20u             /* of a change, if others change the same subject at the same time */
#define REST_RULE_MAX_BYTES 4096u         /* of a body that sets a level or a mode */
#define REST_LIST_MAX 1000u               /* schemas in one answer, if the client asks for no other number */
#define REST_LIST_MAX_BYTES (32u << 20)   /* of their texts */
#define REST_NO_LIMIT UINT32_MAX
#define REST_INLINE_MAX_BYTES (16u << 10) /* more text than this is written by a worker */

/* Confluent's error codes. The first three digits are the HTTP status. */
enum rest_code {
    REST_BAD_PARAMETER = 400,
    REST_FORBIDDEN = 40301,
    REST_NO_ROUTE = 404,
    REST_NO_SUBJECT = 40401,
    REST_NO_VERSION = 40402,
    REST_NO_SCHEMA = 40403,
    REST_SUBJECT_DELETED = 40404,
    REST_SUBJECT_NOT_DELETED = 40405,
    REST_VERSION_DELETED = 40406,
    REST_VERSION_NOT_DELETED = 40407,
    REST_NO_LEVEL = 40408,
    REST_NO_MODE = 40409,
    REST_NO_KEY = 40470,
    REST_INCOMPATIBLE = 40901,
    REST_KEY_EXISTS = 40971,
    REST_TOO_MANY_KEYS = 40972,
    REST_INVALID_SCHEMA = 42201,
    REST_INVALID_VERSION = 42202,
    REST_INVALID_LEVEL = 42203,
    REST_INVALID_MODE = 42204,
    REST_NOT_PERMITTED = 42205,
    REST_REFERENCED = 42206,
    REST_INVALID_SUBJECT = 42208,
    REST_INVALID_RULE_SET = 42210,
    REST_CONTEXT_NOT_EMPTY = 42211,
    REST_INVALID_KEY = 42271,
    REST_TOO_LARGE = 413,
    REST_INVALID_BODY = 42200,
    REST_TOO_MANY = 42901,
    REST_STORE = 50001,
    REST_UNAVAILABLE = 50301
};

struct rest_route {
    const char *method;
    const char *path; /* ':' stands for any one part */
    void (*run)(struct rest *r);
    bool from_memory; /* what it answers never changes, so this node's own state will do */
    /* What the client needs on the subject in the address, or on the cluster if there is none. With ACL_NOTHING, the
     * handler leaves out what the client may not see. */
    enum acl_operation operation;
};

enum rest_format {
    REST_FORMAT_DEFAULT,
    REST_FORMAT_SERIALIZED, /* Protobuf as a file descriptor in base64 */
    REST_FORMAT_RESOLVED    /* Avro with the types of its references inline */
};

struct rest_query {
    bool normalize;
    bool deleted;
    bool deleted_only;
    bool deleted_as_negative;
    bool permanent;
    bool default_to_global;
    bool latest_only;
    bool fetch_max_id;
    bool force;
    bool verbose;
    bool texts; /* not in Confluent's API. False: a list without the schemas themselves */
    /* Neither are these, which cairn apply sends. They default to true. */
    bool names_only; /* false: list all subjects, also those without versions, each with its own settings */
    bool lenient;    /* false: a lookup refuses the "metadata" and "ruleSet" that a registration would */
    bool check_compatibility; /* false: a new version is registered as under the level NONE */
    enum rest_format format;
    const char *prefix;  /* of subjects; "": all */
    const char *subject; /* whose context an id belongs to */
    const char *context_prefix;
    const char *algorithm; /* of a DEK; NULL: the default */
    const char *topic;     /* for rest_check_rules(), as is @is_key; NULL: none */
    bool is_key;
    json_t *keys; /* of metadata properties; NULL: none */
    json_t *values;
    uint32_t offset;
    uint32_t limit;
};

/* A schema in an answer. */
struct rest_item {
    const struct registry_schema *schema; /* acquired */
    char *subject;                        /* NULL: not in the answer */
    uint32_t version;
    bool deleted;
    struct schema_sources sources; /* only for REST_FORMAT_RESOLVED */
};

enum rest_shape { REST_BY_ID, REST_VERSION, REST_REGISTERED, REST_LIST, REST_TEXT };

struct rest {
    struct rest_call *call;
    struct service *service;
    struct service_context ctx;
    struct service_schema schema;
    const struct rest_route *route;
    char *words; /* the unescaped parts and parameters */
    char *subject; /* with their context: args[0], query.subject and query.prefix */
    char *query_subject;
    char *query_prefix;
    const char *args[2];
    const char *kek; /* the part of the address after "keks", which is not in @args; NULL: none */
    struct rest_query query;
    unsigned attempts;
    bool confirmed; /* the state is current */
    struct json_printer out;
    bool writing; /* @out is open */
    struct rest_item *items;
    uint32_t n_items;
    enum rest_shape shape;
    uint64_t n_listed;               /* items of a list so far, also those that are not on the page */
    uint32_t max_id;                 /* 0: not in the answer */
    struct rest_post *post;          /* NULL: the request brings no schema */
    json_t *key_body;                /* these two: NULL unless the request brings a key */
    struct parsed_key *key;
    bool imports_key;
    void (*changed)(struct rest *r); /* answers a change that is committed */
    void (*worked)(struct rest *r);
    int work_error; /* of rest_encode()'s worker */
    char work_errmsg[ERRMSG_SIZE];
    char *record_names;
};

/* ---- the life of a request (rest.c) ------------------------------------------------------------------------------ */

/* The stream for the answer. */
FILE *rest_write(struct rest *r);
void rest_print_message(struct rest *r, char *text); /* as a JSON string; replaces in @text what cannot be printed */
/* Forget what was written, for instance by an earlier attempt. */
void rest_discard_output(struct rest *r);
void rest_finish(struct rest *r); /* with status 200 */
void rest_finish_empty(struct rest *r); /* with status 204 */
/* Answer with an error. If something is missing, this node's state is confirmed first, and the request runs again. */
void rest_fail(struct rest *r, unsigned code, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* Whether the client has this right on @subject (NULL: on the cluster). If not, the request has been answered. */
bool rest_authorize(struct rest *r, enum acl_operation operation, const char *subject);
/* The same question for an item of a list, which is left out without an answer. */
bool rest_may(const struct rest *r, enum acl_operation operation, const struct registry_subject *s);
/* NULL: out of memory, and the request has been answered. */
void *rest_calloc(struct rest *r, size_t n, size_t size);
/* Have @command committed, then call @changed. If another request was faster, the whole request runs again. */
void rest_change(struct rest *r, Cairn__Command__MetadataCommand *command, void (*changed)(struct rest *r));
/* Run @work on a worker, then @worked on the hub. */
void rest_work(struct rest *r, void (*work)(struct service_schema *c), void (*worked)(struct rest *r));

static inline struct rest *rest_of(struct service_schema *c)
{
    return container_of(c, struct rest, schema);
}

/* ---- routes (rest_routes.c) ---------------------------------------------------------------------------------------
 */

/* Set the route, the arguments and the query. False: the request has been answered. */
bool rest_parse_target(struct rest *r) MUST_USE;

/* ---- parameters and paging (rest_query.c) ----------------------------------------------------------------------- */

/* In place. False: an escape is wrong, or stands for a NUL. */
bool rest_unescape(char *text, bool plus_is_blank);
/* False: the request has been answered. */
bool rest_parse_query(struct rest *r, char *query) MUST_USE;
/* Count another item of a list. Returns whether it is on the page that "offset" and "limit" ask for. */
bool rest_page_next(struct rest *r);
/* Answer with a JSON array. If rest_list_next() is true, the caller writes the item. */
void rest_list_begin(struct rest *r);
bool rest_list_next(struct rest *r);
void rest_list_end(struct rest *r);

/* ---- subjects and contexts (rest_names.c) ----------------------------------------------------------------------- */

/* The caller frees what these four return. NULL: out of memory. @context is ":.NAME:", or "" if the path has none. */
char *rest_context_prefix(char *word); /* ":.NAME:" for the word after "/contexts/", which it may cut */
char *rest_qualify(const struct registry *all, const char *context, const char *name);
char *rest_qualify_prefix(const char *context, const char *prefix); /* for rest_has_prefix() */
/* A reference without a context means that of @parent, or the default one if only that has such a subject. */
char *rest_qualify_reference(const struct registry *all, const char *parent, const char *name);
/* ":*:" in @prefix stands for every context, and ":.:" for the default one. */
bool rest_has_prefix(const char *subject, const char *prefix);
int rest_compare_contexts(const char *a, const char *b); /* of two subjects; the default context comes first */
const char *rest_context_name(const char *subject, char name[REGISTRY_SUBJECT_MAX]); /* ".NAME", or "." */
/* Whether the subject in the address may get versions, or rules. If not, the request has been answered. */
bool rest_check_name(struct rest *r, bool for_rules);

/* ---- what handlers share ------------------------------------------------------------------------------------------
 */

/* Read a version: a number, "latest" or "-1", for which *version becomes 0. False: the request has been answered. */
bool rest_version_number(struct rest *r, const char *word, uint32_t *version);
/* The version in the address. NULL: the request has been answered. */
const struct registry_version *rest_find_version(struct rest *r);
/* Whether a list shows this version, given the client's rights and "deleted". */
bool rest_may_see(const struct rest *r, const struct registry_use *use, enum acl_operation operation);
/* Whether the mode of the subject in the address allows changes. If not, the request has been answered. */
bool rest_check_writable(struct rest *r);
/* Have @rules committed for the subject in the address. */
void rest_change_rules(struct rest *r, Cairn__Command__SetSchemaRules *rules, void (*changed)(struct rest *r));
/* Whether a member of a request's body is null, false or empty, and so asks for nothing. */
bool rest_is_unset(const json_t *value);
/* One entry of /subjects?namesOnly=false. */
void rest_print_subject(struct rest *r, const struct registry_subject *s);
/* Add @v of @subject to r->items. False: the request has been answered. */
bool rest_add_version(struct rest *r, const char *subject, const struct registry_version *v) MUST_USE;
void rest_item_clear(struct rest_item *item);
/* Answer with one schema, or with one version of the subject in the address. */
void rest_print_schema(struct rest *r, const struct registry_schema *schema, enum rest_shape shape);
void rest_print_version(struct rest *r, const struct registry_version *v, enum rest_shape shape);
/* Answer with r->items in @shape. */
void rest_print_items(struct rest *r, enum rest_shape shape);
void rest_print_guid(FILE *f, const struct registry_schema *s);
void rest_post_free(struct rest *r);

/* ---- handlers -----------------------------------------------------------------------------------------------------
 */

void rest_get_root(struct rest *r);
void rest_get_subjects(struct rest *r);
void rest_get_versions(struct rest *r);
void rest_get_version(struct rest *r);
void rest_get_version_text(struct rest *r);
void rest_get_referrers(struct rest *r);
void rest_get_schemas(struct rest *r);
void rest_get_types(struct rest *r);
void rest_get_schema(struct rest *r);
void rest_get_schema_text(struct rest *r);
void rest_get_schema_subjects(struct rest *r);
void rest_get_schema_versions(struct rest *r);
void rest_get_schema_by_guid(struct rest *r);
void rest_get_ids_of_guid(struct rest *r);
void rest_get_by_metadata(struct rest *r);
void rest_get_contexts(struct rest *r);
void rest_delete_context(struct rest *r);
void rest_get_cluster_id(struct rest *r);
void rest_get_program_version(struct rest *r);
void rest_get_config(struct rest *r);
void rest_get_mode(struct rest *r);
void rest_put_rules(struct rest *r);
void rest_delete_config(struct rest *r);
void rest_delete_mode(struct rest *r);
void rest_delete_versions(struct rest *r);
void rest_register(struct rest *r);
void rest_find(struct rest *r);
void rest_check(struct rest *r);
void rest_encode(struct rest *r);
void rest_check_rules(struct rest *r);
void rest_get_keks(struct rest *r);
void rest_get_kek(struct rest *r);
void rest_get_dek_subjects(struct rest *r);
void rest_get_dek_versions(struct rest *r);
void rest_get_dek(struct rest *r);
void rest_register_kek(struct rest *r);
void rest_register_dek(struct rest *r);
void rest_refuse_key_change(struct rest *r);

#endif
