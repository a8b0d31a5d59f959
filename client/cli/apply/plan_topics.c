/* Plans topics. A declared topic has exactly the declared configs. Its owner is the config managed.by=NAME/TOPIC, which
 * names the topic so that a copy under another name, from a restore or an undelete, has no owner. */
#include <stdlib.h>

#include "client/cli/apply/plan.h"
#include "client/cli/output/ui.h"
#include "client/cli/topics/topic_configs.h"
#include "proto/native/partition_hold.h"

#define PARTITIONER "once.partitioner"
#define SCHEDULE_TARGET "schedule.target"
#define TIERED "remote.storage.enable"
/* Safeguards that an operator may have set by hand. Only a declared value changes them. */
#define KEPT_CONFIGS MANAGED_BY ", deletion.protection, schedule.paused, " KEEPS_FAILURES

static const char *owner_of(const Topic *t)
{
    const char *value = topic_config(t, MANAGED_BY);
    const char *slash = value != NULL ? strchr(value, '/') : NULL;

    return slash != NULL && text_is(slash + 1, t->name) ? apply_copy(value, (size_t)(slash - value)) : "";
}

static const char *count_text(uint32_t n)
{
    return n > 0 ? apply_format("%u", n) : NULL;
}

static struct step *topic_step(struct plan *p, enum phase phase, const struct item *declared)
{
    const struct node *configs = ((const struct declared_topic *)declared->value)->configs;
    struct step *step = plan_step(p, phase, declared->at, apply_format("topic %s", declared->key));

    for (size_t i = 0; i < configs->n; i += 2) {
        APPEND(step->keys.items, step->keys.n, configs->items[i]);
    }
    return step;
}

static bool has_bucket(const struct plan *p, bool after)
{
    return !text_is(plan_config(p, "bucket.url", after), "");
}

static bool awaits_bucket(const struct plan *p, const Topic *t)
{
    return !has_bucket(p, false) && has_bucket(p, true) && text_is(topic_config(t, TIERED), "true");
}

/* The configs that a node can judge now. Tiering needs a bucket, which this plan may bring. */
static Topic checkable(const struct plan *p, const Topic *t)
{
    Topic out = {0};

    for (size_t i = 0; i < t->n_configs; i++) {
        if (!awaits_bucket(p, t) || !text_is(t->configs[i]->key, TIERED)) {
            APPEND(out.configs, out.n_configs, t->configs[i]);
        }
    }
    return out;
}

/* The value that @t will have, if it or the cluster sets one. */
static const char *planned_config(const struct plan *p, const Topic *t, const char *key)
{
    return topic_config(t, key) != NULL ? topic_config(t, key) : plan_config(p, apply_format("log.%s", key), true);
}

static bool compacts(const struct plan *p, const Topic *t)
{
    const char *policy = planned_config(p, t, "cleanup.policy");

    return topic_config(t, SCHEDULE_TARGET) != NULL || (policy != NULL && text_listed(policy, "compact"));
}

/* Whether the topic @t is tiered when its request is sent, but not in a trial, or the other way round. */
static bool tiering_differs(const struct plan *p, const Topic *t, const Topic *now)
{
    const char *own = topic_config(t, TIERED);
    bool was_default = has_bucket(p, false) && text_is(plan_config(p, TIERED, false), "true");
    /* Existing topics are altered before the defaults change. */
    bool is_default = has_bucket(p, true) && text_is(plan_config(p, TIERED, now == NULL), "true");

    if (own != NULL) {
        return text_is(own, "true") && has_bucket(p, false) != has_bucket(p, true);
    }
    return is_default && !was_default && !compacts(p, now != NULL ? now : t);
}

/* What a node will check once the plan has changed the bucket or the default. */
static void check_tiering(const struct plan *p, const struct node *at, const Topic *t)
{
    static const char *const limits[] = {"retention.ms", "retention.bytes"};

    if (!has_bucket(p, true)) {
        problem(at, "a tiered topic needs a bucket, and this plan resets bucket.url");
    } else if (compacts(p, t)) {
        problem(at, "a tiered topic cannot be compacted");
    }
    for (size_t i = 0; i < 2; i++) {
        const char *own = topic_config(t, apply_format("local.%s", limits[i]));
        const char *all = planned_config(p, t, limits[i]);
        long long local = own != NULL ? strtoll(own, NULL, 10) : -2;
        long long total = all != NULL ? strtoll(all, NULL, 10) : -1;
        if (total >= 0 && (local == -1 || local > total)) {
            problem(at, "local.%s=%lld must not be larger than %s=%lld", limits[i], local, limits[i], total);
        }
    }
}

