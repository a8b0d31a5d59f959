// Every order of events around Cairn's coordinator of transactions. README.md says what is real and what is modeled.
#ifndef CAIRN_TESTS_MODEL_H
#define CAIRN_TESTS_MODEL_H

#include <cstdint>

using u8 = uint8_t;

constexpr int PARTS = 2;       // two partitions, or a partition and the offsets of a consumer group
constexpr int COORDINATOR = 2; // the third thing that the client connects to
constexpr int BREAKS_MAX = 2;
constexpr int CONNECTIONS = BREAKS_MAX + 2;
constexpr int TRANSACTIONS_MAX = 3;
constexpr int NUMBERS = 7; // that the coordinator can give to transactions, from 0
constexpr int BATCHES_MAX = 2;

enum Habit { LIBRDKAFKA, JAVA_3, JAVA_4, KAFKAJS, BROD, RUBY_KAFKA, HABITS };
enum Rule { VERIFY, CANCEL, NUMBER, CONFIRM, KEEP_OPEN, ANSWER_FIRST, CLOSE_IDLE, RULES }; // outside the real code
enum Fault { BREAK, MOVE, TIMEOUT, LATE_MARKER, EXPIRY, EVICTION, DELETION, OUTAGE, FAULTS };

struct Options {
    Habit habit = LIBRDKAFKA;
    int transactions = 2;
    int batches = 1; // of a transaction in part 0; they may all be in flight together
    int faults[FAULTS] = {};
    int offsets = 0; // part 1 is a consumer group
    bool without[RULES] = {};
};
extern Options options;

inline bool has(Rule rule)
{
    return !options.without[rule];
}

inline bool is(Habit habit)
{
    return options.habit == habit;
}

inline bool is_group(int part)
{
    return options.offsets && part == 1;
}

// The client has one connection to each node for both coordinators, and looks for them before each request.
inline bool shares_connections()
{
    return is(KAFKAJS) || is(BROD) || is(RUBY_KAFKA);
}

// Which of State.connections lead to @target.
inline int list_of(int target)
{
    return is_group(target) && shares_connections() ? COORDINATOR : target;
}

// Only the order of ages matters. Even ones belong to the connections of a list, and odd ones lie between them.
inline u8 age_of(int i)
{
    return u8(2 * (i + 1));
}

// Sets of records are bits.
inline u8 record(int txn, int index)
{
    return u8(1 << (txn * BATCHES_MAX + index));
}

inline u8 records(int txn)
{
    return record(txn, 0) | record(txn, 1);
}

enum Kind : u8 { NOTHING, ADD, COMMIT, ABORT, INIT, WRITE };
enum Answer { OK, AGAIN, ASK_FOR_EPOCH, REFUSED, MOVED, CLOSED, AGAIN_AND_CLOSED, WAIT };

struct Request {
    u8 kind : 3;
    u8 txn : 2;   // which one the client means. Nodes cannot see that
    u8 value : 3; // ADD: the parts. WRITE: the sequence number
    u8 epoch : 5;
    u8 target : 2;
    u8 index : 1;            // WRITE: which record
    u8 verified : 7;         // WRITE: the number that the coordinator has confirmed; 0: not yet
    u8 commits_previous : 1; // ... and what it has said of the transaction before
};

struct Connection {
    u8 node;
    bool alive; // the client still listens
    Request queue[BATCHES_MAX];
};

enum Phase : u8 { READY, OPEN, COMMITTING, ABORTING, RENEWING, STOPPED };

struct Client {
    Phase phase;
    u8 txn;
    u8 epoch;
    u8 wanted; // parts
    u8 added;
    bool used;          // the coordinator may know of the transaction
    u8 sequence[PARTS]; // of the transaction's first batch
    u8 tried[PARTS];    // how many batches
    u8 acknowledged[PARTS];
    u8 failures; // of brod's transactions
    // What the application knows.
    u8 written[PARTS];
    u8 may_be_committed;
    u8 committed;
};

// The markers of one transaction.
struct Markers {
    u8 parts : 2; // that lack them
    u8 commit : 1;
    u8 renew : 1;
    u8 epoch : 4;
};

// The structs of node/fsm/txn as bytes. Sets of parts are bits.
struct Txn {
    u8 state, epoch, number, parts, reserved;
    u8 last_epoch; // plus 1
};

struct Leader {
    Txn unsaved;
    u8 knows, markers, markers_of, first_own, newest;
    u8 age_min;
    Markers writing[NUMBERS]; // what its node is writing
};

struct Coordinator {
    Txn stored;
    Markers deferred[NUMBERS];
    Leader leader;
};

struct Guard {
    u8 epoch, newest, number, aborted, had_offsets, refusals;
    u8 age_min;
};

struct Part {
    bool knows_producer;
    u8 epoch;
    u8 first_sequence;
    u8 next_sequence;
    u8 refused; // the lowest sequence number that an unknown producer was asked to send again; 0: none
    u8 number;  // of the open transaction; 0: none
    u8 open;    // records. Of a group: its pending offset
    u8 committed;
    u8 late_number; // a copy of a marker is on its way
    Markers late;
    bool offline; // for good
};

enum Violation : u8 { NONE, ABORTED_READ, LOST, TORN, TWICE, GHOST, FATAL, OFFSET_BACK, HUNG_UP, FAILS };

// Only bytes, so that equal states have equal memory.
struct State {
    Client client;
    Connection connections[PARTS + 1][CONNECTIONS]; // the oldest first
    u8 leader[PARTS + 1];                           // node 0 or 1
    Coordinator coordinator;
    Coordinator deposed; // what the leader before still believes
    Guard guard;
    Part parts[PARTS];
    u8 faults[FAULTS]; // that may still happen
    bool excused;      // the client may get a fatal error
    bool gives_up;     // the step to this state is the application's choice, so progress must not depend on it
    Violation violation;
};

inline bool is_unused(const Connection &c)
{
    return !c.alive && c.queue[0].kind == NOTHING;
}

// Above the ages of all present connections to @target.
inline u8 next_age(const State &s, int target)
{
    int n = CONNECTIONS;
    while (n > 0 && is_unused(s.connections[list_of(target)][n - 1])) {
        n--;
    }
    return u8(age_of(n) - 1);
}

// main.cc: @s can follow the state that is being explored.
void step(const State &s, const char *format, ...) __attribute__((format(printf, 2, 3)));
const char *name(int target);
const char *name(Request r);

// client.cc
void client_steps(const State &now);
void client_hears(State &s, Request r, Answer answer, u8 epoch);
void client_gives_up(State &s, Connection &c);

// coordinator.cc: the real code. A request gets WAIT if it stays with the coordinator.
Answer coordinator_request(Coordinator &c, Request r, u8 age, u8 &epoch);
Answer coordinator_verify(Coordinator &c, Request &r);
void coordinator_report(Coordinator &c, u8 number);
void coordinator_sweep(const State &now);
bool coordinator_is_ongoing(const Coordinator &c);
bool coordinator_refuses(const Coordinator &c, u8 age);
bool group_admits(Guard &g, Request r, u8 age);
void group_hears_abort(Guard &g, u8 age, u8 epoch, u8 number);
bool select_mutant(const char *name);

// cluster.cc
void cluster_steps(const State &now);

#endif
