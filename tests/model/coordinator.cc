// Drives node/fsm/txn, as node/shard/coordinator and node/service/txn do. It decides nothing itself: it unpacks a
// state, calls the real code, carries out the action, and packs the result.
#include <cassert>

#include "model.h"

#include <protobuf-c/protobuf-c.h>
extern "C" {
#include "node/fsm/txn/txn_step.h"
#include "proto/base/mutant.h"
}

constexpr int64_t PRODUCER = 7;
static char id[] = "id";
static char group[] = "group";
static char *groups[] = {group};
static uint64_t partitions[] = {1, 2}; // part + 1

static txn_parts unpack_parts(u8 parts)
{
    u8 own = is_group(1) ? parts & 1 : parts;
    return {uint32_t(__builtin_popcount(own)), own != parts, partitions + (own == 2), groups};
}

static u8 pack_parts(const uint64_t *all, uint32_t n_partitions, uint32_t n_groups)
{
    u8 parts = n_groups > 0 ? 2 : 0;
    for (uint32_t i = 0; i < n_partitions; i++) {
        parts |= 1 << (all[i] - 1);
    }
    return parts;
}

static txn unpack(Txn from)
{
    txn_parts own = unpack_parts(from.parts);
    txn t = {};

    t.id = id;
    t.producer_id = PRODUCER;
    t.asks_again = is(LIBRDKAFKA);
    t.state = txn_state(from.state);
    t.epoch = from.epoch;
    t.last_epoch = int16_t(from.last_epoch - 1);
    t.number = from.number;
    t.partitions = own.partitions;
    t.n_partitions = own.n_partitions;
    t.groups = own.groups;
    t.n_groups = own.n_groups;
    t.reserved = unpack_parts(from.reserved);
    return t;
}

static Txn pack(const txn &t)
{
    assert(t.number < NUMBERS && t.epoch < 16 && !t.chained);
    return {u8(t.state),
            u8(t.epoch),
            u8(t.number),
            pack_parts(t.partitions, t.n_partitions, t.n_groups),
            pack_parts(t.reserved.partitions, t.reserved.n_partitions, t.reserved.n_groups),
            u8(t.last_epoch + 1)};
}

// The real structs of @c, for as long as this lives.
struct Real {
    Coordinator &c;
    txn stored;
    txn_deferred deferred[NUMBERS * PARTS];
    txn_leader leader = {};

    explicit Real(Coordinator &coordinator) : c(coordinator)
    {
        txn unsaved = unpack(c.leader.unsaved);

        load();
        leader.knows = txn_knowledge(c.leader.knows);
        leader.unsaved = leader.knows == TXN_UNSAVED ? txn_copy(&unsaved) : nullptr;
        leader.markers = txn_markers(c.leader.markers);
        leader.markers_of = c.leader.markers_of;
        leader.first_own = c.leader.first_own;
        leader.newest = c.leader.newest;
    }

    ~Real()
    {
        c.leader.knows = leader.knows;
        c.leader.unsaved = leader.unsaved != nullptr ? pack(*leader.unsaved) : Txn{};
        c.leader.markers = leader.markers;
        c.leader.markers_of = u8(leader.markers_of);
        c.leader.first_own = u8(leader.first_own);
        c.leader.newest = u8(leader.newest);
        txn_free(leader.unsaved);
    }

    void load()
    {
        stored = unpack(c.stored);
        stored.deferred = deferred;
        for (int i = 0; i < NUMBERS * PARTS; i++) {
            Markers m = c.deferred[i / PARTS];
            if ((m.parts >> i % PARTS & 1) != 0) {
                deferred[stored.n_deferred++] = {i % PARTS + 1, i / PARTS, PRODUCER, m.epoch, m.commit};
            }
        }
    }

