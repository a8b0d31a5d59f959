/* The configuration of cairnd. It comes from a file, the environment and flags, and is checked before the node opens
 * anything. Flags override the environment, which overrides the file, which overrides the defaults.
 *
 * config_keys.def describes each key once. The fields of struct config, parsing, defaults, checks, --help,
 * --print-config and deploy/cairnd.conf are made from it.
 *
 * This code runs before there is a struct env, so it reads the file itself. */
#ifndef CAIRN_NODE_CONFIG_H
#define CAIRN_NODE_CONFIG_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "node/config/machine.h"
#include "node/control/control.h"
#include "proto/base/log.h"
#include "raft/env/env.h"

#define CONFIG_FILE_DEFAULT "/etc/cairn/cairnd.conf" /* read if it exists */
#define CONFIG_DATA_DIR_DEFAULT "/var/lib/cairn"
#define CONFIG_FILE_MAX_BYTES (1u << 20)
#define CONFIG_VALUE_MAX_BYTES (24u << 10) /* with its NUL; cluster.seeds is the longest */
#define CONFIG_ERRMSG_SIZE 2048            /* one line */
#define CONFIG_WARNING_SIZE 512

struct config_seeds {
    uint32_t n;
    struct cluster_seed items[CLUSTER_SEEDS_MAX];
};

struct config_listeners {
    uint32_t n;
    struct cluster_listener items[METADATA_LISTENERS_MAX];
};

struct config_dirs {
    uint32_t n;
    struct cluster_log_dir items[SHARDS_MAX];
};

enum config_action {
    CONFIG_RUN,
    CONFIG_CHECK,  /* --check-config */
    CONFIG_PRINT,  /* --print-config */
    CONFIG_HELP,   /* --help */
    CONFIG_VERSION /* --version */
};

/* Where the value of a key comes from. Each source overrides those before it. */
enum config_source { CONFIG_DEFAULT, CONFIG_FILE, CONFIG_ENVIRONMENT, CONFIG_FLAG };

/* The C type of a key's field. */
#define CONFIG_FIELD_NUMBER(field) uint32_t field
#define CONFIG_FIELD_SIZE(field) uint64_t field
#define CONFIG_FIELD_BOOL(field) bool field
#define CONFIG_FIELD_LEVEL(field) enum log_level field
#define CONFIG_FIELD_NAME(field) char field[64]
#define CONFIG_FIELD_TEXT(field) char field[400]
#define CONFIG_FIELD_PATH(field) char field[ENV_PATH_MAX]
#define CONFIG_FIELD_DIRS(field) struct config_dirs field
#define CONFIG_FIELD_ADDRESS(field) char field[ENV_ADDRESS_MAX]
#define CONFIG_FIELD_SEEDS(field) struct config_seeds field
#define CONFIG_FIELD_LISTENERS(field) struct config_listeners field

/* The index of each key in the table, and the number of keys. */
enum config_place {
#define KEY(type, field, ...) CONFIG_PLACE_##field,
#include "node/config/config_keys.def"
#undef KEY
    CONFIG_KEYS
};

struct config {
    enum config_action action;
    char file[ENV_PATH_MAX];           /* the file that was read; empty: none */
    char warning[CONFIG_WARNING_SIZE]; /* one line for people; empty: none */
    struct machine machine;            /* what the derived defaults follow */
    uint32_t n_log_dirs;               /* log_dirs.n; but 0 if it lists only data.dir, which is the same as not set */

    /* A field for each key; 0 or empty if the key is not set. */
#define KEY(type, field, ...) CONFIG_FIELD_##type(field);
#include "node/config/config_keys.def"
#undef KEY

    struct {
        enum config_source source;
        uint32_t line;     /* of the file */
        bool automatic;    /* the value is "auto"; the field has the result */
    } origin[CONFIG_KEYS]; /* by enum config_place */
};

/* The arguments and the environment of the program. Borrowed for the call. */
struct config_input {
    int argc;
    char *const *argv;
    char *const *envp;
    const char *file_default; /* read if no other file is named and this one exists; NULL: none */
    struct machine machine;
};

/* Fill @c from all sources. With --help or --version, nothing else is read. Each value is checked by itself;
 * config_check() checks how they fit together. Errors: ERR_CONFIG, ERR_NOMEM; @errmsg (CONFIG_ERRMSG_SIZE) is one line
 * with the key, the value and what is allowed. */
int config_load(struct config *c, const struct config_input *input, char *errmsg) MUST_USE;

/* Check that required keys are set, and that values fit together. Writes nothing. Errors: ERR_CONFIG with
 * @errmsg. */
int config_check(const struct config *c, char *errmsg) MUST_USE;

/* After config_check(): give shards its value, if it is "auto" or not set. That is @stored, the number that an existing
 * node needs. For a new node (0), "auto" is a part of the cores.
 * Errors: ERR_CONFIG with @errmsg, if the logs of that many shards do not fit. */
int config_resolve_shards(struct config *c, uint32_t stored, char *errmsg) MUST_USE;

/* Check that the directories and the log file can be written, or created where that is allowed. Leaves no files.
 * Errors: ERR_CONFIG with @errmsg. */
int config_check_places(const struct config *c, char *errmsg) MUST_USE;
/* Remember where data.dir is mounted, so that the check above misses its disk at a later start. */
void config_note_mount(const struct config *c);

/* Whether memory.max.bytes leaves too little of the usable memory for everything else. If so, @out says what to do.
 * It is no error, because the node runs well until it is under load. */
bool config_memory_warning(const struct config *c, char out[CONFIG_WARNING_SIZE]);
/* Log the limits in effect, that warning, and a hint for each default that uses only a fraction of the machine. */
void config_log_limits(const struct config *c, struct logger *logger);
/* If there is little memory beyond memory.max.bytes, make free() return large blocks to the kernel at once. */
void config_tune_malloc(const struct config *c);

/* If root runs this process and the data directory belongs to another user, become that user. Otherwise root would
 * create files that this user cannot read. Call it before there are other threads. Errors: ERR_CONFIG with @errmsg. */
int config_leave_root(const struct config *c, char *errmsg) MUST_USE;

/* The address that other nodes use to connect to this node: peer.advertised, or its entry in cluster.seeds.
 * NULL: neither is set, so it is the bound address. */
const char *config_peer_advertised(const struct config *c);
/* The address that clients use to connect to listener @name. NULL: not set, so it is the bound address. */
const char *config_listener_advertised(const struct config *c, const char *name);

/* Print a configuration file with every key, its documentation and its value in @c. It can be read again. */
void config_print(const struct config *c, FILE *out);
/* The values that are set, each with its source, and without secrets. */
void config_print_sources(const struct config *c, FILE *out);
void config_help(FILE *out);

#endif
