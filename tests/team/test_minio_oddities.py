"""What MinIO serves is imported unchanged, however unusual it is. What cannot be imported is named."""

import json
import shutil
import uuid

from adopting import Adopter, Fixture, object_files
from harness import scratch, signed
from minio_oddities import read_all, read_exactly
from test_import_directories import DirectoriesCase, write_files


class Adoption(DirectoriesCase):
    def setUp(self) -> None:
        self.volume = Fixture("2025-oddities")
        self.store = Adopter(self, self.volume.disks)

    def test_all_comes_unchanged_and_is_freed(self) -> None:
        # The part of a version that was overwritten, which MinIO has failed to delete.
        write_files(self.volume.disks[0] / "split/time", {f"{uuid.uuid4()}/part.1": "stale"})
        self.store.start("--adopt-minio=free")
        self.assertEqual(read_all(self.store.s3), self.volume.answers)
        self.assertIn("split/tags: it was copied, but MinIO's disks disagree", self.store.log.read_text())
        self.assertEqual(object_files(self.volume.disks), [])

        self.store.s3.copy_object(Bucket="headers", Key="copy", CopySource="headers/parts")
        copy = read_exactly(self.store.s3, "headers", "copy", "null")
        self.assertEqual(copy | {"etag": ""}, self.volume.answers["headers/parts null"] | {"etag": ""})


class Imports(DirectoriesCase):
    def test_parts_without_their_metadata_are_named_and_not_taken_for_objects(self) -> None:
        volume = Fixture("2025-oddities")
        self.assertIn("as after renaming its directory", self.run_import(*volume.disks))
        for disk in volume.disks:
            (disk / "split/time/xl.meta").unlink()
        self.assertEqual(self.differing(*volume.disks, "--allow-removals"), {"time": "unreadable"})
        self.assertIn("time", self.keys("split"))

        copy = shutil.copytree(volume.disks[0] / "split", scratch() / "split")
        own = f"uploads/{uuid.uuid4()}/part.1"
        write_files(copy, {own: "of another program", "old/.minio.sys/format.json": "{}"})
        self.assertEqual(len(self.differing(copy, "--as-bucket", "raw")), 6)
        self.assertEqual(self.keys("raw"), [own])

    def test_a_file_whose_metadata_is_cut_short_comes_unless_it_is_encoded(self) -> None:
        files = {".minio.sys/format.json": json.dumps({"version": "1", "format": "fs", "id": "0f1e2d3c-0000"})}
        contents = {"a.txt": b"intact", "encrypted": b"\x20\x00\x03\x00" + bytes(32), "compressed": b"\xff\x06\x00\x00S2sTwO"}
        for key, content in contents.items():
            files |= {f"old/{key}": content, f".minio.sys/buckets/old/{key}/fs.json": '{"version":"1.0.2","meta":{"con'}
        told = self.run_import(write_files(scratch(), files), status=1)
        self.assertIn("old/a.txt: it was copied without its metadata", told)
        self.assertEqual(self.keys("old"), ["a.txt"])
        got = self.store.s3.get_object(Bucket="old", Key="a.txt")
        self.assertEqual((got["ContentType"], got["Body"].read()), ("text/plain", b"intact"))

    def test_applications_can_go_on_writing_such_headers(self) -> None:
        self.store.s3.create_bucket(Bucket="new")
        url = f"{self.store.url}/new/a"
        sent = {"x-minio-meta-owner": "ada", "content-type": 'application/pdf; name="Menü.pdf"'}
        self.store.s3.meta.events.register("before-call.s3.PutObject", lambda params, **_: params["headers"].update(sent))
        self.store.s3.put_object(Bucket="new", Key="a")
        read = signed("HEAD", url).headers
        self.assertEqual([read[name] for name in sent], ["ada", 'application/pdf; name="Men%C3%BC.pdf"'])
        self.assertIn(b"<X-Minio-Meta-Owner>ada<", signed("GET", f"{self.store.url}/new?list-type=2&metadata=true").data)
        self.assertEqual(signed("PUT", f"{url}?x-minio-meta-a=b%0D%0Ac").status, 400)
