"""Holds Lode's table of members against botocore's model of S3, and sends what the table refuses.

Usage: s3_requests.py ENDPOINT TABLE. TABLE is the table as JSON, from s3_members.rs. The key is in AWS_ACCESS_KEY_ID and
AWS_SECRET_ACCESS_KEY.
"""

import base64
import copy
import datetime
import hashlib
import json
import sys
import unittest
import urllib.error
import urllib.request
import uuid
from pathlib import Path

import boto3
from botocore import xform_name
from botocore.config import Config
from botocore.exceptions import ClientError

ENDPOINT = sys.argv[1]
TABLE = json.loads(Path(sys.argv[2]).read_text())
WHERE = "core/src/s3/members/table.rs"
# Without a prefix for the host, all operations go to the endpoint.
CONFIG = Config(signature_version="s3v4", inject_host_prefix=False, parameter_validation=False)
MIDNIGHT = datetime.datetime(2100, 1, 1, tzinfo=datetime.UTC)


def stay_here(request, **_):
    """A new operation may have a host of its own."""
    assert request.url.startswith(ENDPOINT + "/"), request.url


def client(service="s3"):
    made = boto3.client(service, endpoint_url=ENDPOINT, region_name="us-east-1", config=CONFIG)
    made.meta.events.register("before-send", stay_here)
    return made


S3 = client()
MODEL = S3.meta.service_model


def members_of(operation):
    """Yields the name of each member as the table writes it, the path of its argument in boto3, and its shape."""
    shape = MODEL.operation_model(operation).input_shape
    for name, member in shape.members.items() if shape else []:
        place, wire = member.serialization.get("location"), member.serialization.get("name", name)
        if place in ("header", "headers"):
            yield wire.lower(), [name], member
        elif place == "querystring":
            yield "?" + wire, [name], member
        elif place is None and member.type_name in ("blob", "string"):
            yield "body", [name], member
        elif place is None:
            yield from elements_of(wire, [name], member)


def elements_of(wire, path, shape):
    if shape.type_name == "list":
        if not shape.serialization.get("flattened"):
            wire += "/" + shape.member.serialization.get("name", "member")
        shape = shape.member
    yield wire, path, shape
    for name, member in shape.members.items() if shape.type_name == "structure" else []:
        yield from elements_of(f"{wire}/{member.serialization.get('name', name)}", [*path, name], member)


def sample(shape):
    """A small value of this shape that is not empty."""
    if shape.type_name == "structure":
        return {name: sample(shape.members[name]) for name in shape.required_members or list(shape.members)[:1]}
    if shape.type_name == "list":
        return [sample(shape.member)]
    if shape.type_name == "string":
        return shape.enum[0] if shape.enum else "sample"
    return {"integer": 7, "long": 7, "boolean": True, "timestamp": MIDNIGHT, "blob": b"sample"}[shape.type_name]


def refused_values(refused, shape):
    if "only" in refused:
        return refused["only"].split()
    if shape.type_name == "string" and shape.enum:
        return [value for value in shape.enum if value != refused.get("but")]
    return [sample(shape)]


def with_member(arguments, shape, path, value):
    """A copy of these arguments that has the value at this path. In lists, the first entry gets it."""
    if shape.type_name == "list":
        return [with_member(arguments[0] if arguments else None, shape.member, path, value)]
    if not path:
        return value
    arguments = copy.copy(arguments or {})
    arguments[path[0]] = with_member(arguments.get(path[0]), shape.members[path[0]], path[1:], value)
    return arguments


def sha256(content):
    return base64.b64encode(hashlib.sha256(content).digest()).decode()


