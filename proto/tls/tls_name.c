#include "proto/tls/tls_name.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* A piece of text. */
struct span {
    const char *at;
    size_t size;
    bool more; /* for the rest after cut(): a separator was found */
};

static struct span span_of(const char *text)
{
    return (struct span){text, strlen(text), true};
}

/* Take the text before the first of @separators from @rest, without spaces around it. A backslash hides a character. */
static struct span cut(struct span *rest, const char *separators)
{
    struct span piece = {rest->at, 0, true};
    size_t i = 0;

    while (i < rest->size && strchr(separators, rest->at[i]) == NULL) {
        bool space = rest->at[i] == ' ';
        i += rest->at[i] == '\\' && i + 1 < rest->size ? 2 : 1;
        piece.at += space && piece.size == 0;
        piece.size = space ? piece.size : (size_t)(rest->at + i - piece.at);
    }
    rest->more = i < rest->size;
    rest->at += i + rest->more;
    rest->size -= i + rest->more;
    return piece;
}

static bool same_word(struct span a, struct span b)
{
    return a.size == b.size && strncasecmp(a.at, b.at, a.size) == 0;
}

/* How many parts of @name have this @key, and the value @wanted unless that is NULL. *found is the first. */
static unsigned find(const char *name, struct span key, const struct span *wanted, struct span *found)
{
    unsigned n = 0;

    for (struct span rest = span_of(name); rest.more;) {
        struct span value = cut(&rest, ",+");
        if (same_word(cut(&value, "="), key) &&
            (wanted == NULL || (wanted->size == value.size && memcmp(wanted->at, value.at, value.size) == 0))) {
            *found = n == 0 ? value : *found;
            n++;
        }
    }
    return n;
}

/* One rule as it is applied to a name. */
struct trial {
    const char *name;
    const char *spelling; /* for {DN} */
    const char *mistake; /* in the rule; NULL: none */
    bool fits;
    char *out;
    size_t size;
    size_t length; /* of the result; it may be larger than @size */
};

static void compare(struct trial *t, struct span parts)
{
    struct span found;

    while (parts.more) {
        struct span value = cut(&parts, ",");
        struct span key = cut(&value, "=");
        if (!value.more && same_word(key, span_of("*"))) {
            continue;
        }
        value = cut(&value, "");
        if (key.size == 0 || value.size == 0) {
            t->mistake = "before => there must be * or parts such as OU=payments,O=Acme";
        }
        t->fits = t->fits && find(t->name, key, &value, &found) > 0;
    }
}

static void append(struct trial *t, struct span text, bool lower)
{
    for (size_t i = 0; i < text.size; i++, t->length++) {
        char c = text.at[i];
        if (t->length < t->size) {
            t->out[t->length] = lower && c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
        }
    }
}

static void expand(struct trial *t, struct span pattern)
{
    for (append(t, cut(&pattern, "{"), false); pattern.more; append(t, cut(&pattern, "{"), false)) {
        struct span how = cut(&pattern, "}");
        struct span key = cut(&how, ":");
        struct span value = span_of(t->spelling);
        bool wrong = !pattern.more || key.size == 0;
        bool lower = false;
        bool first = false;
        while (how.more) {
            struct span option = cut(&how, ":");
            if (same_word(option, span_of("lower"))) {
                lower = true;
            } else if (same_word(option, span_of("first"))) {
                first = true;
            } else {
                wrong = true;
            }
        }
        if (wrong) {
            t->mistake = "after => a part is written as {CN}, {CN:lower}, {CN:first} or {CN:first:lower}";
        }
        if (!same_word(key, span_of("DN"))) {
            unsigned n = find(t->name, key, NULL, &value);
            t->fits = t->fits && (n == 1 || (n > 1 && first));
        }
        append(t, value, lower);
    }
}

static void try_rule(struct trial *t, struct span rule)
{
    struct span parts = cut(&rule, ">");

    t->fits = true;
    t->length = 0;
    if (rule.size == 0 || parts.size == 0 || parts.at[--parts.size] != '=') {
        t->mistake = "a rule has the form PARTS => PRINCIPAL, such as O=Acme => {CN}";
        return;
    }
    compare(t, parts);
    expand(t, rule);
}

int tls_rules_check(const char *rules, char *errmsg)
{
    struct trial t = {.name = "", .spelling = ""};
    unsigned n = 1;

    for (struct span rest = span_of(rules); rest.more; n++) {
        try_rule(&t, cut(&rest, ";"));
        if (t.mistake != NULL) {
            snprintf(errmsg, ERRMSG_SIZE, "rule %u: %s", n, t.mistake);
            return ERR_INVALID_CONFIG;
        }
    }
    return 0;
}

bool tls_name_map(const char *rules, const char *name, char *principal, size_t size)
{
    return tls_name_map_as(rules, name, name, principal, size);
}

bool tls_name_map_as(const char *rules, const char *name, const char *spelling, char *principal, size_t size)
{
    struct trial t = {.name = name, .spelling = spelling, .out = principal, .size = size};

    for (struct span rest = span_of(rules); rest.more && !t.fits;) {
        try_rule(&t, cut(&rest, ";"));
    }
    if (!t.fits || t.mistake != NULL || t.length == 0 || t.length >= size) {
        return false;
    }
    principal[t.length] = '\0';
    return true;
}

uint32_t tls_name_node(const char *name)
{
    char common[32] = "";
    char exact[32];
    uint32_t node;

    if (!tls_name_map("* => {CN}", name, common, sizeof common)) {
        return 0;
    }
    node = (uint32_t)strtoul(common + strlen(TLS_NODE_PREFIX), NULL, 10);
    snprintf(exact, sizeof exact, TLS_NODE_PREFIX "%u", node);
    return strcmp(common, exact) == 0 ? node : 0;
}
