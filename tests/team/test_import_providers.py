"""`lode import` from mocks of other providers. all_import_providers.py has the slower cases."""

import gzip
import unittest
from dataclasses import replace

from harness import Store
from importing import Importer, listing, put_parts, set_versioning
from mock_s3 import MockStore
from mock_stores import B2, R2, Amazon, Google, MockCeph, MockGarage, settings_except

EQUAL = "Both sides are equal"


class ProviderCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.store = Store()
        cls.addClassCleanup(cls.store.kill)

    def begin(self, source: MockStore, bucket: str, has_versions: bool = False) -> None:
        self.addCleanup(source.kill)
        self.source = source
        self.bucket = bucket
        source.s3.create_bucket(Bucket=bucket)
        if has_versions:
            set_versioning(source.s3, bucket)
        self.importer = Importer(self, self.store, f"{source.url}/{bucket}")

    def put(self, *keys: str, body: bytes = b"content", headers: dict[str, str] | None = None) -> None:
        for key in keys:
            self.source.put(self.bucket, key, body, headers)

    def keys(self) -> list[str]:
        """One for each imported version, and then one for each delete marker."""
        return [key for key, *_ in listing(self.store.s3, self.bucket)]

    def get(self, key: str) -> dict:
        got = self.store.s3.get_object(Bucket=self.bucket, Key=key)
        return got | {"Body": got["Body"].read()}


class Providers(ProviderCase):
    def test_ceph_skips_no_key_and_multipart_objects_come(self) -> None:
        self.begin(MockCeph(), "ceph", has_versions=True)
        keys = [f"{start}/{number}" for start in ["100%", "a+b", "at=10%3A00"] for number in range(3)]
        self.put(*keys)
        put_parts(self.source.s3, "ceph", "parts", {1: bytes(5 << 20), 2: b"end"})
        self.source.page_size = 2
        self.assertIn(f"0 removed. {EQUAL}", self.importer.text("--yes"))
        self.assertEqual(self.keys(), [*keys, "parts"])

    def test_the_comparison_names_what_the_first_listing_leaves_out(self) -> None:
        self.begin(MockStore(), "faulty", has_versions=True)
        self.put("listed", "skipped")
        whole = self.source.list_object_versions
        self.source.list_object_versions = lambda request: whole(replace(request, query=request.query | {"prefix": "listed"}))
        self.assertEqual(self.importer.run(status=1)["differing"], ["skipped"])

    def test_garage_with_large_metadata(self) -> None:
        self.begin(MockGarage(), "garage")
        self.put("large", headers={"x-amz-meta-note": "n" * 3000, "x-amz-meta-by": "ada"})
        self.assertIn(EQUAL, self.importer.text("--yes"))
        self.assertEqual(self.get("large")["Metadata"], {"note": "n" * 3000, "by": "ada"})

    def test_amazon_with_an_archived_old_version(self) -> None:
        self.begin(Amazon(), "amazon", has_versions=True)
        self.put("report", body=b"old", headers={"x-amz-storage-class": "GLACIER"})
        self.put("report", "deleted", body=b"new")
        self.source.s3.delete_object(Bucket="amazon", Key="deleted")
        self.assertRegex(self.importer.text("--dry-run"), "(?s)--current-only.*--allow-unencrypted")
        self.assertIn("current objects are equal", self.importer.text("--yes", "--current-only", "--allow-unencrypted"))
        self.assertEqual(self.keys(), ["report"])
        self.assertEqual(self.get("report")["VersionId"], self.source.versions("amazon", "report")[0].id)

    def test_keys_for_one_bucket_and_gzip(self) -> None:
        packed = gzip.compress(bytes(9000))
        for source, denied, words in [(R2(), R2.BUCKET_TOKEN_DENIES, ["--current-only"]), (B2(), B2.BUCKET_KEY_DENIES, []), (Google(), (), [])]:
            self.begin(source, f"of-{type(source).__name__.lower()}")
            self.put("packed", body=packed, headers={"content-encoding": "gzip"})
            source.denied = set(denied)
            self.importer.run(*words)
            self.assertEqual([self.get("packed")[name] for name in ["Body", "ContentEncoding"]], [packed, "gzip"])

    def test_a_key_that_may_only_list_and_read(self) -> None:
        self.begin(MockStore(), "limited", has_versions=True)
        self.put("a", "a")
        self.source.denied = {"ListObjectVersions", "GetObjectTagging", *settings_except()}
        self.assertIn("--current-only", self.importer.text("--yes", status=1))
        self.assertRegex(self.importer.text("--yes", "--current-only"), "tags and locks in limited could not be checked")
        self.assertEqual(self.keys(), ["a"])

    def test_googles_generations(self) -> None:
        self.begin(Google(), "google", has_versions=True)
        self.source.page_size = 2
        self.put("a", "b", "b", "b", "c")
        self.put("b", body=b"latest")
        self.source.s3.delete_object(Bucket="google", Key="c")
        self.importer.run()
        self.assertEqual(self.keys(), ["a", "b", "b", "b", "b", "c", "c"])
        self.assertEqual(self.get("b")["Body"], b"latest")
        self.assertEqual(self.store.s3.list_objects_v2(Bucket="google")["KeyCount"], 2)
        self.put("c", body=b"back")
        self.importer.run("--allow-removals")
        self.assertEqual(self.get("c")["Body"], b"back")
