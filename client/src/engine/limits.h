/* All limits of the client, each with its unit. */
#ifndef CAIRN_CLIENT_LIMITS_H
#define CAIRN_CLIENT_LIMITS_H

#define NS_PER_MS 1000000ull
#define NS_PER_S 1000000000ull

#define CLIENT_ADDRESS_SIZE 264       /* bytes of HOST:PORT with its NUL */
#define CLIENT_BOOTSTRAP_MAX 128      /* addresses */
#define CLIENT_NODES_MAX 4096         /* nodes of a cluster that the client remembers */
#define CLIENT_RACK_MAX 63            /* bytes, as for node.rack */
#define CLIENT_TOPIC_NAME_MAX 249     /* bytes */
#define CLIENT_PARTITIONS_MAX 1000000 /* of a topic; an answer with more is not valid */

#define CONN_IOV_MAX 512              /* pieces of one send: below IOV_MAX */
#define CONN_REQUESTS_MAX 128         /* unanswered requests of one connection */
#define CONN_CONNECT_TIMEOUT_MS 1000  /* default */
#define CONN_REQUEST_TIMEOUT_MS 5000  /* default */
#define CONN_RETRY_MIN_MS 50          /* first wait before connecting again */
#define CONN_RETRY_MAX_MS 1000        /* longest */
/* if a node does not answer for this long, ask others which nodes lead its partitions */
#define CONN_SILENCE_MS 600
#define CONN_BOOTSTRAP_STAGGER_MS 250 /* then the next bootstrap address is tried as well */
#define CONN_SICK_WAIT_MS 500         /* a node that says that it is sick is not used while others are tried, ... */
#define CONN_SICK_AVOID_MS 30000      /* ... and then only if no other is connected */
#define CONN_BOOTSTRAP_PARALLEL_MAX 3 /* connections in the making */
#define CLIENT_TICK_MS 100            /* how often timeouts are checked */
#define ENGINE_EVENTS_MAX 1000        /* in one turn; further ones are dropped */

/* After the first bootstrap address has answered, calls wait this long for others that ... */
#define BOOTSTRAP_CONNECT_WAIT_MS 40   /* ... have not accepted the connection, and are probably dead */
#define BOOTSTRAP_GREETING_WAIT_MS 150 /* ... have accepted it */

#define META_RETRY_MIN_MS 50  /* between refreshes */
#define META_RETRY_MAX_MS 200 /* between refreshes while a leader or topic is missing */
#define META_MAX_AGE_MS 60000 /* default */
#define META_REQUEST_TOPICS_MAX 1000 /* in one request; a node refuses more than 4096 */
/* a topic does not exist if nodes say so for this long; a single node may be behind for a moment */
#define META_GONE_MS 3000

#define CALL_ATTEMPT_TIMEOUT_MS 1000 /* for CALL_RETRY_QUICK; then it is sent to another node */
#define CALL_ATTEMPT_DOUBLINGS 2     /* of that time, for a call whose answer may be large */
#define CALL_PARKED_TIMEOUT_MS 10000 /* the same for CALL_RETRY_PATIENT */
#define CALL_RETRY_MIN_MS 30
#define CALL_RETRY_MAX_MS 500

/* batches of one partition; partitions remember this many to recognise duplicates */
#define PRODUCER_IN_FLIGHT_MAX 5
/* batches of all partitions that are under way; not those whose node was silent for a tick, because it may hang */
#define PRODUCER_WINDOW_BATCHES 1024
#define PRODUCER_ARENA_MIN_BYTES (1u << 10)    /* first memory of a batch */
#define PRODUCER_ARENA_GUESS_BYTES (32u << 10) /* after a larger batch, the next one gets as much memory at once */
#define PRODUCER_BATCH_SIZE_BYTES (256u << 10)  /* default */
#define PRODUCER_BUFFER_MAX_BYTES (64ull << 20) /* default */
#define PRODUCER_LINGER_MS 5                    /* default */
#define PRODUCER_MAX_BLOCK_MS 60000             /* default */
/* default; shorter than the time for which partitions remember a producer */
#define PRODUCER_DELIVERY_TIMEOUT_MS 300000
/* default for a worker's results: it sends them again by itself, but only while it holds the job's lock */
#define WORKER_DELIVERY_TIMEOUT_MS 30000
#define PRODUCER_REQUEST_PARTITIONS_MAX 512     /* batches in one request */
#define PRODUCER_REQUEST_BYTES_MAX (8u << 20)   /* of batches in one request; a single batch may be larger */
/* then the node answers for the partitions that are done: a slow one must not delay the others */
#define PRODUCER_REQUEST_WAIT_MS 1500
#define PRODUCER_GRACE_MAX_MS 5000      /* beyond the delivery timeout, for a batch that was first sent just before it */
#define PRODUCER_TURN_PARTITIONS_MAX 16 /* looked at for the next records without a key */
#define PRODUCER_RETRY_MIN_MS 10
#define PRODUCER_RETRY_MAX_MS 500
#define TRANSACTION_TIMEOUT_MS 60000      /* default */
#define TRANSACTION_TIMEOUT_MAX_MS INT32_MAX /* nodes refuse more than their transaction.max.timeout.ms */
#define PRODUCER_HEADERS_MAX 1024     /* headers of one record */
#define PRODUCER_FREE_BATCHES_MAX 256 /* kept for reuse */

