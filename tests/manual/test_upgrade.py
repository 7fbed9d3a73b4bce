"""The commands of upgrade.md."""

from pathlib import Path

from pages import steps
from terminal import TerminalTest

# Stands in for the program sqlite3, which tests/run does not install.
SQLITE = """python3 -c 'import sqlite3, sys
print(*sqlite3.connect(f"file:{sys.argv[1]}?mode=ro", uri=True).execute(sys.argv[2]).fetchone())'"""


class Upgrade(TerminalTest):
    def test_downgrade_the_directories_and_upgrade_them_again(self):
        self.use_separate_disks()
        self.variables["LODE_CATALOG_COPIES"] = "1"
        start = "lode server /mnt/d{1...6} --buckets photos"
        server = self.start_store(start)
        data_format, schema = steps("upgrade.md", "Note the schema and format")
        for step in [data_format, schema.with_values({"sqlite3 -readonly": SQLITE})]:
            self.assertEqual(self.retry(step).strip(), step.output.strip())
        use_copies, check, unpack = steps("upgrade.md", "Downgrade")
        self.type("lode put s3://photos/ photo.jpg", use_copies)
        self.retry(check)
        self.retry("lode redundancy > progress; ! grep ^shards progress")
        self.assertEqual(server.stop(), 0)
        self.type(unpack)
        self.assertTrue(any(path.is_file() for path in Path("/mnt").glob("d*/lode.sys/data/blobs/**/*")))
        self.assertEqual(list(Path("/mnt").glob("d*/lode.sys/data/segments/*")), [])

        self.start(start)
        self.retry(*steps("upgrade.md", "Upgrade one machine"))
        self.retry("lode get s3://photos/photo.jpg - | cmp - photo.jpg")
