/* The newest start of each member that this node has heard from, and how far its logs got, in the file `starts`. An old
 * copy of a member's disk has an older start or shorter logs, and is refused, also if all other nodes have restarted in
 * the meantime.
 *
 * The file also has the members' addresses. After a start of the whole cluster the metadata needs a leader before it
 * names them, and the founders and seeds may be gone by then. And it says whether this directory itself was refused.
 *
 * The file is written by a worker, once for the starts that were heard of in the same tick, and every
 * CLUSTER_PROGRESS_MS while logs grow. No acknowledgement waits for it. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster_internal.h"
#include "node/cluster/log_starts.h"
#include "node/cluster/small_file.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "raft/env/env_write_failed.h"
#include "raft/transport/history.h"
#include "raft/wal/wal.h"

#define STARTS_MAGIC 0x54534e43u /* "CNST" */

static_assert(SHARDS_MAX <= PROGRESS_LOGS_MAX, "peers remember the log of each shard");

static int load(const struct identity *id, ProtobufCMessage **out)
{
    return small_file_load(id->env, id->dir, "starts", STARTS_MAGIC, &cairn__cluster__known_starts__descriptor, out);
}

int identity_check_starts(const struct identity *id)
{
    ProtobufCMessage *message = NULL;
    int rv = load(id, &message);

    protobuf_c_message_free_unpacked(message, NULL);
    return rv;
}

void starts_open(struct cluster *c)
{
    struct transport_identity id = {0};
    struct log_progress progress;
    const Cairn__Cluster__KnownStarts *m;
    ProtobufCMessage *message;
    int rv = load(&c->id, &message);

    memcpy(c->starts.dir, c->id.dir, sizeof c->starts.dir);
    if (rv == ERR_NOT_FOUND) {
        return;
    }
    if (rv != 0) {
        /* It only guards against old copies of other disks, and the next start of each node is noted again. */
        log_event(c->env->logger, LOG_WARN, "starts_forgotten", "node=%u file=%s/starts err=%s", c->node, c->id.dir,
                  err_name(rv));
        return;
    }
    m = (const Cairn__Cluster__KnownStarts *)message;
    c->starts.stale = m->stale;
    for (size_t i = 0; i < m->n_starts && !MUTANT(STARTS_FORGOTTEN); i++) {
        const Cairn__Cluster__KnownStart *s = m->starts[i];
        if (s->disk_id.len == sizeof id.disk_id.bytes && s->start.len == sizeof id.start.bytes) {
            memcpy(id.disk_id.bytes, s->disk_id.data, sizeof id.disk_id.bytes);
            memcpy(id.start.bytes, s->start.data, sizeof id.start.bytes);
            id.boot = s->boot;
            id.start_tag = s->tag;
            log_progress_decode(MUTANT(PROGRESS_FORGOTTEN) ? NULL : s->progress, &progress);
            hello_boots_note(&c->starts.known, &id);
            hello_boots_advance(&c->starts.known, &id, &progress);
            transport_know_start(c->transport, &id, &progress);
        }
    }
    c->starts.loaded = message;
}

void starts_dial(struct cluster *c)
{
    const Cairn__Cluster__KnownStarts *m = (const Cairn__Cluster__KnownStarts *)c->starts.loaded;
    for (size_t i = 0; m != NULL && i < m->n_members; i++) {
        cluster_peers_vouched(c, m->members[i]);
    }
}

static void follow_members(struct cluster *c)
{
    struct member_messages members;
    uint32_t crc = 0;

    cluster_peers_members(c, &members);
    for (size_t i = 0; i < members.n; i++) {
        crc = crc32c(crc, members.items[i].disk_id.data, members.items[i].disk_id.len);
        crc = crc32c(crc, members.items[i].peer_address, strlen(members.items[i].peer_address));
    }
    c->starts.changed |= crc != c->starts.members_crc;
    c->starts.members_crc = crc;
}

void starts_peer_progress(void *data, const struct transport_identity *peer, const struct log_progress *progress)
{
    struct cluster *c = data;

    if (cluster_peers_is_member(c, peer->node)) {
        c->starts.changed |= hello_boots_note(&c->starts.known, peer);
        c->starts.advanced |= hello_boots_advance(&c->starts.known, peer, progress);
    }
}

