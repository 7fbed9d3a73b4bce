"""Which buckets an access key sees in the metrics, also after its record has moved."""

import json
import re
import unittest

from callers import apply, assume, fill, may, password, send, session, unsigned
from harness import ROOT, Store, until
from postgres import Cluster, database, sql
from replicating import key_file

OWN = {"photos"}
ALL = {"photos", "payroll"}
READS_PHOTOS = "rights=read-only&bucket=photos"
SQLITE = "sqlite:catalog.db"


def create_key(store, *options):
    created = json.loads(store.lode("key", "create", "--json", *options))
    return created["id"], created["secret"]


def scrape(store, headers):
    """Waits for the sizes of the buckets, which a server does not know right after its start."""

    def with_sizes():
        answer = unsigned("GET", f"{store.console}/metrics", headers)
        assert answer.status in (200, 503), answer.data
        return b'lode_bucket_objects{bucket="photos"}' in answer.data and answer.data.decode()

    return until("the metrics have sizes", with_sizes)


def buckets_seen(store, key):
    metrics = scrape(store, password(key))
    return {bucket for bucket in ALL if bucket in metrics}


def declared(key, access, **more):
    return {"id": key[0], "secret": key[1], "access": access, **more}


class OneServer(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = Store()
        cls.addClassCleanup(cls.store.kill)
        for bucket in ALL:
            fill(cls.store, bucket, "a")

    def test_a_bucket_key_learns_nothing_about_other_buckets(self):
        store = self.store
        target = Store()
        self.addCleanup(target.kill)
        fill(target, "payroll")
        store.lode("replicate", "add", "payroll", f"{target.url}/payroll", "--target-key-file", key_file())
        store.admin("PUT", "add-target", {"url": target.url}, name="payroll")
        store.admin("PUT", "set-undo-window", bucket="payroll", seconds=3600)
        store.s3.delete_object(Bucket="payroll", Key="a")
        for line in ['lode_replica_backlog{bucket="payroll"', 'lode_target_backlog{target="payroll', "lode_kept_bytes 7\n"]:
            until(line, lambda line=line: line in scrape(store, password(ROOT)))

        key = create_key(store, "--bucket", "photos")
        for headers in [password(key), session(store, key), password(key) | {"Accept": "application/openmetrics-text"}]:
            metrics = scrape(store, headers)
            self.assertEqual(re.findall(".*payroll.*", metrics), [])
            for line in ["lode_buckets 1", "lode_kept_bytes 0", "lode_ready 1"]:
                self.assertIn(line, metrics.splitlines())

        routes = unsigned("GET", f"{store.console}/openapi.json", password(ROOT)).json()["paths"]
        urls = [store.console + path for path in [*routes, "/buckets?sizes"] if "{" not in path]
        urls += [f"{store.url}/-/admin/{call['name']}" for call in store.admin("GET", "calls") if call["method"] == "GET"]
        for credentials in [key, assume(store.url, key)]:
            for url in [f"{store.url}/", *urls]:
                self.assertNotIn(b"payroll", send("GET", url, credentials).data, url)

    def test_a_metrics_key_can_do_nothing_else(self):
        store = self.store
        from_file = ("from-file", "secret-from-file")
        apply(store, keys=[declared(from_file, "rights=metrics")])
        self.assertRegex(store.lode("key", "list"), r"from-file +metrics\s*\n")
        for key in [from_file, create_key(store, "--metrics"), create_key(store, "--metrics", "--expires", "1d")]:
            self.assertEqual(buckets_seen(store, key), ALL)
            for method, path in [("GET", "photos/a"), ("PUT", "photos/b"), ("GET", "photos"), ("PUT", "new"), ("GET", "lode.uploads")]:
                self.assertFalse(may(store.url, key, method, path), path)
            for path in ["keys", "cluster", "objects/"]:
                self.assertFalse(may(store.console, key, "GET", path), path)
        store.lode("key", "create", "--metrics", "--bucket", "photos", status=2)
        with self.assertRaisesRegex(AssertionError, "has no buckets"):
            apply(store, keys=[declared(from_file, "rights=metrics&bucket=photos")])

    def test_apply_keeps_the_scope_unless_the_permissions_change(self):
        for secret, access, more, expected in [
            ("first-secret", "rights=read-only", {}, "all"),
            ("first-secret", READS_PHOTOS, {}, "own-buckets"),
            ("first-secret", READS_PHOTOS, {"metrics": "all"}, "all"),
            ("second-secret", READS_PHOTOS, {}, "all"),
            ("second-secret", READS_PHOTOS, {"metrics": "own-buckets"}, "own-buckets"),
        ]:
            keys = [declared(("changing", secret), access, **more)]
            apply(self.store, keys=keys)
            listed = json.loads(self.store.lode("key", "list", "--json"))["keys"]
            self.assertEqual([key.get("metrics", "all") for key in listed if key["id"] == "changing"], [expected])
            self.assertEqual(apply(self.store, keys=keys), [])


class BothCatalogs(unittest.TestCase):
    def test_each_key_keeps_its_scope(self):
        cluster = Cluster(SQLITE)
        self.addCleanup(cluster.kill)
        for bucket in ALL:
            fill(cluster, bucket, "a")
        cluster.lode("key", "require", "on")

        # This is how earlier releases exported an access key, and wrote it to the change log.
        old_key = ("old-key", "secret-of-old-key")
        old_export = {"lode_settings": 1, "buckets": [], "keys": [declared(old_key, READS_PHOTOS, name="", enabled=True)]}
        (cluster.folder / "old.json").write_text(json.dumps(old_export))
        cluster.lode("catalog", "import-settings", "old.json", "--catalog", SQLITE)
        expected = {
            old_key: ALL,
            create_key(cluster, "--read-only", "--bucket", "none-of-ours"): ALL,
            create_key(cluster, "--read-only"): ALL,
            create_key(cluster, "--metrics"): ALL,
            create_key(cluster, "--bucket", "photos", "--bucket-settings"): OWN,
            create_key(cluster, "--bucket", "photos", "--bucket", "none-of-ours", "--read-only"): OWN,
        }

        def check(store):
            until("an access key is required", lambda: unsigned("GET", f"{store.console}/metrics").status == 401)
            self.assertEqual(apply(store, keys=old_export["keys"]), [])
            repeated = unsigned("PUT", f"{store.console}/keys/old-key?{READS_PHOTOS}", password(ROOT) | {"X-Lode-Secret": old_key[1]})
            self.assertEqual(repeated.status, 204)
            self.assertEqual({key: buckets_seen(store, key) for key in expected}, expected)

        check(cluster)
        for_objects = create_key(cluster, "--bucket", "photos")
        cluster.stop()
        self.assertIn("have a level", cluster.go_back(15))
        cluster.catalog = database("metrics_keys")
        cluster.lode("catalog", "move", "--catalog", SQLITE, "--to", cluster.catalog)
        self.assertIn("have a level", cluster.go_back(15))
        cluster.start()
        cluster.lode("key", "delete", for_objects[0])
        cluster.stop()
        self.assertNotIn("metrics", json.loads(sql(cluster.catalog, "SELECT value FROM lode.records WHERE key = 'old-key'")))
        self.assertEqual(cluster.go_back(13), "")
        cluster.start()
        check(cluster)
        cluster.recover()
        check(cluster)

        # `lode apply` refuses a file with this setting.
        cluster.lode("key", "require", "off")
        cluster.lode("catalog", "export-settings", "export.json", "--catalog", cluster.catalog)
        copy = Store()
        self.addCleanup(copy.kill)
        copy.lode("apply", cluster.folder / "export.json")
        check(copy)