static struct plan_request create_request(const struct plan *p, const Topic *t, Topic configs, bool trial)
{
    Cairn__Native__CreateTopicRequest *m = apply_message(&cairn__native__create_topic_request__descriptor);

    m->name = t->name;
    m->partitions = t->partitions;
    m->replication = t->replication;
    m->configs = configs.configs;
    m->n_configs = configs.n_configs;
    m->validate_only = trial;
    m->timeout_ms = p->live.cli->timeout_ms / 10 * 9;
    return (struct plan_request){CALL_CREATE_TOPIC, m};
}

static const char *config_or(const Topic *t, const char *key, const char *absent)
{
    return topic_config(t, key) != NULL ? topic_config(t, key) : absent;
}

/* A topic's own value may have to fit one that it inherits, and a trial would be judged by the old default. */
static void add_new_defaults(const struct plan *p, const Topic *t, Topic *trial)
{
    static const struct {
        const char *own;
        const char *inherited;
        const char *cluster_key;
    } pairs[] = {
        {"min.compaction.lag.ms", "max.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"},
        {"max.compaction.lag.ms", "min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms"},
        {TIERED, "cleanup.policy", "log.cleanup.policy"},
        {"local.retention.ms", "retention.ms", "log.retention.ms"},
        {"local.retention.bytes", "retention.bytes", "log.retention.bytes"},
    };

    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
        const char *own = topic_config(t, pairs[i].own);
        const char *after = plan_config(p, pairs[i].cluster_key, true);
        if (own != NULL && !text_is(own, "false") && topic_config(t, pairs[i].inherited) == NULL && after != NULL &&
            !text_is(after, plan_config(p, pairs[i].cluster_key, false))) {
            topic_set_config(trial, pairs[i].inherited, after);
        }
    }
}

/* A trial sees a schedule topic's target as it is now, so what the plan makes of the target is checked here. */
static void check_target(struct plan *p, const struct item *declared, struct step *step, const Topic *trial)
{
    const Topic *t = ((const struct declared_topic *)declared->value)->topic;
    const char *name = config_or(t, SCHEDULE_TARGET, "");
    const struct declared_topic *target = item_value(p->declared->topics, name);

    if (target == NULL) {
        return;
    }
    if (topic_config(target->topic, SCHEDULE_TARGET) != NULL) {
        problem(step->at, "topic %s is a schedule topic, and so cannot be a target", name);
    } else if (!text_is(config_or(target->topic, "once.by", "none"), "none") &&
               !text_is(config_or(t, PARTITIONER, "murmur2"), config_or(target->topic, PARTITIONER, "murmur2"))) {
        problem(step->at, "topic %s needs the same once.partitioner as its target, which has once.by", t->name);
    }
    if (item_find(p->live.topics, name) != NULL) {
        return;
    }
    /* The trial ends at the missing target. The node judges the rest in a second one, as for an ordinary topic. */
    Topic ordinary = {0};
    step->expected = "does not exist";
    for (size_t i = 0; i < trial->n_configs; i++) {
        if (!text_begins(trial->configs[i]->key, "schedule.") && !text_is(trial->configs[i]->key, "cleanup.policy")) {
            APPEND(ordinary.configs, ordinary.n_configs, trial->configs[i]);
        }
    }
    topic_set_config(&ordinary, "cleanup.policy", "compact");
    topic_step(p, PHASE_CREATE_SCHEDULES, declared)->trial = create_request(p, t, ordinary, true);
    item_for_each (other, p->live.topics) {
        if (text_is(topic_config(other->value, SCHEDULE_TARGET), t->name)) {
            problem(step->at, "topic %s is the target of %s, and so cannot be a schedule topic", t->name, other->key);
        }
    }
}

