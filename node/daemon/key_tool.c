#include "node/daemon/key_tool.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <openssl/rand.h>

#include "proto/base/base64.h"
#include "proto/base/text.h"
#include "proto/bucket/key_text.h"
#include "raft/env/env_uv.h"

enum { DONE = 0, FAILED = 1, USAGE = 2 };

static const char help[] = "Usage: cairnd key new NAME\n"
                           "\n"
                           "Prints a line with a new random key for bucket.keys.file. Run it once, and give the same\n"
                           "line to all nodes. Keep a copy elsewhere: without the key, its backups are lost.\n";

static int complain(int status, const char *text)
{
    (void)fprintf(stderr, "cairnd key: %s\n", text);
    return status;
}

int key_tool_main(int argc, char **argv)
{
    char encoded[BASE64_SIZE(BUCKET_KEY_BYTES)];
    uint8_t secret[BUCKET_KEY_BYTES];
    struct stat output;

    if (strcmp(argv[argc - 1], "--help") == 0 || strcmp(argv[argc - 1], "-h") == 0) {
        return fputs(help, stdout) < 0 ? FAILED : DONE;
    }
    if (argc != 3 || strcmp(argv[1], "new") != 0 || argv[2][0] == '-') {
        return complain(USAGE, "expected \"new NAME\"; see cairnd key --help");
    }
    if (!key_name_is_valid(argv[2])) {
        return complain(USAGE, KEY_NAME_RULE);
    }
    if (RAND_priv_bytes(secret, sizeof secret) != 1) {
        return complain(FAILED, "the system gives no random bytes");
    }
    if (printf("%s %s\n", argv[2], base64_encode(BASE64_PADDED, secret, sizeof secret, encoded)) < 0 ||
        fflush(stdout) != 0) {
        return complain(FAILED, "standard output cannot be written");
    }
    if (fstat(STDOUT_FILENO, &output) == 0 && S_ISREG(output.st_mode) && (output.st_mode & S_IROTH) != 0) {
        return complain(DONE, "warning: all users can read this file; restrict it with chmod");
    }
    return DONE;
}

/* Messages never quote the URL, which may contain a password. */
int key_tool_check_params(const struct keyring_params *params, char *errmsg)
{
    bool has_vault = params->vault_url[0] != '\0';
    const char *problem = NULL;

    if (key_text_has_key(params->file) && strchr(params->file, '=') != NULL) {
        problem = "bucket.keys.file and --keys-file are the path of a file, and this is the key itself";
    } else if (has_vault &&
               (!env_download_url_valid(params->vault_url) || strstr(params->vault_url, "/decrypt/") == NULL)) {
        problem = "bucket.keys.vault.url must have the form https://HOST:PORT/v1/MOUNT/decrypt/KEY";
    } else if (has_vault && (params->file[0] == '\0' || params->vault_token_file[0] == '\0')) {
        problem = "bucket.keys.vault.url needs bucket.keys.file and bucket.keys.vault.token.file";
    } else if (!has_vault && params->vault_token_file[0] != '\0') {
        problem = "bucket.keys.vault.token.file needs bucket.keys.vault.url";
    } else if (params->vault_ca_file[0] != '\0' && strncmp(params->vault_url, "https://", strlen("https://")) != 0) {
        problem = "bucket.keys.vault.ca.file needs an https:// URL in bucket.keys.vault.url";
    } else {
        return 0;
    }
    (void)snprintf(errmsg, ERRMSG_SIZE, "%s", problem);
    return ERR_CONFIG;
}

int key_tool_check_file(const char *path, char *errmsg)
{
    struct keyring_line *lines = NULL;
    char why[ERRMSG_SIZE];
    char *text = NULL;
    size_t n = 0;

    if (path[0] == '\0') {
        return 0;
    }
    bool is_valid =
        text_read_file(path, KEYRING_FILE_MAX_BYTES, &text, why) == 0 && keyring_parse(text, &lines, &n, why) == 0;
    keyring_lines_free(lines, n);
    free(text);
    if (!is_valid) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "bucket.keys.file = %.120s: %.110s", path, why);
    }
    return is_valid ? 0 : ERR_CONFIG;
}

static void stop_loop(struct keyring_file *k)
{
    env_loop_stop(k->env);
}

int key_tool_load(struct keyring_file *k, struct env *env, const struct keyring_params *params, char *errmsg)
{
    if (key_tool_check_params(params, errmsg) != 0) {
        return ERR_CONFIG;
    }
    k->idle = stop_loop;
    keyring_file_open(k, env, params);
    if (keyring_file_is_unwrapping(k)) {
        env_uv_run(env);
    }
    memcpy(errmsg, k->error, ERRMSG_SIZE);
    return k->error[0] == '\0' ? 0 : ERR_CONFIG;
}
