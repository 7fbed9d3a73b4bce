"""Commands do what they seem to do: which access key counts, what a name or path means, and what asks before it destroys data."""

import json
import unittest
from datetime import UTC, datetime, timedelta

from harness import ROOT, Store, client, code_of, scratch, until


def key_file(key, names=("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")):
    path = scratch() / "key.env"
    path.touch(0o600)
    path.write_text("".join(f"{name}={value}\n" for name, value in zip(names, key, strict=True)))
    return path


class Commands(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = Store()
        cls.addClassCleanup(cls.store.kill)
        cls.s3, cls.lode = cls.store.s3, cls.store.lode

    def bucket(self, name, *options, keys=()):
        self.lode("bucket", "create", name, *options)
        for key in keys:
            self.s3.put_object(Bucket=name, Key=key, Body=b"12")

    def keys_in(self, bucket):
        return [one["Key"] for one in self.s3.list_objects_v2(Bucket=bucket).get("Contents", [])]

    def test_a_clients_option_beats_its_variables(self):
        self.bucket("guarded", keys=["a"])
        reader = key_file(self.store.user("reader", "readonly"))
        # The variables have the root key, and one of them may name the same file as the option.
        for variables in [{}, {"LODE_KEY_FILE": str(reader)}]:
            self.lode("rm", "s3://guarded/a", "--key-file", reader, variables=variables, status=1)
        self.assertEqual(self.keys_in("guarded"), ["a"])
        self.assertEqual(json.loads(self.lode("whoami", "--json", variables={"LODE_KEY_FILE": str(reader)}))["kind"], "root")
        bench = ["bench", "put", "--count=1", "--s3", f"{self.store.url}/guarded"]
        root = {"AWS_ACCESS_KEY_ID": ROOT[0], "AWS_SECRET_ACCESS_KEY": ROOT[1]}
        self.assertIn("403", self.lode(*bench, "--key-file", reader, variables=root, status=4))

    def test_a_servers_option_beats_its_variables(self):
        new = ("new-root", "new-root-secret")
        options = ["--s3-key-file", key_file(new, ("LODE_ROOT_KEY", "LODE_ROOT_SECRET")), "--copies", "1"]
        store = Store("disk", *options, variables={"LODE_REDUNDANCY": "4+2"})
        self.addCleanup(store.kill)
        self.assertEqual([code_of(client(store.url, key).list_buckets) for key in (new, ROOT)], [None, "InvalidAccessKeyId"])

    def test_a_name_without_its_bucket_is_refused_with_the_corrected_command(self):
        self.bucket("named", keys=["a"])
        for words in ["put named/a -", "get named/a", "rm named/a", "rm -r named --yes", "ls named", "versions named/a", "share named/a"]:
            self.assertIn(f"lode {words.replace('named', 's3://named')}\n", self.lode(*words.split(), status=2))
        self.assertIn("lode put 's3://objects/a b' -\n", self.lode("put", "a b", "-", status=2))
        self.assertIn("lode ls s3://named\n", self.lode("ls", "named", key=self.store.user("lister", "readonly"), status=2))
        self.assertEqual((self.keys_in("named"), self.keys_in("objects")), (["a"], []))
        self.assertIn("s3://named/\n", self.lode("ls"))
        self.assertNotIn("lode.", self.lode("bucket", "list"))

    def test_a_path_is_a_folder_in_every_command(self):
        others = ["raw-final/a", "raw.jpg"]
        self.bucket("paths", "--undo", "1h")
        start = datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        until("the clock has moved on", lambda: datetime.now(UTC) - datetime.fromisoformat(start) > timedelta(milliseconds=2))
        self.bucket("paths", keys=["raw/a", *others] * 2)

        def listed(*words):
            return [one["name"] for one in json.loads(self.lode("ls", "-r", "--json", *words))["listing"]]

        self.assertEqual([listed("s3://paths/raw"), listed("s3://paths/raw.jpg"), listed("s3://paths/ra")], [["raw/a"], ["raw.jpg"], []])
        self.assertEqual(listed("s3://paths/raw", "--prefix"), [*others, "raw/a"])
        self.assertEqual({json.loads(line)["key"] for line in self.lode("history", "s3://paths/raw", "--json").splitlines()}, {"raw/a"})
        undo = ["undo", "--to", start, "--yes"]
        self.assertIn("s3://paths/raw.jpg --exact", self.lode(*undo, "s3://paths/raw.jpg", status=2))
        self.lode(*undo, "s3://paths/raw")
        self.assertEqual(self.keys_in("paths"), others)

        purge = ["catalog", "purge", "--until", "now", "--catalog", "sqlite:disk/lode.sys/catalog/catalog.db"]
        self.assertIn("2 kept versions with 4 B in s3://paths/raw/,", self.lode(*purge, "s3://paths/raw", status=2))
        self.assertIn("purged versions: 2 ", self.lode(*purge, "s3://paths/raw", "--yes"))
        self.assertIn("add --prefix", self.lode(*purge, "s3://paths/raw.jpg", "--yes", status=2))
        self.assertIn("2 kept versions with 4 B?", self.lode("catalog", "set-undo", "paths", "off", *purge[-2:], status=2))
        self.assertIn("purged versions: 2 ", self.lode(*purge, "s3://paths/raw", "--prefix", "--yes"))

    def test_whatever_destroys_data_counts_it_and_asks(self):
        self.bucket("versions", "--versioning", keys=["a", "b", "b", "c"] * 2)
        self.s3.delete_object(Bucket="versions", Key="a")
        limit = ["bucket", "set", "versions", "--old-versions"]
        self.assertRegex(self.lode(*limit, "1", status=2), "deletes 3 old versions with 6 B.*Add --yes")
        self.assertEqual(json.loads(self.lode("bucket", "show", "versions", "--json"))["old_versions"], "unlimited")
        # This limit deletes nothing.
        self.lode(*limit, "3")
        self.lode(*limit, "1", "--yes")
        self.assertEqual(json.loads(self.lode("bucket", "show", "versions", "--json"))["old_versions"], 1)

        self.bucket("uploading")
        self.s3.create_multipart_upload(Bucket="uploading", Key="a")
        self.assertIn("aborts 1 unfinished upload.", self.lode("bucket", "delete", "uploading", status=2))
        self.lode("bucket", "delete", "uploading", "--yes")
