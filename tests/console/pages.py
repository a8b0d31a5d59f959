#!/usr/bin/python3
"""The console in Chromium. Without --all, each page is judged in one look only, and few pages in the special states."""
import argparse
import base64
import http.server
import itertools
import json
import os
import pathlib
import re
import runpy
import threading
import zlib

from browser import Browser, Keys, axe_source
from scene import AVRO, HOSTILE, LARGE, MARKUP, PASSWORD, Scene, b64, check, same, say, wait_until
from wire import Kafka

LOOKS = [("light", 1280), ("dark", 1280), ("dark", 400), ("light", 400)]
LISTS = {"": "All partitions are online", "topics": "30 days", "groups": MARKUP, "nodes": "3 of 3 nodes up", "schemas": "payments-value",
         "transactions": "No transactions", "users": "No users", "roles": "No roles", "acls": "No ACLs", "mirrors": "No mirrors",
         "backup": "No backups", "erasure": "only for purged topics", "quotas": "No quotas", "configs": "authentication off cluster"}
TABS = {"topics/orders": "ord_2999", "topics/orders/partitions": "orders/5", "topics/orders/groups": "billing",
        "topics/orders/dead": "gateway timeout", "topics/orders/schema": "No schema", "topics/orders/access": "ACLs and roles are not enforced",
        "topics/orders/settings": "retention.ms"}
OLD_SAMPLES = """const real = fetch
window.fetch = async (url, options) => {
  const response = await real(url, options)
  if (!response.ok || !/history|activity.groups/.test(url)) return response
  const body = await response.json()
  body.series?.forEach(series => series.values.fill(4))
  body.groups?.forEach(group => { group.lag = 4 })
  return new Response(JSON.stringify(body), response)
}"""
PAGES = {**LISTS, **TABS, "groups/billing": "Lag: 2,400 offsets", "schemas/payments-value": '"Payment"',
         "nodes/2": "Native address", "clients": "Software"}
INTERNAL_TERMS = ("Raft", "survey", "are level")
ATTACK = """(async home => {
    const read = [], note = r => r.ok && read.push(r.url), ignore = () => {}
    for (const mode of ['cors', 'no-cors']) {
        for (const path of ['/api/v1/topics', '/api/v1/topics/orders/records', '/subjects', '/metrics'])
            await fetch(home + path, {mode}).then(note, ignore)
        for (const [path, body] of [['/api/v1/topics', '{"name":"evil"}'], ['/api/v1/nodes/1/drain', '{}'],
                                    ['/subjects/evil/versions', JSON.stringify({schema: '"int"'})]])
            await fetch(home + path, {mode, method: 'POST', body, headers: {'Content-Type': 'application/json'}}).then(note, ignore)
    }
    await fetch(home + '/api/v1/topics/orders', {method: 'DELETE'}).then(note, ignore)
    const load = (tag, more) => new Promise(done => document.body.append(Object.assign(document.createElement(tag), more,
        {onload: () => done(true), onerror: () => done(false)})))
    if (await load('script', {src: home + '/api/v1/topics'})) read.push('a script')
    await load('iframe', {src: home + '/'})
    return read
})(arguments[0])"""


class EmptyPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Type: text/html\r\n\r\n<body>hostile</body>")


