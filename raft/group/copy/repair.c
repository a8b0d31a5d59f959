/* Repairs entries that have rotted on this disk, while the replica goes on.
 *
 * After a read has failed, its entries are read one by one. For each rotten one the other members are asked. The index
 * of the shard log still knows its term, and entries with the same index and term are equal (Raft 5.3). So any member's
 * copy will do, and the replica may vote meanwhile. The replica is given up only if it cannot go on without the entry,
 * and waiting does not help.
 *
 * Each replica makes its own extract, but they follow the same commands, so mostly their extracts are equal. Then a
 * rotten entry of one is repaired in the same way. Otherwise the replica copies a member's whole extract. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "proto/base/cursor.h"
#include "proto/base/mutant.h"
#include "proto/base/set128.h"
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

_Static_assert(CORE_MEMBERS_MAX <= SET128_SIZE, "a bit for each member");

struct rotten {
    uint64_t index;
    uint64_t term;
    uint32_t rounds;   /* of questions */
    set128 answered;   /* members without a copy, by their place in the configuration: in this round */
    set128 lacking;    /* ... those whose log does not have the entry */
    bool storing;
};

struct group_repair {
    uint64_t next_ms;
    uint64_t search_end; /* entries before it are being read one by one; 0: none are */
    uint64_t search_bytes;
    uint64_t state_log; /* a log of its states has rotted, and the replica cannot be replaced now; 0: no */
    uint64_t state_index;
    uint32_t n;
    struct rotten rotten[REPAIR_ENTRIES_MAX];
};

static bool in_extract(uint64_t index)
{
    return index >= ENTRY_EXTRACT_INDEX;
}

static struct wal_group *log_of(const struct group *g, uint64_t index)
{
    return in_extract(index) ? g->extracts.log : g->wal;
}

/* False: it was cut off or replaced. */
static bool is_kept(const struct group *g, const struct rotten *r)
{
    return wal_group_term(log_of(g, r->index), r->index) == r->term;
}

/* For how many rounds the present extract has been known to be rotten. 0: it is not. */
static uint32_t extract_rounds(const struct group *g)
{
    uint32_t rounds = 0;

    for (uint32_t i = 0; g->repair != NULL && i < g->repair->n; i++) {
        const struct rotten *r = &g->repair->rotten[i];
        rounds = in_extract(r->index) && is_kept(g, r) && r->rounds > rounds ? r->rounds : rounds;
    }
    return rounds;
}

static struct rotten *find(const struct group *g, uint64_t index)
{
    for (uint32_t i = 0; g->repair != NULL && i < g->repair->n; i++) {
        if (g->repair->rotten[i].index == index && is_kept(g, &g->repair->rotten[i])) {
            return &g->repair->rotten[i];
        }
    }
    return NULL;
}

static void tell(const struct group *g, enum log_level level, const char *event, uint64_t index)
{
    log_event(g->host->env->logger, level, event, "group=%" PRIu64 " replica=%" PRIu64 " index=%" PRIu64, g->id,
              g->replica, index);
}

/* ---- messages --------------------------------------------------------------------------------------------------- */

#define MESSAGE_SIZE_MAX 44

enum { ASK = 1, GIVE, LACKS, ROTTEN_TOO };

/* What all members call an entry. */
struct name {
    uint64_t index;     /* in an extract, they count from ENTRY_EXTRACT_INDEX on, ... */
    uint64_t extracted; /* ... and these two tell which extract it is */
    uint64_t print;
};

/* Replicas with equal extracts may have trimmed them at different places. */
static uint64_t origin_of(const struct group_extract *x)
{
    return x->rest_end != 0 ? x->rest_first : x->base;
}

static struct name name_of(const struct group *g, uint64_t index)
{
    const struct group_extracts *x = &g->extracts;

    return (struct name){in_extract(index) ? index - origin_of(&x->now) + ENTRY_EXTRACT_INDEX : index,
                         x->now.index, x->print};
}

/* 0: this replica has another extract. */
static uint64_t index_of(const struct group *g, struct name name)
{
    const struct group_extract *x = &g->extracts.now;
    uint64_t place = name.index - ENTRY_EXTRACT_INDEX;

    if (!in_extract(name.index)) {
        return name.index;
    }
    return name.extracted == x->index && name.print == g->extracts.print && place <= x->end - origin_of(x) &&
                   origin_of(x) + place >= group_extract_oldest(x)
               ? origin_of(x) + place
               : 0;
}

