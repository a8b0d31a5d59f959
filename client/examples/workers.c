/* Charges payments at a slow gateway: 64 at a time, and those of one customer (the record's key) in order. Start as many
 * copies as you like.  workers HOST:PORT GROUP TOPIC
 *     cairn group retries GROUP on --order key --from earliest
 *     cc workers.c $(pkg-config --cflags --libs cairn) -o workers */
#include <cairn/cairn.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>

static struct cairn_worker *worker;

/* Stands for the call to the gateway. */
static bool charge(const struct cairn_record *payment)
{
    (void)poll(NULL, 0, 200);
    return printf("%.*s\n", (int)payment->value_size, (const char *)payment->value) > 0 && fflush(stdout) == 0;
}

static void handle(void *arg, struct cairn_job *job)
{
    (void)arg;
    if (charge(&job->record)) {
        cairn_job_accept(job);
    } else {
        cairn_job_suspend(job, "the gateway is down");
    }
}

static void stop(int number)
{
    (void)number;
    cairn_worker_stop(worker); /* NOLINT(bugprone-signal-handler,cert-sig30-c): it is async-signal-safe */
}

int main(int argc, char **argv)
{
    struct cairn_error error = {.text = "usage: workers HOST:PORT GROUP TOPIC"};
    struct cairn_client *client = NULL;

    if (argc != 4 || cairn_client_open(argv[1], NULL, &client, &error) != 0 ||
        cairn_worker_open(client, argv[2], (const char *[]){argv[3]}, 1, NULL, handle, NULL, &worker, &error) != 0) {
        (void)fprintf(stderr, "%s\n", error.text);
        cairn_client_close(client);
        return argc != 4 ? 2 : 1;
    }
    (void)signal(SIGINT, stop);
    (void)signal(SIGTERM, stop);
    while (cairn_worker_run(worker, &error) != 0) {
        (void)fprintf(stderr, "%s\n", error.text);
    }
    (void)signal(SIGINT, SIG_IGN); /* closing frees the worker */
    (void)signal(SIGTERM, SIG_IGN);
    return cairn_worker_close(worker, 30000) != 0 || cairn_client_close(client) != 0;
}
