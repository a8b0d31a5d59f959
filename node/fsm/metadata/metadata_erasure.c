#include "node/fsm/metadata/metadata_erasure.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/restore_erasures.h"
#include "node/fsm/metadata/topic_erasures.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"

#define STEP(name) CAIRN__NATIVE__ERASURE_STEP__ERASURE_##name
#define DEADLINE_MIN_MS 10000
#define DAY_MS 86400000

const struct metadata_erasure *metadata_fsm_erasure(const struct metadata_fsm *m)
{
    return &m->erasure;
}

/* n_held: it is not held. */
static uint32_t find_held(const struct metadata_erasure *e, uint64_t topic)
{
    uint32_t i = 0;

    while (i < e->n_held && e->held_topics[i] != topic) {
        i++;
    }
    return i;
}

bool metadata_erasure_holds(const struct metadata_erasure *e, uint64_t topic)
{
    uint32_t i = find_held(e, topic);

    return i < e->n_held && e->held_rounds[i] == e->clean_round;
}

bool metadata_erasure_covers(const struct metadata_erasure *e, uint64_t topic, const ErasureRound *round)
{
    uint32_t i = find_held(e, topic);

    return !round->partial || i == e->n_held || e->held_rounds[i] < round->id;
}

int64_t metadata_erasure_time_ms(const struct metadata_fsm *m, int64_t now_ms)
{
    list_for_each (pos, &m->restorable) {
        now_ms = MIN(now_ms, list_entry(pos, struct metadata_topic, link)->deleted_ms);
    }
    return now_ms;
}

const ErasureRound *metadata_erasure_renewing(const struct metadata_fsm *m, bool newest)
{
    const struct metadata_erasure *e = &m->erasure;
    const ErasureRound *found = NULL;

    for (const ErasureRound *r = e->rounds; r < e->rounds + e->n_rounds && (found == NULL || newest); r++) {
        found = r->id > e->bucket.id && r->first_point != 0 && r->renewed_point == 0 ? r : found;
    }
    return found;
}

/* ---- the deadline ---- */

#define AFTER(id) strtoll(cluster_config_after(m, CLUSTER_CONFIG_##id, changes, n), NULL, 10)

/* A point expires up to a hundredth of the retention late, and is deleted one or two delays later. */
int64_t metadata_erasure_bucket_wait_ms(const struct metadata_fsm *m, const struct metadata_setting *changes,
                                        uint32_t n)
{
    return (AFTER(BACKUP_RETENTION_MS) * 101 / 100) + (2 * AFTER(BACKUP_DELETE_DELAY_MS)) +
           (3 * AFTER(BACKUP_INTERVAL_MS));
}

/* The longest time for which a deletion must stay readable, if that is above a day, the default of
 * delete.retention.ms. Shorter ones are left to the finding erasure_late, so that a short deadline can be tried out. */
static int64_t longest_delay_ms(const struct metadata_fsm *m, int64_t undelete_ms, char reason[ERRMSG_SIZE])
{
    int64_t longest_ms = MAX(undelete_ms, DAY_MS);

    (void)snprintf(reason, ERRMSG_SIZE, "deleted.topic.retention.ms");
    list_for_each (pos, &m->topics) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        const struct compaction_rules *rules = &t->rules.compaction;
        int64_t delay_ms = MIN(rules->lag_min_ms, INT64_MAX / 8) + MIN(rules->tombstone_ms, INT64_MAX / 8);
        if (t->rules.compacts && delay_ms > longest_ms) {
            longest_ms = delay_ms;
            (void)snprintf(reason, ERRMSG_SIZE, "min.compaction.lag.ms and delete.retention.ms of topic %.80s",
                           t->name);
        }
    }
    return longest_ms > DAY_MS ? longest_ms : 0;
}

/* A deletion waits for up to half of the deadline until its round begins. The bucket may take a third, so that the
 * replicas have time to become clean. @reason gets the configs that decide. */
