/* The cairn command as people and scripts run it: its text, its JSON, its exit codes. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "tests/unit/client/check.h"
#include "tests/unit/client/world_group.h"

#define OUTPUT_MAX 65536

struct run {
    int code;
    char out[OUTPUT_MAX];
};

static void run(struct run *r, struct server *s, const char *arguments)
{
    char line[2048];
    FILE *pipe;
    size_t n;

    snprintf(line, sizeof line, "export CAIRN_BOOTSTRAP=%s; (%s) 2>&1", s->bootstrap, arguments);
    pipe = popen(line, "r");
    assert_non_null(pipe);
    n = fread(r->out, 1, sizeof r->out - 1, pipe);
    r->out[n] = '\0';
    r->code = WEXITSTATUS(pclose(pipe));
}

#define expect(r, code_wanted, words)                                                                                  \
    do {                                                                                                               \
        if ((r)->code != (code_wanted) || strstr((r)->out, words) == NULL) {                                           \
            print_error("exit %d, wanted %d with \"%s\"; said:\n%s\n", (r)->code, code_wanted, words, (r)->out);       \
        }                                                                                                              \
        assert_int_equal((r)->code, code_wanted);                                                                      \
        assert_non_null(strstr((r)->out, words));                                                                      \
    } while (0)

static void help_and_usage(void **state)
{
    struct server s;
    struct run r;

    server_start(&s, 1, 1);
    run(&r, &s, CAIRN_CLI " --help");
    expect(&r, 0, "topic create");
    run(&r, &s, CAIRN_CLI " --version");
    expect(&r, 0, "cairn ");
    run(&r, &s, CAIRN_CLI " produce --help");
    expect(&r, 0, "Examples:");
    run(&r, &s, CAIRN_CLI " topic creat x");
    expect(&r, 2, "did you mean");
    run(&r, &s, CAIRN_CLI " produce --topik x");
    expect(&r, 2, "--topik is not an option of this command");
    run(&r, &s, CAIRN_CLI " consume -f1");
    expect(&r, 2, "-1 is not an option of this command");
    run(&r, &s, CAIRN_CLI " consume --follow=yes");
    expect(&r, 2, "--follow takes no value");
    run(&r, &s, CAIRN_CLI " produce -t");
    expect(&r, 2, "--topic needs a value");
    run(&r, &s, CAIRN_CLI " topic --help");
    expect(&r, 0, "topic describe");
    run(&r, &s, CAIRN_CLI " help topic create");
    expect(&r, 0, "--replication");
    run(&r, &s, CAIRN_CLI " help nonsense");
    expect(&r, 2, "there is no command \"nonsense\"");
    run(&r, &s, CAIRN_CLI " --json topic list");
    expect(&r, 0, "\"partitions\": 1");
    run(&r, &s, CAIRN_CLI " --jsen topic list");
    expect(&r, 2, "--jsen is not an option of this command");
    run(&r, &s, CAIRN_CLI " topic create");
    expect(&r, 2, "NAME is missing");
    run(&r, &s, CAIRN_CLI " topic create x --partitions many");
    expect(&r, 2, "\"many\" is not allowed");
    run(&r, &s, CAIRN_CLI " produce");
    expect(&r, 2, "--topic is missing");
    run(&r, &s, CAIRN_CLI " cluster status --bootstrap nonsense");
    expect(&r, 2, "is not HOST:PORT");
    server_stop(&s);
}

static void cluster_and_topics(void **state)
{
    struct server s;
    struct run r;

    server_start(&s, 3, 2);
    run(&r, &s, CAIRN_CLI " cluster status");
    expect(&r, 0, "ADDRESS");
    run(&r, &s, CAIRN_CLI " cluster status --json");
    expect(&r, 0, "\"partitions_without_leader\"");
    run(&r, &s, CAIRN_CLI " topic create things --partitions 2 --config a=b");
    expect(&r, 0, "Created topic things");
    run(&r, &s, CAIRN_CLI " topic create " WORLD_TOPIC);
    expect(&r, 1, "exists");
    run(&r, &s, CAIRN_CLI " topic create " WORLD_TOPIC " --if-missing");
    expect(&r, 0, "exists");
    run(&r, &s, CAIRN_CLI " topic list");
    expect(&r, 0, WORLD_TOPIC);
    run(&r, &s, CAIRN_CLI " topic describe " WORLD_TOPIC " --offsets");
    expect(&r, 0, "PREFERRED");
    run(&r, &s, CAIRN_CLI " topic describe nope --json");
    expect(&r, 1, "nope");
    run(&r, &s, CAIRN_CLI " cluster status --bootstrap 127.0.0.1:1 --timeout 300ms");
    expect(&r, 3, "127.0.0.1:1");
    server_stop(&s);
}

/* Each node knows only its own log, so the command asks all nodes. */
static void cluster_status_names_a_full_log(void **state)
{
    static const uint64_t log_bytes[] = {0, 10, 101, 85}; /* of 100, by node */
    struct server s;
    struct run r;

    server_start(&s, 1, 4);
    run(&r, &s, CAIRN_CLI " cluster status");
    expect(&r, 0, "0%");
    assert_null(strstr(r.out, "full"));
    pthread_mutex_lock(&s.mutex);
    memcpy(s.world.log_bytes, log_bytes, sizeof log_bytes);
    pthread_mutex_unlock(&s.mutex);
    run(&r, &s, CAIRN_CLI " cluster status");
    expect(&r, 0, "The log of node 2 is full");
    expect(&r, 0, "The log of node 3 is nearly full (85%)");
    assert_null(strstr(r.out, "The log of node 1"));
    run(&r, &s, CAIRN_CLI " cluster status --json");
    expect(&r, 0, "\"log_full\": true");
    server_stop(&s);
}

