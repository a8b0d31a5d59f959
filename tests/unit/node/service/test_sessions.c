/* The console's sessions on three simulated nodes, which die, lose their peers, lag, and come back from snapshots.
 *
 * The oracle is a model of each session. A node that has its peers accepts exactly those sessions whose opening was
 * answered, and whose logout or the deletion of whose user was not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/fsm/access/session_table.h"
#include "node/fsm/cluster_features.h"
#include "node/service/access/service_session.h"
#include "node/service/service_guard.h"
#include "tests/sim/world/rng.h"
#include "tests/unit/node/fixture/access_calls.h"

#define NODES 3
#define SEEDS 3
#define ROUNDS 60

struct session {
    char token[SERVICE_SESSION_TOKEN_SIZE];
    const char *user;
    unsigned only_node; /* of a local session; 0: it is shared */
    enum {
        LIVE,
        CLOSING, /* on the node that is cut off */
        ENDED
    } state;
};

struct session_call {
    struct service_session request;
    struct service_identity who;
    struct service_context ctx;
    const char *token;
    struct service *service;
    bool is_done;
};

static const char *const users[] = {"ann", "bob"}; /* ann has a password, and bob a token */
static struct door d;
static struct sim_rng rng;
static struct session sessions[ROUNDS];
static unsigned n_sessions;
static unsigned victim; /* the node that is down or cut off; 0: none */

static unsigned draw(unsigned below)
{
    return (unsigned)sim_rng_range(&rng, 0, below - 1);
}

static void call_done(struct service_session *request)
{
    container_of(request, struct session_call, request)->is_done = true;
}

static bool is_done(void *call)
{
    return ((struct session_call *)call)->is_done;
}

static void call_init(struct session_call *c, unsigned node, const char *token)
{
    *c = (struct session_call){
        .request.done = call_done, .token = token, .service = node_service(d.nodes[node - 1].node)};
    service_identity_init(&c->who);
    c->ctx = (struct service_context){
        .who = &c->who, .call = &service_call_console, .listener = "http", .client = "", .address = "127.0.0.1:1"};
}

static void begin_open(struct env *env, void *data)
{
    struct session_call *c = data;
    service_session_open(c->service, &c->ctx, "test", &c->request);
}

static void begin_resume(struct env *env, void *data)
{
    struct session_call *c = data;
    service_session_resume(c->service, &c->ctx, &c->who, c->token, &c->request);
}

static void begin_close(struct env *env, void *data)
{
    struct session_call *c = data;
    service_session_close(c->service, c->token, &c->request);
}

static int call_run(struct session_call *c, unsigned node, void (*begin)(struct env *env, void *data))
{
    (void)sim_node_call(d.nodes[node - 1].machine, begin, c);
    assert_true(is_done(c) || door_until(&d, is_done, c, 10000));
    return c->request.error;
}

static struct session *open_session(unsigned node, const char *user)
{
    struct session *session = &sessions[n_sessions++];
    const char *role = "crew";
    struct scram_verifier verifier;
    struct session_call c;

    call_init(&c, node, NULL);
    assert_true(service_identity_set(&c.who, user == users[0] ? SERVICE_PROOF_PLAIN : SERVICE_PROOF_OAUTHBEARER, user));
    if (user == users[0]) {
        assert_true(guard_verifier(c.service, user, SCRAM_SHA_256, &verifier));
        c.who.hash = SCRAM_SHA_256;
        memcpy(c.who.mark, verifier.stored_key, sizeof c.who.mark);
    } else {
        assert_int_equal(role_list_new(&role, 1, &c.who.roles), 0);
    }
    assert_int_equal(call_run(&c, node, begin_open), 0);
    service_identity_release(&c.who);
    *session = (struct session){.user = user, .only_node = c.request.text != NULL ? node : 0};
    memcpy(session->token, c.request.token, sizeof session->token);
    return session;
}

