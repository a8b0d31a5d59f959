#include <cairn/operate.h>

#include "client/src/admin/admin_result.h"
#include "proto/native/operate.pb-c.h"

int cairn_admin_node_report(struct cairn_client *client, const struct cairn_node_info *node, uint32_t timeout_ms,
                            struct cairn_node_report **report, struct cairn_error *error)
{
    Cairn__Native__ReportRequest m = CAIRN__NATIVE__REPORT_REQUEST__INIT;
    Cairn__Native__ReportResponse *in = NULL;
    int rv = ARGUMENTS("node report", error, {"node", node}, {"report", report});

    if (rv == 0) {
        rv = admin_ask_node(client, node, &m, timeout_ms, "node report", &in, error);
    }
    if (rv != 0) {
        return rv;
    }
    *report = admin_result_new(&in->base, sizeof **report);
    if (*report == NULL) {
        return error_set(error, ERR_NOMEM, "node report: out of memory");
    }
    **report = (struct cairn_node_report){in->metrics.data, in->metrics.len, in->log.data,
                                          in->log.len,      in->config.data, in->config.len};
    return 0;
}

void cairn_node_report_free(struct cairn_node_report *report)
{
    admin_result_free(report);
}
