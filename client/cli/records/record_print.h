/* Prints a record with a format, or as a line of JSON. */
#ifndef CAIRN_CLI_RECORD_PRINT_H
#define CAIRN_CLI_RECORD_PRINT_H

#include <cairn/consumer.h>
#include <stdio.h>

/* The character that a backslash and @letter mean: control characters for n, t, r and 0; any other letter means
 * itself. */
char unescape(char letter);

/* %k %v %o %p %t %T %s %h %%; \n \t \r \0 \\. Other characters are printed as they are; see record_format_unknown().
 * For a @terminal, the control characters of the record are escaped. */
void record_print(FILE *out, bool terminal, const char *format, const char *topic, int32_t partition,
                  const struct cairn_record *record);

/* The first letter after a percent sign in @format that has no meaning. 0: there is none. */
char record_format_unknown(const char *format);

/* Keys and values that are not UTF-8 are written as "key_base64" and "value_base64". */
void record_print_json(FILE *out, const char *topic, int32_t partition, const struct cairn_record *record);
/* The same for a terminal: JSON by itself escapes only the control characters of ASCII. */
void record_print_json_escaped(FILE *out, const char *topic, int32_t partition, const struct cairn_record *record);

#endif
