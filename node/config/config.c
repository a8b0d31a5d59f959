/* Reads the configuration from its sources: defaults, the file, the environment, flags. */
#include "node/config/config.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/config/config_internal.h"
#include "node/config/config_kafka.h"
#include "proto/base/text.h"

#define WHERE_SIZE (ENV_PATH_MAX + 128)
#define QUOTED_SIZE 160 /* text from the user in an error line, escaped and cut */
#define EXPLAIN_HINT ". For a whole server.properties, run cairnd explain FILE"

struct load {
    struct config *c;
    const struct config_input *input;
    const char *file; /* NULL: not named */
    char file_variable[ENV_PATH_MAX + 1]; /* one byte more, so that a path that is too long stays so */
    char *errmsg;
};

/* ---- one value ---- */

/* Adds to the one line of warnings, as far as it has room. */
__attribute__((format(printf, 2, 3))) static void warn(struct load *l, const char *format, ...)
{
    char *line = l->c->warning;
    va_list arguments;

    (void)snprintf(line + strlen(line), CONFIG_WARNING_SIZE - strlen(line), "%s", line[0] != '\0' ? "; " : "");
    va_start(arguments, format);
    (void)vsnprintf(line + strlen(line), CONFIG_WARNING_SIZE - strlen(line), format, arguments);
    va_end(arguments);
}

/* Quotes are valid in paths and free text, and a node may have its data under such a path. */
static bool may_have_quotes(const struct config_key *key)
{
    return key->type == CONFIG_PATH || key->type == CONFIG_DIRS || key->type == CONFIG_TEXT;
}

/* @where: "/etc/cairn/cairnd.conf:12: ". Errors: ERR_CONFIG. */
static int set(struct load *l, const char *where, const struct config_key *key, const char *value,
               enum config_source source, uint32_t line)
{
    uint32_t at = (uint32_t)(key - config_keys);
    char why[CONFIG_WHY_SIZE];
    char allowed[CONFIG_WHY_SIZE];
    char quoted[QUOTED_SIZE];

    log_quote(quoted, sizeof quoted, key->secret ? "(not shown)" : value);
    if (source != CONFIG_DEFAULT && l->c->origin[at].source == source) {
        if (source == CONFIG_FILE) {
            snprintf(l->errmsg, CONFIG_ERRMSG_SIZE,
                     "%s%s = %s: given twice, the first time in line %" PRIu32 "; remove one of them", where, key->name,
                     quoted, l->c->origin[at].line);
        } else {
            snprintf(l->errmsg, CONFIG_ERRMSG_SIZE, "%s%s = %s: given twice; remove one of them", where, key->name,
                     quoted);
        }
        return ERR_CONFIG;
    }
    if (config_value_parse(key, value, l->c, why) != 0) {
        bool from_kafka = strcmp(key->name, "listeners") == 0 && strstr(value, "://") != NULL;
        snprintf(l->errmsg, CONFIG_ERRMSG_SIZE, "%s%s = %s: %s%sallowed: %s%s", where, key->name, quoted, why,
                 why[0] == '\0' ? "" : "; ", config_key_allowed(key, allowed),
                 from_kafka ? ". The addresses for Kafka clients belong in kafka.listeners" EXPLAIN_HINT : "");
        return ERR_CONFIG;
    }
    if (may_have_quotes(key) && (value[0] == '"' || value[0] == '\'')) {
        warn(l, "%sthe quotes are part of the value of %s, so remove them unless you mean that", where, key->name);
    }
    l->c->origin[at].source = source;
    l->c->origin[at].line = line;
    return 0;
}

/* @value NULL: it must not be shown. */
static int unknown(struct load *l, const char *where, const char *name, const char *value)
{
    char bare[QUOTED_SIZE];
    char quoted_name[QUOTED_SIZE];
    char quoted[QUOTED_SIZE];
    char advice[CONFIG_ADVICE_SIZE];

    snprintf(bare, sizeof bare, "%.*s", (int)strcspn(name, CONFIG_NAME_ENDS), name); /* a flag comes with its value */
    log_quote(quoted_name, sizeof quoted_name, bare);
    bool hidden =
        value == NULL || config_kafka_is_secret(bare) || config_kafka_is_secret(value) || strchr(value, '@') != NULL;
    log_quote(quoted, sizeof quoted, hidden ? "(not shown)" : value);
    bool of_kafka = config_kafka_advice(name, advice);
    snprintf(l->errmsg, CONFIG_ERRMSG_SIZE, "%s%s = %s: unknown key; %s%s", where, quoted_name, quoted, advice,
             of_kafka ? EXPLAIN_HINT : "");
    return ERR_CONFIG;
}

