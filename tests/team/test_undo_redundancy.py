"""No request from the network weakens the redundancy of what an undo window protects."""

import json
import shutil
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from accidents import SIX, Accidents
from harness import Store, signed, until
from postgres import Cluster, database


def redundancy(store: Store) -> dict[str, Any]:
    return json.loads(signed("GET", f"{store.console}/redundancy").data)


def held(store: Store) -> dict[str, str]:
    return redundancy(store).get("held", {})


def request(store: Store, *words: str) -> dict[str, str]:
    """Sets the redundancy over the network. Returns what the undo windows hold afterwards."""
    return json.loads(store.lode("redundancy", "set", *words, "--yes", "--json")).get("held", {})


def status(store: Store) -> str:
    return signed("GET", f"{store.console}/cluster").data.decode()


def await_conversion(store: Store) -> None:
    until("the conversion has ended", lambda: (conversion := redundancy(store)["conversion"]) and conversion["left"]["blobs"] == 0)


class Data(Accidents):
    def test_kept_data_survives_two_disks_after_one_copy_was_requested(self) -> None:
        self.start(SIX, "--redundancy", "4+2", "--buckets", "lender")
        self.put("lender", "shared", size=5 << 20)
        self.fill(self.bucket("live"))
        self.s3.copy_object(Bucket=self.bucket("deleted"), Key="copy", CopySource="lender/shared")
        before = {name: self.objects(name) for name in ["live", "deleted"]}
        then = self.moment()
        for name in before:
            self.wipe(name)
        self.s3.delete_bucket(Bucket="deleted")

        request(self.store, "1")
        self.store.lode("undo", "s3://deleted", "--to", then, "--into", "restored", "--yes")
        self.assertEqual(redundancy(self.store)["buckets"], {"restored": "4+2"})
        await_conversion(self.store)
        self.store.stop()
        home = self.catalog().parents[2]
        other = next(disk for disk in self.store.folder.glob("d?") if disk != home)
        for disk in [home, other]:
            shutil.rmtree(disk)
        self.store.words = [*self.store.words, "--recover-without-missing-disks"]
        self.store.start()

        for name, objects in before.items():
            self.undo(name, then)
            self.assertEqual(self.objects(name), objects)
        self.assertEqual(held(self.store), {"live": "4+2", "deleted": "4+2"})


class Settings(unittest.TestCase):
    def check(self, catalog: str) -> None:
        cluster = Cluster(catalog)
        self.addCleanup(cluster.kill)
        cluster.bucket("photos", 3600)
        cluster.s3.create_bucket(Bucket="cache")
        self.check_delay(cluster)
        self.check_deleted_bucket(cluster)
        self.check_force_and_drain(cluster)

    def check_delay(self, cluster: Cluster) -> None:
        self.assertEqual(request(cluster, "1", "--bucket", "cache"), {})
        for step in ["2", "2+1", "1"]:
            self.assertEqual(request(cluster, step), {"photos": "3"})
        until("the status warns", lambda: "`lode redundancy set inherit` cancels" in status(cluster))
        self.assertIn("photos keeps 3 copies", cluster.lode("redundancy"))
        self.assertEqual(request(cluster, "inherit"), {})
        until("the warning ends", lambda: "redundancy_weakening" not in status(cluster))

        self.assertEqual(request(cluster, "3", "--bucket", "photos"), {})
        self.assertEqual(request(cluster, "1"), {})
        for step in ["inherit", "2"]:
            self.assertEqual(request(cluster, step, "--bucket", "photos"), {"photos": "3"})
        self.assertEqual(request(cluster, "3", "--bucket", "photos"), {})

        declared = {"buckets": [{"name": "photos", "settings": {"redundancy": "1"}}]}
        self.assertEqual(cluster.call("POST", "apply", {"text": json.dumps(declared)})[0], 400)
        cluster.lode("redundancy", "set", "3", "--bucket", "missing", status=3)

    def check_deleted_bucket(self, cluster: Cluster) -> None:
        cluster.s3.delete_bucket(Bucket="photos")
        self.assertEqual(held(cluster), {"photos": "3"})
        cluster.s3.create_bucket(Bucket="photos")
        self.assertEqual(request(cluster, "1", "--bucket", "photos"), {"photos": "3"})

    def check_force_and_drain(self, cluster: Cluster) -> None:
        def post(offset: int, work: str) -> int:
            api_server = f"http://127.0.0.1:{cluster.base + 1 + offset % 2}"
            return signed("POST", f"{api_server}/cluster/127.0.0.1:{cluster.base + offset}/{work}").status

        self.assertEqual([post(101, "drain"), post(101, "forget")], [409, 409])
        force = ["catalog", "set-redundancy", "2", "--bucket", "photos", "--catalog", cluster.catalog]
        self.assertIn("--yes", cluster.lode(*force, status=2))
        cluster.lode(*force, "--yes")
        self.assertEqual(held(cluster), {})
        with ThreadPoolExecutor(3) as pool:
            self.assertEqual(sorted(pool.map(post, [101, 102, 103], ["drain"] * 3)), [200, 409, 409])

    def test_sqlite(self) -> None:
        self.check("sqlite:catalog.db")

    def test_postgres(self) -> None:
        self.check(database("held_redundancy"))
