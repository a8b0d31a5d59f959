#include "client/cli/apply/support.h"

#include <stdalign.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include "client/cli/apply/yaml_tree.h"
#include "proto/base/arena.h"
#include "proto/native/merge.h"

#define FIRST_CAPACITY 8

static struct {
    struct arena arena;
    json_t *documents;
    void **messages;
    size_t n_messages;
    size_t n_problems;
    size_t used_bytes;
    size_t limit_bytes;
    int limit_exit_code;
} run = {.arena.size_max = SIZE_MAX / 2, .limit_bytes = SIZE_MAX};

void apply_limit(size_t bytes, int exit_code)
{
    run.limit_bytes = bytes;
    run.limit_exit_code = exit_code;
}

void apply_raise_limit(size_t bytes)
{
    run.limit_bytes += bytes < SIZE_MAX - run.limit_bytes ? bytes : SIZE_MAX - run.limit_bytes;
}

void apply_charge(size_t bytes)
{
    run.used_bytes += bytes;
    if (run.used_bytes > run.limit_bytes) {
        (void)fprintf(stderr,
                      "cairn: the files are too large once their aliases are expanded: they need more than %zu MiB. "
                      "Apply them in smaller parts; nothing was changed\n",
                      run.limit_bytes >> 20);
        _Exit(run.limit_exit_code);
    }
}

void apply_out_of_memory(void)
{
    (void)fputs("cairn: out of memory\n", stderr);
    _Exit(EXIT_FAILED);
}

void *apply_alloc(size_t size)
{
    void *memory;

    apply_charge(size + alignof(max_align_t));
    if (arena_alloc(&run.arena, 1, size > 0 ? size : 1, &memory) != 0) {
        apply_out_of_memory();
    }
    return memset(memory, 0, size);
}

char *apply_copy(const char *text, size_t size)
{
    return memcpy(apply_alloc(size + 1), text, size);
}

__attribute__((format(printf, 1, 0))) static char *format_list(const char *format, va_list args)
{
    char text[512];
    va_list again;

    va_copy(again, args);
    size_t size = (size_t)vsnprintf(text, sizeof text, format, args);
    char *out = size < sizeof text ? apply_copy(text, size) : apply_alloc(size + 1);
    if (size >= sizeof text) {
        (void)vsnprintf(out, size + 1, format, again);
    }
    va_end(again);
    return out;
}

char *apply_format(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    char *text = format_list(format, args);
    va_end(args);
    return text;
}

void *apply_message(const void *descriptor)
{
    void *message = apply_alloc(((const ProtobufCMessageDescriptor *)descriptor)->sizeof_message);

    protobuf_c_message_init(descriptor, message);
    return message;
}

void *apply_keep_message(void *unpacked)
{
    APPEND(run.messages, run.n_messages, unpacked);
    return unpacked;
}

json_t *apply_keep_json(json_t *json)
{
    run.documents = run.documents != NULL ? run.documents : json_array();
    return json_array_append_new(run.documents, json) == 0 ? json : NULL;
}

void apply_release(void)
{
    while (run.n_messages > 0) {
        message_free(run.messages[--run.n_messages]);
    }
    json_decref(run.documents);
    run.documents = NULL;
    run.used_bytes = 0;
    arena_close(&run.arena);
}

void *apply_grow(const void *array, size_t n, size_t item_size)
{
    if (n == 0) {
        return apply_alloc(FIRST_CAPACITY * item_size);
    }
    bool is_full = n >= FIRST_CAPACITY && (n & (n - 1)) == 0;
    return is_full ? memcpy(apply_alloc(2 * n * item_size), array, n * item_size) : (void *)(uintptr_t)array;
}

struct item *item_add(struct item **table, const char *key, void *value)
{
    struct item *item = apply_alloc(sizeof *item);

    item->key = key;
    item->value = value;
    HASH_ADD_KEYPTR(hh, *table, key, strlen(key), item);
    return item;
}

struct item *item_find(struct item *table, const char *key)
{
    struct item *item;

    HASH_FIND_STR(table, key, item);
    return item;
}

void *item_value(struct item *table, const char *key)
{
    const struct item *item = item_find(table, key);

    return item != NULL ? item->value : NULL;
}

static const char *place_text(const struct node *at)
{
    return at != NULL ? apply_format("%s:%u: ", at->file, at->line) : "";
}

void problem(const struct node *at, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    if (++run.n_problems <= CLI_REPEATED_LINES_MAX) {
        (void)fprintf(stderr, "cairn: %s%s\n", escaped(place_text(at)), escaped(format_list(format, args)));
    }
    va_end(args);
}

void warning(const struct node *at, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    cli_warn_on_stderr(apply_format("%s%s", place_text(at), format_list(format, args)));
    va_end(args);
}

size_t problem_count(void)
{
    return run.n_problems;
}

bool text_listed(const char *list, const char *word)
{
    size_t size = strlen(word);

    for (const char *at = list; size > 0 && (at = strstr(at, word)) != NULL; at++) {
        if ((at == list || at[-1] == ',' || at[-1] == ' ') && strchr(", ", at[size]) != NULL) {
            return true;
        }
    }
    return false;
}
