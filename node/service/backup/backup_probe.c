/* New settings of the bucket are accepted only if each node can write there, and reads what all others have written.
 * This finds a directory that is local on each machine, and a node without credentials. Before that, a new endpoint or
 * region must lead to the segments of the tiered topics. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/backup/backup_internal.h"
#include "node/service/backup/segment_inventory.h"

#define PROBE_TIMEOUT_MS 4500 /* just below that of a question between nodes */
#define PROBE_ATTEMPTS 3
#define SEGMENTS_TIMEOUT_MS 4000 /* for the search of all partitions' segments */

static int open_bucket(struct service *s, const Cairn__Backup__Location *location, struct bucket **out, char *errmsg)
{
    struct bucket_params params = {.attempts = PROBE_ATTEMPTS, .timeout_ms = PROBE_TIMEOUT_MS};

    return shard_bucket_open(shards_at(cluster_shards(s->cluster), 0), location, params, out, errmsg);
}

/* ---- on each node ------------------------------------------------------------------------------------------------ */

struct probe {
    struct list link;
    struct backup_feature *feature;
    uint32_t node; /* that has asked */
    uint64_t id;
    BackupAsk *ask;
    struct bucket *bucket;
    struct bucket_request request;
    size_t next; /* in ask->nodes */
};

static void probe_free(struct probe *p)
{
    list_remove(&p->link);
    bucket_close(p->bucket);
    message_free(p->ask);
    free(p);
}

static void probe_end(struct probe *p, int error, const char *text)
{
    BackupAnswer answer = CAIRN__BACKUP__ANSWER__INIT;

    answer.error = (uint32_t)error;
    answer.text = (char *)(uintptr_t)text;
    list_remove(&p->link);
    backup_reply(p->feature, p->node, p->id, &answer);
    probe_free(p);
}

/* An object holds its own name. Returns the length. */
static size_t probe_name(const struct probe *p, uint32_t node, char name[OBJECT_NAME_SIZE])
{
    char cluster[UUID_TEXT_SIZE];

    uuid_format(cluster_uuid(p->feature->service->cluster), cluster);
    return (size_t)snprintf(name, OBJECT_NAME_SIZE, "%s/probes/%016" PRIx64 "-%" PRIu32, cluster, p->ask->attempt,
                            node);
}

/* Without the name of the test object, which would leave no room for the cause. */
static const char *cause_of(const struct bucket_request *request)
{
    const char *name = request->name[0] != '\0' ? strstr(request->errmsg, request->name) : NULL;

    return name != NULL ? name + strlen(request->name) + strlen(": ") : request->errmsg;
}

static void last_request_ended(struct bucket_request *request, int status)
{
    probe_end(container_of(request, struct probe, request), status, status != 0 ? cause_of(request) : "");
}

static void write_own(struct bucket_request *request, int status)
{
    struct probe *p = container_of(request, struct probe, request);
    struct buf *buf = status == 0 ? buf_new(NULL, OBJECT_NAME_SIZE) : NULL;
    size_t size;

    if (buf == NULL) {
        probe_end(p, status != 0 ? status : ERR_NOMEM, status != 0 ? cause_of(request) : err_text(ERR_NOMEM));
        return;
    }
    size = probe_name(p, service_self(p->feature->service), (char *)buf->data);
    bucket_put(p->bucket, request, (char *)buf->data, buf, buf->data, size, last_request_ended);
    buf_release(buf);
}

static void read_next(struct probe *p);

static void object_read(struct bucket_request *request, int status)
{
    struct probe *p = container_of(request, struct probe, request);
    char text[ERRMSG_SIZE];
    bool equal = status == 0 && memcmp(request->result->data, request->name, strlen(request->name)) == 0;

    if (status == 0) {
        buf_release(request->result);
    }
    if (equal) {
        p->next++;
        read_next(p);
    } else if (status == 0 || status == ERR_NOT_FOUND) {
        snprintf(text, sizeof text, "it does not see what node %" PRIu32 " has written: all nodes must share one store",
                 p->ask->nodes[p->next]);
        probe_end(p, ERR_NOT_FOUND, text);
    } else {
        probe_end(p, status, cause_of(request));
    }
}

