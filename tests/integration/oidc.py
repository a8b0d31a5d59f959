#!/usr/bin/env python3
"""Single sign-on without a browser, against a mock provider on loopback that ignores PKCE: oidc.py BUILD_DIR"""

import base64
import concurrent.futures
import contextlib
import http.server
import json
import os
import subprocess
import sys
import threading
import urllib.parse
from pathlib import Path

from cluster import check, wait_until
from locked import PASSWORD, Http, Locked
from oauth import Key

CLIENT, SECRET, CONSOLE = "console", "a~b+c:d", "https://cairn.test/"
BASIC = "console:a~b%2Bc%3Ad"
DISCOVERY = "/realm/.well-known/openid-configuration"
WORKS = '"problem":""'
METHODS = "token_endpoint_auth_methods_supported"
# The claims of an ID token, and the response to its code.
TOKENS = (
    ({}, 200, '"user":"ann"'),
    ({"aud": [CLIENT], "azp": CLIENT, "sub": "bob", "groups": []}, 200, '"user":"bob"'),
    ({"sub": "carl", "groups": []}, 200, '"user":"carl"'),
    ({"groups": ["admins"]}, 200, '"user":"ann"'),
    ({"nonce": "other"}, 401, "another sign-in"),
    ({"nonce": None}, 401, "another sign-in"),
    ({"iss": "https://other.test"}, 401, "another issuer"),
    ({"aud": "other"}, 401, "another audience"),
    ({"aud": [CLIENT, "other"], "azp": CLIENT}, 200, '"user":"ann"'),
    ({"aud": [CLIENT, "other"]}, 401, "no azp"),
    ({"aud": [CLIENT, "other"], "azp": "other"}, 401, "another client"),
    ({"azp": "other"}, 401, "another client"),
    ({"iat": None}, 401, "no iat"),
    ({"exp": 1}, 401, "has expired"),
    ({"sub": "ANONYMOUS"}, 401, "no user may have"),
    ({"groups": ["crew", *map(str, range(256))]}, 401, "more than 256 roles"),
    ({"groups": None, "_claim_names": {"groups": "src1"}}, 401, "groups overage"),
    ({"groups": ["temps", "unknown"]}, 403, "no ACL allows anything to user ann"),
    ({"sub": "crew", "groups": []}, 403, "no ACL allows anything to user crew"),
)


class Provider(http.server.ThreadingHTTPServer):
    daemon_threads = True

    class Handler(http.server.BaseHTTPRequestHandler):
        def respond(self, status, document):
            self.send_response(status)
            self.end_headers()
            self.wfile.write(json.dumps(document).encode())

        def do_GET(self):
            document = {DISCOVERY: self.server.discovery, "/keys": {"keys": [self.server.key.jwk]}}.get(self.path)
            self.respond(200 if document else 503, document)

        def do_POST(self):
            form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
            basic = base64.b64decode(self.headers.get("Authorization", "").removeprefix("Basic ")).decode()
            if form["code"] == "hangs":
                self.server.hanging.release()
                threading.Event().wait(600)
            self.server.login = basic, form.get("client_id"), form.get("client_secret")
            self.server.requests += 1
            if self.server.is_okta and basic and "client_id" in form:
                self.respond(401, {"error": "invalid_request", "error_description": "multiple client credentials"})
                return
            status, error = form["code"].split()[1:] if form["code"].startswith("fails ") else (400, "invalid_grant")
            token = self.server.codes.pop(form["code"], None)
            self.respond(*((200, {"id_token": token}) if token else (int(status), {"error": error})))

        def log_message(self, *_):
            pass

    def __init__(self, key):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.issuer = self.url + "/realm/"
        self.key, self.discovery, self.codes, self.hanging = key, None, {}, threading.Semaphore(0)
        self.requests, self.is_okta = 0, False
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def publish(self, **changes):
        endpoints = {"authorization_endpoint": "/auth?p=1", "token_endpoint": "/token", "jwks_uri": "/keys"}
        self.discovery = {"issuer": self.issuer, **{k: self.url + path for k, path in endpoints.items()}, **changes}


