#include "client/cli/cluster/survey.h"

int survey_check_view(size_t node_count, bool is_stale)
{
    static bool has_warned;

    if (node_count == 0) {
        fprintf(stderr,
                "cairn: the node is waiting for a metadata leader: start the other nodes, or ask one of them\n");
        return EXIT_FAILED;
    }
    if (is_stale && !has_warned) {
        fprintf(stderr, "cairn: the metadata group did not answer, so this may be stale\n");
        has_warned = true;
    }
    return EXIT_OK;
}

int survey_ask(struct cli *cli, unsigned what, struct cairn_survey **survey)
{
    struct cairn_error error;

    cli_limit(0); /* each node has a time limit of its own */
    if (cairn_admin_survey(cli->client, what, cli->timeout_ms, survey, &error) != 0) {
        return cli_fail(&error);
    }
    /* Findings say it themselves. */
    if ((what & CAIRN_SURVEY_FINDINGS) == 0 && survey_check_view((*survey)->node_count, (*survey)->stale) != EXIT_OK) {
        cairn_survey_free(*survey);
        *survey = NULL;
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

const char *nodes_text(struct cairn_nodes nodes, char out[NODES_TEXT_SIZE])
{
    size_t at = 0;

    snprintf(out, NODES_TEXT_SIZE, "-");
    for (size_t i = 0; i < nodes.count && at < NODES_TEXT_SIZE; i++) {
        at += (size_t)snprintf(out + at, NODES_TEXT_SIZE - at, "%s%u", i > 0 ? "," : "", nodes.ids[i]);
    }
    return out;
}

json_t *nodes_json(struct cairn_nodes nodes)
{
    json_t *out = json_array();

    for (size_t i = 0; i < nodes.count; i++) {
        json_array_append_new(out, json_integer(nodes.ids[i]));
    }
    return out;
}

bool nodes_have(struct cairn_nodes nodes, uint32_t node)
{
    for (size_t i = 0; i < nodes.count; i++) {
        if (nodes.ids[i] == node) {
            return true;
        }
    }
    return false;
}

json_t *survey_partition_json(const struct cairn_survey_partition *p)
{
    json_t *out = json_pack("{s:s, s:I, s:I, s:o, s:o, s:o}", "topic", p->topic, "partition", (json_int_t)p->partition,
                            "leader", (json_int_t)p->leader_node, "replicas", nodes_json(p->replicas), "level",
                            p->measured ? nodes_json(p->level) : json_null(), "bytes",
                            p->measured ? json_integer((json_int_t)p->bytes) : json_null());

    if (p->move[0] != '\0') {
        json_object_update_new(out,
                               json_pack("{s:o, s:s, s:s, s:s, s:b, s:I, s:I}", "from", nodes_json(p->origin), "state",
                                         p->move, "why", p->why, "fix", p->fix, "automatic", p->automatic, "bytes_left",
                                         (json_int_t)p->left_bytes, "bytes_per_s", (json_int_t)p->bytes_per_s));
    }
    return out;
}

json_t *survey_partitions_json(const struct cairn_survey *s)
{
    json_t *out = json_array();

    for (size_t i = 0; i < s->partition_count; i++) {
        json_array_append_new(out, survey_partition_json(&s->partitions[i]));
    }
    return out;
}

const char *severity_text(enum cairn_severity severity)
{
    return severity == CAIRN_SEVERITY_ERROR ? "error" : severity == CAIRN_SEVERITY_WARNING ? "warning" : "note";
}

json_t *survey_findings_json(const struct cairn_survey *s)
{
    json_t *check = document_check(admin_answer_of(s));
    json_t *findings = json_incref(json_object_get(check, "findings"));

    json_decref(check);
    return findings;
}

void warnings_print(const json_t *warnings)
{
    (void)fflush(stdout);
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        cli_warn(json_string_value(json_array_get(warnings, i)));
    }
}
