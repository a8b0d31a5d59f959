#include "proto/base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SPACE " \t\r\n"
#define SNIFF_BYTES 64
#define READ_BYTES 4096

/* Whether the first code unit and most of the next ones are ASCII text whose significant byte is at offset @low. */
static bool begins_with_wide_ascii(const uint8_t *bytes, size_t size, size_t low)
{
    size_t units = (size < SNIFF_BYTES ? size : SNIFF_BYTES) / 2;
    size_t ascii = 0;

    for (size_t i = 0; i < units; i++) {
        uint8_t c = bytes[2 * i + low];
        bool is_narrow = bytes[2 * i + 1 - low] == 0;
        bool is_space = c == '\t' || c == '\r' || c == '\n';
        ascii += is_narrow && (is_space || (c >= ' ' && c <= '~'));
        if (ascii == 0 || (is_narrow && c < ' ' && !is_space)) {
            return false;
        }
    }
    return units >= 2 && 2 * ascii > units;
}

enum text_encoding text_encoding_of(const void *bytes, size_t size)
{
    if (size >= 4 && (memcmp(bytes, "\xff\xfe\0\0", 4) == 0 || memcmp(bytes, "\0\0\xfe\xff", 4) == 0)) {
        return TEXT_UTF32;
    }
    if ((size >= 2 && memcmp(bytes, "\xff\xfe", 2) == 0) || begins_with_wide_ascii(bytes, size, 0)) {
        return TEXT_UTF16_LE;
    }
    if ((size >= 2 && memcmp(bytes, "\xfe\xff", 2) == 0) || begins_with_wide_ascii(bytes, size, 1)) {
        return TEXT_UTF16_BE;
    }
    return TEXT_UTF8;
}

static uint32_t code_unit(enum text_encoding encoding, const uint8_t *at)
{
    return encoding == TEXT_UTF16_LE ? (uint32_t)at[1] << 8 | at[0] : (uint32_t)at[0] << 8 | at[1];
}

static size_t put_utf8(uint32_t c, char *out)
{
    static const uint8_t lead[] = {0, 0xc0, 0xe0, 0xf0};
    size_t more = (size_t)(c >= 0x80) + (c >= 0x800) + (c >= 0x10000);

    out[0] = (char)(lead[more] | c >> (6 * more));
    for (size_t i = 1; i <= more; i++) {
        out[i] = (char)(0x80 | (c >> (6 * (more - i)) & 0x3f));
    }
    return more + 1;
}

bool text_from_utf16(enum text_encoding encoding, const void *bytes, size_t size, size_t *used, char *out,
                     size_t *out_size)
{
    const uint8_t *from = bytes;

    *out_size = 0;
    for (*used = 0; size - *used >= 2; *used += 2) {
        uint32_t c = code_unit(encoding, from + *used);
        if ((c & 0xfc00) == 0xdc00) {
            return false;
        }
        if ((c & 0xfc00) == 0xd800) {
            if (size - *used < 4) {
                break;
            }
            uint32_t low = code_unit(encoding, from + *used + 2);
            if ((low & 0xfc00) != 0xdc00) {
                return false;
            }
            c = 0x10000 + ((c & 0x3ff) << 10 | (low & 0x3ff));
            *used += 2;
        }
        *out_size += put_utf8(c, out + *out_size);
    }
    return true;
}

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

int text_decode(const void *bytes, size_t size, char **out, char *errmsg)
{
    enum text_encoding encoding = text_encoding_of(bytes, size);
    char *text = calloc(size + size / 2 + 1, 1);
    const char *why = NULL;
    size_t length = size;
    size_t used;

    if (text == NULL) {
        return fail(ERR_NOMEM, "out of memory", errmsg);
    }
    if (encoding == TEXT_UTF8) {
        memcpy(text, bytes, size);
    } else if (encoding == TEXT_UTF32) {
        why = "the file is in UTF-32; save it as UTF-8";
    } else if (!text_from_utf16(encoding, bytes, size, &used, text, &length) || used != size) {
        why = "the file begins as UTF-16, but is not valid UTF-16; save it as UTF-8";
    }
    if (why == NULL && strlen(text) != length) {
        why = "the file contains a zero byte, so it is not text";
    }
    if (why != NULL) {
        wipe(text, length);
        return fail(ERR_MALFORMED, why, errmsg);
    }
    normalize_lines(text, length);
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
        } else if (n > 0 && size == capacity && text_encoding_of(bytes, size) == TEXT_UTF8 &&
                   memchr(bytes, '\0', size) != NULL) {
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
