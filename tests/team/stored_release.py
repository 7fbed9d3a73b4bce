"""Runs the fixtures `release-COMMIT-CATALOG.tar.xz`, for both their writer and their tests.

`tests/fixtures/write_release.py` describes what they contain.
"""

import hashlib
import json
import sys
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from unittest import TestCase

from botocore.credentials import Credentials
from callers import BEHIND_PROXY, is_allowed, key_in, may, password, state, unsigned
from harness import LODE, REPOSITORY, ROOT, Store, client, scratch
from mock_provider import Provider, web_identity
from services import database
from webhook import Webhook

# The code that opens the older fixtures opens these, too.
sys.path.append(str(REPOSITORY / "tests/foreign"))

from stored_answers import compare, go_on
from stored_cluster import WAYS, Cluster, OneMachine

WEBHOOK_TOKEN = "token-of-the-webhook"
# An SSO user's id is derived from the issuer, so the issuer must not depend on the mock's port. Nothing connects to this name.
ISSUER = "https://sso.invalid"
# The claims of each SSO user, by subject.
SSO_CLAIMS = {
    "erin": {"policy": "by-claims", "preferred_username": "erin", "email": "erin@example.org", "groups": ["design", "sales"]},
    "frank": {"policy": ["readonly", "writeonly"], "preferred_username": "frank"},
    "leaver": {"policy": "readwrite", "preferred_username": "leaver"},
}
# The prefixes of the bucket `homes` on which permissions are tried.
HOMES = ["ada", "erin", "sales", "staff"]
UNDO_BUCKETS = ["undo-unversioned", "undo-versioned", "undo-deleted"]


@dataclass(frozen=True)
class Fixture:
    """The stored data names these ports, so they cannot change. They are above those of other tests, and below the ephemeral range."""

    commit: str
    catalog: str
    port_base: int

    @property
    def archive(self) -> Path:
        return REPOSITORY / f"tests/fixtures/release-{self.commit}-{self.catalog}.tar.xz"

    @property
    def webhook_port(self) -> int:
        return self.port_base + 250

    @property
    def remote_port(self) -> int:
        return self.port_base + 251

    @property
    def provider_port(self) -> int:
        return self.port_base + 252


SQLITE_0_1 = Fixture("9930c510", "sqlite", port_base=32100)
POSTGRES_0_1 = Fixture("9930c510", "postgres", port_base=32400)
SQLITE_0_2 = Fixture("d08a9077", "sqlite", port_base=32110)
POSTGRES_0_2 = Fixture("d08a9077", "postgres", port_base=32410)


@dataclass
class Recorded:
    """The file `expected.json` of an archive: what the release was given, and what it answered."""

    # Requests with their answers, and unfinished uploads, as in the older fixtures.
    exchanges: list[dict[str, Any]] = field(default_factory=list)
    uploads: list[dict[str, Any]] = field(default_factory=list)

    identities: dict[str, Any] = field(default_factory=dict)
    access_keys: dict[str, Sequence[str]] = field(default_factory=dict)
    temporary_key: Sequence[str] = ()

    # Since 0.2.0: the access keys of `lode key create` and of users with grants, and what each could do.
    team_keys: dict[str, Sequence[str]] = field(default_factory=dict)
    team_permissions: dict[str, list[str]] = field(default_factory=dict)

    # A time just before the `UNDO_BUCKETS` were damaged, their objects at that time, and their changes since.
    before_accident: str = ""
    objects_before_accident: dict[str, dict[str, Any]] = field(default_factory=dict)
    histories: dict[str, list[dict[str, Any]]] = field(default_factory=dict)
    removed_version: str = ""

    pending_events: list[dict[str, Any]] = field(default_factory=list)


class FixedWebhook(Webhook):
    """A webhook on a given port."""

    def __init__(self, port: int) -> None:
        self.port = port
        super().__init__()

    def server_bind(self) -> None:
        self.server_address = ("127.0.0.1", self.port)
        super().server_bind()


class RemoteStore(Store):
    """A second Lode on a given port. It is both the replication target and the import source."""

    def __init__(self, disk: Path, port: int) -> None:
        self.port = port
        super().__init__(disk, "--audit-log", "audit")

    def start(self) -> None:
        self.url = f"http://127.0.0.1:{self.port}"
        self.s3 = client(self.url)
        super().start()

    def requests(self) -> list[dict[str, Any]]:
        """Returns the audit log, which is complete only after the store has stopped."""
        return [json.loads(line) for line in (self.folder / "audit").read_text().splitlines()]


class AttachedStore(Store):
    """The clients of a `Store`, for servers that a `Cluster` starts and stops."""

    def __init__(self, cluster: Cluster) -> None:
        self.port_base = cluster.port_base
        super().__init__()

    def start(self) -> None:
        self.url = f"http://127.0.0.1:{self.port_base + 201}"
        self.console = f"http://127.0.0.1:{self.port_base + 1}"
        self.s3 = client(self.url)


