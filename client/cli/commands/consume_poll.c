/* The consumer of "cairn consume": it polls, and prints what comes. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands/consume.h"
#include "client/cli/output/output.h"
#include "client/cli/records/coded.h"
#include "client/cli/records/record_print.h"
#include "proto/schema/schema_id.h"

#define FOLLOW_POLL_MS 200
#define READ_POLL_MS 50   /* with an end: how often to check whether it is reached */
#define READ_WAIT_MS "50" /* and how long a node waits for new records before it answers */

/* The hint comes after the records, where it is seen, unless they never end. A script that runs on a terminal gets
 * stderr mixed in, so there is none with --json or --format. */
static void look_for_schema_id(struct consume *c, const struct cairn_record *record)
{
    struct schema_payload p;

    if (c->has_schema_ids || c->args->schema || c->cli->json || c->args->format != NULL ||
        !(c->terminal || c->cli->terminal_err)) {
        return;
    }
    c->has_schema_ids = coded_payload(*record, false, &p) || (coded_payload(*record, true, &p) && !p.may_be_plain);
    if (c->has_schema_ids && c->args->follow) {
        fputs(SCHEMA_HINT, stderr);
    }
}

bool consume_print(void *data, int32_t partition, struct cairn_record *record)
{
    struct consume *c = data;
    const char *format = c->args->format != NULL ? c->args->format : "%v\\n";
    char *key = c->key_format > KEY_JSON ? malloc(KEY_SHOWN_SIZE(record->key_size)) : NULL;

    if (key != NULL && record->key != NULL && key_format_show(c->key_format, record->key, record->key_size, key)) {
        record->key = key;
        record->key_size = strlen(key);
    } else {
        c->n_unfit += c->key_format > KEY_JSON;
    }
    look_for_schema_id(c, record);
    if (c->cli->json && c->terminal) {
        record_print_json_escaped(c->out.stream, c->topic, partition, record);
    } else if (c->cli->json) {
        record_print_json(c->out.stream, c->topic, partition, record);
    } else {
        record_print(c->out.stream, c->terminal, format, c->topic, partition, record);
    }
    free(key);
    c->records++;
    return record_out_mark(&c->out, partition, record->offset);
}

/* Print the records of one poll. Returns like consume_print(). */
static bool records_print(struct consume *c, struct cairn_records *records)
{
    int32_t partition = cairn_records_partition(records);
    bool ends = c->sources != NULL && !c->args->follow;
    int64_t end = ends ? consume_end_of(c, cairn_records_topic(records), partition) : 0;
    struct cairn_record record;
    bool ok = true;

    c->topic = cairn_records_topic(records);
    while (ok && c->records < c->args->count && cairn_records_next(records, &record)) {
        if (ends && end >= 0 && record.offset >= end) {
            continue; /* it is newer than the end that was found */
        }
        if (c->coded != NULL) {
            coded_read(c->coded, c->topic, partition, &record, (bool[]){c->key_format > KEY_JSON, false});
        }
        ok = consume_print(c, partition, &record);
    }
    if (c->coded != NULL && c->args->follow) {
        coded_report(c->coded, false);
    }
    if (ok && (c->args->follow || c->args->group != NULL)) {
        ok = record_out_flush(&c->out); /* these records must be written before the next commit */
    }
    /* the group continues with the first record that was not written */
    if (!ok && c->args->group != NULL && c->out.count > 0) {
        (void)cairn_consumer_seek(c->consumer, c->topic, partition, c->out.marks[0].offset, NULL);
    }
    return ok;
}

/* No partition has as many records as --from skips. */
static int all_behind_end(const struct consume *c)
{
    fprintf(stderr, "cairn: --from %s is after the end of %s%s: the last offset is %lld\n", c->args->from,
            c->topics.count > 1 ? "all topics" : c->topics.names[0], c->reads > 1 ? ", in each partition" : "",
            (long long)c->highest_end - 1);
    return EXIT_FAILED;
}

/* A group would commit past the batch, and never see it again. */
static bool skips_damage(const struct consume_args *a)
{
    const char *policy = cli_option_given(&a->options, "on_damaged");

    return policy != NULL ? strcmp(policy, "skip") == 0 : a->group == NULL;
}

