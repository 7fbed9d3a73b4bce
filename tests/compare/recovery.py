#!/usr/bin/env -S python3 -B
"""Measures how `lode server` recovers a lost catalog, with more and more objects of 1 KiB on one disk.

The output has the highest memory of an ordinary start, and time and memory of a start without the catalog. LODE_BIN names a
program to measure instead of the one that is built here.
"""

import argparse
import shutil
import tempfile
import time
from pathlib import Path

import one_machine
import processes
import tools
from many_objects import highest_memory_mib, put


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--objects", type=int, nargs="+", default=[100_000, 500_000], help="numbers of objects (100000 500000)")
    totals = sorted(set(parser.parse_args().objects))
    processes.exit_on_signals()
    program, host = tools.lode(), f"{tools.network()}.1"
    tools.target().mkdir(exist_ok=True)
    print(f"{'objects':>9} {'start':>9} {'recovery':>17}")
    with tempfile.TemporaryDirectory(dir=tools.target()) as folder:
        try:
            store, stored = one_machine.lode(Path(folder, "lode"), host, 1, program), 0
            for total in totals:
                prefix, count, stored = f"fill-{total}-", total - stored, total
                put(store, program, prefix, count, clients=256)
                processes.stop_all()
                ordinary_mib = highest_memory_mib(one_machine.lode(store.folder, host, 1, program))
                processes.stop_all()
                shutil.rmtree(store.folder / "d1/lode.sys/catalog")
                began = time.monotonic()
                store = one_machine.lode(store.folder, host, 1, program)
                seconds, memory_mib = time.monotonic() - began, highest_memory_mib(store)
                store.bench(program, "get", f"--prefix={prefix}", f"--keys={count}", "--size=1KiB", "--stored", "--count=10000")
                print(f"{total:9,} {ordinary_mib:5.0f} MiB {seconds:5.0f} s {memory_mib:5.0f} MiB", flush=True)
        finally:
            processes.stop_all()


if __name__ == "__main__":
    main()
