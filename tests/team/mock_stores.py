"""Mocks of other S3 stores. Each class has only what differs from `MockStore`.

Amazon, R2, B2 and Google follow the linked documents and bug reports, and were never compared with the real services. Behaviour
without a source is marked as assumed. `all_mock_stores.py` compares MockCeph and MockGarage with the real programs.
"""

import gzip
from base64 import b64encode
from dataclasses import replace
from datetime import UTC, datetime
from email.header import decode_header, make_header
from unicodedata import normalize

from mock_s3 import ENCRYPTION, LOCK_HEADERS, METADATA, REDIRECT, STORAGE_CLASS, TAGGING, MockStore, Page, Version, md5
from mock_wire import BUCKET_SUBRESOURCES, Reply, Request, S3Error, document, element

TAG_OPERATIONS = ("GetObjectTagging", "PutObjectTagging", "DeleteObjectTagging")
LOCK_OPERATIONS = ("PutObjectLockConfiguration", "GetObjectRetention", "PutObjectRetention", "GetObjectLegalHold", "PutObjectLegalHold")
VERSION_OPERATIONS = ("PutBucketVersioning", "ListObjectVersions")
BUCKET_LOCK = "x-amz-bucket-object-lock-enabled"
BLOCKS = ("BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets")


def settings_except(*supported: str) -> tuple[str, ...]:
    """The operations on all other bucket settings."""
    return tuple(verb + noun for name, noun in BUCKET_SUBRESOURCES.items() if name not in supported for verb in ("Get", "Put", "Delete"))


def default_encryption() -> Reply:
    rule = element("Rule", element("ApplyServerSideEncryptionByDefault", SSEAlgorithm="AES256"), BucketKeyEnabled=False)
    return document("ServerSideEncryptionConfiguration", rule)


def transcoded(request: Request, version: Version, reply: Reply) -> Reply:
    """Decompresses a gzip-encoded object for a client that does not accept gzip. The reply has no length and ignores a range."""
    is_sent_as_stored = "gzip" in request.headers.get("accept-encoding", "") or "no-transform" in version.headers.get("cache-control", "")
    if version.headers.get("content-encoding") != "gzip" or is_sent_as_stored:
        return reply
    headers = {name: value for name, value in reply.headers.items() if name not in ("content-encoding", "content-range")}
    return Reply(200, headers | {"etag": f'W/"{version.etag}"'}, gzip.decompress(version.body), has_length=False)


def in_rfc_2047(value: str, charset: str) -> str:
    """Decodes a metadata value as RFC 2047 says, and encodes it again unless it is ASCII."""
    data = str(make_header(decode_header(value))).encode() if value.startswith("=?") else value.encode("latin-1").decode(charset).encode()
    return data.decode() if data.isascii() else f"=?UTF-8?B?{b64encode(data).decode()}?="


def with_encoded_metadata(reply: Reply, charset: str) -> Reply:
    """`charset` is how the store reads raw bytes."""
    reply.headers |= {name: in_rfc_2047(value, charset) for name, value in reply.headers.items() if name.startswith(METADATA)}
    return reply


