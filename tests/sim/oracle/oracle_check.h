/* Checks that count themselves. The linker collects them all, so cairn-sim --checks also lists those that never ran,
 * and tests/sim/run fails for them. */
#ifndef CAIRN_SIM_ORACLE_CHECK_H
#define CAIRN_SIM_ORACLE_CHECK_H

#include "tests/sim/oracle/oracle.h"

struct oracle_check {
    const char *file; /* a row of features.def must name it */
    const char *format;
    const char *with;   /* a second feature that it needs; "": none */
    const char *rarity; /* why a batch of its feature may not reach it; "": each one must */
    uint64_t count;
};

/* The section has pointers, because a compiler may pad larger objects. */
#define ORACLE_CHECK_COUNTED(o, with, rarity, condition, format, ...)                                                  \
    do {                                                                                                               \
        static struct oracle_check this_check = {__FILE__, format, with, rarity, 0};                                   \
        static struct oracle_check *listed_check __attribute__((section("oracle_checks"), used)) = &this_check;        \
        this_check.count++;                                                                                            \
        if (!(condition)) {                                                                                            \
            oracle_violation(o, format, ##__VA_ARGS__);                                                                \
        }                                                                                                              \
    } while (0)

/* Ends the run with a formatted message unless @condition holds. Decide whether the check applies before the macro:
 * a condition such as "p == NULL || ..." would count cases that it has not checked. */
#define ORACLE_CHECK(o, condition, ...) ORACLE_CHECK_COUNTED(o, "", "", condition, __VA_ARGS__)
/* Only runs that also have @feature must reach it. */
#define ORACLE_CHECK_WITH(feature, o, condition, ...) ORACLE_CHECK_COUNTED(o, #feature, "", condition, __VA_ARGS__)
/* Only the sum of all long simulations must reach it, for this @reason. */
#define ORACLE_CHECK_RARE(reason, o, condition, ...) ORACLE_CHECK_COUNTED(o, "", reason, condition, __VA_ARGS__)

extern struct oracle_check *oracle_checks_begin[] __asm__("__start_oracle_checks");
extern struct oracle_check *oracle_checks_end[] __asm__("__stop_oracle_checks");

#endif
