/* The input of "cairn produce": it reads the lines of files, and decides whether they are text or JSON. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/commands/produce.h"
#include "client/cli/records/lines.h"

#define LOOK_AHEAD_BYTES (1u << 20)
#define LOOK_AHEAD_MS 200

/* A comment or blank line at the start of the input. Only a later line shows whether it is a value. */
struct held_line {
    struct list link;
    const char *name; /* of its file */
    uint64_t number;
    size_t size;
    char text[];
};

/* Whether to skip a line that is blank or a comment. It is skipped only where it cannot be a record. */
static bool line_is_filler(const struct produce *p, const char *line, size_t size)
{
    if (p->exact || !text_is_blank_or_comment(line, size)) {
        return false;
    }
    if (p->delimiter_size > 0 && memmem(line, size, p->delimiter, p->delimiter_size) != NULL) {
        return p->args->key_schema != NULL;
    }
    return (p->json && !p->json_assumed) || p->args->schema != NULL ||
           (p->delimiter_size > 0 && !p->args->key_optional);
}

static bool line_hold(struct produce *p, const char *line, size_t size)
{
    struct held_line *held = malloc(sizeof *held + size);

    if (held == NULL) {
        return produce_refuse(p, "out of memory");
    }
    *held = (struct held_line){.name = p->name, .number = p->line, .size = size};
    memcpy(held->text, line, size);
    list_push_back(&p->held, &held->link);
    p->held_bytes += sizeof *held + size;
    return true;
}

/* Settles whether the input of --json is JSON Lines. If not, the held lines are values too, and are sent. */
static bool format_decide(struct produce *p, bool json)
{
    const char *name = p->name;
    uint64_t number = p->line;
    bool ok = true;

    if (!json) {
        fprintf(stderr,
                "cairn: warning: the first line of %s is not a JSON record, so each line is written as a value; "
                "choose with --input text or --input json\n",
                p->name);
    }
    p->json = json;
    p->json_assumed = false;
    while (!list_empty(&p->held)) {
        struct held_line *held = list_entry(list_pop_front(&p->held), struct held_line, link);

        p->name = held->name;
        p->line = held->number;
        ok = ok && (json || produce_record(p, held->text, held->size));
        free(held);
    }
    p->name = name;
    p->line = number;
    return ok;
}

static bool line_send(struct produce *p, const char *line, size_t size)
{
    if (line_is_filler(p, line, size)) {
        return true;
    }
    if (p->json && record_is_incomplete_line(line, size)) {
        return produce_refuse(p, "the input ends early, because cairn consume has failed");
    }
    if (p->json_assumed && text_is_blank_or_comment(line, size) && p->held_bytes < LINE_MAX_BYTES) {
        return line_hold(p, line, size);
    }
    if (p->json_assumed && !format_decide(p, record_is_json(line, size))) {
        return false;
    }
    return produce_record(p, line, size);
}

/* Waits until the descriptor is readable. Returns false if a signal came. */
static bool wait_readable(struct produce *p, int fd)
{
    struct pollfd fds[2] = {{.fd = fd, .events = POLLIN}, {.fd = p->cli->stop_fd, .events = POLLIN}};

    while (poll(fds, 2, 200) == 0) {
        progress_draw(&p->progress, p->bytes, p->records, p->acknowledged);
    }
    return !cli_interrupted(p->cli);
}

/* Shows p->choice the first line of a JSON input, and those that follow it within a moment. */
static enum lines_result look_ahead(struct produce *p, struct lines *lines)
{
    struct pollfd readable = {.fd = lines->fd, .events = POLLIN};
    enum lines_result result = LINES_OK;
    bool has_line = false;

