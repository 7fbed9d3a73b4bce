"""Imports the same data of MinIO from its directories and over S3, in turn, and then adopts the directories.

Run it with target/python/bin/python3 after `tests/run --all team`. It needs GNU time. LODE_BIN names a program other than
target/release/lode. It fails if the import from directories is slower, or if it or the adopting server takes 200 MiB.
"""

import argparse
import os
import re
import shutil
import statistics
import sys
import time
from pathlib import Path

sys.path.append(str(Path(__file__).parents[1] / "team"))
from harness import LODE, Store, scratch, until
from mc import Minio
from minio_volume import let_time_pass, pattern
from moving import KEY, MAX_MIB, Cost, sizes
from tools import run

BUCKET = "moved"
WAYS = ["directories", "S3"]


class Source:
    """A running MinIO with one bucket, and a copy of its directories on which no MinIO runs."""

    def __init__(self, disks: int, count: int, size: str) -> None:
        self.folder = scratch()
        self.live, self.stopped = ([self.folder / f"{name}/d{number + 1}" for number in range(disks)] for name in ["live", "stopped"])
        # Without MINIO_CI_CD, MinIO refuses several disks on the file system of `/`.
        self.minio = Minio({"MINIO_VOLUMES": pattern(self.live)} | ({"MINIO_CI_CD": "on"} if disks > 1 else {}))
        self.minio.s3.create_bucket(Bucket=BUCKET)
        objects = ["--prefix=k", "--choose=in-turn", f"-n{count}", f"-k{count}", "--size", size, "--keep"]
        run([LODE, "bench", "put", "--s3", f"{self.minio.url}/{BUCKET}", *objects], env=KEY)
        self.expected = sizes(self.minio.s3, BUCKET)
        assert len(self.expected) == count
        self.minio.kill()
        # With hard links, both ways read the same blocks of the device.
        run(["cp", "--archive", "--link", self.folder / "live", self.folder / "stopped"])
        let_time_pass(self.stopped)
        self.minio.start()

    def evict(self) -> None:
        """MinIO reads large files past the page cache, so the cache would favor the import from directories."""
        run(["sync", "--file-system", self.folder])
        for path in (path for disk in self.stopped for path in (disk / BUCKET).rglob("*") if path.is_file()):
            with path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class AdoptingStore(Store):
    def start(self) -> None:
        self.spawn()
        until("the adoption ends", lambda: self.child.poll() is not None or "API:" in self.log.read_text(), limit=3600)
        assert self.child.poll() is None, self.log.read_text()


def move(source: Source, way: str) -> Cost:
    """Each run fills a new store with as many disks as MinIO has."""
    store = Store(*(disk.name for disk in source.live))
    try:
        key, usage = store.folder / "old.key", store.folder / "usage"
        key.touch(0o600)
        key.write_text("".join(f"{name}={value}\n" for name, value in KEY.items()))
        places = source.stopped if way == "directories" else [source.minio.url]
        words = [LODE, "import", *places, "--source-key-file", key, "--yes", "--trust-listing"]
        source.evict()
        began = time.monotonic()
        run(["time", "--format=%U %S %M", f"--output={usage}", *words], env=store.variables | {"LODE_SERVER": store.console})
        seconds = time.monotonic() - began
        assert sizes(store.s3, BUCKET) == source.expected, f"the import from {way} has not copied everything"
        user, system, peak_kib = map(float, usage.read_text().split())
        return Cost(seconds, user + system, peak_kib / 1024)
    finally:
        store.kill()
        shutil.rmtree(store.folder)


def adopt(source: Source) -> Cost:
    """The figures are those of the whole server, from its start until it serves."""
    source.evict()
    began = time.monotonic()
    store = AdoptingStore(*source.stopped, "--adopt-minio")
    try:
        seconds = time.monotonic() - began
        process = Path(f"/proc/{store.child.pid}")
        peak_kib = int(re.search(r"VmHWM:\s*(\d+)", (process / "status").read_text())[1])
        user, system = map(int, (process / "stat").read_text().rpartition(")")[2].split()[11:13])
        assert sizes(store.s3, BUCKET) == source.expected, "the adoption has not copied everything"
        return Cost(seconds, (user + system) / os.sysconf("SC_CLK_TCK"), peak_kib / 1024)
    finally:
        store.kill()


def compare(disks: int, count: int, size: str, ways: list[str], rounds: int) -> bool:
    """Prints the medians of the times and the highest peaks. Returns whether the goals are met."""
    source = Source(disks, count, size)
    costs: dict[str, list[Cost]] = {way: [] for way in ways}
    try:
        for turn in range(rounds):
            for way in reversed(ways) if turn % 2 else ways:
                costs[way].append(move(source, way))
        source.minio.kill()
        costs["adoption"] = [adopt(source)]
    finally:
        source.minio.kill()
        shutil.rmtree(source.folder)
    seconds = {way: statistics.median(cost.seconds for cost in runs) for way, runs in costs.items()}
    peaks = {way: max(cost.peak_mib for cost in runs) for way, runs in costs.items()}
    for way, runs in costs.items():
        processor = statistics.median(cost.processor_seconds for cost in runs)
        figures = [seconds[way], seconds[way] / seconds["directories"], processor, peaks[way], os.getloadavg()[0]]
        each = " ".join(f"{cost.seconds:.2f}" for cost in runs)
        print(f"{disks:5} {count:7} x {size:6} {way:12}", *(f"{figure:10.2f}" for figure in figures), f"  {each}", flush=True)
    is_fastest = all(seconds["directories"] <= seconds[way] for way in ways)
    return is_fastest and max(peaks["directories"], peaks["adoption"]) < MAX_MIB


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--small", type=int, default=2000, help="objects of 4 KiB; the directories also get ten times as many")
    parser.add_argument("--large", type=int, default=6, help="objects of 64 MiB")
    parser.add_argument("--disks", type=int, nargs="+", default=[1, 6])
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    if not shutil.which("time"):
        sys.exit("Missing: GNU time. Install it (on Debian: apt-get install time).")
    print(f"{'disks':35}", *(f"{title:>10}" for title in ["seconds", "ratio", "own CPU s", "peak MiB", "load"]), "  each run")
    met = []
    for disks in options.disks:
        met.append(compare(disks, options.small, "4KiB", WAYS, options.rounds))
        met.append(compare(disks, options.large, "64MiB", WAYS, options.rounds))
        # This many large objects keep all transfers busy at once.
        met.append(compare(disks, 4 * options.large, "16MiB", WAYS[:1], 1))
        met.append(compare(disks, 10 * options.small, "4KiB", WAYS[:1], 1))
    if not all(met):
        sys.exit(f"The import from directories is slower than over S3, or it or the adoption takes {MAX_MIB} MiB.")


if __name__ == "__main__":
    main()
