/* cairn mirror switchover: swaps the roles of a primary and its standby. It reads the status of both, takes the step
 * that switchover_plan.h chooses, and begins again. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/mirror/switchover.h"
#include "client/cli/output/json.h"
#include "proto/native/merge.h"

#define SILENT_NS 3000000000ull /* a longer wait is explained */

static const struct arg switchover_table[] = {
    REVERSE_ARGS("the standby, as for --bootstrap"),
    {"strict", 0, ARG_FLAG, offsetof(struct reverse_args, strict), NULL,
     "also do not begin if the standby lacks users, has any other security settings, or would repeat records"},
    {"max-pause", 0, ARG_DURATION_MS, offsetof(struct reverse_args, max_pause_ms), "TIME",
     "cancel the switchover if the standby is not promoted this long after writes have stopped (no limit)"},
    {"cancel", 0, ARG_FLAG, offsetof(struct reverse_args, cancel), NULL,
     "give it up, unless the standby was promoted: this cluster accepts writes again"},
    {"force", 0, ARG_FLAG, offsetof(struct reverse_args, force), NULL,
     "with --cancel: also if the standby does not respond, although it may have been promoted", ARG_DANGEROUS},
    {0},
};

/* ---- the steps ---- */

static int begin(struct switchover *s)
{
    const Cairn__Native__DescribeSchedulesResponse *all = s->schedules[false];
    const struct reverse_args *a = &s->r.args;
    MirrorSwitchover switchover = CAIRN__NATIVE__MIRROR_SWITCHOVER__INIT;
    char option[ERRMSG_SIZE * 2];

    (void)snprintf(option, sizeof option, a->source_profile != NULL ? "--source-profile %s" : "--source %s",
                   a->source_profile != NULL ? a->source_profile : a->source);
    switchover.standby_option = option;
    switchover.standby_mirror = s->r.old->name;
    switchover.began_ms = wall_clock_ms();
    switchover.schedules = (char **)calloc(all->n_schedules + 1, sizeof *switchover.schedules);
    for (size_t i = 0; switchover.schedules != NULL && i < all->n_schedules; i++) {
        char *name = all->schedules[i]->name;

        if (!all->schedules[i]->paused &&
            (mirrors_selects(s->r.old, name) || mirrors_find_topic(s->r.old, name) != NULL)) {
            switchover.schedules[switchover.n_schedules++] = name;
        }
    }
    int rv =
        switchover.schedules != NULL ? prerequisites_check_rights(&s->r, &switchover) : mirrors_fail("out of memory");
    if (rv == EXIT_OK) {
        rv = reversal_begin_switchover(&s->r, &switchover);
    }
    free((void *)switchover.schedules);
    s->began_ms = rv == EXIT_OK ? switchover.began_ms : 0;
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
        if (switchover_concerns(s, step, all->schedules[i]) &&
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
    return switchover_tolerate_loss(&s->r, rv);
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
    [STOP_BLOCKED] = ("the standby's promotion would lose, repeat or expose data. Fix that; or, to accept it, stop the "
                      "clients, run \"cairn mirror promote --force\" there, and \"cairn mirror reverse\" here"),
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
        switchover_tell(s, "Waiting: the last step has not taken effect yet.");
    } else if (s->state.standby == STANDBY_OPENING) {
        (void)switchover_waits(s, "", "the standby is opening its partitions, and each needs a leader");
    } else if (s->state.primary == PRIMARY_FENCING) {
        (void)switchover_waits(s, "", "a partition here has no leader, or an open transaction: see \"cairn txn list\"");
    } else if (s->state.standby == STANDBY_PROMOTING) {
        (void)switchover_waits(s, "", "the standby's promotion is not finished");
        for (size_t i = 0; i < old->n_notes; i++) {
            if (strcmp(old->notes[i]->code, "promotion_waits") == 0) {
                (void)switchover_waits(s, old->notes[i]->topic, old->notes[i]->text);
            }
        }
    } else if (!readiness_is_newer(old->readiness, s->since_ns)) {
        (void)switchover_waits(s, "",
                               "the standby is comparing its topics, groups and any schemas with this cluster's");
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
            switchover_tell(s, line);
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
        switchover_tell(s, "Writes have stopped for longer than --max-pause, so the switchover is cancelled.");
        s->pause_exceeded = s->r.args.cancel = true;
        return GOAL_CANCEL;
    }
    if (s->pause_exceeded && too_late) {
        switchover_tell(s, "The standby has just been promoted, so the switchover goes on.");
        s->pause_exceeded = s->r.args.cancel = false;
        return GOAL_SWITCH;
    }
    return goal;
}

/* After the switchover has begun, the report is a new one. */
static void warn_of_clients(const struct switchover *s)
{
    const MirrorReadiness *report = s->r.old->readiness;
    char line[4 * ERRMSG_SIZE];

    for (size_t i = 0; report != NULL && i < report->n_notes; i++) {
        if (readiness_affects_clients(report->notes[i])) {
            (void)snprintf(line, sizeof line, "warning: the standby reports: %s", report->notes[i]->text);
            switchover_tell(s, line);
        }
    }
}

static int run_steps(struct switchover *s, enum switchover_goal goal)
{
    uint64_t stepped_ns = clock_ns();

    for (enum switchover_step last = STEP_DONE;;) {
        int rv = switchover_observe(s);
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
            return mirrors_fail("%s", texts[step]);
        }
        if (step == STEP_FENCE) {
            list_unmirrored(s, s->r.old, NULL);
            warn_of_clients(s);
        }
        if (step == STEP_FENCE && last != STEP_FENCE) {
            mirrors_warn_of_code(s->r.cli, s->r.old, NULL, "records_compacted");
        }
        if (step == STEP_WAIT || step == last) {
            if (clock_ns() - stepped_ns > SILENT_NS) {
                explain_wait(s, step);
            }
            (void)usleep(SWITCHOVER_POLL_US);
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
        return mirrors_fail(
            "the standby was not promoted within --max-pause: remove what it was waiting for, and try again");
    }
    if (r->n_diverged > 0) {
        return mirrors_fail("the standby was promoted by hand, without all records: run \"cairn mirror replay\" there");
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
        (void)mirrors_fail("the switchover may be unfinished: \"cairn mirror list\" shows the command that resumes it");
    }
    if (rv == EXIT_UNREACHABLE && s.began_ms != 0 && !a->force) {
        (void)mirrors_fail("if the standby is lost, --cancel --force lets this cluster accept writes again");
    }
    json_decref(s.told);
    json_decref(s.topics);
    json_decref(s.missing);
    message_free(s.schedules[0]);
    message_free(s.schedules[1]);
    reversal_close(&s.r);
    return rv;
}

const struct command command_mirror_switchover = {
    .name = "mirror switchover",
    .summary = "Make the standby the primary, and this cluster its standby, without losing a record",
    .operands = "NAME",
    .examples = "  cairn mirror switchover west --source west1:7400 --from west1:9092 --max-pause 2m\n"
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
