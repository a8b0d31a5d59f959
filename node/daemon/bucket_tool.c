#include "node/daemon/bucket_tool.h"

#include <getopt.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/daemon/bucket_delete.h"
#include "node/daemon/bucket_segments.h"
#include "node/daemon/key_tool.h"
#include "proto/bucket/key_text.h"
#include "raft/bucket/read/backup_verify.h"
#include "raft/env/azure/azure.h"
#include "raft/env/env_uv.h"
#include "raft/env/s3/s3.h"

enum { INTACT = 0, DAMAGED = 1, NOT_CHECKED = 2 };

static const char help[] =
    "Usage: cairnd bucket verify URL [OPTION]...    check that every unexpired restore point can be restored\n"
    "       cairnd bucket ls URL [OPTION]...        list the unexpired restore points, newest first\n"
    "       cairnd bucket delete URL --cluster ID   delete all objects of a cluster that no longer exists\n"
    "\n"
    "URL is s3://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///PATH.\n"
    "No command needs a cluster, and only delete --no-dry-run changes the bucket.\n"
    "\n"
    "  --quick                  verify: check that all objects exist, without reading their records\n"
    "  --point N                verify: check only this restore point\n"
    "  --cluster ID             whose backup, if the bucket has those of several clusters\n"
    "  --no-dry-run             delete: without it, the command only shows what it would delete\n"
    "  --force                  delete: even if another cluster at this URL may need the folder\n"
    "  --idle-hours N           delete: refuse if an object was written within so many hours (24)\n"
    "  --endpoint URL           of an S3-compatible server\n"
    "  --region NAME            of the S3 bucket (us-east-1)\n"
    "  --credentials-file FILE  otherwise the AWS_ or AZURE_ environment variables are used\n"
    "  --keys-file FILE         authenticate and decrypt with this keyring; without it, only checksums are compared\n"
    "  --vault-url URL          for wrapped keys, as bucket.keys.vault.url\n"
    "  --vault-token-file FILE  as bucket.keys.vault.token.file\n"
    "  --vault-ca-file FILE     as bucket.keys.vault.ca.file\n"
    "  --allow-plaintext        with --keys-file: accept a backup whose newest point is not encrypted\n"
    "  --json                   print JSON\n"
    "\n"
    "Exit status: 0 intact, except for accepted losses; 1 an object is missing or corrupt;\n"
    "2 the backup could not be read. Of delete: 0 done; 1 refused, because the objects may be in use; 2 failed.\n";

struct tool {
    struct backup_verify verify;
    struct env *env;
    struct bucket_params params;
    const char *credentials_file;
    struct keyring_params keyring_params;
    struct keyring_file keys;
    struct bucket_segments segments;
    int segments_error;
    bool allows_plaintext;
    bool as_json;
    json_t *points;
    json_t *first_packs; /* for each of @points: the oldest point whose packs it needs */
    json_t *damage;
    json_t *lost; /* accepted losses that a checked point may not know of */
    size_t complete_points;
    size_t encrypted_points;
    int status;
};

static int refuse(const char *text)
{
    char shown[4 * BUCKET_ERRMSG_SIZE];

    (void)snprintf(shown, sizeof shown, "%s", text);
    key_text_hide(shown);
    (void)fprintf(stderr, "cairnd bucket: %s\n", shown);
    return NOT_CHECKED;
}

static int on_object(struct backup_verify *v, const struct source_read *read)
{
    struct tool *t = container_of(v, struct tool, verify);

    if (t->segments_error != 0) {
        return t->segments_error;
    }
    return read != NULL ? bucket_segments_add(&t->segments, read) : bucket_segments_finish(&t->segments);
}

static const struct segment_ref *find_committed(const struct committed_segments *c, uint64_t group,
                                                const struct segment_name *name)
{
    const struct tool *t = container_of((void *)(uintptr_t)c, struct tool, verify.committed);

    return bucket_segments_find(&t->segments, group, name);
}

