"""Encrypted objects. Usage: s3_encryption.py ENDPOINT OTHER_ENDPOINT SERVER FOLDER [TEST…]

SERVER is the address of an API server's plain interface, and the data servers keep their files in FOLDER. The key is in
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
"""

import base64
import hashlib
import itertools
import json
import os
import sys
import unittest
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import boto3
from botocore.exceptions import ClientError

import data_files

ENDPOINT, OTHER, SERVER, FOLDER = sys.argv[1:5]
SEGMENT = 64 << 10
SIZES = [0, 1, SEGMENT, SEGMENT + 1, 1 << 20, (1 << 20) + 1, 3 << 20]


def customer(byte):
    return {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": bytes([byte]) * 32}


def of_source(customer):
    return {f"CopySource{name}": value for name, value in customer.items()}


KEY, OTHER_KEY = customer(1), customer(2)
# How to write an object, and what its readers need.
KINDS = {
    "plain": ({}, {}),
    "operator": ({"ServerSideEncryption": "AES256"}, {}),
    "client": (KEY, KEY),
    "other": (OTHER_KEY, OTHER_KEY),
}


def content(size):
    return (b"This text must not be on any disk. " * (size // 35 + 1))[:size]


class Encryption(unittest.TestCase):
    def setUp(self):
        self.s3, self.other = [boto3.client("s3", endpoint_url=url, region_name="us-east-1") for url in (ENDPOINT, OTHER)]
        self.bucket = "encrypted-" + self._testMethodName.replace("_", "-")[:50].rstrip("-")
        self.s3.create_bucket(Bucket=self.bucket)
        self.a = {"Bucket": self.bucket, "Key": "a"}

    def refused(self, code, call, **more):
        with self.assertRaises(ClientError) as raised:
            call(**more)
        self.assertEqual(raised.exception.response["Error"]["Code"], code)

    def same(self, one, other):
        self.assertTrue(one == other, f"{len(one)} and {len(other)} bytes differ")

    def told(self, answer, kind):
        """The response says how the object is encrypted."""
        self.assertEqual(answer.get("ServerSideEncryption"), "AES256" if kind == "operator" else None)
        self.assertEqual(answer.get("SSECustomerAlgorithm"), "AES256" if KINDS[kind][1] else None)

    def test_whole_and_ranges(self):
        for kind, size in itertools.product(("operator", "client"), SIZES):
            with self.subTest(kind=kind, size=size):
                (how, key), body = KINDS[kind], content(size)
                put = self.s3.put_object(**self.a, **how, Body=body, Metadata={"m": "1"})
                self.told(put, kind)
                self.assertEqual(put["ETag"].strip('"') == hashlib.md5(body).hexdigest(), kind == "operator")
                got = self.other.get_object(**self.a, **key)
                self.told(got, kind)
                self.same(got["Body"].read(), body)
                head = self.other.head_object(**self.a, **key)
                self.told(head, kind)
                [listed] = self.other.list_objects_v2(Bucket=self.bucket)["Contents"]
                for answer in (got, head):
                    self.assertEqual((answer["ETag"], answer["ContentLength"], answer["Metadata"]), (put["ETag"], size, {"m": "1"}))
                self.assertEqual((listed["ETag"], listed["Size"]), (put["ETag"], size))
                for first, last in [(0, 0), (size - 1, size), (SEGMENT - 1, SEGMENT), (SEGMENT, SEGMENT), (size // 3, size // 2)]:
                    if 0 <= first < size:
                        got = self.s3.get_object(**self.a, **key, Range=f"bytes={first}-{last}")
                        self.same(got["Body"].read(), body[first : last + 1])

    def test_only_ciphertext_is_stored(self):
        marker, body = b"Only here. ", b"Only here. " * 300_000
        for kind, size in itertools.product(("operator", "client"), (1000, 3_000_000)):
            self.s3.put_object(Bucket=self.bucket, Key=f"{kind}-{size}", Body=body[:size], **KINDS[kind][0])
        self.assertEqual(data_files.containing(FOLDER, marker), {})
        self.s3.put_object(**self.a, Body=body)
        self.assertTrue(data_files.containing(FOLDER, marker))

    def test_who_has_no_key_gets_nothing(self):
        for size in (100, 2_000_000):
            self.s3.put_object(**self.a, **KEY, Body=content(size))
            for call in (self.other.get_object, self.other.head_object):
                is_head = call == self.other.head_object
                self.refused("400" if is_head else "InvalidRequest", call, **self.a)
                self.refused("403" if is_head else "AccessDenied", call, **self.a, **OTHER_KEY)
            attributes = {"ObjectAttributes": ["ObjectSize"]}
            self.refused("InvalidRequest", self.s3.get_object_attributes, **self.a, **attributes)
            secret = KEY["SSECustomerKey"]
            # boto3 encodes the key for the other calls only.
            texts = {"SSECustomerKey": secret, "SSECustomerKeyMD5": hashlib.md5(secret).digest()}
            encoded = KEY | {name: base64.b64encode(value).decode() for name, value in texts.items()}
            self.assertEqual(self.s3.get_object_attributes(**self.a, **attributes, **encoded)["ObjectSize"], size)
            self.refused("InvalidRequest", self.s3.copy_object, Bucket=self.bucket, Key="b", CopySource=self.a)
        for how in ({}, {"ServerSideEncryption": "AES256"}):
            self.s3.put_object(**self.a, **how, Body=b"1")
            self.refused("InvalidRequest", self.s3.get_object, **self.a, **KEY)
        self.refused("NotImplemented", self.s3.put_object, **self.a, ServerSideEncryption="aws:kms")

    def test_uploads_in_parts(self):
        sizes = [5 << 20, (5 << 20) + 1, 100]
        body = content(sum(sizes))
        for kind in ("operator", "client"):
            how, key = KINDS[kind]
            created = self.s3.create_multipart_upload(**self.a, **how, ChecksumAlgorithm="CRC32")
            self.told(created, kind)
            upload, parts, at = self.a | {"UploadId": created["UploadId"]}, [], 0
            if key:
                self.refused("InvalidRequest", self.s3.upload_part, **upload, PartNumber=1, Body=b"1")
                self.refused("InvalidRequest", self.s3.upload_part, **upload, PartNumber=1, Body=b"1", **OTHER_KEY)
            for number, size in enumerate(sizes, 1):
                for data in (b"another attempt", body[at : at + size]):
                    stored = (self.s3, self.other)[number % 2].upload_part(**upload, **key, PartNumber=number, Body=data)
                    self.told(stored, kind)
                parts.append({"PartNumber": number, "ETag": stored["ETag"]})
                at += size
            self.assertEqual([part["Size"] for part in self.s3.list_parts(**upload)["Parts"]], sizes)
            if key:
                self.refused("InvalidRequest", self.s3.complete_multipart_upload, **upload, MultipartUpload={"Parts": parts})
            for _ in range(2):
                completed = self.other.complete_multipart_upload(**upload, **key, MultipartUpload={"Parts": parts})
                self.assertEqual(completed.get("ServerSideEncryption"), how.get("ServerSideEncryption"))
            got = self.s3.get_object(**self.a, **key)
            self.told(got, kind)
            self.same(got["Body"].read(), body)
            border = 5 << 20
            got = self.s3.get_object(**self.a, **key, Range=f"bytes={border - 1}-{border + SEGMENT}")
            self.same(got["Body"].read(), body[border - 1 : border + SEGMENT + 1])
            part = self.s3.get_object(**self.a, **key, PartNumber=2)
            self.same(part["Body"].read(), body[sizes[0] : sizes[0] + sizes[1]])

    def test_copies_between_all_kinds(self):
        # Plain objects are copied in another way from 16 MiB on.
        for size, sources in ((1000, KINDS), (2_000_000, KINDS), (17 << 20, ["plain"])):
            body = content(size)
            for source in sources:
                how, key = KINDS[source]
                self.s3.put_object(**self.a, **how, Body=body)
                for target, (new, new_key) in KINDS.items():
                    with self.subTest(size=size, source=source, target=target):
                        b = {"Bucket": self.bucket, "Key": "b"}
                        # A copy of an encrypted object is never plain by accident.
                        expected = "operator" if target == "plain" != source else target
                        self.told(self.other.copy_object(**b, **new, CopySource=self.a, **of_source(key)), expected)
                        got = self.s3.get_object(**b, **new_key)
                        self.told(got, expected)
                        self.same(got["Body"].read(), body)

    def test_parts_copied_between_all_kinds(self):
        body = content(6 << 20)
        for source, (how, key) in KINDS.items():
            self.s3.put_object(**self.a, **how, Body=body)
            for target, (new, new_key) in KINDS.items():
                with self.subTest(source=source, target=target):
                    b = {"Bucket": self.bucket, "Key": "b"}
                    upload = b | {"UploadId": self.s3.create_multipart_upload(**b, **new)["UploadId"]}
                    copy = {"CopySource": self.a, **of_source(key), **new_key}
                    ranges = {1: f"bytes=7-{(5 << 20) + 6}", 2: "bytes=3-9"}
                    parts = [
                        self.other.upload_part_copy(**upload, PartNumber=number, CopySourceRange=range, **copy)
                        for number, range in ranges.items()
                    ]
                    parts = [{"PartNumber": number, "ETag": part["CopyPartResult"]["ETag"]} for number, part in enumerate(parts, 1)]
                    self.s3.complete_multipart_upload(**upload, **new_key, MultipartUpload={"Parts": parts})
                    got = self.other.get_object(**b, **new_key)
                    self.told(got, "operator" if target == "plain" != source else target)
                    self.same(got["Body"].read(), body[7 : (5 << 20) + 7] + body[3:10])

    def test_a_copy_with_the_same_key_moves_no_data(self):
        for how, key in (KINDS["operator"], KINDS["client"]):
            self.s3.put_object(**self.a, **how, Body=content(17 << 20))
            before = data_files.stored_bytes(FOLDER)
            for number in range(3):
                copy = {"Bucket": self.bucket, "Key": f"copy{number}"}
                self.s3.copy_object(**copy, **how, CopySource=self.a, **of_source(key))
            self.assertLess(data_files.stored_bytes(FOLDER) - before, 17 << 20)
            self.s3.delete_object(**self.a)
            self.same(self.other.get_object(**copy, **key)["Body"].read(), content(17 << 20))

    def test_a_bucket_encrypts_by_default(self):
        self.refused("ServerSideEncryptionConfigurationNotFoundError", self.s3.get_bucket_encryption, Bucket=self.bucket)
        rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
        self.s3.put_bucket_encryption(Bucket=self.bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
        told = self.s3.get_bucket_encryption(Bucket=self.bucket)["ServerSideEncryptionConfiguration"]["Rules"]
        self.assertEqual(told[0]["ApplyServerSideEncryptionByDefault"], {"SSEAlgorithm": "AES256"})
        self.told(self.s3.put_object(**self.a, Body=b"1"), "operator")
        self.told(self.s3.put_object(**self.a, Body=b"1", **KEY), "client")
        self.told(self.s3.create_multipart_upload(**self.a), "operator")
        for file in (b"", b"in a form", content(3_000_000)):
            form = self.s3.generate_presigned_post(Bucket=self.bucket, Key="form")
            self.assertEqual(post(form, file), 204)
            got = self.other.get_object(Bucket=self.bucket, Key="form")
            self.told(got, "operator")
            self.same(got["Body"].read(), file)
        self.s3.delete_bucket_encryption(Bucket=self.bucket)
        self.told(self.s3.put_object(**self.a, Body=b"1"), "plain")

    def test_a_setting_holds_at_once_for_writes_through_another_server(self):
        bucket = {"Bucket": self.bucket}
        before = self.other.put_object(**self.a, Body=b"1")
        self.assertEqual((before.get("ServerSideEncryption"), before.get("VersionId")), (None, None))
        rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
        self.s3.put_bucket_encryption(**bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
        self.assertEqual(self.other.put_object(**self.a, Body=b"2")["ServerSideEncryption"], "AES256")
        self.s3.put_bucket_versioning(**bucket, VersioningConfiguration={"Status": "Enabled"})
        self.assertIn("VersionId", self.other.put_object(**self.a, Body=b"3"))
        deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject", "Resource": f"arn:aws:s3:::{self.bucket}/*"}
        self.s3.put_bucket_policy(**bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [deny]}))
        self.refused("AccessDenied", self.other.delete_object, **self.a)
        self.s3.delete_bucket_policy(**bucket)
        self.assertTrue(self.other.delete_object(**self.a)["DeleteMarker"])

    def test_a_bucket_blocks_keys_of_clients(self):
        self.s3.put_object(**self.a, **KEY, Body=b"1")
        rule = {"BlockedEncryptionTypes": {"EncryptionType": ["SSE-C"]}, "BucketKeyEnabled": True}
        self.s3.put_bucket_encryption(Bucket=self.bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
        told = self.s3.get_bucket_encryption(Bucket=self.bucket)["ServerSideEncryptionConfiguration"]["Rules"]
        self.assertEqual(told, [rule | {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}])
        self.refused("AccessDenied", self.s3.put_object, **self.a, **KEY, Body=b"2")
        self.refused("AccessDenied", self.s3.create_multipart_upload, **self.a, **KEY)
        self.same(self.s3.get_object(**self.a, **KEY)["Body"].read(), b"1")

    def test_an_object_changes_its_metadata_and_stays_encrypted(self):
        for size in (1000, 2_000_000):
            self.s3.put_object(**self.a, ServerSideEncryption="AES256", Body=content(size))
            self.s3.copy_object(**self.a, CopySource=self.a, Metadata={"m": "2"}, MetadataDirective="REPLACE")
            got = self.other.get_object(**self.a)
            self.told(got, "operator")
            self.assertEqual(got["Metadata"], {"m": "2"})
            self.same(got["Body"].read(), content(size))

    def test_the_plain_interface_reads_what_is_being_replaced(self):
        put = lambda _: self.s3.put_object(Bucket="objects", Key="busy", Body=b"1" * 1000, ServerSideEncryption="AES256")
        put(0)

        refused = []

        def get(_):
            try:
                with urllib.request.urlopen(f"http://{SERVER}/objects/busy") as answer:
                    self.assertEqual(answer.read(), b"1" * 1000)
            except urllib.error.HTTPError as error:
                refused.append(error.code)

        with ThreadPoolExecutor(16) as threads:
            for _ in threads.map(lambda number: (put, get)[number % 2](number), range(2000)):
                pass
        # A read is repeated only a few times. On a busy machine, the writers can win each time.
        self.assertIn(refused, [[503] * times for times in range(4)])

    def test_the_plain_interface_has_no_keys(self):
        for size in (1000, 2_000_000):
            self.s3.put_object(Bucket="objects", Key="operator", Body=content(size), ServerSideEncryption="AES256")
            self.s3.put_object(Bucket="objects", Key="client", Body=content(size), **KEY)
            with urllib.request.urlopen(f"http://{SERVER}/objects/operator") as answer:
                self.same(answer.read(), content(size))
                self.assertNotEqual(len(answer.headers["ETag"]), 66, "that would be the checksum of the content")
            with self.assertRaises(urllib.error.HTTPError) as raised:
                urllib.request.urlopen(f"http://{SERVER}/objects/client")
            with raised.exception as answer:
                self.assertEqual((answer.code, json.loads(answer.read())["error"]["code"]), (403, "encrypted"))

    def test_damage_is_noticed(self):
        """All copies have the same damage, so no server can help out."""
        for number, change in enumerate(("flip", "cut")):
            size = 4_000_000 + 200_000 * number
            self.s3.put_object(**self.a, **KEY, Body=content(size))
            data_files.settle(FOLDER)
            files = data_files.each(FOLDER, Path.stat)
            stored = [path for path, status in files if "blobs" in path.parts and size < status.st_size < size + 100_000]
            self.assertTrue(stored)
            for path in stored:
                with path.open("r+b") as file:
                    if change == "flip":
                        file.seek(2_000_000)
                        byte = file.read(1)
                        file.seek(2_000_000)
                        file.write(bytes([byte[0] ^ 1]))
                    else:
                        file.truncate(2_000_000)
            with self.assertRaises(Exception):
                self.other.get_object(**self.a, **KEY)["Body"].read()


def post(form, file):
    """Uploads a file as a browser does, and returns the status."""
    parts = [f'--b\r\nContent-Disposition: form-data; name="{field}"\r\n\r\n{value}\r\n' for field, value in form["fields"].items()]
    head = '--b\r\nContent-Disposition: form-data; name="file"; filename="a"\r\n\r\n'
    body = "".join(parts).encode() + head.encode() + file + b"\r\n--b--\r\n"
    request = urllib.request.Request(form["url"], body, {"Content-Type": "multipart/form-data; boundary=b"})
    with urllib.request.urlopen(request) as answer:
        return answer.status


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[5:], verbosity=2)
