/* Reads the credentials file, which has the format of AWS's. S3 and Azure each take their own settings from it. */
#ifndef CAIRN_ENV_S3_PROFILE_H
#define CAIRN_ENV_S3_PROFILE_H

#include "raft/env/s3/s3_http.h"

#define S3_SETTINGS_MAX 12

struct s3_settings {
    /* As environment variables. In the file, a name may be in any case, and may lack "AWS_". */
    const char *names[S3_SETTINGS_MAX];
    size_t n_sources; /* the first so many each select a kind of credentials */
};

struct s3_profile {
    const char *values[S3_SETTINGS_MAX]; /* NULL: not set */
    uint32_t checksum;                   /* of the file */
    char *text;
    size_t size;
};

/* An empty @file has no settings. False: c->call has the reason. In both cases, free @p. */
bool s3_profile_read(struct s3_connection *c, const char *file, const struct s3_settings *settings,
                     struct s3_profile *p);
void s3_profile_free(struct s3_profile *p);
/* How many kinds of credentials @p selects. */
size_t s3_profile_sources(const struct s3_profile *p, const struct s3_settings *settings);

/* An environment variable. NULL: it is not set, or empty. */
const char *s3_variable(const char *name);

#endif
