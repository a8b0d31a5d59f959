/* Reads AWS's credentials and config files and its environment variables as AWS's SDKs do, for the S3 driver and for
 * mirrors from Amazon MSK. A way to log in that Cairn lacks is an error.
 *
 * Beyond AWS's syntax, a name may be in any case, may lack "aws_" and may follow "export", a value may be quoted, and
 * lines before the first section belong to [default]. */
#ifndef CAIRN_BASE_AWS_CONFIG_H
#define CAIRN_BASE_AWS_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

/* Begin with zeros. It owns the strings that the functions return. */
struct aws_config {
    const char *profile; /* the section that counts; NULL: none */
    bool overrides;      /* its settings win over the environment's */
    bool keys_first;     /* a profile's own keys win over credential_source, and may assume its role_arn */
    uint32_t checksum;   /* of the files */
    struct aws_line {
        const char *section;
        const char *parent; /* of a nested setting; otherwise "" */
        const char *name;
        const char *value;
        size_t file;
    } *lines;
    size_t n_lines;
    char *texts[2];
    size_t sizes[2];
    size_t n_files;
};

/* What a profile logs in with. At most one of @key_id, @source and @token_file is set. NULL: not set. */
struct aws_identity {
    const char *key_id;
    const char *secret;
    const char *token;
    const char *source;     /* credential_source */
    const char *token_file; /* of a web identity for @role_arn */
    const char *role_arn;
    const char *session_name;
    const char *external_id;
};

/* Errors, with @errmsg, which names the file: those of text_read_file(). */
int aws_config_read(struct aws_config *c, const char *path, char *errmsg) MUST_USE;
/* The files that AWS_CONFIG_FILE and AWS_SHARED_CREDENTIALS_FILE name, or else those in ~/.aws. They may be missing. */
int aws_config_read_shared(struct aws_config *c, char *errmsg) MUST_USE;
void aws_config_close(struct aws_config *c);

bool aws_config_has_profile(const struct aws_config *c, const char *profile);
/* Selects [default] if it has one of the settings @names, which end with NULL, or else the only other profile. False:
 * there are several others. @names NULL: those that say how to log in to AWS. */
bool aws_config_select(struct aws_config *c, const char *const *names);
bool aws_config_has_identity(const struct aws_config *c);
/* Returns what is wrong or not supported, or NULL. */
const char *aws_config_identity(const struct aws_config *c, struct aws_identity *out);

/* These return NULL for what is not set, or empty. */
const char *aws_variable(const char *name);
const char *aws_config_get(const struct aws_config *c, const char *name);
const char *aws_config_setting(const struct aws_config *c, const char *variable); /* or its line in the profile */
const char *aws_config_region(const struct aws_config *c);
const char *aws_config_endpoint(const struct aws_config *c, const char *service); /* "S3" or "STS" */

#endif
