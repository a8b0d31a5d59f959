/* Linked into the documented members of share groups, so that each of their jobs takes 200 ms. */
#include <cairn/queue.h>
#include <poll.h>
#include <stdio.h>

void real_accept(struct cairn_job *job) __asm__("__real_cairn_job_accept");
void slow_accept(struct cairn_job *job) __asm__("__wrap_cairn_job_accept");

void slow_accept(struct cairn_job *job)
{
    (void)fflush(stdout);
    (void)poll(NULL, 0, 200);
    real_accept(job);
}
