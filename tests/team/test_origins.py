"""Versions that keep the id, the time and the ETag of another store, as S3 clients see them."""

import base64
import hashlib
import io
import json
import os
import subprocess
import unittest
import uuid
import zipfile
import zlib
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from email.utils import parsedate_to_datetime
from xml.etree import ElementTree

from botocore.client import BaseClient
from harness import HTTP, LODE, ROOT, client, code_of, policy, scratch, signed, until
from test_websites import INDEX, Sites
from test_zip import MIB, ask

TIME = datetime(2020, 2, 3, 4, 5, 6, 789000, UTC)
SECOND = TIME.replace(microsecond=0)
TAG = "0123456789abcdef" * 2
A, B, C = (str(uuid.UUID(int=number)) for number in (10, 11, 12))
FAILED, DENIED = "PreconditionFailed", "AccessDenied"


def origin(version: str, etag: str = TAG, way: str = "import") -> str:
    return f"{way},00000000000000aa,0,{round(TIME.timestamp() * 1000)},{etag},{version}"


def copier(url: str, key: tuple[str, str] = ROOT, **config: str) -> BaseClient:
    """Its calls also take `origin`, `after` and `origins`, which become headers."""
    def take(params: dict, context: dict, **_: object) -> None:
        context["lode"] = {f"x-lode-{name}": str(params.pop(name)) for name in ("origin", "after", "origins") if name in params}

    s3 = client(url, key, request_checksum_calculation="when_required", **config)
    s3.meta.events.register("before-parameter-build.s3", take)
    s3.meta.events.register("before-call.s3", lambda params, context, **_: params["headers"].update(context["lode"]))
    return s3


def header(answer: dict, name: str) -> str | None:
    return answer["ResponseMetadata"]["HTTPHeaders"].get(name)


def moment() -> str:
    """A time after all changes so far, and before all further ones."""
    step = timedelta(milliseconds=10)
    then = datetime.now(UTC) + step
    until("the moment has passed", lambda: datetime.now(UTC) > then + step)
    return then.isoformat()


def md5(data: bytes) -> str:
    return f'"{hashlib.md5(data).hexdigest()}"'


def crc32(data: bytes) -> bytes:
    return zlib.crc32(data).to_bytes(4)


