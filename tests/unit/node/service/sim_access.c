/* Three simulated nodes whose users, roles, rules and settings change while they die, stop, lose their peers and come
 * back from snapshots: sim_access [FIRST_SEED [SEEDS]].
 *
 * A model has each state that the administrator has made. A node may judge by any state from the oldest that it can
 * still have: the one at its start, or the one at which it lost its peers. The oracles:
 * - No call passes that none of these states allows, and none is refused that all of them allow.
 * - When a change is answered, each node that has its peers has it.
 * - A second after a password has changed or its user was removed, the connections that used it are closed.
 * - The administrator's socket always lets a change through, as long as a majority lives.
 *
 * With every fourth seed the nodes have I/O threads, and one of them serves a Kafka client during each change. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/access/service_access.h"
#include "proto/kafka/messages/describe_log_dirs.h"
#include "proto/kafka/messages/metadata.h"
#include "tests/sim/world/rng.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/kafka_door.h"
#include "tests/unit/node/fixture/kafka_socket.h"

#define NODES 3
#define USERS 3 /* the last one never logs in */
#define TOPICS 3
#define RULES 10
#define ROLES 2
#define MEMBERS ((USERS - 1) * ROLES)
#define ROUNDS 60
#define PROBES 6
#define FIRST_CHANGES (USERS - 1 + 2)
#define EXPEL_MS 1000
#define THREADS_EVERY 4 /* seeds */

static const char *const users[USERS + 1] = {"ann", "bob", ACCESS_ANONYMOUS, "*"};
static const char *const roles[ROLES] = {"crew", "ann"}; /* ann gains nothing from the name */
static const char *const topics[TOPICS] = {"pay", "pay-eu", "cards"};
static const char *const keys[2] = {"authentication", "listener.client.authorization"};
static const char *const values[2][3] = {{"off", "optional", "required"}, {"off", "report", "enforce"}};

struct state {
    unsigned settings[2];
    bool has_authorization;    /* the second one was set */
    unsigned passwords[USERS]; /* 0: there is no such user */
    bool rules[RULES];
    bool members[MEMBERS]; /* at user * ROLES + role */
};

struct client {
    struct door_conn *conn;
    unsigned password; /* with which it has logged in; 0: it is anonymous */
};

static struct run {
    struct door door;
    struct sim_rng rng;
    struct uuid ids[TOPICS];
    Acl rules[RULES];
    struct state states[FIRST_CHANGES + ROUNDS + 1];
    unsigned now;           /* the newest state */
    unsigned oldest[NODES]; /* that each node may still have */
    unsigned victim;        /* the node that is down or has no peers; 0: none */
    struct client clients[NODES][USERS];
    struct kafka_socket delegated;
    unsigned delegated_user;
    unsigned delegated_password; /* as in struct client */
} run;
static unsigned passed, refused, closed, on_threads;

#define DEMAND(condition, ...)                                                                                         \
    do {                                                                                                               \
        if (!(condition)) {                                                                                            \
            printf("seed %llu ", (unsigned long long)run.door.seed);                                                   \
            printf(__VA_ARGS__);                                                                                       \
            puts("");                                                                                                  \
            exit(1);                                                                                                   \
        }                                                                                                              \
    } while (0)

static unsigned draw(unsigned below)
{
    return (unsigned)sim_rng_range(&run.rng, 0, below - 1);
}

/* ---- the model --------------------------------------------------------------------------------------------------- */

