"""Documents in request bodies must be cheap to receive and to parse. Some are parsed before their request is authorized."""

import base64
import hashlib
import json
import re
import select
import socket
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit

from callers import session
from harness import HTTP, Store, signed, until
from test_zip import ask


class Bodies(unittest.TestCase):
    def setUp(self):
        self.store = Store("disk", "--audit-log", "audit", "--held-memory", "16MiB")
        self.addCleanup(self.store.kill)
        self.store.s3.create_bucket(Bucket="files")
        self.key = self.store.user("eve", "writeonly")

    def peak_bytes(self):
        return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{self.store.child.pid}/status").read_text())[1]) * 1024

    def test_stalled_documents_share_a_budget_and_give_way(self):
        url = urlsplit(self.store.s3.generate_presigned_url("put_bucket_tagging", {"Bucket": "files", "Tagging": {"TagSet": []}}))
        head = f"PUT {url.path}?{url.query} HTTP/1.1\r\nHost: {url.netloc}\r\nContent-Length: {2 << 20}\r\n\r\n"
        request = head.encode() + b" " * 2_000_000

        def stall(connection):
            with suppress(OSError):
                connection.sendall(request)

        connections = [self.enterContext(socket.create_connection((url.hostname, url.port), timeout=1)) for _ in range(80)]
        before = self.peak_bytes()
        with ThreadPoolExecutor(len(connections)) as pool:
            pool.map(stall, connections)
        refused = until("a stalled client must give way", lambda: select.select(connections, [], [], 0)[0])
        self.assertEqual(refused[0].recv(12), b"HTTP/1.1 503")
        # This document needs memory, too, and has the same access key.
        objects = [{"Key": f"{number:0200}"} for number in range(100)]
        self.assertEqual(len(self.store.s3.delete_objects(Bucket="files", Delete={"Objects": objects})["Deleted"]), 100)
        self.assertLess(self.peak_bytes() - before, 96 << 20)

    def test_json_that_would_swell_is_refused_before_it_is_parsed(self):
        before = self.peak_bytes()
        for text, reason in [('{"a":' * 500_000 + "0" + "}" * 500_000, "levels"), ('{"users":[' + "0," * 1_500_000 + "0]}", "values")]:
            self.assertIn(reason, json.dumps(self.store.call("POST", "apply", {"text": text})))
        self.assertIn("objects", json.dumps(self.store.call("POST", "apply", {"text": [{"a": 0}] * 300_000})))
        self.assertLess(self.peak_bytes() - before, 48 << 20)

    def test_a_refused_zip_takes_no_more_memory_than_it_reserves(self):
        headers = session(self.store, self.key)
        body = 'selection={"bucket":"files","names":[' + '"a",' * 2_000_000 + '"a"]}'
        before = self.peak_bytes()
        self.assertEqual(HTTP.request("POST", f"{self.store.console}/console/zip", body=body, headers=headers).status, 400)
        self.assertLess(self.peak_bytes() - before, 4 * len(body))

    def test_a_refused_zip_does_not_flood_the_audit_log(self):
        names = [f'{number}",,\\' for number in range(10_000)]
        self.assertEqual(ask(self.store, self.key, folder="f" * 1000 + "/", names=names, file="a.zip").status, 403)
        log = self.store.folder / "audit"
        until("the refusal is logged", lambda: re.search(r"f{1000}.*\n", log.read_text()))
        self.assertLess(log.stat().st_size, 200_000)

    def test_xml_with_many_attributes_is_refused_before_it_is_parsed(self):
        def delete(text):
            body = text.encode()
            digest = base64.b64encode(hashlib.md5(body).digest()).decode()
            return signed("POST", f"{self.store.url}/files?delete=", body=body, headers={"Content-MD5": digest})

        attributes = " ".join(f"a{number} = '>'" for number in range(20))
        for text in (f"<Delete {attributes}/>", "".join(f'<a xmlns:n{number}="u">' for number in range(20)), f'<a xmlns="{"u" * 2000}"/>'):
            self.assertIn(b"too many or too long attributes", delete(text).data)
        entry = f'<Object xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Key>{attributes}</Key></Object>'
        self.assertEqual(delete(f"<Delete>{entry * 20}</Delete>").status, 200)
