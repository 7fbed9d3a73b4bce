"""Policies of buckets, as boto3 sets them and other clients feel them. Usage: s3_policies.py ENDPOINT OTHER_ENDPOINT LODE SERVER

LODE is the program, and SERVER the address of an API server's plain interface. The root key is in the environment.
"""

import json
import subprocess
import sys
import time
import unittest
import urllib.error
import urllib.request

import boto3
from botocore import UNSIGNED
from botocore.config import Config
from botocore.exceptions import ClientError

ENDPOINT, OTHER, LODE, SERVER = sys.argv[1:5]


def client(key=None, endpoint=ENDPOINT, **more):
    if key:
        more |= {"aws_access_key_id": key["id"], "aws_secret_access_key": key["secret"]}
    return boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1", **more)


def create(*arguments):
    command = [LODE, "key", "create", "--json", *arguments, "--server", SERVER]
    return json.loads(subprocess.run(command, capture_output=True, text=True, check=True).stdout)


def user(key):
    return {"AWS": f"arn:aws:iam::123456789012:user/{key['id']}"}


def post(form, file):
    """Uploads a file as a browser does, and returns the status."""
    parts = [f'--b\r\nContent-Disposition: form-data; name="{field}"\r\n\r\n{value}\r\n' for field, value in form["fields"].items()]
    head = '--b\r\nContent-Disposition: form-data; name="file"; filename="a"\r\n\r\n'
    body = "".join(parts).encode() + head.encode() + file + b"\r\n--b--\r\n"
    return status(form["url"], body, {"Content-Type": "multipart/form-data; boundary=b"})


def status(url, data=None, headers={}, method=None):
    try:
        with urllib.request.urlopen(urllib.request.Request(url, data, headers, method=method)) as answer:
            return answer.status
    except urllib.error.HTTPError as error:
        with error:
            return error.code


