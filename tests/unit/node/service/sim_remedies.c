/* An operator follows what "cairn cluster check" prints about disks, space and moves: sim_remedies [SEED [SCENE]].
 *
 * A scene causes findings, and every node must give the same remedies for them. Each alternative of each remedy is then
 * carried out in a fork of the world, with the real command. The finding must end. After that, the operator follows
 * whatever else is printed, until the cluster is healthy and takes writes. Text that it does not know is a failure. */
#include <cairn/operate.h>
#include <glob.h>
#include <regex.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/cluster/cluster_internal.h"
#include "node/cluster/log_dirs.h"
#include "node/daemon/disk_check.h"
#include "proto/base/crc32c.h"
#include "proto/base/text.h"
#include "raft/wal/wal_internal.h"
#include "tests/sim/oracle/oracle.h"
#include "tests/sim/world/impl.h"
#include "tests/unit/node/fixture/cairn_command.h"
#include "tests/unit/node/fixture/door.h"

/* The findings about disks, space and moves. Each needs a scene, but log_dir_on_system_disk looks at real mounts. */
#define KINDS                                                                                                          \
    "^(disk_|log_f|mov|replicas_|at_risk|under_repl|leaderless|majority_lost|uneven)|awaits_disk|emptied|^copy_"
#define OTHER_DISK "another disk has room: "
#define LOG_SIZE "The log holds ([0-9]+) MiB"
#define MIB (UINT64_C(1) << 20)
#define FILE_BYTES (MIB / 4)
#define ROOMY_BYTES (400 * MIB)
#define RECORD_BYTES 20000
#define PARTITIONS 4
#define PATIENCE_S 90
#define REMEDIES_MAX 8 /* until the cluster is healthy */
#define TEXT_SIZE 2048
#define DEMAND(condition, ...) ((condition) ? (void)0 : oracle_violation(door.sim->oracle, __VA_ARGS__))

/* Nodes 1 to 3 run, and have the topic "t". Disk faults strike node 2, whose replicas are in /a and not in /b. */
static const struct scene {
    const char *name;
    const char *findings; /* it must cause these */
    const char *script;   /* for perform() */
    const char *edit[2];  /* of the remedies: removes an alternative whose condition does not hold, for example */
} scenes[] = {
    {"log_fills", "log_filling", "limit 24; fill until log_filling", {0}},
    {"log_is_full", "log_full at_risk", "limit 24; fill until log_full; write 2", {0}},
    {"all_logs_are_full", "log_full", "move t/0 to /b; move t/1 to /b; limit 24; fill until log_full; write 2", {0}},
    {"auto_limit", "log_full", "leave 16 in /a; limit 0; fill until log_full", {0}},
    {"disk_is_full", "log_full disk_full", "leave 12 in /a; fill until log_full", {0}},
    {"others_fill_disk", "disk_filling", "write 8; leave 3 in /a", {0}},
    {"target_is_down", "move_stalled", "leave node 2; stop node 2; move to 1,2,3", {0}},
    {"target_is_full", "move_stalled", "leave node 2; write 2; fill /a; fill /b; move to 1,2,3", {"; only if.*", ""}},
    {"copy_does_not_fit",
     "move_stalled",
     "leave node 2; load 40; wait 16; load 0; limit 24; move to 1,2,3",
     {"free space on node 2", "limit 400"}},
    {"target_fills", "move_stalled", "write 40; begin a copy; fill /b; speed up", {"; only if.*", ""}},
    {"target_dies", "move_stalled", "start node 4; write 20; begin a copy; stop node 2; speed up", {0}},
    {"disk_move_waits", "move_stalled", "cairn node drain 3; move t/0 to /b", {0}},
    {"throttle_is_low", "move_stalled", "start node 4; slow copies; load 80; wait 2; move to 1,2,4", {0}},
    {"healing_is_throttled", "copy_throttled", "write 20; slow copies; start node 4; heal soon; stop node 2", {0}},
    {"catching_up_is_throttled", "copy_throttled", "slow leaders; stop node 2; write 20; start node 2", {0}},
    {"moves_are_paused", "moves_paused", "start node 4; cairn rebalance pause; move to 1,2,4", {0}},
    {"replica_moves", "moving at_risk", "write 20; begin a copy", {0}},
    {"node_is_new", "uneven", "start node 4", {0}},
    {"five_replicas", "under_replicated", "start node 4; start node 5; move to 1,2,3,4,5 --wait; stop node 2", {0}},
    {"node_is_dead", "node_not_emptied", "heal soon; stop node 2", {0}},
    {"node_awaits_disk", "node_awaits_disk", "stop node 2; cairn node replace 2", {0}},
    {"one_replica_is_left", "replicas_missing", "cairn partition move t/1 --to 1 --wait", {0}},
    {"all_disks_fail", "majority_lost", "move to 1,2 --wait; cairn node replace --help", {0}},
    {"one_disk_fails", "leaderless", "move t/0 to /b --wait; move to 2,3 --wait; lose /b", {0}},
    {"only_copy_is_lost", "leaderless", "move t/0 to /b --wait; move to 2 --wait; lose /b", {"--all", "t/0 --empty"}},
    {"move_loses_majority", "leaderless move_stalled", "move t/0 to /b --wait; copy on node 3; lose /b; speed up", {0}},
    {"disk_is_slow", "disk_slow", "load 1; sync 400", {0}},
    {"disk_hangs", "disk_hangs", "load 1; sync 60000", {0}},
    {"bit_flips", "disk_damages_data", "write 4; corrupt 1", {0}},
    {"log_is_destroyed", "replicas_damaged", "move to 1,2 --wait; write 4; corrupt 4096", {"^start any[^:]*: ", ""}},
};

