"""An undo gives back every byte: after a stolen root key, lost catalogs and disks, kills, and on a full disk."""

import json
import os
import shutil
import sqlite3
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress

from accidents import SIX, Accidents
from botocore.exceptions import ClientError
from harness import LODE, ROOT, code_of, scratch, until

QUICK = ("--garbage-age", "5s", "--lifecycle-day", "1s")
EXPIRE = {"Rules": [{"ID": "all", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}]}


class Disasters(Accidents):
    maxDiff = None

    def test_a_stolen_root_key_destroys_nothing(self) -> None:
        self.start(SIX, *QUICK)
        names = [self.bucket("plain"), self.bucket("versions", "Enabled"), self.bucket("deleted")]
        for name in [*names, "versions"]:
            self.fill(name)
        before, then = [self.versions(name) for name in names], self.moment()
        for name in names:
            self.lode("bucket", "set", name, "--undo", "off")
            self.put(name, "ransom", *self.keys(name)[::2])
        self.wipe("versions")
        for name in ["plain", "deleted"]:
            self.s3.put_bucket_lifecycle_configuration(Bucket=name, LifecycleConfiguration=EXPIRE)
        until("the rules have deleted all", lambda: not self.keys("plain") + self.keys("deleted"))
        self.s3.delete_bucket(Bucket="deleted")
        self.lose_catalog()

        self.assertIn("The bucket deleted was deleted", self.lode("status"))
        plan = self.lode("undo", "s3://plain", "--to", then, "--dry-run")
        self.assertRegex(plan, r'(?s)setting lifecycle was changed.*shorter undo window.*objects again: all\..*tags and ACLs are unknown')
        self.assertEqual(self.store.call("GET", "undo", bucket="plain", to=then, by=ROOT[0])[1]["Code"], "AuthorUnknown")
        self.s3.delete_bucket_lifecycle(Bucket="plain")
        left_out = [self.undo(name, then)["bucket"]["left_out"] for name in names]
        self.assertIn("<ID>all</ID>", left_out[2][0]["text"])
        self.assertEqual([self.versions(name) for name in names], before)
        self.lose_catalog()
        self.assertEqual([self.versions(name) for name in names], before)

        self.assertGreater(self.stored_bytes(), 80 << 20)
        for name in names:
            self.on_machine("set-undo", name, "3s", "--yes")
            self.wipe(name)
        self.s3.delete_bucket(Bucket="deleted")
        self.lode("bucket", "set", "plain", "--undo", "off")
        until("the windows have passed", lambda: [one["kept"]["versions"] for one in self.windows()] == [0])
        until("the space is back", lambda: self.stored_bytes() < 1 << 20, 240)

    def test_a_killed_undo_is_repeated(self) -> None:
        self.start("disk")
        name, count = self.bucket("many", "Enabled"), 2500
        known = {"AWS_ACCESS_KEY_ID": ROOT[0], "AWS_SECRET_ACCESS_KEY": ROOT[1]}
        write = ["bench", "put", "--s3", f"{self.store.url}/many", "-n", count, "-k", count, "--choose=in-turn", "--prefix=k", "--keep"]
        self.lode(*write, "--size=100", variables=known)
        then = self.moment()
        self.lode(*write, "--size=7", variables=known)
        first = self.keys(name)[0]
        with ThreadPoolExecutor() as pool:
            known = {"LODE_SERVER": self.store.console, "LODE_ACCESS_KEY": ROOT[0], "LODE_SECRET_KEY": ROOT[1]}
            ran = pool.submit(subprocess.run, [LODE, "undo", "s3://many", "--to", then, "--yes"], env=known, capture_output=True)
            until("the undo has begun", lambda: self.s3.head_object(Bucket=name, Key=first)["ContentLength"] == 100)
            self.store.kill()
        self.assertIn(b"repeat the command", ran.result().stderr)
        self.store.start()
        self.assertIn(self.undo(name, then)["done"]["counts"]["restore"], range(1, count))
        self.assertEqual(list(self.s3.get_paginator("list_objects_v2").paginate(Bucket=name).search("Contents[].Size")), [100] * count)
        self.assertEqual(self.lode("history", "s3://many").count("undo: written"), count)

    def test_replaced_disks_get_the_kept_versions(self) -> None:
        self.start(SIX, "--repair-after", "1s", "--audit-every", "2s")
        self.fill(self.bucket("photos"))
        before, then = self.objects("photos"), self.moment()
        self.wipe("photos")

        def is_repaired() -> bool:
            # Other files may fill the disk of the tests.
            causes = {finding["cause"] for finding in json.loads(self.lode("status", "--json"))["verdict"]}
            return causes <= {"little_space"} and self.stored_bytes() > 0.99 * stored

        stored = self.stored_bytes()
        for pair in ["56", "34"]:
            self.store.stop()
            for disk in pair:
                shutil.rmtree(self.store.folder / f"d{disk}")
                (self.store.folder / f"d{disk}").mkdir()
            self.store.start()
            until("the new disks are filled", is_repaired, 120)
        self.undo("photos", then)
        self.assertEqual(self.objects("photos"), before)

    def test_a_name_means_the_bucket_of_that_time(self) -> None:
        self.start("disk")
        self.put(self.bucket("photos", ObjectOwnership="ObjectWriter"), "old", ACL="public-read")
        then = self.moment()
        self.wipe("photos")
        denial = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/private/*"}
        self.s3.put_bucket_policy(Bucket="photos", Policy=json.dumps({"Version": "2012-10-17", "Statement": denial}))
        self.lode("bucket", "set", "photos", "--public", "read")
        self.s3.delete_bucket(Bucket="photos")
        self.put(self.bucket("photos"), "new")
        refusal = self.store.call("GET", "undo", bucket="photos", to=then)[1]["Message"]
        self.assertEqual(self.keys(refusal.split("s3://")[1].rstrip(".")), ["old"])
        self.wipe("photos")
        self.s3.delete_bucket(Bucket="photos")
        self.assertEqual(self.undo("photos", then)["plan"]["examples"]["public"], ["old"])
        self.assertEqual(self.keys("photos"), ["old"])
        self.assertEqual(json.loads(self.s3.get_bucket_policy(Bucket="photos")["Policy"])["Statement"], [denial])

    def test_an_old_disk_brings_no_deleted_object_into_a_large_bucket_that_was_just_brought_back(self) -> None:
        self.start("d{1...2}", *QUICK)
        self.s3.create_bucket(Bucket="many")
        known = {"AWS_ACCESS_KEY_ID": ROOT[0], "AWS_SECRET_ACCESS_KEY": ROOT[1]}
        write = ["bench", "put", "--s3", f"{self.store.url}/many", "-n", 1100, "-k", 1100, "--choose=in-turn", "--prefix=k", "--keep"]
        self.lode(*write, "--size=100", variables=known)
        self.store.stop()
        second_disk = self.store.folder / "d2"
        old_disk = shutil.copytree(second_disk, scratch() / "old")
        self.store.start()
        self.wipe("many")
        self.lode("bucket", "set", "many", "--undo", "1h")
        self.put("many", "kept")
        then = self.moment()
        self.wipe("many")
        self.s3.delete_bucket(Bucket="many")
        self.undo("many", then)
        with closing(sqlite3.connect(f"file:{self.catalog()}?mode=ro", uri=True)) as catalog:
            until("the tombstones are collected", lambda: not catalog.execute("SELECT 1 FROM garbage").fetchall())

        self.store.kill()
        shutil.rmtree(second_disk)
        shutil.move(old_disk, second_disk)
        for catalog in self.store.folder.glob("*/lode.sys/catalog"):
            shutil.rmtree(catalog)
        self.store.start()
        self.assertEqual(self.keys("many"), ["kept"])

    def test_a_window_takes_a_hundred_purged_prefixes(self) -> None:
        self.start("disk")
        keys = [f"{number:03}" for number in range(101)]
        self.put(self.bucket("photos"), *keys, *keys)
        for key in [*keys, "000", ""]:
            self.on_machine("purge", f"s3://photos/{key}", "--prefix", "--until", "now", "--yes", status=2 if key == "100" else 0)
        self.assertEqual(self.windows()[0]["kept"]["versions"], 0)

    def test_a_purge_frees_a_full_disk(self) -> None:
        disk = scratch()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", disk], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", disk], check=True)
        self.start(str(disk))
        (self.store.folder / "disk").symlink_to(disk)
        self.put(self.bucket("photos"), "a")
        self.put(self.bucket("versions", "Enabled"), "a")
        before, then = {name: self.objects(name) for name in ["photos", "versions"]}, self.moment()
        self.put("versions", "a", "new")
        with self.assertRaisesRegex(ClientError, "kept for undo.*lode catalog purge"):
            self.put("photos", *["a"] * 200, size=500_000)
        with self.assertRaisesRegex(ClientError, "InsufficientStorage"):
            self.put("photos", *["a"] * 2000, size=2000)
        self.undo("photos", then)
        self.assertIn("no room for their records", self.lode("undo", "s3://versions", "--to", then, "--yes", status=1))
        with suppress(OSError):
            (disk / "other").write_bytes(bytes(64 << 20))
        until("the status names the way out", lambda: "lode catalog purge s3://photos" in " ".join(self.lode("status").split()))
        self.on_machine("purge", "s3://photos", "--until", "now", "--yes")
        until("there is room", lambda: not code_of(self.s3.put_object, Bucket="photos", Key="b", Body=os.urandom(500_000)), 120)
        self.undo("versions", then)
        self.assertEqual({name: {"a": self.content(name, "a")} for name in before}, before)
