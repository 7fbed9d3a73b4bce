"""The commands of undo, as an operator uses them."""

import json
import os
import pty
import subprocess
from datetime import datetime, timedelta

from accidents import Accidents
from harness import LODE, ROOT, client, policy, signed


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
        self.assertEqual(len(self.lode("history", "s3://photos/a", "--by", "alice", "--json").splitlines()), 2)
        self.assertIn("300 B in 3 kept versions", self.lode("status"))
        self.assertIn(b"lode_kept_bytes 300\n", signed("GET", f"{self.store.console}/metrics").data)

        self.assertIn("Add --yes", self.lode("undo", "s3://photos", "--to", then, status=2))
        local = f"{datetime.fromisoformat(then) + timedelta(hours=3):%Y-%m-%d %H:%M:%S.%f}"
        plan = self.answer("", "undo", "s3://photos", "--to", local).stdout
        self.assertRegex(plan, f"(?s){then}.*3 objects restored, 300 B.*1 object deleted")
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
        self.assertRegex(self.lode("bucket", "list"), "first .* undo 1d keeps 200 B")
        self.assertIn("needed for 2 versions", self.on_machine("encryption-keys"))

        self.on_machine("purge", "s3://first", "--until", "now", status=2)
        self.assertIn("purged versions: 1,", self.on_machine("purge", "s3://first/sec", "--until", "now", "--yes"))
        for _ in range(2):
            told = self.lode("undo", "s3://first", "--to", then, "--yes", status=1)
            self.assertIn('begin with "sec" stay', told)
            self.assertNotIn("nothing to undo", told)
        self.undo("first/a", then)
        self.assertEqual(self.keys("first"), ["a"])
        self.on_machine("set-undo", "first", "off", "--yes")
        self.assertNotRegex(self.lode("bucket", "list"), "first .* undo")
