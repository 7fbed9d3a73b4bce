"""The guarantees of replication, with Lode as the target. all_replication.py runs the shared tests against MinIO and SeaweedFS."""

import gzip
import itertools
import json
import os
import re
import shlex
import shutil
import subprocess
import time
import unittest
from datetime import UTC, datetime, timedelta

import urllib3
from harness import IS_ALL, LODE, ROOT, Store, client, code_of, free_port, scratch, signed, until
from replicating import (
    POLICY,
    REPLICATE,
    WAY_HOME,
    Site,
    Sites,
    await_state,
    create,
    current,
    follow_guide,
    history,
    identities,
    key_file,
    listed,
    metrics,
    report,
)
from services import listens, spawn

ODD_KEYS = ["a b+c", "ü/漢😀", "100%41", "<&>\"'", "q?x=1#y", "dir/deep/er", "dir-", "dir.txt", "~*$,;:@", "x" * 200]
NUMBERS = itertools.count()


def encrypting_store() -> Store:
    """It encrypts only the objects whose client asks for it."""
    key = subprocess.check_output([LODE, "encryption-key"], text=True).strip()
    return Store(variables={"LODE_ENCRYPTION_KEY": key, "LODE_NO_AUTO_ENCRYPTION": "on"})


class Pair(Sites):
    """The tests of a class share both stores, and each has its own bucket."""

    new_far = staticmethod(encrypting_store)
    far: Site

    @classmethod
    def setUpClass(cls) -> None:
        cls.here, cls.far = encrypting_store(), cls.new_far()
        cls.addClassCleanup(cls.here.kill)
        cls.addClassCleanup(cls.far.kill)

    def setUp(self) -> None:
        self.s3, self.bucket = self.here.s3, f"bucket-{next(NUMBERS)}"

    def begin(self, *options: str, versions: tuple[bool, bool] = (True, True)) -> None:
        create(self.here, self.bucket, versions[0])
        create(self.far, self.bucket, versions[1])
        self.add(*options)

    def add(self, *options: str, key: tuple[str, str] = ROOT, status: int = 0) -> str:
        return self.replicate("add", f"{self.far.url}/{self.bucket}", "--target-key-file", str(key_file(key)), *options, status=status)

    def replicate(self, action: str, *words: str, status: int = 0) -> str:
        return self.here.lode("replicate", action, self.bucket, *words, status=status)

    def put(self, key: str, body: bytes = b"content", **more: object) -> str:
        return self.s3.put_object(Bucket=self.bucket, Key=key, Body=body, **more).get("VersionId")

    def delete(self, key: str, **more: str) -> str:
        return self.s3.delete_object(Bucket=self.bucket, Key=key, **more).get("VersionId")

    def put_parts(self, key: str, **more: object) -> None:
        place = {"Bucket": self.bucket, "Key": key}
        place["UploadId"] = self.s3.create_multipart_upload(**place, Metadata={"in": "parts"}, Tagging="a=b", **more)["UploadId"]
        parts = [
            {"PartNumber": number, "ETag": self.s3.upload_part(**place, PartNumber=number, Body=os.urandom(size))["ETag"]}
            for number, size in [(1, (5 << 20) + 1), (3, 1000)]
        ]
        self.s3.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})

    def write(self, turn: int) -> None:
        """Some of each kind of change."""
        for key in ODD_KEYS:
            self.put(key, f"{turn}".encode(), Metadata={"turn": str(turn)}, ContentType="text/plain", CacheControl="no-cache")
        self.put(f"empty-{turn}", b"", Tagging="first=a%20b")
        self.put("packed", gzip.compress(bytes(turn)), ContentEncoding="gzip")
        self.delete(ODD_KEYS[turn])
        self.s3.copy_object(Bucket=self.bucket, Key=f"copy-{turn}", CopySource=f"{self.bucket}/empty-0")
        self.s3.put_object_tagging(Bucket=self.bucket, Key="empty-0", Tagging={"TagSet": [{"Key": "turn", "Value": str(turn)}]})

    def far_bodies(self) -> list[bytes]:
        await_state(self.here, self.bucket)
        return [one["body"] for one in history(self.far, self.bucket)]

    def assert_copied(self, with_history: bool = True) -> None:
        await_state(self.here, self.bucket)
        views = [current, history, identities] if isinstance(self.far, Store) else [current, history]
        for view in views if with_history else [current]:
            self.assertEqual(view(self.far, self.bucket), view(self.here, self.bucket))
        self.replicate("verify")


