/* Prints mirrors for people. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/cluster/survey.h"
#include "client/cli/mirror/mirrors.h"

#define NAMED_MAX 8     /* topics under one note */
#define PROBLEMS_MAX 20 /* partitions whose problems are printed without --partitions */

typedef Cairn__Native__MirrorNote Note;

/* ---- notes ---- */

static int by_text(const void *left, const void *right)
{
    const Note *a = *(Note *const *)left;
    const Note *b = *(Note *const *)right;
    int order = a->severity != b->severity ? (int)b->severity - (int)a->severity : strcmp(a->text, b->text);

    if (order == 0) {
        order = strcmp(a->topic, b->topic);
    }
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static void print_equal_notes(const struct cli *cli, FILE *out, Note *const *notes, size_t n)
{
    enum colour colour = notes[0]->severity > CAIRN_SEVERITY_NOTE ? COLOUR_BAD : COLOUR_DIM;
    const char *severity = severity_text(notes[0]->severity);
    char word[128];

    output_wrap(cli);
    fprintf(out, "%s: %s.\n", out == stdout ? coloured(cli, colour, severity, word) : severity,
            escaped(notes[0]->text));
    if (notes[0]->remedy[0] != '\0') {
        fprintf(out, "  To fix it, %s.\n", escaped(notes[0]->remedy));
    }
    if (notes[0]->topic[0] == '\0') {
        return;
    }
    fprintf(out, "  Which:");
    for (size_t i = 0; i < n && i < NAMED_MAX; i++) {
        fprintf(out, " %s", escaped(notes[i]->topic));
        if (notes[i]->partition >= 0) {
            fprintf(out, "/%lld", (long long)notes[i]->partition);
        }
    }
    if (n > NAMED_MAX) {
        fprintf(out, " and %zu more (--json lists all)", n - NAMED_MAX);
    }
    fprintf(out, "\n");
}

void mirrors_print_notes(const struct cli *cli, FILE *out, Note *const *notes, size_t n,
                         enum cairn_severity severity_min)
{
    Note **sorted = (Note **)calloc(n + 1, sizeof *sorted);
    size_t end;

    if (sorted == NULL || n == 0) {
        free((void *)sorted);
        return;
    }
    memcpy((void *)sorted, (const void *)notes, n * sizeof *sorted);
    qsort((void *)sorted, n, sizeof *sorted, by_text);
    for (size_t begin = 0; begin < n && sorted[begin]->severity >= severity_min; begin = end) {
        end = begin + 1;
        while (end < n && strcmp(sorted[end]->text, sorted[begin]->text) == 0) {
            end++;
        }
        print_equal_notes(cli, out, sorted + begin, end - begin);
    }
    free((void *)sorted);
}

Note **mirrors_find_notes(const MirrorStatus *m, const json_t *topics, const char *code, size_t *n)
{
    Note **found = (Note **)calloc(m->n_notes + 1, sizeof *found);

    *n = 0;
    for (size_t i = 0; found != NULL && i < m->n_notes; i++) {
        if (strcmp(m->notes[i]->code, code) == 0 &&
            (topics == NULL || json_object_get(topics, m->notes[i]->topic) != NULL)) {
            found[(*n)++] = m->notes[i];
        }
    }
    return found;
}

void mirrors_warn_of_code(const struct cli *cli, const MirrorStatus *m, const json_t *topics, const char *code)
{
    size_t n;
    Note **found = mirrors_find_notes(m, topics, code, &n);

    mirrors_print_notes(cli, stderr, found, n, CAIRN_SEVERITY_NOTE);
    free((void *)found);
}

bool mirrors_is_left_out(const MirrorStatus *m, const Note *note)
{
    if (note->topic[0] == '\0' || strcmp(note->code, "config_not_copied") == 0) {
        return false;
    }
    for (size_t i = 0; i < m->n_topics; i++) {
        if (strcmp(m->topics[i]->name, note->topic) == 0) {
            return false;
        }
    }
    return true;
}

void mirrors_warn_of_left_out(const MirrorStatus *m, const char *consequence)
{
    size_t n = 0;

    fflush(stdout);
    for (size_t i = 0; i < m->n_notes; i++) {
        if (mirrors_is_left_out(m, m->notes[i])) {
            if (n++ == 0) {
                fprintf(stderr, "warning: these topics match the mirror, but were NOT copied. %s\n", consequence);
            }
            fprintf(stderr, "  %s: ", escaped(m->notes[i]->topic));
            fprintf(stderr, "%s\n", escaped(m->notes[i]->text));
        }
    }
}

static bool has_note(const MirrorStatus *m, const char *code)
{
    for (size_t i = 0; i < m->n_notes; i++) {
        if (strcmp(m->notes[i]->code, code) == 0) {
            return true;
        }
    }
    return false;
}

/* Without a source, no group offsets or configs are copied either. That needs no warning of its own. */
static bool is_redundant(const MirrorStatus *m, const Note *note)
{
    return (strcmp(note->code, "offsets_not_copied") == 0 || strcmp(note->code, "group_configs_not_copied") == 0) &&
           has_note(m, "source_unreachable");
}

static size_t count_problems(const MirrorStatus *m)
{
    size_t n = 0;

    for (size_t i = 0; i < m->n_notes; i++) {
        n += m->notes[i]->severity >= CAIRN_SEVERITY_WARNING && !is_redundant(m, m->notes[i]);
    }
    return n;
}

static void print_status_notes(const struct cli *cli, const MirrorStatus *m)
{
    Note **shown = (Note **)calloc(m->n_notes + 1, sizeof *shown);
    size_t n = 0;

    for (size_t i = 0; shown != NULL && i < m->n_notes; i++) {
        if (!is_redundant(m, m->notes[i]) && !readiness_has_note(m->readiness, m->notes[i])) {
            shown[n++] = m->notes[i];
        }
    }
    printf("%s", n > 0 ? "\n" : "");
    mirrors_print_notes(cli, stdout, shown, n, CAIRN_SEVERITY_NOTE);
    free((void *)shown);
}

static void print_list(const char *title, char *const *items, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        printf("%-*s%s%s", i == 0 ? 16 : 0, i == 0 ? title : ", ", escaped(items[i]), i + 1 == n ? "\n" : "");
    }
}

