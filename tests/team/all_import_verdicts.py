"""More cases for the exit status of `lode import`, most of them with the real MinIO."""

import json
from datetime import UTC, datetime, timedelta

from callers import password, session, unsigned
from harness import client, code_of, policy, signed
from importing import Importer, set_versioning
from mc import Mc, Minio
from minio_volume import let_time_pass
from mock_s3 import MockStore
from test_import_verdicts import VerdictCase, expiring_after

TRUST = "--trust-listing"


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

    def test_only_the_source_that_has_brought_an_account_disables_it(self) -> None:
        first, second = self.begin(), self.begin()
        importers = [Importer(self, self.store, minio.url, "--yes", TRUST) for minio in (first, second)]
        names = ["gone", "of-gone", "shared", "changed"]
        mc = Mc(first.url)

        def add(mc: Mc, name: str) -> None:
            mc.run("admin", "user", "add", "s", name, f"secret-of-{name}").check_returncode()
            mc.run("admin", "policy", "attach", "s", "readwrite", "--user", name).check_returncode()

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
