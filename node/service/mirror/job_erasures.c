/* The step of the readiness report that finds the keys which only one of two Cairn clusters has erased. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/admin/mirror_ownership.h"
#include "node/service/mirror/mirror_readiness.h"
#include "node/service/service_internal.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/describe_configs.h"
#include "proto/native/erased_keys.h"
#include "proto/native/merge.h"

#define TOPICS_AT_ONCE 100 /* each list can have 30 kB */
#define KAFKA_RESOURCE_TOPIC 2
#define REMEDY                                                                                                         \
    "repeat \"cairn erase key\" with those keys on %sthe standby, and run \"cairn erase now --until unreadable\" "     \
    "there"

static void compare_topic(struct mirror_round *round, const struct metadata_topic *t, const ErasedKeys *source)
{
    const struct erased_keys_side primary = {"the primary", source, 0};
    const struct erased_keys_side standby = {"the standby", t->erased_keys, t->mirroring.complete_ms};
    char text[ERASED_KEYS_TEXT_SIZE];

    if (erased_keys_missing(t->name, primary, standby, text)) {
        struct mirror_note *note = round_block(round, "erasure_missing", t->name, -1, "%s", text);
        mirror_note_needs_operator(note);
        mirror_note_set_remedy(note, REMEDY, "");
    }
    if (erased_keys_missing(t->name, standby, primary, text)) {
        mirror_note_set_remedy(round_note(round, "erasure_missing", t->name, -1, "%s", text), REMEDY,
                               "the primary and then on ");
    }
}

static void keys_received(struct task *task, struct mirror_request *request)
{
    const struct kafka_describe_configs_response *m = request->response;
    struct mirror_round *round = task->state;
    const struct metadata_fsm *metadata = service_metadata(round->service);
    const char *obstacle = NULL;
    char limit[ERRMSG_SIZE];

    if (request->error != 0) {
        round_wait(round, NULL, -1, "the erasures of keys could not be compared: %s", request->text);
        return;
    }
    for (int32_t i = 0; i < m->results_count; i++) {
        const struct kafka_describe_configs_response_result *r = &m->results[i];
        const struct job_topic *known = round_find_topic(round, r->resource_name);
        const struct metadata_topic *t = known != NULL ? metadata_fsm_topic(metadata, &known->id) : NULL;
        ErasedKeys *source = NULL;

        if (r->erased_keys.length >= 0) {
            source = cairn__native__erased_keys__unpack(NULL, (size_t)r->erased_keys.length, r->erased_keys.data);
        }
        if (known != NULL && (r->error_code == 0 || known->source == JOB_SOURCE_GONE)) {
            round_drop_notes(round, "erasure_missing", known->name);
        }
        if (r->error_code != 0) {
            obstacle = kafka_error_name(r->error_code);
        } else if (source == NULL) {
            obstacle = "the source does not list them";
        } else if (t != NULL && known->source != JOB_SOURCE_GONE) {
            compare_topic(round, t, source);
            if (MAX(erased_keys_count(source), erased_keys_count(t->erased_keys)) >= ERASED_KEYS_COMPARED) {
                obstacle = obstacle != NULL ? obstacle : limit;
                (void)snprintf(limit, sizeof limit,
                               "only the newest %d keys of a topic are, and %.100s has reached that",
                               ERASED_KEYS_COMPARED, t->name);
            }
        }
        message_free(source);
    }
    if (obstacle != NULL) {
        round_note(round, "erasures_not_compared", NULL, -1, "not all erasures of keys are compared: %s", obstacle);
    }
}

void job_compare_erasures(struct task *task)
{
    static struct kafka_string one_config = {"cleanup.policy", sizeof "cleanup.policy" - 1}; /* none would mean all */
    struct mirror_round *round = task->state;
    size_t n_topics = mirror_source_is_cairn(round_mirror(round)->spec) ? round->n_topics : 0;

    for (size_t first = 0; first < n_topics; first += TOPICS_AT_ONCE) {
        struct {
            struct source_request call;
            struct kafka_describe_configs_request body;
            struct kafka_describe_configs_request_resource topics[TOPICS_AT_ONCE];
        } *r = round_alloc(round, 1, sizeof *r);

        if (r == NULL) {
            return;
        }
        r->body = (struct kafka_describe_configs_request){.resources = r->topics, .with_erased_keys = true};
        for (size_t i = first; i < MIN(first + TOPICS_AT_ONCE, n_topics); i++) {
            r->topics[r->body.resources_count++] =
                (struct kafka_describe_configs_request_resource){.resource_type = KAFKA_RESOURCE_TOPIC,
                                                                 .resource_name = kafka_string(round->topics[i].name),
                                                                 .configuration_keys = &one_config,
                                                                 .configuration_keys_count = 1};
        }
        r->call.request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_CONFIGS, .body = &r->body};
        round_send(round, &r->call, keys_received);
    }
}