class Bucket:
    """A new bucket with locks, an object `a`, and an upload to `a` that has one part."""

    def __init__(self):
        self.name = f"members-{uuid.uuid4().hex}"
        self.new_name = self.name + "-new"
        self.bucket = {"Bucket": self.name}
        self.a = {**self.bucket, "Key": "a"}
        S3.create_bucket(**self.bucket, ObjectLockEnabledForBucket=True)
        S3.put_object(**self.a, Body=b"a")
        self.upload = {**self.a, "UploadId": S3.create_multipart_upload(**self.a)["UploadId"]}
        self.part = S3.upload_part(**self.upload, PartNumber=1, Body=b"part", ChecksumAlgorithm="CRC32")

    def arguments(self, operation):
        """Arguments with which the operation succeeds."""
        rule = {"Status": "Enabled", "Prefix": "old/", "Expiration": {"Days": 1}}
        lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}
        encryption = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
        more = {
            "CompleteMultipartUpload": {"MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": self.part["ETag"]}]}},
            "CopyObject": {"Key": "b", "CopySource": self.a},
            "CreateBucket": {"Bucket": self.new_name},
            "PutBucketAccelerateConfiguration": {"AccelerateConfiguration": {"Status": "Suspended"}},
            "PutBucketAcl": {"ACL": "private"},
            "PutBucketEncryption": {"ServerSideEncryptionConfiguration": encryption},
            "PutBucketLifecycle": {"LifecycleConfiguration": {"Rules": [rule]}},
            "PutBucketLifecycleConfiguration": {"LifecycleConfiguration": {"Rules": [rule]}},
            "PutBucketLogging": {"BucketLoggingStatus": {}},
            "PutBucketNotification": {"NotificationConfiguration": {}},
            "PutBucketNotificationConfiguration": {"NotificationConfiguration": {}},
            "PutBucketRequestPayment": {"RequestPaymentConfiguration": {"Payer": "BucketOwner"}},
            "PutBucketVersioning": {"VersioningConfiguration": {"Status": "Enabled"}},
            "PutObjectAcl": {"ACL": "private"},
            "PutObjectLockConfiguration": {"ObjectLockConfiguration": lock},
            "PutObjectRetention": {"Retention": {"Mode": "GOVERNANCE", "RetainUntilDate": MIDNIGHT}},
        }
        shape = MODEL.operation_model(operation).input_shape
        needed = {name: self.upload.get(name) or sample(shape.members[name]) for name in shape.required_members}
        return {**needed, **more.get(operation, {})}

    def state(self):
        """All that a refused request could have changed."""
        reads = ["list_object_versions", "list_multipart_uploads", "get_bucket_versioning", "get_bucket_encryption",
                 "get_bucket_lifecycle_configuration", "get_object_lock_configuration", "get_bucket_logging",
                 "get_bucket_notification_configuration", "get_bucket_accelerate_configuration",
                 "get_bucket_request_payment", "get_bucket_acl"]
        reads = [(read, self.bucket) for read in reads]
        reads += [("head_object", self.a), ("get_object_acl", self.a), ("list_parts", self.upload)]
        state = {}
        for read, arguments in [*reads, ("head_bucket", {"Bucket": self.new_name})]:
            try:
                state[read] = {**getattr(S3, read)(**arguments), "ResponseMetadata": None}
            except ClientError as error:
                state[read] = error.response["Error"]["Code"]
        return state

    def post(self, fields):
        """Uploads from a form, and returns the status."""
        form = S3.generate_presigned_post(self.name, "a", dict(fields), [{name: value} for name, value in fields.items()])
        parts = [f'name="{name}"\r\n\r\n{value}' for name, value in form["fields"].items()]
        parts.append('name="file"; filename="a"\r\n\r\nform')
        body = "".join(f"--border\r\nContent-Disposition: form-data; {part}\r\n" for part in parts) + "--border--\r\n"
        headers = {"Content-Type": "multipart/form-data; boundary=border"}
        return status_of(urllib.request.Request(form["url"], body.encode(), headers))


def status_of(request):
    try:
        with urllib.request.urlopen(request) as answer:
            return answer.status
    except urllib.error.HTTPError as error:
        with error:
            return error.code


class Case(unittest.TestCase):
    maxDiff = None

    def refused(self, status, call, **arguments):
        """Returns the elements of the error."""
        with self.assertRaises(ClientError) as raised:
            call(**arguments)
        self.assertEqual(raised.exception.response["ResponseMetadata"]["HTTPStatusCode"], status, raised.exception)
        return raised.exception.response["Error"]


class Table(Case):
    def test_each_operation_is_there(self):
        new = set(MODEL.operation_names) - set(TABLE["operations"]) - set(TABLE["missing"])
        self.assertFalse(new, f"S3 has new operations. Add each to OPERATIONS or to MISSING in {WHERE}.")

    def test_each_member_is_there(self):
        new = []
        for operation, known in TABLE["operations"].items():
            wholly = tuple(name + "/" for name, refused in known.items() if refused == {})
            for name, _, shape in members_of(operation):
                has_elements = shape.type_name == "structure" and shape.members
                if name not in known and not has_elements and not name.startswith(wholly):
                    new.append(f"{operation}: {name}")
        self.assertFalse(new, "S3 has new members. Read what botocore's service-2.json says about each. Carry it out, or "
                              f"refuse it unless it cannot change the result, and say which in OPERATIONS in {WHERE}.")

    def test_the_table_has_no_misspelt_member(self):
        in_model = {name for operation in TABLE["operations"] for name, _, _ in members_of(operation)}
        in_table = {name for known in TABLE["operations"].values() for name in known}
        self.assertFalse(in_table - in_model, f"The model lacks these members of {WHERE}. Is botocore up to date?")


