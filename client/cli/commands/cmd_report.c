/* cairn cluster report: one archive with the state, metrics and logs of all nodes. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <zlib.h>

#include "client/cli/cluster/survey.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/private_file.h"
#include "proto/api/message_json.h"
#include "proto/base/url_secrets.h"
#include "proto/native/operate.pb-c.h"

#define BLOCK 512            /* of a tar file */
#define DOWN_TIMEOUT_MS 1000 /* for a node that the others do not hear; it may still answer clients */

struct report_args {
    const char *file;
};

static const struct arg report_table[] = {
    {"output", 'o', ARG_TEXT, offsetof(struct report_args, file), "FILE", "the archive (cairn-report-TIME.tar.gz)"},
    {0},
};

struct report {
    struct cli *cli;
    gzFile archive;
    bool failed;     /* a write */
    json_t *missing; /* texts: what could not be collected */
};

/* ---- the archive: POSIX ustar ------------------------------------------------------------------------------------ */

static const char zeros[2 * BLOCK];

static void put(struct report *r, const void *bytes, size_t size)
{
    r->failed |= size > 0 && gzfwrite(bytes, size, 1, r->archive) != 1;
}

/* A log or a config may be from a release that did not hide or refuse the secrets in URLs. */
static void put_without_secrets(struct report *r, const void *bytes, size_t size)
{
    char *copy = malloc(size + 1);

    if (copy == NULL) {
        r->failed = true;
    } else if (size > 0) {
        url_secrets_hide(memcpy(copy, bytes, size), size);
        put(r, copy, size);
    }
    free(copy);
}

static void add_file(struct report *r, const char *folder, const char *name, const void *bytes, size_t size)
{
    char head[BLOCK] = {0};
    unsigned sum = 0;

    snprintf(head, 100, "cairn-report/%s%s", folder, name);
    /* mode, user, group, size, time, blanks in place of the checksum, and the kind */
    snprintf(head + 100, 100, "0000600 0000000 0000000 %011zo %011llo         0", size, (unsigned long long)time(NULL));
    memcpy(head + 257, "ustar\00000", 8);
    for (size_t i = 0; i < BLOCK; i++) {
        sum += (unsigned char)head[i];
    }
    snprintf(head + 148, 7, "%06o", sum & 0777777);
    put(r, head, BLOCK);
    put_without_secrets(r, bytes, size);
    put(r, zeros, (BLOCK - size % BLOCK) % BLOCK);
}

/* Takes over @document. */
static void add_json(struct report *r, const char *folder, const char *name, json_t *document)
{
    char *text = json_dumps(document, JSON_INDENT(2));

    r->failed |= text == NULL;
    add_file(r, folder, name, text, text != NULL ? strlen(text) : 0);
    free(text);
    json_decref(document);
}

/* ---- what is in it ----------------------------------------------------------------------------------------------- */

static void miss(struct report *r, const char *what, const struct cairn_error *error)
{
    fprintf(stderr, "cairn: the report lacks %s: %s\n", what, error->text);
    json_array_append_new(r->missing, json_sprintf("%s: %s", what, error->text));
}

static void add_jobs(struct report *r, const char *folder, const Cairn__Native__ReportResponse *response)
{
    json_t *jobs = json_array();

    for (size_t i = 0; i < response->n_jobs; i++) {
        json_array_append_new(jobs, message_json(response->jobs[i]));
    }
    add_json(r, folder, "jobs.json", jobs);
}

static json_t *add_node(struct report *r, const struct cairn_survey_node *n)
{
    json_t *state =
        json_pack("{s:I, s:b, s:b, s:I, s:I}", "node", (json_int_t)n->info.node, "alive", n->info.alive, "leaving",
                  n->leaving, "log_bytes", (json_int_t)n->log_bytes, "log_bytes_max", (json_int_t)n->log_bytes_max);
    struct cairn_node_report *report;
    struct cairn_error error;
    char folder[32];

    json_text_set(state, "address", n->info.address);
    json_text_set(state, "rack", n->info.rack);
    snprintf(folder, sizeof folder, "node-%u/", n->info.node);
    if (cairn_admin_node_report(r->cli->client, &n->info, n->info.alive ? r->cli->timeout_ms : DOWN_TIMEOUT_MS, &report,
                                &error) != 0) {
        miss(r, folder, &error);
        return state;
    }
    add_file(r, folder, "metrics.txt", report->metrics, report->metrics_size);
    add_file(r, folder, "cairnd.log", report->log, report->log_size);
    add_file(r, folder, "cairnd.conf", report->config, report->config_size);
    add_jobs(r, folder, admin_answer_of(report));
    cairn_node_report_free(report);
    return state;
}