static bool allows(const struct state *s, const Acl *asked)
{
    bool found[2] = {false, false};

    for (unsigned i = 0; i < RULES; i++) {
        const Acl *r = &run.rules[i];
        bool applies = r->user[0] == '*' || r->user == asked->user;
        for (unsigned m = 0; m < MEMBERS; m++) {
            applies |= s->members[m] && users[m / ROLES] == asked->user && roles[m % ROLES] == r->role;
        }
        found[r->deny] |= s->rules[i] && r->resource == asked->resource && applies &&
                          (r->name[0] == '*' || strncmp(r->name, asked->name, strlen(r->name) + !r->prefixed) == 0) &&
                          (r->operation == ACL_ALL || r->operation == asked->operation ||
                           (!r->deny && asked->operation == ACL_DESCRIBE));
    }
    bool enforces = s->settings[s->has_authorization ? 1 : 0] == 2; /* by default, required logins enforce ACLs */
    return (s->settings[0] < 2 || asked->user != users[USERS - 1]) && (!enforces || (found[0] && !found[1]));
}

static void judge(unsigned node, const char *door, const Acl *asked, bool has_passed)
{
    bool explained = false;

    for (unsigned i = run.oldest[node - 1]; i <= run.now; i++) {
        explained = explained || allows(&run.states[i], asked) == has_passed;
    }
    DEMAND(explained, "node %u, %s door: %s %s %s %s", node, door, asked->user,
           has_passed ? "has no right, but can" : "has the right, but cannot", acl_operation_name(asked->operation),
           asked->name);
    passed += has_passed;
    refused += !has_passed;
}

static void draw_rules(void)
{
    static const char *const names[] = {"*", "pay", "pay-eu", "p", "pay", "pay-", "c"};
    static const enum acl_operation operations[] = {ACL_ALL, ACL_READ, ACL_WRITE, ACL_DESCRIBE};

    for (unsigned i = 0; i < RULES; i++) { /* no two are equal */
        bool of_role = draw(5) < 2;
        const char *user = of_role ? "" : users[draw(2) == 0 ? USERS : draw(USERS)];
        run.rules[i] = i == 0 ? acl_make(user, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME, "*")
                              : acl_make(user, operations[i % 4], ACL_TOPIC, names[i % 7], "*");
        run.rules[i].role = (char *)(uintptr_t)(of_role ? roles[draw(ROLES)] : "");
        run.rules[i].prefixed = i % 7 >= 3;
        run.rules[i].deny = draw(3) == 0;
    }
}

/* ---- clients ----------------------------------------------------------------------------------------------------- */

static void connect_client(unsigned node, unsigned user)
{
    struct client *c = &run.clients[node - 1][user];
    unsigned right = run.states[run.now].passwords[user];
    unsigned password = right == 0 || draw(8) == 0 ? 1 + draw(ACCESS_PASSWORDS) : right;
    bool explained = false;
    int rv;

    *c = (struct client){door_connect(&run.door, node), 0};
    if (user == USERS - 1) {
        return;
    }
    rv = access_login(c->conn, users[user], password);
    for (unsigned i = run.oldest[node - 1]; i <= run.now; i++) {
        explained = explained || (run.states[i].passwords[user] == password) == (rv == 0);
    }
    DEMAND(explained || (rv != 0 && rv != ERR_AUTHENTICATION), "node %u: the login of %s ends with %d", node,
           users[user], rv);
    c->password = rv == 0 ? password : 0;
    if (rv != 0 && rv != ERR_NOT_FOUND) {
        door_disconnect(c->conn);
    }
}

static void probe_native(unsigned node, unsigned user, unsigned topic)
{
    struct client *c = &run.clients[node - 1][user];
    enum acl_operation operation = draw(2) == 0 ? ACL_READ : ACL_WRITE;
    int64_t end;
    size_t bytes;
    Acl asked;
    int rv;

    if (c->conn == NULL || c->conn->ended) {
        connect_client(node, user);
    }
    rv = operation == ACL_WRITE
             ? door_produce(c->conn, &run.ids[topic], 0, 10)
             : door_wait_fetch(c->conn, door_send_fetch(c->conn, &run.ids[topic], &(struct door_fetch){0}), 5000,
                               &bytes, &end);
    asked = acl_make(users[c->password != 0 ? user : USERS - 1], operation, ACL_TOPIC, topics[topic], "");
    if (rv == 0 || rv == ERR_NOT_LEADER || rv == ERR_TOPIC_FORBIDDEN || rv == ERR_AUTHENTICATION) {
        judge(node, "native", &asked, rv == 0 || rv == ERR_NOT_LEADER); /* only the partition says who leads */
    }
}

