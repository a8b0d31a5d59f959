/* Tables, colours, numbers for people, and the progress line. */
#include <ctype.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "client/cli/output/escape.h"
#include "client/cli/output/json.h"
#include "client/cli/output/output.h"
#include "client/cli/output/table_fit.h"
#include "client/cli/output/ui.h"
#include "client/cli/output/wrap.h"

#define TERMINAL_ROWS_MAX 500
#define COLUMN_WIDTH_MAX 120 /* a longer cell is printed whole, but does not widen the other rows */
#define PROGRESS_EVERY_NS 100000000ull
#define BAR_COLUMNS 90 /* a narrower terminal has no room for the bar */
#define LINE_SIZE 160

struct table {
    const char *const *titles;
    const char *alignment;
    size_t columns;
    char **cells;
    size_t count;
    size_t capacity;
};

/* What coloured() has made last. Only these cells keep their escape sequences. */
static char coloured_texts[TABLE_COLUMNS_MAX][128];
static unsigned coloured_count;

static const char *cell_text(const char *text)
{
    for (size_t i = 0; text[0] == '\033' && i < TABLE_COLUMNS_MAX; i++) {
        if (strcmp(text, coloured_texts[i]) == 0) {
            return text;
        }
    }
    return escaped(text);
}

struct table *table_new(const char *const *titles, const char *alignment)
{
    struct table *t = calloc(1, sizeof *t);

    if (t != NULL) {
        t->titles = titles;
        t->alignment = alignment;
        t->columns = strlen(alignment);
    }
    return t;
}

void table_add(struct table *t, ...)
{
    va_list args;

    if (t == NULL) {
        return;
    }
    if (t->count + t->columns > t->capacity) {
        size_t capacity = t->capacity * 2 + 16 * t->columns;
        char **cells = realloc(t->cells, capacity * sizeof *cells);
        if (cells == NULL) {
            return;
        }
        t->cells = cells;
        t->capacity = capacity;
    }
    va_start(args, t);
    for (size_t i = 0; i < t->columns; i++) {
        t->cells[t->count++] = strdup(cell_text(va_arg(args, const char *)));
    }
    va_end(args);
}

/* The width in a pipe: escape sequences have none, and only the first byte of a UTF-8 character counts. */
static size_t width(const char *text)
{
    size_t n = 0;

    while (*text != '\0') {
        if (*text == '\033') {
            text += strcspn(text, "m");
            text += *text != '\0';
            continue;
        }
        n += ((unsigned char)*text & 0xc0) != 0x80;
        text++;
    }
    return n;
}

static void cell_print(const struct table *t, size_t column, const char *text, size_t wide, bool last)
{
    size_t used = width(text);
    size_t pad = wide > used ? wide - used : 0;

    if (t->alignment[column] == 'r' || t->alignment[column] == 'R') {
        printf("%*s%s%s", (int)pad, "", text, last ? "" : "  ");
    } else {
        printf("%s%*s%s", text, last ? 0 : (int)pad, "", last ? "" : "  ");
    }
}

static void print_unlimited(const struct table *t, const char *const *titles, size_t shown)
{
    size_t wide[TABLE_COLUMNS_MAX] = {0};

    for (size_t i = 0; i < t->columns; i++) {
        wide[i] = width(t->titles[i]);
        for (size_t k = i; k < shown; k += t->columns) {
            size_t w = width(t->cells[k]);
            wide[i] = w > wide[i] && w <= COLUMN_WIDTH_MAX ? w : wide[i];
        }
    }
    for (size_t i = 0; i < t->columns; i++) {
        cell_print(t, i, titles[i], wide[i], i + 1 == t->columns);
    }
    printf("\n");
    for (size_t k = 0; k < shown; k++) {
        size_t after = t->columns - 1 - k % t->columns;
        bool last = after == 0 || (after == 1 && t->cells[k + 1] != NULL && t->cells[k + 1][0] == '\0');

        cell_print(t, k % t->columns, t->cells[k], wide[k % t->columns], last);
        if (k % t->columns == t->columns - 1) {
            printf("\n");
        }
    }
}

