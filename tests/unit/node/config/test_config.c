/* The configuration of cairnd, and the messages for errors in it. */
#include "node/config/config.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/config/config_internal.h"
#include "node/config/config_kafka.h"
#include "node/fsm/metadata/cluster_config.h"

#define NODE "--node.id=1"
#define SEEDS "--cluster.seeds=1@127.0.0.1:7500"
#define ARGUMENTS_MAX 32

struct fixture {
    char dir[128];
    char path[192];
    struct machine machine;
    struct config config;
    char errmsg[CONFIG_ERRMSG_SIZE];
};

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    const char *base = getenv("TMPDIR");
    assert_non_null(f);
    snprintf(f->dir, sizeof f->dir, "%s/cairn-config-XXXXXX", base != NULL ? base : "/tmp");
    assert_non_null(mkdtemp(f->dir));
    snprintf(f->path, sizeof f->path, "%s/cairnd.conf", f->dir);
    f->machine = (struct machine){.cores = 4, .memory_bytes = UINT64_C(8) << 30, .cgroup_memory_bytes = MACHINE_UNLIMITED};
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    unlink(f->path);
    assert_int_equal(rmdir(f->dir), 0);
    free(f);
    return 0;
}

static void write_bytes(struct fixture *f, const void *data, size_t size)
{
    FILE *file = fopen(f->path, "w");
    assert_non_null(file);
    assert_int_equal(fwrite(data, 1, size, file), size);
    assert_int_equal(fclose(file), 0);
}

static void write_text(struct fixture *f, const char *text)
{
    write_bytes(f, text, strlen(text));
}

/* The file of the fixture is the default file: it is read if it exists. */
static int load(struct fixture *f, const char *const *flags, const char *const *environment)
{
    char program[] = "cairnd";
    char *argv[ARGUMENTS_MAX] = {program};
    int argc = 1;
    for (; flags != NULL && *flags != NULL; flags++) {
        argv[argc++] = (char *)(uintptr_t)*flags;
    }
    struct config_input input = {
        .argc = argc, .argv = argv, .envp = (char *const *)(uintptr_t)environment, .file_default = f->path};
    input.machine = f->machine;
    memset(f->errmsg, 0, sizeof f->errmsg);
    int rv = config_load(&f->config, &input, f->errmsg);
    return rv != 0 ? rv : f->config.action == CONFIG_RUN ? config_check(&f->config, f->errmsg) : 0;
}

#define FLAGS(...) ((const char *const[]){__VA_ARGS__, NULL})
#define ENVIRONMENT(...) ((const char *const[]){__VA_ARGS__, NULL})

static void assert_loads(struct fixture *f, const char *const *flags, const char *const *environment)
{
    if (load(f, flags, environment) != 0) {
        fail_msg("%s", f->errmsg);
    }
}

/* Checks that the message is one line and contains all of @parts. */
static void assert_says(const struct fixture *f, const char *const *parts)
{
    assert_null(strchr(f->errmsg, '\n'));
    for (; *parts != NULL; parts++) {
        if (strstr(f->errmsg, *parts) == NULL) {
            fail_msg("not in the error: %s\nthe error: %s", *parts, f->errmsg);
        }
    }
}

#define assert_fails(f, flags, environment, ...)                                                                       \
    do {                                                                                                               \
        assert_int_equal(load(f, flags, environment), ERR_CONFIG);                                                     \
        assert_says(f, (const char *const[]){__VA_ARGS__, NULL});                                                      \
    } while (0)

/* ---- where values come from ---- */

static void defaults_and_what_is_required_make_a_configuration(void **state)
{
    struct fixture *f = *state;
    assert_loads(f, FLAGS(NODE, SEEDS), NULL);
    const struct config *c = &f->config;
    assert_int_equal(c->action, CONFIG_RUN);
    assert_int_equal(c->node_id, 1);
    assert_string_equal(c->node_rack, "");
    assert_string_equal(c->data_dir, "/var/lib/cairn");
    assert_int_equal(c->cluster_seeds.n, 1);
    assert_int_equal(c->cluster_seeds.items[0].node, 1);
    assert_string_equal(c->cluster_seeds.items[0].address, "127.0.0.1:7500");
    assert_int_equal(c->listeners.n, 1);
    assert_string_equal(c->listeners.items[0].name, "client");
    assert_string_equal(c->listeners.items[0].address, "127.0.0.1:7400");
    assert_int_equal(c->advertised_listeners.n, 0);
    assert_string_equal(c->peer_listen, "127.0.0.1:7500");
    assert_string_equal(c->peer_advertised, "");
    assert_int_equal(c->shards, 1);
    assert_int_equal(c->log_file_bytes, 64u << 20);
    assert_int_equal(c->log_max_bytes, UINT64_C(16) << 30);
    assert_int_equal(c->log_reserve_bytes, 512u << 20);
    assert_int_equal(c->cache_bytes, 256u << 20);
    assert_int_equal(c->memory_max_bytes, 1u << 30);
    assert_int_equal(c->connections_max, 10000);
    assert_int_equal(c->connection_idle_timeout_ms, 600000);
    assert_int_equal(c->raft_election_timeout_ms, 800);
    assert_int_equal(c->raft_heartbeat_ms, 250);
    assert_int_equal(c->topic_default_partitions, 6);
    assert_int_equal(c->topic_default_replication, 3);
    assert_int_equal(c->stop_timeout_ms, 10000);
    assert_int_equal(c->log_level, LOG_INFO);
    assert_string_equal(c->log_file, "");
    assert_int_equal(c->threads_pool, 2);
    assert_false(c->cluster_forget_pledge);
    assert_string_equal(c->file, "");
}

static void flags_override_the_environment_overrides_the_file(void **state)
{
    struct fixture *f = *state;
    write_text(f, "node.id = 2\nnode.rack = file\nshards = 2\nconnections.max = 20\n"
                  "cluster.seeds = 9@127.0.0.1:1\n");
    assert_loads(f, FLAGS("--shards=4"), ENVIRONMENT("PATH=/bin", "CAIRND_NODE_RACK=environment", "CAIRND_SHARDS=3"));
    assert_int_equal(f->config.node_id, 2);
    assert_string_equal(f->config.node_rack, "environment");
    assert_int_equal(f->config.shards, 4);
    assert_int_equal(f->config.connections_max, 20);
    assert_int_equal(f->config.raft_heartbeat_ms, 250);
    assert_string_equal(f->config.file, f->path);
}

static void values_are_accepted_as_compose_hands_them_over(void **state)
{
    struct fixture *f = *state;

    write_text(f, "insecure = True\nlog.level = WARN\nshards = Auto\n");
    assert_loads(f, FLAGS(NODE, SEEDS), NULL);
    assert_true(f->config.insecure);
    assert_int_equal(f->config.log_level, LOG_WARN);
    assert_loads(f, FLAGS("--insecure", "False"),
                 ENVIRONMENT("CAIRND_NODE_ID='2'\n", "CAIRND_LOG_LEVEL=\"DEBUG\"", "CAIRND_NODE_RACK=\"zone-a\"",
                             "CAIRND_CLUSTER_SEEDS=1@127.0.0.1:7501,\n2@127.0.0.1:7500\r\n", "CAIRND_DATA_DIR=/data\n",
                             "CAIRND_CONFIG=/dev/null\n"));
    assert_false(f->config.insecure);
    assert_int_equal(f->config.node_id, 2);
    assert_int_equal(f->config.log_level, LOG_DEBUG);
    assert_int_equal(f->config.cluster_seeds.n, 2);
    assert_string_equal(f->config.node_rack, "zone-a");
    assert_string_equal(f->config.data_dir, "/data");
    assert_string_equal(f->config.warning, "");
    assert_fails(f, FLAGS(NODE, SEEDS), ENVIRONMENT("CAIRND_INSECURE=\"true"), "CAIRND_INSECURE", "true or false");
}

