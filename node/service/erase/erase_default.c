/* The deadline of a cluster that has not set erase.deadline.ms. It covers only purged topics and erased keys, so a
 * cluster that has neither rewrites nothing. Keys begin their round at once. A purge waits, because a round rewrites
 * all data and can serve many purges. */
#include <stdint.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/cluster_features.h"
#include "node/service/backup/backup_bucket.h"
#include "node/service/erase/erase_internal.h"

#define DAY_MS INT64_C(86400000)
#define DEADLINE_MS (30 * DAY_MS)
#define DELAY_MIN_MS DAY_MS /* from a purge to its round. Each round costs a full copy in the backup */
#define DELAY_MAX_MS (DEADLINE_MS / 2)
#define RENEWAL_MS (5 * DAY_MS) /* from the beginning of a round until the backup has new full copies */
/* A purge may also have to wait for the previous round, which takes up to a quarter of the deadline. */
#define SLACK_MS ((DEADLINE_MS / 4) + RENEWAL_MS)

static int64_t bucket_wait_ms(const struct service *s)
{
    if (backup_location(s).url[0] == '\0') {
        return 0;
    }
    return metadata_erasure_bucket_wait_ms(service_metadata(s), NULL, 0);
}

int64_t erase_default_deadline_ms(const struct service *s)
{
    const struct metadata_fsm *m = service_metadata(s);
    bool is_set = cluster_config_if_set(m, CLUSTER_CONFIG_ERASE_DEADLINE_MS) != NULL;

    return !is_set && metadata_fsm_version(m) >= SAFE_DEFAULTS_VERSION ? DEADLINE_MS : 0;
}

int64_t erase_default_round_ms(const struct service *s)
{
    int64_t purged_ms = erase_state(s)->purged_ms;

    if (purged_ms == 0 || erase_default_deadline_ms(s) == 0) {
        return 0;
    }
    int64_t delay_ms = MIN(DEADLINE_MS - RENEWAL_MS - bucket_wait_ms(s), DELAY_MAX_MS);
    return purged_ms + MAX(delay_ms, DELAY_MIN_MS);
}

/* A purge that is as far in the future had a wrong clock. */
bool erase_default_round_is_due(const struct service *s)
{
    int64_t purged_ms = erase_state(s)->purged_ms;
    int64_t round_ms = erase_default_round_ms(s);

    return round_ms != 0 && llabs(service_wall_ms(s) - purged_ms) >= round_ms - purged_ms;
}

int64_t erase_default_since_ms(const struct service *s, const ErasureRound *complete)
{
    const struct metadata_erasure *e = erase_state(s);

    for (const ErasureRound *r = e->rounds; r < e->rounds + e->n_rounds; r++) {
        if (r->id > complete->id) {
            return r->purged_ms != 0 ? r->purged_ms : r->began_ms;
        }
    }
    return e->purged_ms;
}

/* The default never shortens the backup's retention. */
int64_t erase_default_bucket_deadline_ms(const struct service *s)
{
    return MAX(DEADLINE_MS, bucket_wait_ms(s) + SLACK_MS);
}
