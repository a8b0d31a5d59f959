#include "node/service/mirror/mirror_secrets.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/small_file.h"
#include "node/service/service_internal.h"
#include "proto/base/crc32c.h"
#include "proto/native/merge.h"

#define FILE_PREFIX "mirror-secrets-"
#define FILE_NAME_SIZE 64
#define FILE_MAGIC 0x434d5343u
#define KEPT_MAX (4 * MIRRORS_MAX)
/* Secrets are stored before the command that names them is proposed. This is longer than any request may take. */
#define UNUSED_MS (2 * SERVICE_TIMEOUT_MAX_MS)

typedef Cairn__Native__MirrorSecrets Secrets;

struct kept_secrets {
    Secrets *secrets;
    uint64_t keep_until_ms; /* even if no mirror names them */
};

struct mirror_secrets {
    struct service *service;
    bool loaded; /* @kept has the files of the data directory */
    uint32_t n_kept;
    struct kept_secrets kept[KEPT_MAX];
    /* Missing secrets are asked of one node after the other. */
    struct cluster_ask ask;
    uint64_t wanted; /* their id; 0: no question is under way */
    uint32_t next_node;
    uint32_t next_mirror;
};

/* ---- files ---- */

static const char *file_name(uint64_t id, char out[FILE_NAME_SIZE])
{
    snprintf(out, FILE_NAME_SIZE, FILE_PREFIX "%016" PRIx64, id);
    return out;
}

static void remove_file(struct service *s, const char *name)
{
    char path[ENV_PATH_MAX + FILE_NAME_SIZE];

    snprintf(path, sizeof path, "%s/%s", cluster_data_dir(s->cluster), name);
    (void)env_path_unlink(s->env, path); /* if it stays, the next start tries again */
}

static int write_file(struct service *s, const Secrets *secrets)
{
    char name[FILE_NAME_SIZE];
    uint8_t *data;
    size_t size;
    int rv = small_file_encode(FILE_MAGIC, &secrets->base, &data, &size);

    if (rv != 0) {
        return rv;
    }
    rv = small_file_replace_private(s->env, cluster_data_dir(s->cluster), file_name(secrets->id, name), data, size);
    explicit_bzero(data, size);
    free(data);
    return rv;
}

/* A damaged file is replaced by the copy of another node. */
static void load_file(void *data, const char *name)
{
    struct mirror_secrets *store = data;
    struct service *s = store->service;
    ProtobufCMessage *message;
    int rv;

    if (strncmp(name, FILE_PREFIX, strlen(FILE_PREFIX)) != 0 || store->n_kept == KEPT_MAX) {
        return;
    }
    if (strchr(name, '.') != NULL) { /* an unfinished write */
        remove_file(s, name);
        return;
    }
    rv = small_file_load(s->env, cluster_data_dir(s->cluster), name, FILE_MAGIC,
                         &cairn__native__mirror_secrets__descriptor, &message);
    if (rv != 0) {
        log_event(s->env->logger, LOG_WARN, "mirror_secrets_unreadable", "file=%s error=%s", name, err_name(rv));
        return;
    }
    store->kept[store->n_kept++] = (struct kept_secrets){(Secrets *)message, env_now_ms(s->env) + UNUSED_MS};
}

static struct mirror_secrets *store_of(struct service *s)
{
    struct mirror_secrets *store = s->mirror_secrets;

    if (!store->loaded) {
        store->loaded = true;
        (void)env_dir_list(s->env, cluster_data_dir(s->cluster), load_file, store); /* the other nodes have them too */
    }
    return store;
}

static const Secrets *find(const struct mirror_secrets *store, uint64_t id)
{
    for (uint32_t i = 0; i < store->n_kept; i++) {
        if (store->kept[i].secrets->id == id) {
            return store->kept[i].secrets;
        }
    }
    return NULL;
}

static bool in_use(const struct service *s, uint64_t id)
{
    for (uint32_t i = 0; i < metadata_fsm_mirrors(service_metadata(s)); i++) {
        if (metadata_fsm_mirror_at(service_metadata(s), i)->spec->source->secrets_id == id) {
            return true;
        }
    }
    return false;
}

static void remove_unused(struct mirror_secrets *store)
{
    struct service *s = store->service;
    char name[FILE_NAME_SIZE];
    uint32_t n = 0;

    for (uint32_t i = 0; i < store->n_kept; i++) {
        struct kept_secrets *k = &store->kept[i];
        if (in_use(s, k->secrets->id)) {
            k->keep_until_ms = 0;
        } else if (env_now_ms(s->env) >= k->keep_until_ms) {
            remove_file(s, file_name(k->secrets->id, name));
            message_free(k->secrets);
            continue;
        }
        store->kept[n++] = *k;
    }
    store->n_kept = n;
}

