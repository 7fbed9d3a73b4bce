#!/usr/bin/env -S python3 -B
"""Compares how fast `lode server` and MinIO answer one client and many: requests per second, latency, and CPU time.

    tests/compare/speed.py
    tests/compare/speed.py --chart runtime-smol/docs/performance.svg

Both stores use 4+2 erasure coding in six directories below target/, and Lode keeps three copies of its catalog, as it does on six
separate disks. For each size and number of clients, a store gets new objects, serves them at random, and deletes them. The stores
take turns. CPU time is that of the server while it answers; costs.py also counts the work that a store defers.

The output is Markdown, with the medians of the rounds. Standard error has each measurement. LODE_BIN names a program to measure
instead of the one that is built here.
"""

import argparse
import os
import sys
import tempfile
import time
from collections import defaultdict
from dataclasses import dataclass, fields
from pathlib import Path
from statistics import median

import devices
import one_machine
import processes
import speed_chart
import tools
from cost_rows import KIB, MIB
from costs import empty_trash, is_quiet, table
from one_machine import Store

DISKS = 6
QUIET_WITHIN_SECONDS = 120


@dataclass(frozen=True)
class Load:
    size: str
    size_bytes: int
    clients: int


LOADS = [
    Load("4 KiB", 4 * KIB, clients=1),
    Load("4 KiB", 4 * KIB, clients=64),
    Load("1 MiB", MIB, clients=1),
    Load("1 MiB", MIB, clients=16),
    Load("64 MiB", 64 * MIB, clients=1),
    Load("64 MiB", 64 * MIB, clients=4),
]
LISTING = "LIST 1,000 keys"
LISTING_CLIENTS = [1, 16]
LISTED_OBJECTS = 3000


@dataclass(frozen=True)
class Row:
    request: str
    clients: int


@dataclass(frozen=True)
class Figures:
    per_second: float
    median_ms: float
    p99_ms: float
    cpu_ms: float


class Comparison:
    def __init__(self, program: Path, seconds: int) -> None:
        self.program = program
        self.seconds = seconds
        self.rounds: dict[Row, dict[str, list[Figures]]] = defaultdict(lambda: defaultdict(list))

    def measure_load(self, store: Store, load: Load, prefix: str) -> None:
        objects = [f"--prefix={prefix}", f"--size={load.size_bytes}"]
        timed = f"--duration={self.seconds}s"
        # There are more names than a store can use in that time, so each object is new.
        new_objects = ["--keys=1000000", "--choose=in-turn", "--keep", "--no-verify"]
        count = self.measure(store, Row(f"PUT {load.size}", load.clients), "put", *objects, *new_objects, timed)
        stored = [*objects, f"--keys={count}", "--stored"]
        self.measure(store, Row(f"GET {load.size}", load.clients), "get", *stored, timed)
        self.measure(store, Row(f"DELETE {load.size}", load.clients), "delete", *stored, f"--count={count}")
        # Otherwise MinIO would do this in the middle of a later measurement.
        empty_trash(store)

    def measure(self, store: Store, row: Row, operation: str, *arguments: str) -> int:
        """Records one measurement, and returns the number of its requests."""
        # A few deletions take less CPU time than `bench` can resolve.
        pid = store.processes[0].child.pid
        cpu_before = devices.cpu_seconds(pid)
        result = store.bench(self.program, operation, f"--clients={row.clients}", *arguments)
        cpu_ms = 1000 * (devices.cpu_seconds(pid) - cpu_before) / result["requests"]
        latency = result["latency_us"]
        figures = Figures(result["requests_per_second"], latency["p50"] / 1000, latency["p99"] / 1000, cpu_ms)
        self.rounds[row][store.name].append(figures)
        print(f"{row.request}, {row.clients} clients, {store.name}: {result['requests']} requests, {figures}", file=sys.stderr)
        await_quiet(store)
        return result["requests"]

    def measure_listings(self, stores: list[Store], rounds: int) -> None:
        objects = ["--prefix=listed-", f"--size={4 * KIB}", f"--keys={LISTED_OBJECTS}"]
        for store in stores:
            store.bench(self.program, "put", *objects, f"--count={LISTED_OBJECTS}", "--choose=in-turn", "--keep")
            await_quiet(store)
        for number in range(rounds):
            for clients in LISTING_CLIENTS:
                for store in in_turn(stores, number):
                    self.measure(store, Row(LISTING, clients), "list", *objects, "--stored", f"--duration={self.seconds}s")

    def medians(self, row: Row, store: str) -> Figures:
        rounds = self.rounds[row][store]
        return Figures(*(median(getattr(one, field.name) for one in rounds) for field in fields(Figures)))

    def rows(self) -> list[Row]:
        """The rows of one request follow each other."""
        requests = list(dict.fromkeys(row.request for row in self.rounds))
        return sorted(self.rounds, key=lambda row: (requests.index(row.request), row.clients))

    def print_table(self) -> None:
        lines = []
        for row in self.rows():
            lode = self.medians(row, "Lode")
            minio = self.medians(row, "MinIO")
            lines.append([
                row.request,
                str(row.clients),
                cell(lode.per_second, minio.per_second, is_worse=lode.per_second < minio.per_second),
                cell(lode.median_ms, minio.median_ms, is_worse=lode.median_ms > minio.median_ms),
                cell(lode.p99_ms, minio.p99_ms, is_worse=lode.p99_ms > minio.p99_ms),
                cell(lode.cpu_ms, minio.cpu_ms, is_worse=lode.cpu_ms > minio.cpu_ms),
            ])
        table(["Request", "Clients", "Requests per second", "Median latency, ms", "99th percentile, ms", "CPU time, ms"], lines)

    def chart(self) -> str:
        bars = [
            speed_chart.Bar(row.request, row.clients, self.medians(row, "Lode").per_second, self.medians(row, "MinIO").per_second)
            for row in self.rows()
        ]
        return speed_chart.draw(bars, f"Six directories, 4+2 erasure coding. Servers and clients share {describe_machine()}.")


