"""`lode import` from the directories of a stopped MinIO, and from plain folders."""

import hashlib
import json
import os
import shutil
from pathlib import Path
from unittest import TestCase

from adopting import Fixture, assert_serves, corrupt, minio_files
from harness import Store, scratch
from importing import listing
from minio_volume import KMS


def write_files(folder: Path, files: dict[str, str | bytes]) -> Path:
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content.encode() if isinstance(content, str) else content)
    return folder


class DirectoriesCase(TestCase):
    maxDiff = 4000

    def new_store(self) -> Store:
        # The answers are compared with MinIO's, which has encrypted only some objects.
        return Store(variables=KMS | {"MINIO_KMS_AUTO_ENCRYPTION": "off"})

    def setUp(self) -> None:
        self.store = self.new_store()
        self.addCleanup(self.store.kill)

    def run_import(self, *words: str | Path, status: int = 0) -> str:
        return self.store.lode("import", *words, "--yes", status=status, variables=KMS)

    def differing(self, *words: str | Path) -> dict[str, str]:
        # An import that takes more than two seconds also reports its progress, on standard error.
        output = self.run_import(*words, "--json", status=1)
        lines = [json.loads(line) for line in output.splitlines() if line.startswith("{")]
        return {line["key"]: line["kind"] for line in lines if line.get("stage") == "report"}

    def keys(self, bucket: str) -> list[str]:
        return [entry[0] for entry in listing(self.store.s3, bucket)]


class FromMinio(DirectoriesCase):
    def test_all_is_imported_and_a_repeated_run_copies_nothing(self) -> None:
        volume = Fixture("2025-six-disks")
        before = minio_files(volume.disks)
        self.assertIn("Both sides are equal", self.run_import(volume.folder / "d{1...6}", "--finish"))
        assert_serves(self, self.store, volume.answers)
        self.assertEqual(minio_files(volume.disks), before)
        moved = volume.folder.rename(scratch() / "moved")
        self.assertIn("0 (0 B) copied", self.run_import(*(moved / f"d{disk}" for disk in [6, 2, 5, 4]), "--finish"))


class WithFaults(DirectoriesCase):
    def test_what_cannot_be_read_is_named_and_its_copy_is_kept(self) -> None:
        volume = Fixture("2025-one-disk")
        (disk,) = volume.disks
        self.run_import(disk)
        before = {bucket: self.keys(bucket) for bucket in ["plain", "history"]}
        corrupt(disk / "plain/a0/xl.meta", 40)
        (disk / "history/many/xl.meta").write_bytes(b"")
        shutil.rmtree(disk / "plain/a.b")
        self.assertEqual(self.differing(disk, "--allow-removals"), {"a0": "unreadable", "many": "unreadable"})
        before["plain"].remove("a.b")
        self.assertEqual({bucket: self.keys(bucket) for bucket in before}, before)

    def test_the_plan_names_what_cannot_come(self) -> None:
        volume = Fixture("2025-left-behind")
        self.assertRegex(self.run_import(*volume.disks, "--dry-run"), "mixed/a .*customer-provided key")
        self.assertEqual(self.differing(*volume.disks, "--current-only"), {"a": "unreadable", "c/d": "unreadable"})
        self.assertEqual(self.store.s3.get_object(Bucket="mixed", Key="history")["Body"].read(), b"third")

    def test_directories_that_are_not_one_volume_are_refused(self) -> None:
        one, other = Fixture("2025-left-behind"), Fixture("2025-one-disk")
        copy = shutil.copytree(one.disks[0], one.folder / "copy")
        for words, part in [
            ([*one.disks, *other.disks], "different MinIO stores"),
            ([one.disks[0]], "only 1 of them"),
            ([*one.disks, copy], "the same disk"),
            ([one.folder / "mistyped"], "is not a directory"),
            ([scratch()], "nothing to import"),
            ([*one.disks, "--as-bucket", "all"], "has its own buckets"),
            ([*one.disks, "--follow"], "running MinIO"),
            (["localhost:9000"], "https://"),
        ]:
            with self.subTest(part):
                self.assertIn(part, self.run_import(*words, status=2))
        self.assertIn("directory that has .minio.sys", self.run_import(other.disks[0] / "locked", "--as-bucket", "raw", status=1))


