/* For the cairn command only: the calls for mirrors. The caller frees each answer with message_free(). @error must not
 * be NULL. Errors: those of the calls. */
#ifndef CAIRN_CLIENT_SRC_ADMIN_MIRROR_H
#define CAIRN_CLIENT_SRC_ADMIN_MIRROR_H

#include <cairn/client.h>
#include <cairn/consumer.h>

#include "proto/native/mirror_enums.h"

/* Asks every living node, and fails only if none answers. @name NULL: all mirrors. Also free() *@answers. */
int admin_describe_mirrors(struct cairn_client *client, const char *name, uint32_t timeout_ms,
                           Cairn__Native__DescribeMirrorsResponse ***answers, size_t *count, struct cairn_error *error);
int admin_change_mirror(struct cairn_client *client, const Cairn__Native__ChangeMirrorRequest *request,
                        Cairn__Native__ChangeMirrorResponse **answer, struct cairn_error *error);
int admin_check_mirror(struct cairn_client *client, Cairn__Native__ChangeMirrorRequest *change, uint32_t timeout_ms,
                       const char *what, Cairn__Native__CheckMirrorResponse **answer, struct cairn_error *error);

/* The producer of the record that cairn_records_next() returned last; -1: it is not part of a transaction. */
int64_t admin_transactional_producer(const struct cairn_records *records);

#endif