    void store(const txn &next)
    {
        c.stored = pack(next);
        for (Markers &m : c.deferred) {
            m = {};
        }
        for (uint32_t i = 0; i < next.n_deferred; i++) {
            const txn_deferred &d = next.deferred[i];
            Markers &m = c.deferred[d.number];
            m = {u8(m.parts | 1 << (d.partition - 1)), u8(d.commit), 0, u8(d.epoch)};
        }
        load();
    }

    void write_markers(const txn &t, const txn_request *r)
    {
        txn_deferred marker = txn_marker(&t, 0);

        c.leader.writing[t.number] = {pack(t).parts, u8(marker.commit), txn_may_send_late(&t, r), u8(marker.epoch)};
        if (pack(t).parts == 0) { // its only partition was deleted
            c.leader.writing[t.number] = {};
            ask(request(TXN_MARKED, 0, 0, u8(t.number)));
        }
    }

    static txn_request request(txn_verb verb, u8 epoch, u8 parts, u8 number = 0)
    {
        txn_parts p = unpack_parts(parts);
        txn_request r = {};

        r.verb = verb;
        r.id = id;
        r.producer_id = verb == TXN_INIT && is(BROD) ? -1 : PRODUCER;
        r.epoch = r.producer_id < 0 ? -1 : epoch;
        r.number = number;
        r.version_2 = is(JAVA_4) || verb == TXN_INIT || verb == TXN_EXPIRED;
        r.asks_again = r.is_old = is(LIBRDKAFKA);
        r.defers = true;
        r.partitions = p.partitions;
        r.n_partitions = p.n_partitions;
        r.group = p.n_groups > 0 ? group : nullptr;
        return r;
    }

    // An entry is stored at once. Afterwards, only the numbers and flags of @step are valid.
    txn_step_result ask(const txn_request &r, txn_connection from = {})
    {
        txn_input in = {&r, from, c.leader.age_min, 0, false, false};
        txn_step_result step;

        txn_step(&leader, &stored, &in, &step);
        if (step.action == TXN_MARK) {
            write_markers(step.txn, &r);
        } else if (step.action == TXN_STORE) {
            txn_verdict_reserve(&step.verdict, &stored, &r);
            store(step.verdict.next);
            step.txn = stored;
            if (txn_step_stored(&leader, &stored, &r, true)) {
                write_markers(stored, &r);
            }
        }
        txn_verdict_close(&step.verdict);
        return step;
    }
};

// As node/kafka/kafka_txn.c recognizes the clients.
static txn_connection connection(u8 age)
{
    return {age, is(RUBY_KAFKA) ? TXN_RETRIES_NEVER : is(BROD) ? TXN_RETRIES_UNKNOWN : TXN_RETRIES_ALWAYS};
}

static Answer answer_of(const txn_step_result &step)
{
    int error = step.verdict.error;

    if (step.action == TXN_CLOSE) {
        return CLOSED;
    }
    return error == 0                      ? OK
           : error == ERR_TRANSACTION_BUSY ? WAIT
           : error == ERR_UNKNOWN_PRODUCER ? ASK_FOR_EPOCH
                                           : REFUSED;
}

Answer coordinator_request(Coordinator &c, Request r, u8 age, u8 &epoch)
{
    txn_request request = Real::request(r.kind == ADD    ? TXN_ADD
                                        : r.kind == INIT ? TXN_INIT
                                                         : TXN_END,
                                        r.epoch, r.value);

    request.commit = r.kind == COMMIT;
    txn_step_result step = Real(c).ask(request, connection(is(JAVA_4) ? 0 : age));
    epoch = u8(step.txn.epoch);
    return answer_of(step);
}

Answer coordinator_verify(Coordinator &c, Request &r)
{
    txn_step_result step = Real(c).ask(Real::request(TXN_VERIFY, r.epoch, u8(1 << r.target)));

    if (answer_of(step) == OK) {
        r.verified = u8(step.verdict.number);
        r.commits_previous = step.commits_previous && is_group(r.target);
    }
    return answer_of(step);
}

