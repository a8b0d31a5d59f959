/* New settings of the bucket are accepted only if each node can write there, and reads what all others have written.
 * This finds a directory that is local on each machine, and a node without credentials. Before that, a new endpoint or
 * region must lead to the segments of the tiered topics. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/backup/backup_internal.h"
#include "node/service/backup/segment_inventory.h"

#define SEGMENTS_TIMEOUT_MS 4000 /* for the search of all partitions' segments */

/* The time limit is just below that of a call between nodes. */
static const struct bucket_params probe_limits = {.attempts = 3, .timeout_ms = 4500};

/* Without the name of the test object, which would leave no room for the cause. */
static const char *cause_of(const struct bucket_request *request)
{
    const char *name = request->name[0] != '\0' ? strstr(request->errmsg, request->name) : NULL;

    return name != NULL ? name + strlen(request->name) + strlen(": ") : request->errmsg;
}

/* ---- on each node ------------------------------------------------------------------------------------------------ */

struct probe {
    const BackupRequest *request;
    struct bucket *bucket;
    struct task_bucket_request io;
    size_t next; /* in request->nodes */
};

static struct probe *probe_of(struct task *t)
{
    return ((struct peer_request *)t->state)->data;
}

static void probe_respond(struct task *t, int error, const char *text)
{
    BackupResponse response = CAIRN__BACKUP__ANSWER__INIT;

    response.error = (uint32_t)error;
    response.text = (char *)(uintptr_t)text;
    peer_respond(t, &response);
}

/* An object holds its own name. Returns the length. */
static size_t probe_name(struct task *t, uint32_t node, char name[OBJECT_NAME_SIZE])
{
    char cluster[UUID_TEXT_SIZE];

    uuid_format(cluster_uuid(service_cluster(t->service)), cluster);
    return (size_t)snprintf(name, OBJECT_NAME_SIZE, "%s/probes/%016" PRIx64 "-%" PRIu32, cluster,
                            probe_of(t)->request->attempt, node);
}

static void last_request_ended(struct task *t, struct bucket_request *request, int status)
{
    probe_respond(t, status, status != 0 ? cause_of(request) : "");
}

static void write_own(struct task *t, struct bucket_request *request, int status)
{
    struct buf *buf = status == 0 ? buf_new(NULL, OBJECT_NAME_SIZE) : NULL;
    struct probe *p = probe_of(t);

    if (buf == NULL) {
        probe_respond(t, status != 0 ? status : ERR_NOMEM, status != 0 ? cause_of(request) : "");
        return;
    }
    size_t size = probe_name(t, service_self(t->service), (char *)buf->data);
    bucket_put(p->bucket, request, (char *)buf->data, buf, buf->data, size,
               task_bucket_cb(t, &p->io, last_request_ended));
    buf_release(buf);
}

static task_hook read_next;

static void object_read(struct task *t, struct bucket_request *request, int status)
{
    bool equal = status == 0 && memcmp(request->result->data, request->name, strlen(request->name)) == 0;
    struct probe *p = probe_of(t);
    char text[ERRMSG_SIZE];

    if (status == 0) {
        buf_release(request->result);
    }
    if (equal) {
        p->next++;
        read_next(t);
    } else if (status == 0 || status == ERR_NOT_FOUND) {
        snprintf(text, sizeof text, "it does not see what node %" PRIu32 " has written: all nodes must share one store",
                 p->request->nodes[p->next]);
        probe_respond(t, ERR_NOT_FOUND, text);
    } else {
        last_request_ended(t, request, status);
    }
}

static void read_next(struct task *t)
{
    struct probe *p = probe_of(t);
    char name[OBJECT_NAME_SIZE];
    size_t size = probe_name(t, p->next < p->request->n_nodes ? p->request->nodes[p->next] : 0, name);

    if (p->next < p->request->n_nodes) {
        bucket_get(p->bucket, &p->io.request, name, 0, size, task_bucket_cb(t, &p->io, object_read));
        return;
    }
    name[size - 1] = '\0'; /* any node may lead, and must then list */
    bucket_list(p->bucket, &p->io.request, name, "", false, task_bucket_cb(t, &p->io, last_request_ended));
}

