"""A repeated `lode import` reverts no local change without consent. all_import_local_changes.py has more cases."""

import shutil
import unittest

from callers import password, unsigned
from harness import ROOT, Store
from importing import Importer, contents, set_versioning
from mock_s3 import MockStore

OVERWRITE = "--overwrite-local-changes"


def tags(value: str) -> dict:
    return {"TagSet": [{"Key": "state", "Value": value}]}


class LocalCase(unittest.TestCase):
    maxDiff = None

    def new_store(self) -> Store:
        return Store()

    def lose_catalog(self) -> None:
        self.store.kill()
        shutil.rmtree(self.store.folder / "disk/lode.sys/catalog")
        self.store.start()

    def setUp(self) -> None:
        self.source = MockStore()
        self.addCleanup(self.source.kill)
        self.store = self.new_store()
        self.addCleanup(self.store.kill)
        self.old = self.source.s3
        self.new = self.store.s3
        self.importer = Importer(self, self.store, self.source.url)
        self.old.create_bucket(Bucket="objects")

    def put(self, *keys: str) -> None:
        for key in keys:
            self.source.put("objects", key, b"content", {"x-amz-tagging": "state=expired"})


class KeepsChanges:
    def test_deletions_tags_and_settings_stay(self: LocalCase) -> None:
        self.put("batch", "deleted", "http", "retagged", "untouched")
        self.old.create_bucket(Bucket="history")
        set_versioning(self.old, "history")
        versions = [self.source.put("history", "removed", body).id for body in (b"good", b"bad")]
        self.old.put_bucket_tagging(Bucket="history", Tagging=tags("there"))
        self.importer.run()

        self.new.delete_object(Bucket="objects", Key="deleted")
        self.new.delete_objects(Bucket="objects", Delete={"Objects": [{"Key": "batch"}]})
        self.assertLess(unsigned("DELETE", f"{self.store.console}/objects/http", password(ROOT)).status, 300)
        self.new.put_object_tagging(Bucket="objects", Key="retagged", Tagging=tags("keep"))
        self.new.delete_object(Bucket="history", Key="removed", VersionId=versions[1])
        self.new.put_bucket_tagging(Bucket="history", Tagging=tags("here"))
        self.lose_catalog()

        # Changes at the source still come, also to objects that the import itself has changed before.
        for value in ["first", "second"]:
            self.put(value)
            self.old.put_object_tagging(Bucket="objects", Key="untouched", Tagging=tags(value))
            counts = self.importer.run(status=1)
            self.assertEqual(counts["differing"], ["batch", "deleted", "http", "removed", "retagged"])
            self.assertEqual([counts["copied"], counts["changed"]], [1, 1])
        self.assertEqual(self.new.get_object_tagging(Bucket="objects", Key="retagged")["TagSet"], tags("keep")["TagSet"])
        self.assertEqual(self.new.get_bucket_tagging(Bucket="history")["TagSet"], tags("here")["TagSet"])

        plan = self.importer.text("--dry-run", OVERWRITE)
        self.assertRegex(plan, "tagging setting of history.*WILL BE REVERTED")
        self.assertIn("24 B to copy", plan)
        self.assertEqual(self.importer.run(OVERWRITE)["copied"], 4)
        self.assertEqual(contents(self.new, "history"), contents(self.old, "history"))


class OnSqlite(KeepsChanges, LocalCase):
    pass
