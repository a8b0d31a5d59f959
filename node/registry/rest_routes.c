/* The addresses of the API. A subject may contain any character, also '/', so the path is split first and unescaped
 * afterwards. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "node/registry/rest_internal.h"

#define PARTS_MAX 6

/* values of rest_route.from_memory */
#define FROM_MEMORY true
#define CONFIRM false

/* clang-format off */
static const struct rest_route routes[] = {
    {"GET", "", rest_get_root, FROM_MEMORY, ACL_NOTHING},
    {"GET", "subjects", rest_get_subjects, CONFIRM, ACL_NOTHING},
    {"GET", "subjects/:/versions", rest_get_versions, CONFIRM, ACL_DESCRIBE},
    {"GET", "subjects/:/versions/:", rest_get_version, CONFIRM, ACL_READ},
    {"GET", "subjects/:/versions/:/schema", rest_get_version_text, CONFIRM, ACL_READ},
    {"GET", "subjects/:/versions/:/referencedby", rest_get_referrers, CONFIRM, ACL_READ},
    {"GET", "schemas", rest_get_schemas, CONFIRM, ACL_NOTHING},
    {"GET", "schemas/types", rest_get_types, FROM_MEMORY, ACL_NOTHING},
    {"GET", "schemas/ids/:", rest_get_schema, FROM_MEMORY, ACL_NOTHING},
    {"GET", "schemas/ids/:/schema", rest_get_schema_text, FROM_MEMORY, ACL_NOTHING},
    {"GET", "schemas/ids/:/subjects", rest_get_schema_subjects, CONFIRM, ACL_NOTHING},
    {"GET", "schemas/ids/:/versions", rest_get_schema_versions, CONFIRM, ACL_NOTHING},
    {"GET", "schemas/guids/:", rest_get_schema_by_guid, FROM_MEMORY, ACL_NOTHING},
    {"GET", "contexts", rest_get_contexts, FROM_MEMORY, ACL_NOTHING},
    {"GET", "v1/metadata/id", rest_get_cluster_id, CONFIRM, ACL_NOTHING},
    {"GET", "v1/metadata/version", rest_get_program_version, FROM_MEMORY, ACL_NOTHING},
    {"GET", "config", rest_get_level, CONFIRM, ACL_DESCRIBE_CONFIGS},
    {"GET", "config/:", rest_get_level, CONFIRM, ACL_DESCRIBE_CONFIGS},
    {"PUT", "config", rest_put_level, CONFIRM, ACL_ALTER_CONFIGS},
    {"PUT", "config/:", rest_put_level, CONFIRM, ACL_ALTER_CONFIGS},
    {"DELETE", "config", rest_delete_level, CONFIRM, ACL_ALTER_CONFIGS},
    {"DELETE", "config/:", rest_delete_level, CONFIRM, ACL_ALTER_CONFIGS},
    {"GET", "mode", rest_get_mode, CONFIRM, ACL_DESCRIBE_CONFIGS},
    {"GET", "mode/:", rest_get_mode, CONFIRM, ACL_DESCRIBE_CONFIGS},
    {"PUT", "mode", rest_put_mode, CONFIRM, ACL_ALTER_CONFIGS},
    {"PUT", "mode/:", rest_put_mode, CONFIRM, ACL_ALTER_CONFIGS},
    {"DELETE", "mode/:", rest_delete_mode, CONFIRM, ACL_ALTER_CONFIGS},
    {"POST", "subjects/:", rest_find, CONFIRM, ACL_READ},
    {"POST", "subjects/:/versions", rest_register, CONFIRM, ACL_WRITE},
    {"POST", "compatibility/subjects/:/versions", rest_check, CONFIRM, ACL_READ},
    {"POST", "compatibility/subjects/:/versions/:", rest_check, CONFIRM, ACL_READ},
    {"DELETE", "subjects/:", rest_delete_versions, CONFIRM, ACL_DELETE},
    {"DELETE", "subjects/:/versions/:", rest_delete_versions, CONFIRM, ACL_DELETE},
};
/* clang-format on */

