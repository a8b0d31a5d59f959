#include "client/cli/topics/key_scan.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/mirror/mirrors.h"
#include "client/cli/records/coded.h"
#include "client/cli/records/range_reader.h"
#include "client/cli/topics/key_tombstones.h"
#include "proto/native/erased_keys.h"
#include "proto/native/merge.h"
#include "proto/record/record_iter.h"
#include "proto/record/record_origin.h"
#include "proto/schema/schema_id.h"

#define NUMBER_MAX_BYTES 16 /* of a key that is an int, a long or a UUID */
/* In place of the format that would erase a record. */
#define UNSURE KEY_FORMATS
#define RELATED (KEY_FORMATS + 1)
#define UNDECODED (KEY_FORMATS + 2)
#define UNNAMED (KEY_FORMATS + 3) /* its topic is not named, and it is not known to be a copy */
#define KEYS_PER_FIELD_MAX 64 /* a field that more keys share tells nothing, so they are found by their other ones */

/* A key as it is shown, without the differences between spellings of the same JSON. */
struct name {
    enum name_kind {
        NAME_PLAIN,  /* a number, or not JSON */
        NAME_STRING, /* the content of a JSON string */
        NAME_TREE,   /* an object or an array */
        NAME_LOOSE   /* one with fractions, which may have been rounded */
    } kind;
    const char *text;
    size_t size;
    json_t *json; /* these two own @text */
    char *dumped;
};

struct left {
    int64_t n;
    int32_t partition; /* of the first one */
    int64_t offset;
};

/* The JSON objects are hash tables with any bytes as keys. */
struct reader {
    struct key_scan *scan;
    struct coded *coded;
    struct coded *raw;             /* as with --raw-avro */
    json_t *names[NAME_LOOSE + 1]; /* the number of the key with that name. The last one has those of all kinds */
    json_t *fields;                /* for each field of the keys, the list_fields() of those that have it */
    json_t *forms;                 /* to be erased: whether a record has it */
    json_t *found;                 /* those of them that only the records have told: the number of the key */
    /* Found ones whose schema is in a header. The same bytes can be another key under another schema: then false. */
    json_t *bare;
    bool is_outdated; /* @bare has changed, so the records before must be read again */
    bool is_late;     /* the deadline has ended the reading */
    bool has_trees;   /* a key in a named topic is an object or an array, which users can spell in many ways */
    json_t *topics;   /* all that exist: whether the user has named it */
    size_t topic;
    int32_t partition;
    struct left (*left)[UNNAMED + 1]; /* for each topic */
};

/* ---- names ---- */

static bool has_fraction(json_t *json) /* NOLINT(misc-no-recursion): Jansson limits the depth */
{
    bool found = json_is_real(json);

    for (size_t i = 0; i < json_array_size(json); i++) {
        found = found || has_fraction(json_array_get(json, i));
    }
    for (void *at = json_object_iter(json); at != NULL; at = json_object_iter_next(json, at)) {
        found = found || has_fraction(json_object_iter_value(at));
    }
    return found;
}

static struct name name_open(const char *text, size_t size)
{
    struct name name = {.kind = NAME_PLAIN, .text = text, .size = size};

    if (size > 0 && text[0] != '\0' && strchr("\"{[ \t\r\n", text[0]) != NULL) {
        name.json = json_loadb(text, size, JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, NULL);
    }
    if (json_is_string(name.json)) {
        return (struct name){NAME_STRING, json_string_value(name.json), json_string_length(name.json), name.json, NULL};
    }
    name.dumped = json_dumps(name.json, JSON_COMPACT | JSON_SORT_KEYS);
    if (name.dumped != NULL) {
        name.kind = has_fraction(name.json) ? NAME_LOOSE : NAME_TREE;
        name.text = name.dumped;
        name.size = strlen(name.dumped);
    }
    return name;
}

static void name_close(struct name *name)
{
    json_decref(name->json);
    free(name->dumped);
}