class FromFiles(DirectoriesCase):
    def test_a_plain_folder_is_imported_without_following_links(self) -> None:
        outside = write_files(scratch(), {"secret": "not to be imported"})
        folder = write_files(scratch(), {"a.b": "1", "a/b.html": "2", "a0": "3", ".gitignore": "4", "ü ?#%.txt": "", "big": bytes(3 << 20)})
        (folder / "empty").mkdir()
        os.utime(folder / "a.b", (1_600_000_000, 1_600_000_000))
        (folder / "link").symlink_to(outside / "secret")
        (folder / "linked").symlink_to(outside)
        os.mkfifo(folder / "pipe")
        Path(os.fsdecode(bytes(folder) + b"/caf\xe9")).touch()
        self.assertEqual(set(self.differing(folder, "--as-bucket", "files")), {"link", "linked", "pipe", "caf\\xe9"})
        self.assertEqual(self.keys("files"), [".gitignore", "a.b", "a/b.html", "a0", "big", "empty/", "ü ?#%.txt"])
        self.assertEqual(self.store.s3.head_object(Bucket="files", Key="a.b")["LastModified"].timestamp(), 1_600_000_000)
        self.assertEqual(self.store.s3.head_object(Bucket="files", Key="a/b.html")["ContentType"], "text/html")

    def test_subdirectories_are_buckets_and_changes_follow(self) -> None:
        folder = write_files(scratch(), {f"photos/{number:04}": "old" for number in range(1100)} | {"notes.txt": ""})
        self.assertIn("notes.txt differs: it is a file or a link outside the buckets", self.run_import(folder, status=1))
        tags = [{"Key": "set", "Value": "in Lode"}]
        self.store.s3.put_bucket_tagging(Bucket="photos", Tagging={"TagSet": tags})
        (folder / "notes.txt").unlink()
        (folder / "photos/0000").unlink()
        (folder / "photos/1099").write_text("changed")
        self.assertIn("1 (7 B) copied, 0 changed, 1 removed", self.run_import(folder))
        self.assertEqual(len(self.keys("photos")), 1099)
        self.assertEqual(self.store.s3.get_bucket_tagging(Bucket="photos")["TagSet"], tags)

    def test_the_file_system_mode_keeps_etags_and_metadata(self) -> None:
        """No MinIO that writes this format is at hand, so the files are made by its description."""
        parts = [bytes(5 << 20), b"end"]
        etag = hashlib.md5(b"".join(hashlib.md5(part).digest() for part in parts)).hexdigest() + "-2"
        described = {"etag": hashlib.md5(b"text").hexdigest(), "content-type": "text/x-old", "X-Amz-Meta-Owner": "ada"}
        in_parts = {"meta": {"etag": etag}, "parts": [{"number": number, "size": len(part)} for number, part in enumerate(parts, 1)]}
        files = {
            ".minio.sys/format.json": json.dumps({"version": "1", "format": "fs", "id": "0f1e2d3c-0000", "fs": {"version": "2"}}),
            ".minio.sys/buckets/old/described/fs.json": json.dumps({"version": "1.0.2", "meta": described}),
            ".minio.sys/buckets/old/parts/fs.json": json.dumps(in_parts),
            ".minio.sys/buckets/old/made-up/fs.json": json.dumps({"meta": {"etag": "0123456789abcdef" * 2 + "-1"}}),
            ".minio.sys/buckets/old/copied-in/fs.json": "",
            ".minio.sys/buckets/old/altered/fs.json": json.dumps({"meta": described}),
            ".minio.sys/config/iam/users/ada/identity.json": json.dumps({"credentials": {"secretKey": "secret-of-ada", "status": "on"}}),
            ".minio.sys/config/iam/policydb/users/ada.json": json.dumps({"policy": "readonly"}),
        }
        files |= {"old/described": "text", "old/parts": b"".join(parts), "old/made-up": "a", "old/altered": "other", "old/copied-in": "b"}
        self.assertEqual(set(self.differing(write_files(scratch(), files))), {"altered"})
        head = self.store.s3.head_object(Bucket="old", Key="described")
        self.assertEqual((head["ContentType"], head["Metadata"]), ("text/x-old", {"owner": "ada"}))
        etags = {entry[0]: entry[3].strip('"') for entry in listing(self.store.s3, "old")}
        copied_in = hashlib.md5(b"b").hexdigest()
        self.assertEqual(etags, {"copied-in": copied_in, "described": described["etag"], "made-up": "0123456789abcdef" * 2 + "-1", "parts": etag})
        self.assertEqual(self.store.admin("GET", "list-users")["ada"]["policyName"], "readonly")
