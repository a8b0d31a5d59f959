"""A mock identity provider on loopback, with the device flow (RFC 8628) and refresh tokens that are valid once."""

import base64
import hashlib
import http.server
import itertools
import json
import threading
import urllib.parse

CLIENT = "cairn-cli"
USER_CODE = "WDJB-MJHT"
DEVICE_GRANT = "urn:ietf:params:oauth:grant-type:device_code"


class DeviceProvider(http.server.ThreadingHTTPServer):
    daemon_threads = True

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.respond({})

        def do_POST(self):
            self.respond(dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode())))

        def respond(self, form):
            with self.server.lock:
                document = None if self.server.is_down else self.server.serve(self.path, form)
            if form.get("grant_type") == "refresh_token":
                self.server.may_respond.wait()
            self.send_response(503 if document is None else 400 if "error" in document else 200)
            self.end_headers()
            self.wfile.write(json.dumps(document).encode())

        def log_message(self, *_):
            pass

    def __init__(self, key):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.issuer = f"http://127.0.0.1:{self.server_port}"
        self.key, self.lock, self.numbers = key, threading.Lock(), itertools.count()
        self.is_down = False
        self.claims, self.lifetime_s = {}, 3600
        self.discovery, self.device = {}, {}  # changes of these documents
        self.polls = []  # the errors for the next polls
        self.device_form = None
        self.refresh_token = None  # the only valid one
        self.refreshes = 0
        self.refresh_scopes = []  # of all attempts
        self.refuses_scope = False
        self.may_respond = threading.Event()  # to a refresh that it has made
        self.may_respond.set()
        self.revoked = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def serve(self, path, form):
        if path == "/keys":
            return {"keys": [self.key.jwk]}
        if path == "/.well-known/openid-configuration":
            paths = {"token": "/token", "device_authorization": "/device", "revocation": "/revoke"}
            endpoints = {name + "_endpoint": self.issuer + path for name, path in paths.items()}
            return {"issuer": self.issuer, **endpoints, **self.discovery}
        if form.get("client_id") != CLIENT:
            return {"error": "invalid_client"}
        return {"/device": self.begin, "/token": self.grant, "/revoke": self.revoke}[path](form)

    def begin(self, form):
        self.device_form = form
        codes = {"device_code": "a+b&c", "user_code": USER_CODE, "verification_uri": self.issuer + "/activate"}
        return {**codes, "interval": 1, "expires_in": 600, **self.device}

    def revoke(self, form):
        self.revoked.append(form["token"])
        if form["token"] == self.refresh_token:
            self.refresh_token = None
        return {}

    def grant(self, form):
        if form["grant_type"] == DEVICE_GRANT and form["device_code"] == "a+b&c":
            verifier = form.get("code_verifier", "").encode()
            challenge = base64.urlsafe_b64encode(hashlib.sha256(verifier).digest()).rstrip(b"=")
            if self.device_form.get("code_challenge") not in (None, challenge.decode()):  # 0.5.0 sends none
                return {"error": "invalid_grant", "error_description": "PKCE verification failed"}
            if self.polls:
                return {"error": self.polls.pop(0)}
        elif form["grant_type"] == "refresh_token" and form["refresh_token"] == self.refresh_token:
            self.refresh_scopes.append(form.get("scope"))
            if self.refuses_scope and "scope" in form:
                return {"error": "invalid_scope"}
            self.refreshes += 1
        else:
            self.refresh_token = None  # a repeated one ends the session, as at Auth0 and Okta
            return {"error": "invalid_grant", "error_description": "Session not active"}
        self.refresh_token = f"refresh/{next(self.numbers)}="
        token = self.key.token(iss=self.issuer, **self.claims)
        return {"access_token": token, "refresh_token": self.refresh_token, "expires_in": self.lifetime_s}
