/* ConsumerGroupHeartbeat: the one request with which members of the new protocol join, stay and leave. Those of share
 * groups and streams groups use it too; streams_beat.c has the steps that differ for the latter. */
#include <string.h>
#include <sys/param.h>

#include "node/fsm/coordinator/streams.h"
#include "node/fsm/coordinator/targets.h"
#include "proto/base/mutant.h"

/* A request while it is handled. It owns what it points at, except for the group and its member. */
struct visit {
    struct live_group *group;
    struct live_member *member;  /* NULL: a new one. A static member that returns finds the one whose place it takes */
    struct consumer_member info; /* the member as it will be */
    struct topic_table topics;
    struct claim claim;
};

static int refuse(struct coordinator_beat *b, int error, const char *text)
{
    b->text = text;
    return error;
}

static bool is_bad_name(const char *text)
{
    return text != NULL && (text[0] == '\0' || strlen(text) > CONSUMER_NAME_MAX);
}

static int check_fields(struct coordinator_beat *b)
{
    bool subscribes = b->names != NULL || b->regex != NULL || (b->streams != NULL && b->streams->topology != NULL);

    if (b->group[0] == '\0') {
        return refuse(b, ERR_INVALID, "GroupId can't be empty.");
    }
    if (is_bad_name(b->group) || is_bad_name(b->instance) || is_bad_name(b->rack)) {
        return refuse(b, ERR_INVALID, "a group id, an instance id and a rack id have 1 to 32767 bytes");
    }
    if (b->member[0] == '\0' || strlen(b->member) > CONSUMER_MEMBER_ID_MAX) {
        return refuse(b, ERR_INVALID, "a member id has 1 to 320 bytes");
    }
    if (b->epoch < CONSUMER_EPOCH_AWAY || (b->epoch == CONSUMER_EPOCH_AWAY && b->instance == NULL)) {
        return refuse(b, ERR_INVALID, "a member leaves with the epoch -1, or with -2 and its instance id");
    }
    if (b->epoch == 0 &&
        (b->rebalance_timeout_ms < 0 || !subscribes || !b->owned_given || (b->owned != NULL && !b->by_name))) {
        return refuse(b, ERR_INVALID,
                      "a join needs a rebalance timeout, a subscription and an empty list of partitions");
    }
    if (b->assignor != NULL && strcmp(b->assignor, TARGETS_UNIFORM) != 0 && strcmp(b->assignor, TARGETS_RANGE) != 0) {
        return ERR_UNSUPPORTED_ASSIGNOR;
    }
    if (b->regex != NULL && strlen(b->regex) > CONSUMER_REGEX_MAX) {
        return refuse(b, ERR_INVALID_REGEX, "a regular expression has at most 8192 bytes");
    }
    for (uint32_t i = 0; b->names != NULL && i < b->n_names; i++) {
        if (strlen(b->names[i]) > CONSUMER_SHORT_NAME_MAX) {
            return refuse(b, ERR_INVALID, "the name of a topic has at most 249 bytes");
        }
    }
    return 0;
}

static int find_member(const struct coordinator_beat *b, struct visit *v)
{
    struct live_member *holder;
    int rv;

    if (b->epoch != 0) {
        rv = v->group == NULL ? ERR_UNKNOWN_MEMBER : group_check_member(v->group, b->member, b->instance, &v->member);
        return rv == 0 && consumer_member_is_classic(&v->member->info) ? ERR_UNKNOWN_MEMBER : rv;
    }
    if (v->group == NULL) {
        return 0;
    }
    v->member = group_find_member(v->group, b->member);
    holder = b->instance == NULL ? NULL : group_find_instance(v->group, b->instance);
    if (holder == NULL || holder == v->member) {
        return group_find_pending(v->group, b->member) != NULL ? ERR_INVALID : 0;
    }
    /* A static member of the classic protocol never says that it leaves. */
    if (v->member != NULL ||
        (holder->info.managed.epoch != CONSUMER_EPOCH_AWAY && !consumer_member_is_classic(&holder->info))) {
        return ERR_UNRELEASED_INSTANCE;
    }
    v->member = holder;
    return 0;
}

