#!/usr/bin/env python3
"""cairn login, logout and whoami, token_command, and logins that are refused later: login.py BUILD_DIR"""

import fcntl
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

from cluster import check, wait_until
from device_provider import CLIENT, USER_CODE, DeviceProvider
from locked import Http, Locked
from locksmith import Locksmith
from oauth import Key

PAGE = (Path(__file__).resolve().parents[2] / "deploy/site/protect/sso.md").read_text().replace("\\\n", "")
LIMIT_S = 120
SCOPE = "openid profile offline_access"
VERA = {"sub": "vera", "groups": ["viewers"]}
ADA = {"sub": "ada", "groups": ["admins"]}


def page_commands():
    """The commands of the administrator, and those of the viewer who follows."""
    blocks = [re.findall(r"^cairn (.*)", text, re.M) for text in re.findall(r"^```sh.*?^```", PAGE, re.S | re.M)]
    return [line for block in blocks[:-1] for line in block], blocks[-1]


class User:
    """Someone with a home directory and the address of node 1."""

    def __init__(self, cluster):
        self.cluster, self.home = cluster, Path(cluster.dir, "home")
        self.addresses = cluster.bootstrap().split(",")
        self.environment = {"HOME": str(self.home), "CAIRN_BOOTSTRAP": self.addresses[0], "PATH": os.environ["PATH"]}

    def start(self, line, **pipes):
        words = [self.cluster.program, "--timeout", "60s", *shlex.split(line)]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, **pipes}
        process = subprocess.Popen(words, env=self.environment, cwd=self.cluster.dir, text=True, **pipes)
        self.cluster.checkers.append(process)  # ended with the cluster
        return process

    def finish(self, process, status=0, says="", stdin=""):
        """@status None: any."""
        output = process.communicate(stdin, LIMIT_S)[0]
        is_right = status in (None, process.returncode) and says in output
        check(is_right, f"{process.args[3:]} ended with {process.returncode}, not {status} and {says!r}: {output}")
        return output

    def run(self, line, status=0, says="", stdin=""):
        return self.finish(self.start(line), status, says, stdin)

    def files(self):
        return [path for path in self.home.glob(".config/cairn/logins/*") if path.suffix != ".lock"]

    def edit_login(self, **changes):
        (path,) = self.home.glob(".config/cairn/logins/" + "?" * 32)
        with open(f"{path}.lock") as lock:  # a refresh may outlive its command
            fcntl.flock(lock, fcntl.LOCK_EX)
            path.write_text(json.dumps({**json.loads(path.read_text()), **changes}))

    def follow_page(self, approve=lambda _: None):
        """The end of the manual's page. approve() gets the process of "cairn login"."""
        login, *others = page_commands()[1]
        process = self.start(login)
        approve(process)
        output = self.finish(process) + "".join(self.run(line, int(line == others[-1])) for line in others)
        shown = re.findall(r"^```text\n(.*?)^```", PAGE, re.S | re.M)[-1]
        pattern = ".*".join(re.escape(part.strip()) for part in shown.split("..."))
        check(re.fullmatch(pattern, output, re.S), f"the page shows something else than: {output}")


def log_in(user, provider, claims, options=""):
    provider.claims = claims
    return user.run("login " + options, says="Logged in as " + claims["sub"])


def manual(user, provider):
    user.run("login", 1, "authenticates nobody")
    user.run("whoami", says="ACLs: not enforced")
    for line in page_commands()[0]:
        wait_until(line, lambda line=line: user.cluster.cairn(line, None))
    user.run("whoami", 1, 'run "cairn login"')
    user.run("topic list", 1, 'run "cairn login"')
    provider.claims, provider.polls = VERA, ["authorization_pending"]
    user.follow_page()
    wanted = {"client_id": CLIENT, "scope": SCOPE, "audience": "cairn", "code_challenge_method": "S256"}
    check(provider.device_form.items() > wanted.items(), f"the device request: {provider.device_form}")
    (path,) = user.files()
    check(not (path.stat().st_mode | path.parent.stat().st_mode) & 0o077, "others can read the login")

    user.cluster.cairn("role add admins vera")
    who = json.loads(user.run("whoami --json"))
    roles = [(role["role"], role["source"]) for role in who["roles"]]
    check(roles == [("viewers", "token"), ("admins", "cairn role add")], who)
    check((who["user"], who["admin_role"], who["token_from"]) == ("vera", "admins", "cairn login"), who)
    user.run("topic create events --partitions 1")
    user.run("produce events", stdin="first\n")


