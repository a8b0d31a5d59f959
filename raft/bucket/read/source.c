#include "raft/bucket/read/source.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/mutant.h"

#define MISMATCHES_MAX 5 /* then the stored object is damaged, and not just its transfer */
#define PAUSE_MS 1000
#define TAIL_BYTES (16u << 10) /* enough for most footers */

/* Verifies what was read, on a worker. It has copies of all that it needs, so the read can be cancelled at any time. */
struct source_hashing {
    struct env_work work;
    struct list link;
    struct source_read *read; /* NULL: cancelled */
    struct buf *bytes;
    size_t size;
    int status;
    struct uuid cluster; /* READ_POINT: these three */
    struct object_name name;
    struct point *point;
    struct segment_ref segment; /* READ_SEGMENT */
    struct cipher cipher;       /* if the blocks are to be decrypted */
    uint32_t offset;            /* of @bytes in the object */
    size_t n;
    struct {
        size_t offset;
        size_t size;
        uint8_t sha256[SHA256_SIZE];
        uint8_t tag[CIPHER_TAG_SIZE];
    } blocks[];
};

void source_setup(struct source *s, struct env *env)
{
    *s = (struct source){.env = env};
    list_init(&s->hashings);
}

int source_open(struct source *s, struct env *env, const struct bucket_params *params, char *errmsg)
{
    struct bucket_params own = *params;

    source_setup(s, env);
    own.concurrency = params->concurrency != 0 ? params->concurrency : SOURCE_CONCURRENCY;
    return bucket_open(env, &own, &s->bucket, errmsg);
}

void source_close(struct source *s)
{
    bucket_close(s->bucket);
    s->bucket = NULL;
}

void source_describe(const struct source *s, const struct object_name *name, const char *what, char *out)
{
    char text[OBJECT_NAME_SIZE];

    (void)snprintf(out, BUCKET_ERRMSG_SIZE, "object %s/%s %s", bucket_url(s->bucket),
                   object_name_format(&s->cluster, name, text), what);
}

static const char *name_of(const struct source_read *read, char out[BUCKET_NAME_MAX])
{
    const struct uuid *cluster = &read->source->cluster;

    return read->kind == READ_SEGMENT ? segment_name_format(cluster, read->group, &read->segment.name, out)
                                      : object_name_format(cluster, &read->ref.name, out);
}

static void hashing_free(struct source_hashing *h)
{
    list_remove(&h->link);
    buf_release(h->bytes);
    point_free(h->point);
    free(h);
}

void source_release(struct source *s)
{
    if (s->env == NULL) {
        return;
    }
    list_for_each_safe (pos, &s->hashings) {
        hashing_free(list_entry(pos, struct source_hashing, link));
    }
}

static void clear_problem(struct source_read *read)
{
    if (read->troubled) {
        read->source->problem[0] = '\0';
        read->troubled = false;
    }
}

static void drop_results(struct source_read *read)
{
    buf_release(read->bytes);
    object_footer_free(read->footer);
    point_free(read->point);
    free(read->segment_footer);
    read->segment_footer = NULL;
    read->bytes = NULL;
    read->footer = NULL;
    read->point = NULL;
}

void source_cancel(struct source_read *read)
{
    if (read->source == NULL) {
        return;
    }
    bucket_cancel(&read->req);
    env_timer_stop(read->source->env, &read->pause);
    if (read->hashing != NULL) {
        read->hashing->read = NULL;
    }
    read->hashing = NULL;
    clear_problem(read);
    drop_results(read);
}

/* ---- results ---- */

static void on_response(struct bucket_request *req, int status);

static void send_request(struct source_read *read)
{
    struct source *s = read->source;
    char name[BUCKET_NAME_MAX];

    drop_results(read);
    if (read->kind == READ_LIST) {
        bucket_list(s->bucket, &read->req, read->req.name, read->req.other, read->folders, on_response);
    } else {
        bucket_get(s->bucket, &read->req, name_of(read, name), read->offset, read->size, on_response);
    }
}

static void on_pause_over(struct timer *timer)
{
    send_request(container_of(timer, struct source_read, pause));
}

