#!/usr/bin/env -S python3 -B
"""Compares what work over S3 costs `lode server` and MinIO: processor time, requests to the device, and memory.

    tests/compare/costs.py                                    all rows
    tests/compare/costs.py put-1m --stores lode --on ext4 --rounds 1 --perf put.perf

The stores take turns. A row ends when the store has done what it puts off (labels, garbage, compaction), `find` has emptied
MinIO's trash, and the file system is synced. Meanwhile other rows run, on servers and devices of their own. The folders of a
store share a device. Processor time is that of the server, the journal, `find` and the sync, without the kernel's shared workers.
What the idle server would have taken during the wait is subtracted, since the wait is much longer than the load.
The devices are loop devices, and need root. `--on folder` does without them, and counts no requests.

The output is Markdown. It has medians of the rounds, for one object. A share is the ratio to MinIO in the same round.
Standard error has each measurement. LODE_BIN names a program to measure instead of the one that is built here.
"""

import argparse
import contextlib
import fcntl
import itertools
import os
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path
from statistics import median

import devices
import one_machine
import processes
import tools
from cost_rows import MIB, SERIES, Objects, Row, Series
from many_objects import highest_memory_mib
from one_machine import Store
from upkeep import ask

ROWS = [row.name for series in SERIES for row in series.rows] + ["memory"]
STORES = {"lode": "Lode", "minio": "MinIO", "garage": "Garage"}
PLACES = {"ext4": "ext4 without a journal", "journal": "ext4 with a journal", "folder": "a folder"}
SERIES_AT_ONCE = 6
# A data server compacts at the second review after its last write.
COMPACTION_SECONDS = 11
HEARTBEAT_SECONDS = 5
SETTLING_SECONDS = 300

Figures = dict[str, float]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", nargs="*", default=ROWS, metavar="ROW", help=f"{', '.join(ROWS)} (all)")
    parser.add_argument("--stores", nargs="+", choices=list(STORES), default=["lode", "minio"], help="the stores (lode minio)")
    parser.add_argument("--previous", type=Path, metavar="PROGRAM", help="another `lode` to measure, too")
    parser.add_argument("--disks", type=int, nargs="+", choices=[1, 6], help="numbers of disks (6; some rows both)")
    parser.add_argument("--on", nargs="+", choices=list(PLACES), default=["ext4", "journal"], help="file systems (ext4 journal)")
    parser.add_argument("--rounds", type=int, default=3, help="number of rounds (3)")
    parser.add_argument("--scale", type=int, default=1, help="factor for the number of objects (1)")
    parser.add_argument("--no-wait", action="store_true", help="do not wait for the work that a store puts off")
    parser.add_argument("--perf", type=Path, metavar="FILE", help="write a profile of Lode in the last round of one row")
    parser.add_argument("--lock", type=Path, metavar="FILE", help="take turns with other runs that lock this file")
    arguments = parser.parse_args()
    if unknown := set(arguments.rows) - set(ROWS):
        parser.error(f"there is no row {min(unknown)}; choose from {', '.join(ROWS)}")
    if min(arguments.rounds, arguments.scale) < 1:
        parser.error("--rounds and --scale must be at least 1")
    if arguments.perf and (len(arguments.rows) > 1 or len(plan(arguments)) != 1):
        parser.error("--perf needs one row other than `memory`, and one value each for --on and --disks")
    if "garage" in arguments.stores and {"put-version", "delete-objects", "put-64m-tls", "memory"} & set(arguments.rows):
        parser.error("with Garage, name the rows, and leave out `memory` and those with versions or TLS")
    processes.exit_on_signals()
    if arguments.on != ["folder"]:
        devices.keep_mounts_private()
    tools.target().mkdir(exist_ok=True)
    # Otherwise several threads would install it at once.
    for name in set(arguments.stores) - {"lode"}:
        one_machine.program_of(name)
    with tempfile.TemporaryDirectory(dir=tools.target()) as folder:
        Comparison(arguments, Path(folder)).run()


def plan(arguments: argparse.Namespace) -> list[tuple[Series, str, int]]:
    """The series to run, each with its place and its number of disks."""
    chosen = [series for series in SERIES if any(row.name in arguments.rows for row in series.rows)]
    return [
        (series, place, disks)
        for place in arguments.on
        for series in chosen
        for disks in arguments.disks or (series.disks if place == arguments.on[0] else [6])
    ]


