/* "cairn consume" with filters, which the nodes apply. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands/consume.h"

static int search_topic(struct consume *c, size_t topic, int64_t from)
{
    const struct consume_args *a = c->args;
    struct search s = {.cli = c->cli,
                       .args = &a->search,
                       .count = a->count - c->records,
                       .out = &c->out,
                       .print = consume_print,
                       .data = c};
    uint32_t partitions[ARG_LIST_MAX];

    c->topic = c->topics.names[topic];
    cairn__native__search_request__init(&s.request);
    for (size_t i = 0; i < a->partitions.count; i++) {
        partitions[s.request.n_partition] = (uint32_t)strtoul(a->partitions.items[i], NULL, 10);
        s.request.n_partition += partitions[s.request.n_partition] < c->topics.partition_counts[topic];
    }
    if (a->partitions.count > 0 && s.request.n_partition == 0) {
        return EXIT_OK;
    }
    s.request.partition = partitions;
    s.request.topic = c->topics.names[topic];
    s.request.from_offset = from == CAIRN_OFFSET_LATEST ? -1 : from == CAIRN_OFFSET_EARLIEST ? 0 : from;
    s.request.follow = a->follow;
    s.request.uncommitted = a->uncommitted;
    s.request.schema = a->schema;
    s.request.raw_avro = a->raw_avro;
    s.request.avro_bytes = a->avro_bytes;
    s.keys = c->keys.exact.items;
    s.n_keys = c->keys.exact.n;
    s.names_topic = c->topics.count > 1;
    return search_run(&s);
}

static int read_keys(struct consume *c)
{
    const struct arg_list *texts = &c->args->search.keys;
    struct key_forms *forms = NULL;

    if (c->key_format == KEY_TEXT || texts->count == 0) {
        return EXIT_OK;
    }
    int rv = key_forms_new(c->cli, &c->args->key, (char **)(uintptr_t)texts->items, (int)texts->count, &forms);
    for (size_t i = 0; i < texts->count; i++) {
        for (size_t k = 0; k < forms[i].exact.n; k++) {
            key_forms_add(&c->keys, forms[i].exact.items[k].data, forms[i].exact.items[k].len);
        }
    }
    key_forms_free(forms, (int)texts->count);
    return rv;
}

int consume_search(struct consume *c, int64_t from)
{
    const struct consume_args *a = c->args;
    int rv = read_keys(c);

    if (a->group != NULL || a->peek) {
        return cli_usage(c->cli->command,
                         "a search cannot be used with --group: the group would skip the other records");
    }
    if (c->topics.count > 1 && (a->follow || a->search.cursor_file != NULL)) {
        return cli_usage(c->cli->command, "a search with --follow or --cursor reads only one topic");
    }
    for (size_t i = 0; i < c->topics.count && rv == EXIT_OK && !cli_interrupted(c->cli); i++) {
        if (i == 0 || (c->records < a->count && !c->out.ended)) {
            cli_answered(c->cli);
            rv = search_topic(c, i, from);
        }
    }
    return rv;
}
