/* For the files of this room: the table of keys and the types of their values. */
#ifndef CAIRN_NODE_CONFIG_INTERNAL_H
#define CAIRN_NODE_CONFIG_INTERNAL_H

#include "node/config/config.h"

#define CONFIG_WHY_SIZE 512
#define CONFIG_VARIABLE_PREFIX "CAIRND_"
#define CONFIG_VARIABLE_MAX 64 /* bytes of CAIRND_<KEY> with its NUL */

enum config_type {
    CONFIG_NUMBER,   /* uint32_t, min..max */
    CONFIG_SIZE,     /* uint64_t of bytes, min..max, with suffix */
    CONFIG_BOOL,     /* bool */
    CONFIG_LEVEL,    /* enum log_level */
    CONFIG_NAME,     /* char[max + 1] of letters, digits and . _ - */
    CONFIG_PATH,     /* char[max + 1] */
    CONFIG_DIRS,     /* struct config_dirs, each path of up to max bytes */
    CONFIG_TEXT,     /* char[max + 1] */
    CONFIG_ADDRESS,  /* char[ENV_ADDRESS_MAX], its port at least min */
    CONFIG_SEEDS,    /* struct config_seeds */
    CONFIG_LISTENERS /* struct config_listeners, their ports at least min */
};

struct config_key {
    const char *name;
    const char *initial; /* the default; NULL: not set, and an empty value is allowed unless @required */
    const char *derived; /* instead of @initial: the default in words; config_derive() computes it */
    const char *example; /* for a key that has no @initial */
    const char *allowed; /* in words, where the type and the range do not say it */
    const char *section; /* title of the section that begins here; NULL: no new section */
    const char *doc;     /* lines */
    uint64_t min, max;
    size_t offset; /* of the field in struct config */
    enum config_type type;
    bool required;
    bool secret; /* its value is never printed */
    bool none; /* listeners: the word "none" stands for an empty list */
    bool automatic; /* the word "auto" is allowed; config_derive() computes the value */
};

extern const struct config_key config_keys[];
extern const uint32_t config_n_keys;

/* NULL: no such key. */
const struct config_key *config_key_find(const char *name, size_t length);
/* CAIRND_NODE_ID for node.id. */
void config_key_variable(const struct config_key *key, char out[CONFIG_VARIABLE_MAX]);
/* Whether Kubernetes set @variable ("NAME=value") for a Service. Call it only if NAME belongs to no key. */
bool config_variable_of_kubernetes(const char *variable);
/* "a number from 1 to 16". Returns @out. */
const char *config_key_allowed(const struct config_key *key, char out[CONFIG_WHY_SIZE]);

/* Parse @text into the key's field of @c. After ERR_CONFIG, do not use the field. @why then says what is wrong; it is
 * empty if config_key_allowed() says enough. */
int config_value_parse(const struct config_key *key, const char *text, struct config *c,
                       char why[CONFIG_WHY_SIZE]) MUST_USE;
/* The field as text; "" when it is not set. */
void config_value_format(const struct config_key *key, const struct config *c, char out[CONFIG_VALUE_MAX_BYTES]);

/* Fill in the derived defaults and the values that are "auto". Errors: ERR_CONFIG with @errmsg. */
int config_derive(struct config *c, char *errmsg) MUST_USE;
/* What "shards = auto" gives a new node. */
uint32_t config_shards_auto(const struct config *c);

/* config_log_dirs.c. The checks return ERR_CONFIG with @errmsg; @i is an index into c->log_dirs. */
void config_derive_dirs(struct config *c);
uint32_t config_dirs_on_file_system(const struct config *c, uint32_t i); /* at least 1: the directory itself */
int config_check_dirs(const struct config *c, char *errmsg) MUST_USE;
/* If the identity is on one of the disks and none is mounted, nothing else tells the node that it is not new. */
int config_check_dirs_mounted(const struct config *c, char *errmsg) MUST_USE;
uint64_t config_dir_auto_bytes(const struct config *c, uint32_t i); /* what log.max.bytes = auto gives it now */
int config_check_dir_size(const struct config *c, uint32_t i, char *errmsg) MUST_USE;
void config_log_shared_dirs(const struct config *c, struct logger *logger);

#define CONFIG_SIZE_TEXT 32
/* 64M for 67108864. */
void config_size_format(uint64_t bytes, char out[CONFIG_SIZE_TEXT]);

/* "host:port", an IPv6 host in brackets; the port at least @port_min. */
bool config_address_valid(const char *address, uint32_t port_min);
/* @address must be valid. */
uint32_t config_address_port(const char *address);
/* Whether it is 0.0.0.0 or [::]: a node can listen there, but nobody can connect to it. */
bool config_address_wildcard(const char *address);

#endif