class ToAnyStore:
    @unittest.skipUnless(IS_ALL, "runs with tests/run --all")
    def test_the_target_is_down_for_half_of_the_writes(self: Pair) -> None:
        # Whether the source and the target have versioning.
        combinations = itertools.product([True, False], repeat=2) if IS_ALL else [(True, True), (False, True)]
        buckets = {f"{self.bucket}-{here:d}{far:d}": (here, far) for here, far in combinations}
        for self.bucket, (here, far) in buckets.items():
            create(self.here, self.bucket, here)
            create(self.far, self.bucket, far)
            self.write(0)
            self.put_parts("large")
            self.add()
            self.write(1)
        for bucket in buckets:
            await_state(self.here, bucket)
        self.far.kill()
        for self.bucket in buckets:
            self.write(2)
            self.put_parts("large")
            self.write(3)
        await_state(self.here, self.bucket, "failing")
        self.far.start()
        for self.bucket, versions in buckets.items():
            with self.subTest(versions=versions):
                self.assert_copied(all(versions))
                here, far = (site.s3.head_object(Bucket=self.bucket, Key="large")["ETag"] for site in (self.here, self.far))
                self.assertEqual(far, here)
                if versions == (False, True):
                    self.assertIn(b"1", self.far_bodies(), "a target with versions keeps what was replaced")

    def test_empty_folders_come_and_go(self: Pair) -> None:
        self.begin()
        for key in ["kept/", "kept/", "gone/"]:
            self.put(key, b"")
            await_state(self.here, self.bucket)
        self.delete("gone/")
        await_state(self.here, self.bucket)
        # ListObjects of SeaweedFS shows a folder in spite of its delete marker, whoever has deleted it.
        written, deleted = ({one["Key"] for one in listed(self.far, self.bucket, kind)} for kind in ["Versions", "DeleteMarkers"])
        self.assertEqual(written - deleted, {"kept/"})
        self.replicate("verify")

    def test_a_removal_on_request_hits_the_right_version(self: Pair) -> None:
        self.begin("--remove-versions")
        # Only their metadata tells them apart.
        ids = [self.put("twins", Metadata={"number": str(number)}) for number in range(5)]
        self.assert_copied()
        there = [one["VersionId"] for one in reversed(listed(self.far, self.bucket))]
        for number in (1, 3, 0):
            self.delete("twins", VersionId=ids.pop(number))
            del there[number]
            self.assert_copied()
            self.assertEqual([one["VersionId"] for one in reversed(listed(self.far, self.bucket))], there)

    def test_locks_arrive_and_are_never_weakened(self: Pair) -> None:
        self.s3.create_bucket(Bucket=self.bucket, ObjectLockEnabledForBucket=True)
        self.assertIn("which was created", self.add())
        end, place = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1), {"Bucket": self.bucket, "Key": "locked"}
        # SeaweedFS falls back to this type whenever a lock changes.
        self.put("locked", ContentType="application/octet-stream", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=end)
        self.put_parts("large", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=end)
        self.assert_copied()
        self.s3.put_object_retention(**place, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": end + timedelta(days=1)})
        self.s3.put_object_legal_hold(**place, LegalHold={"Status": "ON"})
        self.assert_copied()
        strong = history(self.far, self.bucket)
        self.s3.put_object_retention(**place, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": end}, BypassGovernanceRetention=True)
        self.s3.put_object_legal_hold(**place, LegalHold={"Status": "OFF"})
        await_state(self.here, self.bucket)
        self.assertEqual(history(self.far, self.bucket), strong)

    def test_an_undo_here_arrives(self: Pair) -> None:
        for has_versions in (True, False):
            self.setUp()
            self.begin(versions=(has_versions, True))
            self.here.lode("bucket", "set", self.bucket, "--undo", "1d")
            self.write(0)
            before, then = current(self.here, self.bucket), datetime.now(UTC).isoformat(timespec="milliseconds")
            await_state(self.here, self.bucket)
            self.write(1)
            self.assert_copied(has_versions)
            self.here.lode("undo", f"s3://{self.bucket}", "--to", then, "--yes")
            self.assert_copied(with_history=False)
            self.assertEqual(current(self.far, self.bucket), before)

    def test_a_kill_and_a_lost_catalog_lose_no_change(self: Pair) -> None:
        self.begin("--rate", "1MiB")
        self.write(0)
        if not isinstance(self.far, Store):
            # Only a Lode refuses a PUT of the killed server that ends after its repetition.
            await_state(self.here, self.bucket)
        self.put_parts("large")
        until("it is being sent", lambda: self.far.s3.list_multipart_uploads(Bucket=self.bucket, Prefix="large").get("Uploads"))
        self.here.kill()
        self.here.start()
        self.assert_copied()
        self.far.kill()
        self.write(1)
        self.here.kill()
        shutil.rmtree(self.here.folder / "disk/lode.sys/catalog")
        self.here.start()
        self.far.start()
        self.assert_copied()


class ToAStoreWithUsers(ToAnyStore):
    """The subclass provides `limited_key`: an access key of the target that has the policy from the guide."""

    def test_what_is_encrypted_here_is_encrypted_there(self: Pair) -> None:
        self.begin()
        self.put("small", ServerSideEncryption="AES256")
        self.put_parts("large", ServerSideEncryption="AES256")
        self.assert_copied()
        self.assertEqual([one["ServerSideEncryption"] for one in current(self.far, self.bucket)], ["AES256"] * 2)

    def test_the_root_key_here_cannot_destroy_versions_there(self: Pair) -> None:
        self.begin()
        self.add(key=(key := self.limited_key()))
        ids = [self.put("a", body) for body in (b"first", b"second")]
        self.assert_copied()
        for one in ids:
            self.delete("a", VersionId=one)
        self.assertEqual(self.far_bodies(), [b"second", b"first"])
        self.assertEqual(current(self.far, self.bucket), [])

        # Not even with the far key itself.
        self.add("--remove-versions", "--yes", key=key)
        self.assertIn("AccessDenied", self.replicate("resync", "--allow-removals", "--wait", status=1))
        suspend = {"Bucket": self.bucket, "VersioningConfiguration": {"Status": "Suspended"}}
        self.assertEqual(code_of(client(self.far.url, key).put_bucket_versioning, **suspend), "AccessDenied")
        self.assertEqual([one["body"] for one in history(self.far, self.bucket)], [b"second", b"first"])

    @unittest.skipUnless(IS_ALL, "runs with tests/run --all")
    def test_after_the_way_home_only_new_changes_are_sent(self: Pair) -> None:
        self.here, self.bucket = self.new_store(), "photos"
        self.s3, folder = self.here.s3, key_file(self.limited_key()).parent
        for site in (self.here, self.far):
            create(site, "photos")
        self.write(0)
        self.put_parts("large")
        follow_guide(REPLICATE, self.here, self.far, folder)
        self.write(1)
        self.s3.delete_object_tagging(Bucket="photos", Key="large")
        self.assert_copied()
        self.here.kill()
        self.far.s3.put_object(Bucket="photos", Key="packed", Body=b"written at the far site")
        before = identities(self.far, "photos")

        self.here = self.new_store()
        self.s3 = self.here.s3
        options = "" if isinstance(self.far, Store) else " --trust-listing"
        follow_guide(WAY_HOME.replace("lode import", "lode import" + options), self.here, self.far, folder)
        self.assertEqual(identities(self.far, "photos"), before)
        self.assertEqual(identities(self.here, "photos"), before)
        self.write(2)
        self.assert_copied()
        self.add("--remove-versions", "--yes", "--wait")
        self.delete("packed", VersionId=[one[1] for one in before if one[0] == "packed"][1])
        self.assert_copied()


class ToLode(ToAStoreWithUsers, Pair):
    def limited_key(self) -> tuple[str, str]:
        document = json.loads(POLICY.replace("photos", self.bucket))
        return self.far.user(self.bucket, document)

    def test_keys_that_are_no_names_of_files(self) -> None:
        self.begin()
        for key in ["a", "a/", "a//b", "/a", "a/../b", ".", " ", "line\nbreak\r", "\x01", "é" * 512]:
            self.put(key, key.encode())
        self.assert_copied()


class NewerAtTheFarSite(Pair):
    """Neither side has versions, so what is replaced is lost."""

    def setUp(self) -> None:
        super().setUp()
        self.begin(versions=(False, False))
        self.put("a", b"old")
        self.assert_copied(with_history=False)

    def await_next_second(self) -> None:
        """Listings have whole seconds."""
        second = int(time.time())
        until("the next second", lambda: int(time.time()) > second)

    def import_into(self, store: Store) -> None:
        store.lode("import", f"{self.far.url}/{self.bucket}", "--source-key-file", key_file(), "--yes")

    def write_anew(self) -> None:
        self.await_next_second()
        self.put("a", b"new")
        self.assertIn(b"new", self.far_bodies())

    def assert_kept(self, *bodies: bytes) -> None:
        self.assertRegex(self.replicate("resync", "--wait", status=1), r": a: (the target has a newer version|a client wrote it)")
        self.assertEqual(tuple(one["body"] for one in current(self.far, self.bucket)), bodies)

    def test_an_old_queue_spares_what_clients_have_written_there_since(self) -> None:
        self.put("b")
        await_state(self.here, self.bucket)
        self.far.kill()
        self.put("a", b"queued")
        self.delete("b")
        self.here.kill()
        self.far.start()
        self.await_next_second()
        for key in "ab":
            self.far.s3.put_object(Bucket=self.bucket, Key=key, Body=b"new")
        self.here.start()
        self.replicate("list", "--wait", status=1)
        self.assert_kept(b"new", b"new")

    @unittest.skipUnless(IS_ALL, "runs with tests/run --all")
    def test_a_store_that_is_reset_to_a_snapshot_replaces_nothing(self) -> None:
        self.far.s3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": "Enabled"})
        disk, snapshot = self.here.folder / "disk", self.here.folder / "snapshot"
        self.here.stop()
        subprocess.run(["cp", "-a", disk, snapshot], check=True)
        self.here.start()
        self.write_anew()
        self.here.stop()
        shutil.rmtree(disk)
        snapshot.rename(disk)
        self.here.start()
        self.assert_kept(b"new")
        self.here.lode("import", self.far.url, f"--bucket={self.bucket}={self.bucket}-newer", "--source-key-file", key_file(), "--yes")
        self.assertEqual([one["body"] for one in current(self.here, f"{self.bucket}-newer")], [b"new"])
        self.replicate("resync", "--allow-removals")
        await_state(self.here, self.bucket)
        self.assertEqual([one["body"] for one in current(self.far, self.bucket)], [b"old"])

    def test_a_stale_spare_replaces_nothing_and_its_imports_do_not_bounce(self) -> None:
        self.import_into(spare := self.new_store())
        self.write_anew()
        self.replicate("remove")
        self.here = spare
        self.add()
        self.assert_kept(b"new")

        def writes(site: Site) -> bytes:
            return signed("GET", f"{site.url}/{self.bucket}?versions=", headers={"x-lode-origins": "1"}).data

        there, seen_here = writes(self.far), set()
        self.assertIn(b"<LodeNumber>", there)
        for _ in range(2):
            self.import_into(spare)
            self.assert_copied(with_history=False)
            seen_here.add(writes(spare))
        self.assertEqual((writes(self.far), len(seen_here)), (there, 1))


class Operating(Pair):
    new_far = Store

    def test_an_outage_shows_everywhere_and_the_secret_nowhere(self) -> None:
        self.here = here = self.new_store("--log-level", "trace", "--audit-log", "audit")
        self.s3, key = here.s3, self.far.user("far", "readwrite")
        create(here, self.bucket)
        shown = [self.add(key=(key[0], f"{key[1]}-mistyped"), status=1), self.add("--json", "--wait", key=key)]
        self.far.kill()
        self.addCleanup(self.far.start)
        self.put("a")
        self.assertEqual(self.s3.head_object(Bucket=self.bucket, Key="a")["ReplicationStatus"], "PENDING")
        for name in ["failing", "backlog", "lag_seconds"]:
            until(name, lambda name=name: re.search(rf"lode_replica_{name}\{{.*\}} [1-9]", metrics(here)))
        for text in [here.lode("status"), self.replicate("list")]:
            self.assertRegex(text, rf"{self.bucket} +objects +failing +[1-9]\d*s +1 +0\n.*refused")
        shown += [self.replicate("verify", status=1), self.replicate("list", "--json"), here.lode("status", "--json"), metrics(here)]
        shown += [signed("GET", f"{here.url}/{path}").data.decode() for path in [f"{self.bucket}?replication=", "-/admin/targets"]]
        here.stop()
        self.assertNotIn(key[1], "".join(shown))
        files = [file for file in here.folder.rglob("*") if file.is_file() and not file.name.startswith("catalog.db")]
        self.assertEqual([file for file in files if key[1].encode() in file.read_bytes()], [])

    def test_a_full_queue_loses_no_change_and_many_deletions_need_consent(self) -> None:
        self.begin("--queue-limit", "3", "--wait", versions=(False, False))
        self.write(0)
        self.assert_copied(with_history=False)
        self.far.kill()
        # Deletions that are under way would outlast a short outage.
        self.put("new-0")
        await_state(self.here, self.bucket, "failing")
        for key in ODD_KEYS:
            self.delete(key)
        self.s3.delete_object_tagging(Bucket=self.bucket, Key="empty-0")
        for number in range(20):
            self.put(f"new-{number}")
        until("the queue is cut", lambda: report(self.here, self.bucket)["backlog"] <= 3)
        self.far.start()
        self.assertIn("removals held back: 9.", self.replicate("list", "--wait", status=1))
        self.assertEqual(len(listed(self.far, self.bucket)), len(listed(self.here, self.bucket)) + 9)
        self.replicate("resync", "--allow-removals", "--wait")
        self.assert_copied(with_history=False)

    def test_verify_names_what_the_target_has_lost_and_resync_sends_it(self) -> None:
        self.begin()
        # They fill more than one page.
        ids = [self.put(f"a +{number:03}", Tagging="a=b") for number in range(120)]
        await_state(self.here, self.bucket)
        self.far.s3.delete_object_tagging(Bucket=self.bucket, Key="a +003")
        self.far.s3.delete_object(Bucket=self.bucket, Key="a +110", VersionId=ids[110])
        *differences, summary = map(json.loads, self.replicate("verify", "--json", status=1).splitlines())
        self.assertEqual([one["key"] for one in differences], ["a +003", "a +110"])
        self.assertEqual(summary, {"keys": 120, "versions": 120, "bytes": 840, "different": 2})
        self.replicate("resync", "--wait")
        self.assert_copied()

    def test_a_second_target_gets_one_folder_and_no_deletions(self) -> None:
        self.begin()
        second = f"{self.far.url}/second"
        self.replicate("add", second, "--target-key-file", str(key_file()), "--prefix", "in/", "--no-deletes")
        for change in (self.put, self.delete):
            change("in/a")
            change("out/a")
            self.replicate("list", "--wait")
        self.replicate("verify", second)
        self.assertEqual(code_of(self.s3.delete_bucket_replication, Bucket=self.bucket), "NotImplemented")
        self.assertIn(second, self.replicate("remove", status=1))
        self.replicate("remove", second)
        self.put("in/late")
        self.assert_copied()
        self.assertEqual([one["key"] for one in current(self.far, "second")], ["in/a"])

    def test_a_repeated_add_keeps_the_options_and_asks_before_widening(self) -> None:
        def far_keys() -> list[str]:
            self.replicate("list", "--wait")
            return [one["key"] for one in current(self.far, self.bucket)]

        self.begin("--prefix", "public/", "--no-deletes", versions=(False, False))
        for key in ["public/gone", "public/kept", "private"]:
            self.put(key)
        self.assertEqual(far_keys(), ["public/gone", "public/kept"])
        self.delete("public/gone")
        self.add(key=self.far.user("rotated", "readwrite"))
        self.assertEqual(far_keys(), ["public/gone", "public/kept"])

        self.assertIn('1 object outside "public/", such as "private"', self.replicate("add", self.far.url, "--no-prefix", status=2))
        self.assertIn("may lose 1 copy whose original is gone", self.replicate("add", self.far.url, "--deletes", status=2))
        self.assertEqual(far_keys(), ["public/gone", "public/kept"])
        self.replicate("add", self.far.url, "--no-prefix", "--yes")
        self.assertEqual(far_keys(), ["private", "public/gone", "public/kept"])
        self.assertNotIn("Status", self.far.s3.get_bucket_versioning(Bucket=self.bucket), "an existing bucket is not changed")

    def test_a_new_target_bucket_keeps_what_is_deleted(self) -> None:
        create(self.here, self.bucket, has_versions=False)
        self.put("a", b"only")
        shown = self.add("--wait")
        self.delete("a")
        self.assertEqual((self.far_bodies(), current(self.far, self.bucket)), ([b"only"], []))
        words = shlex.split(re.search("`(aws .*)`", shown)[1])
        self.assertEqual((words[2], words[-3]), (self.far.url, self.bucket))
        self.far.s3.put_bucket_lifecycle_configuration(Bucket=self.bucket, LifecycleConfiguration=json.loads(words[-1]))

    def test_what_the_target_cannot_take_is_named_and_stops_nothing_else(self) -> None:
        self.begin()
        self.put("encrypted", ServerSideEncryption="AES256")
        self.put("plain")
        self.assertIn(": encrypted: ", self.replicate("list", "--wait", status=1))
        self.assertEqual(self.s3.head_object(Bucket=self.bucket, Key="encrypted")["ReplicationStatus"], "FAILED")
        self.assertEqual([one["key"] for one in current(self.far, self.bucket)], ["plain"])

    def test_a_target_with_a_certificate_of_its_own_must_be_trusted(self) -> None:
        folder, port = scratch(), free_port()
        make = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=far -keyout key -out crt"
        make += " -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
        subprocess.run(make.split(), cwd=folder, capture_output=True, check=True)
        words = [LODE, "server", folder / "disk", f"--address=127.0.0.1:{port}", f"--console-address=127.0.0.1:{free_port()}"]
        spawn(self, [*words, "--tls-cert", folder / "crt", "--tls-key", folder / "key"], self.here.variables)
        web = urllib3.PoolManager(ca_certs=folder / "crt", retries=False)
        until("it is ready", lambda: listens(port) and web.request("GET", f"https://127.0.0.1:{port}/minio/health/cluster").status == 200)
        create(self.here, self.bucket)
        self.put("a")
        add = ["add", f"https://127.0.0.1:{port}", "--target-key-file", str(key_file()), "--wait"]
        self.assertIn("certificate", self.replicate(*add, status=1))
        self.replicate(*add, "--target-ca", str(folder / "crt"))
        self.assertIn("objects: 1,", self.replicate("verify"))

    def test_mistakes_are_refused_and_change_nothing(self) -> None:
        create(self.here, self.bucket)
        key = ["--target-key-file", str(key_file())]
        for url in [f"http://127.0.0.1:{free_port()}", self.here.url, self.far.console, self.far.url.replace("//", "//a:hunter2@")]:
            self.assertNotIn("hunter2", self.replicate("add", f"{url}/{self.bucket}", *key, status=1))
        self.here.lode("replicate", "add", "missing", self.far.url, *key, status=3)
        self.here.lode("replicate", "add", self.bucket, self.far.url, *key, key=self.here.user("ada", "readwrite"), status=1)
        self.assertIn("cannot read the access key", self.replicate("add", self.far.url, "--target-key-file", "missing", status=1))
        for words in ["verify", "resync", "remove", "list --wait"]:
            self.replicate(*words.split(), status=3)
        self.assertEqual(code_of(self.far.s3.head_bucket, Bucket=self.bucket), "404")
