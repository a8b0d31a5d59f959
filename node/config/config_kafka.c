/* Advice for people who bring the settings of a Kafka broker: what takes the place of each key. */
#include "node/config/config_kafka.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "node/config/config_internal.h"
#include "node/fsm/metadata/cluster_config.h"
#include "proto/base/properties.h"

#define KEY_SIZE 160
#define QUOTES "\"'"
#define CAPITALS "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

static const struct {
    const char *keys;
    const char *advice;
} rows[] = {
#define X(keys, advice) {keys, advice},
#include "node/config/kafka_keys.def"
#undef X
};

static const char *find_row(const char *key, bool by_pattern)
{
    char word[KEY_SIZE];

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        for (const char *at = rows[i].keys; *at != '\0'; at += strspn(at, " ")) {
            at += snprintf(word, sizeof word, "%.*s", (int)strcspn(at, " "), at);
            if ((by_pattern ? fnmatch(word, key, 0) : strcmp(word, key)) == 0) {
                return rows[i].advice;
            }
        }
    }
    return NULL;
}

/* Advice in the form of kafka_keys.def, perhaps in @room. NULL: there is none. */
static const char *find_advice(const char *key, char room[CONFIG_ADVICE_SIZE])
{
    const char *advice = find_row(key, false);

    if (advice != NULL) {
        return advice;
    }
    if (config_key_find(key, strlen(key)) != NULL) {
        (void)snprintf(room, CONFIG_ADVICE_SIZE, "use {%s}", key);
        return room;
    }
    if (cluster_config_find(key, NULL) != CLUSTER_CONFIGS) {
        (void)snprintf(room, CONFIG_ADVICE_SIZE, "use [%s]", key);
        return room;
    }
    if (topic_config_find(key) != NULL) {
        return "it is a topic config: set it with \"cairn topic alter\"";
    }
    return find_row(key, true);
}

/* Gives the key that @name stands for, and returns whether @name is an environment variable. */
static bool key_of(const char *name, char key[KEY_SIZE])
{
    static const char *const prefixes[] = {"KAFKA_CFG_", "KAFKA_", CONFIG_VARIABLE_PREFIX, "--", ""};
    size_t i = 0;

    while (strncmp(name, prefixes[i], strlen(prefixes[i])) != 0) {
        i++;
    }
    bool is_variable = isupper((unsigned char)prefixes[i][0]) != 0 ||
                       strspn(name, CAPITALS "_") == strcspn(name, CONFIG_NAME_ENDS); /* such as CLUSTER_ID */
    name += strlen(prefixes[i]);
    (void)snprintf(key, KEY_SIZE, "%.*s", (int)strcspn(name, CONFIG_NAME_ENDS), name);
    for (char *p = key; is_variable && *p != '\0'; p++) {
        *p = (char)(*p == '_' ? '.' : tolower((unsigned char)*p));
    }
    return is_variable;
}

static void render(const char *advice, bool as_variables, char out[CONFIG_ADVICE_SIZE])
{
    const char *cluster = strchr(advice, '[');
    char variable[CONFIG_VARIABLE_MAX];

    out[0] = '\0';
    for (const char *at = advice; *at != '\0';) {
        bool marked = *at == '{' || *at == '[';
        size_t n = strcspn(at + marked, marked ? "}]" : "{[");
        size_t used = strlen(out);
        const struct config_key *key = *at == '{' && as_variables ? config_key_find(at + 1, n) : NULL;
        if (key != NULL) {
            config_key_variable(key, variable);
            (void)snprintf(out + used, CONFIG_ADVICE_SIZE - used, "%s", variable);
        } else {
            (void)snprintf(out + used, CONFIG_ADVICE_SIZE - used, "%s%.*s", *at == '[' ? "the cluster config " : "",
                           (int)n, at + marked);
        }
        at += n + (marked ? 2 : 0);
    }
    if (cluster != NULL) {
        (void)snprintf(out + strlen(out), CONFIG_ADVICE_SIZE - strlen(out), " (cairn config alter %.*s=VALUE)",
                       (int)strcspn(cluster + 1, "]"), cluster + 1);
    }
}

