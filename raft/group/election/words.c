/* What replicas tell each other about leadership, beside Raft's messages.
 *
 * A follower goes by its leader's node. While that node lives, the follower neither votes nor stands, whatever its
 * timer says. So a replica that stops leading tells all others, and any node answers for its replicas that do not work.
 * These words may only be lost together with the link that carries them, and then the followers wake and ask. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "proto/base/cursor.h"
#include "proto/base/mutant.h"
#include "raft/group/election/force.h"
#include "raft/group/internal.h"

#define FORMAT 3 /* the first byte; Raft's messages and those of snapshots have others */
#define WORD_SIZE 36

static int say(struct group_host *host, uint32_t node, uint64_t group, const struct word *word)
{
    uint8_t out[WORD_SIZE];
    struct writer w;

    writer_init(&w, out, sizeof(out));
    writer_u8(&w, FORMAT);
    writer_u8(&w, word->type);
    writer_u16(&w, 0);
    writer_u64(&w, word->from);
    writer_u64(&w, word->to);
    writer_u64(&w, word->term);
    writer_u64(&w, word->last);
    assert(!writer_failed(&w) && w.position == sizeof(out));
    host->stats.messages_out++;
    return host->params.send(host->params.data, node, true, group, out, sizeof(out), NULL, 0);
}

static bool decode(const uint8_t *header, size_t size, struct word *word)
{
    struct cursor c;

    cursor_init(&c, header, size);
    (void)cursor_u8(&c);
    word->type = cursor_u8(&c);
    (void)cursor_u16(&c);
    word->from = cursor_u64(&c);
    word->to = cursor_u64(&c);
    word->term = cursor_u64(&c);
    word->last = cursor_u64(&c);
    return !cursor_failed(&c) && cursor_left(&c) == 0;
}

bool word_is_message(const uint8_t *header, size_t size)
{
    return size > 0 && header[0] == FORMAT;
}

static uint64_t last_of(const struct group *g, enum word_type type)
{
    if (type == WORD_READERS) {
        return core_commit(g->core);
    }
    if (type == WORD_APPLIED) {
        return g->applied;
    }
    if (type == WORD_START) {
        return (uint64_t)g->ops->start(g->data);
    }
    if (type == WORD_EXTRACT) {
        return g->extracts.now.index;
    }
    if (type == WORD_FLOOR) {
        return g->sealed->floor;
    }
    return type == WORD_CLEANED ? (uint64_t)g->extracts.cleaned : core_last(g->core);
}

void word_say(struct group *g, enum word_type type, const struct core_member *to)
{
    struct word word = {.type = (uint8_t)type,
                        .from = g->replica,
                        .to = to->id,
                        .term = type == WORD_NOT_LEADING ? g->lead_term : core_term(g->core),
                        .last = last_of(g, type)};

    if (say(g->host, group_address_node(to->address), g->id, &word) != 0) {
        g->host->stats.sends_dropped++;
    }
}

void word_answer(struct group *g, enum word_type type, uint64_t replica)
{
    const struct group_peer *peer = group_peer(g, replica);
    struct word word = {.type = (uint8_t)type, .from = g->replica, .to = replica, .term = core_term(g->core)};

    if (peer != NULL && peer->node != 0) {
        g->host->stats.sends_dropped += say(g->host, peer->node, g->id, &word) != 0;
    }
}

/* A follower refuses an entry that it has acknowledged. Either the refusal is late, or the follower has lost entries.
 * The leader cannot tell which. So it only says what was acknowledged, and the follower looks at its log. */
void words_remind(struct group *g, const struct core_message *m)
{
    struct word word = {.type = WORD_ACKED, .from = g->replica, .to = m->from};
    const struct group_peer *peer;
    uint64_t match;

    if (m->type != CORE_APPEND_RESULT || m->append_result.rejected == 0 || m->term != core_term(g->core) ||
        core_match(g->core, m->from, &match) != 0 || m->append_result.rejected > match) {
        return;
    }
    word.last = match < core_commit(g->core) ? match : core_commit(g->core);
    word.term = core_term_at(g->core, word.last);
    peer = group_peer(g, m->from);
    if (peer != NULL && peer->node != 0) {
        g->host->stats.sends_dropped += say(g->host, peer->node, g->id, &word) != 0;
    }
}

/* An acknowledged entry was durable here, and no leader replaces a committed one. So the word stays true however late
 * it comes, and a replica without this entry has amnesia (I6). Only an operator's recovery takes committed entries
 * away, and after it the replica follows none of its old leaders. */
