"""One walk through the file manager in Firefox, over plain HTTP, at the width of a desktop and of a phone."""

import base64
import os
import unittest
import zipfile
import zlib
from pathlib import Path

from firefox import Firefox
from harness import MIB, ROOT, page_of, scratch, shared_server, until
from test_files import pdf, thorough

# Marionette cannot use the dialog for files. It fills their field, which must be in the page for that.
KEEP_THE_CHOOSER = "HTMLInputElement.prototype.click = function () { this.ariaLabel = 'Files'; document.body.append(this) }"


@thorough
class InFirefox(unittest.TestCase):
    def test_on_a_desktop(self) -> None:
        self.walk(1360)

    def test_on_a_phone(self) -> None:
        self.walk(375)

    def walk(self, width: int) -> None:
        server, bucket, folder, browser = shared_server(), f"firefox-{width}", scratch(), Firefox()
        self.addCleanup(browser.kill)

        def check(title: str) -> None:
            if pictures := os.environ.get("LODE_SCREENSHOTS"):
                Path(pictures, f"firefox-{title}-{width}.png").write_bytes(browser.picture())
            self.assertLessEqual(browser.run("return document.documentElement.scrollWidth"), width, title)
            self.assertIsNone(browser.run("return document.querySelector('.bad')?.textContent"))
            browser.run("document.querySelector('.toasts').replaceChildren()")

        def lists(*names: str) -> None:
            script = "return [...document.querySelectorAll('tbody .name')].map(one => one.textContent)"
            until(str(names), lambda: browser.run(script) == list(names))

        server.s3.create_bucket(Bucket=bucket)
        server.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        server.put(bucket, "old/")
        files = {"größe.txt": "größe".encode(), "large": os.urandom(17 * MIB), "report.pdf": pdf("Quarterly report")}
        for name, content in files.items():
            (folder / name).write_bytes(content)
        browser.call("SetWindowRect", width=width, height=800)
        browser.call("Navigate", url=server.url + page_of(bucket))
        browser.type("Access key", ROOT[0])
        browser.type("Secret key", ROOT[1])
        browser.call("ExecuteScript", script=KEEP_THE_CHOOSER, sandbox=None)
        browser.click("Log in", "Upload files")
        browser.type("Files", "\n".join(str(folder / name) for name in files))
        browser.sees("3 files uploaded")
        for name, content in files.items():
            head = server.s3.head_object(Bucket=bucket, Key=name, ChecksumMode="ENABLED")
            self.assertEqual(base64.b64decode(head["ChecksumCRC32"]), zlib.crc32(content).to_bytes(4))
        self.assertEqual(server.s3.head_object(Bucket=bucket, Key="größe.txt")["ContentType"], "text/plain; charset=utf-8")
        lists("old", *files)
        browser.click("Close", "Size")
        lists("old", "large", "report.pdf", "größe.txt")
        check("folder")

        browser.click("Select all", "Select old/", "Download")
        saved = browser.downloads / f"{bucket}.zip"
        until("the zip is saved", lambda: zipfile.is_zipfile(saved))
        with zipfile.ZipFile(saved) as archive:
            self.assertTrue({name: archive.read(name) for name in archive.namelist()} == files)
        check("selection")
        browser.click("Move", "old/")
        check("move")
        browser.click("Move")
        browser.sees("3 objects were moved")
        lists("old")
        browser.click("Select old/", "Delete", "Delete 4 objects")
        browser.sees("This bucket is empty")
        browser.click("Show deleted", "Restore old/", "Restore 4 objects")
        browser.sees("4 objects were restored")
        self.assertEqual(server.names(bucket), [f"old/{name}" for name in ["", *files]])

        browser.type("Find names", "PORT")
        browser.click("Search subfolders")
        lists("old/report.pdf", "report.pdf")
        check("search")
        browser.click("old/report.pdf")
        browser.call("SwitchToFrame", element=browser.find("return document.querySelector('.preview iframe')"))
        browser.sees("Quarterly report")
        self.assertEqual(browser.run("return origin"), "resource://pdf.js")
        browser.call("SwitchToParentFrame")
        check("pdf")
        browser.click("Share", "Create a link")
        browser.sees("X-Amz-Expires=86400")
        check("share")
