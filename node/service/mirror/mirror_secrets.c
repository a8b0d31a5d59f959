#include "node/service/mirror/mirror_secrets.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/small_file.h"
#include "node/mirror/mirror_token.h"
#include "node/service/mirror/mirror_job.h"
#include "node/service/service_guard.h"
#include "node/service/service_internal.h"
#include "node/service/task/peer.h"
#include "proto/native/merge.h"

#define FILE_PREFIX "mirror-secrets-"
#define FILE_MAGIC 0x434d5343u
#define KEPT_MAX (8 * MIRRORS_MAX)
/* Secrets are stored before the command that names them is proposed. This is longer than any request may take. */
#define UNUSED_MS (2 * SERVICE_TIMEOUT_MAX_MS)

typedef Cairn__Native__MirrorSecrets Secrets;

struct mirror_secrets {
    struct list tokens; /* that jobs have opened */
    uint32_t n_kept;
    struct kept_secrets {
        Secrets *secrets;
        uint64_t keep_until_ms; /* even if no mirror names them */
        bool writing;           /* a worker is reading @secrets */
    } kept[KEPT_MAX];
};

void mirror_secrets_wipe(const Secrets *secrets)
{
    if (secrets != NULL && secrets->sasl_password.len > 0) {
        explicit_bzero(secrets->sasl_password.data, secrets->sasl_password.len);
    }
    if (secrets != NULL && secrets->key_pem.len > 0) {
        explicit_bzero(secrets->key_pem.data, secrets->key_pem.len);
    }
    if (secrets != NULL && secrets->authorization.len > 0) {
        explicit_bzero(secrets->authorization.data, secrets->authorization.len);
    }
    if (secrets != NULL) {
        mirror_token_wipe(secrets);
    }
}

static void free_secrets(Secrets *secrets)
{
    mirror_secrets_wipe(secrets);
    message_free(secrets);
}

static void free_encoded(uint8_t *bytes, size_t size)
{
    if (bytes != NULL) {
        explicit_bzero(bytes, size);
    }
    free(bytes);
}

static struct kept_secrets *find(struct mirror_secrets *store, uint64_t id)
{
    for (uint32_t i = 0; i < store->n_kept; i++) {
        if (store->kept[i].secrets->id == id) {
            return &store->kept[i];
        }
    }
    return NULL;
}

const Secrets *mirror_secrets_find(const struct service *s, uint64_t id)
{
    const struct kept_secrets *k = find(s->mirror_secrets, id);

    return k != NULL ? k->secrets : NULL;
}

int mirror_secrets_token(struct service *s, const Secrets *secrets, struct mirror_token **out, char *errmsg)
{
    bool stored = mirror_secrets_find(s, secrets->id) == secrets; /* a request can claim any id */
    struct mirror_token_params params = {.env = s->env,
                                         .downloader = s->guard->params.oauth.downloader,
                                         .msk = s->guard->params.msk,
                                         .shared = stored ? &s->mirror_secrets->tokens : NULL};

    return mirror_token_open(&params, secrets, out, errmsg);
}

static bool in_use(const struct service *s, uint64_t id)
{
    for (uint32_t i = 0; i < metadata_fsm_mirrors(service_metadata(s)); i++) {
        const Cairn__Native__MirrorSpec *spec = metadata_fsm_mirror_at(service_metadata(s), i)->spec;
        if (spec->source->secrets_id == id || (spec->registry != NULL && spec->registry->secrets_id == id)) {
            return true;
        }
    }
    return false;
}

/* ---- files: each change is a task, because it waits for the disk ---- */

struct file_change {
    struct env *env;
    char dir[ENV_PATH_MAX];
    char name[64];
    const Secrets *secrets; /* NULL: remove the file */
    int error;
    mirror_secrets_stored_cb *done;
    void *data;
};

static void file_change_run(void *data)
{
    struct file_change *c = data;
    char path[sizeof c->dir + sizeof c->name];
    uint8_t *bytes = NULL;
    size_t size = 0;

    if (c->secrets == NULL) {
        (void)snprintf(path, sizeof path, "%s/%s", c->dir, c->name);
        (void)env_path_unlink(c->env, path); /* if it stays, the next start tries again */
        return;
    }
    c->error = small_file_encode(FILE_MAGIC, &c->secrets->base, &bytes, &size);
    if (c->error == 0) {
        c->error = small_file_replace_private(c->env, c->dir, c->name, bytes, size);
        free_encoded(bytes, size);
    }
}

