"""What replication sends to a target, and what it may delete there."""

import json
import os
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from itertools import pairwise

import postgres
import test_replica_targets as targets
from ceph import shared_ceph
from garage import shared_garage
from harness import LIMIT, LODE, ROOT, Store, code_of, signed, until
from importing import Importer, put_parts
from mc import Minio
from mock_s3 import ENCRYPTION, LEGAL_HOLD, STORAGE_CLASS, MockStore
from mock_stores import B2, R2, Amazon, Google, MockCeph, MockGarage
from mock_wire import Request, S3Error
from replicating import await_state, create, current, key_file, listed, report
from test_origins import copier
from test_replica_targets import NUMBERS, TargetCase, refuse_bad_bodies

MIB = 1 << 20
LOCKS = {"ObjectLockEnabled": "Enabled"}


def await_next_second() -> None:
    """Listings have whole seconds."""
    second = int(time.time())
    until("the next second", lambda: int(time.time()) > second)


class OnPostgres:
    @classmethod
    def new_source(cls) -> Store:
        key = key_file()
        key.write_bytes(subprocess.check_output([LODE, "encryption-key"]))
        return postgres.Cluster(postgres.database(f"targets_{next(NUMBERS)}"), "--encryption-key", str(key), "--no-auto-encryption")


class EssentialsOnPostgres(OnPostgres, targets.Essentials):
    pass