class SignIn:
    def __init__(self, cluster, provider):
        self.cluster, self.node, self.provider = cluster, cluster.nodes[1], provider

    def ask(self, path, body=None, **headers):
        with contextlib.closing(Http(self.node)) as web:
            web.headers = {"Content-Type": "application/json", "Host": "cairn.test", **headers}
            method, text = ("GET", None) if body is None else ("POST", json.dumps(body))
            response = web.ask("", method=method, target="/api/v1/" + path, body=text)
        return response.all("status")[0], response.all("body")[0].decode()

    def expect(self, path, body, status, says, **headers):
        got, text = self.ask(path, body, **headers)
        check(got == status and says in text and (status == 200 or '"token"' not in text), f"{says}: {got} {text}")
        return json.loads(text)

    def code(self, **changes):
        """What the page would post after the user has logged in at the provider."""
        begun = self.expect("session/begin", {}, 200, "/auth?p=1&response_type=code&")
        query = dict(urllib.parse.parse_qsl(begun["url"].partition("?")[2]))
        check((query["scope"], query["redirect_uri"]) == ("groups openid", CONSOLE), f"the request: {query}")
        claims = {"iss": self.provider.issuer, "aud": CLIENT, "sub": "ann", "groups": ["crew"], "iat": 1, **query}
        claims = {name: value for name, value in {**claims, **changes}.items() if value is not None}
        self.provider.codes[query["state"] + "&="] = self.provider.key.token(**claims)
        return {"code": query["state"] + "&=", "verifier": begun["verifier"]}

    def shows(self, problem):
        wait_until(problem, lambda: problem in self.ask("session/provider")[1], 60, 0.1)
        warns = problem != WORKS
        wait_until(
            "the finding", lambda: warns == ("oidc_unavailable" in self.cluster.cairn("cluster check --json", None))
        )

    def restart(self, settings):
        check(self.node.term() == 0, "the node did not stop cleanly")
        self.cluster.config.update(settings)
        self.node.start()
        self.cluster.wait_formed()

    def outages(self):
        self.shows("HTTP status 503")
        self.expect("session/begin", {}, 503, "discovery document")
        self.expect(
            "session", {}, 200, "root", Authorization="Basic " + base64.b64encode(b"root:" + PASSWORD.encode()).decode()
        )
        for changes, problem in (
            ({"issuer": self.provider.issuer[:-1]}, "oauth.issuer must equal"),
            ({"authorization_endpoint": "javascript:alert(1)"}, "authorization_endpoint is not"),
            ({}, WORKS),
        ):
            self.provider.publish(**changes)
            self.restart({})  # sooner than the next retry
            self.shows(problem)

    def tokens(self):
        for claims, status, says in TOKENS:
            self.expect("session/code", self.code(**claims), status, says)
        check(self.provider.login == (BASIC, CLIENT, None), f"client_secret_basic: {self.provider.login}")
        good, stolen = self.code(), self.code()
        bearer = "Bearer " + self.provider.codes[good["code"]]
        self.expect("topics", None, 401, "tokens need a JWKS URL", Authorization=bearer)
        self.expect("session/code", {**good, "iss": "https://other.test"}, 401, "another issuer")
        self.expect("session/code", {**stolen, "verifier": good["verifier"]}, 401, "another sign-in")
        session = self.expect("session/code", good, 200, "ann")
        check(
            session.keys() == {"token", "user", "lifetime_ms"} and 3500000 < session["lifetime_ms"] <= 3600000, session
        )
        self.expect("topics", None, 200, "[", Authorization="Session " + session["token"])
        self.expect("session/code", good, 401, "invalid_grant")
        self.provider.key = Key(self.cluster.dir, "rotated", "P-256")
        self.expect("session/code", self.code(), 200, "ann")
        check("no ACL allows anything to user ann" in self.node.log(), "a refusal is not in the audit log")
        check('call=sign_in outcome=done count=1 detail="method=sso' in self.node.log(), "a sign-in is not audited")
        self.cluster.cairn("user delete ann")  # the cluster has nothing of her but sessions
        self.expect("topics", None, 401, "log in again", Authorization="Session " + session["token"])
        self.cluster.cairn("user delete ann", 1, "there is no user")

    def client_id_only_once(self):
        self.provider.is_okta = True
        for requests in 2, 1:
            self.provider.requests = 0
            self.expect("session/code", self.code(), 200, "ann")
            got = self.provider.requests, self.provider.login
            check(got == (requests, (BASIC, None, None)), f"the requests of a sign-in, and the last login: {got}")

    def failed_exchanges(self):
        for response, status, says, problem in (
            ("400 invalid_grant", 401, "invalid_grant", WORKS),
            ("500 invalid_grant", 503, "invalid_grant", WORKS),
            ("403 blocked", 401, "blocked", WORKS),
            ("500 broken", 503, "broken", "HTTP status 500"),
            ("400 invalid_client", 401, "client.secret.file", "client.secret.file"),
        ):
            self.expect("session/code", self.code(), 200, "ann")
            self.shows(WORKS)
            self.expect("session/code", {"code": "fails " + response, "verifier": "v" * 43}, status, says)
            self.shows(problem)
        Path(self.cluster.dir, "secret").write_text("another")
        self.shows(WORKS)
        Path(self.cluster.dir, "secret").write_text(SECRET)  # the next step restarts the node

    def other_settings(self):
        self.provider.publish(
            **{METHODS: ["client_secret_post"], "authorization_response_iss_parameter_supported": True}
        )
        keys = {"sasl.oauthbearer.jwks.endpoint.url": self.provider.url + "/keys", "oauth.audience": "cairn"}
        self.restart({**keys, "console.oidc.user.claim": "email"})
        self.shows(WORKS)
        code, iss = self.code(email="a@b"), {"iss": self.provider.issuer}
        self.expect(
            "topics", None, 401, "another audience", Authorization="Bearer " + self.provider.codes[code["code"]]
        )
        self.expect("session/code", code, 401, "another issuer")
        self.expect("session/code", {**code, **iss}, 401, "email_verified")
        self.expect("session/code", {**self.code(), **iss}, 401, "console.oidc.user.claim")
        self.expect("session/code", {**self.code(email="a@b", email_verified=True), **iss}, 200, "a@b")
        check(self.provider.login == ("", CLIENT, SECRET), f"client_secret_post: {self.provider.login}")

    def hangs(self):
        hanging = {"code": "hangs", "verifier": "v" * 43, "iss": self.provider.issuer}
        self.expect("session/code", hanging, 503, "timed out")
        self.shows("token endpoint failed")
        self.provider.discovery = None
        self.expect("session/code", {**hanging, "code": "fails 502 down"}, 503, "502")
        self.shows("HTTP status 503")
        urls = {"authorization.url": self.provider.url + "/auth?p=1", "token.url": self.provider.url + "/token"}
        with concurrent.futures.ThreadPoolExecutor() as pool:  # the node stops while it waits for the provider
            pool.submit(self.ask, "session/code", hanging)
            check(all(self.provider.hanging.acquire(timeout=60) for _ in range(2)), "the provider got no request")
            self.restart({"console.oidc." + key: url for key, url in urls.items()})

    def without_discovery(self):
        self.shows(WORKS)
        self.cluster.cairn("config set connections.max.reauth.ms=60000")
        session = self.expect("session/code", self.code(email="a@b", email_verified=True), 200, "a@b")
        check(session["lifetime_ms"] <= 60000, session)
        Path(self.cluster.dir, "secret").unlink()
        self.shows("console.oidc.client.secret.file cannot be used")

    def wrong_configs(self):
        with contextlib.closing(Http(self.node)) as web:
            web.headers = {"Sec-Fetch-Site": "cross-site"}
            response = web.ask("", method="GET", target="/callback/?code=c&state=s")
        check("console.oidc.redirect.url" in repr(response), f"a redirect to another path: {response}")
        for flag, says in (
            ("--oauth.audience=" + CLIENT, "must differ from oauth.audience"),
            ("--oauth.audience=cairn, " + CLIENT, "must differ from oauth.audience"),
            ("--oauth.issuer=http://localhost.test", "https:// URL in oauth.issuer"),
            ("--console.oidc.token.url=http://127.0.0.1:1@other.test/", "https:// URL in console.oidc.token.url"),
            ("--console.oidc.redirect.url=", "https:// URL in console.oidc.redirect.url"),
            ("--console.oidc.redirect.url=https://cairn.test/callback?to=/", "redirect.url must be the console's"),
            ("--console.oidc.redirect.url=https://cairn.test/prefix/", ""),
            ("--console.oidc.redirect.url=https://cairn.test/index.html", ""),
            ("--console.oidc.redirect.url=https://cairn.test", ""),
            ("--console.oidc.client.id=", "needs console.oidc.client.id"),
        ):
            words = [word for word in self.node.command() if word.split("=")[0] != flag.split("=")[0]]
            done = subprocess.run([*words, flag, "--check-config"], capture_output=True, text=True, check=False)
            check(done.returncode == (2 if says else 0) and says in done.stderr, f"{flag}: {done.stderr}")


def main():
    os.environ["no_proxy"] = "*"
    with Locked(os.path.abspath(sys.argv[1])) as cluster:
        provider, secret = Provider(Key(cluster.dir, "first", "P-256")), Path(cluster.dir, "secret")
        secret.write_text(SECRET + "\n")
        settings = {"client.id": CLIENT, "client.secret.file": secret, "redirect.url": CONSOLE, "scope": "groups"}
        cluster.config.update({"console.oidc." + key: value for key, value in settings.items()})
        cluster.config.update({"oauth.issuer": provider.issuer, "oauth.roles.claim": "groups"})
        cluster.begin()
        test = SignIn(cluster, provider)
        test.expect("topics", None, 401, "requires authentication")
        for line in (
            "user create root --admin",
            "role add admins --admin",
            "role add crew carl",
            "acl allow '*' --read t",
        ):
            cluster.cairn(line)
        for rule in ("allow --role crew", "allow bob", "deny --role temps"):
            cluster.cairn(f"acl {rule} --write t")
        steps = (
            "outages tokens client_id_only_once failed_exchanges other_settings hangs without_discovery wrong_configs"
        )
        for step in steps.split():
            getattr(test, step)()


if __name__ == "__main__":
    main()
