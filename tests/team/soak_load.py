"""The clients of the soak test. Each owns its object keys, so it knows the right answer to every request."""

import hashlib
import json
import random
import time
from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from threading import Event

from accidents import now
from botocore.client import BaseClient
from harness import LIMIT, Store, client, code_of, until
from soak_events import COMPLETED, COPIED, DELETED, MARKED, PUT, Change

KIB = 1 << 10
MIB = 1 << 20
PLAIN = "plain"
VERSIONED = "versioned"
BUCKETS = [PLAIN, VERSIONED]
# No rule covers undo/, because an undo would also bring back the versions that a rule happened to remove meanwhile.
LIFECYCLE_RULES = [
    {
        "ID": "mixed",
        "Status": "Enabled",
        "Filter": {"Prefix": "mixed/"},
        "Expiration": {"ExpiredObjectDeleteMarker": True},
        "NoncurrentVersionExpiration": {"NoncurrentDays": 1},
        "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1},
    },
    {
        "ID": "expiring",
        "Status": "Enabled",
        "Filter": {"Prefix": "expiring/"},
        "Expiration": {"Days": 1},
        "NoncurrentVersionExpiration": {"NoncurrentDays": 1},
    },
    {"ID": "markers", "Status": "Enabled", "Filter": {"Prefix": "expiring/"}, "Expiration": {"ExpiredObjectDeleteMarker": True}},
]


@dataclass(frozen=True)
class Periods:
    """In seconds."""

    undo_window: int
    garbage_age: int
    lifecycle_day: int

    @property
    def latest_expiry(self) -> int:
        """A rule of one day is rounded up to the next midnight, and then the server needs time to apply it."""
        return 2 * self.lifecycle_day + LIMIT


@dataclass(frozen=True)
class Group:
    """The object keys that each client has in each bucket for one range of sizes."""

    name: str
    key_count: int
    sizes: range


SMALL = Group("small", 60, range(16 * KIB))
# This spans the size from which objects are erasure coded, and the one from which shards get their own files.
MEDIUM = Group("medium", 12, range(64 * KIB, 1200 * KIB))
# The narrow range keeps chance from moving the disk use. It is above the 5 MiB that a first part needs.
LARGE = Group("large", 2, range(5 * MIB + 1, 6 * MIB))
EXPIRING_KEY_COUNT = 4


@dataclass(frozen=True)
class Content:
    seed: int
    size: int
    etag: str = ""

    def body(self) -> bytes:
        return random.Random(self.seed).randbytes(self.size)


@dataclass(frozen=True)
class Place:
    bucket: str
    key: str

    def arguments(self) -> dict[str, str]:
        return {"Bucket": self.bucket, "Key": self.key}


@dataclass(frozen=True)
class Interval:
    """The server made a change at some time between the request and the response."""

    start: float
    end: float


@dataclass(frozen=True)
class OldVersion:
    version_id: str
    content: Content
    replaced: Interval


@dataclass
class State:
    """What an object key must hold."""

    content: Content | None = None
    version_id: str | None = None
    changed: Interval = Interval(0, 0)
    # Oldest first, without delete markers.
    old_versions: list[OldVersion] = field(default_factory=list)


@dataclass(frozen=True)
class Snapshot:
    moment: str
    taken: float
    contents: dict[Place, Content | None]


def expect(what: str, actual: object, expected: object) -> None:
    assert actual == expected, f"{what}: got {actual!r}, expected {expected!r}"


def etag_of(body: bytes) -> str:
    return f'"{hashlib.md5(body).hexdigest()}"'


def check_object(s3: BaseClient, place: Place, content: Content | None, **version: str) -> None:
    if content is None:
        expect(f"error for {place}", code_of(s3.get_object, **place.arguments()), "NoSuchKey")
    else:
        check_response(s3.get_object(**place.arguments(), **version), place, content)


def check_response(response: dict, place: Place, content: Content) -> None:
    assert response["Body"].read() == content.body(), f"{place} has other bytes than {content}"
    expect(f"ETag of {place}", response["ETag"], content.etag)
    expect(f"metadata of {place}", response["Metadata"].get("seed"), str(content.seed))


