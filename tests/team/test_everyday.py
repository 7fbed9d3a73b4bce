"""The everyday jobs that take one command: grants, access keys, copying, sharing, event rules and a bucket's settings."""

import json
import os
import re
import subprocess
import unittest
from datetime import UTC, datetime, timedelta

from harness import HTTP, LODE, ROOT, Store, client, code_of, policy, scratch, until
from postgres import Cluster, database
from replicating import await_state
from terminal import at_terminal
from webhook import Webhook


def keys_in(s3, bucket):
    return [one["Key"] for one in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]


def new_key(store, *options, key=ROOT):
    created = json.loads(store.lode("key", "create", "--json", *options, key=key))
    return created["id"], created["secret"]


def abilities(store, key, bucket, name="a"):
    s3 = client(store.url, key)
    refusals = {
        "list": code_of(s3.list_objects_v2, Bucket=bucket),
        "read": code_of(s3.get_object, Bucket=bucket, Key=name),
        "write": code_of(s3.put_object, Bucket=bucket, Key=name),
        "configure": code_of(s3.delete_bucket_policy, Bucket=bucket),
    }
    return {ability for ability, code in refusals.items() if code != "AccessDenied"}


class OnSqlite(unittest.TestCase):
    @staticmethod
    def start():
        return Store()

    @classmethod
    def setUpClass(cls):
        cls.store = cls.start()
        cls.addClassCleanup(cls.store.kill)
        cls.s3, cls.lode = cls.store.s3, staticmethod(cls.store.lode)

    def await_abilities(self, key, bucket, expected):
        until(f"the abilities are {expected}", lambda: abilities(self.store, key, bucket) == expected)

    def test_a_grant_is_given_listed_and_taken_away(self):
        for bucket in ("granted", "granted-not"):
            self.lode("bucket", "add", bucket)
        ada, bob = self.store.user("ada"), self.store.user("bob")
        self.store.user("cleo", policy(("Allow", "s3:GetObject", "granted/some/*")))
        self.lode("group", "create", "staff", "bob")
        self.lode("access", "grant", "s3://granted", "write", "--user", "ada")
        self.lode("access", "grant", "granted", "read", "--group", "staff")
        self.await_abilities(ada, "granted", {"list", "read", "write"})
        self.await_abilities(bob, "granted", {"list", "read"})
        self.assertEqual(abilities(self.store, ada, "granted-not"), set())
        self.assertEqual([one["Name"] for one in client(self.store.url, bob).list_buckets()["Buckets"]], ["granted"])

        entries = json.loads(self.lode("access", "list", "granted", "--json"))["entries"]
        listed = [(entry["id"], entry["access"], entry["granted"]) for entry in entries if entry["kind"] != "key"]
        self.assertEqual(listed, [("ada", "write", "write"), ("bob", "read", None), ("cleo", "partial", None), ("staff", "read", "read")])
        self.lode("access", "grant", "granted", "write", "--user", "bob", key=ada, status=1)
        self.assertIn("other policies", self.lode("access", "revoke", "granted", "--user", "bob"))
        self.lode("access", "grant", "granted", "read", "--user", "ada")
        self.await_abilities(ada, "granted", {"list", "read"})
        self.lode("access", "revoke", "granted", "--user", "ada")
        self.await_abilities(ada, "granted", set())

        self.lode("access", "grant", "missing", "read", "--user", "ada", status=3)
        self.store.admin("PUT", "add-canned-policy", policy(("Allow", "s3:*", "*")), name="bucket-read-granted-not")
        self.assertIn("by hand", self.lode("access", "grant", "granted-not", "read", "--user", "ada", status=1))

    def test_a_grant_ends_with_its_bucket_and_an_undo_restores_it(self):
        store = self.store
        self.lode("bucket", "create", "ending", "--undo", "1d")
        gus, hal, ivy = store.user("gus"), store.user("hal"), store.user("ivy", policy(("Allow", "s3:ListBucket", "ending")))
        store.user("joy")
        self.lode("group", "create", "readers", "hal")
        for words in (["write", "--user", "gus"], ["read", "--group", "readers"], ["write", "--user", "joy"]):
            self.lode("access", "grant", "ending", *words)
        self.s3.put_object(Bucket="ending", Key="a")
        before = store.admin("GET", "undo-windows")["now"]
        until("the clock has moved", lambda: store.admin("GET", "undo-windows")["now"] > before)
        self.assertEqual(code_of(self.s3.delete_bucket, Bucket="ending"), "BucketNotEmpty")
        self.await_abilities(hal, "ending", {"list", "read"})
        key = new_key(store, "--bucket", "ending", "--read-only")

        self.s3.delete_object(Bucket="ending", Key="a")
        self.s3.delete_bucket(Bucket="ending")
        self.lode("user", "delete", "joy")
        later_joy = store.user("joy")
        self.assertIn("the user gus (write)", self.lode("undo", "s3://ending", "--to", before, "--yes"))
        self.assertEqual(keys_in(self.s3, "ending"), ["a"])
        for holder, expected in [(hal, {"list", "read"}), (later_joy, set()), (gus, {"list", "read", "write"})]:
            self.await_abilities(holder, "ending", expected)

        self.s3.delete_object(Bucket="ending", Key="a")
        self.s3.delete_bucket(Bucket="ending")
        self.s3.create_bucket(Bucket="ending")
        self.s3.put_object(Bucket="ending", Key="a")
        for holder, expected in [(gus, set()), (hal, set()), (ivy, {"list"}), (key, {"list", "read"})]:
            self.await_abilities(holder, "ending", expected)
        self.assertNotIn("bucket-write-ending", self.lode("policy", "list"))

    def test_all_options_of_an_access_key_can_be_combined(self):
        store = self.store
        for bucket in ("scoped", "scoped-not"):
            self.s3.create_bucket(Bucket=bucket)
        reader = new_key(store, "reader", "--bucket", "scoped", "--read-only", "--expires", "30d")
        self.assertEqual([abilities(store, reader, bucket) for bucket in ("scoped", "scoped-not")], [{"list", "read"}, set()])
        self.assertRegex(self.lode("key", "list"), r"reader +read-only +tester +20\S+ +scoped +all")
        writer = new_key(store, "--bucket", "scoped", "--prefix", "in/", "--write-only", "--expires", "1h")
        self.assertEqual([abilities(store, writer, "scoped", name) for name in ("in/a", "a")], [{"write"}, set()])

        dan = store.user("dan")
        self.lode("access", "grant", "scoped", "read", "--user", "dan")
        own = new_key(store, "--bucket", "scoped", "--bucket", "scoped-not", key=dan)
        self.await_abilities(own, "scoped", {"list", "read"})
        self.assertEqual(abilities(store, own, "scoped-not"), set())
        self.assertIn("an access key of dan", self.lode("whoami", key=own))
        misspelled = {"scope": {"rights": "read-only", "bucket": ["scoped"]}}
        self.assertEqual(store.call("PUT", "add-service-account", misspelled)[0], 400)

    def test_settings_and_administration_each_need_an_option(self):
        store = self.store
        self.s3.create_bucket(Bucket="leveled", ObjectOwnership="ObjectWriter")
        store.user("fay", "consoleAdmin")
        objects = {"list", "read", "write"}
        for kind in ([], ["--expires", "1h"], ["--user", "fay"]):
            for options, expected, shown in [
                ([], objects, "read-write  "),
                (["--bucket", "leveled"], objects, "read-write  "),
                (["--bucket", "leveled", "--bucket-settings"], objects | {"configure"}, "read-write, bucket settings"),
                (["--bucket-settings"], objects | {"configure", "delete buckets"}, "read-write, bucket settings"),
                (["--admin"], objects | {"configure", "delete buckets", "administer"}, "same as user" if kind else "admin"),
            ]:
                key = new_key(store, *kind, *options)
                found = abilities(store, key, "leveled")
                if code_of(client(store.url, key).delete_bucket, Bucket="leveled") == "BucketNotEmpty":
                    found.add("delete buckets")
                if store.call("GET", "list-users", key=key)[0] == 200:
                    found.add("administer")
                self.assertEqual(found, expected, kind + options)
                self.assertRegex(self.lode("key", "list"), f"{key[0]} +{shown}")
            for options, status in [([], 1), (["--bucket-settings"], 0)]:
                key = new_key(store, *kind, "--bucket", "leveled", *options)
                for public in ("read", "none"):
                    self.lode("bucket", "set", "leveled", "--public", public, key=key, status=status)
                    is_public = self.s3.get_bucket_policy_status(Bucket="leveled")["PolicyStatus"]["IsPublic"]
                    self.assertEqual(is_public, public == "read" and status == 0)
            s3 = client(store.url, new_key(store, *kind, "--bucket", "leveled", "--prefix", "in/"))
            s3.head_bucket(Bucket="leveled")
            s3.get_bucket_acl(Bucket="leveled")
            s3.put_object(Bucket="leveled", Key="in/a", ACL="public-read")
            self.assertEqual(code_of(s3.list_objects_v2, Bucket="leveled"), "AccessDenied")

    def test_a_bucket_that_was_created_without_its_versioning_is_named(self):
        refusal = self.lode("bucket", "create", "half-made", "--versioning", key=new_key(self.store), status=1)
        self.assertRegex(refusal, "half-made exists, but its versioning is unchanged.*--bucket-settings")

    def test_a_bucket_that_does_not_suit_its_backup_key_gets_a_warning(self):
        self.lode("bucket", "create", "backups")
        self.assertIn("restic", self.lode("key", "create", "nightly", "--backup", "--bucket", "backups"))
        self.assertNotIn("warning", self.lode("bucket", "set", "backups", "--versioning", "on"))
        for words in (["bucket", "set", "backups", "--old-versions", "10"], ["status"], ["key", "list"], ["bucket", "show", "backups"]):
            self.assertIn("nightly cannot upload to backups", self.lode(*words))
        self.lode("bucket", "set", "backups", "--old-versions", "unlimited")
        self.assertNotIn("nightly", self.lode("status"))

    def test_a_folder_is_copied_up_across_and_down_and_then_removed(self):
        source, restored = scratch(), scratch() / "new"
        files = {"a.html": b"a", "-": b"", "sub dir/é #?%.txt": os.urandom(300_000), "sub dir/deep/b": b"b"}
        for name, content in files.items():
            (source / name).parent.mkdir(parents=True, exist_ok=True)
            (source / name).write_bytes(content)
        self.lode("bucket", "create", "tree")
        self.assertIn("add -r", self.lode("cp", source, "s3://tree/up", status=2))
        self.assertIn("4 objects", self.lode("cp", "-r", source, "s3://tree/up"))
        self.assertIn("overlap", self.lode("cp", "-r", "s3://tree/up", "s3://tree/up/inner", status=2))
        self.lode("cp", "-r", "s3://tree/up", "s3://tree/upper")
        self.assertEqual(self.s3.head_object(Bucket="tree", Key="upper/a.html")["ContentType"], "text/html")
        self.s3.put_object(Bucket="tree", Key="upper/../outside", Body=b"x")
        self.assertIn("but 1 failed", self.lode("cp", "-r", "s3://tree/upper", restored, status=1))
        found = {str(path.relative_to(restored.parent)): path.read_bytes() for path in restored.parent.rglob("*") if path.is_file()}
        self.assertEqual(found, {f"new/{name}": content for name, content in files.items()})
        self.lode("cp", "s3://tree/up/a.html", "s3://tree/")

        self.assertIn("--yes", self.lode("rm", "-r", "s3://tree/up", status=2))
        refused = at_terminal(self.store, "n\n", "rm", "-r", "s3://tree/up")
        self.assertEqual((refused.returncode, len(keys_in(self.s3, "tree"))), (1, 10))
        self.assertIn("Delete 4 objects", at_terminal(self.store, "y\n", "rm", "-r", "s3://tree/up").stderr)
        self.lode("rm", "-r", "s3://tree/upper/", "--yes")
        self.assertEqual(keys_in(self.s3, "tree"), ["a.html"])
        self.lode("rm", "-r", "s3://tree/typo", "--yes", status=3)

    def test_a_download_stays_in_its_directory_and_mixes_no_objects(self):
        self.s3.create_bucket(Bucket="traps")
        for key in ("a", "a.lode-part", "file", "folder/a"):
            self.s3.put_object(Bucket="traps", Key=key, Body=key.encode())
        inside, outside = scratch(), scratch()
        (outside / "file").write_text("untouched")
        (inside / "file").symlink_to(outside / "file")
        (inside / "folder").symlink_to(outside)
        self.assertIn("but 3 failed", self.lode("cp", "-r", "s3://traps", inside, status=1))
        self.assertEqual((inside / "a").read_text(), "a")
        self.assertEqual([path.read_text() for path in outside.iterdir()], ["untouched"])

    def test_a_typo_revokes_nothing_and_creating_again_keeps_versioning(self):
        self.lode("user", "add", "typist")
        self.assertIn("does not exist", self.lode("access", "revoke", "mistyped", "--user", "typist", status=3))
        self.lode("bucket", "create", "again", "--versioning")
        self.lode("bucket", "create", "again", "--versioning", "off")
        self.assertEqual(self.s3.get_bucket_versioning(Bucket="again")["Status"], "Enabled")

    def test_a_shared_link_works_without_a_key(self):
        self.s3.create_bucket(Bucket="shared")
        self.s3.put_object(Bucket="shared", Key="a b/é+.txt", Body=b"content")
        for lifetime in ("1h", "30d"):
            link = self.lode("share", "s3://shared/a b/é+.txt", "--expires", lifetime).strip()
            self.assertEqual(HTTP.request("GET", link).data, b"content")
        self.lode("share", "s3://shared/missing", status=3)

    def test_a_shared_link_ends_with_its_access_key(self):
        self.s3.create_bucket(Bucket="shared-briefly")
        self.s3.put_object(Bucket="shared-briefly", Key="a")
        key = new_key(self.store, "--bucket", "shared-briefly", "--expires", "2h")
        for lifetime, expected_hours in (("1h", 1), ("30d", 2)):
            report = json.loads(self.lode("share", "s3://shared-briefly/a", "--expires", lifetime, "--json", key=key))
            left = datetime.fromisoformat(report["expires"]) - datetime.now(UTC)
            self.assertAlmostEqual(left / timedelta(hours=1), expected_hours, delta=0.1)

    def test_a_backup_key_is_not_listed_as_a_writer(self):
        self.lode("bucket", "create", "archive", "--versioning")
        self.lode("key", "create", "archiver", "--backup", "--bucket", "archive")
        self.assertRegex(self.lode("access", "list", "archive"), r"archiver \(\S+\) +read and add ")

    def test_event_rules_are_added_once_and_removed(self):
        hook = Webhook()
        self.addCleanup(hook.shutdown)
        self.lode("bucket", "create", "data")
        self.lode("target", "create", "thumbnails", hook.url)
        for _ in range(2):
            self.lode("event", "add", "data", "thumbnails", "--events", "put", "--suffix", ".jpg")
        self.lode("event", "add", "data", "thumbnails", "--prefix", "a/")
        self.assertEqual(len(json.loads(self.lode("event", "list", "data", "--json"))["rules"]), 2)
        self.s3.put_object(Bucket="data", Key="b.jpg")
        hook.await_keys(["b.jpg"])
        self.assertIn("to thumbnails:webhook", self.lode("bucket", "show", "data"))
        self.assertIn("removed 1 rule", self.lode("event", "remove", "data", "thumbnails", "--suffix", ".jpg"))
        self.assertIn("lode target add", self.lode("event", "add", "data", "unknown", status=1))
        self.assertIn("lode trace", self.lode("event", "add", "data", "thumbnails", "--events", "get", status=2))

    def test_no_old_version_is_deleted_at_a_terminal_without_asking(self):
        self.lode("bucket", "create", "versions", "--versioning")
        for _ in range(3):
            self.s3.put_object(Bucket="versions", Key="a", Body=b"12")
        words = ("bucket", "set", "versions", "--old-versions", "0")
        self.assertIn("2 old versions with 4 B", at_terminal(self.store, "n\n", *words).stderr)
        shown = json.loads(self.lode("bucket", "show", "versions", "--json"))
        self.assertEqual((shown["versioning"], shown["old_versions"]), ("Enabled", "unlimited"))
        self.assertEqual(at_terminal(self.store, "y\n", *words).returncode, 0)
        until("the old versions are gone", lambda: len(self.s3.list_object_versions(Bucket="versions")["Versions"]) == 1)

    def test_an_undo_before_the_window_offers_its_start(self):
        self.lode("bucket", "create", "young", "--undo", "1h")
        self.s3.put_object(Bucket="young", Key="a")
        advice = self.lode("undo", "s3://young", "--to", "2d ago", "--dry-run", status=1)
        self.lode("undo", "s3://young", "--to", re.search(r"use --to (\S+)", advice)[1], "--dry-run")
        self.assertEqual(at_terminal(self.store, "y\ny\n", "undo", "s3://young", "--to", "2d ago").returncode, 0)
        self.assertEqual(keys_in(self.s3, "young"), [])

    def test_a_key_file_may_have_any_format_and_an_ignored_variable_is_named(self):
        name, secret = self.store.user("erin")
        files = {
            "credentials": f"[default]\naws_access_key_id = {name}\naws_secret_access_key = {secret}\n",
            "keys.csv": f"\ufeffAccess key ID,Secret access key\r\n{name},{secret}\r\n",
            "credentials.json": json.dumps({"accessKey": name, "secretKey": secret}),
            "minio.env": f"MINIO_ROOT_USER={name}\nMINIO_ROOT_PASSWORD={secret}\n",
        }

        def whoami(*options, **variables):
            environment = {"LODE_SERVER": self.store.console} | variables
            return subprocess.run([LODE, "whoami", *options], env=environment, capture_output=True, text=True, check=True)

        for file, text in files.items():
            path = scratch() / file
            path.touch(0o600)
            path.write_text(text)
            self.assertIn("the user erin", whoami("--key-file", path).stdout)
        both = whoami(LODE_ROOT_KEY=ROOT[0], LODE_ROOT_SECRET=ROOT[1], AWS_ACCESS_KEY_ID=name, AWS_SECRET_ACCESS_KEY=secret)
        self.assertRegex(both.stdout, "You are +root")
        self.assertIn("AWS_ACCESS_KEY_ID is ignored", both.stderr)

    def test_a_file_has_rules_as_json_and_targets_and_replication(self):
        hook, far = Webhook(), Store()
        self.addCleanup(hook.shutdown)
        self.addCleanup(far.kill)
        tags = [{"Key": "a", "Value": "<&>"}, {"Key": "b", "Value": "2"}]
        lifecycle = [{"ID": "old", "Status": "Enabled", "Filter": {"And": {"Prefix": "tmp/", "Tags": tags}}, "Expiration": {"Days": 7}}]
        cors = [{"AllowedMethods": ["GET", "PUT"], "AllowedOrigins": ["https://example.org"], "MaxAgeSeconds": 60}]
        events = [{"Id": "new", "QueueArn": "arn:minio:sqs::declared:webhook", "Events": ["s3:ObjectCreated:*"]}]
        settings = {"lifecycle": {"Rules": lifecycle}, "cors": {"CORSRules": cors}, "notification": {"QueueConfigurations": events}}
        accounts = [{"id": name, "secret": "a-long-secret", "user": None, "expires": end} for name, end in [("dated", "2099-01-01"), ("timed", "90d")]]
        state = {
            "buckets": [{"name": "declared", "versioning": "Enabled", "settings": settings}],
            "service_accounts": accounts,
            "targets": [{"name": "declared", "url": hook.url, "auth_token": {"env": "TOKEN"}}],
            "replication": [{"bucket": "declared", "url": far.url, "access_key": ROOT[0], "secret_key": {"env": "FAR"}}],
        }
        file = scratch() / "store.json"

        def apply(status=0):
            file.write_text(json.dumps(state))
            return self.lode("apply", file, variables={"TOKEN": "token", "FAR": ROOT[1]}, status=status)

        apply()
        self.assertIn("no changes", apply())
        self.assertEqual(self.s3.get_bucket_lifecycle_configuration(Bucket="declared")["Rules"], lifecycle)
        self.assertEqual(self.s3.get_bucket_cors(Bucket="declared")["CORSRules"], cors)
        self.assertRegex(self.lode("key", "list"), "dated .* 2099-01-01")
        self.s3.put_object(Bucket="declared", Key="a")
        until("the event has come", lambda: hook.messages)
        await_state(self.store, "declared")
        self.assertEqual(keys_in(far.s3, "declared"), ["a"])

        accounts[1]["expires"] = "soon"
        self.assertIn("the field expires", apply(status=2))
        accounts[1]["expires"] = "90d"
        cors[0]["AllowedOrigins"] = "*"
        self.assertIn("the field AllowedOrigins", apply(status=2))


class OnPostgres(OnSqlite):
    @staticmethod
    def start():
        cluster = Cluster(database("everyday"))
        # Otherwise the HTTP API of `lode dev` lets anybody change a bucket's settings.
        cluster.lode("key", "require", "on")
        return cluster
