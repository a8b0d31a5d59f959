/* cairn mirror check */
#include <string.h>

#include "client/cli/cluster/survey.h"
#include "client/cli/commands/commands.h"
#include "client/cli/mirror/setup.h"
#include "client/src/admin/admin_answer.h"
#include "proto/native/merge.h"

#define COMPRESSION_FACTOR_MAX 10 /* few records shrink more than this */

struct free_space {
    int64_t bytes; /* -1: a node does not answer */
    bool compresses;
};

static const struct arg check_table[] = {
    FROM_ARG,    FILE_ARG,     TOPICS_ARG("the topics whose whole name matches (all)"),
    EXCLUDE_ARG, REGISTRY_ARG, REPLICATION_ARG,
    ACLS_ARG,    SYNC_ARGS,    {0},
};

static const char *plural(unsigned long long n)
{
    return n == 1 ? "" : "s";
}

static bool add_note(struct setup *s, enum cairn_severity severity, const char *code, const char *text)
{
    Cairn__Native__MirrorNote *note = message_add(s->seen, "notes");

    if (note == NULL) {
        return false;
    }
    note->severity = severity;
    note->partition = -1;
    note->code = strdup(code);
    note->text = strdup(text);
    return note->code != NULL && note->text != NULL;
}

static int64_t bytes_needed(const struct setup *s)
{
    return s->seen->bytes < 0 ? -1 : s->seen->bytes * s->seen->replication;
}

static int ask_free_space(struct cli *cli, struct free_space *space)
{
    struct cairn_survey *survey;
    int rv = survey_ask(cli, 0, &survey);

    if (rv != EXIT_OK) {
        return rv;
    }
    const Cairn__Native__SurveyResponse *answer = admin_answer_of(survey);
    *space = (struct free_space){.compresses = answer->log_compresses};
    for (size_t i = 0; i < answer->n_nodes && space->bytes >= 0; i++) {
        const Cairn__Native__SurveyNode *n = answer->nodes[i];
        int64_t live_bytes = n->log_bytes - n->log_dead_bytes;
        if (!n->answered) {
            space->bytes = -1;
        } else if (!n->leaving && n->log_bytes_max > live_bytes) {
            space->bytes += n->log_bytes_max - live_bytes;
        }
    }
    cairn_survey_free(survey);
    return EXIT_OK;
}

/* The source reports plain sizes, and how well its records compress shows only when they have arrived. */
static bool add_space_note(struct setup *s, struct free_space space)
{
    char text[ERRMSG_SIZE];

    if (space.bytes < 0 || bytes_needed(s) <= space.bytes) {
        return true;
    }
    if (!space.compresses || bytes_needed(s) / COMPRESSION_FACTOR_MAX >= space.bytes) {
        return add_note(s, CAIRN_SEVERITY_ERROR, "not_enough_space",
                        "The topics do not fit into this cluster: add disk space or nodes, or mirror fewer topics");
    }
    (void)snprintf(text, sizeof text,
                   "The topics fit only if this cluster compresses them to %d %% of their size: mirror one first, and "
                   "compare SIZE and STORED in \"cairn topic describe\"",
                   (int)(100 * (double)space.bytes / (double)bytes_needed(s)));
    return add_note(s, CAIRN_SEVERITY_WARNING, "needs_compression", text);
}

static bool add_own_notes(struct setup *s, struct free_space space)
{
    bool planned = mirror_action_of(s->request) == MIRROR_CREATE;
    bool ok = add_note(s, CAIRN_SEVERITY_NOTE, "users_not_copied",
                       "Users and passwords are not copied: create them here before clients move") &&
              add_note(s, CAIRN_SEVERITY_NOTE, "transactions_not_copied",
                       "Transactional ids are not copied: restart transactional producers when they move");

    if (ok && planned && !s->seen->source_is_cairn && !s->args.acls && !s->args.sync_acls) {
        ok = add_note(s, CAIRN_SEVERITY_NOTE, "acls_not_copied", "ACLs are copied only with --acls or --sync-acls");
    }
    if (ok && planned && !s->args.sync_quotas) {
        ok = add_note(s, CAIRN_SEVERITY_NOTE, "quotas_not_copied", "Quotas are copied only with --sync-quotas");
    }
    if (ok && planned && s->schemas == NULL && s->seen->registry[0] == '\0') {
        ok = add_note(s, CAIRN_SEVERITY_NOTE, "schemas_not_copied", "Schemas are copied only with --registry URL");
    }
    return ok && add_space_note(s, space);
}