static void create(struct plan *p, const struct item *declared, struct item **new_names)
{
    const Topic *t = ((const struct declared_topic *)declared->value)->topic;
    enum phase phase = topic_config(t, SCHEDULE_TARGET) != NULL ? PHASE_CREATE_SCHEDULES : PHASE_CREATE;
    struct step *step = topic_step(p, phase, declared);
    json_t *change = plan_change(p, "create", "topic", t->name);
    char *likeness = apply_format("%s", t->name);
    Topic all = {0};

    for (char *dot = likeness; (dot = strchr(dot, '.')) != NULL;) {
        *dot = '_';
    }
    if (item_find(*new_names, likeness) != NULL) {
        problem(declared->at, "topic %s collides with %s: names must differ in more than '.' and '_'", t->name,
                (const char *)item_value(*new_names, likeness));
    }
    item_add(new_names, likeness, t->name)->at = declared->at;
    if (t->partitions > 0) {
        plan_field(change, "partitions", NULL, count_text(t->partitions));
    }
    if (t->replication > 0) {
        plan_field(change, "replication", NULL, count_text(t->replication));
    }
    for (size_t i = 0; i < t->n_configs; i++) {
        plan_field(change, t->configs[i]->key, NULL, t->configs[i]->value);
        APPEND(all.configs, all.n_configs, t->configs[i]);
    }
    topic_set_config(&all, MANAGED_BY, apply_format("%s/%s", p->name, t->name));
    step->real = create_request(p, t, all, false);
    Topic trial = checkable(p, &all);
    add_new_defaults(p, t, &trial);
    if (tiering_differs(p, t, NULL)) {
        check_tiering(p, declared->at, t);
    }
    step->trial = create_request(p, t, trial, true);
    check_target(p, declared, step, &trial);
    owner_note_created(p, &(struct owned){"topic", t->name, t->name, declared->at}, phase);
}

static struct plan_request alter_request(const struct plan *p, char *name, Topic changes, bool trial)
{
    Cairn__Native__AlterTopicRequest *m = apply_message(&cairn__native__alter_topic_request__descriptor);

    *(trial ? &m->trial : &m->name) = name;
    m->configs = changes.configs;
    m->n_configs = changes.n_configs;
    m->confirmed = p->allows_loss;
    m->timeout_ms = p->live.cli->timeout_ms / 10 * 9;
    return (struct plan_request){CALL_ALTER_TOPIC, m};
}

/* If defaults change too, the topic first gets the new ones as its own. Otherwise it would have its new configs with
 * the old defaults for a moment, and that mixture might delete records. */
static void alter_configs(struct plan *p, const struct item *declared, const Topic *now, const Topic *changes)
{
    struct step *step = topic_step(p, PHASE_ALTER, declared);
    Topic bridge = {0};
    Topic first = {0};
    Topic second = {0};

    loss_new_defaults(p, now, ((const struct declared_topic *)declared->value)->topic, &bridge);
    for (size_t i = 0; i < changes->n_configs; i++) {
        if (topic_config(&bridge, changes->configs[i]->key) == NULL) {
            APPEND(first.configs, first.n_configs, changes->configs[i]);
        }
    }
    for (size_t i = 0; i < bridge.n_configs; i++) {
        APPEND(first.configs, first.n_configs, bridge.configs[i]);
        topic_set_config(&second, bridge.configs[i]->key, "");
    }
    step->real = alter_request(p, now->name, first, false);
    step->trial = alter_request(p, now->name, checkable(p, &first), true);
    if (awaits_bucket(p, &first)) { /* only the node knows whether the topic was ever compacted */
        struct step *history = topic_step(p, PHASE_ALTER, declared);
        history->trial = alter_request(p, now->name, first, true);
        history->expected = "needs a bucket";
    }
    if (second.n_configs > 0) {
        topic_step(p, PHASE_INHERIT, declared)->real = alter_request(p, now->name, second, false);
    }
}

static struct plan_request held_partitions_request(const struct plan *p, const Topic *wanted, bool trial)
{
    Cairn__Native__AddHeldPartitionsRequest *m = apply_message(&cairn__native__add_held_partitions_request__descriptor);

    m->name = wanted->name;
    m->partitions = wanted->partitions;
    m->producer_wait_ms = HOLD_DEFAULT_WAIT_MS;
    m->is_default_wait = true;
    m->validate_only = trial;
    m->timeout_ms = p->live.cli->timeout_ms / 10 * 9;
    return (struct plan_request){CALL_ADD_HELD_PARTITIONS, m};
}

