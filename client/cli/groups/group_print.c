#include "client/cli/groups/group_print.h"

#include <string.h>

#include "client/cli/groups/held_topics.h"
#include "client/cli/groups/transaction_waits.h"
#include "client/cli/output/json.h"
#include "client/src/admin_call.h"
#include "proto/native/merge.h"

#define STALLS_SHOWN 10

static const Cairn__Native__GroupLag *group_of(const struct cairn_group_lag *lag)
{
    return ((const Cairn__Native__GroupLagResponse *)admin_answer_of(lag))->groups[0];
}

static void number_fill(char *out, size_t size, int64_t n)
{
    if (n < 0) {
        snprintf(out, size, "-");
    } else {
        snprintf(out, size, "%lld", (long long)n);
    }
}

void lag_cells_fill(const struct cairn_partition_lag *p, struct lag_cells *cells)
{
    snprintf(cells->partition, sizeof cells->partition, "%d", p->partition);
    if (p->offset < 0) {
        snprintf(cells->committed, sizeof cells->committed, "none");
    } else {
        number_fill(cells->committed, sizeof cells->committed, p->offset);
    }
    number_fill(cells->end, sizeof cells->end, p->end_offset);
    number_fill(cells->lag, sizeof cells->lag, p->lag);
    if (p->lag_ms < 0) {
        snprintf(cells->behind, sizeof cells->behind, "-");
    } else if (p->lag_ms < 60000) {
        snprintf(cells->behind, sizeof cells->behind, "%.1f s", (double)p->lag_ms / 1000);
    } else {
        human_time((double)p->lag_ms / 1000, cells->behind);
    }
}

const char *lag_duration(int64_t ms, char out[HUMAN_SIZE])
{
    static const struct {
        int64_t ms;
        const char *name;
    } units[] = {{86400000, "d"}, {3600000, "h"}, {60000, "min"}, {1000, "s"}};
    size_t i = 0;

    if (ms < 0) {
        return "-";
    }
    while (units[i].ms > 1000 && ms < 2 * units[i].ms) {
        i++;
    }
    (void)snprintf(out, HUMAN_SIZE, "%lld %s", (long long)((ms + units[i].ms / 2) / units[i].ms), units[i].name);
    return out;
}

const char *lag_status_text(const char *status, char out[HUMAN_SIZE])
{
    (void)snprintf(out, HUMAN_SIZE, "%s", escaped(status != NULL && status[0] != '\0' ? status : "unknown"));
    for (char *at = strchr(out, '_'); at != NULL; at = strchr(at, '_')) {
        *at = ' ';
    }
    return out;
}

static void print_stalls(const Cairn__Native__GroupLag *group)
{
    size_t n = 0;

    for (size_t i = 0; i < group->n_partitions; i++) {
        const Cairn__Native__PartitionLag *p = group->partitions[i];
        char time[HUMAN_SIZE];

        if (p->status == NULL || p->status->stalled_ms < 0 || p->status->waits_for_transaction || ++n > STALLS_SHOWN) {
            continue;
        }
        printf("%s/%u has been stalled for %s ", escaped(p->topic), p->partition,
               lag_duration(p->status->stalled_ms, time));
        if (p->offset >= 0) {
            printf("at offset %lld", (long long)p->offset);
        } else {
            printf("without a commit");
        }
        if (p->member != NULL) {
            printf(": member %s (client %s) on host %s.\n", escaped(p->member->id), escaped(p->member->client_id),
                   escaped(p->member->host + (p->member->host[0] == '/')));
        } else {
            printf(": it is assigned to no member.\n");
        }
    }
    if (n > STALLS_SHOWN) {
        printf("%zu partitions are stalled in all; --json lists their members.\n", n);
    }
}

void account_print(const Cairn__Native__GroupAccount *a)
{
    char time[HUMAN_SIZE];

    if (a == NULL || a->retrying_records + a->dead_letters + a->dropped_records + a->lost_records == 0) {
        return;
    }
    printf("Account%s: %lld unread, %lld waiting for another attempt, %lld open dead letter%s, %lld dropped, %lld lost.\n",
           a->complete ? "" : " (incomplete)", (long long)a->unread_records, (long long)a->retrying_records,
           (long long)a->dead_letters, a->dead_letters == 1 ? "" : "s", (long long)a->dropped_records,
           (long long)a->lost_records);
    if (a->dead_letter_age_ms >= 0) {
        printf("The oldest dead letter is %s old.", lag_duration(a->dead_letter_age_ms, time));
        if (a->dead_letter_loss_in_ms >= 0) {
            printf(" Retention may delete one in %s.", lag_duration(a->dead_letter_loss_in_ms, time));
        }
        printf("\n");
    }
    if (a->dropped_records + a->lost_dead_letters > 0) {
        printf("To clear the counts of dropped and lost records, add --acknowledge to \"cairn group lag\".\n");
    }
}

