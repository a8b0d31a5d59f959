#include "client/src/transaction_input.h"

#include <pthread.h>

#include "client/src/consumer.h"
#include "client/src/producer.h"

/* For the whole process, because a producer and its consumer may have different clients. The mutex is taken after a
 * producer's, and before a consumer's. */
static pthread_mutex_t inputs_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct list inputs = {&inputs, &inputs}; /* cairn_consumer.input.link */

static void lock_inputs(void)
{
    (void)pthread_mutex_lock(&inputs_mutex);
}

static void unlock_inputs(void)
{
    (void)pthread_mutex_unlock(&inputs_mutex);
}

static void forget_parent_inputs(void)
{
    list_init(&inputs);
    unlock_inputs();
}

static void watch_forks(void)
{
    (void)pthread_atfork(lock_inputs, unlock_inputs, forget_parent_inputs);
}

static bool can_be_input(const struct cairn_consumer *c)
{
    return c->config.group.id[0] != '\0' && !c->config.group.auto_commit;
}

int transaction_input_check(const struct cairn_consumer *c, const char *what, struct cairn_error *error)
{
    if (!can_be_input(c)) {
        return error_set(error, ERR_INVALID, "%s: the consumer needs the options group_id and auto_commit=false", what);
    }
    return 0;
}

void transaction_input_open(struct cairn_consumer *c)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, watch_forks);
    list_init(&c->input.link);
    if (can_be_input(c)) {
        lock_inputs();
        list_push_back(&inputs, &c->input.link);
        unlock_inputs();
    }
}

void transaction_input_close(struct cairn_consumer *c)
{
    lock_inputs();
    list_remove(&c->input.link);
    unlock_inputs();
}

/* How many records the program has taken. Locked. */
static uint64_t count_taken(const struct cairn_consumer *c)
{
    return c->records.count_before + c->records.count;
}

/* Locked. */
static void end_input(struct cairn_consumer *c, bool is_committed, bool *wake)
{
    c->input.first_poll_ns = 0;
    if (is_committed) {
        failure_reports_apply(c);
        consumer_set_rewind_point(c->engine);
    } else if (consumer_rewind(c->engine, wake)) {
        c->records.is_rewound = true;
        c->input.rewound_count = count_taken(c) - c->input.ended_count;
    }
    c->input.ended_count = count_taken(c);
}

bool transaction_input_bind(struct cairn_consumer *c, const struct cairn_producer *p)
{
    bool wake = false;

    uv_mutex_lock(&c->mutex);
    if (c->input.producer != p && c->input.first_poll_ns != 0 && c->input.first_poll_ns < p->aborted_ns) {
        end_input(c, false, &wake);
    }
    c->input.producer = p;
    consumer_unlock_and_wake(c, wake);
    return !c->records.is_rewound;
}

/* Locked. */
static bool belongs_to(const struct cairn_consumer *c, const struct cairn_producer *p)
{
    uv_thread_t self = uv_thread_self();

    if (c->input.producer != NULL) {
        return c->input.producer == p;
    }
    return c->records.polled_ns != 0 && uv_thread_equal(&self, &c->records.thread);
}

void transaction_input_end(struct cairn_producer *p, bool is_committed)
{
    if (!p->is_begun && !p->begin_has_failed) {
        return;
    }
    p->is_begun = false;
    p->begin_has_failed = false;
    if (!is_committed) {
        p->aborted_ns = driver_now_ns();
    }
    lock_inputs();
    list_for_each (pos, &inputs) {
        struct cairn_consumer *c = list_entry(pos, struct cairn_consumer, input.link);
        bool wake = false;

        uv_mutex_lock(&c->mutex);
        if (belongs_to(c, p)) {
            end_input(c, is_committed, &wake);
        }
        consumer_unlock_and_wake(c, wake);
    }
    unlock_inputs();
}

void transaction_input_release(struct cairn_producer *p)
{
    lock_inputs();
    list_for_each (pos, &inputs) {
        struct cairn_consumer *c = list_entry(pos, struct cairn_consumer, input.link);

        uv_mutex_lock(&c->mutex);
        if (c->input.producer == p) {
            c->input.producer = NULL;
        }
        uv_mutex_unlock(&c->mutex);
    }
    unlock_inputs();
}

void transaction_input_retake(struct cairn_consumer *c, int64_t offset)
{
    bool wake = false;

    uv_mutex_lock(&c->mutex);
    struct consumer_partition *p = consumer_find(c->engine, c->records.topic, (uint32_t)c->records.partition);
    bool is_only_one = p != NULL && c->records.is_rewound && c->input.rewound_count == 1;

    if (is_only_one && (!c->config.done_by_record || consumer_given(p, offset) == 0)) {
        consumer_refetch(c->engine, p, offset + 1, &wake);
        consumer_processed(p, offset + 1);
        c->records.left = 0; /* the rest of the poll is fetched again */
        c->records.in_batch = false;
        c->records.is_rewound = false;
    }
    consumer_unlock_and_wake(c, wake);
}