static void on_point(struct backup_verify *v, const struct point *point)
{
    struct tool *t = container_of(v, struct tool, verify);
    char name[OBJECT_NAME_SIZE];
    char hash[2 * SHA256_SIZE + 1];
    uint64_t bytes = 0;
    uint64_t remote_bytes = 0;
    uint64_t first_pack = point->self.name.point;

    for (size_t i = 0; i < point->n_rows; i++) {
        bytes += point->rows[i].copy.bytes + point->rows[i].pack_bytes;
        first_pack = point->rows[i].first_pack != 0 ? MIN(first_pack, point->rows[i].first_pack) : first_pack;
    }
    for (size_t i = 0; i < point->n_tiers; i++) {
        remote_bytes += point->tiers[i].remote_bytes;
    }
    for (size_t i = 0; i < SHA256_SIZE; i++) {
        (void)snprintf(hash + 2 * i, 3, "%02x", point->self.footer_sha256[i]);
    }
    if (v->object != NULL && t->segments_error == 0) {
        t->segments_error = bucket_segments_want(&t->segments, point);
    }
    t->complete_points += point->complete;
    json_array_append_new(t->points,
                          json_pack("{s:I, s:I, s:b, s:I, s:I, s:s, s:s}", "point", (json_int_t)point->self.name.point,
                                    "time_ms", (json_int_t)point->time_ms, "complete", point->complete, "bytes",
                                    (json_int_t)bytes, "remote_bytes", (json_int_t)remote_bytes, "name",
                                    object_name_format(&v->source->cluster, &point->self.name, name), "sha256", hash));
    json_object_set_new(json_array_get(t->points, json_array_size(t->points) - 1), "needs_damaged_point", json_false());
    t->encrypted_points += encryption_is_on(&point->encryption);
    json_object_set_new(json_array_get(t->points, json_array_size(t->points) - 1), "key",
                        encryption_is_on(&point->encryption) ? json_string(point->encryption.key.name) : json_null());
    json_array_append_new(t->first_packs, json_integer((json_int_t)first_pack));
}

static json_int_t number_of(const json_t *point, const char *key)
{
    return json_integer_value(json_object_get(point, key));
}

/* Only newer points can need the packs that the point @number names, and these were visited before it. */
static void mark_dependent_points(struct tool *t, uint64_t number)
{
    for (size_t i = 0; i < json_array_size(t->points); i++) {
        if ((uint64_t)json_integer_value(json_array_get(t->first_packs, i)) <= number) {
            json_object_set_new(json_array_get(t->points, i), "needs_damaged_point", json_true());
        }
    }
}

static void print_points(const struct tool *t)
{
    bool has_damaged = false;
    char time[POINT_TIME_SIZE];

    for (size_t i = 0; i < json_array_size(t->points); i++) {
        const json_t *point = json_array_get(t->points, i);
        const char *complete = json_is_true(json_object_get(point, "complete")) ? "yes" : "no";
        bool is_damaged = json_is_true(json_object_get(point, "needs_damaged_point"));
        if (i == 0) {
            printf("%12s  %-23s  %-8s  %15s  %17s\n", "POINT", "TIME", "COMPLETE", "BYTES", "TIERED-BYTES");
        }
        printf("%12lld  %s  %-8s  %15lld  %17lld\n", number_of(point, "point"),
               point_time_format(number_of(point, "time_ms"), time), is_damaged ? "damaged" : complete,
               number_of(point, "bytes"), number_of(point, "remote_bytes"));
        has_damaged = has_damaged || is_damaged;
    }
    if (has_damaged) {
        printf("The points marked \"damaged\" need that object. To restore one of them, add --skip-damaged.\n");
    }
}

static void on_damage(struct backup_verify *v, const char *text)
{
    struct tool *t = container_of(v, struct tool, verify);
    json_t *item = json_string(text);

    t->status = DAMAGED;
    mark_dependent_points(t, v->damaged_point);
    json_array_append_new(t->damage, item != NULL ? item : json_string("an object whose URL is not UTF-8"));
    if (!t->as_json) {
        printf("Damage: %s\n", text);
    }
}

