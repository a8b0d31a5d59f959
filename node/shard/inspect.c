#include "node/shard/inspect.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#include "node/fsm/schedule/schedule_record.h"
#include "proto/record/partitioner.h"

void inspect_init(struct inspect *i, struct env *env, struct buf_pool *pool, uint32_t workers)
{
    *i = (struct inspect){.env = env, .pool = pool, .n_workers = MAX(1, MIN(workers, INSPECT_WORKERS_MAX))};
    list_init(&i->waiting);
    codec_scratch_init(&i->scratch, INSPECT_INLINE_MAX_BYTES);
    for (uint32_t k = 0; k < i->n_workers; k++) {
        struct inspect_worker *w = &i->workers[k];
        w->inspect = i;
        list_init(&w->job);
        list_init(&w->looked);
        codec_scratch_init(&w->scratch, CODEC_DECOMPRESSED_MAX);
        codec_scratch_init(&w->output, CODEC_DECOMPRESSED_MAX);
    }
}

void inspect_close(struct inspect *i)
{
    codec_scratch_close(&i->scratch);
    for (uint32_t k = 0; k < i->n_workers; k++) {
        codec_scratch_close(&i->workers[k].scratch);
        codec_scratch_close(&i->workers[k].output);
    }
}

void inspect_turn_ended(struct inspect *i)
{
    i->turn_bytes = 0;
}

void record_faults_add(struct record_faults *faults, int64_t record, const char *text)
{
    if (faults->n >= faults->max) {
        return;
    }
    if ((faults->n & (faults->n - 1)) == 0) { /* the array doubles at each power of two */
        struct record_fault *items = realloc(faults->items, (faults->n * 2 + 1) * sizeof *items);
        if (items == NULL) {
            return;
        }
        faults->items = items;
    }
    faults->items[faults->n].record = (int32_t)record;
    snprintf(faults->items[faults->n].text, sizeof faults->items[0].text, "%s", text);
    faults->n++;
}

/* ---- the topic's rules ------------------------------------------------------------------------------------------- */

static bool may_break_rules(const struct record_rules *rules, const struct record_facts *facts)
{
    return rules->schedule != NULL || (rules->needs_key && facts->keyless >= 0) ||
           (rules->size_max_bytes != 0 && facts->record_size_max > rules->size_max_bytes) ||
           (rules->checks_time && (facts->timestamp_max - rules->now_ms > rules->after_max_ms ||
                                   rules->now_ms - facts->timestamp_min > rules->before_max_ms));
}

static int bad_time(const struct record *record, int64_t off_ms, const char *key, int64_t max_ms, char *text)
{
    snprintf(text, ERRMSG_SIZE,
             "the time of record %lld of the batch is %lld ms %s that of the node; message.timestamp.%s.max.ms is %lld",
             (long long)record->offset, (long long)off_ms, key, key, (long long)max_ms);
    return ERR_INVALID_TIMESTAMP;
}

static int check_record(const struct record_rules *rules, const struct record *record, size_t size, char *text)
{
    int64_t ahead_ms = record->timestamp - rules->now_ms;

    if (rules->schedule != NULL && schedule_record_check(rules->schedule, record, text) != 0) {
        return ERR_INVALID_RECORD;
    }
    if (rules->needs_key && record->key_length < 0) {
        snprintf(text, ERRMSG_SIZE, "the topic is compacted: each record needs a key");
        return ERR_INVALID_RECORD;
    }
    if (rules->size_max_bytes != 0 && size > rules->size_max_bytes) {
        snprintf(text, ERRMSG_SIZE, "a record has %zu bytes after decompression; max.decompressed.message.bytes is %u",
                 size, rules->size_max_bytes);
        return ERR_INVALID_RECORD;
    }
    if (!rules->checks_time || record->timestamp == RECORD_TIMESTAMP_NONE) {
        return 0;
    }
    if (ahead_ms > rules->after_max_ms) {
        return bad_time(record, ahead_ms, "after", rules->after_max_ms, text);
    }
    return -ahead_ms > rules->before_max_ms ? bad_time(record, -ahead_ms, "before", rules->before_max_ms, text) : 0;
}

/* As in Kafka, the batch gets ERR_INVALID_TIMESTAMP if any of its records does. */
static int check_rules(struct inspection *inspection, struct record_iter records)
{
    const uint8_t *begin = records.next;
    char text[ERRMSG_SIZE];
    struct record record;
    int error = 0;

    while (record_iter_next(&records, &record) && (error == 0 || inspection->faults.n < inspection->faults.max)) {
        int rv = check_record(&inspection->rules, &record, (size_t)(records.next - begin), text);
        if (rv != 0) {
            record_faults_add(&inspection->faults, record.offset, text);
        }
        if (rv != 0 && rv != error && error != ERR_INVALID_TIMESTAMP) {
            error = rv;
            snprintf(inspection->text, ERRMSG_SIZE, "%s", text);
        }
        begin = records.next;
    }
    return error;
}

