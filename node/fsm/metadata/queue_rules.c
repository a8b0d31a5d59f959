#include "node/fsm/metadata/queue_rules.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/name_history.h"
#include "node/fsm/metadata/schedule_routes.h"
#include "node/fsm/metadata/topic_origins.h"

#define START_INVALID (-3)
#define COMPANY_FACTOR_MIN 4u
#define COMPANY_FACTOR_MAX 32u

uint32_t queue_backoff_ms(const struct queue_rules *rules, uint32_t attempts)
{
    uint64_t ms = (uint64_t)rules->backoff_ms << (attempts <= 32 ? attempts - 1 : 31);
    return ms < rules->backoff_max_ms ? (uint32_t)ms : rules->backoff_max_ms;
}

/* @base to the power of @exponent, but at most @limit. */
static uint32_t power_up_to(uint32_t base, uint32_t exponent, uint32_t limit)
{
    uint64_t power = 1;

    for (; exponent > 0 && power < limit; exponent--) {
        power *= base;
    }
    return power < limit ? (uint32_t)power : limit;
}

/* A record that kills its member uses up an attempt of all that came with it (KIP-932). Its last attempt comes alone,
 * and each earlier one in a fetch that is a fixed factor larger. So most of the others leave it early and in bulk, and
 * only a few share its last attempts. With few attempts the factor is larger, so that each step sheds as many. */
uint32_t queue_company(const struct queue_rules *rules, uint32_t attempts, uint32_t wanted)
{
    uint32_t factor = COMPANY_FACTOR_MIN;

    if (attempts == 0) {
        return UINT32_MAX;
    }
    if (attempts + 1 >= rules->attempts) {
        return 1;
    }
    while (factor < COMPANY_FACTOR_MAX && power_up_to(factor, rules->attempts - 1, wanted) < wanted) {
        factor++;
    }
    return power_up_to(factor, rules->attempts - attempts - 1, UINT32_MAX);
}

/* ---- configs ----------------------------------------------------------------------------------------------------- */

/* ISO 8601 after the P: 1DT2H3M4.5S. */
static int64_t parse_duration(const char *text)
{
    static const char units[] = "DTHMS";
    static const double unit_ms[] = {86400000, 0, 3600000, 60000, 1000};
    bool complete = false;
    double ms = 0;

    for (size_t i = 0; units[i] != '\0' && *text != '\0'; i++) {
        size_t digits = strspn(text, "0123456789.");
        if (toupper((unsigned char)text[digits]) == units[i] && (digits == 0) == (units[i] == 'T')) {
            char *end;
            ms += strtod(text, &end) * unit_ms[i];
            if (digits > 0 && end != text + digits) {
                return START_INVALID;
            }
            text += digits + 1;
            complete = digits > 0;
        } else if (units[i] == 'T') {
            break;
        }
    }
    return complete && *text == '\0' && ms < 1e15 ? (int64_t)ms : START_INVALID;
}

static int64_t parse_start(const char *text)
{
    static const char prefix[] = "by_duration:P";

    if (strncmp(text, prefix, sizeof prefix - 1) == 0) {
        return parse_duration(text + sizeof prefix - 1);
    }
    return strcmp(text, "latest") == 0     ? QUEUE_START_LATEST
           : strcmp(text, "earliest") == 0 ? QUEUE_START_EARLIEST
                                           : START_INVALID;
}

int queue_check_retry_names(const char *group, char *text)
{
    char name[CLUSTER_CONFIG_KEY_SIZE];

    snprintf(name, sizeof name, "%s" QUEUE_FAILED_SUFFIX, group);
    if (metadata_check_topic_name(name, text) == 0) {
        return 0;
    }
    snprintf(text, ERRMSG_SIZE,
             "retries need topics that are named after the group, so its name must have at most %zu letters, digits, "
             "'.', '_' or '-'",
             METADATA_NAME_MAX - strlen(QUEUE_FAILED_SUFFIX));
    return ERR_INVALID_CONFIG;
}

bool queue_next_name(const char **list, char name[CLUSTER_CONFIG_KEY_SIZE])
{
    *list += strspn(*list, ", ");
    size_t size = strcspn(*list, ", ");
    snprintf(name, CLUSTER_CONFIG_KEY_SIZE, "%.*s", (int)size, *list);
    *list += size;
    return size > 0;
}