static void on_given_up(struct origin_verify *borrowed, const char *text)
{
    struct tool *t = container_of(borrowed, struct tool, verify.borrowed);
    json_t *item = json_string(text);

    json_array_append_new(t->lost, item != NULL ? item : json_string("a segment whose URL is not UTF-8"));
    if (!t->as_json) {
        printf("Lost: %s\n", text);
    }
}

/* The other clusters' folders that have segments which this backup needs. */
static json_t *borrowed_folders(const struct tool *t)
{
    json_t *folders = json_array();

    for (const struct verified_origin *o = t->verify.borrowed.origins; o != NULL; o = o->next) {
        char cluster[UUID_TEXT_SIZE];
        uuid_format(&o->place.cluster, cluster);
        if (o->objects > 0) {
            json_array_append_new(folders, json_pack("{s:s, s:s, s:I, s:I}", "url", o->place.url, "cluster", cluster,
                                                     "objects", (json_int_t)o->objects, "bytes", (json_int_t)o->bytes));
        }
    }
    return folders;
}

static const char *authentication_text(const struct backup_verify *v)
{
    if (v->source->keyring == NULL) {
        return "add --keys-file to detect forgeries too";
    }
    return v->depth == VERIFY_BLOCKS ? "checked with the keyring" : "with --quick, forged records are not detected";
}

static void print_summary(const struct tool *t)
{
    const struct backup_verify *v = &t->verify;
    json_t *newest = json_array_get(t->points, 0);
    char time[POINT_TIME_SIZE];

    printf("Restore points: %zu, of which %zu complete\n", json_array_size(t->points), t->complete_points);
    if (newest != NULL) {
        printf("Newest point:   %" JSON_INTEGER_FORMAT " of %s, SHA-256 %s\n",
               json_integer_value(json_object_get(newest, "point")),
               point_time_format(json_integer_value(json_object_get(newest, "time_ms")), time),
               json_string_value(json_object_get(newest, "sha256")));
    }
    printf("Checked:        %" PRIu64 " objects of %" PRIu64 " bytes%s\n", v->objects, v->bytes,
           v->depth == VERIFY_BLOCKS ? "" : ", without their records");
    if (t->encrypted_points > 0) {
        printf("Encrypted:      %zu of the points; %s\n", t->encrypted_points, authentication_text(v));
    }
    if (v->object != NULL && v->unauthenticated > 0) {
        printf("Only checksums: %" PRIu64 " plaintext segments of partitions that have no intact backup\n",
               v->unauthenticated);
    }
    for (const struct verified_origin *o = v->borrowed.origins; o != NULL; o = o->next) {
        char cluster[UUID_TEXT_SIZE];
        uuid_format(&o->place.cluster, cluster);
        if (o->objects > 0) {
            printf("Borrowed:       %" PRIu64 " segments of %" PRIu64 " bytes from %s/%s, which must be kept\n",
                   o->objects, o->bytes, o->place.url, cluster);
        }
    }
    if (t->status == INTACT && json_array_size(t->lost) > 0) {
        printf("Points from before \"cairn restore accept-loss\" need the lost segments. A restore of such a point "
               "stops at them until the loss is accepted again. Nothing else is missing.\n");
    } else if (t->status == INTACT) {
        printf(v->depth == VERIFY_BLOCKS ? "The backup is intact.\n" : "No object is missing.\n");
    } else {
        printf("The backup is damaged. Missing or corrupt objects: %zu\n", json_array_size(t->damage));
        printf("To see what a restore would lose, run \"cairn restore --from URL --skip-damaged --dry-run\".\n");
    }
}

