/* log.dirs: which directories a node accepts, and that a refusal changes nothing. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/cluster/cluster.h"
#include "node/cluster/log_dirs.h"
#include "node/cluster/log_limits.h"
#include "raft/env/env_uuid.h"
#include "tests/sim/world/world.h"

#define DIRS(...) ((const char *const[]){__VA_ARGS__, NULL})

struct fixture {
    struct sim_world *world;
    struct sim_node *machine;
    struct cluster_log_dir dirs[SHARDS_MAX];
    struct identity_params params;
    uint32_t shards;     /* 0: one for each directory */
    uint64_t dies_at_op; /* the power fails at this operation of a start; 0: never */
    bool stops_before_recording;
    struct identity id;
    int error;
    char errmsg[ERRMSG_SIZE];
    const char *from; /* for rename_path() */
    const char *to;
};

static struct fixture *fixture_new(uint64_t seed)
{
    struct fixture *f = calloc(1, sizeof *f);

    assert_non_null(f);
    f->world = sim_world_new(seed, NULL);
    f->machine = sim_node_new(f->world, "n1");
    for (const char *const *dir = DIRS("/var", "/a/lost+found", "/b", "/c", "/empty"); *dir != NULL; dir++) {
        sim_node_make_dirs(f->machine, *dir);
    }
    f->params = (struct identity_params){.dir = "/var/cairn", .log_dirs = f->dirs, .node = 7};
    return f;
}

static void fixture_free(struct fixture *f)
{
    sim_world_free(f->world);
    free(f);
}

static int setup(void **state)
{
    *state = fixture_new(1);
    return 0;
}

static int teardown(void **state)
{
    fixture_free(*state);
    return 0;
}

/* One run of a program, which ends with a power cut. */
static void run(struct fixture *f, void (*program)(struct env *env, void *data))
{
    sim_node_start(f->machine, &(struct sim_program){.start = program, .data = f});
    sim_world_run_for(f->world, SIM_S);
    if (sim_node_running(f->machine)) {
        sim_node_kill(f->machine, SIM_END_POWER);
    }
}

static void open_node(struct env *env, void *data)
{
    struct fixture *f = data;
    struct uuid logs[SHARDS_MAX];

    f->params.env = env;
    if (f->dies_at_op != 0) {
        sim_node_kill_at_op(f->machine, f->dies_at_op, SIM_END_POWER);
    }
    int rv = identity_open(&f->id, &f->params, f->errmsg);
    for (uint32_t i = 0; rv == 0 && i < f->id.shards; i++) {
        char path[LOG_DIRS_PATH_SIZE];

        if (!f->id.has_log_dirs) { /* as opening the log does */
            sim_node_make_dirs(f->machine, log_dirs_path(&f->id, i, path));
        }
        logs[i] = i < f->id.n_wals ? f->id.wal_uuids[i] : env_random_uuid(env);
    }
    if (rv == 0 && !f->stops_before_recording) {
        rv = identity_check_wals(&f->id, logs, f->id.shards, f->errmsg);
    }
    f->error = rv;
}

/* @dirs NULL: without log.dirs. */
static void list_dirs(struct fixture *f, const char *const *dirs)
{
    uint32_t n = 0;

    for (; dirs != NULL && dirs[n] != NULL; n++) {
        snprintf(f->dirs[n].path, sizeof f->dirs[n].path, "%s", dirs[n]);
    }
    f->params.n_log_dirs = n;
    f->params.shards = f->shards != 0 ? f->shards : n + (n == 0);
}

/* Returns -1 if the power failed. */
static int start(struct fixture *f, const char *const *dirs)
{
    list_dirs(f, dirs);
    f->error = -1;
    run(f, open_node);
    return f->error;
}

static void assert_refused(struct fixture *f, const char *const *dirs, const char *text)
{
    uint64_t used = sim_node_disk_used(f->machine);

    assert_int_equal(start(f, dirs), ERR_CONFIG);
    if (strstr(f->errmsg, text) == NULL) {
        fail_msg("not in the error: %s\nthe error: %s", text, f->errmsg);
    }
    assert_int_equal(sim_node_disk_used(f->machine), used);
}

static void assert_logs_in(const struct fixture *f, const char *const *dirs)
{
    uint32_t i = 0;

    for (; dirs[i] != NULL; i++) {
        assert_string_equal(identity_log_dir(&f->id, i), dirs[i]);
    }
    assert_int_equal(f->id.shards, i);
}

static void rename_path(struct env *env, void *data)
{
    const struct fixture *f = data;

    assert_int_equal(env_path_rename(env, f->from, f->to), 0);
    assert_int_equal(env_dir_sync(env, "/"), 0);
}

