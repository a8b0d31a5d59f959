/* DescribeUserScramCredentials and AlterUserScramCredentials (KIP-554). */
#include "node/kafka/kafka_access.h"
#include "node/kafka/kafka_names.h"
#include "proto/kafka/messages/alter_user_scram_credentials.h"
#include "proto/kafka/messages/describe_user_scram_credentials.h"

typedef struct kafka_describe_user_scram_credentials_response_result Described;
typedef struct kafka_alter_user_scram_credentials_response_result Altered;

/* ---- describe ---------------------------------------------------------------------------------------------------- */

static void describe_user(struct kafka_access *k, const char *user, Described *out)
{
    out->user = kafka_string(user);
    out->error_message = kafka_string(NULL);
    out->credential_infos = kafka_access_array(k, 2, sizeof *out->credential_infos, NULL);
    for (enum scram_hash hash = SCRAM_SHA_256; !k->failed && hash <= SCRAM_SHA_512; hash++) {
        const Credential *c = access_credential(service_access_state(k->r->service), user, hash);
        if (c != NULL) {
            out->credential_infos[out->credential_infos_count].mechanism = (int8_t)hash;
            out->credential_infos[out->credential_infos_count++].iterations = (int32_t)c->iterations;
        }
    }
    if (out->credential_infos_count == 0) {
        out->error_code = KAFKA_ERROR_RESOURCE_NOT_FOUND;
        out->error_message = kafka_format(k->r, "Attempt to describe a user credential that does not exist: %s", user);
    }
}

static void describe(struct kafka_access *k)
{
    const struct kafka_describe_user_scram_credentials_request *m = k->message;
    struct kafka_describe_user_scram_credentials_response *response = k->response;
    const struct access_list *all = kafka_access_list(k);
    const char *last = "";
    struct kafka_names names;

    k->failed = !kafka_names_init(&names, k->r, m->users_count > 0 ? (size_t)m->users_count : 0);
    response->error_message = kafka_string(NULL);
    response->results =
        kafka_access_array(k, m->users_count > 0 ? (size_t)m->users_count : all->n, sizeof(Described), NULL);
    for (size_t i = 0; !k->failed && m->users_count <= 0 && i < all->n; i++) {
        const char *user = ((const Credential *)all->items[i])->user;
        if (strcmp(user, last) != 0) {
            describe_user(k, user, &response->results[response->results_count++]);
        }
        last = user;
    }
    for (int32_t i = 0; !k->failed && i < m->users_count; i++) {
        struct kafka_name *user = kafka_names_add(&names, m->users[i].name);
        if (user->data == NULL) {
            user->data = &response->results[response->results_count++];
            describe_user(k, kafka_access_text(k, user->name), user->data);
        } else {
            struct kafka_string text =
                kafka_format(k->r, "Cannot describe SCRAM credentials for the same user twice in a single request: %s",
                             kafka_access_text(k, user->name));
            *(Described *)user->data =
                (Described){.user = user->name, .error_code = KAFKA_ERROR_DUPLICATE_RESOURCE, .error_message = text};
        }
    }
}

int kafka_describe_user_scram_credentials(struct kafka_request *r)
{
    static const struct kafka_access_api api = {ACCESS_CREDENTIALS, .run = describe};
    return kafka_access(r, &api);
}

/* ---- alter: all changes of one user happen, or none -------------------------------------------------------------- */

/* The deletions and upsertions of a request are numbered in this order. Those of one user form a list. */
struct user_changes {
    int32_t *first; /* for each result */
    int32_t *next;  /* for each change; 0 ends the list */
};

static void alter_begin(struct kafka_access *k)
{
    const struct kafka_alter_user_scram_credentials_request *m = k->message;
    struct kafka_alter_user_scram_credentials_response *response = k->response;
    int32_t n = m->deletions_count + m->upsertions_count;
    struct user_changes *changes = kafka_access_array(k, 1, sizeof *changes, NULL);
    struct kafka_names names;

    if (changes == NULL || !kafka_names_init(&names, k->r, (size_t)n)) {
        k->failed = true;
        return;
    }
    k->state = changes;
    changes->first = kafka_access_array(k, (size_t)n, sizeof *changes->first, NULL);
    changes->next = kafka_access_array(k, (size_t)n, sizeof *changes->next, NULL);
    response->results = kafka_access_array(k, (size_t)n, sizeof(Altered), NULL);
    for (int32_t i = 0; !k->failed && i < n; i++) {
        struct kafka_name *user = kafka_names_add(
            &names, i < m->deletions_count ? m->deletions[i].name : m->upsertions[i - m->deletions_count].name);
        if (user->data == NULL) {
            user->data = &changes->first[response->results_count];
            response->results[response->results_count++] = (Altered){user->name, 0, kafka_string(NULL)};
        }
        *(int32_t *)user->data = i; /* the end of the user's list */
        user->data = &changes->next[i];
    }
}

