/* Metadata: the brokers, the topics, and the leader of each partition. If a client asks by name for a topic that does
 * not exist, the topic is created, provided that the client and this node both allow it. */
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/name_history.h"
#include "node/fsm/metadata/offsets_topic.h"
#include "node/kafka/kafka_config.h"
#include "node/kafka/kafka_names.h"
#include "node/kafka/kafka_replicas.h"
#include "node/kafka/kafka_workarounds.h"
#include "node/service/consumer/service_group.h"
#include "node/service/health/listener_usage.h"
#include "node/service/hold/held_partitions.h"
#include "node/service/hold/stale_counts.h"
#include "node/service/service_producer.h"
#include "proto/kafka/messages/metadata.h"

/* longest wait for current metadata: a topic may have been created a moment ago on another node */
#define READ_TIMEOUT_MS 1000
#define CREATE_TIMEOUT_MS 10000 /* longest wait for a topic that is created here */
#define NEWS_MS 5               /* a client may notice the death of a node so much earlier than this node does */

struct creation {
    struct kafka_request *r;
    struct service_topic topic;
    int16_t refusal; /* the topic was not created: the error for the client */
};

struct state {
    struct kafka_metadata_request m;
    struct service_topic read;
    struct kafka_request *r;
    struct creation *creations;
    uint32_t n_creations;
    uint32_t pending;
    struct service_wait leaders;
    uint64_t since_ns;  /* the leaders that the answer names were running at this time */
    int32_t topic;      /* the first one that may have a partition without a leader, */
    uint32_t partition; /* and that partition */
    bool has_awaited_counts;
};

/* ---- the answer -------------------------------------------------------------------------------------------------- */

/* Java's admin client and franz-go drop a cached leader or coordinator only when its broker is missing, and franz-go may
 * not ask again for seconds. So, as in Kafka, the answer that names the new leaders no longer lists a dead node. */
static bool is_listed(const struct kafka_request *r, uint32_t node)
{
    return kafka_needs(r, WORKAROUND_LIST_DEAD_BROKER) ? service_node_listed(r->service, node)
                                                       : service_node_presumed_alive(r->service, node);
}

static bool fill_brokers(struct kafka_request *r, struct kafka_metadata_response *response)
{
    const struct metadata_fsm *m = service_metadata(r->service);
    uint32_t n = metadata_fsm_nodes(m);
    bool lists_all = service_is_cut_off(r->service); /* clients forget brokers that are not listed, and would stay here */

    response->brokers = kafka_alloc(r, n, sizeof *response->brokers);
    if (response->brokers == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < n; i++) {
        const struct metadata_node *node = metadata_fsm_node_at(m, i);
        struct kafka_metadata_response_broker *out = &response->brokers[response->brokers_count];
        bool may_serve = lists_all || is_listed(r, node->node) || service_node_behind_cut(r->service, node->node);
        if (!may_serve || !kafka_endpoint(r, node->node, &out->host, &out->port)) {
            continue;
        }
        out->node_id = (int32_t)node->node;
        out->rack = kafka_rack(r, node->node);
        response->brokers_count++;
    }
    return true;
}

static bool fill_partition(struct kafka_request *r, const struct metadata_partition *p,
                           struct kafka_metadata_response_partition *out)
{
    uint32_t leader = kafka_leader_of(r, p, &out->leader_epoch);
    struct kafka_replicas replicas;

    if (kafka_needs(r, WORKAROUND_NO_EPOCH_OF_RECREATED_TOPIC) &&
        name_history_replaced_index(service_metadata(r->service), p->topic) != 0) {
        out->leader_epoch = -1;
    }
    service_note_referral(r->service, &r->ctx, leader);
    out->partition_index = (int32_t)p->partition;
    out->leader_id = leader == 0 ? -1 : (int32_t)leader;
    out->error_code = leader == 0 ? KAFKA_ERROR_LEADER_NOT_AVAILABLE : 0;
    if (!kafka_replicas(r, p, &replicas)) {
        return false;
    }
    out->replica_nodes = replicas.all;
    out->replica_nodes_count = replicas.n_all;
    out->isr_nodes = replicas.in_sync;
    out->isr_nodes_count = replicas.n_in_sync;
    out->offline_replicas = replicas.offline;
    out->offline_replicas_count = replicas.n_offline;
    return true;
}

