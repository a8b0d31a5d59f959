/* Cairn has no delegation tokens, and answers like a Kafka broker without delegation.token.secret.key. The APIs are
 * offered because clients estimate a broker's version from the oldest API that it lacks. */
#include "node/kafka/kafka_internal.h"

static int refuse(struct kafka_request *r)
{
    bool authenticated = r->session->who.proof != SERVICE_PROOF_NONE;

    kafka_refuse(r,
                 authenticated ? KAFKA_ERROR_DELEGATION_TOKEN_AUTH_DISABLED
                               : KAFKA_ERROR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED,
                 "delegation tokens are not supported");
    return 0;
}

int kafka_create_delegation_token(struct kafka_request *r)
{
    return refuse(r);
}

int kafka_renew_delegation_token(struct kafka_request *r)
{
    return refuse(r);
}

int kafka_expire_delegation_token(struct kafka_request *r)
{
    return refuse(r);
}

int kafka_describe_delegation_token(struct kafka_request *r)
{
    return refuse(r);
}
