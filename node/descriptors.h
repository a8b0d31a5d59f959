/* Divides the open-files limit, so that clients cannot take the descriptors that the log and the peers need. */
#ifndef CAIRN_NODE_DESCRIPTORS_H
#define CAIRN_NODE_DESCRIPTORS_H

#include <stdint.h>

/* Kept for listeners, new log files, buckets and mirrors, and for connections that are being refused or closed. */
#define DESCRIPTORS_SPARE 128
#define DESCRIPTORS_LOG_SHARE 4 /* the files of all logs keep at most this part of the limit open */
#define DESCRIPTORS_PER_LOOP 4
#define DESCRIPTORS_PER_PEER 4
#define DESCRIPTORS_PER_HTTP 3     /* its socket, and the pair that leads to libmicrohttpd */
#define DESCRIPTORS_CLIENTS_MIN 32 /* connections that are allowed however low the limit is, ... */
#define DESCRIPTORS_HTTP_MIN 16    /* ... and HTTP connections */

/* What a process has open now. */
struct descriptors {
    uint32_t limit;
    uint32_t files;
    uint32_t loops;
    uint32_t peers;
    uint32_t clients; /* of the Kafka and native protocols */
    uint32_t http;
};

/* How many connections of that kind may be open. Each kind may use what the other one does not, except for a part that
 * keeps it from being locked out. */
uint32_t descriptors_clients_max(const struct descriptors *d);
uint32_t descriptors_http_max(const struct descriptors *d);

#endif