Cairn__Native__GroupLagResponse *account_ask(struct cli *cli, const char *group)
{
    Cairn__Native__GroupLagRequest m = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;
    Cairn__Native__GroupLagResponse *answer = NULL;
    char *name = (char *)(uintptr_t)group;
    struct cairn_error error;

    m.long_answer = true;
    m.groups = &name;
    m.n_groups = 1;
    if (admin_ask(cli->client, &m, cli_left_ms(cli), "lag of the group", &answer, &error) != 0 || answer->n_groups != 1) {
        message_free(answer);
        return NULL;
    }
    return answer;
}

/* A group that has a retry topic has a name that is safe in a shell. */
static void print_last_offsets(const Cairn__Native__GroupLag *group)
{
    size_t length = strlen(group->group);
    bool has_offsets = false;

    for (size_t i = 0; i < group->n_partitions; i++) {
        const Cairn__Native__PartitionLag *p = group->partitions[i];

        if (p->offset <= 0 || strncmp(p->topic, group->group, length) != 0 || strcmp(p->topic + length, ".retry") != 0) {
            continue;
        }
        if (!has_offsets) {
            printf("Before you start its consumers, run these commands, or earlier attempts are delivered again:\n");
        }
        has_offsets = true;
        printf("  cairn group reset-offsets %s --topic %s:%u --to-offset %lld --no-dry-run\n", escaped(group->group),
               escaped(p->topic), p->partition, (long long)p->offset);
    }
}

void account_print_leftovers(struct cli *cli, const char *group)
{
    Cairn__Native__GroupLagResponse *answer = account_ask(cli, group);

    if (answer != NULL && answer->groups[0]->account != NULL && cli->json) {
        json_print(message_json(answer->groups[0]));
    } else if (answer != NULL) {
        account_print(answer->groups[0]->account);
        if (answer->groups[0]->account != NULL) {
            print_last_offsets(answer->groups[0]);
        }
    }
    message_free(answer);
}

void lag_status_print(struct cli *cli, const struct cairn_group_lag *lag)
{
    const Cairn__Native__GroupLag *group = group_of(lag);
    const Cairn__Native__LagStatus *status = group->status;
    char text[HUMAN_SIZE];

    if (status == NULL) {
        return;
    }
    printf("Status: %s", lag_status_text(status->status, text));
    if (status->catch_up_ms >= 0) {
        printf(", expected to take %s", lag_duration(status->catch_up_ms, text));
    }
    if (group->objective_ms > 0) {
        printf(". Lag objective: %lld s", (long long)(group->objective_ms / 1000));
    }
    if (group->muted_until_ms > 0) {
        printf(". Warnings are muted until %s.\n", human_utc(group->muted_until_ms, text));
    } else {
        printf(".%s\n", group->muted ? " Warnings are muted." : "");
    }
    print_stalls(group);
    if (status->waits_for_transaction) {
        transaction_waits_print(cli, group);
    }
    held_topics_print(cli, group);
    account_print(group->account);
    int64_t lost = status->lost_records - (group->account != NULL ? group->account->lost_dead_letters : 0);
    if (lost > 0) {
        printf("Deleted before the group committed them: %lld record%s. To clear this count, add --acknowledge to "
               "\"cairn group lag\".\n",
               (long long)lost, lost == 1 ? "" : "s");
        if (status->lost_is_lower_bound) {
            printf("That is a lower bound. It includes the records that a consumer then skipped, as far as known.\n");
        }
    }
    for (size_t i = 0; i < group->n_alarms; i++) {
        printf("%s%s%s", i == 0 ? "Warnings: " : ", ", escaped(group->alarms[i]), i + 1 == group->n_alarms ? "\n" : "");
    }
}

int lag_end(const struct cairn_group_lag *lag)
{
    const struct cairn_partition_lag *first = NULL;
    size_t unknown = 0;

    for (size_t i = 0; i < lag->count; i++) {
        if (lag->partitions[i].code != 0) {
            first = first != NULL ? first : &lag->partitions[i];
            unknown++;
        }
    }
    if (group_of(lag)->topics_hidden) {
        fprintf(stderr, "cairn: warning: the group also reads topics that you may not describe; their lag is missing\n");
    }
    if (first == NULL) {
        return EXIT_OK;
    }
    fprintf(stderr, "cairn: the lag of %zu partition%s is not known; %s partition %d: %s\n", unknown,
            unknown == 1 ? "" : "s", first->topic, first->partition, cairn_error_text(first->code));
    return EXIT_FAILED;
}
