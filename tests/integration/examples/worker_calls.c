/* What <cairn/worker.h> promises, against a real cluster. worker.py prepares the topic "work" with JOBS records of
 * different keys, and checks the results and dead letters.  worker_calls HOST:PORT */
#undef NDEBUG
#undef _POSIX_C_SOURCE
#define _POSIX_C_SOURCE 200809L
#include <assert.h>
#include <cairn/cairn.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#define JOBS 40
#define DEFAULT_ATTEMPTS 5
#define WAIT_MS 100000
#define OPTIONS(...) ((const char *[]){__VA_ARGS__, NULL})

static const char *const topic = "work";
static struct cairn_client *client;
static struct cairn_worker *worker;
static struct cairn_error error;
static atomic_int calls;
static atomic_int job_reports;
static struct cairn_job *held[JOBS];
static pthread_t main_thread;

static void expect(int rv, int code)
{
    if (rv != code) {
        (void)fprintf(stderr, "got %d instead of %d; the last error: %s\n", rv, code, error.text);
    }
    assert(rv == code);
}

static int open_worker(const char *group, void (*handle)(void *, struct cairn_job *), const char **pairs)
{
    struct cairn_options *options = cairn_options_new();

    for (; pairs[0] != NULL; pairs += 2) {
        expect(cairn_options_set(options, pairs[0], pairs[1]), 0);
    }
    calls = 0;
    int rv = cairn_worker_open(client, group, &topic, 1, options, handle, NULL, &worker, &error);
    cairn_options_free(options);
    return rv;
}

static void hold(void *arg, struct cairn_job *job)
{
    (void)arg;
    assert(pthread_equal(pthread_self(), main_thread));
    expect(cairn_worker_dispatch(worker), CAIRN_ERR_INVALID);
    held[calls++] = job;
}

static void bad_arguments_are_refused(void)
{
    expect(open_worker("unordered", hold, OPTIONS("threads", "1")), CAIRN_ERR_CONFIG);
    assert(strstr(error.text, "cairn group retries unordered on --order key") != NULL);
    expect(open_worker("loop", hold, OPTIONS("order", "partition")), CAIRN_ERR_CONFIG);
    expect(open_worker("loop", hold, OPTIONS("concurrency", "0")), CAIRN_ERR_CONFIG);
    expect(open_worker("loop", hold, OPTIONS("concurency", "5")), CAIRN_ERR_CONFIG);
    expect(open_worker("loop", hold, OPTIONS("transactional_id", "x")), CAIRN_ERR_CONFIG);
    expect(open_worker("loop", NULL, OPTIONS("threads", "1")), CAIRN_ERR_INVALID);
    expect(cairn_worker_dispatch(NULL), CAIRN_ERR_INVALID);
    expect(cairn_job_send(NULL, NULL), CAIRN_ERR_INVALID);
    expect(cairn_worker_close(NULL, 0), 0);

    expect(open_worker("plain", hold, OPTIONS("order", "none", "unprepared_group", "allow", "threads", "1")), 0);
    expect(cairn_worker_run(worker, &error), CAIRN_ERR_GROUP_NOT_FOUND);
    expect(cairn_worker_close(worker, WAIT_MS), 0);
}

static void expect_queue(const char *group, const char *name, int code)
{
    struct cairn_queue *queue = NULL;

    expect(cairn_queue_open(client, group, &name, 1, NULL, &queue, &error), code);
    expect(cairn_queue_close(queue, WAIT_MS), 0);
}

static void a_group_must_be_prepared_or_have_chosen_each_default(void)
{
    expect(open_worker("new", hold, OPTIONS("order", "none")), CAIRN_ERR_CONFIG);
    assert(strstr(error.text, "\"cairn group retries new on --from earliest\"") != NULL);
    expect_queue("new", topic, CAIRN_ERR_CONFIG);
    expect_queue("skips", topic, CAIRN_ERR_CONFIG);
    expect_queue("uncommitted", topic, CAIRN_ERR_CONFIG);
    expect_queue("drops", topic, CAIRN_ERR_CONFIG);
    expect_queue("chosen", topic, 0);
    expect_queue("successor", topic, 0); /* it has started only in this topic */
    expect_queue("successor", "receipts", CAIRN_ERR_CONFIG);
}

static int dispatch(void)
{
    expect(poll(&(struct pollfd){.fd = cairn_worker_fd(worker), .events = POLLIN}, 1, WAIT_MS), 1);
    return cairn_worker_dispatch(worker);
}

