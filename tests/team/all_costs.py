"""What users cost: processor time for each request, and memory for the calls of mc."""

import http.client
import json
import re
import statistics
import time
import unittest
from pathlib import Path

import pytest
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from harness import LIMIT, ROOT, Store, policy, until
from mc import Mc

USERS, ROUNDS, REQUESTS = 10_000, 200, 100
CONTENT = bytes(4096)


@pytest.mark.alone
class Costs(unittest.TestCase):
    def setUp(self):
        self.store = Store()
        self.addCleanup(self.store.kill)

    def processor_time(self):
        """In seconds, of all threads. Linux has a clock for each process, which is finer than the ticks in /proc."""
        return time.clock_gettime(~self.store.child.pid << 3 | 2)

    def memory(self, name):
        """In MiB."""
        return int(re.search(rf"{name}:\s*(\d+)", Path(f"/proc/{self.store.child.pid}/status").read_text())[1]) / 1024

    def cost_of_a_get(self, connection, key):
        request = AWSRequest("GET", f"{self.store.url}/team-4/a")
        S3SigV4Auth(Credentials(*key), "s3", "us-east-1").add_auth(request)
        headers, before = dict(request.headers), self.processor_time()
        for _ in range(REQUESTS):
            connection.request("GET", "/team-4/a", headers=headers)
            self.assertEqual(connection.getresponse().read(), CONTENT)
        return (self.processor_time() - before) / REQUESTS

    def test_a_get_by_one_of_many_users_costs_little_more_than_by_root(self):
        def of_team(team):
            objects = ("Allow", ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"], f"{team}/*", "homes/${aws:username}/*")
            return policy(("Allow", ["s3:ListBucket", "s3:GetBucketLocation"], team), objects, ("Deny", "s3:*", f"{team}/private/*"))

        # Only the last of the five policies allows the request.
        teams = [f"team-{number}" for number in range(5)]
        declared = {
            "buckets": [{"name": teams[-1]}],
            "policies": [{"name": team, "document": of_team(team)} for team in teams],
            "users": [{"name": f"user-{number}", "secret": f"secret-of-{number}", "policies": teams} for number in range(USERS)],
        }
        (self.store.folder / "users.json").write_text(json.dumps(declared))
        start = time.monotonic()
        self.store.lode("apply", "users.json")
        print(f"\n{USERS} users took {time.monotonic() - start:.1f} s, and {self.processor_time():.1f} s of processor time")
        self.assertEqual(len(self.store.admin("GET", "list-users")), USERS)
        self.store.s3.put_object(Bucket=teams[-1], Key="a", Body=CONTENT)

        connection = http.client.HTTPConnection(self.store.url.removeprefix("http://"), timeout=LIMIT)
        self.addCleanup(connection.close)
        user = ("user-5000", "secret-of-5000")
        costs = {ROOT: [], user: []}
        # Short rounds side by side meet the same load of the machine, and the median drops those that were disturbed.
        for number in range(ROUNDS):
            for key in (ROOT, user) if number % 2 else (user, ROOT):
                costs[key].append(self.cost_of_a_get(connection, key))
        ratio = statistics.median(ours / roots for ours, roots in zip(costs[user], costs[ROOT], strict=True))
        of_root, of_user = (statistics.median(one) * 1e6 for one in costs.values())
        print(f"a GET of 4 KiB: {of_root:.0f} µs by root, {of_user:.0f} µs by a user; the median ratio is {ratio:.3f}")
        self.assertLessEqual(ratio, 1.1)

    def test_fifty_calls_of_mc_at_once_take_little_memory_and_give_it_back(self):
        mc, before = Mc(self.store.url), self.memory("VmRSS")
        # The answer of `user list` is encrypted, and so is the request of `user add`.
        calls = [("list", "s") if number % 2 else ("add", "s", f"user-{number}", "a-long-secret") for number in range(50)]
        for child in [mc.start("admin", "user", *words) for words in calls]:
            output = child.communicate(timeout=LIMIT)
            self.assertEqual(child.returncode, 0, output)
        most = self.memory("VmHWM") - before
        print(f"\nfifty calls of mc: {most:.0f} MiB more than the {before:.0f} MiB before")
        self.assertEqual(len(self.store.admin("GET", "list-users")), 25)
        self.assertLess(most, 150)
        # One body takes 64 MiB.
        until("the memory is given back", lambda: self.memory("VmRSS") - before < 16)
        print(f"afterwards: {self.memory('VmRSS') - before:.0f} MiB more")
