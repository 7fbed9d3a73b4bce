"""Measures what undo windows and events cost `lode server`: small PUTs, an undo of deletions, and pages of a view.

Run it with target/python/bin/python3, which `tests/run team` sets up. LODE_BIN names a program other than target/release/lode.
"""

import argparse
import json
import os
import shutil
import socketserver
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).parents[1] / "team"))
import harness
from harness import LODE, ROOT, Store, signed, until

# Seconds of the server's processor time, and of wall time.
Cost = tuple[float, float]


class Hook(socketserver.StreamRequestHandler):
    """A webhook that takes little of the machine."""

    def handle(self) -> None:
        length = 0
        with suppress(ConnectionError):
            for line in self.rfile:
                if line.lower().startswith(b"content-length:"):
                    length = int(line[15:])
                elif line == b"\r\n":
                    self.rfile.read(length)
                    self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")


@contextmanager
def running(program: str, disks: int, *, has_window: bool) -> Iterator[Store]:
    harness.LODE = program
    store = Store(*(f"d{number}" for number in range(disks)), "--buckets=bench", *["--default-undo=7d"] * has_window)
    try:
        yield store
    finally:
        store.kill()
        shutil.rmtree(store.folder)


def measure(store: Store, work: Callable[[], object]) -> Cost:
    def clocks() -> Cost:
        fields = Path(f"/proc/{store.child.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK"), time.monotonic()

    began = clocks()
    work()
    ended = clocks()
    return ended[0] - began[0], ended[1] - began[1]


def show(what: str, cost: Cost, base: Cost) -> None:
    cells = [f"{one:8.2f} s {one / other if other else float('nan'):5.2f}x" for one, other in zip(cost, base, strict=True)]
    print(f"{what:48}", *cells, flush=True)


def bench(store: Store, workload: str, count: int, size: str) -> None:
    words = ["--s3", f"{store.url}/bench", "--prefix=k", "--choose=in-turn", "-n", count, "-k", count, "--size", size]
    key = {"AWS_ACCESS_KEY_ID": ROOT[0], "AWS_SECRET_ACCESS_KEY": ROOT[1]}
    store.lode("bench", workload, *words, "--keep", *["--stored"] * (workload == "delete"), variables=key)


def put(store: Store, count: int, hook: str | None) -> Cost:
    """Writes new objects, and overwrites them. The processor time includes the delivery of all events."""
    if hook:
        store.admin("PUT", "add-target", {"url": hook}, name="hook")
        rule = {"QueueArn": "arn:minio:sqs::hook:webhook", "Events": ["s3:ObjectCreated:*"]}
        store.s3.put_bucket_notification_configuration(Bucket="bench", NotificationConfiguration={"QueueConfigurations": [rule]})

    def is_delivered() -> bool:
        return not hook or store.admin("GET", "targets")["targets"][0]["backlog"] == 0

    processor, wall = measure(store, lambda: [bench(store, "put", count // 2, "4KiB") for _ in range(2)])
    return processor + measure(store, lambda: until("all is delivered", is_delivered, 600))[0], wall


def compare_puts(options: argparse.Namespace) -> None:
    server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Hook)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_address[1]}/"
    kinds = {"before": (str(options.before.resolve()), False, None)} if options.before else {}
    kinds |= {"neither": (LODE, False, None), "window": (LODE, True, None), "window and webhook": (LODE, True, url)}
    costs: dict[str, list[Cost]] = {name: [] for name in kinds}
    for name, (program, has_window, hook) in list(kinds.items()) * options.rounds:
        with running(program, options.disks, has_window=has_window) as store:
            costs[name].append(put(store, options.puts, hook))
    medians = [(statistics.median(one[0] for one in some), statistics.median(one[1] for one in some)) for some in costs.values()]
    for name, cost in zip(kinds, medians, strict=True):
        show(f"{options.puts} PUTs of 4 KiB, {name}", cost, medians[0])


def list_pages(store: Store, bucket: str, pages: int) -> None:
    for _ in range(pages):
        assert b"<Key>" in signed("GET", f"{store.url}/{bucket}?list-type=2").data


def memory_mib(pid: int) -> int:
    """Without mapped files. A process that has ended has none."""
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return sum(int(line.split()[1]) for line in lines if line.startswith("RssAnon:")) >> 10


def undo_deletions(store: Store, count: int, pages: int) -> None:
    written = measure(store, partial(bench, store, "put", count, "1KiB"))
    ordinary = measure(store, partial(list_pages, store, "bench", pages))
    then = store.admin("GET", "undo-windows")["now"]
    view = partial(list_pages, store, store.admin("GET", "view-name", bucket="bench", at=then)["name"], pages)
    views = {"unchanged": measure(store, view)}
    deleted = measure(store, partial(bench, store, "delete", count, "1KiB"))
    views["deleted"] = measure(store, view)
    samples = [(memory_mib(store.child.pid), 0)]

    def undo() -> None:
        known = {"LODE_SERVER": store.console, "LODE_ACCESS_KEY": ROOT[0], "LODE_SECRET_KEY": ROOT[1]}
        with subprocess.Popen([LODE, "undo", "s3://bench", "--to", then, "--yes", "--json"], env=known, stdout=subprocess.PIPE) as child:
            while child.poll() is None:
                samples.append((memory_mib(store.child.pid), memory_mib(child.pid)))
                time.sleep(0.02)
            told = json.loads(child.communicate()[0])
        assert child.returncode == 0 and told["done"]["counts"]["restore"] == count, told

    for what, cost in {"written": written, "deleted": deleted, "planned and undone": measure(store, undo)}.items():
        show(f"{count} objects of 1 KiB {what}", cost, written)
    server, command = map(max, zip(*samples, strict=True))
    print(f"  memory: server {samples[0][0]} MiB before the undo, at most {server} MiB in it; command {command} MiB")
    show(f"{pages} pages of the bucket", ordinary, ordinary)
    for what, cost in (views | {"restored": measure(store, view)}).items():
        show(f"{pages} pages of a view, objects {what} since", cost, ordinary)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--before", type=Path, help="an earlier release to compare PUTs with")
    parser.add_argument("--disks", type=int, default=1, help="number of disks (1)")
    parser.add_argument("--puts", type=int, default=40_000, help="PUTs in a round, of which half overwrite; 0 for none (40000)")
    parser.add_argument("--rounds", type=int, default=3, help="rounds of PUTs, whose median counts (3)")
    parser.add_argument("--deletions", type=int, nargs="*", default=[100_000, 1_000_000], help="numbers to undo (100000 1000000)")
    parser.add_argument("--pages", type=int, default=200, help="listings of 1,000 keys (200)")
    options = parser.parse_args()
    print(f"{'':48} {'processor':>17} {'wall':>17}")
    if options.puts:
        compare_puts(options)
    for count in options.deletions:
        with running(LODE, options.disks, has_window=True) as store:
            undo_deletions(store, count, options.pages)


if __name__ == "__main__":
    main()
