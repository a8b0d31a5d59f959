"""Tokens that are verified with keys from a JWKS URL. The identity provider is a mock on loopback."""

import base64
import concurrent.futures
import http.server
import json
import os
import ssl
import subprocess
import threading
import time

from cluster import check, wait_until
from locked import AUDIENCE, ISSUER, Http, Locked, openssl, url64
from wire import Kafka, Native

URL = "sasl.oauthbearer.jwks.endpoint.url"
REFRESH = "sasl.oauthbearer.jwks.endpoint.refresh.ms"
CLAIM = "sasl.oauthbearer.sub.claim.name"
SASL_AUTHENTICATION_FAILED = 58
CURVE_BYTES = {"P-256": 32, "P-384": 48, "P-521": 66, "Ed25519": 32, "Ed448": 57}


class Key:
    """A signing key. kind is a curve, or the number of bits of an RSA key."""

    def __init__(self, directory, kid, kind):
        self.kid, self.size = kid, CURVE_BYTES.get(kind)
        self.path = os.path.join(directory, kid + ".key")
        if isinstance(kind, int):
            options = ["RSA", "-pkeyopt", f"rsa_keygen_bits:{kind}"]
        else:
            options = [kind] if kind.startswith("Ed") else ["EC", "-pkeyopt", "ec_paramgen_curve:" + kind]
        openssl("genpkey", "-out", self.path, "-algorithm", *options)
        der = openssl("pkey", "-in", self.path, "-pubout", "-outform", "DER")
        if isinstance(kind, int):
            public = {"kty": "RSA", "n": url64(der[-5 - kind // 8 : -5]), "e": "AQAB"}
        elif kind.startswith("Ed"):
            public = {"kty": "OKP", "crv": kind, "x": url64(der[-self.size :])}
        else:  # with a surplus zero, and without leading zeros, as Java-based issuers have written them
            x, y = b"\0" + der[-2 * self.size : -self.size], der[-self.size :].lstrip(b"\0")
            public = {"kty": "EC", "crv": kind, "x": url64(x), "y": url64(y)}
        self.jwk = {"kid": kid, **public}

    def sign(self, algorithm, data):
        if algorithm == "EdDSA":
            with open(self.path + ".in", "wb") as f:
                f.write(data)
            return openssl("pkeyutl", "-sign", "-rawin", "-inkey", self.path, "-in", self.path + ".in")
        pss = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"] if algorithm[0] == "P" else []
        signature = openssl("dgst", "-sha" + algorithm[2:], "-sign", self.path, *pss, stdin=data)
        if algorithm[0] != "E":
            return signature
        numbers = signature[3 if signature[1] == 0x81 else 2 :]  # two DER integers
        r, s = numbers[2 : 2 + numbers[1]], numbers[4 + numbers[1] :]
        return b"".join(int.from_bytes(n, "big").to_bytes(self.size, "big") for n in (r, s))

    def token(self, algorithm="ES256", header=None, **claims):
        header = {"alg": algorithm, "typ": "JWT", **({"kid": self.kid} if header is None else header)}
        claims = {"iss": ISSUER, "aud": AUDIENCE, "sub": "f81d4fae", "exp": int(time.time()) + 3600, **claims}
        claims = {name: value for name, value in claims.items() if (name, value) != ("aud", None)}
        signed = ".".join(url64(json.dumps(part).encode()) for part in (header, claims))
        return signed + "." + url64(self.sign(algorithm, signed.encode()))


class Provider(http.server.ThreadingHTTPServer):
    """Answers every request with self.answer, once self.responsive is set."""

    daemon_threads = True

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.server.requests += 1
            self.server.responsive.wait(120)
            status, body = self.server.answer
            self.send_response(status)
            self.send_header("Location", "/elsewhere")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), self.Handler)
        os.environ["no_proxy"] = "*"
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}/certs"
        self.answer, self.requests, self.responsive = (503, b""), 0, threading.Event()
        self.responsive.set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_):
        pass  # the node hangs up on a response that is too large

    def publish(self, *keys):
        self.answer = (200, json.dumps({"keys": keys}).encode())


def begin(cluster, provider, settings):
    cluster.config.update({URL: provider.url, "oauth.issuer": ISSUER, "oauth.audience": AUDIENCE, **settings})
    cluster.begin()
    cluster.cairn("config set authentication=optional")
    return cluster.nodes[1]


def restart(cluster, settings):
    node = cluster.nodes[1]
    check(node.term() == 0, "the node did not stop cleanly")
    cluster.config.update(settings)
    node.start()
    wait_until("the node serves clients", lambda: "LISTENER" in cluster.cairn("client list", None))
    wait_until("the node accepts logins", lambda: not Native(node).ask("metadata", topics=[]).errors())


