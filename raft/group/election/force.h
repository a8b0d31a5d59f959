/* The way out for a group whose majority is lost for good: one replica goes on alone. This breaks Raft's promises on
 * purpose, so only an operator may ask for it. Loop thread of the host. */
#ifndef CAIRN_GROUP_FORCE_H
#define CAIRN_GROUP_FORCE_H

#include "raft/group/group.h"

/* What a replica has, also a damaged one. The caller embeds it, and sets @group, @done and @dropped. */
struct group_remains {
    uint64_t group;
    void (*done)(struct group_remains *r);
    /* Is shown each entry after @last that can still be read. May be NULL. */
    void (*dropped)(struct group_remains *r, const struct entry *entry);
    /* results */
    int error; /* ERR_NOT_FOUND there is no replica; ERR_BUSY it is starting; ERR_SHUTDOWN, ERR_NOMEM */
    uint64_t replica;
    uint64_t term;
    uint64_t last; /* it could go on after this entry; 0: it has nothing */
    uint64_t last_term;
    bool damaged;              /* it has stopped, or its extract has rot that nobody repairs */
    struct core_config config; /* empty if it has stopped */
    struct entry *newest;      /* the last batch or command up to @last, or NULL; the caller releases it */
    int64_t extract_mark;      /* not 0: @last is the end of its extract, which has this mark */
    /* used by the host */
    struct group_host *host;
    uint8_t kind;
    struct wal_read read;
    void (*step)(struct group_remains *r, int status);
};
/* @kind is the one that @newest should have. @done runs once, perhaps inside the call. */
void group_examine(struct group_host *host, struct group_remains *r, enum entry_kind kind);

/* The term in which a group goes on after @term. It is out of the old members' reach: they drop all messages of this
 * term, and so they can never win an election against it. 0: the terms are used up. */
uint64_t group_forced_term(uint64_t term);
/* Tell the leader of @group on @node that @replica, which was on this node, never answers again. */
void group_host_say_lost(struct group_host *host, uint32_t node, uint64_t group, uint64_t replica);
/* Whether a leader in @term goes on without the replica @g, by force. */
bool group_left_behind(const struct group *g, uint64_t term);

struct group_force {
    uint64_t group;
    uint64_t replica;
    uint64_t term;
    uint64_t last;         /* later entries are dropped */
    int64_t time_ms;       /* for the new entries */
    struct entry *command; /* is committed before anything else; borrowed; may be NULL */
};
/* Errors: ERR_NOT_FOUND there is no such replica; ERR_EXISTS it has the term already. */
int group_force_check(struct group_host *host, const struct group_force *f) MUST_USE;
/* Whether @g has copied an extract, and has not applied the entries that it stands for, and its log up to @last does
 * not continue beyond them. */
bool group_lacks_extracted(const struct group *g, uint64_t last);
/* Replace the log of such a replica by a snapshot at the end of its extract, with the encoded @state. Close the replica
 * and call group_force() in the same turn. */
void group_force_snapshot(struct group *g, const struct group_force *f, const uint8_t *state, size_t size);
/* Make the replica the only member of its group. It must be checked and closed. Resume it after @done. */
void group_force(struct group_host *host, const struct group_force *f, void (*done)(void *data), void *data);

#endif
