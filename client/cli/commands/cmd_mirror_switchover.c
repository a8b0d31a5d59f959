/* cairn mirror switchover: swaps the roles of a primary and its standby. It reads the status of both, takes the step
 * that switchover_plan.h chooses, and begins again. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/mirror/reversal.h"
#include "client/cli/mirror/switchover_plan.h"
#include "client/cli/output/json.h"
#include "client/cli/schedules/schedules.h"
#include "proto/native/merge.h"

#define SWITCHOVER_CLUSTER_VERSION 10
#define STRICT_CLUSTER_VERSION 11 /* an older standby compares no users */
#define POLL_US 250000
#define RETRY_MAX_NS 60000000000ull
#define SILENT_NS 3000000000ull /* a longer wait is explained */
#define LAG_MAX_MS 30000        /* writes would stop until the standby has caught up */

static const struct arg switchover_table[] = {
    REVERSE_ARGS("the standby, as for --bootstrap"),
    {"strict", 0, ARG_FLAG, offsetof(struct reverse_args, strict), NULL,
     "do not begin if the standby lacks users or subjects, has other security settings, or would repeat records"},
    {"max-pause", 0, ARG_DURATION_MS, offsetof(struct reverse_args, max_pause_ms), "TIME",
     "cancel the switchover if the standby is not promoted this long after writes have stopped (no limit)"},
    {"cancel", 0, ARG_FLAG, offsetof(struct reverse_args, cancel), NULL,
     "give it up, unless the standby was promoted: this cluster accepts writes again"},
    {"force", 0, ARG_FLAG, offsetof(struct reverse_args, force), NULL,
     "with --cancel: also if the standby does not respond, although it may have been promoted", ARG_DANGEROUS},
    {0},
};

struct switchover {
    struct reversal r;
    struct switchover_state state;
    char id[37]; /* of this cluster */
    char standby_id[37];
    MirrorSwitchover *stored; /* in r.here; NULL: none is under way */
    int64_t began_ms;         /* of the one that this command works on; 0: it has seen none */
    uint64_t since_ns;        /* older readiness reports may not know all topics */
    uint64_t paused_ns;       /* when this command first saw the topics refuse writes; 0: it has not */
    bool pause_exceeded;      /* --max-pause has made the command cancel */
    uint64_t revision;        /* of the standby's metadata, after STEP_WITHDRAW */
    Cairn__Native__DescribeSchedulesResponse *schedules[2]; /* here, and on the standby */
    json_t *told;                                           /* the lines that were printed, as keys */
    json_t *topics;                                         /* of this cluster, as keys */
    json_t *missing_subjects; /* when the standby was first seen to lack some, at @since_ns; NULL: it was not */
};

/* ---- the status ---- */

/* A node that has just started reports an old status. Listing the topics makes it catch up first. Their names
 * become the keys of @names, which may be NULL. */
