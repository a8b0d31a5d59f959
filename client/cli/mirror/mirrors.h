/* What the commands for mirrors share. Functions that return int return EXIT_OK, or the exit code after they have
 * printed the error. */
#ifndef CAIRN_CLI_MIRROR_MIRRORS_H
#define CAIRN_CLI_MIRROR_MIRRORS_H

#include <jansson.h>

#include "client/cli/cli.h"
#include "client/src/admin/admin_mirror.h"
#include "proto/native/erased_keys.h"
#include "proto/native/native.pb-c.h"

#define CHECK_TIMEOUT_MS 120000 /* without --timeout: a large source needs many requests */
#define MIRRORS_STANDBY_AGAIN                                                                                          \
    "To make the promoted cluster a standby again, save what clients wrote to it with \"cairn mirror export\", "       \
    "delete "                                                                                                          \
    "its mirror and the promoted topics, and create the mirror again"

typedef Cairn__Native__ChangeMirrorRequest MirrorChange;
typedef Cairn__Native__MirrorStatus MirrorStatus;
typedef Cairn__Native__MirrorTopic MirrorTopic;
typedef Cairn__Native__MirrorPartition MirrorPartition;
typedef Cairn__Native__DescribeTopicResponse TopicDescription;

/* Prints an error, and returns EXIT_FAILED. */
int mirrors_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* The status of the mirror @name, which is then (*@all)->mirrors[0], or with NULL of all mirrors. Free *@all with
 * message_free(). */
int mirrors_describe(struct cli *cli, const char *name, Cairn__Native__DescribeMirrorsResponse **all);
/* With its erased keys and the configs for a reversal. Returns the call's error. *@out is for message_free(). */
int mirrors_describe_topic(struct cli *cli, const char *topic, TopicDescription **out, struct cairn_error *error);
/* The effective value of a config that a reversal needs. */
const char *mirrors_topic_config(const TopicDescription *topic, const char *key);

/* A request without settings. Free it with message_free(). NULL after an error. */
MirrorChange *mirrors_request(const char *name, enum mirror_action action);
/* Set a list of a request to the patterns of an option, whose values may be separated by commas. */
int mirrors_patterns(const struct command *command, const struct arg_list *values, char ***patterns, size_t *count);
/* @answer may be NULL. */
int mirrors_change(struct cli *cli, MirrorChange *request, Cairn__Native__ChangeMirrorResponse **answer);
/* The same for an action that has no settings. */
int mirrors_act(struct cli *cli, const char *name, enum mirror_action action);

/* Notes with the same text become one, with a list of their topics. Those below @severity_min are left out. */
void mirrors_print_notes(const struct cli *cli, FILE *out, Cairn__Native__MirrorNote *const *notes, size_t n,
                         enum cairn_severity severity_min);
/* The notes with @code about the keys of @topics, or with NULL about all. The caller frees the array. */
Cairn__Native__MirrorNote **mirrors_find_notes(const MirrorStatus *m, const json_t *topics, const char *code,
                                               size_t *n);
/* Prints them on stderr. */
void mirrors_warn_of_code(const struct cli *cli, const MirrorStatus *m, const json_t *topics, const char *code);
/* Whether @note is about a topic of the source that matches the patterns, and that the mirror does not have. */
bool mirrors_is_left_out(const MirrorStatus *mirror, const Cairn__Native__MirrorNote *note);
/* Names all such topics on stderr, followed by @consequence. */
void mirrors_warn_of_left_out(const MirrorStatus *mirror, const char *consequence);
void mirrors_print_list(const struct cli *cli, const Cairn__Native__DescribeMirrorsResponse *all);
void mirrors_print_status(const struct cli *cli, const MirrorStatus *mirror, bool partitions);

/* ---- left_out.c. @source is the Cairn cluster that a promoted mirror has copied ---- */

bool mirrors_selects(const MirrorStatus *m, const char *topic); /* by its patterns */
/* Names its topics that match @m and are not in it on stderr, after @consequence, and in the array @names, which may be
 * NULL. The mirror itself does not know those that were created after its last contact. */
int mirrors_warn_of_source_topics(struct cli *source, const MirrorStatus *m, const char *consequence, json_t *names);
/* Names its groups' offsets in the keys of @topics that @promoted has no counterpart of. */
int mirrors_warn_of_source_offsets(struct cli *source, struct cli *promoted, const json_t *topics);
/* After a forced promotion of the keys of @topics, or with NULL of all: names the groups whose copied offsets, which
 * are @age_ms old (-1: not known), may be behind the source's. Returns them as an array. */
json_t *mirrors_warn_of_repeats(struct cli *promoted, const MirrorStatus *m, const json_t *topics, int64_t age_ms);

/* ---- removals.c ---- */

/* Call it before @promoted_mirror is deleted. @reversed is the old primary's mirror. A refused removal is a warning. */
int mirrors_repeat_removals(struct cli *old_primary, const MirrorStatus *reversed, struct cli *promoted,
                            const char *promoted_mirror);

/* ---- readiness.c. A report is NULL if all topics are promoted ---- */

typedef Cairn__Native__MirrorReadiness MirrorReadiness;

/* Whether all of the report was computed after @since_ns, by clock_ns(). */
bool readiness_is_newer(const MirrorReadiness *report, uint64_t since_ns);
/* Like mirrors_describe(), but waits a while for a report that is newer than @since_ns. */
int readiness_await(struct cli *cli, const char *name, uint64_t since_ns, Cairn__Native__DescribeMirrorsResponse **all);
/* Whether the report repeats @note of the mirror's status. */
bool readiness_has_note(const MirrorReadiness *report, const Cairn__Native__MirrorNote *note);
/* Whether @note says that clients may fail or repeat records after they have moved, although it stops no promotion. */
bool readiness_affects_clients(const Cairn__Native__MirrorNote *note);
void readiness_print(const struct cli *cli, FILE *out, const MirrorReadiness *report);
json_t *readiness_json(const MirrorReadiness *report);

#endif