bool config_kafka_advice(const char *name, char out[CONFIG_ADVICE_SIZE])
{
    char key[KEY_SIZE];
    char room[CONFIG_ADVICE_SIZE];
    bool is_variable = key_of(name, key);
    bool is_plain = key[strspn(key, CAPITALS "abcdefghijklmnopqrstuvwxyz0123456789._-")] == '\0';
    const char *advice = is_plain ? find_advice(key, room) : NULL;

    /* listener.name.NAME.KEY is KEY for one listener, and may have a SASL mechanism before KEY. */
    const char *rest = is_plain && strncmp(key, "listener.name.", strlen("listener.name.")) == 0
                           ? strchr(key + strlen("listener.name."), '.')
                           : NULL;
    for (; advice == NULL && rest != NULL; rest = strchr(rest + 1, '.')) {
        advice = find_advice(rest + 1, room);
    }
    render(advice != NULL ? advice : "cairnd --help lists all keys, and cairn config describe the cluster configs",
           is_variable, out);
    return advice != NULL;
}

bool config_kafka_is_secret(const char *name)
{
    static const char *const words[] = {"pass",  "secret", "jaas", "credential", "key",
                                        "token", "licen",  "user", "opts"};

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        if (strcasestr(name, words[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* Whether @text begins with the "export" of a shell or the "-" of a list in a Compose file. */
static bool has_lead(const char *text)
{
    size_t length = strcspn(text, " \t");

    return (length == 1 && text[0] == '-') || (length == strlen("export") && strncmp(text, "export", length) == 0);
}

/* Returns what follows the name. */
static const char *read_name(const char *setting, char name[KEY_SIZE])
{
    setting += strspn(setting, " \t");
    setting += has_lead(setting) ? strcspn(setting, " \t") : 0;
    setting += strspn(setting, " \t" QUOTES);
    size_t length = strcspn(setting, CONFIG_NAME_ENDS QUOTES);
    (void)snprintf(name, KEY_SIZE, "%.*s", (int)length, setting);
    return setting + length;
}

/* @setting may have a value, which is never printed. Returns whether its name is known. */
static bool explain(const char *setting)
{
    char advice[CONFIG_ADVICE_SIZE];
    char name[KEY_SIZE];
    char quoted[2 * KEY_SIZE];

    (void)read_name(setting, name);
    bool known = config_kafka_advice(name, advice);
    printf("%s: %s%s\n", log_quote(quoted, sizeof quoted, name), known ? "" : "no equivalent is known; ", advice);
    return known;
}

static bool explain_file(const char *path)
{
    struct properties file;
    char errmsg[ERRMSG_SIZE];
    char advice[CONFIG_ADVICE_SIZE];
    bool is_read = properties_read(strcmp(path, "-") == 0 ? "/dev/stdin" : path, &file, errmsg) == 0;
    bool known = is_read;

    if (!is_read) {
        (void)fprintf(stderr, "cairnd: %s: %s\n", log_quote(advice, sizeof advice, path), errmsg);
    }
    for (size_t i = 0; is_read && i < file.count; i++) {
        const struct property *p = &file.items[i];
        char name[KEY_SIZE];
        const char *rest = read_name(has_lead(p->key) ? p->value : p->key, name);
        const char *value = has_lead(p->key) ? rest + strspn(rest, CONFIG_NAME_ENDS QUOTES) : p->value;

        if (config_kafka_advice(name, advice) || (strpbrk(name, "._") != NULL && value[0] != '\0')) {
            known &= explain(name);
        } else { /* it may be the rest of a secret, after a line that lacks its backslash */
            printf("line %u: no equivalent is known\n", p->line);
            known = false;
        }
    }
    properties_close(&file);
    return known;
}

/* A file that is missing counts too, so that it is not taken for an unknown key. */
static bool is_file(const char *argument)
{
    struct stat status;

    return strcmp(argument, "-") == 0 || (stat(argument, &status) == 0 && !S_ISDIR(status.st_mode)) ||
           (strpbrk(argument, CONFIG_NAME_ENDS) == NULL &&
            (strchr(argument, '/') != NULL || fnmatch("*.properties", argument, 0) == 0));
}

int config_explain_main(int argc, char **argv)
{
    bool known = true;

    if (argc == 0 || strcmp(argv[0], "--help") == 0) {
        (void)fputs("usage: cairnd explain NAME|FILE...\nSays what takes the place of each key of Kafka's "
                    "server.properties, or of each KAFKA_ variable.\nFILE is a .properties file, a shell's "
                    "exports, the environment of a Compose service, or - for standard input.\nValues are never "
                    "printed. The exit status is 1 if a name is not known, or a file cannot be read.\n",
                    argc == 0 ? stderr : stdout);
        return argc == 0 ? 2 : EXIT_SUCCESS;
    }
    for (int i = 0; i < argc; i++) {
        known &= is_file(argv[i]) ? explain_file(argv[i]) : explain(argv[i]);
    }
    return fflush(stdout) == 0 && known ? EXIT_SUCCESS : EXIT_FAILURE;
}
