#include "node/kafka/kafka_workarounds.h"

#include <string.h>

#include "node/fsm/metadata/metadata_mirrors.h"

enum software {
    NONE = 0,
    UNNAMED = 1 << 0,          /* it sends no software name in ApiVersions */
    LIBRDKAFKA = 1 << 1,       /* by its software name or, if it sends none, by its client id */
    NAMED_LIBRDKAFKA = 1 << 2, /* by its software name only; for workarounds that would break another client */
    RSKAFKA = 1 << 3,          /* like LIBRDKAFKA */
    MIRROR = 1 << 4,           /* another Cairn cluster, by its client id, which cannot be configured */
    JAVA = 1 << 5,             /* these two: by their software names */
    FRANZ_GO = 1 << 6,
    RECONNECTING = JAVA | FRANZ_GO | NAMED_LIBRDKAFKA,
};

static const struct {
    int16_t version_min;
    int16_t version_max;
    enum software software;
} rows[] = {
#define X(name, requests, version_min, version_max, software, ...) {version_min, version_max, software},
#include "node/kafka/kafka_workarounds.def"
#undef X
};

static bool begins_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* session->client is "software/version/client id", or only the client id. Bindings may send their own names. Most then
 * have "rdkafka" in the name or, like Karafka, in the version. */
static unsigned recognize(const struct kafka_session *session)
{
    const char *found = strstr(session->client, "rdkafka");

    if (strcmp(session->who.client_id, MIRROR_CLIENT_ID) == 0) {
        return MIRROR;
    }
    if ((found != NULL && found < session->client + strcspn(session->client, "/")) ||
        strstr(session->who.software_version, "rdkafka") != NULL || begins_with(session->client, "confluent-kafka") ||
        begins_with(session->who.software, "ClickHouse")) {
        return LIBRDKAFKA | (session->names_software ? NAMED_LIBRDKAFKA : UNNAMED);
    }
    if (begins_with(session->client, "rskafka")) {
        return RSKAFKA | (session->names_software ? NONE : UNNAMED);
    }
    if (strcmp(session->who.software, "apache-kafka-java") == 0) {
        return JAVA;
    }
    if (strcmp(session->who.software, "kgo") == 0) {
        return FRANZ_GO;
    }
    return session->names_software ? NONE : UNNAMED;
}

bool kafka_needs(const struct kafka_request *r, enum kafka_workaround workaround)
{
    return r->version >= rows[workaround].version_min &&
           (r->version <= rows[workaround].version_max || (recognize(r->session) & rows[workaround].software) != 0);
}

/* Connections to coordinators stay. After losing one, librdkafka may ask the silent node where the coordinator is, and
 * its group's session or its transaction would time out meanwhile. */
bool kafka_session_needs_reconnect(const struct kafka_session *session)
{
    /* A client that is fetching reconnects at once, and loses nothing. An idle one, such as a paused consumer, reports
     * that all brokers are down. What happens to a producer's records depends on settings that no request shows. */
    if (list_empty(&session->fetches) && !session->settings->reconnects_producers) {
        return false;
    }
    return session->carries_records && !session->must_stay &&
           (recognize(session) & rows[WORKAROUND_RECONNECT_AFTER_OUTAGE].software) != 0;
}

/* A consumer of librdkafka could report that all brokers are down, and only a rebalance shows it new partitions. */
enum client_reaction kafka_session_reaction(const struct kafka_session *session)
{
    unsigned software = recognize(session);

    if ((software & rows[WORKAROUND_RECONNECT_FOR_PARTITIONS].software) == 0) {
        return CLIENT_UNKNOWN;
    }
    if (session->must_stay ||
        ((software & LIBRDKAFKA) != 0 && !topic_filter_is_empty(&session->ctx.producer->fetched))) {
        return CLIENT_MUST_STAY;
    }
    return CLIENT_REFRESHES;
}
