/* What a connection tells login.c about the client's TLS certificate, which is a login too. */
#ifndef CAIRN_CLIENT_LOGIN_REFUSAL_H
#define CAIRN_CLIENT_LOGIN_REFUSAL_H

struct conn;

/* The connection has ended with @err and the driver's @text, which may be NULL. */
void login_note_failure(struct conn *conn, int err, const char *text);

#endif
