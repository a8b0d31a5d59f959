#!/usr/bin/env python3
"""Mirrors log in with OAuth client credentials and with AWS IAM, and renew their tokens.
Usage: logins.py BUILD_DIR oauth|iam|kafka"""

import importlib
import json
import os
import pathlib
import sys
import threading

from kafka_source import TESTS, KafkaSource

sys.path.append(str(TESTS / "interop"))

# isort: split
from cluster import check, newest_version, wait_until
from identity_mocks import CLIENT, KEYS, SECRET, Msk, Sts, TokenEndpoint, install_botocore
from locked import AUDIENCE, ISSUER, Issuer, Locked
from mirrors import Target, same

LIMIT_S = 120
PACKAGE = "org.apache.kafka.common.security.oauthbearer."
OAUTH = "sasl.mechanism=OAUTHBEARER\nsasl.jaas.config=" + PACKAGE + "OAuthBearerLoginModule required %s;\n"
IAM = (
    "sasl.mechanism=AWS_MSK_IAM\nsasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required %s;\n"
    "sasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMClientCallbackHandler\n"
)
IAM_BEARER = (
    OAUTH + "sasl.login.callback.handler.class=software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler\n"
)
ROLE = "arn:aws:iam::123456789012:role/"


def with_file(target, command, address, text, status=0, says=""):
    """No warning must appear unless it is what the command @says."""
    path = pathlib.Path(target.cluster.dir, "client.properties")
    path.write_text("bootstrap.servers=%s\nsecurity.protocol=SASL_PLAINTEXT\n%s" % (address, text), newline="\r\n")
    got, out, errors = target.attempt("mirror %s --source-config %s" % (command, path))
    warns = "is ignored" in errors
    check(got == status and says in out + errors and warns == ("is ignored" in says), (text, got, out, errors))
    check_no_secrets(out + errors)


def check_no_secrets(text):
    secrets = SECRET, "s3cr3t%2B", "eyJhbGci", *(secret for pair in KEYS.values() for secret in pair if secret)
    same("lines with a secret", [line for line in text.splitlines() if any(s in line for s in secrets)], [])


def copies(source, target, value):
    source.run("produce --topic orders", stdin=value + "\n")
    target.until("consume --topic orders", value)


def waits(target, cause, says):
    def reached():
        status, out, _ = target.attempt("mirror describe old --json")
        partitions = json.loads(out)["topics"][0]["partitions"] if status == 0 else []
        return [(p["state"], p["cause"], says in (p["reason"] or "")) for p in partitions] == [
            ("waiting", cause, True)
        ] * 3

    wait_until("the mirror waits with %s: %s" % (cause, says), reached, LIMIT_S, 0.3)


def restart(target):
    """The nodes forget their tokens. Short ones are issued only from here on, because no command tries again."""
    target.cluster.power_cut()
    target.cluster.restart_all()
    target.until("mirror describe old", "orders")


def confluent(endpoint, options="", secret=SECRET):
    options += ' clientId="%s" clientSecret=\'%s\' scope="a b" ssl.truststore.location="%s"' % (
        CLIENT,
        secret,
        endpoint.ca,
    )
    handler = "sasl.login.callback.handler.class=" + PACKAGE + "OAuthBearerLoginCallbackHandler\n"
    return OAUTH % options + handler + "sasl.oauthbearer.token.endpoint.url=%s/token\n" % endpoint.url


def strimzi(endpoint, options=""):
    options += f""" oauth.client.id="{CLIENT}" oauth.client.secret="{SECRET}" oauth.scope="a b" oauth.audience="k&a" \\
        oauth.token.endpoint.uri="{endpoint.url}/token" oauth.ssl.truststore.location="{endpoint.ca}" \\
        oauth.ssl.truststore.type="PEM" """
    handler = "io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler"
    return OAUTH % options + "sasl.login.callback.handler.class=%s\n" % handler


def oauth_spellings(target, endpoint, recorder):
    url = "sasl.oauthbearer.token.endpoint.url=%s\nsasl.oauthbearer.scope=a b\n" % endpoint.url
    keys = "sasl.oauthbearer.{0}.id=%s\nsasl.oauthbearer.{0}.secret=%s\n" % (CLIENT, SECRET)
    options = 'extension_logicalCluster="lkc-1" extension_identityPoolId="p1,p2"'
    kafka_4_1 = (
        OAUTH % (options + ' ssl.truststore.location="provider.crt"') + url + keys.format("client.credentials.client")
    )
    librdkafka = "sasl.mechanisms=OAUTHBEARER\nsasl.oauthbearer.method=oidc\nhttps.ca.location=provider.crt\n"
    librdkafka += (
        url + keys.format("client") + "sasl.oauthbearer.extensions=logicalCluster=lkc-1,identityPoolId=p1\\\\,p2"
    )
    for text, more in (
        (confluent(endpoint, options), {}),
        (kafka_4_1, {}),
        (librdkafka, {}),
        (strimzi(endpoint, options.replace("extension_", "oauth.sasl.extension.")), {"audience": "k&a"}),
    ):
        endpoint.forms.clear()
        with_file(target, "check", recorder.address, text, says="1 topic with")
        same("the requests", endpoint.forms, [{"grant_type": "client_credentials", "scope": "a b", **more}])
        same("the extensions", recorder.logins.pop()[2], ["logicalCluster=lkc-1", "identityPoolId=p1,p2"])
    endpoint.secret = "s3cr3t%2B%2F%3D%26~"
    with_file(target, "check", recorder.address, kafka_4_1 + "sasl.oauthbearer.header.urlencode=true")
    with_file(target, "check", recorder.address, strimzi(endpoint, 'oauth.sasl.extension.a="b"'), says="1 topic with")
    endpoint.secret = SECRET