def http_sessions(user, provider):
    web = Http(user.cluster.nodes[1])

    def ask(target, authorization=None, body=None):
        web.headers = {
            "Content-Type": "application/json",
            **({"Authorization": authorization} if authorization else {}),
        }
        answer = web.ask("", method="POST" if body else "GET", target=target, body=body)
        return json.loads(answer.all("body")[0])

    bearer = "Bearer " + provider.key.token(iss=provider.issuer, **ADA)
    with_nul = "Bearer " + provider.key.token(iss=provider.issuer, sub="a\0b")
    for target, member in ("/api/v1/topics", "text"), ("/subjects", "message"):
        check('run "cairn login"' in ask(target)[member], f"the refusal of {target}")
        check("\\u0000" in ask(target, with_nul)[member], f"the refusal of a NUL at {target}")
    token = ask("/api/v1/session", bearer, "{}")["token"]
    again = ask("/api/v1/session", "Session " + token, "{}")
    check(again["token"] == token and again["user"] == "ada" and again["lifetime_ms"] > 0, "a session gets another one")

    user.cluster.cairn("user create boss --admin --no-password")
    for who in "boss", "vera", "--role admins", "nobody":
        user.cluster.cairn(f"acl deny {who} --read events")
    web.close()  # the node may have closed it as idle; it opens again by itself
    review = ask("/api/v1/topics/events/access", bearer)
    check([rule["user"] for rule in review["denials"]] == ["nobody"], review)
    check((review["issuer"], review["claim_warning"]) == (provider.issuer, ""), review)
    for who in "boss", "vera", "--role admins", "nobody":
        user.cluster.cairn(f"acl revoke {who} --deny --read events")
    web.close()


def failed_logins(user, provider):
    before = user.files()[0].read_text()
    for attribute, value, says in (
        ("is_down", True, "HTTP status 503"),
        ("discovery", {"issuer": "https://other.test"}, "unlike the nodes' oauth.issuer"),
        ("discovery", {"device_authorization_endpoint": None}, "token_command"),
        ("discovery", {"token_endpoint": "ftp://127.0.0.1:1/"}, "token_endpoint is not an https:// URL"),
        ("device", {"user_code": None}, "lacks device_code, user_code"),
        ("polls", ["access_denied"], "access_denied"),
        ("claims", {"aud": "other"}, "another audience"),
    ):
        normal = getattr(provider, attribute)
        setattr(provider, attribute, value)
        user.run("login", 1, says)
        setattr(provider, attribute, normal)
    provider.device, provider.polls = {"expires_in": "1", "user_code": "\x1b[2J"}, ["slow_down"]
    check("\x1b" not in user.run("login", 1, "the code has expired"), "the provider controls the terminal")
    provider.device = {}
    check(user.files()[0].read_text() == before, "a failed login has replaced the saved one")


def only_its_cluster(user, provider):
    user.run("whoami -b " + user.addresses[1], says="User: vera")
    alias = user.addresses[0].replace("127.0.0.1", "localhost")
    user.run(f"whoami -b {user.addresses[0]},{alias}", 1, "not logged in")
    user.edit_login(cluster_id="another")
    user.run("topic list", 1, "for another cluster")
    check(USER_CODE in log_in(user, provider, VERA), "the code is not shown")
    log_in(user, provider, ADA, "-b " + user.addresses[1])
    user.run("whoami", says="User: ada")
    user.files()[0].chmod(0o640)
    user.run("topic list", 1, "other users have access")
    user.files()[0].chmod(0o600)


def slow_refreshes(user, provider):
    """The provider has replaced the refresh token, but responds only after the command has ended."""
    for changes, is_interrupted in ({"refresh_ms": 0}, False), ({"expires_ms": 0}, True):
        provider.may_respond.clear()
        provider.refreshes = 0
        user.edit_login(**changes)
        process = user.start("whoami")
        wait_until("the provider gets the refresh", lambda: provider.refreshes == 1, LIMIT_S)
        if is_interrupted:
            process.send_signal(signal.SIGINT)
        user.finish(process, None if is_interrupted else 0)
        provider.may_respond.set()
        user.edit_login()
        check(json.loads(user.files()[0].read_text())["refresh_token"] == provider.refresh_token, "it is not saved")
    provider.refuses_scope = True
    user.edit_login(expires_ms=0)
    user.run("whoami", says="User: ada")
    provider.refuses_scope = False
    check(provider.refresh_scopes == [SCOPE, SCOPE, SCOPE, None], provider.refresh_scopes)


