/* Nobody tells us the gateway's limit, and it changes. So we feel for it as TCP does: one more call while all goes
 * well, and a tenth fewer after a burst of 429s. */
#include "client/examples/payments/throttle.h"

#include <sys/param.h>

#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/payments/jobs.h"

#define BURST_REFUSALS 3
#define CALM_MS 200 /* a smaller number of calls needs about this long to show at the gateway */

static int allowed = 8, running;
static int resting;             /* places whose call was refused; they count as running */
static int successes, refusals; /* since @allowed changed */
static int raises = 1000;       /* since it was last lowered; at first no limit is in sight */
static int64_t lowered_us;

static void apply_limit(void)
{
    jobs_allow(running < allowed);
}

static void on_success(void)
{
    /* Near the number that was too much, go slowly: each try costs refusals. Well above it, the limit has risen. */
    int needed = raises > 2 + allowed / 5 ? 1 + allowed / 4 : 100;

    /* Calls that nobody uses prove nothing about the limit. */
    if (jobs_ready() > 0 && resting == 0 && ++successes >= needed && allowed < setting_number("calls-max")) {
        allowed++;
        raises++;
        successes = refusals = 0;
    }
}

static void on_refusal(void)
{
    successes = 0;
    if (steady_us() - lowered_us > CALM_MS * 1000 && ++refusals >= BURST_REFUSALS) {
        allowed = allowed > 1 ? allowed * 9 / 10 : 1;
        lowered_us = steady_us();
        refusals = raises = 0;
    }
}

static void release(void *arg)
{
    running--;
    apply_limit();
}

static void end_rest(void *arg)
{
    resting--;
    release(NULL);
}

void throttle_begin(void)
{
    running++;
    apply_limit();
}

void throttle_end(const struct reply *reply, bool limited)
{
    if (reply->status == 429) {
        /* A refusal comes at once. If its place were free at once, the next job would be refused too, and the next. */
        on_refusal();
        resting++;
        loop_after(MAX(reply->retry_after_ms, CALM_MS), end_rest, NULL);
        return;
    }
    if (reply->status == 200 && limited) {
        on_success();
    }
    loop_after(0, release, NULL); /* not at once: after a search, the same job needs the place for its request */
}

void throttle_status(struct request *request)
{
    http_answer(request, 200,
                json_pack("{sb si si si}", "outage", jobs_back_off(), "allowed", allowed, "running", running, "ready",
                          (int)jobs_ready()));
}