static int digit_of(char c)
{
    const char *digits = "0123456789abcdef";
    const char *at = c == '\0' ? NULL : strchr(digits, c >= 'A' && c <= 'F' ? c + 32 : c);
    return at == NULL ? -1 : (int)(at - digits);
}

/* In place. False: an escape is wrong, or stands for a NUL. */
static bool unescape(char *text, bool plus_is_blank)
{
    char *to = text;
    for (const char *from = text; *from != '\0'; from++) {
        if (*from == '%') {
            int high = digit_of(from[1]);
            int low = high < 0 ? -1 : digit_of(from[2]);
            if (low < 0 || high + low == 0) {
                return false;
            }
            *to++ = (char)(high * 16 + low);
            from += 2;
        } else {
            *to++ = *from == '+' && plus_is_blank ? ' ' : *from;
        }
    }
    *to = '\0';
    return true;
}

/* Whether @parts follow @path. The parts at ':' become the arguments. */
static bool matches(struct rest *r, const char *path, char *const *parts, unsigned n)
{
    unsigned n_args = 0;
    unsigned i = 0;
    r->args[0] = NULL;
    r->args[1] = NULL;
    while (*path != '\0') {
        size_t size = strcspn(path, "/");
        if (i == n) {
            return false;
        }
        if (path[0] == ':') {
            r->args[n_args++] = parts[i];
        } else if (strlen(parts[i]) != size || memcmp(parts[i], path, size) != 0) {
            return false;
        }
        i++;
        path += size + (path[size] == '/');
    }
    return i == n;
}

static bool is_true(const char *value)
{
    return strcasecmp(value, "true") == 0; /* Python's clients write "True" */
}

static void take_parameter(struct rest_query *q, const char *name, const char *value)
{
    if (strcmp(name, "normalize") == 0) {
        q->normalize = is_true(value);
    } else if (strcmp(name, "deleted") == 0) {
        q->deleted = is_true(value);
    } else if (strcmp(name, "permanent") == 0) {
        q->permanent = is_true(value);
    } else if (strcmp(name, "defaultToGlobal") == 0) {
        q->default_to_global = is_true(value);
    } else if (strcmp(name, "latestOnly") == 0) {
        q->latest_only = is_true(value);
    } else if (strcmp(name, "format") == 0) {
        q->serialized = strcmp(value, "serialized") == 0;
    } else if (strcmp(name, "texts") == 0) {
        q->no_texts = !is_true(value);
    } else if (strcmp(name, "subjectPrefix") == 0) {
        q->prefix = value;
    } else if (strcmp(name, "offset") == 0) {
        q->offset = (uint32_t)strtoul(value, NULL, 10);
    } else if (strcmp(name, "limit") == 0 && value[0] != '-') {
        q->limit = (uint32_t)strtoul(value, NULL, 10);
    }
    /* Others are for features that are not here, and clients send them empty. */
}

static bool parse_query(struct rest *r, char *query)
{
    char *parameter;
    r->query = (struct rest_query){.prefix = "", .limit = REST_LIST_MAX};
    while ((parameter = strsep(&query, "&")) != NULL) {
        char *value = parameter;
        const char *name = strsep(&value, "=");
        if (value != NULL && !unescape(value, true)) {
            return false;
        }
        take_parameter(&r->query, name, value == NULL ? "" : value);
    }
    return true;
}

int rest_parse_target(struct rest *r)
{
    char *parts[PARTS_MAX];
    char *path;
    char *query;
    unsigned n = 0;

    r->words = strdup(r->call->target);
    if (r->words == NULL) {
        return ERR_NOMEM;
    }
    query = r->words;
    path = strsep(&query, "?");
    if (path[0] != '/' || !parse_query(r, query)) {
        return ERR_NOT_FOUND;
    }
    path++;
    while (path != NULL && *path != '\0') {
        if (n == PARTS_MAX) {
            return ERR_NOT_FOUND;
        }
        parts[n] = strsep(&path, "/");
        if (!unescape(parts[n], false)) {
            return ERR_NOT_FOUND;
        }
        n++;
    }
    for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++) {
        if (strcmp(routes[i].method, r->call->method) == 0 && matches(r, routes[i].path, parts, n)) {
            r->route = &routes[i];
            return 0;
        }
    }
    return ERR_NOT_FOUND;
}
