#include "client/cli/records/record_out.h"

#include <stdlib.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/output/output.h"

#define FLUSH_BYTES (256u << 10)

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

bool record_out_flush(struct record_out *out)
{
    size_t piece = output_piece_max();
    size_t written = 0;
    size_t at = 0;

    if (out->count == 0 || out->ended) {
        return !out->ended;
    }
    while (written < out->count) {
        size_t next = written + 1;

        while (next < out->count && out->marks[next].end - at <= piece) {
            next++;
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
