"""DeleteObjects in several waves. all_deletions.py does the same with 1,000 names, and on PostgreSQL."""

import unittest
from concurrent.futures import ThreadPoolExecutor

from harness import Store, until
from webhook import Webhook, report, rule, set_rules

Named = dict[str, str]


class Deletions(unittest.TestCase):
    count = 30
    store: Store

    @classmethod
    def setUpClass(cls) -> None:
        cls.store = Store("disk", "--max-requests", "32")
        cls.addClassCleanup(cls.store.kill)

    def fill(self, bucket: str, keys: list[str]) -> list[dict]:
        with ThreadPoolExecutor(4) as pool:
            return list(pool.map(lambda key: self.store.s3.put_object(Bucket=bucket, Key=key, Body=key.encode()), keys))

    def delete(self, bucket: str, objects: list[Named], **more: bool) -> tuple[list[dict], list[tuple[str, str]]]:
        answer = self.store.s3.delete_objects(Bucket=bucket, Delete={"Objects": objects}, **more)
        return answer.get("Deleted", []), [(one["Key"], one["Code"]) for one in answer.get("Errors", [])]

    def versions(self, bucket: str, kind: str = "Versions") -> list[Named]:
        pages = self.store.s3.get_paginator("list_object_versions").paginate(Bucket=bucket)
        return [{"Key": one["Key"], "VersionId": one["VersionId"]} for page in pages for one in page.get(kind, [])]

    def test_each_key_has_its_own_condition_event_and_undo(self) -> None:
        store, hook, keys = self.store, Webhook(), [f"{number:04}" for number in range(self.count)]
        store.s3.create_bucket(Bucket="data")
        store.admin("PUT", "set-undo-window", bucket="data", seconds=3600)
        store.lode("target", "add", "hook", hook.url)
        set_rules(store.s3, [rule("hook:webhook", "ObjectRemoved:*")])
        objects = [{"Key": key, "ETag": put["ETag"], "Size": 4} for key, put in zip(keys, self.fill("data", keys), strict=True)]
        then = store.admin("GET", "undo-windows")["now"]
        until("the clock has moved", lambda: store.admin("GET", "undo-windows")["now"] > then)
        for number, one in enumerate(objects[::7]):
            one.update({"Size": 5} if number % 2 else {"ETag": objects[1]["ETag"]})
        stay, go = keys[::7], sorted(set(keys) - set(keys[::7]))
        self.assertEqual(self.delete("data", objects), ([{"Key": key} for key in go], [(key, "PreconditionFailed") for key in stay]))
        self.assertEqual([one["Key"] for one in self.versions("data")], stay)
        hook.await_keys(go)
        until("all is delivered", lambda: report(store, "hook")["backlog"] == 0)
        self.assertEqual(sorted(one["Key"] for one in hook.messages), [f"data/{key}" for key in go])
        store.lode("undo", "s3://data", "--to", then, "--yes")
        self.assertEqual([store.s3.get_object(Bucket="data", Key=key)["Body"].read().decode() for key in keys], keys)

    def test_a_locked_version_stays_and_its_neighbours_go(self) -> None:
        s3 = self.store.s3
        s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
        self.fill("locked", [f"{number // 4:04}" for number in range(self.count)])
        versions = self.versions("locked")
        locked, held = versions[::9], versions[::18]
        for one in locked:
            s3.put_object_retention(Bucket="locked", **one, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": "2100-01-01"})
        for one in held:
            s3.put_object_legal_hold(Bucket="locked", **one, LegalHold={"Status": "ON"})
        marked, errors = self.delete("locked", [{"Key": one["Key"]} for one in versions])
        markers = [{"Key": one["Key"], "VersionId": one["DeleteMarkerVersionId"]} for one in marked]
        self.assertEqual(errors, [])
        self.assertCountEqual(self.versions("locked", "DeleteMarkers"), markers)
        for bypasses, stay in [(False, locked), (True, held)]:
            expected = [one for one in versions if one not in stay], [(one["Key"], "AccessDenied") for one in stay]
            self.assertEqual(self.delete("locked", versions, BypassGovernanceRetention=bypasses), expected)
            self.assertEqual(self.versions("locked"), stay)
        self.assertEqual([one["DeleteMarker"] for one in self.delete("locked", markers)[0]], [True] * self.count)
        self.assertEqual(self.versions("locked", "DeleteMarkers"), [])
