/* What a leader tells operators about a tiered partition. Bytes are those of batches. */
#ifndef CAIRN_FSM_TIER_FIGURES_H
#define CAIRN_FSM_TIER_FIGURES_H

#include <stdbool.h>
#include <stdint.h>

/* Zeroed: the partition is not tiered. */
struct tier_figures {
    bool tiered;
    int64_t local_start;
    int64_t stored_end;
    int64_t remote_bytes;
    int64_t total_bytes; /* on the disks or in the bucket, each batch once */
    int64_t lag_bytes;   /* not in the bucket yet, ... */
    int64_t lag_ms;      /* ... and the age of the oldest of them */
    int64_t overdue_ms;  /* the same age, but 0 while the uploads keep up */
};

#endif