class Comparison:
    def __init__(self, arguments: argparse.Namespace, folder: Path) -> None:
        self.arguments, self.folder, self.program = arguments, folder, tools.lode()
        self.names = [STORES[name] for name in arguments.stores] + (["previous"] if arguments.previous else [])
        self.numbers = itertools.count(1)
        # The rounds by place, disks, row and store.
        self.results: dict[tuple[str, int, Row, str], list[Figures]] = defaultdict(list)

    def run(self) -> None:
        with ThreadPoolExecutor(SERIES_AT_ONCE) as threads:
            try:
                series = [threads.submit(self.measure, *job) for job in plan(self.arguments)]
                memory = {name: threads.submit(self.memory, name) for name in self.names if "memory" in self.arguments.rows}
                for done in as_completed([*series, *memory.values()]):
                    done.result()
            finally:
                threads.shutdown(wait=False, cancel_futures=True)
                processes.stop_all()
        for place, jobs in itertools.groupby(plan(self.arguments), lambda job: job[1]):
            self.report(place, [(disks, row) for series, _, disks in jobs for row in series.rows if row.name in self.arguments.rows])
        if memory:
            heads = ["", "processor, idle", "memory, idle", "with 100 uploads of 16 MiB"]
            table(heads, [[name, *memory[name].result()] for name in self.names])

    @contextlib.contextmanager
    def turn(self) -> Iterator[None]:
        """Only one store at a time is under load."""
        with (self.arguments.lock or self.folder / "lock").open("a") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            yield

    @contextlib.contextmanager
    def store(self, name: str, place: str, disks: int, has_tls: bool = False) -> Iterator[Store]:
        number = next(self.numbers)
        folder, host = self.folder / str(number) / name, f"{tools.network()}.{number}"
        folder.mkdir(parents=True)
        with contextlib.nullcontext() if place == "folder" else devices.ext4(folder, has_journal=place == "journal"):
            certs = one_machine.make_certificate(folder.parent, host) if has_tls else None
            if name == "MinIO":
                store = one_machine.minio(folder, host, disks, certs)
            elif name == "Garage":
                store = one_machine.garage(folder, host, disks)
            else:
                store = one_machine.lode(folder, host, disks, self.program if name == "Lode" else self.arguments.previous, certs=certs)
            try:
                yield store
            finally:
                for process in store.processes:
                    process.child.kill()
                    process.child.wait()

    def measure(self, series: Series, place: str, disks: int) -> None:
        last = max(index for index, row in enumerate(series.rows) if row.name in self.arguments.rows)
        with ThreadPoolExecutor() as threads, contextlib.ExitStack() as stack:
            stores = {name: stack.enter_context(self.store(name, place, disks, series.has_tls)) for name in self.names}
            idle = dict(zip(stores, threads.map(self.idle_load, stores.values()), strict=True))
            for number in range(self.arguments.rounds):
                shape = (f"round-{number}-", series.count * self.arguments.scale, series.size_bytes, series.clients)
                objects = {name: Objects(store, self.program, *shape) for name, store in stores.items()}
                for row in series.rows[: last + 1]:
                    ends = {}
                    with self.turn():
                        # No store is always the first.
                        for name in self.names[:: -1 if number % 2 else 1]:
                            is_profiled = name == "Lode" and row.name in self.arguments.rows
                            steps = self.steps(row, objects[name], idle[name], self.arguments.perf if is_profiled else None)
                            next(steps)
                            ends[name] = threads.submit(next, steps)
                    for name, end in ends.items():
                        self.results[place, disks, row, name].append(end.result())
                        figures = ", ".join(f"{rounded(value)} {unit}" for unit, value in end.result().items())
                        sys.stderr.write(f"{row.name}, {place}, disks {disks}, {name}: {figures}\n")

    def steps(self, row: Row, objects: Objects, idle_load: float, profile: Path | None) -> Iterator[Figures | None]:
        """The first step sends the requests. The second waits for what the store has put off, and yields the figures."""
        store = objects.store
        if row.is_cold:
            devices.evict(store.folder)
        if row.is_cached:
            # Some machines drop unused pages while the row waits for its turn.
            objects.get()
        devices.write_back(store.folder)
        with profiled(store, profile) if profile else contextlib.nullcontext():
            before, began = counters(store), time.monotonic()
            count = row.send(objects)
            answered, answered_at = counters(store), time.monotonic()
            yield None
            if row.deletes and store.name == "Lode" and not self.arguments.no_wait:
                # The status shows dead bytes only after the next heartbeat.
                time.sleep(HEARTBEAT_SECONDS)
            self.settle(store)
            our_seconds = empty_trash(store) + devices.write_back(store.folder)
            after, idle_seconds = counters(store), idle_load * (time.monotonic() - answered_at)
        after["µs"] = max(answered["µs"], after["µs"] - idle_seconds * 1e6) + our_seconds * 1e6
        figures = {unit: (after[unit] - before[unit]) / count for unit in after}
        if row.is_cold and figures.get("bytes read", objects.size_bytes) < 0.95 * objects.size_bytes:
            sys.exit(f"{store.name}: {row.title} was not cold: only {figures['bytes read']:.0f} bytes came from the device")
        yield {**figures, "µs after the answers": (after["µs"] - answered["µs"]) / count, "a second": count / (answered_at - began)}

    def idle_load(self, store: Store) -> float:
        """The share of a processor that a new store takes without clients."""
        if self.arguments.no_wait:
            return 0
        self.settle(store)
        before = counters(store)["µs"]
        time.sleep(HEARTBEAT_SECONDS)
        return (counters(store)["µs"] - before) / 1e6 / HEARTBEAT_SECONDS

    def settle(self, store: Store) -> None:
        """Waits until the store has no work left, and is quiet. Asking costs it time too, so that is rare."""
        if self.arguments.no_wait:
            return
        end, dead_bytes = time.monotonic() + SETTLING_SECONDS, 0
        while time.monotonic() < end:
            if not is_quiet(store):
                continue
            if store.name != "Lode":
                return
            status = ask(store, "/cluster")
            tasks = {task["name"]: task for task in status["tasks"]}
            dead_now = sum(server["dead_bytes"] for server in status["data_servers"])
            if tasks["labels"]["due_in_ms"] is not None:
                time.sleep(tasks["labels"]["due_in_ms"] / 1000)
            elif status["upkeep"]["counted"] is None or tasks["replaced versions"]["progress"] != "blobs queued: 0":
                time.sleep(1)
            elif dead_now not in (0, dead_bytes):
                dead_bytes = dead_now
                time.sleep(COMPACTION_SECONDS)
            else:
                return
        sys.exit(f"{store.name} still works {SETTLING_SECONDS} s after the last request")

    def memory(self, name: str) -> list[str]:
        """The idle load of a new server, and its highest resident memory before and with the uploads."""
        with self.store(name, self.arguments.on[0], max(self.arguments.disks or [6])) as store:
            load, idle_mib = self.idle_load(store), highest_memory_mib(store)
            with self.turn():
                Objects(store, self.program, "many-", 100, 16 * MIB, clients=100).put()
            return [f"{100 * load:.1f} %" if load else "", f"{idle_mib:.0f} MiB", f"{highest_memory_mib(store):.0f} MiB"]

    def report(self, place: str, rows: list[tuple[int, Row]]) -> None:
        lines = []
        for disks, row in sorted(rows, key=lambda one: one[0]):
            cells = [(PLACES[place], row.title), ("disks", str(disks))]
            for unit in ["µs"] if place == "folder" else ["µs", "requests"]:
                rounds = {name: [figures[unit] for figures in self.results[place, disks, row, name]] for name in self.names}
                for name, own in rounds.items():
                    cells.append((f"{name}, {unit}", rounded(median(own))))
                    if name != "MinIO" and "MinIO" in rounds:
                        cells.append(("share", share(own, rounds["MinIO"])))
            lines.append([text for _, text in cells])
        table([head for head, _ in cells], lines)


