#!/usr/bin/env python3
"""Reads the manual in Chromium, as a node serves it: search, both themes and a phone's width.

browse.py BUILD_DIR [SCREENSHOT_DIR]
"""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/console"))
from browser import Browser, Keys, axe_source
from scene import Scene, check, same, wait_until

# What a user types, and what answers the task. One of the first two pages that the search offers must have it.
TASKS = {
    "how do I restore a topic that I deleted by mistake": "cairn topic undelete",
    "replace a failed disk": "cairn node replace",
    "rolling upgrade": "cairn cluster upgrade",
    "reset consumer group offsets": "cairn group reset-offsets",
    "retry failed records dead letter": "cairn group retries",
    "back up to S3": "s3://",
    "enable TLS": "cairn cluster cert",
    "migrate from Kafka": "cairn mirror promote",
    "maximum message size": "max.message.bytes",
    "alert on consumer lag": "lag.objective.seconds",
    "remove a broker": "cairn node decommission",
    "how long are records kept": "retention.ms",
    "RBAC": "cairn role add",
    "LDAP": "Keycloak",
    "license": "Apache License",
}
# The first result must be the section that is written for the task.
SECTIONS = {
    "replay from yesterday": "build/replay.html#replay-records-from-a-point-in-time",
    "find one customer's payment": "start/console.html#search-records",
    "skip a poison message": "build/groups.html#skip-a-poison-message",
    "add partitions": "start/command.html#add-partitions-to-a-topic",
    "bucket is gone": "protect/backup.html#when-the-bucket-is-lost",
    "replace a dead node": "run/nodes.html#replace-a-dead-node",
    "undele": "protect/undelete.html",
    "JMX": "start/for-kafka-users.html#jmx-metrics",
    "firewall ports": "run/checklist.html#ports",
}
# A name that is typed in full leads straight to its entry.
NAMES = {
    "heal.after.ms": "reference/cluster-configs.html#healafterms",
    "log.max.bytes": "reference/node-configs.html#logmaxbytes",
    "topic create": "reference/commands.html#cairn-topic-create",
    "node_down": "findings/node_down.html",
    "NotEnoughReplicasException": "reference/kafka-errors.html#producer-errors",
}
LOOKS = [
    ("index", "light", 1280),
    ("build/queues", "dark", 1280),
    ("reference/cluster-configs", "light", 1280),
    ("start/concepts", "dark", 360),
    ("reference/http-api", "light", 360),
    ("no/such/page", "dark", 360),
]


def search(browser, query):
    """The addresses that the search box offers, below /docs/."""
    browser.js("document.querySelector('#results ol').replaceChildren()")
    box = browser.find_element("css selector", "input[type=search]")
    browser.js("arguments[0].value = arguments[1]", box, query[:-1])
    box.send_keys(query[-1])
    offered = "[...document.querySelectorAll('#results a')].map(a => a.href.split('/docs/')[1])"
    return wait_until(f'"{query}" finds something', lambda: browser.js(offered), 60, 0.05)


def arrives_at(browser, address):
    wait_until(f"the browser is at {address}", lambda: browser.current_url == address, 60, 0.05)


def answers_tasks(scene, browser):
    browser.get(browser.home + "/docs")
    unanswered = []
    for query, answer in TASKS.items():
        pages = list(dict.fromkeys(address.partition("#")[0] for address in search(browser, query)))
        print(f"{query}: {' '.join(pages[:4])}")
        if not any(answer in scene.text("/docs/" + page) for page in pages[:2]):
            unanswered.append(query)
    same("the tasks without an answer", unanswered, [])
    for name, address in (SECTIONS | NAMES).items():
        same(f"the first result for {name}", search(browser, name)[0], address)
    browser.keys(Keys.ENTER)
    arrives_at(browser, f"{browser.home}/docs/{address}")
    browser.keys("/", "qzqzq")
    browser.shows('Nothing matches "qzqzq".')
    browser.check_log()


def looks_right(browser, axe, screenshots):
    """Chromium logs whatever the Content-Security-Policy blocks, which includes any request to another host."""
    for page, scheme, width in LOOKS:
        browser.dress(scheme, width)
        browser.get(f"{browser.home}/docs/{page}")
        check(browser.js("document.documentElement.scrollWidth <= innerWidth"), f"{page} is wider than the window")
        check(browser.js("[...document.images].every(image => image.naturalWidth)"), f"{page} lacks an image")
        background = browser.js("getComputedStyle(document.body).backgroundColor")
        check((int(re.search(r"\d+", background)[0]) < 128) == (scheme == "dark"), f"{page} is not {scheme}")
        if screenshots:
            browser.save_screenshot(f"{screenshots[0]}/{page.replace('/', '-')}.png")
        if not page.startswith("reference/"):  # The check of a long page takes many seconds.
            search(browser, "topic")
            browser.execute_script(axe)
            faults = browser.js("axe.run().then(r => r.violations.map(v => v.id + ' ' + v.nodes[0].html))")
            same(f"the accessibility faults of {page}", faults, [])
        browser.check_log()


def lists_all_metrics(scene):
    page = (ROOT / "deploy/site/reference/metrics.md").read_text()
    listed = set(re.findall(r"^\| `(\w+)` .* \| (\w+) \| .* \|$", page, re.M))
    served = set(re.findall(r"^# TYPE (\w+) (\w+)", scene.text("/metrics?partitions=*"), re.M))
    check(served and served <= listed, f"the reference lacks the metrics {served - listed}")


def main():
    build = Path(sys.argv[1]).resolve()
    with Scene(build, nodes=1) as scene:
        scene.begin()
        lists_all_metrics(scene)
        with Browser(scene) as browser:
            answers_tasks(scene, browser)
            looks_right(browser, axe_source(build), sys.argv[2:])


if __name__ == "__main__":
    main()