class Features(TargetCase):
    def test_the_first_copy_takes_about_one_request_for_each_object(self) -> None:
        self.begin(Amazon, has_versions=True)
        keys = [f"{number % 7}/{number}" for number in range(1200)]
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(self.put, keys))
        self.add()
        self.assertLessEqual(len(self.far.requests), 1.1 * len(keys), self.far.counts())
        self.assertEqual(len(self.copies()), len(keys))
        self.far.requests.clear()
        self.replicate("resync", "--wait")
        self.assertLessEqual(len(self.far.requests), 1.1 * len(keys), self.far.counts())

    def test_tags_are_left_out_however_the_target_lacks_them(self) -> None:
        for kind in (B2, Google, MockGarage):
            with self.subTest(kind.__name__):
                self.begin(kind)
                self.put("key", Tagging="a=b")
                self.add()
                self.here.s3.put_object_tagging(Bucket=self.bucket, Key="key", Tagging={"TagSet": [{"Key": "c", "Value": "d"}]})
                self.assertIn("copies: tags", self.replicate("resync", "--wait"))
                self.replicate("verify", "--content")

    def test_a_redirect_is_left_out_at_b2(self) -> None:
        self.begin(B2)
        self.put("key", WebsiteRedirectLocation="/other")
        self.assertIn("copies: redirects", self.add())
        self.assertIn("copies: redirects", self.replicate("verify"))

    def test_the_lack_of_minios_metadata_is_named(self) -> None:
        self.begin(B2)
        signed("PUT", f"{self.here.url}/{self.bucket}/key", headers={"x-minio-meta-owner": "ada"})
        self.assertIn("copies: minio-metadata", self.add())

    def test_ceph_repeats_no_key_on_the_next_page(self) -> None:
        self.begin(MockCeph, has_versions=True)
        self.put("key")
        self.add()
        self.far.s3.put_object_tagging(Bucket=self.bucket, Key="key", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
        self.assertEqual(self.here.admin("POST", "verify-replica", bucket=self.bucket, thorough="true", after="key")["different"], 0)

    def test_uneven_parts_reach_r2(self) -> None:
        self.begin(R2)
        bodies = [os.urandom(size) for size in (5 * MIB, 6 * MIB, 10)]
        upload = {"Bucket": self.bucket, "Key": "uneven"}
        upload["UploadId"] = self.here.s3.create_multipart_upload(**upload)["UploadId"]
        parts = [{"PartNumber": at, "ETag": self.here.s3.upload_part(**upload, PartNumber=at, Body=body)["ETag"]} for at, body in enumerate(bodies, 1)]
        self.here.s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
        self.add()
        self.assertTrue(self.copies() == [b"".join(bodies)])
        self.replicate("verify", "--content")

    def test_a_target_that_stops_encrypting_is_noticed(self) -> None:
        self.begin(MockStore)
        self.put("first", ServerSideEncryption="AES256")
        self.add()
        self.far.ignored_headers = (ENCRYPTION,)
        for key in ("second", "third"):
            self.put(key, ServerSideEncryption="AES256")
            self.replicate("list", "--wait", status=1)
            self.assertEqual(self.status(key), "FAILED")
        self.assertEqual(self.copies("third"), [])

    def test_locks_are_dropped_only_with_consent(self) -> None:
        self.begin(MockGarage, has_versions=True)
        self.here.s3.put_object_lock_configuration(Bucket=self.bucket, ObjectLockConfiguration=LOCKS)
        self.put("held", ObjectLockLegalHoldStatus="ON")
        self.assertIn("--allow-unlocked", self.add(status=1))
        self.assertEqual(self.copies(), [])
        self.assertIn("copies: locks", self.add("--allow-unlocked"))
        self.assertEqual(self.copies(), [b"content"])

    def test_a_lock_is_no_weaker_than_the_targets_default(self) -> None:
        now = datetime.now(UTC).replace(microsecond=0)
        default = LOCKS | {"Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 30}}}
        for far in (Amazon, targets.encrypting_store()):
            self.begin(far, has_versions=True)
            self.addCleanup(self.far.kill)
            self.here.s3.put_object_lock_configuration(Bucket=self.bucket, ObjectLockConfiguration=LOCKS)
            self.far.s3.create_bucket(Bucket=self.bucket, ObjectLockEnabledForBucket=True)
            self.far.s3.put_object_lock_configuration(Bucket=self.bucket, ObjectLockConfiguration=default)
            for days in (1, 60):
                self.put(str(days), ServerSideEncryption="AES256", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=now + timedelta(days))
            self.assertIn("nobody can shorten it", self.add())
            locks = [(one["ObjectLockMode"], (one["ObjectLockRetainUntilDate"] - now).days) for one in current(self.far, self.bucket)]
            self.assertEqual(locks, [("COMPLIANCE", 30), ("COMPLIANCE", 60)])
            self.replicate("verify")
            extended = now + timedelta(90)
            self.here.s3.put_object_retention(Bucket=self.bucket, Key="1", Retention={"Mode": "GOVERNANCE", "RetainUntilDate": extended})
            self.replicate("list", "--wait")
            self.assertEqual(self.lock_of_copy("1"), ("COMPLIANCE", extended))

    def lock_of_copy(self, key: str) -> tuple:
        head = self.far.s3.head_object(Bucket=self.bucket, Key=key)
        return head.get("ObjectLockMode"), head.get("ObjectLockRetainUntilDate")

    def begin_with_locks(self, far: type[MockStore] | Minio) -> None:
        self.begin(far, has_versions=True)
        self.here.s3.put_object_lock_configuration(Bucket=self.bucket, ObjectLockConfiguration=LOCKS)
        self.far.s3.create_bucket(Bucket=self.bucket, ObjectLockEnabledForBucket=True)

    def test_a_legal_hold_does_not_displace_minios_default_retention(self) -> None:
        self.begin_with_locks(Minio())
        self.addCleanup(self.far.kill)
        default = LOCKS | {"Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 30}}}
        self.far.s3.put_object_lock_configuration(Bucket=self.bucket, ObjectLockConfiguration=default)
        self.put("held", ObjectLockLegalHoldStatus="ON")
        self.add()
        self.assertEqual(self.lock_of_copy("held")[0], "GOVERNANCE")
        self.replicate("verify")

    def test_a_refused_tag_keeps_no_lock_away(self) -> None:
        self.begin_with_locks(Minio())
        self.addCleanup(self.far.kill)
        self.put("key")
        self.add()
        self.here.s3.put_object_tagging(Bucket=self.bucket, Key="key", Tagging={"TagSet": [{"Key": "é", "Value": "1"}]})
        self.here.s3.put_object_legal_hold(Bucket=self.bucket, Key="key", LegalHold={"Status": "ON"})
        self.assertIn("InvalidTag", self.replicate("list", "--wait", status=1))
        self.assertEqual(self.far.s3.head_object(Bucket=self.bucket, Key="key").get("ObjectLockLegalHoldStatus"), "ON")

    def test_what_minio_does_not_keep_is_reported(self) -> None:
        self.begin(Minio(), has_versions=True)
        self.addCleanup(self.far.kill)
        self.put("page", WebsiteRedirectLocation="/other")
        for key, body in {"deleted/": b"old", "empty/": b"", "replaced/": b"old"}.items():
            self.put(key, body)
        self.assertIn("copies: redirects", self.add())
        self.delete("deleted/")
        self.delete("empty/")
        self.put("replaced/", b"new")
        await_state(self.here, self.bucket)
        self.assertEqual(self.differences(), {"deleted/": "impossible", "replaced/": "impossible"})

    def test_a_later_date_arrives_even_if_the_stricter_mode_is_denied(self) -> None:
        def deny_bypass(request: Request) -> None:
            if "x-amz-bypass-governance-retention" in request.headers:
                raise S3Error(403, "AccessDenied", "Access Denied")

        self.begin_with_locks(Amazon)
        self.far.intercept = deny_bypass
        tomorrow = datetime.now(UTC).replace(microsecond=0) + timedelta(1)
        later = tomorrow + timedelta(1)
        self.put("key", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=tomorrow)
        self.add()
        retention = {"Mode": "COMPLIANCE", "RetainUntilDate": later}
        self.here.s3.put_object_retention(Bucket=self.bucket, Key="key", Retention=retention, BypassGovernanceRetention=True)
        self.assertIn("s3:BypassGovernanceRetention", self.replicate("list", "--wait", status=1))
        self.assertEqual(self.lock_of_copy("key"), ("GOVERNANCE", later))
        self.far.intercept = lambda _: None
        self.replicate("retry")
        await_state(self.here, self.bucket)
        self.assertEqual(self.lock_of_copy("key"), ("COMPLIANCE", later))

    def test_a_kill_after_a_multipart_upload_leaves_no_copy_without_its_lock(self) -> None:
        def kill_source(request: Request) -> None:
            if request.operation == "PutObjectLegalHold":
                self.far.intercept = lambda _: None
                self.here.kill()
                raise S3Error(503, "SlowDown")

        self.here = self.new_store()
        self.begin_with_locks(MockCeph)
        self.add()
        self.far.intercept = kill_source
        put_parts(self.here.s3, self.bucket, "key", {1: b"held"}, ObjectLockLegalHoldStatus="ON")
        self.here.child.wait(LIMIT)
        self.here.start()
        await_state(self.here, self.bucket)
        self.assertEqual([one.headers.get(LEGAL_HOLD) for one in self.far.versions(self.bucket)], ["ON"])

    def test_mistakes_with_folders_are_pointed_out(self) -> None:
        self.begin(Amazon)
        self.put("a")
        for _ in range(2):
            self.assertNotIn("--target-prefix", self.add("--target-prefix", "home"))
        self.far.put(self.bucket, "shared/theirs")
        self.assertRegex(self.add("--target-prefix", "shared", "--yes"), "(?s)had another --target-prefix.*already has objects")
        importer = Importer(self, self.new_store(), f"{self.far.url}/{self.bucket}")
        self.assertIn("no objects in hmoe/", importer.text("--yes", "--source-prefix", "hmoe", status=1))

    def test_copies_go_to_a_folder_and_come_back_from_it(self) -> None:
        self.begin(Amazon, has_versions=True)
        create(self.far, self.bucket)
        for key in ("a", "home/", "homework"):
            self.far.put(self.bucket, key, b"other")
        self.far.page_size = 50
        # They fill more than one page of a comparison.
        for number in range(110):
            self.put(f"k{number}")
        self.assertIn("--storage-class", self.add("--storage-class", "MISTYPED", status=1))
        self.assertIn("must name a folder", self.add("--target-prefix", "/a/../b", status=1))
        self.add("--target-prefix", "home", "--storage-class", "STANDARD_IA")
        self.delete("k0")
        await_state(self.here, self.bucket)
        self.assertEqual(self.copies("home/k0"), [None, b"content"])
        self.assertEqual(self.far.versions(self.bucket, "home/k1")[0].headers[STORAGE_CLASS], "STANDARD_IA")
        self.assertIn("objects: 110,", self.replicate("verify", "--content"))
        home = self.new_store()
        home.lode("import", f"{self.far.url}/{self.bucket}", "--source-prefix", "home", "--source-key-file", key_file(), "--yes")
        self.assertEqual(current(home, self.bucket), current(self.here, self.bucket))

    def test_a_circle_is_refused(self) -> None:
        stores = [self.new_store() for _ in range(4)]
        create(stores[0], "photos")
        for source, target in pairwise(stores):
            source.lode("replicate", "add", "photos", target.url, "--target-key-file", key_file())
        for source in stores[2:]:
            self.assertIn("circle", source.lode("replicate", "add", "photos", stores[0].url, "--target-key-file", key_file(), status=1))
        stores[0].s3.put_object(Bucket="photos", Key="key", Body=b"x")
        until("it reaches the end of the chain", lambda: listed(stores[-1], "photos"))

    def test_a_replica_from_the_future_expires(self) -> None:
        store = self.new_store("--lifecycle-day", "1s")
        rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}, "NoncurrentVersionExpiration": {"NoncurrentDays": 1}}
        for bucket in ("versioned", "unversioned"):
            create(store, bucket, bucket == "versioned")
            for _ in range(2):
                copier(store.url).put_object(Bucket=bucket, Key="key", origin="replica,0123456789abcdef,0,99999999999000,,")
            store.s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
            until("all versions have expired", lambda bucket=bucket: not listed(store, bucket))


class Changes(TargetCase):
    def options(self) -> dict:
        shown = report(self.here, self.bucket)
        return shown["options"] | {name: shown[name] for name in ["prefix", "target_prefix", "storage_class", "rate", "deletes", "removes_versions"]}

    def test_each_option_stays_until_its_opposite_is_given(self) -> None:
        self.begin(Amazon, has_versions=True)
        self.assertIn("--target-key-file", self.replicate("add", self.far.url, status=2))
        self.add()
        defaults = self.options()
        opposites = {
            "--prefix=in/": "--no-prefix",
            "--target-prefix=home": "--no-target-prefix",
            "--storage-class=STANDARD_IA": "--no-storage-class",
            "--target-region=us-east-1": "--no-target-region",
            "--rate=9MiB": "--no-rate",
            "--queue-limit=7": "--default-queue-limit",
            "--allow-unencrypted": "--no-allow-unencrypted",
            "--allow-unlocked": "--no-allow-unlocked",
            "--no-deletes": "--deletes",
            "--remove-versions": "--no-remove-versions",
        }
        for option, opposite in opposites.items():
            with self.subTest(option):
                self.add(option, "--yes")
                changed = self.options()
                self.assertNotEqual(changed, defaults)
                self.add()
                self.assertEqual(self.options(), changed)
                self.add(opposite, "--yes")
                self.assertEqual(self.options(), defaults)

    def test_only_widening_asks(self) -> None:
        self.begin(Amazon, has_versions=True)
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(self.put, ["a", "z", *(f"in/{number}" for number in range(1100))]))
        self.add("--prefix=in/x", "--target-prefix=home", "--remove-versions")
        self.assertIn("1100 objects", self.add("--prefix=in/", status=2))
        self.add("--prefix=in/", "--yes")
        self.assertIn("2 objects", self.add("--no-prefix", "--json", status=2))
        self.add("--prefix=in/x", "--no-deletes")
        self.assertFalse(self.options()["removes_versions"])
        for option in ["--prefix=out/", "--no-target-prefix", "--deletes", "--remove-versions"]:
            self.assertIn("--yes", self.add(option, status=2))

    def test_a_file_replaces_all_options_without_asking(self) -> None:
        self.begin(Amazon)
        self.add("--prefix=in/", "--no-deletes")
        key = getattr(self.far, "key", ROOT)
        rule = {"bucket": self.bucket, "url": self.far.url, "access_key": key[0], "secret_key": key[1]}
        self.here.lode("apply", "-", stdin=json.dumps({"replication": [rule]}))
        self.assertEqual((self.options()["prefix"], self.options()["deletes"]), ("", True))


