#include "proto/api/mirror_merge.h"

#include <stdlib.h>
#include <string.h>

#include "proto/native/merge.h"
#include "proto/native/mirror_enums.h"

typedef Cairn__Native__DescribeMirrorsResponse Response;
typedef Cairn__Native__MirrorStatus Mirror;
typedef Cairn__Native__MirrorTopic Topic;
typedef Cairn__Native__MirrorPartition Partition;
typedef Cairn__Native__MirrorTotals Totals;
typedef Cairn__Native__MirrorNote Note;

static bool set_text(char **field, const char *text)
{
    char *copy = strdup(text);

    if (copy == NULL) {
        return false;
    }
    if (*field != protobuf_c_empty_string) {
        free(*field);
    }
    *field = copy;
    return true;
}

/* ---- joining ---- */

static int by_topic_name(const void *name, const void *topic)
{
    return strcmp(name, (*(Topic *const *)topic)->name);
}

static int by_number(const void *left, const void *right)
{
    const Partition *a = left;
    const Partition *b = right;

    return (a->partition > b->partition) - (a->partition < b->partition);
}

static int by_severity(const void *left, const void *right)
{
    const Note *a = left;
    const Note *b = right;
    int order = a->severity != b->severity ? (int)b->severity - (int)a->severity : strcmp(a->topic, b->topic);

    if (order == 0) {
        order = (a->partition > b->partition) - (a->partition < b->partition);
    }
    return order != 0 ? order : strcmp(a->text, b->text);
}

/* During a change of leaders, two nodes may have a report. The newer one counts. */
static void take_readiness(Mirror *all, Mirror *part)
{
    Cairn__Native__MirrorReadiness *own = all->readiness;

    if (own != NULL && part->readiness != NULL && (uint64_t)part->readiness->age_ms < (uint64_t)own->age_ms) {
        all->readiness = part->readiness;
        part->readiness = own;
    }
}

static bool take_mirror(Mirror *all, Mirror *part)
{
    take_readiness(all, part);
    if (all->offsets_age_ms < 0 || (part->offsets_age_ms >= 0 && part->offsets_age_ms < all->offsets_age_ms)) {
        all->offsets_age_ms = part->offsets_age_ms;
    }
    for (size_t i = 0; i < part->n_topics && all->n_topics > 0; i++) {
        Topic **topic = (Topic **)bsearch(part->topics[i]->name, (void *)all->topics, all->n_topics, sizeof(Topic *),
                                          by_topic_name);
        if (topic != NULL && !message_move(*topic, part->topics[i], "partitions")) {
            return false;
        }
    }
    return message_move(all, part, "notes");
}

static bool take_answer(Response *all, Response *part)
{
    for (size_t i = 0; i < all->n_mirrors; i++) {
        for (size_t k = 0; k < part->n_mirrors; k++) {
            if (strcmp(all->mirrors[i]->name, part->mirrors[k]->name) == 0 &&
                !take_mirror(all->mirrors[i], part->mirrors[k])) {
                return false;
            }
        }
    }
    return true;
}

static bool add_missing_partitions(Topic *topic)
{
    uint32_t count = topic->totals != NULL ? topic->totals->partition_count : 0;
    size_t reported;
    size_t next = 0;

    message_sort(topic, "partitions", by_number, true); /* during a change of leaders, two nodes may report one */
    reported = topic->n_partitions;
    for (uint32_t i = 0; i < count; i++) {
        Partition *p;

        if (next < reported && topic->partitions[next]->partition == i) {
            next++;
            continue;
        }
        p = message_add(topic, "partitions");
        if (p == NULL || !set_text(&p->state, mirror_copy_state_name(MIRROR_COPY_UNKNOWN))) {
            return false;
        }
        p->partition = i;
        p->end = p->source_end = p->lag_records = p->lag_ms = p->promoted_at = -1;
    }
    message_sort(topic, "partitions", by_number, false);
    return true;
}

/* ---- totals ---- */

struct sum {
    Totals totals;
    enum mirror_copy_state state;
    /* Of the partitions that have not finished their first copy. They share the bandwidth, so their rates add up. */
    int64_t records_left;
    uint64_t records_per_s;
    bool left_unknown;
};

static int64_t add_known(int64_t a, int64_t b)
{
    return a < 0 || b < 0 ? -1 : a + b;
}

static void raise_state(struct sum *sum, enum mirror_copy_state state)
{
    sum->state = state < sum->state ? state : sum->state;
}

static void add_partition(struct sum *sum, const Topic *topic, const Partition *p)
{
    Totals *t = &sum->totals;

    raise_state(sum, mirror_copy_state_of(p->state));
    if (mirror_promotion_of(topic->promotion) == PROMOTION_WAITING) {
        raise_state(sum, MIRROR_COPY_PROMOTING);
    }
    t->partition_count++;
    t->lag_records = add_known(t->lag_records, p->lag_records);
    if (t->lag_ms >= 0 && (p->lag_ms < 0 || p->lag_ms > t->lag_ms)) {
        t->lag_ms = p->lag_ms;
    }
    t->records_per_s += p->records_per_s;
    t->bytes_per_s += p->bytes_per_s;
    if (!p->first_copy_done) {
        sum->left_unknown |= p->lag_records < 0;
        sum->records_left += p->lag_records > 0 ? p->lag_records : 0;
        sum->records_per_s += p->records_per_s;
    }
}