static void delete_next(struct task *t, struct bucket_request *request, int status)
{
    struct probe *p = probe_of(t);
    char name[OBJECT_NAME_SIZE];

    if (status != 0 || p->next == p->request->n_nodes) {
        last_request_ended(t, request, status);
        return;
    }
    (void)probe_name(t, p->request->nodes[p->next++], name);
    bucket_delete(p->bucket, request, name, task_bucket_cb(t, &p->io, delete_next));
}

static void probe_free(void *probe)
{
    bucket_close(((struct probe *)probe)->bucket);
}

void backup_handle_probe(struct task *t, void *data)
{
    struct probe *p = task_own(t, task_alloc(t, 1, sizeof *p), probe_free);
    char errmsg[ERRMSG_SIZE];

    if (p == NULL) {
        return;
    }
    ((struct peer_request *)t->state)->data = p;
    p->request = data;
    int rv = backup_bucket_open(t->service, p->request->location, probe_limits, &p->bucket, errmsg);
    if (rv != 0) {
        probe_respond(t, rv, errmsg);
    } else if (p->request->step == BACKUP_STEP(PROBE_READ)) {
        read_next(t);
    } else if (p->request->step == BACKUP_STEP(PROBE_DELETE)) {
        delete_next(t, &p->io.request, 0);
    } else if (p->request->prepare) {
        bucket_prepare(p->bucket, &p->io.request, task_bucket_cb(t, &p->io, write_own));
    } else {
        write_own(t, &p->io.request, 0);
    }
}

/* ---- on the node that changes the configs ------------------------------------------------------------------------ */

struct validation {
    struct service_bucket_check *request;
    Cairn__Backup__Location location; /* its strings belong to the task */
    struct bucket *bucket;
    int error;
    uint64_t id;
    uint32_t nodes[METADATA_NODES_MAX]; /* this one first */
    size_t n_nodes;
    enum { PROBE_NONE, PROBE_OWN_WRITE, PROBE_OTHERS_WRITE, PROBE_ALL_READ } stage;
};

static void validation_end(struct task *t, int error)
{
    struct service_bucket_check *request = ((struct validation *)t->state)->request;

    task_finish(t);
    request->done(request, error);
}

static void probe_responded(struct task *t, struct peer_response *r)
{
    struct validation *v = t->state;

    if (v->error == 0 && r->error != 0) {
        v->error = ERR_INVALID_CONFIG;
        snprintf(v->request->text, ERRMSG_SIZE, "node %" PRIu32 " cannot use the bucket: %s", r->node,
                 r->message != NULL ? backup_error_text(r->message) : "its test has not ended within 5 s");
    }
}

static void send_probe(struct task *t, uint32_t node, Cairn__Backup__Step step, peer_response_cb *cb)
{
    struct validation *v = t->state;
    BackupRequest request = CAIRN__BACKUP__ASK__INIT;

    request.step = step;
    request.attempt = v->id;
    request.location = &v->location;
    request.nodes = v->nodes;
    request.n_nodes = v->n_nodes;
    request.prepare = v->stage == PROBE_OWN_WRITE;
    backup_call(t, node, &request, cb, NULL);
}

static void next_stage(struct task *t)
{
    struct validation *v = t->state;

    if (v->error != 0 || v->stage == PROBE_ALL_READ) {
        if (v->stage > PROBE_OWN_WRITE) {
            send_probe(t, service_self(t->service), BACKUP_STEP(PROBE_DELETE), NULL); /* nobody waits for it */
        }
        validation_end(t, v->error);
        return;
    }
    v->stage++;
    for (size_t i = 0; i < v->n_nodes; i++) {
        if (v->stage == PROBE_ALL_READ) {
            send_probe(t, v->nodes[i], BACKUP_STEP(PROBE_READ), probe_responded);
        } else if ((i == 0) == (v->stage == PROBE_OWN_WRITE)) {
            send_probe(t, v->nodes[i], BACKUP_STEP(PROBE_WRITE), probe_responded);
        }
    }
    task_when_idle(t, next_stage);
}

