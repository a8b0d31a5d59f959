/* cairn mirror promote. The promotion is a job of the cluster: this command only starts it and reports on it. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/mirror/reversal.h"
#include "client/cli/output/json.h"
#include "proto/native/merge.h"

#define POLL_US 500000
#define TELL_EVERY_MS 5000

struct promote_args {
    struct arg_list topics;
    bool force;
    bool cancel;
    bool yes;
    uint32_t wait_ms;
    bool no_wait;
};

static const struct arg promote_table[] = {
    {"topics", 0, ARG_LIST, offsetof(struct promote_args, topics), "REGEX[,..]",
     "only the topics whose whole name matches (all)"},
    {"force", 0, ARG_FLAG, offsetof(struct promote_args, force), NULL,
     "do not wait for the source: what was not copied is lost, and open transactions are aborted", ARG_DANGEROUS},
    {"cancel", 0, ARG_FLAG, offsetof(struct promote_args, cancel), NULL, "cancel a promotion that is still waiting"},
    {"wait", 0, ARG_WAIT_MS, offsetof(struct promote_args, wait_ms), "[TIME]",
     "wait for the promotion (the default); after TIME, it continues in the cluster"},
    {"no-wait", 0, ARG_FLAG, offsetof(struct promote_args, no_wait), NULL, "only start the promotion"},
    {"yes", 'y', ARG_FLAG, offsetof(struct promote_args, yes), NULL, "with --force: do not ask for confirmation"},
    {0},
};

struct promotion {
    struct cli *cli;
    const struct promote_args *args;
    const char *name;
    json_t *chosen; /* topic names, as keys; NULL: all */
    Cairn__Native__DescribeMirrorsResponse *before;
    Cairn__Native__DescribeMirrorsResponse *now;
    uint64_t revision; /* of the metadata, once the promotion was started */
    json_t *told;      /* texts of notes, as keys */
    uint64_t tell_ms;
    MirrorReadiness *last_report; /* before the topics were promoted; NULL: none */
};

static bool is_chosen(const struct promotion *p, const MirrorTopic *topic)
{
    return p->chosen == NULL || json_object_get(p->chosen, topic->name) != NULL;
}

/* The chosen topics whose promotion is @promotion in @status, which is p->before or p->now. */
static size_t count_topics(const struct promotion *p, const Cairn__Native__DescribeMirrorsResponse *status,
                           enum mirror_promotion promotion)
{
    const MirrorStatus *m = status->mirrors[0];
    size_t n = 0;

    for (size_t i = 0; i < m->n_topics; i++) {
        n += is_chosen(p, m->topics[i]) && mirror_promotion_of(m->topics[i]->promotion) == promotion;
    }
    return n;
}

static bool is_done(const struct promotion *p)
{
    const MirrorStatus *m = p->now->mirrors[0];

    for (size_t i = 0; i < m->n_topics; i++) {
        if (is_chosen(p, m->topics[i]) && mirror_copy_state_of(m->topics[i]->totals->state) != MIRROR_COPY_PROMOTED) {
            return false;
        }
    }
    return p->chosen != NULL || mirror_promotion_of(m->promotion) == PROMOTION_DONE;
}

static bool is_cancelled(const struct promotion *p)
{
    /* The answer may come from a node that has not applied the start yet. */
    return p->now->revision >= p->revision &&
           (count_topics(p, p->now, PROMOTION_NONE) > 0 ||
            (p->chosen == NULL && mirror_promotion_of(p->now->mirrors[0]->promotion) == PROMOTION_NONE));
}

/* Each note once, and not too often, because the numbers in them change. */
static void tell_progress(struct promotion *p)
{
    const MirrorStatus *m = p->now->mirrors[0];
    uint64_t now_ms = clock_ns() / 1000000;

    for (size_t i = 0; i < m->n_notes; i++) {
        const Cairn__Native__MirrorNote *note = m->notes[i];
        bool waits = strcmp(note->code, "promotion_waits") == 0;

        if (strncmp(note->code, "promotion_", strlen("promotion_")) != 0 || (waits && now_ms < p->tell_ms) ||
            json_object_get(p->told, note->text) != NULL) {
            continue;
        }
        json_object_set_new(p->told, note->text, json_true());
        mirrors_print_notes(p->cli, stderr, &m->notes[i], 1, CAIRN_SEVERITY_NOTE);
        p->tell_ms = waits ? now_ms + TELL_EVERY_MS : p->tell_ms;
    }
}

