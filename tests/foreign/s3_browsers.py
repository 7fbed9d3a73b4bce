"""Pages of other origins, and quotas, as browsers and boto3 see them. Usage: s3_browsers.py ENDPOINT OTHER_ENDPOINT LODE SERVER

LODE is the program, and SERVER the address of an API server's plain interface. The root key is in the environment.
"""

import http.client
import json
import subprocess
import sys
import time
import unittest
import urllib.error
import urllib.parse
import urllib.request

import boto3
from botocore.exceptions import ClientError

ENDPOINT, OTHER, LODE, SERVER = sys.argv[1:5]
PAGE = "https://app.example.org"


def client(endpoint=ENDPOINT):
    return boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1")


def lode(*arguments):
    ran = subprocess.run([LODE, *arguments, "--server", SERVER], capture_output=True, text=True, check=True)
    return ran.stdout


def send(method, url, headers={}, data=None):
    """Returns the status, the headers and the body."""
    request = urllib.request.Request(url, data, headers, method=method)
    try:
        answer = urllib.request.urlopen(request)
    except urllib.error.HTTPError as error:
        answer = error
    with answer:
        return answer.status, answer.headers, answer.read()


def announce(url, length):
    """Sends only the head of a PUT with this length, and returns the status and the body of the answer."""
    url = urllib.parse.urlsplit(url)
    connection = http.client.HTTPConnection(url.netloc, timeout=20)
    connection.putrequest("PUT", f"{url.path}?{url.query}")
    connection.putheader("Content-Length", str(length))
    connection.endheaders()
    answer = connection.getresponse()
    return answer.status, answer.read()


class WithBucket(unittest.TestCase):
    def setUp(self):
        self.s3, self.other = client(), client(OTHER)
        self.bucket = "b-" + self._testMethodName.replace("_", "-")[5:60].rstrip("-")
        self.s3.create_bucket(Bucket=self.bucket)

    def refused(self, code, call, **more):
        with self.assertRaises(ClientError) as raised:
            call(Bucket=self.bucket, **more)
        self.assertEqual(raised.exception.response["Error"]["Code"], code)

    def until(self, holds):
        began = time.monotonic()
        while not holds():
            self.assertLess(time.monotonic() - began, 25)
            time.sleep(0.1)