static struct plan_request partitions_request(const struct plan *p, const Topic *wanted, bool trial)
{
    if (p->keeps_order) {
        return held_partitions_request(p, wanted, trial);
    }
    Cairn__Native__CreatePartitionsRequest *m = apply_message(&cairn__native__create_partitions_request__descriptor);
    *(trial ? &m->trial : &m->name) = wanted->name;
    m->partitions = wanted->partitions;
    m->give_up_order = p->gives_up_order || p->only_checks;
    m->refuse_keys = true;
    m->timeout_ms = p->live.cli->timeout_ms / 10 * 9;
    return (struct plan_request){CALL_CREATE_PARTITIONS, m};
}

static void add_partitions(struct plan *p, const struct item *declared, const Topic *wanted)
{
    struct step *step = topic_step(p, PHASE_PARTITIONS, declared);

    step->trial = partitions_request(p, wanted, true);
    step->real = partitions_request(p, wanted, false);
}

static void set_replication(struct plan *p, const struct item *declared, const Topic *now, const Topic *wanted)
{
    struct step *step = topic_step(p, PHASE_REPLICAS, declared);

    for (uint32_t i = 0; i < now->partitions || i < wanted->partitions; i++) {
        APPEND(step->moves, step->n_moves,
               ((struct cairn_move){.topic = now->name, .partition = i, .replicas = wanted->replication}));
    }
    step->n_trial_moves = now->partitions;
    if (wanted->replication < now->replication || now->replication == 0) {
        /* A partition needs a majority of its replicas. */
        plan_warn(p, declared->at, "topic %s %s replicas: with %u, it survives the loss of %u node%s", now->name,
                  now->replication > 0 ? "loses" : "may lose", wanted->replication, (wanted->replication - 1) / 2,
                  (wanted->replication - 1) / 2 == 1 ? "" : "s");
    } else if (warning_of_replicas(wanted->replication) != NULL) {
        plan_warn(p, declared->at, "%s", warning_of_replicas(wanted->replication));
    }
}

static void alter(struct plan *p, const struct item *declared, const Topic *now)
{
    const Topic *wanted = ((const struct declared_topic *)declared->value)->topic;
    bool moves = wanted->replication > 0 && wanted->replication != now->replication;
    bool grows = wanted->partitions > now->partitions;
    Topic changes = {0};

    if (wanted->partitions > 0 && wanted->partitions < now->partitions) {
        plan_field(plan_change(p, "alter", "topic", now->name), "partitions", count_text(now->partitions),
                   count_text(wanted->partitions));
        problem(node_get(declared->at, "partitions") != NULL ? node_get(declared->at, "partitions") : declared->at,
                "topic %s has %u partitions, and cannot have fewer: declare %u", now->name, now->partitions,
                now->partitions);
    }
    for (size_t i = 0; i < wanted->n_configs; i++) {
        if (!topic_config_equals(topic_config(now, wanted->configs[i]->key), wanted->configs[i]->value)) {
            APPEND(changes.configs, changes.n_configs, wanted->configs[i]);
        }
    }
    for (size_t i = 0; i < now->n_configs; i++) {
        const char *key = now->configs[i]->key;

        if (topic_config(wanted, key) == NULL && now->configs[i]->value[0] != '\0' && !text_listed(KEPT_CONFIGS, key)) {
            topic_set_config(&changes, key, "");
        }
    }
    const ConfigLoss *loss = changes.n_configs > 0 || p->defaults_change ? loss_of_topic(p, now, wanted) : NULL;
    if (!moves && !grows && changes.n_configs == 0 && loss == NULL) {
        return;
    }
    json_t *change = plan_change(p, "alter", "topic", now->name);
    plan_loss(p, change, loss != NULL ? loss->text : NULL);
    if (grows) {
        plan_field(change, "partitions", count_text(now->partitions), count_text(wanted->partitions));
        if (!p->keeps_order && !p->gives_up_order) {
            plan_loss(p, change, "moves keys to other partitions");
        }
        add_partitions(p, declared, wanted);
    }
    loss_count(p, change, loss);
    if (moves) {
        plan_field(change, "replication", now->replication > 0 ? count_text(now->replication) : "mixed",
                   count_text(wanted->replication));
        set_replication(p, declared, now, wanted);
    }
    for (size_t i = 0; i < changes.n_configs; i++) {
        plan_field(change, changes.configs[i]->key, topic_config(now, changes.configs[i]->key),
                   changes.configs[i]->value);
    }
    if (changes.n_configs > 0 && tiering_differs(p, wanted, now)) {
        check_tiering(p, declared->at, wanted);
    }
    if (changes.n_configs > 0) {
        alter_configs(p, declared, now, &changes);
    }
}