/* Decompressed records do not outlive the inspection. */
static void keep_keys(struct inspection *inspection, const struct record_samples *samples)
{
    inspection->n_keys = samples->n;
    for (uint32_t i = 0; i < samples->n; i++) {
        const struct record_sample *from = &samples->items[i];
        struct sampled_key *to = &inspection->keys[i];
        to->size = from->key_length;
        to->hash = 0;
        if (to->size > 0) {
            to->hash = (uint32_t)XXH3_64bits(from->key, (size_t)to->size);
            memcpy(to->start, from->key, MIN((size_t)to->size, sizeof to->start));
        }
    }
}

static void place_keys(struct key_placement *p, struct record_iter records)
{
    struct record record;

    while (record_iter_next(&records, &record)) {
        if (record.key_length <= 0) {
            continue; /* librdkafka gives an empty key a random partition */
        }
        p->has_keys = true;
        for (uint8_t i = 0; i < (uint8_t)ONCE_PARTITIONERS; i++) {
            uint32_t hash = once_partitioner_hash(i, record.key, (size_t)record.key_length);

            if (hash % p->new_count == p->partition) {
                continue;
            }
            p->unfit_hashes |= 1U << i;
            if (hash % p->old_count != p->partition) {
                p->foreign_hashes |= 1U << i;
            }
        }
    }
}

static void look(struct inspection *inspection, struct codec_scratch *scratch)
{
    struct record_samples samples;
    struct record_iter records;

    inspection->text[0] = '\0';
    inspection->faults.n = 0;
    samples.seed = inspection->seed;
    inspection->error = record_inspect_sampling(inspection->bytes, &inspection->batch, scratch, &inspection->facts,
                                                &samples, inspection->text);
    if (inspection->error != 0) {
        return;
    }
    keep_keys(inspection, &samples);
    records = (struct record_iter){.batch = inspection->batch,
                                   .next = inspection->facts.records,
                                   .end = inspection->facts.records + inspection->facts.size,
                                   .left = inspection->batch.count,
                                   .delta_last = -1};
    records.batch.base_offset = 0; /* what the producer wrote there does not count */
    if (inspection->placement.new_count != 0) {
        place_keys(&inspection->placement, records);
    }
    if (may_break_rules(&inspection->rules, &inspection->facts)) {
        inspection->error = check_rules(inspection, records);
    }
    if (inspection->error == 0 && inspection->check != NULL) {
        inspection->error = inspection->check->run(inspection->check, &records, inspection->text);
    }
}

/* Compressing takes longer than checking, so only the worker does it. */
static bool needs_codec(const struct inspection *inspection)
{
    return inspection->codec >= 0 && inspection->codec != record_batch_codec(&inspection->batch);
}

/* ---- the worker -------------------------------------------------------------------------------------------------- */

static void worker_run(struct env_work *work)
{
    struct inspect_worker *w = container_of(work, struct inspect_worker, work);
    size_t opened = 0;
    struct list *pos;

    while (opened < INSPECT_JOB_MAX_BYTES && (pos = list_pop_front(&w->job)) != NULL) {
        struct inspection *inspection = list_entry(pos, struct inspection, link);
        if (inspection->read != NULL) {
            inspection->read(inspection, &w->scratch);
        } else {
            look(inspection, &w->scratch);
        }
        if (inspection->error == 0 && needs_codec(inspection)) {
            w->output.level = inspection->codec_level;
            inspection->error =
                record_recode(inspection->bytes, &inspection->batch, (uint8_t)inspection->codec, &w->scratch,
                              &w->output, w->inspect->pool, &inspection->recoded, &inspection->recoded_size);
        }
        inspection->opened = inspection->error == 0 ? inspection->facts.size
                                                    : w->scratch.capacity + inspection->batch.size;
        opened += inspection->opened;
        if (inspection->error == ERR_TOO_BIG) {
            inspection->error = ERR_BATCH_TOO_BIG;
        }
        list_push_back(&w->looked, pos);
    }
    if (w->scratch.capacity > INSPECT_JOB_MAX_BYTES) {
        codec_scratch_close(&w->scratch);
    }
    if (w->output.capacity > INSPECT_JOB_MAX_BYTES) {
        codec_scratch_close(&w->output);
    }
}

/* The counter with this hash, or else the smallest of those that it may replace. Counters are never shared: a light
 * client that was charged for a heavy one would wait as long as that one sends. */
static struct inspect_usage *find_usage(struct inspect_usage *table, uint32_t hash)
{
    struct inspect_usage *least = &table[hash % INSPECT_CLIENTS];

    for (uint32_t k = 0; k < INSPECT_PROBES; k++) {
        struct inspect_usage *usage = &table[(hash + k) % INSPECT_CLIENTS];
        if (usage->hash == hash) {
            return usage;
        }
        least = usage->bytes < least->bytes ? usage : least;
    }
    return least;
}

static uint64_t bytes_used(struct inspect_usage *table, uint32_t hash)
{
    const struct inspect_usage *usage = find_usage(table, hash);
    return usage->hash == hash ? usage->bytes : 0;
}

