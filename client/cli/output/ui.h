/* Tables, colours, numbers for people, and the progress line. */
#ifndef CAIRN_CLI_UI_H
#define CAIRN_CLI_UI_H

#include "client/cli/base/context.h"
#include "client/cli/output/warnings.h"

/* A table for people. Cells are strings. Columns are as wide as necessary, and numbers are aligned on the right. */
struct table;
/* @alignment has a letter for each column: 'l' (left), 'r' (right), or 't' for text that no command takes, which a
 * narrow terminal may wrap or shorten. A capital letter also lets it hide the column. */
struct table *table_new(const char *const *titles, const char *alignment);
void table_add(struct table *t, ...); /* one const char * for each column; copied and escaped */
/* A terminal gets only the first rows of a very long table, and a line that says how many are left out. The
 * table fits its width, and so do the lines after it: see output_wrap(). */
void table_print(struct table *t, const struct cli *cli);
void table_free(struct table *t);

/* Say that a command has succeeded: "Deleted topic NAME.", or {"topic": NAME, "deleted": true}. Returns EXIT_OK. */
int cli_done(const struct cli *cli, const char *kind, const char *name, const char *done);

/* @text in a colour if the output is a terminal, otherwise without. Writes to @out, which can be a cell of a table. */
enum colour { COLOUR_GOOD, COLOUR_BAD, COLOUR_DIM, COLOUR_BOLD };
const char *coloured(const struct cli *cli, enum colour colour, const char *text, char out[128]);

#define HUMAN_SIZE 32
const char *human_bytes(double bytes, char out[HUMAN_SIZE]);  /* 1.2 MB: powers of 1000 */
const char *human_count(double count, char out[HUMAN_SIZE]);  /* 1.2 M */
const char *human_time(double seconds, char out[HUMAN_SIZE]); /* 1:02:03; from 100 hours on: 4.2 days */
const char *human_utc(int64_t time_ms, char out[HUMAN_SIZE]); /* 2026-12-24 18:00:00 UTC */
void id_text(const uint8_t id[CAIRN_ID_SIZE], char out[37]);

/* The width of the terminal @fd in columns, or 80. */
unsigned terminal_columns(int fd);

uint64_t clock_ns(void);
int64_t wall_clock_ms(void);

/* A line on stderr that is replaced at most ten times per second. Prints nothing if stderr is not a terminal. */
struct progress {
    const struct cli *cli;
    uint64_t begin_ns;
    uint64_t drawn_ns;
    uint64_t total;  /* how many units there are in total; 0: not known */
    bool bytes;      /* the units */
    bool partitions; /* @records of progress_draw() are partitions that still move */
};
void progress_begin(struct progress *p, const struct cli *cli, uint64_t total, bool bytes);
void progress_draw(struct progress *p, uint64_t done, uint64_t records, uint64_t acknowledged);
void progress_end(struct progress *p);

#endif
