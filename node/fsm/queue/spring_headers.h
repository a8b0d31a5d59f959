/* The headers that Spring for Apache Kafka adds to a failed record. DeadLetterPublishingRecoverer begins their names
 * with "kafka_dlt-", and @RetryableTopic with "kafka_". A record that fails again may get each of them once more. */
#ifndef CAIRN_FSM_QUEUE_SPRING_HEADERS_H
#define CAIRN_FSM_QUEUE_SPRING_HEADERS_H

#include "node/fsm/queue/letter.h"

struct spring_headers {
    struct letter_place first; /* where it has failed; the topic is "" unless the place is complete */
    struct letter_place last;
    struct record_header reason; /* zeroed: there is none */
    uint32_t attempts;           /* at least 1 */
    bool of_other_group;         /* they name groups, but not @group */
};

/* Any bytes are allowed. */
void spring_headers_read(struct record record, const char *group, struct spring_headers *out);

#endif
