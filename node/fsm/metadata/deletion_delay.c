#include "node/fsm/metadata/deletion_delay.h"

#include <string.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "node/fsm/metadata/queue_rules.h"
#include "node/fsm/metadata/topic_config.h"
#include "proto/base/mutant.h"

static const char *const limit_keys[DELETION_LIMITS] = {
    [DELETION_RETENTION_MS] = "retention.ms",         [DELETION_RETENTION_BYTES] = "retention.bytes",
    [DELETION_BY_ARRIVAL] = "retention.by.timestamp", [DELETION_HOLD_BYTES] = "retention.hold.max.bytes",
    [DELETION_HOLDERS] = "retention.hold.groups",     [DELETION_COMPACTION_LAG_MS] = "min.compaction.lag.ms",
    [DELETION_TOMBSTONE_MS] = "delete.retention.ms",  [DELETION_UNFINISHED] = "retention.hold.unfinished",
};

static int64_t limit_of(int64_t config)
{
    return config < 0 ? INT64_MAX : config;
}

static int64_t config_of(int64_t limit)
{
    return limit == INT64_MAX ? -1 : limit;
}

static struct deletion_limits limits_of(const struct metadata_topic *t)
{
    const struct metadata_topic_rules *rules = &t->rules;

    return (struct deletion_limits){{
        [DELETION_RETENTION_MS] = limit_of(rules->retention_ms),
        [DELETION_RETENTION_BYTES] = limit_of(rules->retention_bytes),
        [DELETION_BY_ARRIVAL] = !rules->retention_by_timestamp,
        [DELETION_HOLD_BYTES] = rules->hold.max_bytes,
        [DELETION_HOLDERS] = (int64_t)rules->hold.list_id,
        [DELETION_COMPACTION_LAG_MS] = rules->compacts ? rules->compaction.lag_min_ms : INT64_MAX,
        [DELETION_TOMBSTONE_MS] = rules->compacts ? rules->compaction.tombstone_ms : INT64_MAX,
        [DELETION_UNFINISHED] = queue_unfinished_hold(t) != UNFINISHED_EXPIRE,
    }};
}

static bool keeps_less(const struct deletion_limits *now, const struct deletion_limits *before, enum deletion_limit i)
{
    if (i == DELETION_HOLDERS) {
        return before->of[i] != 0 && now->of[i] != before->of[i];
    }
    return now->of[i] < before->of[i];
}

/* The value that @command gives to a topic's @key. NULL: it does not name it. */
static const char *value_named(const Cairn__Command__MetadataCommand *command, const char *key)
{
    const char *value = NULL;

    if (command->kind_case != CAIRN__COMMAND__METADATA_COMMAND__KIND_ALTER_TOPIC) {
        return NULL;
    }
    for (size_t i = 0; i < command->alter_topic->n_set; i++) {
        if (strcmp(command->alter_topic->set[i]->key, key) == 0) {
            value = command->alter_topic->set[i]->value;
        }
    }
    return value;
}

struct deletion_limits deletion_delay_changing(const struct metadata_topic *t,
                                               const Cairn__Command__MetadataCommand *command)
{
    struct deletion_limits old = limits_of(t);
    const char *holders = value_named(command, limit_keys[DELETION_HOLDERS]);

    if (holders != NULL && topic_config_list_has_all(holders, metadata_topic_config(t, limit_keys[DELETION_HOLDERS]))) {
        old.of[DELETION_HOLDERS] = 0; /* it only adds groups */
    }
    return old;
}

/* The limits that apply while @delay lasts, if the configs have the limits @configured. */
static struct deletion_limits limits_during(const struct deletion_delay *delay, struct deletion_limits configured)
{
    for (enum deletion_limit i = 0; i < DELETION_LIMITS; i++) {
        if (keeps_less(&configured, &delay->before, i)) {
            configured.of[i] = delay->before.of[i];
        }
    }
    return configured;
}

void deletion_delay_changed(struct metadata_topic *t, const Cairn__Command__MetadataCommand *command,
                            const struct deletion_limits *old)
{
    const Cairn__Command__DeletionDelay *asked = command->delay; /* NULL: the change is confirmed */
    struct deletion_delay *delay = &t->delay;
    struct deletion_limits now = limits_of(t);
    bool has_ended = asked != NULL && (asked->since_ms >= delay->until_ms || MUTANT(DELAY_FORGETS_FIRST_LIMIT));
    bool is_needed = false;

    delay->before = has_ended ? *old : limits_during(delay, *old);
    for (enum deletion_limit i = 0; i < DELETION_LIMITS; i++) {
        bool differs = now.of[i] != old->of[i];

        if (asked == NULL && (differs || value_named(command, limit_keys[i]) != NULL)) {
            delay->before.of[i] = now.of[i]; /* it does not confirm what somebody else has done to another limit */
        } else if (differs) {
            delay->since_ms = asked->since_ms;
            delay->until_ms = asked->until_ms;
        }
        is_needed = is_needed || keeps_less(&now, &delay->before, i);
    }
    if (!is_needed) {
        *delay = (struct deletion_delay){};
    }
}

struct delayed_rules deletion_delay_rules(const struct metadata_topic *t)
{
    struct deletion_limits now = limits_of(t);
    struct deletion_limits during = limits_during(&t->delay, now);
    struct delayed_rules rules = {
        .since_ms = t->delay.since_ms,
        .until_ms = t->delay.until_ms,
        .retention_ms = config_of(during.of[DELETION_RETENTION_MS]),
        .retention_bytes = config_of(during.of[DELETION_RETENTION_BYTES]),
        .by_timestamp = during.of[DELETION_BY_ARRIVAL] == 0,
        .pauses_compaction =
            keeps_less(&now, &during, DELETION_COMPACTION_LAG_MS) || keeps_less(&now, &during, DELETION_TOMBSTONE_MS),
    };

    if (t->delay.until_ms == 0) {
        return (struct delayed_rules){};
    }
    /* Nobody asks the earlier holders what they still need. */
    if (t->delay.before.of[DELETION_HOLD_BYTES] > 0 || keeps_less(&now, &during, DELETION_UNFINISHED)) {
        rules.retention_ms = -1;
        rules.retention_bytes = -1;
    }
    return rules;
}

Cairn__Command__DeletionDelay *deletion_delay_encode(const struct deletion_delay *delay,
                                                     Cairn__Command__DeletionDelay *out)
{
    cairn__command__deletion_delay__init(out);
    out->since_ms = delay->since_ms;
    out->until_ms = delay->until_ms;
    out->before = (int64_t *)(uintptr_t)delay->before.of;
    out->n_before = DELETION_LIMITS;
    return delay->until_ms != 0 ? out : NULL;
}

int deletion_delay_restore(struct deletion_delay *delay, const Cairn__Command__DeletionDelay *from)
{
    if (from == NULL) {
        return 0;
    }
    if (from->n_before != DELETION_LIMITS) {
        return ERR_MALFORMED;
    }
    delay->since_ms = from->since_ms;
    delay->until_ms = from->until_ms;
    memcpy(delay->before.of, from->before, sizeof delay->before.of);
    return 0;
}
