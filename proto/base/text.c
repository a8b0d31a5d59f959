#include "proto/base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/utf8.h"

#define SPACE " \t\r\n"
#define READ_BYTES 4096

static int fail(int code, const char *why, char *errmsg)
{
    snprintf(errmsg, ERRMSG_SIZE, "%s", why);
    return code;
}

static void wipe(char *bytes, size_t size)
{
    if (bytes != NULL) {
        explicit_bzero(bytes, size);
    }
    free(bytes);
}

/* Also removes a byte order mark from the start of each line: concatenated files have several. */
static void normalize_lines(char *text, size_t size)
{
    size_t n = 0;

    for (size_t i = 0; i < size; i++) {
        if ((n == 0 || text[n - 1] == '\n') && strncmp(text + i, TEXT_BOM, TEXT_BOM_SIZE) == 0) {
            i += TEXT_BOM_SIZE - 1;
        } else if (text[i] != '\r') {
            text[n++] = text[i];
        } else if (text[i + 1] != '\n') {
            text[n++] = '\n';
        }
    }
    memset(text + n, 0, size - n);
}

static bool is_text(const char *bytes, size_t size)
{
    return memchr(bytes, '\0', size) == NULL && utf8_is_valid((const uint8_t *)bytes, size);
}

int text_check(const char *bytes, size_t size, uint64_t first_line, char *errmsg)
{
    if (size == 0 || is_text(bytes, size)) {
        return 0;
    }
    for (unsigned long long line = first_line;; line++) {
        const char *end = memchr(bytes, '\n', size);
        size_t length = end != NULL ? (size_t)(end + 1 - bytes) : size;

        if (!is_text(bytes, length)) {
            bool has_zero = memchr(bytes, '\0', length) != NULL;

            snprintf(errmsg, ERRMSG_SIZE, "line %llu %s; save the file as UTF-8", line,
                     has_zero ? "has a zero byte, as in UTF-16" : "is not valid UTF-8");
            return ERR_MALFORMED;
        }
        bytes += length;
        size -= length;
    }
}

int text_decode(const void *bytes, size_t size, char **out, char *errmsg)
{
    int rv = text_check(bytes, size, 1, errmsg);

    if (rv != 0) {
        return rv;
    }
    char *text = calloc(size + 1, 1);
    if (text == NULL) {
        return fail(ERR_NOMEM, "out of memory", errmsg);
    }
    memcpy(text, bytes, size);
    normalize_lines(text, size);
    *out = text;
    return 0;
}

static int fail_too_big(size_t max_bytes, char *errmsg)
{
    snprintf(errmsg, ERRMSG_SIZE, "the file must have at most %zu bytes", max_bytes);
    return ERR_TOO_BIG;
}

/* Tells without reading it, where that is possible. */
static bool is_too_big(int fd, size_t max_bytes)
{
    struct stat status;

    return fstat(fd, &status) == 0 && S_ISREG(status.st_mode) &&
           status.st_size - lseek(fd, 0, SEEK_CUR) > (off_t)max_bytes;
}

int text_read_fd(int fd, size_t max_bytes, char **out, char *errmsg)
{
    char *bytes = NULL;
    size_t capacity = 0;
    size_t size = 0;
    ssize_t n = 1;
    int rv = is_too_big(fd, max_bytes) ? fail_too_big(max_bytes, errmsg) : 0;

    while (rv == 0 && n != 0) {
        if (size == capacity) {
            capacity = 2 * capacity + READ_BYTES;
            char *larger = malloc(capacity);
            if (larger == NULL) {
                rv = fail(ERR_NOMEM, "out of memory", errmsg);
                break;
            }
            if (size > 0) {
                memcpy(larger, bytes, size);
            }
            wipe(bytes, size);
            bytes = larger;
        }
        n = read(fd, bytes + size, capacity - size);
        size += n > 0 ? (size_t)n : 0;
        if (n < 0 && errno != EINTR) {
            rv = fail(ERR_IO, strerrordesc_np(errno), errmsg);
        } else if (size > max_bytes) {
            rv = fail_too_big(max_bytes, errmsg);
        } else if (n > 0 && size == capacity && memchr(bytes, '\0', size) != NULL) {
            break; /* text_decode() refuses it, whatever follows */
        }
    }
    if (rv == 0) {
        rv = text_decode(bytes, size, out, errmsg);
    }
    wipe(bytes, size);
    return rv;
}

int text_read_file(const char *path, size_t max_bytes, char **out, char *errmsg)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return fail(errno == ENOENT ? ERR_NOT_FOUND : ERR_IO, strerrordesc_np(errno), errmsg);
    }
    int rv = text_read_fd(fd, max_bytes, out, errmsg);
    close(fd);
    return rv;
}

char *text_trim(char *text)
{
    size_t length = strlen(text);

    while (length > 0 && strchr(SPACE, text[length - 1]) != NULL) {
        text[--length] = '\0';
    }
    return text + strspn(text, SPACE);
}

char *text_unquote(char *text)
{
    text = text_trim(text);
    size_t length = strlen(text);
    if (length >= 2 && (text[0] == '"' || text[0] == '\'') && text[length - 1] == text[0]) {
        text[length - 1] = '\0';
        return text + 1;
    }
    return text;
}

/* The length of the comment at @at; 0 if there is none, or if it is not closed. */
static size_t comment_length(const char *at)
{
    if (strncmp(at, "//", 2) == 0) {
        return strcspn(at, "\n");
    }
    const char *end = strncmp(at, "/*", 2) == 0 ? strstr(at + 2, "*/") : NULL;
    return end == NULL ? 0 : (size_t)(end + 2 - at);
}

void text_blank_json_comments(char *json)
{
    bool in_string = false;

    for (char *at = json; *at != '\0'; at++) {
        if (in_string && *at == '\\' && at[1] != '\0') {
            at++;
        } else if (*at == '"') {
            in_string = !in_string;
        } else if (!in_string && *at == '/') {
            size_t length = comment_length(at);
            if (length == 0) {
                return; /* the JSON parser reports it */
            }
            for (size_t i = 0; i < length; i++) {
                at[i] = at[i] == '\n' ? '\n' : ' ';
            }
        }
    }
}

bool text_is_blank_or_comment(const char *line, size_t size)
{
    size_t i = 0;

    while (i < size && (line[i] == ' ' || line[i] == '\t' || line[i] == '\r')) {
        i++;
    }
    return i == size || line[i] == '#' || (size - i >= 2 && memcmp(line + i, "//", 2) == 0);
}
