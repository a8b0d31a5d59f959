#include "node/fsm/metadata/name_history.h"

#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_state.h"
#include "proto/base/crc32c.h"

struct name_item {
    struct name_change change;
    struct uuid previous; /* the topic of the entry before it with this name; nil: there is none */
    struct list link;
    UT_hash_handle hh; /* in use while this is the newest entry for its name */
    char name[];
};

static struct name_item *newest_named(const struct metadata_fsm *m, const char *name)
{
    struct name_item *item;

    HASH_FIND(hh, m->names.newest, name, strlen(name), item);
    return item;
}

static const struct list *link_of(const struct metadata_fsm *m, const struct name_change *change)
{
    return change == NULL ? &m->names.changes : &((const struct name_item *)change)->link;
}

static const struct name_change *change_at(const struct metadata_fsm *m, struct list *link)
{
    return link == &m->names.changes ? NULL : &list_entry(link, struct name_item, link)->change;
}

const struct name_change *name_history_before(const struct metadata_fsm *m, const struct name_change *later)
{
    return change_at(m, link_of(m, later)->prev);
}

const struct name_change *name_history_after(const struct metadata_fsm *m, const struct name_change *earlier)
{
    return change_at(m, link_of(m, earlier)->next);
}

uint64_t name_history_index(const struct metadata_fsm *m)
{
    const struct name_change *newest = name_history_before(m, NULL);

    return newest == NULL ? 0 : newest->index;
}

uint64_t name_history_last_replacement(const struct metadata_fsm *m)
{
    return m->names.last_replacement;
}

uint64_t name_history_replaced_index(const struct metadata_fsm *m, const struct metadata_topic *t)
{
    const struct name_item *item = newest_named(m, t->name);

    return item == NULL ? 0 : item->change.replaced_index;
}

struct uuid name_history_previous_topic(const struct metadata_fsm *m, const struct metadata_topic *t)
{
    const struct name_item *item = newest_named(m, t->name);

    return item == NULL ? (struct uuid){0} : item->previous;
}

const struct uuid *name_history_last_topic(const struct metadata_fsm *m, const char *name)
{
    const struct name_item *item = newest_named(m, name);

    return item == NULL ? NULL : &item->change.topic;
}

static const struct name_change *entry_before(const struct metadata_fsm *m, const struct uuid *topic,
                                              const struct name_change *later)
{
    do {
        later = name_history_before(m, later);
    } while (later != NULL && !uuid_equal(&later->topic, topic));
    return later;
}

/* An undelete that replaces a topic has two entries too, but the history has its topic already. */
const struct name_change *name_history_reversal(const struct metadata_fsm *m, const struct uuid *topic)
{
    const struct name_change *c = entry_before(m, topic, NULL);
    const struct name_change *next = c != NULL && c->released ? name_history_after(m, c) : NULL;

    return next != NULL && next->index == c->index && entry_before(m, &next->topic, c) == NULL ? c : NULL;
}

static void drop_oldest(struct metadata_fsm *m)
{
    struct name_item *item = list_entry(list_pop_front(&m->names.changes), struct name_item, link);

    if (newest_named(m, item->name) == item) {
        HASH_DELETE(hh, m->names.newest, item);
    }
    m->names.count--;
    free(item);
}

int name_history_append(struct metadata_fsm *m, const struct name_change *change)
{
    size_t length = strlen(change->name);
    struct name_item *before = newest_named(m, change->name);
    struct name_item *item = calloc(1, sizeof *item + length + 1);

    if (item == NULL) {
        return ERR_NOMEM;
    }
    memcpy(item->name, change->name, length + 1);
    item->change = *change;
    item->change.name = item->name;
    if (before != NULL) {
        item->previous = before->change.topic;
        HASH_DELETE(hh, m->names.newest, before);
    }
    HASH_ADD_KEYPTR(hh, m->names.newest, item->name, length, item);
    if (item->hh.tbl == NULL) {
        free(item);
        return ERR_NOMEM;
    }
    list_push_back(&m->names.changes, &item->link);
    m->names.count++;
    if (change->replaced_index > m->names.last_replacement) {
        m->names.last_replacement = change->replaced_index;
    }
    if (m->names.count > NAME_HISTORY_MAX) {
        drop_oldest(m);
    }
    return 0;
}

int name_history_note(struct metadata_fsm *m, const struct metadata_topic *t, enum name_event event, uint64_t index)
{
    const struct name_item *before = newest_named(m, t->name);
    struct name_change change = {.index = index, .topic = t->id, .released = event == NAME_DELETED, .name = t->name};

    /* A restore stores the groups' offsets first, and the creation of their topic makes them visible. */
    bool unremarkable = event == NAME_CREATED && before == NULL && t->restored_by == 0;

    if (metadata_fsm_version(m) < NAME_HISTORY_VERSION || unremarkable) {
        return 0;
    }
    bool is_copy = event == NAME_CREATED && (t->restored_by != 0 || t->mirroring.state != MIRROR_NONE);
    if (metadata_fsm_version(m) >= NAME_TIMES_VERSION && event != NAME_DELETED && !is_copy) {
        change.time_ms = m->entry_time_ms;
    }
    if (metadata_fsm_version(m) >= ORIGIN_ID_VERSION) {
        change.latest_ms = m->entry_time_ms;
        change.origin_id = metadata_topic_origin(t);
    }
    if (before != NULL) {
        change.replaced_index = uuid_equal(&before->change.topic, &t->id) ? before->change.replaced_index : index;
    }
    return name_history_append(m, &change);
}

void name_history_date_all(struct metadata_fsm *m)
{
    int64_t latest_ms = m->entry_time_ms;

    for (struct list *pos = m->names.changes.prev; pos != &m->names.changes; pos = pos->prev) {
        struct name_change *c = &list_entry(pos, struct name_item, link)->change;
        if (c->time_ms != 0) {
            latest_ms = c->time_ms;
        }
        c->latest_ms = latest_ms;
    }
}

uint32_t name_history_digest(const struct metadata_fsm *m, uint32_t crc)
{
    for (const struct name_change *c = name_history_after(m, NULL); c != NULL; c = name_history_after(m, c)) {
        uint64_t words[] = {c->index, c->released, c->replaced_index};
        crc = crc32c(crc, words, sizeof words);
        crc = crc32c(crc, &c->topic, sizeof c->topic);
        crc = crc32c(crc, c->name, strlen(c->name));
        crc = c->time_ms != 0 ? crc32c(crc, &c->time_ms, sizeof c->time_ms) : crc;
        if (c->latest_ms != 0) {
            crc = crc32c(crc32c(crc, &c->latest_ms, sizeof c->latest_ms), &c->origin_id, sizeof c->origin_id);
        }
    }
    return crc;
}

void name_history_free(struct metadata_fsm *m)
{
    while (m->names.count > 0) {
        drop_oldest(m);
    }
}
