#include "proto/api/problems.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/native/merge.h"

#define SEVERITY_NOTE 1
#define SEVERITY_ERROR 3
#define NODES_NAMED_MAX 5
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

typedef Cairn__Native__Finding Finding;
typedef Cairn__Native__Problem Problem;
typedef Cairn__Native__SurveyResponse Survey;

/* ---- which finding follows from which ---- */

enum scope { ANYWHERE, SAME_NODE, SAME_GROUP, SAME_FIX };

struct rule {
    const char *cause;
    const char *effects; /* codes, with blanks between them */
    enum scope scope;
    const char *says; /* not NULL: the effect has several possible causes, and its text must contain this */
};

#define OF_MISSING_LINKS                                                                                               \
    "node_down link_cut metadata_no_quorum metadata_at_risk leaderless deleted_topic_leaderless at_risk "              \
    "under_replicated move_stalled"

/* The first rule that fits decides. No code may be its own indirect cause. */
static const struct rule rules[] = {
    {"cluster_mismatch", "node_down", SAME_NODE, NULL},
    {"certificate_invalid", "node_not_asked certificate_expires certificate_refused", SAME_NODE, NULL},
    {"certificate_invalid", "certificate_distrusted", ANYWHERE, "has expired"},
    {"certificate_wrong_host", "node_not_asked", SAME_NODE, "certificate"},
    {"listener_unreachable", "node_not_asked", SAME_NODE, NULL},
    {"certificate_invalid", OF_MISSING_LINKS, SAME_FIX, NULL},
    {"certificate_distrusted", OF_MISSING_LINKS, SAME_FIX, NULL},
    {"disk_hangs", "node_down metadata_behind", SAME_NODE, NULL},
    {"link_slow", "node_down metadata_behind", SAME_NODE, NULL},
    {"node_flapping", "node_down metadata_behind", SAME_NODE, NULL},
    {"link_cut", "node_down", ANYWHERE, "is running"},
    {"log_full", "at_risk", ANYWHERE, "have room"},
    {"node_down", "metadata_no_quorum metadata_at_risk leaderless deleted_topic_leaderless at_risk under_replicated",
     ANYWHERE, NULL},
    {"node_down", "node_awaits_disk", SAME_NODE, NULL},
    {"node_down", "move_stalled", ANYWHERE, "is dead"},
    {"node_down", "move_stalled", ANYWHERE, "no quorum"},
    {"node_down", "node_not_emptied", ANYWHERE, NULL},
    {"node_awaits_disk", "leaderless at_risk under_replicated", ANYWHERE, NULL},
    {"node_awaits_disk", "node_not_asked", SAME_NODE, NULL},
    {"link_cut", "metadata_no_quorum leaderless at_risk under_replicated", ANYWHERE, NULL},
    {"disk_hangs", "leaderless at_risk under_replicated", ANYWHERE, NULL},
    {"disk_hangs", "move_stalled", ANYWHERE, "hangs"},
    {"link_slow", "link_cut leaderless at_risk under_replicated", ANYWHERE, NULL},
    {"link_slow", "metadata_no_quorum", ANYWHERE, "although"},
    {"node_flapping", "link_cut leaderless at_risk under_replicated", ANYWHERE, NULL},
    {"disk_slow", "leaderless at_risk under_replicated", ANYWHERE, NULL},
    {"metadata_behind", "at_risk under_replicated", ANYWHERE, NULL},
    {"disk_damages_data", "entries_rotten replicas_damaged", SAME_NODE, NULL},
    {"replicas_damaged", "leaderless at_risk under_replicated", ANYWHERE, NULL},
    {"disk_full", "log_full log_filling", SAME_NODE, NULL},
    {"disk_filling", "log_filling", SAME_NODE, NULL},
    {"log_full", "move_stalled", ANYWHERE, "has no room"},
    {"log_full", "mirror_waiting", ANYWHERE, "log_full"},
    {"log_full", "at_risk under_replicated", ANYWHERE, NULL},
    {"metadata_no_quorum", "job_failing backup_behind", ANYWHERE, NULL},
    {"leaderless", "move_stalled", SAME_FIX, NULL},
    {"leaderless", "job_failing backup_behind", ANYWHERE, NULL},
    {"majority_lost", "job_failing backup_behind", ANYWHERE, NULL},
    {"backup_bucket_full", "backup_failing backup_behind tier_upload_failing", ANYWHERE, NULL},
    {"bucket_key_missing", "backup_failing backup_behind tier_upload_failing", ANYWHERE, NULL},
    {"backup_failing", "tier_upload_failing tier_segment_unreadable backup_objects_unreadable", ANYWHERE, NULL},
    {"tier_upload_failing", "tier_upload_behind tier_records_refused backup_behind", ANYWHERE, NULL},
    {"tier_upload_behind", "tier_records_refused", ANYWHERE, NULL},
    {"retry_topic_unusable", "group_retries_stopped", SAME_FIX, NULL},
    {"group_topic_unread", "group_stalled group_lag_objective group_retention_risk", SAME_GROUP, NULL},
    {"group_retries_unread", "group_stalled group_lag_objective", SAME_GROUP, NULL},
    {"group_stalled", "group_falling_behind group_lag_objective group_retention_risk group_lost_records", SAME_GROUP,
     NULL},
    {"group_stopped", "group_lag_objective group_retention_risk group_lost_records", SAME_GROUP, NULL},
    {"group_falling_behind", "group_lag_objective group_retention_risk group_lost_records", SAME_GROUP, NULL},
};

