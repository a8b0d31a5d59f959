/* Topics whose records must have a schema. Each batch gets the contracts of its topic, and the shard checks
 * the records with them when it opens the batch. */
#include <stdio.h>
#include <stdlib.h>

#include "node/fsm/metadata/schedule_routes.h"
#include "node/service/schema/contract.h"
#include "node/service/schema/schema_internal.h"
#include "node/service/schema/service_schema.h"
#include "proto/schema/record_limits.h"

#define CONTRACT_IDLE_MS 60000u /* an unused contract is kept at least this long */
#define CONFIRM_MS 5000u

/* A scheduled record must also fit the topic to which it will be delivered. */
enum { KEY, VALUE, TARGET_KEY, TARGET_VALUE, SIDES };

struct service_validation {
    struct record_check check;
    struct record_budget budget;
    struct service_produce_part *part;
    struct contract *contracts[SIDES]; /* NULL: this side is not checked */
    bool full[SIDES];
    struct buf *buf; /* holds the batch for a second attempt */
    uint64_t turn;   /* see turn_of() */
    bool confirmed;  /* the metadata was made current for this batch */
    struct service_barrier barrier;
    /* results of the check */
    bool unknown; /* a record names a schema that is not in its contract */
};

static bool is_key(int side)
{
    return side == KEY || side == TARGET_KEY;
}

/* ---- contracts --------------------------------------------------------------------------------------------------- */

static void forget(struct service *s, struct contract *c)
{
    HASH_DEL(s->schema->contracts, c);
    contract_release(c);
}

static void service_forget_contracts(struct service *s, bool all)
{
    struct contract *c;
    struct contract *next;

    if (!all && env_now_ms(s->env) < s->schema->contracts_sweep_ms) {
        return;
    }
    s->schema->contracts_sweep_ms = all ? 0 : env_now_ms(s->env) + CONTRACT_IDLE_MS;
    HASH_ITER (hh, s->schema->contracts, c, next) {
        if (all || !c->used) {
            forget(s, c);
        } else {
            c->used = false;
        }
    }
}

/* NULL: out of memory. */
static struct contract *acquire(struct service *s, const char *subject)
{
    struct contract *c;

    HASH_FIND_STR(s->schema->contracts, subject, c);
    if (c != NULL && !contract_is_current(c, service_registry(s))) {
        forget(s, c);
        c = NULL;
    }
    if (c == NULL) {
        c = contract_new(service_registry(s), subject);
        if (c == NULL) {
            return NULL;
        }
        HASH_ADD_KEYPTR(hh, s->schema->contracts, c->subject, strlen(c->subject), c);
    }
    c->holders += c->hh.tbl != NULL; /* if the table had no memory, the caller is the only holder */
    c->used = true;
    return c;
}

/* ---- on the shard, or its worker --------------------------------------------------------------------------------- */

static int check_record(struct service_validation *v, const struct record *record, size_t *steps,
                        struct record_fault *fault)
{
    int rv = 0;
    int sides = record->value_length < 0 ? TARGET_KEY : SIDES; /* tombstones are not delivered */

    for (int side = 0; rv == 0 && side < sides; side++) {
        if (v->contracts[side] != NULL) {
            rv = contract_check(v->contracts[side], record, is_key(side), v->full[side], steps, &v->budget,
                                fault->text, sizeof fault->text);
        }
    }
    v->unknown |= rv == ERR_NOT_FOUND;
    return rv;
}

/* The request has timed out. As for a batch that has waited too long for room, nothing is written then. */
static bool is_cancelled(const struct record_budget *budget)
{
    const struct service_validation *v = container_of((uintptr_t)budget, struct service_validation, budget);

    return v->check.slow && v->part->request->answered;
}

static int check_records(struct record_check *check, struct record_iter *records, char *text)
{
    struct service_validation *v = container_of(check, struct service_validation, check);
    struct record_faults *faults = &v->part->op.inspection.faults;
    struct record_fault fault;
    struct record record;
    size_t steps_max = record_batch_steps_max((size_t)(records->end - records->next));
    size_t steps = 0;
    bool valid = true;

    /* Compression must not buy work: a batch of a few kilobytes can have 64 MiB of records. */
    v->budget = (struct record_budget){RECORD_BUDGET_STEPS + RECORD_BATCH_STEPS_PER_BYTE * (size_t)v->part->op.size,
                                       is_cancelled};
    /* An invalid record must not hide that a batch takes too long: HTTP produce would send each record again alone. */
    while ((valid || check->slow || faults->n < faults->max) && record_iter_next(records, &record)) {
        bool too_slow = steps > steps_max;
        int rv = too_slow ? 0 : check_record(v, &record, &steps, &fault);
        if (too_slow || !record_budget_spend(&v->budget, 0)) {
            (void)snprintf(text, ERRMSG_SIZE, CONTRACT_BATCH_TOO_SLOW);
            return is_cancelled(&v->budget) ? ERR_UNKNOWN_OUTCOME : ERR_INVALID_RECORD;
        }
        if (rv == ERR_NOMEM) {
            return rv;
        }
        if (rv != 0 && valid) {
            snprintf(text, ERRMSG_SIZE, "record %d of the batch: %s", (int)record.offset, fault.text);
        }
        if (rv != 0) {
            valid = false;
            record_faults_add(faults, record.offset, fault.text);
        }
    }
    return valid && record_iter_error(records) == 0 ? 0 : ERR_INVALID_RECORD;
}