class Policies(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = client()
        cls.anna, cls.ben = create("anna", "--bucket", "films"), create("ben", "--bucket-settings")
        cls.nobody = client(config=Config(signature_version=UNSIGNED))

    def setUp(self):
        self.bucket = "policy-" + self._testMethodName.replace("_", "-")[:50].rstrip("-")
        self.root.create_bucket(Bucket=self.bucket)
        for key in ("a/1", "a/2", "b/1"):
            self.root.put_object(Bucket=self.bucket, Key=key, Body=key.encode())

    def statement(self, effect, principal, actions, resources=("", "/*"), condition=None):
        statement = {"Effect": effect, "Principal": principal, "Action": [f"s3:{action}" for action in actions.split()],
                     "Resource": [f"arn:aws:s3:::{self.bucket}{resource}" for resource in resources]}
        return statement | ({"Condition": condition} if condition else {})

    def put(self, *statements):
        policy = json.dumps({"Version": "2012-10-17", "Statement": statements})
        self.root.put_bucket_policy(Bucket=self.bucket, Policy=policy)
        self.assertEqual(self.root.get_bucket_policy(Bucket=self.bucket)["Policy"], policy)

    def refused(self, call, code="AccessDenied", **more):
        with self.assertRaises(ClientError) as raised:
            call(Bucket=self.bucket, **more)
        error = raised.exception.response["Error"]["Code"]
        self.assertIn(error, (code, "403") if code == "AccessDenied" else (code,))

    def test_a_key_that_may_list_a_name_is_told_that_it_is_missing(self):
        self.put(self.statement("Allow", user(self.anna), "ListBucket", [""], {"StringLike": {"s3:prefix": "a/*"}}),
                 self.statement("Deny", "*", "GetObject", ["/a/secret*"]))
        get = client(self.anna).get_object
        self.refused(get, "NoSuchKey", Key="a/missing")
        for key in ("a/1", "b/missing", "a/secret"):
            self.refused(get, Key=key)

    def test_keys_get_rights_and_lose_them(self):
        anna, ben = client(self.anna), client(self.ben)
        self.refused(anna.get_object, Key="a/1")
        self.put(self.statement("Allow", user(self.anna), "GetObject ListBucket"),
                 self.statement("Deny", user(self.ben), "GetObject DeleteObject", ["/a/*"]))
        self.assertEqual(anna.get_object(Bucket=self.bucket, Key="a/1")["Body"].read(), b"a/1")
        self.assertEqual(anna.list_objects_v2(Bucket=self.bucket)["KeyCount"], 3)
        self.refused(anna.put_object, Key="a/3", Body=b"")
        self.refused(ben.get_object, Key="a/1")
        self.refused(ben.delete_object, Key="a/1")
        ben.get_object(Bucket=self.bucket, Key="b/1")
        self.refused(self.nobody.get_object, Key="a/1")
        # The other server notices it within seconds.
        end = time.monotonic() + 25
        while status(client(self.ben, OTHER).generate_presigned_url("get_object", {"Bucket": self.bucket, "Key": "a/1"})) != 403:
            self.assertLess(time.monotonic(), end)
            time.sleep(0.1)

    def test_nobody_locks_themselves_out(self):
        self.put(self.statement("Deny", "*", "*"))
        self.refused(self.root.get_object, Key="a/1")
        self.refused(self.root.list_objects_v2)
        self.refused(client(self.ben).delete_bucket_policy)
        self.root.delete_bucket_policy(Bucket=self.bucket)
        self.root.get_object(Bucket=self.bucket, Key="a/1")

    def test_each_deleted_object_is_decided_about(self):
        self.put(self.statement("Allow", user(self.anna), "DeleteObject", ["/a/*"]), self.statement("Deny", user(self.ben), "DeleteObject", ["/a/2"]))
        both = {"Objects": [{"Key": "a/1"}, {"Key": "b/1"}]}
        for key, objects, gone in ((self.anna, both, ["a/1"]), (self.ben, {"Objects": [{"Key": "a/2"}, {"Key": "b/1"}]}, ["b/1"])):
            deleted = client(key).delete_objects(Bucket=self.bucket, Delete=objects)
            self.assertEqual([row["Key"] for row in deleted["Deleted"]], gone)
            self.assertEqual([row["Code"] for row in deleted["Errors"]], ["AccessDenied"])
        self.refused(self.nobody.delete_objects, Delete=both)

    def test_a_copy_needs_its_source(self):
        anna, ben = client(self.anna), client(self.ben)
        source = {"Bucket": self.bucket, "Key": "a/1"}
        with self.assertRaises(ClientError):
            anna.copy_object(Bucket="films", Key="copy", CopySource=source)
        self.put(self.statement("Allow", user(self.anna), "GetObject", ["/a/*"]), self.statement("Deny", user(self.ben), "GetObject", ["/a/*"]))
        anna.copy_object(Bucket="films", Key="copy", CopySource=source)
        self.refused(anna.copy_object, Key="copy", CopySource=source)
        with self.assertRaises(ClientError):
            ben.copy_object(Bucket="films", Key="copy", CopySource=source)
        upload = anna.create_multipart_upload(Bucket="films", Key="parts")["UploadId"]
        part = {"Bucket": "films", "Key": "parts", "UploadId": upload, "PartNumber": 1}
        anna.upload_part_copy(**part, CopySource=source)
        with self.assertRaises(ClientError):
            anna.upload_part_copy(**part, CopySource=source | {"Key": "b/1"})
        anna.abort_multipart_upload(Bucket="films", Key="parts", UploadId=upload)

    def test_links_and_forms_obey(self):
        ben = client(self.ben)
        link = ben.generate_presigned_url("get_object", {"Bucket": self.bucket, "Key": "a/1"})
        form = ben.generate_presigned_post(self.bucket, "b/form")
        self.assertEqual((status(link), post(form, b"x")), (200, 204))
        self.put(self.statement("Deny", "*", "GetObject PutObject", ["/*"], {"StringNotEquals": {"s3:authType": "REST-HEADER"}}))
        self.assertEqual((status(link), post(form, b"x")), (403, 403))
        ben.get_object(Bucket=self.bucket, Key="a/1")
        open_form = {"url": f"{ENDPOINT}/{self.bucket}", "fields": {"key": "in/1"}}
        self.put(self.statement("Allow", "*", "PutObject", ["/in/*"]))
        self.assertEqual((post(open_form, b"x"), post(open_form | {"fields": {"key": "b/1"}}, b"x")), (204, 403))
        self.assertEqual(self.root.get_object(Bucket=self.bucket, Key="in/1")["Body"].read(), b"x")

    def test_conditions_look_at_addresses_headers_and_listings(self):
        url = f"{ENDPOINT}/{self.bucket}"
        self.put(self.statement("Allow", "*", "GetObject", ["/*"], {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}, "StringLike": {"aws:Referer": "http://a/*"}}),
                 self.statement("Allow", "*", "ListBucket", [""], {"StringLike": {"s3:prefix": "a/*"}}))
        self.assertEqual(status(f"{url}/a/1", headers={"Referer": "http://a/b"}), 200)
        self.assertEqual([status(f"{url}/a/1"), status(f"{url}/a/1", headers={"Referer": "http://b/"})], [403, 403])
        self.assertEqual([status(f"{url}?prefix=a/"), status(f"{url}?prefix=b/"), status(url)], [200, 403, 403])
        self.put(self.statement("Allow", "*", "GetObject", ["/*"], {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}))
        self.assertEqual(status(f"{url}/a/1"), 403)

    def test_conditions_look_at_tags(self):
        tags = lambda value: {"TagSet": [{"Key": "is", "Value": value}]}
        self.root.put_object_tagging(Bucket=self.bucket, Key="a/1", Tagging=tags("public"))
        self.put(self.statement("Allow", "*", "GetObject", ["/*"], {"StringEquals": {"s3:ExistingObjectTag/is": "public"}}),
                 self.statement("Deny", user(self.ben), "PutObject PutObjectTagging", ["/*"], {"StringEquals": {"s3:RequestObjectTag/is": "public"}}))
        url = f"{ENDPOINT}/{self.bucket}"
        self.assertEqual([status(f"{url}/{key}") for key in ("a/1", "a/2", "none")], [200, 403, 403])
        ben = client(self.ben)
        ben.put_object_tagging(Bucket=self.bucket, Key="a/2", Tagging=tags("secret"))
        self.refused(ben.put_object_tagging, Key="a/2", Tagging=tags("public"))
        self.refused(ben.put_object, Key="a/2", Tagging="is=public")
        ben.put_object(Bucket=self.bucket, Key="a/2", Tagging="is=secret")

    def test_public_means_what_it_means_on_s3(self):
        is_public = lambda: self.root.get_bucket_policy_status(Bucket=self.bucket)["PolicyStatus"]["IsPublic"]
        listed = lambda: json.loads(urllib.request.urlopen(f"http://{SERVER}/buckets").read())["buckets"]
        self.assertFalse(is_public())
        network = {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}
        for statement, expected in ((self.statement("Allow", "*", "GetObject", ["/*"], network), False),
                                    (self.statement("Allow", user(self.anna), "GetObject", ["/*"]), False),
                                    (self.statement("Allow", "*", "GetObject", ["/*"]), True)):
            self.put(statement)
            self.assertEqual(is_public(), expected)
            self.assertEqual([row.get("public", False) for row in listed() if row["name"] == self.bucket], [expected])
        block = lambda **blocked: self.root.put_public_access_block(Bucket=self.bucket, PublicAccessBlockConfiguration=blocked)
        self.nobody.get_object(Bucket=self.bucket, Key="a/1")
        block(RestrictPublicBuckets=True)
        self.refused(self.nobody.get_object, Key="a/1")
        block(BlockPublicPolicy=True, BlockPublicAcls=True)
        self.refused(self.root.put_bucket_policy, Policy=json.dumps({"Statement": [self.statement("Allow", "*", "GetObject", ["/*"])]}))
        self.put(self.statement("Allow", "*", "GetObject", ["/*"], network))
        self.refused(self.root.put_object, Key="a/1", ACL="public-read")

    def test_conditions_name_clients(self):
        arn = user(self.ben)["AWS"]
        self.put(self.statement("Allow", "*", "GetObject", ["/*"]),
                 self.statement("Deny", "*", "GetObject", ["/a/*"], {"StringEquals": {"AWS:UserId": "anonymous"}}),
                 self.statement("Deny", "*", "GetObject", ["/b/*"], {"ArnNotLike": {"aws:PrincipalArn": arn}}))
        self.refused(self.nobody.get_object, Key="a/1")
        client(self.anna).get_object(Bucket=self.bucket, Key="a/1")
        self.refused(client(self.anna).get_object, Key="b/1")
        client(self.ben).get_object(Bucket=self.bucket, Key="b/1")
        by_name = self.statement("Deny", "*", "GetObject", ["/*"], {"StringEquals": {"aws:username": "anna"}})
        self.refused(self.root.put_bucket_policy, "MalformedPolicy", Policy=json.dumps({"Statement": [by_name]}))

    def test_conditional_writes_can_be_required(self):
        unconditional = {"Null": {"s3:if-none-match": True}, "Bool": {"s3:ObjectCreationOperation": True}}
        self.put(self.statement("Deny", "*", "PutObject", ["/*"], unconditional))
        self.refused(self.root.put_object, Key="a/1")
        self.refused(self.root.put_object, "PreconditionFailed", Key="a/1", IfNoneMatch="*")
        upload = {"Key": "c", "UploadId": self.root.create_multipart_upload(Bucket=self.bucket, Key="c")["UploadId"]}
        tag = self.root.upload_part(Bucket=self.bucket, PartNumber=1, Body=b"c", **upload)["ETag"]
        upload["MultipartUpload"] = {"Parts": [{"PartNumber": 1, "ETag": tag}]}
        self.refused(self.root.complete_multipart_upload, **upload)
        self.root.complete_multipart_upload(Bucket=self.bucket, IfNoneMatch="*", **upload)

    def test_a_form_has_an_age_and_one_content_type(self):
        self.put(self.statement("Deny", "*", "PutObject", ["/*"], {"NumericGreaterThan": {"s3:signatureAge": 600000}}))
        signer = client(config=Config(signature_version="s3v4"))
        for content_type, expected in (("image/png", 204), ("image/png,text/html", 403)):
            form = signer.generate_presigned_post(self.bucket, "c", {"Content-Type": content_type}, [["starts-with", "$Content-Type", "image/"]])
            self.assertEqual(post(form, b"c"), expected)

    def test_reads_hide_tags_and_locks(self):
        self.bucket += "-locked"
        self.root.create_bucket(Bucket=self.bucket, ObjectLockEnabledForBucket=True)
        self.root.put_object(Bucket=self.bucket, Key="a", Tagging="is=secret", ObjectLockLegalHoldStatus="ON",
                             ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=int(time.time()) + 3600)
        self.put(self.statement("Allow", "*", "GetObject", ["/*"]),
                 self.statement("Deny", user(self.ben), "GetObjectRetention", ["/*"]),
                 self.statement("Deny", user(self.ben), "GetObjectTagging", ["/*"], {"StringEquals": {"s3:ExistingObjectTag/IS": "secret"}}))
        hold = "x-amz-object-lock-legal-hold"
        details = {"x-amz-tagging-count", "x-amz-object-lock-mode", "x-amz-object-lock-retain-until-date", hold}
        for reader, expected in ((self.root, details), (client(self.ben), {hold}), (self.nobody, set())):
            for read in (reader.head_object, reader.get_object):
                self.assertEqual(details & set(read(Bucket=self.bucket, Key="a")["ResponseMetadata"]["HTTPHeaders"]), expected)

    def test_a_policy_from_an_editor_is_read(self):
        policy = json.dumps({"Statement": [self.statement("Allow", "*", "GetObject", ["/*"])]}, indent=2)
        self.root.put_bucket_policy(Bucket=self.bucket, Policy="\ufeff" + policy)
        self.assertEqual(self.root.get_bucket_policy(Bucket=self.bucket)["Policy"], policy)
        with self.assertRaisesRegex(ClientError, r'invalid action: "s3:GetObjects".*\(line 7, statement 1\)'):
            self.root.put_bucket_policy(Bucket=self.bucket, Policy=policy.replace("GetObject", "GetObjects"))

    def test_what_lode_cannot_do_is_refused(self):
        good = self.statement("Allow", "*", "GetObject", ["/*"])
        for change, code in (({"Condition": {"StringEquals": {"aws:ResourceTag/a": "a"}}}, "NotImplemented"),
                             ({"Condition": {"ArnLike": {"aws:Referer": "a"}}}, "MalformedPolicy"),
                             ({"Principal": {"AWS": "anna"}}, "MalformedPolicy"), ({"Action": "s3:Get"}, "MalformedPolicy"),
                             # That is the name of a key, and not its id.
                             ({"Principal": {"AWS": "arn:aws:iam::123456789012:user/anna"}}, "MalformedPolicy"),
                             ({"Resource": f"arn:aws:s3:::{self.bucket}"}, "MalformedPolicy")):
            self.refused(self.root.put_bucket_policy, code, Policy=json.dumps({"Statement": [good | change]}))
        self.refused(self.root.get_bucket_policy, "NoSuchBucketPolicy")
        controls = lambda ownership: {"Rules": [{"ObjectOwnership": ownership}]}
        self.root.put_bucket_ownership_controls(Bucket=self.bucket, OwnershipControls=controls("BucketOwnerEnforced"))
        self.assertEqual(self.root.get_bucket_ownership_controls(Bucket=self.bucket)["OwnershipControls"], controls("BucketOwnerEnforced"))
        self.refused(self.root.put_bucket_acl, "AccessControlListNotSupported", ACL="public-read")
        self.root.delete_bucket_ownership_controls(Bucket=self.bucket)
        self.refused(self.root.get_bucket_ownership_controls, "OwnershipControlsNotFoundError")

    def test_acls_allow_something_where_the_bucket_uses_them(self):
        ownership = {"Rules": [{"ObjectOwnership": "ObjectWriter"}]}
        self.root.put_bucket_ownership_controls(Bucket=self.bucket, OwnershipControls=ownership)
        self.root.put_object_acl(Bucket=self.bucket, Key="a/1", ACL="public-read")
        self.nobody.get_object(Bucket=self.bucket, Key="a/1")
        self.refused(self.nobody.get_object, Key="a/2")
        self.root.put_bucket_acl(Bucket=self.bucket, ACL="public-read-write")
        self.nobody.list_objects_v2(Bucket=self.bucket)
        self.nobody.put_object(Bucket=self.bucket, Key="new", Body=b"bytes")
        self.refused(self.nobody.put_bucket_acl, ACL="private")
        self.root.put_public_access_block(Bucket=self.bucket, PublicAccessBlockConfiguration={"IgnorePublicAcls": True})
        self.refused(self.nobody.get_object, Key="a/1")
        self.refused(self.nobody.list_objects_v2)

    def test_what_acls_allow_ends_at_what_belongs_to_others(self):
        writer = client(create("writer", "--bucket", self.bucket, "--write-only"))
        writer.put_object_acl(Bucket=self.bucket, Key="a/1", ACL="private")
        ownership = {"Rules": [{"ObjectOwnership": "ObjectWriter"}]}
        self.root.put_bucket_ownership_controls(Bucket=self.bucket, OwnershipControls=ownership)
        self.refused(writer.put_object_acl, Key="a/1", ACL="public-read")
        self.root.put_bucket_acl(Bucket=self.bucket, ACL="public-read-write")
        anna = client(self.anna)
        self.refused(anna.put_object, Key="locked", ObjectLockLegalHoldStatus="ON")
        self.refused(anna.delete_object, Key="a/1")
        anna.put_object(Bucket=self.bucket, Key="hers", Body=b"hers")
        deleted = anna.delete_objects(Bucket=self.bucket, Delete={"Objects": [{"Key": "hers"}, {"Key": "a/1"}]})
        self.assertEqual([[row["Key"] for row in deleted[part]] for part in ("Deleted", "Errors")], [["hers"], ["a/1"]])
        upload = self.root.create_multipart_upload(Bucket=self.bucket, Key="parts")["UploadId"]
        self.refused(anna.list_parts, Key="parts", UploadId=upload)
        self.refused(anna.abort_multipart_upload, Key="parts", UploadId=upload)
        upload = anna.create_multipart_upload(Bucket=self.bucket, Key="parts")["UploadId"]
        anna.list_parts(Bucket=self.bucket, Key="parts", UploadId=upload)
        anna.abort_multipart_upload(Bucket=self.bucket, Key="parts", UploadId=upload)
        self.root.put_public_access_block(Bucket=self.bucket, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
        for acls, expected in (({}, 204), ({"acl": "public-read", "x-amz-acl": "private"}, 403)):
            form = {"url": f"{ENDPOINT}/{self.bucket}", "fields": {"key": "form"} | acls}
            self.assertEqual(post(form, b"x"), expected)

    def test_a_variable_stands_for_the_key(self):
        keys = {"AWS": "arn:aws:iam::000000000000:root"}
        homes = self.statement("Allow", keys, "GetObject PutObject", ["/home/${aws:username}/*"])
        self.root.put_bucket_policy(Bucket=self.bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [homes]}))
        anna = client(self.anna)
        anna.put_object(Bucket=self.bucket, Key=f"home/{self.anna['id']}/a", Body=b"hers")
        self.refused(anna.put_object, Key=f"home/{self.ben['id']}/a", Body=b"not hers")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[5:], verbosity=2)
