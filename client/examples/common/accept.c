#include "client/examples/common/accept.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/examples/common/program.h"

struct waiting {
    struct request *request;
    json_t *answer;
};

void accept_init(void)
{
    writer_open((const char *[]){"delivery_timeout_ms", "3000", "max_block_ms", "500", NULL});
}

bool accept_id(struct request *request, const char *prefix, const char *scope, char id[ACCEPT_ID_SIZE])
{
    const char *key = http_header(request, "Idempotency-Key");
    char hex[DIGEST_SIZE];

    if (!is_name(key)) {
        http_error(request, 400, "send a header Idempotency-Key of 1 to 80 letters, digits or _-.:");
        return false;
    }
    digest(scope, key, hex);
    snprintf(id, ACCEPT_ID_SIZE, "%s_%.24s", prefix, hex);
    return true;
}

static void on_written(void *arg, int code)
{
    struct waiting *w = arg;

    if (code != 0) {
        /* Never say "failed". This record, or one of an earlier attempt, may be in the log. */
        say("%s: %s", text_of(w->answer, "id"), cairn_error_text(code));
        json_object_set_new(w->answer, "error", json_string("the outcome is not known: repeat with the same key"));
    }
    http_answer(w->request, code == 0 ? 202 : 503, w->answer);
    free(w);
}

void accept_event(struct request *request, struct draft draft)
{
    struct trace trace = trace_from(http_header(request, "traceparent"), http_header(request, "tracestate"));
    struct waiting *w = must(malloc(sizeof *w));

    *w = (struct waiting){request, json_pack("{ss}", "id", draft.correlation_id)};
    draft.cause = &trace;
    draft.written = on_written;
    draft.arg = w;
    publish(&draft);
}