/* ---- on the request's thread ------------------------------------------------------------------------------------- */

/* Counts the batches of one connection for one partition. Some share a counter; that only costs a client a retry. */
static uint64_t *turn_of(struct service *s, const struct service_produce_part *part)
{
    return &s->schema->validation_turns[(part->op.inspection.client + part->op.group) % SERVICE_VALIDATION_TURNS];
}

static int service_validation_begin(struct service *s, struct service_produce_part *part)
{
    uint8_t levels[SIDES] = {part->op.rules.key_validation, part->op.rules.value_validation};
    const struct metadata_fsm *m = service_metadata(s);
    const struct metadata_topic *target =
        part->op.rules.schedule.enabled ? schedule_rules_of_target(m, metadata_fsm_topic(m, &part->topic_id)) : NULL;
    char subject[METADATA_NAME_MAX + sizeof "-value"];
    struct service_validation *v;

    if (target != NULL) {
        levels[TARGET_KEY] = target->rules.key_validation;
        levels[TARGET_VALUE] = target->rules.value_validation;
    }
    if ((levels[KEY] | levels[VALUE] | levels[TARGET_KEY] | levels[TARGET_VALUE]) == VALIDATION_NONE) {
        return 0;
    }
    v = part->validation = calloc(1, sizeof *v);
    if (v == NULL) {
        return ERR_NOMEM;
    }
    for (int side = 0; side < SIDES; side++) {
        if (levels[side] == VALIDATION_NONE) {
            continue;
        }
        const struct metadata_topic *t = side < TARGET_KEY ? metadata_fsm_topic(m, &part->topic_id) : target;
        snprintf(subject, sizeof subject, "%s-%s", t->name, is_key(side) ? "key" : "value");
        v->full[side] = levels[side] == VALIDATION_FULL;
        v->check.slow |= v->full[side];
        v->contracts[side] = acquire(s, subject);
        if (v->contracts[side] == NULL) {
            return ERR_NOMEM;
        }
    }
    v->check.run = check_records;
    v->part = part;
    v->buf = buf_acquire(part->op.buf);
    v->turn = ++*turn_of(s, part);
    part->op.inspection.check = &v->check;
    return 0;
}

/* True: a contract was out of date. */
static bool renew(struct service *s, struct service_validation *v, int *error)
{
    bool renewed = false;
    for (int side = 0; side < SIDES; side++) {
        struct contract *old = v->contracts[side];
        if (old != NULL && !contract_is_current(old, service_registry(s))) {
            v->contracts[side] = acquire(s, old->subject);
            *error = v->contracts[side] == NULL ? ERR_NOMEM : *error;
            contract_release(old);
            renewed = true;
        }
    }
    return renewed;
}

static void confirmed(struct service_barrier *barrier, int error)
{
    struct service_validation *v = container_of(barrier, struct service_validation, barrier);
    struct service_produce_part *part = v->part;
    struct service *s = part->request->service;

    if (part->request->answered || (error == 0 && !renew(s, v, &error))) {
        part->op.op.done(&part->op.op);
        return;
    }
    if (error != 0 || v->turn != *turn_of(s, part)) { /* the batch must not fall behind a later one */
        part->op.error = ERR_LEADER_NOT_READY;
        snprintf(part->op.text, sizeof part->op.text, "this node did not know the schema yet: send the batch again");
        part->op.op.done(&part->op.op);
        return;
    }
    part->op.buf = buf_acquire(v->buf);
    service_submit(s, part->op.group, &part->op.op);
}

static bool service_validation_doubts(struct service *s, struct service_produce_part *part)
{
    struct service_validation *v = part->validation;
    if (part->op.error != ERR_INVALID_RECORD || !v->unknown || v->confirmed || s->ending) {
        return false;
    }
    v->confirmed = true;
    v->barrier.done = confirmed;
    service_barrier(s, &v->barrier, CONFIRM_MS);
    return true;
}

static void service_validation_free(struct service_validation *v)
{
    for (int side = 0; side < SIDES; side++) {
        contract_release(v->contracts[side]);
    }
    buf_release(v->buf);
    free(v);
}

void service_init_validation(struct service *s)
{
    s->hooks.validation_begin = service_validation_begin;
    s->hooks.validation_doubts = service_validation_doubts;
    s->hooks.validation_free = service_validation_free;
}

void service_schemas_tick(struct service *s)
{
    service_forget_contracts(s, false);
}

void service_free_schemas(struct service *s)
{
    service_forget_contracts(s, true);
}