class Refusals(Case):
    def test_members(self):
        count = 0
        for operation, known in TABLE["operations"].items():
            refused = [member for member in members_of(operation) if known.get(member[0]) is not None]
            if not refused:
                continue
            bucket, call = Bucket(), getattr(S3, xform_name(operation))
            before, whole = bucket.state(), MODEL.operation_model(operation).input_shape
            for name, path, shape in refused:
                arguments = bucket.arguments(operation)
                # Without AWS KMS, the id of a key is a contradiction, which gets 400 as on Amazon S3.
                method = {"SSEKMSKeyId": "ServerSideEncryption", "KMSMasterKeyID": "SSEAlgorithm"}.get(path[-1])
                if method:
                    arguments = with_member(arguments, whole, [*path[:-1], method], "aws:kms")
                for value in refused_values(known[name], shape):
                    with self.subTest(operation=operation, member=name, value=value):
                        self.refused(501, call, **with_member(arguments, whole, path, value))
                        count += 1
            self.assertEqual(bucket.state(), before, operation)
            # So it was the member that was refused.
            call(**bucket.arguments(operation))
        self.assertGreater(count, 80)

    def test_extensions(self):
        bucket = Bucket()
        before, sent = bucket.state(), {}

        def add(request, **_):
            name = sent["name"]
            if "/" in name:
                root, element = name.split("/")
                request.data = f"<{root}><Status>Enabled</Status><{element}>true</{element}></{root}>".encode()
                del request.headers["x-amz-checksum-crc32"]
            elif name.startswith("?"):
                request.url += ("&" if "?" in request.url else "?") + name[1:] + "=true"
            else:
                request.headers[name] = "bytes=0-0" if name.endswith("range") else "true"

        adding = client()
        adding.meta.events.register("before-sign.s3", add)
        for operation, known in TABLE["extensions"].items():
            for sent["name"] in known if operation != "PostObject" else []:
                with self.subTest(operation=operation, member=sent["name"]):
                    self.refused(501, getattr(adding, xform_name(operation)), **bucket.arguments(operation))
        self.assertEqual(bucket.state(), before)

    def test_fields_of_forms(self):
        bucket = Bucket()
        before = bucket.state()
        known = {**TABLE["operations"]["PutObject"], **TABLE["extensions"]["PutObject"], **TABLE["extensions"]["PostObject"]}
        for name, refused in known.items():
            if refused is not None:
                fields = {name: refused.get("only", "ON").split()[0]}
                if name.endswith("kms-key-id"):
                    fields["x-amz-server-side-encryption"] = "aws:kms"
                self.assertEqual(bucket.post(fields), 501, name)
        self.assertEqual(bucket.post({"x-amz-expected-bucket-owner": "somebody"}), 403)
        self.assertEqual(bucket.state(), before)
        self.assertEqual(bucket.post({"x-amz-object-lock-event-hold": "OFF"}), 204)

    def test_missing_operations(self):
        bucket = Bucket()
        before = bucket.state()
        for operation in TABLE["missing"]:
            with self.subTest(operation=operation):
                error = self.refused(501, getattr(S3, xform_name(operation)), **bucket.arguments(operation))
                self.assertEqual(error["Code"], "NotImplemented")
        self.assertEqual(bucket.state(), before)

    def test_other_apis(self):
        sts, role = client("sts"), {"RoleArn": "arn:aws:iam::000000000000:role/a", "RoleSessionName": "name"}
        for call in (sts.get_caller_identity, client("iam").list_users):
            error = self.refused(501, call)
            self.assertEqual(error["Code"], "NotImplemented")
            self.assertIn("lode user", error["Message"])
        self.assertIn("SessionToken", sts.assume_role(**role)["Credentials"])
        self.refused(400, sts.assume_role_with_web_identity, **role, WebIdentityToken="token")
        self.assertEqual(status_of(f"{ENDPOINT}/photos?events=s3%3AObjectCreated%3A%2A"), 403)
        admin = {"Bucket": "minio", "Key": "admin/v3/top/locks"}
        self.refused(501, S3.get_object, **admin)
        S3.create_bucket(Bucket="minio")
        S3.put_object(**admin, Body=b"mine")
        self.assertEqual(S3.get_object(**admin)["Body"].read(), b"mine")


