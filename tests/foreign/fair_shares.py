"""One greedy client and the others. Usage: fair_shares.py LODE S3 PLAIN OTHER_PLAIN MAX_REQUESTS MAX_CONNECTIONS

LODE is the program. S3 and PLAIN are the addresses of one API server, which has these limits, and OTHER_PLAIN is that of
another one.
"""

import http.client
import json
import resource
import select
import socket
import subprocess
import sys
import time
import unittest
import urllib.parse
import urllib.request

import boto3
from botocore.config import Config

LODE, S3, PLAIN, OTHER_PLAIN = sys.argv[1:5]
MAX_REQUESTS, MAX_CONNECTIONS = map(int, sys.argv[5:7])
SPARE = max(MAX_REQUESTS // 16, 2)
ALONE = MAX_REQUESTS - SPARE
BUCKET = "objects"
LENGTH = 100_000


def lode(*arguments, server=PLAIN):
    return subprocess.run([LODE, *arguments, "--server", server], capture_output=True, text=True, check=True).stdout


class Key:
    def __init__(self):
        key = json.loads(lode("key", "create", "--json", "someone"))
        self.id = key["id"]
        self.s3 = boto3.client(
            "s3",
            endpoint_url=f"http://{S3}",
            region_name="us-east-1",
            aws_access_key_id=key["id"],
            aws_secret_access_key=key["secret"],
            config=Config(signature_version="s3v4", retries={"total_max_attempts": 1}),
        )

    def target(self, operation, name):
        url = urllib.parse.urlsplit(self.s3.generate_presigned_url(operation, {"Bucket": BUCKET, "Key": name}))
        return f"{url.path}?{url.query}"


def get(server, target):
    with urllib.request.urlopen(f"http://{server}{target}", timeout=60) as answer:
        return answer.read().decode()


def metric(name):
    return next(int(line.split()[1]) for line in get(PLAIN, "/metrics").splitlines() if line.startswith(name + " "))


def until(condition):
    end = time.monotonic() + 50
    while not condition():
        assert time.monotonic() < end, "waited in vain"
        time.sleep(0.05)


def answered(connections):
    poll = select.poll()
    for connection in connections:
        poll.register(connection, select.POLLIN)
    ready = {descriptor for descriptor, _ in poll.poll(0)}
    return [connection for connection in connections if connection.fileno() in ready]


def answer_on(connection):
    answer = http.client.HTTPResponse(connection)
    answer.begin()
    return answer.status, answer.read().decode(), answer.headers["Retry-After"]


class FairShares(unittest.TestCase):
    def setUp(self):
        until(lambda: metric("lode_client_requests") == 0)

    def connect(self, server, source="127.0.0.1"):
        host, port = server.split(":")
        connection = socket.create_connection((host, int(port)), timeout=60, source_address=(source, 0))
        self.addCleanup(connection.close)
        return connection

    def slow_uploads(self, count, target, server=S3, source="127.0.0.1"):
        """Each sends only its first byte."""
        connections = []
        for _ in range(count):
            connections.append(self.connect(server, source))
            head = f"PUT {target} HTTP/1.1\r\nHost: {server}\r\nContent-Length: {LENGTH}\r\n\r\n"
            connections[-1].sendall(head.encode() + b"x")
        return connections

    def flood(self, target, server=S3):
        """Begins more uploads than there are places. Returns those that got one, and the answer to one of the others."""
        too_many = MAX_REQUESTS // 40 + 2
        uploads = self.slow_uploads(MAX_REQUESTS + too_many, target, server)
        until(lambda: len(answered(uploads)) >= SPARE + too_many)
        refused = answered(uploads)
        self.assertEqual((len(refused), metric("lode_client_requests")), (SPARE + too_many, ALONE))
        refusal = answer_on(refused[0])
        for connection in refused:
            connection.close()
        return [upload for upload in uploads if upload.fileno() >= 0], refusal

    def assert_served(self, key):
        key.s3.put_object(Bucket=BUCKET, Key="small", Body=b"small")
        self.assertEqual(key.s3.get_object(Bucket=BUCKET, Key="small")["Body"].read(), b"small")

    def assert_operators_are_served(self):
        self.assertEqual([get(PLAIN, "/healthz"), get(PLAIN, "/readyz"), get(S3, "/-/ready")], ["ok\n", "ready\n", "ready\n"])
        lode("key", "list")

    def test_a_newcomer_gets_half_and_disabling_a_key_ends_its_uploads(self):
        greedy, newcomer = Key(), Key()
        uploads, refusal = self.flood(greedy.target("put_object", "greedy"))
        self.assertEqual((refusal[0], "SlowDown" in refusal[1]), (503, True))
        self.assert_served(newcomer)
        self.assert_operators_are_served()
        self.assertEqual(answered(uploads), [], "a few short requests cost the greedy key nothing")

        # In small steps, because a place is free only when the request that has lost it has ended.
        later, target = [], newcomer.target("put_object", "later")
        while len(later) < ALONE // 2:
            later += self.slow_uploads(min(SPARE // 2, ALONE // 2 - len(later)), target)
            until(lambda later=later: len(answered(uploads)) >= len(later) - SPARE // 2)
            until(lambda: metric("lode_client_requests") == ALONE + SPARE // 2)
        lost = answered(uploads)
        self.assertEqual((len(lost), answered(later)), (len(later) - SPARE // 2, []))
        status, text, retry_after = answer_on(lost[0])
        self.assertEqual((status, "<Code>SlowDown</Code>" in text, retry_after), (503, True, "1"))

        lode("key", "disable", greedy.id, server=OTHER_PLAIN)
        until(lambda: len(answered(uploads)) == len(uploads))
        status, text, _ = answer_on(next(iter(set(uploads) - set(lost))))
        self.assertEqual((status, "disabled or deleted" in text), (403, True))
        until(lambda: metric("lode_requests_revoked_total") >= len(uploads) - len(lost))
        self.assertGreaterEqual(metric("lode_requests_displaced_total"), len(lost))
        self.assertEqual(newcomer.s3.list_objects_v2(Bucket=BUCKET, Prefix="greedy")["KeyCount"], 0)
        later[0].sendall(b"x" * (LENGTH - 1))
        self.assertEqual(answer_on(later[0])[0], 200)

    def test_deleting_a_key_ends_its_download(self):
        key, size = Key(), 24 << 20
        key.s3.put_object(Bucket=BUCKET, Key="large", Body=bytes(size))
        download = self.connect(S3)
        download.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        download.sendall(f"GET {key.target('get_object', 'large')} HTTP/1.1\r\nHost: {S3}\r\n\r\n".encode())
        until(lambda: answered([download]) and metric("lode_client_requests") == 1)
        lode("key", "delete", key.id, server=OTHER_PLAIN)
        until(lambda: metric("lode_client_requests") == 0)
        with self.assertRaises(ConnectionResetError):
            answer_on(download)

    def test_without_a_key_each_address_has_its_share(self):
        uploads, refusal = self.flood("/objects/greedy", PLAIN)
        self.assertEqual((refusal[0], json.loads(refusal[1])["error"]["code"]), (503, "busy"))
        self.assert_operators_are_served()
        later = self.slow_uploads(SPARE // 2 + 1, "/objects/later", PLAIN, source="127.0.0.2")
        until(lambda: answered(uploads))
        status, text, retry_after = answer_on(answered(uploads)[0])
        self.assertEqual((status, "more than its share" in text, retry_after), (503, True, "1"))
        later[-1].sendall(b"x" * (LENGTH - 1))
        self.assertEqual(answer_on(later[-1])[0], 200)

    def test_idle_connections_keep_nobody_out(self):
        key = Key()
        upload = self.slow_uploads(1, key.target("put_object", "patient"))[0]
        until(lambda: metric("lode_client_requests") == 1)
        modest = self.connect(S3, source="127.0.0.2")
        idle = [self.connect(S3) for _ in range(MAX_CONNECTIONS + 10)]
        until(lambda: len(answered(idle)) >= 12)
        self.assert_served(key)
        self.assert_operators_are_served()
        self.assertEqual(answered([upload, modest, idle[-1]]), [])
        self.assertGreaterEqual(metric("lode_connections_displaced_total"), 12)


if __name__ == "__main__":
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    unittest.main(argv=sys.argv[:1])
