#!/usr/bin/env python3
"""Tokens as providers issue them: audiences, roles in one string, and a second issuer: issuers.py BUILD_DIR"""

import concurrent.futures
import json
import os
import subprocess
import sys
from pathlib import Path

from cluster import check
from locked import ISSUER, Locked
from oauth import Key, Provider, accepted, begin, restart

KUBERNETES = "https://kubernetes.test"
COGNITO = {"aud": None, "client_id": "7abc", "token_use": "access"}
# The claims, and the user with its roles or the reason for the refusal.
PEOPLE = (
    ({"aud": "cairn"}, ["ann"]),
    ({"aud": ["account", "kafka"]}, ["ann"]),
    ({"aud": "cairn, kafka,7abc,"}, ["ann"]),  # an audience with commas, as earlier releases have read the setting
    (COGNITO, ["ann"]),
    *(({"aud": audience}, "another audience") for audience in ("cair", "kafka,7abc", "", [], [""], [1], None)),
    ({**COGNITO, "client_id": "other"}, "another audience"),
    ({**COGNITO, "client_id": None}, "another audience"),
    ({**COGNITO, "token_use": "id"}, "another audience"),
    ({**COGNITO, "aud": "other"}, "another audience"),
    ({"aud": "pods"}, "another audience"),
    ({"scope": " orders.read  orders.write"}, ["ann", "orders.read", "orders.write"]),
    ({"scope": ["Domain Admins"]}, ["ann", "Domain Admins"]),
    ({"scope": " ".join(map(str, range(257)))}, "more than 256 roles"),
    ({"sub": "service:ann"}, "reserved for the other issuer"),
    ({"scope": "a service:b"}, "reserved for the other issuer"),
    ({"iss": KUBERNETES, "aud": "pods"}, "no key"),
)
SERVICES = (
    ({}, ["service:ann"]),
    ({"groups": "Domain Admins, b"}, ["service:ann", "service:Domain Admins, b"]),
    ({"groups": ["admins"], "scope": "other"}, ["service:ann", "service:admins"]),
    ({"sub": "x" * 250}, "too long"),
    ({"sub": 7}, "(oauth.services.user.claim)"),
    ({"groups": [7]}, "(oauth.services.roles.claim)"),
    ({"aud": "cairn"}, "another audience"),
    ({"iss": ISSUER, "aud": "cairn"}, "no key"),
)


def whoami(cluster, token):
    """The user and its roles, or the error."""
    profile = Path(cluster.dir, f"profile{hash(token)}")
    profile.touch(0o600)
    profile.write_text(f"token = {token}\n")
    words = [cluster.program, "whoami", "--json", "--timeout", "60s", "-b", cluster.bootstrap(), "--profile", profile]
    done = subprocess.run(words, capture_output=True, text=True, env={}, check=False)
    if done.returncode != 0:
        return done.stderr
    who = json.loads(done.stdout)
    return [who["user"], *(role["role"] for role in who["roles"])]


def judge(cluster, key, rows, **defaults):
    def judge_row(row):
        claims, wanted = row
        got = whoami(cluster, key.token(**{"sub": "ann", **defaults, **claims}))
        is_right = got == wanted if isinstance(wanted, list) else isinstance(got, str) and wanted in got
        check(is_right, f"{claims}: {got}, not {wanted}")

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(judge_row, rows))


def claims_of_users(cluster, key, issuer):
    claim = "sasl.oauthbearer.sub.claim.name"
    restart(cluster, {claim: "email"})
    verdicts = [(flag, ["a@b"]) for flag in (True, "true")] + [(flag, "not verified") for flag in (False, "false")]
    judge(cluster, key, [({}, ["a@b"]), *(({"email_verified": flag}, v) for flag, v in verdicts)], email="a@b")

    login = {"oauth.issuer": issuer, "oauth.login.client.id": "cli", "console.oidc.client.id": "console"}
    login["console.oidc.redirect.url"] = issuer + "/"
    for name, says in ("email", "A person can have two names"), ("azp", "are one user"):
        restart(cluster, {**login, claim: name})
        cluster.cairn("cluster check", None, says)
    restart(cluster, {**dict.fromkeys(login, ""), "oauth.issuer": ISSUER, claim: "sub"})


def wrong_configs(node):
    for flags, says in (
        (["--oauth.services.issuer="], "a second issuer needs"),
        (["--oauth.services.audience="], "a second issuer needs"),
        (["--oauth.services.jwks.url="], "a second issuer needs"),
        (["--oauth.services.jwks.url=file:///keys"], "use oauth.services.keys.file"),
        (["--oauth.services.issuer=" + ISSUER], "must differ from oauth.issuer"),
        (["--oauth.login.client.id=c", "--oauth.keys.file="], "to verify its tokens"),
        (["--oauth.login.client.id=c", "--oauth.keys.file=k", "--oauth.issuer=idp"], "https:// URL in oauth.issuer"),
    ):
        said = node.run(2, *flags, "--check-config").stderr
        check(says in said, f"{flags}: {said}")


def main():
    with Locked(os.path.abspath(sys.argv[1])) as cluster:
        people, services = Key(cluster.dir, "people", "P-256"), Key(cluster.dir, "services", "P-256")
        first, second = Provider(), Provider()
        first.publish(people.jwk)
        second.publish(services.jwk)
        settings = {"issuer": KUBERNETES, "audience": "pods", "jwks.url": second.url, "roles.claim": "groups"}
        settings = {"oauth.services." + key: value for key, value in settings.items()}
        node = begin(cluster, first, {**settings, "oauth.audience": "cairn, kafka,7abc,", "oauth.roles.claim": "scope"})
        pod = {"iss": KUBERNETES, "aud": "pods"}
        judge(cluster, people, PEOPLE)
        judge(cluster, services, SERVICES, **pod)

        services = Key(cluster.dir, "rotated", "P-256")
        second.publish(services.jwk, "unusable")
        check(accepted(node, services.token(**pod)), "a Kafka client with the second issuer's new key")
        cluster.cairn("cluster check", None, "unusable keys of its oauth.services.jwks.url")

        restart(cluster, {"oauth.roles.delimiter": ",", "oauth.services.prefix": "none"})
        judge(cluster, services, [({"groups": "Domain Admins, b,"}, ["ann", "Domain Admins", "b"])], **pod)
        judge(cluster, people, [({"sub": "service:ann", "scope": "a b,c"}, ["service:ann", "a b", "c"])])

        claims_of_users(cluster, people, first.url)
        restart(cluster, {"oauth.roles.delimiter": "space", "sasl.oauthbearer.jwks.endpoint.url": ""})
        judge(cluster, services, [({"groups": "a b"}, ["ann", "a", "b"])], **pod)
        judge(cluster, people, [({}, "no key")])
        wrong_configs(node)


if __name__ == "__main__":
    main()
