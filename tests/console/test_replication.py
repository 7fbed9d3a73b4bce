"""The page of replication, beside a second store."""

import os
import unittest

from harness import ROOT, Browsing, Server, expect, page_of

ODD = "<b>&a+b.txt"


@unittest.skipUnless(os.environ.get("LODE_TEST_ALL"), "it runs with --all")
class Replication(Browsing):
    def test_a_second_site_falls_behind_and_catches_up(self) -> None:
        far, bucket = self.own(Server("server", "disk")), self.new_bucket()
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
