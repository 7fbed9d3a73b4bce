"""The page of replication, beside a second store."""

import os
import unittest

from harness import ROOT, Browsing, Server, expect, page_of, until

ODD = "<b>&a+b.txt"


class Replication(Browsing):
    def test_a_bucket_is_replicated_until_that_is_stopped(self) -> None:
        far = self.own(Server("server", "disk", "--buckets", "far"))
        bucket = self.new_bucket()
        far.ready().put("far", "in/theirs")
        for key in ["in/a", "out/b"]:
            self.server.put(bucket, key)
        url = f"http://127.0.0.1:{far.s3_port}/far"
        self.log_in("#/replication")
        self.button("Replicate a bucket").click()
        self.dialog.get_by_label("Bucket", exact=True).select_option(bucket)
        self.dialog.get_by_label("Deletes on the target").select_option("Nothing")
        self.dialog.get_by_text("More options").click()
        self.fill({"Target URL": url, "Target's access key": ROOT[0], "Target's secret key": "wrong-secret", "Only this folder": "in"})
        self.button("Replicate", self.dialog).click()
        self.sees(url, self.dialog.get_by_role("alert"))
        self.check("replication-add")
        self.fill({"Target's secret key": ROOT[1]})
        self.button("Replicate", self.dialog).click()
        self.sees("The target already has objects", self.dialog)
        self.confirm("Done")
        until("the object is copied", lambda: far.names("far") == ["in/a", "in/theirs"])
        self.sees("Up to date")
        self.assertFalse(self.server.admin("GET", "replicas", bucket=bucket)["replicas"][0]["deletes"])
        self.check("replication")

        self.button("Replicate a bucket").click()
        self.dialog.get_by_label("Bucket", exact=True).select_option(bucket)
        self.fill({"Target URL": url, "Target's access key": ROOT[0], "Target's secret key": ROOT[1]})
        self.button("Replicate", self.dialog).click()
        self.sees("keeps the options that you did not change", self.dialog)
        self.confirm("Done")
        (rule,) = self.server.admin("GET", "replicas", bucket=bucket)["replicas"]
        self.assertEqual((rule["prefix"], rule["deletes"]), ("in/", False))

        self.button(f"Edit {bucket} to {url}").click()
        self.dialog.get_by_text("More options").click()
        self.fill({"Only this folder": ""})
        self.check("replication-edit")
        self.button("Save", self.dialog).click()
        self.sees('1 object outside "in/", such as "out/b"', self.dialog)
        self.button("Widen", self.dialog).click()
        self.confirm("Done")
        until("the other object is copied", lambda: "out/b" in far.names("far"))
        self.assertFalse(self.server.admin("GET", "replicas", bucket=bucket)["replicas"][0]["deletes"])

        far.s3.delete_object(Bucket="far", Key="in/a")
        self.button(f"Resync {bucket} to {url}").click()
        until("the object is copied again", lambda: "in/a" in far.names("far"))
        self.button(f"Stop replicating {bucket} to {url}").click()
        self.confirm("Stop replicating")
        self.assertEqual(self.server.admin("GET", "replicas", bucket=bucket)["replicas"], [])

    @unittest.skipUnless(os.environ.get("LODE_TEST_ALL"), "it runs with --all")
    def test_a_second_site_falls_behind_and_catches_up(self) -> None:
        far, bucket = self.own(Server("server", "disk", "--buckets", "far")), self.new_bucket()
        far.ready()
        url = f"http://127.0.0.1:{far.s3_port}/far"
        self.log_in("#/replication")
        self.sees("No replication targets yet")
        names = [f"old-{number}" for number in range(20)]
        for name in names:
            self.server.put(bucket, name)
        rule = {"url": url, "access_key": ROOT[0], "secret_key": ROOT[1]}
        self.server.admin("PUT", "add-replica", rule, bucket=bucket)
        self.sees("Up to date")
        far.kill()
        self.server.put(bucket, ODD)
        self.sees("Failing")
        self.sees("1 change")
        self.check("replication-failing")
        far.start()
        self.sees("Up to date")

        # Only a comparison finds these deletions.
        self.server.admin("DELETE", "remove-replica", bucket=bucket)
        for name in names:
            self.s3.delete_object(Bucket=bucket, Key=name)
        self.server.admin("PUT", "add-replica", rule, bucket=bucket)
        self.sees("holding back 20 deletions")
        self.check("replication-held")
        self.button(f"Replicate deletions {bucket} to {url}").click()
        self.sees("old-19")
        self.confirm("Remove")
        self.sees("Up to date")
        self.assertEqual(far.names("far"), [ODD])

        far.s3.delete_object(Bucket="far", Key=ODD)
        self.button(f"Resync {bucket} to {url}").click()
        far.s3.get_waiter("object_exists").wait(Bucket="far", Key=ODD, WaiterConfig={"Delay": 1, "MaxAttempts": 60})
        self.sees("Up to date")
        self.go(page_of(bucket, "object", key=ODD))
        expect(self.main).to_contain_text("COMPLETED")