static void probe_nodes(struct task *t)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    struct validation *v = t->state;

    v->id = env_random(t->service->env);
    v->nodes[v->n_nodes++] = service_self(t->service);
    for (uint32_t i = 0; i < metadata_fsm_nodes(m) && v->n_nodes < METADATA_NODES_MAX && v->error == 0; i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        if (node != v->nodes[0] && service_node_alive(t->service, node)) {
            v->nodes[v->n_nodes++] = node;
        } else if (node != v->nodes[0] && !v->request->force) {
            v->error = ERR_INVALID_CONFIG;
            snprintf(v->request->text, ERRMSG_SIZE,
                     "node %" PRIu32
                     " is down, so it cannot test the bucket. Start it, or use --force to go on without it",
                     node);
        }
    }
    next_stage(t);
}

/* ---- the segments at the new location ---------------------------------------------------------------------------- */

/* A child of the validation, which visits one tiered partition after the other. The old location may be dead, so the
 * partitions' lists are the reference. */
struct search {
    struct validation *validation;
    struct segment_inventory inventory;
    uint64_t *groups;
    size_t n_groups;   /* that are left */
    bool found;        /* a partition has segments, and the new location has them all */
    const char *doubt; /* why partitions were left out, or NULL */
};

static void search_failed(struct validation *v, const char *cause)
{
    v->error = ERR_INVALID_CONFIG;
    snprintf(v->request->text, ERRMSG_SIZE,
             "cannot check that the new bucket.endpoint and bucket.region lead to the segments of the tiered topics: "
             "%.135s",
             cause);
}

/* One partition's segments are enough to recognize the bucket. */
static void search_ended(struct task *t, void *data)
{
    const struct search *search = data;

    if (search->validation->error == 0 && search->doubt != NULL && !search->found) {
        search_failed(t->state, search->doubt);
    }
    probe_nodes(t);
}

static void search_timed_out(struct task *t, void *data)
{
    ((struct search *)t->state)->doubt = "no result within 4 s. --force skips this check";
    task_finish(t);
}

static task_hook search_next;

static void inventory_taken(struct task *t, struct segment_inventory *inventory, int status)
{
    const struct metadata_partition *p = metadata_fsm_stored_partition(service_metadata(t->service), inventory->group);
    struct search *search = t->state;
    size_t missing = 0;

    for (size_t i = 0; i < inventory->n_segments && status == 0; i++) {
        missing += !segment_inventory_has_object(inventory, &inventory->segments[i].ref);
    }
    if (status == ERR_NOT_LEADER) {
        search->doubt = "a tiered partition has no leader. --force skips this check";
    } else if (status != 0) {
        search_failed(search->validation, cause_of(&inventory->listing.request));
    } else if (missing > 0 && restore_job_lacks_segments(service_metadata(t->service), inventory->group)) {
        search->doubt = "a restore is still copying them. --force skips this check";
    } else if (missing > 0 && p != NULL) {
        search->validation->error = ERR_INVALID_CONFIG;
        snprintf(search->validation->request->text, ERRMSG_SIZE,
                 "the new location lacks %zu of the %zu segments of tiered partition %.40s/%" PRIu32
                 ". Check bucket.endpoint and bucket.region, or copy the objects there first. If they are lost, use "
                 "--force",
                 missing, inventory->n_segments, p->topic->name, p->partition);
    }
    search->found |= status == 0 && inventory->n_segments > 0 && missing == 0;
    search_next(t);
}

static void search_next(struct task *t)
{
    struct search *search = t->state;

    if (search->n_groups == 0 || search->validation->error != 0) {
        task_finish(t);
        return;
    }
    segment_inventory_take(t, &search->inventory, search->validation->bucket, search->groups[--search->n_groups],
                           INVENTORY_FINDS_MISSING, inventory_taken);
}

