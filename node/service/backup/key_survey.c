#include "node/service/backup/key_survey.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/backup/backup_internal.h"

#define UNWRAP_WAIT_MS 1000 /* for a wrapped key that was just added to the file */

/* ---- on each node ---- */

static void respond_with_keys(struct task *t, void *data)
{
    struct keyring *ring = service_keyring(t->service);
    BackupResponse response = CAIRN__BACKUP__ANSWER__INIT;
    struct key_uses keys = {task_alloc(t, ring->n + 1, sizeof *keys.items), ring->n};

    for (size_t i = 0; keys.items != NULL && i < ring->n; i++) {
        keys.items[i].key = ring->keys[i].id;
    }
    response.keys =
        keys.items != NULL ? (Cairn__Bucket__KeyUse **)task_own(t, (void *)key_uses_encode(&keys), free) : NULL;
    response.n_keys = keys.n;
    response.text = ring->problem;
    if (response.keys != NULL) {
        peer_respond(t, &response);
    }
}

void key_survey_handle_request(struct task *t, void *data)
{
    task_sleep(t, service_keyring_refresh(t->service) ? UNWRAP_WAIT_MS : 0, respond_with_keys, NULL);
}

/* ---- collecting ---- */

static void keys_received(struct task *t, struct peer_response *r)
{
    struct key_survey *survey = r->data;
    struct node_keys keys = {.node = r->node};
    size_t at = survey->n;

    if (at == METADATA_NODES_MAX) {
        return;
    }
    if (r->error == 0) {
        keys.response = task_own(t->parent, r->message, message_free);
        r->message = NULL;
    }
    for (; at > 0 && survey->nodes[at - 1].node > r->node; at--) {
        survey->nodes[at] = survey->nodes[at - 1];
    }
    survey->nodes[at] = keys;
    survey->n++;
}

static void all_received(struct task *t, void *child_state)
{
    struct key_survey *survey = *(struct key_survey **)child_state;

    survey->done(t, survey);
}

void key_survey_start(struct task *t, key_survey_cb *done)
{
    static const struct task_kind kind = {.size = sizeof(struct key_survey *)};
    BackupRequest request = CAIRN__BACKUP__ASK__INIT;
    struct key_survey *survey = task_alloc(t, 1, sizeof *survey);
    struct task *child = survey != NULL ? task_spawn(t, &kind, all_received) : NULL;

    if (child != NULL) {
        *(struct key_survey **)child->state = survey;
        survey->done = done;
        request.step = BACKUP_STEP(KEYS);
        backup_call(child, PEER_ALL_LIVE_NODES, &request, keys_received, survey);
        task_when_idle(child, task_finish);
    }
}

bool key_survey_has(struct key_survey *survey, size_t i, const struct key_id *id, char *errmsg)
{
    const BackupResponse *response = survey->nodes[i].response;
    struct keyring *ring = &survey->ring;
    char why[ERRMSG_SIZE];

    if (response == NULL) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "node %" PRIu32 " has not said whether it has key \"%s\"",
                       survey->nodes[i].node, id->name);
        return false;
    }
    ring->n = 0;
    for (size_t k = 0; k < response->n_keys && k < KEYRING_KEYS_MAX; k++) {
        ring->n += key_id_decode(response->keys[k]->name, response->keys[k]->fingerprint, &ring->keys[ring->n].id);
    }
    (void)snprintf(ring->problem, sizeof ring->problem, "%s", response->text);
    if (keyring_find(ring, id, NULL, why) != 0) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "on node %" PRIu32 ", %.230s", survey->nodes[i].node, why);
        return false;
    }
    return true;
}

bool key_survey_all_have(struct key_survey *survey, const struct key_id *id, char *errmsg)
{
    size_t i = 0;

    while (i < survey->n && key_survey_has(survey, i, id, errmsg)) {
        i++;
    }
    return i == survey->n;
}

/* ---- a new value of bucket.key ---- */

struct key_check {
    struct service_bucket_check *request;
    const char *name;
};

/* False: no node has a key of this name. */
static bool find_named(const struct key_survey *survey, const char *name, struct key_id *out)
{
    for (const struct node_keys *node = survey->nodes; node < survey->nodes + survey->n; node++) {
        for (size_t i = 0; node->response != NULL && i < node->response->n_keys; i++) {
            const Cairn__Bucket__KeyUse *key = node->response->keys[i];
            if (strcmp(key->name, name) == 0) {
                return key_id_decode(key->name, key->fingerprint, out);
            }
        }
    }
    return false;
}

/* 0: all nodes are up. */
static uint32_t first_node_down(struct service *s)
{
    const struct metadata_fsm *m = service_metadata(s);

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        if (node != service_self(s) && !service_node_alive(s, node)) {
            return node;
        }
    }
    return 0;
}

static void key_surveyed(struct task *t, struct key_survey *survey)
{
    const struct key_check *check = t->state;
    struct service_bucket_check *request = check->request;
    const char *problem = service_keyring(t->service)->problem;
    uint32_t down = request->force ? 0 : first_node_down(t->service);
    int rv = ERR_INVALID_CONFIG;
    struct key_id id;

    if (!find_named(survey, check->name, &id)) {
        (void)snprintf(request->text, ERRMSG_SIZE, "no node has key \"%.47s\": %.180s", check->name,
                       problem[0] != '\0' ? problem
                                          : "add the same line of \"cairnd key new\" to every bucket.keys.file");
    } else if (down != 0) {
        (void)snprintf(request->text, ERRMSG_SIZE,
                       "node %" PRIu32
                       " is down, and may lack key \"%s\". Start it, or use --force to go on without it",
                       down, id.name);
    } else if (key_survey_all_have(survey, &id, request->text)) {
        (void)snprintf(request->fingerprint, sizeof request->fingerprint, "%016" PRIx64, id.fingerprint);
        rv = 0;
    }
    task_finish(t);
    request->done(request, rv);
}

static void key_check_cancelled(struct task *t)
{
    struct service_bucket_check *request = ((struct key_check *)t->state)->request;

    request->done(request, task_new_error(t->service));
}

void service_check_key(struct service *s, struct service_bucket_check *check)
{
    static const struct task_kind kind = {sizeof(struct key_check), .cancelled = key_check_cancelled};
    const char *name = "";

    for (uint32_t i = 0; i < check->n_changes; i++) {
        if (cluster_config_find(check->changes[i].key, NULL) == CLUSTER_CONFIG_BUCKET_KEY) {
            name = check->changes[i].value;
        }
    }
    struct task *t = name[0] != '\0' ? task_new(s, &kind) : NULL;
    if (t == NULL) {
        check->done(check, name[0] != '\0' ? task_new_error(s) : 0);
        return;
    }
    *(struct key_check *)t->state = (struct key_check){check, name};
    key_survey_start(t, key_surveyed);
}
