/* Only columns of text give way, the widest first. Sentences and lists continue on further lines. A long word loses
 * parts of its middle, but not those where it begins to differ from another one in its column. Names and numbers always
 * stay whole. If that is not enough, the optional columns are hidden, or else each row is printed as a list of titles
 * and values. A table that is too wide because of a name is not fitted. */
#include "client/cli/output/table_fit.h"

#include <assert.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/cli/output/wrap.h"

#define GAP 2
#define WHOLE_WIDTH_MAX 24 /* a cell up to this width, such as a time or an address, stays whole */
#define KEPT_BYTES 6       /* at both ends of a name, and on both sides of a difference */
#define SEPARATORS "-_./:"
#define ELLIPSIS "\u2026"

struct cell {
    const char *text;
    const char *shown; /* the part of @text or @shortened that has not been printed yet */
    char *optional;    /* of a long name: nonzero for each byte that may be left out; otherwise NULL */
    char *shortened;   /* shares the memory of @optional */
};

struct layout {
    struct cell *cells; /* row by row, beginning with the titles */
    size_t count;
    size_t columns;
    char alignment[TABLE_COLUMNS_MAX];
    size_t widths[TABLE_COLUMNS_MAX];
    size_t least[TABLE_COLUMNS_MAX];
    bool has_shortened;
    bool has_hidden;
};

static size_t width(const char *text)
{
    return screen_width(text, strlen(text));
}

/* Keeps the word in which the name first differs from @other. */
static void keep_difference(struct cell *c, const char *other)
{
    size_t at = 0;

    while (c->text[at] != '\0' && c->text[at] == other[at]) {
        at++;
    }
    size_t begin = at;
    while (begin > 0 && at - begin < KEPT_BYTES && strchr(SEPARATORS, c->text[begin - 1]) == NULL) {
        begin--;
    }
    memset(c->optional + begin, 0, at - begin + 1 + MIN(strcspn(c->text + at, SEPARATORS), KEPT_BYTES));
}

/* Leaves out optional characters, from the left, until the name fits into @columns or has no more of them. */
static void shorten(struct cell *c, size_t columns)
{
    size_t total = width(c->text);
    char *out = c->shortened;
    bool in_gap = false;

    for (size_t at = 0, size; c->text[at] != '\0'; at += size) {
        size_t used;

        size = screen_char(c->text + at, &used);
        if (!in_gap && total > columns && used > 0 && strlen(c->optional + at) >= size + strlen(ELLIPSIS)) {
            out = stpcpy(out, ELLIPSIS);
            total += width(ELLIPSIS);
            in_gap = true;
        }
        in_gap = in_gap && c->optional[at] != 0 && (total > columns || used == 0);
        if (in_gap) {
            total -= used;
        } else {
            out = mempcpy(out, c->text + at, size);
        }
    }
    *out = '\0';
    c->shown = c->shortened;
}

/* Decides how the cell can shrink, and returns the least width that it needs. */
static size_t prepare(struct layout *l, size_t index)
{
    struct cell *c = &l->cells[index];
    size_t size = strlen(c->text);

    if (width(c->text) <= WHOLE_WIDTH_MAX || l->alignment[index % l->columns] != 't' || c->text[0] == '\033') {
        return width(c->text);
    }
    if (strpbrk(c->text, " ,") == NULL) {
        c->optional = calloc(3, size); /* an ellipsis has one byte more than the two characters that it may replace */
    }
    if (c->optional == NULL) {
        return WHOLE_WIDTH_MAX;
    }
    c->shortened = c->optional + size + 1;
    memset(c->optional + KEPT_BYTES, 1, size - KEPT_BYTES - KEPT_BYTES);
    for (size_t i = l->columns + index % l->columns; i < l->count; i += l->columns) {
        keep_difference(c, l->cells[i].text);
    }
    shorten(c, 0);
    return width(c->shown);
}

/* False: the columns do not fit side by side. */
static bool choose_widths(struct layout *l, size_t screen)
{
    size_t total = GAP * (l->columns - 1);

    for (size_t k = 0; k < l->columns; k++) {
        for (size_t i = k; i < l->count; i += l->columns) {
            size_t least = prepare(l, i);

            l->least[k] = MAX(l->least[k], least);
            l->widths[k] = MAX(l->widths[k], width(l->cells[i].text));
        }
        total += l->widths[k];
    }
    for (; total > screen; total--) {
        size_t *widest = NULL;

        for (size_t k = 0; k < l->columns; k++) {
            if (l->widths[k] > l->least[k] && (widest == NULL || l->widths[k] >= *widest)) {
                widest = &l->widths[k];
            }
        }
        if (widest == NULL) {
            return false;
        }
        --*widest;
    }
    return true;
}

/* False: two names would look alike, as when they differ only in how often a part repeats. */
static bool shorten_names(struct layout *l)
{
    bool shortened = false;

    for (size_t i = 0; i < l->count; i++) {
        struct cell *c = &l->cells[i];

        if (c->optional != NULL) {
            shorten(c, l->widths[i % l->columns]);
            shortened = shortened || strcmp(c->shown, c->text) != 0;
        }
        for (size_t k = i % l->columns; k < i; k += l->columns) {
            if (strcmp(c->shown, l->cells[k].shown) == 0 && strcmp(c->text, l->cells[k].text) != 0) {
                return false;
            }
        }
    }
    l->has_shortened = shortened;
    return true;
}

