/* People paste a keyring's line where a key's name or a file's path belongs. These keep it out of logs and messages. */
#ifndef CAIRN_BUCKET_KEY_TEXT_H
#define CAIRN_BUCKET_KEY_TEXT_H

#include <stdbool.h>

/* Whether a word of @text looks like a key: 32 random bytes in base64, with or without the padding. */
bool key_text_has_key(const char *text);
void key_text_hide(char *text); /* overwrites each such word with asterisks */

#endif
