"""Debian's Chromium, driven by selenium, and used by keyboard alone."""
import fcntl
import os
import pathlib
import shutil
import subprocess

from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.keys import Keys

from scene import check, wait_until

AXE = "axe-core@4.14.2"
FLAGS = ("headless", "disable-gpu", "disable-quic", "no-first-run", "disable-background-networking", "disable-component-update",
         "disable-sync", "disable-software-rasterizer", "disable-dev-shm-usage", "no-proxy-server", "host-resolver-rules=MAP evil.test 127.0.0.1")

PHONE_WIDTH = 360
# Texts and controls that are hidden, outside the window, or reach past the side of a table cell or of an element that clips them.
CUT_OFF = """(() => {
    const faults = [], texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT), range = document.createRange()
    const look = (element, box, what) => {
        if (element.closest('.unseen, noscript, option, details:not([open]) > :not(summary), th:not(:has(a))')) return
        if (!element.checkVisibility()) return faults.push('hidden: ' + what)
        for (let around = element; around; around = around.parentElement) {
            const isRoot = around === document.documentElement, {left, right} = around.getBoundingClientRect()
            if ((isRoot || around.matches('td') || getComputedStyle(around).overflowX !== 'visible') &&
                (box.left < left - 1 || box.right > right + 1))
                return faults.push('cut off: ' + what)
        }
    }
    while (texts.nextNode()) {
        const text = texts.currentNode
        range.selectNode(text)
        if (text.data.trim() && !text.parentElement.matches('textarea, dialog:not([open]) *'))
            look(text.parentElement, range.getBoundingClientRect(), text.data.slice(0, 60))
    }
    for (const control of document.querySelectorAll(':is(button, input, select, textarea):not(dialog:not([open]) *)'))
        look(control, control.getBoundingClientRect(), control.outerHTML.slice(0, 60))
    return faults.slice(0, 3)
})()"""


def npm_package(build_dir, package):
    """The folder of NAME@VERSION. Each package has its own prefix, because tests run at the same time."""
    # npm ignores an argument that is also the relative path of its prefix.
    home = pathlib.Path(build_dir, "tests/console/npm", package).resolve()
    home.mkdir(parents=True, exist_ok=True)
    with open(home / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (home / "node_modules/.package-lock.json").exists():  # npm writes it last
            subprocess.run(["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", home, package], check=True)
    return home / "node_modules" / package.partition("@")[0]


def axe_source(build_dir):
    return (npm_package(build_dir, AXE) / "axe.min.js").read_text()


class Browser(webdriver.Chrome):
    def __init__(self, scene):
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for flag in FLAGS + (("no-sandbox",) if os.geteuid() == 0 else ()):
            options.add_argument("--" + flag)
        options.set_capability("goog:loggingPrefs", {"browser": "SEVERE"})
        super().__init__(service=Service(shutil.which("chromedriver")), options=options)
        self.set_script_timeout(200)
        self.home = "http://127.0.0.1:%d" % scene.port()
        self.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": scene.dir})
        self.execute_cdp_cmd("Browser.grantPermissions", {"permissions": ["clipboardReadWrite", "clipboardSanitizedWrite"]})
        self.dress("light", 1280)
        self.get(self.home)

    def js(self, expression, *arguments):
        return self.execute_script("return " + expression, *arguments)

    def dress(self, scheme, width):
        self.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]})
        self.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                             {"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": False})

    def cut_off_on_phone(self):
        self.dress("light", PHONE_WIDTH)
        return self.js(CUT_OFF)

    def visit(self, page, wait=True):
        """Returns the milliseconds until the page has all its answers, and is drawn."""
        return self.js("""(async (page, wait) => {
            const frame = () => new Promise(done => requestAnimationFrame(() => setTimeout(done))), begin = performance.now()
            const changed = new Promise(done => addEventListener('hashchange', done, {once: true})), old = location.hash
            location.hash = '#/' + page
            if (location.hash !== old) await changed
            do await frame(); while (wait && document.querySelector('main').ariaBusy !== 'false')
            return performance.now() - begin
        })(...arguments)""", page, wait)

    def text(self, selector="body"):
        return " ".join(self.js("document.querySelector(arguments[0])?.innerText ?? ''", selector).split())

    def shows(self, *texts, where="body"):
        try:
            wait_until("the page shows %r" % (texts,), lambda: all(map(self.text(where).__contains__, texts)), 90, 0.2)
        except Exception:
            print("it shows: %.1500s" % self.text(where), self.get_log("browser")[-5:])
            raise

    def keys(self, *keys):
        self.switch_to.active_element.send_keys(*keys)

    def reach(self, label):
        """Presses Tab until the control whose label contains this has the focus."""
        for _ in range(120):
            if label in self.js("(e => e.matches('a, button, input, select, textarea, summary') ? (e.labels?.[0] ?? e).textContent : '')"
                                "(document.activeElement)"):
                return
            for kind in "rawKeyDown", "keyUp":
                self.execute_cdp_cmd("Input.dispatchKeyEvent", {"type": kind, "key": "Tab", "windowsVirtualKeyCode": 9})
        check(False, "the keyboard does not reach %r on: %.600s" % (label, self.text()))

    def press(self, label):
        self.reach(label)
        self.keys(Keys.ENTER)

    def fill(self, label, text, enter=False):
        self.reach(label)
        self.keys(text + Keys.ENTER * enter)

    def replace(self, label, text):
        self.reach(label)
        self.keys(Keys.CONTROL, "a")
        self.keys(text or Keys.DELETE)

    def submit(self):
        """Applies the open dialog, once its preview is there."""
        wait_until("the dialog is ready", lambda: self.js("document.querySelector('dialog .go:enabled') !== null"), 90, 0.2)
        self.js("document.querySelector('dialog .go').focus()")
        self.keys(Keys.ENTER)

    def check_log(self):
        """No script has failed, and none has met the content security policy."""
        errors = [line for line in self.get_log("browser") if line["source"] != "network"]
        check(not errors and not self.js("window.hit"), "the browser's log: %s" % errors)
