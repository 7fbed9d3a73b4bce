#!/usr/bin/env -S python3 -B
"""Measures the parts of a small request that only one thread can do at a time, and predicts what a larger machine serves.

These parts are the thread that writes the SQLite catalog, and the decisions of the API server, which share one lock. In each
round, 64 clients store new objects of 4 KiB and read each of them twice. The output has medians of the rounds.

The prediction is an upper bound for cores of this speed: it leaves out the waits for the disk and for the lock. The time under
the lock is wall time, so use a quiet machine. LODE_BIN names a program to measure instead of the one that is built here.
"""

import argparse
import base64
import contextlib
import tempfile
import urllib.request
from pathlib import Path
from statistics import median

import one_machine
import processes
import tools
from one_machine import Store

ALL, CATALOG, LOCK = "all threads", "the catalog's thread", "under the lock"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--disks", type=int, choices=[1, 6], default=1, help="number of disks (1)")
    parser.add_argument("--rounds", type=int, default=5, help="number of rounds (5)")
    parser.add_argument("--objects", type=int, default=8000, help="number of objects in a round (8000)")
    parser.add_argument("--cores", type=int, default=16, help="number of cores to predict for (16)")
    arguments = parser.parse_args()
    processes.exit_on_signals()
    program, count = tools.lode(), arguments.objects
    steps = {"put": [f"--count={count}", "--keep", "--no-verify"], "get": [f"--count={2 * count}", "--stored"]}
    results: dict[str, list[dict[str, float]]] = {operation: [] for operation in steps}
    tools.target().mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=tools.target()) as folder:
        try:
            store = one_machine.lode(Path(folder, "lode"), f"{tools.network()}.10", arguments.disks, program)
            for number in range(arguments.rounds):
                objects = [f"--prefix=round-{number}-", f"--keys={count}", "--choose=in-turn", "--clients=64"]
                for operation, more in steps.items():
                    before = seconds(store)
                    requests = store.bench(program, operation, *objects, *more)["requests"]
                    results[operation].append({part: (used - before[part]) / requests for part, used in seconds(store).items()})
        finally:
            processes.stop_all()
    for operation, rounds in results.items():
        report(operation, {part: median(each[part] for each in rounds) for part in rounds[0]}, arguments.cores)


def seconds(store: Store) -> dict[str, float]:
    """The time that each part has used so far. An older program does not tell the time under its lock."""
    used = {ALL: store.cpu_seconds(), CATALOG: 0.0}
    for thread in Path(f"/proc/{store.processes[0].child.pid}/task").iterdir():
        with contextlib.suppress(OSError):  # The thread has just ended.
            if (thread / "comm").read_text() == "catalog\n":
                used[CATALOG] += int((thread / "schedstat").read_text().split()[0]) / 1e9
    key = base64.b64encode(f"{one_machine.KEY}:{one_machine.SECRET}".encode()).decode()
    request = urllib.request.Request(f"http://{store.host}:9001/metrics", headers={"Authorization": f"Basic {key}"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as metrics:
        for line in metrics:
            if line.startswith(b"lode_deciding_seconds_total "):
                used[LOCK] = float(line.split()[1])
    return used


def report(operation: str, used: dict[str, float], cores: int) -> None:
    parts = [part for part in used if operation == "put" or part != CATALOG]
    limits = {part: (cores if part == ALL else 1) / used[part] for part in parts}
    print(f"\n{operation.upper():22} {'time':>10} {'share':>7} {'allows a second':>16}")
    for part, limit in limits.items():
        print(f"{part:22} {used[part] * 1e6:7.1f} µs {used[part] / used[ALL]:7.1%} {round(limit, -2):16,.0f}")
    print(f"prediction for {cores} cores: at most {round(min(limits.values()), -2):,.0f} a second")


if __name__ == "__main__":
    main()
