"""What `lode import` does about sources that hide, stall or change, and about what it cannot copy as it is."""

import json
import threading
from dataclasses import replace

from ceph import shared_ceph
from harness import LIMIT, ROOT, Store, client, signed, until
from importing import Importer, listing, put_parts, set_versioning
from mc import Mc, Minio
from mock_s3 import LOCK_DATE, LOCK_MODE, MockStore
from mock_stores import B2, Amazon, Google, MockCeph, MockGarage
from mock_wire import Reply, Request, texts
from replicating import key_file
from test_import_providers import EQUAL, ProviderCase

KMS = {"MINIO_KMS_SECRET_KEY": f"key:{'A' * 43}=", "MINIO_KMS_AUTO_ENCRYPTION": "off"}


class Sources(ProviderCase):
    def test_a_source_that_counts_more_than_it_lists(self) -> None:
        self.begin(MockCeph(), "counted")
        self.put("a")
        self.source.head_bucket = lambda _: Reply(headers={"x-rgw-object-count": "2"})
        told = self.importer.text("--yes", "--trust-listing", status=1)
        self.assertIn("counts 2 versions, but lists only 1", told)
        self.assertNotIn(EQUAL, told)

    def test_real_ceph_with_percent_signs_beyond_the_first_page(self) -> None:
        ceph = shared_ceph()
        ceph.s3.create_bucket(Bucket="percent")
        set_versioning(ceph.s3, "percent")
        for number in range(1010):
            ceph.s3.put_object(Bucket="percent", Key=f"at=10%3A00/{number:04}")
        self.assertIn(EQUAL, Importer(self, self.store, f"{ceph.url}/percent").text("--yes"))
        self.assertEqual(len(listing(self.store.s3, "percent")), 1010)

    def test_a_faulty_listing_without_versions(self) -> None:
        self.begin(MockStore(), "faulty")
        self.put("a%41", "b+c", "listed", "skipped")
        self.source.page_size = 1
        whole = self.source.list_objects_v2
        self.source.list_objects_v2 = lambda request: whole(replace(request, query=request.query | {"prefix": "listed"}))
        self.assertEqual(self.importer.run(status=1)["differing"], ["a%41", "b+c", "skipped"])

    def test_minio_hides_objects(self) -> None:
        self.begin(Minio({"MINIO_SCANNER_SPEED": "fastest"}), "hiding")
        for key in ["data", "data/part-1"]:
            self.source.s3.put_object(Bucket="hiding", Key=key, Body=b"a")
        usage = f"{self.source.url}/minio/admin/v3/datausageinfo"
        until("MinIO has counted", lambda: signed("GET", usage).json()["objectsCount"] == 2)
        told = self.importer.text("--yes", "--finish", "--trust-listing", status=1)
        self.assertRegex(told, "(?s)counts 2 objects, but lists only 1.*it is not finished|it is not finished.*counts 2 objects")
        self.assertRegex(told, "(?s)MinIO hides could not be checked.*--trust-listing does not override")
        self.assertNotIn(EQUAL, told)

    def test_versioning_is_enabled_and_suspended_during_the_import(self) -> None:
        self.begin(MockStore(), "changing")
        self.put("a", body=b"first")

        def change(request: Request) -> None:
            if request.operation == "GetObject":
                self.source.intercept = None
                for status in ["Enabled", "Suspended"]:
                    set_versioning(self.source.s3, "changing", status)
                    self.put("a", body=status.encode())

        self.source.intercept = change
        self.importer.run()
        self.assertEqual(listing(self.store.s3, "changing"), listing(self.source.s3, "changing"))

    def test_the_timeout_reaches_the_source(self) -> None:
        self.begin(MockStore(), "silent")
        ended = threading.Event()
        self.addCleanup(ended.set)

        def stall(_: Request) -> None:
            ended.wait(LIMIT)

        self.source.intercept = stall
        self.assertRegex(self.importer.text("--yes", "--timeout", "3s", status=4), r"\b3 ?s")

    def test_altered_metadata_is_named(self) -> None:
        self.begin(MockGarage(), "altered")
        self.put("huge", headers={"x-amz-meta-note": "n" * 8000, "x-amz-meta-by": "ada"})
        self.put("latin", headers={"x-amz-meta-city": "K\xf6ln"})
        self.assertIn("--trim-metadata", self.importer.text("--dry-run"))
        told = self.importer.text("--yes", status=1)
        self.assertNotIn("altered/latin", told)
        self.assertEqual(self.get("latin")["Metadata"], {"city": "K\xf6ln"})
        self.assertRegex(told, "altered/huge: .*--trim-metadata")
        told = self.importer.text("--yes", "--trim-metadata")
        self.assertRegex(told, "altered/huge: .*without its largest")
        self.assertNotIn(EQUAL, told)
        self.assertEqual(self.get("huge")["Metadata"], {"by": "ada"})

    def test_googles_own_headers_and_settings(self) -> None:
        self.begin(Google(), "own-names", has_versions=True)
        self.source.buckets["own-names"].settings |= {
            "cors": b"<CorsConfig><Cors><Origins><Origin>*</Origin></Origins></Cors></CorsConfig>",
            "object-lock": b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>",
        }
        version = self.source.put("own-names", "a", b"content", {"x-amz-meta-by": "ada"})
        version.headers |= {LOCK_MODE: "COMPLIANCE", LOCK_DATE: "2099-01-01T00:00:00Z"}
        self.assertIn("Google's own format", self.importer.text("--yes"))
        copy = self.get("a")
        self.assertEqual((copy["Metadata"], copy["ObjectLockMode"], copy.get("Expires")), ({"by": "ada"}, "COMPLIANCE", None))

    def test_a_multipart_object_from_google_is_verified_by_its_crc(self) -> None:
        self.begin(Google(), "crc")
        for key, body in [("damaged", b"123456780"), ("sound", b"123456789")]:
            put_parts(self.source.s3, "crc", key, {1: body})
            self.source.versions("crc", key)[0].headers["x-goog-hash"] = "crc32c=4waSgw=="
        counts = self.importer.run(status=1)
        self.assertEqual((counts["differing"], counts["unverified"], self.keys()), (["damaged"], 0, ["sound"]))

    def test_an_access_key_that_may_list_versions_but_not_read_tags(self) -> None:
        self.begin(Amazon(), "half-allowed", has_versions=True)
        self.put("a")
        self.source.denied = {"GetObjectTagging"}
        self.assertIn("could not be checked", self.importer.text("--yes", "--current-only", "--allow-unencrypted"))
        self.assertEqual(self.keys(), ["a"])

    def test_markers_and_versions_of_one_second_keep_their_order(self) -> None:
        self.begin(B2(), "one-second")
        second = self.source.now()
        self.source.now = lambda: second
        for _ in range(3):
            self.put("a")
            self.source.s3.delete_object(Bucket="one-second", Key="a")
        self.importer.run()
        imported = texts(signed("GET", f"{self.store.url}/one-second?versions").data, "VersionId")
        self.assertEqual(imported, [version.id for version in self.source.versions("one-second")])

    def test_withheld_metadata_is_named(self) -> None:
        self.begin(MockStore(), "withheld")
        self.source.put("withheld", "a").headers["x-amz-missing-meta"] = "1"
        self.assertRegex(self.importer.text("--yes"), "withheld/a: .*without some metadata")

    def test_a_public_bucket(self) -> None:
        self.begin(MockStore(), "public", has_versions=True)
        self.put("a", "b", "b", headers={"x-amz-tagging": "a=b"})
        self.importer.run()
        self.put("c")
        self.source.is_public = True
        self.store.lode("import", f"{self.source.url}/public", "--yes", "--current-only")
        self.assertEqual(self.keys(), ["a", "b", "b", "c"])
        self.assertEqual(self.get("a")["TagCount"], 1)

    def test_only_encrypted_originals_need_a_key_after_amazon(self) -> None:
        self.begin(Amazon(), "home")
        lost = Store("disk", "--buckets=home", variables=KMS)
        self.addCleanup(lost.kill)
        lost.s3.put_object(Bucket="home", Key="plain", Body=b"a")
        lost.s3.put_object(Bucket="home", Key="sealed", Body=b"a", ServerSideEncryption="AES256")
        lost.lode("replicate", "add", "home", f"{self.source.url}/home", "--target-key-file", key_file(), "--wait")
        self.assertRegex(self.importer.text("--yes", status=1), "home/sealed: .*--allow-unencrypted")
        self.assertEqual(self.keys(), ["plain"])
        self.assertEqual(self.get("plain")["Metadata"], {})

    def test_the_undo_window_comes(self) -> None:
        self.begin(Store(), "undoable")
        self.source.admin("PUT", "set-undo-window", bucket="undoable", seconds=3600)
        self.importer.run()
        self.assertEqual([one["seconds"] for one in self.store.admin("GET", "undo-windows")["windows"]], [3600])

    def test_minios_push_is_told_what_to_use(self) -> None:
        url = f"{self.store.url}/objects/a?versionId=0b8f6bfa-5f0c-4b57-9a3e-1d2c3b4a5f60"
        answer = signed("PUT", url, headers={"x-minio-source-replication-request": "true"})
        self.assertIn(b"import --follow", answer.data)

    def test_unusual_user_names(self) -> None:
        self.begin(Minio(), "people")
        self.source.s3.put_object(Bucket="people", Key="a", Body=b"content")
        there = Mc(self.source.url)
        names = ["zoë", "two words"]
        for name in names:
            there.run("admin", "user", "add", "s", name, ROOT[1]).check_returncode()
            there.run("admin", "policy", "attach", "s", "readwrite", "--user", name).check_returncode()
        Importer(self, self.store, self.source.url).run("--trust-listing")
        here = Mc(self.store.url)
        for name in names:
            here.run("alias", "set", "user", self.store.url, name, ROOT[1], "--api", "s3v4").check_returncode()
            self.assertEqual(here.run("cat", "user/people/a").stdout, "content")
            link = client(self.store.url, (name, ROOT[1])).generate_presigned_url("get_object", {"Bucket": "people", "Key": "a"})
            self.assertEqual(signed("GET", link, None).data, b"content")
            self.store.lode("key", "create", "own", key=(name, ROOT[1]))
            statement = {"Effect": "Deny", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::people/*"}
            statement["Principal"] = {"AWS": f"arn:aws:iam::000000000000:user/{name}"}
            self.store.s3.put_bucket_policy(Bucket="people", Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
            self.assertEqual(signed("GET", link, None).status, 403)
            self.store.lode("user", "delete", name)
