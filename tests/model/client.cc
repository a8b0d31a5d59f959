// What the producer and its application can do next.
#include <algorithm>

#include "model.h"

static int batches(const Client &c, int part)
{
    return (c.wanted >> part & 1) == 0 ? 0 : part == 0 ? options.batches : 1;
}

static int live_connection(const State &s, int target, int node)
{
    for (int i = 0; i < CONNECTIONS; i++) {
        const Connection &c = s.connections[list_of(target)][i];
        if (c.alive && (node < 0 || c.node == node)) {
            return i;
        }
    }
    return -1;
}

static const Request *in_flight(const State &s, int target)
{
    static const Request none[BATCHES_MAX] = {};

    for (const Connection &c : s.connections[list_of(target)]) {
        if (c.alive && c.queue[0].kind != NOTHING) {
            return c.queue;
        }
    }
    return none;
}

// A client that remembers its coordinator may connect to one that was deposed.
static void send(const State &now, int target, Kind kind, int value = 0, int index = 0)
{
    bool remembers = target == COORDINATOR && !shares_connections();
    int kept = shares_connections() ? -1 : live_connection(now, target, -1);

    for (u8 node = 0; node < 2; node++) {
        if (kept >= 0 ? node == now.connections[target][kept].node
                      : node == now.leader[target] || (remembers && options.faults[MOVE] > 0)) {
            State s = now;
            int i = live_connection(s, target, node);
            Connection &c = s.connections[list_of(target)][i >= 0 ? i : next_age(s, target) / 2];
            Request r = {kind, s.client.txn, u8(value), s.client.epoch, u8(target), u8(index), 0, 0};
            c.node = node;
            c.alive = true;
            c.queue[c.queue[0].kind != NOTHING] = r;
            step(s, "client: sends %s to %s on node %d", name(r), name(target), node);
        }
    }
}

// librdkafka gives the sequence numbers of batches without an answer to the next transaction.
static void end(Client &c, bool renews)
{
    for (int part = 0; part < PARTS; part++) {
        c.sequence[part] += is_group(part) ? 0 : c.acknowledged[part];
        c.acknowledged[part] = c.tried[part] = 0;
    }
    c.phase = renews || is(BROD) ? RENEWING : READY;
    c.txn++;
    c.wanted = c.added = 0;
    c.used = false;
}

static bool is_unresolved(const Client &c)
{
    return c.tried[0] > c.acknowledged[0] || (!is_group(1) && c.tried[1] > c.acknowledged[1]);
}

static int happened(const State &s, Fault fault)
{
    return options.faults[fault] - s.faults[fault];
}

// brod's application begins the next transaction. A move can fail two: one request is sent in vain, one is refused.
static void fail(State &s)
{
    if (s.client.phase != RENEWING) {
        end(s.client, true);
        if (++s.client.failures > happened(s, BREAK) + happened(s, TIMEOUT) + 2 * happened(s, MOVE)) {
            s.violation = FAILS;
        }
    }
}

void client_hears(State &s, Request r, Answer answer, u8 epoch)
{
    Client &c = s.client;
    bool is_batch = r.kind == WRITE && !is_group(r.target);

    if (answer == AGAIN || c.phase == STOPPED) {
        return;
    }
    if (is(BROD) && answer != OK) {
        fail(s);
    } else if (answer == REFUSED) {
        c.phase = STOPPED;
        s.violation = s.excused ? s.violation : FATAL;
    } else if (answer == MOVED) {
        c.phase = is(RUBY_KAFKA) && !is_batch ? STOPPED : c.phase; // as on Kafka
    } else if (answer == CLOSED || answer == AGAIN_AND_CLOSED) {
        bool stops = is(RUBY_KAFKA) || (is(KAFKAJS) && answer == CLOSED && r.kind != ADD);
        s.violation = stops ? HUNG_UP : s.violation; // kafkajs retries Add with its batch
    } else if (r.kind == ADD) {
        c.added |= r.value;
    } else if (r.kind == WRITE) { // the answer to a batch also counts for the one before it
        c.acknowledged[r.target] = r.index + 1;
        c.written[r.target] |= record(r.txn, r.index) | (s.excused ? 0 : record(r.txn, 0));
    } else {
        c.committed |= r.kind == COMMIT ? records(r.txn) : 0;
        if (r.kind == INIT) {
            c.phase = READY;
        } else {
            end(c, answer == ASK_FOR_EPOCH || (is(JAVA_3) && is_unresolved(c)));
        }
        if (r.kind == INIT || is(JAVA_4)) {
            c.epoch = epoch;
            c.sequence[0] = c.sequence[1] = 0;
        }
    }
}