static bool refuse(struct kafka_access *k, Altered *out, int16_t code, const char *text)
{
    out->error_code = code;
    out->error_message = kafka_format(k->r, "%s", text);
    return false;
}

/* *seen has a bit for each mechanism of this user so far. */
static bool check_mechanism(struct kafka_access *k, Altered *out, int8_t mechanism, unsigned *seen)
{
    if (mechanism != SCRAM_SHA_256 && mechanism != SCRAM_SHA_512) {
        return refuse(k, out, KAFKA_ERROR_UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism");
    }
    if ((*seen & 1u << mechanism) != 0) {
        return refuse(k, out, KAFKA_ERROR_DUPLICATE_RESOURCE, "the request changes this credential twice");
    }
    *seen |= 1u << mechanism;
    return true;
}

static bool remove_credential(struct kafka_access *k, Altered *out, int8_t mechanism)
{
    const Credential *c =
        access_credential(service_access_state(k->r->service), kafka_access_text(k, out->user), mechanism);

    if (c == NULL) {
        return refuse(k, out, KAFKA_ERROR_RESOURCE_NOT_FOUND, "this user has no such credential");
    }
    kafka_access_add(k, &k->access.remove, &c->base);
    return true;
}

/* The salted password is as good as the password. It is forgotten here, and never replicated. */
static bool put_credential(struct kafka_access *k, Altered *out,
                           const struct kafka_alter_user_scram_credentials_request_upsertion *in)
{
    struct scram_verifier *v = kafka_access_array(k, 1, sizeof *v, NULL);
    char text[ERRMSG_SIZE];
    Credential c;

    if (in->iterations < SCRAM_ITERATIONS_MIN || in->iterations > SCRAM_ITERATIONS_MAX) {
        return refuse(k, out, KAFKA_ERROR_UNACCEPTABLE_CREDENTIAL,
                      in->iterations < SCRAM_ITERATIONS_MIN ? "Too few iterations" : "Too many iterations");
    }
    if (v == NULL || (size_t)in->salted_password.length != scram_key_size(in->mechanism)) {
        return refuse(k, out, KAFKA_ERROR_UNACCEPTABLE_CREDENTIAL,
                      "the salted password does not have the size of the hash");
    }
    v->hash = in->mechanism;
    v->iterations = (uint32_t)in->iterations;
    k->failed = scram_derive_salted(v, in->salted_password.data, NULL) != 0;
    explicit_bzero((void *)(uintptr_t)in->salted_password.data, (size_t)in->salted_password.length);
    c = scram_to_credential(kafka_access_text(k, in->name), v);
    c.salt = (ProtobufCBinaryData){(size_t)in->salt.length, (uint8_t *)(uintptr_t)in->salt.data};
    if (access_check(ACCESS_CREDENTIALS, &c.base, text) != 0) {
        return refuse(k, out, KAFKA_ERROR_UNACCEPTABLE_CREDENTIAL, text);
    }
    kafka_access_add(k, &k->access.put, &c.base);
    return true;
}

static void alter_user(struct kafka_access *k, Altered *out, int32_t change)
{
    const struct user_changes *changes = k->state;
    const struct kafka_alter_user_scram_credentials_request *m = k->message;
    size_t n_removed = k->access.remove.n_credentials;
    size_t n_put = k->access.put.n_credentials;
    unsigned seen = 0;
    bool ok = true;

    do {
        if (out->user.length == 0) {
            ok = refuse(k, out, KAFKA_ERROR_UNACCEPTABLE_CREDENTIAL, "Username must not be empty");
        } else if (change < m->deletions_count) {
            int8_t mechanism = m->deletions[change].mechanism;
            ok = check_mechanism(k, out, mechanism, &seen) && remove_credential(k, out, mechanism);
        } else {
            const struct kafka_alter_user_scram_credentials_request_upsertion *in =
                &m->upsertions[change - m->deletions_count];
            ok = check_mechanism(k, out, in->mechanism, &seen) && put_credential(k, out, in);
        }
        change = changes->next[change];
    } while (ok && change != 0);
    if (!ok) {
        k->access.remove.n_credentials = n_removed;
        k->access.put.n_credentials = n_put;
    }
}

static void alter(struct kafka_access *k)
{
    struct kafka_alter_user_scram_credentials_response *response = k->response;
    const struct user_changes *changes = k->state;

    for (int32_t i = 0; !k->too_many && i < response->results_count; i++) {
        alter_user(k, &response->results[i], changes->first[i]);
    }
}

static void alter_fail(struct kafka_access *k)
{
    struct kafka_alter_user_scram_credentials_response *response = k->response;

    for (int32_t i = 0; i < response->results_count; i++) {
        kafka_access_fail(k, &response->results[i].error_code, &response->results[i].error_message);
    }
}

int kafka_alter_user_scram_credentials(struct kafka_request *r)
{
    static const struct kafka_access_api api = {ACCESS_CREDENTIALS, alter_begin, alter, alter_fail};
    return kafka_access(r, &api);
}
