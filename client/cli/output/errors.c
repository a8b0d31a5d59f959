#include "client/cli/output/errors.h"

#include <errno.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/output/escape.h"
#include "client/cli/output/json.h"
#include "client/src/admin/admin_result.h"

#define RECENT_BYTES 8192
#define CLEAR_LINE "\033[K"

/* Commands print their errors to stderr. A copy of the newest output is the text of the JSON error, so that the two
 * cannot differ. The lock of stderr protects this struct. */
static struct {
    char text[RECENT_BYTES + 1];
    size_t size;
    int code; /* of the error with which @text begins; 0: it has none */
} recent;

static void remember(const char *bytes, size_t size)
{
    size = size < RECENT_BYTES / 2 ? size : RECENT_BYTES / 2;
    while (recent.size + size > RECENT_BYTES) {
        const char *end = memchr(recent.text, '\n', recent.size);
        size_t oldest = end != NULL ? (size_t)(end - recent.text) + 1 : recent.size;

        recent.size -= oldest;
        memmove(recent.text, recent.text + oldest, recent.size);
    }
    memcpy(recent.text + recent.size, bytes, size);
    recent.size += size;
}

static ssize_t write_and_remember(void *cookie, const char *bytes, size_t size)
{
    size_t done = 0;

    remember(bytes, size);
    while (done < size) {
        ssize_t n = write(STDERR_FILENO, bytes + done, size - done);

        if (n < 0 && errno != EINTR) {
            break;
        }
        done += n > 0 ? (size_t)n : 0;
    }
    return (ssize_t)done;
}

void errors_init(void)
{
    FILE *stream = fopencookie(NULL, "w", (cookie_io_functions_t){.write = write_and_remember});

    if (stream != NULL) {
        (void)setvbuf(stream, NULL, _IONBF, 0);
        stderr = stream;
    }
}

static void begin_error(int code)
{
    flockfile(stderr);
    recent.size = 0;
    recent.code = code;
    funlockfile(stderr);
}

static int exit_code_of(int code)
{
    switch (code) {
    case CAIRN_ERR_INVALID:
    case CAIRN_ERR_CONFIG:
        return EXIT_USAGE;
    case CAIRN_ERR_TIMEOUT:
    case CAIRN_ERR_LEADER_NOT_READY:
        return EXIT_UNREACHABLE;
    default:
        return EXIT_FAILED;
    }
}

int cli_fail(const struct cairn_error *error)
{
    begin_error(error->code);
    (void)fprintf(stderr, "cairn: %s\n", escaped(error->text));
    return exit_code_of(error->code);
}

int cli_usage(const struct command *command, const char *format, ...)
{
    const char *space = command != NULL ? " " : "";
    const char *name = command != NULL ? command->name : "";
    char text[2048];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    begin_error(0);
    (void)fprintf(stderr, "cairn%s%s: %s\nTry: cairn%s%s --help\n", space, name, escaped(text), space, name);
    return EXIT_USAGE;
}

static bool begins(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

/* The lines from the first "cairn: ..." on, without that prefix and without warnings. If no line has the prefix, the
 * last line. */
static void extract_message(char *lines, char out[RECENT_BYTES + 1])
{
    bool found = false;
    size_t at = 0;

    out[0] = '\0';
    while (lines != NULL) {
        const char *line = strsep(&lines, "\n");

        while (strstr(line, CLEAR_LINE) != NULL) {
            line = strstr(line, CLEAR_LINE) + strlen(CLEAR_LINE);
        }
        bool has_prefix = begins(line, "cairn") && strstr(line, ": ") != NULL;
        line = has_prefix ? strstr(line, ": ") + 2 : line;
        if (line[0] == '\0' || begins(line, "warning: ") || begins(line, "Try: ")) {
            continue;
        }
        at = found ? strlen(out) : 0;
        found = found || has_prefix;
        (void)snprintf(out + at, RECENT_BYTES + 1 - at, "%s%s", at > 0 ? "\n" : "", line);
    }
}

static const char *error_name(int status)
{
    if (recent.code != 0 && exit_code_of(recent.code) == status) {
        return cairn_error_name(recent.code);
    }
    if (status == EXIT_USAGE) {
        return "USAGE";
    }
    return status == EXIT_UNREACHABLE ? "TIMEOUT" : "FAILED";
}

/* Whether the command has failed for lack of an answer that only the leader of a partition or a group can give. */
static bool lacks_a_leader(const struct cli *cli, int status)
{
    static const char *const commands[] = {"produce", "consume", "bench ", "group ", "dead ", "schedule ", "txn "};
    bool needs_leaders = false;

    for (size_t i = 0; cli->command != NULL && i < sizeof commands / sizeof commands[0]; i++) {
        needs_leaders = needs_leaders || begins(cli->command->name, commands[i]);
    }
    flockfile(stderr);
    recent.text[recent.size] = '\0';
    bool is_silent = strstr(recent.text, "no answer") != NULL || strstr(recent.text, "have a leader") != NULL;
    funlockfile(stderr);
    return needs_leaders && (status == EXIT_UNREACHABLE || (status == EXIT_FAILED && is_silent));
}

bool errors_show_denial(void)
{
    flockfile(stderr);
    recent.text[recent.size] = '\0';
    bool is_denial = (recent.code >= CAIRN_ERR_FORBIDDEN && recent.code <= CAIRN_ERR_TRANSACTION_FORBIDDEN) ||
                     strstr(recent.text, "is not authorized") != NULL;
    funlockfile(stderr);
    return is_denial;
}

int errors_end(const struct cli *cli, int status)
{
    uint32_t cut_off = cli->client != NULL ? admin_cut_off_node(cli->client) : 0;
    char text[RECENT_BYTES + 1];

    if (cut_off != 0) {
        (void)fprintf(stderr,
                      "cairn: warning: node %u could not reach the majority of the cluster when this command "
                      "connected. Without a quorum, changes fail and answers may be outdated\n",
                      cut_off);
    }
    if (cli->bootstrap != NULL && begins(cli->bootstrap, "unix:") && lacks_a_leader(cli, status)) {
        (void)fputs("cairn: warning: the admin socket reaches only the partitions and groups that its own node leads. "
                    "For the others, log in with a profile, and connect with --bootstrap HOST:PORT\n",
                    stderr);
    }
    if (!cli->json || status == EXIT_OK || status > EXIT_UNREACHABLE) { /* stop.c reports signals */
        return status;
    }
    flockfile(stderr);
    recent.text[recent.size] = '\0';
    extract_message(recent.text, text);
    if (text[0] != '\0') {
        json_t *document = json_pack("{s:s, s:i}", "error", error_name(status), "status", status);

        json_text_set(document, "text", text);
        (void)json_dumpf(document, stderr, JSON_COMPACT | JSON_ENSURE_ASCII);
        (void)fputc('\n', stderr);
        json_decref(document);
    }
    funlockfile(stderr);
    return status;
}
