"""Measures what the soak test's server uses, and decides whether that has levelled off."""

import os
import re
import sqlite3
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path
from statistics import median

from harness import Store
from replicating import metrics
from soak_load import KIB, MIB

DISKS = 6
# The number of copies of the catalog, and of small blobs, on six disks.
COPIES = 3

# Two things grow throughout the run by design, and no option shortens them: the change log records each removed version for
# 30 days, and the catalog has a row for each of these entries. These are their limits per change of an object, for one copy.
# This load was measured to add about 850 bytes per change to the log between its checkpoints, and 200 to the catalog.
LOG_BYTES_PER_CHANGE = 1000
CATALOG_BYTES_PER_CHANGE = 400


@dataclass(frozen=True)
class DiskUse:
    """Allocated bytes on all six disks."""

    # Segments and blob files. The change log is stored among them.
    data: int
    # The catalog's database files.
    catalog: int
    # Everything else, mostly the catalog's journals, and the reserves for full disks.
    other: int


@dataclass(frozen=True)
class Sample:
    seconds: float
    operations: int
    changes: int
    rss: int
    # RSS without mapped files. The kernel loads and drops the pages of the binary as it likes, which could hide a leak.
    heap: int
    descriptors: int
    threads: int
    # Segments and blob files, without the change log.
    objects: int
    change_log: int
    catalog: int
    other: int


@dataclass(frozen=True)
class Tolerance:
    """How much the median of a field of `Sample` may rise from the second quarter of the run to the last."""

    field: str
    unit: int = 1
    share: float = 0
    amount: int = 0
    per_change: int = 0


# By default, the two quarters are 30 minutes and 36,000 operations apart. The comments say what that detects.
TOLERANCES = [
    # A leak of about 250 bytes per operation.
    Tolerance("heap", MIB, amount=8 * MIB),
    # A leak of one descriptor in two minutes, or one thread in four. The pools of both follow the load.
    Tolerance("descriptors", amount=15),
    Tolerance("threads", amount=7),
    # A leak of about 2% of the bytes written. The check after the final deletion finds much smaller ones.
    Tolerance("objects", MIB, share=0.1),
    Tolerance("change_log", MIB, amount=MIB, per_change=COPIES * LOG_BYTES_PER_CHANGE),
    Tolerance("catalog", MIB, amount=MIB, per_change=COPIES * CATALOG_BYTES_PER_CHANGE),
]

# A journal grows in steps whenever a reader delays a checkpoint, so it has a ceiling instead of a tolerance. Each copy of the
# catalog may have a journal of 64 MiB and a reserve of 16 MiB. Each disk has a reserve of 2 MiB, and some small files.
MOST_OTHER_BYTES = COPIES * (64 + 16) * MIB + DISKS * 3 * MIB

# The tables that describe the store and its buckets have up to 20 rows. One that leaks rows for objects has many more.
MOST_ROWS = 30

HEADING = "seconds  operations  RSS MiB  heap MiB  descriptors  threads  objects MiB  change log MiB  catalog MiB  other MiB"


def row(sample: Sample) -> str:
    return (
        f"{sample.seconds:7.0f}{sample.operations:12}{sample.rss / MIB:9.1f}{sample.heap / MIB:10.1f}{sample.descriptors:13}"
        f"{sample.threads:9}{sample.objects / MIB:13.1f}{sample.change_log / MIB:16.1f}{sample.catalog / MIB:13.1f}"
        f"{sample.other / MIB:11.1f}"
    )


def disk_use(store: Store) -> DiskUse:
    data = catalog = other = 0
    for disk in store.folder.glob("d[1-6]"):
        for directory, _, names in os.walk(disk):
            is_data = "/lode.sys/data/" in directory
            for name in names:
                # The server deletes files meanwhile.
                with suppress(FileNotFoundError):
                    size = os.lstat(f"{directory}/{name}").st_blocks * 512
                    if is_data and name != "reserve":
                        data += size
                    elif name.endswith(".db"):
                        catalog += size
                    else:
                        other += size
    return DiskUse(data, catalog, other)


def change_log_metric(store: Store, name: str) -> int:
    match = re.search(rf"^lode_change_log_{name} (\d+)$", metrics(store), re.MULTILINE)
    assert match, f"there is no metric lode_change_log_{name}"
    return int(match[1])


def measure(store: Store, seconds: float, operations: int, changes: int) -> Sample:
    assert store.child.poll() is None, f"the server has exited with status {store.child.returncode}"
    process = Path(f"/proc/{store.child.pid}")
    status = {name: int(value) for name, value in re.findall(r"^(\w+):\s+(\d+)", (process / "status").read_text(), re.MULTILINE)}
    disks = disk_use(store)
    change_log = COPIES * change_log_metric(store, "bytes")
    return Sample(
        seconds=seconds,
        operations=operations,
        changes=changes,
        rss=status["VmRSS"] * KIB,
        heap=(status["RssAnon"] + status["RssShmem"] + status["VmSwap"]) * KIB,
        descriptors=len(os.listdir(process / "fd")),
        threads=status["Threads"],
        objects=disks.data - change_log,
        change_log=change_log,
        catalog=disks.catalog,
        other=disks.other,
    )


