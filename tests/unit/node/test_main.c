/* cairnd as a process: its exit status, signals, files and log lines. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#define LIMIT_MS 30000
#define STEP_MS 5
#define TEXT_SIZE 65536

struct fixture {
    char dir[128];
    char data_dir[192]; /* --data.dir=... */
    char errors[192];
    char out[TEXT_SIZE];
    pid_t running;
    uid_t user; /* that cairnd runs as; 0: as this process */
};

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    const char *base = getenv("TMPDIR");
    assert_non_null(f);
    snprintf(f->dir, sizeof f->dir, "%s/cairn-main-XXXXXX", base != NULL ? base : "/tmp");
    assert_non_null(mkdtemp(f->dir));
    snprintf(f->data_dir, sizeof f->data_dir, "--data.dir=%s/data", f->dir);
    snprintf(f->errors, sizeof f->errors, "%s/errors", f->dir);
    *state = f;
    return 0;
}

static bool is_given(const char *flag, const char *const *flags)
{
    for (; *flags != NULL; flags++) {
        if (strncmp(flag, *flags, strcspn(flag, "=") + 1) == 0) {
            return true;
        }
    }
    return false;
}

/* Starts cairnd on free ports with the options @more. Its output goes to @file. */
static pid_t start(struct fixture *f, const char *file, const char *const *more)
{
    const char *const usual[] = {"--config=/dev/null",
                                 "--cluster.seeds=1@127.0.0.1:0",
                                 "--peer.listen=127.0.0.1:0",
                                 "--kafka.listeners=kafka@127.0.0.1:0",
                                 "--log.file.bytes=32M",
                                 "--log.reserve.bytes=1M",
                                 f->data_dir};
    const char *argv[32] = {CAIRND};
    size_t n = 1;
    for (size_t i = 0; i < sizeof usual / sizeof usual[0]; i++) {
        if (!is_given(usual[i], more)) {
            argv[n++] = usual[i];
        }
    }
    for (; *more != NULL; more++) {
        argv[n++] = *more;
    }
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        int fd = open(file, O_WRONLY | O_CREAT | O_TRUNC, 0600);
        char *const environment[] = {NULL};
        if (fd >= 0 && dup2(fd, STDOUT_FILENO) >= 0 && dup2(fd, STDERR_FILENO) >= 0 &&
            (f->user == 0 || (setgid(f->user) == 0 && setuid(f->user) == 0))) {
            execve(CAIRND, (char *const *)(uintptr_t)argv, environment);
        }
        _exit(127);
    }
    return pid;
}

static void pause_step(void)
{
    struct timespec step = {.tv_nsec = STEP_MS * 1000000L};
    nanosleep(&step, NULL);
}

/* Its exit status; fails the test when it does not end. */
static int ended(pid_t pid)
{
    int status;
    for (int ms = 0; ms < LIMIT_MS; ms += STEP_MS) {
        pid_t got = waitpid(pid, &status, WNOHANG);
        if (got == pid) {
            assert_true(WIFEXITED(status));
            return WEXITSTATUS(status);
        }
        assert_int_equal(got, 0);
        pause_step();
    }
    kill(pid, SIGKILL);
    waitpid(pid, &status, 0);
    fail_msg("cairnd did not end");
    return -1;
}

static const char *text_of(struct fixture *f, const char *path)
{
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    f->out[fread(f->out, 1, sizeof f->out - 1, file)] = '\0';
    fclose(file);
    return f->out;
}

static int run(struct fixture *f, const char *const *more)
{
    int status = ended(start(f, f->errors, more));
    text_of(f, f->errors);
    return status;
}

#define FLAGS(...) ((const char *const[]){__VA_ARGS__, NULL})

static char *in_dir(struct fixture *f, const char *name, char path[256])
{
    snprintf(path, 256, "%s/%s", f->dir, name);
    return path;
}

/* Starts node 1 and waits until the file with its addresses exists. */
static void up(struct fixture *f)
{
    char log[256];
    char addresses[256];
    f->running = start(f, in_dir(f, "log", log),
                       FLAGS("--node.id=1", "--listeners=client@127.0.0.1:0", "--http.listen=127.0.0.1:0"));
    in_dir(f, "data/addresses", addresses);
    for (int ms = 0; access(addresses, F_OK) != 0; ms += STEP_MS) {
        if (ms >= LIMIT_MS || waitpid(f->running, NULL, WNOHANG) != 0) {
            fail_msg("cairnd did not start: %s", text_of(f, log));
        }
        pause_step();
    }
}