/* In this order, each pattern is replaced, until only steps of perform_step() are left. */
static const char *const phrases[][2] = {
    /* The scenes' abbreviations. */
    {"copy on node 3", "node 3 to /a --wait; write 20; slow copies; node 3 to /b; wait 3"},
    {"fill until ([a-z_]+)", "load 5; await $; load 0"},
    {"write ([0-9]+)", "load 5; wait $; load 0"},
    {"fill (/.)", "leave 0 in $; wait 3"},
    {"leave node 2", "start node 4; move to 1,3,4 --wait"},
    {"node 3 to ", "cairn partition move t/0 --node 3 --dir "},
    {"begin a copy", "slow copies; move t/0 to /b; wait 3"},
    {"move (t/.) to /b", "cairn partition move $ --node 2 --dir /b"},
    {"move to ", "cairn partition move t/0 --to "},
    {"heal soon", "cairn config alter heal.after.ms=1000"},
    {"slow leaders", "slow copies; cairn config alter node.1.leader.replication.throttled.rate=20000"},
    {"slow copies", "cairn config alter copy.max.bytes.per.second=50000 copy.unthrottled.bytes=1024"},
    {"lose /b", "lose /b; cairn node replace 2; start it"},
    /* What the operator understands. */
    {"TOPIC", "t"},
    {"BYTES", "500000"},
    {OTHER_DISK "(.*)", "$ --wait"},
    {"--dry-run", "--accept-data-loss"}, /* as the dry run of a recovery says */
    {"for a new one|never delete files in log.dirs|The log holds [0-9]+ MiB|and unless the topic is tiered", ""},
    {"meanwhile|to list the partitions|stop no node until the copy has ended|after it has recovered", ""},
    {"(, and|otherwise) wait( for the new replicas)?|node 2 is running|read the end of its log, and", ""},
    {"speed up|and raise the throttle if it is slow", "cairn rebalance resume --throttle 1M"},
    {"cairn node replace --help", "stop node 2; lose all; cairn node replace 2; start it"},
    {"add a node", "start node 5"},
    {"lift the throttle", ""},
    {"bring back the missing nodes", "start it"},
    {"start (it(, with its certificate if the nodes use TLS)?|(the|any) nodes that are down)", "start node 2"},
    {"stop that node with kill -9", "kill node 2; sync 1"},
    {"raise log.max.bytes and restart the node", "limit 400"},
    {"free space on node 2", "enlarge it; cairn topic alter t --config retention.bytes=500000"},
    {"(free up or )?enlarge (the file system of that directory|its file system, which needs no restart)", "enlarge it"},
    {"remove other programs' files from that file system|enlarge that disk of node 2|free space on it", "enlarge it"},
    {"enlarge it", "leave 300 in /a; leave 300 in /b"},
    {"check its network, and its disk for a limit of MB/s or IOPS|get a faster volume", "sync 1"},
    {"check the disk( and what else uses it| that hangs on node 2)?", "sync 1"},
    {"[,:.] ((and )?then:? )?", ";"},
};

