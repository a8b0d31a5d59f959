/* A payment service as the manual describes it, for worker_faults.py. Each charge is a line on standard output, and
 * each error of the worker one on standard error. The payments "large", "hang", "forget" and "crash" misbehave, and
 * all calls wait while the file "hold" exists.
 *     worker_service HOST:PORT USER PASSWORD [OPTION VALUE]... */
#include <cairn/cairn.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define GATEWAY_MS 50
#define CRASHED 70 /* an exit status, because abort() would leave core files */

static struct cairn_worker *worker;

static bool is(const struct cairn_record *payment, const char *value)
{
    return payment->value_size == strlen(value) && memcmp(payment->value, value, payment->value_size) == 0;
}

static void charge(void *arg, struct cairn_job *job)
{
    static const char large[5000];
    const struct cairn_record *payment = &job->record;
    struct cairn_header id = {.key = "id", .value = payment->value, .value_size = payment->value_size};
    struct cairn_message receipt = {.topic = "receipts",
                                    .partition = CAIRN_PARTITION_ANY,
                                    .key = payment->key,
                                    .key_size = payment->key_size,
                                    .value = is(payment, "large") ? large : payment->value,
                                    .value_size = is(payment, "large") ? sizeof large : payment->value_size,
                                    .headers = &id,
                                    .header_count = 1};

    (void)arg;
    if (printf("%.*s\n", (int)payment->value_size, (const char *)payment->value) < 0) {
        abort();
    }
    if (access("hold", F_OK) == 0 && puts("held") >= 0) {
        while (access("hold", F_OK) == 0) {
            (void)poll(NULL, 0, 10);
        }
    }
    if (is(payment, "crash")) {
        _Exit(CRASHED);
    }
    if (is(payment, "forget") && job->attempt == 1) {
        return;
    }
    (void)poll(NULL, 0, is(payment, "hang") && job->attempt == 1 ? -1 : GATEWAY_MS);
    (void)cairn_job_send(job, &receipt);
    cairn_job_accept(job);
}

static void stop(int number)
{
    (void)number;
    cairn_worker_stop(worker); /* NOLINT(bugprone-signal-handler,cert-sig30-c): it is async-signal-safe */
}

int main(int argc, char **argv)
{
    const char *topic = "payments";
    struct cairn_client *client;
    struct cairn_error error;

    if (argc < 4 || setvbuf(stdout, NULL, _IOLBF, 0) != 0) {
        return 2;
    }
    struct cairn_options *login = cairn_options_new();
    struct cairn_options *options = cairn_options_new();
    if (argv[2][0] != '\0') {
        (void)cairn_options_set(login, "user", argv[2]);
        (void)cairn_options_set(login, "password", argv[3]);
    }
    for (int i = 4; i + 1 < argc; i += 2) {
        (void)cairn_options_set(options, argv[i], argv[i + 1]);
    }
    bool is_open = cairn_client_open(argv[1], login, &client, &error) == 0 &&
                   cairn_worker_open(client, "paying", &topic, 1, options, charge, NULL, &worker, &error) == 0;
    cairn_options_free(login);
    cairn_options_free(options);
    if (!is_open) {
        (void)fprintf(stderr, "%s\n", error.text);
        return 1;
    }
    (void)signal(SIGTERM, stop);
    while (cairn_worker_run(worker, &error) != 0) {
        (void)fprintf(stderr, "run: %s\n", error.text);
    }
    (void)signal(SIGTERM, SIG_IGN);
    return cairn_worker_close(worker, 30000) != 0 || cairn_client_close(client) != 0;
}
