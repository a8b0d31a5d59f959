// What the producer and its application can do next.
#include <algorithm>

#include "model.h"

static int batches(const Client &c, int part)
{
    return (c.wanted >> part & 1) == 0 ? 0 : part == 0 ? options.batches : 1;
}

// The connection that lives, or else the place for a new one.
static int newest(const State &s, int target)
{
    int i = 0;
    while (!s.connections[target][i].alive && s.connections[target][i].queue[0].kind != NOTHING) {
        i++;
    }
    return i;
}

static const Request *in_flight(const State &s, int target)
{
    return s.connections[target][newest(s, target)].queue;
}

// A new connection may go to a coordinator that was deposed.
static void send(const State &now, int target, Kind kind, int value = 0, int index = 0)
{
    for (u8 node = 0; node < 2; node++) {
        State s = now;
        Connection &c = s.connections[target][newest(s, target)];
        Request r = {kind, s.client.txn, s.client.epoch, u8(value), u8(index), 0};
        if (c.alive ? node == c.node : node == s.leader[target] || (target == COORDINATOR && options.faults[MOVE])) {
            c.node = node;
            c.alive = true;
            c.queue[c.queue[0].kind != NOTHING] = r;
            step(s, "client: sends %s to %s on node %d", name(r), name(target), node);
        }
    }
}

// librdkafka gives the sequence numbers of batches without an answer to the next transaction.
static void end(Client &c)
{
    for (int part = 0; part < PARTS; part++) {
        c.sequence[part] += is_group(part) ? 0 : c.acknowledged[part];
        c.acknowledged[part] = c.tried[part] = 0;
    }
    c.phase = READY;
    c.txn++;
    c.wanted = c.added = 0;
    c.used = false;
}

static bool is_unresolved(const Client &c)
{
    return c.tried[0] > c.acknowledged[0] || (!is_group(1) && c.tried[1] > c.acknowledged[1]);
}

void client_hears(State &s, int target, Request r, Answer answer)
{
    Client &c = s.client;

    if (answer == AGAIN || c.phase == STOPPED) {
        return;
    }
    if (answer == REFUSED) {
        c.phase = STOPPED;
        s.violation = s.excused ? s.violation : FATAL;
    } else if (r.kind == ADD) {
        c.added |= r.value;
    } else if (r.kind == WRITE) { // the answer to a batch also counts for the one before it
        c.acknowledged[target] = r.index + 1;
        c.written[target] |= record(r.txn, r.index) | (s.excused ? 0 : record(r.txn, 0));
    } else if (r.kind == ABORT && (answer == ASK_FOR_EPOCH || (options.java && !options.kafkajs && is_unresolved(c)))) {
        c.phase = RENEWING;
    } else {
        c.committed |= r.kind == COMMIT ? records(r.txn) : 0;
        end(c);
        if (r.kind == INIT) {
            c.epoch = s.coordinator.epoch;
            c.sequence[0] = c.sequence[1] = 0;
        }
    }
}

// Only kafkajs cares. It retries Add with its batch.
void client_is_hung_up_on(State &s, int target, Request r)
{
    if (r.kind == COMMIT || r.kind == ABORT || is_group(target)) {
        s.violation = HUNG_UP;
    }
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
    State s = now;

    s.client.used = true;
    for (int parts = 1; parts <= 3 && in_flight(now, COORDINATOR)->kind == NOTHING; parts++) {
        if ((parts & c.wanted & ~c.added) == parts) {
            send(s, COORDINATOR, ADD, parts);
        }
    }
    write_next(now, 0);
    write_next(now, 1);
    if (!c.used || in_flight(now, 0)->kind != NOTHING || in_flight(now, 1)->kind != NOTHING) {
        return;
    }
    bool retries = options.kafkajs && is_unresolved(c); // a batch, until it has an answer
    if (!retries && (!options.java || c.added != 0)) {  // Java sends EndTxn only after AddPartitionsToTxn was answered
        s.client.phase = ABORTING;
        step(s, "application: aborts T%d", c.txn + 1);
    }
    bool other_offsets = is_group(1) && c.added == 3 && c.tried[1] == 0; // it commits those of other partitions only
    if (c.acknowledged[0] == batches(c, 0) && (c.acknowledged[1] == batches(c, 1) || other_offsets)) {
        s.client.phase = COMMITTING;
        s.client.may_be_committed |= records(c.txn);
        step(s, "application: commits T%d", c.txn + 1);
    }
}

void client_steps(const State &now)
{
    const Request *flying = in_flight(now, COORDINATOR);
    Phase phase = now.client.phase;

    if (phase == READY) {
        for (u8 parts = 1; parts <= 3 && now.client.txn < options.transactions; parts += 2) {
            State s = now;
            s.client.phase = OPEN;
            s.client.wanted = parts;
            step(s, "application: begins T%d, for %s", s.client.txn + 1, parts == 1 ? name(0) : "both parts");
        }
    } else if (phase == OPEN) {
        open_steps(now);
    } else if (phase != STOPPED && flying[0].kind <= ADD && flying[1].kind == NOTHING) {
        send(now, COORDINATOR, phase == COMMITTING ? COMMIT : phase == ABORTING ? ABORT : INIT);
    }
    for (int target = 0; target <= COORDINATOR && now.faults[BREAK] > 0; target++) {
        if (in_flight(now, target)->kind != NOTHING) {
            State s = now;
            s.faults[BREAK]--;
            s.connections[target][newest(s, target)].alive = false;
            step(s, "client: gives up its connection to %s, whose requests may still arrive", name(target));
        }
    }
}