def median_of(samples: list[Sample], field: str) -> float:
    return median(getattr(sample, field) for sample in samples)


def growth_problems(samples: list[Sample]) -> list[str]:
    """Prints the comparison. The first quarter is left out, because caches and the undo window fill up during it."""
    quarter = len(samples) // 4
    second = samples[quarter : 2 * quarter]
    last = samples[-quarter:]
    changes = median_of(last, "changes") - median_of(second, "changes")
    problems = []
    print("\nmedian       second quarter  last quarter     limit")
    for tolerance in TOLERANCES:
        before = median_of(second, tolerance.field)
        after = median_of(last, tolerance.field)
        limit = before * (1 + tolerance.share) + tolerance.amount + tolerance.per_change * changes
        print(f"{tolerance.field:12}{before / tolerance.unit:15.1f}{after / tolerance.unit:14.1f}{limit / tolerance.unit:10.1f}")
        if after > limit:
            problems.append(f"{tolerance.field} has not levelled off: it rose from {before:.0f} to {after:.0f}, above {limit:.0f}")
    if (other := max(sample.other for sample in samples)) > MOST_OTHER_BYTES:
        problems.append(f"journals and other files took {other} bytes, above {MOST_OTHER_BYTES}")
    # A server that gets slower gets less load, which would hide its growth.
    operations_before = second[-1].operations - second[0].operations
    operations_after = last[-1].operations - last[0].operations
    if operations_after < 0.75 * operations_before:
        problems.append(f"the load fell from {operations_before} operations in the second quarter to {operations_after} in the last")
    return problems


def catalog_rows(store: Store) -> dict[str, int]:
    """SQLite reuses free pages but never returns them, so only the rows show whether the catalog has been emptied."""
    backup = store.folder / "backup.db"
    backup.unlink(missing_ok=True)
    catalog = store.folder / "d1/lode.sys/catalog/catalog.db"
    store.lode("catalog", "backup", backup, "--catalog", f"sqlite:{catalog}", variables=store.variables)
    with closing(sqlite3.connect(backup)) as database:
        tables = [name for (name,) in database.execute("SELECT name FROM sqlite_master WHERE type = 'table'")]
        rows = {table: database.execute(f'SELECT count(*) FROM "{table}"').fetchone()[0] for table in tables}
        rows["held_ranges"] = count_unused_ranges(database)
        return rows


def count_unused_ranges(database: sqlite3.Connection) -> int:
    """A row of `held_ranges` stands for 4,096 blob IDs on one disk. The batches of the change log need the rows that cover them."""

    def range_of(blob: bytes) -> int:
        return int.from_bytes(blob, "big") >> 12

    used = {range_of(blob) for (blob,) in database.execute("SELECT blob FROM versions")}
    return sum(range_of(first) not in used for (first,) in database.execute("SELECT first FROM held_ranges"))


def most_leftover_bytes(sample: Sample, batches: int) -> int:
    """What segments and blob files may take besides the change log, once all objects are gone."""
    # An idle disk compacts a segment only when an eighth of it is dead, which is a seventh of what is alive.
    dead = sample.change_log // 7
    # Each batch of the log has a header and a label, and is padded to whole sectors.
    overhead = COPIES * batches * KIB
    # The open segment of each disk ends with zeros, into which the next writes go.
    padding = DISKS * 256 * KIB
    return dead + overhead + padding


def leftovers(store: Store, sample: Sample, key_count: int, upload_count: int) -> list[str]:
    """What the store still holds, and should not, after everything was deleted."""
    problems = []
    batches = change_log_metric(store, "versions")
    if sample.objects > (limit := most_leftover_bytes(sample, batches)):
        problems.append(f"segments and blob files take {sample.objects} bytes besides the change log, above {limit}")
    if sample.change_log > (limit := COPIES * LOG_BYTES_PER_CHANGE * sample.changes):
        problems.append(f"the change log takes {sample.change_log} bytes, above {limit}")
    most_rows = {
        "versions": batches,
        # Only the unused rows are counted.
        "held_ranges": 0,
        "changes": 2 * sample.changes,
        # An upload is remembered for a day after it has ended.
        "uploads": upload_count,
        # The last version number of each object key that has no versions left.
        "removed": key_count + upload_count,
    }
    for table, rows in catalog_rows(store).items():
        if rows > (limit := most_rows.get(table, MOST_ROWS)):
            problems.append(f"the catalog's table {table} has {rows} rows, above {limit}")
    return problems
