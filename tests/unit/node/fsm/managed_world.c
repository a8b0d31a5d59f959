#include "tests/unit/node/fsm/managed_world.h"

#define CHECKED_PLAYERS_MAX 50 /* larger groups are checked only at the end, because the cost is quadratic */

static const char *const names[SCENE_TOPICS] = {"a", "b", "c"};

struct scene *scene_new(unsigned n, uint32_t partitions)
{
    struct scene *s = calloc(1, sizeof *s);
    world_open(&s->w);
    s->players = calloc(n, sizeof *s->players);
    for (; s->n < n; s->n++) {
        snprintf(s->players[s->n].id, sizeof s->players[0].id, "m%u", s->n);
        s->players[s->n].topics = 1;
    }
    scene_set_topic(s, 0, partitions);
    return s;
}

void scene_free(struct scene *s)
{
    world_close(&s->w);
    call_reset(&s->call);
    for (unsigned i = 0; i < s->n; i++) {
        player_drop(&s->players[i]);
    }
    topic_table_clear(&s->replaced);
    free(s->players);
    free(s);
}

void scene_set_topic(struct scene *s, unsigned topic, uint32_t partitions)
{
    s->partitions[topic] = partitions;
    s->revision++;
}

void scene_replace_topic(struct scene *s, unsigned topic, bool created)
{
    struct topic_found found = {.name = names[topic],
                                .id = topic_uuid(topic),
                                .n_partitions = s->partitions[topic],
                                .began_empty = created,
                                .replaced_index = ++s->revision,
                                .previous = topic_uuid(topic)}; /* a scene's topics keep their ids */
    topic_table_clear(&s->replaced);
    assert_int_equal(topic_table_init(&s->replaced, &found, 1, s->revision), 0);
}

const struct saved_group *scene_saved(const struct scene *s)
{
    return consumer_groups_find(s->w.fsm, "g");
}

/* @subscription NULL: all topics. */
static void look_up(const struct scene *s, const struct blob *subscription, struct topic_table *out)
{
    struct topic_found found[SCENE_TOPICS];
    uint32_t n = 0;
    for (unsigned t = 0; t < SCENE_TOPICS; t++) {
        if (s->partitions[t] > 0 && (subscription == NULL || consumer_subscribes(subscription, names[t]))) {
            found[n++] = (struct topic_found){.name = names[t], .id = topic_uuid(t), .n_partitions = s->partitions[t]};
        }
    }
    assert_int_equal(topic_table_init(out, found, n, s->revision), 0);
}

/* Does with s->call what node/service does. */
static int ask(struct scene *s, enum coordinator_verb verb)
{
    struct call *call = &s->call;
    struct coordinator_lookup *l;

    call->answers = 0;
    call->request.revision = s->revision;
    call->request.replaced = s->replaced;
    call->request.migration = s->migration;
    s->memory_fails = s->short_of_memory;
    if (verb == COORDINATOR_BEAT) {
        coordinator_beat(s->w.c, s->w.now_ms, &call->beat);
    } else if (verb == COORDINATOR_JOIN) {
        coordinator_join(s->w.c, s->w.now_ms, &call->join);
    } else if (verb == COORDINATOR_SYNC) {
        coordinator_sync(s->w.c, s->w.now_ms, &call->sync);
    } else {
        coordinator_heartbeat(s->w.c, s->w.now_ms, &call->heartbeat);
    }
    s->memory_fails = false;
    if (s->n <= CHECKED_PLAYERS_MAX) {
        world_check(&s->w);
    }
    if (s->meanwhile != NULL) {
        s->meanwhile(s);
    }
    world_commit(&s->w);
    for (int i = 0; call->answers == 0; i++) {
        assert_true(i < 100);
        world_pass(&s->w, CONSUMER_SAVE_RETRY_MS);
    }
    l = call->request.lookup;
    if (l == NULL || l->answered) {
        return call->request.error;
    }
    for (uint32_t i = 0; i < l->n; i++) {
        look_up(s, l->items[i].names, &l->items[i].topics);
    }
    l->answered = true;
    return ask(s, verb);
}

void player_drop(struct player *p)
{
    blob_release(p->holds);
    p->holds = NULL;
    p->epoch = 0;
}

static void hold(struct scene *s, struct player *p, struct blob *set)
{
    uint32_t kept = part_set_common(p->holds, set);
    for (unsigned i = 0; s->share == SHARE_NO && kept < part_set_count(set) && i < s->n; i++) {
        assert_true(&s->players[i] == p || part_set_common(set, s->players[i].holds) == 0);
    }
    p->gained += part_set_count(set) - kept;
    p->lost += part_set_count(p->holds) - kept;
    blob_release(p->holds);
    p->holds = blob_acquire(set);
}

static int send_beat(struct scene *s, struct player *p, int32_t epoch)
{
    const char *topics[SCENE_TOPICS];
    call_reset(&s->call);
    s->call.beat = (struct coordinator_beat){
        .group = "g",
        .share = s->share,
        .member = p->id,
        .epoch = epoch,
        .client_id = "client",
        .client_host = "/127.0.0.1",
        .session_timeout_ms = SCENE_SESSION_MS,
        .rebalance_timeout_ms = SCENE_REBALANCE_MS,
        .instance = p->instance,
        .assignor = p->assignor,
        .names = topics,
        .age = p->age,
        .age_min = s->age_min,
        .owned_given = true,
        .owned = s->share == SHARE_NO ? blob_acquire(p->holds) : NULL,
    };
    for (unsigned t = 0; t < SCENE_TOPICS; t++) {
        topics[s->call.beat.n_names] = names[t];
        s->call.beat.n_names += p->topics >> t & 1;
    }
    (void)ask(s, COORDINATOR_BEAT);
    s->call.beat.names = NULL;
    return s->call.request.error;
}

