/* The job that creates the source's topics that a mirror selects, and copies their partition counts and configs.
 *
 * A round reads the source's metadata, selects topics on a worker, and then takes them in chunks: it reads a chunk's
 * configs and proposes one change after the other. Whatever fails gets a note, and the next round tries again.
 *
 * A mirror that is promoted as a whole adds nothing. It has one more round, to name the topics that it has left out,
 * and another whenever its settings or the metadata leader change. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/admin/config_change.h"
#include "node/service/mirror/mirror_job.h"
#include "node/service/mirror/mirror_rules.h"
#include "node/service/mirror/mirror_run.h"
#include "node/service/service_internal.h"
#include "proto/kafka/kafka_error.h"
#include "proto/native/merge.h"

#define PAUSE_MS 4500
#define NOTES_MAX 1000
#define CHUNK_TOPICS 100
#define PROPOSAL_TIMEOUT_MS 10000
#define METADATA_VERSION_MIN 4

/* Only the first three members outlast a round. */
struct mirror_discovery {
    struct mirror_job job;
    uint64_t spec_revision; /* with which the last round began */
    bool began_promoted;    /* likewise */

    struct mirror_round *round;
    struct service *service;
    uint32_t n_notes[2];
    struct topic_selection *selection;
    int32_t next_topic; /* of the source: the first that no chunk has covered */
    struct source_request *configs;
    struct kafka_describe_configs_request configs_body;
    struct kafka_describe_configs_request_resource resources[CHUNK_TOPICS];
    const struct kafka_metadata_response_topic *chunk[CHUNK_TOPICS];
    int32_t at; /* in @chunk */
    bool partitions_done;
    bool proposing;
    char topic[METADATA_NAME_MAX + 1]; /* the name of chunk[at] */
};

/* The source's topics, and which of them the mirror selects. A worker uses it. */
struct topic_selection {
    struct source_request metadata;  /* first */
    Cairn__Native__MirrorSpec *spec; /* a copy */
    enum mirror_topic_verdict *verdicts;
    bool matched[MIRROR_PATTERNS_MAX];
    int error;
};

/* What a command sets. */
struct changes {
    struct mirror_config items[METADATA_CONFIGS_MAX];
    Cairn__Command__Setting settings[METADATA_CONFIGS_MAX];
    Cairn__Command__Setting *pointers[METADATA_CONFIGS_MAX];
    size_t n;
    ProtobufCBinaryData origin_id; /* empty: no change */
};

static void mirror_discovery_check(const struct task *t)
{
    const struct mirror_discovery *d = t->state;

    assert(d->at >= 0 && d->at <= d->configs_body.resources_count && d->configs_body.resources_count <= CHUNK_TOPICS);
    assert(d->configs_body.resources_count <= d->next_topic);
    assert(!d->partitions_done || d->at < d->configs_body.resources_count);
}

/* ---- notes ------------------------------------------------------------------------------------------------------- */

static void __attribute__((format(printf, 4, 5))) note(struct mirror_discovery *d, const char *code, const char *topic,
                                                       const char *format, ...)
{
    /* One config may be refused for every topic. That must not crowd out the notes about missing topics. */
    uint32_t count = ++d->n_notes[strcmp(code, "config_not_copied") == 0];
    char text[2 * ERRMSG_SIZE];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (count <= NOTES_MAX && strcmp(code, "config_not_copied") != 0 && strcmp(code, "topic_not_copied") != 0 &&
        strcmp(code, "topic_exists") != 0) {
        round_block(d->round, code, topic, -1, "%s", text);
    } else if (count <= NOTES_MAX) {
        round_note(d->round, code, topic, -1, "%s", text);
    } else if (count == NOTES_MAX + 1) {
        round_note(d->round, code, "", -1, "there are more problems; only the first %d are listed", NOTES_MAX);
    }
}

/* After a promotion, a source that is gone is no fault. */
static void give_up(struct mirror_discovery *d, const char *code, const char *what, const char *why)
{
    note(d, code, "", "%s%s", what, why);
    if (!d->began_promoted) {
        job_fail(d->round->task, "%s%s", what, why);
    }
    job_end_round(d->round->task);
}