static int check_external(const struct metadata_fsm *m, const char *group, const char *list, char *text)
{
    char name[CLUSTER_CONFIG_KEY_SIZE];
    char room[CLUSTER_CONFIG_KEY_SIZE];

    for (uint32_t n = 0; queue_next_name(&list, name); n++) {
        if (n == QUEUE_EXTERNAL_MAX) {
            snprintf(text, ERRMSG_SIZE, "a group can declare at most %d dead-letter topics", QUEUE_EXTERNAL_MAX);
            return ERR_INVALID_CONFIG;
        }
        snprintf(room, sizeof room, "%s" QUEUE_FAILED_SUFFIX, group);
        if (strncmp(name, "__", 2) == 0 || queue_is_retry_topic(group, name) ||
            (strcmp(name, room) == 0 && queue_usable_topic(m, name) != NULL) ||
            strcmp(name, queue_config(m, CLUSTER_CONFIG_QUEUE_DEAD_TOPIC, group, room)) == 0) {
            snprintf(text, ERRMSG_SIZE, "the cluster manages \"%.128s\" itself: name the application's own dead-letter topics", name);
            return ERR_INVALID_CONFIG;
        }
        if (metadata_check_topic_name(name, text) != 0) {
            return ERR_INVALID_CONFIG;
        }
    }
    return 0;
}

int queue_config_check(const struct metadata_fsm *m, enum cluster_config id, const char *group, const char *value,
                       char *text)
{
    const char *prefix = cluster_config_text(m, CLUSTER_CONFIG_DEAD_PREFIX);

    if (strlen(group) >= QUEUE_NAME_SIZE) {
        snprintf(text, ERRMSG_SIZE, "the name of a share group, or of a group with retries, has at most %d bytes",
                 QUEUE_NAME_SIZE - 1);
        return ERR_INVALID_CONFIG;
    }
    if (id == CLUSTER_CONFIG_QUEUE_START && parse_start(value) == START_INVALID) {
        snprintf(text, ERRMSG_SIZE, "share.auto.offset.reset is latest, earliest, or like by_duration:PT1H");
        return ERR_INVALID_CONFIG;
    }
    if (id == CLUSTER_CONFIG_QUEUE_EXTERNAL) {
        return check_external(m, group, value, text);
    }
    if (id != CLUSTER_CONFIG_QUEUE_DEAD_TOPIC) {
        return 0;
    }
    if (strncmp(value, prefix, strlen(prefix)) != 0 || strncmp(value, "__", 2) == 0) {
        snprintf(text, ERRMSG_SIZE, "the name of a topic for dead letters begins with \"%.64s\", and never with \"__\"",
                 prefix);
        return ERR_INVALID_CONFIG;
    }
    return metadata_check_topic_name(value, text) == 0 ? 0 : ERR_INVALID_CONFIG;
}

/* The configs that one group has set. */
struct own {
    char group[QUEUE_NAME_SIZE];
    const char *values[CLUSTER_CONFIGS];
};

static const char *text_of(const struct metadata_fsm *m, const struct own *own, enum cluster_config id, char *room)
{
    const char *enable = own->values[CLUSTER_CONFIG_QUEUE_RETRIES];
    bool retries = enable != NULL && strcmp(enable, "true") == 0;

    if (own->values[id] != NULL) {
        return own->values[id];
    }
    if (retries && id == CLUSTER_CONFIG_QUEUE_DEAD_TOPIC) {
        snprintf(room, CLUSTER_CONFIG_KEY_SIZE, "%s%s", cluster_config_text(m, CLUSTER_CONFIG_DEAD_PREFIX), own->group);
        return room;
    }
    return retries && id == CLUSTER_CONFIG_QUEUE_ATTEMPTS     ? "24"
           : retries && id == CLUSTER_CONFIG_QUEUE_BACKOFF_MS ? "1000"
                                                              : cluster_config_default(m, id);
}

const char *queue_config(const struct metadata_fsm *m, enum cluster_config id, const char *group,
                         char room[CLUSTER_CONFIG_KEY_SIZE])
{
    struct own own = {0};

    snprintf(own.group, sizeof own.group, "%s", group);
    own.values[id] = cluster_config_named(m, id, group);
    own.values[CLUSTER_CONFIG_QUEUE_RETRIES] = cluster_config_named(m, CLUSTER_CONFIG_QUEUE_RETRIES, group);
    return text_of(m, &own, id, room);
}

/* ---- the book ---------------------------------------------------------------------------------------------------- */

