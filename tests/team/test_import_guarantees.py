"""`lode import` under writes, kills, outages and lost catalogs. all_import.py runs the shared tests with MinIO as the source."""

import datetime
import gzip
import os
import random
import shutil
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

import postgres
from harness import IS_ALL, Store, code_of, until
from importing import Importer, contents, listing, put_parts, set_versioning
from replicating import Site

PART = 5 << 20


class ImportCase(unittest.TestCase):
    maxDiff = None

    def begin(self, source: Site, store: Store | None = None) -> None:
        self.source = source
        self.addCleanup(source.kill)
        self.store = store or Store()
        self.addCleanup(self.store.kill)
        self.old = source.s3
        self.new = self.store.s3
        self.importer = Importer(self, self.store, source.url)
        self.old.create_bucket(Bucket="data")

    def assert_equal(self) -> None:
        for bucket in (one["Name"] for one in self.old.list_buckets()["Buckets"]):
            with self.subTest(bucket):
                old, new = contents(self.old, bucket), contents(self.new, bucket)
                self.assertEqual([one for one in new if one not in old][:5], [one for one in old if one not in new][:5])
                self.assertEqual(new, old)

    def lose_catalog(self) -> None:
        self.store.kill()
        shutil.rmtree(self.store.folder / "disk/lode.sys/catalog")
        self.store.start()

    def arrived(self) -> int:
        return 0 if code_of(self.new.head_bucket, Bucket="data") else len(listing(self.new, "data"))

    def write(self, chance: random.Random) -> None:
        at, roll = {"Bucket": chance.choice(["data", "data", "plain"]), "Key": f"key-{chance.randrange(40):02}"}, chance.random()
        if roll < 0.8:
            self.old.put_object(Body=chance.randbytes(chance.randrange(100_000)), **at)
        elif roll < 0.93:
            self.old.delete_object(**at)
        elif versions := [one for one in listing(self.old, "data") if one[0] == at["Key"]]:
            key, version, *_ = chance.choice(versions)
            self.old.delete_object(Bucket="data", Key=key, VersionId=version)

    def import_under_writes_with_kills(self) -> None:
        """Interrupts the import three times while a client changes the buckets `data` and `plain`, and then finishes it."""
        chance = random.Random(1)
        done = threading.Event()

        def keep_writing() -> None:
            while not done.wait(0.05):
                self.write(chance)

        put_parts(self.old, "data", "a-large-one", {1: os.urandom(PART + 1), 2: os.urandom(PART), 3: b"end"})
        for _ in range(250):
            self.write(chance)
        with ThreadPoolExecutor() as pool:
            writer = pool.submit(keep_writing)
            try:
                for kills_server in [False, True, False]:
                    goal, child = self.arrived() + 15, self.importer.spawn("--yes", "--rate", "1MiB")
                    until("more has arrived", lambda goal=goal: self.arrived() >= goal)
                    self.assertIsNone(child.poll(), self.importer.log.read_text())
                    if kills_server:
                        self.store.kill()
                        self.store.start()
                    child.kill()
                self.assertIn(self.importer.spawn("--yes").wait(300), [0, 1])
            finally:
                done.set()
            writer.result()
        self.importer.run("--finish", "--allow-removals")
        self.assertNotIn("Uploads", self.new.list_multipart_uploads(Bucket="data"))


