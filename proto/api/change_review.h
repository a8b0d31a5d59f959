/* Decides what a change of configs destroys, and what to warn of. It compares the values that apply, so removing a key
 * and changing one of the cluster's defaults count too. */
#ifndef CAIRN_API_CHANGE_REVIEW_H
#define CAIRN_API_CHANGE_REVIEW_H

#include <stdbool.h>

#include "proto/native/native.pb-c.h"

typedef Cairn__Native__ChangeReview ChangeReview;
typedef Cairn__Native__ConfigLoss ConfigLoss;

/* The column "loss" of topic_config.def. */
enum loss_rule {
    LOSS_NONE,
    LOSS_NEW_POLICY,      /* the list gains "delete" or "compact" */
    LOSS_RETAINS_LESS,    /* a lower limit, with the policy "delete" */
    LOSS_BY_TIMESTAMP,    /* it becomes true, with the policy "delete" and a retention.ms */
    LOSS_FEWER_HOLDERS,   /* the list loses a word, with the policy "delete" */
    LOSS_ENDS_HOLD,       /* it was true, with the policy "delete" */
    LOSS_COMPACTS_MORE,   /* a lower limit, with the policy "compact" */
    LOSS_COMPACTS_SOONER, /* likewise, but compaction would remove the same records later */
    LOSS_ENDS_TIERING,    /* it was true */
    LOSS_MOVES_KEYS,      /* any other value */
    LOSS_OTHER_IDS,       /* any other value, if the topic had once.by */
    LOSS_FEWER_IDS        /* a lower limit, if the topic had once.by */
};

struct loss_key {
    const char *key;
    const char *cluster_key; /* of its default, if the cluster has a config of that name */
    const char *value_default;
    enum loss_rule rule;
};
extern const struct loss_key loss_keys[]; /* all configs of topics; the last has no key */

enum loss_rule loss_rule_of(const char *key); /* of a topic config, or of the cluster's default for one */
bool loss_depends_on(const char *key);        /* whether a change of any config can lose something */

struct topic_change {
    /* The value that the topic sets or inherits, before or @after the change. NULL: the built-in default applies. */
    const char *(*value)(const struct topic_change *c, const struct loss_key *k, bool after);
    bool ignores_sooner; /* LOSS_COMPACTS_SOONER is no loss */
};

/* The first config whose change deletes records, by retention or by compaction. NULL: there is none. */
const struct loss_key *loss_deleting_key(const struct topic_change *c);
/* Adds an item to @review if the change loses something in @topic. False: out of memory. */
bool review_topic(ChangeReview *review, const char *topic, const struct topic_change *c);
/* Adds an item with the text, or else with the reason why it is @unknown. NULL: out of memory. */
ConfigLoss *review_add(ChangeReview *review, const char *topic, const char *text, const char *unknown);

#define LOSS_UNKNOWN_DELETED "it can still be undeleted, and may inherit the new value"
#define LOSS_UNKNOWN_HIDDEN "ACLs hide some topics from you"
#define LOSS_UNKNOWN_CONFIGS "you may not read its configs"
/* What a change of the cluster config @key loses, apart from its effect on topics. NULL: nothing. */
const char *loss_of_cluster_config(const char *key, const char *from, const char *to, bool has_bucket);

/* These return NULL if there is nothing to warn of. @key is a config of topics or of the cluster. */
const char *warning_of_replicas(int64_t replicas);
const char *warning_of_config(const char *key, const char *value);
/* Adds @warning, unless it is NULL. False: out of memory. */
bool review_warn(ChangeReview *review, const char *warning);

#endif