/* The node reads and writes these topics with its own rights, so their owners must allow it. */
const struct metadata_topic *queue_usable_topic(const struct metadata_fsm *m, const char *name)
{
    const struct metadata_topic *t = metadata_fsm_topic_named(m, name);
    return t != NULL && strcmp(metadata_topic_config(t, "errors.deadletterqueue.group.enable"), "true") == 0 ? t : NULL;
}

const struct metadata_topic *queue_retry_topic(const struct metadata_fsm *m, const char *group)
{
    char name[QUEUE_NAME_SIZE];

    if ((size_t)snprintf(name, sizeof name, "%s" QUEUE_RETRY_SUFFIX, group) >= sizeof name) {
        return NULL;
    }
    return queue_usable_topic(m, name);
}

enum unfinished_hold queue_unfinished_hold(const struct metadata_topic *t)
{
    const char *suffix = strrchr(t->name, '.');

    if (strcmp(metadata_topic_config(t, "errors.deadletterqueue.group.enable"), "true") != 0 ||
        strcmp(metadata_topic_config(t, "retention.hold.unfinished"), "true") != 0) {
        return UNFINISHED_EXPIRE;
    }
    if (suffix != NULL && suffix != t->name && strcmp(suffix, QUEUE_RETRY_SUFFIX) == 0) {
        return UNFINISHED_RETRIES;
    }
    return UNFINISHED_IN_QUEUES;
}

/* False: out of memory. */
static bool take_partitions(const struct metadata_topic *t, struct queue_topic *out)
{
    if (t == NULL) {
        return true;
    }
    out->groups = calloc(t->n_partitions, sizeof *out->groups);
    for (; out->groups != NULL && out->n < t->n_partitions; out->n++) {
        out->groups[out->n] = t->partitions[out->n].group;
    }
    return out->groups != NULL;
}

static bool find_topic(const struct metadata_fsm *m, const char *name, const char *suffix, struct queue_topic *out)
{
    snprintf(out->name, sizeof out->name, "%s%s", name, suffix);
    return take_partitions(queue_usable_topic(m, out->name), out);
}

bool queue_is_external(const struct queue_rules *rules, const char *topic)
{
    bool found = false;

    for (uint32_t i = 0; i < rules->n_external; i++) {
        found |= strcmp(rules->external[i].name, topic) == 0;
    }
    return found;
}

/* Nodes only read these topics, so they need no consent in their configs. */
static bool find_external(const struct metadata_fsm *m, const char *list, struct queue_rules *r)
{
    struct queue_topic topic = {0};

    while (queue_next_name(&list, topic.name)) {
        struct queue_topic *grown = realloc(r->external, (r->n_external + 1) * sizeof *grown);
        if (grown == NULL) {
            return false;
        }
        r->external = grown;
        struct queue_topic *added = &grown[r->n_external++];
        *added = topic;
        if (!take_partitions(metadata_fsm_topic_named(m, topic.name), added)) {
            return false;
        }
    }
    return true;
}

static bool derive(const struct metadata_fsm *m, const struct own *own, struct queue_rules *r)
{
    char room[CLUSTER_CONFIG_KEY_SIZE];

#define TEXT(id) text_of(m, own, CLUSTER_CONFIG_QUEUE_##id, room)
#define NUMBER(id) (uint32_t) strtoul(TEXT(id), NULL, 10)
    strcpy(r->group, own->group);
    r->attempts = NUMBER(ATTEMPTS);
    r->backoff_ms = NUMBER(BACKOFF_MS);
    r->backoff_max_ms = NUMBER(BACKOFF_MAX_MS);
    r->lock_ms = NUMBER(LOCK_MS);
    r->locks_max = NUMBER(LOCKS);
    r->unfinished_max = NUMBER(UNFINISHED);
    r->start = parse_start(TEXT(START));
    r->ordered_by_partition = strcmp(TEXT(ORDER), "partition") == 0;
    r->ordered = r->ordered_by_partition || strcmp(TEXT(ORDER), "key") == 0;
    r->committed = strcmp(TEXT(ISOLATION), "read_committed") == 0;
    r->renews = strcmp(TEXT(RENEWS), "true") == 0;
    r->adaptive = strcmp(TEXT(ADAPTIVE), "true") == 0;
    r->copies = strcmp(TEXT(DEAD_COPIES), "true") == 0;
    r->retries = strcmp(TEXT(RETRIES), "true") == 0;
    bool drops_by_default = own->values[CLUSTER_CONFIG_QUEUE_RETRIES] == NULL && TEXT(DEAD_TOPIC)[0] == '\0';
    r->keeps_failures = drops_by_default && own->values[CLUSTER_CONFIG_QUEUE_ATTEMPTS] == NULL &&
                        cluster_config_if_set(m, CLUSTER_CONFIG_ALL_QUEUE_ATTEMPTS) == NULL;
    r->start_is_unset = own->values[CLUSTER_CONFIG_QUEUE_START] == NULL;
    r->rules_are_unset = !r->retries && (drops_by_default || own->values[CLUSTER_CONFIG_QUEUE_ISOLATION] == NULL);
    return find_topic(m, TEXT(DEAD_TOPIC), "", &r->dead) && find_topic(m, r->group, QUEUE_RETRY_SUFFIX, &r->retry) &&
           (!r->retries || find_topic(m, r->group, QUEUE_FAILED_SUFFIX, &r->failed)) && find_external(m, TEXT(EXTERNAL), r);
#undef NUMBER
#undef TEXT
}

