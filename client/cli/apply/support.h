/* Memory, tables and messages for cairn export and cairn apply. Everything that is allocated here lives until
 * apply_release(). If there is no memory, the command ends. Main thread only. */
#ifndef CAIRN_CLI_APPLY_SUPPORT_H
#define CAIRN_CLI_APPLY_SUPPORT_H

#include <jansson.h>
#include <string.h>

#include "client/cli/cli.h"

void *apply_alloc(size_t size); /* zeroed */
char *apply_copy(const char *text, size_t size);
char *apply_format(const char *format, ...) __attribute__((format(printf, 1, 2)));
void *apply_message(const void *descriptor); /* an empty protobuf message */
void *apply_keep_message(void *unpacked);
json_t *apply_keep_json(json_t *json);
void apply_release(void);
_Noreturn void apply_out_of_memory(void);

/* From now on, the command ends with @exit_code once it has allocated more than @bytes. SIZE_MAX: no limit. */
void apply_limit(size_t bytes, int exit_code);
void apply_raise_limit(size_t bytes);
void apply_charge(size_t bytes); /* counts memory that a library allocates */

/* Makes room for one more after @n items, in an array that has only grown this way. */
void *apply_grow(const void *array, size_t n, size_t item_size);
#define APPEND(array, n, item)                                                                                         \
    do {                                                                                                               \
        (array) = (__typeof__(array))apply_grow((const void *)(array), n, sizeof(__typeof__(*(array))));               \
        (array)[n] = (item);                                                                                           \
        (n)++;                                                                                                         \
    } while (0)

#define uthash_malloc(size) apply_alloc(size)
#define uthash_free(pointer, size)
#include <uthash.h>

struct node;

/* A table is a pointer to its first item; NULL: it is empty. It keeps the order in which items were added. */
struct item {
    const char *key;
    void *value;
    const struct node *at; /* where it is declared; NULL: in no file */
    UT_hash_handle hh;
};
#define item_for_each(name, table) for (struct item *name = (table); (name) != NULL; (name) = (name)->hh.next)
struct item *item_add(struct item **table, const char *key, void *value); /* borrows @key */
struct item *item_find(struct item *table, const char *key);
void *item_value(struct item *table, const char *key); /* NULL: there is no such item */

/* Print "FILE:LINE: text" to stderr. @at may be NULL. After a problem, nothing is applied. */
void problem(const struct node *at, const char *format, ...) __attribute__((format(printf, 2, 3)));
void warning(const struct node *at, const char *format, ...) __attribute__((format(printf, 2, 3)));
size_t problem_count(void);

static inline bool text_is(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcmp(a, b) == 0;
}

static inline bool text_begins(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

static inline bool text_ends(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

/* Whether @word is in @list, in which commas or spaces separate the words. */
bool text_listed(const char *list, const char *word);

#endif
