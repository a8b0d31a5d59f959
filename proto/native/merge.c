#include "proto/native/merge.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SEVERITY_NOTE 1
#define SEVERITY_WARNING 2

/* ---- any message ---- */

void *message_new(const ProtobufCMessageDescriptor *kind)
{
    void *message = malloc(kind->sizeof_message);

    if (message != NULL) {
        protobuf_c_message_init(kind, message);
    }
    return message;
}

void message_free(void *message)
{
    protobuf_c_message_free_unpacked(message, NULL);
}

uint8_t *message_pack(const void *message, size_t *size)
{
    uint8_t *bytes = malloc(protobuf_c_message_get_packed_size(message) + 1);

    *size = bytes != NULL ? protobuf_c_message_pack(message, bytes) : 0;
    return bytes;
}

void *message_copy(const void *message)
{
    const ProtobufCMessage *base = message;
    size_t size;
    uint8_t *bytes = message_pack(message, &size);
    void *copy = bytes != NULL ? protobuf_c_message_unpack(base->descriptor, NULL, size, bytes) : NULL;

    free(bytes);
    return copy;
}

size_t field_item_size(const ProtobufCFieldDescriptor *f)
{
    switch (f->type) {
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_MESSAGE:
        return sizeof(void *);
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return sizeof(uint64_t);
    default:
        return sizeof(uint32_t);
    }
}

int message_first_error(const ProtobufCMessage *message)
{
    const char *base = (const char *)message;
    uint32_t error = 0;

    for (unsigned i = 0; i < message->descriptor->n_fields && error == 0; i++) {
        const ProtobufCFieldDescriptor *f = &message->descriptor->fields[i];
        bool has_parts = f->type == PROTOBUF_C_TYPE_MESSAGE && f->label == PROTOBUF_C_LABEL_REPEATED;
        const ProtobufCFieldDescriptor *code =
            has_parts ? protobuf_c_message_descriptor_get_field_by_name(f->descriptor, "error") : NULL;
        const char *const *parts = NULL;
        size_t n = 0;

        if (code != NULL && code->type == PROTOBUF_C_TYPE_UINT32) {
            memcpy(&parts, base + f->offset, sizeof parts);
            memcpy(&n, base + f->quantifier_offset, sizeof n);
        }
        for (size_t k = 0; k < n && error == 0; k++) {
            memcpy(&error, parts[k] + code->offset, sizeof error);
        }
    }
    return (int)error;
}

struct message_list message_list(ProtobufCMessage *message, const char *list)
{
    const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field_by_name(message->descriptor, list);
    char *base = (char *)message;

    return (struct message_list){f->descriptor, (void *)(base + f->offset), (void *)(base + f->quantifier_offset)};
}

static bool append(struct message_list to, void **items, size_t n)
{
    size_t room = 4; /* a power of two, so that the array seldom moves */
    void **grown;

    while (room < *to.n + n) {
        room *= 2;
    }
    grown = realloc(*to.array, room * sizeof *grown);
    if (grown == NULL) {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        grown[(*to.n)++] = items[i];
    }
    *to.array = grown;
    return true;
}

void *message_add(void *message, const char *list)
{
    struct message_list to = message_list(message, list);
    void *item = message_new(to.kind);

    if (item != NULL && !append(to, &item, 1)) {
        free(item);
        return NULL;
    }
    return item;
}

bool message_move(void *to, void *from, const char *list)
{
    struct message_list source = message_list(from, list);

    if (!append(message_list(to, list), *source.array, *source.n)) {
        return false;
    }
    *source.n = 0;
    return true;
}

static int compare_items(const void *a, const void *b, void *data)
{
    int (**compare)(const void *, const void *) = data;

    return (*compare)(*(void *const *)a, *(void *const *)b);
}

