#include "node/service/mirror/offset_import.h"

static void import_cancelled(struct task *t)
{
    struct service_import *import = t->state;

    import->done(import, ERR_SHUTDOWN);
}

static void import_done(struct task *t, void *data)
{
    struct service_import *import = t->state;

    task_finish(t);
    import->done(import, ((const struct offset_import *)data)->error);
}

void service_import_offsets(struct service *s, struct service_import *import)
{
    static const struct task_kind kind = {.cancelled = import_cancelled};
    struct offset_import copy = {import->group, import->round, import->offsets, import->n, .share = import->share};
    struct task *t = task_new(s, &kind);

    if (t == NULL) {
        import->done(import, task_new_error(s));
        return;
    }
    t->state = import;
    import_offsets(t, &copy, import_done);
}
