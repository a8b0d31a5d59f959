#include "raft/env/s3/s3_profile.h"

#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "proto/base/crc32c.h"
#include "proto/base/text.h"

#define FILE_MAX_BYTES (256u << 10)

size_t s3_profile_sources(const struct s3_profile *p, const struct s3_settings *settings)
{
    size_t n = 0;

    for (size_t i = 0; i < settings->n_sources; i++) {
        n += p->values[i] != NULL;
    }
    return n;
}

static const char *without_aws(const char *name)
{
    return strncasecmp(name, "aws_", 4) == 0 ? name + 4 : name;
}

static void read_line(char *line, const struct s3_settings *settings, struct s3_profile *p)
{
    char *equals = strchr(line, '=');

    if (equals == NULL) {
        return;
    }
    *equals = '\0';
    char *name = text_trim(strncmp(line, "export ", 7) == 0 ? line + 7 : line);
    char *comment = strstr(equals + 1, " #");
    if (comment != NULL) {
        *comment = '\0';
    }
    char *value = text_unquote(equals + 1);
    for (size_t i = 0; i < S3_SETTINGS_MAX && settings->names[i] != NULL; i++) {
        if (strcasecmp(without_aws(name), without_aws(settings->names[i])) == 0 && value[0] != '\0') {
            p->values[i] = value;
        }
    }
}

/* Takes the profile "default", or else the only one. False: there are several, and none is the default. */
static bool read_profiles(char *text, const struct s3_settings *settings, struct s3_profile *chosen)
{
    struct s3_profile other = {0};
    struct s3_profile *p = chosen;
    unsigned others = 0;

    for (char *line; (line = strsep(&text, "\n")) != NULL;) {
        line = text_trim(line);
        if (line[0] == '[') {
            p = strncmp(line, "[default]", 9) == 0 ? chosen : &other;
            others += p == &other;
        } else if (line[0] != '#' && line[0] != ';') {
            read_line(line, settings, p);
        }
    }
    if (s3_profile_sources(chosen, settings) > 0 || others == 0) {
        return true;
    }
    for (size_t i = 0; i < S3_SETTINGS_MAX && s3_profile_sources(&other, settings) > 0; i++) {
        chosen->values[i] = other.values[i];
    }
    return others == 1;
}

bool s3_profile_read(struct s3_connection *c, const char *file, const struct s3_settings *settings,
                     struct s3_profile *p)
{
    char errmsg[ERRMSG_SIZE];
    char *text;

    *p = (struct s3_profile){0};
    if (file[0] == '\0') {
        return true;
    }
    if (text_read_file(file, FILE_MAX_BYTES, &text, errmsg) != 0) {
        env_bucket_call_fail(c->call, ERR_FORBIDDEN, false, "credentials file %s: %s", file, errmsg);
        return false;
    }
    p->text = text;
    p->size = strlen(text);
    p->checksum = crc32c(0, text, p->size);
    if (!read_profiles(text, settings, p)) {
        env_bucket_call_fail(c->call, ERR_FORBIDDEN, false,
                             "credentials file %s: it has several profiles, but no [default]", file);
        return false;
    }
    return true;
}

void s3_profile_free(struct s3_profile *p)
{
    if (p->text != NULL) {
        OPENSSL_cleanse(p->text, p->size);
    }
    free(p->text);
}

const char *s3_variable(const char *name)
{
    const char *value = getenv(name);

    return value != NULL && value[0] != '\0' ? value : NULL;
}