class Amazon(MockStore):
    server_name = "AmazonS3"
    default_algorithm = "AES256"
    ARCHIVES = ("GLACIER", "DEEP_ARCHIVE")
    storage_classes = ("STANDARD", "REDUCED_REDUNDANCY", "STANDARD_IA", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER_IR", *ARCHIVES)

    def check(self, request: Request) -> None:
        super().check(request)
        # https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObject.html, at Content-MD5
        if request.operation in ("PutObject", "UploadPart"):
            version = self.new_version(request) if request.operation == "PutObject" else self.upload(request).version
            has_digest = any(name.startswith(("content-md5", "x-amz-checksum-")) for name in request.headers)
            if not has_digest and any(name in version.headers for name in LOCK_HEADERS):
                raise S3Error(400, "InvalidRequest", "A request with Object Lock parameters needs Content-MD5 or a checksum.")

    def create_bucket(self, request: Request) -> Reply:
        # https://docs.aws.amazon.com/AmazonS3/latest/userguide/create-bucket-overview.html
        reply = super().create_bucket(request)
        self.buckets[request.bucket].settings |= {
            "encryption": default_encryption().body,
            "ownershipControls": document("OwnershipControls", element("Rule", ObjectOwnership="BucketOwnerEnforced")).body,
            "publicAccessBlock": document("PublicAccessBlockConfiguration", **dict.fromkeys(BLOCKS, True)).body,
        }
        return reply

    def new_version(self, request: Request) -> Version:
        # https://docs.aws.amazon.com/AmazonS3/latest/userguide/UsingServerSideEncryption.html
        version = super().new_version(request)
        version.headers.setdefault(ENCRYPTION, self.default_algorithm)
        return version

    def get_object(self, request: Request) -> Reply:
        # https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObject.html, at "Storage classes"
        if request.method == "GET" and self.find(request).headers.get(STORAGE_CLASS) in self.ARCHIVES:
            raise S3Error(403, "InvalidObjectState", "The operation is not valid for the object's storage class")
        # https://docs.aws.amazon.com/AmazonS3/latest/userguide/UsingMetadata.html#UserMetadata
        return with_encoded_metadata(super().get_object(request), "latin-1")


class R2(MockStore):
    """Cloudflare R2. Its limit of one write per second to a key is left out, because no test may depend on time.

    Operations and headers: https://developers.cloudflare.com/r2/api/s3/api/
    Errors and limits: https://developers.cloudflare.com/r2/api/error-codes/
    Settings that always look unset: https://developers.cloudflare.com/r2/platform/release-notes/, July 2022
    """

    server_name = "cloudflare"
    max_metadata_bytes = 8192
    unimplemented = (*TAG_OPERATIONS, *LOCK_OPERATIONS, *VERSION_OPERATIONS, "GetObjectAttributes")
    unimplemented += settings_except("acl", "cors", "encryption", "lifecycle", "location", "object-lock", "replication", "tagging", "versioning")
    # A token for one bucket covers only its objects: https://developers.cloudflare.com/r2/api/tokens/. The exact list is assumed.
    BUCKET_TOKEN_DENIES = frozenset(["ListBuckets", "CreateBucket", *settings_except()])

    def common_headers(self) -> dict[str, str]:
        return {"server": self.server_name, "cf-ray": f"{len(self.requests):016x}-FRA"}

    def check(self, request: Request) -> None:
        if request.access_key != self.key[0]:
            raise S3Error(401, "Unauthorized", "Unauthorized")
        super().check(request)
        # The status and message: https://github.com/jhaals/yopass/issues/3657
        for name in (TAGGING, ENCRYPTION, REDIRECT, BUCKET_LOCK, *LOCK_HEADERS):
            if request.headers.get(name, "false") != "false":
                raise S3Error(501, "NotImplemented", f"Header '{name}' with value '{request.headers[name]}' not implemented")
        if "versionId" in request.query:
            raise S3Error(501, "NotImplemented", "versionId not implemented")

    def perform(self, request: Request) -> Reply:
        # Spellings of a key name one object: https://developers.cloudflare.com/r2/reference/unicode-interoperability/
        if not request.key.isascii():
            spellings = (one.key for one in self.versions(request.bucket) if normalize("NFC", one.key) == normalize("NFC", request.key))
            request = replace(request, key=next(spellings, request.key))
        return super().perform(request)

    def head_bucket(self, _: Request) -> Reply:
        return Reply(headers={"x-amz-bucket-region": "auto"})

    def get_bucket_encryption(self, _: Request) -> Reply:
        return default_encryption()

    def commit(self, request: Request, version: Version) -> dict[str, str]:
        # A write returns a version ID that no request can use: https://github.com/rustfs/rustfs/issues/7999
        headers = super().commit(request, version)
        return headers | {"x-amz-version-id": f"{version.number:032x}"}

    def check_part_sizes(self, sizes: list[int]) -> None:
        super().check_part_sizes(sizes)
        # It is assumed that the last part may not be larger either.
        if len(set(sizes[:-1])) > 1 or sizes[-1] > sizes[0]:
            raise S3Error(400, "InvalidPart", "All non-trailing parts must have the same length.")

    def get_object(self, request: Request) -> Reply:
        # https://developers.cloudflare.com/r2/api/s3/extensions/
        reply = with_encoded_metadata(super().get_object(request), "utf-8")
        # https://rclone.org/s3/#cloudflare-r2
        return transcoded(request, self.find(request), reply)


class B2(MockStore):
    """Backblaze B2: https://www.backblaze.com/docs/cloud-storage-s3-compatible-api

    GetObjectTagging always returns no tags: https://github.com/stv0g/gose/issues/42
    The status 501 for the operations that B2 does not list is assumed.
    """

    server_name = "nginx"
    storage_classes = ("STANDARD",)
    unimplemented = ("PutObjectTagging", "DeleteObjectTagging", "GetObjectAttributes")
    unimplemented += settings_except("acl", "cors", "encryption", "location", "object-lock", "versioning")
    # An application key for one bucket: https://github.com/nextcloud/server/issues/60791
    BUCKET_KEY_DENIES = frozenset(["ListBuckets", "CreateBucket", "HeadBucket"])

    def check(self, request: Request) -> None:
        super().check(request)
        # https://github.com/Intrinsec/s3proxy/issues/34. The same answer for redirects is assumed.
        for name in (TAGGING, REDIRECT):
            if name in request.headers:
                raise S3Error(400, "InvalidArgument", f"Unsupported header '{name}' received for this API call.")

    def create_bucket(self, request: Request) -> Reply:
        # https://www.backblaze.com/docs/cloud-storage-file-versions
        reply = super().create_bucket(request)
        self.buckets[request.bucket].versioning = "Enabled"
        return reply

    # The example in https://www.backblaze.com/apidocs/s3-list-object-versions has long IDs, and the delete markers come first.

    def version_id(self, number: int) -> str:
        return f"4_z{'0' * 24}_f4{md5(str(number).encode())[:15]}_d20260101_m000000_c004_v0402000_t0001_u01767225600000"

    def page(self, request: Request, remaining: list[Version], after: str) -> Page:
        page = super().page(request, remaining, after)
        page.versions.sort(key=lambda version: not version.is_marker)
        return page


class Google(MockStore):
    """Google Cloud Storage's XML API: https://cloud.google.com/storage/docs/xml-api/reference-headers

    It has generations instead of version IDs, and no delete markers: a deleted key has no live generation. This mock stores a
    marker for that, and never shows it. It is assumed that Google ignores the headers that the reference lacks, and refuses such
    query parameters.
    """

    server_name = "UploadServer"
    max_metadata_bytes = 8192
    storage_classes = ("STANDARD", "NEARLINE", "COLDLINE", "ARCHIVE")
    ignored_headers = (TAGGING, ENCRYPTION, REDIRECT, BUCKET_LOCK, *LOCK_HEADERS)
    UNKNOWN = settings_except("acl", "cors", "lifecycle", "location", "logging", "object-lock", "tagging", "versioning")

    def common_headers(self) -> dict[str, str]:
        return {"server": self.server_name, "x-guploader-uploadid": f"{len(self.requests):016x}"}

    def check(self, request: Request) -> None:
        super().check(request)
        # Google's front end changes this header before the signature is checked: https://github.com/rclone/rclone/issues/6670
        if "accept-encoding" in request.headers.get("authorization", ""):
            raise S3Error(403, "SignatureDoesNotMatch", "Access denied.")
        # With Amazon's signature, extension headers begin with x-amz-: https://cloud.google.com/storage/docs/aws-simple-migration
        if request.access_key and any(name.startswith("x-goog-") for name in request.headers):
            raise S3Error(400, "ExcessHeaderValues", "A request cannot have both x-amz and x-goog headers.")
        # https://github.com/boto/boto3/issues/3174
        if request.operation in self.UNKNOWN or (request.key and request.query.keys() & {"attributes", "legal-hold", "tagging", "versionId"}):
            raise S3Error(400, "InvalidArgument", "Invalid argument.")

    def unset_setting(self, name: str) -> Reply:
        roots = {"cors": "CorsConfig", "lifecycle": "LifecycleConfiguration"}
        return document(roots[name]) if name in roots else super().unset_setting(name)

    def now(self) -> datetime:
        return datetime.now(UTC)

    def version_id(self, number: int) -> str:
        return str(1_700_000_000_000_000 + number)

    def id_headers(self, _: Request, version: Version) -> dict[str, str]:
        return {} if version.is_marker else {"x-goog-generation": self.version_id(version.number), "x-goog-metageneration": "1"}

    def put_bucket_versioning(self, request: Request) -> Reply:
        # Objects from before have generations too.
        for version in self.versions(request.bucket):
            version.id = self.version_id(version.number)
        return super().put_bucket_versioning(request)

    def requested_id(self, request: Request) -> str | None:
        return request.query.get("generation")

    def lookup(self, request: Request) -> Version | None:
        versions = self.buckets[request.bucket].keys.get(request.key, [])
        return next((one for one in versions if self.requested_id(request) in (None, self.version_id(one.number))), None)

    def requested_part(self, _: Request) -> None:
        """Only uploads have part numbers."""

    def list_object_versions(self, request: Request) -> Reply:
        # A page continues with greater generations, so a key's oldest one comes first.
        query = request.query
        after = query.get("marker", query.get("key-marker", ""))
        generation = query.get("generation-marker", query.get("version-id-marker"))
        versions = sorted((one for one in self.versions(request.bucket) if not one.is_marker), key=lambda one: (one.key, one.number))
        remaining = [one for one in versions if one.key > after or (one.key == after and generation and self.version_id(one.number) > generation)]
        page = self.page(request, remaining, after)
        if request.headers.get("x-amz-interop-list-objects-format") == "enabled":
            root, id_name, key_marker = "ListVersionsResult", "VersionId", "NextKeyMarker"
        else:
            root, id_name, key_marker = "ListBucketResult", "Generation", "NextMarker"
        entries = [
            self.entry(request, "Version", one, **{id_name: self.version_id(one.number)}, IsLatest=self.is_latest(request, one))
            for one in page.versions
        ]
        next_generation = page.next_id and self.version_id(page.versions[-1].number)
        markers = {key_marker: self.encoded(request, page.next_key), f"Next{id_name}Marker": next_generation}
        return self.listing(request, root, page, entries, **markers)

    def delete_object(self, request: Request) -> Reply:
        # https://cloud.google.com/storage/docs/object-versioning. Unlike Amazon, Google answers 404 if there is nothing to delete.
        was_live = self.is_latest(request, self.find(request))
        super().delete_object(request)
        keys = self.buckets[request.bucket].keys
        if all(version.is_marker for version in keys[request.key]):
            del keys[request.key]
        elif was_live and not keys[request.key][0].is_marker:
            # An older generation never becomes live again.
            self.commit(request, Version(request.key, is_marker=True))
        return Reply(204)

    def get_object(self, request: Request) -> Reply:
        version = self.find(request)
        reply = super().get_object(request)
        # The reference has only Google's own names. It is assumed that Amazon's signature does not change them.
        reply.headers = {name.replace("x-amz-", "x-goog-"): value for name, value in reply.headers.items()}
        reply.headers["expires"] = reply.headers["last-modified"]
        reply.headers["x-goog-stored-content-encoding"] = version.headers.get("content-encoding", "identity")
        reply.headers["x-goog-stored-content-length"] = str(len(version.body))
        # https://cloud.google.com/storage/docs/transcoding
        return transcoded(request, version, reply)

    def multipart_etag(self, part_etags: list[str]) -> str:
        # It is not based on MD5: https://cloud.google.com/storage/docs/xml-api/post-object-complete. That it looks so is assumed.
        return f"{md5(str(next(self.counter)).encode())}-{len(part_etags)}"


class MockCeph(MockStore):
    """Ceph RGW 16.2."""

    server_name = None
    max_metadata_bytes = 16000
    always_has_next_marker = True
    encoded_space = "%20"
    storage_classes = ("STANDARD",)
    repeats_key_marker = True
    unknown_version_code = "NoSuchKey"
    unknown_storage_class_code = "InvalidArgument"
    ignored_headers = (ENCRYPTION,)

    def now(self) -> datetime:
        return datetime.now(UTC)

    def head_bucket(self, request: Request) -> Reply:
        sizes = [len(version.body) for version in self.versions(request.bucket) if not version.is_marker]
        sizes += [len(part) for upload in self.buckets[request.bucket].uploads.values() for part in upload.parts.values()]
        return Reply(headers={"x-rgw-object-count": str(len(sizes)), "x-rgw-bytes-used": str(sum(sizes))})

    def get_bucket_encryption(self, request: Request) -> Reply:
        return self.list_objects(request)

    def get_bucket_replication(self, _: Request) -> Reply:
        return document("ReplicationConfiguration")

    def get_bucket_website(self, _: Request) -> Reply:
        raise S3Error(405, "MethodNotAllowed")

    def get_public_access_block(self, _: Request) -> Reply:
        return document("BlockPublicAccessBlockConfiguration", **dict.fromkeys(BLOCKS, False))

    def create_multipart_upload(self, request: Request) -> Reply:
        headers = {name: value for name, value in request.headers.items() if name not in (TAGGING, *LOCK_HEADERS)}
        return super().create_multipart_upload(replace(request, headers=headers))

    def next_key_marker(self, _: Request, page: Page) -> str | None:
        """It is not encoded, although the listing says so."""
        return page.next_key

    def requested_part(self, _: Request) -> None:
        """The parameter is ignored."""

    def get_object_attributes(self, request: Request) -> Reply:
        return self.get_object(request)


class MockGarage(MockStore):
    """Garage 2.2."""

    server_name = None
    max_metadata_bytes = 16000
    always_has_next_marker = True
    encoded_space = "%20"
    ignored_headers = (TAGGING, ENCRYPTION, STORAGE_CLASS, BUCKET_LOCK, *LOCK_HEADERS)
    unimplemented = (*TAG_OPERATIONS, *LOCK_OPERATIONS, *VERSION_OPERATIONS)
    unimplemented += settings_except("acl", "cors", "lifecycle", "location", "versioning", "website")

    def common_headers(self) -> dict[str, str]:
        return {}

    def perform(self, request: Request) -> Reply:
        return super().perform(replace(request, key=request.key.lstrip("/")))

    def unset_setting(self, name: str) -> Reply:
        statuses = {"cors": 404, "lifecycle": 404, "website": 204}
        return Reply(statuses[name]) if name in statuses else super().unset_setting(name)

    def commit(self, request: Request, version: Version) -> dict[str, str]:
        headers = super().commit(request, version)
        return headers | {"x-amz-version-id": f"{version.number:064x}"}

    def requested_id(self, _: Request) -> None:
        """The parameter is ignored."""

    def get_object_attributes(self, request: Request) -> Reply:
        return self.get_object(request)