static void read_next(struct probe *p)
{
    char name[OBJECT_NAME_SIZE];
    size_t size = probe_name(p, p->next < p->ask->n_nodes ? p->ask->nodes[p->next] : 0, name);

    if (p->next < p->ask->n_nodes) {
        bucket_get(p->bucket, &p->request, name, 0, size, object_read);
        return;
    }
    name[size - 1] = '\0'; /* any node may lead, and must then list */
    bucket_list(p->bucket, &p->request, name, "", false, last_request_ended);
}

static void delete_next(struct bucket_request *request, int status)
{
    struct probe *p = container_of(request, struct probe, request);
    char name[OBJECT_NAME_SIZE];

    if (status != 0 || p->next == p->ask->n_nodes) {
        last_request_ended(request, status);
        return;
    }
    (void)probe_name(p, p->ask->nodes[p->next++], name);
    bucket_delete(p->bucket, request, name, delete_next);
}

void backup_probe_serve(struct backup_feature *f, uint32_t node, uint64_t id, BackupAsk *ask)
{
    struct probe *p = ask->location != NULL ? calloc(1, sizeof *p) : NULL;
    char errmsg[ERRMSG_SIZE];
    int rv;

    if (p == NULL) {
        message_free(ask);
        return;
    }
    *p = (struct probe){.feature = f, .node = node, .id = id, .ask = ask};
    list_push_back(&f->probes, &p->link);
    rv = open_bucket(f->service, ask->location, &p->bucket, errmsg);
    if (rv != 0) {
        probe_end(p, rv, errmsg);
    } else if (ask->step == BACKUP_STEP(PROBE_READ)) {
        read_next(p);
    } else if (ask->step == BACKUP_STEP(PROBE_DELETE)) {
        delete_next(&p->request, 0);
    } else if (ask->prepare) {
        bucket_prepare(p->bucket, &p->request, write_own);
    } else {
        write_own(&p->request, 0);
    }
}

/* ---- on the node that changes the configs ------------------------------------------------------------------------ */

enum check_step { CHECK_OWN_WRITE, CHECK_OTHERS_WRITE, CHECK_ALL_READ };

struct check {
    struct list link;
    struct backup_feature *feature;
    struct service_bucket_check *request;
    Cairn__Backup__Location location; /* owns its strings */
    uint64_t id;
    uint32_t nodes[METADATA_NODES_MAX]; /* this one first */
    size_t n_nodes;
    enum check_step step;
    uint32_t awaited;
    int error;
    /* The search for segments, in one tiered partition after the other. */
    struct bucket *bucket; /* NULL: it is not under way */
    struct segment_inventory inventory;
    struct timer deadline;
    uint64_t *groups;
    size_t n_groups; /* that are left */
    bool found;      /* a partition has segments, and the new location has them all */
    bool leaderless; /* a partition could not be asked */
};

static void search_close(struct check *c)
{
    segment_inventory_close(&c->inventory);
    env_timer_stop(c->feature->service->env, &c->deadline);
    bucket_close(c->bucket);
    c->bucket = NULL;
}

static void check_free(struct check *c)
{
    search_close(c);
    free(c->groups);
    list_remove(&c->link);
    free(c->location.url);
    free(c->location.endpoint);
    free(c->location.region);
    free(c);
}

static void check_end(struct check *c, int error)
{
    struct service_bucket_check *request = c->request;

    check_free(c);
    request->done(request, error);
}

static BackupAsk question(struct check *c, Cairn__Backup__Step step)
{
    BackupAsk ask = CAIRN__BACKUP__ASK__INIT;

    ask.step = step;
    ask.attempt = c->id;
    ask.location = &c->location;
    ask.nodes = c->nodes;
    ask.n_nodes = c->n_nodes;
    ask.prepare = c->step == CHECK_OWN_WRITE;
    return ask;
}

static void check_step(struct check *c);

static void one_less(struct check *c)
{
    struct service *s = c->feature->service;
    BackupAsk ask;

    if (--c->awaited > 0) {
        return;
    }
    if (c->error == 0 && c->step != CHECK_ALL_READ) {
        c->step++;
        check_step(c);
        return;
    }
    if (!s->ending && c->step != CHECK_OWN_WRITE) {
        ask = question(c, BACKUP_STEP(PROBE_DELETE));
        backup_ask(c->feature, service_self(s), &ask, NULL, NULL, 0);
    }
    check_end(c, s->ending ? ERR_SHUTDOWN : c->error);
}

