/* The producer of "cairn produce": it counts what becomes of the records, and reports that at the end. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands/produce.h"
#include "client/cli/output/private_file.h"
#include "client/src/producer_replay.h"

#define STOP_FLUSH_MS 1000 /* after a signal: time for the answers that are under way */
#define STOP_GRACE_MS 1500 /* after a signal: then the process ends, whatever it does */

static void log_delivery(struct produce *p, const struct cairn_delivery *d)
{
    long long now_ms = wall_clock_ms();

    for (size_t i = 0; i < d->count; i++) {
        struct produce_tag *tag = d->tags[i];

        if (d->code == CAIRN_OK) {
            fprintf(p->ack_log, "%d %lld %lld %.*s\n", d->partition,
                    d->base_offset < 0 ? -1ll : (long long)d->base_offset + (long long)i, now_ms,
                    tag != NULL ? (int)tag->size : 0, tag != NULL ? tag->key : "");
        }
        free(tag);
    }
}

static void on_delivery(void *arg, const struct cairn_delivery *d)
{
    struct produce *p = arg;

    if (p->ack_log != NULL) {
        log_delivery(p, d);
    }
    if (d->code == CAIRN_OK) {
        p->acknowledged += d->count;
        return;
    }
    if (d->code != CAIRN_ERR_UNKNOWN_OUTCOME) {
        p->failed += d->count;
    }
    if (d->code == CAIRN_ERR_AUTHENTICATION) {
        p->is_refused = true;
    }
    fprintf(stderr, "%scairn: %s partition %d: %zu record%s %s: %s\n", p->progress.drawn_ns != 0 ? "\r\033[K" : "",
            d->topic, d->partition, d->count, d->count == 1 ? "" : "s",
            d->code == CAIRN_ERR_UNKNOWN_OUTCOME ? "with unknown outcome" : "certainly not written", d->text);
}

static void summary(struct produce *p)
{
    double seconds = (double)(clock_ns() - p->begin_ns) / 1e9;
    uint64_t unknown = p->records - p->acknowledged - p->failed; /* also those that are still pending */
    char rate[HUMAN_SIZE];
    char bytes[HUMAN_SIZE];

    if (p->cli->json) {
        printf("{\"sent\": %llu, \"acknowledged\": %llu, \"unknown\": %llu, \"failed\": %llu, \"bytes\": %llu, "
               "\"seconds\": %.3f}\n",
               (unsigned long long)p->records, (unsigned long long)p->acknowledged, (unsigned long long)unknown,
               (unsigned long long)p->failed, (unsigned long long)p->bytes, seconds);
        return;
    }
    fprintf(stderr, "%llu of %llu records acknowledged in %.2f s (%s records/s, %s/s)",
            (unsigned long long)p->acknowledged, (unsigned long long)p->records, seconds,
            human_count((double)p->records / (seconds + 1e-9), rate),
            human_bytes((double)p->bytes / (seconds + 1e-9), bytes));
    if (unknown > 0) {
        fprintf(stderr, "; %llu with unknown outcome", (unsigned long long)unknown);
    }
    if (p->failed > 0) {
        fprintf(stderr, "; %llu certainly not written", (unsigned long long)p->failed);
    }
    fprintf(stderr, "\n");
}

/* In a signal handler. */
static void tell_stop(void *arg)
{
    struct produce *p = arg;

    if (p->records == 0) {
        stop_text(" before anything was sent");
        return;
    }
    stop_text(" after line ");
    stop_number(p->line_taken);
    stop_text(" of ");
    stop_text(p->name);
    stop_text(": ");
    stop_number(p->acknowledged);
    stop_text(" of ");
    stop_number(p->records);
    stop_text(" records acknowledged");
}

bool produce_has_keys(const struct produce *p)
{
    return p->args->delimiter != NULL || p->args->fixed_key != NULL || p->json;
}

static void choose_partitioner(struct produce *p, struct cairn_options *options)
{
    const struct produce_args *a = p->args;

    if (!produce_has_keys(p) || a->replay || a->partition != NULL || a->keep_partitions ||
        cli_option_given(&a->options, "partitioner") != NULL) {
        return;
    }
    partition_choice_open(&p->choice, p->cli, a->topic);
    if (p->choice.hash != NULL) {
        (void)cairn_options_set(options, "partitioner", p->choice.hash);
    }
}

int produce_open(struct produce *p, const struct command *command)
{
    struct cairn_options *options = cairn_options_new();
    int rv;

    cli_producer_options(p->cli, options);
    rv = cli_options(command, &p->args->options, options);
    if (rv == EXIT_OK && p->args->compression != NULL) {
        (void)cairn_options_set(options, "compression", p->args->compression);
    }
    if (rv == EXIT_OK && p->delivery_timeout_ms > 0) {
        cli_option_set(options, "delivery_timeout_ms", p->delivery_timeout_ms);
    }
    if (rv == EXIT_OK && p->args->ack_log != NULL) {
        p->ack_log = private_file_replace(p->args->ack_log);
        if (p->ack_log == NULL) {
            rv = cli_usage(command, "--ack-log %s: %s", p->args->ack_log, strerror(errno));
        }
    }
    rv = rv == EXIT_OK ? cli_open_in_rack(p->cli, &p->args->options) : rv;
    if (rv == EXIT_OK) {
        choose_partitioner(p, options);
    }
    if (rv == EXIT_OK && cairn_producer_open(p->cli->client, options, &p->producer, &p->error) != 0) {
        rv = cli_fail(&p->error);
    }
    if (rv == EXIT_OK) {
        producer_keep_zero_timestamps(p->producer);
        cairn_producer_on_delivery(p->producer, on_delivery, p);
        cli_on_stop(STOP_GRACE_MS, tell_stop, p);
    }
    cairn_options_free(options);
    return rv;
}

int produce_end(struct produce *p, bool ok)
{
    uint32_t wait_ms = p->delivery_timeout_ms > 0 ? p->delivery_timeout_ms + 5000 : 40000;
    int rv = ok ? EXIT_OK : EXIT_FAILED;

    while (cairn_producer_flush(p->producer, 50, NULL) == CAIRN_ERR_TIMEOUT && wait_ms > 50) {
        progress_draw(&p->progress, p->bytes, p->records, p->acknowledged);
        wait_ms -= 50;
        if (cli_interrupted(p->cli) && wait_ms > STOP_FLUSH_MS) {
            wait_ms = STOP_FLUSH_MS;
        }
    }
    cairn_producer_close(p->producer, 0);
    progress_end(&p->progress);
    if (!ok && !cli_interrupted(p->cli)) {
        fprintf(stderr, "cairn: %s\n", p->refusal[0] != '\0' ? p->refusal : p->error.text);
        rv = p->error.code == CAIRN_ERR_LEADER_NOT_READY ? EXIT_UNREACHABLE : EXIT_FAILED;
    }
    if (!p->replay->holds) { /* mirror replay prints its own */
        summary(p);
    }
    if (p->ack_log != NULL && fclose(p->ack_log) != 0) {
        fprintf(stderr, "cairn: write %s: %s\n", p->args->ack_log, strerror(errno));
        rv = EXIT_FAILED;
    }
    return p->acknowledged == p->records ? rv : EXIT_FAILED;
}
