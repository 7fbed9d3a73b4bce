"""The queues and scans of replication: with one server, and with two API servers on PostgreSQL."""

import json
import shutil
import unittest
from itertools import count

import postgres
from harness import ROOT, Store, policy, signed, until
from replicating import Sites, await_state, create, current, identities, listed, report

NUMBERS = count()


class QueueCase(unittest.TestCase):
    maxDiff = None

    @classmethod
    def new_source(cls) -> Store:
        return Store()

    @classmethod
    def setUpClass(cls) -> None:
        cls.here, cls.far = cls.new_source(), Store()
        cls.addClassCleanup(cls.here.kill)
        cls.addClassCleanup(cls.far.kill)
        cls.clients = getattr(cls.here, "both", [cls.here.s3])

    def setUp(self) -> None:
        self.bucket = f"bucket-{next(NUMBERS)}"
        create(self.here, self.bucket)
        self.addCleanup(self.here.call, "DELETE", "remove-replica", bucket=self.bucket)

    def rule(self, **options: object) -> dict:
        return {"url": self.far.url, "access_key": ROOT[0], "secret_key": ROOT[1]} | options

    def add(self, **options: object) -> dict:
        return self.here.admin("PUT", "add-replica", self.rule(**options), bucket=self.bucket)

    def put(self, key: str, body: bytes = b"x") -> None:
        url = self.clients[next(NUMBERS) % len(self.clients)].meta.endpoint_url
        self.assertEqual(signed("PUT", f"{url}/{self.bucket}/{key}", body=body).status, 200)

    def status(self, key: str) -> str | None:
        return self.here.s3.head_object(Bucket=self.bucket, Key=key).get("ReplicationStatus")

    def await_equality(self) -> None:
        await_state(self.here, self.bucket)
        self.assertEqual(identities(self.far, self.bucket), identities(self.here, self.bucket))

    def set_policy(self, store: Store, *statement: str) -> None:
        document = policy(statement)
        document["Statement"][0]["Principal"] = "*"
        store.s3.put_bucket_policy(Bucket=self.bucket, Policy=json.dumps(document))


class PostgresQueueCase(QueueCase):
    @classmethod
    def new_source(cls) -> Store:
        return postgres.Cluster(postgres.database(f"replicas_{next(NUMBERS)}"))


class Queues:
    def test_completed_means_that_the_target_has_it(self: QueueCase) -> None:
        self.put("outside")
        [warning] = self.add(prefix="in/")["warnings"]
        self.assertIn("No object here begins with this prefix", warning)
        for number in range(8):
            self.put("in/key", b"%d" % number)
            until("it is completed", lambda: self.status("in/key") == "COMPLETED")
            self.assertEqual([one["body"] for one in current(self.far, self.bucket)], [b"%d" % number])
        self.assertIsNone(self.status("outside"))

    def test_a_key_that_fails_is_remembered_over_a_restart(self: QueueCase) -> None:
        name, secret = self.far.user("copier", "readwrite")
        self.add(access_key=name, secret_key=secret)
        self.set_policy(self.far, "Deny", "s3:PutObject", f"{self.bucket}/bad")
        for _ in range(2):
            self.put("bad")
            self.put("good")
            until("both were tried", lambda: self.status("good") == "COMPLETED" and not report(self.here, self.bucket)["backlog"])
        self.here.kill()
        self.here.start()
        self.assertEqual((self.status("bad"), [one["key"] for one in report(self.here, self.bucket)["failures"]]), ("FAILED", ["bad"]))
        self.far.s3.delete_bucket_policy(Bucket=self.bucket)
        self.await_equality()

    def test_a_new_bucket_of_the_same_name_is_not_replicated(self: QueueCase) -> None:
        self.put("old")
        self.add()
        self.await_equality()
        self.here.s3.delete_object(Bucket=self.bucket, Key="old", VersionId=listed(self.here, self.bucket)[0]["VersionId"])
        self.here.s3.delete_bucket(Bucket=self.bucket)
        create(self.here, self.bucket)
        self.put("new")
        self.assertEqual((report(self.here, self.bucket)["state"], self.status("new")), ("stopped", None))
        self.assertEqual([one["Key"] for one in listed(self.far, self.bucket)], ["old"])
        self.add()
        await_state(self.here, self.bucket)
        self.assertEqual([one["Key"] for one in listed(self.far, self.bucket)], ["new", "old"])

    def test_a_loop_is_refused(self: QueueCase) -> None:
        self.add()
        for store, cause in [(self.here, "same bucket as the source"), (self.far, "one direction")]:
            status, answer = store.call("PUT", "add-replica", self.rule(url=self.here.url), bucket=self.bucket)
            self.assertEqual(status, 400)
            self.assertIn(cause, answer["Message"])


class OnSqlite(Queues, QueueCase):
    pass


class OnPostgres(Queues, PostgresQueueCase):
    pass


class Upkeep(Sites):
    def replicate(self, here: Store) -> Store:
        far = self.new_store()
        for store in (here, far):
            create(store, "photos", has_versions=False)
        for number in range(20):
            here.s3.put_object(Bucket="photos", Key=f"{number:02}", Body=b"x")
        name, secret = far.user("copier", "readwrite")
        here.admin("PUT", "add-replica", {"url": far.url, "access_key": name, "secret_key": secret}, bucket="photos")
        await_state(here, "photos")
        return far

    def test_nothing_is_removed_while_the_catalog_may_lack_objects(self) -> None:
        here = self.new_store("other", "--recover-without-missing-disks")
        far, both = self.replicate(here), here.words
        here.stop()
        (catalog,) = here.folder.glob("*/lode.sys/catalog")
        shutil.rmtree(catalog)
        self.assertEqual([file for file in here.folder.rglob("*") if file.is_file() and b"secret-of-copier" in file.read_bytes()], [])
        here.words = [word for word in both if word != catalog.parts[-3]]
        here.start()
        here.s3.delete_object(Bucket="photos", Key="00")
        here.s3.put_object(Bucket="photos", Key="new", Body=b"x")
        until("both changes are handled", lambda: not report(here, "photos")["backlog"])
        self.assertIn("ran without some disks", report(here, "photos")["error"])
        self.assertEqual(len(listed(far, "photos")), 21)
        self.assertEqual(here.s3.head_object(Bucket="photos", Key="01")["ReplicationStatus"], "PENDING")
        here.stop()
        here.words = both[:2]
        here.start()
        await_state(here, "photos")
        self.assertEqual(current(far, "photos"), current(here, "photos"))

    def test_what_expires_here_is_deleted_there(self) -> None:
        here = self.new_store("--lifecycle-day", "1s")
        far = self.replicate(here)
        rule = {"Status": "Enabled", "Filter": {"Prefix": "0"}, "Expiration": {"Days": 1}}
        here.s3.put_bucket_lifecycle_configuration(Bucket="photos", LifecycleConfiguration={"Rules": [rule]})
        until("half of them have gone there", lambda: len(listed(far, "photos")) == 10)
