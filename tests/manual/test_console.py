"""Follows console.md in a browser, and takes the manual's screenshots. LODE_UPDATE_SCREENSHOTS=1 replaces the committed ones.

tests/console/test_sessions.py tests the page's configuration for nginx.
"""

import os
import re
import shlex

from browser import browser_page
from pages import DOCS
from playwright.sync_api import expect
from terminal import TerminalTest

MEBIBYTES = {"2026/harbour.jpg": 6, "holiday/beach.jpg": 5, "lighthouse.jpg": 4, "mountains.jpg": 7, "sunrise.mp4": 14}


class Console(TerminalTest):
    def test_sign_in_upload_and_share(self):
        pictures = DOCS if os.environ.get("LODE_UPDATE_SCREENSHOTS") else self.scratch
        self.use_separate_disks()
        # The overview shows the result of the latest copy check.
        self.start_store("lode server /mnt/d{1...6} --buckets photos --audit-every 5s")
        for name, size in MEBIBYTES.items():
            self.type(f"head -c {size}M /dev/urandom > content; lode put s3://photos/{name} content")

        page = self.enterContext(browser_page())
        page.goto("http://localhost:9001")
        page.get_by_label("Access key").fill(self.variables["AWS_ACCESS_KEY_ID"])
        page.get_by_label("Secret key").fill(self.variables["AWS_SECRET_ACCESS_KEY"])
        page.keyboard.press("Enter")
        expect(page.locator(".figures strong")).to_have_text([re.compile("MiB"), re.compile("GiB"), str(len(MEBIBYTES)), "Any 2 disks"])
        expect(page.get_by_text(f"{len(MEBIBYTES)} blobs can lose 2 shards")).to_be_visible()
        expect(page.locator(".verdict")).to_contain_text("All 6 disks work")
        page.screenshot(path=pictures / "console.png")

        page.set_viewport_size({"width": 1280, "height": 690})
        page.get_by_role("link", name="Buckets", exact=True).click()
        page.get_by_role("link", name="photos", exact=True).click()
        with page.expect_file_chooser() as chooser:
            page.get_by_role("button", name="Upload files").click()
        chooser.value.set_files(self.home / "photo.jpg")
        photo = page.get_by_role("main").get_by_role("link", name="photo.jpg", exact=True)
        expect(photo).to_be_visible()
        page.screenshot(path=pictures / "console-bucket.png")

        photo.click()
        page.get_by_role("button", name="Share", exact=True).click()
        page.get_by_role("button", name="Create a link").click()
        link = page.get_by_role("dialog").get_by_role("group", name="Link")
        expect(link).to_contain_text("/photos/photo.jpg?")
        url = link.text_content()
        self.type(f"curl -fsS {shlex.quote(url)} | cmp - photo.jpg")
