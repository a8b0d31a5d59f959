/* Registers the schemas that a mirror copies, by the same steps as a client's request. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "node/registry/rest.h"
#include "node/service/service_rights.h"

struct importing {
    struct rest_call call;
    struct service_schema_import *import;
};

static void import_served(struct rest_call *call)
{
    struct importing *importing = container_of(call, struct importing, call);
    struct service_schema_import *import = importing->import;
    json_t *answer = call->answer != NULL ? json_loadb(call->answer, call->answer_size, 0, NULL) : NULL;
    const char *message = json_string_value(json_object_get(answer, "message"));
    bool ok = call->status == 200;

    rest_close(call);
    free(importing);
    if (!ok && message == NULL) {
        message = err_text(ERR_NOMEM);
    }
    import->done(import, ok ? NULL : message);
    json_decref(answer);
}

void rest_import(struct service *s, struct service_schema_import *import)
{
    static const struct service_context own = {
        .who = &service_identity_node, .listener = "", .client = "mirror", .address = ""};
    struct importing *importing = calloc(1, sizeof *importing);

    if (importing == NULL) {
        import->done(import, err_text(ERR_NOMEM));
        return;
    }
    importing->import = import;
    importing->call = (struct rest_call){.method = "POST",
                                         .target = import->target,
                                         .body = import->body,
                                         .body_size = strlen(import->body),
                                         .from_mirror = true,
                                         .done = import_served};
    rest_serve(s, &own, &importing->call);
}