def cell(lode: float, minio: float, is_worse: bool) -> str:
    """Lode's figure, in bold if it is the worse one, and MinIO's in parentheses."""
    emphasis = "**" if is_worse else ""
    return f"{emphasis}{speed_chart.rounded(lode)}{emphasis} ({speed_chart.rounded(minio)})"


def in_turn(stores: list[Store], round_number: int) -> list[Store]:
    """No store is always the first."""
    return stores[::-1] if round_number % 2 else stores


def await_quiet(store: Store) -> None:
    """Keeps the work that follows one measurement out of the next."""
    devices.write_back(store.folder)
    deadline = time.monotonic() + QUIET_WITHIN_SECONDS
    while not is_quiet(store):
        if time.monotonic() > deadline:
            sys.exit(f"{store.name} still works {QUIET_WITHIN_SECONDS} s after the last request")


def describe_machine() -> str:
    lines = Path("/proc/cpuinfo").read_text().splitlines()
    model = next((line.partition(":")[2].strip() for line in lines if line.startswith("model name")), os.uname().machine)
    return f"{os.cpu_count()} cores ({model})"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3, help="number of rounds (3)")
    parser.add_argument("--seconds", type=int, default=4, help="duration of each measurement of PUT, GET and LIST (4)")
    parser.add_argument("--chart", type=Path, metavar="FILE", help="also draw the requests per second into this SVG file")
    arguments = parser.parse_args()
    if min(arguments.rounds, arguments.seconds) < 1:
        parser.error("--rounds and --seconds must be at least 1")
    processes.exit_on_signals()
    tools.target().mkdir(exist_ok=True)
    comparison = Comparison(tools.lode(), arguments.seconds)
    with tempfile.TemporaryDirectory(dir=tools.target()) as folder:
        try:
            stores = [
                one_machine.lode(Path(folder, "lode"), f"{tools.network()}.1", DISKS, comparison.program, "--catalog-copies=3"),
                one_machine.minio(Path(folder, "minio"), f"{tools.network()}.2", DISKS),
            ]
            for number in range(arguments.rounds):
                for index, load in enumerate(LOADS):
                    for store in in_turn(stores, number):
                        comparison.measure_load(store, load, f"round-{number}-load-{index}-")
            comparison.measure_listings(stores, arguments.rounds)
        finally:
            processes.stop_all()
    comparison.print_table()
    if arguments.chart:
        arguments.chart.write_text(comparison.chart())


if __name__ == "__main__":
    main()
