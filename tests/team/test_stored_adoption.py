"""A volume of MinIO that release 0.2.0 has adopted opens with MinIO's objects and permissions, and is not imported again."""

import json
import subprocess
import tarfile
import unittest

from adopting import assert_serves, object_files
from harness import IS_ALL, scratch
from stored_adoption import AdoptedStore, archive_of


class StoredAdoption(unittest.TestCase):
    maxDiff = 4000

    def open_and_check(self, catalog):
        folder = scratch()
        with tarfile.open(archive_of(catalog)) as archive:
            archive.extractall(folder)
        adopted = AdoptedStore(self, catalog, folder)
        if adopted.postgres:
            restore = ["psql", "--no-psqlrc", "--set", "ON_ERROR_STOP=1", "--file", folder / "catalog.sql", adopted.postgres]
            subprocess.run(restore, check=True, stdout=subprocess.DEVNULL)
        adopted.start()
        store = adopted.store
        # Release 0.2.0 has imported whole seconds.
        assert_serves(self, store, json.loads((folder / "answers.json").read_text()), in_seconds=True)
        self.assertNotIn("the adoption is complete", store.log.read_text())

        # This needs the record of the adoption, and reads every version back.
        store.free()
        self.assertEqual(object_files(store.disks), [])

    def test_with_a_mirrored_catalog(self):
        self.open_and_check("sqlite")

    if IS_ALL:

        def test_with_postgres(self):
            self.open_and_check("postgres")
