/* Sends the requests of a plan, phase by phase. */
#include <unistd.h>

#include "client/cli/apply/config_loss.h"
#include "client/cli/apply/plan.h"
#include "client/cli/cluster/planning.h"
#include "client/cli/cluster/rule_change.h"
#include "proto/native/merge.h"

#define WINDOW 16 /* requests under way at once, in phases whose steps do not depend on each other */
#define RATE_LIMIT_PAUSE_US 200000
#define RATE_LIMIT_TRIES 300

static bool is_ordered(enum phase phase)
{
    return phase == PHASE_SCHEMAS || phase == PHASE_DELETE_SCHEMAS || phase >= PHASE_DENY;
}

static const struct node *place_of(const struct step *step, const char *error)
{
    const struct node *best = NULL;

    for (size_t i = 0; i < step->keys.n; i++) {
        const struct node *key = step->keys.items[i];
        if (strstr(error, key->text) != NULL && (best == NULL || strlen(key->text) > strlen(best->text))) {
            best = key;
        }
    }
    return best != NULL ? best : step->at;
}

/* An earlier attempt, or another apply, has done it. The comparison after the run shows whether it is as declared. */
static bool is_done_already(uint16_t call, int code)
{
    return (call == CALL_CREATE_TOPIC && code == CAIRN_ERR_TOPIC_EXISTS) ||
           (call == CALL_DELETE_TOPIC && code == CAIRN_ERR_UNKNOWN_TOPIC);
}

/* Nodes word their remedies for cairn config alter. */
static const char *explained(const struct cairn_error *error)
{
    return strstr(error->text, "--force") != NULL
               ? apply_format("%s (with \"cairn config alter\", before you apply the files)", error->text)
               : error->text;
}

static void report(struct plan *p, const struct step *step, const struct cairn_error *error)
{
    if (p->only_checks && error->code >= ERR_FORBIDDEN && error->code <= ERR_TRANSACTION_FORBIDDEN) {
        p->is_denied = true;
    } else if (error->code != CAIRN_ERR_TIMEOUT && error->code != CAIRN_ERR_LEADER_NOT_READY) {
        problem(place_of(step, error->text), "%s", explained(error));
    } else if (p->live.status == EXIT_OK) {
        p->live.status = cli_fail(error);
    }
}

/* Returns ERR_THROTTLED if the request should be sent again later. */
static int registry_outcome(const struct step *step, const Cairn__Native__RegistryResponse *in,
                            struct cairn_error *error)
{
    const Cairn__Native__RegistryRequest *m = step->real.message;

    if (in->status == 200 || (in->status == 404 && text_is(m->method, "DELETE"))) {
        return 0;
    }
    const json_t *answer = apply_keep_json(json_loadb((const char *)in->body.data, in->body.len, 0, NULL));
    return error_set(error, in->status == 429 ? ERR_THROTTLED : ERR_REFUSED, "%.80s: %s", step->what,
                     member_text(answer, "message"));
}

static void begin(struct plan *p, const struct plan_request *request, struct admin_call *call)
{
    *call = (struct admin_call){.client = p->live.cli->client,
                                .request = request->message,
                                .timeout_ms = p->live.cli->timeout_ms,
                                .tolerates_repeats = true};
    admin_call_begin(call);
}

bool plan_is_new_warning(struct plan *p, const char *text)
{
    p->warned = p->warned != NULL ? p->warned : apply_keep_json(json_object());
    bool is_new = json_object_get(p->warned, text) == NULL;
    (void)json_object_set_new(p->warned, text, json_true());
    return is_new;
}

/* The plan shows the losses itself, except those in topics that it cannot read. */
static void warn_of_review(struct plan *p, const struct step *step, const ProtobufCMessage *answer)
{
    const ChangeReview *review = live_review_of(answer);

    for (size_t i = 0; review != NULL && i < review->n_warnings; i++) {
        if (plan_is_new_warning(p, review->warnings[i])) {
            warning(place_of(step, review->warnings[i]), "%s", review->warnings[i]);
        }
    }
    for (size_t i = 0; review != NULL && i < review->n_losses; i++) {
        if (review->losses[i]->unknown[0] != '\0') {
            warning(NULL, "%s", config_loss_unknown(review->losses[i]->topic, review->losses[i]->unknown));
        }
    }
}

/* Any change of users or ACLs can take rights away: a new password and a deny rule do too. */
static void warn_of_unconfirmed(struct plan *p, const struct step *step, const Cairn__Native__AlterAccessResponse *in)
{
    for (size_t i = 0; i < in->n_unconfirmed_nodes; i++) {
        const char *text = apply_format("node %u has not confirmed the change of %s. If it is running but cut off, the "
                                        "old ones stay in force there until the node is reconnected or stopped",
                                        in->unconfirmed_nodes[i], step->what);

        if (plan_is_new_warning(p, text)) {
            (void)fprintf(stderr, "cairn: warning: %s. See: cairn cluster check\n", text);
        }
    }
}

