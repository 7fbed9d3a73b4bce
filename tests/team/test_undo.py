"""The commands of undo, as an operator uses them, and undo with a lost or restored catalog."""

import json
import os
import pty
import shutil
import subprocess
from datetime import UTC, datetime, timedelta

from accidents import Accidents
from harness import IS_ALL, LODE, ROOT, client, policy, signed


class Commands(Accidents):
    def answer(self, typed: str, *words: str) -> subprocess.CompletedProcess[str]:
        """Runs a command on a terminal, three hours east of Greenwich."""
        ours, theirs = pty.openpty()
        with os.fdopen(ours, "w") as keyboard, os.fdopen(theirs) as terminal:
            print(typed, file=keyboard, flush=True)
            known = {"LODE_SERVER": self.store.console, "LODE_ACCESS_KEY": ROOT[0], "LODE_SECRET_KEY": ROOT[1], "TZ": "EAT-3"}
            return subprocess.run([LODE, *words], stdin=terminal, env=known, capture_output=True, text=True, check=False)

    def test_an_accident_is_found_and_undone(self) -> None:
        self.start()
        self.put(self.bucket("photos"), "a", "ab", "odd \x1b[2J+é")
        before, then = self.objects("photos"), self.moment()
        alice = client(self.store.url, self.store.user("alice", "readwrite"))
        for key in before:
            alice.delete_object(Bucket="photos", Key=key)
        self.put("photos", "ab", "new")
        after = self.objects("photos")
        history = self.lode("history", "s3://photos", "--since", "1h ago")
        self.assertRegex(history, r"deleted .* alice +127\.0\.0\.1 +odd \\u\{1b\}")
        self.assertEqual(len(self.lode("history", "s3://photos/a", "--prefix", "--by", "alice", "--json").splitlines()), 2)
        self.assertIn("300 B in 3 kept versions", self.lode("status"))
        self.assertIn(b"lode_kept_bytes 300\n", signed("GET", f"{self.store.console}/metrics").data)

        self.assertIn("Add --yes", self.lode("undo", "s3://photos", "--to", then, status=2))
        local = f"{datetime.fromisoformat(then) + timedelta(hours=3):%Y-%m-%d %H:%M:%S.%f}"
        plan = self.answer("", "undo", "s3://photos", "--to", local).stdout
        self.assertRegex(plan, f"(?s){then}.*3 objects to be restored, 300 B.*1 object to be deleted")
        self.assertEqual(self.objects(plan.split("s3://")[-1].strip()), before)
        self.assertEqual(self.objects("photos"), after)
        done = self.answer("y", "undo", "s3://photos", "--to", local).stdout
        self.assertEqual(self.objects("photos"), before)
        self.assertIsNone(self.undo("photos", then)["done"])
        self.lode(*done.split("To undo this undo: lode ")[1].split(), "--yes")
        self.assertEqual(self.objects("photos"), after)

        self.undo("photos/a", then, "--exact")
        self.assertEqual(self.objects("photos"), after | {"a": before["a"]})
        self.assertEqual(self.undo("photos", then, "--by", "alice")["done"]["examples"]["overtaken"], ["ab"])
        self.assertEqual(self.objects("photos"), before | after)

        token = self.store.admin("GET", "undo", bucket="photos", to=then)["plan"]
        self.put("photos", "new")
        counts = self.store.admin("POST", "undo", bucket="photos", to=then, plan=token)["counts"]
        self.assertEqual([counts["restore"], counts["overtaken"], counts["delete"]], [1, 1, 0])

        keeper = self.store.user("keeper", policy(("Allow", "admin:Undo", "photos")))
        for bucket, to, key, code in [
            ("photos", then, keeper, None),
            ("objects", then, keeper, "AccessDenied"),
            ("objects", then, ROOT, "NoUndoWindow"),
            ("missing", then, ROOT, "NoSuchBucket"),
            ("photos", self.windows()[0]["since"][:19] + "Z", ROOT, None),
            ("photos", "2020-01-01T00:00:00Z", ROOT, "OutsideUndoWindow"),
            ("photos", "2999-01-01T00:00:00Z", ROOT, "OutsideUndoWindow"),
            ("photos", "yesterday", ROOT, "InvalidArgument"),
        ]:
            self.assertEqual(self.store.call("GET", "undo", key=key, bucket=bucket, to=to)[1].get("Code"), code, (bucket, to))

    def test_only_the_machine_ends_a_window_at_once(self) -> None:
        self.start("disk", "--default-undo", "1d", "--buckets", "first")
        self.s3.create_bucket(Bucket="second")
        self.lode("bucket", "create", "short", "--undo", "1h")
        self.lode("bucket", "create", "without", "--undo", "off")
        declared = {"buckets": [{"name": "third"}, {"name": "week", "settings": {"undo": "7d"}}]}
        self.store.admin("POST", "apply", {"text": json.dumps(declared)})
        hours = {window["bucket"]: window["seconds"] / 3600 for window in self.windows()}
        self.assertEqual(hours, {"first": 24, "second": 24, "short": 1, "third": 24, "week": 168})

        self.put("first", "a", "secret", ServerSideEncryption="AES256")
        then = self.moment()
        self.lode("bucket", "set", "first", "--undo", "off")
        self.wipe("first")
        self.assertIn("`lode bucket set first --undo 1d` cancels", " ".join(self.lode("status").split()))
        self.lode("bucket", "set", "first", "--undo", "1d")
        self.assertRegex(self.lode("bucket", "list"), "first .* undo 1d, 200 B kept")
        self.assertIn("needed for 2 versions", self.on_machine("encryption-keys"))

        self.on_machine("purge", "s3://first", "--until", "now", status=2)
        self.assertIn("purged versions: 1 (", self.on_machine("purge", "s3://first/sec", "--prefix", "--until", "now", "--yes"))
        for _ in range(2):
            told = self.lode("undo", "s3://first", "--to", then, "--yes", status=1)
            self.assertIn('prefix "sec" are not restored', told)
            self.assertNotIn("nothing to undo", told)
        self.undo("first/a", then, "--prefix")
        self.assertEqual(self.keys("first"), ["a"])
        self.on_machine("set-undo", "first", "off", "--yes")
        self.assertNotRegex(self.lode("bucket", "list"), "first .* undo")