/* The half of the uuid that changes when a log has lost track of its groups. */
static uint64_t log_id(const struct shard *shard)
{
    const struct uuid *uuid = &shard_recovery(shard)->wal_uuid;
    uint64_t id;

    memcpy(&id, uuid->bytes + sizeof uuid->bytes - sizeof id, sizeof id);
    return id;
}

/* False: disk space, file descriptors or memory are short. */
static bool write_history(struct cluster *c, const struct start_history *history)
{
    int rv = identity_write_history(&c->id, history);

    if (rv != 0 && rv != ERR_NO_SPACE && rv != ERR_BUSY && rv != ERR_NOMEM) {
        env_write_failed(c->env, "the identity file", rv); /* I7 */
    }
    return rv == 0;
}

static int encode(struct cluster *c);

/* Does not use the worker. If that has the file just now, or the write fails, the tick writes it. */
static void write_now(struct cluster *c)
{
    struct starts *s = &c->starts;

    s->changed = true;
    if (s->data == NULL && encode(c) == 0) {
        s->changed = small_file_replace(c->env, s->dir, "starts", s->data, s->size) != 0;
        free(s->data);
        s->data = NULL;
    }
}

/* Whether the refusal may have been about a disk that is gone now: a newer one is in its place, or an empty one, which
 * needs "cairn node replace". The peers then judge the node again. */
static bool disk_was_exchanged(const struct cluster *c, const struct log_starts *logs)
{
    if (!c->id.has_log_dirs || logs->older != 0) {
        return false;
    }
    return c->new_logs != 0 || (logs->extended && logs->unknown == 0);
}

void starts_recovered(struct cluster *c)
{
    struct log_progress recovered = {.n = shards_count(c->shards)};

    for (uint32_t i = 0; i < recovered.n; i++) {
        recovered.ids[i] = log_id(shards_at(c->shards, i));
        recovered.flushes[i] = shard_recovery(shards_at(c->shards, i))->last_flush;
    }
    struct log_starts logs = log_starts_end(&c->id, &recovered);
    if (c->starts.stale && disk_was_exchanged(c, &logs)) {
        log_event(c->env->logger, LOG_INFO, "refused_disk_exchanged", "node=%u", c->node);
        c->starts.stale = false;
        write_now(c); /* before the history, after which no start would see the exchange again */
    }
    if (start_history_end(&c->id.history, &recovered) || logs.changed) {
        (void)write_history(c, &c->id.history); /* or with the next change of the identity */
    }
    c->starts.tag = env_random(c->env) | 1;
    transport_set_recovered(c->transport, &recovered, c->starts.tag, &c->id.history);
    if (c->starts.stale) {
        cluster_refuse(c, ERR_STALE_BOOT,
                       c->id.has_log_dirs
                           ? "a peer has refused one of this node's disks as an old copy at an earlier start; mount "
                             "the newest one, or empty the old log's directory and run \"cairn node replace\""
                           : "a peer has refused this data directory as an old copy at an earlier start; bring the "
                             "newest data directory back, or empty it and run \"cairn node replace\"");
    }
}

/* Peers remember a start from its first progress, and later look for it in the history. So it must be there first. */
static bool enter_history(struct cluster *c)
{
    struct start_history history;

    if (start_history_find(&c->id.history, c->starts.tag) != NULL) {
        return true;
    }
    if (env_now_ms(c->env) < c->starts.history_retry_ms) {
        return false;
    }
    c->starts.history_retry_ms = env_now_ms(c->env) + CLUSTER_STARTS_RETRY_MS;
    history = c->id.history;
    start_history_add(&history, c->starts.tag, c->id.boot);
    if (!write_history(c, &history)) {
        return false;
    }
    log_starts_begin(&c->id, c->starts.tag);
    return true;
}

void starts_own_progress(void *data, struct log_progress *out)
{
    struct cluster *c = data;

    if (c->closing || c->refused) {
        return; /* the logs may be gone; a refused start must not count */
    }
    if (!enter_history(c)) {
        return;
    }
    out->n = shards_count(c->shards);
    for (uint32_t i = 0; i < out->n; i++) {
        out->ids[i] = log_id(shards_at(c->shards, i));
        out->flushes[i] = wal_proven_flush(shard_wal(shards_at(c->shards, i)));
    }
}

