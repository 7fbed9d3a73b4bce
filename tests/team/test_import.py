"""`lode import` from one Lode into another. test_import_guarantees.py has kills and outages, and all_import.py has MinIO."""

import os
import threading
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from harness import LIMIT, Store, code_of, until
from importing import Importer, contents, listing, put_parts, set_versioning


class PlainStore(BaseHTTPRequestHandler):
    """Knows no settings and no versions. Each bucket has one object, whose ETag only looks like an MD5."""

    def do_GET(self) -> None:
        status, body, etag = 200, "abc", "0" * 32
        if "list-type" in self.path:
            size = 1 << 60 if self.path.startswith("/huge") else len(body)
            body = f"<Key>a</Key><Size>{size}</Size><ETag>{etag}</ETag><LastModified>2020-01-01T00:00:00Z</LastModified>"
            body = f"<ListBucketResult><IsTruncated>false</IsTruncated><Contents>{body}</Contents></ListBucketResult>"
        elif "?" in self.path:
            status, body = 501, "<Error><Code>NotImplemented</Code></Error>"
        self.send_response_only(status)
        for header in {"content-length": str(len(body)), "etag": etag, "connection": "close"}.items():
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(body.encode() if self.command == "GET" else b"")

    do_HEAD = do_GET


class Import(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls) -> None:
        cls.old, cls.new = Store(variables={"MINIO_KMS_SECRET_KEY": f"key:{'A' * 43}=", "MINIO_KMS_AUTO_ENCRYPTION": "off"}), Store()
        cls.addClassCleanup(cls.old.kill)
        cls.addClassCleanup(cls.new.kill)

    def bucket(self, name: str, objects: int) -> Importer:
        self.old.s3.create_bucket(Bucket=name)
        for number in range(objects):
            self.old.s3.put_object(Bucket=name, Key=str(number), Body=b"first")
        return Importer(self, self.new, f"{self.old.url}/{name}")

    def test_a_history_comes_and_then_its_changes(self) -> None:
        importer, old, new, at = self.bucket("photos", 10), self.old.s3, self.new.s3, {"Bucket": "photos"}
        set_versioning(old, "photos")
        ids = [old.put_object(Key="0", Body=body, Metadata={"by": "ada"}, Tagging="a=b", **at)["VersionId"] for body in (b"a", b"")]
        old.delete_object(Key="1", **at)
        put_parts(old, "photos", "a b+ü", {1: os.urandom(5 << 20), 2: b"end"})
        rule = {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 7}}
        old.put_bucket_lifecycle_configuration(LifecycleConfiguration={"Rules": [rule]}, **at)

        self.assertIn("Enough space: 5.0 MiB to copy", importer.text("--dry-run"))
        self.assertIn("--yes", importer.text(status=2))
        self.assertEqual(code_of(new.head_bucket, **at), "404")
        self.assertEqual(importer.run()["copied"], 14)
        self.assertEqual(contents(new, "photos"), contents(old, "photos"))
        self.assertEqual(new.get_bucket_lifecycle_configuration(**at)["Rules"], [rule | {"Status": "Disabled"}])

        old.delete_object(Key="0", VersionId=ids[0], **at)
        old.put_object_tagging(Key="2", Tagging={"TagSet": [{"Key": "c", "Value": "d"}]}, **at)
        old.put_object(Key="1", Body=b"back", **at)
        self.assertIn("1 (4 B) copied, 1 changed, 1 removed. Both sides are equal", importer.text("--yes", "--finish"))
        self.assertEqual(contents(new, "photos"), contents(old, "photos"))
        self.assertEqual(new.get_bucket_lifecycle_configuration(**at)["Rules"], [rule])

    def test_a_key_that_was_written_here_stays(self) -> None:
        importer = self.bucket("objects", 2)
        importer.run()
        self.new.s3.put_object(Bucket="objects", Key="0", Body=b"here")
        self.old.s3.put_object(Bucket="objects", Key="0", Body=b"there")
        self.assertEqual(importer.run(status=1)["differing"], ["0"])
        self.assertEqual(self.new.s3.get_object(Bucket="objects", Key="0")["Body"].read(), b"here")

    def test_more_than_a_tenth_needs_its_own_yes(self) -> None:
        importer = self.bucket("wiped", 3)
        following = importer.spawn("--yes", "--follow", "--interval", "50ms")
        until("the first round ends", lambda: "Differences: 0" in importer.log.read_text())
        self.old.s3.delete_objects(Bucket="wiped", Delete={"Objects": [{"Key": "0"}, {"Key": "1"}]})
        self.assertEqual(following.wait(LIMIT), 1)
        self.assertIn("STOPPED", importer.log.read_text())
        self.assertEqual(importer.run(status=1)["differing"], ["0", "1"])
        for answers, status, left in [(b"y\nn\n", 1, 3), (b"y\ny\n", 0, 1)]:
            keyboard, terminal = os.openpty()
            self.addCleanup(os.close, keyboard)
            self.addCleanup(os.close, terminal)
            os.write(keyboard, answers)
            self.assertEqual((importer.spawn(stdin=terminal).wait(LIMIT), len(listing(self.new.s3, "wiped"))), (status, left))
        self.old.s3.delete_object(Bucket="wiped", Key="2")
        self.assertEqual(importer.run("--allow-removals")["removed"], 1)

    def test_a_bad_bucket_does_not_stop_the_others(self) -> None:
        self.bucket("good", 1)
        told = Importer(self, self.new, self.old.url).text("--yes", "--bucket", "absent,good=Bad_Name,good=renamed", status=1)
        self.assertRegex(told, r"(?s)absent FAILED.*good FAILED.*another name")
        self.assertEqual(contents(self.new.s3, "renamed"), contents(self.old.s3, "good"))

    def test_the_plan_says_that_encrypted_objects_need_a_key(self) -> None:
        importer = self.bucket("secret", 1)
        self.old.s3.put_object(Bucket="secret", Key="sealed", Body=b"a", ServerSideEncryption="AES256")
        self.assertRegex(importer.text("--dry-run"), "encrypted.*--encryption-key")

    def test_too_much_data_and_false_etags(self) -> None:
        server = self.enterContext(ThreadingHTTPServer(("127.0.0.1", 0), PlainStore))
        threading.Thread(target=server.serve_forever, args=[0.05]).start()
        self.addCleanup(server.shutdown)
        importer = Importer(self, self.new, f"http://127.0.0.1:{server.server_port}")
        self.assertIn("NOT ENOUGH SPACE", importer.text("--bucket", "huge", "--yes", status=1))
        self.assertEqual(code_of(self.new.s3.head_bucket, Bucket="huge"), "404")
        importer.text("--bucket", "huge", "--dry-run", "--ignore-space")
        self.assertIn("--no-etag-check", importer.text("--bucket", "odd", "--yes", status=1))
        self.assertEqual(importer.run("--bucket", "odd", "--no-etag-check", "--trust-listing")["unverified"], 1)
        self.assertIn("a second kind of listing failed", importer.text("--bucket", "odd", "--yes", status=1))

    def test_mistakes_are_named(self) -> None:
        self.bucket("same", 1)
        self.assertIn("are the same bucket", Importer(self, self.old, f"{self.old.url}/same").text("--yes", status=1))
        self.assertIn("--source-key-file", self.new.lode("import", self.old.url, status=1))
        self.assertIn("only once", self.new.lode("import", self.old.url, "--bucket", "one=same,same", status=2))
