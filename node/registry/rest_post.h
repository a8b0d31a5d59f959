/* A schema that a client has sent: what the request says, what it is judged with, and the verdict. */
#ifndef CAIRN_REST_POST_H
#define CAIRN_REST_POST_H

#include "node/registry/rest_internal.h"

/* A version that the schema must fit. */
struct rest_old {
    const struct registry_schema *schema; /* acquired */
    uint32_t version;
    struct schema_sources sources;
};

struct rest_reference {
    const char *name;
    const char *subject_sent;
    char *subject;    /* with its context */
    uint32_t version; /* 0: the latest */
};

/* Three forms of the text and the references, each with the extras that were sent and with inherited ones. */
#define REST_LOOKUPS_MAX 12

struct rest_post {
    /* the request, read by a worker */
    json_t *body;
    const char *text;
    size_t text_size;
    uint32_t format;
    uint32_t id; /* of an import; 0: none */
    uint32_t version;
    char *extras; /* "metadata" and "ruleSet" as one object; "": none */
    struct rest_reference *references;
    uint32_t n_references;
    /* gathered on the hub */
    struct schema_sources sources;
    struct rest_old *olds;
    uint32_t n_olds;
    const struct registry_schema *latest; /* acquired: whose extras are inherited; NULL: nobody's */
    uint32_t version_next;
    uint32_t level;
    bool normalize;
    uint64_t revision; /* of the subject at that time */
    uint32_t id_guessed; /* for the mutant SCHEMA_ID_GUESSED */
    /* the verdict, by a worker */
    unsigned code; /* enum rest_code; 0: the schema is valid */
    char errmsg[ERRMSG_SIZE];
    bool loose;    /* only older registries take it as a new schema; @errmsg says why */
    uint8_t identity[SHA256_SIZE];
    uint8_t lookups[REST_LOOKUPS_MAX][SHA256_SIZE]; /* the identities under which it may be registered already */
    uint32_t n_lookups;
    uint8_t old_lookups[REST_LOOKUPS_MAX][SHA256_SIZE]; /* the same without json_name, as up to release 0.3.0 */
    uint32_t n_old_lookups;
    char *extras_inherited; /* instead of @extras; NULL: nothing was inherited or renumbered */
    uint32_t printed_size; /* bytes of the schema's text */
    uint8_t *packed;       /* the text as the registry keeps it */
    size_t packed_size;
    struct schema_problems problems;
    uint32_t problem_version; /* which version it does not fit */
};

/* Workers. The results are in r->post. */
void rest_decode(struct service_schema *c);
void rest_judge(struct service_schema *c);

/* False: the request's "metadata" or "ruleSet" is malformed, and the request has been answered. */
bool rest_check_contract(struct rest *r);

#endif
