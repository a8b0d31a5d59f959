/* Forwards a call to another node. A client of admin.sock has no credentials for the other nodes' ports, but commands
 * such as "cairn cluster check" and "cairn rebalance" need an answer from each node. */
#include "node/native/native_internal.h"
#include "node/service/console/service_console.h"
#include "node/service/service_view.h"
#include "proto/native/forward.pb-c.h"
#include "proto/native/merge.h"

/* A message type without fields keeps any message as its unknown fields, and packs it again unchanged. */
static const ProtobufCMessageDescriptor *const any_message = &cairn__native__forward_response__descriptor;

struct forward_request {
    struct native_request request;
    struct service_pass pass;
};

static void on_answer(struct service_pass *pass)
{
    struct forward_request *r = container_of(pass, struct forward_request, pass);
    void *answer = pass->answer;

    if (r->request.session->closed) { /* perhaps with the whole node */
        native_request_end(&r->request);
    } else if (pass->error != 0) {
        native_fail(&r->request, pass->error, pass->text);
    } else {
        native_answer(&r->request, 0, answer, NULL);
    }
    message_free(answer);
}

int native_forward(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__ForwardRequest *m = native_message(call);
    struct forward_request *r = native_request_new(session, call, sizeof *r);

    if (r == NULL) {
        return ERR_NOMEM;
    }
    ProtobufCMessage *message = protobuf_c_message_unpack(any_message, NULL, m->message.len, m->message.data);
    if (message == NULL || m->call > UINT16_MAX || (call_row((uint16_t)m->call)->flags & CALL_FLAG_FORWARDED) == 0) {
        native_fail(&r->request, ERR_INVALID, "forward: this call cannot be forwarded, or its request is malformed");
    } else {
        r->request.long_answer = true;
        r->pass.node = m->node != 0 ? m->node : service_self(session->service);
        r->pass.call = (uint16_t)m->call;
        r->pass.kind = any_message;
        r->pass.done = on_answer;
        service_pass(session->service, &r->request.ctx, &r->pass, message);
    }
    message_free(message);
    return 0;
}
