"""The console's zip of a folder or a selection."""

import io
import json
import os
import re
import subprocess
import time
import unittest
import zipfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import quote, urlencode

import pytest
import urllib3
from callers import give, session
from harness import HTTP, LODE, ROOT, Store, policy, until

MIB = 1 << 20


def ask(store: Store, key: tuple[str, str] = ROOT, query: str = "", **selection: object) -> urllib3.BaseHTTPResponse:
    """Sends the form as a browser does. The answer is not read yet."""
    headers = session(store, key) | {"Content-Type": "application/x-www-form-urlencoded"}
    url = f"{store.console}/console/zip?{urlencode({'x-lode-session': headers.pop('X-Lode-Session')})}{query}"
    body = urlencode({"selection": json.dumps({"bucket": "files"} | selection, ensure_ascii=False)})
    return HTTP.request("POST", url, body=body, headers=headers, preload_content=False)


def unpacked(answer: urllib3.BaseHTTPResponse) -> dict[str, bytes]:
    assert answer.status == 200, answer.data
    with zipfile.ZipFile(io.BytesIO(answer.read())) as archive:
        assert len(set(archive.namelist())) == len(archive.namelist())
        return {name: archive.read(name) for name in archive.namelist()}


def new_store() -> Store:
    key = subprocess.check_output([LODE, "encryption-key"], text=True).strip()
    store = Store("disk", "--audit-log", "audit", variables={"LODE_ENCRYPTION_KEY": key, "LODE_NO_AUTO_ENCRYPTION": "on"})
    store.s3.create_bucket(Bucket="files")
    return store


def put(store: Store, folder: str, objects: dict[str, bytes]) -> None:
    """Through the console, where no client changes `..` or `//` in a name."""
    headers = session(store, ROOT)

    def one(name: str) -> int:
        return HTTP.request("PUT", f"{store.console}/console/s3?/files/{quote(folder + name)}", body=objects[name], headers=headers).status

    with ThreadPoolExecutor(8) as pool:
        assert set(pool.map(one, objects)) == {200}


def put_large(store: Store, name: str, parts: int) -> None:
    """Its parts of 16 MiB all refer to the same stored bytes."""
    put(store, "", {"part": os.urandom(16 * MIB)})
    upload = {"Bucket": "files", "Key": name}
    upload["UploadId"] = store.s3.create_multipart_upload(**upload)["UploadId"]
    copied = {number: store.s3.upload_part_copy(**upload, PartNumber=number, CopySource="files/part") for number in range(1, parts + 1)}
    listed = [{"PartNumber": number, "ETag": part["CopyPartResult"]["ETag"]} for number, part in copied.items()]
    store.s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": listed})


