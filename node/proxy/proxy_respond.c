/* Writes a request's response: its error, a description, or the result of each record. */
#include <stdio_ext.h>
#include <stdlib.h>
#include <string.h>

#include "node/proxy/proxy_internal.h"
#include "node/service/service_view.h"
#include "proto/base/utf8.h"
#include "proto/schema/iso_time.h"

/* The codes of a record in v2. */
#define V2_NOT_RETRIABLE 1
#define V2_RETRIABLE 2

/* A message may quote bytes that are not UTF-8, or be cut within a character. */
void proxy_print_text(struct json_printer *out, const char *text)
{
    if (text == NULL) {
        (void)fputs("null", out->f);
        return;
    }
    bool valid = utf8_is_valid((const uint8_t *)text, strlen(text));
    (void)fputc('"', out->f);
    for (const uint8_t *c = (const uint8_t *)text; *c != '\0'; c++) {
        if (*c < ' ') {
            (void)fprintf(out->f, "\\u%04x", *c);
            continue;
        }
        if (*c == '"' || *c == '\\') {
            (void)fputc('\\', out->f);
        }
        (void)fputc(*c < 0x80 || valid ? *c : '?', out->f);
    }
    (void)fputc('"', out->f);
}

static void print_error(struct json_printer *out, unsigned code, const char *text)
{
    (void)fprintf(out->f, "\"error_code\":%u,\"message\":", code);
    proxy_print_text(out, text);
}

char *proxy_error(unsigned code, const char *text)
{
    struct json_printer out;
    char *json = NULL;
    size_t size = 0;

    if (json_printer_open(&out, false) != 0) {
        return NULL;
    }
    (void)fputc('{', out.f);
    print_error(&out, code, text);
    (void)fputs("}\r\n", out.f);
    return json_printer_close(&out, &json, &size) == 0 ? json : NULL;
}

static bool is_retriable(const struct proxy_record *r)
{
    return r->error == PROXY_RETRIABLE || r->error == PROXY_THROTTLED;
}

/* Webhooks and scripts look only at the status. So it is not 200 if no record is known to be stored, and trying again
 * may help. Returns the record that says why, or NULL. */
static const struct proxy_record *cause_to_retry(const struct proxy *p)
{
    const struct proxy_record *cause = NULL;

    for (uint32_t i = 0; i < p->n_records; i++) {
        const struct proxy_record *r = &p->records[i];

        if (r->error == 0) {
            return NULL;
        }
        if (is_retriable(r) && (cause == NULL || cause->error == PROXY_THROTTLED)) {
            cause = r;
        }
    }
    return cause;
}

/* Faster than printf(), which would take as long as parsing the record. */
static char *put_number(char *out, uint64_t number)
{
    char *end = out + 1;

    for (uint64_t rest = number; rest >= 10; rest /= 10) {
        end++;
    }
    for (char *at = end; at > out; number /= 10) {
        *--at = (char)('0' + number % 10);
    }
    return end;
}

static void flush(struct json_printer *out, const char *begin, const char *end)
{
    (void)fwrite(begin, 1, (size_t)(end - begin), out->f);
}

static void print_warning(struct json_printer *out, const struct proxy_record *r)
{
    for (const struct proxy_data *d = &r->data[PROXY_KEY]; d <= &r->data[PROXY_VALUE]; d++) {
        if (d->schema != NULL && d->schema->warning != NULL) {
            (void)fputs(",\"warning\":", out->f);
            proxy_print_text(out, d->schema->warning);
            return;
        }
    }
}

/* ---- v2 ---- */

static void print_offset(struct json_printer *out, const struct proxy_record *r)
{
    char text[128];

    if (r->error != 0) {
        (void)fprintf(out->f, "{\"partition\":null,\"offset\":null,\"error_code\":%d,\"error\":",
                      is_retriable(r) ? V2_RETRIABLE : V2_NOT_RETRIABLE);
        proxy_print_text(out, r->text);
        (void)fputc('}', out->f);
        return;
    }
    char *at = put_number(stpcpy(text, "{\"partition\":"), (uint64_t)r->partition);
    at = put_number(stpcpy(at, ",\"offset\":"), (uint64_t)r->offset);
    at = stpcpy(at, ",\"error_code\":null,\"error\":null}");
    flush(out, text, at);
}

static void print_v2(const struct proxy *p, struct json_printer *out, const struct proxy_record *cause)
{
    (void)fputs("{\"offsets\":", out->f);
    for (uint32_t i = 0; i < p->n_records; i++) {
        (void)fputc(i > 0 ? ',' : '[', out->f);
        print_offset(out, &p->records[i]);
    }
    (void)fputc(']', out->f);
    for (enum proxy_part part = PROXY_KEY; part <= PROXY_VALUE; part++) {
        const struct proxy_schema *schema = p->records[0].data[part].schema;

        (void)fputs(part == PROXY_KEY ? ",\"key_schema_id\":" : ",\"value_schema_id\":", out->f);
        if (schema != NULL && schema->id != 0) {
            (void)fprintf(out->f, "%u", schema->id);
        } else {
            (void)fputs("null", out->f);
        }
    }
    print_warning(out, &p->records[0]);
    if (cause != NULL) {
        (void)fputc(',', out->f);
        print_error(out, cause->error, cause->text);
    }
    (void)fputs("}\r\n", out->f);
}

