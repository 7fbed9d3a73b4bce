"""Debian's Firefox, driven through its protocol Marionette. Playwright needs commands that this Firefox does not have."""

import base64
import json
import shutil
import socket
from typing import Any

from harness import HOST, LIMIT, Process, scratch, until

# Marionette turns updates and telemetry off. With these, Firefox asks no DNS server, and has no other service in the background.
SETTINGS = {
    "browser.download.alwaysOpenPanel": False,
    "browser.download.folderList": 2,
    "browser.region.update.enabled": False,
    "dom.push.connection.enabled": False,
    "marionette.port": 0,
    "network.captive-portal-service.enabled": False,
    "network.connectivity-service.enabled": False,
    "network.dns.disabled": True,
    "network.dns.localDomains": HOST,
    "network.proxy.type": 0,
    "network.trr.mode": 5,
    "toolkit.legacyUserProfileCustomizations.stylesheets": True,
}

CONTROL = """const label = one => one.ariaLabel ?? one.labels?.[0]?.textContent ?? one.textContent;
    const all = (document.querySelector("dialog") ?? document).querySelectorAll("a, button, input, option");
    return [...all].find(one => label(one) === arguments[0]) ?? null"""


class Firefox(Process):
    def __init__(self) -> None:
        assert shutil.which("firefox-esr"), "firefox-esr is missing: apt-get install firefox-esr, or run tests/run --all"
        profile, self.downloads = scratch(), scratch()
        settings = SETTINGS | {"browser.download.dir": str(self.downloads)}
        (profile / "user.js").write_text("".join(f'user_pref("{name}", {json.dumps(value)});\n' for name, value in settings.items()))
        # Else a window is never as narrow as a phone.
        (profile / "chrome").mkdir()
        (profile / "chrome/userChrome.css").write_text(":root { min-width: 0 !important } #navigator-toolbox { display: none !important }")
        super().__init__("firefox-esr", "--headless", "--marionette", "--profile", profile, variables={"HOME": str(profile)})
        told = profile / "MarionetteActivePort"
        port = int(until("Firefox listens", lambda: told.exists() and told.read_text()))
        with socket.create_connection(("127.0.0.1", port), 2 * LIMIT) as connection:
            self.stream = connection.makefile("rwb")
        self.receive()
        self.call("NewSession")

    def kill(self) -> None:
        self.stream.close()
        super().kill()

    def receive(self) -> Any:
        length = b""
        while (byte := self.stream.read(1)) != b":":
            assert byte, self.log.read_text()
            length += byte
        return json.loads(self.stream.read(int(length)))

    def call(self, command: str, **parameters: Any) -> Any:
        message = json.dumps([0, 1, f"WebDriver:{command}", parameters])
        self.stream.write(f"{len(message)}:{message}".encode())
        self.stream.flush()
        _, _, error, result = self.receive()
        assert not error, (command, error["message"])
        return result.get("value")

    def run(self, script: str, *arguments: Any) -> Any:
        return self.call("ExecuteScript", script=script, args=arguments)

    def find(self, script: str, *arguments: Any) -> str:
        """Waits until the script returns an element, and returns its id."""
        (element,) = until(str(arguments or script), lambda: self.run(script, *arguments)).values()
        return element

    def click(self, *labels: str) -> None:
        for label in labels:
            self.call("ElementClick", id=self.find(CONTROL, label))

    def type(self, label: str, text: str) -> None:
        self.call("ElementSendKeys", id=self.find(CONTROL, label), text=text)

    def sees(self, text: str) -> None:
        until(text, lambda: text in (self.run("return document.body?.innerText") or ""))

    def picture(self) -> bytes:
        return base64.b64decode(self.call("TakeScreenshot", full=False))