static struct door door;
static const struct scene *scene;
static struct uuid topic;
static unsigned load;  /* records in each second, for each partition; above 5, only for t/0 */
static unsigned asked; /* counts the nodes that commands went to */
static unsigned failures;
static regmatch_t match[2]; /* of the last call of matches() */

__typeof__(statvfs) __wrap_statvfs;
int __wrap_statvfs(const char *path, struct statvfs *fs) /* for node/daemon/disk_check.c */
{
    struct sim_disk *disk = &door.world->current->node->disk;
    uint64_t room_bytes = sim_disk_room_bytes(disk, sim_disk_lookup(disk, path));

    *fs = (struct statvfs){.f_frsize = 1, .f_blocks = ROOMY_BYTES, .f_bavail = room_bytes};
    return 0;
}

/* Each command asks the next node that runs. Nodes get the findings about file systems first, as in cairnd. */
static void run_command(const char *line)
{
    static const struct config config = {.log_file_bytes = FILE_BYTES, .log_reserve_bytes = 2 * MIB};
    static struct disk_check checks[DOOR_NODES_MAX];
    static uint64_t starts[DOOR_NODES_MAX];

    for (struct fleet_node *n = door.nodes; n < door.nodes + door.n; n++) {
        if (n->node != NULL && starts[n->i] != n->machine->incarnation) {
            starts[n->i] = n->machine->incarnation;
            disk_check_register(&checks[n->i], node_service(n->node), &config);
        }
    }
    while (door.nodes[++asked % door.n].node == NULL) {
    }
    int status = cairn_command(door.world, asked % door.n + 1, line);
    DEMAND(status == 0 || (status == 1 && strstr(line, "cluster check") != NULL), "%s: %s fails", scene->name, line);
}

static bool matches(const char *pattern, const char *text)
{
    regex_t regex;

    DEMAND(regcomp(&regex, pattern, REG_EXTENDED) == 0, "bad pattern %s", pattern);
    bool is_match = regexec(&regex, text, 2, match, 0) == 0;
    regfree(&regex);
    return is_match;
}

/* In @with, "$" stands for the group of @pattern. */
static void replace(char text[TEXT_SIZE], const char *pattern, const char *with)
{
    for (char *at = text; pattern != NULL && matches(pattern, at);) {
        char *old = strdup(at);
        size_t before = strcspn(with, "$");
        at += match[0].rm_so;
        at += sprintf(at, "%.*s%.*s%s", (int)before, with, with[before] == '$' ? match[1].rm_eo - match[1].rm_so : 0,
                      old + match[with[before] == '$'].rm_so, with + before + (with[before] == '$'));
        (void)snprintf(at, TEXT_SIZE - (size_t)(at - text), "%s", old + match[0].rm_eo);
        free(old);
    }
}

/* Runs the check. Returns the finding with @code; with NULL, the worst one that is no note. */
static const struct cairn_finding *find(const char *code)
{
    run_command("cairn cluster check");
    const struct cairn_survey *s = cairn_command_survey;
    for (const struct cairn_finding *f = s->findings; f < s->findings + s->finding_count; f++) {
        if (code != NULL ? strcmp(code, f->code) == 0 : f->severity > CAIRN_SEVERITY_NOTE) {
            return f;
        }
    }
    return NULL;
}

