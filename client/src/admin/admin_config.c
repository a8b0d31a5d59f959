#include "client/src/admin/admin_config.h"

#include "client/src/admin/admin_result.h"
#include "proto/native/operate.pb-c.h"

#define CHANGES_MAX 64

int admin_get_configs(struct cairn_client *client, const char *wanted, uint32_t timeout_ms,
                      struct cairn_config_list **list, struct cairn_error *error)
{
    Cairn__Native__ClusterConfigRequest m = CAIRN__NATIVE__CLUSTER_CONFIG_REQUEST__INIT;
    Cairn__Native__ClusterConfigResponse *in = NULL;
    struct cairn_config *configs;
    int rv = ARGUMENTS("get configs", error, {"list", list});

    m.long_answer = true;
    m.wanted = admin_borrow(wanted);
    if (rv == 0) {
        rv = admin_ask(client, &m, timeout_ms, "get configs", &in, error);
    }
    if (rv != 0) {
        return rv;
    }
    *list = admin_result_new(&in->base, sizeof **list + in->n_configs * sizeof *configs);
    if (*list == NULL) {
        return error_set(error, ERR_NOMEM, "get configs: out of memory");
    }
    configs = (void *)(*list + 1);
    for (size_t i = 0; i < in->n_configs; i++) {
        const Cairn__Native__ClusterConfig *c = in->configs[i];
        configs[i] = (struct cairn_config){c->key, c->value, c->is_set, c->value_default, c->help};
        if (c->like > 0 && c->like <= i) {
            configs[i].value_default = configs[c->like - 1].value_default;
            configs[i].help = configs[c->like - 1].help;
        }
    }
    **list = (struct cairn_config_list){configs, in->n_configs, in->stale};
    return 0;
}

int cairn_admin_get_configs(struct cairn_client *client, uint32_t timeout_ms, struct cairn_config_list **list,
                            struct cairn_error *error)
{
    return admin_get_configs(client, "", timeout_ms, list, error);
}

void cairn_config_list_free(struct cairn_config_list *list)
{
    admin_result_free(list);
}

int admin_set_configs(struct cairn_client *client, const struct cairn_setting *changes, size_t count, unsigned flags,
                      uint32_t timeout_ms, Cairn__Native__ClusterConfigResponse **response, struct cairn_error *error)
{
    Cairn__Native__ClusterConfigRequest m = CAIRN__NATIVE__CLUSTER_CONFIG_REQUEST__INIT;
    Cairn__Native__KeyValue items[CHANGES_MAX];
    Cairn__Native__KeyValue *pointers[CHANGES_MAX];
    int rv = ARGUMENTS("set configs", error, {"changes", changes});

    if (rv != 0) {
        return rv;
    }
    if (count > CHANGES_MAX) {
        return error_set(error, ERR_INVALID, "set configs: at most %d at a time", CHANGES_MAX);
    }
    for (size_t i = 0; i < count; i++) {
        cairn__native__key_value__init(&items[i]);
        items[i].key = admin_borrow(changes[i].name);
        items[i].value = admin_borrow(changes[i].value);
        pointers[i] = &items[i];
    }
    m.changes = pointers;
    m.n_changes = count;
    m.timeout_ms = timeout_ms / 10 * 9; /* so that the node can still say why it fails */
    m.validate_only = (flags & CAIRN_CONFIG_DRY_RUN) != 0;
    m.force = (flags & CAIRN_CONFIG_FORCE) != 0;
    m.confirmed = (flags & ADMIN_CONFIG_CONFIRMED) != 0;
    return admin_ask(client, &m, timeout_ms, "set configs", (void *)response, error);
}

int cairn_admin_set_configs(struct cairn_client *client, const struct cairn_setting *changes, size_t count,
                            unsigned flags, uint32_t timeout_ms, struct cairn_error *error)
{
    return admin_set_configs(client, changes, count, flags, timeout_ms, NULL, error);
}
