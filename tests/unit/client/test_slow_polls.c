/* A poll that ends early must look to the program like a smaller one, and a lost membership must be reported. */
#include <assert.h>
#include <cairn/cairn.h>
#include <poll.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "tests/unit/client/check.h"
#include "tests/unit/client/world_group.h"

#define WAIT_MS 60000
#define BATCH 1000
#define BACKLOG (3 * BATCH)
#define WORK_US 20000

static struct server server;
static struct world_group group;
static struct cairn_client *client;
static struct cairn_consumer *consumer;
static struct cairn_records *records;
static struct cairn_record record;

static int set_up(void **state)
{
    server_start(&server, 1, 1);
    world_group_serve(&group, &server);
    pthread_mutex_lock(&server.mutex);
    for (int i = 0; i < BACKLOG / BATCH; i++) {
        world_append(&server.world, 0, BATCH, CODEC_ZSTD);
    }
    pthread_mutex_unlock(&server.mutex);
    return cairn_client_open(server.bootstrap, NULL, &client, NULL);
}

static int tear_down(void **state)
{
    cairn_consumer_close(consumer);
    cairn_client_close(client);
    server_stop(&server);
    world_group_close(&group);
    return 0;
}

/* @pairs: names and values of options, and NULL. */
static struct cairn_consumer *join(const char *const *pairs)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_consumer *member;

    cairn_options_set(options, "group_id", "slow");
    cairn_options_set(options, "heartbeat_interval_ms", "50");
    for (; *pairs != NULL; pairs += 2) {
        cairn_options_set(options, pairs[0], pairs[1]);
    }
    assert_int_equal(cairn_consumer_open(client, options, &member, NULL), 0);
    assert_int_equal(cairn_consumer_subscribe(member, (const char *[]){WORLD_TOPIC}, 1, NULL), 0);
    cairn_options_free(options);
    return member;
}

static void poll_records(void)
{
    assert_int_equal(cairn_consumer_poll(consumer, WAIT_MS, &records, NULL), 0);
    assert_non_null(records);
}

/* Takes the rest of the poll, which must begin at @offset. Returns the offset after it. */
static int64_t work(int64_t offset, unsigned work_us)
{
    for (; cairn_records_next(records, &record); offset++) {
        assert_int_equal(record.offset, offset);
        if (work_us > 0) {
            usleep(work_us);
        }
    }
    assert_false(cairn_records_next(records, &record));
    return offset;
}

static int64_t position(void)
{
    int64_t offset;

    assert_int_equal(cairn_consumer_position(consumer, WORLD_TOPIC, 0, &offset), 0);
    return offset;
}

/* Returns what the group has stored. */
static int64_t commit(int64_t offset)
{
    const struct cairn_topic_partition asked = {WORLD_TOPIC, 0, offset};

    assert_int_equal(cairn_consumer_commit(consumer, &asked, 1, WAIT_MS, NULL), 0);
    return world_group_served_offset(&group, &server, "slow", 0);
}

static void a_slow_poll_ends_at_its_position(void **state)
{
    consumer = join((const char *[]){NULL});
    poll_records();
    int64_t end = work(0, WORK_US);
    assert_in_range(end, 1, BACKLOG - 1);
    assert_int_equal(commit(position()), end);
    poll_records();
    assert_int_equal(position(), BACKLOG);
    assert_int_equal(work(end, 0), BACKLOG);
}

static void a_wakeup_ends_one_slow_poll_after_one_record(void **state)
{
    consumer = join((const char *[]){NULL});
    poll_records();
    cairn_consumer_wakeup(consumer);
    usleep(110000); /* a shorter poll goes on */
    assert_int_equal(work(0, 0), 1);
    poll_records();
    assert_int_equal(work(1, 0), BACKLOG);
}

static void a_rebalance_ends_the_poll_and_repeats_nothing(void **state)
{
    consumer = join((const char *[]){NULL});
    poll_records();
    struct cairn_consumer *second = join((const char *[]){NULL});
    int64_t end = 0;

    while (records != NULL) { /* until the partition is revoked */
        end = work(end, WORK_US);
        assert_int_equal(cairn_consumer_poll(consumer, 0, &records, NULL), 0);
    }
    assert_in_range(end, 1, BACKLOG - 1);
    cairn_consumer_close(second);
    poll_records();
    assert_int_equal(work(end, 0), BACKLOG);
}

static void a_poll_reaches_the_position_that_was_read(void **state)
{
    consumer = join((const char *[]){NULL});
    poll_records();
    assert_int_equal(position(), BACKLOG);
    cairn_consumer_wakeup(consumer);
    usleep(110000); /* a shorter poll goes on */
    assert_int_equal(work(0, 0), BACKLOG);
}

