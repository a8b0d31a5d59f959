// Visits every state of the model, the nearest first. Prints the shortest way to a violation, or that there is none.
#include <algorithm>
#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "model.h"

Options options;

static std::vector<State> following;   // the state that is being explored
static std::vector<std::string> texts; // of the steps to them, if @tells
static bool tells;

static const char *const violations[] = {
    "",
    "a record or offset is visible whose transaction was never committed",
    "a commit was acknowledged, and one of its records or offsets is lost",
    "a transaction is committed in part",
    "a record is in the log twice",
    "a part has an open transaction that nobody will end",
    "the coordinator has an open transaction that the client does not know",
    "the client gets a fatal error without a cause",
    "a committed offset falls",
    "a node closes the connection on a request that kafkajs does not retry",
};

static Violation check(const State &s)
{
    const Client &c = s.client;
    u8 committed = s.parts[0].committed | s.parts[1].committed;

    for (int part = 0; part < PARTS; part++) {
        const Part &p = s.parts[part];
        u8 gone = c.written[part] & ~(p.open | p.committed);
        if ((p.committed & ~c.may_be_committed) != 0) {
            return ABORTED_READ;
        }
        if ((gone & c.committed) != 0) {
            return LOST;
        }
        for (int txn = 0; txn < options.transactions; txn++) {
            if ((gone & records(txn)) != 0 && (committed & records(txn)) != 0) {
                return TORN;
            }
        }
        if (p.number != 0 && ((s.coordinator.parts >> part & 1) == 0 || p.number != s.coordinator.number)) {
            return HANGS;
        }
    }
    return s.coordinator.stage == ONGOING && c.phase == READY ? GHOST : s.violation;
}

const char *name(int target)
{
    return target == COORDINATOR ? "coordinator" : target == 0 ? "partition p" : is_group(1) ? "group" : "partition q";
}

const char *name(Request r)
{
    static const char *const kinds[] = {"", "Add", "EndTxn(commit)", "EndTxn(abort)", "InitProducerId"};
    static char text[80];

    if (tells && r.kind == WRITE) {
        snprintf(text, sizeof text, "write %d of T%d (epoch %d, sequence %d)", r.index + 1, r.txn + 1, r.epoch, r.value);
    } else if (tells) {
        snprintf(text, sizeof text, "%s of T%d", kinds[r.kind], r.txn + 1);
    }
    return text;
}

void step(const State &next, const char *format, ...)
{
    State &s = following.emplace_back(next);
    char text[200];
    va_list arguments;

    for (Connection *c : s.connections) {
        auto is_over = [](const Connection &x) { return !x.alive && x.queue[0].kind == NOTHING; };
        std::fill(std::remove_if(c, c + CONNECTIONS, is_over), c + CONNECTIONS, Connection{});
    }
    s.violation = check(s);
    if (tells) {
        va_start(arguments, format);
        vsnprintf(text, sizeof text, format, arguments);
        va_end(arguments);
        texts.push_back(text);
    }
}

static void expand(const State &s)
{
    following.clear();
    texts.clear();
    client_steps(s);
    cluster_steps(s);
}

// How a state was reached first. States are numbered in the order in which they were found.
struct Origin {
    uint32_t state;
    uint32_t step;
};

static State print_way(const std::vector<Origin> &origins, const State &start, uint32_t to)
{
    if (to == 0) {
        return start;
    }
    expand(print_way(origins, start, origins[to].state));
    printf("  %s\n", texts[origins[to].step].c_str());
    return following[origins[to].step];
}

static int explore(const State &start)
{
    std::unordered_set<size_t> seen; // hashes of 64 bits
    std::vector<Origin> origins(1);
    std::deque<State> queue{start};

    for (uint32_t at = 0; !queue.empty(); at++, queue.pop_front()) {
        expand(queue.front());
        for (uint32_t i = 0; i < following.size(); i++) {
            const State &s = following[i];
            if (seen.insert(std::hash<std::string_view>()({reinterpret_cast<const char *>(&s), sizeof s})).second) {
                origins.push_back({at, i});
                queue.push_back(s);
            }
            if (s.violation != NONE) {
                printf("BREAKS: %s\n", violations[s.violation]);
                tells = true;
                print_way(origins, start, uint32_t(origins.size() - 1));
                return 1;
            }
        }
    }
    printf("HOLDS in all %zu states\n", origins.size());
    return 0;
}

static const char *const rules[RULES] = {"newest", "since-leader", "new-epoch", "verify", "cancel",
                                         "number", "confirm",      "offsets",   "renew",  "keep-open",
                                         "answer-first", "close-idle"};

static const struct {
    const char *name;
    int *value;
    int most;
} numbers[] = {
    {"transactions", &options.transactions, TRANSACTIONS_MAX},
    {"batches", &options.batches, BATCHES_MAX},
    {"java", &options.java, 1},
    {"kafkajs", &options.kafkajs, 1},
    {"offsets", &options.offsets, 1},
    {"breaks", &options.faults[BREAK], BREAKS_MAX},
    {"moves", &options.faults[MOVE], 3},
    {"timeouts", &options.faults[TIMEOUT], 1},
    {"late-markers", &options.faults[LATE_MARKER], 2},
    {"expiries", &options.faults[EXPIRY], 2},
    {"evictions", &options.faults[EVICTION], 2},
    {"deletions", &options.faults[DELETION], 1},
};

static bool parse(const std::string &word)
{
    for (int rule = 0; rule < RULES; rule++) {
        if (word == std::string("without=") + rules[rule]) {
            return options.without[rule] = true;
        }
    }
    for (const auto &n : numbers) {
        for (int value = 0; value <= n.most; value++) {
            if (word == n.name + ("=" + std::to_string(value))) {
                *n.value = value;
                return true;
            }
        }
    }
    return false;
}

int main(int argc, char **argv)
{
    State start = {};

    if (!std::all_of(argv + 1, argv + argc, parse)) {
        fprintf(stderr, "usage: txn-model [OPTION]...\n");
        for (const auto &n : numbers) {
            fprintf(stderr, "  %s=0..%d\n", n.name, n.most);
        }
        for (const char *rule : rules) {
            fprintf(stderr, "  without=%s\n", rule);
        }
        return 2;
    }
    options.java |= options.kafkajs;
    std::copy_n(options.faults, FAULTS, start.faults);
    return explore(start);
}
