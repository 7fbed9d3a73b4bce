"""S3 as boto3 speaks it at its default settings. Usage: s3_boto3.py ENDPOINT OTHER_ENDPOINT

The key is in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. What is written through one endpoint is read through the other.
"""

import base64
import concurrent.futures
import hashlib
import io
import os
import sys
import time
import unittest
import urllib.error
import urllib.request
import zlib

import boto3
from awscrt import checksums
from botocore.config import Config
from botocore.exceptions import ClientError

ENDPOINT, OTHER = sys.argv[1:3]
ODD_KEYS = ["a+b", "(1)!*'.txt", "é漢", "a b  c", "{}?versionId=1", "d", "d/", "d/x", "%41", "a//b/../c", "&<>\"", "x\r\ny"]
DIGESTS = {
    "CRC32": lambda data: zlib.crc32(data).to_bytes(4, "big"),
    "CRC32C": lambda data: checksums.crc32c(data).to_bytes(4, "big"),
    "CRC64NVME": lambda data: checksums.crc64nvme(data).to_bytes(8, "big"),
    "SHA1": lambda data: hashlib.sha1(data).digest(),
    "SHA256": lambda data: hashlib.sha256(data).digest(),
}
CHECKSUM_KINDS = [(name, "FULL_OBJECT") for name in DIGESTS if "CRC" in name] + [(name, "COMPOSITE") for name in DIGESTS if name != "CRC64NVME"]


def client(endpoint=ENDPOINT, **more):
    return boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1", **more)


