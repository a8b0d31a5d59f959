/* Reads the options of aws-msk-iam-auth, AWS's library for IAM access control in Amazon MSK. Like a key store, a named
 * profile is read on this machine. Without keys, the nodes use their own credentials. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/mirror/connection_reader.h"
#include "proto/auth/oauth_client.h"
#include "proto/base/text.h"
#include "proto/native/merge.h"

#define FILE_MAX_BYTES (1u << 20)

typedef Cairn__Native__MirrorAws Identity;

/* The settings of a profile that a mirror can use; NULL: not set. */
enum setting { KEY_ID, SECRET, TOKEN, ROLE, SESSION, EXTERNAL_ID, REGION, SOURCE_PROFILE, CREDENTIAL_SOURCE, SETTINGS };
struct profile {
    char *values[SETTINGS];
    bool found;
};

static void profile_close(struct profile *p)
{
    for (int i = 0; i < SETTINGS; i++) {
        oauth_secret_free(p->values[i]);
    }
}

static void read_setting(char *line, struct profile *p)
{
    static const char *const names[SETTINGS] = {"aws_access_key_id",
                                                "aws_secret_access_key",
                                                "aws_session_token",
                                                "role_arn",
                                                "role_session_name",
                                                "external_id",
                                                "region",
                                                "source_profile",
                                                "credential_source"};
    char *value = line;
    const char *name = text_trim(strsep(&value, "="));

    for (int i = 0; value != NULL && i < SETTINGS; i++) {
        if (strcasecmp(name, names[i]) == 0) {
            value = text_trim(value);
            oauth_secret_free(p->values[i]);
            p->values[i] = value[0] != '\0' ? strndup(value, strcspn(value, " \t")) : NULL; /* then a comment */
        }
    }
}

/* Adds the section [@name] or [profile @name] of the file that @variable names, or else of ~/.aws/@file. */
static bool read_profile_file(struct reader *r, const char *variable, const char *file, const char *name,
                              struct profile *p)
{
    const char *named = getenv(variable);
    const char *home = getenv("HOME");
    char errmsg[ERRMSG_SIZE];
    char path[PATH_MAX];
    bool inside = false;
    char *text;

    (void)snprintf(path, sizeof path, "%s/.aws/%s", home != NULL ? home : "", file);
    named = named != NULL && named[0] != '\0' ? named : path;
    int rv = text_read_file(named, FILE_MAX_BYTES, &text, errmsg);
    if (rv != 0) {
        return rv == ERR_NOT_FOUND || reader_refuse(r, "awsProfileName: %s: %s", named, errmsg);
    }
    size_t size = strlen(text);
    for (char *rest = text; rest != NULL;) {
        char *line = text_trim(strsep(&rest, "\n"));

        if (line[0] == '[') {
            line[strcspn(line, "]")] = '\0';
            line = text_trim(line + 1);
            inside = strcmp(strncmp(line, "profile ", 8) == 0 ? text_trim(line + 8) : line, name) == 0;
            p->found |= inside;
        } else if (inside) {
            read_setting(line, p);
        }
    }
    explicit_bzero(text, size);
    free(text);
    return true;
}

static bool read_profile(struct reader *r, const char *name, struct profile *p)
{
    return read_profile_file(r, "AWS_CONFIG_FILE", "config", name, p) &&
           read_profile_file(r, "AWS_SHARED_CREDENTIALS_FILE", "credentials", name, p) &&
           (p->found || reader_refuse(r,
                                      "the AWS profile \"%.64s\" is not in ~/.aws/credentials or ~/.aws/config on this "
                                      "machine; without awsProfileName, the nodes use their own credentials",
                                      name));
}

