#include "proto/native/calls.h"

const char *call_name(uint16_t call)
{
    switch (call) {
#define X(NAME, name, number, version_min, version_max)                                                                \
    case number:                                                                                                       \
        return #NAME;
        CALL_TABLE(X)
#undef X
    default:
        return "UNKNOWN_CALL";
    }
}

enum call_index call_index(uint16_t call)
{
    switch (call) {
#define X(NAME, name, number, version_min, version_max)                                                                \
    case number:                                                                                                       \
        return CALL_INDEX_##NAME;
        CALL_TABLE(X)
#undef X
    default:
        return CALL_INDEX_UNKNOWN;
    }
}

int call_check(uint16_t call, uint16_t version)
{
    switch (call) {
#define X(NAME, name, number, version_min, version_max)                                                                \
    case number:                                                                                                       \
        return version >= (version_min) && version <= (version_max) ? 0 : ERR_VERSION;
        CALL_TABLE(X)
#undef X
    default:
        return ERR_UNKNOWN_CALL;
    }
}