void service_mirror_notes(struct service *s, const char *mirror_name, mirror_note_cb each, void *data)
{
    const struct metadata_mirror *mirror = metadata_fsm_mirror_named(service_metadata(s), mirror_name);
    const struct mirror_job *job = mirror_job_state(s, &mirror_discovery_job, mirror);

    for (uint32_t i = 0; job != NULL && i < job->notes.n; i++) {
        const struct mirror_note *n = &job->notes.items[i];
        if (mirror->state != MIRROR_PROMOTED || (n->topic[0] != '\0' && strcmp(n->code, "config_not_copied") != 0)) {
            each(data, n->code, n->topic, -1, n->text);
        }
    }
}

/* ---- one topic --------------------------------------------------------------------------------------------------- */

static void change_committed(struct task *task, int error, const struct metadata_reply *reply)
{
    struct mirror_discovery *d = job_state(task);

    d->proposing = false;
    if (error != 0 && !err_retriable(error) && error != ERR_REFUSED) {
        note(d, "topic_refused", d->topic, "cannot be created or changed here: %s",
             reply->text[0] != '\0' ? reply->text : err_text(error));
    } else if (error != 0) {
        d->round->incomplete = true;
    }
}

static void propose(struct mirror_discovery *d, Cairn__Command__MetadataCommand *command)
{
    assert(!d->proposing);
    d->proposing = true;
    task_propose(d->round->task, command, PROPOSAL_TIMEOUT_MS, change_committed);
}

/* The effective values count: a broker default of "keep for ever" must not become seven days here. @t NULL: a new
 * topic. */
static bool must_set(const struct metadata_fsm *m, const struct metadata_topic *t, const struct mirror_config *c)
{
    const char *here = t != NULL ? metadata_topic_config(t, c->key) : cluster_config_topic_default(m, c->key);

    if (c->set_for_topic && c->value[0] != '\0' && (t == NULL || metadata_topic_config_set(t, c->key) == NULL)) {
        return true;
    }
    return strcmp(here != NULL ? here : metadata_config_default(c->key), c->value) != 0 &&
           (t != NULL || c->value[0] != '\0');
}

/* Whether @t can do without its own value, as the source's topic does. Until the promotion it keeps it, so that a new
 * default in this cluster cannot delete its records. */
static bool must_reset(const struct metadata_topic *t, const struct mirror_config *c)
{
    if (t == NULL || t->mirroring.state != MIRROR_PROMOTING || c->set_for_topic ||
        metadata_topic_config_set(t, c->key) == NULL) {
        return false;
    }
    const char *inherited = metadata_topic_config_inherited(t, c->key);
    return strcmp(inherited != NULL ? inherited : metadata_config_default(c->key), c->value) == 0;
}

/* A config that conflicts with tiering here is left out, so that the topic still gets the others. */
static enum mirror_config_verdict judge_for_topic(const struct metadata_topic *t,
                                                  const struct kafka_describe_configs_response_config *from,
                                                  struct mirror_config *c)
{
    enum mirror_config_verdict verdict = mirror_judge_config(from, c);

    if (t == NULL || t->tiering.epoch == 0 || verdict == MIRROR_CONFIG_IGNORED) {
        return verdict;
    }
    if (strcmp(c->key, "cleanup.policy") == 0 && topic_config_list_has(c->value, "compact")) {
        snprintf(c->why, sizeof c->why, "not copied: cleanup.policy=compact. The topic is or was tiered here");
        return MIRROR_CONFIG_REFUSED;
    }
    return t->rules.tier.enabled && strcmp(c->key, "remote.storage.enable") == 0 ? MIRROR_CONFIG_IGNORED : verdict;
}

/* A new topic begins with the source's value of a local config, unless this cluster has set a default for it. */
static bool stays_local(struct mirror_discovery *d, const struct metadata_topic *t, const char *key,
                        enum mirror_config_verdict verdict)
{
    return metadata_mirror_config_is_local(round_mirror(d->round)->spec, key) &&
           (t != NULL || verdict != MIRROR_CONFIG_COPIED ||
            cluster_config_topic_default(service_metadata(d->service), key) != NULL);
}

