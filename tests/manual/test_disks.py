"""The tasks of disks.md, on loop devices that really fail and fill up."""

import re

from pages import blocks, steps
from terminal import TerminalTest

PAGE = "disks.md"
READ_PHOTO = "lode get s3://photos/photo.jpg - | cmp - photo.jpg"


class Disks(TerminalTest):
    def start_with_photo(self, disk_size="1G"):
        self.use_separate_disks(7, disk_size)
        server = self.start_store(*steps(PAGE, "Manage disks"))
        self.type("lode put s3://photos/ photo.jpg")
        return server

    def disk_id(self, directory):
        return re.search(r"disk-\w+", self.retry(f"lode status | grep '^{directory} '"))[0]

    def wait_for_live_disks(self, count):
        self.retry(f"lode status | grep -c '^/mnt/.* live ' | grep -x {count}")

    def test_replace_a_disk_and_look_for_damage(self):
        self.start_with_photo()
        find, mount, replace, check = steps(PAGE, "Replace a failed disk")
        self.type("mount -o remount,abort /mnt/d3")
        self.retry(find)
        self.type(READ_PHOTO, mount.with_values({"/dev/sdg": self.new_disk(), "chown lode": "chown root"}))
        self.type(replace.with_values({"disk-8f1bd27d7605": self.disk_id("/mnt/d3")}))
        self.retry("lode status | grep 'any 2 disks'")
        self.retry(check)

        scrub, unreadable = steps(PAGE, "Find unreadable objects")
        self.type(scrub.with_values({"disk-8f1bd27d7605": self.disk_id("/mnt/d3")}))
        self.retry(unreadable)
        self.retry(READ_PHOTO)

    def test_the_catalogs_disk_fails(self):
        heading = "If the catalog's disk fails"
        self.variables["LODE_CATALOG_COPIES"] = "1"
        server = self.start_with_photo()
        self.type("mount -o remount,abort /mnt/d1")
        server.wait_for(blocks(PAGE, heading)[0].text)
        self.assertEqual(server.process.wait(), 1)
        start, check = steps(PAGE, heading)
        self.start(start)
        self.assertIn("photo.jpg", self.retry(check))
        self.retry(READ_PHOTO)
        self.retry(f"lode forget {self.disk_id('/mnt/d1')}")

    def test_change_the_redundancy_then_add_and_remove_a_disk(self):
        server = self.start_with_photo()
        change, check, per_bucket = steps(PAGE, "Change the redundancy")
        self.type(change, per_bucket)
        self.retry("lode redundancy | grep '^redundancy .*3+2'")
        self.retry(check)

        self.assertEqual(server.stop(), 0)
        server = self.start(*steps(PAGE, "Add a disk"))
        self.wait_for_live_disks(7)

        drain, start = steps(PAGE, "Remove a disk")
        self.type(drain.with_values({"disk-78d0bcc175da": self.disk_id("/mnt/d6")}))
        self.assertEqual(server.stop(), 0)
        self.start(start)
        self.retry(READ_PHOTO)
        self.wait_for_live_disks(6)
        self.retry("lode status > status; grep ^/mnt/d7 status; ! grep /mnt/d6 status")

    def test_free_a_full_store(self):
        self.start_with_photo("32M")
        look, delete, check = steps(PAGE, "Free a full store")
        self.type("head -c 2M /dev/urandom > raw")
        fill = "for file in raw photo.jpg; do while lode put --quiet s3://photos/raw/$((++count)) $file; do :; done; done"
        self.retry(f"{fill}; lode health --writes", status=1)
        self.retry(look)
        self.type(READ_PHOTO)
        self.retry(delete)
        self.retry(check)
        self.retry("lode put s3://photos/ raw")
