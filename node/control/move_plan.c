#include "node/control/move_plan.h"

#include <stddef.h>

#include "proto/base/mutant.h"

static const struct metadata_replica *listed(const struct move_view *v, uint64_t replica)
{
    for (uint32_t i = 0; i < v->n_listed; i++) {
        if (v->listed[i].replica == replica) {
            return &v->listed[i];
        }
    }
    return NULL;
}

static const struct move_member *member(const struct move_view *v, uint64_t replica)
{
    for (uint32_t i = 0; i < v->n_members; i++) {
        if (v->members[i].replica == replica) {
            return &v->members[i];
        }
    }
    return NULL;
}

/* A member that the metadata does not list had damaged records and got a successor. Its data is gone. */
static bool leaves(const struct move_view *v, const struct move_member *m)
{
    const struct metadata_replica *r = listed(v, m->replica);
    return r == NULL || r->removing;
}

static bool is_marked(const struct move_view *v, const struct move_member *m)
{
    const struct metadata_replica *r = listed(v, m->replica);
    return r != NULL && r->renew;
}

static bool dead(const struct move_view *v, const struct move_member *m)
{
    return !m->alive || listed(v, m->replica) == NULL;
}

static struct move_step step(enum move_kind kind, uint64_t replica, uint32_t node)
{
    return (struct move_step){.kind = kind, .replica = replica, .node = node};
}

static struct move_step wait(const char *why)
{
    return (struct move_step){.kind = MOVE_WAIT, .why = why};
}

/* Whether a majority of the voters would be level after @changed was promoted or removed. */
static bool majority_level(const struct move_view *v, const struct move_member *changed)
{
    uint32_t voters = 0;
    uint32_t level = 0;
    for (uint32_t i = 0; i < v->n_members; i++) {
        const struct move_member *m = &v->members[i];
        if (m->voter == (m != changed)) {
            voters++;
            level += m->level && !dead(v, m);
        }
    }
    return level > voters / 2 || MUTANT(MOVE_UNCHECKED);
}

/* What the plan has to know of all members. */
struct survey {
    uint32_t voters;
    uint32_t wanted;                   /* replicas in the end */
    uint32_t origin;                   /* replicas in the beginning */
    uint32_t leaving;                  /* voters */
    uint32_t ready;                    /* wanted learners that are level */
    const struct move_member *learner; /* one of these */
    const struct move_member *dead;    /* a voter that leaves and is dead */
    const struct move_member *living;  /* a voter that leaves, lives and does not lead */
    const struct move_member *heir;    /* a wanted voter that is level and could lead */
};

static bool leads_as_well(const struct move_member *m, const struct move_member *best)
{
    return best == NULL || m->rank >= best->rank;
}

static struct survey survey(const struct move_view *v)
{
    struct survey s = {0};
    for (uint32_t i = 0; i < v->n_listed; i++) {
        s.wanted += !v->listed[i].removing;
        s.origin += !v->listed[i].adding;
    }
    for (uint32_t i = 0; i < v->n_members; i++) {
        const struct move_member *m = &v->members[i];
        bool goes = leaves(v, m);
        s.voters += m->voter;
        s.leaving += m->voter && goes;
        if (!m->voter && !goes && (m->level || MUTANT(MOVE_PROMOTES_EMPTY))) {
            s.ready++;
            s.learner = m;
        } else if (m->voter && goes && m->replica != v->self && dead(v, m)) {
            s.dead = m;
        } else if (m->voter && goes && m->replica != v->self) {
            s.living = m;
        } else if (m->voter && !goes && m->level && m->replica != v->self && leads_as_well(m, s.heir)) {
            s.heir = m;
        }
    }
    return s;
}

/* An even number of voters tolerates no more failures than one voter less. So a change may lead to such a number only
 * if that is the goal, or if another change can follow at once. */
static bool may_rest(const struct survey *s, uint32_t voters)
{
    return voters % 2 == 1 || voters == s->wanted;
}

static bool may_remove(const struct survey *s)
{
    uint32_t least = s->origin < s->wanted ? s->origin : s->wanted;
    return s->voters > least && (may_rest(s, s->voters - 1) || s->leaving > 1 || s->ready > 0);
}

/* Two voters need each other. If one of them loses its disk, the group has no majority even when the removed voter
 * returns. So a third voter whose disk may return stays until its successor votes. */
static bool dead_voter_stays(const struct move_view *v, const struct survey *s)
{
    return s->voters == 3 && s->ready > 0 && listed(v, s->dead->replica) != NULL && !MUTANT(MOVE_LEAVES_TWO);
}

/* Whether the group can do without the voter @m for as long as a copy takes, and the copy can begin. */
static bool can_spare(const struct move_view *v, const struct move_member *m)
{
    for (const struct move_member *other = v->members; other < v->members + v->n_members; other++) {
        if (other != m && !(other->level && other->steady)) {
            return false;
        }
    }
    return m->alive;
}

