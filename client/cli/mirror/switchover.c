#include "client/cli/mirror/switchover.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/output/json.h"
#include "proto/native/merge.h"

#define RETRY_MAX_NS 60000000000ull
#define NAMED_MAX 20
#define LAG_MAX_MS 30000 /* writes would stop until the standby has caught up */

/* A node that has just started reports an old status. Listing the topics makes it catch up first. Their names
 * become the keys of @names, which may be NULL. */
static int identify(struct cli *cli, char id[37], json_t *names)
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
    id_text(status->cluster_id, id);
    cairn_cluster_status_free(status);
    return EXIT_OK;
}

int switchover_tolerate_loss(struct reversal *r, int rv)
{
    if (rv == EXIT_OK || !r->args.force) {
        return rv;
    }
    cairn_client_close(r->source.client);
    r->source.client = NULL;
    return EXIT_OK;
}

void switchover_tell(const struct switchover *s, const char *line)
{
    if (json_object_get(s->told, line) == NULL) {
        (void)json_object_set_new_nocheck(s->told, line, json_true());
        (void)fprintf(stderr, "%s\n", escaped(line));
    }
}

bool switchover_waits(struct switchover *s, const char *topic, const char *why)
{
    char text[4 * ERRMSG_SIZE];

    (void)snprintf(text, sizeof text, "Waiting: %s%s%s.", topic, topic[0] != '\0' ? ": " : "", why);
    if (!s->r.args.cancel) {
        switchover_tell(s, text);
    }
    return true;
}

