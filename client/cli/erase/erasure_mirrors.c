/* On a standby, "cairn erase key" waits until the mirror has copied the records that it is to erase. */
#include <string.h>
#include <unistd.h>

#include "client/cli/erase/erasure.h"
#include "client/cli/mirror/mirrors.h"
#include "proto/native/merge.h"

#define MIRROR_POLL_US 250000

/* A named topic that has not had all of its source's records at any time in the last @ms. NULL: there is none. */
static const char *find_lagging(const struct erasure *e, const MirrorStatus *m, int64_t ms)
{
    for (size_t i = 0; i < m->n_topics; i++) {
        const MirrorTopic *t = m->topics[i];
        bool has_caught_up = !m->paused;
        for (size_t k = 0; k < t->n_partitions; k++) {
            const MirrorPartition *p = t->partitions[k];
            has_caught_up = has_caught_up && strcmp(p->state, "following") == 0 && p->lag_ms >= 0 && p->lag_ms <= ms;
        }
        bool follows = strcmp(t->promotion, "none") == 0 || strcmp(t->promotion, "waiting") == 0;
        for (size_t k = 0; follows && !has_caught_up && k < e->args.topics.count; k++) {
            if (strcmp(t->name, e->args.topics.items[k]) == 0) {
                return e->args.topics.items[k];
            }
        }
    }
    return NULL;
}

void erasure_await_mirrors(struct erasure *e, const Cairn__Native__EraseResponse *r)
{
    uint64_t began_ns = clock_ns();

    for (size_t i = 0; i < r->n_copies && e->lagging == NULL; i++) {
        for (bool waits = strcmp(r->copies[i]->kind, "mirror") == 0; waits;) {
            Cairn__Native__DescribeMirrorsResponse *all;
            int64_t ms = (int64_t)((clock_ns() - began_ns) / 1000000);
            bool is_known = mirrors_describe(e->cli, r->copies[i]->name, &all) == EXIT_OK;
            e->lagging = is_known ? find_lagging(e, all->mirrors[0], ms) : "a topic";
            waits = is_known && e->lagging != NULL && !all->mirrors[0]->paused && ms < e->cli->timeout_ms;
            message_free(all);
            (void)usleep(waits ? MIRROR_POLL_US : 0);
        }
    }
    if (e->lagging != NULL) {
        (void)fprintf(stderr,
                      "cairn: warning: %s has not caught up with its mirror's source, and records that are copied "
                      "later will stay. Repeat the command when it has caught up or is promoted\n",
                      escaped(e->lagging));
    }
}