static void finish(struct source_read *read, int status)
{
    clear_problem(read);
    read->done(read, status);
}

static void fail_object(struct source_read *read, int status, const char *what)
{
    char name[BUCKET_NAME_MAX];

    (void)snprintf(read->req.errmsg, sizeof read->req.errmsg, "object %s/%s %s", bucket_url(read->source->bucket),
                   name_of(read, name), what);
    drop_results(read);
    finish(read, status);
}

/* Fails with req.errmsg, unless the source is patient. */
static void retry_or_fail(struct source_read *read, int status)
{
    struct source *s = read->source;

    drop_results(read);
    if (s->patient && read->kind != READ_TAIL) {
        memcpy(s->problem, read->req.errmsg, sizeof s->problem);
        read->troubled = true;
        env_timer_start(s->env, &read->pause, PAUSE_MS);
    } else {
        finish(read, status);
    }
}

/* Without a keyring, @out is not on. Errors: ERR_CONFIG, with req.errmsg; ERR_NOMEM. */
static int find_cipher(struct source_read *read, const struct encryption *encryption, struct cipher *out)
{
    const struct source *s = read->source;
    char name[BUCKET_NAME_MAX];
    char why[ERRMSG_SIZE];

    *out = (struct cipher){0};
    int rv = s->keyring != NULL ? cipher_find(s->keyring, encryption, out, why) : 0;
    if (rv != 0) {
        (void)snprintf(read->req.errmsg, sizeof read->req.errmsg, "%s. Object %s/%s needs it", why,
                       bucket_url(s->bucket), name_of(read, name));
    }
    return rv == ERR_CONFIG && MUTANT(MISSING_KEY_IS_DAMAGE) ? ERR_CORRUPT : rv;
}

/* For a footer to which no trusted reference leads. Errors: those of find_cipher(); ERR_AUTHENTICATION. */
static int authenticate(struct source_read *read, const struct encryption *encryption, const uint8_t *footer,
                        size_t size)
{
    struct cipher cipher;
    int rv = find_cipher(read, encryption, &cipher);

    return rv == 0 && cipher_is_on(&cipher) ? cipher_authenticate(&cipher, footer, size) : rv;
}

static void checked(struct source_read *read, int status)
{
    if (status == 0) {
        finish(read, 0);
        return;
    }
    if (status == ERR_CONFIG) {
        retry_or_fail(read, status);
        return;
    }
    read->mismatches++;
    if (read->mismatches < MISMATCHES_MAX) {
        send_request(read);
    } else if (status == ERR_VERSION) {
        fail_object(read, status, "was written by a newer version of Cairn, or is damaged");
    } else if (status == ERR_AUTHENTICATION) {
        fail_object(read, ERR_CORRUPT, "is forged: its HMAC does not match");
    } else if (status == ERR_NOMEM) {
        fail_object(read, status, "cannot be read: out of memory");
    } else {
        fail_object(read, ERR_CORRUPT,
                    status == ERR_CORRUPT ? "is damaged: its checksum does not match"
                                          : "is damaged: it is not in the expected format");
    }
}

static void hash_blocks(struct env_work *work)
{
    struct source_hashing *h = container_of(work, struct source_hashing, work);

    for (size_t i = 0; i < h->n && h->status == 0; i++) {
        uint8_t *bytes = h->bytes->data + h->blocks[i].offset;
        h->status = object_has_hash(bytes, h->blocks[i].size, h->blocks[i].sha256) ? 0 : ERR_CORRUPT;
        if (h->status == 0 && cipher_is_on(&h->cipher)) {
            h->status = cipher_decrypt(&h->cipher, h->offset + (uint32_t)h->blocks[i].offset, bytes,
                                       (uint32_t)h->blocks[i].size, h->blocks[i].tag);
        }
    }
}