static void file_change_done(struct task *t, void *data)
{
    const struct file_change *c = data;

    task_finish(t);
    if (c->secrets != NULL) {
        find(t->service->mirror_secrets, c->secrets->id)->writing = false;
        c->done(c->data, c->error);
    }
}

static void file_change_cancelled(struct task *t)
{
    const struct file_change *c = t->state;

    if (c->secrets != NULL) {
        c->done(c->data, task_new_error(t->service));
    }
}

static void file_change_check(const struct task *t)
{
    const struct file_change *c = t->state;

    assert(c->secrets == NULL || find(t->service->mirror_secrets, c->secrets->id)->writing);
}

static int change_file(struct service *s, uint64_t id, struct file_change change)
{
    static const struct task_kind kind = {
        .size = sizeof change, .cancelled = file_change_cancelled, .check = file_change_check};
    struct task *t = task_new(s, &kind);

    if (t == NULL) {
        return task_new_error(s);
    }
    change.env = s->env;
    (void)snprintf(change.dir, sizeof change.dir, "%s", cluster_data_dir(service_cluster(s)));
    (void)snprintf(change.name, sizeof change.name, FILE_PREFIX "%016" PRIx64, id);
    *(struct file_change *)t->state = change;
    task_on_worker(t, file_change_run, file_change_done, t->state);
    return 0;
}

/* Takes over @secrets, which can be used at once. */
static int keep(struct service *s, Secrets *secrets, mirror_secrets_stored_cb *done, void *data)
{
    struct mirror_secrets *store = s->mirror_secrets;
    int rv = change_file(s, secrets->id, (struct file_change){.secrets = secrets, .done = done, .data = data});

    assert(store->n_kept < KEPT_MAX && find(store, secrets->id) == NULL);
    if (rv != 0) {
        free_secrets(secrets);
        return rv;
    }
    store->kept[store->n_kept++] = (struct kept_secrets){secrets, env_now_ms(s->env) + UNUSED_MS, true};
    return 0;
}

int service_mirror_store_secrets(struct service *s, Secrets *secrets, char *errmsg, mirror_secrets_stored_cb *done,
                                 void *data)
{
    size_t size;

    secrets->id = env_random(s->env) | 1;
    if (cairn__native__mirror_secrets__get_packed_size(secrets) > MIRROR_SECRETS_MAX_BYTES) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the client's key and certificates may have at most %u KiB",
                       MIRROR_SECRETS_MAX_BYTES >> 10);
        return ERR_TOO_BIG;
    }
    if (s->mirror_secrets->n_kept >= KEPT_MAX - MIRRORS_MAX) { /* the rest is for what other nodes have stored */
        (void)snprintf(errmsg, ERRMSG_SIZE,
                       "too many changes of mirrors have failed on this node: try again in %u minutes",
                       UNUSED_MS / 60000);
        return ERR_BUSY;
    }
    uint8_t *bytes = message_pack(secrets, &size);
    Secrets *copy = bytes != NULL ? cairn__native__mirror_secrets__unpack(NULL, size, bytes) : NULL;
    free_encoded(bytes, size);
    return copy != NULL ? keep(s, copy, done, data) : ERR_NOMEM;
}

/* ---- between nodes: the request is a MirrorSecrets with only its id, and an empty response means "not here" ---- */

void mirror_handle_secrets(struct task *t, void *data)
{
    const struct service *s = t->service;
    uint64_t id = ((const Secrets *)data)->id;
    bool allowed = in_use(s, id) && metadata_fsm_node(service_metadata(s), ((struct peer_request *)t->state)->node);
    const Secrets *secrets = allowed ? mirror_secrets_find(s, id) : NULL;
    size_t size = 0;
    uint8_t *bytes = secrets != NULL ? message_pack(secrets, &size) : NULL;

    peer_respond_bytes(t, bytes, bytes != NULL ? size : 0);
    free_encoded(bytes, size);
}

/* After an error they are used all the same, and requested again after a restart. */
static void received_secrets_stored(void *data, int error)
{
    const struct service *s = data;

    if (error != 0 && error != ERR_SHUTDOWN) {
        log_event(s->env->logger, LOG_WARN, "mirror_secrets_not_stored", "error=%s", err_name(error));
    }
}

