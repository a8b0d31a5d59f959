/* cairn mirror replay: writes the saved records that the promoted cluster still lacks. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/mirror/replay.h"
#include "client/cli/output/json.h"

#define NUMBER_SIZE 24

static const struct arg replay_table[] = {
    {"dry-run", 0, ARG_FLAG, offsetof(struct replay, dry_run), NULL, "only compare, and show the counts"},
    {"include", 0, ARG_LIST, offsetof(struct replay, included), "TOPIC",
     "also write its held records, unless their schema is missing or their key may be erased; may be repeated"},
    {"include-erased", 0, ARG_LIST, offsetof(struct replay, included_erased), "TOPIC",
     "write this topic's records even if their keys were erased; may be repeated", ARG_DANGEROUS},
    {"exclude", 0, ARG_LIST, offsetof(struct replay, excluded), "TOPIC", "write none of its records; may be repeated"},
    {0},
};

/* Two replays at a time would both find a record missing. The lock lasts until the process ends. */
static int lock_file(const char *path)
{
    struct stat st;
    bool is_stdin = strcmp(path, "-") == 0;

    if ((is_stdin ? fstat(STDIN_FILENO, &st) : stat(path, &st)) != 0 || !S_ISREG(st.st_mode)) {
        return EXIT_OK;
    }
    int fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        (void)fprintf(stderr, "cairn: another replay of this file is running\n");
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

static int print_result(const struct replay *r)
{
    static const char *const names[REPLAY_VERDICTS] = {"written",   "present",     "outdated",        "moved",
                                                       "excluded",  "held_schema", "held_uncompared", "held_derived",
                                                       "held_size", "held_erased"};
    const char *const titles[] = {
        "TOPIC", r->dry_run ? "TO WRITE" : "WRITTEN", "PRESENT", "OUTDATED", "MOVED", "EXCLUDED", "HELD"};
    struct table *table = table_new(titles, "lrrrrrr");
    json_t *topics = replay_report(r);
    json_t *rows = json_array();
    json_int_t n_held = 0;
    const char *topic;
    json_t *counts;

    json_object_foreach (topics, topic, counts) {
        json_t *row = json_pack("{s:s}", "topic", topic);
        char cells[REPLAY_HELD_SCHEMA + 1][NUMBER_SIZE];
        long long held = 0;

        for (size_t i = 0; i < REPLAY_VERDICTS; i++) {
            long long n = json_integer_value(json_array_get(counts, i));
            bool is_held = i >= REPLAY_HELD_SCHEMA;

            held += is_held ? n : 0;
            (void)snprintf(cells[is_held ? REPLAY_HELD_SCHEMA : i], NUMBER_SIZE, "%lld", is_held ? held : n);
            (void)json_object_set_new(row, names[i], json_integer(n));
        }
        n_held += held;
        table_add(table, topic, cells[0], cells[1], cells[2], cells[3], cells[4], cells[5]);
        (void)json_array_append_new(rows, row);
    }
    if (r->cli->json) {
        json_print(json_pack("{s:b, s:I, s:O}", "dry_run", r->dry_run, "held", n_held, "topics", rows));
    } else {
        table_print(table, r->cli);
    }
    if (n_held > 0) {
        (void)fflush(stdout);
        (void)fprintf(stderr, "cairn: records are held: %s\n",
                      replay_has(r, REPLAY_HELD_SIZE) || replay_has(r, REPLAY_HELD_ERASED)
                          ? "see above; --include does not write those that are too large or may be erased"
                          : "decide for each topic with --include or --exclude");
    }
    table_free(table);
    json_decref(rows);
    json_decref(topics);
    return n_held > 0 ? EXIT_FAILED : EXIT_OK;
}

static int run_replay(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct replay r = {.cli = cli, .holds = true};
    int operands;
    int rv = cli_parse(cli, command, argc, argv, &r, &operands);

    if (rv >= 0) {
        return rv;
    }
    if (argc - operands > 1) {
        return cli_usage(command, "one file at a time");
    }
    for (size_t i = 0; i < r.included.count; i++) {
        for (size_t k = 0; k < r.excluded.count; k++) {
            if (strcmp(r.included.items[i], r.excluded.items[k]) == 0) {
                return cli_usage(command, "--include and --exclude both name topic \"%s\"", r.included.items[i]);
            }
        }
    }
    rv = lock_file(operands < argc ? argv[operands] : "-");
    rv = rv == EXIT_OK ? produce_replay(command, &r, argc - operands, argv + operands) : rv;
    rv = rv == EXIT_OK ? print_result(&r) : rv;
    replay_close(&r);
    return rv;
}

const struct command command_mirror_replay = {
    .name = "mirror replay",
    .summary = "Write the records that a reversal saved, unless this cluster has them or newer ones",
    .operands = "[FILE]",
    .examples = "  cairn mirror replay < not-copied.jsonl\n"
                "  cairn mirror replay not-copied.jsonl --dry-run\n"
                "  cairn mirror replay not-copied.jsonl --include outbox --exclude ledger\n",
    .notes = "Run it on the promoted cluster, with a file of \"cairn mirror reverse\" or \"cairn mirror export "
             "--source\". It can be repeated, also after an interruption, but two replays must not run at a time. It "
             "holds the records that may be duplicates, such as the output of transactions, and those that lack their "
             "schema, are too large, or have a key that may be erased. Then it writes the others, and exits with 1. "
             "It keeps the whole file in memory.",
    .args = replay_table,
    .run = run_replay,
};
