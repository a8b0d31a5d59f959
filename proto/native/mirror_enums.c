#include "proto/native/mirror_enums.h"

#include <stdint.h>
#include <string.h>

#define X(constant, string) string,
static const char *const copy_states[] = {MIRROR_COPY_STATES(X) NULL};
static const char *const promotions[] = {MIRROR_PROMOTIONS(X) NULL};
static const char *const readinesses[] = {MIRROR_READINESSES(X) NULL};
static const char *const actions[] = {MIRROR_ACTIONS(X) NULL};
#undef X

static unsigned index_of(const char *const *names, const char *name)
{
    unsigned i = 0;

    while (names[i] != NULL && strcmp(names[i], name) != 0) {
        i++;
    }
    return i;
}

const char *mirror_copy_state_name(enum mirror_copy_state state)
{
    return copy_states[state];
}

const char *mirror_promotion_name(enum mirror_promotion promotion)
{
    return promotions[promotion];
}

const char *mirror_readiness_name(enum mirror_readiness readiness)
{
    return readinesses[readiness];
}

char *mirror_action_name(enum mirror_action action)
{
    return (char *)(uintptr_t)actions[action];
}

enum mirror_copy_state mirror_copy_state_of(const char *name)
{
    return index_of(copy_states, name);
}

enum mirror_promotion mirror_promotion_of(const char *name)
{
    return index_of(promotions, name);
}

enum mirror_readiness mirror_readiness_of(const char *name)
{
    return index_of(readinesses, name);
}

enum mirror_action mirror_action_of(const Cairn__Native__ChangeMirrorRequest *request)
{
    enum mirror_action action = index_of(actions, request->action);

    if (request->switchover != NULL && action == MIRROR_PAUSE) {
        return request->switchover->cancelling ? MIRROR_CANCEL_SWITCHOVER : MIRROR_CONFIRM_SWITCHOVER;
    }
    return request->switchover != NULL && action == MIRROR_RESUME ? MIRROR_END_SWITCHOVER : action;
}
