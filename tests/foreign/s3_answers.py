"""Holds Lode's answers against botocore's model of S3: each member is seen in a tour, or is left out for a stated reason.

Usage: s3_answers.py ENDPOINT OPERATION... The operations are those that Lode has. The key is in AWS_ACCESS_KEY_ID and
AWS_SECRET_ACCESS_KEY. The server must be able to encrypt, and have another region than us-east-1.
"""

import base64
import copy
import datetime
import fnmatch
import hashlib
import json
import sys
import unittest

import boto3
from botocore.exceptions import ClientError

ENDPOINT, *OPERATIONS = sys.argv[1:]
S3 = boto3.client("s3", endpoint_url=ENDPOINT, region_name="us-east-1")
MODEL = S3.meta.service_model
MIDNIGHT = datetime.datetime(2100, 1, 1, tzinfo=datetime.UTC)
ALGORITHMS = ["CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256", "MD5"]
TAG = {"Key": "a", "Value": "b"}

# Why members are never given. They are written OPERATION.MEMBER.MEMBER, and a star stands for any text.
LEFT_OUT = {
    "nobody pays": ["*.RequestCharged"],
    "these checksums are refused": ["*.ChecksumSHA512", "*.ChecksumXXHASH*"],
    "AWS KMS is refused": ["*.SSEKMS*", "*Object.BucketKeyEnabled", "*Upload*.BucketKeyEnabled", "*.KMSMasterKeyID"],
    "event holds are refused": ["*EventHold*"],
    "these settings are refused": [
        "GetBucketReplication.*", "*.ReplicationStatus",
        "GetBucketLogging.*", "GetBucketLifecycle*.Rules.*Transition*",
        "GetBucketVersioning.MFADelete",
    ],
    "this store has no target for events": ["GetBucketNotification*"],
    "no object is archived": ["*.Restore", "*.RestoreStatus.*", "*.ArchiveStatus"],
    "only for directory buckets and access points": [
        "*.BucketArn", "HeadBucket.BucketLocation*", "HeadBucket.AccessPointAlias", "PutObject.Size",
    ],
    "all metadata can be sent as headers": ["*.MissingMeta"],
    "users have no e-mail addresses": ["*.EmailAddress"],
    "an upload gets its version when it is completed": [
        "AbortMultipartUpload.VersionId", "CreateMultipartUpload.VersionId", "UploadPart*.VersionId", "ListParts.VersionId",
        "ListMultipartUploads.Uploads.VersionId",
    ],
    "a delete marker is answered with an error, which has this header": [
        "GetObject.DeleteMarker", "HeadObject.DeleteMarker", "GetObjectAttributes.DeleteMarker",
    ],
    "the catalog does not read checksums for a listing; HEAD tells them": [
        "ListObjects*.Contents.Checksum*", "ListObjectVersions.Versions.Checksum*",
    ],
}


def in_model(path, shape):
    if shape.type_name == "list":
        yield from in_model(path, shape.member)
    elif shape.type_name == "structure" and shape.members:
        for name, member in shape.members.items():
            yield from in_model(f"{path}.{name}", member)
    else:
        yield path


def in_answer(path, value):
    if isinstance(value, list):
        for entry in value:
            yield from in_answer(path, entry)
    elif value is not None and value != {}:
        yield path
        for name, member in value.items() if isinstance(value, dict) else []:
            yield from in_answer(f"{path}.{name}", member)


def md5(content):
    return base64.b64encode(hashlib.md5(content).digest()).decode()


def checksum(algorithm, content):
    # botocore does not compute this one.
    return {"ChecksumMD5": md5(content)} if algorithm == "MD5" else {"ChecksumAlgorithm": algorithm}


