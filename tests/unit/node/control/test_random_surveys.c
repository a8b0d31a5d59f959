/* All that reads the merged survey of a cluster, on generated ones. Beside the assertions here, the planner checks each
 * plan itself, and sanitizers check the rest. Arguments: [FIRST_SEED [COUNT]]. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/http/api_internal.h"
#include "proto/api/problems.h"
#include "proto/plan/plan.h"
#include "proto/plan/what_if.h"
#include "tests/unit/node/fixture/random_message.h"
#include "tests/unit/node/fixture/random_survey.h"

typedef Cairn__Native__SurveyResponse Survey;

static uint64_t first_seed = 1;
static uint64_t n_seeds = 300;
static uint64_t seed; /* 0: the test has passed */
static struct sim_rng rng;
static struct random_survey survey;

static void for_each_survey(void (*consume)(const Survey *merged))
{
    for (seed = first_seed; seed < first_seed + n_seeds; seed++) {
        sim_rng_init(&rng, seed);
        random_survey_draw(&survey, &rng);
        Survey *merged = random_survey_merge(&survey);
        consume(merged);
        message_free(merged);
        random_survey_free(&survey);
    }
    seed = 0;
}

static int name_failed_seed(void **state)
{
    if (seed != 0) {
        print_error("again: test_random_surveys %" PRIu64 " 1\n", seed);
    }
    return 0;
}

static json_int_t number(const json_t *object, const char *name)
{
    assert_true(json_is_integer(json_object_get(object, name)));
    return json_integer_value(json_object_get(object, name));
}

static void write_and_free(json_t *document)
{
    assert_non_null(document);
    assert_int_not_equal(json_dumpb(document, NULL, 0, JSON_COMPACT), 0);
    json_decref(document);
}

/* Up to three different ids of the survey's nodes. */
static size_t draw_ids(const Survey *s, uint32_t ids[3])
{
    size_t first = sim_rng_below(&rng, s->n_nodes);
    size_t wanted = sim_rng_below(&rng, 4);
    size_t n = 0;

    for (; n < wanted && n < s->n_nodes; n++) {
        ids[n] = s->nodes[(first + n) % s->n_nodes]->node;
    }
    return n;
}

/* ---- the generator ---- */

static void note_variety(const Survey *s)
{
    variety_note(s);
}

static void every_field_varies(void **state)
{
    for_each_survey(note_variety);
    variety_assert(&cairn__native__survey_response__descriptor);
}

/* ---- the planner ---- */

static void make_plan(const Survey *s, struct plan_params request)
{
    json_t *document = document_plan(s, &request);

    assert_non_null(document);
    assert_true(number(document, "copies") >= 0);
    assert_true(number(document, "bytes") >= 0);
    assert_true(number(document, "seconds") >= 0);
    assert_int_equal(json_array_size(json_object_get(document, "nodes")), s->n_nodes);
    for (size_t i = 0; i < json_array_size(json_object_get(document, "moves")); i++) {
        const json_t *move = json_array_get(json_object_get(document, "moves"), i);
        assert_in_range(json_array_size(json_object_get(move, "to")), 1, METADATA_REPLICAS_MAX);
    }
    write_and_free(document);
}

/* As automatic rebalancing, relief, "rebalance plan", "node decommission" and "partition move" ask for them. */
static void make_plans(const Survey *s)
{
    struct plan_option *options = calloc(s->n_partitions + 1, sizeof *options);
    uint32_t targets[3];
    uint32_t removed[3];
    size_t n_targets = draw_ids(s, targets);
    struct plan_params drawn = {.removed = removed, .n_removed = draw_ids(s, removed), .options = options};

    assert_non_null(options);
    for (size_t i = 0; i < s->n_partitions; i++) {
        options[i].excluded = sim_rng_below(&rng, 10) == 0;
        options[i].replication = sim_rng_below(&rng, 10) == 0 ? 1 + i % METADATA_REPLICAS_MAX : 0;
        options[i].nodes = targets;
        options[i].n_nodes = sim_rng_below(&rng, n_targets + 1);
    }
    drawn.goals = (unsigned)sim_rng_below(&rng, PLAN_ALL + 1);
    drawn.limits_copies = sim_rng_below(&rng, 4) == 0;
    drawn.copy_bytes_max = (int64_t)random_number(&rng, 42);
    drawn.throttle = random_number(&rng, 32);
    make_plan(s, drawn);
    make_plan(s, (struct plan_params){.goals = PLAN_ALL, .automatic = true});
    make_plan(s, (struct plan_params){.goals = PLAN_ROOM});
    make_plan(s, (struct plan_params){.removed = removed, .n_removed = drawn.n_removed});
    make_plan(s, (struct plan_params){.options = options, .only_reviews = true});
    free(options);
}

