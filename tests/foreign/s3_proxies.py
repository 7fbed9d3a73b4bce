"""Clients behind nginx. Usage: s3_proxies.py URLS CA AUDIT_LOG

URLS is a JSON object with the URL of each configuration of nginx, and of Lode itself. The root key is in the environment.
"""

import functools
import http.client
import io
import json
import os
import ssl
import sys
import time
import unittest
from pathlib import Path
from unittest import mock
from urllib.parse import urlsplit

import boto3
import botocore.auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.exceptions import ClientError

URLS, CA, AUDIT_LOG = json.loads(sys.argv[1]), sys.argv[2], Path(sys.argv[3])

# Only the first address is allowed to read. nginx connects from neither.
FRIEND, STRANGER = "127.0.0.10", "127.0.0.11"
PROXY = "127.0.0.2"


@functools.cache
def client(name, path="", **more):
    config = Config(signature_version="s3v4", retries={"total_max_attempts": 1}, s3={"addressing_style": "path"})
    return boto3.client("s3", endpoint_url=URLS[name] + path, region_name="us-east-1", verify=CA, config=config, **more)


def send(name, target, source, headers=(), method="GET", body=None):
    """Sends a request from this address, and returns the status and the id of the request."""
    url = urlsplit(URLS[name])
    options = {"source_address": (source, 0), "timeout": 60}
    if url.scheme == "https":
        connection = http.client.HTTPSConnection(url.netloc, context=ssl.create_default_context(cafile=CA), **options)
    else:
        connection = http.client.HTTPConnection(url.netloc, **options)
    try:
        connection.putrequest(method, target)
        for header in headers:
            connection.putheader(*header)
        connection.endheaders(body)
        answer = connection.getresponse()
        answer.read()
        return answer.status, answer.getheader("x-amz-request-id") or answer.getheader("x-lode-request-id")
    finally:
        connection.close()


def until(what, look):
    end = time.monotonic() + 60
    while not (found := look()):
        assert time.monotonic() < end, what
        time.sleep(0.05)
    return found


def audit_line(request):
    def look():
        lines = AUDIT_LOG.read_text().splitlines(keepends=True)
        return [json.loads(line) for line in lines if request in line and line.endswith("\n")]

    return until("the audit log has the request", look)[0]


