#include "proto/schema/field_regex.h"

#include <re2/re2.h>

#include <cstdio>
#include <memory>
#include <new>

/* In the worst case, each byte of a value takes a step for each instruction. \pL alone has about 1,200. */
#define PROGRAM_MAX 4000

struct field_regex {
    RE2 compiled;

    field_regex(const char *pattern, const RE2::Options &options) : compiled(pattern, options)
    {
    }
};

int field_regex_new(const char *pattern, struct field_regex **out, char *errmsg)
try {
    RE2::Options options(RE2::Quiet);
    options.set_max_mem(1 << 20);
    options.set_never_capture(true);
    auto r = std::make_unique<field_regex>(pattern, options);
    if (!r->compiled.ok() || r->compiled.ProgramSize() > PROGRAM_MAX) {
        snprintf(errmsg, ERRMSG_SIZE, "%s", r->compiled.ok() ? "it is too complex" : r->compiled.error().c_str());
        return ERR_INVALID;
    }
    *out = r.release();
    return 0;
} catch (const std::bad_alloc &) {
    return ERR_NOMEM;
}

void field_regex_free(struct field_regex *r)
{
    delete r;
}

bool field_regex_finds(const struct field_regex *r, const char *text, size_t size)
try {
    return RE2::PartialMatch(re2::StringPiece(text, size), r->compiled);
} catch (const std::bad_alloc &) {
    return false;
}
