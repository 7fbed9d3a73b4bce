"""More cases for the exit status of `lode import`, most of them with the real MinIO."""

import json
import shutil
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

from callers import password, session, unsigned
from harness import ROOT, client, code_of, policy, scratch, signed
from importing import Importer, listing, set_versioning
from mc import Mc, Minio
from minio_volume import let_time_pass
from mock_s3 import MockStore
from test_import_directories import write_files
from test_import_verdicts import FORMAT, VerdictCase, account_files, expiring_after, user_files

TRUST = "--trust-listing"


def add(mc: Mc, name: str) -> None:
    mc.run("admin", "user", "add", "s", name, f"secret-of-{name}").check_returncode()
    mc.run("admin", "policy", "attach", "s", "readwrite", "--user", name).check_returncode()


class FromMinio(VerdictCase):
    def begin(self) -> Minio:
        minio = Minio()
        self.addCleanup(minio.kill)
        minio.s3.create_bucket(Bucket="data")
        return minio

    def test_the_directories_finish_an_import_over_s3(self) -> None:
        minio = self.begin()
        minio.s3.create_bucket(Bucket="history")
        set_versioning(minio.s3, "history")
        for bucket in ["data", "history"]:
            for key in ["a/b", "a/c/d", "a", "other"]:
                minio.s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
        minio.s3.delete_object(Bucket="history", Key="a")
        self.assertIn("MAY BE MISSING", Importer(self, self.store, minio.url).text("--yes", "--finish", status=1))
        self.assertEqual(self.keys("data"), ["a", "other"])

        minio.kill()
        disk = minio.log.parent / "disk"
        let_time_pass([disk])
        self.assertIn("4 (16 B) copied, 0 changed, 0 removed. Both sides are equal", self.run_import(disk, "--finish"))
        self.assertEqual([self.read(bucket, "a/b") for bucket in ["data", "history"]], [b"a/b", b"a/b"])

    def test_the_directories_bring_what_has_changed_since_the_import_over_s3(self) -> None:
        minio = self.begin()
        s3, mc = minio.s3, Mc(minio.url)
        buckets = ["data", "history", "suspended"]
        for bucket, status in [("history", "Enabled"), ("suspended", "Suspended")]:
            s3.create_bucket(Bucket=bucket)
            set_versioning(s3, bucket, status)
        for bucket in buckets:
            for key in ["deleted", "kept", "changed"]:
                s3.put_object(Bucket=bucket, Key=key, Body=b"old")
        add(mc, "ada")
        Importer(self, self.store, minio.url).text("--yes", status=1)
        self.assertEqual(self.working("ada"), ["ada"])

        for bucket in buckets:
            s3.put_object(Bucket=bucket, Key="changed", Body=b"new")
            (version,) = (entry[1] for entry in listing(s3, bucket) if entry[0] == "deleted")
            s3.delete_object(Bucket=bucket, Key="deleted", VersionId=version)
        mc.run("admin", "user", "rm", "s", "ada").check_returncode()
        expected = [[entry[:4] for entry in listing(s3, bucket)] for bucket in buckets]
        minio.kill()
        disk = minio.log.parent / "disk"
        let_time_pass([disk])
        self.assertIn("3 (9 B) copied, 0 changed, 3 removed", self.run_import(disk, "--finish", "--allow-removals"))
        self.assertEqual([[entry[:4] for entry in listing(self.store.s3, bucket)] for bucket in buckets], expected)
        self.assertEqual(self.working("ada"), [])

    def test_another_minio_at_the_same_address_is_another_source(self) -> None:
        minio = self.begin()
        minio.s3.put_object(Bucket="data", Key="a", Body=b"a")
        add(Mc(minio.url), "ada")
        importer = Importer(self, self.store, minio.url, "--yes", TRUST, "--allow-removals")
        importer.text()
        minio.kill()
        shutil.rmtree(minio.log.parent / "disk")
        minio.start()
        minio.s3.create_bucket(Bucket="data")
        self.assertIn("lode user delete ada", importer.text(status=1))
        self.assertEqual((self.working("ada"), self.keys("data")), (["ada"], ["a"]))

    def test_an_import_that_may_not_ask_for_the_deployment_disables_nobody_and_can_be_continued(self) -> None:
        minio = self.begin()
        mc = Mc(minio.url)
        for name in ["ada", "mover"]:
            add(mc, name)
        exports = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["admin:ExportIAM", "admin:GetBucketQuota"]}]}
        mc.run("admin", "policy", "create", "s", "exports", mc.file("exports.json", exports)).check_returncode()
        mc.run("admin", "policy", "attach", "s", "exports", "--user", "mover").check_returncode()
        minio.s3.put_object(Bucket="data", Key="a", Body=b"old")
        limited = Importer(self, self.store, minio.url, "--yes", TRUST, key=("mover", "secret-of-mover"))
        limited.text()
        mc.run("admin", "user", "rm", "s", "ada").check_returncode()
        self.assertIn("lode user delete ada", limited.text(status=1))
        self.assertEqual(self.working("ada"), ["ada"])

        # Like those of release 0.2.0, the copies name only the address.
        minio.s3.put_object(Bucket="data", Key="a", Body=b"new")
        Importer(self, self.store, minio.url).text("--yes", TRUST, "--no-users")
        self.assertEqual(self.read("data", "a"), b"new")

    def test_lost_versioning_is_found_beyond_the_first_page(self) -> None:
        minio = self.begin()
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda number: minio.s3.put_object(Bucket="data", Key=f"a{number}"), range(1001)))
        set_versioning(minio.s3, "data")
        ids = [minio.s3.put_object(Bucket="data", Key="z", Body=body)["VersionId"] for body in [b"first", b"second"]]
        minio.kill()
        disk = minio.log.parent / "disk"
        (disk / "data").rename(disk / "renamed")
        minio.start()
        Importer(self, self.store, f"{minio.url}/renamed").text("--yes", TRUST)
        self.assertEqual([entry[1] for entry in listing(self.store.s3, "renamed") if entry[0] == "z"], ids[::-1])

    def test_an_unverified_account_is_disabled_only_with_the_root_key_of_minio(self) -> None:
        volume = write_files(scratch(), FORMAT | user_files("ada") | account_files("by-root", "ada", "password-of-minio"))
        Importer(self, self.store, str(volume), key=(ROOT[0], "password-of-minio")).text("--yes")
        self.assertIn("by-root differs", self.run_import(volume, status=1))
        self.assertEqual(self.working("by-root"), ["by-root"])
        Importer(self, self.store, str(volume), key=(ROOT[0], "a-later-password")).text("--yes", status=1)
        self.assertEqual(self.working("by-root"), [])

    def test_only_the_source_that_has_brought_an_account_disables_it(self) -> None:
        first, second = self.begin(), self.begin()
        importers = [Importer(self, self.store, minio.url, "--yes", TRUST) for minio in (first, second)]
        names = ["gone", "of-gone", "shared", "changed"]
        mc = Mc(first.url)
        for name in ["gone", "shared", "changed"]:
            add(mc, name)
        add(Mc(second.url), "shared")
        mc.run("admin", "user", "svcacct", "add", "s", "gone", "--access-key=of-gone", "--secret-key=secret-of-of-gone").check_returncode()
        importers[0].text()
        importers[1].text(status=1)
        self.assertEqual(self.working(*names), names)

        self.store.lode("policy", "attach", "readonly", "--user", "changed")
        for name in ["gone", "shared", "changed"]:
            mc.run("admin", "user", "rm", "s", name).check_returncode()
        self.assertIn("the deletion of the user gone will be imported", importers[0].text("--dry-run"))
        self.assertEqual(self.working(*names), names)
        importers[0].text("--finish", status=1)
        self.assertEqual(self.working(*names), ["shared", "changed"])
        add(mc, "gone")
        importers[0].text("--overwrite-local-changes", status=1)
        self.assertEqual(self.working(*names), ["gone", "shared"])

    def test_names_with_punctuation_come_and_work(self) -> None:
        minio = self.begin()
        mc = Mc(minio.url)
        home = policy(("Allow", "s3:*", "data/${aws:username}/*"))
        mc.run("admin", "policy", "create", "s", "home", mc.file("home.json", home)).check_returncode()
        names = ["svc:ci", "o'neil", "r&d (50%)", "team/web", 'a"<b>\\c', "#$a;b|~"]
        for number, name in enumerate(names):
            mc.run("admin", "user", "add", "s", name, "secret:of-all").check_returncode()
            mc.run("admin", "policy", "attach", "s", "home", "--user", name).check_returncode()
            words = ["--access-key", f"key:{number}", "--secret-key", "secret:of-all"]
            mc.run("admin", "user", "svcacct", "add", "s", name, *words).check_returncode()
        Importer(self, self.store, minio.url).run(TRUST)
        self.store.s3.create_bucket(Bucket="shared", ObjectOwnership="ObjectWriter")

        for number, name in enumerate(names):
            with self.subTest(name):
                key = (name, "secret:of-all")
                at = {"Bucket": "data", "Key": f"{name}/a"}
                client(self.store.url, (f"key:{number}", key[1])).put_object(**at, Body=b"mine")
                for version in ["s3v4", "s3"]:
                    s3 = client(self.store.url, key, signature_version=version)
                    self.assertEqual(s3.get_object(**at)["Body"].read(), b"mine")
                    self.assertEqual(signed("GET", s3.generate_presigned_url("get_object", at), None).data, b"mine")
                self.assertEqual(code_of(s3.put_object, Bucket="data", Key="other/a"), "AccessDenied")

                grant = policy(("Allow", ["s3:PutObject", "s3:PutObjectAcl"], "shared/*"))
                grant["Statement"][0]["Principal"] = {"AWS": f"arn:aws:iam::000000000000:user/{name}"}
                self.store.s3.put_bucket_policy(Bucket="shared", Policy=json.dumps(grant))
                s3.put_object(Bucket="shared", Key="a", ACL="bucket-owner-read")
                self.store.s3.delete_bucket_policy(Bucket="shared")

                whoami = f"{self.store.console}/objects/absent"
                self.assertEqual(unsigned("GET", whoami, password(key)).status, 403)
                self.assertEqual(unsigned("GET", whoami, password((name, "wrong:secret"))).status, 401)
                self.assertEqual(unsigned("GET", whoami, session(self.store, key)).status, 403)
                self.assertIn(f"key:{number}", self.store.lode("key", "list", key=key))
                self.store.lode("key", "delete", f"key:{number}")
                self.store.lode("user", "disable", name)
                self.assertIsNotNone(code_of(s3.get_object, **at))
                self.store.lode("user", "delete", name)