static void an_old_node_is_refused(void **state)
{
    struct server s;
    struct run r;

    world_node_release = "0.7.9";
    server_start(&s, 1, 4);
    run(&r, &s, CAIRN_CLI " topic list --timeout 1s");
    server_stop(&s);
    world_node_release = "0.10.0";
    expect(&r, 3, "runs release 0.7.9, and this client needs 0.8.0 or later");
}

static void lines_go_in_and_come_out(void **state)
{
    struct server s;
    struct run r;
    char log[] = "/tmp/cairn-test-acks-XXXXXX";
    char line[512];
    int fd = mkstemp(log);

    assert_true(fd >= 0);
    close(fd);
    server_start(&s, 1, 3);
    snprintf(line, sizeof line,
             "printf 'a:1\\nb:2\\n\\nlast' | " CAIRN_CLI " produce -t " WORLD_TOPIC " -K : --key-optional --ack-log %s",
             log);
    run(&r, &s, line);
    expect(&r, 0, "4 of 4 records acknowledged");
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --format '%o=%k,%v;'");
    expect(&r, 0, "0=a,1;1=b,2;2=,;3=,last;");
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --from 1 -n 1 --json");
    expect(&r, 0, "\"offset\":1,");
    expect(&r, 0, "\"key\":\"b\",\"value\":\"2\"");
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --from later");
    expect(&r, 2, "only earliest, latest or an offset");
    snprintf(line, sizeof line, "cut -d' ' -f1,2,4 %s", log);
    run(&r, &s, line);
    expect(&r, 0, "0 0 a\n0 1 b\n0 2 \n0 3 \n");
    unlink(log);
    run(&r, &s, "echo x | " CAIRN_CLI " produce -t " WORLD_TOPIC " --json --input text");
    expect(&r, 0, "\"acknowledged\": 1, \"unknown\": 0, \"failed\": 0");
    server_stop(&s);
}

/* Each line becomes one complete record, or an error that names the line. */
static void lines_lose_nothing(void **state)
{
    struct server s;
    struct run r;

    server_start(&s, 1, 7);
    run(&r, &s, "printf 'a\\tb\n\\\\\n' | " CAIRN_CLI " produce -t " WORLD_TOPIC " -K '\\t'");
    expect(&r, 1, "standard input, line 2: the key delimiter is missing");
    expect(&r, 1, "1 of 1 records acknowledged");
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --format '%k=%v;'");
    expect(&r, 0, "a=b;");
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " -n 0 | wc -c");
    expect(&r, 0, "0\n");
    run(&r, &s, "head -c 3000000 /dev/zero | tr '\\0' x | " CAIRN_CLI " produce -z zstd -t " WORLD_TOPIC);
    expect(&r, 0, "1 of 1 records acknowledged");
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --from 1 | wc -c");
    expect(&r, 0, "3000001\n");
    server_stop(&s);
}

