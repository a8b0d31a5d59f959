/* Requests to a real directory, and to the simulator's bucket with its faults. */
#include <fcntl.h>
#include <ftw.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include "raft/bucket/bucket.h"
#include "raft/env/env_bucket_files.h"
#include "tests/sim/world/bucket.h"
#include "tests/unit/raft/env/loop_fixture.h"

#define PENDING (-1)

static struct {
    struct loop_fixture *loop; /* or */
    struct sim_world *world;
    struct env *env;
    char root[64];
    struct bucket *bucket;
    struct bucket_request req;
    int status;
    char text[64 * 1024]; /* the bytes that were read, or the names that were listed */
    char last[BUCKET_NAME_MAX];
} t;

static void on_done(struct bucket_request *req, int status)
{
    t.status = status;
    if (req->result != NULL) {
        (void)snprintf(t.text, sizeof t.text, "%.*s", (int)req->size, (const char *)req->result->data);
        buf_release(req->result);
    }
    for (size_t i = 0; i < req->n_objects; i++) {
        size_t used = strlen(t.text);
        (void)snprintf(t.text + used, sizeof t.text - used, "%s:%d ", req->objects[i].name, (int)req->objects[i].size);
        memcpy(t.last, req->objects[i].name, sizeof t.last);
        assert_true(req->objects[i].size == 0 || req->objects[i].modified_ms > 0);
    }
    if (t.loop != NULL) {
        env_loop_stop(t.env);
    }
}

static bool is_done(void *data)
{
    return t.status != PENDING;
}

static int wait_done(void)
{
    t.status = PENDING;
    if (t.loop != NULL) {
        loop_run(t.loop);
    } else {
        assert_true(sim_world_run_until_true(t.world, is_done, NULL, 3600 * SIM_S));
    }
    return t.status;
}

static void start_put(struct bucket_request *req, const char *name, const char *text, bucket_cb cb)
{
    struct buf *body = buf_new(NULL, strlen(text) + 1);

    assert_non_null(body);
    memcpy(body->data, text, strlen(text) + 1);
    bucket_put(t.bucket, req, name, body, body->data, strlen(text), cb);
    buf_release(body);
}

static int put(const char *name, const char *text)
{
    start_put(&t.req, name, text, on_done);
    return wait_done();
}

static int get(const char *name, uint64_t offset, size_t size)
{
    bucket_get(t.bucket, &t.req, name, offset, size, on_done);
    return wait_done();
}

static int list(const char *prefix, const char *after, bool folders)
{
    t.text[0] = '\0';
    bucket_list(t.bucket, &t.req, prefix, after, folders, on_done);
    while (wait_done() == 0 && t.req.more) {
        bucket_list(t.bucket, &t.req, prefix, t.last, folders, on_done);
    }
    return t.status;
}

static const char *path_of(const char *name)
{
    static char path[256];

    (void)snprintf(path, sizeof path, "%s/%s", t.root, name);
    return path;
}

static void reopen(struct bucket_params params)
{
    char url[128];
    char errmsg[ERRMSG_SIZE];

    (void)snprintf(url, sizeof url, "file://%s/", t.root);
    params.url = url;
    bucket_close(t.bucket);
    assert_int_equal(bucket_open(t.env, &params, &t.bucket, errmsg), 0);
}

static int directory_setup(void **state)
{
    memset(&t, 0, sizeof t);
    loop_setup(state);
    t.loop = *state;
    t.env = t.loop->env;
    (void)snprintf(t.root, sizeof t.root, "/tmp/cairn-bucket-XXXXXX");
    assert_non_null(mkdtemp(t.root));
    reopen((struct bucket_params){0});
    bucket_prepare(t.bucket, &t.req, on_done);
    return wait_done();
}

static int remove_path(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    return remove(path);
}

static int directory_teardown(void **state)
{
    bucket_close(t.bucket);
    loop_teardown(state);
    return nftw(t.root, remove_path, 8, FTW_DEPTH | FTW_PHYS);
}

static void on_start(struct env *env, void *data)
{
}

