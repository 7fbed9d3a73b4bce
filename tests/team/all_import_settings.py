"""`lode import` brings the settings of buckets and the users of a real MinIO, and nobody gains a right."""

import base64
import json
from datetime import UTC, datetime, timedelta

from harness import ROOT, Store, code_of, policy, signed, until
from mc import Mc, Minio
from test_import_settings import Document, Key, MovingCase, for_all, key_of, rights
from webhook import Webhook

KMS = {"MINIO_KMS_SECRET_KEY": "key:" + base64.b64encode(bytes(range(32))).decode(), "MINIO_KMS_AUTO_ENCRYPTION": "off"}
OF_LDAP = {"StringEquals": {"ldap:user": ["eve"]}}


class Moving(MovingCase):
    def begin(self, there: dict[str, str] | None = None, here: dict[str, str] | None = None) -> None:
        self.minio = Minio(there)
        self.addCleanup(self.minio.kill)
        self.source_url = self.minio.url
        self.store = Store(variables=here)
        self.addCleanup(self.store.kill)
        self.client = Mc(self.minio.url)
        self.mc("mb s/data s/drop")
        for name in ["open", "hidden"]:
            self.minio.s3.put_object(Bucket="data", Key=name, Body=b"content")

    def mc(self, *lines: str) -> None:
        for line in lines:
            ran = self.client.run(*line.split())
            self.assertEqual(ran.returncode, 0, ran)

    def user(self, name: str, has: str | Document | None = None) -> None:
        self.mc(f"admin user add s {name} secret-of-{name}")
        if isinstance(has, dict):
            self.mc(f"admin policy create s of-{name} {self.client.file('policy', has)}")
            has = f"of-{name}"
        if has:
            self.mc(f"admin policy attach s {has} --user {name}")

    def account(self, name: str, owner: str, more: str = "") -> None:
        self.mc(f"admin user svcacct add s {owner} --access-key {name} --secret-key secret-of-{name} {more}")

    def assert_same_rights(self, keys: list[Key | None]) -> None:
        here, there = ({key: rights(url, key) for key in keys} for url in [self.store.url, self.minio.url])
        self.assertEqual(here, there)
        self.assertGreater(len(set(here.values())), 3, here)

    def test_old_keys_have_their_old_rights(self) -> None:
        self.begin()
        self.user("ada", policy(("Allow", "s3:*", "data/*", "drop/${aws:username}/*"), ("Deny", "s3:GetObject", "data/hidden")))
        users = {"bob": None, "off": "readwrite", "idle": "readwrite", "writer@example.org": "writeonly", "nobody": None}
        for name, has in users.items():
            self.user(name, has)
        self.mc("admin group add s staff bob", "admin policy attach s readonly --group staff", "admin user disable s off")
        self.mc("admin group add s resting idle", "admin group disable s resting")
        end = (datetime.now(UTC) + timedelta(days=9)).strftime("%Y-%m-%dT%H:%M:%S")
        self.client.file("reads", policy(("Allow", "s3:GetObject", "*")))
        self.account("whole", "ada", f"--expiry {end}Z --name nightly")
        self.account("narrow", "ada", "--policy reads")
        self.account("stopped", "ada")
        self.account("of-root", ROOT[0], "--policy reads")
        self.mc("admin user svcacct disable s stopped")
        public = for_all(("Allow", "s3:Get*", "data/*"), ("Deny", "s3:GetObject", "data/hidden"), ("Allow", "s3:*", "data/*"))
        public["Statement"][2]["Principal"] = {"AWS": "arn:aws:iam::000000000000:user/nobody"}
        self.minio.s3.put_bucket_policy(Bucket="data", Policy=json.dumps(public))

        self.assertRegex(self.move("--dry-run", "--json"), r'"state": ?"pending"')
        self.assertEqual((self.store.admin("GET", "list-users"), self.store.s3.list_buckets()["Buckets"]), ({}, []))
        self.assertNotIn("the root key of the source", self.move())
        self.assert_settled()
        keys = [None, ROOT, *map(key_of, ["ada", *users, "whole", "narrow", "stopped", "of-root"])]
        self.assert_same_rights(keys)
        whole = self.store.admin("GET", "info-service-account", accessKey="whole")
        self.assertEqual((whole["expiration"][:19], whole["name"]), (end, "nightly"))

        self.mc("admin user enable s off", "admin group rm s staff bob", "admin user add s ada secret-of-today")
        self.mc("admin user svcacct rm s narrow", "admin policy create s writeonly reads")
        self.minio.s3.delete_bucket_policy(Bucket="data")
        self.assertIn("the deletion of the service account narrow", self.move("--bucket", "data", "--users"))
        self.assert_settled("--bucket", "data", "--users")
        keys.append(("ada", "secret-of-today"))
        self.assert_same_rights(keys)

        self.lose_catalog()
        until("the catalog is back", lambda: rights(self.store.url, key_of("off")) == "++++++")
        self.assert_same_rights(keys)
        self.assert_settled("--bucket", "data", "--users")

    def test_what_is_refused_stops_nothing_else_and_gives_no_right(self) -> None:
        self.begin(KMS)
        odd = policy(("Allow", "s3:*", "data/*"), ("Deny", "s3:GetObject", "data/hidden"), ("Allow", "s3:PutObject", "drop/*"))
        odd["Statement"][1]["Condition"] = odd["Statement"][2]["Condition"] = OF_LDAP
        self.user("ada", odd)
        for name in ["bob", "heir", "what?"]:
            self.user(name, "readwrite")
        self.account("of-heir", "heir")
        self.store.s3.create_bucket(Bucket="own")
        self.store.user("heir")
        named = policy(("Allow", "s3:*", "own/*"))
        named["Statement"][0]["Principal"] = {"AWS": "arn:aws:iam::000000000000:user/heir"}
        self.store.s3.put_bucket_policy(Bucket="own", Policy=json.dumps(named))
        self.store.admin("DELETE", "remove-user", accessKey="heir")

        self.assertRegex(self.move(key=key_of("bob"), status=1), "admin:ExportIAM.*--no-users")
        self.move("--no-users", key=key_of("bob"))
        told = self.move(status=1)
        for line in ["of-ada differs.*ldap:user", "user heir differs.*bucket own", "of-heir differs.*user heir", r"what\? differs"]:
            self.assertRegex(told, line)
        self.assertEqual([rights(self.store.url, key_of(name)) for name in ["ada", "bob", "of-heir"]], ["++----", "++++++", "------"])

        self.assertEqual(self.client.run("admin", "user", "add", "s", "bob", "secret-of-bob\tnow").returncode, 0)
        self.assertIn("user bob differs", self.move(status=1))
        self.assertEqual(rights(self.store.url, key_of("bob")), "------")
        self.mc("encrypt set sse-s3 s/drop")
        self.assertRegex(self.move("--dry-run"), "encryption setting of drop differs.*--encryption-key")

    def test_a_namesake_of_the_root_key_gets_none_of_its_rights(self) -> None:
        self.begin(here={"LODE_ROOT_KEY": "ada"})
        self.user("ada", "readonly")
        self.account("of-ada", "ada")
        self.account("of-root", ROOT[0])
        told = self.move(status=1)
        self.assertIn("the root key of the source: it does not work here", told)
        self.assertEqual([rights(self.store.url, key_of(name)) for name in ["of-ada", "of-root"]], ["------", "++++++"])

    def test_settings_come_and_some_wait_for_the_finish(self) -> None:
        hook = Webhook()
        self.begin(KMS | hook.variables("hook"), KMS)
        self.mc("mb --with-lock s/vault", "retention set --default governance 3d s/vault", "encrypt set sse-kms key s/vault")
        self.mc("version enable s/data --excluded-prefixes tmp/", "tag set s/data a=1&b=2&c=3", "quota set s/data --size 1B")
        self.mc("version suspend s/drop", "anonymous set public s/drop", "event add s/data arn:minio:sqs::hook:webhook")
        rules = ["--expire-days 30 --tags a=b --prefix a&b", "--expire-days 9 --expire-all-object-versions --size-gt 1MiB"]
        self.mc(*(f"ilm rule add s/data {rule}" for rule in [*rules, "--noncurrent-expire-newer 2", "--expire-delete-marker"]))
        s3 = self.store.s3

        def waiting() -> tuple[list[str], int, int]:
            statuses = [rule["Status"] for rule in s3.get_bucket_lifecycle_configuration(Bucket="data")["Rules"]]
            events = s3.get_bucket_notification_configuration(Bucket="data").get("QueueConfigurations", [])
            return statuses, len(events), self.store.admin("GET", "get-bucket-quota", bucket="data")["size"]

        told = self.move()
        for line in ["lacks.*tmp/", "lacks.*KMS", "lacks.*ExpiredObjectAllVersions", "lode target add"]:
            self.assertRegex(told, line)
        self.assertEqual(waiting(), (["Disabled"] * 4, 0, 0))
        self.assertEqual(s3.get_bucket_versioning(Bucket="drop")["Status"], "Suspended")
        self.assertEqual(len(s3.get_bucket_tagging(Bucket="data")["TagSet"]), 3)
        self.assertIn("AES256", str(s3.get_bucket_encryption(Bucket="vault")))
        self.assertEqual(*(one.get_object_lock_configuration(Bucket="vault")["ObjectLockConfiguration"] for one in [s3, self.minio.s3]))
        self.assertIn("`public`", Mc(self.store.url).run("anonymous", "get", "s/drop").stdout)
        self.assert_settled()

        self.move("--finish", status=1)
        self.store.lode("target", "add", "hook", hook.url)
        self.move("--finish")
        self.assert_settled("--finish")
        self.mc("version suspend s/data", "tag remove s/data", "anonymous set none s/drop")
        self.move()
        self.assertEqual(waiting(), (["Enabled"] * 4, 1, 1))
        self.assertEqual(s3.get_bucket_versioning(Bucket="data")["Status"], "Enabled")
        self.assertEqual(code_of(s3.get_bucket_tagging, Bucket="data"), "NoSuchTagSet")
        self.assertEqual(signed("GET", f"{self.store.url}/drop", None).status, 403)

        self.user("blind", policy(("Allow", "s3:*", "*"), ("Deny", "s3:GetLifecycleConfiguration", "*")))
        self.assertIn("lifecycle setting of data differs", self.move("--no-users", key=key_of("blind"), status=1))
        self.assertEqual(waiting(), (["Enabled"] * 4, 1, 1))
