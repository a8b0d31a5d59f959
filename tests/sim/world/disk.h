/* The disk of a simulated machine. At a power cut, it can keep, lose or tear everything that was not synced,
 * including names in directories. It knows nothing about time, programs and the schedule of faults (files.c does).
 *
 * Contents are pages of 4 KiB. A dirty page has two versions: the one that readers see (page cache) and the one on
 * the platter. A page can tear between its sectors of 512 bytes, never inside one. Holes need no memory, a clean
 * page needs one buffer. */
#ifndef CAIRN_SIM_DISK_H
#define CAIRN_SIM_DISK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "proto/base/err.h"
#include "tests/sim/world/rng.h"

#define SIM_PAGE_SIZE 4096u
#define SIM_SECTOR_SIZE 512u
#define SIM_CHUNK_PAGES 256u
#define SIM_NAME_MAX 128
#define SIM_VOLUMES_MAX 8

struct sim_page {
    uint8_t *data;   /* what readers see; NULL: zeros */
    uint8_t *stable; /* what is on the platter, if the page is dirty or lost; NULL: zeros */
    bool dirty;      /* will be written at the next sync */
    bool lost;       /* a failed sync lost it, or the disk lied: readers still see it, but it will never be on the
                        platter */
    bool lied;       /* the disk lied */
    bool listed;     /* in the inode's list of dirty pages */
};

struct sim_chunk {
    struct sim_page pages[SIM_CHUNK_PAGES];
};

struct sim_inode;

struct sim_dirent {
    char name[SIM_NAME_MAX];
    struct sim_inode *inode;
};

struct sim_dirtable {
    struct sim_dirent *v;
    size_t n;
    size_t capacity;
};

struct sim_inode {
    uint64_t id;
    bool is_dir;
    unsigned refs;  /* names in both tables, operations in the log, open files */
    unsigned names; /* names that readers see */
    unsigned opens;
    unsigned volume;  /* in sim_disk.volumes; that of its directory when it was created */
    uint64_t charged; /* bytes that count for the disk's limit */
    uint64_t size;
    uint64_t size_stable;
    uint64_t newest_begin; /* size of the newest synced write */
    uint64_t newest_end;
    struct sim_chunk **chunks;
    size_t n_chunks;
    uint64_t *dirty; /* numbers of the dirty pages, in the order in which they became dirty */
    size_t n_dirty;
    size_t dirty_capacity;
    struct sim_dirtable entries; /* directories: what readers see */
    struct sim_dirtable stable;  /* and the names on the platter */
};

/* A change of a directory that is not durable yet. A rename changes two names at once. */
struct sim_dirop {
    struct sim_inode *from_dir; /* the name that is removed, or NULL */
    struct sim_inode *to_dir;   /* the name that is added, or NULL */
    struct sim_inode *inode;
    char from[SIM_NAME_MAX];
    char to[SIM_NAME_MAX];
    bool chosen;
};

/* A directory with a capacity of its own, like a mounted file system. */
struct sim_volume {
    uint64_t size_bytes;
    uint64_t used_bytes;
    uint64_t peak_bytes;
};

struct sim_world_counts;

struct sim_disk {
    struct sim_rng *rng; /* borrowed */
    uint64_t *hash;      /* borrowed: covers every byte that is written */
    struct sim_world_counts *counts; /* borrowed */
    struct sim_inode *root;
    struct sim_dirop *ops;
    size_t n_ops;
    size_t ops_capacity;
    uint64_t inode_next;
    uint64_t size_limit_bytes;
    uint64_t used_bytes;
    struct sim_volume volumes[SIM_VOLUMES_MAX]; /* the first has all other files, and no limit of its own */
    unsigned n_volumes;
    uint64_t lies; /* writes that were lost or landed elsewhere, and flipped bits */
    uint64_t reads_failed;
    uint8_t **free_pages; /* recycled buffers */
    size_t n_free_pages;
    size_t free_capacity;
};

void sim_disk_init(struct sim_disk *disk, struct sim_rng *rng, uint64_t *hash, struct sim_world_counts *counts,
                   uint64_t size_limit_bytes);
void sim_disk_close(struct sim_disk *disk);
uint64_t sim_disk_room_bytes(const struct sim_disk *disk, const struct sim_inode *inode); /* where @inode is */

/* The machine loses power: each dirty page, size and name is kept, lost or torn. No file may be open. */
void sim_disk_crash(struct sim_disk *disk);

