"""The queues and scans of replication with many keys, large objects and unusual settings, on both databases."""

import os
from concurrent.futures import ThreadPoolExecutor

from harness import code_of, until
from replicating import await_state, create, current, listed, report
from test_replica_queues import NUMBERS, PostgresQueueCase, QueueCase


class Variations:
    def test_a_scan_of_several_pages_ends_while_the_queue_overflows(self: QueueCase) -> None:
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(self.put, [f"old/{number:04}" for number in range(1100)]))
        self.add(queue_limit=1)
        until(
            "the last key is there",
            lambda: self.put(f"a{next(NUMBERS) % 7}") or not code_of(self.far.s3.head_object, Bucket=self.bucket, Key="old/1099"),
        )
        self.await_equality()
        first = self.here.admin("POST", "verify-replica", bucket=self.bucket)
        second = self.here.admin("POST", "verify-replica", bucket=self.bucket, after=first["next"])
        self.assertEqual((first["different"], second["different"], second["next"]), (0, 0, None))
        self.assertEqual(first["versions"] + second["versions"], len(listed(self.here, self.bucket)))

    def test_a_large_object_holds_up_no_other_and_a_new_rate_holds_at_once(self: QueueCase) -> None:
        self.put("large", os.urandom(20 << 20))
        self.add(rate=100_000)
        until("the scan has ended", lambda: not report(self.here, self.bucket)["scan"])
        self.put("small")
        until("the small one is there", lambda: self.status("small") == "COMPLETED")
        self.assertEqual(self.status("large"), "PENDING")
        self.assertTrue(self.add(rate=None)["replaced"])
        self.await_equality()
        self.assertEqual(current(self.far, self.bucket), current(self.here, self.bucket))

    def test_neither_a_policy_nor_rules_for_events_touch_it(self: QueueCase) -> None:
        arn = f"arn:minio:sqs::{self.add()['id']}"
        self.set_policy(self.here, "Deny", "s3:Get*", f"{self.bucket}/*")
        notify = self.here.s3.put_bucket_notification_configuration
        rules = {"QueueConfigurations": [{"QueueArn": arn, "Events": ["s3:ObjectCreated:*"]}]}
        self.assertEqual(code_of(notify, Bucket=self.bucket, NotificationConfiguration=rules), "InvalidArgument")
        notify(Bucket=self.bucket, NotificationConfiguration={})
        self.await_equality()
        self.put("key")
        self.await_equality()
        self.assertEqual(self.here.admin("GET", "targets")["targets"], [])

    def test_versioning_that_is_enabled_later_holds_for_the_next_write(self: QueueCase) -> None:
        self.here.s3.delete_bucket(Bucket=self.bucket)
        create(self.here, self.bucket, has_versions=False)
        create(self.far, self.bucket)
        self.add()
        self.await_equality()
        self.here.s3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": "Enabled"})
        for body in (b"1", b"2", b"3"):
            self.put("key", body)
        self.await_equality()

    def test_an_old_version_may_go_at_the_target(self: QueueCase) -> None:
        self.put("key")
        self.put("key")
        self.add()
        self.await_equality()
        old = {"Bucket": self.bucket, "Key": "key", "VersionId": listed(self.here, self.bucket)[1]["VersionId"]}
        self.assertEqual(self.here.s3.head_object(**old)["ReplicationStatus"], "COMPLETED")
        self.far.s3.delete_object(**old)
        self.here.admin("POST", "resync-replica", bucket=self.bucket)
        await_state(self.here, self.bucket)
        self.assertEqual((self.status("key"), self.here.s3.head_object(**old).get("ReplicationStatus")), ("COMPLETED", None))

    def test_the_buckets_objects_of_two_stores_are_told_apart(self: QueueCase) -> None:
        self.bucket = "objects"
        status, answer = self.here.call("PUT", "add-replica", self.rule(url=self.here.url), bucket=self.bucket)
        self.assertEqual(status, 400)
        self.assertIn("same bucket as the source", answer["Message"])
        self.put("key")
        self.add()
        self.await_equality()


class OnSqlite(Variations, QueueCase):
    pass


class OnPostgres(Variations, PostgresQueueCase):
    pass
