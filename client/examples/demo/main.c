#include <stdlib.h>
#include <string.h>

#include "client/examples/common/http.h"
#include "client/examples/common/journal.h"
#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/common/writer.h"
#include "client/examples/demo/demo.h"

/* A merchant checks the signature, ignores repeats, and fails now and then. */
static void post_webhook(struct request *request)
{
    char secret[DIGEST_SIZE];

    digest(setting("webhook-secret"), request->rest, secret);
    if (!signature_valid(secret, request)) {
        http_error(request, 401, "the signature is wrong or too old");
    } else if (random_bits() % 100 == 0) {
        http_error(request, 500, "internal error");
    } else {
        journal_add(json_pack("{ss}", "id", text_of(request->body, "id")));
        http_answer(request, 200, json_object());
    }
}

static void merchants_start(void)
{
    static const struct route routes[] = {{"POST", "/*", post_webhook}, {0}};

    journal_open("merchants.jsonl");
    http_serve(routes);
}

/* Returns null while the lag of a partition is not known. */
static json_t *lag_of(const char *group)
{
    int64_t end = 0, waiting = 0, behind_ms = 0;
    struct cairn_group_lag *lag = NULL;
    bool known = cairn_admin_group_lag(cluster(), group, 2000, &lag, NULL) == 0 && lag->count > 0;

    for (size_t i = 0; known && i < lag->count; i++) {
        const struct cairn_partition_lag *p = &lag->partitions[i];

        known = p->lag >= 0;
        end += p->end_offset;
        waiting += p->lag;
        behind_ms = p->lag_ms > behind_ms ? p->lag_ms : behind_ms;
    }
    cairn_group_lag_free(lag);
    return known ? json_pack("{sI sI sI}", "end", end, "waiting", waiting, "behind_ms", behind_ms) : json_null();
}

static void print_lags(void *arg)
{
    json_auto_t *line = json_pack("{sI s{}}", "time_ms", wall_ms(), "groups");
    char *groups = must(strdup(setting("groups")));

    loop_after(500, print_lags, NULL);
    for (char *rest = groups, *group; (group = strsep(&rest, ",")) != NULL;) {
        json_object_set_new(json_object_get(line, "groups"), group, lag_of(group));
    }
    free(groups);
    write_line(stdout, line);
}

static void lag_start(void)
{
    print_lags(NULL);
}

int main(int argc, char **argv)
{
    static const struct command commands[] = {
        {"send", send_start, "send the HTTP requests of NAME.plan"},
        {"merchants", merchants_start, "receive signed webhooks, and list them in merchants.jsonl"},
        {"lag", lag_start, "print how far groups are behind, twice a second"},
        {0},
    };
    static struct setting settings[] = {
        {"name", NULL, "send: the files are NAME.plan, NAME.sent and NAME.answers"},
        {"url", NULL, "send: of the server"},
        {"repeat", "1", "send: 1 repeats a request whose outcome is not known, 0 gives up"},
        {"listen", NULL, "merchants: HOST:PORT"},
        {"webhook-secret", NULL, "merchants: their secrets are made from it"},
        {"bootstrap", "127.0.0.1:7400", "lag: nodes of the cluster"},
        {"groups", NULL, "lag: names with commas between them"},
        {0},
    };

    return program_run(argv, commands, settings);
}