int service_mirror_store_secrets(struct service *s, Secrets *secrets, char *errmsg)
{
    struct mirror_secrets *store = store_of(s);
    Secrets *copy = NULL;
    uint8_t *bytes;
    size_t size;
    int rv;

    secrets->id = env_random(s->env) | 1;
    if (cairn__native__mirror_secrets__get_packed_size(secrets) > MIRROR_SECRETS_MAX_BYTES) {
        snprintf(errmsg, ERRMSG_SIZE, "the client's key and certificates may have at most %u KiB",
                 MIRROR_SECRETS_MAX_BYTES >> 10);
        return ERR_TOO_BIG;
    }
    if (store->n_kept >= KEPT_MAX - MIRRORS_MAX) { /* the rest is for what other nodes have stored */
        snprintf(errmsg, ERRMSG_SIZE, "too many changes of mirrors have failed on this node: try again in %u minutes",
                 UNUSED_MS / 60000);
        return ERR_BUSY;
    }
    bytes = message_pack(secrets, &size);
    if (bytes != NULL) {
        copy = cairn__native__mirror_secrets__unpack(NULL, size, bytes);
        free(bytes);
    }
    rv = copy == NULL ? ERR_NOMEM : write_file(s, copy);
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "node %u cannot store the credentials: %s", service_self(s), err_text(rv));
        message_free(copy);
        return rv;
    }
    store->kept[store->n_kept++] = (struct kept_secrets){copy, env_now_ms(s->env) + UNUSED_MS};
    return 0;
}

/* ---- between nodes: the question is a MirrorSecrets with only its id, and an empty answer means "not here" ---- */

static void serve(void *data, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size)
{
    struct service *s = data;
    Secrets *question = cairn__native__mirror_secrets__unpack(NULL, size, bytes);
    const Secrets *secrets = NULL;
    uint8_t *packed = NULL;

    if (question != NULL && in_use(s, question->id) && metadata_fsm_node(service_metadata(s), node) != NULL) {
        secrets = find(store_of(s), question->id);
    }
    if (secrets != NULL) {
        packed = message_pack(secrets, &size);
    }
    cluster_answer(s->cluster, node, id, packed, packed != NULL ? size : 0);
    free(packed);
    message_free(question);
}

static void ask_next_node(struct mirror_secrets *store);

static void answered(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size)
{
    struct mirror_secrets *store = container_of(ask, struct mirror_secrets, ask);
    struct service *s = store->service;
    Secrets *secrets = NULL;
    int rv;

    if (error == 0 && size > 0 && size <= MIRROR_SECRETS_MAX_BYTES) {
        secrets = cairn__native__mirror_secrets__unpack(NULL, size, bytes);
    }
    if (secrets == NULL || secrets->id != store->wanted || store->n_kept == KEPT_MAX) {
        message_free(secrets);
        ask_next_node(store);
        return;
    }
    rv = write_file(s, secrets);
    if (rv != 0) { /* they are used all the same, and asked for again after a restart */
        log_event(s->env->logger, LOG_WARN, "mirror_secrets_not_stored", "error=%s", err_name(rv));
    }
    store->kept[store->n_kept++] = (struct kept_secrets){secrets, 0};
    store->wanted = 0;
}

static void ask_next_node(struct mirror_secrets *store)
{
    struct service *s = store->service;
    Secrets question = CAIRN__NATIVE__MIRROR_SECRETS__INIT;
    const struct metadata_node *node;
    uint8_t bytes[16];

    do {
        node = metadata_fsm_node_at(service_metadata(s), store->next_node++);
    } while (node != NULL && (node->node == service_self(s) || !service_node_alive(s, node->node)));
    if (node == NULL || s->ending) {
        store->wanted = 0;
        return;
    }
    question.id = store->wanted;
    store->ask = (struct cluster_ask){.node = node->node, .subject = CLUSTER_ASK_MIRROR_SECRETS, .done = answered};
    cluster_ask(s->cluster, &store->ask, bytes, cairn__native__mirror_secrets__pack(&question, bytes));
}

void service_mirror_secrets_tick(struct service *s)
{
    uint32_t n = metadata_fsm_mirrors(service_metadata(s));
    struct mirror_secrets *store;

    if (!service_is_current(s)) {
        return;
    }
    store = store_of(s);
    remove_unused(store);
    for (uint32_t i = 0; i < n && store->wanted == 0; i++) {
        uint64_t id = metadata_fsm_mirror_at(service_metadata(s), store->next_mirror++ % n)->spec->source->secrets_id;
        if (id != 0 && find(store, id) == NULL) {
            store->wanted = id;
            store->next_node = 0;
            ask_next_node(store);
        }
    }
}

/* ---- connections ---- */

static int set_bootstrap(const Cairn__Native__MirrorSource *source, struct mirror_settings *out, char *errmsg)
{
    size_t at = 0;

    for (size_t i = 0; i < source->n_bootstrap; i++) {
        at += (size_t)snprintf(out->bootstrap + at, sizeof out->bootstrap - at, "%s%s", i > 0 ? "," : "",
                               source->bootstrap[i]);
        if (at >= sizeof out->bootstrap) {
            snprintf(errmsg, ERRMSG_SIZE, "the source's addresses may have at most %d bytes",
                     MIRROR_BOOTSTRAP_SIZE - 1);
            return ERR_CONFIG;
        }
    }
    return 0;
}