static void quotes_around_a_path_or_a_name_stay_with_a_warning(void **state)
{
    struct fixture *f = *state;

    assert_loads(f, FLAGS(NODE, SEEDS, "--http.hosts='cairn'"), ENVIRONMENT("CAIRND_DATA_DIR=\"/data\""));
    assert_string_equal(f->config.data_dir, "\"/data\"");
    assert_non_null(strstr(f->config.warning, "CAIRND_DATA_DIR: the quotes are part of the value of data.dir"));
    assert_non_null(strstr(f->config.warning, "; flags: the quotes are part of the value of http.hosts"));
}

static void an_earlier_sample_does_not_make_offsets_expire(void **state)
{
    struct fixture *f = *state;

    write_text(f, "# Optional. Allowed: a number from 1 to 5256000. Default: 10080.\noffsets.retention.minutes = 10080\n");
    assert_loads(f, FLAGS(NODE, SEEDS), NULL);
    assert_int_equal(f->config.offsets_retention_minutes, 0);
    assert_non_null(strstr(f->config.warning, "write 7d"));
    write_text(f, "# Optional. Allowed: a number from 1 to 5256000. Default: 10080.\noffsets.retention.minutes = 7d\n");
    assert_loads(f, FLAGS(NODE, SEEDS), NULL);
    assert_int_equal(f->config.offsets_retention_minutes, 10080);
    write_text(f, "offsets.retention.minutes = 10080\n");
    assert_loads(f, FLAGS(NODE, SEEDS), NULL);
    assert_int_equal(f->config.offsets_retention_minutes, 10080);
}

static void the_file_is_the_flag_s_then_the_environment_s_then_the_default(void **state)
{
    struct fixture *f = *state;
    char flag[256];
    char variable[256];
    write_text(f, "node.rack = mine\n");
    snprintf(variable, sizeof variable, "CAIRND_CONFIG=%s", f->path);
    assert_loads(f, FLAGS(NODE, SEEDS, "--config", "/dev/null"), ENVIRONMENT("CAIRND_CONFIG=/nowhere"));
    assert_string_equal(f->config.node_rack, "");
    assert_string_equal(f->config.file, "/dev/null");

    char default_path[192];
    memcpy(default_path, f->path, sizeof default_path);
    memcpy(f->path, "/dev/null", sizeof "/dev/null");
    assert_loads(f, FLAGS(NODE, SEEDS), ENVIRONMENT(variable));
    assert_string_equal(f->config.node_rack, "mine");
    snprintf(flag, sizeof flag, "--config=%s", default_path);
    assert_loads(f, FLAGS(NODE, SEEDS, flag), NULL);
    assert_string_equal(f->config.node_rack, "mine");
    memcpy(f->path, default_path, sizeof default_path);
}

static void flags_come_with_equals_or_a_space_and_a_bool_alone(void **state)
{
    struct fixture *f = *state;
    assert_loads(f, FLAGS("--node.id", "7", "--cluster.forget.pledge", SEEDS, "--node.rack="), NULL);
    assert_int_equal(f->config.node_id, 7);
    assert_true(f->config.cluster_forget_pledge);
    assert_loads(f, FLAGS(NODE, SEEDS, "--cluster.forget.pledge", "false"), NULL);
    assert_false(f->config.cluster_forget_pledge);
    assert_loads(f, FLAGS(NODE, SEEDS, "--cluster.forget.pledge=true"), NULL);
    assert_true(f->config.cluster_forget_pledge);
}

static void comments_blank_lines_spaces_dos_lines_and_a_byte_order_mark_are_fine(void **state)
{
    struct fixture *f = *state;
    write_text(f, "\xef\xbb\xbf# a comment\n\n   \t\r\n  node.id=3 # another\r\n\tdata.dir = /tmp/a#b=c \n"
                  "cluster.seeds = 3@127.0.0.1:7500 ,\t4@[::1]:7501\nnode.rack =\nlog.level=debug");
    assert_loads(f, NULL, NULL);
    assert_int_equal(f->config.node_id, 3);
    assert_string_equal(f->config.data_dir, "/tmp/a#b=c");
    assert_int_equal(f->config.cluster_seeds.n, 2);
    assert_string_equal(f->config.cluster_seeds.items[0].address, "127.0.0.1:7500");
    assert_string_equal(f->config.cluster_seeds.items[1].address, "[::1]:7501");
    assert_string_equal(f->config.node_rack, "");
    assert_int_equal(f->config.log_level, LOG_DEBUG);
}

static void help_and_version_work_whatever_else_is_wrong(void **state)
{
    struct fixture *f = *state;
    write_text(f, "nonsense\n");
    assert_loads(f, FLAGS("--help"), ENVIRONMENT("CAIRND_NONSENSE=1"));
    assert_int_equal(f->config.action, CONFIG_HELP);
    assert_loads(f, FLAGS("-h"), NULL);
    assert_int_equal(f->config.action, CONFIG_HELP);
    assert_loads(f, FLAGS(NODE, "--version"), NULL);
    assert_int_equal(f->config.action, CONFIG_VERSION);
}

/* ---- unknown keys ---- */

static void an_unknown_key_is_an_error_wherever_it_stands(void **state)
{
    struct fixture *f = *state;
    assert_fails(f, FLAGS(NODE, SEEDS, "--node.idd=5"), NULL, "node.idd", "5", "unknown key", "--help");
    assert_fails(f, FLAGS(NODE, SEEDS, "--node.idd", "5"), NULL, "node.idd", "\"5\"", "unknown key");
    assert_fails(f, FLAGS(NODE, SEEDS, "--confi=a"), NULL, "--confi", "unknown key");
    assert_fails(f, FLAGS(NODE, SEEDS, "--=a"), NULL, "unknown key");
    assert_fails(f, FLAGS(NODE, SEEDS), ENVIRONMENT("CAIRND_NODE_IDD=5"), "environment", "CAIRND_NODE_IDD", "\"5\"",
                 "unknown key");
    assert_fails(f, FLAGS(NODE, SEEDS), ENVIRONMENT("CAIRND_=5"), "CAIRND_", "unknown key");
    write_text(f, "node.id = 1\n\nnode.idd = 5\n");
    assert_fails(f, FLAGS(SEEDS), NULL, "cairnd.conf:3: ", "node.idd", "\"5\"", "unknown key");
    write_text(f, "replica.selector.class = org.apache.kafka.common.replica.RackAwareReplicaSelector\n");
    assert_fails(f, FLAGS(SEEDS), NULL, "cairnd.conf:1: ", "unknown key", "node.rack");
    write_text(f, "broker.rack = a\n");
    assert_fails(f, FLAGS(SEEDS), NULL, "cairnd.conf:1: ", "unknown key", "node.rack");
    write_text(f, "log.dir = /a\n");
    assert_fails(f, FLAGS(SEEDS), NULL, "cairnd.conf:1: ", "unknown key", "data.dir", "log.dirs");
    write_text(f, "config = /etc/passwd\n");
    assert_fails(f, FLAGS(SEEDS), NULL, "cairnd.conf:1: ", "config", "unknown key");
}