static void rules_release(struct queue_rules *r)
{
    if (--r->refs == 0) {
        free(r->failed.groups);
        free(r->retry.groups);
        free(r->dead.groups);
        for (uint32_t i = 0; i < r->n_external; i++) {
            free(r->external[i].groups);
        }
        free(r->external);
        free(r);
    }
}

/* Append the rules of @group, unless it has no configs. False: out of memory. */
static bool add_derived(struct queue_book *book, const struct metadata_fsm *m, const char *group)
{
    struct own own = {0};
    bool needed = group[0] == '\0';
    struct queue_rules *r;

    snprintf(own.group, sizeof own.group, "%s", group);
    for (enum cluster_config id = 0; id < CLUSTER_CONFIGS; id++) {
        own.values[id] = queue_is_config(id) ? cluster_config_named(m, id, group) : NULL;
        needed = needed || own.values[id] != NULL;
    }
    if (!needed) {
        return true;
    }
    r = calloc(1, sizeof *r);
    if (r == NULL) {
        return false;
    }
    r->refs = 1;
    book->rules[book->n++] = r;
    return derive(m, &own, r);
}

static bool topic_is_current(const struct metadata_fsm *m, const struct queue_topic *known)
{
    const struct metadata_topic *t = known->name[0] != '\0' ? queue_usable_topic(m, known->name) : NULL;
    bool same = known->n == (t != NULL ? t->n_partitions : 0);

    for (uint32_t i = 0; same && i < known->n; i++) {
        same = known->groups[i] == t->partitions[i].group;
    }
    return same;
}

/* Append the rules of a group whose configs have not changed. Its topics may have. False: out of memory. */
static bool add_kept(struct queue_book *book, const struct metadata_fsm *m, struct queue_rules *r)
{
    if (r->n_external > 0 || !topic_is_current(m, &r->dead) || !topic_is_current(m, &r->retry) ||
        !topic_is_current(m, &r->failed)) {
        return add_derived(book, m, r->group);
    }
    r->refs++;
    book->rules[book->n++] = r;
    return true;
}

/* The groups whose rules must be derived from their configs. A name may occur several times. */
struct group_names {
    char **names;
    uint32_t n;
};

/* False: out of memory. */
static bool add_name(struct group_names *groups, const char *name)
{
    groups->names[groups->n] = strdup(name);
    if (groups->names[groups->n] == NULL) {
        return false;
    }
    groups->n++;
    return true;
}