static void search_init(struct task *t)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    size_t room = (size_t)metadata_fsm_partition_count(m) + metadata_fsm_restorable_partitions(m);
    struct search *search = t->state;

    search->validation = t->parent->state;
    search->groups = task_alloc(t, room + 1, sizeof *search->groups);
    if (search->groups == NULL) {
        return;
    }
    metadata_for_each_stored_partition (p, m) {
        if (p->topic->rules.tier.enabled) {
            search->groups[search->n_groups++] = p->group;
        }
    }
    assert(search->n_groups <= room);
    task_sleep(t, SEGMENTS_TIMEOUT_MS, search_timed_out, NULL);
    search_next(t);
}

static void search_stop(struct task *t)
{
    segment_inventory_free(&((struct search *)t->state)->inventory);
}

static void search_check(const struct task *t)
{
    const struct validation *v = ((const struct search *)t->state)->validation;

    assert(v->stage == PROBE_NONE && v->error == 0); /* nothing is written to a location that may be wrong */
}

/* ---- the interface ----------------------------------------------------------------------------------------------- */

static void validation_stop(struct task *t)
{
    bucket_close(((struct validation *)t->state)->bucket);
}

static void validation_cancelled(struct task *t)
{
    struct service_bucket_check *request = ((struct validation *)t->state)->request;

    request->done(request, task_new_error(t->service));
}

static void validation_check(const struct task *t)
{
    const struct validation *v = t->state;

    assert(v->stage == PROBE_NONE || v->nodes[0] == service_self(t->service));
    assert(v->error == 0 || v->request->text[0] != '\0');
}

/* Sets @value to that of config @id after the changes. False: they do not name it. */
static bool apply_change(const struct service_bucket_check *check, enum cluster_config id, char **value)
{
    bool named = false;

    for (uint32_t i = 0; i < check->n_changes; i++) {
        if (strcmp(check->changes[i].key, cluster_config_rows[id].rule.key) == 0) {
            *value = check->changes[i].value;
            named = true;
        }
    }
    return named;
}

static void validate(struct task *t)
{
    static const struct task_kind search = {sizeof(struct search), search_init, search_stop, .check = search_check};
    Cairn__Backup__Location old = backup_location(t->service);
    struct validation *v = t->state;
    int rv = backup_bucket_open(t->service, &v->location, probe_limits, &v->bucket, v->request->text);
    bool same_server = strcmp(v->location.endpoint, old.endpoint) == 0 && strcmp(v->location.region, old.region) == 0;

    if (rv != 0 || v->request->only_syntax) {
        validation_end(t, rv == ERR_INVALID ? ERR_INVALID_CONFIG : rv);
    } else if (same_server || v->request->force) {
        probe_nodes(t);
    } else {
        (void)task_spawn(t, &search, search_ended);
    }
}

void service_check_bucket(struct service *s, struct service_bucket_check *check)
{
    static const struct task_kind kind = {sizeof(struct validation), .stop = validation_stop,
                                          .cancelled = validation_cancelled, .check = validation_check};
    Cairn__Backup__Location location = backup_location(s);
    bool named = apply_change(check, CLUSTER_CONFIG_BUCKET_URL, &location.url);

    named |= apply_change(check, CLUSTER_CONFIG_BUCKET_ENDPOINT, &location.endpoint);
    named |= apply_change(check, CLUSTER_CONFIG_BUCKET_REGION, &location.region);
    named |= apply_change(check, CLUSTER_CONFIG_BUCKET_STORAGE_CLASS, &location.storage_class);
    named |= apply_change(check, CLUSTER_CONFIG_BUCKET_SSE, &location.sse);
    named |= apply_change(check, CLUSTER_CONFIG_BUCKET_KMS_KEY_ID, &location.kms_key_id);
    if (!named || location.url[0] == '\0') {
        check->done(check, 0);
        return;
    }
    struct task *t = task_new(s, &kind);
    if (t == NULL) {
        check->done(check, task_new_error(s));
        return;
    }
    struct validation *v = t->state;
    v->request = check;
    v->location = location;
    if (backup_location_keep(t, &v->location)) {
        validate(t);
    }
}
