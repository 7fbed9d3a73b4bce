#!/usr/bin/env -S python3 -B
"""Fills one `lode server` with objects of 1 KiB, and measures it at each tenfold number, from 100,000 on.

The output has the CPU time of the server for a request of 64 S3 clients (medians of 3 rounds), its highest memory, its
bytes on the disk, and the time from a start after `kill -9` until it has served a read. Ten million objects need 20 GiB.
LODE_BIN names a program to measure instead of the one that is built here.
"""

import argparse
import re
import tempfile
import time
from pathlib import Path
from statistics import median

import one_machine
import processes
import tools
from one_machine import Store

ROUNDS, REQUESTS, PAGES = 3, 20_000, 300


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--objects", type=int, default=10_000_000, help="number of objects at the end (10 million)")
    most = parser.parse_args().objects
    processes.exit_on_signals()
    program, host = tools.lode(), f"{tools.network()}.1"
    tools.target().mkdir(exist_ok=True)
    print(f"{'objects':>11} {'PUT':>9} {'GET':>9} {'page':>9} {'memory':>9} {'disk':>13} {'inodes':>7} {'start':>7}")
    with tempfile.TemporaryDirectory(dir=tools.target()) as folder:
        try:
            store, stored = one_machine.lode(Path(folder, "lode"), host, 1, program), 0
            while stored < most:
                total = max(stored + 100_000, min(10 * stored, most))
                # Reads choose among the objects of this step, which are nine tenths of all.
                prefix, count = f"fill-{total}-", total - stored - ROUNDS * REQUESTS
                put(store, program, prefix, count, clients=256)
                objects = [f"--prefix={prefix}", f"--keys={count}", "--size=1KiB", "--stored", "--clients=64"]
                gets = median(store.bench(program, "get", *objects, f"--count={REQUESTS}")["cpu_us"] for _ in range(ROUNDS))
                pages = median(store.bench(program, "list", *objects, f"--count={PAGES}")["cpu_us"] for _ in range(ROUNDS))
                puts = median(put(store, program, f"more-{total}-{number}-", REQUESTS, clients=64) for number in range(ROUNDS))
                memory_mib, stored = highest_memory_mib(store), total
                processes.stop_all()
                disk_bytes, inodes = store.disk_usage()
                began = time.monotonic()
                store = one_machine.lode(store.folder, host, 1, program)
                store.bench(program, "get", *objects, "--count=64")
                costs = f"{puts:6.0f} µs {gets:6.0f} µs {pages:6.0f} µs {memory_mib:5.0f} MiB"
                print(f"{total:11,} {costs} {disk_bytes / total:6.0f} B each {inodes:7} {time.monotonic() - began:5.1f} s", flush=True)
        finally:
            processes.stop_all()


def put(store: Store, program: Path, prefix: str, count: int, clients: int) -> float:
    objects = [f"--prefix={prefix}", f"--keys={count}", f"--count={count}", "--size=1KiB", "--choose=in-turn"]
    return store.bench(program, "put", *objects, f"--clients={clients}", "--keep", "--no-verify")["cpu_us"]


def highest_memory_mib(store: Store) -> float:
    status = Path(f"/proc/{store.processes[0].child.pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) / 1024


if __name__ == "__main__":
    main()
