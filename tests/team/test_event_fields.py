"""Events describe their request, their server and their object. all_event_fields.py has the real MinIO and mc."""

import time

from harness import client, policy
from test_listening import CREATED, ListeningCase, records

AGENT = 'mirror "a":b'


class EventFields(ListeningCase):
    def test_each_change_names_its_request(self) -> None:
        s3 = client(self.store.url, user_agent=AGENT)
        s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
        reader = self.store.user("reader", policy(("Allow", ["s3:ListBucket", "s3:GetObject", "s3:GetObjectVersion"], "locked", "locked/*")))
        lister = self.store.user("lister", policy(("Allow", "s3:ListBucket", "locked")))
        target = f"locked?{CREATED}&events=s3%3AObjectRemoved%3A%2A"
        of_root = records(self.listen(target))
        of_reader = records(self.listen(target, reader))
        of_lister = records(self.listen(target, lister))
        place = {"Bucket": "locked", "Key": "a"}
        a_second_ago = time.time_ns() - 10**9
        written = s3.put_object(**place, CacheControl="no-store", ObjectLockLegalHoldStatus="ON")
        responses = [
            written,
            s3.put_object_legal_hold(**place, LegalHold={"Status": "OFF"}),
            s3.copy_object(**place | {"Key": "b"}, CopySource=place),
            s3.delete_object(**place),
            s3.delete_objects(Bucket="locked", Delete={"Objects": [{"Key": "b"}]}),
            s3.delete_object(**place, VersionId=written["VersionId"]),
        ]
        events = [next(of_root) for _ in responses]
        for response, event in zip(responses, events, strict=True):
            self.assertIn(AGENT, event["source"]["userAgent"])
            elements = event["responseElements"]
            self.assertEqual(elements["x-amz-request-id"], response["ResponseMetadata"]["RequestId"])
            self.assertEqual(elements["x-minio-origin-endpoint"], self.store.url)
            self.assertEqual(elements["x-minio-deployment-id"], self.store.admin("GET", "info")["deploymentID"])
            self.assertGreater(int(event["s3"]["object"]["sequencer"], 16), a_second_ago)
        holds = [event["s3"]["object"]["userMetadata"]["x-amz-object-lock-legal-hold"] for event in events[:2]]
        self.assertEqual(holds, ["ON", "OFF"])

        self.assertEqual(set(next(of_reader)["s3"]["object"]["userMetadata"]), {"cache-control", "content-type"})
        self.assertNotRegex(str(next(of_lister)), "mirror|no-store|legal-hold")
