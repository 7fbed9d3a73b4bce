"""The commands of server.md."""

from dataclasses import replace

from pages import steps
from terminal import TerminalTest

PAGE = "server.md"


class Server(TerminalTest):
    def store_an_object(self):
        self.type(*steps(PAGE, "Store an object"))
        self.assertEqual((self.home / "copy.jpg").read_bytes(), (self.home / "photo.jpg").read_bytes())
        self.type("lode get s3://photos/holiday/photo.jpg -", status=3)

    def test_one_disk(self):
        start, status = steps(PAGE, "Start on one disk")
        server = self.start_store(start)
        self.retry(status)
        self.store_an_object()
        self.type("lode bucket create logs")
        self.assertEqual(server.stop(), 0)
        self.start(start.commands)
        self.assertIn("logs", self.retry("lode bucket list"))

    def test_a_folder(self):
        self.start_store()
        copy, share, delete = steps(PAGE, "Copy, share and delete a folder")
        self.type(copy)
        link = self.type(share).strip()
        self.type(f"curl -fsS --connect-to ::127.0.0.1: '{link}' | cmp - photo.jpg")
        self.type(replace(delete, commands=f"{delete.commands.rstrip()} --yes"))
        self.type("lode get s3://photos/album/photo.jpg -", status=3)

    def test_several_disks(self):
        self.use_separate_disks()
        self.start_store(*steps(PAGE, "Start on several disks"))
        self.store_an_object()

    def test_another_terminal_gets_the_same_variables(self):
        fresh = dict(self.variables)
        self.start_store()
        show = "env | grep -E '^(AWS_|LODE_KEY_FILE|LODE_SERVER)' | sort"
        pasted = self.type(show)
        self.variables = fresh
        self.assertEqual(self.type(*steps(PAGE, "The root key"), show), pasted)

    def test_change_the_root_key(self):
        server = self.start_store()
        self.type("lode put s3://photos/ photo.jpg; cp $LODE_KEY_FILE old.key")
        server.stop()
        self.start_store(*steps(PAGE, "Change the root key"))
        self.type("lode get s3://photos/photo.jpg - | cmp - photo.jpg")
        self.assertNotEqual(self.shell("lode ls s3://photos --key-file old.key").returncode, 0)
