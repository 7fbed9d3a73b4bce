"""DeleteObjects with 1,000 names: on six disks, and with two API servers on PostgreSQL."""

import random
import shutil
from concurrent.futures import ThreadPoolExecutor

import postgres
import test_deletions
from harness import Store


class OnSixDisks(test_deletions.Deletions):
    count = 1000

    @classmethod
    def setUpClass(cls) -> None:
        cls.store = Store("disk{1...6}")
        cls.addClassCleanup(cls.store.kill)

    def test_what_was_acknowledged_survives_the_loss_of_the_catalog(self) -> None:
        store = self.store
        store.s3.create_bucket(Bucket="lost", ObjectLockEnabledForBucket=True)
        self.fill("lost", [str(number // 2) for number in range(self.count)])
        versions = self.versions("lost")
        self.assertEqual(self.delete("lost", versions[3:]), (versions[3:], []))
        store.kill()
        [catalog] = store.folder.glob("*/lode.sys/catalog/catalog.db")
        shutil.rmtree(catalog.parent)
        store.start()
        self.assertEqual(self.versions("lost"), versions[:3])


class OnPostgres(test_deletions.Deletions):
    count = 1000
    store: postgres.Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.store = postgres.Cluster(postgres.database("deletions"))
        cls.addClassCleanup(cls.store.stop)

    def test_two_servers_delete_the_same_keys_in_different_orders(self) -> None:
        store, keys = self.store, [str(number) for number in range(self.count)]
        store.s3.create_bucket(Bucket="raced")
        self.fill("raced", keys)

        def errors(number: int) -> list[dict]:
            objects = [{"Key": key} for key in random.sample(keys, len(keys))]
            return store.both[number % 2].delete_objects(Bucket="raced", Delete={"Objects": objects}).get("Errors", [])

        with ThreadPoolExecutor(4) as pool:
            self.assertEqual(list(pool.map(errors, range(4))), [[]] * 4)
        self.assertEqual(self.versions("raced"), [])
        transactions = "SELECT count(DISTINCT xmin::text) FROM lode.keys WHERE bucket = 'raced'"
        self.assertLess(int(postgres.sql(store.catalog, transactions)), self.count / 2)

    def test_one_write_that_the_database_refuses_does_not_affect_the_others(self) -> None:
        store, keys = self.store, [str(number) for number in range(100)]
        store.s3.create_bucket(Bucket="refused")
        self.fill("refused", keys)
        postgres.sql(store.catalog, "ALTER TABLE lode.keys ADD CHECK (is_listed OR (bucket, key) <> ('refused', '70'))")
        self.assertEqual(self.delete("refused", [{"Key": key} for key in keys])[1], [("70", "ServiceUnavailable")])
        self.assertEqual([one["Key"] for one in self.versions("refused")], ["70"])
