#include "tests/sim/fleet/fleet_caller.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/native/merge.h"
#include "proto/native/operate.pb-c.h"
#include "tests/sim/fleet/fleet_bank.h"

#define TICK_MS 2
#define TIMEOUT_MS 15000 /* longer than a node repeats a request by itself, so that none takes effect later */
#define CONNECT_NS SIM_S
#define PAUSE_NS (300 * SIM_MS)
#define LIMIT_NS (120 * SIM_S)
#define CONFIGS_MAX 8
#define TEXT(text) ((char *)(uintptr_t)(text))

static void forget_answer(struct caller *c)
{
    message_free(c->answer);
    free((void *)(uintptr_t)c->payload);
    c->answer = NULL;
    c->payload = NULL;
}

static void request_done(void *data, int status, const struct frame *frame)
{
    struct caller *c = data;

    c->state = CALLER_IDLE;
    c->status = status != 0 ? status : frame->header.status;
    if (c->status != 0) {
        return;
    }
    uint8_t *payload = malloc(frame->header.payload_length + 1);
    c->answer = protobuf_c_message_unpack(call_row_for(c->request->message).response, NULL,
                                          frame->header.message_length, frame->message);
    assert(payload != NULL && c->answer != NULL);
    c->payload_size = frame->header.payload_length;
    c->payload = c->payload_size > 0 ? memcpy(payload, frame->payload, c->payload_size) : payload;
    c->status = message_first_error(c->answer);
}

static void tick(void *data)
{
    struct caller *c = data;
    const struct caller_request *r = c->request;

    if (c->state == CALLER_SENDING && client_request(c->net, c->node, call_row_for(r->message).call, r->message,
                                                     r->payload, r->payload_size, TIMEOUT_MS, request_done, c) == 0) {
        c->state = CALLER_WAITING;
    }
}

static void *start(struct env *env, struct workload *w)
{
    struct caller *c = calloc(1, sizeof *c);

    assert(c != NULL);
    c->fleet = fleet_of(w);
    c->net = client_net_new(env, w);
    client_tick_start(&c->tick, env, TICK_MS, tick, c);
    return c;
}

static void abandon(void *client)
{
    forget_answer(client);
    client_net_abandon(((struct caller *)client)->net);
    free(client);
}

static bool is_running(void *machine)
{
    return ((struct fleet_machine *)machine)->clients[0] != NULL;
}

struct caller *caller_start(struct fleet *c, const char *host)
{
    static const struct client_kind kind = {.name = "caller", .start = start, .abandon = abandon};
    struct fleet_machine *m = fleet_clients_start(c, host, &kind, 1);

    (void)sim_world_run_until_true(c->world, is_running, m, LIMIT_NS);
    return m->clients[0];
}

static bool is_sent(void *caller)
{
    return ((struct caller *)caller)->state != CALLER_SENDING;
}

static bool is_answered(void *caller)
{
    return ((struct caller *)caller)->state == CALLER_IDLE;
}

/* As a random node sees it, which may be wrong. 0: it knows none. */
static unsigned leader_of(struct fleet *f, uint64_t group)
{
    struct cluster *cluster = fleet_node_cluster(&f->nodes[fleet_draw(f, 0, f->n - 1)]);

    return cluster != NULL ? cluster_leader_of(cluster, group, NULL) : 0;
}

const void *caller_try(struct caller *c, const struct caller_request *request)
{
    struct fleet *f = c->fleet;

    forget_answer(c);
    c->request = request;
    c->may_be_stale = fleet_has_deposed_leader(f);
    c->status = ERR_LEADER_NOT_READY;
    c->node = request->node != 0 ? request->node : leader_of(f, request->group);
    c->state = c->node != 0 ? CALLER_SENDING : CALLER_IDLE;
    if (!sim_world_run_until_true(f->world, is_sent, c, CONNECT_NS)) {
        c->state = CALLER_IDLE;
    }
    if (c->state == CALLER_WAITING && fleet_draw(f, 0, 99) < c->fault_percent) {
        sim_world_run_for(f->world, fleet_draw(f, 0, 3000) * SIM_US);
        f->bank.group = request->group;
        bank_fault(f, NULL);
        c->may_be_stale = true;
        c->fault_ns = sim_world_now(f->world);
    }
    if (!sim_world_run_until_true(f->world, is_answered, c, LIMIT_NS)) {
        oracle_violation(f->oracle, "a request of the script neither ends nor times out");
    }
    c->may_be_stale |= fleet_has_deposed_leader(f);
    if (c->status == 0 || c->status == request->expected_error) {
        return c->answer;
    }
    fleet_start_nodes(f);
    sim_world_run_for(f->world, PAUSE_NS);
    return NULL;
}

const void *caller_ask(struct caller *c, const struct caller_request *request)
{
    uint64_t end_ns = sim_world_now(c->fleet->world) + LIMIT_NS;

    for (c->in_doubt = false;; c->in_doubt = true) {
        const void *answer = caller_try(c, request);
        if (c->status == 0 || c->status == request->expected_error) {
            return answer;
        }
        if (sim_world_now(c->fleet->world) > end_ns) {
            oracle_violation(c->fleet->oracle, "no progress: %s keeps failing with %s",
                             ((const ProtobufCMessage *)request->message)->descriptor->short_name, err_name(c->status));
        }
    }
}

void caller_set_group_config(struct caller *c, const char *group, const char *name, const char *value)
{
    Cairn__Native__ClusterConfigRequest m = CAIRN__NATIVE__CLUSTER_CONFIG_REQUEST__INIT;
    Cairn__Native__KeyValue change = CAIRN__NATIVE__KEY_VALUE__INIT;
    char key[80];

    (void)snprintf(key, sizeof key, "group.%s.%s", group, name);
    change.key = key;
    change.value = TEXT(value);
    m.changes = &(Cairn__Native__KeyValue *){&change};
    m.n_changes = 1;
    (void)caller_ask(c, &(struct caller_request){.group = METADATA_GROUP, .message = &m});
}

void caller_create_topic(struct caller *c, const char *name, const char *const settings[][2], size_t n)
{
    Cairn__Native__CreateTopicRequest m = CAIRN__NATIVE__CREATE_TOPIC_REQUEST__INIT;
    Cairn__Native__KeyValue configs[CONFIGS_MAX];
    Cairn__Native__KeyValue *pointers[CONFIGS_MAX];

    assert(n <= CONFIGS_MAX);
    for (size_t i = 0; i < n; i++) {
        pointers[i] = &configs[i];
        cairn__native__key_value__init(&configs[i]);
        configs[i].key = TEXT(settings[i][0]);
        configs[i].value = TEXT(settings[i][1]);
    }
    m.name = TEXT(name);
    m.partitions = 1;
    m.replication = c->fleet->workload.replication;
    m.configs = pointers;
    m.n_configs = n;
    (void)caller_ask(
        c, &(struct caller_request){.group = METADATA_GROUP, .message = &m, .expected_error = ERR_TOPIC_EXISTS});
}

uint64_t caller_find_coordinator(struct caller *c, const char *group)
{
    Cairn__Native__FindCoordinatorRequest m = CAIRN__NATIVE__FIND_COORDINATOR_REQUEST__INIT;

    m.groups = &(char *){TEXT(group)};
    m.n_groups = 1;
    (void)caller_ask(c, &(struct caller_request){.group = METADATA_GROUP, .message = &m});
    return fleet_coordinator(fleet_await_metadata(c->fleet), group);
}
