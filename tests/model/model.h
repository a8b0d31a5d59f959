// A model of Kafka's old transaction protocol, with Cairn's rules. README.md says what it has and what it leaves out.
#ifndef CAIRN_TESTS_MODEL_H
#define CAIRN_TESTS_MODEL_H

#include <cstdint>

using u8 = uint8_t;

constexpr int PARTS = 2;       // two partitions, or a partition and the offsets of a consumer group
constexpr int COORDINATOR = 2; // the third thing that the client connects to
constexpr int BREAKS_MAX = 2;
constexpr int CONNECTIONS = BREAKS_MAX + 1;
constexpr int TRANSACTIONS_MAX = 3;
constexpr int BATCHES_MAX = 2;

enum Rule { NEWEST, SINCE_LEADER, NEW_EPOCH, VERIFY, CANCEL, NUMBER, CONFIRM, OFFSETS, RENEW, KEEP_OPEN,
            ANSWER_FIRST, CLOSE_IDLE, RULES };
enum Fault { BREAK, MOVE, TIMEOUT, LATE_MARKER, EXPIRY, EVICTION, DELETION, FAULTS };

struct Options {
    int transactions = 2;
    int batches = 1; // of a transaction in part 0; they may all be in flight together
    int faults[FAULTS] = {};
    int java = 0;    // else the client behaves as librdkafka does
    int kafkajs = 0; // like Java, but it keeps its connections to all nodes, and a node must not hang up on it
    int offsets = 0; // part 1 is a consumer group
    bool without[RULES] = {};
};
extern Options options;

inline bool has(Rule rule)
{
    return !options.without[rule];
}

inline bool is_group(int part)
{
    return options.offsets && part == 1;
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
enum Answer { OK, AGAIN, ASK_FOR_EPOCH, REFUSED };

struct Request {
    u8 kind : 3;
    u8 txn : 2; // which one the client means. Nodes cannot see that
    u8 epoch : 3;
    u8 value : 3;    // ADD: the parts. WRITE: the sequence number
    u8 index : 1;    // WRITE: which record
    u8 verified : 4; // WRITE: the number that the coordinator has confirmed; 0: not yet
};

struct Connection {
    u8 node;
    bool alive; // the client still listens
    bool old;   // its next request will be refused. Only for kafkajs: others retry, so it is as good as closed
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
    // What the application knows.
    u8 written[PARTS];
    u8 may_be_committed;
    u8 committed;
};

enum Stage : u8 { EMPTY, ONGOING, COMMITTED, ABORTED }; // the last two: Prepare while parts are left, then Complete

struct Coordinator {
    Stage stage;
    u8 epoch;
    u8 last_epoch;
    u8 number;
    u8 parts;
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
    bool late_commit;
};

enum Violation : u8 { NONE, ABORTED_READ, LOST, TORN, TWICE, HANGS, GHOST, FATAL, OFFSET_BACK, HUNG_UP };

// Only bytes, so that equal states have equal memory.
struct State {
    Client client;
    Connection connections[PARTS + 1][CONNECTIONS]; // the oldest first
    u8 leader[PARTS + 1];                           // node 0 or 1
    Coordinator coordinator;
    Coordinator deposed; // what the leader before still believes
    Part parts[PARTS];
    u8 faults[FAULTS]; // that may still happen
    bool excused;      // the client may get a fatal error
    Violation violation;
};

// main.cc: @s can follow the state that is being explored.
void step(const State &s, const char *format, ...) __attribute__((format(printf, 2, 3)));
const char *name(int target);
const char *name(Request r);

// client.cc
void client_steps(const State &now);
void client_hears(State &s, int target, Request r, Answer answer);

void client_is_hung_up_on(State &s, int target, Request r);

// cluster.cc
void cluster_steps(const State &now);

#endif
