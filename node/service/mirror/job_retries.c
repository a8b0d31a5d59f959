/* The pending retries of a Cairn source. They are the records of GROUP.failed from its queue's start offset on. That
 * topic is mirrored like any other, and the start offset is copied like that of a share group. The queue here rests
 * until the promotion, and then retries all records from there on, also those that the source had retried already.
 *
 * Which dead letters are finished is not in their topic either, and is read in the same way. The offset of a partition
 * is then the end of a LetterStates, and its metadata has the offsets of the open letters. */
#include <inttypes.h>
#include <stdio.h>

#include "node/fsm/metadata/queue_rules.h"
#include "node/service/admin/mirror_ownership.h"
#include "node/service/mirror/job_groups.h"
#include "node/service/mirror/mirror_sync.h"
#include "node/service/service_view.h"
#include "node/shard/queue/queue_op.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/describe_share_group_offsets.h"

#define NOT_COPIED "retries_not_copied"

enum reading { READ_RETRIES, READ_LETTERS, READ_PREVIOUS_LETTERS };

struct retries_reader {
    struct source_request r;
    enum reading what;
    const struct job_topic *topic;
    struct job_group group;
    struct kafka_describe_share_group_offsets_request body;
    struct kafka_describe_share_group_offsets_request_group body_group;
    struct kafka_describe_share_group_offsets_request_topic body_topic;
};

/* Of the name GROUP in GROUP.failed. 0: @topic has another name. */
static size_t group_length(const char *topic)
{
    const char *dot = strrchr(topic, '.');

    return dot != NULL && strcmp(dot, QUEUE_FAILED_SUFFIX) == 0 ? (size_t)(dot - topic) : 0;
}

bool mirror_topic_gets_retries(const struct metadata_topic *t)
{
    return strcmp(metadata_topic_config(t, "errors.deadletterqueue.group.enable"), "true") == 0 &&
           group_length(t->name) == 0;
}

/* ---- reading ---- */

static void warn_of_letters(struct mirror_round *round, const struct retries_reader *reader, const char *why)
{
    if (round->job->kind != &mirror_offsets_job) { /* the readiness report would have it twice */
        round_note(round, MIRROR_SYNC_DIFFERS, reader->topic->name, -1,
                   "dead letters that group \"%.200s\" has redriven or discarded may be listed again here: %s",
                   reader->group.name.data, why);
    }
}

static void take_letters(struct mirror_round *round, struct retries_reader *reader,
                         const struct kafka_describe_share_group_offsets_response_partition *p)
{
    size_t size = (size_t)p->open_letters_count * sizeof *p->open_letters;
    void *open = p->letters_end > 0 ? round_alloc(round, size, 1) : NULL;

    if (p->letters_end < 0 && p->partition_index == 0) {
        warn_of_letters(round, reader, "the source does not list them");
    } else if (p->open_letters_count >= QUEUE_OPEN_LETTERS_MAX) {
        warn_of_letters(round, reader, "too many older ones are open");
    }
    if (open != NULL) {
        reader->group.offsets[reader->group.n_offsets++] =
            (struct imported_offset){.topic = reader->topic->id,
                                     .partition = p->partition_index,
                                     .offset = p->letters_end,
                                     .metadata = size > 0 ? memcpy(open, p->open_letters, size) : open,
                                     .metadata_size = (uint32_t)size,
                                     .counts = job_keep_counts(round, p->counts, p->counts_count)};
    }
}

/* Returns the source's error code. */
static int16_t take_starts(struct mirror_round *round, struct retries_reader *reader,
                           const struct kafka_describe_share_group_offsets_response *m)
{
    struct job_group *g = &reader->group;

    if (m->groups_count != 1 || m->groups->error_code != 0 || m->groups->topics_count != 1) {
        return m->groups_count == 1 ? m->groups->error_code : (int16_t)KAFKA_ERROR_UNKNOWN_SERVER_ERROR;
    }
    for (int32_t i = 0; i < m->groups->topics->partitions_count && g->n_offsets < reader->topic->n_partitions; i++) {
        const struct kafka_describe_share_group_offsets_response_partition *p = &m->groups->topics->partitions[i];
        if (p->error_code != 0) {
            return p->error_code;
        }
        if ((uint32_t)p->partition_index >= reader->topic->n_partitions) {
            continue;
        }
        if (g->letters) {
            take_letters(round, reader, p);
        } else if (p->start_offset >= 0) {
            g->offsets[g->n_offsets++] =
                (struct imported_offset){.topic = reader->topic->id,
                                         .partition = p->partition_index,
                                         .offset = p->start_offset,
                                         .counts = job_keep_counts(round, p->counts, p->counts_count)};
        }
    }
    return 0;
}

static void request_starts(struct mirror_round *round, const struct job_topic *topic, const char *group,
                           enum reading what);