def accepted(node, token, door=Kafka):
    return not door(node).bearer(token).errors()


def refused(node, token):
    return Kafka(node).bearer(token).errors() == [SASL_AUTHENTICATION_FAILED]


def keycloak_and_entra(cluster, provider, node):
    """The members are those that these products publish. Each unusable key comes before a usable one."""
    rsa, weak = Key(cluster.dir, "rsa", 2048), Key(cluster.dir, "weak", 1024)
    curves = {"ES256": "P-256", "ES384": "P-384", "ES512": "P-521"}
    signers = [(name, Key(cluster.dir, name, curve)) for name, curve in curves.items()]
    signers += [("EdDSA", Key(cluster.dir, curve, curve)) for curve in ("Ed25519", "Ed448")]
    certificate = {"use": "sig", "x5c": [base64.b64encode(bytes(700)).decode()], "x5t": "thumb", "x5t#S256": "x"}
    unusable = [weak.jwk, {"kty": "RSA", "kid": "cut"}, {"kty": "oct", "k": "AA"}, {"kty": "AKP"}, None, 1 << 70]
    unusable.append({**signers[0][1].jwk, "y": url64(bytes(32))})  # not on the curve
    provider.publish(
        *unusable,
        {**rsa.jwk, **certificate, "kid": "encrypts", "alg": "RSA-OAEP", "use": "enc"},
        {**rsa.jwk, **certificate, "kid": "keycloak", "alg": "RS256"},
        {**rsa.jwk, **certificate, "issuer": ISSUER, "cloud_instance_name": "login.example.com"},
        *({**signers[0][1].jwk, "kid": f"old{i}"} for i in range(40)),
        *({**key.jwk, "alg": name, "use": "sig"} for name, key in signers),
    )
    for name, key in signers + [(kind + bits, rsa) for kind in ("RS", "PS") for bits in ("256", "384", "512")]:
        check(accepted(node, key.token(name, azp="billing")), f"a token with {name} and the key {key.kid}")
    for header in {"kid": "keycloak"}, {"x5t": "thumb"}:
        token = rsa.token("RS256", header, azp="billing", aud=[AUDIENCE, "account"], uid=1 << 70)
        check(accepted(node, token), f"a token with the header {header}")
    wrong = [
        weak.token("RS256", azp="billing"),
        rsa.token("RS256", {"kid": "encrypts"}, azp="billing"),
        rsa.token("PS256", {"kid": "keycloak"}, azp="billing"),
        *(rsa.token("RS256", azp=user) for user in (None, ["billing"], "", "LOCAL")),
    ]
    with concurrent.futures.ThreadPoolExecutor(len(wrong)) as pool:
        verdicts = list(pool.map(lambda token: refused(node, token), wrong))
    check(all(verdicts), f"which of the wrong tokens are refused: {verdicts}")
    with Kafka(node) as client:
        client.bearer(rsa.token("RS256", azp="Zoë"))
        client.ask("metadata", topics=[])
        cluster.cairn("client list", says="Zoë")
    check("oauth_keys_skipped count=7" in node.log(), "the log does not count the unusable keys")
    cluster.cairn("cluster check", None, 'key 1 (kid "weak"): RSA with fewer than 2048 bits')


def rotation(cluster, provider, node):
    """The periodic refresh is a day away, so only unknown keys cause these downloads."""
    previous = None
    for door in Kafka, Native, Http:
        key = Key(cluster.dir, door.__name__, "P-256")
        provider.publish(key.jwk)
        token = key.token(azp="billing")
        check(accepted(node, token, door), f"the first login with a new key through {door.__name__}")
        check(previous is None or refused(node, previous), "a withdrawn key is still valid")
        previous = token
    requests, began = provider.requests, time.monotonic()
    unknown = key.token(header={"kid": "unknown"}, azp="billing")
    with concurrent.futures.ThreadPoolExecutor(30) as pool:
        check(all(pool.map(lambda _: refused(node, unknown), range(30))), "an unknown key is accepted")
    check(provider.requests - requests <= 2 + time.monotonic() - began, "more than one download a second")


