"""The tasks of catalog.md, on loop devices that really fail."""

from pathlib import Path

from pages import steps
from terminal import TerminalTest

PAGE = "catalog.md"
START = "lode server /mnt/d{1...6} --buckets photos"
PUT_PHOTO = "lode put s3://photos/ photo.jpg"
READ_PHOTO = "lode get s3://photos/photo.jpg - | cmp - photo.jpg"


def directories_with_copies():
    return {Path(*file.parts[:3]) for file in Path("/mnt").glob("d*/lode.sys/catalog-mirror/*.db")}


class Catalog(TerminalTest):
    def start_with_photo(self, start=START):
        server = self.start_store(start)
        # The disk with the generated file may be the one that fails.
        self.type('cp "$LODE_KEY_FILE" root.key; export LODE_KEY_FILE=$PWD/root.key', PUT_PHOTO)
        return server

    def wait_for_copies(self, pattern, count):
        self.retry(f'test "$(compgen -G "{pattern}" | wc -l)" = {count}')

    def test_a_disk_with_a_copy_fails(self):
        self.use_separate_disks()
        server = self.start_with_photo()
        self.wait_for_copies("/mnt/d*/lode.sys/catalog-mirror/*.db", 3)
        self.type(*steps(PAGE, "Run `lode catalog` commands"), "test -s catalog-backup.db")

        self.type(f"mount -o remount,abort {min(directories_with_copies())}")
        self.retry("lode put s3://photos/later photo.jpg")
        server.wait_for("… the catalog's copy in … was dropped, because …")
        self.retry(READ_PHOTO)
        self.assertIsNone(server.process.poll())

    def test_turn_mirroring_on_and_off(self):
        self.use_separate_disks()
        server = self.start_with_photo(f"{START} --catalog-copies 1")
        self.assertEqual(server.stop(), 0)
        self.assertEqual(directories_with_copies(), set())

        server = self.start(*steps(PAGE, "Turn mirroring on"))
        self.wait_for_copies("/mnt/d*/lode.sys/catalog-mirror/*.db", 3)
        self.retry(READ_PHOTO)
        self.assertEqual(server.stop(), 0)

        self.start(*steps(PAGE, "Turn mirroring off"))
        self.retry(READ_PHOTO)
        [catalog] = Path("/mnt").glob("d*/lode.sys/catalog/catalog.db")
        self.assertTrue(catalog.read_bytes().startswith(b"SQLite format 3"))

    def test_the_catalog_moves_to_ssds(self):
        self.use_separate_disks()
        server = self.start_with_photo()
        self.assertEqual(server.stop(), 0)
        for directory in ["/mnt/ssd1", "/mnt/ssd2"]:
            self.type(f"mkdir {directory}; mount -o loop {self.new_disk()} {directory}")
            self.addCleanup(self.type, f"umount --lazy {directory}")

        self.start(*steps(PAGE, "Put the catalog on SSDs"))
        self.wait_for_copies("/mnt/ssd*/lode-catalog-*/*.db", 2)
        self.wait_for_copies("/mnt/d*/lode.sys/catalog-mirror/*.db", 0)
        self.retry(READ_PHOTO)

    def test_one_of_two_disks_waits_for_the_operator(self):
        self.use_separate_disks(2)
        server = self.start_with_photo("lode server /mnt/d1 /mnt/d2 --buckets photos")
        self.assertEqual(server.stop(), 0)
        self.type("mount -o remount,abort /mnt/d1")
        server = self.start("lode server /mnt/d1 /mnt/d2")
        self.retry(*steps(PAGE, "If the server waits for disks"))
        self.assertEqual(server.stop(), 0)

        server = self.start(*steps(PAGE, "Read the old state"))
        self.retry(READ_PHOTO)
        self.assertEqual(server.stop(), 0)

        self.start(*steps(PAGE, "Give up the missing disks"))
        self.retry(READ_PHOTO)
        self.retry("lode put s3://photos/later photo.jpg")