static void hash_segment(struct env_work *work)
{
    struct source_hashing *h = container_of(work, struct source_hashing, work);
    struct segment_footer *footer = NULL;

    h->status = segment_check(&h->segment, h->bytes->data) == 0 ? 0 : ERR_CORRUPT;
    if (h->status == 0 && cipher_is_on(&h->cipher)) {
        h->status = segment_footer_read(&h->segment, h->bytes->data + h->segment.footer_offset, &footer);
    }
    for (size_t i = 0; footer != NULL && i < footer->n_blocks && h->status == 0; i++) {
        h->status = segment_block_decrypt(&footer->blocks[i], &h->cipher, h->bytes->data + footer->blocks[i].offset);
    }
    free(footer);
}

static void decode_point(struct env_work *work)
{
    struct source_hashing *h = container_of(work, struct source_hashing, work);

    h->status = point_decode(&h->cluster, &h->name, h->bytes->data, h->size, &h->point);
}

void source_work_done(struct env_work *work)
{
    struct source_hashing *h = container_of(work, struct source_hashing, work);
    struct source_read *read = h->read;
    int status = h->status;

    if (read != NULL) {
        read->hashing = NULL;
        read->point = h->point;
        h->point = NULL;
    }
    hashing_free(h);
    if (read != NULL && read->point != NULL) {
        const struct object_ref *self = &read->point->self;
        status =
            authenticate(read, &read->point->encryption, read->bytes->data + self->footer_offset, self->footer_size);
    }
    if (read != NULL) {
        checked(read, status);
    }
}

static void start_hashing(struct source_read *read, void (*run)(struct env_work *work))
{
    struct source *s = read->source;
    size_t n_blocks = read->kind == READ_BLOCKS || read->kind == READ_OBJECT ? read->n_blocks : 0;
    struct source_hashing *h = calloc(1, sizeof *h + n_blocks * sizeof h->blocks[0]);
    int rv = h == NULL ? ERR_NOMEM : find_cipher(read, &read->encryption, &h->cipher);

    if (rv != 0) {
        free(h);
        checked(read, rv);
        return;
    }
    h->work = (struct env_work){.run = run, .done = source_work_done};
    h->read = read;
    h->bytes = buf_acquire(read->bytes);
    h->size = read->size;
    h->cluster = s->cluster;
    h->name = read->ref.name;
    h->segment = read->segment;
    h->offset = (uint32_t)read->offset;
    h->n = n_blocks;
    for (size_t i = 0; i < h->n; i++) {
        h->blocks[i].offset = read->blocks[i]->offset - read->offset;
        h->blocks[i].size = read->blocks[i]->size;
        memcpy(h->blocks[i].sha256, read->blocks[i]->sha256.data, SHA256_SIZE);
        if (read->blocks[i]->tag.len > 0) {
            memcpy(h->blocks[i].tag, read->blocks[i]->tag.data, CIPHER_TAG_SIZE);
        }
    }
    list_push_back(&s->hashings, &h->link);
    read->hashing = h;
    if (s->start_work != NULL) {
        s->start_work(s->owner, &h->work);
    } else {
        env_work(s->env, ENV_QUEUE_POOL, &h->work);
    }
}

static int read_listed_footer(struct source_read *read, const struct segment_ref *found)
{
    const uint8_t *footer = read->bytes->data + found->footer_offset;
    int rv = segment_footer_read(found, footer, &read->segment_footer);

    if (rv != 0) {
        return rv;
    }
    read->encryption = read->segment_footer->encryption;
    return authenticate(read, &read->encryption, footer, found->footer_size);
}

static void check_segment(struct source_read *read)
{
    struct segment_ref found;
    int rv = ERR_MALFORMED;

    if (read->size >= OBJECT_TRAILER_SIZE) {
        const uint8_t *trailer = read->bytes->data + read->size - OBJECT_TRAILER_SIZE;
        rv = segment_trailer_read(trailer, read->offset + read->size, &read->segment.name, &found);
    }
    if (rv == 0 && read->expects_footer && memcmp(found.footer_sha256, read->segment.footer_sha256, SHA256_SIZE) != 0) {
        rv = ERR_CORRUPT;
    }
    if (rv == 0 && read->offset > 0) { /* only the footer was read */
        rv = object_has_hash(read->bytes->data, read->segment.footer_size, found.footer_sha256) ? 0 : ERR_CORRUPT;
    }
    if (rv == 0 && read->offset == 0 && !read->expects_footer) {
        rv = read_listed_footer(read, &found);
    }
    if (rv != 0 || read->offset > 0) {
        checked(read, rv);
        return;
    }
    read->segment = found;
    start_hashing(read, hash_segment);
}

