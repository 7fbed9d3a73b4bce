"""Requests as other clients than boto3 send them. Usage: s3_ordinary.py ENDPOINT LODE SERVER

The endpoint has the domain s3.localhost and the region eu-west-3. LODE is the program, and SERVER the address of the
plain interface. The root key is in the environment.
"""

import http.client
import json
import subprocess
import sys
import unittest
import urllib.parse

import boto3
from botocore.auth import HmacV1Auth, S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.exceptions import ClientError

ENDPOINT, LODE, SERVER = sys.argv[1:4]
ADDRESS = urllib.parse.urlsplit(ENDPOINT).netloc
ROOT = boto3.Session().get_credentials()


def send(method, path, headers=(), body=b"", address=ADDRESS):
    """Sends each header as a line of its own. Returns the status, the headers and the body."""
    connection = http.client.HTTPConnection(address, timeout=60)
    try:
        connection.putrequest(method, path, skip_host=any(name == "Host" for name, _ in headers))
        for name, value in [*headers, ("Content-Length", len(body))]:
            connection.putheader(name, value)
        connection.endheaders(body)
        answer = connection.getresponse()
        return answer.status, answer.headers, answer.read()
    finally:
        connection.close()


def signed(method, path, headers=(), body=b"", host=ADDRESS, version=4):
    request = AWSRequest(method, f"http://{host}{path}", data=body)
    for name, value in headers:
        request.headers[name] = value  # This adds a line.
    (S3SigV4Auth(ROOT, "s3", "eu-west-3") if version == 4 else HmacV1Auth(ROOT)).add_auth(request)
    return send(method, path, [("Host", host), *request.headers.items()], body)


def client(**key):
    return boto3.client("s3", endpoint_url=ENDPOINT, region_name="us-east-1", **key)


