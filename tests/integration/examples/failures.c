/* What <cairn/queue.h> promises, against a real cluster. queues.py prepares the topic "work" with the records a and b
 * of one key, and the groups, and looks at the dead letters afterwards. */
#undef NDEBUG
#include <assert.h>
#include <cairn/cairn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WAIT_MS 60000

static struct cairn_client *client;
static struct cairn_error error;

static void must(int rv)
{
    if (rv != 0) {
        fprintf(stderr, "%s\n", error.text);
        exit(1);
    }
}

static struct cairn_job *expect(struct cairn_queue *queue, char value, uint32_t attempt)
{
    struct cairn_job *job;

    must(cairn_queue_take(queue, WAIT_MS, &job, &error));
    assert(job != NULL && *(const char *)job->record.value == value && job->attempt == attempt);
    assert(job->last == (attempt == 3) && strcmp(job->topic, "work") == 0);
    return job;
}

static void share_group(void)
{
    const char *topic = "work";
    struct cairn_queue *queue;
    struct cairn_job *job;

    must(cairn_queue_open(client, "shared", &topic, 1, NULL, &queue, &error));
    expect(queue, 'a', 1);
    must(cairn_queue_close(queue, WAIT_MS));
    must(cairn_queue_open(client, "shared", &topic, 1, NULL, &queue, &error));
    cairn_job_release(expect(queue, 'a', 2), NULL, 0);
    cairn_job_release(expect(queue, 'a', 3), "still away", 0);
    cairn_job_release(expect(queue, 'b', 1), "tomorrow", 86400000);
    must(cairn_queue_flush(queue, WAIT_MS, &error));
    must(cairn_queue_take(queue, 200, &job, &error));
    assert(job == NULL);
    must(cairn_queue_close(queue, WAIT_MS));

    must(cairn_queue_open(client, "plain", &topic, 1, NULL, &queue, &error));
    assert(cairn_queue_take(queue, WAIT_MS, &job, &error) == CAIRN_ERR_GROUP_NOT_FOUND);
    must(cairn_queue_close(queue, WAIT_MS));
}

/* a fails three times, with and without a transaction. b fails for good. */
static void ordinary_group(void)
{
    const char *topics[] = {"work", "plain.retry"};
    struct cairn_options *reading = cairn_options_new();
    struct cairn_options *writing = cairn_options_new();
    struct cairn_producer *producers[2];
    struct cairn_consumer *consumer;
    struct cairn_records *records;
    struct cairn_record record;

    cairn_options_set(reading, "group_id", "plain");
    cairn_options_set(reading, "auto_commit", "false");
    cairn_options_set(writing, "transactional_id", "plain");
    must(cairn_consumer_open(client, reading, &consumer, &error));
    must(cairn_producer_open(client, writing, &producers[0], &error));
    must(cairn_producer_open(client, NULL, &producers[1], &error));
    must(cairn_consumer_subscribe(consumer, topics, 2, &error));
    for (int n = 0; n < 4;) {
        must(cairn_consumer_poll(consumer, WAIT_MS, &records, &error));
        for (; cairn_records_next(records, &record); n++) {
            bool final = *(const char *)record.value == 'b';
            must(n == 2 ? cairn_producer_begin(producers[0], WAIT_MS, &error) : 0);
            must(cairn_consumer_fail(consumer, producers[n % 2], &record, "no luck", final, WAIT_MS, &error));
        }
    }
    cairn_producer_close(producers[0], WAIT_MS);
    cairn_producer_close(producers[1], WAIT_MS);
    cairn_consumer_close(consumer);
    cairn_options_free(reading);
    cairn_options_free(writing);
}

int main(int argc, char **argv)
{
    must(cairn_client_open(argv[argc - 1], NULL, &client, &error));
    ordinary_group();
    share_group();
    return cairn_client_close(client);
}