void table_print(struct table *t, const struct cli *cli)
{
    const char *titles[TABLE_COLUMNS_MAX];
    char bold[TABLE_COLUMNS_MAX][128];
    size_t screen = screen_columns();
    size_t shown;

    if (t == NULL) {
        return;
    }
    shown = t->count > TERMINAL_ROWS_MAX * t->columns && isatty(STDOUT_FILENO) ? TERMINAL_ROWS_MAX * t->columns : t->count;
    for (size_t i = 0; i < t->columns; i++) {
        titles[i] = coloured(cli, COLOUR_BOLD, t->titles[i], bold[i]);
    }
    output_wrap(cli);
    if (screen == 0 || !table_fit_print(&(struct table_texts){titles, t->alignment, t->cells, shown}, screen)) {
        output_wrap_end();
        print_unlimited(t, titles, shown);
        output_wrap(cli);
    }
    if (shown < t->count) {
        printf("... and %zu more. To see all rows, pipe the output, for example to less.\n",
               (t->count - shown) / t->columns);
    }
}

void table_free(struct table *t)
{
    if (t == NULL) {
        return;
    }
    for (size_t i = 0; i < t->count; i++) {
        free(t->cells[i]);
    }
    free(t->cells);
    free(t);
}

int cli_done(const struct cli *cli, const char *kind, const char *name, const char *done)
{
    if (cli->json) {
        json_t *out = json_object();
        json_text_set(out, kind, name);
        json_object_set_new(out, done, json_true());
        json_print(out);
    } else {
        printf("%c%s %s %s.\n", toupper((unsigned char)done[0]), done + 1, kind, escaped(name));
    }
    return EXIT_OK;
}

const char *coloured(const struct cli *cli, enum colour colour, const char *text, char out[128])
{
    static const char *const codes[] = {"32", "31", "2", "1"};

    if (cli->colour_out) {
        snprintf(out, 128, "\033[%sm%.116s\033[0m", codes[colour], escaped(text));
        snprintf(coloured_texts[coloured_count++ % TABLE_COLUMNS_MAX], sizeof coloured_texts[0], "%s", out);
    } else {
        snprintf(out, 128, "%s", escaped(text));
    }
    return out;
}

static const char *human(double n, const char *unit, char out[HUMAN_SIZE])
{
    static const char *const prefixes[] = {"", "k", "M", "G", "T", "P"};
    size_t i = 0;

    while (n >= 1000 && i < sizeof prefixes / sizeof prefixes[0] - 1) {
        n /= 1000;
        i++;
    }
    snprintf(out, HUMAN_SIZE, i == 0 || n >= 100 ? "%.0f%s%s%s" : "%.1f%s%s%s", n,
             prefixes[i][0] != '\0' || unit[0] != '\0' ? " " : "", prefixes[i], unit);
    return out;
}

const char *human_bytes(double bytes, char out[HUMAN_SIZE])
{
    return human(bytes, "B", out);
}

const char *human_count(double count, char out[HUMAN_SIZE])
{
    return human(count, "", out);
}

const char *human_utc(int64_t time_ms, char out[HUMAN_SIZE])
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm tm;

    return gmtime_r(&seconds, &tm) == NULL || strftime(out, HUMAN_SIZE, "%F %T UTC", &tm) == 0 ? "-" : out;
}

const char *human_time(double seconds, char out[HUMAN_SIZE])
{
    unsigned s = seconds < 0 ? 0 : seconds > 1e9 ? 1000000000 : (unsigned)(seconds + 0.5);

    if (s >= 100 * 3600) {
        snprintf(out, HUMAN_SIZE, "%.1f days", s / 86400.0);
    } else if (s >= 3600) {
        snprintf(out, HUMAN_SIZE, "%u:%02u:%02u", s / 3600, s / 60 % 60, s % 60);
    } else {
        snprintf(out, HUMAN_SIZE, "%u:%02u", s / 60, s % 60);
    }
    return out;
}

void id_text(const uint8_t id[CAIRN_ID_SIZE], char out[37])
{
    size_t at = 0;

    for (int i = 0; i < CAIRN_ID_SIZE; i++) {
        at += (size_t)snprintf(out + at, 37 - at, "%s%02x", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "", id[i]);
    }
}

