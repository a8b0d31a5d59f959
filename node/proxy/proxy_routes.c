/* The paths of the API, and the responses that describe the cluster from this node's metadata. Names of topics need no
 * escapes in JSON or in a URL. */
#include <stdlib.h>
#include <string.h>

#include <microhttpd.h>

#include "node/fsm/metadata/topic_config.h"
#include "node/proxy/proxy_internal.h"
#include "node/service/service_listeners.h"
#include "node/service/service_rights.h"
#include "node/service/service_view.h"
#include "proto/base/address.h"

#define PATH_SIZE 1024

static const char *boolean(bool value)
{
    return value ? "true" : "false";
}

/* ---- what v3 has in every object. Paths are below that of the cluster ---- */

static void begin_object(const struct proxy *p, FILE *f, const char *kind, const char *path)
{
    (void)fprintf(f, "{\"kind\":\"%s\",\"metadata\":{\"self\":\"%s/v3/clusters/%s%s\",", kind, p->base, p->cluster,
                  path);
    (void)fprintf(f, "\"resource_name\":\"crn:///kafka=%s", p->cluster);
    for (const char *at = path; *at != '\0'; at += 1 + strcspn(at + 1, "/")) { /* "/topics/a" is "/topic=a" */
        int size = (int)strcspn(at + 1, "/");

        (void)fprintf(f, "%.*s=", size, at);
        at += 1 + size;
        (void)fprintf(f, "%.*s", (int)strcspn(at + 1, "/"), at + 1);
    }
    (void)fprintf(f, "\"},\"cluster_id\":\"%s\"", p->cluster);
}

static void print_link(const struct proxy *p, FILE *f, const char *name, const char *path, const char *more)
{
    (void)fprintf(f, ",\"%s\":{\"related\":\"%s/v3/clusters/%s%s%s\"}", name, p->base, p->cluster, path, more);
}

static void print_broker_link(const struct proxy *p, FILE *f, const char *name, uint32_t node)
{
    char id[16];

    if (node != 0) {
        (void)snprintf(id, sizeof id, "%u", node);
        print_link(p, f, name, "/brokers/", id);
    }
}

/* v2 has plain arrays. */
static void begin_list(const struct proxy *p, FILE *f, const char *kind, const char *list)
{
    if (p->v3) {
        (void)fprintf(
            f, "{\"kind\":\"%s\",\"metadata\":{\"self\":\"%s/v3/clusters%s%s%s%s%s\",\"next\":null},\"data\":", kind,
            p->base, list[0] != '\0' ? "/" : "", list[0] != '\0' ? p->cluster : "",
            p->topic[0] != '\0' ? "/topics/" : "", p->topic, list);
    }
    (void)fputc('[', f);
}

static void end_list(const struct proxy *p, FILE *f)
{
    (void)fputs(p->v3 ? "]}" : "]", f);
}

/* ---- the cluster and its brokers ---- */

static void get_cluster(struct proxy *p, struct json_printer *out, const struct metadata_topic *t)
{
    begin_object(p, out->f, "KafkaCluster", "");
    print_broker_link(p, out->f, "controller", service_controller(p->task->service, NULL));
    print_link(p, out->f, "acls", "", "/acls");
    print_link(p, out->f, "brokers", "", "/brokers");
    print_link(p, out->f, "broker_configs", "", "/broker-configs");
    print_link(p, out->f, "consumer_groups", "", "/consumer-groups");
    print_link(p, out->f, "topics", "", "/topics");
    print_link(p, out->f, "partition_reassignments", "", "/topics/-/partitions/-/reassignment");
    (void)fputc('}', out->f);
}

static void get_clusters(struct proxy *p, struct json_printer *out, const struct metadata_topic *t)
{
    begin_list(p, out->f, "KafkaClusterList", "");
    get_cluster(p, out, t);
    end_list(p, out->f);
}