def tour_of_settings(bucket):
    S3.create_bucket(**bucket, ObjectLockEnabledForBucket=True, ObjectOwnership="ObjectWriter", ACL="public-read")
    S3.create_bucket(Bucket=bucket["Bucket"] + "-too")
    S3.list_buckets(MaxBuckets=1, Prefix=bucket["Bucket"])
    S3.put_bucket_accelerate_configuration(**bucket, AccelerateConfiguration={"Status": "Suspended"})
    rule = {"ID": "a", "AllowedHeaders": ["*"], "AllowedMethods": ["GET"], "AllowedOrigins": ["*"],
            "ExposeHeaders": ["ETag"], "MaxAgeSeconds": 7}
    S3.put_bucket_cors(**bucket, CORSConfiguration={"CORSRules": [rule]})
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"},
            "BlockedEncryptionTypes": {"EncryptionType": ["NONE"]}}
    S3.put_bucket_encryption(**bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
    sizes = {"ObjectSizeGreaterThan": 1, "ObjectSizeLessThan": 9}
    filters = [{"Prefix": "a"}, {"Tag": TAG}, {"And": {"Prefix": "a", "Tags": [TAG], **sizes}}]
    filters += [{name: size} for name, size in sizes.items()]
    rules = [{"Filter": each, "Expiration": {"Date": MIDNIGHT}} for each in filters]
    rules += [{"Prefix": "b", "Expiration": {"Days": 7}}, {"Prefix": "c", "Expiration": {"ExpiredObjectDeleteMarker": True}},
              {"Prefix": "d", "NoncurrentVersionExpiration": {"NoncurrentDays": 7, "NewerNoncurrentVersions": 1},
               "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 7}}]
    rules = [{**rule, "Status": "Enabled"} for rule in rules]
    S3.put_bucket_lifecycle_configuration(**bucket, LifecycleConfiguration={"Rules": rules})
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket['Bucket']}/*"}
    S3.put_bucket_policy(**bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
    S3.put_bucket_tagging(**bucket, Tagging={"TagSet": [TAG]})
    S3.put_public_access_block(**bucket, PublicAccessBlockConfiguration={"IgnorePublicAcls": False})
    host = {"HostName": "example.org", "Protocol": "https"}
    rules = [{"Condition": {"KeyPrefixEquals": "a", "HttpErrorCodeReturnedEquals": "404"},
              "Redirect": {**host, "HttpRedirectCode": "302", name: "b"}} for name in ["ReplaceKeyWith", "ReplaceKeyPrefixWith"]]
    for site in [{"RedirectAllRequestsTo": host}, {"IndexDocument": {"Suffix": "a"}, "ErrorDocument": {"Key": "b"}, "RoutingRules": rules}]:
        S3.put_bucket_website(**bucket, WebsiteConfiguration=site)
        S3.get_bucket_website(**bucket)
    for period in ["Days", "Years"]:
        lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", period: 1}}}
        S3.put_object_lock_configuration(**bucket, ObjectLockConfiguration=lock)
        S3.get_object_lock_configuration(**bucket)
    for setting in ["accelerate_configuration", "acl", "cors", "encryption", "lifecycle", "lifecycle_configuration",
                    "location", "ownership_controls", "policy", "policy_status", "request_payment", "tagging", "versioning"]:
        getattr(S3, "get_bucket_" + setting)(**bucket)
    S3.get_public_access_block(**bucket)
    S3.head_bucket(**bucket)


def tour_of_an_object(bucket):
    a = {**bucket, "Key": "b/object"}
    S3.put_object(**a, Body=b"12", ACL="public-read", CacheControl="no-cache", ContentDisposition="inline",
                  ContentEncoding="identity", ContentLanguage="en", Expires=MIDNIGHT, Metadata={"a": "b"}, Tagging="a=b",
                  StorageClass="STANDARD_IA", ObjectLockLegalHoldStatus="ON", WebsiteRedirectLocation="/a")
    for read in [S3.get_object, S3.head_object]:
        read(**a, Range="bytes=0-0")
    for read in [S3.get_object_acl, S3.get_object_legal_hold, S3.get_object_retention, S3.get_object_tagging]:
        read(**a)
    S3.put_object_tagging(**a, Tagging={"TagSet": [TAG]})
    S3.delete_object_tagging(**a)
    locked = {"Key": a["Key"], "VersionId": S3.head_object(**a)["VersionId"]}
    marker = {"Key": a["Key"], "VersionId": S3.delete_object(**a)["VersionId"]}
    S3.list_object_versions(**bucket)
    S3.delete_objects(**bucket, Delete={"Objects": [locked, marker]})


def tour_of_content(bucket, algorithm, key):
    """Stores, copies and reads objects with this checksum. `key` is the client's, or empty for that of the operator."""
    small, large = {**bucket, "Key": "b/small"}, {**bucket, "Key": "b/large"}
    source = {"CopySource": small, **{"CopySource" + name: value for name, value in key.items()}}
    S3.put_object(**small, **key, Body=b"1", **checksum(algorithm, b"1"))
    S3.copy_object(**bucket, Key="b/copy", **key, **source)
    upload = {**large, **key, "UploadId": S3.create_multipart_upload(**large, **key, ChecksumAlgorithm=algorithm)["UploadId"]}
    S3.upload_part_copy(**upload, PartNumber=2, **source)
    etag = S3.upload_part(**upload, PartNumber=1, Body=b"1", **checksum(algorithm, b"1"))["ETag"]
    S3.list_parts(**upload)
    S3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    S3.get_object_attributes(**large, **key, ObjectAttributes=["ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"])
    for read in [S3.get_object, S3.head_object]:
        read(**large, **key, ChecksumMode="ENABLED", PartNumber=1)


def tour_of_listings(bucket):
    for key in ["d1", "d2/a", "d3", "d4"]:
        S3.put_object(**bucket, Key=key, Body=b"1")
        upload = S3.create_multipart_upload(**bucket, Key=key, ChecksumAlgorithm="CRC32")["UploadId"]
    S3.list_parts(**bucket, Key="d4", UploadId=upload)
    folder = {**bucket, "Prefix": "d", "Delimiter": "/", "EncodingType": "url"}
    S3.list_objects(**folder, MaxKeys=3)
    token = S3.list_objects_v2(**folder, MaxKeys=3, FetchOwner=True, StartAfter="c")["NextContinuationToken"]
    S3.list_objects_v2(**folder, ContinuationToken=token)
    S3.list_object_versions(**folder, MaxKeys=3)
    S3.list_multipart_uploads(**folder, MaxUploads=3)


class Answers(unittest.TestCase):
    maxDiff = None

    def test_each_member_is_given_or_left_out_for_a_reason(self):
        seen = set()

        def note(parsed, model, **_):
            seen.update(in_answer(model.name, parsed))

        S3.meta.events.register("after-call.s3", note)
        self.addCleanup(S3.meta.events.unregister, "after-call.s3", note)
        bucket = {"Bucket": "tour"}
        tour_of_settings(bucket)
        tour_of_an_object(bucket)
        for algorithm in ALGORITHMS:
            tour_of_content(bucket, algorithm, {})
        key = {"SSECustomerKey": base64.b64encode(b"k" * 32).decode(), "SSECustomerKeyMD5": md5(b"k" * 32)}
        tour_of_content(bucket, "CRC32", {"SSECustomerAlgorithm": "AES256", **key})
        tour_of_listings(bucket)

        shapes = {name: MODEL.operation_model(name).output_shape for name in OPERATIONS}
        members = {member for name, shape in shapes.items() if shape for member in in_model(name, shape)}
        left_out = set()
        for pattern in [pattern for patterns in LEFT_OUT.values() for pattern in patterns]:
            meant = fnmatch.filter(members, pattern)
            self.assertTrue(meant, f"The model has no member {pattern}. Is botocore up to date?")
            left_out.update(meant)
        self.assertFalse(sorted(left_out & seen), "These members are given: take them out of LEFT_OUT.")
        self.assertFalse(sorted(members - left_out - seen), "No answer had these members. Give each and let the tour see "
                                                            "it, or say in LEFT_OUT why it does not apply.")

    def test_an_upload_tells_when_it_is_aborted(self):
        rules = [{"ID": f"after {days}", "Status": "Enabled", "Filter": {"Prefix": "a"},
                  "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": days}} for days in (9, 7)]
        S3.put_bucket_lifecycle_configuration(Bucket="films", LifecycleConfiguration={"Rules": rules})
        created = S3.create_multipart_upload(Bucket="films", Key="a")
        begun = S3.list_multipart_uploads(Bucket="films")["Uploads"][0]["Initiated"]
        self.assertEqual((created["AbortRuleId"], (created["AbortDate"] - begun).days), ("after%207", 7))
        self.assertNotIn("AbortDate", S3.create_multipart_upload(Bucket="films", Key="b"))

    def test_errors_say_what_they_are_about(self):
        bucket = {"Bucket": "photos"}
        a, b = {**bucket, "Key": "a"}, {**bucket, "Key": "b"}
        etag = S3.put_object(**a, Body=b"1")["ETag"]
        upload = {**a, "UploadId": S3.create_multipart_upload(**a)["UploadId"]}
        parts = [{"PartNumber": n, "ETag": S3.upload_part(**upload, PartNumber=n, Body=b"1")["ETag"]} for n in (1, 2)]
        copied, past = {**b, "CopySource": a}, datetime.datetime(2000, 1, 1, tzinfo=datetime.UTC)
        complete = S3.complete_multipart_upload
        for call, arguments, expected in [
            (S3.put_object, {**a, "IfNoneMatch": "*"}, {"Condition": "If-None-Match"}),
            (S3.put_object, {**a, "IfMatch": '"other"'}, {"Condition": "If-Match"}),
            (complete, {**upload, "MultipartUpload": {"Parts": parts[:1]}, "IfNoneMatch": "*"}, {"Condition": "If-None-Match"}),
            (S3.get_object, {**a, "IfUnmodifiedSince": past}, {"Condition": "If-Unmodified-Since"}),
            (S3.copy_object, {**copied, "CopySourceIfMatch": '"other"', "IfNoneMatch": "*"}, {"Condition": "x-amz-copy-source-If-Match"}),
            (S3.copy_object, {**copied, "CopySourceIfNoneMatch": etag}, {"Condition": "x-amz-copy-source-If-None-Match"}),
            (S3.upload_part_copy, {**upload, "PartNumber": 3, "CopySource": a, "CopySourceIfUnmodifiedSince": past},
             {"Condition": "x-amz-copy-source-If-Unmodified-Since"}),
            (S3.get_object, b, {"Code": "NoSuchKey", "Key": "b"}),
            (S3.get_object, {**a, "VersionId": "77"}, {"Code": "NoSuchVersion", "Key": "a", "VersionId": "77"}),
            (S3.put_object, {"Bucket": "nowhere", "Key": "a"}, {"BucketName": "nowhere"}),
            (S3.delete_bucket, bucket, {"Code": "BucketNotEmpty", "BucketName": "photos"}),
            (S3.get_bucket_cors, bucket, {"BucketName": "photos"}),
            (S3.list_parts, {**a, "UploadId": "gone"}, {"UploadId": "gone"}),
            (S3.get_object, {**a, "Range": "bytes=7-"}, {"RangeRequested": "bytes=7-", "ActualObjectSize": "1"}),
            (S3.get_object, {**a, "PartNumber": 7}, {"PartNumberRequested": "7", "ActualPartCount": "1"}),
            (S3.put_object, {**b, "StorageClass": "COLD"}, {"StorageClassRequested": "COLD"}),
            (S3.put_object, {**b, "Body": b"1", "ContentMD5": md5(b"2")}, {"ExpectedDigest": md5(b"2"), "CalculatedDigest": md5(b"1")}),
            (complete, {**upload, "MultipartUpload": {"Parts": parts}}, {"ProposedSize": "1", "MinSizeAllowed": "5242880", "PartNumber": "1"}),
            (complete, {**upload, "MultipartUpload": {"Parts": [{"PartNumber": 7, "ETag": etag}]}},
             {"UploadId": upload["UploadId"], "PartNumber": "7", "ETag": etag.strip('"')}),
        ]:
            with self.subTest(expected=expected):
                with self.assertRaises(ClientError) as raised:
                    call(**copy.deepcopy(arguments))
                error = raised.exception.response["Error"]
                self.assertEqual({name: error.get(name) for name in expected}, expected)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
