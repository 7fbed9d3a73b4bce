"""Weaker redundancy that waits for an undo window: its end, recoveries, downgrades and forgotten disks."""

import re
import unittest

from accidents import SIX, Accidents
from harness import until
from postgres import Cluster, database
from test_undo_redundancy import held, redundancy, request, status


class OneMachine(Accidents):
    def test_the_setting_applies_when_the_window_has_passed(self) -> None:
        self.start(SIX, "--redundancy", "3")
        self.bucket("long")
        self.put(self.bucket("short", window="2s"), "large", size=1 << 20)
        self.assertEqual(request(self.store, "4+2"), {}, "it tolerates as many failures")
        request(self.store, "5+1")
        until("the short window has passed", lambda: held(self.store) == {"long": "4+2"})
        until("its object is converted", lambda: (redundancy(self.store)["stored"] or {}).get("by_code") == {"5+1": 1})
        self.on_machine("set-redundancy", "5+1", "--yes")
        self.assertEqual(held(self.store), {})

    def test_the_wait_begins_again_when_a_deleted_bucket_is_restored(self) -> None:
        def deadline() -> str:
            found = re.search(r"drops from .*? at (\S+),", status(self.store))
            return found[1] if found else ""

        self.start(SIX, "--redundancy", "3")
        self.put(self.bucket("photos"), "a")
        request(self.store, "1")
        first = until("the status warns", deadline)
        then = self.moment()
        self.wipe("photos")
        self.s3.delete_bucket(Bucket="photos")
        until("the status knows of the deletion", lambda: not deadline())
        self.undo("photos", then)
        self.assertGreater(until("the status warns again", deadline), first)

    def test_a_forgotten_disk_brings_its_data_back(self) -> None:
        self.start("d1", "d2", "d3", "--redundancy", "1")
        self.put(self.bucket("photos"), *map(str, range(40)))
        before = self.objects("photos")
        then = self.moment()
        self.wipe("photos")
        away = "d2" if self.catalog().parents[2].name == "d3" else "d3"
        disk = re.search(rf"/{away} +(disk-\w+)", self.lode("status"))[1]
        all_words = self.store.words

        self.store.stop()
        self.store.words = [word for word in all_words if word != away]
        self.store.start()
        self.lode("forget", disk, "--force")
        until("the copy check has seen the loss", lambda: "Some data cannot be read" in status(self.store))
        self.store.stop()
        self.store.words = all_words
        self.store.start()

        self.undo("photos", then)
        self.assertEqual(self.objects("photos"), before)


class Catalogs(unittest.TestCase):
    def check(self, catalog: str) -> None:
        cluster = Cluster(catalog)
        self.addCleanup(cluster.kill)
        cluster.bucket("photos", 3600)
        request(cluster, "1")
        self.assertIn("set-redundancy", cluster.go_back(13))
        cluster.s3.delete_bucket(Bucket="photos")
        self.assertIn("set-redundancy", cluster.go_back(13))
        cluster.recover()
        self.assertEqual(held(cluster), {"photos": "3"})
        self.assertEqual(request(cluster, "3"), {})

    def test_sqlite(self) -> None:
        self.check("sqlite:catalog.db")

    def test_postgres(self) -> None:
        self.check(database("recovered_holds"))
