"""The packages for arm64, under QEMU: tests/run --all arm64. LODE_BIN is the program for this machine."""

import json
import os
import random
import secrets
import shutil
import unittest
from collections.abc import Sequence

from harness import KEY, ROOT_KEY, Process, Word, folder, package, run, s3, store_and_read
from image import FILES, Container, image

QEMU = shutil.which("qemu-aarch64-static") or ""
# Packed, in copies and in shards; each with the checksums and the cipher for which a processor has instructions of its own.
SIZES = [0, 100, 70_000, 1_300_000, 9_000_001]
KINDS = [*({"ChecksumAlgorithm": name} for name in ["CRC32", "CRC32C", "CRC64NVME", "SHA256"]), {"ServerSideEncryption": "AES256"}]
OBJECTS = {f"{size}-{number}": (size, kind) for size in SIZES for number, kind in enumerate(KINDS)}


class Emulated(Container):
    """Its programs go to QEMU. That rule holds only in a user namespace of its own, which needs Linux 6.7."""

    def command(self, arguments: Sequence[Word]) -> list[Word]:
        line, rules = super().command(arguments), folder()
        rule = rf":arm64:M:18:\xb7\x00::{QEMU}:F"
        script = f"mount -t binfmt_misc none {rules} && printf %s '{rule}' >{rules}/register && exec \"$@\""
        at = line.index("bwrap")
        return [*line[:at], "unshare", "--map-root-user", "--mount", "sh", "-c", script, "sh", *line[at:]]


class Arm64(unittest.TestCase):
    def hand_over(self, writer: list[Word], reader: list[Word]) -> None:
        home, client = folder(), s3()
        command = ["server", "d{1...6}", "--buckets", "photos"]
        here = {"cwd": home, "env": ROOT_KEY | {"LODE_ENCRYPTION_KEY": secrets.token_hex()}}
        server = Process(self, *writer, *command, **here)
        server.await_output("4+2")
        for name, (size, kind) in OBJECTS.items():
            client.put_object(Bucket="photos", Key=name, Body=random.Random(name).randbytes(size), **kind)
        server.child.terminate()
        self.assertEqual(server.child.wait(), 0, server.output())
        for disk in [disk for disk in home.iterdir() if not (disk / "lode.sys/catalog").exists()][:2]:
            shutil.rmtree(disk)
        Process(self, *reader, *command, **here).await_output("API:")
        for name, (size, _) in OBJECTS.items():
            self.assertTrue(client.get_object(Bucket="photos", Key=name)["Body"].read() == random.Random(name).randbytes(size), name)

    def test_the_archive_reads_a_store_of_this_machine_without_two_disks(self) -> None:
        home = folder()
        run("tar", "--extract", "--strip-components=1", "--file", package("*-aarch64.tar.gz"), cwd=home)
        self.hand_over([os.environ["LODE_BIN"]], [QEMU, home / "lode"])

    def test_this_machine_reads_a_store_of_the_debian_package_without_two_disks(self) -> None:
        root = folder()
        self.assertEqual(run("dpkg-deb", "--field", package("*_arm64.deb"), "Architecture"), "arm64\n")
        run("dpkg-deb", "--extract", package("*.deb"), root)
        self.hand_over([QEMU, root / "usr/bin/lode"], [os.environ["LODE_BIN"]])

    def test_lintian_has_no_complaint(self) -> None:
        run("lintian", "--allow-root", "--fail-on", "error,warning", package("*.deb"))

    def test_the_images_have_only_code_for_arm64(self) -> None:
        for each in map(image, FILES):
            described = json.loads(run("skopeo", "--tmpdir", folder(), "inspect", f"oci-archive:{each.archive}"))
            self.assertEqual(described["Architecture"], "arm64")
            heads = [path.read_bytes()[:20] for path in each.root.rglob("*") if path.is_file() and not path.is_symlink()]
            self.assertEqual({head[18:] for head in heads if head.startswith(b"\x7fELF")}, {b"\xb7\0"})

    def test_the_images_serve(self) -> None:
        for name in FILES:
            container = Emulated(image(name), ROOT_KEY, {"hosts": "127.0.0.1 lode.test\n"})
            container.start(self)
            container.await_health()
            self.assertTrue(container.passes(["CMD", "lode", "health", "--address", "lode.test:9000"]))
            store_and_read(s3())
            if name.endswith(":shell"):
                script = f"mc alias set s3 http://lode.test:9000 {' '.join(KEY)}; mc anonymous set download s3/photos"
                run(*container.command(["sh", "-ec", script + "; curl --fail --head lode.test:9000/photos/a"]))
            self.assertEqual(container.stop(), 0)
