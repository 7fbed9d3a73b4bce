"""Events compared with those of the real MinIO, and events from several servers."""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

from botocore.client import BaseClient
from harness import LODE, free_port, until
from mc import Mc, Minio
from services import Broker, database
from test_event_delivery import KEYS, DeliveryCase, await_delivery, write
from webhook import Webhook, rule, set_rules


def change_in_all_ways(s3: BaseClient) -> None:
    plain, parts, kept = ({"Bucket": "data", "Key": key} for key in ["a b/ü+~*.txt", "parts", "kept"])
    s3.put_object(**plain, Body=b"abc", ContentType="text/plain", Metadata={"my-name": 'a"b'})
    s3.copy_object(Bucket="data", Key="copy", CopySource=plain)
    s3.delete_object(**plain)
    parts["UploadId"] = s3.create_multipart_upload(**parts)["UploadId"]
    part = {"PartNumber": 1, "ETag": s3.upload_part(**parts, PartNumber=1, Body=b"part")["ETag"]}
    s3.complete_multipart_upload(**parts, MultipartUpload={"Parts": [part]})
    s3.put_bucket_versioning(Bucket="data", VersioningConfiguration={"Status": "Enabled"})
    version = s3.put_object(**kept, Body=b"a")["VersionId"]
    s3.put_object_tagging(**kept, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    s3.delete_object_tagging(**kept)
    s3.delete_object(**kept)
    s3.delete_object(**kept, VersionId=version)


def comparable(members: dict) -> dict:
    """Keeps only the type of what must differ between two stores."""
    differing = {"eventTime", "sequencer", "versionId", "responseElements", "userAgent", "awsRegion", "region"}
    return {name: type(value) if name in differing else value for name, value in members.items()}


class Events(DeliveryCase):
    def test_mc_sets_rules_and_the_messages_are_those_of_minio(self) -> None:
        hooks, arn, seen = [Webhook(), Webhook()], "arn:minio:sqs::ID:webhook", []
        minio = Minio(hooks[1].variables("ID"))
        self.addCleanup(minio.kill)
        minio.s3.create_bucket(Bucket="data")
        for server, hook in zip([self.start(variables=hooks[0].variables("ID")), minio], hooks, strict=True):
            mc = Mc(server.url)
            commands = [["add", arn, "--suffix", ".jpg"], ["ls"], ["rm", arn], ["ls"], *[["add", arn, "-p", "--event", "put,delete"]] * 2]
            ran = [mc.run("event", verb, "s/data", *rest) for verb, *rest in commands]
            change_in_all_ways(server.s3)
            until("all events arrive", lambda hook=hook: len(hook.messages) >= 9)
            messages = json.dumps(sorted(hook.messages, key=lambda one: (one["Key"], one["EventName"])))
            seen.append([*((one.returncode, one.stdout) for one in ran), *json.loads(messages, object_hook=comparable)])
        for ours, theirs in zip(*seen, strict=True):
            with self.subTest():
                self.assertEqual(ours, theirs)

    def test_several_servers_deliver_each_event_once_and_take_over(self) -> None:
        hook, shared = Webhook(), [f"--bus={Broker(self).url}", f"--catalog={database(self)}"]
        key = {"LODE_CLUSTER_KEY": subprocess.run([LODE, "cluster-key"], capture_output=True, text=True, check=True).stdout.strip()}
        # One machine alone takes no writes. A server ends with the thread that has started it.
        pool = self.enterContext(ThreadPoolExecutor())
        stores = list(pool.map(lambda _: self.start(*shared, f"--cluster-address=127.0.0.1:{free_port()}", variables=key), range(2)))
        self.overflow(stores[0])
        stores[0].lode("target", "add", "a", hook.url)
        set_rules(stores[1].s3, [rule("a:webhook")])
        for size in range(10):
            write(stores[size % 2], KEYS, size)
        await_delivery(stores[0], "a")
        self.assertEqual(len(hook.messages), 10 * len(KEYS))
        for size, (dying, other) in enumerate([stores, stores[::-1]], 10):
            hook.awake.clear()
            write(dying, KEYS, size)
            dying.kill()
            hook.awake.set()
            await_delivery(other, "a")
            dying.start()
        self.assert_in_order(hook.messages, 12)
