"""Browsing, uploading, previewing, sharing, renaming and deleting objects. S3 is asked what has happened."""

import gzip
import hashlib
import io
import os
import struct
import time
import unittest
import wave
import zlib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import HOST, MIB, Browsing, Server, code_of, expect, page_of, scratch, until

NAMES = ["<img src=x onerror=alert(1)>", "a b+c%20/é漢", "..", "a//b", "x/../y", "?#&='\"", " edge ", "tab\tbell\a", "exe\u202egnp.txt"]

SCRIPT = "<script>localStorage.ran = 1; document.title = 'ran'</script>"
SVG = f'<svg xmlns="http://www.w3.org/2000/svg" width="90" height="60"><rect width="90" height="60" fill="teal"/>{SCRIPT}</svg>'


def png(width, height):
    def chunk(kind, data):
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    rows = b"".join(b"\0" + bytes([40 + 180 * row // height, 90, 200]) * width for row in range(height))
    head = struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", head) + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b"")


def silence(seconds):
    with wave.open(written := io.BytesIO(), "wb") as sound:
        sound.setparams((1, 2, 8000, 0, "NONE", ""))
        sound.writeframes(bytes(16000 * seconds))
    return written.getvalue()


class Objects(Browsing):
    def select(self, *names):
        for name in names:
            self.page.get_by_role("checkbox", name=f"Select {name}", exact=True).check()

    def choose(self, button, files):
        with self.page.expect_file_chooser() as chooser:
            self.button(button).click()
        chooser.value.set_files(files)

    def downloaded(self, link):
        with self.page.expect_download() as download:
            link.click()
        return Path(download.value.path()).read_bytes()

    def rename(self, to):
        self.button("Rename").click()
        self.dialog.get_by_label("New name").fill(to)
        self.button("Rename", self.dialog).click()

    def fill(self, keys):
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda key: self.server.put(self.bucket, key), keys))

    def test_folders_pages_and_search_have_addresses(self):
        bucket = self.new_bucket()
        self.fill(["readme.txt", "holiday/beach.jpg", *(f"logs/{number:03}.log" for number in range(205))])
        self.log_in(page_of(bucket))
        self.check("folder")
        rows = self.page.locator("tbody .name")
        expect(rows).to_have_text(["holiday", "logs", "readme.txt"])
        listings = []
        self.page.on("request", lambda request: "list-type" in request.url and listings.append(request.url))
        self.link("logs").click()
        expect(rows).to_have_count(200)
        self.assertEqual(["max-keys=200" in url for url in listings], [True], "a page costs one short listing")
        self.link("Next page").click()
        expect(rows).to_have_text([f"{number}.log" for number in range(200, 205)])
        self.page.go_back()
        expect(rows).to_have_count(200)
        expect(self.link("Next page")).to_be_in_viewport()
        self.page.get_by_role("searchbox").fill("11")
        expect(rows).to_have_count(10)
        self.page.reload()
        expect(rows).to_have_text([f"{number}.log" for number in range(110, 120)])
        self.page.go_back()
        expect(rows).to_have_count(3)
        self.go(page_of(bucket, prefix="logs/20"))
        expect(rows.first).to_have_text("200.log")
        self.go(page_of(bucket))

        self.select("logs/", "readme.txt")
        self.check("folder-selected")
        self.button("Delete").click()
        self.sees("This deletes 206 objects", self.dialog)
        self.check("delete-question")
        self.server.put(bucket, "logs/after-the-count")
        self.confirm("Delete 206 objects")
        self.assertEqual(self.server.names(bucket), ["holiday/beach.jpg", "logs/after-the-count"])

    def test_odd_names_stay_text(self):
        bucket = self.new_bucket()
        for key in NAMES:
            self.server.put(bucket, key, ascii(key).encode(), Metadata={"note": NAMES[0]}, Tagging="a%20b=c%2B%C3%A9")
        self.log_in(page_of(bucket))
        self.sees("exeU+202Egnp.txt")
        self.sees("␣edge␣")
        self.check("folder-odd-names")
        self.link("a").click()
        self.link("no name").click()
        self.link("b").click()
        for key in NAMES:
            with self.subTest(key):
                self.go(page_of(bucket, "object", key=key))
                self.assertEqual(self.page.get_by_role("group", name="Content").text_content(), ascii(key))
                self.sees(NAMES[0], self.page.locator("dl"))
                self.sees("c+é")
                self.assertEqual(self.downloaded(self.link("Download")), ascii(key).encode())
                self.button("Share").click()
                self.button("Create a link").click()
                if key == "..":
                    self.expected_errors.append("status of 400")
                    self.sees("rename it first")
                else:
                    link = self.dialog.get_by_role("group", name="Link").text_content()
                    # The browser's own parser changes what browsers change.
                    target = self.page.evaluate("link => (({ pathname, search }) => pathname + search)(new URL(link))", link)
                    answer = self.server.send("GET", target, {"host": link.split("/")[2]}, port=self.server.s3_port)
                    self.assertEqual(answer.body, ascii(key).encode())
                self.page.keyboard.press("Escape")
        self.go(page_of(bucket))
        self.select("..")
        self.rename("../moved")
        self.sees("Renamed to ../moved")
        self.assertEqual(self.server.read(bucket, "../moved"), b"'..'")
        self.page.get_by_label("Select all").check()
        self.button("Delete").click()
        self.confirm(f"Delete {len(NAMES)} objects")
        self.assertEqual(self.server.names(bucket), [])
        self.assertEqual(self.page.locator("main img").count(), 0)

    def test_files_and_folders_are_uploaded(self):
        bucket, folder = self.new_bucket(), scratch()
        (folder / "tree/inner/empty").mkdir(parents=True)
        files = {"a b+c%20é漢.txt": b"odd", "nothing": b"", "tree/inner/deep.png": png(4, 4)}
        files.update({f"tree/{number}": b"x" for number in range(105)})
        for name, content in files.items():
            (folder / name).write_bytes(content)
        self.log_in(page_of(bucket))
        self.sees("This bucket is empty")
        self.check("folder-empty")
        self.button("New folder").click()
        self.dialog.get_by_label("Name").fill("new")
        self.confirm("Create")
        self.sees("This folder is empty")
        drag = {"x": 700, "y": 400, "data": {"items": [], "files": [str(path) for path in folder.iterdir()], "dragOperationsMask": 1}}
        tools = self.context.new_cdp_session(self.page)
        for kind in ["dragEnter", "dragOver", "drop"]:
            tools.send("Input.dispatchDragEvent", {"type": kind, **drag})
        self.sees("109 files uploaded")
        self.assertEqual(self.server.names(bucket), sorted(f"new/{name}" for name in ["", "tree/inner/empty/", *files]))
        stored = self.s3.get_object(Bucket=bucket, Key="new/tree/inner/deep.png")
        self.assertEqual((stored["ContentType"], stored["Body"].read()), ("image/png", png(4, 4)))
        self.assertNotIn("CacheControl", stored)
        expect(self.link("tree")).to_be_visible()

        (folder / "nothing").write_text("changed")
        self.choose("Upload files", folder / "nothing")
        self.sees("1 file already exists")
        self.check("upload-exists")
        self.assertEqual(self.server.read(bucket, "new/nothing"), b"")
        self.button("Replace").click()
        self.sees("110 files uploaded")
        self.assertEqual(self.server.read(bucket, "new/nothing"), b"changed")
        self.choose("Upload a folder", folder / "tree/inner")
        self.sees("111 files uploaded")
        self.assertIn("new/inner/deep.png", self.server.names(bucket))

    def test_a_large_file_goes_in_parts_with_retries(self):
        bucket, file = "large", scratch() / "large.bin"
        self.server = self.own(Server("server", "data", "--buckets", bucket)).ready()
        self.s3 = self.server.s3
        file.write_bytes(content := os.urandom(40 * MIB))
        self.log_in(page_of(bucket))
        tools = self.context.new_cdp_session(self.page)
        unlimited = {"offline": False, "latency": 0, "downloadThroughput": -1, "uploadThroughput": -1}
        tools.send("Network.enable")
        tools.send("Network.emulateNetworkConditions", {**unlimited, "uploadThroughput": MIB // 2})
        self.choose("Upload files", file)
        self.sees("MiB of 40 MiB")
        self.expected_errors += ["net::ERR_", "status of 503"]
        self.server.kill()
        tools.send("Network.emulateNetworkConditions", unlimited)
        self.sees("trying again")
        self.server.start()
        self.sees("1 file uploaded")
        self.assertTrue(self.s3.head_object(Bucket=bucket, Key="large.bin")["ETag"].endswith('-3"'))
        self.assertTrue(self.server.read(bucket, "large.bin") == content)
        self.link("large.bin").click()
        self.sees("Each of its 3 parts has")
        self.assertTrue(self.downloaded(self.link("Download")) == content)

        self.server.operate("PUT", f"/buckets/{bucket}?quota={41 * MIB}")
        until("the quota holds", lambda: code_of(lambda: self.server.put(bucket, "probe", bytes(2 * MIB))) == "QuotaExceeded")
        self.go(page_of(bucket, prefix="again/"))
        self.choose("Upload files", file)
        self.sees("1 file has failed")
        self.sees("quota", self.page.get_by_role("region", name="Uploads"))
        self.check("upload-failed")
        self.button("Cancel").click()
        until("the parts are removed", lambda: not self.s3.list_multipart_uploads(Bucket=bucket).get("Uploads"))

    @unittest.skipUnless(os.environ.get("LODE_TEST_ALL"), "it writes 15 GiB")
    def test_five_gibibytes_do_not_fill_the_memory(self):
        def memory():
            processes = self.context.browser.new_browser_cdp_session().send("SystemInfo.getProcessInfo")["processInfo"]
            lines = [line for process in processes for line in Path(f"/proc/{process['id']}/status").read_text().splitlines()]
            return sum(int(line.split()[1]) for line in lines if line.startswith(("RssAnon", "RssShmem"))) * 1024

        bucket, file = self.new_bucket(), scratch() / "huge.bin"
        with file.open("wb") as written:
            for at in range(0, 5 << 30, 16 * MIB):
                written.seek(at)
                written.write(str(at).encode())
            written.truncate(5 << 30)
        self.log_in(page_of(bucket))
        before, most, end = memory(), 0, time.monotonic() + 1200
        self.choose("Upload files", file)
        while not self.page.get_by_text("1 file uploaded").count():
            self.assertLess(time.monotonic(), end)
            most = max(most, memory())
            self.page.wait_for_timeout(500)
        print(f"the browser has grown by {(most - before) // MIB} MiB")
        self.assertLess(most - before, 300 * MIB)
        with file.open("rb") as parts:
            digests = b"".join(hashlib.md5(part).digest() for part in iter(lambda: parts.read(16 * MIB), b""))
        self.assertEqual(self.s3.head_object(Bucket=bucket, Key="huge.bin")["ETag"], f'"{hashlib.md5(digests).hexdigest()}-320"')
        self.s3.delete_object(Bucket=bucket, Key="huge.bin")

    def test_previews_show_and_nothing_stored_runs(self):
        bucket = self.new_bucket()
        self.log_in(page_of(bucket))
        record = """async () => {
            const canvas = document.createElement("canvas"), pen = canvas.getContext("2d"), parts = [];
            const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: "video/webm;codecs=vp8" });
            recorder.ondataavailable = ({ data }) => parts.push(data);
            recorder.start(50);
            for (let x = 0; new Blob(parts).size < 1000; x++) {
                pen.fillStyle = `hsl(${x * 9} 80% 50%)`;
                pen.fillRect(0, 0, 300, 150);
                await new Promise(requestAnimationFrame);
            }
            await new Promise(stopped => { recorder.onstop = stopped; recorder.stop() });
            return [...new Uint8Array(await new Blob(parts).arrayBuffer())];
        }"""
        media = {
            "picture.png": (png(640, 400), "img", "naturalWidth", 640),
            "drawing.svg": (SVG.encode(), "img", "naturalWidth", 90),
            "sound.wav": (silence(2), "audio", "duration", 2),
            "film.webm": (bytes(self.page.evaluate(record)), "video", "videoWidth", 300),
        }
        for key, (content, tag, fact, value) in media.items():
            self.server.put(bucket, key, content)
            self.go(page_of(bucket, "object", key=key))
            expect(self.page.locator(f".preview {tag}")).to_have_js_property(fact, value)
            if key == "picture.png":
                self.sees("It has 3 copies")
                expect(self.page.locator(".holders li")).to_have_text([f"{self.server.folder}/d{number}" for number in (1, 2, 3)])
                self.check("object-picture")
        packed = gzip.compress("größer".encode())
        texts = {
            "page.html": (SCRIPT.encode(), {"ContentType": "text/html"}, SCRIPT),
            "page.pdf": (SCRIPT.encode(), {"ContentType": "text/html", "ContentDisposition": "inline"}, SCRIPT),
            "windows.txt": ("größer".encode("utf-16"), {}, "größer"),
            "packed.json": (packed, {"ContentEncoding": "gzip"}, "größer"),
        }
        for key, (content, headers, shown) in texts.items():
            self.server.put(bucket, key, content, **headers)
            self.go(page_of(bucket, "object", key=key))
            expect(self.page.get_by_role("group", name="Content")).to_have_text(shown)
            self.assertEqual(self.downloaded(self.link("Download")), content)
        self.check("object-text")

        # Somebody opens the address of a preview, or changes it.
        self.go(page_of(bucket, "object", key="drawing.svg"))
        address = self.page.locator(".preview img").evaluate("picture => picture.src")
        with self.page.expect_download():
            self.page.evaluate("address => { location = address }", address)
        self.expected_errors.append("status of 403")
        for changed in [address.replace("attachment", "inline"), address.replace("image%2Fsvg%2Bxml", "text%2Fhtml")]:
            self.assertEqual(self.page.goto(changed).status, 403)
        self.page.goto(self.url)
        self.assertIsNone(self.page.evaluate("localStorage.ran"))

    def test_renaming_keeps_all_and_overwrites_nothing(self):
        bucket = self.new_bucket()
        kept = {"ContentType": "text/csv", "Metadata": {"by": "me"}, "ServerSideEncryption": "AES256", "StorageClass": "STANDARD_IA"}
        self.server.put(bucket, "old/a.csv", b"a", Tagging="kind=table", **kept)
        self.fill(["old/inner/b", "taken"])
        self.log_in(page_of(bucket))
        self.select("old/")
        self.rename("old/inner")
        self.sees("cannot move into itself")
        self.server.put(bucket, "new/other")
        self.dialog.get_by_label("New name").fill("new")
        self.button("Rename", self.dialog).click()
        self.dialog.get_by_label("Merge").check()
        self.s3.delete_object(Bucket=bucket, Key="new/other")
        self.expected_errors.append("net::ERR_")

        def lose_the_answer(route):
            route.fetch(
                url=route.request.url.replace(HOST, "127.0.0.1"),
                headers=route.request.all_headers() | {"origin": f"http://127.0.0.1:{self.server.port}"},
            )
            route.abort()

        self.page.route(lambda url: url.endswith("/new/a.csv"), lose_the_answer, times=1)
        self.confirm("Rename")
        self.assertEqual(self.server.names(bucket), ["new/a.csv", "new/inner/b", "taken"])
        self.go(page_of(bucket, "object", key="new/a.csv"))
        self.rename("taken")
        self.sees("already exists")
        self.assertEqual(self.server.read(bucket, "taken"), b"text")
        self.dialog.get_by_label("New name").fill("b.csv")
        self.confirm("Rename")
        expect(self.page.get_by_role("heading", level=1)).to_have_text("b.csv")
        head = self.s3.head_object(Bucket=bucket, Key="b.csv")
        self.assertEqual({name: head[name] for name in kept}, kept)
        self.sees("table")
        self.button("Delete").click()
        self.server.put(bucket, "b.csv", b"written while the question is open")
        self.button("Delete 1 object").click()
        self.sees("it was modified in the meantime")
        self.page.reload()
        self.button("Delete").click()
        self.confirm("Delete 1 object")
        expect(self.link("taken")).to_be_visible()
        self.assertEqual(self.server.names(bucket), ["new/inner/b", "taken"])

    def test_versions_tags_and_locks(self):
        bucket = self.new_bucket(ObjectLockEnabledForBucket=True)
        about = {"Bucket": bucket, "Key": "report.txt"}
        first, _ = [self.server.put(bucket, "report.txt", text)["VersionId"] for text in (b"first", b"second")]
        self.server.put(bucket, "report.txt.bak")
        self.log_in(page_of(bucket, "object", key="report.txt"))
        self.button(f"Restore version {first}").click()
        expect(self.page.get_by_role("group", name="Content")).to_have_text("first")
        self.assertEqual(self.server.read(bucket, "report.txt"), b"first")
        self.button(f"Remove version {first}").click()
        self.confirm("Remove")
        self.assertEqual(code_of(lambda: self.s3.get_object(**about, VersionId=first)), "NoSuchVersion")

        self.button("Edit the tags").click()
        self.page.get_by_label("Tag key").fill("größe")
        self.page.get_by_label("Tag value").fill("a+b c")
        self.confirm("Save")
        self.assertEqual(self.s3.get_object_tagging(**about)["TagSet"], [{"Key": "größe", "Value": "a+b c"}])
        self.sees("a+b c")
        self.button("Set retention").click()
        self.dialog.get_by_label("Until").fill("2090-01-02")
        self.confirm("Lock")
        retention = self.s3.get_object_retention(**about)["Retention"]
        self.assertEqual((retention["Mode"], str(retention["RetainUntilDate"])[:19]), ("GOVERNANCE", "2090-01-02 23:59:59"))
        self.sees("Governance until")
        self.button("Place a legal hold").click()
        expect(self.button("Lift the legal hold")).to_be_visible()
        self.assertEqual(self.s3.get_object_legal_hold(**about)["LegalHold"]["Status"], "ON")
        self.check("object-versions")
        self.button(f"Remove version {self.s3.head_object(**about)['VersionId']}").click()
        self.button("Remove", self.dialog).click()
        expect(self.dialog.get_by_role("alert")).to_contain_text("lock", ignore_case=True)

        self.s3.delete_object(**about)
        self.s3.delete_object(**about)
        self.page.reload()
        self.sees("This object is deleted")
        self.check("object-deleted")
        self.button("Undo the deletion").click()
        self.sees("report.txt was restored")
        self.assertEqual(self.server.read(bucket, "report.txt"), b"first")
        self.s3.delete_object(**about)
        self.go(page_of(bucket))
        self.page.get_by_label("Show deleted").check()
        self.button("Restore report.txt").click()
        expect(self.page.get_by_role("link", name="Download report.txt", exact=True)).to_be_visible()
        self.assertEqual(self.server.read(bucket, "report.txt"), b"first")

    def test_restoring_asks_first_if_it_overwrites_for_good(self):
        bucket = self.new_bucket()
        for status in ["Enabled", "Suspended"]:
            self.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})
            self.server.put(bucket, "a", status.encode())
        self.log_in(page_of(bucket, "object", key="a"))
        self.button("Restore version 1").click()
        self.sees("overwritten permanently")
        self.assertEqual(self.server.read(bucket, "a"), b"Suspended")
        self.confirm("Restore")
        self.assertEqual(self.server.read(bucket, "a"), b"Enabled")

    def test_a_bucket_that_a_lock_keeps_gets_no_deleted_object_back(self):
        bucket = self.new_bucket(ObjectLockEnabledForBucket=True)
        self.server.put(bucket, "a", ObjectLockLegalHoldStatus="ON")
        self.s3.delete_object(Bucket=bucket, Key="a")
        self.log_in(page_of(bucket, "settings"))
        self.button("Delete the bucket").click()
        self.dialog.get_by_label("Type the name").fill(bucket)
        self.button("Delete the bucket", self.dialog).click()
        self.sees("1 could not be deleted")
        self.assertEqual(self.server.names(bucket), [])