static bool fill_operations(struct state *s, struct kafka_metadata_response_topic *out)
{
    const char *name;

    if (!s->m.include_topic_authorized_operations) {
        return true;
    }
    name = kafka_text(s->r, out->name);
    if (name != NULL) {
        out->topic_authorized_operations = service_operations(s->r->service, &s->r->ctx, ACL_TOPIC, name);
    }
    return name != NULL;
}

static bool fill_topic(struct state *s, const struct metadata_topic *t, struct kafka_metadata_response_topic *out)
{
    out->name = kafka_string(t->name);
    out->topic_id = t->id;
    out->is_internal = kafka_topic_is_internal(s->r, t);
    out->partitions = kafka_alloc(s->r, t->n_partitions, sizeof *out->partitions);
    if (out->partitions == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        kafka_metadata_response_partition_init(&out->partitions[i]);
        if (!fill_partition(s->r, &t->partitions[i], &out->partitions[i])) {
            return false;
        }
    }
    out->partitions_count = (int32_t)t->n_partitions;
    return fill_operations(s, out);
}

static bool fill_all_topics(struct state *s, struct kafka_metadata_response *response)
{
    const struct metadata_fsm *m = service_metadata(s->r->service);

    response->topics = kafka_alloc(s->r, metadata_readable_topic_count(m), sizeof *response->topics);
    if (response->topics == NULL) {
        return false;
    }
    metadata_for_each_readable_topic (t, m) {
        struct kafka_metadata_response_topic *out = &response->topics[response->topics_count];
        if (!service_sees_topic(s->r->service, &s->r->ctx, t->name)) {
            continue;
        }
        response->topics_count++;
        kafka_metadata_response_topic_init(out);
        if (!fill_topic(s, t, out)) {
            return false;
        }
    }
    return true;
}

static bool by_id(const struct kafka_metadata_request_topic *asked)
{
    return asked->name.length < 0 || !uuid_is_nil(&asked->topic_id);
}

/* A topic that the client may not see takes the same way as one that does not exist. */
static const struct metadata_topic *find(struct kafka_request *r, const struct kafka_metadata_request_topic *asked)
{
    const struct metadata_topic *t = by_id(asked) ? metadata_readable_topic(service_metadata(r->service), &asked->topic_id)
                                                  : kafka_find_readable_topic(r, asked->name);
    return t != NULL && service_sees_topic(r->service, &r->ctx, t->name) ? t : NULL;
}

static bool is_refused(struct kafka_request *r, const struct kafka_metadata_request_topic *asked)
{
    return by_id(asked) ? service_is_refusal(service_authorize_id(r->service, &r->ctx, &asked->topic_id))
                        : kafka_authorize(r, ACL_TOPIC, asked->name) != 0;
}

/* Returns 0, or why no topic can have this name. */
static int check_name(struct kafka_request *r, struct kafka_string name)
{
    char ignored[ERRMSG_SIZE];
    const char *text = kafka_text(r, name);
    return text == NULL ? ERR_NOMEM : metadata_check_topic_name(text, ignored);
}

/* Kafka keeps its own state in topics with these names. A client that asks for one must not get an empty topic that
 * looks like it. */
static bool is_internal(struct kafka_string name)
{
    static const char *const names[] = {OFFSETS_TOPIC_NAME, "__transaction_state", "__share_group_state",
                                        "__cluster_metadata"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (kafka_string_equal(name, kafka_string(names[i]))) {
            return true;
        }
    }
    return false;
}

/* Why the topic is missing: the creation's own error, if there was one. If the metadata leader could not be asked, the
 * topic may exist, so the client gets a retriable error. */