/* Unless it declares one, or "" for the default, a schedule topic gets its target's partitioner, as with cairn schedule
 * create, and keeps it. */
static void imply_partitioner(const struct plan *p, const struct declared_topic *t, const Topic *now)
{
    Topic *wanted = t->topic;
    const char *target = topic_config(wanted, SCHEDULE_TARGET);

    if (target == NULL || topic_config(wanted, PARTITIONER) != NULL ||
        (now == NULL && node_get(t->configs, PARTITIONER) != NULL)) {
        return;
    }
    const struct declared_topic *declared = item_value(p->declared->topics, target);
    const Topic *from = declared != NULL ? declared->topic : item_value(p->live.topics, target);

    from = now != NULL ? now : from;
    if (from != NULL && topic_config(from, PARTITIONER) != NULL) {
        topic_set_config(wanted, PARTITIONER, topic_config(from, PARTITIONER));
    }
}

static void check_owner(struct plan *p, const struct item *declared)
{
    const Topic *now = item_value(p->live.topics, declared->key);
    struct owned topic = {"topic", declared->key, declared->key, declared->at};
    Topic changes = {0};

    if (now == NULL || now->configs_hidden || now->mirrored || !owner_must_change(p, &topic, owner_of(now))) {
        return;
    }
    struct step *step = topic_step(p, PHASE_ALTER, declared);
    topic_set_config(&changes, MANAGED_BY, apply_format("%s/%s", p->name, now->name));
    step->real = alter_request(p, now->name, changes, false);
    step->trial = alter_request(p, now->name, changes, true);
    owner_show_change(p, &topic, owner_of(now));
}

static void plan_declared(struct plan *p, const struct item *declared, struct item **new_names)
{
    const Topic *now = item_value(p->live.topics, declared->key);

    imply_partitioner(p, declared->value, now);
    if (now == NULL) {
        create(p, declared, new_names);
    } else if (now->configs_hidden) {
        problem(declared->at, "you may not read the configs of topic %s: this needs describe-configs on it", now->name);
    } else {
        alter(p, declared, now);
    }
}

/* One of the topics that `cairn group retries` creates. It is prepared when retries are switched on, is created again
 * while they are declared, and is not pruned while they are on. */
static void imply_topic(struct plan *p, const struct item *retries, char *name, struct item **implied,
                        struct item **new_names)
{
    const Topic *now = item_value(p->live.topics, name);
    const struct declared_topic *declared = item_value(p->declared->topics, name);
    const struct item *by = item_find(p->declared->configs, retries->key);

    if (declared != NULL && topic_config(declared->topic, KEEPS_FAILURES) == NULL &&
        node_get(declared->configs, KEEPS_FAILURES) == NULL &&
        (!text_is(plan_config(p, retries->key, false), "true") || now == NULL ||
         topic_config(now, KEEPS_FAILURES) != NULL)) {
        topic_set_config(declared->topic, KEEPS_FAILURES, "true");
    }
    if (declared != NULL || item_find(*implied, name) != NULL) {
        return;
    }
    struct declared_topic *t = apply_alloc(sizeof *t);
    struct item *item = item_add(implied, name, t);
    *t = (struct declared_topic){apply_message(&cairn__native__topic_definition__descriptor),
                                 apply_alloc(sizeof(struct node))};
    item->at = by != NULL ? by->at : NULL;
    t->topic->name = name;
    topic_set_config(t->topic, KEEPS_FAILURES, "true");
    if (now == NULL) {
        t->topic->partitions = 1;
        topic_set_config(t->topic, "max.message.bytes", "16777216");
        topic_set_config(t->topic, "retention.ms", "2592000000");
    }
    for (size_t i = 0; now != NULL && i < now->n_configs; i++) {
        if (!text_is(now->configs[i]->key, KEEPS_FAILURES)) {
            APPEND(t->topic->configs, t->topic->n_configs, now->configs[i]);
        }
    }
    if (!text_is(plan_config(p, retries->key, false), "true") || (now != NULL ? p->defaults_change : by != NULL)) {
        plan_declared(p, item, new_names);
    }
    if (by != NULL) {
        check_owner(p, item);
    }
}