static bool accepts(unsigned node, const struct session *session)
{
    struct session_call c;

    call_init(&c, node, session->token);
    if (call_run(&c, node, begin_resume) == 0) {
        assert_string_equal(c.who.principal, session->user);
        assert_int_equal(role_list_has(c.who.roles, "crew"), session->user == users[1]);
    }
    service_identity_release(&c.who);
    return c.request.error == 0;
}

static void log_out(unsigned node, struct session *session)
{
    struct session_call c;

    call_init(&c, node, session->token);
    assert_int_equal(call_run(&c, node, begin_close), 0);
    assert_int_equal(c.request.text != NULL, node == victim && session->only_node == 0);
    assert_false(accepts(node, session));
    session->state = c.request.text != NULL ? CLOSING : ENDED;
}

/* ann comes back with the same verifier, as from a backup. */
static void delete_user(unsigned node, const char *user)
{
    Cairn__Native__AlterAccessRequest m = CAIRN__NATIVE__ALTER_ACCESS_REQUEST__INIT;
    AccessItems remove = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    Credential credentials[2] = {CAIRN__NATIVE__CREDENTIAL__INIT, CAIRN__NATIVE__CREDENTIAL__INIT};
    Admin admin = CAIRN__NATIVE__ADMIN__INIT;
    struct door_conn *c = door_connect_admin(&d, node);

    credentials[0].user = credentials[1].user = admin.user = (char *)(uintptr_t)user;
    credentials[0].mechanism = SCRAM_SHA_256;
    credentials[1].mechanism = SCRAM_SHA_512;
    remove.credentials = (Credential *[]){&credentials[0], &credentials[1]};
    remove.n_credentials = 2;
    remove.admins = (Admin *[]){&admin};
    remove.n_admins = 1;
    m.remove = &remove;
    assert_int_equal(access_call(c, CALL_ALTER_ACCESS, &m.base), 0);
    assert_int_equal(access_wait(c, access_send_user(c, users[0], 1)), 0);
    door_disconnect(c);
    for (unsigned i = 0; i < n_sessions; i++) {
        bool ends = sessions[i].only_node == 0 ? sessions[i].user == user : sessions[i].user == users[1];
        sessions[i].state = ends ? ENDED : sessions[i].state;
    }
}

static void strike(unsigned node)
{
    victim = node;
    if (draw(2) == 0) {
        sim_net_partition(d.world, UINT64_C(1) << (node - 1));
    } else {
        sim_node_kill(d.nodes[node - 1].machine, SIM_END_POWER);
        for (unsigned i = 0; i < n_sessions; i++) {
            sessions[i].state = sessions[i].only_node == node ? ENDED : sessions[i].state;
        }
    }
    door_run(&d, 4000);
}

static void heal(void)
{
    if (d.nodes[victim - 1].node == NULL) {
        door_start(&d, victim);
    }
    sim_net_heal(d.world);
    door_run(&d, 15000);
    victim = 0;
    for (unsigned i = 0; i < n_sessions; i++) {
        sessions[i].state = sessions[i].state == CLOSING ? ENDED : sessions[i].state;
    }
}

/* The newest first, before the nodes have had time to catch up. */
static void check_model(void)
{
    for (unsigned i = n_sessions; i-- > 0;) {
        const struct session *s = &sessions[i];
        bool may_end_early = s->only_node != 0 && s->user == users[1]; /* at any change of access */

        for (unsigned node = 1; node <= NODES; node++) {
            bool is_valid = s->state != ENDED && (s->only_node == 0 || s->only_node == node);
            if (node != victim && !(is_valid && may_end_early) && accepts(node, s) != is_valid) {
                fail_msg("seed %llu: node %u %s session %u", (unsigned long long)d.seed, node,
                         is_valid ? "refuses" : "accepts", i);
            }
        }
    }
}