// Tells which markers of the transaction are still missing.
void coordinator_report(Coordinator &c, u8 number)
{
    u8 missing = c.leader.writing[number].parts;

    c.leader.writing[number] = missing != 0 ? c.leader.writing[number] : Markers{};
    Real(c).ask(Real::request(TXN_MARKED, 0, missing, number));
}

// A transaction that only the leader knows has been open for a second. Like a timeout, this needs a slow client.
static void coordinator_save_start(const State &now)
{
    State s = now;
    {
        Real real(s.coordinator);
        txn t;

        if (s.faults[TIMEOUT] == 0 || real.leader.knows != TXN_UNSAVED ||
            txn_step_idle(&real.leader, &real.stored, &t) != TXN_DUE_TIMEOUT) {
            return;
        }
        real.ask(Real::request(TXN_SAVE_START, u8(t.epoch), 0, u8(t.number)));
    }
    step(s, "coordinator: stores that the transaction has begun");
}

void coordinator_sweep(const State &now)
{
    State s = now;
    const char *what = nullptr;
    {
        Real real(s.coordinator);
        txn t;
        txn_due due = txn_step_idle(&real.leader, &real.stored, &t);
        bool is_abandoned = now.client.phase == STOPPED;

        if (due == TXN_DUE_MARKERS) {
            real.write_markers(t, nullptr);
            what = "sends the markers that the last leader has left";
        } else if (due == TXN_DUE_COMPLETION) {
            real.ask(Real::request(TXN_COMPLETED, u8(t.epoch), 0, u8(t.number)));
            what = "stores that the transaction is complete";
        } else if (due == TXN_DUE_TIMEOUT && (is_abandoned || s.faults[TIMEOUT] > 0)) {
            s.faults[TIMEOUT] -= !is_abandoned;
            s.excused = true;
            real.ask(Real::request(TXN_EXPIRED, u8(t.epoch), 0, u8(t.number)));
            what = "the transaction is open for too long";
        }
        for (int part = 0; part < PARTS && due == TXN_DUE_PROBE && what == nullptr; part++) {
            if ((pack(t).parts >> part & 1) != 0 && now.parts[part].number == t.number) {
                txn_request verify = Real::request(TXN_VERIFY, u8(t.epoch), u8(1 << part));
                verify.version_2 = false;
                real.ask(verify);
                what = "finds the presumed transaction in a part";
            }
        }
    }
    if (what != nullptr) {
        step(s, "coordinator: %s", what);
    }
    coordinator_save_start(now);
    for (int number = 0; number < NUMBERS; number++) {
        if (now.coordinator.deferred[number].parts != 0 && now.coordinator.leader.writing[number].parts == 0) {
            s = now;
            s.coordinator.leader.writing[number] = now.coordinator.deferred[number];
            step(s, "coordinator: sends the deferred markers of transaction %d", number);
        }
    }
}

bool coordinator_is_ongoing(const Coordinator &c)
{
    return c.stored.state == TXN_ONGOING || c.leader.knows == TXN_UNSAVED;
}

bool coordinator_refuses(const Coordinator &c, u8 age)
{
    uint64_t newest = 0;
    return !txn_connection_admit(&newest, c.leader.age_min, connection(age));
}

template <typename Call> static void with_guard(Guard &g, Call call)
{
    txn_offsets_guard real = {g.epoch, g.newest, g.number, g.aborted, g.had_offsets != 0, g.refusals};

    call(&real);
    g = {u8(real.epoch),   u8(real.newest), u8(real.number), u8(real.aborted),
         real.had_offsets, real.refusals,   g.age_min};
}

bool group_admits(Guard &g, Request r, u8 age)
{
    bool admits = false;

    with_guard(g,
               [&](auto real) { admits = txn_offsets_admit(real, g.age_min, connection(age), r.epoch, r.verified); });
    return admits;
}

void group_hears_abort(Guard &g, u8 age, u8 epoch, u8 number)
{
    with_guard(g, [&](auto real) { txn_offsets_abort(real, age, epoch, number); });
}

bool select_mutant(const char *name)
{
    return mutant_select(name);
}