/* A heartbeat from a connection that the client has abandoned may arrive after newer ones, and would release partitions
 * that the member has got since. So one from an older connection counts only if the client repeats it there. */
static int check_order(struct coordinator_beat *b, struct live_member *m)
{
    if (m == NULL || b->age == 0 || b->share != SHARE_NO || MUTANT(STREAMS_LATE_HEARTBEAT_COUNTS)) {
        return 0;
    }
    bool is_newest = b->age >= m->connection_age && (b->age >= b->age_min || MUTANT(HEARTBEAT_OLDER_THAN_LEADER));
    bool is_repeated = b->age == m->refused_age && b->epoch == m->refused_epoch;

    if (b->age != m->connection_age && !is_newest && !is_repeated) {
        m->refused_age = b->age;
        m->refused_epoch = b->epoch;
        return refuse(b, ERR_LEADER_NOT_READY, "the member's connection or its coordinator has changed: retry");
    }
    m->connection_age = b->age;
    m->refused_age = 0;
    return 0;
}

static void leave(struct coordinator *c, const struct coordinator_beat *b, struct live_member *m)
{
    struct live_group *g = m->group;
    if (b->streams != NULL) {
        streams_note_shutdown(b, m);
    }
    if (b->epoch == CONSUMER_EPOCH_AWAY) { /* its target waits for it until the session ends */
        m->info.managed.epoch = CONSUMER_EPOCH_AWAY;
        group_set_blob(&m->info.managed.revoking, NULL);
        group_set_blob(&m->info.managed.standby_revoking, NULL);
        managed_mark(m);
        managed_touch(c, m, false);
        return;
    }
    group_remove_member(c, g, m, ERR_UNKNOWN_MEMBER);
    managed_members_left(c, g);
}

/* @text NULL: as before. "": none. False: out of memory. */
static bool update_text(struct blob **place, const char *text)
{
    if (text == NULL || blob_is(*place, text)) {
        return true;
    }
    blob_release(*place);
    *place = text[0] == '\0' ? NULL : blob_text(text);
    return *place != NULL || text[0] == '\0';
}

/* A join says everything about a member. Later requests say what has changed. */
static int describe(const struct coordinator_beat *b, struct visit *v)
{
    struct consumer_member *info = &v->info;
    struct managed_member *m = &info->managed;
    bool ok;

    if (b->epoch == 0) {
        info->client_id = blob_new(b->client_id, strnlen(b->client_id, CONSUMER_NAME_MAX));
        info->client_host = blob_new(b->client_host, strnlen(b->client_host, CONSUMER_NAME_MAX));
        ok = info->client_id != NULL && info->client_host != NULL && update_text(&info->id, b->member) &&
             update_text(&info->instance, b->instance);
    } else {
        ok = consumer_member_copy(info, &v->member->info) == 0;
    }
    if (b->names != NULL || m->names == NULL) {
        blob_release(m->names);
        m->names = subscription_new(b->names, b->n_names);
    }
    info->session_timeout_ms = b->session_timeout_ms;
    if (b->rebalance_timeout_ms >= 0) {
        info->rebalance_timeout_ms = b->rebalance_timeout_ms < CONSUMER_REBALANCE_TIMEOUT_MAX_MS
                                         ? b->rebalance_timeout_ms
                                         : CONSUMER_REBALANCE_TIMEOUT_MAX_MS;
    }
    ok = ok && m->names != NULL && update_text(&m->regex, b->regex) && update_text(&m->assignor, b->assignor) &&
         update_text(&m->rack, b->rack);
    if (ok && b->streams != NULL) {
        return streams_describe_sender(b, m);
    }
    return ok ? 0 : ERR_NOMEM;
}

