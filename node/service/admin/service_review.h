/* What a request that has succeeded, or passed its trial, destroys and should warn of. Call these in its @done, and
 * free the result with message_free(). NULL: out of memory. Hub thread. */
#ifndef CAIRN_SERVICE_REVIEW_H
#define CAIRN_SERVICE_REVIEW_H

#include "node/service/admin/service_config.h"
#include "node/service/admin/service_topic.h"
#include "proto/api/change_review.h"

ChangeReview *service_review_new_topic(const struct service_topic *t);
ChangeReview *service_review_topic(const struct service_topic *t);    /* with validate_only */
ChangeReview *service_review_configs(const struct service_config *c); /* likewise */

/* Whether resetting @key would delete records of @t, once it has the @n @changes. */
bool service_reset_deletes(const struct metadata_topic *t, const struct metadata_setting *changes, uint32_t n,
                           const char *key);
/* Errors, with the request's text: ERR_REFUSED it would delete records of a topic with deletion.protection. */
int service_check_protected_topic(struct service_topic *t, const struct metadata_topic *before) MUST_USE;
int service_check_protected_heirs(struct service_config *c) MUST_USE;

#endif
