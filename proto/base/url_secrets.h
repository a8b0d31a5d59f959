/* URLs can have a password before their host, a token or a signature in their query, and a token in their path, as
 * those of webhooks do. Any thread. */
#ifndef CAIRN_BASE_URL_SECRETS_H
#define CAIRN_BASE_URL_SECRETS_H

#include <stddef.h>

/* Overwrites these parts of each URL in @text with asterisks. Only HTTP's paths count: others name buckets and files.
 * A blank, a quote or a backslash ends a URL, so JSON and log lines stay valid. */
void url_secrets_hide(char *text, size_t size);
/* Leaves the paths, for an operator who checks a node's own configuration. */
void url_credentials_hide(char *text, size_t size);

#endif
