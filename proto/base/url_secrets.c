#include "proto/base/url_secrets.h"

#include <string.h>

#define AFTER_SCHEME "://"

static bool ends_url(char c)
{
    return (unsigned char)c <= ' ' || c == '"' || c == '\\';
}

/* @url begins after its scheme. People forget to escape passwords, so everything before the last '@' counts as one. */
static void hide_in_url(char *url, size_t size)
{
    char *at = url[0] != '/' ? memrchr(url, '@', size) : NULL;
    char *query = memchr(url, '?', size);

    if (query != NULL) {
        memset(query + 1, '*', size - (size_t)(query + 1 - url));
    }
    if (at != NULL) {
        memset(url, '*', (size_t)(at - url));
    }
}

void url_secrets_hide(char *text, size_t size)
{
    char *end = text + size;

    while (text < end) {
        char *url = memmem(text, (size_t)(end - text), AFTER_SCHEME, strlen(AFTER_SCHEME));
        if (url == NULL) {
            return;
        }
        url += strlen(AFTER_SCHEME);
        text = url;
        while (text < end && !ends_url(*text)) {
            text++;
        }
        if (text > url) {
            hide_in_url(url, (size_t)(text - url));
        }
    }
}
