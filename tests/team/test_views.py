"""Buckets as they were, who has changed them, and listings with metadata."""

import json
import os
import time
import unittest
from datetime import UTC, datetime
from xml.etree import ElementTree

from callers import session
from harness import HTTP, ROOT, client, code_of, policy, signed, until
from test_zip import MIB, ask, new_store, unpacked

HISTORY = "admin:ReadHistory"


class Views(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.store = new_store()
        cls.addClassCleanup(cls.store.kill)
        cls.s3 = cls.store.s3

    def bucket(self, name: str) -> dict[str, str]:
        self.s3.create_bucket(Bucket=name)
        self.store.admin("PUT", "set-undo-window", bucket=name, seconds=3600)
        return {"Bucket": name}

    def view(self, bucket: str) -> str:
        """The name of a moment after all changes so far, and before all further ones."""
        moment = time.time() + 0.01
        until("the moment has passed", lambda: time.time() > moment + 0.01)
        return self.store.admin("GET", "view-name", bucket=bucket, at=datetime.fromtimestamp(moment, UTC).isoformat())["name"]

    def read(self, bucket: str, key: str, **more: object) -> bytes:
        return self.s3.get_object(Bucket=bucket, Key=key, **more)["Body"].read()

    def complete(self, upload: dict[str, str]) -> None:
        parts = [{name: part[name] for name in ("PartNumber", "ETag")} for part in self.s3.list_parts(**upload)["Parts"]]
        self.s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})

    def begin(self, **target: str) -> dict[str, str]:
        return target | {"UploadId": self.s3.create_multipart_upload(**target)["UploadId"]}

    def test_a_view_reads_like_a_bucket_also_after_that_is_deleted(self) -> None:
        s3, name = self.s3, "a-long-name-" + "x" * 50
        bucket = self.bucket(name)
        content = {"large": os.urandom(16 * MIB), "parts": os.urandom(6 * MIB), "sealed": os.urandom(MIB), "small": b"small"}
        s3.put_object(**bucket, Key="large", Body=content["large"])
        s3.put_object(**bucket, Key="sealed", Body=content["sealed"], ServerSideEncryption="AES256")
        s3.put_object(**bucket, Key="small", Body=content["small"], Tagging="a=b")
        upload = self.begin(**bucket, Key="parts")
        for number, part in enumerate([content["parts"][: 5 * MIB], content["parts"][5 * MIB :]], 1):
            s3.upload_part(**upload, PartNumber=number, Body=part)
        self.complete(upload)
        view = self.view(name)
        s3.delete_object_tagging(**bucket, Key="small")
        everything = {"Objects": [{"Key": key} for key in content]}
        for destroy in (lambda: s3.delete_objects(**bucket, Delete=everything), lambda: s3.delete_bucket(**bucket)):
            destroy()
            s3.head_bucket(Bucket=view)
            s3.get_bucket_location(Bucket=view)
            for listing, member in [(s3.list_objects, "Contents"), (s3.list_objects_v2, "Contents"), (s3.list_object_versions, "Versions")]:
                page = listing(Bucket=view)
                self.assertEqual((page["Name"], [one["Key"] for one in page[member]]), (view, list(content)))
            self.assertEqual(s3.list_multipart_uploads(Bucket=view)["Bucket"], view)
            for key, data in content.items():
                self.assertEqual(self.read(view, key, Range="bytes=1-3", VersionId="null"), data[1:4])
                s3.copy_object(Bucket="files", Key=key, CopySource=f"{view}/{key}")
                upload = self.begin(Bucket="files", Key="part")
                s3.upload_part_copy(**upload, PartNumber=1, CopySource=f"{view}/{key}")
                self.complete(upload)
                self.assertTrue(self.read(view, key) == self.read("files", key) == self.read("files", "part") == data, key)
            self.assertEqual(s3.head_object(Bucket=view, Key="parts", PartNumber=2)["ContentLength"], MIB)
            self.assertEqual(s3.get_object_attributes(Bucket=view, Key="small", ObjectAttributes=["ObjectSize"])["ObjectSize"], 5)
            self.assertEqual(s3.get_object_tagging(Bucket=view, Key="small")["TagSet"], [{"Key": "a", "Value": "b"}])
            self.assertIn(b"<UserTags>a=b<", signed("GET", f"{self.store.url}/{view}?list-type=2&metadata=true").data)
            self.assertEqual(HTTP.request("GET", s3.generate_presigned_url("get_object", {"Bucket": view, "Key": "small"})).data, b"small")
            self.assertTrue(unpacked(ask(self.store, bucket=view)) == content)

    def test_writes_and_other_times_are_refused(self) -> None:
        real = "plans--20200101t000000z"
        self.s3.create_bucket(Bucket=real)
        self.bucket("plans")
        self.s3.put_object(Bucket=real, Key="a", Body=b"real")
        self.assertEqual(self.read(real, "a"), b"real")
        view = self.view("plans")
        for method, target in [("PUT", ""), ("DELETE", ""), ("PUT", "/a"), ("DELETE", "/a"), ("POST", "/a?uploads"), ("PUT", "?policy")]:
            answer = signed(method, f"{self.store.url}/{view}{target}")
            self.assertEqual((answer.status, b"read-only view" in answer.data), (403, True), answer.data)
        for year in (2021, 9000):
            answer = signed("GET", f"{self.store.url}/plans--{year}0101t000000z")
            self.assertRegex(answer.data.decode(), r"NoSuchBucket.*range from plans--\w+ to plans--\w+")

    def test_a_view_needs_both_rights(self) -> None:
        s3, bucket = self.s3, self.bucket("photos")
        s3.put_object(**bucket, Key="open")
        s3.put_object(**bucket, Key="secret", Tagging="secret=yes")
        view = self.view("photos")
        s3.put_object(**bucket, Key="secret")
        public = policy(("Allow", "s3:GetObject", "photos/*"), ("Deny", "s3:GetObject", "photos/*"))
        public["Statement"][1]["Condition"] = {"StringEquals": {"s3:ExistingObjectTag/secret": "yes"}}
        s3.put_bucket_policy(**bucket, Policy=json.dumps(public | {"Statement": [one | {"Principal": "*"} for one in public["Statement"]]}))
        self.assertEqual([HTTP.request("GET", f"{self.store.url}/{name}/open").status for name in ("photos", view)], [200, 403])
        everywhere, denied = ("Allow", "s3:*", "*"), "AccessDenied"
        for number, (statements, expected) in enumerate(
            [
                ([everywhere], denied),
                ([("Allow", "*", "photos*")], denied),
                ([("Allow", HISTORY), ("Allow", "s3:*", "photos--*")], denied),
                ([everywhere, ("Allow", HISTORY, "files")], denied),
                ([everywhere, ("Allow", HISTORY), ("Deny", HISTORY, "photos/secret")], denied),
                ([everywhere, ("Allow", HISTORY, "photos")], None),
            ]
        ):
            key = self.store.user(f"user{number}", policy(*statements))
            user = client(self.store.url, key)
            self.assertEqual(code_of(user.list_objects_v2, Bucket=view), expected, statements)
            self.assertEqual(code_of(user.copy_object, **bucket, Key="open", CopySource=f"{view}/open"), expected, statements)
        for name, is_allowed in [("photos", True), ("files", False)]:
            self.assertEqual(self.store.admin("GET", "check-access", who="user5", action=HISTORY, bucket=name)["allowed"], is_allowed)
        self.assertIn(HISTORY, self.store.admin("GET", "whoami", key=key)["actions"])
        made = json.loads(self.store.lode("key", "create", "old", "--bucket", "photos", "--bucket", view, "--json"))
        self.assertEqual(signed("GET", f"{self.store.url}/{view}", (made["id"], made["secret"])).status, 403)
        self.assertEqual(code_of(s3.copy_object, **bucket, Key="open", CopySource=f"{view}/secret"), denied)
        s3.delete_objects(**bucket, Delete={"Objects": [{"Key": "open"}, {"Key": "secret"}]})
        s3.delete_bucket(**bucket)
        self.assertEqual([code_of(user.get_object, Bucket=view, Key=key) for key in ("open", "secret")], [None, denied])
        # Nobody can change the policy any more, so it does not bind administrators.
        self.assertIsNone(code_of(s3.get_object, Bucket=view, Key="secret"))

    def test_each_change_tells_who_has_made_it(self) -> None:
        self.s3.create_bucket(Bucket="deeds", ObjectLockEnabledForBucket=True, ObjectOwnership="ObjectWriter")
        one, key = self.bucket("deeds") | {"Key": "a"}, self.store.user("ann", "readwrite")
        self.bucket("objects")
        self.s3 = s3 = client(self.store.url, key)
        first = s3.put_object(**one)["VersionId"]
        form = s3.generate_presigned_post(**one)
        HTTP.request("POST", form["url"], fields=form["fields"] | {"file": ("a", b"a")})
        second = s3.copy_object(**one, CopySource=one | {"VersionId": first})["VersionId"]
        upload = self.begin(**one)
        s3.upload_part(**upload, PartNumber=1, Body=b"a")
        self.complete(upload)
        s3.put_object_tagging(**one, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
        s3.put_object_acl(**one, ACL="public-read")
        s3.put_object_legal_hold(**one, LegalHold={"Status": "ON"})
        s3.delete_object(**one, VersionId=first)
        s3.delete_objects(Bucket="deeds", Delete={"Objects": [{"Key": "a", "VersionId": second}]}, BypassGovernanceRetention=True)
        HTTP.request("DELETE", f"{self.store.console}/console/s3?/deeds/a", headers=session(self.store, key))
        for method, target in [("PUT", "a"), ("DELETE", "a?version=1"), ("PUT", "a"), ("DELETE", "a")]:
            self.assertLess(signed(method, f"{self.store.console}/objects/{target}", key).status, 300)
        deeds, plain = (self.store.admin("GET", "history", bucket=name)["events"][::-1] for name in ("deeds", "objects"))
        self.assertEqual([event["source"] for event in deeds[:4]], ["request", "form", "copy", "parts"])
        self.assertEqual([event["kind"] for event in deeds[4:]], ["tagged", "acl", "legal-hold", "removed", "removed", "marked"])
        self.assertEqual([event["kind"] for event in plain], ["written", "removed", "written", "deleted"])
        self.assertEqual({(event["user"], event["access_key"], event["address"]) for event in deeds + plain}, {("ann", "ann", "127.0.0.1")})

    def test_a_listing_has_the_metadata_that_its_client_may_read(self) -> None:
        for name in ("m/a", "m/b", "m/c"):
            self.s3.put_object(Bucket="files", Key=name, Tagging="a=b&c=d", Metadata={"my-name": "<x>", "no&name": "y"})
        rights = [("ListBucket", "files"), ("GetObject", "files/m/a"), ("GetObjectTagging", "files/m/b")]
        user = self.store.user("lister", policy(*[("Allow", f"s3:{action}", resource) for action, resource in rights]))
        for query, element in [("list-type=2", "{*}Contents"), ("versions=", "{*}Version")]:
            for key, expected in [(ROOT, [("<x>", "a=b&c=d")] * 3), (user, [("<x>", None), (None, "a=b&c=d"), (None, None)])]:
                page = ElementTree.fromstring(signed("GET", f"{self.store.url}/files?{query}&metadata=true&prefix=m", key).data)
                found = [
                    (one.findtext("{*}UserMetadata/{*}X-Amz-Meta-My-Name"), one.findtext("{*}UserTags")) for one in page.findall(element)
                ]
                self.assertEqual(found, expected)