int scene_beat(struct scene *s, struct player *p)
{
    int rv = send_beat(s, p, p->epoch);
    p->plays = true;
    if (rv == ERR_UNKNOWN_MEMBER || rv == ERR_FENCED_MEMBER_EPOCH) {
        player_drop(p);
    } else if (rv == 0 && !p->deaf) {
        p->epoch = s->call.beat.epoch_out;
        if (!p->stuck) {
            hold(s, p, s->call.beat.assignment);
        }
    }
    return rv;
}

int scene_leave(struct scene *s, struct player *p, int32_t epoch)
{
    player_drop(p);
    p->plays = false;
    return send_beat(s, p, epoch);
}

int scene_disconnect(struct scene *s, struct player *p)
{
    call_reset(&s->call);
    s->call.beat = (struct coordinator_beat){.group = "g", .share = SHARE_DISCONNECTED, .member = p->id, .epoch = -1};
    return ask(s, COORDINATOR_BEAT);
}

int scene_commit(struct scene *s, const struct player *p, int32_t epoch)
{
    static struct coordinator_part part;
    part = (struct coordinator_part){.topic = topic_uuid(0), .offset = 1};
    send_commit(&s->w, &s->call, p->id, epoch, &part);
    world_commit(&s->w);
    return s->call.request.error;
}

static void classic_sync(struct scene *s, struct player *p)
{
    struct coordinator_assignment all = {.member = p->id};
    struct topic_table table;
    struct part parts[64];
    struct blob *bytes;
    struct blob *set;

    look_up(s, NULL, &table);
    for (uint32_t i = 0; i < s->partitions[0]; i++) {
        struct uuid id = topic_uuid(0);
        parts[i] = part_make(&id, (int32_t)i);
    }
    assert_int_equal(part_set_new(parts, s->partitions[0], &set), 0);
    assert_int_equal(part_set_to_assignment(&table, set, &bytes), 0);
    blob_release(set);
    all.data = bytes->data;
    all.size = bytes->size;
    call_reset(&s->call);
    s->call.sync = (struct coordinator_sync){
        .group = "g", .member = p->id, .generation = p->epoch, .assignments = &all, .n_assignments = 1};
    assert_int_equal(ask(s, COORDINATOR_SYNC), 0);
    s->call.sync.assignments = NULL;
    assert_true(!s->call.sync.managed || s->call.sync.assignment->data[1] == 3); /* the newest version that we know */
    assert_int_equal(part_set_of_assignment(&table, s->call.sync.assignment, &set), 0);
    hold(s, p, set);
    blob_release(set);
    blob_release(bytes);
    topic_table_clear(&table);
}

int scene_classic(struct scene *s, struct player *p)
{
    static const struct coordinator_protocol newer = {"range", "\0\4\0\0\0\1\0\1a\0\0\0\0", 13}; /* version 4 */
    int rv;
    p->classic = p->plays = true;
    call_reset(&s->call);
    s->call.heartbeat = (struct coordinator_heartbeat){.group = "g", .member = p->id, .generation = p->epoch};
    rv = ask(s, COORDINATOR_HEARTBEAT);
    if (rv == 0) {
        return 0;
    }
    player_drop(p);
    call_reset(&s->call);
    s->call.join = (struct coordinator_join){
        .group = "g",
        .member = rv == ERR_UNKNOWN_MEMBER ? "" : p->id,
        .instance = p->instance,
        .client_id = "client",
        .client_host = "/127.0.0.1",
        .protocol_type = "consumer",
        .session_timeout_ms = SCENE_SESSION_MS,
        .rebalance_timeout_ms = SCENE_REBALANCE_MS,
        .protocols = &newer,
        .n_protocols = 1,
        .uuid = uuid_from_random(1, s->w.index),
    };
    assert_int_equal(ask(s, COORDINATOR_JOIN), 0);
    snprintf(p->id, sizeof p->id, "%s", s->call.join.member_out->data);
    p->epoch = s->call.join.generation;
    classic_sync(s, p);
    return rv;
}

void scene_settle(struct scene *s)
{
    unsigned topics = 0;
    uint32_t held = 0;

    for (int round = 0; round < 2 || s->call.describe.state != COORDINATOR_STABLE; round++) {
        assert_true(round < 20);
        world_pass(&s->w, 1000);
        for (struct player *p = s->players; p < s->players + s->n; p++) {
            if (p->plays) {
                (void)(p->classic ? scene_classic(s, p) : scene_beat(s, p));
            }
        }
        send_describe(&s->w, &s->call);
    }
    for (const struct player *p = s->players; p < s->players + s->n; p++) {
        held += part_set_count(p->holds);
        topics |= p->plays ? p->topics : 0;
    }
    for (unsigned t = 0; t < SCENE_TOPICS; t++) {
        held -= (topics >> t & 1) * s->partitions[t];
    }
    assert_int_equal(held, 0);
}
