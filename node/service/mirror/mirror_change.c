/* Creates, changes, promotes and deletes mirrors: each request becomes one command of the metadata. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/service/mirror/mirror_admin.h"
#include "node/service/mirror/mirror_secrets.h"
#include "node/service/service_internal.h"
#include "proto/native/merge.h"
#include "proto/schema/topic_regex.h"
#include "raft/env/env_uuid.h"

typedef Cairn__Native__ChangeMirrorRequest Request;

/* ---- the spec after a request ---- */

static int check_patterns(char *const *patterns, size_t n, char *text)
{
    for (size_t i = 0; i < n; i++) {
        uint8_t matches = 0;
        int rv = topic_regex_match(patterns[i], "", 0, &matches);
        if (rv != 0) {
            snprintf(text, ERRMSG_SIZE, "\"%.100s\" is not a regular expression%s", patterns[i],
                     patterns[i][0] == '*' ? ": write .* for any text" : " in the syntax of RE2, or it is too complex");
            return rv == ERR_NOMEM ? rv : ERR_INVALID;
        }
    }
    return 0;
}

static bool lists(char *const *list, size_t n, const char *pattern)
{
    for (size_t i = 0; i < n; i++) {
        if (strcmp(list[i], pattern) == 0) {
            return true;
        }
    }
    return false;
}

struct patterns {
    char **items;
    size_t n;
};

/* @old and @added, each once, and without those of @old that are now in the opposite list. Returns how many. */
static size_t join(struct patterns old, struct patterns added, struct patterns opposite, char **out)
{
    size_t n = 0;

    for (size_t i = 0; i < old.n; i++) {
        if (!lists(opposite.items, opposite.n, old.items[i])) {
            out[n++] = old.items[i];
        }
    }
    for (size_t i = 0; i < added.n; i++) {
        if (!lists(out, n, added.items[i])) {
            out[n++] = added.items[i];
        }
    }
    return n;
}

static int edit_patterns(const Request *request, struct mirror_edit *e, char *text)
{
    struct patterns topics = {request->topics, request->n_topics};
    struct patterns excluded = {request->excluded, request->n_excluded};
    Cairn__Native__MirrorSpec *spec = &e->spec;
    int rv;

    if (spec->n_topics + spec->n_excluded + topics.n + excluded.n > MIRROR_PATTERNS_MAX) {
        snprintf(text, ERRMSG_SIZE, "a mirror has at most %d topic patterns", MIRROR_PATTERNS_MAX);
        return ERR_INVALID;
    }
    spec->n_topics = join((struct patterns){spec->topics, spec->n_topics}, topics, excluded, e->patterns[0]);
    spec->topics = e->patterns[0];
    spec->n_excluded = join((struct patterns){spec->excluded, spec->n_excluded}, excluded, topics, e->patterns[1]);
    spec->excluded = e->patterns[1];
    rv = check_patterns(topics.items, topics.n, text);
    return rv != 0 ? rv : check_patterns(excluded.items, excluded.n, text);
}

static int check_config_keys(char *const *keys, size_t n, char *text)
{
    for (size_t i = 0; i < n; i++) {
        char key[CLUSTER_CONFIG_KEY_SIZE];

        snprintf(key, sizeof key, "group.g.%s", keys[i]);
        if (topic_config_find(keys[i]) == NULL && cluster_config_find(key, NULL) == CLUSTER_CONFIGS) {
            snprintf(text, ERRMSG_SIZE, "\"%.100s\" is not a config of topics or groups", keys[i]);
            return ERR_INVALID;
        }
    }
    return 0;
}

static int edit_lists(const Request *request, struct mirror_edit *e, char *text)
{
    const struct patterns none = {0};
    Cairn__Native__MirrorSpec *spec = &e->spec;

    if (request->n_groups > 0) {
        spec->groups = request->groups;
        spec->n_groups = request->n_groups;
        spec->n_excluded_groups = 0;
    }
    if (spec->n_groups > MIRROR_LIST_MAX || spec->n_excluded_groups + request->n_excluded_groups > MIRROR_LIST_MAX ||
        spec->n_local_configs + request->n_local_configs > MIRROR_LIST_MAX) {
        snprintf(text, ERRMSG_SIZE, "a mirror has at most %d patterns for groups, exclusions, and local configs each",
                 MIRROR_LIST_MAX);
        return ERR_INVALID;
    }
    spec->n_excluded_groups =
        join((struct patterns){spec->excluded_groups, spec->n_excluded_groups},
             (struct patterns){request->excluded_groups, request->n_excluded_groups}, none, e->excluded_groups);
    spec->excluded_groups = e->excluded_groups;
    spec->n_local_configs =
        join((struct patterns){spec->local_configs, spec->n_local_configs},
             (struct patterns){request->local_configs, request->n_local_configs},
             (struct patterns){request->copied_configs, request->n_copied_configs}, e->local_configs);
    spec->local_configs = e->local_configs;
    int rv = check_config_keys(request->local_configs, request->n_local_configs, text);
    return rv != 0 ? rv : check_config_keys(request->copied_configs, request->n_copied_configs, text);
}

