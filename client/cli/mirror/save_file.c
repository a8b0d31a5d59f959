#include "client/cli/mirror/save_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define XXH_INLINE_ALL /* the command does not link the library */
#include <xxhash.h>

#include "client/cli/output/private_file.h"
#include "client/cli/records/range_reader.h"
#include "client/cli/records/record_print.h"
#include "client/cli/records/record_read.h"

#define KEY_SIZE 24

static int cannot_save(const struct save_file *f, const char *why)
{
    return mirrors_fail("cannot save records in %s: %s", escaped(f->path), why);
}

static const char *key_of(const char *topic, int32_t partition, int64_t offset, const struct cairn_record *r,
                          char out[KEY_SIZE])
{
    int64_t numbers[] = {partition, offset, r->timestamp_ms, r->key != NULL, r->value != NULL};
    uint64_t hash = XXH3_64bits_withSeed(numbers, sizeof numbers, XXH3_64bits(topic, strlen(topic)));

    hash = XXH3_64bits_withSeed(r->value, r->value_size, XXH3_64bits_withSeed(r->key, r->key_size, hash));
    snprintf(out, KEY_SIZE, "%" PRIx64, hash);
    return out;
}

/* ---- the file ---- */

static bool remember_line(struct save_file *f, const char *line, size_t size)
{
    struct cairn_message m = {0};
    struct record_read read;
    char key[KEY_SIZE];
    bool ok = record_read_json(&read, line, size, &m) && read.topic != NULL;

    if (ok) {
        struct cairn_record r = {.timestamp_ms = m.timestamp_ms,
                                 .key = m.key,
                                 .key_size = m.key_size,
                                 .value = m.value,
                                 .value_size = m.value_size};
        int64_t offset = json_integer_value(json_object_get(read.object, "offset"));
        ok = json_object_set_new(f->present, key_of(read.topic, read.partition, offset, &r, key), json_true()) == 0;
    }
    record_read_close(&read);
    return ok;
}

/* An interrupted attempt may have left half a line. */
static int read_earlier_records(struct save_file *f)
{
    char *line = NULL;
    size_t room = 0;
    off_t whole = 0;
    ssize_t size;
    bool ok = true;

    while (ok && (size = getline(&line, &room, f->out)) > 0) {
        if (line[size - 1] == '\n') {
            ok = remember_line(f, line, (size_t)size);
            whole += size;
            f->records++;
        } else {
            ok = line[0] == '{';
        }
    }
    free(line);
    if (!ok) {
        return cannot_save(f, "it has lines that are not saved records; give another --save FILE");
    }
    if (ferror(f->out) || ftruncate(fileno(f->out), whole) != 0 || fseeko(f->out, whole, SEEK_SET) != 0) {
        return cannot_save(f, strerror(errno));
    }
    return EXIT_OK;
}

int save_file_open(struct save_file *f, const char *path)
{
    *f = (struct save_file){.path = path, .present = json_object()};
    f->out = private_file_append(path);
    if (f->out == NULL || f->present == NULL) {
        return cannot_save(f, strerror(errno));
    }
    return read_earlier_records(f);
}

/* The file is about to be the only copy of its records, so its name must be durable too. */
static bool sync_file(const struct save_file *f)
{
    char copy[PATH_MAX];
    bool synced;
    int directory;

    if (fflush(f->out) != 0 || ferror(f->out) || fsync(fileno(f->out)) != 0) {
        return false;
    }
    snprintf(copy, sizeof copy, "%s", f->path);
    directory = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0) {
        return false;
    }
    synced = fsync(directory) == 0;
    close(directory);
    return synced;
}

int save_file_close(struct save_file *f, int rv)
{
    if (f->out != NULL) {
        if (!sync_file(f) && rv == EXIT_OK) {
            rv = cannot_save(f, strerror(errno));
        }
        (void)fclose(f->out);
    }
    json_decref(f->present);
    return rv;
}

/* ---- adding records ---- */

struct addition {
    struct save_file *file;
    struct read_range range;
};

static bool is_new(void *data, const struct cairn_record *record)
{
    const struct addition *a = data;
    char key[KEY_SIZE];
    bool present =
        json_object_get(a->file->present, key_of(a->range.topic, a->range.partition, record->offset, record, key));

    a->file->records += !present;
    return !present;
}

int save_file_add_diverged(struct save_file *f, struct exporter *e, const char *topic, int32_t partition,
                           const MirrorPartition *copy)
{
    struct addition a = {.file = f, .range = {.topic = topic, .partition = partition}};

    e->out = f->out;
    e->wanted = is_new;
    e->data = &a;
    int rv = exporter_partition(e, topic, partition, copy);
    e->data = NULL;
    return rv;
}

static bool write_record(void *data, const struct cairn_record *record, int64_t producer)
{
    const struct addition *a = data;

    if (is_new(data, record)) {
        record_print_json(a->file->out, a->range.topic, a->range.partition, record);
    }
    return !ferror(a->file->out);
}

int save_file_add_range(struct save_file *f, struct cli *reader, const char *topic, int32_t partition, int64_t begin,
                        int64_t end)
{
    struct addition a = {
        .file = f,
        .range = {.topic = topic, .partition = partition, .begin = begin, .end = end, .record = write_record}};

    a.range.data = &a;
    return range_read_stored(reader, a.range);
}