static void kafkas_keys_lead_to_their_equivalents(void **state)
{
    struct fixture *f = *state;
    static const char *const cases[][2] = {
        {"--log.retention.hours=1", "cairn config alter log.retention.ms=VALUE"},
        {"--message.max.bytes=1", "use the cluster config message.max.bytes"},
        {"--log.cleaner.min.cleanable.ratio=1", "use the cluster config log.cleaner.min.cleanable.ratio"},
        {"--group.share.session.timeout.ms=1", "use the cluster config group.share.session.timeout.ms"},
        {"--retention.ms=1", "cairn topic alter"},
        {"--num.io.threads=8", "use io.threads and shards"},
        {"--listener.name.a.ssl.keystore.password=swordfish", "tls.dir"},
        {"--sasl.jaas.config=swordfish", "cairn user create"},
        {"--listeners=PLAINTEXT://:9092", "kafka.listeners"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_fails(f, FLAGS(NODE, SEEDS, cases[i][0]), NULL, cases[i][1]);
        assert_null(strstr(f->errmsg, "swordfish"));
    }
    static const char *const lines[][2] = {
        {"ssl.key.password: swordfish", "tls.dir"},  {"ssl.key.password swordfish", "cairnd explain FILE"},
        {"ssl.key.password:swordfish==", "tls.dir"}, {"node.id swordfish", "key = value"},
        {"!swordfish = swordfish", "not a setting"}, {"odd.url = https://a:swordfish@b", "unknown key"},
    };
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        write_text(f, lines[i][0]);
        assert_fails(f, FLAGS(SEEDS), NULL, lines[i][1]);
        assert_null(strstr(f->errmsg, "swordfish"));
    }
    write_text(f, "");
    assert_fails(f, FLAGS(NODE, SEEDS), ENVIRONMENT("CAIRND_BROKER_RACK=a"), "use CAIRND_NODE_RACK");
}

/* kafka_keys.txt has the broker keys of Kafka 4.4, and in its last line some older ones and Confluent's. */
static void every_key_of_kafka_has_advice_that_names_real_keys(void **state)
{
    static const char *const templates[] = {
#define X(keys, advice) advice,
#include "node/config/kafka_keys.def"
#undef X
    };
    FILE *keys = fopen(CAIRN_SOURCE_DIR "/tests/unit/node/config/kafka_keys.txt", "r");
    char advice[CONFIG_ADVICE_SIZE];
    char key[128];
    unsigned n = 0;

    for (; fscanf(keys, "%127s", key) == 1; n++) {
        if (!config_kafka_advice(key, advice)) {
            fail_msg("no advice for %s", key);
        }
    }
    fclose(keys);
    assert_true(n > 400);
    for (size_t i = 0; i < sizeof templates / sizeof templates[0]; i++) {
        for (const char *at = strpbrk(templates[i], "{["); at != NULL; at = strpbrk(at + 1, "{[")) {
            snprintf(key, sizeof key, "%.*s", (int)strcspn(at + 1, "}]"), at + 1);
            if (*at == '{' ? config_key_find(key, strlen(key)) == NULL : cluster_config_find(key, NULL) == CLUSTER_CONFIGS) {
                fail_msg("there is no key %s", key);
            }
        }
    }
}

static void what_kubernetes_injects_is_ignored_with_a_warning(void **state)
{
    struct fixture *f = *state;
    static const char *const mistakes[] = {"CAIRND_PEER_PORT=7500",  "CAIRND_PORT=7400",    "CAIRND_SERVICE=x",
                                           "CAIRND_SERVICE_HOSTS=1", "CAIRND_PORT_X_TCP=1", "CAIRND_PORT_7400=1"};
    assert_loads(f, FLAGS(NODE, SEEDS),
                 ENVIRONMENT("CAIRND_SERVICE_HOST=10.96.0.7", "CAIRND_SERVICE_PORT=7400",
                             "CAIRND_SERVICE_PORT_KAFKA=9092", "CAIRND_PORT=tcp://10.96.0.7:7400",
                             "CAIRND_PORT_7400_TCP=tcp://10.96.0.7:7400", "CAIRND_PORT_7400_TCP_PROTO=tcp",
                             "CAIRND_PORT_7400_TCP_PORT=7400", "CAIRND_PORT_7400_TCP_ADDR=10.96.0.7",
                             "CAIRND_METRICS_SERVICE_HOST=10.96.0.8", "CAIRND_METRICS_PORT=udp://10.96.0.8:1",
                             "CAIRND_SHARDS=3"));
    assert_int_equal(f->config.shards, 3);
    assert_memory_equal(f->config.warning, "10 environment", 14);
    assert_non_null(strstr(f->config.warning, "CAIRND_SERVICE_HOST"));
    for (size_t i = 0; i < sizeof mistakes / sizeof mistakes[0]; i++) {
        assert_fails(f, FLAGS(NODE, SEEDS), ENVIRONMENT(mistakes[i]), "unknown key");
    }
    for (uint32_t i = 0; i < config_n_keys; i++) { /* no key may look like a variable of Kubernetes */
        char variable[CONFIG_VARIABLE_MAX + 16];
        config_key_variable(&config_keys[i], variable);
        strcat(variable, "=tcp://");
        assert_false(config_variable_of_kubernetes(variable));
    }
}

static void a_key_given_twice_is_an_error(void **state)
{
    struct fixture *f = *state;
    assert_fails(f, FLAGS(NODE, SEEDS, "--node.id", "2"), NULL, "node.id = \"2\"", "given twice");
    assert_fails(f, FLAGS(NODE, SEEDS), ENVIRONMENT("CAIRND_SHARDS=1", "CAIRND_SHARDS=2"), "CAIRND_SHARDS", "given twice");
    assert_fails(f, FLAGS("--config=/dev/null", "--config=/dev/null"), NULL, "--config", "given twice");
    write_text(f, "node.id = 1\nshards=1\n#\nnode.id = 1\n");
    assert_fails(f, FLAGS(SEEDS), NULL, "cairnd.conf:4: node.id = \"1\"", "given twice", "line 1");
}

static void lines_and_arguments_that_are_no_settings_are_errors(void **state)
{
    struct fixture *f = *state;
    assert_fails(f, FLAGS(NODE, SEEDS, "start"), NULL, "\"start\"", "not a flag");
    assert_fails(f, FLAGS(NODE, SEEDS, "-v"), NULL, "\"-v\"", "not a flag");
    assert_fails(f, FLAGS(SEEDS, "--node.id"), NULL, "--node.id", "value is missing");
    assert_fails(f, FLAGS(SEEDS, "--config"), NULL, "--config", "value is missing");
    assert_fails(f, FLAGS("--check-config", "--help"), NULL, "--help", "only one");
    write_text(f, "node.id = 1\nstart\n");
    assert_fails(f, FLAGS(SEEDS), NULL, "cairnd.conf:2: ", "\"start\"", "key = value");
    write_text(f, "= 5\n");
    assert_fails(f, FLAGS(SEEDS), NULL, "cairnd.conf:1: ", "unknown key");
}

static void a_file_that_is_named_must_be_there_and_be_text(void **state)
{
    struct fixture *f = *state;
    assert_fails(f, FLAGS(NODE, SEEDS, "--config=/nowhere/at/all"), NULL, "/nowhere/at/all", "does not exist");
    assert_fails(f, FLAGS(NODE, SEEDS), ENVIRONMENT("CAIRND_CONFIG=/nowhere/at/all"), "/nowhere/at/all", "does not exist");
    assert_fails(f, FLAGS(NODE, SEEDS), ENVIRONMENT("CAIRND_CONFIG="), "--config", "not a path");
    assert_fails(f, FLAGS(NODE, SEEDS, "--config", f->dir), NULL, f->dir, "cannot be read");
    write_bytes(f, "node.id = 1\0\n", 13);
    assert_fails(f, FLAGS(SEEDS), NULL, f->path, "not a configuration file");
    char *big = malloc(CONFIG_FILE_MAX_BYTES + 1);
    assert_non_null(big);
    memset(big, '\n', CONFIG_FILE_MAX_BYTES + 1);
    write_bytes(f, big, CONFIG_FILE_MAX_BYTES);
    assert_loads(f, FLAGS(NODE, SEEDS), NULL);
    write_bytes(f, big, CONFIG_FILE_MAX_BYTES + 1);
    assert_fails(f, FLAGS(NODE, SEEDS), NULL, f->path, "at most 1048576 bytes");
    free(big);
}

