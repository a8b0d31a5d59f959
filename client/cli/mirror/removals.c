/* Repeats on the old primary what was removed in the promoted cluster before a reversal. The new mirror could not: it
 * removes only what it has seen at its source. */
#include <sys/param.h>

#include "client/cli/mirror/mirrors.h"
#include "client/src/admin_call.h"
#include "proto/native/merge.h"

#define ITEMS_AT_ONCE 64

static int remove_access(struct cli *cli, Cairn__Native__AccessItems *items, struct cairn_error *error)
{
    Cairn__Native__AlterAccessRequest request = CAIRN__NATIVE__ALTER_ACCESS_REQUEST__INIT;
    struct admin_call call = {
        .client = cli->client, .request = &request, .timeout_ms = cli->timeout_ms, .tolerates_repeats = true};

    request.remove = items;
    request.timeout_ms = cli->timeout_ms;
    return admin_run(&call, "remove ACLs and quotas", NULL, error);
}

static int remove_all(struct cli *cli, const Cairn__Native__MirrorRemovals *r, struct cairn_error *error)
{
    int rv = 0;

    for (size_t at = 0; rv == 0 && at < MAX(r->n_acls, r->n_quotas); at += ITEMS_AT_ONCE) {
        Cairn__Native__AccessItems items = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
        items.n_acls = at < r->n_acls ? MIN(r->n_acls - at, ITEMS_AT_ONCE) : 0;
        items.acls = items.n_acls > 0 ? r->acls + at : NULL;
        items.n_quotas = at < r->n_quotas ? MIN(r->n_quotas - at, ITEMS_AT_ONCE) : 0;
        items.quotas = items.n_quotas > 0 ? r->quotas + at : NULL;
        rv = remove_access(cli, &items, error);
    }
    for (size_t at = 0; rv == 0 && at < r->n_members; at += ITEMS_AT_ONCE) {
        Cairn__Native__AccessItems items = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
        items.n_members = MIN(r->n_members - at, ITEMS_AT_ONCE);
        items.members = r->members + at;
        rv = remove_access(cli, &items, error);
    }
    for (size_t i = 0; rv == 0 && i < r->n_group_configs; i++) {
        rv = cairn_admin_set_configs(cli->client, &(struct cairn_setting){r->group_configs[i], ""}, 1, 0,
                                     cli->timeout_ms, error);
    }
    return rv;
}

int mirrors_repeat_removals(struct cli *old_primary, const MirrorStatus *reversed, struct cli *promoted,
                            const char *promoted_mirror)
{
    Cairn__Native__DescribeMirrorsResponse *all = NULL;
    struct cairn_error error;
    int rv = mirrors_describe(promoted, promoted_mirror, &all);

    if (rv == EXIT_OK && all->mirrors[0]->removals != NULL) {
        Cairn__Native__MirrorRemovals copied = *all->mirrors[0]->removals;
        copied.n_acls = reversed->sync_acls ? copied.n_acls : 0;
        copied.n_members = reversed->sync_acls ? copied.n_members : 0;
        copied.n_quotas = reversed->sync_quotas ? copied.n_quotas : 0;
        if (reversed->n_groups + reversed->n_excluded_groups > 0 ||
            reversed->n_local_configs > all->mirrors[0]->n_local_configs) {
            copied.n_group_configs = 0; /* some may be this cluster's own */
        }
        if (remove_all(old_primary, &copied, &error) != 0) {
            (void)fprintf(stderr,
                          "warning: ACLs, members of roles, quotas or group configs that the promoted cluster has "
                          "removed stay here: %s. "
                          "\"cairn mirror check %s\" names them.\n",
                          error.text, reversed->name);
        }
    }
    message_free(all);
    return rv;
}