static int simulated_setup(void **state)
{
    memset(&t, 0, sizeof t);
    t.world = sim_world_new(1, NULL);
    struct sim_node *node = sim_node_new(t.world, "n1");
    sim_node_start(node, &(struct sim_program){.start = on_start});
    sim_world_run_for(t.world, SIM_MS);
    t.env = sim_node_env(node);
    (void)snprintf(t.root, sizeof t.root, "/b");
    sim_bucket_knobs(t.world)->page_max = 2;
    reopen((struct bucket_params){0});
    return 0;
}

static int simulated_teardown(void **state)
{
    bucket_close(t.bucket);
    sim_world_free(t.world);
    return 0;
}

/* ---- both ---- */

static void objects_are_stored_read_copied_and_deleted(void **state)
{
    assert_int_equal(put("c/packs/1", "0123456789"), 0);
    assert_int_equal(get("c/packs/1", 2, 3), 0);
    assert_string_equal(t.text, "234");
    assert_int_equal(get("c/packs/1", 8, 3), ERR_TORN);
    bucket_copy(t.bucket, &t.req, "c/packs/1", "d/2", on_done);
    assert_int_equal(wait_done(), 0);
    for (int i = 0; i < 2; i++) {
        bucket_delete(t.bucket, &t.req, "c/packs/1", on_done);
        assert_int_equal(wait_done(), 0);
    }
    assert_int_equal(get("c/packs/1", 0, 1), ERR_NOT_FOUND);
    assert_non_null(strstr(t.req.errmsg, "/c/packs/1: the object does not exist"));
    bucket_copy(t.bucket, &t.req, "c/packs/1", "d/3", on_done);
    assert_int_equal(wait_done(), ERR_NOT_FOUND);
    assert_int_equal(get("d/2", 0, 10), 0);
    assert_string_equal(t.text, "0123456789");
    assert_int_equal(bucket_stats(t.bucket)->bytes_read, 13);
    assert_int_equal(bucket_stats(t.bucket)->bytes_waiting, 0);
}

static void listings_are_sorted_as_in_s3(void **state)
{
    static const char *const names[] = {"a/x/1", "a/x/2", "a-b", "a0", "a/y", "b/1"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        assert_int_equal(put(names[i], "abc"), 0);
    }
    assert_int_equal(list("", "", false), 0);
    assert_string_equal(t.text, "a-b:3 a/x/1:3 a/x/2:3 a/y:3 a0:3 b/1:3 ");
    assert_int_equal(list("a", "a/x/1", false), 0);
    assert_string_equal(t.text, "a/x/2:3 a/y:3 a0:3 ");
    assert_int_equal(list("", "", true), 0);
    assert_string_equal(t.text, "a-b:3 a/:0 a0:3 b/:0 ");
    assert_int_equal(list("a/", "a/x/", true), 0);
    assert_string_equal(t.text, "a/y:3 ");
    assert_int_equal(list("none/", "", false), 0);
    assert_string_equal(t.text, "");
}

/* ---- a directory ---- */

static void bad_names_and_urls_are_rejected(void **state)
{
    static const char *const names[] = {"", "/a", "a/", "a//b", "../a", "a/../b", "a b", BUCKET_FILES_MARKER};
    static const char *const urls[] = {"", "/mnt/backup", "file:/mnt", "file://mnt/backup", "file:///", "ftp://a/b"};
    char errmsg[ERRMSG_SIZE];
    struct bucket *b;

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        assert_int_equal(put(names[i], "x"), ERR_INVALID);
    }
    for (size_t i = 0; i < sizeof urls / sizeof urls[0]; i++) {
        assert_int_equal(bucket_open(t.env, &(struct bucket_params){.url = urls[i]}, &b, errmsg), ERR_INVALID);
        assert_non_null(strstr(errmsg, "file://"));
    }
}

static void a_long_listing_has_pages(void **state)
{
    char name[16];

    for (int i = 0; i <= BUCKET_PAGE_MAX; i++) {
        (void)snprintf(name, sizeof name, "%04d", i);
        assert_int_equal(mknod(path_of(name), S_IFREG | 0600, 0), 0);
    }
    assert_int_equal(list("", "", false), 0);
    assert_int_equal(strlen(t.text), (BUCKET_PAGE_MAX + 1) * strlen("0000:0 "));
    assert_int_equal(bucket_stats(t.bucket)->requests[BUCKET_LIST], 2);
}