static bool are_http_urls(const char *urls)
{
    for (const char *url = urls;
         strncmp(url, "http://", strlen("http://")) == 0 || strncmp(url, "https://", strlen("https://")) == 0; url++) {
        url = strchr(url, ',');
        if (url == NULL) {
            return true;
        }
    }
    return false;
}

static int edit_registry(const struct service *s, const Request *request, struct mirror_edit *e, char *text)
{
    char *url = request->registry->url;
    char *comma = strchr(url, ',');

    if (url[0] != '\0' && (strchr(url, '@') != NULL || !are_http_urls(url))) {
        snprintf(text, ERRMSG_SIZE, "a schema registry's URL begins with http:// or https://, and has no password");
        return ERR_INVALID;
    }
    if (comma != NULL && metadata_fsm_version(service_metadata(s)) < SAFE_DEFAULTS_VERSION) {
        *comma = '\0'; /* nodes of 0.8.0 take one URL */
    }
    e->registry = *request->registry;
    e->registry.secrets_id = 0;
    e->spec.registry = url[0] != '\0' ? &e->registry : NULL;
    return 0;
}

/* What a mirror keeps in sync beside its topics. */
static int edit_sync(const Request *request, struct mirror_edit *e, char *text)
{
    Cairn__Native__MirrorSpec *spec = &e->spec;

    if (e->mirror != NULL && e->mirror->state == MIRROR_PROMOTED) {
        spec->sync_acls = false; /* if it adds topics again, it must not undo the changes since its promotion */
        spec->sync_quotas = false;
    }
    spec->sync_acls = request->has_sync_acls ? request->sync_acls : spec->sync_acls;
    spec->role_acls = request->has_role_acls ? request->role_acls : spec->role_acls;
    spec->sync_quotas = request->has_sync_quotas ? request->sync_quotas : spec->sync_quotas;
    spec->acls_copied = spec->acls_copied && !request->has_copy_acls;
    return edit_lists(request, e, text);
}

/* Only the command that drives a switchover may change what keeps the two clusters from both accepting writes. The
 * check cannot become outdated before the proposal is applied: a mirror gets its switchover only when it is created,
 * and SetMirror compares the spec's revision. */
static int check_switchover(const struct metadata_mirror *mirror, const Request *request, char *text)
{
    const Cairn__Native__MirrorSwitchover *own = mirror->spec->switchover;
    const Cairn__Native__MirrorSwitchover *given = request->switchover;
    enum mirror_action action = mirror_action_of(request);

    if (given == NULL && own != NULL && action != MIRROR_UPDATE && action != MIRROR_REVERSE) {
        snprintf(text, ERRMSG_SIZE,
                 "mirror \"%s\" is part of an unfinished switchover: run \"cairn mirror switchover\" again, with "
                 "--cancel to give it up",
                 mirror->spec->name);
        return ERR_REFUSED;
    }
    if (given == NULL || (own == NULL && action == MIRROR_END_SWITCHOVER)) { /* the latter is a repeated request */
        return 0;
    }
    if (own == NULL || own->began_ms != given->began_ms || (own->cancelling && action == MIRROR_CONFIRM_SWITCHOVER)) {
        snprintf(text, ERRMSG_SIZE, "another command has cancelled or finished the switchover");
        return ERR_REFUSED;
    }
    return 0;
}

static int find_mirror(const struct service *s, const Request *request, const struct metadata_mirror **out, char *text)
{
    *out = metadata_fsm_mirror_named(service_metadata(s), request->name);
    if (*out != NULL && mirror_action_of(request) == MIRROR_CREATE) {
        snprintf(text, ERRMSG_SIZE, "mirror \"%s\" already exists", request->name);
        return ERR_EXISTS;
    }
    if (*out == NULL && mirror_action_of(request) != MIRROR_CREATE) {
        snprintf(text, ERRMSG_SIZE, "mirror \"%.100s\" does not exist", request->name);
        return ERR_NOT_FOUND;
    }
    return *out != NULL ? check_switchover(*out, request, text) : 0;
}