class Browsers(WithBucket):
    def rules(self, *rules):
        self.s3.put_bucket_cors(Bucket=self.bucket, CORSConfiguration={"CORSRules": list(rules)})

    def preflight(self, url, method, *headers, origin=PAGE):
        asked = {"Origin": origin, "Access-Control-Request-Method": method}
        return send("OPTIONS", url, asked | ({"Access-Control-Request-Headers": ",".join(headers)} if headers else {}))

    def test_rules_are_kept(self):
        self.refused("NoSuchCORSConfiguration", self.other.get_bucket_cors)
        rule = {"ID": "one", "AllowedMethods": ["GET", "PUT"], "AllowedOrigins": ["http://*.a", "*"], "AllowedHeaders": ["*"],
                "ExposeHeaders": ["ETag", "x-amz-meta-a"], "MaxAgeSeconds": 3000}
        self.rules(rule, {"AllowedMethods": ["DELETE"], "AllowedOrigins": ["http://b"]})
        kept = self.other.get_bucket_cors(Bucket=self.bucket)["CORSRules"]
        self.assertEqual(kept, [rule, {"AllowedMethods": ["DELETE"], "AllowedOrigins": ["http://b"]}])
        for wrong in ({"AllowedMethods": ["PATCH"]}, {"AllowedOrigins": ["http://*.*"]}, {"ExposeHeaders": ["*"]}):
            self.refused("InvalidRequest", self.s3.put_bucket_cors, CORSConfiguration={"CORSRules": [rule | wrong]})
        self.refused("InvalidRequest", self.s3.put_bucket_cors, CORSConfiguration={"CORSRules": [rule] * 101})
        self.assertEqual(len(self.other.get_bucket_cors(Bucket=self.bucket)["CORSRules"]), 2)
        self.s3.delete_bucket_cors(Bucket=self.bucket)
        self.refused("NoSuchCORSConfiguration", self.other.get_bucket_cors)

    def test_a_page_uploads_and_reads_with_links(self):
        put = self.s3.generate_presigned_url("put_object", {"Bucket": self.bucket, "Key": "a b", "ContentType": "text/plain"})
        self.assertEqual(send("OPTIONS", put)[0], 400)
        self.assertEqual(self.preflight(put, "PUT")[0], 403)
        self.rules({"AllowedMethods": ["PUT", "GET"], "AllowedOrigins": [PAGE], "AllowedHeaders": ["content-type"],
                    "ExposeHeaders": ["ETag"], "MaxAgeSeconds": 60})
        for endpoint in (ENDPOINT, OTHER):
            self.until(lambda: self.preflight(put.replace(ENDPOINT, endpoint), "PUT", "content-type")[0] == 200)
        status, headers, _ = self.preflight(put, "PUT", "Content-Type")
        self.assertEqual((headers["Access-Control-Allow-Origin"], headers["Access-Control-Allow-Headers"]), (PAGE, "content-type"))
        self.assertIn("PUT", headers["Access-Control-Allow-Methods"])
        self.assertEqual(headers["Access-Control-Max-Age"], "60")
        self.assertEqual(self.preflight(put, "PUT", "x-other")[0], 403)
        self.assertEqual(self.preflight(put, "PUT", origin="https://evil.example")[0], 403)
        body = b"x" * 3_000_000
        status, headers, _ = send("PUT", put, {"Origin": PAGE, "Content-Type": "text/plain"}, body)
        self.assertEqual((status, headers["Access-Control-Allow-Origin"]), (200, PAGE))
        self.assertEqual(headers["Access-Control-Expose-Headers"], "ETag")
        get = self.s3.generate_presigned_url("get_object", {"Bucket": self.bucket, "Key": "a b"})
        status, headers, got = send("GET", get, {"Origin": PAGE, "Range": "bytes=0-9"})
        self.assertEqual((status, headers["Access-Control-Allow-Origin"], got), (206, PAGE, body[:10]))
        self.assertEqual(headers.get_all("Vary"), ["Origin, Access-Control-Request-Headers, Access-Control-Request-Method"])
        # Caches must not give these answers to the page.
        for sent in ({}, {"Origin": "https://evil.example"}):
            status, headers, _ = send("GET", get, sent)
            self.assertEqual((status, headers["Access-Control-Allow-Origin"]), (200, None))
            self.assertEqual(len(headers.get_all("Vary")), 1)
        etag = headers["ETag"]
        for sent, expected in (({"If-None-Match": etag}, 304), ({"If-Match": '"0"'}, 412), ({"Range": "bytes=9999999-"}, 416)):
            status, headers, _ = send("GET", get, {"Origin": PAGE} | sent)
            self.assertEqual((status, headers["Access-Control-Allow-Origin"]), (expected, PAGE))
        # The page can see why a request is refused.
        for url, expected in ((get.replace("Signature=", "Signature=0"), 403), (f"{ENDPOINT}/{self.bucket}/a", 403)):
            status, headers, _ = send("GET", url, {"Origin": PAGE})
            self.assertEqual((status, headers["Access-Control-Allow-Origin"]), (expected, PAGE))
        none = self.s3.generate_presigned_url("get_object", {"Bucket": self.bucket, "Key": "none"})
        status, headers, _ = send("GET", none, {"Origin": PAGE})
        self.assertEqual((status, headers["Access-Control-Allow-Origin"]), (404, PAGE))
        self.other.delete_bucket_cors(Bucket=self.bucket)
        self.until(lambda: self.preflight(put, "PUT")[0] == 403)
        self.assertIsNone(send("GET", get)[1]["Vary"])

    def test_a_page_uploads_from_a_form(self):
        self.rules({"AllowedMethods": ["POST"], "AllowedOrigins": ["https://*.example.org"]})
        form = self.s3.generate_presigned_post(self.bucket, "form/${filename}")
        parts = [f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n' for name, value in form["fields"].items()]
        head = '--b\r\nContent-Disposition: form-data; name="file"; filename="a.txt"\r\n\r\n'
        for length, key, expected in ((1_500_000, None, 204), (3, "other", 403)):
            body = "".join(parts).replace("form/", key or "form/").encode() + head.encode() + b"x" * length + b"\r\n--b--\r\n"
            sent = {"Origin": PAGE, "Content-Type": "multipart/form-data; boundary=b"}
            status, headers, _ = send("POST", form["url"], sent, body)
            self.assertEqual((status, headers["Access-Control-Allow-Origin"]), (expected, PAGE))
        self.assertEqual(self.s3.head_object(Bucket=self.bucket, Key="form/a.txt")["ContentLength"], 1_500_000)

    def test_all_origins(self):
        """The cases of the public suite ceph/s3-tests."""
        policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*", "Action": ["s3:ListBucket", "s3:GetObject"],
                  "Resource": [f"arn:aws:s3:::{self.bucket}", f"arn:aws:s3:::{self.bucket}/*"]}]}
        self.s3.put_bucket_policy(Bucket=self.bucket, Policy=json.dumps(policy))
        rules = [("GET", "*suffix"), ("GET", "start*end"), ("GET", "prefix*"), ("PUT", "*.put")]
        self.rules(*({"AllowedMethods": [method], "AllowedOrigins": [origin]} for method, origin in rules))
        url, key = f"{ENDPOINT}/{self.bucket}", f"{ENDPOINT}/{self.bucket}/bar"
        ask = "Access-Control-Request-Method"
        for method, url, origin, asked, status, allowed in (
            ("GET", url, None, None, 200, None),
            ("GET", url, "foo.suffix", None, 200, "GET"),
            ("GET", url, "foo.bar", None, 200, None),
            ("GET", url, "startend", None, 200, "GET"),
            ("GET", url, "0start12end", None, 200, None),
            ("GET", url, "prefix", None, 200, "GET"),
            ("GET", key, "foo.suffix", None, 404, "GET"),
            ("PUT", key, "foo.suffix", "GET", 403, "GET"),
            ("PUT", key, "foo.suffix", "PUT", 403, None),
            ("PUT", key, "foo.suffix", None, 403, None),
            ("PUT", key, "foo.put", None, 403, "PUT"),
            ("OPTIONS", url, None, None, 400, None),
            ("OPTIONS", url, "foo.suffix", None, 400, None),
            ("OPTIONS", key, "foo.suffix", "GET", 200, "GET"),
            ("OPTIONS", url, "foo.bar", "GET", 403, None),
            ("OPTIONS", url, "start1end", "GET", 200, "GET"),
            ("OPTIONS", url, "foo.put", "GET", 403, None),
            ("OPTIONS", url, "foo.put", "PUT", 200, "PUT"),
        ):
            sent = {name: value for name, value in (("Origin", origin), (ask, asked)) if value}
            got, headers, _ = send(method, url, sent, b"" if method == "PUT" else None)
            told = (got, headers["Access-Control-Allow-Origin"], headers["Access-Control-Allow-Methods"])
            self.assertEqual(told, (status, origin if allowed else None, allowed), (method, url, sent))
        self.assertEqual(self.preflight(f"{ENDPOINT}/none-such", "GET")[0], 404)
        self.assertEqual(self.preflight(ENDPOINT, "GET")[0], 403)


