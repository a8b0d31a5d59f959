#include "node/service/schema/service_schema.h"

#include <stdlib.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/schema/schema_internal.h"

#define BURST_US 10000000u /* the registrations of this much time may come at once */

const struct registry *service_registry(const struct service *s)
{
    return metadata_fsm_registry(service_metadata(s));
}

uint32_t service_registry_version(const struct service *s)
{
    return metadata_fsm_version(service_metadata(s));
}

bool service_is_ending(const struct service *s)
{
    return s->ending;
}

static void confirmed(struct cluster_barrier *barrier, int error)
{
    struct service_schema *c = container_of(barrier, struct service_schema, barrier);
    c->next(c, error);
}

void service_schema_confirm(struct service *s, const struct service_context *ctx, struct service_schema *c,
                            uint32_t timeout_ms)
{
    service_enter(ctx);
    c->barrier.done = confirmed;
    c->barrier.timeout_ms = timeout_ms;
    cluster_barrier(service_cluster(s), &c->barrier);
}

static void proposed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service_schema *c = container_of(proposal, struct service_schema, proposal);
    c->reply = *reply;
    c->next(c, error);
}

void service_schema_propose(struct service *s, const struct service_context *ctx, struct service_schema *c,
                            Cairn__Command__MetadataCommand *command, uint32_t timeout_ms)
{
    service_enter(ctx);
    c->proposal.user = ctx->who->principal;
    c->proposal.done = proposed;
    c->proposal.timeout_ms = timeout_ms;
    cluster_propose(service_cluster(s), command, &c->proposal);
}

/* ---- workers ---------------------------------------------------------------------------------------------------- */

static void work_run(struct env_work *work)
{
    struct service_schema *c = container_of(work, struct service_schema, work);
    c->run(c);
}

static void work_next(struct service *s);

static void work_done(struct env_work *work)
{
    struct service_schema *c = container_of(work, struct service_schema, work);
    c->service->schema->schema_working = false;
    work_next(c->service);
    c->next(c, 0);
}

static void work_next(struct service *s)
{
    struct list *pos = s->schema->schema_working ? NULL : list_pop_front(&s->schema->schema_works);
    if (pos != NULL) {
        struct service_schema *c = list_entry(pos, struct service_schema, link);
        s->schema->schema_working = true;
        c->work.run = work_run;
        c->work.done = work_done;
        env_work(s->env, ENV_QUEUE_POOL, &c->work);
    }
}

void service_schema_work(struct service *s, struct service_schema *c, void (*run)(struct service_schema *c))
{
    c->service = s;
    c->run = run;
    list_push_back(&s->schema->schema_works, &c->link);
    work_next(s);
}

bool service_schema_enter(struct service *s)
{
    if (s->schema->schemas_judged == SERVICE_SCHEMAS_JUDGED_MAX) {
        return false;
    }
    s->schema->schemas_judged++;
    return true;
}

void service_schema_leave(struct service *s)
{
    assert(s->schema->schemas_judged > 0);
    s->schema->schemas_judged--;
}

bool service_schema_may_register(struct service *s)
{
    uint64_t rate = (uint64_t)cluster_config_number(service_metadata(s), CLUSTER_CONFIG_SCHEMA_REGISTRATIONS);
    uint64_t now_us = env_now_ms(s->env) * 1000;
    uint64_t paid_us = (s->schema->schemas_paid_us > now_us ? s->schema->schemas_paid_us : now_us) + 1000000 / rate;

    if (paid_us > now_us + BURST_US) {
        return false;
    }
    s->schema->schemas_paid_us = paid_us;
    return true;
}

bool service_matching_enter(struct service *s)
{
    if (s->schema->matchings == SERVICE_MATCHINGS_MAX) {
        return false;
    }
    s->schema->matchings++;
    return true;
}

void service_matching_leave(struct service *s)
{
    s->schema->matchings--;
}

int service_init_schemas(struct service *s)
{
    s->schema = calloc(1, sizeof *s->schema);
    if (s->schema == NULL) {
        return ERR_NOMEM;
    }
    list_init(&s->schema->schema_works);
    service_init_validation(s);
    return 0;
}

void service_set_schema_importer(struct service *s, service_schema_importer *importer)
{
    s->schema->importer = importer;
}

void service_import_schema(struct service *s, struct service_schema_import *import)
{
    assert(s->schema->importer != NULL);
    s->schema->importer(s, import);
}
