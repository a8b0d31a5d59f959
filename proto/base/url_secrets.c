#include "proto/base/url_secrets.h"

#include <string.h>
#include <strings.h>

#define AFTER_SCHEME "://"

static bool ends_url(char c)
{
    return (unsigned char)c <= ' ' || c == '"' || c == '\\';
}

/* Whether the text [@begin, @end) ends with @scheme. */
static bool has_scheme(const char *begin, const char *end, const char *scheme)
{
    size_t length = strlen(scheme);

    return (size_t)(end - begin) >= length && strncasecmp(end - length, scheme, length) == 0;
}

/* @url begins after its scheme. People forget to escape passwords, so everything before the last '@' counts as one. */
static void hide_in_url(char *url, size_t size, bool hides_path)
{
    char *at = url[0] != '/' ? memrchr(url, '@', size) : NULL;
    char *query = memchr(url, '?', size);
    char *path = hides_path ? memchr(url, '/', size) : NULL;

    if (query != NULL) {
        memset(query + 1, '*', size - (size_t)(query + 1 - url));
    }
    if (path != NULL) {
        char *end = url + size;
        while (strchr(":,;.)", end[-1]) != NULL) { /* the sentence's punctuation */
            end--;
        }
        memset(path + 1, '*', (size_t)(end - path - 1));
    }
    if (at != NULL) {
        memset(url, '*', (size_t)(at - url));
    }
}

static void hide_in_text(char *text, size_t size, bool hides_paths)
{
    char *end = text + size;

    while (text < end) {
        char *url = memmem(text, (size_t)(end - text), AFTER_SCHEME, strlen(AFTER_SCHEME));
        if (url == NULL) {
            return;
        }
        bool is_http = has_scheme(text, url, "http") || has_scheme(text, url, "https");
        url += strlen(AFTER_SCHEME);
        text = url;
        while (text < end && !ends_url(*text)) {
            text++;
        }
        if (text > url) {
            hide_in_url(url, (size_t)(text - url), hides_paths && is_http);
        }
    }
}

void url_secrets_hide(char *text, size_t size)
{
    hide_in_text(text, size, true);
}

void url_credentials_hide(char *text, size_t size)
{
    hide_in_text(text, size, false);
}