def oauth_mistakes(target, endpoint, address):
    good = confluent(endpoint)
    for text, status, says in (
        (strimzi(endpoint, "oauth.http.retries=3"), 0, "oauth.http.retries is ignored"),
        (strimzi(endpoint, 'oauth.refresh.token="r"'), 2, "oauth.refresh.token is not supported"),
        (confluent(endpoint, 'extension_auth="x"'), 2, "a SASL extension is NAME=VALUE"),
        (confluent(endpoint, secret=""), 2, "OAuth needs clientSecret"),
        (good.replace("https://", "file:///"), 2, "must begin with https://"),
        (confluent(endpoint, secret=SECRET + "?"), 1, "HTTP status 401: invalid_client"),
        (good.replace(endpoint.ca, ""), 1, "SSL certificate problem"),
    ):
        with_file(target, "check", address, text, status, says)
    for failure, says in (((200, "<html>"), "not JSON"), ((200, '{"access_token":"a.b.c"}'), "was refused")):
        endpoint.failure = failure
        with_file(target, "check", address, good, 1, says)
    endpoint.failure = None


def oauth(source, target, issuer):
    endpoint = TokenEndpoint(target.cluster.dir, issuer, 3600)
    address = source.cluster.kafka_bootstrap()
    oauth_spellings(target, endpoint, Msk(source.cluster.nodes[1]))
    source.run("config set authentication=optional")
    oauth_mistakes(target, endpoint, address)

    with_file(target, "create old", address, strimzi(endpoint))
    target.run("mirror describe old", says="SASL_PLAINTEXT as " + CLIENT)
    endpoint.lifetime_s = 6
    restart(target)
    copies(source, target, "first")

    endpoint.failure = 503, '{"error":"temporarily_unavailable"}'
    waits(target, "token_unavailable", "HTTP status 503: temporarily_unavailable")
    hanging = endpoint.failure = threading.Event()
    wait_until("a request hangs", lambda: endpoint.hangs, LIMIT_S)
    for node in target.cluster.nodes.values():
        check(node.term() == 0, "a node does not stop while its token endpoint hangs")
        node.start()
    endpoint.failure = None
    hanging.set()
    copies(source, target, "after the outage")


def iam_files(target, msk, sts):
    home = pathlib.Path(os.environ["AWS_CONFIG_FILE"])
    home.write_text(
        "[default]\nregion=us-west-1\n[profile keys]\nregion = ap-south-1 # Mumbai\n[profile sso]\nsso_session=x\n"
        f"[profile assumes]\nrole_arn={ROLE}a\nsource_profile=keys\n"
    )
    keys = "[keys]\naws_access_key_id = PROFILE\naws_secret_access_key = %s" % KEYS["PROFILE"][0]
    home.with_name("credentials").write_text(keys, "utf-8-sig", newline="\r\n")
    region = "aws.region=eu-west-1\n"
    role = f'awsRoleArn="{ROLE}a" awsRoleSessionName="s" awsRoleExternalId="e /" awsStsRegion="us-east-2"'
    role_keys = ' awsRoleAccessKeyId="PROFILE" awsRoleSecretAccessKey="%s"' % KEYS["PROFILE"][0]
    for text, signer, caller in (
        (IAM % "" + region, ("NODE", "eu-west-1"), None),
        (IAM_BEARER % "" + region, ("NODE", "eu-west-1"), None),
        (IAM % 'awsProfileName="keys"', ("PROFILE", "ap-south-1"), None),
        (IAM % 'awsProfileName="assumes"' + region, ("ROLE", "eu-west-1"), ("PROFILE", "eu-west-1")),
        (IAM % role + region, ("ROLE", "eu-west-1"), ("NODE", "us-east-2")),
        (IAM_BEARER % (role + role_keys) + region, ("ROLE", "eu-west-1"), ("PROFILE", "us-east-2")),
    ):
        sts.calls.clear()
        with_file(target, "check", msk.address, text, says="1 topic with")
        same("the login", msk.logins.pop()[1:], (text.split()[0].split("=")[1], signer))
        same("the calls of STS", [call[:2] for call in sts.calls], [caller] if caller else [])
    parameters = [sts.calls[0][2][name] for name in ("Action", "RoleArn", "RoleSessionName", "ExternalId")]
    same("AssumeRole", parameters, ["AssumeRole", ROLE + "a", "s", "e /"])
    for text, status, says in (
        (IAM % "awsMaxRetries=7" + region, 0, "awsMaxRetries is ignored"),
        (IAM % "", 1, "add aws.region"),
        (IAM % "" + "aws.region=a/b", 2, "names such as eu-central-1"),
        (IAM % 'awsProfileName="gone"', 2, '"gone" is not in'),
        (IAM % 'awsProfileName="sso"', 2, "SSO, credential_process"),
        (IAM % f'awsRoleArn="{ROLE}forbidden"' + region, 1, "AccessDenied"),
    ):
        with_file(target, "check", msk.address, text, status, says)


