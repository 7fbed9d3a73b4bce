"""Users survive a change of the root secret. Deriving keys is slow, so the other cases are in `all_root_secret.py`."""

import subprocess
import unittest

from harness import LODE, ROOT, until
from postgres import Cluster

NEW_ROOT = (ROOT[0], "the-new-root-secret")


def recover(store: Cluster, variables: dict[str, str]) -> subprocess.CompletedProcess[str]:
    servers = [f"127.0.0.1:{store.base + offset}" for offset in (101, 102, 103)]
    words = [LODE, "catalog", "recover", "--catalog", "sqlite:new.db", "--data", *servers]
    return subprocess.run(words, cwd=store.folder, env=variables, capture_output=True, text=True, check=False)


class RootSecret(unittest.TestCase):
    def test_a_recovery_returns_all_users_or_fails(self):
        store = Cluster("sqlite:catalog.db")
        self.addCleanup(store.kill)
        store.user("ada", "readwrite")
        store.kill()
        store.variables["LODE_ROOT_SECRET"] = NEW_ROOT[1]
        store.start()

        without_secret = recover(store, {})
        self.assertEqual(without_secret.returncode, 2, without_secret)
        report = until("the new secret is enough", lambda: recover(store, store.variables).stdout)
        self.assertIn("the users or access keys ada", report)