/* ---- v3 ---- */

/* What the reports of a request have in common is written only once. */
struct reports {
    char text[ISO_TIME_SIZE + METADATA_NAME_MAX + 512];
    char *common_end; /* of the beginning of @text, which all records share */
    int64_t timestamp_ms;
    char timestamp[ISO_TIME_SIZE];
};

static void print_data(struct json_printer *out, const char *name, const struct proxy_data *d)
{
    char text[128];

    if (d->schema == NULL && d->format == PROXY_UNTYPED) {
        return;
    }
    char *at = stpcpy(stpcpy(text, name), "{\"type\":\"");
    at = stpcpy(at, proxy_format_names[d->schema != NULL ? d->schema->stored->format : (uint32_t)d->format]);
    at = put_number(stpcpy(at, "\",\"size\":"), d->bytes.size);
    flush(out, text, d->schema != NULL ? at : stpcpy(at, "}"));
    if (d->schema != NULL) {
        (void)fputs(",\"subject\":", out->f);
        proxy_print_text(out, d->schema->subject);
        (void)fprintf(out->f, ",\"schema_id\":%u,\"schema_version\":%u}", d->schema->id, d->schema->version);
    }
}

static void print_report(const struct proxy *p, struct json_printer *out, struct reports *all,
                         const struct proxy_record *r)
{
    char *at = put_number(all->common_end, (uint64_t)r->partition);

    at = put_number(stpcpy(at, ",\"offset\":"), (uint64_t)r->offset);
    if (r->timestamp_ms != all->timestamp_ms) {
        int64_t ms = (r->timestamp_ms % 1000 + 1000) % 1000; /* also before 1970 */
        struct iso_time time = {ISO_DATE | ISO_TIME | ISO_ZONE, r->timestamp_ms / 1000 - (r->timestamp_ms % 1000 < 0),
                                (uint32_t)ms * 1000000};

        all->timestamp_ms =
            iso_time_format(time, time.nanos != 0 ? 3 : 0, all->timestamp) ? r->timestamp_ms : PROXY_NO_TIME;
    }
    if (!p->append_time && all->timestamp_ms != PROXY_NO_TIME) {
        at = stpcpy(stpcpy(stpcpy(at, ",\"timestamp\":\""), all->timestamp), "\"");
    }
    flush(out, all->text, at);
    print_data(out, ",\"key\":", &r->data[PROXY_KEY]);
    print_data(out, ",\"value\":", &r->data[PROXY_VALUE]);
    print_warning(out, r);
}

static void print_v3(const struct proxy *p, struct json_printer *out)
{
    struct reports all = {.timestamp_ms = PROXY_NO_TIME};

    all.common_end =
        all.text +
        snprintf(all.text, sizeof all.text,
                 "{\"error_code\":200,\"cluster_id\":\"%s\",\"topic_name\":\"%s\",\"partition_id\":", p->cluster,
                 p->topic);
    for (uint32_t i = 0; i < p->n_records; i++) {
        const struct proxy_record *r = &p->records[i];

        if (r->error != 0) {
            (void)fputc('{', out->f);
            print_error(out, r->error, r->text);
        } else {
            print_report(p, out, &all, r);
        }
        (void)fputs("}\r\n", out->f);
    }
}

/* Returns the error code that decides the status, or 0. */
static unsigned print_response(struct proxy *p, struct json_printer *out)
{
    const struct proxy_record *cause = p->in_stream ? NULL : cause_to_retry(p);

    if (p->route->describe != NULL) {
        p->route->describe(p, out, metadata_fsm_topic_named(service_metadata(p->task->service), p->topic));
        (void)fputc('\n', out->f);
    } else if (p->v3) {
        print_v3(p, out);
    } else {
        print_v2(p, out, cause);
    }
    return cause != NULL ? cause->error : 0;
}

void proxy_respond(struct proxy *p)
{
    struct proxy_call *call = p->call;
    struct json_printer out;
    unsigned code = 0;

    call->answer = NULL;
    if (p->error == 0 && json_printer_open(&out, false) == 0) {
        __fsetlocking(out.f, FSETLOCKING_BYCALLER);
        code = print_response(p, &out);
        if (json_printer_close(&out, &call->answer, &call->answer_size) != 0) {
            call->answer = NULL;
        }
    }
    if (p->error != 0) {
        free(call->answer);
        code = p->error;
        call->answer = proxy_error(code, p->text);
        call->answer_size = call->answer != NULL ? strlen(call->answer) : 0;
    }
    code = code >= 1000 ? code / 100 : code;
    call->status = code != 0 ? code : 200;
    call->warning = NULL;
    for (uint32_t i = 0; i < p->n_schemas && p->error == 0; i++) {
        if (p->schemas[i]->warning != NULL) {
            call->warning = "A schema has a condition that Cairn cannot run, so it is not checked";
        }
    }
    call->ends_stream = p->error != 0 || p->malformed;
    *call->records_under_way -= p->counted;
    task_finish(p->task);
    call->done(call);
}