/* The response about the group's present dead-letter topic names its previous ones. */
static void request_previous_letters(struct mirror_round *round, const struct retries_reader *reader,
                                     const struct kafka_describe_share_group_offsets_response_group *m)
{
    for (int32_t i = 0; reader->what == READ_LETTERS && i < m->letter_topics_count; i++) {
        const struct job_topic *t = round_find_topic(round, m->letter_topics[i]);
        if (t != NULL && t != reader->topic && t->source == JOB_SOURCE_SAME) {
            request_starts(round, t, reader->group.name.data, READ_PREVIOUS_LETTERS);
        }
    }
}

static void starts_received(struct task *task, struct mirror_request *request)
{
    struct mirror_round *round = task->state;
    struct retries_reader *reader = container_of(request, struct retries_reader, r.request);
    int16_t code = request->error == 0 ? take_starts(round, reader, request->response) : 0;

    if (reader->group.letters && code == KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED) {
        warn_of_letters(round, reader, "the mirror's user needs Describe on the group");
    } else if (request->error != 0 || (code != 0 && code != KAFKA_ERROR_GROUP_ID_NOT_FOUND)) {
        round_fail(round, reader->topic->name, -1, "cannot read the %s of group \"%.200s\": %s",
                   reader->group.letters ? "dead letters" : "pending retries", reader->group.name.data,
                   request->error != 0 ? request->text : kafka_error_name(code));
    } else {
        job_keep_group(round, &reader->group);
        request_previous_letters(
            round, reader, ((const struct kafka_describe_share_group_offsets_response *)request->response)->groups);
    }
}

static void request_starts(struct mirror_round *round, const struct job_topic *topic, const char *group,
                           enum reading what)
{
    struct retries_reader *reader = round_alloc(round, 1, sizeof *reader);
    int32_t *partitions = round_alloc(round, topic->n_partitions, sizeof *partitions);
    struct imported_offset *offsets = round_alloc(round, topic->n_partitions, sizeof *offsets);
    bool *drained = round_alloc(round, topic->n_partitions, sizeof *drained);

    if (round->job->ended) {
        return;
    }
    for (uint32_t i = 0; i < topic->n_partitions; i++) {
        partitions[i] = (int32_t)i;
    }
    reader->what = what;
    reader->topic = topic;
    reader->group = (struct job_group){.name = kafka_string(group),
                                       .share = true,
                                       .retries = true,
                                       .letters = what != READ_RETRIES,
                                       .members_known = true,
                                       .offsets = offsets,
                                       .drained = drained};
    reader->body_topic.topic_name = kafka_string(topic->name);
    reader->body_topic.partitions = partitions;
    reader->body_topic.partitions_count = (int32_t)topic->n_partitions;
    reader->body_group.group_id = reader->group.name;
    reader->body_group.topics = &reader->body_topic;
    reader->body_group.topics_count = 1;
    reader->body_group.dead_letters = reader->group.letters;
    reader->body_group.counts = mirror_source_is_cairn(round_mirror(round)->spec);
    reader->body.groups = &reader->body_group;
    reader->body.groups_count = 1;
    reader->r.request =
        (struct mirror_request){.api = KAFKA_API_DESCRIBE_SHARE_GROUP_OFFSETS, .body = &reader->body}; /* any node */
    round_send(round, &reader->r, starts_received);
}

static bool has_retries(const struct metadata_fsm *m, const char *group)
{
    const char *value = cluster_config_named(m, CLUSTER_CONFIG_QUEUE_RETRIES, group);

    return value != NULL && strcmp(value, "true") == 0;
}

/* The group whose failed records @t holds. NULL: none, or the mirror does not copy it. */
static const char *group_of(struct mirror_round *round, const struct job_topic *t)
{
    const struct metadata_fsm *m = service_metadata(round->service);
    size_t length = group_length(t->name);

    if (length == 0 || t->source != JOB_SOURCE_SAME || queue_usable_topic(m, t->name) == NULL) {
        return NULL;
    }
    const char *group = round_text(round, (struct kafka_string){t->name, (int32_t)length});
    const bool *selected = group != NULL ? round_select_groups(round, &group, 1) : NULL;
    return selected != NULL && *selected ? group : NULL;
}

void job_read_retries(struct task *task)
{
    struct mirror_round *round = task->state;

    for (uint32_t i = 0; i < round->n_topics; i++) {
        const char *group = group_of(round, &round->topics[i]);
        if (group != NULL) {
            request_starts(round, &round->topics[i], group, READ_RETRIES);
        }
    }
}

static void read_letters(struct mirror_round *round, const char *name, const char *topic)
{
    const struct job_topic *t = round_find_topic(round, kafka_string(topic));
    const char *group = t != NULL && t->source == JOB_SOURCE_SAME ? round_text(round, kafka_string(name)) : NULL;
    const bool *selected = group != NULL ? round_select_groups(round, &group, 1) : NULL;

    if (selected != NULL && *selected) {
        request_starts(round, t, group, READ_LETTERS);
    }
}

