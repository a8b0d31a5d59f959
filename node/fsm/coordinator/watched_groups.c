#include "node/fsm/coordinator/watched_groups.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/coordinator/coordinator_internal.h"
#include "node/fsm/metadata/cluster_config.h"
#include "proto/base/mutant.h"

/* The blob is an array of these, sorted by name. */
struct objective {
    char name[CLUSTER_CONFIG_KEY_SIZE]; /* of a group, or a prefix and '*' */
    bool is_watched;                    /* an objective of 0 overrides that of a prefix */
};

static int by_name(const void *left, const void *right)
{
    return strcmp(left, right);
}

/* Returns their number. @out, unless it is NULL, is zeroed and has room for them. */
static size_t list_objectives(const struct metadata_fsm *m, struct objective *out)
{
    char name[CLUSTER_CONFIG_KEY_SIZE];
    size_t n = 0;

    cluster_config_for_each (setting, m) {
        if (strstr(setting->key, ".lag.objective.") == NULL ||
            cluster_config_find(setting->key, name) != CLUSTER_CONFIG_GROUP_LAG_OBJECTIVE) {
            continue;
        }
        if (out != NULL) {
            memcpy(out[n].name, name, strlen(name) + 1);
            out[n].is_watched = strtoll(setting->value, NULL, 10) > 0;
        }
        n++;
    }
    return n;
}

struct blob *watched_groups_new(const struct metadata_fsm *m)
{
    struct objective *all = calloc(list_objectives(m, NULL) + 1, sizeof *all);

    if (all == NULL) {
        return NULL;
    }
    size_t n = list_objectives(m, all);
    qsort(all, n, sizeof *all, by_name);
    struct blob *watched = blob_new(all, n * sizeof *all);
    free(all);
    return watched;
}

bool watched_groups_has(const struct blob *watched, const char *group)
{
    char prefix[CLUSTER_CONFIG_KEY_SIZE];

    if (watched == NULL || watched->size == 0 || MUTANT(WATCHED_OFFSETS_EXPIRE)) {
        return false;
    }
    size_t n = watched->size / sizeof(struct objective);
    const struct objective *found = bsearch(group, watched->data, n, sizeof *found, by_name);

    (void)snprintf(prefix, sizeof prefix - 1, "%s", group);
    for (size_t size = strlen(prefix); found == NULL && size > 0; size--) {
        memcpy(prefix + size, "*", sizeof "*");
        found = bsearch(prefix, watched->data, n, sizeof *found, by_name);
    }
    return found != NULL && found->is_watched;
}

void coordinator_watch(struct coordinator *c, struct blob *watched)
{
    struct blob *before = c->watched;

    c->watched = blob_acquire(watched);
    blob_release(before);
}