static void find_changes(struct mirror_discovery *d, const struct metadata_topic *t,
                         const struct kafka_describe_configs_response_result *from, struct changes *out)
{
    struct uuid origin_id = t != NULL ? metadata_topic_origin(t) : (struct uuid){{0}};

    /* An existing copy differs if it was made or reversed before both clusters had origin ids. */
    out->origin_id = (ProtobufCBinaryData){0};
    if (!uuid_is_nil(&from->origin_id) && !uuid_equal(&from->origin_id, &origin_id)) {
        out->origin_id = (ProtobufCBinaryData){sizeof from->origin_id, (uint8_t *)(uintptr_t)from->origin_id.bytes};
    }
    out->n = 0;
    for (int32_t i = 0; i < from->configs_count && out->n < METADATA_CONFIGS_MAX; i++) {
        struct mirror_config *c = &out->items[out->n];
        enum mirror_config_verdict verdict = judge_for_topic(t, &from->configs[i], c);
        if (stays_local(d, t, c->key, verdict)) {
            continue;
        }
        if (verdict == MIRROR_CONFIG_REFUSED && mirror_config_keeps_records(c->key)) {
            round_block(d->round, "config_not_copied", d->topic, -1, "%s", c->why);
        } else if (verdict != MIRROR_CONFIG_IGNORED && c->why[0] != '\0') {
            note(d, "config_not_copied", d->topic, "%s", c->why);
        }
        if (verdict != MIRROR_CONFIG_COPIED) {
            continue;
        }
        bool resets = must_reset(t, c);
        if (resets || must_set(service_metadata(d->service), t, c)) {
            if (resets) {
                c->value[0] = '\0';
            }
            cairn__command__setting__init(&out->settings[out->n]);
            out->settings[out->n].key = c->key;
            out->settings[out->n].value = c->value;
            out->pointers[out->n] = &out->settings[out->n];
            out->n++;
        }
    }
}

static void create_topic(struct mirror_discovery *d, const struct metadata_mirror *mirror, struct changes *changes)
{
    const struct kafka_metadata_response_topic *from = d->chunk[d->at];
    Cairn__Native__MirroredTopic mirrored = CAIRN__NATIVE__MIRRORED_TOPIC__INIT;
    Cairn__Command__MetadataCommand *placed;
    Cairn__Command__MetadataCommand command;
    Cairn__Command__CreateTopic create;
    struct uuid source_id = from->topic_id;
    char text[ERRMSG_SIZE] = "";
    int rv = control_place_topic(service_control(d->service), d->topic, (uint32_t)from->partitions_count,
                                 mirror->spec->replication, &placed, text);

    if (rv != 0) {
        note(d, "topic_refused", d->topic, "not copied: %s", text[0] != '\0' ? text : err_text(rv));
        return;
    }
    mirrored.mirror = mirror->id;
    mirrored.created_ms = service_wall_ms(d->service);
    mirrored.source_topic_id = (ProtobufCBinaryData){sizeof source_id.bytes, source_id.bytes};
    create = *placed->create_topic;
    create.mirrored = &mirrored;
    create.origin_id = changes->origin_id;
    create.configs = changes->pointers;
    create.n_configs = changes->n;
    command = *placed;
    command.create_topic = &create;
    propose(d, &command);
    message_free(placed);
}

static void add_partitions(struct mirror_discovery *d, const struct metadata_topic *t, uint32_t total)
{
    Cairn__Command__MetadataCommand *command;
    char text[ERRMSG_SIZE] = "";
    int rv = control_place_partitions(service_control(d->service), &t->id, total, &command, text);

    if (rv != 0) {
        note(d, "topic_refused", d->topic, "its new partitions are not copied: %s",
             text[0] != '\0' ? text : err_text(rv));
        return;
    }
    propose(d, command);
    message_free(command);
}