/* produce reads what consume writes: keys, headers, nulls, times and any bytes. */
static void json_comes_back_as_it_went(void **state)
{
    static const char *const records =
        "{\"timestamp_ms\":1700000000001,\"key\":\"k\",\"value\":\"v\\u0000\\n\"}\n"
        "{\"timestamp_ms\":1700000000002,\"key\":null,\"value\":null}\n"
        "{\"timestamp_ms\":-1,\"key\":null,\"value\":\"a record without a time\"}\n"
        "{\"timestamp_ms\":1700000000003,\"key\":\"\",\"value\":\"\"}\n"
        "{\"timestamp_ms\":1700000000004,\"key_base64\":\"/w==\",\"value_base64\":\"gIGC\",\"headers\":["
        "{\"key\":\"h\",\"value_base64\":\"/v8=\"},{\"key\":\"h\",\"value\":null},{\"key\":\"\",\"value\":\"\"}]}\n";
    struct server s;
    struct run first;
    struct run r;
    char path[] = "/tmp/cairn-test-json-XXXXXX";
    char line[512];
    int fd = mkstemp(path);

    assert_true(fd >= 0);
    assert_int_equal(write(fd, records, strlen(records)), strlen(records));
    close(fd);
    server_start(&s, 1, 8);
    snprintf(line, sizeof line, CAIRN_CLI " produce -t " WORLD_TOPIC " --json %s", path);
    run(&r, &s, line);
    expect(&r, 0, "\"acknowledged\": 5");
    run(&first, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --json | cut -d, -f4-");
    snprintf(line, sizeof line, "cut -c2- %s", path);
    run(&r, &s, line);
    assert_string_equal(first.out, r.out);
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --json | " CAIRN_CLI " produce -t " WORLD_TOPIC " --input json");
    expect(&r, 0, "5 of 5 records acknowledged");
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --from 5 --json | cut -d, -f4-");
    assert_string_equal(first.out, r.out);
    run(&r, &s, "printf '{\"value\":1}\n' | " CAIRN_CLI " produce -t " WORLD_TOPIC " --json");
    expect(&r, 1, "line 1: \"value\" is neither a text nor null");
    run(&r, &s, "echo x | " CAIRN_CLI " produce -t " WORLD_TOPIC " --json --input json");
    expect(&r, 1, "line 1: not a JSON object");
    run(&r, &s, "printf '{\"order\":1}\nx\n{\"value\":\"y\"}\n' | " CAIRN_CLI " produce -t " WORLD_TOPIC " --json");
    expect(&r, 0, "warning: the first line of standard input is not a JSON record");
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --from 10");
    assert_string_equal(r.out, "{\"order\":1}\nx\n{\"value\":\"y\"}\n");
    run(&r, &s, "echo '{\"value_base64\":\"a=b=\"}' | " CAIRN_CLI " produce -t " WORLD_TOPIC " --json");
    expect(&r, 1, "is not base64");
    unlink(path);
    server_stop(&s);
}

/* Produces one record, which the server refuses with @error until the delivery timeout. The command can only report
 * the error if it got that far, which a second request shows. */
static void produce_until_timeout(struct run *r, struct server *s, int error)
{
    const int refusals = 1000000;
    int requests = 0;

    for (int timeout_ms = 300; requests < 2; timeout_ms *= 2) {
        char command[1024];
        assert_true(timeout_ms < 60000);
        pthread_mutex_lock(&s->mutex);
        s->world.force_produce_error = error;
        s->world.force_produce_count = refusals;
        pthread_mutex_unlock(&s->mutex);
        snprintf(command, sizeof command, "echo x | %s produce -t %s --delivery-timeout %dms", CAIRN_CLI, WORLD_TOPIC,
                 timeout_ms);
        run(r, s, command);
        pthread_mutex_lock(&s->mutex);
        requests = refusals - (int)s->world.force_produce_count;
        pthread_mutex_unlock(&s->mutex);
    }
}

static void unknown_outcomes_end_with_one(void **state)
{
    struct server s;
    struct run r;

    server_start(&s, 1, 4);
    produce_until_timeout(&r, &s, ERR_UNKNOWN_OUTCOME);
    expect(&r, 1, "1 with unknown outcome");
    produce_until_timeout(&r, &s, ERR_NO_SPACE);
    expect(&r, 1, "ended with: no space left");
    pthread_mutex_lock(&s.mutex);
    s.world.force_produce_error = ERR_INVALID_RECORD;
    pthread_mutex_unlock(&s.mutex);
    run(&r, &s, "echo x | " CAIRN_CLI " produce -t " WORLD_TOPIC);
    expect(&r, 1, "1 certainly not written");
    server_stop(&s);
}

static void benches_tell_numbers(void **state)
{
    struct server s;
    struct run r;

    server_start(&s, 2, 5);
    run(&r, &s, CAIRN_CLI " bench produce -t " WORLD_TOPIC " --records 20000 --size 100 --json");
    expect(&r, 0, "\"records\":20000");
    expect(&r, 0, "\"p99_9\"");
    run(&r, &s, CAIRN_CLI " bench produce -t " WORLD_TOPIC " --rate 1000 --seconds 500ms");
    expect(&r, 0, "latency: p50");
    run(&r, &s, CAIRN_CLI " bench latency -t " WORLD_TOPIC " --records 50 --warmup 0");
    expect(&r, 0, "latency: p50");
    run(&r, &s, CAIRN_CLI " bench consume -t " WORLD_TOPIC " --records 20000 --json");
    expect(&r, 0, "\"bench\":\"consume\"");
    server_stop(&s);
}

static void groups_are_seen_and_set(void **state)
{
    struct world_group group;
    struct server s;
    struct run r;
    uint32_t leader;

    server_start(&s, 2, 6);
    world_group_serve(&group, &s);
    run(&r, &s, "printf 'a:1\\nb:2\\nc:3\\nd:4\\n' | " CAIRN_CLI " produce -t " WORLD_TOPIC " --partition 1");
    expect(&r, 0, "4 of 4 records acknowledged");
    run(&r, &s, CAIRN_CLI " group describe billing");
    expect(&r, 1, "not known");
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --group billing -n 3 --format '%o,'");
    expect(&r, 0, "0,1,2,");
    run(&r, &s, CAIRN_CLI " group lag billing");
    expect(&r, 0, "1 record behind");
    run(&r, &s, CAIRN_CLI " group lag billing --json");
    expect(&r, 0, "\"lag\": 1");
    expect(&r, 0, "\"lag_seconds\": 1.0");
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --group billing --format '%o,'");
    expect(&r, 0, "3,");
    run(&r, &s, CAIRN_CLI " group list");
    expect(&r, 0, "billing");
    run(&r, &s, CAIRN_CLI " group describe billing --json");
    expect(&r, 0, "\"state\": \"Empty\"");
    pthread_mutex_lock(&s.mutex);
    leader = s.world.partitions[1].leader;
    s.world.partitions[1].leader = 0;
    pthread_mutex_unlock(&s.mutex);
    run(&r, &s, CAIRN_CLI " group lag billing");
    expect(&r, 1, "the lag of 1 partition is not known; " WORLD_TOPIC " partition 1");
    run(&r, &s, CAIRN_CLI " group describe billing --json");
    expect(&r, 1, "\"lag\": null");
    pthread_mutex_lock(&s.mutex);
    s.world.partitions[1].leader = leader;
    pthread_mutex_unlock(&s.mutex);
    run(&r, &s, CAIRN_CLI " group reset-offsets billing --topic " WORLD_TOPIC " --to-earliest");
    expect(&r, 0, "Nothing is changed yet");
    assert_int_equal(world_group_served_offset(&group, &s, "billing", 1), 4);
    run(&r, &s, CAIRN_CLI " group reset-offsets billing --topic " WORLD_TOPIC ":1 --shift-by -3 --execute");
    expect(&r, 0, "Offsets of group billing are set");
    assert_int_equal(world_group_served_offset(&group, &s, "billing", 1), 1);
    run(&r, &s, CAIRN_CLI " group reset-offsets billing --all-topics --to-offset 1000 --execute");
    expect(&r, 1, "ends at offset 4");
    run(&r, &s, CAIRN_CLI " group reset-offsets billing --all-topics --shift-by 1000 --execute --json");
    expect(&r, 0, "\"new\": 4");
    assert_int_equal(world_group_served_offset(&group, &s, "billing", 1), 4); /* the end */
    run(&r, &s, CAIRN_CLI " group reset-offsets billing --all-topics");
    expect(&r, 2, "one of --to-offset");
    run(&r, &s, CAIRN_CLI " group reset-offsets billing --to-latest");
    expect(&r, 2, "which topics?");
    run(&r, &s, CAIRN_CLI " group reset-offsets billing --all-topics --to-datetime yesterday");
    expect(&r, 2, "is not a time like");
    run(&r, &s, CAIRN_CLI " group reset-offsets billing --topic " WORLD_TOPIC ":7 --to-latest");
    expect(&r, 2, "\"7\" is not allowed");
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --group billing --from 3");
    expect(&r, 2, "a group begins at what it has committed");
    run(&r, &s, CAIRN_CLI " group delete billing");
    expect(&r, 0, "Deleted group billing");
    run(&r, &s, CAIRN_CLI " group delete billing");
    expect(&r, 1, "not known");
    run(&r, &s, CAIRN_CLI " group reset-offsets --help");
    expect(&r, 0, "--no-dry-run");
    server_stop(&s);
    world_group_close(&group);
}

#define SLOW_RECORDS "200000"

#define WAIT_FOR_A_FULL_PIPE                                                                                           \
    "import fcntl, termios, time\n"                                                                                    \
    "while int.from_bytes(fcntl.ioctl(0, termios.FIONREAD, bytes(4)), \"little\") < 60000: time.sleep(0.05)"

/* Nobody reads the output until the pipe is full, and the command is stopped then. It must name the last record
 * correctly, and the last line must be complete. */
static void a_stopped_consume_names_what_was_read(void **state)
{
    struct world_group group;
    struct server s;
    struct run r;
    char path[] = "/tmp/cairn-test-slow-XXXXXX";
    unsigned long long told[2];
    long long last;
    char line[1500];
    char *at;
    int fd = mkstemp(path);

    assert_true(fd >= 0);
    close(fd);
    server_start(&s, 1, 11);
    world_group_serve(&group, &s);
    run(&r, &s, "seq 0 " SLOW_RECORDS " | " CAIRN_CLI " produce -t " WORLD_TOPIC);
    expect(&r, 0, "records acknowledged in");
    for (int grouped = 0; grouped < 2; grouped++) {
        snprintf(line, sizeof line,
                 "{ " CAIRN_CLI " consume -t " WORLD_TOPIC " %s -f --from earliest & p=$!; "
                 "while kill -0 $p && [ ! -e %s.full ]; do sleep 0.05; done; "
                 "kill -TERM $p; touch %s.sent; wait $p; echo status $? >&2; } | "
                 "{ python3 -c '" WAIT_FOR_A_FULL_PIPE "'; touch %s.full; "
                 "until [ -e %s.sent ]; do sleep 0.05; done; sleep 0.3; cat >%s; rm %s.full %s.sent; }",
                 grouped ? "--group slow" : "", path, path, path, path, path, path, path);
        run(&r, &s, line);
        expect(&r, 0, "status 143");
        expect(&r, 0, "stopped by SIGTERM after ");
        at = strstr(r.out, "stopped by SIGTERM after ");
        assert_int_equal(sscanf(at, "stopped by SIGTERM after %llu records; the last one: partition 0, offset %llu",
                                &told[0], &told[1]),
                         2);
        assert_true(told[0] < 100000); /* a pipe's worth */
        assert_int_equal(told[1], told[0] - 1);
        snprintf(line, sizeof line, "wc -l <%s; tail -c 1 %s | od -An -c; tail -n 1 %s", path, path, path);
        run(&r, &s, line);
        assert_int_equal(atoll(r.out), told[0]);
        expect(&r, 0, "\\n");
        last = atoll(strstr(r.out, "\\n") + 2);
        assert_int_equal(last, told[1]);
    }
    /* The command has left the group. So the next member gets the partition at once, and continues there. */
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --group slow -n 1 --timeout 3s");
    expect(&r, 0, "");
    assert_int_equal(atoll(r.out), told[0]);
    unlink(path);
    server_stop(&s);
    world_group_close(&group);
}

/* The server reports one second of lag for each record. */
static void a_lag_of_days_is_not_capped(void **state)
{
    struct world_group group;
    struct server s;
    struct run r;

    server_start(&s, 1, 4);
    world_group_serve(&group, &s);
    pthread_mutex_lock(&s.mutex);
    world_append(&s.world, 0, 1, CODEC_NONE);
    pthread_mutex_unlock(&s.mutex);
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --group late --from earliest -n 1");
    expect(&r, 0, "");
    pthread_mutex_lock(&s.mutex);
    s.world.partitions[0].next_offset += (int64_t)7 * 86400;
    pthread_mutex_unlock(&s.mutex);
    run(&r, &s, CAIRN_CLI " group lag late");
    expect(&r, 0, "7.0 days");
    server_stop(&s);
    world_group_close(&group);
}

/* If the result is not complete, the exit status is not 0. */
static void what_is_missing_is_no_success(void **state)
{
    struct world_group group;
    struct server s;
    struct run r;

    server_start(&s, 2, 15);
    world_group_serve(&group, &s);
    pthread_mutex_lock(&s.mutex);
    world_append(&s.world, 0, 10, CODEC_NONE);
    world_append(&s.world, 1, 10, CODEC_NONE);
    s.world.partitions[1].leader = 0;
    s.world.log_bytes[3] = 1; /* so that the status names this node */
    s.world.node_deaf[3] = true;
    pthread_mutex_unlock(&s.mutex);
    run(&r, &s, CAIRN_CLI " bench consume -t " WORLD_TOPIC " --timeout 3s");
    expect(&r, 1, WORLD_TOPIC " partition 1 did not answer");
    expect(&r, 1, "10 records");
    run(&r, &s, "echo a:b | timeout 10 " CAIRN_CLI " produce -t " WORLD_TOPIC " -K : -p 1 --timeout 1s");
    expect(&r, 1, "certainly not written");
    run(&r, &s, CAIRN_CLI " group list --timeout 2s --json");
    expect(&r, 1, "1 node did not answer, or a coordinator has no leader; groups may be missing");
    expect(&r, 1, "\"nodes_silent\": 1");
    server_stop(&s);
    world_group_close(&group);
}

static void answer_slowly(struct world *w)
{
    nanosleep(&(struct timespec){.tv_nsec = 200000000}, NULL);
}

/* --timeout is for each answer, not for all of them. */
static void a_cluster_that_answers_is_not_given_up(void **state)
{
    struct server s;
    struct run r;

    server_start(&s, 8, 17);
    pthread_mutex_lock(&s.mutex);
    s.world.tick = answer_slowly;
    pthread_mutex_unlock(&s.mutex);
    run(&r, &s, CAIRN_CLI " topic describe " WORLD_TOPIC " --offsets --timeout 3"); /* 16 answers */
    expect(&r, 0, "PREFERRED");
    server_stop(&s);
}

static void json_lines_are_checked(void **state)
{
    static const char *const cases[][2] = {
        {"{\"value\":\"a\",\"header\":[]}", "line 2: \"header\" is not known here"},
        {"{\"value\":\"a\",\"value_base64\":\"YQ==\"}", "line 2: \"value\" and \"value_base64\" are both given"},
        {"{\"value\":\"a\",\"headers\":[{\"name\":\"x\"}]}", "line 2: \"name\" is not known here"},
        {"{\"value\":\"a\",\"timestamp_ms\":-99000000000000}", "line 2: send to " WORLD_TOPIC ": timestamp_ms -99"},
    };
    struct server s;
    struct run r;

    server_start(&s, 1, 16);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char line[512];

        snprintf(line, sizeof line,
                 "printf '%%s\\n' '{\"value\":null}' '%s' | " CAIRN_CLI " produce -t " WORLD_TOPIC " --json",
                 cases[i][0]);
        run(&r, &s, line);
        expect(&r, 1, cases[i][1]);
    }
    /* Writing to the fifo waits until the command opens it, and by then it handles signals. */
    run(&r, &s,
        "d=$(mktemp -d); mkfifo $d/in; " CAIRN_CLI " produce -t " WORLD_TOPIC " --bootstrap 127.0.0.1:1 $d/in & p=$!; "
        "echo x | timeout 60 tee $d/in >/dev/null; rm -r $d; sleep 0.3; kill -TERM $p; wait $p");
    expect(&r, 143, "stopped by SIGTERM before anything was sent");
    server_stop(&s);
}