static void what_is_required_is_asked_for_by_all_its_names(void **state)
{
    struct fixture *f = *state;
    assert_fails(f, FLAGS(SEEDS), NULL, "node.id is not set", "no configuration file was read", "CAIRND_NODE_ID",
                 "--node.id", "a number from 1 to 2147483647");
    write_text(f, "node.id = 1\n");
    assert_fails(f, NULL, NULL, "cluster.seeds is not set", f->path, "CAIRND_CLUSTER_SEEDS", "id@host:port");
}

/* ---- values ---- */

static void assert_bad(struct fixture *f, const char *key, const char *value, const char *allowed)
{
    char flag[1024];
    char quoted[1024];
    snprintf(flag, sizeof flag, "--%s=%s", key, value);
    snprintf(quoted, sizeof quoted, "flags: %s = \"%.100s", key, value);
    assert_fails(f, FLAGS(flag), NULL, quoted, "allowed: ", allowed);
}

static void numbers_have_digits_only_and_a_range(void **state)
{
    struct fixture *f = *state;
    static const char *const bad[] = {"0",
                                      "2147483648",
                                      "-1",
                                      "+1",
                                      "1.5",
                                      "0x1",
                                      "1 2",
                                      "abc",
                                      "1k",
                                      "18446744073709551617",
                                      "99999999999999999999999999999",
                                      ""};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_bad(f, "node.id", bad[i], "a number from 1 to 2147483647");
    }
    assert_bad(f, "shards", "17", "1 to 16");
    assert_bad(f, "raft.election.timeout.ms", "99", "100 to 800");
    assert_bad(f, "raft.failure.detection.ms", "799", "800 to 3000");
    assert_bad(f, "raft.failure.detection.ms", "3001", "800 to 3000");
    assert_bad(f, "raft.election.timeout.ms", "801", "100 to 800");
    assert_bad(f, "topic.default.replication", "8", "1 to 7");
    assert_loads(f, FLAGS("--node.id=2147483647", SEEDS, "--stop.timeout.ms=0", "--connection.idle.timeout.ms=0"),
                 NULL);
    assert_int_equal(f->config.node_id, INT32_MAX);
    assert_int_equal(f->config.stop_timeout_ms, 0);
    assert_loads(f, FLAGS(NODE, SEEDS, "--stop.timeout.ms=1m30s", "--offsets.retention.minutes=P7D"), NULL);
    assert_int_equal(f->config.stop_timeout_ms, 90000);
    assert_int_equal(f->config.offsets_retention_minutes, 10080);
    assert_bad(f, "raft.election.timeout.ms", "1s", "100 to 800");
}

static void sizes_take_suffixes_of_1024(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *flag;
        uint64_t bytes;
    } good[] = {{"--log.max.bytes=2G", UINT64_C(2) << 30},       {"--log.max.bytes=2048M", UINT64_C(2) << 30},
                {"--log.max.bytes=2097152k", UINT64_C(2) << 30}, {"--log.max.bytes=2097152K", UINT64_C(2) << 30},
                {"--log.max.bytes=2GiB", UINT64_C(2) << 30},     {"--log.max.bytes=2147483649", 2147483649u},
                {"--log.max.bytes=2g", UINT64_C(2) << 30},       {"--log.max.bytes=2GB", 2000000000},
                {"--log.max.bytes=2Gi", UINT64_C(2) << 30},      {"--log.max.bytes=2 G", UINT64_C(2) << 30},
                {"--log.max.bytes=2T", UINT64_C(2) << 40},       {"--log.max.bytes=1.5G", UINT64_C(3) << 29}};
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++) {
        assert_loads(f, FLAGS(NODE, SEEDS, good[i].flag), NULL);
        assert_int_equal(f->config.log_max_bytes, good[i].bytes);
    }
    static const char *const bad[] = {"2m",
                                      "2GBs",
                                      "2,5G",
                                      "G",
                                      "-2G",
                                      "0",
                                      "127M",
                                      "1048577G",
                                      "18014398509481985k",
                                      "99999999999G",
                                      ""};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_bad(f, "log.max.bytes", bad[i], "bytes from 128M to 1048576G");
    }
}

static void other_types_are_checked_too(void **state)
{
    struct fixture *f = *state;
    char text[600];
    assert_bad(f, "cluster.forget.pledge", "yes", "true or false");
    assert_bad(f, "cluster.forget.pledge", "", "true or false");
    assert_bad(f, "log.level", "trace", "error, warn, info or debug");
    assert_bad(f, "node.rack", "a b", "letters, digits");
    memset(text, 'r', sizeof text);
    text[64] = '\0';
    assert_bad(f, "node.rack", text, "at most 63");
    text[64] = 'r';
    text[401] = '\0';
    assert_bad(f, "data.dir", text, "at most 400 bytes");
    assert_bad(f, "data.dir", "", "a path");
    assert_bad(f, "data.dir", "/tmp/a #b", "a path");
    assert_bad(f, "data.dir", "/tmp/a ", "a path");
    assert_loads(f, FLAGS(NODE, SEEDS, "--data.dir=/tmp/a b"), NULL);
    assert_string_equal(f->config.data_dir, "/tmp/a b");
}

static void what_is_foreign_cannot_forge_a_second_line(void **state)
{
    struct fixture *f = *state;
    assert_fails(f, FLAGS("--data.dir=/a\nb\x1b[31m"), NULL, "data.dir = \"/a\\x0ab\\x1b[31m\"");
    assert_fails(f, FLAGS("--a\nb=c\nd"), NULL, "\\x0a");
    assert_fails(f, NULL, ENVIRONMENT("CAIRND_A\nB=c\nd"), "\\x0a");
    assert_fails(f, FLAGS(NODE, "--cluster.seeds=1@a\nb"), NULL, "cluster.seeds");
    assert_fails(f, FLAGS(NODE, "--listeners=a\nb@a:1"), NULL, "listeners");
    assert_fails(f, FLAGS("a\nb"), NULL, "not a flag");
    assert_fails(f, FLAGS("--config=/no\nwhere"), NULL, "/no?where");
    char value[4096] = "--data.dir=/";
    memset(value + 12, 'x', sizeof value - 13);
    assert_fails(f, FLAGS(value), NULL, "data.dir = \"/xxx", "allowed: a path");
}

static void addresses_are_host_and_port(void **state)
{
    struct fixture *f = *state;
    static const char *const bad[] = {"127.0.0.1", "127.0.0.1:", ":7500",       "127.0.0.1:65536", "127.0.0.1:x",
                                      "::1:7500",  "[::1]",      "[::1:7500",   "[]:7500",         "a b:7500",
                                      "a/b:7500",  "a:-1",       "a:7500:7500", "a:00007500"};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_bad(f, "peer.listen", bad[i], "host:port or [ipv6]:port");
    }
    assert_bad(f, "peer.advertised", "a:0", "port 1 to 65535");
    assert_loads(f, FLAGS(NODE, "--cluster.seeds=2@b:1", "--peer.listen=[fe80::1%eth0]:0"), NULL);
    assert_loads(f, FLAGS(NODE, "--cluster.seeds=2@b:1", "--peer.listen=node-1.example.org:65535"), NULL);
}

