"""A write that is under way while versioning is suspended."""

import http.client
import unittest
from urllib.parse import urlsplit

from harness import LIMIT, Store
from importing import set_versioning


class Suspension(unittest.TestCase):
    def test_an_upload_is_not_told_an_id_that_it_has_not_got(self) -> None:
        store = Store("disk", "--buckets=photos")
        self.addCleanup(store.kill)
        set_versioning(store.s3, "photos")
        url = urlsplit(store.s3.generate_presigned_url("put_object", {"Bucket": "photos", "Key": "a"}))
        upload = http.client.HTTPConnection(url.netloc, timeout=LIMIT)
        self.addCleanup(upload.close)
        upload.request("PUT", f"{url.path}?{url.query}", headers={"content-length": "1", "expect": "100-continue"})
        # The server has read the bucket's settings when it asks for the body.
        self.assertIn(b"100 Continue", upload.sock.recv(1000))

        set_versioning(store.s3, "photos", "Suspended")
        upload.send(b"a")
        response = upload.getresponse()
        (version,) = store.s3.list_object_versions(Bucket="photos")["Versions"]
        self.assertEqual((response.status, response.getheader("x-amz-version-id", "null")), (200, version["VersionId"]))