class Ordinary(unittest.TestCase):
    s3 = client()

    def setUp(self):
        self.key = self._testMethodName
        self.path = f"/objects/{self.key}"
        self.object = {"Bucket": "objects", "Key": self.key}

    def refused(self, code, call, **arguments):
        with self.assertRaises(ClientError) as raised:
            call(**arguments)
        self.assertEqual(raised.exception.response["Error"]["Code"], code)
        return raised.exception.response["Error"]["Message"]

    def test_empty_options(self):
        options = ["acl", "grant-read", "storage-class", "server-side-encryption", "object-lock-mode", "checksum-algorithm",
                   "object-lock-legal-hold", "server-side-encryption-customer-algorithm", "website-redirect-location",
                   "expected-bucket-owner", "metadata-directive", "tagging", "object-ownership"]
        empty = [(f"x-amz-{name}", "") for name in options]
        for version in (2, 4):
            status, _, body = signed("PUT", self.path, empty, b"bytes", version=version)
            self.assertEqual(status, 200, body)
        for method, path, more in [("PUT", "/empty-options", []), ("POST", self.path + "?uploads", []),
                                   ("PUT", self.path + "-copy", [("x-amz-copy-source", self.path)])]:
            status, _, body = signed(method, path, empty + more)
            self.assertEqual(status, 200, body)
        for name in ("x-amz-copy-source", "x-amz-checksum-crc32", "If-Match"):
            self.assertEqual(signed("PUT", self.path, [(name, "")])[0], 400, name)
        self.assertEqual(signed("GET", self.path)[2], b"bytes")

    def test_an_empty_option_is_missing_for_policies_too(self):
        self.s3.create_bucket(Bucket="encrypted")
        self.s3.put_bucket_policy(Bucket="encrypted", Policy=json.dumps({"Version": "2012-10-17", "Statement": [{
            "Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::encrypted/*",
            "Condition": {"Null": {"s3:x-amz-server-side-encryption": "true"}}}]}))
        self.assertEqual(signed("PUT", "/encrypted/a", [("x-amz-server-side-encryption", "")])[0], 403)

    def test_completion(self):
        for host, path in [("objects.s3.localhost", f"/{self.key}"), ("s3.localhost", self.path)]:
            upload = self.s3.create_multipart_upload(**self.object)["UploadId"]
            tag = self.s3.upload_part(**self.object, UploadId=upload, PartNumber=1, Body=b"part")["ETag"]
            part = f"<Part><PartNumber>1</PartNumber><ETag>{tag}</ETag></Part>"
            document = f"<CompletedMultipartUpload>{part}</CompletedMultipartUpload>".encode()
            _, _, body = signed("POST", f"{path}?uploadId={upload}", body=document, host=host)
            self.assertIn(f"<Location>http://{host}{path}</Location>", body.decode())

    def test_lists_on_several_lines(self):
        self.s3.put_object(**self.object, Body=b"bytes")
        wanted = [("x-amz-object-attributes", name) for name in ("ObjectSize", "StorageClass")]
        body = signed("GET", self.path + "?attributes", wanted)[2]
        self.assertIn(b"<StorageClass>STANDARD</StorageClass><ObjectSize>5</ObjectSize>", body)
        rule = {"AllowedOrigins": ["*"], "AllowedMethods": ["PUT"], "AllowedHeaders": ["a", "b"]}
        self.s3.put_bucket_cors(Bucket="objects", CORSConfiguration={"CORSRules": [rule]})
        asking = [("Origin", "http://example.org"), ("Access-Control-Request-Method", "PUT")]
        for names, status in [("ab", 200), ("ac", 403)]:
            lines = [("Access-Control-Request-Headers", name) for name in names]
            self.assertEqual(send("OPTIONS", self.path, asking + lines)[0], status)

    def test_a_key_creates_only_its_bucket(self):
        command = [LODE, "key", "create", "--json", "--server", SERVER, "--bucket", "own", "--prefix", "a/"]
        key = json.loads(subprocess.run(command, capture_output=True, check=True).stdout)
        s3 = client(aws_access_key_id=key["id"], aws_secret_access_key=key["secret"])
        self.refused("AccessDenied", s3.create_bucket, Bucket="other")
        self.refused("AccessDenied", s3.create_bucket, Bucket="own", ObjectOwnership="ObjectWriter", ACL="public-read")
        self.refused("404", self.s3.head_bucket, Bucket="own")
        s3.create_bucket(Bucket="own")
        self.refused("AccessDenied", s3.create_bucket, Bucket="own", ObjectLockEnabledForBucket=True)
        self.refused("AccessDenied", s3.delete_bucket, Bucket="own")

    def test_a_refusal_has_the_region(self):
        for path, host in [("/objects", ADDRESS), ("/", "objects.s3.localhost")]:
            status, headers, _ = send("HEAD", path, [("Host", host)])
            self.assertEqual((status, headers["x-amz-bucket-region"]), (403, "eu-west-3"))

    def test_a_form(self):
        fields = {"acl": "", "x-amz-meta-name": "${filename}", "Content-Disposition": 'attachment; filename="${filename}"'}
        conditions = [["starts-with", f"${name}", ""] for name in fields]
        form = self.s3.generate_presigned_post("objects", "${filename}", fields, conditions)
        head = '--b\r\nContent-Disposition: form-data; name="{}"{}\r\n\r\n{}\r\n'
        body = "".join(head.format(name, "", value) for name, value in form["fields"].items())
        body += head.format("file", '; filename="a b.txt"', "bytes") + "--b--\r\n"
        sent = [("Host", "objects.s3.localhost"), ("Content-Type", "multipart/form-data; boundary=b")]
        status, headers, said = send("POST", "/", sent, body.encode())
        self.assertEqual((status, headers["Location"]), (204, "http://objects.s3.localhost/a%20b.txt"), said)
        stored = self.s3.head_object(Bucket="objects", Key="a b.txt")
        self.assertEqual(stored["Metadata"], {"name": "a b.txt"})
        self.assertEqual(stored["ContentDisposition"], 'attachment; filename="a b.txt"')

    def test_the_tag_of_a_plain_object(self):
        plain = send("PUT", self.path, body=b"bytes", address=SERVER)[1]["ETag"]
        tag, s3 = plain[:-1] + '-1"', self.s3
        told = [
            s3.get_object(**self.object),
            s3.head_object(**self.object),
            s3.list_objects(Bucket="objects", Prefix=self.key)["Contents"][0],
            s3.list_objects_v2(Bucket="objects", Prefix=self.key)["Contents"][0],
            s3.list_object_versions(Bucket="objects", Prefix=self.key)["Versions"][0],
        ]
        self.assertEqual([answer["ETag"] for answer in told], [tag] * 5)
        self.assertEqual(s3.get_object_attributes(**self.object, ObjectAttributes=["ETag"])["ETag"], tag.strip('"'))
        self.assertEqual(send("HEAD", self.path, address=SERVER)[1]["ETag"], plain)
        listed = json.loads(send("GET", f"/objects/?prefix={self.key}", address=SERVER)[2])
        self.assertEqual(listed["objects"][0]["etag"], plain)
        for known in (plain, tag):
            send("PUT", self.path, body=b"bytes", address=SERVER)
            self.refused("304", s3.head_object, **self.object, IfNoneMatch=known)
            self.assertEqual(signed("GET", self.path, [("Range", "bytes=1-"), ("If-Range", known)])[0], 206)
            copied = s3.copy_object(Bucket="objects", Key="copy", CopySource=self.object, CopySourceIfMatch=known)
            self.assertRegex(copied["CopyObjectResult"]["ETag"], '^"([0-9a-f]{32}|[0-9a-f]{64}-1)"$')
            deleted = s3.delete_objects(Bucket="objects", Delete={"Objects": [{"Key": self.key, "ETag": known}]})
            self.assertEqual(len(deleted["Deleted"]), 1)
            send("PUT", self.path, body=b"bytes", address=SERVER)
            s3.put_object(**self.object, IfMatch=known)
            self.refused("PreconditionFailed", s3.put_object, **self.object, IfMatch=known)

    def test_a_download_with_an_accent(self):
        value = 'attachment; filename="é.txt"'
        # The second is what earlier releases have stored.
        for sent in (value, "=?UTF-8?B?YXR0YWNobWVudDsgZmlsZW5hbWU9IsOpLnR4dCI=?="):
            self.s3.put_object(**self.object, ContentDisposition=sent)
            for _, headers, _ in (signed("GET", self.path), send("GET", self.path, address=SERVER)):
                self.assertEqual(headers["Content-Disposition"].encode("latin-1").decode(), value)

    def test_the_refusal_of_an_acl_says_what_helps(self):
        said = self.refused("InvalidBucketAclWithObjectOwnership", self.s3.create_bucket, Bucket="acls", ACL="public-read")
        self.assertIn("--object-ownership ObjectWriter", said)
        self.s3.create_bucket(Bucket="acls")
        public = {"Bucket": "acls", "Key": "a", "ACL": "public-read"}
        said = self.refused("AccessControlListNotSupported", self.s3.put_object, **public)
        self.assertRegex(said, "put-bucket-ownership-controls .*ObjectOwnership=ObjectWriter")
        self.s3.put_bucket_ownership_controls(Bucket="acls", OwnershipControls={"Rules": [{"ObjectOwnership": "ObjectWriter"}]})
        self.s3.put_object(**public)
        self.assertEqual(send("GET", "/acls/a")[0], 200)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
