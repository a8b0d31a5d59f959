#include "client/cli/restore/restore_expiry.h"

#include <inttypes.h>

#include "client/cli/output/json.h"
#include "client/src/admin/admin_answer.h"

#define SOON_MS 300000 /* as far as the status looks ahead */
#define LISTED_MAX 20

static bool loses_records(const Cairn__Native__PartitionLag *p)
{
    if (p->lag == 0) {
        return false;
    }
    if (p->lag < 0 || p->offset < 0 || p->status == NULL) {
        return true;
    }
    return p->status->loss_in_ms >= 0 && p->status->loss_in_ms <= SOON_MS;
}

/* @readers gets a member for each topic that @group reads. It is the name of a group that would lose records, if there
 * is one, and otherwise null. Returns a code of libcairn. */
static int add_reader(struct cli *cli, const char *group, json_t *readers, struct cairn_error *error)
{
    struct cairn_group_lag *lag = NULL;
    int rv = cairn_admin_group_lag(cli->client, group, cli->timeout_ms, &lag, error);

    if (rv != 0) {
        return rv == CAIRN_ERR_GROUP_NOT_FOUND ? 0 : rv;
    }
    const Cairn__Native__GroupLagResponse *response = admin_answer_of(lag);
    for (size_t i = 0; i < response->groups[0]->n_partitions; i++) {
        const Cairn__Native__PartitionLag *p = response->groups[0]->partitions[i];
        if (loses_records(p)) {
            (void)json_object_set_new(readers, p->topic, json_string_nocheck(group));
        } else if (json_object_get(readers, p->topic) == NULL) {
            (void)json_object_set_new(readers, p->topic, json_null());
        }
    }
    cairn_group_lag_free(lag);
    return 0;
}

static int find_readers(struct cli *cli, json_t *readers)
{
    struct cairn_group_list *list = NULL;
    struct cairn_error error;

    cli_limit(0); /* each call has its own time limit */
    int rv = cairn_admin_list_groups(cli->client, cli->timeout_ms, &list, &error);
    for (size_t i = 0; rv == 0 && i < list->count; i++) {
        rv = add_reader(cli, list->groups[i].name, readers, &error);
    }
    cairn_group_list_free(list);
    cli_answered(cli);
    return rv == 0 ? EXIT_OK : cli_fail(&error);
}

static void print_topic(const Cairn__Native__RestoreTopic *t, const json_t *reader)
{
    if (t->expired_records < 0) {
        (void)fprintf(stderr, "cairn: topic %s has a partition without a leader, so its expired records are unknown\n",
                      t->name);
        return;
    }
    (void)fprintf(stderr, "cairn: retention would delete %" PRId64 " of the %" PRIu64 " records of topic %s, and ",
                  t->expired_records, t->records, t->name);
    if (reader == NULL) {
        (void)fprintf(stderr, "no group has read them\n");
    } else {
        (void)fprintf(stderr, "group \"%s\" has not read them all\n", escaped(json_string_value(reader)));
    }
}

int restore_check_expiry(struct cli *cli, const Cairn__Native__RestoreResponse *status)
{
    bool any_expires = false;
    size_t n_unread = 0;

    for (size_t i = 0; i < status->n_topics; i++) {
        any_expires = any_expires || status->topics[i]->expired_records != 0;
    }
    if (!any_expires) {
        return EXIT_OK;
    }
    json_t *readers = json_object();
    int rv = find_readers(cli, readers);
    for (size_t i = 0; rv == EXIT_OK && i < status->n_topics; i++) {
        const json_t *reader = json_object_get(readers, status->topics[i]->name);
        if (status->topics[i]->expired_records == 0 || json_is_null(reader)) {
            continue;
        }
        n_unread++;
        if (n_unread <= LISTED_MAX) {
            print_topic(status->topics[i], reader);
        }
    }
    json_decref(readers);
    if (n_unread == 0) {
        return rv;
    }
    (void)fprintf(stderr,
                  "cairn: the restore is not finished, because %zu topic%s could lose unread records. Raise "
                  "retention.ms or retention.bytes with \"cairn topic alter\", or let the consumers read them first. "
                  "To give the records up, repeat the command with --yes\n",
                  n_unread, n_unread == 1 ? "" : "s");
    return EXIT_FAILED;
}
