"""Local changes survive a repeated `lode import`: on PostgreSQL, in great numbers, during a run, and across a downgrade."""

import json

import postgres
from harness import Store, code_of, policy, until
from importing import Importer, listing, set_versioning
from mc import Mc, Minio
from mock_wire import Request
from replicating import key_file
from test_import_local_changes import OVERWRITE, KeepsChanges, LocalCase, tags


class Downgrades:
    def test_a_downgrade_loses_no_local_change_and_no_user(self: LocalCase) -> None:
        self.put("deleted", "kept")
        self.importer.run()
        self.new.delete_object(Bucket="objects", Key="deleted")
        for name, cause in {"svc:ci": "punctuation", "a\\b": "punctuation", "zoë": "beyond ASCII", "two words": "beyond ASCII"}.items():
            self.store.user(name, "readonly")
            self.store.stop()
            self.assertIn(cause, self.store.go_back(14))
            self.store.start()
            self.store.lode("user", "delete", name)
        self.store.stop()
        self.assertEqual(self.store.go_back(14), "")
        self.store.start()
        self.assertRegex(self.importer.text("--yes", status=1), "(?s)objects/deleted: .*not tracked")

    def test_a_downgrade_leaves_no_policy_or_acl_that_cannot_be_read(self: LocalCase) -> None:
        bucket = {"Bucket": "granted"}
        self.new.create_bucket(**bucket, ObjectOwnership="ObjectWriter")
        self.new.put_object(**bucket, Key="a", Tagging="city=K%C3%B6ln")

        def set_policy(user: str) -> None:
            statement = policy(("Allow", "s3:GetObject", "granted/Köln *"))["Statement"][0]
            statement["Principal"] = {"AWS": ["arn:aws:iam:::user/ada", f"arn:aws:iam:::user/{user}"]}
            self.new.put_bucket_policy(**bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))

        def downgrade() -> str:
            self.store.stop()
            error = self.store.go_back(14)
            self.store.start()
            return error

        def grant(user: str) -> dict:
            owner = self.new.get_bucket_acl(**bucket)["Owner"]
            return {"Owner": owner, "Grants": [{"Grantee": {"Type": "CanonicalUser", "ID": user}, "Permission": "READ"}]}

        def add_key(name: str) -> None:
            self.store.lode("key", "create", "--admin", "--from", key_file((f"'{name}'", "secret-of-a-key")))

        add_key("ada")
        for name in ["zoë", "svc:ci"]:
            self.store.user(name, "readonly")
            set_policy(name)
            self.store.lode("user", "delete", name)
            self.assertIn("policies or ACLs", downgrade())
        set_policy("ada")
        for put_acl, place in [(self.new.put_bucket_acl, bucket), (self.new.put_object_acl, bucket | {"Key": "a"})]:
            for name in ["two words", "r&d"]:
                add_key(name)
                put_acl(**place, AccessControlPolicy=grant(name))
                self.store.lode("key", "delete", name)
                self.assertIn("policies or ACLs", downgrade())
            put_acl(**place, AccessControlPolicy=grant("ada"))
        self.assertEqual(downgrade(), "")


class OnPostgres(KeepsChanges, Downgrades, LocalCase):
    def new_store(self) -> Store:
        return postgres.Cluster(postgres.database(f"local_{self._testMethodName}"[:30]))

    def lose_catalog(self) -> None:
        self.store.recover()

    def test_users_stay_revoked_after_an_import_by_an_earlier_release(self) -> None:
        minio = Minio()
        self.addCleanup(minio.kill)
        Mc(minio.url).run("admin", "user", "add", "s", "deleted", "secret-of-deleted").check_returncode()
        minio.s3.create_bucket(Bucket="photos")
        minio.s3.put_object(Bucket="photos", Key="a", Body=b"a")
        importer = Importer(self, self.store, minio.url, "--trust-listing")
        importer.run()
        self.store.lode("user", "delete", "deleted")
        # Earlier releases kept no records of their imports.
        self.store.stop()
        postgres.sql(self.store.catalog, "DELETE FROM lode.records WHERE kind = 'import'")
        postgres.sql(self.store.catalog, "DELETE FROM lode.bucket_settings WHERE name = 'import-tracking'")
        self.store.start()
        # The first run finds the bucket equal, and tracks it from then on.
        for _ in range(2):
            self.assertRegex(importer.text("--yes", status=1), f"the user deleted differs.*{OVERWRITE}")
            self.assertEqual(self.store.admin("GET", "list-users"), {})
        importer.run(OVERWRITE)
        self.assertIn("deleted", self.store.admin("GET", "list-users"))
        importer.run()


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

        store.s3.delete_bucket_lifecycle(Bucket="objects")
        self.assertIn("objects/logs/old: it may have been changed", importer.text("--yes", status=1))
        self.assertEqual([one["Key"] for one in store.s3.list_objects_v2(Bucket="objects")["Contents"]], ["new"])

    def test_a_deletion_stays_after_its_marker_has_expired(self) -> None:
        store = Store("disk", "--lifecycle-day", "1s")
        self.addCleanup(store.kill)
        importer = Importer(self, store, self.source.url)
        self.old.create_bucket(Bucket="history")
        set_versioning(self.old, "history")
        for key in ["batch", "single"]:
            self.source.put("history", key)
        importer.run()
        store.s3.delete_object(Bucket="history", Key="single")
        store.s3.delete_objects(Bucket="history", Delete={"Objects": [{"Key": "batch"}]})
        rule = {"Status": "Enabled", "Filter": {}, "NoncurrentVersionExpiration": {"NoncurrentDays": 1}}
        rule["Expiration"] = {"ExpiredObjectDeleteMarker": True}
        store.s3.put_bucket_lifecycle_configuration(Bucket="history", LifecycleConfiguration={"Rules": [rule]})
        until("nothing is left", lambda: not listing(store.s3, "history"))
        self.assertEqual(importer.run(status=1)["differing"], ["batch", "single"])
        self.assertEqual(listing(store.s3, "history"), [])

    def test_a_bucket_that_was_deleted_and_created_again_stays_empty(self) -> None:
        self.old.create_bucket(Bucket="emptied")
        self.source.put("emptied", "a")
        self.importer.run()
        self.new.delete_object(Bucket="emptied", Key="a")
        self.new.delete_bucket(Bucket="emptied")
        self.new.create_bucket(Bucket="emptied")
        for _ in range(2):
            self.assertEqual(self.importer.run(status=1)["differing"], ["a"])
        self.assertEqual(self.importer.run(OVERWRITE)["copied"], 1)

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
