"""What the servers print at their start: a secret reaches a terminal, but never a log."""

import os
import pty
import re
import subprocess
import unittest

from harness import LODE, ROOT, free_port, free_port_base, scratch, until


class PrintedSecrets(unittest.TestCase):
    def setUp(self):
        self.folder = scratch()

    def start(self, words, last_line, variables=None, *, has_terminal=False):
        """Returns all that the server prints up to this line."""
        ours, theirs = pty.openpty() if has_terminal else os.pipe()
        self.addCleanup(os.close, ours)
        os.set_blocking(ours, False)
        command = ["setpriv", "--pdeathsig", "KILL", LODE, *words]
        variables = {"PATH": os.environ["PATH"]} | (variables or {})
        child = self.enterContext(subprocess.Popen(command, cwd=self.folder, env=variables, stdout=theirs, stderr=theirs))
        self.addCleanup(child.kill)
        os.close(theirs)
        printed = bytearray()

        def is_complete():
            assert child.poll() is None, printed
            try:
                printed.extend(os.read(ours, 1 << 16))
            except BlockingIOError:
                return False
            return re.search(last_line, printed.decode(errors="replace"), re.MULTILINE)

        until("the server has introduced itself", is_complete)
        return printed.decode().replace("\r", "")

    def start_server(self, directory, **options):
        addresses = ["--address", f"127.0.0.1:{free_port()}", "--console-address", f"127.0.0.1:{free_port()}"]
        return self.start(["server", directory, *addresses], r"LODE_KEY_FILE=.*\n", **options)

    def start_dev(self, **options):
        return self.start(["dev", "--data", "1", "--port-base", str(free_port_base())], "^ready", **options)

    def secret_in(self, file):
        return re.search("LODE_ROOT_SECRET=(.*)", (self.folder / file).read_text())[1]

    def assert_exports_work(self, printed, secret, variables=None):
        """The lines must give S3 clients the secret, and lead the `lode` commands to this server, which is on no default port."""
        exports = "\n".join(re.findall("^ +export .*", printed, re.MULTILINE))
        script = f'{exports}\n"$0" whoami >&2\nprintf %s "$AWS_SECRET_ACCESS_KEY"'
        pasted = subprocess.run(["/bin/sh", "-ec", script, LODE], env=variables or {}, capture_output=True, text=True, check=False)
        self.assertEqual((pasted.returncode, pasted.stdout), (0, secret), pasted.stderr)

    def test_lode_server_prints_its_secret_only_to_a_terminal(self):
        for directory, has_terminal in [("it's logged", False), ("shown", True)]:
            printed = self.start_server(directory, has_terminal=has_terminal)
            secret = self.secret_in(f"{directory}/lode.sys/root.key")
            self.assertEqual(secret in printed, has_terminal, printed)
            self.assert_exports_work(printed, secret)

    def test_lode_dev_does_not_log_a_generated_secret(self):
        printed = self.start_dev()
        secret = self.secret_in("lode-data/s3-root-key")
        self.assertNotIn(secret, printed)
        self.assert_exports_work(printed, secret)

    def test_lode_dev_does_not_show_a_given_secret(self):
        given = {"LODE_ROOT_KEY": ROOT[0], "LODE_ROOT_SECRET": ROOT[1]}
        printed = self.start_dev(variables=given, has_terminal=True)
        self.assertNotIn(ROOT[1], printed)
        self.assert_exports_work(printed, ROOT[1], given)
