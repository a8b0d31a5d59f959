/* The documented file, and --help. */
#include <stdlib.h>
#include <string.h>

#include "node/config/config_internal.h"
#include "proto/base/url_secrets.h"

static void print_lines(FILE *out, const char *indent, const char *text)
{
    while (*text != '\0') {
        size_t n = strcspn(text, "\n");
        fprintf(out, "%s%.*s\n", indent, (int)n, text);
        text += n + (text[n] == '\n');
    }
}

static const char *default_in_words(const struct config_key *key)
{
    if (key->derived != NULL) {
        return key->derived;
    }
    return key->initial != NULL ? key->initial : "not set";
}

void config_print(const struct config *c, FILE *out)
{
    char value[CONFIG_VALUE_MAX_BYTES];
    char allowed[CONFIG_WHY_SIZE];
    fputs(
        "# The configuration of cairnd. Each line is key = value. A '#' starts a comment, at the start of a line or "
        "after a space.\n"
        "# Environment variables (CAIRND_NODE_ID for node.id) override this file. Flags (--node.id=1) override both.\n"
        "# Sizes and durations may have units: 2G or 2GiB (1024^3 bytes), 2GB (1000^3 bytes), 90s, 1h30m, 7d.\n"
        "# To check the file: cairnd --config FILE --check-config. A change takes effect when the node is started "
        "again.\n",
        out);
    for (uint32_t i = 0; i < config_n_keys; i++) {
        const struct config_key *key = &config_keys[i];
        if (key->section != NULL) {
            fprintf(out, "\n# ---- %s ----\n", key->section);
        }
        fputc('\n', out);
        print_lines(out, "# ", key->doc);
        fprintf(out, "# %s. ", key->required && key->initial == NULL ? "Required" : "Optional");
        fprintf(out, "Allowed: %s. ", config_key_allowed(key, allowed));
        fprintf(out, "Default: %s.\n", default_in_words(key));
        config_value_format(key, c, value);
        if (value[0] != '\0' && key->secret) {
            fprintf(out, "#%s is set, and not shown here\n", key->name);
        } else if (value[0] != '\0' && (key->derived == NULL || c->origin[i].source != CONFIG_DEFAULT)) {
            /* Neither "auto" nor a derived default becomes a number: the file may be used on another machine. */
            fprintf(out, "%s = %s\n", key->name, c->origin[i].automatic ? "auto" : value);
        } else {
            fprintf(out, "#%s = %s\n", key->name, key->example);
        }
    }
}

void config_print_sources(const struct config *c, FILE *out)
{
    static const char *const sources[] = {[CONFIG_DEFAULT] = "default",
                                          [CONFIG_FILE] = "file",
                                          [CONFIG_ENVIRONMENT] = "environment",
                                          [CONFIG_FLAG] = "flag"};
    char value[CONFIG_VALUE_MAX_BYTES];

    for (uint32_t i = 0; i < config_n_keys; i++) {
        const struct config_key *key = &config_keys[i];
        config_value_format(key, c, value);
        url_credentials_hide(value, strlen(value));
        if (value[0] != '\0') {
            fprintf(out, "%s = %s # %s%s\n", key->name, key->secret ? "(hidden)" : value, sources[c->origin[i].source],
                    c->origin[i].automatic ? " (auto)" : "");
        }
    }
}

void config_help(FILE *out)
{
    char allowed[CONFIG_WHY_SIZE];
    fputs(
        "cairnd: a node of a Cairn cluster, a distributed replicated log.\n"
        "\n"
        "usage: cairnd [--config FILE] [--key=value]...\n"
        "       cairnd fsck DIR [--json]    check the data directory of a stopped node\n"
        "       cairnd prepare-disk DIR ... create empty logs in DIR of log.dirs, after its failed disk was replaced\n"
        "       cairnd bucket verify URL    check a backup; see cairnd bucket --help\n"
        "       cairnd key new NAME         print a new key for encrypted backups\n"
        "       cairnd explain NAME|FILE... name the equivalents of Kafka's broker settings or KAFKA_ variables\n"
        "       cairnd --check-config ...   check the configuration and print ok or the error; do not start the node\n"
        "       cairnd --print-config ...   print a configuration file with all keys, their values and their "
        "documentation\n"
        "       cairnd --version | --help\n"
        "\n"
        "A value comes from the first of these that sets it:\n"
        "  1. the command line: --node.id=1 or --node.id 1\n"
        "  2. the environment: CAIRND_NODE_ID for node.id\n"
        "  3. the configuration file: --config FILE, or CAIRND_CONFIG, or " CONFIG_FILE_DEFAULT " if it exists\n"
        "  4. the default\n"
        "Unknown keys are errors.\n"
        "\n"
        "signals:\n"
        "  SIGTERM, SIGINT   shut the node down cleanly; a second signal exits immediately\n"
        "  SIGHUP            reopen log.file, for logrotate\n"
        "\n"
        "exit status:\n"
        "  0      the node was stopped by a signal\n"
        "  2      an operator must fix something first: the configuration, or the data directory (another process\n"
        "         uses it, it cannot be written, or it belongs to another node)\n"
        "  other  a possibly transient failure, for example a busy port; start the node again\n"
        "\n"
        "examples:\n"
        "  A cluster of one node, to try things out:\n"
        "    cairnd --node.id=1 --cluster.seeds=1@127.0.0.1:7500 --data.dir=/tmp/cairn\n"
        "  The first of three nodes:\n"
        "    cairnd --node.id=1 --cluster.seeds=1@10.0.0.1:7500,2@10.0.0.2:7500,3@10.0.0.3:7500 \\\n"
        "           --peer.listen=10.0.0.1:7500 --listeners=client@10.0.0.1:7400\n"
        "  Write a configuration file to start from:\n"
        "    cairnd --config /dev/null --print-config > cairnd.conf\n"
        "\n"
        "keys:\n",
        out);
    for (uint32_t i = 0; i < config_n_keys; i++) {
        const struct config_key *key = &config_keys[i];
        if (key->section != NULL) {
            fprintf(out, "  %s\n", key->section);
        }
        fprintf(out, "    --%s=%s%s\n", key->name, key->initial != NULL ? key->initial : key->example,
                key->required && key->initial == NULL ? "   (required, an example)"
                : key->initial == NULL                ? "   (an example)"
                                                      : "");
        print_lines(out, "        ", key->doc);
        fprintf(out, "        Allowed: %s.\n", config_key_allowed(key, allowed));
        if (key->derived != NULL) {
            fprintf(out, "        Default: %s.\n", key->derived);
        }
    }
}