def sloppy_sets(cluster, provider, node):
    """Invalid strings in another key, and a modulus as Java's BigInteger and Base64 classes write it."""
    withdrawn, rsa = Key(cluster.dir, "withdrawn", "P-256"), Key(cluster.dir, 'slöppy "\U0001f511" \\', 2048)
    provider.publish(withdrawn.jwk)
    token = withdrawn.token(azp="billing")
    check(accepted(node, token), "a token before its key is withdrawn")
    modulus = base64.b64encode(b"\0" + base64.urlsafe_b64decode(rsa.jwk["n"] + "==")).decode()
    invalid = b"schl\xfcssel", b"\xe2\x82", rb"\ud800", rb"\udc00\ud800x", rb"\u0000", rb"\u12", rb"C:\keys", b"a\tb\0"
    keys = [b'{"kty": "oct", "kid": "%s", "%s": 1}' % (text, text) for text in invalid]
    keys.append(json.dumps({**rsa.jwk, "n": modulus}).encode())
    provider.answer = (200, b'{"keys": [%s]}' % b",".join(keys))
    check(accepted(node, rsa.token("RS256", azp="billing")), "the usable key of a sloppy set")
    check(refused(node, token), "a withdrawn key is still valid")


def outages(cluster, provider, node):
    key = Key(cluster.dir, "steady", "P-256")
    token = key.token(azp="billing")
    provider.publish(key.jwk)
    restart(cluster, {REFRESH: 1000})
    check(accepted(node, token), "the first login after a restart")
    for answer, finding in (
        ((503, b'{"keys": []}'), "HTTP status 503"),
        ((302, b""), "a redirect to"),
        ((200, b"<html>"), "invalid JSON"),
        ((200, b'{"jwks_uri": "/certs"}'), "use its jwks_uri"),
        ((200, b" " * (2 << 20)), "larger than"),
    ):
        provider.answer = answer
        wait_until(finding, lambda text=finding: text in cluster.cairn("cluster check", None), interval_s=0.3)
        check(accepted(node, token), "the last good keys are lost after: " + finding)
    provider.publish()
    wait_until("the periodic refresh withdraws the key", lambda: node.log().count("oauth_keys_loaded keys=0"))
    check(refused(node, token), "a key is valid although the set is empty")
    cluster.cairn("cluster check", None, "no usable signing key")

    provider.responsive.clear()
    provider.publish(key.jwk)
    requests = provider.requests
    wait_until("a download hangs", lambda: provider.requests > requests)
    restart(cluster, {})
    cluster.cairn("topic create served-meanwhile")
    answer = Http(node).bearer(token)
    check(answer.all("status") == [503] and "keys yet" in repr(answer), "a node without keys must ask for a retry")
    with open(os.path.join(cluster.dir, "jwks.json"), "w", encoding="utf-8-sig") as f:
        json.dump({"keys": [key.jwk]}, f)
    restart(cluster, {"oauth.keys.file": f.name})
    check(accepted(node, token), "the file does not stand in for the URL")
    provider.publish()
    provider.responsive.set()
    wait_until("the download replaces the file's keys", lambda: refused(node, token))


def jwks_url(env):
    provider = Provider()
    with Locked(env.build_dir) as cluster:
        node = begin(cluster, provider, {CLAIM: "azp", REFRESH: 86400000})
        keycloak_and_entra(cluster, provider, node)
        rotation(cluster, provider, node)
        sloppy_sets(cluster, provider, node)
        outages(cluster, provider, node)


def jwks_https(env):
    with Locked(env.build_dir) as cluster:
        key, server = Key(cluster.dir, "signer", "P-256"), Key(cluster.dir, "server", "P-256")
        certificate = os.path.join(cluster.dir, "server.crt")
        names = ["-subj", "/CN=provider", "-addext", "subjectAltName=IP:127.0.0.1"]
        openssl("req", "-x509", "-key", server.path, *names, "-out", certificate)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, server.path)
        provider = Provider(tls)
        provider.publish(key.jwk)
        node = begin(cluster, provider, {})
        wait_until("the unknown CA is reported", lambda: "SSL certificate problem" in node.log())
        check("oauth_keys_loaded" not in node.log(), "keys from a server that is not trusted")
        restart(cluster, {"oauth.jwks.ca.file": certificate})
        check(accepted(node, key.token()), "keys over https")
        for flag, message in (
            (f"--{URL}=file:///jwks.json", "use oauth.keys.file"),
            (f"--{URL}=https://", "must be an https:// or http:// URL"),
            (f"--{URL}=http://127.0.0.1:1/", "oauth.jwks.ca.file needs an https:// URL"),
            ("--oauth.audience=", "needs oauth.issuer and oauth.audience"),
        ):
            words = [word for word in node.command() if word.split("=")[0] != flag.split("=")[0]]
            done = subprocess.run([*words, flag, "--check-config"], capture_output=True, text=True, check=False)
            check(done.returncode == 2 and message in done.stderr, f"{flag}: {done.stderr}")


TESTS = {"jwks_url": jwks_url, "jwks_https": jwks_https}
