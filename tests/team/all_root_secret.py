"""The secret that encrypts users on the disks changes on a store with several machines, which then loses PostgreSQL."""

import json
import subprocess
import unittest
from pathlib import Path

from harness import LODE, ROOT, Store, free_port, until
from postgres import database, sql
from services import Broker, listens
from test_root_secret import NEW_ROOT


def key_file(folder: Path, key: tuple[str, str]) -> Path:
    file = folder / "old.key"
    file.touch(0o600)
    file.write_text(f"LODE_ROOT_KEY={key[0]}\nLODE_ROOT_SECRET={key[1]}\n")
    return file


class Machines(unittest.TestCase):
    def setUp(self):
        self.bus = Broker(self).url
        self.catalog = database(self._testMethodName[:60])
        self.cluster_key = subprocess.check_output([LODE, "cluster-key"], text=True).strip()
        self.ports = []

    def cluster_options(self) -> list[str]:
        self.ports.append(free_port())
        return ["--bus", self.bus, "--catalog", self.catalog, "--cluster-address", f"127.0.0.1:{self.ports[-1]}"]

    def machine(self) -> Store:
        store = Store("d1", "d2", *self.cluster_options(), variables={"LODE_CLUSTER_KEY": self.cluster_key})
        self.addCleanup(store.kill)
        return store

    def change_secret(self, store: Store) -> None:
        store.stop()
        store.variables["LODE_ROOT_SECRET"] = NEW_ROOT[1]
        store.start()

    def warns(self, store: Store, key: tuple[str, str]) -> bool:
        findings = json.loads(store.lode("status", "--json", key=key))["verdict"]
        return any(finding["cause"] == "other_root_secret" for finding in findings)

    def recover(self, store: Store, catalog: str, *options: str | Path) -> subprocess.CompletedProcess[str]:
        words = [LODE, "catalog", "recover", "--catalog", catalog, *options, "--data", *(f"127.0.0.1:{port}" for port in self.ports)]
        return subprocess.run(words, cwd=store.folder, env=store.variables, capture_output=True, text=True, check=False)

    def rehearse(self, store: Store, *options: str | Path) -> subprocess.CompletedProcess[str]:
        return self.recover(store, "sqlite:unused.db", "--dry-run", *options)

    def lose_catalog(self, *stores: Store) -> None:
        for store in stores:
            store.kill()
        sql(self.catalog, "DROP SCHEMA lode CASCADE")
        for store in stores:
            store.spawn()
        until("the disks answer", lambda: all(map(listens, self.ports)))

    def assert_signs_in(self, store: Store, user: tuple[str, str]) -> None:
        until(f"{user[0]} signs in", lambda: store.call("GET", "whoami", key=user)[0] == 200)

    def test_one_machine_at_a_time(self):
        first, second = self.machine(), self.machine()
        ada = first.user("ada", "readwrite")
        self.change_secret(first)
        # A slow second machine may write its first copy last. That one stays for a minute.
        until("the copy has the new secret", lambda: self.rehearse(first).returncode == 0, limit=180)
        until("the machine with the old secret warns", lambda: self.warns(second, ROOT))

        bob = second.user("bob", "readwrite")
        until("the new secret decrypts bob", lambda: "ada, bob" in self.rehearse(first).stdout)
        second.s3.create_bucket(Bucket="photos")
        until("the machine with the new secret warns", lambda: self.warns(first, NEW_ROOT))

        self.change_secret(second)
        until("no machine warns", lambda: not self.warns(first, NEW_ROOT) and not self.warns(second, NEW_ROOT))
        self.lose_catalog(first, second)
        recovered = self.recover(first, self.catalog)
        self.assertEqual(recovered.returncode, 0, recovered)
        self.assert_signs_in(first, ada)
        self.assert_signs_in(first, bob)

    def test_the_machine_with_the_old_secret_never_comes_back(self):
        first, second = self.machine(), self.machine()
        first.s3.create_bucket(Bucket="earlier")
        self.change_secret(first)
        # A slow second machine may write its copy last. That one stays for a minute.
        until("the machine with the old secret warns", lambda: self.warns(second, ROOT), limit=180)
        second.s3.create_bucket(Bucket="photos")
        until("the machine with the new secret warns", lambda: self.warns(first, NEW_ROOT))
        second.kill()
        until("it has replaced the copy", lambda: not self.warns(first, NEW_ROOT), limit=180)

    def test_a_user_that_only_the_old_secret_decrypts(self):
        first, second = self.machine(), self.machine()
        first.user("ada", "readwrite")
        self.change_secret(first)
        until("the copy has the new secret", lambda: self.rehearse(first).returncode == 0)
        first.kill()
        bob = second.user("bob", "readwrite")
        self.lose_catalog(second, first)

        refused = self.recover(first, self.catalog)
        self.assertEqual(refused.returncode, 2, refused)
        skipped = self.rehearse(first, "--skip-undecryptable")
        self.assertEqual(skipped.returncode, 0, skipped)
        self.assertIn("bob", skipped.stderr)
        repeated = self.recover(first, self.catalog, "--old-key-file", key_file(first.folder, ROOT))
        self.assertEqual(repeated.returncode, 0, repeated)
        self.assert_signs_in(first, bob)

    def test_right_after_the_catalog_was_moved(self):
        store = Store("d1", "d2")
        self.addCleanup(store.kill)
        ada = store.user("ada", "readwrite")
        store.stop()
        store.lode("catalog", "move", "--catalog", "sqlite:d1/lode.sys/catalog/catalog.db", "--to", self.catalog)
        store.words = [*store.words, *self.cluster_options()]
        store.variables["LODE_CLUSTER_KEY"] = self.cluster_key
        store.start()
        self.lose_catalog(store)

        recovered = self.recover(store, self.catalog, "--old-key-file", "d1/lode.sys/disk.json")
        self.assertEqual(recovered.returncode, 0, recovered)
        self.assert_signs_in(store, ada)
        until("the root secret is enough", lambda: "the users or access keys ada" in self.rehearse(store).stdout)
