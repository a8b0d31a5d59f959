#include "node/service/admin/service_recover.h"

#include "node/service/service_internal.h"

void service_recover(struct service *s, const struct service_context *ctx, struct control_recover *r)
{
    service_enter(ctx);
    r->user = ctx->who->principal;
    r->address = ctx->address;
    control_recover(service_control(s), r);
}
