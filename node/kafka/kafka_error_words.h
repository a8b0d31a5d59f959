/* Adds Kafka's wording to error messages. Programs for Kafka search messages for words such as "already exists", and
 * programs for Cairn search them for Cairn's words, so a message has both: 'OWN (Kafka: WORDS)'. */
#ifndef CAIRN_NODE_KAFKA_ERROR_WORDS_H
#define CAIRN_NODE_KAFKA_ERROR_WORDS_H

#include "node/kafka/kafka_internal.h"

/* @own with @words. It is unchanged if it has them already, if @words is NULL, or if there is no memory. */
struct kafka_string kafka_with_words(struct kafka_request *r, struct kafka_string own, const char *words);
/* Changes all messages of @response for which the table in kafka_error_words.c has a row. */
void kafka_add_error_words(struct kafka_request *r, const void *response);

#endif