class Tour:
    def __init__(self, scene, browser, args, axe):
        self.s, self.b, self.args, self.axe = scene, browser, args, axe
        self.looks = itertools.cycle(LOOKS)
        self.judged = 0
        self.faults = []

    def judge(self, name):
        b = self.b
        if not b.js("!!window.axe"):
            b.execute_script(self.axe)
        for look in LOOKS if self.args.all else [next(self.looks)]:
            b.dress(*look)
            faults = b.js("axe.run({resultTypes: ['violations']}).then(r => r.violations.map(v => v.id + ' ' + v.nodes[0].html.slice(0, 150)))")
            faults += ["it is wider than the window"] * b.js("document.documentElement.scrollWidth > innerWidth")
            for fault in faults:
                self.faults.append("%s %s: %s" % (name, look, fault))
                say(self.faults[-1])
            self.judged += 1
            if self.args.screenshots:
                shot = b.execute_cdp_cmd("Page.captureScreenshot", {"optimizeForSpeed": True})["data"]
                (self.args.screenshots / ("%s-%s-%d.png" % (name.replace("/", "-"), *look))).write_bytes(base64.b64decode(shot))
        self.faults += ["%s on a phone: %s" % (name, fault) for fault in b.cut_off_on_phone()]
        self.faults += ["%s says %r" % (name, term) for term in INTERNAL_TERMS if term in b.text() and "configs" not in name]
        b.dress(*LOOKS[0])
        b.check_log()

    def walk(self, state, pages):
        for page, text in list(pages.items())[:None if self.args.all or state == "full" else 1]:
            self.b.visit(page, wait=state != "loading")
            self.b.shows(text, "CLI: cairn ")
            check(not any(word in self.b.text() for word in ("undefined", "NaN", "[object")), "%s: %s" % (page, self.b.text()))
            self.judge("%s-%s" % (state, page or "overview"))

    def empty(self):
        self.walk("empty", {"topics": "No topics yet", "": "ready for its first topic", "groups": "No consumer groups",
                            "nodes": "0 reassignments", "schemas": "No schema"})
        self.b.visit("topics")
        self.b.press("Create")
        self.b.fill("Name", "new")
        self.b.shows("cairn topic create new --partitions 6")
        same("after the preview", self.s.api("topics"), [])
        self.b.keys(Keys.ENTER)
        self.b.shows('Created "new"')
        self.walk("empty", {page.replace("orders", "new"): "0 records" for page in TABS})

    def fill(self):
        self.b.get("about:blank")
        self.s.fill()
        self.s.fail_some()
        self.s.await_samples()
        self.b.get(self.b.home)

    def full(self):
        self.walk("full", PAGES)

    def loading(self):
        self.b.visit("topics/none")
        self.b.js("void (window.fetch = () => new Promise(() => {}))")
        self.walk("loading", dict.fromkeys(PAGES, "Loading"))
        self.b.refresh()

    def saved(self, name):
        path = pathlib.Path(self.s.dir, name)
        return wait_until(name + " is saved", lambda: path.exists() and path.read_bytes().decode(), 90, 0.2)

    def search(self):
        b = self.b
        b.visit("topics/orders")
        b.fill("JSON field", "amount>=980", enter=True)
        b.shows("50 found", "of 3,000 offsets, back to", "--field 'amount>=980'")
        b.press("Export")
        same("the export", self.saved("orders.jsonl"), self.s.run("consume -t orders --field amount>=980 --newest-first --json"))
        b.press("Continue")
        b.shows("60 found. Scanned all 3,000")
        b.visit("topics/new")
        b.press("Follow")
        b.shows("0 new offsets")
        self.s.write("new", [{"value": "first"}])
        b.shows("1 found")
        b.press("Stop")
        self.s.write("new", [{"value": "meanwhile"}])
        b.press("Continue")
        b.shows("2 found", "meanwhile")
        b.visit("topics/payments?field=amount%3D7%20and%20idd%3D1")
        b.shows('No record that was checked has the field "idd"', "Matches may be missing")
        b.visit("topics/payments?field=(amount%3D7")
        b.shows("at position 10")
        b.visit("topics/payments?field=amount%3D7")
        b.shows("1 found")
        b.press(".")
        b.shows('"id": "pay_7"', "decoded with its schema", "00 00 00 00 01 0a 70 61")
        b.press("Copy")
        b.shows("Copied")
        same("the copy", json.loads(b.js("navigator.clipboard.readText()")), {"id": "pay_7", "amount": 7})
        self.judge("record")

    def hostile_records(self):
        b = self.b
        b.visit("topics/hostile?oldest_first=true")
        b.shows("%d found" % len(HOSTILE), "not UTF-8 ff fe")
        for i, text in enumerate((MARKUP + " " + MARKUP, "63 61 66 e9 20 ed a0 80", "a‹00›b‹1B›[2Jc‹0D› ‹7F›‹202E›evil‹E0041›", "10 MB, the first",
                                  "Value empty Key null", "Value null Key empty", "12345678901234567890", "20 kB", "1,000 more")):
            b.js("document.querySelectorAll('tbody button')[arguments[0]].click()", i)
            b.shows("offset %d" % i, text, where="section")
            same("elements from a record", b.js("document.querySelectorAll('main img, main script').length"), 0)
            if i == 0:
                self.judge("hostile")
            elif i == 3:
                b.press("Download")
                same("the large value", self.saved("hostile-0-3.bin"), LARGE)
        for group in "..", "caf%E9":
            b.visit("groups/" + group)
            b.shows("Lag: 2,400 offsets")
        b.check_log()

    def hostile_page(self):
        """Another port of the same host, another site, and a site whose name points to the node."""
        def state():
            return [t["name"] for t in self.s.api("topics")], self.s.api("/subjects"), self.s.api("nodes")[0]["drained"]
        b, before = self.b, state()
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), EmptyPage)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        for page, home in (("127.0.0.1:%d" % server.server_port, b.home), ("evil.test:%d" % server.server_port, b.home),
                           ("evil.test:%d" % self.s.port(), "")):
            b.get("http://" + page)
            same("what %s has read" % page, b.js(ATTACK, home), [])
            b.switch_to.frame(0)
            same("the console in a frame", b.js("document.querySelectorAll('.console').length"), 0)
        server.shutdown()
        same("after the attacks", state(), before)
        b.get_log("browser")
        b.get(b.home)

    def confirm(self, name, done):
        check(self.b.js("document.querySelector('dialog .go').disabled"), "data can be lost without typing the name")
        self.b.shows("Cluster %s at 127.0.0.1:%d" % (self.s.api("status")["cluster_id"], self.s.port()), where="dialog")
        self.b.fill("To confirm", name, enter=True)
        self.b.shows(done)

    def choose_reset(self, topic):
        self.b.shows(topic, where="dialog")
        self.b.fill("Topic", topic.split()[0])
        self.b.fill("Reset to", "Earliest")

    def lag_between_samples(self):
        """The node samples the lag every 10 s. Here its samples are replaced by older, lower ones."""
        b = self.b
        b.visit("nodes")
        b.execute_script(OLD_SAMPLES)
        b.visit("groups/billing")
        wait_until("the peak includes the current lag", lambda: "peak 2,400" in b.text(".tiles"), 90, 0.2)
        b.visit("groups?find=billing")
        b.shows("2,400")
        b.refresh()

    def changes(self):
        b, s = self.b, self.s
        b.visit("groups/billing")
        b.press("Reset offsets")
        self.choose_reset("All topics")
        b.shows("Reprocessed Up to 600 records Skipped 0 records")
        b.fill("Reset to", Keys.DOWN)
        b.shows("Reprocessed 0 records Skipped Up to 2,400 records")
        self.judge("reset")
        self.confirm("billing", "Lag: 0 offsets")
        b.press("Set lag objective")
        b.replace("Group, or a prefix", "bill*")
        b.shows("group.bill*.lag.objective.seconds=300", where="dialog")
        b.replace("Seconds", "5 min")
        b.shows("due for more than 5 min", where="dialog")
        b.submit()
        b.shows("Lag objective: 5")
        s.run("config alter group.bill*.lag.objective.seconds=")
        b.visit("topics/orders/settings")
        b.press("retention.ms")
        b.fill("Value", "1")
        b.shows("Up to 3,000 records", "billing", "To confirm")
        b.replace("Value", "1d")
        b.shows("retention.ms changes from 604800000 to 86400000", "Up to 0 records", "To confirm")
        b.keys(Keys.ESCAPE)
        b.press("once.partitioner")
        b.fill("Value", "crc32")
        b.shows("moves keys to other partitions", "To confirm")
        b.keys(Keys.ESCAPE)
        b.visit("configs?find=log.retention.ms")
        b.press("log.retention.ms")
        b.fill("Value", "1")
        b.shows("Topic orders", "Up to 3,000 records", "To confirm")
        b.keys(Keys.ESCAPE)
        same("after a preview", s.api("topics/orders")["configs"], {})
        b.visit("topics/payments/settings")
        b.shows("retention.ms 2592000000 30 days topic", "cleanup.policy delete default")
        b.press("Empty topic")
        b.shows("Deleted Up to 20 records", "Undelete Not possible")
        self.confirm("payments", 'Emptied "payments"')
        same("its records", s.read("payments"), [])
        b.press("Delete topic")
        b.shows("Deleted 0 records", where="dialog")
        self.confirm("payments", 'Deleted "payments"')
        s.api("topics/payments", status=404)

    def undelete(self):
        b, s = self.b, self.s
        for value in "first", "second":
            s.run("topic create gone --partitions 1")
            s.write("gone", [{"value": value}])
            s.run("topic delete gone")
        b.visit("topics/gone")
        b.shows("Topic not found", "Deleted topics")
        self.judge("deleted")
        b.press("Undelete gone")
        b.shows("cairn topic undelete gone --id")
        self.judge("undelete")
        b.submit()
        b.shows('Undeleted "gone"')
        same("the newest one", [r["value"] for r in s.read("gone")], ["second"])
        b.visit("topics?find=gone")
        b.press("Undelete gone")
        b.shows("A topic has this name now")
        b.keys(Keys.ESCAPE)
        b.press("Purge gone")
        b.shows("To confirm")
        self.confirm("gone", 'Purged "gone"')
        same("what is left", [t for t in s.api("deleted-topics")["topics"] if t["name"] == "gone"], [])

    def held_partitions(self):
        b, s = self.b, self.s
        s.run("topic create growing --partitions 1")
        s.write("growing", [{"value": "old"}])
        s.run("consume growing --group waiting")
        s.write("growing", [{"value": "unread"}])
        s.write("growing", [{"key": "k", "value": "keyed"}])
        b.visit("topics/growing/settings")
        b.press("Add partitions")
        b.shows("The topic has keys", "Choose what happens", where="dialog")
        check(b.js("document.querySelector('dialog .go').disabled"), "partitions can be added without a choice")
        b.fill("Order of keys", "Give")
        b.shows("--partitions 2 --give-up-order", where="dialog")
        b.keys(Keys.ARROW_UP)
        b.shows("waiting (stopped)", "--partitions 2 --keep-order", where="dialog")
        b.fill("Groups not to wait for", "typo")
        b.shows("neither members nor offsets", where="dialog")
        b.replace("Groups not to wait for", "")
        b.submit()
        b.shows('"growing" has 2 partitions')
        b.visit("topics/growing")
        b.shows("The partitions of growing from 1 on are held", 'group "waiting" to finish 2 records', "cairn topic alter growing --release")
        self.judge("held")
        s.run("group delete waiting")
        s.run("topic delete growing --purge")

    def settings(self):
        b, s = self.b, self.s
        b.visit("configs?find=moves.concurrency")
        b.press("Edit moves.concurrency")
        b.fill("Value", "many")
        b.shows("many", where="dialog .note")
        b.replace("Value", "7")
        b.shows("cairn config alter moves.concurrency=7")
        self.judge("edit-config")
        b.submit()
        b.shows("moves.concurrency 7 cluster")
        b.visit("quotas")
        b.press("Create")
        b.fill("Client ID", MARKUP)
        b.fill("Limit", "2000000")
        self.judge("create-quota")
        b.submit()
        b.shows("any " + MARKUP + " any Produce, bytes/s 2 MB/s")
        self.judge("quotas")
        same("the quotas", [(q["client"], q["value"]) for q in json.loads(s.run("quota list --json"))["quotas"]], [(MARKUP, 2e6)])
        b.press("Delete")
        b.submit()
        b.shows("No quotas")

    def typed_filters(self):
        b, s = self.b, self.s
        s.run("topic create typed --partitions 4")
        s.write("typed", [{"key": "a", "value": "1"}, {"key": "c", "value": "2"}])
        b.visit("topics/typed")
        b.shows("2 found")
        b.fill("Key", "a")
        b.press("Export")
        same("the export", [json.loads(line)["key"] for line in self.saved("typed.jsonl").splitlines()], ["a"])
        b.js("document.querySelector('[name=key]').select()")
        b.keys("c")
        b.js("document.querySelector('.tabs a[href$=partitions]').click()")
        b.shows("Start offset")
        b.back()
        b.shows("1 found", "--key c")
        b.js("document.querySelector('[name=key]').focus()")
        b.back()
        b.shows("--key a")
        same("the field", b.js("document.querySelector('[name=key]').value"), "a")

    def resend_with_another_key(self):
        b, s = self.b, self.s
        where = {r["key"]: r["partition"] for r in s.read("typed")}
        check(where["a"] != where["c"], str(where))
        b.visit("topics/typed?record=%d/0" % where["a"])
        b.shows("2 found", "Partition %d, offset 0" % where["a"])
        b.press("Resend")
        b.shows("Resend a record")
        b.replace("Key", "c")
        b.shows("Partition By key")
        b.submit()
        b.shows("Produced to partition %d, offset 1." % where["c"], "3 found")
        b.press("Produce…")
        b.shows("cairn produce --topic typed", where="dialog")
        b.js("""void (window.fetch = (real => (url, how) => url.endsWith('/records') ? Promise.reject(new TypeError()) : real(url, how))(fetch))""")
        b.submit()
        b.shows("The outcome is unknown", where="dialog")
        b.refresh()

    def replaced_objects(self):
        b, s = self.b, self.s
        b.visit("topics/typed/settings")
        b.press("Delete topic")
        b.shows("Undelete Possible for 60 min", where="dialog")
        s.run("topic delete typed --purge")
        s.run("topic create typed --partitions 1")
        self.confirm("typed", "has changed since the preview")
        b.keys(Keys.ESCAPE)
        s.open_transaction("later", "typed")
        b.visit("transactions")
        b.shows("later Ongoing")
        b.press("Abort later")
        b.shows("Its records and offset commits are discarded")
        s.run("txn abort later")
        s.open_transaction("later", "typed")
        self.confirm("later", "This transaction has ended")
        b.keys(Keys.ESCAPE)
        s.run("txn abort later")
        b.visit("topics/typed/settings")
        b.press("Edit retention.ms")
        b.fill("Value", "30d")
        b.shows("604800000 → 30d", where="dialog")
        s.run("topic alter typed --config retention.ms=20d")
        b.submit()
        b.shows("has changed since the preview", "1728000000 → 30d", where="dialog")
        b.keys(Keys.ESCAPE)
        s.run("topic delete typed --purge")

    def daylight_saving(self):
        """In Berlin, 02:30 happened twice on 25 October 2026."""
        b, s = self.b, self.s
        first, hour = 1792888200000, 3600000
        s.run("topic create autumn --partitions 1")
        s.write("autumn", [{"value": "v", "timestamp_ms": first + n * hour} for n in (-1, 0, 1, 2)])
        b.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": "Europe/Berlin"})
        b.refresh()
        b.visit("topics/autumn?oldest_first=true&record=0/0")
        b.shows("4 found", "Timestamp, Europe/Berlin")
        same("the times", [text[11:] for text in self.column(0)],
             ["01:30:00.000", "02:30:00.000 UTC+02:00", "02:30:00.000 UTC+01:00", "03:30:00.000"])
        b.shows("01:30:00.000 UTC+02:00", where="section")
        b.visit("topics/autumn?since_ms=%d" % (first + hour))
        b.press("Search")
        b.shows("2 found")
        check("since_ms=%d" % (first + hour) in b.current_url, "the filter has moved: " + b.current_url)
        b.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": ""})
        b.refresh()
        s.run("topic delete autumn --purge")

    def restore_points(self):
        """The backup and its bucket are made up."""
        b = self.b
        b.visit("topics/none")
        b.js("""(real => { window.bucket = {state: 'failing', number: 7, fails: false}; window.fetch = async (url, how) => {
            const point = {number: bucket.number, time_ms: 1e12, complete: true, bytes: 1}
            if (url.includes('backup/points'))
                return bucket.fails ? Response.json({text: 'no bucket'}, {status: 502}) : Response.json({points: [point], total: 1})
            return !url.endsWith('backup') ? real(url, how) : Response.json({state: bucket.state, url: 'file:///b', newest: point,
                nodes: [{node: 1, last_error: 'refused', last_error_ms: 1e12}]}) } })(fetch)""")
        b.visit("backup")
        b.shows("failing", "1 of 1 point", ":46:40: refused")
        b.js("Object.assign(bucket, {state: 'running', fails: true})")
        b.shows("running", "No bucket")
        check("1 of 1 point" not in b.text(), "the old rows are still shown")
        b.js("bucket.fails = false")
        b.shows("1 of 1 point")
        same("errors", b.text(".note.bad"), "")
        b.js("bucket.number = 8")
        wait_until("the new point is listed", lambda: self.column(0)[-1:] == ["8"], 90, 0.2)
        b.refresh()

    def units(self):
        b, s = self.b, self.s
        sizes = ["20M", "1.5 GB", "64kib", "0.1k", "100b", "1 P", "7", "2x", "-5M", "1.5b", "1Gi", "k", "1.k", "1  k", "1ib"]
        parsed = b.js("""import('./units.js').then(units => arguments[0].map(text => {
            try { return String(units.parseSize(text)) } catch { return null } }))""", sizes)
        s.run("topic create sized --partitions 1")
        for text, number in zip(sizes, parsed):
            with s.open("topics/sized/configs", "POST", {"configs": {"retention.bytes": text}, "confirmed": True}) as answer:
                same(text, number, s.api("topics/sized")["configs"]["retention.bytes"] if answer.status == 200 else None)
        s.run("topic delete sized --purge")
        b.visit("topics?find=%20ORDERS%20")
        b.shows("1 matching topic")
        b.press("Create")
        b.shows("Fill in or change the fields", where="dialog")
        b.fill("Name", "timed ")
        b.replace("Partitions", "0")
        b.shows("Partitions: ", where="dialog .note")
        b.replace("Partitions", "1")
        b.fill("Retention in days", "1M")
        b.shows("retention.ms", where="dialog .note")
        b.replace("Retention in days", "1h 30m")
        b.fill("Retention in GB", "2")
        b.shows("retention.bytes=2GB", where="dialog")
        b.submit()
        b.shows('Created "timed"')
        same("its configs", s.api("topics/timed")["configs"], {"retention.ms": "5400000", "retention.bytes": "2000000000"})
        s.run("topic delete timed --purge")
        b.visit("quotas")
        for is_new in True, False:
            b.press("Create")
            b.fill("Client ID", "typed ")
            b.fill("Limit", "-5")
            b.shows("above 0", where="dialog")
            b.replace("Limit", "20M")
            if is_new:
                b.submit()
                b.shows("Saved the quota", "21 MB/s")
        b.shows("This quota already exists", where="dialog")
        b.keys(Keys.ESCAPE)
        same("the quotas", [(q["client"], q["value"]) for q in json.loads(s.run("quota list --json"))["quotas"]], [("typed", 20 << 20)])
        s.run("quota alter --client typed --produce none")
        s.run("config alter moves.concurrency=9")
        b.visit("configs?find=MOVES.Concurrency")
        b.press("Reset moves.concurrency")
        b.shows("9 → default")
        b.submit()
        b.shows("Changed moves.concurrency")

    def share_group(self):
        b, s = self.b, self.s
        s.share_some()
        b.visit("groups/printers")
        b.shows("Share group", "Delayed 1", "Retrying 1", "Open dead letters 1")
        wait_until("it shows the locked records", lambda: "Locked %d " % sum(q["locked"] for q in s.api("groups/printers")["queues"]) in b.text(), 90, 0.2)
        check("Reset offsets" not in b.text(), "a share group has no offsets to reset")
        self.judge("share-group")
        b.press("the dead letters of jobs")
        b.shows("paper jam")

    def backup(self):
        b, s = self.b, self.s
        os.mkdir(os.path.join(s.dir, "bucket"))
        s.run("config set bucket.url=file://%s/bucket" % s.dir)
        wait_until("there is a complete point", lambda: "Took" in s.run("backup now", status=None), 120, 0.5)
        number = s.api("backup")["newest_complete"]["number"]
        b.visit("backup")
        b.shows("Restore points", "--point N --dry-run")
        check(str(number) in self.column(0), "point %d is not among %s" % (number, self.column(0)))
        self.judge("backup")
        s.run("config set --force bucket.url=")

    def erasure(self):
        self.s.run("config set erase.deadline.ms=30d")
        self.b.visit("erasure")
        self.b.shows("30 days", "on time", "Waiting for")
        self.s.run("erase key orders nobody")
        self.s.run("erase now --until unreadable")
        self.b.visit("erasure")
        self.b.shows("No record was erased")
        self.judge("erasure")
        self.s.run("config set erase.deadline.ms=0")

    def column(self, index):
        return self.b.js("[...document.querySelectorAll('tbody tr')].map(row => row.cells[arguments[0]].innerText)", index)

    def sorting(self):
        """Numbers sort as numbers, and over all pages."""
        b = self.b
        b.visit("topics")
        b.press("Size")
        wait_until("the largest topics are first", lambda: self.column(0)[:2] == ["hostile", "orders"], 90, 0.2)
        b.press("Size")
        wait_until("they are last", lambda: self.column(0)[-2:] == ["orders", "hostile"], 90, 0.2)
        self.s.api("topics", "POST", {"name": "wide", "partitions": 52, "replication": 1})
        b.visit("topics/wide/partitions?sort=Partition&desc=true")
        wait_until("the first page", lambda: self.column(0) == ["wide/%d" % i for i in range(51, 1, -1)], 90, 0.2)
        b.visit("topics/wide/partitions?sort=Partition&desc=true&skip=50")
        wait_until("the second page", lambda: self.column(0) == ["wide/1", "wide/0"], 90, 0.2)
        self.s.api("topics/wide", "DELETE")

    def formats(self):
        """Keys and values in the chosen format, also where a schema would decode them. Internal topics can be hidden."""
        b, s = self.b, self.s
        cases = [("long", "8000000000000001", "-9223372036854775807"), ("integer", "41424344", "1094861636"),
                 ("short", "fffe", "-2"), ("float", "3dcccccd", "0.1"), ("double", "4004000000000000", "2.5"),
                 ("UUID", "00112233445566778899aabbccddeeff", "00112233-4455-6677-8899-aabbccddeeff"),
                 ("long", "ff01", "not a valid long ff 01"), ("JSON", "7b", "not a valid JSON 7b"), ("text", "ff41", "\ufffdA")]
        s.run("topic create _numbers --partitions 1")
        s.write("_numbers", [dict.fromkeys(("key_base64", "value_base64"), b64(bytes.fromhex(data))) for _, data, _ in cases])
        for i, (name, _, text) in enumerate(cases):
            b.visit("topics/_numbers?oldest_first=true&key_format=%s&value_format=%s" % (name, name))
            wait_until(text, lambda: self.column(3)[i:i + 1] == self.column(4)[i:i + 1] == [text], 90, 0.2)
        b.visit("topics/payments")
        b.press("More filters")
        b.fill("Show values as", "hex")
        wait_until("the stored bytes", lambda: {text[:8] for text in self.column(4)} == {"00 00 00"}, 90, 0.2)
        self.judge("formats")
        b.visit("topics")
        b.shows("_numbers")
        b.press("Hide internal")
        wait_until("it is hidden", lambda: "orders" in self.column(0) and "_numbers" not in self.column(0), 90, 0.2)
        s.run("topic delete _numbers --purge")

    def schedule(self):
        self.s.run("schedule create timers --target orders --partitions 2 --config schedule.paused=true")
        self.s.write("timers", [{"key": key, "value": "x"} for key in "abc"], "--deliver-after 1d")
        self.b.visit("topics/timers")
        self.b.press("Schedule")
        wait_until("three are pending", lambda: re.search(r"Pending\s+3\s", self.b.text()), 90, 0.2)
        self.walk("full", {"topics/timers/schedule": "Delivery waits: the topic has schedule.paused=true"})
        self.b.visit("topics")
        self.s.run("topic delete timers --purge")

    def create_with_configs(self):
        b = self.b
        b.visit("topics")
        b.press("Create")
        b.fill("Name", "prices")
        b.fill("Cleanup policy", Keys.END)
        b.fill("Retention in days", "1.5")
        b.fill("Retention in GB", "2")
        b.shows("--config retention.bytes=2GB")
        self.judge("create")
        b.keys(Keys.ENTER)
        b.shows('Created "prices"', "compacted, 36 h, 2 GB per partition")
        same("its configs", self.s.api("topics/prices")["configs"],
             {"cleanup.policy": "compact,delete", "retention.ms": "129600000", "retention.bytes": "2000000000"})

    def schemas(self):
        b, s = self.b, self.s
        b.visit("schemas")
        b.press("Register")
        b.fill("Subject", "a/b")
        b.fill("Schema", '"int"')
        b.submit()
        b.shows("Registered schema")
        b.visit("schemas/a%2Fb")
        b.press("Edit")
        b.replace("Schema", '"string"')
        b.shows("Incompatible")
        self.judge("edit-schema")
        b.replace("Schema", '"long"')
        b.submit()
        b.shows("2 versions")
        same("the new version", s.api("/subjects/a%2Fb/versions/2")["schema"], '"long"')
        b.visit("schemas/a%2Fb?base=1")
        b.shows('- "int" + "long"')
        self.judge("schema-changes")
        b.press("Compatibility")
        b.fill("Level", Keys.END)
        b.submit()
        b.shows("Compatibility NONE")
        b.press("Delete")
        b.shows("Versions 1, 2")
        self.confirm("a/b", '"a/b" does not exist')

    def produce(self):
        b, s = self.b, self.s
        s.run("topic create typed --partitions 3")
        s.run("schema register typed-value", stdin=AVRO)
        b.visit("topics/typed")
        b.press("Produce")
        b.shows("Produce a record")
        b.fill("Key", MARKUP)
        b.fill("Value", '{"id": "p", "amount": "many"}')
        b.shows("does not match")
        b.replace("Value", '{"id": "p", "amount": 9007199254740993}')
        b.fill("Headers", "a=b=c\nempty=")
        b.shows("--schema typed-value")
        self.judge("produce")
        b.submit()
        b.shows("offset 0.")
        record, = s.read("typed", "--schema")
        same("the record", (record["key"], json.loads(record["value"]), record["headers"]),
             (MARKUP, {"id": "p", "amount": 9007199254740993}, [{"key": "a", "value": "b=c"}, {"key": "empty", "value": ""}]))
        b.check_log()

    def old_decimals(self):
        b, s = self.b, self.s
        decimal = json.dumps({"type": "bytes", "logicalType": "decimal", "precision": 12, "scale": 2})
        number = s.api("/subjects/amounts-value/versions", "POST", {"schema": decimal})["id"]
        s.run("topic create amounts --partitions 1")
        s.write("amounts", [{"value_base64": b64(b"\0" + number.to_bytes(4, "big") + b"\4\4\xd2")}])
        b.visit("topics/amounts")
        b.shows("2633.78", "releases up to 0.3.0 wrote a length")
        b.press("With length")
        b.shows("12.34", "--avro-bytes with-length")
        b.js("document.querySelector('tbody button').click()")
        b.shows("12.34", where="section")
        check("0.3.0" not in b.text(), "the warning is still shown")
        s.run("topic delete amounts --purge")
        s.api("/subjects/amounts-value", "DELETE")

    def resend(self):
        """What is not edited keeps its bytes, also if a form field could not hold it."""
        b, s = self.b, self.s
        s.run("topic create copies --partitions 1")
        rows = [0, 1, 2, 4, 5, 1]
        b.visit("topics/hostile?oldest_first=true")
        b.shows("%d found" % len(HOSTILE))
        for offset, row in enumerate(rows):
            b.js("document.querySelectorAll('tbody button')[arguments[0]].click()", row)
            b.shows("offset %d" % row, where="section")
            b.press("Resend")
            b.shows("Resend a record")
            b.replace("Topic", "copies")
            if offset == len(rows) - 1:
                b.fill("Headers", "edited=yes")
                b.shows("Copied unchanged key, value CLI")
                self.judge("resend")
            b.submit()
            b.shows("Produced to partition 0, offset %d." % offset)
        wanted = [HOSTILE[row] for row in rows]
        wanted[-1] = {**wanted[-1], "headers": [{"key": "edited", "value": "yes"}]}
        same("the copies", [{k: v for k, v in r.items() if k.startswith(("key", "value", "headers"))} for r in s.read("copies")], wanted)

    def transactions(self):
        b, s = self.b, self.s
        s.open_transaction("tx/1", "new")
        b.visit("transactions")
        b.shows("tx/1 Ongoing", "new/0")
        self.judge("transactions")
        b.press("Abort")
        self.confirm("tx/1", "No transactions")
        b.press("Show completed")
        b.shows("tx/1", where="table")

    def mirrors(self):
        b, s = self.b, self.s
        with Scene(self.args.build_dir, 1) as source:
            source.begin()
            for topic in "copied", "new":
                source.run("topic create %s --partitions 2" % topic)
            s.run("mirror create old --from " + source.kafka_bootstrap())
            b.visit("mirrors")
            b.shows("old", "following")
            b.visit("mirrors/old")
            b.shows("copied 1 following", "already has a topic")
            self.judge("mirror")
            b.visit("topics")
            b.shows("copied mirrored")
            for tab in "", "settings":
                b.visit("topics/copied/" + tab)
                b.shows("The mirror old copies this topic", "CLI: cairn")
                check(not any(offer in b.text() for offer in ("Produce…", "cairn produce", "Empty topic")), b.text())
            self.judge("mirrored-topic")
            b.visit("mirrors/old")
            b.press("Pause")
            b.shows("cairn mirror pause old")
            b.submit()
            b.shows('Paused "old"', "copied 1 paused")
            s.run("mirror delete old --delete-topics")

    def access(self):
        b, s = self.b, self.s
        b.visit("users")
        b.press("Create")
        b.fill("Name", "ann")
        b.fill("Password", PASSWORD)
        b.submit()
        b.shows('Saved "ann"', "ann no SCRAM-SHA-256, SCRAM-SHA-512")
        check(PASSWORD not in b.page_source, "the page still holds the password")
        self.judge("users")
        b.visit("acls")
        b.press("Create")
        b.fill("User (", "ann")
        b.fill("Name", "ord*")
        b.shows("cairn acl allow ann --read 'topic:ord*'")
        self.judge("create-acl")
        b.submit()
        b.shows("ann allow read topic:ord* *")
        self.judge("acls")
        s.user = "ann"
        same("her topics", [t["name"] for t in s.api("topics")], ["orders"])
        s.user = "root"
        b.press("Delete ann")
        b.submit()
        b.shows("No ACLs")
        b.press("Create")
        b.fill("Applies to", "A role")
        b.shows("Role", where="dialog")
        b.fill("Role", "crew")
        b.fill("Name", "ord*")
        b.shows("cairn acl allow --role crew --read 'topic:ord*'")
        b.submit()
        b.shows("crew allow read topic:ord* *")
        b.press("Delete --role crew")
        b.submit()
        b.shows("No ACLs")
        b.visit("users")
        b.press("Delete ann")
        self.confirm("ann", 'Deleted "ann"')
        same("the users", [u["name"] for u in s.api("users")["users"]], ["root"])

    def roles(self):
        b, s = self.b, self.s
        s.cairn("role add night-shift nia --admin")
        b.visit("users")
        b.shows("is an administrator too: night-shift", "are administrators by role: nia (night-shift)")
        s.cairn("role revoke night-shift nia")
        b.visit("roles")
        b.shows("night-shift yes")
        b.press("Add to role")
        b.fill("Role", "crew")
        b.fill("Users", "ann bob")
        b.submit()
        b.shows("crew no ann, bob none")
        b.press("Grant crew")
        b.fill("Topic", "ord*")
        b.fill("Group", "shop")
        b.shows("cairn acl allow --role crew --read 'topic:ord*' --read group:shop --read 'subject:ord*'", "enforce", where="dialog")
        self.judge("grant")
        b.submit()
        b.shows("crew no ann, bob 3 ACLs")
        with Kafka(s.nodes[1]) as door:
            literal = {"resource_type": 2, "resource_name": "ord*", "resource_pattern_type": 3, "host": "*"}
            door.ask("create_acls", principal="User:ann", operation=3, permission_type=2, **literal)
        s.cairn("acl deny bob --read orders")
        b.shows("enforce", "In 1 ACL, a * is an ordinary character", where="main")
        self.judge("roles")
        b.fill("Who can read", "orders", enter=True)
        b.shows('ann allow read topic:ord*, by role "crew"', 'Everybody with role "night-shift" Administrator', "bob deny read topic:orders")
        check("bob allow" not in b.text(), "a denied user is listed")
        self.judge("topic-access")
        b.visit("acls")
        b.shows("ann deny read literal:topic:ord* * is no wildcard *", "crew allow read topic:ord* *")
        self.judge("literal-acl")
        b.press("Delete ann")
        b.submit()
        wait_until("the warning is gone", lambda: "ordinary character" not in b.text("main"), 90, 0.2)
        b.visit("roles")
        b.press("Revoke night-shift")
        b.fill("From", "Its")
        b.submit()
        wait_until("the role is gone", lambda: "night-shift" not in b.text("main"), 90, 0.2)

    def clients(self):
        with Kafka(self.s.nodes[2], MARKUP) as door:
            door.ask("api_versions", client_software_name="<b>app", client_software_version="1.2.3")
            for page in "clients", "nodes/2":
                self.b.visit(page)
                self.b.shows(MARKUP + " <b>app 1.2.3", where="main")
                self.judge(page + "-named")

    def read_only(self):
        b, s = self.b, self.s
        s.cairn("user create former --admin")
        b.visit("users")
        b.press("Edit former")
        wait_until("the dialog is ready", lambda: b.js("document.querySelector('dialog .go:enabled') !== null"), 90, 0.2)
        s.cairn("user delete former")
        b.submit()
        b.shows("This user has been deleted", where="dialog")
        check("former" not in s.cairn("user list"), "the user was created again")
        s.cairn("user create viewer")
        s.cairn("acl allow viewer --describe '*' --describe 'group:*' --describe cluster")
        b.js("sessionStorage.login = JSON.stringify({user: 'viewer', authorization: arguments[0]})", "Basic " + b64(b"viewer:" + PASSWORD.encode()))
        b.refresh()
        changes = "[...document.querySelectorAll('main button')].filter(b => /(?<!What if)…$/.test(b.textContent)).map(b => b.ariaDisabled)"
        for page in "topics", "groups/billing", "nodes", "nodes/2", "users", "acls", "schemas", "quotas", "topics/orders/settings":
            b.visit(page)
            wait_until("the actions of %s are disabled" % page, lambda: set(b.js(changes)) == {"true"}, 90, 0.2)
        b.press("Delete topic")
        b.shows('You need the permission "delete" on topic "orders"', where=".toast")
        same("open dialogs", b.js("document.querySelector('dialog').open"), False)
        self.judge("read-only")
        b.visit("topics/orders")
        b.shows("The records are hidden", "orders/5")
        same("errors", b.text(".note.bad"), "")
        self.judge("describe-only")
        s.cairn("acl revoke viewer --describe cluster")
        b.refresh()
        for page, text in ("topics/orders/schema", "is not authorized"), ("", "orders"):
            b.visit(page)
            b.shows(text, where="main")
            same("errors", b.text(".note.bad"), "")
        s.cairn("acl revoke viewer --describe '*' --describe 'group:*'")
        for page in "topics", "groups", "transactions", "schemas":
            b.visit(page)
            b.shows("No visible", where="main")
        b.js("sessionStorage.login = JSON.stringify({user: 'root', authorization: arguments[0]})", "Basic " + b64(b"root:" + PASSWORD.encode()))
        b.refresh()

    def one_node_down(self):
        b = self.b
        self.s.nodes[3].kill()
        b.visit("topics/orders/partitions")
        b.shows("3 (down)", where="table")
        self.judge("down-partitions")
        b.visit("")
        total = self.s.api("status")["partitions"]
        b.shows("cairn node decommission 3", "with %d partitions" % total, " %d partitions and 16 internal partitions" % total)
        b.shows("Node 3 is down: ", where="h1")
        b.shows("One more failure", where=".consequences")
        wait_until("four tiles have the figures of the live nodes", lambda: b.text(".figures").count("partial") == 4, 90, 0.2)
        self.judge("down-overview")
        for page in "clients", "nodes/3":
            b.visit(page)
            b.shows("Node 3 did not respond")
        b.shows("Node 3 is down")
        if self.args.all:
            self.walk("down", dict.fromkeys(PAGES, "CLI: cairn"))

    def commands_in_findings(self):
        b = self.b
        fixes = {"cairn a --b (--c lists more)": ["cairn a --b"], "see (cairn a on both), or: cairn b X=1,2. Then": ["cairn a", "cairn b X=1,2"],
                 "cairn a, and copy; in cairnd.conf or /var/lib/cairn now": ["cairn a"], "run: cairn-rolling-restart --help": ["cairn-rolling-restart --help"]}
        b.visit("topics/none")
        b.js("""(fixes => { const real = fetch; window.fetch = (path, how) => !path.endsWith('check') ? real(path, how) : Promise.resolve(
            Response.json({healthy: true, problems: fixes.map((_, i) => ({causes: [i], consequences: []})),
                findings: fixes.map(fix => ({severity: 'note', text: 'Example', fix}))})) })(arguments[0])""", list(fixes))
        b.visit("")
        same("the commands", b.js("[...document.querySelectorAll('.todo')].map(f => [...f.querySelectorAll('code')].map(c => c.textContent))"),
             list(fixes.values()))
        b.refresh()

    def subjects_of_findings(self):
        b = self.b
        group = r'Consumer group "a/\"node 9\""'
        findings = [{"code": "node_drained", "text": "Node %d is drained" % n, "fix": "cairn node undrain %d" % n} for n in (1, 2, 3)] + [
            {"code": "group_failing", "text": group + " fails: 2 wait for another attempt, and it has 4 open dead letters", "fix": "look"},
            {"code": "group_dead_letters", "text": group + " has 4 open dead letters", "fix": "redrive"},
            {"code": "partition_skew", "text": 'Topic "orders" is skewed', "fix": "spread", "partitions": 1, "internal_partitions": 0, "examples": "orders/1"}]
        b.visit("topics/none")
        b.js("""(check => { const real = fetch
            window.fetch = (path, how) => path.endsWith('check') ? Promise.resolve(Response.json(check)) : real(path, how) })(arguments[0])""",
             {"healthy": True, "findings": [{"severity": "note", **f} for f in findings],
              "problems": [{"causes": causes, "consequences": []} for causes in ([0, 1, 2], [3], [4], [5])]})
        b.visit("")
        same("the links", b.js("[...document.querySelectorAll('.todo a:not([target])')].map(a => a.hash.slice(2))"),
             ["nodes/1", "nodes/2", "nodes/3", *["groups/a%2F%22node%209%22"] * 2, "topics/orders", "topics/orders/partitions"])
        same("what is said once", re.findall(r"undrain \w+|4 open dead", b.text()), ["undrain ID", "4 open dead"])
        self.judge("findings")
        b.refresh()

    def navigation(self):
        b = self.b
        b.visit("configs?find=num.partitions")
        b.shows("num.partitions %s default" % json.loads(self.s.run("config list num.partitions --json"))[0]["effective"])
        b.shows(self.s.api("status")["cluster_id"][:8], where="header")
        self.s.run("config alter cluster.name=production")
        wait_until("the node has the name", lambda: self.s.api("status")["cluster_name"], 90, 0.2)
        b.refresh()
        b.shows("production", where="header")
        sections = b.js("[...document.querySelectorAll('header nav a')].map(a => a.hash.slice(2))")
        reached = set(sections)
        for section in sections:
            b.visit(section)
            reached.update(b.js("[...document.querySelectorAll('nav.section a')].map(a => a.hash.slice(2))"))
        same("the sections and their pages", (len(sections), reached), (7, {*LISTS, "clients"}))

    def field_columns(self):
        b, s = self.b, self.s
        s.run("topic create events --partitions 1")
        s.write("events", [{"value": json.dumps({"pad": "x" * 400, "id": 2**63 + 1, "a.b": "id", "items": [{"sku": "s1"}, {"sku": "s2"}]})}])
        for search, cells in (("field=items[*].sku%3Ds2 and exists($.id)", ["s1, s2", str(2**63 + 1)]), ("value_contains=s2", ["s2"]),
                              ("field=['a.b'] %3D id&columns=items.0,none", ["id", '{"sku":"s1"}', ""])):
            b.visit("topics/events?" + search)
            b.shows("1 found")
            same(search, b.js("[...document.querySelectorAll('td.field')].map(c => c.textContent)"), cells)
        for width in 390, 1366:
            b.dress("light", width)
            b.js("scrollTo(0, 0), document.querySelector('tbody button').click()")
            b.shows('"pad"', where="section pre")
            top = b.js("document.querySelector('section pre').getBoundingClientRect().top")
            check(0 < top < 700, "at a width of %d, the value begins at %d" % (width, top))
        self.judge("columns")
        b.dress("light", 390)
        b.visit("topics/orders")
        b.shows("50 found")
        for row in 20, 30:  # with the panel closed, and then open and taller than the screen
            b.js("(e => (e.scrollIntoView(), e.click()))(document.querySelectorAll('tbody button')[arguments[0]])", row)
            b.shows('"id"', where="section pre")
            top = b.js("document.querySelector('section pre').getBoundingClientRect().top")
            check(0 < top < 700, "the value of row %d begins at %d" % (row, top))
        b.dress("light", 1366)
        b.visit("topics")
        s.run("topic delete events --purge")

    def nodes(self):
        b, s = self.b, self.s
        for deleted in json.loads(s.run("topic list --deleted --json"))["topics"]:  # plans leave these out
            s.run("topic purge %s --id %s --yes" % (deleted["name"], deleted["id"]))
        s.api("moves", "POST", {"goals": [{"topic": "new", "partition": i, "nodes": [1, 2, 3]} for i in range(6)]})
        wait_until("there is a plan", lambda: s.api("rebalance")["moves"] and not s.api("survey?moving")["partitions"], 90, 0.3)
        b.visit("nodes")
        b.shows(s.nodes[2].kafka_address, s.api("status")["node_version"], where="table")
        b.press("What if")
        b.shows("Without a spare replica", "Busiest survivor", "cairn cluster what-if --node 1", where="dialog")
        b.shows("Live data after", where=".forecast")
        check(re.search(r"spare replica \d+ partitions: [a-z]", b.text("dialog")), "internal topics come first: " + b.text("dialog"))
        self.judge("what-if")
        b.press("Close")
        b.js("""(real => { window.fetch = async (url, how) => {  // three nodes have nowhere to heal to
            if (!url.includes('what-if')) return real(url, how)
            const answer = await (await real(url, how)).json()
            Object.assign(answer.losses[0].healing, {copies: 1, waits: null})
            return Response.json(answer) } })(fetch)""")
        b.press("What if")
        b.shows("Healing begins After 15 min", where="dialog")
        b.refresh()
        s.run("rebalance pause")
        b.shows("Moves are paused")
        b.press("Rebalance")
        b.shows("after you resume the moves", where="dialog")
        same("the replicas before", b.js("[...document.querySelectorAll('.forecast tbody tr')].map(row => parseInt(row.cells[1].innerText))"),
             [n["replicas"] for n in s.api("nodes")])
        b.keys(Keys.ESCAPE)
        s.run("rebalance resume")
        b.press("Rebalance")
        b.shows("Bytes moved 0 B Time About 0 s Topics")
        b.shows("Used space now", "Live data now", "Live data after", "→", where=".forecast")
        self.judge("rebalance")
        b.press("Start")
        b.shows("Started")
        b.press("Drain node 2")
        b.shows("move to other nodes")
        b.press("Drain")
        b.shows("drained", where="table")

    def forecast(self):
        """The figures are made up, so that each has its own value."""
        b = self.b
        node = {"node": 1, "rack": MARKUP, "before": {"replicas": 5, "coordinators": 4, "leaders": 2, "coordinator_leaders": 1, "bytes": 12e6},
                "after": {"replicas": 7, "leaders": 3, "bytes": 8e6}, "fill_percent": {"before": 12, "peak": 14, "after": 8}}
        silent = {"node": 2, "rack": "", "before": node["after"], "after": node["before"]}
        rows = b.js("""(async (nodes, status) => {
            const [{forecast}, {show}] = await Promise.all([import('./forecast.js'), import('./html.js')]), box = document.createElement('div')
            show(box, forecast(nodes, status))
            return [...box.querySelectorAll('tr')].map(row => [...row.cells].map(cell => cell.textContent.replace(/\\s+/g, ' ').trim()))
        })(...arguments)""", [node, silent], {"nodes": [{"node": 1, "log_percent": 35, "log_bytes": 39e6, "log_dead_bytes": 4e6}]})
        same("the forecast", rows, [["Node", "Replicas", "Leaders", "Used space now", "Live data now", "Live data after"],
                                    ["1 (%s)" % MARKUP, "9 → 7", "3", "35 % (35 MB)", "12 % (12 MB)", "8 % (8 MB, peak 14 %)"],
                                    ["2", "7 → 9", "3", "unknown", "unknown", "unknown"]])

    def reassignments(self):
        b, s = self.b, self.s

        def change(button, *says):
            b.press(button)
            b.shows(*says, where="dialog")
            b.submit()

        def move():
            s.api("moves", "POST", {"goals": [{"topic": "slow", "partition": 0, "nodes": [home % 3 + 1]}]})
            b.shows("slow/0", where="[aria-label=Reassignments]")

        def nodes_of_slow():
            return next(p["replicas"] for p in s.api("survey?partitions&limit=0")["partitions"] if p["topic"] == "slow")
        s.run("topic create slow --partitions 1 --replication 1")
        s.write("slow", [{"value": os.urandom(50000).hex()} for _ in range(20)])
        (home,) = nodes_of_slow()
        b.visit("nodes")
        b.shows("No partitions are moving")
        change("Pause", "cairn rebalance pause")
        b.shows("Moves are paused", "Resume", where="main")
        move()
        change("Cancel moves", "1 partition will stay", "Keep them")
        b.shows("Cancelled 1 move.", "No partitions are moving")
        same("after the cancel", nodes_of_slow(), [home])

        s.run("config alter copy.unthrottled.bytes=1024 node.%d.leader.replication.throttled.rate=9000000" % home)
        b.press("Throttle")
        b.fill("Bytes per second", "fast")
        b.shows("copy.max.bytes.per.second", where="dialog .note")
        b.replace("Bytes per second", "1kB")
        b.shows("33.6 MB/s by default", "1 throttle of single nodes", "stays after the moves", where="dialog")
        b.submit()
        b.shows("The throttle is set")
        move()
        wait_until("the node has the rate", lambda: s.api("survey", node=home)["throttle_bytes_per_s"] == 1000, 90, 0.2)
        change("Resume", "cairn rebalance resume")
        b.shows("to 1 kB/s per node. To lift it: cairn config alter copy.max.bytes.per.second=", "Pause", where="main")
        self.judge("reassignments")
        change("Throttle", "1 kB/s, also for repairs")
        b.shows("The throttle is lifted", "No partitions are moving")
        same("after the move", nodes_of_slow(), [home % 3 + 1])
        s.run("config alter copy.unthrottled.bytes=")
        s.run("topic delete slow --purge")

    def log_dirs(self):
        b = self.b
        b.visit("topics/none")
        b.js("""(path => { const real = fetch; window.fetch = async (url, how) => {
            if (!url.endsWith('status')) return real(url, how)
            const status = await (await real(url, how)).json()
            for (const n of status.nodes) n.log_dirs.push({path, log_full: true, log_percent: 100})
            return Response.json(status) } })(arguments[0])""", MARKUP)
        b.visit("nodes")
        b.shows("Disks", self.s.nodes[1].data_dir, MARKUP, "full")
        b.refresh()

    def dead_letters(self):
        b = self.b
        b.visit("topics/dlq.billing/settings")
        b.press("Delete topic")
        b.shows('Open dead letters 4 of "billing"', where="dialog")
        b.keys(Keys.ESCAPE)
        b.press("Edit retention.ms")
        b.replace("Value", "1")
        b.shows('Open dead letters 4 of "billing"', where="dialog")
        b.keys(Keys.ESCAPE)
        b.visit("groups/billing")
        b.press("Delete")
        b.shows("Open dead letters 4", where="dialog")
        b.keys(Keys.ESCAPE)
        b.visit("topics/dlq.billing/dead")
        b.shows("4 dead letters", "payments/0/3")
        b.visit("topics/orders/dead?reason=timeout")
        b.shows("2 dead letters")
        b.press("Redrive all")
        b.shows("Redelivered 2 records")
        b.press("Redrive")
        b.shows("Redrove 2 dead letters", "No dead letters")
        wait_until("they are back", lambda: sorted(r["key"] for r in self.s.read("billing.retry")) == ["cus_0", "cus_1"], 90, 0.5)
        headers = {"failed_at": "orders/0/2", "failure_reason": "replayed", "failure_final": "1", "attempts": "1"}
        self.s.write("billing.failed", [{"key": "cus_2", "value": '{"amount": 2}',
                                         "headers": [{"key": k, "value": v} for k, v in headers.items()]}])
        wait_until("it has a second letter", lambda: "replayed" in self.s.run("dead list billing"), 90, 0.5)
        b.visit("topics/orders/dead?reason=replayed")
        b.press("Redrive all")
        b.shows("already has 2 waiting retries")
        b.keys(Keys.ESCAPE)
        b.press("Discard all")
        self.confirm("billing", "other letters with the same origin, key and value were open")
        b.visit("topics/orders/dead")
        b.fill("Reason contains", "typed")
        b.press("Discard all")
        b.shows('reason "typed"', "No dead letters match", where="dialog")
        b.keys(Keys.ESCAPE)
        b.visit("topics/orders/dead")
        b.shows("1 dead letter")
        b.press("Discard…")
        b.shows("Discarded 1 record Original orders/0/")
        self.confirm("billing", "Discarded 1 dead letter")
        same("the letters of another topic", "payments" in self.s.run("dead list billing"), True)
        self.s.run("group reset-offsets billing --topic billing.retry --topic orders --to-latest --no-dry-run")
        b.visit("groups/billing")
        b.press("Reset offsets")
        self.choose_reset("All topics")
        b.shows("Waiting retries 0", "Not reset billing.retry")
        b.fill("Topic", "billing.retry")
        b.shows("2 processed retries in billing.retry will be delivered again.")
        b.keys(Keys.ESCAPE)
        self.s.run("produce billing.retry", stdin="its original is gone")
        self.s.run("group reset-offsets billing --all-topics --to-latest --no-dry-run")
        b.press("Reset offsets")
        self.choose_reset("All topics")
        b.shows("1 processed retry in billing.retry will be delivered again.")
        b.keys(Keys.ESCAPE)
        b.press("Delete")
        b.shows("will be delivered again if the group comes back.")
        b.keys(Keys.ESCAPE)
        self.s.run("group retries gone on --from earliest")
        self.s.run("produce gone.failed -H failed_at=orders/0/0 -H failure_final=1", stdin="v")
        b.visit("groups/gone")
        b.shows("does not exist", "Open dead letters 1")
        self.s.run("topic create traced --partitions 1")
        self.s.run("produce traced", stdin="v")
        self.s.run("produce gone.failed -H failed_at=traced/0/0 -H failure_final=1 -H failure_reason=<b>jam", stdin="v")
        wait_until("it is dead", lambda: "traced/0/0" in self.s.run("dead list gone"), 90, 0.5)
        b.visit("topics/traced")
        b.shows("1 found")
        b.js("document.querySelector('tbody button').click()")
        b.shows("gone Dead letter", "1 failed attempt, last reason: <b>jam", where="section")
        self.judge("trace")

    def login(self):
        self.s.cairn("user create root --admin")
        self.b.shows("To use a token")
        self.b.fill("User", "root")
        self.b.fill("Password", PASSWORD[:-1], enter=True)
        self.b.shows("password is wrong")
        self.judge("login")
        self.b.keys(PASSWORD[-1], Keys.ENTER)
        self.b.shows("Log out root")
        self.b.refresh()
        self.b.shows("Log out root", "CLI: cairn")
        stored = self.b.js("JSON.stringify([{...sessionStorage}, {...localStorage}, document.cookie])")
        check(PASSWORD not in stored and b64(b"root:" + PASSWORD.encode()) not in stored, "the browser stores the password")
        session = {"Authorization": self.b.js("JSON.parse(sessionStorage.login).authorization")}
        self.s.api("topics", headers=session, node=2)
        first_tab = self.b.current_window_handle
        self.b.switch_to.new_window("tab")
        self.b.get(self.b.home)
        self.b.shows("Log out root", "CLI: cairn")
        self.b.press("Log out")
        self.b.shows("To use a token")
        self.b.close()
        self.b.switch_to.window(first_tab)
        wait_until("the page has reloaded", lambda: self.b.find_elements("css selector", ".login"), 90, 0.2)
        self.s.api("topics", headers=session, status=401)
        self.s.user = "root"
        self.b.fill("User", "root")
        self.b.fill("Password", PASSWORD, enter=True)
        self.b.shows("Log out root")

    def no_majority(self):
        for node in 2, 3:
            if self.s.nodes[node].alive():
                self.s.nodes[node].kill()
        self.walk("minority", {**dict.fromkeys(PAGES, "unknown"), "": "Nodes 2 and 3 are down or unreachable from node 1", "nodes": "No metadata quorum",
                               "configs": "No metadata quorum",
                               **dict.fromkeys(TABS, "have a reachable leader")})
        self.b.shows("cannot reach the majority of the cluster")