static int check_room(const struct coordinator *c, const struct visit *v)
{
    size_t bytes = consumer_member_bytes(&v->info) + (v->group == NULL ? 0 : v->group->bytes);
    if (v->member != NULL) {
        bytes -= consumer_member_bytes(&v->member->info);
    } else if (v->group != NULL && v->group->n_members >= c->config.members_max) {
        return ERR_GROUP_FULL;
    }
    return bytes > CONSUMER_SUBSCRIPTIONS_MAX ? ERR_GROUP_FULL : 0;
}

/* The epoch before counts too if the member holds nothing that it should not: then only our answer was lost. */
static int check_claim(const struct coordinator_beat *b, struct visit *v)
{
    const struct managed_member *m = &v->info.managed;
    int rv = 0;

    v->claim = (struct claim){.given = b->owned_given, .by_name = b->by_name, .epoch = b->epoch};
    if (b->by_name) {
        rv = part_set_of_assignment(&v->topics, b->owned, &v->claim.set);
    } else {
        v->claim.set = blob_acquire(b->owned);
    }
    if (rv != 0 || b->epoch == m->epoch) {
        return rv;
    }
    return m->epoch > 0 && b->epoch == m->previous_epoch && b->owned_given && part_set_within(v->claim.set, m->assigned)
               ? 0
               : ERR_FENCED_MEMBER_EPOCH;
}

static bool wants_the_same(const struct consumer_member *a, const struct consumer_member *b)
{
    return blob_equal(a->managed.names, b->managed.names) && blob_equal(a->managed.regex, b->managed.regex) &&
           blob_equal(a->managed.assignor, b->managed.assignor) && blob_equal(a->managed.process, b->managed.process);
}

static void update(struct visit *v, bool joins)
{
    struct live_member *m = v->member;
    bool same = wants_the_same(&m->info, &v->info);

    if (!same) {
        m->group->replan = m->group->members_changed = true;
    }
    if (joins || !same || !blob_equal(m->info.managed.rack, v->info.managed.rack) ||
        !blob_equal(m->info.managed.profile, v->info.managed.profile) ||
        m->info.session_timeout_ms != v->info.session_timeout_ms ||
        m->info.rebalance_timeout_ms != v->info.rebalance_timeout_ms) {
        group_update_member(m, &v->info);
        managed_mark(m);
    }
}

static const char *type_of(const struct coordinator_beat *b)
{
    if (b->streams != NULL) {
        return CONSUMER_TYPE_STREAMS;
    }
    return b->share != SHARE_NO ? CONSUMER_TYPE_SHARE : "consumer";
}

static int open_group(struct coordinator *c, struct coordinator_beat *b, struct visit *v)
{
    int rv = coordinator_get(c, b->group, b->request.host, &v->group);
    if (rv != 0 || (v->group->managed && v->group->n_members > 0)) {
        return rv;
    }
    if (v->group->n_members > 0 && (c->migration & COORDINATOR_NO_UPGRADE) != 0) {
        return refuse(b, ERR_GROUP_NOT_FOUND,
                      "this is a classic group, and group.consumer.migration.policy keeps it so");
    }
    rv = managed_upgrade(c, v->group, type_of(b));
    /* For Kafka's clients, epoch 1 stands for the group without an assignment. Members of streams groups wait in it. */
    if (rv == 0 && v->group->generation == 0 && !b->by_name) {
        v->group->generation = 1;
    }
    if (rv == 0 && b->streams != NULL) {
        streams_group_open(c, v->group, b->streams);
    }
    if (rv == ERR_GROUP_NOT_FOUND) {
        return refuse(b, rv, "this is a classic group whose members are not plain consumers: use another group id");
    }
    return rv != 0 ? rv : find_member(b, v); /* the upgrade may have removed it */
}

static uint64_t *oldest_crash(struct live_group *g)
{
    uint64_t *oldest = &g->crashes_end_ms[0];

    for (size_t i = 1; i < SHARE_CRASHES_MAX; i++) {
        if (g->crashes_end_ms[i] < *oldest) {
            oldest = &g->crashes_end_ms[i];
        }
    }
    return oldest;
}