static int16_t why_missing(const struct state *s, int32_t i)
{
    const struct kafka_metadata_request_topic *asked = &s->m.topics[i];
    if (by_id(asked)) {
        return s->read.error != 0 ? KAFKA_ERROR_LEADER_NOT_AVAILABLE : KAFKA_ERROR_UNKNOWN_TOPIC_ID;
    }
    for (uint32_t k = 0; k < s->n_creations; k++) {
        const struct service_topic *t = &s->creations[k].topic;
        if (!kafka_string_equal(asked->name, kafka_string(t->name))) {
            continue;
        }
        if (s->creations[k].refusal != 0) {
            return s->creations[k].refusal;
        }
        if (t->error == ERR_READ_ONLY) { /* a mirror may create it, so the client should keep asking */
            return KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
        }
        if (t->error != 0) {
            /* For errors that may pass, return a code that makes clients ask again. */
            return err_retriable(t->error) ? KAFKA_ERROR_LEADER_NOT_AVAILABLE
                                           : kafka_error_from_err(t->error, KAFKA_CONTROLLER);
        }
    }
    if (check_name(s->r, asked->name) != 0) {
        return KAFKA_ERROR_INVALID_TOPIC;
    }
    if (s->n_creations == KAFKA_AUTO_CREATE_MAX && !is_internal(asked->name)) {
        return KAFKA_ERROR_LEADER_NOT_AVAILABLE; /* the client's next request creates it */
    }
    return s->read.error != 0 ? KAFKA_ERROR_LEADER_NOT_AVAILABLE : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
}

/* Whether the response should have LEADER_NOT_AVAILABLE in place of partitions whose count may be stale, and of which
 * none has a leader. Producers then keep their count, or wait for another node's. Only a client that allows automatic
 * creation expects this error for a whole topic. Others, such as Kafka Streams, could take the topic for deleted. */
static bool withholds_partitions(const struct state *s, const struct metadata_topic *t)
{
    if (!s->m.allow_auto_topic_creation || !stale_counts_are_possible(service_stale_counts(s->r->service))) {
        return false;
    }
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        if (kafka_leader_of(s->r, &t->partitions[i], NULL) != 0) {
            return false;
        }
    }
    return true;
}

static bool fill_asked_topics(struct state *s, struct kafka_metadata_response *response)
{
    int32_t n = s->m.topics_count;

    response->topics = kafka_alloc(s->r, (size_t)n, sizeof *response->topics);
    if (response->topics == NULL) {
        return false;
    }
    for (int32_t i = 0; i < n; i++) {
        struct kafka_metadata_response_topic *out = &response->topics[i];
        const struct metadata_topic *t = find(s->r, &s->m.topics[i]);
        bool refused = is_refused(s->r, &s->m.topics[i]);
        kafka_metadata_response_topic_init(out);
        if (t != NULL && withholds_partitions(s, t)) {
            out->error_code = KAFKA_ERROR_LEADER_NOT_AVAILABLE;
            out->name = kafka_string(t->name);
            out->topic_id = t->id;
        } else if (t != NULL && !fill_topic(s, t, out)) {
            return false;
        }
        if (t != NULL && s->r->ctx.producer != NULL) {
            topic_filter_add(&s->r->ctx.producer->asked, &t->id);
        }
        if (t != NULL) {
            service_identity_note_use(&s->r->session->who, SERVICE_USE_TOPICS);
        } else {
            out->error_code = refused ? KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED : why_missing(s, i);
            out->name = s->m.topics[i].name;
            if (!refused && !by_id(&s->m.topics[i]) && !fill_operations(s, out)) {
                return false;
            }
            out->topic_id = s->m.topics[i].topic_id;
            if (out->name.length < 0 && s->r->version < 12) {
                out->name = kafka_string("");
            }
        }
    }
    response->topics_count = n;
    return true;
}

static bool wants_all(const struct state *s)
{
    return s->m.topics_count < 0 || (s->r->version == 0 && s->m.topics_count == 0);
}

static bool lacks_leader(const struct kafka_metadata_response *response)
{
    bool lacks = false;

    for (int32_t i = 0; i < response->topics_count; i++) {
        const struct kafka_metadata_response_topic *t = &response->topics[i];
        lacks |= t->error_code == KAFKA_ERROR_LEADER_NOT_AVAILABLE;
        for (int32_t k = 0; k < t->partitions_count; k++) {
            lacks |= t->partitions[k].leader_id < 0;
        }
    }
    return lacks;
}

