/* Chooses the topics that "cairn erase key" reads, and reports what they have. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/erase/erasure.h"
#include "proto/api/message_json.h"

/* False: @copy is no topic of this cluster that can be read. */
static bool role_of(const Cairn__Native__ErasureItem *copy, enum key_topic_role *role)
{
    if (strcmp(copy->kind, "retry") == 0 || strcmp(copy->kind, "dead_letters") == 0) {
        *role = KEY_TOPIC_FAILURES;
    } else if (strcmp(copy->kind, "schedule_target") == 0) {
        *role = KEY_TOPIC_TARGET;
    } else if (strcmp(copy->kind, "schedule") == 0 || strcmp(copy->kind, "restored") == 0) {
        *role = KEY_TOPIC_RELATED;
    } else {
        return false;
    }
    return true;
}

static void add_topic(struct key_scan *scan, const char *name, enum key_topic_role role)
{
    for (size_t i = 0; i < scan->n_topics; i++) {
        if (strcmp(scan->topics[i].name, name) == 0) {
            return;
        }
    }
    scan->topics[scan->n_topics++] = (struct key_topic){.name = name, .role = role};
}

int erasure_choose_topics(struct erasure *e)
{
    enum key_topic_role role;

    e->scan = (struct key_scan){.cli = e->cli,
                                .topics = calloc(e->args.topics.count + e->check->n_copies, sizeof *e->scan.topics),
                                .args = &e->args.key,
                                .keys = e->encoded,
                                .n_keys = e->n_keys,
                                .has_records = e->has_records};
    if (e->scan.topics == NULL) {
        (void)fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    for (size_t i = 0; i < e->args.topics.count; i++) {
        add_topic(&e->scan, e->args.topics.items[i], KEY_TOPIC_NAMED);
    }
    for (size_t i = 0; i < e->check->n_copies; i++) {
        const Cairn__Native__ErasureItem *copy = e->check->copies[i];
        if (strcmp(copy->kind, "forbidden") == 0) {
            (void)fprintf(stderr, "cairn: reading %s needs the permission Read\n", escaped(copy->name));
            return EXIT_FAILED;
        }
        if (role_of(copy, &role)) {
            add_topic(&e->scan, copy->name, role);
        }
    }
    return EXIT_OK;
}

struct erasure_totals erasure_totals(const struct key_scan *scan)
{
    struct erasure_totals sum = {0};

    for (const struct key_topic *topic = scan->topics; topic < scan->topics + scan->n_topics; topic++) {
        if (topic->role == KEY_TOPIC_NAMED) {
            sum.n_named += topic->n_records;
            sum.is_named_unread = sum.is_named_unread || !topic->is_read;
        } else {
            sum.n_copies += topic->n_records;
        }
        sum.n_left += topic->n_left;
        sum.unread = topic->is_read ? sum.unread : topic->name;
    }
    return sum;
}

struct erasure_totals erasure_scan(struct erasure *e, bool warns)
{
    bool has_limit = e->cli->timeout_given && !e->args.dry_run;

    e->scan.deadline_ns = has_limit ? clock_ns() + (e->cli->timeout_ms * 1000000ULL) : 0;
    e->scan.warns = warns;
    key_scan_run(&e->scan);
    return erasure_totals(&e->scan);
}

void erasure_report_counts(struct erasure *e, json_t *document)
{
    int n_absent = 0;

    json_object_set_new(document, "records", json_object());
    json_object_set_new(document, "not_erased", json_object());
    for (const struct key_topic *topic = e->scan.topics; topic < e->scan.topics + e->scan.n_topics; topic++) {
        if (topic->role != KEY_TOPIC_NAMED && topic->n_records + topic->n_left == 0) {
            continue;
        }
        json_object_set_new(json_object_get(document, "records"), topic->name, json_integer(topic->n_records));
        json_object_set_new(json_object_get(document, "not_erased"), topic->name, json_integer(topic->n_left));
        if (e->args.dry_run && !e->cli->json) {
            printf("%s: %" PRId64 " record%s\n", topic->name, topic->n_records, topic->n_records == 1 ? "" : "s");
        }
    }
    for (int i = 0; i < e->n_keys; i++) {
        n_absent += !e->has_records[i];
        e->is_marked[i] = !e->has_records[i];
    }
    json_object_set_new(document, "keys_without_records", json_integer(n_absent));
    if (n_absent > 0) {
        (void)fprintf(stderr,
                      "cairn: warning: no record has %d of the %d keys. If the producers serialize keys, see "
                      "--key-format and --key-schema\n",
                      n_absent, e->n_keys);
        erasure_warn_of_marked(e, "no record has the key");
    }
}

void erasure_report_copies(const struct erasure *e, const Cairn__Native__EraseResponse *r, json_t *document)
{
    json_t *copies = json_array();
    enum key_topic_role role;
    size_t n_shown = 0;

    json_object_set_new(document, "copies", copies);
    json_object_set_new(document, "copies_omitted", json_integer(r->copies_omitted));
    json_object_set_new(document, "request", json_integer((json_int_t)r->request));
    if (r->warning[0] != '\0') {
        (void)fprintf(stderr, "cairn: warning: %s\n", escaped(r->warning));
    }
    for (size_t i = 0; i < r->n_copies; i++) {
        const Cairn__Native__ErasureItem *copy = r->copies[i];
        json_array_append_new(copies, message_json(copy));
        if (role_of(copy, &role) && !e->args.skip_scan) {
            continue;
        }
        if (strcmp(copy->kind, "deleted") == 0) {
            (void)fprintf(stderr, "cairn: warning: %s: %s\n", escaped(copy->name), escaped(copy->text));
        } else if (!e->cli->json) {
            printf("%s  %s: %s\n", n_shown++ == 0 ? "These may have copies, so erase the keys there too:\n" : "",
                   escaped(copy->name), escaped(copy->text));
        }
    }
}

/* A deleted topic cannot be read, and an undelete would bring its records back. */
static bool has_deleted_copy(const Cairn__Native__EraseResponse *r)
{
    for (size_t i = 0; i < r->n_copies; i++) {
        if (strcmp(r->copies[i]->kind, "deleted") == 0) {
            return true;
        }
    }
    return false;
}

bool erasure_leaves_nothing(const struct erasure *e)
{
    struct erasure_totals sum = erasure_totals(&e->scan);
    const char *prefix = "cairn: the erasure is incomplete:";

    if (sum.unread != NULL) {
        (void)fprintf(stderr, "%s %s may have copies, and was not read. Correct this and repeat the command\n", prefix,
                      escaped(sum.unread));
    } else if (e->check->copies_omitted > 0) {
        (void)fprintf(stderr, "%s too many other places may have copies. Name fewer topics\n", prefix);
    } else if (sum.n_copies > 0 && !e->check->has_version_15) {
        (void)fprintf(stderr,
                      "%s retries or dead letters stay. Run \"cairn cluster upgrade --finalize\" and repeat the "
                      "command, or name their topics, which --dry-run lists\n",
                      prefix);
    } else if (erasure_waits(e) && sum.n_named + sum.n_copies > 0) {
        (void)fprintf(stderr,
                      "%s records with these keys were written after the request. Stop the applications that "
                      "write them, and repeat the command\n",
                      prefix);
    } else if (sum.n_left > 0 || e->lagging != NULL || has_deleted_copy(e->check)) {
        (void)fprintf(stderr, "%s see the warnings above\n", prefix);
    } else {
        return true;
    }
    return false;
}
