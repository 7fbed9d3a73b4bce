"""Compares the events that the soak test's webhook has received with the changes that its clients have made."""

from collections import defaultdict
from dataclasses import dataclass
from itertools import zip_longest

from webhook import Webhook, object_in

PUT = "s3:ObjectCreated:Put"
COPIED = "s3:ObjectCreated:Copy"
COMPLETED = "s3:ObjectCreated:CompleteMultipartUpload"
DELETED = "s3:ObjectRemoved:Delete"
MARKED = "s3:ObjectRemoved:DeleteMarkerCreated"


@dataclass(frozen=True)
class Change:
    event: str
    etag: str | None


class Events:
    """A path is a bucket and an object key, joined by a slash."""

    def __init__(self) -> None:
        self.webhook = Webhook()
        self.count = 0
        self.duplicate_count = 0
        self.sequencers: dict[str, int] = {}
        self.changes: defaultdict[str, list[Change]] = defaultdict(list)
        # Clients cannot know when a rule removes a version. So these events are matched with those that added the versions.
        # An undo that removes a delete marker announces the version behind it a second time, hence a set.
        self.versions: set[str] = set()
        self.surplus_removals: list[str] = []

    def collect(self) -> None:
        """Takes the messages from the webhook, where those of an hour would fill hundreds of megabytes."""
        messages = self.webhook.messages[:]
        del self.webhook.messages[: len(messages)]
        self.webhook.requests.clear()
        for message in messages:
            self.add(message)

    def add(self, message: dict) -> None:
        path = message["Key"]
        event = message["EventName"]
        details = object_in(message)
        sequencer = int(details["sequencer"], 16)
        # This is the manual's way to drop duplicates. It makes an event that arrives out of order count as missing.
        if sequencer <= self.sequencers.get(path, -1):
            self.duplicate_count += 1
            return
        self.sequencers[path] = sequencer
        self.count += 1
        if "versionId" in details:
            version = f"{path}?versionId={details['versionId']}"
            if event == DELETED:
                if version not in self.versions:
                    self.surplus_removals.append(version)
                self.versions.discard(version)
                return
            self.versions.add(version)
        self.changes[path].append(Change(event, details.get("eTag")))

    def differences(self, expected: dict[str, list[Change]]) -> list[str]:
        """Call this after all versions have been removed."""
        self.collect()
        differences = []
        for path in sorted(expected.keys() | self.changes.keys()):
            for number, (actual, wanted) in enumerate(zip_longest(self.changes[path], expected.get(path, []))):
                if actual != wanted:
                    differences.append(f"event {number} of {path} is {actual}, expected {wanted}")
                    break
        differences += [f"no event for the removal of {version}" for version in sorted(self.versions)]
        differences += [f"a surplus event for the removal of {version}" for version in self.surplus_removals]
        return differences
