/* The leader lists the letters with whole values and without the key filter, and a worker decodes and selects them.
 * For a redrive or discard, the leader is then asked again, for the stored key of the first selected letter. */
#include "node/service/queue/letters_decode.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/queue/service_queue_internal.h"
#include "node/service/schema/record_decoder.h"
#include "node/service/task/task.h"
#include "proto/native/merge.h"

/* The limits of a letter and of a response, as in node/shard/queue/queue_letters.c. */
#define KEY_MAX_BYTES 1024u
#define VALUE_MAX_BYTES (512u << 10)
#define RESPONSE_BYTES (256u << 10)
#define DECODINGS_MAX 16 /* under way on a node */

typedef Cairn__Native__DeadLetter Letter;

struct decoding {
    const struct service_context *ctx;
    service_letters_cb done;
    void *data;
    Cairn__Native__DeadLettersRequest *request;
    bool changes;
    struct task_op op;
    Cairn__Native__DeadLettersResponse *listed;
    bool *has_foreign_ids; /* for each listed letter: its topic was mirrored without its schemas */
    struct record_decoder decoder;
    Cairn__Native__DeadLettersResponse response; /* borrows from @listed */
    size_t response_bytes;
    size_t seen;                          /* listed letters so far */
    Cairn__Native__DeadLetterCursor next; /* after them */
    char first_undecoded[ERRMSG_SIZE];
    bool change_sent;
};