static void add_configs(struct report *r)
{
    struct cairn_config_list *list;
    struct cairn_error error;
    json_t *out;

    if (cairn_admin_get_configs(r->cli->client, r->cli->timeout_ms, &list, &error) != 0) {
        miss(r, "configs.json", &error);
        return;
    }
    out = json_object();
    for (size_t i = 0; i < list->count; i++) {
        json_text_set(out, list->configs[i].name, list->configs[i].value);
    }
    cairn_config_list_free(list);
    add_json(r, "", "configs.json", out);
}

static void add_topics(struct report *r, const struct cairn_survey *s)
{
    struct cairn_error error = {.text = "the metadata group has no quorum"};
    json_t *out = json_object();

    for (const struct cairn_survey_partition *p = s->partitions; p < s->partitions + s->partition_count; p++) {
        struct cairn_topic_info *info;
        if (p->partition != 0 || strcmp(p->topic, "__consumer_offsets") == 0) {
            continue;
        }
        if (s->stale || cairn_admin_describe_topic(r->cli->client, p->topic, r->cli->timeout_ms, &info, &error) != 0) {
            miss(r, "configs of topics", &error);
            break;
        }
        json_object_set_new(out, p->topic, json_object());
        for (size_t i = 0; i < info->config_count; i++) {
            json_text_set(json_object_get(out, p->topic), info->configs[i].name, info->configs[i].value);
        }
        cairn_topic_info_free(info);
    }
    add_json(r, "", "topic-configs.json", out);
}

static void collect(struct report *r, const struct cairn_survey *s)
{
    json_t *nodes = json_array();
    char id[37];

    add_json(r, "", "findings.json", survey_findings_json(s));
    add_json(r, "", "partitions.json", survey_partitions_json(s));
    for (size_t i = 0; i < s->node_count; i++) {
        json_array_append_new(nodes, add_node(r, &s->nodes[i]));
    }
    add_configs(r);
    add_topics(r, s);
    id_text(s->cluster_id, id);
    add_json(r, "", "cluster.json",
             json_pack("{s:s, s:o, s:O}", "cluster_id", id, "nodes", nodes, "missing", r->missing));
    put(r, zeros, sizeof zeros);
}

static int run_report(struct cli *cli, const struct command *command, int argc, char **argv)
{
    char name[64];
    struct report_args a = {.file = name};
    struct report r = {.cli = cli};
    struct cairn_survey *s;
    time_t now = time(NULL);
    int rv = cli_begin(cli, command, argc, argv, &a, NULL, NULL);

    if (rv >= 0 || (rv = survey_ask(cli, CAIRN_SURVEY_FINDINGS | CAIRN_SURVEY_PARTITIONS, &s)) != EXIT_OK) {
        return rv;
    }
    strftime(name, sizeof name, "cairn-report-%Y%m%dT%H%M%SZ.tar.gz", gmtime(&now));
    r.missing = json_array();
    int fd = private_file_open(a.file, O_WRONLY | O_TRUNC);
    r.archive = fd >= 0 ? gzdopen(fd, "wb") : NULL;
    if (r.archive != NULL) {
        collect(&r, s);
    }
    if (r.archive == NULL || gzclose(r.archive) != Z_OK || r.failed) {
        fprintf(stderr, "cairn: %s cannot be written: %s\n", a.file, strerror(errno));
        rv = EXIT_FAILED;
    } else if (cli->json) {
        json_t *out = json_pack("{s:O}", "missing", r.missing);
        json_text_set(out, "file", a.file);
        json_print(out);
    } else {
        printf("Wrote %s.\n", a.file);
    }
    json_decref(r.missing);
    cairn_survey_free(s);
    return rv;
}

const struct command command_cluster_report = {
    .name = "cluster report",
    .summary = "Collect the state, metrics and logs of all nodes in a support bundle",
    .examples = "  cairn cluster report --output report.tar.gz\n  cairn cluster report\n",
    .notes = "The archive has no records, passwords or keys. It does have addresses, and the names of topics, groups "
             "and users. Nodes that do not answer are reported and skipped.",
    .args = report_table,
    .run = run_report,
};
