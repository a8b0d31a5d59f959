#include "proto/bucket/key_text.h"

#include <string.h>

#define UPPER "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define LOWER "abcdefghijklmnopqrstuvwxyz"
#define DIGITS UPPER LOWER "0123456789+/"
#define KEY_DIGITS 43
#define LAST_DIGITS "AEIMQUYcgkosw048" /* the last digit has only four bits */

/* NULL: there is none. */
static const char *find_key(const char *text)
{
    for (text += strcspn(text, DIGITS); *text != '\0'; text += strcspn(text, DIGITS)) {
        size_t n = strspn(text, DIGITS);
        if (n == KEY_DIGITS && strchr(LAST_DIGITS, text[n - 1]) != NULL && strcspn(text, UPPER) < n &&
            strcspn(text, LOWER) < n) {
            return text;
        }
        text += n;
    }
    return NULL;
}

bool key_text_has_key(const char *text)
{
    return find_key(text) != NULL;
}

void key_text_hide(char *text)
{
    for (const char *key = find_key(text); key != NULL; key = find_key(key + KEY_DIGITS)) {
        memset(text + (key - text), '*', KEY_DIGITS);
    }
}
