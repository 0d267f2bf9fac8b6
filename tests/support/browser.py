"""A headless Chromium, driven over a pipe by its DevTools protocol."""

import base64
import json
import os
import select
import shutil
import subprocess
import time

import waits

CHROMIUM = os.environ.get("CHROMIUM") or shutil.which("chromium") or shutil.which("chromium-headless-shell")
if CHROMIUM and CHROMIUM.startswith("/snap/"):  # Ubuntu's cannot start in the tests' namespaces, or read their files.
    CHROMIUM = None
ANSWER_SECONDS = 60
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
         "--disable-background-networking", "--disable-component-update", "--disable-dev-shm-usage",
         "--remote-debugging-pipe"]


class Browser:
    """A browser with one page. `complaints` collects uncaught exceptions and Content-Security-Policy violations."""

    def __init__(self, directory, *extra):
        flags = [*FLAGS, *extra, f"--user-data-dir={directory}"]
        if os.geteuid() == 0:
            flags.append("--no-sandbox")  # Chromium does not start as root without it
        reader, out = os.pipe()
        inward, self._writer = os.pipe()
        with open(f"{directory}/log", "wb") as log:
            self._process = subprocess.Popen(
                ["sh", "-c", f'exec "$@" 3</proc/self/fd/{inward} 4>/proc/self/fd/{out}', "sh",
                 CHROMIUM, *flags],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, pass_fds=[inward, out])
        os.close(out)
        os.close(inward)
        self._reader, self._bytes = reader, b""
        self._number, self._session, self._navigations = 0, None, 0
        self.complaints = []
        target = self._tell("Target.createTarget", url="about:blank")["targetId"]
        self._session = self._tell("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in ("Page", "Runtime", "Log"):
            self._tell(f"{domain}.enable")

    def close(self):
        self._process.terminate()
        self._process.wait(ANSWER_SECONDS)
        os.close(self._reader)
        os.close(self._writer)

    def _next_message(self, deadline):
        while b"\0" not in self._bytes:
            wait = max(0, deadline - time.monotonic())
            assert select.select([self._reader], [], [], wait)[0], "Chromium does not answer"
            more = os.read(self._reader, 1 << 20)
            assert more, "Chromium has ended"
            self._bytes += more
        message, _, self._bytes = self._bytes.partition(b"\0")
        answer = json.loads(message)
        self._navigations += answer.get("method") == "Page.frameNavigated"
        return answer

    def _tell(self, method, **parameters):
        self._number += 1
        message = {"id": self._number, "method": method, "params": parameters}
        if self._session:
            message["sessionId"] = self._session
        os.write(self._writer, json.dumps(message).encode() + b"\0")
        deadline = time.monotonic() + ANSWER_SECONDS
        with waits.timed(f"the browser answers {method}", ANSWER_SECONDS):
            while True:
                answer = self._next_message(deadline)
                if answer.get("method") in ("Runtime.exceptionThrown", "Log.entryAdded"):
                    self.complaints.append(json.dumps(answer["params"]))
                if answer.get("id") == self._number:
                    assert "error" not in answer, f"{method}: {answer['error']}"
                    return answer["result"]

    def open(self, url):
        self._tell("Page.navigate", url=url)

    def reload(self):
        """Returns once the new document has replaced the old one. Until then, an evaluation could be cut off."""
        before, deadline = self._navigations, time.monotonic() + ANSWER_SECONDS
        self._tell("Page.reload")
        while self._navigations == before:
            self._next_message(deadline)

    def set_screen(self, width, height, dark=False):
        self._tell("Emulation.setDeviceMetricsOverride", width=width, height=height,
                   deviceScaleFactor=1, mobile=width < 600)
        self._tell("Emulation.setEmulatedMedia", features=[
            {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def set_time_zone(self, name):
        """An empty name restores that of the machine."""
        self._tell("Emulation.setTimezoneOverride", timezoneId=name)

    def evaluate(self, expression):
        """Evaluates a JavaScript expression in the page and returns its value."""
        result = self._tell("Runtime.evaluate", expression=expression, returnByValue=True,
                            awaitPromise=True)
        assert "exceptionDetails" not in result, result["exceptionDetails"]
        return result["result"].get("value")

    def cpu_seconds(self):
        """Returns the CPU time that the page's main thread has used."""
        self._tell("Performance.enable")
        return next(each["value"] for each in self._tell("Performance.getMetrics")["metrics"] if each["name"] == "ThreadTime")

    def press(self, key):
        self._tell("Input.dispatchKeyEvent", type="keyDown", key=key,
                   text="\r" if key == "Enter" else key if len(key) == 1 else "")
        self._tell("Input.dispatchKeyEvent", type="keyUp", key=key)

    def type(self, text):
        self._tell("Input.insertText", text=text)

    def screenshot(self, path, whole_page=True):
        picture = self._tell("Page.captureScreenshot", captureBeyondViewport=whole_page)["data"]
        with open(path, "wb") as file:
            file.write(base64.b64decode(picture))
