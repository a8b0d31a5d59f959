/* cairn try: one or three nodes on loopback, a topic with live records, and a group that reads it. Nothing of it stays. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"

#define NODES 3
#define LIST_SIZE (NODES * 26)
#define TOPIC "visits"
#define GROUP "dashboard"
#define TURN_MS 100
#define START_TURN_MS 5
#define CALL_MS 2000 /* so long may Ctrl-C have to wait */
#define START_MS 60000
#define STOP_MS 30000
#define DIR_MAX_BYTES 80 /* a node's admin.sock must fit into the address of a socket */

struct try_args {
    const char *dir;
    const char *address;
    uint32_t restart_ms;
    uint32_t nodes;
    bool free_ports;
    bool one_address;
    bool no_sample_data;
};

static const struct arg try_table[] = {
    {"dir", 0, ARG_TEXT, offsetof(struct try_args, dir), "DIR",
     "a new directory for data, logs and process ids (one in TMPDIR, else in /var/tmp)"},
    {"address", 0, ARG_TEXT, offsetof(struct try_args, address), "IP",
     "the loopback address of node 1; the others take the next two (127.0.0.1)"},
    {"restart-after", 0, ARG_DURATION_MS, offsetof(struct try_args, restart_ms), "TIME",
     "how long a node that you kill stays down (30s)"},
    {"nodes", 0, ARG_U32, offsetof(struct try_args, nodes), "1|3", "how many nodes to run (3)"},
    {"free-ports", 0, ARG_FLAG, offsetof(struct try_args, free_ports), NULL,
     "run all nodes on one address, with ports that the system chooses"},
    {"one-address", 0, ARG_FLAG, offsetof(struct try_args, one_address), NULL,
     "run all nodes on one address; nodes 2 and 3 take the next two ports"},
    {"no-sample-data", 0, ARG_FLAG, offsetof(struct try_args, no_sample_data), NULL,
     "create no topic and no consumer group"},
    {0},
};

enum port { PORT_CLIENT, PORT_KAFKA, PORT_HTTP, PORT_PEER, PORTS };

struct trial_node {
    unsigned id;
    char host[INET_ADDRSTRLEN];
    unsigned ports[PORTS];
    pid_t pid;           /* 0: it is down, */
    uint64_t restart_ns; /* ... until then */
};

struct trial {
    struct cli *cli;
    char self[PATH_MAX];
    char cairnd[PATH_MAX];
    char dir[DIR_MAX_BYTES + 1];
    const struct try_args *args;
    char bootstrap[LIST_SIZE];
    struct trial_node nodes[NODES];
    struct trial_node *end; /* of the nodes that run */
    pid_t reader;
    struct cairn_producer *producer;
};

static int fail_at(const char *what)
{
    fprintf(stderr, "cairn try: %s: %s\n", what, strerror(errno));
    return EXIT_FAILED;
}

/* False: the user wants to stop. */
static bool pause_for(struct cli *cli, int ms)
{
    (void)poll(&(struct pollfd){.fd = cli->stop_fd, .events = POLLIN}, 1, ms);
    return !cli_interrupted(cli);
}

/* ---- processes ---- */

/* cairnd is beside this program, or where the build puts it. */
static int find_programs(struct trial *t)
{
    static const char *const places[] = {"cairnd", "../node/cairnd"};

    if (realpath("/proc/self/exe", t->self) == NULL) {
        return fail_at("/proc/self/exe");
    }
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        snprintf(t->cairnd, sizeof t->cairnd, "%.*s/%s", (int)(strrchr(t->self, '/') - t->self), t->self, places[i]);
        if (access(t->cairnd, X_OK) == 0) {
            return EXIT_OK;
        }
    }
    fprintf(stderr, "cairn try: there is no cairnd beside %s: install the package cairn-server\n", t->self);
    return EXIT_FAILED;
}

/* The child gets no environment, because CAIRND_DATA_DIR and its like are meant for a real node. It does not hear
 * Ctrl-C, and it dies with this process. Only what it writes to @shown_fd is shown. Returns 0 after a message if there
 * is no child. */