    while (result == LINES_OK && !has_line && wait_readable(p, lines->fd)) {
        result = lines_read(lines);
        has_line = result == LINES_OK && (lines->eof || memchr(lines->buffer, '\n', lines->end) != NULL);
    }
    uint64_t deadline_ns = clock_ns() + LOOK_AHEAD_MS * 1000000ull;
    while (has_line && result == LINES_OK && !lines->eof && lines->end < LOOK_AHEAD_BYTES && clock_ns() < deadline_ns &&
           poll(&readable, 1, LOOK_AHEAD_MS) > 0) {
        result = lines_read(lines);
    }
    if (result == LINES_OK) {
        partition_choice_look_ahead(&p->choice, *lines);
    }
    return result;
}

/* Returns false if not all records were sent; p->error says why. A signal is not an error here. */
static bool fd_send(struct produce *p, int fd, const char *name)
{
    enum lines_result result = LINES_OK;
    struct lines lines;
    const char *line;
    size_t size;
    bool ok = true;

    p->name = name;
    p->line = 0;
    p->line_taken = 0;
    if ((fcntl(fd, F_GETFL) & O_ACCMODE) == O_WRONLY) { /* poll would wait for ever */
        snprintf(p->error.text, sizeof p->error.text, "read %s: it is closed", name);
        return false;
    }
    lines_init(&lines, fd, p->exact);
    lines.whole = p->whole;
    if (p->json && p->choice.partitions > 1) {
        result = look_ahead(p, &lines);
    }
    while (ok && result != LINES_END && result != LINES_ERROR && !cli_interrupted(p->cli)) {
        result = lines_next(&lines, &line, &size);
        if (result == LINES_OK) {
            p->line = lines.count;
            ok = line_send(p, line, size);
            p->line_taken = ok && list_empty(&p->held) && p->replay->n == 0 ? lines.count : p->line_taken;
            p->bytes += size + 1;
        } else if (result == LINES_WAIT && wait_readable(p, fd)) {
            result = lines_read(&lines);
        }
    }
    if (result == LINES_ERROR) {
        snprintf(p->error.text, sizeof p->error.text, "read %.100s after line %llu: %.80s%s", name,
                 (unsigned long long)lines.count, lines.error,
                 lines.is_not_text && !p->json ? ", or use --input raw for binary values" : "");
        ok = false;
    }
    if (result == LINES_END && p->whole && lines.count == 0) {
        ok = line_send(p, "", 0); /* an empty file is an empty value */
    }
    lines_close(&lines);
    return ok;
}

static bool inputs_send(struct produce *p, int count, char **names)
{
    bool ok = true;

    if (count == 0) {
        return fd_send(p, STDIN_FILENO, "standard input");
    }
    for (int i = 0; i < count && ok && !cli_interrupted(p->cli); i++) {
        bool standard = strcmp(names[i], "-") == 0;
        int fd = standard ? STDIN_FILENO : open(names[i], O_RDONLY | O_CLOEXEC);

        if (fd < 0) {
            snprintf(p->error.text, sizeof p->error.text, "open %.150s: %s", names[i], strerror(errno));
            return false;
        }
        ok = fd_send(p, fd, standard ? "standard input" : names[i]);
        if (!standard) {
            close(fd);
        }
    }
    return ok;
}

/* Total size of all inputs; 0 if one of them is not a regular file. */
static uint64_t inputs_size(int count, char **names)
{
    uint64_t size = 0;
    struct stat st;

    if (count == 0) {
        return fstat(STDIN_FILENO, &st) == 0 && S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0;
    }
    for (int i = 0; i < count; i++) {
        if (stat(names[i], &st) != 0 || !S_ISREG(st.st_mode)) {
            return 0;
        }
        size += (uint64_t)st.st_size;
    }
    return size;
}

int produce_inputs(struct produce *p, int count, char **names)
{
    p->begin_ns = clock_ns();
    progress_begin(&p->progress, p->cli, inputs_size(count, names), true);
    bool ok = inputs_send(p, count, names);
    if (!list_empty(&p->held)) { /* the input has nothing else, or it was cut short */
        ok = format_decide(p, !ok || cli_interrupted(p->cli)) && ok;
    }
    return produce_end(p, p->replay->n > 0 ? produce_compared(p, ok) : ok);
}
