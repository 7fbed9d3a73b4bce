"""The data that release 0.2.0 stored opens completely. `--all` adds the loss of the catalog, and release 0.1.0.

`tests/fixtures/write_release.py` wrote the data. Never write it again to make these tests pass. If an answer changes on
purpose, state the difference here.
"""

import json
import re
import shutil
import subprocess
import unittest

import replicating
import webhook
from harness import IS_ALL, client, code_of, scratch, until
from importing import Importer, contents
from stored_release import HOMES, POSTGRES_0_2, SQLITE_0_2, UNDO_BUCKETS, WEBHOOK_TOKEN, Deployment, Recorded

READ_ALL = {f"read {home}" for home in HOMES}
WRITE_ALL = {f"write {home}" for home in HOMES}
PERMISSIONS = {
    "admin": READ_ALL | WRITE_ALL | {"administer"},
    "ada": {"read ada", "write ada", "read staff"},
    "denied-by-policy": READ_ALL,
    "disabled": set(),
    "deleted": set(),
    "in-disabled-group": set(),
    "left-group": set(),
    "account": {"read ada", "write ada", "read staff"},
    "account-limited": {"read ada", "read staff"},
    "account-expired": set(),
    "account-disabled": set(),
    "account-of-deleted": set(),
    # The writes would overwrite objects, which a backup key must not do.
    "account-for-backups": READ_ALL,
    "account-of-erin": {"read erin", "write erin", "read sales"},
    "account-of-frank": READ_ALL | WRITE_ALL,
    "account-of-leaver": set(),
}


def by_key(messages):
    """Events are ordered only within an object key. The stable sort keeps that order."""
    return sorted(messages, key=lambda message: message["Key"])


def announced_writes(messages):
    writes = [webhook.object_in(message) for message in messages if message["EventName"].startswith("s3:ObjectCreated:")]
    return {"{key}: version {versionId}, {size} bytes, ETag {eTag}".format_map(write) for write in writes}


