#include "client/cli/topics/undelete_warning.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "client/cli/groups/reset_preview.h"
#include "client/cli/output/escape.h"
#include "client/cli/schedules/schedules.h"
#include "client/src/admin/admin_answer.h"
#include "client/src/admin_call.h"
#include "proto/native/erase.pb-c.h"
#include "proto/native/merge.h"
#include "proto/schema/json_exact.h"
#include "proto/schema/write_rules.h"

#define TIMEOUT_MS 10000
#define ID_TEXT_SIZE 37
#define BRIEF_TIMEOUT_MS 500 /* once a coordinator is out of reach, many groups may be */

struct warning {
    struct cli *cli;
    const char *topic;
    bool has_groups;
    bool has_unchecked;
    uint32_t only_node; /* the admin socket reaches no other coordinator; 0: all can be reached */
};

static void begin_list(struct warning *w)
{
    (void)fprintf(stderr,
                  "If one of these groups has such a consumer, stop it, and set the restored offsets again with "
                  "\"cairn group reset-offsets\":\n");
    w->has_groups = true;
}

static void print_offsets(struct warning *w, const char *group, uint32_t coordinator)
{
    struct cairn_group_offsets *offsets;
    size_t printed = 0;
    struct cairn_error error;
    uint32_t timeout_ms = w->has_unchecked && w->only_node == 0 ? BRIEF_TIMEOUT_MS : TIMEOUT_MS;

    if (w->only_node != 0 && coordinator != w->only_node) {
        (void)fprintf(stderr, "  not checked: offsets of group %s: node %u has them\n", escaped(group), coordinator);
        w->has_unchecked = true;
        return;
    }
    if (cairn_admin_group_offsets(w->cli->client, group, timeout_ms, &offsets, &error) != 0) {
        (void)fprintf(stderr, "  not checked: %s\n", escaped(error.text));
        w->has_unchecked = true;
        return;
    }
    for (size_t i = 0; i < offsets->count; i++) {
        const struct cairn_topic_partition *p = &offsets->partitions[i];
        if (strcmp(p->topic, w->topic) != 0) {
            continue;
        }
        if (!w->has_groups) {
            begin_list(w);
        }
        if (printed == 0) {
            (void)fprintf(stderr, "  group \"%s\":", escaped(group));
        }
        (void)fprintf(stderr, "%s partition %d at %" PRId64, printed == 0 ? "" : ",", p->partition, p->offset);
        printed++;
    }
    if (printed > 0) {
        (void)fputc('\n', stderr);
    }
    cairn_group_offsets_free(offsets);
}

void undelete_warn(struct cli *cli, const char *topic)
{
    struct warning w = {.cli = cli, .topic = topic};
    bool on_socket = cli->bootstrap != NULL && strncmp(cli->bootstrap, "unix:", strlen("unix:")) == 0;
    struct cairn_cluster_status *status;
    struct cairn_group_list *list = NULL;
    struct cairn_error error;
    int rv;

    cli_limit(0); /* the topic is back, so the command must not time out now */
    (void)fflush(stdout);
    (void)fprintf(stderr,
                  "Warning: another topic has had the name \"%s\". Members of groups return to their committed "
                  "offsets by themselves, and can process records twice. A running consumer that calls assign() "
                  "keeps its position, and can skip records.\n",
                  topic);
    if (on_socket && cairn_admin_cluster_status(cli->client, TIMEOUT_MS, &status, &error) == 0) {
        w.only_node = status->node;
        cairn_cluster_status_free(status);
    }
    rv = cairn_admin_list_groups(cli->client, TIMEOUT_MS, &list, &error);
    for (size_t i = 0; rv == 0 && i < list->count; i++) {
        if (list->groups[i].protocol_type[0] == '\0') { /* the members of other groups are restarted */
            print_offsets(&w, list->groups[i].name, list->groups[i].coordinator_node);
        }
    }
    if (rv != 0) {
        (void)fprintf(stderr, "Not all groups could be checked: %s\n", escaped(error.text));
    } else if (list->nodes_silent > 0) {
        (void)fprintf(stderr, "Not all groups could be checked: a node did not answer.\n");
    } else if (w.has_unchecked) {
        (void)fprintf(stderr, "Not all groups could be checked. Run \"cairn group describe\" for those now%s.\n",
                      on_socket ? ", over a network port: the admin socket reaches only the groups of its own node"
                                : ", before their consumers commit again");
    } else if (!w.has_groups) {
        (void)fprintf(stderr, "Of the groups that you may describe, none has offsets from such a consumer.\n");
    }
    cairn_group_list_free(list);
}