static void set_missing(struct server *s, bool missing)
{
    pthread_mutex_lock(&s->mutex);
    s->world.topic_missing = missing;
    s->world.partitions[0].leader = missing ? 0 : 1;
    pthread_mutex_unlock(&s->mutex);
}

static void *delete_later(void *arg)
{
    sleep(1);
    set_missing(arg, true);
    return NULL;
}

static void a_member_hears_that_its_topic_is_gone(void **state)
{
    struct world_group group;
    struct server s;
    struct run r;
    pthread_t thread;

    server_start(&s, 1, 12);
    world_group_serve(&group, &s);
    pthread_create(&thread, NULL, delete_later, &s);
    run(&r, &s, "timeout 20 " CAIRN_CLI " consume -t " WORLD_TOPIC " --group billing --follow");
    expect(&r, 1, WORLD_TOPIC);
    pthread_join(thread, NULL);
    set_missing(&s, false);
    server_stop(&s);
    world_group_close(&group);
}

static void consume_skips_damage_and_says_so(void **state)
{
    struct server s;
    struct run r;

    server_start(&s, 1, 13);
    pthread_mutex_lock(&s.mutex);
    for (int i = 0; i < 4; i++) {
        world_append(&s.world, 0, 10, CODEC_NONE);
    }
    s.world.partitions[0].batches[1].bytes[s.world.partitions[0].batches[1].size - 1] ^= 1;
    s.world.partitions[0].batches[3].bytes[s.world.partitions[0].batches[3].size - 1] ^= 1;
    pthread_mutex_unlock(&s.mutex);
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --format '%o,'");
    expect(&r, 1, "20,21,22,23,24,25,26,27,28,29,");
    expect(&r, 1, "partition 0 at offset 10");
    expect(&r, 1, "partition 0 at offset 30");
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --format '%o,' -X on_damaged=retry");
    expect(&r, 1, "partition 0 at offset 10");
    assert_null(strstr(r.out, "20,"));
    struct world_group group;
    world_group_serve(&group, &s);
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --format '%o,' --group careful");
    expect(&r, 1, "partition 0 at offset 10");
    assert_int_equal(world_group_served_offset(&group, &s, "careful", 0), 10);
    server_stop(&s);
    world_group_close(&group);
}

