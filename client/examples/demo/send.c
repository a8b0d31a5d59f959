/* The customers. They send the requests of a plan at the plan's times, whether or not earlier ones have an answer.
 *
 * A line of NAME.plan has at_ms, path, key and body. It is copied to NAME.sent before its request leaves: the proof
 * reads that list. NAME.answers gets a line for each last answer, with the time since the request was due. */
#include <stdlib.h>

#include "client/examples/common/http.h"
#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/demo/demo.h"

#define OPEN_MAX 600
#define REPEAT_AFTER_MS 300

static FILE *plan, *sent, *answers;
static json_t *next;
static int64_t start_us, start_ms;
static int open_count;

static FILE *open_file(const char *ending, const char *mode)
{
    char path[URL_SIZE];
    FILE *file;

    snprintf(path, sizeof path, "%s.%s", setting("name"), ending);
    file = fopen(path, mode);
    if (file == NULL) {
        die("open %s: %m", path);
    }
    return file;
}

void write_line(FILE *file, const json_t *line)
{
    if (json_dumpf(line, file, JSON_COMPACT) != 0 || fputc('\n', file) == EOF || fflush(file) != 0) {
        die("write a line: %m");
    }
}

static int64_t overdue_us(const json_t *line)
{
    return steady_us() - start_us - number_of(line, "at_ms") * 1000;
}

static void attempt(void *line);

static void on_reply(void *line, const struct reply *reply)
{
    json_auto_t *answer = NULL;

    /* 404: a refund or a cancellation has overtaken the request that it is about. */
    if ((reply->status == 0 || reply->status == 503 || reply->status == 404) && setting_number("repeat")) {
        loop_after(REPEAT_AFTER_MS, attempt, line);
        return;
    }
    answer = json_pack("{ss si sI sI}", "key", text_of(line, "key"), "status", (int)reply->status, "time_ms",
                       start_ms + number_of(line, "at_ms"), "took_us", overdue_us(line));
    write_line(answers, answer);
    json_decref(line);
    open_count--;
}

static void attempt(void *line)
{
    char url[URL_SIZE];

    snprintf(url, sizeof url, "%s%s", setting("url"), text_of(line, "path"));
    http_call(&(struct call){.url = url,
                             .body = json_object_get(line, "body"),
                             .key = text_of(line, "key"),
                             .timeout_ms = 5000,
                             .done = on_reply,
                             .arg = line});
}

static void read_next(void)
{
    json_error_t error;

    next = json_loadf(plan, JSON_DISABLE_EOF_CHECK, &error);
    if (next == NULL && !feof(plan)) {
        die("read the plan: %s", error.text);
    }
}

static void send_due(void *arg)
{
    while (next != NULL && overdue_us(next) >= 0 && open_count < OPEN_MAX) {
        write_line(sent, next);
        open_count++;
        attempt(next);
        read_next();
    }
    if (next == NULL && open_count == 0) {
        loop_stop();
    }
    loop_after(next == NULL || open_count == OPEN_MAX ? 20 : (999 - overdue_us(next)) / 1000, send_due, NULL);
}

void send_start(void)
{
    plan = open_file("plan", "r");
    sent = open_file("sent", "a");
    answers = open_file("answers", "a");
    start_us = steady_us();
    start_ms = wall_ms();
    read_next();
    send_due(NULL);
}