static void put(json_t *table, const void *key, size_t size, json_t *value)
{
    if (json_object_setn_new_nocheck(table, key, size, value) != 0) {
        (void)fprintf(stderr, "cairn: out of memory\n");
        exit(EXIT_FAILED);
    }
}

/* Adds "FIELD=VALUE" to the table @out for each string or number in @json. Each member of a key is a field, whatever
 * wraps its values, such as a union. */
static void list_fields(json_t *json, const char *field, json_t *out) /* NOLINT(misc-no-recursion): as above */
{
    for (size_t i = 0; i < json_array_size(json); i++) {
        list_fields(json_array_get(json, i), field != NULL ? field : "", out);
    }
    for (void *at = json_object_iter(json); at != NULL; at = json_object_iter_next(json, at)) {
        list_fields(json_object_iter_value(at), field != NULL ? field : json_object_iter_key(at), out);
    }
    json_t *value = json_is_string(json) ? json_incref(json) : NULL;
    if (json_is_integer(json)) {
        value = json_sprintf("%lld", json_integer_value(json));
    } else if (json_is_real(json)) {
        value = json_sprintf("%.17g", json_real_value(json));
    }
    json_t *name = value != NULL && field != NULL ? json_sprintf("%s=%s", field, json_string_value(value)) : NULL;
    if (name != NULL) {
        put(out, json_string_value(name), json_string_length(name), json_incref(value));
    }
    json_decref(name);
    json_decref(value);
}

static void add_fields(struct reader *r, json_t *key)
{
    json_t *fields = json_object();

    list_fields(key, NULL, fields);
    for (void *at = json_object_iter(fields); at != NULL; at = json_object_iter_next(fields, at)) {
        const char *name = json_object_iter_key(at);
        if (json_object_get(r->fields, name) == NULL) {
            put(r->fields, name, strlen(name), json_array());
        }
        json_array_append(json_object_get(r->fields, name), fields);
    }
    json_decref(fields);
}

static void add_name(struct reader *r, int key, const void *text, size_t size, bool erases)
{
    struct name name = name_open(text, size);

    put(r->names[NAME_LOOSE], name.text, name.size, json_integer(key));
    if (erases) {
        put(r->names[name.kind], name.text, name.size, json_integer(key));
    }
    name_close(&name);
}

/* False: the key has no schema that can be read. */
static bool decode(struct reader *r, struct coded *view, struct cairn_record *record)
{
    const void *stored = record->key;

    coded_read(view, r->scan->topics[r->topic].name, r->partition, record, (bool[]){false, true});
    return record->key != stored;
}

static bool names_bytes(enum key_format format)
{
    return format == KEY_HEX || format == KEY_BASE64;
}

