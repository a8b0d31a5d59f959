/* Reports the lag of consumer groups. */
#include <stdlib.h>

#include "node/native/native_group.h"
#include "node/service/consumer/lag_status.h"
#include "node/service/schema/service_schema.h"

struct lag_request {
    struct native_request request;
    struct service_lag_group *asked;
    struct service_lag lag;
};

static void lag_request_free(struct native_request *request)
{
    struct lag_request *r = container_of(request, struct lag_request, request);
    service_lag_close(&r->lag);
    free(r->asked);
    free(r);
}

struct part_messages {
    Cairn__Native__PartitionLag lag;
    Cairn__Native__LagStatus status;
    Cairn__Native__LagMember member;
};

struct group_messages {
    Cairn__Native__GroupLag lag;
    Cairn__Native__LagStatus status;
    Cairn__Native__GroupAccount account;
    char *alarms[LAG_ALARM_COUNT];
    char *notes[LAG_ALARM_COUNT];
};

static char *text_of(const struct blob *blob)
{
    return (char *)(uintptr_t)(blob != NULL ? blob->data : "");
}

static Cairn__Native__LagStatus *fill_status(const struct lag_verdict *v, Cairn__Native__LagStatus *to)
{
    cairn__native__lag_status__init(to);
    to->status = (char *)(uintptr_t)lag_status_words[v->status];
    to->catch_up_ms = lag_catch_up_ms(v);
    to->stalled_ms = v->stalled_ms;
    to->loss_in_ms = v->loss_in_ms;
    to->lost_records = v->lost;
    to->lost_is_lower_bound = v->lost_at_least;
    to->waits_for_transaction = v->waits_for_transaction;
    return to;
}

static Cairn__Native__GroupAccount *fill_account(const struct group_account *a, Cairn__Native__GroupAccount *to)
{
    cairn__native__group_account__init(to);
    to->unread_records = a->unread;
    to->retrying_records = a->retrying;
    to->dead_letters = a->dead_letters;
    to->dropped_records = a->dropped;
    to->rejected_records = a->rejected;
    to->lost_records = a->lost;
    to->lost_dead_letters = a->lost_letters;
    to->dead_letter_age_ms = a->letter_age_ms;
    to->dead_letter_loss_in_ms = a->letter_loss_in_ms;
    to->retry_topic_read = a->retry_topic_read;
    to->complete = a->complete && a->uncounted == 0;
    return to;
}

static void fill_group_status(const struct service *s, const struct service_lag_group *from, struct group_messages *m)
{
    int64_t muted_until_ms = service_group_muted_until_ms(s, from->group);

    m->lag.status = fill_status(&from->verdict, &m->status);
    m->lag.account = from->has_account ? fill_account(&from->account, &m->account) : NULL;
    m->lag.objective_ms = from->objective_ms;
    m->lag.muted = muted_until_ms != 0;
    m->lag.muted_until_ms = muted_until_ms != LAG_MUTED_FOREVER ? muted_until_ms : 0;
    m->lag.acknowledged_records = from->acknowledged;
    m->lag.topics_hidden = from->topics_hidden;
    m->lag.alarms = m->alarms;
    m->lag.notes = m->notes;
    for (enum lag_alarm alarm = 0; alarm < LAG_ALARM_COUNT; alarm++) {
        if ((from->verdict.alarms >> alarm & 1) != 0) {
            m->alarms[m->lag.n_alarms++] = (char *)(uintptr_t)lag_alarm_codes[alarm];
        } else if ((from->verdict.notes >> alarm & 1) != 0 && !m->lag.muted) {
            m->notes[m->lag.n_notes++] = (char *)(uintptr_t)lag_alarm_codes[alarm];
        }
    }
}

