/* Plans the configs of the cluster and of groups. The owner of the config KEY is the config managed.by.KEY. */
#include "client/cli/apply/plan.h"
#include "client/cli/cluster/own_rights.h"
#include "proto/native/operate.pb-c.h"

#define REQUEST_CHANGES_MAX 64
#define OWNED_KEY_MAX 308 /* bytes; the key of its owner has no room for more */
#define TOPIC_NAME_MAX 249
#define RETRIES ".retries.enable"
#define ISOLATION ".share.isolation.level"
#define DEAD_PREFIX "errors.deadletterqueue.topic.name.prefix"

typedef Cairn__Native__ClusterConfigRequest ConfigRequest;

const char *plan_config(const struct plan *p, const char *key, bool after)
{
    const struct live_config *c = item_value(p->live.configs, key);

    if (c == NULL) {
        return NULL;
    }
    const char *value = after ? c->after : c->value;
    return value[0] != '\0' ? value : c->fallback;
}

static enum phase phase_of(const char *key)
{
    if (text_begins(key, "group.")) {
        return PHASE_GROUPS;
    }
    if (text_begins(key, "log.") || text_is(key, "remote.storage.enable")) {
        return PHASE_DEFAULTS;
    }
    if (text_ends(key, "authentication") || text_ends(key, "authorization")) {
        return PHASE_LOGIN;
    }
    if (text_ends(key, "tls") || text_begins(key, "tls.")) {
        return PHASE_TLS;
    }
    return text_begins(key, "bucket.") ? PHASE_BUCKET : PHASE_CONFIGS;
}

static struct plan_request config_request(const struct plan *p, bool trial)
{
    ConfigRequest *m = apply_message(&cairn__native__cluster_config_request__descriptor);

    m->timeout_ms = p->live.cli->timeout_ms / 10 * 9; /* so that the node can still say why it fails */
    m->validate_only = trial;
    m->confirmed = p->allows_loss;
    m->long_answer = true;
    return (struct plan_request){CALL_CLUSTER_CONFIG, m};
}

/* Configs that must fit each other share a request. It has room for a config and its owner. */
static struct step *step_for(struct plan *p, enum phase phase, const struct node *at, const char *what)
{
    struct step *step = plan_last_step(p, phase);

    if (step == NULL || !text_is(step->what, what) ||
        ((ConfigRequest *)step->real.message)->n_changes + 2 > REQUEST_CHANGES_MAX) {
        step = plan_step(p, phase, at, what);
        step->real = config_request(p, false);
        step->trial = config_request(p, true);
    }
    return step;
}

static void add_change(const struct plan_request *request, const char *key, const char *value)
{
    ConfigRequest *m = request->message;
    KeyValue *change = apply_message(&cairn__native__key_value__descriptor);

    change->key = admin_borrow(key);
    change->value = admin_borrow(value);
    APPEND(m->changes, m->n_changes, change);
}

static void add_owner(const struct step *step, const char *key, const char *owner)
{
    add_change(&step->real, apply_format(MANAGED_BY ".%s", key), owner);
    add_change(&step->trial, apply_format(MANAGED_BY ".%s", key), owner);
}

void plan_set_owner(struct plan *p, enum phase phase, const struct node *at, const char *key, const char *owner)
{
    add_owner(step_for(p, phase, at, "record the owner"), key, owner);
}

static void check_owner(struct plan *p, const char *key, const struct node *at)
{
    const struct live_config *c = item_value(p->live.configs, key);
    const char *owner = plan_config(p, apply_format(MANAGED_BY ".%s", key), false);
    struct owned config = {"config", key, key, at};

    if (c != NULL && c->value[0] != '\0' && c->after[0] != '\0' && strlen(key) <= OWNED_KEY_MAX &&
        owner_must_change(p, &config, owner)) {
        owner_show_change(p, &config, owner);
        plan_set_owner(p, PHASE_CONFIGS, at, key, p->name);
    }
}

static bool is_topic_name(const char *name)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";

    return strlen(name) <= TOPIC_NAME_MAX && name[strspn(name, allowed)] == '\0' && !text_listed(". ..", name);
}

static void check_loss(struct plan *p, json_t *change, const char *key)
{
    const char *loss = loss_of_config(p, key);

    if (loss != NULL && (text_begins(key, "backup.") || p->live.topics != NULL)) {
        plan_loss(p, change, loss);
    }
}

/* @declared NULL: the config is pruned. */
static void plan_one(struct plan *p, const char *key, const struct item *declared)
{
    const struct declared_config *wanted =
        declared != NULL ? declared->value : &(struct declared_config){admin_borrow(""), ""};
    const struct node *at = declared != NULL ? declared->at : NULL;
    struct live_config *c = item_value(p->live.configs, key);

    if (c == NULL) {
        c = item_add(&p->live.configs, key, apply_alloc(sizeof *c))->value;
        *c = (struct live_config){"", "", ""};
    }
    if (declared != NULL && text_is(c->value, wanted->value)) {
        return;
    }
    bool resets = wanted->value[0] == '\0';
    const char *action = c->value[0] == '\0' ? "create" : "alter";
    json_t *change = plan_change(p, resets ? "delete" : action, "config", key);
    struct step *step =
        step_for(p, phase_of(key), at, wanted->group[0] != '\0' ? apply_format("group %s", wanted->group) : "configs");

    c->after = wanted->value;
    plan_field(change, "value", c->value, c->after);
    check_loss(p, change, key);
    add_change(&step->real, key, c->after);
    bool creates = !resets && c->value[0] == '\0';
    if (creates && strlen(key) > OWNED_KEY_MAX) {
        plan_warn(p, at, "--prune will never delete this config: its key has more than %d bytes", OWNED_KEY_MAX);
    } else if (creates) {
        add_owner(step, key, p->name);
        owner_note_created(p, &(struct owned){"config", key, key, at}, phase_of(key));
    } else if (resets && item_find(p->live.configs, apply_format(MANAGED_BY ".%s", key)) != NULL) {
        add_owner(step, key, "");
    }
    if (at != NULL) {
        APPEND(step->keys.items, step->keys.n, at);
    }
    /* A node would judge the name by the old prefix. */
    const char *prefix = plan_config(p, DEAD_PREFIX, true);
    if (resets || !text_ends(key, ".deadletterqueue.topic.name") ||
        text_is(prefix, plan_config(p, DEAD_PREFIX, false))) {
        add_change(&step->trial, key, c->after);
    } else if (!text_begins(c->after, prefix) || text_begins(c->after, "__")) {
        problem(at, "the name of a topic for dead letters must begin with \"%s\", and never with \"__\"", prefix);
    } else if (!is_topic_name(c->after)) {
        problem(at, "a topic's name has at most %d letters, digits, '.', '_' and '-'", TOPIC_NAME_MAX);
    }
}