class ChangesOnPostgres(OnPostgres, TargetCase):
    options = Changes.options
    test_only_widening_asks = Changes.test_only_widening_asks


class Refusals(TargetCase):
    def test_a_refused_object_is_retried_rarely_until_it_changes(self) -> None:
        self.begin(Amazon)
        self.far.intercept = refuse_bad_bodies
        self.put("key", b"bad")
        self.add(status=1)
        later = datetime.now(UTC) + timedelta(minutes=9)
        until("the pause is long", lambda: datetime.fromisoformat(self.failures()[0]["retry_at"]) > later, 120)
        self.assertEqual(self.far.counts()["PutObject"], 2)
        self.put("key", b"good")
        self.replicate("list", "--wait")
        self.assertEqual(self.copies(), [b"good"])

    def test_a_large_object_is_sent_to_a_full_target_rarely(self) -> None:
        def refuse_writes(request: Request) -> None:
            if request.operation == "PutObject":
                raise S3Error(403, "QuotaExceeded", "The bucket is full.")

        self.begin(Amazon)
        self.add()
        self.far.intercept = refuse_writes
        self.put("key", bytes(16 * MIB))
        self.replicate("list", "--wait", status=1)
        later = datetime.now(UTC) + timedelta(minutes=9)
        until("the pause is long", lambda: datetime.fromisoformat(self.failures()[0]["retry_at"]) > later)
        self.far.intercept = lambda _: None
        self.replicate("retry")
        await_state(self.here, self.bucket)

    def test_a_retry_does_not_bring_back_a_deleted_object(self) -> None:
        self.begin(Amazon, has_versions=True)
        self.far.intercept = refuse_bad_bodies
        self.put("key", b"first")
        refused = self.put("key", b"bad")
        self.delete("key")
        self.add(status=1)
        self.far.intercept = lambda _: None
        self.replicate("resync", "--wait", status=1)
        self.assertEqual(self.copies(), [None, b"first"])
        self.delete("key", VersionId=refused)
        self.replicate("list", "--wait")

    def test_outages_and_missing_permissions_skip_nothing(self) -> None:
        for error in [(503, "SlowDown"), (400, "InvalidRequest"), (403, "AccessDenied"), (403, "InvalidAccessKeyId")]:

            def refuse_writes(request: Request, error: tuple = error) -> None:
                if request.operation in ("PutObject", "CreateMultipartUpload"):
                    raise S3Error(*error, "Not now.")

            self.begin(Amazon, has_versions=True)
            self.put("key", b"first")
            self.add()
            self.far.intercept = refuse_writes
            self.put("key", b"second")
            self.delete("key")
            self.replicate("list", "--wait", status=1)
            self.far.intercept = lambda _: None
            self.replicate("retry")
            await_state(self.here, self.bucket)
            self.assertEqual(self.copies(), [None, b"second", b"first"])

    def test_a_skipped_version_and_the_options_outlive_the_catalog(self) -> None:
        self.here = self.new_store()
        self.begin(Amazon, has_versions=True)
        self.far.intercept = refuse_bad_bodies
        self.put("key", b"bad")
        self.put("key", b"newest")
        self.add("--target-prefix", "home/", status=1)
        self.here.stop()
        shutil.rmtree(self.here.folder / "disk/lode.sys/catalog")
        self.here.start()
        self.assertIn("was skipped", self.replicate("list", "--wait", status=1))
        self.assertEqual(self.copies(), [b"newest"])


