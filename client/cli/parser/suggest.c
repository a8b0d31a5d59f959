#include "client/cli/parser/suggest.h"

#include <string.h>
#include <strings.h>

#include "client/cli/output/escape.h"
#include "client/cli/parser/lookup.h"

#define WORD_MAX 48
#define PREFIX_DISTANCE 3 /* if one is the start of the other */

/* Likely guesses, and commands of rpk, whose arguments or defaults differ from ours, so they must not run. The first
 * match wins. A row may name a dangerous command only if the words ask for just that. */
static const struct command_alias equivalents[] = {
    {"acl create", "acl allow"},
    {"acl delete", "acl revoke"},
    {"acl describe", "acl list"},
    {"acl disallow", "acl revoke (removes a rule), or cairn acl deny (adds a rule that forbids)"},
    {"acl user", "user"},
    {"broker", "node"},
    {"brokers", "node"},
    {"client describe", "client list"},
    {"cluster brokers", "node"},
    {"cluster config edit", "config alter NAME=VALUE"},
    {"cluster config export", "export"},
    {"cluster config force-reset", "config alter NAME= (without a value)"},
    {"cluster config import", "apply FILE"},
    {"cluster config lint", "apply FILE --dry-run"},
    {"cluster config status", "config describe"},
    {"cluster config", "config"},
    {"cluster connections", "client list"},
    {"cluster logdirs", "partition list"},
    {"cluster maintenance", "node list"},
    {"cluster partitions balance", "rebalance apply"},
    {"cluster partitions balancer-status", "rebalance describe"},
    {"cluster partitions move", "partition move TOPIC/PARTITION --to NODE,NODE,NODE"},
    {"cluster partitions move-cancel", "rebalance cancel"},
    {"cluster partitions transfer-leadership",
     "partition move TOPIC/PARTITION --to NODE,NODE,NODE (the first is the preferred leader)"},
    {"cluster partitions unsafe-recover", "partition recover"},
    {"cluster partitions", "partition"},
    {"cluster quotas alter", "quota alter"},
    {"cluster quotas import", "apply FILE"},
    {"cluster quotas", "quota"},
    {"cluster self-test", "bench"},
    {"cluster storage", "restore --help"},
    {"cluster txn", "txn"},
    {"config unset", "config alter NAME= (without a value)"},
    {"console-consumer", "consume TOPIC"},
    {"console-producer", "produce TOPIC"},
    {"consumer-groups", "group"},
    {"container", "try"},
    {"debug", "cluster report"},
    {"generate shell-completion", "completion SHELL"},
    {"get-offsets", "topic describe NAME --offsets"},
    {"group seek", "group reset-offsets"},
    {"log-dirs", "cluster describe"},
    {"metadata-quorum", "node list"},
    {"partition describe", "topic describe NAME"},
    {"profile current", "profile list"},
    {"profile describe", "profile list"},
    {"profile print", "profile list"},
    {"profile prompt", "profile list"},
    {"quota describe", "quota list"},
    {"reassign-partitions", "rebalance plan"},
    {"redpanda admin brokers decommission", "node decommission NODE"},
    {"redpanda admin brokers decommission-status", "rebalance describe"},
    {"redpanda admin brokers recommission", "node decommission NODE --cancel"},
    {"redpanda admin config log-level", "node log-level NODE LEVEL"},
    {"redpanda admin config print", "cluster report"},
    {"redpanda admin partitions", "partition list"},
    {"redpanda admin", "node"},
    {"registry schema check-compatibility", "schema check SUBJECT --file FILE"},
    {"registry schema create", "schema register SUBJECT --file FILE"},
    {"registry schema delete", "schema delete SUBJECT --version VERSION"},
    {"registry subject delete", "schema delete SUBJECT"},
    {"registry", "schema"},
    {"role remove", "role revoke ROLE USER"},
    {"schedule alter", "topic alter NAME --config NAME=VALUE"},
    {"schedule delete", "topic delete NAME"},
    {"security acl create", "acl allow"},
    {"security acl delete", "acl revoke"},
    {"security role assign", "role add ROLE USER"},
    {"security role create", "role add ROLE USER"},
    {"security role delete", "role revoke ROLE USER"},
    {"security role unassign", "role revoke ROLE USER"},
    {"security role", "role list"},
    {"security user update", "user alter NAME --password"},
    {"security user", "user"},
    {"security", "acl"},
    {"shadow config", "mirror create --help"},
    {"shadow create", "mirror create"},
    {"shadow delete", "mirror delete"},
    {"shadow describe", "mirror describe"},
    {"shadow failover", "mirror promote"},
    {"shadow list", "mirror list"},
    {"shadow status", "mirror describe"},
    {"shadow update", "mirror alter"},
    {"shadow", "mirror"},
    {"topic add-partitions", "topic alter NAME --partitions TOTAL"},
    {"topic analyze", "topic describe NAME"},
    {"topic describe-storage", "topic describe NAME"},
    {"topic trim-prefix", "topic delete-records NAME --before-offset N"},
    {"topic undo", "topic undelete NAME"},
    {"user describe", "user list"},
    {"version", "--version"},
    {0},
};

