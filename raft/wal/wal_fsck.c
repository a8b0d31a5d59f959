/* Checks all files of a log that was opened read-only. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "raft/wal/wal_recover.h"
#include "raft/wal/wal_verify.h"

#define SECTOR_BYTES 512u

struct fsck {
    struct wal *wal;
    void (*found)(void *data, const struct wal_damage *damage);
    void *data;
    uint64_t bytes_read;
    uint64_t newest;   /* the sequence of the newest file so far, ... */
    bool renames_tocs; /* ... and what its header says of the program that ran last */
};

static void check_log_file(struct fsck *f, const struct wal_file *file)
{
    struct wal_verify v;

    wal_verify_init(&v, f->wal, file);
    while (!v.done) {
        struct wal_damage damage = {.path = v.path};
        wal_verify_step(&v);
        damage.what = v.status != 0 ? "the whole file" : v.damage;
        damage.position = v.scan.position;
        while (v.damage != NULL && !v.scan.checkpoint && damage.n_groups < v.scan.n_groups &&
               damage.n_groups < WAL_DAMAGE_GROUPS_MAX) {
            damage.groups[damage.n_groups] = v.scan.groups[damage.n_groups].group;
            damage.n_groups++;
        }
        if (damage.what != NULL) {
            f->found(f->data, &damage);
        }
    }
    struct wal_disk_file header;
    if (file->sequence > f->newest && v.status == 0 &&
        wal_file_check_header(wal_image_at(&v.image, 0, WAL_BLOCK_SIZE), &header) == 0) {
        f->newest = file->sequence;
        f->renames_tocs = header.renames_tocs != 0;
    }
    f->bytes_read += v.bytes_read;
    wal_image_close(&v.image);
}

/* A file of pages has the same bytes twice. */
static bool halves_differ(struct wal_image *image)
{
    const uint8_t *bytes = wal_image_at(image, 0, image->size);

    return memcmp(bytes, bytes + image->size / 2, (size_t)(image->size / 2)) != 0;
}

/* Up to release 0.5.0, a table of contents was written in place. After a power cut, some of its sectors may be zeros
 * until the next start. A full disk left it empty, and then the saved index may have kept every start from noticing. */
static bool is_unfinished(const struct fsck *f, struct wal_image *image, uint64_t size)
{
    static const uint8_t zeros[SECTOR_BYTES];
    const uint8_t *bytes = wal_image_at(image, 0, image->size);
    bool has_gap = size == 0;

    for (uint64_t at = 0; at < size && !has_gap && !f->renames_tocs; at += SECTOR_BYTES) {
        has_gap = memcmp(bytes + at, zeros, (size_t)MIN(size - at, SECTOR_BYTES)) == 0;
    }
    return has_gap && image->unreadable == UINT64_MAX;
}

static bool pages_are_intact(struct fsck *f, const char *path)
{
    struct wal_image image = {0};
    int rv = wal_image_open(&image, f->wal->env, path, &f->bytes_read);
    bool is_intact = rv == ERR_NOT_FOUND || (rv == 0 && !halves_differ(&image)); /* a start does without the index */

    wal_image_close(&image);
    return is_intact;
}

/* The index names a file of pages only once that is complete, and the next start deletes all others. */
static void check_page_files(struct fsck *f, struct wal_image *image, const struct wal_disk_index *index)
{
    const uint8_t *end = wal_image_at(image, 0, image->size) + index->size;
    struct wal_disk_page_file file;
    char path[ENV_PATH_MAX];

    for (uint32_t i = 1; i <= index->n_page_files; i++) {
        memcpy(&file, end - i * sizeof(file), sizeof(file));
        wal_path(f->wal, "pages", file.sequence, path);
        if (!pages_are_intact(f, path)) {
            f->found(f->data, &(struct wal_damage){.path = path, .what = "the index", .derived = true});
        }
    }
}

static void check_side_file(void *data, const char *name)
{
    struct fsck *f = data;
    bool is_toc = strncmp(name, "toc-", 4) == 0;
    bool is_index = strcmp(name, WAL_INDEX_NAME) == 0;
    char path[2 * ENV_PATH_MAX];
    struct wal_damage damage = {.path = path, .what = is_toc ? "a table of contents" : "the index", .derived = true};
    struct wal_image image = {0};
    struct wal_disk_index index;
    struct wal_toc_view toc;
    uint64_t size;

    if (!is_toc && !is_index) {
        return;
    }
    snprintf(path, sizeof(path), "%s/%s", f->wal->dir, name);
    if (wal_image_open(&image, f->wal->env, path, &f->bytes_read) != 0 ||
        env_file_size(f->wal->env, image.file, &size) != 0 ||
        (is_index && wal_saved_check(&image, &index) != 0)) {
        f->found(f->data, &damage);
    } else if (is_index) {
        check_page_files(f, &image, &index);
    } else if (wal_toc_check(&image, &toc) != 0) {
        damage.unfinished = is_unfinished(f, &image, size);
        f->found(f->data, &damage);
    }
    wal_image_close(&image);
}

static void check_witness(struct fsck *f)
{
    char path[2 * ENV_PATH_MAX];
    struct wal_damage damage = {.path = path, .what = "the note of how far the log has come", .derived = true};

    snprintf(path, sizeof(path), "%s/witness", f->wal->dir);
    if (wal_witness_is_damaged(f->wal)) {
        f->found(f->data, &damage);
    }
}

int wal_fsck(struct wal *wal, void (*found)(void *data, const struct wal_damage *damage), void *data,
             uint64_t *bytes_read)
{
    struct fsck f = {.wal = wal, .found = found, .data = data};
    int rv;

    for (uint32_t s = 0; s < wal->n_slots; s++) {
        if (wal->slots[s] != NULL && wal->slots[s]->state == WAL_FILE_SEALED) {
            check_log_file(&f, wal->slots[s]);
        }
    }
    check_witness(&f);
    rv = env_dir_list(wal->env, wal->dir, check_side_file, &f);
    *bytes_read = f.bytes_read;
    return rv;
}
