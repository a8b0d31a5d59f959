/* A request of the HTTP API: a letter for the method, the address, a line break, the body. A search without a body
 * takes those bytes as a record. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/http/api_internal.h"
#include "node/service/console/search_cursor.h"
#include "proto/api/record_json.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void search(const SearchRequest *s, const uint8_t *bytes, size_t size)
{
    Cairn__Native__SearchProgress *progress = message_new(&cairn__native__search_progress__descriptor);
    Cairn__Native__FoundRecord found = CAIRN__NATIVE__FOUND_RECORD__INIT;
    SearchCursor *cursor;
    struct record r;
    json_t *json;
    size_t length;
    char *line;
    FILE *out = open_memstream(&line, &length);

    found.key = found.value = found.headers = (ProtobufCBinaryData){size, (uint8_t *)(uintptr_t)bytes};
    r = record_of_found(&found);
    (void)(search_matches_frame(s, &r) + search_matches_key(s, r.key, r.key_length, true) +
           search_key_contains(s, &r) + search_value_contains(s, &r));
    record_json(out, s->topic, &found);
    fclose(out);
    json = json_loadb(line, length, JSON_ALLOW_NUL, NULL);
    assert(json != NULL && strchr(line, '\n') == line + length - 1);
    if (search_cursor_open(s, &(struct uuid){{0}}, 3, &cursor) == 0) {
        (void)search_cursor_tell(cursor, s, progress);
    }
    message_free(cursor);
    message_free(progress);
    json_decref(json);
    free(line);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size > 1 ? memchr(data + 1, '\n', size - 1) : NULL;
    struct api_call *c;
    char *target;
    size_t rest;

    if (end == NULL || asprintf(&target, API_PREFIX "%.*s", (int)(end - data - 1), (const char *)data + 1) < 0) {
        return 0;
    }
    rest = size - (size_t)(end + 1 - data);
    c = api_new(*data == 'G'   ? "GET"
                : *data == 'P' ? "POST"
                               : "DELETE",
                target, (const char *)end + 1, *data == 'G' ? 0 : rest);
    if (c->error != 0) {
        free(api_answer(c).text);
    } else if (c->route->lines && search_fault(c->request) == NULL) {
        search(c->request, end + 1, rest);
    } else {
        free(message_pack(c->request, &rest));
    }
    api_free(c);
    free(target);
    return 0;
}