/* The broker's address on the first Kafka listener of this node. */
static void print_address(const struct proxy *p, struct json_printer *out, uint32_t node)
{
    struct service_listener listeners[METADATA_LISTENERS_MAX];
    struct service_context ctx = p->ctx;
    char host[METADATA_ADDRESS_MAX];
    char port[8];

    ctx.listener = service_kafka_listeners(p->task->service, listeners) > 0 ? listeners[0].name : NULL;
    bool known = ctx.listener != NULL &&
                 address_split(service_address(p->task->service, &ctx, node), host, sizeof host, port, sizeof port);
    (void)fputs(",\"host\":", out->f);
    proxy_print_text(out, known ? host : NULL);
    if (known) {
        (void)fprintf(out->f, ",\"port\":%ld", strtol(port, NULL, 10));
    } else {
        (void)fputs(",\"port\":null", out->f);
    }
}

static void print_broker(const struct proxy *p, struct json_printer *out, const struct metadata_node *node)
{
    char path[PATH_SIZE];

    (void)snprintf(path, sizeof path, "/brokers/%u", node->node);
    begin_object(p, out->f, "KafkaBroker", path);
    (void)fprintf(out->f, ",\"broker_id\":%u,\"rack\":", node->node);
    proxy_print_text(out, node->rack[0] != '\0' ? node->rack : NULL);
    print_address(p, out, node->node);
    print_link(p, out->f, "configs", path, "/configs");
    print_link(p, out->f, "partition_replicas", path, "/partition-replicas");
    (void)fputc('}', out->f);
}

static void get_broker(struct proxy *p, struct json_printer *out, const struct metadata_topic *t)
{
    const struct metadata_node *node = metadata_fsm_node(service_metadata(p->task->service), (uint32_t)p->number);

    if (node == NULL) {
        proxy_fail(p, PROXY_NO_ROUTE, "broker %d does not exist", p->number);
    } else {
        print_broker(p, out, node);
    }
}

static void get_brokers(struct proxy *p, struct json_printer *out, const struct metadata_topic *t)
{
    const struct metadata_fsm *m = service_metadata(p->task->service);
    const char *comma = "";

    (void)fputs(p->v3 ? "" : "{\"brokers\":", out->f);
    begin_list(p, out->f, "KafkaBrokerList", "/brokers");
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *node = metadata_fsm_node_at(m, i);

        if (!service_node_presumed_alive(p->task->service, node->node)) {
            continue;
        }
        (void)fputs(comma, out->f);
        comma = ",";
        if (p->v3) {
            print_broker(p, out, node);
        } else {
            (void)fprintf(out->f, "%u", node->node);
        }
    }
    (void)fputs("]}", out->f);
}

/* ---- topics and partitions ---- */

static void print_partition(const struct proxy *p, FILE *f, const struct metadata_partition *part)
{
    uint32_t leader = service_leader_of(p->task->service, part->group, NULL);
    char path[PATH_SIZE];

    if (p->v3) {
        (void)snprintf(path, sizeof path, "/topics/%s/partitions/%u", p->topic, part->partition);
        begin_object(p, f, "KafkaPartition", path);
        (void)fprintf(f, ",\"topic_name\":\"%s\",\"partition_id\":%u", p->topic, part->partition);
        print_broker_link(p, f, "leader", leader);
        print_link(p, f, "replicas", path, "/replicas");
        print_link(p, f, "reassignment", path, "/reassignment");
        (void)fputc('}', f);
        return;
    }
    (void)fprintf(f, "{\"partition\":%u,\"leader\":%d,\"replicas\":[", part->partition, leader != 0 ? (int)leader : -1);
    for (uint32_t i = 0; i < part->n_replicas; i++) {
        uint32_t node = part->replicas[i].node;

        (void)fprintf(f, "%s{\"broker\":%u,\"leader\":%s,\"in_sync\":%s}", i > 0 ? "," : "", node,
                      boolean(node == leader), boolean(service_node_presumed_alive(p->task->service, node)));
    }
    (void)fputs("]}", f);
}

