#include "node/service/txn/service_txn_client.h"

#include "node/service/consumer/service_group.h"
#include "node/service/service_internal.h"
#include "node/service/txn/service_txn.h"

void service_txn_client_note(struct service *s, struct txn_client *client, const char *id)
{
    client->coordinator = service_internal_group(s, id);
    client->noted_ms = env_now_ms(s->env);
    if (list_empty(&client->link)) {
        list_push_back(&s->txns->clients, &client->link);
    }
}

void service_txn_clients_check(struct service *s, uint64_t coordinator, uint64_t age_min)
{
    uint64_t now_ms = env_now_ms(s->env);

    list_for_each_safe (pos, &s->txns->clients) {
        struct txn_client *client = list_entry(pos, struct txn_client, link);
        bool idle = now_ms - client->noted_ms >= SERVICE_TICK_MS; /* or its next request is probably on its way */
        if (idle && client->coordinator == coordinator && client->ctx->age < age_min) {
            client->outdated(client);
        }
    }
}