static void play_round(void)
{
    unsigned node = 1 + draw(NODES);
    struct session *some = n_sessions > 0 ? &sessions[draw(n_sessions)] : NULL;
    unsigned action = draw(10);

    if (action < 2) {
        victim != 0 ? heal() : strike(node);
    } else if (d.nodes[node - 1].node == NULL) {
        return;
    } else if (action < 6) {
        const struct session *opened = open_session(node, users[draw(2)]);
        assert_int_equal(opened->only_node, node == victim ? node : 0);
        assert_true(accepts(node, opened));
    } else if (action == 6 && node != victim) {
        delete_user(node, users[draw(2)]);
    } else if (some != NULL && some->state == LIVE && some->only_node == 0 && accepts(node, some)) {
        log_out(node, some);
    }
}

static void start_cluster(uint64_t seed)
{
    n_sessions = victim = 0;
    sim_rng_init(&rng, seed);
    door_defaults(&d);
    d.seed = seed;
    d.snapshots = (struct group_snapshot_limits){.min_bytes = 256, .state_percent = 1};
    door_open(&d, NODES);
    door_run(&d, 2000);
    delete_user(1, users[0]);
}

static void sessions_follow_the_model(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        start_cluster(seed);
        for (unsigned round = 0; round < ROUNDS; round++) {
            play_round();
            check_model();
        }
        door_close(&d);
    }
}

static void a_session_expires_on_every_node(void **state)
{
    start_cluster(1);
    const struct session *session = open_session(1, users[0]);
    for (int64_t late_ms = -60000; late_ms <= 60000; late_ms += 120000) {
        for (unsigned i = 0; i < NODES; i++) {
            sim_node_set_clock(d.nodes[i].machine, (int64_t)SERVICE_SESSION_MS + late_ms, 0);
        }
        door_run(&d, 15000);
        for (unsigned node = 1; node <= NODES; node++) {
            assert_int_equal(accepts(node, session), late_ms < 0);
        }
    }
    door_close(&d);
}

/* Returns how many of the first sessions have been replaced. */
static uint32_t fill_table(uint32_t count, uint32_t n_users, size_t role_size)
{
    static char role[ROLE_LIST_MAX_BYTES];
    ConsoleSession session = CAIRN__COMMAND__CONSOLE_SESSION__INIT;
    uint32_t digest[SESSION_DIGEST_SIZE / sizeof(uint32_t)] = {0};
    struct session_table table = {0};
    uint32_t replaced = 0;
    char user[16];

    memset(role, 'r', role_size);
    role[role_size] = '\0';
    session.digest = (ProtobufCBinaryData){sizeof digest, (uint8_t *)digest};
    session.user = user;
    session.expires_ms = 1;
    session.roles = (char *[]){role};
    session.n_roles = 1;
    for (digest[0] = 0; digest[0] < count; digest[0]++) {
        (void)snprintf(user, sizeof user, "%u", digest[0] % n_users);
        assert_int_equal(session_table_add(&table, &session, 0), 0);
    }
    assert_true(table.size_bytes <= SESSIONS_MAX_BYTES);
    for (digest[0] = 0; digest[0] < count; digest[0]++) {
        if (session_table_find(&table, session.digest.data) == NULL) {
            assert_int_equal(digest[0], replaced++);
        }
    }
    session_table_close(&table);
    return replaced;
}

static void a_full_table_replaces_the_oldest_sessions(void **state)
{
    assert_int_equal(fill_table(SESSIONS_USER_MAX_COUNT + 3, 1, 1), 3);
    assert_int_equal(fill_table(SESSIONS_MAX_COUNT + 3, SESSIONS_MAX_COUNT, 1), 3);
    assert_in_range(fill_table(1100, 1100, ROLE_LIST_MAX_BYTES - 1), 76, 80);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sessions_follow_the_model),
        cmocka_unit_test(a_session_expires_on_every_node),
        cmocka_unit_test(a_full_table_replaces_the_oldest_sessions),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
