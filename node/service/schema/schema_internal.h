/* The state of the schema worker and of record validation. */
#ifndef CAIRN_SERVICE_SCHEMA_INTERNAL_H
#define CAIRN_SERVICE_SCHEMA_INTERNAL_H

#include "node/service/schema/service_schema.h"
#include "node/service/service_internal.h"

#define SERVICE_VALIDATION_TURNS 1021

struct schema_feature {
    service_schema_importer *importer;
    struct list schema_works; /* struct service_schema: wait for the worker */
    bool schema_working;
    uint32_t matchings; /* requests whose regular expressions wait for the same worker */
    uint32_t schemas_judged;
    uint64_t schemas_paid_us;   /* the time at which earlier registrations no longer count against the rate */
    struct contract *contracts; /* by subject: those that batches have needed lately */
    uint64_t contracts_sweep_ms;
    uint64_t validation_turns[SERVICE_VALIDATION_TURNS];
};

void service_init_validation(struct service *s); /* sets the hooks of produce */

#endif