static void get_partition(struct proxy *p, struct json_printer *out, const struct metadata_topic *t)
{
    print_partition(p, out->f, &t->partitions[p->number]);
}

static void get_partitions(struct proxy *p, struct json_printer *out, const struct metadata_topic *t)
{
    begin_list(p, out->f, "KafkaPartitionList", "/partitions");
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        (void)fputs(i > 0 ? "," : "", out->f);
        print_partition(p, out->f, &t->partitions[i]);
    }
    end_list(p, out->f);
}

static void get_topic_v2(struct proxy *p, struct json_printer *out, const struct metadata_topic *t)
{
    bool may = service_may(p->task->service, &p->ctx, ACL_DESCRIBE_CONFIGS, ACL_TOPIC, t->name);
    uint32_t n = 0;
    const struct topic_config_key *keys = topic_config_keys(&n);

    (void)fprintf(out->f, "{\"name\":\"%s\",\"configs\":{", t->name);
    for (uint32_t i = 0; may && i < n; i++) {
        (void)fprintf(out->f, "%s\"%s\":", i > 0 ? "," : "", keys[i].key);
        proxy_print_text(out, topic_config_to_kafka(keys[i].key, metadata_topic_config(t, keys[i].key)));
    }
    (void)fputs("},\"partitions\":", out->f);
    get_partitions(p, out, t);
    (void)fputc('}', out->f);
}

static void get_topic_v3(struct proxy *p, struct json_printer *out, const struct metadata_topic *t)
{
    char path[PATH_SIZE];

    (void)snprintf(path, sizeof path, "/topics/%s", t->name);
    begin_object(p, out->f, "KafkaTopic", path);
    (void)fprintf(out->f, ",\"topic_name\":\"%s\",\"is_internal\":%s,\"replication_factor\":%u,\"partitions_count\":%u",
                  t->name, boolean(strcmp(t->name, METADATA_AUDIT_TOPIC) == 0), t->replication, t->n_partitions);
    print_link(p, out->f, "partitions", path, "/partitions");
    print_link(p, out->f, "configs", path, "/configs");
    print_link(p, out->f, "partition_reassignments", path, "/partitions/-/reassignment");
    (void)fputc('}', out->f);
}

static void get_topics(struct proxy *p, struct json_printer *out, const struct metadata_topic *t)
{
    const char *comma = "";

    begin_list(p, out->f, "KafkaTopicList", "/topics");
    list_for_each (pos, metadata_fsm_topics(service_metadata(p->task->service))) {
        const struct metadata_topic *each = list_entry(pos, struct metadata_topic, link);

        if (!service_sees_topic(p->task->service, &p->ctx, each->name)) {
            continue;
        }
        (void)fputs(comma, out->f);
        comma = ",";
        if (p->v3) {
            get_topic_v3(p, out, each);
        } else {
            (void)fprintf(out->f, "\"%s\"", each->name);
        }
    }
    end_list(p, out->f);
}

/* ---- paths ---- */

/* C stands for the cluster's id, T for a topic, and N for a number. */
static const struct proxy_route routes[] = {
    {"POST", "/topics/T", NULL},
    {"POST", "/topics/T/partitions/N", NULL},
    {"POST", "/v3/clusters/C/topics/T/records", NULL},
    {"GET", "/topics", get_topics},
    {"GET", "/topics/T", get_topic_v2},
    {"GET", "/topics/T/partitions", get_partitions},
    {"GET", "/topics/T/partitions/N", get_partition},
    {"GET", "/brokers", get_brokers},
    {"GET", "/v3/clusters", get_clusters},
    {"GET", "/v3/clusters/C", get_cluster},
    {"GET", "/v3/clusters/C/brokers", get_brokers},
    {"GET", "/v3/clusters/C/brokers/N", get_broker},
    {"GET", "/v3/clusters/C/topics", get_topics},
    {"GET", "/v3/clusters/C/topics/T", get_topic_v3},
    {"GET", "/v3/clusters/C/topics/T/partitions", get_partitions},
    {"GET", "/v3/clusters/C/topics/T/partitions/N", get_partition},
};