static bool has_word(const char *words, const char *word)
{
    size_t size = strlen(word);

    for (const char *at = words; at != NULL; at = strchr(at, ' ')) {
        at += *at == ' ';
        if (strcspn(at, " ") == size && strncmp(at, word, size) == 0) {
            return true;
        }
    }
    return false;
}

/* A finding names its node and its consumer group only in its text.
 * 0: it names no node. */
static unsigned long node_of(const Finding *f)
{
    const char *at = strcasestr(f->text, "node ");

    return at != NULL && isdigit((unsigned char)at[strlen("node ")]) ? strtoul(at + strlen("node "), NULL, 10) : 0;
}

/* The length of 'Consumer group "NAME"' or 'Share group "NAME"' at the start of the text. 0: it has neither. */
static size_t group_prefix_size(const Finding *f)
{
    const char *start = f->text[0] == 'S' ? "Share group \"" : "Consumer group \"";
    size_t at = strlen(start);

    if (strncmp(f->text, start, strlen(start)) != 0) {
        return 0;
    }
    while (f->text[at] != '\0' && f->text[at] != '"') {
        at += f->text[at] == '\\' && f->text[at + 1] != '\0' ? 2 : 1;
    }
    return at + 1;
}

static bool is_same_group(const Finding *a, const Finding *b)
{
    size_t size = group_prefix_size(a);

    return size == group_prefix_size(b) && strncmp(a->text, b->text, size) == 0;
}

static bool fits(const struct rule *rule, const Finding *cause, const Finding *effect)
{
    if (cause->severity <= SEVERITY_NOTE || strcmp(cause->code, rule->cause) != 0) {
        return false;
    }
    if (rule->scope == SAME_FIX) {
        return cause->fix[0] != '\0' && strstr(effect->fix, cause->fix) != NULL;
    }
    if (rule->scope == SAME_NODE) {
        return node_of(cause) != 0 && node_of(cause) == node_of(effect);
    }
    return rule->scope == ANYWHERE || (group_prefix_size(cause) > 0 && is_same_group(cause, effect));
}

/* Returns @index if no other finding explains this one. */
static size_t direct_cause(const Survey *s, size_t index)
{
    const Finding *effect = s->findings[index];

    for (const struct rule *rule = rules; effect->severity > SEVERITY_NOTE && rule < rules + COUNT(rules); rule++) {
        if (!has_word(rule->effects, effect->code) || (rule->says != NULL && !strstr(effect->text, rule->says))) {
            continue;
        }
        for (size_t i = 0; i < s->n_findings; i++) {
            if (fits(rule, s->findings[i], effect)) {
                return i;
            }
        }
    }
    return index;
}

