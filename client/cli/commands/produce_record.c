/* Makes a record of each line of "cairn produce", and gives it to the producer. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands/produce.h"
#include "client/cli/records/coded.h"

#define LOOK_EVERY 1024 /* how many records are sent before signals and progress are checked */

static struct produce_tag *tag_new(const struct cairn_message *m)
{
    struct produce_tag *tag = malloc(sizeof *tag + m->key_size);

    if (tag != NULL) {
        tag->size = m->key_size;
        if (m->key_size > 0) {
            memcpy(tag->key, m->key, m->key_size);
        }
    }
    return tag;
}

bool produce_refuse(struct produce *p, const char *why)
{
    p->error.code = CAIRN_ERR_INVALID_RECORD;
    snprintf(p->refusal, sizeof p->refusal, "%.150s, line %llu: %.330s", p->name, (unsigned long long)p->line, why);
    return false;
}

/* Splits @line at the key delimiter. */
static bool line_split(struct produce *p, const char *line, size_t size, struct cairn_message *m)
{
    const char *at = p->delimiter_size > 0 ? memmem(line, size, p->delimiter, p->delimiter_size) : NULL;

    m->value = line;
    m->value_size = size;
    if (at != NULL) {
        m->key = line;
        m->key_size = (size_t)(at - line);
        m->value = at + p->delimiter_size;
        m->value_size = size - m->key_size - p->delimiter_size;
    } else if (p->delimiter_size > 0 && !p->args->key_optional) {
        return produce_refuse(
            p, "the key delimiter is missing (--key-optional: then the record has no key, or that of -k)");
    }
    return true;
}

static int producer_send(struct produce *p, const struct cairn_message *m)
{
    if (p->args->deliver_after != NULL) {
        return cairn_producer_schedule(p->producer, m, wall_clock_ms() + p->due_ms, &p->error);
    }
    if (p->args->deliver_at != NULL) {
        return cairn_producer_schedule(p->producer, m, p->due_ms, &p->error);
    }
    return cairn_producer_send(p->producer, m, &p->error);
}

/* Returns false if the producer does not accept the record. @origin: see partition_choice_apply(). */
static bool message_send(struct produce *p, const struct record_read *origin, struct cairn_message *m)
{
    char why[CODED_WHY_SIZE];

    if (p->is_refused) {
        return produce_refuse(p, "the cluster refuses the login, so the rest of the input was not sent");
    }
    if (m->key == NULL && p->args->fixed_key != NULL) {
        m->key = p->args->fixed_key;
        m->key_size = strlen(p->args->fixed_key);
        origin = NULL;
    }
    if (p->coded != NULL && ((m->key != NULL && !coded_allows(p->coded, CODED_KEY, m->topic)) ||
                             (m->value != NULL && !coded_allows(p->coded, CODED_VALUE, m->topic)))) {
        return produce_refuse(p, "the record was not encoded");
    }
    if (p->coded != NULL && (!coded_write(p->coded, CODED_KEY, &m->key, &m->key_size, why) ||
                             !coded_write(p->coded, CODED_VALUE, &m->value, &m->value_size, why))) {
        return produce_refuse(p, why);
    }
    /* A key that was encoded anew may have other bytes than in the source. */
    const char *obstacle = partition_choice_apply(&p->choice, p->args->key_schema == NULL ? origin : NULL, m);
    if (obstacle != NULL) {
        return produce_refuse(p, obstacle);
    }
    if (p->args->headers.count > 0) {
        for (size_t i = 0; i < m->header_count; i++) {
            p->headers[p->args->headers.count + i] = m->headers[i];
        }
        m->headers = p->headers;
        m->header_count += p->args->headers.count;
    }
    m->tag = p->ack_log != NULL ? tag_new(m) : NULL;
    while (producer_send(p, m) != 0) {
        if (p->error.code != CAIRN_ERR_BUFFER_FULL || cli_interrupted(p->cli)) {
            free(m->tag);
            memcpy(why, p->error.text, sizeof p->error.text);
            snprintf(p->error.text, sizeof p->error.text, "%.80s, line %llu: %.150s", p->name,
                     (unsigned long long)p->line, why);
            return false;
        }
    }
    p->records++;
    if (p->records % LOOK_EVERY == 0) {
        progress_draw(&p->progress, p->bytes, p->records, p->acknowledged);
    }
    return true;
}