def counters(store: Store) -> Figures:
    for process in store.processes:
        process.check_alive()
    seconds = sum(devices.cpu_seconds(process.child.pid) for process in store.processes) + devices.journal_seconds(store.folder)
    return {"µs": seconds * 1e6, **devices.counters(store.folder)}


def is_quiet(store: Store) -> bool:
    """Whether the store takes less than 5 % of a processor for half a second, and leaves its device alone."""
    before = counters(store)
    time.sleep(0.5)
    after = counters(store)
    return after["µs"] - before["µs"] < 25_000 and after.get("requests") == before.get("requests")


def empty_trash(store: Store) -> float:
    """MinIO first does this five minutes after its start, whatever its settings. Returns the processor time of `find`, in seconds."""
    folders = [trash for trash in store.folder.glob("d?/.minio.sys/tmp/.trash") if any(trash.iterdir())]
    if not folders:
        return 0
    command = ["find", *folders, "-ignore_readdir_race", "-mindepth", "1", "-delete"]
    _, status, usage = os.wait4(os.posix_spawnp("find", command, os.environ), 0)
    if status:
        sys.exit(f"Cannot empty the trash in {store.folder}")
    return usage.ru_utime + usage.ru_stime


@contextlib.contextmanager
def profiled(store: Store, file: Path) -> Iterator[None]:
    command = ["perf", "record", "--no-buildid", "--no-bpf-event", "--event=cpu-clock", "--freq=2000", f"--output={file}"]
    # The shell starts when `perf` records, and ends with its input.
    command += [f"--pid={store.processes[0].child.pid}", "sh", "-c", "echo; exec cat"]
    # `perf` gives up if a thread ends while it attaches.
    for _ in range(10):
        file.unlink(missing_ok=True)
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as perf:
            if perf.stdout.readline():
                # It spins once a thread has ended.
                os.setpriority(os.PRIO_PROCESS, perf.pid, 19)
                yield
                return
    sys.exit(f"`perf record` cannot write a profile to {file}")


def share(own: list[float], other: list[float]) -> str:
    """It is empty if the other store makes less than one request for an object, as when it reads from the cache or does not sync."""
    return f"{median(one / two for one, two in zip(own, other, strict=True)):.2f}" if min(other) >= 1 else ""


def rounded(value: float) -> str:
    return f"{value:,.{0 if abs(value) >= 100 else 1 if abs(value) >= 10 else 2}f}"


def table(heads: list[str], lines: list[list[str]]) -> None:
    head, *body = (f"| {' | '.join(line)} |" for line in [heads, *lines])
    print(head, "|---" * len(heads) + "|", *body, "", sep="\n", flush=True)


if __name__ == "__main__":
    main()