static size_t root_cause(const Survey *s, size_t index)
{
    for (size_t depth = 0; depth < COUNT(rules); depth++) {
        size_t cause = direct_cause(s, index);

        if (cause == index) {
            break;
        }
        index = cause;
    }
    return index;
}

/* ---- titles ---- */

/* Without a quorum, the node that was asked may be the one that is cut off. */
static void write_nodes_down(FILE *out, const Survey *s, size_t down)
{
    size_t written = 0;

    if (down > NODES_NAMED_MAX) {
        (void)fprintf(out, "%zu of %zu nodes", down, s->n_nodes);
    }
    for (size_t i = 0; i < s->n_nodes && down <= NODES_NAMED_MAX; i++) {
        if (s->nodes[i]->alive) {
            continue;
        }
        if (written++ == 0) {
            (void)fputs(down == 1 ? "Node " : "Nodes ", out);
        } else {
            (void)fputs(written == down ? " and " : ", ", out);
        }
        (void)fprintf(out, "%u", s->nodes[i]->node);
    }
    (void)fputs(down == 1 ? " is down" : " are down", out);
    if (s->stale) {
        (void)fprintf(out, " or unreachable from node %u", s->node);
    }
}

/* The text without its details. */
static size_t summary_size(const Finding *f)
{
    const char *from = f->text + MIN(group_prefix_size(f), strlen(f->text));
    const char *colon = strncmp(f->code, "mirror_", strlen("mirror_")) != 0 ? strstr(from, ": ") : NULL;
    const char *clause = strstr(from, ", which ");
    size_t size = colon != NULL ? (size_t)(colon - f->text) : strlen(f->text);

    return clause != NULL ? MIN(size, (size_t)(clause - f->text)) : size;
}

static void write_cause(FILE *out, const Survey *s, const Problem *p)
{
    const Finding *first = s->findings[p->causes[0]];
    size_t down = 0;

    for (size_t i = 0; i < s->n_nodes; i++) {
        down += !s->nodes[i]->alive;
    }
    if (down > 0 && strcmp(first->code, "node_down") == 0 && strstr(first->text, "is running") == NULL) {
        write_nodes_down(out, s, down);
        return;
    }
    (void)fprintf(out, "%.*s", (int)summary_size(first), first->text);
    if (p->n_causes > 1) {
        (void)fprintf(out, " (and %zu more like it)", p->n_causes - 1);
    }
}

/* What clients notice, the worst first. Offline partitions come before these. */
static const char *const impacts[][2] = {
    {"metadata_no_quorum", "topics and nodes cannot change"},
    {"leaderless", "some consumer groups and transactions have no coordinator"},
    {"log_full", "new records are refused"},
    {"tier_records_refused", "tiered topics refuse new records"},
    {"tier_segment_unreadable", "some tiered records cannot be read"},
    {"at_risk", "one more failure takes partitions offline"},
    {"tier_upload_failing", "tiered topics cannot upload either"},
};

static void write_impact(FILE *out, const Survey *s, const Problem *p)
{
    size_t worst = COUNT(impacts);
    uint32_t offline = 0;
    bool only_full = true; /* these can still be read */

    for (size_t i = 0; i < p->n_consequences; i++) {
        const Finding *f = s->findings[p->consequences[i]];
        bool is_leaderless = strcmp(f->code, "leaderless") == 0;
        bool is_stalled = strcmp(f->code, "at_risk") == 0 && f->severity == SEVERITY_ERROR;

        offline += is_leaderless || is_stalled ? f->partitions - MIN(f->partitions, f->internal_partitions) : 0;
        only_full = only_full && !is_leaderless && !(is_stalled && strstr(f->text, "have room") == NULL);
        for (size_t k = 0; k < worst && !(is_leaderless && f->internal_partitions == 0); k++) {
            worst = strcmp(f->code, impacts[k][0]) == 0 ? k : worst;
        }
    }
    if (offline > 0 && only_full) {
        (void)fprintf(out, ": %u %s no writes", offline, offline == 1 ? "partition takes" : "partitions take");
    } else if (offline > 0) {
        (void)fprintf(out, ": %u %s offline", offline, offline == 1 ? "partition is" : "partitions are");
    } else if (worst < COUNT(impacts)) {
        (void)fprintf(out, ": %s", impacts[worst][1]);
    }
}

