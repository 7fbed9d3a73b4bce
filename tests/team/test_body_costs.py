"""Bodies that name the objects of a request are parsed before it is authorized, so parsing them must be cheap."""

import base64
import hashlib
import re
import unittest
from pathlib import Path

from callers import session
from harness import HTTP, Store, signed, until
from test_zip import ask


class Bodies(unittest.TestCase):
    def setUp(self):
        self.store = Store("disk", "--audit-log", "audit")
        self.addCleanup(self.store.kill)
        self.store.s3.create_bucket(Bucket="files")
        self.key = self.store.user("eve", "writeonly")

    def peak_bytes(self):
        return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{self.store.child.pid}/status").read_text())[1]) * 1024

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
