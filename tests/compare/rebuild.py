#!/usr/bin/env -S python3 -B
"""Measures how fast `lode server` rebuilds one of six disks, with objects of 64 MiB as 4+2, and what clients notice.

A disk is replaced three times: without clients, while 8 clients read small objects, and while they write such. The usual
latency is the mean of the medians right before and after the rebuild. LODE_BIN names a program to measure instead of
the one that is built here.
"""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import devices
import one_machine
import processes
import tools
from one_machine import BUCKET, CLIENT, KEY, SECRET, Store
from upkeep import ask, until

SMALL = ["--prefix=small-", "--keys=100", "--size=4KiB", "--clients=8"]
CLIENTS = {"none": [], "GET": ["get", *SMALL, "--stored"], "PUT": ["put", *SMALL, "--keep", "--no-verify"]}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--objects", type=int, default=32, help="number of large objects (32)")
    parser.add_argument("--clients", nargs="+", choices=CLIENTS, default=list(CLIENTS), help="what clients do (each in turn)")
    arguments = parser.parse_args()
    processes.exit_on_signals()
    program, count = tools.lode(), arguments.objects
    tools.target().mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=tools.target()) as folder:
        try:
            store = one_machine.lode(Path(folder, "lode"), f"{tools.network()}.1", 6, program)
            fill = ["put", "--choose=in-turn", "--keep", "--no-verify"]
            store.bench(program, *fill, f"--keys={count}", f"--count={count}", "--size=64MiB", "--part-size=16MiB", "--clients=2")
            store.bench(program, *fill, *SMALL, "--count=100")
            for name in arguments.clients:
                # The rebuild may begin as soon as the server runs with the new disk.
                before_us = usual_us(store, program, CLIENTS[name]) if CLIENTS[name] else 0
                store, lost = replace_disk(store, program)
                print(f"clients: {name:4}  {measure(store, program, lost, 16 * count, CLIENTS[name], before_us)}", flush=True)
        finally:
            processes.stop_all()


def replace_disk(store: Store, program: Path) -> tuple[Store, str]:
    """Also returns the id of the old disk."""
    store.processes[0].child.terminate()
    store.processes[0].child.wait()
    *kept, old = sorted(store.folder.glob("d*"))
    lost = json.loads((old / "lode.sys/disk.json").read_text())["disk"]
    shutil.rmtree(old)
    new = old.with_name(f"{old.name}-new")
    new.mkdir()
    devices.evict(store.folder)
    command = [program, "server", *kept, new, f"--address={store.host}:9000", f"--console-address={store.host}:9001"]
    process = processes.Process("lode", command, store.folder.parent, {"LODE_ROOT_KEY": KEY, "LODE_ROOT_SECRET": SECRET})
    process.wait_until_listening(store.host, 9001)
    store = Store(store.name, store.host, store.folder, [process])
    until(lambda: ask(store, "/cluster")["upkeep"]["counted"] is not None)
    return store, lost


def usual_us(store: Store, program: Path, clients: list[str]) -> float:
    return store.bench(program, *clients, "--duration=3s")["latency_us"]["p50"]


def measure(store: Store, program: Path, lost: str, lost_mib: int, clients: list[str], before_us: float) -> str:
    def rebuilt_mib() -> float:
        return ask(store, "/cluster")["upkeep"]["repair"]["bytes_copied"] / (1 << 20)

    def rebuild() -> str:
        began, first_mib = time.monotonic(), rebuilt_mib()
        if first_mib > lost_mib / 2:
            sys.exit(f"{first_mib:.0f} of {lost_mib} MiB were rebuilt before the measurement began: use more --objects")
        ask(store, f"/cluster/{lost}/forget", "POST")
        until(lambda: rebuilt_mib() >= lost_mib)
        return f"{(lost_mib - first_mib) / (time.monotonic() - began):4.0f} MiB/s"

    if not clients:
        return rebuild()
    command = [program, "bench", *clients, "--duration=1h", "--json", f"--s3=http://{store.host}:9000/{BUCKET}"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env={**os.environ, **CLIENT}) as bench:
        try:
            speed = rebuild()
        finally:
            bench.send_signal(signal.SIGINT)
        result = json.loads(bench.communicate()[0])["operations"][0]
    if result["errors"]:
        sys.exit(f"requests have failed during the rebuild: {result}")
    median_us, after_us = result["latency_us"]["p50"], usual_us(store, program, clients)
    ratio = 2 * median_us / (before_us + after_us)
    return f"{speed}, median {median_us:.0f} µs: {ratio:.2f} times the usual ({before_us:.0f} µs before, {after_us:.0f} µs after)"


if __name__ == "__main__":
    main()
