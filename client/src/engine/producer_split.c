/* A node refuses a whole batch if one record is invalid, or if the batch is too large. So that only those records fail
 * that would also fail alone, the batch is replaced by pieces, in the same order.
 *
 * If the node has named the invalid records, each run of them is a piece that has failed, and each run between them is
 * sent again. Otherwise the batch is cut in halves, until a single record is refused. The last piece, or either half,
 * may well be refused again. Nothing is sent behind such a piece, because that would cost the partition a new epoch. */
#include <stdio.h>
#include <string.h>

#include "client/src/engine/producer_build.h"
#include "proto/base/mutant.h"

#define PIECE_BYTES_MIN 256

static bool may_concern_one_record(int error)
{
    return error == ERR_INVALID_RECORD || error == ERR_INVALID_TIMESTAMP || error == ERR_REPEATED ||
           error == ERR_BATCH_TOO_BIG;
}

/* Copies @record, which has the number @index in @from. Errors: ERR_NOMEM. */
static int piece_append(struct batch *piece, struct buf_pool *pool, const struct batch *from, int32_t index,
                        struct record record)
{
    struct record_header headers[PRODUCER_HEADERS_MAX + 1]; /* a scheduled record has one more */
    int32_t n = 0;

    while (n < PRODUCER_HEADERS_MAX + 1 && record_header_next(&record, &headers[n])) {
        n++;
    }
    size_t need = piece->builder.position + record_size_max(record.key_length, record.value_length, headers, n);
    if (need > piece->builder.capacity && batch_grow(piece, pool, need + piece->builder.position) != 0) {
        return ERR_NOMEM;
    }
    if (batch_label_next(piece, from->tags[index], batch_owner(from, index)) != 0) {
        return ERR_NOMEM;
    }
    return record_builder_append(&piece->builder, record.key, record.key_length, record.value, record.value_length,
                                 headers, n, record.timestamp);
}

/* Adds an empty piece of @b to @pieces. NULL: out of memory. */
static struct batch *piece_new(struct producer *p, const struct batch *b, struct list *pieces)
{
    struct batch *piece = batch_new(p->accum.pool, PIECE_BYTES_MIN);

    if (piece != NULL) {
        piece->partition = b->partition;
        piece->number = b->number;
        piece->created_ns = b->created_ns;
        piece->state = BATCH_QUEUED;
        piece->is_extra = true;
        list_push_back(pieces, &piece->link);
    }
    return piece;
}

/* The node's text is about the first record that it names. */
static void piece_fail(struct batch *piece, const struct batch *b, const struct batch_refusal *refusal, bool is_first)
{
    char text[2 * ERRMSG_SIZE];

    producer_mark(piece, refusal->error, -1);
    if (b->text != NULL) {
        (void)snprintf(text, sizeof text, "%s%s", is_first ? "" : "like an earlier record of its batch: ", b->text);
        piece->text = strdup(text);
    }
}

static int cut(struct producer *p, const struct batch *b, const struct batch_refusal *refusal, struct list *pieces)
{
    struct batch *piece = NULL;
    struct record_iter records;
    struct record record;
    size_t named = 0;
    int rv = record_iter_init(&records, b->bytes, b->size, &p->scratch);

    for (int32_t i = 0; rv == 0 && record_iter_next(&records, &record); i++) {
        bool is_invalid = named < refusal->n_records && refusal->records[named] == (uint32_t)i;
        bool is_middle = refusal->n_records == 0 && i == b->builder.count / 2;

        if (piece == NULL || is_middle || is_invalid != (piece->state == BATCH_DONE)) {
            piece = piece_new(p, b, pieces);
            if (piece == NULL) {
                return ERR_NOMEM;
            }
            piece->is_suspect = named == refusal->n_records;
            if (is_invalid) {
                piece_fail(piece, b, refusal, named == 0);
            }
        }
        named += is_invalid;
        rv = piece_append(piece, p->accum.pool, b, i, record);
    }
    if (rv != 0) {
        return rv;
    }
    /* With wrong numbers from the node, the same batch might be sent for ever. */
    return named == refusal->n_records ? record_iter_error(&records) : ERR_MALFORMED;
}

static void replace(struct producer *p, struct batch *b, struct list *pieces)
{
    struct producer_partition *pp = b->partition;

    list_entry(pieces->prev, struct batch, link)->is_extra = b->is_extra;
    accum_lock(&p->accum);
    list_for_each (pos, pieces) {
        struct batch *piece = list_entry(pos, struct batch, link);
        list_push_back(&b->all_link, &piece->all_link); /* just before @b */
        p->accum.used_bytes += piece->builder.capacity;
        pp->queue_count++;
    }
    list_splice_back(&b->link, pieces);
    list_remove(&b->link);
    pp->queue_count--;
    accum_settle(&p->accum, b);
    accum_unlock(&p->accum);
    producer_trim(p, pp);
}

bool producer_split(struct producer *p, struct batch *b, const struct batch_refusal *refusal)
{
    struct list pieces;

    /* A transaction fails with any of its records. */
    if (!may_concern_one_record(refusal->error) || producer_has_transactions(p) || b->builder.count == 1 ||
        refusal->n_records == (size_t)b->builder.count || MUTANT(INVALID_RECORD_FAILS_BATCH)) {
        return false;
    }
    list_init(&pieces);
    if (cut(p, b, refusal, &pieces) != 0) {
        while (!list_empty(&pieces)) {
            batch_free(list_entry(list_pop_front(&pieces), struct batch, link));
        }
        return false;
    }
    replace(p, b, &pieces);
    return true;
}