static void seeds_are_ids_at_addresses_each_once(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *seeds, *says;
    } bad[] = {{"", "empty"},
               {"127.0.0.1:7500", "is not id@host:port"},
               {"1@a:1,", "is not id@host:port"},
               {",1@a:1", "is not id@host:port"},
               {"a@b:1", "node id \"a\""},
               {"0@b:1", "node id"},
               {"1@b", "is not host:port"},
               {"1@b:1,1@c:1", "node id 1 is listed twice"},
               {"1@b:1,2@b:1", "address b:1 is listed twice"},
               {"1@b:1;2@c:1", "is not host:port"}};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_bad(f, "cluster.seeds", bad[i].seeds, "a list of id@host:port");
        assert_says(f, (const char *const[]){bad[i].says, NULL});
    }
    char many[4096] = "--cluster.seeds=";
    for (int i = 1; i <= CLUSTER_SEEDS_MAX; i++) {
        snprintf(many + strlen(many), sizeof many - strlen(many), "%s%d@h%d:1", i == 1 ? "" : ",", i, i);
    }
    assert_loads(f, FLAGS("--node.id=1000", many), NULL);
    assert_int_equal(f->config.cluster_seeds.n, CLUSTER_SEEDS_MAX);
    snprintf(many + strlen(many), sizeof many - strlen(many), ",1000@h:1");
    assert_fails(f, FLAGS(many), NULL, "more than 128 seeds");
    /* An entry that is too long is cut, and must then not be accepted as a shorter one. */
    char zeros[201] = "";
    char host[201] = "";
    char lengthy[1024];
    memset(zeros, '0', sizeof zeros - 1);
    memset(host, 'h', sizeof host - 1);
    snprintf(lengthy, sizeof lengthy, "--cluster.seeds=%s1@%s:1", zeros, host);
    assert_fails(f, FLAGS(lengthy), NULL, "an entry of 404 bytes");
}

static void listeners_have_names_each_once(void **state)
{
    struct fixture *f = *state;
    assert_bad(f, "listeners", "127.0.0.1:7400", "name@host:port");
    assert_bad(f, "listeners", "", "name@host:port");
    assert_bad(f, "listeners", "@a:1", "name@host:port");
    assert_bad(f, "listeners", "peer@a:1", "name@host:port");
    assert_bad(f, "listeners", "a@a:1,a@b:1", "name@host:port");
    assert_bad(f, "listeners", "a23456789012345678901234567890123@a:1", "name@host:port");
    assert_bad(f, "listeners", "a@1:1,b@1:2,c@1:3,d@1:4,e@1:5,f@1:6,g@1:7,h@1:8,i@1:9", "name@host:port");
    assert_bad(f, "advertised.listeners", "client@a:0", "name@host:port");
    assert_fails(f, FLAGS("--listeners=a@a:1,a@b:1"), NULL, "the name a is listed twice");
    assert_loads(
        f, FLAGS(NODE, SEEDS, "--listeners=client@127.0.0.1:0, other@127.0.0.1:0", "--advertised.listeners=other@o:1"),
        NULL);
    assert_int_equal(f->config.listeners.n, 2);
    assert_string_equal(config_listener_advertised(&f->config, "other"), "o:1");
    assert_null(config_listener_advertised(&f->config, "client"));
}

/* ---- values that must fit together ---- */

static void the_own_seed_leads_to_the_own_peer_listener(void **state)
{
    struct fixture *f = *state;
    const char *seeds = "--cluster.seeds=1@10.0.0.1:7500,2@10.0.0.2:7500";
    assert_fails(f, FLAGS(NODE, seeds), NULL, "peer.listen = 127.0.0.1:7500", "10.0.0.1:7500", "peer.advertised");
    assert_fails(f, FLAGS(NODE, seeds, "--peer.listen=0.0.0.0:7501"), NULL, "peer.listen = 0.0.0.0:7501");
    assert_fails(f, FLAGS(NODE, seeds, "--peer.advertised=10.0.0.2:7500"), NULL, "peer.advertised = 10.0.0.2:7500",
                 "10.0.0.1:7500");
    assert_fails(f, FLAGS("--node.id=3", seeds, "--peer.listen=[::]:7501"), NULL, "peer.listen = [::]:7501",
                 "peer.advertised");
    assert_fails(f, FLAGS("--node.id=3", seeds, "--peer.advertised=0.0.0.0:1"), NULL, "peer.advertised = 0.0.0.0:1");
    assert_fails(f, FLAGS("--node.id=3", "--cluster.seeds=1@0.0.0.0:7500"), NULL, "cluster.seeds = 1@0.0.0.0:7500");
    assert_fails(f, FLAGS(NODE, "--cluster.seeds=1@127.0.0.1:7500,2@127.0.0.1:0"), NULL,
                 "cluster.seeds = 2@127.0.0.1:0");

    assert_loads(f, FLAGS(NODE, seeds, "--peer.listen=10.0.0.1:7500"), NULL);
    assert_string_equal(config_peer_advertised(&f->config), "10.0.0.1:7500");
    assert_loads(f, FLAGS(NODE, seeds, "--peer.listen=0.0.0.0:7500"), NULL);
    assert_string_equal(config_peer_advertised(&f->config), "10.0.0.1:7500");
    assert_loads(f, FLAGS(NODE, seeds, "--peer.advertised=10.0.0.1:7500", "--peer.listen=192.168.0.1:1"), NULL);
    assert_string_equal(config_peer_advertised(&f->config), "10.0.0.1:7500");
    assert_loads(f, FLAGS("--node.id=3", seeds), NULL);
    assert_null(config_peer_advertised(&f->config));
    assert_loads(f, FLAGS(NODE, "--cluster.seeds=1@127.0.0.1:0", "--peer.listen=127.0.0.1:0"), NULL);
    assert_null(config_peer_advertised(&f->config));
}

static void listeners_can_be_reached_and_do_not_collide(void **state)
{
    struct fixture *f = *state;
    assert_fails(f, FLAGS(NODE, SEEDS, "--listeners=client@0.0.0.0:7400"), NULL, "listeners = client@0.0.0.0:7400",
                 "advertised.listeners");
    assert_fails(f, FLAGS(NODE, SEEDS, "--listeners=client@127.0.0.1:7500"), NULL, "listeners = client@127.0.0.1:7500",
                 "peer.listen");
    assert_fails(f, FLAGS(NODE, SEEDS, "--listeners=a@127.0.0.1:1,b@127.0.0.1:1"), NULL, "listeners = b@127.0.0.1:1",
                 "a has the same address");
    assert_fails(f, FLAGS(NODE, SEEDS, "--advertised.listeners=klient@a:1"), NULL, "advertised.listeners = klient@a:1",
                 "no listener has this name");
    assert_fails(f, FLAGS(NODE, SEEDS, "--advertised.listeners=client@[::]:1"), NULL, "nobody can connect there");
    assert_loads(f, FLAGS(NODE, SEEDS, "--listeners=client@0.0.0.0:7400", "--advertised.listeners=client@me:7400"),
                 NULL);
}