void message_sort(void *message, const char *list, int (*compare)(const void *, const void *), bool unique)
{
    struct message_list all = message_list(message, list);
    void **items = *all.array;
    size_t kept = 0;

    if (*all.n > 0) {
        qsort_r(items, *all.n, sizeof *items, compare_items, &compare);
    }
    for (size_t i = 0; i < *all.n; i++) {
        if (unique && kept > 0 && compare(items[kept - 1], items[i]) == 0) {
            message_free(items[i]);
        } else {
            items[kept++] = items[i];
        }
    }
    *all.n = kept;
}

size_t message_page(void *message, const char *list, size_t skip, size_t limit)
{
    struct message_list all = message_list(message, list);
    size_t total = *all.n;

    *all.n = 0;
    for (size_t i = 0; i < total; i++) {
        if (i >= skip && (limit == 0 || *all.n < limit)) {
            (*all.array)[(*all.n)++] = (*all.array)[i];
        } else {
            message_free((*all.array)[i]);
        }
    }
    return total;
}

/* ---- groups ---- */

static int by_group(const void *a, const void *b)
{
    return strcmp(((const Cairn__Native__GroupSummary *)a)->group, ((const Cairn__Native__GroupSummary *)b)->group);
}

void merge_cover(struct merge_coverage *c, const uint64_t *covered)
{
    if (covered == NULL) {
        c->silent++;
        return;
    }
    c->covered |= *covered;
}

bool merge_lacks_coordinator(const struct merge_coverage *c)
{
    return c->covered != 0 && c->covered != UINT64_MAX;
}

uint32_t merge_silent(const struct merge_coverage *c)
{
    if (c->covered == UINT64_MAX) {
        return 0;
    }
    return c->silent > 0 ? c->silent : merge_lacks_coordinator(c);
}

bool merge_groups(Cairn__Native__ListGroupsResponse *all, struct merge_coverage *coverage, uint32_t node,
                  Cairn__Native__ListGroupsResponse *part)
{
    merge_cover(coverage, part != NULL ? &part->covered : NULL);
    all->nodes_silent = merge_silent(coverage);
    if (part == NULL) {
        return true;
    }
    for (size_t i = 0; i < part->n_groups; i++) {
        part->groups[i]->coordinator = node;
    }
    if (!message_move(all, part, "groups")) {
        return false;
    }
    message_sort(all, "groups", by_group, true); /* a group whose coordinator moved between two answers is in both */
    return true;
}

static int compare_places(const char *topic, uint32_t partition, const char *other_topic, uint32_t other)
{
    int order = strcmp(topic, other_topic);

    return order != 0 ? order : (partition > other) - (partition < other);
}

static int by_lag_place(const void *a, const void *b)
{
    const Cairn__Native__PartitionLag *x = a, *y = b;

    return compare_places(x->topic, x->partition, y->topic, y->partition);
}

void merge_sort_lag(Cairn__Native__GroupLag *lag)
{
    message_sort(lag, "partitions", by_lag_place, false);
}

/* ---- surveys ---- */

static int by_place(const void *a, const void *b)
{
    const Cairn__Native__SurveyPartition *x = a, *y = b;

    return compare_places(x->topic, x->partition, y->topic, y->partition);
}

static int find_place(const void *key, const void *item)
{
    return by_place(key, *(void *const *)item);
}

void merge_order_findings(Cairn__Native__SurveyResponse *whole, size_t kept)
{
    Cairn__Native__Finding **all = whole->findings;

    for (size_t i = kept; i < whole->n_findings; i++) {
        Cairn__Native__Finding *f = all[i];
        size_t at = 0;

        while (at < kept && all[at]->severity >= f->severity && strcmp(all[at]->text, f->text) != 0) {
            at++;
        }
        if (at < kept && all[at]->severity >= f->severity) {
            all[at]->partitions += f->partitions;
            all[at]->internal_partitions += f->internal_partitions;
            message_free(f);
        } else {
            memmove(&all[at + 1], &all[at], (kept++ - at) * sizeof *all);
            all[at] = f;
        }
    }
    whole->n_findings = kept;
}