static int find_mirrors(struct switchover *s)
{
    struct reversal *r = &s->r;
    const MirrorStatus *own = reversal_mirror(r);

    s->stored = own != NULL ? own->switchover : NULL;
    if (own != NULL && r->there != NULL && strcmp(own->source_cluster, s->standby_id) != 0) {
        return mirrors_fail("a mirror with this name exists, and --source is not its source");
    }
    if (s->began_ms != 0 && (s->stored != NULL ? s->stored->began_ms != s->began_ms : own == NULL && !r->args.cancel)) {
        s->began_ms = 0;
        return mirrors_fail("another command has cancelled the switchover");
    }
    s->began_ms = s->stored != NULL ? s->stored->began_ms : s->began_ms;
    for (size_t i = 0; own == NULL && !r->args.cancel && i < r->here->n_mirrors; i++) {
        if (r->here->mirrors[i]->switchover != NULL) {
            return mirrors_fail("another switchover is under way: see \"cairn mirror list\"");
        }
    }
    for (size_t i = 0; r->there != NULL && i < r->there->n_mirrors; i++) {
        MirrorStatus *m = r->there->mirrors[i];

        if (strcmp(m->source_cluster, s->id) != 0 ||
            (s->stored != NULL && strcmp(m->name, s->stored->standby_mirror) != 0)) {
            continue;
        }
        if (r->old != NULL) {
            return mirrors_fail(
                "the standby has several mirrors of this cluster: use \"cairn mirror promote\" and \"cairn "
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
            waits = switchover_waits(s, report->notes[i]->topic, report->notes[i]->text);
        }
    }
    bool behind = m->totals->time_left_ms != 0 || m->totals->lag_ms < 0 || m->totals->lag_ms > LAG_MAX_MS;
    if ((behind || n_topics == 0) && !reversal_has_topics_in(&s->r, PROMOTION_REVERSING)) {
        waits = switchover_waits(
            s, "", behind ? "the standby has not caught up" : "the standby's mirror has no topics to promote");
    }
    return waits ? READINESS_WAITING : READINESS_READY;
}

/* Fails if the standby lacks records of the topic that @note is about. The new mirror would delete them here. */
static int check_log_starts(struct reversal *r, const Cairn__Native__MirrorNote *note)
{
    const MirrorTopic *copy = mirrors_find_topic(r->old, note->topic);
    size_t n = copy != NULL ? copy->n_partitions : 0;
    bool *missing = calloc(n + 1, sizeof *missing);

    if (missing == NULL) {
        return mirrors_fail("out of memory");
    }
    int rv = missing_records_find(r->cli, &r->source, note->topic, missing, n);
    for (size_t i = 0; rv == EXIT_OK && i < n; i++) {
        if (missing[i]) {
            rv =
                mirrors_fail("the standby lacks older records of %s/%zu, which a switchover would delete here too. "
                             "Delete the topic on the standby, so that it is copied again; or give the records up with "
                             "\"cairn topic delete-records\" here",
                             note->topic, i);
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
            rv = mirrors_fail("topic %s is not copied, because the standby has its own with this name. On the "
                              "standby, %s",
                              escaped(note->topic), escaped(note->remedy));
        } else if (note->topic[0] != '\0') {
            rv = check_log_starts(&s->r, note);
        }
    }
    return rv;
}

/* The mirror may not copy schemas or ACLs, or not see them all. An item counts as missing only if it still is after
 * another round of the mirror. Adds those that are only warned of to *@n_warnings. */
static int check_missing(struct switchover *s, size_t *n_warnings)
{
    json_t *missing = json_object();
    int rv = prerequisites_find_missing(&s->r, missing);
    char line[2 * ERRMSG_SIZE];
    bool is_needed = false;
    const char *name;
    json_t *of_topic;

    if (json_object_size(missing) > 0 && s->missing == NULL) {
        s->missing = json_incref(missing);
        s->since_ns = clock_ns();
        s->state.readiness = READINESS_WAITING;
    }
    json_object_foreach (missing, name, of_topic) {
        if (s->state.readiness == READINESS_READY && json_object_get(s->missing, name) != NULL) {
            (void)snprintf(line, sizeof line, "warning: the standby lacks %.300s", name);
            switchover_tell(s, *n_warnings < NAMED_MAX ? line : "warning: the standby lacks more schemas or ACLs");
            is_needed = is_needed || json_is_true(of_topic);
            ++*n_warnings;
        }
    }
    json_decref(missing);
    if (*n_warnings > 0 && !(s->r.old->sync_acls && s->r.old->registry[0] != '\0')) {
        switchover_tell(
            s, "To copy ACLs or schemas, run \"cairn mirror alter\" there with --sync-acls or --registry URL.");
    }
    if (rv == EXIT_OK && is_needed) {
        return mirrors_fail(
            "nothing was changed, because the standby lacks ACLs or schemas. Its mirror must copy them, "
            "and needs the permissions that \"cairn mirror check\" names there");
    }
    return rv;
}

/* Before anything is changed: whether the clients could work on the standby. */
static int check_clients(struct switchover *s)
{
    const MirrorReadiness *report = s->r.old->readiness;
    size_t n = 0;

    if (!readiness_is_newer(report, s->since_ns)) {
        s->state.readiness = READINESS_WAITING;
        return EXIT_OK;
    }
    int rv = check_missing(s, &n);
    if (rv != EXIT_OK || s->state.readiness != READINESS_READY) {
        return rv;
    }
    for (size_t i = 0; i < report->n_notes; i++) {
        n += readiness_affects_clients(report->notes[i]);
    }
    if (n > 0 && s->r.args.strict) {
        readiness_print(s->r.cli, stderr, report);
        return mirrors_fail("nothing was changed, because of these warnings and --strict");
    }
    return EXIT_OK;
}

bool switchover_concerns(const struct switchover *s, enum switchover_step step, const Cairn__Native__ScheduleTopic *t)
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

        state->delivers |= !there && switchover_concerns(s, STEP_PAUSE_SCHEDULES, t);
        state->paused_here |= !there && switchover_concerns(s, STEP_RESUME_HERE, t);
        state->paused_there |= there && switchover_concerns(s, STEP_RESUME_THERE, t);
        if (there || !t->paused || state->primary != PRIMARY_BEGUN || state->readiness != READINESS_READY ||
            mirrors_find_topic(s->r.old, t->name) == NULL) {
            continue;
        }
        if (schedules_describe(cli, t->name, NULL, cli->timeout_ms, &one, &error) != 0) {
            return cli_fail(&error);
        }
        if (schedule_find_obstacle(one->schedules[0], true, why) && switchover_waits(s, t->name, why)) {
            state->readiness = READINESS_WAITING;
        }
        message_free(one);
    }
    return EXIT_OK;
}

static int observe(struct switchover *s)
{
    struct reversal *r = &s->r;
    int rv = identify(r->cli, s->id, s->topics);
    size_t n_topics = 0;

    if (rv == EXIT_OK && r->source.client != NULL) {
        rv = switchover_tolerate_loss(r, identify(&r->source, s->standby_id, NULL));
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
        return mirrors_fail("a mirror with this name exists: choose another name");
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
int switchover_observe(struct switchover *s)
{
    uint64_t deadline_ns = clock_ns() + RETRY_MAX_NS;
    int rv = observe(s);

    while (rv == EXIT_UNREACHABLE && s->began_ms != 0 && clock_ns() < deadline_ns) {
        (void)fprintf(stderr, "Waiting: the status could not be read, and is requested again.\n");
        (void)usleep(SWITCHOVER_POLL_US);
        rv = observe(s);
    }
    return rv;
}