static void kafkas_listeners_are_of_the_same_row(void **state)
{
    struct fixture *f = *state;
    assert_loads(f, FLAGS(NODE, SEEDS), NULL);
    assert_int_equal(f->config.kafka_listeners.n, 1);
    assert_string_equal(f->config.kafka_listeners.items[0].name, "kafka");
    assert_string_equal(f->config.kafka_listeners.items[0].address, "127.0.0.1:9092");
    assert_true(f->config.auto_create_topics);
    assert_loads(f, FLAGS(NODE, SEEDS, "--kafka.listeners=none", "--auto.create.topics.enable=false"), NULL);
    assert_int_equal(f->config.kafka_listeners.n, 0);
    assert_false(f->config.auto_create_topics);
    assert_bad(f, "kafka.listeners", "", "or none");
    assert_bad(f, "listeners", "none", "name@host:port"); /* Cairn's own listeners cannot be turned off */
    assert_loads(f,
                 FLAGS(NODE, SEEDS, "--kafka.listeners=in@0.0.0.0:9092,out@0.0.0.0:9093",
                       "--advertised.listeners=in@a:9092,out@b:19093"),
                 NULL);
    assert_string_equal(config_listener_advertised(&f->config, "out"), "b:19093");
    assert_fails(f, FLAGS(NODE, SEEDS, "--kafka.listeners=kafka@0.0.0.0:9092"), NULL,
                 "kafka.listeners = kafka@0.0.0.0:9092", "advertised.listeners");
    assert_fails(f, FLAGS(NODE, SEEDS, "--kafka.listeners=client@127.0.0.1:9092"), NULL,
                 "kafka.listeners = client@127.0.0.1:9092", "another listener has this name");
    assert_fails(f, FLAGS(NODE, SEEDS, "--kafka.listeners=kafka@127.0.0.1:7400"), NULL,
                 "kafka.listeners = kafka@127.0.0.1:7400", "client has the same address");
    assert_fails(f, FLAGS(NODE, SEEDS, "--kafka.listeners=kafka@127.0.0.1:7500"), NULL,
                 "kafka.listeners = kafka@127.0.0.1:7500", "peer.listen has the same address");
    assert_fails(f, FLAGS(NODE, SEEDS, "--kafka.listeners=a@h:1,b@h:2,c@h:3,d@h:4,e@h:5,f@h:6,g@h:7,h@h:8"), NULL,
                 "kafka.listeners = a@h:1", "more than 8");
}

static void keys_of_tokens_cross_no_network_in_plaintext(void **state)
{
    static const char *const issuers[][3] = {
        {"sasl.oauthbearer.jwks.endpoint.url", "--oauth.issuer=i", "--oauth.audience=a"},
        {"oauth.services.jwks.url", "--oauth.services.issuer=i", "--oauth.services.audience=a"}};
    static const struct {
        const char *url;
        bool is_safe;
    } cases[] = {
        {"https://idp.example/keys", true},       {"http://127.0.0.1:8080/keys", true},
        {"http://localhost/keys", true},          {"http://user:secret@[::1]:8080?a=b", true},
        {"http://idp.example/keys", false},       {"http://192.0.2.1/@127.0.0.1", false},
        {"http://127.0.0.1.example/keys", false}, {"http://localhost:secret@idp.example/keys", false},
    };
    struct fixture *f = *state;
    char url[200];

    for (size_t i = 0; i < sizeof issuers / sizeof *issuers; i++) {
        for (size_t k = 0; k < sizeof cases / sizeof *cases; k++) {
            (void)snprintf(url, sizeof url, "--%s=%s", issuers[i][0], cases[k].url);
            const char *const *flags = FLAGS(NODE, SEEDS, url, issuers[i][1], issuers[i][2]);
            assert_loads(f, flags, ENVIRONMENT("CAIRND_INSECURE=true"));
            if (cases[k].is_safe) {
                assert_loads(f, flags, NULL);
            } else {
                assert_fails(f, flags, NULL, issuers[i][0], "https://", "insecure = true");
                assert_null(strstr(f->errmsg, "secret"));
            }
        }
    }
}

static void sizes_and_times_fit_together(void **state)
{
    struct fixture *f = *state;
    assert_fails(f, FLAGS(NODE, SEEDS, "--log.file.bytes=67108865"), NULL, "log.file.bytes = 67108865",
                 "multiple of 4k");
    assert_fails(f, FLAGS(NODE, SEEDS, "--log.reserve.bytes=16G"), NULL, "log.max.bytes = 16G", "at least 16640M");
    assert_fails(f, FLAGS(NODE, SEEDS, "--log.max.bytes=1G", "--shards=2"), NULL, "log.max.bytes = 1G",
                 "at least 1536M");
    assert_loads(f, FLAGS(NODE, SEEDS, "--log.max.bytes=1536M", "--shards=2"), NULL);
    assert_fails(f, FLAGS(NODE, SEEDS, "--cache.bytes=513M"), NULL, "cache.bytes = 513M", "at most 512M");
    assert_loads(f, FLAGS(NODE, SEEDS, "--cache.bytes=512M"), NULL);
    assert_fails(f, FLAGS(NODE, SEEDS, "--raft.election.timeout.ms=500"), NULL, "raft.election.timeout.ms = 500",
                 "more than 500");
    assert_loads(f, FLAGS(NODE, SEEDS, "--raft.election.timeout.ms=501"), NULL);
    assert_fails(f, FLAGS(NODE, SEEDS, "--raft.election.timeout.ms=599", "--raft.failure.detection.ms=3000"), NULL,
                 "raft.election.timeout.ms = 599", "at least 600");
    assert_loads(f, FLAGS(NODE, SEEDS, "--raft.election.timeout.ms=600", "--raft.failure.detection.ms=3000"), NULL);
    assert_fails(f, FLAGS(NODE, SEEDS, "--group.min.session.timeout.ms=50", "--group.max.session.timeout.ms=49"), NULL,
                 "group.min.session.timeout.ms = 50", "at most 49");
}

/* ---- places ---- */

static void assert_place_says(struct fixture *f, const char *const *flags, const char *a, const char *b)
{
    assert_loads(f, flags, NULL);
    assert_int_equal(config_check_places(&f->config, f->errmsg), ERR_CONFIG);
    assert_says(f, (const char *const[]){a, b, NULL});
}

static void places_are_tried_and_nothing_is_left_behind(void **state)
{
    struct fixture *f = *state;
    char dir[256];
    char file[256];
    char link[200];
    struct stat st;
    snprintf(dir, sizeof dir, "--data.dir=%s/data/", f->dir);
    snprintf(file, sizeof file, "--log.file=%s/log", f->dir);
    assert_loads(f, FLAGS(NODE, SEEDS, dir, file), NULL);
    assert_int_equal(config_check_places(&f->config, f->errmsg), 0);
    assert_int_not_equal(stat(f->config.data_dir, &st), 0);
    assert_int_not_equal(stat(f->config.log_file, &st), 0);
    snprintf(dir, sizeof dir, "--data.dir=%s", f->dir);
    assert_loads(f, FLAGS(NODE, SEEDS, dir), NULL);
    assert_int_equal(config_check_places(&f->config, f->errmsg), 0);

    assert_place_says(f, FLAGS(NODE, SEEDS, "--data.dir=/proc/cairn"), "data.dir = /proc/cairn",
                      "cannot be created in /proc");
    snprintf(link, sizeof link, "%s/link", f->dir);
    assert_int_equal(symlink("/nowhere/disk", link), 0);
    snprintf(dir, sizeof dir, "--data.dir=%s", link);
    assert_place_says(f, FLAGS(NODE, SEEDS, dir), "a symbolic link to /nowhere/disk", "does not exist");
    unlink(link);
    snprintf(dir, sizeof dir, "--data.dir=%s", f->dir);

    assert_place_says(f, FLAGS(NODE, SEEDS, "--data.dir=/nowhere/at/all"), "data.dir = /nowhere/at/all",
                      "No such file");
    assert_place_says(f, FLAGS(NODE, SEEDS, "--data.dir=/dev/null"), "data.dir = /dev/null", "Not a directory");
    assert_place_says(f, FLAGS(NODE, SEEDS, "--data.dir=/dev/null/a"), "data.dir = /dev/null/a", "Not a directory");
    assert_place_says(f, FLAGS(NODE, SEEDS, dir, "--log.file=/nowhere/log"), "log.file = /nowhere/log", "No such file");
    assert_place_says(f, FLAGS(NODE, SEEDS, dir, "--log.file=/proc"), "log.file = /proc", "directory");
}

