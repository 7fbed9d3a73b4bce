"""An S3 store in memory that records its requests. `mock_stores.py` derives the providers from it.

It follows https://docs.aws.amazon.com/AmazonS3/latest/API/ and shares no code with Lode. It checks the access key's ID but not the
signature, which the tests with real stores cover.
"""

import hashlib
import math
import re
import threading
from base64 import b64encode
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from email.utils import format_datetime
from itertools import count
from urllib.parse import parse_qsl, quote_plus

from harness import ROOT, client, free_port
from mock_wire import Reply, Request, S3Error, Server, document, element, texts

ENCRYPTION = "x-amz-server-side-encryption"
STORAGE_CLASS = "x-amz-storage-class"
REDIRECT = "x-amz-website-redirect-location"
TAGGING = "x-amz-tagging"
METADATA = "x-amz-meta-"
LOCK_MODE = "x-amz-object-lock-mode"
LOCK_DATE = "x-amz-object-lock-retain-until-date"
LEGAL_HOLD = "x-amz-object-lock-legal-hold"
LOCK_HEADERS = (LOCK_MODE, LOCK_DATE, LEGAL_HOLD)
STORED_HEADERS = ("cache-control", "content-disposition", "content-encoding", "content-language", "content-type", "expires")
STORED_HEADERS += (ENCRYPTION, STORAGE_CLASS, REDIRECT, *LOCK_HEADERS)
MIN_PART_BYTES = 5 << 20

# A bucket setting that was never set is either an empty document or a 404.
EMPTY_SETTINGS = {"location": "LocationConstraint", "logging": "BucketLoggingStatus", "notification": "NotificationConfiguration"}
MISSING_SETTINGS = {
    "cors": "NoSuchCORSConfiguration",
    "encryption": "ServerSideEncryptionConfigurationNotFoundError",
    "lifecycle": "NoSuchLifecycleConfiguration",
    "object-lock": "ObjectLockConfigurationNotFoundError",
    "ownershipControls": "OwnershipControlsNotFoundError",
    "policy": "NoSuchBucketPolicy",
    "publicAccessBlock": "NoSuchPublicAccessBlockConfiguration",
    "replication": "ReplicationConfigurationNotFoundError",
    "tagging": "NoSuchTagSet",
    "website": "NoSuchWebsiteConfiguration",
}


def md5(data: bytes) -> str:
    return hashlib.md5(data).hexdigest()


def xml_time(time: datetime) -> str:
    return time.isoformat(timespec="milliseconds").replace("+00:00", "Z")


@dataclass(eq=False)
class Version:
    key: str
    body: bytes = field(default=b"", repr=False)
    headers: dict[str, str] = field(default_factory=dict)
    tags: dict[str, str] = field(default_factory=dict)
    is_marker: bool = False
    etag: str = ""
    part_sizes: list[int] = field(default_factory=list)
    id: str = "null"
    # Counts the store's writes, and so orders a key's versions.
    number: int = 0
    time: datetime | None = None

    def is_retained(self, request: Request) -> bool:
        if self.headers.get(LOCK_MODE) == "GOVERNANCE" and request.headers.get("x-amz-bypass-governance-retention") == "true":
            return False
        return LOCK_DATE in self.headers and datetime.fromisoformat(self.headers[LOCK_DATE]) > datetime.now(UTC)


@dataclass
class Upload:
    version: Version
    parts: dict[int, bytes] = field(default_factory=dict)


@dataclass
class Bucket:
    versioning: str | None = None
    # Each key's versions, newest first.
    keys: dict[str, list[Version]] = field(default_factory=dict)
    uploads: dict[str, Upload] = field(default_factory=dict)
    settings: dict[str, bytes] = field(default_factory=dict)


@dataclass
class Page:
    versions: list[Version] = field(default_factory=list)
    prefixes: list[str] = field(default_factory=list)
    # Only a truncated page has these.
    next_key: str | None = None
    next_id: str | None = None


