#include "client/cli/restore/restore_losses.h"

#include <inttypes.h>

#include "client/cli/restore/restore_print.h"
#include "proto/api/json_bytes.h"

typedef Cairn__Native__RestoreLoss Loss;

static const char *state_of(const Loss *loss)
{
    if (loss->segments == 0) {
        return "skipped";
    }
    return loss->accepted ? "accepted" : "unreadable";
}

/* Whether a partition ends before segments that it had. */
static bool leaves_segments(const Loss *loss)
{
    return loss->segments == 0 && loss->end > 0 && loss->begin < loss->end;
}

static void warn_of_segments_left(const Cairn__Native__RestoreJob *job)
{
    for (size_t i = 0; i < job->n_losses; i++) {
        const Loss *loss = job->losses[i];
        if (leaves_segments(loss)) {
            printf("Left behind: the segments of %s/%u with offsets %" PRId64 " to %" PRId64 ", ", escaped(loss->topic),
                   loss->partition, loss->begin, loss->end - 1);
            printf("because only the damaged object says which are the right ones. They may be the only copy of these "
                   "records, so do not delete %s, or a folder that it borrows from.\n",
                   escaped(job->spec->url));
        }
    }
}

static void add_row(struct table *t, const Loss *loss)
{
    char times[2][HUMAN_SIZE];
    char partition[HUMAN_SIZE];
    char offsets[2 * HUMAN_SIZE] = "-";
    char object[512];

    (void)snprintf(partition, sizeof partition, "%u", loss->partition);
    if (loss->segments > 0) {
        (void)snprintf(offsets, sizeof offsets, "%" PRId64 " to %" PRId64, loss->begin, loss->end - 1);
    } else if (loss->begin >= 0) {
        (void)snprintf(offsets, sizeof offsets, "%" PRId64 " and later", loss->begin);
    }
    (void)snprintf(object, sizeof object, loss->segments > 1 ? "%s and %u more" : "%s", loss->object,
                   loss->segments - 1);
    table_add(t, loss->topic, partition, offsets, loss->first_ms != 0 ? human_utc(loss->first_ms, times[0]) : "-",
              human_utc(loss->last_ms, times[1]), state_of(loss), object);
}

void restore_print_losses(const struct cli *cli, const Cairn__Native__RestoreResponse *status)
{
    static const char *const titles[] = {"LOST IN", "PARTITION", "OFFSETS", "FROM", "TO", "STATE", "OBJECT"};
    const Cairn__Native__RestoreJob *job = status->job;
    uint64_t n_listed = 0;
    bool has_accepted = false;

    if (job == NULL || job->n_losses == 0) {
        return;
    }
    struct table *t = table_new(titles, "lrtlltl");
    for (size_t i = 0; i < job->n_losses; i++) {
        add_row(t, job->losses[i]);
        n_listed += job->losses[i]->accepted ? 0 : job->losses[i]->segments;
        has_accepted |= job->losses[i]->accepted;
    }
    printf("\n");
    table_print(t, cli);
    table_free(t);
    if (status->loss_count > job->n_losses) {
        printf("... and %zu more%s.\n", status->loss_count - job->n_losses,
               job->id != 0 ? "; \"cairn restore lost\" lists them" : "");
    } else if (job->lost_segments > n_listed) {
        printf("... and %" PRIu64 " more segments, which are listed once these are accepted.\n",
               job->lost_segments - n_listed);
    }
    if (job->losses[0]->segments == 0) {
        printf("A partition ends where its records were skipped, and uses these offsets again. Metadata and group "
               "offsets are as old as FROM.\n");
    }
    warn_of_segments_left(job);
    if (has_accepted) {
        printf("An accepted segment is still restored if its object or key came back in time. "
               "Consume its offsets before you send its records again.\n");
    }
    if ((has_accepted || job->lost_segments > 0) && job->copy_state == COPY_PENDING) {
        printf("The restore is still reading segments, and takes those that it can copy off this list.\n");
    }
    if (job->lost_segments > 0 && job->spec->skips_damaged && !job->spec->without_origin) {
        printf("A segment is also unreadable if no node has its encryption key. \"cairn bucket keys\" shows missing "
               "keys: add them to bucket.keys.file, and the restore copies their segments.\n");
    }
    if (job->lost_segments > 0) {
        printf("Consumers wait at the unreadable offsets until you decide:\n"
               "  cairn restore resume         reads the objects again, once they are back in %s\n"
               "  cairn restore accept-loss    lets consumers skip these offsets for good\n",
               escaped(job->spec->url));
    }
}

void restore_warn_of_losses(const Cairn__Native__RestoreResponse *status)
{
    const Cairn__Native__RestoreJob *job = status->job;

    if (job != NULL && status->loss_count > 0) {
        bool only_accepted = job->n_losses > 0 && job->losses[0]->accepted && job->lost_segments == 0;
        (void)fflush(stdout);
        (void)fprintf(stderr, "cairn: warning: %s\n",
                      only_accepted ? "the loss of segments was accepted, so records may be missing"
                                    : "the backup is damaged, and not all of it is restored");
    }
}

static json_t *number_or_null(int64_t n, bool is_known)
{
    return is_known ? json_integer(n) : json_null();
}

void restore_add_losses(json_t *document, const Cairn__Native__RestoreResponse *status)
{
    const Cairn__Native__RestoreJob *job = status->job;
    json_t *losses = json_array();

    for (size_t i = 0; job != NULL && i < job->n_losses; i++) {
        const Loss *loss = job->losses[i];
        json_t *item =
            json_pack("{s:I, s:o, s:o, s:o, s:I, s:s, s:I}", "partition", (json_int_t)loss->partition, "first_offset",
                      number_or_null(loss->begin, loss->begin >= 0), "last_offset",
                      number_or_null(loss->end - 1, loss->segments > 0), "from_ms",
                      number_or_null(loss->first_ms, loss->first_ms != 0), "to_ms", (json_int_t)loss->last_ms, "state",
                      state_of(loss), "segments", (json_int_t)loss->segments);
        json_object_set_new(item, "last_offset_left_behind", number_or_null(loss->end - 1, leaves_segments(loss)));
        json_text_set(item, "topic", loss->topic);
        json_text_set(item, "object", loss->object);
        json_array_append_new(losses, item);
    }
    json_object_set_new(document, "lost", losses);
    json_object_set_new(document, "lost_count", json_integer(status->loss_count));
    json_object_set_new(document, "unreadable_segments",
                        json_integer(job != NULL ? (json_int_t)job->lost_segments : 0));
}