/* The service manager does not start a node again after a wrong configuration, but a full disk can become free. */
static void a_full_disk_is_no_wrong_configuration(void **state)
{
    struct fixture *f = *state;
    char dir[256];
    if (mount("tmpfs", f->dir, "tmpfs", 0, "size=4k,nr_inodes=1") != 0) {
        skip(); /* only root can */
    }
    snprintf(dir, sizeof dir, "--data.dir=%s", f->dir);
    assert_loads(f, FLAGS(NODE, SEEDS, dir), NULL);
    int rv = config_check_places(&f->config, f->errmsg);
    assert_int_equal(umount(f->dir), 0);
    assert_int_equal(rv, 0);
}

/* ---- printing ---- */

static char *printed(const struct config *c)
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    assert_non_null(out);
    config_print(c, out);
    assert_int_equal(fclose(out), 0);
    return text;
}

static void what_is_printed_reads_back_the_same(void **state)
{
    struct fixture *f = *state;
    struct config *before = malloc(sizeof *before);
    assert_non_null(before);
    assert_loads(f,
                 FLAGS("--node.id=2", "--node.rack=r-1", "--data.dir=/srv/a b#c", "--cluster.seeds=2@[::1]:7500,1@b:2",
                       "--cluster.forget.pledge", "--listeners=client@0.0.0.0:1,two@127.0.0.1:0",
                       "--advertised.listeners=client@x.y:1", "--peer.listen=[::]:7500", "--peer.advertised=[::1]:7500",
                       "--shards=3", "--log.file.bytes=33558528", "--log.max.bytes=3221225473",
                       "--log.reserve.bytes=2M", "--cache.bytes=3000k", "--memory.max.bytes=256M",
                       "--connections.max=7", "--connection.idle.timeout.ms=0", "--raft.election.timeout.ms=300",
                       "--raft.heartbeat.ms=100", "--topic.default.partitions=1", "--topic.default.replication=1",
                       "--group.initial.rebalance.delay.ms=0", "--group.min.session.timeout.ms=5",
                       "--group.max.session.timeout.ms=5", "--group.max.size=3", "--offsets.retention.minutes=1",
                       "--stop.timeout.ms=0", "--log.level=warn", "--log.file=/tmp/x"),
                 ENVIRONMENT("CAIRND_THREADS_POOL=5"));
    *before = f->config;
    char *text = printed(before);
    write_text(f, text);
    assert_loads(f, NULL, NULL);
    char *again = printed(&f->config);
    assert_string_equal(text, again);
    /* Not only the printed text must be equal, but all fields from the first to the last. */
    size_t begin = offsetof(struct config, node_id);
    size_t end = offsetof(struct config, origin);
    assert_memory_equal((char *)before + begin, (char *)&f->config + begin, end - begin);
    free(text);
    free(again);
    free(before);
}

static void limit_memory(struct fixture *f, uint64_t mib)
{
    f->machine.memory_bytes = mib << 20;
    f->machine.cgroup_memory_bytes = mib << 20;
}

static void assert_memory(struct fixture *f, const char *const *flags, uint64_t memory_mib, uint64_t cache_mib,
                          const char *warning)
{
    assert_loads(f, flags, NULL);
    assert_int_equal(f->config.memory_max_bytes, memory_mib << 20);
    assert_int_equal(f->config.cache_bytes, cache_mib << 20);
    assert_int_equal(config_memory_warning(&f->config, f->errmsg), warning != NULL);
    assert_says(f, FLAGS(warning));
}

static void memory_follows_the_machine_and_warns_if_it_cannot_fit(void **state)
{
    struct fixture *f = *state;
    assert_memory(f, FLAGS(NODE, SEEDS), 1024, 256, NULL);
    assert_memory(f, FLAGS(NODE, SEEDS, "--memory.max.bytes=auto"), 4096, 1024, NULL);
    assert_memory(f, FLAGS(NODE, SEEDS, "--memory.max.bytes=128M"), 128, 32, NULL);
    assert_memory(f, FLAGS(NODE, SEEDS, "--memory.max.bytes=8G"), 8192, 2048, "the machine's RAM is only 8G");
    limit_memory(f, 512);
    assert_memory(f, FLAGS(NODE, SEEDS), 256, 64, NULL);
    assert_memory(f, FLAGS(NODE, SEEDS, "--memory.max.bytes=auto"), 256, 64, NULL);
    assert_memory(f, FLAGS(NODE, SEEDS, "--memory.max.bytes=1G"), 1024, 256, "limit of the cgroup is only 512M");
    assert_memory(f, FLAGS(NODE, SEEDS, "--cache.bytes=256M"), 512, 256, "auto (256M) and remove cache.bytes");
    limit_memory(f, 200);
    assert_memory(f, FLAGS(NODE, SEEDS), 128, 32, "needs at least 256M");
}

static void connections_and_their_buffers_follow_the_cgroup(void **state)
{
    struct fixture *f = *state;
    static const uint32_t mib_connections_kib[][3] = {{512, 2048, 64}, {4096, 10000, 512}, {8192, 10000, 0}};
    assert_loads(f, FLAGS(NODE, SEEDS), NULL);
    assert_int_equal(f->config.socket_buffer_bytes, 0);
    for (size_t i = 0; i < sizeof mib_connections_kib / sizeof mib_connections_kib[0]; i++) {
        limit_memory(f, mib_connections_kib[i][0]);
        assert_loads(f, FLAGS(NODE, SEEDS), NULL);
        assert_int_equal(f->config.connections_max, mib_connections_kib[i][1]);
        assert_int_equal(f->config.socket_buffer_bytes, mib_connections_kib[i][2] << 10);
    }
    limit_memory(f, 512);
    assert_loads(f, FLAGS(NODE, SEEDS, "--connections.max=9000", "--socket.buffer.bytes=0"), NULL);
    assert_int_equal(f->config.connections_max, 9000);
    assert_int_equal(f->config.socket_buffer_bytes, 0);
}

static void the_pool_follows_the_cores(void **state)
{
    struct fixture *f = *state;
    static const uint32_t cores_and_threads[][2] = {{1, 2}, {11, 2}, {12, 3}, {32, 8}, {256, 8}};
    for (size_t i = 0; i < sizeof cores_and_threads / sizeof cores_and_threads[0]; i++) {
        f->machine.cores = cores_and_threads[i][0];
        assert_loads(f, FLAGS(NODE, SEEDS), NULL);
        assert_int_equal(f->config.threads_pool, cores_and_threads[i][1]);
    }
    assert_loads(f, FLAGS(NODE, SEEDS, "--threads.pool=1"), NULL);
    assert_int_equal(f->config.threads_pool, 1);
    assert_fails(f, FLAGS(NODE, SEEDS, "--threads.pool="), NULL, "the value is empty");
}

static void io_threads_follow_the_cores(void **state)
{
    struct fixture *f = *state;
    static const uint32_t cores_and_threads[][2] = {{1, 0}, {3, 0}, {4, 2}, {7, 3}, {32, 16}, {256, 16}};
    for (size_t i = 0; i < sizeof cores_and_threads / sizeof cores_and_threads[0]; i++) {
        f->machine.cores = cores_and_threads[i][0];
        assert_loads(f, FLAGS(NODE, SEEDS), NULL);
        assert_int_equal(f->config.io_threads, cores_and_threads[i][1]);
    }
    assert_int_equal(f->config.io_threshold_bytes_per_s, 16 << 20);
    assert_loads(f, FLAGS(NODE, SEEDS, "--io.threads=0", "--io.threshold.bytes.per.second=0"), NULL);
    assert_int_equal(f->config.io_threads, 0);
    assert_int_equal(f->config.io_threshold_bytes_per_s, 0);
    assert_fails(f, FLAGS(NODE, SEEDS, "--io.threads=65"), NULL, "64");
}

