/* For "cairn cluster check" only: probes the nodes' advertised listeners from this machine. */
#ifndef CAIRN_CLIENT_SRC_ADMIN_LISTENERS_H
#define CAIRN_CLIENT_SRC_ADMIN_LISTENERS_H

#include <cairn/operate.h>

#include "proto/native/listener_probe.h"

#define ADMIN_PROBE_TIMEOUT_MS 2000

/* Sets the outcome of each of @n listeners. Blocks. False: out of memory or file descriptors. */
bool admin_probe_listeners(const struct uuid *cluster, Cairn__Native__ProbedListener **listeners, size_t n);

/* cairn_admin_survey() for findings, with those of the probes. A listener that this machine reaches only on some nodes
 * is a note, because that may be intended. The listener @required (may be NULL) must work on all, or it is a warning.
 */
int admin_survey_with_probes(struct cairn_client *client, const char *required, uint32_t timeout_ms,
                             struct cairn_survey **survey, struct cairn_error *error);

#endif