static void every_kind_of_plan_is_made(void **state)
{
    for_each_survey(make_plans);
}

static void evacuate(const Survey *s)
{
    uint32_t ids[METADATA_REPLICAS_MAX];
    size_t n = draw_ids(s, ids);
    struct plan plan;

    assert_true(plan_evacuation(&plan, s, ids, n));
    for (size_t i = 0; i < s->n_partitions; i++) {
        const struct plan_partition *p = &plan.partitions[i];
        if (p->nodes != p->had || p->lacks_room) {
            assert_int_equal(plan_node_ids(s, p, ids, METADATA_REPLICAS_MAX), set128_count(p->had));
        }
    }
    free(plan.partitions);
}

static void an_evacuation_keeps_the_number_of_replicas(void **state)
{
    for_each_survey(evacuate);
}

/* ---- what-if ---- */

static void predict(const Survey *s, struct what_if_request request)
{
    json_t *document = document_what_if(s, &request);
    const json_t *losses = json_object_get(document, "losses");

    assert_int_not_equal(json_array_size(losses), 0);
    for (size_t i = 0; i < json_array_size(losses); i++) {
        const json_t *loss = json_array_get(losses, i);
        const json_t *healing = json_object_get(loss, "healing");
        assert_in_range(number(loss, "offline") + number(loss, "no_spare"), 0, s->n_partitions);
        assert_true(number(healing, "bytes") >= 0);
        assert_true(number(healing, "seconds") >= 0);
        assert_in_range(number(healing, "replicas_without_room"), 0, number(healing, "replicas_without_room_max"));
        assert_int_equal(number(healing, "missing_bytes") > 0, number(healing, "replicas_without_room") > 0);
    }
    write_and_free(document);
}

static void predict_losses(const Survey *s)
{
    const char *rack = s->nodes[0]->rack;
    uint32_t ids[3];
    size_t n = draw_ids(s, ids);

    predict(s, (struct what_if_request){0});
    predict(s, (struct what_if_request){.nodes = ids, .n_nodes = n, .racks = &rack, .n_racks = rack[0] != '\0'});
}

static void every_loss_is_predicted(void **state)
{
    for_each_survey(predict_losses);
}

/* ---- findings and routes ---- */

static void group_findings(const Survey *s)
{
    Cairn__Native__ProblemList *list = problems_find(s);
    size_t n = 0;

    assert_non_null(list);
    for (size_t i = 0; i < list->n_problems; i++) {
        n += list->problems[i]->n_causes + list->problems[i]->n_consequences;
    }
    assert_int_equal(n, s->n_findings);
    message_free(list);
}

static void each_finding_belongs_to_one_problem(void **state)
{
    for_each_survey(group_findings);
}

static void answer_route(const struct api_route *route, const Survey *s)
{
    struct api_call *c = calloc(1, sizeof *c);

    assert_non_null(c);
    c->route = route;
    c->request = message_new(api_request_type(route));
    c->page.skip = (uint32_t)random_number(&rng, 6);
    c->page.limit = (uint32_t)random_number(&rng, 6);
    for (; c->n_parts < survey.n; c->n_parts++) {
        const Survey *answer = survey.answers[c->n_parts];
        c->parts[c->n_parts].node = s->nodes[c->n_parts]->node;
        c->parts[c->n_parts].answer = answer != NULL ? message_copy(answer) : NULL;
    }
    json_t *document = route->answer(c);
    if (document == NULL && s->stale) {
        assert_int_equal(c->error, ERR_LEADER_NOT_READY);
    } else {
        write_and_free(document);
    }
    for (size_t i = 0; i < c->n_parts; i++) {
        message_free(c->parts[i].answer);
    }
    message_free(c->request);
    free(c);
}

static void answer_routes(const Survey *s)
{
    unsigned n = 0;

    for (const struct api_route *route = api_routes; route->path != NULL; route++) {
        if (route->call == CALL_SURVEY) {
            answer_route(route, s);
            n++;
        }
    }
    assert_int_not_equal(n, 0);
}

static void every_route_with_a_survey_answers(void **state)
{
    for_each_survey(answer_routes);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(every_field_varies, name_failed_seed),
        cmocka_unit_test_teardown(every_kind_of_plan_is_made, name_failed_seed),
        cmocka_unit_test_teardown(an_evacuation_keeps_the_number_of_replicas, name_failed_seed),
        cmocka_unit_test_teardown(every_loss_is_predicted, name_failed_seed),
        cmocka_unit_test_teardown(each_finding_belongs_to_one_problem, name_failed_seed),
        cmocka_unit_test_teardown(every_route_with_a_survey_answers, name_failed_seed),
    };

    first_seed = argc > 1 ? strtoull(argv[1], NULL, 10) : first_seed;
    n_seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : n_seeds;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
