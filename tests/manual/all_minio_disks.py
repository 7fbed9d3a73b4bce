"""minio-disks.md, right after a real MinIO has stopped. So Lode waits for as long as it would for the reader."""

from pages import Step, blocks, steps
from terminal import TerminalTest

PAGE = "minio-disks.md"


class MinioDisks(TerminalTest):
    def run_minio(self, directories, commands):
        variables = "MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=change-this-one MINIO_UPDATE=off"
        minio = self.start(f"{variables} minio server {directories}")
        self.retry("curl -fsS http://localhost:9000/minio/health/cluster")
        self.retry("mc alias set app http://localhost:9000 admin change-this-one")
        self.type(commands)
        minio.stop()

    def test_adopt_go_back_and_free(self):
        self.run_minio("/srv/minio", "mc mb app/photos; mc cp photo.jpg app/photos/")
        adopt, check = steps(PAGE, "Adopt the volume")
        lode = self.start(adopt)
        self.assertIn("photo.jpg", self.retry(check))
        self.assertEqual(lode.stop(), 0)

        self.run_minio("/srv/minio", "mc cat app/photos/photo.jpg | cmp - photo.jpg")
        self.start(adopt.commands)
        self.retry(check)
        (free,) = steps(PAGE, "Free MinIO's files")
        self.type(free.with_values({"/srv/minio": "/srv/minio --yes"}))
        self.assertEqual(self.type("find /srv/minio/photos -type f"), "")
        self.type("mc cat app/photos/photo.jpg | cmp - photo.jpg")

    def test_import_from_six_disks(self):
        for number in range(1, 7):
            self.mount(f"/mnt/old{number}")
        self.run_minio("/mnt/old{1...6}", "mc mb app/films; mc cp photo.jpg app/films/")
        self.start_store()
        command = blocks(PAGE, "Import from directories")[0].text
        self.type(Step(command).with_values({"--finish": "--finish --yes"}))
        self.type("lode get s3://films/photo.jpg - | cmp - photo.jpg")
