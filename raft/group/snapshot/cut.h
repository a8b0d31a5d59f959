/* Makes a log begin after a given entry, because the entries up to there must leave the disk. See README.md,
 * "Snapshots". Loop thread only. */
#ifndef CAIRN_GROUP_CUT_H
#define CAIRN_GROUP_CUT_H

#include "raft/group/group.h"

/* Inside apply(): take a snapshot directly after this entry. The next entry waits until it has begun. */
void group_snapshot_here(struct group *g);

/* Cut the log after the applied entry @index as soon as the owner's group_trim() allows it. Returns the first snapshot
 * at which it can be cut; 0: one is being taken. Call it again until group_is_cut_after(). */
uint64_t group_cut_after(struct group *g, uint64_t index);
bool group_cut_awaits_export(struct group *g); /* the entries are kept for the backup */

/* Whether the replica has no entry up to @index, no older snapshot, and no other extract than the present one and the
 * one that the owner writes under @ticket (0: none). The shard log may not have flushed that yet. An extract that was
 * left unfinished is given up. */
bool group_is_cut_after(struct group *g, uint64_t index, uint64_t ticket);

/* The owner knows that the log is durably cut after this mark, although the extract reaches further: see
 * group_cleaned(). */
void group_raise_cleaned(struct group *g, int64_t mark);

/* Counts what the host's replicas have got from other ones, apart from entries. */
uint64_t group_host_copied(const struct group_host *host);

#endif
