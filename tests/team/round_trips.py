"""Replicates a bucket to another store, imports it into an empty one, and compares the result without Lode's help."""

import gzip
import json
import random
import subprocess
from datetime import UTC, datetime, timedelta

from harness import LODE, Store, until
from importing import Importer, put_parts
from replicating import Site, Sites, await_state, create, current, history, key_file, listed, report

MIB = 1 << 20
ODD_KEYS = ["at=10%3A00", "a b+c&d<e>", "Köln/日本", "_underscore", "folder/", "data", "data/part-1", "double//slash"]
SECRET = b"This text must not reach the target unencrypted."


def without(objects: list[dict], *names: str) -> list[dict]:
    return [{name: value for name, value in one.items() if name not in names} for one in objects]


class RoundTrip(Sites):
    """A subclass provides the target, and says what it lacks."""

    lacks: tuple[str, ...] = ()
    has_default_encryption = False

    def target(self) -> Site:
        raise NotImplementedError

    def begin(self, bucket: str, is_protected: bool = False) -> None:
        self.bucket = bucket
        self.far = self.target()
        self.variables = {}
        if is_protected:
            self.variables["LODE_ENCRYPTION_KEY"] = subprocess.check_output([LODE, "encryption-key"], text=True).strip()
            self.variables["LODE_NO_AUTO_ENCRYPTION"] = "on"
        self.home = self.new_store(**self.variables)
        for site, lacks in [(self.home, ()), (self.far, self.lacks)]:
            if is_protected and "locks" not in lacks:
                site.s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
            else:
                create(site, bucket, has_versions="versions" not in lacks)

    def put(self, key: str, body: bytes, **more: object) -> None:
        self.home.s3.put_object(Bucket=self.bucket, Key=key, Body=body, **more)

    def add(self, store: Store, *options: str) -> None:
        store.lode("replicate", "add", self.bucket, f"{self.far.url}/{self.bucket}", "--target-key-file", key_file(self.far.key), *options)

    def replicate(self, store: Store, *options: str) -> None:
        self.add(store, *options)
        await_state(store, self.bucket)

    def far_objects(self) -> dict[str, tuple]:
        pages = self.far.s3.get_paginator("list_objects_v2").paginate(Bucket=self.bucket)
        return {one["Key"]: (one["ETag"], one["LastModified"]) for page in pages for one in page.get("Contents", [])}

    def recover(self, *options: str, lost: tuple[str, ...] = ()) -> Store:
        """Imports the replica into an empty store, which must then equal the first one except for the `lost` properties."""
        self.home.lode("replicate", "verify", self.bucket, "--content")
        self.home.lode("replicate", "remove", self.bucket)
        self.assertEqual(self.far.s3.list_multipart_uploads(Bucket=self.bucket).get("Uploads", []), [])
        new = self.new_store(**self.variables)
        output = Importer(self, new, f"{self.far.url}/{self.bucket}", key=self.far.key).text("--yes", *options)
        self.assertIn("Both sides are equal", output)
        for view in [current] if "versions" in self.lacks else [current, history]:
            self.assertEqual(without(view(new, self.bucket), *lost), without(view(self.home, self.bucket), *lost))
        return new

    def resume(self, new: Store, *options: str) -> None:
        """The recovered store replicates to the same target, and sends nothing back."""
        before = self.far_objects()
        self.replicate(new, *options)
        new.lode("replicate", "verify", self.bucket)
        self.assertEqual(self.far_objects(), before)

    def check_small_objects(self) -> None:
        self.begin("round-trip-small")
        for key in ODD_KEYS:
            self.put(key, b"" if key.endswith("/") else key.encode(), ContentType="text/plain")
        self.put("page.html", gzip.compress(b"<p>" * 500), ContentType="text/html", ContentEncoding="gzip", CacheControl="max-age=60")
        self.put("tagged", b"tagged", Tagging="team=red%20fox", Metadata={"author": "Ada Lovelace"})
        for key in ["changed", "deleted-before", "deleted-later", "revived"]:
            self.put(key, b"first")
            self.put(key, b"second")
        self.home.s3.delete_object(Bucket=self.bucket, Key="deleted-before")
        self.replicate(self.home)

        self.put("changed", b"third")
        for key in ["deleted-later", "revived"]:
            self.home.s3.delete_object(Bucket=self.bucket, Key=key)
        self.put("revived", b"third")
        self.home.s3.put_object_tagging(Bucket=self.bucket, Key="data", Tagging={"TagSet": [{"Key": "added", "Value": "later"}]})
        await_state(self.home, self.bucket)

        lost = ("tags",) if "tags" in self.lacks else ()
        self.await_omitted(list(lost))
        self.resume(self.recover(lost=lost))

    def await_omitted(self, features: list[str]) -> None:
        until(f"the status says that copies lack {features}", lambda: report(self.home, self.bucket)["omitted"] == features)

    def check_multipart_objects(self) -> None:
        self.begin("round-trip-parts")
        shapes = {"one-part": [100], "equal": [5 * MIB, 5 * MIB, 7], "unequal": [5 * MIB + 1, 6 * MIB, 7]}
        for key, sizes in shapes.items():
            put_parts(self.home.s3, self.bucket, key, dict(enumerate(map(random.randbytes, sizes), 1)))
        zipped = gzip.compress(random.randbytes(5 * MIB), 0)
        put_parts(self.home.s3, self.bucket, "zipped", {1: zipped[: 5 * MIB], 2: zipped[5 * MIB :]}, ContentEncoding="gzip")
        self.replicate(self.home)
        self.resume(self.recover())

    def check_protected_objects(self) -> None:
        self.begin("round-trip-protected", is_protected=True)
        tomorrow = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
        self.put("plain", b"plain")
        # These two are named after the feature that they need.
        self.put("encryption", SECRET, ServerSideEncryption="AES256")
        self.put("locks", b"locked", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=tomorrow, ObjectLockLegalHoldStatus="ON")
        consents = {"encryption": "--allow-unencrypted", "locks": "--allow-unlocked"}
        missing = [feature for feature in consents if feature in self.lacks]
        options = [consents[feature] for feature in missing]

        if missing:
            self.add(self.home)
            until("they have failed", lambda: sorted(one["key"] for one in report(self.home, self.bucket)["failures"]) == missing)
            until("only the others are copied", lambda: set(self.far_objects()) == {"plain", *consents} - set(missing))
            for option in options:
                self.assertIn(option, json.dumps(report(self.home, self.bucket)))
            self.home.lode("replicate", "verify", self.bucket, status=1)
        self.replicate(self.home, *options)
        self.await_omitted(missing)
        if "locks" not in self.lacks:
            self.assertEqual([one["Key"] for one in listed(self.far, self.bucket)], ["encryption", "locks", "plain"])

        lost_locks = ("ObjectLockMode", "ObjectLockRetainUntilDate", "is_held") if "locks" in missing else ()
        new = self.recover(lost=("ServerSideEncryption", *lost_locks))
        encrypted = [one["key"] for one in current(new, self.bucket) if "ServerSideEncryption" in one]
        if self.has_default_encryption:
            # A store with an encryption key imports that setting of the bucket.
            self.assertEqual(encrypted, ["encryption", "locks", "plain"])
        else:
            self.assertEqual(encrypted, [] if "encryption" in missing else ["encryption"])
        self.resume(new, *options)

    def check_changing_locks(self) -> None:
        self.begin("round-trip-locks", is_protected=True)
        tomorrow = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
        lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": tomorrow, "ObjectLockLegalHoldStatus": "ON"}
        self.replicate(self.home)
        put_parts(self.home.s3, self.bucket, "parts", {1: b"locked"}, Tagging="team=red", **lock)
        self.put("stricter", b"locked", **lock)
        await_state(self.home, self.bucket)
        retention = {"Mode": "COMPLIANCE", "RetainUntilDate": tomorrow + timedelta(days=1)}
        self.home.s3.put_object_retention(Bucket=self.bucket, Key="stricter", Retention=retention, BypassGovernanceRetention=True)
        await_state(self.home, self.bucket)
        self.recover(lost=("ServerSideEncryption",))

    def check_target_prefix(self) -> None:
        self.begin("round-trip-prefix")
        for key in ["other", "site/other", "zebra"]:
            self.far.s3.put_object(Bucket=self.bucket, Key=key, Body=b"not ours")
        for key in ["a", "b", "c%3A", "d", "d"]:
            self.put(key, random.randbytes(8))
        self.replicate(self.home, "--target-prefix", "site 1/")
        self.resume(self.recover("--source-prefix", "site 1/"), "--target-prefix", "site 1/")
        self.assertEqual([key for key in self.far_objects() if not key.startswith("site 1/")], ["other", "site/other", "zebra"])


class MockRoundTrip(RoundTrip):
    mock: type

    def target(self) -> Site:
        far = self.mock()
        self.addCleanup(far.kill)
        # Pages then end within a key's versions, and at odd keys.
        far.page_size = 3
        return far
