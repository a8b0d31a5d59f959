/* Scrapes a node with real threads and sockets: which requests are answered, which are refused, and that a node which
 * stops does not wait for scrapers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <arpa/inet.h>
#include <dlfcn.h>
#include <ftw.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/http/http.h"
#include "node/node.h"
#include "raft/env/env_uv.h"
#include "tests/unit/node/http/exposition.h"

#define ANSWER_MAX (1u << 20)
#define SCRAPERS 4
#define SCRAPES 30 /* scrapes by each client before the node is stopped */

struct site {
    struct env *env;
    struct node *node;
    struct env_message stop;
    char dir[32];
    char data[64];
    uint16_t port;
    atomic_uint failures;
    atomic_uint scraped;
    bool stops_at_response;
    atomic_bool library_stops;
    atomic_uint responses; /* counted only with @stops_at_response */
    void *(*clients)(void *arg);
};

static struct site site;

static void failed(int line)
{
    fprintf(stderr, "failed in line %d\n", line);
    site.failures++;
}

#define CHECK(condition)                                                                                               \
    do {                                                                                                               \
        if (!(condition)) {                                                                                            \
            failed(__LINE__);                                                                                          \
        }                                                                                                              \
    } while (0)

/* ---- a client ------------------------------------------------------------------------------------------------ */