static void set_defaults(struct load *l)
{
    for (uint32_t i = 0; i < config_n_keys; i++) {
        if (config_keys[i].initial != NULL) {
            int rv = set(l, "default: ", &config_keys[i], config_keys[i].initial, CONFIG_DEFAULT, 0);
            assert(rv == 0);
            (void)rv;
        }
    }
}

/* ---- the file ---- */

/* A comment begins with a '#' at the start of the line or after a space, except in a quoted value. */
static void cut_comment(char *text)
{
    const char *value = text + strcspn(text, "=");

    value += *value == '=' ? 1 + strspn(value + 1, " \t") : 0;
    for (char *p = text; *p != '\0'; p++) {
        if (p == value && (*p == '"' || *p == '\'') && strchr(p + 1, *p) != NULL) {
            p = strchr(p + 1, *p);
        } else if (*p == '#' && (p == text || p[-1] == ' ' || p[-1] == '\t')) {
            *p = '\0';
            return;
        }
    }
}

static int set_line(struct load *l, char *text, uint32_t line)
{
    char where[WHERE_SIZE];
    char quoted[QUOTED_SIZE];
    snprintf(where, sizeof where, "%s:%" PRIu32 ": ", l->c->file, line);
    cut_comment(text);
    text = text_trim(text);
    if (*text == '\0') {
        return 0;
    }
    char *end = text + strcspn(text, CONFIG_NAME_ENDS);
    char *equals = end + strspn(end, " \t\f\r");
    if (*equals != '=' || *text == '!') { /* as in a .properties file. What follows the name may be a secret */
        char advice[CONFIG_ADVICE_SIZE];
        *(*text == '!' ? text + 1 : end) = '\0';
        if (config_key_find(text, strlen(text)) == NULL && config_kafka_advice(text, advice)) {
            return unknown(l, where, text, NULL);
        }
        snprintf(l->errmsg, CONFIG_ERRMSG_SIZE, "%s%s: not a setting; allowed: key = value" EXPLAIN_HINT, where,
                 log_quote(quoted, sizeof quoted, text));
        return ERR_CONFIG;
    }
    *equals = '\0';
    const char *value = text_unquote(equals + 1);
    const char *name = text_trim(text);
    const struct config_key *key = config_key_find(name, strlen(name));
    if (key == NULL) {
        return unknown(l, where, name, value);
    }
    return set(l, where, key, value, CONFIG_FILE, line);
}

/* The caller frees *out, which ends with a NUL. Errors: ERR_NOT_FOUND without a text; others with errmsg. */
static int read_file(struct load *l, const char *path, char **out)
{
    char why[ERRMSG_SIZE];
    int rv = text_read_file(path, CONFIG_FILE_MAX_BYTES, out, why);
    if (rv != 0 && rv != ERR_NOT_FOUND) {
        snprintf(l->errmsg, CONFIG_ERRMSG_SIZE, "%s: %s: %s", path,
                 rv == ERR_MALFORMED || rv == ERR_TOO_BIG ? "not a configuration file" : "cannot be read", why);
    }
    return rv;
}

/* The sample of earlier releases sets each key to its default. So these two lines are nobody's decision (I19). */
static void ignore_former_offsets_retention(struct load *l, char *data)
{
    static const char lines[] = "Default: 10080.\noffsets.retention.minutes = 10080\n";
    char *found = strstr(data, lines);

    if (found != NULL) {
        strchr(found, '\n')[1] = '#';
        warn(l, "offsets.retention.minutes = 10080 is ignored, because it is from an earlier release's sample. Delete "
                "it, or write 7d if offsets should expire");
    }
}

