"""The MD5 of uploads that arrive together, and so may be hashed together."""

import base64
import hashlib
import os
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness import Store, client, code_of

SIZES = [64 << 10, 100_001, 300_063, 1 << 20, (1 << 20) + 1] * 4 + [(9 << 20) + 7] * 2


class Digests(unittest.TestCase):
    def test_each_body_gets_its_own_etag_and_a_wrong_md5_stores_nothing(self) -> None:
        store = Store()
        self.addCleanup(store.stop)
        s3 = client(store.url, max_pool_connections=len(SIZES))
        s3.create_bucket(Bucket="digests")

        def put(number: int, size: int) -> None:
            body, name = os.urandom(size), {"Bucket": "digests", "Key": str(number)}
            md5 = hashlib.md5(body)
            announced = base64.b64encode(md5.digest()).decode()
            self.assertEqual(code_of(s3.put_object, **name, Body=body[::-1], ContentMD5=announced), "BadDigest")
            stored = s3.put_object(**name, Body=body, ContentMD5=announced, IfNoneMatch="*")
            self.assertEqual(stored["ETag"], f'"{md5.hexdigest()}"')

        with ThreadPoolExecutor(len(SIZES)) as pool:
            list(pool.map(put, range(len(SIZES)), SIZES))