/* Make @to hold what @from holds, durably. @to is new; no file of @from is open. */
void sim_disk_copy(struct sim_disk *to, struct sim_disk *from);

/* Files. Errors as env.h has them; ERR_NO_SPACE leaves the part that fitted. @flags are env_open_flags. */
int sim_disk_open(struct sim_disk *disk, const char *path, unsigned flags, struct sim_inode **out) MUST_USE;
void sim_disk_release(struct sim_disk *disk, struct sim_inode *inode); /* ends the use that began with open */
size_t sim_disk_read(const struct sim_inode *inode, void *data, size_t size, uint64_t offset, bool direct);
int sim_disk_write(struct sim_disk *disk, struct sim_inode *inode, const struct iovec *iov, size_t n_iov,
                   uint64_t offset, uint64_t *written) MUST_USE;
uint64_t sim_disk_sync(struct sim_disk *disk, struct sim_inode *inode); /* returns how many bytes were dirty */
uint64_t sim_disk_sync_range(struct sim_disk *disk, struct sim_inode *inode, uint64_t offset, uint64_t size);
/* A sync that fails. Each dirty page is written or lost for ever, and readers continue to see it. */
void sim_disk_sync_fail(struct sim_disk *disk, struct sim_inode *inode);
int sim_disk_resize(struct sim_disk *disk, struct sim_inode *inode, uint64_t size) MUST_USE;

/* ---- lies (disk_lies.c) ----
 * What a disk does wrong in silence. No log survives the undetected loss of the newest thing that it said was durable, so
 * the newest synced write of each file is spared: damage that nothing was synced behind is undone when the program ends. */

/* Damages a synced write of @size bytes at @offset: none or only some of its pages are on the platter. @astray: the
 * missing pages replaced other ones, in this file or another. */
void sim_disk_lose(struct sim_disk *disk, struct sim_inode *inode, uint64_t offset, uint64_t size, bool astray);
/* Flips one stored bit in some file. Half of the times, the page cache still has the correct one. False: there was
 * none to flip. */
bool sim_disk_rot(struct sim_disk *disk);
/* The program has ended: repair the newest synced write, because nobody could notice its damage. */
void sim_disk_spare_newest(struct sim_disk *disk);

/* Names (disk_dir.c). Paths begin at the root, with or without a '/'. */
struct sim_inode *sim_disk_lookup(struct sim_disk *disk, const char *path);
int sim_disk_create(struct sim_disk *disk, const char *path, bool is_dir, struct sim_inode **out) MUST_USE;
int sim_disk_rename(struct sim_disk *disk, const char *from, const char *to) MUST_USE;
int sim_disk_unlink(struct sim_disk *disk, const char *path) MUST_USE;
int sim_disk_list(struct sim_disk *disk, const char *path, void (*each)(void *data, const char *name), void *data)
    MUST_USE; /* in a drawn order */
int sim_disk_dir_sync(struct sim_disk *disk, const char *path) MUST_USE;
void sim_disk_dirs_crash(struct sim_disk *disk);
void sim_disk_dirs_close(struct sim_disk *disk);

/* Shared by disk.c and disk_dir.c */
struct sim_inode *sim_inode_new(struct sim_disk *disk, bool is_dir);
void sim_inode_unref(struct sim_disk *disk, struct sim_inode *inode);
void sim_inode_account(struct sim_disk *disk, struct sim_inode *inode);
struct sim_page *sim_page_find(const struct sim_inode *inode, uint64_t number);
uint8_t *sim_page_copy(struct sim_disk *disk, const uint8_t *from); /* NULL: zeros */
void sim_page_clean(struct sim_disk *disk, struct sim_page *page);
void sim_inode_crash(struct sim_disk *disk, struct sim_inode *inode, unsigned mode);

/* Flips one stored bit, in the page cache and on the platter. False: there is no such byte. */
bool sim_inode_flip(struct sim_disk *disk, struct sim_inode *inode, uint64_t offset, unsigned bit);
bool sim_disk_flip(struct sim_disk *disk, const char *path, uint64_t offset, unsigned bit);

static inline uint64_t sim_hash_mix(uint64_t hash, uint64_t value)
{
    hash = (hash ^ value) * 0x9fb21c651e98df25u;
    return hash ^ (hash >> 32);
}

#endif
