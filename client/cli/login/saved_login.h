/* The logins that `cairn login` has saved: one file each in ~/.config/cairn/logins, which only its owner can read.
 *
 * A login is a JSON object. It says where its tokens may go (addresses, cluster_id, tls, tls_ca_file), where they come
 * from (issuer, client_id, scope, provider_ca_file, and the endpoints of the discovery document), and what they are
 * (access_token, refresh_token, and the wall clock times refresh_ms and expires_ms). */
#ifndef CAIRN_CLI_SAVED_LOGIN_H
#define CAIRN_CLI_SAVED_LOGIN_H

#include <jansson.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"

/* The addresses of a --bootstrap, as an array. */
json_t *saved_login_addresses(const char *bootstrap) MUST_USE;
/* The file for a login that is made with @bootstrap. False: HOME is not set. */
bool saved_login_path(const char *bootstrap, char path[PATH_MAX]);
/* The same if it exists, or else the file of a login whose cluster has all these addresses. False: there is none. */
bool saved_login_find(const char *bootstrap, char path[PATH_MAX]);
/* The file of any login for this cluster, whatever its addresses. False: there is none. */
bool saved_login_find_cluster(const char *cluster_id, char path[PATH_MAX]);
/* For each login, the first address that was given to `cairn login`, as an array. */
json_t *saved_login_list(void) MUST_USE;

/* Errors, with @errmsg: ERR_NOT_FOUND; ERR_IO; ERR_MALFORMED it is damaged, or others have access to it. */
int saved_login_read(const char *path, json_t **out, char *errmsg) MUST_USE;
/* A provider may accept each refresh token only once, so whoever uses, replaces or removes one holds this lock. Closing
 * *@fd releases it. Errors, with @errmsg: ERR_IO; ERR_BUSY another command still holds it after @wait_ms. */
int saved_login_lock(const char *path, uint32_t wait_ms, int *fd, char *errmsg) MUST_USE;
/* Replaces the file in one step. Errors, with @errmsg: ERR_IO. */
int saved_login_write(const char *path, const json_t *login, char *errmsg) MUST_USE;
int saved_login_remove(const char *path, char *errmsg) MUST_USE;

#endif
