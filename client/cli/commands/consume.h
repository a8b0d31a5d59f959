/* What the parts of "cairn consume" share. Functions that return an int return the exit code, and print their errors.
 */
#ifndef CAIRN_CLI_CONSUME_H
#define CAIRN_CLI_CONSUME_H

#include "client/cli/cli.h"
#include "client/cli/records/record_out.h"
#include "client/cli/records/search.h"
#include "client/cli/records/topic_choice.h"
#include "client/cli/schedules/key_forms.h"

#define SCHEMA_HINT "Some keys or values seem to have a schema id. To show them as JSON, add --schema.\n"

struct consume_args {
    struct arg_list topics;
    const char *include;
    const char *from;
    const char *group;
    bool peek;
    bool move_offsets;
    struct arg_list partitions;
    bool follow;
    uint64_t count;
    bool uncommitted;
    const char *format;
    struct key_args key;
    bool schema;
    bool raw_avro;
    char *avro_bytes;
    struct arg_list options;
    struct search_args search;
};

/* A partition of one of the topics. */
struct source {
    const char *topic;
    int32_t partition;
    int64_t end; /* where to stop without a group */
};

struct consume {
    struct cli *cli;
    const struct consume_args *args;
    struct cairn_consumer *consumer;
    struct topic_choice topics;
    const char *topic;                      /* of the records that are being printed */
    uint32_t partition_count;               /* of all topics */
    struct cairn_topic_partition *assigned; /* by the group; room for all */
    struct cairn_group_offsets *peeked;     /* with --peek: where to begin */
    uint64_t commit_interval_ns;            /* 0: it does not commit */
    uint64_t commit_ns;                     /* when the next commit is due */
    char hidden[CAIRN_ERROR_TEXT_SIZE];     /* a partition whose last records an open transaction hides; "": none */
    struct source *sources;                 /* by topic, then by partition; NULL with a group */
    uint64_t quiet_end_ns; /* if no record comes until then, stop, or name the partitions that do not answer */
    uint32_t reads;        /* partitions that are read without a group */
    uint32_t done;         /* the sources before this one are read to their end */
    uint32_t behind_end;   /* of them: partitions that end before --from */
    int64_t highest_end;   /* the highest end among those */
    bool incomplete;       /* a partition, or a batch, was not read */
    struct cairn_error error;
    char damage[CAIRN_ERROR_TEXT_SIZE]; /* the last text about a damaged batch */
    uint64_t records;                   /* printed */
    struct record_out out;
    bool terminal;       /* standard output is one */
    bool has_schema_ids; /* a person has been shown a record that --schema would decode */
    struct coded *coded; /* NULL: records are shown as they are */
    enum key_format key_format;
    struct key_forms keys;    /* the forms of all --key, with --key-format */
    uint64_t n_unfit;         /* records without a key in that format */
    atomic_flag missing_told; /* clear: a topic of the group is missing */
    _Atomic bool missing;
};

/* consume_partitions.c */

int consume_assign(struct consume *c, int64_t from);
/* The partition's end when it first answered. Negative: it has not answered yet. */
int64_t consume_end_of(struct consume *c, const char *topic, int32_t partition);
bool consume_done(struct consume *c);
/* Nothing came for as long as --timeout says. Prints each partition that is silent, once. Returns the exit code. */
int consume_tell_silent(struct consume *c);
/* --from OFFSET is outside of a partition's records. If it is after the end, there is nothing to read. If it is
 * before the first record, this is an error. */
int consume_out_of_range(struct consume *c);
/* With --count it does not wait, because the records before the transaction may be enough. */
int consume_await_hidden(struct consume *c);

/* consume_group.c */

/* True if all partitions from the group are read to their end. With @tell, prints those that are not. */
bool consume_group_done(struct consume *c, bool tell);
/* Replaces the library's advice, which is meant for programs. */
int consume_group_out_of_range(struct consume *c);
/* On the client's thread. */
void consume_on_event(void *arg, const struct cairn_event *event);
/* The command commits by itself, because a record in a pipe may never be read. */
void consume_commit_when_due(struct consume *c);
/* Before the partitions go to another member. */
void consume_commit_last(struct consume *c);
void consume_on_rebalance(void *arg, struct cairn_consumer *consumer, enum cairn_rebalance what,
                          const struct cairn_topic_partition *partitions, size_t count);
int consume_prepare_group(struct consume *c, struct cairn_options *options);

/* consume_poll.c */

/* False: standard output cannot be written any more, or a signal came. */
bool consume_print(void *data, int32_t partition, struct cairn_record *record);
int consume_loop(struct consume *c);
/* Assigns the partitions with their first offsets, or joins the group. */
int consume_begin(struct consume *c, const struct command *command, int64_t from);

/* consume_search.c */

/* Searches one topic after the other. */
int consume_search(struct consume *c, int64_t from);

#endif
