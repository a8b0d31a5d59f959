/* Which files are refused, who is accepted by whom, and what names stand for. */
#include <stdio.h>
#include <string.h>

#include "proto/tls/tls_name.h"
#include "tests/unit/proto/base/check.h"
#include "tests/unit/proto/tls/pki.h"

enum { NODES, NEW_NODES, CLIENTS, NODE, NEW_NODE, EXPIRED, BILLING, IMPOSTOR, NOBODY };

static struct tls_pair pairs[NOBODY + 1];
static char both[4096]; /* authorities for nodes */
static char errmsg[ERRMSG_SIZE];

#define CRT(i) pairs[i].certificate

static int setup(void **state)
{
    pairs[NODES] = pki_issue("nodes", NULL, NULL, 100);
    pairs[NEW_NODES] = pki_issue("new nodes", NULL, NULL, 200);
    pairs[CLIENTS] = pki_issue("clients", NULL, NULL, 100);
    pairs[NODE] = pki_issue("cairn-node-1", &pairs[NODES], "n1.example,10.0.0.1,::1", 50);
    pairs[NEW_NODE] = pki_issue("cairn-node-2", &pairs[NEW_NODES], "n2.example", 300);
    pairs[EXPIRED] = pki_issue("cairn-node-1", &pairs[NODES], "n1.example", 0);
    pairs[BILLING] = pki_issue("billing,OU=admins", &pairs[CLIENTS], NULL, 10);
    pairs[IMPOSTOR] = pki_issue("cairn-node-2", &pairs[CLIENTS], "n2.example", 10);
    snprintf(both, sizeof both, "%s%s", CRT(NEW_NODES), CRT(NODES));
    return 0;
}

static int teardown(void **state)
{
    for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
        tls_pair_close(&pairs[i]);
    }
    return 0;
}

static void says(const char *words)
{
    if (strstr(errmsg, words) == NULL) {
        fail_msg("\"%s\" is not in \"%s\"", words, errmsg);
    }
}

static void refused(struct tls_pair own, char *trusted, char *foreign, const char *words)
{
    assert_null(pki_context(TLS_PEER, own, trusted, foreign, errmsg));
    says(words);
}

static void bad_files_are_refused(void **state)
{
    char cut[4096];

    refused(pairs[EXPIRED], both, NULL, "own.crt: the certificate expired on 2023-11-14");
    refused((struct tls_pair){CRT(NODE), pairs[NEW_NODE].key}, both, NULL, "does not fit its key");
    refused((struct tls_pair){CRT(NODE), CRT(NODE)}, both, NULL, "own.key: this is not a complete private key");
    refused(pairs[NEW_NODE], CRT(NODES), NULL, "do not accept it");
    refused(pairs[BILLING], CRT(CLIENTS), NULL, "purpose");
    refused(pairs[NODE], both, CRT(NODES), "share an authority");
    refused(pairs[NODE], both, CRT(NEW_NODE), "share an authority"); /* one below the other */
    snprintf(cut, strlen(both) - 100, "%s", both);
    refused(pairs[NEW_NODE], cut, NULL, "ca.crt: the file is incomplete");
    refused((struct tls_pair){(char[]){""}, pairs[NODE].key}, both, NULL, "own.crt: the file is incomplete");
}

static void a_certificate_ends_with_its_authority(void **state)
{
    struct tls_context *c = pki_context(TLS_PEER, pairs[NEW_NODE], both, CRT(CLIENTS), errmsg);

    assert_int_equal(c->until_ms, PKI_NOW_MS + 200 * PKI_DAY_MS);
    assert_int_equal(c->trusted_until_ms, PKI_NOW_MS + 100 * PKI_DAY_MS);
    assert_true(c->n_trusted == 2 && c->issuer == c->trusted[0] && c->issuer != c->trusted[1]);
    tls_context_free(c);
}

/* One call to node 1, which has just started. */
struct call {
    enum tls_role role;
    char *trusted;
    int caller;
    const char *host;
    int day;
    struct tls_ticket **ticket; /* is used and replaced */
};

