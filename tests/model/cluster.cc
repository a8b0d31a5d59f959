// What the nodes can do next, and what can happen to them.
#include <initializer_list>

#include "model.h"

// Ends the first request of a connection.
static void answer(State s, int list, int i, Answer a, u8 epoch = 0)
{
    static const char *const names[] = {"ok", "try again", "ask for a new epoch", "refused", "not on this node",
                                        "CLOSES the connection", "try again, and CLOSES the connection"};
    Connection &c = s.connections[list][i];
    const Connection before = c;
    const Request r = c.queue[0];

    if (a == CLOSED || a == AGAIN_AND_CLOSED || (a == MOVED && !shares_connections())) {
        c = {};
    } else {
        c.queue[0] = c.queue[1];
        c.queue[1] = {};
    }
    if (c.alive && s.faults[BREAK] > 0) {
        State lost = s;
        lost.faults[BREAK]--;
        lost.connections[list][i].alive = false;
        client_hears(lost, r, MOVED, 0);
        step(lost, "%s on node %d: %s: %s, but the ANSWER IS LOST", name(r.target), c.node, name(r), names[a]);
    }
    if (before.alive) {
        client_hears(s, r, a, epoch);
    }
    step(s, "%s on node %d: %s%s: %s", name(r.target), before.node, before.alive ? "" : "LATE ", name(r), names[a]);
}

static void coordinate(State s, int i)
{
    Request r = s.connections[COORDINATOR][i].queue[0];
    u8 epoch;
    Answer a = coordinator_request(s.coordinator, r, age_of(i), epoch);

    if (a == WAIT) {
        step(s, "coordinator: %s waits for markers", name(r));
    } else {
        answer(s, COORDINATOR, i, a, epoch);
    }
}

// A leader that was deposed can store nothing, but it can say that something was done before.
static void turn_away(const State &s, int list, int i)
{
    Request r = s.connections[list][i].queue[0];
    Coordinator after = s.deposed;
    u8 epoch;

    if (r.target == COORDINATOR && !has(CONFIRM) && coordinator_request(after, r, 0, epoch) == OK &&
        after.stored.state == s.deposed.stored.state && after.stored.parts == s.deposed.stored.parts) {
        answer(s, list, i, OK, epoch);
    }
    answer(s, list, i, MOVED);
}

// ---- the parts: node/fsm/partition/partition_fsm.c, node/shard/partition/partition_transaction.c ----

// False: the batch is not appended, and gets the answer @a.
static bool is_next(Part &p, Request r, Answer &a)
{
    if (!p.knows_producer) { // it was forgotten, or an earlier batch is missing: then that one is sent again first
        bool begins = r.value == 0 || r.value == p.refused;
        p.refused = !begins && (p.refused == 0 || r.value < p.refused) ? r.value : p.refused;
        a = AGAIN;
        return begins;
    }
    int next = r.epoch > p.epoch ? 0 : p.next_sequence;
    a = r.epoch < p.epoch ? REFUSED : r.value > next ? AGAIN : r.value >= p.first_sequence ? OK : REFUSED;
    return r.epoch >= p.epoch && r.value == next;
}

static void append(State &s, Part &p, Request r)
{
    if (((p.open | p.committed) & record(r.txn, r.index)) != 0) {
        s.violation = TWICE;
    }
    p.first_sequence = p.knows_producer && p.epoch == r.epoch ? p.first_sequence : r.value;
    p.knows_producer = true;
    p.epoch = r.epoch;
    p.next_sequence = r.value + 1;
    p.refused = 0;
    p.open |= record(r.txn, r.index);
}

// The group's coordinator: node/fsm/consumer/consumer_pending.c
static Answer pend(State &s, Part &p, Request r, u8 age)
{
    if (!group_admits(s.guard, r, age)) {
        return has(ANSWER_FIRST) && shares_connections() ? AGAIN_AND_CLOSED : CLOSED;
    }
    if (r.verified < p.number) {
        return REFUSED;
    }
    p.committed |= r.commits_previous && p.number + 1 == r.verified ? p.open : 0;
    p.number = r.verified;
    p.open = record(r.txn, 0);
    return OK;
}