class S3(unittest.TestCase):
    def setUp(self):
        self.s3, self.other = client(), client(OTHER)
        self.bucket = "test-" + self._testMethodName.replace("_", "-")[:50].rstrip("-")
        self.s3.create_bucket(Bucket=self.bucket)

    def put(self, key, body=b"hello", **more):
        return self.s3.put_object(Bucket=self.bucket, Key=key, Body=body, **more)

    def body(self, key, **more):
        return self.other.get_object(Bucket=self.bucket, Key=key, **more)["Body"].read()

    def refused(self, code, call, *args, **more):
        with self.assertRaises(ClientError) as raised:
            call(*args, **more)
        self.assertEqual(raised.exception.response["Error"]["Code"], code)
        return raised.exception.response

    def test_buckets(self):
        names = [bucket["Name"] for bucket in self.other.list_buckets()["Buckets"]]
        self.assertTrue({"objects", self.bucket} <= set(names))
        self.assertIsNone(self.s3.get_bucket_location(Bucket=self.bucket)["LocationConstraint"])
        self.put("a")
        # As in the first region of Amazon S3, it stays as it is.
        self.s3.create_bucket(Bucket=self.bucket)
        self.assertEqual(self.body("a"), b"hello")
        self.refused("BucketNotEmpty", self.s3.delete_bucket, Bucket=self.bucket)
        self.s3.delete_object(Bucket=self.bucket, Key="a")
        self.s3.delete_bucket(Bucket=self.bucket)
        self.refused("404", self.other.head_bucket, Bucket=self.bucket)
        for call in (self.s3.get_object, self.s3.put_object, self.s3.delete_object):
            self.refused("NoSuchBucket", call, Bucket=self.bucket, Key="a")
        self.refused("NoSuchBucket", self.s3.list_objects_v2, Bucket=self.bucket)
        self.refused("NoSuchBucketPolicy", self.s3.get_bucket_policy, Bucket="objects")

    def test_an_object_comes_back_with_all_that_was_said_of_it(self):
        said = {
            "ContentType": "text/x", "CacheControl": "no-cache", "ContentDisposition": "inline", "ContentEncoding": "gzip",
            "ContentLanguage": "de", "Metadata": {"a": "b  c", "empty": ""}, "StorageClass": "STANDARD_IA",
        }
        put = self.put("a", Tagging="x=y%26z", **said)
        md5 = '"%s"' % hashlib.md5(b"hello").hexdigest()
        self.assertEqual(put["ETag"], md5)
        got = self.other.get_object(Bucket=self.bucket, Key="a", ChecksumMode="ENABLED")
        head = self.other.head_object(Bucket=self.bucket, Key="a")
        self.assertEqual(got["Body"].read(), b"hello")
        for answer in (got, head):
            self.assertEqual({name: answer[name] for name in said}, said)
            self.assertEqual((answer["ETag"], answer["ContentLength"]), (md5, 5))
        self.assertEqual(got["ChecksumCRC32"], put["ChecksumCRC32"])
        tags = self.s3.get_object_tagging(Bucket=self.bucket, Key="a")["TagSet"]
        self.assertEqual(tags, [{"Key": "x", "Value": "y&z"}])
        listed = self.other.list_objects_v2(Bucket=self.bucket)["Contents"][0]
        self.assertEqual((listed["ETag"], listed["Size"], listed["LastModified"]), (md5, 5, head["LastModified"]))
        known = self.s3.get_object_attributes(Bucket=self.bucket, Key="a", ObjectAttributes=["ETag", "ObjectSize", "Checksum"])
        self.assertEqual((known["ETag"], known["ObjectSize"]), (md5.strip('"'), 5))
        self.assertEqual(known["Checksum"]["ChecksumCRC32"], put["ChecksumCRC32"])
        replaced = self.s3.get_object(Bucket=self.bucket, Key="a", ResponseContentType="a/b", ResponseCacheControl="x")
        self.assertEqual((replaced["ContentType"], replaced["CacheControl"]), ("a/b", "x"))

    def test_bodies_of_all_sizes_and_checksums(self):
        for size in (0, 1, 65536, 1 << 20, (1 << 20) + 1, 5_000_001):
            content = os.urandom(size)
            self.put("a", content)
            self.assertEqual(self.body("a"), content)
        for algorithm in ("CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256"):
            put = self.put("a", content, ChecksumAlgorithm=algorithm)
            got = self.s3.head_object(Bucket=self.bucket, Key="a", ChecksumMode="ENABLED")
            self.assertEqual(got["Checksum" + algorithm], put["Checksum" + algorithm])
        self.refused("BadDigest", self.put, "b", b"hello", ContentMD5="1B2M2Y8AsgTpgAmY7PhCfg==")
        self.refused("BadDigest", self.put, "b", content, ChecksumCRC32="AAAAAA==")
        self.refused("NoSuchKey", self.s3.get_object, Bucket=self.bucket, Key="b")

    def test_checksums_come_behind_the_body_over_tls_alone(self):
        trailers = []
        self.s3.meta.events.register("before-send.s3.PutObject", lambda request, **_: trailers.append("x-amz-trailer" in request.headers))
        self.put("a", b"x" * 200_000)
        self.assertEqual(trailers, [ENDPOINT.startswith("https")])

    def test_a_body_need_not_have_a_length(self):
        def stream(request, **_):
            if "Transfer-Encoding" not in request.headers:
                request.headers["Transfer-Encoding"] = "chunked"

        self.s3.meta.events.register_first("before-sign.s3.*", stream)
        upload = {"Bucket": self.bucket, "Key": "part"}
        upload["UploadId"] = self.other.create_multipart_upload(**upload)["UploadId"]
        for size in (0, 5, 3_000_000):
            content = os.urandom(size)
            self.put("a", content)
            self.assertEqual(self.body("a"), content)
            self.refused("BadDigest", self.put, "b", content, ContentMD5="AAAAAAAAAAAAAAAAAAAAAA==")
            part = self.s3.upload_part(PartNumber=1, Body=content, **upload)
        self.refused("NoSuchKey", self.other.get_object, Bucket=self.bucket, Key="b")
        self.other.complete_multipart_upload(MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}, **upload)
        self.assertEqual(self.body("part"), content)

    def test_ranges_and_conditions(self):
        tag = self.put("a", b"0123456789")["ETag"]
        for asked, expected in (("bytes=2-4", b"234"), ("bytes=-3", b"789"), ("bytes=7-", b"789")):
            self.assertEqual(self.body("a", Range=asked), expected)
        self.refused("InvalidRange", self.body, "a", Range="bytes=10-")
        self.assertEqual(self.body("a", IfMatch=tag), b"0123456789")
        self.refused("PreconditionFailed", self.body, "a", IfMatch='"other"')
        self.refused("304", self.body, "a", IfNoneMatch=tag)
        self.refused("PreconditionFailed", self.put, "a", IfNoneMatch="*")
        self.refused("PreconditionFailed", self.put, "a", IfMatch='"%s"' % ("0" * 32))
        self.put("a", b"new", IfMatch=tag)
        self.assertEqual(self.body("a"), b"new")
        self.refused("NoSuchKey", self.put, "none", IfMatch="*")

    def test_listings(self):
        keys = sorted(["%s/%d" % (folder, n) for folder in "abc" for n in range(7)] + ["top", "ü"])
        for key in keys:
            self.put(key, b"")
        for version in ("list_objects_v2", "list_objects"):
            pages = self.other.get_paginator(version)
            listed = [row["Key"] for page in pages.paginate(Bucket=self.bucket, PaginationConfig={"PageSize": 4})
                      for row in page.get("Contents", [])]
            self.assertEqual(listed, keys)
            folded, plain = [], []
            for page in pages.paginate(Bucket=self.bucket, Delimiter="/", PaginationConfig={"PageSize": 2}):
                folded += [row["Prefix"] for row in page.get("CommonPrefixes", [])]
                plain += [row["Key"] for row in page.get("Contents", [])]
            self.assertEqual((folded, plain), (["a/", "b/", "c/"], ["top", "ü"]))
        after = self.s3.list_objects_v2(Bucket=self.bucket, StartAfter="b/6", Prefix="", MaxKeys=1)
        self.assertEqual([row["Key"] for row in after["Contents"]], ["c/0"])
        deleted = self.s3.delete_objects(Bucket=self.bucket, Delete={"Objects": [{"Key": key} for key in keys + ["none"]]})
        self.assertEqual([row["Key"] for row in deleted["Deleted"]], keys + ["none"])
        self.assertEqual(self.other.list_objects_v2(Bucket=self.bucket)["KeyCount"], 0)

    def test_odd_keys_and_presigned_links(self):
        for key in ODD_KEYS:
            self.put(key, key.encode())
        self.assertEqual([row["Key"] for row in self.other.list_objects_v2(Bucket=self.bucket)["Contents"]], sorted(ODD_KEYS))
        signers = [client(config=Config(signature_version=version)) for version in ("s3v4", "s3")]
        for key in ODD_KEYS:
            self.assertEqual(self.body(key), key.encode())
            self.s3.copy_object(Bucket=self.bucket, Key="copy", CopySource={"Bucket": self.bucket, "Key": key})
            self.assertEqual(self.body("copy"), key.encode())
            for signer in signers:
                params = {"Bucket": self.bucket, "Key": key}
                with urllib.request.urlopen(signer.generate_presigned_url("get_object", params)) as answer:
                    self.assertEqual(answer.read(), key.encode())
        link = signers[0].generate_presigned_url("put_object", {"Bucket": self.bucket, "Key": "link"})
        urllib.request.urlopen(urllib.request.Request(link, b"by link", method="PUT")).close()
        self.assertEqual(self.body("link"), b"by link")
        with self.assertRaises(urllib.error.HTTPError) as raised:
            urllib.request.urlopen(link.replace("/link?", "/other?"), b"")
        self.assertEqual(raised.exception.code, 403)

    def test_copies(self):
        content = os.urandom(3_000_000)
        self.put("a", content, ContentType="x/y", Metadata={"a": "b"})
        source = {"Bucket": self.bucket, "Key": "a"}
        copied = self.s3.copy_object(Bucket=self.bucket, Key="b", CopySource=source)["CopyObjectResult"]
        head = self.other.head_object(Bucket=self.bucket, Key="b")
        self.assertEqual((head["ContentType"], head["Metadata"], head["ETag"]), ("x/y", {"a": "b"}, copied["ETag"]))
        self.assertEqual((self.body("b"), head["LastModified"]), (content, copied["LastModified"]))
        self.refused("InvalidRequest", self.s3.copy_object, Bucket=self.bucket, Key="a", CopySource=source)
        self.s3.copy_object(Bucket=self.bucket, Key="a", CopySource=source, MetadataDirective="REPLACE", ContentType="p/q")
        head = self.other.head_object(Bucket=self.bucket, Key="a")
        self.assertEqual((head["ContentType"], head["Metadata"], self.body("a")), ("p/q", {}, content))
        self.refused("PreconditionFailed", self.s3.copy_object, Bucket=self.bucket, Key="c", CopySource=source,
                     CopySourceIfNoneMatch=head["ETag"])
        self.refused("NoSuchKey", self.s3.copy_object, Bucket=self.bucket, Key="c", CopySource=source | {"Key": "none"})

    def test_large_files_go_up_in_parts(self):
        content = os.urandom(20_000_000)
        self.s3.upload_fileobj(io.BytesIO(content), self.bucket, "a", ExtraArgs={"ContentType": "x/y", "Metadata": {"a": "b"}})
        head = self.other.head_object(Bucket=self.bucket, Key="a")
        self.assertEqual((head["ContentType"], head["Metadata"], head["ETag"][-3:]), ("x/y", {"a": "b"}, '-3"'))
        back = io.BytesIO()
        self.other.download_fileobj(self.bucket, "a", back)
        self.assertEqual(back.getvalue(), content)
        self.assertNotIn("Uploads", self.s3.list_multipart_uploads(Bucket=self.bucket))

    def test_parts(self):
        first, second, last = os.urandom(5 << 20), os.urandom(5 << 20), b"last"
        a = {"Bucket": self.bucket, "Key": "a b/é"}
        upload = a | {"UploadId": self.s3.create_multipart_upload(**a)["UploadId"]}
        listed = self.other.list_multipart_uploads(Bucket=self.bucket)["Uploads"]
        self.assertEqual([(row["Key"], row["UploadId"]) for row in listed], [(a["Key"], upload["UploadId"])])
        tags = {}
        # The parts are uploaded in any order, through any server, and some of them twice.
        for number, body in ((9, last), (3, last), (3, second), (1, first)):
            tags[number] = (self.s3, self.other)[number % 2].upload_part(PartNumber=number, Body=body, **upload)["ETag"]
        self.refused("BadDigest", self.s3.upload_part, PartNumber=3, Body=b"x", ContentMD5="1B2M2Y8AsgTpgAmY7PhCfg==", **upload)
        parts = self.other.list_parts(**upload)["Parts"]
        self.assertEqual([(row["PartNumber"], row["ETag"], row["Size"]) for row in parts],
                         [(1, tags[1], 5 << 20), (3, tags[3], 5 << 20), (9, tags[9], 4)])
        self.refused("NoSuchKey", self.s3.get_object, **a)
        named = [{"PartNumber": number, "ETag": tags[number]} for number in (1, 3, 9)]
        complete = self.s3.complete_multipart_upload
        self.refused("InvalidPart", complete, MultipartUpload={"Parts": [{"PartNumber": 2, "ETag": tags[1]}]}, **upload)
        self.s3.upload_part(PartNumber=10, Body=last, **upload)
        small = [{"PartNumber": number, "ETag": tags[9]} for number in (9, 10)]
        self.refused("EntityTooSmall", complete, MultipartUpload={"Parts": small}, **upload)
        self.refused("NoSuchKey", complete, MultipartUpload={"Parts": named}, IfMatch="*", **upload)
        done = complete(MultipartUpload={"Parts": named}, **upload)
        self.assertEqual(self.body(a["Key"]), first + second + last)
        md5s = b"".join(hashlib.md5(body).digest() for body in (first, second, last))
        self.assertEqual(done["ETag"], '"%s-3"' % hashlib.md5(md5s).hexdigest())
        # A repeated request gets the same answer, even if the object has been overwritten since.
        self.assertEqual(self.other.complete_multipart_upload(MultipartUpload={"Parts": named}, **upload)["ETag"], done["ETag"])
        self.put(a["Key"], b"newer")
        self.assertEqual(complete(MultipartUpload={"Parts": named}, **upload)["ETag"], done["ETag"])
        self.assertEqual(self.body(a["Key"]), b"newer")

    def test_an_upload_is_completed_with_the_checksum_of_the_object(self):
        a, body = {"Bucket": self.bucket, "Key": "a"}, b"hello"
        digest = zlib.crc32(body).to_bytes(4, "big")
        for kind, summed, end in (("FULL_OBJECT", body, ""), ("COMPOSITE", digest, "-1")):
            begun = self.s3.create_multipart_upload(ChecksumAlgorithm="CRC32", ChecksumType=kind, **a)
            upload = a | {"UploadId": begun["UploadId"]}
            parts = {"Parts": [{"PartNumber": 1, "ETag": self.s3.upload_part(PartNumber=1, Body=body, **upload)["ETag"]}]}
            crc32 = base64.b64encode(zlib.crc32(summed).to_bytes(4, "big")).decode() + end
            complete = self.s3.complete_multipart_upload
            self.refused("BadDigest", complete, MultipartUpload=parts, ChecksumCRC32="AAAAAA==" + end, **upload)
            done = complete(MultipartUpload=parts, ChecksumCRC32=crc32, **upload)
            self.assertEqual((done["ChecksumCRC32"], done["ChecksumType"]), (crc32, kind))

    def test_parts_with_each_kind_of_checksum(self):
        bodies = [os.urandom(5 << 20), b"the last part"]
        for algorithm, kind in CHECKSUM_KINDS:
            with self.subTest(algorithm=algorithm, kind=kind):
                a, field, digest = {"Bucket": self.bucket, "Key": algorithm + kind}, "Checksum" + algorithm, DIGESTS[algorithm]
                upload = a | {"UploadId": self.s3.create_multipart_upload(ChecksumAlgorithm=algorithm, ChecksumType=kind, **a)["UploadId"]}
                sent = [self.s3.upload_part(PartNumber=n, Body=body, ChecksumAlgorithm=algorithm, **upload) for n, body in enumerate(bodies, 1)]
                parts = [{"PartNumber": n, "ETag": part["ETag"], field: part[field]} for n, part in enumerate(sent, 1)]
                self.s3.complete_multipart_upload(MultipartUpload={"Parts": parts}, **upload)
                summed, end = (bodies, "") if kind == "FULL_OBJECT" else (map(digest, bodies), "-2")
                got = self.other.get_object(ChecksumMode="ENABLED", **a)
                self.assertEqual((got[field], got["ChecksumType"]), (base64.b64encode(digest(b"".join(summed))).decode() + end, kind))
                self.assertEqual(got["Body"].read(), b"".join(bodies))

    def test_the_uploads_of_a_key_are_listed_oldest_first(self):
        begun = [self.s3.create_multipart_upload(Bucket=self.bucket, Key="a")["UploadId"] for _ in range(8)]
        listed = self.other.list_multipart_uploads(Bucket=self.bucket)["Uploads"]
        self.assertEqual([upload["UploadId"] for upload in listed], begun)

    def test_an_upload_is_completed_by_several_clients_at_once(self):
        body = os.urandom(5 << 20)
        a = {"Bucket": self.bucket, "Key": "a"}
        upload = a | {"UploadId": self.s3.create_multipart_upload(**a)["UploadId"]}
        parts = [{"PartNumber": n, "ETag": self.s3.upload_part(PartNumber=n, Body=body, **upload)["ETag"]} for n in (1, 2, 3)]

        def complete(number):
            which = (self.s3, self.other)[number % 2]
            return which.complete_multipart_upload(MultipartUpload={"Parts": parts}, **upload)["ETag"]

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            tags = set(pool.map(complete, range(4)))
        self.assertEqual(tags, {self.s3.head_object(**a)["ETag"]})
        self.assertEqual(self.body("a"), 3 * body)
        self.assertNotIn("Uploads", self.s3.list_multipart_uploads(Bucket=self.bucket))

    def test_parts_of_other_objects_and_none_at_all(self):
        content = os.urandom(6 << 20)
        self.put("source", content)
        a = {"Bucket": self.bucket, "Key": "a"}
        upload = a | {"UploadId": self.s3.create_multipart_upload(**a)["UploadId"]}
        source = {"Bucket": self.bucket, "Key": "source"}
        copied = [self.s3.upload_part_copy(PartNumber=1, CopySource=source, **upload),
                  self.s3.upload_part_copy(PartNumber=2, CopySource=source, CopySourceRange="bytes=10-19", **upload)]
        self.refused("InvalidRange", self.s3.upload_part_copy, PartNumber=3, CopySource=source, CopySourceRange=f"bytes=0-{6 << 20}",
                     **upload)
        parts = [{"PartNumber": n + 1, "ETag": copy["CopyPartResult"]["ETag"]} for n, copy in enumerate(copied)]
        self.s3.complete_multipart_upload(MultipartUpload={"Parts": parts}, **upload)
        self.assertEqual(self.body("a"), content + content[10:20])
        upload = a | {"UploadId": self.s3.create_multipart_upload(**a)["UploadId"]}
        self.s3.upload_part(PartNumber=1, Body=b"x", **upload)
        self.s3.abort_multipart_upload(**upload)
        self.refused("NoSuchUpload", self.other.upload_part, PartNumber=1, Body=b"x", **upload)
        self.refused("NoSuchUpload", self.other.list_parts, **upload)

    def upload(self, key, bodies, **more):
        """Uploads these parts, numbered 1, 3, 5 …, and returns the answer."""
        a = {"Bucket": self.bucket, "Key": key}
        upload = a | {"UploadId": self.s3.create_multipart_upload(**a, **more)["UploadId"]}
        parts, summed = [], {name: more[name] for name in more if name == "ChecksumAlgorithm"}
        for at, body in enumerate(bodies):
            put = self.s3.upload_part(PartNumber=2 * at + 1, Body=body, **summed, **upload)
            parts.append({"PartNumber": 2 * at + 1} | {name: put[name] for name in put if name[:5] in ("ETag", "Check")})
        listed = self.other.list_parts(**upload)["Parts"]
        self.assertEqual([{name: row[name] for name in parts[0]} for row in listed], parts)
        return self.s3.complete_multipart_upload(MultipartUpload={"Parts": parts}, **upload), parts

    def test_a_small_object_knows_its_part(self):
        a = {"Bucket": self.bucket, "Key": "a"}
        for more in ({"ChecksumAlgorithm": "SHA256"}, {"ChecksumAlgorithm": "CRC32", "ChecksumType": "FULL_OBJECT"}):
            _, [part] = self.upload("a", [b"small"], **more)
            name = "Checksum" + more["ChecksumAlgorithm"]
            got = self.other.get_object(PartNumber=1, ChecksumMode="ENABLED", **a)
            self.assertEqual((got["Body"].read(), got["PartsCount"], got[name]), (b"small", 1, part[name]))
            [row] = self.other.get_object_attributes(ObjectAttributes=["ObjectParts"], **a)["ObjectParts"]["Parts"]
            self.assertEqual((row["PartNumber"], row["Size"], row[name]), (1, 5, part[name]))

    def test_an_object_knows_its_parts(self):
        bodies = [os.urandom(5 << 20), os.urandom(6 << 20), b"last"]
        content, a = b"".join(bodies), {"Bucket": self.bucket, "Key": "a"}
        done, parts = self.upload("a", bodies, ContentType="x/y", Metadata={"a": "b"}, ChecksumType="FULL_OBJECT",
                                  ChecksumAlgorithm="CRC32")
        crc32 = base64.b64encode(zlib.crc32(content).to_bytes(4, "big")).decode()
        self.assertEqual((done["ChecksumCRC32"], done["ChecksumType"]), (crc32, "FULL_OBJECT"))
        first = 0
        for part, body in zip(parts, bodies):
            got = self.other.get_object(PartNumber=part["PartNumber"], ChecksumMode="ENABLED", **a)
            self.assertEqual((got["Body"].read(), got["PartsCount"], got["ChecksumCRC32"]), (body, 3, part["ChecksumCRC32"]))
            self.assertEqual(got["ContentRange"], f"bytes {first}-{first + len(body) - 1}/{len(content)}")
            self.assertEqual(self.s3.head_object(PartNumber=part["PartNumber"], **a)["ContentLength"], len(body))
            first += len(body)
        self.refused("InvalidPartNumber", self.s3.get_object, PartNumber=2, **a)
        self.upload("empty-end", [bodies[0], b""], ChecksumType="FULL_OBJECT", ChecksumAlgorithm="CRC32")
        got = self.other.get_object(Bucket=self.bucket, Key="empty-end", PartNumber=3)
        self.assertEqual((got["Body"].read(), got["ContentLength"], got["PartsCount"]), (b"", 0, 2))
        _, [part] = self.upload("composite", [bodies[0]], ChecksumAlgorithm="SHA256")
        got = self.s3.head_object(Bucket=self.bucket, Key="composite", PartNumber=1, ChecksumMode="ENABLED")
        self.assertEqual((got["ChecksumSHA256"], got["ChecksumType"]), (part["ChecksumSHA256"], "COMPOSITE"))
        known = self.s3.get_object_attributes(ObjectAttributes=["ObjectParts", "ObjectSize"], MaxParts=2, **a)
        self.assertEqual((known["ObjectSize"], known["ObjectParts"]["TotalPartsCount"]), (len(content), 3))
        self.assertEqual([(row["PartNumber"], row["Size"], row["ChecksumCRC32"]) for row in known["ObjectParts"]["Parts"]],
                         [(part["PartNumber"], len(body), part["ChecksumCRC32"]) for part, body in zip(parts, bodies)][:2])
        border = 5 << 20
        for first, last in ((0, 0), (border - 1, border), (border, border), (7, len(content) - 2), (len(content) - 5, len(content) - 1)):
            for tag in ({}, {"IfMatch": done["ETag"]}):
                self.assertEqual(self.body("a", Range=f"bytes={first}-{last}", **tag), content[first:last + 1])
        self.refused("InvalidRange", self.body, "a", Range=f"bytes={len(content)}-")
        self.refused("304", self.body, "a", IfNoneMatch=done["ETag"])
        self.assertEqual(self.body("a"), content)

    def test_copies_of_uploads_move_no_data(self):
        bodies = [os.urandom(16 << 20), os.urandom(16 << 20), os.urandom(5 << 20)]
        content = b"".join(bodies)
        done, _ = self.upload("a", bodies, ContentType="x/y")
        source = {"Bucket": self.bucket, "Key": "a"}
        began = time.monotonic()
        for key in ("b", "c"):
            copied = self.s3.copy_object(Bucket=self.bucket, Key=key, CopySource=source)["CopyObjectResult"]
            self.assertEqual(copied["ETag"], done["ETag"])
        print(f"two copies took {1000 * (time.monotonic() - began):.0f} ms", file=sys.stderr)
        self.s3.copy_object(Bucket=self.bucket, Key="b", CopySource=source | {"Key": "b"}, MetadataDirective="REPLACE",
                            ContentType="p/q")
        # boto3 copies this one in parts of 8 MiB.
        self.s3.copy(source, self.bucket, "d")
        # A small part of a large object, and one that is too small to refer to.
        a = {"Bucket": self.bucket, "Key": "e"}
        upload = a | {"UploadId": self.s3.create_multipart_upload(**a)["UploadId"]}
        ranges = [(7, 7 + (5 << 20)), (16 << 20, (16 << 20) + 10)]
        parts = []
        for number, (first, last) in enumerate(ranges, 1):
            part = self.other.upload_part_copy(PartNumber=number, CopySource=source, CopySourceRange=f"bytes={first}-{last}", **upload)
            parts.append({"PartNumber": number, "ETag": part["CopyPartResult"]["ETag"]})
        self.s3.complete_multipart_upload(MultipartUpload={"Parts": parts}, **upload)
        self.s3.delete_object(**source)
        self.refused("NoSuchKey", self.body, "a")
        for key in "bcd":
            self.assertEqual(self.body(key), content, key)
        self.assertEqual(self.body("e"), b"".join(content[first:last + 1] for first, last in ranges))
        self.assertEqual(self.other.head_object(Bucket=self.bucket, Key="b")["ContentType"], "p/q")
        self.assertEqual(self.other.head_object(Bucket=self.bucket, Key="c")["ContentType"], "x/y")
        self.s3.copy_object(Bucket=self.bucket, Key="a", CopySource=source | {"Key": "d"}, ChecksumAlgorithm="SHA256")
        for key in "bcd":
            self.s3.delete_object(Bucket=self.bucket, Key=key)
        self.assertEqual(self.body("a"), content)

    def test_who_has_no_key_gets_nothing(self):
        wrong = client(aws_access_key_id="nobody", aws_secret_access_key="nothing-at-all")
        self.refused("InvalidAccessKeyId", wrong.list_buckets)
        wrong = client(aws_access_key_id=os.environ["AWS_ACCESS_KEY_ID"], aws_secret_access_key="nothing-at-all")
        self.refused("SignatureDoesNotMatch", wrong.put_object, Bucket=self.bucket, Key="a", Body=b"x" * 3_000_000)
        with self.assertRaises(urllib.error.HTTPError) as raised:
            urllib.request.urlopen(f"{ENDPOINT}/{self.bucket}")
        self.assertEqual(raised.exception.code, 403)
        self.assertEqual(self.s3.list_objects_v2(Bucket=self.bucket)["KeyCount"], 0)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:], verbosity=2)