static void answer(struct state *s)
{
    struct kafka_request *r = s->r;
    struct kafka_metadata_response response;
    char cluster_id[UUID_TEXT_SIZE];
    struct uuid id = service_cluster_id(r->service);

    /* A client takes a topic that is missing from the full list for deleted. */
    if (wants_all(s) && service_is_behind(r->service) && !service_is_cut_off(r->service)) {
        kafka_hang_up(r, "this node's metadata is behind, so it cannot list all topics");
        return;
    }
    kafka_metadata_response_init(&response);
    if (!fill_brokers(r, &response) ||
        !(wants_all(s) ? fill_all_topics(s, &response) : fill_asked_topics(s, &response))) {
        kafka_drop(r);
        return;
    }
    response.cluster_id = kafka_string(uuid_format(&id, cluster_id));
    response.controller_id = (int32_t)kafka_controller(r);
    if (s->m.include_cluster_authorized_operations) {
        response.cluster_authorized_operations = kafka_cluster_operations(r);
    }
    service_note_refresh(r->service, &r->ctx, NULL); /* a client asks for all of its topics at once */
    kafka_send_away_if_outdated(r, lacks_leader(&response));
    kafka_answer(r, &response);
}

/* ---- after this node was frozen or cut off ---- */

static void await_leaders(struct service_wait *wait, int error);

static bool counts_are_settled(struct service *service, struct service_wait *wait)
{
    return !stale_counts_must_wait(service_stale_counts(service));
}

/* This is the last step, because the node may have come back during an earlier one. */
static void await_counts(struct state *s)
{
    bool has_topics = wants_all(s) || s->m.topics_count > 0;

    if (!counts_are_settled(s->r->service, &s->leaders) && has_topics && !s->has_awaited_counts) {
        s->has_awaited_counts = true;
        s->topic = 0;
        s->partition = 0;
        s->leaders.holds = counts_are_settled;
        s->leaders.done = await_leaders;
        if (service_await(s->r->service, &s->leaders, STALE_COUNTS_WAIT_MS)) {
            return;
        }
    }
    answer(s);
}

/* ---- partitions without a leader ----------------------------------------------------------------------------------- */

/* The topics are found again each time, because they can be deleted meanwhile. */
static bool have_leaders(struct service *service, struct service_wait *wait)
{
    struct state *s = container_of(wait, struct state, leaders);

    for (; !wants_all(s) && s->topic < s->m.topics_count; s->topic++) {
        const struct metadata_topic *t = find(s->r, &s->m.topics[s->topic]);
        if (t != NULL && !service_topic_has_leaders(service, t, &s->partition)) {
            return false;
        }
        s->partition = 0;
    }
    return true;
}

static void leaders_known(struct service_wait *wait, int error)
{
    (void)error; /* the answer then says which partitions have none */
    await_counts(container_of(wait, struct state, leaders));
}

static void stop_waiting(struct kafka_request *r)
{
    struct state *s = r->state;
    list_remove(&s->leaders.link);
}

static void await_leaders(struct service_wait *wait, int error)
{
    struct state *s = container_of(wait, struct state, leaders);

    s->leaders.holds = have_leaders;
    s->leaders.done = leaders_known;
    if (have_leaders(s->r->service, &s->leaders) ||
        !service_await(s->r->service, &s->leaders, SERVICE_LEADER_TIMEOUT_MS)) {
        await_counts(s);
    }
}

static bool leaders_are_running(struct service *service, struct service_wait *wait)
{
    struct state *s = container_of(wait, struct state, leaders);
    bool confirmed = true;

    for (int32_t i = 0; i < s->m.topics_count; i++) {
        const struct metadata_topic *t = find(s->r, &s->m.topics[i]);
        for (uint32_t k = 0; t != NULL && k < t->n_partitions; k++) {
            confirmed &= service_confirm_leader(service, t->partitions[k].group, s->since_ns);
        }
    }
    return confirmed;
}

/* librdkafka asks as soon as a leader's connection ends. If the answer still names that leader, it asks again only
 * after up to a second. So the answer waits until the leaders have responded, or their links have ended. */
static void await_news(struct state *s)
{
    s->leaders.holds = leaders_are_running;
    s->leaders.done = await_leaders;
    list_init(&s->leaders.link);
    s->r->cleanup = stop_waiting;
    if (leaders_are_running(s->r->service, &s->leaders) || !service_await(s->r->service, &s->leaders, NEWS_MS)) {
        await_leaders(&s->leaders, 0);
    }
}

/* ---- missing topics ---------------------------------------------------------------------------------------------- */

static void release_one(struct state *s)
{
    s->pending--;
    if (s->pending == 0) {
        await_news(s);
    }
}

static void created(struct service_topic *topic)
{
    struct creation *c = container_of(topic, struct creation, topic);
    release_one(c->r->state);
}

