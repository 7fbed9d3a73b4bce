"""`lode drain` ends, also if the catalog does not list all that the disk holds."""

import json
import os
import shutil
import unittest

from harness import Store

UNMIRRORED = ("--catalog-copies", "1")


def disk_id(store: Store, directory: str) -> str:
    disks = json.loads(store.lode("status", "--json"))["data_servers"]
    return next(disk["address"] for disk in disks if disk["folder"].endswith(f"/{directory}"))


class Drain(unittest.TestCase):
    def restart(self, store: Store, *words: str) -> None:
        store.stop()
        store.words = words
        store.start()

    def test_a_disk_that_was_away_while_the_catalog_was_rebuilt_becomes_empty(self):
        store = Store("d1", "d2", "d3", *UNMIRRORED, "--buckets", "photos")
        self.addCleanup(store.kill)
        objects = {f"o{number}": os.urandom(1000 if number else 2 << 20) for number in range(10)}
        for key, body in objects.items():
            store.s3.put_object(Bucket="photos", Key=key, Body=body)
        self.restart(store, "d2", "d3", *UNMIRRORED)
        for key in ["o1", "o2", "o3"]:
            objects[key] = b"replaced"
            store.s3.put_object(Bucket="photos", Key=key, Body=objects[key])
        self.restart(store, "d1", "d2", "d3", "d4", *UNMIRRORED)

        self.assertIn("is empty and can be removed", store.lode("drain", disk_id(store, "d1")))
        self.restart(store, "d2", "d3", "d4", *UNMIRRORED)
        for key, body in objects.items():
            self.assertEqual(store.s3.get_object(Bucket="photos", Key=key)["Body"].read(), body)

    def test_blobs_of_another_catalog_end_the_drain_with_advice_that_works(self):
        other = Store("disk", "--buckets", "photos")
        other.s3.put_object(Bucket="photos", Key="foreign", Body=os.urandom(2 << 20))
        other.stop()
        store = Store("d1", "d2", "d3", "d4", "d5", "--redundancy", "2+1", "--buckets", "photos")
        self.addCleanup(store.kill)
        store.s3.put_object(Bucket="photos", Key="own", Body=b"own")
        disk = disk_id(store, "d5")
        store.stop()
        shutil.copytree(other.folder / "disk/lode.sys/data/blobs", store.folder / "d5/lode.sys/data/blobs", dirs_exist_ok=True)
        store.start()

        self.assertIn(f"`lode forget {disk}`", store.lode("drain", disk, status=1))
        self.restart(store, "d1", "d2", "d3", "d4")
        self.assertIn("Nothing is lost", store.lode("forget", disk))
        self.assertEqual(store.s3.get_object(Bucket="photos", Key="own")["Body"].read(), b"own")