static int64_t shortest_deadline_ms(const struct metadata_fsm *m, const struct metadata_setting *changes, uint32_t n,
                                    char reason[ERRMSG_SIZE])
{
    bool has_bucket = cluster_config_after(m, CLUSTER_CONFIG_BUCKET_URL, changes, n)[0] != '\0';
    int64_t bucket_ms = has_bucket ? metadata_erasure_bucket_wait_ms(m, changes, n) : 0;
    int64_t delayed_ms = 2 * (bucket_ms + longest_delay_ms(m, AFTER(DELETED_TOPIC_RETENTION_MS), reason));

    if (delayed_ms <= 3 * bucket_ms) {
        (void)snprintf(reason, ERRMSG_SIZE, "backup.retention.ms and backup.delete.delay.ms");
    }
    return MAX(delayed_ms, 3 * bucket_ms);
}

int metadata_erasure_check_deadline(const struct metadata_fsm *m, const struct metadata_setting *changes, uint32_t n,
                                    char *text)
{
    int64_t deadline_ms = AFTER(ERASE_DEADLINE_MS);
    char reason[ERRMSG_SIZE];

    if (deadline_ms == 0) {
        return 0;
    }
    int64_t shortest_before_ms = shortest_deadline_ms(m, NULL, 0, reason);
    int64_t shortest_ms = shortest_deadline_ms(m, changes, n, reason);
    /* The change of a topic may have left such values. That must not block changes of other configs. */
    if (deadline_ms >= MAX(shortest_ms, DEADLINE_MIN_MS) ||
        (deadline_ms == m->configs.numbers[CLUSTER_CONFIG_ERASE_DEADLINE_MS] && shortest_ms <= shortest_before_ms)) {
        return 0;
    }
    bool can_lower = shortest_ms > DEADLINE_MIN_MS;
    bool in_days = shortest_ms > DAY_MS;
    int64_t unit_ms = in_days ? DAY_MS : 1000;
    (void)snprintf(text, ERRMSG_SIZE, "erase.deadline.ms=%" PRId64 " cannot be met: set at least %" PRId64 "%s%s%s",
                   deadline_ms, ((MAX(shortest_ms, DEADLINE_MIN_MS) - 1) / unit_ms) + 1, in_days ? "d" : "s",
                   can_lower ? ", or lower " : "", can_lower ? reason : "");
    return ERR_INVALID_CONFIG;
}

/* ---- commands ---- */

void metadata_erasure_note_purge(struct metadata_fsm *m)
{
    if (m->erasure.purged_ms == 0 && metadata_fsm_version(m) >= SAFE_DEFAULTS_VERSION &&
        !MUTANT(PURGE_HAS_NO_DEADLINE)) {
        m->erasure.purged_ms = m->entry_time_ms;
    }
}

/* Replicas become clean only for the newest round, so repeated requests would never let one end. Therefore a hurried
 * round is not replaced. A request waits for it, with a time that is later than the round's beginning. The records of
 * new keys become unreadable meanwhile, by due_index. Before that existed, new keys replaced the round. */
static void begin_round(struct metadata_fsm *m, const Cairn__Native__ChangeErasure *c, uint64_t index)
{
    struct metadata_erasure *e = &m->erasure;
    ErasureRound round = CAIRN__NATIVE__ERASURE_ROUND__INIT;
    bool has_results = metadata_fsm_version(m) >= ERASURE_RESULTS_VERSION;
    bool has_new_keys =
        c->step == STEP(NOW) && e->keys_index > e->newest.id && (!has_results || MUTANT(ERASURE_KEYS_REPLACE_ROUND));
    bool waits = e->newest.hurried && e->disks.id < e->newest.id && !has_new_keys && c->step != STEP(CLEAN);

    if (e->deadline_since_ms == 0 && cluster_config_number(m, CLUSTER_CONFIG_ERASE_DEADLINE_MS) != 0) {
        e->deadline_since_ms = c->time_ms;
    }
    e->due_index = has_results ? index : 0;
    if (c->step != STEP(BEGIN)) {
        e->wanted_ms = waits ? MAX(c->time_ms, e->newest.began_ms + 1) : c->time_ms;
    }
    if (waits) {
        return;
    }
    round.id = index;
    round.began_ms = c->time_ms;
    round.time_ms = metadata_erasure_time_ms(m, c->time_ms);
    round.group_end = m->group_next;
    round.hurried = e->wanted_ms != 0;
    round.purged_ms = e->purged_ms;
    e->purged_ms = 0;
    if (round.time_ms >= e->wanted_ms) {
        e->wanted_ms = 0;
    }
    e->n_rounds = MIN(e->n_rounds + 1, ERASURE_ROUNDS_MAX);
    e->newest = e->rounds[e->n_rounds - 1] = round;
}