/* Records that crash a service must not make it start so often that its supervisor gives up, however many they are and
 * whichever partitions have them. So a new member of libcairn gets no partitions while SHARE_CRASHES_MAX members that
 * joined within the window have lost their connections. Members that have run for longer cause no pause. */
static void note_crash(struct live_member *m)
{
    uint64_t *oldest = oldest_crash(m->group);

    if (m->joined_ms != 0 && m->joined_ms + SHARE_CRASHES_WINDOW_MS > *oldest) {
        *oldest = m->joined_ms + SHARE_CRASHES_WINDOW_MS;
    }
    m->joined_ms = 0; /* it counts once, even if it connects again */
}

static int join(struct coordinator *c, struct coordinator_beat *b, struct visit *v)
{
    struct live_member *old;
    int rv = open_group(c, b, v);

    if (rv != 0) {
        return rv;
    }
    old = v->member;
    if (old != NULL && blob_is(old->info.id, b->member)) {
        update(v, true);
        return 0;
    }
    rv = group_add_member(c, v->group, &v->info, &v->member);
    if (rv != 0) {
        return rv;
    }
    v->member->fresh = false;
    v->member->connection_age = b->age;
    if (b->share == SHARE_MEMBER && b->by_name) {
        v->member->joined_ms = c->now_ms;
        v->member->paused_until_ms = *oldest_crash(v->group);
    }
    v->group->state = COORDINATOR_RECONCILING;
    v->group->members_changed |= old == NULL || !wants_the_same(&old->info, &v->member->info);
    managed_mark(v->member);
    if (old != NULL) {
        managed_member_inherit(&v->member->info.managed, &old->info.managed);
        group_remove_member(c, v->group, old, ERR_FENCED_INSTANCE);
    }
    return 0;
}

/* The news may be late, and of an earlier connection. The member's next heartbeat corrects that. */
static void set_disconnected(struct live_member *m, bool disconnected)
{
    m->group->replan |= m->disconnected != disconnected;
    m->disconnected = disconnected;
}

/* A member that has connected again keeps its partitions while its new target is not computed yet. */
static bool awaits_target(const struct coordinator_beat *b, const struct live_member *m)
{
    const struct managed_member *managed = &m->info.managed;

    return b->share == SHARE_MEMBER && m->group->replan && managed->target == NULL && managed->assigned != NULL;
}

static int step(struct coordinator *c, struct coordinator_beat *b, struct visit *v)
{
    const struct managed_member *m = &v->member->info.managed;
    bool complete = b->owned_given && b->rebalance_timeout_ms >= 0 && (b->names != NULL || b->regex != NULL);
    struct blob *before = blob_acquire(m->assigned);
    int rv;

    managed_set_topics(v->member, &v->topics);
    set_disconnected(v->member, false);
    rv = managed_plan(c, v->group);
    if (rv == 0 && !awaits_target(b, v->member)) {
        rv = managed_reconcile(v->member, &v->claim);
    }
    v->member->connection = b->request.connection;
    managed_touch(c, v->member, m->revoking != NULL);
    b->epoch_out = m->epoch;
    b->assignment_given = complete || b->epoch != m->epoch || !blob_equal(before, m->assigned);
    blob_release(before);
    if (rv != 0) {
        return refuse(b, rv, rv == ERR_TOO_BIG ? "a group reads at most 100000 partitions" : NULL);
    }
    if ((v->group->replan || (m->revoking == NULL && !blob_equal(m->assigned, m->target))) &&
        b->interval_ms > CONSUMER_WAITING_INTERVAL_MS) {
        b->interval_ms = CONSUMER_WAITING_INTERVAL_MS;
    }
    if (c->now_ms < v->member->paused_until_ms && !MUTANT(CRASH_WITHOUT_PAUSE)) {
        b->interval_ms = (int32_t)MIN((uint64_t)b->interval_ms, v->member->paused_until_ms - c->now_ms);
        return part_set_to_assignment(&v->topics, NULL, &b->assignment);
    }
    if (b->by_name) {
        return part_set_to_assignment(&v->topics, m->assigned, &b->assignment);
    }
    b->assignment = blob_acquire(m->assigned);
    return 0;
}

