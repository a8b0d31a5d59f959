#include "node/daemon/report.h"

#include <stdlib.h>

static void collected(struct metrics *m)
{
    struct report *r = container_of(m, struct report, metrics);
    struct service_report *request = r->request;
    struct metrics_text text = m->text;
    char *log = log_file_newest(r->log);
    char *config = NULL;
    size_t size;
    FILE *out = open_memstream(&config, &size);

    if (out != NULL) {
        config_print_sources(r->config, out);
        fclose(out);
    }
    r->request = NULL;
    request->error = m->complete && log != NULL && config != NULL ? 0 : ERR_NOMEM;
    request->metrics = text.data;
    request->metrics_size = text.size;
    request->log = log;
    request->config = config;
    request->done(request);
    metrics_text_close(&text);
    free(config);
    free(log);
}

static void run(struct service_reporter *reporter, struct service *s, struct service_report *request)
{
    struct report *r = container_of(reporter, struct report, reporter);

    if (r->request != NULL) {
        request->error = ERR_BUSY;
        request->done(request);
        return;
    }
    r->request = request;
    r->metrics = (struct metrics){
        .service = s, .more = node_more_metrics, .more_data = r->node, .partitions_of = "*", .done = collected};
    metrics_collect(&r->metrics);
}

void report_serve(struct report *r, struct node *node, struct log_file *log, const struct config *config)
{
    *r = (struct report){.reporter.run = run, .node = node, .log = log, .config = config};
    service_on_report(node_service(node), &r->reporter);
}
