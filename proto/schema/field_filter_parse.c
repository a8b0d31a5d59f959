/* Parses field filters by recursive descent:
 *
 *   any       = all { ("or" | "||") all }
 *   all       = term { ("and" | "&&") term }
 *   term      = ("not" | "!") term | "(" any ")" | "exists(" path ")" | condition
 *   condition = path [ operator value ]
 *
 * Names and values need no quotes and may contain spaces, so where they end depends on what follows them. */
#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "proto/schema/field_filter_internal.h"

#define SPACES " \t\r\n"

struct parser {
    struct field_filter *filter;
    const char *text;
    const char *at;
    unsigned depth;  /* of terms */
    unsigned groups; /* open parentheses */
    unsigned conditions;
    const char *cause; /* of the error at @at */
    bool out_of_memory;
};

/* Longer spellings come first. */
static const struct {
    const char *text;
    enum filter_op op;
} operators[] = {{"===", FILTER_EQUAL},    {"!==", FILTER_NOT_EQUAL},  {"==", FILTER_EQUAL},
                 {"!=", FILTER_NOT_EQUAL}, {"<>", FILTER_NOT_EQUAL},   {"=~", FILTER_MATCHES},
                 {"~=", FILTER_MATCHES},   {"!~", FILTER_NOT_MATCHES}, {"<=", FILTER_LESS_OR_EQUAL},
                 {"=", FILTER_EQUAL},      {"~", FILTER_MATCHES},      {">=", FILTER_GREATER_OR_EQUAL},
                 {"<", FILTER_LESS},       {">", FILTER_GREATER}};

/* ---- memory and errors ---- */

static bool fail(struct parser *p, const char *at, const char *cause)
{
    p->at = at;
    p->cause = cause;
    return false;
}

static void *allocate(struct parser *p, size_t size)
{
    void *memory;

    if (arena_alloc(&p->filter->arena, 1, size, &memory) != 0) {
        p->out_of_memory = true;
        return NULL;
    }
    return memset(memory, 0, size);
}

static char *copy(struct parser *p, const char *begin, const char *end)
{
    char *text = allocate(p, (size_t)(end - begin) + 1);

    return text != NULL ? memcpy(text, begin, (size_t)(end - begin)) : NULL;
}

/* ---- words ---- */

