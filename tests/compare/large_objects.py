#!/usr/bin/env -S python3 -B
"""Compares `lode server` with MinIO: large objects over S3, with one disk and with six as 4+2.

In each round, 2 clients store new objects of 64 MiB in parts of 16 MiB, and read them: first from the disk, and then
three more times, from the page cache if the store uses it. The stores take turns.
The output has medians of the rounds. "CPU" is the time of a store for one object, and "share" is its ratio to MinIO's in
the same round. Then Lode loses disks, and gets many uploads at once. LODE_BIN names a program to measure instead of the
one that is built here.
"""

import argparse
import contextlib
import os
import shutil
import tempfile
import time
from collections import defaultdict
from pathlib import Path
from statistics import median

import one_machine
import processes
import tools
from many_objects import highest_memory_mib
from one_machine import Store
from upkeep import ask, restart, until

OBJECTS, SIZE_MIB = 12, 64
OPERATIONS = {
    "PUT": ["put", f"--count={OBJECTS}", "--part-size=16MiB", "--keep", "--no-verify"],
    "first GET": ["get", f"--count={OBJECTS}", "--stored"],
    "later GET": ["get", f"--count={3 * OBJECTS}", "--stored"],
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--disks", type=int, nargs="+", choices=[1, 6], default=[1, 6], help="numbers of disks (both)")
    parser.add_argument("--rounds", type=int, default=5, help="number of rounds (5)")
    arguments = parser.parse_args()
    processes.exit_on_signals()
    program = tools.lode()
    tools.target().mkdir(exist_ok=True)
    for disks in arguments.disks:
        with tempfile.TemporaryDirectory(dir=tools.target()) as folder:
            try:
                lode = one_machine.lode(Path(folder, "lode"), f"{tools.network()}.{disks}0", disks, program)
                minio = one_machine.minio(Path(folder, "minio"), f"{tools.network()}.{disks}1", disks)
                print(f"\n{f'disks: {disks}':16} {'CPU':>9} {'share':>6} {'MiB/s':>6}")
                compare([lode, minio], program, arguments.rounds)
                if disks > 1:
                    strain(lode, program)
            finally:
                processes.stop_all()


def run(store: Store, program: Path, operation: str, number: int) -> dict:
    objects = [f"--prefix=round-{number}-", f"--keys={OBJECTS}", f"--size={SIZE_MIB}MiB", "--choose=in-turn", "--clients=2"]
    os.sync()
    if operation == "first GET":
        evict(store)
    return store.bench(program, *OPERATIONS[operation], *objects)


def evict(store: Store) -> None:
    """Drops the large files of a store from the page cache."""
    for path in store.folder.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            if path.stat().st_size >= 4 << 20:
                with path.open("rb") as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def mib_per_second(rounds: list[dict]) -> float:
    return SIZE_MIB * median(result["requests_per_second"] for result in rounds)


def compare(stores: list[Store], program: Path, count: int) -> None:
    results = defaultdict(list)
    for number in range(count):
        for operation in OPERATIONS:
            for store in stores:
                results[operation, store.name].append(run(store, program, operation, number))
    for (operation, name), rounds in results.items():
        share = median(own["cpu_us"] / other["cpu_us"] for own, other in zip(rounds, results[operation, "MinIO"], strict=True))
        cpu_ms = median(result["cpu_us"] for result in rounds) / 1000
        print(f"{operation:9} {name:6} {cpu_ms:6.0f} ms {share:6.2f} {mib_per_second(rounds):6.0f}")
    for store in stores:
        print(f"{store.name}: {store.disk_usage()[0] / (count * OBJECTS * SIZE_MIB << 20):.3f} bytes of disk for a byte", flush=True)


def strain(store: Store, program: Path) -> None:
    """Reads without two disks, replaces one, and takes 100 uploads at once."""
    for disks in (6, 4):
        store = restart(store, program, disks)
        for operation in ("first GET", "later GET"):
            rounds = [run(store, program, operation, 0) for _ in range(5)]
            print(f"{operation} with {disks} disks: {mib_per_second(rounds):.0f} MiB/s", flush=True)
    processes.stop_all()
    shutil.rmtree(store.folder / "d6")
    store = one_machine.lode(store.folder, store.host, 6, program, "--repair-rate=10GiB")

    def rebuilt_mib() -> float:
        return ask(store, "/cluster")["upkeep"]["repair"]["bytes_copied"] / (1 << 20)

    lost_mib = store.disk_usage()[0] / 5 / (1 << 20)
    until(lambda: rebuilt_mib() > 0)
    began, first_mib = time.monotonic(), rebuilt_mib()
    until(lambda: rebuilt_mib() > 0.9 * lost_mib)
    print(f"a disk is rebuilt at {(rebuilt_mib() - first_mib) / (time.monotonic() - began):.0f} MiB/s", flush=True)
    store = restart(store, program, 6)
    before = store.disk_usage()[0]
    store.bench(program, "put", "--clients=100", "--keys=100", "--count=100", "--choose=in-turn", "--size=32MiB", "--keep", "--no-verify")
    stored = (store.disk_usage()[0] - before) / (3200 << 20)
    print(f"100 uploads at once: {highest_memory_mib(store):.0f} MiB of memory, {stored:.2f} bytes of disk for a byte")


if __name__ == "__main__":
    main()
