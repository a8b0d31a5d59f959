/* Which topic has had which name, and when. Cairn identifies a topic by its id, but clients keep their positions,
 * leader epochs and sequence numbers under its name. They go wrong when the name passes to another topic, and readers
 * of __consumer_offsets miss it when a topic loses or gets a name. This history lets a node notice both, even if it
 * has not seen the states in between.
 *
 * It has an entry for each deletion and undeletion, and for the creation of a topic that is restored or that gets a
 * name from the history. It is kept from NAME_HISTORY_VERSION on. */
#ifndef CAIRN_FSM_NAME_HISTORY_H
#define CAIRN_FSM_NAME_HISTORY_H

#include "node/fsm/metadata/metadata_fsm.h"

#define NAME_HISTORY_MAX 200000u /* twice the topics of a cluster; beyond this, the oldest entries are dropped */

struct name_change {
    uint64_t index; /* of the metadata command. An undelete that replaces a topic has two entries */
    struct uuid topic;
    bool released;           /* the topic was deleted. Otherwise it got the name */
    uint64_t replaced_index; /* when the topic took this name over from another topic; 0: it did not */
    const char *name;
    /* When the topic got the name. 0: before NAME_TIMES_VERSION; or it was restored or mirrored, and so has had the
     * name elsewhere. */
    int64_t time_ms;
    /* From ORIGIN_ID_VERSION on. */
    int64_t latest_ms;     /* the entry is no later than this */
    struct uuid origin_id; /* of the topic; nil in older entries */
};

/* Iterate in either direction. NULL begins and ends. Entries are valid until the next apply. */
const struct name_change *name_history_after(const struct metadata_fsm *m, const struct name_change *earlier);
const struct name_change *name_history_before(const struct metadata_fsm *m, const struct name_change *later);
uint64_t name_history_index(const struct metadata_fsm *m); /* of the newest entry; 0: there is none */
/* The index of the newest command that passed a name from one topic to another; 0: there was none. */
uint64_t name_history_last_replacement(const struct metadata_fsm *m);
/* The index of the command with which the existing topic @t took its name over from another topic; 0: it did not. */
uint64_t name_history_replaced_index(const struct metadata_fsm *m, const struct metadata_topic *t);
/* The id of the topic that had the name before the existing topic @t got it. Nil: the history has none. */
struct uuid name_history_previous_topic(const struct metadata_fsm *m, const struct metadata_topic *t);
/* The id of the topic that had @name last. NULL: the history does not have the name. */
const struct uuid *name_history_last_topic(const struct metadata_fsm *m, const char *name);
/* The entry with which a reversal (metadata_reverse.c) released the id @topic. NULL: none did. Scans the history. */
const struct name_change *name_history_reversal(const struct metadata_fsm *m, const struct uuid *topic);

/* ---- for the state machine. Errors: ERR_NOMEM -------------------------------------------------------------------- */

enum name_event { NAME_CREATED, NAME_DELETED, NAME_UNDELETED };
int name_history_note(struct metadata_fsm *m, const struct metadata_topic *t, enum name_event event,
                      uint64_t index) MUST_USE;
int name_history_append(struct metadata_fsm *m, const struct name_change *change) MUST_USE; /* copies @change */
void name_history_date_all(struct metadata_fsm *m); /* the cluster reaches ORIGIN_ID_VERSION */
uint32_t name_history_digest(const struct metadata_fsm *m, uint32_t crc);
void name_history_free(struct metadata_fsm *m);

#endif