static void alter_topic(struct mirror_discovery *d, const struct metadata_topic *t, struct changes *changes)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__AlterTopic alter = CAIRN__COMMAND__ALTER_TOPIC__INIT;
    Cairn__Command__DeletionDelay delay;
    struct uuid id = t->id;

    config_change_delay(d->service, &command, &delay); /* the change may still be cancelled at the source */
    alter.topic_id = (ProtobufCBinaryData){sizeof id.bytes, id.bytes};
    alter.set = changes->pointers;
    alter.n_set = changes->n;
    alter.origin_id = changes->origin_id;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_ALTER_TOPIC;
    command.alter_topic = &alter;
    propose(d, &command);
}

/* NULL: they are not known, and there is a note. */
static const struct kafka_describe_configs_response_result *configs_of_topic(struct mirror_discovery *d, bool is_new)
{
    const struct kafka_describe_configs_response *m = d->configs->request.response;
    int16_t code = KAFKA_ERROR_UNKNOWN_SERVER_ERROR;

    for (int32_t i = 0; i < m->results_count; i++) {
        if (kafka_string_equal(m->results[i].resource_name, d->chunk[d->at]->name)) {
            code = m->results[i].error_code;
            if (code == 0) {
                return &m->results[i];
            }
        }
    }
    if (code != KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION) {
        note(d, code == KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED ? "not_authorized" : "source_error", d->topic, "%s: %s",
             is_new ? "not copied, because its configs cannot be read" : "its configs are not copied",
             code == KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED
                 ? "the mirror's user needs the DescribeConfigs permission at the source"
                 : kafka_error_name(code));
    }
    return NULL;
}

static void copy_configs(struct mirror_discovery *d, const struct metadata_mirror *mirror,
                         const struct metadata_topic *t)
{
    const struct kafka_describe_configs_response_result *from = configs_of_topic(d, t == NULL);
    struct changes *changes;

    if (from == NULL) {
        return;
    }
    if (t == NULL && mirror->state == MIRROR_PROMOTED) {
        note(d, "topic_left_out", d->topic, "not copied: a promoted mirror adds no topics, until \"cairn mirror add\"");
        return;
    }
    changes = malloc(sizeof *changes);
    if (changes == NULL) {
        return;
    }
    find_changes(d, t, from, changes);
    if (t == NULL) {
        create_topic(d, mirror, changes);
    } else if (changes->n > 0 || changes->origin_id.len > 0) {
        alter_topic(d, t, changes);
    }
    free(changes);
}

/* Whether @t still copies the source's topic @from. If that was created again, the partitions report it. */
static bool follows(const struct metadata_mirror *mirror, const struct metadata_topic *t,
                    const struct kafka_metadata_response_topic *from)
{
    const struct topic_mirroring *m = &t->mirroring;

    return m->mirror == mirror && topic_follows(m) &&
           (uuid_is_nil(&m->source_id) || uuid_is_nil(&from->topic_id) || uuid_equal(&m->source_id, &from->topic_id));
}

static const struct metadata_topic *local_topic(struct mirror_discovery *d,
                                                const struct kafka_metadata_response_topic *from)
{
    snprintf(d->topic, sizeof d->topic, "%.*s", (int)from->name.length, from->name.data);
    return metadata_fsm_topic_named(service_metadata(d->service), d->topic);
}

/* One step for chunk[at]: first its partitions, then its configs. */
static void take_topic(struct mirror_discovery *d, const struct metadata_mirror *mirror)
{
    const struct kafka_metadata_response_topic *from = d->chunk[d->at];
    const struct metadata_topic *t = local_topic(d, from);
    bool ours = t != NULL && follows(mirror, t, from);

    if (ours && !d->partitions_done && (uint32_t)from->partitions_count > t->n_partitions) {
        d->partitions_done = true;
        add_partitions(d, t, (uint32_t)from->partitions_count);
        return;
    }
    if (t == NULL || ours) {
        copy_configs(d, mirror, t);
    }
    d->partitions_done = false;
    d->at++;
}

/* ---- chunks ------------------------------------------------------------------------------------------------------ */

