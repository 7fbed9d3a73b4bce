"""Runs the tasks of encryption.md."""

from pages import steps
from terminal import TerminalTest

PAGE = "encryption.md"


class Encryption(TerminalTest):
    def setUp(self):
        super().setUp()
        self.server = self.start_store()

    def restart(self, step):
        self.assertEqual(self.server.stop(), 0)
        self.server = self.start(step)
        self.retry("lode health --writes")

    def test_encrypt_the_store_and_rotate(self):
        create, start, turn_on, check, encrypt_older = steps(PAGE, "Encrypt the store")
        self.type(create)
        self.type(create, status=1)
        self.restart(start)
        self.type(turn_on, check, encrypt_older)
        self.type(*steps(PAGE, "Encrypt only some objects"), check)

        add, list_uploads, copy, list_needed = steps(PAGE, "Rotate the encryption key")
        self.type(add)
        self.restart(start)
        file = self.home / "encryption.key"
        old, new = file.read_text().splitlines(keepends=True)
        file.write_text(new + old)
        self.restart(start)
        self.assertNotIn(list_needed.output, self.type(list_needed.commands))
        self.type(list_uploads, copy)
        self.retry(list_needed)
        file.write_text(new)
        self.restart(start)
        self.retry("lode get s3://photos/a.jpg - | cmp - photo.jpg")

    def test_encryption_key_from_the_client(self):
        self.type(*steps(PAGE, "Let the client supply the encryption key"))
        self.type("lode get s3://photos/private.jpg other.jpg", status=1)
