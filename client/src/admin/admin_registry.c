#include <stdlib.h>
#include <string.h>

#include "client/src/admin_call.h"
#include "proto/native/native.pb-c.h"

static struct cairn_registry_answer *answer_build(const Cairn__Native__RegistryResponse *in)
{
    struct cairn_registry_answer *out = malloc(sizeof *out + in->body.len + 1);
    char *body;
    if (out == NULL) {
        return NULL;
    }
    body = (char *)(out + 1);
    memcpy(body, in->body.data, in->body.len);
    body[in->body.len] = '\0';
    *out = (struct cairn_registry_answer){.status = in->status, .body = body, .body_size = in->body.len};
    return out;
}

int cairn_admin_registry(struct cairn_client *client, const char *method, const char *target, const char *body,
                         uint32_t timeout_ms, struct cairn_registry_answer **answer, struct cairn_error *error)
{
    Cairn__Native__RegistryRequest m = CAIRN__NATIVE__REGISTRY_REQUEST__INIT;
    Cairn__Native__RegistryResponse *in;
    int rv = ARGUMENTS("schema registry", error, {"method", method}, {"target", target}, {"answer", answer});

    if (rv != 0) {
        return rv;
    }
    m.method = admin_borrow(method);
    m.target = admin_borrow(target);
    m.body = (ProtobufCBinaryData){body == NULL ? 0 : strlen(body), (uint8_t *)admin_borrow(body)};
    rv = admin_ask(client, &m, timeout_ms, "schema registry", &in, error);
    if (rv != 0) {
        return rv;
    }
    *answer = answer_build(in);
    cairn__native__registry_response__free_unpacked(in, NULL);
    return *answer != NULL ? 0 : error_set(error, ERR_NOMEM, "schema registry: out of memory");
}

void cairn_registry_answer_free(struct cairn_registry_answer *answer)
{
    free(answer);
}
