"""Replication to mocks of providers whose accounts and buckets are set up in their usual ways."""

from email.header import decode_header

from importing import Importer
from mock_s3 import ENCRYPTION, MockStore
from mock_stores import B2, R2, Amazon
from mock_wire import Request, S3Error
from replicating import await_state
from test_replica_targets import TargetCase


class Providers(TargetCase):
    def algorithms(self) -> list[str]:
        return [version.headers[ENCRYPTION] for version in self.far.versions(self.bucket)]

    def test_two_spellings_of_a_key_do_not_share_a_copy_at_r2(self) -> None:
        self.begin(R2)
        for key in ["K\u00f6ln", "Ko\u0308ln"]:
            self.put(key, key.encode())
        self.assertIn("Unicode normalization", self.add(status=1))
        (copy,) = self.far.versions(self.bucket)
        (failure,) = self.failures()
        self.assertEqual(copy.body, copy.key.encode())
        self.delete(failure["key"])
        await_state(self.here, self.bucket)
        self.assertEqual(self.copies(), [copy.body])

    def test_a_b2_key_that_may_not_ask_for_locks(self) -> None:
        self.begin(B2)
        self.far.s3.create_bucket(Bucket=self.bucket)
        self.far.denied = {*B2.BUCKET_KEY_DENIES, "GetObjectLockConfiguration"}
        self.put("a")
        self.assertIn("readBucketRetentions", self.add())
        importer = Importer(self, self.new_store(), f"{self.far.url}/{self.bucket}")
        self.assertRegex(importer.text("--yes", status=1), "readBucketRetentions.*--current-only")
        self.assertEqual(importer.run("--current-only")["copied"], 1)

    def test_a_full_b2_account_skips_no_version(self) -> None:
        def cap(request: Request) -> None:
            if request.operation == "PutObject" and request.body == b"large":
                raise S3Error(403, "AccessDenied", "Cannot upload files, storage cap exceeded.")

        self.begin(B2, has_versions=True)
        self.far.intercept = cap
        self.put("a", b"large")
        self.put("a", b"small")
        self.assertIn("cap exceeded", self.add(status=1))
        self.far.intercept = None
        await_state(self.here, self.bucket)
        self.assertEqual(self.copies(), [b"small", b"large"])

    def test_a_bucket_policy_that_demands_encryption(self) -> None:
        def deny(request: Request) -> None:
            if request.operation in ("PutObject", "CreateMultipartUpload") and ENCRYPTION not in request.headers:
                raise S3Error(403, "AccessDenied", "Access Denied")

        self.begin(Amazon)
        self.far.intercept = deny
        self.put("plain")
        self.put("secret", ServerSideEncryption="AES256")
        self.add()
        self.assertEqual(self.algorithms(), ["AES256", "AES256"])

    def test_the_targets_kms_key_is_not_overridden(self) -> None:
        self.begin(Amazon)
        self.far.default_algorithm = "aws:kms"
        self.put("secret", ServerSideEncryption="AES256")
        self.add()
        self.assertEqual(self.algorithms(), ["aws:kms"])
        self.replicate("verify")

    def test_imported_utf8_metadata_is_readable_at_amazon(self) -> None:
        self.begin(Amazon)
        source = MockStore()
        self.addCleanup(source.kill)
        source.s3.create_bucket(Bucket=self.bucket)
        source.put(self.bucket, "a", headers={"x-amz-meta-city": "Köln".encode().decode("latin-1")})
        Importer(self, self.here, source.url).run()
        self.add()
        city = self.far.s3.head_object(Bucket=self.bucket, Key="a")["Metadata"]["city"]
        self.assertEqual(decode_header(city), [("Köln".encode(), "utf-8")])