/* To declare KEEPS_FAILURES is to ask for the delivery of the topic's records. */
static void check_existing_topic(struct plan *p, const struct item *retries, const char *group, const char *suffix)
{
    const char *name = apply_format("%s%s", group, suffix);
    const struct declared_topic *declared = item_value(p->declared->topics, name);
    const struct item *by = item_find(p->declared->configs, retries->key);
    const struct node *at = by != NULL ? by->at : NULL;
    bool is_explicit = declared != NULL && node_get(declared->configs, KEEPS_FAILURES) != NULL;
    struct existing_records found;

    if (p->live.status != EXIT_OK || item_value(p->live.topics, name) == NULL) {
        return;
    }
    p->live.status = retry_topic_inspect(p->live.cli, group, suffix, &found);
    if (found.needs_consent && !is_explicit) {
        problem(at, "%s. If you want that, declare the topic with " KEEPS_FAILURES ": true", found.text);
    } else if (found.text[0] != '\0') {
        plan_warn(p, at, "%s", found.text);
    }
}

static void imply_topics(struct plan *p, struct item **implied, struct item **new_names)
{
    const char *prefix = plan_config(p, "errors.deadletterqueue.topic.name.prefix", true);

    item_for_each (config, prefix != NULL ? p->live.configs : NULL) {
        if (text_begins(config->key, "group.") && text_ends(config->key, ".retries.enable") &&
            strlen(config->key) > strlen("group..retries.enable") &&
            text_is(plan_config(p, config->key, true), "true")) {
            const char *group =
                apply_copy(config->key + strlen("group."), strlen(config->key) - strlen("group..retries.enable"));
            const char *dead = plan_config(p, apply_format("group.%s.errors.deadletterqueue.topic.name", group), true);
            bool has_own = dead != NULL && dead[0] != '\0';
            if (!text_is(plan_config(p, config->key, false), "true") || p->defaults_change) {
                check_existing_topic(p, config, group, ".failed");
                check_existing_topic(p, config, group, ".retry");
            }
            imply_topic(p, config, apply_format("%s.failed", group), implied, new_names);
            imply_topic(p, config, apply_format("%s.retry", group), implied, new_names);
            imply_topic(p, config, apply_format("%s%s", has_own ? "" : prefix, has_own ? dead : group), implied,
                        new_names);
        }
    }
}

/* False: the topic stays. */
static bool prune(struct plan *p, const Topic *t)
{
    if (t->configs_hidden) {
        plan_warn(p, NULL, "topic %s is not pruned: reading its owner needs describe-configs on it", t->name);
    }
    if (!text_is(owner_of(t), p->name)) {
        return false;
    }
    if (text_is(plan_config(p, "delete.topic.enable", true), "false")) {
        plan_warn(p, NULL, "topic %s is no longer declared, but is not deleted: delete.topic.enable is false", t->name);
        return false;
    }
    if (t->mirrored || text_is(topic_config(t, "deletion.protection"), "true")) {
        plan_warn(p, NULL, "topic %s is no longer declared, but is not deleted: it %s", t->name,
                  t->mirrored ? "belongs to a mirror" : "has deletion.protection=true");
        return false;
    }
    Cairn__Native__DeleteTopicRequest *m = apply_message(&cairn__native__delete_topic_request__descriptor);
    struct step *step = plan_step(p, topic_config(t, SCHEDULE_TARGET) != NULL ? PHASE_DELETE_SCHEDULES : PHASE_DELETE,
                                  NULL, apply_format("delete topic %s", t->name));
    m->topic_id = t->topic_id; /* not a topic that has got the name since */
    m->timeout_ms = p->live.cli->timeout_ms / 10 * 9;
    step->real = (struct plan_request){CALL_DELETE_TOPIC, m};
    step->trial = plan_right(ACL_DELETE, ACL_TOPIC, t->name);
    plan_loss(p, plan_change(p, "delete", "topic", t->name), "deletes its records");
    return true;
}

