"""Moves buckets from MinIO to `lode server` with `lode import`, `mc mirror` and `rclone copy`, in turn.

Run it with target/python/bin/python3 after `tests/run --all team`. It installs rclone from conda-forge with micromamba, and needs
GNU time. LODE_BIN names a program other than target/release/lode. It fails if the import is slower, or takes 200 MiB.
"""

import argparse
import os
import shutil
import statistics
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

from botocore.client import BaseClient

sys.path.append(str(Path(__file__).parents[1] / "team"))
from harness import LODE, ROOT, TARGET, Store
from mc import CONDA, Minio
from tools import run

RCLONE = TARGET / "rclone/bin/rclone"
TOOLS = ["lode import", "mc mirror", "rclone copy"]
KEY = {"AWS_ACCESS_KEY_ID": ROOT[0], "AWS_SECRET_ACCESS_KEY": ROOT[1]}
MAX_MIB = 200


class Cost(NamedTuple):
    seconds: float
    processor_seconds: float
    peak_mib: float


def sizes(s3: BaseClient, bucket: str) -> dict[str, int]:
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
    return {one["Key"]: one["Size"] for page in pages for one in page.get("Contents", [])}


def move(tool: str, source: Minio, bucket: str, expected: dict[str, int]) -> Cost:
    """Each run fills a new store. The time of an import includes its plan and its last comparison."""
    store = Store("disk", f"--buckets={bucket}")
    try:
        key, usage = store.folder / "old.key", store.folder / "usage"
        key.touch(0o600)
        key.write_text("".join(f"{name}={value}\n" for name, value in KEY.items()))
        variables = store.variables | {"HOME": str(store.folder), "LODE_SERVER": store.console}
        for name, url in ("old", source.url), ("new", store.url):
            variables[f"MC_HOST_{name}"] = url.replace("//", f"//{ROOT[0]}:{ROOT[1]}@")
            remote = {"TYPE": "s3", "PROVIDER": "Minio", "ENDPOINT": url, "ACCESS_KEY_ID": ROOT[0], "SECRET_ACCESS_KEY": ROOT[1]}
            variables |= {f"RCLONE_CONFIG_{name.upper()}_{option}": value for option, value in remote.items()}
        words = {
            "lode import": [LODE, "import", f"{source.url}/{bucket}", "--source-key-file", key, "--yes", "--trust-listing"],
            "mc mirror": [CONDA / "mc", "mirror", "--quiet", f"old/{bucket}", f"new/{bucket}"],
            # mc finds its number of transfers by itself. rclone would take only 4.
            "rclone copy": [RCLONE, "copy", "--transfers=32", "--checksum", "--s3-no-head", f"old:{bucket}", f"new:{bucket}"],
        }[tool]
        began = time.monotonic()
        # The peak of a direct child would include the memory of Python.
        run(["time", "--format=%U %S %M", f"--output={usage}", *words], env=variables)
        seconds = time.monotonic() - began
        assert sizes(store.s3, bucket) == expected, f"{tool} has not copied everything"
        user, system, peak_kib = map(float, usage.read_text().split())
        return Cost(seconds, user + system, peak_kib / 1024)
    finally:
        store.kill()
        shutil.rmtree(store.folder)


def compare(source: Minio, count: int, size: str, tools: list[str], rounds: int) -> bool:
    """Prints the medians of the times and the highest peak. Returns whether the import meets its goals."""
    bucket = f"{count}-of-{size.lower()}"
    source.s3.create_bucket(Bucket=bucket)
    words = ["--s3", f"{source.url}/{bucket}", "--prefix=k", "--choose=in-turn", f"-n{count}", f"-k{count}", "--size", size, "--keep"]
    subprocess.run([LODE, "bench", "put", *words], env=KEY, check=True, stdout=subprocess.DEVNULL)
    expected = sizes(source.s3, bucket)
    assert len(expected) == count
    os.sync()
    costs: dict[str, list[Cost]] = {tool: [] for tool in tools}
    for turn in range(rounds):
        for tool in tools[turn % len(tools) :] + tools[: turn % len(tools)]:
            costs[tool].append(move(tool, source, bucket, expected))
    seconds = {tool: statistics.median(cost.seconds for cost in costs[tool]) for tool in tools}
    peaks = {tool: max(cost.peak_mib for cost in costs[tool]) for tool in tools}
    for tool, wall in seconds.items():
        processor = statistics.median(cost.processor_seconds for cost in costs[tool])
        figures = [wall, wall / seconds[TOOLS[0]], count / wall, sum(expected.values()) / wall / 2**20, processor, peaks[tool]]
        print(f"{count:7} x {size:6} {tool:12}", *(f"{figure:10.2f}" for figure in figures), flush=True)
    return seconds[TOOLS[0]] == min(seconds.values()) and peaks[TOOLS[0]] < MAX_MIB


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--small", type=int, default=3000, help="objects of 4 KiB; the import also gets ten times as many")
    parser.add_argument("--large", type=int, default=32, help="objects of 64 MiB")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    if not shutil.which("time"):
        sys.exit("Missing: GNU time. Install it (on Debian: apt-get install time).")
    if not RCLONE.exists():
        run(["micromamba", "create", "--yes", "--prefix", RCLONE.parents[1], "--override-channels", "--channel=conda-forge", "rclone"])
    source = Minio()
    print(" " * 29, *(f"{title:>10}" for title in ["seconds", "ratio", "objects/s", "MiB/s", "own CPU s", "peak MiB"]))
    try:
        met = [
            compare(source, options.small, "4KiB", TOOLS, options.rounds),
            compare(source, options.large, "64MiB", TOOLS, options.rounds),
            compare(source, 10 * options.small, "4KiB", TOOLS[:1], 1),
        ]
    finally:
        source.kill()
    if not all(met):
        sys.exit(f"The import is slower than another tool, or takes {MAX_MIB} MiB.")


if __name__ == "__main__":
    main()