static void write(State s, int list, int i)
{
    Request &r = s.connections[list][i].queue[0];
    Part &p = s.parts[r.target];
    Answer a;

    if (!is_group(r.target) && !is_next(p, r, a)) {
        return answer(s, list, i, a);
    }
    if (r.verified == 0 && (p.number == 0 || p.epoch != r.epoch || is_group(r.target))) {
        a = coordinator_verify(s.coordinator, r);
        if (a == REFUSED && has(VERIFY)) {
            return answer(s, list, i, REFUSED);
        }
        r.verified = a == REFUSED ? s.coordinator.stored.number : r.verified;
        return step(s, "%s: %s %s", name(r.target), name(r), a == WAIT ? "waits for markers" : "is verified");
    }
    if (is_group(r.target)) {
        a = pend(s, p, r, age_of(i));
        return answer(s, list, i, a);
    }
    if (r.verified != 0 && p.number != 0 && p.number != r.verified) {
        return answer(s, list, i, AGAIN); // the marker of the transaction before it is on its way
    }
    p.number = p.number != 0 ? p.number : r.verified;
    append(s, p, r);
    answer(s, list, i, OK);
}

static void mark(State &s, int part, u8 number, Markers m)
{
    Part &p = s.parts[part];

    for (Connection &c : s.connections[list_of(part)]) {
        if (has(CANCEL) && c.queue[0].target == part && c.queue[0].verified <= number) {
            c.queue[0].verified = c.queue[0].commits_previous = 0;
        }
    }
    if (is_group(part) && m.renew) {
        group_hears_abort(s.guard, next_age(s, part), m.epoch, number);
    }
    if (p.number == number || !has(NUMBER)) {
        if (is_group(part) && m.commit && p.open != 0 && p.committed >= 2 * p.open) {
            s.violation = OFFSET_BACK;
        }
        p.committed |= m.commit ? p.open : 0;
        p.open = p.number = 0;
    }
}

static void late_marker(State s, int part)
{
    Part &p = s.parts[part];

    mark(s, part, p.late_number, p.late);
    p.late_number = 0;
    p.late = {};
    step(s, "%s: a LATE copy of a marker arrives", name(part));
}

static void marker_steps(const State &now, u8 number)
{
    const Markers m = now.coordinator.leader.writing[number];
    const char *outcome = m.commit ? "commit" : "abort";

    for (int part = 0; part < PARTS; part++) {
        if ((m.parts >> part & 1) == 0 || now.parts[part].offline) {
            continue;
        }
        State s = now;
        Part &p = s.parts[part];
        mark(s, part, number, m);
        s.coordinator.leader.writing[number].parts &= ~(1 << part);
        if (m.parts == 1 << part) {
            coordinator_report(s.coordinator, number);
        }
        step(s, "%s: the marker of transaction %d (%s) arrives", name(part), number, outcome);
        if (p.late_number == 0 && s.faults[LATE_MARKER]-- > 0) {
            p.late_number = number;
            p.late = {0, m.commit, m.renew, m.epoch};
            step(s, "%s: the marker of transaction %d (%s) arrives, a copy is delayed", name(part), number, outcome);
        }
    }
    if (!is_group(1) || (m.parts & 2) == 0) {
        State s = now;
        coordinator_report(s.coordinator, number);
        step(s, "coordinator: markers of transaction %d are overdue", number);
    }
}

// ---- faults ----

