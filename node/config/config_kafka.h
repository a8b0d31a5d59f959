/* Advice for people who bring the settings of a Kafka broker: what takes the place of each key. */
#ifndef CAIRN_NODE_CONFIG_KAFKA_H
#define CAIRN_NODE_CONFIG_KAFKA_H

#include <stdbool.h>

#define CONFIG_ADVICE_SIZE 512
#define CONFIG_NAME_ENDS "=: \t\f\r\n" /* in a .properties file, each of these may come before the value */

/* @name is a key, a flag, or a KAFKA_ or CAIRND_ variable; for variables, @out names variables.
 * False: the name is not known, and @out says where the keys are listed. */
bool config_kafka_advice(const char *name, char out[CONFIG_ADVICE_SIZE]);
/* Whether the value of the unknown key @name may be a password or a key. */
bool config_kafka_is_secret(const char *name);
/* "cairnd explain NAME|FILE...", with the arguments after "explain". Returns the exit status. */
int config_explain_main(int argc, char **argv);

#endif
