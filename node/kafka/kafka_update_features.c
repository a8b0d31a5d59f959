/* UpdateFeatures: the levels follow the cluster's version, so only an update that changes nothing succeeds. */
#include "node/kafka/kafka_features.h"
#include "proto/kafka/messages/update_features.h"

int kafka_update_features(struct kafka_request *r)
{
    struct kafka_update_features_request m;
    struct kafka_update_features_response response;
    int rv = kafka_update_features_request_decode(&r->message, r->version, &r->arena, &m);

    if (rv != 0) {
        return rv;
    }
    kafka_update_features_response_init(&response);
    response.error_message = kafka_string(NULL);
    response.results = kafka_alloc(r, (size_t)m.feature_updates_count, sizeof *response.results);
    if (response.results == NULL) {
        return ERR_NOMEM;
    }
    for (int32_t i = 0; i < m.feature_updates_count; i++) {
        struct kafka_update_features_response_result *out = &response.results[response.results_count++];
        int16_t level = kafka_feature_level(m.feature_updates[i].feature);
        out->feature = m.feature_updates[i].feature;
        out->error_message = kafka_string(NULL);
        if (m.feature_updates[i].max_version_level != level) {
            /* Since Kafka 4, one wrong update fails them all, without results per feature. */
            response.results_count = 0;
            response.error_code = KAFKA_ERROR_INVALID_UPDATE_VERSION;
            response.error_message =
                kafka_format(r, "feature %.*s stays at level %d: the levels of features cannot be changed",
                             out->feature.length > 200 ? 200 : out->feature.length, out->feature.data, level);
            break;
        }
    }
    kafka_answer(r, &response);
    return 0;
}
