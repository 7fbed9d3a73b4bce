"""The SQLite tasks of backup.md. The scenario `server::guide` covers PostgreSQL."""

from pages import steps
from terminal import TerminalTest


class Backup(TerminalTest):
    def test_a_restored_backup_replaces_a_mirrored_catalog(self):
        self.use_separate_disks()
        self.test_a_restored_backup_gets_later_objects()

    def test_a_restored_backup_gets_later_objects(self):
        server = self.start_store("lode server /mnt/d{1...6} --buckets photos")
        find, back_up, _pg_dump = steps("backup.md", "Back up the catalog")
        self.type("lode put s3://photos/before photo.jpg", find, back_up, "lode put s3://photos/after photo.jpg")
        self.assertEqual(server.stop(), 0)

        restore, start, check = steps("backup.md", "Restore an SQLite backup")
        self.type(restore)
        self.start(start)
        for name in ["before", "after"]:
            self.retry(f"lode get s3://photos/{name} - | cmp - photo.jpg")
        self.assertIn("checked: 2, unreadable: 0", self.retry(check))