static void tell_stop(void *arg)
{
    stop_text("; the promotion continues in the cluster, unless you run it again with --cancel");
}

static bool concerns_chosen(const struct promotion *p, const Cairn__Native__MirrorNote *note)
{
    return p->chosen == NULL || note->topic[0] == '\0' || json_object_get(p->chosen, note->topic) != NULL;
}

/* Whether @note of the readiness report needs an operator, and stops the promotion of the chosen topics. */
static bool is_obstacle(const struct promotion *p, const Cairn__Native__MirrorNote *note)
{
    return note->blocks_promotion && note->severity >= CAIRN_SEVERITY_ERROR && concerns_chosen(p, note);
}

/* Returns whether there are any. */
static bool print_obstacles(const struct promotion *p)
{
    const MirrorReadiness *report = p->now->mirrors[0]->readiness;
    bool any = false;

    for (size_t i = 0; report != NULL && i < report->n_notes; i++) {
        if (is_obstacle(p, report->notes[i])) {
            mirrors_print_notes(p->cli, stderr, &report->notes[i], 1, CAIRN_SEVERITY_NOTE);
            any = true;
        }
    }
    return any;
}

static int await_promotion(struct promotion *p)
{
    uint64_t begin_ns = clock_ns();
    uint64_t begin_ms = begin_ns / 1000000;

    cli_on_stop(0, tell_stop, NULL);
    for (;;) {
        int rv;

        if (p->now != NULL && count_topics(p, p->now, PROMOTION_WAITING) > 0) {
            message_free(p->last_report);
            p->last_report = p->now->mirrors[0]->readiness;
            p->now->mirrors[0]->readiness = NULL;
        }
        message_free(p->now);
        rv = mirrors_describe(p->cli, p->name, &p->now);
        if (rv != EXIT_OK) {
            return rv;
        }
        tell_progress(p);
        if (is_done(p) || p->args->wait_ms == 0) {
            return EXIT_OK;
        }
        if (is_cancelled(p)) {
            return mirrors_fail("the promotion was cancelled");
        }
        if (p->args->wait_ms != WAIT_FOREVER_MS && clock_ns() / 1000000 - begin_ms >= p->args->wait_ms) {
            (void)print_obstacles(p);
            return mirrors_fail("the promotion is not finished, and continues in the cluster: cairn mirror describe %s",
                                p->name);
        }
        if (p->args->wait_ms == WAIT_FOREVER_MS && !p->args->force &&
            readiness_is_newer(p->now->mirrors[0]->readiness, begin_ns) && print_obstacles(p)) {
            return mirrors_fail("the promotion is blocked. It waits in the cluster, and continues when that is fixed; "
                                "to accept it, add --force; to take it back: cairn mirror promote %s --cancel",
                                p->name);
        }
        usleep(POLL_US);
    }
}

/* ---- what a forced promotion has cost ---- */

static const MirrorTopic *topic_before(const struct promotion *p, const char *name)
{
    const MirrorStatus *m = p->before->mirrors[0];

    for (size_t i = 0; i < m->n_topics; i++) {
        if (strcmp(m->topics[i]->name, name) == 0) {
            return m->topics[i];
        }
    }
    return NULL;
}

/* Why the offsets do not tell which of the source's records were copied. NULL: they do. */
static const char *divergence(const MirrorPartition *before, const MirrorPartition *now)
{
    if (before != NULL && strcmp(before->cause, "source_topic_recreated") == 0) {
        return before->cause;
    }
    return now->source_truncated ? "source_truncated" : NULL;
}

static void list_losses(const struct promotion *p, const MirrorTopic *topic, json_t *missing, json_t *aborted)
{
    const MirrorTopic *before = topic_before(p, topic->name);

    /* Also of an earlier forced promotion: the command that started it may have ended without a report. */
    if (mirror_promotion_of(topic->promotion) != PROMOTION_FORCED) {
        return;
    }
    for (size_t i = 0; i < topic->n_partitions; i++) {
        const MirrorPartition *now = topic->partitions[i];
        const MirrorPartition *old = before != NULL && i < before->n_partitions ? before->partitions[i] : NULL;
        int64_t source_end = old != NULL ? old->source_end : -1;
        const char *cause = divergence(old, now);

        if (source_end >= 0 && source_end <= now->end && old->lag_ms != 0) {
            source_end = -1; /* it is outdated: the source may have taken records since it last answered */
        }
        if (cause != NULL) {
            json_array_append_new(missing,
                                  json_pack("{s:s, s:I, s:i, s:n, s:s}", "topic", topic->name, "partition",
                                            (json_int_t)now->partition, "from_offset", 0, "records", "cause", cause));
        } else if (source_end < 0 || source_end > now->end) {
            json_array_append_new(missing,
                                  json_pack("{s:s, s:I, s:I, s:o}", "topic", topic->name, "partition",
                                            (json_int_t)now->partition, "from_offset", (json_int_t)now->end, "records",
                                            source_end < 0 ? json_null() : json_integer(source_end - now->end)));
        }
        for (size_t k = 0; k < now->n_aborted; k++) {
            json_t *item = json_pack("{s:s, s:I}", "topic", topic->name, "partition", (json_int_t)now->partition);

            json_object_update_new(item, message_json(now->aborted[k]));
            json_array_append_new(aborted, item);
        }
    }
}