static void on_done(struct backup_verify *v, int status, const char *errmsg)
{
    struct tool *t = container_of(v, struct tool, verify);

    env_loop_stop(t->env);
    if (status != 0) {
        t->status = refuse(errmsg);
        if (status == ERR_CONFIG && v->number == 0 && v->depth != VERIFY_POINTS && json_array_size(t->points) > 0) {
            (void)fprintf(stderr, "If only older points need that key, check the newest one with --point %lld\n",
                          number_of(json_array_get(t->points, 0), "point"));
        }
    } else if (t->as_json) {
        bool is_intact = t->status == INTACT && json_array_size(t->lost) == 0;
        json_t *out =
            json_pack("{s:b, s:I, s:I, s:O, s:O, s:O}", "intact", is_intact, "objects", (json_int_t)v->objects, "bytes",
                      (json_int_t)v->bytes, "damage", t->damage, "points", t->points, "lost", t->lost);
        json_object_set_new(out, "borrowed", borrowed_folders(t));
        json_object_set_new(out, "checked_with_keys", json_boolean(v->source->keyring != NULL));
        if (v->object != NULL) {
            json_object_set_new(out, "unauthenticated_segments", json_integer((json_int_t)v->unauthenticated));
        }
        (void)json_dumpf(out, stdout, 0);
        printf("\n");
        json_decref(out);
    } else if (v->depth != VERIFY_POINTS) {
        print_summary(t);
    } else {
        print_points(t);
    }
}

static void verify(struct tool *t, struct source *source)
{
    t->points = json_array();
    t->first_packs = json_array();
    t->damage = json_array();
    t->lost = json_array();
    t->verify.borrowed.given_up = on_given_up;
    if (source->keyring != NULL && t->verify.depth == VERIFY_BLOCKS) {
        t->verify.object = on_object;
        t->verify.committed.find = find_committed;
    }
    backup_verify_start(&t->verify, source);
    env_uv_run(t->env);
    backup_verify_close(&t->verify);
    bucket_segments_free(&t->segments);
    json_decref(t->points);
    json_decref(t->first_packs);
    json_decref(t->damage);
    json_decref(t->lost);
}

/* @deletion NULL: verify or list. */
static int run(struct tool *t, const struct bucket_delete_options *deletion)
{
    struct source source = {0};
    char errmsg[ERRMSG_SIZE];

    if (env_uv_new(&(struct env_uv_params){.pool_threads = 4}, &t->env) != 0) {
        return refuse("the event loop cannot be created");
    }
    env_add_s3(t->env, t->credentials_file);
    env_add_azure(t->env);
    if (key_tool_load(&t->keys, t->env, &t->keyring_params, errmsg) != 0 ||
        source_open(&source, t->env, &t->params, errmsg) != 0) {
        keyring_file_free(&t->keys);
        env_uv_free(t->env);
        return refuse(errmsg);
    }
    source.keyring = t->keyring_params.file[0] != '\0' ? &t->keys.ring : NULL;
    source.refuses_plaintext = source.keyring != NULL && !t->allows_plaintext;
    if (deletion != NULL) {
        t->status = bucket_delete_folder(&source, deletion);
    } else {
        verify(t, &source);
    }
    if (bucket_stats(source.bucket)->warning[0] != '\0') {
        (void)fprintf(stderr, "cairnd bucket: warning: %s\n", bucket_stats(source.bucket)->warning);
    }
    source_close(&source);
    env_uv_free(t->env);
    origin_verify_free(&t->verify.borrowed);
    keyring_file_free(&t->keys);
    return t->status;
}