static void mount_elsewhere(struct fixture *f, const char *from, const char *to)
{
    f->from = from;
    f->to = to;
    run(f, rename_path);
}

static void logs_are_found_in_any_order_and_place(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(start(f, DIRS("/a", "/b", "/c")), 0);
    assert_logs_in(f, DIRS("/a", "/b", "/c"));
    assert_int_equal(start(f, DIRS("/c", "/a", "/b")), 0);
    assert_logs_in(f, DIRS("/a", "/b", "/c"));
    mount_elsewhere(f, "/b", "/d");
    assert_int_equal(start(f, DIRS("/d", "/c", "/a")), 0);
    assert_logs_in(f, DIRS("/a", "/d", "/c"));
    assert_refused(f, DIRS("/a", "/c"), "it was in /d.");
}

static void a_missing_disk_is_refused_and_counts_no_start(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(start(f, DIRS("/a", "/b", "/c")), 0);
    assert_refused(f, DIRS("/a", "/gone", "/c"), "/gone does not exist; mount its disk");
    assert_refused(f, DIRS("/a", "/empty", "/c"), "shard 1 is missing; it was in /b.");
    assert_refused(f, DIRS("/a", "/b"), "it was in /c. Mount that disk and list its directory in log.dirs");
    assert_refused(f, DIRS("/empty"), "shard 0 is missing; it was in /a.");
    assert_refused(f, NULL, "shard 0 is missing; it was in /a.");
    f->shards = 3;
    assert_refused(f, DIRS("/a", "/b", "/c", "/empty"), "/empty would stay unused");
    assert_int_equal(start(f, DIRS("/a", "/b", "/c")), 0);
    assert_int_equal(f->id.boot, 2);
}

static void a_missing_identity_does_not_make_a_new_node(void **state)
{
    struct fixture *f = *state;

    f->params.dir = "/a";
    assert_int_equal(start(f, DIRS("/a", "/b")), 0);
    f->params.dir = "/empty";
    assert_refused(f, DIRS("/empty", "/b"), "/b holds a log, but /empty has no identity file");
    f->params.dir = "/b";
    assert_int_equal(start(f, NULL), ERR_CONFIG);
    assert_non_null(strstr(f->errmsg, "list all of that node's directories"));
    f->params.dir = "/a";
    assert_int_equal(start(f, DIRS("/a", "/b")), 0);
    assert_int_equal(f->id.boot, 2);
}

static void the_disk_of_another_node_is_refused(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(start(f, DIRS("/a", "/b")), 0);
    f->params.dir = "/var/other";
    assert_refused(f, DIRS("/c", "/b"), "/b holds a log, but /var/other has no identity file");
    assert_int_equal(start(f, DIRS("/c", "/empty")), 0); /* with the same node id, as in another cluster */
    f->params.dir = "/var/cairn";
    assert_refused(f, DIRS("/a", "/empty"), "/empty holds the log of another node");
}

static void two_copies_of_a_log_are_refused(void **state)
{
    struct fixture *f = *state;
    char name[LOG_DIRS_NAME_SIZE];
    char path[LOG_DIRS_PATH_SIZE];

    assert_int_equal(start(f, DIRS("/a", "/b")), 0);
    snprintf(path, sizeof path, "/a/%s", log_dirs_name(&f->id, 1, name));
    sim_node_make_dirs(f->machine, path);
    assert_refused(f, DIRS("/a", "/b"), "both /a and /b hold shard-1.");
}

static void a_node_without_log_dirs_keeps_its_layout(void **state)
{
    struct fixture *f = *state;
    char path[LOG_DIRS_PATH_SIZE];

    assert_int_equal(start(f, NULL), 0);
    assert_string_equal(log_dirs_path(&f->id, 0, path), "/var/cairn/shard-0");
    assert_int_equal(log_dirs_disk(&f->id, 0), 0);
    assert_refused(f, DIRS("/a", "/b"), "shard 0 is missing; it was in /var/cairn");
    assert_int_equal(start(f, NULL), 0);
}

static void shards_share_directories(void **state)
{
    struct fixture *f = *state;

    f->shards = 3;
    assert_int_equal(start(f, DIRS("/a", "/b")), 0);
    assert_logs_in(f, DIRS("/a", "/b", "/a"));
    assert_int_equal(log_dirs_disk(&f->id, 0), 1);
    assert_int_equal(log_dirs_disk(&f->id, 1), 2);
    assert_int_equal(log_dirs_disk(&f->id, 2), 1);
    f->shards = 0;
    assert_refused(f, DIRS("/a", "/b"), "shards: 2 given, but /var/cairn has 3, and a node cannot lose shards");
}