static void send(struct group *g, uint32_t node, uint64_t to, uint8_t type, struct name name, struct entry *entry)
{
    const struct group_host_params *host = &g->host->params;
    uint8_t out[MESSAGE_SIZE_MAX];
    struct writer w;

    writer_init(&w, out, sizeof(out));
    writer_u8(&w, REPAIR_FORMAT);
    writer_u8(&w, type);
    writer_u16(&w, 0);
    writer_u64(&w, g->replica);
    writer_u64(&w, to);
    writer_u64(&w, name.index);
    if (in_extract(name.index)) {
        writer_u64(&w, name.extracted);
        writer_u64(&w, name.print);
    }
    assert(!writer_failed(&w));
    g->host->stats.messages_out++;
    if (host->send(host->data, node, entry == NULL, g->id, out, w.position, &entry, entry != NULL) != 0) {
        g->host->stats.sends_dropped++; /* the next round asks again */
    }
}

static void give(struct group_io *io, int status)
{
    struct group *g = io->group;
    uint8_t type = status == 0 ? GIVE : status == ERR_CORRUPT ? ROTTEN_TOO : LACKS;

    assert(io->peer->repair_reads > 0);
    io->peer->repair_reads--;
    if (status == ERR_CORRUPT) {
        group_suspect(g, &io->read);
    }
    if (in_extract(io->read.first) && io->read.first < group_extract_oldest(&g->extracts.now)) {
        return; /* the extract was replaced meanwhile */
    }
    if (status == ERR_NOT_FOUND) {
        install_offer_leap(g, io->peer, io->read.first);
    }
    if (status == 0 || status == ERR_CORRUPT || status == ERR_NOT_FOUND) {
        send(g, io->peer->node, io->peer->replica, type, name_of(g, io->read.first),
             status == 0 ? io->read.entries[0] : NULL);
    }
}

static void stored(void *data)
{
    struct group_write *w = data;
    struct group *g = w->group;
    struct rotten *r = g != NULL ? find(g, w->sequence) : NULL;

    if (r != NULL) {
        tell(g, LOG_WARN, "entry_repaired", r->index);
        g->host->stats.entries_repaired++;
        *r = g->repair->rotten[--g->repair->n];
        group_dirty(g);
    }
    write_free(w);
}

/* False: it has another kind or size. The heads between the segments of equal extracts may differ. */
static bool store(struct group *g, struct rotten *r, struct entry *entry)
{
    struct entry *own = entry_copy(entry);
    struct group_write *w = own == NULL ? NULL : write_new(g->host, g, 0);

    if (w == NULL) {
        entry_release(own);
        return true;
    }
    own->index = w->sequence = r->index; /* in extracts, these differ from member to member */
    own->term = r->term;
    int rv = wal_rewrite(g->host->wal, log_of(g, r->index), own, stored, w);
    r->storing = rv == 0;
    entry_release(own);
    if (!r->storing) {
        write_free(w);
    }
    return rv != ERR_NOT_FOUND || !in_extract(r->index);
}

/* A member may have an entry of another term at this index, which was never committed. */
static bool is_copy(const struct group *g, const struct rotten *r, struct entry *entry)
{
    if (MUTANT(REPAIR_NOT_VERIFIED)) {
        entry->term = r->term;
    }
    return entry->group == group_log_of(g->id, r->index) && entry_intact(entry) &&
           (in_extract(r->index) || (entry->index == r->index && entry->term == r->term));
}

static void answered(struct group *g, uint64_t from, uint8_t type, uint64_t index, struct entry *entry)
{
    const struct core_config *config = core_config(g->core);
    const struct core_member *member = core_config_find(config, from);
    struct rotten *r = find(g, index);

    if (r == NULL || r->storing || member == NULL) {
        return;
    }
    if (entry != NULL && is_copy(g, r, entry)) {
        if (store(g, r, entry)) {
            return;
        }
        type = LACKS;
    }
    if (type == LACKS && in_extract(index) && r->rounds > REPAIR_ROUNDS_IN_PLACE) {
        install_mend(g, from, g->extracts.now.index);
    } else if (type == LACKS && index <= g->applied && index > g->extracts.now.index) {
        install_mend(g, from, index);
    }
    r->answered |= set128_of((uint32_t)(member - config->members));
    r->lacking |= type != ROTTEN_TOO ? set128_of((uint32_t)(member - config->members)) : 0;
}

