/* What the jobs that copy ACLs and quotas share. A job reads the source's items; these steps compare them with this
 * cluster's, and store the difference. A copied item carries the mirror's id, so the items that were made here stay. */
#ifndef CAIRN_SERVICE_MIRROR_ACCESS_COPY_H
#define CAIRN_SERVICE_MIRROR_ACCESS_COPY_H

#include "node/service/access/service_access.h"
#include "node/service/mirror/local_changes.h"
#include "node/service/mirror/mirror_sync.h"

/* In this order, nobody has more rights in between than before or after. Quotas count as rules that allow. */
enum access_phase {
    PUT_DENIALS,
    REMOVE_GRANTS,
    PUT_MEMBERS,
    REMOVE_MEMBERS,
    PUT_GRANTS,
    REMOVE_DENIALS,
    ACCESS_PHASES
};

struct item_list {
    ProtobufCMessage **items; /* in the round's memory */
    size_t n;
};

/* Only the first two members outlast a round. */
struct access_copy {
    struct mirror_job job;
    struct local_changes local;
    enum access_table table;
    const char *what; /* "ACLs" or "quotas" */
    bool syncs;
    bool once;
    bool counts;        /* it only counts the rules that are missing here */
    bool removes;       /* @source is all that the source has, ... */
    bool with_subjects; /* ... including its rules for schema subjects */
    uint32_t count_pause_ms;
    uint64_t spec_revision;
    struct item_list source;
    struct item_list members; /* of the source's roles; without items: it has not shown them */
    size_t n_skipped;
    struct item_list changes[ACCESS_PHASES];
    enum access_phase phase;
    size_t n_stored; /* of that phase */
    struct service_access access;
    struct task_op storing;
};

void access_copy_check(const struct task *t);
void access_copy_free(struct task *t);

/* False from these two: the round has ended. */
bool access_copy_make_list(struct mirror_round *round, struct item_list *list, size_t room);
bool access_copy_was_read(struct mirror_round *round, const struct mirror_request *request, int16_t error_code);
/* A name of the source, in the round's memory. */
char *access_copy_name(struct mirror_round *round, struct kafka_string name);

/* The steps, in this order. */
void access_copy_compare(struct task *task);
void access_copy_store(struct task *task);
void access_copy_log(struct task *task);

#endif