void undelete_warn_of_retries(struct cli *cli, const char *topic)
{
    const char *dot = strrchr(topic, '.');
    char group[256];

    (void)snprintf(group, sizeof group, "%.*s", dot != NULL ? (int)(dot - topic) : 0, topic);
    if (dot != NULL && group_is_retry_topic(cli, group, topic)) {
        (void)fflush(stdout);
        (void)fprintf(stderr,
                      "Warning: stop the consumers of group \"%s\" before you replace its retry topic. If one was "
                      "running, it can process retries twice: check the records that it gets now.\n",
                      group);
    }
}

void undelete_warn_of_new_topic(struct cli *cli, const char *topic)
{
    Cairn__Native__DeletedTopicsRequest request = CAIRN__NATIVE__DELETED_TOPICS_REQUEST__INIT;
    Cairn__Native__DeletedTopicsResponse *answer;
    struct cairn_error error;
    bool found = false;

    cli_answered(cli);
    request.long_answer = true;
    request.timeout_ms = cli_left_ms(cli);
    if (admin_deleted_topics(cli->client, &request, &answer, &error) != 0) {
        return; /* "cairn cluster check" also names deleted topics that hold failed records */
    }
    for (size_t i = 0; i < answer->n_topics; i++) {
        found = found || strcmp(answer->topics[i]->name, topic) == 0;
    }
    if (found) {
        (void)fprintf(
            stderr,
            "Warning: created an empty topic \"%s\" in place of a deleted one that can still be undeleted. To "
            "get its records back, let the group finish those in the new topic, stop its consumers, and run "
            "\"cairn topic undelete %s --replace\".\n",
            topic, topic);
    }
    message_free(answer);
}

int64_t undelete_deletion_ms(struct cli *cli, const char *name, const char *id)
{
    Cairn__Native__DeletedTopicsRequest request = CAIRN__NATIVE__DELETED_TOPICS_REQUEST__INIT;
    Cairn__Native__DeletedTopicsResponse *answer;
    struct cairn_error error;
    int64_t ms = 0;

    request.long_answer = true;
    request.timeout_ms = (cli_left_ms(cli) / 2) + 1; /* the rest is for the undelete */
    if (admin_deleted_topics(cli->client, &request, &answer, &error) != 0) {
        return 0;
    }
    for (size_t i = 0; i < answer->n_topics; i++) {
        const Cairn__Native__DeletedTopic *t = answer->topics[i];
        char text[ID_TEXT_SIZE];
        if (strcmp(t->name, name) != 0 || t->topic_id.len != CAIRN_ID_SIZE) {
            continue;
        }
        id_text(t->topic_id.data, text);
        if (strcasecmp(text, id) == 0) {
            ms = t->deleted_ms;
            break;
        }
        ms = ms == 0 ? t->deleted_ms : MIN(ms, t->deleted_ms);
    }
    message_free(answer);
    return ms;
}