static bool json_send(struct produce *p, const char *line, size_t size, const struct record_read *record,
                      struct cairn_message *m)
{
    if (p->args->keep_partitions && record->partition < 0) {
        return produce_refuse(p, "--keep-partitions needs a \"partition\" in each record");
    }
    if (p->args->keep_partitions) {
        m->partition = record->partition;
    }
    if (!p->args->replay) {
        record_origins_warn(&p->origins, record, m);
    } else if (record->topic == NULL || record->partition < 0) {
        return produce_refuse(p, "a replay needs a \"topic\" and a \"partition\" in each record");
    } else if (!p->compared && replay_takes(p->replay, record, m)) {
        p->compare_status = replay_add(p->replay, p->line, line, size, record, m);
        return p->compare_status == EXIT_OK || produce_refuse(p, "the record could not be compared with its topic");
    } else {
        m->topic = record->topic;
        m->partition = record->partition;
    }
    /* 0 means now, except in a record that was read from a topic. */
    bool was_stored = p->args->replay || json_object_get(record->object, "offset") != NULL;
    if (m->timestamp_ms == 0 && (!was_stored || json_object_get(record->object, "timestamp_ms") == NULL)) {
        m->timestamp_ms = wall_clock_ms();
    }
    return message_send(p, record, m);
}

bool produce_record(struct produce *p, const char *line, size_t size)
{
    struct cairn_message m = {.topic = p->args->topic, .partition = p->partition};
    struct record_read record;
    bool ok;

    if (!p->json) {
        m.timestamp_ms = wall_clock_ms();
        return line_split(p, line, size, &m) && message_send(p, NULL, &m);
    }
    if (record_read_json(&record, line, size, &m)) {
        ok = json_send(p, line, size, &record, &m);
    } else {
        char why[sizeof record.error + 64];
        snprintf(why, sizeof why, "%s%s", record.error,
                 p->args->input == NULL ? " (to write each line as a value, add --input text)" : "");
        ok = produce_refuse(p, why);
    }
    record_read_close(&record);
    return ok;
}

static bool compared_send(void *data, uint64_t number, const char *line, size_t size)
{
    struct produce *p = data;

    if (line != NULL) {
        p->line = number;
        return !cli_interrupted(p->cli) && produce_record(p, line, size);
    }
    while (cairn_producer_flush(p->producer, 50, NULL) == CAIRN_ERR_TIMEOUT && !cli_interrupted(p->cli)) {
        progress_draw(&p->progress, p->bytes, p->records, p->acknowledged);
    }
    if (p->acknowledged != p->records) {
        snprintf(p->refusal, sizeof p->refusal, "not all records were acknowledged");
    }
    return p->acknowledged == p->records;
}

bool produce_compared(struct produce *p, bool ok)
{
    ok = ok && !cli_interrupted(p->cli);
    p->compare_status = ok ? replay_compare(p->replay) : p->compare_status;
    if (ok && p->compare_status != EXIT_OK) {
        snprintf(p->refusal, sizeof p->refusal, "the records could not be compared with their topics");
        ok = false;
    }
    if (ok && !p->replay->holds) {
        json_decref(replay_report(p->replay));
    }
    p->compared = true;
    ok = ok && (p->replay->dry_run || replay_write(p->replay, p->producer, compared_send, p));
    if (!ok && (!p->replay->holds || p->records > 0)) { /* mirror replay writes nothing before the comparison */
        fprintf(stderr, "cairn: exported records are written last, and some were not reached: replay them again\n");
    }
    return ok;
}