static void down(struct fixture *f)
{
    pid_t pid = f->running;
    f->running = 0;
    kill(pid, SIGTERM);
    assert_int_equal(ended(pid), 0);
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    char command[256];
    if (f->running > 0) {
        kill(f->running, SIGKILL);
        waitpid(f->running, NULL, 0);
    }
    snprintf(command, sizeof command, "rm -rf '%s'", f->dir);
    assert_int_equal(system(command), 0);
    free(f);
    return 0;
}

static void assert_one_line(const char *text, const char *part)
{
    const char *line = strstr(text, "cairnd: ");
    if (line == NULL || strstr(line, part) == NULL || strchr(line, '\n') != line + strlen(line) - 1) {
        fail_msg("not one line with \"%s\": %s", part, text);
    }
}

static void questions_are_answered_without_a_node(void **state)
{
    struct fixture *f = *state;
    char path[256];
    assert_int_equal(run(f, FLAGS("--version")), 0);
    assert_memory_equal(f->out, "cairnd ", 7);
    assert_int_equal(run(f, FLAGS("--help")), 0);
    assert_non_null(strstr(f->out, "examples:"));
    assert_int_equal(run(f, FLAGS("--print-config")), 0);
    assert_non_null(strstr(f->out, "\nlog.file.bytes = 32M\n"));
    assert_int_equal(run(f, FLAGS("--check-config", "--node.id=1")), 0);
    assert_string_equal(f->out, "ok\n");
    assert_int_not_equal(access(in_dir(f, "data", path), F_OK), 0);
}

static void wrong_configuration_is_one_line_and_status_2(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(run(f, FLAGS("--node.id=0")), 2);
    assert_one_line(f->out, "node.id = \"0\"");
    assert_int_equal(run(f, FLAGS("--check-config")), 2);
    assert_one_line(f->out, "node.id is not set");
    assert_int_equal(run(f, FLAGS("--check-config", "--node.id=1", "--log.file=/nowhere/log")), 2);
    assert_one_line(f->out, "log.file = /nowhere/log");
    assert_int_equal(run(f, FLAGS("--node.id=1", "--log.file=/nowhere/log")), 2);
    assert_one_line(f->out, "log.file = /nowhere/log");
}

static void a_node_tells_its_addresses_and_ends_in_order(void **state)
{
    struct fixture *f = *state;
    char path[256];
    unsigned peer;
    unsigned client;
    unsigned http;
    char expected[128];
    up(f);
    assert_int_equal(sscanf(text_of(f, in_dir(f, "data/addresses", path)), "peer 127.0.0.1:%u\nclient 127.0.0.1:%u\n",
                            &peer, &client),
                     2);
    assert_true(peer > 0 && client > 0 && peer != client);
    assert_non_null(strstr(f->out, "\nhttp "));
    assert_int_equal(sscanf(strstr(f->out, "\nhttp "), "\nhttp 127.0.0.1:%u\n", &http), 1);
    assert_true(http > 0 && http != client && http != peer);
    down(f);
    snprintf(expected, sizeof expected, "node_started node=1 peer=127.0.0.1:%u client=127.0.0.1:%u ", peer, client);
    assert_non_null(strstr(text_of(f, in_dir(f, "log", path)), expected));
    assert_non_null(strstr(f->out, "node_stopped node=1"));
    assert_int_not_equal(access(in_dir(f, "data/addresses", path), F_OK), 0);
    up(f); /* and comes back */
    down(f);
}

/* A busy port becomes free, and a missing address may appear with its interface, so the service manager must start the
 * node again. But if the data directory is in use, a person must correct it. */
