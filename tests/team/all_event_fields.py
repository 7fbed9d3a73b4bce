"""The fields of events, compared with the real MinIO's and used by the real mc."""

import signal
import subprocess
from datetime import UTC, datetime, timedelta
from itertools import count

from harness import ROOT, Store, code_of, until
from mc import Mc, Minio
from test_event_delivery import DeliveryCase, write
from webhook import Webhook, object_in, rule, set_rules


def filled(value: object, path: str = "") -> set[str]:
    """The paths of all fields that are not empty."""
    if isinstance(value, dict):
        return set().union(*(filled(member, f"{path}/{name}") for name, member in value.items()))
    return {path} if value else set()


def has(store: Store, key: str) -> bool:
    return code_of(store.s3.head_object, Bucket="data", Key=key) is None


class EventFields(DeliveryCase):
    def test_lode_fills_what_minio_fills_and_continues_its_sequencer(self) -> None:
        hook = Webhook()
        minio = Minio(hook.variables("ID"))
        self.addCleanup(minio.kill)
        store = Store(variables=hook.variables("ID"))
        self.addCleanup(store.kill)
        end = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
        headers = {"CacheControl": "no-store", "ContentDisposition": 'inline; filename="a"', "ContentEncoding": "gzip"}
        headers |= {"ContentLanguage": "de", "Expires": end, "StorageClass": "REDUCED_REDUNDANCY", "Tagging": "a=b"}
        headers |= {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": end, "ObjectLockLegalHoldStatus": "ON"}
        for key, server in {"theirs": minio, "ours": store}.items():
            server.s3.create_bucket(Bucket="data", ObjectLockEnabledForBucket=True)
            set_rules(server.s3, [rule("ID:webhook")])
            server.s3.put_object(Bucket="data", Key=key, Body=b"a", **headers)
            hook.await_keys([key])
        theirs, ours = hook.messages
        self.assertEqual(filled(theirs["Records"][0]) - filled(ours["Records"][0]), set())
        self.assertEqual(object_in(ours)["userMetadata"], object_in(theirs)["userMetadata"])
        self.assertGreater(object_in(ours)["sequencer"], object_in(theirs)["sequencer"])

    def test_a_two_way_mirror_does_not_send_a_deletion_back(self) -> None:
        """A deletion that came back would remove what was written in the meantime."""
        here, there = self.start(), self.start()
        mc = Mc(here.url)
        mc.run("alias", "set", "t", there.url, *ROOT)
        names = (f"marker-{number}" for number in count())

        def mirror(source: str, target: str) -> subprocess.Popen:
            child = self.enterContext(mc.start("mirror", "--summary", "--active-active", f"{source}/data", f"{target}/data"))
            self.addCleanup(child.kill)
            return child

        def catch_up(source: Store, target: Store) -> None:
            """Only an event makes mc delete a marker's copy. It misses the markers from before it listens."""
            written, deleted = set(), set()

            def is_a_deletion_mirrored() -> bool:
                key = next(names)
                write(source, [key], 1)
                written.add(key)
                copies = {one["Key"] for one in target.s3.list_objects_v2(Bucket="data").get("Contents", [])}
                for key in (written & copies) - deleted:
                    source.s3.delete_object(Bucket="data", Key=key)
                    deleted.add(key)
                return bool(deleted - copies)

            until("a deletion is mirrored", is_a_deletion_mirrored)

        mirror("s", "t")
        back = mirror("t", "s")
        catch_up(here, there)
        catch_up(there, here)
        write(here, ["file"], 1)
        until("the file is copied", lambda: has(there, "file"))
        back.send_signal(signal.SIGSTOP)
        here.s3.delete_object(Bucket="data", Key="file")
        until("the copy is deleted", lambda: not has(there, "file"))
        write(here, ["file"], 2)
        until("the new file is copied", lambda: has(there, "file"))
        back.send_signal(signal.SIGCONT)
        catch_up(there, here)
        self.assertEqual([has(here, "file"), has(there, "file")], [True, True])
