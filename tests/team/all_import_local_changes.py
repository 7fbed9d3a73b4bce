"""Local changes survive a repeated `lode import`: on PostgreSQL, in great numbers, during a run, and across a downgrade."""

import postgres
from harness import Store, code_of, policy, until
from importing import Importer, listing, set_versioning
from mc import Mc, Minio
from mock_wire import Request
from test_import_local_changes import OVERWRITE, KeepsChanges, LocalCase, tags


class Downgrades:
    def test_a_downgrade_loses_no_local_change_and_no_user(self: LocalCase) -> None:
        self.put("deleted", "kept")
        self.importer.run()
        self.new.delete_object(Bucket="objects", Key="deleted")
        for name in ["zoë", "two words"]:
            self.store.user(name, "readonly")
            self.store.stop()
            self.assertIn("beyond ASCII", self.store.go_back(14))
            self.store.start()
            self.store.lode("user", "delete", name)
        self.store.stop()
        self.assertEqual(self.store.go_back(14), "")
        self.store.start()
        self.assertRegex(self.importer.text("--yes", status=1), "(?s)objects/deleted: .*not tracked")


class OnPostgres(KeepsChanges, Downgrades, LocalCase):
    def new_store(self) -> Store:
        return postgres.Cluster(postgres.database(f"local_{self._testMethodName}"[:30]))

    def lose_catalog(self) -> None:
        self.store.recover()


class ClusterOnSqlite(Downgrades, LocalCase):
    def new_store(self) -> Store:
        return postgres.Cluster("sqlite:catalog.db")


class Cases(LocalCase):
    def test_too_many_changes_protect_every_key(self) -> None:
        self.put("deleted")
        self.importer.run()
        for start in ["a", "b"]:
            self.new.delete_objects(Bucket="objects", Delete={"Objects": [{"Key": f"{start}{number}"} for number in range(501)]})
        self.new.delete_object(Bucket="objects", Key="deleted")
        self.assertIn("objects/deleted: it may have been changed", self.importer.text("--yes", status=1))
        self.assertIn("WILL BE REVERTED", self.importer.text("--dry-run", OVERWRITE))
        self.assertEqual(listing(self.new, "objects"), [])
        self.importer.run(OVERWRITE)
        self.put("new")
        self.assertEqual(self.importer.run()["copied"], 1)

    def test_an_expired_object_does_not_return(self) -> None:
        store = Store("disk", "--lifecycle-day", "1s")
        self.addCleanup(store.kill)
        importer = Importer(self, store, self.source.url)
        self.put("logs/old")
        importer.run()
        rule = {"ID": "logs", "Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Date": "2020-01-01T00:00:00Z"}}
        store.s3.put_bucket_lifecycle_configuration(Bucket="objects", LifecycleConfiguration={"Rules": [rule]})
        until("it has expired", lambda: "Contents" not in store.s3.list_objects_v2(Bucket="objects"))
        self.put("new")
        counts = importer.run(status=1)
        self.assertEqual((counts["copied"], counts["differing"]), (1, ["logs/old"]))

    def test_a_deletion_during_a_run_stays(self) -> None:
        self.put("a")
        self.importer.run()
        self.source.put("objects", "a", b"newer")

        def delete(request: Request) -> None:
            if request.operation == "GetObject":
                self.source.intercept = None
                self.new.delete_object(Bucket="objects", Key="a")

        self.source.intercept = delete
        self.assertEqual(self.importer.run(status=1)["differing"], ["a"])

    def test_an_undo_stays(self) -> None:
        self.old.create_bucket(Bucket="undone")
        self.importer.run()
        since = self.store.admin("PUT", "set-undo-window", bucket="undone", seconds=3600)["windows"][0]["since"]
        self.source.put("undone", "unwanted")
        self.importer.run()
        self.store.admin("POST", "undo", bucket="undone", to=since, plan=2**62)
        self.assertEqual(self.importer.run(status=1)["differing"], ["unwanted"])

    def test_buckets_locks_and_versioning_stay(self) -> None:
        self.old.create_bucket(Bucket="gone")
        self.old.create_bucket(Bucket="suspended")
        set_versioning(self.old, "suspended")
        self.old.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
        self.source.put("locked", "held", b"a", {"x-amz-object-lock-legal-hold": "ON"})
        self.importer.run()
        self.new.delete_bucket(Bucket="gone")
        set_versioning(self.new, "suspended", "Suspended")
        self.new.put_object_legal_hold(Bucket="locked", Key="held", LegalHold={"Status": "OFF"})
        self.assertEqual(self.importer.run(status=1)["differing"], ["held"])
        self.assertEqual(code_of(self.new.head_bucket, Bucket="gone"), "404")
        self.assertEqual(self.new.get_bucket_versioning(Bucket="suspended")["Status"], "Suspended")
        self.importer.run(OVERWRITE)

    def test_an_importer_needs_no_admin_permission(self) -> None:
        self.old.create_bucket(Bucket="mine")
        self.source.put("mine", "a")
        key = self.store.user("mover", policy(("Allow", "s3:*", "mine", "mine/*")))
        words = [*self.importer.words, "--bucket=mine", "--yes"]
        self.store.lode(*words, key=key)
        self.new.put_object_tagging(Bucket="mine", Key="a", Tagging=tags("keep"))
        self.assertIn(OVERWRITE, self.store.lode(*words, key=key, status=1))

    def test_users_stay_revoked(self) -> None:
        minio = Minio()
        self.addCleanup(minio.kill)
        mc = Mc(minio.url)
        for name in ["deleted", "disabled", "followed"]:
            mc.run("admin", "user", "add", "s", name, f"secret-of-{name}").check_returncode()
        importer = Importer(self, self.store, minio.url)
        importer.run()
        self.store.lode("user", "delete", "deleted")
        self.store.lode("user", "disable", "disabled")
        mc.run("admin", "policy", "attach", "s", "readonly", "--user=disabled").check_returncode()
        mc.run("admin", "user", "disable", "s", "followed").check_returncode()
        self.lose_catalog()
        until("the catalog is back", lambda: self.store.call("GET", "list-users")[0] == 200)

        def statuses() -> dict[str, str]:
            return {name: user["status"] for name, user in self.store.admin("GET", "list-users").items()}

        self.assertRegex(importer.text("--yes", status=1), f"the user deleted differs.*{OVERWRITE}")
        self.assertEqual(statuses(), {"disabled": "disabled", "followed": "disabled"})
        importer.run(OVERWRITE)
        self.assertEqual(statuses(), {"deleted": "enabled", "disabled": "enabled", "followed": "disabled"})