void undelete_warn_of_erasures(struct cli *cli, const char *topic, int64_t deleted_ms)
{
    Cairn__Native__EraseRequest request = CAIRN__NATIVE__ERASE_REQUEST__INIT;
    Cairn__Native__EraseResponse *s;
    struct cairn_error error;
    char time[HUMAN_SIZE];

    cli_answered(cli);
    if (admin_ask(cli->client, &request, cli_left_ms(cli), "erase", (void *)&s, &error) != 0) {
        (void)fprintf(stderr, "Warning: could not check whether keys were erased while \"%s\" was deleted: %s\n", topic,
                      escaped(error.text));
        return;
    }
    bool is_listed = false;
    for (size_t i = 0; i < s->n_requests; i++) {
        is_listed = is_listed || s->requests[i]->accepted_ms >= deleted_ms;
    }
    /* Requests that were stored before cluster version 12 are not listed. */
    if (is_listed ||
        (s->n_requests == 0 && (s->keys_pending || (s->keys_index != 0 && s->round_began_ms >= deleted_ms)))) {
        (void)fprintf(stderr,
                      "Warning: keys %s erased in other topics while \"%s\" was deleted%s%s. If it has records of "
                      "those keys, they are readable again: see \"cairn erase describe\", and repeat \"cairn erase "
                      "key\" for this topic.\n",
                      is_listed && deleted_ms != 0 ? "were" : "may have been", topic, deleted_ms != 0 ? ", since " : "",
                      deleted_ms != 0 ? human_utc(deleted_ms, time) : "");
    }
    message_free(s);
}

void undelete_warn_renamed(const char *old_name, const char *name)
{
    (void)fflush(stdout);
    (void)fprintf(stderr,
                  "Warning: the topic keeps its id. Restart franz-go clients of \"%s\" that have been running since "
                  "before the deletion: they may still have that id, and would now use \"%s\".\n",
                  old_name, name);
}

void undelete_warn_of_rules(struct cli *cli, const char *old_name, const char *name)
{
    struct cairn_registry_answer *answer = NULL;
    struct cairn_error error;
    char rule[WRITE_RULES_WHY_SIZE];
    char target[512];
    json_t *versions = NULL;

    cli_limit(0);
    (void)snprintf(target, sizeof target, "/schemas?texts=false&latestOnly=true&subjectPrefix=:*:%s-", old_name);
    if (cairn_admin_registry(cli->client, "GET", target, NULL, TIMEOUT_MS, &answer, &error) == 0) {
        versions = json_exact_load(answer->body, answer->body_size, JSON_ALLOW_NUL, NULL);
        cairn_registry_answer_free(answer);
    }
    if (!json_is_array(versions)) {
        (void)fprintf(stderr, "The schema rules of \"%s\" could not be checked. They do not apply to \"%s\".\n",
                      old_name, name);
    }
    for (size_t i = 0; i < json_array_size(versions); i++) {
        const json_t *version = json_array_get(versions, i);
        const char *subject = json_string_value(json_object_get(version, "subject"));
        const char *own = subject != NULL && subject[0] == ':' ? strchr(subject + 1, ':') : NULL;

        own = own != NULL ? own + 1 : subject;
        if (own != NULL && strrchr(own, '-') == own + strlen(old_name) && /* otherwise it is another topic's */
            write_rules_in_set(json_object_get(version, "ruleSet"), rule) != WRITE_RULES_NONE) {
            (void)fprintf(stderr,
                          "Warning: the rules of subject \"%s\", such as encryption, do not apply to \"%s\". Register "
                          "them for the new name before you produce to it.\n",
                          escaped(subject), name);
        }
    }
    json_decref(versions);
}

void undelete_warn_of_schedules(struct cli *cli, const char *topic, bool replaced)
{
    Cairn__Native__DescribeSchedulesResponse *all;
    struct cairn_error error;

    cli_limit(0);
    (void)fflush(stdout);
    if (schedules_describe(cli, NULL, NULL, TIMEOUT_MS, &all, &error) != 0) {
        return; /* "cairn cluster check" also names paused ones */
    }
    for (size_t i = 0; i < all->n_schedules; i++) {
        const Cairn__Native__ScheduleTopic *s = all->schedules[i];

        if (s->paused && strcmp(s->name, topic) == 0) {
            (void)fprintf(stderr,
                          "Warning: the schedule topic is paused, because another topic may have got cancellations of "
                          "its records. Check that, and run \"cairn schedule resume %s\".\n",
                          topic);
        } else if (replaced && strcmp(s->target, topic) == 0) {
            (void)fprintf(stderr,
                          "Warning: what schedule topic \"%s\" has delivered to the other topic of this name is not "
                          "delivered again. To get those records, undelete that topic with --as.\n",
                          escaped(s->name));
        }
    }
    message_free(all);
}
