/* What every command of `cairn` includes: it parses the options, connects, and asks for confirmation. */
#ifndef CAIRN_CLI_H
#define CAIRN_CLI_H

#include "client/cli/base/context.h"
#include "client/cli/base/stop.h"
#include "client/cli/output/errors.h"
#include "client/cli/output/escape.h"
#include "client/cli/output/output.h"
#include "client/cli/output/ui.h"
#include "client/cli/parser/args.h"

/* Parses the options into @target. *operands: index of the first operand. Returns -1 to continue, otherwise the exit
 * code; the message was printed. */
int cli_parse(struct cli *cli, const struct command *command, int argc, char **argv, void *target, int *operands);
/* The same, and also reads the one operand and connects. @what says what the operand is ("topic"); NULL: there is no
 * operand. */
int cli_begin(struct cli *cli, const struct command *command, int argc, char **argv, void *target, const char *what,
              const char **operand);
/* The rest of cli_begin(), after cli_parse(). @words are the @count operands. */
int cli_begin_parsed(struct cli *cli, const struct command *command, int count, const char *const *words,
                     const char *what, const char **operand);
/* Reads a number from @min to @max from @text, the value of an option. Returns EXIT_OK, or EXIT_USAGE after it has
 * printed the error. */
int cli_number(const struct command *command, const char *option, const char *text, int64_t min, int64_t max,
               int64_t *out);
/* Cuts "orders/3" into the topic "orders" and the partition 3. Returns like cli_number(). */
int cli_partition(const struct command *command, char *text, uint32_t *partition);
/* Connects; the time of --timeout begins. Returns EXIT_OK, or the exit code after it has printed the error. */
int cli_open(struct cli *cli);
/* The same, with the client's rack from @given, the items of --option. */
int cli_open_in_rack(struct cli *cli, const struct arg_list *given);
/* The same, with this client id unless the profile has one. */
int cli_open_as(struct cli *cli, const char *client_id, const struct arg_list *given);
/* What is left of --timeout, at least 1. */
uint32_t cli_left_ms(const struct cli *cli);
/* The cluster has answered, and the command has more questions: --timeout begins anew. */
void cli_answered(struct cli *cli);
/* Asks @question at the terminal, unless @yes (--yes). Returns EXIT_OK to go on, or the exit code after a message. */
int cli_confirm(struct cli *cli, bool yes, const char *question);
/* The same for `@action "@name"`, but without a terminal it only names the cluster, and goes on. */
int cli_confirm_at_terminal(struct cli *cli, bool yes, const char *action, const char *name);
/* The same, but only if the profile has confirm = true. For commands that a release ran without a question: a script
 * that is started from a terminal would wait for the answer. */
int cli_confirm_if_wanted(struct cli *cli, bool yes, const char *action, const char *name);

/* Adds items "name=value" to @options, except the client's rack. Returns EXIT_OK, or EXIT_USAGE after it has printed
 * the error. */
int cli_options(const struct command *command, const struct arg_list *list, struct cairn_options *options);
/* Sets the defaults for a command's producer, which gives up sooner than that of a service. */
void cli_producer_options(const struct cli *cli, struct cairn_options *options);
/* The value of the last item "@name=value" in @list; NULL: there is none. */
const char *cli_option_given(const struct arg_list *list, const char *name);
void cli_option_set(struct cairn_options *options, const char *name, unsigned long long value);

#endif
