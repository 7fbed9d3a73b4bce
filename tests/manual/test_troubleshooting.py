"""Provokes the messages that troubleshooting.md quotes."""

from pages import DOCS
from terminal import TerminalTest


class Troubleshooting(TerminalTest):
    def assert_listed(self, message, command, status=1):
        self.assertIn(f"`{message}` |", (DOCS / "troubleshooting.md").read_text())
        self.assertIn(message, self.type(command, status=status))

    def test_mistakes(self):
        self.assert_listed("cannot connect to", "lode status", status=4)
        self.assert_listed("contains files that Lode cannot serve as objects", "lode server .", status=2)
        self.start_store()
        self.assert_listed("port 9000 is in use", "lode server /srv/other")
        self.assert_listed("stop it, or choose another directory", "lode server /srv/lode --address :9100")
        self.assert_listed("this needs an access key", 'env -i PATH="$PATH" lode status')
        self.assert_listed("the access key is unknown or disabled", "LODE_ACCESS_KEY=typo LODE_SECRET_KEY=mistyped lode status")
        self.assert_listed("InvalidAccessKeyId", "! AWS_ACCESS_KEY_ID=typo aws s3 ls", status=0)
        self.assert_listed("SignatureDoesNotMatch", "! AWS_SECRET_ACCESS_KEY=mistyped aws s3 ls", status=0)

    def test_a_mirror_loses_the_catalogs_disk(self):
        self.use_separate_disks(2)
        self.variables["LODE_CATALOG_COPIES"] = "1"
        start = "lode server /mnt/d1 /mnt/d2 --buckets photos"
        server = self.start_store(start)
        self.type("lode put s3://photos/ photo.jpg")
        server.stop()
        self.type("mount -o remount,abort /mnt/d1")
        self.assertIn("`waits for the missing disks` |", (DOCS / "troubleshooting.md").read_text())
        server = self.start(start)
        server.wait_for("… waits for the missing disks … `--recover-without-missing-disks`…")
        self.assertEqual(server.stop(), 0)
        self.start(f"{start} --recover-without-missing-disks")
        self.retry("lode get s3://photos/photo.jpg - --key-file /mnt/d2/lode.sys/root.key | cmp - photo.jpg")
