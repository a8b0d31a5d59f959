/* The query parameters of a request. Each one has its effect, or the request is refused. */
#include <openssl/crypto.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "node/registry/rest_internal.h"

enum kind {
    FLAG,   /* bool */
    NUMBER, /* uint32_t; -1 leaves the default */
    TEXT,   /* const char * */
    FORMAT, /* enum rest_format */
    HONORED /* it asks for what every answer does anyway */
};

struct parameter {
    const char *name;
    enum kind kind;
    size_t offset;
};

#define AT(member) offsetof(struct rest_query, member)

/* Some clients add the same parameters to all requests of an operation, so any route takes any of them. */
static const struct parameter parameters[] = {
    {"aliases", HONORED, 0}, /* there are no aliases to add to a list */
    {"algorithm", TEXT, AT(algorithm)},
    {"checkCompatibility", FLAG, AT(check_compatibility)},
    {"contextPrefix", TEXT, AT(context_prefix)},
    {"defaultToGlobal", FLAG, AT(default_to_global)},
    {"deleted", FLAG, AT(deleted)},
    {"deletedAsNegative", FLAG, AT(deleted_as_negative)},
    {"deletedOnly", FLAG, AT(deleted_only)},
    {"deleted_only", FLAG, AT(deleted_only)}, /* confluent-kafka-python's spelling */
    {"fetchMaxId", FLAG, AT(fetch_max_id)},
    {"force", FLAG, AT(force)},
    {"format", FORMAT, AT(format)},
    {"latestOnly", FLAG, AT(latest_only)},
    {"lenient", FLAG, AT(lenient)},
    {"limit", NUMBER, AT(limit)},
    {"namesOnly", FLAG, AT(names_only)},
    {"normalize", FLAG, AT(normalize)},
    {"offset", NUMBER, AT(offset)},
    {"permanent", FLAG, AT(permanent)},
    {"referenceFormat", HONORED, 0}, /* references are stored with their context */
    {"reference_format", HONORED, 0},
    {"subject", TEXT, AT(subject)},
    {"subjectPrefix", TEXT, AT(prefix)},
    {"texts", FLAG, AT(texts)},
    {"verbose", FLAG, AT(verbose)},
};

bool rest_unescape(char *text, bool plus_is_blank)
{
    char *to = text;
    for (const char *from = text; *from != '\0'; from++) {
        if (*from == '%') {
            int high = OPENSSL_hexchar2int((unsigned char)from[1]);
            int low = high < 0 ? -1 : OPENSSL_hexchar2int((unsigned char)from[2]);
            if (low < 0 || high + low == 0) {
                return false;
            }
            *to++ = (char)(high * 16 + low);
            from += 2;
        } else if (*from == '+' && plus_is_blank) {
            *to++ = ' ';
        } else {
            *to++ = *from;
        }
    }
    *to = '\0';
    return true;
}

/* The read_ functions return NULL, or what they expected instead of @value. */

static const char *read_flag(const char *value, bool *out)
{
    *out = strcasecmp(value, "true") == 0; /* Python's clients write "True" */
    return *out || strcasecmp(value, "false") == 0 ? NULL : "true or false";
}

static const char *read_number(const char *value, uint32_t *out)
{
    char *end;
    long long number = strtoll(value, &end, 10);

    if (*end != '\0' || number < -1) {
        return "a number from 0 on";
    }
    if (number >= 0) {
        *out = number < REST_NO_LIMIT ? (uint32_t)number : REST_NO_LIMIT - 1;
    }
    return NULL;
}

static const char *read_format(const char *value, enum rest_format *out)
{
    static const char *const names[] = {[REST_FORMAT_DEFAULT] = "default",
                                        [REST_FORMAT_SERIALIZED] = "serialized",
                                        [REST_FORMAT_RESOLVED] = "resolved"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcasecmp(value, names[i]) == 0) {
            *out = (enum rest_format)i;
            return NULL;
        }
    }
    return "default, resolved or serialized";
}