static pid_t spawn(const char *const argv[], int shown_fd)
{
    pid_t parent = getpid();
    pid_t pid = fork();

    if (pid == 0) {
        int null = open("/dev/null", O_RDWR | O_CLOEXEC);
        for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
            (void)dup2(fd == shown_fd ? fd : null, fd);
        }
        if (setsid() >= 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent) {
            execve(argv[0], (char *const *)(uintptr_t)argv, (char *const[]){NULL});
        }
        _exit(127);
    }
    if (pid < 0) {
        (void)fail_at(argv[0]);
    }
    return pid < 0 ? 0 : pid;
}

/* Sets *pid to 0 if the child has ended. */
static bool runs(pid_t *pid)
{
    if (*pid != 0 && waitpid(*pid, NULL, WNOHANG) != 0) {
        *pid = 0;
    }
    return *pid != 0;
}

static void end_child(pid_t pid)
{
    if (pid != 0 && kill(pid, SIGKILL) == 0) {
        (void)waitpid(pid, NULL, 0);
    }
}

/* ---- nodes ---- */

static const char *node_path(const struct trial *t, const struct trial_node *n, const char *end, char out[PATH_MAX])
{
    snprintf(out, PATH_MAX, "%s/node%u%s", t->dir, n->id, end);
    return out;
}

/* The nodes' addresses, separated by commas. Peer addresses begin with the node's id. */
static const char *address_list(const struct trial *t, enum port port, char out[LIST_SIZE])
{
    char *at = out;

    for (const struct trial_node *n = t->nodes; n < t->end; n++) {
        at += sprintf(at, "%s", n > t->nodes ? "," : "");
        at += port == PORT_PEER ? sprintf(at, "%u@", n->id) : 0;
        at += sprintf(at, "%s:%u", n->host, n->ports[port]);
    }
    return out;
}

static int node_start(const struct trial *t, struct trial_node *n)
{
    char flags[9][160];
    char path[PATH_MAX];
    FILE *f;

    snprintf(flags[0], sizeof flags[0], "--node.id=%u", n->id);
    snprintf(flags[1], sizeof flags[1], "--data.dir=%s", node_path(t, n, "", path));
    snprintf(flags[2], sizeof flags[2], "--log.file=%s", node_path(t, n, ".log", path));
    snprintf(flags[3], sizeof flags[3], "--cluster.seeds=%s", address_list(t, PORT_PEER, path));
    snprintf(flags[4], sizeof flags[4], "--peer.listen=%s:%u", n->host, n->ports[PORT_PEER]);
    snprintf(flags[5], sizeof flags[5], "--listeners=client@%s:%u", n->host, n->ports[PORT_CLIENT]);
    snprintf(flags[6], sizeof flags[6], "--kafka.listeners=kafka@%s:%u", n->host, n->ports[PORT_KAFKA]);
    snprintf(flags[7], sizeof flags[7], "--http.listen=%s:%u", n->host, n->ports[PORT_HTTP]);
    snprintf(flags[8], sizeof flags[8], "--topic.default.replication=%u", t->args->nodes);
    n->pid = spawn((const char *const[]){t->cairnd, flags[0], flags[1], flags[2], flags[3], flags[4], flags[5],
                                         flags[6], flags[7], flags[8], "--config", "/dev/null",
                                         t->args->nodes == 1 ? "--log.file.bytes=8M" : "--log.file.bytes=32M",
                                         "--log.reserve.bytes=64M", "--group.initial.rebalance.delay.ms=0", NULL},
                   STDERR_FILENO);
    if (n->pid == 0) {
        return EXIT_FAILED;
    }
    f = fopen(node_path(t, n, ".pid", path), "we");
    if (f == NULL) {
        return fail_at(path);
    }
    fprintf(f, "%d\n", (int)n->pid);
    return fclose(f) == 0 ? EXIT_OK : fail_at(path);
}

/* Waits until the node has its ports. Before that, whoever answers there may be somebody's real cluster. */
static int node_await(const struct trial *t, struct trial_node *n)
{
    char path[PATH_MAX];

    while (access(node_path(t, n, "/addresses", path), F_OK) != 0) {
        if (!runs(&n->pid) || clock_ns() > t->cli->deadline_ns) {
            fprintf(stderr,
                    "cairn try: node %u did not start. If its ports are in use, add --free-ports or choose another "
                    "address, such as: cairn try --address 127.0.7.1\n",
                    n->id);
            return EXIT_FAILED;
        }
        if (!pause_for(t->cli, START_TURN_MS)) {
            return EXIT_FAILED;
        }
    }
    return EXIT_OK;
}

