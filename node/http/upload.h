/* The streaming form of the REST Proxy's produce route: records arrive in a chunked body, and their reports leave while
 * the body goes on. libmicrohttpd responds only after a whole body. So it only decodes the chunks and sends them to the
 * hub, which writes the response to the connection itself. The connection ends with the stream. */
#ifndef CAIRN_HTTP_UPLOAD_H
#define CAIRN_HTTP_UPLOAD_H

#include "node/http/http_internal.h"

#define UPLOAD_IDLE_TIMEOUT_S 300U

/* The library's thread. @size 0 ends the body, and must be the last call. False: the node is closing, or out of memory.
 */
bool upload_post(struct http_request *r, const char *bytes, size_t size);

/* Hub. Begin a stream for the identified request @r, which is read inside the call. False: it cannot be served. */
bool upload_open(struct http_request *r);
/* Hub. End the stream on this connection with an error now, instead of at its next record. */
void upload_login_revoked(struct relays *relays, uint64_t relay);
/* Hub. The node is closing: the streams leave http.uploads as soon as their work has returned. */
void uploads_end(struct http *h);

#endif