/* Returns whether @row needs another line. */
static bool print_line(const struct layout *l, struct cell *row)
{
    size_t blanks = 0;
    bool continues = false;

    for (size_t k = 0; k < l->columns; k++) {
        const char *text = row[k].shown;
        size_t size = wrap_point(text, l->widths[k]);
        size_t pad = l->widths[k] - screen_width(text, size);
        size_t before = l->alignment[k] == 'r' ? pad : 0;

        assert(pad <= l->widths[k]);
        printf("%*s%.*s", (int)(blanks + before), "", (int)size, text);
        blanks = pad - before + GAP;
        row[k].shown += size + strspn(text + size, " ");
        continues = continues || row[k].shown[0] != '\0';
    }
    printf("\n");
    return continues;
}

static void print_columns(const struct layout *l)
{
    for (size_t i = 0; i < l->count; i += l->columns) {
        while (print_line(l, &l->cells[i])) {
        }
    }
}

/* A value that is wider than the screen is left to output_wrap(). */
static void print_lists(struct layout *l, size_t screen)
{
    for (size_t k = 0; k < l->columns; k++) {
        l->widths[k] = screen - MIN(screen, GAP + width(l->cells[k].text) + 1);
    }
    bool distinct = shorten_names(l);

    for (const struct cell *row = l->cells + l->columns; row < l->cells + l->count; row += l->columns) {
        size_t used = 0;

        for (size_t k = 0; k < l->columns; k++) {
            const char *title = l->cells[k].text;
            const char *value = distinct ? row[k].shown : row[k].text;
            size_t needed = GAP + width(title) + 1 + width(value);

            if (k > 0 && used + needed > screen) {
                printf("\n");
                used = 0;
            }
            printf("%*s%s %s", k > 0 ? GAP : 0, "", title, value);
            used += needed;
        }
        printf("\n");
    }
    if (l->count == l->columns) {
        printf("(no rows)\n");
    }
}

/* Takes the cells of @table. A hidden column keeps its place, for scripts that count columns. False: out of memory. */
static bool layout_open(struct layout *l, const struct table_texts *table, bool hides_optional)
{
    size_t columns = strlen(table->alignment);

    assert(columns > 0);
    assert(columns <= TABLE_COLUMNS_MAX);
    *l = (struct layout){.columns = columns, .count = columns + table->count};
    l->cells = calloc(l->count, sizeof *l->cells);
    if (l->cells == NULL) {
        l->count = 0;
        return false;
    }
    for (size_t i = 0; i < l->count; i++) {
        const char *text = i < columns ? table->titles[i] : table->cells[i - columns];

        if (hides_optional && isupper(table->alignment[i % columns])) {
            text = ELLIPSIS;
            l->has_hidden = true;
        }
        l->alignment[i % columns] = (char)tolower(table->alignment[i % columns]);
        l->cells[i] = (struct cell){.text = text, .shown = text};
    }
    return true;
}

static void layout_close(struct layout *l)
{
    for (size_t i = 0; i < l->count; i++) {
        free(l->cells[i].optional);
    }
    free(l->cells);
}

static void name_omissions(const struct layout *l, const struct table_texts *table)
{
    const char *before = "To see ";

    for (size_t k = 0; l->has_hidden && k < l->columns; k++) {
        if (isupper(table->alignment[k])) {
            printf("%s%s", before, table->titles[k]);
            before = ", ";
        }
    }
    if (l->has_shortened) {
        printf("%sthe names with " ELLIPSIS " in full", l->has_hidden ? " and " : before);
    }
    if (l->has_shortened || l->has_hidden) {
        printf(", pipe the output, for example to less.\n");
    }
}

static bool fits(struct layout *l, size_t screen)
{
    return choose_widths(l, screen) && shorten_names(l);
}

/* Scripts take names from the first column, so a long one there must not turn the rows into lists. */
static bool suits_lists(const struct layout *l, size_t screen)
{
    for (size_t i = l->columns; i < l->count; i++) {
        size_t k = i % l->columns;
        size_t used = width(l->cells[i].text);
        bool fits_a_line = GAP + width(l->cells[k].text) + 1 + used <= screen;

        if (l->alignment[k] != 't' && used > WHOLE_WIDTH_MAX && (k == 0 || !fits_a_line)) {
            return false;
        }
    }
    return true;
}

bool table_fit_print(const struct table_texts *table, size_t screen)
{
    struct layout narrow = {0};
    struct layout whole;
    bool is_printed = true;

    if (!layout_open(&whole, table, false)) {
        return false;
    }
    if (fits(&whole, screen)) {
        print_columns(&whole);
        name_omissions(&whole, table);
    } else if (layout_open(&narrow, table, true) && fits(&narrow, screen)) {
        print_columns(&narrow);
        name_omissions(&narrow, table);
    } else if (suits_lists(&whole, screen)) {
        print_lists(&whole, screen);
        name_omissions(&whole, table);
    } else {
        is_printed = false;
    }
    layout_close(&narrow);
    layout_close(&whole);
    return is_printed;
}
