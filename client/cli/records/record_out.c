#include "client/cli/records/record_out.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/cli.h"
#include "client/cli/output/output.h"

#define FLUSH_BYTES (256u << 10)
#define DRAIN_POLL_MS 1

bool record_out_init(struct record_out *out, struct cli *cli)
{
    *out = (struct record_out){.cli = cli};
    out->stream = open_memstream(&out->text, &out->size);
    return out->stream != NULL;
}

void record_out_close(struct record_out *out)
{
    if (out->stream != NULL) {
        (void)fclose(out->stream);
    }
    free(out->text);
    free(out->marks);
}

bool record_out_mark(struct record_out *out, int32_t partition, int64_t offset)
{
    if (out->count == out->capacity) {
        size_t capacity = out->capacity * 2 + 1024;
        struct record_mark *marks = realloc(out->marks, capacity * sizeof *marks);
        if (marks == NULL) {
            return false;
        }
        out->marks = marks;
        out->capacity = capacity;
    }
    if (fflush(out->stream) != 0) { /* sets out->size */
        return false;
    }
    out->marks[out->count++] = (struct record_mark){.end = out->size, .partition = partition, .offset = offset};
    return out->size < FLUSH_BYTES || record_out_flush(out);
}

/* Returns whether the reader has taken everything. It gives up for good on one that takes nothing for --timeout, which
 * may be waiting for this process to end. */
static bool await_empty_pipe(struct record_out *out)
{
    uint64_t deadline_ns = 0;
    int before = -1;
    int unread = 0;

    while (out->awaits_reader && !cli_interrupted(out->cli)) {
        bool has_left = output_reader_left();

        if (ioctl(STDOUT_FILENO, FIONREAD, &unread) != 0 || unread == 0 || has_left) {
            return unread == 0;
        }
        if (unread != before) {
            deadline_ns = clock_ns() + (out->cli->timeout_ms * 1000000ULL);
            before = unread;
        }
        out->awaits_reader = clock_ns() <= deadline_ns;
        (void)poll(&(struct pollfd){.fd = STDOUT_FILENO}, 1, DRAIN_POLL_MS);
    }
    return false;
}

bool record_out_flush(struct record_out *out)
{
    size_t n_joined = out->awaits_reader ? out->count - 1 : out->count; /* see record_out_was_taken() */
    size_t piece = output_piece_max();
    size_t written = 0;
    size_t at = 0;

    if (out->count == 0 || out->ended) {
        return !out->ended;
    }
    while (written < out->count) {
        size_t next = written + 1;

        while (next < n_joined && out->marks[next].end - at <= piece) {
            next++;
        }
        if (written == n_joined) {
            (void)await_empty_pipe(out);
        }
        if (!output_piece(out->cli, out->text + at, out->marks[next - 1].end - at)) {
            break;
        }
        at = out->marks[next - 1].end;
        out->last_partition = out->marks[next - 1].partition;
        out->last_offset = out->marks[next - 1].offset;
        out->records += next - written;
        written = next;
    }
    out->count -= written;
    if (out->count > 0) {
        out->ended = true;
        memmove(out->marks, out->marks + written, out->count * sizeof *out->marks);
        return false;
    }
    return fseeko(out->stream, 0, SEEK_SET) == 0;
}

void record_out_confirm_reading(struct record_out *out)
{
    struct stat st;

    out->awaits_reader = fstat(STDOUT_FILENO, &st) == 0 && S_ISFIFO(st.st_mode);
}

bool record_out_was_taken(struct record_out *out)
{
    if (out->settled == out->records) {
        return true;
    }
    if ((out->ended || !await_empty_pipe(out)) && output_reader_left()) {
        return false;
    }
    out->settled = out->records;
    return true;
}
