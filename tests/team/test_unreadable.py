"""`lode unreadable` names exactly the objects that cannot be read."""

import json
import os
import re
import unittest

from botocore.exceptions import ClientError
from harness import IS_ALL, Store, until
from postgres import Cluster, database

MARK = b"this will be corrupted"


def corrupt(store: Store) -> None:
    """Changes one byte in each stored copy of the mark."""
    for file in [*store.folder.glob("**/segments/*"), *store.folder.glob("**/blobs/*/*")]:
        content = file.read_bytes()
        if MARK in content:
            file.write_bytes(content.replace(MARK, MARK.capitalize()))


def upload(store: Store, key: str, last_part: bytes) -> None:
    place = {"Bucket": "photos", "Key": key}
    place["UploadId"] = store.s3.create_multipart_upload(**place)["UploadId"]
    bodies = enumerate([bytes(5 << 20), last_part], 1)
    parts = [{"PartNumber": number, "ETag": store.s3.upload_part(**place, PartNumber=number, Body=body)["ETag"]} for number, body in bodies]
    store.s3.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})


def unreadable(store: Store, status: int) -> list[dict]:
    *objects, summary = map(json.loads, store.lode("unreadable", "--json", status=status).splitlines())
    assert summary["unreadable"] == len(objects), summary
    return sorted(objects, key=lambda one: one["key"])


class Unreadable(unittest.TestCase):
    def check_corruption(self, store: Store) -> None:
        self.addCleanup(store.kill)
        store.s3.create_bucket(Bucket="photos")
        store.s3.put_object(Bucket="photos", Key="small", Body=MARK)
        upload(store, "parts", MARK)
        upload(store, "intact", b"intact")
        self.assertEqual(unreadable(store, 0), [])

        store.stop()
        corrupt(store)
        store.start()
        with self.assertRaisesRegex(ClientError, "lode unreadable") as refused:
            store.s3.get_object(Bucket="photos", Key="small")
        self.assertNotIn("in a moment", str(refused.exception))
        self.assertEqual([one["key"] for one in unreadable(store, 5)], ["parts", "small"])
        self.assertIn("s3://photos/parts\n", store.lode("unreadable", status=5))

        store.s3.delete_object(Bucket="photos", Key="parts")
        store.admin("PUT", "set-undo-window", bucket="photos", seconds=3600)
        store.s3.put_object(Bucket="photos", Key="small", Body=b"from a backup")
        self.assertEqual(unreadable(store, 0), [])
        self.assertIn("kept versions that lack their data or encryption key: 1.", store.lode("unreadable"))

    def test_a_corrupt_only_copy_and_a_corrupt_part(self):
        self.check_corruption(Store())

    @unittest.skipUnless(IS_ALL, "waits for the first copy check")
    def test_the_warning_ends_with_the_damaged_objects(self):
        store = Store("disk", "--buckets", "photos")
        self.addCleanup(store.kill)
        for key, body in [("replaced", MARK), ("deleted", MARK + bytes(2 << 20)), ("intact", b"intact")]:
            store.s3.put_object(Bucket="photos", Key=key, Body=body)
        store.stop()
        corrupt(store)
        store.start()
        disk = json.loads(store.lode("status", "--json"))["data_servers"][0]["address"]
        self.assertIn("2 damaged", store.lode("scrub", disk, status=1))

        def status() -> str:
            return store.lode("status")

        until("the copy check misses the objects", lambda: "Some data cannot be read" in status())
        until("their repairs have ended", lambda: "cannot be repaired now" in status())
        store.s3.put_object(Bucket="photos", Key="replaced", Body=b"from a backup")
        store.s3.delete_object(Bucket="photos", Key="deleted")
        until("only a notice is left", lambda: not re.search("WARNING|CRITICAL", status()))
        self.assertIn("has since been removed", status())

    def test_a_missing_encryption_key(self):
        store = Store("disk", "--buckets", "photos")
        self.addCleanup(store.kill)
        old_key, new_key = (store.lode("encryption-key").strip() for _ in range(2))

        def restart_with(*keys: str) -> None:
            store.stop()
            (store.folder / "keys").touch(0o600)
            (store.folder / "keys").write_text("\n".join(keys))
            store.words = ["disk", "--encryption-key", "keys", "--no-auto-encryption"] if keys else ["disk"]
            store.start()

        restart_with(old_key)
        store.s3.put_object(Bucket="photos", Key="plain", Body=b"a")
        store.s3.put_object(Bucket="photos", Key="customer", Body=b"a", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
        store.s3.put_object(Bucket="photos", Key="old", Body=b"a", ServerSideEncryption="AES256")
        store.s3.put_object(Bucket="photos", Key="empty", Body=b"", ServerSideEncryption="AES256")
        store.lode("bucket", "set", "photos", "--undo", "1h")
        store.s3.put_object(Bucket="photos", Key="kept", Body=b"a", ServerSideEncryption="AES256")
        store.s3.delete_object(Bucket="photos", Key="kept")
        restart_with(new_key)
        self.assertIn("kept versions that lack their data or encryption key: 1.", store.lode("unreadable", status=4))
        store.s3.put_object(Bucket="photos", Key="new", Body=b"a", ServerSideEncryption="AES256")
        self.assertEqual([(one["key"], one["lacks_encryption_key"]) for one in unreadable(store, 4)], [("old", True)])
        self.assertIn("s3://photos/old\tits encryption key is missing\n", store.lode("unreadable", status=4))
        restart_with()
        self.assertEqual([one["key"] for one in unreadable(store, 4)], ["new", "old"])
        restart_with(new_key, old_key)
        self.assertEqual(unreadable(store, 0), [])

    @unittest.skipUnless(IS_ALL, "runs with tests/run --all")
    def test_the_same_with_postgresql(self):
        self.check_corruption(Cluster(database("unreadable")))

    @unittest.skipUnless(IS_ALL, "runs with tests/run --all")
    def test_too_few_shards_of_an_old_version_on_a_later_page(self):
        store = Store("d1", "d2", "d3", "--buckets", "photos")
        self.addCleanup(store.kill)
        for number in range(600):
            store.s3.put_object(Bucket="photos", Key=str(number), Body=b"small")
        store.s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
        version = store.s3.put_object(Bucket="photos", Key="coded", Body=os.urandom(2 << 20))["VersionId"]
        store.s3.delete_object(Bucket="photos", Key="coded")

        store.stop()
        store.words = ["d1", "d2"]
        store.start()
        self.assertEqual(unreadable(store, 0), [])
        store.stop()
        for shard in store.folder.glob("d2/**/blobs/*/*"):
            shard.unlink()
        store.start()
        self.assertEqual([(one["key"], one["version_id"]) for one in unreadable(store, 4)], [("coded", version)])