static bool can_hold(const struct metadata_erasure *e, const Cairn__Native__ChangeErasure *c)
{
    size_t n = e->n_held;

    for (size_t i = 0; i < c->n_excepted_topics; i++) {
        n += find_held(e, c->excepted_topics[i]) == e->n_held;
    }
    return n <= ERASURE_HELD_MAX;
}

static void hold_topics(struct metadata_erasure *e, const Cairn__Native__ChangeErasure *c, ErasureRound *round)
{
    round->partial = c->n_excepted_topics > 0;
    if (round->partial && e->n_held == 0) {
        e->whole_disks = e->disks;
        e->whole_bucket = e->bucket;
    }
    for (size_t k = 0; k < c->n_excepted_topics; k++) {
        uint32_t i = find_held(e, c->excepted_topics[k]);
        e->held_topics[i] = c->excepted_topics[k];
        e->held_rounds[i] = round->id;
        e->n_held = MAX(e->n_held, i + 1);
    }
}

static void release_topics(struct metadata_erasure *e)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < e->n_held; i++) {
        if (e->held_rounds[i] >= MIN(e->disks.id, e->bucket.id)) {
            e->held_topics[n] = e->held_topics[i];
            e->held_rounds[n++] = e->held_rounds[i];
        }
    }
    e->n_held = n;
}

/* Whether @round, the next one on the disks, may have erased keys: new ones, or those of a topic that was left out. */
static bool erases_keys(const struct metadata_erasure *e, const ErasureRound *round)
{
    bool catches_up = false;

    for (uint32_t i = 0; i < e->n_held; i++) {
        catches_up = catches_up || (e->disks.id <= e->held_rounds[i] && e->held_rounds[i] < round->id);
    }
    return e->keys_index < round->id && e->keys_index > (catches_up ? e->whole_disks.id : e->disks.id);
}

/* The round that removes the hashes of keys begins as soon as their own round is clean, so that the files are replaced
 * once for both. No third round can do so before the disks have caught up. */
static bool begins_round_for_hashes(const struct metadata_fsm *m, const Cairn__Native__ChangeErasure *c)
{
    const struct metadata_erasure *e = &m->erasure;
    bool becomes_clean = c->step == STEP(CLEAN) && c->round == e->newest.id && c->round > e->clean_round;

    return becomes_clean && c->n_excepted_topics == 0 && e->newest.hurried && e->clean_round == e->disks.id &&
           e->n_rounds < ERASURE_ROUNDS_MAX && erases_keys(e, &e->newest) &&
           cluster_config_number(m, CLUSTER_CONFIG_ERASE_DEADLINE_MS) == 0 &&
           metadata_fsm_version(m) >= ERASURE_ONE_COPY_VERSION;
}

