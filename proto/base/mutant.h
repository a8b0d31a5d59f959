/* Known kinds of bugs that can be switched on, one at a time, to check that the simulation finds them
 * (tests/sim/mutants). Each is a condition at the place in the code where the decision is made:
 *
 *     if (batch->producer_epoch < p->epoch && !MUTANT(EPOCH_FENCE_IGNORED)) {
 *
 * Without CAIRN_MUTANTS the macro is the constant false, and none of this is compiled. In a build with CAIRN_MUTANTS,
 * at most one mutant is selected for the whole process, before anything else runs; this is the only mutable global
 * variable. MUTANT() must be the last part of a condition, because it counts how often it was reached. */
#ifndef CAIRN_MUTANT_H
#define CAIRN_MUTANT_H

#include <stdbool.h>

#if defined(CAIRN_MUTANTS) && CAIRN_MUTANTS
/* Other builds do not read the table, so that a new mutant does not recompile and lint most of the product. */
enum mutant {
    MUTANT_NONE,
#define X(name, what) MUTANT_##name,
#include "proto/base/mutants.def"
#undef X
    MUTANT_COUNT
};

#define MUTANT(name) (mutant_state.selected == MUTANT_##name && ++mutant_state.times > 0)

extern struct mutant_state {
    enum mutant selected;
    unsigned long long times; /* how often the mutant was reached */
} mutant_state;

/* Select a mutant; "" or NULL: none. False: there is no mutant with this name. */
bool mutant_select(const char *name);
const char *mutant_name(enum mutant mutant);
#else
#define MUTANT(name) false
#endif

#endif