static void a_missing_mount_is_an_error(void **state)
{
    assert_int_equal(unlink(path_of(BUCKET_FILES_MARKER)), 0);
    assert_int_equal(put("a", "x"), ERR_IO);
    assert_non_null(strstr(t.req.errmsg, "is it mounted?"));
    assert_int_equal(list("", "", false), ERR_IO);
    assert_int_equal(get("a", 0, 1), ERR_IO);

    assert_int_equal(mknod(path_of("copied"), S_IFREG | 0600, 0), 0);
    assert_int_equal(list("", "", false), 0);
    assert_int_equal(put("a", "x"), ERR_IO);
}

static void old_uploads_are_removed(void **state)
{
    static const struct timeval long_ago[2] = {{.tv_sec = 1}, {.tv_sec = 1}};

    assert_int_equal(put("a", "x"), 0);
    assert_int_equal(mknod(path_of(BUCKET_FILES_UPLOADS "/new"), S_IFREG | 0600, 0), 0);
    assert_int_equal(mknod(path_of(BUCKET_FILES_UPLOADS "/old"), S_IFREG | 0600, 0), 0);
    assert_int_equal(utimes(path_of(BUCKET_FILES_UPLOADS "/old"), long_ago), 0);
    assert_int_equal(put("b", "x"), 0);
    assert_int_equal(access(path_of(BUCKET_FILES_UPLOADS "/new"), F_OK), 0);
    assert_int_equal(access(path_of(BUCKET_FILES_UPLOADS "/old"), F_OK), -1);
}

static void links_are_followed_but_not_in_circles(void **state)
{
    assert_int_equal(put("other/a", "x"), 0);
    assert_int_equal(symlink("other", path_of("link")), 0);
    assert_int_equal(symlink("..", path_of("other/up")), 0);
    assert_true(list("", "", false) == 0 && strstr(t.text, "link/a") != NULL && strstr(t.text, "up/") == NULL);
    assert_true(list("link/a", "", false) == 0 && strcmp(t.last, "link/a") == 0);
    bucket_delete(t.bucket, &t.req, "link/a", on_done);
    assert_int_equal(wait_done(), 0);
    assert_int_equal(get("other/a", 0, 1), ERR_NOT_FOUND);
}

static void links_are_avoided_on_request(void **state)
{
    assert_int_equal(put("other/a", "x"), 0);
    assert_int_equal(symlink("other", path_of("link")), 0);
    bucket_avoid_links(t.bucket, true);
    assert_int_equal(list("link/", "", false), ERR_IO);
    bucket_delete(t.bucket, &t.req, "link/a", on_done);
    assert_int_equal(wait_done(), ERR_IO);
    assert_int_equal(get("other/a", 0, 1), 0);
    assert_int_equal(symlink(".", path_of("self")), 0);
    memcpy(strchr(t.root, '\0'), "/self", sizeof "/self"); /* the bucket itself may be a link */
    reopen((struct bucket_params){0});
    *strrchr(t.root, '/') = '\0';
    bucket_avoid_links(t.bucket, true);
    assert_true(list("", "", false) == 0 && strcmp(t.last, "other/a") == 0 && strstr(t.text, "link") == NULL);
}

/* Opening a FIFO blocks as a hung mount does. */
static void a_hung_mount_blocks_neither_the_loop_nor_closing(void **state)
{
    assert_int_equal(mkfifo(path_of("hung"), 0600), 0);
    reopen((struct bucket_params){.concurrency = 1, .timeout_ms = 20, .attempts = 2});
    assert_int_equal(get("hung", 0, 1), ERR_TIMEOUT);
    assert_int_equal(get("hung", 0, 1), ERR_TIMEOUT);
    bucket_close(t.bucket);
    t.bucket = NULL;
    close(open(path_of("hung"), O_RDWR));
}

/* ---- the simulator's bucket ---- */

