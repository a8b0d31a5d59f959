/* cairn bucket keys */
#include <inttypes.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/src/admin/admin_backup.h"
#include "proto/native/merge.h"

#define NODES_TEXT_SIZE 64

typedef Cairn__Native__BackupResponse Status;
typedef Cairn__Native__BucketKey Key;

static const char *state_of(const Status *s, const Key *key)
{
    if (key->is_current) {
        return "current";
    }
    if (key->segments > 0) {
        return "needed";
    }
    if (s->newest == NULL || key->needed_by_point > s->newest->number) {
        return "unknown";
    }
    if (key->needed_by_point == 0) {
        return "unused";
    }
    return key->needed_by_point == s->newest->number ? "needed" : "expiring";
}

static bool is_in_use(const Status *s, const Key *key)
{
    return strcmp(state_of(s, key), "unused") != 0 && strcmp(state_of(s, key), "unknown") != 0;
}

static const char *list_nodes(const Key *key, char out[NODES_TEXT_SIZE])
{
    (void)snprintf(out, NODES_TEXT_SIZE, "%s", key->n_missing_on == 0 ? "-" : "");
    for (size_t i = 0; i < key->n_missing_on; i++) {
        size_t at = strlen(out);
        if (at + sizeof ",4294967295,..." > NODES_TEXT_SIZE) {
            memcpy(out + at, ",...", sizeof ",...");
            break;
        }
        (void)snprintf(out + at, NODES_TEXT_SIZE - at, "%s%" PRIu32, i > 0 ? "," : "", key->missing_on[i]);
    }
    return out;
}

static void print_keys(const struct cli *cli, const Status *s)
{
    static const char *const titles[] = {"KEY",      "FINGERPRINT",   "STATE",      "PARTITIONS",
                                         "SEGMENTS", "SEGMENT-BYTES", "MISSING-ON", NULL};
    struct table *t = table_new(titles, "lltrrrt");

    for (size_t i = 0; i < s->n_keys; i++) {
        const Key *key = s->keys[i];
        char cells[3][HUMAN_SIZE];
        char nodes[NODES_TEXT_SIZE];
        (void)snprintf(cells[0], HUMAN_SIZE, "%" PRIu32, key->partitions);
        (void)snprintf(cells[1], HUMAN_SIZE, "%" PRIu64, key->segments);
        table_add(t, key->name[0] != '\0' ? key->name : "(plaintext)", key->name[0] != '\0' ? key->fingerprint : "-",
                  state_of(s, key), cells[0], cells[1], human_bytes((double)key->segment_bytes, cells[2]),
                  list_nodes(key, nodes));
    }
    table_print(t, cli);
    table_free(t);
    if (s->newest != NULL) {
        printf("\nAs of restore point %" PRIu64 ".\n", s->newest->number);
    } else {
        printf("\nNo restore point is known, so it is not known which keys the bucket needs.\n");
    }
}

static json_t *keys_json(const Status *s)
{
    json_t *keys = json_array();

    for (size_t i = 0; i < s->n_keys; i++) {
        json_t *key = message_json(&s->keys[i]->base);
        json_object_set_new(key, "state", json_string(state_of(s, s->keys[i])));
        json_array_append_new(keys, key);
    }
    return json_pack("{s:o, s:o}", "point",
                     s->newest != NULL ? json_integer((json_int_t)s->newest->number) : json_null(), "keys", keys);
}

static int run_keys(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cairn_error error;
    Status *s;
    int rv = cli_begin(cli, command, argc, argv, NULL, NULL, NULL);

    output_wrap(cli);
    if (rv >= 0) {
        return rv;
    }
    if (admin_backup(cli->client, CAIRN__NATIVE__BACKUP_ACTION__BACKUP_KEYS, cli_left_ms(cli), &s, &error) != 0) {
        return cli_fail(&error);
    }
    if (cli->json) {
        json_print(keys_json(s));
    } else {
        print_keys(cli, s);
    }
    (void)fflush(stdout);
    rv = EXIT_OK;
    for (size_t i = 0; i < s->n_keys; i++) {
        if (s->keys[i]->n_missing_on > 0 && is_in_use(s, s->keys[i])) {
            (void)fprintf(stderr, "cairn: %s\n", escaped(s->keys[i]->problem));
            rv = EXIT_FAILED;
        }
    }
    message_free(s);
    return rv;
}

const struct command command_bucket_keys = {
    .name = "bucket keys",
    .summary = "Show what each encryption key, and plaintext, still covers in the bucket",
    .examples = "  cairn bucket keys\n",
    .notes = "A key is \"current\" if new objects are encrypted with it, \"needed\" if the newest restore point or a "
             "tiered topic uses it, and \"expiring\" if only older points do. Remove a key from the keyring only when "
             "it is \"unused\". Its state can be \"unknown\" while a node is down or a restore is running. PARTITIONS "
             "counts those, including internal ones, whose backup may have the key. Nodes that are down are not "
             "asked. The exit code is 1 if a node lacks a key that is in use.",
    .run = run_keys,
};
