/* URLs can have a password before their host, and a token or a signature in their query. Any thread. */
#ifndef CAIRN_BASE_URL_SECRETS_H
#define CAIRN_BASE_URL_SECRETS_H

#include <stddef.h>

/* Overwrites these parts of each URL in @text with asterisks. A blank, a quote or a backslash ends a URL, so JSON and
 * log lines stay valid. */
void url_secrets_hide(char *text, size_t size);

#endif