class StoredRelease:
    """All tests of a fixture need its ports, so they are in one class, and run one after the other."""

    maxDiff = None

    def test_with_the_catalog(self):
        self.open_and_check(has_catalog=True)

    if IS_ALL:

        def test_without_the_catalog(self):
            self.open_and_check(has_catalog=False)

    def event_as_in_release(self, message):
        return message

    def identities_as_in_release(self):
        return self.site.identities()

    def open_and_check(self, has_catalog):
        folder = scratch()
        self.addCleanup(shutil.rmtree, folder)
        # The files get the present time, so that their age does not depend on the day of the test.
        subprocess.run(["tar", "--touch", "--no-same-owner", "-xf", self.fixture.archive, "-C", folder], check=True)
        self.recorded = Recorded(**json.loads((folder / "expected.json").read_text()))
        self.has_catalog = has_catalog
        self.site = Deployment(self, self.fixture, folder)
        self.store = self.site.store
        self.site.open(has_catalog)

        # The recorded answers come first, because the other checks write. The last check stops the remote store.
        for check in [
            self.check_recorded_answers,
            self.check_users,
            self.check_team,
            self.check_sso_sign_in,
            self.check_history,
            self.check_undo,
            self.check_events,
            self.check_import,
            self.check_writing,
            self.check_replica,
        ]:
            with self.subTest(check.__name__):
                check()

    def check_recorded_answers(self):
        # The answers include each version's replication status, and were recorded after the replica had caught up.
        replicating.await_state(self.store, "replicated")
        self.assertEqual(self.site.changed_answers(self.recorded.exchanges), [])

    def check_users(self):
        self.assertEqual(self.identities_as_in_release(), self.recorded.identities)
        permissions = {name: self.site.permissions(key) for name, key in self.recorded.access_keys.items()}
        self.assertEqual(permissions, PERMISSIONS)
        # No temporary key lasts for years. But only a store that can still verify the token knows that it has expired.
        expired = client(self.store.url, self.recorded.temporary_key)
        self.assertEqual(code_of(expired.list_buckets), "ExpiredToken")

    def check_team(self):
        permissions = {name: self.site.team_permissions(name, key) for name, key in self.recorded.team_keys.items()}
        self.assertEqual(permissions, self.recorded.team_permissions)

    def check_sso_sign_in(self):
        for subject in ["erin", "frank"]:
            expected = PERMISSIONS[f"account-of-{subject}"]
            self.assertEqual(self.site.permissions(self.site.sign_in(subject)), expected)
            # The sign-in rewrites the user, which must not cut off their service account.
            self.assertEqual(self.site.permissions(self.recorded.access_keys[f"account-of-{subject}"]), expected)
        self.assertEqual(code_of(self.site.sign_in, subject="leaver"), "AccessDenied")
        self.assertCountEqual(self.store.admin("GET", "list-users"), self.recorded.identities["list-users"])

    def check_history(self):
        then = self.recorded.before_accident
        if self.has_catalog:
            histories = {bucket: self.site.history(bucket, then) for bucket in UNDO_BUCKETS}
            self.assertEqual(histories, self.recorded.histories)
        else:
            # extensions.md: a recovery loses who did what, and `--by` refuses such changes.
            refusal = self.store.lode("undo", "s3://undo-unversioned", "--to", then, "--by", "admin", "--dry-run", status=1)
            self.assertIn("recover", refusal)

    def check_undo(self):
        then = self.recorded.before_accident
        view_suffix = re.sub(r"[-:.]", "", then).lower()
        for bucket in UNDO_BUCKETS:
            expected = self.recorded.objects_before_accident[bucket]
            if not self.has_catalog and "retagged" in expected:
                # extensions.md: a recovery loses older tags.
                expected["retagged"]["tags"] = [{"Key": "colour", "Value": "green"}]
            self.assertEqual(self.site.objects(f"{bucket}--{view_suffix}"), expected, f"the view of {bucket}")
            self.store.lode("undo", f"s3://{bucket}", "--to", then, "--yes")
            self.assertEqual(self.site.objects(bucket), expected, f"{bucket} after the undo")
        restored = self.store.s3.head_object(Bucket="undo-versioned", Key="removed")
        self.assertEqual(restored["VersionId"], self.recorded.removed_version)

    def check_events(self):
        hook = self.site.webhook
        pending = self.recorded.pending_events
        until("the pending writes are announced", lambda: announced_writes(hook.messages) >= announced_writes(pending))
        until("the outbox is empty", lambda: webhook.report(self.store, "hook")["backlog"] == 0)
        gap = webhook.report(self.store, "hook")["gap"]
        if self.has_catalog:
            self.assertEqual(by_key(map(self.event_as_in_release, hook.messages)), by_key(pending))
            self.assertIsNone(gap)
        else:
            # events.md: after a recovery, writes are announced again, removals may be missing, and the target reports a gap.
            self.assertIsNotNone(gap)

        # Receivers drop an event whose sequencer is not above the earlier ones of its key.
        earlier = [webhook.object_in(message) for message in pending + hook.messages if message["Key"] == "data/pending.jpg"]
        version = self.store.s3.put_object(Bucket="data", Key="pending.jpg", Body=b"new")["VersionId"]

        def new_events():
            announced = map(webhook.object_in, hook.messages)
            return [event for event in announced if event["key"] == "pending.jpg" and event["versionId"] == version]

        [new] = until("the new write is announced", new_events)
        self.assertGreater(int(new["sequencer"], 16), max(int(event["sequencer"], 16) for event in earlier))
        self.assertNotIn("data/filtered.txt", [message["Key"] for message in hook.messages])
        self.assertEqual({headers["Authorization"] for _, headers in hook.requests}, {f"Bearer {WEBHOOK_TOKEN}"})

    def check_import(self):
        source = self.site.remote
        importer = Importer(self, self.store, f"{source.url}/imported")
        repeated = importer.run()
        self.assertEqual(repeated["copied"], 0)
        self.assertEqual(repeated["differing"], [])
        self.assertEqual(contents(self.store.s3, "imported"), contents(source.s3, "imported"))

        # An import would leave this key alone if it took the stored versions for ones that clients wrote here.
        source.s3.put_object(Bucket="imported", Key="text", Body=b"third")
        self.assertEqual(importer.run("--finish")["copied"], 1)
        self.assertEqual(contents(self.store.s3, "imported"), contents(source.s3, "imported"))

    def check_writing(self):
        self.site.continue_writing(self.recorded.uploads)
        newcomer = self.store.user("newcomer", "read-staff")
        self.assertEqual(self.site.permissions(newcomer), {"read staff"})

    def check_replica(self):
        target = self.site.remote
        self.store.s3.put_object(Bucket="replicated", Key="new", Body=b"new")
        replicating.await_state(self.store, "replicated")
        self.assertEqual(contents(target.s3, "replicated"), contents(self.store.s3, "replicated"))

        # A Lode refuses a version that it has already, so only its audit log shows whether one was sent twice.
        target.stop()
        requests = [request for request in target.requests() if request.get("bucket") == "replicated"]
        uploaded = [request["key"] for request in requests if request["operation"] == "PutObject"]
        deleted = [request["key"] for request in requests if request["operation"] == "DeleteObject"]
        self.assertCountEqual(uploaded, ["pending", "overwritten", "new"])
        self.assertEqual(deleted, ["deleted"])


class Sqlite(StoredRelease, unittest.TestCase):
    fixture = SQLITE_0_2


class Postgres(StoredRelease, unittest.TestCase):
    fixture = POSTGRES_0_2