void job_read_letters(struct task *task)
{
    struct mirror_round *round = task->state;
    const struct metadata_fsm *m = service_metadata(round->service);
    char name[CLUSTER_CONFIG_KEY_SIZE];
    char room[CLUSTER_CONFIG_KEY_SIZE];

    if (!mirror_source_is_cairn(round_mirror(round)->spec)) {
        return;
    }
    cluster_config_for_each (setting, m) {
        enum cluster_config id = cluster_config_find(setting->key, name);
        /* The response about one topic names the group's others. */
        bool needs_external = id == CLUSTER_CONFIG_QUEUE_EXTERNAL &&
                              queue_config(m, CLUSTER_CONFIG_QUEUE_DEAD_TOPIC, name, room)[0] == '\0';
        for (const char *list = setting->value; needs_external && queue_next_name(&list, room);) {
            needs_external = round_find_topic(round, kafka_string(room)) == NULL;
            read_letters(round, name, room);
        }
        if (id != CLUSTER_CONFIG_QUEUE_DEAD_TOPIC &&
            (id != CLUSTER_CONFIG_QUEUE_RETRIES ||
             cluster_config_named(m, CLUSTER_CONFIG_QUEUE_DEAD_TOPIC, name) != NULL)) {
            continue;
        }
        read_letters(round, name, queue_config(m, CLUSTER_CONFIG_QUEUE_DEAD_TOPIC, name, room));
    }
}

/* ---- before a promotion ---- */

static void await_start(struct mirror_round *round, const struct job_topic *failed, const char *group)
{
    uint32_t n_known = 0;
    bool has_records = false;

    for (const struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        n_known += g->retries && !g->letters && strcmp(g->name.data, group) == 0 ? g->n_offsets : 0;
    }
    for (uint32_t i = 0; i < failed->n_partitions; i++) {
        has_records = has_records || failed->partitions[i].source_end > 0;
    }
    if (has_records && n_known < failed->n_partitions) {
        round_block(round, NOT_COPIED, failed->name, -1,
                    "the source does not tell which retries of group \"%.200s\" are pending, so all of its earlier "
                    "failures would be retried again: let the retries "
                    "drain there, and exclude and delete this topic here",
                    group);
    }
}

static void await_topic(struct mirror_round *round, const char *group, const char *prefix, const char *suffix)
{
    char name[2 * CLUSTER_CONFIG_KEY_SIZE];

    (void)snprintf(name, sizeof name, "%s%s", prefix, suffix);
    const struct metadata_topic *t = metadata_fsm_topic_named(service_metadata(round->service), name);
    if (t == NULL) {
        round_block(round, NOT_COPIED, NULL, -1,
                    "the retries or dead letters of group \"%.100s\" need the topic \"%.130s\", which is not here: add "
                    "it with cairn mirror add --topics, or create it",
                    group, name);
    } else if (topic_follows(&t->mirroring) && round_find_topic(round, kafka_string(name)) == NULL) {
        round_note(round, MIRROR_SYNC_DIFFERS, NULL, -1,
                   "the retries or dead letters of group \"%.100s\" wait until topic \"%.130s\" is promoted too", group,
                   name);
    }
}

/* Only a queue's start offset is copied, so whatever the source has finished after it is done again. */
static void warn_of_repeats(struct mirror_round *round, const struct job_group *g)
{
    int64_t n = 0;

    for (uint32_t i = 0; i < g->n_offsets; i++) {
        const struct imported_offset *o = &g->offsets[i];
        const struct metadata_topic *known = metadata_fsm_topic(service_metadata(round->service), &o->topic);
        const struct job_topic *t = known != NULL ? round_find_topic(round, kafka_string(known->name)) : NULL;
        if (t != NULL && !g->drained[i] && t->partitions[o->partition].source_end > o->offset) {
            n += t->partitions[o->partition].source_end - o->offset;
        }
    }
    if (n > 0) {
        struct mirror_note *note = round_note(
            round, "retries_pending", NULL, -1,
            "group \"%.100s\" has %s at the source. It continues here at the oldest one, so up to %" PRId64
            " records are delivered, and those that the source has finished are repeated, including their dead letters",
            g->name.data, g->retries ? "pending retries" : "unfinished records or pending retries", n);
        mirror_note_set_remedy(
            note, "let the group finish them at the source before the promotion, unless repeats do no harm");
    }
}

void job_compare_retries(struct task *task)
{
    struct mirror_round *round = task->state;
    const struct metadata_fsm *m = service_metadata(round->service);

    for (uint32_t i = 0; i < round->n_topics; i++) {
        const char *group = group_of(round, &round->topics[i]);
        if (group != NULL && has_retries(m, group)) {
            await_start(round, &round->topics[i], group);
        }
    }
    for (const struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        char room[CLUSTER_CONFIG_KEY_SIZE];
        const char *dead = g->retries ? "" : queue_config(m, CLUSTER_CONFIG_QUEUE_DEAD_TOPIC, g->name.data, room);

        if (dead[0] != '\0') {
            await_topic(round, g->name.data, dead, "");
        }
        if (g->share && !g->letters && (dead[0] != '\0' || has_retries(m, g->name.data))) {
            warn_of_repeats(round, g);
        }
        if (!g->share && has_retries(m, g->name.data)) {
            await_topic(round, g->name.data, g->name.data, QUEUE_FAILED_SUFFIX);
            await_topic(round, g->name.data, g->name.data, QUEUE_RETRY_SUFFIX);
        }
    }
}
