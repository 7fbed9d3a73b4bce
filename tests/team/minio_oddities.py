"""Has the real MinIO write unusual things that it still serves, and reads the headers of objects byte for byte."""

import hashlib
import shutil
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from botocore.client import BaseClient
from importing import put_parts, set_versioning
from minio_volume import KMS, OldMinio, content_md5, repetitive

CONTEXT = {"ServerSideEncryption": "aws:kms", "SSEKMSEncryptionContext": "eyJwcm9qZWN0IjoibG9kZSJ9"}
VARIABLES = KMS | {"MINIO_STORAGE_CLASS_STANDARD": "EC:2"}
LARGE = repetitive(600_000)

HEADERS = {
    "utf-8": {"content-type": 'application/pdf; name="Menü.pdf"'.encode(), "x-amz-meta-city": "Köln".encode()},
    "latin-1": {"content-type": b"text/plain; name=\xfc", "content-disposition": b"inline; filename=\xe9", "x-amz-meta-city": b"K\xf6ln"},
    "shift-jis": {"x-amz-meta-long": "東京".encode("shift-jis") * 490},
    "minio-meta": {"x-minio-meta-owner": b"ada", "x-minio-meta-city": b"K\xf6ln", "x-minio-meta-empty": b"", "x-amz-meta-owner": b"bob"},
    "controls": {"x-amz-meta-tab": b"a\tb", "x-amz-meta-next-line": "a\x85b".encode(), "content-type": b"text/plain;\ta=b"},
    "long-type": {"content-type": b"multipart/mixed; boundary=" + b"x" * 300},
    "word": {"content-disposition": b"=?UTF-8?B?w6k=?=", "x-amz-meta-word": b"=?UTF-8?B?w6k=?="},
}
COMPARED = ("content-type", "content-disposition", "etag", "x-amz-meta-", "x-minio-meta-", "x-amz-version-id", "x-amz-object-lock-")
COMPARED += ("x-amz-server-side-encryption",)


@contextmanager
def adding(s3: BaseClient, headers: dict[str, bytes], query: str = "") -> Iterator[None]:
    """Adds headers that boto3 would refuse. MinIO does not demand that they are signed."""

    def add_query(request: Any, **_: Any) -> None:
        request.url += query

    def add_headers(request: Any, **_: Any) -> None:
        request.headers.update(headers)

    hooks = {"before-sign.s3": add_query, "before-send.s3": add_headers}
    for event, hook in hooks.items():
        s3.meta.events.register(event, hook)
    yield
    for event, hook in hooks.items():
        s3.meta.events.unregister(event, hook)


def write_headers(s3: BaseClient) -> None:
    s3.create_bucket(Bucket="headers")
    for key, headers in HEADERS.items():
        with adding(s3, headers):
            s3.put_object(Bucket="headers", Key=key, Body=b"content")
    with adding(s3, HEADERS["latin-1"] | HEADERS["minio-meta"]):
        put_parts(s3, "headers", "parts", {1: b"only"})
    with adding(s3, {}, "?x-amz-meta-lines=%20one%0D%0Atwo"):
        s3.put_object(Bucket="headers", Key="lines", Body=b"content")


def write_encrypted(s3: BaseClient) -> None:
    s3.create_bucket(Bucket="secret")
    s3.put_object(Bucket="secret", Key="context", Body=b"secret", **CONTEXT)
    put_parts(s3, "secret", "parts", {1: b"secret"}, **CONTEXT)
    for source in ["context", "parts"]:
        s3.copy_object(Bucket="secret", Key=f"{source}-as-s3", CopySource=f"secret/{source}", ServerSideEncryption="AES256")


def write_twice(minio: OldMinio, bucket: str, key: str, times: list[str], query: str = "", **second: Any) -> None:
    """Writes the same content twice. Half of the disks then get back what they had after the first write."""
    saved = minio.home / str(uuid.uuid4())
    for time, more in zip(times, [{}, second], strict=True):
        with adding(minio.s3, {"x-minio-source-mtime": time.encode()}, query):
            minio.s3.put_object(Bucket=bucket, Key=key, Body=LARGE, **more)
        for disk in minio.disks[::2]:
            if (saved / disk.name).exists():
                shutil.rmtree(disk / bucket / key)
                shutil.copytree(saved / disk.name, disk / bucket / key)
            else:
                shutil.copytree(disk / bucket / key, saved / disk.name)


def write_disagreeing_disks(minio: OldMinio) -> None:
    early, late = "2025-01-01T00:00:00Z", "2025-01-02T00:00:00Z"
    minio.s3.create_bucket(Bucket="split")
    set_versioning(minio.s3, "split")
    write_twice(minio, "split", "directory", [early, early], f"?versionId={uuid.uuid4()}")
    write_twice(minio, "split", "time", [early, late], f"?versionId={uuid.uuid4()}")
    write_twice(minio, "split", "tags", [early, early], f"?versionId={uuid.uuid4()}", Tagging="a=b")


def write_renamed_buckets(minio: OldMinio) -> None:
    s3 = minio.s3
    s3.create_bucket(Bucket="versioned")
    s3.put_object(Bucket="versioned", Key="before", Body=b"before versioning")
    set_versioning(s3, "versioned")
    for key, body in [("twice", b"first"), ("twice", b"second"), ("deleted", b"behind a marker")]:
        s3.put_object(Bucket="versioned", Key=key, Body=body)
    s3.delete_object(Bucket="versioned", Key="deleted")
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket="locked", Key="held", Body=b"held", ContentMD5=content_md5(b"held"), ObjectLockLegalHoldStatus="ON")
    minio.stop()
    for disk in minio.disks:
        for bucket in ["versioned", "locked"]:
            (disk / bucket).rename(disk / f"was-{bucket}")
    minio.start()


def read_exactly(s3: BaseClient, bucket: str, key: str, version: str) -> dict[str, str]:
    """Each character of a value stands for one byte."""
    got = s3.get_object(Bucket=bucket, Key=key, **({} if version == "null" else {"VersionId": version}))
    headers = {name: value for name, value in got["ResponseMetadata"]["HTTPHeaders"].items() if name.startswith(COMPARED)}
    # Lode has no encryption contexts, and names the version `null` where MinIO names none.
    headers = {name: value for name, value in headers.items() if not name.endswith("-context") and value != "null"}
    return headers | {"sha256": hashlib.sha256(got["Body"].read()).hexdigest()}


def read_all(s3: BaseClient) -> dict[str, Any]:
    found = {}
    for bucket in ["headers", "secret", "split", "was-locked", "was-versioned"]:
        listed = s3.list_object_versions(Bucket=bucket)
        for entry in listed.get("Versions", []):
            found[f"{bucket}/{entry['Key']} {entry['VersionId']}"] = read_exactly(s3, bucket, entry["Key"], entry["VersionId"])
        for entry in listed.get("DeleteMarkers", []):
            found[f"{bucket}/{entry['Key']} {entry['VersionId']}"] = "marker"
    return found


def write_oddities(minio: OldMinio) -> dict[str, Any]:
    """Starts MinIO on six disks with the parity 2, fills it and stops it. Returns its answers."""
    minio.start()
    write_renamed_buckets(minio)
    write_headers(minio.s3)
    write_encrypted(minio.s3)
    write_disagreeing_disks(minio)
    found = read_all(minio.s3)
    minio.stop()
    return found