static void an_outdated_position_skips_nothing(void **state)
{
    consumer = join((const char *[]){"max_poll_records", "7", NULL});
    poll_records();
    int64_t outdated = position();
    assert_int_equal(work(0, 0), 7);
    assert_int_equal(commit(outdated), 7);
}

/* Every second poll ends with its batch. The next one must not be decompressed over the last record. */
static void max_poll_records_limits_each_poll(void **state)
{
    char value[32];

    consumer = join((const char *[]){"max_poll_records", "500", NULL});
    for (int end = 500; end <= BACKLOG; end += 500) {
        poll_records();
        assert_int_equal(work(end - 500, 0), end);
        assert_int_equal(position(), end);
        (void)snprintf(value, sizeof value, "value-%d", end - 1);
        assert_memory_equal(record.value, value, strlen(value));
    }
    assert_int_equal(cairn_consumer_poll(consumer, 0, &records, NULL), 0);
    assert_null(records);
}

static size_t size_of_backlog(const char *max_poll_records)
{
    size_t size_bytes = 0;

    consumer = join((const char *[]){"max_poll_records", max_poll_records, "auto_commit", "false", NULL});
    for (int64_t offset = 0; offset < BACKLOG; offset = work(offset, 0)) {
        poll_records();
        size_bytes += cairn_records_size(records);
    }
    assert_int_equal(cairn_consumer_close(consumer), 0);
    consumer = NULL;
    return size_bytes;
}

static void the_sizes_of_polls_count_each_byte_once(void **state)
{
    size_t whole_bytes = size_of_backlog("100000");

    assert_true(whole_bytes > 0);
    assert_int_equal(size_of_backlog("70"), whole_bytes);
}

static void a_paused_rest_leaves_the_descriptor_quiet(void **state)
{
    consumer = join((const char *[]){"max_poll_records", "7", NULL});
    struct pollfd fd = {.fd = cairn_consumer_fd(consumer), .events = POLLIN};

    poll_records();
    assert_int_equal(work(0, 0), 7);
    assert_int_equal(poll(&fd, 1, 0), 1);
    assert_int_equal(cairn_consumer_pause(consumer, WORLD_TOPIC, 0), 0);
    assert_int_equal(cairn_consumer_poll(consumer, 0, &records, NULL), 0);
    assert_int_equal(poll(&fd, 1, 0), 0);
    assert_int_equal(cairn_consumer_resume(consumer, WORLD_TOPIC, 0), 0);
    poll_records();
    assert_int_equal(work(7, 0), 14);
}

static void stall_until_removed(const char *on_lost)
{
    struct cairn_group_description *description;
    size_t members = 1;

    consumer = join((const char *[]){"max_poll_interval_ms", "500", "on_lost", on_lost, NULL});
    poll_records();
    for (int i = 0; i < WAIT_MS / 20 && members > 0; i++) {
        usleep(20000);
        int rv = cairn_admin_describe_group(client, "slow", WAIT_MS, &description, NULL);
        if (rv == CAIRN_ERR_GROUP_NOT_FOUND) {
            return;
        }
        assert_int_equal(rv, 0);
        members = description->member_count;
        cairn_group_description_free(description);
    }
    assert_int_equal(members, 0);
}

static void a_loss_is_printed_if_no_callback_hears_of_it(void **state)
{
    char text[512] = "";
    int saved = dup(STDERR_FILENO);
    int file = memfd_create("stderr", MFD_CLOEXEC);

    assert(saved >= 0);
    stall_until_removed("warn");
    dup2(file, STDERR_FILENO);
    int rv = cairn_consumer_poll(consumer, WAIT_MS, &records, NULL);
    dup2(saved, STDERR_FILENO);
    assert_int_equal(rv, 0);
    assert_true(pread(file, text, sizeof text - 1, 0) > 0);
    assert_non_null(strstr(text, "max_poll_interval_ms"));
    close(file);
    close(saved);
}

static void a_loss_is_an_error_on_request(void **state)
{
    struct cairn_error error;

    stall_until_removed("error");
    assert_int_equal(cairn_consumer_poll(consumer, WAIT_MS, &records, &error), CAIRN_ERR_UNKNOWN_MEMBER);
    assert_non_null(strstr(error.text, "max_poll_interval_ms"));
    poll_records();
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_slow_poll_ends_at_its_position),
        TEST(a_wakeup_ends_one_slow_poll_after_one_record),
        TEST(a_rebalance_ends_the_poll_and_repeats_nothing),
        TEST(a_poll_reaches_the_position_that_was_read),
        TEST(an_outdated_position_skips_nothing),
        TEST(max_poll_records_limits_each_poll),
        TEST(the_sizes_of_polls_count_each_byte_once),
        TEST(a_paused_rest_leaves_the_descriptor_quiet),
        TEST(a_loss_is_printed_if_no_callback_hears_of_it),
        TEST(a_loss_is_an_error_on_request),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
