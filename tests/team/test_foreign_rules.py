"""Rules, settings and requests in the forms that other programs write."""

import base64
import hashlib
import json
import os
import unittest

from harness import Store, policy, scratch, signed, until

# As `mc ilm rule export` writes them.
EXPORTED_RULES = [
    {"Expiration": {"Days": 30}, "ID": "all", "Status": "Enabled"},
    {"Expiration": {"Days": 1}, "ID": "tagged", "Filter": {"Tag": {"Key": "temp"}}, "Status": "Enabled"},
]
CORS_RULES = [{"AllowedHeaders": ["*"], "AllowedMethods": ["GET"], "AllowedOrigins": ["https://example.org"]}]


class ForeignRules(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        encryption_key = "key:" + base64.b64encode(bytes(range(32))).decode()
        cls.store = Store(variables={"MINIO_KMS_SECRET_KEY": encryption_key, "MINIO_KMS_AUTO_ENCRYPTION": "off"})
        cls.addClassCleanup(cls.store.kill)
        cls.s3 = cls.store.s3

    def apply(self, bucket, status=0):
        file = scratch() / "store.json"
        file.write_text(json.dumps({"buckets": [bucket]}))
        return self.store.lode("apply", file, status=status)

    def expiring_rule(self, bucket, tags):
        return self.s3.put_object(Bucket=bucket, Key="a", Tagging=tags)["Expiration"].split("rule-id=")[1].strip('"')

    def test_a_file_takes_the_rules_of_mc_and_of_amazons_console(self):
        # Python writes the dates of boto3 like this.
        dated = {"Status": "Enabled", "Expiration": {"Date": "2099-03-01 00:00:00+00:00"}}
        settings = {"lifecycle": {"Rules": [*EXPORTED_RULES, dated]}, "cors": CORS_RULES, "undo": "1w 12h"}
        bucket = {"name": "exported", "quota": "1.5GiB", "settings": settings}
        self.assertIn("180h", self.apply(bucket))
        self.assertIn("no changes", self.apply(bucket))
        self.assertEqual([self.expiring_rule("exported", tags) for tags in ["temp=", "temp=no", "other="]], ["tagged", "all", "all"])
        self.assertEqual(self.s3.get_bucket_cors(Bucket="exported")["CORSRules"], CORS_RULES)
        self.assertEqual(self.store.admin("GET", "get-bucket-quota", bucket="exported")["quota"], 3 << 29)

        moving = {"ID": "cold", "Status": "Enabled", "Transition": {"StorageClass": "WARM", "Days": 9}}
        for name, value, words in [
            ("lifecycle", [*EXPORTED_RULES, moving], "Rule 3, with the ID cold: Transitions"),
            ("lifecycle", [EXPORTED_RULES[0] | {"filter": {"Prefix": "tmp/"}}], '"filter" is unknown'),
            ("lifecycle", [EXPORTED_RULES[0] | {"Filter": {"Prefix": None}}], "whole bucket"),
            ("lifecycle", [EXPORTED_RULES[0] | {"Filter": None}], "whole bucket"),
            ("cors", [], "write null"),
            ("cors", json.dumps(CORS_RULES), "without quotes"),
        ]:
            self.assertIn(words, self.apply({"name": "exported", "settings": {name: value}}, status=2))

    def test_a_file_takes_each_setting_as_the_aws_cli_prints_it(self):
        blocks = dict.fromkeys(["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"], True)
        lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}
        encrypted = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}, "BucketKeyEnabled": False}
        redirect = {"Condition": {"KeyPrefixEquals": "old/"}, "Redirect": {"ReplaceKeyPrefixWith": "new/"}}
        printed = {
            "tagging": (self.s3.get_bucket_tagging, {"TagSet": [{"Key": "team", "Value": "<&>"}]}),
            "website": (self.s3.get_bucket_website, {"IndexDocument": {"Suffix": "index.html"}, "RoutingRules": [redirect]}),
            "encryption": (self.s3.get_bucket_encryption, {"ServerSideEncryptionConfiguration": {"Rules": [encrypted]}}),
            "object-lock": (self.s3.get_object_lock_configuration, {"ObjectLockConfiguration": lock}),
            "publicAccessBlock": (self.s3.get_public_access_block, {"PublicAccessBlockConfiguration": blocks}),
            "ownershipControls": (self.s3.get_bucket_ownership_controls, {"OwnershipControls": {"Rules": [{"ObjectOwnership": "ObjectWriter"}]}}),
        }
        denying = policy(("Deny", "s3:DeleteObject", "printed/*"))
        denying["Statement"][0]["Principal"] = "*"
        settings = {name: document for name, (_, document) in printed.items()} | {"policy": {"Policy": json.dumps(denying)}}
        self.apply({"name": "printed", "settings": settings})
        for get, document in printed.values():
            self.assertEqual({name: value for name, value in get(Bucket="printed").items() if name != "ResponseMetadata"}, document)
        self.assertEqual(json.loads(self.s3.get_bucket_policy(Bucket="printed")["Policy"]), denying)

    def test_a_copy_in_parts_has_the_checksum_that_was_asked_for(self):
        self.s3.create_bucket(Bucket="copies")
        # An object of this size shares its data with its copies.
        content, half = os.urandom(16 << 20), 8 << 20
        self.s3.put_object(Bucket="copies", Key="source", Body=content)
        copy = {"Bucket": "copies", "Key": "copy"}
        upload = copy | {"UploadId": self.s3.create_multipart_upload(**copy, ChecksumAlgorithm="SHA256")["UploadId"]}
        parts, digests = [], b""
        for number, first in [(1, 0), (2, half)]:
            source = {"CopySource": "copies/source", "CopySourceRange": f"bytes={first}-{first + half - 1}"}
            part = self.s3.upload_part_copy(**upload, **source, PartNumber=number)["CopyPartResult"]
            digests += hashlib.sha256(content[first : first + half]).digest()
            self.assertEqual(part.get("ChecksumSHA256"), base64.b64encode(digests[-32:]).decode())
            parts.append({"PartNumber": number, "ETag": part["ETag"]})
        self.s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
        expected = base64.b64encode(hashlib.sha256(digests).digest()).decode() + "-2"
        self.assertEqual(self.s3.head_object(**copy, ChecksumMode="ENABLED")["ChecksumSHA256"], expected)

    def test_a_trace_has_the_query_and_the_headers_without_their_secrets(self):
        headers = {"User-Agent": "probe/1", "X-Api-Key": "hidden"}
        signed("GET", f"{self.store.url}/traced?password=hidden&prefix=a%2Fb", headers=headers)
        until("it is remembered", lambda: "NoSuchBucket" in self.store.lode("trace", "--recent", "--bucket", "traced"))
        line = self.store.lode("trace", "--recent", "--json", "--bucket", "traced")
        self.assertEqual((json.loads(line)["query"], json.loads(line)["headers"]["User-Agent"]), ("prefix=a%2Fb", "probe/1"))
        self.assertNotRegex(line, "hidden|Signature")

    def test_a_name_that_is_too_long_for_a_file_leaves_nothing_behind(self):
        self.s3.create_bucket(Bucket="names")
        for key in ["fits", "a" * 256]:
            self.s3.put_object(Bucket="names", Key=key, Body=b"content")
        folder = scratch()
        self.assertIn("too long", self.store.lode("cp", "-r", "s3://names", folder, status=1))
        self.assertEqual([path.name for path in folder.iterdir()], ["fits"])

    def test_a_key_names_its_bucket_as_other_commands_do(self):
        self.s3.create_bucket(Bucket="limited")
        self.assertEqual(json.loads(self.store.lode("key", "create", "app", "--bucket", "s3://limited/", "--json"))["buckets"], ["limited"])