#define CONSUMER_FETCH_MAX_BYTES (2u << 20)      /* default, for one partition in one answer */
#define CONSUMER_PREFETCH_MAX_BYTES (8ull << 20) /* default: of one partition */
#define CONSUMER_PREFETCH_TOTAL_BYTES (32ull << 20) /* default: of all partitions */
#define CONSUMER_FETCH_WAIT_MS 500               /* default */
#define CONSUMER_REQUEST_PARTITIONS_MAX 512      /* also in one fetch session */
/* With fewer partitions, a session saves little, and several fetches at a time are worth more. */
#define CONSUMER_SESSION_PARTITIONS_MIN 32
#define CONSUMER_SESSION_RETRY_MS 30000 /* after a node has declined to open a session */
/* records of a partition after the first one that is not processed; then reading stops */
#define CONSUMER_UNFINISHED_MAX 100000
#define CONSUMER_FAILED_MAX 10000 /* failed records that a partition remembers */
#define CONSUMER_REQUEST_BYTES_MAX (32u << 20)
#define CONSUMER_RETRY_MIN_MS 10
#define CONSUMER_RETRY_MAX_MS 500
#define CONSUMER_EMPTY_RETRY_MS 5 /* pause after an empty answer that came earlier than asked */
#define CONSUMER_FOLLOWER_TIMEOUT_MS 3000  /* a follower that is so late with an answer is given up */
#define CONSUMER_FOLLOWER_MAX_AGE_MS 300000 /* then the leader chooses again */

#define MEMBERSHIP_ID_MAX 32767                /* bytes of a group's or an instance's name */
#define MEMBERSHIP_MEMBER_ID_SIZE 512          /* bytes, NUL included */
#define MEMBERSHIP_TOPICS_MAX 10000            /* in the subscription of a consumer */
#define MEMBERSHIP_MEMBERS_MAX 10000           /* to which the leader of a group assigns partitions */
/* partitions in one request for committed offsets, or to commit; fewer if a node says that these are too many */
#define MEMBERSHIP_REQUEST_PARTITIONS_MAX 2000
#define MEMBERSHIP_COMMITS_MAX 1000            /* commits without an answer, for one consumer */
#define MEMBERSHIP_SESSION_TIMEOUT_MS 45000    /* default */
#define MEMBERSHIP_HEARTBEAT_INTERVAL_MS 3000  /* default */
#define MEMBERSHIP_MAX_POLL_INTERVAL_MS 300000 /* default */
#define MEMBERSHIP_POLL_WORK_MS 3000           /* for so long the program gets the records of one poll */
#define MEMBERSHIP_COMMIT_INTERVAL_MS 5000     /* default, of automatic commits */
#define MEMBERSHIP_FINISH_TIMEOUT_MS 30000     /* default */
/* for automatic commits, and for requests for committed offsets; then they are sent again */
#define MEMBERSHIP_CALL_TIMEOUT_MS 30000
/* how long the leader waits for the metadata of the topics that it assigns */
#define MEMBERSHIP_TOPICS_WAIT_MS 3000
#define MEMBERSHIP_RETRY_MIN_MS 50
#define MEMBERSHIP_RETRY_MAX_MS 1000

#endif
