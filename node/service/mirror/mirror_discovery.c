/* A round reads the source's metadata, selects topics on a worker, and then takes them in chunks: it reads a chunk's
 * configs and proposes one change after the other. Whatever fails gets a note, and the next round tries again.
 *
 * A mirror that is promoted as a whole adds nothing. It has one more round, to name the topics that it has left out,
 * and another whenever its settings or the metadata leader change. */
#include "node/service/mirror/mirror_discovery.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/mirror/mirror_rules.h"
#include "node/service/service_internal.h"
#include "proto/kafka/kafka_error.h"
#include "proto/native/merge.h"

#define CHUNK_TOPICS 100
#define PROPOSAL_TIMEOUT_MS 10000
#define METADATA_VERSION_MIN 4

struct note {
    struct list link;
    const char *code;
    char topic[METADATA_NAME_MAX + 1];
    char text[2 * ERRMSG_SIZE];
};

/* The source's topics, and which of them are selected. It outlives its round if a worker has it. */
struct survey {
    struct env_work work;
    struct mirror_discovery *owner; /* NULL: the round has ended */
    bool working;
    struct mirror_request request;
    Cairn__Native__MirrorSpec *spec; /* a copy */
    enum mirror_topic_verdict *verdicts;
    bool *matched;
    int error;
};

struct mirror_discovery {
    struct service *service;
    uint64_t mirror;
    struct mirror_client *client;
    char problem[ERRMSG_SIZE];
    uint64_t spec_revision; /* with which the last round began */
    bool began_promoted;    /* likewise */
    uint64_t next_round_ms;
    struct list notes; /* of the last round */

    /* the round under way */
    struct survey *survey; /* NULL: there is none */
    struct list new_notes;
    uint32_t n_new_notes[2];
    struct kafka_metadata_request all_topics;
    int32_t surveyed; /* topics that earlier chunks have covered */
    struct mirror_request configs;
    struct kafka_describe_configs_request configs_body;
    struct kafka_describe_configs_request_resource resources[CHUNK_TOPICS];
    const struct kafka_metadata_response_topic *chunk[CHUNK_TOPICS];
    int32_t at; /* in @chunk */
    bool partitions_done;
    char topic[METADATA_NAME_MAX + 1]; /* the name of chunk[at] */
    struct cluster_proposal proposal;
    bool proposing;
    struct timer next; /* so that answers inside a call do not nest */
};

/* The configs that a command sets. */
struct changes {
    struct mirror_config items[METADATA_CONFIGS_MAX];
    Cairn__Command__Setting settings[METADATA_CONFIGS_MAX];
    Cairn__Command__Setting *pointers[METADATA_CONFIGS_MAX];
    size_t n;
};

/* ---- notes ------------------------------------------------------------------------------------------------------- */

static void __attribute__((format(printf, 4, 5))) note(struct mirror_discovery *d, const char *code, const char *topic,
                                                       const char *format, ...)
{
    /* One config may be refused for every topic. That must not crowd out the notes about missing topics. */
    uint32_t *count = &d->n_new_notes[strcmp(code, "config_not_copied") == 0];
    struct note *n = *count <= MIRROR_NOTES_MAX ? calloc(1, sizeof *n) : NULL;
    va_list args;

    if (n == NULL) {
        return;
    }
    n->code = code;
    ++*count;
    if (*count > MIRROR_NOTES_MAX) {
        snprintf(n->text, sizeof n->text, "there are more problems; only the first %d are listed", MIRROR_NOTES_MAX);
    } else {
        snprintf(n->topic, sizeof n->topic, "%s", topic);
        va_start(args, format);
        vsnprintf(n->text, sizeof n->text, format, args);
        va_end(args);
    }
    list_push_back(&d->new_notes, &n->link);
}

static void free_notes(struct list *notes)
{
    list_for_each_safe (pos, notes) {
        free(list_entry(pos, struct note, link));
    }
    list_init(notes);
}

static bool is_promoted(const struct mirror_discovery *d)
{
    const struct metadata_mirror *mirror = metadata_fsm_mirror(service_metadata(d->service), d->mirror);

    return mirror != NULL && mirror->state == MIRROR_PROMOTED;
}