/* Commands of rpk that have no counterpart in cairn, and what to do instead. They are tried before @equivalents. */
static const struct command_alias unsupported[] = {
    {"cloud", "Cairn has no hosted service"},
    {"cluster license", "Cairn needs no license key"},
    {"cluster partitions disable", "partitions cannot be disabled"},
    {"cluster partitions enable", "partitions cannot be disabled"},
    {"cluster storage cancel-mount", "topics cannot be mounted"},
    {"cluster storage list-mount", "topics cannot be mounted"},
    {"cluster storage status-mount", "topics cannot be mounted"},
    {"cluster storage unmount", "topics cannot be unmounted"},
    {"cluster txn describe-producers", "use kafka-transactions.sh describe-producers"},
    {"connect", "use Kafka Connect"},
    {"generate app", "the manual has example programs"},
    {"generate grafana-dashboard", "the dashboard is in /usr/share/cairn/monitoring"},
    {"generate license", "Cairn needs no license key"},
    {"generate prometheus-config", "see \"Monitoring and alerts\" in the manual"},
    {"iotune", "nodes need no tuning"},
    {"plugin", "cairn has no plugins"},
    {"profile clear", "delete the current profile, or use another one"},
    {"profile edit", "edit the profile's file"},
    {"profile edit-globals", "there are no global settings"},
    {"profile print-globals", "there are no global settings"},
    {"profile rename-to", "create a new profile, and delete the old one"},
    {"profile set", "edit the profile's file"},
    {"profile set-globals", "there are no global settings"},
    {"redpanda check", "run cairnd --check-config"},
    {"redpanda config", "edit cairnd.conf"},
    {"redpanda mode", "nodes have no modes"},
    {"redpanda start", "run cairnd, or systemctl start cairnd"},
    {"redpanda stop", "run systemctl stop cairnd"},
    {"redpanda tune", "nodes need no tuning"},
    {"registry compatibility-level", "use the schema registry's REST API"},
    {"registry mode", "use the schema registry's REST API"},
    {"registry schema references", "use the schema registry's REST API"},
    {"security secret", "Cairn has no store for secrets"},
    {"transform", "use Kafka Streams or another stream processor"},
    {0},
};

/* Options of Kafka's tools and rpk that have another form here: the beginning of the command's name, their spellings,
 * and ours. The first match wins. Those with the same form are in arg_aliases. */
static const char *const translations[][3] = {
    {"acl list", " --principal --allow-principal --deny-principal ", "--user"},
    {"acl", " --allow-principal --deny-principal --principal ", "the operand USER, without \"User:\""},
    {"acl", " --operation --topic --group --cluster --transactional-id --resource-pattern-type ",
     "--OPERATION RESOURCE, where a RESOURCE is a topic, a prefix with *, group:NAME or cluster"},
    {"acl", " --allow-host --deny-host ", "--host"},
    {"config", " --broker-logger ", "cairn node log-level NODE LEVEL"},
    {"config", " --entity-type --entity-name --entity-default --add-config --delete-config ",
     "NAME=VALUE for the cluster, cairn topic alter for a topic, or cairn node log-level"},
    {"consume", " -o --offset ", "--from"},
    {"consume", " -r --regex --whitelist ", "--include"},
    {"consume", " --property --formatter --formatter-property ", "--format, such as --format '%k %v\\n'"},
    {"consume", " --consumer-property --command-property ", "--option"},
    {"consume", " --isolation-level ", "--uncommitted (without it, only committed records are read)"},
    {"group list", " --describe ", "cairn group describe NAME"},
    {"group describe", " --members --offsets --state ", "no option (they are always shown)"},
    {"group reset-offsets", " --to ", "--to-earliest, --to-latest, --to-offset or --time"},
    {"mirror create", " --dry-run ", "cairn mirror check"},
    {"produce", " --property --reader-property ", "--key-delimiter"},
    {"produce", " --key ", "--fixed-key KEY, or --key-delimiter TEXT"},
    {"produce", " -f --format ", "--input"},
    {"produce", " --producer-property --command-property ", "--option"},
    {"schema register", " --dry-run ", "cairn schema check"},
    {"topic alter", " --add-config ", "--config NAME=VALUE, once for each"},
    {"topic alter", " -d --delete --delete-config ", "--config NAME= (without a value)"},
    {"topic", " --under-replicated-partitions --under-min-isr-partitions ", "cairn partition list --under-replicated"},
    {"topic", " --unavailable-partitions ", "cairn partition list --leaderless"},
    {"", " --format ", "--json"},
    {"", " --command-config --consumer.config --producer.config -X ", "--profile (see cairn profile create --help)"},
};

