/* Tells when a partition last had everything that its source had. Under load it is never at the source's end, so it
 * remembers where that end was at a few times, and sees which of these points it has passed. Pure. */
#ifndef CAIRN_MIRROR_COPIER_PROGRESS_H
#define CAIRN_MIRROR_COPIER_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

#define PROGRESS_POINTS 8

/* Zero it first. */
struct progress {
    struct progress_point {
        int64_t offset; /* the source's end ... */
        uint64_t at_ms; /* ... was not beyond it at this time */
    } ahead[PROGRESS_POINTS];
    uint32_t n;
    bool caught_up;        /* it has passed a point ... */
    uint64_t caught_up_ms; /* ... and the last one had this time */
};

void progress_source_end(struct progress *p, int64_t offset, uint64_t at_ms);
void progress_own_end(struct progress *p, int64_t offset);

#endif
