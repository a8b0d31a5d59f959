#include "client/cli/records/coded.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/schemas/registry.h"
#include "proto/schema/schema.h"

#define PREFIX_SIZE 5 /* zero byte, id in network order */

struct known {
    uint32_t id;
    struct schema *schema; /* NULL: the registry does not have it */
    struct known *next;
};

struct coded {
    struct cli *cli;
    enum schema_view view;
    struct known *known;
    char *texts[2]; /* by part */
    struct known *used[2];
    bool warned; /* that a schema cannot be checked completely */
};

/* Texts of the schemas that another one refers to, each after those that it needs. */
struct sources {
    struct schema_source items[SCHEMA_REFERENCES_MAX + 1];
    uint32_t n;
};

struct coded *coded_new(struct cli *cli, bool raw_avro)
{
    struct coded *c = calloc(1, sizeof *c);
    if (c != NULL) {
        c->cli = cli;
        c->view = raw_avro ? SCHEMA_VIEW_RAW : SCHEMA_VIEW_READABLE;
    }
    return c;
}

void coded_free(struct coded *c)
{
    while (c != NULL && c->known != NULL) {
        struct known *next = c->known->next;
        schema_free(c->known->schema);
        free(c->known);
        c->known = next;
    }
    if (c != NULL) {
        free(c->texts[CODED_KEY]);
        free(c->texts[CODED_VALUE]);
    }
    free(c);
}

/* ---- schemas ----------------------------------------------------------------------------------------------------- */

/* Add the schemas that @version refers to, and then itself. False: one cannot be had; the reason was printed. */
static bool gather(struct cli *cli, const json_t *version, const char *name, struct sources *to)
{
    const json_t *references = json_object_get(version, "references");
    const char *text = json_string_value(json_object_get(version, "schema"));
    for (size_t i = 0; i < json_array_size(references); i++) {
        const json_t *ref = json_array_get(references, i);
        json_t *other;
        bool ok;
        if (registry_ask(cli, "GET", NULL, false, &other, "/subjects/%s/versions/%u?deleted=true",
                         json_string_value(json_object_get(ref, "subject")),
                         (unsigned)json_integer_value(json_object_get(ref, "version"))) != EXIT_OK) {
            return false;
        }
        ok = gather(cli, other, json_string_value(json_object_get(ref, "name")), to);
        json_decref(other);
        if (!ok) {
            return false;
        }
    }
    for (uint32_t i = 0; i < to->n; i++) {
        if (strcmp(to->items[i].name, name) == 0) {
            return true;
        }
    }
    if (to->n > SCHEMA_REFERENCES_MAX || text == NULL) {
        return false;
    }
    to->items[to->n].name = strdup(name);
    to->items[to->n].text = strdup(text);
    to->items[to->n].size = strlen(text);
    to->n++;
    return true;
}

static struct schema *parse(struct cli *cli, const json_t *version)
{
    const char *type = json_string_value(json_object_get(version, "schemaType"));
    struct sources sources = {.n = 0};
    struct schema *schema = NULL;
    char errmsg[ERRMSG_SIZE] = "";
    if (gather(cli, version, "", &sources) &&
        schema_parse((enum schema_format)schema_format_named(type == NULL ? "AVRO" : type), sources.items, sources.n,
                     false, &schema, errmsg) != 0) {
        fprintf(stderr, "cairn: a schema cannot be read: %s\n", errmsg);
        schema = NULL;
    }
    while (sources.n > 0) {
        sources.n--;
        free((char *)(uintptr_t)sources.items[sources.n].name);
        free((char *)(uintptr_t)sources.items[sources.n].text);
    }
    return schema;
}

/* Remember it, also if there is none, so that nobody asks for each record. */
static struct known *remember(struct coded *c, uint32_t id, const json_t *version)
{
    struct known *k = calloc(1, sizeof *k);
    if (k != NULL) {
        k->id = id;
        k->schema = version == NULL ? NULL : parse(c->cli, version);
        k->next = c->known;
        c->known = k;
    }
    return k;
}

static struct schema *find(struct coded *c, uint32_t id)
{
    struct known *k = c->known;
    json_t *version = NULL;
    while (k != NULL && k->id != id) {
        k = k->next;
    }
    if (k == NULL) {
        (void)registry_ask(c->cli, "GET", NULL, false, &version, "/schemas/ids/%u", id);
        k = remember(c, id, version);
        json_decref(version);
    }
    return k == NULL ? NULL : k->schema;
}

/* ---- records ----------------------------------------------------------------------------------------------------- */

void coded_read(struct coded *c, enum coded_part part, const void **bytes, size_t *size)
{
    const uint8_t *from = *bytes;
    struct schema *schema;
    char *text;
    size_t text_size;
    if (*size < PREFIX_SIZE || from[0] != 0) {
        return;
    }
    schema = find(c, (uint32_t)from[1] << 24 | (uint32_t)from[2] << 16 | (uint32_t)from[3] << 8 | from[4]);
    if (schema == NULL ||
        schema_decode_as(schema, c->view, from + PREFIX_SIZE, *size - PREFIX_SIZE, &text, &text_size) != 0) {
        return;
    }
    free(c->texts[part]);
    c->texts[part] = text;
    *bytes = text;
    *size = text_size;
}

int coded_use(struct coded *c, enum coded_part part, const char *subject)
{
    json_t *version;
    int rv = registry_ask(c->cli, "GET", NULL, false, &version, "/subjects/%s/versions/latest", subject);
    if (rv != EXIT_OK) {
        return rv;
    }
    c->used[part] = remember(c, (uint32_t)json_integer_value(json_object_get(version, "id")), version);
    json_decref(version);
    return c->used[part] != NULL && c->used[part]->schema != NULL ? EXIT_OK : EXIT_FAILED;
}

bool coded_write(struct coded *c, enum coded_part part, const void **bytes, size_t *size, char why[CODED_WHY_SIZE])
{
    const struct known *used = c->used[part];
    char errmsg[ERRMSG_SIZE] = "";
    char *encoded;
    size_t encoded_size;
    char *whole;

    if (used == NULL || *bytes == NULL) {
        return true;
    }
    if (schema_encode_as(used->schema, c->view, *bytes, *size, &encoded, &encoded_size, errmsg) != 0) {
        snprintf(why, CODED_WHY_SIZE, "the %s does not fit schema %u: %s", part == CODED_KEY ? "key" : "value",
                 used->id, escaped(errmsg));
        return false;
    }
    if (errmsg[0] != '\0' && !c->warned) {
        fprintf(stderr, "cairn: warning: schema %u is only partly checked: %s\n", used->id, escaped(errmsg));
        c->warned = true;
    }
    whole = malloc(PREFIX_SIZE + encoded_size);
    if (whole == NULL) {
        snprintf(why, CODED_WHY_SIZE, "out of memory");
    } else {
        uint32_t id = htonl(used->id);
        whole[0] = 0;
        memcpy(whole + 1, &id, sizeof id);
        memcpy(whole + PREFIX_SIZE, encoded, encoded_size);
        free(c->texts[part]);
        c->texts[part] = whole;
        *bytes = whole;
        *size = PREFIX_SIZE + encoded_size;
    }
    free(encoded);
    return whole != NULL;
}