const char *suggest_translation(const struct command *command, const char *option)
{
    char word[2 * WORD_MAX];

    (void)snprintf(word, sizeof word, " %s ", option);
    for (size_t i = 0; i < sizeof translations / sizeof translations[0]; i++) {
        bool fits = command != NULL ? command_is_under(command, translations[i][0]) : translations[i][0][0] == '\0';

        if (fits && strstr(translations[i][1], word) != NULL) {
            return translations[i][2];
        }
    }
    return NULL;
}

static unsigned least(unsigned a, unsigned b)
{
    return a < b ? a : b;
}

/* Levenshtein's distance, in which two swapped letters count as one mistake. */
static unsigned edits(const char *a, size_t n, const char *b, size_t m)
{
    unsigned d[WORD_MAX + 1][WORD_MAX + 1] = {{0}};

    for (size_t i = 0; i <= n; i++) {
        for (size_t k = 0; k <= m; k++) {
            if (i == 0 || k == 0) {
                d[i][k] = (unsigned)(i + k);
                continue;
            }
            d[i][k] =
                least(least(d[i - 1][k], d[i][k - 1]) + 1, d[i - 1][k - 1] + ((a[i - 1] | 32) != (b[k - 1] | 32)));
            if (i > 1 && k > 1 && a[i - 1] == b[k - 2] && a[i - 2] == b[k - 1]) {
                d[i][k] = least(d[i][k], d[i - 2][k - 2] + 1);
            }
        }
    }
    return d[n][m];
}

unsigned suggest_distance(const char *typed, const char *name)
{
    size_t n = strlen(typed);
    size_t m = strlen(name);
    size_t shorter = n < m ? n : m;
    unsigned distance = n <= WORD_MAX && m <= WORD_MAX ? edits(typed, n, name, m) : SUGGEST_FAR;

    if (distance <= least((unsigned)(n + m) / 8 + 1, 3) && distance < shorter) {
        return distance;
    }
    return shorter >= 3 && strncasecmp(typed, name, shorter) == 0 ? PREFIX_DISTANCE : SUGGEST_FAR;
}

/* If only the first word fits, all commands that begin with it are equally near. */
static unsigned command_distance(const char *name, const char *first, const char *second)
{
    char noun[WORD_MAX];
    const char *verb = strchr(name, ' ');
    unsigned swapped;
    unsigned of_noun;

    if (verb == NULL) {
        return suggest_distance(first, name);
    }
    snprintf(noun, sizeof noun, "%.*s", (int)(verb - name), name);
    verb++;
    swapped = suggest_distance(second, noun) + suggest_distance(first, verb); /* "create topic" */
    of_noun = suggest_distance(first, noun);
    return least(swapped, of_noun + least(suggest_distance(second, verb), SUGGEST_FAR / 2));
}

int suggest_command(const struct cli *cli, int argc, char **argv)
{
    const char *second = argc > 1 ? argv[1] + strspn(argv[1], "-") : ""; /* Kafka's tools have "--list" */
    bool two_words = argc > 1 && argv[1][0] != '-';
    unsigned nearest = SUGGEST_FAR - 1;
    const char *withheld = NULL;

    fprintf(stderr, "cairn: there is no command \"%s%s%s\"\n", escaped(argv[0]), two_words ? " " : "",
            two_words ? escaped(argv[1]) : "");
    for (const struct command_alias *e = unsupported; e->alias != NULL; e++) {
        if (words_match(e->alias, argc, argv) > 0) {
            fprintf(stderr, "  \"rpk %s\" has no equivalent: %s\nTry: cairn --help\n", e->alias, e->name);
            return EXIT_USAGE;
        }
    }
    for (const struct command_alias *e = equivalents; e->alias != NULL; e++) {
        if (words_match(e->alias, argc, argv) > 0) {
            fprintf(stderr, "  did you mean: cairn %s\nTry: cairn --help\n", e->name);
            return EXIT_USAGE;
        }
    }
    for (const struct command *const *c = cli->commands; *c != NULL; c++) {
        nearest = least(nearest, command_distance((*c)->name, argv[0], second));
    }
    for (const struct command *const *c = cli->commands; *c != NULL; c++) {
        if (command_distance((*c)->name, argv[0], second) != nearest) {
            continue;
        }
        if (command_is_dangerous(*c)) {
            withheld = (*c)->name;
        } else {
            fprintf(stderr, "  did you mean: cairn %s\n", (*c)->name);
        }
    }
    if (withheld != NULL && strchr(withheld, ' ') != NULL) {
        fprintf(stderr, "To list the commands: cairn %.*s --help\n", (int)strcspn(withheld, " "), withheld);
        return EXIT_USAGE;
    }
    fprintf(stderr, "Try: cairn --help\n");
    return EXIT_USAGE;
}
