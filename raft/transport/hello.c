#include "raft/transport/hello.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/mutant.h"
#include "proto/base/sha256.h"
#include "proto/native/cluster.pb-c.h"
#include "raft/transport/history.h"

#define WHAT_TO_DO "bring the newest data directory back, or empty it and run \"cairn node replace\""

static void put_uuid(ProtobufCBinaryData *out, struct uuid *u)
{
    out->data = u->bytes;
    out->len = uuid_is_nil(u) ? 0 : sizeof(u->bytes);
}

static const char *release_of(const struct hello *hello)
{
    return hello->release[0] != '\0' ? hello->release : CAIRN_VERSION;
}

int hello_encode(const struct hello *hello, uint8_t *out, size_t size, size_t *length)
{
    Cairn__Cluster__PeerHello m = CAIRN__CLUSTER__PEER_HELLO__INIT;
    Cairn__Cluster__LogProgress recovered;
    struct start_history_message history;
    struct transport_identity id = hello->id;
    size_t n;

    m.protocol_min = hello->protocol_min;
    m.protocol_max = hello->protocol_max;
    put_uuid(&m.cluster_id, &id.cluster_id);
    put_uuid(&m.disk_id, &id.disk_id);
    put_uuid(&m.start, &id.start);
    m.node = id.node;
    m.boot = id.boot;
    m.metadata_replica = id.metadata_replica;
    m.to_node = hello->to_node;
    m.peer_address = id.peer_address;
    m.node_version = (char *)(uintptr_t)release_of(hello);
    m.lane = hello->lane;
    m.wall_ms = hello->wall_ms;
    m.recovered = log_progress_encode(&id.recovered, &recovered);
    m.start_tag = id.start_tag;
    m.history = start_history_encode(&id.history, &history);
    n = cairn__cluster__peer_hello__get_packed_size(&m);
    if (n > size) {
        return ERR_TOO_BIG;
    }
    *length = cairn__cluster__peer_hello__pack(&m, out);
    return 0;
}

static int get_uuid(const ProtobufCBinaryData *in, struct uuid *out)
{
    memset(out, 0, sizeof(*out));
    if (in->len == 0) {
        return 0;
    }
    if (in->len != sizeof(out->bytes)) {
        return ERR_MALFORMED;
    }
    memcpy(out->bytes, in->data, sizeof(out->bytes));
    return 0;
}

/* A peer's text is logged, so only printable ASCII is kept. */
static void get_text(char *out, size_t size, const char *text)
{
    size_t i;

    for (i = 0; text != NULL && text[i] != '\0' && i + 1 < size; i++) {
        out[i] = text[i] >= ' ' && text[i] <= '~' ? text[i] : '?';
    }
    out[i] = '\0';
}

int hello_decode(const uint8_t *data, size_t size, struct hello *out)
{
    Cairn__Cluster__PeerHello *m = cairn__cluster__peer_hello__unpack(NULL, size, data);
    int rv = ERR_MALFORMED;

    if (m == NULL) {
        return ERR_MALFORMED;
    }
    memset(out, 0, sizeof(*out));
    out->protocol_min = m->protocol_min;
    out->protocol_max = m->protocol_max;
    out->to_node = m->to_node;
    out->lane = m->lane;
    out->wall_ms = m->wall_ms;
    out->id.node = m->node;
    out->id.boot = m->boot;
    out->id.metadata_replica = m->metadata_replica;
    log_progress_decode(m->recovered, &out->id.recovered);
    out->id.start_tag = m->start_tag;
    start_history_decode(m->history, &out->id.history);
    get_text(out->id.peer_address, sizeof(out->id.peer_address), m->peer_address);
    get_text(out->release, sizeof(out->release), m->node_version[0] != '\0' ? m->node_version : "0");
    if (get_uuid(&m->cluster_id, &out->id.cluster_id) != 0 || get_uuid(&m->disk_id, &out->id.disk_id) != 0 ||
        get_uuid(&m->start, &out->id.start) != 0) {
        goto out;
    }
    if (uuid_is_nil(&out->id.disk_id) || out->id.node == 0 || out->lane > TRANSPORT_DATA) {
        goto out;
    }
    rv = 0;
out:
    cairn__cluster__peer_hello__free_unpacked(m, NULL);
    return rv;
}

