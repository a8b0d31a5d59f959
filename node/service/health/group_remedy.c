#include "node/service/health/group_remedy.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "node/service/queue/service_queue.h"
#include "node/service/service_internal.h"

#define NAME_MAX_BYTES 160 /* a fix has room for two names of this length */

struct remedy {
    const struct metadata_fsm *metadata;
    char *text;
    size_t size; /* REMEDY_SIZE or more: it does not fit */
};

__attribute__((format(printf, 2, 3))) static void add(struct remedy *r, const char *format, ...)
{
    va_list arguments;

    if (r->size < REMEDY_SIZE) {
        va_start(arguments, format);
        r->size += (size_t)vsnprintf(r->text + r->size, REMEDY_SIZE - r->size, format, arguments);
        va_end(arguments);
    }
}

static bool fits(const struct remedy *r)
{
    return r->size > 0 && r->size < REMEDY_SIZE;
}

const char *remedy_name(const char *name, const char *placeholder)
{
    char reason[ERRMSG_SIZE];
    bool is_plain = metadata_check_topic_name(name, reason) == 0 && name[0] != '-' && strlen(name) <= NAME_MAX_BYTES;

    return is_plain ? name : placeholder;
}

/* ---- deleted topics ---------------------------------------------------------------------------------------------- */

/* Names the last deleted topic called @name, unless an undelete has replaced it with an older one. */
static void add_undelete(struct remedy *r, const char *name, bool may_replace)
{
    const struct metadata_topic *present = metadata_fsm_topic_named(r->metadata, name);
    const struct metadata_topic *deleted = NULL;
    char id[UUID_TEXT_SIZE];
    uint32_t n = 0;

    list_for_each (pos, metadata_fsm_restorable_topics(r->metadata)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);

        if (strcmp(t->name, name) == 0) {
            n++;
            deleted = present == NULL || (may_replace && t->created_index < present->created_index) ? t : deleted;
        }
    }
    if (deleted == NULL) {
        return;
    }
    add(r, "%scairn topic undelete %s%s%s%s; ",
        present != NULL ? "let the group finish the records in the new topic, stop its consumers, and then: " : "",
        remedy_name(name, "TOPIC"), n > 1 ? " --id " : "", n > 1 ? uuid_format(&deleted->id, id) : "",
        present != NULL ? " --replace" : "");
}

static const char *or_else(struct remedy *r, const char *general)
{
    if (r->size > 0) {
        add(r, "only if you do not need the deleted records: %s", general);
    }
    return fits(r) ? r->text : general;
}

const char *retry_topic_remedy(const struct service *s, const char *name, const char *general, char out[REMEDY_SIZE])
{
    struct remedy r = {service_metadata(s), out, 0};

    add_undelete(&r, name, false);
    return or_else(&r, general);
}

/* ---- unread topics ----------------------------------------------------------------------------------------------- */

static void add_restart(struct remedy *r, const char *group)
{
    add(r, "then run consumers that subscribe only to %s.retry", group);
}

/* The offsets went with the group, so a new member would get every earlier attempt again. */
static void add_revival(struct remedy *r, const struct group_status *g)
{
    const char *group = remedy_name(g->name, "NAME");

    for (const struct partition_status *p = g->partitions; p != NULL && p < g->partitions + g->n_partitions; p++) {
        if (p->retired_offset > 0) {
            add(r, "%scairn group reset-offsets %s --topic %s.retry:%d --to-offset %lld --no-dry-run; ",
                r->size == 0 ? "restore its offsets, or earlier attempts are delivered again: " : "", group, group,
                p->partition, (long long)p->retired_offset);
        }
    }
    if (r->size == 0) {
        add(r, "run consumers of this group that subscribe only to %s.retry, and get all of its records", group);
    } else {
        add_restart(r, group);
    }
    add(r, "; or to give up its retries: cairn group retries %s off", group);
    if (!fits(r)) {
        r->size = 0;
        add(r, "restore its offsets, or earlier attempts are delivered again. This prints the commands: ");
        add(r, "cairn group lag %s; ", group);
        add_restart(r, group);
    }
}

static void add_permission(struct remedy *r, const struct group_status *g)
{
    const struct metadata_topic *t = metadata_fsm_topic(r->metadata, &g->account.unread_topic.topic);
    const char *topic = t != NULL ? remedy_name(t->name, "TOPIC") : "TOPIC";

    add(r,
        "allow its consumers to read the topic, and revoke deny rules; if they no longer need it, stop them, and "
        "then: cairn group delete-offsets %s --topic %s",
        remedy_name(g->name, "NAME"), topic);
}

const char *group_remedy(const struct service *s, const struct group_status *g, enum lag_alarm alarm,
                         const char *general, char out[REMEDY_SIZE])
{
    const struct queue_rules *rules = service_queue_book(s) != NULL ? service_queue_rules(s, g->name) : NULL;
    struct remedy r = {service_metadata(s), out, 0};

    if (alarm == LAG_ALARM_TOPIC_UNREAD) {
        add_permission(&r, g);
        return fits(&r) ? out : general;
    }
    if (alarm == LAG_ALARM_RETRIES_UNREAD && g->missing) {
        add_revival(&r, g);
        return out;
    }
    if (rules != NULL && alarm == LAG_ALARM_LOST && g->account.unlisted_lost > g->account.lost_letters) {
        add_undelete(&r, rules->failed.name, true);
        add_undelete(&r, rules->retry.name, true);
        add(&r, "%s%s", r.size > 0 ? "then see what is still lost: " : "", general);
        return fits(&r) ? out : general;
    }
    const struct metadata_topic *letters = metadata_fsm_restorable_topic(r.metadata, &g->account.deleted_letters);
    if (alarm == LAG_ALARM_LETTERS_LOST && letters != NULL) {
        add_undelete(&r, letters->name, true);
    } else if (rules != NULL && alarm == LAG_ALARM_RETRIES_STOPPED) {
        add_undelete(&r, rules->retry.name, false);
        add_undelete(&r, rules->dead.name, false);
    }
    return or_else(&r, general);
}
