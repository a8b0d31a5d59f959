/* Shared by the files behind api.h. */
#ifndef CAIRN_HTTP_API_INTERNAL_H
#define CAIRN_HTTP_API_INTERNAL_H

#include "node/fsm/access/access_state.h"
#include "node/http/api.h"
#include "node/service/console/service_console.h"
#include "proto/api/documents.h"
#include "proto/native/access.pb-c.h"
#include "proto/native/api.pb-c.h"
#include "proto/native/calls.h"
#include "proto/native/merge.h"

#define API_CHANGE_TIMEOUT_MS 10000u
#define API_PARTS_MAX (METADATA_MEMBERS_MAX + 32) /* native calls for one request */

struct api_route {
    const char *method;
    const char *path; /* after the prefix. {field} is a field of the request */
    const char *summary;
    uint16_t call;
    const ProtobufCMessageDescriptor *request;  /* NULL: that of @call */
    const ProtobufCMessageDescriptor *response; /* only without a call */
    const char *takes;   /* the only fields that the client may set, with blanks between them */
    const char *fixed;   /* further fields, as in an address */
    const char *command; /* prints the same with --json */
    const char *reads;   /* it returns records, and the audit log has this name for it */
    bool paged;          /* it also takes skip and limit */
    bool lines;          /* records */
    bool needs_no_login; /* its path has no {field} */
    /* Hub. NULL: api_ask() with the request as it is. */
    void (*ask)(struct api_call *c);
    /* The library's thread, if the first part has an answer. Returns NULL after api_fail(). NULL: that answer as it is.
     */
    json_t *(*answer)(struct api_call *c);
    const ProtobufCMessageDescriptor *shown; /* what that is, if it is not the response */
};
extern const struct api_route api_routes[]; /* ends with a zeroed one */

struct api_call {
    const struct api_route *route;
    void *request;
    Cairn__Native__ActivityRequest page; /* only its skip and its limit */
    json_t *given;                       /* the client's value for each field that takes only one */
    int64_t total;
    int error;
    char text[ERRMSG_SIZE];
    json_t *details; /* further keys for the answer with the error, set by the route's answer(); may be NULL */
    bool audited;    /* a search has many steps, and one event */
    unsigned stalls; /* steps of a search in a row */
    struct key_sample *sample; /* of the topic that gets a record; owned */
    struct service *service;
    const struct service_context *ctx;
    const struct service_session *session; /* see api_run() */
    void (*done)(void *data);
    void *data;
    void (*then)(struct api_call *c); /* not NULL: runs on the hub when the calls so far have ended, to make more */
    uint32_t pending;                 /* calls and other work under way; each ends with api_release() */
    uint32_t n_parts;
    struct service_pass parts[API_PARTS_MAX];
};

const ProtobufCMessageDescriptor *api_request_type(const struct api_route *route);
const ProtobufCMessageDescriptor *api_response_type(const struct api_route *route);
bool api_takes(const struct api_route *route, const char *name);
json_t *api_fail(struct api_call *c, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4))); /* NULL */
void api_release(struct api_call *c);
bool api_is_given(const struct api_call *c, const char *name); /* the client has set this field, even to 0 or null */
/* Set a string of @message, or add one to a list. False: out of memory, as when @message is NULL. */
bool api_set_text(void *message, const char *name, const char *text);

/* api_ask.c */
/* Send a native request where its row in calls.def says. Each node that gets it adds a part, this one first. A request
 * for leaders is split among them; its partitions must exist, and be of one topic. */
void api_ask(struct api_call *c, const void *request);
void api_ask_with_payload(struct api_call *c, const void *request, ProtobufCBinaryData payload);
/* Give @request a list "partitions" of @n empty items, in one block that the caller frees. False: out of memory. */
bool api_add_partitions(struct api_call *c, ProtobufCMessage *request, size_t n);
/* NULL: it does not exist or the client may not describe it, and the request has failed. */
const struct metadata_topic *api_find_topic(struct api_call *c, const char *name);
void api_ask_group(struct api_call *c);
void api_ask_delete_group(struct api_call *c); /* the second part is its preview, which may have failed */
void api_ask_letters(struct api_call *c); /* a first page has a second part, with the group's queues */
void api_ask_history(struct api_call *c);
void api_ask_offsets(struct api_call *c);
void api_ask_status(struct api_call *c);
void api_ask_survey(struct api_call *c);
void api_ask_what_if(struct api_call *c);
void api_ask_rights(struct api_call *c);