static void advance_round(struct metadata_fsm *m, const Cairn__Native__ChangeErasure *c, ErasureRound *round)
{
    struct metadata_erasure *e = &m->erasure;

    if (c->step == STEP(CLEAN) && round->first_point == 0) {
        round->first_point = metadata_backup_newest(&m->backup).number + 1;
        round->once_ms = MIN(round->time_ms, c->once_ms);
        e->clean_round = round->id;
        hold_topics(e, c, round);
    } else if (round->first_point == 0) {
        return;
    } else if (c->step == STEP(RENEWED) && round->renewed_point == 0) {
        round->renewed_point = c->point;
        round->renewed_ms = c->time_ms;
    } else if (c->step == STEP(DISKS) && round->id > e->disks.id) {
        bool is_followed =
            round->hurried && e->newest.id > round->id && metadata_fsm_version(m) >= ERASURE_ONE_COPY_VERSION;
        if (erases_keys(e, round) && !is_followed && cluster_config_number(m, CLUSTER_CONFIG_ERASE_DEADLINE_MS) == 0) {
            e->wanted_ms = MAX(e->wanted_ms, c->time_ms); /* only another round removes the hashes of the keys */
        }
        e->disks = *round;
        e->whole_disks = round->partial ? e->whole_disks : *round;
    } else if (c->step == STEP(BUCKET) && round->id > e->bucket.id) {
        e->bucket = *round;
        e->whole_bucket = round->partial ? e->whole_bucket : *round;
        e->location = c->location;
    }
}

/* Keys that bring a topic halfway to a limit begin a round, as if an operator had. */
static int accept_keys(struct metadata_fsm *m, const Cairn__Native__ChangeErasure *c, uint64_t index)
{
    struct metadata_erasure *e = &m->erasure;
    bool is_half_full = false;

    if (c->n_results > 0 && e->n_results == 0) {
        e->unnumbered_index = e->keys_index;
    } else if (c->n_results == 0 && e->n_results > 0) { /* its call began before the upgrade was finalized */
        e->unnumbered_index = index;
    }
    e->keys_index = index;
    for (size_t i = 0; i < c->n_results; i++) {
        const ErasureResult *r = c->results[i];
        int rv = erasure_results_accept(e, r, index, c->time_ms);
        if (rv != 0) {
            return rv;
        }
        if (!r->incomplete) {
            struct erasure_load load = erasure_results_load(e, r, e->newest.id);
            is_half_full = is_half_full || 2 * load.requests > ERASE_PENDING_REQUESTS_MAX ||
                           2 * load.keys > ERASE_PENDING_KEYS_MAX || 2 * load.spellings > ERASE_PENDING_SPELLINGS_MAX;
            if (c->at_once || cluster_config_number(m, CLUSTER_CONFIG_ERASE_DEADLINE_MS) == 0) {
                e->due_index = index;
            }
        }
    }
    if (is_half_full) {
        begin_round(m, c, index);
    }
    return 0;
}

int metadata_apply_change_erasure(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command,
                                  uint64_t index, struct metadata_reply *reply)
{
    const Cairn__Native__ChangeErasure *c = command->change_erasure;
    struct metadata_erasure *e = &m->erasure;
    uint32_t n = 0;

    if ((unsigned)c->step > STEP(CONFIRM) || c->time_ms <= 0 || c->time_ms == INT64_MAX) {
        metadata_refuse(reply, ERR_INVALID, "the step of the erasure is malformed");
    } else if (!can_hold(e, c)) {
        metadata_refuse(reply, ERR_TOO_BIG, "too many topics hold up the erasure");
    } else if (c->step == STEP(BEGIN) || c->step == STEP(NOW)) {
        begin_round(m, c, index);
    } else if (c->step == STEP(KEYS)) {
        int rv = accept_keys(m, c, index);
        rv = rv != 0 ? rv : restore_erasures_note_request(m, c);
        return rv != 0 ? rv : topic_erasures_update(m, c, index);
    } else if (c->step == STEP(RESULTS)) {
        erasure_results_advance(e, c);
    } else if (c->step == STEP(CONFIRM)) {
        topic_erasures_confirm(m, c);
    } else {
        bool begins = begins_round_for_hashes(m, c);
        for (uint32_t i = 0; i < e->n_rounds; i++) {
            if (e->rounds[i].id <= c->round) {
                advance_round(m, c, &e->rounds[i]);
            }
            if (e->rounds[i].id > MIN(e->disks.id, e->bucket.id)) {
                e->rounds[n++] = e->rounds[i];
            }
        }
        e->n_rounds = n;
        erasure_results_advance(e, c);
        release_topics(e);
        if (begins) {
            begin_round(m, c, index);
        }
    }
    return reply->error == 0 ? topic_erasures_update(m, c, index) : 0;
}

