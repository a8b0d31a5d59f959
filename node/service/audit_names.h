/* The names of the numbers in requests, such as an action or an ACL's operation, for the audit log. */
#ifndef CAIRN_SERVICE_AUDIT_NAMES_H
#define CAIRN_SERVICE_AUDIT_NAMES_H

#include <stdio.h>

/* Prints " FIELD_name=NAME" if @number has a name. @message is a message of the native protocol, or a Kafka API. */
void audit_print_name(FILE *out, const char *message, const char *field, long long number);

#endif
