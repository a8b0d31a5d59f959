#include "client/cli/records/record_print.h"

#include <stdlib.h>
#include <string.h>

#include "client/cli/output/escape.h"
#include "proto/api/record_json.h"

char unescape(char letter)
{
    return letter == 'n' ? '\n' : letter == 't' ? '\t' : letter == 'r' ? '\r' : letter == '0' ? '\0' : letter;
}

static void bytes_print(FILE *out, bool terminal, const void *bytes, size_t size)
{
    if (size == 0) { /* without a key, there is no pointer either */
        return;
    }
    if (terminal) {
        escape_write(out, bytes, size, ESCAPE_DOCUMENT);
    } else {
        fwrite(bytes, 1, size, out);
    }
}

static void headers_print(FILE *out, bool terminal, const struct cairn_record *record)
{
    struct cairn_record copy = *record;
    struct cairn_record_header h;

    for (const char *comma = ""; cairn_record_header(&copy, &h); comma = ",") {
        if (terminal) {
            fputs(comma, out);
            bytes_print(out, true, h.key, h.key_size);
            fputc('=', out);
            bytes_print(out, true, h.value, h.value_size);
        } else { /* a header ends at a NUL, which would make the output binary for tools such as grep */
            fprintf(out, "%s%.*s=%.*s", comma, (int)h.key_size, h.key, (int)h.value_size,
                    h.value != NULL ? (const char *)h.value : "");
        }
    }
}

static void field_print(FILE *out, bool terminal, char field, const char *topic, int32_t partition,
                        const struct cairn_record *record)
{
    switch (field) {
    case 'k':
        bytes_print(out, terminal, record->key, record->key_size);
        return;
    case 'v':
        bytes_print(out, terminal, record->value, record->value_size);
        return;
    case 'o':
        fprintf(out, "%lld", (long long)record->offset);
        return;
    case 'p':
        fprintf(out, "%d", partition);
        return;
    case 't':
        fprintf(out, "%lld", (long long)record->timestamp_ms);
        return;
    case 'T':
        fputs(topic, out);
        return;
    case 's':
        fprintf(out, "%zu", record->value_size);
        return;
    case 'h':
        headers_print(out, terminal, record);
        return;
    case '%':
        fputc('%', out);
        return;
    default:
        fputc('%', out);
        fputc(field, out);
    }
}

char record_format_unknown(const char *format)
{
    for (const char *p = format; *p != '\0'; p++) {
        if (*p == '\\' && p[1] != '\0') {
            p++;
        } else if (*p == '%' && p[1] != '\0' && strchr("kvoptTsh%", *++p) == NULL) {
            return *p;
        }
    }
    return '\0';
}

void record_print(FILE *out, bool terminal, const char *format, const char *topic, int32_t partition,
                  const struct cairn_record *record)
{
    for (const char *p = format; *p != '\0'; p++) {
        if (*p == '%' && p[1] != '\0') {
            field_print(out, terminal, *++p, topic, partition, record);
        } else if (*p == '\\' && p[1] != '\0') {
            fputc(unescape(*++p), out);
        } else {
            fputc(*p, out);
        }
    }
}

void record_print_json(FILE *out, const char *topic, int32_t partition, const struct cairn_record *record)
{
    const struct record plain = {.offset = record->offset,
                                 .timestamp = record->timestamp_ms,
                                 .key = record->key,
                                 .key_length = record->key != NULL ? (int32_t)record->key_size : -1,
                                 .value = record->value,
                                 .value_length = record->value != NULL ? (int32_t)record->value_size : -1,
                                 .header_count = (int32_t)record->header_count,
                                 .headers = record->headers,
                                 .headers_end = record->headers_end};
    const Cairn__Native__FoundRecord found = record_found((uint32_t)partition, &plain);

    record_json(out, topic, &found);
}

void record_print_json_escaped(FILE *out, const char *topic, int32_t partition, const struct cairn_record *record)
{
    char *line = NULL;
    size_t size = 0;
    FILE *memory = open_memstream(&line, &size);

    if (memory != NULL) {
        record_print_json(memory, topic, partition, record);
    }
    if (memory != NULL && fclose(memory) == 0) {
        escape_write(out, line, size, ESCAPE_JSON);
    } else {
        fputs("?\n", out);
    }
    free(line);
}