static void fill_lag_part(struct service_lag_part *from, struct part_messages *m)
{
    Cairn__Native__PartitionLag *to = &m->lag;

    cairn__native__partition_lag__init(to);
    to->status = fill_status(&from->verdict, &m->status);
    if (from->owner != NULL) {
        to->member = &m->member;
        cairn__native__lag_member__init(to->member);
        to->member->id = text_of(from->owner->id);
        to->member->client_id = text_of(from->owner->client_id);
        to->member->host = text_of(from->owner->host);
    }
    to->topic_id = native_uuid_bytes(&from->topic);
    to->topic = (char *)(uintptr_t)(from->topic_name == NULL ? "" : from->topic_name);
    to->partition = (uint32_t)from->partition;
    to->offset = from->offset;
    to->end_offset = from->error == 0 ? from->end_offset : -1;
    to->lag = from->error == 0 ? from->lag : -1;
    to->lag_ms = from->error == 0 ? from->lag_ms : -1;
    to->error = (uint32_t)from->error;
}

static void measured(struct service_lag *lag)
{
    struct lag_request *r = container_of(lag, struct lag_request, lag);
    Cairn__Native__GroupLagResponse response = CAIRN__NATIVE__GROUP_LAG_RESPONSE__INIT;
    size_t n = 0;
    void *block = NULL;
    void *part_block = NULL;
    void **groups;
    void **parts;

    if (lag->error != 0) {
        native_fail(&r->request, lag->error, NULL);
        return;
    }
    for (uint32_t i = 0; i < lag->n_groups; i++) {
        n += lag->groups[i].n_parts;
    }
    groups = group_messages_new(lag->n_groups, sizeof(struct group_messages), &block);
    parts = group_messages_new(n, sizeof(struct part_messages), &part_block);
    if (groups == NULL || parts == NULL) {
        native_fail(&r->request, ERR_NOMEM, NULL);
        goto out;
    }
    for (uint32_t i = 0; i < lag->n_groups; i++) {
        const struct service_lag_group *from = &lag->groups[i];
        Cairn__Native__GroupLag *group = groups[i];
        cairn__native__group_lag__init(group);
        group->group = (char *)(uintptr_t)from->group;
        group->error = (uint32_t)from->error;
        if ((from->error == 0 || from->has_account) && !service_is_ending(lag->service)) {
            fill_group_status(lag->service, from, groups[i]);
        }
        group->n_partitions = from->n_parts;
        group->partitions = (Cairn__Native__PartitionLag **)parts;
        for (uint32_t k = 0; k < from->n_parts; k++) {
            fill_lag_part(&from->parts[k], *parts++);
        }
    }
    response.n_groups = lag->n_groups;
    response.groups = (Cairn__Native__GroupLag **)groups;
    native_answer(&r->request, 0, &response.base, NULL);
out:
    free(part_block);
    free(block);
}

int native_group_lag(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__GroupLagRequest *m = native_message(call);
    struct lag_request *r;

    r = native_request_new(session, call, sizeof *r);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->request.free = lag_request_free;
    r->request.long_answer = m->long_answer;
    native_request_keep(&r->request, call);
    r->lag.done = measured;
    r->lag.all = m->n_groups == 0;
    r->lag.acknowledge = m->acknowledge;
    if (r->lag.all && m->filter != NULL && m->filter->traced_topic[0] != '\0') {
        r->lag.filter = (struct lag_filter){m->filter->traced_topic, m->filter->groups, m->filter->n_groups};
    }
    if (r->lag.all && m->acknowledge) {
        native_fail(&r->request, ERR_INVALID, "name the groups whose lost records are to be acknowledged");
        return 0;
    }
    if (!r->lag.all) {
        r->asked = calloc(m->n_groups, sizeof *r->asked);
        if (r->asked == NULL) {
            native_fail(&r->request, ERR_NOMEM, NULL);
            return 0;
        }
        for (size_t i = 0; i < m->n_groups; i++) {
            r->asked[i].group = m->groups[i];
        }
        r->lag.groups = r->asked;
        r->lag.n_groups = (uint32_t)m->n_groups;
    }
    service_lag(session->service, &r->request.ctx, &r->lag);
    return 0;
}