int mirror_edit(const struct service *s, const Request *request, struct mirror_edit *e, char *text)
{
    enum mirror_action action = mirror_action_of(request);
    uint32_t nodes = metadata_fsm_nodes_staying(service_metadata(s));
    int rv = find_mirror(s, request, &e->mirror, text);

    if (rv != 0) {
        return rv;
    }
    cairn__native__mirror_spec__init(&e->spec);
    cairn__native__mirror_source__init(&e->source);
    if (e->mirror != NULL) {
        e->spec = *e->mirror->spec;
        e->source = *e->spec.source;
    } else {
        e->spec.name = request->name;
        e->spec.source_cluster_id = request->source_cluster;
    }
    e->spec.source = &e->source;
    if (request->source != NULL && request->only_addresses) {
        e->source.bootstrap = request->source->bootstrap;
        e->source.n_bootstrap = request->source->n_bootstrap;
    } else if (request->source != NULL) {
        e->source = *request->source;
        e->source.secrets_id = 0;
    }
    if (request->switchover != NULL && action != MIRROR_UPDATE) {
        e->spec.switchover = action == MIRROR_END_SWITCHOVER ? NULL : request->switchover;
    }
    bool resumes = action == MIRROR_RESUME || action == MIRROR_END_SWITCHOVER;
    e->spec.paused = action == MIRROR_PAUSE || e->spec.switchover != NULL || (e->spec.paused && !resumes);
    e->spec.bytes_per_second = request->has_rate_limit ? request->rate_limit : e->spec.bytes_per_second;
    e->spec.copy_acls = request->has_copy_acls ? request->copy_acls : e->spec.copy_acls;
    e->spec.replication = request->replication != 0 ? request->replication : e->spec.replication;
    if (request->replication > nodes) {
        snprintf(text, ERRMSG_SIZE, "%u replicas need as many nodes, and the cluster has %u", request->replication,
                 nodes);
        return ERR_INVALID;
    }
    rv = edit_patterns(request, e, text);
    if (rv == 0) {
        rv = check_patterns(request->groups, request->n_groups, text);
    }
    if (rv == 0) {
        rv = check_patterns(request->excluded_groups, request->n_excluded_groups, text);
    }
    if (rv == 0) {
        rv = edit_sync(request, e, text);
    }
    return rv != 0 || request->registry == NULL ? rv : edit_registry(s, request, e, text);
}

/* ---- commands ---- */

static void finish(struct service_mirror_change *c, int error)
{
    mirror_secrets_wipe(c->request->secrets);
    mirror_secrets_wipe(c->request->registry_secrets);
    c->error = error;
    c->done(c);
}

static void committed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service_mirror_change *c = container_of(proposal, struct service_mirror_change, proposal);

    snprintf(c->text, sizeof c->text, "%s", reply != NULL ? reply->text : "");
    if (error == 0) {
        c->response->revision = metadata_fsm_revision(service_metadata(c->service));
        c->response->syncs = true;
    }
    finish(c, error);
}

/* The answer waits for the other nodes, because the next status is read from all of them. */
static void propose(struct service_mirror_change *c, Cairn__Command__MetadataCommand *command)
{
    c->proposal.done = committed;
    c->proposal.everywhere = true;
    cluster_propose(service_cluster(c->service), command, &c->proposal);
}

static int set_mirror(struct service_mirror_change *c);

/* The spec is edited once more, because the metadata may have changed meanwhile. */
static void secrets_stored(void *data, int error)
{
    struct service_mirror_change *c = data;

    if (error != 0) {
        snprintf(c->text, sizeof c->text, "node %u cannot store the credentials: %s", service_self(c->service),
                 err_text(error));
    } else {
        error = set_mirror(c);
    }
    if (error != 0) {
        finish(c, error);
    }
}

/* These return 0 once the change is under way. */

