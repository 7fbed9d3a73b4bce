"""Replication to targets that lack features or refuse objects. all_replica_targets.py has the slower cases, and PostgreSQL."""

import itertools
import json

from harness import ROOT, Store, until
from mock_s3 import ENCRYPTION, MockStore
from mock_stores import R2, Amazon, MockGarage
from mock_wire import Request, S3Error
from replicating import Site, Sites, await_state, create, key_file, report
from test_replication_guarantees import encrypting_store

NUMBERS = itertools.count()


def refuse_bad_bodies(request: Request) -> None:
    if request.operation == "PutObject" and request.body.startswith(b"bad"):
        raise S3Error(400, "InvalidTag", "The tag is not valid.")


class TargetCase(Sites):
    """The tests of a class share the source store. Each has its own bucket and target."""

    @classmethod
    def new_source(cls) -> Store:
        return encrypting_store()

    @classmethod
    def setUpClass(cls) -> None:
        cls.here = cls.new_source()
        cls.addClassCleanup(cls.here.kill)

    def begin(self, far: type[MockStore] | Site, has_versions: bool = False) -> None:
        if isinstance(far, type):
            far = far()
            self.addCleanup(far.kill)
        self.far = far
        self.bucket = f"targets-{next(NUMBERS)}"
        create(self.here, self.bucket, has_versions)
        self.addCleanup(self.here.call, "DELETE", "remove-replica", bucket=self.bucket)

    def replicate(self, action: str, *words: str, status: int = 0) -> str:
        return self.here.lode("replicate", action, self.bucket, *words, status=status)

    def add(self, *options: str, status: int = 0) -> str:
        return self.replicate("add", self.far.url, "--target-key-file", str(key_file(getattr(self.far, "key", ROOT))), "--wait", *options, status=status)

    def put(self, key: str, body: bytes = b"content", **more: object) -> str | None:
        return self.here.s3.put_object(Bucket=self.bucket, Key=key, Body=body, **more).get("VersionId")

    def delete(self, key: str, **more: str) -> None:
        self.here.s3.delete_object(Bucket=self.bucket, Key=key, **more)

    def status(self, key: str) -> str | None:
        return self.here.s3.head_object(Bucket=self.bucket, Key=key).get("ReplicationStatus")

    def copies(self, key: str | None = None) -> list[bytes | None]:
        """The bodies at a mock, by key and newest first. None is a delete marker."""
        return [None if one.is_marker else one.body for one in self.far.versions(self.bucket, key)]

    def differences(self, *options: str) -> dict[str, str]:
        *found, _ = map(json.loads, self.replicate("verify", "--json", *options, status=1).splitlines())
        return {one["key"]: one["kind"] for one in found}

    def failures(self) -> list[dict]:
        return json.loads(self.replicate("failures", "--json"))["failures"]


class Essentials(TargetCase):
    def test_encrypted_objects_become_plain_text_only_with_consent(self) -> None:
        self.begin(MockGarage)
        self.put("secret", b"secret", ServerSideEncryption="AES256")
        self.put("plain", b"plain")
        self.assertIn("--allow-unencrypted", self.add(status=1))
        self.assertNotIn(b"secret", [request.body for request in self.far.requests])
        self.assertEqual(self.copies(), [b"plain"])
        self.assertEqual(until("this server knows the rule", lambda: self.status("secret")), "FAILED")
        self.assertNotIn("Uploads", self.far.s3.list_multipart_uploads(Bucket=self.bucket))
        self.add("--allow-unencrypted")
        self.assertEqual(self.copies(), [b"plain", b"secret"])
        self.assertEqual(report(self.here, self.bucket)["omitted"], ["encryption"])

    def test_verify_names_plain_and_damaged_copies(self) -> None:
        self.begin(Amazon)
        self.put("damaged", b"right")
        self.put("secret", ServerSideEncryption="AES256")
        self.add()
        damaged, secret = self.far.versions(self.bucket)
        damaged.body = b"wrong"
        del secret.headers[ENCRYPTION]
        self.assertEqual(self.differences("--quick"), {"secret": "unencrypted"})
        self.assertEqual(self.differences("--content"), {"damaged": "content", "secret": "unencrypted"})

    def test_a_refused_version_does_not_block_newer_ones(self) -> None:
        self.begin(Amazon, has_versions=True)
        self.far.intercept = refuse_bad_bodies
        ids = [self.put("key", body) for body in (b"first", b"bad", b"newest")]
        self.assertIn("InvalidTag", self.add(status=1))
        self.assertEqual(self.copies(), [b"newest", b"first"])
        self.assertEqual([list(one["refused_versions"]) for one in self.failures()], [[ids[1]]])
        self.far.intercept = lambda _: None
        self.replicate("retry", "--key", "key")
        self.assertIn("was skipped", self.replicate("list", "--wait", status=1))
        self.assertEqual(self.copies(), [b"newest", b"first"])
        self.replicate("drop", status=2)
        self.replicate("drop", "--key", "other", status=3)
        self.replicate("drop", "--all")
        await_state(self.here, self.bucket)
        self.assertEqual((self.differences(), self.status("key")), ({"key": "gap"}, None))

    def test_a_target_without_tags_gets_the_bytes(self) -> None:
        self.begin(R2)
        self.put("tagged", Tagging="a=b")
        shown = self.add()
        self.assertIn("missing in its copies: tags", shown)
        self.assertNotIn("Enable versioning", shown)
        self.assertEqual(self.copies(), [b"content"])
        self.assertIn("missing in its copies: tags", self.replicate("verify"))