/* While the source does not answer, the topics that were left out are still missing. */
static void keep_topic_notes(struct mirror_discovery *d)
{
    list_for_each_safe (pos, &d->notes) {
        if (list_entry(pos, struct note, link)->topic[0] != '\0') {
            list_remove(pos);
            list_push_back(&d->new_notes, pos);
        }
    }
}

void mirror_discovery_notes(const struct mirror_discovery *d, mirror_note_cb each, void *data)
{
    bool promoted = is_promoted(d); /* then a source that is gone is no fault */

    list_for_each (pos, &d->notes) {
        const struct note *n = list_entry(pos, struct note, link);
        if (!promoted || (n->topic[0] != '\0' && strcmp(n->code, "config_not_copied") != 0)) {
            each(data, n->code, n->topic, -1, n->text);
        }
    }
}

/* ---- the end of a round ------------------------------------------------------------------------------------------ */

static void survey_free(struct survey *v)
{
    mirror_request_release(&v->request);
    message_free(v->spec);
    free(v->verdicts);
    free(v->matched);
    free(v);
}

static void end_round(struct mirror_discovery *d)
{
    if (d->survey != NULL && d->survey->working) {
        d->survey->owner = NULL;
    } else if (d->survey != NULL) {
        survey_free(d->survey);
    }
    d->survey = NULL;
    mirror_request_release(&d->configs);
    env_timer_stop(d->service->env, &d->next);
    free_notes(&d->notes);
    list_splice_back(&d->notes, &d->new_notes);
    d->n_new_notes[0] = d->n_new_notes[1] = 0;
    d->next_round_ms = env_now_ms(d->service->env) + MIRROR_DISCOVERY_EVERY_MS - SERVICE_TICK_MS;
}

/* NULL: the round must end. */
static const struct metadata_mirror *active_mirror(const struct mirror_discovery *d)
{
    const struct metadata_mirror *mirror = metadata_fsm_mirror(service_metadata(d->service), d->mirror);

    return mirror != NULL && !mirror->spec->paused && cluster_leads_metadata(d->service->cluster) ? mirror : NULL;
}

/* ---- one topic --------------------------------------------------------------------------------------------------- */

static void proposed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct mirror_discovery *d = container_of(proposal, struct mirror_discovery, proposal);

    d->proposing = false;
    if (d->survey == NULL) {
        return;
    }
    if (error != 0 && !err_retriable(error) && error != ERR_REFUSED) {
        note(d, "topic_refused", d->topic, "cannot be created or changed here: %s",
             reply != NULL && reply->text[0] != '\0' ? reply->text : err_text(error));
    }
    env_timer_start(d->service->env, &d->next, 0);
}

