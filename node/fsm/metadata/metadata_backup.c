#include "node/fsm/metadata/metadata_backup.h"

#include <string.h>

#include "node/fsm/metadata/metadata_state.h"
#include "proto/base/crc32c.h"

const struct metadata_backup *metadata_fsm_backup(const struct metadata_fsm *m)
{
    return &m->backup;
}

uint64_t metadata_fsm_group_next(const struct metadata_fsm *m)
{
    return m->group_next;
}

/* A point's number is the index of its command, unless a claimed bucket has higher numbers. */
int metadata_apply_point_taken(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                               struct metadata_reply *reply)
{
    const Cairn__Command__PointTaken *c = command->point_taken;
    struct metadata_backup *b = &m->backup;
    uint64_t newest = metadata_backup_newest(b).number;
    uint64_t above = c->claimed > newest ? c->claimed : newest;

    if (c->after != newest) {
        metadata_refuse(reply, ERR_BUSY, "another node has taken a restore point meanwhile");
        return 0;
    }
    if (above >= INT64_MAX || c->base_point > above) {
        metadata_refuse(reply, ERR_INVALID, "the bucket has a restore point with an impossible number");
        return 0;
    }
    if (b->n_taken == BACKUP_TAKEN_MAX) {
        b->n_taken--;
        memmove(b->taken, b->taken + 1, b->n_taken * sizeof *b->taken);
    }
    reply->value = (int64_t)(index > above ? index : above + 1);
    b->taken[b->n_taken++] = (struct backup_point_id){(uint64_t)reply->value, c->id};
    b->base = (struct backup_point_id){c->base_point, c->base_id};
    b->claimed = c->claimed;
    b->complete = c->complete;
    b->complete_ms = c->complete_ms;
    b->release = (struct backup_release){c->floor, c->begin, c->bucket};
    return 0;
}

uint32_t metadata_backup_digest(const struct metadata_backup *b, uint32_t crc)
{
    uint64_t words[] = {b->base.number, b->base.id, b->claimed, b->complete, (uint64_t)b->complete_ms};
    uint64_t released[] = {b->release.floor, b->release.begin, b->release.bucket};

    if (b->release.floor != 0 || b->release.begin != 0) {
        crc = crc32c(crc, released, sizeof released);
    }
    return b->n_taken == 0 ? crc : crc32c(crc32c(crc, words, sizeof words), b->taken, b->n_taken * sizeof *b->taken);
}

Cairn__State__MetadataBackup *metadata_backup_encode(const struct metadata_backup *b,
                                                     struct metadata_backup_message *out)
{
    Cairn__State__MetadataBackup *message = &out->message;

    cairn__state__metadata_backup__init(message);
    message->taken = out->taken;
    for (uint32_t i = 0; i < b->n_taken; i++) {
        message->taken[message->n_taken++] = b->taken[i].number;
        message->taken[message->n_taken++] = b->taken[i].id;
    }
    message->base_point = b->base.number;
    message->base_id = b->base.id;
    message->claimed = b->claimed;
    message->complete = b->complete;
    message->complete_ms = b->complete_ms;
    message->floor = b->release.floor;
    message->begin = b->release.begin;
    message->bucket = b->release.bucket;
    return b->n_taken > 0 ? message : NULL;
}

bool metadata_backup_restore(struct metadata_backup *b, const Cairn__State__MetadataBackup *from)
{
    if (from == NULL) {
        return true;
    }
    if (from->n_taken == 0 || from->n_taken % 2 != 0 || from->n_taken / 2 > BACKUP_TAKEN_MAX) {
        return false;
    }
    for (size_t i = 0; i < from->n_taken; i += 2) {
        b->taken[b->n_taken++] = (struct backup_point_id){from->taken[i], from->taken[i + 1]};
    }
    b->base = (struct backup_point_id){from->base_point, from->base_id};
    b->claimed = from->claimed;
    b->complete = from->complete;
    b->complete_ms = from->complete_ms;
    b->release = (struct backup_release){from->floor, from->begin, from->bucket};
    return true;
}