static int set_mirror(struct service_mirror_change *c)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__SetMirror set = CAIRN__NATIVE__SET_MIRROR__INIT;
    Request *request = c->request;
    struct mirror_edit e;
    int rv = mirror_edit(c->service, request, &e, c->text);

    if (rv == 0) {
        rv = metadata_check_mirror(&e.spec, c->text);
    }
    if (rv == 0 && request->source != NULL && !request->only_addresses && request->secrets != NULL) {
        if (!c->secrets_stored) {
            c->secrets_stored = true;
            return service_mirror_store_secrets(c->service, request->secrets, c->text, secrets_stored, c);
        }
        e.source.secrets_id = request->secrets->id;
    }
    if (rv == 0 && e.spec.registry == &e.registry && request->registry_secrets != NULL) {
        if (!c->registry_secrets_stored) {
            c->registry_secrets_stored = true;
            return service_mirror_store_secrets(c->service, request->registry_secrets, c->text, secrets_stored, c);
        }
        e.registry.secrets_id = request->registry_secrets->id;
    }
    if (rv != 0) {
        return rv;
    }
    if (e.mirror != NULL) {
        set.id = e.mirror->id;
        set.spec_revision = e.mirror->spec_revision;
    }
    set.spec = &e.spec;
    set.time_ms = service_wall_ms(c->service);
    set.reopen = request->n_topics > 0;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_MIRROR;
    command.set_mirror = &set;
    propose(c, &command);
    return 0;
}

static int delete_mirror(struct service_mirror_change *c)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__DeleteMirror del = CAIRN__NATIVE__DELETE_MIRROR__INIT;
    const struct metadata_mirror *mirror;
    int rv = find_mirror(c->service, c->request, &mirror, c->text);

    if (rv != 0) {
        return rv;
    }
    del.id = mirror->id;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_MIRROR;
    command.delete_mirror = &del;
    propose(c, &command);
    return 0;
}

/* The topics of a mirror, in the form that topic_regex_match() takes. */
struct candidates {
    const struct metadata_topic **topics;
    char *names;
    uint8_t *chosen;  /* a bit for each */
    uint8_t *matches; /* the same, by one pattern */
    uint32_t n;
};

static int list_candidates(const struct metadata_fsm *m, const struct metadata_mirror *mirror, struct candidates *out)
{
    size_t room = (size_t)metadata_fsm_topic_count(m) + 1;
    char *end;

    out->topics = (const struct metadata_topic **)calloc(room, sizeof *out->topics);
    out->names = end = malloc(room * (METADATA_NAME_MAX + 1));
    out->chosen = calloc(room / 8 + 1, 1);
    out->matches = calloc(room / 8 + 1, 1);
    if (out->topics == NULL || out->names == NULL || out->chosen == NULL || out->matches == NULL) {
        return ERR_NOMEM;
    }
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (t->mirroring.mirror == mirror) {
            out->topics[out->n++] = t;
            end = stpcpy(end, t->name) + 1;
        }
    }
    return 0;
}

/* A pattern that matches nothing is a mistake, and must not promote the rest. */
static int choose(struct service_mirror_change *c, struct candidates *all)
{
    const Request *request = c->request;
    size_t bytes = all->n / 8 + 1;
    int rv = check_patterns(request->topics, request->n_topics, c->text);

    memset(all->chosen, request->n_topics == 0 ? 0xff : 0, bytes);
    for (size_t i = 0; i < request->n_topics && rv == 0; i++) {
        uint8_t any = 0;

        memset(all->matches, 0, bytes);
        rv = topic_regex_match(request->topics[i], all->names, all->n, all->matches);
        for (size_t k = 0; k < bytes; k++) {
            all->chosen[k] |= all->matches[k];
            any |= all->matches[k];
        }
        if (rv == 0 && any == 0) {
            snprintf(c->text, sizeof c->text, "no topic of mirror \"%s\" matches \"%.100s\"", request->name,
                     request->topics[i]);
            rv = ERR_NOT_FOUND;
        }
    }
    return rv;
}

/* Lists the chosen topics in the response, and their ids in @change. The caller frees change->topic_ids. */
static int list_chosen(struct service_mirror_change *c, const struct candidates *all,
                       Cairn__Native__ChangeMirrorTopics *change)
{
    c->response->topics = (char **)calloc(all->n + 1, sizeof *c->response->topics);
    change->topic_ids = calloc(all->n + 1, sizeof *change->topic_ids);
    if (c->response->topics == NULL || change->topic_ids == NULL) {
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; i < all->n; i++) {
        const struct metadata_topic *t = all->topics[i];
        char *name;

        if ((all->chosen[i / 8] >> i % 8 & 1) == 0) {
            continue;
        }
        name = strdup(t->name);
        if (name == NULL) {
            return ERR_NOMEM;
        }
        c->response->topics[c->response->n_topics++] = name;
        if (c->request->n_topics > 0) {
            change->topic_ids[change->n_topic_ids++] =
                (ProtobufCBinaryData){sizeof t->id.bytes, (uint8_t *)(uintptr_t)t->id.bytes};
        }
    }
    return 0;
}

