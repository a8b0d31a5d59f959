/* The clouds' default addresses, as texts. Nothing here makes a request. */
#include <stdlib.h>

#include "raft/env/azure/azure_credentials.h"
#include "tests/unit/proto/base/check.h"

static void each_partition_has_its_domain(void **state)
{
    static const char *const cases[][2] = {
        {"eu-west-1", "amazonaws.com"},       {"us-gov-west-1", "amazonaws.com"},
        {"cn-north-1", "amazonaws.com.cn"},   {"eusc-de-east-1", "amazonaws.eu"},
        {"us-iso-east-1", "c2s.ic.gov"},      {"us-isob-east-1", "sc2s.sgov.gov"},
        {"eu-isoe-west-1", "cloud.adc-e.uk"}, {"us-isof-south-1", "csp.hci.ic.gov"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_string_equal(s3_aws_domain(cases[i][0]), cases[i][1]);
    }
}

static void container_credentials_need_tls_or_a_local_agent(void **state)
{
    static const char *const allowed[] = {"http://169.254.170.23/v1/credentials", "http://[fd00:ec2::23]/v1",
                                          "http://127.0.0.2:80/", "http://localhost", "https://agent.example/a"};
    static const char *const refused[] = {"http://agent.example/",
                                          "http://127.0.0.1.example/",
                                          "file:///etc/a",
                                          "http://127.0.0.1@agent.example/",
                                          "127.0.0.1",
                                          NULL};
    char url[BUCKET_URL_MAX];

    assert_null(s3_container_url("/v2/credentials/id", "http://localhost", url));
    assert_string_equal(url, "http://169.254.170.2/v2/credentials/id");
    assert_non_null(s3_container_url("@agent.example/", NULL, url));
    for (size_t i = 0; i < sizeof allowed / sizeof allowed[0]; i++) {
        assert_null(s3_container_url(NULL, allowed[i], url));
        assert_string_equal(url, allowed[i]);
    }
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        assert_non_null(s3_container_url(NULL, refused[i], url));
    }
}

static void assert_azure_endpoint(const char *expected)
{
    struct env_bucket_call call = {0};
    struct s3_connection c = {.call = &call};
    struct s3_credentials from = {0};
    struct azure_access access = {0};

    assert_true(azure_credentials_get(&from, &c, &access));
    assert_string_equal(access.endpoint, expected);
    assert_string_equal(access.secret, "a2V5cw==");
}

static void an_azure_account_has_its_own_host(void **state)
{
    assert_int_equal(clearenv(), 0);
    assert_int_equal(setenv("AZURE_STORAGE_ACCOUNT", "acme\n", 1), 0);
    assert_int_equal(setenv("AZURE_STORAGE_KEY", "a2V5cw==", 1), 0);
    assert_azure_endpoint("https://acme.blob.core.windows.net");
    assert_int_equal(setenv("AZURE_STORAGE_CONNECTION_STRING",
                            "AccountName=other;AccountKey=a2V5cw==;EndpointSuffix=core.chinacloudapi.cn", 1),
                     0);
    assert_azure_endpoint("https://other.blob.core.chinacloudapi.cn");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_partition_has_its_domain),
        cmocka_unit_test(container_credentials_need_tls_or_a_local_agent),
        cmocka_unit_test(an_azure_account_has_its_own_host),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