static int node_watch(const struct trial *t, struct trial_node *n)
{
    uint32_t restart_ms = t->args->restart_ms;
    char path[PATH_MAX];

    if (n->pid != 0 && !runs(&n->pid)) {
        (void)unlink(node_path(t, n, ".pid", path));
        n->restart_ns = clock_ns() + restart_ms * UINT64_C(1000000);
        fprintf(stderr, "Node %u is down. It starts again in %g s.\n", n->id, restart_ms / 1000.0);
    } else if (n->pid == 0 && clock_ns() >= n->restart_ns) {
        fprintf(stderr, "Node %u starts again, and catches up.\n", n->id);
        return node_start(t, n);
    }
    return EXIT_OK;
}

/* ---- live records ---- */

/* Creates the sample topic, or without sample data only checks that it could. */
static int await_cluster(struct trial *t)
{
    const struct cairn_setting hour = {"retention.ms", "3600000"};
    const struct cairn_topic_spec spec = {.name = TOPIC,
                                          .partitions = NODES,
                                          .replication = t->args->nodes,
                                          .configs = &hour,
                                          .config_count = 1,
                                          .validate_only = t->args->no_sample_data};
    struct cairn_error error;
    int rv;

    /* Not cli_open(): the user's profile is for another cluster. */
    if (cairn_client_open(t->bootstrap, NULL, &t->cli->client, &error) != 0) {
        return cli_fail(&error);
    }
    while ((rv = cairn_admin_create_topic(t->cli->client, &spec, CALL_MS, &error)) != 0 &&
           rv != CAIRN_ERR_TOPIC_EXISTS) {
        if (!pause_for(t->cli, START_TURN_MS)) {
            return EXIT_FAILED;
        }
        if (clock_ns() > t->cli->deadline_ns) {
            return cli_fail(&error);
        }
    }
    return EXIT_OK;
}

static int start_samples(struct trial *t)
{
    const char *const reader[] = {t->self, "consume", "--bootstrap", t->bootstrap, "--topic",
                                  TOPIC,   "--group", GROUP,         "--follow",   NULL};
    struct cairn_options *options;
    struct cairn_error error;
    int rv;

    t->reader = spawn(reader, -1);
    options = cairn_options_new();
    cli_option_set(options, "max_block_ms", TURN_MS);
    rv = cairn_producer_open(t->cli->client, options, &t->producer, &error);
    cairn_options_free(options);
    return rv == 0 ? EXIT_OK : cli_fail(&error);
}

/* Errors do not matter: the user may kill every node, or delete the topic. */
static void send_visit(const struct trial *t)
{
    static const char *const users[] = {"ann", "bob", "chen", "dara", "emil", "fay", "gus", "hana"};
    static const char *const pages[] = {"/", "/cups", "/teapots", "/cart", "/checkout"};
    const char *user = users[(size_t)random() % (sizeof users / sizeof users[0])];
    const char *page = pages[(size_t)random() % (sizeof pages / sizeof pages[0])];
    char value[128];
    struct cairn_message message = {
        .topic = TOPIC, .partition = CAIRN_PARTITION_ANY, .key = user, .key_size = strlen(user), .value = value};
    struct cairn_error error;

    message.value_size = (size_t)snprintf(value, sizeof value, "{\"user\":\"%s\",\"page\":\"%s\",\"ms\":%ld}", user,
                                          page, 5 + random() % 200);
    (void)cairn_producer_send(t->producer, &message, &error);
}

static void welcome_json(const struct trial *t, const char *kafka, const char *url)
{
    char all[LIST_SIZE];
    json_t *out = json_pack("{s:s, s:s, s:s+, s:s, s:s}", "bootstrap", t->bootstrap, "kafka", kafka, "console", url, "/",
                            "bootstrap_servers", address_list(t, PORT_KAFKA, all), "registry", url);

    if (!t->args->no_sample_data) {
        json_object_update_new(out, json_pack("{s:s, s:s}", "topic", TOPIC, "group", GROUP));
    }
    json_text_set(out, "dir", t->dir);
    json_dumpf(out, stdout, 0); /* one line, so that a test can read it and go on */
    printf("\n");
    json_decref(out);
}

