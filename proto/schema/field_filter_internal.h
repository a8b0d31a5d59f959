/* A parsed filter, shared by the files behind field_filter.h. */
#ifndef CAIRN_SCHEMA_FIELD_FILTER_INTERNAL_H
#define CAIRN_SCHEMA_FIELD_FILTER_INTERNAL_H

#include "proto/base/arena.h"
#include "proto/schema/field_filter.h"

#define FILTER_SEEN_ANY (1ull << FIELD_FILTER_CONDITIONS_MAX) /* a value was checked */

enum filter_op {
    FILTER_EXISTS,
    FILTER_EQUAL,
    FILTER_NOT_EQUAL,
    FILTER_MATCHES,
    FILTER_NOT_MATCHES,
    FILTER_LESS, /* the ranges are last */
    FILTER_LESS_OR_EQUAL,
    FILTER_GREATER,
    FILTER_GREATER_OR_EQUAL
};

/* A path is a list of steps. NULL is the whole value. */
struct filter_step {
    const char *name; /* of a member, or an array index. NULL: any element of an array */
    struct filter_step *next;
};

struct filter_condition {
    const char *field; /* the path as it was written */
    struct filter_step *path;
    enum filter_op op;
    const char *value;
    bool doubtful; /* the value has no quotes, and looks like several values or conditions */
    struct field_regex *regex;
    const char *text; /* of the whole filter, and the value's place in it */
    const char *value_at;
    uint64_t bit;            /* in masks of what was seen */
    uint64_t comparable_bit; /* the same for a field of a type that fits @value; 0: there are not enough bits */
};

enum filter_kind { FILTER_CONDITION, FILTER_AND, FILTER_OR, FILTER_NOT };

struct filter_node {
    enum filter_kind kind;
    struct filter_condition *condition;
    struct filter_node *left;
    struct filter_node *right;
};

/* One of the texts. */
struct filter_clause {
    struct filter_node *root;
    uint64_t bits; /* of its conditions */
};

struct field_filter {
    struct arena arena;
    const char *const *texts;
    const char *words[FIELD_FILTER_WORDS_MAX]; /* that may be fields, each after a dot */
    unsigned n_words;
    uint64_t present; /* the words that are */
    struct filter_condition *conditions[FIELD_FILTER_CONDITIONS_MAX];
    unsigned n_conditions;
    unsigned n_regexes;
    bool has_negation;
    size_t n_clauses;
    struct filter_clause clauses[];
};

/* @errmsg gets the syntax error at @at in @text. */
void filter_describe_error(char *errmsg, const char *text, const char *at, const char *cause);

#endif
