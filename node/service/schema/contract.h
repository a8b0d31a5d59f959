/* The schemas that the keys or the values of a topic may have: the versions of one subject at one moment. One thread makes
 * and releases a contract. Shards and workers check records with it, several at the same time. */
#ifndef CAIRN_SERVICE_CONTRACT_H
#define CAIRN_SERVICE_CONTRACT_H

#include "node/fsm/schema/registry.h"
#include "proto/record/record_iter.h"
#include "proto/schema/schema.h"

#define CONTRACT_BATCH_TOO_SLOW "validating the batch takes too long: send fewer records at a time"

struct contract {
    char *subject;
    uint64_t revision; /* of the subject; 0: it does not exist */
    uint32_t holders;
    bool used;                   /* since the service last looked for contracts to forget */
    struct contract_term *terms; /* by id */
    uint32_t n;
    UT_hash_handle hh;
};

/* With one holder. NULL: out of memory. */
struct contract *contract_new(const struct registry *r, const char *subject) MUST_USE;
void contract_release(struct contract *c); /* NULL is allowed */
bool contract_is_current(const struct contract *c, const struct registry *r);

/* Check that the key or the value of @record names one of the schemas. A null passes. With @full, check its bytes too;
 * then call it on a worker, because it may have to parse the schema first. @text (@size bytes, may be 0) gets the
 * reason, and *@steps grows by the work. If @budget runs out, the record counts as invalid.
 * Errors: ERR_NOT_FOUND it names another schema; ERR_INVALID_RECORD; ERR_NOMEM. */
int contract_check(struct contract *c, const struct record *record, bool key, bool full, size_t *steps,
                   struct record_budget *budget, char *text, size_t size) MUST_USE;

#endif
