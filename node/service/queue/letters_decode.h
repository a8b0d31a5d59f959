/* Dead letters whose keys and values are decoded with their schemas. The node that receives the request does that, so
 * the leaders may run any release. Hub thread. */
#ifndef CAIRN_SERVICE_LETTERS_DECODE_H
#define CAIRN_SERVICE_LETTERS_DECODE_H

#include "node/service/queue/service_queue.h"

/* As service_dead_letters(), for a request with `schema`. @ctx is borrowed until @done. A redrive or discard selects
 * by the decoded key, but returns the letters as they are stored. */
void service_decoded_dead_letters(struct service *s, const struct service_context *ctx,
                                  const Cairn__Native__DeadLettersRequest *request, service_letters_cb done,
                                  void *data);

#endif
