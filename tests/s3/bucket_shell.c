/* bucket_shell URL ENDPOINT REGION CREDENTIALS_FILE [CLASS SSE KMS_KEY]: makes one request of raft/bucket for each
 * line of its input, and prints a line with the status and the result. An object of N bytes has the bytes i % 251.
 *
 *     put NAME SIZE | get NAME OFFSET SIZE | list PREFIX AFTER FOLDERS | delete NAME | copy FROM TO | clock SKEW_MS
 *
 * "domain REGION" prints the domain of AWS in that region, and "region URL" the region of an STS endpoint.
 * "-" stands for an empty word. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft/bucket/bucket.h"
#include "raft/env/azure/azure.h"
#include "raft/env/env_uv.h"
#include "raft/env/s3/s3.h"
#include "raft/env/s3/s3_credentials.h"

static struct env *env;
static const struct bucket *bucket;
static int64_t skew_ms;

static int64_t clock_ms(void *data)
{
    return env_wall_ms(env) + skew_ms;
}

static void done(struct bucket_request *req, int status)
{
    printf("%s %s", status == 0 ? "OK" : err_name(status), status == 0 ? "" : req->errmsg);
    if (req->result != NULL) {
        size_t i = 0;
        while (i < req->size && req->result->data[i] == (req->offset + i) % 251) {
            i++;
        }
        printf(i == req->size ? "equal" : "different");
        buf_release(req->result);
    }
    for (size_t i = 0; i < req->n_objects; i++) {
        printf("%s:%" PRIu64 ":%" PRId64 " ", req->objects[i].name, req->objects[i].size, req->objects[i].modified_ms);
    }
    printf("%s%s\n", req->more ? "more" : "", req->op == BUCKET_PUT ? bucket_stats(bucket)->warning : "");
    env_loop_stop(env);
}

static void put(struct bucket *b, struct bucket_request *req, const char *name, size_t size)
{
    struct buf *body = buf_new(NULL, size + 1);

    if (body == NULL) {
        abort();
    }
    for (size_t i = 0; i < size; i++) {
        body->data[i] = (uint8_t)(i % 251);
    }
    bucket_put(b, req, name, body, body->data, size, done);
    buf_release(body);
}

static void run_line(struct bucket *b, char *line)
{
    struct bucket_request req = {0};
    const char *w[4];

    for (int i = 0; i < 4; i++) {
        w[i] = strsep(&line, " \n");
        w[i] = w[i] == NULL || strcmp(w[i], "-") == 0 ? "" : w[i];
    }
    if (strcmp(w[0], "put") == 0) {
        put(b, &req, w[1], strtoul(w[2], NULL, 10));
    } else if (strcmp(w[0], "get") == 0) {
        bucket_get(b, &req, w[1], strtoull(w[2], NULL, 10), strtoul(w[3], NULL, 10), done);
    } else if (strcmp(w[0], "list") == 0) {
        bucket_list(b, &req, w[1], w[2], w[3][0] == '1', done);
    } else if (strcmp(w[0], "delete") == 0) {
        bucket_delete(b, &req, w[1], done);
    } else if (strcmp(w[0], "copy") == 0) {
        bucket_copy(b, &req, w[1], w[2], done);
    } else if (strcmp(w[0], "region") == 0) {
        printf("OK %s\n", s3_sts_region(w[1], "none", (char[BUCKET_URL_MAX]){0}));
        return;
    } else if (strcmp(w[0], "domain") == 0) {
        printf("OK %s\n", s3_aws_domain(w[1]));
        return;
    } else {
        skew_ms = strtoll(w[1], NULL, 10);
        printf("OK \n");
        return;
    }
    env_uv_run(env);
}

static void ignore(struct logger *logger, enum log_level level, const char *line, size_t length)
{
}

int main(int argc, char **argv)
{
    struct logger logger = {LOG_ERROR, ignore, NULL};
    char errmsg[ERRMSG_SIZE];
    char line[1024];
    struct bucket *b = NULL;

    env_s3_init();
    if ((argc != 5 && argc != 8) || env_uv_new(&(struct env_uv_params){.logger = &logger}, &env) != 0) {
        return 2;
    }
    env_add_s3(env, argv[4]);
    env_add_azure(env);
    struct bucket_params params = {
        .url = argv[1], .endpoint = argv[2], .region = argv[3], .attempts = 2, .clock_ms = clock_ms};
    if (argc == 8) {
        params.uploads = (struct bucket_uploads){argv[5], argv[6], argv[7]};
    }
    if (bucket_open(env, &params, &b, errmsg) != 0) {
        printf("INVALID %s\n", errmsg);
    }
    bucket = b;
    while (b != NULL && fgets(line, sizeof line, stdin) != NULL) {
        run_line(b, line);
        (void)fflush(stdout);
    }
    bucket_close(b);
    env_uv_free(env);
    return 0;
}