/* Shards 0 and 3 are in the first directory. */
static void no_directory_gets_more_than_fits_while_another_has_room(void **state)
{
    static const struct {
        bool is_auto;
        uint64_t file_systems[3];
        uint64_t sizes_mib[3];
        uint64_t usable_mib[3];
    } rows[] = {
        {false, {1, 2, 3}, {900, 900, 900}, {600, 300, 300}}, {false, {1, 2, 3}, {500, 900, 900}, {500, 350, 350}},
        {false, {1, 2, 3}, {500, 320, 900}, {500, 320, 380}}, {false, {1, 2, 3}, {100, 100, 100}, {100, 100, 100}},
        {false, {1, 1, 3}, {900, 900, 900}, {600, 300, 300}}, {false, {1, 1, 3}, {600, 600, 900}, {400, 200, 600}},
        {false, {1, 2, 0}, {500, 900, 0}, {500, 350, 350}},   {true, {1, 2, 3}, {500, 900, 100}, {475, 855, 95}},
        {true, {1, 1, 3}, {900, 900, 100}, {427, 427, 95}},
    };

    for (size_t row = 0; row < sizeof rows / sizeof rows[0]; row++) {
        struct log_limits l = {.max_bytes = 1200 << 20, .is_auto = rows[row].is_auto, .n = 4};

        for (uint32_t i = 0; i < l.n; i++) {
            l.logs[i].disk = (i % 3) + 1;
            l.logs[i].fs = (struct env_file_system){rows[row].file_systems[i % 3], rows[row].sizes_mib[i % 3] << 20};
        }
        for (uint32_t i = 0; i < 3; i++) {
            assert_int_equal(log_limits_usable_bytes(&l, i) * (i == 0 ? 2 : 1), rows[row].usable_mib[i] << 20);
        }
    }
}

static uint8_t identity_version(const struct fixture *f)
{
    uint8_t version = 0;

    assert_int_equal(sim_node_file_peek(f->machine, "/var/cairn/identity", 4, &version, 1), 1);
    return version;
}

static void the_identity_has_the_version_that_allows_growth(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(start(f, NULL), 0);
    assert_int_equal(identity_version(f), 3);
}

static void new_shards_go_to_new_directories_first(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(start(f, DIRS("/a")), 0);
    assert_int_equal(start(f, DIRS("/b", "/a")), 0);
    assert_logs_in(f, DIRS("/a", "/b"));
    f->shards = 4;
    assert_int_equal(start(f, DIRS("/a", "/b")), 0);
    assert_refused(f, DIRS("/a", "/b", "/c"),
                   "/c would stay unused, because each new directory needs a new shard; set shards to 5");
    f->shards = 6;
    assert_refused(f, DIRS("/a", "/empty", "/c"), "shard 1 is missing; it was in /b.");
    assert_int_equal(start(f, DIRS("/a", "/b", "/c")), 0);
    assert_logs_in(f, DIRS("/a", "/b", "/a", "/b", "/c", "/c"));
    assert_refused(f, DIRS("/a", "/b", "/empty"), "shard 4 is missing; it was in /c.");
    f->shards = 5;
    assert_refused(f, DIRS("/a", "/b", "/c"), "cannot lose shards");
}

static void a_node_without_log_dirs_gets_a_disk_and_keeps_its_names(void **state)
{
    struct fixture *f = *state;
    char path[LOG_DIRS_PATH_SIZE];

    f->params.dir = "/c";
    assert_int_equal(start(f, NULL), 0); /* another node */
    f->params.dir = "/var/cairn";
    assert_int_equal(start(f, NULL), 0);
    assert_refused(f, DIRS("/a", "/b"), "shard 0 is missing; it was in /var/cairn. Mount that disk and list its");
    assert_refused(f, DIRS("/c", "/b"), "/c holds the log of another node (shard-0)");
    assert_int_equal(start(f, DIRS("/b", "/var/cairn")), 0);
    assert_string_equal(log_dirs_path(&f->id, 0, path), "/var/cairn/shard-0");
    assert_non_null(strstr(log_dirs_path(&f->id, 1, path), "/b/shard-1."));
    assert_refused(f, NULL, "shard 1 is missing; it was in /b.");
    mount_elsewhere(f, "/b", "/d");
    assert_int_equal(start(f, DIRS("/var/cairn", "/d")), 0);
    assert_logs_in(f, DIRS("/var/cairn", "/d"));
}

