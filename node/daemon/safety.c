#include "node/daemon/safety.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cluster/log_dirs.h"
#include "proto/base/address.h"
#include "raft/env/env_uv.h"

void safety_open_standard_files(void)
{
    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0) { /* open() returns this number, and output that nobody gets stays an error */
            (void)!open("/dev/null", fd == STDOUT_FILENO ? O_RDONLY : O_RDWR);
        }
    }
}

const char *safety_tls_dir(const struct config *c, char out[ENV_PATH_MAX])
{
    snprintf(out, ENV_PATH_MAX, c->tls_dir[0] != '\0' ? "%s" : "%s/tls", c->tls_dir[0] != '\0' ? c->tls_dir : c->data_dir);
    return out;
}

/* @found, or else @address if other machines can reach it. */
static const char *exposed(const char *found, const char *address)
{
    bool local = address[0] == '\0' || address_is_local(address) || strncmp(address, "localhost:", 10) == 0;

    return found != NULL || local ? found : address;
}

static const char *exposed_to_clients(const struct config *c)
{
    const char *found = NULL;

    for (uint32_t i = 0; i < c->listeners.n; i++) {
        found = exposed(found, c->listeners.items[i].address);
    }
    for (uint32_t i = 0; i < c->kafka_listeners.n; i++) {
        found = exposed(found, c->kafka_listeners.items[i].address);
    }
    return exposed(found, c->http_listen);
}

int safety_check(const struct config *c, char *errmsg)
{
    char path[ENV_PATH_MAX + 16];
    bool is_new;

    snprintf(path, sizeof path, "%s/identity", c->data_dir);
    is_new = access(path, F_OK) != 0;
    for (enum tls_role role = 0; role < TLS_CLIENT; role++) {
        const char *address = role == TLS_PEER ? exposed(NULL, c->peer_listen) : exposed_to_clients(c);
        struct tls_context *context;
        int rv = certificate_load(&tls_openssl, safety_tls_dir(c, path), c->node_id, role, NULL, env_uv_wall_ms(),
                                  &context, errmsg);
        tls_context_free(context);
        if (rv != 0 && rv != ERR_NOT_FOUND) {
            return ERR_CONFIG;
        }
        if (rv != 0 && address != NULL && is_new && !c->insecure) {
            return port_refuse(address, errmsg);
        }
    }
    return 0;
}

struct identity_params safety_identity_params(const struct config *c)
{
    return (struct identity_params){.dir = c->data_dir,
                                    .log_dirs = c->log_dirs.items,
                                    .n_log_dirs = c->n_log_dirs,
                                    .node = c->node_id,
                                    .shards = c->shards};
}

static bool is_regular_file(const char *dir, const char *name)
{
    char path[ENV_PATH_MAX + 16];
    struct stat st;

    snprintf(path, sizeof path, "%s/%s", dir, name);
    return stat(path, &st) == 0 && S_ISREG(st.st_mode);
}

static int check_identity(const struct config *c, bool always_match, char *errmsg)
{
    struct logger silent = {0};
    struct identity_params params = safety_identity_params(c);
    int rv;

    if (c->log_dirs.n == 0 && !is_regular_file(c->data_dir, IDENTITY_FILE)) {
        return 0; /* without log.dirs, there is only the identity file to compare with */
    }
    if (env_uv_new(&(struct env_uv_params){.logger = &silent, .pool_threads = 1}, &params.env) != 0) {
        return 0; /* the node checks it again when it opens */
    }
    params.always_match = always_match;
    rv = identity_check_dirs(&params, errmsg, CONFIG_ERRMSG_SIZE);
    env_uv_free(params.env);
    return rv;
}

int safety_check_log_dirs(const struct config *c, char *errmsg)
{
    return check_identity(c, false, errmsg);
}

bool safety_identity_warning(const struct config *c, char *text)
{
    return check_identity(c, true, text) != 0;
}

/* An identity that cannot be read counts as none here. identity_open() refuses it later, and says why. */
int safety_resolve_shards(struct config *c, char *errmsg)
{
    struct logger silent = {0};
    struct identity_params params = safety_identity_params(c);

    if (!c->origin[CONFIG_PLACE_shards].automatic && c->origin[CONFIG_PLACE_shards].source != CONFIG_DEFAULT) {
        return 0;
    }
    struct identity *id = calloc(1, sizeof *id);
    int rv = id == NULL ? ERR_NOMEM : env_uv_new(&(struct env_uv_params){.logger = &silent, .pool_threads = 1}, &id->env);
    if (rv == 0) {
        snprintf(id->dir, sizeof id->dir, "%s", c->data_dir);
        bool exists = (is_regular_file(id->dir, IDENTITY_FILE) && identity_read(id, IDENTITY_FILE) == 0) ||
                      (is_regular_file(id->dir, IDENTITY_COPY) && identity_read(id, IDENTITY_COPY) == 0);
        uint32_t stored = exists ? log_dirs_shards_needed(id, &params) : 0;
        env_uv_free(id->env);
        rv = config_resolve_shards(c, stored, errmsg);
    } else {
        snprintf(errmsg, CONFIG_ERRMSG_SIZE, "shards: the identity file cannot be read: %s", err_text(rv));
    }
    free(id);
    return rv;
}

/* Linux ignores a limit of 0 if dumps go to a program, but honours a limit of 1. Where that cannot be set, the filter
 * leaves all memory out. PR_SET_DUMPABLE would also keep profilers away. */
void safety_forbid_core_dumps(void)
{
    const struct rlimit limit = {1, 1};
    FILE *filter = fopen("/proc/self/coredump_filter", "we");

    (void)setrlimit(RLIMIT_CORE, &limit);
    if (filter != NULL) {
        fputs("0", filter);
        fclose(filter);
    }
}
