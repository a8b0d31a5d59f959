#include "node/service/mirror/mirror_run.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/mirror/mirror_copier.h"
#include "node/service/mirror/mirror_discovery.h"
#include "node/service/mirror/mirror_secrets.h"
#include "node/service/service_internal.h"

/* One mirror with one set of connection settings. Other settings get a new one. */
struct mirror_run {
    struct list link;
    uint64_t mirror;
    uint64_t connection_version;
    bool stopped; /* it is freed when its copier and its discovery are idle */
    struct mirror_client *client;
    struct mirror_copier *copier;
    struct mirror_discovery *discovery;
};

struct mirror_runs {
    struct list all;
};

static struct mirror_run *run_of(const struct service *s, const struct metadata_mirror *mirror)
{
    list_for_each (pos, &s->mirror_runs->all) {
        struct mirror_run *run = list_entry(pos, struct mirror_run, link);
        if (mirror != NULL && run->mirror == mirror->id && !run->stopped) {
            return run;
        }
    }
    return NULL;
}

static struct mirror_run *run_named(const struct service *s, const char *name)
{
    return run_of(s, metadata_fsm_mirror_named(service_metadata(s), name));
}

void service_mirror_partitions(struct service *s, const char *mirror_name,
                               void (*each)(void *data, const struct mirror_partition_status *), void *data)
{
    const struct mirror_run *run = run_named(s, mirror_name);

    if (run != NULL) {
        mirror_copier_report(run->copier, each, data);
    }
}

void service_mirror_notes(struct service *s, const char *mirror_name, mirror_note_cb each, void *data)
{
    const struct mirror_run *run = run_named(s, mirror_name);

    if (run != NULL) {
        mirror_discovery_notes(run->discovery, each, data);
    }
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

static void run_stop(struct mirror_run *run, void (*end_client)(struct mirror_client *client))
{
    if (run->stopped) {
        return;
    }
    run->stopped = true;
    mirror_copier_stop(run->copier);
    mirror_discovery_stop(run->discovery);
    end_client(run->client);
    run->client = NULL;
}

static void run_free(struct mirror_run *run)
{
    list_remove(&run->link);
    mirror_copier_free(run->copier);
    mirror_discovery_free(run->discovery);
    free(run);
}

/* NULL: out of memory. */
static struct mirror_run *run_new(struct service *s, const struct metadata_mirror *mirror)
{
    struct mirror_run *run = calloc(1, sizeof *run);
    char problem[ERRMSG_SIZE] = "";
    int rv;

    if (run == NULL) {
        return NULL;
    }
    run->mirror = mirror->id;
    run->connection_version = service_mirror_connection_version(s, mirror->spec);
    list_push_back(&s->mirror_runs->all, &run->link);
    rv = service_mirror_connect(s, mirror->spec, NULL, shards_pool(cluster_shards(s->cluster)), &run->client, problem);
    run->copier = mirror_copier_new(s->env, s->cluster, run->client, problem);
    run->discovery = mirror_discovery_new(s, mirror->id, run->client, problem);
    if (rv == ERR_NOMEM || run->copier == NULL || run->discovery == NULL) {
        mirror_client_close(run->client);
        run_free(run);
        return NULL;
    }
    return run;
}

void service_mirror_runs_tick(struct service *s)
{
    const struct metadata_fsm *m;

    if (!service_is_current(s) || cluster_refused(s->cluster)) {
        return;
    }
    m = service_metadata(s);
    list_for_each_safe (pos, &s->mirror_runs->all) {
        struct mirror_run *run = list_entry(pos, struct mirror_run, link);
        const struct metadata_mirror *mirror = metadata_fsm_mirror(m, run->mirror);
        if (mirror == NULL || service_mirror_connection_version(s, mirror->spec) != run->connection_version) {
            run_stop(run, mirror_client_close);
        }
        if (run->stopped && mirror_copier_is_idle(run->copier) && mirror_discovery_is_idle(run->discovery)) {
            run_free(run);
        }
    }
    for (uint32_t i = 0; i < metadata_fsm_mirrors(m); i++) {
        const struct metadata_mirror *mirror = metadata_fsm_mirror_at(m, i);
        struct mirror_run *run = run_of(s, mirror);
        run = run != NULL ? run : run_new(s, mirror);
        if (run != NULL) {
            mirror_copier_tick(run->copier, mirror);
            mirror_discovery_tick(run->discovery, mirror);
        }
    }
}

int service_init_mirror_runs(struct service *s)
{
    s->mirror_runs = calloc(1, sizeof *s->mirror_runs);
    if (s->mirror_runs == NULL) {
        return ERR_NOMEM;
    }
    list_init(&s->mirror_runs->all);
    return 0;
}

void service_end_mirror_runs(struct service *s)
{
    list_for_each (pos, &s->mirror_runs->all) {
        run_stop(list_entry(pos, struct mirror_run, link), mirror_client_close);
    }
}

void service_abandon_mirror_runs(struct service *s)
{
    list_for_each (pos, &s->mirror_runs->all) {
        run_stop(list_entry(pos, struct mirror_run, link), mirror_client_abandon);
    }
}

void service_free_mirror_runs(struct service *s)
{
    list_for_each_safe (pos, &s->mirror_runs->all) {
        run_free(list_entry(pos, struct mirror_run, link));
    }
}
