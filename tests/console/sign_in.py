#!/usr/bin/env python3
"""Single sign-on with Chromium and npm's oidc-provider, through each of three nodes: sign_in.py BUILD_DIR"""

import contextlib
import functools
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from browser import Browser, Keys, npm_package
from scene import Scene, check, free_ports, same, wait_until
from selenium.common.exceptions import WebDriverException

PROVIDER = "oidc-provider@9.17.0"
HERE = Path(__file__).resolve().parent
# Each node has one user of the manual's setup. What they get for creating the topics dev-N and prod-N:
USERS = {1: ("viewers", [403, 403]), 2: ("developers", [200, 403]), 3: ("admins", [200, 200])}


def start(s, build_dir):
    """Node 1 is a public client. Node 3 has another name in its redirect URL than the one that the browser opens."""
    port, *ports = free_ports(4)
    Path(s.dir, "secret").write_text("a~b+c")
    clients = []
    for node, http in zip(s.nodes.values(), ports, strict=True):
        url = f"http://{'localhost' if node.id == 3 else '127.0.0.1'}:{http}/"
        login = {"token_endpoint_auth_method": "none"} if node.id == 1 else {"client_secret": "a~b+c"}
        clients.append({"client_id": f"node{node.id}", "redirect_uris": [url], **login})
        node.config.update({"http.listen": f"127.0.0.1:{http}", "console.oidc.redirect.url": url})
        node.config["console.oidc.client.id"] = f"node{node.id}"
        if node.id != 1:
            node.config["console.oidc.client.secret.file"] = os.path.join(s.dir, "secret")
    s.config.update({"oauth.issuer": f"http://127.0.0.1:{port}", "oauth.roles.claim": "groups"})
    s.begin()
    page = (HERE.parents[1] / "deploy/site/protect/sso.md").read_text().partition("## Enforce")[0]
    for line in re.findall(r"^cairn (.*)", page.replace("\\\n", ""), re.M):
        s.cairn(line)
    script = shutil.copy(HERE / "provider.mjs", npm_package(build_dir, PROVIDER).parents[1])
    return ["node", script, str(port), json.dumps(clients)]


def arrive(b, selector):
    """Waits for an element of the next page. A command can fail while the browser follows redirects."""

    def find():
        with contextlib.suppress(WebDriverException):
            return b.find_element("css selector", selector)

    return wait_until("the browser shows " + selector, find, 90, 0.2)


def open_provider(s, b, node):
    wait_until("the node knows the provider", lambda: not s.api("session/provider", node=node)["problem"], 90, 0.2)
    b.execute_cdp_cmd("Network.clearBrowserCookies", {})
    b.get("about:blank")
    b.get(f"http://127.0.0.1:{s.port(node)}/#/topics")
    b.shows("Sign in with 127.0.0.1")
    b.press("Sign in with")
    return arrive(b, "[name=login]")


def sign_in(s, b, node, user):
    open_provider(s, b, node).send_keys(user, Keys.TAB, "password", Keys.ENTER)
    arrive(b, "[value=consent] ~ button").click()
    arrive(b, ".console")


def refused(b, text):
    arrive(b, ".console")
    b.shows(text, "Sign in with")
    same("what the tab keeps", b.js("[location.search, sessionStorage.length]"), ["", 0])


def main():
    os.environ["no_proxy"] = "*"
    with Scene(sys.argv[1]) as s:
        command = start(s, sys.argv[1])
        with Browser(s) as b:
            b.shows("Single sign-on is unavailable", "To use a token")
            s.checkers.append(subprocess.Popen(command))  # ended with the cluster
            sign_in(s, b, 1, "stranger")
            refused(b, "No ACL allows anything to user stranger")
            open_provider(s, b, 1)
            b.find_element("partial link text", "Cancel").click()
            refused(b, "The provider has refused the sign-in")
            open_provider(s, b, 1)
            b.get(b.home + "/?code=x&state=wrong")
            refused(b, "wrong state")
            for node, (user, wanted) in USERS.items():
                sign_in(s, b, node, user)
                b.shows("Log out " + user, "CLI: cairn")
                same("the address", b.js("location.search + location.hash"), "#/topics")
                stored = b.js("({...sessionStorage})")
                check(list(stored) == ["login"] and "." not in stored["login"], f"the tab keeps a JWT: {stored}")
                headers = {"Authorization": json.loads(stored["login"])["authorization"]}
                for prefix, status in zip(("dev", "prod"), wanted, strict=True):
                    topic = {"name": f"{prefix}-{node}", "validate_only": True}
                    create = functools.partial(s.open, "topics", "POST", topic, headers, node)
                    wait_until(f"{user} gets {status} for {topic}", lambda ask=create, to=status: ask().status == to)
                b.refresh()
                b.shows("Log out " + user)


if __name__ == "__main__":
    main()
