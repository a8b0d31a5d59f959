/* For programs that look after a cluster. The calls wait and fail like those of admin.h.
 *
 *     #include <cairn/operate.h>
 *     #include <stdio.h>
 *
 *     int main(void)
 *     {
 *         struct cairn_client *client = NULL;
 *         struct cairn_config_list *list = NULL;
 *         struct cairn_error error;
 *         int rv = cairn_client_open("127.0.0.1:7400", NULL, &client, &error);
 *
 *         if (rv == 0) {
 *             rv = cairn_admin_get_configs(client, 10000, &list, &error);
 *         }
 *         for (size_t i = 0; rv == 0 && i < list->count; i++) {
 *             printf("%s=%s\n", list->configs[i].name, list->configs[i].value);
 *         }
 *         if (rv != 0) {
 *             fprintf(stderr, "%s\n", error.text);
 *         }
 *         cairn_config_list_free(list);
 *         cairn_client_close(client);
 *         return rv == 0 ? 0 : 1;
 *     }
 */
#ifndef CAIRN_OPERATE_H
#define CAIRN_OPERATE_H

#include <cairn/admin.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- configs of the whole cluster ---- */

struct cairn_config {
    const char *name; /* a '*' in it stands for the name of a node or a listener */
    const char *value;
    bool is_set; /* otherwise the value is the default */
    const char *value_default;
    const char *help;
};

struct cairn_config_list {
    const struct cairn_config *configs; /* sorted by name */
    size_t count;
    bool stale; /* the metadata group did not answer, so the values may be old */
};

enum cairn_config_flag {
    CAIRN_CONFIG_DRY_RUN = 1, /* only check the changes */
    CAIRN_CONFIG_FORCE = 2    /* also make a change that looks harmful */
};

CAIRN_API int cairn_admin_get_configs(struct cairn_client *client, uint32_t timeout_ms, struct cairn_config_list **list,
                                      struct cairn_error *error);
CAIRN_API void cairn_config_list_free(struct cairn_config_list *list); /* NULL is allowed */
/* Makes all @changes (at most 64), or none. An empty value resets a config to its default. Errors:
 * CAIRN_ERR_INVALID_CONFIG, CAIRN_ERR_VERSION (an upgrade is not finalized). */
CAIRN_API int cairn_admin_set_configs(struct cairn_client *client, const struct cairn_setting *changes, size_t count,
                                      unsigned flags, uint32_t timeout_ms, struct cairn_error *error);

#ifdef __cplusplus
}
#endif

#endif
