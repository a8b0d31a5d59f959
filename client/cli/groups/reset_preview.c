#include "client/cli/groups/reset_preview.h"

#include <stdlib.h>
#include <string.h>

#include "client/cli/output/json.h"
#include "client/src/admin_call.h"
#include "client/src/queue_describe.h"

enum { KIND_SHARE, KIND_FAILED }; /* QueueStatus.kind */

/* Also if they are switched off now, and have left their queues. */
static bool may_have_retries(struct cli *cli, const char *group)
{
    Cairn__Native__DescribeQueuesResponse *m = NULL;
    struct cairn_error error;

    cli_answered(cli);
    if (admin_describe_queues(cli->client, group, cli_left_ms(cli), &m, &error) != 0) {
        cli_answered(cli);
        return true;
    }
    bool found = m->retries || m->dead_topic[0] != '\0';
    for (size_t i = 0; i < m->n_queues; i++) {
        found = found || m->queues[i]->kind != KIND_SHARE;
    }
    message_free(m);
    return found;
}

bool group_is_retry_topic(struct cli *cli, const char *group, const char *topic)
{
    size_t length = strlen(group);

    return strncmp(topic, group, length) == 0 && strcmp(topic + length, ".retry") == 0 && may_have_retries(cli, group);
}

void group_tell_retry_topic_kept(const char *group)
{
    cli_warnf("--all-topics leaves out %s.retry, so that retries are neither repeated nor skipped. To change its "
              "offsets too, name it with --topic",
              group);
}

void group_warn_of_delayed_retries(struct cli *cli, const char *group)
{
    Cairn__Native__DescribeQueuesResponse *m = NULL;
    struct cairn_error error;
    long long count = 0;

    if (admin_describe_queues(cli->client, group, cli_left_ms(cli), &m, &error) != 0) {
        cli_answered(cli);
        cli_warn("failed records that are not due for their retry yet are not skipped, and could not be counted");
        return;
    }
    for (size_t i = 0; i < m->n_queues; i++) {
        count += m->queues[i]->kind == KIND_FAILED ? m->queues[i]->lag : 0;
    }
    if (count > 0) {
        cli_warnf("the reset does not skip retries that are not due yet, and %s.failed has %lld. Repeat it when they "
                  "are due, before the group starts",
                  group, count);
    }
    message_free(m);
}

/* Of the cluster's answer; otherwise NULL with @error. */
static Cairn__Native__PreviewResetResponse *ask(struct cli *cli, const char *group,
                                                const struct cairn_topic_partition *offsets, size_t n,
                                                Cairn__Native__RetryRewind *rewind, struct cairn_error *error)
{
    Cairn__Native__PreviewResetRequest m = CAIRN__NATIVE__PREVIEW_RESET_REQUEST__INIT;
    Cairn__Native__PreviewResetResponse *response = NULL;
    Cairn__Native__ResetOffset *items = calloc(n + 1, sizeof *items);

    m.group = admin_borrow(group);
    m.rewind = rewind;
    m.delete_group = offsets == NULL;
    m.offsets = (Cairn__Native__ResetOffset **)calloc(n + 1, sizeof(void *));
    *error = (struct cairn_error){.code = CAIRN_ERR_NOMEM, .text = "out of memory"};
    if (items != NULL && m.offsets != NULL) {
        for (size_t i = 0; offsets != NULL && i < n; i++) {
            cairn__native__reset_offset__init(&items[i]);
            items[i].topic = admin_borrow(offsets[i].topic);
            items[i].partition = (uint32_t)offsets[i].partition;
            items[i].offset = offsets[i].offset;
            m.offsets[m.n_offsets++] = &items[i];
        }
        uint32_t timeout_ms = cli_left_ms(cli) / 2 + 1; /* the command goes on without an answer */
        if (admin_ask(cli->client, &m, timeout_ms, "count retries", (void *)&response, error) != 0) {
            response = NULL;
        }
    }
    free((void *)m.offsets);
    free(items);
    return response;
}

json_t *group_preview_reset(struct cli *cli, const char *group, const struct cairn_topic_partition *offsets, size_t n,
                            Cairn__Native__RetryRewind *rewind)
{
    struct cairn_error error;
    Cairn__Native__PreviewResetResponse *response = ask(cli, group, offsets, n, rewind, &error);
    json_t *json = response != NULL ? message_json(response) : json_null();

    for (size_t i = 0; response != NULL && i < response->n_warnings; i++) {
        cli_warn_on_stderr(response->warnings[i]);
    }
    if (response == NULL && (error.code == CAIRN_ERR_TIMEOUT || error.code == CAIRN_ERR_BUSY)) {
        (void)fputs("cairn: warning: retries and dead letters may deliver records once more. They were not counted, "
                    "because the group's coordinator or the leader of a partition with them did not answer\n",
                    stderr);
    }
    if (rewind != NULL && (response == NULL || !response->retry_offsets_complete)) {
        cli_warnf("records that came as retries may not be replayed, because %s.retry could not be searched. Its "
                  "nodes must answer in time. To rewind it yourself, name it with --topic",
                  group);
    }
    if (response != NULL) {
        cli_answered(cli);
    }
    message_free(response);
    return json;
}
