"""The commands of `lode` with s3:// names, compared with what boto3 sees.

Usage: s3_commands.py LODE ENDPOINT SERVER AUDIT_LOG [TEST…]

LODE is the program, and SERVER the address of the plain interface, which requires no key. The root key is in
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
"""

import hashlib
import json
import os
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path

import boto3

LODE, ENDPOINT, SERVER, AUDIT_LOG = sys.argv[1:5]
ROOT = {"LODE_ACCESS_KEY": os.environ["AWS_ACCESS_KEY_ID"], "LODE_SECRET_KEY": os.environ["AWS_SECRET_ACCESS_KEY"]}
FAILED, USAGE, NOT_FOUND = 1, 2, 3
S3 = boto3.client("s3", endpoint_url=ENDPOINT, region_name="us-east-1")


def etag(data):
    return f'"{hashlib.md5(data).hexdigest()}"'


class Commands(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.bucket = self._testMethodName.replace("_", "-")[:50].rstrip("-")
        self.url = f"s3://{self.bucket}"
        self.a = {"Bucket": self.bucket, "Key": "a"}
        self.assertTrue(self.lode("bucket", "create", self.url)["created"])

    def run_lode(self, *words, key=ROOT, data=b"", server=SERVER):
        environment = {"LODE_SERVER": server, **key}
        return subprocess.run([LODE, *words], input=data, env=environment, cwd=self.folder, capture_output=True, check=False)

    def lode(self, *words, **more):
        ran = self.run_lode(*words, "--json", **more)
        self.assertEqual(ran.returncode, 0, ran)
        return json.loads(ran.stdout)

    def refused(self, status, code, *words, **more):
        ran = self.run_lode(*words, "--json", **more)
        error = json.loads(ran.stdout).get("error", {})
        self.assertEqual((ran.returncode, error.get("code")), (status, code), ran)
        return error["message"]

    def get(self, *words, **more):
        ran = self.run_lode("get", *words, **more)
        self.assertEqual(ran.returncode, 0, ran)
        return ran.stdout

    def await_audit(self, **fields):
        wanted, end = {"bucket": self.bucket, **fields}.items(), time.monotonic() + 90
        while not any(wanted <= json.loads(line).items() for line in Path(AUDIT_LOG).read_text().split("\n")[:-1]):
            self.assertLess(time.monotonic(), end, f"the audit log has no line with {fields}")
            time.sleep(0.05)


class Rules(Commands):
    def test_versions_are_those_of_s3(self):
        url = f"{self.url}/a"
        self.lode("put", url, data=b"before")
        self.lode("put", f"{url}b", data=b"another")
        S3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": "Enabled"})
        self.lode("put", url, data=b"kept")
        self.lode("rm", url)
        marker, kept, null = self.lode("versions", url)["versions"]
        seen = S3.list_object_versions(Bucket=self.bucket)
        self.assertEqual((str(marker["version"]), marker["deleted"]), (seen["DeleteMarkers"][0]["VersionId"], True))
        self.assertEqual([str(kept["version"]), null["version"]], [version["VersionId"] for version in seen["Versions"][:2]])
        self.assertEqual(self.get(url, "--version", "null"), b"before")
        self.lode("rm", url, "--version", str(marker["version"]))
        self.assertEqual(self.get(url), b"kept")
        S3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": "Suspended"})
        self.lode("put", url, data=b"after")
        self.assertEqual([version["version"] for version in self.lode("versions", url)["versions"]], ["null", kept["version"]])
        self.assertEqual(S3.get_object(**self.a, VersionId="null")["Body"].read(), b"after")

    def test_rights_and_policies_hold(self):
        made = self.run_lode("key", "create", "limited", "--bucket", self.bucket, "--prefix", "own/").stdout.decode()
        made = dict(line.split("=", 1) for line in made.splitlines() if line.startswith("AWS_"))
        key = {"LODE_ACCESS_KEY": made["AWS_ACCESS_KEY_ID"], "LODE_SECRET_KEY": made["AWS_SECRET_ACCESS_KEY"]}
        self.lode("put", f"{self.url}/a", data=b"a")
        self.lode("put", f"{self.url}/own/a", key=key)
        self.assertEqual(len(self.lode("ls", f"{self.url}/own/", key=key)["listing"]), 1)
        self.assertEqual([entry["bucket"] for entry in self.lode("ls", "s3://", key=key)["listing"]], [self.bucket])
        for command, *more in [("put",), ("get", "b"), ("rm",), ("ls",), ("versions",), ("locate",)]:
            self.refused(FAILED, "access_denied", command, f"{self.url}/a", *more, key=key)
        self.refused(FAILED, "access_denied", "bucket", "create", "another", key=key)
        self.refused(FAILED, "key_refused", "ls", self.url, key={**key, "LODE_SECRET_KEY": "not-the-secret"})
        denial = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{self.bucket}/*"}
        S3.put_bucket_policy(Bucket=self.bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [denial]}))
        self.refused(FAILED, "access_denied", "put", f"{self.url}/own/b", key=key)

    def test_an_open_interface_opens_no_other_bucket(self):
        self.lode("put", f"{self.url}/a", data=b"a")
        self.lode("bucket", "set", self.url, "--public", "read")
        for words in [("get", f"{self.url}/a", "b"), ("put", f"{self.url}/a"), ("ls", self.url), ("bucket", "delete", self.url)]:
            self.assertIn("lode.sys/root.key", self.refused(FAILED, "key_required", *words, key={}))
        with self.assertRaises(urllib.error.HTTPError) as raised:
            urllib.request.urlopen(f"http://{SERVER}/s3/{self.bucket}/a")
        self.assertEqual(raised.exception.code, 401)
        self.lode("put", "s3://objects/s3://odd", data=b"odd", key={})
        self.assertEqual(S3.get_object(Bucket="objects", Key="s3://odd")["Body"].read(), b"odd")
        self.assertEqual([self.get("s3://objects/s3://odd", key=key) for key in ({}, ROOT)], [b"odd"] * 2)

    def test_defaults_of_the_bucket_apply(self):
        rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
        S3.put_bucket_encryption(Bucket=self.bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
        S3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": "Enabled"})
        lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}}
        S3.put_object_lock_configuration(Bucket=self.bucket, ObjectLockConfiguration=lock)
        data = os.urandom(1_200_000)
        self.assertTrue(self.lode("put", f"{self.url}/a", data=data)["verified"])
        seen = S3.head_object(**self.a)
        self.assertEqual((seen["ServerSideEncryption"], seen["ObjectLockMode"], seen["ETag"]), ("AES256", "COMPLIANCE", etag(data)))
        self.assertEqual(self.get(f"{self.url}/a"), data)
        self.refused(FAILED, "access_denied", "rm", f"{self.url}/a", "--version", seen["VersionId"])

    def test_status_has_totals(self):
        before = self.lode("status")["space"]
        self.lode("put", f"{self.url}/a", data=bytes(1000))
        space = self.lode("status")["space"]
        self.assertEqual(space["used_bytes"] - before["used_bytes"], 1000)
        # All data servers are on one file system.
        disk = os.statvfs(AUDIT_LOG)
        self.assertEqual(space["usable_bytes"], disk.f_blocks * disk.f_frsize // space["copies"])
        self.assertTrue(0 < space["free_bytes"] < space["usable_bytes"])
        self.assertRegex(self.run_lode("status").stdout.decode(), r"\nspace +.* used, .* free of .* usable")


class Details(Commands):
    def test_objects_are_those_of_s3(self):
        keys = ["a b+c", "%41?versionId=1#", "é漢/x", "d/../e", "/f//g", ".", "s3://h", "i\x01\n<&"]
        for key in keys:
            stored = self.lode("put", f"{self.url}/{key}", data=key.encode())
            self.assertEqual((stored["name"], stored["verified"]), (f"{self.url}/{key}", True))
            seen = S3.get_object(Bucket=self.bucket, Key=key)
            self.assertEqual((seen["Body"].read(), seen["ETag"]), (key.encode(), etag(key.encode())))
            self.assertEqual(self.get(f"{self.url}/{key}"), key.encode())
        listed = [(entry["name"], entry["size"], entry["etag"]) for entry in self.lode("ls", "-r", self.url)["listing"]]
        self.assertEqual(listed, [(entry["Key"], entry["Size"], entry["ETag"]) for entry in S3.list_objects_v2(Bucket=self.bucket)["Contents"]])
        self.assertEqual(self.lode("ls", f"{self.url}/é", "--prefix")["listing"], [{"prefix": "é漢/"}])
        self.assertIn(":", self.lode("locate", f"{self.url}/.")["holder"])
        self.assertGreaterEqual(len(self.lode("locate", "--all", f"{self.url}/.")["holders"]), 2)
        self.assertIn("not empty", self.refused(FAILED, "bucket_not_empty", "bucket", "delete", self.bucket))
        self.assertFalse(self.lode("bucket", "create", self.bucket)["created"])
        for key in keys:
            self.lode("rm", f"{self.url}/{key}")
        self.assertIn(self.bucket, [entry["bucket"] for entry in self.lode("ls", "s3://")["listing"]])
        self.lode("bucket", "delete", self.bucket)
        self.assertNotIn(self.bucket, [bucket["Name"] for bucket in S3.list_buckets()["Buckets"]])

    def test_slips_work_or_are_explained(self):
        (self.folder / "a.txt").write_bytes(b"text")
        self.lode("put", f"{self.url}/dir/", "a.txt")
        self.lode("put", "a.txt", self.url)
        for key in ["dir/a.txt", "a.txt"]:
            self.assertEqual(S3.head_object(Bucket=self.bucket, Key=key)["ContentType"], "text/plain")
        (self.folder / "into").mkdir()
        self.assertTrue(self.lode("get", f"{self.url}/dir/a.txt", "into")["verified"])
        self.assertEqual((self.folder / "into/a.txt").read_bytes(), b"text")
        for words in [("put", self.url), ("get", "b", f"{self.url}/a.txt"), ("rm", self.url), ("ls", "s3://Big"), ("versions", "s3://")]:
            self.refused(USAGE, "usage", *words)
        for command, *more in [("put", "a.txt"), ("get", "b"), ("rm",), ("ls",), ("versions",), ("locate",)]:
            self.assertIn("lode bucket create absent", self.refused(NOT_FOUND, "no_such_bucket", command, "s3://absent/a", *more))
        for command, *more in [("get", "b"), ("rm",), ("versions",), ("locate",)]:
            self.refused(NOT_FOUND, "not_found", command, f"{self.url}/a", *more)
        self.refused(NOT_FOUND, "no_such_bucket", "bucket", "delete", "absent")
        for words in [("status",), ("put", "a", "a.txt"), ("ls", self.url)]:
            self.assertIn("--console-address", self.refused(FAILED, "is_s3_interface", *words, server=ENDPOINT))

    def test_the_root_key_of_a_server_is_the_last_resort(self):
        (self.folder / "password").write_text(ROOT["LODE_SECRET_KEY"] + "\n")
        half = {"MINIO_ROOT_USER": ROOT["LODE_ACCESS_KEY"]}
        self.lode("ls", self.url, key={**half, "MINIO_ROOT_PASSWORD_FILE": str(self.folder / "password")})
        self.assertIn("MINIO_ROOT_PASSWORD", self.refused(FAILED, "key_required", "ls", self.url, key=half))
        self.lode("ls", key=half)
        self.lode("ls", self.url, key={**ROOT, "MINIO_ROOT_USER": "other", "MINIO_ROOT_PASSWORD": "other-secret"})

    def test_the_quota_holds(self):
        self.lode("bucket", "set", self.bucket, "--quota", "1KiB")
        (self.folder / "big").write_bytes(bytes(3 << 20))
        self.refused(FAILED, "quota_exceeded", "put", self.url, "big")

        def is_refused():
            return self.run_lode("put", f"{self.url}/a", data=bytes(2000)).returncode == FAILED

        # Until the server knows of the quota, a pipe gets through.
        end = time.monotonic() + 90
        while not is_refused():
            self.assertLess(time.monotonic(), end)
            S3.delete_object(**self.a)
        for data in [b"", b"fits"]:
            self.assertTrue(self.lode("put", f"{self.url}/a", data=data)["verified"])
            seen = S3.get_object(**self.a)
            self.assertEqual((seen["Body"].read(), seen["ETag"]), (data, etag(data)))
        self.refused(FAILED, "quota_exceeded", "put", f"{self.url}/b", data=bytes(2000))

    def test_downloads_are_verified_and_resumed(self):
        data = os.urandom((5 << 20) + 1000)
        upload = {**self.a, "UploadId": S3.create_multipart_upload(**self.a)["UploadId"]}
        pieces = enumerate([data[: 5 << 20], data[5 << 20 :]], 1)
        parts = [{"PartNumber": n, "ETag": S3.upload_part(**upload, PartNumber=n, Body=piece)["ETag"]} for n, piece in pieces]
        S3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
        S3.put_object(Bucket=self.bucket, Key="whole", Body=data)
        for key in ["a", "whole"]:
            for left in [data[:-500], b"of another version"]:
                (self.folder / "copy.lode-part").write_bytes(left)
                self.assertTrue(self.lode("get", f"{self.url}/{key}", "copy")["verified"])
                self.assertEqual((self.folder / "copy").read_bytes(), data)
            self.await_audit(operation="GetObject", key=key, client="root", interface="s3", status=206, sent_bytes=501)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[5:], verbosity=2)
