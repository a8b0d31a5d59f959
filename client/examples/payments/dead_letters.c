/* A record that cannot succeed must not block its partition for ever. It goes to the dead letters with its key, value
 * and trace. Further headers say why, and where it was. `payments redrive` sends it back. */
#include <stdio.h>
#include <string.h>

#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/payments/jobs.h"
#include "client/examples/payments/payment.h"

static struct cairn_header header(const char *name, const char *text)
{
    return (struct cairn_header){name, text, strlen(text)};
}

static struct cairn_message copy_to(const char *topic, const struct event *e)
{
    return (struct cairn_message){
        .topic = topic, .key = e->key, .key_size = e->key_size, .value = e->value, .value_size = e->value_size};
}

void job_dead(struct job *job, const char *reason)
{
    const struct event *e = job->event;
    struct cairn_message message = copy_to(TOPIC_DEAD_LETTERS, e);
    char partition[16], offset[24];

    snprintf(partition, sizeof partition, "%d", e->partition);
    snprintf(offset, sizeof offset, "%lld", (long long)e->offset);
    say("%s/%s offset %s is a dead letter: %s", e->topic, partition, offset, reason);

    struct cairn_header headers[] = {
        header("dead.reason", reason),        header("dead.group", jobs_group()),
        header("dead.topic", e->topic),       header("dead.partition", partition),
        header("dead.offset", offset),        header("traceparent", e->trace.parent),
        header("tracestate", e->trace.state),
    };
    message.headers = headers;
    message.header_count = COUNT(headers);
    writer_send(message, job_written, job);
}

static int redriven;

static void redrive(struct event *event)
{
    char topic[256] = "";
    struct cairn_message message = copy_to(topic, event);

    header_text(event->record, "dead.topic", topic, sizeof topic);
    if (topic[0] != '\0' && same(event->correlation_id, setting("payment"))) {
        message.headers_from = event->record; /* the trace goes on, and readers can see that it was dead once */
        writer_send(message, NULL, NULL);
        redriven++;
    }
}

/* To redrive a record twice does no harm: it keeps its id. */
void redrive_start(void)
{
    reader_replay(&(struct reader){.topics = {TOPIC_DEAD_LETTERS}, .handle = redrive});
    writer_flush();
    if (redriven == 0) {
        die("there is no dead letter of %s; list them with: cairn consume --topic " TOPIC_DEAD_LETTERS,
            setting("payment"));
    }
    printf("Dead letters sent back: %d\n", redriven);
    loop_stop();
}
