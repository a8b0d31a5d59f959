/* The differences between a declaration and the cluster, and the requests that remove them.
 *
 * Nothing is remembered between runs except each thing's owner, which is stored with the thing and by the request that
 * creates it. So an interrupted run needs no repair, and a thing that somebody creates again by hand has no owner. Only
 * a subject's owner is stored before the subject, as a cluster config. */
#ifndef CAIRN_CLI_APPLY_PLAN_H
#define CAIRN_CLI_APPLY_PLAN_H

#include <cairn/operate.h>

#include "client/cli/apply/live.h"
#include "client/cli/groups/retry_topics.h"
#include "proto/api/change_review.h"

/* In the order in which they are carried out. No state in between loses records or allows more than the first or the
 * last one does. Rights change last, because the caller may need them until then. */
enum phase {
    PHASE_BUCKET,
    PHASE_CONFIGS,
    PHASE_SCHEMAS,
    PHASE_PARTITIONS,
    PHASE_ALTER,
    PHASE_DEFAULTS, /* of topics; those that must not inherit a new default have got their own value before */
    PHASE_INHERIT,  /* topics give up the values that bridged a change of defaults */
    PHASE_CREATE,
    PHASE_CREATE_SCHEDULES, /* they name other topics */
    PHASE_REPLICAS,
    PHASE_GROUPS,
    PHASE_GROUP_RESETS, /* of what a node sets by itself when retries are switched on */
    PHASE_DELETE_SCHEDULES,
    PHASE_DELETE,
    PHASE_DELETE_SCHEMAS,
    PHASE_FORGET_SUBJECTS,
    PHASE_QUOTAS,
    PHASE_DENY,
    PHASE_GRANT,
    PHASE_REVOKE,
    PHASE_UNDENY,
    PHASE_TLS,
    PHASE_LOGIN,        /* authentication and authorization */
    PHASE_OWN_PASSWORD, /* it ends the caller's connection */
    PHASES
};

struct plan_request {
    uint16_t call;
    void *message; /* NULL: there is none */
};

/* Every step can be repeated safely. */
struct step {
    struct plan_request real;
    struct plan_request trial; /* changes nothing, and fails if @real would */
    const char *expected;      /* part of an error of @trial that an earlier step removes; NULL: none */
    struct cairn_move *moves;  /* in place of both */
    size_t n_moves;
    size_t n_trial_moves; /* the partitions that exist already */
    size_t n_items;       /* users, ACLs or quotas in @real */
    const char *what;
    const struct node *at;
    struct node keys; /* an error that names one of these texts is reported at its line */
};

struct plan {
    struct live live;
    const struct declaration *declared;
    char *name;
    bool prune;
    bool allows_loss; /* --allow-data-loss: what the changes delete goes at once */
    bool keeps_order; /* partitions that are added are held */
    bool gives_up_order;
    bool adopt;         /* what is declared gets @name as its owner */
    bool authoritative; /* declared users lose what the files do not give them */
    json_t *undeclared; /* what they keep otherwise */
    json_t *warned;     /* its keys are the warnings of nodes that were printed */
    json_t *changes;    /* for people and for --json */
    size_t n_losses;    /* changes that need --allow-data-loss */
    size_t n_harmless;  /* those of them that delete nothing now */
    struct step **steps[PHASES];
    size_t n_steps[PHASES];
    struct item *pruned_topics;
    struct item *other_owners; /* the other names that own something that is declared */
    struct item *created;      /* what the plan creates, by kind and key */
    const char *first_created; /* the key of the one that is written first, in @first_phase */
    enum phase first_phase;
    const struct plan *done; /* the plan that was just carried out, if this one checks its result */
    const char *rival;       /* the name that owns something that @done was to create */
    bool rival_was_first;    /* it owns the first of them */
    bool takes_back;         /* the plan takes those things over */
    bool only_checks;        /* --check, which needs no right to make the changes */
    bool is_denied;          /* it lacks such a right, so its trials end */
    bool defaults_change;    /* see loss_defaults_change() */
    bool not_enforced;       /* a node has said so of the rules that the plan changes */
    bool quiet;              /* no warnings, because an earlier plan has printed them */
};

/* Reads the cluster, and compares. Mistakes go to problem(). Returns p->live.status. */
int plan_compute(struct plan *p);
void plan_show(const struct plan *p);
/* Sends the trials, or else the real requests. Refusals go to problem(). Returns the exit code of any other error. */
int plan_run(struct plan *p, bool trial);

/* ---- for the parts of a plan ---- */

#define plan_warn(p, ...) ((p)->quiet ? (void)0 : warning(__VA_ARGS__))
/* @action: create, alter or delete. */
json_t *plan_change(struct plan *p, const char *action, const char *kind, const char *name);
void plan_field(json_t *change, const char *name, const char *from, const char *to); /* NULL or "": no value */
void plan_loss(struct plan *p, json_t *change, const char *text);
struct step *plan_step(struct plan *p, enum phase phase, const struct node *at, const char *what);
struct step *plan_last_step(const struct plan *p, enum phase phase); /* NULL: it has none */
/* A trial that asks whether the caller has a right. */
struct plan_request plan_right(enum acl_operation operation, enum acl_resource resource, const char *name);
/* A part of the cluster could not be read. That is a problem if something of it is @declared. */
void plan_unreadable(const struct plan *p, const struct item *declared, const char *what, const char *right);

void plan_configs(struct plan *p);
void plan_topics(struct plan *p);
void plan_schemas(struct plan *p);
void plan_access(struct plan *p);

/* The value of a cluster config, or its default, now or @after the plan. NULL: unknown. */
const char *plan_config(const struct plan *p, const char *key, bool after);
/* Stores the owner of the cluster config or subject @key. "": none. */
void plan_set_owner(struct plan *p, enum phase phase, const struct node *at, const char *key, const char *owner);

/* plan_owners.c. A thing that the files declare: @key identifies it within its @kind, and @name is for people. */
struct owned {
    const char *kind;
    const char *key;
    const char *name;
    const struct node *at;
};
void owner_note_created(struct plan *p, const struct owned *thing, enum phase phase);
/* For a thing that exists: whether the plan should replace its @owner, which may be NULL or "". Otherwise it warns,
 * once for each other name. */
bool owner_must_change(struct plan *p, const struct owned *thing, const char *owner);
void owner_show_change(struct plan *p, const struct owned *thing, const char *owner);
/* Just before @phase is carried out: configs and subjects keep an owner that they have got since the plan was made. */
void owner_keep_newer(struct plan *p, enum phase phase);
/* For a plan with @rival: whether this run, and so not the rival's, takes over the things that both have created. */
bool owner_wins(const struct plan *p);

/* plan_loss.c. Whether the plan changes one of the cluster's defaults that decide which records are kept. */
bool loss_defaults_change(const struct plan *p);
/* What would be lost, or why keys would move, if @before became @after under the planned defaults. NULL: nothing. */
const ConfigLoss *loss_of_topic(const struct plan *p, const Topic *before, const Topic *after);
/* The same for the planned value of the cluster config @key, apart from its effect on topics. */
const char *loss_of_config(const struct plan *p, const char *key);
/* The values that @after will inherit from new defaults, as the configs of @out. */
void loss_new_defaults(const struct plan *p, const Topic *before, const Topic *after, Topic *out);
/* config_loss.c. If @loss, which may be NULL, deletes records, gives @change the member "loss" with their count; see
 * config_loss.h. */
void loss_count(struct plan *p, json_t *change, const ConfigLoss *loss);

/* True the first time that it gets @text. */
bool plan_is_new_warning(struct plan *p, const char *text);

#endif
