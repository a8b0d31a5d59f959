#include "client/cli/records/coded.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/schemas/registry.h"
#include "client/cli/schemas/topic_rules.h"
#include "client/src/admin/admin_answer.h"
#include "proto/api/search_outcome.h"
#include "proto/native/merge.h"
#include "proto/schema/schema_id.h"
#include "proto/schema/write_rules.h"

#define SUBJECT_SIZE 264
#define KEY_LOOKUPS_MAX 10000 /* binary keys can each look like another schema id */
#define RULES_MAX_AGE_NS 1000000000U
#define PREFIX_SIZE 5 /* the magic byte and the id */

struct known {
    struct schema_id id;
    char subject[SUBJECT_SIZE]; /* it chooses among contexts that have the same id */
    struct schema *schema;
    int error; /* why there is no @schema */
    bool mirror_checked;
    struct known *next;
};

struct coded {
    struct cli *cli;
    enum schema_view view;
    enum avro_bytes avro_bytes;
    struct known *known;
    size_t n_known;
    char *texts[2]; /* by part */
    struct known *used[2];
    const char *subjects[2]; /* of @used */
    uint32_t versions[2];
    json_t *allowed[2]; /* by part and topic: the clock_ns() at which its last successful check began */
    json_t *rule_warnings; /* see struct topic_rules_query */
    bool warned; /* that a schema cannot be checked completely */
    char mirrored[SUBJECT_SIZE]; /* the last topic that got SEARCH_MIRROR_WARNING */
    char first_guessed[ERRMSG_SIZE]; /* the position of a record that can be read in two ways; "": none */
    bool guess_told;
    uint64_t undecoded;
    uint64_t undecoded_told;
    char first_undecoded[2 * ERRMSG_SIZE];
};

/* Texts of the schemas that another one refers to, each after those that it needs. */
struct sources {
    struct schema_source items[SCHEMA_REFERENCES_MAX + 1];
    uint32_t n;
};

int coded_parse_avro_bytes(const struct command *command, const char *value, enum avro_bytes *out)
{
    return avro_bytes_named(value, out) ? EXIT_OK : cli_usage(command, "--avro-bytes is " AVRO_BYTES_CHOICES);
}

