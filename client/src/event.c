/* Reports events to the program. */
#include "client/src/client.h"
#include "client/src/engine/events.h"

/* The public kinds have the same numbers as the engine's. */
#define SAME(name) _Static_assert((int)CAIRN_EVENT_##name == (int)ENGINE_##name, "the engine's kind")
SAME(NODE_LOST);
SAME(NODE_BACK);
SAME(CLUSTER_LOST);
SAME(CLUSTER_BACK);
SAME(METADATA_REFUSED);
SAME(GROUP_TROUBLE);
SAME(TOPIC_MISSING);
SAME(JOB_TROUBLE);

void client_event(struct driver *d, const struct engine_event *e)
{
    struct cairn_client *client = container_of(d, struct cairn_client, driver);
    bool names_group = e->kind == ENGINE_GROUP_TROUBLE || e->kind == ENGINE_JOB_TROUBLE;
    struct cairn_event event = {.kind = (enum cairn_event_kind)e->kind,
                                .code = e->code,
                                .text = e->text,
                                .node = e->node,
                                .address = e->address,
                                .topic = names_group ? "" : e->name,
                                .group = names_group ? e->name : ""};

    if (client->on_event != NULL) {
        client->on_event(client->on_event_arg, &event);
    }
}

const char *cairn_event_name(enum cairn_event_kind kind)
{
    switch (kind) {
    case CAIRN_EVENT_NODE_LOST:
        return "NODE_LOST";
    case CAIRN_EVENT_NODE_BACK:
        return "NODE_BACK";
    case CAIRN_EVENT_CLUSTER_LOST:
        return "CLUSTER_LOST";
    case CAIRN_EVENT_CLUSTER_BACK:
        return "CLUSTER_BACK";
    case CAIRN_EVENT_METADATA_REFUSED:
        return "METADATA_REFUSED";
    case CAIRN_EVENT_GROUP_TROUBLE:
        return "GROUP_TROUBLE";
    case CAIRN_EVENT_TOPIC_MISSING:
        return "TOPIC_MISSING";
    case CAIRN_EVENT_JOB_TROUBLE:
        return "JOB_TROUBLE";
    }
    return "UNKNOWN_EVENT";
}

struct event_task {
    struct cairn_client *client;
    void (*callback)(void *arg, const struct cairn_event *event);
    void *arg;
};

static void task_on_event(struct engine *engine, void *arg)
{
    const struct event_task *t = arg;

    t->client->on_event = t->callback;
    t->client->on_event_arg = t->arg;
    engine->watched = t->callback != NULL;
    if (t->callback != NULL) {
        engine_events_repeat(engine);
    }
}

int cairn_client_on_event(struct cairn_client *client, void (*callback)(void *arg, const struct cairn_event *event),
                          void *arg)
{
    struct event_task t = {.client = client, .callback = callback, .arg = arg};
    int rv = client_check(client, "on event", NULL);

    if (rv == 0) {
        driver_run(&client->driver, task_on_event, &t);
    }
    return rv;
}