static void reminded(struct group *g, uint32_t node, const struct word *word)
{
    char text[ERRMSG_SIZE];
    uint64_t term;

    if (core_failed(g->core) || core_leader(g->core) != word->from) {
        return;
    }
    term = core_term_at(g->core, word->last); /* also 0 if a snapshot covers the entry */
    if (word->last <= core_last(g->core) && (term == 0 || word->term == 0 || term == word->term)) {
        return;
    }
    snprintf(text, sizeof(text),
             "node %" PRIu32 " knows that this replica has acknowledged entry %" PRIu64 ", but it is gone: the disk "
             "was restored from a snapshot, or has lost synced writes; see: cairn node replace --help",
             node, word->last);
    group_damaged(g, text);
}

void words_stopped_leading(struct group *g)
{
    const struct core_config *config = core_config(g->core);

    for (uint32_t i = 0; i < config->n; i++) {
        if (config->members[i].id != g->replica && !MUTANT(STOPPED_LEADING_UNTOLD)) {
            word_say(g, WORD_NOT_LEADING, &config->members[i]);
        }
    }
}

/* The leader wakes and sends a heartbeat. For all other replicas the node answers, also for those that it lacks. */
static void answer(struct group_host *host, struct group *g, uint32_t node, uint64_t group, const struct word *ask)
{
    struct word no = {.type = WORD_NOT_LEADING, .from = ask->to, .to = ask->from, .term = ask->term};
    bool works = g != NULL && g->state == GROUP_OPEN && g->fail_err == 0 && !core_failed(g->core);

    if (works && g->replica == ask->to && core_role(g->core) == CORE_LEADER) {
        /* Whoever is no member any more gets no heartbeats. */
        if (core_config_find(core_config(g->core), ask->from) != NULL) {
            group_wake(g);
            wheel_hurry(g);
            group_after(g);
        }
    } else if (works || !MUTANT(STOPPED_LEADING_UNTOLD)) {
        host->stats.sends_dropped += say(host, node, group, &no) != 0;
    }
}

void group_host_say_lost(struct group_host *host, uint32_t node, uint64_t group, uint64_t replica)
{
    struct word word = {.type = WORD_LOST, .from = replica};

    host->stats.sends_dropped += say(host, node, group, &word) != 0;
}

/* A leader goes by its voters' nodes. If one returns without its replica before the leader has missed it, nothing else
 * shows that: the replica had everything that is committed, and its answers only seem to be late. */
static void note_lost(struct group *g, uint32_t node, uint64_t replica)
{
    const struct core_member *m = core_config_find(core_config(g->core), replica);
    bool is_its_node = m != NULL && replica != g->replica && group_address_node(m->address) == node;
    struct group_peer *peer = is_its_node ? group_peer(g, replica) : NULL;

    if (peer != NULL && !peer->lost && !core_failed(g->core) && !MUTANT(LOST_VOTER_COUNTS)) {
        peer->lost = true;
        group_wake(g);
        group_after(g);
    }
}

void word_receive(struct group_host *host, uint32_t node, uint64_t group, const uint8_t *header, size_t size)
{
    struct group *g = group_host_find(host, group);
    struct word word;

    if (!decode(header, size, &word)) {
        host->stats.malformed++;
        return;
    }
    host_now(host);
    if (word.type == WORD_ASK) {
        answer(host, g, node, group, &word);
        return;
    }
    if (g == NULL || g->state != GROUP_OPEN || g->fail_err != 0) {
        host->stats.not_open++;
        return;
    }
    if (word.type == WORD_LOST) {
        note_lost(g, node, word.from);
        return;
    }
    if (!group_addressed(g, node, word.from, word.to)) {
        host->stats.misdirected++;
        return;
    }
    if (word.type == WORD_NOT_LEADING) {
        stand_leader_resigned(g, &word);
    } else if (word.type == WORD_LED) {
        stand_refused(g);
    } else if (word.type == WORD_OPENED) {
        stand_founder_opened(g, word.from);
    } else if (word.type == WORD_ACKED) {
        reminded(g, node, &word);
    } else if (word.type == WORD_SLEEP) {
        sleep_asked(g, &word);
    } else if (word.type == WORD_ASLEEP) {
        sleep_answered(g, &word);
    } else if (word.type == WORD_READERS || word.type == WORD_NO_READERS || word.type == WORD_APPLIED) {
        readers_word(g, &word);
    } else if (word.type >= WORD_NO_ROOM && word.type <= WORD_FLOOR) {
        space_word(g, &word);
    } else if (word.type == WORD_ASK_CLEANED && core_config_find(core_config(g->core), word.from) != NULL) {
        word_say(g, WORD_CLEANED, core_config_find(core_config(g->core), word.from));
    } else if (word.type == WORD_CLEANED && group_peer(g, word.from) != NULL) {
        group_peer(g, word.from)->cleaned = (int64_t)word.last;
    }
}

bool words_ask_leader(struct group *g)
{
    const struct core_member *leader = nodes_living_leader(g);

    if (leader == NULL || MUTANT(STANDS_UNASKED)) {
        return false;
    }
    g->asks++;
    core_wait_again(g->core);
    word_say(g, WORD_ASK, leader);
    return true;
}