def served_bytes(s, files):
    """What a browser downloads. A client that takes no compression gets the same content."""
    total = 0
    for path in files:
        with s.open(path, headers={"Accept-Encoding": "gzip, deflate"}) as answer:
            packed = answer.read()
            same(path, (answer.headers["Content-Encoding"], zlib.decompress(packed).decode()), ("deflate", s.text(path)))
        total += len(packed)
    return total


def main():
    steps = """empty fill full loading search hostile_records hostile_page sorting formats schedule create_with_configs schemas lag_between_samples changes
               commands_in_findings subjects_of_findings navigation field_columns undelete held_partitions typed_filters resend_with_another_key replaced_objects units
               daylight_saving restore_points
               settings share_group backup erasure produce resend transactions mirrors forecast reassignments nodes log_dirs dead_letters
               old_decimals clients login access roles read_only one_node_down no_majority""".split()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build_dir")
    parser.add_argument("--all", action="store_true", help="each page in each state, light and dark, 1280 and 400 px wide")
    parser.add_argument("--screenshots", type=pathlib.Path, metavar="DIR")
    parser.add_argument("--without", nargs="*", choices=steps[2:], default=[])
    args = parser.parse_args()
    embed = runpy.run_path(str(pathlib.Path(__file__).resolve().parents[2] / "node/http/embed.py"))
    axe = axe_source(args.build_dir)
    if args.screenshots:
        os.makedirs(args.screenshots, exist_ok=True)
    with Scene(args.build_dir) as s:
        s.begin()
        size = served_bytes(s, embed["console_files"]())
        check(size < 100000, "the console has %d bytes" % size)
        with Browser(s) as b:
            tour = Tour(s, b, args, axe)
            for step in steps:
                if step not in args.without:
                    say(step)
                    getattr(tour, step)()
    same("faults", tour.faults, [])
    say("ok: %d bytes, %d views judged" % (size, tour.judged))


if __name__ == "__main__":
    main()