struct coded *coded_new(struct cli *cli, bool raw_avro, enum avro_bytes avro_bytes)
{
    struct coded *c = calloc(1, sizeof *c);
    if (c != NULL) {
        c->cli = cli;
        c->avro_bytes = avro_bytes;
        c->rule_warnings = json_object();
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
        json_decref(c->allowed[CODED_KEY]);
        json_decref(c->allowed[CODED_VALUE]);
        json_decref(c->rule_warnings);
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
        fprintf(stderr, "cairn: a schema cannot be read: %s\n", escaped(errmsg));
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
static struct known *remember(struct coded *c, struct schema_id id, const json_t *version)
{
    struct known *k = calloc(1, sizeof *k);
    if (k != NULL) {
        k->id = id;
        k->schema = version == NULL ? NULL : parse(c->cli, version);
        k->error = k->schema == NULL ? ERR_INVALID : 0;
        k->next = c->known;
        c->known = k;
        c->n_known++;
    }
    return k;
}

/* A consumer may meet a new schema at any time, so each lookup has its own --timeout. NULL: out of memory. */
static struct known *find(struct coded *c, const struct schema_id *id, const char *subject)
{
    char name[SCHEMA_ID_TEXT_SIZE];
    json_t *version = NULL;
    struct known *k;
    int rv;

    for (k = c->known; k != NULL; k = k->next) {
        if (memcmp(&k->id, id, sizeof *id) == 0 && strcmp(k->subject, subject) == 0) {
            return k;
        }
    }
    cli_answered(c->cli);
    rv = id->number != 0
             ? registry_ask(c->cli, "GET", NULL, true, &version, "/schemas/ids/%u?subject=%s", id->number, subject)
             : registry_ask(c->cli, "GET", NULL, true, &version, "/schemas/guids/%s", schema_id_format(id, name));
    k = remember(c, *id, version);
    cli_limit(0);
    if (k != NULL) {
        snprintf(k->subject, sizeof k->subject, "%s", subject);
        k->error = rv == EXIT_OK && version == NULL ? ERR_NOT_FOUND : k->error;
    }
    json_decref(version);
    return k;
}

/* ---- records ----------------------------------------------------------------------------------------------------- */

bool coded_payload(struct cairn_record record, bool key, struct schema_payload *out)
{
    struct cairn_record_header named = {0};
    struct cairn_record_header h;

    while (cairn_record_header(&record, &h)) {
        if (schema_id_is_header(h.key, h.key_size, key) && h.value != NULL) {
            named = h;
        }
    }
    return schema_payload_read(key ? record.key : record.value, key ? record.key_size : record.value_size, named.value,
                               named.value_size, key, out);
}

char *coded_decode_key(struct coded *c, const char *topic, const struct schema_payload *key, size_t *size)
{
    char subject[SUBJECT_SIZE];
    char *text = NULL;

    snprintf(subject, sizeof subject, "%s-key", topic);
    struct known *k = c->n_known < KEY_LOOKUPS_MAX ? find(c, &key->id, subject) : NULL;
    if (k == NULL || k->schema == NULL) {
        return NULL;
    }
    return schema_payload_decode(k->schema, c->view, c->avro_bytes, key, &text, size) == 0 ? text : NULL;
}

/* Warn if the id of this record comes from another registry. A search tells that to anyone who may read the topic. */
static void check_mirror(struct coded *c, const char *topic, uint32_t partition, int64_t offset)
{
    Cairn__Native__SearchRequest m = CAIRN__NATIVE__SEARCH_REQUEST__INIT;
    Cairn__Native__SearchResponse *answer;
    struct cairn_error error;

    m.topic = (char *)(uintptr_t)topic;
    m.partition = &partition;
    m.n_partition = m.cut_bytes = 1;
    m.from_offset = offset;
    m.before_offset = offset + 1;
    m.schema = m.uncommitted = true;
    if (strcmp(c->mirrored, topic) == 0 || admin_search(c->cli->client, &m, c->cli->timeout_ms, &answer, &error) != 0) {
        return;
    }
    for (size_t i = 0; i < answer->progress->n_warnings; i++) {
        if (strstr(answer->progress->warnings[i], SEARCH_MIRROR_WARNING) != NULL) {
            fprintf(stderr, "cairn: warning: %s: %s\n", topic, escaped(answer->progress->warnings[i]));
            snprintf(c->mirrored, sizeof c->mirrored, "%s", topic);
        }
    }
    message_free(answer);
}

/* False, with @why: it names a schema, and cannot be decoded. */
static bool read_part(struct coded *c, enum coded_part part, const char *topic, int32_t partition,
                      struct cairn_record *record, char *why)
{
    bool key = part == CODED_KEY;
    struct schema_payload payload;
    char subject[SUBJECT_SIZE];
    struct known *k;
    char *text;
    size_t size;
    int rv;

    if (!coded_payload(*record, key, &payload)) {
        return true;
    }
    stpcpy(stpncpy(subject, topic, strnlen(topic, sizeof subject - sizeof "-value")), key ? "-key" : "-value");
    k = find(c, &payload.id, subject);
    rv = k != NULL ? k->error : ERR_NOMEM;
    if (rv == 0) {
        rv = schema_payload_decode(k->schema, c->view, c->avro_bytes, &payload, &text, &size);
    }
    if (rv != 0) {
        schema_id_explain(&payload.id, key, rv, why);
        return rv == ERR_NOT_FOUND && payload.may_be_plain;
    }
    if (c->first_guessed[0] == '\0' && schema_payload_is_guessed(k->schema, c->view, c->avro_bytes, &payload)) {
        snprintf(c->first_guessed, sizeof c->first_guessed, "%.200s partition %d, offset %" PRId64, topic, partition,
                 record->offset);
    }
    if (!k->mirror_checked) {
        k->mirror_checked = true;
        check_mirror(c, topic, (uint32_t)partition, record->offset);
    }
    free(c->texts[part]);
    c->texts[part] = text;
    *(key ? &record->key : &record->value) = text;
    *(key ? &record->key_size : &record->value_size) = size;
    return true;
}

void coded_read(struct coded *c, const char *topic, int32_t partition, struct cairn_record *record,
                const bool decoded[2])
{
    char why[2][ERRMSG_SIZE];
    bool key_ok = decoded[CODED_KEY] || read_part(c, CODED_KEY, topic, partition, record, why[CODED_KEY]);
    bool value_ok = decoded[CODED_VALUE] || read_part(c, CODED_VALUE, topic, partition, record, why[CODED_VALUE]);

    if (!(key_ok && value_ok) && c->undecoded++ == 0) {
        snprintf(c->first_undecoded, sizeof c->first_undecoded, "%.200s partition %d, offset %" PRId64 ": %s", topic,
                 partition, record->offset, why[key_ok ? CODED_VALUE : CODED_KEY]);
    }
}

void coded_report(struct coded *c, bool final)
{
    if (c->first_guessed[0] != '\0' && !c->guess_told) {
        fprintf(stderr, "cairn: warning: %s: %s\n", c->first_guessed, AVRO_BYTES_WARNING);
        c->guess_told = true;
    }
    if (c->undecoded > c->undecoded_told && (final || c->undecoded_told == 0)) {
        fprintf(stderr, "cairn: warning: %" PRIu64 " record%s could not be decoded, such as %s\n", c->undecoded,
                c->undecoded == 1 ? "" : "s", escaped(c->first_undecoded));
        c->undecoded_told = c->undecoded;
    }
}

int coded_use(struct coded *c, enum coded_part part, const char *subject)
{
    return coded_use_version(c, part, subject, "latest");
}

int coded_use_version(struct coded *c, enum coded_part part, const char *subject, const char *number)
{
    char rule[WRITE_RULES_WHY_SIZE];
    json_t *version;
    int rv = registry_ask(c->cli, "GET", NULL, false, &version, "/subjects/%s/versions/%s", subject, number);
    if (rv != EXIT_OK) {
        return rv;
    }
    if (write_rules_in_version(version, rule) == WRITE_RULES_TRANSFORM) {
        fprintf(stderr, "cairn: subject \"%s\": ", escaped(subject));
        fprintf(stderr, "the schema has %s\n", escaped(rule));
        json_decref(version);
        return EXIT_FAILED;
    }
    c->subjects[part] = subject;
    c->versions[part] = (uint32_t)json_integer_value(json_object_get(version, "version"));
    c->used[part] = remember(
        c, (struct schema_id){.number = (uint32_t)json_integer_value(json_object_get(version, "id"))}, version);
    json_decref(version);
    return c->used[part] != NULL && c->used[part]->schema != NULL ? EXIT_OK : EXIT_FAILED;
}

bool coded_allows(struct coded *c, enum coded_part part, const char *topic)
{
    if (c->used[part] == NULL) {
        return true;
    }
    const json_t *checked = json_object_get(c->allowed[part], topic);
    uint64_t now_ns = clock_ns();
    if (checked != NULL && now_ns - (uint64_t)json_integer_value(checked) < RULES_MAX_AGE_NS) {
        return true;
    }
    const struct topic_rules_query query = {.subject = c->subjects[part],
                                            .version = c->versions[part],
                                            .topic = topic,
                                            .is_key = part == CODED_KEY,
                                            .warned = c->rule_warnings};
    if (!topic_rules_allow(c->cli, &query)) {
        return false;
    }
    c->allowed[part] = c->allowed[part] != NULL ? c->allowed[part] : json_object();
    (void)json_object_set_new(c->allowed[part], topic, json_integer((json_int_t)now_ns));
    return true;
}

bool coded_write(struct coded *c, enum coded_part part, const void **bytes, size_t *size, char why[CODED_WHY_SIZE])
{
    const struct known *used = c->used[part];
    char errmsg[ERRMSG_SIZE] = "";
    char *encoded;
    size_t encoded_size;

    if (used == NULL || *bytes == NULL) {
        return true;
    }
    if (schema_payload_encode(used->schema, c->view, used->id.number, *bytes, *size, &encoded, &encoded_size, errmsg) != 0) {
        snprintf(why, CODED_WHY_SIZE, "the %s does not fit schema %u: %s", part == CODED_KEY ? "key" : "value",
                 used->id.number, escaped(errmsg));
        return false;
    }
    if (errmsg[0] != '\0' && !c->warned) {
        fprintf(stderr, "cairn: warning: schema %u is only partly checked: %s\n", used->id.number, escaped(errmsg));
        c->warned = true;
    }
    free(c->texts[part]);
    c->texts[part] = encoded;
    *bytes = encoded;
    *size = encoded_size;
    return true;
}

/* The JSON of an encoded key, which the caller frees. NULL: it does not fit the schema. */
static char *decode_key(const struct coded *c, const uint8_t *bytes, size_t size)
{
    struct schema *schema = c->used[CODED_KEY]->schema;
    char *text;
    size_t text_size;

    if (schema_decode_as(schema, c->view, bytes + PREFIX_SIZE, size - PREFIX_SIZE, &text, &text_size) != 0) {
        return NULL;
    }
    char *terminated = strndup(text, text_size);
    free(text);
    return terminated;
}

void *coded_old_key(const struct coded *c, const void *bytes, size_t *size)
{
    size_t length = *size - PREFIX_SIZE;
    uint8_t *old = malloc(*size + sizeof length + 2);
    size_t n = PREFIX_SIZE;

    if (old == NULL) {
        return NULL;
    }
    memcpy(old, bytes, PREFIX_SIZE);
    size_t zigzag = 2 * length;
    for (; zigzag >= 0x80; zigzag >>= 7) {
        old[n++] = (uint8_t)(zigzag | 0x80);
    }
    old[n++] = (uint8_t)zigzag;
    memcpy(old + n, (const uint8_t *)bytes + PREFIX_SIZE, length);

    char *wanted = decode_key(c, bytes, *size);
    char *shown = decode_key(c, old, n + length);
    if (wanted == NULL || shown == NULL || strcmp(wanted, shown) != 0) {
        free(old);
        old = NULL;
    }
    free(wanted);
    free(shown);
    *size = n + length;
    return old;
}
