/* Every decoder of a login gets each input. None may crash, and none may let anybody in. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/auth/host.h"
#include "proto/auth/jwks.h"
#include "proto/auth/jwt.h"
#include "proto/auth/oidc.h"
#include "proto/auth/sasl.h"
#include "proto/auth/scram.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_token(const char *token, size_t length)
{
    static const char set[] = "{\"keys\": [{\"kty\": \"EC\", \"crv\": \"P-256\", "
                              "\"x\": \"ZwnzlFjkmYsziRd97WFJBykbgVb9sCie3J2y4TeBmIg\", "
                              "\"y\": \"uZa9CnIIuyfYhbaJIZ2soLlMfagBbfTveK089DRZkoU\"}]}";
    static struct jwks *keys;
    char errmsg[ERRMSG_SIZE];
    int rv = keys != NULL ? 0 : jwks_new(set, strlen(set), &keys, errmsg);

    assert(rv == 0);
    (void)jwt_names_issuer(token, length, "i");
    assert(jwt_check(keys, token, length, &(struct jwt){.issuer = "i", .audience = "a"}) != NULL);
}

static void scram(const uint8_t *data, size_t size)
{
    static const uint8_t random[SCRAM_RANDOM_SIZE];
    static struct scram_keys keys;
    char user[ACCESS_USER_SIZE];
    char out[SCRAM_MESSAGE_SIZE];
    struct scram_verifier v;
    struct scram s = {0};

    scram_verifier_init(&v, SCRAM_SHA_256, random);
    if ((scram_server_read(&s, data, size, user) == 0 || scram_server_read(&s, "n,,n=u,r=x", 10, user) == 0) &&
        scram_server_first(&s, &v, random, out) == 0) {
        assert(scram_server_final(&s, &v, data, size, out) != 0);
    }
    scram_client_first(&s, "u", random, out);
    if (scram_client_final(&s, SCRAM_SHA_256, "p", &keys, data, size, out) != 0) {
        memcpy(s.signature, "a signature that no input has in base64", 32);
    }
    assert(scram_client_check(&s, SCRAM_SHA_256, data, size) != 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = memcpy(calloc(size + 1, 1), data, size);
    char errmsg[ERRMSG_SIZE];
    struct scram_verifier v;
    struct sasl_claim claim;
    struct jwks *keys;
    const struct oidc_settings settings = {.issuer = "i", .authorization_url = "", .token_url = ""};
    struct oidc_provider provider;

    scram(data, size);
    if ((sasl_read_plain(data, size, &claim) || sasl_read_bearer(data, size, &claim) || sasl_read_http(text, &claim)) &&
        claim.token != NULL) {
        check_token(claim.token, claim.token_length);
    }
    if (jwks_new(text, strlen(text), &keys, errmsg) == 0) {
        jwks_free(keys);
    }
    if (oidc_provider_read(&settings, text, size, &provider, errmsg) == 0) {
        assert(oidc_url_valid(provider.authorization_url) && oidc_url_valid(provider.token_url));
    }
    (void)oidc_url_valid(text);
    (void)scram_parse(text, &v);
    (void)host_in_range("10.0.0.1:1", text);
    (void)host_is_loopback(text);
    free(text);
    return 0;
}
