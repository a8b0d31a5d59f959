// What the coordinator and the leaders of the parts can do next, and what can happen to them.
#include <cstring>

#include "model.h"

static void close_before(State &s, int target, int end)
{
    for (int i = 0; i < end; i++) {
        Connection &c = s.connections[target][i];
        if (c.node == s.leader[target] && options.kafkajs && c.alive) {
            c.old = true;
        } else if (c.node == s.leader[target]) {
            c = {};
        }
    }
}

// Ends the first request of connection @i.
static void answer(State s, int target, int i, Answer a)
{
    static const char *const names[] = {"ok", "try again", "ask for a new epoch", "refused"};
    Connection &c = s.connections[target][i];
    Request r = c.queue[0];

    c.queue[0] = c.queue[1];
    c.queue[1] = {};
    if (c.alive && s.faults[BREAK] > 0) {
        State lost = s;
        lost.faults[BREAK]--;
        lost.connections[target][i].alive = false;
        step(lost, "%s on node %d: %s: %s, but the ANSWER IS LOST", name(target), c.node, name(r), names[a]);
    }
    if (c.alive) {
        client_hears(s, target, r, a);
    }
    step(s, "%s on node %d: %s%s: %s", name(target), c.node, c.alive ? "" : "LATE ", name(r), names[a]);
}

// The connection is too old, so the request is not carried out.
static void hang_up(State s, int target, int i)
{
    Connection c = s.connections[target][i];
    bool answers = is_group(target) && has(ANSWER_FIRST);

    s.connections[target][i] = {};
    if (c.alive && !answers) {
        client_is_hung_up_on(s, target, c.queue[0]);
    }
    step(s, "%s: %s: %s", name(target), name(c.queue[0]), answers ? "try again, and closes" : "CLOSES the connection");
}

// ---- the coordinator: node/fsm/txn/txn_judge.c ----

static bool is_decided(const Coordinator &c)
{
    return c.stage != ONGOING && c.parts != 0;
}

static Answer judge_init(Coordinator &c, Request r)
{
    if (r.epoch != c.epoch) {
        return c.stage == ONGOING ? REFUSED : OK;
    }
    c.last_epoch = c.epoch++;
    c.stage = c.stage == ONGOING ? ABORTED : EMPTY;
    return is_decided(c) ? AGAIN : OK;
}

static Answer judge(Coordinator &c, Request r)
{
    if (r.epoch != c.epoch && (r.kind != INIT || r.epoch != c.last_epoch)) {
        return REFUSED;
    }
    if (is_decided(c)) {
        return AGAIN;
    }
    if (r.kind == INIT) {
        return judge_init(c, r);
    }
    if (r.kind == ADD) {
        c.number += c.stage != ONGOING;
        c.stage = ONGOING;
        c.parts |= r.value;
        return OK;
    }
    if (c.stage == ONGOING) {
        c.stage = r.kind == COMMIT ? COMMITTED : ABORTED;
    }
    if (r.kind == COMMIT) {
        return c.stage == COMMITTED ? OK : REFUSED;
    }
    if (!options.java && has(NEW_EPOCH)) {
        return ASK_FOR_EPOCH;
    }
    return c.stage == ABORTED || !options.java ? OK : REFUSED;
}

static void coordinate(State s, int i)
{
    Answer a = judge(s.coordinator, s.connections[COORDINATOR][i].queue[0]);

    if (a != REFUSED && has(NEWEST)) {
        close_before(s, COORDINATOR, i);
    }
    answer(s, COORDINATOR, i, a);
}

