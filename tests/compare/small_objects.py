#!/usr/bin/env -S python3 -B
"""Compares `lode server` with MinIO and Garage: small objects over S3, with one disk and with six.

In each round, 64 clients store new objects, read each of them twice, and delete them. The stores take turns. The output has
medians of the rounds. "CPU" is the time of all processes of a store for one request, and "share" is its ratio to MinIO's
in the same round. "later" is what a store uses for each request in the pause that follows. LODE_BIN names a program to
measure instead of the one that is built here.
"""

import argparse
import os
import tempfile
import time
from collections import defaultdict
from pathlib import Path
from statistics import median

import one_machine
import processes
import tools
from one_machine import Store

PEERS = {"minio": one_machine.minio, "garage": one_machine.garage}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--disks", type=int, nargs="+", choices=[1, 6], default=[1, 6], help="numbers of disks (both)")
    parser.add_argument("--peers", nargs="*", choices=list(PEERS), default=list(PEERS), help="the other stores (both)")
    parser.add_argument("--rounds", type=int, default=3, help="number of rounds (3)")
    parser.add_argument("--objects", type=int, default=5000, help="number of objects in a round (5000)")
    parser.add_argument("--size", default="4KiB", help="size of the objects (4KiB)")
    parser.add_argument("--pause", type=float, default=12, help="seconds after writes, for work that a store puts off (12)")
    arguments = parser.parse_args()
    processes.exit_on_signals()
    program = tools.lode()
    tools.target().mkdir(exist_ok=True)
    for disks in arguments.disks:
        with tempfile.TemporaryDirectory(dir=tools.target()) as folder:
            try:
                hosts = (f"{tools.network()}.{10 * disks + number}" for number in range(3))
                stores = [one_machine.lode(Path(folder, "lode"), next(hosts), disks, program)]
                stores += [PEERS[name](Path(folder, name), next(hosts), disks) for name in arguments.peers]
                report(disks, measure(stores, program, arguments))
            finally:
                processes.stop_all()


def measure(stores: list[Store], program: Path, arguments: argparse.Namespace) -> dict[tuple[str, str], list[dict]]:
    """The results of the rounds, by operation and store."""
    results, count = defaultdict(list), arguments.objects
    steps = {
        "put": [f"--count={count}", "--keep", "--no-verify"],
        "get": [f"--count={2 * count}", "--stored"],
        "delete": [f"--count={count}", "--stored"],
    }
    for number in range(arguments.rounds):
        objects = [f"--prefix=round-{number}-", f"--keys={count}", f"--size={arguments.size}", "--choose=in-turn", "--clients=64"]
        for operation, more in steps.items():
            ends = []
            for store in stores:
                results[operation, store.name].append(store.bench(program, operation, *objects, *more))
                ends.append(store.cpu_seconds())
            if operation != "get":
                os.sync()
                time.sleep(arguments.pause)
                for store, end in zip(stores, ends, strict=True):
                    results[operation, store.name][-1]["later_us"] = (store.cpu_seconds() - end) * 1e6 / count
    return results


def report(disks: int, results: dict[tuple[str, str], list[dict]]) -> None:
    print(f"\n{f'disks: {disks}':15} {'CPU':>9} {'share':>6} {'later':>9} {'a second':>9} {'latency':>10}")
    for (operation, name), rounds in results.items():
        shares = [own["cpu_us"] / other["cpu_us"] for own, other in zip(rounds, results.get((operation, "MinIO"), []), strict=False)]
        share = f"{median(shares):.2f}" if shares else ""
        later = f"{median(result['later_us'] for result in rounds):.0f} µs" if operation != "get" else ""
        cpu, rate = (median(result[figure] for result in rounds) for figure in ("cpu_us", "requests_per_second"))
        latency = median(result["latency_us"]["p50"] for result in rounds) / 1000
        print(f"{operation.upper():7} {name:7} {cpu:6.0f} µs {share:>6} {later:>9} {rate:9,.0f} {latency:7.1f} ms", flush=True)


if __name__ == "__main__":
    main()
