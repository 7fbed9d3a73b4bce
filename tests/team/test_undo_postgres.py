"""Undo and events with two API servers on PostgreSQL, and moving a history there from SQLite."""

import json
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from harness import free_port, until
from postgres import Cluster, database


class ClusterCase(unittest.TestCase):
    def cluster(self, catalog: str) -> Cluster:
        cluster = Cluster(catalog)
        self.addCleanup(cluster.kill)
        return cluster

    def webhook(self, port: int) -> dict[int, dict[str, Any]]:
        """The objects of the events by their sequencers, in the order in which they first arrive."""
        heard = {}

        class Hook(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                for record in json.loads(self.rfile.read(int(self.headers["Content-Length"]))).get("Records", []):
                    heard.setdefault(int(record["s3"]["object"]["sequencer"], 16), record["s3"]["object"])
                self.send_response_only(204)
                self.end_headers()

        server = ThreadingHTTPServer(("127.0.0.1", port), Hook)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return heard


class UndoTest(ClusterCase):
    def test_writers_race_and_all_is_told_kept_and_undone(self) -> None:
        cluster, port = self.cluster(database("races")), free_port()
        heard = self.webhook(port)
        cluster.bucket("photos", 3600)
        before, then = cluster.fill("photos"), cluster.moment()
        cluster.notify("photos", port)
        # Eight writers meet on each key, also on those that have no row yet.
        keys = [*before, *(f"new{number}" for number in range(12))]

        def write(number: int) -> None:
            cluster.both[number % 2].put_object(Bucket="photos", Key=keys[number // 8], Body=b"x" * number)

        with ThreadPoolExecutor(8) as pool:
            list(pool.map(write, range(8 * len(keys))))
        after, later = cluster.content("photos"), cluster.moment()
        self.assertEqual(cluster.windows()[0]["kept"]["versions"], len(before) + 7 * len(keys))
        until("all writes are told", lambda: len(heard) == 8 * len(keys))
        for key in keys[len(before) :]:
            numbers = [number for number, one in heard.items() if one["key"] == key]
            self.assertEqual((numbers, heard[numbers[-1]]["size"]), (sorted(numbers), len(after[key])))

        cluster.destroy("photos")
        until("all removals are told", lambda: len(heard) == 9 * len(keys))
        for time, content in [(then, before), (later, after), (then, before)]:
            self.assertEqual(cluster.content("photos", time), content)
            cluster.undo("photos", time)
            self.assertEqual(cluster.content("photos"), content)

    def test_a_history_and_its_events_move_from_sqlite(self) -> None:
        cluster, port = self.cluster("sqlite:catalog.db"), free_port()
        cluster.bucket("photos", 3600)
        cluster.notify("photos", port)
        before, then = cluster.fill("photos"), cluster.moment()
        cluster.destroy("photos")
        cluster.stop()
        self.assertIn("still kept", cluster.go_back())
        cluster.catalog = database("moved")
        cluster.lode("catalog", "move", "--catalog", "sqlite:catalog.db", "--to", cluster.catalog)
        self.assertIn("still kept", cluster.go_back())
        heard = self.webhook(port)
        cluster.start()
        until("the events from before are told", lambda: len(heard) == 2 * len(before))
        cluster.undo("photos", then)
        self.assertEqual(cluster.content("photos"), before)
        self.assertEqual(cluster.s3.head_object(Bucket="photos", Key=min(before))["Metadata"], {"of": "ada"})
