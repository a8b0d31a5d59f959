/* One object on its way to the bucket. Once a worker has encoded it, it holds no buffers of the pool, so a slow bucket
 * takes no memory from producers (I10). */
#include <stdlib.h>
#include <string.h>

#include "node/shard/backup/backup_internal.h"

#define RETRY_MS 1000
#define FULL_MS (3 * RETRY_MS)           /* after a PUT that was refused for lack of space */
#define BLOCKS_MAX 65536                 /* keeps the footer below 5 MiB */
#define SHORT_OF_MEMORY_BYTES (1u << 20) /* an object ends at this size while the pool is short */

struct upload *upload_new(struct backup_shard *b)
{
    struct upload *u = calloc(1, sizeof *u);

    if (u != NULL) {
        u->backup = b;
        list_push_back(&b->uploads, &u->link);
    }
    return u;
}

bool upload_is_full(const struct upload *u)
{
    const struct backup_shard *b = u->backup;

    return u->writer.size_bytes >= b->object_bytes || u->writer.n_blocks >= BLOCKS_MAX ||
           (u->writer.size_bytes >= SHORT_OF_MEMORY_BYTES && buf_pool_is_short(b->shard->set->pool));
}

static void upload_free(struct upload *u)
{
    list_remove(&u->link);
    object_writer_clear(&u->writer);
    buf_release(u->buf);
    free(u->references);
    free(u);
}

void upload_drop(struct upload *u)
{
    if (u == NULL) {
        return;
    }
    if (u->state == UPLOAD_HASHING) {
        u->dropped = true;
        return;
    }
    if (u->state == UPLOAD_SENDING) {
        bucket_cancel(&u->request);
        env_timer_stop(u->backup->shard->env, &u->retry);
    }
    upload_free(u);
}

void uploads_free(struct backup_shard *b)
{
    list_for_each_safe (pos, &b->uploads) {
        upload_free(list_entry(pos, struct upload, link));
    }
}

static void put_ended(struct bucket_request *request, int status)
{
    struct upload *u = container_of(request, struct upload, request);

    u->backup->stored_ms = status == 0 ? env_now_ms(u->backup->shard->env) : 0;
    if (status != 0) {
        backup_note_error(u->backup, "%s", request->errmsg);
        u->failures++;
        if (status == ERR_NO_SPACE) {
            u->backup->full_until_ms = env_now_ms(u->backup->shard->env) + FULL_MS;
        }
        env_timer_start(u->backup->shard->env, &u->retry, RETRY_MS);
        backup_wake(u->backup);
        return;
    }
    buf_release(u->buf);
    u->buf = NULL;
    u->state = UPLOAD_STORED;
    backup_wake(u->backup);
}

static void put(struct timer *timer)
{
    struct upload *u = container_of(timer, struct upload, retry);
    char name[OBJECT_NAME_SIZE];

    bucket_put(u->backup->bucket, &u->request, object_name_format(&u->fields.cluster, &u->ref.name, name), u->buf,
               u->buf->data, object_size(&u->ref), put_ended);
}

static void fail(struct upload *u, int error)
{
    char name[OBJECT_NAME_SIZE];

    backup_note_error(u->backup, "cannot encode %s: %s", object_name_format(&u->fields.cluster, &u->fields.name, name),
                      err_text(error));
    u->state = UPLOAD_FAILED;
    backup_wake(u->backup);
}

static void encode(struct env_work *work)
{
    struct upload *u = container_of(work, struct upload, work);

    u->error = object_writer_finish(&u->writer, &u->fields, &u->buf, &u->ref);
}

static void encoded(struct env_work *work)
{
    struct upload *u = container_of(work, struct upload, work);
    struct backup_shard *b = u->backup;

    b->hashing--;
    if (u->dropped) {
        upload_free(u);
    } else if (u->error != 0) {
        fail(u, u->error);
    } else {
        u->state = UPLOAD_SENDING;
        timer_init(&u->retry, put);
        put(&u->retry);
    }
    if (b->hashing == 0 && b->idle != NULL) {
        b->idle(b->idle_data);
    }
}

void upload_send(struct upload *u, const struct object_name *name, const struct object_ref *references, size_t n)
{
    struct backup_shard *b = u->backup;

    u->references = n == 0 ? NULL : malloc(n * sizeof *references);
    u->fields = (struct object_footer_fields){b->cluster, *name, u->references, n, NULL, &u->cipher};
    if ((n > 0 && u->references == NULL) || shard_draw_cipher(b->shard->env, &b->key, &u->cipher) != 0) {
        fail(u, ERR_NOMEM);
        return;
    }
    if (n > 0) {
        memcpy(u->references, references, n * sizeof *references);
    }
    u->state = UPLOAD_HASHING;
    u->work = (struct env_work){.run = encode, .done = encoded};
    b->hashing++;
    env_work(b->shard->env, ENV_QUEUE_BACKGROUND, &u->work);
}

/* ---- objects that no point will use ---- */

struct discard {
    struct backup_shard *backup;
    struct list link;
    struct object_name name;
    struct bucket_request request;
};

static void discarded(struct bucket_request *request, int status);

static void delete_first(struct backup_shard *b)
{
    struct discard *first = list_entry(b->discards.next, struct discard, link);
    char name[OBJECT_NAME_SIZE];

    bucket_delete(b->bucket, &first->request, object_name_format(&b->cluster, &first->name, name), discarded);
}

/* After a failure, the rest is left to the leader's deletion too. */
static void discarded(struct bucket_request *request, int status)
{
    struct discard *done = container_of(request, struct discard, request);
    struct backup_shard *b = done->backup;

    list_remove(&done->link);
    free(done);
    if (status != 0) {
        upload_discards_cancel(b);
    } else if (!list_empty(&b->discards)) {
        delete_first(b);
    }
}

void upload_discard(struct backup_shard *b, const struct object_name *name)
{
    struct discard *discard = b->stopped ? NULL : calloc(1, sizeof *discard);

    if (discard == NULL) {
        return;
    }
    discard->backup = b;
    discard->name = *name;
    list_push_back(&b->discards, &discard->link);
    if (b->discards.next == &discard->link) {
        delete_first(b);
    }
}

void upload_discards_cancel(struct backup_shard *b)
{
    list_for_each_safe (pos, &b->discards) {
        struct discard *discard = list_entry(pos, struct discard, link);
        bucket_cancel(&discard->request);
        list_remove(pos);
        free(discard);
    }
}
