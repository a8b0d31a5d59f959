// Visits every state of the model, the nearest first. Prints the shortest way to a violation of safety or progress.
#include <algorithm>
#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "model.h"

Options options;

static const State *explored;
static std::vector<State> following;
static std::vector<bool> is_progress;  // the step to it is neither a fault nor an abort by the application
static std::vector<std::string> texts; // of these steps, if @tells
static bool tells;

static const char *const violations[] = {
    "",
    "a record or offset is visible whose transaction was never committed",
    "a commit was acknowledged, and one of its records or offsets is lost",
    "a transaction is committed in part",
    "a record is in the log twice",
    "the coordinator has an open transaction that the client does not know",
    "the client gets a fatal error without a cause",
    "a committed offset falls",
    "a node closes the connection on a request that the client does not retry",
    "a transaction fails without a cause",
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
    }
    return coordinator_is_ongoing(s.coordinator) && c.phase == READY ? GHOST : s.violation;
}

// The application has finished, and readers wait for nothing.
static bool is_final(const State &s)
{
    return (s.client.phase == STOPPED || (s.client.phase == READY && s.client.txn == options.transactions)) &&
           s.parts[0].number == 0 && (s.parts[1].number == 0 || s.parts[1].offline);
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

// Removes the connections that are of no more interest, and keeps the order of all ages.
static void tidy(State &s, int list)
{
    Connection *c = s.connections[list];
    Leader &l = s.coordinator.leader;
    const std::pair<int, u8 *> ages[] = {{COORDINATOR, &l.newest},
                                         {COORDINATOR, &l.age_min},
                                         {list_of(1), &s.guard.newest},
                                         {list_of(1), &s.guard.aborted},
                                         {list_of(1), &s.guard.age_min}};

    for (int i = CONNECTIONS - 1; i >= 0; i--) {
        if (c[i].queue[0].kind != NOTHING || (c[i].alive && (list == COORDINATOR || is_group(list)))) {
            continue;
        }
        *std::copy(c + i + 1, c + CONNECTIONS, c + i) = {};
        for (auto [of, age] : ages) {
            *age -= of == list ? (*age >= age_of(i)) + (*age > age_of(i)) : 0;
        }
    }
    for (auto [of, age] : ages) {
        *age = *age == 1 ? 0 : *age;
    }
}

void step(const State &next, const char *format, ...)
{
    State &s = following.emplace_back(next);
    char text[200];
    va_list arguments;

    is_progress.push_back(!s.gives_up && std::equal(s.faults, s.faults + FAULTS, explored->faults));
    s.gives_up = false;
    for (int list = 0; list <= COORDINATOR; list++) {
        tidy(s, list);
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
    explored = &s;
    following.clear();
    is_progress.clear();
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

static int report(const char *what, const std::vector<Origin> &origins, const State &start, uint32_t state)
{
    printf("BREAKS: %s\n", what);
    tells = true;
    print_way(origins, start, state);
    return 1;
}

static int explore(const State &start)
{
    std::unordered_map<size_t, uint32_t> seen; // by hashes of 64 bits
    std::vector<Origin> origins(1);
    std::vector<std::pair<uint32_t, uint32_t>> progress; // steps, from and to
    std::vector<bool> can_finish;
    std::deque<State> queue{start};

    for (uint32_t at = 0; !queue.empty(); at++, queue.pop_front()) {
        can_finish.push_back(is_final(queue.front()));
        expand(queue.front());
        for (uint32_t i = 0; i < following.size(); i++) {
            const State &s = following[i];
            size_t hash = std::hash<std::string_view>()({reinterpret_cast<const char *>(&s), sizeof s});
            auto [found, is_new] = seen.try_emplace(hash, uint32_t(origins.size()));
            if (is_new) {
                origins.push_back({at, i});
                queue.push_back(s);
            }
            if (s.violation != NONE) {
                return report(violations[s.violation], origins, start, found->second);
            }
            if (is_progress[i]) {
                progress.emplace_back(at, found->second);
            }
        }
    }
    for (bool changed = true; std::exchange(changed, false);) {
        for (auto p = progress.rbegin(); p != progress.rend(); ++p) {
            if (can_finish[p->second] && !can_finish[p->first]) {
                can_finish[p->first] = changed = true;
            }
        }
    }
    auto stuck = std::find(can_finish.begin(), can_finish.end(), false);
    if (stuck != can_finish.end()) {
        return report("no progress: from here, the client cannot finish, or a transaction stays open for ever", origins,
                      start, uint32_t(stuck - can_finish.begin()));
    }
    printf("HOLDS in all %zu states\n", origins.size());
    return 0;
}

static const char *const habits[HABITS] = {"librdkafka", "java3", "java4", "kafkajs", "brod", "ruby-kafka"};
static const char *const rules[RULES] = {"verify",    "cancel",       "number",    "confirm",
                                         "keep-open", "answer-first", "close-idle"};

static const struct {
    const char *name;
    int *value;
    int most;
} numbers[] = {
    {"transactions", &options.transactions, TRANSACTIONS_MAX},
    {"batches", &options.batches, BATCHES_MAX},
    {"offsets", &options.offsets, 1},
    {"breaks", &options.faults[BREAK], BREAKS_MAX},
    {"moves", &options.faults[MOVE], 3},
    {"timeouts", &options.faults[TIMEOUT], 1},
    {"late-markers", &options.faults[LATE_MARKER], 2},
    {"expiries", &options.faults[EXPIRY], 2},
    {"evictions", &options.faults[EVICTION], 2},
    {"deletions", &options.faults[DELETION], 1},
    {"outages", &options.faults[OUTAGE], 1},
};

static bool parse(const std::string &word)
{
    if (word.rfind("mutant=", 0) == 0) {
        return select_mutant(word.c_str() + word.find('=') + 1);
    }
    for (int habit = 0; habit < HABITS; habit++) {
        if (word == std::string("client=") + habits[habit]) {
            options.habit = Habit(habit);
            return true;
        }
    }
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
    State start = {}; // as after the first InitProducerId

    if (!std::all_of(argv + 1, argv + argc, parse)) {
        fprintf(stderr, "usage: txn-model [OPTION]...\n");
        for (const auto &n : numbers) {
            fprintf(stderr, "  %s=0..%d\n", n.name, n.most);
        }
        for (const char *habit : habits) {
            fprintf(stderr, "  client=%s\n", habit);
        }
        fprintf(stderr, "  mutant=NAME, from proto/base/mutants.def\n");
        for (const char *rule : rules) {
            fprintf(stderr, "  without=%s\n", rule);
        }
        return 2;
    }
    for (u8 node = 0; node < 2 && shares_connections(); node++) {
        start.connections[COORDINATOR][node] = {node, true, {}};
    }
    std::copy_n(options.faults, FAULTS, start.faults);
    return explore(start);
}
