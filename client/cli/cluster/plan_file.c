#include "client/cli/cluster/plan_file.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/cluster/moves.h"
#include "proto/base/text.h"

#define PLAN_MAX_BYTES (1U << 30)
#define PLAN_ADVICE "To make one: cairn rebalance plan --output FILE\n"
/* kafka-reassign-partitions --generate prints two documents, and this above the second. */
#define GENERATED_HEADING "Proposed partition reassignment configuration"

static const char *name_of(const char *path)
{
    return strcmp(path, "-") == 0 ? "standard input" : escaped(path);
}

json_t *plan_file_read(const char *path)
{
    char errmsg[ERRMSG_SIZE];
    json_error_t error;
    char *text;
    int rv = strcmp(path, "-") == 0 ? text_read_fd(STDIN_FILENO, PLAN_MAX_BYTES, &text, errmsg)
                                    : text_read_file(path, PLAN_MAX_BYTES, &text, errmsg);

    if (rv != 0) {
        (void)fprintf(stderr, "cairn: %s: %s. " PLAN_ADVICE, name_of(path), errmsg);
        return NULL;
    }
    text_blank_json_comments(text);
    json_t *content = json_loads(text, JSON_REJECT_DUPLICATES, &error);
    if (content == NULL && strstr(text, GENERATED_HEADING) != NULL) {
        (void)fprintf(stderr, "cairn: %s: keep only the JSON below \"" GENERATED_HEADING "\"\n", name_of(path));
    } else if (content == NULL) {
        (void)fprintf(stderr, "cairn: %s, line %d: %s. " PLAN_ADVICE, name_of(path), error.line, escaped(error.text));
    }
    free(text);
    return content;
}

/* ---- Kafka's reassignment JSON ----------------------------------------------------------------------------------- */

/* As in Kafka, one wrong entry refuses the whole file. It names no cluster, so it may be meant for another one. */
struct reassignment {
    const struct cairn_survey *survey;
    bool *is_listed; /* for each partition of the survey */
    json_t *moves;
    char problem[2 * ERRMSG_SIZE];
};

/* Returns false. */
__attribute__((format(printf, 2, 3))) static bool refuse(struct reassignment *r, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(r->problem, sizeof r->problem, format, args);
    va_end(args);
    return false;
}

static int find_partition(const void *key, const void *item)
{
    const struct cairn_survey_partition *p = item;

    return moves_by_name(key, &(struct cairn_move){.topic = p->topic, .partition = p->partition});
}

static bool has_node(const struct cairn_survey *s, json_int_t node)
{
    for (size_t i = 0; i < s->node_count; i++) {
        if (s->nodes[i].info.node == node) {
            return true;
        }
    }
    return false;
}

static bool check_replicas(struct reassignment *r, const json_t *replicas, const json_t *log_dirs)
{
    size_t n = json_array_size(replicas);

    if (n == 0 || n > CAIRN_REPLICAS_MAX) {
        return refuse(r, "\"replicas\" must list 1 to %d nodes", CAIRN_REPLICAS_MAX);
    }
    if (log_dirs != NULL && json_array_size(log_dirs) != n) {
        return refuse(r, "\"log_dirs\" must have one item for each replica");
    }
    for (size_t i = 0; i < n; i++) {
        const json_t *node = json_array_get(replicas, i);
        const char *dir = log_dirs != NULL ? json_string_value(json_array_get(log_dirs, i)) : "any";

        if (!json_is_integer(node)) {
            return refuse(r, "\"replicas\" must list node ids; numbers take no quotes");
        }
        if (!has_node(r->survey, json_integer_value(node))) {
            return refuse(r, "node %lld is not part of the cluster: see \"cairn node list\"", json_integer_value(node));
        }
        for (size_t k = 0; k < i; k++) {
            if (json_equal(json_array_get(replicas, k), node)) {
                return refuse(r, "node %lld is named twice", json_integer_value(node));
            }
        }
        if (dir == NULL || strcmp(dir, "any") != 0) {
            return refuse(r,
                          "\"log_dirs\" may only contain \"any\". To choose disks, use kafka-reassign-partitions, or: "
                          "cairn partition move TOPIC/PARTITION --node NODE --dir DIR");
        }
    }
    return true;
}

