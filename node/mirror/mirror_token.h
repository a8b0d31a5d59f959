/* The short-lived credentials with which a mirror logs in: an OAuth token, or AWS keys for Amazon MSK. They are fetched
 * in the background when they are first needed, and again well before they expire. All connections of a mirror on this
 * node share them.
 *
 * One thread, that of the loop. */
#ifndef CAIRN_MIRROR_TOKEN_H
#define CAIRN_MIRROR_TOKEN_H

#include "proto/native/mirror.pb-c.h"
#include "raft/env/env_download.h"
#include "raft/env/env_msk.h"

#define MIRROR_REGION_SIZE 64

struct mirror_token;

struct mirror_token_params {
    struct env *env;
    const struct env_downloader *downloader;
    const struct env_msk *msk;
    struct list *shared; /* the tokens that are in use; NULL: make one for the caller alone */
};

/* @secrets has `oauth` or `aws`, and is copied. Errors, with @errmsg: ERR_CONFIG, ERR_NOMEM. */
int mirror_token_open(const struct mirror_token_params *params, const Cairn__Native__MirrorSecrets *secrets,
                      struct mirror_token **out, char *errmsg) MUST_USE;
struct mirror_token *mirror_token_retain(struct mirror_token *t);
void mirror_token_release(struct mirror_token *t); /* NULL is allowed */
/* Overwrites what is secret in `oauth` and `aws`. */
void mirror_token_wipe(const Cairn__Native__MirrorSecrets *secrets);

/* list_remove(&link) cancels the wait. */
struct mirror_token_wait {
    struct list link;
    void (*done)(struct mirror_token_wait *wait);
};
/* False: mirror_token_sasl() has its result now. True: it has it when wait->done runs. @host is the broker's;
 * it tells the AWS region. */
bool mirror_token_must_wait(struct mirror_token *t, const char *host, struct mirror_token_wait *wait);
/* The first message of OAUTHBEARER, or without @bearer of AWS_MSK_IAM. Free it with oauth_secret_free().
 * Errors, with @errmsg: ERR_AUTHENTICATION the settings are refused; ERR_BUSY their provider fails; ERR_NOMEM. */
int mirror_token_sasl(const struct mirror_token *t, const char *host, bool bearer, char **out, char *errmsg) MUST_USE;

/* Call it while the token is in use, so that the next login need not wait. */
void mirror_token_renew_if_due(struct mirror_token *t);
/* The source has refused it, so it is renewed early. */
void mirror_token_refused(struct mirror_token *t);

/* The AWS region in a broker's name, which wins as in AWS's own library; else @fallback; else, if that is NULL, "". */
void mirror_aws_region(const char *host, const char *fallback, char out[MIRROR_REGION_SIZE]);

#endif