/* ---- snapshots ---- */

Cairn__Native__ErasureState *metadata_erasure_encode(const struct metadata_erasure *e,
                                                     struct metadata_erasure_message *out)
{
    Cairn__Native__ErasureState *message = &out->message;

    cairn__native__erasure_state__init(message);
    out->copy = *e;
    message->rounds = out->rounds;
    for (uint32_t i = 0; i < e->n_rounds; i++) {
        message->rounds[message->n_rounds++] = &out->copy.rounds[i];
    }
    message->newest = e->newest.id != 0 ? &out->copy.newest : NULL;
    message->disks = e->disks.id != 0 ? &out->copy.disks : NULL;
    message->bucket = e->bucket.id != 0 ? &out->copy.bucket : NULL;
    message->location = e->location;
    message->deadline_since_ms = e->deadline_since_ms;
    message->wanted_ms = e->wanted_ms;
    message->keys_index = e->keys_index;
    message->clean_round = e->clean_round;
    message->held_topics = out->copy.held_topics;
    message->held_rounds = out->copy.held_rounds;
    message->n_held_topics = message->n_held_rounds = e->n_held;
    message->whole_disks = e->n_held > 0 && e->whole_disks.id != 0 ? &out->copy.whole_disks : NULL;
    message->whole_bucket = e->n_held > 0 && e->whole_bucket.id != 0 ? &out->copy.whole_bucket : NULL;
    message->due_index = e->due_index;
    message->unnumbered_index = e->unnumbered_index;
    message->purged_ms = e->purged_ms;
    return e->newest.id != 0 || e->keys_index != 0 || e->purged_ms != 0 ? message : NULL;
}

static ErasureRound restore_round(const ErasureRound *from)
{
    ErasureRound round = from != NULL ? *from : (ErasureRound){0};

    round.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&cairn__native__erasure_round__descriptor);
    return round;
}

int metadata_erasure_restore(struct metadata_erasure *e, const Cairn__Native__ErasureState *from)
{
    if (from == NULL || from->n_rounds > ERASURE_ROUNDS_MAX || from->n_held_topics > ERASURE_HELD_MAX ||
        from->n_held_rounds != from->n_held_topics) {
        return from == NULL ? 0 : ERR_MALFORMED;
    }
    for (e->n_rounds = 0; e->n_rounds < from->n_rounds; e->n_rounds++) {
        e->rounds[e->n_rounds] = restore_round(from->rounds[e->n_rounds]);
    }
    e->newest = restore_round(from->newest);
    e->disks = restore_round(from->disks);
    e->bucket = restore_round(from->bucket);
    e->location = from->location;
    e->deadline_since_ms = from->deadline_since_ms;
    e->wanted_ms = from->wanted_ms;
    e->keys_index = from->keys_index;
    e->clean_round = from->clean_round;
    for (e->n_held = 0; e->n_held < from->n_held_topics; e->n_held++) {
        e->held_topics[e->n_held] = from->held_topics[e->n_held];
        e->held_rounds[e->n_held] = from->held_rounds[e->n_held];
    }
    e->whole_disks = restore_round(from->whole_disks);
    e->whole_bucket = restore_round(from->whole_bucket);
    e->due_index = from->due_index;
    e->unnumbered_index = from->unnumbered_index;
    e->purged_ms = from->purged_ms;
    return 0;
}

uint32_t metadata_erasure_digest(const struct metadata_erasure *e, uint32_t crc)
{
    struct metadata_erasure_message storage;
    const Cairn__Native__ErasureState *message = metadata_erasure_encode(e, &storage);
    uint8_t packed[2 * sizeof *e]; /* a packed field is less than twice as large */

    crc = erasure_results_digest(e, crc);
    return message == NULL ? crc : crc32c(crc, packed, cairn__native__erasure_state__pack(message, packed));
}
