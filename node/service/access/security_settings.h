/* The settings that decide who can log in to this cluster, and whether ACLs apply. A standby compares them with those
 * of its primary. */
#ifndef CAIRN_SERVICE_SECURITY_SETTINGS_H
#define CAIRN_SERVICE_SECURITY_SETTINGS_H

#include <jansson.h>

#define SECURITY_ADMINISTRATORS "administrators" /* this member is an object with keys such as: user "alice" */

struct service;

/* An object with the keys of cluster and node configs, and their values as strings. It has no secrets, and leaves out
 * empty values. The caller releases it. NULL: out of memory. */
json_t *security_settings(const struct service *s);

#endif