/* A topic that follows stays in step even if the patterns no longer select it. */
static bool needs_configs(struct mirror_discovery *d, const struct metadata_mirror *mirror,
                          const struct kafka_metadata_response_topic *from, bool selected)
{
    const struct metadata_topic *t;

    if (from->name.length <= 0 || from->name.length > METADATA_NAME_MAX) {
        return false;
    }
    t = local_topic(d, from);
    if (t != NULL && t->mirroring.mirror == mirror) {
        return from->error_code == 0 && follows(mirror, t, from);
    }
    if (!selected || metadata_mirror_retired(mirror, d->topic)) {
        return false;
    }
    t = t != NULL ? t : metadata_fsm_topic_like(service_metadata(d->service), d->topic);
    if (t != NULL) {
        note(d, "topic_exists", d->topic, "not copied: this cluster already has a topic with this name%s",
             strcmp(t->name, d->topic) == 0 ? "" : ", apart from '.' and '_'");
    } else if (from->error_code != 0 && !kafka_error_retriable(from->error_code)) {
        note(d, "source_error", d->topic, "not copied: the source answers Metadata with %s",
             kafka_error_name(from->error_code));
    } else if (from->error_code != 0) {
        d->round->incomplete = true;
    }
    return t == NULL && from->error_code == 0 && from->partitions_count > 0;
}

static void configs_received(struct task *task, struct mirror_request *r)
{
    if (r->error != 0) {
        give_up(job_state(task), "source_unreachable", "the topics' configs cannot be read: ", r->text);
    }
}

/* Takes the next chunk. */
static void read_configs(struct task *task)
{
    struct mirror_discovery *d = job_state(task);
    const struct kafka_metadata_response *m = d->selection->metadata.request.response;
    int32_t n = 0;

    for (; d->next_topic < m->topics_count && n < CHUNK_TOPICS; d->next_topic++) {
        const struct kafka_metadata_response_topic *from = &m->topics[d->next_topic];
        bool selected = d->selection->verdicts[d->next_topic] == MIRROR_TOPIC_SELECTED;
        if (needs_configs(d, round_mirror(d->round), from, selected)) {
            d->chunk[n] = from;
            d->resources[n++] = (struct kafka_describe_configs_request_resource){
                .resource_type = MIRROR_RESOURCE_TOPIC, .resource_name = from->name, .configuration_keys_count = -1};
        }
    }
    if (n == 0) {
        job_end_round(task);
        return;
    }
    d->at = 0;
    d->configs_body = (struct kafka_describe_configs_request){.resources = d->resources, .resources_count = n};
    d->configs_body.with_origin_ids = true;
    round_send(d->round, d->configs, configs_received);
}

/* It is repeated after each proposal, and then goes back for the next chunk. */
static void change_topics(struct task *task)
{
    struct mirror_discovery *d = job_state(task);

    while (d->at < d->configs_body.resources_count && !d->proposing) {
        take_topic(d, round_mirror(d->round));
    }
    job_repeat(task, d->at < d->configs_body.resources_count ? 0 : 1, 0);
}

/* ---- the start of a round ---------------------------------------------------------------------------------------- */

static void select_on_worker(void *data)
{
    struct topic_selection *v = data;

    v->error = mirror_select_topics(v->spec, v->metadata.request.response, v->verdicts, v->matched);
}

static void topics_selected(struct task *task, void *data)
{
    const struct topic_selection *v = data;

    if (v->error != 0) {
        give_up(job_state(task), "topic_refused", "the topic patterns cannot be used: ", err_text(v->error));
    }
    for (size_t k = 0; v->error == 0 && k < v->spec->n_topics; k++) {
        if (!v->matched[k]) {
            note(job_state(task), "topic_not_copied", "",
                 "the pattern \"%.200s\" matches no topic that the mirror's user may describe at the source",
                 v->spec->topics[k]);
        }
    }
}

