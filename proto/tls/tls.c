#include "proto/tls/tls.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#define RECORD_EXTRA_BYTES 32 /* header and tag of a record, at most */

static const char *const mode_names[] = {"off", "accepted", "preferred", "required"};

enum tls_mode tls_mode_of(const char *text)
{
    enum tls_mode mode = TLS_REQUIRED;

    while (mode > TLS_OFF && strcmp(text, mode_names[mode]) != 0) {
        mode--;
    }
    return mode;
}

const char *tls_mode_name(enum tls_mode mode)
{
    return mode_names[mode];
}

const char *tls_date(int64_t ms, char out[TLS_DATE_SIZE])
{
    time_t seconds = (time_t)(ms / 1000);
    struct tm tm = {0};

    gmtime_r(&seconds, &tm);
    strftime(out, TLS_DATE_SIZE, "%Y-%m-%d %H:%M UTC", &tm);
    return out;
}

/* ---- contexts ---- */

static int read_files(const struct tls_library *library, struct tls_source *source, char *errmsg)
{
    char why[ERRMSG_SIZE];
    int missing = 0;

    for (enum tls_file f = 0; f < TLS_FILES; f++) {
        bool optional = f == TLS_FOREIGN || (f == TLS_TRUSTED && source->role == TLS_SERVER);
        const char *path = source->paths[f];
        int rv = path == NULL ? 0 : library->read_file(library, path, f == TLS_KEY, &source->texts[f], why);
        if (rv == 0 || (rv == ERR_NOT_FOUND && optional)) {
            continue;
        }
        if (missing++ == 0) {
            strcpy(errmsg, why);
        }
        if (rv != ERR_NOT_FOUND || (f == TLS_KEY && missing == 2)) {
            return rv;
        }
    }
    return missing > 0 ? ERR_CONFIG : 0;
}

int tls_load(const struct tls_library *library, struct tls_source *source, const uint8_t *known, int64_t now_ms,
             struct tls_context **out, char *errmsg)
{
    uint8_t digest[SHA256_SIZE];
    struct sha256 hash;
    int rv = read_files(library, source, errmsg);

    *out = NULL;
    sha256_init(&hash);
    for (enum tls_file f = 0; f < TLS_FILES; f++) {
        const char *text = source->texts[f] != NULL ? source->texts[f] : "-";
        sha256_update(&hash, text, strlen(text) + 1);
    }
    sha256_final(&hash, digest);
    if (rv == 0 && (known == NULL || memcmp(known, digest, sizeof digest) != 0)) {
        rv = library->context_new(library, source, now_ms, out, errmsg);
    }
    if (*out != NULL) {
        memcpy((*out)->digest, digest, sizeof digest);
    }
    for (enum tls_file f = 0; f < TLS_FILES; f++) {
        if (source->texts[f] != NULL) {
            explicit_bzero(source->texts[f], strlen(source->texts[f]));
        }
        free(source->texts[f]);
        source->texts[f] = NULL;
    }
    return rv;
}

void tls_context_free(struct tls_context *context)
{
    if (context != NULL) {
        context->library->context_free(context);
    }
}

bool tls_usable(const struct tls_context *context, int64_t now_ms)
{
    return context != NULL && now_ms < context->until_ms;
}

/* ---- sessions ---- */

void tls_session_free(struct tls_session *session)
{
    if (session != NULL) {
        buf_release(session->out);
        session->library->session_free(session);
    }
}

static bool reserve(struct tls_session *s, size_t more)
{
    struct buf *larger;

    if (s->out != NULL && s->out->capacity - s->out_size >= more) {
        return true;
    }
    larger = buf_new(s->pool, 2 * s->out_size + more);
    if (larger == NULL) {
        return false;
    }
    if (s->out != NULL) {
        memcpy(larger->data, s->out->data, s->out_size);
        buf_release(s->out);
    }
    s->out = larger;
    return true;
}

bool tls_emit(struct tls_session *session, const void *data, size_t size)
{
    if (!reserve(session, size)) {
        return false;
    }
    memcpy(session->out->data + session->out_size, data, size);
    session->out_size += size;
    return true;
}

struct buf *tls_take(struct tls_session *session, struct iovec *bytes)
{
    struct buf *out = session->out;

    *bytes = (struct iovec){out != NULL ? out->data : NULL, session->out_size};
    session->out = NULL;
    session->out_size = 0;
    return out;
}

/* Move forward by @size bytes of the first piece, and past empty pieces. */
static void advance(struct iovec **iov, size_t *n, size_t size)
{
    if (size > 0) {
        (*iov)->iov_base = (uint8_t *)(*iov)->iov_base + size;
        (*iov)->iov_len -= size;
    }
    while (*n > 0 && (*iov)->iov_len == 0) {
        (*iov)++;
        (*n)--;
    }
}

int tls_write(struct tls_session *session, struct iovec **iov, size_t *n, size_t max_bytes)
{
    uint8_t joined[TLS_RECORD_BYTES];
    size_t left = 0;
    int rv = 0;

    advance(iov, n, 0);
    for (size_t i = 0; i < *n && left < max_bytes; i++) {
        left += MIN((*iov)[i].iov_len, max_bytes - left);
    }
    if (!reserve(session, left + (left / TLS_RECORD_BYTES + 1) * RECORD_EXTRA_BYTES)) {
        return ERR_NOMEM;
    }
    while (left > 0 && rv == 0) {
        size_t size = MIN(left, TLS_RECORD_BYTES);
        const uint8_t *record = (*iov)->iov_len >= size ? (*iov)->iov_base : joined;
        for (size_t at = 0; at < size;) {
            size_t part = MIN((*iov)->iov_len, size - at);
            if (record == joined) {
                memcpy(joined + at, (*iov)->iov_base, part);
            }
            advance(iov, n, part);
            at += part;
        }
        rv = session->library->write(session, record, size);
        left -= size;
    }
    return rv;
}
