#include "client/examples/common/journal.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "client/examples/common/program.h"

static FILE *file;
static json_t *ids;

void journal_open(const char *path)
{
    char *text = NULL;
    size_t capacity = 0;
    ssize_t length;
    off_t whole = 0;

    ids = json_object();
    file = fopen(path, "a+");
    if (file == NULL || flock(fileno(file), LOCK_EX | LOCK_NB) != 0) {
        die("open and lock %s: %m", path);
    }
    while ((length = getline(&text, &capacity, file)) > 0 && text[length - 1] == '\n') {
        json_auto_t *line = json_loads(text, 0, NULL);

        if (line == NULL) {
            die("%s is damaged at byte %lld", path, (long long)whole);
        }
        json_object_set_new(ids, text_of(line, "id"), json_true());
        whole += length;
    }
    free(text);
    /* A crash can leave half a line. Its record was not committed, and comes again. */
    if (ferror(file) || ftruncate(fileno(file), whole) != 0 || fseek(file, 0, SEEK_END) != 0) {
        die("read %s: %m", path);
    }
}

bool journal_has(const char *id)
{
    return json_object_get(ids, id) != NULL;
}

void journal_add(json_t *line)
{
    if (!journal_has(text_of(line, "id"))) {
        json_object_set_new(ids, text_of(line, "id"), json_true());
        if (json_dumpf(line, file, JSON_COMPACT) != 0 || fputc('\n', file) == EOF || fflush(file) != 0) {
            die("write the journal: %m");
        }
    }
    json_decref(line);
}

void journal_sync(void)
{
    if (fdatasync(fileno(file)) != 0) {
        die("sync the journal: %m");
    }
}
