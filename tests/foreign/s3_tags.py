"""Tags that change after the upload. Usage: s3_tags.py ENDPOINT OTHER_ENDPOINT Upload|Change|Check

The key is in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. The buckets `photos` and `films` must exist.
"""

import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

import boto3

CLIENTS = [boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1") for endpoint in sys.argv[1:3]]
S3 = CLIENTS[0]
OLD, NEW = {"expire": "yes"}, {"keep": "für immer", "a+b": "c=d"}


def put(key, bucket="photos"):
    S3.put_object(Bucket=bucket, Key=key, Body=b"12345", Tagging="expire=yes")


def tag(key, tags, bucket="photos", client=S3, **version):
    tag_set = [{"Key": name, "Value": value} for name, value in tags.items()]
    client.put_object_tagging(Bucket=bucket, Key=key, Tagging={"TagSet": tag_set}, **version)


def tags_of(key, bucket="photos", **version):
    return {tag["Key"]: tag["Value"] for tag in S3.get_object_tagging(Bucket=bucket, Key=key, **version)["TagSet"]}


def oldest_film():
    return S3.list_object_versions(Bucket="films")["Versions"][-1]["VersionId"]


class Upload(unittest.TestCase):
    def test(self):
        S3.put_bucket_versioning(Bucket="films", VersioningConfiguration={"Status": "Enabled"})
        for key in ["same", "changed", "removed", "replaced", "contested"]:
            put(key)
        put("film", "films")
        put("film", "films")


class Change(unittest.TestCase):
    def test(self):
        put("late")
        for key in ["changed", "removed", "replaced", "late"]:
            tag(key, {"first": "change"})
            tag(key, NEW)
        S3.delete_object_tagging(Bucket="photos", Key="removed")
        put("replaced")
        tag("film", NEW, "films", VersionId=oldest_film())
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda n: tag("contested", {"n": str(n)}, client=CLIENTS[n % 2]), range(24)))
        S3.put_object(Bucket="photos", Key="winner", Body=tags_of("contested")["n"].encode())


class Check(unittest.TestCase):
    def test(self):
        winner = S3.get_object(Bucket="photos", Key="winner")["Body"].read().decode()
        expected = {"same": OLD, "changed": NEW, "late": NEW, "removed": {}, "replaced": OLD, "contested": {"n": winner}}
        self.assertEqual({key: tags_of(key) for key in expected}, expected)
        self.assertEqual((tags_of("film", "films", VersionId=oldest_film()), tags_of("film", "films")), (NEW, OLD))


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], sys.argv[3]])