static int load_file(struct load *l)
{
    const char *path = l->file != NULL ? l->file : l->input->file_default;
    char *data;
    if (path == NULL) {
        return 0;
    }
    if (*path == '\0' || strlen(path) >= sizeof l->c->file) {
        snprintf(l->errmsg, CONFIG_ERRMSG_SIZE, "--config \"%.64s\": not a path; allowed: a path of 1 to %zu bytes",
                 path, sizeof l->c->file - 1);
        return ERR_CONFIG;
    }
    int rv = read_file(l, path, &data);
    if (rv == ERR_NOT_FOUND && l->file == NULL) {
        return 0;
    }
    if (rv != 0) {
        if (rv == ERR_NOT_FOUND) {
            snprintf(l->errmsg, CONFIG_ERRMSG_SIZE, "%s: the configuration file does not exist", path);
        }
        return rv == ERR_NOMEM ? rv : ERR_CONFIG;
    }
    snprintf(l->c->file, sizeof l->c->file, "%s", path);
    ignore_former_offsets_retention(l, data);
    uint32_t line = 1;
    char *rest = data;
    for (char *text = strsep(&rest, "\n"); rv == 0 && text != NULL; text = strsep(&rest, "\n"), line++) {
        rv = set_line(l, text, line);
    }
    free(data);
    return rv;
}

/* ---- the environment ---- */

#define VARIABLE_CONFIG "CAIRND_CONFIG"

static const struct config_key *key_of_variable(const char *name, size_t length)
{
    char variable[CONFIG_VARIABLE_MAX];
    for (uint32_t i = 0; i < config_n_keys; i++) {
        config_key_variable(&config_keys[i], variable);
        if (strlen(variable) == length && memcmp(variable, name, length) == 0) {
            return &config_keys[i];
        }
    }
    return NULL;
}

static void warn_ignored(struct load *l, const char *name, uint32_t n)
{
    warn(l,
         "%" PRIu32 " environment variables were ignored, the first is %s. Kubernetes sets them for a Service whose "
         "name begins with cairnd. To avoid them, set enableServiceLinks: false in the pod",
         n, name);
}

/* As Compose and Kubernetes hand it over: a folded YAML value ends with a newline, and - NAME="value" keeps its quotes. */
static int set_variable(struct load *l, const char *where, const struct config_key *key, const char *value)
{
    char *copy = strdup(value);

    if (copy == NULL) {
        (void)snprintf(l->errmsg, CONFIG_ERRMSG_SIZE, "out of memory");
        return ERR_NOMEM;
    }
    const char *text = text_trim(may_have_quotes(key) ? copy : text_unquote(copy));
    int rv = set(l, where, key, text, CONFIG_ENVIRONMENT, 0);
    free(copy);
    return rv;
}

static int load_environment(struct load *l)
{
    char first_ignored[QUOTED_SIZE] = "";
    uint32_t ignored = 0;
    for (char *const *p = l->input->envp; p != NULL && *p != NULL; p++) {
        const char *equals = strchrnul(*p, '=');
        size_t length = (size_t)(equals - *p);
        const char *value = *equals == '=' ? equals + 1 : equals;
        char name[QUOTED_SIZE];
        char where[WHERE_SIZE];
        int rv;
        if (strncmp(*p, CONFIG_VARIABLE_PREFIX, strlen(CONFIG_VARIABLE_PREFIX)) != 0 ||
            (length == strlen(VARIABLE_CONFIG) && memcmp(*p, VARIABLE_CONFIG, length) == 0)) {
            continue;
        }
        snprintf(name, sizeof name, "%.*s", (int)length, *p);
        const struct config_key *key = key_of_variable(*p, length);
        if (key == NULL && config_variable_of_kubernetes(*p)) {
            if (ignored == 0) {
                memcpy(first_ignored, name, sizeof first_ignored);
            }
            ignored++;
            continue;
        }
        if (key == NULL) {
            rv = unknown(l, "environment: ", name, value);
        } else {
            snprintf(where, sizeof where, "environment %s: ", name);
            rv = set_variable(l, where, key, value);
        }
        if (rv != 0) {
            return rv;
        }
    }
    if (ignored > 0) {
        warn_ignored(l, first_ignored, ignored);
    }
    return 0;
}

static const char *file_of_environment(struct load *l)
{
    size_t length = strlen(VARIABLE_CONFIG "=");
    for (char *const *p = l->input->envp; p != NULL && *p != NULL; p++) {
        if (strncmp(*p, VARIABLE_CONFIG "=", length) == 0) {
            (void)snprintf(l->file_variable, sizeof l->file_variable, "%s", *p + length);
            return text_trim(l->file_variable);
        }
    }
    return NULL;
}

/* ---- flags ---- */

