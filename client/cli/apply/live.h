/* What the cluster has now. Each part takes one call, however large it is; only schemas take more. */
#ifndef CAIRN_CLI_APPLY_LIVE_H
#define CAIRN_CLI_APPLY_LIVE_H

#include "client/cli/apply/declaration.h"
#include "client/src/admin_call.h"
#include "proto/api/change_review.h"

#define DEFAULT_CONTEXT ":.:"

struct live_config {
    const char *value;    /* "": it is not set */
    const char *fallback; /* its default */
    const char *after;    /* @value once the plan is carried out */
};

struct live_user {
    Credential *credentials[2]; /* by mechanism - 1; NULL: it has none */
    Admin *admin;
    const char *owner;
};

struct live_subject {
    json_t **versions; /* as GET /schemas lists them: in order, and with the soft-deleted ones */
    size_t n;
};

struct live {
    struct cli *cli;
    int status; /* not EXIT_OK: a call has failed, and the error was printed. No further call is made */
    bool quiet; /* an error is kept in @why instead of being printed */
    bool needs_only_group_configs; /* so rights on groups suffice, and @configs may lack the others */
    const char *why;
    const Cairn__Native__TopicDefinitions *definitions;
    const Cairn__Native__Caller *caller; /* after live_read_rules() */
    struct item *topics;                 /* Topic */
    struct item *configs;                /* struct live_config, with the keys that are not set */
    struct item *acls;                   /* Acl, by access_key() */
    struct item *quotas;                 /* Quota, likewise */
    struct item *roles;                  /* RoleMember, and the Admin of a role; likewise */
    struct item *users;                  /* struct live_user */
    struct item *subjects;               /* struct live_subject */
    struct item *settings;               /* see live_settings(); after live_read_subjects() */
};

/* False: the call has failed (see @status), or the caller has no right to make it. */
bool live_read_topics(struct live *l);
bool live_read_configs(struct live *l);
bool live_read_rules(struct live *l); /* ACLs, users and roles */
bool live_read_quotas(struct live *l);
bool live_read_subjects(struct live *l);
/* NULL in the same cases. */
const Cairn__Native__DescribeAccessResponse *live_describe_access(struct live *l,
                                                                  Cairn__Native__DescribeAccessRequest *m);

/* The review in a node's @answer to any call. NULL: it has none. */
const ChangeReview *live_review_of(const ProtobufCMessage *answer);
/* Sends a trial of @changes to the configs of @topic (NULL: the cluster). NULL: it has failed, and *@why says why. */
const ChangeReview *live_review(struct cli *cli, const char *topic, Topic changes, const char **why);

/* The registry's answer, also if it is an error; see registry_error(). @format is that of registry_ask(). */
json_t *live_registry(struct live *l, const char *method, const json_t *body, const char *format, ...);
/* What is set for a subject or context itself, or for the registry (""): "compatibility", "normalize" and "mode". Also
 * "lastVersion", which counts permanently deleted versions, and "hidden" if the caller may not read the settings. */
const json_t *live_settings(struct live *l, const char *subject);
/* For each name, the latest topic that can be undeleted, as DeletedTopic. */
struct item *live_deleted_topics(struct live *l);
/* The text of a listed version. NULL: it cannot be read, and problem() has said why. */
const char *live_schema_text(struct live *l, json_t *version);

/* The codes of Confluent's API. 0: @answer is no error. */
static inline int registry_error(const json_t *answer)
{
    return (int)json_integer_value(json_object_get(answer, "error_code"));
}

static inline const char *member_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "";
}

static inline uint32_t member_number(const json_t *object, const char *key)
{
    return (uint32_t)json_integer_value(json_object_get(object, key));
}

static inline bool version_is_deleted(const json_t *version)
{
    return json_is_true(json_object_get(version, "deleted"));
}

#endif
