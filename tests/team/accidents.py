"""A store for the tests of undo, and what they compare."""

import hashlib
import json
import os
import shutil
import subprocess
import unittest
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from harness import LODE, Store, until

CLIENTS_KEY = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}
SIX = "d{1...6}"


class Accidents(unittest.TestCase):
    def start(self, *words: str) -> None:
        key = subprocess.check_output([LODE, "encryption-key"], text=True).strip()
        self.store = Store(*words, variables={"LODE_ENCRYPTION_KEY": key, "LODE_NO_AUTO_ENCRYPTION": "on"})
        self.addCleanup(self.store.kill)
        self.s3, self.lode = self.store.s3, self.store.lode

    def bucket(self, name: str, *versioning: str, window: str = "1h", **more: Any) -> str:
        self.s3.create_bucket(Bucket=name, **more)
        self.lode("bucket", "set", name, "--undo", window)
        for status in versioning:
            self.set_versioning(name, status)
        return name

    def set_versioning(self, bucket: str, status: str) -> None:
        self.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})

    def put(self, bucket: str, *keys: str, size: int = 100, **more: Any) -> None:
        for key in keys:
            self.s3.put_object(Bucket=bucket, Key=key, Body=os.urandom(size), **key_for(key), **more)

    def fill(self, bucket: str) -> None:
        """Writes an object of each form."""
        self.put(bucket, "small", Metadata={"colour": "red"}, Tagging="a=b", ContentType="text/x", CacheControl="no-cache")
        for size in [0, 70_000, 1_200_000]:
            self.put(bucket, f"plain/{size}", f"client/{size}", size=size)
            self.put(bucket, f"operator/{size}", size=size, ServerSideEncryption="AES256")
        for key in ["plain/parts", "client/parts"]:
            which = {"Bucket": bucket, "Key": key, **key_for(key)}
            which["UploadId"] = self.s3.create_multipart_upload(**which)["UploadId"]
            parts = [
                {"PartNumber": number, "ETag": self.s3.upload_part(**which, PartNumber=number, Body=os.urandom(size))["ETag"]}
                for number, size in [(1, 5 << 20), (2, 1000)]
            ]
            self.s3.complete_multipart_upload(**which, MultipartUpload={"Parts": parts})

    def keys(self, bucket: str) -> list[str]:
        return [key for key in self.s3.get_paginator("list_objects_v2").paginate(Bucket=bucket).search("Contents[].Key") if key]

    def content(self, bucket: str, key: str, **version: str) -> list[Any]:
        got = self.s3.get_object(Bucket=bucket, Key=key, **version, **key_for(key))
        told = ["ETag", "Metadata", "ContentType", "CacheControl", "TagCount", "ServerSideEncryption"]
        return [hashlib.sha256(got["Body"].read()).hexdigest(), *map(got.get, told)]

    def objects(self, bucket: str) -> dict[str, Any]:
        return {key: self.content(bucket, key) for key in self.keys(bucket)}

    def versions(self, bucket: str) -> dict[tuple[str, str], Any]:
        listed = self.s3.list_object_versions(Bucket=bucket).get("Versions", [])
        return {(one["Key"], one["VersionId"]): self.content(bucket, one["Key"], VersionId=one["VersionId"]) for one in listed}

    def wipe(self, bucket: str) -> None:
        """Removes all versions and delete markers."""
        for page in self.s3.get_paginator("list_object_versions").paginate(Bucket=bucket):
            if listed := page.get("Versions", []) + page.get("DeleteMarkers", []):
                named = [{"Key": one["Key"], "VersionId": one["VersionId"]} for one in listed]
                self.assertNotIn("Errors", self.s3.delete_objects(Bucket=bucket, Delete={"Objects": named}))

    def windows(self) -> list[dict[str, Any]]:
        return self.store.admin("GET", "undo-windows")["windows"]

    def moment(self) -> str:
        """A time between all earlier changes and all later ones."""
        time = max([*(window["latest"] or "" for window in self.windows()), now()])
        until("the clock moves on", lambda: now() > time)
        return time

    def undo(self, folder: str, to: str, *words: str) -> dict[str, Any]:
        return json.loads(self.lode("undo", f"s3://{folder}", "--to", to, "--yes", "--json", *words))

    def stored_bytes(self) -> int:
        """What the disks hold, without the catalog and the zeros of room that is set aside."""
        total = 0
        for file in self.store.folder.glob("d*/**/*"):
            with suppress(FileNotFoundError, IsADirectoryError):
                total += 0 if file.name.startswith("catalog.db") else len(file.read_bytes().rstrip(b"\0"))
        return total

    def catalog(self) -> Path:
        return next(self.store.folder.glob("*/lode.sys/catalog/catalog.db"))

    def on_machine(self, *words: str, status: int = 0) -> str:
        return self.lode("catalog", *words, "--catalog", f"sqlite:{self.catalog()}", status=status, variables=self.store.variables)

    def lose_catalog(self) -> None:
        self.store.kill()
        shutil.rmtree(self.catalog().parent)
        self.store.start()


def key_for(key: str) -> dict[str, str]:
    return CLIENTS_KEY if key.startswith("client/") else {}


def now() -> str:
    return datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