/* ---- figures ---- */

struct cells {
    char state[128];
    char partitions[HUMAN_SIZE];
    char lag[HUMAN_SIZE];
    char lag_time[HUMAN_SIZE];
    char rate[HUMAN_SIZE + 2];
    char left[HUMAN_SIZE];
};

static const char *number_text(int64_t n, char out[HUMAN_SIZE])
{
    snprintf(out, HUMAN_SIZE, n < 0 ? "?" : "%lld", (long long)n);
    return out;
}

static const char *seconds_text(int64_t ms, char out[HUMAN_SIZE])
{
    snprintf(out, HUMAN_SIZE, ms < 0 ? "?" : "%.1f s", (double)ms / 1000);
    return out;
}

static const char *state_text(const struct cli *cli, const char *name, char out[128])
{
    enum mirror_copy_state state = mirror_copy_state_of(name);

    if (state == MIRROR_COPY_STOPPED || state == MIRROR_COPY_WAITING || state == MIRROR_COPY_UNKNOWN) {
        return coloured(cli, COLOUR_BAD, name, out);
    }
    snprintf(out, 128, "%s", state == MIRROR_COPY_FIRST ? "first copy" : name);
    return out;
}

static void fill(const struct cli *cli, const Cairn__Native__MirrorTotals *t, struct cells *out)
{
    char text[128];

    snprintf(out->state, sizeof out->state, "%s", state_text(cli, t->state, text));
    number_text(t->partition_count, out->partitions);
    number_text(t->lag_records, out->lag);
    seconds_text(t->lag_ms, out->lag_time);
    snprintf(out->rate, sizeof out->rate, "%s/s", human_bytes((double)t->bytes_per_s, text));
    if (t->time_left_ms > 0) {
        human_time((double)(t->time_left_ms + 999) / 1000, out->left);
    } else {
        snprintf(out->left, sizeof out->left, t->time_left_ms < 0 ? "?" : "-");
    }
}

void mirrors_print_list(const struct cli *cli, const Cairn__Native__DescribeMirrorsResponse *all)
{
    static const char *const titles[] = {"MIRROR", "SOURCE", "STATE", "TOPICS", "PARTITIONS", "LAG", "LAG TIME", NULL};
    struct table *table = table_new(titles, "lltrrrr");

    for (size_t i = 0; i < all->n_mirrors; i++) {
        const MirrorStatus *m = all->mirrors[i];
        char topics[HUMAN_SIZE];
        struct cells c;

        fill(cli, m->totals, &c);
        table_add(table, m->name, m->n_source > 0 ? m->source[0] : "", c.state,
                  number_text((int64_t)m->n_topics, topics), c.partitions, c.lag, c.lag_time);
    }
    table_print(table, cli);
    table_free(table);
    for (size_t i = 0; i < all->n_mirrors; i++) {
        const char *name = all->mirrors[i]->name;
        const Cairn__Native__MirrorSwitchover *switchover = all->mirrors[i]->switchover;
        size_t n = count_problems(all->mirrors[i]);

        if (switchover != NULL) {
            printf("warning: a switchover is not finished: cairn mirror switchover %s %s%s\n", name,
                   escaped(switchover->standby_option), switchover->cancelling ? " --cancel" : "");
        } else if (n > 0) {
            printf("warning: mirror %s has %zu problem%s: cairn mirror describe %s\n", name, n, n == 1 ? "" : "s",
                   name);
        }
    }
}