// The first request of @c stays without an answer. Most clients send it again, as after a move.
void client_gives_up(State &s, Connection &c)
{
    c.alive = false;
    client_hears(s, c.queue[0], MOVED, 0);
}

static void write_next(const State &now, int part)
{
    const Request *flying = in_flight(now, part);
    int index = now.client.acknowledged[part];
    State s = now;

    if (flying[0].kind != NOTHING) {
        index = flying[1].kind == NOTHING ? flying[0].index + 1 : BATCHES_MAX;
    }
    if ((now.client.added >> part & 1) != 0 && index < batches(now.client, part)) {
        s.client.tried[part] = std::max<u8>(s.client.tried[part], index + 1);
        send(s, part, WRITE, s.client.sequence[part] + index, index);
    }
}

static void open_steps(const State &now)
{
    const Client &c = now.client;
    bool is_idle = in_flight(now, 0)->kind == NOTHING && in_flight(now, 1)->kind == NOTHING;
    State s = now;

    if (shares_connections() && !(is_idle && in_flight(now, COORDINATOR)->kind == NOTHING)) {
        return; // one request at a time
    }
    s.client.used = true;
    for (int parts = 1; parts <= 3 && in_flight(now, COORDINATOR)->kind == NOTHING; parts++) {
        if ((parts & c.wanted & ~c.added) == parts && (parts != 3 || !is_group(1))) {
            send(s, COORDINATOR, ADD, parts);
        }
    }
    write_next(s, 0);
    write_next(s, 1);
    if (!c.used || !is_idle) {
        return;
    }
    bool other_offsets = is_group(1) && c.added == 3 && c.tried[1] == 0 && !is(JAVA_4); // of other partitions only
    if (c.acknowledged[0] == batches(c, 0) && (c.acknowledged[1] == batches(c, 1) || other_offsets)) {
        s.client.phase = COMMITTING;
        s.client.may_be_committed |= records(c.txn);
        step(s, "application: commits T%d", c.txn + 1);
    }
    s = now;
    s.gives_up = happened(s, DELETION) == 0; // README.md, "Where the rules end"
    bool retries = shares_connections() && is_unresolved(c); // a batch, until it has an answer
    if (!retries && (is(LIBRDKAFKA) || c.added != 0)) {      // others send EndTxn only after an Add was answered
        s.client.phase = ABORTING;
        step(s, "application: aborts T%d", c.txn + 1);
    }
    if (is(BROD)) {
        end(s.client, true);
        step(s, "application: crashes in T%d, and starts again", c.txn + 1);
    } else if (is(JAVA_4)) { // only the parts may know of its transaction
        s.client.phase = STOPPED;
        step(s, "application: crashes in T%d", c.txn + 1);
    }
}

void client_steps(const State &now)
{
    const Request *flying = in_flight(now, COORDINATOR);
    Phase phase = now.client.phase;

    if (phase == READY) {
        u8 most = now.parts[1].offline ? 1 : 3;
        for (u8 parts = 1; parts <= most && now.client.txn < options.transactions; parts += 2) {
            State s = now;
            s.client.phase = OPEN;
            s.client.wanted = parts;
            s.client.added = is(JAVA_4) ? parts : 0; // its writes add their parts
            step(s, "application: begins T%d, for %s", s.client.txn + 1, parts == 1 ? name(0) : "both parts");
        }
    } else if (phase == OPEN) {
        open_steps(now);
    } else if (phase != STOPPED && flying[0].kind <= ADD && flying[1].kind == NOTHING) {
        send(now, COORDINATOR, phase == COMMITTING ? COMMIT : phase == ABORTING ? ABORT : INIT);
    }
    for (int list = 0; list <= COORDINATOR && now.faults[BREAK] > 0; list++) {
        for (int i = 0; i < CONNECTIONS; i++) {
            const Connection &c = now.connections[list][i];
            if (c.alive && c.queue[0].kind != NOTHING) {
                State s = now;
                s.faults[BREAK]--;
                client_gives_up(s, s.connections[list][i]);
                step(s, "client: gives up its connection to %s, whose requests may still arrive",
                     name(c.queue[0].target));
            }
        }
    }
}