/* A schema may show a key differently from how it was typed, for example with the defaults of its fields. */
static void add_key(struct reader *r, int i)
{
    const struct key_forms *key = &r->scan->keys[i];
    json_t *json = json_loads(key->text, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    enum key_format format = key_format_named(r->scan->args->format);
    bool is_text = format == KEY_TEXT && !key->is_serialized;

    /* A key that is typed as text or as a number is the same key when a schema has encoded it. */
    add_name(r, i, key->text, strlen(key->text), key->is_serialized ? json != NULL : !names_bytes(format));
    if (is_text || format == KEY_UUID) {
        put(r->names[NAME_STRING], key->text, strlen(key->text), json_integer(i));
    }
    add_fields(r, json);
    json_decref(json);
    for (const ProtobufCBinaryData *form = key->exact.items; form < key->exact.items + key->exact.n; form++) {
        struct cairn_record record = {.key = form->data, .key_size = form->len};
        put(r->forms, form->data, form->len, json_false());
        if (key->is_serialized && (r->scan->args->schema == NULL || decode(r, r->coded, &record))) {
            add_name(r, i, record.key, record.key_size, true);
        }
    }
    for (size_t k = 0; k < key->similar.n; k++) {
        add_name(r, i, key->similar.items[k].data, key->similar.items[k].len, false);
    }
}

/* ---- records ---- */

struct match {
    const json_t *key;      /* NULL: the record shows none of them */
    bool is_same;           /* the user has named it, only in another encoding */
    enum key_format format; /* that names it */
    bool is_related;        /* without @key: it may still be that person's */
    bool is_undecoded;      /* likewise, because its schema cannot be read */
};

static bool includes(const json_t *all, json_t *some)
{
    void *at = json_object_iter(some);

    while (at != NULL && json_object_get(all, json_object_iter_key(at)) != NULL) {
        at = json_object_iter_next(some, at);
    }
    return at == NULL;
}

/* Whether a field of @json is one of the keys, or @json is a key with more or fewer fields, as under another version
 * of its schema. */
static bool is_related(const struct reader *r, json_t *json)
{
    json_t *fields = json_object();
    bool found = false;

    list_fields(json, NULL, fields);
    for (void *at = json_object_iter(fields); at != NULL && !found; at = json_object_iter_next(fields, at)) {
        const json_t *keys = json_object_get(r->fields, json_object_iter_key(at));
        found = json_object_get(r->names[NAME_LOOSE], json_string_value(json_object_iter_value(at))) != NULL;
        for (size_t i = 0; !found && i < json_array_size(keys) && i < KEYS_PER_FIELD_MAX; i++) {
            found = includes(fields, json_array_get(keys, i)) || includes(json_array_get(keys, i), fields);
        }
    }
    json_decref(fields);
    return found;
}

static void note_checksum(const struct reader *r, const void *key, size_t size)
{
    if (r->scan->other_checksums != NULL && r->scan->topics[r->topic].role == KEY_TOPIC_NAMED) {
        r->scan->other_checksums[erased_keys_checksum(key, size)] = true;
    }
}

static struct match match_text(struct reader *r, const struct cairn_record *record, bool is_decoded)
{
    struct name name = name_open(record->key, record->key_size);
    const json_t *same = name.kind != NAME_LOOSE ? json_object_getn(r->names[name.kind], name.text, name.size) : NULL;
    bool is_json = is_decoded || name.kind != NAME_PLAIN;
    struct match m = {.key = same != NULL ? same : json_object_getn(r->names[NAME_LOOSE], name.text, name.size),
                      .is_same = same != NULL && (is_decoded || r->scan->args->schema == NULL),
                      .format = is_json ? KEY_JSON : KEY_TEXT};

    /* With a binary format, the same digits as plain text may be another producer's key. */
    if (!is_decoded && key_format_named(r->scan->args->format) >= KEY_INT) {
        m.is_same = false;
    }
    /* A request has the checksum of what the user typed. */
    note_checksum(r, record->key, record->key_size);
    note_checksum(r, name.text, name.size);
    r->has_trees = r->has_trees || (name.dumped != NULL && r->scan->topics[r->topic].role == KEY_TOPIC_NAMED);
    m.is_related = m.key == NULL && name.dumped != NULL && is_related(r, name.json);
    name_close(&name);
    return m;
}

/* Whether @record, whose key was not decoded, names a schema and so may be any key. */
static bool hides_key(const struct reader *r, const struct cairn_record *record)
{
    enum key_format format = key_format_named(r->scan->args->format);
    struct schema_payload payload;

    return !names_bytes(format) && coded_payload(*record, true, &payload) &&
           !(payload.may_be_plain && format >= KEY_INT);
}

static struct match match_record(struct reader *r, const struct cairn_record *record)
{
    struct cairn_record shown = *record;
    bool is_decoded = decode(r, r->coded, &shown);
    struct match m = match_text(r, &shown, is_decoded);
    char text[KEY_SHOWN_SIZE(NUMBER_MAX_BYTES)];

    for (enum key_format format = KEY_INT; format <= KEY_UUID && m.key == NULL; format++) {
        if (record->key_size <= NUMBER_MAX_BYTES && key_format_show(format, record->key, record->key_size, text)) {
            m.key = json_object_get(r->names[NAME_LOOSE], text);
            m.format = format;
        }
    }
    note_checksum(r, record->key, record->key_size);
    m.is_undecoded = !is_decoded && hides_key(r, record);
    struct cairn_record raw = *record;
    if (is_decoded && m.key == NULL && !m.is_related && decode(r, r->raw, &raw) &&
        (raw.key_size != shown.key_size || memcmp(raw.key, shown.key, raw.key_size) != 0)) {
        struct match other = match_text(r, &raw, true);
        m.is_related = other.key != NULL || other.is_related;
    }
    return m;
}

static void count_left(struct reader *r, const struct cairn_record *record, int format)
{
    struct left *left = &r->left[r->topic][format];

    if (left->n == 0) {
        *left = (struct left){.partition = r->partition, .offset = record->offset};
    }
    left->n++;
}

/* Returns whether the record will be erased. */
static bool examine(struct reader *r, const struct cairn_record *record)
{
    const json_t *bare = json_object_getn(r->bare, record->key, record->key_size);
    struct match m = match_record(r, record);
    struct schema_payload payload;

    if (json_is_true(bare) && m.key == NULL) {
        put(r->bare, record->key, record->key_size, json_false());
        (void)json_object_deln(r->forms, record->key, record->key_size);
        (void)json_object_deln(r->found, record->key, record->key_size);
        r->is_outdated = true;
    }
    if (m.key == NULL && (m.is_related || m.is_undecoded)) {
        count_left(r, record, m.is_related ? RELATED : UNDECODED);
    }
    if (json_is_true(bare) || m.key == NULL) {
        return m.key != NULL;
    }
    if (m.is_same && bare == NULL) {
        put(r->found, record->key, record->key_size, json_integer(json_integer_value(m.key)));
        if (coded_payload(*record, true, &payload) && payload.record.size == record->key_size) {
            put(r->bare, record->key, record->key_size, json_true());
            r->is_outdated = true;
        }
        return true;
    }
    bool is_unsure =
        bare != NULL || (m.format == key_format_named(r->scan->args->format) && r->scan->args->schema == NULL);
    count_left(r, record, is_unsure ? UNSURE : m.format);
    return false;
}

enum origin {
    ORIGIN_NAMED,  /* the record is in a named topic, or a copy from one */
    ORIGIN_OTHER,  /* it has nothing to do with them */
    ORIGIN_UNKNOWN /* it does not say, or its topic was deleted or renamed */
};

static enum origin origin_of(const struct reader *r, struct cairn_record record)
{
    enum key_topic_role role = r->scan->topics[r->topic].role;
    enum origin origin = role == KEY_TOPIC_TARGET ? ORIGIN_OTHER : ORIGIN_UNKNOWN;
    struct cairn_record_header h;

    if (role == KEY_TOPIC_NAMED || role == KEY_TOPIC_RELATED) {
        return role == KEY_TOPIC_NAMED ? ORIGIN_NAMED : ORIGIN_UNKNOWN;
    }
    while (origin != ORIGIN_NAMED && cairn_record_header(&record, &h)) {
        struct record_header header = {(const uint8_t *)h.key, h.value, (int32_t)h.key_size, (int32_t)h.value_size};
        size_t length = record_origin_length(&header);
        const json_t *is_named = length > 0 ? json_object_getn(r->topics, h.value, length) : NULL;
        if (is_named != NULL) {
            origin = json_is_true(is_named) ? ORIGIN_NAMED : ORIGIN_OTHER;
        }
    }
    return origin;
}

static bool take_record(void *data, const struct cairn_record *record, int64_t producer)
{
    struct reader *r = data;
    struct key_topic *topic = &r->scan->topics[r->topic];

    r->is_late = r->scan->deadline_ns != 0 && clock_ns() > r->scan->deadline_ns;
    if (record->key == NULL || r->is_late) {
        return !r->is_late;
    }
    if (record->value == NULL && topic->values != NULL) {
        key_tombstones_note(topic->values, r->partition, record, producer);
        return true;
    }
    enum origin origin = origin_of(r, *record);
    bool is_certain = json_object_getn(r->forms, record->key, record->key_size) != NULL &&
                      json_object_getn(r->bare, record->key, record->key_size) == NULL;
    if (origin == ORIGIN_OTHER || (!is_certain && !examine(r, record))) {
        return true;
    }
    put(r->forms, record->key, record->key_size, json_true());
    if (origin == ORIGIN_UNKNOWN) {
        count_left(r, record, UNNAMED);
        return true;
    }
    topic->n_records++;
    if (topic->values != NULL) {
        key_tombstones_note(topic->values, r->partition, record, producer);
    }
    return true;
}

static int read_topic(struct reader *r, struct cairn_consumer *consumer)
{
    struct cli *cli = r->scan->cli;
    struct key_topic *result = &r->scan->topics[r->topic];
    const char *topic = result->name;
    TopicDescription *info = NULL;
    struct cairn_error error;
    int rv = EXIT_OK;

    memset(r->left[r->topic], 0, sizeof r->left[r->topic]);
    if (mirrors_describe_topic(cli, topic, &info, &error) != 0) {
        return cli_fail(&error);
    }
    if (strstr(mirrors_topic_config(info, "cleanup.policy"), "compact") != NULL) {
        result->values = json_object();
    }
    for (r->partition = 0; rv == EXIT_OK && (size_t)r->partition < info->topic->n_partitions; r->partition++) {
        struct cairn_offsets at;
        rv = cairn_admin_offsets(cli->client, topic, r->partition, cli->timeout_ms, &at, &error) != 0
                 ? cli_fail(&error)
                 : range_read(
                       cli, consumer,
                       &(struct read_range){topic, r->partition, at.log_start, at.high_watermark, r, take_record});
        if (rv == EXIT_OK && r->is_late) {
            (void)fprintf(stderr, "cairn: reading %s takes longer than --timeout\n", escaped(topic));
            rv = EXIT_FAILED;
        }
    }
    message_free(info);
    return rv;
}

/* ---- the result ---- */

static void warn_of_left(const char *topic, int format, const struct left *left)
{
    const char *reason = "\"cairn consume\" can show one of the keys";
    const char *remedy = "To erase them, repeat the command for this topic with --key-format ";
    const char *option = format < KEY_FORMATS ? key_format_names[format] : "";

    if (format == UNSURE) {
        remedy = "Their bytes may mean another key. Check them, and show and erase them with --key-format hex";
    } else if (format == RELATED) {
        reason = "the key has one of yours in a field, or shares its fields";
        remedy = "To erase them, give each key as \"cairn consume --schema\" shows it, with --key-format json";
    } else if (format == UNDECODED) {
        reason = "the key may be one of yours under a schema that cannot be read";
        remedy = "Check them, and show and erase them with --key-format hex";
    } else if (format == UNNAMED) {
        reason = "the key is one of yours and the topic may have copies";
        remedy = "To erase all records of the keys there, name that topic too";
    }
    (void)fprintf(stderr,
                  "cairn: warning: %s: %" PRId64 " record%s not erased although %s, such as partition %d, offset "
                  "%" PRId64 ". %s%s\n",
                  escaped(topic), left->n, left->n == 1 ? " is" : "s are", reason, left->partition, left->offset,
                  remedy, option);
}

static void report(struct reader *r)
{
    struct key_scan *s = r->scan;

    for (void *at = json_object_iter(r->found); at != NULL; at = json_object_iter_next(r->found, at)) {
        key_forms_add(&s->keys[json_integer_value(json_object_iter_value(at))], json_object_iter_key(at),
                      json_object_iter_key_len(at));
    }
    for (int i = 0; i < s->n_keys; i++) {
        const struct key_list *exact = &s->keys[i].exact;
        for (size_t k = 0; k < exact->n && !s->has_records[i]; k++) {
            s->has_records[i] =
                json_is_true(json_object_getn(r->forms, (char *)exact->items[k].data, exact->items[k].len));
        }
    }
    for (size_t i = 0; i < s->n_topics; i++) {
        for (int format = KEY_TEXT; format <= UNNAMED; format++) {
            s->topics[i].n_left += r->left[i][format].n;
            if (s->warns && r->left[i][format].n > 0) {
                warn_of_left(s->topics[i].name, format, &r->left[i][format]);
            }
        }
    }
    if (r->has_trees && s->other_checksums != NULL) {
        memset(s->other_checksums, true, UINT16_MAX + 1);
    }
    if (s->warns) {
        coded_report(r->coded, true);
    }
}

static void forget_topics(struct key_scan *s)
{
    for (struct key_topic *topic = s->topics; topic < s->topics + s->n_topics; topic++) {
        json_decref(topic->values);
        *topic = (struct key_topic){.name = topic->name, .role = topic->role};
    }
}

static int list_topics(struct reader *r)
{
    const struct key_scan *s = r->scan;
    struct cairn_topic_list *list = NULL;
    struct cairn_error error;

    if (cairn_admin_list_topics(s->cli->client, s->cli->timeout_ms, &list, &error) != 0) {
        return cli_fail(&error);
    }
    for (size_t i = 0; i < list->count; i++) {
        put(r->topics, list->topics[i].name, strlen(list->topics[i].name), json_false());
    }
    for (size_t i = 0; i < s->n_topics && s->topics[i].role == KEY_TOPIC_NAMED; i++) {
        put(r->topics, s->topics[i].name, strlen(s->topics[i].name), json_true());
    }
    cairn_topic_list_free(list);
    return EXIT_OK;
}

/* It goes on after a topic that cannot be read, so that the copies in the others are found. */
static void read_topics(struct reader *r, struct cairn_consumer *consumer)
{
    for (int i = 0; i < r->scan->n_keys; i++) {
        add_key(r, i);
    }
    do {
        r->is_outdated = false;
        forget_topics(r->scan);
        for (r->topic = 0; r->topic < r->scan->n_topics && !r->is_late; r->topic++) {
            r->scan->topics[r->topic].is_read = read_topic(r, consumer) == EXIT_OK;
        }
    } while (r->is_outdated && !r->is_late);
    report(r);
}

void key_scan_run(struct key_scan *scan)
{
    struct reader r = {.scan = scan,
                       .coded = coded_new(scan->cli, false, AVRO_BYTES_GUESS),
                       .raw = coded_new(scan->cli, true, AVRO_BYTES_GUESS),
                       .left = calloc(scan->n_topics, sizeof *r.left)};
    json_t **tables[] = {&r.forms,    &r.found,    &r.bare,     &r.fields,  &r.topics,
                         &r.names[0], &r.names[1], &r.names[2], &r.names[3]};
    const struct arg_list settings = {{"isolation=uncommitted", "fetch_max_wait_ms=10"}, 2};
    struct cairn_options *options = cairn_options_new();
    struct cairn_consumer *consumer = NULL;
    struct cairn_error error;
    int rv = r.coded != NULL && r.raw != NULL && r.left != NULL ? cli_options(scan->cli->command, &settings, options)
                                                                : EXIT_FAILED;

    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
        *tables[i] = json_object();
    }
    forget_topics(scan);
    cli_limit(0);
    if (rv == EXIT_OK) {
        rv = cairn_consumer_open(scan->cli->client, options, &consumer, &error) == 0 ? list_topics(&r)
                                                                                     : cli_fail(&error);
    }
    if (rv == EXIT_OK) {
        read_topics(&r, consumer);
    }
    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
        json_decref(*tables[i]);
    }
    (void)cairn_consumer_close(consumer);
    cairn_options_free(options);
    coded_free(r.coded);
    coded_free(r.raw);
    free(r.left);
}