/* api_merge.c */
void *api_page(struct api_call *c, void *message, const char *list); /* keeps the client's page; returns @message */
json_t *api_activity(struct api_call *c);
json_t *api_status(struct api_call *c);
json_t *api_check(struct api_call *c);
json_t *api_done(struct api_call *c); /* {} */
json_t *api_review(struct api_call *c); /* the review of a trial of cluster configs, or else {} */
json_t *api_group(struct api_call *c);
json_t *api_group_deleted(struct api_call *c);
json_t *api_groups(struct api_call *c);
json_t *api_history(struct api_call *c);
json_t *api_lag(struct api_call *c);
json_t *api_letters(struct api_call *c);
json_t *api_offsets(struct api_call *c);
json_t *api_plan(struct api_call *c);
json_t *api_what_if(struct api_call *c);
json_t *api_rights(struct api_call *c);
json_t *api_schedule(struct api_call *c);
json_t *api_survey(struct api_call *c);
json_t *api_topic(struct api_call *c);
json_t *api_topics(struct api_call *c);

/* api_mirrors.c */
json_t *api_mirrors(struct api_call *c);
json_t *api_mirror(struct api_call *c);

/* api_records.c */
void api_ask_produce(struct api_call *c);
void api_ask_trace(struct api_call *c);
json_t *api_trace(struct api_call *c);
void api_ask_delete_records(struct api_call *c);
json_t *api_produced(struct api_call *c);
json_t *api_records_deleted(struct api_call *c);

/* api_transactions.c */
void api_ask_transactions(struct api_call *c);
void api_ask_abort(struct api_call *c);
json_t *api_transactions(struct api_call *c);

/* api_backup.c */
void api_ask_restore_points(struct api_call *c);

/* api_settings.c */
json_t *api_configs(struct api_call *c);
json_t *api_quotas(struct api_call *c);
void api_ask_put_quota(struct api_call *c);
void api_ask_delete_quota(struct api_call *c);

/* api_access.c */
void api_alter_access(struct api_call *c, Cairn__Native__AccessItems *remove, Cairn__Native__AccessItems *put);
const Cairn__Native__DescribeAccessResponse *api_described(const struct api_call *c);
/* It borrows from @all. Answers are made on the HTTP thread, which must not read the tables of the hub. */
struct access api_access_of(const AccessItems *all);
/* These two return false if memory is short, as when their first argument is NULL. */
bool api_add_admin_roles(void *list, const AccessItems *all);
bool api_describe_acl(Cairn__Native__AclDocument *out, const Acl *acl);
/* Fail the request if a name would be stored, but never match whom its author means. */
void api_check_principal(struct api_call *c, const char *user, const char *role);
void api_ask_put_user(struct api_call *c);
void api_ask_delete_user(struct api_call *c);
void api_ask_add_acl(struct api_call *c);
void api_ask_add_acls(struct api_call *c);
void api_ask_delete_acl(struct api_call *c);
json_t *api_users(struct api_call *c);
json_t *api_acls(struct api_call *c);
json_t *api_access_removed(struct api_call *c);

/* api_roles.c */
void api_ask_add_to_role(struct api_call *c);
void api_ask_revoke_role(struct api_call *c);
void api_ask_topic_access(struct api_call *c);
json_t *api_roles(struct api_call *c);
json_t *api_topic_access(struct api_call *c);

/* api_sign_in.c */
void api_ask_open_session(struct api_call *c);
void api_ask_close_session(struct api_call *c);
void api_ask_provider(struct api_call *c);
void api_ask_begin_sign_in(struct api_call *c);
void api_ask_redeem_code(struct api_call *c);
json_t *api_session(struct api_call *c);
json_t *api_session_opened(struct api_call *c);
json_t *api_session_closed(struct api_call *c);

json_t *api_describe(struct api_call *c);

#endif