static void a_busy_port_is_status_1_and_a_data_directory_in_use_2(void **state)
{
    struct fixture *f = *state;
    char path[256];
    char address[64];
    char listener[128];
    char seeds[128];
    char other[256];
    up(f);
    assert_int_equal(run(f, FLAGS("--node.id=1", "--listeners=client@127.0.0.1:0")), 2);
    assert_one_line(f->out, "in use by another process");

    text_of(f, in_dir(f, "data/addresses", path));
    assert_int_equal(sscanf(strstr(f->out, "client "), "client %63s", address), 1);
    snprintf(listener, sizeof listener, "--listeners=client@%s", address);
    char data_dir[192];
    memcpy(data_dir, f->data_dir, sizeof data_dir);
    snprintf(f->data_dir, sizeof f->data_dir, "--data.dir=%s/other", f->dir);
    assert_int_equal(run(f, FLAGS("--node.id=1", listener)), 1);
    assert_one_line(f->out, address);
    assert_int_not_equal(access(in_dir(f, "other", other), F_OK), 0);
    snprintf(listener, sizeof listener, "--http.listen=%s", address); /* it is bound as early as the other addresses */
    assert_int_equal(run(f, FLAGS("--node.id=1", "--listeners=client@127.0.0.1:0", listener)), 1);
    snprintf(listener, sizeof listener, "http.listen = %s: ", address);
    assert_one_line(f->out, listener);
    assert_int_not_equal(access(in_dir(f, "other", other), F_OK), 0);
    snprintf(listener, sizeof listener, "--peer.listen=%s", address);
    snprintf(seeds, sizeof seeds, "--cluster.seeds=1@%s", address);
    assert_int_equal(run(f, FLAGS("--node.id=1", "--listeners=client@127.0.0.1:0", listener, seeds)), 1);
    assert_one_line(f->out, address);
    assert_int_not_equal(access(in_dir(f, "other", other), F_OK), 0);
    assert_int_equal(run(f, FLAGS("--node.id=1", "--listeners=client@192.0.2.1:0")), 1);
    assert_one_line(f->out, "192.0.2.1:0");
    assert_int_equal(run(f, FLAGS("--node.id=1", "--listeners=client@no-such-host.invalid:0")), 1);
    assert_one_line(f->out, "no-such-host.invalid:0");
    memcpy(f->data_dir, data_dir, sizeof data_dir);
    down(f);

    assert_int_equal(run(f, FLAGS("--node.id=2", "--cluster.seeds=2@127.0.0.1:0", "--listeners=client@127.0.0.1:0")), 2);
    assert_one_line(f->out, "belongs to node 1");
}

/* A loopback address that no other process uses, so that none can take its ports. */
static struct in_addr own_address(void)
{
    return (struct in_addr){htonl(0x7f400000u + (uint32_t)getpid())};
}

/* 0 or an errno of @call, bind() or connect(), with a fresh socket. */
static int try_port(int (*call)(int fd, const struct sockaddr *at, socklen_t size), uint16_t port)
{
    const struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = own_address(), .sin_port = htons(port)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int error = call(fd, (const struct sockaddr *)&at, sizeof at) == 0 ? 0 : errno;
    close(fd);
    return error;
}

/* Opening a fifo waits until somebody writes to it. If the identity file is a fifo, the node stops at the point where
 * it reads its data. */
static void a_node_that_reads_its_data_has_its_ports_and_refuses_connections(void **state)
{
    struct fixture *f = *state;
    char path[256];
    char flags[5][64];
    const uint16_t ports[4] = {9691, 9692, 9693, 9694};
    const char *host = inet_ntoa(own_address());
    snprintf(flags[0], sizeof flags[0], "--listeners=client@%s:%u", host, ports[0]);
    snprintf(flags[1], sizeof flags[1], "--kafka.listeners=kafka@%s:%u", host, ports[1]);
    snprintf(flags[2], sizeof flags[2], "--http.listen=%s:%u", host, ports[2]);
    snprintf(flags[3], sizeof flags[3], "--peer.listen=%s:%u", host, ports[3]);
    snprintf(flags[4], sizeof flags[4], "--cluster.seeds=1@%s:%u", host, ports[3]);
    assert_int_equal(mkdir(in_dir(f, "data", path), 0700), 0);
    assert_int_equal(mkfifo(in_dir(f, "data/identity", path), 0600), 0);
    f->running =
        start(f, f->errors, FLAGS("--node.id=1", flags[0], flags[1], flags[2], flags[3], flags[4]));
    /* Polling with bind() could take a port just when the node wants it. */
    for (int ms = 0; access(in_dir(f, "data/lock", path), F_OK) != 0; ms += STEP_MS) {
        assert_true(ms < LIMIT_MS);
        pause_step();
    }
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(try_port(bind, ports[i]), EADDRINUSE);
        assert_int_equal(try_port(connect, ports[i]), ECONNREFUSED);
    }
}

static void wait_for_text(struct fixture *f, const char *path, const char *text)
{
    for (int ms = 0; access(path, F_OK) != 0 || strstr(text_of(f, path), text) == NULL; ms += STEP_MS) {
        if (ms >= LIMIT_MS || waitpid(f->running, NULL, WNOHANG) != 0) {
            fail_msg("%s does not get \"%s\"", path, text);
        }
        pause_step();
    }
}