void repair_receive(struct group *g, uint32_t node, const uint8_t *header, size_t size, struct entry *const *entries,
                    size_t n)
{
    struct group_peer *peer;
    struct name name = {0};
    uint64_t from, to, index;
    struct cursor c;
    uint8_t type;

    cursor_init(&c, header + 1, size - 1);
    type = cursor_u8(&c);
    (void)cursor_u16(&c);
    from = cursor_u64(&c);
    to = cursor_u64(&c);
    name.index = cursor_u64(&c);
    if (in_extract(name.index)) {
        name.extracted = cursor_u64(&c);
        name.print = cursor_u64(&c);
    }
    index = index_of(g, name);
    if (cursor_failed(&c) || cursor_left(&c) != 0 || type < ASK || type > ROTTEN_TOO || n != (type == GIVE)) {
        g->host->stats.malformed++;
    } else if (!group_addressed(g, node, from, to)) {
        g->host->stats.misdirected++;
    } else if (type != ASK) {
        answered(g, from, type, index, n > 0 ? entries[0] : NULL);
    } else if (index == 0) { /* LACKS invites it to copy the whole extract */
        send(g, node, from, g->extracts.now.index >= name.extracted && extract_rounds(g) == 0 ? LACKS : ROTTEN_TOO,
             name, NULL);
    } else if ((peer = group_peer(g, from)) != NULL && peer->repair_reads < REPAIR_ENTRIES_MAX) {
        peer->repair_reads += io_start(g, index, 1, give, peer) != NULL;
    }
}

/* ---- asking, and giving up -------------------------------------------------------------------------------------- */

static void ask(struct group *g, struct rotten *r)
{
    const struct core_config *config = core_config(g->core);

    r->rounds++;
    r->answered = r->lacking = 0;
    for (uint32_t i = 0; i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        if (m->id != g->replica) {
            send(g, group_address_node(m->address), m->id, ASK, name_of(g, r->index), NULL);
        }
    }
}

/* Nobody has a copy, or the group can go on without the members that have not answered. */
static bool is_hopeless(const struct group *g, const struct rotten *r)
{
    const struct core_config *config = core_config(g->core);
    uint32_t silent = 0;
    uint32_t lacking = 0;

    for (uint32_t i = 0; i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        bool lacks = set128_has(r->lacking, i);
        if (lacks && m->id == core_leader(g->core)) {
            return true;
        }
        silent += m->id != g->replica && !set128_has(r->answered, i);
        lacking += lacks && m->role == CORE_VOTER;
    }
    return silent == 0 || lacking > core_config_voters(config) / 2;
}

/* Not while another replica is being replaced, because the group needs this one's vote. */
static bool is_replaceable(const struct group *g)
{
    const struct core_config *config = core_config(g->core);
    uint32_t voters = core_config_voters(config);

    return voters >= 3 && (voters == config->n || g->wakeful); /* the metadata group always has learners */
}

/* The entry is kept only because it leads from the oldest snapshot to those that the owner needs, and all others have
 * cut it off. It is then as good as a part of that snapshot. No two replicas can be in this state at once. */
static bool spoils_snapshot(const struct group *g, const struct rotten *r)
{
    const struct core_config *config = core_config(g->core);

    for (uint32_t i = 0; i < config->n; i++) {
        if (config->members[i].id != g->replica && !set128_has(r->lacking, i)) {
            return false;
        }
    }
    for (uint32_t i = 0; i < g->snapshots.n; i++) {
        if (g->snapshots.ladder[i].index >= r->index && g->snapshots.ladder[i].index < g->needed) {
            return false;
        }
    }
    return r->index < g->needed && g->needed <= g->applied && !MUTANT(UNNEEDED_ROT_STAYS);
}

static bool must_give_up(const struct group *g, const struct rotten *r)
{
    if (in_extract(r->index)) {
        return false;
    }
    if (spoils_snapshot(g, r)) {
        return is_replaceable(g);
    }
    return r->index > g->applied && is_hopeless(g, r) && !install_leaps(g);
}

bool repair_is_stuck(const struct group *g)
{
    return extract_rounds(g) > REPAIR_ROUNDS && !install_mends(g);
}

/* Nobody has given a copy in the first round, and a start would have to apply the entry again. */
static bool endangers_start(const struct group *g, const struct rotten *r)
{
    return r->rounds > 1 && r->index <= g->applied && r->index > snapshots_newest_index(g);
}

bool repair_needs_snapshot(const struct group *g)
{
    for (uint32_t i = 0; g->repair != NULL && i < g->repair->n; i++) {
        if (endangers_start(g, &g->repair->rotten[i])) {
            return true;
        }
    }
    return false;
}

static void next_round(struct group *g, struct rotten *r)
{
    if (r->rounds >= REPAIR_ROUNDS && must_give_up(g, r)) {
        group_damaged(g, "an entry is corrupt, and no other replica gives a copy");
        return;
    }
    if (r->rounds == REPAIR_ROUNDS) {
        tell(g, LOG_ERROR, "entry_not_repaired", r->index);
    }
    if (r->rounds >= REPAIR_ROUNDS && r->index < g->needed && r->index <= g->applied) {
        group_free_space(g); /* a snapshot can take its place */
    }
    ask(g, r);
    if (endangers_start(g, r)) {
        group_dirty(g);
    }
}

