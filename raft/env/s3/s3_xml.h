/* Reads the XML responses of S3, STS and Azure. */
#ifndef CAIRN_ENV_S3_XML_H
#define CAIRN_ENV_S3_XML_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Runs at the end of each element. @path is like "ListBucketResult/Contents/Key". Very long texts are cut off. */
typedef void (*s3_xml_cb)(void *data, const char *path, const char *text);

/* False: @xml is not a complete document. */
bool s3_xml_read(const char *xml, size_t size, s3_xml_cb cb, void *data);

struct s3_error {
    char code[64]; /* "": the response is not an error document */
    char message[256];
};

/* Copies a server's text, with "?" for each byte that is not printable ASCII. */
void s3_copy_printable(char *out, size_t size, const char *text);

/* Both texts are made printable. */
void s3_xml_error(const char *xml, size_t size, struct s3_error *out);

/* "2026-01-31T12:00:00.000Z" in ms since 1970, without the fraction. 0: it is not such a time. */
int64_t s3_parse_time(const char *text);

#endif