/* Returns what the node sees: the name, and whether a ticket counted. Or "refused". */
static const char *call(struct call c)
{
    static char seen[TLS_NAME_SIZE + 16];
    struct tls_context *node = pki_context(c.role, pairs[NODE], c.trusted, NULL, errmsg);
    struct tls_context *caller = pki_context(TLS_CLIENT, pairs[c.caller], both, NULL, errmsg);
    struct tls_session *server = tls_openssl.session_new(node, false, NULL, PKI_NOW_MS + c.day * PKI_DAY_MS);
    struct tls_session *client = tls_openssl.session_new(caller, true, c.host, PKI_NOW_MS + c.day * PKI_DAY_MS);
    int rv;

    tls_context_free(node); /* sessions outlive it */
    if (c.ticket != NULL && *c.ticket != NULL) {
        tls_ticket_use(client, *c.ticket);
        tls_ticket_free(*c.ticket);
    }
    rv = pki_shake(client, server, errmsg);
    snprintf(seen, sizeof seen, "%s%s", rv == 0 ? server->name : "refused", server->resumed ? "ticket" : "");
    if (c.ticket != NULL) {
        *c.ticket = tls_ticket_new(client, caller);
    }
    tls_session_free(server);
    tls_session_free(client);
    tls_context_free(caller);
    return seen;
}

#define CALL(seen, ...) assert_string_equal(call((struct call){.role = __VA_ARGS__}), seen)

static void only_nodes_open_the_port_of_peers(void **state)
{
    CALL("CN=cairn-node-2", TLS_PEER, both, NEW_NODE);
    CALL("refused", TLS_PEER, CRT(NODES), NEW_NODE);
    CALL("refused", TLS_PEER, both, IMPOSTOR);
    CALL("refused", TLS_PEER, both, NOBODY);
}

static void clients_and_nodes_check_each_other(void **state)
{
    CALL("", TLS_SERVER, CRT(CLIENTS), NOBODY, "n1.example");
    CALL("", TLS_SERVER, NULL, NOBODY, "n1.example.");
    CALL("", TLS_SERVER, NULL, BILLING, "::1");
    CALL("CN=billing\\,OU=admins", TLS_SERVER, CRT(CLIENTS), BILLING, "10.0.0.1");
    CALL("refused", TLS_SERVER, CRT(CLIENTS), NEW_NODE);
    CALL("refused", TLS_SERVER, NULL, NOBODY, "10.0.0.2");
    CALL("refused", TLS_SERVER, NULL, NOBODY, "n2.example");
    says("hostname mismatch");
    CALL("refused", TLS_SERVER, NULL, NOBODY, .day = 51);
    says("expired");
}

static bool sends_name(const struct tls_session *client, const char *name)
{
    return memmem(client->out->data, client->out_size, name, strlen(name)) != NULL;
}

static void the_server_name_is_sent_also_if_it_is_not_checked(void **state)
{
    static const char *const hosts[] = {"n2.example", "10.0.0.2"};
    struct tls_source source = {
        .role = TLS_CLIENT, .paths[TLS_TRUSTED] = "ca.crt", .texts[TLS_TRUSTED] = both, .any_host_name = true};
    struct tls_context *node = pki_context(TLS_SERVER, pairs[NODE], NULL, NULL, errmsg);
    struct tls_context *caller = NULL;

    assert_int_equal(tls_openssl.context_new(&tls_openssl, &source, PKI_NOW_MS, &caller, errmsg), 0);
    for (size_t i = 0; i < 2; i++) {
        struct tls_session *server = tls_openssl.session_new(node, false, NULL, PKI_NOW_MS);
        struct tls_session *client = tls_openssl.session_new(caller, true, hosts[i], PKI_NOW_MS);
        assert_int_equal(tls_openssl.handshake(client, errmsg), ERR_BUSY);
        assert_int_equal(sends_name(client, hosts[i]), i == 0);
        assert_int_equal(pki_shake(client, server, errmsg), 0);
        tls_session_free(server);
        tls_session_free(client);
    }
    tls_context_free(caller);
    tls_context_free(node);
}

static void tickets_outlive_a_restart_but_name_nobody(void **state)
{
    struct tls_ticket *anonymous = NULL;
    struct tls_ticket *named = NULL;

    CALL("", TLS_SERVER, NULL, NOBODY, .ticket = &anonymous);
    CALL("ticket", TLS_SERVER, NULL, NOBODY, .ticket = &anonymous);
    CALL("ticket", TLS_SERVER, NULL, NOBODY, .ticket = &anonymous);
    CALL("", TLS_SERVER, CRT(CLIENTS), NOBODY, .ticket = &anonymous); /* a file has changed */
    CALL("CN=cairn-node-2", TLS_SERVER, CRT(CLIENTS), IMPOSTOR, .ticket = &named);
    CALL("refused", TLS_SERVER, CRT(CLIENTS), IMPOSTOR, .day = 11, .ticket = &named);
    tls_ticket_free(anonymous);
    tls_ticket_free(named);
}

