/* What encoding, decoding or validating one record may take. A few bytes can stand for any amount of data: through
 * defaults, long names, values that take no bytes, or the fields that a message does not have. */
#ifndef CAIRN_SCHEMA_RECORD_LIMITS_H
#define CAIRN_SCHEMA_RECORD_LIMITS_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/param.h>

#define RECORD_TREE_MAX_BYTES (128U << 20) /* of parsed JSON or Protobuf, apart from the content of its strings */
#define RECORD_OUTPUT_SMALL_BYTES (4U << 20)
#define RECORD_OUTPUT_LARGE_BYTES (32U << 20)
#define RECORD_BATCH_STEPS 1000000U /* see schema_steps() */
#define RECORD_BATCH_STEPS_PER_BYTE 64U
/* Plus RECORD_BATCH_STEPS_PER_BYTE for each byte as it was sent. It exceeds record_batch_steps_max() of 1 MiB, so that
 * a batch of the clients' default size is not refused for compressing well. */
#define RECORD_BUDGET_STEPS 70000000U
#define JSON_STEP_COST 2U /* a step of the JSON Schema validator takes about twice as long */
#define AVRO_VALUES_PER_STEP 8U
#define RECORD_TOO_LARGE "it would take too much memory or time"

/* The largest result for an input of @size bytes. */
static inline size_t record_output_max(size_t size)
{
    return MIN(RECORD_OUTPUT_SMALL_BYTES + 1024 * size, RECORD_OUTPUT_LARGE_BYTES + 8 * size);
}

/* When the records of a request or batch of @size bytes have taken more steps than this, no further one is begun. */
static inline size_t record_batch_steps_max(size_t size)
{
    return RECORD_BATCH_STEPS + RECORD_BATCH_STEPS_PER_BYTE * size;
}

/* The work that is left for validating a batch. It is also spent inside a record, which can be as large as the batch.
 */
struct record_budget {
    size_t steps_left;
    bool (*is_cancelled)(const struct record_budget *budget); /* nobody waits for the result any more */
};

/* False, now and from now on: the work must stop. @budget may be NULL. */
static inline bool record_budget_spend(struct record_budget *budget, size_t steps)
{
    if (budget == NULL) {
        return true;
    }
    budget->steps_left = steps < budget->steps_left && !budget->is_cancelled(budget) ? budget->steps_left - steps : 0;
    return budget->steps_left > 0;
}

#ifdef __cplusplus
extern "C" {
#endif

/* Whether Jansson can parse @text within RECORD_TREE_MAX_BYTES. Each "{}," takes it 80 times its size. */
bool record_json_fits(const char *text, size_t size);

#ifdef __cplusplus
}
#endif

#endif
