#include "node/service/console/search_warnings.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/api/search_outcome.h"
#include "proto/schema/schema_id.h"

#define WARNINGS_MAX (7 + FIELD_FILTER_CONDITIONS_MAX)

void search_warnings_add(SearchCursor *c, const Cairn__Native__ScanResponse *scan,
                         const Cairn__Native__FoundRecord *next)
{
    uint64_t undecoded = next != NULL ? next->undecoded_before : scan->undecoded;

    if (undecoded > 0 && c->first_undecoded == protobuf_c_empty_string) {
        char *copy = strdup(scan->first_undecoded);

        c->first_undecoded = copy != NULL ? copy : c->first_undecoded;
    }
    c->undecoded += undecoded;
    c->not_json += next != NULL ? next->not_json_before : scan->not_json;
    c->fields_seen |= scan->fields_seen;
    c->hidden_records += scan->hidden_records;
    c->schema_use |= scan->schema_use;
}

static bool add(Cairn__Native__SearchProgress *p, const char *text)
{
    char *copy = strdup(text);

    if (copy != NULL) {
        p->warnings[p->n_warnings++] = copy;
    }
    return copy != NULL;
}

bool search_warnings_tell(const SearchCursor *c, const SearchRequest *s, const struct field_filter *filter,
                          const char *mirror, Cairn__Native__SearchProgress *out)
{
    uint64_t hidden = c->hidden_records;
    uint32_t use = c->schema_use;
    char text[ERRMSG_SIZE];
    bool ok;

    out->undecoded = c->undecoded;
    out->not_json = c->not_json;
    out->counted = true;
    out->warnings = (char **)calloc(WARNINGS_MAX, sizeof *out->warnings);
    ok = out->warnings != NULL;
    if (ok && c->undecoded > 0) {
        snprintf(text, sizeof text, "%" PRIu64 " record%s could not be decoded, such as %.190s", c->undecoded,
                 c->undecoded == 1 ? "" : "s", c->first_undecoded);
        ok = add(out, text);
    }
    if (ok && c->not_json > 0) {
        snprintf(text, sizeof text,
                 "%" PRIu64 " record%s could not be searched by field: the value is not JSON and names no schema",
                 c->not_json, c->not_json == 1 ? "" : "s");
        ok = add(out, text);
    }
    if (ok && hidden > 0) {
        snprintf(text, sizeof text,
                 "open transactions hide up to %" PRIu64 " record%s, including any written after them. To search "
                 "these too, add --uncommitted (API: uncommitted=true)",
                 hidden, hidden == 1 ? "" : "s");
        ok = add(out, text);
    }
    if (ok && (use & SEARCH_DECODED) != 0 && mirror != NULL) {
        snprintf(text, sizeof text, SEARCH_MIRROR_WARNING ". To copy them: cairn mirror alter %.64s --registry URL",
                 mirror);
        ok = add(out, text);
    }
    if (ok && (use & SEARCH_GUESSED_LENGTH) != 0) {
        ok = add(out, AVRO_BYTES_WARNING);
    }
    if (ok && (use & SEARCH_COMPARED_ENCODED) != 0) {
        ok = add(out, "records that were written with a schema were searched as stored bytes. To search their decoded "
                      "text, add --schema (API: schema=true)");
    }
    for (unsigned i = 0; ok && i < FIELD_FILTER_CONDITIONS_MAX; i++) {
        if (field_filter_warning(filter, c->fields_seen, i, text)) {
            ok = add(out, text);
        }
    }
    return ok;
}