/* The id of the mirror's secrets if this node lacks them; otherwise 0. */
static uint64_t missing_secrets(struct service *s, uint64_t key)
{
    const struct metadata_mirror *mirror = metadata_fsm_mirror(service_metadata(s), key);

    if (mirror == NULL || !service_is_current(s)) {
        return 0;
    }
    uint64_t id = mirror->spec->source->secrets_id;
    if ((id == 0 || find(s->mirror_secrets, id) != NULL) && mirror->spec->registry != NULL) {
        id = mirror->spec->registry->secrets_id;
    }
    return find(s->mirror_secrets, id) == NULL ? id : 0;
}

static void secrets_received(struct task *t, struct peer_response *response)
{
    struct service *s = t->service;
    Secrets *secrets = response->message;

    response->message = NULL;
    if (secrets == NULL || secrets->id == 0 || secrets->id != missing_secrets(s, job_of(t)->key) ||
        s->mirror_secrets->n_kept == KEPT_MAX ||
        cairn__native__mirror_secrets__get_packed_size(secrets) > MIRROR_SECRETS_MAX_BYTES) {
        free_secrets(secrets);
    } else {
        (void)keep(s, secrets, received_secrets_stored, s); /* after an error, the next round tries again */
    }
}

static void request_secrets(struct task *t)
{
    Secrets request = CAIRN__NATIVE__MIRROR_SECRETS__INIT;

    request.id = missing_secrets(t->service, job_of(t)->key);
    assert(request.id != 0);
    task_call(t, &(struct peer_call){.name = PEER_MIRROR_SECRETS, .request = &request, .node = PEER_ALL_LIVE_NODES},
              secrets_received);
}

/* The job would have been cancelled before this step if they had arrived. */
static void report_missing(struct task *t)
{
    job_fail(t, "no node that is up has the credentials for the source");
}

const struct job_kind mirror_secrets_job = {
    .name = "mirror_credentials",
    .key_at = mirror_job_key_at,
    .generation = missing_secrets,
    .steps = (const struct job_step[]){{"request", request_secrets}, {"report_missing", report_missing}, {0}},
    .pause_ms = SERVICE_TICK_MS,
};

/* ---- the feature's hooks ---- */

/* During start-up. A damaged file is replaced by the copy of another node. */
static void load_file(void *data, const char *name)
{
    struct service *s = data;
    struct mirror_secrets *store = s->mirror_secrets;
    char path[2 * ENV_PATH_MAX];
    ProtobufCMessage *message;

    if (strncmp(name, FILE_PREFIX, strlen(FILE_PREFIX)) != 0 || store->n_kept == KEPT_MAX) {
        return;
    }
    if (strchr(name, '.') != NULL) { /* an unfinished write */
        (void)snprintf(path, sizeof path, "%s/%s", cluster_data_dir(service_cluster(s)), name);
        (void)env_path_unlink(s->env, path);
        return;
    }
    int rv = small_file_load(s->env, cluster_data_dir(service_cluster(s)), name, FILE_MAGIC,
                             &cairn__native__mirror_secrets__descriptor, &message);
    if (rv != 0) {
        log_event(s->env->logger, LOG_WARN, "mirror_secrets_unreadable", "file=%s error=%s", name, err_name(rv));
        return;
    }
    store->kept[store->n_kept++] = (struct kept_secrets){(Secrets *)message, env_now_ms(s->env) + UNUSED_MS, false};
}

int service_init_mirror_secrets(struct service *s)
{
    s->mirror_secrets = calloc(1, sizeof *s->mirror_secrets);
    if (s->mirror_secrets == NULL) {
        return ERR_NOMEM;
    }
    list_init(&s->mirror_secrets->tokens);
    (void)env_dir_list(s->env, cluster_data_dir(service_cluster(s)), load_file, s); /* the other nodes have them too */
    return 0;
}

/* Removes the secrets that no mirror names. */
void service_mirror_secrets_tick(struct service *s)
{
    struct mirror_secrets *store = s->mirror_secrets;

    for (uint32_t i = store->n_kept; i > 0 && service_is_current(s); i--) {
        struct kept_secrets *k = &store->kept[i - 1];
        if (in_use(s, k->secrets->id)) {
            k->keep_until_ms = 0;
        } else if (!k->writing && env_now_ms(s->env) >= k->keep_until_ms &&
                   change_file(s, k->secrets->id, (struct file_change){0}) == 0) {
            free_secrets(k->secrets);
            *k = store->kept[--store->n_kept];
        }
    }
}

void service_free_mirror_secrets(struct service *s)
{
    for (uint32_t i = 0; i < s->mirror_secrets->n_kept; i++) {
        free_secrets(s->mirror_secrets->kept[i].secrets);
    }
}
