#include "node/service/keyring/service_keyring.h"

#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/service_internal.h"

int service_init_keyring(struct service *s)
{
    s->keyring = calloc(1, sizeof *s->keyring);
    return s->keyring == NULL ? ERR_NOMEM : 0;
}

void service_keyring_open(struct service *s, const struct keyring_params *params)
{
    keyring_file_open(s->keyring, s->env, params);
}

void service_keyring_tick(struct service *s)
{
    keyring_file_poll(s->keyring);
}

void service_end_keyring(struct service *s)
{
    keyring_file_stop(s->keyring);
}

void service_free_keyring(struct service *s)
{
    keyring_file_free(s->keyring);
}

struct keyring *service_keyring(const struct service *s)
{
    return &s->keyring->ring;
}

const char *service_keyring_error(const struct service *s)
{
    return s->keyring->error;
}

bool service_keyring_refresh(struct service *s)
{
    keyring_file_poll(s->keyring);
    return keyring_file_is_unwrapping(s->keyring);
}

bool service_has_keyring(const struct service *s)
{
    const char *file = s->keyring->params.file;

    return file != NULL && file[0] != '\0';
}

struct key_id service_upload_key(const struct service *s)
{
    const struct metadata_fsm *m = service_metadata(s);
    struct key_id id = cluster_config_bucket_key(m);

    if (id.fingerprint == 0 && service_has_keyring(s) && cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL)[0] != '\0' &&
        strcmp(cluster_config_text(m, CLUSTER_CONFIG_BUCKET_KEY_FINGERPRINT), KEYRING_PLAINTEXT_CHOSEN) != 0) {
        id.fingerprint = UINT64_MAX;
    }
    return id;
}

int service_bucket_key(const struct service *s, struct bucket_key *out, char *errmsg)
{
    struct key_id id = service_upload_key(s);

    return keyring_find(service_keyring(s), &id, out, errmsg);
}