static void current(struct service_topic *read)
{
    /* If the leader cannot be asked now, answer with the topics that this node knows. */
    release_one(container_of(read, struct state, read));
}

static uint32_t count_missing(struct state *s)
{
    uint32_t n = 0;
    for (int32_t i = 0; i < s->m.topics_count; i++) {
        n += find(s->r, &s->m.topics[i]) == NULL;
    }
    return n;
}

static int16_t admit(struct kafka_request *r)
{
    const struct kafka_settings *settings = r->session->settings;
    int rv = service_admit_auto_create(r->service, &r->ctx, &settings->auto_create, kafka_default_partitions(r));
    return rv == 0 ? 0 : rv == ERR_BUSY ? KAFKA_ERROR_THROTTLING_QUOTA_EXCEEDED : KAFKA_ERROR_POLICY_VIOLATION;
}

static int create_missing(struct state *s, uint32_t missing)
{
    uint32_t n = missing < KAFKA_AUTO_CREATE_MAX ? missing : KAFKA_AUTO_CREATE_MAX;

    s->creations = kafka_alloc(s->r, n, sizeof *s->creations);
    if (s->creations == NULL) {
        return ERR_NOMEM;
    }
    for (int32_t i = 0; i < s->m.topics_count && s->n_creations < n; i++) {
        const struct kafka_metadata_request_topic *asked = &s->m.topics[i];
        struct creation *c = &s->creations[s->n_creations];
        if (by_id(asked) || find(s->r, asked) != NULL || check_name(s->r, asked->name) != 0 ||
            is_refused(s->r, asked)) {
            continue;
        }
        if (kafka_string_equal(asked->name, kafka_string(OFFSETS_TOPIC_NAME))) {
            service_create_offsets_topic(s->r->service);
        }
        if (is_internal(asked->name)) {
            continue;
        }
        c->r = s->r;
        c->topic.name = kafka_text(s->r, asked->name);
        if (c->topic.name == NULL) {
            return ERR_NOMEM;
        }
        c->refusal = service_authorize_as(s->r->service, &s->r->ctx, ACL_CREATE, ACL_TOPIC, c->topic.name) != 0
                         ? KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED
                         : admit(s->r);
        c->topic.timeout_ms = CREATE_TIMEOUT_MS;
        c->topic.automatic = true;
        c->topic.done = created;
        s->n_creations++;
    }
    return 0;
}

/* False: out of memory. */
static bool drop_repeated_names(struct state *s)
{
    struct kafka_names names;
    int32_t n = 0;

    if (!kafka_names_init(&names, s->r, (size_t)s->m.topics_count)) {
        return false;
    }
    for (int32_t i = 0; i < s->m.topics_count; i++) {
        if (by_id(&s->m.topics[i]) || kafka_names_add(&names, s->m.topics[i].name)->count == 1) {
            s->m.topics[n++] = s->m.topics[i];
        }
    }
    s->m.topics_count = n;
    return true;
}

int kafka_metadata(struct kafka_request *r)
{
    struct state *s = kafka_alloc(r, 1, sizeof *s);
    uint32_t missing;
    uint32_t n;
    int rv;

    if (s == NULL) {
        return ERR_NOMEM;
    }
    s->r = r;
    s->since_ns = env_now_ns(service_env(r->service));
    r->state = s;
    rv = kafka_metadata_request_decode(&r->message, r->version, &r->arena, &s->m);
    if (rv != 0) {
        return rv;
    }
    if (s->m.topics_count > 1 && !drop_repeated_names(s)) {
        return ERR_NOMEM;
    }
    missing = wants_all(s) ? 0 : count_missing(s);
    if (missing > 0 && s->m.allow_auto_topic_creation && kafka_auto_creates(r)) {
        rv = create_missing(s, missing);
        if (rv != 0) {
            return rv;
        }
    }
    n = s->n_creations;
    s->pending = 1; /* one for the loop below: answers may come inside the calls */
    if (missing > n) {
        s->pending++;
        s->read.timeout_ms = READ_TIMEOUT_MS;
        s->read.done = current;
        service_read_metadata(r->service, &r->ctx, &s->read);
    }
    for (uint32_t i = 0; i < n; i++) {
        if (s->creations[i].refusal != 0) {
            continue;
        }
        s->pending++;
        service_create_topic(r->service, &r->ctx, &s->creations[i].topic);
    }
    release_one(s);
    return 0;
}