static bool add_group_of(struct group_names *groups, const char *key)
{
    char name[CLUSTER_CONFIG_KEY_SIZE];
    enum cluster_config id = cluster_config_find(key, name);

    return !queue_is_config(id) || strlen(name) >= QUEUE_NAME_SIZE || add_name(groups, name);
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static bool affects_all(enum cluster_config changed)
{
    bool all = changed == CLUSTER_CONFIG_DEAD_PREFIX;

    for (enum cluster_config id = CLUSTER_CONFIG_QUEUE_RETRIES; changed != CLUSTER_CONFIGS && queue_is_config(id); id++) {
        all = all || cluster_config_general(id) == changed;
    }
    return all;
}

/* The groups whose configs have changed since *@old, sorted. If that is not known, or if all are affected, it lists all
 * and sets *@old to NULL. False: out of memory. */
static bool list_changed(const struct metadata_fsm *m, const struct queue_book **old, struct group_names *groups)
{
    const char *keys[CLUSTER_CONFIG_RECENT];
    uint32_t n = 0;
    bool known = *old != NULL && cluster_config_changed(m, (*old)->revision, keys, &n);
    bool ok;

    for (uint32_t i = 0; known && i < n; i++) {
        known = !affects_all(cluster_config_find(keys[i], NULL));
    }
    groups->names = calloc(1 + (size_t)(known ? n : cluster_config_count(m)), sizeof *groups->names);
    ok = groups->names != NULL && add_name(groups, "");
    if (known) {
        for (uint32_t i = 0; ok && i < n; i++) {
            ok = add_group_of(groups, keys[i]);
        }
    } else {
        *old = NULL;
        cluster_config_for_each (set, m) {
            ok = ok && add_group_of(groups, set->key);
        }
    }
    if (ok) {
        qsort(groups->names, groups->n, sizeof *groups->names, by_text);
    }
    return ok;
}

/* Merge the rules of @old with new ones for @changed. False: out of memory. */
static bool fill(struct queue_book *book, const struct metadata_fsm *m, const struct queue_book *old,
                 const struct group_names *changed)
{
    uint32_t n_old = old != NULL ? old->n : 0;
    uint32_t at = 0;
    bool ok = true;

    for (uint32_t i = 0; ok && i < changed->n; i++) {
        const char *group = changed->names[i];
        for (; ok && at < n_old && strcmp(old->rules[at]->group, group) <= 0; at++) {
            ok = strcmp(old->rules[at]->group, group) == 0 || add_kept(book, m, old->rules[at]);
        }
        if (i == 0 || strcmp(changed->names[i - 1], group) != 0) {
            ok = ok && add_derived(book, m, group);
        }
    }
    for (; ok && at < n_old; at++) {
        ok = add_kept(book, m, old->rules[at]);
    }
    return ok;
}

const struct metadata_topic *queue_next_failed_topic(const struct metadata_fsm *m, const struct metadata_topic *previous)
{
    const struct list *all = metadata_fsm_topics(m);

    for (struct list *pos = previous == NULL ? all->next : previous->link.next; pos != all; pos = pos->next) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        const char *suffix = strrchr(t->name, '.');
        if (suffix != NULL && suffix != t->name && strcmp(suffix, QUEUE_FAILED_SUFFIX) == 0) {
            return t;
        }
    }
    return NULL;
}

static int by_raft_group(const void *left, const void *right)
{
    const struct queue_home *a = left;
    const struct queue_home *b = right;
    int order = (a->raft_group > b->raft_group) - (a->raft_group < b->raft_group);

    return order != 0 ? order : strcmp(a->group, b->group);
}

static void add_homes(struct queue_book *book, const char *group, enum queue_kind kind, const struct queue_topic *topic)
{
    for (uint32_t i = 0; i < topic->n; i++) {
        book->homes[book->n_homes++] = (struct queue_home){topic->groups[i], i, kind, false, group, topic->name};
    }
}

static void add_if_stray(struct queue_book *book, const struct metadata_topic *t)
{
    struct queue_stray *s = &book->strays[book->n_strays];

    snprintf(s->group, sizeof s->group, "%.*s", (int)(strlen(t->name) - strlen(QUEUE_FAILED_SUFFIX)), t->name);
    snprintf(s->topic, sizeof s->topic, "%s", t->name);
    if (queue_book_find(book, s->group)->failed.n > 0) {
        return;
    }
    book->n_strays++;
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        book->homes[book->n_homes++] =
            (struct queue_home){t->partitions[i].group, i, QUEUE_FAILED, true, s->group, s->topic};
    }
}

/* False: out of memory. */
static bool index_homes(struct queue_book *book, const struct metadata_fsm *m)
{
    size_t strays = 0;
    size_t n = 0;

    for (const struct metadata_topic *t = NULL; (t = queue_next_failed_topic(m, t)) != NULL; strays++) {
        n += t->n_partitions;
    }
    for (uint32_t i = 0; i < book->n; i++) {
        n += book->rules[i]->dead.n;
        for (uint32_t k = 0; k < book->rules[i]->n_external; k++) {
            n += book->rules[i]->external[k].n;
        }
        strays -= book->rules[i]->failed.n > 0;
    }
    book->homes = calloc(n + 1, sizeof *book->homes);
    book->strays = calloc(strays + 1, sizeof *book->strays);
    if (book->homes == NULL || book->strays == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < book->n; i++) {
        add_homes(book, book->rules[i]->group, QUEUE_FAILED, &book->rules[i]->failed);
        add_homes(book, book->rules[i]->group, QUEUE_DEAD, &book->rules[i]->dead);
        for (uint32_t k = 0; k < book->rules[i]->n_external; k++) {
            add_homes(book, book->rules[i]->group, QUEUE_DEAD, &book->rules[i]->external[k]);
        }
    }
    for (const struct metadata_topic *t = NULL; book->n_strays < strays && (t = queue_next_failed_topic(m, t)) != NULL;) {
        add_if_stray(book, t);
    }
    qsort(book->homes, book->n_homes, sizeof *book->homes, by_raft_group);
    return true;
}

