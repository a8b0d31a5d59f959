/* A directory with two private authorities, one for nodes and one for clients, and the certificates that they made:
 *
 *     nodes-ca.crt, nodes-ca.key, clients-ca.crt, clients-ca.key
 *     node-ID/       node.crt, node.key, nodes-ca.crt, clients-ca.crt     (a node's tls.dir)
 *     client-NAME/   client.crt, client.key, nodes-ca.crt
 *
 * While an authority is replaced, its .crt has the new one and then the old one. The key is the new one's.
 * Functions return false after they have printed the error. */
#ifndef CAIRN_CLI_AUTHORITY_H
#define CAIRN_CLI_AUTHORITY_H

#include <jansson.h>

#include "proto/tls/tls_issue.h"

#define AUTHORITY_DAYS 3650

enum holder { HOLDER_NODE, HOLDER_CLIENT, HOLDERS };

struct authorities {
    const char *dir;
    struct tls_pair of[HOLDERS];
    json_t *written; /* the paths of all files that have changed */
};

bool authorities_open(struct authorities *a, const char *dir); /* makes what is missing; always close it */
void authorities_close(struct authorities *a);
bool authority_add(struct authorities *a, enum holder holder);
bool authority_drop_old(struct authorities *a, enum holder holder);
/* A certificate that exists stays, unless @renew. @name: a node's id, or a client's name. @hosts: as in tls_order. With
 * @keep_hosts the new certificate also has those of the old one; otherwise a warning names those that it lacks. */
bool authority_issue(struct authorities *a, enum holder holder, const char *name, const char *hosts, bool keep_hosts,
                     uint32_t days, bool renew);
/* Copy the certificates of the authorities into the directories of all holders. */
bool authorities_spread(struct authorities *a);

#endif