static void check_object(struct source_read *read)
{
    const uint8_t *footer = read->bytes->data + read->ref.footer_offset;
    struct object_ref found;
    int rv = object_trailer_read(footer + read->ref.footer_size, read->size, &read->ref.name, &found);

    /* Only the trailer leads to the footer of an object that is found by listing. */
    if (rv == 0 && (found.footer_size != read->ref.footer_size ||
                    memcmp(found.footer_sha256, read->ref.footer_sha256, SHA256_SIZE) != 0)) {
        rv = ERR_CORRUPT;
    }
    if (rv == 0) {
        rv = object_footer_read(&read->source->cluster, &read->ref, footer, &read->footer);
    }
    if (rv != 0) {
        checked(read, rv == ERR_VERSION ? ERR_MALFORMED : rv); /* its point is of a known version */
        return;
    }
    read->blocks = read->footer->blocks;
    read->n_blocks = read->footer->n_blocks;
    read->encryption = object_encryption(read->footer);
    start_hashing(read, hash_blocks);
}

/* The end of the object was read. If that has only a part of the footer, more is read. */
static void find_footer(struct source_read *read)
{
    struct object_name name = read->ref.name;
    struct segment_name segment = read->segment.name;
    uint64_t size = read->offset + read->size;
    struct object_ref ref;
    int rv = ERR_MALFORMED;

    if (read->size < OBJECT_TRAILER_SIZE) {
        checked(read, rv);
        return;
    }
    const uint8_t *trailer = read->bytes->data + read->size - OBJECT_TRAILER_SIZE;
    rv = object_trailer_read(trailer, size, &name, &ref);
    if (rv == 0 && ref.footer_offset < read->offset) {
        read->offset = ref.footer_offset;
        read->size = (size_t)(size - read->offset);
        send_request(read);
        return;
    }
    if (rv == 0 && read->kind == READ_SEGMENT) {
        rv = segment_trailer_read(trailer, size, &segment, &read->segment);
        read->segment.name = segment;
    }
    if (rv == 0) {
        const uint8_t *footer = read->bytes->data + (ref.footer_offset - read->offset);
        read->ref = ref;
        rv = read->kind == READ_SEGMENT ? segment_footer_read(&read->segment, footer, &read->segment_footer)
                                        : object_footer_read(&read->source->cluster, &ref, footer, &read->footer);
    }
    if (rv == 0) {
        read->encryption =
            read->kind == READ_SEGMENT ? read->segment_footer->encryption : object_encryption(read->footer);
        rv = authenticate(read, &read->encryption, read->bytes->data + (ref.footer_offset - read->offset),
                          ref.footer_size);
    }
    if (rv == 0 && read->source->refuses_plaintext && !encryption_is_on(&read->encryption)) {
        fail_object(read, ERR_REFUSED, SOURCE_PLAINTEXT_TEXT ". Otherwise remove it");
        return;
    }
    checked(read, rv == ERR_VERSION ? ERR_MALFORMED : rv); /* a later point of the same backup could be read */
}

static void on_error(struct source_read *read, int status)
{
    if (status == ERR_NOT_FOUND) {
        fail_object(read, status, "is missing");
    } else if (status == ERR_TORN || (status == ERR_INVALID && read->kind != READ_LIST)) {
        fail_object(read, ERR_CORRUPT, "is damaged: it is too short");
    } else {
        retry_or_fail(read, status);
    }
}

static void on_response(struct bucket_request *req, int status)
{
    struct source_read *read = container_of(req, struct source_read, req);
    const struct uuid *cluster = &read->source->cluster;

    read->bytes = req->result;
    if (status != 0) {
        on_error(read, status);
    } else if (read->finds_footer) {
        find_footer(read);
    } else if (read->kind == READ_FOOTER) {
        checked(read, object_footer_read(cluster, &read->ref, read->bytes->data, &read->footer));
    } else if (read->kind == READ_POINT) {
        start_hashing(read, decode_point);
    } else if (read->kind == READ_BLOCKS) {
        start_hashing(read, hash_blocks);
    } else if (read->kind == READ_OBJECT) {
        check_object(read);
    } else if (read->kind == READ_SEGMENT) {
        check_segment(read);
    } else {
        finish(read, 0);
    }
}

