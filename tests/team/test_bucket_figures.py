"""Objects, versions and unfinished uploads are separate figures, and are the same in every place that shows them."""

import json
import unittest

from harness import IS_ALL, ROOT, Store, until
from postgres import Cluster, database
from replicating import metrics

PART_BYTES = 5 << 20


def upload_part(store, key):
    about = {"Bucket": "photos", "Key": key}
    about["UploadId"] = store.s3.create_multipart_upload(**about)["UploadId"]
    part = store.s3.upload_part(**about, PartNumber=1, Body=bytes(PART_BYTES))
    return about, {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}


class OnSqlite(unittest.TestCase):
    @staticmethod
    def start():
        return Store()

    def test_all_places_agree(self):
        store = self.start()
        self.addCleanup(store.stop)
        store.lode("bucket", "create", "photos", "--versioning")
        for key in ("a/twice", "a/twice", "a/deleted"):
            store.s3.put_object(Bucket="photos", Key=key, Body=bytes(100))
        store.s3.delete_object(Bucket="photos", Key="a/deleted")
        finished, parts = upload_part(store, "a/finished")
        store.s3.complete_multipart_upload(**finished, MultipartUpload=parts)
        upload_part(store, "b/unfinished")
        # `lode du` reads 32 uploads at a time.
        for _ in range(33):
            store.s3.create_multipart_upload(Bucket="photos", Key="c/empty")
        all_bytes = 2 * PART_BYTES + 300
        expected = {"objects": 2, "versions": 4, "uploads": 34, "bytes": all_bytes, "upload_bytes": PART_BYTES}

        listed = json.loads(store.lode("bucket", "list", "--json"))["buckets"]
        photos = next(bucket for bucket in listed if bucket["name"] == "photos")
        self.assertEqual({name: photos.get(name) for name in expected}, expected)
        self.assertEqual(sum(bucket["bytes"] for bucket in listed), all_bytes)
        self.assertRegex(store.lode("bucket", "list"), r"photos +2 +2 +34 +10.0 MiB")
        self.assertIn("10.0 MiB; objects: 2, old versions: 2, unfinished uploads: 34 (5.0 MiB)", store.lode("bucket", "show", "photos"))

        du = json.loads(store.lode("du", "s3://photos", "--json"))
        total = du["total"]
        self.assertEqual([total[name] for name in ("objects", "old_versions", "uploads", "upload_bytes")], [2, 2, 34, PART_BYTES])
        self.assertEqual(total["bytes"] + total["old_bytes"] + total["upload_bytes"], all_bytes)
        self.assertEqual({row["name"]: row["uploads"] for row in du["folders"]}, {"a/": 0, "b/": 1, "c/": 33})
        self.assertRegex(store.lode("du", "s3://photos/b/"), r"5.0 MiB +0 +0 B +0 +0 B +1 +5.0 MiB .* all of")

        space = json.loads(store.lode("status", "--json"))["space"]
        self.assertEqual([space[name] for name in ("objects", "versions", "uploads", "used_bytes")], [2, 4, 34, all_bytes])

        usage = store.admin("GET", "datausageinfo")["bucketsUsageInfo"]["photos"]
        names = ("objectsCount", "versionsCount", "uploadsCount", "size", "uploadsSize")
        self.assertEqual([usage[name] for name in names], list(expected.values()))

        names = ("objects", "versions", "uploads", "size_bytes", "upload_bytes")
        lines = {f'lode_bucket_{name}{{bucket="photos"}} {value}' for name, value in zip(names, expected.values(), strict=True)}
        until("the metrics agree", lambda: lines <= set(metrics(store).splitlines()))
        self.assertNotIn('bucket="lode.', metrics(store))

        # Old versions stay after their limit is lowered, until background maintenance removes them.
        store.lode("bucket", "create", "limited")
        store.lode("bucket", "set", "limited", "--old-versions", "5", "--yes")
        for _ in range(3):
            store.s3.put_object(Bucket="limited", Key="a")
        store.lode("bucket", "set", "limited", "--old-versions", "0", "--yes")
        self.assertRegex(store.lode("bucket", "list"), r"limited +1 +[012] +0 +0 B")

    @unittest.skipUnless(IS_ALL, "runs with tests/run --all")
    def test_a_count_goes_through_several_pages(self):
        def figures():
            buckets = json.loads(store.lode("bucket", "list", "--json"))["buckets"]
            photos = next(bucket for bucket in buckets if bucket["name"] == "photos")
            return photos["objects"], photos["versions"], photos.get("estimated", False)

        store = self.start()
        self.addCleanup(store.stop)
        store.lode("bucket", "create", "photos", "--versioning")
        keys = {"AWS_ACCESS_KEY_ID": ROOT[0], "AWS_SECRET_ACCESS_KEY": ROOT[1]}
        options = ["--size=1B", "--keys=400", "--count=1100", "--clients=64", "--choose=in-turn", "--keep", "--no-verify"]
        store.lode("bench", "put", "--s3", f"{store.url}/photos", *options, variables=keys)
        versions = sum(len(page["Versions"]) for page in store.s3.get_paginator("list_object_versions").paginate(Bucket="photos"))
        self.assertGreater(versions, 1000)
        until("the count has ended", lambda: figures() == (400, versions, False))


class OnPostgres(OnSqlite):
    @staticmethod
    def start():
        return Cluster(database("figures"))