size_t ping_encode(const struct ping *ping, uint8_t out[PING_MESSAGE_MAX])
{
    Cairn__Cluster__PeerClock m = CAIRN__CLUSTER__PEER_CLOCK__INIT;
    Cairn__Cluster__LogProgress progress;

    m.wall_ms = ping->wall_ms;
    m.progress = log_progress_encode(&ping->progress, &progress);
    m.ticks = ping->ticks;
    m.data_bytes = ping->data_bytes;
    m.data_paused = ping->data_paused;
    m.stalls = ping->stalls;
    m.wants_padding = ping->wants_padding;
    m.receiver_flaps = ping->receiver_flaps;
    m.degraded = ping->report.degraded;
    m.condition = ping->report.condition;
    m.flush_ms = ping->report.flush_ms;
    m.revision = ping->report.revision;
    m.access_index = ping->report.access_index;
    assert(cairn__cluster__peer_clock__get_packed_size(&m) <= PING_MESSAGE_MAX);
    return cairn__cluster__peer_clock__pack(&m, out);
}

int ping_decode(const uint8_t *data, size_t size, struct ping *out)
{
    Cairn__Cluster__PeerClock *m = cairn__cluster__peer_clock__unpack(NULL, size, data);

    if (m == NULL) {
        return ERR_MALFORMED;
    }
    out->wall_ms = m->wall_ms;
    log_progress_decode(m->progress, &out->progress);
    out->ticks = m->ticks;
    out->data_bytes = m->data_bytes;
    out->data_paused = m->data_paused;
    out->stalls = m->stalls;
    out->wants_padding = m->wants_padding;
    out->receiver_flaps = m->receiver_flaps;
    out->report = (struct transport_report){.degraded = m->degraded,
                                            .condition = m->condition,
                                            .flush_ms = m->flush_ms,
                                            .revision = m->revision,
                                            .access_index = m->access_index};
    cairn__cluster__peer_clock__free_unpacked(m, NULL);
    return 0;
}

int refusal_encode(int err, const char *text, uint8_t *out, size_t size, size_t *length)
{
    Cairn__Cluster__PeerRefusal m = CAIRN__CLUSTER__PEER_REFUSAL__INIT;
    char copy[ERRMSG_SIZE];

    get_text(copy, sizeof(copy), text);
    m.error = (uint32_t)err;
    m.text = copy;
    if (cairn__cluster__peer_refusal__get_packed_size(&m) > size) {
        return ERR_TOO_BIG;
    }
    *length = cairn__cluster__peer_refusal__pack(&m, out);
    return 0;
}

int refusal_decode(const uint8_t *data, size_t size, int *err, char *text)
{
    Cairn__Cluster__PeerRefusal *m = cairn__cluster__peer_refusal__unpack(NULL, size, data);

    if (m == NULL) {
        return ERR_MALFORMED;
    }
    *err = m->error > 0 && m->error <= UINT16_MAX ? (int)m->error : ERR_REFUSED;
    get_text(text, ERRMSG_SIZE, m->text);
    cairn__cluster__peer_refusal__free_unpacked(m, NULL);
    return 0;
}

static struct uuid digest(const void *data, size_t size, const void *more, size_t more_size)
{
    uint8_t hash[SHA256_SIZE];
    struct sha256 s;
    struct uuid out;

    sha256_init(&s);
    sha256_update(&s, data, size);
    sha256_update(&s, more, more_size);
    sha256_final(&s, hash);
    memcpy(out.bytes, hash, sizeof(out.bytes));
    return out;
}

struct uuid hello_secret(const struct uuid *drawn, uint32_t to_node)
{
    uint8_t node[4] = {(uint8_t)to_node, (uint8_t)(to_node >> 8), (uint8_t)(to_node >> 16), (uint8_t)(to_node >> 24)};

    return digest(drawn->bytes, sizeof(drawn->bytes), node, sizeof(node));
}

struct uuid hello_start(const struct uuid *secret)
{
    return uuid_is_nil(secret) ? *secret : digest(secret->bytes, sizeof(secret->bytes), "", 0);
}

