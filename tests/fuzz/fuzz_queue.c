/* The input is read twice: as commands of queues, each after a byte with its length, and as the values of the headers
 * of a failed record, a line each. */
#include <assert.h>
#include <string.h>

#include "node/fsm/queue/letter.h"

#define INPUT_MAX 4096

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void apply_commands(const uint8_t *data, size_t size)
{
    struct queues set = {0};
    int rv = 0;

    queues_init(&set);
    for (size_t at = 0; rv == 0 && at < size && data[at] < size - at; at += 1u + data[at]) {
        Cairn__Command__QueueCommand *c = cairn__command__queue_command__unpack(NULL, data[at], data + at + 1);
        rv = c == NULL ? 0 : queues_apply(&set, c, 0, 1000);
        cairn__command__queue_command__free_unpacked(c, NULL);
    }
    (void)queues_digest(&set, 0);
    queues_close(&set);
}

static void move_record(const uint8_t *data, size_t size)
{
    static const char *const names[] = {"group",    "original_topic",     "failed_at",        "failure_reason",
                                        "attempts", "original_partition", "first_failure_ms", "own",
                                        "__cairn.origin.id", "__cairn.restarts"};
    static const struct queue q = {.group = "g", .topic = "g.failed", .kind = QUEUE_FAILED, .buries = true};
    static uint8_t in[2 * INPUT_MAX], out[4 * INPUT_MAX];
    struct record_header headers[10];
    struct record_builder b;
    struct record_iter it;
    struct record record;
    struct letter letter;
    uint8_t *batch;
    int32_t n = 0;

    for (size_t at = 0; n < 10 && at < size; at += (size_t)headers[n++].value_length + 1) {
        const uint8_t *end = memchr(data + at, '\n', size - at);
        headers[n] = (struct record_header){(const uint8_t *)names[n], data + at, (int32_t)strlen(names[n]),
                                            (int32_t)((end != NULL ? end : data + size) - (data + at))};
    }
    record_builder_init(&b, in, sizeof in);
    assert(record_builder_append(&b, NULL, -1, NULL, -1, headers, n, 0) == 0);
    assert(record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &batch, &size) == 0);
    assert(record_iter_init(&it, batch, size, NULL) == 0 && record_iter_next(&it, &record));
    letter_read(&q, &record, &letter);
    record_builder_init(&b, out, RECORD_BATCH_HEADER_SIZE + letter_size_max(&letter, &record));
    assert(letter_write(&letter, &q, &record, 0, &b) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    apply_commands(data, size);
    move_record(data, size < INPUT_MAX ? size : INPUT_MAX);
    return 0;
}
