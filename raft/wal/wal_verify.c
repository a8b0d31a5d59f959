#include "raft/wal/wal_verify.h"

void wal_verify_init(struct wal_verify *v, const struct wal *wal, const struct wal_file *file)
{
    *v = (struct wal_verify){.env = wal->env, .file = *file};
    wal_file_path(wal, file, v->path);
}

static void begin(struct wal_verify *v)
{
    struct wal_identity identity;

    v->status = wal_image_open(&v->image, v->env, v->path, &v->bytes_read);
    if (v->status != 0) {
        v->damage = v->status == ERR_NOT_FOUND ? "the whole file" : NULL;
        v->done = true;
        return;
    }
    if (v->file.state == WAL_FILE_CURRENT && v->file.synced_end < v->image.size) {
        v->image.size = v->file.synced_end;
    }
    if (wal_identify(&v->image, v->file.sequence, &identity) != 0 || !identity.header) {
        v->damage = "the header of the file";
    }
    identity.salt = v->file.salt;
    wal_scan_init(&v->scan, &v->image, v->file.sequence, &identity);
    v->scan.is_pack = v->file.is_pack;
    v->scan.end_known = true;
    v->scan.end = v->file.last;
    if (v->file.state != WAL_FILE_CURRENT && !v->file.is_pack && v->file.last.sequence <= identity.prev.sequence + 2) {
        v->damage = NULL; /* it has at most its two checkpoints, and a crash may have torn that write */
        v->done = true;
    }
}

/* Recovery looks at the list only if the rest of the flush is damaged. */
static bool has_list(const struct wal_scan *scan)
{
    const uint8_t *flush = wal_image_at(scan->image, scan->position, scan->header.length);
    const struct wal_disk_group *items;
    struct wal_disk_groups list;

    return wal_groups_check(flush + sizeof(scan->header), (size_t)scan->header.length - sizeof(scan->header), scan->salt,
                            &list, &items) == 0;
}

void wal_verify_step(struct wal_verify *v)
{
    uint64_t before = v->bytes_read;

    v->damage = NULL;
    if (v->image.file == NULL) {
        begin(v);
        before = v->bytes_read;
    }
    while (!v->done && v->damage == NULL && v->bytes_read == before) {
        bool at_end = v->file.state == WAL_FILE_CURRENT && v->scan.at >= v->file.synced_end;
        enum wal_scan_result result = at_end ? WAL_SCAN_END : wal_scan_next(&v->scan);

        v->done = result == WAL_SCAN_END;
        if (result == WAL_SCAN_DAMAGED) {
            v->damage = v->scan.checkpoint ? "a checkpoint" : v->scan.has_header ? "a record" : "the header of a flush";
        } else if (result == WAL_SCAN_FLUSH && !has_list(&v->scan)) {
            v->damage = "the list of groups of a flush";
            v->scan.n_groups = 0;
        }
    }
}