static void welcome(const struct trial *t)
{
    char kafka[32];
    char url[40];

    snprintf(kafka, sizeof kafka, "%s:%u", t->nodes[0].host, t->nodes[0].ports[PORT_KAFKA]);
    snprintf(url, sizeof url, "http://%s:%u", t->nodes[0].host, t->nodes[0].ports[PORT_HTTP]);
    if (t->cli->json) {
        welcome_json(t, kafka, url);
    } else {
        printf("%s running.%s\n\n"
               "  Console         %s/\n"
               "  Documentation   %s/docs\n"
               "  Kafka clients   bootstrap.servers=%s\n\n"
               "In another terminal:\n\n"
               "  export CAIRN_BOOTSTRAP=%s\n"
               "  %s\n"
               "  kill -9 $(cat %s/node%d.pid)\n\n"
               "Ctrl-C stops the nodes and removes their data.\n",
               t->args->nodes == 1 ? "One node is" : "Three nodes are",
               t->args->no_sample_data ? ""
                                       : " Sample records go to the topic \"" TOPIC "\"; the consumer group \"" GROUP
                                         "\" reads them.",
               url, url, kafka, t->bootstrap,
               t->args->no_sample_data ? "cairn cluster describe" : "cairn consume --topic " TOPIC " --follow", t->dir,
               t->args->nodes == 1 ? 1 : 2);
    }
    fflush(stdout);
}

static int trial_run(struct trial *t)
{
    int rv = EXIT_OK;

    for (struct trial_node *n = t->nodes; rv == EXIT_OK && n < t->end; n++) {
        rv = node_start(t, n) == EXIT_OK ? node_await(t, n) : EXIT_FAILED;
    }
    if (rv != EXIT_OK || (rv = await_cluster(t)) != EXIT_OK ||
        (!t->args->no_sample_data && (rv = start_samples(t)) != EXIT_OK)) {
        return rv;
    }
    if (t->producer == NULL) { /* an idle connection would keep the user from requiring TLS or authentication */
        cairn_client_close(t->cli->client);
        t->cli->client = NULL;
    }
    welcome(t);
    while (rv == EXIT_OK && pause_for(t->cli, TURN_MS)) {
        if (t->producer != NULL) {
            send_visit(t);
        }
        for (struct trial_node *n = t->nodes; rv == EXIT_OK && n < t->end; n++) {
            rv = node_watch(t, n);
        }
    }
    return rv;
}

/* ---- before and after ---- */

/* The socket stays bound until this process ends, but never listens. So the node can bind the port too, also after a
 * restart, while the system gives it to nobody else. */
static int reserve_port(const uint8_t ip[4], unsigned *port)
{
    struct sockaddr_in address = {.sin_family = AF_INET};
    socklen_t size = sizeof address;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    memcpy(&address.sin_addr, ip, 4);
    if (fd < 0 || bind(fd, (struct sockaddr *)&address, size) != 0 ||
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &size) != 0) {
        return fail_at("a free port");
    }
    *port = ntohs(address.sin_port);
    return EXIT_OK;
}

static int choose_addresses(struct trial *t)
{
    const struct try_args *a = t->args;
    uint8_t ip[4];

    if (a->nodes != 1 && a->nodes != NODES) {
        return cli_usage(&command_try, "--nodes: %u is not allowed, only 1 or 3", a->nodes);
    }
    if (inet_pton(AF_INET, a->address, ip) != 1 || ip[0] != 127 || ip[3] == 0 || ip[3] > 255 - NODES) {
        return cli_usage(&command_try, "--address: \"%s\" is not allowed, only 127.X.Y.1 to 127.X.Y.252", a->address);
    }
    t->end = t->nodes + a->nodes;
    for (struct trial_node *n = t->nodes; n < t->end; n++) {
        *n = (struct trial_node){.id = (unsigned)(n - t->nodes) + 1, .ports = {7400, 9092, 9404, 7500}};
        inet_ntop(AF_INET, ip, n->host, sizeof n->host);
        for (int i = 0; a->one_address && i < PORTS; i++) {
            n->ports[i] += n->id - 1;
        }
        for (int i = 0; a->free_ports && i < PORTS; i++) {
            if (reserve_port(ip, &n->ports[i]) != EXIT_OK) {
                return EXIT_FAILED;
            }
        }
        ip[3] += !a->free_ports && !a->one_address;
    }
    if (a->nodes == 1) { /* on a known peer port, a lone node first listens for an earlier cluster */
        t->nodes[0].ports[PORT_PEER] = 0;
    }
    address_list(t, PORT_CLIENT, t->bootstrap);
    return EXIT_OK;
}