/* The members are the wanted replicas, all as voters. The leader is renewed last, so that it hands over only once. With
 * fewer than three voters nothing is renewed, and the end of the move clears the marks. */
static struct move_step renew_voter(const struct move_view *v)
{
    struct move_step next = wait("the other replicas are not all in sync, or a node is down or may stop");
    const struct move_member *heir = NULL;
    const struct move_member *chosen = NULL;
    bool any = false;

    for (const struct move_member *m = v->members; m < v->members + v->n_members; m++) {
        any |= is_marked(v, m);
        if (is_marked(v, m) && can_spare(v, m) && (chosen == NULL || chosen->replica == v->self)) {
            chosen = m;
        }
        if (m->replica != v->self && leads_as_well(m, heir)) {
            heir = m;
        }
    }
    if (!any || v->n_members < MOVE_RENEWAL_VOTERS_MIN) {
        return step(MOVE_DONE, 0, 0);
    }
    if (chosen != NULL && chosen->replica != v->self) {
        next = step(MOVE_REMOVE, chosen->replica, chosen->node);
    } else if (chosen != NULL && heir != NULL) {
        next = step(MOVE_HAND_OVER, heir->replica, heir->node);
    }
    next.renews = true;
    return next;
}

/* Whether the voters are still those with which the move began. */
static bool untouched(const struct move_view *v)
{
    for (uint32_t i = 0; i < v->n_listed; i++) {
        const struct move_member *m = member(v, v->listed[i].replica);
        if ((m != NULL && m->voter) == v->listed[i].adding) {
            return false;
        }
    }
    return true;
}

/* A replica that has left must be copied again if the move is cancelled. So, as in Kafka, none leaves before all new ones
 * are in sync. A repair does not wait for that, and an exchange that has begun goes on. */
static bool awaits_other_copies(const struct move_view *v, const struct survey *s)
{
    uint32_t staying = s->voters - s->leaving;

    return s->leaving > 0 && s->dead == NULL && untouched(v) && staying + s->ready < s->wanted;
}

/* All wanted replicas are members. Exchange voters. */
static struct move_step exchange(const struct move_view *v)
{
    struct survey s = survey(v);

    if (s.living != NULL && ((s.ready == 0 && s.voters < v->n_members && MUTANT(MOVE_REMOVES_EARLY)) ||
                             (s.dead != NULL && MUTANT(MOVE_REMOVES_LIVING)))) {
        return step(MOVE_REMOVE, s.living->replica, s.living->node);
    }
    if (awaits_other_copies(v, &s)) {
        return wait("the new replicas are not in sync yet");
    }
    if (s.dead != NULL && !dead_voter_stays(v, &s) && (s.ready > 0 || may_rest(&s, s.voters - 1) || may_remove(&s)) &&
        majority_level(v, s.dead)) {
        return step(MOVE_REMOVE, s.dead->replica, s.dead->node);
    }
    if (s.learner != NULL && (may_rest(&s, s.voters + 1) || s.leaving > 0 || s.ready > 1) &&
        majority_level(v, s.learner)) {
        return step(MOVE_PROMOTE, s.learner->replica, s.learner->node);
    }
    if (s.living != NULL && may_remove(&s) && majority_level(v, s.living)) {
        return step(MOVE_REMOVE, s.living->replica, s.living->node);
    }
    if (s.leaving == 1 && s.dead == NULL && s.living == NULL && s.heir != NULL && may_remove(&s)) {
        return step(MOVE_HAND_OVER, s.heir->replica, s.heir->node); /* a leader cannot remove itself */
    }
    if (s.leaving == 0 && s.voters == s.wanted && s.voters == v->n_members) {
        return renew_voter(v);
    }
    return wait(s.ready > 0 || s.voters > s.wanted ? "no majority of the new members is alive and in sync"
                                                   : "the new replicas are not in sync yet");
}

struct move_step move_plan(const struct move_view *v)
{
    if (v->needless && untouched(v)) {
        return step(MOVE_CANCEL, 0, 0);
    }
    for (uint32_t i = 0; i < v->n_members; i++) {
        const struct move_member *m = &v->members[i];
        if (listed(v, m->replica) == NULL && m->replica >= v->issued) {
            return wait("this node's metadata is older than the group's members");
        }
        if (!m->voter && (leaves(v, m) || is_marked(v, m))) {
            return step(MOVE_REMOVE, m->replica, m->node);
        }
        if (is_marked(v, m) && m->replica != v->self && v->n_members < v->n_listed && MUTANT(RENEW_TWO_TOGETHER)) {
            return step(MOVE_REMOVE, m->replica, m->node);
        }
    }
    for (uint32_t i = 0; i < v->n_listed; i++) {
        const struct metadata_replica *r = &v->listed[i];
        if (!r->removing && member(v, r->replica) == NULL && (r->returning || !v->lacks_room[i])) {
            return step(r->returning && !MUTANT(MOVE_TAKES_BACK) ? MOVE_RENEW : MOVE_ADD, r->replica, r->node);
        }
    }
    return exchange(v);
}
