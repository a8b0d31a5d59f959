#define HASH_NONFATAL_OOM 1
#include "client/src/engine/outcomes.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/engine/accum.h"
#include "proto/base/mutant.h"

#define CONFIRMATION_BIT (UINT64_C(1) << 63) /* no thread has such a number */

struct owner_failure {
    uint64_t owner;
    struct failure failure;
    bool is_told; /* to somebody; the owner's next flush returns it all the same */
    UT_hash_handle hh;
};

static void describe(const struct batch *b, struct failure *out)
{
    const char *cause = b->text != NULL ? b->text : err_text(b->status);

    out->code = b->status;
    /* The text ends with its advice, so a long name gives way to it. */
    (void)snprintf(out->text, sizeof out->text, "topic %.*s partition %u: %.190s", strlen(cause) > 120 ? 35 : 100,
                   b->partition->topic->name, b->partition->partition, cause);
}

static struct owner_failure *find_failure(const struct outcomes *o, uint64_t owner)
{
    struct owner_failure *kept;

    HASH_FIND(hh, o->failures, &owner, sizeof owner, kept);
    return kept;
}

/* NULL: out of memory. */
static struct owner_failure *add_failure(struct outcomes *o, uint64_t owner)
{
    struct owner_failure *kept = calloc(1, sizeof *kept);

    if (kept == NULL) {
        return NULL;
    }
    kept->owner = owner;
    HASH_ADD(hh, o->failures, owner, sizeof owner, kept);
    if (kept->hh.tbl == NULL) {
        free(kept);
        return NULL;
    }
    return kept;
}

static void keep_failure(struct outcomes *o, uint64_t owner, const struct batch *b)
{
    struct owner_failure *kept = find_failure(o, owner);

    if (o->unflushed.code == 0) {
        describe(b, &o->unflushed);
    }
    if (kept != NULL && (!kept->is_told || o->has_callback)) {
        return; /* a failure that was told gives way only to one that is not */
    }
    if (kept == NULL) {
        kept = add_failure(o, owner);
    }
    if (kept == NULL) {
        describe(b, &o->unassigned);
        return;
    }
    describe(b, &kept->failure);
    kept->is_told = o->has_callback;
}

static void confirm(struct outcomes *o, const struct batch *b, int32_t record)
{
    uint64_t owner = batch_owner(b, record);
    struct confirmation *c;

    HASH_FIND(hh, o->waiting, &owner, sizeof owner, c);
    if (c == NULL) {
        return;
    }
    HASH_DEL(o->waiting, c);
    c->partition = b->partition->partition;
    c->offset = b->base_offset >= 0 ? b->base_offset + record : -1;
    if (b->status != 0) {
        describe(b, &c->failure);
    }
    c->done(c);
}

void outcomes_note(struct outcomes *o, const struct batch *b)
{
    if (b->status == 0 && o->waiting == NULL) {
        return;
    }
    for (int32_t i = 0; i < b->builder.count; i++) {
        if ((batch_owner(b, i) & CONFIRMATION_BIT) != 0) {
            confirm(o, b, i);
        } else if (b->status != 0) {
            keep_failure(o, MUTANT(FLUSH_ANSWERS_FOR_OTHERS) ? OWNER_ANY : batch_owner(b, i), b);
        }
    }
}

struct failure outcomes_take(struct outcomes *o, uint64_t owner)
{
    struct failure failure = o->unassigned;

    if (owner == OWNER_ANY && o->unflushed.code != 0) {
        failure = o->unflushed;
        o->unflushed.code = 0;
        for (struct owner_failure *each = o->failures; each != NULL; each = each->hh.next) {
            each->is_told = true;
        }
    }
    struct owner_failure *kept = find_failure(o, owner);
    if (kept == NULL) {
        kept = find_failure(o, OWNER_ANY);
    }
    if (kept == NULL) {
        return failure;
    }
    if (failure.code == 0) {
        failure = kept->failure;
    }
    assert(o->failures != NULL);
    HASH_DEL(o->failures, kept);
    free(kept);
    return failure;
}

int outcomes_untold(const struct outcomes *o)
{
    for (const struct owner_failure *kept = o->failures; kept != NULL; kept = kept->hh.next) {
        if (!kept->is_told && !MUTANT(CLOSE_HIDES_FAILURE)) {
            return kept->failure.code;
        }
    }
    return o->unassigned.code;
}

void outcomes_clear(struct outcomes *o)
{
    struct owner_failure *kept = o->failures;

    HASH_CLEAR(hh, o->failures);
    while (kept != NULL) {
        struct owner_failure *next = kept->hh.next;
        free(kept);
        kept = next;
    }
    o->unflushed.code = 0;
    o->unassigned.code = 0;
}

int outcomes_await(struct outcomes *o, struct confirmation *c)
{
    c->owner = CONFIRMATION_BIT | o->confirmations++;
    c->failure.code = 0;
    HASH_ADD(hh, o->waiting, owner, sizeof c->owner, c);
    return c->hh.tbl != NULL ? 0 : ERR_NOMEM;
}

void outcomes_abandon(struct outcomes *o, struct confirmation *c)
{
    HASH_DEL(o->waiting, c);
}