static bool is_one_of(char c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

static const char *after_spaces(const char *at)
{
    return at + strspn(at, SPACES);
}

static bool has_prefix(const char *at, const char *prefix)
{
    return strncasecmp(at, prefix, strlen(prefix)) == 0;
}

/* The end of the keyword @word at @at. NULL: it is not there, or an operator shows that it is a field's name. */
static const char *keyword(const char *at, const char *word)
{
    const char *end = has_prefix(at, word) ? at + strlen(word) : NULL;

    if (end == NULL || (*end != '\0' && !is_one_of(*end, SPACES "("))) {
        return NULL;
    }
    return is_one_of(*after_spaces(end), "=<>~") || has_prefix(after_spaces(end), "!=") ? NULL : end;
}

/* The end of "and" or "or", in any spelling, that follows @at. A word must stand apart from an unquoted text. */
static const char *connective(const char *at, enum filter_kind kind, bool apart)
{
    const char *next = after_spaces(at);

    if (has_prefix(next, kind == FILTER_AND ? "&&" : "||")) {
        return next + 2;
    }
    return next > at || !apart ? keyword(next, kind == FILTER_AND ? "and" : "or") : NULL;
}

static const char *any_connective(const char *at, bool apart)
{
    const char *end = connective(at, FILTER_AND, apart);

    return end != NULL ? end : connective(at, FILTER_OR, apart);
}

/* The end of the operator that follows @at, or NULL. */
static const char *find_operator(const char *at, enum filter_op *op)
{
    const char *next = after_spaces(at);
    const char *word = next > at ? keyword(next, "matches") : NULL;

    for (size_t i = 0; i < sizeof operators / sizeof operators[0]; i++) {
        if (has_prefix(next, operators[i].text)) {
            *op = operators[i].op;
            return next + strlen(operators[i].text);
        }
    }
    if (word != NULL && *word != '\0') {
        *op = FILTER_MATCHES;
        return word;
    }
    return NULL;
}

/* A backslash escapes the quote and itself, and between double quotes what it does in JSON. In a regular expression,
 * other escapes are left to RE2. */
static const char *take_quoted(struct parser *p, bool regex)
{
    const char *begin = p->at;
    const char *end = begin + 1;
    json_t *json;
    char *text;

    for (; *end != *begin; end += *end == '\\' && end[1] != '\0' ? 2 : 1) {
        if (*end == '\0') {
            fail(p, begin, "the closing quote is missing");
            return NULL;
        }
    }
    p->at = end + 1;
    json = regex ? NULL : json_loadb(begin, (size_t)(p->at - begin), JSON_DECODE_ANY, NULL);
    if (json != NULL) {
        text = copy(p, json_string_value(json), json_string_value(json) + json_string_length(json));
        json_decref(json);
        return text;
    }
    text = allocate(p, (size_t)(end - begin));
    for (size_t i = 1, n = 0; text != NULL && begin + i < end; i++) {
        i += begin[i] == '\\' && (begin[i + 1] == *begin || begin[i + 1] == '\\');
        text[n++] = begin[i];
    }
    return text;
}

/* ---- paths ---- */

static const char *take_name(struct parser *p)
{
    const char *begin = p->at;
    const char *end = begin;
    unsigned open = 0;
    enum filter_op op;

    if (is_one_of(*begin, "\"'")) {
        return take_quoted(p, false);
    }
    while (*end != '\0' && !is_one_of(*end, ".[!")) {
        const char *next = after_spaces(end);

        if (*next == '\0' || (*next == ')' && open == 0) || find_operator(end, &op) != NULL ||
            any_connective(end, true) != NULL) {
            break;
        }
        open += (*next == '(') - (*next == ')');
        end = next > end && is_one_of(*next, ".[!") ? next : next + 1;
    }
    if (end == begin || open > 0) {
        fail(p, end, end == begin ? "expected the name of a field" : "expected \")\"");
        return NULL;
    }
    p->at = end;
    return copy(p, begin, end);
}

/* After "[". *@name stays NULL for any element. */
static bool take_index(struct parser *p, const char **name)
{
    const char *begin = p->at = after_spaces(p->at);

    if (is_one_of(*begin, "\"'") || isdigit((uint8_t)*begin)) {
        p->at += strspn(begin, "0123456789");
        *name = p->at > begin ? copy(p, begin, p->at) : take_quoted(p, false);
        if (*name == NULL) {
            return false;
        }
    } else {
        p->at += *begin == '*';
    }
    p->at = after_spaces(p->at);
    if (*p->at != ']') {
        return fail(p, p->at, "expected \"]\" after an index from 0 on, \"*\", or a name in quotes");
    }
    p->at++;
    return true;
}

static bool take_step(struct parser *p, struct filter_step *step)
{
    bool is_wildcard;

    p->at += *p->at == '.';
    if (*p->at == '[') {
        p->at++;
        return take_index(p, &step->name);
    }
    is_wildcard = *p->at == '*';
    step->name = take_name(p);
    if (step->name != NULL && is_wildcard && step->name[1] == '\0') {
        step->name = NULL;
        return true;
    }
    return step->name != NULL;
}

static bool take_path(struct parser *p, struct filter_condition *c)
{
    const char *begin = p->at;
    bool has_root = *begin == '$' && (begin[1] == '\0' || is_one_of(begin[1], SPACES "=!<>~.["));
    struct filter_step **last = &c->path;
    unsigned wildcards = 0;

    p->at += has_root;
    while (is_one_of(*p->at, ".[") || p->at == begin) {
        *last = allocate(p, sizeof **last);
        if (*last == NULL || !take_step(p, *last)) {
            return false;
        }
        wildcards += (*last)->name == NULL;
        last = &(*last)->next;
    }
    if (wildcards > FIELD_FILTER_WILDCARDS_MAX) {
        return fail(p, begin, "a path may have at most 8 wildcards");
    }
    c->field = copy(p, begin, p->at);
    return c->field != NULL;
}

/* ---- values ---- */

static bool is_regex(enum filter_op op)
{
    return op == FILTER_MATCHES || op == FILTER_NOT_MATCHES;
}

/* A "not" at the end of the text is a word like any other. */
static const char *after_negations(const char *at)
{
    at = after_spaces(at);
    while (keyword(at, "not") != NULL && *after_spaces(keyword(at, "not")) != '\0') {
        at = after_spaces(keyword(at, "not"));
    }
    return at;
}

static bool is_path(struct field_filter *f, const char *text)
{
    struct parser p = {.filter = f, .text = text, .at = text};

    return take_path(&p, &(struct filter_condition){0}) && *p.at == '\0';
}

/* Whether the text after a connective is one word, and records have a field of this name. Notes new words. */
static bool names_field(struct parser *p, const char *at)
{
    struct field_filter *f = p->filter;
    const char *word = after_negations(at);
    size_t size = strcspn(word, SPACES "()&|");
    const char *next = after_spaces(word + size);
    char *path;

    if (size == 0 || (*next != '\0' && *next != ')' && any_connective(word + size, true) == NULL)) {
        return false;
    }
    for (unsigned i = 0; i < f->n_words; i++) {
        if (strlen(f->words[i]) == size + 1 && memcmp(f->words[i] + 1, word, size) == 0) {
            return (f->present >> i & 1) != 0;
        }
    }
    path = f->n_words < FIELD_FILTER_WORDS_MAX ? copy(p, word - 1, word + size) : NULL;
    if (path != NULL) {
        path[0] = '.';
    }
    if (path != NULL && is_path(f, path)) {
        f->words[f->n_words++] = path;
    }
    return false;
}

/* Whether the text after a connective is meant as a term, and not as more words of a value. */
static bool begins_term(const char *at)
{
    enum filter_op op;

    at = after_negations(at);
    if (*at == '\0' || is_one_of(*at, "()!.") || has_prefix(at, "$.") || has_prefix(at, "exists(") ||
        any_connective(at, false) != NULL) {
        return true;
    }
    for (; *at != '\0' && any_connective(at, true) == NULL; at = after_spaces(at) > at ? after_spaces(at) : at + 1) {
        if (find_operator(at, &op) != NULL) {
            return true;
        }
    }
    return false;
}

/* A number, a time or a boolean. */
static bool is_scalar(const char *begin, const char *end)
{
    size_t size = (size_t)(end - begin);

    return (size == 4 && has_prefix(begin, "true")) || (size == 5 && has_prefix(begin, "false")) ||
           (is_one_of(*begin, "0123456789-") && strspn(begin, "0123456789-+.:TZe") >= size);
}

/* "war and peace" is one value, but "100 and paid" and "PAID and amount>100" are not. */
static const char *find_value_end(struct parser *p, struct filter_condition *c)
{
    const char *end = p->at;
    unsigned open = 0;

    for (const char *next = end; *next != '\0'; next = after_spaces(end)) {
        const char *more = any_connective(end, true);
        bool may_be_prose = c->op < FILTER_LESS && connective(end, FILTER_OR, true) != NULL;

        if (more != NULL && (begins_term(more) || (is_scalar(p->at, end) && !may_be_prose) || names_field(p, more))) {
            break;
        }
        if (*next == ')' && open == 0 && (p->groups > 0 || p->conditions > 1 || c->op == FILTER_EQUAL)) {
            break;
        }
        c->doubtful |= more != NULL || (!is_regex(c->op) && is_one_of(*next, "=<>&|*,"));
        open += (*next == '(') - (*next == ')' && open > 0);
        end = next + (is_regex(c->op) && *next == '\\' && next[1] != '\0' ? 2 : 1);
    }
    return end;
}

static bool take_bare_value(struct parser *p, struct filter_condition *c)
{
    const char *begin = p->at;
    const char *more = any_connective(begin, false);
    /* "a= and b=1" lacks a value, but "state=OR" and "state=OR and b=1" have one. */
    bool is_missing = more != NULL && !is_one_of(*after_spaces(more), ")") && *after_spaces(more) != '\0' &&
                      any_connective(more, true) == NULL && begins_term(more);
    const char *end = is_missing ? begin : find_value_end(p, c);
    const char *stray = begin + strcspn(begin, "=<>&|),");

    if (end == begin) {
        return fail(p, begin, "expected a value");
    }
    if (c->op >= FILTER_LESS && stray < end && !isalpha((uint8_t)*begin)) {
        return fail(p, stray, "unexpected character in the value; join conditions with \"and\" or \"or\"");
    }
    if (c->op == FILTER_EQUAL && is_one_of(*begin, "=<>") && isdigit((uint8_t)*after_spaces(begin + 1))) {
        return fail(p, begin, "unknown operator; use =, !=, <, <=, >, >=, =~ or !~");
    }
    c->value = copy(p, begin, end);
    p->at = end;
    return c->value != NULL;
}

/* /PATTERN/, or /PATTERN/i to ignore case. */
static bool take_slashed(struct parser *p, struct filter_condition *c)
{
    const char *begin = p->at + 1;

    for (const char *end = begin; *end != '\0'; end += *end == '\\' && end[1] != '\0' ? 2 : 1) {
        bool ignores_case = end[1] == 'i';
        const char *next = end + 1 + ignores_case;

        if (*end == '/' && (*next == '\0' || is_one_of(*next, SPACES ")") || any_connective(next, true) != NULL)) {
            size_t size = (size_t)(end - begin) + sizeof "(?i)";
            char *pattern = allocate(p, size);

            if (pattern != NULL) {
                snprintf(pattern, size, "%s%.*s", ignores_case ? "(?i)" : "", (int)(end - begin), begin);
            }
            c->value = pattern;
            p->at = next;
            return pattern != NULL;
        }
    }
    return fail(p, p->at, "the closing \"/\" is missing; if the pattern begins with a slash, put it in quotes");
}

static bool take_value(struct parser *p, struct filter_condition *c)
{
    c->value_at = p->at = after_spaces(p->at);
    if (is_one_of(*p->at, "\"'")) {
        c->value = take_quoted(p, is_regex(c->op));
        return c->value != NULL;
    }
    return is_regex(c->op) && *p->at == '/' ? take_slashed(p, c) : take_bare_value(p, c);
}

/* ---- terms ---- */

static struct filter_node *new_node(struct parser *p, struct filter_node node)
{
    struct filter_node *out = allocate(p, sizeof *out);

    if (out != NULL) {
        *out = node;
    }
    return out;
}

static bool count_condition(struct parser *p, struct filter_condition *c)
{
    struct field_filter *f = p->filter;

    if (f->n_conditions == FIELD_FILTER_CONDITIONS_MAX) {
        return fail(p, p->at, "a search may have at most 63 conditions on fields");
    }
    c->text = p->text;
    c->bit = 1ull << f->n_conditions;
    f->conditions[f->n_conditions++] = c;
    return true;
}

static bool take_comparison(struct parser *p, struct filter_condition *c)
{
    const char *sign = p->at;
    const char *rest = find_operator(sign, &c->op);
    bool is_first = p->depth == 1 && p->conditions == 1;

    if (rest == NULL) {
        if (strpbrk(c->field, "\"'[") == NULL && strpbrk(c->field, SPACES) != NULL) {
            return fail(p, after_spaces(sign - strlen(strpbrk(c->field, SPACES))),
                        "expected =, !=, <, <=, >, >=, =~, !~, \"and\" or \"or\"");
        }
        return true;
    }
    p->at = rest;
    if (is_first && (strcmp(sign, "=") == 0 || strcmp(sign, "!=") == 0)) {
        c->value = "";
        return true;
    }
    if (!take_value(p, c)) {
        return false;
    }
    if (is_first && !is_regex(c->op) && !is_one_of(*rest, SPACES "\"'") && *p->at != '\0' &&
        *after_spaces(p->at) == '\0') {
        return fail(p, p->at, "the value ends with a space; remove it, or put the value in quotes");
    }
    p->filter->n_regexes += is_regex(c->op);
    if (is_regex(c->op) &&
        (p->filter->n_regexes > FIELD_FILTER_REGEXES_MAX || strlen(c->value) > FIELD_FILTER_REGEX_MAX_BYTES)) {
        return fail(p, c->value_at, "a search may have at most 8 regular expressions, of 512 bytes each");
    }
    return true;
}

static bool take_closing(struct parser *p)
{
    p->at = after_spaces(p->at);
    if (*p->at != ')') {
        return fail(p, p->at, "expected \")\"");
    }
    p->at++;
    return true;
}

static struct filter_node *take_condition(struct parser *p)
{
    struct filter_condition *c = allocate(p, sizeof *c);
    bool ok = c != NULL && count_condition(p, c);

    if (ok &&
        (*p->at == '\0' || (any_connective(p->at, false) != NULL && p->at[strcspn(p->at, SPACES "&|")] != '\0'))) {
        ok = fail(p, p->at, "expected a condition");
    } else if (ok && has_prefix(p->at, "exists(")) {
        p->conditions++;
        p->at = after_spaces(p->at + strlen("exists("));
        ok = take_path(p, c) && take_closing(p);
    } else if (ok) {
        p->conditions++;
        ok = take_path(p, c) && take_comparison(p, c);
    }
    return ok ? new_node(p, (struct filter_node){.kind = FILTER_CONDITION, .condition = c}) : NULL;
}

static struct filter_node *take_list(struct parser *p, enum filter_kind kind);

static struct filter_node *take_term(struct parser *p)
{
    const char *begin = p->at = after_spaces(p->at);
    const char *negated = *begin == '!' ? begin + 1 : keyword(begin, "not");
    struct filter_node *node;

    if (++p->depth > FIELD_FILTER_DEPTH_MAX) {
        fail(p, begin, "the conditions are nested too deeply");
        return NULL;
    }
    if (negated != NULL) {
        p->at = negated;
        p->filter->has_negation = true;
        node = take_term(p);
        node = node != NULL ? new_node(p, (struct filter_node){.kind = FILTER_NOT, .left = node}) : NULL;
    } else if (*begin == '(') {
        p->at++;
        p->groups++;
        node = take_list(p, FILTER_OR);
        node = node != NULL && take_closing(p) ? node : NULL;
        p->groups--;
    } else {
        node = take_condition(p);
    }
    p->depth--;
    return node;
}

static struct filter_node *take_list(struct parser *p, enum filter_kind kind)
{
    struct filter_node *list = NULL;

    for (const char *next = p->at; next != NULL; next = connective(p->at, kind, false)) {
        struct filter_node *item;

        p->at = next;
        item = kind == FILTER_OR ? take_list(p, FILTER_AND) : take_term(p);
        if (item != NULL && list != NULL) {
            item = new_node(p, (struct filter_node){.kind = kind, .left = list, .right = item});
        }
        if (item == NULL) {
            return NULL;
        }
        list = item;
    }
    return list;
}

/* ---- filters ---- */

static int parse_clause(struct field_filter *f, const char *text, struct filter_clause *clause, char *errmsg)
{
    struct parser p = {.filter = f, .text = text, .at = text};
    const unsigned first = f->n_conditions;

    clause->root = take_list(&p, FILTER_OR);
    if (clause->root != NULL && *after_spaces(p.at) != '\0') {
        p.at = after_spaces(p.at);
        p.cause = *p.at == ')' ? "this \")\" closes nothing" : "expected an operator, \"and\" or \"or\"";
        clause->root = NULL;
    }
    if (p.out_of_memory) {
        return ERR_NOMEM;
    }
    if (clause->root == NULL) {
        filter_describe_error(errmsg, text, p.at, p.cause);
        return ERR_INVALID;
    }
    clause->bits = (1ull << f->n_conditions) - (1ull << first);
    return 0;
}

/* They are taken from the other end of the mask, as far as the conditions leave room. */
static void assign_comparable_bits(struct field_filter *f)
{
    for (unsigned i = 0; i < f->n_conditions && f->n_conditions + i < FIELD_FILTER_CONDITIONS_MAX; i++) {
        struct filter_condition *c = f->conditions[i];

        c->comparable_bit = FILTER_SEEN_ANY >> (i + 1);
        for (struct filter_clause *clause = f->clauses; clause < f->clauses + f->n_clauses; clause++) {
            clause->bits |= (clause->bits & c->bit) != 0 ? c->comparable_bit : 0;
        }
    }
}

/* @first: an earlier parse of the same texts, whose words @present refers to; or NULL. */
static int parse(const char *const *texts, size_t n, const struct field_filter *first, uint64_t present,
                 struct field_filter **out, char *errmsg)
{
    struct field_filter *f = calloc(1, sizeof *f + n * sizeof f->clauses[0]);

    if (f == NULL) {
        return ERR_NOMEM;
    }
    arena_init(&f->arena, SIZE_MAX / 2);
    f->texts = texts;
    f->present = present;
    for (; first != NULL && f->n_words < first->n_words; f->n_words++) {
        const char *word = first->words[f->n_words];

        f->words[f->n_words] = copy(&(struct parser){.filter = f}, word, word + strlen(word));
        if (f->words[f->n_words] == NULL) {
            field_filter_free(f);
            return ERR_NOMEM;
        }
    }
    for (; f->n_clauses < n; f->n_clauses++) {
        int rv = parse_clause(f, texts[f->n_clauses], &f->clauses[f->n_clauses], errmsg);

        if (rv != 0) {
            field_filter_free(f);
            return rv;
        }
    }
    assign_comparable_bits(f);
    *out = f;
    return 0;
}

int field_filter_parse(const char *const *texts, size_t n, struct field_filter **out, char *errmsg)
{
    return parse(texts, n, NULL, 0, out, errmsg);
}

int field_filter_resolve(struct field_filter **f, uint64_t present)
{
    struct field_filter *resolved = NULL;
    char errmsg[ERRMSG_SIZE];
    int rv = present != 0 ? parse((*f)->texts, (*f)->n_clauses, *f, present, &resolved, errmsg) : 0;

    if (resolved != NULL) {
        field_filter_free(*f);
        *f = resolved;
    }
    return rv == ERR_INVALID ? 0 : rv; /* then the words were not meant as conditions */
}