static int change_topics(struct service_mirror_change *c, enum mirror_state state)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__ChangeMirrorTopics change = CAIRN__NATIVE__CHANGE_MIRROR_TOPICS__INIT;
    const struct metadata_mirror *mirror;
    struct candidates all = {0};
    int rv = find_mirror(c->service, c->request, &mirror, c->text);

    if (rv != 0) {
        return rv;
    }
    if (state == MIRROR_PROMOTING && mirror->spec->paused) {
        snprintf(c->text, sizeof c->text, "mirror \"%s\" is paused, so it cannot catch up: resume it first",
                 mirror->spec->name);
        return ERR_REFUSED;
    }
    if (c->request->topics_revision != 0 && c->request->topics_revision != mirror->topics_revision) {
        snprintf(c->text, sizeof c->text, "the topics or the promotion of mirror \"%s\" have changed meanwhile",
                 mirror->spec->name);
        return ERR_REFUSED;
    }
    rv = list_candidates(service_metadata(c->service), mirror, &all);
    if (rv == 0) {
        rv = choose(c, &all);
    }
    if (rv == 0) {
        rv = list_chosen(c, &all, &change);
    }
    if (rv == 0) {
        change.id = mirror->id;
        change.state = state;
        change.topics_revision = c->request->topics_revision;
        change.forced = state == MIRROR_PROMOTED;
        change.time_ms = service_wall_ms(c->service);
        command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_MIRROR_TOPICS;
        command.change_mirror_topics = &change;
        propose(c, &command);
    }
    free(change.topic_ids);
    free((void *)all.topics);
    free(all.names);
    free(all.chosen);
    free(all.matches);
    return rv;
}

static int reverse_topic(struct service_mirror_change *c)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__ReverseTopic reverse = *c->request->reverse;
    const struct metadata_mirror *mirror;
    struct uuid id;
    int rv = find_mirror(c->service, c->request, &mirror, c->text);

    if (rv != 0) {
        return rv;
    }
    id = env_random_uuid(c->service->env);
    reverse.mirror = mirror->id;
    reverse.new_topic_id = (ProtobufCBinaryData){sizeof id.bytes, id.bytes};
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REVERSE_TOPIC;
    command.reverse_topic = &reverse;
    propose(c, &command);
    return 0;
}

static int act(struct service_mirror_change *c)
{
    switch (mirror_action_of(c->request)) {
    case MIRROR_CREATE:
    case MIRROR_UPDATE:
    case MIRROR_PAUSE:
    case MIRROR_RESUME:
    case MIRROR_CONFIRM_SWITCHOVER:
    case MIRROR_CANCEL_SWITCHOVER:
    case MIRROR_END_SWITCHOVER:
        return set_mirror(c);
    case MIRROR_PROMOTE:
        return change_topics(c, MIRROR_PROMOTING);
    case MIRROR_FORCE_PROMOTION:
        return change_topics(c, MIRROR_PROMOTED);
    case MIRROR_CANCEL_PROMOTION:
        return change_topics(c, MIRROR_FOLLOWING);
    case MIRROR_DELETE:
        return delete_mirror(c);
    case MIRROR_REVERSE:
        if (c->request->reverse != NULL) {
            return reverse_topic(c);
        }
        break;
    case MIRROR_ACTION_OTHER:
        break;
    }
    snprintf(c->text, sizeof c->text, "\"%.64s\" is not an action on a mirror", c->request->action);
    return ERR_INVALID;
}

static void current(struct cluster_barrier *barrier, int error)
{
    struct service_mirror_change *c = container_of(barrier, struct service_mirror_change, barrier);

    if (error != 0) {
        snprintf(c->text, sizeof c->text, SERVICE_NO_QUORUM);
        finish(c, error);
        return;
    }
    c->response = message_new(&cairn__native__change_mirror_response__descriptor);
    error = c->response == NULL ? ERR_NOMEM : act(c);
    if (error != 0) {
        finish(c, error);
    }
}

void service_mirror_change(struct service *s, const struct service_context *ctx, struct service_mirror_change *c)
{
    uint32_t timeout_ms = c->request->timeout_ms;

    service_enter(ctx);
    c->service = s;
    c->proposal.user = ctx->who->principal;
    c->proposal.timeout_ms = timeout_ms < SERVICE_TIMEOUT_MAX_MS ? timeout_ms : SERVICE_TIMEOUT_MAX_MS;
    c->barrier.timeout_ms = c->proposal.timeout_ms;
    c->barrier.done = current;
    cluster_barrier(service_cluster(s), &c->barrier);
}