static int encode(struct cluster *c)
{
    struct starts *s = &c->starts;
    const Cairn__Cluster__KnownStarts *loaded = (const Cairn__Cluster__KnownStarts *)s->loaded;
    struct member_messages members;
    Cairn__Cluster__KnownStarts m = CAIRN__CLUSTER__KNOWN_STARTS__INIT;
    Cairn__Cluster__KnownStart *items = calloc(s->known.n, sizeof *items);
    Cairn__Cluster__KnownStart **pointers = calloc(s->known.n, sizeof *pointers);
    Cairn__Cluster__LogProgress *progress = calloc(s->known.n, sizeof *progress);
    int rv = ERR_NOMEM;

    for (uint32_t i = 0; items != NULL && pointers != NULL && progress != NULL && i < s->known.n; i++) {
        cairn__cluster__known_start__init(&items[i]);
        items[i].disk_id.data = s->known.seen[i].disk_id.bytes;
        items[i].disk_id.len = sizeof s->known.seen[i].disk_id.bytes;
        items[i].start.data = s->known.seen[i].start.bytes;
        items[i].start.len = sizeof s->known.seen[i].start.bytes;
        items[i].boot = s->known.seen[i].boot;
        items[i].tag = s->known.seen[i].tag;
        items[i].progress = log_progress_encode(&s->known.seen[i].progress, &progress[i]);
        pointers[i] = &items[i];
        m.n_starts++;
    }
    m.starts = pointers;
    m.stale = s->stale;
    if (c->metadata.confirmed) {
        cluster_peers_members(c, &members);
        m.members = members.pointers;
        m.n_members = members.n;
    } else if (loaded != NULL) {
        m.members = loaded->members;
        m.n_members = loaded->n_members;
    }
    if (m.n_starts == s->known.n) {
        rv = small_file_encode(STARTS_MAGIC, &m.base, &s->data, &s->size);
    }
    free(items);
    free(pointers);
    free(progress);
    return rv;
}

/* The owner may end the process at once, so this does not use the worker. If the worker has the file just now, or the
 * write fails, the mark is stored when the node closes, or at the next refusal. */
void starts_refused(struct cluster *c)
{
    struct starts *s = &c->starts;
    int rv = identity_uncount_start(&c->id);

    if (rv != 0) {
        env_write_failed(c->env, "the identity file", rv); /* I7 */
    }
    if (s->stale) {
        return;
    }
    s->stale = true;
    write_now(c);
}

static void write_file(struct env_work *work)
{
    struct starts *s = container_of(work, struct starts, work);
    const struct cluster *c = container_of(s, struct cluster, starts);

    s->error = small_file_replace(c->env, s->dir, "starts", s->data, s->size);
}

static void written(struct env_work *work)
{
    struct starts *s = container_of(work, struct starts, work);
    struct cluster *c = container_of(s, struct cluster, starts);

    free(s->data);
    s->data = NULL;
    if (s->error == ERR_NO_SPACE || s->error == ERR_BUSY || s->error == ERR_NOMEM) {
        log_event(c->env->logger, LOG_WARN, "starts_not_written", "node=%u file=%s/starts err=%s", c->node, s->dir,
                  err_name(s->error));
        s->changed = true;
        s->retry_ms = env_now_ms(c->env) + CLUSTER_STARTS_RETRY_MS;
    } else if (s->error != 0) {
        env_write_failed(c->env, "the file of known starts", s->error); /* I7 */
    }
    if (s->idle != NULL) {
        s->idle(c);
    }
}

static void write_if_changed(struct cluster *c, uint64_t now_ms)
{
    struct starts *s = &c->starts;

    if (!s->changed || s->data != NULL || now_ms < s->retry_ms || encode(c) != 0) {
        return;
    }
    s->changed = false;
    s->advanced = false;
    s->written_ms = now_ms;
    s->work.run = write_file;
    s->work.done = written;
    env_work(c->env, MUTANT(DISK_WORK_IN_SHARED_POOL) ? ENV_QUEUE_POOL : ENV_QUEUE_DISK, &s->work);
}

void starts_tick(struct cluster *c, uint64_t now_ms)
{
    struct starts *s = &c->starts;

    if (c->metadata.confirmed) {
        follow_members(c);
    }
    s->changed |= s->advanced && now_ms - s->written_ms >= CLUSTER_PROGRESS_MS;
    write_if_changed(c, now_ms);
}

bool starts_wait(struct cluster *c, void (*idle)(void *data))
{
    c->starts.changed |= c->starts.advanced;
    write_if_changed(c, env_now_ms(c->env));
    c->starts.idle = idle;
    return c->starts.data != NULL;
}