struct arguments {
    char cluster[PATH_SIZE];
    char topic[PATH_SIZE];
    int32_t number;
};

/* @prefix: more segments may follow. */
static bool matches(const char *pattern, const char *path, bool prefix, struct arguments *out)
{
    out->cluster[0] = out->topic[0] = '\0';
    out->number = -1;
    for (; *pattern != '\0'; pattern++) {
        size_t size = strcspn(path, "/?");

        if (*pattern == 'N' && size > 0 && size < 10 && strspn(path, "0123456789") == size) {
            out->number = (int32_t)strtol(path, NULL, 10);
        } else if ((*pattern == 'C' || *pattern == 'T') && size > 0) {
            char *text = *pattern == 'C' ? out->cluster : out->topic;

            (void)snprintf(text, PATH_SIZE, "%.*s", (int)size, path);
            if (MHD_http_unescape(text) != strlen(text)) {
                return false;
            }
        } else if (*pattern == *path && *pattern != 'N') {
            size = 1;
        } else {
            return false;
        }
        path += size;
    }
    return (prefix && *path == '/') || strcspn(path + (*path == '/'), "?") == 0;
}

/* Confluent Server and Confluent Cloud serve v3 below /kafka. */
static const char *without_prefix(const char *target)
{
    return strncmp(target, "/kafka/v3", strlen("/kafka/v3")) == 0 ? target + strlen("/kafka") : target;
}

bool proxy_is_v3(const char *target)
{
    struct arguments a;

    return matches("/v3", without_prefix(target), true, &a);
}

bool proxy_serves(const char *target)
{
    struct arguments a;

    return matches("/topics", target, true, &a) || proxy_is_v3(target) || matches("/brokers", target, true, &a) ||
           matches("/consumers", target, true, &a);
}

bool proxy_is_stream(const char *method, const char *target)
{
    struct arguments a;

    return strcmp(method, "POST") == 0 && matches("/v3/clusters/C/topics/T/records", without_prefix(target), false, &a);
}

static void use_arguments(struct proxy *p, const struct arguments *a)
{
    p->number = a->number;
    if (a->cluster[0] != '\0' && strcmp(a->cluster, p->cluster) != 0) {
        proxy_fail(p, PROXY_NO_ROUTE, "Cluster not found: the id of this cluster is %s", p->cluster);
    } else if (strlen(a->topic) > METADATA_NAME_MAX) {
        proxy_fail(p, PROXY_NO_TOPIC, "Topic not found: the name is too long");
    } else {
        memcpy(p->topic, a->topic, strlen(a->topic) + 1);
    }
}

void proxy_find_route(struct proxy *p, const char *method, const char *target)
{
    bool known = false;
    struct arguments a;

    p->v3 = proxy_is_v3(target);
    target = without_prefix(target);
    for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++) {
        if (!matches(routes[i].path, target, false, &a)) {
            continue;
        }
        if (strcmp(routes[i].method, method) == 0) {
            p->route = &routes[i];
            use_arguments(p, &a);
            return;
        }
        known = true;
    }
    if (matches("/consumers", target, true, &a) || matches("/topics/T/partitions/N/messages", target, true, &a) ||
        matches("/v3/clusters/C/consumer-groups", target, true, &a)) {
        proxy_fail(p, PROXY_NOT_IMPLEMENTED,
                   "Cairn does not have the consumer API of the REST Proxy: consume with a Kafka client");
    } else {
        proxy_fail(p, known ? PROXY_BAD_METHOD : PROXY_NO_ROUTE,
                   "Cairn does not have this %s: of the REST Proxy's API, it serves only producing, and describing "
                   "topics and the cluster. See /docs/build/http",
                   known ? "method for the path" : "path");
    }
}
