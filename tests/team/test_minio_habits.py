"""Requests that programs written for MinIO send, and that S3 itself would answer differently."""

import base64
import os
import unittest

from harness import ROOT, Store, code_of, signed, until
from webhook import rule, set_rules

KMS_KEY = "one:" + base64.b64encode(b"k" * 32).decode()


class Habits(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = Store("disk", "--lifecycle-day", "1s", variables={"MINIO_KMS_SECRET_KEY": KMS_KEY, "MINIO_KMS_AUTO_ENCRYPTION": "off"})
        cls.addClassCleanup(cls.store.kill)
        cls.s3 = cls.store.s3

    def upload_in_parts(self, bucket, key, **options):
        place = {"Bucket": bucket, "Key": key}
        place["UploadId"] = self.s3.create_multipart_upload(**place, **options)["UploadId"]
        part = {"PartNumber": 1, "ETag": self.s3.upload_part(**place, PartNumber=1, Body=b"content")["ETag"]}
        return place, self.s3.complete_multipart_upload(**place, MultipartUpload={"Parts": [part]})

    def set_lifecycle(self, bucket, actions, prefix="old/"):
        body = f"<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>{prefix}</Prefix></Filter>{actions}</Rule></LifecycleConfiguration>"
        url = f"{self.store.url}/{bucket}?lifecycle"
        self.assertEqual(signed("PUT", url, body=body.encode()).status, 200)
        self.assertIn(actions, signed("GET", url).data.decode())

    def versions(self, bucket):
        page = self.s3.list_object_versions(Bucket=bucket)
        return [one["Key"] for one in page.get("Versions", []) + page.get("DeleteMarkers", [])]

    def fill_with_versions(self, bucket):
        self.store.lode("bucket", "create", bucket, "--versioning")
        for key in ["old/a", "other"] * 5:
            self.s3.put_object(Bucket=bucket, Key=key)

    def test_aborting_a_completed_upload_succeeds_and_keeps_the_object(self):
        self.s3.create_bucket(Bucket="tus")
        place, _ = self.upload_in_parts("tus", "a")
        self.s3.abort_multipart_upload(**place)
        self.assertEqual(self.s3.get_object(Bucket="tus", Key="a")["Body"].read(), b"content")
        self.assertEqual(code_of(self.s3.abort_multipart_upload, **place | {"UploadId": "made-up"}), "NoSuchUpload")

    def test_identical_event_rules_are_merged_and_overlapping_ones_stay(self):
        self.s3.create_bucket(Bucket="data")
        self.store.lode("target", "add", "hook", self.store.url)
        rules = [rule("hook:webhook", prefix="a"), rule("hook:webhook", "ObjectRemoved:*", "ObjectCreated:*", prefix="a"), rule("hook:webhook")]
        set_rules(self.s3, rules)
        self.assertEqual(len(self.s3.get_bucket_notification_configuration(Bucket="data")["QueueConfigurations"]), 2)

    def test_the_error_of_a_head_is_in_its_headers(self):
        refused = signed("HEAD", f"{self.store.url}/probe", (ROOT[0], "a-wrong-secret"))
        self.assertEqual(refused.headers["x-minio-error-code"], "SignatureDoesNotMatch")

    def test_the_store_counts_objects_apart_from_versions(self):
        self.fill_with_versions("counted")
        usage = self.store.admin("GET", "datausageinfo")["bucketsUsageInfo"]["counted"]
        self.assertEqual((usage["objectsCount"], usage["versionsCount"]), (2, 10))

    def test_a_rule_keeps_a_number_of_old_versions(self):
        self.fill_with_versions("newer")
        self.set_lifecycle("newer", "<NoncurrentVersionExpiration><NewerNoncurrentVersions>2</NewerNoncurrentVersions></NoncurrentVersionExpiration>")
        until("two old versions are left", lambda: self.versions("newer") == ["old/a"] * 3 + ["other"] * 5)

    def test_a_rule_expires_all_versions(self):
        self.fill_with_versions("all")
        # A key that was deleted before the rule was set keeps its versions, however old they are.
        self.s3.put_object(Bucket="all", Key="old/0")
        self.set_lifecycle("all", "<Expiration><Days>1</Days></Expiration>", prefix="old/0")
        until("the object has a delete marker", lambda: self.s3.list_object_versions(Bucket="all").get("DeleteMarkers"))
        self.set_lifecycle("all", "<Expiration><Days>1</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>")
        until("nothing is left of the key", lambda: "old/a" not in self.versions("all"))
        self.assertEqual(sorted(self.versions("all")), ["old/0"] * 2 + ["other"] * 5)

    def test_the_key_of_minio_works_as_a_kms_key(self):
        def kind(answer):
            return answer.get("ServerSideEncryption"), answer.get("SSEKMSKeyId")

        s3, kms, body = self.s3, ("aws:kms", "arn:aws:kms:one"), os.urandom(300_000)
        s3.create_bucket(Bucket="kms")
        for named in ({}, {"SSEKMSKeyId": "one"}, {"SSEKMSKeyId": kms[1]}):
            self.assertEqual(kind(s3.put_object(Bucket="kms", Key="a", Body=body, ServerSideEncryption="aws:kms", **named)), kms)
        self.assertEqual(code_of(s3.put_object, Bucket="kms", Key="b", ServerSideEncryption="aws:kms", SSEKMSKeyId="two"), "InvalidArgument")
        self.assertEqual(kind(self.upload_in_parts("kms", "parts", ServerSideEncryption="aws:kms")[1]), kms)
        s3.copy_object(Bucket="kms", Key="plain", CopySource="kms/a", ServerSideEncryption="AES256")
        s3.copy_object(Bucket="kms", Key="copy", CopySource="kms/plain", ServerSideEncryption="aws:kms")
        default = {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "one"}
        s3.put_bucket_encryption(Bucket="kms", ServerSideEncryptionConfiguration={"Rules": [{"ApplyServerSideEncryptionByDefault": default}]})
        s3.put_object(Bucket="kms", Key="default", Body=body)
        for key in ("a", "copy", "default"):
            answer = s3.get_object(Bucket="kms", Key=key)
            self.assertEqual((kind(answer), answer["Body"].read()), (kms, body))
        self.assertEqual([kind(s3.head_object(Bucket="kms", Key=key)) for key in ("parts", "plain")], [kms, ("AES256", None)])
        self.assertFalse(any(body[:64] in path.read_bytes() for path in (self.store.folder / "disk").rglob("*") if path.is_file()))

    def test_what_is_unsupported_names_the_command_of_lode(self):
        self.s3.create_bucket(Bucket="unsupported")
        requests = [
            ("PUT", "unsupported?replication", "lode replicate"),
            ("GET", "unsupported?replication", "lode replicate"),
            ("PUT", "minio/admin/v3/set-remote-target", "lode replicate"),
            ("PUT", "minio/admin/v3/set-config-kv", "lode target"),
            ("GET", "unsupported?events=s3%3AObjectAccessed%3A%2A", "lode trace"),
        ]
        for method, target, command in requests:
            self.assertIn(command, signed(method, f"{self.store.url}/{target}", body=b"<a/>" * (method == "PUT")).data.decode())