/* The directory must be new, because all in it is removed at the end. /tmp is often in memory. */
static int make_dir(struct trial *t, const char *named)
{
    const char *tmp = getenv("TMPDIR");
    int length = named != NULL ? snprintf(t->dir, sizeof t->dir, "%s", named)
                               : snprintf(t->dir, sizeof t->dir, "%s/cairn-try-XXXXXX",
                                          tmp != NULL && tmp[0] != '\0' ? tmp : "/var/tmp");

    if (length > DIR_MAX_BYTES) {
        return cli_usage(&command_try, "the directory's path has more than %d bytes: give a shorter --dir",
                         DIR_MAX_BYTES);
    }
    if (named != NULL ? mkdir(t->dir, 0700) == 0 : mkdtemp(t->dir) != NULL) {
        return EXIT_OK;
    }
    return errno != EEXIST
               ? fail_at(t->dir)
               : cli_usage(&command_try, "--dir: %s exists; name a new one, because it is removed at the end", t->dir);
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    return remove(path);
}

static void tell_removed(void *arg)
{
    stop_text("; the nodes and their data were removed");
}

static void trial_close(struct trial *t)
{
    signal(SIGINT, SIG_IGN); /* an impatient second Ctrl-C would leave the files behind */
    signal(SIGHUP, SIG_IGN);
    end_child(t->reader);
    for (unsigned i = 0; i < NODES; i++) {
        end_child(t->nodes[i].pid);
    }
    if (nftw(t->dir, remove_entry, 16, FTW_DEPTH | FTW_PHYS) == 0) {
        cli_on_stop(STOP_MS, tell_removed, NULL);
    } else {
        (void)fail_at(t->dir);
    }
    cairn_producer_close(t->producer, 0);
}

/* The terminal was closed. The shell and the kernel may both say so. */
static void on_hangup(int number)
{
    signal(SIGHUP, SIG_IGN);
    raise(SIGTERM);
}

static int run_try(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct try_args a = {.address = "127.0.0.1", .restart_ms = 30000, .nodes = NODES};
    struct trial t = {.cli = cli, .args = &a};
    int operands;
    int rv = cli_parse(cli, command, argc, argv, &a, &operands);

    if (rv >= 0 || (rv = choose_addresses(&t)) != EXIT_OK || (rv = find_programs(&t)) != EXIT_OK) {
        return rv;
    }
    cli_on_stop(STOP_MS, NULL, NULL);
    if (signal(SIGHUP, SIG_IGN) != SIG_IGN) { /* nohup is respected */
        signal(SIGHUP, on_hangup);
    }
    rv = make_dir(&t, a.dir);
    if (rv != EXIT_OK) {
        return rv;
    }
    cli->deadline_ns = clock_ns() + (cli->timeout_given ? cli->timeout_ms : START_MS) * UINT64_C(1000000);
    rv = trial_run(&t);
    trial_close(&t);
    return rv;
}

const struct command command_try = {
    .name = "try",
    .summary = "Run a temporary cluster on this machine, with sample records, until Ctrl-C",
    .examples = "  cairn try\n  cairn try --address 127.0.7.1 --restart-after 5s\n"
                "  cairn try --nodes 1 --free-ports --no-sample-data --json\n",
    .notes =
        "By default, each node has its own loopback address, with the ports 7400, 7500, 9092 and 9404. "
        "Every user of this machine can reach them. The command ignores cairnd.conf, the profile and --bootstrap, and waits a minute "
        "for the start. With --json it prints one line when the cluster is ready. At the end it removes all data.",
    .args = try_table,
    .run = run_try,
};
