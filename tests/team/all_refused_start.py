"""An API server that refuses to start for lack of a key leaves the catalog to the earlier release that still uses it."""

import sqlite3
import subprocess
import unittest
from contextlib import closing

import services
from harness import LIMIT, LODE, REPOSITORY, scratch

POSTGRES_SCRIPTS = REPOSITORY / "runtime-smol/src/catalog/postgres/schema"
# The schema of the last release whose API servers started without keys is 15.
OLDER_SCHEMA = 15


def undo_scripts():
    """The scripts that lead back to the older schema, in their order."""
    numbered = {int(file.name.partition("_")[0]): file for file in POSTGRES_SCRIPTS.glob("*_undo.sql")}
    return [numbered[version] for version in sorted(numbered, reverse=True) if version > OLDER_SCHEMA]


class RefusedStart(unittest.TestCase):
    def lode(self, *words, status=0):
        ran = subprocess.run([LODE, *words], env={}, capture_output=True, text=True, timeout=LIMIT, check=False)
        self.assertEqual(ran.returncode, status, ran)
        return ran.stderr

    def assert_refused(self, catalog):
        told = self.lode("api", "--listen", "127.0.0.1:0", "--bus", "amqp://127.0.0.1:1", "--catalog", catalog, status=2)
        self.assertIn("needs an access key", told)

    def test_sqlite(self):
        file = scratch() / "catalog.db"
        self.assert_refused(f"sqlite:{file}")
        self.assertFalse(file.exists())
        subprocess.run(["tar", "-xf", REPOSITORY / "tests/fixtures/release-0.1.0.tar.gz", "with-catalog"], cwd=file.parent, check=True)
        file = file.parent / "with-catalog/catalog.db"

        def schema():
            with closing(sqlite3.connect(f"file:{file}?mode=ro", uri=True)) as database:
                return database.execute("PRAGMA user_version").fetchone()

        before = schema()
        self.assert_refused(f"sqlite:{file}")
        self.assertEqual(schema(), before)

    def test_postgresql(self):
        url = services.database(self)

        def psql(*words):
            return subprocess.check_output(["psql", url, "-qAt", "-v", "ON_ERROR_STOP=1", *words], text=True)

        self.assert_refused(url)
        for script in undo_scripts():
            psql("--file", script)
        self.assert_refused(url)
        self.assertEqual(int(psql("--command", "SELECT max(version) FROM lode.schema_version")), OLDER_SCHEMA)
