/* Shared by the commands that look at the whole cluster. */
#ifndef CAIRN_CLI_SURVEY_H
#define CAIRN_CLI_SURVEY_H

#include "client/cli/cli.h"
#include "client/cli/output/json.h"

#define NODES_TEXT_SIZE 128

/* A node that restarts without a majority may know no nodes, topics or configs, which must not pass for an empty
 * cluster. Then this prints an error and returns EXIT_FAILED. A view that is only stale gets a warning. */
int survey_check_view(size_t node_count, bool is_stale);
/* cairn_admin_survey(). Returns EXIT_OK, or the exit code after it has printed the error. */
int survey_ask(struct cli *cli, unsigned what, struct cairn_survey **survey);
const char *nodes_text(struct cairn_nodes nodes, char out[NODES_TEXT_SIZE]); /* "1,2,3", or "-" */
json_t *nodes_json(struct cairn_nodes nodes);
bool nodes_have(struct cairn_nodes nodes, uint32_t node);
json_t *survey_partition_json(const struct cairn_survey_partition *p);
json_t *survey_partitions_json(const struct cairn_survey *s);
json_t *survey_findings_json(const struct cairn_survey *s);
const char *severity_text(enum cairn_severity severity);
/* cli_warn() for an array of texts. */
void warnings_print(const json_t *warnings);

#endif