/* What logrotate does: rename, then SIGHUP. */
static void sighup_opens_the_log_file_anew(void **state)
{
    struct fixture *f = *state;
    char log[256];
    char old[256];
    char flag[300];
    char path[256];
    snprintf(flag, sizeof flag, "--log.file=%s", in_dir(f, "cairnd.log", log));
    f->running = start(f, f->errors, FLAGS("--node.id=1", "--listeners=client@127.0.0.1:0", flag));
    wait_for_text(f, log, "node_started");
    assert_int_equal(rename(log, in_dir(f, "cairnd.log.1", old)), 0);
    assert_int_equal(kill(f->running, SIGHUP), 0);
    wait_for_text(f, log, "log_file_opened");
    /* if the file cannot be opened, the node continues */
    assert_int_equal(rename(log, in_dir(f, "cairnd.log.2", path)), 0);
    assert_int_equal(mkdir(log, 0700), 0);
    assert_int_equal(kill(f->running, SIGHUP), 0);
    wait_for_text(f, path, "log_file_not_opened");
    down(f);
    assert_non_null(strstr(text_of(f, path), "node_stopped"));
    assert_null(strstr(text_of(f, old), "node_stopped"));
}

/* SIGHUP must be harmless from the first moment on. Here the node still reads its data, and it has no log file. */
static void sighup_ends_no_node(void **state)
{
    struct fixture *f = *state;
    char path[256];
    int status;
    assert_int_equal(mkdir(in_dir(f, "data", path), 0700), 0);
    assert_int_equal(mkfifo(in_dir(f, "data/identity", path), 0600), 0);
    f->running = start(f, f->errors, FLAGS("--node.id=1", "--listeners=client@127.0.0.1:0"));
    wait_for_text(f, f->errors, "node_starting");
    assert_int_equal(kill(f->running, SIGHUP), 0);
    wait_for_text(f, f->errors, "signal_ignored signal=1");
    assert_int_equal(kill(f->running, SIGTERM), 0);
    assert_int_equal(waitpid(f->running, &status, 0), f->running);
    f->running = 0;
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM);
}

#define SERVICE_USER 65534 /* nobody */

/* Needs to be root, and a build directory that others can enter. */
static void root_does_not_lock_the_owner_of_the_data_out(void **state)
{
    struct fixture *f = *state;
    char path[256];
    struct stat st;
    if (geteuid() != 0) {
        skip();
    }
    assert_int_equal(chmod(f->dir, 0755), 0);
    assert_int_equal(mkdir(in_dir(f, "data", path), 0700), 0);
    assert_int_equal(chown(path, SERVICE_USER, SERVICE_USER), 0);
    f->user = SERVICE_USER;
    if (run(f, FLAGS("--version")) == 127) {
        skip();
    }
    f->user = 0;
    up(f); /* as root */
    down(f);
    assert_int_equal(stat(in_dir(f, "data/identity", path), &st), 0);
    assert_int_equal(st.st_uid, SERVICE_USER);
    f->user = SERVICE_USER;
    up(f);
    down(f);

    /* An older version left files of root. The data is good, so the message must recommend chown, never an empty
     * directory. */
    static const char *const files[] = {"data/identity", "data/lock", "data/shard-0", "data/shard-0/wal-*"};
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        glob_t found;
        assert_int_equal(glob(in_dir(f, files[i], path), 0, NULL, &found), 0);
        snprintf(path, sizeof path, "%s", found.gl_pathv[0]);
        globfree(&found);
        assert_int_equal(chown(path, 0, 0), 0);
        assert_int_equal(run(f, FLAGS("--node.id=1", "--listeners=client@127.0.0.1:0")), 2);
        assert_one_line(f->out, path);
        assert_one_line(f->out, "belongs to user root (0)");
        assert_one_line(f->out, "chown -R ");
        assert_null(strstr(f->out, "empty"));
        assert_int_equal(chown(path, SERVICE_USER, SERVICE_USER), 0);
    }
    up(f);
    down(f);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(questions_are_answered_without_a_node),
        TEST(wrong_configuration_is_one_line_and_status_2),
        TEST(a_node_tells_its_addresses_and_ends_in_order),
        TEST(a_node_that_reads_its_data_has_its_ports_and_refuses_connections),
        TEST(sighup_opens_the_log_file_anew),
        TEST(sighup_ends_no_node),
        TEST(root_does_not_lock_the_owner_of_the_data_out),
        TEST(a_busy_port_is_status_1_and_a_data_directory_in_use_2),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
