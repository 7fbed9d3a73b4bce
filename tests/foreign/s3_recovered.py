"""What a recovered catalog must know. Usage: s3_recovered.py ENDPOINT Before|After|Check

The catalog is backed up between Before and After.
"""

import sys
import unittest

import boto3

ENDPOINT, PART = sys.argv[1:3]
LARGE = bytes(range(256)) * (17 << 12)

s3 = boto3.client("s3", endpoint_url=ENDPOINT, region_name="us-east-1")


def at(key, bucket="photos"):
    return {"Bucket": bucket, "Key": key}


def content(where):
    return s3.get_object(**where)["Body"].read()


def is_public(key):
    return any("URI" in grant["Grantee"] for grant in s3.get_object_acl(**at(key))["Grants"])


def begin(key):
    upload = {**at(key), "UploadId": s3.create_multipart_upload(**at(key), ContentType="text/plain")["UploadId"]}
    s3.upload_part(**upload, PartNumber=1, Body=key.encode())


def upload_to(key):
    return {**at(key), "UploadId": s3.list_multipart_uploads(Bucket="photos", Prefix=key)["Uploads"][0]["UploadId"]}


def complete(key):
    upload = upload_to(key)
    parts = [{"PartNumber": part["PartNumber"], "ETag": part["ETag"]} for part in s3.list_parts(**upload)["Parts"]]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})


class Before(unittest.TestCase):
    def test_write(self):
        s3.put_bucket_ownership_controls(Bucket="photos", OwnershipControls={"Rules": [{"ObjectOwnership": "ObjectWriter"}]})
        s3.put_bucket_versioning(Bucket="films", VersioningConfiguration={"Status": "Enabled"})
        s3.create_bucket(Bucket="deleted")
        s3.put_object(**at("revoked"), ACL="public-read")
        s3.put_object(**at("granted"))
        s3.put_object(**at("undeleted", "films"), Body=b"back")
        s3.delete_object(**at("undeleted", "films"))
        for body in (b"good", b"bad"):
            s3.put_object(**at("mended", "films"), Body=body)
        for key in ("shared", "replaced"):
            s3.put_object(**at(key), Body=LARGE)
        for key in ("aborted", "completed"):
            begin(key)


class After(unittest.TestCase):
    def test_change(self):
        s3.delete_bucket(Bucket="deleted")
        s3.create_bucket(Bucket="empty")
        s3.put_object_acl(**at("revoked"), ACL="private")
        s3.put_object_acl(**at("granted"), ACL="public-read")
        s3.put_object(**at("born public"), ACL="public-read")
        listed = s3.list_object_versions(Bucket="films")
        s3.delete_object(**at("undeleted", "films"), VersionId=listed["DeleteMarkers"][0]["VersionId"])
        s3.delete_object(**at("mended", "films"), VersionId=s3.head_object(**at("mended", "films"))["VersionId"])
        for key in ("shared", "replaced"):
            s3.copy_object(**at(f"copy of {key}"), CopySource=at(key))
        s3.put_object(**at("replaced"), Body=b"small")
        s3.abort_multipart_upload(**upload_to("aborted"))
        complete("completed")
        begin("open")
        s3.put_bucket_versioning(Bucket="films", VersioningConfiguration={"Status": "Suspended"})
        s3.delete_object(**at("null", "films"))


class Check(unittest.TestCase):
    def test_all_that_was_acknowledged_holds(self):
        self.assertEqual({bucket["Name"] for bucket in s3.list_buckets()["Buckets"]} - {"objects"}, {"empty", "films", "photos"})
        self.assertEqual([is_public(key) for key in ("revoked", "granted", "born public")], [False, True, True])
        self.assertEqual([content(at(key, "films")) for key in ("undeleted", "mended")], [b"back", b"good"])
        self.assertEqual([content(at(key)) for key in ("replaced", "completed")], [b"small", b"completed"])
        for key in ("shared", "copy of shared", "copy of replaced"):
            self.assertTrue(content(at(key)) == LARGE, key)
        self.assertEqual([upload["Key"] for upload in s3.list_multipart_uploads(Bucket="photos")["Uploads"]], ["open"])
        parts = s3.list_parts(**upload_to("open"))["Parts"]
        self.assertEqual([part["Size"] for part in parts], [4])
        self.assertEqual([marker["VersionId"] for marker in s3.list_object_versions(Bucket="films")["DeleteMarkers"]], ["null"])


unittest.main(argv=[sys.argv[0], PART])
