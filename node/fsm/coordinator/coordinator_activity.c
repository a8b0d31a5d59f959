/* What the evaluation of a group's lag needs besides its offsets: its members, its last activity, and its losses. */
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/coordinator/streams.h"
#include "node/fsm/coordinator/watched_groups.h"
#include "proto/base/mutant.h"

bool group_is_dormant(const struct coordinator *c, const struct saved_group *g)
{
    return g->n_members == 0 && !consumer_is_share(g->managed, g->protocol_type) &&
           consumer_groups_time(c->fsm) - consumer_groups_active_ms(g) >= CONSUMER_DORMANT_MS &&
           !watched_groups_has(c->watched, g->id->data) && !MUTANT(ABSENT_GROUP_WARNS);
}

static void fill_saved(const struct consumer_groups *fsm, const struct saved_group *saved, struct coordinator_fetch *f)
{
    struct coordinator_activity *a = &f->activity;
    const struct consumer_offset *o = NULL;
    int64_t to_wall_ms = consumer_groups_entry_time(fsm) - consumer_groups_time(fsm);
    int64_t active_ms = consumer_groups_active_ms(saved);

    for (uint32_t i = 0; i < f->n_parts && (o = consumer_groups_listed_next(saved, o)) != NULL; i++) {
        f->parts[i].imported = o->import_round != 0;
        /* Without members, only the commits tell what a group still reads. */
        f->parts[i].abandoned = o->abandoned || (!f->by_members && active_ms - o->commit_ms >= CONSUMER_DORMANT_MS);
        f->parts[i].jump = o->jump;
        f->parts[i].jump.at_ms += to_wall_ms;
        a->commit_stamp = MAX(a->commit_stamp, o->commit_ms);
    }
    a->commits_alone = f->n_parts > 0 && (!f->by_members || a->commit_stamp > saved->empty_since_ms);
    a->active_ms = MAX(a->commit_stamp, saved->empty_since_ms) + to_wall_ms;
    a->uptime_hours = saved->uptime_hours;
}

int coordinator_fill_activity(const struct coordinator *c, const struct saved_group *saved, const struct live_group *g,
                              struct coordinator_fetch *f)
{
    struct coordinator_activity *a = &f->activity;

    if (saved != NULL) {
        fill_saved(c->fsm, saved, f);
        a->dormant = g == NULL && group_is_dormant(c, saved);
    }
    if (g == NULL || g->n_members == 0) {
        return 0;
    }
    a->members = calloc(g->n_members, sizeof *a->members);
    if (a->members == NULL) {
        return ERR_NOMEM;
    }
    a->managed = g->managed;
    a->not_ready = managed_state(g) == COORDINATOR_NOT_READY;
    list_for_each (pos, &g->members) {
        const struct consumer_member *m = &list_entry(pos, struct live_member, link)->info;
        struct blob **partitions = &a->members[a->n_members].partitions;

        a->members[a->n_members++] = (struct coordinator_owner){
            .id = blob_acquire(m->id),
            .client_id = blob_acquire(m->client_id),
            .host = blob_acquire(m->client_host),
        };
        if (g->streams.topology == NULL) {
            *partitions = blob_acquire(g->managed ? m->managed.assigned : m->assignment);
        } else if (streams_partitions(g->streams.topology, &g->streams.topics, m->managed.assigned, partitions) != 0) {
            return ERR_NOMEM;
        }
    }
    return 0;
}

void coordinator_activity_release(struct coordinator_activity *a)
{
    for (uint32_t i = 0; i < a->n_members; i++) {
        blob_release(a->members[i].id);
        blob_release(a->members[i].client_id);
        blob_release(a->members[i].host);
        blob_release(a->members[i].partitions);
    }
    free(a->members);
    blob_release(a->losses);
    *a = (struct coordinator_activity){0};
}