/* boots->n: the disk is not known. */
static uint32_t find_disk(const struct hello_boots *boots, const struct uuid *disk_id)
{
    uint32_t i = 0;

    while (i < boots->n && !uuid_equal(&boots->seen[i].disk_id, disk_id)) {
        i++;
    }
    return i;
}

static bool is_noted_at(const struct hello_boots *boots, uint32_t i, const struct transport_identity *id)
{
    return i < boots->n && boots->seen[i].boot == id->boot && uuid_equal(&boots->seen[i].start, &id->start);
}

bool hello_boots_note(struct hello_boots *boots, const struct transport_identity *id)
{
    uint32_t i = find_disk(boots, &id->disk_id);

    if (i == boots->n) {
        i = boots->next;
        boots->next = (boots->next + 1) % HELLO_BOOTS_MAX;
        boots->n += boots->n < HELLO_BOOTS_MAX;
    } else if (id->boot < boots->seen[i].boot || is_noted_at(boots, i, id)) {
        return false;
    }
    boots->seen[i].disk_id = id->disk_id;
    boots->seen[i].boot = id->boot;
    boots->seen[i].start = id->start;
    boots->seen[i].tag = id->start_tag;
    /* A copy from before this start is known by its boot counter. */
    boots->seen[i].progress = (struct log_progress){0};
    return true;
}

bool hello_boots_advance(struct hello_boots *boots, const struct transport_identity *id,
                         const struct log_progress *progress)
{
    uint32_t i = find_disk(boots, &id->disk_id);
    bool changed;

    if (!is_noted_at(boots, i, id)) {
        return false;
    }
    changed = memcmp(boots->seen[i].progress.flushes, progress->flushes, sizeof progress->flushes) != 0;
    boots->seen[i].progress = *progress;
    return changed;
}

static int check_progress(const struct transport_identity *id, const struct log_progress *now,
                          const struct log_progress *seen, char *text)
{
    int shard = log_progress_behind(now, seen);

    if (shard < 0) {
        return 0;
    }
    snprintf(text, ERRMSG_SIZE,
             "the log of node %u (shard %d) ends at write %" PRIu64 ", but had reached write %" PRIu64
             ": its disk was restored from a snapshot or backup, or lost synced writes; " WHAT_TO_DO,
             id->node, shard, now->flushes[shard], seen->flushes[shard]);
    return ERR_STALE_BOOT;
}

int hello_check_ping(const struct hello_boots *boots, const struct transport_identity *id,
                     const struct log_progress *progress, char *text)
{
    uint32_t i = find_disk(boots, &id->disk_id);

    return is_noted_at(boots, i, id) ? check_progress(id, progress, &boots->seen[i].progress, text) : 0;
}

/* @id is a later start than the one at index @i. Check that it descends from all that was seen of that one. */
static int check_ancestor(const struct transport_identity *id, const struct hello_boots *boots, uint32_t i, char *text)
{
    const struct start_history *history = &id->history;
    const struct past_start *past = start_history_find(history, boots->seen[i].tag);
    struct log_progress end = id->recovered; /* its ids hold for @past too: a log never gets an earlier id back */
    bool is_covered = history->complete_from != 0 && history->complete_from <= boots->seen[i].boot;
    char disk[UUID_TEXT_SIZE];

    if (past == NULL && boots->seen[i].tag != 0 && is_covered && !MUTANT(MISSING_START_IGNORED)) {
        snprintf(text, ERRMSG_SIZE, "start %" PRIu64 " of disk %s was seen, but is not in its history: an old copy; %s",
                 boots->seen[i].boot, uuid_format(&id->disk_id, disk), WHAT_TO_DO);
        return ERR_STALE_BOOT;
    }
    if (past != NULL && !(past->n_logs != end.n && MUTANT(GROWTH_HIDES_OLD_COPY))) {
        memcpy(end.flushes, past->flushes, past->n_logs * sizeof end.flushes[0]); /* logs may have been added since */
    }
    return check_progress(id, &end, &boots->seen[i].progress, text);
}

/* Each disk counts its starts. An old copy of a disk has a lower counter than the one that was seen, or the same
 * counter with other random bytes. If it has a higher one, its history gives it away. */