static void answered(void *owner, uint32_t node, BackupAnswer *answer)
{
    struct check *c = owner;

    if (c->error == 0 && (answer == NULL || answer->error != 0)) {
        c->error = ERR_INVALID_CONFIG;
        snprintf(c->request->text, ERRMSG_SIZE, "node %" PRIu32 " cannot use the bucket: %s", node,
                 answer != NULL ? answer->text : "its test has not ended within 5 s");
    }
    message_free(answer);
    one_less(c);
}

static void check_step(struct check *c)
{
    BackupAsk ask = question(c, c->step == CHECK_ALL_READ ? BACKUP_STEP(PROBE_READ) : BACKUP_STEP(PROBE_WRITE));
    size_t end = c->step == CHECK_OWN_WRITE ? 1 : c->n_nodes;

    c->awaited = 1; /* for this function: answers may come inside the calls */
    for (size_t i = c->step == CHECK_OTHERS_WRITE ? 1 : 0; i < end; i++) {
        c->awaited++;
        backup_ask(c->feature, c->nodes[i], &ask, answered, c, c->nodes[i]);
    }
    one_less(c);
}

/* A copy of the value that config @id has after the changes. Sets *@named if they name it. */
static char *value_after(const struct check *c, enum cluster_config id, bool *named)
{
    const char *value = cluster_config_text(service_metadata(c->feature->service), id);

    for (uint32_t i = 0; i < c->request->n_changes; i++) {
        if (strcmp(c->request->changes[i].key, cluster_config_rows[id].rule.key) == 0) {
            value = c->request->changes[i].value;
            *named = true;
        }
    }
    return strdup(value);
}

static int check_syntax(const struct check *c)
{
    struct bucket *bucket = NULL;
    int rv = open_bucket(c->feature->service, &c->location, &bucket, c->request->text);

    bucket_close(bucket);
    return rv == 0 || rv == ERR_NOMEM ? rv : ERR_INVALID_CONFIG;
}

static int choose_nodes(struct check *c)
{
    const struct service *s = c->feature->service;
    const struct metadata_fsm *m = service_metadata(s);

    c->nodes[c->n_nodes++] = service_self(s);
    for (uint32_t i = 0; i < metadata_fsm_nodes(m) && c->n_nodes < METADATA_NODES_MAX; i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        if (node == service_self(s)) {
            continue;
        }
        if (service_node_alive(s, node)) {
            c->nodes[c->n_nodes++] = node;
        } else if (!c->request->force) {
            snprintf(c->request->text, ERRMSG_SIZE,
                     "node %" PRIu32
                     " is down, so it cannot test the bucket. Start it, or use --force to go on without it",
                     node);
            return ERR_INVALID_CONFIG;
        }
    }
    return 0;
}

static void probe_nodes(struct check *c)
{
    int rv = choose_nodes(c);

    if (rv != 0) {
        check_end(c, rv);
        return;
    }
    c->id = env_random(c->feature->service->env);
    check_step(c);
}

/* ---- the segments at the new location ---------------------------------------------------------------------------- */

static void search_failed(struct check *c, const char *cause)
{
    snprintf(c->request->text, ERRMSG_SIZE,
             "cannot check that the new bucket.endpoint and bucket.region lead to the segments of the tiered topics: "
             "%.135s",
             cause);
    check_end(c, ERR_INVALID_CONFIG);
}

/* @doubt: why partitions were left out, or NULL. One partition's segments are enough to recognize the bucket. */
static void search_end(struct check *c, const char *doubt)
{
    search_close(c);
    if (c->feature->service->ending) {
        check_end(c, ERR_SHUTDOWN);
    } else if (doubt != NULL && !c->found) {
        search_failed(c, doubt);
    } else {
        probe_nodes(c);
    }
}

static void search_timed_out(struct timer *timer)
{
    search_end(container_of(timer, struct check, deadline), "no result within 4 s. --force skips this check");
}

static void search_next(struct check *c);