/* Returns the answer to @request as text, or "" if there is none. The caller frees it. */
static char *exchange(const char *request)
{
    struct sockaddr_in sa = {.sin_family = AF_INET, .sin_port = htons(site.port)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    char *out = calloc(1, ANSWER_MAX);
    size_t size = 0;
    sa.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (out == NULL || fd < 0) {
        abort();
    }
    if (connect(fd, (struct sockaddr *)&sa, sizeof sa) == 0 &&
        send(fd, request, strlen(request), MSG_NOSIGNAL) == (ssize_t)strlen(request)) {
        ssize_t n;
        while (size < ANSWER_MAX - 1 && (n = recv(fd, out + size, ANSWER_MAX - 1 - size, 0)) > 0) {
            size += (size_t)n;
        }
    }
    close(fd);
    return out;
}

static bool has(const char *text, const char *part)
{
    return strstr(text, part) != NULL;
}

static void check_format(const char *body)
{
    char line[256];
    const char *wrong = exposition_check(body, line);
    if (wrong != NULL) {
        fprintf(stderr, "%s: %s\n", wrong, line);
        failed(__LINE__);
    }
}

static void check_scrape(void)
{
    char *answer = exchange("GET /metrics HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    const char *body = strstr(answer, "\r\n\r\n");
    CHECK(strncmp(answer, "HTTP/1.1 200 ", 13) == 0);
    CHECK(has(answer, "text/plain; version=0.0.4"));
    CHECK(has(answer, "\ncairn_node_id 1\n"));
    CHECK(has(answer, "\ncairn_build_info{version=\"test\"} 1\n"));
    CHECK(has(answer, "\ncairn_raft_groups{shard=\"0\"} "));
    CHECK(has(answer, "\ncairn_log_flushes_total{shard=\"1\"} "));
    CHECK(has(answer, "\ncairn_connections 0\n"));
    CHECK(has(answer, "\ncairn_consumer_groups 0\n"));
    CHECK(has(answer, "\ncairn_metrics_truncated 0\n"));
    if (body == NULL) {
        failed(__LINE__);
    } else {
        check_format(body + 4);
    }
    free(answer);
}

static void check_refusals(void)
{
    static const struct {
        const char *request;
        const char *status;
        const char *part;
    } cases[] = {
        {"GET /metric HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", " 404 ", "there is nothing at this address"},
        {"GET /metrics/ HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", " 404 ", "\"error_code\":404"},
        {"DELETE /metrics HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", " 405 ", "Allow: GET, HEAD"},
        {"POST /metrics HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 3\r\n\r\nabc", " 405 ", "Allow: "},
        {"GET /metrics?partition=a HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", " 400 ", "partitions=TOPIC"},
        {"GET /metrics?partitions=a,b HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", " 400 ", "partitions=TOPIC"},
        {"GET /metrics?partitions=a&partitions=b HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", " 400 ", "once"},
        {"GET /metrics?format=prometheus HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", " 200 ", "# HELP"},
        {"GET /metrics?partitions=%2A HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", " 200 ", "# HELP"},
        {"GET /health HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", " 200 ", "ok"},
        {"GET /ready?x=1 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", " 200 ", "ready"},
        {"POST /ready HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 3\r\n\r\nabc", " 405 ", "Allow: "},
        {"HEAD /metrics HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", " 200 ", "Content-Length: "},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char *answer = exchange(cases[i].request);
        CHECK(strncmp(answer, "HTTP/1.1", 8) == 0 && strncmp(answer + 8, cases[i].status, 5) == 0);
        CHECK(has(answer, cases[i].part));
        CHECK(strncmp(cases[i].request, "HEAD", 4) != 0 || !has(answer, "# HELP"));
        free(answer);
    }
}

/* Requests that are not HTTP. They may get an answer or not, but the next client must be served. */
static void check_garbage(void)
{
    char *long_line = malloc(100001);
    memset(long_line, 'a', 100000);
    long_line[100000] = '\0';
    memcpy(long_line, "GET /", 5);
    free(exchange(long_line));
    free(exchange("\x16\x03\x01\x02 this is no HTTP\r\n\r\n\r\n"));
    free(long_line);
}

#define CROWD (HTTP_CONNECTIONS_MAX + 10)

static int connect_from(uint32_t host)
{
    struct sockaddr_in from = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK + host)};
    struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(site.port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    CHECK(bind(fd, (struct sockaddr *)&from, sizeof from) == 0);
    CHECK(connect(fd, (struct sockaddr *)&to, sizeof to) == 0);
    return fd;
}

/* More connections than there are places, from @hosts addresses. With @asks, each is answered once and then kept open,
 * as HTTP libraries do. Otherwise they send nothing. */
static void check_beside_an_idle_crowd(uint32_t hosts, bool asks)
{
    static const char request[] = "GET /schemas/types HTTP/1.1\r\nHost: localhost\r\n\r\n";
    int crowd[CROWD];
    struct rlimit files;

    CHECK(getrlimit(RLIMIT_NOFILE, &files) == 0);
    files.rlim_cur = files.rlim_max;
    CHECK(setrlimit(RLIMIT_NOFILE, &files) == 0);
    for (uint32_t i = 0; i < CROWD; i++) {
        char status[sizeof "HTTP/1.1 200"] = "";
        crowd[i] = connect_from(1 + i % hosts);
        if (asks) {
            CHECK(send(crowd[i], request, strlen(request), MSG_NOSIGNAL) == (ssize_t)strlen(request));
            CHECK(recv(crowd[i], status, sizeof status - 1, MSG_WAITALL) > 0 && strcmp(status, "HTTP/1.1 200") == 0);
        }
    }
    check_scrape();
    for (uint32_t i = 0; i < CROWD; i++) {
        close(crowd[i]);
    }
}

/* Whether a host is refused whose connections all have an unfinished request, which has @stalled or is still arriving. */
static bool is_refused_beside_a_busy_crowd(bool stalled)
{
    static const char begun[] = "GET /ready HTTP/1.1\r\nHost: localhost\r\n";
    static const char whole[] = "GET /ready HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
    const uint32_t host = stalled ? 41 : 40;
    int crowd[HTTP_CONNECTIONS_HOST_MAX];
    char answer[512] = "";
    int fd;

    for (uint32_t i = 0; i < HTTP_CONNECTIONS_HOST_MAX; i++) {
        crowd[i] = connect_from(host);
        CHECK(send(crowd[i], begun, strlen(begun), MSG_NOSIGNAL) == (ssize_t)strlen(begun));
    }
    check_scrape(); /* other hosts are still served */
    if (stalled) {
        usleep(1100 * 1000); /* a longer wait gives the same result */
    }
    for (uint32_t i = 0; !stalled && i < HTTP_CONNECTIONS_HOST_MAX; i++) {
        (void)send(crowd[i], "X", 1, MSG_NOSIGNAL);
    }
    fd = connect_from(host);
    CHECK(send(fd, whole, strlen(whole), MSG_NOSIGNAL) == (ssize_t)strlen(whole));
    CHECK(recv(fd, answer, sizeof answer - 1, MSG_WAITALL) > 0);
    close(fd);
    for (uint32_t i = 0; i < HTTP_CONNECTIONS_HOST_MAX; i++) {
        close(crowd[i]);
    }
    return has(answer, "HTTP/1.1 503 ") && has(answer, "too many HTTP requests are under way");
}

/* On a slow machine the first requests of the crowd may time out and make room, so it has several tries. */
static void check_beside_a_busy_crowd(void)
{
    bool refused = false;

    for (int i = 0; i < 10 && !refused; i++) {
        refused = is_refused_beside_a_busy_crowd(false);
    }
    CHECK(refused);
    CHECK(!is_refused_beside_a_busy_crowd(true));
}

static void check_a_long_header(void)
{
    char *request = NULL;
    char *answer;

    CHECK(asprintf(&request, "GET /metrics HTTP/1.1\r\nHost: x\r\nConnection: close\r\nAuthorization: Bearer %0*d\r\n\r\n",
                   64 << 10, 0) > 0);
    answer = exchange(request);
    CHECK(has(answer, " 200 OK"));
    free(answer);
    free(request);
}

static void *ask_everything(void *arg)
{
    check_scrape();
    check_beside_an_idle_crowd(1, false);
    check_beside_an_idle_crowd(30, false);
    check_beside_an_idle_crowd(1, true);
    check_beside_an_idle_crowd(30, true);
    check_beside_a_busy_crowd();
    check_a_long_header();
    check_refusals();
    check_garbage();
    check_scrape();
    env_post(site.env, &site.stop);
    return NULL;
}

static void *scrape_to_the_end(void *arg)
{
    for (unsigned i = 0;; i++) {
        char *answer = exchange("GET /metrics HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
        bool ended = answer[0] == '\0';
        CHECK(ended || has(answer, " 200 OK") || has(answer, " 503 "));
        site.scraped += has(answer, " 200 OK");
        free(answer);
        if (ended) { /* nobody listens any more */
            CHECK(i > SCRAPES || arg == NULL);
            return NULL;
        }
        if (i == SCRAPES && arg != NULL) {
            env_post(site.env, &site.stop);
        }
        if (i > 100000) {
            failed(__LINE__);
            return NULL;
        }
    }
}

static void *run_scrapers(void *arg)
{
    pthread_t threads[SCRAPERS];
    for (uintptr_t i = 0; i < SCRAPERS; i++) {
        pthread_create(&threads[i], NULL, scrape_to_the_end, (void *)(i == 0 ? 1 : (uintptr_t)0));
    }
    for (int i = 0; i < SCRAPERS; i++) {
        pthread_join(threads[i], NULL);
    }
    return NULL;
}

static void *ask_api_once(void *arg)
{
    free(exchange("GET /api/v1/session/provider HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"));
    return NULL;
}

/* ---- the library --------------------------------------------------------------------------------------------- */

void MHD_stop_daemon(struct MHD_Daemon *daemon)
{
    void (*real)(struct MHD_Daemon *daemon);

    *(void **)&real = dlsym(RTLD_NEXT, __func__);
    site.library_stops = true;
    real(daemon);
}

/* Lets the node's stop overtake the response, which the library then accepts and drops. */
enum MHD_Result MHD_queue_response(struct MHD_Connection *c, unsigned status, struct MHD_Response *response)
{
    enum MHD_Result (*real)(struct MHD_Connection *c, unsigned status, struct MHD_Response *response);

    if (!site.stops_at_response) {
        *(void **)&real = dlsym(RTLD_NEXT, __func__);
        return real(c, status, response);
    }
    if (atomic_fetch_add(&site.responses, 1) == 0) {
        env_post(site.env, &site.stop);
    }
    while (!site.library_stops) {
        usleep(1000);
    }
    return MHD_YES;
}

/* ---- the node ------------------------------------------------------------------------------------------------ */

static void on_closed(void *data)
{
    env_loop_stop(site.env);
}

static void stop(struct env_message *message)
{
    node_stop(site.node, 1000, on_closed, NULL);
}

static int remove_one(const char *path, const struct stat *st, int flag, struct FTW *ftw)
{
    return remove(path);
}

static void discard(struct logger *logger, enum log_level level, const char *line, size_t length)
{
    if (getenv("NODE_LOG") != NULL) {
        fprintf(stderr, "%.*s\n", (int)length, line);
    }
}

static struct logger logger = {.level = LOG_DEBUG, .write = discard};

static int open_node(const char *http_listen, char *errmsg)
{
    struct node_params *p = calloc(1, sizeof *p);
    int rv;
    assert_non_null(p);
    p->env = site.env;
    p->version = "test";
    p->n_listeners = 1;
    p->http_listen = http_listen;
    snprintf(p->listeners[0].name, sizeof p->listeners[0].name, "client");
    snprintf(p->listeners[0].address, sizeof p->listeners[0].address, "127.0.0.1:0");
    p->memory_max_bytes = 192u << 20;
    p->connections_max = 100;
    p->control = (struct control_params){
        .cluster.data_dir = site.data,
        .cluster.node = 1,
        .cluster.rack = "",
        .cluster.peer_listen = "127.0.0.1:0",
        .cluster.n_seeds = 1,
        .cluster.shards = 2,
        .cluster.log_file_bytes = 4u << 20,
        .cluster.log_max_bytes = 256u << 20,
        .cluster.log_reserve_bytes = 1u << 20,
        .cluster.cache_max_bytes = 1u << 20,
        .cluster.peer_receive_max_bytes = 256u << 20,
        .default_partitions = 1,
        .default_replication = 1,
    };
    p->control.cluster.seeds[0].node = 1;
    snprintf(p->control.cluster.seeds[0].address, sizeof p->control.cluster.seeds[0].address, "127.0.0.1:1");
    rv = node_open(p, &site.node, errmsg);
    free(p);
    return rv;
}

static int setup(void **state)
{
    struct env_uv_params env_params = {.logger = &logger};
    memset(&site, 0, sizeof site);
    strcpy(site.dir, "/tmp/cairn-http-XXXXXX");
    assert_non_null(mkdtemp(site.dir));
    snprintf(site.data, sizeof site.data, "%s/data", site.dir);
    assert_int_equal(env_uv_new(&env_params, &site.env), 0);
    site.stop.run = stop;
    return 0;
}

static int teardown(void **state)
{
    env_uv_free(site.env);
    nftw(site.dir, remove_one, 8, FTW_DEPTH | FTW_PHYS);
    return 0;
}

static void run(void *(*clients)(void *arg))
{
    char errmsg[ERRMSG_SIZE];
    pthread_t thread;
    const char *address;
    if (open_node("127.0.0.1:0", errmsg) != 0) {
        fail_msg("node_open: %s", errmsg);
    }
    address = node_http_address(site.node);
    assert_memory_equal(address, "127.0.0.1:", 10);
    site.port = (uint16_t)atoi(address + 10);
    assert_int_not_equal(site.port, 0);
    assert_int_equal(pthread_create(&thread, NULL, clients, NULL), 0);
    env_uv_run(site.env);
    pthread_join(thread, NULL);
    assert_int_equal(site.failures, 0);
}

static void metrics_are_told_and_all_else_is_refused(void **state)
{
    run(ask_everything);
}

static void the_end_waits_for_no_scraper(void **state)
{
    run(run_scrapers);
    assert_true(site.scraped >= SCRAPES);
}

static void a_response_that_the_stop_drops_is_not_built_again(void **state)
{
    site.stops_at_response = true;
    run(ask_api_once);
    assert_int_equal(site.responses, 1);
}

static int listen_on(uint16_t port)
{
    const struct sockaddr_in at = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (const struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(fd, 1), 0);
    return fd;
}

static void an_address_that_cannot_be_is_told_by_its_key(void **state)
{
    static const char *const wrong[] = {"127.0.0.1", ":1", "127.0.0.1:x"};
    const struct http_params none = {.env = site.env, .address = "127.0.0.1:0"};
    char address[ENV_ADDRESS_MAX];
    char errmsg[ERRMSG_SIZE];
    struct http *first;
    struct http *second;
    struct http_params again = none;
    int busy;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        again.address = wrong[i];
        assert_int_equal(http_open(&again, &second, errmsg), ERR_INVALID);
        assert_non_null(strstr(errmsg, "http.listen = "));
        assert_non_null(strstr(errmsg, wrong[i]));
    }
    assert_int_equal(http_open(&none, &first, errmsg), 0);
    snprintf(address, sizeof address, "%s", http_address(first));
    again.address = address;
    http_abandon(first);
    busy = listen_on((uint16_t)atoi(strrchr(address, ':') + 1));
    assert_int_equal(http_open(&again, &second, errmsg), ERR_EXISTS);
    assert_non_null(strstr(errmsg, address));
    close(busy);
    assert_int_equal(http_open(&again, &second, errmsg), 0);
    assert_string_equal(http_address(second), address);
    http_abandon(second);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(metrics_are_told_and_all_else_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(the_end_waits_for_no_scraper, setup, teardown),
        cmocka_unit_test_setup_teardown(a_response_that_the_stop_drops_is_not_built_again, setup, teardown),
        cmocka_unit_test_setup_teardown(an_address_that_cannot_be_is_told_by_its_key, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