class CarriedOut(Case):
    def test_a_deletion_by_size_and_time(self):
        versioned = Bucket().name
        for name, by_version in [("photos", False), (versioned, False), (versioned, True)]:
            a = {"Bucket": name, "Key": "sized"}

            def put(a=a, by_version=by_version):
                stored = S3.put_object(**a, Body=b"1")
                return {"VersionId": stored["VersionId"]} if by_version else {}, S3.head_object(**a)["LastModified"]

            def delete_many(name=name, **members):
                return S3.delete_objects(Bucket=name, Delete={"Objects": [{"Key": "other"}, {"Key": "sized", **members}]})

            version, time = put()
            earlier, later = time - datetime.timedelta(seconds=1), time + datetime.timedelta(seconds=1)
            for wrong, condition in [({"IfMatchSize": 999}, "x-amz-if-match-size"),
                                     ({"IfMatchSize": 1, "IfMatch": '"other"'}, "If-Match"),
                                     ({"IfMatchSize": 1, "IfMatchLastModifiedTime": later}, "x-amz-if-match-last-modified-time"),
                                     ({"IfMatchLastModifiedTime": earlier}, "x-amz-if-match-last-modified-time")]:
                self.assertEqual(self.refused(412, S3.delete_object, **a, **version, **wrong)["Condition"], condition)
            for wrong in [{"Size": 999}, {"LastModifiedTime": later}]:
                errors = delete_many(**version, **wrong)["Errors"]
                self.assertEqual([(error["Key"], error["Code"]) for error in errors], [("sized", "PreconditionFailed")])
            S3.head_object(**a, **version)
            S3.delete_object(**a, **version, IfMatchSize=1, IfMatchLastModifiedTime=time)
            self.refused(404, S3.head_object, **a, **version)
            S3.delete_object(**a, **version, IfMatchSize=999)
            version, time = put()
            self.assertNotIn("Errors", delete_many(**version, Size=1, LastModifiedTime=time))
            self.refused(404, S3.head_object, **a, **version)

    def test_each_checksum_of_a_part(self):
        bucket = Bucket()
        crc32 = bucket.part["ChecksumCRC32"]

        def complete(**checksums):
            part = {"PartNumber": 1, "ETag": bucket.part["ETag"], **checksums}
            S3.complete_multipart_upload(**bucket.upload, MultipartUpload={"Parts": [part]})

        for wrong in [{"ChecksumSHA256": sha256(b"other")}, {"ChecksumSHA256": sha256(b"other"), "ChecksumCRC32": crc32},
                      {"ChecksumSHA256": sha256(b"part"), "ChecksumCRC32": "AAAAAA=="}]:
            self.assertEqual(self.refused(400, complete, **wrong)["Code"], "InvalidPart")
        self.assertEqual(S3.get_object(**bucket.a)["Body"].read(), b"a")
        complete(ChecksumSHA256=sha256(b"part"), ChecksumCRC32=crc32)
        self.assertEqual(S3.get_object(**bucket.a)["Body"].read(), b"part")

    def test_the_checksum_type_of_a_completion(self):
        a = {"Bucket": "photos", "Key": "typed"}
        upload = {**a, "UploadId": S3.create_multipart_upload(**a, ChecksumAlgorithm="CRC32")["UploadId"]}
        parts = {"Parts": [{"PartNumber": 1, "ETag": S3.upload_part(**upload, PartNumber=1, Body=b"1")["ETag"]}]}
        error = self.refused(400, S3.complete_multipart_upload, **upload, MultipartUpload=parts, ChecksumType="FULL_OBJECT")
        self.assertEqual(error["Code"], "BadDigest")
        S3.complete_multipart_upload(**upload, MultipartUpload=parts, ChecksumType="COMPOSITE")

    def test_parameters_that_are_none_of_s3(self):
        statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:*Object", "Resource": "arn:aws:s3:::films/*"}
        S3.put_bucket_policy(Bucket="films", Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
        for method, query, status in [("PUT", "new", 501), ("GET", "download", 404), ("PUT", "v=7", 200),
                                      ("DELETE", "new", 501), ("DELETE", "versionid=7", 501), ("GET", "1493756821", 200),
                                      ("HEAD", "download", 200), ("GET", "annotation", 501), ("DELETE", "v=7", 204)]:
            request = urllib.request.Request(f"{ENDPOINT}/films/a.css?{query}", method=method)
            self.assertEqual(status_of(request), status, (method, query))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