static int check_start(const struct transport_identity *id, const struct hello_boots *boots, char *text)
{
    char disk[UUID_TEXT_SIZE];
    uint64_t newest = 0;

    for (uint32_t i = 0; i < boots->n; i++) {
        uint64_t seen = boots->seen[i].boot;
        if (!uuid_equal(&boots->seen[i].disk_id, &id->disk_id)) {
            continue;
        }
        if (id->boot < seen) {
            snprintf(text, ERRMSG_SIZE,
                     "start %" PRIu64 " of disk %s, but start %" PRIu64 " was seen: an old copy; " WHAT_TO_DO, id->boot,
                     uuid_format(&id->disk_id, disk), seen);
            return ERR_STALE_BOOT;
        }
        if (id->boot == seen && !uuid_is_nil(&id->start) && !uuid_is_nil(&boots->seen[i].start) &&
            !uuid_equal(&id->start, &boots->seen[i].start) && !MUTANT(COPIED_DISK_TAKEN)) {
            snprintf(text, ERRMSG_SIZE,
                     "start %" PRIu64 " of disk %s was seen already, and was another one: an old copy; " WHAT_TO_DO,
                     id->boot, uuid_format(&id->disk_id, disk));
            return ERR_STALE_BOOT;
        }
        if (id->boot > seen && check_ancestor(id, boots, i, text) != 0) {
            return ERR_STALE_BOOT;
        }
        newest = seen;
    }
    if (id->boot - newest > HELLO_BOOT_REACH) {
        snprintf(text, ERRMSG_SIZE, "start %" PRIu64 " of disk %s cannot be: the newest one seen was %" PRIu64,
                 id->boot, uuid_format(&id->disk_id, disk), newest);
        return ERR_REFUSED;
    }
    return 0;
}

bool hello_is_too_old(const struct hello *hello)
{
    return strverscmp(release_of(hello), HELLO_OLDEST_RELEASE) < 0;
}

int hello_check(const struct hello *hello, const struct transport_identity *self, uint32_t expected,
                const struct hello_boots *boots, char *text)
{
    const struct transport_identity *id = &hello->id;
    char ours[UUID_TEXT_SIZE];
    char theirs[UUID_TEXT_SIZE];

    if (hello->protocol_min > TRANSPORT_PROTOCOL_VERSION || hello->protocol_max < TRANSPORT_PROTOCOL_VERSION) {
        snprintf(text, ERRMSG_SIZE, "peer protocol %u to %u offered, this node speaks %u", hello->protocol_min,
                 hello->protocol_max, TRANSPORT_PROTOCOL_VERSION);
        return ERR_VERSION;
    }
    if (hello->to_node != 0 && hello->to_node != self->node) {
        snprintf(text, ERRMSG_SIZE, "node %u was expected, but this is node %u: check the peer addresses",
                 hello->to_node, self->node);
        return ERR_NODE_MISMATCH;
    }
    if (id->node == self->node) {
        snprintf(text, ERRMSG_SIZE, "node id %u is this node's own: two nodes share an id, or it dialled itself",
                 id->node);
        return ERR_NODE_MISMATCH;
    }
    if (expected != 0 && id->node != expected) {
        snprintf(text, ERRMSG_SIZE, "node %u was expected, but node %u answers there: check the peer addresses",
                 expected, id->node);
        return ERR_NODE_MISMATCH;
    }
    if (!uuid_is_nil(&id->cluster_id) && !uuid_is_nil(&self->cluster_id) &&
        !uuid_equal(&id->cluster_id, &self->cluster_id)) {
        snprintf(text, ERRMSG_SIZE, "cluster %s meets cluster %s", uuid_format(&id->cluster_id, theirs),
                 uuid_format(&self->cluster_id, ours));
        return ERR_CLUSTER_MISMATCH;
    }
    if (hello_is_too_old(hello)) {
        snprintf(text, ERRMSG_SIZE,
                 "node %u runs release %s, which is too old for node %u: either upgrade the nodes to " HELLO_OLDEST_RELEASE
                 " first, one at a time, or stop all nodes and then start them with the new release",
                 id->node, hello->release, self->node);
        return ERR_VERSION;
    }
    return check_start(id, boots, text);
}