class Client:
    def __init__(self, name: str, seed: int, source: Store, target: Store, periods: Periods) -> None:
        self.name = name
        self.random = random.Random(f"{seed} {name}")
        self.source = source
        self.s3 = client(source.url)
        self.replica = client(target.url)
        self.periods = periods
        self.states: defaultdict[Place, State] = defaultdict(State)
        self.changes: defaultdict[str, list[Change]] = defaultdict(list)
        self.change_count = 0
        self.operation_count = 0
        self.counts: Counter[str] = Counter()
        self.snapshot: Snapshot | None = None

    def mix(self) -> dict[Callable[[str], None], int]:
        """How often each operation runs on each bucket in one round."""
        return {
            self.put_small: 36, self.put_medium: 8, self.put_large: 1, self.put_multipart: 1, self.abandon_upload: 1,
            self.copy_small: 6, self.copy_large: 1, self.delete_object: 8, self.delete_objects: 1, self.delete_old_version: 2,
            self.get_object: 60, self.get_range: 24, self.get_old_version: 8, self.get_replica: 8,
            self.list_objects: 4, self.list_versions: 10, self.watch_expiry: 12, self.read_view: 8, self.undo: 1,
        }

    def run(self, rate: float, stop: Event) -> None:
        # Shuffled rounds, unlike independent draws, write the same amount in each quarter of the run.
        operations = [operation for operation, count in self.mix().items() for _ in range(count)]
        due = time.monotonic()
        while True:
            self.random.shuffle(operations)
            for operation in operations:
                for bucket in BUCKETS:
                    if stop.wait(due - time.monotonic()):
                        return
                    self.perform(operation, bucket)
                    # A slow response is not followed by a burst.
                    due = max(due + 1 / rate, time.monotonic())

    def perform(self, operation: Callable[[str], None], bucket: str) -> None:
        try:
            operation(bucket)
        except Exception as error:
            error.add_note(f"{self.name} ran {operation.__name__} on {bucket} at {now()}")
            raise
        self.counts[operation.__name__] += 1
        self.operation_count += 1

    # The model

    def places(self, bucket: str, *groups: Group) -> list[Place]:
        keys = [f"mixed/{self.name}/{group.name}/{number}" for group in groups for number in range(group.key_count)]
        return [Place(bucket, key) for key in keys]

    def expiring_places(self, bucket: str) -> list[Place]:
        return [Place(bucket, f"expiring/{self.name}/{number}") for number in range(EXPIRING_KEY_COUNT)]

    def pick(self, bucket: str, *groups: Group) -> Place:
        return self.random.choice(self.places(bucket, *groups))

    def existing(self, bucket: str, *groups: Group) -> list[Place]:
        return [place for place in self.places(bucket, *groups) if self.states[place].content]

    def new_content(self, group: Group) -> Content:
        return Content(self.random.getrandbits(63), self.random.choice(group.sizes))

    def record(self, place: Place, event: str, content: Content | None, version_id: str | None, started: float) -> None:
        state = self.states[place]
        state.changed = Interval(started, time.time())
        if place.bucket == VERSIONED and state.content:
            state.old_versions.append(OldVersion(state.version_id, state.content, state.changed))
        state.content = content
        state.version_id = version_id
        self.changes[f"{place.bucket}/{place.key}"].append(Change(event, content.etag.strip('"') if content else None))
        self.change_count += 1

    def record_deletion(self, place: Place, started: float) -> None:
        self.record(place, MARKED if place.bucket == VERSIONED else DELETED, None, None, started)

    def may_have_expired(self, since: Interval) -> bool:
        return time.time() >= since.start + self.periods.lifecycle_day

    def moment(self) -> str:
        """A time between this client's earlier and later changes. The times in a bucket's history can be ahead of the clock."""
        windows = self.source.admin("GET", "undo-windows")["windows"]
        moment = max(now(), *(window["latest"] or "" for window in windows))
        until("the clock moves on", lambda: now() > moment)
        return moment

    # Writes

    def put(self, place: Place, group: Group) -> None:
        content = self.new_content(group)
        body = content.body()
        started = time.time()
        response = self.s3.put_object(**place.arguments(), Body=body, Metadata={"seed": str(content.seed)})
        expect(f"ETag of {place}", response["ETag"], etag_of(body))
        self.record(place, PUT, replace(content, etag=response["ETag"]), response.get("VersionId"), started)

    def delete(self, place: Place) -> None:
        started = time.time()
        response = self.s3.delete_object(**place.arguments())
        expect(f"delete marker for {place}", response.get("DeleteMarker", False), place.bucket == VERSIONED)
        self.record_deletion(place, started)
        check_object(self.s3, place, None)

    def copy(self, bucket: str, group: Group) -> None:
        place = self.pick(bucket, group)
        originals = [other for name in BUCKETS for other in self.existing(name, group) if other != place]
        original = self.random.choice(originals)
        started = time.time()
        response = self.s3.copy_object(**place.arguments(), CopySource=original.arguments())
        content = self.states[original].content
        etag = response["CopyObjectResult"]["ETag"]
        # S3 leaves open whether the copy of a multipart object keeps its ETag.
        if "-" not in content.etag:
            expect(f"ETag of the copy {place}", etag, content.etag)
        self.record(place, COPIED, replace(content, etag=etag), response.get("VersionId"), started)

    def put_small(self, bucket: str) -> None:
        self.put(self.pick(bucket, SMALL), SMALL)

    def put_medium(self, bucket: str) -> None:
        self.put(self.pick(bucket, MEDIUM), MEDIUM)

    def put_large(self, bucket: str) -> None:
        place = self.pick(bucket, LARGE)
        # Large objects are deleted only here, so that their number stays the same.
        if self.random.random() < 0.5:
            self.delete(place)
        self.put(place, LARGE)

    def put_multipart(self, bucket: str) -> None:
        place = self.pick(bucket, LARGE)
        content = self.new_content(LARGE)
        body = content.body()
        upload = self.s3.create_multipart_upload(**place.arguments(), Metadata={"seed": str(content.seed)})
        arguments = place.arguments() | {"UploadId": upload["UploadId"]}
        parts = []
        digests = b""
        for number, part in enumerate([body[: 5 * MIB], body[5 * MIB :]], start=1):
            response = self.s3.upload_part(**arguments, PartNumber=number, Body=part)
            parts.append({"PartNumber": number, "ETag": response["ETag"]})
            digests += hashlib.md5(part).digest()
        started = time.time()
        response = self.s3.complete_multipart_upload(**arguments, MultipartUpload={"Parts": parts})
        expect(f"ETag of {place}", response["ETag"], f'"{hashlib.md5(digests).hexdigest()}-2"')
        self.record(place, COMPLETED, replace(content, etag=response["ETag"]), response.get("VersionId"), started)

    def abandon_upload(self, bucket: str) -> None:
        """Aborts half of these uploads, and leaves the others to the lifecycle rule."""
        arguments = self.pick(bucket, MEDIUM).arguments()
        arguments["UploadId"] = self.s3.create_multipart_upload(**arguments)["UploadId"]
        body = self.new_content(MEDIUM).body()
        response = self.s3.upload_part(**arguments, PartNumber=1, Body=body)
        expect("ETag of a part", response["ETag"], etag_of(body))
        if self.random.random() < 0.5:
            self.s3.abort_multipart_upload(**arguments)

    def copy_small(self, bucket: str) -> None:
        self.copy(bucket, SMALL)

    def copy_large(self, bucket: str) -> None:
        self.copy(bucket, LARGE)

    def delete_object(self, bucket: str) -> None:
        self.delete(self.random.choice(self.existing(bucket, SMALL, MEDIUM)))

    def delete_objects(self, bucket: str) -> None:
        places = self.random.sample(self.existing(bucket, SMALL, MEDIUM), 4)
        started = time.time()
        response = self.s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": place.key} for place in places]})
        expect("errors of DeleteObjects", response.get("Errors"), None)
        expect("deleted keys", {entry["Key"] for entry in response["Deleted"]}, {place.key for place in places})
        for place in places:
            self.record_deletion(place, started)

    def place_with_young_version(self, bucket: str) -> Place | None:
        """One whose old versions no rule may have removed yet."""
        places = [place for place in self.places(bucket, SMALL, MEDIUM, LARGE) if self.states[place].old_versions]
        young = [place for place in places if not self.may_have_expired(self.states[place].old_versions[0].replaced)]
        return self.random.choice(young) if young else None

    def delete_old_version(self, bucket: str) -> None:
        if place := self.place_with_young_version(bucket):
            # Removing any but the oldest would change when its predecessor expires.
            version = self.states[place].old_versions.pop(0)
            self.s3.delete_object(**place.arguments(), VersionId=version.version_id)
            self.check_versions(place)

    def undo(self, bucket: str) -> None:
        place = Place(bucket, f"undo/{self.name}/object")
        state = self.states[place]
        self.put(place, MEDIUM)
        original = state.content
        moment = self.moment()
        if self.random.random() < 0.5:
            self.delete(place)
        else:
            self.put(place, SMALL)
        started = time.time()
        report = json.loads(self.source.lode("undo", f"s3://{bucket}/{place.key}", "--exact", "--to", moment, "--yes", "--json"))
        expect(f"objects restored at {place}", report["done"]["counts"]["restore"], 1)
        response = self.s3.get_object(**place.arguments())
        check_response(response, place, original)
        self.record(place, PUT, original, response.get("VersionId"), started)
        self.delete(place)
        if bucket == VERSIONED:
            delete_all_versions(self.s3, bucket, place.key)
            state.old_versions.clear()

    # Reads

    def get_object(self, bucket: str) -> None:
        place = self.pick(bucket, SMALL, MEDIUM, LARGE)
        check_object(self.s3, place, self.states[place].content)

    def get_range(self, bucket: str) -> None:
        place = self.random.choice(self.existing(bucket, MEDIUM, LARGE))
        content = self.states[place].content
        start = self.random.randrange(content.size)
        end = min(start + self.random.randint(1, 600 * KIB), content.size)
        response = self.s3.get_object(**place.arguments(), Range=f"bytes={start}-{end - 1}")
        expect(f"range of {place}", response["ContentRange"], f"bytes {start}-{end - 1}/{content.size}")
        assert response["Body"].read() == content.body()[start:end], f"{place} has other bytes from {start} to {end}"

    def get_old_version(self, bucket: str) -> None:
        if place := self.place_with_young_version(bucket):
            version = self.random.choice(self.states[place].old_versions)
            try:
                check_object(self.s3, place, version.content, VersionId=version.version_id)
            except self.s3.exceptions.ClientError as error:
                if error.response["Error"]["Code"] != "NoSuchVersion" or not self.may_have_expired(version.replaced):
                    raise

    def get_replica(self, bucket: str) -> None:
        """The comparison at the end cannot see a change that the replica missed, once the key has been written again."""
        places = self.places(bucket, SMALL, MEDIUM, LARGE)
        settled = [place for place in places if self.states[place].changed.end < time.time() - LIMIT]
        if settled:
            place = self.random.choice(settled)
            check_object(self.replica, place, self.states[place].content)

    def check_listing(self, name: str, contents: dict[Place, Content | None]) -> None:
        pages = self.s3.get_paginator("list_objects_v2").paginate(Bucket=name, Prefix=f"mixed/{self.name}/", MaxKeys=40)
        actual = [f"{entry['Key']} {entry['Size']} {entry['ETag']}" for page in pages for entry in page.get("Contents", [])]
        expected = sorted(f"{place.key} {content.size} {content.etag}" for place, content in contents.items() if content)
        assert actual == expected, f"the listing of {name} is out of order, or differs in {sorted(set(actual) ^ set(expected))}"

    def contents(self, *buckets: str) -> dict[Place, Content | None]:
        return {place: self.states[place].content for bucket in buckets for place in self.places(bucket, SMALL, MEDIUM, LARGE)}

    def list_objects(self, bucket: str) -> None:
        self.check_listing(bucket, self.contents(bucket))

    def list_versions(self, bucket: str) -> None:
        self.check_versions(self.pick(bucket, SMALL, MEDIUM, LARGE))

    def check_versions(self, place: Place) -> None:
        state = self.states[place]
        started = time.time()
        response = self.s3.list_object_versions(Bucket=place.bucket, Prefix=place.key)
        entries = [entry for entry in response.get("Versions", []) if entry["Key"] == place.key]
        listed = {entry["VersionId"]: entry["ETag"] for entry in entries}
        for version in list(state.old_versions):
            if version.version_id in listed:
                assert started < version.replaced.end + self.periods.latest_expiry, f"{version} of {place} has not expired"
            else:
                assert self.may_have_expired(version.replaced), f"{version} of {place} is gone too early"
                state.old_versions.remove(version)
        expected = {version.version_id: version.content.etag for version in state.old_versions}
        current = {state.version_id or "null": state.content.etag} if state.content else {}
        expect(f"versions of {place}", listed, expected | current)
        expect(f"latest version of {place}", [entry["VersionId"] for entry in entries if entry["IsLatest"]], list(current))

    def watch_expiry(self, bucket: str) -> None:
        place = self.random.choice(self.expiring_places(bucket))
        if self.has_expired(place):
            self.put(place, SMALL)

    def has_expired(self, place: Place) -> bool:
        state = self.states[place]
        if state.content is None:
            return True
        started = time.time()
        try:
            check_object(self.s3, place, state.content)
        except self.s3.exceptions.NoSuchKey:
            assert self.may_have_expired(state.changed), f"{place} is gone too early"
            self.record_deletion(place, started)
            return True
        assert started < state.changed.end + self.periods.latest_expiry, f"{place} has not expired"
        return False

    def read_view(self, bucket: str) -> None:
        """Reads the bucket as it was up to half an undo window ago."""
        if self.snapshot is None or time.time() > self.snapshot.taken + self.periods.undo_window / 2:
            self.snapshot = Snapshot(self.moment(), time.time(), self.contents(*BUCKETS))
        view = f"{bucket}--" + "".join(filter(str.isalnum, self.snapshot.moment)).lower()
        contents = {place: content for place, content in self.snapshot.contents.items() if place.bucket == bucket}
        changed = [place for place, content in contents.items() if content != self.states[place].content]
        place = self.random.choice(changed or list(contents))
        check_object(self.s3, Place(view, place.key), contents[place])
        self.check_listing(view, contents)

    # Before and after the load

    def fill(self) -> None:
        for bucket in BUCKETS:
            for group in [SMALL, MEDIUM, LARGE]:
                for place in self.places(bucket, group):
                    self.put(place, group)

    def has_all_expired(self) -> bool:
        return all(self.has_expired(place) for bucket in BUCKETS for place in self.expiring_places(bucket))

    def check_everything(self) -> None:
        for bucket in BUCKETS:
            self.list_objects(bucket)
            for place, content in self.contents(bucket).items():
                check_object(self.s3, place, content)
                self.check_versions(place)

    def delete_everything(self) -> None:
        for place in self.existing(PLAIN, SMALL, MEDIUM, LARGE):
            self.delete(place)
        delete_all_versions(self.s3, VERSIONED, f"mixed/{self.name}/")


def delete_all_versions(s3: BaseClient, bucket: str, prefix: str) -> None:
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket, Prefix=prefix):
        entries = page.get("Versions", []) + page.get("DeleteMarkers", [])
        if entries:
            objects = [{"Key": entry["Key"], "VersionId": entry["VersionId"]} for entry in entries]
            response = s3.delete_objects(Bucket=bucket, Delete={"Objects": objects})
            expect("errors of DeleteObjects", response.get("Errors"), None)
