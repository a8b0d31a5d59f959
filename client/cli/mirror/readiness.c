/* A mirror's readiness report, which the cluster computes (node/service/mirror/mirror_readiness.h). */
#include <string.h>
#include <unistd.h>

#include "client/cli/mirror/mirrors.h"
#include "client/cli/output/json.h"
#include "proto/api/mirror_merge.h"
#include "proto/native/merge.h"

#define POLL_US 250000
#define WAIT_MAX_MS 60000 /* without --timeout */

bool readiness_is_newer(const MirrorReadiness *report, uint64_t since_ns)
{
    return report != NULL && report->age_ms >= 0 && (uint64_t)report->age_ms <= (clock_ns() - since_ns) / 1000000;
}

int readiness_await(struct cli *cli, const char *name, uint64_t since_ns, Cairn__Native__DescribeMirrorsResponse **all)
{
    uint64_t deadline_ns = clock_ns() + (cli->timeout_given ? cli->timeout_ms : WAIT_MAX_MS) * 1000000ull;

    for (;;) {
        int rv = mirrors_describe(cli, name, all);
        const MirrorStatus *m = rv == EXIT_OK ? (*all)->mirrors[0] : NULL;

        if (m == NULL || m->readiness == NULL || m->paused || readiness_is_newer(m->readiness, since_ns) ||
            clock_ns() >= deadline_ns) {
            return rv;
        }
        message_free(*all);
        usleep(POLL_US);
    }
}

/* A note of the promotion has the remedy after its text. */
bool readiness_has_note(const MirrorReadiness *report, const Cairn__Native__MirrorNote *note)
{
    for (size_t i = 0; report != NULL && i < report->n_notes; i++) {
        const Cairn__Native__MirrorNote *own = report->notes[i];
        if (strcmp(own->topic, note->topic) == 0 && strncmp(own->text, note->text, strlen(own->text)) == 0) {
            return true;
        }
    }
    return false;
}

bool readiness_affects_clients(const Cairn__Native__MirrorNote *note)
{
    static const char *const codes[] = {"users_missing",   "security_differs", "security_hidden",  "subjects_hidden",
                                        "topics_hidden",   "retries_pending",  "once_ids_missing", "erasure_missing",
                                        "erasure_pending", "records_removed"};

    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        if (strcmp(note->code, codes[i]) == 0) {
            return true;
        }
    }
    return false;
}

static const char *summary_of(const MirrorReadiness *report)
{
    switch (mirror_readiness_of(report->state)) {
    case READINESS_READY:
        return "ready; nothing would stop a promotion";
    case READINESS_WAITING:
        return "a promotion would wait";
    case READINESS_BLOCKED:
        return "blocked; a promotion would lose, repeat or expose data";
    default:
        return "not known yet";
    }
}

void readiness_print(const struct cli *cli, FILE *out, const MirrorReadiness *report)
{
    if (report == NULL) {
        return;
    }
    fprintf(out, "\nReadiness:      %s", summary_of(report));
    if (report->age_ms >= 0) {
        fprintf(out, " (as of %.1f s ago)", (double)report->age_ms / 1000);
    }
    fprintf(out, "\n");
    mirrors_print_notes(cli, out, report->notes, report->n_notes, CAIRN_SEVERITY_NOTE);
}

json_t *readiness_json(const MirrorReadiness *report)
{
    return report != NULL ? message_json(report) : json_null();
}