class FromOtherStores(VerdictCase):
    def begin(self) -> tuple[MockStore, Importer]:
        source = MockStore()
        self.addCleanup(source.kill)
        source.s3.create_bucket(Bucket="data")
        return source, Importer(self, self.store, f"{source.url}/data", "--yes")

    def test_the_rules_that_the_finish_enables_need_consent(self) -> None:
        source, importer = self.begin()
        set_versioning(source.s3, "data")
        for days in [400, 300, 10]:
            source.put("data", "a", b"content").time = datetime.now(UTC) - timedelta(days=days)
        rules = expiring_after(5)
        rules["Rules"][0]["NoncurrentVersionExpiration"] = {"NoncurrentDays": 90}
        source.s3.put_bucket_lifecycle_configuration(Bucket="data", LifecycleConfiguration=rules)
        self.assertIn("would delete 2 versions", importer.text("--finish", status=1))
        self.assertIn("Both sides are equal", importer.text())
        self.assertIn("would delete 2 versions", importer.text("--finish", status=1))
        self.assertEqual(self.store.s3.get_bucket_lifecycle_configuration(Bucket="data")["Rules"][0]["Status"], "Disabled")
        importer.text("--finish", "--allow-expiry")

    def test_an_etag_that_cannot_be_recorded(self) -> None:
        source, importer = self.begin()
        for content in [b"old", b"new"]:
            version = source.put("data", "a", content)
            version.etag = f"opaque-{content.decode()}"
            version.time = datetime(2026, 1, 1, tzinfo=UTC)
            importer.text()
            self.assertEqual(self.read("data", "a"), content)
