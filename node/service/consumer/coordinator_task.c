/* A request to a coordinator on this node, as an operation of a task. */
#include "node/service/consumer/service_group.h"
#include "node/service/task/task.h"

struct coordinator_call {
    struct task_op op;
    struct service_context context;
    task_cb *cb;
};

static void free_groups(void *groups)
{
    service_groups_free(groups);
}

static void coordinator_call_done(struct service_groups *groups)
{
    struct coordinator_call *call = groups->data;

    task_op_complete(&call->op, call->cb, &groups->calls[0].op);
}

void task_on_coordinator(struct task *t, const char *client, const struct coordinator_op *op, task_cb *cb)
{
    struct coordinator_call *call = task_alloc(t, 1, sizeof *call);
    struct service_groups *groups = task_own(t, service_groups_new(1), free_groups);

    if (call == NULL || groups == NULL) {
        return;
    }
    call->context =
        (struct service_context){.who = &service_identity_node, .listener = "", .client = client, .address = ""};
    call->cb = cb;
    groups->calls[0].op = *op;
    groups->data = call;
    groups->done = coordinator_call_done;
    task_op_begin(t, &call->op, NULL);
    service_groups(t->service, &call->context, groups);
}
