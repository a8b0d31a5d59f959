/* Gives the values of a plan to proto/api/change_review.c. No trial request can judge a plan, because the node sees one
 * step at a time, and --check needs no right to send one. */
#include "client/cli/apply/plan.h"
#include "proto/native/merge.h"

struct planned_change {
    struct topic_change base;
    const struct plan *p;
    const Topic *before;
    const Topic *after;
};

static bool default_changes(const struct plan *p, const struct loss_key *k)
{
    bool matters = k->rule != LOSS_NONE && k->rule != LOSS_COMPACTS_SOONER;
    const char *now = matters ? plan_config(p, k->cluster_key, false) : NULL;

    return now != NULL && !text_is(now, plan_config(p, k->cluster_key, true));
}

/* NULL: the built-in default applies. */
static const char *value_of(const struct plan *p, const Topic *t, const struct loss_key *k, bool after)
{
    const Topic defaults = {.configs = p->live.definitions->defaults, .n_configs = p->live.definitions->n_defaults};
    const char *value = topic_config(t, k->key);
    bool is_policy = k->rule == LOSS_NEW_POLICY;

    if (value != NULL) {
        return value;
    }
    if (is_policy && topic_config(t, "schedule.target") != NULL) {
        return "compact";
    }
    value = default_changes(p, k) ? plan_config(p, k->cluster_key, after) : topic_config(&defaults, k->key);
    if (value == NULL || text_is(value, k->value_default)) {
        return NULL;
    }
    return is_policy && text_is(topic_config(t, KEEPS_FAILURES), "true") && text_listed(value, "compact") ? NULL
                                                                                                          : value;
}

static const char *planned_value(const struct topic_change *base, const struct loss_key *k, bool after)
{
    const struct planned_change *c = (const struct planned_change *)base;

    return value_of(c->p, after ? c->after : c->before, k, after);
}

bool loss_defaults_change(const struct plan *p)
{
    for (const struct loss_key *k = loss_keys; k->key != NULL; k++) {
        if (default_changes(p, k)) {
            return true;
        }
    }
    return false;
}

const ConfigLoss *loss_of_topic(const struct plan *p, const Topic *before, const Topic *after)
{
    struct planned_change change = {{planned_value, .ignores_sooner = true}, p, before, after};
    ChangeReview *review = apply_keep_message(message_new(&cairn__native__change_review__descriptor));

    if (review == NULL || !review_topic(review, before->name, &change.base)) {
        apply_out_of_memory();
    }
    return review->n_losses > 0 ? review->losses[0] : NULL;
}

const char *loss_of_config(const struct plan *p, const char *key)
{
    return loss_of_cluster_config(key, plan_config(p, key, false), plan_config(p, key, true),
                                  !text_is(plan_config(p, "bucket.url", false), ""));
}

void loss_new_defaults(const struct plan *p, const Topic *before, const Topic *after, Topic *out)
{
    for (const struct loss_key *k = loss_keys; k->key != NULL; k++) {
        /* Not every topic can be tiered, so that default is copied only in place of the topic's own value. */
        if (default_changes(p, k) && topic_config(after, k->key) == NULL &&
            (k->rule != LOSS_ENDS_TIERING || text_is(topic_config(before, k->key), "true"))) {
            const char *value = value_of(p, after, k, true);
            topic_set_config(out, k->key, value != NULL ? value : k->value_default);
        }
    }
}