static void take_logs(Cairn__Native__SurveyNode *node, const Cairn__Native__SurveyResponse *answer)
{
    node->answered = answer != NULL;
    node->log_bytes = answer != NULL ? (int64_t)answer->log_bytes : -1;
    node->log_bytes_max = answer != NULL ? (int64_t)answer->log_bytes_max : -1;
    node->log_dead_bytes = answer != NULL ? (int64_t)answer->log_dead_bytes : 0;
    node->log_deleted_bytes = answer != NULL ? (int64_t)answer->log_deleted_bytes : 0;
    node->log_kept_bytes = answer != NULL ? (int64_t)answer->log_kept_bytes : 0;
    node->throttle_bytes_per_s = answer != NULL ? answer->throttle_bytes_per_s : 0;
    node->throttle_spares_repairs = answer != NULL && answer->throttle_spares_repairs;
}

static bool names_node(const char *text, unsigned long node)
{
    for (const char *at = strcasestr(text, "node "); at != NULL; at = strcasestr(at + 1, "node ")) {
        if (strtoul(at + strlen("node "), NULL, 10) == node) {
            return node != 0;
        }
    }
    return false;
}

/* Only the ends of a cut link know that a certificate is the cause. Without memory, the old advice stays. */
static void explain_cut_links(Cairn__Native__SurveyResponse *whole)
{
    for (size_t i = 0; i < whole->n_findings; i++) {
        Cairn__Native__Finding *cut = whole->findings[i];
        if (strcmp(cut->code, "link_cut") != 0 || strncmp(cut->text, "Node ", strlen("Node ")) != 0) {
            continue;
        }
        for (size_t k = 0; k < whole->n_findings; k++) {
            const Cairn__Native__Finding *f = whole->findings[k];
            bool is_cause = strncmp(f->code, "certificate_", strlen("certificate_")) == 0 &&
                            strstr(f->text, "TLS handshakes") != NULL &&
                            names_node(f->text, strtoul(cut->text + strlen("Node "), NULL, 10));
            char *fix = is_cause && cut->fix[0] != '\0' ? strdup(f->fix) : NULL;
            if (fix != NULL) {
                free(cut->fix);
                cut->fix = fix;
            }
        }
    }
}

void merge_survey_begin(Cairn__Native__SurveyResponse *whole)
{
    message_sort(whole, "partitions", by_place, false);
    merge_order_findings(whole, 0);
    explain_cut_links(whole);
    for (size_t i = 0; i < whole->n_nodes; i++) {
        take_logs(whole->nodes[i], whole->nodes[i]->node == whole->node ? whole : NULL);
    }
}

static void swap_texts(char **a, char **b)
{
    char *text = *a;

    *a = *b;
    *b = text;
}

/* What a leader says of its partition replaces what the first node said. */
static void take_partitions(Cairn__Native__SurveyResponse *whole, Cairn__Native__SurveyResponse *part)
{
    for (size_t i = 0; i < part->n_partitions && whole->n_partitions > 0; i++) {
        Cairn__Native__SurveyPartition *p = part->partitions[i];
        Cairn__Native__SurveyPartition **known =
            bsearch(p, whole->partitions, whole->n_partitions, sizeof *known, find_place);

        if (known == NULL || (*known)->group != p->group || (*known)->revision > p->revision) {
            continue;
        }
        if (whole->stale) { /* only the first node has found out that no move can go on */
            swap_texts(&p->move, &(*known)->move);
            swap_texts(&p->why, &(*known)->why);
            swap_texts(&p->fix, &(*known)->fix);
        }
        part->partitions[i] = *known;
        *known = p;
    }
}

static int by_time(const void *a, const void *b)
{
    const Cairn__Native__RebalanceDecision *x = a;
    const Cairn__Native__RebalanceDecision *y = b;

    return (x->time_ms > y->time_ms) - (x->time_ms < y->time_ms);
}