static int await(struct plan *p, const struct step *step, struct admin_call *call, struct cairn_error *error)
{
    uint16_t number = call_row_for(call->request).call;
    ProtobufCMessage *answer;

    cli_answered(p->live.cli);
    int rv = admin_call_end(call, step->what, (void *)&answer, error);
    if (rv == 0 && number == CALL_REGISTRY) {
        rv = registry_outcome(step, (const Cairn__Native__RegistryResponse *)answer, error);
    } else if (rv == 0 && number == CALL_ALTER_ACCESS) {
        warn_of_unconfirmed(p, step, (const Cairn__Native__AlterAccessResponse *)answer);
        p->not_enforced |= ((const Cairn__Native__AlterAccessResponse *)answer)->not_enforced[0] != '\0';
    } else if (rv == 0) {
        warn_of_review(p, step, answer);
    }
    message_free(answer);
    return rv;
}

static void end(struct plan *p, enum phase phase, const struct step *step, bool trial, struct admin_call *call)
{
    struct cairn_error error;
    int rv = await(p, step, call, &error);

    for (int i = 0; rv == ERR_THROTTLED && i < RATE_LIMIT_TRIES && !cli_interrupted(p->live.cli); i++) {
        (void)usleep(RATE_LIMIT_PAUSE_US);
        begin(p, trial ? &step->trial : &step->real, call);
        rv = await(p, step, call, &error);
    }
    if (rv == 0 || (!trial && is_done_already(step->real.call, rv)) ||
        (trial && step->expected != NULL && strstr(error.text, step->expected) != NULL)) {
        return;
    }
    if (trial && phase == PHASE_LOGIN && p->n_steps[PHASE_GRANT] > 0 && strstr(error.text, "would lock out") != NULL) {
        warning(place_of(step, error.text), "checked again when the new users and ACLs exist: %s", explained(&error));
    } else {
        report(p, step, &error);
    }
}

static void warn_of_placement(struct plan *p, const json_t *placement)
{
    const json_t *warnings = json_object_get(placement, "warnings");

    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const char *text = json_string_value(json_array_get(warnings, i));

        if (plan_is_new_warning(p, text)) {
            cli_warn(text);
        }
    }
}

static void start_moves(struct plan *p, const struct step *step, bool trial)
{
    struct cli *cli = p->live.cli;
    size_t n = trial ? step->n_trial_moves : step->n_moves;
    struct cairn_move *moves = memcpy(apply_alloc(n * sizeof *moves), step->moves, n * sizeof *moves);
    struct cairn_error error;
    json_t *placement;
    int rv = planning_choose_nodes(cli, moves, n, &placement, &error);
    const char *obstacle = json_string_value(json_array_get(json_object_get(placement, "obstacles"), 0));

    warn_of_placement(p, placement);
    if (rv == 0 && obstacle != NULL) {
        problem(place_of(step, obstacle), "%s To start anyway: cairn topic alter %s --replicas %u --force", obstacle,
                moves[0].topic, moves[0].replicas);
    } else if (rv == 0 && !trial) {
        rv = cairn_admin_start_moves(cli->client, moves, n, false, cli->timeout_ms, &error);
    }
    json_decref(placement);
    for (size_t i = 0; i < n && rv == 0; i++) {
        error = moves[i].result;
        rv = error.code;
    }
    if (rv != 0) {
        report(p, step, &error);
    }
}

static bool goes_on(struct plan *p, bool trial)
{
    return p->live.status == EXIT_OK && !p->is_denied && (trial || problem_count() == 0) &&
           !cli_interrupted(p->live.cli);
}

static void run_phase(struct plan *p, enum phase phase, bool trial)
{
    size_t window = trial || !is_ordered(phase) ? WINDOW : 1;
    struct admin_call calls[WINDOW];
    const struct step *steps[WINDOW];
    size_t begun = 0;
    size_t ended = 0;

    for (size_t i = 0; i < p->n_steps[phase] && goes_on(p, trial); i++) {
        const struct step *step = p->steps[phase][i];
        const struct plan_request *request = trial ? &step->trial : &step->real;
        if (step->moves != NULL) {
            start_moves(p, step, trial);
        } else if (request->message != NULL) {
            steps[begun % window] = step;
            begin(p, request, &calls[begun++ % window]);
        }
        if (begun - ended == window) {
            end(p, phase, steps[ended % window], trial, &calls[ended % window]);
            ended++;
        }
    }
    for (; ended < begun; ended++) {
        end(p, phase, steps[ended % window], trial, &calls[ended % window]);
    }
}

int plan_run(struct plan *p, bool trial)
{
    for (enum phase phase = 0; phase < PHASES; phase++) {
        if (!trial && goes_on(p, trial)) {
            owner_keep_newer(p, phase);
        }
        run_phase(p, phase, trial);
    }
    if (p->not_enforced && goes_on(p, trial)) { /* a later phase may have changed the setting */
        rules_ask_and_warn(p->live.cli);
    }
    cli_limit(0);
    return cli_interrupted(p->live.cli) ? EXIT_FAILED : p->live.status;
}