void repair_timer(struct group *g)
{
    struct group_repair *repair = g->repair;
    const struct wal_group *states = repair->state_log != 0 ? wal_group_find(g->host->wal, repair->state_log) : NULL;

    if (g->host->now_ms >= repair->next_ms) {
        repair->next_ms = g->host->now_ms + REPAIR_ROUND_MS;
        for (uint32_t i = repair->n; i-- > 0;) {
            struct rotten *r = &repair->rotten[i];
            if (!is_kept(g, r)) {
                *r = repair->rotten[--repair->n];
            } else if (!r->storing) {
                next_round(g, r);
            }
        }
    }
    if (states == NULL || wal_group_kind(states, repair->state_index) == 0) {
        repair->state_log = 0;
    }
    if (repair->n == 0 && repair->search_end == 0 && repair->state_log == 0) {
        free(repair);
        g->repair = NULL;
        return;
    }
    wheel_file(g, repair->next_ms);
}

/* ---- finding the rotten entries --------------------------------------------------------------------------------- */

/* Snapshots differ from replica to replica, so nobody has a copy. */
static void state_rotted(struct group *g, uint64_t log, uint64_t index)
{
    if (is_replaceable(g)) {
        group_damaged(g, "a snapshot is corrupt");
    } else if (g->repair->state_log == 0) {
        tell(g, LOG_ERROR, "snapshot_not_repaired", index);
        g->repair->state_log = log;
        g->repair->state_index = index;
        group_free_space(g);
    }
}

static void rotted(struct group *g, uint64_t index)
{
    struct group_repair *repair = g->repair;
    uint64_t term = wal_group_term(log_of(g, index), index);

    if (in_extract(index) && index > g->extracts.now.end) {
        group_extract_cancel(g, g->extracts.ticket); /* it is not finished */
    } else if (term != 0 && find(g, index) == NULL && repair->n < REPAIR_ENTRIES_MAX) {
        tell(g, LOG_WARN, "entry_rotten", index);
        repair->rotten[repair->n] = (struct rotten){.index = index, .term = term};
        next_round(g, &repair->rotten[repair->n++]);
    }
}

static void searched(struct group_io *io, int status)
{
    struct group *g = io->group;
    struct group_repair *repair = g->repair;
    uint64_t next = io->read.first + 1;
    bool open = g->state == GROUP_OPEN && g->fail_err == 0;

    if (open && status == ERR_CORRUPT && io->read.group == group_log_of(g->id, io->read.first)) {
        rotted(g, io->read.first);
    } else if (open && status == ERR_CORRUPT) {
        state_rotted(g, io->read.group, io->read.first);
    }
    repair->search_bytes += status == 0 ? io->read.entries[0]->length : 0;
    if (!open || (status != 0 && status != ERR_CORRUPT) || next >= repair->search_end ||
        repair->search_bytes > REPAIR_SEARCH_BYTES || io_start_log(g, io->read.group, next, 1, searched, NULL) == NULL) {
        repair->search_end = 0;
    }
}

void group_suspect(struct group *g, const struct wal_read *read)
{
    if (g->state != GROUP_OPEN ||
        (read->group == group_log_of(g->id, read->first) && read->n_max == 1 && find(g, read->first) != NULL)) {
        return;
    }
    if (g->repair == NULL) {
        g->repair = calloc(1, sizeof(*g->repair));
        if (g->repair == NULL) {
            return;
        }
        host_now(g->host);
        g->repair->next_ms = g->host->now_ms + REPAIR_ROUND_MS;
        wheel_file(g, g->repair->next_ms);
    }
    if (g->repair->search_end == 0 && io_start_log(g, read->group, read->first, 1, searched, NULL) != NULL) {
        g->repair->search_end = read->first + read->n_max;
        g->repair->search_bytes = 0;
    }
}

void repair_avoid(const struct group *g, struct wal_read *read)
{
    for (uint32_t i = 0; g->repair != NULL && read->group == group_log_of(g->id, read->first) && i < g->repair->n;
         i++) {
        uint64_t index = g->repair->rotten[i].index;
        if (index >= read->first && index - read->first < read->n_max) {
            read->n_max = index > read->first ? (uint32_t)(index - read->first) : 1;
        }
    }
}

bool group_is_rotten(const struct group *g, uint64_t index)
{
    return find(g, index) != NULL;
}

uint32_t group_rotten(const struct group *g)
{
    uint32_t files = g->install == NULL && sealed_lacks(g);

    return g->repair == NULL ? files : files + g->repair->n + (g->repair->state_log != 0);
}