static void a_flood_of_tiny_records_ends_the_session(void **state)
{
    struct tls_context *node = pki_context(TLS_PEER, pairs[NODE], both, NULL, errmsg);
    struct tls_session *server = tls_openssl.session_new(node, false, NULL, PKI_NOW_MS);
    struct tls_session *client = tls_openssl.session_new(node, true, NULL, PKI_NOW_MS);
    static uint8_t plain[30000];
    struct iovec bytes;
    struct buf *buf;
    size_t n;

    assert_int_equal(pki_shake(client, server, errmsg), 0);
    for (int i = 0; i < 8000; i++) { /* some of Kafka's clients send the size of a request by itself */
        assert_int_equal(tls_openssl.write(client, plain, i < 4000 ? 4 : 1), 0);
    }
    buf = tls_take(client, &bytes);
    server->in = bytes.iov_base;
    server->in_size = bytes.iov_len;
    assert_int_equal(tls_openssl.read(server, plain, sizeof plain, &n, errmsg), ERR_TLS);
    assert_in_range(n, 16000, 19000);
    says("too many records");
    buf_release(buf);
    tls_session_free(client);
    tls_session_free(server);
    tls_context_free(node);
}

static void rules_compare_whole_parts(void **state)
{
    static const char rules[] = "OU=admins, O=Acme Ltd => admin-{CN}; o = Acme Ltd=>{cn:lower}@{OU}; C=DE => {DN}";
    static const char *const cases[][2] = {
        {"CN=Ann,OU=admins,O=Acme Ltd", "admin-Ann"},
        {"CN=Ann+OU=admins,OU=x,O=Acme Ltd", "admin-Ann"},
        {"CN=Bob,OU=admins2,O=Acme Ltd", "bob@admins2"},
        {"CN=Eve\\,OU=admins,OU=x,O=Acme Ltd", "eve\\,ou=admins@x"},
        {"CN=Eve,OU=admins\\ ,O=Acme Ltd", "eve@admins\\ "},
        {"CN=a,C=DE", "CN=a,C=DE"},
        {"CN=Eve,CN=Ann,OU=admins,O=Acme Ltd", NULL},
        {"CN=Eve,OU=admins,O=Acme Ltd 2", NULL},
        {"CN=too long for the buffer of this test,C=DE", NULL},
        {"", NULL},
    };
    static const char *const wrong[] = {"", "CN", "=> x", "* =>", "OU => x", "* => {CN", "* => {}", "* => {CN:up}", "* > x"};
    char principal[32];

    assert_int_equal(tls_rules_check(rules, errmsg), 0);
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        bool mapped = tls_name_map(rules, cases[i][0], principal, sizeof principal);
        assert_string_equal(mapped ? principal : "none", cases[i][1] != NULL ? cases[i][1] : "none");
    }
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_int_equal(tls_rules_check(wrong[i], errmsg), ERR_INVALID_CONFIG);
    }
    assert_int_equal(tls_name_node("CN=cairn-node-12,O=Acme"), 12);
    assert_int_equal(tls_name_node("CN=cairn-node-012") + tls_name_node("CN=cairn-node-4294967297") +
                         tls_name_node("CN=cairn-node-1.evil") + tls_name_node("O=x\\,CN=cairn-node-1"),
                     0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bad_files_are_refused),
        cmocka_unit_test(a_certificate_ends_with_its_authority),
        cmocka_unit_test(only_nodes_open_the_port_of_peers),
        cmocka_unit_test(clients_and_nodes_check_each_other),
        cmocka_unit_test(the_server_name_is_sent_also_if_it_is_not_checked),
        cmocka_unit_test(tickets_outlive_a_restart_but_name_nobody),
        cmocka_unit_test(a_flood_of_tiny_records_ends_the_session),
        cmocka_unit_test(rules_compare_whole_parts),
    };

    return cmocka_run_group_tests(tests, setup, teardown);
}