static long long number_of(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

static void print_losses(const json_t *missing, const json_t *aborted)
{
    const json_t *item;
    size_t i;

    json_array_foreach(missing, i, item)
    {
        printf("%s/%lld: ", json_string_value(json_object_get(item, "topic")), number_of(item, "partition"));
        if (json_object_get(item, "cause") != NULL) {
            printf("the source's offsets no longer match (%s); no record that it has received since then was copied, "
                   "whatever its offset.\n",
                   json_string_value(json_object_get(item, "cause")));
        } else if (json_is_null(json_object_get(item, "records"))) {
            printf("the source's end is not known; any records from offset %lld on were not copied.\n",
                   number_of(item, "from_offset"));
        } else {
            printf("at least %lld records from offset %lld on were not copied.\n", number_of(item, "records"),
                   number_of(item, "from_offset"));
        }
    }
    json_array_foreach(aborted, i, item)
    {
        printf("%s/%lld: aborted the transaction of producer %lld that began at offset %lld.\n",
               json_string_value(json_object_get(item, "topic")), number_of(item, "partition"),
               number_of(item, "producer_id"), number_of(item, "first_offset"));
    }
    if (json_array_size(aborted) > 0) {
        printf("These transactions may have been committed in other partitions.\n");
    }
    printf("Restart transactional producers. Idempotent producers continue, but do not send lost records again.\n");
    printf("Any records and topics that the source received after the mirror's last contact were not copied.\n");
}

/* The protection, erasures, ACLs and schemas that the standby lacked when it was last compared. */
static json_t *list_given_up(const struct promotion *p)
{
    static const char *const codes[] = {"less_protected", "erasure_missing", "erasure_pending", "not_synced"};
    const MirrorReadiness *report = p->before->mirrors[0]->readiness;
    json_t *list = json_array();

    for (size_t i = 0; report != NULL && i < report->n_notes; i++) {
        const Cairn__Native__MirrorNote *note = report->notes[i];
        for (size_t k = 0; k < sizeof codes / sizeof codes[0]; k++) {
            if (note->blocks_promotion && concerns_chosen(p, note) && strcmp(note->code, codes[k]) == 0) {
                json_array_append_new(list, message_json(note));
            }
        }
    }
    return list;
}

static void print_given_up(const struct promotion *p, const json_t *list)
{
    const MirrorReadiness *report = p->before->mirrors[0]->readiness;
    const json_t *item;
    size_t i;

    json_array_foreach(list, i, item)
    {
        printf("Given up: %s.\n", escaped(json_string_value(json_object_get(item, "text"))));
    }
    if (report != NULL && report->age_ms < 0) {
        printf("The clusters were not compared, so this one may lack ACLs, schemas or security settings.\n");
    }
}

static void print_admission(const struct promotion *p)
{
    size_t n;
    Cairn__Native__MirrorNote **denied = mirrors_find_notes(p->now->mirrors[0], p->chosen, "writes_denied", &n);

    printf(" Producers can write now%s\n", n > 0 ? ", except where an ACL denies it:" : ".");
    mirrors_print_notes(p->cli, stdout, denied, n, CAIRN_SEVERITY_NOTE);
    free((void *)denied);
}

static void print_summary(const struct promotion *p, size_t n, bool done)
{
    size_t earlier = count_topics(p, p->before, PROMOTION_DONE) + count_topics(p, p->before, PROMOTION_FORCED);

    if (earlier > 0 && earlier >= n) {
        printf("%zu topic%s of mirror %s %s promoted already.", n, n == 1 ? "" : "s", p->name, n == 1 ? "was" : "were");
    } else {
        printf("%s %zu topic%s of mirror %s.", done ? "Promoted" : "Started to promote", n - earlier,
               n - earlier == 1 ? "" : "s", p->name);
    }
    if (done) {
        print_admission(p);
    } else {
        printf("\n");
    }
}

static json_t *left_out_json(const MirrorStatus *m)
{
    json_t *list = json_array();

    for (size_t i = 0; i < m->n_notes; i++) {
        if (mirrors_is_left_out(m, m->notes[i])) {
            json_array_append_new(list, message_json(m->notes[i]));
        }
    }
    return list;
}

static void print_result(const struct promotion *p)
{
    const MirrorStatus *m = p->now->mirrors[0];
    bool done = is_done(p);
    json_t *topics = json_array();
    json_t *missing = json_array();
    json_t *aborted = json_array();
    json_t *document =
        json_pack("{s:s, s:b, s:b, s:o, s:o, s:o, s:o}", "mirror", p->name, "promoted", done, "forced", p->args->force,
                  "topics", topics, "missing", missing, "aborted", aborted, "not_copied", left_out_json(m));

    for (size_t i = 0; document != NULL && i < m->n_topics; i++) {
        if (is_chosen(p, m->topics[i])) {
            json_array_append_new(topics, json_string(m->topics[i]->name));
            if (done && p->args->force) {
                list_losses(p, m->topics[i], missing, aborted);
            }
        }
    }
    for (size_t i = 0; i < p->before->mirrors[0]->n_topics; i++) {
        const MirrorTopic *t = p->before->mirrors[0]->topics[i];
        if (is_chosen(p, t) && mirror_promotion_of(t->promotion) == PROMOTION_REVERSING &&
            mirrors_find_topic(m, t->name) == NULL) {
            json_array_append_new(topics, json_string(t->name));
            fprintf(stderr, "Topic %s was not reversed yet: it keeps its records, and has left the mirror.\n", t->name);
        }
    }
    if (done && p->args->force) {
        json_object_set_new(document, "given_up", list_given_up(p));
        json_object_set_new(document, "repeats",
                            mirrors_warn_of_repeats(p->cli, m, p->chosen, p->before->mirrors[0]->offsets_age_ms));
        fprintf(stderr, "Erasures are not copied. Repeat those that were requested only on the source with \"cairn "
                        "erase key\" here, and run \"cairn erase now --until unreadable\" before clients connect.\n");
    }
    /* What a forced promotion has overridden, or what another one has accepted. */
    json_object_set_new(document, "readiness",
                        readiness_json(p->args->force ? p->before->mirrors[0]->readiness : p->last_report));
    if (p->cli->json || document == NULL) {
        json_print(document);
        return;
    }
    if (done && p->args->force) {
        print_losses(missing, aborted);
        print_given_up(p, json_object_get(document, "given_up"));
    }
    if (done && p->args->force && m->registry[0] != '\0') {
        printf("Neither were its newest schemas and keys of encrypted fields. If its registry survives, copy them with "
               "\"cairn schema export\" and \"cairn schema import\" before producers create conflicting keys.\n");
    }
    print_summary(p, json_array_size(topics), done);
    json_decref(document);
}

/* ---- the command ---- */

static int start(struct promotion *p, enum mirror_action action)
{
    Cairn__Native__ChangeMirrorResponse *answer = NULL;
    MirrorChange *request = mirrors_request(p->name, action);
    int rv = request == NULL
                 ? EXIT_FAILED
                 : mirrors_patterns(p->cli->command, &p->args->topics, &request->topics, &request->n_topics);

    if (rv == EXIT_OK) {
        rv = mirrors_change(p->cli, request, &answer);
    }
    if (rv == EXIT_OK) {
        p->revision = answer->revision;
        p->chosen = request->n_topics > 0 ? json_object() : NULL;
        for (size_t i = 0; i < answer->n_topics; i++) {
            json_object_set_new(p->chosen, answer->topics[i], json_true());
        }
    }
    message_free(answer);
    message_free(request);
    return rv;
}

static int cancel(struct promotion *p)
{
    size_t late;
    bool waited;
    int rv = mirrors_describe(p->cli, p->name, &p->before);

    if (rv == EXIT_OK) {
        rv = start(p, MIRROR_CANCEL_PROMOTION);
    }
    if (rv == EXIT_OK) {
        rv = mirrors_describe(p->cli, p->name, &p->now);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    late = count_topics(p, p->now, PROMOTION_DONE) + count_topics(p, p->now, PROMOTION_FORCED);
    if (late > 0 && count_topics(p, p->now, PROMOTION_NONE) == 0) {
        return mirrors_fail("the topics are promoted already, which cannot be undone. " MIRRORS_STANDBY_AGAIN);
    }
    waited = count_topics(p, p->before, PROMOTION_WAITING) > 0 ||
             (p->chosen == NULL && mirror_promotion_of(p->before->mirrors[0]->promotion) == PROMOTION_WAITING);
    if (p->cli->json) {
        json_print(
            json_pack("{s:s, s:b, s:I}", "mirror", p->name, "cancelled", waited, "already_promoted", (json_int_t)late));
    } else if (!waited) {
        printf("There is nothing to cancel: no promotion of %smirror %s is waiting.\n",
               p->chosen != NULL ? "these topics of " : "", p->name);
    } else {
        printf("Cancelled the promotion of mirror %s. Topics that were promoted already: %zu.\n", p->name, late);
    }
    return EXIT_OK;
}

static void warn_of_clients(const struct cli *cli, const MirrorReadiness *report)
{
    for (size_t i = 0; report != NULL && i < report->n_notes; i++) {
        if (readiness_affects_clients(report->notes[i])) {
            mirrors_print_notes(cli, stderr, &report->notes[i], 1, CAIRN_SEVERITY_NOTE);
        }
    }
}

static int promote(struct promotion *p)
{
    int rv = mirrors_describe(p->cli, p->name, &p->before);

    if (rv == EXIT_OK && p->args->force) {
        if (!p->cli->json) {
            readiness_print(p->cli, stderr, p->before->mirrors[0]->readiness);
        }
        message_free(p->before);
        p->before = NULL; /* the question may stay open for long */
        rv = cli_confirm_at_terminal(p->cli, p->args->yes, "Lose what was not copied, and promote mirror", p->name);
    }
    if (rv == EXIT_OK && p->before == NULL) {
        rv = mirrors_describe(p->cli, p->name, &p->before);
    }
    if (rv == EXIT_OK && !p->args->force) {
        warn_of_clients(p->cli, p->before->mirrors[0]->readiness);
    }
    if (rv == EXIT_OK) {
        rv = start(p, p->args->force ? MIRROR_FORCE_PROMOTION : MIRROR_PROMOTE);
    }
    if (rv == EXIT_OK) {
        rv = await_promotion(p);
    }
    if (rv == EXIT_OK) {
        print_result(p);
        /* The copy may have met the holes only while the promotion waited. */
        mirrors_warn_of_code(p->cli, p->now->mirrors[0], p->chosen, "records_removed");
        mirrors_warn_of_code(p->cli, p->now->mirrors[0], p->chosen, "records_compacted");
        mirrors_warn_of_left_out(p->now->mirrors[0], "Their records are only at the source:");
    }
    return rv;
}

static int run_promote(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct promote_args a = {.wait_ms = WAIT_FOREVER_MS};
    struct promotion p = {.cli = cli, .args = &a};
    int rv = cli_begin(cli, command, argc, argv, &a, "mirror", &p.name);

    if (rv >= 0) {
        return rv;
    }
    if (a.force && a.cancel) {
        return cli_usage(command, "--force and --cancel contradict each other");
    }
    a.wait_ms = a.no_wait ? 0 : a.wait_ms;
    p.told = json_object();
    rv = a.cancel ? cancel(&p) : promote(&p);
    json_decref(p.told);
    json_decref(p.chosen);
    message_free(p.before);
    message_free(p.now);
    message_free(p.last_report);
    return rv;
}

const struct command command_mirror_promote = {
    .name = "mirror promote",
    .dangerous = true,
    .summary = "Wait until nothing can be lost, then stop copying and admit producers",
    .operands = "NAME",
    .examples = "  cairn mirror promote old\n  cairn mirror promote old --topics 'orders.*'\n"
                "  cairn mirror promote old --force\n",
    .notes = "First deny writes at the source and stop its consumers. The promotion waits until the source has had no "
             "new record for 10 seconds, no transaction is open, the groups have no members there, and nothing "
             "else in the readiness report (cairn mirror check NAME) can lose, repeat or expose data. Without --wait "
             "TIME, the "
             "command exits with 1 if that needs an operator. A promotion cannot be "
             "undone. Promote topics together that share transactions or consumer groups.",
    .args = promote_table,
    .run = run_promote,
};
