/* The rule that decides whether a suspected listener is faulty, as a table. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/service/health/listener_rule.h"

#define ROUND_MS 2000
#define ROUNDS_MAX 64

/* Each text has one letter for each round, and its last letter repeats.
 *
 *   suspicion  none (.), probes (p), difference (d), lack (l), address (a)
 *   here       nothing (.), a new client is served (N), an old one is active (o), a handshake or login fails (f)
 *   peers      nothing (.), an old client is active (o), and is sent here (r), a new one is served (n), and is sent
 *              here (R)
 *   verdict    usable (.), faulty (F) */
static const struct row {
    const char *name;
    const char *suspicion, *here, *peers, *verdict;
} rows[] = {
    {"nothing is suspected", ".", "f", "R", "."},
    {"idle cluster, failed probes", "p", ".", ".", "."},
    {"idle cluster, missing listener", "l", ".", ".", "."},
    {"idle cluster, shared address", "a", ".", ".", "."},
    {"a stranger fails in an idle cluster", "d", "f", ".", "."},
    {"a stranger fails beside old clients", "d", "f", "o", "."},
    {"a stranger fails beside new clients", "d", "NfffffNfffffNfffffN", "R", "."},
    {"the firewall admits only clients", "p", "N", "R", "."},
    {"the same, with long-lived clients", "p", "No", "Ro", "."},
    {"the same, and they fall idle", "p", "No.", "Rr", "."},
    {"the same, and new clients need only the peers", "p", "No", "R", "."},
    {"the same, added later", "....p", "No", "Ror", "."},
    {"the same, added when the clients have left", "....p", "N.", "R.", "."},
    {"the same, on a node that leads nothing", "p", ".", "n", "."},
    {"a client needs a moment to arrive", "p", "...N.", "..R.", "."},
    {"a blocked port silences old clients", "......p", "No.", "Ro", "......F"},
    {"a firewall lets only old connections pass", "....p", "No", "RoooooRo", "........F"},
    {"a firewall closes for clients, too", "p", "NN.", "R", "..............F"},
    {"a wrong address after a restart", "p", ".", "ooor.o", ".....F"},
    {"a client is served by chance", "a", "N", "o", "F"},
    {"the repair ends the fault at once", "pppppp.", ".", "R", "..FFFF."},
    {"so does a new client, without leaderships", "p", "......N.", ".Ro", "...FFF."},
    {"but not an old one", "p", ".....o", ".Ro", "...F"},
    {"the fault ends a minute after the last client", "l", ".", "...n.", "...FFFFFFFFFFFFFFFFFFFFFFFFFFFFFF."},
    {"a setting reaches the nodes one by one", "..ll.", "o", "R", "."},
    {"keys are missing", "l", ".", "o", "..F"},
    {"the certificate expires beside old clients", "..l", "No", "o", "....F"},
    {"clients do not verify it", "..l", "N", "R", "."},
    {"clients do not check host names", "d", "N", "R", "."},
    {"they need only the peers", "d", ".", "R", "."},
    {"a new CA that clients trust", "..d", "No", "R", "."},
    {"an incomplete chain", "..d", "No.f", "Ro.R", ".....F"},
    {"the same, after a restart", "d", "..f.", "oor.o", "....F"},
};

static char letter(const char *text, size_t round)
{
    return text[round < strlen(text) ? round : strlen(text) - 1];
}

static void observe(struct listener_evidence *e, const struct row *row, size_t round)
{
    char here = letter(row->here, round);
    char peers = letter(row->peers, round);
    int64_t event_ms = e->now_ms - 1;

    e->suspicion = (enum listener_suspicion)strcspn(".pdla", (char[]){letter(row->suspicion, round), '\0'});
    e->cleared_ms = e->suspicion == SUSPICION_NONE ? e->now_ms : LISTENER_NEVER;
    e->here.arrived_ms = here == 'N' ? event_ms : e->here.arrived_ms;
    e->here.used_ms = here == 'N' || here == 'o' ? event_ms : e->here.used_ms;
    e->failed_ms = here == 'f' ? event_ms : e->failed_ms;
    e->peers.arrived_ms = peers == 'n' || peers == 'R' ? event_ms : e->peers.arrived_ms;
    e->peers.used_ms = peers != '.' ? event_ms : e->peers.used_ms;
    e->referred_ms = peers == 'r' || peers == 'R' ? event_ms : e->referred_ms;
}

static void a_listener_is_faulty_only_if_clients_need_it_and_fail(void **state)
{
    for (const struct row *row = rows; row < rows + sizeof rows / sizeof rows[0]; row++) {
        struct listener_evidence e = {.here = {LISTENER_NEVER, LISTENER_NEVER},
                                      .peers = {LISTENER_NEVER, LISTENER_NEVER},
                                      .referred_ms = LISTENER_NEVER,
                                      .failed_ms = LISTENER_NEVER};
        struct listener_verdict verdict = {0};
        char got[ROUNDS_MAX + 1] = "";
        bool is_right = true;

        for (size_t round = 0; round < ROUNDS_MAX; round++) {
            e.now_ms += ROUND_MS;
            observe(&e, row, round);
            verdict = listener_rule(&e, verdict);
            got[round] = verdict.is_faulty ? 'F' : '.';
            is_right &= got[round] == letter(row->verdict, round);
        }
        if (!is_right) {
            fail_msg("%s: %s", row->name, got);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_listener_is_faulty_only_if_clients_need_it_and_fail)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
