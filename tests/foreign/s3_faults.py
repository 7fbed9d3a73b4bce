"""Faults that users have found in other S3 stores. Each test shows that Lode does not have one of them.

Usage: s3_faults.py ENDPOINT OTHER_ENDPOINT FOLDER. FOLDER is where the servers store their data, and one test damages
it. The key is in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
"""

import base64
import contextlib
import hashlib
import http.client
import io
import os
import re
import sys
import time
import unittest
import urllib.error
import urllib.parse
import urllib.request
import zlib

import boto3
from botocore.auth import S3SigV4Auth, S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

import data_files

ENDPOINT, OTHER, FOLDER = sys.argv[1:4]
KEY = Credentials(os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"])
ODD_KEYS = ["a+b", "(1)!*'.txt", "é漢"]


class Signer(S3SigV4Auth):
    """Signs what the request says of its body, whatever that is."""

    def __init__(self, payload):
        super().__init__(KEY, "s3", "us-east-1")
        self.text = payload

    def payload(self, request):
        return self.text


def begin(method, path, headers={}, payload="UNSIGNED-PAYLOAD"):
    """Sends the signed head of a request exactly as given, which boto3 does not do. The body is up to the caller."""
    request = AWSRequest(method, ENDPOINT + path, headers=dict(headers))
    Signer(payload).add_auth(request)
    connection = http.client.HTTPConnection(urllib.parse.urlsplit(ENDPOINT).netloc, timeout=60)
    connection.putrequest(method, path, skip_accept_encoding=True)
    for name, value in request.headers.items():
        connection.putheader(name, value)
    connection.endheaders()
    return connection


def send(method, path, body=b"", headers={}, payload="UNSIGNED-PAYLOAD"):
    """Returns the status, the headers and the body of the answer."""
    connection = begin(method, path, {**headers, "Content-Length": str(len(body))}, payload)
    connection.send(body)
    answer = connection.getresponse()
    got = answer.status, answer.headers, answer.read()
    connection.close()
    return got


def in_chunks(content, trailer):
    """The body of an upload whose checksum comes last."""
    chunks = [content[at:at + 65536] for at in range(0, len(content), 65536)]
    return b"".join(b"%x\r\n%s\r\n" % (len(chunk), chunk) for chunk in chunks) + b"0\r\n" + trailer + b"\r\n\r\n"


class Faults(unittest.TestCase):
    def setUp(self):
        self.s3, self.other = [boto3.client("s3", endpoint_url=url, region_name="us-east-1") for url in (ENDPOINT, OTHER)]
        self.bucket = "fault-" + self._testMethodName[5:].replace("_", "-")[:50].rstrip("-")
        self.s3.create_bucket(Bucket=self.bucket)

    def put(self, key, body=b"hello", **more):
        return self.s3.put_object(Bucket=self.bucket, Key=key, Body=body, **more)

    def body(self, key, **more):
        return self.other.get_object(Bucket=self.bucket, Key=key, **more)["Body"].read()

    def refused(self, code, call, **more):
        with self.assertRaises(ClientError) as raised:
            call(**more)
        self.assertEqual(raised.exception.response["Error"]["Code"], code)

    def listed(self, **more):
        """The keys and the folders."""
        page = self.other.list_objects_v2(Bucket=self.bucket, **more)
        return [row["Key"] for row in page.get("Contents", [])], [row["Prefix"] for row in page.get("CommonPrefixes", [])]

    def begin_upload(self, key):
        a = {"Bucket": self.bucket, "Key": key}
        return a | {"UploadId": self.s3.create_multipart_upload(**a)["UploadId"]}

    def part(self, upload, number):
        query = urllib.parse.urlencode({"partNumber": number, "uploadId": upload["UploadId"]})
        return f"/{self.bucket}/{upload['Key']}?{query}"

    def test_checksums_behind_the_body_are_not_stored(self):
        content = os.urandom(200_000)
        checksum = base64.b64encode(zlib.crc32(content).to_bytes(4, "big"))
        upload = self.begin_upload("parts")
        said = {"x-amz-decoded-content-length": "200000", "x-amz-trailer": "x-amz-checksum-crc32"}
        for coding, kept in (("aws-chunked", None), ("aws-chunked,gzip", "gzip"), ("gzip, aws-chunked", "gzip"), (None, None)):
            headers = said | ({"Content-Encoding": coding} if coding else {})
            for path in (f"/{self.bucket}/a", self.part(upload, 1)):
                send_it = lambda checksum: send("PUT", path, in_chunks(content, b"x-amz-checksum-crc32:" + checksum), headers,
                                                "STREAMING-UNSIGNED-PAYLOAD-TRAILER")
                self.assertEqual(send_it(checksum)[0], 200)
                self.assertIn(b"BadDigest", send_it(b"AAAAAA==")[2])
            got = self.other.get_object(Bucket=self.bucket, Key="a")
            self.assertEqual((got["Body"].read(), got.get("ContentEncoding")), (content, kept))
        part = {"PartNumber": 1, "ETag": self.s3.list_parts(**upload)["Parts"][0]["ETag"]}
        self.s3.complete_multipart_upload(MultipartUpload={"Parts": [part]}, **upload)
        self.assertEqual(self.body("parts"), content)

    def test_part_one_of_a_plain_object_tells_its_size(self):
        stored = self.put("a")
        got = self.other.get_object(Bucket=self.bucket, Key="a", PartNumber=1, ChecksumMode="ENABLED")
        self.assertEqual((got["ContentRange"], got["Body"].read()), ("bytes 0-4/5", b"hello"))
        sums = lambda answer: {name: value for name, value in answer.items() if name.startswith("ChecksumCRC")}
        self.assertEqual(sums(got), sums(stored))
        self.put("empty", b"")
        self.assertEqual(self.body("empty", PartNumber=1), b"")

    def test_terraform_gets_the_header_of_lifecycle_rules(self):
        rules = {"Rules": [{"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 9}}]}
        a, name = {"Bucket": self.bucket, "LifecycleConfiguration": rules}, "TransitionDefaultMinimumObjectSize"
        self.s3.put_bucket_lifecycle_configuration(**a, **{name: "all_storage_classes_128K"})
        self.assertEqual(self.other.get_bucket_lifecycle_configuration(Bucket=self.bucket)[name], "all_storage_classes_128K")
        self.refused("NotImplemented", self.s3.put_bucket_lifecycle_configuration, **a, **{name: "varies_by_storage_class"})

    def test_a_second_completion_with_other_parts_is_refused(self):
        upload = self.begin_upload("a")
        etags = [self.s3.upload_part(**upload, PartNumber=number, Body=bytes(5 << 20))["ETag"] for number in (1, 2)]
        parts = [{"PartNumber": number, "ETag": etag} for number, etag in enumerate(etags, 1)]
        self.s3.complete_multipart_upload(MultipartUpload={"Parts": parts[:1]}, **upload)
        self.refused("NoSuchUpload", self.other.complete_multipart_upload, MultipartUpload={"Parts": parts}, **upload)
        self.other.complete_multipart_upload(MultipartUpload={"Parts": parts[:1]}, **upload)

    def test_a_part_gets_the_checksum_of_its_upload(self):
        a = {"Bucket": self.bucket, "Key": "a"}
        upload = a | {"UploadId": self.s3.create_multipart_upload(**a, ChecksumAlgorithm="SHA256")["UploadId"]}
        part = {"PartNumber": 1, "ETag": self.s3.upload_part(**upload, PartNumber=1, Body=b"a", ChecksumAlgorithm="CRC32")["ETag"]}
        wrong = part | {"ChecksumSHA256": base64.b64encode(bytes(32)).decode()}
        self.refused("InvalidPart", self.s3.complete_multipart_upload, MultipartUpload={"Parts": [wrong]}, **upload)
        self.assertIn("ChecksumSHA256", self.s3.complete_multipart_upload(MultipartUpload={"Parts": [part]}, **upload))

    def test_listings_tell_the_storage_class(self):
        a = {"Bucket": self.bucket, "Key": "a"}
        upload = self.s3.create_multipart_upload(**a, StorageClass="ONEZONE_IA")["UploadId"]
        self.assertEqual(self.other.list_multipart_uploads(Bucket=self.bucket)["Uploads"][0]["StorageClass"], "ONEZONE_IA")
        self.assertEqual(self.other.list_parts(**a, UploadId=upload)["StorageClass"], "ONEZONE_IA")
        classes = lambda: [[row["StorageClass"] for row in rows] for rows in (
            self.other.list_objects_v2(Bucket=self.bucket)["Contents"], self.other.list_object_versions(Bucket=self.bucket)["Versions"])]
        self.put("a", StorageClass="STANDARD_IA")
        self.assertEqual(classes(), [["STANDARD_IA"], ["STANDARD_IA"]])
        self.s3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": "Enabled"})
        self.assertEqual(self.s3.copy_object(**a, CopySource=a, StorageClass="STANDARD")["CopySourceVersionId"], "null")
        self.assertEqual(classes(), [["STANDARD"], ["STANDARD", "STANDARD_IA"]])

    def test_an_empty_list_of_tags_is_accepted(self):
        self.put("source", Tagging="a=b")
        replaced = {"x-amz-copy-source": f"{self.bucket}/source", "x-amz-tagging-directive": "REPLACE"}
        for headers in ({}, replaced):
            status, _, said = send("PUT", f"/{self.bucket}/a", b"", headers | {"x-amz-tagging": ""})
            self.assertEqual(status, 200, said)
            self.assertEqual(self.other.get_object_tagging(Bucket=self.bucket, Key="a")["TagSet"], [])
        self.assertEqual(send("POST", f"/{self.bucket}/a?uploads", b"", {"x-amz-tagging": ""})[0], 200)

    def test_links_to_odd_keys_work(self):
        s3 = boto3.client("s3", endpoint_url=ENDPOINT, region_name="us-east-1", config=Config(signature_version="s3v4"))
        for key in ODD_KEYS:
            for plain in (False, True):
                for method, call in (("PUT", "put_object"), ("GET", "get_object"), ("HEAD", "head_object"), ("DELETE", "delete_object")):
                    link = s3.generate_presigned_url(call, {"Bucket": self.bucket, "Key": key})
                    if plain:
                        # Some programs unescape what need not be escaped in a path.
                        path, query = link.split("?", 1)
                        link = re.sub("%(2[1789ABab])", lambda code: chr(int(code[1], 16)), path) + "?" + query
                    request = urllib.request.Request(link, key.encode() if method == "PUT" else None, method=method)
                    with urllib.request.urlopen(request) as answer:
                        self.assertEqual(answer.read(), key.encode() if method == "GET" else b"")
                    self.assertEqual(self.listed()[0], [] if method == "DELETE" else [key])

    def test_what_a_link_demands_cannot_be_dropped(self):
        def put(link, body):
            connection = http.client.HTTPConnection(urllib.parse.urlsplit(ENDPOINT).netloc, timeout=60)
            with contextlib.closing(connection):
                connection.request("PUT", link.removeprefix(ENDPOINT), body)
                return connection.getresponse().status

        request = AWSRequest("PUT", f"{ENDPOINT}/{self.bucket}/a?x-amz-tagging=a%3Db&x-amz-meta-m=1")
        S3SigV4QueryAuth(KEY, "s3", "us-east-1").add_auth(request)
        self.assertEqual(put(request.url.replace("x-amz-", "%78-amz-"), b""), 200)
        got = self.s3.get_object(Bucket=self.bucket, Key="a")
        self.assertEqual((got.get("TagCount"), got["Metadata"]), (1, {"m": "1"}))
        md5 = base64.b64encode(hashlib.md5(b"signed").digest()).decode()
        link = self.s3.generate_presigned_url("put_object", {"Bucket": self.bucket, "Key": "b", "ContentMD5": md5})
        self.assertEqual((put(link, b"another"), put(link, b"signed")), (400, 200))

    def test_a_link_to_a_listing_works(self):
        self.put("a")
        with urllib.request.urlopen(self.s3.generate_presigned_url("list_objects_v2", {"Bucket": self.bucket})) as answer:
            self.assertIn(b"<Key>a</Key>", answer.read())

    def test_sources_of_copies_are_understood(self):
        self.s3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": "Enabled"})
        old = self.put("a b {}", b"old")["VersionId"]
        for key in ("a b {}", "a?versionId=1", "100%", "a+b"):
            self.put(key, key.encode())
        sources = [("a b {}", b"a b {}"), ("a%20b%20%7B%7D", b"a b {}"), ("a+b+{}", b"a b {}"), ("a%3FversionId%3D1", b"a?versionId=1"),
                   ("100%25", b"100%"), ("a%2Bb", b"a+b"), (f"a b {{}}?versionId={old}", b"old"), (f"a%20b%20%7B%7D?versionId={old}", b"old")]
        for slash in ("", "/"):
            for source, expected in sources:
                status, _, said = send("PUT", f"/{self.bucket}/copy", b"", {"x-amz-copy-source": f"{slash}{self.bucket}/{source}"})
                self.assertEqual((status, self.body("copy")), (200, expected), (source, said))

    def test_a_copy_onto_itself_changes_the_type(self):
        small, large = os.urandom(5000), os.urandom(9_000_000)
        self.put("small", small, ContentType="a/b", Metadata={"old": "1"}, Tagging="kept=1")
        self.s3.upload_fileobj(io.BytesIO(large), self.bucket, "large", {"ContentType": "a/b", "Tagging": "kept=1"})
        for key, content in (("small", small), ("large", large)):
            a = {"Bucket": self.bucket, "Key": key}
            before = self.s3.head_object(**a)
            self.s3.copy_object(CopySource=a, MetadataDirective="REPLACE", ContentType="c/d", Metadata={"new": "2"}, **a)
            after = self.other.head_object(**a)
            self.assertEqual((before["ContentType"], after["ContentType"], after["Metadata"]), ("a/b", "c/d", {"new": "2"}))
            self.assertEqual((self.body(key), after["ETag"]), (content, before["ETag"]))
            self.assertEqual(self.other.get_object_tagging(**a)["TagSet"], [{"Key": "kept", "Value": "1"}])

    def test_a_folder_is_listed_while_something_is_in_it(self):
        for versioning in ("Suspended", "Enabled"):
            self.s3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": versioning})
            keys = [f"{folder}/{number}" for folder in "abc" for number in range(20)]
            for key in keys + ["b/"]:
                self.put(key, b"")
            gone = [{"Key": key} for key in keys if key[0] != "c"]
            self.s3.delete_objects(Bucket=self.bucket, Delete={"Objects": gone})
            # The object `b/` is still there, so the folder is. `a` was empty and is gone.
            self.assertEqual(self.listed(Delimiter="/"), ([], ["b/", "c/"]))
            self.assertEqual(self.listed(Prefix="b/", Delimiter="/"), (["b/"], []))
            self.assertEqual(self.listed(MaxKeys=1, Delimiter="/"), ([], ["b/"]))
            self.assertEqual(self.listed(Prefix="a/"), ([], []))
            self.put("a/new")
            self.assertEqual(self.listed(Delimiter="/"), ([], ["a/", "b/", "c/"]))
            self.s3.delete_objects(Bucket=self.bucket, Delete={"Objects": [{"Key": key} for key in keys + ["a/new", "b/"]]})
            self.assertEqual(self.listed(Delimiter="/"), ([], []))

    def test_a_listing_begins_after_the_given_key(self):
        keys = sorted(ODD_KEYS + ["a", "a b", "a/", "a/b", "a0", "&<>", "%41", "x\ny"])
        for key in keys:
            self.put(key, b"")
        for at, key in enumerate(keys):
            self.assertEqual(self.listed(StartAfter=key)[0], keys[at + 1:])
            # A key that does not exist.
            self.assertEqual(self.listed(StartAfter=key + "\x01")[0], keys[at + 1:])
            page = self.other.list_objects(Bucket=self.bucket, Marker=key)
            self.assertEqual([row["Key"] for row in page.get("Contents", [])], keys[at + 1:])

    def test_no_part_is_taken_after_an_abort(self):
        upload = self.begin_upload("a")
        part = os.urandom(1_000_000)
        connection = begin("PUT", self.part(upload, 1), {"Content-Length": str(len(part))})
        connection.send(part[:500_000])
        time.sleep(0.3)
        self.other.abort_multipart_upload(**upload)
        connection.send(part[500_000:])
        answer = connection.getresponse()
        self.assertEqual((answer.status, b"NoSuchUpload" in answer.read()), (404, True))
        connection.close()
        self.refused("NoSuchUpload", self.s3.upload_part, PartNumber=1, Body=part, **upload)
        self.refused("NoSuchUpload", self.s3.list_parts, **upload)
        self.assertNotIn("Uploads", self.s3.list_multipart_uploads(Bucket=self.bucket))

    def test_an_upload_ends_with_its_bucket(self):
        upload = self.begin_upload("a")
        part = {"PartNumber": 1, "ETag": self.s3.upload_part(PartNumber=1, Body=b"part", **upload)["ETag"]}
        self.s3.delete_bucket(Bucket=self.bucket)
        self.refused("NoSuchBucket", self.other.upload_part, PartNumber=1, Body=b"part", **upload)
        self.other.create_bucket(Bucket=self.bucket)
        later = self.begin_upload("a")
        for s3 in (self.s3, self.other):
            self.refused("NoSuchUpload", s3.upload_part, PartNumber=1, Body=b"part", **upload)
            self.refused("NoSuchUpload", s3.list_parts, **upload)
            self.refused("NoSuchUpload", s3.complete_multipart_upload, MultipartUpload={"Parts": [part]}, **upload)
            self.refused("NoSuchUpload", s3.abort_multipart_upload, **upload)
            uploads = s3.list_multipart_uploads(Bucket=self.bucket)["Uploads"]
            self.assertEqual([row["UploadId"] for row in uploads], [later["UploadId"]])
        part["ETag"] = self.other.upload_part(PartNumber=1, Body=b"later", **later)["ETag"]
        self.s3.complete_multipart_upload(MultipartUpload={"Parts": [part]}, **later)
        self.assertEqual(self.body("a"), b"later")

    def test_a_part_that_breaks_off_leaves_the_first(self):
        upload = self.begin_upload("a")
        first = os.urandom(3_000_000)
        tag = self.s3.upload_part(PartNumber=1, Body=first, **upload)["ETag"]
        self.put("b", first)
        for path in (self.part(upload, 1), f"/{self.bucket}/b"):
            connection = begin("PUT", path, {"Content-Length": "3000000"})
            connection.send(b"x" * 1_500_000)
            connection.close()
        time.sleep(0.5)
        self.assertEqual([(row["ETag"], row["Size"]) for row in self.other.list_parts(**upload)["Parts"]], [(tag, 3_000_000)])
        self.s3.complete_multipart_upload(MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": tag}]}, **upload)
        self.assertEqual((self.body("a") == first, self.body("b") == first), (True, True))

    def test_list_parts_has_the_entity_tags_of_the_uploads(self):
        self.s3.upload_fileobj(io.BytesIO(os.urandom(9_000_000)), self.bucket, "large")
        self.put("small")
        upload = self.begin_upload("a")
        tags = [self.s3.upload_part(PartNumber=1, Body=os.urandom(5 << 20), **upload)["ETag"]]
        for number, key in ((2, "large"), (3, "small")):
            source = {"Bucket": self.bucket, "Key": key}
            tags.append(self.s3.upload_part_copy(PartNumber=number, CopySource=source, **upload)["CopyPartResult"]["ETag"])
        # Hadoop compares them to the byte, quotes included.
        self.assertEqual([row["ETag"] for row in self.other.list_parts(**upload)["Parts"]], tags)
        self.assertTrue(all(re.fullmatch('"[^"]+"', tag) for tag in tags), tags)
        self.s3.abort_multipart_upload(**upload)

    def test_a_file_and_a_folder_can_have_the_same_name(self):
        keys = ["d", "d/", "d/x", "d/x/y"]
        for key in keys:
            self.put(key, key.encode())
        for key in keys:
            self.assertEqual(self.body(key), key.encode())
        self.assertEqual(self.listed(), (keys, []))
        self.assertEqual(self.listed(Delimiter="/"), (["d"], ["d/"]))
        self.assertEqual(self.listed(Delimiter="/", Prefix="d/"), (["d/", "d/x"], ["d/x/"]))
        for key in keys:
            self.s3.delete_object(Bucket=self.bucket, Key=key)
            self.refused("NoSuchKey", self.other.get_object, Bucket=self.bucket, Key=key)
            self.assertEqual(self.listed()[0], keys[keys.index(key) + 1:])

    def test_a_get_that_breaks_off_looks_broken(self):
        content = os.urandom(12_000_000)
        self.put("whole", content)
        self.s3.upload_fileobj(io.BytesIO(content), self.bucket, "parts")
        damage(content[10_000_000:10_000_100])
        for key in ("whole", "parts"):
            link = self.s3.generate_presigned_url("get_object", {"Bucket": self.bucket, "Key": key})
            with urllib.request.urlopen(link) as answer:
                self.assertEqual((answer.status, answer.headers["Content-Length"]), (200, "12000000"))
                got = b""
                with self.assertRaises((http.client.IncompleteRead, ConnectionError)):
                    while len(got) < len(content):
                        piece = answer.read(65536)
                        if not piece:
                            raise http.client.IncompleteRead(got)
                        got += piece
            self.assertTrue(content.startswith(got))


def damage(marker):
    """Overwrites these bytes in all files that contain them."""
    found = data_files.containing(FOLDER, marker)
    assert len(found) >= 2, found
    for path, at in found.items():
        with open(path, "r+b") as file:
            file.seek(at)
            file.write(bytes(len(marker)))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[4:], verbosity=2)
