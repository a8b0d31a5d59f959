/* For the cairn command only: the messages of the native protocol behind the library's results. */
#ifndef CAIRN_CLIENT_SRC_ADMIN_ANSWER_H
#define CAIRN_CLIENT_SRC_ADMIN_ANSWER_H

#include <cairn/admin.h>
#include <cairn/client.h>
#include <cairn/group_admin.h>

#include "proto/native/console.pb-c.h"
#include "proto/native/restore.pb-c.h"

/* The response that @result was made of, and belongs to. For lists of topics, groups and nodes, descriptions of topics
 * and groups, lags, surveys, drains and the status. */
void *admin_answer_of(const void *result);

/* cairn_admin_node_status() of all other live nodes of @cluster at once. @statuses has a NULL for each node, which stays
 * unless the node answers. */
void admin_other_statuses(struct cairn_client *client, const struct cairn_cluster_status *cluster, uint32_t timeout_ms,
                          struct cairn_cluster_status **statuses);
/* The partitions of @count topics, without a question to their leaders. Free *@answer with message_free(). Errors: those
 * of the call. */
int admin_metadata(struct cairn_client *client, const char *const *topics, size_t count, uint32_t timeout_ms,
                   Cairn__Native__MetadataResponse **answer, struct cairn_error *error);

/* One step of a search. Free *@answer with message_free(); it has its progress. Errors: those of the call. */
int admin_search(struct cairn_client *client, const Cairn__Native__SearchRequest *request, uint32_t timeout_ms,
                 Cairn__Native__SearchResponse **answer, struct cairn_error *error);

/* A request about the restore of a backup, within its own timeout. Free *@answer with message_free(); its job, if it has
 * one, is complete. Errors: those of the call. */
int admin_restore(struct cairn_client *client, const Cairn__Native__RestoreRequest *request,
                  Cairn__Native__RestoreResponse **answer, struct cairn_error *error);

/* cairn_admin_create_topic(). Free *@answer, a CreateTopicResponse, with message_free(). */
int admin_create_topic(struct cairn_client *client, const struct cairn_topic_spec *spec, uint32_t timeout_ms,
                       ProtobufCMessage **answer, struct cairn_error *error);
/* cairn_admin_delete_topic(). With @purge the topic does not stay restorable. */
int admin_delete_topic(struct cairn_client *client, const char *name, bool purge, uint32_t timeout_ms,
                       struct cairn_error *error);
/* cairn_admin_commit_group(). With @share it sets the start offsets of an existing share group. */
int admin_reset_offsets(struct cairn_client *client, const char *group, bool share,
                        const struct cairn_topic_partition *offsets, size_t count, uint32_t timeout_ms,
                        struct cairn_error *error);
/* Deletes @count committed offsets of @group, and sets @codes to the result for each, such as CAIRN_ERR_SUBSCRIBED.
 * Errors: those of the call, and of cairn_admin_describe_topic(). */
int admin_delete_offsets(struct cairn_client *client, const char *group, const struct cairn_topic_partition *offsets,
                         size_t count, bool share, int *codes, uint32_t timeout_ms, struct cairn_error *error);
/* List, undelete or purge deleted topics. Free *@answer with message_free(). Errors: those of the call. */
int admin_deleted_topics(struct cairn_client *client, const Cairn__Native__DeletedTopicsRequest *request,
                         Cairn__Native__DeletedTopicsResponse **answer, struct cairn_error *error);

#endif