static void *accept_held(void *arg)
{
    for (int i = 1; i < calls; i++) {
        cairn_job_accept(held[i]);
    }
    return arg;
}

static void an_event_loop_ends_its_jobs_later(void)
{
    pthread_t thread;

    expect(open_worker("loop", hold, OPTIONS("threads", "0", "concurrency", "5")), 0);
    while (calls < 5) {
        expect(dispatch(), 0);
    }
    expect(poll(&(struct pollfd){.fd = cairn_worker_fd(worker), .events = POLLIN}, 1, 200), 0);
    cairn_job_accept(held[0]);
    while (calls < 6) {
        expect(dispatch(), 0);
    }
    expect(cairn_worker_close(worker, 10), CAIRN_ERR_TIMEOUT);
    expect(cairn_client_close(client), CAIRN_ERR_BUSY);
    expect(pthread_create(&thread, NULL, accept_held, NULL), 0);
    expect(dispatch(), CAIRN_ERR_SHUTDOWN);
    expect(cairn_worker_close(worker, WAIT_MS), 0);
    expect(pthread_join(thread, NULL), 0);
    expect(calls, 6);
}

/* The result of record 0 is refused at once, and that of record 1 by the node. Neither is tried again. */
static void send_result(void *arg, struct cairn_job *job)
{
    static const char large[5000];
    struct cairn_message result = {
        .topic = "receipts", .value = job->record.value, .value_size = job->record.value_size};

    (void)arg;
    assert(!pthread_equal(pthread_self(), main_thread));
    expect(cairn_worker_close(worker, 0), CAIRN_ERR_INVALID);
    if (job->record.offset == 0) {
        result.partition = -7;
    } else if (job->record.offset == 1) {
        result = (struct cairn_message){.topic = "small", .value = large, .value_size = sizeof large};
    }
    expect(cairn_job_send(job, &result), job->record.offset == 0 ? CAIRN_ERR_INVALID : 0);
    (void)poll(NULL, 0, 20);
    cairn_job_accept(job);
    if (++calls == JOBS) {
        cairn_worker_stop(worker);
    }
}

static void threads_send_results(void)
{
    expect(open_worker("results", send_result, OPTIONS("concurrency", "8", "max_block_ms", "100000")), 0);
    expect(cairn_worker_run(worker, &error), 0);
    expect(cairn_worker_close(worker, WAIT_MS), 0);
    assert(job_reports >= 2);
}

static void await_stat(enum cairn_worker_stat stat, int64_t value)
{
    for (int ms = 0; ms < WAIT_MS && cairn_worker_stat(worker, stat) != value; ms += 10) {
        (void)poll(NULL, 0, 10);
    }
    expect((int)cairn_worker_stat(worker, stat), (int)value);
}

static void send_invalid_result(void *arg, struct cairn_job *job)
{
    (void)arg;
    if (job->record.offset == 0) {
        expect(cairn_job_send(job, &(struct cairn_message){.topic = "receipts", .partition = -7}), CAIRN_ERR_INVALID);
    }
    cairn_job_accept(job);
}

static void without_dead_letters_an_invalid_result_keeps_its_attempts(void)
{
    expect(open_worker("dropping", send_invalid_result, OPTIONS("order", "none", "unprepared_group", "allow")), 0);
    await_stat(CAIRN_WORKER_ACCEPTED_TOTAL, JOBS - 1);
    expect((int)cairn_worker_stat(worker, CAIRN_WORKER_REJECTED_TOTAL), 0);
    await_stat(CAIRN_WORKER_RELEASED_TOTAL, DEFAULT_ATTEMPTS);
    expect(cairn_worker_close(worker, WAIT_MS), 0);
}

/* Record 0 names a topic that will never exist. */
static void send_to_missing_topic(void *arg, struct cairn_job *job)
{
    struct cairn_message result = {.topic = job->record.offset == 0 ? "never" : "created"};
    int rv = job->record.offset <= 1 ? cairn_job_send(job, &result) : 0;

    (void)arg;
    calls++;
    if (rv == CAIRN_ERR_UNKNOWN_TOPIC && job->record.offset == 0) {
        cairn_job_reject(job, "there is no such merchant");
    } else {
        cairn_job_accept(job);
    }
}

