#!/usr/bin/env -S python3 -B
"""Measures `lode server` with six disks and objects of 64 MiB under strain: it loses disks, and gets many uploads at once.

`costs.py` compares the healthy store with MinIO. LODE_BIN names a program to measure instead of the one that is built here.
"""

import argparse
import os
import shutil
import tempfile
import time
from pathlib import Path
from statistics import median

import devices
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
    parser.parse_args()
    processes.exit_on_signals()
    program = tools.lode()
    tools.target().mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=tools.target()) as folder:
        try:
            store = one_machine.lode(Path(folder, "lode"), f"{tools.network()}.1", 6, program)
            for number in range(5):
                run(store, program, "PUT", number)
            strain(store, program)
        finally:
            processes.stop_all()


def run(store: Store, program: Path, operation: str, number: int) -> dict:
    objects = [f"--prefix=round-{number}-", f"--keys={OBJECTS}", f"--size={SIZE_MIB}MiB", "--choose=in-turn", "--clients=2"]
    os.sync()
    if operation == "first GET":
        devices.evict(store.folder)
    return store.bench(program, *OPERATIONS[operation], *objects)


def mib_per_second(rounds: list[dict]) -> float:
    return SIZE_MIB * median(result["requests_per_second"] for result in rounds)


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