class MockStore:
    """Each operation is a method with the name that boto3 uses."""

    key = ROOT
    server_name: str | None = "MockS3"
    max_metadata_bytes = 2048
    storage_classes = ("STANDARD", "STANDARD_IA")
    always_has_next_marker = False
    # Whether a listing of versions begins at the key marker, instead of after it.
    repeats_key_marker = False
    encoded_space = "+"
    unknown_version_code = "NoSuchVersion"
    unknown_storage_class_code = "InvalidStorageClass"
    ignored_headers: tuple[str, ...] = ()
    unimplemented: tuple[str, ...] = ()

    def __init__(self) -> None:
        self.buckets: dict[str, Bucket] = {}
        self.requests: list[Request] = []
        self.sent_bytes = 0
        # Sees each request first. It may block, raise an S3Error, or return the reply.
        self.intercept: Callable[[Request], Reply | None] = lambda _: None
        # The operations that get a 403.
        self.denied: set[str] = set()
        self.is_public = False
        self.page_size = 1000
        self.lock = threading.RLock()
        self.counter = count(1)
        # A listing can continue after a version that has been deleted since.
        self.numbers: dict[tuple[str, str, str], int] = {}
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.s3 = client(self.url)
        self.start()

    # --- For tests ---

    def start(self) -> None:
        self.server = Server(self.port, self.answer)

    def kill(self) -> None:
        self.server.kill()

    def counts(self) -> Counter[str]:
        return Counter(request.operation for request in self.requests)

    def put(self, bucket: str, key: str, body: bytes = b"", headers: dict[str, str] | None = None) -> Version:
        """Stores an object without an HTTP request."""
        headers = {name.lower(): value for name, value in (headers or {}).items()}
        with self.lock:
            self.put_object(Request("PUT", bucket, key, {}, headers, body))
            return self.buckets[bucket].keys[key][0]

    def versions(self, bucket: str, key: str | None = None) -> list[Version]:
        """Sorted by key, and each key's newest first."""
        with self.lock:
            keys = self.buckets[bucket].keys
            return [version for name in sorted(keys) if key in (None, name) for version in keys[name]]

    # --- Every request ---

    def answer(self, request: Request) -> Reply:
        self.requests.append(request)
        try:
            reply = self.intercept(request) if self.intercept else None
            if reply is None:
                with self.lock:
                    self.check(request)
                    reply = self.perform(request)
        except S3Error as error:
            reply = error.reply
        reply.headers = self.common_headers() | reply.headers
        with self.lock:
            request.status = reply.status
            self.sent_bytes += 0 if request.method == "HEAD" else len(reply.body)
        return reply

    def common_headers(self) -> dict[str, str]:
        return {"x-amz-request-id": f"{len(self.requests):016X}"} | ({"server": self.server_name} if self.server_name else {})

    def check(self, request: Request) -> None:
        operation = request.operation
        is_public = self.is_public and operation in ("GetObject", "HeadObject", "HeadBucket", "ListObjects", "ListObjectsV2")
        if request.access_key not in ("", self.key[0]):
            raise S3Error(403, "InvalidAccessKeyId", "The access key does not exist.")
        if operation in self.denied or not (request.access_key or is_public):
            raise S3Error(403, "AccessDenied", "Access Denied")
        if request.bucket not in self.buckets and operation not in ("ListBuckets", "CreateBucket"):
            raise S3Error(404, "NoSuchBucket", "The specified bucket does not exist")
        if "transfer-encoding" in request.headers:
            raise S3Error(411, "MissingContentLength", headers={"connection": "close"})
        if "content-md5" in request.headers and request.headers["content-md5"] != b64encode(hashlib.md5(request.body).digest()).decode():
            raise S3Error(400, "BadDigest", "The body does not match its Content-MD5.")

    def perform(self, request: Request) -> Reply:
        method = getattr(self, re.sub(r"\B([A-Z])", r"_\1", request.operation).lower(), None)
        if method is None and request.subresource and not request.key:
            method = self.bucket_setting
        if method is None or request.operation in self.unimplemented:
            raise S3Error(501, "NotImplemented", f"{request.operation} not implemented")
        return method(request)

    # --- Buckets ---

    def list_buckets(self, _: Request) -> Reply:
        buckets = [element("Bucket", Name=name, CreationDate="2020-01-01T00:00:00.000Z") for name in sorted(self.buckets)]
        return document("ListAllMyBucketsResult", element("Buckets", *buckets))

    def create_bucket(self, request: Request) -> Reply:
        if request.bucket in self.buckets:
            raise S3Error(409, "BucketAlreadyOwnedByYou")
        bucket = self.buckets[request.bucket] = Bucket()
        if self.accepted_headers(request).get("x-amz-bucket-object-lock-enabled", "").lower() == "true":
            bucket.versioning = "Enabled"
            bucket.settings["object-lock"] = document("ObjectLockConfiguration", ObjectLockEnabled="Enabled").body
        return Reply()

    def head_bucket(self, _: Request) -> Reply:
        return Reply()

    def delete_bucket(self, request: Request) -> Reply:
        if self.versions(request.bucket):
            raise S3Error(409, "BucketNotEmpty")
        del self.buckets[request.bucket]
        return Reply(204)

    def get_bucket_versioning(self, request: Request) -> Reply:
        return document("VersioningConfiguration", Status=self.buckets[request.bucket].versioning)

    def put_bucket_versioning(self, request: Request) -> Reply:
        (self.buckets[request.bucket].versioning,) = texts(request.body, "Status")
        return Reply()

    def get_bucket_acl(self, _: Request) -> Reply:
        grant = element("Grant", element("Grantee", ID="owner"), Permission="FULL_CONTROL")
        return document("AccessControlPolicy", element("Owner", ID="owner"), element("AccessControlList", grant))

    def bucket_setting(self, request: Request) -> Reply:
        settings = self.buckets[request.bucket].settings
        name = request.subresource
        if request.method == "PUT":
            settings[name] = request.body
            return Reply()
        if request.method == "DELETE":
            settings.pop(name, None)
            return Reply(204)
        return Reply(body=settings[name]) if name in settings else self.unset_setting(name)

    def unset_setting(self, name: str) -> Reply:
        if name in EMPTY_SETTINGS:
            return document(EMPTY_SETTINGS[name])
        raise S3Error(404, MISSING_SETTINGS[name], "The configuration does not exist.")

    # --- Listings ---

    def page(self, request: Request, remaining: list[Version], after: str) -> Page:
        prefix = request.query.get("prefix", "")
        delimiter = request.query.get("delimiter")
        limit = min(int(request.query.get("max-keys", 1000)), self.page_size)
        page = Page()
        for version in remaining:
            if not version.key.startswith(prefix):
                continue
            end = version.key.find(delimiter, len(prefix)) if delimiter else -1
            common_prefix = version.key[: end + len(delimiter)] if end >= 0 else None
            if common_prefix and common_prefix in (after, page.next_key):
                continue
            if len(page.versions) + len(page.prefixes) == limit:
                return page
            if common_prefix:
                page.prefixes.append(common_prefix)
            else:
                page.versions.append(version)
            page.next_key = common_prefix or version.key
            page.next_id = None if common_prefix else version.id
        return Page(page.versions, page.prefixes)

    def encoded(self, request: Request, key: str | None) -> str | None:
        return quote_plus(key, safe="/").replace("+", self.encoded_space) if key and "encoding-type" in request.query else key

    def entry(self, request: Request, name: str, version: Version, **values: object) -> str:
        if not version.is_marker:
            storage_class = version.headers.get(STORAGE_CLASS, "STANDARD")
            values |= {"ETag": f'"{version.etag}"', "Size": len(version.body), "StorageClass": storage_class}
        return element(name, Key=self.encoded(request, version.key), LastModified=xml_time(version.time), **values)

    def listing(self, request: Request, root: str, page: Page, entries: list[str], **values: object) -> Reply:
        prefixes = [element("CommonPrefixes", Prefix=self.encoded(request, prefix)) for prefix in page.prefixes]
        values |= {"IsTruncated": page.next_key is not None, "EncodingType": request.query.get("encoding-type")}
        return document(root, *entries, *prefixes, Name=request.bucket, **values)

    def is_latest(self, request: Request, version: Version) -> bool:
        return self.buckets[request.bucket].keys[version.key][0] is version

    def current_page(self, request: Request, after: str) -> Page:
        objects = [one for one in self.versions(request.bucket) if one.key > after and not one.is_marker and self.is_latest(request, one)]
        return self.page(request, objects, after)

    def list_objects(self, request: Request) -> Reply:
        page = self.current_page(request, request.query.get("marker", ""))
        entries = [self.entry(request, "Contents", version) for version in page.versions]
        has_marker = self.always_has_next_marker or "delimiter" in request.query
        marker = self.next_key_marker(request, page) if has_marker else None
        return self.listing(request, "ListBucketResult", page, entries, NextMarker=marker)

    def list_objects_v2(self, request: Request) -> Reply:
        after = bytes.fromhex(request.query.get("continuation-token", "")).decode() or request.query.get("start-after", "")
        page = self.current_page(request, after)
        entries = [self.entry(request, "Contents", version) for version in page.versions]
        token = page.next_key and page.next_key.encode().hex()
        key_count = len(entries) + len(page.prefixes)
        return self.listing(request, "ListBucketResult", page, entries, KeyCount=key_count, NextContinuationToken=token)

    def list_object_versions(self, request: Request) -> Reply:
        after = request.query.get("key-marker", "")
        below = self.numbers.get((request.bucket, after, request.query.get("version-id-marker")), 0)
        if self.repeats_key_marker and "version-id-marker" not in request.query:
            below = math.inf
        remaining = [one for one in self.versions(request.bucket) if one.key > after or (one.key == after and one.number < below)]
        page = self.page(request, remaining, after)
        entries = [
            self.entry(request, "DeleteMarker" if one.is_marker else "Version", one, VersionId=one.id, IsLatest=self.is_latest(request, one))
            for one in page.versions
        ]
        marker = self.next_key_marker(request, page)
        return self.listing(request, "ListVersionsResult", page, entries, NextKeyMarker=marker, NextVersionIdMarker=page.next_id)

    def next_key_marker(self, request: Request, page: Page) -> str | None:
        return self.encoded(request, page.next_key)

    # --- Writing objects ---

    def accepted_headers(self, request: Request) -> dict[str, str]:
        return {name: value for name, value in request.headers.items() if name not in self.ignored_headers}

    def new_version(self, request: Request) -> Version:
        """The version that the headers of PutObject or CreateMultipartUpload describe."""
        accepted = self.accepted_headers(request)
        metadata = {name: value for name, value in accepted.items() if name.startswith(METADATA)}
        if len(request.key.encode()) > 1024:
            raise S3Error(400, "KeyTooLongError", "The key is too long.")
        if sum(len(name) - len(METADATA) + len(value) for name, value in metadata.items()) > self.max_metadata_bytes:
            raise S3Error(400, "MetadataTooLarge", "The metadata is too large.")
        if accepted.get(STORAGE_CLASS, "STANDARD") not in self.storage_classes:
            raise S3Error(400, self.unknown_storage_class_code, "The storage class is not valid.")
        if any(name in accepted for name in LOCK_HEADERS):
            self.require_locks(request)
        if LOCK_DATE in accepted and datetime.fromisoformat(accepted[LOCK_DATE]) <= datetime.now(UTC):
            raise S3Error(400, "InvalidArgument", "The retain until date must be in the future!")
        headers = {"content-type": "binary/octet-stream"} | self.default_retention(request) | metadata
        headers |= {name: accepted[name] for name in STORED_HEADERS if name in accepted}
        return Version(request.key, headers=headers, tags=dict(parse_qsl(accepted.get(TAGGING, ""), keep_blank_values=True)))

    def commit(self, request: Request, version: Version) -> dict[str, str]:
        """Makes the version the newest of its key. Returns the headers for the reply."""
        bucket = self.buckets[request.bucket]
        older = bucket.keys.get(version.key, [])
        if request.headers.get("if-none-match") == "*" and older and not older[0].is_marker:
            raise S3Error(412, "PreconditionFailed")
        version.number = next(self.counter)
        version.time = self.now()
        if bucket.versioning == "Enabled":
            version.id = self.version_id(version.number)
        self.numbers[request.bucket, version.key, version.id] = version.number
        bucket.keys[version.key] = [version, *(one for one in older if one.id != version.id)]
        return self.id_headers(request, version) | self.encryption_headers(version)

    def now(self) -> datetime:
        return datetime.now(UTC).replace(microsecond=0)

    def version_id(self, number: int) -> str:
        """An ID says nothing about the order of versions."""
        return b64encode(hashlib.sha256(str(number).encode()).digest()[:24], b"._").decode()

    def id_headers(self, request: Request, version: Version) -> dict[str, str]:
        headers = {"x-amz-version-id": version.id} if self.buckets[request.bucket].versioning else {}
        return headers | ({"x-amz-delete-marker": "true"} if version.is_marker else {})

    def encryption_headers(self, version: Version) -> dict[str, str]:
        return {name: value for name, value in version.headers.items() if name == ENCRYPTION}

    def put_object(self, request: Request) -> Reply:
        version = self.new_version(request)
        version.body = request.body
        version.etag = md5(request.body)
        return Reply(headers=self.commit(request, version) | {"etag": f'"{version.etag}"'})

    def delete_object(self, request: Request) -> Reply:
        bucket = self.buckets[request.bucket]
        if bucket.versioning and self.requested_id(request) is None:
            return Reply(204, self.commit(request, Version(request.key, is_marker=True)))
        version = self.lookup(request)
        if version is None:
            return Reply(204)
        if version.is_retained(request) or version.headers.get(LEGAL_HOLD) == "ON":
            raise S3Error(403, "AccessDenied", "Access Denied because object protected by object lock.")
        bucket.keys[request.key].remove(version)
        return Reply(204, self.id_headers(request, version))

    # --- Reading objects ---

    def requested_id(self, request: Request) -> str | None:
        return request.query.get("versionId")

    def lookup(self, request: Request) -> Version | None:
        wanted = self.requested_id(request)
        return next((one for one in self.buckets[request.bucket].keys.get(request.key, []) if wanted in (None, one.id)), None)

    def find(self, request: Request) -> Version:
        version = self.lookup(request)
        if version and not version.is_marker:
            return version
        headers = self.id_headers(request, version) if version else {}
        if self.requested_id(request) is None:
            raise S3Error(404, "NoSuchKey", "The specified key does not exist.", headers)
        if version:
            raise S3Error(405, "MethodNotAllowed", headers=headers)
        raise S3Error(404, self.unknown_version_code, "The specified version does not exist.")

    def requested_part(self, request: Request) -> int | None:
        return int(request.query["partNumber"]) if "partNumber" in request.query else None

    def get_object(self, request: Request) -> Reply:
        version = self.find(request)
        if request.headers.get("if-match", version.etag).strip('"') != version.etag:
            raise S3Error(412, "PreconditionFailed")
        headers = version.headers | self.id_headers(request, version)
        headers |= {"etag": f'"{version.etag}"', "last-modified": format_datetime(version.time, usegmt=True)}
        if version.tags:
            headers["x-amz-tagging-count"] = str(len(version.tags))
        size = len(version.body)
        if part := self.requested_part(request):
            sizes = version.part_sizes or [size]
            if part > len(sizes):
                raise S3Error(416, "InvalidPartNumber")
            if version.part_sizes:
                headers["x-amz-mp-parts-count"] = str(len(sizes))
            start = sum(sizes[: part - 1])
            end = start + sizes[part - 1]
        elif wanted := re.fullmatch(r"bytes=(\d+)-(\d*)", request.headers.get("range", "")):
            start = int(wanted[1])
            end = min(int(wanted[2] or size) + 1, size)
            if start >= size:
                raise S3Error(416, "InvalidRange")
        else:
            return Reply(200, headers, version.body)
        return Reply(206, headers | {"content-range": f"bytes {start}-{end - 1}/{size}"}, version.body[start:end])

    def head_object(self, request: Request) -> Reply:
        return self.get_object(request)

    def get_object_attributes(self, request: Request) -> Reply:
        # Only an upload with checksums has its parts listed.
        part_count = len(self.find(request).part_sizes)
        return document("GetObjectAttributesResponse", element("ObjectParts", PartsCount=part_count) if part_count else "")

    # --- Tags ---

    def get_object_tagging(self, request: Request) -> Reply:
        tags = [element("Tag", Key=name, Value=value) for name, value in self.find(request).tags.items()]
        return document("Tagging", element("TagSet", *tags))

    def put_object_tagging(self, request: Request) -> Reply:
        self.find(request).tags = dict(zip(texts(request.body, "Key"), texts(request.body, "Value"), strict=True))
        return Reply()

    def delete_object_tagging(self, request: Request) -> Reply:
        self.find(request).tags = {}
        return Reply(204)

    # --- Object Lock ---

    def require_locks(self, request: Request) -> None:
        if "object-lock" not in self.buckets[request.bucket].settings:
            raise S3Error(400, "InvalidRequest", "Bucket is missing Object Lock Configuration")

    def default_retention(self, request: Request) -> dict[str, str]:
        setting = self.buckets[request.bucket].settings.get("object-lock")
        if not setting or not texts(setting, "Mode"):
            return {}
        days = sum(map(int, texts(setting, "Days"))) + 365 * sum(map(int, texts(setting, "Years")))
        return {LOCK_MODE: texts(setting, "Mode")[0], LOCK_DATE: xml_time(datetime.now(UTC) + timedelta(days=days))}

    def lock_header(self, request: Request, name: str) -> str:
        self.require_locks(request)
        headers = self.find(request).headers
        if name not in headers:
            raise S3Error(404, "NoSuchObjectLockConfiguration")
        return headers[name]

    def get_object_retention(self, request: Request) -> Reply:
        return document("Retention", Mode=self.lock_header(request, LOCK_MODE), RetainUntilDate=self.lock_header(request, LOCK_DATE))

    def put_object_retention(self, request: Request) -> Reply:
        self.require_locks(request)
        version = self.find(request)
        old = version.headers
        new = dict(zip([LOCK_MODE, LOCK_DATE], texts(request.body, "Mode") + texts(request.body, "RetainUntilDate"), strict=False))
        if version.is_retained(request):
            keeps_mode = new.get(LOCK_MODE) == old[LOCK_MODE]
            if not keeps_mode or datetime.fromisoformat(new[LOCK_DATE]) < datetime.fromisoformat(old[LOCK_DATE]):
                raise S3Error(403, "AccessDenied", "Access Denied because object protected by object lock.")
        version.headers = {name: value for name, value in old.items() if name not in (LOCK_MODE, LOCK_DATE)} | new
        return Reply()

    def get_object_legal_hold(self, request: Request) -> Reply:
        return document("LegalHold", Status=self.lock_header(request, LEGAL_HOLD))

    def put_object_legal_hold(self, request: Request) -> Reply:
        self.require_locks(request)
        (self.find(request).headers[LEGAL_HOLD],) = texts(request.body, "Status")
        return Reply()

    # --- Multipart uploads ---

    def create_multipart_upload(self, request: Request) -> Reply:
        upload_id = f"upload-{next(self.counter)}"
        version = self.new_version(request)
        self.buckets[request.bucket].uploads[upload_id] = Upload(version)
        reply = document("InitiateMultipartUploadResult", Bucket=request.bucket, Key=request.key, UploadId=upload_id)
        reply.headers |= self.encryption_headers(version)
        return reply

    def upload(self, request: Request) -> Upload:
        upload = self.buckets[request.bucket].uploads.get(request.query["uploadId"])
        if upload is None or upload.version.key != request.key:
            raise S3Error(404, "NoSuchUpload")
        return upload

    def upload_part(self, request: Request) -> Reply:
        upload = self.upload(request)
        upload.parts[int(request.query["partNumber"])] = request.body
        return Reply(headers={"etag": f'"{md5(request.body)}"'} | self.encryption_headers(upload.version))

    def check_part_sizes(self, sizes: list[int]) -> None:
        if any(size < MIN_PART_BYTES for size in sizes[:-1]):
            raise S3Error(400, "EntityTooSmall", "A part is smaller than 5 MiB.")

    def multipart_etag(self, part_etags: list[str]) -> str:
        return f"{md5(bytes.fromhex(''.join(part_etags)))}-{len(part_etags)}"

    def complete_multipart_upload(self, request: Request) -> Reply:
        upload = self.upload(request)
        parts = [upload.parts.get(int(number)) for number in texts(request.body, "PartNumber")]
        etags = [etag.strip('"') for etag in texts(request.body, "ETag")]
        if not parts or None in parts or etags != [md5(part) for part in parts]:
            raise S3Error(400, "InvalidPart", "A part could not be found.")
        version = upload.version
        version.part_sizes = [len(part) for part in parts]
        self.check_part_sizes(version.part_sizes)
        version.body = b"".join(parts)
        version.etag = self.multipart_etag(etags)
        reply = document("CompleteMultipartUploadResult", Bucket=request.bucket, ETag=f'"{version.etag}"')
        reply.headers |= self.commit(request, version)
        del self.buckets[request.bucket].uploads[request.query["uploadId"]]
        return reply

    def abort_multipart_upload(self, request: Request) -> Reply:
        self.upload(request)
        del self.buckets[request.bucket].uploads[request.query["uploadId"]]
        return Reply(204)

    def list_multipart_uploads(self, request: Request) -> Reply:
        entries = [
            element("Upload", Key=self.encoded(request, upload.version.key), UploadId=upload_id)
            for upload_id, upload in self.buckets[request.bucket].uploads.items()
            if upload.version.key.startswith(request.query.get("prefix", ""))
        ]
        return self.listing(request, "ListMultipartUploadsResult", Page(), entries)