static bool same_bytes(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

/* ---- on a worker ---- */

static struct record_part part_of(const Letter *l, bool is_key)
{
    ProtobufCBinaryData bytes = is_key ? l->key : l->value;
    const void *data = bytes.len > 0 ? (const void *)bytes.data : "";
    bool is_null = is_key ? bytes.len == 0 : l->value_size < 0;
    struct record_part part = {.is_key = is_key};
    ProtobufCBinaryData header = {0};

    for (size_t i = 0; i < l->n_headers; i++) {
        if (schema_id_is_header(l->headers[i]->name.data, l->headers[i]->name.len, is_key)) {
            header = l->headers[i]->value;
        }
    }
    part.has_schema =
        schema_payload_read(is_null ? NULL : data, bytes.len, header.data, header.len, is_key, &part.payload);
    return part;
}

/* Sets *@json, which the caller frees. It stays empty if there is no schema, or after an error. False: an error. */
static bool decode(struct decoding *d, const Letter *l, const struct record_part *part, ProtobufCBinaryData *json)
{
    bool is_cut = part->is_key ? l->key.len >= KEY_MAX_BYTES : l->value_size > (int32_t)l->value.len;
    char why[ERRMSG_SIZE];
    char *text;
    size_t size;
    int rv;

    if (!part->has_schema) {
        return true;
    }
    if (d->has_foreign_ids[d->seen] && part->payload.id.number != 0) {
        if (!part->payload.may_be_plain && d->response.undecoded == 0) {
            snprintf(d->first_undecoded, sizeof d->first_undecoded,
                     "%u/%" PRId64 ": the mirror of its topic does not copy schemas, so id %u may name another schema "
                     "here. To copy them: cairn mirror alter NAME --registry URL",
                     l->partition, l->offset, part->payload.id.number);
        }
        return part->payload.may_be_plain;
    }
    rv = is_cut ? ERR_TOO_BIG : record_decoder_decode(&d->decoder, part, SCHEMA_VIEW_READABLE, &text, &size);
    if (rv == 0) {
        *json = (ProtobufCBinaryData){size, (uint8_t *)text};
        if (record_decoder_has_guessed(&d->decoder, part, SCHEMA_VIEW_READABLE)) {
            d->response.warning = (char *)(uintptr_t)AVRO_BYTES_WARNING;
        }
    } else if (record_part_failed(part, rv) && d->response.undecoded == 0) {
        schema_id_explain(&part->payload.id, part->is_key, rv, why);
        snprintf(d->first_undecoded, sizeof d->first_undecoded, "%u/%" PRId64 ": %.200s", l->partition, l->offset, why);
    }
    return !record_part_failed(part, rv);
}

static void replace(ProtobufCBinaryData *stored, ProtobufCBinaryData *json, size_t most)
{
    if (json->data != NULL) {
        free(stored->data);
        *stored = *json;
        json->data = NULL;
    }
    if (stored->len > most) {
        stored->len = most;
        while (json->len > 0 && stored->len > 0 && (stored->data[stored->len] & 0xc0) == 0x80) {
            stored->len--; /* not inside a character */
        }
    }
}

/* Give @l the form that the client asked for. False: it could not be decoded. */
static bool present(struct decoding *d, Letter *l, const struct record_part *value, ProtobufCBinaryData *key_json)
{
    uint32_t most = MIN(d->request->max_value_bytes, VALUE_MAX_BYTES);
    ProtobufCBinaryData json = {0};
    bool ok = most == 0 || decode(d, l, value, &json);

    l->value_size = json.data != NULL ? (int32_t)json.len : l->value_size;
    replace(&l->key, key_json, KEY_MAX_BYTES);
    replace(&l->value, &json, most);
    while (most == 0 && l->n_headers > 0) {
        message_free(l->headers[--l->n_headers]);
    }
    return ok;
}

/* False: the response ends before @l. One change takes letters with the same stored key, and all of those. */
static bool select_letter(struct decoding *d, Letter *l, const struct record_part parts[2])
{
    const ProtobufCBinaryData wanted = d->request->key;
    Cairn__Native__DeadLettersResponse *out = &d->response;
    ProtobufCBinaryData key = {0};
    bool ok = decode(d, l, &parts[0], &key);
    bool matches = wanted.len == 0 || same_bytes(l->key, wanted) ||
                   (key.data != NULL && decoded_key_equals((char *)key.data, key.len, wanted.data, wanted.len));
    bool fits = !d->changes || out->n_letters == 0 || matches == same_bytes(l->key, out->letters[0]->key);

    if (matches && !d->changes) {
        ok &= present(d, l, &parts[1], &key);
        d->response_bytes += protobuf_c_message_get_packed_size(&l->base);
    }
    free(key.data);
    if (matches && fits) {
        out->letters[out->n_letters++] = l;
    }
    out->undecoded += !ok && fits;
    return fits;
}

static void select_letters(void *data)
{
    struct decoding *d = data;
    size_t most = d->request->max_letters > 0 ? d->request->max_letters : SIZE_MAX;

    for (; d->seen < d->listed->n_letters && d->response.n_letters < most && d->response_bytes < RESPONSE_BYTES;
         d->seen++) {
        Letter *l = d->listed->letters[d->seen];
        const struct record_part parts[2] = {part_of(l, true), part_of(l, false)};

        if (!record_decoder_is_ready(&d->decoder, parts) || !select_letter(d, l, parts)) {
            return;
        }
    }
}

/* ---- on the hub ---- */

static void respond(struct task *t, int error, const char *text)
{
    struct decoding *d = t->state;

    d->response.schema = true;
    d->response.first_undecoded = d->first_undecoded;
    task_finish(t);
    d->done(d->data, error, text, error == 0 ? &d->response : NULL);
}

static void changed(void *data, int error, const char *text, const Cairn__Native__DeadLettersResponse *response)
{
    struct decoding *d = data;

    if (!task_op_end(&d->op)) {
        return;
    }
    if (error == 0) {
        d->response.letters = response->letters;
        d->response.n_letters = response->n_letters;
        d->response.duplicates = response->duplicates;
        d->response.warning = response->warning[0] != '\0' ? response->warning : d->response.warning;
    }
    /* The leader has stopped early. The cursor of a next partition has no end. */
    if (error == 0 && response->next != NULL && response->next->end_offset > 0) {
        d->next.offset = response->next->offset;
        d->response.next = &d->next;
    }
    respond(d->op.task, error, text);
}

static void send_change(struct task *t)
{
    struct decoding *d = t->state;
    Cairn__Native__DeadLettersRequest m = *d->request;
    Cairn__Native__DeadLetterCursor range = d->next;

    range.offset = d->response.letters[0]->offset;
    range.end_offset = d->response.letters[d->response.n_letters - 1]->offset + 1;
    m.from = &range;
    m.key = d->response.letters[0]->key;
    d->change_sent = true;
    task_op_begin(t, &d->op, NULL);
    service_dead_letters(t->service, d->ctx, &m, changed, d);
}

static void selected(struct task *t, void *data)
{
    struct decoding *d = data;
    const Cairn__Native__DeadLettersResponse *listed = d->listed;

    if (d->decoder.n_wanted > 0) {
        if (record_decoder_load(&d->decoder, t->service, d->ctx, listed->letters[d->seen]->original_topic) != 0) {
            respond(t, ERR_NOMEM, "");
        } else {
            task_on_worker(t, select_letters, selected, d);
        }
        return;
    }
    d->response.next = listed->next;
    d->response.warning = !d->changes && listed->warning[0] != '\0' ? listed->warning : d->response.warning;
    d->response.duplicates = d->request->dry_run && d->request->key.len == 0 ? listed->duplicates : 0;
    if (listed->n_letters > 0) {
        const Letter *last = listed->letters[listed->n_letters - 1];
        bool has_end = listed->next != NULL && listed->next->end_offset > 0;

        d->next.partition = last->partition;
        d->next.end_offset = has_end ? listed->next->end_offset : last->offset + 1;
    }
    if (d->seen < listed->n_letters) {
        d->next.offset = listed->letters[d->seen]->offset;
        d->response.next = &d->next;
    }
    if (d->changes && d->response.n_letters > 0) {
        send_change(t);
    } else {
        respond(t, 0, "");
    }
}

static void was_listed(void *data, int error, const char *text, const Cairn__Native__DeadLettersResponse *response)
{
    struct decoding *d = data;
    struct task *t = d->op.task;

    if (!task_op_end(&d->op)) {
        return;
    }
    if (error != 0) {
        respond(t, error, text);
        return;
    }
    d->listed = task_own(t, message_copy(&response->base), message_free);
    d->response.letters = (Letter **)task_alloc(t, response->n_letters + 1, sizeof(Letter *));
    d->has_foreign_ids = task_alloc(t, response->n_letters + 1, sizeof(bool));
    if (d->listed != NULL && d->response.letters != NULL && d->has_foreign_ids != NULL) {
        for (size_t i = 0; i < response->n_letters; i++) {
            d->has_foreign_ids[i] =
                record_decoder_mirror_without_schemas(t->service, response->letters[i]->original_topic) != NULL;
        }
        task_on_worker(t, select_letters, selected, d);
    }
}

static void decoding_cancelled(struct task *t)
{
    struct decoding *d = t->state;

    d->done(d->data, d->change_sent ? ERR_UNKNOWN_OUTCOME : task_new_error(t->service), "", NULL);
}

static void decoding_free(struct task *t)
{
    record_decoder_close(&((struct decoding *)t->state)->decoder);
}

void service_decoded_dead_letters(struct service *s, const struct service_context *ctx,
                                  const Cairn__Native__DeadLettersRequest *request, service_letters_cb done, void *data)
{
    static const struct task_kind kind = {
        .size = sizeof(struct decoding), .cancelled = decoding_cancelled, .free = decoding_free};
    Cairn__Native__DeadLettersRequest m = *request;
    bool changes = m.action != LETTERS_LIST && !m.dry_run;
    enum avro_bytes form;
    struct decoding *d;
    struct task *t;

    if (!avro_bytes_named(m.avro_bytes, &form)) {
        done(data, ERR_INVALID, "avro_bytes is " AVRO_BYTES_CHOICES, NULL);
        return;
    }
    if (changes && (m.key.len == 0 || m.key.len >= KEY_MAX_BYTES)) {
        service_dead_letters(s, ctx, request, done, data);
        return;
    }
    if (task_count(s, &kind) >= DECODINGS_MAX) {
        done(data, ERR_BUSY, err_text(ERR_BUSY), NULL);
        return;
    }
    t = task_new(s, &kind);
    if (t == NULL) {
        done(data, task_new_error(s), "", NULL);
        return;
    }
    d = t->state;
    *d = (struct decoding){.ctx = ctx,
                           .done = done,
                           .data = data,
                           .changes = changes,
                           .decoder.avro_bytes = form,
                           .response = CAIRN__NATIVE__DEAD_LETTERS_RESPONSE__INIT,
                           .next = CAIRN__NATIVE__DEAD_LETTER_CURSOR__INIT};
    if (m.key.len >= KEY_MAX_BYTES) { /* only the leader sees all of such a key */
        Cairn__Native__DeadLettersRequest any_key = m;

        any_key.key.len = 0;
        d->request = task_own(t, message_copy(&any_key.base), message_free);
    } else {
        d->request = task_own(t, message_copy(&m.base), message_free);
        m.max_letters = m.key.len > 0 ? 0 : m.max_letters;
        m.key.len = 0;
    }
    m.dry_run = true;
    m.max_value_bytes = m.max_value_bytes > 0 && !changes ? VALUE_MAX_BYTES : 1; /* 1: for the headers */
    if (d->request != NULL) {
        task_op_begin(t, &d->op, NULL);
        service_dead_letters(s, ctx, &m, was_listed, d);
    }
}
