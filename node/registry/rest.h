/* The schema registry's REST API, as Confluent's clients speak it. The HTTP door passes requests on as they came, and
 * the native door does so for the cairn command: one call in, one answer out.
 *
 * Hub thread. */
#ifndef CAIRN_REST_H
#define CAIRN_REST_H

#include "node/service/schema/service_schema.h"

#define REST_TARGET_MAX_BYTES 8192u
/* A schema of 1 MiB, with the escapes that JSON needs. */
#define REST_BODY_MAX_BYTES (4u << 20)

struct rest;

/* The caller owns it until rest_close(). */
struct rest_call {
    /* in: borrowed until @done */
    const char *method; /* "GET" */
    const char *target; /* "/subjects/a%2Fb/versions?normalize=true", not unescaped */
    const char *body;
    size_t body_size;
    bool force_rules; /* changes of levels and modes have force=true unless they say otherwise */
    bool from_mirror; /* see rest_import() */
    bool for_clear_text; /* a new version is refused if it would inherit a rule that changes records */
    bool dry_run;        /* a new version is only checked, and gets the id 0 */
    /* Runs once, perhaps inside rest_serve(). */
    void (*done)(struct rest_call *call);
    /* out */
    unsigned status; /* of HTTP */
    char *answer;    /* JSON; NULL: out of memory. free() it, or leave it to rest_close() */
    size_t answer_size;
    struct rest *rest; /* private */
};

void rest_serve(struct service *s, const struct service_context *ctx, struct rest_call *call);
/* Free what the call holds. Only after @done, or when the node is gone (simulation). */
void rest_close(struct rest_call *call);

service_schema_importer rest_import;

#endif