static void add_usage(struct inspect_usage *table, uint32_t hash, uint64_t bytes)
{
    struct inspect_usage sum = {.hash = hash, .bytes = bytes_used(table, hash) + bytes};
    *find_usage(table, hash) = sum;
}

static void count_opened(struct inspect *i, const struct inspection *inspection)
{
    add_usage(i->hosts, (uint32_t)(inspection->client >> 32), inspection->opened);
    add_usage(i->clients, (uint32_t)inspection->client, inspection->opened);
    i->counted += inspection->opened;
    if (i->counted > INSPECT_COUNT_MAX_BYTES) {
        i->counted = 0;
        for (uint32_t k = 0; k < INSPECT_CLIENTS; k++) {
            i->hosts[k].bytes /= 2;
            i->clients[k].bytes /= 2;
        }
    }
}

/* Give the worker all batches of one client. Many connections of a host share its turn. */
static void choose(struct inspect *i, struct inspect_worker *w)
{
    uint64_t least = UINT64_MAX;
    uint64_t client = 0;

    list_for_each (pos, &i->waiting) {
        uint64_t next = list_entry(pos, struct inspection, link)->client;
        uint64_t used = bytes_used(i->hosts, (uint32_t)(next >> 32)) + bytes_used(i->clients, (uint32_t)next);
        if (used < least) {
            least = used;
            client = next;
        }
    }
    list_for_each_safe (pos, &i->waiting) {
        if (list_entry(pos, struct inspection, link)->client == client) {
            list_remove(pos);
            list_push_back(&w->job, pos);
        }
    }
}

static void worker_done(struct env_work *work);

static void workers_start(struct inspect *i)
{
    for (uint32_t k = 0; k < i->n_workers && !list_empty(&i->waiting); k++) {
        struct inspect_worker *w = &i->workers[k];
        if (w->working) {
            continue;
        }
        w->working = true;
        i->n_working++;
        choose(i, w);
        w->work.run = worker_run;
        w->work.done = worker_done;
        env_work(i->env, ENV_QUEUE_POOL, &w->work);
    }
}

static void worker_done(struct env_work *work)
{
    struct inspect_worker *w = container_of(work, struct inspect_worker, work);
    struct inspect *i = w->inspect;
    struct list looked;
    struct list *pos;

    list_init(&looked);
    list_splice_back(&looked, &w->looked);
    list_for_each (at, &looked) {
        count_opened(i, list_entry(at, struct inspection, link));
    }
    list_splice_back(&w->job, &i->waiting); /* what the worker did not get to stays in front */
    list_splice_back(&i->waiting, &w->job);
    while (i->stopped && (pos = list_pop_front(&i->waiting)) != NULL) {
        list_entry(pos, struct inspection, link)->error = ERR_SHUTDOWN;
        list_push_back(&looked, pos);
    }
    w->working = false;
    i->n_working--;
    workers_start(i);
    while ((pos = list_pop_front(&looked)) != NULL) {
        struct inspection *inspection = list_entry(pos, struct inspection, link);
        inspection->done(inspection);
    }
    if (i->n_working == 0 && i->idle != NULL) {
        i->idle(i->idle_data);
    }
}

void inspect_stop(struct inspect *i)
{
    i->stopped = true;
}

void inspect_when_idle(struct inspect *i, void (*idle)(void *data), void *data)
{
    if (i->n_working == 0) {
        idle(data);
        return;
    }
    i->idle = idle;
    i->idle_data = data;
}

/* ---- begin ------------------------------------------------------------------------------------------------------- */

/* Handing a batch to a worker costs two thread switches, which only pays when the loop has much to do. */
static bool loop_has_time(struct inspect *i)
{
    uint64_t now_ms = env_now_ms(i->env);

    if (now_ms - i->second_ms >= 1000) {
        i->second_ms = now_ms;
        i->second_bytes = 0;
    }
    return i->turn_bytes < INSPECT_TURN_MAX_BYTES && i->second_bytes < INSPECT_SECOND_MAX_BYTES;
}

void inspect_submit(struct inspect *i, struct inspection *inspection)
{
    list_push_back(&i->waiting, &inspection->link);
    workers_start(i);
}

bool inspect_begin(struct inspect *i, struct inspection *inspection)
{
    bool by_worker = needs_codec(inspection) || (inspection->check != NULL && inspection->check->slow);

    inspection->seed = ++i->batches * 0x9e3779b1U;
    if (record_batch_codec(&inspection->batch) == CODEC_NONE && !by_worker) {
        look(inspection, NULL);
        return true;
    }
    if (!by_worker && loop_has_time(i)) {
        look(inspection, &i->scratch);
        uint32_t bytes = inspection->error == 0 ? (uint32_t)inspection->facts.size : INSPECT_INLINE_MAX_BYTES;
        i->turn_bytes += bytes;
        i->second_bytes += bytes;
        env_wake(i->env); /* for inspect_turn_ended() */
        if (inspection->error != ERR_TOO_BIG) {
            return true;
        }
    }
    inspect_submit(i, inspection);
    return false;
}