static void select_topics(struct task *task)
{
    struct mirror_discovery *d = job_state(task);
    struct topic_selection *v = d->selection;
    const struct kafka_metadata_response *m = v->metadata.request.response;

    v->spec = task_own(task, message_copy(round_mirror(d->round)->spec), message_free);
    v->verdicts = task_alloc(task, (size_t)m->topics_count, sizeof *v->verdicts);
    if (v->spec != NULL && v->verdicts != NULL) {
        assert(v->spec->n_topics <= MIRROR_PATTERNS_MAX);
        task_on_worker(task, select_on_worker, topics_selected, v);
    }
}

static void topics_received(struct task *task, struct mirror_request *r)
{
    struct mirror_discovery *d = job_state(task);

    if (r->error == 0) {
        return;
    }
    give_up(d, r->error == ERR_AUTHENTICATION ? "not_authorized" : "source_unreachable",
            "the source's topics cannot be listed: ", r->text);
    for (uint32_t i = 0; i < d->job.notes.n; i++) { /* the topics that were left out are still missing */
        const struct mirror_note *n = &d->job.notes.items[i];
        if (n->topic[0] != '\0') {
            (n->blocks ? round_block : round_note)(d->round, n->code, n->topic, -1, "%s", n->text);
        }
    }
}

/* @r begins with a struct mirror_request. */
static void release_request(void *r)
{
    mirror_request_release(r);
}

static void read_topics(struct task *task)
{
    static const struct kafka_metadata_request all_topics = {.topics_count = -1};
    struct mirror_round *round = task->state;
    const struct metadata_mirror *mirror = round_mirror(round);
    struct mirror_discovery *d = round->state;
    char errmsg[ERRMSG_SIZE];

    *d = (struct mirror_discovery){
        .job = d->job,
        .spec_revision = mirror->spec_revision,
        .began_promoted = mirror->state == MIRROR_PROMOTED,
        .round = round,
        .service = task->service,
    };
    d->selection = task_own(task, task_alloc(task, 1, sizeof *d->selection), release_request);
    d->configs = task_own(task, task_alloc(task, 1, sizeof *d->configs), release_request);
    round->notes_max = 2 * (NOTES_MAX + 1);
    if (d->began_promoted) {
        job_schedule(round->job, JOB_NEVER);
    }
    if (round_connect(round, errmsg) != 0) {
        give_up(d, "source_unreachable", "", errmsg);
    } else if (d->selection != NULL && d->configs != NULL) {
        d->configs->request = (struct mirror_request){
            .api = KAFKA_API_DESCRIBE_CONFIGS, .body = &d->configs_body, .timeout_ms = MIRROR_REQUEST_TIMEOUT_MS};
        d->selection->metadata.request = (struct mirror_request){.api = KAFKA_API_METADATA,
                                                                 .version_min = METADATA_VERSION_MIN,
                                                                 .body = &all_topics,
                                                                 .timeout_ms = MIRROR_REQUEST_TIMEOUT_MS};
        d->configs->keeps_response = d->selection->metadata.keeps_response = true;
        round_send(round, &d->selection->metadata, topics_received);
    }
}

static uint64_t discovery_generation(struct service *s, uint64_t key)
{
    const struct metadata_mirror *mirror = metadata_fsm_mirror(service_metadata(s), key);

    return mirror != NULL && !mirror->spec->paused ? mirror_source_connection_version(s, mirror->spec) : 0;
}

static void discovery_tick(struct job *job)
{
    const struct metadata_mirror *mirror = metadata_fsm_mirror(service_metadata(job->instance->service), job->key);
    const struct mirror_discovery *d = job->instance->state;

    if (job->round == NULL &&
        (mirror->spec_revision != d->spec_revision || (d->began_promoted && mirror->state != MIRROR_PROMOTED))) {
        job_schedule(job, 0);
    }
}

static const struct job_step steps[] = {
    {"read_topics", read_topics},
    {"select_topics", select_topics},
    {"read_configs", read_configs},
    {"change_topics", change_topics},
    {0},
};

const struct job_kind mirror_discovery_job = {
    MIRROR_JOB(struct mirror_discovery),
    .name = "mirror_discovery",
    .generation = discovery_generation,
    .tick = discovery_tick,
    .steps = steps,
    .pause_ms = PAUSE_MS,
    .instance.check = mirror_discovery_check,
};