static int identify(struct cli *cli, char id[37], uint32_t version_needed, json_t *names)
{
    struct cairn_cluster_status *status;
    struct cairn_topic_list *topics;
    struct cairn_error error;

    cli_limit(0); /* each call has its own time limit */
    if (cairn_admin_list_topics(cli->client, cli->timeout_ms, &topics, &error) != 0) {
        return cli_fail(&error);
    }
    (void)json_object_clear(names);
    for (size_t i = 0; i < topics->count; i++) {
        (void)json_object_set_new(names, topics->topics[i].name, json_true());
    }
    cairn_topic_list_free(topics);
    if (cairn_admin_cluster_status(cli->client, cli->timeout_ms, &status, &error) != 0) {
        return cli_fail(&error);
    }
    uint32_t version = status->cluster_version;
    id_text(status->cluster_id, id);
    cairn_cluster_status_free(status);
    if (version >= SWITCHOVER_CLUSTER_VERSION && version < version_needed) {
        (void)fprintf(stderr,
                      "cairn: --strict needs cluster version %u, and %s has %u: upgrade its nodes, and run \"cairn "
                      "cluster upgrade --finalize\"\n",
                      version_needed, escaped(cli->bootstrap), version);
        return EXIT_FAILED;
    }
    if (version < version_needed) {
        (void)fprintf(stderr,
                      "cairn: a switchover needs cluster version %d, and %s has %u: upgrade its nodes, and run \"cairn "
                      "cluster upgrade --finalize\". Or stop the clients, and use \"cairn mirror promote\" and \"cairn "
                      "mirror reverse\"\n",
                      SWITCHOVER_CLUSTER_VERSION, escaped(cli->bootstrap), version);
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

static int fail(const char *why)
{
    (void)fprintf(stderr, "cairn: %s\n", why);
    return EXIT_FAILED;
}

/* With --force, a standby that has failed with @rv is not asked again. */
static int tolerate_loss(struct reversal *r, int rv)
{
    if (rv == EXIT_OK || !r->args.force) {
        return rv;
    }
    cairn_client_close(r->source.client);
    r->source.client = NULL;
    return EXIT_OK;
}

static void tell_once(const struct switchover *s, const char *line)
{
    if (json_object_get(s->told, line) == NULL) {
        (void)json_object_set_new_nocheck(s->told, line, json_true());
        (void)fprintf(stderr, "%s\n", escaped(line));
    }
}

/* Prints each reason once. Returns true. */
static bool waits_for(struct switchover *s, const char *topic, const char *why)
{
    char text[4 * ERRMSG_SIZE];

    (void)snprintf(text, sizeof text, "Waiting: %s%s%s.", topic, topic[0] != '\0' ? ": " : "", why);
    if (!s->r.args.cancel) {
        tell_once(s, text);
    }
    return true;
}

static int find_mirrors(struct switchover *s)
{
    struct reversal *r = &s->r;
    const MirrorStatus *own = reversal_mirror(r);

    s->stored = own != NULL ? own->switchover : NULL;
    if (own != NULL && r->there != NULL && strcmp(own->source_cluster, s->standby_id) != 0) {
        return fail("a mirror with this name exists, and --source is not its source");
    }
    if (s->began_ms != 0 && (s->stored != NULL ? s->stored->began_ms != s->began_ms : own == NULL && !r->args.cancel)) {
        s->began_ms = 0;
        return fail("another command has cancelled the switchover");
    }
    s->began_ms = s->stored != NULL ? s->stored->began_ms : s->began_ms;
    for (size_t i = 0; own == NULL && !r->args.cancel && i < r->here->n_mirrors; i++) {
        if (r->here->mirrors[i]->switchover != NULL) {
            return fail("another switchover is under way: see \"cairn mirror list\"");
        }
    }
    for (size_t i = 0; r->there != NULL && i < r->there->n_mirrors; i++) {
        MirrorStatus *m = r->there->mirrors[i];

        if (strcmp(m->source_cluster, s->id) != 0 ||
            (s->stored != NULL && strcmp(m->name, s->stored->standby_mirror) != 0)) {
            continue;
        }
        if (r->old != NULL) {
            return fail("the standby has several mirrors of this cluster: use \"cairn mirror promote\" and \"cairn "
                        "mirror reverse\"");
        }
        r->old = m;
    }
    return EXIT_OK;
}

/* Before switchover_add_topic(). */
static enum primary_stage primary_stage(const struct switchover *s)
{
    const MirrorStatus *own = reversal_mirror(&s->r);

    if (s->stored == NULL) {
        return own == NULL ? PRIMARY_IDLE : PRIMARY_FOLLOWS;
    }
    return !reversal_has_topics_in(&s->r, PROMOTION_REVERSING) && own->n_topics > 0 ? PRIMARY_REVERSED : PRIMARY_FENCED;
}

static enum topic_stage topic_stage(const struct switchover *s, const char *name)
{
    const MirrorTopic *here = mirrors_find_topic(reversal_mirror(&s->r), name);

    if (here == NULL) {
        return json_object_get(s->topics, name) != NULL ? TOPIC_WRITABLE : TOPIC_DELETED;
    }
    return mirror_promotion_of(here->promotion) == PROMOTION_REVERSING && !reversal_is_fenced(here) ? TOPIC_FENCING
                                                                                                    : TOPIC_FENCED;
}

static enum standby_stage standby_stage(const struct reversal *r)
{
    if (r->old == NULL) {
        return r->there == NULL ? STANDBY_LOST : STANDBY_NO_MIRROR;
    }
    if (mirror_promotion_of(r->old->promotion) == PROMOTION_DONE) {
        return mirror_copy_state_of(r->old->totals->state) == MIRROR_COPY_PROMOTED ? STANDBY_PROMOTED : STANDBY_OPENING;
    }
    return mirror_promotion_of(r->old->promotion) == PROMOTION_WAITING ? STANDBY_PROMOTING : STANDBY_FOLLOWS;
}

/* Whether @note would still stop the promotion after the schedules are paused and the topics fenced. Offset commits
 * are not fenced, so the consumers must be gone. */
static bool outlasts_fence(const Cairn__Native__MirrorNote *note)
{
    return note->blocks_promotion && (note->severity > CAIRN_SEVERITY_NOTE || strcmp(note->code, "group_active") == 0 ||
                                      strcmp(note->code, "topic_not_copied") == 0 ||
                                      (strcmp(note->code, "schedule_active") == 0 && note->remedy[0] != '\0'));
}

static enum mirror_readiness readiness(struct switchover *s, size_t n_topics)
{
    const MirrorStatus *m = s->r.old;
    const MirrorReadiness *report = m != NULL ? m->readiness : NULL;
    bool is_new = readiness_is_newer(report, s->since_ns);
    bool waits = report == NULL || report->age_ms < 0 || (s->stored != NULL && !is_new);

    if (report == NULL) {
        return READINESS_WAITING;
    }
    if (is_new && mirror_readiness_of(report->state) == READINESS_BLOCKED) {
        return READINESS_BLOCKED;
    }
    for (size_t i = 0; i < report->n_notes; i++) {
        if (outlasts_fence(report->notes[i])) {
            waits = waits_for(s, report->notes[i]->topic, report->notes[i]->text);
        }
    }
    bool behind = m->totals->time_left_ms != 0 || m->totals->lag_ms < 0 || m->totals->lag_ms > LAG_MAX_MS;
    if ((behind || n_topics == 0) && !reversal_has_topics_in(&s->r, PROMOTION_REVERSING)) {
        waits = waits_for(s, "",
                          behind ? "the standby has not caught up" : "the standby's mirror has no topics to promote");
    }
    return waits ? READINESS_WAITING : READINESS_READY;
}

/* Fails if the standby lacks records of the topic that @note is about. The new mirror would delete them here. */
static int check_log_starts(struct reversal *r, const Cairn__Native__MirrorNote *note)
{
    const MirrorTopic *copy = mirrors_find_topic(r->old, note->topic);
    size_t n = copy != NULL ? copy->n_partitions : 0;
    bool *missing = calloc(n + 1, sizeof *missing);
    int rv =
        missing != NULL ? missing_records_find(r->cli, &r->source, note->topic, missing, n) : fail("out of memory");

    for (size_t i = 0; rv == EXIT_OK && i < n; i++) {
        if (missing[i]) {
            (void)fprintf(stderr,
                          "cairn: the standby lacks older records of %s/%zu, which a switchover would delete here too. "
                          "Delete the topic on the standby, so that it is copied again; or give the records up with "
                          "\"cairn topic delete-records\" here\n",
                          note->topic, i);
            rv = EXIT_FAILED;
        }
    }
    free(missing);
    return rv;
}

/* Before writes stop: refuses what is only a warning for a promotion. */
static int check_warnings(struct switchover *s)
{
    const MirrorReadiness *report = s->r.old->readiness;
    int rv = EXIT_OK;

    for (size_t i = 0; i < report->n_notes && rv == EXIT_OK; i++) {
        const Cairn__Native__MirrorNote *note = report->notes[i];
        bool is_taken = strcmp(note->code, "topic_exists") == 0;

        if (!is_taken && strcmp(note->code, "records_missing") != 0) {
            continue;
        }
        if (!readiness_is_newer(report, s->since_ns)) { /* it may have been corrected just now */
            s->state.readiness = READINESS_WAITING;
        } else if (is_taken) {
            (void)fprintf(stderr,
                          "cairn: topic %s is not copied, because the standby has its own with this name. On the "
                          "standby, %s\n",
                          escaped(note->topic), escaped(note->remedy));
            rv = EXIT_FAILED;
        } else if (note->topic[0] != '\0') {
            rv = check_log_starts(&s->r, note);
        }
    }
    return rv;
}

/* The mirror's user may not see all subjects, which the mirror cannot always notice. A subject counts as missing only
 * if it still is after another round of the mirror. Adds those that are only warned of to *@n_warnings. */
static int check_subjects(struct switchover *s, size_t *n_warnings)
{
    json_t *missing = json_object();
    int rv = s->r.old->registry[0] != '\0' ? prerequisites_find_subjects(&s->r, missing) : EXIT_OK;
    char line[2 * ERRMSG_SIZE];
    bool is_needed = false;
    const char *name;
    json_t *of_topic;

    if (json_object_size(missing) > 0 && s->missing_subjects == NULL) {
        s->missing_subjects = json_incref(missing);
        s->since_ns = clock_ns();
        s->state.readiness = READINESS_WAITING;
    }
    json_object_foreach (missing, name, of_topic) {
        if (s->state.readiness == READINESS_READY && json_object_get(s->missing_subjects, name) != NULL) {
            (void)snprintf(line, sizeof line, "warning: the standby lacks the schemas of subject %.200s", name);
            tell_once(s, line);
            is_needed = is_needed || json_is_true(of_topic);
            ++*n_warnings;
        }
    }
    json_decref(missing);
    if (rv == EXIT_OK && is_needed) {
        return fail("records of mirrored topics could not be decoded on the standby. Allow its mirror's user Read and "
                    "DescribeConfigs on these subjects here; or run \"cairn mirror alter --no-registry\" there");
    }
    return rv;
}

/* Before anything is changed: whether the clients could work on the standby. */
static int check_clients(struct switchover *s)
{
    const MirrorReadiness *report = s->r.old->readiness;
    size_t n = 0;

    if ((s->r.args.strict || s->missing_subjects != NULL) && !readiness_is_newer(report, s->since_ns)) {
        s->state.readiness = READINESS_WAITING;
        return EXIT_OK;
    }
    int rv = check_subjects(s, &n);
    if (rv != EXIT_OK || s->state.readiness != READINESS_READY) {
        return rv;
    }
    for (size_t i = 0; i < report->n_notes; i++) {
        n += readiness_affects_clients(report->notes[i]);
    }
    if (n > 0 && s->r.args.strict) {
        readiness_print(s->r.cli, stderr, report);
        return fail("nothing was changed, because of these warnings and --strict");
    }
    return EXIT_OK;
}

/* After the switchover has begun, the report is a new one. */
static void warn_of_clients(const struct switchover *s)
{
    const MirrorReadiness *report = s->r.old->readiness;
    char line[4 * ERRMSG_SIZE];

    for (size_t i = 0; report != NULL && i < report->n_notes; i++) {
        if (readiness_affects_clients(report->notes[i])) {
            (void)snprintf(line, sizeof line, "warning: the standby reports: %s", report->notes[i]->text);
            tell_once(s, line);
        }
    }
}

/* Whether @step changes the schedule topic @t. */
static bool concerns(const struct switchover *s, enum switchover_step step, const Cairn__Native__ScheduleTopic *t)
{
    if (step == STEP_PAUSE_SCHEDULES) {
        return !t->paused && mirrors_find_topic(s->r.old, t->name) != NULL;
    }
    for (size_t i = 0; t->paused && s->stored != NULL && i < s->stored->n_schedules; i++) {
        if (strcmp(s->stored->schedules[i], t->name) == 0) {
            return true;
        }
    }
    return false;
}

static int observe_schedules(struct switchover *s, bool there)
{
    struct switchover_state *state = &s->state;
    struct cli *cli = there ? &s->r.source : s->r.cli;
    struct cairn_error error;

    message_free(s->schedules[there]);
    if (schedules_describe(cli, NULL, NULL, cli->timeout_ms, &s->schedules[there], &error) != 0) {
        return cli_fail(&error);
    }
    for (size_t i = 0; i < s->schedules[there]->n_schedules; i++) {
        const Cairn__Native__ScheduleTopic *t = s->schedules[there]->schedules[i];
        Cairn__Native__DescribeSchedulesResponse *one;
        char why[ERRMSG_SIZE];

        state->delivers |= !there && concerns(s, STEP_PAUSE_SCHEDULES, t);
        state->paused_here |= !there && concerns(s, STEP_RESUME_HERE, t);
        state->paused_there |= there && concerns(s, STEP_RESUME_THERE, t);
        if (there || !t->paused || state->primary != PRIMARY_BEGUN || state->readiness != READINESS_READY ||
            mirrors_find_topic(s->r.old, t->name) == NULL) {
            continue;
        }
        if (schedules_describe(cli, t->name, NULL, cli->timeout_ms, &one, &error) != 0) {
            return cli_fail(&error);
        }
        if (schedule_find_obstacle(one->schedules[0], true, why) && waits_for(s, t->name, why)) {
            state->readiness = READINESS_WAITING;
        }
        message_free(one);
    }
    return EXIT_OK;
}

static int observe(struct switchover *s)
{
    struct reversal *r = &s->r;
    uint32_t version = r->args.strict ? STRICT_CLUSTER_VERSION : SWITCHOVER_CLUSTER_VERSION;
    int rv = identify(r->cli, s->id, r->args.cancel ? 0 : version, s->topics);
    size_t n_topics = 0;

    if (rv == EXIT_OK && r->source.client != NULL) {
        rv = tolerate_loss(r, identify(&r->source, s->standby_id, r->args.cancel ? 0 : version, NULL));
    }
    rv = rv == EXIT_OK ? reversal_describe(r) : rv;
    rv = rv == EXIT_OK ? find_mirrors(s) : rv;
    if (rv != EXIT_OK) {
        return rv;
    }
    s->state = (struct switchover_state){
        .primary = primary_stage(s),
        .standby = standby_stage(r),
        .some_promoted = r->old != NULL && mirror_promotion_of(r->old->promotion) == PROMOTION_DONE,
        .cancelling = s->stored != NULL && s->stored->cancelling,
        .withdrawn = s->revision != 0 && r->there != NULL && r->there->revision >= s->revision,
    };
    for (size_t i = 0; r->old != NULL && i < r->old->n_topics; i++) {
        const MirrorTopic *copy = r->old->topics[i];

        n_topics += switchover_add_topic(&s->state, topic_stage(s, copy->name), mirrors_is_promoted(copy));
    }
    s->state.readiness = readiness(s, n_topics);
    if (s->state.primary == PRIMARY_FOLLOWS && (mirror_promotion_of(reversal_mirror(r)->promotion) != PROMOTION_NONE ||
                                                reversal_has_topics_in(r, PROMOTION_REVERSING))) {
        return fail("a mirror with this name exists: choose another name");
    }
    if (!r->args.cancel && s->state.primary <= PRIMARY_BEGUN && s->state.standby == STANDBY_FOLLOWS &&
        s->state.readiness == READINESS_READY) {
        rv = check_warnings(s);
    }
    if (rv == EXIT_OK && switchover_next(&s->state, GOAL_SWITCH) == STEP_BEGIN && !r->args.cancel) {
        rv = check_clients(s);
    }
    rv = rv == EXIT_OK ? observe_schedules(s, false) : rv;
    return rv == EXIT_OK && !r->args.cancel ? observe_schedules(s, true) : rv;
}

/* Giving up may leave both clusters read-only, so a switchover that has begun outlasts a failover. */
static int observe_with_retries(struct switchover *s)
{
    uint64_t deadline_ns = clock_ns() + RETRY_MAX_NS;
    int rv = observe(s);

    while (rv == EXIT_UNREACHABLE && s->began_ms != 0 && clock_ns() < deadline_ns) {
        (void)fprintf(stderr, "Waiting: the status could not be read, and is requested again.\n");
        (void)usleep(POLL_US);
        rv = observe(s);
    }
    return rv;
}

/* ---- the steps ---- */

static int begin(struct switchover *s)
{
    const Cairn__Native__DescribeSchedulesResponse *all = s->schedules[false];
    const struct reverse_args *a = &s->r.args;
    MirrorSwitchover new = CAIRN__NATIVE__MIRROR_SWITCHOVER__INIT;
    char option[ERRMSG_SIZE * 2];

    (void)snprintf(option, sizeof option, a->source_profile != NULL ? "--source-profile %s" : "--source %s",
                   a->source_profile != NULL ? a->source_profile : a->source);
    new.standby_option = option;
    new.standby_mirror = s->r.old->name;
    new.began_ms = wall_clock_ms();
    new.schedules = (char **)calloc(all->n_schedules + 1, sizeof *new.schedules);
    for (size_t i = 0; new.schedules != NULL &&i < all->n_schedules; i++) {
        char *name = all->schedules[i]->name;

        if (!all->schedules[i]->paused &&
            (mirrors_selects(s->r.old, name) || mirrors_find_topic(s->r.old, name) != NULL)) {
            new.schedules[new.n_schedules++] = name;
        }
    }
    int rv = new.schedules != NULL ? prerequisites_check_rights(&s->r, &new) : fail("out of memory");
    if (rv == EXIT_OK) {
        rv = reversal_begin_switchover(&s->r, &new);
    }
    free((void *)new.schedules);
    s->began_ms = rv == EXIT_OK ? new.began_ms : 0;
    s->since_ns = clock_ns(); /* from now on, no topic can be created */
    return rv;
}

static int change_schedules(struct switchover *s, enum switchover_step step)
{
    const struct cairn_setting change = {"schedule.paused", step == STEP_PAUSE_SCHEDULES ? "true" : ""};
    const Cairn__Native__DescribeSchedulesResponse *all = s->schedules[step == STEP_RESUME_THERE];
    struct cli *cli = step == STEP_RESUME_THERE ? &s->r.source : s->r.cli;
    struct cairn_error error;

    for (size_t i = 0; i < all->n_schedules; i++) {
        if (concerns(s, step, all->schedules[i]) &&
            cairn_admin_alter_topic(cli->client, all->schedules[i]->name, &change, 1, cli->timeout_ms, &error) != 0) {
            return cli_fail(&error);
        }
    }
    return EXIT_OK;
}

static int change_here(struct switchover *s, enum mirror_action action)
{
    MirrorChange request = CAIRN__NATIVE__CHANGE_MIRROR_REQUEST__INIT;

    request.name = (char *)(uintptr_t)s->r.name;
    request.action = mirror_action_name(action);
    request.switchover = s->stored;
    return mirrors_change(s->r.cli, &request, NULL);
}

/* A command that cancels marks the primary, and then changes the standby's topics_revision. This one has read that
 * revision before it confirms that there is no mark. So its promotion is either refused, or cancelled too. */
static int change_promotion(struct switchover *s, bool starts)
{
    MirrorChange request = CAIRN__NATIVE__CHANGE_MIRROR_REQUEST__INIT;
    Cairn__Native__ChangeMirrorResponse *answer = NULL;
    int rv = starts ? change_here(s, MIRROR_CONFIRM_SWITCHOVER) : EXIT_OK;

    request.name = s->r.old->name;
    request.action = mirror_action_name(starts ? MIRROR_PROMOTE : MIRROR_CANCEL_PROMOTION);
    request.topics_revision = starts ? s->r.old->topics_revision : 0;
    rv = rv == EXIT_OK ? mirrors_change(&s->r.source, &request, &answer) : rv;
    s->revision = rv == EXIT_OK && s->state.cancelling ? answer->revision : 0;
    message_free(answer);
    return tolerate_loss(&s->r, rv);
}

static int take_step(struct switchover *s, enum switchover_step step)
{
    switch (step) {
    case STEP_BEGIN:
        return begin(s);
    case STEP_FENCE:
        return reversal_fence(&s->r);
    case STEP_PROMOTE:
    case STEP_WITHDRAW:
        return change_promotion(s, step == STEP_PROMOTE);
    case STEP_REVERSE: {
        int rv = reversal_prepare(&s->r, NULL);
        return rv == EXIT_OK ? reversal_finish(&s->r) : rv;
    }
    case STEP_END:
        return change_here(s, MIRROR_END_SWITCHOVER);
    case STEP_MARK_CANCELLING:
        s->stored->cancelling = true;
        return change_here(s, MIRROR_CANCEL_SWITCHOVER);
    case STEP_LIFT:
        return change_here(s, MIRROR_DELETE);
    default:
        return change_schedules(s, step);
    }
}

/* ---- the command ---- */

static const char *const texts[] = {
    [STEP_BEGIN] = "created the new mirror, paused",
    [STEP_PAUSE_SCHEDULES] = "paused the schedules",
    [STEP_FENCE] = "this cluster refuses writes, and waits for its open transactions",
    [STEP_PROMOTE] = "started the standby's promotion",
    [STEP_RESUME_THERE] = "resumed the schedules on the new primary",
    [STEP_REVERSE] = "reversed the topics, and deleted the old mirror",
    [STEP_END] = "resumed the new mirror",
    [STEP_MARK_CANCELLING] = "began to cancel the switchover",
    [STEP_WITHDRAW] = "cancelled any promotion that was waiting",
    [STEP_RESUME_HERE] = "resumed the schedules",
    [STEP_LIFT] = "deleted the new mirror",
    [STOP_BLOCKED] = "the standby's promotion would lose or repeat data",
    [STOP_CANNOT_BEGIN] = ("a switchover needs an unused NAME, and a mirror of this cluster on the standby that "
                           "has promoted no topic which exists here. Delete such a topic in one cluster; or stop the "
                           "clients, run \"cairn mirror promote\" there, and \"cairn mirror reverse\" here"),
    [STOP_CANCELLING] = ("the switchover is being cancelled: finish that with --cancel. If the standby has promoted "
                         "some topics, run \"cairn mirror promote\" there, and then this command"),
    [STOP_TOO_LATE] = "the standby was promoted, so the switchover cannot be cancelled: finish it, and switch back",
    [STOP_NO_MIRROR] = "the standby's mirror was deleted. If the standby accepts no writes, use --cancel --force",
};

static void explain_wait(struct switchover *s, enum switchover_step step)
{
    const MirrorStatus *old = s->r.old;

    if (step != STEP_WAIT || old == NULL) {
        tell_once(s, "Waiting: the last step has not taken effect yet.");
    } else if (s->state.standby == STANDBY_OPENING) {
        (void)waits_for(s, "", "the standby is opening its partitions, and each needs a leader");
    } else if (s->state.primary == PRIMARY_FENCING) {
        (void)waits_for(s, "", "a partition here has no leader, or an open transaction: see \"cairn txn list\"");
    } else if (s->state.standby == STANDBY_PROMOTING) {
        (void)waits_for(s, "", "the standby's promotion is not finished");
        for (size_t i = 0; i < old->n_notes; i++) {
            if (strcmp(old->notes[i]->code, "promotion_waits") == 0) {
                (void)waits_for(s, old->notes[i]->topic, old->notes[i]->text);
            }
        }
    } else if (!readiness_is_newer(old->readiness, s->since_ns)) {
        (void)waits_for(s, "", "the standby is comparing its topics, groups and any schemas with this cluster's");
    }
}

/* Warns of the topics that @mirror leaves as they are, and adds them to @names, which may be NULL. */
static void list_unmirrored(const struct switchover *s, const MirrorStatus *mirror, json_t *names)
{
    char line[2 * ERRMSG_SIZE];
    const char *name;
    json_t *unused;

    json_object_foreach (s->topics, name, unused) {
        if (strncmp(name, "__", 2) != 0 && mirrors_find_topic(mirror, name) == NULL) {
            (void)json_array_append_new(names, json_string(name));
            (void)snprintf(line, sizeof line, "warning: topic %s is not mirrored: it stays here, and accepts writes",
                           name);
            tell_once(s, line);
        }
    }
}

/* Applies --max-pause. A promotion may be decided at any moment, and then the switchover goes on after all. */
static enum switchover_goal choose_goal(struct switchover *s, enum switchover_goal goal)
{
    bool too_late = switchover_next(&s->state, GOAL_CANCEL) == STOP_TOO_LATE;
    uint64_t limit_ns = s->r.args.max_pause_ms * 1000000ull;

    if (s->paused_ns == 0 && reversal_has_topics_in(&s->r, PROMOTION_REVERSING)) {
        s->paused_ns = clock_ns();
    }
    if (goal == GOAL_SWITCH && limit_ns != 0 && s->paused_ns != 0 && clock_ns() - s->paused_ns > limit_ns &&
        !too_late) {
        tell_once(s, "Writes have stopped for longer than --max-pause, so the switchover is cancelled.");
        s->pause_exceeded = s->r.args.cancel = true;
        return GOAL_CANCEL;
    }
    if (s->pause_exceeded && too_late) {
        tell_once(s, "The standby has just been promoted, so the switchover goes on.");
        s->pause_exceeded = s->r.args.cancel = false;
        return GOAL_SWITCH;
    }
    return goal;
}

static int run_steps(struct switchover *s, enum switchover_goal goal)
{
    uint64_t stepped_ns = clock_ns();

    for (enum switchover_step last = STEP_DONE;;) {
        int rv = observe_with_retries(s);
        if (rv != EXIT_OK) {
            return rv;
        }
        enum switchover_goal chosen = choose_goal(s, goal);
        if (chosen != goal) {
            goal = chosen;
            continue; /* what is observed depends on the goal */
        }
        enum switchover_step step = switchover_next(&s->state, goal);

        if (step == STEP_DONE) {
            return EXIT_OK;
        }
        if (step == STOP_BLOCKED) {
            readiness_print(s->r.cli, stderr, s->r.old->readiness);
        }
        if (step > STEP_DONE) {
            return fail(texts[step]);
        }
        if (step == STEP_FENCE) {
            list_unmirrored(s, s->r.old, NULL);
            warn_of_clients(s);
        }
        if (step == STEP_WAIT || step == last) {
            if (clock_ns() - stepped_ns > SILENT_NS) {
                explain_wait(s, step);
            }
            (void)usleep(POLL_US);
        }
        rv = step != STEP_WAIT ? take_step(s, step) : EXIT_OK;
        if (rv != EXIT_OK) {
            return rv;
        }
        if (step != STEP_WAIT && step != last) {
            (void)fprintf(stderr, "Done: %s.\n", texts[step]);
            stepped_ns = clock_ns();
        }
        last = step;
    }
}

static int report(const struct switchover *s)
{
    const struct reversal *r = &s->r;
    bool began = s->began_ms != 0;
    json_t *left_out = json_array();

    if (!r->args.cancel) {
        list_unmirrored(s, reversal_mirror(r), left_out);
    }
    if (r->cli->json) {
        json_print(json_pack("{s:s, s:b, s:b, s:O, s:s?}", "mirror", r->name, "switched", !r->args.cancel, "cancelled",
                             r->args.cancel && began, "left_out", left_out, "saved_in",
                             r->n_diverged > 0 ? r->path : NULL));
    } else if (r->args.cancel) {
        printf(began ? "Cancelled the switchover. This cluster accepts writes.\n" : "No switchover is under way.\n");
    } else {
        printf("Switched over: the standby is the primary now, and this cluster follows with mirror %s.\n", r->name);
    }
    json_decref(left_out);
    (void)fflush(stdout);
    if (r->args.cancel && began && r->there == NULL) {
        (void)fprintf(stderr,
                      "warning: the standby may be promoted, now or later. Keep clients away from it; if it "
                      "returns, run \"cairn mirror promote MIRROR --cancel\" there at once. If that is too late, both "
                      "clusters accept writes. " MIRRORS_STANDBY_AGAIN "\n");
    }
    if (s->pause_exceeded) {
        return fail("the standby was not promoted within --max-pause: remove what it was waiting for, and try again");
    }
    if (r->n_diverged > 0) {
        return fail("the standby was promoted by hand, without all records: run \"cairn mirror replay\" there");
    }
    return EXIT_OK;
}

static void tell_stop(void *arg)
{
    stop_text("; run it again to continue, or with --cancel to give the switchover up");
}

static int run_switchover(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct switchover s = {.r.cli = cli, .since_ns = clock_ns()};
    const struct reverse_args *a = &s.r.args;
    int rv = cli_begin(cli, command, argc, argv, &s.r.args, "mirror", &s.r.name);
    enum switchover_goal goal = a->cancel ? GOAL_CANCEL : GOAL_SWITCH;

    if (rv >= 0) {
        return rv;
    }
    if (a->source == NULL && a->source_profile == NULL) {
        return cli_usage(command, "which cluster is the standby? Give --source HOST:PORT or --source-profile");
    }
    if (a->force && !a->cancel) {
        return cli_usage(command, "--force needs --cancel. To fail over, use \"cairn mirror promote --force\"");
    }
    s.told = json_object();
    s.topics = json_object();
    cli_on_stop(0, tell_stop, NULL);
    rv = reversal_open_source(&s.r);
    rv = rv == EXIT_OK ? run_steps(&s, a->force ? GOAL_FORCE_CANCEL : goal) : rv;
    if (rv == EXIT_OK) {
        rv = report(&s);
    } else if (s.began_ms != 0) {
        (void)fail("the switchover may be unfinished: \"cairn mirror list\" shows the command that resumes it");
    }
    if (rv == EXIT_UNREACHABLE && s.began_ms != 0 && !a->force) {
        (void)fail("if the standby is lost, --cancel --force lets this cluster accept writes again");
    }
    json_decref(s.told);
    json_decref(s.topics);
    json_decref(s.missing_subjects);
    message_free(s.schedules[0]);
    message_free(s.schedules[1]);
    reversal_close(&s.r);
    return rv;
}

const struct command command_mirror_switchover = {
    .name = "mirror switchover",
    .summary = "Make the standby the primary, and this cluster its standby, without losing a record",
    .operands = "NAME",
    .examples = "  cairn mirror switchover west --source west1:7400 --from west1:9092 --strict --max-pause 2m\n"
                "  cairn mirror switchover west --source west1:7400 --cancel\n",
    .notes = "Run it on the primary. NAME is the mirror that it creates there. It waits until the consumers have "
             "stopped, keeps them from joining again, makes the mirrored topics read-only, promotes the standby, "
             "and reverses the mirror. Neither cluster accepts writes for at least 10 seconds. If it is interrupted, "
             "run it again.",
    .confirm = "Change which cluster accepts writes, with mirror",
    .confirm_always = true,
    .args = switchover_table,
    .run = run_switchover,
};
