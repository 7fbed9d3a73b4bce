"""What the tests of `lode undo --into` share."""

import json
import subprocess
from datetime import UTC, datetime, timedelta
from typing import Any
from uuid import uuid4

from accidents import Accidents
from harness import LODE, policy
from postgres import Cluster, database


class EncryptingCluster(Cluster):
    def spawn(self) -> None:
        self.variables.setdefault("LODE_ENCRYPTION_KEY", subprocess.check_output([LODE, "encryption-key"], text=True).strip())
        self.variables.setdefault("LODE_NO_AUTO_ENCRYPTION", "on")
        super().spawn()


class Restoring(Accidents):
    maxDiff = None

    def start_on_postgres(self) -> None:
        self.store = EncryptingCluster(database(f"restoring_{uuid4().hex}"))
        self.addCleanup(self.store.kill)
        self.s3, self.lode = self.store.s3, self.store.lode

    def restore(self, folder: str, to: str, into: str, *words: str, **options: Any) -> str:
        return self.lode("undo", f"s3://{folder}", "--to", to, "--into", into, "--yes", *words, **options)

    def set_policy(self, bucket: str, *statement: str) -> None:
        document = policy(statement)
        document["Statement"][0]["Principal"] = "*"
        self.s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(document))

    def destroy(self, bucket: str) -> None:
        self.wipe(bucket)
        self.s3.delete_bucket(Bucket=bucket)

    def take_name(self, bucket: str) -> None:
        """Deletes the bucket with a policy that denies all reads, and creates one with its name that cannot be deleted."""
        self.set_policy(bucket, "Deny", "s3:GetObject*", f"{bucket}/*")
        self.destroy(bucket)
        self.s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
        self.put(bucket, "ransom", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=datetime.now(UTC) + timedelta(days=1))
