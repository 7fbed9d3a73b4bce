"""Reads an object that is deleted meanwhile. Usage: s3_long_reads.py ENDPOINT FOLDER

The API server must keep deleted data for 10 seconds. The data servers have their files below FOLDER.
"""

import http.client
import io
import os
import socket
import sys
import time
import urllib.parse

import boto3
from boto3.s3.transfer import TransferConfig

from data_files import stored_bytes

ENDPOINT, FOLDER = sys.argv[1:3]
PARTS = 6
CONTENT = os.urandom(PARTS * (5 << 20))
PATIENCE = 150

s3 = boto3.client("s3", endpoint_url=ENDPOINT, region_name="us-east-1")


class Reader:
    """Gets an object, and receives little more than it has read."""

    def __init__(self, key):
        link = s3.generate_presigned_url("get_object", {"Bucket": "reads", "Key": key})
        url = urllib.parse.urlsplit(link)
        self.connection = http.client.HTTPConnection(url.hostname, url.port, timeout=60)
        self.connection.sock = socket.socket()
        self.connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        self.connection.sock.settimeout(60)
        self.connection.sock.connect((url.hostname, url.port))
        self.connection.request("GET", f"{url.path}?{url.query}")
        self.answer = self.connection.getresponse()
        assert self.answer.status == 200, self.answer.status
        assert int(self.answer.headers["Content-Length"]) == len(CONTENT)
        self.got = self.answer.read(1000)

    def read_slowly(self):
        """So slowly that the server still has most of the object, and so fast that it does not give up."""
        self.got += self.answer.read(16384)
        time.sleep(0.1)

    def read_the_rest(self):
        try:
            while piece := self.answer.read(1 << 20):
                self.got += piece
        except (http.client.HTTPException, OSError) as error:
            print("the answer broke off:", repr(error))


s3.create_bucket(Bucket="reads")
s3.upload_fileobj(io.BytesIO(CONTENT), "reads", "a", Config=TransferConfig(multipart_chunksize=5 << 20))
assert s3.head_object(Bucket="reads", Key="a")["ETag"].endswith(f'-{PARTS}"')
in_time, late = Reader("a"), Reader("a")
deleted = time.monotonic()
s3.delete_object(Bucket="reads", Key="a")

while time.monotonic() < deleted + 7:
    in_time.read_slowly()
    late.read_slowly()
in_time.read_the_rest()
# On a busy machine, the reader may need longer than the server keeps the data.
assert in_time.got == CONTENT or time.monotonic() > deleted + 10, f"{len(in_time.got)} of {len(CONTENT)} bytes"

while stored_bytes(FOLDER) > len(CONTENT) // 2:
    assert time.monotonic() < deleted + PATIENCE, "the deleted object still takes room"
    late.read_slowly()
print(f"the object was gone {time.monotonic() - deleted:.0f} s after it was deleted")
late.read_the_rest()
assert len(late.got) < len(CONTENT), "its parts were gone"
assert CONTENT.startswith(late.got), "these are other bytes"
print("OK")