/* ---- requests ---- */

static void begin(struct source *s, struct source_read *read)
{
    source_cancel(read);
    read->source = s;
    read->mismatches = 0;
    read->finds_footer = false;
    read->encryption = (struct encryption){0};
    timer_init(&read->pause, on_pause_over);
}

static void get(struct source *s, struct source_read *read, const struct object_name *name, uint64_t offset,
                uint64_t size)
{
    begin(s, read);
    read->ref.name = *name;
    read->offset = offset;
    read->size = size <= OBJECT_SIZE_MAX ? (size_t)size : 0;
    send_request(read);
}

void source_list(struct source *s, struct source_read *read, const char *prefix, const char *after, bool folders)
{
    begin(s, read);
    read->kind = READ_LIST;
    read->folders = folders;
    bucket_list(s->bucket, &read->req, prefix, after, folders, on_response);
}

void source_read_tail(struct source *s, struct source_read *read, const struct object_name *name, uint64_t object_size,
                      size_t size)
{
    read->kind = READ_TAIL;
    get(s, read, name, object_size - size, size);
}

void source_read_footer(struct source *s, struct source_read *read, const struct object_ref *ref)
{
    read->kind = READ_FOOTER;
    read->ref = *ref;
    get(s, read, &ref->name, ref->footer_offset, ref->footer_size);
}

void source_find_footer(struct source *s, struct source_read *read, const struct object_name *name, uint64_t size)
{
    read->kind = READ_FOOTER;
    get(s, read, name, size - MIN(size, TAIL_BYTES), MIN(size, TAIL_BYTES));
    read->finds_footer = true;
}

void source_read_point(struct source *s, struct source_read *read, const struct object_name *name, uint64_t size)
{
    read->kind = READ_POINT;
    get(s, read, name, 0, size);
}

void source_read_blocks(struct source *s, struct source_read *read, const struct object_name *name,
                        const Cairn__Bucket__Footer *footer, size_t first, size_t end)
{
    Cairn__Bucket__Block *const *blocks = footer->blocks + first;
    size_t n = end - first;

    assert(s->keyring != NULL || footer->encryption == NULL);
    read->kind = READ_BLOCKS;
    read->blocks = blocks;
    read->n_blocks = n;
    get(s, read, name, blocks[0]->offset, (uint64_t)blocks[n - 1]->offset + blocks[n - 1]->size - blocks[0]->offset);
    read->encryption = object_encryption(footer);
}

void source_read_object(struct source *s, struct source_read *read, const struct object_ref *ref)
{
    read->kind = READ_OBJECT;
    read->ref = *ref;
    get(s, read, &ref->name, 0, object_size(ref));
}

static void get_segment(struct source *s, struct source_read *read, uint64_t group, const struct segment_ref *ref,
                        uint64_t offset, uint64_t size)
{
    read->kind = READ_SEGMENT;
    read->group = group;
    read->segment = *ref;
    read->expects_footer = ref->footer_size != 0;
    get(s, read, &(struct object_name){0}, offset, size);
}

void source_read_segment(struct source *s, struct source_read *read, uint64_t group, const struct segment_ref *ref,
                         uint64_t size)
{
    get_segment(s, read, group, ref, 0, size);
}

void source_find_segment_footer(struct source *s, struct source_read *read, uint64_t group,
                                const struct segment_name *name, uint64_t size)
{
    get_segment(s, read, group, &(struct segment_ref){.name = *name}, size - MIN(size, TAIL_BYTES),
                MIN(size, TAIL_BYTES));
    read->finds_footer = true;
}

void source_check_segment(struct source *s, struct source_read *read, uint64_t group, const struct segment_ref *ref)
{
    get_segment(s, read, group, ref, ref->footer_offset, segment_size(ref) - ref->footer_offset);
}