uint64_t clock_ns(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (uint64_t)ts.tv_sec * 1000000000u + (uint64_t)ts.tv_nsec;
}

int64_t wall_clock_ms(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_REALTIME, &ts);
    return (int64_t)ts.tv_sec * 1000 + ts.tv_nsec / 1000000;
}

void progress_begin(struct progress *p, const struct cli *cli, uint64_t total, bool bytes)
{
    *p = (struct progress){.cli = cli, .begin_ns = clock_ns(), .total = total, .bytes = bytes};
}

unsigned terminal_columns(int fd)
{
    struct winsize size;

    return ioctl(fd, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : 80;
}

static void bar(double part, char out[64])
{
    int full = (int)(part * 20);

    out[0] = '\0';
    for (int i = 0; i < 20; i++) {
        strcat(out, i < full ? "=" : i == full ? ">" : " ");
    }
}

/* Appends @part to @line if all of it fits into @columns. The last column stays free, because a full line would
 * wrap. */
static void part_add(char line[LINE_SIZE], unsigned columns, const char *part)
{
    size_t at = strlen(line);
    size_t blanks = at > 0 ? 2 : 0;

    if (at + blanks + strlen(part) < (columns < LINE_SIZE ? columns : LINE_SIZE)) {
        snprintf(line + at, LINE_SIZE - at, "%*s%s", (int)blanks, "", part);
    }
}

/* The most important parts come first: a narrow terminal shows only these. */
static void progress_line(const struct progress *p, double seconds, uint64_t done, uint64_t records,
                          uint64_t acknowledged, char line[LINE_SIZE])
{
    unsigned columns = terminal_columns(STDERR_FILENO);
    double rate = (double)done / seconds;
    char number[HUMAN_SIZE];
    char part[64];
    char drawn[64];

    line[0] = '\0';
    if (p->total > 0) {
        double share = done >= p->total ? 1 : (double)done / (double)p->total;

        if (columns >= BAR_COLUMNS || p->partitions) {
            bar(share, drawn);
            snprintf(part, sizeof part, "[%.20s]", drawn);
            part_add(line, columns, part);
        }
        snprintf(part, sizeof part, "%3.0f %%", share * 100);
        part_add(line, columns, part);
        snprintf(part, sizeof part, "%s left",
                 done == 0 ? "--:--:--" : human_time(((double)p->total - (double)done) / rate, number));
        part_add(line, columns, part);
    } else {
        part_add(line, columns, human_time(seconds, number));
    }
    if (p->partitions) {
        if (rate >= 1) {
            snprintf(part, sizeof part, "%s/s", human_bytes(rate, number));
            part_add(line, columns, part);
        }
        snprintf(part, sizeof part, "%u moving", (unsigned)records);
        part_add(line, columns, part);
        return;
    }
    snprintf(part, sizeof part, "%s records/s", human_count((double)records / seconds, number));
    part_add(line, columns, part);
    if (p->bytes) {
        snprintf(part, sizeof part, "%s/s", human_bytes(rate, number));
        part_add(line, columns, part);
    }
    snprintf(part, sizeof part, "%s acknowledged", human_count((double)acknowledged, number));
    part_add(line, columns, part);
}

void progress_draw(struct progress *p, uint64_t done, uint64_t records, uint64_t acknowledged)
{
    char line[LINE_SIZE];
    uint64_t now_ns;

    if (!p->cli->terminal_err || p->cli->json) {
        return;
    }
    now_ns = clock_ns();
    if (now_ns - p->drawn_ns < PROGRESS_EVERY_NS) {
        return;
    }
    p->drawn_ns = now_ns;
    progress_line(p, (double)(now_ns - p->begin_ns) / 1e9 + 1e-9, done, records, acknowledged, line);
    fprintf(stderr, "\r\033[K%s", line);
    fflush(stderr);
}

void progress_end(struct progress *p)
{
    if (p->drawn_ns != 0) {
        fprintf(stderr, "\r\033[K");
        fflush(stderr);
    }
}
