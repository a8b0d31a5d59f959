/* The reader that all services of the example systems use, with each of its ways to commit. */
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/common/writer.h"

static void copy(struct event *event)
{
    writer_send((struct cairn_message){.topic = "copies", .value = "x", .value_size = 1}, NULL, NULL);
}

static void start(void)
{
    static struct reader reader = {.topics = {"orders"}, .handle = copy};

    reader.group = program_command();
    if (same(reader.group, "transaction")) {
        reader.commit = COMMIT_IN_TRANSACTION;
        writer_open((const char *[]){"transactional_id", "reader", NULL});
    }
    reader_start(&reader);
}

int main(int argc, char **argv)
{
    static const struct command commands[] = {
        {"batch", start, "commit after each batch"}, {"transaction", start, "commit in a transaction"}, {0}};
    static struct setting settings[] = {{"bootstrap", NULL, "nodes"}, {"instance", "1", "of the group"}, {0}};

    return program_run(argv, commands, settings);
}