static int stay(struct coordinator *c, struct coordinator_beat *b, struct visit *v)
{
    const struct managed_member *m = &v->info.managed;
    int rv = describe(b, v);

    rv = rv == 0 ? check_room(c, v) : rv;
    if (rv == 0 && b->streams != NULL) {
        rv = streams_check_beat(c, b, v->group, v->member, &v->topics, &v->claim);
    } else if (rv == 0) {
        rv = managed_find_topics(v->group, v->member, &b->request, m->names, m->regex, &v->topics);
        rv = rv == 0 ? check_claim(b, v) : rv;
    }
    if (rv == 0 && b->epoch == 0) {
        rv = join(c, b, v);
    } else if (rv == 0) {
        update(v, false);
    }
    if (rv != 0) {
        return rv;
    }
    return b->streams != NULL ? streams_step(c, b, v->member, &v->topics, &v->claim) : step(c, b, v);
}

static int check_type(struct coordinator *c, struct coordinator_beat *b, const struct live_group *g)
{
    bool share = managed_is_share(c, g, b->group);

    if (g == NULL && consumer_groups_find(c->fsm, b->group) == NULL) {
        return b->share == SHARE_CHECK_EMPTY ? ERR_GROUP_NOT_FOUND : 0;
    }
    if (share != (b->share != SHARE_NO)) {
        return refuse(b, ERR_GROUP_NOT_FOUND,
                      share ? "this is a share group: use another group id, or delete the group"
                            : "this is not a share group: use another group id, or delete the group");
    }
    return 0;
}

static int make_empty(struct coordinator *c, struct coordinator_beat *b, struct visit *v)
{
    int rv = coordinator_get(c, b->group, b->request.host, &v->group);
    return rv != 0 ? rv : v->group->n_members > 0 ? ERR_NON_EMPTY_GROUP : managed_upgrade(c, v->group, type_of(b));
}

void coordinator_beat(struct coordinator *c, uint64_t now_ms, struct coordinator_beat *b)
{
    struct visit v = {0};
    int rv;

    if (!coordinator_begin(c, now_ms, &b->request, COORDINATOR_BEAT)) {
        return;
    }
    b->epoch_out = b->epoch;
    rv = check_fields(b);
    if (rv == 0 && b->own_session &&
        (b->session_timeout_ms < c->config.session_timeout_min_ms ||
         b->session_timeout_ms > c->config.session_timeout_max_ms)) {
        rv = ERR_INVALID_SESSION_TIMEOUT;
    }
    rv = rv == 0 ? coordinator_find(c, b->group, &v.group) : rv;
    rv = rv == 0 ? streams_check_type(c, b, &v.group) : rv;
    rv = rv == 0 ? check_type(c, b, v.group) : rv;
    bool is_from_operator = b->share == SHARE_CHECK_EMPTY || b->share == SHARE_MAKE_EMPTY;
    rv = rv == 0 && !is_from_operator ? find_member(b, &v) : rv;
    rv = rv == 0 ? check_order(b, v.member) : rv;
    if (rv == 0 && is_from_operator) {
        rv = make_empty(c, b, &v);
    } else if (rv == 0 && b->share == SHARE_DISCONNECTED) {
        note_crash(v.member);
        set_disconnected(v.member, !MUTANT(DEAD_MEMBERS_KEEP_PARTITIONS));
    } else if (rv == 0 && b->epoch < 0) {
        leave(c, b, v.member);
    } else if (rv == 0) {
        rv = stay(c, b, &v);
    }
    consumer_member_clear(&v.info);
    topic_table_clear(&v.topics);
    blob_release(v.claim.set);
    blob_release(v.claim.standbys);
    managed_save(c, v.group);
    if (rv == 0 && b->streams != NULL && b->epoch >= 0) {
        rv = streams_fill_endpoints(v.group, b);
    }
    coordinator_answer(c, v.group, &b->request, rv);
    coordinator_end(c, v.group);
}