/* As a client with a certificate. */
static void probe_kafka(unsigned node, unsigned user, unsigned topic)
{
    struct kafka_metadata_request_topic named = {.name = kafka_string(topics[topic])};
    struct kafka_describe_log_dirs_response dirs;
    struct kafka_metadata_response metadata;
    struct kafka_door k;
    Acl asked;

    kafka_door_open(&k, &run.door, node);
    (void)service_identity_set(&k.session.who, SERVICE_PROOF_CERTIFICATE, users[user]);
    kafka_door_send(&k, KAFKA_API_METADATA, 9, &(struct kafka_metadata_request){.topics = &named, .topics_count = 1});
    if (kafka_door_wait(&k, KAFKA_API_METADATA, 9, &metadata, 10000)) {
        asked = acl_make(users[user], ACL_DESCRIBE, ACL_TOPIC, topics[topic], "");
        judge(node, "Kafka", &asked, metadata.topics[0].error_code != KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
        kafka_door_send(&k, KAFKA_API_DESCRIBE_LOG_DIRS, 4, &(struct kafka_describe_log_dirs_request){0});
        asked = acl_make(users[user], ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME, "");
        judge(node, "Kafka", &asked,
              kafka_door_wait(&k, KAFKA_API_DESCRIBE_LOG_DIRS, 4, &dirs, 10000) && dirs.error_code == 0);
    }
    kafka_door_close(&k);
}

static void connect_delegated(unsigned node, unsigned user)
{
    struct kafka_socket *k = &run.delegated;
    unsigned password = run.states[run.now].passwords[user];

    kafka_socket_open(k, &run.door, node);
    if (password != 0 && !access_kafka_login(k, users[user], password)) {
        kafka_socket_close(k);
        kafka_socket_open(k, &run.door, node);
        password = 0;
    }
    run.delegated_user = password != 0 ? user : USERS - 1;
    run.delegated_password = password;
    (void)kafka_socket_delegate(k); /* the node may require a login */
}

static void probe_delegated(unsigned topic, enum acl_operation operation)
{
    struct kafka_socket *k = &run.delegated;
    const Acl asked = acl_make(users[run.delegated_user], operation, ACL_TOPIC, topics[topic], "");

    if (!kafka_socket_is_delegated(k)) {
        return;
    }
    uint64_t before = kafka_socket_thread_requests(k);
    int code;

    if (operation == ACL_WRITE) {
        kafka_socket_send_record(k, topics[topic], 0, 10);
        code = kafka_socket_produced(k, NULL);
    } else {
        kafka_socket_send_fetch(k, kafka_socket_fetch(0), topics[topic], 0);
        code = kafka_socket_fetched(k, NULL);
    }
    on_threads += kafka_socket_thread_requests(k) > before;
    bool lost_password =
        run.delegated_password != 0 && run.delegated_password != run.states[run.now].passwords[run.delegated_user];
    DEMAND(code < 0 || !lost_password || k->at == run.victim, "node %u: an I/O thread serves %s without its password",
           k->at, asked.user);
    if (code == 0 || code == KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER || code == KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED) {
        judge(k->at, "delegated Kafka", &asked, code != KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
    }
}

static void probe(unsigned node)
{
    unsigned user = draw(USERS);
    unsigned topic = draw(TOPICS);

    if (run.door.nodes[node - 1].node != NULL) {
        (draw(4) == 0 ? probe_kafka : probe_native)(node, user, topic);
    }
}

/* ---- faults ------------------------------------------------------------------------------------------------------ */

static bool is_down(void *data)
{
    return !sim_node_running(((struct fleet_node *)data)->machine);
}

static bool is_up(void *data)
{
    return ((struct fleet_node *)data)->node != NULL;
}

static void cut_off(unsigned node)
{
    for (unsigned i = 0; i < NODES; i++) {
        sim_net_block(run.door.world, run.door.nodes[i].machine, run.door.nodes[node - 1].machine, i + 1 != node);
        sim_net_block(run.door.world, run.door.nodes[node - 1].machine, run.door.nodes[i].machine, i + 1 != node);
    }
}

static void end_node(unsigned node)
{
    struct fleet_node *n = &run.door.nodes[node - 1];

    if (draw(3) == 0) {
        door_stop(&run.door, node);
    } else {
        sim_node_kill(n->machine, draw(2) == 0 ? SIM_END_KILL : SIM_END_POWER);
    }
    DEMAND(door_until(&run.door, is_down, n, 30000), "node %u does not stop", node);
    for (unsigned user = 0; user < USERS; user++) {
        if (run.clients[node - 1][user].conn != NULL) {
            door_disconnect(run.clients[node - 1][user].conn);
        }
    }
}

/* A node that starts is asked at once, and sometimes while it cannot reach the others. */
static void heal(void)
{
    struct fleet_node *n = &run.door.nodes[run.victim - 1];

    if (n->node == NULL) {
        if (draw(3) == 0) {
            cut_off(run.victim);
        }
        run.oldest[run.victim - 1] = run.now;
        door_start(&run.door, run.victim);
        DEMAND(door_until(&run.door, is_up, n, 30000), "node %u does not start", run.victim);
        probe_native(run.victim, USERS - 1, draw(TOPICS));
        probe(run.victim);
    }
    sim_net_heal(run.door.world);
    door_run(&run.door, 10000);
    run.victim = 0;
}

/* ---- the administrator ------------------------------------------------------------------------------------------- */

/* @what counts through the settings, the users, the rules and the members of roles. */
static uint32_t send_change(struct door_conn *c, const struct state *s, unsigned what)
{
    unsigned rule = what - FIRST_CHANGES;

    if (what >= FIRST_CHANGES + RULES) {
        RoleMember member = CAIRN__NATIVE__ROLE_MEMBER__INIT;
        member.user = (char *)(uintptr_t)users[(rule - RULES) / ROLES];
        member.role = (char *)(uintptr_t)roles[(rule - RULES) % ROLES];
        return access_send_item(c, ACCESS_MEMBERS, &member.base, s->members[rule - RULES]);
    }
    return what < 2               ? access_send_config(c, keys[what], values[what][s->settings[what]])
           : what < FIRST_CHANGES ? access_send_user(c, users[what - 2], s->passwords[what - 2])
                                  : access_send_item(c, ACCESS_ACLS, &run.rules[rule].base, s->rules[rule]);
}

static void change(unsigned what)
{
    struct state *s = &run.states[++run.now];
    int rv = -1;

    *s = s[-1];
    if (what < 2) {
        s->settings[what] = draw(2) == 0 ? 1 + what : draw(3);
        s->has_authorization |= what == 1;
    } else if (what < FIRST_CHANGES) {
        s->passwords[what - 2] = draw(ACCESS_PASSWORDS + 1);
    } else if (what < FIRST_CHANGES + RULES) {
        s->rules[what - FIRST_CHANGES] ^= true;
    } else {
        s->members[what - FIRST_CHANGES - RULES] ^= true;
    }
    for (unsigned attempt = 0; rv != 0; attempt++) {
        unsigned node = 1 + draw(NODES);
        struct door_conn *c = door_connect_admin(&run.door, node == run.victim ? 1 + node % NODES : node);
        uint32_t correlation = send_change(c, s, what);
        bool strikes = run.victim == 0 && draw(6) == 0;
        if (strikes) { /* while the change is under way; it is made again, so that it has a leader that spreads it */
            door_run(&run.door, draw(4));
            end_node(run.victim = 1 + draw(NODES));
        }
        rv = access_wait(c, correlation);
        DEMAND(rv == 0 || (attempt < 5 && (rv < 0 || err_retriable(rv))), "the administrator cannot get in: error %d",
               rv);
        rv = strikes ? -1 : rv;
        door_disconnect(c);
    }
}

static void check_rules(void)
{
    size_t wanted = 0;

    for (unsigned i = 0; i < RULES; i++) {
        wanted += run.states[run.now].rules[i];
    }
    for (unsigned node = 1; node <= NODES; node++) {
        if (node != run.victim) {
            size_t has = service_access_state(node_service(run.door.nodes[node - 1].node))->tables[ACCESS_ACLS].n;
            DEMAND(has == wanted, "node %u has %zu of %zu rules", node, has, wanted);
            run.oldest[node - 1] = run.now;
        }
    }
}

static void check_connections(void)
{
    door_run(&run.door, EXPEL_MS);
    for (unsigned node = 1; node <= NODES; node++) {
        if (node == run.victim) {
            continue;
        }
        for (unsigned user = 0; user < USERS; user++) {
            struct client *c = &run.clients[node - 1][user];
            if (c->password != 0 && c->password != run.states[run.now].passwords[user]) {
                DEMAND(c->conn->ended, "node %u: %s has lost its password, but not its connection", node, users[user]);
                c->password = 0;
                closed++;
            }
        }
    }
}

static void run_seed(uint64_t seed)
{
    memset(&run, 0, sizeof run);
    sim_rng_init(&run.rng, seed);
    door_defaults(&run.door);
    run.door.seed = seed;
    run.door.shards = 1 + seed % 2;
    run.door.io_threads = seed % THREADS_EVERY == 0 ? 2 : 0;
    run.door.snapshots = (struct group_snapshot_limits){.min_bytes = 256, .state_percent = 1};
    door_open(&run.door, NODES);
    door_run(&run.door, 2000);
    draw_rules();
    for (unsigned i = 0; i < TOPICS; i++) {
        DEMAND(door_create_topic(&run.door, topics[i], 1, NODES, &run.ids[i]) == 0, "no topic");
    }
    for (unsigned round = 0; round < FIRST_CHANGES + ROUNDS; round++) {
        if (run.door.io_threads > 0) {
            unsigned node = 1 + draw(NODES);
            connect_delegated(run.door.nodes[node - 1].node != NULL ? node : 1 + node % NODES, draw(USERS));
        }
        change(round < FIRST_CHANGES ? round : draw(FIRST_CHANGES + RULES + MEMBERS));
        check_rules();
        if (run.door.io_threads > 0) {
            unsigned topic = draw(TOPICS);
            probe_delegated(topic, draw(2) == 0 ? ACL_READ : ACL_WRITE);
            kafka_socket_close(&run.delegated);
        }
        probe(1 + draw(NODES));
        check_connections();
        for (unsigned i = 0; i < PROBES; i++) {
            probe(1 + draw(NODES));
        }
        if (run.victim != 0 && draw(3) == 0) {
            heal();
        } else if (run.victim == 0 && draw(12) == 0) {
            cut_off(run.victim = 1 + draw(NODES));
            door_run(&run.door, 3000); /* no change is stuck on its way to that node */
        }
    }
    door_close(&run.door);
}

int main(int argc, char **argv)
{
    uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    uint64_t seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : THREADS_EVERY;

    for (uint64_t seed = first; seed < first + seeds; seed++) {
        run_seed(seed);
    }
    printf("%u calls passed, %u were refused, %u connections lost their password, I/O threads judged %u calls\n", passed,
           refused, closed, on_threads);
    /* A single seed may draw rules that refuse nothing. */
    return seeds < THREADS_EVERY || (passed > 0 && refused > 0 && on_threads > 0) ? 0 : 1;
}
