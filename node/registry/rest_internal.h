/* Internals of node/registry, shared by its files. */
#ifndef CAIRN_REST_INTERNAL_H
#define CAIRN_REST_INTERNAL_H

#include "node/registry/rest.h"
#include "node/service/service_audit.h"
#include "node/service/schema_sources.h"
#include "node/service/service_schema.h"
#include "proto/record/codec.h"
#include "proto/schema/json_printer.h"
#include "proto/schema/schema.h"

#define REST_CONFIRM_MS 5000u
#define REST_PROPOSE_MS 10000u
#define REST_ATTEMPTS_MAX 20u             /* of a change, if others change the same subject at the same time */
#define REST_RULE_MAX_BYTES 4096u         /* of a body that sets a level or a mode */
#define REST_LIST_MAX 1000u               /* schemas in one answer, if the client asks for no other number */
#define REST_LIST_MAX_BYTES (4u << 20)    /* of their texts */
#define REST_INLINE_MAX_BYTES (16u << 10) /* more text than this is written by a worker */

/* Confluent's error codes. The first three digits are the HTTP status. */
enum rest_code {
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
    REST_INCOMPATIBLE = 40901,
    REST_INVALID_SCHEMA = 42201,
    REST_INVALID_VERSION = 42202,
    REST_INVALID_LEVEL = 42203,
    REST_INVALID_MODE = 42204,
    REST_NOT_PERMITTED = 42205,
    REST_REFERENCED = 42206,
    REST_INVALID_SUBJECT = 42208,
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

struct rest_query {
    bool normalize;
    bool deleted;
    bool permanent;
    bool default_to_global;
    bool latest_only;
    bool serialized;    /* texts in their other form, if they have one */
    bool no_texts;      /* not in Confluent's API: a list without the schemas themselves */
    const char *prefix; /* of subjects; "": all */
    uint32_t offset;
    uint32_t limit;
};

/* A schema in an answer. */
struct rest_item {
    const struct registry_schema *schema; /* acquired */
    char *subject;                        /* NULL: not in the answer */
    uint32_t version;
    bool deleted;
};

enum rest_shape { REST_BY_ID, REST_VERSION, REST_LIST, REST_TEXT };

struct rest {
    struct rest_call *call;
    struct service *service;
    struct service_context ctx;
    struct service_schema schema;
    const struct rest_route *route;
    char *words; /* the unescaped parts and parameters */
    const char *args[2];
    struct rest_query query;
    unsigned attempts;
    bool confirmed; /* the state is current */
    struct json_printer out;
    bool writing; /* @out is open */
    struct rest_item *items;
    uint32_t n_items;
    enum rest_shape shape;
    uint32_t value;                  /* of the rule that is changed */
    struct rest_post *post;          /* NULL: the request brings no schema */
    void (*changed)(struct rest *r); /* answers a change that is committed */
    void (*worked)(struct rest *r);
};

/* ---- the life of a request (rest.c) ------------------------------------------------------------------------------ */

/* The stream for the answer. */
FILE *rest_write(struct rest *r);
void rest_finish(struct rest *r); /* with status 200 */
/* Answer with an error. If something is missing, this node's state is confirmed first, and the request runs again. */
void rest_fail(struct rest *r, unsigned code, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* Whether the client has this right on @subject (NULL: on the cluster). If not, the request has been answered. */
bool rest_authorize(struct rest *r, enum acl_operation operation, const char *subject);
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

/* Set the route, the arguments and the query. Returns 0, or ERR_NOT_FOUND, ERR_NOMEM. */
int rest_parse_target(struct rest *r) MUST_USE;

/* ---- what handlers share ------------------------------------------------------------------------------------------
 */

/* Read a version: a number, "latest" or "-1", for which *version becomes 0. False: the request has been answered. */
bool rest_version_number(struct rest *r, const char *word, uint32_t *version);
/* Errors: ERR_NOMEM. */
int rest_add_item(struct rest *r, const struct registry_schema *schema, const char *subject, uint32_t version) MUST_USE;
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
void rest_get_contexts(struct rest *r);
void rest_get_cluster_id(struct rest *r);
void rest_get_program_version(struct rest *r);
void rest_get_level(struct rest *r);
void rest_put_level(struct rest *r);
void rest_delete_level(struct rest *r);
void rest_get_mode(struct rest *r);
void rest_put_mode(struct rest *r);
void rest_delete_mode(struct rest *r);
void rest_delete_versions(struct rest *r);
void rest_register(struct rest *r);
void rest_find(struct rest *r);
void rest_check(struct rest *r);

#endif