class FromAnyStore:
    """The subclass provides `new_source`, which starts the store to import from."""

    def test_odd_keys_and_suspended_versioning(self: ImportCase) -> None:
        self.begin(self.new_source())
        old, at = self.old, {"Bucket": "data"}
        for status in [None, "Enabled", "Suspended", "Enabled", "Suspended"]:
            if status:
                set_versioning(old, "data", status)
            for key in ["dir/", "dir/a", "dir-a", "a b+c%2F&<ü>?#'\"😀", " edge ", "line\nbreak\t", "/".join(["x" * 200] * 4), "deleted"]:
                old.put_object(Key=key, Body=b"" if key == "dir/" else os.urandom(9), **at)
            old.delete_object(Key="deleted", **at)
            headers = {"ContentEncoding": "gzip", "ContentDisposition": 'attachment; filename="a  b"', "Metadata": {"by": "ada"}}
            old.put_object(Key=f"while-{status}", Body=gzip.compress(b"a"), CacheControl="no-cache", Tagging="a%20b=c%2Bd", **headers, **at)
            self.importer.run("--allow-removals")
            self.assert_equal()
        self.importer.run("--bucket", "data=at-once")
        self.lose_catalog()
        self.assert_equal()
        self.assertEqual(contents(self.new, "at-once"), contents(old, "data"))
        self.assertEqual(self.new.get_bucket_versioning(Bucket="at-once")["Status"], "Suspended")

    def test_locks_and_later_changes(self: ImportCase) -> None:
        self.begin(self.new_source())
        old, at, end = self.old, {"Bucket": "locked"}, datetime.datetime(2099, 1, 1, tzinfo=datetime.UTC)
        old.create_bucket(ObjectLockEnabledForBucket=True, **at)
        ids = [old.put_object(Key="free", Body=bytes([number]), Tagging="a=b", **at)["VersionId"] for number in range(30)]
        marker = old.delete_object(Key="free", **at)["VersionId"]
        old.put_object(Key="held", Body=b"a", ObjectLockLegalHoldStatus="ON", **at)
        for mode in ["GOVERNANCE", "COMPLIANCE"]:
            old.put_object(Key=mode, Body=b"a", ObjectLockMode=mode, ObjectLockRetainUntilDate=end, **at)
        default = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}}
        old.put_object_lock_configuration(ObjectLockConfiguration=default, **at)
        self.importer.run()
        self.assert_equal()

        for version in [ids[3], ids[-1], marker]:
            old.delete_object(Key="free", VersionId=version, **at)
        old.put_object_tagging(Key="free", VersionId=ids[0], Tagging={"TagSet": [{"Key": "c", "Value": "d"}]}, **at)
        old.delete_object_tagging(Key="free", VersionId=ids[1], **at)
        old.put_object_legal_hold(Key="held", LegalHold={"Status": "OFF"}, **at)
        for mode, year in [("GOVERNANCE", 2098), ("COMPLIANCE", 2100)]:
            retention = {"Mode": mode, "RetainUntilDate": end.replace(year=year)}
            old.put_object_retention(Key=mode, Retention=retention, BypassGovernanceRetention=True, **at)
        self.new.put_object_legal_hold(Key="COMPLIANCE", LegalHold={"Status": "ON"}, **at)
        counts = self.importer.run(status=1)
        self.assertEqual([counts[name] for name in ["copied", "changed", "removed"]], [0, 3, 3])
        self.assertEqual(counts["differing"], ["COMPLIANCE", "GOVERNANCE", "held"], "their locks are stronger here")
        self.assertEqual(self.new.get_object_legal_hold(Key="COMPLIANCE", **at)["LegalHold"], {"Status": "ON"})
        self.assertEqual(self.importer.run("--allow-removals")["changed"], 3)
        self.lose_catalog()
        self.assert_equal()

        self.new.put_object(Key="free", Body=b"here", **at)
        before = listing(self.new, "locked")
        old.put_object(Key="free", Body=b"there", **at)
        old.delete_object(Key="free", VersionId=ids[5], **at)
        self.assertEqual(self.importer.run(status=1)["differing"], ["free"])
        self.assertEqual(listing(self.new, "locked"), before)

    @unittest.skipUnless(IS_ALL, "runs with tests/run --all")
    def test_following_shows_progress_and_outlasts_outages(self: ImportCase) -> None:
        self.begin(self.new_source())
        self.old.put_object(Bucket="data", Key="slow", Body=os.urandom(8 << 20))
        child, told = self.importer.spawn("--yes", "--follow", "--interval", "200ms", "--rate", "1MiB"), self.importer.log.read_text
        until("the first round ends", lambda: "Differences: 0" in told())
        self.assertRegex(told(), r"of 8.0 MiB, [\d.]+ [KM]iB/s, .*s left")
        for number, (server, sign) in enumerate([(self.source, "trying again"), (self.store, "FAILED")], 2):
            seen = len(told())
            server.kill()
            until("the outage is told", lambda seen=seen, sign=sign: sign in told()[seen:])
            server.start()
            self.old.put_object(Bucket="data", Key=sign, Body=b"a")
            until("the new object arrives", lambda number=number: self.arrived() == number)
        self.old.create_bucket(Bucket="later")
        until("the new bucket arrives", lambda: not code_of(self.new.head_bucket, Bucket="later"))
        self.assertIsNone(child.poll())
        self.assert_equal()


class FromLode(FromAnyStore, ImportCase):
    new_source = Store


class UnderWrites(ImportCase):
    def new_store(self) -> Store:
        return Store()

    def test_kills_and_a_lost_catalog_lose_nothing(self) -> None:
        self.begin(Store(), self.new_store())
        self.old.create_bucket(Bucket="plain")
        set_versioning(self.old, "data")
        self.import_under_writes_with_kills()
        self.assert_equal()

        self.lose_catalog()
        self.assert_equal()
        self.assertEqual(self.importer.run()["copied"], 0)


@unittest.skipUnless(IS_ALL, "runs with tests/run --all")
class UnderWritesOnPostgres(UnderWrites):
    store: postgres.Cluster

    def new_store(self) -> Store:
        return postgres.Cluster(postgres.database("imported"))

    def lose_catalog(self) -> None:
        self.store.recover()