struct queue_book *queue_book_new(const struct metadata_fsm *m, const struct queue_book *old)
{
    struct group_names changed = {0};
    struct queue_book *book = NULL;

    if (list_changed(m, &old, &changed)) {
        size_t room = (size_t)changed.n + (old != NULL ? old->n : 0);
        book = calloc(1, sizeof *book + room * sizeof(struct queue_rules *));
    }
    if (book != NULL) {
        book->refs = 1;
        book->revision = metadata_fsm_revision(m);
        book->schedules = schedule_routes_new(m);
        book->origins = topic_origins_new(m);
        if (book->schedules == NULL || book->origins == NULL || !fill(book, m, old, &changed) || !index_homes(book, m)) {
            queue_book_release(book);
            book = NULL;
        }
    }
    for (uint32_t i = 0; i < changed.n; i++) {
        free(changed.names[i]);
    }
    free(changed.names);
    return book;
}

struct queue_book *queue_book_acquire(struct queue_book *book)
{
    book->refs++;
    return book;
}

void queue_book_release(struct queue_book *book)
{
    if (book == NULL || --book->refs > 0) {
        return;
    }
    for (uint32_t i = 0; i < book->n; i++) {
        rules_release(book->rules[i]);
    }
    schedule_routes_free(book->schedules);
    topic_origins_free(book->origins);
    free(book->homes);
    free(book->strays);
    free(book);
}

static int by_group(const void *group, const void *rules)
{
    return strcmp(group, (*(struct queue_rules *const *)rules)->group);
}

const struct queue_rules *queue_book_find(const struct queue_book *book, const char *group)
{
    struct queue_rules *const *found = bsearch(group, book->rules, book->n, sizeof(struct queue_rules *), by_group);
    return found != NULL ? *found : book->rules[0];
}

const struct queue_home *queue_book_next_home(const struct queue_book *book, uint64_t raft_group,
                                              const struct queue_home *previous)
{
    size_t begin = previous == NULL ? 0 : (size_t)(previous - book->homes) + 1;
    size_t end = previous == NULL ? book->n_homes : begin;

    while (begin < end) {
        size_t middle = begin + (end - begin) / 2;
        if (book->homes[middle].raft_group < raft_group) {
            begin = middle + 1;
        } else {
            end = middle;
        }
    }
    return begin < book->n_homes && book->homes[begin].raft_group == raft_group ? &book->homes[begin] : NULL;
}

static bool topics_equal(const struct queue_topic *a, const struct queue_topic *b)
{
    return strcmp(a->name, b->name) == 0 && a->n == b->n &&
           (a->n == 0 || memcmp(a->groups, b->groups, a->n * sizeof *a->groups) == 0);
}

/* Rules begin zeroed, so their padding is equal too. */
bool queue_rules_equal(const struct queue_rules *a, const struct queue_rules *b)
{
    bool equal = a->n_external == b->n_external;

    for (uint32_t i = 0; equal && i < a->n_external; i++) {
        equal = topics_equal(&a->external[i], &b->external[i]);
    }
    return equal && memcmp(a, b, offsetof(struct queue_rules, failed)) == 0 && topics_equal(&a->failed, &b->failed) &&
           topics_equal(&a->retry, &b->retry) && topics_equal(&a->dead, &b->dead);
}

bool queue_book_equal(const struct queue_book *a, const struct queue_book *b)
{
    bool equal = a->n == b->n && a->n_homes == b->n_homes;

    for (size_t i = 0; equal && i < a->n_homes; i++) {
        equal = a->homes[i].raft_group == b->homes[i].raft_group;
    }
    for (uint32_t i = 0; equal && i < a->n; i++) {
        equal = a->rules[i] == b->rules[i] || queue_rules_equal(a->rules[i], b->rules[i]);
    }
    return equal;
}