static void a_job_waits_for_the_missing_topic_of_its_result(void)
{
    struct cairn_topic_spec created = {.name = "created", .partitions = 1};
    struct cairn_error why;

    expect(open_worker("missing", send_to_missing_topic, OPTIONS("concurrency", "1")), 0);
    await_stat(CAIRN_WORKER_REJECTED_TOTAL, 1);
    await_stat(CAIRN_WORKER_WRITING_JOBS, 1);
    expect(cairn_worker_state(worker, &why), CAIRN_WORKER_RESULTS_FAILING);
    assert(why.code == CAIRN_ERR_UNKNOWN_TOPIC && strstr(why.text, "created") != NULL);
    await_stat(CAIRN_WORKER_ACCEPTED_TOTAL, JOBS - 2); /* these have no results */
    expect(calls, JOBS);
    expect(cairn_admin_create_topic(client, &created, WAIT_MS, &error), 0);
    await_stat(CAIRN_WORKER_ACCEPTED_TOTAL, JOBS - 1);
    expect(cairn_worker_close(worker, WAIT_MS), 0);
}

/* The group allows two attempts, and the first record is returned three times. */
static void break_circuit(void *arg, struct cairn_job *job)
{
    (void)arg;
    assert(job->attempt == 1);
    if (job->record.offset == 0 && calls++ < 3) {
        cairn_worker_pause(worker, CAIRN_UNTIL_RESUMED);
        cairn_worker_pause(worker, 1);
        cairn_job_return(job, 0);
    } else {
        cairn_job_accept(job);
    }
}

static void a_paused_worker_returns_jobs_and_counts_them(void)
{
    int stats = 0;

    expect(open_worker("paused", break_circuit, OPTIONS("concurrency", "1")), 0);
    for (int returned = 1; returned <= 3; returned++) {
        await_stat(CAIRN_WORKER_RETURNED_TOTAL, returned);
        (void)poll(NULL, 0, 150);
        expect(cairn_worker_state(worker, NULL), CAIRN_WORKER_PAUSED);
        expect(calls, returned);
        cairn_worker_resume(worker);
    }
    await_stat(CAIRN_WORKER_ACCEPTED_TOTAL, JOBS);
    for (; cairn_worker_stat_name(stats) != NULL; stats++) {
        assert(cairn_worker_stat(worker, stats) >= 0);
    }
    expect(stats, CAIRN_WORKER_LOST_LOCKS_TOTAL + 1);
    assert(cairn_worker_stat(worker, stats) == -1 && cairn_worker_stat(NULL, 0) == -1);
    cairn_worker_stop(worker);
    expect(cairn_worker_state(worker, NULL), CAIRN_WORKER_STOPPING);
    expect(cairn_worker_close(worker, WAIT_MS), 0);
}

/* The group allows two attempts. The gateway is down for the first calls, and never takes record 0. */
static void call_gateway(void *arg, struct cairn_job *job)
{
    (void)arg;
    if (calls++ < 2 || job->record.offset == 0) {
        cairn_job_suspend(job, "the gateway answers 503");
    } else {
        assert(job->attempt == 1);
        (void)poll(NULL, 0, 20);
        cairn_job_accept(job);
    }
}

static void only_a_job_that_fails_beside_others_uses_its_attempts(void)
{
    struct cairn_producer *producer;

    expect(open_worker("outage", call_gateway, OPTIONS("concurrency", "2")), 0);
    expect(cairn_producer_open(client, NULL, &producer, &error), 0);
    for (int ms = 0; ms < WAIT_MS && cairn_worker_stat(worker, CAIRN_WORKER_RELEASED_TOTAL) < 2; ms += 100) {
        expect(cairn_producer_send(producer, &(struct cairn_message){.topic = topic}, &error), 0);
        (void)poll(NULL, 0, 100);
    }
    await_stat(CAIRN_WORKER_RELEASED_TOTAL, 2);
    expect(cairn_producer_close(producer, WAIT_MS), 0);
    expect(cairn_worker_close(worker, WAIT_MS), 0);
    cairn_job_suspend(NULL, NULL);
}

/* With the lines that the header shows. */
static void run_helper(void *arg, struct cairn_job *job)
{
    char *words[] = {(char[]){"sleep"}, (char[]){"100"}, NULL};
    posix_spawnattr_t attributes;
    sigset_t none;
    pid_t pid;
    int status;

    (void)arg;
    sigemptyset(&none);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    expect(posix_spawnp(&pid, words[0], NULL, &attributes, words, (char *[]){NULL}), 0);
    posix_spawnattr_destroy(&attributes);
    expect(kill(pid, SIGTERM), 0);
    expect(waitpid(pid, &status, 0), pid);
    assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM);
    cairn_job_accept(job);
    cairn_worker_stop(worker);
}