// A leader that was deposed can store nothing, but it can say that something was done before.
static void turn_away(State s, int target, int i)
{
    Coordinator after = s.deposed;

    if (target == COORDINATOR && !has(CONFIRM) && judge(after, s.connections[target][i].queue[0]) == OK &&
        memcmp(&after, &s.deposed, sizeof after) == 0) {
        answer(s, target, i, OK);
    }
    s.connections[target][i] = {};
    step(s, "%s: is not on this node", name(target));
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

static void write(State s, int part, int i)
{
    Request &r = s.connections[part][i].queue[0];
    const Coordinator &c = s.coordinator;
    Part &p = s.parts[part];
    Answer a;

    if (!is_group(part) && !is_next(p, r, a)) {
        return answer(s, part, i, a);
    }
    if (r.verified == 0 && (p.number == 0 || p.epoch != r.epoch || is_group(part))) {
        if (has(VERIFY) && (c.stage != ONGOING || c.epoch != r.epoch || (c.parts >> part & 1) == 0)) {
            return answer(s, part, i, REFUSED);
        }
        r.verified = c.number;
        return step(s, "%s: %s may open a transaction", name(part), name(r));
    }
    p.number = p.number != 0 ? p.number : r.verified;
    if (is_group(part)) {
        p.open = record(r.txn, 0);
        close_before(s, part, has(OFFSETS) ? i : 0);
    } else {
        append(s, p, r);
    }
    answer(s, part, i, OK);
}

static void mark(State &s, int part, u8 number, bool commit)
{
    Part &p = s.parts[part];

    for (Connection &c : s.connections[part]) {
        if (has(CANCEL) && c.queue[0].verified <= number) {
            c.queue[0].verified = 0;
        }
    }
    if (is_group(part) && !commit && options.java && has(RENEW)) {
        close_before(s, part, CONNECTIONS);
    }
    if (p.number == number || !has(NUMBER)) {
        if (is_group(part) && commit && p.open != 0 && p.committed >= 2 * p.open) {
            s.violation = OFFSET_BACK;
        }
        p.committed |= commit ? p.open : 0;
        p.open = p.number = 0;
    }
}

static void marker_steps(const State &now, int part)
{
    State s = now;
    Part &p = s.parts[part];
    bool commit = now.coordinator.stage == COMMITTED;

    if (p.late_number != 0) {
        mark(s, part, p.late_number, p.late_commit);
        p.late_number = 0;
        p.late_commit = false;
        step(s, "%s: a LATE copy of a marker arrives", name(part));
        s = now;
    }
    if (is_decided(now.coordinator) && (now.coordinator.parts >> part & 1) != 0) {
        s.coordinator.parts &= ~(1 << part);
        mark(s, part, s.coordinator.number, commit);
        step(s, "%s: the marker (%s) arrives", name(part), commit ? "commit" : "abort");
        if (p.late_number == 0 && s.faults[LATE_MARKER]-- > 0) {
            p.late_number = s.coordinator.number;
            p.late_commit = commit;
            step(s, "%s: the marker (%s) arrives, and a copy is delayed", name(part), commit ? "commit" : "abort");
        }
    }
}

// ---- faults ----

// kafkajs looks for the coordinator before each request, and already has a connection to its node.
static void find_again(State &s, int target)
{
    for (Connection &c : s.connections[target]) {
        if (options.kafkajs && c.alive && c.queue[0].kind == NOTHING) {
            c.node = s.leader[target];
        }
    }
}

static void move(State s, int target)
{
    if (s.faults[MOVE]-- > 0) {
        s.leader[target] ^= 1;
        find_again(s, target);
        s.deposed = target == COORDINATOR && !has(CONFIRM) ? s.coordinator : s.deposed;
        close_before(s, target, has(SINCE_LEADER) ? CONNECTIONS : 0);
        for (Connection &c : s.connections[target]) {
            if (target == COORDINATOR && c.old && has(CLOSE_IDLE)) {
                c = {}; // in the same step, so no request comes just before the close
            }
        }
        step(s, "%s: moves to node %d", name(target), s.leader[target]);
    }
}

static void time_out(State s)
{
    if (s.coordinator.stage == ONGOING && s.faults[TIMEOUT]-- > 0) {
        s.coordinator.stage = ABORTED;
        s.coordinator.last_epoch = s.coordinator.epoch++;
        s.excused = true;
        step(s, "coordinator: the transaction is open for too long");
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
        s.coordinator.parts &= ~1;
        s.client.written[0] = 0;
        s.excused = true;
        for (Connection &c : s.connections[0]) {
            c.queue[0].verified = 0;
        }
        step(s, "%s: is deleted, and created again", name(0));
    }
}

void cluster_steps(const State &now)
{
    for (int target = 0; target <= COORDINATOR; target++) {
        for (int i = 0; i < CONNECTIONS && now.connections[target][i].queue[0].kind != NOTHING; i++) {
            if (now.connections[target][i].node != now.leader[target]) {
                turn_away(now, target, i);
            } else if (now.connections[target][i].old) {
                hang_up(now, target, i);
            } else if (target == COORDINATOR) {
                coordinate(now, i);
            } else {
                write(now, target, i);
            }
        }
        if (target == COORDINATOR || is_group(target)) {
            move(now, target);
        }
    }
    marker_steps(now, 0);
    marker_steps(now, 1);
    time_out(now);
    forget(now, EXPIRY);
    forget(now, EVICTION);
    delete_and_create(now);
}