/* False: a record was not acknowledged. */
static bool pass(unsigned seconds)
{
    bool is_written = true;

    for (uint64_t end_ns = sim_world_now(door.world) + seconds * SIM_S; sim_world_now(door.world) < end_ns;) {
        uint64_t next_ns = sim_world_now(door.world) + SIM_S;
        for (uint32_t p = 0; load > 0 && p < (load > 5 ? 1 : PARTITIONS); p++) {
            struct door_conn *conn = door_connect(&door, door_leader(&door, &topic, p));
            unsigned n = 0;
            while (n < load && door_produce(conn, &topic, p, RECORD_BYTES) == 0) {
                n++;
            }
            is_written &= n == load;
            door_disconnect(conn);
        }
        sim_world_run_until(door.world, next_ns);
    }
    return is_written;
}

static void await(const char *code, bool is_there)
{
    for (unsigned waited_s = 0; (find(code) != NULL) != is_there; waited_s += 2, pass(2)) {
        DEMAND(waited_s < PATIENCE_S, "%s: %s does not %s", scene->name, code, is_there ? "appear" : "end");
    }
}

static void restart(unsigned id)
{
    door_kill(&door, id);
    door_start(&door, id);
    door_run(&door, 5000);
}

/* False: it does not know @step. */
static struct wal_file *newest_file_below(const struct wal *wal, uint64_t sequence)
{
    struct wal_file *newest = NULL;

    for (uint32_t s = 0; s < wal->n_slots; s++) {
        struct wal_file *file = wal->slots[s];
        if (file != NULL && file != wal->current && file->sequence < sequence &&
            (newest == NULL || file->sequence > newest->sequence)) {
            newest = file;
        }
    }
    return newest;
}

/* Flips @n bits in each of the last three closed files of /a. */
static void corrupt_files(struct fleet_node *victim, unsigned n)
{
    const struct wal *wal = shard_wal(shards_at(node_cluster(victim->node)->shards, 0));
    const struct wal_file *file = newest_file_below(wal, UINT64_MAX);
    char path[ENV_PATH_MAX];

    for (unsigned files = 0; file != NULL && files < 3; files++) {
        wal_file_path(wal, file, path);
        for (uint64_t i = 0; i < n; i++) {
            (void)fleet_node_flip_bit(victim, path, (file->size / 2 + 64 * i) % file->size, 0);
        }
        file = newest_file_below(wal, file->sequence);
    }
}

static bool perform_step(const char *step)
{
    struct fleet_node *victim = &door.nodes[1];
    struct sim_disk *disk = &victim->machine->disk;
    const char *last = strrchr(step, ' ') != NULL ? strrchr(step, ' ') + 1 : step;
    unsigned n = (unsigned)strtoul(step + strcspn(step, "0123456789"), NULL, 10);
    char path[LOG_DIRS_PATH_SIZE];

    if (matches("^cairn ", step)) {
        run_command(step);
    } else if (matches("^start node [1-5]$", step)) {
        restart(n);
    } else if (matches("^(stop|kill) node [1-5]$", step)) {
        (step[0] == 's' ? door_stop : door_kill)(&door, n);
        door_run(&door, 10000);
    } else if (matches("^limit [0-9]+$", step)) { /* log.max.bytes in MiB; 0: auto */
        door.log_max_is_auto = n == 0;
        door.log_max_bytes = n * MIB;
        restart(victim->id);
        door.log_max_bytes = ROOMY_BYTES;
    } else if (matches("^leave [0-9]+ in /[ab]$", step)) { /* free MiB */
        uint64_t used_bytes = disk->volumes[sim_disk_lookup(disk, last)->volume].used_bytes;
        sim_node_set_dir_size(victim->machine, last, used_bytes + n * MIB);
    } else if (matches("^load [0-9]+$", step)) {
        load = n;
    } else if (matches("^wait [0-9]+$", step)) {
        (void)pass(n);
    } else if (matches("^await [a-z_]+$", step)) {
        await(last, true);
    } else if (matches("^sync [0-9]+$", step)) { /* ms */
        victim->machine->disk_knobs.sync_min_ns = victim->machine->disk_knobs.sync_max_ns = n * SIM_MS;
    } else if (matches("^lose all$", step)) {
        sim_node_wipe_disk(victim->machine);
        oracle_node_replaced(door.sim->oracle, victim->i);
        victim->replaced = true;
        sim_node_make_dirs(victim->machine, "/var");
        sim_node_make_dirs(victim->machine, "/a");
        sim_node_make_dirs(victim->machine, "/b");
    } else if (matches("^lose /b$", step)) { /* the new disk has an empty folder for the log */
        (void)log_dirs_path(&node_cluster(victim->node)->id, 1, path);
        door_kill(&door, victim->id);
        DEMAND(sim_disk_rename(disk, path, "/b/lost") == 0, "%s is missing", path);
        sim_node_make_dirs(victim->machine, path);
        fleet_node_rots(victim);
        door_run(&door, 10000);
    } else if (matches("^corrupt [0-9]+$", step)) {
        corrupt_files(victim, n);
        restart(victim->id);
    } else {
        return step[0] == '\0';
    }
    return true;
}