static int64_t time_left_ms(const struct sum *sum)
{
    double ms;

    if (sum->left_unknown || (sum->records_left > 0 && sum->records_per_s == 0)) {
        return -1;
    }
    if (sum->records_left == 0) {
        return 0;
    }
    ms = 1000.0 * (double)sum->records_left / (double)sum->records_per_s + 1;
    return ms < 1e15 ? (int64_t)ms : -1;
}

int64_t mirror_time_left_ms(const Mirror *mirror)
{
    struct sum sum = {0};

    for (size_t i = 0; i < mirror->n_topics; i++) {
        for (size_t k = 0; k < mirror->topics[i]->n_partitions; k++) {
            add_partition(&sum, mirror->topics[i], mirror->topics[i]->partitions[k]);
        }
    }
    return time_left_ms(&sum);
}

static bool set_totals(Totals **out, const struct sum *sum)
{
    message_free(*out);
    *out = malloc(sizeof **out);
    if (*out == NULL) {
        return false;
    }
    **out = sum->totals;
    (*out)->time_left_ms = time_left_ms(sum);
    return set_text(&(*out)->state, mirror_copy_state_name(sum->state));
}

/* Only the leader of a partition knows of its gaps. Nothing can fill them, so they do not stop a promotion. */
static bool complete_readiness(Mirror *mirror)
{
    for (size_t i = 0; i < mirror->n_notes; i++) {
        const Note *gap = mirror->notes[i];
        if (strcmp(gap->code, "records_skipped") != 0 && strcmp(gap->code, "gap") != 0 &&
            strcmp(gap->code, "records_removed") != 0 && strcmp(gap->code, "records_compacted") != 0) {
            continue;
        }
        Note *copy = message_add(mirror->readiness, "notes");
        if (copy == NULL || !set_text(&copy->code, gap->code) || !set_text(&copy->topic, gap->topic) ||
            !set_text(&copy->text, gap->text) || !set_text(&copy->remedy, gap->remedy)) {
            return false;
        }
        copy->severity = gap->severity;
        copy->partition = gap->partition;
    }
    message_sort(mirror->readiness, "notes", by_severity, true);
    return true;
}

static bool complete(Mirror *mirror)
{
    const struct sum empty = {.totals = CAIRN__NATIVE__MIRROR_TOTALS__INIT, .state = MIRROR_COPY_EMPTY};
    struct sum whole = empty;
    enum mirror_promotion promotion = mirror_promotion_of(mirror->promotion);

    for (size_t i = 0; i < mirror->n_topics; i++) {
        Topic *topic = mirror->topics[i];
        struct sum own = empty;

        if (!add_missing_partitions(topic)) {
            return false;
        }
        for (size_t k = 0; k < topic->n_partitions; k++) {
            add_partition(&own, topic, topic->partitions[k]);
            add_partition(&whole, topic, topic->partitions[k]);
        }
        if (!set_totals(&topic->totals, &own)) {
            return false;
        }
    }
    if (promotion != PROMOTION_NONE) { /* it may have no topics */
        raise_state(&whole, promotion == PROMOTION_DONE ? MIRROR_COPY_PROMOTED : MIRROR_COPY_PROMOTING);
    }
    if (mirror->paused && whole.state != MIRROR_COPY_PROMOTED) {
        raise_state(&whole, MIRROR_COPY_PAUSED);
    }
    mirror->topic_count = (uint32_t)mirror->n_topics;
    message_sort(mirror, "notes", by_severity, true);
    if (mirror->readiness != NULL && !complete_readiness(mirror)) {
        return false;
    }
    return set_totals(&mirror->totals, &whole);
}

Response *mirror_merge(Response *const *answers, size_t n)
{
    Response *all = NULL;

    for (size_t i = 0; i < n; i++) {
        if (answers[i] != NULL && (all == NULL || answers[i]->revision > all->revision)) {
            all = answers[i];
        }
    }
    for (size_t i = 0; all != NULL && i < n; i++) {
        if (answers[i] != NULL && answers[i] != all && !take_answer(all, answers[i])) {
            return NULL;
        }
    }
    for (size_t i = 0; all != NULL && i < all->n_mirrors; i++) {
        if (!complete(all->mirrors[i])) {
            return NULL;
        }
    }
    return all;
}

json_t *mirror_list_json(Response *all)
{
    for (size_t i = 0; i < all->n_mirrors; i++) {
        message_page(all->mirrors[i], "topics", SIZE_MAX, 0);
    }
    return message_json(all);
}
