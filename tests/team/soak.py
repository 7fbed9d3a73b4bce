"""The soak test: an hour of checked, mixed load on six disks, with undo, events, replication and lifecycle rules.

It fails if a response is wrong, if either server answers with a 5xx status or logs an error, if the replica differs, if an event is
missing, if memory, file descriptors, threads or disk use do not level off, or if the space does not return after everything is
deleted. No request is retried. soak_usage.py has the tolerances. LODE_BIN names the binary. The test needs root or user namespaces.
"""

import argparse
import os
import random
import signal
import sys
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, wait
from threading import Event

import replicating
import webhook
from accidents import SIX
from harness import CLEANUPS, LIMIT, Store, scratch
from soak_events import Events
from soak_load import BUCKETS, LIFECYCLE_RULES, VERSIONED, Client, Periods, expect
from soak_usage import COPIES, HEADING, Sample, growth_problems, leftovers, measure, row

SAMPLE_SECONDS = 2
TABLE_ROWS = 24
SHORTEST_RUN = 120
TARGET_NAME = "hook"
MACHINE_MIB = 128


def periods_for(seconds: int) -> Periods:
    """With the defaults, deleted data stays for an hour or more, so disk use could not level off within the first quarter."""
    window = max(20, seconds // 60)
    return Periods(undo_window=window, garbage_age=window // 2, lifecycle_day=window // 2)


def await_none(what: str, find_problems: Callable[[], list[str]], limit: float) -> None:
    """Unlike `until`, this says what is still wrong, and polls slowly enough for costly checks."""
    started = time.monotonic()
    while problems := find_problems():
        assert time.monotonic() < started + limit, "\n".join([f"waited {limit} s in vain until {what}:", *problems[:20]])
        time.sleep(SAMPLE_SECONDS)
    print(f"after {time.monotonic() - started:.0f} s, {what}")


class SmallMachine(Store):
    """A server that is told that its machine has little memory, so that its caches and pools reach their limits early in the run.

    On a large machine, SQLite's cache alone would grow with the catalog for about ten hours, which looks just like a leak.
    """

    def __init__(self, *words: str) -> None:
        meminfo = scratch() / "meminfo"
        meminfo.write_text(f"MemTotal: {MACHINE_MIB * 1024} kB\n")
        as_root = [] if os.geteuid() == 0 else ["--map-root-user"]
        self.launcher = ["unshare", *as_root, "--mount", "sh", "-c", 'mount --bind "$0" /proc/meminfo && exec "$@"', str(meminfo)]
        super().__init__(*words)


class Soak:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.periods = periods_for(options.seconds)
        garbage_age = f"{self.periods.garbage_age}s"
        self.source = SmallMachine(
            SIX,
            # Six separate disks get this by default, but six directories on one device do not.
            f"--catalog-copies={COPIES}",
            f"--garbage-age={garbage_age}",
            f"--lifecycle-day={self.periods.lifecycle_day}s",
            # Tombstones expire at the first copy check after --set-aside-for.
            f"--set-aside-for={self.periods.undo_window}s",
            f"--audit-every={self.periods.undo_window}s",
        )
        CLEANUPS.callback(self.source.kill)
        self.target = Store("disk", f"--garbage-age={garbage_age}")
        CLEANUPS.callback(self.target.kill)
        self.events = Events()
        self.clients = [Client(f"client{n}", options.seed, self.source, self.target, self.periods) for n in range(options.clients)]
        self.started = time.monotonic()

    def run(self) -> list[str]:
        self.configure()
        for client in self.clients:
            client.fill()
        samples = self.apply_load()
        # Growth does not end the run, because the remaining checks help to explain it.
        problems = growth_problems(samples)
        print(*problems, sep="\n")
        self.finish_lifecycle()
        self.compare_replica()
        for client in self.clients:
            client.delete_everything()
        self.await_empty_buckets()
        self.await_events()
        self.await_space()
        self.check_health()
        self.source.stop()
        self.target.stop()
        return problems

    def configure(self) -> None:
        self.source.lode("target", "add", TARGET_NAME, self.events.webhook.url)
        key_file = replicating.key_file()
        for bucket in BUCKETS:
            replicating.create(self.source, bucket, has_versions=bucket == VERSIONED)
            replicating.create(self.target, bucket, has_versions=bucket == VERSIONED)
            self.source.lode("bucket", "set", bucket, "--undo", f"{self.periods.undo_window}s")
            self.source.lode("event", "add", bucket, TARGET_NAME)
            self.source.lode("replicate", "add", bucket, f"{self.target.url}/{bucket}", "--target-key-file", key_file, "--remove-versions")
            self.source.s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": LIFECYCLE_RULES})

    def sample(self) -> Sample:
        operations = sum(client.operation_count for client in self.clients)
        changes = sum(client.change_count for client in self.clients)
        return measure(self.source, time.monotonic() - self.started, operations, changes)

    def apply_load(self) -> list[Sample]:
        print(HEADING)
        self.started = time.monotonic()
        samples: list[Sample] = []
        next_row = 0.0
        stop = Event()
        with ThreadPoolExecutor(len(self.clients)) as pool:
            runs = [pool.submit(client.run, self.options.rate / len(self.clients), stop) for client in self.clients]
            try:
                while time.monotonic() < self.started + self.options.seconds:
                    if wait(runs, SAMPLE_SECONDS, FIRST_EXCEPTION).done:
                        break
                    samples.append(self.sample())
                    self.events.collect()
                    if samples[-1].seconds >= next_row:
                        print(row(samples[-1]))
                        next_row += self.options.seconds / TABLE_ROWS
                        self.check_health()
            finally:
                stop.set()
        for run in runs:
            run.result()
        counts = sum((client.counts for client in self.clients), Counter())
        print("\noperations:", ", ".join(f"{name} {count}" for name, count in sorted(counts.items())))
        return samples

    def check_health(self) -> None:
        """The clients cannot see these failures. Replication, for one, retries after a 503 from its target."""
        for store in [self.source, self.target]:
            lines = replicating.metrics(store).splitlines()
            failures = [line for line in lines if line.startswith("lode_api_requests_total") and 'status="5' in line]
            # The harness polls this route until the server is ready.
            expect(f"5xx responses of {store.url}", [line for line in failures if 'operation="readyz"' not in line], [])
            expect(f"errors in the log of {store.url}", [line for line in store.log.read_text().splitlines() if " ERROR " in line], [])
        # Only a full queue or a recovery of the catalog justifies a gap, and this test causes neither.
        expect("gap in the events", webhook.report(self.source, TARGET_NAME)["gap"], None)
        for bucket in BUCKETS:
            expect(f"failures to replicate {bucket}", replicating.report(self.source, bucket)["failures"], [])

    def due_for_expiry(self) -> list[str]:
        due = [f"objects of {client.name}" for client in self.clients if not client.has_all_expired()]
        for bucket in BUCKETS:
            uploads = self.source.s3.list_multipart_uploads(Bucket=bucket).get("Uploads", [])
            due += [f"an upload to {bucket}/{upload['Key']}" for upload in uploads]
        due += [f"an old version of {entry['Key']}" for entry in replicating.listed(self.source, VERSIONED) if not entry["IsLatest"]]
        due += [f"a delete marker of {entry['Key']}" for entry in replicating.listed(self.source, VERSIONED, "DeleteMarkers")]
        return due

    def finish_lifecycle(self) -> None:
        # An object expires first, then its old version, and then its delete marker.
        await_none("the lifecycle rules have removed all that they cover", self.due_for_expiry, 3 * self.periods.latest_expiry)
        for bucket in BUCKETS:
            self.source.s3.delete_bucket_lifecycle(Bucket=bucket)
        for client in self.clients:
            client.check_everything()

    def replica_differences(self) -> list[str]:
        differences = []
        for bucket in BUCKETS:
            report = replicating.report(self.source, bucket)
            if report["state"] != "current":
                differences.append(str(report))
            original = set(replicating.identities(self.source, bucket))
            copy = set(replicating.identities(self.target, bucket))
            differences += [f"the replica of {bucket} lacks {version}" for version in original - copy]
            differences += [f"only the replica of {bucket} has {version}" for version in copy - original]
        return differences

    def compare_replica(self) -> None:
        # The rules have left no old versions and delete markers to compare.
        for client in self.clients:
            for operation in [client.put_small, client.put_medium, client.put_multipart, client.delete_objects]:
                client.perform(operation, VERSIONED)
        await_none("the replica lists the same versions", self.replica_differences, LIMIT)
        for bucket in BUCKETS:
            originals = replicating.history(self.source, bucket)
            copies = replicating.history(self.target, bucket)
            for original, copy in zip(originals, copies, strict=True):
                expect(f"replica in {bucket}", copy, original)
            print(f"the replica of {bucket} has the same content in all {len(originals)} versions")

    def await_empty_buckets(self) -> None:
        for bucket in BUCKETS:
            expect(f"versions left in {bucket}", replicating.identities(self.source, bucket), [])
        await_none("the replica is empty", self.replica_differences, LIMIT)

    def await_events(self) -> None:
        expected = {path: changes for client in self.clients for path, changes in client.changes.items()}
        await_none("all events have arrived in order", lambda: self.events.differences(expected), LIMIT)
        print(f"events: {self.events.count}, duplicates: {self.events.duplicate_count}")

    def kept_versions(self) -> list[str]:
        windows = self.source.admin("GET", "undo-windows")["windows"]
        return [f"{window['bucket']} keeps {window['kept']}" for window in windows if window["kept"]["versions"]]

    def leftovers(self) -> list[str]:
        key_count = sum(len(client.changes) for client in self.clients)
        # The first copy of a large object turns it into an upload, and an undo may make such a copy.
        with_upload = ["put_multipart", "abandon_upload", "copy_large", "undo"]
        upload_count = sum(client.counts[operation] for client in self.clients for operation in with_upload)
        return leftovers(self.source, self.sample(), key_count, upload_count)

    def await_space(self) -> None:
        await_none("the undo window has passed", self.kept_versions, self.periods.undo_window + LIMIT)
        # Tombstones take longest: --set-aside-for, twice --garbage-age, and the wait for a copy check. Then they are garbage
        # themselves. The rest of the time is for a checkpoint of the change log, and for compaction.
        limit = 2 * self.periods.undo_window + 4 * self.periods.garbage_age + 3 * LIMIT
        try:
            await_none("the space has returned", self.leftovers, limit)
        finally:
            print(HEADING, row(self.sample()), sep="\n")

    def print_warnings(self) -> None:
        """The log has the cause of each 5xx status."""
        for name, store in {"source": self.source, "target": self.target}.items():
            lines = [line for line in store.log.read_text().splitlines() if " WARN " in line or " ERROR " in line or "panicked" in line]
            print(f"\nwarnings and errors of the {name}:", *lines[-40:], sep="\n")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=int, default=3600, help="duration of the load [default: %(default)s]")
    parser.add_argument("--rate", type=float, default=20, help="operations per second, of all clients together [default: %(default)s]")
    parser.add_argument("--clients", type=int, default=4, help="number of clients [default: %(default)s]")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30), help="seed of the clients' choices [default: random]")
    options = parser.parse_args()
    if options.seconds < SHORTEST_RUN:
        parser.error(f"--seconds must be at least {SHORTEST_RUN}")
    if options.rate <= 0 or options.clients <= 0:
        parser.error("--rate and --clients must be positive")
    return options


def main() -> int:
    options = parse_options()
    sys.stdout.reconfigure(line_buffering=True)
    # By default, SIGTERM skips the cleanup, which would leave the stores' directories behind.
    signal.signal(signal.SIGTERM, lambda number, _frame: sys.exit(128 + number))
    soak = Soak(options)
    print(f"{options.seconds} s, {options.rate:g} operations per second, seed {options.seed}, {soak.periods}\n")
    try:
        problems = soak.run()
    finally:
        soak.print_warnings()
    print("\nThe soak test failed:" if problems else "\nThe soak test passed.", *problems, sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