static const char *known_bytes(int64_t n, char out[HUMAN_SIZE])
{
    return n < 0 ? "an unknown size" : human_bytes((double)n, out);
}

static int print_check(const struct setup *s, int64_t free_bytes)
{
    const Cairn__Native__CheckMirrorResponse *seen = s->seen;
    char sizes[3][HUMAN_SIZE];
    const MirrorReadiness *report = s->status != NULL ? s->status->mirrors[0]->readiness : NULL;
    bool blocked = report != NULL && mirror_readiness_of(report->state) == READINESS_BLOCKED;
    int rv = setup_has_errors(seen) || blocked ? EXIT_FAILED : EXIT_OK;

    if (s->cli->json) {
        json_t *document = message_json(seen);

        json_object_set_new(document, "readiness", readiness_json(report));
        json_object_set_new(document, "disk_bytes_needed", setup_known_json(bytes_needed(s)));
        json_object_set_new(document, "disk_bytes_free", setup_known_json(free_bytes));
        json_object_set_new(document, "schemas", setup_known_json(s->schemas != NULL ? (int64_t)s->n_schemas : -1));
        json_print(document);
        return rv;
    }
    printf("Source:   cluster %s with %u broker%s and %lld group%s\n", escaped(seen->source_cluster), seen->brokers,
           plural(seen->brokers), (long long)seen->groups, plural((unsigned long long)seen->groups));
    printf("To copy:  %zu topic%s with %llu partition%s and %s\n", seen->n_topics, plural(seen->n_topics),
           setup_partition_count(seen), plural(setup_partition_count(seen)), known_bytes(seen->bytes, sizes[0]));
    if (s->schemas != NULL) {
        printf("Schemas:  %zu\n", s->n_schemas);
    }
    printf("Disk:     %s needed for %u replica%s, before compression; %s free\n\n",
           known_bytes(bytes_needed(s), sizes[1]), seen->replication, plural(seen->replication),
           known_bytes(free_bytes, sizes[2]));
    mirrors_print_notes(s->cli, stdout, seen->notes, seen->n_notes, CAIRN_SEVERITY_NOTE);
    readiness_print(s->cli, stdout, report);
    return rv;
}

static int check(struct setup *s, const char *name)
{
    uint64_t begin_ns = clock_ns();
    struct free_space space = {.bytes = -1};
    int rv = cli_open(s->cli);

    if (rv == EXIT_OK) {
        rv = setup_prepare(s, name != NULL ? name : "", name == NULL);
    }
    if (rv == EXIT_OK) {
        rv = setup_look_at_source(s);
    }
    if (rv == EXIT_OK) {
        rv = setup_download_schemas(s);
    }
    if (rv == EXIT_OK) {
        rv = ask_free_space(s->cli, &space);
    }
    if (rv == EXIT_OK && name != NULL) {
        rv = readiness_await(s->cli, name, begin_ns, &s->status);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    return add_own_notes(s, space) ? print_check(s, space.bytes) : EXIT_FAILED;
}

static int run_check(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct setup s = {.cli = cli, .args.rate = RATE_NOT_GIVEN};
    int operands;
    int rv = cli_parse(cli, command, argc, argv, &s.args, &operands);

    if (rv >= 0) {
        return rv;
    }
    if (operands < argc - 1) {
        return cli_usage(command, "one mirror at a time");
    }
    rv = check(&s, operands < argc ? argv[operands] : NULL);
    setup_close(&s);
    return rv;
}

const struct command command_mirror_check = {
    .name = "mirror check",
    .summary = "List what a mirror of a Kafka or Cairn cluster would not carry over, and the disk space it needs",
    .operands = "[NAME]",
    .examples = "  cairn mirror check --from kafka1:9092\n"
                "  cairn mirror check --source-config client.properties --topics 'orders.*'\n"
                "  cairn mirror check old\n",
    .notes = "A node of this cluster connects to the source, and nothing is changed on either side. With NAME, the "
             "settings of that mirror are checked, and a new readiness report says what would stop its promotion. The "
             "command exits with 1 if it finds an error.",
    .args = check_table,
    .run = run_check,
};
