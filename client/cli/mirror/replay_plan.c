#include "client/cli/mirror/replay_plan.h"

#include <stdlib.h>

struct replay_entry {
    struct replay_match match;
    struct replay_line *line;
    size_t n_taken; /* in the first entry of a hash: how many of them take() has returned */
};

static void add(struct replay_index *index, struct replay_match match, struct replay_line *line)
{
    if (match.hash != 0) {
        index->entries[index->n++] = (struct replay_entry){.match = match, .line = line};
    }
}

static int compare_entries(const void *left, const void *right)
{
    const struct replay_entry *a = left;
    const struct replay_entry *b = right;

    if (a->match.hash != b->match.hash) {
        return a->match.hash < b->match.hash ? -1 : 1;
    }
    if (a->match.since != b->match.since) {
        return a->match.since < b->match.since ? -1 : 1;
    }
    return (a->line > b->line) - (a->line < b->line);
}

static void sort(struct replay_index *index)
{
    qsort(index->entries, index->n, sizeof *index->entries, compare_entries);
}

/* The next line that a record with @hash at @offset stands for. Each entry is returned once. NULL: there is none. */
static struct replay_line *take(struct replay_index *index, uint64_t hash, int64_t offset)
{
    size_t first = 0;

    for (size_t end = index->n; first < end;) {
        size_t middle = first + ((end - first) / 2);
        if (index->entries[middle].match.hash < hash) {
            first = middle + 1;
        } else {
            end = middle;
        }
    }
    size_t next = first < index->n ? first + index->entries[first].n_taken : first;
    if (next == index->n || index->entries[first].match.hash != hash || index->entries[next].match.hash != hash ||
        index->entries[next].match.since > offset) {
        return NULL;
    }
    index->entries[first].n_taken++;
    return index->entries[next].line;
}

static bool is_skipped(const struct replay_line *line)
{
    return line->verdict != REPLAY_WRITE && line->verdict < REPLAY_EXCLUDED;
}

/* Of the lines with the same hash in @index, all but the first or the last get @verdict. Empties @index. */
static void keep_one(struct replay_index *index, bool last, enum replay_verdict verdict)
{
    sort(index);
    for (size_t i = 1; i < index->n; i++) {
        if (index->entries[i].match.hash == index->entries[i - 1].match.hash) {
            index->entries[last ? i - 1 : i].line->verdict = verdict;
        }
    }
    index->n = 0;
}

bool replay_plan_begin(struct replay_plan *plan, struct replay_line *lines, size_t n)
{
    *plan = (struct replay_plan){.contents.entries = calloc(n + 1, sizeof(struct replay_entry)),
                                 .keys.entries = calloc((2 * n) + 1, sizeof(struct replay_entry))};
    if (plan->contents.entries == NULL || plan->keys.entries == NULL) {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        add(&plan->contents, (struct replay_match){.hash = lines[i].identity}, &lines[i]);
    }
    keep_one(&plan->contents, false, REPLAY_PRESENT);
    for (size_t i = 0; i < n; i++) {
        add(&plan->keys, (struct replay_match){.hash = is_skipped(&lines[i]) ? 0 : lines[i].key.hash}, &lines[i]);
    }
    keep_one(&plan->keys, true, REPLAY_OUTDATED);
    for (size_t i = 0; i < n; i++) {
        struct replay_match content = lines[i].content;
        if (!is_skipped(&lines[i])) {
            content.hash += content.hash != 0 && lines[i].verdict != REPLAY_WRITE; /* see replay_plan_see() */
            add(&plan->contents, content, &lines[i]);
            add(&plan->keys, lines[i].key, &lines[i]);
            add(&plan->keys, lines[i].timer, &lines[i]);
        }
    }
    sort(&plan->contents);
    sort(&plan->keys);
    return true;
}

void replay_plan_see(struct replay_plan *plan, int64_t offset, const uint64_t contents[2], uint64_t key)
{
    struct replay_line *line = NULL;

    /* Among equal lines, those to be written come first. If a held one took the record that an earlier run wrote for
     * its twin, every run would write the twin again. */
    for (unsigned i = 0; i < 4 && line == NULL; i++) {
        line = take(&plan->contents, contents[i / 2] + (i % 2), offset);
    }
    if (line != NULL) {
        line->verdict = REPLAY_PRESENT;
    }
    for (line = take(&plan->keys, key, offset); line != NULL; line = take(&plan->keys, key, offset)) {
        line->verdict = line->verdict == REPLAY_PRESENT ? REPLAY_PRESENT : REPLAY_OUTDATED;
        line->is_overtaken = true;
    }
}

/* A schedule's line waits for the deliveries of its key, because after it they could not be replayed any more. */
static void hold_schedules(const struct replay_index *keys)
{
    for (size_t first = 0, end = 0; first < keys->n; first = end) {
        uint64_t hash = keys->entries[first].match.hash;
        enum replay_verdict verdict = REPLAY_WRITE;
        struct replay_line *schedule = NULL;

        for (; end < keys->n && keys->entries[end].match.hash == hash; end++) {
            struct replay_line *line = keys->entries[end].line;
            if (line->timer.hash != hash) {
                schedule = line;
            } else if (line->verdict >= REPLAY_EXCLUDED) {
                verdict = line->verdict;
            }
        }
        if (schedule != NULL && schedule->verdict == REPLAY_WRITE) {
            schedule->verdict = verdict;
        }
    }
}

void replay_plan_end(struct replay_plan *plan)
{
    hold_schedules(&plan->keys);
    free(plan->contents.entries);
    free(plan->keys.entries);
}