static void inventory_taken(struct segment_inventory *v, int status)
{
    struct check *c = container_of(v, struct check, inventory);
    const struct metadata_partition *p = metadata_fsm_stored_partition(service_metadata(c->feature->service), v->group);
    size_t missing = 0;

    if (status != 0 && status != ERR_NOT_LEADER) {
        search_failed(c, cause_of(&v->request));
        return;
    }
    for (size_t i = 0; i < v->n_segments && status == 0; i++) {
        missing += !segment_inventory_has_object(v, &v->segments[i].ref);
    }
    if (missing > 0 && p != NULL) {
        snprintf(c->request->text, ERRMSG_SIZE,
                 "the new location lacks %zu of the %zu segments of tiered partition %.40s/%" PRIu32
                 ". Check bucket.endpoint and bucket.region, or copy the objects there first. If they are lost, use "
                 "--force",
                 missing, v->n_segments, p->topic->name, p->partition);
        check_end(c, ERR_INVALID_CONFIG);
        return;
    }
    c->found |= status == 0 && v->n_segments > 0 && missing == 0;
    c->leaderless |= status != 0;
    search_next(c);
}

static void search_next(struct check *c)
{
    if (c->n_groups == 0) {
        search_end(c, c->leaderless ? "a tiered partition has no leader. --force skips this check" : NULL);
        return;
    }
    segment_inventory_take(&c->inventory, c->feature->service, c->bucket, c->groups[--c->n_groups],
                           INVENTORY_FINDS_MISSING, inventory_taken);
}

/* The old location may be dead, so the lists of the partitions are the reference. */
static void search_segments(struct check *c)
{
    struct service *s = c->feature->service;
    const struct metadata_fsm *m = service_metadata(s);
    size_t room = 1;
    int rv;

    metadata_for_each_stored_partition (p, m) {
        room += p->topic->rules.tier.enabled;
    }
    c->groups = calloc(room, sizeof *c->groups);
    rv = c->groups == NULL ? ERR_NOMEM : open_bucket(s, &c->location, &c->bucket, c->request->text);
    if (rv != 0) {
        check_end(c, rv);
        return;
    }
    metadata_for_each_stored_partition (p, m) {
        if (p->topic->rules.tier.enabled) {
            c->groups[c->n_groups++] = p->group;
        }
    }
    env_timer_start(s->env, &c->deadline, SEGMENTS_TIMEOUT_MS);
    search_next(c);
}

static bool changes_server(const struct check *c)
{
    const struct metadata_fsm *m = service_metadata(c->feature->service);

    return strcmp(c->location.endpoint, cluster_config_text(m, CLUSTER_CONFIG_BUCKET_ENDPOINT)) != 0 ||
           strcmp(c->location.region, cluster_config_text(m, CLUSTER_CONFIG_BUCKET_REGION)) != 0;
}

/* ---- the interface ----------------------------------------------------------------------------------------------- */

void service_check_bucket(struct service *s, struct service_bucket_check *check)
{
    struct check *c = calloc(1, sizeof *c);
    bool named = false;
    int rv;

    if (c == NULL) {
        check->done(check, ERR_NOMEM);
        return;
    }
    *c = (struct check){.feature = s->backup, .request = check, .location = CAIRN__BACKUP__LOCATION__INIT};
    timer_init(&c->deadline, search_timed_out);
    list_push_back(&s->backup->checks, &c->link);
    c->location.url = value_after(c, CLUSTER_CONFIG_BUCKET_URL, &named);
    c->location.endpoint = value_after(c, CLUSTER_CONFIG_BUCKET_ENDPOINT, &named);
    c->location.region = value_after(c, CLUSTER_CONFIG_BUCKET_REGION, &named);
    if (c->location.url == NULL || c->location.endpoint == NULL || c->location.region == NULL) {
        check_end(c, ERR_NOMEM);
        return;
    }
    if (!named || c->location.url[0] == '\0') {
        check_end(c, 0);
        return;
    }
    rv = s->ending ? ERR_SHUTDOWN : check_syntax(c);
    if (rv != 0 || check->only_syntax) {
        check_end(c, rv);
    } else if (changes_server(c) && !check->force) {
        search_segments(c);
    } else {
        probe_nodes(c);
    }
}

void backup_probes_stop(struct backup_feature *f)
{
    list_for_each_safe (pos, &f->probes) {
        probe_free(list_entry(pos, struct probe, link));
    }
    list_for_each (pos, &f->checks) {
        struct check *c = list_entry(pos, struct check, link);
        if (c->bucket != NULL) {
            search_close(c);
            env_timer_start(f->service->env, &c->deadline, 0); /* which ends the check */
        }
    }
}

void backup_probes_free(struct backup_feature *f)
{
    list_for_each_safe (pos, &f->checks) {
        check_free(list_entry(pos, struct check, link));
    }
}
