#include "client/cli/restore/restore_notes.h"

#include <stdio.h>
#include <string.h>

#include "client/cli/output/escape.h"
#include "client/cli/output/warnings.h"
#include "proto/api/json_bytes.h"

#define SHELL_SAFE "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+.,:/@%"

/* One command for each, in the order in which to run them. A cluster may refuse one, and still take the others. */
enum config_kind { CONFIG_GENERAL, CONFIG_NODES, CONFIG_BUCKET, CONFIG_TLS, CONFIG_ACCESS, CONFIG_KINDS };

static bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static enum config_kind kind_of(const char *key)
{
    if (strstr(key, "authentication") != NULL || strstr(key, "authorization") != NULL) {
        return CONFIG_ACCESS;
    }
    if (strstr(key, "tls") != NULL) {
        return CONFIG_TLS;
    }
    if (starts_with(key, "bucket.")) {
        return CONFIG_BUCKET;
    }
    return starts_with(key, "node.") ? CONFIG_NODES : CONFIG_GENERAL;
}

static void print_for_shell(const char *text)
{
    if (text[strspn(text, SHELL_SAFE)] == '\0') {
        printf("%s", text);
        return;
    }
    printf("'");
    for (const char *c = escaped(text); *c != '\0'; c++) {
        if (*c == '\'') {
            printf("'\\''");
        } else {
            printf("%c", *c);
        }
    }
    printf("'");
}

void restore_print_missing_configs(const Cairn__Native__RestoreResponse *response)
{
    bool names_bucket = false;

    if (response->n_missing_configs > 0) {
        printf("\nThese cluster configs of the source are not restored. To apply them:\n");
    }
    for (enum config_kind kind = 0; kind < CONFIG_KINDS; kind++) {
        size_t printed = 0;
        for (size_t i = 0; i < response->n_missing_configs; i++) {
            const Cairn__Native__RestoreConfig *config = response->missing_configs[i];
            if (kind_of(config->key) == kind) {
                printf("%s", printed == 0 ? "  cairn config alter " : " ");
                print_for_shell(config->key);
                printf("=");
                print_for_shell(config->value);
                printed++;
            }
        }
        printf("%s", printed > 0 ? "\n" : "");
        names_bucket = names_bucket || (kind == CONFIG_BUCKET && printed > 0);
    }
    if (names_bucket) {
        printf("In a drill, do not set the source's bucket.\n");
    }
    for (size_t i = 0; i < response->n_missing_configs && !response->job->spec->applies_erasures; i++) {
        if (strcmp(response->missing_configs[i]->key, "erase.deadline.ms") == 0) {
            printf("Erased records may be back. After the finish, repeat \"cairn erase key\" before applications "
                   "start.\nThen wait with \"cairn erase now --until unreadable\".\n");
        }
    }
}

void restore_print_warnings(const Cairn__Native__RestoreResponse *response)
{
    (void)fflush(stdout);
    for (size_t i = 0; i < response->n_warnings; i++) {
        cli_warn_on_stderr(response->warnings[i]);
    }
}

void restore_add_notes(json_t *document, const Cairn__Native__RestoreResponse *response)
{
    json_t *configs = json_array();
    json_t *warnings = json_array();

    for (size_t i = 0; i < response->n_missing_configs; i++) {
        json_t *config = json_object();
        json_text_set(config, "key", response->missing_configs[i]->key);
        json_text_set(config, "value", response->missing_configs[i]->value);
        json_array_append_new(configs, config);
    }
    for (size_t i = 0; i < response->n_warnings; i++) {
        json_array_append_new(warnings, json_string(response->warnings[i]));
    }
    json_object_set_new(document, "missing_configs", configs);
    json_object_set_new(document, "warnings", warnings);
}
