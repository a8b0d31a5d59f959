/* What "cairn mirror replay" and "cairn produce --replay" share: keeps the saved records in memory, compares them with
 * the target, and writes them as replay_plan.h decides. The exporter adds these fields to a record:
 *
 *     "diverged": {"since": OFFSET, "transactional": true, "offsets_differ": true, "schemas": [...]}
 *     "schedule": {"topic": NAME, "partition": N, "since": OFFSET}
 *     "may_be_erased": true, if the exporting cluster has accepted an erasure that may cover the record
 *     "checksum_matches": false, if that is only because it cannot tell
 *
 * The target's records from @since on are newer than the line. With @offsets_differ, it may be among the older ones
 * too. @schedule names the partition that has or has delivered a scheduled record; its @since is -1 if nothing there
 * is newer. Functions that return int return EXIT_OK, or the exit code after they have printed the error. */
#ifndef CAIRN_CLI_MIRROR_REPLAY_H
#define CAIRN_CLI_MIRROR_REPLAY_H

#include <jansson.h>

#include "client/cli/cli.h"
#include "client/cli/mirror/replay_plan.h"
#include "client/cli/records/coded.h"
#include "client/cli/records/record_read.h"
#include "proto/native/erased_keys.h"

/* Set the members before @lines, and zero the others. */
struct replay {
    struct cli *cli;
    bool holds; /* false, for "cairn produce": most held lines are written, and those without the fields not compared */
    bool dry_run;
    struct arg_list included; /* topics */
    struct arg_list excluded;
    struct arg_list included_erased; /* the only way to write a line whose key may be erased */
    struct replay_line *lines;
    struct replay_item *items; /* one for each line */
    size_t n;
    size_t capacity;
    struct coded *coded;
    json_t *topics;     /* the target's, by name: their configs */
    json_t *erased;     /* by topic: the target's replay_erasure_times(), and "warned" after the warning */
    json_t *ranges;     /* by partition: what must be read of it */
    json_t *schemas;    /* for replay_schema_guid() */
    json_t *deliveries; /* by the hash of a saved delivery's key and value: how often the target has delivered that */
};

/* Whether @record must wait for the comparison. After the first one all do, so that they stay in order. */
bool replay_takes(struct replay *r, const struct record_read *record, const struct cairn_message *m);
/* Copies @line, of which @record and @m were read. It must name a topic and a partition. */
int replay_add(struct replay *r, uint64_t number, const char *line, size_t size, const struct record_read *record,
               const struct cairn_message *m);
int replay_compare(struct replay *r);
/* Passes the lines to be written to @send, and then NULL, at which it must wait until all are acknowledged. It does so
 * twice, because schedule topics come last, and around each large record. @send must use @producer. Returns false as
 * soon as @send does. */
bool replay_write(const struct replay *r, struct cairn_producer *producer,
                  bool (*send)(void *data, uint64_t number, const char *line, size_t size), void *data);
bool replay_has(const struct replay *r, enum replay_verdict verdict);
/* Explains the held and the outdated lines on stderr. Returns an object that has, for each topic, an array of how many
 * lines got each verdict. */
json_t *replay_report(const struct replay *r);
void replay_close(struct replay *r);

/* By checksum: when a topic last accepted that key's erasure. "any": of any key. "unlisted": of a key whose checksum it
 * may not have. @only_pending leaves out the erasures that are complete. */
json_t *replay_erasure_times(const ErasedKeys *keys, bool only_pending);
/* What the erasures in @times, and the exporter's fields, say about a record. */
struct replay_erasure {
    bool matches;      /* a key with its checksum was erased at some time */
    bool is_erased;    /* that was after the record was written */
    bool precedes_any; /* some key of its topic was erased after it was written */
    bool is_undecided; /* that may have been its key, although no checksum shows it */
};
/* *@coded is NULL at first, and caches the keys' schemas until coded_free(). */
struct replay_erasure replay_check_erasures(struct cli *cli, struct coded **coded, const json_t *times,
                                            const struct record_read *record, const struct cairn_message *m);
/* Looks up an item of "schemas": {"subject": NAME, "id": N or 0, "guid": TEXT}. *@guid, a hash of the schema's content,
 * belongs to *@cache, and is NULL if @cli has no such schema or may not read it. */
int replay_schema_guid(struct cli *cli, json_t **cache, const json_t *schema, const char **guid);

#endif