static void move(State s, int target)
{
    if (s.faults[MOVE]-- == 0) {
        return;
    }
    s.leader[target] ^= 1;
    if (target != COORDINATOR) {
        s.guard = {};
        s.guard.age_min = next_age(s, target);
        return step(s, "%s: moves to node %d", name(target), s.leader[target]);
    }
    s.deposed = has(CONFIRM) ? s.deposed : s.coordinator;
    s.deposed.leader.age_min = s.deposed.leader.newest = 0;
    s.coordinator.leader = {};
    s.coordinator.leader.age_min = next_age(s, target);
    for (int i = 0; i < CONNECTIONS && shares_connections() && has(CLOSE_IDLE); i++) {
        Connection &c = s.connections[COORDINATOR][i];
        if (c.alive && c.node == s.leader[target] && coordinator_refuses(s.coordinator, age_of(i))) {
            if (c.queue[0].kind != NOTHING) {
                client_hears(s, c.queue[0], MOVED, 0);
            }
            c = {}; // in the same step, so no request comes just before the close
        }
    }
    step(s, "%s: moves to node %d", name(target), s.leader[target]);
}

// On Kafka too, a producer waits for a partition that it uses or that lacks a marker. So this hits only others.
static void go_offline(State s)
{
    bool is_needed = (s.client.wanted & 2) != 0 || s.parts[1].number != 0 || is_group(1);

    for (Markers m : s.coordinator.leader.writing) {
        is_needed = is_needed || (m.parts & 2) != 0;
    }
    if (!is_needed && (s.client.phase == READY || s.client.phase == OPEN) && s.faults[OUTAGE]-- > 0) {
        s.parts[1].offline = true;
        step(s, "%s: goes offline", name(1));
    }
}

// An expiry takes a day, which no abandoned connection lasts. An eviction, by too many other producers, takes no time.
static void forget(State s, Fault why)
{
    const Connection &oldest = s.connections[0][0];
    Part &p = s.parts[0];

    if (p.knows_producer && (p.number == 0 || !has(KEEP_OPEN)) &&
        (why == EVICTION || oldest.alive || oldest.queue[0].kind == NOTHING) && s.faults[why]-- > 0) {
        p.knows_producer = false;
        p.first_sequence = p.next_sequence = 0;
        step(s, "%s: forgets the producer", name(0));
    }
}

// The new partition has the old one's name, so requests reach it. But it is another Raft group, so markers do not.
static void delete_and_create(State s)
{
    if (s.faults[DELETION]-- > 0) {
        s.parts[0] = {};
        Coordinator &c = s.coordinator;
        for (Txn *t : {&c.stored, &c.leader.unsaved}) {
            t->parts &= ~1;
            t->reserved &= ~1;
        }
        for (u8 number = 0; number < NUMBERS; number++) {
            bool was_last = c.leader.writing[number].parts == 1;
            c.leader.writing[number].parts &= ~1;
            if (was_last) {
                coordinator_report(c, number);
            }
        }
        s.client.written[0] = 0;
        s.excused = true;
        for (Connection &connection : s.connections[0]) {
            connection.queue[0].verified = 0;
        }
        step(s, "%s: is deleted, and created again", name(0));
    }
}

void cluster_steps(const State &now)
{
    for (int list = 0; list <= COORDINATOR; list++) {
        for (int i = 0; i < CONNECTIONS; i++) {
            const Connection &c = now.connections[list][i];
            int target = c.queue[0].target;
            if (c.queue[0].kind == NOTHING || (target != COORDINATOR && now.parts[target].offline)) {
                continue;
            }
            if (c.node != now.leader[target]) {
                turn_away(now, list, i);
            } else if (target == COORDINATOR) {
                coordinate(now, i);
            } else {
                write(now, list, i);
            }
        }
        if (list == COORDINATOR || is_group(list)) {
            move(now, list);
        }
        if (list != COORDINATOR && now.parts[list].late_number != 0 && !now.parts[list].offline) {
            late_marker(now, list);
        }
    }
    for (u8 number = 0; number < NUMBERS; number++) {
        if (now.coordinator.leader.writing[number].parts != 0) {
            marker_steps(now, number);
        }
    }
    coordinator_sweep(now);
    go_offline(now);
    forget(now, EXPIRY);
    forget(now, EVICTION);
    delete_and_create(now);
}
