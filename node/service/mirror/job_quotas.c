/* The job that copies the source's quotas. With spec.sync_quotas, each round adds and removes them. */
#include "node/service/mirror/access_copy.h"
#include "proto/kafka/messages/describe_client_quotas.h"

/* False: it has a type that Cairn does not know. */
static bool take_entity(struct mirror_round *round, const struct kafka_describe_client_quotas_response_entry *from,
                        Quota *q)
{
    for (int32_t i = 0; i < from->entity_count; i++) {
        struct kafka_string type = from->entity[i].entity_type;
        struct kafka_string name = from->entity[i].entity_name;
        char *text = access_copy_name(round, name.length < 0 ? kafka_string(QUOTA_DEFAULT) : name);

        if (kafka_string_equal(type, kafka_string("user"))) {
            q->user = text;
        } else if (kafka_string_equal(type, kafka_string("client-id"))) {
            q->client = text;
        } else if (kafka_string_equal(type, kafka_string("ip"))) {
            q->address = text;
        } else {
            return false;
        }
        if (name.length == 0) { /* here that would mean "any" */
            return false;
        }
    }
    return true;
}

static void take_quotas(struct mirror_round *round, const struct kafka_describe_client_quotas_response_entry *from)
{
    struct access_copy *c = round->state;
    Quota entity = CAIRN__NATIVE__QUOTA__INIT;
    bool known = take_entity(round, from, &entity);

    for (int32_t i = 0; i < from->values_count; i++) {
        const char *key = round_text(round, from->values[i].key);
        Quota *q = round_alloc(round, 1, sizeof *q);
        char why[ERRMSG_SIZE] = "Cairn does not support it";

        if (round->job->ended) {
            return;
        }
        *q = entity;
        q->kind = access_number_of(quota_kind_name, key);
        q->value = from->values[i].value;
        if (known && q->kind != QUOTA_NONE && access_check(ACCESS_QUOTAS, &q->base, why) == 0) {
            c->source.items[c->source.n++] = &q->base;
        } else {
            round_note(round, MIRROR_SYNC_DIFFERS, NULL, -1,
                       "the quota %.64s (user \"%.64s\", client id \"%.64s\", IP \"%.64s\") is not copied: %s", key,
                       q->user, q->client, q->address, why);
        }
    }
}

static void quotas_received(struct task *task, struct mirror_request *request)
{
    struct mirror_round *round = task->state;
    const struct kafka_describe_client_quotas_response *m = request->response;
    struct access_copy *c = round->state;
    size_t n = 0;

    if (!access_copy_was_read(round, request, request->error == 0 ? m->error_code : 0)) {
        return;
    }
    for (int32_t i = 0; i < m->entries_count; i++) {
        n += (size_t)m->entries[i].values_count;
    }
    c->removes = access_copy_make_list(round, &c->source, n);
    for (int32_t i = 0; i < m->entries_count; i++) {
        take_quotas(round, &m->entries[i]);
    }
}

static void read_quotas(struct task *task)
{
    static const struct kafka_describe_client_quotas_request all;
    struct mirror_round *round = task->state;
    struct source_request *r = round_alloc(round, 1, sizeof *r);
    const struct metadata_mirror *mirror = round_mirror(round);
    struct access_copy *c = round->state;

    *c = (struct access_copy){.job = c->job,
                              .local = c->local,
                              .table = ACCESS_QUOTAS,
                              .what = "quotas",
                              .syncs = mirror->spec->sync_quotas && mirror_syncs(mirror)};
    round_list_topics(round, "quotas_not_copied", NULL);
    round_start(round, c->syncs);
    if (!round->job->ended) {
        r->request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_CLIENT_QUOTAS, .body = &all};
        round_send(round, r, quotas_received);
    }
}

static const struct job_step quota_steps[] = {
    {"read_quotas", read_quotas},
    {"compare", access_copy_compare},
    {"store", access_copy_store},
    {"log_changes", access_copy_log},
    {0},
};

const struct job_kind mirror_quotas_job = {
    MIRROR_SYNC_JOB(struct access_copy),
    .name = "mirror_quotas",
    .steps = quota_steps,
    .instance.free = access_copy_free,
    .instance.check = access_copy_check,
};
