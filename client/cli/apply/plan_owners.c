/* Decides which --name owns a declared thing.
 *
 * The first to create a thing owns it. So when two names apply the same things at once, each may get some of them, and
 * --prune would later delete half of an application. There is no lock, which a killed run would leave behind. Instead,
 * both runs notice it when they compare again, and the one that was first takes over what it had planned to create. By
 * then all of it exists, so the other run's remaining requests change no owner. */
#include "client/cli/apply/plan.h"
#include "proto/native/operate.pb-c.h"

static const char *id_of(const struct owned *thing)
{
    return apply_format("%s %s", thing->kind, thing->key);
}

void owner_note_created(struct plan *p, const struct owned *thing, enum phase phase)
{
    const char *id = item_add(&p->created, id_of(thing), NULL)->key;

    if (p->first_created == NULL || phase < p->first_phase) {
        p->first_created = id;
        p->first_phase = phase;
    }
}

bool owner_must_change(struct plan *p, const struct owned *thing, const char *owner)
{
    bool has_owner = owner != NULL && owner[0] != '\0';

    if (text_is(owner, p->name)) {
        return false;
    }
    if (p->adopt) {
        return true;
    }
    if (has_owner && p->done != NULL && item_find(p->done->created, id_of(thing)) != NULL) {
        p->rival = owner;
        p->rival_was_first = p->rival_was_first || text_is(id_of(thing), p->done->first_created);
        return p->takes_back;
    }
    if (has_owner && item_find(p->other_owners, owner) == NULL) {
        item_add(&p->other_owners, owner, NULL);
        plan_warn(p, thing->at,
                  "%s %s was created with --name %s, so --prune with that name can delete it, like all else that the "
                  "name has created. --adopt takes it over",
                  thing->kind, thing->name, owner);
    }
    return false;
}

void owner_show_change(struct plan *p, const struct owned *thing, const char *owner)
{
    plan_field(plan_change(p, "alter", thing->kind, thing->name), "owner", owner, p->name);
}

/* The nodes do this themselves for topics, users, ACLs and quotas. */
void owner_keep_newer(struct plan *p, enum phase phase)
{
    struct live now = {.cli = p->live.cli, .needs_only_group_configs = p->live.needs_only_group_configs};

    for (size_t i = 0; i < p->n_steps[phase] && !p->adopt && !p->takes_back; i++) {
        const struct plan_request *request = &p->steps[phase][i]->real;
        const Cairn__Native__ClusterConfigRequest *m = request->message;

        for (size_t k = 0; request->call == CALL_CLUSTER_CONFIG && k < m->n_changes; k++) {
            KeyValue *change = m->changes[k];
            if (!text_begins(change->key, MANAGED_BY ".") || !text_is(change->value, p->name)) {
                continue;
            }
            if (now.configs == NULL && !live_read_configs(&now)) {
                p->live.status = now.status;
                return;
            }
            const struct live_config *owner = item_value(now.configs, change->key);
            if (owner != NULL && !text_is(owner->value, plan_config(p, change->key, false))) {
                change->value = admin_borrow(owner->value);
            }
        }
    }
}

/* A run that has seen the rival's things in its plan has begun later, and may not have planned all of them. */
bool owner_wins(const struct plan *p)
{
    return !p->rival_was_first && item_find(p->done->other_owners, p->rival) == NULL;
}
