"""Replication to the real MinIO and the real SeaweedFS."""

import base64
import json
import os

from mc import Mc, Minio
from replicating import POLICY, Site, await_state, current
from seaweed import Seaweed
from test_replication_guarantees import Pair, ToAnyStore, ToAStoreWithUsers


class ToMinio(ToAStoreWithUsers, Pair):
    @staticmethod
    def new_far() -> Site:
        return Minio({"MINIO_KMS_SECRET_KEY": f"key:{base64.b64encode(os.urandom(32)).decode()}"})

    def limited_key(self) -> tuple[str, str]:
        """It has the policy of the guide."""
        text, key, mc = POLICY.replace("photos", self.bucket), (self.bucket, "secret-of-the-far-site"), Mc(self.far.url)
        policy = mc.file("replica.json", json.loads(text.replace('"s3:Replicate*",', "")))
        for words in [f"policy create s {key[0]} {policy}", f"user add s {key[0]} {key[1]}", f"policy attach s {key[0]} --user {key[0]}"]:
            ran = mc.run("admin", *words.split())
            self.assertEqual(ran.returncode, 0, ran)
        return key


class ToSeaweed(ToAnyStore, Pair):
    new_far = Seaweed

    def test_a_key_that_it_would_take_for_another_one_is_not_sent(self) -> None:
        self.begin(versions=(False, False))
        self.put("a/b", b"own")
        await_state(self.here, self.bucket)
        self.put("a//b", b"other")
        self.assertIn(": a//b: ", self.replicate("list", "--wait", status=1))
        self.assertEqual([one["body"] for one in current(self.far, self.bucket)], [b"own"])
