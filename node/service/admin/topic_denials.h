/* ACLs belong to names, so records that get another topic name could escape a deny rule. Hub thread. */
#ifndef CAIRN_SERVICE_TOPIC_DENIALS_H
#define CAIRN_SERVICE_TOPIC_DENIALS_H

struct access;
struct service;

/* Whether a rule of @before denies somebody Read on the topic @old_name, and no rule of this cluster does so for
 * @new_name. @text (ERRMSG_SIZE) then has the command that adds one. */
bool topic_loses_denial(const struct service *s, const struct access *before, const char *old_name,
                        const char *new_name, char *text);

#endif
