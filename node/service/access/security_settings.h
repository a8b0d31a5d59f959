/* The settings that decide who can log in to this cluster, and whether ACLs apply. A standby compares them with those
 * of its primary. */
#ifndef CAIRN_SERVICE_SECURITY_SETTINGS_H
#define CAIRN_SERVICE_SECURITY_SETTINGS_H

#include <jansson.h>
#include <stdint.h>

#define SECURITY_ADMINISTRATORS "administrators" /* this member is an object with keys such as: user "alice" */

struct registry_schema;
struct service;
struct service_context;

/* An object with the keys of cluster and node configs, and their values as strings. It has no secrets, and leaves out
 * empty values. The caller releases it. NULL: out of memory. */
json_t *security_settings(const struct service *s);

/* What is in force on this node's client ports, whichever setting it comes from. Wire values. */
enum security_protection : uint32_t {
    PROTECTION_KNOWN = 1 << 0,
    PROTECTION_SOME_LOGINS = 1 << 1, /* a port requires a login */
    PROTECTION_ALL_LOGINS = 1 << 2,  /* all do */
    PROTECTION_SOME_ACLS = 1 << 3,
    PROTECTION_ALL_ACLS = 1 << 4,
    PROTECTION_SOME_TLS = 1 << 5,
    PROTECTION_ALL_TLS = 1 << 6,
    PROTECTION_KEEPS_TOPICS = 1 << 7, /* delete.topic.enable=false */
};
uint32_t security_protection(const struct service *s);

/* The URL by which the client of @ctx reaches this node's schema registry. The caller frees it. NULL: there is none. */
char *security_registry_url(const struct service *s, const struct service_context *ctx);
/* Tells schemas with the same id apart. It is too short to reveal their content. */
int32_t security_schema_checksum(const struct registry_schema *schema);

#endif