static void count_shards(struct env *env, void *data)
{
    struct fixture *f = data;

    f->id.env = env;
    assert_int_equal(identity_read(&f->id, IDENTITY_FILE), 0);
    f->error = (int)log_dirs_shards_needed(&f->id, &f->params);
}

static int shards_needed(struct fixture *f, const char *const *dirs)
{
    list_dirs(f, dirs);
    run(f, count_shards);
    return f->error;
}

static void without_a_number_only_new_directories_add_shards(void **state)
{
    struct fixture *f = *state;

    f->shards = 3;
    assert_int_equal(start(f, DIRS("/a", "/b")), 0);
    assert_int_equal(shards_needed(f, DIRS("/b", "/a")), 3);
    assert_int_equal(shards_needed(f, DIRS("/a", "/b", "/c", "/empty")), 5);
    assert_int_equal(shards_needed(f, DIRS("/a", "/empty")), 3);
    assert_int_equal(shards_needed(f, DIRS("/a", "/b", "/gone")), 3);
}

static void a_start_that_fails_to_add_a_log_can_be_repeated_or_undone(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(start(f, DIRS("/a")), 0);
    f->stops_before_recording = true;
    f->shards = 3;
    assert_int_equal(start(f, DIRS("/a", "/b", "/c")), 0);
    f->stops_before_recording = false;
    assert_int_equal(shards_needed(f, DIRS("/a", "/b", "/c")), 3);
    assert_int_equal(shards_needed(f, DIRS("/a", "/c")), 3);
    assert_int_equal(shards_needed(f, DIRS("/a")), 1);
    f->shards = 2;
    assert_refused(f, DIRS("/a", "/c"), "shards: 2 is too few, because /c holds shard-2.");
    f->shards = 1;
    assert_int_equal(start(f, DIRS("/a")), 0);
    assert_logs_in(f, DIRS("/a"));
}

static void a_start_that_adds_disks_may_die_anywhere(void **state)
{
    bool died = true;

    for (uint64_t op = 1; died; op++) {
        for (uint64_t seed = 0; seed < 4; seed++) {
            struct fixture *f = fixture_new(op * 4 + seed);
            assert_int_equal(start(f, NULL), 0);
            struct uuid first = f->id.wal_uuids[0];
            f->dies_at_op = op;
            died = start(f, DIRS("/var/cairn", "/b", "/c")) == -1;
            f->dies_at_op = 0;
            assert_int_equal(shards_needed(f, DIRS("/c", "/b", "/var/cairn")), 3);
            assert_int_equal(start(f, DIRS("/c", "/b", "/var/cairn")), 0);
            assert_true(uuid_equal(&f->id.wal_uuids[0], &first));
            assert_refused(f, DIRS("/var/cairn", "/b", "/empty"), "it was in /c.");
            fixture_free(f);
        }
        assert_true(op < 1000);
    }
}

static void the_first_start_may_die_anywhere(void **state)
{
    bool died = true;

    for (uint64_t op = 1; died; op++) {
        for (uint64_t seed = 0; seed < 4; seed++) {
            struct fixture *f = fixture_new(op * 4 + seed);
            f->dies_at_op = op;
            died = start(f, DIRS("/a", "/b", "/c")) == -1;
            f->dies_at_op = 0;
            assert_int_equal(start(f, DIRS("/c", "/b", "/a")), 0);
            assert_int_equal(start(f, DIRS("/a", "/b", "/c")), 0);
            assert_refused(f, DIRS("/a", "/b"), "it was in /c.");
            fixture_free(f);
        }
        assert_true(op < 1000);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(logs_are_found_in_any_order_and_place),
        TEST(a_missing_disk_is_refused_and_counts_no_start),
        TEST(a_missing_identity_does_not_make_a_new_node),
        TEST(the_disk_of_another_node_is_refused),
        TEST(two_copies_of_a_log_are_refused),
        TEST(a_node_without_log_dirs_keeps_its_layout),
        TEST(shards_share_directories),
        TEST(no_directory_gets_more_than_fits_while_another_has_room),
        TEST(the_identity_has_the_version_that_allows_growth),
        TEST(new_shards_go_to_new_directories_first),
        TEST(a_node_without_log_dirs_gets_a_disk_and_keeps_its_names),
        TEST(without_a_number_only_new_directories_add_shards),
        TEST(a_start_that_fails_to_add_a_log_can_be_repeated_or_undone),
        cmocka_unit_test(the_first_start_may_die_anywhere),
        cmocka_unit_test(a_start_that_adds_disks_may_die_anywhere),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