def refreshing(user, provider):
    user.edit_login(refresh_ms=0)
    provider.refreshes = 0
    with open(f"{user.files()[0]}.lock") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        user.run("whoami", says="User: ada")
    provider.is_down = True
    user.run("whoami", says="User: ada")
    user.edit_login()
    provider.is_down = False
    check(json.loads(user.files()[0].read_text())["refresh_ms"] > 0, "the failed refresh is not remembered")
    check(provider.refreshes == 0, "a refresh without the lock")

    user.edit_login(refresh_ms=0, expires_ms=0)
    with provider.lock:  # the first command waits for the provider, and the others for that command
        commands = [user.start("whoami") for _ in range(6)]
    for process in commands:
        user.finish(process, says="User: ada")
    check(provider.refreshes == 1, f"{provider.refreshes} refreshes for one expiry")

    provider.is_down = True
    user.edit_login(refresh_ms=0)
    user.run("whoami", says="User: ada")
    user.edit_login(expires_ms=0)
    user.run("whoami", 1, "cannot be refreshed now")
    provider.is_down, provider.lifetime_s = False, 1

    user.cluster.cairn("config alter connections.max.reauth.ms=1000")
    follower = user.start("consume events --from earliest --follow --group readers")
    check(follower.stdout.readline() == "first\n", "the first record")
    watcher, producer = user.start("group lag readers --watch"), user.start("produce events --delivery-timeout 10s")
    check(watcher.stdout.readline().startswith("Group readers"), "the watch")
    wait_until("the commands refresh their token", lambda: provider.refreshes > 5, LIMIT_S)
    print("second", file=producer.stdin, flush=True)
    check(follower.stdout.readline() == "second\n", "a record after the refreshes")
    with provider.lock:
        provider.refresh_token = None
    for process in follower, watcher:
        user.finish(process, 1, 'the login has expired: run "cairn login"')
    user.finish(producer, 1, "the login has expired", "third\n")
    user.run("topic list", 1, "Session not active")
    provider.lifetime_s = 3600
    user.cluster.cairn("config alter connections.max.reauth.ms=0")


def logout(user, provider):
    log_in(user, provider, {**ADA, "sid": "first"})
    provider.revoked.clear()
    log_in(user, provider, {**ADA, "sid": "first"})
    check(not provider.revoked, "a login has revoked its own session")
    replaced = provider.refresh_token
    log_in(user, provider, {**ADA, "sid": "second"})
    check(provider.revoked == [replaced], f"revoked: {provider.revoked}")
    alias = user.addresses[0].replace("127.0.0.1", "localhost")
    user.run("logout -b " + alias, says="cairn logout --bootstrap " + user.addresses[0])
    check(json.loads(user.run("logout --json")) == {"logged_out": True, "revoked": True}, "the result")
    check(provider.refresh_token is None and not user.files(), "the login is left")
    user.run("logout", says="no saved login")
    log_in(user, provider, ADA)
    provider.is_down = True
    user.run("logout -b " + user.addresses[2], says="not revoked")
    provider.is_down = False
    user.run("whoami", 1, "not logged in")


def token_command(user, provider):
    token = Path(user.cluster.dir, "token")
    token.write_text(provider.key.token(iss=provider.issuer, **ADA))
    user.run("profile create script -X 'token_command=cat; cat token' -b " + user.addresses[0])
    user.run("whoami --profile script", says="with a token from token_command")
    user.run("produce events --profile script", says="1 of 1", stdin="for the topic, not for the command\n")
    user.run("login --profile script", 2, "has the option token_command")
    profile = user.home / ".config/cairn/profiles/script"
    program = Path(user.cluster.dir, "my tool")
    program.write_text("#!/bin/sh\ncat token\n")
    program.chmod(0o700)
    for text in '"./my tool" --for "cairn"', '"./my tool"', '"cat token"', '"cat "token""', '""./my tool" "x""':
        profile.write_text(f"token_command = {text}\n")
        user.run("whoami --profile script", says="User: ada")
    for text, status, says in (
        ("echo secret; exit 7", 1, "exit status 7"),
        ("echo a secret", 1, "a token and nothing else"),
        ("true", 1, "a token and nothing else"),
        ("yes secret", 1, "prints too much"),
        ("cat token\nuser = ann", 2, "both token_command and user"),
    ):
        profile.write_text(f"token_command = {text}\n")
        check("secret" not in user.run("whoami --profile script", status, says), "its output is shown")
    profile.chmod(0o620)
    user.run("whoami --profile script", 2, "others can change this command")