static void print_words(const char *before, char *const *words, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        printf("%s%s", i == 0 ? before : ", ", escaped(words[i]));
    }
}

static void print_head(const struct cli *cli, const MirrorStatus *m)
{
    char text[HUMAN_SIZE];
    struct cells c;

    fill(cli, m->totals, &c);
    printf("Mirror:         %s, %s\n", m->name, c.state);
    print_words("Source:         ", m->source, m->n_source);
    printf(" (%s%s%s)\n", m->security_protocol, m->user[0] != '\0' ? " as " : "", escaped(m->user));
    print_words("Topics:         ", m->patterns, m->n_patterns);
    print_words(" except ", m->excluded, m->n_excluded);
    printf("%sLag:            %s records, %s\n", m->n_patterns + m->n_excluded > 0 ? "\n" : "", c.lag, c.lag_time);
    printf("Rate:           %s", c.rate);
    if (m->rate_limit > 0) {
        printf(", limited to %s/s", human_bytes((double)m->rate_limit, text));
    }
    printf("\n");
    if (m->totals->time_left_ms != 0) {
        printf("Time left:      %s for the first copy\n", c.left);
    }
    if (m->offsets_age_ms >= 0) {
        printf("Group offsets:  copied %s ago\n", seconds_text(m->offsets_age_ms, text));
    } else if (mirror_copy_state_of(m->totals->state) != MIRROR_COPY_PROMOTED) {
        printf("Group offsets:  not copied yet\n");
    }
    print_list("Groups:", m->groups, m->n_groups);
    print_list("Except groups:", m->excluded_groups, m->n_excluded_groups);
    print_list("Local configs:", m->local_configs, m->n_local_configs);
    print_list("Schemas from:", &m->registry, m->registry[0] != '\0');
    if (m->sync_acls || m->sync_quotas) {
        printf("Also in sync:   %s%s%s\n", m->sync_acls ? "ACLs" : "", m->sync_acls && m->sync_quotas ? ", " : "",
               m->sync_quotas ? "quotas" : "");
    }
    if (m->role_acls) {
        puts("Group: ACLs:    copied as roles");
    }
}

static void print_topics(const struct cli *cli, const MirrorStatus *m)
{
    static const char *const titles[] = {"TOPIC", "STATE", "PARTITIONS", "LAG", "LAG TIME", "RATE", "TIME LEFT", NULL};
    struct table *table = table_new(titles, "ltrrrrr");

    for (size_t i = 0; i < m->n_topics; i++) {
        struct cells c;

        fill(cli, m->topics[i]->totals, &c);
        table_add(table, m->topics[i]->name, c.state, c.partitions, c.lag, c.lag_time, c.rate, c.left);
    }
    table_print(table, cli);
    table_free(table);
}

static void print_partitions(const struct cli *cli, const MirrorStatus *m)
{
    static const char *const titles[] = {"TOPIC", "PARTITION", "STATE", "END", "SOURCE END", "LAG", "LAG TIME", NULL};
    struct table *table = table_new(titles, "lrtrrrr");

    for (size_t i = 0; i < m->n_topics; i++) {
        for (size_t k = 0; k < m->topics[i]->n_partitions; k++) {
            const MirrorPartition *p = m->topics[i]->partitions[k];
            char cells[5][HUMAN_SIZE];
            char state[128];

            table_add(table, m->topics[i]->name, number_text(p->partition, cells[0]), state_text(cli, p->state, state),
                      number_text(p->end, cells[1]), number_text(p->source_end, cells[2]),
                      number_text(p->lag_records, cells[3]), seconds_text(p->lag_ms, cells[4]));
        }
    }
    table_print(table, cli);
    table_free(table);
}

static void print_problems(const MirrorStatus *m, size_t max)
{
    size_t n = 0;

    for (size_t i = 0; i < m->n_topics; i++) {
        for (size_t k = 0; k < m->topics[i]->n_partitions; k++) {
            const MirrorPartition *p = m->topics[i]->partitions[k];
            if (p->reason[0] != '\0' && n++ < max) {
                printf("%s%s/%u: %s\n", n == 1 ? "\n" : "", m->topics[i]->name, p->partition, escaped(p->reason));
            }
        }
    }
    if (n > max) {
        printf("%zu more partitions have problems; --partitions lists them.\n", n - max);
    }
}

void mirrors_print_status(const struct cli *cli, const MirrorStatus *m, bool partitions)
{
    print_head(cli, m);
    printf("\n");
    if (m->n_topics == 0) {
        printf("The mirror has no topics yet.\n");
    } else if (partitions) {
        print_partitions(cli, m);
    } else {
        print_topics(cli, m);
    }
    print_problems(m, partitions ? SIZE_MAX : PROBLEMS_MAX);
    print_status_notes(cli, m);
    readiness_print(cli, stdout, m->readiness);
}
