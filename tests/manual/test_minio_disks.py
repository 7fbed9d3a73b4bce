"""The commands of minio-disks.md, on a volume that MinIO has written earlier. all_minio_disks.py runs them with MinIO."""

from pages import REPOSITORY, Step, steps
from terminal import TerminalTest

PAGE = "minio-disks.md"
FIXTURE = REPOSITORY / "tests/fixtures/minio-2025-one-disk.tar.xz"
# The fixture has a service account of its root user.
CREDENTIALS = {"admin": "tester", "change-this-one": "tester-secret"}


class MinioDisks(TerminalTest):
    def test_adopt_the_volume_and_free_its_files(self):
        self.type(f"tar -xf {FIXTURE} -C /srv; mv /srv/d1 /srv/minio")
        adopt, check = steps(PAGE, "Adopt the volume")
        self.start(adopt.with_values(CREDENTIALS))
        self.assertIn("large.txt", self.retry(check.with_values(CREDENTIALS | {"photos": "plain"})))
        (free,) = steps(PAGE, "Free MinIO's files")
        self.type(Step(free.commands.replace("\n", " --yes"), free.output.replace("object", "objects")))
        self.assertEqual(self.type("find /srv/minio/plain -type f"), "")
        self.assertEqual(self.type("lode get s3://plain/a/b -"), "a/b")

    def test_import_a_plain_folder(self):
        self.start_store()
        self.type("mkdir -p pictures/2024; cp photo.jpg pictures/2024/")
        (step,) = steps(PAGE, "Import from directories")
        self.type(step.with_values({"--as-bucket": "--yes --as-bucket"}))
        self.type("lode get s3://pictures/2024/photo.jpg - | cmp - photo.jpg")