static void failed_attempts_are_retried(void **state)
{
    struct sim_bucket_knobs *knobs = sim_bucket_knobs(t.world);

    reopen((struct bucket_params){.attempts = 50});
    knobs->error_ppm = knobs->lost_ppm = knobs->short_ppm = knobs->late_ppm = 200000;
    for (int i = 0; i < 30; i++) {
        assert_int_equal(put("a", "abc"), 0);
        assert_int_equal(get("a", 0, 3), 0);
        assert_string_equal(t.text, "abc");
    }
    assert_true(bucket_stats(t.bucket)->errors[BUCKET_GET] > 0);
    assert_int_equal(bucket_stats(t.bucket)->failures, 0);
    assert_int_equal(sim_bucket_counts(t.world)->replaced, 0);
}

static void an_outage_and_a_full_bucket_fail_with_their_cause(void **state)
{
    sim_bucket_knobs(t.world)->full = true;
    assert_int_equal(put("a", "abc"), ERR_NO_SPACE);
    assert_int_equal(bucket_stats(t.bucket)->requests[BUCKET_PUT], 1);
    sim_bucket_knobs(t.world)->down_until_ns = UINT64_MAX;
    assert_int_equal(get("a", 0, 1), ERR_IO);
    assert_string_equal(t.req.errmsg, "GET file:///b/a: cannot connect");
    assert_int_equal(bucket_stats(t.bucket)->requests[BUCKET_GET], BUCKET_ATTEMPTS_DEFAULT);
}

static void never(struct bucket_request *req, int status)
{
    fail();
}

static void times_out(struct bucket_request *req, int status)
{
    assert_int_equal(status, ERR_TIMEOUT);
}

static void fewer_puts_share_a_link_after_timeouts(void **state)
{
    static struct bucket_request requests[4];

    reopen((struct bucket_params){.concurrency = 4, .timeout_ms = 1, .attempts = 1});
    sim_bucket_knobs(t.world)->latency_max_ns = 10 * SIM_S;
    for (size_t round = 0; round < 2; round++) {
        for (size_t i = 0; i < 4; i++) {
            start_put(&requests[i], "a", "x", times_out);
        }
        assert_int_equal(bucket_stats(t.bucket)->requests[BUCKET_PUT], 4 + round);
        sim_world_run_for(t.world, 30 * SIM_S);
    }
}

static void closing_cancels_but_writes_under_way_arrive(void **state)
{
    static struct bucket_request requests[3];
    static const char *const names[] = {"a", "b", "c"};

    reopen((struct bucket_params){.concurrency = 2});
    for (size_t i = 0; i < 3; i++) {
        start_put(&requests[i], names[i], "x", never);
    }
    bucket_cancel(&requests[0]);
    reopen((struct bucket_params){0});
    assert_false(bucket_request_active(&requests[2]));
    sim_world_run_for(t.world, SIM_S);
    assert_int_equal(list("", "", false), 0);
    assert_string_equal(t.text, "a:1 b:1 ");
}

#define DIRECTORY(name) cmocka_unit_test_setup_teardown(name, directory_setup, directory_teardown)
#define SIMULATED(name) cmocka_unit_test_setup_teardown(name, simulated_setup, simulated_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        DIRECTORY(objects_are_stored_read_copied_and_deleted),
        SIMULATED(objects_are_stored_read_copied_and_deleted),
        DIRECTORY(listings_are_sorted_as_in_s3),
        SIMULATED(listings_are_sorted_as_in_s3),
        DIRECTORY(bad_names_and_urls_are_rejected),
        DIRECTORY(a_long_listing_has_pages),
        DIRECTORY(a_missing_mount_is_an_error),
        DIRECTORY(old_uploads_are_removed),
        DIRECTORY(links_are_followed_but_not_in_circles),
        DIRECTORY(links_are_avoided_on_request),
        DIRECTORY(a_hung_mount_blocks_neither_the_loop_nor_closing),
        SIMULATED(failed_attempts_are_retried),
        SIMULATED(an_outage_and_a_full_bucket_fail_with_their_cause),
        SIMULATED(fewer_puts_share_a_link_after_timeouts),
        SIMULATED(closing_cancels_but_writes_under_way_arrive),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
