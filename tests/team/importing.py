"""Runs `lode import`, and tells what a bucket holds without its help."""

import hashlib
import json
import subprocess
from typing import Any
from unittest import TestCase

from botocore.client import BaseClient
from harness import LODE, ROOT, Store

KEPT = ["ETag", "LastModified", "ContentType", "ContentEncoding", "ContentDisposition", "CacheControl", "Metadata"]
KEPT += ["ObjectLockMode", "ObjectLockRetainUntilDate"]


class Importer:
    def __init__(self, test: TestCase, store: Store, url: str, *words: str, key: tuple[str, str] = ROOT) -> None:
        self.test, self.store, self.log = test, store, store.folder / "import.log"
        file = store.folder / "old.key"
        file.touch(0o600)
        file.write_text(f"AWS_ACCESS_KEY_ID={key[0]}\nAWS_SECRET_ACCESS_KEY={key[1]}\n")
        self.words = ["import", url, "--source-key-file", str(file), *words]

    def text(self, *words: str, status: int = 0) -> str:
        return self.store.lode(*self.words, *words, status=status)

    def run(self, *words: str, status: int = 0) -> dict[str, Any]:
        """Returns the counts of the last report, and under `differing` the keys that it names."""
        lines = [json.loads(line) for line in self.text("--yes", "--json", *words, status=status).split("\n") if line.startswith("{")]
        (report,) = (line for line in lines if line.get("type") == "report")
        return report["counts"] | {"differing": sorted({line["key"] for line in lines if line.get("stage") == "report"})}

    def spawn(self, *words: str, stdin: int = subprocess.DEVNULL) -> subprocess.Popen:
        variables = self.store.variables | {"LODE_SERVER": self.store.console}
        command = ["setpriv", "--pdeathsig", "KILL", LODE, *self.words, *words]
        with self.log.open("w") as log:
            child = self.test.enterContext(subprocess.Popen(command, env=variables, stdin=stdin, stdout=log, stderr=log))
        self.test.addCleanup(child.kill)
        return child


def set_versioning(s3: BaseClient, bucket: str, status: str = "Enabled") -> None:
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})


def put_parts(s3: BaseClient, bucket: str, key: str, parts: dict[int, bytes], **more: str) -> None:
    upload = {"Bucket": bucket, "Key": key, "UploadId": s3.create_multipart_upload(Bucket=bucket, Key=key, **more)["UploadId"]}
    checksum, done = {name: value for name, value in more.items() if name == "ChecksumAlgorithm"}, []
    for number, body in parts.items():
        part = s3.upload_part(PartNumber=number, Body=body, **upload, **checksum)
        done.append({"PartNumber": number} | {name: part[name] for name in ["ETag", *(f"Checksum{one}" for one in checksum.values())]})
    s3.complete_multipart_upload(MultipartUpload={"Parts": done}, **upload)


def listing(s3: BaseClient, bucket: str) -> list[tuple]:
    """Versions in their order, and then markers, which have no size."""
    pages = s3.get_paginator("list_object_versions").paginate(Bucket=bucket).build_full_result()
    entries = pages.get("Versions", []) + pages.get("DeleteMarkers", [])
    return [(one["Key"], one["VersionId"], one.get("Size"), one.get("ETag"), one["LastModified"], one["IsLatest"]) for one in entries]


def contents(s3: BaseClient, bucket: str) -> list[tuple]:
    """The listing, with the bytes, headers and tags of each version."""

    def read(key: str, version: str) -> tuple:
        at = {"Bucket": bucket, "Key": key, "VersionId": version}
        got = s3.get_object(**at)
        digest = hashlib.sha256(got["Body"].read()).hexdigest()
        tags = {tag["Key"]: tag["Value"] for tag in s3.get_object_tagging(**at)["TagSet"]} if got.get("TagCount") else {}
        return digest, tags, "ServerSideEncryption" in got, got.get("ObjectLockLegalHoldStatus") == "ON", *map(got.get, KEPT)

    return [entry if entry[2] is None else entry + read(*entry[:2]) for entry in listing(s3, bucket)]
