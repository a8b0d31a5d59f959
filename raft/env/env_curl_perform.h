/* The loop that runs one libcurl transfer on a thread of its own, for downloads and for S3. */
#ifndef CAIRN_ENV_CURL_PERFORM_H
#define CAIRN_ENV_CURL_PERFORM_H

#include <curl/curl.h>
#include <stdbool.h>

/* Like curl_easy_perform(), but it ends with CURLE_ABORTED_BY_CALLBACK once @is_cancelled(@data) is true, which it asks
 * at least every @check_ms. @multi keeps the connection for the next transfer. */
static inline CURLcode env_curl_perform(CURLM *multi, CURL *easy, bool (*is_cancelled)(const void *data),
                                        const void *data, int check_ms)
{
    CURLcode result = CURLE_ABORTED_BY_CALLBACK;
    int n;

    if (curl_multi_add_handle(multi, easy) != CURLM_OK) {
        return CURLE_OUT_OF_MEMORY;
    }
    while (!is_cancelled(data) && curl_multi_perform(multi, &n) == CURLM_OK) {
        const CURLMsg *message = curl_multi_info_read(multi, &n);
        if (message != NULL) {
            result = message->data.result;
            break;
        }
        curl_multi_poll(multi, NULL, 0, check_ms, NULL);
    }
    curl_multi_remove_handle(multi, easy);
    return result;
}

#endif
