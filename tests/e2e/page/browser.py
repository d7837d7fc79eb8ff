"""Debian's Chromium, driven by Selenium. It runs in the lab's sandbox, which has no way out."""

import json
import os
import shutil

from expect import check, equal, wait_for

PACKAGES = ("chromium", "chromium-driver", "python3-selenium")
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--no-proxy-server", "--hide-scrollbars"]

LAYOUT_FAULTS = """
const faults = () => [...document.querySelectorAll("#page *:not(svg *), dialog[open], dialog[open] *")].flatMap(e => {
  const box = e.getBoundingClientRect(), frame = e.parentElement.closest(".card, .verdict, dialog");
  const isText = e.childElementCount === 0 && e.textContent.length > 12;
  const fault = box.width === 0 ? null
    : box.left < 0 || box.right > Math.min(innerWidth, frame?.getBoundingClientRect().right ?? Infinity) ? "sticks out"
    : isText && box.width < 60 && box.height > 30 ? "is squeezed"
    : getComputedStyle(e).position === "sticky" && box.height > innerHeight / 2 ? "covers the screen"
    : e.matches("button, .foot summary") && box.height < 32 ? "is too small for a finger" : null;
  return fault ? [`${e.tagName}.${e.getAttribute("class")} ${fault}: ${e.textContent.slice(0, 40)}`] : [];
}).slice(0, 5);
"""


class Browser:
    def __init__(self):
        from selenium import webdriver  # here, so that tests are collected without it
        from selenium.webdriver.chrome.service import Service

        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for flag in FLAGS + ["--no-sandbox"] * (os.geteuid() == 0):
            options.add_argument(flag)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL", "performance": "ALL"})
        self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
        self.driver.set_script_timeout(90)
        self.resize(1360, 900)

    def close(self):
        self.driver.quit()

    def resize(self, width, height, scheme="light"):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                    {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia",
                                    {"features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def leave(self):
        self.driver.get("about:blank")

    def open(self, node, path="/ui"):
        self.leave()
        self.driver.get("http://%s:4001%s" % (node.address, path))

    def run(self, script, *arguments):
        return self.driver.execute_script(script, *arguments)

    def texts(self, selector):
        return self.run("return [...document.querySelectorAll(arguments[0])].map(e => e.innerText ?? '')", selector)

    def sees(self, selector, *parts):
        """Waits for an element whose text has all @parts, and returns that text."""
        found, = wait_for("%s with %s" % (selector, parts), lambda: [
            text for text in self.texts(selector) if all(part in text for part in parts)][:1], poll=0.2)
        return found

    def element(self, selector, text=""):
        script = """return [...document.querySelectorAll(arguments[0])]
                        .find(e => !e.disabled && e.innerText.includes(arguments[1]))"""
        return wait_for("%s with %r" % (selector, text), lambda: self.run(script, selector, text), poll=0.2)

    def click(self, selector, text="", until=None):
        """A live page can move or disable an element under the mouse. A user would then click again, and so do we,
        until there is an element that matches @until."""
        from selenium.common.exceptions import ElementClickInterceptedException, StaleElementReferenceException

        def has_worked():
            if not self.texts(until):
                try:
                    self.element(selector, text).click()
                except (ElementClickInterceptedException, StaleElementReferenceException):
                    pass
            return self.run("return new Promise(done => setTimeout(done, 50))") or self.texts(until)

        wait_for("%s after a click on %s" % (until, selector), has_worked, poll=0.2)

    def sign_in(self, secret, user=""):
        """By keyboard."""
        self.element("#account button", "Sign in").send_keys("\n")
        self.element("dialog[open] input[name=secret]")
        self.driver.switch_to.active_element.send_keys(secret, "\t", user, "\n")

    def check_fits_a_phone(self, script="return faults()"):
        """Upright and on its side. Another @script can change the page before it calls faults()."""
        for size in ((320, 568), (390, 844), (667, 375)):
            self.resize(*size)
            self.run("return new Promise(done => requestAnimationFrame(() => setTimeout(done)))")
            equal(self.run(LAYOUT_FAULTS + script), [], "faults of the layout at %d by %d" % size)
        self.resize(1360, 900)

    def requests(self):
        """The URLs that were requested since the last call."""
        events = [json.loads(entry["message"])["message"] for entry in self.driver.get_log("performance")]
        return {e["params"]["request"]["url"] for e in events if e["method"] == "Network.requestWillBeSent"}

    def check_console(self):
        """No script has failed, and nothing has violated the Content-Security-Policy. Requests may fail."""
        errors = [e for e in self.driver.get_log("browser") if e["level"] == "SEVERE" and e["source"] != "network"]
        check(not errors, errors)