class RefusalsOnPostgres(OnPostgres, TargetCase):
    test_a_refused_object_is_retried_rarely_until_it_changes = Refusals.test_a_refused_object_is_retried_rarely_until_it_changes
    test_a_retry_does_not_bring_back_a_deleted_object = Refusals.test_a_retry_does_not_bring_back_a_deleted_object


class Snapshots(TargetCase):
    def take_snapshot(self, *options: str, has_versions: bool = False) -> None:
        self.here = self.new_store()
        self.begin(Amazon, has_versions)
        create(self.far, self.bucket, has_versions)
        # With these, a few deletions are less than a tenth of the bucket.
        for number in range(50):
            self.put(str(number), b"old")
        self.add(*options)
        self.here.stop()
        subprocess.run(["cp", "-a", "disk", "snapshot"], cwd=self.here.folder, check=True)
        self.here.start()
        await_next_second()

    def restore(self) -> None:
        await_state(self.here, self.bucket)
        self.here.stop()
        shutil.rmtree(self.here.folder / "disk")
        (self.here.folder / "snapshot").rename(self.here.folder / "disk")
        self.here.start()

    def test_resync_keeps_newer_objects_until_the_operator_confirms(self) -> None:
        self.take_snapshot()
        self.put("later", b"new")
        self.restore()
        self.assertIn("removals held back: 1.", self.replicate("resync", "--wait", status=1))
        self.assertEqual(self.differences(), {"later": "surplus"})
        # This operator has seen an empty list.
        self.here.admin("POST", "resync-replica", bucket=self.bucket, removals="true", limit=0)
        self.replicate("list", "--wait", status=1)
        self.assertEqual(self.copies("later"), [b"new"])
        self.assertIn("later: only the target has it", self.replicate("resync", "--allow-removals", "--wait"))
        self.assertEqual(self.copies("later"), [])

    def test_changes_to_restored_objects_spare_their_newer_copies(self) -> None:
        self.take_snapshot()
        self.put("0", b"new")
        self.put("1", b"new")
        self.restore()
        self.delete("0")
        self.here.s3.put_object_tagging(Bucket=self.bucket, Key="1", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
        self.assertIn("removals held back", self.replicate("list", "--wait", status=1))
        self.assertEqual(self.copies("0") + self.copies("1"), [b"new", b"new"])
        self.replicate("resync", "--allow-removals", "--wait")
        self.assertEqual(self.copies("0") + self.copies("1"), [b"old"])

    def test_the_removal_of_one_version_takes_no_other(self) -> None:
        self.take_snapshot("--remove-versions", has_versions=True)
        self.put("0", b"new")
        self.restore()
        self.delete("0", VersionId=listed(self.here, self.bucket)[0]["VersionId"])
        self.assertIn("removals held back: 1.", self.replicate("list", "--wait", status=1))
        self.assertEqual(self.copies("0"), [b"new"])


class Deletions(TargetCase):
    def test_two_stores_do_not_delete_each_others_copies(self) -> None:
        self.begin(R2)
        self.bucket = "objects"
        for number in range(20):
            self.put(str(number))
        self.add()
        other = self.new_store()
        other.s3.put_object(Bucket="objects", Key="other", Body=b"other")
        other.lode("replicate", "add", "objects", self.far.url, "--target-key-file", key_file(), "--wait", status=1)
        self.replicate("resync", "--wait", status=1)
        self.assertEqual(len(self.copies()), 21)

    def test_deletions_since_an_import_reach_its_source(self) -> None:
        self.begin(Minio())
        self.addCleanup(self.far.kill)
        create(self.far, self.bucket, has_versions=False)
        for number in range(20):
            self.far.s3.put_object(Bucket=self.bucket, Key=str(number), Body=b"x")
        self.here.lode("import", f"{self.far.url}/{self.bucket}", "--source-key-file", key_file(), "--yes", "--trust-listing")
        self.delete("0")
        self.add()
        self.assertEqual(code_of(self.far.s3.head_object, Bucket=self.bucket, Key="0"), "404")
        self.replicate("verify")
        # The second one looks like an object whose tombstone has expired.
        for key in ("0", "unknown"):
            self.far.s3.put_object(Bucket=self.bucket, Key=key, Body=b"written there")
        self.assertIn("removals held back: 2.", self.replicate("resync", "--wait", status=1))
        self.assertEqual(len(listed(self.far, self.bucket)), 21)


class DeletionsOnPostgres(OnPostgres, Deletions):
    pass


class Downgrades(TargetCase):
    @classmethod
    def new_source(cls) -> Store:
        return postgres.Cluster("sqlite:catalog.db")

    def downgrade(self) -> str:
        self.here.stop()
        error = self.here.go_back(14)
        self.here.start()
        return error

    def test_a_downgrade_loses_no_option_and_no_refusal(self) -> None:
        self.begin(Amazon, has_versions=True)
        for options in (["--target-prefix=home"], ["--no-target-prefix", "--yes", "--storage-class=STANDARD_IA"]):
            self.add(*options)
            self.assertIn("a target prefix or a storage class", self.downgrade())
        self.add("--no-storage-class")
        self.far.intercept = refuse_bad_bodies
        self.put("key", b"bad")
        self.replicate("list", "--wait", status=1)
        self.assertIn("has refused versions", self.downgrade())
        self.delete("key", VersionId=listed(self.here, self.bucket)[0]["VersionId"])
        await_state(self.here, self.bucket)
        self.assertEqual(self.downgrade(), "")


class DowngradesOnPostgres(OnPostgres, Downgrades):
    pass


class RealStores(TargetCase):
    def test_ceph_and_garage_get_no_plain_text(self) -> None:
        for far in (shared_ceph(), shared_garage()):
            self.begin(far)
            self.put("secret", ServerSideEncryption="AES256")
            self.assertIn("--allow-unencrypted", self.add(status=1))
            self.assertNotIn("Contents", far.s3.list_objects_v2(Bucket=self.bucket))
            self.assertNotIn("Uploads", far.s3.list_multipart_uploads(Bucket=self.bucket))

    def test_a_leading_slash_replaces_no_other_copy_at_garage(self) -> None:
        self.begin(shared_garage())
        self.put("k", b"own", Tagging="a=b")
        self.put("a//b")
        self.assertNotIn("Enable versioning", self.add())
        self.put("/k", b"other")
        self.assertIn("/k: the target would drop a slash", self.replicate("list", "--wait", status=1))
        self.assertIn("/k: the target would drop a slash", self.replicate("verify", status=1))
        self.delete("/k")
        self.replicate("list", "--wait")
        self.assertEqual(self.far.s3.get_object(Bucket=self.bucket, Key="k")["Body"].read(), b"own")
        self.assertEqual(report(self.here, self.bucket)["omitted"], ["tags"])

    def test_a_tag_that_minio_refuses_blocks_no_later_version(self) -> None:
        self.begin(Minio(), has_versions=True)
        self.addCleanup(self.far.kill)
        self.put("key", b"old", Tagging="city=K%C3%B6ln")
        self.put("key", b"new")
        self.add(status=1)
        self.assertEqual([one["body"] for one in current(self.far, self.bucket)], [b"new"])
        self.assertEqual(self.differences(), {"key": "gap"})