/* The profile has keys, or a role with a profile that has keys, or a role for the nodes' own credentials. */
static bool use_profile(struct reader *r, const char *name, Identity *identity)
{
    struct profile p = {0};
    struct profile source = {0};
    bool ok = read_profile(r, name, &p);
    bool has_source = p.values[ROLE] != NULL && p.values[SOURCE_PROFILE] != NULL;
    bool uses_node = p.values[ROLE] != NULL && p.values[CREDENTIAL_SOURCE] != NULL;
    char *const *keys = has_source ? source.values : p.values;

    ok = ok && (!has_source || read_profile(r, p.values[SOURCE_PROFILE], &source));
    bool chains = has_source && source.values[ROLE] != NULL && strcmp(p.values[SOURCE_PROFILE], name) != 0;
    if (ok && (chains || (!uses_node && (keys[KEY_ID] == NULL || keys[SECRET] == NULL)))) {
        ok = reader_refuse(r,
                           "the AWS profile \"%.64s\" needs keys, or a role_arn with a credential_source or with a "
                           "source_profile that has keys; SSO, credential_process and chains of roles are not "
                           "supported. Without awsProfileName, the nodes use their own credentials",
                           name);
    }
    ok = ok && reader_copy(r, &identity->access_key_id, keys[KEY_ID]) &&
         reader_copy(r, &identity->secret_access_key, keys[SECRET]) &&
         reader_copy(r, &identity->session_token, keys[TOKEN]) && reader_copy(r, &identity->role_arn, p.values[ROLE]) &&
         reader_copy(r, &identity->session_name, p.values[SESSION]) &&
         reader_copy(r, &identity->external_id, p.values[EXTERNAL_ID]) &&
         reader_copy(r, &identity->region, identity->region[0] == '\0' ? p.values[REGION] : NULL);
    profile_close(&p);
    profile_close(&source);
    return ok;
}

static bool use_role(struct reader *jaas, Identity *identity)
{
    bool ok = reader_copy(jaas, &identity->role_arn, reader_take(jaas, "awsRoleArn")) &&
              reader_copy(jaas, &identity->session_name, reader_take(jaas, "awsRoleSessionName")) &&
              reader_copy(jaas, &identity->external_id, reader_take(jaas, "awsRoleExternalId")) &&
              reader_copy(jaas, &identity->access_key_id, reader_take(jaas, "awsRoleAccessKeyId")) &&
              reader_copy(jaas, &identity->secret_access_key, reader_take(jaas, "awsRoleSecretAccessKey")) &&
              reader_copy(jaas, &identity->session_token, reader_take(jaas, "awsRoleSessionToken"));

    return ok && ((identity->access_key_id[0] == '\0') == (identity->secret_access_key[0] == '\0') ||
                  reader_refuse(jaas, "awsRoleAccessKeyId and awsRoleSecretAccessKey work only together"));
}

static bool is_region(const char *text)
{
    return strlen(text) < 32 && text[strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-")] == '\0';
}

static const char *given_region(struct reader *r)
{
    const char *const regions[] = {reader_take(r, "aws.region"), getenv("AWS_REGION"), getenv("AWS_DEFAULT_REGION")};

    for (size_t i = 0; i < sizeof regions / sizeof regions[0]; i++) {
        if (regions[i] != NULL && regions[i][0] != '\0') {
            return regions[i];
        }
    }
    return NULL;
}

bool login_read_aws(struct reader *r, struct reader *jaas)
{
    Identity *identity = r->out->secrets->aws = message_new(&cairn__native__mirror_aws__descriptor);
    const char *profile = reader_take(jaas, "awsProfileName");

    if (identity == NULL) {
        return reader_refuse(r, "out of memory");
    }
    bool ok = reader_copy(r, &identity->region, given_region(r));
    /* As in AWS's library, a profile wins over a role. */
    if (ok && profile != NULL) {
        ok = use_profile(r, profile, identity);
    } else if (ok && reader_take(jaas, "awsRoleArn") != NULL) {
        ok = use_role(jaas, identity);
    }
    if (!ok) {
        return false;
    }
    const char *sts_region = identity->role_arn[0] != '\0' ? reader_take(jaas, "awsStsRegion") : NULL;
    if (sts_region != NULL && strcmp(sts_region, "aws-global") != 0 &&
        !reader_copy(r, &identity->sts_region, sts_region)) {
        return false;
    }
    if (!is_region(identity->region) || !is_region(identity->sts_region)) {
        return reader_refuse(r, "aws.region, AWS_REGION and awsStsRegion must be names such as eu-central-1");
    }
    if (identity->session_token[0] != '\0') {
        (void)fprintf(stderr, "cairn: warning: the AWS keys are temporary, and the mirror will wait once they expire; "
                              "use a role with the nodes' own credentials instead\n");
    }
    return reader_copy(r, &r->out->source->sasl_user, identity->role_arn[0] != '\0' ? identity->role_arn : profile);
}