def iam(source, target, sts):
    install_botocore()
    msk = Msk(source.cluster.nodes[1])
    iam_files(target, msk, sts)
    with_file(target, "create old", msk.address, IAM % f'awsRoleArn="{ROLE}a"' + "aws.region=eu-west-1")
    sts.lifetime_s = 6
    restart(target)
    copies(source, target, "first")
    wait_until("a connection logs in a third time", lambda: any(login[0] > 2 for login in msk.logins), LIMIT_S)
    sts.failure = 503, ""
    waits(target, "token_unavailable", "HTTP status 503")
    sts.failure = None
    copies(source, target, "after the outage")
    msk.logins.clear()
    with_file(target, "alter old", msk.address, IAM_BEARER % "" + "aws.region=eu-west-1")
    wanted = 2, "OAUTHBEARER", ("NODE", "eu-west-1")
    wait_until("the mirror uses the new settings", lambda: wanted in msk.logins, LIMIT_S)
    copies(source, target, "with the node's identity")


def kafka(target, issuer):
    """Kafka closes a connection whose token has expired, unless it has logged in again."""
    endpoint = TokenEndpoint(target.cluster.dir, issuer, 3600)
    listener = "listener.name.sasl_plaintext."
    settings = {
        listener + "sasl.enabled.mechanisms": "OAUTHBEARER",
        listener + "oauthbearer.sasl.jaas.config": PACKAGE + "OAuthBearerLoginModule required;",
        listener + "oauthbearer.sasl.server.callback.handler.class": PACKAGE + "OAuthBearerValidatorCallbackHandler",
        "sasl.oauthbearer.jwks.endpoint.url": "file://" + issuer.file,
        "sasl.oauthbearer.expected.audience": AUDIENCE,
        "sasl.oauthbearer.expected.issuer": ISSUER,
        "connections.max.reauth.ms": 3600000,
    }
    os.environ["JAVA_TOOL_OPTIONS"] = "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file://" + issuer.file
    with KafkaSource(secure=True, properties=settings | {"auto.create.topics.enable": "true"}) as source:
        producer = importlib.import_module("move").kafka.Producer({"bootstrap.servers": source.bootstrap})
        address, text = source.bootstrap_of("SASL_PLAINTEXT"), confluent(endpoint, 'extension_logicalCluster="lkc-1"')
        endpoint.failure = 200, json.dumps({"access_token": issuer.token(CLIENT, aud="other")})
        with_file(target, "check", address, text, 1, "invalid_token")
        endpoint.failure = None
        producer.produce("orders", "first")
        producer.flush(LIMIT_S)
        with_file(target, "create old", address, text)
        endpoint.lifetime_s = 10
        endpoint.forms.clear()
        restart(target)
        for tokens in range(2, 6):
            wait_until("%d tokens" % tokens, lambda n=tokens: len(endpoint.forms) >= n, LIMIT_S)
            producer.produce("orders", "after %d tokens" % tokens)
            producer.flush(LIMIT_S)
            target.until("consume --topic orders", "after %d tokens" % tokens)


SCENARIOS = ("oauth", "iam", "kafka")


def main(build_dir, scenario):
    check(scenario in SCENARIOS, __doc__)
    sts = Sts()
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[name]
    os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_ENDPOINT_URL_STS=sts.url, no_proxy="*")
    os.environ.update(AWS_CONTAINER_CREDENTIALS_FULL_URI=sts.url + "/pod")
    with Locked(build_dir) as cluster, Target.of_new_cluster(build_dir, 1 if scenario == "kafka" else 3) as target:
        os.environ.update(
            AWS_CONFIG_FILE=cluster.dir + "/config", AWS_SHARED_CREDENTIALS_FILE=cluster.dir + "/credentials"
        )
        issuer, source = Issuer(cluster, "RS256"), Target(build_dir, cluster)
        issuer.publish()
        target.until("cluster upgrade", f"version {newest_version()}")
        if scenario == "kafka":
            kafka(target, issuer)
        else:
            cluster.begin()
            source.run("topic create orders --partitions 3")
            oauth(source, target, issuer) if scenario == "oauth" else iam(source, target, sts)
        check_no_secrets(target.run("mirror describe old --json"))
        for node in target.cluster.nodes.values():
            check(node.term() == 0, "a node did not stop cleanly")
            check_no_secrets(node.log())


if __name__ == "__main__":
    main(str(pathlib.Path(sys.argv[1]).resolve()), sys.argv[2])
