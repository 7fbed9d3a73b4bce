"""Clients that listen for events. all_listening.py has the real mc."""

import json
import subprocess
import time
import unittest
from collections.abc import Iterator

import urllib3
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from harness import HTTP, LIMIT, LODE, ROOT, Store, policy, signed

CREATED = "events=s3%3AObjectCreated%3A%2A"


def records(stream: urllib3.BaseHTTPResponse) -> Iterator[dict]:
    assert stream.status == 200, stream.data
    end = time.monotonic() + LIMIT
    for line in stream:
        assert time.monotonic() < end, "no further event comes"
        for record in json.loads(line)["Records"] or []:
            yield record
            end = time.monotonic() + LIMIT


class ListeningCase(unittest.TestCase):
    def setUp(self) -> None:
        variables = {"LODE_ENCRYPTION_KEY": subprocess.check_output([LODE, "encryption-key"], text=True).strip()}
        self.store = Store("disk", "--buckets", "photos,other", "--max-requests", 16, "--max-connections", 56, variables=variables)
        self.addCleanup(self.store.kill)
        self.s3 = self.store.s3

    def listen(self, target: str, key: tuple[str, str] = ROOT, pool: urllib3.PoolManager = HTTP) -> urllib3.BaseHTTPResponse:
        request = AWSRequest("GET", f"{self.store.url}/{target}")
        S3SigV4Auth(Credentials(*key), "s3", "us-east-1").add_auth(request)
        stream = pool.request("GET", request.url, headers=dict(request.headers), preload_content=False)
        self.addCleanup(stream.close)
        return stream


class Listening(ListeningCase):
    def test_a_listener_sees_what_it_may_list_while_it_may(self) -> None:
        home = policy(("Allow", "s3:ListBucket", "photos"))
        home["Statement"][0]["Condition"] = {"StringLike": {"s3:prefix": "ann+*"}}
        ann, bob = self.store.user("ann", home), self.store.user("bob", "readwrite", policy(("Deny", "s3:Listen*", "photos")))
        for bucket, key, status in [("photos", ann, 403), ("photos", bob, 403), ("lode.buckets", ROOT, 403), ("missing", ROOT, 404)]:
            self.assertEqual(self.listen(f"{bucket}?{CREATED}", key).status, status)
        self.assertEqual(self.listen("photos?events=put").status, 400)
        own, everywhere = (records(self.listen(target + CREATED, ann)) for target in ("photos?prefix=ann%2B&", "?"))
        of_root = records(self.listen(f"photos?{CREATED}"))
        for bucket, key in [("other", "ann+0"), ("photos", "ann other"), ("photos", "ann+1")]:
            self.s3.put_object(Bucket=bucket, Key=key, Metadata={"note": "private"})
        self.assertIn("private", str(next(of_root)))
        for record in (next(own), next(everywhere)):
            self.assertEqual(record["s3"]["object"]["key"], "ann+1")
            self.assertNotRegex(str(record), f"private|{ROOT[0]}|127.0.0.1")
        self.store.admin("PUT", "set-user-or-group-policy", userOrGroup="ann", policyName="writeonly")
        self.s3.put_object(Bucket="photos", Key="ann+2")
        self.assertRaises(urllib3.exceptions.ProtocolError, next, own)
        self.store.admin("PUT", "set-user-status", accessKey="ann", status="disabled")
        self.assertRaises(urllib3.exceptions.ProtocolError, next, everywhere)

    def test_metadata_stays_hidden_without_the_key_of_the_client(self) -> None:
        stream = records(self.listen(f"photos?{CREATED}"))
        self.s3.put_object(Bucket="photos", Key="a", Metadata={"note": "private"}, SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
        listing = signed("GET", f"{self.store.url}/photos?list-type=2&metadata=true").data.decode()
        self.assertIn("Customer-Algorithm>AES256", listing)
        self.assertNotIn("private", listing + str(next(stream)))
