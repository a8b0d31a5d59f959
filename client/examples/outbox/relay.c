/* Publishes the outbox in commit order, each event once.
 *
 * Events and the position after them are one transaction of the log. So the log alone knows where to go on. The
 * position of the slot is not enough: it is confirmed later, and a crash of PostgreSQL can move it back. All relays
 * have the same transactional id, so the newest one fences the others. */
#include <inttypes.h>

#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/common/writer.h"
#include "client/examples/outbox/outbox.h"

#define BATCH_EVENTS 1000
#define EVERY_MS 20 /* one transaction of the log serves all that PostgreSQL commits in this time */
#define RECONNECT_MS 500

static uint64_t published_lsn, read_lsn;
static size_t unpublished; /* events in the open transaction */
static bool position_found;

static void on_position(struct event *event)
{
    if (same(event->type, "outbox.position")) {
        published_lsn = (uint64_t)number_of(event->data, "lsn");
        position_found = true;
    }
}

/* The last offsets may be markers and aborted records. So look back further and further. */
static void find_position(void)
{
    struct reader reader = {.topics = {TOPIC_POSITION}, .last = 16, .handle = on_position};

    while (!reader_replay(&reader) && !position_found) {
        reader.last *= 4;
    }
}

static void commit(void)
{
    json_auto_t *data = json_pack("{sI}", "lsn", (json_int_t)read_lsn);

    publish(&(struct draft){
        .topic = TOPIC_POSITION, .key = "outbox", .type = "outbox.position", .correlation_id = "outbox", .data = data});
    writer_commit(NULL);
    published_lsn = read_lsn;
    unpublished = 0;
}

static void connect_to_postgres(void *arg);

static void relay(void *arg)
{
    struct change c;

    do {
        c = changes_next();
        if (c.kind == CHANGE_LOST) {
            writer_abort();
            loop_after(RECONNECT_MS, connect_to_postgres, NULL);
            return;
        }
        if (c.kind == CHANGE_ROW) {
            writer_send((struct cairn_message){.topic = TOPIC_EVENTS,
                                               .key = c.key.bytes,
                                               .key_size = c.key.size,
                                               .value = c.event.bytes,
                                               .value_size = c.event.size},
                        NULL, NULL);
            unpublished++;
        } else if (c.lsn > read_lsn && !changes_in_transaction()) {
            read_lsn = c.lsn;
        }
        if (c.kind == CHANGE_IDLE) { /* other tables fill PostgreSQL's log too, while the outbox is quiet */
            changes_confirm(unpublished == 0 ? read_lsn : published_lsn);
        }
    } while (c.kind != CHANGE_NONE && (unpublished < BATCH_EVENTS || changes_in_transaction()));

    /* Never in the middle of a transaction of PostgreSQL: no position could describe that. */
    if (unpublished > 0 && !changes_in_transaction()) {
        commit();
        changes_confirm(published_lsn); /* only now may PostgreSQL forget these events */
    }
    loop_after(c.kind == CHANGE_NONE ? EVERY_MS : 0, relay, NULL);
}

static void connect_to_postgres(void *arg)
{
    read_lsn = published_lsn;
    commit(); /* a fenced relay ends here, before it takes the slot away from its successor */
    if (!changes_open(published_lsn)) {
        loop_after(RECONNECT_MS, connect_to_postgres, NULL);
        return;
    }
    say("relaying from LSN %" PRIX64, published_lsn);
    relay(NULL);
}

void relay_start(void)
{
    /* First fence, then read. The other way round, an older relay could commit more in between. */
    writer_open((const char *[]){"transactional_id", "outbox-relay", NULL});
    find_position();
    connect_to_postgres(NULL);
}