class Origins(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        key = scratch() / "key"
        key.touch(0o600)
        key.write_bytes(subprocess.check_output([LODE, "encryption-key"]))
        cls.store = Sites("--encryption-key", key, "--no-auto-encryption")
        cls.addClassCleanup(cls.store.kill)
        cls.s3 = copier(cls.store.url)

    def bucket(self, name: str, versioning: str | None = "Enabled", **more: object) -> dict[str, str]:
        """Returns an object in the new bucket."""
        self.s3.create_bucket(Bucket=name, **more)
        if versioning:
            self.s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": versioning})
        return {"Bucket": name, "Key": "a"}

    def told(self, target: str, element: str) -> list[str]:
        answer = signed("GET", f"{self.store.url}/{target}", headers={"x-lode-origins": "1"})
        self.assertEqual(answer.status, 200, answer.data)
        return [one.text for one in ElementTree.fromstring(answer.data).iterfind(f".//{{*}}{element}")]

    def test_every_call_shows_the_origin(self) -> None:
        s3, a, odd = self.s3, self.bucket("calls"), '3/L4kq+rmS=&"<@7'
        shown, version = (odd, SECOND, f'"{TAG}"'), a | {"VersionId": odd}
        rule = {"ID": "r", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 36500}}
        s3.put_bucket_lifecycle_configuration(Bucket="calls", LifecycleConfiguration={"Rules": [rule]})
        put = s3.put_object(**a, Body=b"one", origin=origin(odd, way="replica"))
        self.assertEqual((put["VersionId"], put["ETag"]), (odd, f'"{TAG}"'))
        for read in (s3.head_object(**a), s3.get_object(**version), s3.head_object(**version, PartNumber=1)):
            self.assertEqual((read["VersionId"], read["LastModified"], read["ETag"], read["ReplicationStatus"]), (*shown, "REPLICA"))
        for answer in (put, s3.head_object(**a)):
            self.assertGreater(parsedate_to_datetime(answer["Expiration"].split('"')[1]), datetime.now(UTC) + timedelta(days=36499))
        read = s3.get_object_attributes(**version, ObjectAttributes=["ETag"])
        self.assertEqual((read["VersionId"], read["LastModified"], read["ETag"]), (odd, SECOND, TAG))
        for answer in (s3.put_object_tagging(**version, Tagging={"TagSet": []}), s3.get_object_tagging(**a), s3.get_object_acl(**version)):
            self.assertEqual(header(answer, "x-amz-version-id"), odd)
        for call in (s3.get_object, s3.get_object_tagging):
            for other, code in [(header(put, "x-lode-number"), "NoSuchVersion"), (A, "NoSuchVersion"), ("what", "InvalidArgument")]:
                self.assertEqual(code_of(call, **a, VersionId=other), code)
        self.assertEqual(code_of(s3.get_object, **a, VersionId="what", origins=1), "NoSuchVersion")
        s3.delete_object(**a, VersionId=header(put, "x-lode-number"))
        self.assertTrue(json.loads(self.store.lode("get", "s3://calls/a", "file", "--version", odd, "--json"))["verified"])
        self.assertIn(odd, self.store.lode("versions", "s3://calls/a"))
        self.store.lode("rm", "s3://calls/a", "--version", odd)
        self.assertEqual(self.told("calls?versions", "VersionId"), [])
        for answer in (s3.put_object(**a, origin=origin(A)), s3.head_object(**a)):
            self.assertIn("Jan 2120", answer["Expiration"])

    def test_conditions(self) -> None:
        s3, a = self.s3, self.bucket("conditions")
        s3.put_object(**a, Body=b"one", origin=origin(A))
        self.assertEqual(code_of(s3.get_object, **a, IfModifiedSince=SECOND), "304")
        self.assertEqual(code_of(s3.get_object, **a, IfNoneMatch=TAG), "304")
        for call in (s3.get_object, s3.put_object, s3.delete_object):
            self.assertEqual(code_of(call, **a, IfMatch=md5(b"one")), FAILED)
        s3.copy_object(**a | {"Key": "b"}, CopySource=a, CopySourceIfUnmodifiedSince=SECOND)
        s3.put_object(**a, IfMatch=TAG, origin=origin(B))
        self.assertTrue(s3.delete_object(**a, IfMatch=TAG, IfMatchLastModifiedTime=SECOND)["DeleteMarker"])
        named = [{"Key": "a", "VersionId": A, "ETag": TAG, "LastModifiedTime": SECOND}, {"Key": "a", "VersionId": C}]
        self.assertEqual([one["VersionId"] for one in s3.delete_objects(Bucket="conditions", Delete={"Objects": named})["Deleted"]], [A, C])
        self.assertEqual(self.told("conditions?versions&prefix=a", "VersionId")[1:], [B])

    def test_listings_views_websites_and_zips(self) -> None:
        s3 = self.s3
        for name, versioning, version in [("files", "Enabled", A), ("plain", None, "null")]:
            a = self.bucket(name, versioning)
            self.store.admin("PUT", "set-undo-window", bucket=name, seconds=3600)
            s3.put_object(**a, origin=origin(version))
            s3.put_object(Bucket=name, Key="own")
            for call, kind in [(s3.list_objects, "Contents"), (s3.list_objects_v2, "Contents"), (s3.list_object_versions, "Versions")]:
                first, own = call(Bucket=name)[kind]
                self.assertEqual((first["LastModified"], first["ETag"], own["LastModified"].microsecond), (TIME, f'"{TAG}"', 0))
            self.assertEqual(self.told(f"{name}?versions", "LodeOrigin"), [origin(version)])
            self.assertEqual(len(self.told(f"{name}?versions", "LodeNumber")), 2)
            view = self.store.admin("GET", "view-name", bucket=name, at=moment())["name"]
            s3.put_object(**a)
            listed = s3.list_object_versions(Bucket=view)["Versions"][0]
            read = s3.head_object(Bucket=view, Key="a", VersionId=listed["VersionId"])
            self.assertEqual((listed["LastModified"], read["LastModified"], read["ETag"]), (TIME, SECOND, f'"{TAG}"'))
        self.store.site("site", INDEX)
        s3.put_object(Bucket="site", Key="index.html", origin=origin(""))
        page = self.store.visit("site.localhost/").headers
        self.assertEqual((page["ETag"], page["Last-Modified"]), (f'"{TAG}"', "Mon, 03 Feb 2020 04:05:06 GMT"))
        with zipfile.ZipFile(io.BytesIO(ask(self.store, bucket="site", folder="").read())) as archive:
            self.assertEqual(archive.getinfo("index.html").date_time[:3], (2020, 2, 3))
        sites = {header(s3.head_bucket(Bucket=name, origins=1), "x-lode-site") for name in ("files", "plain", "files")}
        self.assertEqual([len(site) for site in sites], [16, 16])

    def test_an_undo_writes_a_version_without_an_origin(self) -> None:
        s3, a = self.s3, self.bucket("undone")
        self.store.admin("PUT", "set-undo-window", bucket="undone", seconds=3600)
        s3.put_object(**a, Body=b"one", origin=origin(A))
        then = moment()
        s3.put_object(**a, Body=b"two", origin=origin(B, TAG[::-1]))
        self.store.lode("undo", "s3://undone", "--to", then, "--yes")
        self.assertEqual(s3.head_object(**a)["ETag"], md5(b"one"))
        self.assertEqual(self.told("undone?versions", "VersionId")[1:], [B, A])

    def test_pages_while_their_last_versions_are_removed(self) -> None:
        s3, a = self.s3, self.bucket("pages")
        ids = [B, "9", "2", "1", "null", A]
        for version in reversed(ids):
            s3.put_object(**a, Body=version.encode(), origin=origin(version))
        for version, following in zip(ids, [*ids[1:], None], strict=True):
            self.assertEqual(s3.get_object(**a, VersionId=version)["Body"].read(), version.encode())
            page = s3.list_object_versions(Bucket="pages", KeyMarker="a", VersionIdMarker=version)
            self.assertEqual(page.get("Versions", [{}])[0].get("VersionId"), following)
        seen = []
        for page in s3.get_paginator("list_object_versions").paginate(Bucket="pages", MaxKeys=1):
            seen.append(page["Versions"][0]["VersionId"])
            if len(seen) > 1:
                s3.delete_object(**a, VersionId=seen[-1])
        self.assertEqual((seen, self.told("pages?versions", "VersionId")), (ids, [B]))

    def test_order_markers_and_null(self) -> None:
        s3, a = self.s3, self.bucket("order", "Suspended")
        number = header(s3.put_object(**a, origin=origin(A), after="none"), "x-lode-number")
        for call in (s3.put_object, s3.delete_object):
            self.assertEqual(code_of(call, **a, origin=origin(B), after="none"), FAILED)
            self.assertEqual(code_of(call, **a, origin=origin(A), after=number), FAILED)
        marker = s3.delete_object(**a, origin=origin(B, ""), after=number)
        self.assertEqual((marker["VersionId"], marker["DeleteMarker"]), (B, True))
        self.assertEqual(self.told("order?versions", "LodeNumber"), [header(marker, "x-lode-number"), number])
        read = signed("HEAD", f"{self.store.url}/order/a?versionId={B}")
        self.assertEqual((read.status, read.headers["x-amz-version-id"], read.headers["Last-Modified"][5:16]), (405, B, "03 Feb 2020"))
        s3.put_bucket_versioning(Bucket="order", VersioningConfiguration={"Status": "Enabled"})
        s3.put_object(**a, origin=origin("null"))
        self.assertEqual(code_of(s3.put_object, **a, origin=origin("null", way="replica")), FAILED)
        self.assertEqual(s3.delete_object(**a, origin=origin("null", ""))["VersionId"], "null")
        self.assertEqual(self.told("order?versions", "VersionId"), ["null", B, A])
        self.assertTrue(s3.delete_object(**a, VersionId=B)["DeleteMarker"])
        self.assertEqual(code_of(s3.put_object, **self.bucket("unversioned", None), origin=origin(A)), "InvalidRequest")
        for wrong in ({"origin": "import"}, {"after": "-1"}, {"VersionId": A, "origin": origin(C)}):
            self.assertEqual(code_of(s3.delete_object, **a, **wrong), "InvalidArgument")

    def test_bodies_are_checked_and_copies_have_no_origin(self) -> None:
        s3, a = self.s3, self.bucket("bodies")
        sealed, b = {"ServerSideEncryption": "AES256"}, a | {"Key": "b"}
        for wrong in ({"ContentMD5": base64.b64encode(bytes.fromhex(TAG)).decode()}, {"ChecksumCRC32": "AAAAAA=="}):
            self.assertEqual(code_of(s3.put_object, **a, Body=b"x", origin=origin(A), **wrong), "BadDigest")
        for size, more in [(0, {}), (16 * MIB, {}), (1, sealed), (2 * MIB, sealed)]:
            data, version = os.urandom(size), str(uuid.uuid4())
            put = s3.put_object(**a, Body=data, origin=origin(version, f"kms:{TAG}"), **more)
            copy = s3.copy_object(**b, CopySource=a | {"VersionId": version})
            self.assertEqual((put["VersionId"], copy["CopySourceVersionId"], copy["CopyObjectResult"]["ETag"]), (version, version, md5(data)))
            for one, etag, method in [(a, f'"{TAG}"', "aws:kms"), (b, md5(data), "AES256")]:
                read = s3.get_object(**one)
                self.assertEqual((read["ETag"], read.get("ServerSideEncryption")), (etag, method if more else None))
                self.assertEqual(md5(read["Body"].read()), md5(data))
        self.assertEqual(self.told("bodies?versions&prefix=b", "LodeOrigin"), [])
        upload = s3.create_multipart_upload(**b)["UploadId"]
        part = s3.upload_part_copy(**b, UploadId=upload, PartNumber=1, CopySource=a, CopySourceIfMatch=TAG)
        self.assertEqual((part["CopySourceVersionId"], part["CopyPartResult"]["ETag"]), (version, md5(data)))

    def test_uploads_in_parts(self) -> None:
        s3, a, parts = self.s3, self.bucket("parts"), [os.urandom(5 * MIB), b"end"]
        whole, composite = (base64.b64encode(crc32(b"".join(some))).decode() for some in (parts, map(crc32, parts)))
        sealed, after = {"ServerSideEncryption": "AES256"}, "none"
        for version, etag, kind, checksum, more in [(A, f"{TAG}-7", "COMPOSITE", f"{composite}-2", {}), (B, TAG, "FULL_OBJECT", whole, sealed)]:
            begun = s3.create_multipart_upload(**a, origin=origin(version, etag), ChecksumAlgorithm="CRC32", ChecksumType=kind, **more)
            self.assertEqual(self.told("parts?uploads", "LodeOrigin"), [origin(version, etag)])
            upload = a | {"UploadId": begun["UploadId"]}
            sent = [{"PartNumber": at, "ETag": s3.upload_part(**upload, PartNumber=at, Body=part)["ETag"]} for at, part in enumerate(parts, 1)]
            upload["MultipartUpload"] = {"Parts": sent}
            self.assertEqual(code_of(s3.complete_multipart_upload, **upload, ChecksumCRC32="AAAAAA=="), "BadDigest")
            self.assertEqual(code_of(s3.complete_multipart_upload, **upload, after=99), FAILED)
            done = [s3.complete_multipart_upload(**upload, ChecksumCRC32=checksum, after=after) for _ in range(2)]
            for answer in [*done, s3.head_object(**a, ChecksumMode="ENABLED")]:
                self.assertEqual((answer["VersionId"], answer["ETag"], answer["ChecksumCRC32"]), (version, f'"{etag}"', checksum))
            after = header(done[0], "x-lode-number")
        self.assertEqual(s3.get_object(**a, VersionId=A, PartNumber=2)["Body"].read(), b"end")

    def test_locks_and_the_largest_metadata(self) -> None:
        s3, a = self.s3, self.bucket("locks", ObjectLockEnabledForBucket=True)
        default = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}
        s3.put_object_lock_configuration(Bucket="locks", ObjectLockConfiguration=default)
        s3.put_object(**a, origin=origin(A))
        self.assertNotIn("ObjectLockMode", s3.head_object(**a))
        s3.put_object(**a, origin=origin(B, way="replica"))
        self.assertGreater(s3.head_object(**a)["ObjectLockRetainUntilDate"], datetime.now(UTC) + timedelta(hours=23))
        self.assertEqual(code_of(s3.delete_object, **a, VersionId=B), DENIED)
        tags, version = "&".join(f"{str(digit) * 128}={'v' * 256}" for digit in range(10)), "i" * 200
        most = {"Metadata": {"m": "x" * 2047}, "Tagging": tags, "CacheControl": "c" * 140, "ChecksumAlgorithm": "SHA256"}
        lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": SECOND, "ObjectLockLegalHoldStatus": "ON"}
        s3.put_object(**a, Body=bytes(MIB), ServerSideEncryption="AES256", origin=origin(version, f"kms:{TAG}"), **most, **lock)
        self.assertEqual(s3.get_object_retention(**a, VersionId=version)["Retention"]["RetainUntilDate"], SECOND)
        self.assertEqual(s3.get_object(**a)["Body"].read(), bytes(MIB))
        for name, values in [("UserTags", [tags]), ("x-amz-object-lock-mode", ["COMPLIANCE", "GOVERNANCE"]), ("x-amz-object-lock-legal-hold", ["ON"])]:
            self.assertEqual(self.told("locks?versions&metadata=true", name), values)

    def test_metadata_beyond_ascii_reads_back_as_it_was_sent(self) -> None:
        a = self.bucket("metadata")
        sent = {"x-amz-meta-short": "Grüße", "x-amz-meta-long": "ж" * 950, "x-amz-meta-word": "=?UTF-8?B?w6k=?="}
        s3 = copier(self.store.url)
        # boto3 refuses such values as metadata.
        s3.meta.events.register("before-call.s3.PutObject", lambda params, **_: params["headers"].update(sent))
        s3.put_object(**a, origin=origin(A))
        s3.copy_object(**a | {"Key": "b"}, CopySource=a)
        for key in "ab":
            read = signed("HEAD", f"{self.store.url}/metadata/{key}").headers
            self.assertEqual({name: read[name].encode("latin-1").decode() for name in sent}, sent)

    def test_who_may_give_an_origin(self) -> None:
        store, s3, a = self.store, self.s3, self.bucket("rights", ObjectOwnership="ObjectWriter")

        def tries(call: Callable) -> str | None:
            return code_of(call, **a, origin=origin(str(uuid.uuid4()), way="replica"))

        def set_policy(effect: str, who: object, action: str, **more: object) -> None:
            statement = {"Effect": effect, "Principal": who, "Action": action, "Resource": "arn:aws:s3:::rights/*"} | more
            s3.put_bucket_policy(Bucket="rights", Policy=json.dumps({"Statement": [statement]}))

        made = json.loads(store.lode("key", "create", "old", "--admin", "--json"))
        old = copier(store.url, (made["id"], made["secret"]))
        rights = policy(("Allow", ["s3:PutObject", "s3:DeleteObject", "s3:ReplicateObject"], "rights/*"), ("Deny", "s3:DeleteObjectVersion", "rights/*"))
        far, writer = copier(store.url, store.user("far", rights)), copier(store.url, store.user("writer", "writeonly"))
        s3.put_bucket_acl(Bucket="rights", ACL="public-read-write")
        set_policy("Allow", "*", "s3:*")
        self.assertIsNone(tries(far.put_object))
        version_2 = copier(store.url, signature_version="s3")
        for call in (far.delete_object, old.put_object, writer.put_object, writer.create_multipart_upload, version_2.put_object):
            self.assertEqual(tries(call), DENIED)
        self.assertEqual(code_of(far.put_object, **a, origin=origin("null")), DENIED)
        for url in (f"{store.url}/rights/a", client(store.url, signature_version="s3v4").generate_presigned_url("put_object", a)):
            self.assertEqual([HTTP.request("PUT", url, headers=more).status for more in ({}, {"x-lode-origin": origin(A)})], [200, 403])
        upload = a | {"UploadId": far.create_multipart_upload(**a, origin=origin(A, way="replica"))["UploadId"]}
        upload["MultipartUpload"] = {"Parts": [{"PartNumber": 1, "ETag": far.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}]}
        self.assertEqual([code_of(one.complete_multipart_upload, **upload) for one in (writer, far)], [DENIED, None])
        set_policy("Allow", {"AWS": f"arn:aws:iam::1:user/{made['id']}"}, "s3:ReplicateObject")
        old.put_object(**a, origin=origin(B), Tagging="a=b")
        set_policy("Deny", "*", "s3:ReplicateObject")
        self.assertEqual(tries(s3.put_object), DENIED)
        set_policy("Deny", "*", "s3:GetObjectVersion", Condition={"StringEquals": {"s3:VersionId": A}})
        self.assertEqual([code_of(old.get_object, **a, VersionId=version) for version in (A, B)], [DENIED, None])