static void perform(const char *text)
{
    char steps[TEXT_SIZE];

    (void)snprintf(steps, sizeof steps, "%s", text);
    for (size_t i = 0; i < sizeof phrases / sizeof *phrases; i++) {
        replace(steps, phrases[i][0], phrases[i][1]);
    }
    door.sim->oracles_off |= matches("--accept-data-loss", steps) ? FLEET_ORACLE_HISTORY : 0;
    for (char *rest = steps; rest != NULL;) {
        const char *step = text_trim(strsep(&rest, ";"));
        DEMAND(perform_step(step), "%s: the operator does not understand \"%s\" in \"%s\"", scene->name, step, text);
    }
}

/* The alternatives of @f's remedy that apply to the scene, with "|" between them. */
static char *alternatives(const struct cairn_finding *f, char out[TEXT_SIZE])
{
    (void)snprintf(out, TEXT_SIZE, "%s", f->fix);
    replace(out, " \\([^)]*\\)", "");
    replace(out, scene->edit[0], scene->edit[1]);
    replace(out, "TOPIC/PARTITION", strndupa(f->partitions, strcspn(f->partitions, " ")));
    replace(out, "[;,] or:? |; for every topic: |[;.] (only )?if [^:,]*[:,] ", "|");
    return out;
}

static void follow(const struct cairn_finding *f, const char *remedy)
{
    char text[TEXT_SIZE];

    for (unsigned i = 0; f != NULL; i++) {
        DEMAND(i < REMEDIES_MAX, "%s: the remedies do not lead to a healthy cluster", scene->name);
        printf("== %s, %s: %s\n", scene->name, f->code, remedy);
        perform(remedy);
        (void)pass(4);
        const char *code = f->code;
        f = matches(OTHER_DISK "|rebalance apply", remedy) ? find(code) : NULL;
        if (f == NULL || strstr(f->fix, OTHER_DISK) == NULL) { /* otherwise it names the next replica to move */
            await(code, false);
            (void)pass(6);
            DEMAND(find(code) == NULL, "%s: %s comes back", scene->name, code);
            f = find(NULL);
        }
        remedy = f != NULL ? strtok(alternatives(f, text), "|") : NULL;
    }
    load = 1;
    DEMAND(pass(1), "%s: the cluster is healthy, but takes no writes", scene->name);
}

/* The parent waits for the child, and counts its failure. The child must end with _exit(). */
static bool in_child(void)
{
    int status = 0;
    pid_t child = fork();

    failures = child == 0 ? 0 : failures + (child < 0 || waitpid(child, &status, 0) != child || status != 0);
    return child == 0;
}

static bool is_followed(const struct cairn_finding *f)
{
    return matches(KINDS, f->code) && (f->severity > CAIRN_SEVERITY_NOTE || strstr(scene->findings, f->code) != NULL);
}

/* It depends neither on the order of the findings, nor on a throttle that follows the present load, nor on the log's
 * present size, which check_stated_log_size() compares with the log itself. */
static uint32_t advice_checksum(const struct cairn_survey *s)
{
    uint32_t sum = 0;
    char text[TEXT_SIZE];

    for (const struct cairn_finding *f = s->findings; f < s->findings + s->finding_count; f++) {
        (void)snprintf(text, sizeof text, "%s", f->fix);
        replace(text, "--throttle.*", "--throttle");
        replace(text, LOG_SIZE, "The log holds N MiB");
        sum += is_followed(f) ? crc32c(0, text, strlen(text)) : 0;
    }
    return sum;
}

