#!/usr/bin/env -S python3 -B
"""Measures the upkeep of one `lode server` with six disks and objects of 1 KiB.

It times an audit, a drain and the repair of a lost disk without clients. Then it compares the median latency of 8 clients,
who read and write, before and during a drain. LODE_BIN names a program to measure instead of the one that is built here.
"""

import argparse
import base64
import json
import tempfile
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path

import one_machine
import processes
import tools
from many_objects import highest_memory_mib, put
from one_machine import KEY, SECRET, Store


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--objects", type=int, default=1_000_000, help="number of objects (a million)")
    count = parser.parse_args().objects
    processes.exit_on_signals()
    program = tools.lode()
    tools.target().mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=tools.target()) as folder:
        try:
            measure(one_machine.lode(Path(folder, "lode"), f"{tools.network()}.1", 6, program), program, count)
        finally:
            processes.stop_all()


def measure(store: Store, program: Path, count: int) -> None:
    put(store, program, "fill-", count, clients=256)
    disks = [json.loads(path.read_text())["disk"] for path in sorted(store.folder.glob("*/lode.sys/disk.json"))]
    store = restart(store, program, disks=6)
    print(f"audit: {ask(store, '/cluster')['upkeep']['counted']}", flush=True)

    def blobs_on(disk: str) -> int:
        return ask(store, f"/cluster/{disk}/drain")["blobs"]

    def copies_made() -> int:
        return ask(store, "/cluster")["upkeep"]["repair"]["copies_made"]

    def timed(name: str, blobs: int, command: str, is_done: Callable[[], bool]) -> None:
        began, cpu = time.monotonic(), store.cpu_seconds()
        ask(store, command, "POST")
        until(is_done)
        rate, cpu_us = blobs / (time.monotonic() - began), (store.cpu_seconds() - cpu) * 1e6 / blobs
        print(f"{name}: {blobs:,} blobs, {rate:,.0f} a second, {cpu_us:.0f} µs each, {highest_memory_mib(store):.0f} MiB", flush=True)

    def latency_ms(operation: str) -> float:
        return store.bench(program, operation, "--clients=8", "--duration=3s", "--keys=200")["latency_us"]["p50"] / 1000

    timed("drain", blobs_on(disks[5]), f"/cluster/{disks[5]}/drain", lambda: blobs_on(disks[5]) == 0)
    lost = blobs_on(disks[4])
    store = restart(store, program, disks=4)
    # A few of its blobs may be garbage.
    timed("repair", lost, f"/cluster/{disks[4]}/forget", lambda: copies_made() >= 0.999 * lost)
    until(lambda: not ask(store, "/cluster")["upkeep"]["counted"]["outdated"])
    calm, made = {operation: latency_ms(operation) for operation in ("get", "put")}, copies_made()
    ask(store, f"/cluster/{disks[3]}/drain", "POST")
    until(lambda: copies_made() > made)
    for operation, before in calm.items():
        print(f"{operation.upper()}: {before:.2f} ms, during a drain {latency_ms(operation):.2f} ms ({blobs_on(disks[3]):,} blobs left)")


def restart(store: Store, program: Path, disks: int) -> Store:
    """Starts the server again with its first disks, and waits for its first audit."""
    store.processes[0].child.terminate()
    store.processes[0].child.wait()
    store = one_machine.lode(store.folder, store.host, disks, program)
    until(lambda: ask(store, "/cluster")["upkeep"]["counted"] is not None)
    return store


def ask(store: Store, path: str, method: str = "GET") -> dict:
    login = {"Authorization": "Basic " + base64.b64encode(f"{KEY}:{SECRET}".encode()).decode()}
    with urllib.request.urlopen(urllib.request.Request(f"http://{store.host}:9001{path}", headers=login, method=method)) as answer:
        return json.load(answer)


def until(holds: Callable[[], bool]) -> None:
    while not holds():
        time.sleep(0.25)


if __name__ == "__main__":
    main()