static const char *read_value(struct rest_query *q, const struct parameter *p, const char *value)
{
    void *to = (char *)q + p->offset;

    switch (p->kind) {
    case FLAG:
        return read_flag(value, to);
    case NUMBER:
        return read_number(value, to);
    case FORMAT:
        return read_format(value, to);
    case TEXT:
        *(const char **)to = value;
        return NULL;
    case HONORED:
    default:
        return NULL;
    }
}

/* The n-th "key" belongs to the n-th "value". */
static bool read_property(struct rest *r, json_t **list, const char *value)
{
    *list = *list != NULL ? *list : json_array();
    if (json_array_append_new(*list, json_string(value)) != 0) {
        rest_fail(r, REST_BAD_PARAMETER, "the parameters \"key\" and \"value\" must be UTF-8");
        return false;
    }
    return true;
}

static bool read_parameter(struct rest *r, const char *name, const char *value)
{
    const char *expected;

    if (r->route->run == rest_get_by_metadata && (strcmp(name, "key") == 0 || strcmp(name, "value") == 0)) {
        return read_property(r, name[0] == 'k' ? &r->query.keys : &r->query.values, value);
    }
    if (r->route->run == rest_check_rules && (strcmp(name, "keyOf") == 0 || strcmp(name, "valueOf") == 0)) {
        r->query.topic = value;
        r->query.is_key = name[0] == 'k';
        return true;
    }
    /* Serializers name their subject's context, but all contexts share the KEKs, as in Confluent's registry. */
    if (strcmp(name, "context") == 0 && (r->route->run == rest_get_kek || r->route->run == rest_register_kek)) {
        return true;
    }
    /* Clients send the parameters that their callers did not set, too. */
    if (value[0] == '\0') {
        return true;
    }
    for (size_t i = 0; i < sizeof parameters / sizeof parameters[0]; i++) {
        if (strcmp(name, parameters[i].name) != 0) {
            continue;
        }
        expected = read_value(&r->query, &parameters[i], value);
        if (expected != NULL) {
            rest_fail(r, REST_BAD_PARAMETER, "the parameter \"%s\" must be %s, not \"%.40s\"", name, expected, value);
        }
        return expected == NULL;
    }
    /* To switch off a feature that is not here asks for nothing. */
    if (strcasecmp(value, "false") == 0 || value[strspn(value, "0")] == '\0') {
        return true;
    }
    rest_fail(r, REST_BAD_PARAMETER, "the parameter \"%.40s\" is not supported", name);
    return false;
}

bool rest_parse_query(struct rest *r, char *query)
{
    char *value;

    r->query = (struct rest_query){.prefix = "",
                                   .subject = "",
                                   .context_prefix = "",
                                   .limit = REST_NO_LIMIT,
                                   .texts = true,
                                   .names_only = true,
                                   .lenient = true,
                                   .check_compatibility = true,
                                   .verbose = true,
                                   .force = r->call->force_rules && strcmp(r->call->method, "POST") != 0};
    while ((value = strsep(&query, "&")) != NULL) {
        const char *name = strsep(&value, "=");
        if (name[0] == '\0') {
            continue;
        }
        if (value == NULL || !rest_unescape(value, true)) {
            rest_fail(r, REST_BAD_PARAMETER, "the parameter \"%.40s\" has no value, or a wrong %%-escape", name);
            return false;
        }
        if (!read_parameter(r, name, value)) {
            return false;
        }
    }
    return true;
}

/* ---- paging ----------------------------------------------------------------------------------------------------- */

bool rest_page_next(struct rest *r)
{
    uint64_t at = r->n_listed++;
    return at >= r->query.offset && at - r->query.offset < r->query.limit;
}

void rest_list_begin(struct rest *r)
{
    r->n_listed = 0;
    putc('[', rest_write(r));
}

bool rest_list_next(struct rest *r)
{
    bool on_page = rest_page_next(r);
    if (on_page && r->n_listed - 1 > r->query.offset) {
        putc(',', rest_write(r));
    }
    return on_page;
}

void rest_list_end(struct rest *r)
{
    putc(']', rest_write(r));
    rest_finish(r);
}