static bool set_title(const Survey *s, Problem *p)
{
    char *title = NULL;
    size_t size;
    FILE *out = open_memstream(&title, &size);

    if (out == NULL) {
        return false;
    }
    write_cause(out, s, p);
    write_impact(out, s, p);
    if (fclose(out) != 0 || title == NULL) {
        free(title);
        return false;
    }
    p->title = title;
    return true;
}

/* ---- the list ---- */

static bool append(uint32_t **indexes, size_t *n, size_t index)
{
    uint32_t *grown = realloc(*indexes, (*n + 1) * sizeof *grown);

    if (grown != NULL) {
        grown[(*n)++] = (uint32_t)index;
        *indexes = grown;
    }
    return grown != NULL;
}

/* Causes of one kind are one problem, such as two nodes that are down. Each consumer group has its own. */
static Problem *problem_of(const Cairn__Native__ProblemList *list, const Survey *s, const Finding *cause)
{
    for (size_t i = 0; i < list->n_problems; i++) {
        const Finding *other = s->findings[list->problems[i]->causes[0]];

        if (strcmp(other->code, cause->code) == 0 && is_same_group(other, cause) &&
            (other->severity > SEVERITY_NOTE) == (cause->severity > SEVERITY_NOTE)) {
            return list->problems[i];
        }
    }
    return NULL;
}

static bool add_finding(Cairn__Native__ProblemList *list, const Survey *s, size_t index, size_t cause)
{
    Problem *p = problem_of(list, s, s->findings[cause]);

    p = p != NULL ? p : message_add(list, "problems");
    if (p == NULL) {
        return false;
    }
    p->severity = MAX(p->severity, s->findings[index]->severity);
    return index == cause ? append(&p->causes, &p->n_causes, index)
                          : append(&p->consequences, &p->n_consequences, index);
}

/* Among problems of equal severity, a lower rank comes first. A node that is down may explain more than the rules know,
 * and a consumer group concerns only its own application. */
static int rank_of(const Survey *s, const Problem *p)
{
    const char *code = s->findings[p->causes[0]]->code;

    if (strcmp(code, "node_down") == 0) {
        return 0;
    }
    if (strncmp(code, "group_", strlen("group_")) == 0) {
        return 3;
    }
    return p->n_consequences > 0 ? 1 : 2;
}

static int worst_first(const void *left, const void *right, void *survey)
{
    const Problem *a = *(Problem *const *)left;
    const Problem *b = *(Problem *const *)right;

    if (a->severity != b->severity) {
        return a->severity > b->severity ? -1 : 1;
    }
    if (rank_of(survey, a) != rank_of(survey, b)) {
        return rank_of(survey, a) - rank_of(survey, b);
    }
    return (a->causes[0] > b->causes[0]) - (a->causes[0] < b->causes[0]);
}

Cairn__Native__ProblemList *problems_find(const Survey *survey)
{
    Cairn__Native__ProblemList *list = message_new(&cairn__native__problem_list__descriptor);
    bool ok = list != NULL;

    for (size_t i = 0; ok && i < survey->n_findings; i++) {
        ok = root_cause(survey, i) != i || add_finding(list, survey, i, i);
    }
    for (size_t i = 0; ok && i < survey->n_findings; i++) {
        size_t cause = root_cause(survey, i);

        ok = cause == i || add_finding(list, survey, i, cause);
    }
    for (size_t i = 0; ok && i < list->n_problems; i++) {
        ok = set_title(survey, list->problems[i]);
    }
    if (!ok) {
        message_free(list);
        return NULL;
    }
    if (list->n_problems > 1) {
        qsort_r((void *)list->problems, list->n_problems, sizeof(Problem *), worst_first, (void *)(uintptr_t)survey);
    }
    return list;
}
