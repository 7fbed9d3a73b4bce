"""The guide's second site, from Lode to Lode. test_replication_guarantees.py has the faults."""

import json
import re

from harness import client, code_of, scratch, until
from replicating import POLICY, PREPARE, REPLICATE, WAY_HOME, Sites, create, follow_guide, history, identities, metrics


class Guide(Sites):
    def test_a_bucket_goes_to_the_far_site_and_comes_home(self) -> None:
        here, far, folder = self.new_store("--log-level", "trace", LODE_BUKETS="a-value"), self.new_store(), scratch()
        self.assertEqual(re.findall(r"no setting named \w+|a-value", here.log.read_text()), ["no setting named LODE_BUKETS"])
        (folder / "replica.json").write_text(POLICY)
        follow_guide(PREPARE, far, far, folder)
        secret = re.findall(r"AWS_SECRET_ACCESS_KEY='?([^'\s]+)", (folder / "far.key").read_text())[0]
        create(here, "photos")
        place = {"Bucket": "photos", "Key": "a b/ü+%.jpg"}
        first = here.s3.put_object(**place, Body=b"first", Metadata={"by": "ada"}, Tagging="a=b")["VersionId"]
        here.s3.delete_object(**place)
        shown = follow_guide(REPLICATE, here, far, folder)

        here.s3.put_object_tagging(**place, VersionId=first, Tagging={"TagSet": [{"Key": "c", "Value": "d"}]})
        here.s3.put_object(**place, Body=b"second", ContentType="image/jpeg")
        shown += (waited := here.lode("replicate", "list", "--wait", "--json"))
        self.assertEqual([one["state"] for one in json.loads(waited)["replicas"]], ["current"])
        self.assertEqual([one.s3.head_object(**place)["ReplicationStatus"] for one in (here, far)], ["COMPLETED", "REPLICA"])
        original = identities(here, "photos"), history(here, "photos")
        self.assertEqual((identities(far, "photos"), history(far, "photos")), original)
        self.assertEqual(code_of(client(far.url, ("home", secret)).delete_object, **place, VersionId=first), "AccessDenied")
        until("the status shows it", lambda: re.search(rf"photos +{far.url}/photos +objects +current", here.lode("status")))
        self.assertIn(f'lode_replica_lag_seconds{{bucket="photos",target="{far.url}/photos"}} 0', metrics(here))
        self.assertNotIn(secret, shown + here.lode("status", "--json") + here.log.read_text())

        here.kill()
        home = self.new_store()
        follow_guide(WAY_HOME, home, far, folder)
        for site in (home, far):
            self.assertEqual((identities(site, "photos"), history(site, "photos")), original)