static void a_program_that_a_handler_starts_can_be_terminated(void)
{
    expect(open_worker("helper", run_helper, OPTIONS("concurrency", "1")), 0);
    expect(cairn_worker_run(worker, &error), 0);
    expect(cairn_worker_close(worker, WAIT_MS), 0);
}

static void prefetched_jobs_of_a_queue_keep_their_attempts(void)
{
    for (int run = 0; run < JOBS / 4; run++) {
        struct cairn_queue *queue;
        struct cairn_job *job;

        expect(cairn_queue_open(client, "cron", &topic, 1, NULL, &queue, &error), 0);
        for (int i = 0; i < 4; i++) {
            expect(cairn_queue_take(queue, WAIT_MS, &job, &error), 0);
            assert(job != NULL && job->attempt == 1);
            cairn_job_accept(job);
        }
        expect(cairn_queue_close(queue, WAIT_MS), 0);
    }
}

static void a_queue_begins_with_all_jobs_that_it_may_hold(void)
{
    struct cairn_queue *queue;

    expect(cairn_queue_open(client, "bulk", &topic, 1, NULL, &queue, &error), 0);
    for (int i = 0; i < JOBS; i++) {
        expect(cairn_queue_take(queue, i == 0 ? WAIT_MS : 0, &held[i], &error), 0);
        assert(held[i] != NULL);
    }
    expect(cairn_queue_close(queue, WAIT_MS), 0);
}

static void accept_and_stop(void *arg, struct cairn_job *job)
{
    (void)arg;
    assert(job->record.value_size == 0);
    cairn_job_accept(job);
    cairn_worker_stop(worker);
}

static void a_missing_topic_is_reported_and_read_later(void)
{
    const char *topics[] = {"small", "later", "mistyped"};
    struct cairn_topic_spec later = {.name = "later", .partitions = 1};
    struct cairn_producer *producer;

    expect(cairn_worker_open(client, "early", topics, 3, NULL, accept_and_stop, NULL, &worker, &error), 0);
    expect(cairn_worker_run(worker, &error), CAIRN_ERR_UNKNOWN_TOPIC);
    const struct cairn_error first = error;
    expect(cairn_worker_run(worker, &error), CAIRN_ERR_UNKNOWN_TOPIC);
    for (size_t i = 1; i < 3; i++) {
        char text[64];
        (void)snprintf(text, sizeof text, "topic %s, which does not exist", topics[i]);
        assert(strstr(first.text, text) != NULL || strstr(error.text, text) != NULL);
    }
    expect(cairn_admin_create_topic(client, &later, WAIT_MS, &error), 0);
    expect(cairn_producer_open(client, NULL, &producer, &error), 0);
    expect(cairn_producer_send(producer, &(struct cairn_message){.topic = "later"}, &error), 0);
    expect(cairn_producer_close(producer, WAIT_MS), 0);
    expect(cairn_worker_run(worker, &error), 0);
    expect(cairn_worker_close(worker, WAIT_MS), 0);
}

static void on_event(void *arg, const struct cairn_event *event)
{
    (void)arg;
    job_reports += event->kind == CAIRN_EVENT_JOB_TROUBLE && strcmp(event->group, "results") == 0 &&
                   strstr(event->text, "topic work partition 0 offset ") != NULL;
}

int main(int argc, char **argv)
{
    assert(argc == 2);
    main_thread = pthread_self();
    expect(cairn_client_open(argv[1], NULL, &client, &error), 0);
    expect(cairn_client_on_event(client, on_event, NULL), 0);
    bad_arguments_are_refused();
    a_group_must_be_prepared_or_have_chosen_each_default();
    an_event_loop_ends_its_jobs_later();
    threads_send_results();
    a_missing_topic_is_reported_and_read_later();
    a_queue_begins_with_all_jobs_that_it_may_hold();
    prefetched_jobs_of_a_queue_keep_their_attempts();
    without_dead_letters_an_invalid_result_keeps_its_attempts();
    a_job_waits_for_the_missing_topic_of_its_result();
    a_paused_worker_returns_jobs_and_counts_them();
    a_program_that_a_handler_starts_can_be_terminated();
    only_a_job_that_fails_beside_others_uses_its_attempts();
    expect(cairn_client_close(client), 0);
    return 0;
}
