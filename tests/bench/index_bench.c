/* What the index of a large log costs, in CPU time and memory, so the machine need not be quiet:
 *
 *   index_bench fill DIR MILLIONS   appends so many empty batches to a new log
 *   index_bench start DIR 0         deletes the saved index, and prints the peak memory of a start
 *   index_bench save DIR MILLIONS   appends small batches beside fabricated pages for so many older ones, and prints
 *                                   the longest turn that worked on the index. The log cannot be used afterwards */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "raft/env/env_uv.h"
#include "raft/wal/wal_internal.h"

#define BATCH_BYTES 220
#define GROUPS 48
#define WRITE_ENTRIES 100

static struct wal *wal;
static struct wal_write writes[GROUPS];
static struct entry *entries[GROUPS][WRITE_ENTRIES];
static struct buf *payload;
static uint32_t payload_bytes;
static int64_t entries_left;
static double longest_ms;

static void must(bool ok, const char *what)
{
    if (!ok) {
        (void)fprintf(stderr, "index_bench: %s\n", what);
        _Exit(1);
    }
}

static double cpu_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (double)t.tv_sec * 1e3 + (double)t.tv_nsec / 1e6;
}

static void append(struct wal_write *write)
{
    struct wal_group *g = write->group;
    struct entry **own = entries[write - writes];

    for (size_t i = 0; i < WRITE_ENTRIES; i++) {
        entry_release(own[i]);
        own[i] = entry_new(ENTRY_BATCH, payload, payload->data, payload_bytes);
        must(own[i] != NULL, "out of memory");
        own[i]->group = g->group;
        own[i]->index = g->index.last + 1 + i;
        own[i]->term = 1;
    }
    *write = (struct wal_write){.group = g, .entries = own, .n_entries = WRITE_ENTRIES, .done = append};
    entries_left -= WRITE_ENTRIES;
    wal_append(wal, write);
}

static void fabricate(uint64_t n)
{
    static struct wal_page_file file = {.sequence = 1, .durable = true};
    struct wal_group *g = wal_group_new(wal, GROUPS + 1, 1);

    must(g != NULL && wal_index_extend(&g->index, wal_page_last(wal, n)) == 0, "out of memory");
    list_push_back(&wal->paging.files, &file.link);
    for (uint64_t i = 1; i <= g->index.last; i = wal_page_last(wal, i) + 1) {
        struct wal_page *page = wal_page_new();
        must(page != NULL, "out of memory");
        page->place = (struct wal_page_place){&file, {.file = file.sequence, .n_terms = 1}};
        page->terms = calloc(1, sizeof *page->terms);
        wal_page_placed(wal, page);
        wal_page_add(&g->index, i, page);
    }
}

/* From the end of one turn to the end of the next. */
static void turn_ends(struct env_hook *hook)
{
    static double began_ms;
    static bool was_busy;
    bool is_busy = wal->paging.placing != NULL || wal->paging.writes_pages || wal->paging.saving;

    if (is_busy || was_busy) {
        longest_ms = MAX(longest_ms, cpu_ms() - began_ms);
    }
    began_ms = cpu_ms();
    was_busy = is_busy;
    if (entries_left <= 0 && !is_busy) {
        printf("longest turn: %.1f ms; saved index: %.1f MB\n", longest_ms, (double)wal->paging.saved_bytes / 1e6);
        _Exit(fflush(stdout));
    }
}

static void write_line(struct logger *logger, enum log_level level, const char *line, size_t length)
{
    (void)fprintf(stderr, "%.*s\n", (int)length, line);
}

int main(int argc, char **argv)
{
    struct logger logger = {.level = LOG_WARN, .write = write_line};
    struct wal_params params = {.dir = ".", .pool = buf_pool_new(1U << 30), .file_size_bytes = 64U << 20};
    struct env_hook hook = {.run = turn_ends};
    struct wal_recovery recovery;
    char errmsg[ERRMSG_SIZE];
    struct rusage usage;

    must(argc == 4 && chdir(argv[2]) == 0, "usage: index_bench fill|start|save DIR MILLIONS");
    (void)unlink(WAL_INDEX_NAME);
    must(env_uv_new(&(struct env_uv_params){.logger = &logger}, &params.env) == 0, "no event loop");
    must(wal_open(&params, &wal, &recovery, errmsg) == 0, errmsg);
    if (strcmp(argv[1], "start") == 0) {
        getrusage(RUSAGE_SELF, &usage);
        printf("%.1f million batches: %ld MiB\n", (double)recovery.entries / 1e6, usage.ru_maxrss / 1024);
        _Exit(fflush(stdout));
    }
    payload = buf_new(NULL, BATCH_BYTES);
    must(payload != NULL, "out of memory");
    memset(payload->data, 0, BATCH_BYTES);
    entries_left = strtoll(argv[3], NULL, 10) * 1000000;
    if (strcmp(argv[1], "save") == 0) {
        fabricate((uint64_t)entries_left);
        payload_bytes = BATCH_BYTES;
        entries_left = (int64_t)((WAL_SAVE_FILES + 1) * params.file_size_bytes / wal_entry_size(BATCH_BYTES));
    }
    for (size_t i = 0; i < GROUPS; i++) {
        struct wal_group *g;
        writes[i].done = append;
        must(wal_group_create(wal, i + 1, 1, true, &writes[i], &g) == 0, "the directory is not empty");
    }
    env_hook_add_at(params.env, &hook, ENV_PHASE_FLUSH);
    env_uv_run(params.env);
    return 1;
}