static int usage(struct load *l, const char *argument, const char *what)
{
    char quoted[QUOTED_SIZE];
    snprintf(l->errmsg, CONFIG_ERRMSG_SIZE, "%s: %s (see cairnd --help)", log_quote(quoted, sizeof quoted, argument),
             what);
    return ERR_CONFIG;
}

static bool action_of(const char *argument, enum config_action *action)
{
    static const struct {
        const char *flag;
        enum config_action action;
    } actions[] = {{"--check-config", CONFIG_CHECK},
                   {"--print-config", CONFIG_PRINT},
                   {"--help", CONFIG_HELP},
                   {"-h", CONFIG_HELP},
                   {"--version", CONFIG_VERSION}};
    for (size_t i = 0; i < sizeof actions / sizeof actions[0]; i++) {
        if (strcmp(argument, actions[i].flag) == 0) {
            *action = actions[i].action;
            return true;
        }
    }
    return false;
}

/* Split a flag into name and value: "--key=value", "--key value", and for a bool also "--key" alone. *i becomes the
 * index of the last argument that was used. *length is that of the name with "--". *value is NULL if the value is
 * missing. */
static void split_flag(const struct config_input *input, int *i, size_t *length, const char **value, bool is_bool)
{
    const char *argument = input->argv[*i];
    const char *next = *i + 1 < input->argc ? input->argv[*i + 1] : NULL;
    *length = strcspn(argument, "=");
    if (argument[*length] == '=') {
        *value = argument + *length + 1;
    } else if (is_bool && (next == NULL || (strcasecmp(next, "true") != 0 && strcasecmp(next, "false") != 0))) {
        *value = "true";
    } else {
        *value = next;
        (*i)++;
    }
}

/* Called twice, because flags override the file. First with @values false: this finds only the action and the name of
 * the file. */
static int load_flags(struct load *l, bool values)
{
    const struct config_input *input = l->input;
    for (int i = 1; i < input->argc; i++) {
        const char *argument = input->argv[i];
        enum config_action action;
        const char *value;
        size_t length;
        int rv = 0;
        if (strncmp(argument, "--", 2) != 0 && strcmp(argument, "-h") != 0) {
            return usage(l, argument, "not a flag; allowed: --key=value");
        }
        if (action_of(argument, &action)) {
            if (!values && l->c->action != CONFIG_RUN && l->c->action != action) {
                return usage(l, argument,
                             "only one of --check-config, --print-config, --help and --version is allowed");
            }
            l->c->action = action;
            continue;
        }
        length = strcspn(argument, "=");
        const struct config_key *key = config_key_find(argument + 2, length - 2);
        bool is_config = length == strlen("--config") && strncmp(argument, "--config", length) == 0;
        split_flag(input, &i, &length, &value, key != NULL && key->type == CONFIG_BOOL);
        if (key == NULL && !is_config) {
            return unknown(l, "flags: ", argument, value != NULL ? value : "");
        }
        if (value == NULL) {
            return usage(l, argument, "the value is missing");
        }
        if (is_config && !values) {
            rv = l->file == NULL ? 0 : usage(l, argument, "given twice; remove one of them");
            l->file = value;
        } else if (!is_config && values) {
            rv = set(l, "flags: ", key, value, CONFIG_FLAG, 0);
        }
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

static int load_all(struct load *l)
{
    set_defaults(l);
    int rv = load_flags(l, false);
    if (rv != 0 || l->c->action == CONFIG_HELP || l->c->action == CONFIG_VERSION) {
        return rv;
    }
    if (l->file == NULL) {
        l->file = file_of_environment(l);
    }
    rv = load_file(l);
    if (rv == 0) {
        rv = load_environment(l);
    }
    if (rv == 0) {
        rv = load_flags(l, true);
    }
    return rv != 0 ? rv : config_derive(l->c, l->errmsg);
}

int config_load(struct config *c, const struct config_input *input, char *errmsg)
{
    struct load l = {.c = c, .input = input, .errmsg = errmsg};
    memset(c, 0, sizeof *c);
    c->machine = input->machine;
    int rv = load_all(&l);
    if (rv != 0) {
        /* The message may quote text from the user. Make sure that it is one line. */
        for (char *p = errmsg; *p != '\0'; p++) {
            *p = (unsigned char)*p < 0x20 || *p == 0x7f ? '?' : *p;
        }
    }
    return rv;
}