static int set_login(const Cairn__Native__MirrorSource *source, const Secrets *secrets, struct mirror_settings *out,
                     char *errmsg)
{
    static const char *const mechanisms[] = {[MIRROR_SASL_NONE] = "",
                                             [MIRROR_SASL_PLAIN] = "PLAIN",
                                             [MIRROR_SASL_SCRAM_SHA_256] = "SCRAM-SHA-256",
                                             [MIRROR_SASL_SCRAM_SHA_512] = "SCRAM-SHA-512"};

    while (strcmp(mechanisms[out->sasl], source->sasl_mechanism) != 0) {
        if (out->sasl == MIRROR_SASL_SCRAM_SHA_512) {
            snprintf(errmsg, ERRMSG_SIZE, "a mirror cannot log in with the SASL mechanism \"%.64s\"",
                     source->sasl_mechanism);
            return ERR_CONFIG;
        }
        out->sasl++;
    }
    if (strlen(source->sasl_user) >= sizeof out->user || secrets->sasl_password.len >= sizeof out->password) {
        snprintf(errmsg, ERRMSG_SIZE, "a user name may have at most %zu bytes, and a password %zu",
                 sizeof out->user - 1, sizeof out->password - 1);
        return ERR_CONFIG;
    }
    snprintf(out->user, sizeof out->user, "%s", source->sasl_user);
    if (secrets->sasl_password.len > 0) {
        memcpy(out->password, secrets->sasl_password.data, secrets->sasl_password.len);
    }
    return 0;
}

static char *text_of(ProtobufCBinaryData bytes)
{
    return strndup(bytes.len > 0 ? (const char *)bytes.data : "", bytes.len);
}

int service_mirror_connect(struct service *s, const Cairn__Native__MirrorSpec *spec, const Secrets *secrets,
                           struct buf_pool *pool, struct mirror_client **out, char *errmsg)
{
    static const Secrets none = CAIRN__NATIVE__MIRROR_SECRETS__INIT;
    const Cairn__Native__MirrorSource *source = spec->source;
    struct mirror_settings settings = {
        .tls = source->tls, .skip_host_check = source->any_host_name, .ca_pem = source->ca_pem};
    char *certificate;
    char *key;
    int rv;

    if (secrets == NULL) {
        secrets = source->secrets_id == 0 ? &none : find(store_of(s), source->secrets_id);
    }
    if (secrets == NULL) {
        snprintf(errmsg, ERRMSG_SIZE, "node %u lacks the credentials for the source, and no other node has sent them",
                 service_self(s));
        return ERR_NOT_FOUND;
    }
    snprintf(settings.cluster_id, sizeof settings.cluster_id, "%s", spec->source_cluster_id);
    settings.certificate_pem = certificate = text_of(secrets->certificate_pem);
    settings.key_pem = key = text_of(secrets->key_pem);
    snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(ERR_NOMEM));
    rv = certificate == NULL || key == NULL ? ERR_NOMEM : set_bootstrap(source, &settings, errmsg);
    if (rv == 0) {
        rv = set_login(source, secrets, &settings, errmsg);
    }
    if (rv == 0) {
        rv = mirror_client_new(s->env, pool, cluster_tls_library(s->cluster), &settings, out, errmsg);
    }
    free(certificate);
    free(key);
    return rv;
}

static uint32_t add_text(uint32_t crc, const char *text)
{
    return crc32c(crc, text, strlen(text) + 1);
}

uint64_t service_mirror_connection_version(struct service *s, const Cairn__Native__MirrorSpec *spec)
{
    const Cairn__Native__MirrorSource *source = spec->source;
    uint64_t words[] = {source->tls, source->any_host_name, source->secrets_id,
                        source->secrets_id != 0 && find(store_of(s), source->secrets_id) != NULL};
    uint32_t crc = crc32c(0, words, sizeof words);

    crc = add_text(add_text(add_text(crc, source->ca_pem), source->sasl_mechanism), source->sasl_user);
    for (size_t i = 0; i < source->n_bootstrap; i++) {
        crc = add_text(crc, source->bootstrap[i]);
    }
    return (uint64_t)crc << 1 | 1;
}

/* ---- life ---- */

int service_init_mirror_secrets(struct service *s)
{
    s->mirror_secrets = calloc(1, sizeof *s->mirror_secrets);
    if (s->mirror_secrets == NULL) {
        return ERR_NOMEM;
    }
    s->mirror_secrets->service = s;
    cluster_on_ask(s->cluster, CLUSTER_ASK_MIRROR_SECRETS, serve, s);
    return 0;
}

void service_free_mirror_secrets(struct service *s)
{
    for (uint32_t i = 0; i < s->mirror_secrets->n_kept; i++) {
        message_free(s->mirror_secrets->kept[i].secrets);
    }
}
