/* Makes an unchanged example slow, through the linker's --wrap. If CAIRN_EXAMPLE_LEDGER names a file, each record
 * takes 200 ms, and its offset is appended there. */
#include <cairn/cairn.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#define WORK_MS 200

bool real_next(struct cairn_records *records, struct cairn_record *record) __asm__("__real_cairn_records_next");
bool slow_next(struct cairn_records *records, struct cairn_record *record) __asm__("__wrap_cairn_records_next");

bool slow_next(struct cairn_records *records, struct cairn_record *record)
{
    const char *path = getenv("CAIRN_EXAMPLE_LEDGER");
    bool found = real_next(records, record);

    if (found && path != NULL) {
        FILE *ledger = fopen(path, "a");
        if (ledger == NULL) {
            abort();
        }
        (void)fprintf(ledger, "%lld\n", (long long)record->offset);
        (void)fclose(ledger);
        (void)poll(NULL, 0, WORK_MS);
    }
    return found;
}