def setUpModule():
    root = client("direct")
    for bucket in ("films", "objects"):
        root.put_object(Bucket=bucket, Key="a", Body=b"a")
        everybody = {"Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
        statements = [
            everybody | {"Effect": "Allow"},
            everybody | {"Effect": "Deny", "Condition": {"Bool": {"aws:SecureTransport": "false"}}},
            everybody | {"Effect": "Deny", "Condition": {"NotIpAddress": {"aws:SourceIp": FRIEND}}},
        ]
        root.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": statements}))
    root.put_object(Bucket="photos", Key="a", Body=b"abc")
    # nginx takes the two API servers in turn.
    until("both plain interfaces know the policy", lambda: all(send("plain", "/objects/a", STRANGER)[0] == 403 for _ in range(4)))


class Proxies(unittest.TestCase):
    def error_of(self, call, **more):
        with self.assertRaises(ClientError) as raised:
            call(Bucket="photos", Key="a", **more)
        return raised.exception.response["Error"]

    def test_objects_pass_unchanged(self):
        body = os.urandom(9 * 1024 * 1024)
        for name in ("manual", "chain", "tells_host"):
            s3, key = client(name), f"{name}//a b+é%41/../c"
            s3.put_object(Bucket="photos", Key=key, Body=body[:2_000_000], Metadata={"a_b.c": "d"})
            self.assertEqual(s3.head_object(Bucket="photos", Key=key)["Metadata"], {"a_b.c": "d"})
            self.assertEqual(s3.get_object(Bucket="photos", Key=key, Range="bytes=5-9")["Body"].read(), body[5:10])
            self.assertEqual(s3.list_objects_v2(Bucket="photos", Prefix=name)["Contents"][0]["Key"], key)
            link = s3.generate_presigned_url("get_object", {"Bucket": "photos", "Key": "a"})
            self.assertEqual(send(name, link.removeprefix(URLS[name]), STRANGER)[0], 200)
        client("manual").upload_fileobj(io.BytesIO(body), "photos", "parts")
        self.assertEqual(client("manual").get_object(Bucket="photos", Key="parts")["Body"].read(), body)

    def test_urls_in_answers_are_those_of_the_client(self):
        for name in ("manual", "tells_host", "no_tls"):
            s3, about = client(name), {"Bucket": "photos", "Key": "located"}
            about["UploadId"] = s3.create_multipart_upload(**about)["UploadId"]
            parts = [{"PartNumber": 1, "ETag": s3.upload_part(PartNumber=1, Body=b"a", **about)["ETag"]}]
            location = s3.complete_multipart_upload(MultipartUpload={"Parts": parts}, **about)["Location"]
            self.assertEqual(location, f"{URLS[name]}/photos/located")

    def test_a_signed_expect_may_be_dropped(self):
        # Other SDKs sign this header. boto3 has to be made to.
        request = AWSRequest("PUT", URLS["manual"] + "/photos/expect", {"Expect": "100-continue", "Content-Length": "3"}, b"abc")
        with mock.patch.object(botocore.auth, "SIGNED_HEADERS_BLACKLIST", []):
            botocore.auth.S3SigV4Auth(boto3.Session().get_credentials(), "s3", "us-east-1").add_auth(request)
        self.assertIn("expect;", request.headers["Authorization"])
        self.assertEqual(send("manual", "/photos/expect", STRANGER, request.headers.items(), "PUT", b"abc")[0], 200)

    def test_policies_and_the_audit_log_see_the_client(self):
        claims = [("X-Forwarded-For", FRIEND), ("X-Forwarded-Proto", "https")]
        for name, target in (("manual", "/films/a"), ("chain", "/films/a"), ("plain", "/objects/a")):
            for source, expected in ((FRIEND, 200), (STRANGER, 403)):
                status, request = send(name, target, source, claims)
                line = audit_line(request)
                self.assertEqual((status, line["from"], line["proxy"].split(":")[0]), (expected, f"{source}:0", PROXY), name)
        for name in ("no_tls", "untrusted", "direct"):
            self.assertEqual(send(name, "/films/a", FRIEND, claims)[0], 403, name)
        self.assertNotIn("proxy", audit_line(send("direct", "/films/a", STRANGER, claims)[1]))

    def test_a_long_line_of_the_client_stays_before_that_of_the_proxy(self):
        for last, expected in ((FRIEND, 200), (STRANGER, 403)):
            lines = [("X-Forwarded-For", f"{FRIEND}, " * 800 + FRIEND), ("X-Forwarded-For", last), ("X-Forwarded-Proto", "https")]
            self.assertEqual(send("direct", "/films/a", PROXY, lines)[0], expected)

    def test_failed_logins_delay_only_their_client(self):
        link = client("direct", aws_access_key_id="unknown", aws_secret_access_key="unknown").generate_presigned_url("list_buckets")

        def took(address):
            status, request = send("direct", link.removeprefix(URLS["direct"]), PROXY, [("X-Forwarded-For", address)])
            self.assertEqual(status, 403)
            return audit_line(request)["ms"]

        # If they shared one debt, each of these would wait for about a second from the twelfth on.
        others = [took(f"192.0.2.{number}") for number in range(1, 21)]
        self.assertLess(min(others[-5:]), 400)
        until("a client that keeps failing must wait", lambda: took("192.0.2.100") > 400)

    def test_a_broken_signature_is_explained(self):
        for name, path, more, words in (
            ("no_port", "", {}, "with its port"),
            ("untrusted", "", {}, "--trusted-proxy"),
            ("sub_path", "/s3", {}, "signed for the path /s3/photos/a and arrived with /photos/a"),
            ("cache", "", {"Range": "bytes=1-"}, "header range"),
        ):
            message = self.error_of(client(name, path).get_object, **more)["Message"]
            self.assertIn(words, message)
            self.assertIn("proxy", message)
            self.assertNotIn("check the secret key", message)
        self.assertIn("ignore_invalid_headers", self.error_of(client("strict").put_object, Metadata={"a_b": "c"})["Message"])
        self.assertEqual(self.error_of(client("cache").head_object)["Code"], "403")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