static void propose(struct mirror_discovery *d, Cairn__Command__MetadataCommand *command)
{
    command->version = MAX(command->version, METADATA_CONFIGS_TRUSTED_VERSION);
    d->proposing = true;
    d->proposal = (struct cluster_proposal){.done = proposed, .timeout_ms = PROPOSAL_TIMEOUT_MS};
    cluster_propose(d->service->cluster, command, &d->proposal);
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

static void find_changes(struct mirror_discovery *d, const struct metadata_topic *t,
                         const struct kafka_describe_configs_response_result *from, struct changes *out)
{
    out->n = 0;
    for (int32_t i = 0; i < from->configs_count && out->n < METADATA_CONFIGS_MAX; i++) {
        struct mirror_config *c = &out->items[out->n];
        enum mirror_config_verdict verdict = judge_for_topic(t, &from->configs[i], c);
        if (verdict == MIRROR_CONFIG_REFUSED) {
            note(d, "config_not_copied", d->topic, "%s", c->why);
        } else if (verdict == MIRROR_CONFIG_COPIED && must_set(service_metadata(d->service), t, c)) {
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
    int rv = control_place_topic(d->service->control, d->topic, (uint32_t)from->partitions_count,
                                 mirror->spec->replication, &placed, text);

    if (rv != 0) {
        note(d, "topic_refused", d->topic, "not copied: %s", text[0] != '\0' ? text : err_text(rv));
        return;
    }
    mirrored.mirror = mirror->id;
    mirrored.source_topic_id = (ProtobufCBinaryData){sizeof source_id.bytes, source_id.bytes};
    create = *placed->create_topic;
    create.mirrored = &mirrored;
    create.configs = changes->pointers;
    create.n_configs = changes->n;
    command = *placed;
    command.create_topic = &create;
    command.version = MIRROR_VERSION;
    propose(d, &command);
    message_free(placed);
}

static void add_partitions(struct mirror_discovery *d, const struct metadata_topic *t, uint32_t total)
{
    Cairn__Command__MetadataCommand *command;
    char text[ERRMSG_SIZE] = "";
    int rv = control_place_partitions(d->service->control, &t->id, total, &command, text);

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
    struct uuid id = t->id;

    alter.topic_id = (ProtobufCBinaryData){sizeof id.bytes, id.bytes};
    alter.set = changes->pointers;
    alter.n_set = changes->n;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_ALTER_TOPIC;
    command.alter_topic = &alter;
    propose(d, &command);
}

/* NULL: they are not known, and there is a note. */
static const struct kafka_describe_configs_response_result *configs_of_topic(struct mirror_discovery *d, bool is_new)
{
    const struct kafka_describe_configs_response *m = d->configs.response;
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
    char why[ERRMSG_SIZE];

    if (from == NULL) {
        return;
    }
    if (t == NULL && mirror_is_failed_queue(from, why)) {
        note(d, "topic_not_copied", d->topic, "%s", why);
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
    } else if (changes->n > 0) {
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
    if (t != NULL) {
        note(d, "topic_exists", d->topic, "not copied: this cluster already has a topic with this name");
    } else if (from->error_code != 0 && !kafka_error_retriable(from->error_code)) {
        note(d, "source_error", d->topic, "not copied: the source answers Metadata with %s",
             kafka_error_name(from->error_code));
    }
    return t == NULL && from->error_code == 0 && from->partitions_count > 0;
}

static void configs_read(struct mirror_request *r)
{
    struct mirror_discovery *d = r->data;

    if (r->error != 0) {
        note(d, "source_unreachable", "", "the topics' configs cannot be read: %s", r->text);
        end_round(d);
    } else {
        env_timer_start(d->service->env, &d->next, 0);
    }
}

static void next_chunk(struct mirror_discovery *d, const struct metadata_mirror *mirror)
{
    const struct kafka_metadata_response *m = d->survey->request.response;
    int32_t n = 0;

    for (; d->surveyed < m->topics_count && n < CHUNK_TOPICS; d->surveyed++) {
        const struct kafka_metadata_response_topic *from = &m->topics[d->surveyed];
        if (needs_configs(d, mirror, from, d->survey->verdicts[d->surveyed] == MIRROR_TOPIC_SELECTED)) {
            d->chunk[n] = from;
            d->resources[n++] = (struct kafka_describe_configs_request_resource){
                .resource_type = MIRROR_RESOURCE_TOPIC, .resource_name = from->name, .configuration_keys_count = -1};
        }
    }
    if (n == 0) {
        end_round(d);
        return;
    }
    d->at = 0;
    d->partitions_done = false;
    d->configs_body = (struct kafka_describe_configs_request){.resources = d->resources, .resources_count = n};
    mirror_send(d->client, &d->configs);
}

static void go_on(struct timer *timer)
{
    struct mirror_discovery *d = container_of(timer, struct mirror_discovery, next);
    const struct metadata_mirror *mirror = active_mirror(d);

    if (mirror == NULL) {
        end_round(d);
        return;
    }
    while (d->at < d->configs_body.resources_count) {
        take_topic(d, mirror);
        if (d->proposing || timer_active(&d->next)) {
            return;
        }
    }
    next_chunk(d, mirror);
}

/* ---- the start of a round ---------------------------------------------------------------------------------------- */

static void select_topics(struct env_work *work)
{
    struct survey *v = container_of(work, struct survey, work);

    v->error = mirror_select_topics(v->spec, v->request.response, v->verdicts, v->matched);
}

static void topics_selected(struct env_work *work)
{
    struct survey *v = container_of(work, struct survey, work);
    struct mirror_discovery *d = v->owner;

    v->working = false;
    if (d == NULL) {
        survey_free(v);
        return;
    }
    if (v->error != 0) {
        note(d, "topic_refused", "", "the topic patterns cannot be used: %s", err_text(v->error));
        end_round(d);
        return;
    }
    for (size_t k = 0; k < v->spec->n_topics; k++) {
        if (!v->matched[k]) {
            note(d, "topic_not_copied", "",
                 "the pattern \"%.200s\" matches no topic that the mirror's user may describe at the source",
                 v->spec->topics[k]);
        }
    }
    d->surveyed = 0;
    d->at = d->configs_body.resources_count = 0;
    go_on(&d->next);
}

static void topics_listed(struct mirror_request *r)
{
    struct survey *v = container_of(r, struct survey, request);
    const struct kafka_metadata_response *m = r->response;

    if (r->error == 0) {
        v->verdicts = calloc((size_t)m->topics_count + 1, sizeof *v->verdicts);
        v->matched = calloc(v->spec->n_topics + 1, sizeof *v->matched);
    }
    if (v->verdicts == NULL || v->matched == NULL) {
        note(v->owner, r->error == ERR_AUTHENTICATION ? "not_authorized" : "source_unreachable", "",
             "the source's topics cannot be listed: %s", r->error != 0 ? r->text : err_text(ERR_NOMEM));
        keep_topic_notes(v->owner);
        end_round(v->owner);
        return;
    }
    v->working = true;
    v->work = (struct env_work){.run = select_topics, .done = topics_selected};
    env_work(v->owner->service->env, ENV_QUEUE_POOL, &v->work);
}

static void begin_round(struct mirror_discovery *d, const struct metadata_mirror *mirror)
{
    struct survey *v = calloc(1, sizeof *v);
    size_t size;
    uint8_t *bytes = message_pack(mirror->spec, &size);

    if (v != NULL && bytes != NULL) {
        v->spec = cairn__native__mirror_spec__unpack(NULL, size, bytes);
    }
    free(bytes);
    if (v == NULL || v->spec == NULL) {
        free(v);
        return;
    }
    v->owner = d;
    v->request = (struct mirror_request){
        .api = KAFKA_API_METADATA, .version_min = METADATA_VERSION_MIN, .body = &d->all_topics, .done = topics_listed};
    d->survey = v;
    d->spec_revision = mirror->spec_revision;
    d->began_promoted = mirror->state == MIRROR_PROMOTED;
    mirror_send(d->client, &v->request);
}

void mirror_discovery_tick(struct mirror_discovery *d, const struct metadata_mirror *mirror)
{
    bool finished = d->began_promoted && mirror->state == MIRROR_PROMOTED;
    bool due =
        (!finished && env_now_ms(d->service->env) >= d->next_round_ms) || mirror->spec_revision != d->spec_revision;

    if (d->survey != NULL || d->proposing) {
        return;
    }
    if (active_mirror(d) == NULL) {
        free_notes(&d->notes);
        d->began_promoted = false;
        d->next_round_ms = 0;
    } else if (d->client == NULL) {
        note(d, "source_unreachable", "", "%s", d->problem);
        end_round(d);
    } else if (due) {
        begin_round(d, mirror);
    }
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

struct mirror_discovery *mirror_discovery_new(struct service *s, uint64_t mirror, struct mirror_client *client,
                                              const char *problem)
{
    struct mirror_discovery *d = calloc(1, sizeof *d);

    if (d == NULL) {
        return NULL;
    }
    d->service = s;
    d->mirror = mirror;
    d->client = client;
    snprintf(d->problem, sizeof d->problem, "%s", problem);
    list_init(&d->notes);
    list_init(&d->new_notes);
    timer_init(&d->next, go_on);
    d->all_topics = (struct kafka_metadata_request){.topics_count = -1};
    d->configs = (struct mirror_request){
        .api = KAFKA_API_DESCRIBE_CONFIGS, .body = &d->configs_body, .done = configs_read, .data = d};
    return d;
}

void mirror_discovery_stop(struct mirror_discovery *d)
{
    end_round(d);
    free_notes(&d->notes);
    d->client = NULL;
}

bool mirror_discovery_is_idle(const struct mirror_discovery *d)
{
    return !d->proposing;
}

void mirror_discovery_free(struct mirror_discovery *d)
{
    free(d);
}
