/* Makes one answer from the answers of several nodes, for libcairn and for the HTTP API.
 *
 * All messages are unpacked ones, or made by message_new(). Items move from one to the other, so the caller still frees
 * each message. Functions that return bool return false if memory is short. Any thread. */
#ifndef CAIRN_NATIVE_MERGE_H
#define CAIRN_NATIVE_MERGE_H

#include <stdbool.h>

#include "proto/native/operate.pb-c.h"

void *message_new(const ProtobufCMessageDescriptor *kind); /* NULL: out of memory */
void message_free(void *message);                          /* NULL is allowed */
uint8_t *message_pack(const void *message, size_t *size);  /* free() it. NULL: out of memory */
void *message_copy(const void *message);                   /* for message_free(). NULL: out of memory */
/* The first error of an item of @message, such as a partition. Items have it in their field "error". 0: none has. */
int message_first_error(const ProtobufCMessage *message);
size_t field_item_size(const ProtobufCFieldDescriptor *f); /* of one value, in memory */

/* These work on @list, the name of a repeated field of messages. */
struct message_list {
    const ProtobufCMessageDescriptor *kind;
    void ***array;
    size_t *n;
};
struct message_list message_list(ProtobufCMessage *message, const char *list); /* points into @message */
void *message_add(void *message, const char *list); /* a new item at its end. NULL: out of memory */
bool message_move(void *to, void *from, const char *list);
/* @compare gets two items. With @unique, only one of equal items stays. */
void message_sort(void *message, const char *list, int (*compare)(const void *, const void *), bool unique);
/* Keep @limit items (0: all) after the first @skip. Returns how many there were. */
size_t message_page(void *message, const char *list, size_t skip, size_t limit);

/* Which coordinators are in a list that is made from the answers of all nodes. Begins with zeros. */
struct merge_coverage {
    uint64_t covered; /* see ListGroupsResponse */
    uint32_t silent;  /* nodes without an answer */
};

/* Count one node. @covered NULL: it has not answered. */
void merge_cover(struct merge_coverage *c, const uint64_t *covered);
/* Whether a coordinator is known to be in no answer, as during its election. */
bool merge_lacks_coordinator(const struct merge_coverage *c);
/* The list's nodes_silent: 0 if it is complete, even with nodes down, and at least 1 if a coordinator is missing. */
uint32_t merge_silent(const struct merge_coverage *c);
/* Add the groups of @node, and sort them. @part NULL: it has not answered. */
bool merge_groups(Cairn__Native__ListGroupsResponse *all, struct merge_coverage *coverage, uint32_t node,
                  Cairn__Native__ListGroupsResponse *part);
void merge_sort_lag(Cairn__Native__GroupLag *lag);

/* Begin with the answer to a survey with `whole`. Then add each other node of its list. @part NULL: the node has not
 * answered, for the reason @why. Partitions are sorted by name, and findings by severity. */
void merge_survey_begin(Cairn__Native__SurveyResponse *whole);
bool merge_survey(Cairn__Native__SurveyResponse *whole, Cairn__Native__SurveyNode *node,
                  Cairn__Native__SurveyResponse *part, const char *why);
/* The worst come first, and equal ones become one. The first @kept are in order already. */
void merge_order_findings(Cairn__Native__SurveyResponse *whole, size_t kept);

#endif