static bool take_decisions(Cairn__Native__SurveyResponse *whole, Cairn__Native__SurveyResponse *part)
{
    if (whole->auto_state[0] == '\0') {
        swap_texts(&whole->auto_state, &part->auto_state);
        swap_texts(&whole->auto_why, &part->auto_why);
    }
    if (!message_move(whole, part, "decisions")) {
        return false;
    }
    message_sort(whole, "decisions", by_time, false);
    return true;
}

static bool add_finding(Cairn__Native__SurveyResponse *whole, uint32_t severity, const char *code, const char *text,
                        const char *fix)
{
    Cairn__Native__Finding *f = message_add(whole, "findings");

    if (f == NULL) {
        return false;
    }
    f->severity = severity;
    f->code = strdup(code);
    f->text = strdup(text);
    f->fix = strdup(fix);
    return f->code != NULL && f->text != NULL && f->fix != NULL;
}

/* The other nodes may know why nobody can connect to @node. */
static bool add_not_asked(Cairn__Native__SurveyResponse *whole, uint32_t node, const char *why)
{
    const char *fix = "check its network, its CPU limit, its log, and its address and version: cairn node list";
    char subject[32];

    if (strstr(why, "its certificate is not accepted") != NULL) {
        fix = "check the names, dates and CA of its certificate: server.crt in its tls.dir, or without one node.crt";
    }
    (void)snprintf(subject, sizeof subject, "Node %u ", node);
    for (size_t i = 0; i < whole->n_findings; i++) {
        const Cairn__Native__Finding *f = whole->findings[i];
        if ((strcmp(f->code, "certificate_invalid") == 0 || strcmp(f->code, "listener_unreachable") == 0 ||
             strcmp(f->code, "certificate_wrong_host") == 0) &&
            strncmp(f->text, subject, strlen(subject)) == 0) {
            fix = f->fix;
        }
    }
    return add_finding(whole, SEVERITY_WARNING, "node_not_asked", why, fix);
}

/* Only the settings that both nodes use count. */
static bool compare_token_settings(Cairn__Native__SurveyResponse *whole, const Cairn__Native__SurveyResponse *part)
{
    bool ok = true;

    for (const char *at = part->token_settings, *end; ok && (end = strchr(at, ' ')) != NULL; at = end + 1) {
        size_t name = strcspn(at, "= ");
        const char *other = memmem(whole->token_settings, strlen(whole->token_settings), at, name + 1);
        /* The others could differ in earlier releases, and a warning would change the exit code of the check. */
        bool is_warning = strncmp(at, "oauth.roles.claim=", name + 1) == 0 ||
                          strncmp(at, "console.oidc.user.claim=", name + 1) == 0;
        char text[256];

        if (other != NULL && strncmp(other, at, (size_t)(end - at)) != 0) {
            (void)snprintf(text, sizeof text, "%.*s differs between nodes %u and %u, so they judge tokens differently",
                           (int)name, at, whole->node, part->node);
            ok = add_finding(whole, is_warning ? SEVERITY_WARNING : SEVERITY_NOTE, "oauth_settings_differ", text,
                             "set the same value on all nodes, and restart them");
        }
    }
    return ok;
}

bool merge_survey(Cairn__Native__SurveyResponse *whole, Cairn__Native__SurveyNode *node,
                  Cairn__Native__SurveyResponse *part, const char *why)
{
    size_t ordered = whole->n_findings;

    if (part != NULL ? !message_move(whole, part, "findings") : node->alive && !add_not_asked(whole, node->node, why)) {
        return false;
    }
    if (part != NULL && !compare_token_settings(whole, part)) {
        return false;
    }
    if (part != NULL) {
        whole->log_compresses &= part->log_compresses;
        take_logs(node, part);
        take_partitions(whole, part);
    }
    merge_order_findings(whole, ordered);
    explain_cut_links(whole);
    return part == NULL || take_decisions(whole, part);
}