class Recoveries(Accidents):
    maxDiff = None

    def test_all_kinds_of_buckets_go_back_and_forth(self) -> None:
        self.start("disk")
        names = [self.bucket("plain"), self.bucket("versions", "Enabled"), self.bucket("suspended", "Enabled")]
        names += [self.bucket("locked", ObjectLockEnabledForBucket=True), self.bucket("enabled-later")]
        for name in names:
            if IS_ALL or name == "plain":
                self.fill(name)
            else:
                self.put(name, "small")
        self.set_versioning("suspended", "Suspended")
        for name in names:
            self.put(name, "gone", "tagged", "hidden", Tagging="x=y")
        lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": datetime.now(UTC) + timedelta(days=1)}
        self.put("locked", "held", **lock)
        before, then = [self.objects(name) for name in names], self.moment()
        self.set_versioning("enabled-later", "Enabled")
        for name in names:
            self.put(name, "new", *set(self.keys(name)) - {"gone", "tagged"}, **(lock if name == "locked" else {}))
            self.s3.delete_objects(Bucket=name, Delete={"Objects": [{"Key": "gone"}, {"Key": "hidden"}]})
            self.s3.delete_object_tagging(Bucket=name, Key="tagged")
            self.lode("bucket", "set", name, "--quota", "1")
        after, locked, stored = [self.objects(name) for name in names], self.versions("locked"), self.stored_bytes()

        back = [self.undo(name, then)["undo_to"] for name in names]
        self.assertEqual([self.objects(name) for name in names], before)
        self.assertLess(self.stored_bytes() - stored, 1 << 20)
        self.assertLess(set(locked), set(self.versions("locked")))
        self.assertNotIn("ObjectLockMode", self.s3.head_object(Bucket="locked", Key="held"))
        for name, time in zip(names, back, strict=True):
            self.assertIsNone(self.undo(name, then)["done"])
            self.undo(name, time)
        self.assertEqual([self.objects(name) for name in names], after)
        for name in names:
            self.undo(name, then)
        self.lose_catalog()
        self.assertEqual([self.objects(name) for name in names], before)

    def test_an_older_catalog_learns_of_accidents_and_undos(self) -> None:
        self.start("disk")
        names = [self.bucket("plain"), self.bucket("versions", "Enabled")]
        for name in names:
            self.fill(name)
        before, then = [self.objects(name) for name in names], self.moment()
        self.on_machine("backup", "whole.db")
        for name in names:
            self.wipe(name)
            self.put(name, "small", "new")
        after = [self.objects(name) for name in names]
        self.restore("whole.db")
        self.assertEqual([self.objects(name) for name in names], after)
        self.on_machine("backup", "wiped.db")
        back = [self.undo(name, then)["undo_to"] for name in names]
        self.restore("wiped.db")
        self.assertEqual([self.objects(name) for name in names], before)
        for name, time in zip(names, back, strict=True):
            self.undo(name, time)
        self.assertEqual([self.objects(name) for name in names], after)

    def restore(self, backup: str) -> None:
        self.store.stop()
        catalog = self.catalog()
        shutil.rmtree(catalog.parent)
        catalog.parent.mkdir()
        shutil.copy(self.store.folder / backup, catalog)
        self.store.start()