class Deployment:
    """The store in `folder`, and all that it talks to. The store runs after `open`; everything ends with `test`."""

    def __init__(self, test: TestCase, fixture: Fixture, folder: Path) -> None:
        self.test = test
        self.fixture = fixture

        self.provider = Provider(port=fixture.provider_port)
        self.provider.discovery["issuer"] = ISSUER
        test.addCleanup(self.provider.server.server_close)
        test.addCleanup(self.provider.server.shutdown)

        self.webhook = FixedWebhook(fixture.webhook_port)
        test.addCleanup(self.webhook.server_close)
        test.addCleanup(self.webhook.shutdown)

        self.remote = RemoteStore(folder / "remote", fixture.remote_port)
        test.addCleanup(self.remote.kill)

        if fixture.catalog == "postgres":
            self.cluster = Cluster(LODE, folder, fixture.port_base, postgres=database(test))
        else:
            self.cluster = OneMachine(LODE, folder, fixture.port_base, postgres=None)
        self.log = scratch() / "log"
        self.cluster.log = test.enterContext(self.log.open("a"))
        self.cluster.root_key = Credentials(*ROOT)
        self.cluster.variables = self.provider.variables()
        self.cluster.options = list(BEHIND_PROXY)
        self.store = AttachedStore(self.cluster)

    def open(self, has_catalog: bool) -> None:
        """Starts the store with its stored catalog, or deletes the catalog and recovers it from the disks."""
        self.way = "opened" if has_catalog else "recovered"
        try:
            self.test.enterContext(WAYS[self.way](self.cluster))
        except AssertionError as error:
            error.add_note(self.log.read_text())
            raise

    def changed_answers(self, exchanges: list[dict[str, Any]]) -> list[str]:
        return compare(self.cluster, exchanges, self.way, self.fixture.commit)

    def continue_writing(self, uploads: list[dict[str, Any]]) -> None:
        go_on(self.cluster, uploads)

    def sign_in(self, subject: str) -> Sequence[str]:
        """Returns a temporary access key of this SSO user."""
        token = self.provider.token(iss=ISSUER, sub=subject, **SSO_CLAIMS[subject])
        return key_in(web_identity(self.store.url, token))

    def permissions(self, key: Sequence[str]) -> set[str]:
        """Tries what an access key may do."""
        url = self.store.url
        results = {"administer": may(url, key, "GET", "-/admin/list-users")}
        for home in HOMES:
            results[f"read {home}"] = may(url, key, "GET", f"homes/{home}/file")
            results[f"write {home}"] = may(url, key, "PUT", f"homes/{home}/file")
        return {action for action, is_allowed in results.items() if is_allowed}

    def team_permissions(self, name: str, key: Sequence[str]) -> list[str]:
        """Tries what an access key may do with the bucket `team`, with other buckets, and with the store."""
        url = self.store.url
        console = self.store.console
        tags = b"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
        new_key = password(key) | {"x-lode-secret": "secret-of-a-new-key"}
        results = {
            "list": may(url, key, "GET", "team?list-type=2"),
            "list the prefix": may(url, key, "GET", "team?list-type=2&prefix=shared%2F"),
            "read": may(url, key, "GET", "team/private"),
            "read in the prefix": may(url, key, "GET", "team/shared/file"),
            "read another bucket": may(url, key, "GET", "homes/ada/file"),
            "add": may(url, key, "PUT", f"team/by-{name}"),
            "delete": may(url, key, "DELETE", f"team/by-{name}"),
            "read settings": may(url, key, "GET", "team?versioning="),
            "change settings": may(url, key, "PUT", "team?tagging=", body=tags),
            "delete the policy": may(url, key, "DELETE", "team?policy="),
            "create a bucket": may(url, key, "PUT", f"by-{name}"),
            "list users": may(url, key, "GET", "-/admin/list-users"),
            "read metrics": is_allowed(unsigned("GET", f"{console}/metrics", password(key))),
            "read the status": is_allowed(unsigned("GET", f"{console}/cluster", password(key))),
            "create an access key": is_allowed(unsigned("PUT", f"{console}/keys/by-{name}?rights=read-only", new_key)),
        }
        return [action for action, is_permitted in results.items() if is_permitted]

    def identities(self) -> dict[str, Any]:
        """The users, groups, policies and service accounts, as an administrator sees them."""
        listed = state(self.store)
        return {name: listed[name] for name in ["list-users", "groups", "list-canned-policies", "accounts"]}

    def history(self, bucket: str, since: str) -> list[dict[str, Any]]:
        output = self.cluster.lode("history", f"s3://{bucket}", "--since", since, "--json")
        return [json.loads(line) for line in output.splitlines()]

    def objects(self, bucket: str) -> dict[str, dict[str, Any]]:
        """The current objects of a bucket or view, by key, with all that an undo restores."""
        s3 = self.store.s3
        objects = {}
        for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", []):
            reply = s3.get_object(Bucket=bucket, Key=entry["Key"])
            described = {name: reply.get(name) for name in ["ETag", "ContentType", "Metadata", "ServerSideEncryption"]}
            described["sha256"] = hashlib.sha256(reply["Body"].read()).hexdigest()
            described["tags"] = s3.get_object_tagging(Bucket=bucket, Key=entry["Key"])["TagSet"]
            objects[entry["Key"]] = described
        return objects