/* Each check writes a barrier, which takes a block of the log. That can fill a file, which the cleaner then copies. */
static void check_stated_log_size(const struct cairn_survey *s)
{
    for (const struct cairn_finding *f = s->findings; f < s->findings + s->finding_count; f++) {
        if (matches(LOG_SIZE, f->fix)) {
            uint64_t stated_mib = strtoull(f->fix + match[1].rm_so, NULL, 10);
            uint32_t shard = strstr(f->text, "node 2 in /b") != NULL ? 1 : 0;
            struct wal_space space;

            wal_space(shard_wal(shards_at(node_cluster(door.nodes[1].node)->shards, shard)), &space);
            DEMAND(space.own_bytes < (stated_mib + 1) * MIB + FILE_BYTES, "%s: the log is larger than stated",
                   scene->name);
            DEMAND(space.own_bytes + FILE_BYTES >= stated_mib * MIB, "%s: the log is smaller than stated", scene->name);
        }
    }
}

static void run_scene(uint64_t seed)
{
    char text[TEXT_SIZE];

    door_defaults(&door);
    door.seed = seed;
    door.shards = door.n_log_dirs = door.spare_nodes = 2;
    door.log_file_bytes = FILE_BYTES;
    door.log_reserve_bytes = 2 * MIB;
    door.log_max_bytes = door.log_dir_sizes_bytes[0] = door.log_dir_sizes_bytes[1] = ROOMY_BYTES;
    door.log_dirs[0] = (struct cluster_log_dir){.path = "/a"};
    door.log_dirs[1] = (struct cluster_log_dir){.path = "/b"};
    door_open(&door, 3);
    door.n += door.spare_nodes;
    door.nodes[1].doomed = true; /* some remedies decommission it */
    DEMAND(door_create_topic(&door, "t", PARTITIONS, 3, &topic) == 0, "the topic is not created");
    perform("wait 5; cairn partition move --node 2 --from-dir /b --wait");
    perform(scene->script);
    (void)pass(10);
    for (char *rest = strdupa(scene->findings); rest != NULL;) {
        await(strsep(&rest, " "), true);
    }
    const struct cairn_survey *s = cairn_command_survey;
    for (unsigned i = 0; i < door.n; i++) { /* each check asks another node */
        (void)find(NULL);
        DEMAND(advice_checksum(cairn_command_survey) == advice_checksum(s), "%s: the advice differs", scene->name);
        check_stated_log_size(cairn_command_survey);
    }
    if (strstr(scene->findings, "move_stalled") != NULL) {
        run_command("cairn rebalance describe");
        DEMAND(cairn_command_survey->partitions[0].why[0] != '\0', "%s: the move is not shown as stalled", scene->name);
    }
    for (const struct cairn_finding *f = s->findings; f < s->findings + s->finding_count; f++) {
        for (char *rest = is_followed(f) ? alternatives(f, text) : NULL; rest != NULL; asked++) {
            const char *remedy = strsep(&rest, "|");
            if (in_child()) {
                follow(f, remedy);
                _exit(0);
            }
        }
    }
}

int main(int argc, char **argv)
{
    const struct scene *end = scenes + sizeof scenes / sizeof *scenes;
    static glob_t pages; /* one for each finding of the product, as tests/docs/check_manual.py checks */

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    failures = glob(CAIRN_SOURCE_DIR "/deploy/site/findings/*.md", 0, NULL, &pages) != 0;
    for (size_t i = 0; i < pages.gl_pathc; i++) {
        const char *code = strtok(strrchr(pages.gl_pathv[i], '/'), "/.");
        for (scene = scenes; scene < end && strstr(scene->findings, code) == NULL; scene++) {
        }
        if (scene == end && matches(KINDS, code)) {
            printf("FAIL no scene causes the finding %s\n", code);
            failures++;
        }
    }
    for (scene = scenes; scene < end; scene++) {
        if ((argc < 3 || strcmp(argv[2], scene->name) == 0) && in_child()) {
            run_scene(argc > 1 ? strtoull(argv[1], NULL, 10) : 1);
            _exit(failures > 0);
        }
    }
    return failures > 0;
}
