/* The findings about erasure. Hub thread. */
#ifndef CAIRN_SERVICE_CHECK_ERASURE_H
#define CAIRN_SERVICE_CHECK_ERASURE_H

#include "node/service/health/service_check.h"

void check_erasure_deadline(struct check *c);
void check_erasure_blocked(struct check *c);
void check_erasure_expected(struct check *c);
void check_erasure_restored(struct check *c);

#endif