static void auto_is_printed_as_auto_and_can_be_overridden(void **state)
{
    struct fixture *f = *state;
    struct statvfs disk;
    char data_dir[256];
    assert_int_equal(statvfs(f->dir, &disk), 0);
    snprintf(data_dir, sizeof data_dir, "--data.dir=%s/new", f->dir);
    write_text(f, "log.max.bytes = auto\nmemory.max.bytes = auto\n");
    assert_loads(f, FLAGS("--print-config", data_dir), NULL);
    assert_int_equal(f->config.log_max_bytes >> 20, ((uint64_t)disk.f_blocks * disk.f_frsize * 95 / 100) >> 20);
    char *text = printed(&f->config);
    assert_non_null(strstr(text, "\nlog.max.bytes = auto\n"));
    assert_non_null(strstr(text, "\nmemory.max.bytes = auto\n"));
    assert_non_null(strstr(text, "\n#cache.bytes = "));
    free(text);
    assert_memory(f, FLAGS(NODE, SEEDS, "--log.max.bytes=2G", "--memory.max.bytes=512M"), 512, 128, NULL);
    assert_int_equal(f->config.log_max_bytes, UINT64_C(2) << 30);
    snprintf(data_dir, sizeof data_dir, "--data.dir=%s/missing/new", f->dir);
    assert_fails(f, FLAGS(NODE, SEEDS, data_dir), NULL, "log.max.bytes = auto", "missing/new");
    assert_fails(f, FLAGS(NODE, SEEDS, "--cache.bytes=auto"), NULL, "cache.bytes = \"auto\"");
    assert_fails(f, FLAGS(NODE, SEEDS, "--memory.max.bytes=all"), NULL, "or auto");
}

static void printing_works_before_all_is_given_and_keeps_defaults(void **state)
{
    struct fixture *f = *state;
    assert_loads(f, FLAGS("--print-config"), NULL);
    assert_int_equal(f->config.action, CONFIG_PRINT);
    char *text = printed(&f->config);
    assert_non_null(strstr(text, "\n#node.id = 1\n"));
    assert_non_null(strstr(text, "\nlog.max.bytes = 16G\n"));
    write_text(f, text);
    assert_loads(f, FLAGS(NODE, SEEDS), NULL);
    assert_int_equal(f->config.log_max_bytes, UINT64_C(16) << 30);
    free(text);
}

static void the_shipped_file_is_what_is_printed_by_default(void **state)
{
    struct fixture *f = *state;
    assert_loads(f, FLAGS("--config", "/dev/null", "--print-config"), NULL);
    char *text = printed(&f->config);
    FILE *file = fopen(CAIRN_SOURCE_DIR "/deploy/cairnd.conf", "r");
    assert_non_null(file);
    char *shipped = calloc(1, CONFIG_FILE_MAX_BYTES);
    assert_non_null(shipped);
    assert_true(fread(shipped, 1, CONFIG_FILE_MAX_BYTES - 1, file) > 0);
    fclose(file);
    assert_string_equal(shipped, text);
    free(shipped);
    free(text);
}

/* The examples must fit together. */
static void the_shipped_file_with_every_key_uncommented_is_a_configuration(void **state)
{
    struct fixture *f = *state;
    assert_loads(f, FLAGS("--config", "/dev/null", "--print-config"), NULL);
    char *text = printed(&f->config);
    for (char *p = text; (p = strstr(p, "\n#")) != NULL; p++) {
        if (p[2] != ' ') {
            p[1] = ' ';
        }
    }
    write_text(f, text);
    assert_loads(f, NULL, NULL);
    for (uint32_t i = 0; i < config_n_keys; i++) {
        assert_int_equal(f->config.origin[i].source, CONFIG_FILE);
    }
    free(text);
}

static void help_names_every_key_that_can_be_printed(void **state)
{
    struct fixture *f = *state;
    char *help = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&help, &size);
    assert_non_null(out);
    config_help(out);
    assert_int_equal(fclose(out), 0);
    assert_loads(f, FLAGS("--print-config"), NULL);
    char *text = printed(&f->config);
    unsigned keys = 0;
    char *rest = text;
    for (char *line = strsep(&rest, "\n"); line != NULL; line = strsep(&rest, "\n")) {
        char flag[128];
        char *equals = strstr(line, " = ");
        line += *line == '#';
        if (*line == ' ' || equals == NULL) {
            continue;
        }
        snprintf(flag, sizeof flag, "--%.*s=", (int)(equals - line), line);
        assert_non_null(strstr(help, flag));
        keys++;
    }
    assert_int_equal(keys, config_n_keys);
    free(text);
    free(help);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(defaults_and_what_is_required_make_a_configuration),
        TEST(flags_override_the_environment_overrides_the_file),
        TEST(values_are_accepted_as_compose_hands_them_over),
        TEST(quotes_around_a_path_or_a_name_stay_with_a_warning),
        TEST(an_earlier_sample_does_not_make_offsets_expire),
        TEST(the_file_is_the_flag_s_then_the_environment_s_then_the_default),
        TEST(flags_come_with_equals_or_a_space_and_a_bool_alone),
        TEST(comments_blank_lines_spaces_dos_lines_and_a_byte_order_mark_are_fine),
        TEST(help_and_version_work_whatever_else_is_wrong),
        TEST(an_unknown_key_is_an_error_wherever_it_stands),
        TEST(what_kubernetes_injects_is_ignored_with_a_warning),
        TEST(kafkas_keys_lead_to_their_equivalents),
        TEST(every_key_of_kafka_has_advice_that_names_real_keys),
        TEST(a_key_given_twice_is_an_error),
        TEST(lines_and_arguments_that_are_no_settings_are_errors),
        TEST(a_file_that_is_named_must_be_there_and_be_text),
        TEST(what_is_required_is_asked_for_by_all_its_names),
        TEST(numbers_have_digits_only_and_a_range),
        TEST(sizes_take_suffixes_of_1024),
        TEST(other_types_are_checked_too),
        TEST(what_is_foreign_cannot_forge_a_second_line),
        TEST(addresses_are_host_and_port),
        TEST(seeds_are_ids_at_addresses_each_once),
        TEST(listeners_have_names_each_once),
        TEST(the_own_seed_leads_to_the_own_peer_listener),
        TEST(listeners_can_be_reached_and_do_not_collide),
        TEST(kafkas_listeners_are_of_the_same_row),
        TEST(keys_of_tokens_cross_no_network_in_plaintext),
        TEST(sizes_and_times_fit_together),
        TEST(places_are_tried_and_nothing_is_left_behind),
        TEST(a_full_disk_is_no_wrong_configuration),
        TEST(what_is_printed_reads_back_the_same),
        TEST(memory_follows_the_machine_and_warns_if_it_cannot_fit),
        TEST(connections_and_their_buffers_follow_the_cgroup),
        TEST(the_pool_follows_the_cores),
        TEST(io_threads_follow_the_cores),
        TEST(auto_is_printed_as_auto_and_can_be_overridden),
        TEST(printing_works_before_all_is_given_and_keeps_defaults),
        TEST(the_shipped_file_is_what_is_printed_by_default),
        TEST(the_shipped_file_with_every_key_uncommented_is_a_configuration),
        TEST(help_names_every_key_that_can_be_printed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