class Zip(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.store = new_store()
        cls.addClassCleanup(cls.store.kill)

    def test_a_folder_and_a_selection(self) -> None:
        store, objects = self.store, {"a+b &.txt": b"a", "empty": b"", "new/": b"", "日本/é.bin": os.urandom(MIB + 1)}
        put(store, "été/", objects | {"": b""})
        put(store, "", {"été-beside": b"no"})
        for name, size in [("secret/empty", 0), ("secret/small", 100), ("secret/large", 3 * MIB)]:
            objects[name] = os.urandom(size)
            store.s3.put_object(Bucket="files", Key=f"été/{name}", Body=objects[name], ServerSideEncryption="AES256")
        answer = ask(store, folder="été/")
        self.assertEqual(answer.headers["Content-Disposition"], "attachment; filename=\"_t_.zip\"; filename*=UTF-8''%C3%A9t%C3%A9.zip")
        self.assertEqual(unpacked(answer), objects)
        counted = {"files": 6, "bytes": sum(map(len, objects.values())), "is_complete": True}
        self.assertEqual(ask(store, query="&check=1", folder="été/").json(), counted)
        self.assertEqual(list(unpacked(ask(store, folder="été/", names=["日本/", "empty", "日本/é.bin"]))), ["empty", "日本/é.bin"])
        until("the audit log has it", lambda: '"objects":[{"key":"été/empty"},{"key":"été/日本/"}]' in (store.folder / "audit").read_text())

    def test_names_are_safe_and_none_is_lost(self) -> None:
        names = {
            "../../up": "__/__/up",
            "/root": "_/root",
            "C:\\Windows\\a": "C__Windows_a",
            "READ.me": "READ.me",
            "read.me": "read (2).me",
            "both": "both",
            "both/inner": "both (2)/inner",
            "full/": "full/_",
            "line\nend": "line_end",
            "nul.txt": "_nul.txt",
            "x" * 300 + ".jpg": "x" * 251 + ".jpg",
        }
        put(self.store, "odd/", {name: name.encode() for name in names})
        for selected in [[], list(names)]:
            self.assertEqual(unpacked(ask(self.store, folder="odd/", names=selected)), {new: old.encode() for old, new in names.items()})

    def test_more_than_a_thousand_long_names(self) -> None:
        objects = {("é" * 126 + "/") * 4 + str(number): b"%d" % number for number in range(1001)}
        put(self.store, "long/", objects)
        for selected in [[], list(objects)]:
            self.assertEqual(unpacked(ask(self.store, folder="long/", names=selected)), objects)

    def test_rights_hold_for_each_object(self) -> None:
        store = self.store
        put(store, "team/", {"open/a": b"a", "private": b"b"})
        rights = policy(("Allow", "s3:ListBucket", "files"), ("Allow", "s3:GetObject", "files/*"), ("Deny", "s3:*", "files/team/private"))
        rights["Statement"][0]["Condition"] = {"StringLike": {"s3:prefix": "team/*"}}
        ada = store.user("ada", rights)
        self.assertEqual(unpacked(ask(store, ada, folder="team/open/")), {"a": b"a"})
        for selection, status, said in [
            ({"names": ["team/private"]}, 403, "files/team/private: "),
            ({"folder": "team/", "query": "&check=1"}, 403, "files/team/private: "),
            ({}, 403, "files/: "),
            ({"names": ["missing"]}, 404, "files/missing: "),
            ({"folder": "team/missing/"}, 404, "no objects"),
            ({"folder": "team"}, 400, "Send a form"),
        ]:
            answer = ask(store, ada, **selection)
            self.assertEqual(answer.status, status, selection)
            self.assertRegex(answer.data.decode(), f"(?m)^<Error>.*{said}")
        self.assertEqual(ask(store, bucket="lode.buckets").status, 403)
        with self.assertRaises(urllib3.exceptions.ProtocolError):
            ask(store, ada, folder="team/").read()

    def test_changes_during_a_download(self) -> None:
        store, bob = self.store, self.store.user("bob", "readwrite")
        # The sockets cannot hold this one, so both downloads wait within it.
        put_large(store, "busy/a", 4)
        put(store, "busy/", {"deleted": b"old", "replaced": b"old"})
        whole, cut = ask(store, folder="busy/"), ask(store, bob, folder="busy/")
        store.s3.delete_object(Bucket="files", Key="busy/deleted")
        put(store, "busy/", {"replaced": b"newer"})
        give(store, "bob")
        self.assertEqual({name: len(content) for name, content in unpacked(whole).items()}, {"a": 64 * MIB, "replaced": 5})
        received = io.BytesIO()
        with self.assertRaises(urllib3.exceptions.ProtocolError):
            received.writelines(cut.stream())
        self.assertRaises(zipfile.BadZipFile, zipfile.ZipFile, received)


@pytest.mark.alone
class Memory(unittest.TestCase):
    def test_a_large_folder_takes_little_memory(self) -> None:
        """With --all: 10,000 files and 5 GiB. One file, and the places of the later ones, need more than 32 bits."""
        is_all = bool(os.environ.get("LODE_TEST_ALL"))
        files, parts = (10_000, 260) if is_all else (100, 8)
        store = new_store()
        self.addCleanup(store.kill)
        put_large(store, "all/5-large", parts)
        put(store, "all/", dict.fromkeys((f"{number % 100}/{number}" for number in range(1, files)), os.urandom(100 << 10)))
        # Otherwise the download could use what the uploads have freed.
        store.stop()
        store.start()

        def memory(name: str) -> int:
            return int(re.findall(rf"{name}:\s*(\d+)", Path(f"/proc/{store.child.pid}/status").read_text())[0]) << 10

        file, before, began = store.folder / "all.zip", memory("VmRSS"), time.monotonic()
        self.addCleanup(file.unlink)
        with file.open("wb") as saved:
            saved.writelines(ask(store, folder="all/").stream(MIB))
        growth, seconds = memory("VmHWM") - before, time.monotonic() - began
        with zipfile.ZipFile(file) as archive:
            self.assertEqual((len(archive.namelist()), archive.getinfo("5-large").file_size), (files, parts * 16 * MIB))
            if is_all:
                print(f"a zip of {file.stat().st_size // MIB} MiB in {seconds:.0f} s; the server grew by {growth / MIB:.1f} MiB")
                self.assertGreater(file.stat().st_size, 5 << 30)
                subprocess.run(["unzip", "-tq", file], check=True)
            else:
                self.assertIsNone(archive.testzip())
        self.assertLess(growth, 50 * MIB)