/* Reports a batch that cannot be read, after which the consumer continues. False: it does not continue, or @rv is
 * another error. */
static bool damage_tell(struct consume *c, int rv)
{
    bool damaged = rv == CAIRN_ERR_CORRUPT || rv == CAIRN_ERR_MALFORMED || rv == CAIRN_ERR_UNSUPPORTED_CODEC;

    if (!damaged || !skips_damage(c->args) || strcmp(c->damage, c->error.text) == 0) {
        return false;
    }
    memcpy(c->damage, c->error.text, sizeof c->damage);
    (void)cli_fail(&c->error);
    c->incomplete = true;
    return true;
}

int consume_loop(struct consume *c)
{
    uint32_t poll_ms = c->args->follow ? FOLLOW_POLL_MS : READ_POLL_MS;
    bool told = false;

    c->quiet_end_ns = c->cli->deadline_ns;
    while (c->records < c->args->count && !cli_interrupted(c->cli) && !output_reader_left() && !c->missing) {
        struct cairn_records *records;

        consume_commit_when_due(c);
        bool done = consume_done(c);
        int rv = cairn_consumer_poll(c->consumer, done ? 0 : poll_ms, &records, &c->error);

        if (rv == CAIRN_ERR_OFFSET_OUT_OF_RANGE) {
            rv = c->args->group != NULL ? consume_group_out_of_range(c) : consume_out_of_range(c);
            if (rv != EXIT_OK) {
                return rv;
            }
            continue;
        }
        if (damage_tell(c, rv)) {
            continue;
        }
        if (rv != 0) {
            return cli_fail(&c->error); /* also for the last records that were printed: they may be damaged */
        }
        if (done) {
            break;
        }
        if (records != NULL) {
            c->quiet_end_ns = clock_ns() + c->cli->timeout_ms * 1000000ull;
            if (!records_print(c, records)) {
                break;
            }
            continue;
        }
        if (!record_out_flush(&c->out)) {
            break;
        }
        if (!told && clock_ns() > c->quiet_end_ns) {
            if (!c->args->follow) {
                return consume_tell_silent(c);
            }
            told = true;
            if (c->args->group == NULL) {
                (void)consume_tell_silent(c);
            }
        }
    }
    if (c->behind_end > 0 && c->behind_end == c->reads) {
        return all_behind_end(c);
    }
    return c->incomplete || c->missing ? EXIT_FAILED : EXIT_OK;
}

int consume_begin(struct consume *c, const struct command *command, int64_t from)
{
    struct cairn_options *options = cairn_options_new();
    int rv;

    if (!c->args->follow) {
        (void)cairn_options_set(options, "fetch_max_wait_ms", READ_WAIT_MS);
    }
    (void)cairn_options_set(options, "on_damaged", skips_damage(c->args) ? "skip" : "retry");
    if (c->args->uncommitted) {
        (void)cairn_options_set(options, "isolation", "uncommitted");
    }
    rv = cli_options(command, &c->args->options, options);

    if (c->args->group != NULL) {
        (void)cairn_options_set(options, "group_id", c->args->group);
        (void)cairn_options_set(options, "from_offset", from == CAIRN_OFFSET_LATEST ? "latest" : "earliest");
        c->assigned = calloc((size_t)c->partition_count + 1, sizeof *c->assigned);
        rv = c->assigned == NULL ? EXIT_FAILED : rv;
        rv = rv == EXIT_OK ? consume_prepare_group(c, options) : rv;
    }
    if (rv == EXIT_OK && cairn_consumer_open(c->cli->client, options, &c->consumer, &c->error) != 0) {
        rv = cli_fail(&c->error);
    }
    cairn_options_free(options);
    if (rv == EXIT_OK && c->args->group == NULL) {
        return consume_assign(c, from);
    }
    if (rv == EXIT_OK) {
        (void)cairn_client_on_event(c->cli->client, consume_on_event, c);
    }
    if (rv == EXIT_OK && c->commit_interval_ns > 0) {
        cairn_consumer_on_rebalance(c->consumer, consume_on_rebalance, c);
    }
    if (rv == EXIT_OK &&
        cairn_consumer_subscribe(c->consumer, (const char *const *)c->topics.names, c->topics.count, &c->error) != 0) {
        rv = cli_fail(&c->error);
    }
    return rv;
}