/* The key of the same group that ends with @to. NULL: @key is no group's config that ends with @from. */
static const char *sibling(const char *key, const char *from, const char *to)
{
    return text_begins(key, "group.") && text_ends(key, from)
               ? apply_format("%.*s%s", (int)(strlen(key) - strlen(from)), key, to)
               : NULL;
}

/* A node would set it when retries are switched on, but then it would be in no plan and have no owner. */
static void imply_isolation(struct plan *p, const struct item *config)
{
    const char *key = sibling(config->key, RETRIES, ISOLATION);
    const struct live_config *now = key != NULL ? item_value(p->live.configs, key) : NULL;

    if (key == NULL || !text_is(plan_config(p, config->key, true), "true")) {
        return;
    }
    const struct declared_config *declared = item_value(p->declared->configs, key);
    bool switches_on = !text_is(plan_config(p, config->key, false), "true");

    if (declared != NULL && declared->value[0] == '\0' && switches_on) {
        struct step *step = step_for(p, PHASE_GROUP_RESETS, config->at, "configs");
        add_change(&step->real, key, "");
        add_change(&step->trial, key, "");
    } else if (declared == NULL && switches_on && (now == NULL || now->value[0] == '\0')) {
        struct declared_config implied = *(const struct declared_config *)config->value;
        implied.value = admin_borrow("read_committed");
        plan_one(p, key, &(struct item){.value = &implied, .at = config->at});
    } else if (declared == NULL && now != NULL && text_is(now->value, "read_committed")) {
        check_owner(p, key, config->at);
    }
}

static bool is_pruned(const struct plan *p, const char *key)
{
    return text_is(plan_config(p, apply_format(MANAGED_BY ".%s", key), false), p->name) &&
           item_find(p->declared->configs, key) == NULL;
}

/* Whether @key is what imply_isolation() sets, for retries that stay on. */
static bool is_implied(const struct plan *p, const char *key)
{
    const char *retries = sibling(key, ISOLATION, RETRIES);

    if (retries == NULL || !text_is(plan_config(p, key, false), "read_committed") || is_pruned(p, retries)) {
        return false;
    }
    const struct declared_config *declared = item_value(p->declared->configs, retries);
    return text_is(declared != NULL ? declared->value : plan_config(p, retries, false), "true");
}

static bool declares_only_groups(const struct plan *p)
{
    item_for_each (config, p->declared->configs) {
        if (((const struct declared_config *)config->value)->group[0] == '\0') {
            return false;
        }
    }
    return p->declared->subjects == NULL && !p->prune;
}

/* Without the right on the cluster, a hidden config would look like one that is not set. */
static bool sees_declared_groups(const struct plan *p)
{
    struct item *seen = NULL;
    struct cairn_error error;

    item_for_each (config, plan_config(p, "authorization", false) == NULL ? p->declared->configs : NULL) {
        const char *group = ((const struct declared_config *)config->value)->group;
        if (item_find(seen, group) != NULL) {
            continue;
        }
        if (own_right_check(p->live.cli, "describe-configs", "group", group, &error) != 0) {
            problem(config->at, "cannot read the configs of group \"%s\": %s", group, error.text);
            return false;
        }
        item_add(&seen, group, NULL);
    }
    return true;
}

void plan_configs(struct plan *p)
{
    struct item *declared = p->declared->configs;

    if (declared == NULL && p->declared->subjects == NULL && !p->prune) {
        return;
    }
    p->live.needs_only_group_configs = declares_only_groups(p);
    if (!live_read_configs(&p->live)) {
        plan_unreadable(p, declared, "configs and the owners of subjects", "describe-configs");
        return;
    }
    if (!sees_declared_groups(p)) {
        return;
    }
    item_for_each (owner, p->prune ? p->live.configs : NULL) {
        const char *key = text_begins(owner->key, MANAGED_BY ".") ? owner->key + sizeof MANAGED_BY : "subject.";
        if (!text_begins(key, "subject.") && is_pruned(p, key) && !is_implied(p, key)) {
            plan_one(p, key, NULL);
        }
    }
    for (int of_groups = 0; of_groups < 2; of_groups++) { /* theirs depend on the others */
        item_for_each (config, declared) {
            if ((phase_of(config->key) == PHASE_GROUPS) == of_groups) {
                plan_one(p, config->key, config);
                check_owner(p, config->key, config->at);
                imply_isolation(p, config);
            }
        }
    }
}
