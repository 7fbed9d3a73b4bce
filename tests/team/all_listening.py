"""`mc watch`, `mc mirror` and `mc find`, and the limits for clients that listen for events."""

import json
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from threading import Thread

import urllib3
from harness import LIMIT, ROOT, Store, code_of, until
from mc import Mc
from test_listening import CREATED, ListeningCase, records


class Listening(ListeningCase):
    def start(self, mc: Mc, *words: str) -> tuple[subprocess.Popen, list[str]]:
        """Also returns the lines that it prints, as they come."""
        child, lines = self.enterContext(mc.start(*words)), []
        reader = Thread(target=lambda: [lines.append(line) for line in child.stdout])
        reader.start()
        self.addCleanup(reader.join)
        self.addCleanup(child.kill)
        return child, lines

    def test_mc_watches_until_the_server_stops(self) -> None:
        _, lines = self.start(Mc(self.store.url), "watch", "--json", "--suffix", ".jpg", "s/photos")
        until("mc listens", lambda: self.s3.put_object(Bucket="photos", Key="probe.jpg") and lines)
        name = "a b/ü+.jpg"
        for bucket, key in [("other", "a.jpg"), ("photos", "a.txt"), ("photos", name)]:
            self.s3.put_object(Bucket=bucket, Key=key, Body=b"abc")
        self.s3.delete_object(Bucket="photos", Key=name)
        until("mc shows the deletion", lambda: "Removed" in lines[-1])
        events = [json.loads(line)["events"] for line in lines if "probe" not in line]
        expected = [(f"s3:Object{kind}", f"{self.store.url}/photos/{name}") for kind in ("Created:Put", "Removed:Delete")]
        self.assertEqual([(event["type"], event["path"]) for event in events], expected)
        began = time.monotonic()
        self.store.stop()
        self.assertLess(time.monotonic() - began, 9)
        until("mc says that it no longer watches", lambda: "error" in lines[-1])

    def test_mc_mirrors_a_whole_store(self) -> None:
        mc, copy = Mc(self.store.url), Store()
        self.addCleanup(copy.kill)
        mc.run("alias", "set", "copy", copy.url, *ROOT)
        self.s3.put_object(Bucket="photos", Key="before")
        self.start(mc, "mirror", "--watch", "--remove", "s", "copy")
        until("the first object is copied", lambda: not code_of(copy.s3.head_object, Bucket="photos", Key="before"))
        probe, new = {"Bucket": "other", "Key": "probe"}, {"Bucket": "new", "Key": "a b/ü+"}
        until("mc listens", lambda: self.s3.put_object(**probe) and not code_of(copy.s3.head_object, **probe))
        self.s3.create_bucket(Bucket="new")
        self.s3.put_object(**new, Body=b"abc")
        until("the new object is copied", lambda: not code_of(copy.s3.head_object, **new))
        self.assertEqual(copy.s3.get_object(**new)["Body"].read(), b"abc")
        self.s3.delete_object(**new)
        self.s3.delete_bucket(Bucket="new")
        until("the bucket is deleted", lambda: code_of(copy.s3.head_bucket, Bucket="new"))

    def test_mc_finds_by_tags_and_metadata(self) -> None:
        mc = Mc(self.store.url)
        self.s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
        for key, value in [("old", "b"), ("old", "c"), ("new", "b")]:
            self.s3.put_object(Bucket="photos", Key=key, Tagging=f"a={value}", Metadata={"my-name": value})
        for words in [("--tags", "a=b"), ("--metadata", "X-Amz-Meta-My-Name=b")]:
            self.assertEqual(mc.run("find", "s/photos", *words).stdout, "s/photos/new\n")
            self.assertEqual(len(mc.run("find", "s/photos", "--versions", *words).stdout.splitlines()), 2)

    def test_listeners_have_slots_of_their_own(self) -> None:
        streams = [self.listen(f"photos?{CREATED}&ping=1") for _ in range(19)]
        self.assertEqual([stream.status for stream in streams], [200] * 18 + [503])
        self.assertEqual(self.listen(f"photos?{CREATED}", self.store.user("ann", "readwrite")).status, 200)
        self.s3.put_object(Bucket="photos", Key="a")
        for stream in streams:
            stream.close()
        until("a slot is free", lambda: self.listen(f"photos?{CREATED}").status == 200)

    def test_one_that_does_not_read_is_cut_off_alone(self) -> None:
        small = urllib3.PoolManager(timeout=LIMIT, socket_options=[(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)])
        stuck, reading = self.listen(f"photos?{CREATED}", pool=small), records(self.listen(f"photos?{CREATED}"))
        names = [f"{number:04}" + "+" * 1000 for number in range(1500)]
        with ThreadPoolExecutor(4) as pool:
            pool.map(lambda name: self.s3.put_object(Bucket="photos", Key=name, Metadata={"a": "b" * 1900}), names)
            self.assertEqual(len({next(reading)["s3"]["object"]["key"] for _ in names}), len(names))
        until("the connection is reset", lambda: stuck.connection.sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR))