int bucket_tool_main(int argc, char **argv)
{
    static const struct option options[] = {{"quick", no_argument, NULL, 'q'},
                                            {"cluster", required_argument, NULL, 'c'},
                                            {"point", required_argument, NULL, 'n'},
                                            {"endpoint", required_argument, NULL, 'e'},
                                            {"region", required_argument, NULL, 'r'},
                                            {"credentials-file", required_argument, NULL, 'f'},
                                            {"keys-file", required_argument, NULL, 'k'},
                                            {"vault-url", required_argument, NULL, 'u'},
                                            {"vault-token-file", required_argument, NULL, 't'},
                                            {"vault-ca-file", required_argument, NULL, 'a'},
                                            {"allow-plaintext", no_argument, NULL, 'p'},
                                            {"json", no_argument, NULL, 'j'},
                                            {"no-dry-run", no_argument, NULL, 'x'},
                                            {"execute", no_argument, NULL, 'x'},
                                            {"force", no_argument, NULL, 'F'},
                                            {"idle-hours", required_argument, NULL, 'i'},
                                            {"help", no_argument, NULL, 'h'},
                                            {0}};
    static struct tool t; /* too large for the stack, and for an initializer */
    struct bucket_delete_options deletion = {.idle_hours = BUCKET_DELETE_IDLE_HOURS};
    bool has_delete_option = false;
    char *end;

    t.verify.cluster = "";
    t.verify.depth = VERIFY_BLOCKS;
    t.verify.point = on_point;
    t.verify.damage = on_damage;
    t.verify.done = on_done;
    t.params.concurrency = VERIFY_CONCURRENCY;
    t.keyring_params = (struct keyring_params){"", "", "", "", &env_curl};
    for (int c; (c = getopt_long(argc, argv, "h", options, NULL)) != -1;) {
        switch (c) {
        case 'q':
            t.verify.depth = VERIFY_FOOTERS;
            break;
        case 'c':
            t.verify.cluster = optarg;
            break;
        case 'n':
            t.verify.number = strtoull(optarg, &end, 10);
            if (*end != '\0' || t.verify.number == 0 || t.verify.number > INT64_MAX) {
                return refuse("--point needs the number of a restore point, as \"cairnd bucket ls\" shows it");
            }
            break;
        case 'e':
            t.params.endpoint = optarg;
            break;
        case 'r':
            t.params.region = optarg;
            break;
        case 'f':
            t.credentials_file = optarg;
            break;
        case 'k':
            if (optarg[0] == '\0') {
                return refuse("--keys-file needs the name of a file");
            }
            t.keyring_params.file = optarg;
            break;
        case 'u':
            t.keyring_params.vault_url = optarg;
            break;
        case 't':
            t.keyring_params.vault_token_file = optarg;
            break;
        case 'a':
            t.keyring_params.vault_ca_file = optarg;
            break;
        case 'p':
            t.allows_plaintext = true;
            break;
        case 'j':
            t.as_json = true;
            break;
        case 'x':
            deletion.executes = has_delete_option = true;
            break;
        case 'F':
            deletion.forces = has_delete_option = true;
            break;
        case 'i':
            has_delete_option = true;
            deletion.idle_hours = strtol(optarg, &end, 10);
            if (end == optarg || *end != '\0' || deletion.idle_hours < 0 || deletion.idle_hours > INT32_MAX) {
                return refuse("--idle-hours must be a whole number that is not negative");
            }
            break;
        case 'h':
            return fputs(help, stdout) < 0 ? NOT_CHECKED : 0;
        default:
            return refuse("see cairnd bucket --help");
        }
    }
    const char *verb = argc - optind == 2 ? argv[optind] : "";
    bool deletes = strcmp(verb, "delete") == 0;
    if (!deletes && strcmp(verb, "verify") != 0 && strcmp(verb, "ls") != 0) {
        return refuse("expected \"verify URL\", \"ls URL\" or \"delete URL\"; see cairnd bucket --help");
    }
    if (has_delete_option && !deletes) {
        return refuse("--no-dry-run, --force and --idle-hours are options of \"delete\"");
    }
    if (t.verify.number != 0 && strcmp(verb, "verify") != 0) {
        return refuse("--point is an option of \"verify\"");
    }
    if (strcmp(verb, "ls") == 0) {
        t.verify.depth = VERIFY_POINTS;
    }
    t.params.url = argv[optind + 1];
    deletion.cluster = t.verify.cluster;
    deletion.as_json = t.as_json;
    return run(&t, deletes ? &deletion : NULL);
}