class Quotas(WithBucket):
    def set(self, quota, bucket=None):
        lode("bucket", "set", bucket or self.bucket, "--quota", quota)

    def put(self, key, length, s3=None):
        return (s3 or self.s3).put_object(Bucket=self.bucket, Key=key, Body=b"x" * length)

    def test_a_bucket_takes_what_fits(self):
        self.put("a", 600_000)
        self.set("1MB")
        for s3 in (self.s3, self.other):
            self.assertTrue(self.is_full(s3))
        self.put("b", 300_000)
        link = self.s3.generate_presigned_url("put_object", {"Bucket": self.bucket, "Key": "large"})
        status, body = announce(link, 10**9)
        self.assertEqual(status, 403)
        self.assertIn(b"<Code>QuotaExceeded</Code>", body)
        self.refused("QuotaExceeded", self.s3.copy_object, Key="copy", CopySource={"Bucket": self.bucket, "Key": "a"})
        upload = {"Key": "parts", "UploadId": self.s3.create_multipart_upload(Bucket=self.bucket, Key="parts")["UploadId"]}
        self.refused("QuotaExceeded", self.s3.upload_part, **upload, PartNumber=1, Body=b"x" * 5_300_000)
        part = self.s3.upload_part(Bucket=self.bucket, **upload, PartNumber=1, Body=b"x" * 90_000)
        self.refused("QuotaExceeded", self.s3.put_object, Key="c", Body=b"x" * 50_000)
        row = next(line for line in lode("bucket", "list").splitlines() if line.startswith(self.bucket))
        self.assertEqual(row.split()[1:8], ["2", "0", "1", "966.8", "KiB", "976.6", "KiB"])
        parts = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
        self.s3.complete_multipart_upload(Bucket=self.bucket, **upload, MultipartUpload=parts)
        self.s3.delete_object(Bucket=self.bucket, Key="a")
        self.put("d", 500_000)
        self.set("none")
        self.put("a", 600_000)

    def is_full(self, s3):
        try:
            self.put("too large", 600_000, s3)
        except ClientError as error:
            self.assertEqual(error.response["Error"]["Code"], "QuotaExceeded")
            self.assertEqual(error.response["ResponseMetadata"]["HTTPStatusCode"], 403)
            return True
        return False

    def test_the_plain_interface_refuses_too(self):
        self.set("1000", "objects")
        url = f"http://{SERVER}/objects/large"
        self.assertEqual(send("PUT", url, data=b"x" * 2000)[0], 507)
        self.assertEqual(json.loads(announce(url, 10**9)[1])["error"]["code"], "quota_exceeded")
        self.assertEqual(send("PUT", url, data=b"x" * 900)[0], 200)
        metrics = send("GET", f"http://{SERVER}/metrics")[2].decode()
        self.assertIn('lode_bucket_quota_bytes{bucket="objects"} 1000\n', metrics)
        self.assertIn('lode_bucket_size_bytes{bucket="objects"}', metrics)
        self.set("none", "objects")
        self.assertEqual(send("PUT", url, data=b"x" * 2000)[0], 200)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[5:], verbosity=2)