static bool take_entry(struct reassignment *r, json_t *entry)
{
    const struct cairn_survey *s = r->survey;
    json_t *replicas = json_object_get(entry, "replicas");
    struct cairn_move key = {0};
    json_int_t number;

    if (json_unpack(entry, "{s:s, s:I}", "topic", &key.topic, "partition", &number) != 0 || number < 0 ||
        number > INT32_MAX) {
        return refuse(r, "\"topic\" or \"partition\" is missing or invalid; numbers take no quotes");
    }
    key.partition = (uint32_t)number;
    const struct cairn_survey_partition *p =
        s->partition_count > 0 ? bsearch(&key, s->partitions, s->partition_count, sizeof *p, find_partition) : NULL;
    if (p == NULL) {
        return refuse(r, "there is no partition %u of topic \"%.250s\"", key.partition, key.topic);
    }
    if (r->is_listed[p - s->partitions]) {
        return refuse(r, "%s/%u is listed twice", p->topic, p->partition);
    }
    r->is_listed[p - s->partitions] = true;
    if (!check_replicas(r, replicas, json_object_get(entry, "log_dirs"))) {
        return false;
    }
    json_t *present = nodes_json(p->replicas);
    bool is_in_place = p->move[0] == '\0' && json_equal(present, replicas);
    json_decref(present);
    if (is_in_place) {
        return true;
    }
    json_t *move = json_pack("{s:s, s:I, s:O, s:I, s:I}", "topic", p->topic, "partition", number, "to", replicas, "id",
                             (json_int_t)p->stamp.id, "revision", (json_int_t)p->stamp.revision);
    if (json_array_append_new(r->moves, move) != 0) {
        return refuse(r, "out of memory");
    }
    return true;
}

/* The plan has no goals, so it is judged only by its space and racks. */
static json_t *from_kafka(const json_t *content, const char *path, const struct cairn_survey *s)
{
    const json_t *version = json_object_get(content, "version");
    const json_t *entries = json_object_get(content, "partitions");

    if ((version != NULL && json_integer_value(version) != 1) || json_array_size(entries) == 0) {
        (void)fprintf(stderr,
                      "cairn: %s: Kafka's reassignment JSON needs \"version\": 1, and a list of \"partitions\" that is "
                      "not empty\n",
                      name_of(path));
        return NULL;
    }
    struct reassignment r = {.survey = s, .moves = json_array()};
    r.is_listed = calloc(s->partition_count + 1, sizeof *r.is_listed);
    size_t taken = 0;
    json_t *plan = NULL;

    while (r.is_listed != NULL && taken < json_array_size(entries) && take_entry(&r, json_array_get(entries, taken))) {
        taken++;
    }
    if (taken == json_array_size(entries)) {
        plan = json_pack("{s:[], s:O}", "goals", "moves", r.moves);
    }
    if (plan == NULL && r.problem[0] != '\0') {
        (void)fprintf(stderr, "cairn: %s, entry %zu of \"partitions\": %s\n", name_of(path), taken + 1,
                      escaped(r.problem));
    } else if (plan == NULL) {
        (void)fprintf(stderr, "cairn: out of memory\n");
    }
    json_decref(r.moves);
    free(r.is_listed);
    return plan;
}

json_t *plan_file_resolve(json_t *content, const char *path, const struct cairn_survey *s)
{
    const char *cluster = json_string_value(json_object_get(content, "cluster_id"));
    bool is_own = json_object_get(content, "moves") != NULL;
    char id[37];

    if (!is_own && json_object_get(content, "partitions") != NULL) {
        return from_kafka(content, path, s);
    }
    if (!is_own) {
        (void)fprintf(stderr,
                      "cairn: %s: this has neither the \"moves\" of a plan, nor the \"partitions\" of Kafka's "
                      "reassignment JSON. " PLAN_ADVICE,
                      name_of(path));
        return NULL;
    }
    id_text(s->cluster_id, id);
    if (cluster == NULL || strcmp(cluster, id) != 0) {
        (void)fprintf(stderr, "cairn: %s: this is not a plan for this cluster. " PLAN_ADVICE, name_of(path));
        return NULL;
    }
    return json_incref(content);
}