def library(user, provider):
    token, fresh = Path(user.cluster.dir, "token"), provider.key.token(iss=provider.issuer, **ADA)
    user.cluster.cairn("topic delete events --purge")
    user.cluster.cairn("topic create events --partitions 1")
    user.cluster.cairn("produce events", profile={"token": fresh})
    user.cluster.cairn("config alter connections.max.reauth.ms=1000")
    program = Path(user.cluster.program).parents[1] / "tests/integration/examples/refused"
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    process = subprocess.Popen([program, user.addresses[0], token], text=True, **pipes)
    user.cluster.checkers.append(process)
    check(process.stdout.readline() == "ready\n", "the program has not started")
    token.write_text(provider.key.token(iss=provider.issuer, exp=1, **ADA))
    print(file=process.stdin, flush=True)
    check(process.stdout.readline() == "refused\n", "an operation has got no error")
    user.cluster.cairn("config alter connections.max.reauth.ms=0")
    token.write_text(fresh)
    user.cluster.cairn("produce events", profile={"token": fresh})
    user.finish(process, stdin="\n")


def one_node_refuses(user, _):
    user.run("topic create spread --partitions 3 --replication 1")
    user.run("produce spread", stdin="first\n")
    for folder in "certs", "foreign":
        user.cluster.cairn(f"cluster cert --dir {folder} --client ann")
    user.cluster.cairn("role add admins CN=ann")
    files = "-X tls_cert_file=certs/client-ann/client.crt -X tls_key_file=certs/client-ann/client.key"
    user.run(f"profile create ann -X tls_ca_file=certs/nodes-ca.crt {files} -b {user.addresses[0]}")
    follower = user.start("consume spread --from earliest --follow")
    user.environment = {**user.environment, "HOME": user.cluster.dir}  # without the login
    certified = user.start(f"consume spread --from earliest --follow --profile {user.home}/.config/cairn/profiles/ann")
    for process in follower, certified:
        check(process.stdout.readline() == "first\n", "the first record")
    shutil.copytree(*(Path(user.cluster.dir, name, "client-ann") for name in ("foreign", "certs")), dirs_exist_ok=True)
    time.sleep(1)  # A client reads its TLS files at most once a second.
    node = user.cluster.nodes[3]
    check(node.term() == 0, "the node did not stop cleanly")
    node.config["oauth.audience"] = "other"
    node.start()
    user.finish(follower, 1, "another audience")
    user.finish(certified, 1, "refuses the client's TLS certificate")


def with_tls(user, provider):
    smith = Locksmith(Path(user.cluster.program).parents[1], user.cluster)
    smith.encrypt()
    wait_until("the error names --ca-file", lambda: "--ca-file" in user.run("login --timeout 3s", 3), LIMIT_S)
    log_in(user, provider, ADA, "--ca-file certs/nodes-ca.crt")
    user.run("whoami", says="User: ada")


def main():
    os.environ["no_proxy"] = "*"
    with Locked(os.path.abspath(sys.argv[1]), 3) as cluster:
        provider = DeviceProvider(Key(cluster.dir, "signer", "P-256"))
        settings = {"issuer": provider.issuer, "audience": "cairn,kafka", "roles.claim": "groups"}
        cluster.config.update({"oauth." + key: value for key, value in {**settings, "login.client.id": CLIENT}.items()})
        cluster.config["sasl.oauthbearer.jwks.endpoint.url"] = provider.issuer + "/keys"
        cluster.begin()
        user = User(cluster)
        steps = manual, http_sessions, failed_logins, only_its_cluster, slow_refreshes, refreshing, logout
        for step in (*steps, token_command, library, with_tls, one_node_refuses):
            print(step.__name__, flush=True)
            step(user, provider)


if __name__ == "__main__":
    main()
