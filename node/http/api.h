/* /api/v1: a request becomes native calls to one node or to several, and their answers become JSON.
 *
 * JSON is read and written on the library's thread, so a large answer never keeps the hub. Only api_run() is for the
 * hub. A call belongs to one thread at a time. */
#ifndef CAIRN_HTTP_API_H
#define CAIRN_HTTP_API_H

#include "node/service/service.h"

#define API_PREFIX "/api/v1/"
#define API_REGISTRY_PREFIX API_PREFIX "registry"
#define API_BODY_MAX_BYTES (1u << 20)

struct api_call;
struct service_session;

struct api_answer {
    unsigned status;
    const char *type;
    char *text; /* the caller frees it. NULL: out of memory */
    size_t size;
    int64_t total; /* items on all pages; -1: it is no page */
    bool more;     /* run the call again for the next lines */
    char *warnings; /* of a search that has ended, as a JSON array in ASCII; or NULL. The caller frees it */
};

/* Whether the request is a step of signing in, and small enough to be read for anybody. */
bool api_needs_no_login(const char *method, const char *target, size_t body_size);
/* @target begins with API_PREFIX. A wrong request shows in the answer. NULL: out of memory. */
struct api_call *api_new(const char *method, const char *target, const char *body, size_t size) MUST_USE;
void api_free(struct api_call *c); /* NULL is allowed */
/* Borrows @ctx and @session until @done, which runs once, perhaps inside the call. @session is the one that the client
 * has presented, or has no token. */
void api_run(struct api_call *c, struct service *s, const struct service_context *ctx,
             const struct service_session *session, void (*done)(void *data), void *data);
struct api_answer api_answer(struct api_call *c);
/* {"error": NAME, "text": @text} */
struct api_answer api_refusal(int error, const char *text);

#endif
