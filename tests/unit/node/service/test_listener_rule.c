/* The rule that decides whether a suspected listener is faulty, as a table. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/service/health/listener_rule.h"

#define ROUND_MS 2000
#define ROUNDS_MAX 2000

/* Each text has one letter for each round, or for as many as the number after it says. Its last letter repeats.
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
    {"the same, and later a new one needs only the peers", "p", "N.", "R.20Ro", "."},
    {"the same, and it refreshes its metadata", "p", "N.", "R.20Rro149ro149ro149ro149ro149ro", "."},
    {"the same, and such clients come often", "p", "N.", "R.20R.4R.4R.4R.4R.4R.4R100.", "."},
    {"the same, and new clients need only the peers", "p", "No", "R", "."},
    {"the same, added later", "....p", "No", "Ror", "."},
    {"the same, added when the clients have left", "....p", "N.", "R.", "."},
    {"the same, on a node that leads nothing", "p", ".", "n", "."},
    {"a client needs a moment to arrive", "p", "...N.", "..R.", "."},
    {"a blocked port silences old clients", "......p", "No.", "Ro", "......F"},
    {"a firewall lets only old connections pass", "....p", "No", "RoooooRo", "........F"},
    {"a firewall closes for clients, too", "p", "NN.", "R", ".163F"},
    {"the same, and librdkafka keeps asking", "p", "N.", "R.20Rr", ".29F"},
    {"the same, and Java does", "p", "N.", "R.20Ro4ro9ro14ro14ro", ".68F"},
    {"the same, until a client is served", "p", "N.39N.", "R.20Rr12o30Ro", ".29F11."},
    {"a wrong address after a restart", "p", ".", "ooor.o", ".....F"},
    {"a client is served by chance", "a", "N", "o", "F"},
    {"the repair ends the fault at once", "pppppp.", ".", "R", "..FFFF."},
    {"so does a new client, without leaderships", "p", "......N.", ".Ro", "...FFF."},
    {"but not an old one", "p", ".....o", ".Ro", "...F"},
    {"the fault ends an hour after the last client", "l", ".", "...n.", "...F1800."},
    {"a use before the suspicion counts for a minute", ".31l", ".", "n.", "."},
    {"a job runs every two minutes", "p", ".", ".Rrr.57n.59n.59n.", "...F1978."},
    {"the port is repaired between two jobs", "p50.", ".", ".Rrr.", "...F47."},
    {"a client is served between two jobs", "p", ".50N.", ".Rrr.", "...F47."},
    {"a setting reaches the nodes one by one", "..ll.", "o", "R", "."},
    {"keys are missing", "l", ".", "o", "..F"},
    {"the certificate expires beside old clients", "..l", "No", "o", "....F"},
    {"clients do not verify it", "..l", "N", "R", "."},
    {"clients do not check host names", "d", "N", "R", "."},
    {"they need only the peers", "d", ".", "R", "."},
    {"a new CA that clients trust", "..d", "No", "R", "."},
    {"some clients mind the CA, and the others leave", "d", "No9f", "Rr", ".25F"},
    {"a stranger fails, and no client keeps asking", "d", "No9f", "Ro30ro", "."},
    {"an incomplete chain", "..d", "No.f", "Ro.R", ".....F"},
    {"the same, after a restart", "d", "..f.", "oor.o", "....F"},
};

static char letter(const char *text, size_t round)
{
    for (;;) {
        char *next;
        size_t count = strtoul(text + 1, &next, 10);

        count += count == 0;
        if (round < count || *next == '\0') {
            return *text;
        }
        round -= count;
        text = next;
    }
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

        for (size_t round = 0; round < ROUNDS_MAX; round++) {
            e.now_ms += ROUND_MS;
            observe(&e, row, round);
            verdict = listener_rule(&e, verdict);
            if (verdict.is_faulty != (letter(row->verdict, round) == 'F')) {
                fail_msg("%s: the verdict of round %zu is wrong", row->name, round);
            }
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_listener_is_faulty_only_if_clients_need_it_and_fail)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