static void check_inherited(struct plan *p, const Topic *t)
{
    const ConfigLoss *loss = p->defaults_change ? loss_of_topic(p, t, t) : NULL;

    if (loss != NULL) {
        json_t *change = plan_change(p, "alter", "topic", t->name);
        plan_loss(p, change, loss->text);
        loss_count(p, change, loss);
    }
}

static void check_reference(struct item *pruned, const char *topic, const char *kind, const char *by)
{
    if (topic != NULL && item_find(pruned, topic) != NULL) {
        problem(NULL, "topic %s cannot be pruned, because %s %s names it: declare it again", topic, kind, by);
    }
}

/* What stays must not deliver to a deleted topic. */
static void check_unreferenced(const struct plan *p, struct item *pruned)
{
    item_for_each (item, pruned != NULL ? p->live.topics : NULL) {
        if (item_find(pruned, item->key) == NULL) {
            check_reference(pruned, topic_config(item->value, SCHEDULE_TARGET), "topic", item->key);
        }
    }
    item_for_each (item, pruned != NULL ? p->declared->topics : NULL) {
        if (item_find(p->live.topics, item->key) == NULL) {
            check_reference(pruned, topic_config(((struct declared_topic *)item->value)->topic, SCHEDULE_TARGET),
                            "topic", item->key);
        }
    }
    item_for_each (item, pruned != NULL ? p->live.configs : NULL) {
        if (text_ends(item->key, ".deadletterqueue.topic.name")) {
            check_reference(pruned, plan_config(p, item->key, true), "the config", item->key);
        }
    }
}

/* Once for each key, and only if the plan changes something, so that a check stays quiet and fast. */
static void warn_of_unused(struct plan *p)
{
    for (size_t i = 0; json_array_size(p->changes) > 0 && i < p->live.definitions->n_unused; i++) {
        const char *key = p->live.definitions->unused[i];
        const char *text = warning_of_config(key, "any");
        item_for_each (item, p->declared->topics) {
            const struct node *value = node_get(((struct declared_topic *)item->value)->configs, key);
            if (value != NULL && text != NULL && plan_is_new_warning(p, text)) {
                plan_warn(p, value, "%s", text);
                break;
            }
        }
    }
}

/* Whoever reverts a commit that has pruned a topic expects its records or timers to come back. */
static void warn_of_deleted(struct plan *p, struct item *new_names)
{
    struct item *deleted = new_names != NULL && !p->quiet ? live_deleted_topics(&p->live) : NULL;
    char time[HUMAN_SIZE];

    item_for_each (item, new_names) {
        const Cairn__Native__DeletedTopic *old = item_value(deleted, item->value);
        if (old != NULL) {
            warning(item->at,
                    "topic %s is created empty, although a deleted topic of that name is kept until %s. To get its "
                    "records or timers back, run \"cairn topic undelete %s\" first, or afterwards with --replace",
                    old->name, human_utc(old->purge_ms, time), old->name);
        }
    }
}

void plan_topics(struct plan *p)
{
    struct item *new_names = NULL;
    struct item *implied = NULL;

    p->defaults_change = loss_defaults_change(p);
    imply_topics(p, &implied, &new_names);
    item_for_each (declared, p->declared->topics) {
        plan_declared(p, declared, &new_names);
        check_owner(p, declared);
    }
    item_for_each (topic, p->prune || p->defaults_change ? p->live.topics : NULL) {
        if (item_find(p->declared->topics, topic->key) != NULL || item_find(implied, topic->key) != NULL) {
            continue;
        }
        if (p->prune && prune(p, topic->value)) {
            item_add(&p->pruned_topics, topic->key, NULL);
        } else {
            check_inherited(p, topic->value);
        }
    }
    check_unreferenced(p, p->pruned_topics);
    warn_of_unused(p);
    warn_of_deleted(p, new_names);
    if (p->live.definitions->some_hidden) {
        check_inherited(p, &(Topic){.name = admin_borrow("(those that ACLs hide from you)")});
    }
}
