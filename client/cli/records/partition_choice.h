/* Chooses the partitions for "cairn produce", so that the records of a key stay together: with those that the topic has
 * already, and in a copy as they were in the source. */
#ifndef CAIRN_CLI_RECORDS_PARTITION_CHOICE_H
#define CAIRN_CLI_RECORDS_PARTITION_CHOICE_H

#include "client/cli/cli.h"
#include "client/cli/records/lines.h"
#include "client/cli/records/record_read.h"
#include "proto/api/key_sample.h"

struct partition_choice {
    struct cli *cli;
    const char *topic;
    uint32_t partitions; /* of the topic; 0: it is left to the producer */
    const char *hash;    /* the producer's option "partitioner"; NULL: its default */
    bool is_configured;  /* the topic's configs say which hash it has */
    struct key_sample sample;
    unsigned fits;                              /* the hashes that explain its keyed records: see key_sample_fits() */
    char obstacle[CAIRN_ERROR_TEXT_SIZE + 200]; /* why no key can be placed; "": there is none */
    /* The topic that the present input was read from. */
    char source[256];
    uint32_t source_partitions; /* 0: not known */
    unsigned source_fits;
};

/* Looks at the newest records of @topic. What goes wrong is reported for the first record that it matters to. */
void partition_choice_open(struct partition_choice *p, struct cli *cli, const char *topic);
/* Looks at the JSON records with which an input begins. @ahead is a copy of its reader. */
void partition_choice_look_ahead(struct partition_choice *p, struct lines ahead);
/* Sets the partition of @m, unless the producer can choose it. @origin is the JSON record that @m is a copy of, or
 * NULL. Returns NULL, or why the record is refused. */
const char *partition_choice_apply(const struct partition_choice *p, const struct record_read *origin,
                                   struct cairn_message *m);

#endif
