/* Reads the topics and keys of "cairn erase key" from its operands or a file, and warns of likely mistakes. */
#include <string.h>
#include <unistd.h>

#include "client/cli/erase/erasure.h"
#include "proto/base/text.h"
#include "proto/base/utf8.h"

#define FILE_MAX_BYTES (64U << 20)
#define PLACES_SHOWN 20

static int add_key(struct erasure *e, char *key, unsigned place)
{
    if (e->n_keys == KEYS_MAX) {
        return cli_usage(e->cli->command, "give at most %d keys, and wait for their round before the next ones",
                         KEYS_MAX);
    }
    e->places[e->n_keys] = place;
    e->keys[e->n_keys++] = key;
    return EXIT_OK;
}

/* Spreadsheets put quotes around a cell, and editors leave blanks. In JSON, quotes belong to the key. */
static int read_keys(struct erasure *e)
{
    const struct key_args *a = &e->args.key;
    bool is_json = a->schema != NULL || (a->format != NULL && strcmp(a->format, "json") == 0);
    unsigned line_number = 0;
    bool has_warned = false;
    char errmsg[ERRMSG_SIZE];
    int rv = strcmp(e->args.file, "-") == 0 ? text_read_fd(STDIN_FILENO, FILE_MAX_BYTES, &e->file_text, errmsg)
                                            : text_read_file(e->args.file, FILE_MAX_BYTES, &e->file_text, errmsg);

    if (rv != 0) {
        return cli_usage(e->cli->command, "--keys-file %s: %s%s", e->args.file, errmsg,
                         rv == ERR_MALFORMED ? ". If the keys themselves are not UTF-8, use --key-format hex" : "");
    }
    for (char *rest = e->file_text; rest != NULL && rv == EXIT_OK;) {
        char *line = text_trim(strsep(&rest, "\n"));
        bool has_columns = !is_json && strpbrk(line, ",;\t") != NULL;
        char *key = is_json ? line : text_unquote(line);
        line_number++;
        if (!has_warned && (has_columns || key != line)) {
            has_warned = true;
            (void)fprintf(stderr, "cairn: warning: line %u %s. Check the keys with --dry-run\n", line_number,
                          key != line ? "has quotes, which do not count as part of its key"
                                      : "seems to have several columns, but the whole line is one key");
        }
        rv = key[0] != '\0' ? add_key(e, key, line_number) : EXIT_OK;
    }
    return rv;
}

int erasure_read_keys(struct erasure *e, char **words, int count)
{
    const struct command *command = e->cli->command;
    struct arg_list *topics = &e->args.topics;
    bool has_topic_operand = topics->count == 0 && count > 0;
    int rv = EXIT_OK;

    for (char *rest = has_topic_operand ? words[0] : NULL; rest != NULL;) {
        if (topics->count == ARG_LIST_MAX) {
            return cli_usage(command, "give at most %d topics", ARG_LIST_MAX);
        }
        topics->items[topics->count++] = strsep(&rest, ",");
    }
    if (e->args.dry_run && e->args.skip_scan) {
        return cli_usage(command, "give either --dry-run or --skip-scan");
    }
    /* Otherwise the names of further topics would be erased as keys. */
    if (e->args.file != NULL && count > has_topic_operand) {
        return cli_usage(command, "give either keys or --keys-file; separate several topics with commas");
    }
    for (int i = has_topic_operand; i < count && rv == EXIT_OK; i++) {
        rv = add_key(e, words[i], (unsigned)e->n_keys + 1);
    }
    if (rv == EXIT_OK && topics->count > 0 && e->args.file != NULL) {
        rv = read_keys(e);
    }
    if (rv == EXIT_OK && e->n_keys == 0) {
        return cli_usage(command, "%s", e->file_text != NULL ? "--keys-file has no keys" : "give a topic and a key");
    }
    return rv != EXIT_OK ? rv : key_args_check(command, &e->args.key, e->keys, e->n_keys);
}

void erasure_warn_of_marked(struct erasure *e, const char *problem)
{
    int n = 0;

    for (int i = 0; i < e->n_keys; i++) {
        if (e->is_marked[i] && n++ < PLACES_SHOWN) {
            const char *first = e->args.file != NULL ? "cairn: warning: line " : "cairn: warning: key number ";
            (void)fprintf(stderr, "%s%u", n == 1 ? first : ", ", e->places[i]);
        }
        e->is_marked[i] = false;
    }
    if (n > PLACES_SHOWN) {
        (void)fprintf(stderr, " and %d more", n - PLACES_SHOWN);
    }
    if (n > 0) {
        (void)fprintf(stderr, ": %s\n", problem);
    }
}

static bool has_invisible_character(const char *key)
{
    static const char *const characters[] = {"\u00a0", "\u00ad", "\u2007", "\u2009", "\u200b", "\u200e",
                                             "\u200f", "\u202f", "\u2060", "\u3000", TEXT_BOM};
    bool found = strchr(" \t\r\n", key[0]) != NULL || strchr(" \t\r\n", key[strlen(key) - 1]) != NULL;

    for (size_t i = 0; i < sizeof characters / sizeof *characters; i++) {
        found = found || strstr(key, characters[i]) != NULL;
    }
    return found;
}

void erasure_warn_of_keys(struct erasure *e)
{
    const struct key_args *a = &e->args.key;
    bool is_text = a->schema == NULL && (a->format == NULL || strcmp(a->format, "text") == 0);
    bool is_operand = is_text && e->args.file == NULL;
    struct cairn_topic_list *list = NULL;
    struct cairn_error error;

    for (int i = 0; i < e->n_keys; i++) {
        e->is_marked[i] = !utf8_is_valid((const uint8_t *)e->keys[i], strlen(e->keys[i]));
    }
    erasure_warn_of_marked(e, "not UTF-8, so it matches only these very bytes");
    for (int i = 0; i < e->n_keys; i++) {
        e->is_marked[i] = is_text && has_invisible_character(e->keys[i]);
    }
    erasure_warn_of_marked(e, "a blank or an invisible character counts as part of the key");
    for (int i = 0; i < e->n_keys; i++) {
        e->is_marked[i] = is_operand && strpbrk(e->keys[i], ",;") != NULL;
    }
    erasure_warn_of_marked(e, "a comma or semicolon counts as part of the key. Separate several keys with spaces");
    if (is_operand && cairn_admin_list_topics(e->cli->client, e->cli->timeout_ms, &list, &error) == 0) {
        for (size_t k = 0; k < list->count; k++) {
            for (int i = 0; i < e->n_keys; i++) {
                e->is_marked[i] = e->is_marked[i] || strcmp(e->keys[i], list->topics[k].name) == 0;
            }
        }
    }
    cairn_topic_list_free(list);
    erasure_warn_of_marked(e, "a topic has this name, but it counts as a key. Separate several topics with commas");
}