static void consume_refuses_what_makes_no_sense(void **state)
{
    struct server s;
    struct run r;

    server_start(&s, 2, 14);
    pthread_mutex_lock(&s.mutex);
    world_append(&s.world, 0, 10, CODEC_NONE);
    world_append(&s.world, 1, 5, CODEC_NONE);
    pthread_mutex_unlock(&s.mutex);
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --from 999999999");
    expect(&r, 1, "--from 999999999 is after the end of " WORLD_TOPIC ", in each partition: the last offset is 9");
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --from 8 --format '%o,'");
    expect(&r, 0, "8,9,");
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --from 10");
    expect(&r, 0, "");
    run(&r, &s, CAIRN_CLI " consume -t " WORLD_TOPIC " --format '%v %q'");
    expect(&r, 2, "--format: %q is not a placeholder");
    server_stop(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(help_and_usage),
        cmocka_unit_test(cluster_and_topics),
        cmocka_unit_test(lines_go_in_and_come_out),
        cmocka_unit_test(unknown_outcomes_end_with_one),
        cmocka_unit_test(benches_tell_numbers),
        cmocka_unit_test(groups_are_seen_and_set),
        cmocka_unit_test(lines_lose_nothing),
        cmocka_unit_test(json_comes_back_as_it_went),
        cmocka_unit_test(cluster_status_names_a_full_log),
        cmocka_unit_test(an_old_node_is_refused),
        cmocka_unit_test(a_stopped_consume_names_what_was_read),
        cmocka_unit_test(what_is_missing_is_no_success),
        cmocka_unit_test(a_lag_of_days_is_not_capped),
        cmocka_unit_test(a_cluster_that_answers_is_not_given_up),
        cmocka_unit_test(json_lines_are_checked),
        cmocka_unit_test(a_member_hears_that_its_topic_is_gone),
        cmocka_unit_test(consume_skips_damage_and_says_so),
        cmocka_unit_test(consume_refuses_what_makes_no_sense),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
